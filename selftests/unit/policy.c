// SPDX-License-Identifier: GPL-2.0
/* Test the load balancer's decisions one at a time, and with invalid input. */
#include <string.h>

#include "../../module/core/policy.h"
#include "../lib/ktap.h"
#include "random.h"

#define SEC	1000000000ull

/* The load of a node with @tasks on one CPU. @mem is a percentage of 1000 MiB. */
static struct ctm_po_load load(u32 tasks, u32 mem)
{
	u32 cpu = tasks ? 98000 : 2000;

	return (struct ctm_po_load){
		.cpu = cpu, .mem = mem * 1000, .runnable = tasks * 1000,
		.pressure = cpu + 2000 * mem, .cpus = 1, .free_mib = 1000 - 10 * mem,
	};
}

static struct ctm_po_peer peer(u32 id, u32 tasks, u32 mem)
{
	return (struct ctm_po_peer){ .id = id, .age_ms = 200, .usable = true, .load = load(tasks, mem) };
}

static struct ctm_po_cooling cool[16];

/* A process that gets its share of a CPU with @tasks on it. */
static struct ctm_po_process process(u32 nr, u32 tasks, u32 mib)
{
	cool[nr] = (struct ctm_po_cooling){ 0 };
	return (struct ctm_po_process){
		.gpid = nr + 1, .cpu = 1000 / tasks, .rss_mib = mib, .used_ms = 5000, .here_ms = 5000,
		.cooling = &cool[nr],
	};
}

/* A process with @own of the node's @tasks. */
static struct ctm_po_process many(u32 nr, u32 own, u32 tasks, u32 mib)
{
	struct ctm_po_process p = process(nr, tasks, mib);

	p.cpu = 1000 * own / tasks;
	p.tasks = 1000 * own;
	return p;
}

static struct ctm_policy po;

static void hot(const struct ctm_po_load *self, u32 samples)
{
	while (samples--)
		ctm_po_sample(&po, self);
}

static void fresh(const struct ctm_po_load *self, u32 samples)
{
	ctm_po_init(&po, &ctm_po_default, 7);
	hot(self, samples);
}

/* Choose among the arrays @peers and @procs at time @now. */
#define CHOOSE(now, self, peers, procs, out) \
	ctm_po_choose(&po, (now), &(self), (peers), ARRAY_SIZE(peers), (procs), ARRAY_SIZE(procs), (out))

static void thresholds(void)
{
	struct ctm_po_config c = ctm_po_default;

	CHECK(!ctm_po_config_wrong(&c));
	c.t_low = c.t_high;
	CHECK(!!ctm_po_config_wrong(&c));
	c.t_low = c.t_high + 1;
	CHECK(!!ctm_po_config_wrong(&c));
	c.t_low = c.t_high - 1000;		/* the destination would have to shed it again */
	CHECK(!!ctm_po_config_wrong(&c));
	c.t_low = 0;
	CHECK(!ctm_po_config_wrong(&c));
	c.t_high = 300001;
	CHECK(!!ctm_po_config_wrong(&c));
	c.t_high = 0;
	CHECK(!!ctm_po_config_wrong(&c));
}

static void three_samples(void)
{
	struct ctm_po_load busy = load(3, 10), calm = load(0, 10), full = load(1, 50);

	fresh(&busy, 2);
	CHECK(ctm_po_mode(&po) == CTM_PO_NORMAL);
	hot(&calm, 1);
	hot(&busy, 2);
	CHECK(ctm_po_mode(&po) == CTM_PO_NORMAL);
	hot(&busy, 1);
	CHECK(ctm_po_mode(&po) == CTM_PO_EJECTING);
	hot(&calm, 2);
	CHECK(ctm_po_mode(&po) == CTM_PO_EJECTING);
	hot(&calm, 1);
	CHECK(ctm_po_mode(&po) == CTM_PO_NORMAL);
	fresh(&full, 3);			/* 98 + 100 > 180, with one task */
	CHECK(ctm_po_mode(&po) == CTM_PO_EJECTING);
	CHECK(po.above == 3 && !po.dog);
}

