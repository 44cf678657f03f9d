/* SPDX-License-Identifier: GPL-2.0 */
/* The kernel's private description of a seccomp filter. */
#ifndef CTM_COMPAT_SECCOMP_H
#define CTM_COMPAT_SECCOMP_H

#include <linux/seccomp.h>
#include <linux/uaccess.h>

#include "compat/compat.h"

#ifndef CONFIG_SECCOMP_FILTER
#error "Continuum needs a kernel with CONFIG_SECCOMP_FILTER, as all of Debian are"
#endif

/* The first members of struct seccomp_filter. See CTM_LAYOUTS_KNOWN. */
struct ctm_filter {
	refcount_t refs, users;
	bool log, wait_killable_recv;
	DECLARE_BITMAP(allow_native, SECCOMP_ARCH_NATIVE_NR);
#ifdef SECCOMP_ARCH_COMPAT
	DECLARE_BITMAP(allow_compat, SECCOMP_ARCH_COMPAT_NR);
#endif
	const struct ctm_filter *prev;
	const struct bpf_prog *prog;
	void *notif;
};

/* Is it certain that @t may make the call @nr, whatever its arguments? @t may be exiting. */
static inline bool ctm_seccomp_allows(const struct task_struct *t, unsigned int nr)
{
	const struct ctm_filter *f = (const void *)READ_ONCE(t->seccomp.filter);
	unsigned long word;

	if (!t->seccomp.mode)
		return true;
	return CTM_LAYOUTS_KNOWN && t->seccomp.mode == SECCOMP_MODE_FILTER && f &&
	       !copy_from_kernel_nofault(&word, &f->allow_native[BIT_WORD(nr)], sizeof(word)) &&
	       word & BIT_MASK(nr);
}

#endif /* CTM_COMPAT_SECCOMP_H */
