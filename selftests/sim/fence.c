// SPDX-License-Identifier: GPL-2.0
/*
 * Run the fencing protocol (core/fence.c) under random faults, and print the scale table of
 * docs/performance.md. With -b there are fewer runs.
 *
 * Node 0 is etcd. Every other node is the home of one protected process, which runs on any node. The
 * checker requires that no node ever has a permit for a copy whose process has been restarted.
 */
#include <stdlib.h>

#include "../../module/core/fence.h"
#include "../lib/ktap.h"
#include "sim.h"

#define ETCD		0
#define TIMEOUT		(10 * SIM_SEC)
#define COMMIT		(11 * SIM_MS)	/* etcd's time for a transaction */
#define SERVICE		(100 * SIM_US)	/* the part of it in which it does nothing else */
#define LIST_MAX	64
#define SMALL		6		/* nodes in the runs with faults */
#define RACK		40

enum flaw { NONE, HASTY, UNCONFIRMED, CREDULOUS };	/* break rule 1, 5 or 6 */
enum timer { STEP, EXPIRE, TEND, ANSWER };

struct message {
	u64 number;
	u32 from, era;
	struct ctm_fence_request rq;
	struct ctm_fence_reply reply;
	unsigned int fenced;
	u16 list[LIST_MAX];
};

struct node {
	struct ctm_permit permit;
	struct ctm_fencer fencer;
	struct message last;		/* the request that is under way, and the list of fences */
	bool asking;
	u64 notice_until;
	u64 beat, fence;		/* the revisions of its keys in etcd */
	u64 old_beat, old_fence;	/* the same in the backup */
	u32 host, term, stint;		/* its process: where it should run, or 0 */
	u64 host_boot;
	u64 stale_boot;			/* a copy here was replaced; it has this boot and stint */
	u32 stale_stint;
};

struct world {
	struct node *node;
	u32 *ring, *place;		/* the nodes by position, and the inverse */
	u64 revision, listed, busy_until, numbers;
	u64 old_revision, old_listed, down_until;
	u32 era;			/* counts the restores, which end all connections */
	enum flaw flaw;
	u64 transactions, visited, fences, restarts, this_second, second, peak;
	u64 crashed_at, recovery_sum, recovery_max;
};

static bool brief;

/* ---- etcd ---- */

static void read_ring(struct sim *s, struct message *m)
{
	struct world *w = s->owner;

	for (u32 i = 1; i < s->nodes - 1; i++) {
		u32 n = w->ring[(w->place[m->from] + i) % (s->nodes - 1)];

		if (ctm_fence_position(n) - ctm_fence_position(m->from) > m->rq.reach)
			break;
		w->visited += !!w->node[n].beat;
		if (w->node[n].beat && m->reply.count < CTM_FENCE_WATCHED)
			m->reply.beats[m->reply.count++] = (struct ctm_beat){
				.node = n, .timeout_ms = TIMEOUT / SIM_MS, .revision = w->node[n].beat };
	}
	m->reply.listed = w->listed;
	for (u32 n = 1; n < s->nodes && w->listed != m->rq.listed; n++)
		if (w->node[n].fence && m->fenced < LIST_MAX)
			m->list[m->fenced++] = n;
}

static void execute(struct sim *s, struct message *m)
{
	struct world *w = s->owner;
	struct node *n = &w->node[m->rq.beat.node];
	u64 wanted = m->rq.beat.revision;

	m->reply = (struct ctm_fence_reply){ .beat = n->beat, .fence = n->fence };
	m->reply.succeeded = m->rq.op == CTM_FENCE_RENEW ? n->beat >= wanted :
			     n->beat == wanted && n->fence == (m->rq.op == CTM_FENCE_JOIN ? m->rq.fence : 0);
	if (!m->reply.succeeded)
		return;
	m->reply.revision = ++w->revision;
	if (m->rq.op == CTM_FENCE_OTHER || n->fence)
		w->listed = w->revision;
	n->beat = m->rq.op == CTM_FENCE_OTHER ? 0 : w->revision;
	n->fence = m->rq.op == CTM_FENCE_OTHER ? w->revision : 0;
	w->fences += m->rq.op == CTM_FENCE_OTHER;
	if (m->rq.op == CTM_FENCE_RENEW)
		read_ring(s, m);
}

