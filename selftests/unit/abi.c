// SPDX-License-Identifier: GPL-2.0
/* Test which processes may move between kernels and CPUs, and the load balancer's use of that. */
#include "../../module/core/baseline.h"
#include "../../module/core/policy.h"
#include "../lib/ktap.h"

static const struct { const char *name; unsigned int level; } features[] = {
#define CPU_FEATURE(id, name, level) { name, level },
#include "../../module/core/cpu_features.h"
};

static void flip(struct ctm_abi *a, const char *name)
{
	for (unsigned int i = 0; i < ARRAY_SIZE(features); i++)
		if (!strcmp(features[i].name, name))
			a->cpu[i / 64] ^= 1ull << i % 64;
}

static struct ctm_abi node(unsigned int level)
{
	struct ctm_abi a = {
		.kernel = CTM_KERNEL(6, 12), .cpus = 4, .cpu_set = 15, .version = 4, .oldest = 4,
		.xfeatures = level == 2 ? 3 : level == 3 ? 7 : 0xe7,
	};

	for (unsigned int i = 0; i < ARRAY_SIZE(features); i++)
		if (features[i].level && features[i].level <= level)
			flip(&a, features[i].name);
	return a;
}

static bool moves(const struct ctm_abi *from, const struct ctm_abi *to, u32 needs)
{
	return !ctm_abi_check(from, to, needs, NULL);
}

static bool stays(const struct ctm_abi *from, const struct ctm_abi *to, u32 needs, const char *text)
{
	char why[CTM_REASON_MAX] = "";

	return ctm_abi_check(from, to, needs, why) == -EXDEV && strstr(why, text);
}

static void kernels(void)
{
	struct ctm_abi old = node(3), new = old;

	new.vdso_id[0] = 1;
	CHECK(moves(&old, &new, 0) && moves(&new, &old, 0));
	new.kernel = CTM_KERNEL(7, 2);
	CHECK(moves(&old, &new, 0) && stays(&new, &old, 0, "older kernel (6.12 after 7.2)"));
	CHECK(moves(&new, &old, CTM_NEEDS_FORCED));
	CHECK(ctm_abi_level(&old, &new) == 3 && !ctm_abi_level(&new, &old));
}

static void versions(void)
{
	struct ctm_abi old = node(3), new = old;

	new.version = 5;
	CHECK(moves(&old, &new, 0) && stays(&new, &old, CTM_NEEDS_FORCED, "update Continuum"));
	new.oldest = 5;
	CHECK(stays(&old, &new, 0, "too old"));
}

static void baselines(void)
{
	for (unsigned int a = 2; a <= 4; a++)
		for (unsigned int b = 2; b <= 4; b++) {
			struct ctm_abi from = node(a), to = node(b);

			CHECK(moves(&from, &to, 0) == (b == a || (b > a && b < 4)));
			CHECK(moves(&from, &to, CTM_NEEDS_FORCED) == (b >= a));
			CHECK(ctm_abi_level(&from, &to) == (a < b ? a : b));
			flip(&from, "sha_ni");
			CHECK(stays(&from, &to, 0, "CPU lacks"));
			for (unsigned int level = 2; level <= a; level++)
				CHECK(moves(&from, &to, CTM_ADOPT_CPU_OF(level)) == (b >= level));
		}
}

static void lazy_binding(void)
{
	struct ctm_abi first = node(3), second = first, wide = node(4);
	u32 needs = ctm_abi_start_flags(&first);

	flip(&second, "xsavec");
	flip(&wide, "xsavec");
	second.xfeatures |= 1 << 9;
	wide.xfeatures |= 1 << 9;
	CHECK(moves(&first, &second, needs) && stays(&second, &wide, needs, "x86-64-v3"));
	CHECK(moves(&second, &wide, needs | CTM_ADOPT_CPU_OF(3)));
	CHECK(stays(&second, &wide, ctm_abi_start_flags(&second), "--force"));
	CHECK(moves(&second, &wide, ctm_abi_start_flags(&second) | CTM_NEEDS_FORCED));
	first = wide;
	first.xfeatures |= 3 << 3;	/* MPX */
	CHECK(moves(&first, &wide, 0) && stays(&wide, &first, 0, "MPX"));
	CHECK(ctm_abi_level(&wide, &first) == 3 && ctm_abi_level(&first, &wide) == 4);
}

