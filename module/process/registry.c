// SPDX-License-Identifier: GPL-2.0
/*
 * process.c - the registry: which processes this node hosts or is home of
 *
 * Owns the hash table and the list of all processes.  `registry_lock` covers the
 * list and insertion; look-ups go through the hash table under RCU.  An entry
 * lives while somebody holds a reference; the registry itself holds one until
 * ctm_process_forget().
 *
 * Those that run here are in `by_cgroup` too, where a tick finds the process of the
 * task it interrupted: hosted_lock (inside ctm_process.lock) covers changes.
 */
#include <linux/cgroup.h>
#include <linux/cred.h>
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/hash.h>
#include <linux/hashtable.h>
#include <linux/idr.h>
#include <linux/mm.h>
#include <linux/module.h>
#include <linux/pid_namespace.h>
#include <linux/sched/mm.h>
#include <linux/sched/signal.h>
#include <linux/sched/task.h>
#include <linux/slab.h>
#include <linux/sort.h>
#include <linux/uidgid.h>

#include "api/netlink.h"
#include "compat/compat.h"
#include "dump/dump.h"
#include "lifecycle/keeper.h"
#include "net/transport.h"
#include "process/format.h"
#include "process/gpid.h"
#include "process/mock.h"
#include "process/registry.h"
#include "process/route.h"
#include "process/timeouts.h"
#include "remote/file.h"
#include "remote/tty.h"
#include "signal/deliver.h"

#define PROCESSES_MAX		65536u
#define EXIT_RECORD_KEPT	(3600 * HZ)
#define TAKEN_RECORD_KEPT	(60 * HZ)	/* to be looked at */
#define REPORT_KEPT		(24 * 3600 * HZ)	/* for a home that is cut off */
#define EXIT_REPORT_RETRY	(2 * HZ)
#define LIST_TIMEOUT_MS		2000
#define SETTLE_RETRY		(3 * HZ)
#define VOID_KILL_MS		10000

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
static struct delayed_work sweeper;	/* forgets old exit records */

/* ---- references ---- */

void ctm_process_get(struct ctm_process *p)
{
	kref_get(&p->ref);
}

static void release(struct kref *ref)
{
	struct ctm_process *p = container_of(ref, struct ctm_process, ref);

	ctm_rfiles_free(p);
	ctm_term_free(p);
	kvfree(p->applied);
	kfree_rcu(p, rcu);
}

void ctm_process_put(struct ctm_process *p)
{
	if (p)
		kref_put(&p->ref, release);
}

struct ctm_process *ctm_process_find(u64 gpid)
{
	struct ctm_process *p;

	rcu_read_lock();
	p = rhashtable_lookup(&registry, &gpid, by_gpid);
	if (p && !kref_get_unless_zero(&p->ref))
		p = NULL;
	rcu_read_unlock();
	return p;
}

static struct ctm_process *hosted_in(const struct cgroup *cgrp)
{
	struct ctm_process *p;

	hash_for_each_possible_rcu(by_cgroup, p, hosted, (unsigned long)cgrp)
		if (READ_ONCE(p->cgrp) == cgrp)
			return p;
	return NULL;
}

struct ctm_process *ctm_process_under(struct task_struct *t)
{
	return hosted_in(task_dfl_cgroup(t));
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

/* ---- entering and leaving the registry ---- */

static void report_work(struct work_struct *work);
static void settle_work(struct work_struct *work);

static struct ctm_process *alloc_process(u64 gpid, u64 family)
{
	struct ctm_process *p = kzalloc(sizeof(*p), GFP_KERNEL_ACCOUNT);

