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
 * @is_first: set if this has ended the protection of @p
 *
 * Context: may sleep.
 * Return: 0, -ETIMEDOUT if continuumd has not saved the record yet, or -EROFS if it cannot.
 */
int ctm_protect_forks(struct ctm_process *p, bool *is_first);
/* Undo a call that has set @is_first, because the fork is refused. */
void ctm_protect_unfork(struct ctm_process *p);

/* Is there a checkpoint that could take the place of the running copy? */
static inline bool ctm_protection_restarts(const struct ctm_protection *protection)
{
	return READ_ONCE(protection->saved_ns) &&
	       !(READ_ONCE(protection->flags) & CTM_PROTECTION_FORKED);
}

/**
 * ctm_protect_ask_to_keep() - ask the home whether a guest may outlive a fence of this node
 * @p: the guest, which is held
 *
 * A home does not act on a fence for a process that it could not restart.
 *
 * Context: may sleep.
 * Return: 0 if it may, -ESTALE if its copy must go, or another negative errno if that is not known.
 */
int ctm_protect_ask_to_keep(struct ctm_process *p);

#endif /* CTM_LIFECYCLE_PROTECT_H */
