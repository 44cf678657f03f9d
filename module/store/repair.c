// SPDX-License-Identifier: GPL-2.0
/*
 * The repair thread, which maintains the wanted number of copies of each block.
 *
 * In each round, the thread takes every local block and asks the nodes that should hold it
 * (core/place.c) whether they do. No node needs to know where all copies are:
 *
 * - The highest-ranked holder copies the block to the nodes that should hold it and do not. Other
 *   holders wait and check again.
 * - A node that should not hold the block drops its copy once as many higher-ranked nodes as there
 *   should be copies have just confirmed that they hold it, with the same owners.
 *
 * The highest-ranked copies are therefore never dropped, however the rounds of different nodes
 * overlap: a node that drops its copy relies on enough nodes above it, and so does each of those.
 * All nodes compute the same ranks for the members they know. A restarted node gets a new rank,
 * which members_unchanged() detects. Unreachable nodes count as gone and receive nothing. When
 * they return, the placement is the same as before.
 *
 * A round starts one second after a membership change, a few seconds after a round that left work
 * undone, and otherwise once a minute. The thread also drops the blocks of families that have
 * ended, and replaces corrupt copies. Its state is private unless noted, and needs no lock.
 */
#include <linux/delay.h>
#include <linux/jiffies.h>
#include <linux/kthread.h>
#include <linux/mm.h>
#include <linux/module.h>
#include <linux/slab.h>
#include <linux/wait.h>

#include "base/trace.h"
#include "net/peers.h"
#include "process/registry.h"
#include "store/internal.h"

#define LOOK		(2 * HZ)	/* interval for checking families and the round timer */
#define LOOK_EMPTY	(30 * HZ)
#define ROUND_SOON	HZ
#define ROUND_AGAIN	(4 * HZ)	/* after a round that left work undone */
#define ROUND_IDLE	(60 * HZ)
#define BATCH		64u
#define OWED_MS		10u		/* shortest throttling delay that is worth a sleep */
#define MEMBERS_MAX	4097u

static unsigned int blocks_repair_mib_s = 64;
module_param(blocks_repair_mib_s, uint, 0644);
MODULE_PARM_DESC(blocks_repair_mib_s,
		 "Send rate limit for block repair and rebalancing, in MiB/s (0: unlimited)");

/* There is one repair thread per node. */
static struct {
	struct task_struct *thread;
	wait_queue_head_t wait;
	atomic_t kicked;
	bool idle;			/* the thread went to sleep with an empty index */
	/* Statistics. Only the thread writes them; readers take no lock. */
	u64 under, copied, dropped;
	/* The number of kicks, and that number at the start of the last complete check. */
	atomic_t kicks;
	int checked;
} keep = {
	.wait = __WAIT_QUEUE_HEAD_INITIALIZER(keep.wait),
};

/* The state of one pass over all local blocks. */
struct repair_round {
	struct ctm_member *m;		/* the members, this node first */
	struct ctm_member *again;	/* scratch space for members_unchanged() */
	bool *full;			/* per member: it reported that its store is full */
	unsigned int n;
	bool unsettled;			/* another round is needed soon */
	bool unanswered;		/* a node has not said whether it has its copy */
	u64 under;
	struct list_head todo;		/* blocks to copy or replace, with references held */
	struct repair_batch *batch;
};

/* A batch of blocks, and what the other nodes report about them. */
struct repair_batch {
	struct ctm_block_here *b[BATCH];
	struct ctm_bw_mark mark[BATCH];
	unsigned int top[BATCH][CTM_PLACE_MAX];	/* member indices, highest rank first */
	unsigned int tops[BATCH];
	u8 held[BATCH][CTM_PLACE_MAX];	/* per entry of top: enum ctm_bw_held, UNKNOWN or HERE */
	/* The current query to one member. */
	u8 at[BATCH][2];
	u8 answer[BATCH];
	struct ctm_bw_have ask;
	struct ctm_bw_mark asked[BATCH];
};
#define UNKNOWN	0xff
#define HERE	0xfe

