// SPDX-License-Identifier: GPL-2.0
/*
 * The registry of the processes that run on this node or have it as their home.
 *
 * registry_lock protects the list of entries and insertion into the hash table. Lookups use RCU.
 * Entries are reference counted, and the registry holds one reference until ctm_process_forget().
 *
 * Processes that run here are also in by_cgroup, where the tick hook finds the process of the task
 * that it interrupted. hosted_lock, nested inside ctm_process.lock, protects changes to that table.
 */
#include <linux/cgroup.h>
#include <linux/cred.h>
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/hashtable.h>
#include <linux/mm.h>
#include <linux/nsproxy.h>
#include <linux/sched/signal.h>
#include <linux/sched/task.h>
#include <linux/slab.h>
#include <linux/uidgid.h>

#include "base/tally.h"
#include "compat/compat.h"
#include "net/peers.h"
#include "process/capsule.h"
#include "process/gpid.h"
#include "process/origin.h"
#include "process/permit.h"
#include "process/pids.h"
#include "process/registry.h"
#include "process/timeouts.h"

static const struct rhashtable_params by_gpid = {
	.key_len = sizeof(u64),
	.key_offset = offsetof(struct ctm_process, gpid),
	.head_offset = offsetof(struct ctm_process, node),
	.automatic_shrinking = true,
};

static struct rhashtable registry;
static LIST_HEAD(registry_list);
static unsigned int registry_count;
static DEFINE_MUTEX(registry_lock);
static DEFINE_HASHTABLE(by_cgroup, 12);
static DEFINE_SPINLOCK(hosted_lock);
static const struct ctm_process_ops *process_ops;	/* set once, at module load */

/* ---- references ---- */

void ctm_process_get(struct ctm_process *p)
{
	kref_get(&p->ref);
}

static void release_process(struct kref *ref)
{
	struct ctm_process *p = container_of(ref, struct ctm_process, ref);

	process_ops->free(p);
	ctm_temporary_close(p);
	kvfree(p->applied);
	kfree_rcu(rcu_dereference_protected(p->devices, true), rcu);
	ctm_job_inodes_put(rcu_dereference_protected(p->inodes, true));
	kfree(p->dirty_sample);
	ctm_pids_forget(p);
	kfree_rcu(p, rcu);
}

void ctm_process_put(struct ctm_process *p)
{
	if (p)
		kref_put(&p->ref, release_process);
}

struct ctm_process *ctm_process_peek(u64 gpid)
{
	return rhashtable_lookup(&registry, &gpid, by_gpid);
}

struct ctm_process *ctm_process_find(u64 gpid)
{
	struct ctm_process *p;

	rcu_read_lock();
	p = ctm_process_peek(gpid);
	if (p && !kref_get_unless_zero(&p->ref))
		p = NULL;
	rcu_read_unlock();
	return p;
}

struct ctm_process *ctm_process_eldest(struct ctm_process *p)
{
	return p->family == p->gpid ? p : rhashtable_lookup(&registry, &p->family, by_gpid) ?: p;
}

bool ctm_process_lives(u64 gpid, u32 uid)
{
	const struct ctm_process *p;
	bool ret;

	rcu_read_lock();
	p = ctm_process_peek(gpid);
	ret = p && READ_ONCE(p->uid) == uid && READ_ONCE(p->state) != CTM_STATE_ENDED;
	rcu_read_unlock();
	return ret;
}

struct ctm_process *ctm_process_in_cgroup(const struct cgroup *cgrp)
{
	struct ctm_process *p;

	hash_for_each_possible_rcu(by_cgroup, p, hosted, (unsigned long)cgrp)
		if (READ_ONCE(p->cgrp) == cgrp)
			return p;
	return NULL;
}

struct ctm_process *ctm_process_in_pid_ns(const struct pid_namespace *ns)
{
	struct ctm_process *p;
	int bucket;

	hash_for_each_rcu(by_cgroup, bucket, p, hosted)
		if (READ_ONCE(p->pid_ns) == ns)
			return p;
	return NULL;
}