static void watchdog(void)
{
	struct ctm_po_load alone = load(1, 10), two = load(2, 10), almost = load(2, 10);

	fresh(&alone, 10);			/* one task on a CPU is not overload */
	CHECK(ctm_po_mode(&po) == CTM_PO_NORMAL);
	alone.runnable = 1400;			/* nor is a short-lived second one */
	hot(&alone, 10);
	CHECK(ctm_po_mode(&po) == CTM_PO_NORMAL);
	hot(&two, 3);
	CHECK(ctm_po_mode(&po) == CTM_PO_EJECTING);
	almost.cpu = 90000;
	fresh(&almost, 10);
	CHECK(ctm_po_mode(&po) == CTM_PO_NORMAL);
	ctm_po_init(&po, &ctm_po_default, 1);
	po.cfg.contention = false;		/* thresholds only */
	alone.runnable = 1000;
	hot(&alone, 3);
	CHECK(ctm_po_mode(&po) == CTM_PO_EJECTING);
	po.cfg.watchdog = false;
	hot(&alone, 3);
	CHECK(ctm_po_mode(&po) == CTM_PO_NORMAL);
	po.cfg = ctm_po_default;
	hot(&two, 3);
	po.cfg.valve = false;
	CHECK(ctm_po_mode(&po) == CTM_PO_NORMAL);
}

static void whom(void)
{
	struct ctm_po_load self = load(4, 10);
	struct ctm_po_peer peers[] = { peer(2, 0, 10) };
	struct ctm_po_process p[] = {
		process(0, 4, 100), process(1, 4, 10), process(2, 4, 10), process(3, 4, 10),
		process(4, 4, 10), process(5, 4, 1), process(6, 4, 1),
	};
	struct ctm_po_move m;

	p[1].used_ms = 50000;			/* the best candidate: old and small */
	p[2].pinned = p[3].busy = true;
	p[2].used_ms = p[3].used_ms = p[4].used_ms = 100000;
	p[4].here_ms = 900;			/* younger than a second */
	p[5].cpu = 5;				/* sleeps */
	cool[6].until = 11 * SEC;
	p[6].used_ms = 100000;
	fresh(&self, 3);
	REQUIRE(CHOOSE(10 * SEC, self, peers, p, &m));
	CHECK(m.process == 1 && m.peer == 0 && m.cause == CTM_PO_WATCHDOG);
	CHECK(!CHOOSE(10 * SEC, self, peers, p, &m));	/* one at a time */
	ctm_po_done(&po, 10 * SEC, CTM_PO_FAILED);
	CHECK(!CHOOSE(10 * SEC, self, peers, p, &m));	/* no immediate retry */
	peers[0].age_ms = 0;
	REQUIRE(CHOOSE(13 * SEC, self, peers, p, &m));	/* cooled down now */
	CHECK(m.process == 6);
}

static void where(void)
{
	struct ctm_po_load self = load(4, 10);
	struct ctm_po_peer peers[] = {
		peer(1, 3, 10), peer(2, 2, 10), peer(3, 0, 10), peer(4, 0, 10), peer(5, 0, 93),
		peer(6, 0, 10), peer(7, 0, 60),
	};
	struct ctm_po_process p[] = { process(0, 4, 20) };
	struct ctm_po_move m;

	peers[2].usable = false;
	peers[3].age_ms = 20000;
	/* Node 5 has no room, node 7 would exceed t_high, and node 6 is better than node 2. */
	fresh(&self, 3);
	REQUIRE(CHOOSE(SEC, self, peers, p, &m));
	CHECK(peers[m.peer].id == 6);
	ctm_po_done(&po, SEC, CTM_PO_REFUSED);
	REQUIRE(CHOOSE(SEC + SEC / 4, self, peers, p, &m));
	CHECK(peers[m.peer].id == 2);		/* it would have 3 tasks, no more than we keep */
	ctm_po_done(&po, SEC + SEC / 4, CTM_PO_REFUSED);
	CHECK(!CHOOSE(SEC + SEC / 2, self, peers, p, &m));	/* node 1 is no better */
	CHECK(!cool[0].failed && !cool[0].until);	/* a refusal is not the process's fault */
	REQUIRE(CHOOSE(4 * SEC, self, peers, p, &m));
	CHECK(peers[m.peer].id == 6);
}

