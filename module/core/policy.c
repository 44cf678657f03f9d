// SPDX-License-Identifier: GPL-2.0
/*
 * Load balancing policy. See policy.h for the rules.
 */
#include "policy.h"

#define CPU_HIGH	90000u		/* the watchdog's CPU threshold */
#define TASK		1000u		/* one runnable task */
#define FULL		100000u		/* 100 % */

#define MARGIN		20000u		/* pressure hysteresis */
#define NEAR_PRESSURE	10000u		/* destinations that differ by less are equally good */
#define MEM_RESCUE	85000u		/* memory usage above which CPU load no longer counts */
#define MEM_RELIEF	30000u		/* how much lower it must then be on the destination */
#define MEM_TIGHT	90000u		/* memory usage above which a node gets no process */
#define SPARE_MIB	64u		/* memory that must stay free on the destination */
#define HEARD_MS	5000u		/* skip peers whose load report is older */

#define MIN_HERE_MS	1000u
#define COOL_MS		10000u		/* cooldown after a migration; doubles with each hop */
#define COOL_DOUBLES	4u
#define FAIL_MS		2000u		/* cooldown after a failure; also doubles */
#define FAIL_DOUBLES	7u
#define PAUSE_MS	200u		/* two load samples, to see a migration's effect */
#define PROMISE_MS	5000u		/* how long to add a sent process to a peer's load */
#define GOSSIP_MS	300u		/* reports received this soon after may still lack it */
#define REFUSED_MS	1000u		/* average wait before asking the same peer again */
#define REFUSED_OFTEN	3u		/* refusals in a row that start a process's cooldown */
#define REFUSED_DOUBLES	3u		/* low, because the peers may only be busy for now */
#define REFUSED_ALWAYS	6u
#define UNDER_WAY_MS	60000u		/* upper bound for a handoff */
#define SETTLE_MS	1500u		/* time for all nodes to learn of an arrival */

#define SHIP_MS		50u		/* cost of a migration: fixed, plus SHIP_MS_MIB per MiB */
#define SHIP_MS_MIB	10u
#define RESENT_MAX	600u		/* per mille; beyond that, pre-copy stops early */
#define LIFE_MAX_MS	120000u
#define VICTIMS		8u		/* candidate processes to try, best first */

const struct ctm_po_config ctm_po_default = {
	.t_high = 180000,
	.t_low = 100000,
	.valve = true,
	.watchdog = true,
	.contention = true,
};

const char *ctm_po_config_wrong(const struct ctm_po_config *cfg)
{
	if (cfg->t_high > CTM_PO_PRESSURE_MAX)
		return "t_high must be at most 300";
	if (cfg->t_low >= cfg->t_high)
		return "t_low must be below t_high";
	if (cfg->t_high - cfg->t_low < MARGIN)
		return "t_low must be at least 20 below t_high, or processes bounce between nodes";
	return NULL;
}

/* xorshift64*. It only has to spread the choices of different nodes. */
static u32 random_below(struct ctm_policy *po, u32 n)
{
	po->random ^= po->random >> 12;
	po->random ^= po->random << 25;
	po->random ^= po->random >> 27;
	return (u32)((po->random * 0x2545f4914f6cdd1dull) >> 33) % n;
}

void ctm_po_init(struct ctm_policy *po, const struct ctm_po_config *cfg, u64 seed)
{
	memset(po, 0, sizeof(*po));
	po->cfg = *cfg;
	po->random = seed | 1;
}

/* ---- when to migrate ---- */

static u32 cpus_of(const struct ctm_po_load *l)
{
	return l->cpus ? l->cpus : 1;
}

/* Return the runnable tasks of the whole node, in thousandths. */
static u64 tasks_of(const struct ctm_po_load *l)
{
	return (u64)l->runnable * cpus_of(l);
}

/* Task counts are averages, so half a task more than there are CPUs counts as contention. */
static bool is_contended(const struct ctm_po_load *l)
{
	return tasks_of(l) >= (u64)cpus_of(l) * TASK + TASK / 2;
}

static bool watchdog_fires(const struct ctm_policy *po, const struct ctm_po_load *self)
{
	return po->cfg.watchdog && self->cpu > CPU_HIGH &&
	       (!po->cfg.contention || is_contended(self));
}