static void serve(struct sim *s, const struct message *request)
{
	struct message *m = malloc(sizeof(*m));
	struct world *w = s->owner;

	*m = *request;
	m->fenced = 0;
	execute(s, m);
	w->transactions++;
	w->this_second = s->now / SIM_SEC == w->second ? w->this_second + 1 : 1;
	w->second = s->now / SIM_SEC;
	if (w->this_second > w->peak)
		w->peak = w->this_second;
	w->busy_until = (w->busy_until > s->now ? w->busy_until : s->now) + SERVICE;
	sim_timer(s, ETCD, w->busy_until - s->now + COMMIT, ANSWER, (uintptr_t)m);
}

static void back_up(struct sim *s)
{
	struct world *w = s->owner;

	w->old_revision = w->revision;
	w->old_listed = w->listed;
	for (struct node *n = w->node; n < w->node + s->nodes; n++) {
		n->old_beat = n->beat;
		n->old_fence = n->fence;
	}
}

static void restore(struct sim *s)
{
	struct world *w = s->owner;

	w->revision = w->old_revision;
	w->listed = w->old_listed;
	for (struct node *n = w->node; n < w->node + s->nodes; n++) {
		n->beat = n->old_beat;
		n->fence = n->old_fence;
	}
	w->era++;
	w->down_until = s->now + CTM_FENCE_QUARANTINE;
}

/* ---- the processes ---- */

static bool may_run(struct sim *s, u32 n, u64 boot, u32 stint)
{
	struct world *w = s->owner;

	return s->node[n].up && s->node[n].boot == boot &&
	       ctm_permit_covers(&w->node[n].permit, stint, sim_clock(s, n));
}

static void check(struct sim *s, u32 n)
{
	struct world *w = s->owner;

	if (n != ETCD && may_run(s, n, w->node[n].stale_boot, w->node[n].stale_stint))
		sim_violation(s, "two copies of a process run");
}

/* Start the process of @home on a random node, if that takes it. */
static void place(struct sim *s, u32 home)
{
	struct world *w = s->owner;
	u32 n = 1 + rng_below(&s->rng, s->nodes - 1);

	if (!may_run(s, n, s->node[n].boot, w->node[n].permit.stint))
		return;
	w->node[home].host = n;
	w->node[home].host_boot = s->node[n].boot;
	w->node[home].term = w->node[n].permit.term;
	w->node[home].stint = w->node[n].permit.stint;
}

static bool is_lost(struct sim *s, u32 home)
{
	struct world *w = s->owner;
	struct node *h = &w->node[home];

	for (unsigned int i = 0; i < h->last.fenced; i++)
		if (h->last.list[i] == h->host && sim_clock(s, home) < h->notice_until)
			return true;
	return s->node[h->host].up && sim_reaches(s, home, h->host) &&
	       (s->node[h->host].boot != h->host_boot || w->node[h->host].permit.term != h->term);
}

static void tend(struct sim *s, u32 home)
{
	struct world *w = s->owner;
	struct node *h = &w->node[home], *old = &w->node[h->host];
	u64 took = s->now - w->crashed_at;

	if (h->host && is_lost(s, home)) {
		if (s->node[h->host].boot == h->host_boot && old->permit.term == h->term) {
			old->stale_boot = h->host_boot;
			old->stale_stint = h->stint;
			check(s, h->host);
		}
		h->host = 0;
		w->restarts++;
		w->recovery_sum += took;
		w->recovery_max = took;
	}
	if (h->host && sim_reaches(s, home, h->host) && old->permit.term == h->term)
		h->stint = old->permit.stint;		/* the home confirms the copy */
	if (!h->host || (s->nodes <= SMALL + 1 && may_run(s, h->host, h->host_boot, h->stint) &&
			 rng_percent(&s->rng, 20)))
		place(s, home);
}

