/* SPDX-License-Identifier: GPL-2.0 */
/* The family budget: how many processes a family may have on one node. */
#ifndef CTM_FAMILY_H
#define CTM_FAMILY_H

/**
 * ctm_families_look() - block fork() in families that exceed their budget on this node
 *
 * Call this after ctm_process_runnable(), which counts the tasks.
 *
 * Context: May sleep. Calls must not overlap.
 */
void ctm_families_look(void);

#endif /* CTM_FAMILY_H */