void ctm_po_sample(struct ctm_policy *po, const struct ctm_po_load *self)
{
	po->above = self->pressure > po->cfg.t_high ? po->above + 1 : 0;
	po->dog = watchdog_fires(po, self) ? po->dog + 1 : 0;
	po->calm = po->above || po->dog ? 0 : po->calm + 1;
	if (po->above >= CTM_PO_SAMPLES || po->dog >= CTM_PO_SAMPLES)
		po->ejecting = true;
	else if (po->calm >= CTM_PO_SAMPLES)
		po->ejecting = false;
}

bool ctm_po_strained(const struct ctm_policy *po)
{
	return po->cfg.valve && (po->above || po->dog);
}

enum ctm_po_mode ctm_po_mode(const struct ctm_policy *po)
{
	if (po->draining)
		return CTM_PO_DRAINING;
	return po->ejecting && po->cfg.valve ? CTM_PO_EJECTING : CTM_PO_NORMAL;
}

const char *ctm_po_mode_name(enum ctm_po_mode mode)
{
	static const char * const names[] = {
		[CTM_PO_NORMAL] = "normal",
		[CTM_PO_EJECTING] = "ejecting",
		[CTM_PO_DRAINING] = "draining",
	};

	return mode < sizeof(names) / sizeof(names[0]) ? names[mode] : "unknown";
}

void ctm_po_drain(struct ctm_policy *po, bool on, bool force)
{
	po->draining = on;
	po->force = on && force;
}

/* ---- load that was sent to peers ---- */

static struct ctm_po_promise *find_promise(struct ctm_policy *po, u32 id)
{
	u32 i;

	for (i = 0; i < CTM_PO_PROMISES; i++)
		if (po->promises[i].at && po->promises[i].id == id)
			return &po->promises[i];
	return NULL;
}

static void forget_promises(struct ctm_policy *po, u64 now)
{
	u32 i;

	for (i = 0; i < CTM_PO_PROMISES; i++)
		if (po->promises[i].at && now >= po->promises[i].until)
			po->promises[i].at = 0;
}

/* Return the entry for @id. If there is none, take a free entry or the oldest one. */
static struct ctm_po_promise *promise_new(struct ctm_policy *po, u32 id)
{
	struct ctm_po_promise *r = find_promise(po, id), *p;
	u32 i;

	if (r)
		return r;
	r = &po->promises[0];
	for (i = 0; i < CTM_PO_PROMISES; i++) {
		p = &po->promises[i];
		if (!p->at || (r->at && p->at < r->at))
			r = p;
	}
	memset(r, 0, sizeof(*r));
	r->id = id;
	return r;
}

/* Check whether the load report of @peer may lack the processes that this node has sent it. */
static bool promise_unreported(const struct ctm_po_promise *p, u64 now,
			       const struct ctm_po_peer *peer)
{
	if (p->refused)
		return false;
	return !p->ended || now - peer->age_ms * CTM_PO_MS < p->at + GOSSIP_MS * CTM_PO_MS;
}

/* Derive the total memory in MiB from the free amount and the used percentage. */
static u32 total_mib(const struct ctm_po_load *l)
{
	u32 left = l->mem < FULL ? FULL - l->mem : 1;

	return (u32)((u64)l->free_mib * FULL / left);
}

static u32 mem_share(const struct ctm_po_load *l, u32 mib)
{
	u32 total = total_mib(l);

	if (!total)
		return FULL;
	return mib < total ? (u32)((u64)mib * FULL / total) : FULL;
}

/*
 * Estimate the peer's load, including processes that its report does not show yet. Return NULL, or
 * the reason to skip the peer for now.
 */
static const char *estimate_load(struct ctm_policy *po, u64 now, const struct ctm_po_peer *peer,
				 struct ctm_po_load *out)
{
	struct ctm_po_promise *p = find_promise(po, peer->id);