struct ctm_process *ctm_process_under(struct task_struct *t)
{
	return ctm_process_in_cgroup(task_dfl_cgroup(t));
}

struct ctm_process *ctm_process_of_task(struct task_struct *t)
{
	struct ctm_process *p;

	rcu_read_lock();
	p = ctm_process_under(t);
	if (p && !kref_get_unless_zero(&p->ref))
		p = NULL;
	rcu_read_unlock();
	return p;
}

bool ctm_current_is_guest(void)
{
	const struct ctm_process *p;
	bool ret;

	rcu_read_lock();
	p = ctm_process_under(current);
	ret = p && !ctm_process_is_home(p);
	rcu_read_unlock();
	return ret;
}

bool ctm_process_can_restart(const struct ctm_process *p)
{
	return ctm_process_is_protected(p) && !ctm_process_is_home(p) &&
	       !READ_ONCE(p->last_child) &&
	       !(READ_ONCE(p->protection.flags) & CTM_PROTECTION_FORKED);
}

void ctm_process_harmed(struct ctm_process *p)
{
	struct task_struct *leader;

	ctm_process_add_flags(p, CTM_ADOPT_FILE_LOSS);
	if (!ctm_process_can_restart(p) || !READ_ONCE(p->protection.saved_ns))
		return;
	WRITE_ONCE(p->end_wanted, CTM_END_HOST_LOST);
	leader = ctm_process_leader(p);
	if (leader) {
		send_sig(SIGKILL, leader, 1);	/* the keeper then kills the other members */
		put_task_struct(leader);
	}
}

/* ---- entering and leaving the registry ---- */

static struct ctm_process *alloc_process(u64 gpid, u64 family, gfp_t gfp)
{
	struct ctm_process *p = kzalloc(sizeof(*p), gfp);

	if (!p)
		return NULL;
	kref_init(&p->ref);
	p->gpid = gpid;
	p->family = family ?: gpid;
	p->made_at = jiffies;
	p->host = ctm_node_id();
	ctm_life_start(&p->life, 0, 0);
	p->state = CTM_STATE_RUNNING;
	ctm_permit_stamp(p);
	spin_lock_init(&p->lock);
	spin_lock_init(&p->temporaries.lock);
	INIT_LIST_HEAD(&p->changes.files);
	mutex_init(&p->op_lock);
	mutex_init(&p->examine_lock);
	mutex_init(&p->freeze_lock);
	mutex_init(&p->fork_lock);
	mutex_init(&p->signal_lock);
	mutex_init(&p->wait_lock);
	init_waitqueue_head(&p->wait);
	INIT_LIST_HEAD(&p->all);
	INIT_LIST_HEAD(&p->unsaved);
	process_ops->init(p);
	return p;
}

/* Return true if @p was registered. The caller then owns the registry's reference. */
static bool remove_entry(struct ctm_process *p)
{
	lockdep_assert_held(&registry_lock);
	if (list_empty(&p->all))
		return false;
	rhashtable_remove_fast(&registry, &p->node, by_gpid);
	list_del_init(&p->all);
	registry_count--;
	return true;
}

/* Insert @p and take the registry's reference. */
static int insert_entry(struct ctm_process *p)
{
	int err = -EUSERS;

	lockdep_assert_held(&registry_lock);
	if (registry_count < CTM_PROCESSES_MAX)
		err = rhashtable_lookup_insert_fast(&registry, &p->node, by_gpid);
	if (err)
		return err;
	list_add_tail(&p->all, &registry_list);
	registry_count++;
	ctm_process_get(p);
	return 0;
}

bool ctm_process_goes_first(const struct ctm_process *a, const struct ctm_process *b)
{
	return a->taken == b->taken ? time_before(a->ended_at, b->ended_at) : a->taken;
}

static bool is_only_record(const struct ctm_process *p)
{
	return p->ended && !ctm_pids_lingering(p);
}

/*
 * Remove the most expendable exit record of the user who has the most. Return it with its
 * reference, or return NULL.
 */
