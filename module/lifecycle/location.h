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
 * Return: 0, -ESRCH if the process has ended, or -ESTALE if @from is not its host.
 */
int ctm_process_consent(struct ctm_process *p, u32 target, u32 from);

/** ctm_process_tell_home() - MOVED, once.  0, -ESTALE or what ctm_call() returns */
int ctm_process_tell_home(struct ctm_process *p);

/** ctm_process_settle() - it is told @delay jiffies from now, and again until it answers */
void ctm_process_settle(struct ctm_process *p, unsigned long delay);

/**
 * ctm_process_claim() - an operator decided that it is this copy which counts
 * @epoch: later than any that the other copy may have told home of.  Home hears
 * of it as soon as it can be reached; does not wait for that.
 */
void ctm_process_claim(struct ctm_process *p, u32 epoch);

/**
 * ctm_process_void() - what runs here is no longer the process: kill it, silently
 * No exit is reported.  Context: process, waits for the tasks to die.
 */
void ctm_process_void(struct ctm_process *p);

/** ctm_process_lost() - at home: host lost, by an operator's word.  0, -EINVAL: its host is alive; -EBUSY: another node has a copy */
int ctm_process_lost(struct ctm_process *p);

#endif /* CTM_LIFECYCLE_LOCATION_H */
