/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Decides when the rounds of a pre-copy migration end, and how their pages are sent.
 *
 * Each round sends the pages that changed during the previous one, while the process runs. See
 * Clark et al., "Live Migration of Virtual Machines", NSDI 2005. This file has no I/O and no clock:
 * the caller reports what it has measured.
 */
#ifndef CTM_CORE_PRECOPY_H
#define CTM_CORE_PRECOPY_H

#include "env.h"

#define CTM_PC_ROUNDS_MAX	30u
/* A process with no more anonymous memory than this moves in one step. */
#define CTM_PC_WORTHWHILE	(2ull << 20)
#define CTM_PC_FULL_SPEED	1000u

/**
 * struct ctm_pc - the state of one pre-copy; set it up with ctm_pc_init()
 * @limit_us: the longest downtime that the user accepts
 * @fixed_us: the downtime of a process without memory
 * @throttle: the process may be slowed down
 * @strict: give up rather than exceed @limit_us
 * @rate: bytes per second that the last large round achieved; never 0
 * @rounds: rounds sent so far
 * @round_us: duration of the last one
 * @rest: bytes that were left at the last decision
 * @dirty_rate: bytes per second that changed during the last round; 0 before the second
 * @expected_us: the downtime that a finish at the last decision was expected to take
 * @speed: the share of the time in which the process may run, in thousandths
 * @slowest: rounds that began at the lowest speed because the previous one had gained too little
 */
struct ctm_pc {
	u64 limit_us;
	u64 fixed_us;
	bool throttle;
	bool strict;
	u64 rate;
	u32 rounds;
	u64 round_us;
	u64 rest;
	u64 dirty_rate;
	u64 expected_us;
	u32 speed;
	u32 slowest;
};

/**
 * enum ctm_pc_step - what to do next
 * @CTM_PC_ROUND: thaw the process, and send the rest while it runs at struct ctm_pc.speed
 * @CTM_PC_FINISH: keep it frozen, and send the rest and the image
 * @CTM_PC_GIVE_UP: the limit cannot be met; only with struct ctm_pc.strict
 */
enum ctm_pc_step { CTM_PC_ROUND, CTM_PC_FINISH, CTM_PC_GIVE_UP };

/**
 * ctm_pc_init() - begin a pre-copy that is neither throttled nor strict
 * @pc: the state
 * @limit_us: see struct ctm_pc
 * @fixed_us: likewise
 * @rate: an estimate of the link's speed in bytes per second
 */
void ctm_pc_init(struct ctm_pc *pc, u64 limit_us, u64 fixed_us, u64 rate);

/**
 * ctm_pc_wanted() - choose between pre-copy and stop-and-copy
 * @pc: the state before the first round
 * @bytes: the process's anonymous memory
 *
 * Return: true if @bytes would not cross within the limit.
 */
bool ctm_pc_wanted(const struct ctm_pc *pc, u64 bytes);

/**
 * ctm_pc_decide() - choose the next step while the process is frozen
 * @pc: the state; receives the new @pc->speed and the figures for progress reports
 * @rest: bytes that a round would send
 * @untracked: bytes that can only be sent while the process is frozen
 * @frozen_us: how long it has been frozen to find @rest, and must still be for that
 *
 * The rounds end when the rest fits into the limit, when a round has gained less than a quarter,
 * or after CTM_PC_ROUNDS_MAX. With @pc->throttle, a small gain first lowers the speed instead, and
 * a few more rounds are tried at the lowest.
 *
 * @pc->fixed_us comes from other processes, so it is no reason to give up. With @pc->strict, the
 * caller has to end a freeze that reaches the limit.
 *
 * Return: the step.
 */
enum ctm_pc_step ctm_pc_decide(struct ctm_pc *pc, u64 rest, u64 untracked, u64 frozen_us);

/**
 * ctm_pc_round_done() - report a round that the destination has acknowledged
 * @pc: the state
 * @bytes: what it sent
 * @us: how long it took
 */
void ctm_pc_round_done(struct ctm_pc *pc, u64 bytes, u64 us);

/**
 * struct ctm_pc_way - how early pages are sent
 * @lanes: the number of further connections, each with a thread on both nodes; may be 0
 * @lz4: those threads compress
 */
struct ctm_pc_way {
	u32 lanes;
	bool lz4;
};

/**
 * struct ctm_pc_tuner - finds the fastest way by trying; set it up with ctm_pc_tuner_init()
 * @lanes_max: the caller may lower this
 * @may_compress: the caller may clear this
 * @now: the way that is being measured
 * @best: the fastest way so far
 * @best_rate: its bytes of pages per second
 * @plain_lanes: the best number of lanes without LZ4
 * @growing: more lanes have helped so far
 * @wait: measurements until the next trial of LZ4
 * @warm: the buffers have filled since @now was set
 * @bytes: sent in this measurement
 * @us: its duration so far
 */
struct ctm_pc_tuner {
	u32 lanes_max;
	bool may_compress;
	struct ctm_pc_way now, best;
	u64 best_rate;
	u32 plain_lanes;
	bool growing;
	u32 wait;
	bool warm;
	u64 bytes, us;
};

/**
 * ctm_pc_tuner_init() - begin with one connection and no compression
 * @t: the state
 * @lanes_max: the most lanes that are worth trying
 */
void ctm_pc_tuner_init(struct ctm_pc_tuner *t, u32 lanes_max);

/**
 * ctm_pc_tuner_fix() - use one way instead of measuring
 * @t: the state
 * @lanes: see struct ctm_pc_way
 * @lz4: likewise
 */
void ctm_pc_tuner_fix(struct ctm_pc_tuner *t, u32 lanes, bool lz4);

/**
 * ctm_pc_tune() - report pages that were sent in the way @t->now, which this may change
 * @t: the state
 * @bytes: their size before compression
 * @us: how long they took
 *
 * The number of lanes doubles as long as that gains an eighth. Then LZ4 is tried, and is used if it
 * gains as much. That choice is tested again from time to time, because the contents vary.
 */
void ctm_pc_tune(struct ctm_pc_tuner *t, u64 bytes, u64 us);

#endif /* CTM_CORE_PRECOPY_H */