/* ---- continuum-arbiter ---- */

static void step(struct sim *s, u32 id)
{
	struct world *w = s->owner;
	struct node *n = &w->node[id];
	u64 wait = ctm_fencer_next(&n->fencer, sim_clock(s, id), &n->last.rq);

	n->last.number = ++w->numbers;
	n->last.from = id;
	n->last.era = w->era;
	n->asking = !wait;
	if (n->asking)
		sim_send(s, id, ETCD, &n->last, sizeof(n->last));
	sim_timer(s, id, wait ?: TIMEOUT / 2, wait ? STEP : EXPIRE, n->last.number);
}

static void start_daemon(struct sim *s, u32 id)
{
	struct world *w = s->owner;
	struct node *n = &w->node[id];

	ctm_permit_set_timeout(&n->permit, TIMEOUT, sim_clock(s, id));
	ctm_fencer_init(&n->fencer, &(struct ctm_beat){
		.node = id, .timeout_ms = TIMEOUT / SIM_MS, .revision = n->permit.revision });
	n->asking = false;
	n->last.number = ++w->numbers;
	sim_timer(s, id, 1 + rng_below(&s->rng, TIMEOUT / 5), STEP, n->last.number);
}

static void on_start(struct sim *s, u32 id)
{
	struct world *w = s->owner;

	if (id == ETCD)
		return;
	w->node[id].permit = (struct ctm_permit){};
	w->node[id].notice_until = 0;
	start_daemon(s, id);
	sim_timer(s, id, SIM_SEC, TEND, 0);
}

static void on_message(struct sim *s, u32 id, u32 from, const void *buf, size_t len)
{
	struct world *w = s->owner;
	struct node *n = &w->node[id];
	struct message m;
	unsigned int todo;

	memcpy(&m, buf, sizeof(m));
	if (id == ETCD && m.era == w->era && s->now >= w->down_until)
		serve(s, &m);
	if (id == ETCD || !n->asking || m.number != n->last.number)
		return;
	todo = ctm_fencer_reply(&n->fencer, sim_clock(s, id), &m.rq, &m.reply);
	if (todo & CTM_FENCE_DO_VOID)
		ctm_permit_void(&n->permit);
	if (w->flaw == UNCONFIRMED && n->permit.used && todo & CTM_FENCE_DO_RENEW)
		n->permit.deadline = ~0ull;
	if (todo & CTM_FENCE_DO_RENEW)
		ctm_permit_renew(&n->permit, m.rq.asked + (w->flaw == HASTY ? TIMEOUT / 2 : 0),
				 m.reply.revision, sim_clock(s, id));
	if (todo & CTM_FENCE_DO_LIST) {
		if (m.reply.listed != m.rq.listed)
			n->last = m;
		n->notice_until = todo & CTM_FENCE_DO_TRUST || w->flaw == CREDULOUS ?
				  m.rq.asked + CTM_FENCE_NOTICE : 0;
		tend(s, id);
	}
	step(s, id);
}

static void on_timer(struct sim *s, u32 id, u32 kind, u64 arg)
{
	struct message *m = (struct message *)(uintptr_t)arg;
	struct world *w = s->owner;
	struct node *n = &w->node[id];

	if (kind == ANSWER) {
		sim_send(s, ETCD, m->from, m, sizeof(*m));
		free(m);
	} else if (kind == TEND) {
		tend(s, id);
		sim_timer(s, id, SIM_SEC, TEND, 0);
	} else if (arg == n->last.number) {
		if (kind == EXPIRE)
			ctm_fencer_reply(&n->fencer, sim_clock(s, id), &n->last.rq, NULL);
		step(s, id);
	}
}

