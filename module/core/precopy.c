// SPDX-License-Identifier: GPL-2.0
/*
 * The convergence rule of pre-copy. See precopy.h.
 */
#include "precopy.h"

#define SECOND_US	1000000ull
#define SMALL_REST	(64ull << 10)	/* another round costs more than it can save */
#define RATE_SAMPLE	(1ull << 20)	/* a shorter round measures latency, not speed */
#define SLOWDOWN	8u
#define SPEED_MIN	1u
#define SLOWEST_TRIES	4u		/* a moment of running may have lasted too long */

/* Return @a * SECOND_US / @b without overflow, for @a and @b below 2^60. */
static u64 per_second(u64 a, u64 b)
{
	while (a >> 43) {
		a >>= 1;
		b >>= 1;
	}
	return a * SECOND_US / (b ? b : 1);
}

void ctm_pc_init(struct ctm_pc *pc, u64 limit_us, u64 fixed_us, u64 rate)
{
	memset(pc, 0, sizeof(*pc));
	pc->limit_us = limit_us;
	pc->fixed_us = fixed_us;
	pc->rate = rate ? rate : 1;
	pc->speed = CTM_PC_FULL_SPEED;
}

bool ctm_pc_wanted(const struct ctm_pc *pc, u64 bytes)
{
	return bytes > CTM_PC_WORTHWHILE &&
	       pc->fixed_us + per_second(bytes, pc->rate) > pc->limit_us;
}

/* Slowing the process down is pointless once its writes are the smaller part of the downtime. */
static bool may_slow_down(const struct ctm_pc *pc, u64 rest_us)
{
	u64 floor_us = pc->expected_us - rest_us;

	return pc->throttle && pc->slowest < SLOWEST_TRIES &&
	       (floor_us < pc->limit_us || rest_us > floor_us);
}

enum ctm_pc_step ctm_pc_decide(struct ctm_pc *pc, u64 rest, u64 untracked, u64 frozen_us)
{
	bool gained = !pc->rounds || rest <= pc->rest - pc->rest / 4;
	u64 rest_us = per_second(rest, pc->rate);

	pc->rest = rest;
	pc->dirty_rate = pc->rounds ? per_second(rest, pc->round_us) : 0;
	pc->expected_us = pc->fixed_us + frozen_us + rest_us + per_second(untracked, pc->rate);
	if (pc->expected_us <= pc->limit_us)
		return CTM_PC_FINISH;
	if (rest > SMALL_REST && pc->rounds < CTM_PC_ROUNDS_MAX) {
		if (gained)
			return CTM_PC_ROUND;
		if (may_slow_down(pc, rest_us)) {
			pc->speed = pc->speed > SLOWDOWN ? pc->speed / SLOWDOWN : SPEED_MIN;
			pc->slowest += pc->speed == SPEED_MIN;
			return CTM_PC_ROUND;
		}
	}
	return pc->strict ? CTM_PC_GIVE_UP : CTM_PC_FINISH;
}

void ctm_pc_round_done(struct ctm_pc *pc, u64 bytes, u64 us)
{
	u64 rate = per_second(bytes, us);

	pc->rounds++;
	pc->round_us = us;
	if (rate && (bytes >= RATE_SAMPLE || rate > pc->rate))
		pc->rate = rate;
}