	*out = peer->load;
	if (!peer->usable)
		return "it cannot accept processes from this node";
	if (peer->age_ms > HEARD_MS)
		return "its load report is too old";
	if (!p)
		return NULL;
	if (p->refused)
		return "it recently refused a process";
	if (promise_unreported(p, now, peer)) {
		u64 cpu = out->cpu + (u64)p->tasks * 100 / cpus_of(out);
		u64 mem = (u64)out->mem + mem_share(out, p->mib);

		cpu = cpu < FULL ? cpu : FULL;
		mem = mem < FULL ? mem : FULL;
		out->pressure += (cpu > out->cpu ? cpu - out->cpu : 0) +
				 2 * (mem > out->mem ? mem - out->mem : 0);
		out->cpu = cpu;
		out->mem = mem;
		out->runnable += p->tasks / cpus_of(out);
		out->free_mib -= p->mib < out->free_mib ? p->mib : out->free_mib;
	}
	return NULL;
}

/* ---- the load that a process causes ---- */

/* Return the part of the node's CPU percentage that @p uses. */
static u32 cpu_share(const struct ctm_po_load *l, const struct ctm_po_process *p)
{
	u64 share = (u64)p->cpu * 100 / cpus_of(l);

	return share < FULL ? share : FULL;
}

/* Count at least one task, because the process may only be asleep for the moment. */
static u32 tasks_in(const struct ctm_po_process *p)
{
	return p->tasks > TASK ? p->tasks : TASK;
}

/* Return the pressure of @l after adding @p. CPU usage saturates at 100 %. */
static u32 pressure_with(const struct ctm_po_load *l, const struct ctm_po_process *p)
{
	/* Contention limits the usage measured here. Assume that each task wants a whole CPU. */
	u64 all = (u64)tasks_in(p) * 100 / cpus_of(l);
	u32 wants = all < FULL ? all : FULL, share = cpu_share(l, p), cpu;

	if (p->cpu > TASK / 20 && share < wants)
		share = wants;
	cpu = l->cpu + share < FULL ? l->cpu + share : FULL;
	return cpu + 2 * (l->mem + mem_share(l, p->rss_mib));
}

static bool has_room(const struct ctm_po_load *l, const struct ctm_po_process *p)
{
	return l->free_mib >= p->rss_mib + p->rss_mib / 8 + SPARE_MIB;
}

/* ---- which process ---- */

/* Under contention each runnable task gets a fair share. Using half of that means CPU-bound. */
static bool wants_cpu(const struct ctm_po_load *self, const struct ctm_po_process *p)
{
	return (u64)p->cpu * tasks_of(self) >= (u64)TASK * TASK * cpus_of(self) / 2;
}

/* Return the load that this node would shed by migrating @p, or 0 if it is negligible. */
static u64 gain_of(const struct ctm_po_load *self, const struct ctm_po_process *p,
		   enum ctm_po_cause cause)
{
	switch (cause) {
	case CTM_PO_WATCHDOG:
		return wants_cpu(self, p) ? p->cpu : 0;
	case CTM_PO_PRESSURE:
		return cpu_share(self, p) + 2 * mem_share(self, p->rss_mib);
	case CTM_PO_DRAIN:
		return 1;
	}
	return 0;
}

/* Return the reason why @p must stay here, or NULL if it may migrate. */
static const char *reason_to_stay(u64 now, const struct ctm_po_process *p, enum ctm_po_cause cause,
				  bool force)
{
	bool cooling = now < p->cooling->until;

	if (p->busy)
		return "it cannot be migrated at the moment";
	if (p->pinned && !(cause == CTM_PO_DRAIN && force))
		return "it is pinned";
	if (cooling && p->cooling->failed)
		return "a recent migration attempt failed";
	if (cooling && p->cooling->refused >= REFUSED_OFTEN)
		return "other nodes have repeatedly refused it";
	if (cause == CTM_PO_DRAIN)
		return NULL;
	if (p->here_ms < MIN_HERE_MS)
		return "it has been on this node for less than a second";
	return cooling ? "it was migrated recently" : NULL;
}

/* Each round of a pre-copy sends a share of the previous one again: a geometric series. */
static u64 cost_of(const struct ctm_po_process *p)
{
	u64 resent = (u64)p->dirty_mib * SHIP_MS_MIB;

	resent = resent < RESENT_MAX ? resent : RESENT_MAX;
	return SHIP_MS + (u64)SHIP_MS_MIB * p->rss_mib * 1000 / (1000 - resent);
}