static void bound_threads(void)
{
	struct ctm_abi from = node(3), to = from;

	CHECK(stays(&from, &to, CTM_NEEDS_CPUSET, "cpuset"));
	CHECK(moves(&from, &to, CTM_NEEDS_CPUSET | CTM_NEEDS_FORCED));
	to.cpu_set = 0x1d;
	CHECK(moves(&from, &to, 0) && stays(&from, &to, CTM_NEEDS_CPUS, "binds threads"));
	from.cpu_set = to.cpu_set = ~0ull;
	from.cpus = 128;
	to.cpus = 96;
	CHECK(!moves(&from, &to, CTM_NEEDS_CPUS) && moves(&to, &from, CTM_NEEDS_CPUS));
	CHECK(moves(&from, &to, CTM_NEEDS_CPUS | CTM_NEEDS_FORCED));
	CHECK(moves(&from, &to, CTM_NEEDS_PER_CPU) && stays(&to, &from, CTM_NEEDS_PER_CPU, "rseq"));
	CHECK(moves(&to, &to, CTM_NEEDS_PER_CPU | CTM_NEEDS_CPUS));
}

static void no_stranding(void)
{
	struct ctm_abi here = node(3), lesser = node(2), greater = node(3);
	const struct ctm_po_load busy = { .cpu = 100000, .runnable = 4000, .pressure = 120000 };
	const struct ctm_po_peer peers[] = {
		{ .id = 1, .usable = true, .load.free_mib = 999, .abi = &lesser },
		{ .id = 2, .usable = true, .load.free_mib = 999, .abi = &greater },
		{ .id = 3, .usable = true, .load = { .free_mib = 999, .runnable = 1000 }, .abi = &here },
	};
	struct ctm_po_cooling cooling = {};
	struct ctm_po_process p = { .cpu = 250, .cooling = &cooling, .abi = &here };
	struct ctm_policy po;

	flip(&greater, "sha_ni");
	ctm_po_init(&po, &ctm_po_default, 1);
	CHECK(ctm_po_spares(&po, 1, &busy, &peers[0], &p, CTM_PO_WATCHDOG));
	CHECK(ctm_po_spares(&po, 1, &busy, &peers[1], &p, CTM_PO_WATCHDOG));
	CHECK(!ctm_po_spares(&po, 1, &busy, &peers[2], &p, CTM_PO_WATCHDOG));
	CHECK(ctm_po_best(&po, 1, peers, 3, &p) == 2 && ctm_po_best(&po, 1, peers, 2, &p) == 1);
	CHECK(ctm_po_best(&po, 1, peers, 1, &p) == -1);
	p.needs = CTM_ADOPT_CPU_OF(2);
	for (unsigned int i = 0; i < 3; i++)
		CHECK(!ctm_po_spares(&po, 1, &busy, &peers[i], &p, CTM_PO_WATCHDOG));
}

/* A space ends each variable. A second call must change nothing. */
static bool completes(const char *before, const char *after)
{
	size_t len = strlen(before);
	char env[len + CTM_BASELINE_ROOM];

	for (size_t i = 0; i < len; i++)
		env[i] = before[i] == ' ' ? '\0' : before[i];
	len = ctm_baseline_environment(env, len, 4);
	if (len != strlen(after) || ctm_baseline_environment(env, len, 4) != len)
		return false;
	for (size_t i = 0; i < len; i++)
		env[i] = env[i] ?: ' ';
	return !memcmp(env, after, len);
}

static void environments(void)
{
	CHECK(completes("", "GLIBC_TUNABLES=glibc.cpu.hwcaps=-RTM,-FMA4 LD_BIND_NOW=1 "));
	CHECK(completes(" GLIBC_TUNABLES=a=1 LD_BIND_NOW= ",
			" GLIBC_TUNABLES=a=1:glibc.cpu.hwcaps=-RTM,-FMA4 LD_BIND_NOW= "));
	CHECK(completes("GLIBC_TUNABLES=glibc.cpu.hwcaps=-RTM,-FMA4:glibc.cpu.hwcaps=-ERMS:a=1 B=2 ",
			"GLIBC_TUNABLES=glibc.cpu.hwcaps=-RTM,-FMA4:glibc.cpu.hwcaps=-ERMS,-RTM,-FMA4:a=1 B=2 LD_BIND_NOW=1 "));
}

static const struct ktap_test tests[] = {
	{ "abi: kernel builds and releases", kernels },
	{ "abi: image versions", versions },
	{ "abi: CPU features and baselines", baselines },
	{ "abi: glibc's area for registers", lazy_binding },
	{ "abi: the environment for a baseline", environments },
	{ "abi: bound threads", bound_threads },
	{ "abi: the load balancer strands no process", no_stranding },
};
KTAP_MAIN(tests)
