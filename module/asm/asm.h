/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Assembly routines: reading the caller's segment bases, and scanning pages quickly.
 *
 * Each routine has a C equivalent. The assembly version is used once ctm_asm_selftest() has found
 * that the CPU supports it and that both versions agree. The C version runs before that, and in
 * contexts that must not use vector registers. The choice is invisible to callers.
 */
#ifndef CTM_ASM_H
#define CTM_ASM_H

#include <linux/types.h>

/**
 * ctm_asm_selftest() - compare the assembly routines with the C versions and enable them
 *
 * Call once at module init, before any other function in this header. It takes well under a
 * millisecond.
 *
 * Context: Process context, may sleep.
 * Return: 0, -ENOMEM, or -EILSEQ if two versions disagree. A disagreement is logged, and the C
 * version stays in use.
 */
int ctm_asm_selftest(void);

/**
 * ctm_read_user_bases() - read the user-mode FS and GS bases of the current task
 * @fs: receives the FS base
 * @gs: receives the GS base
 *
 * Context: A user task in a system call; not a kernel thread.
 */
void ctm_read_user_bases(u64 *fs, u64 *gs);

/**
 * struct ctm_page_scan - a page and the results of scanning it
 * @page: in: PAGE_SIZE bytes, page-aligned
 * @hash: out: XXH3_64bits() of the page, which is the same on every node and in every release
 * @zero: out: every byte is zero
 *
 * The hash is not cryptographic: an attacker who controls the contents can choose its value. Use it
 * to detect that a page has changed, never to identify an untrusted page.
 */
struct ctm_page_scan {
	const void *page;
	u64 hash;
	bool zero;
};

/**
 * ctm_page_scan_many() - scan a batch of pages
 * @scan: the pages; receives the results
 * @n: number of entries in @scan
 * @hash: also compute hashes; otherwise the hash fields are left unchanged
 *
 * kernel_fpu_begin() and kernel_fpu_end() cost more than scanning one page, so batching is faster.
 *
 * Context: Any. Disables preemption for up to 16 pages at a time.
 */
void ctm_page_scan_many(struct ctm_page_scan *scan, unsigned int n, bool hash);

#endif /* CTM_ASM_H */