int ctm_members_all(struct ctm_member **out)
{
	unsigned int n = min(ctm_peers_live() + 16, MEMBERS_MAX);

	*out = kvmalloc_array(n, sizeof(**out), GFP_KERNEL);
	if (!*out)
		return -ENOMEM;
	if (ctm_node_is_up()) {
		n = ctm_members(*out, n);
		/* The node may have gone down meanwhile. */
		if (n && (*out)->id)
			return n;
	}
	kvfree(*out);
	*out = NULL;
	return -ENETDOWN;
}

static bool stopped_or_kicked(void)
{
	return kthread_should_stop() || atomic_read(&keep.kicked);
}

/* Leave network bandwidth to programs. The delays of small blocks add up to one sleep. */
static void throttle_repair(u32 len)
{
	static u64 owed;		/* microseconds; only the repair thread uses it */
	unsigned int rate = READ_ONCE(blocks_repair_mib_s);

	owed = rate ? owed + ((u64)len * USEC_PER_SEC >> 20) / rate : 0;
	if (owed < OWED_MS * USEC_PER_MSEC)
		return;
	wait_event_interruptible_timeout(keep.wait, stopped_or_kicked(), usecs_to_jiffies(owed));
	owed = 0;
}

/* ---- querying other nodes ---- */

/* Ask member @k about all blocks of the batch that it should hold. */
static void query_member(struct repair_round *r, unsigned int n, unsigned int k)
{
	struct repair_batch *t = r->batch;
	unsigned int i, at, asked = 0;

	for (i = 0; i < n; i++)
		for (at = 0; at < t->tops[i]; at++) {
			if (t->top[i][at] != k)
				continue;
			t->at[asked][0] = i;
			t->at[asked][1] = at;
			t->asked[asked++] = t->mark[i];
		}
	if (!asked)
		return;
	t->ask.count = cpu_to_le32(asked);
	if (ctm_ask_have(r->m[k].id, &t->ask, t->answer))
		return;
	for (i = 0; i < asked; i++)
		t->held[t->at[i][0]][t->at[i][1]] = t->answer[i];
}

static void query_members(struct repair_round *r, unsigned int n)
{
	struct repair_batch *t = r->batch;
	unsigned int i, at, k;

	for (i = 0; i < n; i++) {
		ctm_block_mark(t->b[i], &t->mark[i]);
		t->tops[i] = ctm_place(t->b[i]->name, r->m, r->n, t->top[i],
				       READ_ONCE(t->b[i]->copies));
		for (at = 0; at < t->tops[i]; at++)
			t->held[i][at] = t->top[i][at] ? UNKNOWN : HERE;
	}
	for (k = 1; k < r->n && !kthread_should_stop(); k++)
		query_member(r, n, k);
}

/* ---- deciding ---- */

/* Summary of the replies from the nodes that should hold one block. */
struct replica_summary {
	unsigned int same;	/* remote copies with the same owners */
	unsigned int missing, unknown;
	bool above;		/* a higher-ranked node holds the block */
	bool mine;		/* this node should hold the block */
};

static struct replica_summary summarize_replicas(const struct repair_batch *t, unsigned int i)
{
	struct replica_summary v = {};
	unsigned int at;

	for (at = 0; at < t->tops[i]; at++) {
		switch (t->held[i][at]) {
		case HERE:
			v.mine = true;
			break;
		case CTM_BW_YES:
		case CTM_BW_DIFFERS:
			v.same += t->held[i][at] == CTM_BW_YES;
			v.above |= !v.mine;
			break;
		case CTM_BW_NO:
			v.missing++;
			break;
		default:
			v.unknown++;
		}
	}
	return v;
}

static void queue_repair(struct repair_round *r, struct ctm_block_here *b)
{
	if (!list_empty(&b->todo))	/* the walk returned it twice */
		return;
	kref_get(&b->ref);
	list_add_tail(&b->todo, &r->todo);
}

