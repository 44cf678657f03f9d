/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps CLOCK_MONOTONIC_RAW continuous when a process migrates.
 */
#ifndef CTM_PROCESS_RAW_CLOCK_H
#define CTM_PROCESS_RAW_CLOCK_H

#include <linux/types.h>

struct task_struct;
struct time_namespace;

/* Return by how many ns the raw clock's offset exceeds the one that the kernel would apply. */
s64 ctm_raw_clock_excess(const struct time_namespace *ns);

/**
 * ctm_raw_clock_lead() - get how far a task's CLOCK_MONOTONIC_RAW is ahead of its CLOCK_MONOTONIC
 * @t: the task
 *
 * Context: takes task_lock() of @t.
 * Return: the lead in ns. It may be slightly too large, but never too small.
 */
s64 ctm_raw_clock_lead(struct task_struct *t);

/**
 * ctm_raw_clock_set() - set that lead for the time namespace of the current task
 * @lead: the result of ctm_raw_clock_lead() on the source
 *
 * Context: a restorer, before any task of the namespace runs the program.
 */
void ctm_raw_clock_set(s64 lead);

/**
 * ctm_clocks_set_back() - set all clocks of the current task's time namespace back
 * @by: in ns; at most the age of the namespace's offsets
 *
 * The kernel itself allows that only before a task enters the namespace.
 *
 * Context: a restorer, before any task of the namespace runs the program or has armed a timer.
 */
void ctm_clocks_set_back(u64 by);

int ctm_raw_clock_init(void);
void ctm_raw_clock_exit(void);

#endif /* CTM_PROCESS_RAW_CLOCK_H */
