/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The frames of running signal handlers. They tie a process to a kernel build or a kind of CPU.
 */
#ifndef CTM_PROCESS_SIGFRAME_H
#define CTM_PROCESS_SIGFRAME_H

#include <linux/sched.h>

#define CTM_SIGFRAME_SCAN	(128u << 10)	/* a handler that uses more stack is not noticed */

/**
 * ctm_sigframes() - examine the handlers that a frozen thread is running
 * @t: the thread
 * @buf: CTM_SIGFRAME_SCAN bytes of scratch space
 *
 * Context: Sleeps, with a deadline.
 * Return: 0, or CTM_PLATFORM_IN_HANDLER and perhaps CTM_PLATFORM_IN_VDSO. Both are set if the
 * address space stays locked.
 */
u32 ctm_sigframes(struct task_struct *t, void *buf);

#endif /* CTM_PROCESS_SIGFRAME_H */
