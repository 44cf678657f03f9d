// SPDX-License-Identifier: GPL-2.0
/*
 * TTL expiry: destroys processes whose time to live (TTL) or lease has run out.
 *
 * p->lock protects p->life (core/ttl.h). Updating it requires a walk over the process's tasks, so
 * that happens only when a decision depends on it: before a hop, and when the tick shows that part
 * of the lease may be used up. The tick handler only compares the CPU time with p->lease_due and
 * queues p->reap. CTM_EXPIRING stays set until that work has run, so the work is never queued twice
 * and holds exactly one reference to the process.
 *
 * The same work checks whether the process has hit the pids.max of its capsule
 * (lifecycle/budget.c), and reports the first hit.
 */
#include <linux/delay.h>
#include <linux/cgroup.h>
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/sched/signal.h>
#include <linux/slab.h>
#include <linux/workqueue.h>

#include "lifecycle/ttl.h"
#include "net/peers.h"
#include "process/capsule.h"
#include "process/deadline.h"
#include "process/format.h"
#include "process/freeze.h"
#include "process/route.h"
#include "sched/tick.h"

#define LOCK_MS		10000
#define KILL_MS		10000
#define CHECK_MS	1000
#define NS_PER_MS	1000000ull
#define BUDGET_LOOK	(500 * NS_PER_MS)
#define BUDGET_TEXT	"its budget of processes on this node is used up: fork fails (EAGAIN)"

static struct workqueue_struct *workers;

/* ---- measuring progress ---- */

#ifdef CONFIG_TASK_XACCT
/*
 * Count the bytes that all tasks in the capsule have passed to write(2) and similar calls. The
 * counts of exited tasks are included in those of their parents.
 */
static u64 count_output(struct ctm_process *p)
{
	struct task_struct *g, *t;
	struct cgroup *cgrp;
	u64 bytes = 0;

	spin_lock(&p->lock);
	cgrp = p->here ? p->cgrp : NULL;	/* may be freed, so only compare the pointer */
	spin_unlock(&p->lock);
	if (!cgrp)
		return 0;
	rcu_read_lock();
	for_each_process(g) {
		if (task_dfl_cgroup(g) != cgrp)
			continue;
		bytes += g->signal->ioac.wchar;
		for_each_thread(g, t)
			bytes += t->ioac.wchar;
	}
	rcu_read_unlock();
	return bytes;
}
#else
static u64 count_output(struct ctm_process *p)
{
	return 0;
}
#endif

/* Update p->life with the current CPU time and output. Returns false if the lease has expired. */
static bool update_life(struct ctm_process *p)
{
	u64 output = count_output(p), cpu = atomic64_read(&p->charged_ns);
	bool good;

	spin_lock(&p->lock);
	good = ctm_life_look(&p->life, cpu, output);
	spin_unlock(&p->lock);
	return good;
}

/* Schedule the next check: when the lease is due, or after BUDGET_LOOK of CPU time if sooner. */
static void arm_check(struct ctm_process *p)
{
	u64 due, next = atomic64_read(&p->charged_ns) + BUDGET_LOOK;

	spin_lock(&p->lock);
	due = ctm_life_due(&p->life);
	WRITE_ONCE(p->lease_due, due && due < next ? due : next);
	spin_unlock(&p->lock);
}

void ctm_expiry_look(struct ctm_process *p, struct ctm_life *out)
{
	update_life(p);
	spin_lock(&p->lock);
	*out = p->life;
	spin_unlock(&p->lock);
}

/* ---- the process budget ---- */

/* The program has already seen EAGAIN. Tell the operator too, but only once. */
static void check_budget(struct ctm_process *p)
{
	u64 hits = ctm_expiry_budget_hits(p);
	char home[CTM_NAME_MAX];
	bool first;

	spin_lock(&p->lock);
	first = hits && !p->budget_hits;
	p->budget_hits = hits;
	spin_unlock(&p->lock);
	if (!first)
		return;
	ctm_peer_name(ctm_home_of(p->gpid), home);
	pr_warn("continuum: process %s.%u: " BUDGET_TEXT "\n", home, CTM_GPID_SEQ(p->gpid));
	ctm_event_process(CTM_NL_EV_PROCESS_BUDGET, p->gpid, ctm_node_id(), BUDGET_TEXT);
}

/* ---- expiry ---- */

static const char *end_text(enum ctm_end why)
{
	return why == CTM_END_TTL ? "its time to live is over" :
	       why == CTM_END_LEASE ? "its lease is over" :
	       "its home restarts it from its checkpoint";
}

/*
 * Wait a limited time for any operation in progress. If the process leaves this node, its limits
 * go with it and it is not killed here. An operation that takes longer sees the process die, as
 * after an OOM kill.
 */
static void kill_expired(struct ctm_process *p, enum ctm_end why)
{
	char home[CTM_NAME_MAX];
	bool here, locked = ctm_op_lock(p, LOCK_MS);

	spin_lock(&p->lock);
	here = p->here && !p->committed;
	if (here)
		p->end_why = why;
	spin_unlock(&p->lock);
	if (here) {
		ctm_peer_name(ctm_home_of(p->gpid), home);
		pr_info("continuum: process %s.%u: destroyed: %s\n", home, CTM_GPID_SEQ(p->gpid),
			end_text(why));
		if (why != CTM_END_HOST_LOST)
			ctm_count(CTM_CNT_REAPED);
		if (ctm_kill_copy(p, KILL_MS))
			pr_warn("continuum: process %s.%u: some tasks did not exit after SIGKILL\n",
				home,
				CTM_GPID_SEQ(p->gpid));
	}
	if (locked)
		mutex_unlock(&p->op_lock);
}

