/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The clocks as a process sees them through its time namespace.
 */
#ifndef CTM_CLOCK_H
#define CTM_CLOCK_H

#include <linux/nsproxy.h>
#include <linux/sched/task.h>
#include <linux/time_namespace.h>
#include <linux/timekeeping.h>

/**
 * ctm_clock_offsets() - get the offsets of a task's time namespace, or zeros if it is exiting
 * @t: the task
 * @mono: receives the CLOCK_MONOTONIC offset, in ns
 * @boot: receives the CLOCK_BOOTTIME offset, in ns
 *
 * Context: takes task_lock() of @t.
 */
static inline void ctm_clock_offsets(struct task_struct *t, s64 *mono, s64 *boot)
{
	*mono = 0;
	*boot = 0;
	task_lock(t);
	if (t->nsproxy) {
		*mono = timespec64_to_ns(&t->nsproxy->time_ns->offsets.monotonic);
		*boot = timespec64_to_ns(&t->nsproxy->time_ns->offsets.boottime);
	}
	task_unlock(t);
}

#endif /* CTM_CLOCK_H */
