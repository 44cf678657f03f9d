// SPDX-License-Identifier: GPL-2.0
/*
 * CPU baselines.  Nothing can hide CPUID from a program, but the C library can be told to keep
 * to the baseline.
 */
#include <errno.h>

#include "baseline.h"
#include "common/config.h"
#include "ctl.h"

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

int baseline_choose(const char *option, unsigned int *level)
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
	return DONE;
}
