// SPDX-License-Identifier: GPL-2.0
/*
 * Gives each job a range of pids, and keeps the job within it.
 *
 * The registry is the only record of the ranges: a range is free when its job has no tasks.
 *
 * A PID namespace has no lower limit, and before Linux 6.14 no upper limit of its own. A probe
 * therefore runs after each fork, and moves the namespace's cursor (ns_last_pid) back before it
 * leaves the range.
 */
#include <linux/fs.h>
#include <linux/hashtable.h>
#include <linux/idr.h>
#include <linux/pid_namespace.h>
#include <linux/random.h>
#include <linux/sched/signal.h>
#include <linux/slab.h>
#include <linux/sort.h>

#include "base/probe.h"
#include "compat/compat.h"
#include "process/home.h"
#include "process/pids.h"
#include "process/ptracer.h"
#include "process/registry.h"

static DEFINE_MUTEX(ranges_lock);	/* protects the next three; outside the registry lock */
static LIST_HEAD(holds);
static u32 search_from;
static u8 leaders[PID_MAX_LIMIT / CTM_PIDS_SLOT / 8 + 1];	/* see ctm_pids_leader() */
static DEFINE_HASHTABLE(lingering, 10);
static DEFINE_SPINLOCK(lingering_lock);	/* for changes to that table */

u32 ctm_pid_max(void)
{
	u32 max = PID_MAX_LIMIT;
	char text[16] = "";
	struct file *f;
	loff_t pos = 0;

	if (CTM_PID_MAX_PER_NS)
		return max;
	f = filp_open("/proc/sys/kernel/pid_max", O_RDONLY, 0);
	if (IS_ERR(f))
		return PID_MAX_DEFAULT;
	if (kernel_read(f, text, sizeof(text) - 1, &pos) <= 0 || kstrtou32(text, 10, &max))
		max = PID_MAX_DEFAULT;
	filp_close(f, NULL);
	return min_t(u32, max, PID_MAX_LIMIT);
}

/* ---- ranges, at home ---- */

void ctm_pids_linger(struct ctm_process *p)
{
	if (p->lingerer)
		return;
	rcu_read_lock();
	/* Pairs with ctm_pids_lingering(). The pid keeps the namespace's address from reuse. */
	smp_store_release(&p->lingerer, get_pid(find_pid_ns(1, ns_of_pid(p->leader))));
	rcu_read_unlock();
	if (!p->lingerer)
		return;
	spin_lock(&lingering_lock);
	hash_add_rcu(lingering, &p->lingering, (unsigned long)ns_of_pid(p->lingerer));
	spin_unlock(&lingering_lock);
}

void ctm_pids_forget(struct ctm_process *p)
{
	if (!p->lingerer)
		return;
	spin_lock(&lingering_lock);
	hash_del_rcu(&p->lingering);
	spin_unlock(&lingering_lock);
	put_pid(p->lingerer);
}

struct ctm_process *ctm_pids_job_of(struct task_struct *t)
{
	struct pid_namespace *ns = task_active_pid_ns(t);
	struct ctm_process *p = ctm_process_under(t);

	if (p || !ns || !ns->level)
		return p;
	hash_for_each_possible_rcu(lingering, p, lingering, (unsigned long)ns)
		if (READ_ONCE(p->pid_ns) == ns)
			return p;
	return NULL;
}

struct ctm_process *ctm_pids_get_own_job(void)
{
	struct ctm_process *p;

	rcu_read_lock();
	p = ctm_pids_job_of(current);
	if (p && !kref_get_unless_zero(&p->ref))
		p = NULL;
	rcu_read_unlock();
	return p;
}

struct pid_namespace *ctm_pids_lingering(const struct ctm_process *p)
{
	struct pid *keeper = smp_load_acquire(&p->lingerer);	/* see ctm_pids_linger() */

	return keeper && pid_has_task(keeper, PIDTYPE_PID) ? ns_of_pid(keeper) : NULL;
}