/* The score is the gain, times the expected remaining lifetime, divided by the cost. */
static u64 score_process(u64 now, const struct ctm_po_load *self, const struct ctm_po_process *p,
			 enum ctm_po_cause cause, bool force)
{
	u64 gain, life, cost = cost_of(p);

	if (reason_to_stay(now, p, cause, force))
		return 0;
	if (cause == CTM_PO_DRAIN)
		return (1ull << 40) / cost;
	gain = gain_of(self, p, cause);
	life = p->used_ms < LIFE_MAX_MS ? p->used_ms : LIFE_MAX_MS;
	return gain * (life + MIN_HERE_MS) / cost;
}

/* ---- which destination ---- */

/* Rating of a destination. Lower @badness is better, and differences up to @near are ignored. */
struct fit {
	u64 badness;
	u32 near;
};

static const char *fit_by_pressure(const struct ctm_policy *po, const struct ctm_po_load *self,
				   const struct ctm_po_load *peer, const struct ctm_po_process *p,
				   struct fit *out)
{
	u64 with = peer->runnable + tasks_in(p) / cpus_of(peer);
	u32 after = pressure_with(peer, p);

	*out = (struct fit){ .badness = after, .near = NEAR_PRESSURE };
	/* The pressure counts no more than all CPUs, however few they are. */
	if (self->mem < MEM_RESCUE && p->cpu > TASK && with > TASK && with >= 2ull * self->runnable)
		return "the process would run much slower there";
	if (peer->pressure >= po->cfg.t_low)
		return "its pressure is not below t_low";
	if (after > po->cfg.t_high - MARGIN)
		return "the process would bring it too close to t_high";
	if (peer->pressure >= self->pressure || after + MARGIN > self->pressure)
		return "its pressure would not be clearly below this node's";
	return NULL;
}

static const char *fit_by_tasks(const struct ctm_policy *po, const struct ctm_po_load *self,
				const struct ctm_po_load *peer, const struct ctm_po_process *p,
				enum ctm_po_cause cause, struct fit *out)
{
	u64 with = peer->runnable + tasks_in(p) / cpus_of(peer);

	*out = (struct fit){ .badness = with, .near = TASK / 4 / cpus_of(peer) };
	if (peer->mem + mem_share(peer, p->rss_mib) > MEM_TIGHT)
		return "it is low on memory";
	if (cause != CTM_PO_WATCHDOG)
		return NULL;
	/* The peer's own load balancer would send the process away again. */
	if (pressure_with(peer, p) > po->cfg.t_high)
		return "the process would push it above t_high";
	/* A process that is this node's only load can still find more CPUs. */
	if (2 * with <= self->runnable && pressure_with(peer, p) + MARGIN <= po->cfg.t_high)
		return NULL;
	/* A quarter of a task is noise. */
	if (with + tasks_in(p) / cpus_of(self) > self->runnable + TASK / 4 / cpus_of(self))
		return "the process would run no faster there";
	return NULL;
}

/* A guest that outgrows this node would be killed. To share a CPU at home is better. */
static bool needs_home_memory(const struct ctm_po_load *self, const struct ctm_po_load *home,
			      const struct ctm_po_process *p)
{
	return self->mem >= MEM_RESCUE && mem_share(self, p->rss_mib) >= MEM_RELIEF &&
	       home->mem + mem_share(home, p->rss_mib) + MEM_RELIEF <= self->mem;
}

/* Return the reason why @peer is unsuitable for @p, or NULL after storing its rating in @out. */
static const char *rate_peer(struct ctm_policy *po, u64 now, const struct ctm_po_load *self,
			     const struct ctm_po_peer *peer, const struct ctm_po_process *p,
			     enum ctm_po_cause cause, struct fit *out)
{
	bool by_pressure = cause == CTM_PO_PRESSURE ||
			   (cause == CTM_PO_WATCHDOG && !po->cfg.contention);
	struct ctm_po_load l;
	const char *why = estimate_load(po, now, peer, &l);
	bool one_way;

