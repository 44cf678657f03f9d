/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Decides whether a process can run on another node's kernel and CPU.
 *
 * A program asks once which instructions, system calls and CPUs exist, and remembers the answers.
 * Nobody can see what it has asked, so it may rely on everything that its present host has. A
 * baseline (CTM_ADOPT_CPU) is the user's promise that it relies on fewer CPU features.
 */
#ifndef CTM_CORE_ABI_H
#define CTM_CORE_ABI_H

#include "env.h"
#include <linux/continuum.h>

/**
 * struct ctm_abi - what a node's kernel and CPUs offer to programs; little-endian, like an image
 * @vdso_id: build id of the vDSO
 * @kernel: the kernel's release, from CTM_KERNEL()
 * @cpus: number of online CPUs
 * @xfeatures: user extended state components
 * @xstate_size: size of the extended state in the standard format
 * @version: the image version that the node writes
 * @oldest: the oldest image version that it reads
 * @cpu: one bit for each line of cpu_features.h
 * @cpu_set: which of the first 64 CPUs are online
 */
struct ctm_abi {
	__u8 vdso_id[20];
	__u16 kernel;
	__u16 cpus;
	__u64 xfeatures;
	__u32 xstate_size;
	__u16 version;
	__u16 oldest;
	__u64 cpu[3];
	__u64 cpu_set;
};
static_assert(sizeof(struct ctm_abi) == 72, "wire format");

#define CTM_KERNEL(major, minor)	((major) << 8 | (minor))

/* The needs of a process are its CTM_ADOPT_* flags together with these. */
#define CTM_NEEDS_CPUS		(1u << 24)	/* a thread is bound, so it knows CPU numbers */
#define CTM_NEEDS_FORCED	(1u << 25)	/* the user accepts an older kernel or other CPUs */
#define CTM_NEEDS_CPUSET	(1u << 26)	/* it knows the CPU numbers of a cpuset */
#define CTM_NEEDS_PER_CPU	(1u << 27)	/* it has an array with an entry for each CPU */
/* Those in an OFFER. */
#define CTM_NEEDS_FLAGS		(CTM_NEEDS_CPUS | CTM_NEEDS_FORCED | CTM_NEEDS_PER_CPU)

/**
 * ctm_abi_check() - check whether a process can move from one node to another
 * @from: the node on which it runs, or on which its checkpoint was made
 * @to: the destination
 * @needs: the needs of the process
 * @why: NULL, or CTM_REASON_MAX bytes for the reason, such as "CPU lacks avx2"
 *
 * Return: 0 or -EXDEV.
 */
int ctm_abi_check(const struct ctm_abi *from, const struct ctm_abi *to, u32 needs, char *why);

/* Could a process with @needs not come back from the CPUs of @to, even by force? */
bool ctm_abi_strands(const struct ctm_abi *from, const struct ctm_abi *to, u32 needs);

/**
 * ctm_abi_level() - find the highest baseline with which a process can move between two nodes
 * @from: the source
 * @to: the destination
 *
 * Return: 2, 3 or 4 for x86-64-v2, -v3 or -v4, or 0 if no baseline helps.
 */
unsigned int ctm_abi_level(const struct ctm_abi *from, const struct ctm_abi *to);

/**
 * ctm_abi_start_flags() - find the CTM_ADOPT_* flags that a process gets from its first host
 * @a: that host
 *
 * Return: 0 or CTM_ADOPT_PLAIN_XSAVE.
 */
u32 ctm_abi_start_flags(const struct ctm_abi *a);

#endif /* CTM_CORE_ABI_H */