static void send_owners(struct repair_round *r, unsigned int i)
{
	struct repair_batch *t = r->batch;
	unsigned int at;

	for (at = 0; at < t->tops[i]; at++)
		if (t->held[i][at] == CTM_BW_DIFFERS) {
			if (!ctm_tell_merge(r->m[t->top[i][at]].id, t->b[i]))
				t->held[i][at] = CTM_BW_YES;	/* it has all our owners now */
			r->unsettled = true;
		}
}

/* Is the membership still the one that the ranks came from? A restart changes a node's rank. */
static bool members_unchanged(struct repair_round *r)
{
	return ctm_members(r->again, r->n + 1) == r->n &&
	       !memcmp(r->again, r->m, r->n * sizeof(*r->m));
}

static void check_block(struct repair_round *r, unsigned int i)
{
	struct repair_batch *t = r->batch;
	struct ctm_block_here *b = t->b[i];
	struct replica_summary v;

	if (READ_ONCE(b->bad)) {
		queue_repair(r, b);
		return;
	}
	send_owners(r, i);
	v = summarize_replicas(t, i);
	if (!v.mine && v.same == t->tops[i] && members_unchanged(r)) {
		trace_block(b->name, CTM_BLOCK_LET_GO, b->data.len, ctm_node_id(), 0);
		/* This fails if a put has added an owner meanwhile and relies on this copy. */
		if (ctm_block_let_go(b, &t->mark[i]))
			WRITE_ONCE(keep.dropped, keep.dropped + 1);
		return;
	}
	r->unanswered |= !!v.unknown;
	if (v.unknown || !v.mine)
		r->unsettled = true;
	if (!v.missing || v.above)
		return;
	r->under++;
	queue_repair(r, b);
}

static void check_all_blocks(struct repair_round *r)
{
	struct repair_batch *t = r->batch;
	struct ctm_block_walk w;
	unsigned int n, i;

	ctm_block_walk_begin(&w);
	while (!kthread_should_stop() && (n = ctm_block_walk(&w, t->b, BATCH))) {
		query_members(r, n);
		for (i = 0; i < n; i++) {
			check_block(r, i);
			ctm_block_put(t->b[i]);
		}
		cond_resched();
	}
	ctm_block_walk_end(&w);
}

/* ---- copying ---- */

static int copy_to_member(struct repair_round *r, unsigned int k, struct ctm_block_here *b)
{
	struct ctm_short what = {};
	int err;

	if (r->full[k])
		return -ENOSPC;
	err = ctm_push(r->m[k].id, b, &what);
	if (err == -ENOSPC && what.quota == CTM_BW_OF_NODE)
		r->full[k] = true;
	if (!err)
		WRITE_ONCE(keep.copied, keep.copied + 1);
	throttle_repair(b->data.len);
	return err;
}

static enum ctm_bw_held query_held(struct repair_round *r, unsigned int k, struct ctm_block_here *b)
{
	struct repair_batch *t = r->batch;

	ctm_block_mark(b, &t->asked[0]);
	t->ask.count = cpu_to_le32(1);
	if (ctm_ask_have(r->m[k].id, &t->ask, t->answer))
		return CTM_BW_NO;
	return t->answer[0];
}

/*
 * Copy @b to members in rank order until there are enough copies. A full node is skipped, so a
 * lower-ranked node holds the copy until there is room.
 */
static void copy_block(struct repair_round *r, struct ctm_block_here *b)
{
	unsigned int copies = READ_ONCE(b->copies), held = 0, first;
	int k;

	if (!ctm_place(b->name, r->m, r->n, &first, 1))
		return;
	for (k = first; k >= 0 && held < copies && !stopped_or_kicked();
	     k = ctm_place_next(b->name, r->m, r->n, k)) {
		if (!k || query_held(r, k, b) != CTM_BW_NO || !copy_to_member(r, k, b))
			held++;
	}
	if (held < min(copies, r->n))
		r->unsettled = true;
	else if (r->under)
		r->under--;
}