static struct ctm_process *take_oldest_record(void)
{
	struct ctm_process *p, *old = NULL;
	struct ctm_tally records = {};
	unsigned int most;

	lockdep_assert_held(&registry_lock);
	list_for_each_entry(p, &registry_list, all)
		*ctm_tally_of(&records, p->uid) += is_only_record(p);
	most = ctm_tally_max(&records);
	list_for_each_entry(p, &registry_list, all)
		if (is_only_record(p) && *ctm_tally_of(&records, p->uid) == most &&
		    (!old || ctm_process_goes_first(p, old)))
			old = p;
	return old && remove_entry(old) ? old : NULL;
}

/* Register a new entry and return it. On error, free it and return an ERR_PTR(). */
static struct ctm_process *register_process(struct ctm_process *p)
{
	struct ctm_process *old = NULL;
	int err;

	mutex_lock(&registry_lock);
	err = insert_entry(p);
	/* Exit records must not prevent new processes from starting. */
	if (err == -EUSERS) {
		old = take_oldest_record();
		if (old)
			process_ops->forget(old);
		err = old ? insert_entry(p) : err;
	}
	mutex_unlock(&registry_lock);
	ctm_process_put(old);
	if (!err)
		return p;
	kfree(p);
	return ERR_PTR(err);
}

struct ctm_process *ctm_process_new(u64 gpid, u64 family)
{
	struct ctm_process *p;
	int err;

	if (!ctm_node_is_up())
		return ERR_PTR(-ENETDOWN);
	if (!gpid) {
		u32 seq;

		err = ctm_sequence_next(&seq);
		if (err)
			return ERR_PTR(err);
		gpid = CTM_GPID(ctm_node_id(), seq);
	}
	p = alloc_process(gpid, family, GFP_KERNEL_ACCOUNT);
	return p ? register_process(p) : ERR_PTR(-ENOMEM);
}

struct ctm_process *ctm_process_new_child(u64 gpid, struct ctm_process *parent, u32 node, u64 boot)
{
	/* Not accounted: memory.high would make the caller sleep under a lock of all forks. */
	struct ctm_process *p = alloc_process(gpid, parent->family, GFP_KERNEL);

	if (!p)
		return ERR_PTR(-ENOMEM);
	p->parent = parent->gpid;
	p->forking = true;
	p->fork_node = node;
	p->fork_boot = boot;
	spin_lock(&parent->lock);
	p->uid = parent->uid;
	p->confinement = parent->confinement;
	memcpy(p->comm, parent->comm, sizeof(p->comm));
	spin_unlock(&parent->lock);
	return register_process(p);
}

struct ctm_process *ctm_process_recall(const struct ctm_entry *e,
				       void (*fill)(struct ctm_process *p,
						    const struct ctm_entry *e))
{
	struct ctm_process *p = alloc_process(e->gpid, e->family, GFP_KERNEL_ACCOUNT);

	if (!p)
		return ERR_PTR(-ENOMEM);
	fill(p, e);
	return register_process(p);
}

void ctm_process_forget(struct ctm_process *p)
{
	bool was;

	mutex_lock(&registry_lock);
	was = remove_entry(p);
	if (was)
		process_ops->forget(p);
	mutex_unlock(&registry_lock);
	if (was)
		ctm_process_put(p);
}

/* Put @new in the place of @old, so that a lookup finds one of them. The caller must put @old. */
static void swap_entry(struct ctm_process *old, struct ctm_process *new)
{
	lockdep_assert_held(&registry_lock);
	WARN_ON(rhashtable_replace_fast(&registry, &old->node, &new->node, by_gpid));
	list_del_init(&old->all);
	list_add_tail(&new->all, &registry_list);
	ctm_process_get(new);
	ctm_temporary_move(new, old);
}

/* Other jobs must not miss @p while it is being restored. */
static void take_over_pids(struct ctm_process *p, const struct ctm_process *old)
{
	p->pids = old->pids;
	p->leader_pid = READ_ONCE(old->leader_pid);
	p->uid = READ_ONCE(old->uid);
}