/* If every peer refuses the best candidate, the others must still leave and a drain must end. */
static void refused_by_all(void)
{
	struct ctm_po_load self = load(4, 10);
	struct ctm_po_peer peers[] = { peer(2, 0, 10), peer(3, 0, 10) };
	struct ctm_po_process p[] = { process(0, 4, 1), process(1, 4, 60) };
	struct ctm_po_move m;
	bool other = false;
	u64 now;

	fresh(&self, 3);
	ctm_po_drain(&po, true, false);
	for (now = SEC; now < 10 * SEC && !other; now += SEC / 10) {
		if (!CHOOSE(now, self, peers, p, &m))
			continue;
		other = m.process == 1;
		ctm_po_done(&po, now, other ? CTM_PO_MOVED : CTM_PO_REFUSED);
	}
	CHECK(other);
	CHECK(ctm_po_left(&po, p, 1, 1) == 0);
	for (; now < 60 * SEC && !ctm_po_left(&po, p, 1, 1); now += SEC / 10)
		if (ctm_po_choose(&po, now, &self, peers, 2, p, 1, &m))
			ctm_po_done(&po, now, CTM_PO_REFUSED);
	CHECK(now < 30 * SEC);
	ctm_po_drain(&po, false, false);
}

/* The rule that migrated a process must not migrate it back. */
static void no_way_back_of(u32 tasks)
{
	for (u32 here = tasks + 1; here < 12; here++)
		for (u32 there = 0; there < 9; there++) {
			struct ctm_po_load self = load(here, 10), after;
			struct ctm_po_peer peers[] = { peer(2, there, 10) };
			struct ctm_po_process p[] = { many(0, tasks, here, 10) };
			struct ctm_po_move m;

			fresh(&self, 3);
			if (!CHOOSE(SEC, self, peers, p, &m)) {
				CHECK(there + 2 * tasks > here);
				continue;
			}
			CHECK(there + 2 * tasks <= here);
			after = load(there + tasks, 10);
			peers[0] = peer(1, here - tasks, 10);
			p[0] = many(0, tasks, there + tasks, 10);
			fresh(&after, 3);
			CHECK(!CHOOSE(2 * SEC, after, peers, p, &m));
		}
}

static void no_way_back(void)
{
	for (u32 tasks = 1; tasks < 5; tasks++)
		no_way_back_of(tasks);
}

static void no_way_back_of_pressure(void)
{
	for (u32 mem = 30; mem < 95; mem += 5)
		for (u32 tasks = 0; tasks < 3; tasks++)
			for (u32 there = 0; there < 90; there += 5)
				for (u32 mib = 10; mib < mem * 10; mib += 70) {
					struct ctm_po_load self = load(tasks, mem), after;
					struct ctm_po_peer peers[] = { peer(2, 0, there) };
					struct ctm_po_process p[] = { process(0, tasks ? tasks : 1, mib) };
					struct ctm_po_move m;

					if (!tasks)
						p[0].cpu = 0;
					fresh(&self, 3);
					if (!CHOOSE(SEC, self, peers, p, &m))
						continue;
					CHECK(self.pressure > po.cfg.t_high || po.dog);
					CHECK(peers[0].load.free_mib >= mib);
					after = load(!!tasks, there + mib / 10);
					CHECK(after.pressure <= po.cfg.t_high);
					peers[0] = peer(1, tasks ? tasks - 1 : 0, mem - mib / 10);
					p[0] = process(0, 1, mib);
					fresh(&after, 3);
					CHECK(!CHOOSE(2 * SEC, after, peers, p, &m));
				}
}

static void pressure(void)
{
	struct ctm_po_load self = load(0, 95);
	struct ctm_po_peer peers[] = { peer(2, 1, 10), peer(3, 0, 60), peer(4, 0, 20), peer(5, 0, 40) };
	struct ctm_po_process p[] = { process(0, 1, 20), process(1, 1, 300), process(2, 1, 500) };
	struct ctm_po_move m;

	p[0].cpu = p[1].cpu = p[2].cpu = 0;	/* idle processes use memory too */
	fresh(&self, 3);
	REQUIRE(CHOOSE(SEC, self, peers, p, &m));
	CHECK(m.cause == CTM_PO_PRESSURE && peers[m.peer].id == 4);
	CHECK(m.process == 2);			/* frees the most memory per handoff */
	peers[2].load.free_mib = 400;		/* that one no longer fits; take the next */
	fresh(&self, 3);
	REQUIRE(CHOOSE(SEC, self, peers, p, &m));
	CHECK(m.process == 1);
	peers[2].usable = peers[3].usable = false;
	fresh(&self, 3);
	CHECK(!CHOOSE(SEC, self, peers, p, &m));	/* the others are not below t_low */
}

