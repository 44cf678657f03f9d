/* SPDX-License-Identifier: GPL-2.0 */
/* The capability bounding set.  This file needs no libc, because the keeper has none. */
#ifndef COMMON_BOUNDING_SET_H
#define COMMON_BOUNDING_SET_H

#include <asm/errno.h>
#include <asm/unistd.h>
#include <linux/prctl.h>
#include <linux/types.h>

/**
 * bounding_set_drop() - remove capabilities from the calling thread's bounding set
 * @caps: one bit for each capability; those that the kernel does not know are ignored
 *
 * Return: 0 or -errno.
 */
static inline int bounding_set_drop(__u64 caps)
{
	long ret = 0;

	for (long cap = 0; cap < 64 && !ret; cap++)
		if (caps >> cap & 1)
			asm volatile("syscall" : "=a"(ret)
				     : "0"((long)__NR_prctl), "D"((long)PR_CAPBSET_DROP), "S"(cap)
				     : "rcx", "r11", "memory");
	return ret == -EINVAL ? 0 : (int)ret;
}

#endif /* COMMON_BOUNDING_SET_H */