struct ctm_process *ctm_process_replace(u64 gpid, struct ctm_process *old)
{
	struct ctm_process *p = alloc_process(gpid, 0, GFP_KERNEL_ACCOUNT);
	int err = 0;
	bool was;

	if (!p)
		return ERR_PTR(-ENOMEM);
	p->forking = true;
	mutex_lock(&registry_lock);
	was = old && !list_empty(&old->all) &&
	      (READ_ONCE(old->ended) || ctm_process_is_parked(old));
	if (was) {
		p->replaced = old;
		if (!READ_ONCE(old->ended) || ctm_process_is_stopped(old))
			take_over_pids(p, old);
		p->recorded = READ_ONCE(old->recorded);
		swap_entry(old, p);
	} else {
		err = insert_entry(p);
	}
	mutex_unlock(&registry_lock);
	if (was)
		ctm_process_put(old);
	if (!err)
		return p;
	kfree(p);
	return ERR_PTR(err);
}

void ctm_process_put_back(struct ctm_process *p, struct ctm_process *old)
{
	bool was;

	mutex_lock(&registry_lock);
	was = !list_empty(&p->all);
	if (was && old)
		swap_entry(p, old);
	else
		remove_entry(p);
	mutex_unlock(&registry_lock);
	wake_up_all(&p->wait);		/* its waiters go back to @old */
	if (was)
		ctm_process_put(p);
}

/* ---- hosting a process ---- */

void ctm_process_host(struct ctm_process *p, struct pid *leader, struct ctm_capsule *c,
		      struct ctm_keeper *keeper)
{
	struct task_struct *t;
	struct nsproxy ns;

	rcu_read_lock();
	t = pid_task(leader, PIDTYPE_PID);
	if (t && ctm_ns_of(t, &ns)) {
		WRITE_ONCE(p->uts_ns, ns.uts_ns);
		WRITE_ONCE(p->time_ns, ns.time_ns);
	}
	rcu_read_unlock();
	spin_lock(&p->lock);
	p->leader = get_pid(leader);
	p->cgrp = c->cgrp;
	p->freeze_file = c->freeze;
	p->budget_file = c->budget;
	p->budget_hits = 0;
	c->cgrp = NULL;
	c->freeze = NULL;
	c->budget = NULL;
	p->freezers = 0;
	p->half_frozen = false;
	p->frozen = false;
	p->held = false;
	p->keeper = keeper;
	p->committed = false;
	p->copy_end = 0;
	/* A process that has used its home's disk may bring open files, which it writes unseen. */
	if (p->restarting || p->flags & CTM_ADOPT_USED_DISK)
		p->synced = false;
	p->unsynced_by = 0;
	p->loss_unknown = false;
	p->host_stops = false;
	p->outdated = false;
	p->exit_told = false;
	p->end_announced = false;
	p->mapped_nfs = false;
	p->landlock_used = false;
	p->landlock_used_by_admin = false;
	p->host = ctm_node_id();
	p->state = CTM_STATE_RUNNING;
	p->host_boot = 0;
	p->unconfirmed = false;
	if (p->restarting)
		p->protection.restarted_ns = ktime_get_real_ns();
	p->restarting = false;
	atomic64_set(&p->charged_ns, 0);
	p->seen_ns = 0;
	p->cpu = 0;
	p->running = 0;
	p->here_since = ktime_get_ns();
	WRITE_ONCE(p->here, true);
	spin_lock(&hosted_lock);
	hash_add_rcu(by_cgroup, &p->hosted, (unsigned long)p->cgrp);
	spin_unlock(&hosted_lock);
	spin_unlock(&p->lock);
}

