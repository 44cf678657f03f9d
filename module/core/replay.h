/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A replay window, which accepts each datagram counter at most once.
 *
 * Each datagram session has one window, protected by the session's lock. Counters start at 1. A
 * counter that is CTM_REPLAY_WINDOW or more below the highest one seen is always rejected.
 */
#ifndef CTM_CORE_REPLAY_H
#define CTM_CORE_REPLAY_H

#include "env.h"

#define CTM_REPLAY_BITS		2048u
/* One word of the ring is always partly reused, so it does not count. */
#define CTM_REPLAY_WINDOW	(CTM_REPLAY_BITS - 64)

struct ctm_replay {
	u64 highest;
	u64 seen[CTM_REPLAY_BITS / 64];
};

void ctm_replay_init(struct ctm_replay *r);

/**
 * ctm_replay_accept() - check a datagram's counter and mark it as seen
 * @r: the window
 * @counter: the counter; the datagram's tag must already have been verified
 *
 * Context: Any.
 * Return: true if the counter is new and not too old.
 */
bool ctm_replay_accept(struct ctm_replay *r, u64 counter);

#endif /* CTM_CORE_REPLAY_H */
