// SPDX-License-Identifier: GPL-2.0
/*
 * Decides whether a process can run on another node's kernel and CPU; see abi.h.
 */
#include "abi.h"

enum feature {
#define CPU_FEATURE(id, name, level) FEATURE_##id,
#include "cpu_features.h"
#undef CPU_FEATURE
	FEATURES
};

static const struct {
	const char *name;
	u8 level;
} features[] = {
#define CPU_FEATURE(id, name, level) { name, level },
#include "cpu_features.h"
#undef CPU_FEATURE
};

#define LEVEL_MIN	2
#define LEVEL_MAX	4

/* The components beyond AVX that glibc saves when it binds a symbol: MPX, AVX-512 and APX. */
#define XFEATURES_LAZY	0x800e8ull
/* No program can have used MPX since Linux 5.6. The restorer refuses one that does. */
#define XFEATURES_MPX	0x18ull
#define XFEATURES_AVX512 0xe0ull

static __printf(2, 3) int refuse(char *why, const char *fmt, ...)
{
	va_list args;

	va_start(args, fmt);
	if (why)
		vsnprintf(why, CTM_REASON_MAX, fmt, args);
	va_end(args);
	return -EXDEV;
}

static bool has(const struct ctm_abi *a, unsigned int feature)
{
	return a->cpu[feature / 64] >> feature % 64 & 1;
}

static bool in_level(unsigned int feature, unsigned int level)
{
	return feature < FEATURES && features[feature].level && features[feature].level <= level;
}

/* Return a feature of @from that @to lacks, or NULL. A nonzero @level limits the comparison. */
static const char *find_missing(const struct ctm_abi *from, const struct ctm_abi *to,
				unsigned int level)
{
	unsigned int word, i;
	u64 missing;

	static_assert(FEATURES <= 8 * sizeof(from->cpu), "too many features");
	for (word = 0; word < ARRAY_SIZE(from->cpu); word++) {
		missing = from->cpu[word] & ~to->cpu[word];
		for (i = 64 * word; missing; i++, missing >>= 1)
			if (missing & 1 && (!level || in_level(i, level)))
				return i < FEATURES ? features[i].name : "a newer feature";
	}
	return NULL;
}

/* Emulators leave out cx16, so a process needs it only if its host has it. */
static bool has_level(const struct ctm_abi *a, unsigned int level)
{
	unsigned int i;

	for (i = 0; i < FEATURES; i++)
		if (in_level(i, level) && !has(a, i) && i != FEATURE_CX16)
			return false;
	return true;
}

static unsigned int common_level(const struct ctm_abi *from, const struct ctm_abi *to)
{
	unsigned int level;

	for (level = LEVEL_MAX; level >= LEVEL_MIN; level--)
		if (has_level(from, level) && !find_missing(from, to, level))
			return level;
	return 0;
}

static int refuse_cpu(const struct ctm_abi *from, const struct ctm_abi *to, const char *problem,
		      const char *what, char *why)
{
	unsigned int level = why ? common_level(from, to) : 0;

	if (!level)
		return refuse(why, "CPU %s %s", problem, what);
	return refuse(why,
		      "CPU %s %s: only processes started with run --cpu x86-64-v%u can move there",
		      problem, what, level);
}

static int check_cpu(const struct ctm_abi *from, const struct ctm_abi *to, u32 needs, char *why)
{
	unsigned int level = CTM_ADOPT_CPU_LEVEL(needs);
	const char *name = find_missing(from, to, level);

	if (name)
		return refuse_cpu(from, to, "lacks", name, why);
	/* XSAVEC leaves room for MPX even if it is unused, which shifts the AVX-512 registers. */
	if ((!level || level == LEVEL_MAX) && !(needs & CTM_NEEDS_FORCED) &&
	    from->xfeatures & XFEATURES_AVX512 && to->xfeatures & ~from->xfeatures & XFEATURES_MPX)
		return refuse(why,
			      "CPU has MPX, for which the C library has made no room; use run --cpu x86-64-v3, or --force if the process began on such a CPU");
	if (level)
		return 0;
	if (from->xfeatures & ~to->xfeatures & ~XFEATURES_MPX)
		return refuse_cpu(from, to, "lacks", "some extended registers", why);
	/*
	 * glibc sizes its XSAVE area when the program starts. XSAVEC skips unused components, but
	 * XSAVE would write them beyond that area, into the caller's stack frame.
	 */
	if (needs & CTM_ADOPT_PLAIN_XSAVE && to->xfeatures & ~from->xfeatures & XFEATURES_LAZY)
		return refuse_cpu(from, to, "has",
				  "more extended registers than the C library has made room for",
				  why);
	/* So does XSAVEC, once a library that is loaded later has found and used them. */
	if (!(needs & CTM_NEEDS_FORCED) &&
	    to->xfeatures & ~from->xfeatures & XFEATURES_LAZY & ~XFEATURES_MPX)
		return refuse_cpu(from, to, "has",
				  "more extended registers than the C library expects (see --force)",
				  why);
	return 0;
}

static bool has_cpus_of(const struct ctm_abi *a, const struct ctm_abi *other)
{
	return a->cpus >= other->cpus && !(other->cpu_set & ~a->cpu_set);
}

int ctm_abi_check(const struct ctm_abi *from, const struct ctm_abi *to, u32 needs, char *why)
{
	int err;

	if (from->version > to->version)
		return refuse(why,
			      "image version %u is later than the destination's (%u): update Continuum there",
			      from->version, to->version);
	if (from->version < to->oldest)
		return refuse(why,
			      "image version %u is too old for the destination (%u to %u): go through an earlier release of Continuum",
			      from->version, to->oldest, to->version);
	err = check_cpu(from, to, needs, why);
	if (err || needs & CTM_NEEDS_FORCED)
		return err;
	if (to->kernel < from->kernel)
		return refuse(why,
			      "older kernel (%u.%u after %u.%u): the program may rely on newer system calls; --force overrides this",
			      to->kernel >> 8, to->kernel & 0xff,
			      from->kernel >> 8, from->kernel & 0xff);
	if (needs & CTM_NEEDS_CPUSET)
		return refuse(why,
			      "the program binds threads to CPUs of its cpuset, which has other CPUs on another node; --force overrides this");
	if (needs & CTM_NEEDS_PER_CPU && !has_cpus_of(from, to))
		return refuse(why,
			      "further CPUs (%u online after %u), and the program keeps data for each CPU (rseq); --force overrides this",
			      to->cpus, from->cpus);
	if (needs & CTM_NEEDS_CPUS && !has_cpus_of(to, from))
		return refuse(why,
			      "some CPUs are missing (%u online after %u), and the program %s; --force overrides this",
			      to->cpus, from->cpus, needs & CTM_NEEDS_PER_CPU ?
			      "keeps data for each CPU (rseq)" : "binds threads to CPUs");
	return 0;
}

bool ctm_abi_strands(const struct ctm_abi *from, const struct ctm_abi *to, u32 needs)
{
	return check_cpu(to, from, needs | CTM_NEEDS_FORCED, NULL);
}

unsigned int ctm_abi_level(const struct ctm_abi *from, const struct ctm_abi *to)
{
	unsigned int level = common_level(from, to);

	while (level >= LEVEL_MIN && ctm_abi_check(from, to, CTM_ADOPT_CPU_OF(level), NULL))
		level--;
	return level >= LEVEL_MIN ? level : 0;
}

u32 ctm_abi_start_flags(const struct ctm_abi *a)
{
	return has(a, FEATURE_XSAVEC) ? 0 : CTM_ADOPT_PLAIN_XSAVE;
}