void ctm_process_unhost(struct ctm_process *p)
{
	struct pid *leader;
	struct cgroup *cgrp;
	struct file *freeze, *budget;
	bool was;

	lockdep_assert_held(&p->op_lock);
	if (current->nsproxy)		/* NULL: the keeper is exiting, and the capsule with it */
		ctm_process_bar(p, false);
	p->barred[0] = 0;
	/* Users of leader and cgrp hold p->op_lock, registry_lock or p->lock. */
	mutex_lock(&registry_lock);
	spin_lock(&p->lock);
	was = p->here;
	process_ops->unhost(p);
	leader = p->leader;
	cgrp = p->cgrp;
	freeze = p->freeze_file;
	budget = p->budget_file;
	WRITE_ONCE(p->here, false);
	WRITE_ONCE(p->as_saved, false);
	WRITE_ONCE(p->detained, false);
	WRITE_ONCE(p->saving, CTM_SAVING_NONE);
	WRITE_ONCE(p->awaits, 0);
	p->leader = NULL;
	if (was) {
		/*
		 * The process may return and be added again while a tick still examines this entry.
		 * That tick then misses the rest of the bucket.
		 */
		spin_lock(&hosted_lock);
		hash_del_rcu(&p->hosted);
		spin_unlock(&hosted_lock);
	}
	WRITE_ONCE(p->cgrp, NULL);
	p->freeze_file = NULL;
	p->budget_file = NULL;
	p->keeper = NULL;
	spin_unlock(&p->lock);
	mutex_unlock(&registry_lock);
	if (!was)
		return;
	ctm_waits_free(p->waits);
	p->waits = NULL;
	put_pid(leader);
	cgroup_put(cgrp);
	fput(freeze);
	if (budget)
		fput(budget);
}

struct task_struct *ctm_thread_of(struct task_struct *main)
{
	struct task_struct *t;

	if (main->exit_state)
		for_each_thread(main, t)
			if (!(t->flags & PF_EXITING) && !t->exit_state)
				return t;
	return main;
}

struct task_struct *ctm_process_leader(struct ctm_process *p)
{
	struct task_struct *t = NULL;

	spin_lock(&p->lock);
	rcu_read_lock();
	if (p->here)
		t = pid_task(p->leader, PIDTYPE_PID);
	if (t)
		t = get_task_struct(ctm_thread_of(t));
	rcu_read_unlock();
	spin_unlock(&p->lock);
	return t;
}

void ctm_process_refresh(struct ctm_process *p)
{
	struct task_struct *leader = ctm_process_leader(p);

	if (!leader)
		return;
	spin_lock(&p->lock);
	p->uid = from_kuid(&init_user_ns, task_uid(leader));
	p->gid = from_kgid(&init_user_ns, task_cred_xxx(leader, gid));
	/* A leader that can change its group may be halfway through dropping root. */
	if (!p->confinement.uid && !cap_raised(task_cred_xxx(leader, cap_permitted), CAP_SETGID)) {
		p->confinement.uid = p->uid;
		p->confinement.gid = p->gid;
	}
	rcu_read_lock();
	if (pid_alive(leader))
		get_task_comm(p->comm, leader->group_leader);
	rcu_read_unlock();
	spin_unlock(&p->lock);
	put_task_struct(leader);
}

struct relatives {
	u64 family;
	bool live;
};

static bool look_for_relatives(struct ctm_process *p, void *arg)
{
	struct relatives *r = arg;

	r->live = p->family == r->family && !p->ended && !p->forking && ctm_process_is_home(p);
	return !r->live;
}

enum ctm_family ctm_process_family(u64 family)
{
	struct ctm_process *p = ctm_process_find(family);
	enum ctm_family ret = CTM_FAMILY_UNKNOWN;
	struct relatives r = { .family = family };

	if (p)
		ret = READ_ONCE(p->ended) || READ_ONCE(p->state) == CTM_STATE_ENDED ?
			CTM_FAMILY_ENDED : CTM_FAMILY_LIVES;
	/* With run --linger, children may outlive the process and its exit record. */
	if (ret != CTM_FAMILY_LIVES && (!p || p->flags & CTM_ADOPT_LINGER)) {
		ctm_process_each(look_for_relatives, &r);
		if (r.live)
			ret = CTM_FAMILY_LIVES;
	}
	ctm_process_put(p);
	return ret;
}

