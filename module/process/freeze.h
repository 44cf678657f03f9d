/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Freezes, thaws and kills the tasks of a capsule.
 */
#ifndef CTM_PROCESS_FREEZE_H
#define CTM_PROCESS_FREEZE_H

#include "process/registry.h"

/**
 * ctm_freeze() - stop every task of the capsule at the boundary to user mode
 * Counted: nested freezes need as many thaws.  Also turns the EINTR of calls
 * that answer so to any stop into restarts.
 * @why: names the task waited for on -ETIMEDOUT.
 * Context: process, may sleep, holds p->journey.  Return: 0, -ETIMEDOUT, -ESRCH
 */
int ctm_freeze(struct ctm_process *p, unsigned int timeout_ms, char *why);
void ctm_thaw(struct ctm_process *p);	/* cannot fail */
/**
 * ctm_freeze_around() - the same, but for @caller, who is in a call of ours and waits for us
 * @caller holds p->journey, and does so until ctm_thaw_around().
 */
int ctm_freeze_around(struct ctm_process *p, struct task_struct *caller, unsigned int timeout_ms,
		      char *why);
void ctm_thaw_around(struct ctm_process *p);
/**
 * ctm_disown_locks() - before the copy of a process that lives elsewhere is killed
 * Nobody has died: the kernel must not say so in robust mutexes that others can see, too (set_robust_list(2))
 */
void ctm_disown_locks(struct ctm_process *p);
/** ctm_kill_copy() - SIGKILL to every thread group of the capsule, frozen or not, until none is left (bounded) */
int ctm_kill_copy(struct ctm_process *p, unsigned int timeout_ms);
/** ctm_tasks() - all live tasks of the capsule, referenced, leader first, in a kvmalloc'ed array. Return: count or -errno */
int ctm_tasks(struct ctm_process *p, struct task_struct ***out);
void ctm_tasks_put(struct task_struct **tasks, unsigned int n);
/** ctm_unsettled() - why @t, frozen, cannot be captured where it stands; NULL: it can.  Holds RCU or a reference */
const char *ctm_unsettled(struct task_struct *t);

#endif /* CTM_PROCESS_FREEZE_H */
