/* SPDX-License-Identifier: GPL-2.0 */
/*
 * journey.h - carrying a handoff out, and the other acts on a whole process
 */
#ifndef CTM_JOURNEY_H
#define CTM_JOURNEY_H

#include "process/registry.h"

struct ctm_ho_offer;

/** ctm_offer_fill() - what an OFFER says of @p, which runs here as @leader; no files, no clocks */
void ctm_offer_fill(struct ctm_process *p, struct task_struct *leader, struct ctm_ho_offer *o);

/**
 * ctm_journey_estimate_ms() - how long a move of so much memory takes from here
 * @measured: false: no move has been measured yet, it is a guess
 */
u32 ctm_journey_estimate_ms(u64 bytes, bool *measured);

/**
 * ctm_journey_recover() - an operator: the copy in limbo here is the one that counts
 * Waits until it runs.  @why (CTM_REASON_MAX) gets a text on success.
 * Return: 0, -ENOENT: none is in limbo here; -EBUSY: but it may be soon; -EPERM, -ETIMEDOUT
 */
int ctm_journey_recover(struct ctm_process *p, const struct ctm_caller *by, char *why);

int ctm_journey_init(void);
void ctm_journey_exit(void);

#endif /* CTM_JOURNEY_H */