/* Replace a corrupt block with a good copy from any other node. */
static void replace_bad_block(struct repair_round *r, struct ctm_block_here *b)
{
	struct ctm_block_here *good;
	unsigned int k;

	for (k = 1; k < r->n && !kthread_should_stop(); k++) {
		good = ctm_fetch(r->m[k].id, b->name, b->data.len);
		if (IS_ERR(good))
			continue;
		ctm_block_replace(b, good);
		return;
	}
	r->unsettled = true;
}

static void repair_queued_blocks(struct repair_round *r)
{
	struct ctm_block_here *b;

	while ((b = list_first_entry_or_null(&r->todo, struct ctm_block_here, todo))) {
		list_del_init(&b->todo);
		if (stopped_or_kicked())
			r->unsettled = true;
		else if (READ_ONCE(b->bad))
			replace_bad_block(r, b);
		else
			copy_block(r, b);
		WRITE_ONCE(keep.under, r->under);
		ctm_block_put(b);
	}
}

/* Returns true if work is left for another round. */
static bool run_round(void)
{
	struct repair_round r = { .unsettled = false };
	int n, kicks = atomic_read(&keep.kicks);

	n = ctm_members_all(&r.m);
	if (n < 0)
		return n == -ENOMEM;
	r.n = n;
	INIT_LIST_HEAD(&r.todo);
	r.full = kvcalloc(n, sizeof(*r.full), GFP_KERNEL);
	r.again = kvcalloc(n + 1, sizeof(*r.again), GFP_KERNEL);
	r.batch = kvzalloc(sizeof(*r.batch), GFP_KERNEL);
	if (r.full && r.again && r.batch) {
		check_all_blocks(&r);
		WRITE_ONCE(keep.under, r.under);
		if (!r.unanswered)	/* pairs with ctm_keep_status() */
			smp_store_release(&keep.checked, kicks);
		repair_queued_blocks(&r);
	} else {
		r.unsettled = true;
	}
	kvfree(r.batch);
	kvfree(r.again);
	kvfree(r.full);
	kvfree(r.m);
	return r.unsettled;
}

/* ---- families ---- */

/* Is every peer alive, apart from those that have left the cluster? */
static bool all_peers_alive(void)
{
	struct ctm_peer_row *rows;
	bool ret = true;
	int n, i;

	n = ctm_peer_rows(&rows);
	for (i = 0; i < n; i++)
		ret &= rows[i].info.state == CTM_PEER_ALIVE || rows[i].info.state == CTM_PEER_LEFT;
	if (n >= 0)
		kvfree(rows);
	return n >= 0 && ret;
}

/*
 * A family is gone if every node is reachable and none reports it as alive. One of them must know
 * the fate of its home: all others may have rebooted while that was away.
 */
static bool family_is_gone(u64 family)
{
	struct { struct ctm_bw_family f; __le64 gpid; } q = {
		.f.count = cpu_to_le32(1), .gpid = cpu_to_le64(family),
	};
	struct ctm_member *m;
	bool ret, is_sure = false;
	u8 state;
	int n, k;

	n = ctm_members_all(&m);
	if (n < 0)
		return false;
	ret = all_peers_alive();
	for (k = 0; k < n && ret; k++) {
		ret = !ctm_ask_families(m[k].id, &q.f, &state) && state != CTM_FAMILY_LIVES;
		is_sure |= ret && state != CTM_FAMILY_OF_STRANGER;
	}
	kvfree(m);
	return ret && is_sure;
}

/* A home that is dead or has left may come back, until an operator makes this node forget it. */
static bool is_known(u32 home)
{
	struct ctm_peer_info info;

	return !ctm_peer_by_id(home, &info);
}

/* Drop the blocks of those families that have ended. All @n have the same home node. */
static void check_families(struct ctm_bw_family *q, const u64 *family, unsigned int n)
{
	u32 home = ctm_home_of(family[0]);
	u8 state[BATCH] = {};		/* CTM_FAMILY_UNKNOWN */
	unsigned int i;

	q->count = cpu_to_le32(n);
	for (i = 0; i < n; i++)
		q->gpid[i] = cpu_to_le64(family[i]);
	if (ctm_ask_families(home, q, state) && is_known(home))
		return;
	for (i = 0; i < n; i++)
		if (state[i] == CTM_FAMILY_ENDED ||
		    (state[i] == CTM_FAMILY_UNKNOWN && family_is_gone(family[i])))
			ctm_family_drop(family[i]);
}

