/* SPDX-License-Identifier: GPL-2.0 */
/*
 * What the processes on this node use.
 */
#ifndef CTM_PROCESS_USAGE_H
#define CTM_PROCESS_USAGE_H

#include "process/registry.h"

/** ctm_group_cpu() - ns that the threads of @leader's group have run.  Holds RCU */
u64 ctm_group_cpu(struct task_struct *leader);

/** ctm_task_rss() - bytes of memory of @t, 0: it has none any more.  Holds RCU or a reference */
u64 ctm_task_rss(struct task_struct *t);

/** ctm_process_info() - fill @out from what this node knows */
void ctm_process_info(struct ctm_process *p, struct ctm_info *out);

/** ctm_process_usage() - CPU time since its start, resident bytes.  false: it is not here any more */
bool ctm_process_usage(struct ctm_process *p, u64 *cpu_ns, u64 *rss);

/** ctm_process_brought() - it has just landed, and does not run yet: what its tasks have used, they did elsewhere */
void ctm_process_brought(struct ctm_process *p);

/**
 * ctm_process_runnable() - tasks in the capsules here that run or wait for a CPU
 * Leaves in each process how many tasks it has.  Context: sleeps
 */
unsigned int ctm_process_runnable(void);

#endif /* CTM_PROCESS_USAGE_H */