	if (why)
		return why;
	if (peer->abi && ctm_abi_check(p->abi, peer->abi, p->needs, NULL))
		return "the process cannot run on its kernel or CPUs";
	one_way = peer->abi && ctm_abi_check(peer->abi, p->abi, p->needs, NULL);
	if (one_way && cause != CTM_PO_DRAIN)
		return "the process could not come back from its kernel or CPUs";
	/* The reboot of that peer would end it. */
	if (one_way && p->can_be_saved && !po->force &&
	    ctm_abi_strands(p->abi, peer->abi, p->needs))
		return "the process could not come back from its CPUs";
	if (!has_room(&l, p))
		return "it has too little free memory";
	why = by_pressure ? fit_by_pressure(po, self, &l, p, out) :
			    fit_by_tasks(po, self, &l, p, cause, out);
	if (cause == CTM_PO_PRESSURE && peer->id == p->home && needs_home_memory(self, &l, p) &&
	    pressure_with(&l, p) <= po->cfg.t_high)
		why = NULL;
	if (one_way)
		out->badness += 1ull << 40;	/* a drain goes there only as a last resort */
	return why;
}

/* Return the index of a destination for @p, or -1 if there is none. */
static int find_target(struct ctm_policy *po, u64 now, const struct ctm_po_load *self,
		       const struct ctm_po_peer *peers, u32 npeers, const struct ctm_po_process *p,
		       enum ctm_po_cause cause)
{
	u64 best = ~0ull;
	int found = -1, pass;
	u32 i, good = 0;
	struct fit f;

	/* Pass 0 finds the best rating. Pass 1 picks at random among those nearly as good. */
	for (pass = 0; pass < 2; pass++)
		for (i = 0; i < npeers; i++) {
			if (rate_peer(po, now, self, &peers[i], p, cause, &f))
				continue;
			if (!pass && f.badness < best)
				best = f.badness;
			if (pass && f.badness <= best + f.near && !random_below(po, ++good))
				found = i;
		}
	return found;
}

static void start_migration(struct ctm_policy *po, u64 now, const struct ctm_po_peer *peer,
			    const struct ctm_po_process *p)
{
	struct ctm_po_promise *r = promise_new(po, peer->id);

	/* If the peer's report does not show the previous process yet, count both. */
	if (r->refused || !r->at || !promise_unreported(r, now, peer))
		r->tasks = r->mib = 0;
	r->refused = r->ended = false;
	r->at = now;
	r->until = now + UNDER_WAY_MS * CTM_PO_MS;
	r->tasks += p->cpu > TASK / 20 ? tasks_in(p) : 0;
	r->mib += p->rss_mib;
	po->leaving = p->gpid;
	po->leaving_cooling = p->cooling;
	po->leaving_to = peer->id;
}

/* Return the next process by descending score, after the one at @index whose score is @below. */
static int next_candidate(const struct ctm_policy *po, u64 now, const struct ctm_po_load *self,
			  const struct ctm_po_process *procs, u32 nprocs, enum ctm_po_cause cause,
			  u64 below, int index, u64 *out)
{
	int found = -1;
	u64 w;
	u32 i;

	*out = 0;
	for (i = 0; i < nprocs; i++) {
		w = score_process(now, self, &procs[i], cause, po->force);
		if (!w || w > below || (w == below && (int)i <= index))
			continue;
		if (w > *out) {
			*out = w;
			found = i;
		}
	}
	return found;
}

static bool choose_for(struct ctm_policy *po, u64 now, const struct ctm_po_load *self,
		       const struct ctm_po_peer *peers, u32 npeers,
		       const struct ctm_po_process *procs, u32 nprocs, enum ctm_po_cause cause,
		       struct ctm_po_move *out)
{
	u64 w = ~0ull;
	int v = -1, t;
	u32 i;

	for (i = 0; i < VICTIMS; i++) {
		v = next_candidate(po, now, self, procs, nprocs, cause, w, v, &w);
		if (v < 0)
			return false;
		t = find_target(po, now, self, peers, npeers, &procs[v], cause);
		if (t < 0)
			continue;
		*out = (struct ctm_po_move){ .process = v, .peer = t, .cause = cause };
		start_migration(po, now, &peers[t], &procs[v]);
		return true;
	}
	return false;
}

