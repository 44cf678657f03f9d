// SPDX-License-Identifier: GPL-2.0
/* Test the rules of the fencing protocol, one at a time. */
#include "../../module/core/fence.h"
#include "../lib/ktap.h"

#define S	(1000 * CTM_FENCE_MS)
#define BOTH	(CTM_FENCE_DO_RENEW | CTM_FENCE_DO_LIST)

static struct ctm_fence_request rq;
static struct ctm_fencer f;
static u64 now;

static void begin(u64 revision)
{
	now = 100 * S;
	ctm_fencer_init(&f, &(struct ctm_beat){ .node = 1, .timeout_ms = 10000, .revision = revision });
}

/* Wait for the next request. */
static enum ctm_fence_op next(void)
{
	u64 wait;

	while ((wait = ctm_fencer_next(&f, now, &rq)))
		now += wait;
	return rq.op;
}

/* The request succeeds, and shows node 2's beat at @other. */
static unsigned int succeed(u64 other, u32 timeout_ms)
{
	struct ctm_fence_reply r = {
		.succeeded = true, .revision = rq.beat.revision + 1, .count = !!other,
		.beats = { { .node = 2, .timeout_ms = timeout_ms, .revision = other } },
	};

	return ctm_fencer_reply(&f, now, &rq, &r);
}

static unsigned int fail(u64 beat, u64 fence)
{
	return ctm_fencer_reply(&f, now, &rq, &(struct ctm_fence_reply){ .beat = beat, .fence = fence });
}

static void permit(void)
{
	struct ctm_permit p = {};

	CHECK(ctm_permit_covers(&p, 0, 5 * S));
	ctm_permit_set_timeout(&p, 60 * S, 5 * S);
	CHECK(!ctm_permit_covers(&p, 0, 5 * S));
	ctm_permit_void(&p);			/* what has never run stays */
	ctm_permit_renew(&p, 6 * S, 7, 6 * S);
	CHECK(!p.term && ctm_permit_covers(&p, 1, 66 * S - 1) && !ctm_permit_covers(&p, 1, 66 * S));
	ctm_permit_set_timeout(&p, 10 * S, 8 * S);
	CHECK(!ctm_permit_covers(&p, 1, 18 * S));
	ctm_permit_void(&p);
	CHECK(p.term == 1 && !p.revision && !ctm_permit_covers(&p, p.stint, 9 * S));
	ctm_permit_renew(&p, 20 * S, 9, 20 * S);
	CHECK(ctm_permit_covers(&p, p.stint, 21 * S) && !ctm_permit_covers(&p, 1, 21 * S));
}

static void lapse(void)
{
	struct ctm_permit p = { .timeout = 10 * S, .deadline = 10 * S };

	ctm_permit_renew(&p, 9 * S, 7, 10 * S - 1);
	CHECK(ctm_permit_covers(&p, 0, 11 * S));
	ctm_permit_renew(&p, 18 * S, 8, 19 * S);	/* asked in time, but answered too late */
	CHECK(!p.term && !ctm_permit_covers(&p, 0, 20 * S) && ctm_permit_covers(&p, 1, 20 * S));
}

static void first_join(void)
{
	begin(0);
	CHECK(next() == CTM_FENCE_JOIN && !rq.beat.revision && !rq.fence && !succeed(0, 0));
	CHECK(next() == CTM_FENCE_RENEW && now == 100 * S && succeed(0, 0) == BOTH);
	CHECK(next() == CTM_FENCE_RENEW && now == 102 * S && rq.beat.revision == 2);
}

/* The renewal fails because of a fence, or because the beat has gone back. */
static void rejoin(u64 beat, u64 fence)
{
	u64 joined;

	begin(50);
	CHECK(next() == CTM_FENCE_RENEW && rq.beat.revision == 50);
	CHECK(fail(beat, fence) == CTM_FENCE_DO_VOID);
	CHECK(next() == CTM_FENCE_JOIN && rq.beat.revision == beat && rq.fence == fence);
	CHECK(!succeed(0, 0));
	joined = now;
	CHECK(next() == CTM_FENCE_RENEW && rq.listed == CTM_FENCE_UNLISTED);
	while (!(succeed(0, 0) & CTM_FENCE_DO_RENEW))
		REQUIRE(next() == CTM_FENCE_RENEW);
	CHECK(now == joined + CTM_FENCE_QUARANTINE);
}

static void fenced(void)
{
	rejoin(0, 60);
}

static void restored(void)
{
	rejoin(20, 0);
}