bool ctm_pids_are_held(const struct ctm_process *p)
{
	/* An adopted process keeps its range. It shares no files of this node with the others. */
	return ctm_process_is_home(p) && !ctm_is_rehomed(p->gpid) && READ_ONCE(p->pids.count) &&
	       (!READ_ONCE(p->ended) || ctm_pids_lingering(p));
}

static bool has_range(struct ctm_process *p, void *heir)
{
	return p != heir && ctm_pids_are_held(p);
}

static void set_stopped(struct ctm_process *p, bool stopped)
{
	spin_lock(&p->lock);
	p->entry = (p->entry & ~CTM_ENTRY_STOPPED) | (stopped ? CTM_ENTRY_STOPPED : 0);
	spin_unlock(&p->lock);
}

void ctm_pids_mark_stopped(u64 gpid, bool stopped)
{
	struct ctm_process *p = ctm_process_find(gpid);

	if (p && ctm_pids_are_held(p) &&
	    (READ_ONCE(p->uid) == __kuid_val(current_euid()) || capable(CAP_SYS_ADMIN)))
		set_stopped(p, stopped);
	ctm_process_put(p);
}

static bool take_from_stopped(struct ctm_process *p, void *arg)
{
	const struct ctm_pids_hold *hold = arg;

	if (ctm_process_is_stopped(p) && p->pids.first + p->pids.count > hold->range.first &&
	    p->pids.first < hold->range.first + hold->jobs * hold->range.count)
		set_stopped(p, false);
	return true;
}

static int compare_ranges(const void *a, const void *b)
{
	const struct ctm_pid_range *x = a, *y = b;

	return (x->first > y->first) - (x->first < y->first);
}

/* Return the number of ranges in use, which are stored in *@out in order, or -ENOMEM. */
static int list_ranges(const struct ctm_process *heir, struct ctm_pid_range **out)
{
	struct ctm_pids_hold *hold;
	struct ctm_pid_range *used;
	struct ctm_process **v;
	unsigned int jobs = ctm_process_collect(has_range, (void *)heir, &v), n = jobs;

	list_for_each_entry(hold, &holds, list)
		n++;
	used = v ? kvmalloc_array(n + 1, sizeof(*used), GFP_KERNEL) : NULL;
	for (n = 0; used && n < jobs; n++)
		used[n] = v[n]->pids;
	ctm_process_collect_put(v, jobs);
	if (!used)
		return -ENOMEM;
	list_for_each_entry(hold, &holds, list) {
		used[n] = hold->range;
		used[n++].count *= hold->jobs;
	}
	sort(used, n, sizeof(*used), compare_ranges, NULL);
	*out = used;
	return n;
}

int ctm_pids_hold(struct ctm_pids_hold *hold, u32 jobs, u32 near)
{
	struct ctm_pid_range *used = NULL;
	u32 max = ctm_pid_max();
	int n;

	mutex_lock(&ranges_lock);
	if (!search_from)
		search_from = get_random_u32() % max;
	n = list_ranges(hold->heir, &used);
	if (n >= 0 && !ctm_pids_choose(used, n, max, near ?: search_from, jobs, &hold->range))
		n = -EUSERS;
	if (n >= 0) {
		hold->jobs = jobs;
		list_add(&hold->list, &holds);
		ctm_process_each(take_from_stopped, hold);
		if (!near)
			search_from = hold->range.first + jobs * hold->range.count;
	}
	mutex_unlock(&ranges_lock);
	kvfree(used);
	return min(n, 0);
}

void ctm_pids_release(struct ctm_pids_hold *hold)
{
	if (!hold->jobs)
		return;
	mutex_lock(&ranges_lock);
	list_del(&hold->list);
	hold->jobs = 0;
	mutex_unlock(&ranges_lock);
}

