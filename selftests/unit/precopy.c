// SPDX-License-Identifier: GPL-2.0
/* Test the convergence rule of pre-copy, and the validation of its records. */
#include "../../module/core/handoff.h"
#include "../../module/core/image.h"
#include "../../module/core/precopy.h"
#include "../lib/ktap.h"

#define MIB	(1ull << 20)
#define SECOND	1000000ull

/* 100 MiB/s, 50 ms for the rest of the image, and a limit of 300 ms: 25 MiB fit. */
static struct ctm_pc start(void)
{
	struct ctm_pc pc;

	ctm_pc_init(&pc, 300000, 50000, 100 * MIB);
	return pc;
}

static enum ctm_pc_step step(struct ctm_pc *pc, u64 mib)
{
	enum ctm_pc_step next = ctm_pc_decide(pc, mib * MIB, 0, 0);

	if (next == CTM_PC_ROUND)
		ctm_pc_round_done(pc, mib * MIB, mib * SECOND / 100);
	return next;
}

static void wanted(void)
{
	struct ctm_pc pc = start();

	CHECK(!ctm_pc_wanted(&pc, 25 * MIB) && ctm_pc_wanted(&pc, 26 * MIB));
	CHECK(ctm_pc_wanted(&pc, 1ull << 50));
	pc.limit_us = 1;
	CHECK(!ctm_pc_wanted(&pc, CTM_PC_WORTHWHILE) && ctm_pc_wanted(&pc, 3 * MIB));
}

static void converges(void)
{
	struct ctm_pc pc = start();

	CHECK(step(&pc, 1000) == CTM_PC_ROUND && step(&pc, 100) == CTM_PC_ROUND);
	CHECK(pc.dirty_rate == 10 * MIB && pc.expected_us == 1050000);
	CHECK(step(&pc, 10) == CTM_PC_FINISH && pc.rounds == 2 && pc.expected_us == 150000);
}

static void gains_too_little(void)
{
	struct ctm_pc pc = start(), strict;

	CHECK(step(&pc, 1000) == CTM_PC_ROUND && step(&pc, 750) == CTM_PC_ROUND);
	strict = pc;
	strict.strict = true;
	CHECK(step(&pc, 570) == CTM_PC_FINISH && step(&strict, 570) == CTM_PC_GIVE_UP);
	strict.fixed_us = 10 * SECOND;		/* after a process that was slow to move */
	CHECK(step(&strict, 0) == CTM_PC_FINISH);
}

static void throttles(void)
{
	struct ctm_pc pc = start(), lucky;
	u32 speed = pc.speed;

	pc.throttle = true;
	CHECK(step(&pc, 1000) == CTM_PC_ROUND && pc.speed == speed);
	while (speed > 1 && CHECK(step(&pc, 1000) == CTM_PC_ROUND && pc.speed && pc.speed < speed))
		speed = pc.speed;
	lucky = pc;				/* one moment of running overshoots, the next not */
	CHECK(step(&lucky, 1000) == CTM_PC_ROUND && step(&lucky, 10) == CTM_PC_FINISH);
	while (step(&pc, 1000) == CTM_PC_ROUND)
		CHECK(pc.speed == 1);
	CHECK(pc.rounds < 10);

	pc = start();				/* shared memory alone exceeds the limit */
	pc.throttle = true;
	CHECK(ctm_pc_decide(&pc, 10 * MIB, 100 * MIB, 0) == CTM_PC_ROUND);
	ctm_pc_round_done(&pc, 10 * MIB, SECOND / 10);
	CHECK(ctm_pc_decide(&pc, 10 * MIB, 100 * MIB, 0) == CTM_PC_FINISH);
}

static void is_bounded(void)
{
	struct ctm_pc pc = start();
	u64 mib = 1ull << 30;

	while (step(&pc, mib) == CTM_PC_ROUND)
		mib = mib * 7 / 10;
	CHECK(pc.rounds == CTM_PC_ROUNDS_MAX);
}

/* ---- lanes and LZ4 ---- */

/* Rates are in MiB/s. One CPU encrypts 1000, and compresses 500. */
struct link {
	u64 rate;
	u32 ratio, cpus;
};

