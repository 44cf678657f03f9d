// SPDX-License-Identifier: GPL-2.0
/*
 * Chooses the node on which a new job starts, and makes jobs wait for a free CPU.
 *
 * This file collects the input for core/spread.c from the peer table and the registry, and records
 * the choice in the job. The job then migrates itself.
 *
 * Jobs that wait form one queue for each user and destination. Only the first of a queue polls.
 */
#include <linux/random.h>
#include <linux/sched/signal.h>
#include <linux/slab.h>

#include "base/abi.h"
#include "core/spread.h"
#include "migrate/spread.h"
#include "net/peers.h"
#include "process/recall.h"
#include "process/registry.h"
#include "sched/load.h"

#define POLL_MS		50
#define REFUSAL_TIME	(10 * HZ)	/* then a node that has refused deserves another try */

/* One call. */
struct placement {
	u64 gpid;
	struct list_head list;		/* in waiting, by @gpid */
	struct task_struct *task;
	const struct ctm_place *arg;
	u32 uid;
	u32 only;			/* the node that was named, or 0 */
	bool queue;
	bool unfit;			/* a node that accepts could never run the process */
	struct ctm_spread_node *nodes;
	u32 count;
};

/* Protects the list, and makes each choice see the earlier ones. Taken before the registry lock. */
static DEFINE_MUTEX(place_lock);
static LIST_HEAD(waiting);

static void add_node(struct placement *c, struct ctm_spread_node node)
{
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(c->arg->refused); i++)
		if (c->arg->refused[i] == node.id)
			return;
	node.cpus = max(node.cpus, 1u);
	if (!c->only || c->only == node.id)
		c->nodes[c->count++] = node;
}

/* Some calls bring a job home, so it is not sent where that is impossible if it can stay here. */
static bool would_strand(const struct placement *c, const struct ctm_abi *peer, u32 needs)
{
	return !c->only && ctm_node_accepting() &&
	       ctm_abi_may_take(peer, needs | CTM_NEEDS_FORCED, NULL);
}

static bool fits_once_upgraded(struct ctm_abi peer, u32 needs)
{
	peer.kernel = max(peer.kernel, ctm_abi_self().kernel);
	return !ctm_abi_may_send(&peer, needs, NULL);
}

/* No peer could ever run the queue, so its home does, although it accepts no processes. */
static bool has_only_home(const struct placement *c)
{
	return c->queue && c->unfit && !c->only && !c->count;
}

static int list_nodes(struct placement *c, u32 needs)
{
	struct ctm_peer_row *rows;
	struct ctm_load load;
	int i, n = ctm_peer_rows(&rows);

	if (n < 0)
		return n;
	c->count = 0;
	c->nodes = kvmalloc_array(n + 1, sizeof(*c->nodes), GFP_KERNEL);
	for (i = 0; c->nodes && i < n; i++) {
		if (rows[i].info.state != CTM_PEER_ALIVE || !rows[i].info.accepting)
			continue;
		if (ctm_abi_may_send(&rows[i].info.abi, needs, NULL))
			c->unfit |= (!c->only || c->only == rows[i].info.id) &&
				    !fits_once_upgraded(rows[i].info.abi, needs);
		else if (!would_strand(c, &rows[i].info.abi, needs))
			add_node(c, (struct ctm_spread_node){
				.id = rows[i].info.id, .cpus = rows[i].info.cpus,
				.runnable = rows[i].runnable, .age_ms = rows[i].info.age_ms,
			});
	}
	kvfree(rows);
	ctm_load_get(&load);
	/* The starts themselves keep this node busy, but not for as long as the jobs will run. */
	if (c->nodes && (ctm_node_accepting() || (has_only_home(c) && !ctm_node_draining())))
		add_node(c, (struct ctm_spread_node){
			.id = ctm_node_id(), .cpus = num_online_cpus(), .home = true,
			.runnable = c->queue ? load.runnable : load.steady,
			.age_ms = c->queue ? 0 : CTM_LOAD_STEADY_MS,
		});
	return c->nodes ? 0 : -ENOMEM;
}

/*
 * A job that sleeps must not block a queue, unless it went through a queue of the same user. A job
 * that starts jobs may be waiting for them.
 */
static bool count_job(struct ctm_process *p, void *arg)
{
	struct placement *c = arg;
	struct ctm_spread_job job;
	u32 i, node;
	bool leaving;

	if (!p->placed_on)
		return true;
	spin_lock(&p->lock);
	node = p->hops != p->placed_hops ? p->host : p->placed_on;
	leaving = p->hops == p->placed_hops && !p->ended && node != ctm_node_id();
	job = (struct ctm_spread_job){
		.placed_ms = jiffies_to_msecs(min(jiffies - p->placed_at, 3600ul * HZ)),
		.ended_ms = jiffies_to_msecs(min(jiffies - p->ended_at, 3600ul * HZ)),
		.ended = p->ended,
		.holds = !READ_ONCE(p->starts_jobs) &&
			 (!c->queue || (p->queued && p->uid == c->uid)),
	};
	spin_unlock(&p->lock);
	for (i = 0; i < c->count; i++) {
		if (c->nodes[i].id == node)
			ctm_spread_count(&c->nodes[i], &job);
		else if (c->nodes[i].home && !c->queue)
			c->nodes[i].seen += leaving;	/* its load here is about to end */
	}
	return true;
}

