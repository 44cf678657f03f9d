/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Access checks on processes.
 */
#ifndef CTM_PROCESS_ACCESS_H
#define CTM_PROCESS_ACCESS_H

#include "process/registry.h"

void ctm_caller_current(struct ctm_caller *c);

/* Remove from @info what only its owner and an administrator may see, unless @by is one. */
void ctm_info_conceal(struct ctm_info *info, const struct ctm_caller *by);

/**
 * ctm_caller_is_refused() - check whether the caller acts under a subordinate uid
 * @served: the job whose deputy file the caller uses, or NULL
 *
 * Quotas are for each uid, so a user with subordinate uids could multiply them. A job that was
 * admitted under such a uid, earlier or by another node, goes on. So does its deputy.
 *
 * Context: may sleep.
 * Return: true if the parameter refused_uids has the caller's real or effective uid.
 */
bool ctm_caller_is_refused(const struct ctm_process *served);

/**
 * ctm_owned_by() - check that a caller owns all threads of a process, or is an administrator
 * @leader: the process's leader
 * @by: the caller
 *
 * Return: 0 or -EPERM.
 */
int ctm_owned_by(struct task_struct *leader, const struct ctm_caller *by);
/**
 * ctm_may_look() - like ctm_owned_by(), but also check that the caller may read the memory
 * @leader: the process's leader
 * @by: the caller
 *
 * Return: 0 or -EPERM.
 */
int ctm_may_look(struct task_struct *leader, const struct ctm_caller *by);
/**
 * ctm_may_act() - apply ctm_may_look() to a process that runs here
 * @p: the process
 * @by: the caller
 *
 * Return: 0, -EPERM or -ESRCH.
 */
int ctm_may_act(struct ctm_process *p, const struct ctm_caller *by);

#endif /* CTM_PROCESS_ACCESS_H */
