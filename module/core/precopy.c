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
#define WARM_BYTES	(8ull << 20)	/* what the socket buffers of one connection can take */
#define TRIAL_BYTES	(16ull << 20)
#define TRIAL_US	100000u
#define LZ4_AGAIN	32u		/* measurements between two trials of LZ4 */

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
	return pc->strict && pc->expected_us - pc->fixed_us > pc->limit_us ? CTM_PC_GIVE_UP :
									     CTM_PC_FINISH;
}

void ctm_pc_round_done(struct ctm_pc *pc, u64 bytes, u64 us)
{
	u64 rate = per_second(bytes, us);

	pc->rounds++;
	pc->round_us = us;
	if (rate && (bytes >= RATE_SAMPLE || rate > pc->rate))
		pc->rate = rate;
}

void ctm_pc_tuner_init(struct ctm_pc_tuner *t, u32 lanes_max)
{
	*t = (struct ctm_pc_tuner){ .lanes_max = lanes_max, .may_compress = true, .growing = true };
}

void ctm_pc_tuner_fix(struct ctm_pc_tuner *t, u32 lanes, bool lz4)
{
	*t = (struct ctm_pc_tuner){
		.lanes_max = lanes, .may_compress = lz4, .now = { lanes, lz4 },
		.best = { lanes, lz4 }, .wait = ~0u,
	};
}

static bool same_way(struct ctm_pc_way a, struct ctm_pc_way b)
{
	return a.lanes == b.lanes && a.lz4 == b.lz4;
}

static struct ctm_pc_way next_way(struct ctm_pc_tuner *t)
{
	u32 more = t->best.lanes ? 2 * t->best.lanes : 2;

	more = more < t->lanes_max ? more : t->lanes_max;
	if (t->growing && same_way(t->now, t->best) && more > 1 && more > t->best.lanes)
		return (struct ctm_pc_way){ more, false };
	if (t->growing)
		t->plain_lanes = t->best.lanes;
	t->growing = false;
	if (!t->may_compress || t->wait--)
		return t->best;
	t->wait = LZ4_AGAIN;
	return (struct ctm_pc_way){ t->best.lz4 ? t->plain_lanes : t->lanes_max, !t->best.lz4 };
}

void ctm_pc_tune(struct ctm_pc_tuner *t, u64 bytes, u64 us)
{
	struct ctm_pc_way next;
	u64 rate;

	t->bytes += bytes;
	t->us += us;
	if (t->warm ? t->bytes < TRIAL_BYTES || t->us < TRIAL_US :
		      t->bytes < WARM_BYTES * (t->now.lanes ? t->now.lanes : 1))
		return;
	rate = per_second(t->bytes, t->us);
	t->bytes = 0;
	t->us = 0;
	if (!t->warm) {
		t->warm = true;
		return;
	}
	/* Lanes and LZ4 cost CPU time, so they must be clearly faster, also to be kept. */
	if (same_way(t->now, t->best) ||
	    (t->best.lz4 ? t->best_rate <= rate + rate / 8 :
			   rate > t->best_rate + t->best_rate / 8)) {
		t->best = t->now;
		t->best_rate = rate;
	}
	next = next_way(t);
	t->warm = same_way(next, t->now);
	t->now = next;
}