bool ctm_process_is_being_saved(const struct ctm_process *p)
{
	bool ret;

	rcu_read_lock();
	ret = READ_ONCE(p->saving) &&
	      pid_task(find_pid_ns(READ_ONCE(p->saver), &init_pid_ns), PIDTYPE_TGID);
	rcu_read_unlock();
	return ret;
}

bool ctm_process_host_gone(const struct ctm_process *p, bool rebooted)
{
	struct ctm_peer_info host;

	if (!ctm_process_is_home(p) || READ_ONCE(p->here) || !p->host_boot || p->forking)
		return false;
	if (ctm_peer_by_id(p->host, &host))
		return !rebooted;
	if (host.boot != p->host_boot)
		return true;
	return !rebooted && (host.state == CTM_PEER_DEAD || host.state == CTM_PEER_LEFT);
}

/* ---- iteration ---- */

void ctm_process_each(bool (*fn)(struct ctm_process *p, void *arg), void *arg)
{
	struct ctm_process *p;

	mutex_lock(&registry_lock);
	list_for_each_entry(p, &registry_list, all)
		if (!fn(p, arg))
			break;
	mutex_unlock(&registry_lock);
}

struct collection {
	bool (*want)(struct ctm_process *p, void *arg);
	void *arg;
	struct ctm_process **v;
	unsigned int n, room, wanted;
};

static bool collect(struct ctm_process *p, void *arg)
{
	struct collection *c = arg;

	if (!c->want(p, c->arg))
		return true;
	c->wanted++;
	if (c->n < c->room) {
		ctm_process_get(p);
		c->v[c->n++] = p;
	}
	return true;
}

unsigned int ctm_process_collect(bool (*want)(struct ctm_process *p, void *arg), void *arg,
				 struct ctm_process ***v)
{
	struct collection c = { .want = want, .arg = arg };
	unsigned int room = 256;

	for (;;) {
		c.v = kvmalloc_array(room, sizeof(*c.v), GFP_KERNEL | __GFP_NOFAIL);
		c.room = room;
		c.n = 0;
		c.wanted = 0;
		ctm_process_each(collect, &c);
		if (c.wanted == c.n)
			break;
		room = c.wanted + 64;	/* leave room for entries added meanwhile */
		ctm_process_collect_put(c.v, c.n);
	}
	*v = c.v;
	return c.n;
}

void ctm_process_collect_put(struct ctm_process **v, unsigned int n)
{
	while (n)
		ctm_process_put(v[--n]);
	kvfree(v);
}

void ctm_process_each_here(bool (*fn)(struct ctm_process *p, void *arg), void *arg)
{
	struct ctm_process *p;

	mutex_lock(&registry_lock);
	list_for_each_entry(p, &registry_list, all)
		if (READ_ONCE(p->here) && !fn(p, arg))
			break;
	mutex_unlock(&registry_lock);
}

unsigned int ctm_process_count_here(void)
{
	struct ctm_process *p;
	unsigned int n = 0;

	mutex_lock(&registry_lock);
	list_for_each_entry(p, &registry_list, all)
		n += READ_ONCE(p->here) || p->limbo;
	mutex_unlock(&registry_lock);
	return n;
}

/* ---- module init and exit ---- */

struct ctm_process *ctm_process_first(void)
{
	struct ctm_process *p;

	mutex_lock(&registry_lock);
	p = list_first_entry_or_null(&registry_list, struct ctm_process, all);
	if (p)
		ctm_process_get(p);
	mutex_unlock(&registry_lock);
	return p;
}

int ctm_registry_init(const struct ctm_process_ops *ops)
{
	process_ops = ops;
	return rhashtable_init(&registry, &by_gpid);
}

void ctm_registry_exit(void)
{
	rcu_barrier();			/* for kfree_rcu() and the rhashtable's callbacks */
	rhashtable_destroy(&registry);
}