static const struct sim_ops ops = {
	.start = on_start, .message = on_message, .timer = on_timer, .after = check,
};

/* ---- scenarios ---- */

static int by_position(const void *a, const void *b)
{
	u32 x = ctm_fence_position(*(const u32 *)a), y = ctm_fence_position(*(const u32 *)b);

	return (x > y) - (x < y);
}

static struct sim *begin(u32 nodes, u64 seed)
{
	struct world *w = calloc(1, sizeof(*w));
	struct sim *s = sim_new(nodes + 1, seed, &ops, w);

	w->node = calloc(nodes + 1, sizeof(*w->node));
	w->ring = calloc(nodes, sizeof(*w->ring));
	w->place = calloc(nodes + 1, sizeof(*w->place));
	for (u32 i = 0; i < nodes; i++)
		w->ring[i] = i + 1;
	qsort(w->ring, nodes, sizeof(*w->ring), by_position);
	for (u32 i = 0; i < nodes; i++)
		w->place[w->ring[i]] = i;
	s->net = (struct sim_net){ .delay = 200 * SIM_US, .jitter = 200 * SIM_US, .buffer = 1000 };
	sim_start_all(s);
	return s;
}

static void end(struct sim *s)
{
	struct world *w = s->owner;

	free(w->node);
	free(w->ring);
	free(w->place);
	free(w);
	sim_free(s);
}

static bool pass(struct sim *s, u64 duration)
{
	return sim_run(s, s->now + duration);
}

static void disturb(struct sim *s)
{
	u32 n = 1 + rng_below(&s->rng, SMALL);
	u64 duration = rng_below(&s->rng, 3 * TIMEOUT);
	struct world *w = s->owner;

	switch (rng_below(&s->rng, 12)) {
	case 0:
		sim_crash(s, n);
		break;
	case 1:
		sim_side(s, n, 1);
		break;
	case 2:
		sim_pause(s, n, duration);
		break;
	case 3:
		sim_clog(s, n, duration);
		break;
	case 4:			/* the daemon dies */
		w->node[n].last.number = 0;
		break;
	case 5:			/* no quorum */
		sim_clog(s, ETCD, duration);
		break;
	case 6:
		sim_link(s, ETCD, n, false);
		break;
	case 7:
		back_up(s);
		break;
	case 8:
		restore(s);
		break;
	default:
		sim_heal(s);
		if (!s->node[n].up)
			sim_boot(s, n);
		else
			start_daemon(s, n);
	}
}

static bool all_run(struct sim *s)
{
	struct world *w = s->owner;

	for (struct node *h = w->node + 1; h < w->node + s->nodes; h++)
		if (s->node[h - w->node].up && (!h->host || !may_run(s, h->host, h->host_boot, h->stint)))
			return false;
	return true;
}

/* Return true if no two copies ran, and all processes run again once the faults are over. */
static bool survives_faults(u64 seed, enum flaw flaw, u64 *fences)
{
	struct sim *s = begin(SMALL, seed);
	struct world *w = s->owner;
	bool good;

	w->flaw = flaw;
	s->net.loss = 20;
	s->net.late = 30;
	s->net.lateness = 3 * TIMEOUT;
	for (u32 n = 1; n <= SMALL; n++)
		sim_drift(s, n, (s64)rng_below(&s->rng, 140000) - 70000);
	for (int i = 0; i < 100 && pass(s, rng_below(&s->rng, TIMEOUT)); i++)
		disturb(s);
	s->net.loss = s->net.late = 0;
	sim_heal(s);
	sim_start_all(s);
	for (u32 n = 1; n <= SMALL; n++)
		start_daemon(s, n);
	good = pass(s, 12 * TIMEOUT) && all_run(s);
	if (!good && !flaw)
		sim_print(s);
	*fences += w->fences;
	end(s);
	return good;
}

static u64 first_seed(void)
{
	return getenv("SEED") ? strtoull(getenv("SEED"), NULL, 0) : 1;
}

