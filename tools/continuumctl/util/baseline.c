// SPDX-License-Identifier: GPL-2.0
/*
 * CPU baselines.  Nothing can hide CPUID from a program, but the C library can be told to keep
 * to the baseline.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "baseline.h"
#include "common/config.h"
#include "ctl.h"

#define HWCAPS		"glibc.cpu.hwcaps="
/* What glibc chooses its string and math functions by, beyond each level. */
#define BEYOND_V4	"-RTM,-FMA4"
#define BEYOND_V3	BEYOND_V4 ",-AVX512F,-AVX512BW,-AVX512CD,-AVX512DQ,-AVX512VL"
#define BEYOND_V2	BEYOND_V3 ",-AVX,-AVX2,-AVX_Fast_Unaligned_Load,-BMI1,-BMI2,-FMA,-LZCNT,-MOVBE"

#define NEED(feature)	do { if (!__builtin_cpu_supports(feature)) return feature; } while (0)

/* Return a feature of @level that this CPU lacks, or NULL. */
static const char *find_missing(unsigned int level)
{
	NEED("ssse3");
	NEED("sse4.2");
	NEED("popcnt");
	if (level == 2)
		return NULL;
	NEED("avx2");
	NEED("bmi");
	NEED("bmi2");
	NEED("f16c");
	NEED("fma");
	NEED("lzcnt");
	NEED("movbe");
	if (level == 3)
		return NULL;
	NEED("avx512f");
	NEED("avx512bw");
	NEED("avx512cd");
	NEED("avx512dq");
	NEED("avx512vl");
	return NULL;
}

/* The last value of a tunable counts, so it must include the caller's own. */
static int set_tunables(const char *hidden)
{
	const char *old = getenv("GLIBC_TUNABLES") ?: "", *own = "";
	char *value;
	int length, result;

	for (const char *at = old; (at = strstr(at, HWCAPS)); own = at)
		at += strlen(HWCAPS);
	length = (int)strcspn(own, ":");
	if (memmem(own, (size_t)length, hidden, strlen(hidden)))
		return 0;
	if (asprintf(&value, "%s%s" HWCAPS "%.*s%s%s", old, *old ? ":" : "", length, own,
		     length ? "," : "", hidden) < 0)
		return -1;
	result = setenv("GLIBC_TUNABLES", value, 1);
	free(value);
	return result;
}

int baseline_apply(const char *option, unsigned int *level)
{
	struct config config;
	const char *problem;
	char error[512];

	if (option) {
		problem = config_parse_cpu(option, level);
		if (problem)
			return usage_error("--cpu needs %s, not \"%s\"", problem, option);
	} else {
		/* continuumd reports a bad file, and goes on with its last good settings. */
		*level = config_in_force(CONFIG_FILE, &config, error, sizeof(error)) ? 0 : config.cpu_level;
	}
	if (!*level)
		return DONE;
	problem = find_missing(*level);
	if (problem) {
		fail(-EXDEV, "this node's CPU lacks %s, which x86-64-v%u includes: choose a lower level %s",
		     problem, *level, option ? "for --cpu" : "for cpu in " CONFIG_FILE);
		return RUN_FAILED;
	}
	/* Lazy binding saves the registers in an area that is sized for the first CPU. */
	if (setenv("LD_BIND_NOW", "1", 1) ||
	    set_tunables(*level == 2 ? BEYOND_V2 : *level == 3 ? BEYOND_V3 : BEYOND_V4)) {
		fail(-ENOMEM, "%s", strerror(ENOMEM));
		return RUN_FAILED;
	}
	return DONE;
}