static void watching(void)
{
	begin(50);
	for (u64 other = 1; other < 20; other++) {
		REQUIRE(next() == CTM_FENCE_RENEW);
		succeed(other, 30000);
	}
	begin(50);
	while (next() == CTM_FENCE_RENEW && now < 200 * S)
		succeed(7, 31000);		/* its timeout counts, and not the watcher's */
	CHECK(now == 100 * S + 37200 * CTM_FENCE_MS && rq.beat.node == 2 && rq.beat.revision == 7);
	CHECK(!fail(0, 0));			/* another node was faster */
	CHECK(next() == CTM_FENCE_RENEW);
}

static void outage(void)
{
	u64 back;

	begin(50);
	next();
	succeed(7, 10000);
	while (now < 130 * S) {
		REQUIRE(next() == CTM_FENCE_RENEW);
		CHECK(!ctm_fencer_reply(&f, now, &rq, NULL));
	}
	next();
	back = now;
	do
		succeed(7, 10000);
	while (next() == CTM_FENCE_RENEW && now < 200 * S);
	CHECK(now == back + 12 * S);
}

/* Renew until the fences count. Return how long that took. */
static u64 until_trusted(void)
{
	u64 begun;

	next();
	for (begun = now; !(succeed(0, 0) & CTM_FENCE_DO_TRUST) && now < begun + 99 * S; next())
		;
	return now - begun;
}

static void trust(void)
{
	begin(50);
	CHECK(until_trusted() == 12 * S);
	now += 6 * S;
	CHECK(until_trusted() == 0);
	now += 6 * S + 1;
	CHECK(until_trusted() == 12 * S);
	next();
	fail(20, 0);
	REQUIRE(next() == CTM_FENCE_JOIN);
	succeed(0, 0);
	CHECK(until_trusted() == 12 * S);
}

static void long_quarantine(void)
{
	begin(50);
	f.own.timeout_ms = 100000;
	next();
	fail(0, 60);
	next();
	succeed(0, 0);
	CHECK(f.open_at == now + 60 * S);
}

/* etcd is empty. Node 2 had a beat, and node 3 a fence. Return the nodes that are fenced. */
static unsigned int after_rebuild(u64 comes_back)
{
	unsigned int nodes = 0;
	u64 joined;

	begin(50);
	next();
	succeed(7, 10000);
	now += 100 * S;
	CHECK(next() == CTM_FENCE_RENEW);
	fail(0, 0);
	ctm_fencer_miss(&f, 3, 33);
	next();
	succeed(0, 0);
	for (joined = now; next(), now < joined + 60 * S; succeed(comes_back ? ++comes_back : 0, 10000))
		if (rq.op == CTM_FENCE_OTHER) {
			CHECK(!rq.beat.revision && now >= joined + 12 * S);
			nodes = 10 * nodes + rq.beat.node;
		}
	return nodes;
}

static void rebuilt(void)
{
	CHECK(after_rebuild(0) == 23);
	CHECK(after_rebuild(1) == 3);
}

/* Node 2 has rebooted since the backup. Return the boot that is fenced after the restore. */
static u64 fenced_boot(u64 revision)
{
	struct ctm_fence_reply r = {
		.succeeded = true, .revision = 51, .count = 1,
		.beats = { { .node = 2, .boot = 22, .timeout_ms = 10000, .revision = 49 } },
	};

	begin(50);
	next();
	ctm_fencer_reply(&f, now, &rq, &r);
	now += 100 * S;
	next();
	fail(10, 0);
	r.beats[0].boot = 21;
	for (r.beats[0].revision = revision; next() != CTM_FENCE_OTHER; ctm_fencer_reply(&f, now, &rq, &r))
		r.revision = rq.beat.revision + 1;
	CHECK(rq.beat.node == 2 && rq.beat.revision == revision);
	return rq.beat.boot;
}

static void outdated_beat(void)
{
	CHECK(fenced_boot(9) == 22);
	CHECK(fenced_boot(60) == 21);
}

static const struct ktap_test tests[] = {
	{ "fence: a permit ends, and a void copy never gets one", permit },
	{ "fence: a new node has its permit at once", first_join },
	{ "fence: a fenced node gives up its copies and waits", fenced },
	{ "fence: so does a node whose beat has gone back", restored },
	{ "fence: only a beat that stands still is fenced", watching },
	{ "fence: the time of an outage does not count", outage },
	{ "fence: after a lapse, a copy must be confirmed", lapse },
	{ "fence: fences do not count soon after a start, a pause or a restore", trust },
	{ "fence: a long timeout has a long quarantine", long_quarantine },
	{ "fence: dead nodes that etcd has forgotten are fenced", rebuilt },
	{ "fence: a beat from a backup does not hide the latest boot", outdated_beat },
};
KTAP_MAIN(tests)
