/* SPDX-License-Identifier: GPL-2.0 */
/* The family budget: how many processes a family may have on one node. */
#ifndef CTM_FAMILY_H
#define CTM_FAMILY_H

#include <linux/types.h>

#define CTM_FAMILY_BUDGET	4096u	/* default, unless configured */
/**
 * ctm_fork_budget() - get the family budget
 *
 * Return: The number of processes that a family with this home node may have in the cluster.
 */
u32 ctm_fork_budget(void);

/**
 * ctm_fork_set_budget() - set the family budget
 * @n: the number of processes
 */
void ctm_fork_set_budget(u32 n);

/**
 * ctm_families_look() - block fork() in families that exceed their budget on this node
 *
 * Call this after ctm_process_runnable(), which counts the tasks.
 *
 * Context: May sleep. Calls must not overlap.
 */
void ctm_families_look(void);

#endif /* CTM_FAMILY_H */
