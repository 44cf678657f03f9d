// SPDX-License-Identifier: GPL-2.0
/*
 * The environment that keeps glibc to a CPU baseline; see baseline.h.
 */
#include "baseline.h"

#define TUNABLES	"GLIBC_TUNABLES="
#define BIND_NOW	"LD_BIND_NOW="
/* What glibc chooses its string and math functions by, beyond each level. */
#define BEYOND_V4	"-RTM,-FMA4"
#define BEYOND_V3	BEYOND_V4 ",-AVX512F,-AVX512BW,-AVX512CD,-AVX512DQ,-AVX512VL"
#define BEYOND_V2	BEYOND_V3 ",-AVX,-AVX2,-AVX_Fast_Unaligned_Load" \
			",-BMI1,-BMI2,-FMA,-LZCNT,-MOVBE,-XSAVE,-XSAVEC"

static_assert(sizeof(TUNABLES CTM_BASELINE_HWCAPS BEYOND_V2) + sizeof(BIND_NOW "1") <=
	      CTM_BASELINE_ROOM, "the additions must fit");

struct environment {
	char *start, *end;
};

static bool starts_with(const char *text, const char *prefix)
{
	return !strncmp(text, prefix, strlen(prefix));
}

/* Return the end of the inserted text. */
static char *insert(struct environment *e, char *at, const char *text)
{
	size_t len = strlen(text);

	memmove(at + len, at, e->end - at);
	memcpy(at, text, len);
	e->end += len;
	return at + len;
}

/* Return the last value of the variable @name, which gets @preset if it does not exist. */
static char *get_variable(struct environment *e, const char *name, const char *preset)
{
	char *at, *value = NULL;

	for (at = e->start; at < e->end; at += strlen(at) + 1)
		if (starts_with(at, name))
			value = at + strlen(name);
	if (value)
		return value;
	*e->end++ = '\0';
	value = insert(e, at, name);
	insert(e, value, preset);
	return value;
}

/* Only the last value of a tunable counts. */
static char *get_hwcaps(struct environment *e)
{
	char *all = get_variable(e, TUNABLES, ""), *at, *value = NULL;

	for (at = all; *at; at++)
		if ((at == all || at[-1] == ':') && starts_with(at, CTM_BASELINE_HWCAPS))
			value = at + strlen(CTM_BASELINE_HWCAPS);
	return value ?: insert(e, insert(e, at, *all ? ":" : ""), CTM_BASELINE_HWCAPS);
}

size_t ctm_baseline_environment(char *env, size_t len, unsigned int level)
{
	const char *hidden = level == 2 ? BEYOND_V2 : level == 3 ? BEYOND_V3 : BEYOND_V4;
	struct environment e = { env, env + len };
	char *hwcaps = get_hwcaps(&e), *end = hwcaps + strcspn(hwcaps, ":");
	const char *found = strstr(hwcaps, hidden);

	if (!found || found > end)
		insert(&e, insert(&e, end, end > hwcaps ? "," : ""), hidden);
	/*
	 * Lazy binding saves the registers in an area that is sized for the first CPU. Without
	 * XSAVE that size is constant, but glibc then gives up AVX too.
	 */
	if (level > 2)
		get_variable(&e, BIND_NOW, "1");
	return e.end - env;
}