/* Spread processes over equal peers. A migration counts before it shows in the peer's load. */
static void promises(void)
{
	struct ctm_po_load self = load(9, 10);
	struct ctm_po_peer peers[] = { peer(2, 0, 10), peer(3, 0, 10), peer(4, 0, 10) };
	struct ctm_po_process p[6];
	struct ctm_po_move m;
	u32 got[5] = { 0 };
	u64 now = SEC;

	for (u32 i = 0; i < 6; i++)
		p[i] = process(i, 9, 10);
	fresh(&self, 3);
	for (u32 i = 0; i < 6; i++) {
		now += SEC / 2;
		REQUIRE(CHOOSE(now, self, peers, p, &m));
		got[peers[m.peer].id]++;
		p[m.process].busy = true;
		now += SEC / 4;
		ctm_po_done(&po, now, CTM_PO_MOVED);
		for (u32 k = 0; k < 3; k++)
			peers[k].age_ms += 750;	/* no heartbeat since */
	}
	CHECK(got[2] == 2 && got[3] == 2 && got[4] == 2);
	memset(got, 0, sizeof(got));
	for (u32 i = 0; i < 300; i++) {
		for (u32 k = 0; k < 3; k++)
			peers[k].age_ms = 200;
		p[0] = process(0, 9, 10);
		ctm_po_init(&po, &ctm_po_default, i * 0x9e3779b97f4a7c15ull);
		hot(&self, 3);
		REQUIRE(CHOOSE(SEC, self, peers, p, &m));
		got[peers[m.peer].id]++;
	}
	CHECK(got[2] > 50 && got[3] > 50 && got[4] > 50);
}

static void failures(void)
{
	struct ctm_po_load self = load(4, 10);
	struct ctm_po_peer peers[] = { peer(2, 0, 10) };
	struct ctm_po_process p[] = { process(0, 4, 10) };
	struct ctm_po_move m;
	u64 now = SEC, last = 0, wait;

	fresh(&self, 3);
	for (u32 i = 0; i < 6; i++) {
		u64 begin = now;

		while (!CHOOSE(now, self, peers, p, &m))
			now += SEC / 10;
		wait = now - begin;
		CHECK(i < 2 || wait > last);	/* the backoff grows */
		last = wait;
		ctm_po_done(&po, now, CTM_PO_FAILED);
		CHECK(cool[0].failed == i + 1);
	}
	ctm_po_arrived(&cool[0], now, 1, 10);
	CHECK(!cool[0].failed && cool[0].until > now + 5 * SEC);
}

static void landing(void)
{
	struct ctm_po_load calm = load(0, 10), full = load(1, 50), tight = load(0, 88);
	u64 now = 100 * SEC;

	fresh(&calm, 3);
	CHECK(!ctm_po_admit(&po, now, &calm, 2, 10));
	CHECK(!!ctm_po_admit(&po, now, &calm, 3, 10));	/* one at a time ... */
	CHECK(!ctm_po_admit(&po, now, &calm, 2, 10));	/* ... except from the same source */
	ctm_po_migration_ended(&po, now, true);
	CHECK(!!ctm_po_admit(&po, now + SEC, &calm, 3, 10));	/* not announced yet */
	CHECK(!ctm_po_admit(&po, now + 3 * SEC, &calm, 3, 10));
	ctm_po_migration_ended(&po, now + 3 * SEC, false);
	CHECK(!ctm_po_admit(&po, now + 3 * SEC, &calm, 4, 10));
	ctm_po_migration_ended(&po, now + 3 * SEC, false);
	CHECK(!!ctm_po_admit(&po, now + 4 * SEC, &tight, 4, 100));
	fresh(&full, 3);
	CHECK(!!ctm_po_admit(&po, now, &full, 2, 1));
	fresh(&calm, 3);
	ctm_po_drain(&po, true, false);
	CHECK(!!ctm_po_admit(&po, now, &calm, 2, 1));
}