/* In an outage, the member that would write is blocked, and others may spin while they wait. */
static bool awaits_home(struct ctm_process *p)
{
	u32 home = ctm_home_of(p->gpid), pid = 1;
	struct ctm_pid_answer answer;
	size_t len = sizeof(answer);
	struct ctm_peer_info peer;
	int err;

	if (ctm_process_is_home(p) || ctm_peer_by_id(home, &peer) ||
	    peer.age_ms / MSEC_PER_SEC >= ctm_home_timeout())
		return false;
	if (READ_ONCE(p->awaits) || peer.state != CTM_PEER_ALIVE)
		return true;
	/* The outage may have just begun. Any call shows that. */
	err = ctm_rpc(home, CTM_RPC_PID, &pid, sizeof(pid), &answer, &len, CTM_ROUTE_MS);
	return err && err != -EOPNOTSUPP;
}

/* Calls go on only some time after an outage, so a whole lease follows it. */
static bool lease_has_expired(struct ctm_process *p)
{
	bool was_paused = p->lease_paused;

	if (!READ_ONCE(p->life.lease) || update_life(p))
		return false;
	p->lease_paused = awaits_home(p);
	if (update_life(p))
		return false;
	if (!p->lease_paused && !was_paused)
		return true;
	spin_lock(&p->lock);
	ctm_life_set_lease(&p->life, p->life.lease);
	spin_unlock(&p->lock);
	return false;
}

void ctm_expiry_work(struct work_struct *work)
{
	struct ctm_process *p = container_of(work, struct ctm_process, reap);
	enum ctm_end why = READ_ONCE(p->end_wanted);

	check_budget(p);
	if (!why && lease_has_expired(p))
		why = CTM_END_LEASE;
	why = why ?: READ_ONCE(p->end_wanted);	/* that check may have taken long */
	if (why)
		kill_expired(p, why);
	if (!why || READ_ONCE(p->here))		/* a process in limbo was not killed */
		arm_check(p);
	clear_bit(CTM_EXPIRING, &p->reaping);
	ctm_process_put(p);
}

/* Runs in hard interrupt context. */
static void on_tick(struct ctm_process *p)
{
	u64 due = READ_ONCE(p->lease_due);

	if (likely(!due) || atomic64_read(&p->charged_ns) < due)
		return;
	if (test_and_set_bit(CTM_EXPIRING, &p->reaping))
		return;
	if (!kref_get_unless_zero(&p->ref))
		return;
	WRITE_ONCE(p->lease_due, 0);
	queue_work(workers, &p->reap);
}

/* ---- entry points ---- */

void ctm_expiry_adopted(struct ctm_process *p, u32 ttl, u32 lease_ms)
{
	spin_lock(&p->lock);
	ctm_life_start(&p->life, ttl, lease_ms * NS_PER_MS);
	p->end_why = 0;
	spin_unlock(&p->lock);
	arm_check(p);
}

void ctm_expiry_arrived(struct ctm_process *p)
{
	u64 output = count_output(p);	/* do not count the restorer's output */

	spin_lock(&p->lock);
	p->life.cpu = 0;
	p->life.output = output;
	p->end_why = 0;
	p->end_wanted = 0;
	spin_unlock(&p->lock);
	arm_check(p);
}

int ctm_expiry_hop(struct ctm_process *p)
{
	u32 ttl;

	update_life(p);
	spin_lock(&p->lock);
	ttl = p->life.ttl;
	spin_unlock(&p->lock);
	if (ttl)
		return 0;
	if (test_and_set_bit(CTM_EXPIRING, &p->reaping))
		return -ETIME;		/* a check is running; the next hop tries again */
	ctm_process_get(p);
	WRITE_ONCE(p->end_wanted, CTM_END_TTL);
	queue_work(workers, &p->reap);
	return -ETIME;
}

void ctm_expiry_undo(struct ctm_process *p)
{
	unsigned long until = jiffies + msecs_to_jiffies(CHECK_MS);

	WRITE_ONCE(p->end_wanted, CTM_END_HOST_LOST);
	while (test_and_set_bit(CTM_EXPIRING, &p->reaping)) {
		if (time_after(jiffies, until))
			return;		/* that check is killing it, or the next one does */
		msleep(20);
	}
	ctm_process_get(p);
	queue_work(workers, &p->reap);
}

int ctm_worked(struct ctm_worked *arg)
{
	struct ctm_process *p = ctm_process_of_task(current);

	if (!p)
		return -ESRCH;
	update_life(p);			/* account for past usage before the renewal */
	spin_lock(&p->lock);
	ctm_life_worked(&p->life);
	arg->ttl = p->life.ttl;
	spin_unlock(&p->lock);
	ctm_process_put(p);
	return 0;
}

void ctm_expiry_set_ttl(struct ctm_process *p, u32 ttl)
{
	spin_lock(&p->lock);
	ctm_life_set_ttl(&p->life, ttl);
	spin_unlock(&p->lock);
}

void ctm_expiry_set_lease(struct ctm_process *p, u32 lease_ms)
{
	update_life(p);
	spin_lock(&p->lock);
	ctm_life_set_lease(&p->life, lease_ms * NS_PER_MS);
	spin_unlock(&p->lock);
	arm_check(p);
}

/* ---- init and exit ---- */

int ctm_expiry_init(void)
{
	workers = alloc_workqueue("ctm_ttl", WQ_UNBOUND, 0);
	if (!workers)
		return -ENOMEM;
	ctm_tick_register(CTM_TICK_LEASE, on_tick);
	return 0;
}

void ctm_expiry_exit(void)
{
	ctm_tick_register(CTM_TICK_LEASE, NULL);
	destroy_workqueue(workers);
}