	if (!p)
		return NULL;
	kref_init(&p->ref);
	p->gpid = gpid;
	p->family = family ?: gpid;
	p->host = ctm_node_id();
	ctm_life_start(&p->life, 0, 0);
	p->state = CTM_STATE_RUNNING;
	spin_lock_init(&p->lock);
	mutex_init(&p->journey);
	mutex_init(&p->fork_lock);
	mutex_init(&p->signal_lock);
	mutex_init(&p->wait_lock);
	init_waitqueue_head(&p->wait);
	INIT_LIST_HEAD(&p->all);
	INIT_DELAYED_WORK(&p->report, report_work);
	INIT_WORK(&p->reap, ctm_reaper_work);
	INIT_DELAYED_WORK(&p->settle, settle_work);
	return p;
}

/* Return: was it there?  Then the registry's reference is the caller's */
static bool take_out(struct ctm_process *p)
{
	lockdep_assert_held(&registry_lock);
	if (list_empty(&p->all))
		return false;
	rhashtable_remove_fast(&registry, &p->node, by_gpid);
	list_del_init(&p->all);
	registry_count--;
	return true;
}

/* with a reference of the registry's */
static int put_in(struct ctm_process *p)
{
	int err = -EUSERS;

	lockdep_assert_held(&registry_lock);
	if (registry_count < PROCESSES_MAX)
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

/* the record that may go first, out of the registry, with its reference; or NULL */
static struct ctm_process *take_oldest_record(void)
{
	struct ctm_process *p, *old = NULL;

	lockdep_assert_held(&registry_lock);
	list_for_each_entry(p, &registry_list, all)
		if (p->ended && (!old || ctm_process_goes_first(p, old)))
			old = p;
	return old && take_out(old) ? old : NULL;
}

/* Return: @p, or ERR_PTR(), and it is freed */
static struct ctm_process *enter(struct ctm_process *p)
{
	struct ctm_process *old = NULL;
	int err;

	mutex_lock(&registry_lock);
	err = put_in(p);
	/* what has ended must not keep others from being started */
	if (err == -EUSERS) {
		old = take_oldest_record();
		err = old ? put_in(p) : err;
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
	p = alloc_process(gpid, family);
	return p ? enter(p) : ERR_PTR(-ENOMEM);
}

struct ctm_process *ctm_process_new_child(u64 gpid, struct ctm_process *parent, u32 node, u64 boot)
{
	struct ctm_process *p = alloc_process(gpid, parent->family);

	if (!p)
		return ERR_PTR(-ENOMEM);
	p->parent = parent->gpid;
	p->forking = true;
	p->fork_node = node;
	p->fork_boot = boot;
	spin_lock(&parent->lock);
	p->uid = parent->uid;
	memcpy(p->comm, parent->comm, sizeof(p->comm));
	spin_unlock(&parent->lock);
	return enter(p);
}

void ctm_process_forget(struct ctm_process *p)
{
	bool was;

	mutex_lock(&registry_lock);
	was = take_out(p);
	mutex_unlock(&registry_lock);
	if (was)
		ctm_process_put(p);
}

struct ctm_process *ctm_process_replace(u64 gpid, struct ctm_process *old)
{
	struct ctm_process *p = alloc_process(gpid, 0);
	bool was = false;
	int err;

	if (!p)
		return ERR_PTR(-ENOMEM);
	p->forking = true;
	mutex_lock(&registry_lock);
	if (old && READ_ONCE(old->ended))
		was = take_out(old);
	err = put_in(p);
	if (err && was)
		put_in(old);		/* its record is lost, if there is no memory */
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
	was = take_out(p);
	if (old && list_empty(&old->all))
		put_in(old);		/* its record is lost, if there is no memory */
	mutex_unlock(&registry_lock);
	if (was)
		ctm_process_put(p);
}

/* ---- being the host ---- */

int ctm_capsule_open(int cgroup_fd, struct ctm_capsule *c)
{
	struct file *dir = fget_raw(cgroup_fd);
	struct ctm_capsule new;
	int err = 0;

	if (!dir)
		return -EBADF;
	new.cgrp = cgroup_get_from_fd(cgroup_fd);	/* refuses what is no cgroup v2 directory */
	if (IS_ERR(new.cgrp)) {
		err = PTR_ERR(new.cgrp);
		goto out;
	}
	new.freeze = file_open_root(&dir->f_path, "cgroup.freeze", O_WRONLY, 0);
	if (IS_ERR(new.freeze)) {
		err = PTR_ERR(new.freeze);
		cgroup_put(new.cgrp);
		goto out;
	}
	new.budget = file_open_root(&dir->f_path, "pids.events", O_RDONLY, 0);
	if (IS_ERR(new.budget))
		new.budget = NULL;
	*c = new;
out:
	fput(dir);
	return err;
}

/* "max N": so many forks have failed */
u64 ctm_budget_hits(struct file *f)
{
	char text[64];
	loff_t pos = 0;
	ssize_t n = kernel_read(f, text, sizeof(text) - 1, &pos);
	unsigned long long hits;

	if (n <= 0)
		return 0;
	text[n] = 0;
	return sscanf(text, "max %llu", &hits) == 1 ? hits : 0;
}

bool ctm_capsule_again(struct ctm_capsule *c)
{
	loff_t pos = 0;
	bool taken;

	rcu_read_lock();
	taken = hosted_in(c->cgrp);	/* it was only a copy: the process is on its way elsewhere */
	rcu_read_unlock();
	if (taken)
		return false;
	/* it may have been killed while it was suspended; what it has hit would be the next one's */
	return kernel_write(c->freeze, "0", 1, &pos) == 1 && (!c->budget || !ctm_budget_hits(c->budget));
}

void ctm_capsule_close(struct ctm_capsule *c)
{
	if (!c->cgrp)
		return;
	cgroup_put(c->cgrp);
	fput(c->freeze);
	if (c->budget)
		fput(c->budget);
	c->cgrp = NULL;
	c->freeze = NULL;
	c->budget = NULL;
}

void ctm_process_host(struct ctm_process *p, struct pid *leader, struct ctm_capsule *c,
		      struct ctm_keeper *keeper)
{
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
	p->keeper = keeper;
	p->committed = false;
	p->copy_end = 0;
	p->exit_told = false;
	p->landlock_used = false;
	p->landlock_used_by_admin = false;
	p->host = ctm_node_id();
	p->state = CTM_STATE_RUNNING;
	p->host_boot = 0;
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

void ctm_process_bar(struct ctm_process *p, bool bar)
{
	struct path dir;
	struct file *f;
	loff_t pos = 0;
	ssize_t n;

	lockdep_assert_held(&p->journey);
	if (!p->here || bar == !!p->barred[0])
		return;
	dir.mnt = p->freeze_file->f_path.mnt;
	dir.dentry = p->freeze_file->f_path.dentry->d_parent;	/* cgroups are not renamed */
	f = file_open_root(&dir, "pids.max", O_RDWR, 0);
	if (IS_ERR(f))
		return;
	if (bar) {
		n = kernel_read(f, p->barred, sizeof(p->barred) - 1, &pos);
		pos = 0;
		if (n > 0 && kernel_write(f, "0", 1, &pos) != 1)
			n = 0;
		p->barred[max_t(ssize_t, n, 0)] = 0;
	} else {
		kernel_write(f, p->barred, strlen(p->barred), &pos);
		p->barred[0] = 0;
	}
	fput(f);
}

void ctm_process_unhost(struct ctm_process *p)
{
	struct pid *leader;
	struct cgroup *cgrp;
	struct file *freeze, *budget;
	bool was;

	lockdep_assert_held(&p->journey);
	if (current->nsproxy)		/* else its keeper has died, and the capsule goes */
		ctm_process_bar(p, false);
	p->barred[0] = 0;
	/* others use leader and cgrp with @journey held, or under registry_lock or @lock */
	mutex_lock(&registry_lock);
	spin_lock(&p->lock);
	was = p->here;
	if (p->keeper)
		ctm_keeper_gone(p->keeper);
	leader = p->leader;
	cgrp = p->cgrp;
	freeze = p->freeze_file;
	budget = p->budget_file;
	WRITE_ONCE(p->here, false);
	p->leader = NULL;
	if (was) {
		/* It may come back, and be entered again, before a tick that looks at it
		 * has gone on: that tick misses what was behind it in the bucket.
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
	rcu_read_lock();
	get_task_comm(p->comm, leader->group_leader);
	rcu_read_unlock();
	spin_unlock(&p->lock);
	put_task_struct(leader);
}

/* ---- the end of a process ---- */

/* what travels to home in CTM_CALL_EXITED */
struct exit_report {
	__u64 gpid;
	__u64 cpu_ns;
	__s32 status;
	__u32 end;
	__u32 epoch;
	__u32 result_len;
	__u8 result[CTM_RESULT_MAX];
};

static void (*end_hook)(struct ctm_process *p);	/* set at module init */

void ctm_process_on_end(void (*fn)(struct ctm_process *p))
{
	WRITE_ONCE(end_hook, fn);
}

/* For the event.  Nothing more to say: the kind of event again. */
static void end_text(const struct exit_report *r, char *text, size_t room)
{
	static const char *const causes[] = {
		[CTM_END_HOST_LOST] = "host lost",
		[CTM_END_TTL] = "ttl",
		[CTM_END_LEASE] = "lease",
		[CTM_END_DESTROYED] = "destroyed",
	};

	if (r->end == CTM_END_EXIT && r->status)
		snprintf(text, room, "exit status %u", r->status >> 8 & 0xff);
	else if (r->end == CTM_END_SIGNAL)
		snprintf(text, room, "signal %u", r->status & 0x7f);
	else
		snprintf(text, room, "%s", r->end < ARRAY_SIZE(causes) && causes[r->end] ? causes[r->end] : "ended");
}

/* at home: the record that wait() returns, for an hour */
static void keep_exit_record(struct ctm_process *p, const struct exit_report *r, u32 host)
{
	void (*hook)(struct ctm_process *) = READ_ONCE(end_hook);
	char name[CTM_NAME_MAX], text[32];

	ctm_peer_name(host, name);
	spin_lock(&p->lock);
	if (p->ended) {
		spin_unlock(&p->lock);
		return;
	}
	p->exit.status = r->status;
	p->exit.end = r->end;
	p->exit.cpu_ns = r->cpu_ns;
	p->exit.host = host;
	memcpy(p->exit.host_name, name, sizeof(name));
	p->exit.result_len = min_t(u32, r->result_len, CTM_RESULT_MAX);
	memcpy(p->exit.result, r->result, p->exit.result_len);
	p->state = CTM_STATE_ENDED;
	p->ended_at = jiffies;
	p->ended = true;
	spin_unlock(&p->lock);
	ctm_term_ended(p);
	ctm_rfiles_ended(p);
	ctm_deputy_post(p, CTM_EV_EXITED, (u32)r->status);
	wake_up_all(&p->wait);
	if (hook)
		hook(p);
	end_text(r, text, sizeof(text));
	ctm_event_process(CTM_NL_EV_PROCESS_ENDED, p->gpid, host, text);
}

/* at home: CTM_CALL_EXITED */
static int serve_exited(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct exit_report *r = req;
	struct ctm_process *p;
	int err = 0;

	*resp_len = 0;
	if (len != sizeof(*r))
		return -EBADMSG;
	p = ctm_process_find(r->gpid);
	if (!p)
		return 0;		/* known once, forgotten since: confirm */
	spin_lock(&p->lock);
	if (!p->ended && (r->epoch < p->epoch ||
			  (p->here && r->epoch == p->epoch && p->host != from)))
		err = -ESTALE;		/* somebody who does not own it any more */
	else if (!p->ended && p->here)
		err = -EAGAIN;		/* it has left us, and its copy is not gone yet: tell again */
	spin_unlock(&p->lock);
	if (!err)
		keep_exit_record(p, r, from);
	ctm_process_put(p);
	return err;
}

static void take_result(struct ctm_process *p, struct exit_report *r)
{
	spin_lock(&p->lock);
	r->result_len = p->result_len;
	memcpy(r->result, p->result, sizeof(r->result));
	spin_unlock(&p->lock);
}

static int send_exit_report(struct ctm_process *p)
{
	struct exit_report r = {
		.gpid = p->gpid,
		.cpu_ns = p->exit.cpu_ns,
		.status = p->exit.status,
		.end = p->exit.end,
		.epoch = p->epoch,
	};
	size_t none = 0;

	take_result(p, &r);
	return ctm_call(CTM_GPID_NODE(p->gpid), CTM_CALL_EXITED, &r, sizeof(r), NULL, &none, 2000);
}

/* ---- what is done later, and again until somebody answers ---- */

static struct workqueue_struct *works;
static atomic_t works_due;	/* also those of processes that are forgotten meanwhile */

static void work_over(struct ctm_process *p)
{
	ctm_process_put(p);
	atomic_dec(&works_due);
}

/* @work, one of @p's own, has a reference on it until work_over() */
static void work_later(struct ctm_process *p, struct delayed_work *work, unsigned long delay)
{
	ctm_process_get(p);
	atomic_inc(&works_due);
	if (!queue_delayed_work(works, work, delay))
		work_over(p);
}

/* home did not answer: try again for as long as anybody knows it; a rebooted one says that it has no use for it */
static void report_work(struct work_struct *work)
{
	struct ctm_process *p = container_of(to_delayed_work(work), struct ctm_process, report);
	struct ctm_peer_info home;
	int err = send_exit_report(p);

	if (err && err != -ESTALE && time_before(jiffies, p->ended_at + REPORT_KEPT) && ctm_node_is_up() &&
	    !ctm_peer_by_id(CTM_GPID_NODE(p->gpid), &home))
		work_later(p, &p->report, EXIT_REPORT_RETRY);
	else
		ctm_process_forget(p);
	work_over(p);
}

static void report_end(struct ctm_process *p, const struct exit_report *r)
{
	if (ctm_process_is_home(p)) {
		keep_exit_record(p, r, ctm_node_id());
		return;
	}
	spin_lock(&p->lock);
	p->exit.status = r->status;
	p->exit.end = r->end;
	p->exit.cpu_ns = r->cpu_ns;
	p->ended_at = jiffies;
	p->state = CTM_STATE_ENDED;
	spin_unlock(&p->lock);
	ctm_rfiles_ended(p);
	ctm_process_get(p);
	if (send_exit_report(p))
		work_later(p, &p->report, EXIT_REPORT_RETRY);
	else
		ctm_process_forget(p);
	ctm_process_put(p);
}

void ctm_process_ended(struct ctm_process *p, int status, enum ctm_end end, u64 cpu_ns)
{
	struct exit_report r = {
		.gpid = p->gpid,
		.cpu_ns = p->cpu_before_ns + cpu_ns,
		.status = status,
		.end = end,
		.epoch = p->epoch,
	};

	mutex_lock(&p->journey);
	if (!p->here || p->committed) {	/* it left: this was only the copy */
		/* unless that is undone: in limbo nobody knows yet.  Its keeper's end comes second */
		if (p->here && !p->copy_end) {
			p->copy_end = end;
			p->copy_status = status;
			p->copy_cpu_ns = cpu_ns;
		}
		mutex_unlock(&p->journey);
		return;
	}
	if (p->end_why && end != CTM_END_EXIT)
		r.end = p->end_why;
	take_result(p, &r);
	/* suspended, and killed: what lingers is nobody's from now on, and nobody would wake it */
	while (p->flags & CTM_ADOPT_LINGER && p->freezers)
		ctm_thaw(p);
	ctm_process_unhost(p);
	mutex_unlock(&p->journey);
	report_end(p, &r);
}

void ctm_process_stillborn(struct ctm_process *p)
{
	struct exit_report r = {
		.gpid = p->gpid, .status = SIGKILL, .end = CTM_END_DESTROYED, .epoch = p->epoch,
	};

	report_end(p, &r);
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
	/* run --linger: its children may outlive it, and its record, too */
	if (ret != CTM_FAMILY_LIVES && (!p || p->flags & CTM_ADOPT_LINGER)) {
		ctm_process_each(look_for_relatives, &r);
		if (r.live)
			ret = CTM_FAMILY_LIVES;
	}
	ctm_process_put(p);
	return ret;
}

/* at home: does its host answer, and is it still the boot that had the process? */
static bool host_gone(const struct ctm_process *p, bool rebooted)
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

static bool is_old(struct ctm_process *p, void *arg)
{
	unsigned long kept = p->taken ? TAKEN_RECORD_KEPT : EXIT_RECORD_KEPT;

	/* a host that was only cut off has to hear, when it is back, that its copy is void */
	if (p->ended && p->exit.end == CTM_END_HOST_LOST && !host_gone(p, true))
		kept = REPORT_KEPT;
	return p->ended && time_after(jiffies, p->ended_at + kept);
}

static void sweep(struct work_struct *work)
{
	struct ctm_process **v;
	unsigned int i, n = ctm_process_collect(is_old, NULL, &v);

	for (i = 0; i < n; i++)
		ctm_process_forget(v[i]);	/* unless somebody else has */
	ctm_process_collect_put(v, n);
	schedule_delayed_work(&sweeper, 60 * HZ);
}

/* ---- owners that are lost, or return ---- */

int ctm_process_tell_home(struct ctm_process *p)
{
	struct ctm_moved_call c = { .gpid = p->gpid, .boot = ctm_node_boot() };
	size_t none = 0;

	spin_lock(&p->lock);
	c.epoch = p->epoch;
	c.hops = p->hops;
	spin_unlock(&p->lock);
	return ctm_call(CTM_GPID_NODE(p->gpid), CTM_CALL_MOVED, &c, sizeof(c), NULL, &none, 2000);
}

void ctm_process_settle(struct ctm_process *p, unsigned long delay)
{
	work_later(p, &p->settle, delay);
}

void ctm_process_claim(struct ctm_process *p, u32 epoch)
{
	bool home = ctm_process_is_home(p);

	spin_lock(&p->lock);
	if (p->epoch < epoch) {
		p->epoch = epoch;
		p->attempt = 0;
	}
	p->leaving_to = 0;
	if (home) {
		p->host = ctm_node_id();
		p->host_boot = 0;
	}
	spin_unlock(&p->lock);
	if (home) {
		ctm_term_moved(p);
		ctm_deputy_post(p, CTM_EV_MOVED, ctm_node_id());
	} else {
		ctm_process_settle(p, 0);
	}
}

void ctm_process_void(struct ctm_process *p)
{
	bool was;

	mutex_lock(&p->journey);
	was = p->here;
	if (was) {
		ctm_signals_hold(p);
		WRITE_ONCE(p->committed, true);	/* its death is nobody's exit */
		ctm_rfiles_ended(p);
		ctm_disown_locks(p);
		if (ctm_kill_copy(p, VOID_KILL_MS))
			pr_warn("continuum: process %s: tasks of a void copy do not die\n", ctm_gpid_words(p->gpid));
		ctm_process_unhost(p);
		ctm_signals_forget(p);
	}
	mutex_unlock(&p->journey);
	if (!was)
		return;
	pr_warn("continuum: process %s: the copy here was void and is gone\n", ctm_gpid_words(p->gpid));
	if (!ctm_process_is_home(p))
		ctm_process_forget(p);
}

static const struct exit_report host_lost = { .status = SIGKILL, .end = CTM_END_HOST_LOST };

/* has the node that it was leaving for all of it?  0, -ESRCH: no; else it cannot be asked */
static int held(struct ctm_process *p)
{
	__u64 gpid = p->gpid;
	size_t none = 0;

	return p->leaving_to ? ctm_call(p->leaving_to, CTM_CALL_HELD, &gpid, sizeof(gpid), NULL, &none,
					2000) : -ESRCH;
}

int ctm_process_lost(struct ctm_process *p)
{
	if (p->ended)
		return -ESRCH;
	if (!host_gone(p, false))
		return -EINVAL;
	if (held(p) == 0)
		return -EBUSY;		/* not yet in limbo, or it would have been found */
	keep_exit_record(p, &host_lost, p->host);
	return 0;
}

/*
 * Its host came back as another boot.  When it was leaving, the destination may
 * have all of it: then that copy waits for the operator, and this is not the end.
 */
static int settle_lost(struct ctm_process *p)
{
	if (held(p) != -ESRCH)
		return -EAGAIN;		/* it is in limbo */
	if (host_gone(p, true))		/* not if it told us meanwhile that it runs there */
		keep_exit_record(p, &host_lost, p->host);
	return 0;
}

/* It was declared lost, but its host was only cut off: what ran on there is void. */
static int settle_void(struct ctm_process *p)
{
	struct { __u64 gpid; __u32 epoch, pad; } c = { .gpid = p->gpid, .epoch = p->epoch };
	struct ctm_peer_info host;
	size_t none = 0;
	int err;

	if (ctm_peer_by_id(p->exit.host, &host) || host.boot != p->host_boot ||
	    host.state == CTM_PEER_DEAD || host.state == CTM_PEER_LEFT)
		return 0;		/* not now; it will be looked at when it comes */
	err = ctm_call(p->exit.host, CTM_CALL_VOID, &c, sizeof(c), NULL, &none, 2 * VOID_KILL_MS);
	return err == -ESRCH ? 0 : err;
}

static int settle_claim(struct ctm_process *p)
{
	int err = READ_ONCE(p->here) ? ctm_process_tell_home(p) : 0;

	if (err == -ESTALE) {
		ctm_process_void(p);
		err = 0;
	}
	return err;
}

static void settle_work(struct work_struct *work)
{
	struct ctm_process *p = container_of(to_delayed_work(work), struct ctm_process, settle);
	int err = 0;

	if (!ctm_process_is_home(p))
		err = settle_claim(p);
	else if (p->ended)
		err = p->exit.end == CTM_END_HOST_LOST ? settle_void(p) : 0;
	else if (host_gone(p, true))
		err = settle_lost(p);
	if (err && ctm_node_is_up())
		ctm_process_settle(p, SETTLE_RETRY);
	work_over(p);
}

/*
 * A peer came: as another boot, then what it hosted of ours is gone; or as the
 * same, then nothing is, but what was given up meanwhile.  A peer that merely does
 * not answer may still run them: they are shown in limbo, and no record is written
 * before it is known, or an operator says so.
 */
static void on_peer_change(u32 id, enum ctm_peer_state state, u64 boot)
{
	struct ctm_process *p;

	if (state != CTM_PEER_ALIVE)
		return;
	mutex_lock(&registry_lock);
	list_for_each_entry(p, &registry_list, all) {
		if (!ctm_process_is_home(p) || p->here || !p->host_boot)
			continue;
		if (p->ended ? p->exit.end == CTM_END_HOST_LOST && p->host_boot == boot &&
			       p->exit.host == id :
			       p->host == id && p->host_boot != boot)
			ctm_process_settle(p, 0);
	}
	mutex_unlock(&registry_lock);
}

static int serve_void(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct { __u64 gpid; __u32 epoch, pad; } *c = req;
	struct ctm_process *p;
	int err = 0;

	*resp_len = 0;
	if (len != sizeof(*c))
		return -EBADMSG;
	if (from != CTM_GPID_NODE(c->gpid))
		return -EPERM;		/* only home decides */
	p = ctm_process_find(c->gpid);
	if (!p)
		return -ESRCH;
	if (p->under_way || p->arriving)
		err = -EBUSY;
	else if (p->here && p->epoch <= c->epoch)
		ctm_process_void(p);
	ctm_process_put(p);
	return err;
}

/* ---- looking ---- */

u64 ctm_group_cpu(struct task_struct *leader)
{
	u64 ns = leader->signal->sum_sched_runtime;
	struct task_struct *t;

	for_each_thread(leader, t)
		ns += t->se.sum_exec_runtime;
	return ns;
}

u64 ctm_task_rss(struct task_struct *t)
{
	u64 rss = 0;

	task_lock(t);			/* keeps its memory */
	if (t->mm)
		rss = (u64)get_mm_rss(t->mm) << PAGE_SHIFT;
	task_unlock(t);
	return rss;
}

/* of one process, with those of its children that it has waited for; holds RCU */
static void add_usage(struct task_struct *t, u64 *cpu_ns, u64 *rss)
{
	if (!pid_alive(t))
		return;
	*cpu_ns += ctm_group_cpu(t) + t->signal->cutime + t->signal->cstime;
	*rss += ctm_task_rss(ctm_thread_of(t));
}

/* of all processes in the capsule of @leader */
static void usage_of(struct task_struct *leader, u64 *cpu_ns, u64 *rss)
{
	struct pid_namespace *ns;
	struct task_struct *t;
	struct pid *pid;
	int nr;

	rcu_read_lock();
	ns = pid_alive(leader) ? task_active_pid_ns(leader) : NULL;
	if (ns && ns != &init_pid_ns)
		idr_for_each_entry(&ns->idr, pid, nr) {
			t = nr > 1 ? pid_task(pid, PIDTYPE_TGID) : NULL;
			if (t)
				add_usage(t, cpu_ns, rss);
		}
	else
		add_usage(leader, cpu_ns, rss);
	rcu_read_unlock();
}

/* on all hosts: what its tasks brought along they had used on earlier ones */
static void usage_in_all(struct ctm_process *p, struct task_struct *leader, u64 *cpu_ns, u64 *rss)
{
	u64 ns = 0;

	*rss = 0;
	usage_of(leader, &ns, rss);
	*cpu_ns = p->cpu_before_ns + ns - min(ns, p->cpu_brought_ns);
}

bool ctm_process_usage(struct ctm_process *p, u64 *cpu_ns, u64 *rss)
{
	struct task_struct *leader = ctm_process_leader(p);

	*cpu_ns = p->cpu_before_ns;
	*rss = 0;
	if (!leader)
		return false;
	usage_in_all(p, leader, cpu_ns, rss);
	put_task_struct(leader);
	return true;
}

void ctm_process_brought(struct ctm_process *p)
{
	u64 cpu, rss;

	p->cpu_brought_ns = 0;
	if (ctm_process_usage(p, &cpu, &rss))
		p->cpu_brought_ns = cpu - p->cpu_before_ns;
}

void ctm_process_info(struct ctm_process *p, struct ctm_info *out)
{
	struct task_struct *leader = ctm_process_leader(p);

	memset(out, 0, sizeof(*out));
	out->size = sizeof(*out);
	if (leader) {
		usage_in_all(p, leader, &out->cpu_ns, &out->rss);
		out->pid = task_tgid_nr(leader);
		put_task_struct(leader);
		ctm_process_refresh(p);
	}
	spin_lock(&p->lock);
	out->gpid = p->gpid;
	out->family = p->family;
	out->home = CTM_GPID_NODE(p->gpid);
	out->host = p->ended ? p->exit.host : p->host;
	out->state = p->state;
	out->uid = p->uid;
	out->epoch = p->epoch;
	out->hops = p->hops;
	out->ttl = ctm_life_ttl(&p->life, p->here ? atomic64_read(&p->charged_ns) : 0);
	out->lease_ms = div_u64(p->life.lease, NSEC_PER_MSEC);
	out->end = p->ended ? p->exit.end : 0;
	if (p->ended)
		out->cpu_ns = p->exit.cpu_ns;
	memcpy(out->comm, p->comm, sizeof(out->comm));
	if (!p->ended && !p->here && p->limbo)
		out->state = CTM_STATE_LIMBO;
	spin_unlock(&p->lock);
	if (out->state != CTM_STATE_ENDED && host_gone(p, false))
		out->state = CTM_STATE_LIMBO;
	ctm_peer_name(out->home, out->home_name);
	ctm_peer_name(out->host, out->host_name);
}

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
		c.v = kvmalloc_array(room, sizeof(*c.v), GFP_KERNEL);
		c.room = c.v ? room : 0;
		c.n = 0;
		c.wanted = 0;
		ctm_process_each(collect, &c);
		if (!c.v || c.wanted == c.n)
			break;
		room = c.wanted + 64;	/* more came meanwhile: they, too */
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

/*
 * Of one capsule: its tasks are those of the leader's PID namespace, but for the
 * keeper, which sleeps in a cgroup of its own.  There is no list of a cgroup's tasks
 * for us, and all tasks of the machine would be too many.
 */
static bool count_runnable(struct ctm_process *p, void *arg)
{
	struct pid_namespace *ns;
	struct task_struct *t;
	unsigned int n = 0, tasks = 0;
	struct pid *pid;
	int nr;

	rcu_read_lock();
	t = pid_task(p->leader, PIDTYPE_PID);
	ns = t ? task_active_pid_ns(t) : NULL;
	if (ns && ns != &init_pid_ns)
		idr_for_each_entry(&ns->idr, pid, nr) {
			t = pid_task(pid, PIDTYPE_PID);
			if (!t || task_dfl_cgroup(t) != p->cgrp)
				continue;
			n += task_is_running(t);
			tasks++;
		}
	else if (t)
		n = task_is_running(t);
	rcu_read_unlock();
	WRITE_ONCE(p->tasks, tasks);
	WRITE_ONCE(p->running_now, n);
	*(unsigned int *)arg += n;
	return true;
}

unsigned int ctm_process_runnable(void)
{
	unsigned int n = 0;

	ctm_process_each_here(count_runnable, &n);
	return n;
}

/* ---- listings ---- */

struct list_request {
	__u64 after;
	__u32 ended;
	__u32 pad;
};
#define LIST_BATCH	(CTM_CALL_MAX / sizeof(struct ctm_info))

/* those that run here or wait in limbo, and those of ours of which no host would tell */
static bool is_listed(struct ctm_process *p, void *arg)
{
	const struct list_request *r = arg;

	if (p->gpid <= r->after || p->forking)
		return false;
	return p->here || p->limbo || (ctm_process_is_home(p) && (r->ended || !p->ended));
}

static int compare_gpids(const void *a, const void *b)
{
	const struct ctm_process *x = *(struct ctm_process *const *)a, *y = *(struct ctm_process *const *)b;

	return (x->gpid > y->gpid) - (x->gpid < y->gpid);
}

/* ascending, so that the next request goes on behind the last one */
static int serve_list(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	struct list_request r;
	struct ctm_process **v;
	unsigned int n, i, room = min_t(size_t, *resp_len / sizeof(struct ctm_info), LIST_BATCH);

	*resp_len = 0;
	if (len != sizeof(r))
		return -EBADMSG;
	memcpy(&r, req, sizeof(r));
	n = ctm_process_collect(is_listed, &r, &v);
	if (!v)
		return -ENOMEM;
	sort(v, n, sizeof(*v), compare_gpids, NULL);
	for (i = 0; i < n && i < room; i++)
		ctm_process_info(v[i], (struct ctm_info *)resp + i);
	ctm_process_collect_put(v, n);
	*resp_len = i * sizeof(struct ctm_info);
	return 0;
}

/* @slots has twice the @room of @v: 0, or 1 more than the place in @v, found by the GPID's hash */
struct snapshot {
	struct ctm_info *v;
	u32 *slots;
	unsigned int n, room;
};

/* the slot of @gpid, or the empty one where it belongs */
static u32 *snapshot_slot(const struct snapshot *s, u64 gpid)
{
	u32 mask = 2 * s->room - 1, at = hash_64(gpid, 32) & mask;

	while (s->slots[at] && s->v[s->slots[at] - 1].gpid != gpid)
		at = (at + 1) & mask;
	return &s->slots[at];
}

static void snapshot_free(struct snapshot *s)
{
	kvfree(s->slots);
	kvfree(s->v);
}

static int snapshot_grow(struct snapshot *s)
{
	struct snapshot more = { .n = s->n, .room = s->room ? 2 * s->room : 64 };
	unsigned int i;

	if (more.room > PROCESSES_MAX)
		return -E2BIG;
	/* a reader may keep them for as long as he likes: at his own expense */
	more.v = kvmalloc_array(more.room, sizeof(*more.v), GFP_KERNEL_ACCOUNT);
	more.slots = kvcalloc(2 * more.room, sizeof(*more.slots), GFP_KERNEL_ACCOUNT);
	if (!more.v || !more.slots) {
		snapshot_free(&more);
		return -ENOMEM;
	}
	if (s->n)
		memcpy(more.v, s->v, s->n * sizeof(*s->v));
	for (i = 0; i < s->n; i++)
		*snapshot_slot(&more, more.v[i].gpid) = i + 1;
	snapshot_free(s);
	*s = more;
	return 0;
}

/* one view of a process replaces another when it comes from its host */
static int snapshot_add(struct snapshot *s, const struct ctm_info *in, u32 from)
{
	u32 *slot;
	int err;

	if (s->n == s->room) {
		err = snapshot_grow(s);
		if (err)
			return err;
	}
	slot = snapshot_slot(s, in->gpid);
	if (!*slot) {
		s->v[s->n++] = *in;
		*slot = s->n;
	} else if (in->host == from && in->state != CTM_STATE_ENDED) {
		s->v[*slot - 1] = *in;
	}
	return 0;
}

static int snapshot_own(struct snapshot *s, bool ended)
{
	struct list_request r = { .ended = ended };
	struct ctm_process **v;
	struct ctm_info info;
	unsigned int n, i;
	int err = 0;

	n = ctm_process_collect(is_listed, &r, &v);
	if (!v)
		return -ENOMEM;
	for (i = 0; i < n && !err; i++) {
		ctm_process_info(v[i], &info);
		err = snapshot_add(s, &info, ctm_node_id());
	}
	ctm_process_collect_put(v, n);
	return err;
}

static int ask_list(u32 node, const struct list_request *r, struct ctm_info *batch, unsigned int *n)
{
	size_t len = LIST_BATCH * sizeof(*batch);
	int err;

	if (ctm_crowd_list(node, r->after, batch, LIST_BATCH, n))
		return 0;
	err = ctm_call(node, CTM_CALL_LIST, r, sizeof(*r), batch, &len, LIST_TIMEOUT_MS);
	*n = len / sizeof(*batch);
	return err;
}

static int snapshot_peer(struct snapshot *s, u32 node, struct ctm_info *batch, bool ended)
{
	struct list_request r = { .ended = ended };
	unsigned int i, n;
	int err;

	do {
		if (ask_list(node, &r, batch, &n))
			return 0;	/* it will be missing; peers shows why */
		for (i = 0; i < n; i++) {
			batch[i].comm[CTM_COMM_MAX - 1] = 0;
			batch[i].home_name[CTM_NAME_MAX - 1] = 0;
			batch[i].host_name[CTM_NAME_MAX - 1] = 0;
			err = snapshot_add(s, &batch[i], node);
			if (err)
				return err;
		}
		if (n && batch[n - 1].gpid <= r.after)
			break;			/* a peer that goes round in circles */
		if (n)
			r.after = batch[n - 1].gpid;
	} while (n == LIST_BATCH);
	return 0;
}

#define SNAPSHOT_PEERS	4096u

int ctm_process_snapshot(struct ctm_info **out, unsigned int *n, bool ended)
{
	struct snapshot s = {};
	struct ctm_info *batch;
	unsigned int i, peers;
	u32 *ids;
	int err = -ENOMEM;

	batch = kvmalloc_array(LIST_BATCH, sizeof(*batch), GFP_KERNEL);
	ids = kvmalloc_array(SNAPSHOT_PEERS, sizeof(*ids), GFP_KERNEL);
	if (!batch || !ids)
		goto out;
	err = snapshot_own(&s, ended);
	peers = ctm_peers(ids, SNAPSHOT_PEERS);
	for (i = 0; i < peers && !err; i++)
		err = snapshot_peer(&s, ids[i], batch, ended);
out:
	kvfree(ids);
	kvfree(batch);
	if (err) {
		snapshot_free(&s);
		return err;
	}
	kvfree(s.slots);
	*out = s.v;
	*n = s.n;
	return 0;
}

/* ---- who may ---- */

void ctm_caller_current(struct ctm_caller *c)
{
	memset(c, 0, sizeof(*c));
	c->uid = from_kuid(&init_user_ns, current_uid());
	c->gid = from_kgid(&init_user_ns, current_gid());
	if (capable(CAP_SYS_ADMIN))
		c->flags |= CTM_CALLER_ADMIN;
	if (capable(CAP_KILL))
		c->flags |= CTM_CALLER_KILL;
}

static bool owns(const struct cred *cred, const struct ctm_caller *by)
{
	kuid_t uid = make_kuid(&init_user_ns, by->uid);
	kgid_t gid = make_kgid(&init_user_ns, by->gid);

	return uid_eq(cred->uid, uid) && uid_eq(cred->euid, uid) && uid_eq(cred->suid, uid) &&
	       gid_eq(cred->gid, gid) && gid_eq(cred->egid, gid) && gid_eq(cred->sgid, gid) &&
	       cap_isclear(cred->cap_permitted);
}

int ctm_owned_by(struct task_struct *leader, const struct ctm_caller *by)
{
	struct task_struct *t;
	int err = 0;

	if (by->flags & CTM_CALLER_ADMIN)
		return 0;
	rcu_read_lock();
	for_each_thread(leader, t)
		if (!owns(__task_cred(t), by))
			err = -EPERM;
	rcu_read_unlock();
	return err;
}

int ctm_may_look(struct task_struct *leader, const struct ctm_caller *by)
{
	struct mm_struct *mm;
	int err = ctm_owned_by(leader, by);

	if (err || by->flags & CTM_CALLER_ADMIN)
		return err;
	mm = get_task_mm(leader);
	if (mm) {
		if (ctm_task_dumpable(leader, mm) != 1)
			err = -EPERM;
		mmput(mm);
	}
	return err;
}

int ctm_may_act(struct ctm_process *p, const struct ctm_caller *by)
{
	struct task_struct *leader;
	int err;

	if (by->flags & CTM_CALLER_ADMIN)
		return 0;
	leader = ctm_process_leader(p);
	if (!leader)
		return -ESRCH;
	err = ctm_may_look(leader, by);
	put_task_struct(leader);
	return err;
}

/* ---- life of the module ---- */

int ctm_process_init(void)
{
	int err;

	works = alloc_workqueue("continuum_process", WQ_UNBOUND, 0);
	if (!works)
		return -ENOMEM;
	err = rhashtable_init(&registry, &by_gpid);
	if (err) {
		destroy_workqueue(works);
		return err;
	}
	INIT_DELAYED_WORK(&sweeper, sweep);
	schedule_delayed_work(&sweeper, 60 * HZ);
	ctm_call_handler(CTM_CALL_EXITED, serve_exited);
	ctm_call_handler(CTM_CALL_LIST, serve_list);
	ctm_call_handler(CTM_CALL_VOID, serve_void);
	ctm_node_on_peer_change(on_peer_change);
	return 0;
}

static struct ctm_process *first_process(void)
{
	struct ctm_process *p;

	mutex_lock(&registry_lock);
	p = list_first_entry_or_null(&registry_list, struct ctm_process, all);
	if (p)
		ctm_process_get(p);
	mutex_unlock(&registry_lock);
	return p;
}

/*
 * At module exit nobody else is left but works of the processes' own: every file of the device is
 * closed (they hold the module), the node is down, and no call is being served.
 */
void ctm_process_exit(void)
{
	struct ctm_process *p;

	ctm_node_on_peer_change(NULL);
	ctm_call_handler(CTM_CALL_VOID, NULL);
	ctm_call_handler(CTM_CALL_LIST, NULL);
	ctm_call_handler(CTM_CALL_EXITED, NULL);
	cancel_delayed_work_sync(&sweeper);
	while ((p = first_process())) {
		if (cancel_delayed_work_sync(&p->report))
			work_over(p);
		if (cancel_delayed_work_sync(&p->settle))
			work_over(p);
		mutex_lock(&p->journey);
		ctm_process_unhost(p);
		mutex_unlock(&p->journey);
		ctm_process_forget(p);
		ctm_process_put(p);
	}
	while (atomic_read(&works_due))	/* of those that were forgotten: once more at most, as the node is down */
		msleep(20);
	destroy_workqueue(works);
	rcu_barrier();			/* kfree_rcu, and rhashtable's own */
	rhashtable_destroy(&registry);
	ctm_crowd_exit();
}