static void faults(void)
{
	unsigned int runs = brief ? 200 : 5000;
	u64 fences = 0;

	for (unsigned int i = 0; i < runs; i++)
		REQUIRE(survives_faults(first_seed() + i, NONE, &fences));
	ktap_note("%u runs of 100 faults, %llu fences", runs, fences);
	CHECK(fences > runs);
}

static bool is_caught(enum flaw flaw)
{
	bool caught = false;
	u64 fences = 0;

	for (unsigned int i = 0; i < 5000 && !caught; i++)
		caught = !survives_faults(first_seed() + i, flaw, &fences);
	return caught;
}

static void checker(void)
{
	CHECK(is_caught(HASTY));
}

/* The host reaches etcd again just after a restore of a backup that lacks its fence. */
static bool survives_lost_fence(enum flaw flaw)
{
	struct sim *s = begin(SMALL, first_seed());
	struct world *w = s->owner;
	u32 host;
	bool good;

	w->flaw = flaw;
	pass(s, 2 * TIMEOUT);
	host = w->node[1].host == 1 ? w->node[2].host : w->node[1].host;
	sim_side(s, host, 1);
	pass(s, SIM_SEC / 10);
	back_up(s);
	pass(s, 2 * TIMEOUT);
	restore(s);
	sim_heal(s);
	good = w->restarts && pass(s, 6 * TIMEOUT) && all_run(s);
	end(s);
	return good;
}

static void backups(void)
{
	CHECK(survives_lost_fence(NONE) && !survives_lost_fence(UNCONFIRMED));
	CHECK(is_caught(CREDULOUS));
}

static void outage(void)
{
	for (u64 length = SIM_SEC; length < 4 * TIMEOUT; length += SIM_SEC / 2) {
		struct sim *s = begin(16, first_seed() + length);
		struct world *w = s->owner;

		pass(s, TIMEOUT);
		sim_side(s, ETCD, 1);
		pass(s, length);
		sim_heal(s);
		CHECK(pass(s, 3 * TIMEOUT) && all_run(s) && !w->fences && !w->restarts);
		end(s);
	}
}

static void scale(void)
{
	ktap_note("| Nodes | Transactions a second | Peak | Keys visited per renewal | Restart begins: mean | Last |");
	ktap_note("| ---: | ---: | ---: | ---: | ---: | ---: |");
	for (u32 nodes = 256; nodes <= 4096; nodes *= 4) {
		struct sim *s = begin(nodes, first_seed());
		struct world *w = s->owner;
		double rate, visited;

		pass(s, TIMEOUT);
		w->transactions = w->visited = w->peak = 0;
		pass(s, TIMEOUT);
		rate = w->transactions / sim_seconds(TIMEOUT);
		visited = (double)w->visited / w->transactions;
		w->crashed_at = s->now;
		for (u32 n = 1; n <= RACK; n++)
			sim_crash(s, n);
		CHECK(pass(s, 3 * TIMEOUT) && all_run(s) && w->fences == RACK);
		CHECK(w->restarts && w->recovery_max < 17 * SIM_SEC);
		ktap_note("| %u | %.0f | %llu | %.0f | %.1f s | %.1f s |", nodes, rate, w->peak, visited,
			  sim_seconds(w->recovery_sum) / w->restarts, sim_seconds(w->recovery_max));
		end(s);
	}
}

int main(int argc, char **argv)
{
	static const struct ktap_test tests[] = {
		{ "fence: never two copies under random faults, and all run again", faults },
		{ "fence: the checker catches a permit that is too long", checker },
		{ "fence: a restore of etcd needs both of its rules", backups },
		{ "fence: an outage of the arbiter fences nobody", outage },
		{ "fence: a rack of 40 fails", scale },
	};

	brief = argc > 1 && !strcmp(argv[1], "-b");
	return ktap_run(tests, ARRAY_SIZE(tests));
}