/* Only a migration measures what the members share. The destination then decides. */
static struct ctm_po_process without_shared(const struct ctm_po_process *p)
{
	struct ctm_po_process least = *p;

	least.rss_mib -= p->shared_mib;
	return least;
}

/* The best candidates of a drain have no destination. Take any process that may have one. */
static bool choose_rest(struct ctm_policy *po, u64 now, const struct ctm_po_load *self,
			const struct ctm_po_peer *peers, u32 npeers,
			const struct ctm_po_process *procs, u32 nprocs, struct ctm_po_move *out)
{
	for (u32 i = 0; i < nprocs; i++) {
		struct ctm_po_process least = without_shared(&procs[i]);
		int t = reason_to_stay(now, &least, CTM_PO_DRAIN, po->force) ? -1 :
			find_target(po, now, self, peers, npeers, &least, CTM_PO_DRAIN);

		if (t < 0)
			continue;
		*out = (struct ctm_po_move){ .process = i, .peer = t, .cause = CTM_PO_DRAIN };
		start_migration(po, now, &peers[t], &least);
		return true;
	}
	return false;
}

bool ctm_po_choose(struct ctm_policy *po, u64 now, const struct ctm_po_load *self,
		   const struct ctm_po_peer *peers, u32 npeers,
		   const struct ctm_po_process *procs, u32 nprocs, struct ctm_po_move *out)
{
	if (po->leaving || now < po->pause)
		return false;
	forget_promises(po, now);
	if (po->draining)
		return choose_for(po, now, self, peers, npeers, procs, nprocs, CTM_PO_DRAIN, out) ||
		       choose_rest(po, now, self, peers, npeers, procs, nprocs, out);
	if (!po->cfg.valve)
		return false;
	if (po->above >= CTM_PO_SAMPLES &&
	    choose_for(po, now, self, peers, npeers, procs, nprocs, CTM_PO_PRESSURE, out))
		return true;
	return po->dog >= CTM_PO_SAMPLES &&
	       choose_for(po, now, self, peers, npeers, procs, nprocs, CTM_PO_WATCHDOG, out);
}

bool ctm_po_open(const struct ctm_policy *po, enum ctm_po_cause *cause)
{
	*cause = po->draining ? CTM_PO_DRAIN : po->above >= CTM_PO_SAMPLES ? CTM_PO_PRESSURE :
							     CTM_PO_WATCHDOG;
	return po->draining ||
	       (po->cfg.valve && (po->above >= CTM_PO_SAMPLES || po->dog >= CTM_PO_SAMPLES));
}

const char *ctm_po_stays(const struct ctm_policy *po, u64 now, const struct ctm_po_load *self,
			 const struct ctm_po_process *proc, enum ctm_po_cause cause)
{
	const char *why = reason_to_stay(now, proc, cause, po->force);

	if (!why && cause != CTM_PO_DRAIN && !gain_of(self, proc, cause))
		return "migrating it would not reduce this node's load";
	return why;
}

const char *ctm_po_spares(struct ctm_policy *po, u64 now, const struct ctm_po_load *self,
			  const struct ctm_po_peer *peer, const struct ctm_po_process *proc,
			  enum ctm_po_cause cause)
{
	struct fit f;

	forget_promises(po, now);
	return rate_peer(po, now, self, peer, proc, cause, &f);
}

/* Return @ms doubled @n times, but at most @max times. */
static u64 backoff_ms(u32 ms, u32 n, u32 max)
{
	return (u64)ms << (n < max ? n : max);
}

