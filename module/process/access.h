/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Access checks on processes.
 */
#ifndef CTM_PROCESS_ACCESS_H
#define CTM_PROCESS_ACCESS_H

#include "process/registry.h"

void ctm_caller_current(struct ctm_caller *c);

/** ctm_owned_by() - do all threads of @leader belong to @by, or is @by an administrator?  0 or -EPERM */
int ctm_owned_by(struct task_struct *leader, const struct ctm_caller *by);
/** ctm_may_look() - as ctm_owned_by(), and may @by read the memory of @leader's process?  0 or -EPERM */
int ctm_may_look(struct task_struct *leader, const struct ctm_caller *by);
/** ctm_may_act() - is @by the owner of @p (which runs here) or an administrator?  0, -EPERM, -ESRCH */
int ctm_may_act(struct ctm_process *p, const struct ctm_caller *by);

#endif /* CTM_PROCESS_ACCESS_H */
