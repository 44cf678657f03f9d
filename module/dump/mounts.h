/* SPDX-License-Identifier: GPL-2.0 */
/* Detects that a process has changed the mounts of its capsule, which no image holds. */
#ifndef CTM_DUMP_MOUNTS_H
#define CTM_DUMP_MOUNTS_H

#include "process/registry.h"

/**
 * ctm_mounts_unnoted() - check whether ctm_mounts_note() must precede a change of mounts
 * @p: the process of the current task
 *
 * Context: under RCU.
 * Return: false if the mounts are noted already, or if the task has its own mount namespace.
 */
bool ctm_mounts_unnoted(const struct ctm_process *p);

/**
 * ctm_mounts_note() - remember the mounts of the capsule, before the current task changes them
 * @p: the process of the current task
 *
 * Context: sleeps.
 * Return: 0 or -errno.
 */
int ctm_mounts_note(struct ctm_process *p);

/**
 * ctm_mounts_changed() - compare the mounts of a capsule with the noted ones
 * @p: the process
 * @keeper: its keeper
 *
 * Context: sleeps.
 * Return: true if they were noted, and now differ or cannot be read.
 */
bool ctm_mounts_changed(const struct ctm_process *p, struct task_struct *keeper);

#endif /* CTM_DUMP_MOUNTS_H */