static u64 rate_of(const struct link *l, struct ctm_pc_way way)
{
	u64 cpu = (way.lanes ? way.lanes : 1) * (way.lz4 ? 500 : 1000);
	u64 wire = l->rate * (way.lz4 ? l->ratio : 1);

	return cpu < wire ? cpu : wire;
}

static bool settles_on(struct ctm_pc_tuner *t, struct link l, u32 lanes, bool lz4)
{
	u64 us, total = 0, gib = 200;

	if (!t->lanes_max)
		ctm_pc_tuner_init(t, l.cpus);
	for (u64 mib = 0; mib < gib << 10; mib += 2) {
		CHECK(t->now.lanes <= l.cpus && (t->now.lanes || !t->now.lz4));
		us = 2 * SECOND / rate_of(&l, t->now);
		total += us;
		ctm_pc_tune(t, 2 * MIB, us);
	}
	CHECK(total < (gib << 10) * SECOND / rate_of(&l, t->best) * 115 / 100);	/* trials are cheap */
	return t->best.lanes == lanes && t->best.lz4 == lz4;
}

static void tunes(void)
{
	struct ctm_pc_tuner t = {};

	CHECK(settles_on(&(struct ctm_pc_tuner){}, (struct link){ 100, 1, 8 }, 0, false));
	CHECK(settles_on(&(struct ctm_pc_tuner){}, (struct link){ 100, 3, 1 }, 1, true));
	CHECK(settles_on(&(struct ctm_pc_tuner){}, (struct link){ 3000, 1, 8 }, 4, false));
	CHECK(settles_on(&(struct ctm_pc_tuner){}, (struct link){ 12000, 3, 6 }, 6, false));
	CHECK(settles_on(&(struct ctm_pc_tuner){}, (struct link){ 12000, 3, 1 }, 0, false));
	CHECK(settles_on(&t, (struct link){ 1100, 3, 8 }, 8, true));
	CHECK(settles_on(&t, (struct link){ 1100, 1, 8 }, 0, false));	/* other contents */
	ctm_pc_tuner_fix(&t, 3, true);
	CHECK(settles_on(&t, (struct link){ 12000, 1, 8 }, 3, true));
}

static bool lane_frame_ok(u32 number, u32 lz4)
{
	struct { struct ctm_ho_frame f; struct ctm_ho_lane lane; } m = { .lane = { number, lz4 } };
	const char *why;

	ctm_ho_frame_fill(&m.f, CTM_HO_FRAME_LANE, &(struct ctm_ho_id){ .gpid = 1 }, sizeof(m.lane));
	return !ctm_ho_frame_check(&m, sizeof(m), &why);
}

static void lane_frames(void)
{
	CHECK(lane_frame_ok(1, 0) && lane_frame_ok(CTM_LANES_MAX, 1));
	CHECK(!lane_frame_ok(0, 0) && !lane_frame_ok(CTM_LANES_MAX + 1, 0) && !lane_frame_ok(1, 2));
}

/* ---- records ---- */

static struct ctm_image_state st;

static bool accepted(u16 type, const void *data, u32 len)
{
	struct { struct ctm_rec rec; u64 data[8]; } r = { { type, CTM_REC_F_MUST, len } };
	const char *why;

	memcpy(r.data, data, len);
	return !ctm_image_check(&st, &r.rec, sizeof(r.rec) + len, &why);
}