void ctm_po_done(struct ctm_policy *po, u64 now, enum ctm_po_result result)
{
	struct ctm_po_promise *p = find_promise(po, po->leaving_to);
	struct ctm_po_cooling *c = po->leaving_cooling;

	if (!po->leaving)
		return;
	po->leaving = 0;
	po->leaving_cooling = NULL;
	po->pause = now + PAUSE_MS * CTM_PO_MS;
	if (result == CTM_PO_FAILED) {
		c->until = now + backoff_ms(FAIL_MS, c->failed, FAIL_DOUBLES) * CTM_PO_MS;
		c->failed++;
	}
	/* Without a cooldown, this process would be chosen every time and block all others. */
	if (result == CTM_PO_REFUSED && ++c->refused >= REFUSED_OFTEN)
		c->until = now + backoff_ms(REFUSED_MS, c->refused - REFUSED_OFTEN,
					    REFUSED_DOUBLES) * CTM_PO_MS;
	if (!p)
		return;
	p->at = now;
	if (result == CTM_PO_MOVED) {
		p->ended = true;
		p->until = now + PROMISE_MS * CTM_PO_MS;
	} else {
		/* Whatever went wrong, try other peers first. */
		p->refused = true;
		p->until = now + (REFUSED_MS / 2 + random_below(po, REFUSED_MS)) * CTM_PO_MS;
	}
}

int ctm_po_best(struct ctm_policy *po, u64 now, const struct ctm_po_peer *peers, u32 npeers,
		const struct ctm_po_process *proc)
{
	static const struct ctm_po_load nothing;
	struct ctm_po_process least = without_shared(proc);
	int t;
	u32 i;

	forget_promises(po, now);
	t = find_target(po, now, &nothing, peers, npeers, proc, CTM_PO_DRAIN);
	if (t >= 0)
		return t;
	/* A refusal may have concerned another process. Asking again gives the real cause. */
	for (i = 0; i < CTM_PO_PROMISES; i++)
		if (po->promises[i].refused)
			po->promises[i].at = 0;
	return find_target(po, now, &nothing, peers, npeers, &least, CTM_PO_DRAIN);
}

static bool goes_before(const struct ctm_po_peer *a, const struct ctm_po_peer *b)
{
	return a->load.pressure < b->load.pressure ||
	       (a->load.pressure == b->load.pressure && a->id < b->id);
}

u32 ctm_po_spread(const struct ctm_po_peer *peers, u32 npeers, u32 *order)
{
	u32 i, at, n = 0;

	for (i = 0; i < npeers; i++) {
		if (!peers[i].usable)
			continue;
		for (at = n++; at && goes_before(&peers[i], &peers[order[at - 1]]); at--)
			order[at] = order[at - 1];
		order[at] = i;
	}
	return n;
}

u32 ctm_po_left(const struct ctm_policy *po, const struct ctm_po_process *procs, u32 nprocs,
		u32 tries)
{
	u32 i, left = 0;

	for (i = 0; i < nprocs; i++)
		if (procs[i].gpid != po->leaving &&
		    ((procs[i].pinned && !po->force) || procs[i].cooling->failed >= tries ||
		     procs[i].cooling->refused >= REFUSED_ALWAYS))
			left++;
	return left;
}

/* ---- admitting processes ---- */

const char *ctm_po_admit(struct ctm_policy *po, u64 now, const struct ctm_po_load *self, u32 from,
			 u32 rss_mib)
{
	u32 mem = self->mem + mem_share(self, rss_mib);

	if (po->draining)
		return "it is draining";
	if (po->above >= CTM_PO_SAMPLES)
		return "it is overloaded too";
	if (mem > MEM_TIGHT)
		return "it is low on memory";
	/* A source accounts for what it has sent itself, but not for what other nodes send. */
	if (now < po->restoring_until && from != po->restoring_from)
		return "it has just accepted a process from another node";
	po->restoring_from = from;
	po->restoring_until = now + UNDER_WAY_MS * CTM_PO_MS;
	return NULL;
}

void ctm_po_migration_ended(struct ctm_policy *po, u64 now, bool here)
{
	po->restoring_until = here ? now + SETTLE_MS * CTM_PO_MS : 0;
}

void ctm_po_arrived(struct ctm_po_cooling *c, u64 now, u32 hops, u32 rss_mib)
{
	u64 ship = SHIP_MS + (u64)SHIP_MS_MIB * rss_mib;

	/* The process must also run for ten times as long as its migration is estimated to take. */
	c->until = now +
		(backoff_ms(COOL_MS, hops ? hops - 1 : 0, COOL_DOUBLES) + 10 * ship) * CTM_PO_MS;
	c->failed = 0;
	c->refused = 0;
}