/* The home's CPUs are busy, but only it has memory for a process that has grown. */
static void outgrown(void)
{
	struct ctm_po_load self = load(1, 88);
	struct ctm_po_peer peers[] = { peer(2, 2, 5) };
	struct ctm_po_process p[] = { process(0, 1, 800) };
	struct ctm_po_move m;

	peers[0].load.free_mib = 15200;
	fresh(&self, 3);
	CHECK(!CHOOSE(SEC, self, peers, p, &m));
	p[0].home = 2;
	fresh(&self, 3);
	CHECK(CHOOSE(SEC, self, peers, p, &m));
	self = load(1, 60);
	fresh(&self, 3);
	CHECK(!CHOOSE(SEC, self, peers, p, &m));
}

/* A process with 32 busy threads avoids a node with 4 CPUs, and leaves it for one with 32. */
static void unequal_nodes(void)
{
	struct ctm_po_load self = load(1, 45);
	struct ctm_po_peer peers[] = { peer(2, 0, 5) };
	struct ctm_po_process p[] = { many(0, 32, 1, 10) };
	struct ctm_po_move m;

	self.cpus = 32;
	peers[0].load.cpus = 4;
	fresh(&self, 3);
	CHECK(!CHOOSE(SEC, self, peers, p, &m));
	self = load(8, 5);
	self.cpus = 4;
	peers[0].load.cpus = 32;
	p[0].cpu = 4000;
	fresh(&self, 3);
	CHECK(CHOOSE(SEC, self, peers, p, &m));
}

static void drain(void)
{
	struct ctm_po_load self = load(0, 10);
	struct ctm_po_peer peers[] = { peer(2, 5, 60), peer(3, 4, 10) };
	struct ctm_po_process p[] = { process(0, 1, 10), process(1, 1, 10), process(2, 1, 5000) };
	struct ctm_po_move m;
	u64 now = SEC;

	p[0].here_ms = 10;			/* a drain ignores age and cooldown */
	cool[0].until = 100 * SEC;
	p[1].pinned = true;
	fresh(&self, 3);
	CHECK(!CHOOSE(now, self, peers, p, &m));
	ctm_po_drain(&po, true, false);
	CHECK(ctm_po_mode(&po) == CTM_PO_DRAINING);
	REQUIRE(CHOOSE(now, self, peers, p, &m));
	CHECK(m.process == 0 && peers[m.peer].id == 3 && m.cause == CTM_PO_DRAIN);
	ctm_po_done(&po, now, CTM_PO_FAILED);
	CHECK(ctm_po_left(&po, p, 3, 1) == 2 && ctm_po_left(&po, p, 3, 2) == 1);
	CHECK(!CHOOSE(now + SEC, self, peers, p, &m));	/* 2 fits nowhere, 0 has just failed */
	REQUIRE(CHOOSE(now + 5 * SEC, self, peers, p, &m));
	CHECK(m.process == 0);
	ctm_po_done(&po, now + 5 * SEC, CTM_PO_MOVED);
	p[0].busy = true;
	ctm_po_drain(&po, true, true);
	REQUIRE(CHOOSE(now + 6 * SEC, self, peers, p, &m));
	CHECK(m.process == 1);
	ctm_po_done(&po, now + 6 * SEC, CTM_PO_MOVED);
	ctm_po_drain(&po, false, false);
	CHECK(ctm_po_mode(&po) == CTM_PO_NORMAL);
	CHECK(!CHOOSE(now + 9 * SEC, self, peers, p, &m));
}

/* The only process that fits is a pool of workers, and looks larger than all others. */
static void drain_rest(void)
{
	struct ctm_po_load self = load(0, 10);
	struct ctm_po_peer peers[] = { peer(2, 0, 10) };
	struct ctm_po_process p[12];
	struct ctm_po_move m;

	for (u32 i = 0; i < 12; i++)
		p[i] = process(i, 1, 2000 + 100 * i);
	fresh(&self, 3);
	ctm_po_drain(&po, true, false);
	CHECK(!CHOOSE(SEC, self, peers, p, &m));
	p[11].shared_mib = 3000;
	CHECK(ctm_po_best(&po, SEC, peers, 1, &p[11]) == 0);
	REQUIRE(CHOOSE(SEC, self, peers, p, &m));
	CHECK(m.process == 11);
}

