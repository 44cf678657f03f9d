/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Protected processes: what the nodes know of their checkpoints, and the start of a restart.
 */
#ifndef CTM_LIFECYCLE_PROTECT_H
#define CTM_LIFECYCLE_PROTECT_H

#include "process/registry.h"

/**
 * ctm_protect_call() - carry out CTM_IOC_PROTECT
 * @arg: the argument
 *
 * Return: 0 or a negative errno.
 */
int ctm_protect_call(struct ctm_protect *arg);

/**
 * ctm_protect_begin() - protect a process that has just started on this node, its home
 * @p: the process; nothing happens if it is protected already
 * @interval_ms: the time between its checkpoints, or 0 for no protection
 *
 * The caller records the change.
 */
void ctm_protect_begin(struct ctm_process *p, u32 interval_ms);

/**
 * ctm_protect_lost() - act, at home, on the certain loss of a process's host
 * @p: the process
 *
 * A protected process gets a higher epoch, and waits for continuumd to restart it. Any other ends
 * with CTM_END_HOST_LOST.
 *
 * Context: may sleep.
 */
void ctm_protect_lost(struct ctm_process *p);
/* The same if its host has ended it, because a reboot of its home has lost some of its work. */
void ctm_protect_undone(struct ctm_process *p);

/**
 * ctm_protect_forks() - record, at home, that a restart would repeat a distributed fork
 * @p: the process that is about to fork
 *
 * Context: may sleep.
 * Return: 1 if this has ended the protection of @p, 0 if it had none, -ETIMEDOUT if continuumd has
 * not saved the record yet, or -EROFS if it cannot.
 */
int ctm_protect_forks(struct ctm_process *p);
/* Undo a call that has returned 1, because the fork is refused. */
void ctm_protect_unfork(struct ctm_process *p);

#endif /* CTM_LIFECYCLE_PROTECT_H */
