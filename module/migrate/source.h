/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The source side of a migration.
 */
#ifndef CTM_SOURCE_H
#define CTM_SOURCE_H

#include "process/registry.h"

struct ctm_ho_offer;

/**
 * ctm_offer_fill() - fill in an OFFER, except for its file list and clocks
 * @p: the process, which runs here
 * @leader: its leader task
 * @o: the OFFER
 */
void ctm_offer_fill(struct ctm_process *p, struct task_struct *leader, struct ctm_ho_offer *o);

/**
 * ctm_offer_pids() - set the range of pids in an OFFER
 * @o: the OFFER payload
 * @pids: the range
 */
void ctm_offer_pids(struct ctm_ho_offer *o, const struct ctm_pid_range *pids);

/**
 * ctm_source_estimate_ms() - estimate the duration of a migration from this node
 * @bytes: the amount of memory to migrate
 * @measured: set to false if no such migration has been measured yet and the result is a guess
 *
 * Return: the duration in milliseconds.
 */
u32 ctm_source_estimate_ms(u64 bytes, bool *measured);

/**
 * ctm_source_recover() - resume the source's copy of a process in limbo, and wait until it runs
 * @p: the process
 * @by: the operator who has chosen this copy
 * @why: buffer of CTM_REASON_MAX bytes; receives a message on success
 *
 * Return: 0, -ENOENT if no copy is in limbo here, -EBUSY if one may be soon, -EPERM or -ETIMEDOUT.
 */
int ctm_source_recover(struct ctm_process *p, const struct ctm_caller *by, char *why);

/**
 * ctm_source_stalled() - check whether a migration has made no progress for half a minute
 * @p: the process
 *
 * Return: true if so. The attempt may wait for a page that a user's file system does not deliver.
 */
bool ctm_source_stalled(struct ctm_process *p);

int ctm_source_init(void);
void ctm_source_exit(void);

#endif /* CTM_SOURCE_H */