static void any(void)
{
	struct ctm_po_peer peers[] = { peer(2, 3, 10), peer(3, 1, 10), peer(4, 0, 97) };
	struct ctm_po_process p = process(0, 1, 50);
	int i;

	ctm_po_init(&po, &ctm_po_default, 1);
	i = ctm_po_best(&po, SEC, peers, ARRAY_SIZE(peers), &p);
	CHECK(i == 1);
	peers[0].usable = peers[1].usable = false;
	CHECK(ctm_po_best(&po, SEC, peers, ARRAY_SIZE(peers), &p) == -1);
	CHECK(ctm_po_best(&po, SEC, peers, 0, &p) == -1);
}

/* The only peer has just refused a process of a drain. An operator can still send it one. */
static void any_after_refusal(void)
{
	struct ctm_po_load self = load(0, 10);
	struct ctm_po_peer peers[] = { peer(2, 0, 10) };
	struct ctm_po_process p[] = { process(0, 1, 50) };
	struct ctm_po_move m;

	fresh(&self, 3);
	ctm_po_drain(&po, true, false);
	REQUIRE(CHOOSE(SEC, self, peers, p, &m));
	ctm_po_done(&po, SEC, CTM_PO_REFUSED);
	CHECK(ctm_po_best(&po, SEC, peers, 1, &p[0]) == 0);
}

/* Peers are untrusted. No value may cause an overflow or a result that is out of range. */
static u32 odd(struct rng *r)
{
	static const u32 v[] = { 0, 1, 999, 1000, 100000, 100001, 300000, 0x7fffffff, 0xffffffff };

	return rng_percent(r, 50) ? v[rng_below(r, ARRAY_SIZE(v))] : (u32)rng_next(r);
}

static struct ctm_po_load odd_load(struct rng *r)
{
	return (struct ctm_po_load){ odd(r), odd(r), odd(r), odd(r), odd(r) & 0xfff, odd(r) };
}

/* The prediction must match the actual decision. */
static void foretold(struct ctm_policy before, u64 now, const struct ctm_po_load *self,
		     const struct ctm_po_peer *peer, const struct ctm_po_process *p, enum ctm_po_cause cause)
{
	enum ctm_po_cause open;

	CHECK(ctm_po_open(&before, &open));
	CHECK(!ctm_po_stays(&before, now, self, p, cause));
	CHECK(!ctm_po_spares(&before, now, self, peer, p, cause));
}

static void why_not(void)
{
	struct ctm_po_load self = load(4, 10);
	struct ctm_po_peer idle = peer(2, 0, 10), busy = peer(3, 4, 10), full = peer(4, 0, 99);
	struct ctm_po_process p = process(0, 4, 20), big = process(1, 4, 500);
	enum ctm_po_cause cause;

	fresh(&self, 0);
	CHECK(!ctm_po_open(&po, &cause));
	hot(&self, CTM_PO_SAMPLES);
	CHECK(ctm_po_open(&po, &cause) && cause == CTM_PO_WATCHDOG);
	CHECK(!ctm_po_stays(&po, SEC, &self, &p, cause));
	CHECK(!ctm_po_spares(&po, SEC, &self, &idle, &p, cause));
	CHECK(!!ctm_po_spares(&po, SEC, &self, &busy, &p, cause));
	CHECK(!!ctm_po_spares(&po, SEC, &self, &full, &big, cause));
	p.pinned = true;
	CHECK(!!strstr(ctm_po_stays(&po, SEC, &self, &p, cause), "pinned"));
}