int ctm_pids_reserve(struct ctm_pids_hold *hold)
{
	struct pid_namespace *ns = task_active_pid_ns(current);
	int err;

	if (!capable(CAP_SYS_ADMIN))
		return -EPERM;
	if (hold->jobs || !ns->level || task_tgid_vnr(current) != 1)
		return -EINVAL;
	err = ctm_pids_hold(hold, 1, 0);
	if (err)
		return err;
	mutex_lock(&ranges_lock);
	idr_set_cursor(&ns->idr, ctm_pids_leader(&hold->range, leaders, get_random_u32()));
	mutex_unlock(&ranges_lock);
	return 0;
}

/* ---- the cursor, on the host ---- */

static bool is_taken(void *ns, u32 pid)
{
	return idr_find(&((struct pid_namespace *)ns)->idr, pid);
}

/* A concurrent fork may overwrite the cursor. Its own probe then moves the cursor again. */
static void steer_cursor(const struct ctm_process *p, struct pid_namespace *ns)
{
	u32 now = idr_get_cursor(&ns->idr);
	u32 next = ctm_pids_next(&p->pids, now, is_taken, ns, hash_64(p->gpid, 32));

	if (next != now)
		idr_set_cursor(&ns->idr, next);
}

void ctm_pids_confine(struct ctm_process *p, u32 next)
{
	struct pid_namespace *ns;

	rcu_read_lock();
	spin_lock(&p->lock);
	ns = ns_of_pid(p->leader);
	WRITE_ONCE(p->pid_ns, ns);
	WRITE_ONCE(p->leader_pid, ns ? pid_nr_ns(p->leader, ns) : 0);
	if (ns && ns->level && next < PID_MAX_LIMIT) {
		idr_set_cursor(&ns->idr, next);
		steer_cursor(p, ns);
	}
	spin_unlock(&p->lock);
	rcu_read_unlock();
}

bool ctm_owns_pid(const struct ctm_process *p, pid_t nr)
{
	return abs(nr) - READ_ONCE(p->pids.first) < READ_ONCE(p->pids.count);
}

bool ctm_has_used_pid(struct ctm_process *p, pid_t nr)
{
	bool used;

	spin_lock(&p->lock);
	used = ctm_pids_were_used(&p->pids, p->leader_pid, ctm_pids_cursor(current), abs(nr));
	spin_unlock(&p->lock);
	return used;
}

bool ctm_shares_home_pids(const struct ctm_process *p)
{
	return task_active_pid_ns(current) == READ_ONCE(p->pid_ns) &&
	       READ_ONCE(p->flags) & CTM_ADOPT_HOMEFS && !ctm_is_rehomed(p->gpid);
}

bool ctm_has_foreign_pids(struct ctm_process *p)
{
	return !ctm_owns_pid(p, READ_ONCE(p->leader_pid));
}

struct task_struct *ctm_first_task(struct pid_namespace *ns)
{
	struct task_struct *t;

	rcu_read_lock();
	t = get_pid_task(find_pid_ns(1, ns), PIDTYPE_PID);
	rcu_read_unlock();
	return t;
}

u32 ctm_pids_cursor(struct task_struct *task)
{
	struct pid_namespace *ns;
	u32 next;

	rcu_read_lock();
	ns = task_active_pid_ns(task);
	next = ns ? idr_get_cursor(&ns->idr) : 0;
	rcu_read_unlock();
	return next;
}

/* A task in a nested PID namespace also has a pid in that of the capsule. */
static void on_newtask(void *data, struct task_struct *task, u64 clone_flags)
{
	struct pid_namespace *ns = task_active_pid_ns(task);
	struct ctm_process *p;

	if (!ns->level)
		return;
	ctm_ptracer_forget(task);
	rcu_read_lock();
	p = ctm_pids_job_of(task);
	for (; p && ns->level; ns = ns->parent)
		if (ns == READ_ONCE(p->pid_ns))
			steer_cursor(p, ns);
	rcu_read_unlock();
}

static struct ctm_probe probe = { .name = "task_newtask", .function = on_newtask };

int ctm_pids_init(void)
{
	return ctm_probe_register(&probe);
}

void ctm_pids_exit(void)
{
	ctm_probe_unregister(&probe);
}