static void drop_ended_families(void)
{
	struct ctm_bw_family *q;
	unsigned int n, i, same;
	u64 *some, after = 0;

	some = kmalloc_array(BATCH, sizeof(*some), GFP_KERNEL);
	q = kzalloc(struct_size(q, gpid, BATCH), GFP_KERNEL);
	while (some && q && !kthread_should_stop() && (n = ctm_families_here(some, BATCH, after))) {
		for (i = 0; i < n; i += same) {
			for (same = 1; i + same < n; same++)
				if (ctm_home_of(some[i + same]) != ctm_home_of(some[i]))
					break;
			check_families(q, some + i, same);
		}
		after = some[n - 1];
	}
	kfree(q);
	kfree(some);
}

/* ---- the thread ---- */

static int repair_thread(void *arg)
{
	unsigned long due = jiffies + ROUND_IDLE, again = ROUND_AGAIN;

	while (!kthread_should_stop()) {
		bool empty = ctm_index_empty();
		long until = empty ? LOOK_EMPTY : LOOK;

		if (time_before(due, jiffies + until))
			until = max_t(long, due - jiffies, 1);
		/* Pairs with ctm_keep_wake(): we see the first block, or its writer sees idle. */
		smp_store_mb(keep.idle, empty);
		wait_event_interruptible_timeout(keep.wait,
						 stopped_or_kicked() ||
						 (empty && !ctm_index_empty()), until);
		if (atomic_xchg(&keep.kicked, 0)) {
			due = jiffies + ROUND_SOON;
			again = ROUND_AGAIN;
		}
		ctm_index_sync();
		ctm_tombstones_sweep();
		if (!ctm_node_is_up() || ctm_index_empty()) {
			WRITE_ONCE(keep.under, 0);
			WRITE_ONCE(keep.checked, atomic_read(&keep.kicks));
			if (time_after_eq(jiffies, due))
				due = jiffies + ROUND_IDLE;
			continue;
		}
		drop_ended_families();
		if (time_before(jiffies, due))
			continue;
		if (!run_round())
			again = ROUND_IDLE;
		due = jiffies + again;
		again = min_t(unsigned long, 2 * again, ROUND_IDLE);
	}
	return 0;
}

void ctm_keep_kick(void)
{
	atomic_inc(&keep.kicks);
	atomic_set(&keep.kicked, 1);
	wake_up(&keep.wait);
}

void ctm_keep_wake(void)
{
	smp_mb();		/* order blocks_n before idle; pairs with repair_thread() */
	if (READ_ONCE(keep.idle))
		wake_up(&keep.wait);
}

static void on_peer_change(u32 id, enum ctm_peer_state state, u64 boot)
{
	ctm_keep_kick();
}

void ctm_keep_status(struct ctm_bw_status *s)
{
	/* An operator takes 0 as leave to stop the next node. Pairs with run_round(). */
	bool unsure = smp_load_acquire(&keep.checked) != atomic_read(&keep.kicks);

	s->under = cpu_to_le64(READ_ONCE(keep.under) ?: unsure && !ctm_index_empty());
	s->copied = cpu_to_le64(READ_ONCE(keep.copied));
	s->dropped = cpu_to_le64(READ_ONCE(keep.dropped));
}

int ctm_keep_init(void)
{
	keep.thread = kthread_run(repair_thread, NULL, "ctm_blocks");
	if (IS_ERR(keep.thread))
		return PTR_ERR(keep.thread);
	ctm_node_on_peer_change(on_peer_change);
	return 0;
}

/* The network is already down, so the thread is not waiting for a peer. */
void ctm_keep_exit(void)
{
	kthread_stop(keep.thread);
}