static void nonsense(void)
{
	u64 seed = rng_seed(5), now = SEC;
	struct rng r = { seed };

	ktap_note("SEED=%llu", (unsigned long long)seed);
	ctm_po_init(&po, &ctm_po_default, seed);
	for (u32 i = 0; i < 200000; i++) {
		struct ctm_po_load self = odd_load(&r);
		struct ctm_po_peer peers[5];
		struct ctm_po_process p[4];
		struct ctm_po_move m = { 99, 99, 0 };

		now += rng_below(&r, SEC);
		for (u32 k = 0; k < 5; k++)
			peers[k] = (struct ctm_po_peer){ k + 1, odd(&r), rng_percent(&r, 80), odd_load(&r) };
		for (u32 k = 0; k < 4; k++) {
			p[k] = process(k, 1, 1);
			p[k].cpu = odd(&r);
			p[k].rss_mib = odd(&r) >> 4;
			p[k].used_ms = odd(&r);
			p[k].dirty_mib = odd(&r);
			p[k].here_ms = odd(&r);
			p[k].pinned = rng_percent(&r, 20);
		}
		ctm_po_sample(&po, &self);
		if (rng_percent(&r, 5))
			ctm_po_drain(&po, rng_percent(&r, 50), rng_percent(&r, 50));
		struct ctm_policy before = po;

		if (CHOOSE(now, self, peers, p, &m)) {
			foretold(before, now, &self, &peers[m.peer], &p[m.process], m.cause);
			REQUIRE(m.process < 4 && m.peer < 5 && peers[m.peer].usable);
			CHECK(po.force || !p[m.process].pinned);
			ctm_po_done(&po, now, rng_below(&r, 3));
		}
		ctm_po_done(&po, now, CTM_PO_MOVED);	/* no effect without a migration */
		if (!ctm_po_admit(&po, now, &self, odd(&r), odd(&r)))
			ctm_po_migration_ended(&po, now, rng_percent(&r, 50));
		ctm_po_best(&po, now, peers, 5, &p[0]);
	}
}

/* Children go round-robin to the usable nodes, least loaded first. All nodes agree on the order. */
static void spread(void)
{
	struct ctm_po_peer peers[5] = {
		{ .id = 5, .usable = true, .load.pressure = 30000 },
		{ .id = 4, .usable = false, .load.pressure = 0 },
		{ .id = 3, .usable = true, .load.pressure = 10000 },
		{ .id = 2, .usable = true, .load.pressure = 30000 },
		{ .id = 1, .usable = true, .load.pressure = 300000 },
	};
	u32 order[5];

	CHECK(ctm_po_spread(peers, 5, order) == 4);
	CHECK(order[0] == 2 && order[1] == 3 && order[2] == 0 && order[3] == 4);
	CHECK(ctm_po_spread(peers + 1, 1, order) == 0);
	CHECK(ctm_po_spread(peers, 0, order) == 0);
}

static void dirty_rate(void)
{
	struct ctm_po_load self = load(2, 10);
	struct ctm_po_peer peers[] = { { .id = 1, .usable = true, .load = load(0, 10) } };
	struct ctm_po_process p[] = { process(0, 2, 20), process(1, 2, 30) };
	struct ctm_po_move m;

	fresh(&self, 0);
	CHECK(!ctm_po_strained(&po));
	hot(&self, 1);
	CHECK(ctm_po_strained(&po));
	hot(&self, 2);
	CHECK(CHOOSE(1, self, peers, p, &m) && m.process == 0);
	p[0].dirty_mib = 50;
	fresh(&self, 3);
	CHECK(CHOOSE(1, self, peers, p, &m) && m.process == 1);
}

static const struct ktap_test tests[] = {
	{ "policy: thresholds out of order", thresholds },
	{ "policy: three samples", three_samples },
	{ "policy: the watchdog", watchdog },
	{ "policy: which process", whom },
	{ "policy: the dirty rate adds to the cost", dirty_rate },
	{ "policy: which node", where },
	{ "policy: refused by all", refused_by_all },
	{ "policy: no way back under the watchdog", no_way_back },
	{ "policy: no way back under pressure", no_way_back_of_pressure },
	{ "policy: memory pressure", pressure },
	{ "policy: promises", promises },
	{ "policy: failures wait longer", failures },
	{ "policy: landing", landing },
	{ "policy: drain", drain },
	{ "policy: a drain tries every process", drain_rest },
	{ "policy: a process that outgrows its node", outgrown },
	{ "policy: nodes with few and many CPUs", unequal_nodes },
	{ "policy: any", any },
	{ "policy: any, after a refusal", any_after_refusal },
	{ "policy: children of a fork", spread },
	{ "policy: why not", why_not },
	{ "policy: nonsense", nonsense },
};
KTAP_MAIN(tests)
