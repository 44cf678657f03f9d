/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The home node's view of where a process runs.
 */
#ifndef CTM_LIFECYCLE_LOCATION_H
#define CTM_LIFECYCLE_LOCATION_H

#include "process/registry.h"

/**
 * ctm_process_consent() - record, at home, that a process may migrate
 * @p: the process
 * @target: the destination node, or 0 to withdraw the consent
 * @from: the node that asks
 *
 * Context: sleeps until the consent is on disk.
 * Return: 0, -ESRCH if the process has ended, -ESTALE if @from is not its host, -ENOLINK if it is
 * protected and this node has no permit, or -ENOSPC or -EUCLEAN if the consent cannot be saved.
 */
int ctm_process_consent(struct ctm_process *p, u32 target, u32 from);

/**
 * ctm_process_tell_home() - report to the home node, once, that a process runs here
 * @p: the process
 *
 * Return: 0, -ESTALE if this copy is outdated, or an error of ctm_rpc().
 */
int ctm_process_tell_home(struct ctm_process *p);

/**
 * ctm_process_settle() - reconcile a process's location in the background, retrying until done
 * @p: the process
 * @delay: jiffies until the first try
 */
void ctm_process_settle(struct ctm_process *p, unsigned long delay);

/**
 * ctm_process_claim() - make the local copy the valid one, as an operator has decided
 * @p: the process
 * @epoch: higher than any epoch that the other copy can have reported
 *
 * The home node is informed in the background, as soon as it can be reached.
 */
void ctm_process_claim(struct ctm_process *p, u32 epoch);

/**
 * ctm_process_void() - kill an outdated local copy without reporting an exit
 * @p: the process
 *
 * Context: sleeps until the tasks have died.
 */
void ctm_process_void(struct ctm_process *p);

/**
 * ctm_process_lost() - record, at home, an operator's decision that a process's host is lost
 * @p: the process
 *
 * Return: 0, -ESRCH if it has ended, -EINVAL if its host is alive, -EBUSY if another node has a
 * copy, or an error of ctm_record_sync().
 */
int ctm_process_lost(struct ctm_process *p);

#endif /* CTM_LIFECYCLE_LOCATION_H */