#define RECORD(type, name, ...) \
	accepted(CTM_REC_##type, &(struct ctm_rec_##name){ __VA_ARGS__ }, sizeof(struct ctm_rec_##name))

static void rounds(void)
{
	u32 n = 1;

	memset(&st, 0, sizeof(st));
	CHECK(!RECORD(ROUND, round, 1, 1, 0));		/* as in a checkpoint */
	st.precopy = 1;
	CHECK(!RECORD(WINDOW, window, 2 * MIB, 4 * MIB, CTM_STAGE_START, 2, 0));
	CHECK(!RECORD(ROUND, round, 1, 2, 0) && !RECORD(ROUND, round, -1ull, 1, 0));
	while (n < 1000 && RECORD(ROUND, round, 1, n, 0))
		n++;
	CHECK(n == CTM_ROUNDS_MAX + 1 && !st.records);
}

static void windows(void)
{
	const u64 at = CTM_STAGE_START;

	st = (struct ctm_image_state){ .precopy = 1 };
	CHECK(RECORD(ROUND, round, 3, 1, 0));
	CHECK(!RECORD(EARLY, early, 2 * MIB, 2 * MIB + 4096, 0, CTM_EARLY_PAGES));
	CHECK(!RECORD(WINDOW, window, 0, 4 * MIB, at, 2, 0));
	CHECK(!RECORD(WINDOW, window, MIB, 4 * MIB, at, 2, 0));
	CHECK(!RECORD(WINDOW, window, 2 * MIB, 4 * MIB, at - 2 * MIB, 2, 0));
	CHECK(!RECORD(WINDOW, window, 2 * MIB, 6 * MIB, CTM_STAGE_END - 2 * MIB, 2, 0));
	CHECK(RECORD(WINDOW, window, 2 * MIB, 8 * MIB, at, 2, 0));
	CHECK(!RECORD(WINDOW, window, 8 * MIB, 10 * MIB, at + 4 * MIB, 2, 0));
	CHECK(!RECORD(EARLY, early, 4 * MIB - 4096, 4 * MIB + 4096, 0, CTM_EARLY_PAGES));
	CHECK(!RECORD(EARLY, early, 4 * MIB, 4 * MIB + 4096, 0, CTM_EARLY_RELEASE + 1));
	CHECK(!RECORD(EARLY, early, 4 * MIB, 4 * MIB + 4096, 0, CTM_EARLY_PAGES, CTM_LANES_MAX + 1));
	CHECK(!RECORD(EARLY, early, 4 * MIB, 4 * MIB + 4096, 0, CTM_EARLY_DROP, 1));
	CHECK(RECORD(EARLY, early, 4 * MIB, 4 * MIB + 8192, 0, CTM_EARLY_HUGE, CTM_LANES_MAX));
	CHECK(!RECORD(EARLY, early, 4 * MIB, 4 * MIB + 8192, 0, CTM_EARLY_PAGES));
	CHECK(RECORD(EARLY, early, 2 * MIB, 8 * MIB, 0, CTM_EARLY_DROP));
	CHECK(accepted(CTM_REC_SYNC, "", 0));
	CHECK(!RECORD(EARLY, early, 4 * MIB, 4 * MIB + 4096, 0, CTM_EARLY_PAGES));
	CHECK(!RECORD(JOIN, range, 4 * MIB, 6 * MIB, 0, 0));	/* before HEAD */
}

static void shared_windows(void)
{
	struct { struct ctm_rec_window w; char name[8]; } r = {
		{ CTM_SHARED_BASE, 4 * MIB, CTM_STAGE_START, 0, 0 }, "name"
	};

	st = (struct ctm_image_state){ .precopy = 1 };
	CHECK(RECORD(ROUND, round, 3, 1, 0));
	CHECK(!accepted(CTM_REC_WINDOW, &r, sizeof(r.w) + 4));
	r.w.flags = CTM_WINDOW_SHARED | CTM_VMA_NORESERVE;
	CHECK(!accepted(CTM_REC_WINDOW, &r, sizeof(r.w)));
	r.w.flags = CTM_WINDOW_SHARED;
	CHECK(accepted(CTM_REC_WINDOW, &r, sizeof(r.w) + 4));
}

static const struct ktap_test tests[] = {
	{ "pre-copy: only if the memory does not fit", wanted },
	{ "pre-copy: ends when the rest fits", converges },
	{ "pre-copy: ends when a round gains too little", gains_too_little },
	{ "pre-copy: throttles while that helps", throttles },
	{ "pre-copy: the rounds are bounded", is_bounded },
	{ "pre-copy: lanes and LZ4 are used where they pay", tunes },
	{ "pre-copy: LANE frames", lane_frames },
	{ "pre-copy: ROUND records", rounds },
	{ "pre-copy: WINDOW and EARLY records", windows },
	{ "pre-copy: windows for shared memory", shared_windows },
};
KTAP_MAIN(tests)