/*
 * A queue waits for nodes that are down, do not accept, or have yet to get the newer kernel.
 * Otherwise all of it would start or fail.
 */
static bool awaits_nodes(const struct placement *c)
{
	return c->queue && (!c->unfit || has_only_home(c)) && c->only != ctm_node_id() &&
	       !c->arg->refused[0];
}

/* Return 0 with the choice in p->placed_on, -EAGAIN if no CPU is free, or another error. */
static int choose_node(struct placement *c, struct ctm_process *p)
{
	int i, err = list_nodes(c, READ_ONCE(p->flags));
	bool all_refuse = c->queue && !c->count && !c->only && c->arg->refused[0];

	if (err)
		return err;
	p->placed_on = 0;
	ctm_process_each(count_job, c);
	i = ctm_spread_choose(c->nodes, c->count, c->queue, get_random_u32());
	if (i >= 0 || (!c->count && !all_refuse && !awaits_nodes(c))) {
		/* If a named node is unusable, the migration says why. */
		p->placed_on = i >= 0 ? c->nodes[i].id : c->only ?: ctm_node_id();
		p->placed_at = jiffies;
		p->placed_hops = p->hops;
		p->queued = c->queue;
	}
	kvfree(c->nodes);
	return p->placed_on ? 0 : all_refuse ? -ECONNREFUSED : -EAGAIN;
}

static struct placement *first_in_queue(const struct placement *like)
{
	struct placement *c;

	list_for_each_entry(c, &waiting, list)
		if (c->uid == like->uid && c->only == like->only)
			return c;
	return NULL;
}

/* A signal or a freeze makes a process ask again, which must not cost it its turn. */
static void join_queue(struct placement *c)
{
	struct placement *later;

	list_for_each_entry(later, &waiting, list)
		if (c->arg->refused[0] || (later->gpid > c->gpid && !later->arg->refused[0]))
			break;
	list_add_tail(&c->list, &later->list);
}

static int await_cpu(struct placement *c, struct ctm_process *p)
{
	unsigned long refusal_ends = jiffies + REFUSAL_TIME;
	struct placement *next;
	bool first;
	int err;

	/* A job that a node has refused keeps its turn, but not its CPU there. */
	p->placed_on = 0;
	c->gpid = p->gpid;
	join_queue(c);
	for (;;) {
		first = first_in_queue(c) == c;
		err = signal_pending(current) ? -ERESTARTSYS : first ? choose_node(c, p) : -EAGAIN;
		if (err == -EAGAIN && c->arg->refused[0] && time_after(jiffies, refusal_ends))
			err = -ETIMEDOUT;
		if (err != -EAGAIN)
			break;
		set_current_state(TASK_INTERRUPTIBLE);
		mutex_unlock(&place_lock);
		schedule_timeout(first ? msecs_to_jiffies(POLL_MS) : MAX_SCHEDULE_TIMEOUT);
		mutex_lock(&place_lock);
	}
	list_del(&c->list);
	next = first_in_queue(c);
	if (next)
		wake_up_process(next->task);
	return err;
}

static int find_node(const char *name, u32 *id)
{
	struct ctm_peer_info peer;

	if (!name[0] || !strcmp(name, "any"))
		*id = 0;
	else if (!strcmp(name, "home"))
		*id = ctm_node_id();
	else if (!ctm_peer_by_name(name, &peer))
		*id = peer.id;
	else
		return -EHOSTUNREACH;
	return 0;
}

int ctm_spread_place(struct ctm_place *arg)
{
	struct placement c = { .task = current, .arg = arg, .queue = arg->flags & CTM_PLACE_QUEUE };
	struct ctm_process *p = ctm_process_of_task(current);
	int err;

	if (!p)
		return -ESRCH;
	arg->node[CTM_NAME_MAX - 1] = 0;
	if (ctm_process_is_home(p))
		err = find_node(arg->node, &c.only);
	else		/* a drain has moved it */
		err = c.queue ? ctm_recall_try(p, "waits in a queue") : -EREMOTE;
	if (!err) {
		ctm_process_refresh(p);
		c.uid = READ_ONCE(p->uid);
		mutex_lock(&place_lock);
		err = c.queue ? await_cpu(&c, p) : choose_node(&c, p);
		arg->id = p->placed_on;
		mutex_unlock(&place_lock);
	}
	if (!err) {
		WRITE_ONCE(p->synced, true);	/* its command has not been executed yet */
		arg->at_home = arg->id == ctm_node_id();
		ctm_peer_name(arg->id, arg->node);
	}
	ctm_process_put(p);
	return err;
}
