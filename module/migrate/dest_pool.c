// SPDX-License-Identifier: GPL-2.0
/*
 * The standby keepers that wait for a process, and the restores that are in progress.
 *
 * A struct ctm_mig_dst is in standby_keepers until an offer or a fork takes it, and then in
 * active_restores until the restore is over.
 *
 * When keepers are scarce, the next one goes to the waiting user with the fewest active restores.
 */
#include <linux/pid.h>
#include <linux/slab.h>

#include "base/trace.h"
#include "migrate/dest_internal.h"
#include "net/ktls.h"
#include "process/capsule.h"

#define STANDBY_SOON_MS	6000	/* less than the 10 s that the source waits for an answer */
#define STANDBY_MS	60000	/* a fork gives up if no keeper is taken for this long */
#define STANDBY_LOOK_MS	500
#define RESTORES_USER	128	/* active restores of one user */

/* A thread that waits for a standby keeper. */
struct claimant {
	struct list_head list;
	u32 uid;
};

static LIST_HEAD(standby_keepers);
static unsigned int standby_count;		/* counts chances to get one; pool_lock */
static DECLARE_WAIT_QUEUE_HEAD(standby_wait);	/* woken when that count changes */
static LIST_HEAD(active_restores);
static LIST_HEAD(claimants);
static LIST_HEAD(batches);			/* fork batches with children yet to begin */
static u64 last_batch;				/* id of the latest batch; pool_lock */
static DEFINE_MUTEX(pool_lock);	/* protects the four lists */
static unsigned long last_taken;		/* jiffies of the last take; pool_lock */

static struct ctm_mig_dst *alloc_restore(int cgroup_fd, u64 fork)
{
	struct ctm_mig_dst *l = kzalloc(sizeof(*l), GFP_KERNEL_ACCOUNT);
	int err;

	if (!l)
		return ERR_PTR(-ENOMEM);
	kref_init(&l->ref);
	INIT_LIST_HEAD(&l->list);
	INIT_LIST_HEAD(&l->groups);
	xa_init(&l->thread_sets);
	ctm_todo_init(&l->todo);
	ctm_bound_names_init(&l->names);
	init_waitqueue_head(&l->wait);
	init_waitqueue_head(&l->read);
	init_waitqueue_head(&l->lane_wait);
	mutex_init(&l->turn);
	l->fork = fork;
	l->keeper_pid = get_pid(task_tgid(current));
	l->buf = kmalloc(REC_USUAL, GFP_KERNEL_ACCOUNT);
	err = l->buf ? ctm_capsule_open(cgroup_fd, &l->capsule) : -ENOMEM;
	if (err) {
		ctm_dest_put(l);
		return ERR_PTR(err);
	}
	return l;
}

/* Leave the standby list. Return false if an OFFER has already taken the keeper. */
static bool stop_waiting(struct ctm_mig_dst *l)
{
	bool was;

	mutex_lock(&pool_lock);
	was = !list_empty(&l->list) && !l->m.id.gpid;
	if (was)
		list_del_init(&l->list);
	mutex_unlock(&pool_lock);
	return was;
}

static bool standby_is_over(const struct ctm_mig_dst *l)
{
	return READ_ONCE(l->taken) || READ_ONCE(l->dismissed) || READ_ONCE(l->verdict) == ABORTED;
}

/* Dismiss a standby keeper. Pass the result to wake_dismissed() after dropping pool_lock. */
static struct ctm_mig_dst *dismiss_keeper(struct ctm_mig_dst *l)
{
	lockdep_assert_held(&pool_lock);
	kref_get(&l->ref);
	list_del_init(&l->list);
	WRITE_ONCE(l->dismissed, true);
	return l;
}

static void wake_dismissed(struct ctm_mig_dst *l)
{
	wake_up_all(&l->wait);
	ctm_dest_put(l);
}

int ctm_dest_dismiss(pid_t nr)
{
	struct pid *pid = find_get_pid(nr);
	struct ctm_mig_dst *l, *found = NULL;
	int err = -ESRCH;

	if (!pid)
		return -ESRCH;
	mutex_lock(&pool_lock);
	list_for_each_entry(l, &active_restores, list)
		if (l->keeper_pid == pid)
			err = -EBUSY;
	list_for_each_entry(l, &standby_keepers, list)
		if (l->keeper_pid == pid) {
			found = dismiss_keeper(l);
			err = 0;
			break;
		}
	mutex_unlock(&pool_lock);
	if (found)
		wake_dismissed(found);
	put_pid(pid);
	return err;
}

void ctm_dest_dismiss_all(void)
{
	struct ctm_mig_dst *l;

	do {
		mutex_lock(&pool_lock);
		l = list_first_entry_or_null(&standby_keepers, struct ctm_mig_dst, list);
		if (l)
			dismiss_keeper(l);
		mutex_unlock(&pool_lock);
		if (l)
			wake_dismissed(l);
	} while (l);
}

void ctm_restore_batch_open(struct ctm_restore_batch *o)
{
	mutex_lock(&pool_lock);
	o->id = ++last_batch;
	list_add(&o->list, &batches);
	mutex_unlock(&pool_lock);
}

void ctm_restore_batch_close(struct ctm_restore_batch *o)
{
	struct ctm_mig_dst *l, *found;

	mutex_lock(&pool_lock);
	list_del(&o->list);
	mutex_unlock(&pool_lock);
	do {				/* no keeper can join this batch any more */
		found = NULL;
		mutex_lock(&pool_lock);
		list_for_each_entry(l, &standby_keepers, list)
			if (l->fork == o->id) {
				found = dismiss_keeper(l);
				break;
			}
		mutex_unlock(&pool_lock);
		if (found)
			wake_dismissed(found);
	} while (found);
}

/* The caller holds pool_lock. */
static bool batch_is_open(u64 fork)
{
	struct ctm_restore_batch *o;

	list_for_each_entry(o, &batches, list)
		if (o->id == fork)
			return true;
	return false;
}

/* Join the standby list. Return false if the keeper's fork batch is closed. */
static bool begin_waiting(struct ctm_mig_dst *l)
{
	bool ret;

	mutex_lock(&pool_lock);
	ret = !l->fork || batch_is_open(l->fork);
	if (ret) {
		list_add_tail(&l->list, &standby_keepers);
		WRITE_ONCE(standby_count, standby_count + 1);
	}
	mutex_unlock(&pool_lock);
	if (ret)
		wake_up(&standby_wait);
	return ret;
}

struct ctm_mig_dst *ctm_dest_wait(struct ctm_land *arg)
{
	struct ctm_mig_dst *l = alloc_restore(arg->cgroup_fd, arg->fork);
	int err;

	if (IS_ERR(l))
		return l;
	err = -ECANCELED;
	if ((l->fork && !ctm_capsule_again(&l->capsule)) || !begin_waiting(l))
		goto out_put;

	err = wait_event_interruptible(l->wait, standby_is_over(l));
	if (err && stop_waiting(l))
		goto out_put;
	if (err)			/* already taken: only a fatal signal interrupts now */
		err = wait_event_killable(l->wait, standby_is_over(l));
	if (READ_ONCE(l->dismissed)) {
		err = -ECANCELED;
		goto out_put;
	}
	if (err) {			/* killed after it was taken, but before BEGIN */
		ctm_dest_fail(l, EINTR, "the keeper was interrupted");
		goto out_put;
	}
	if (!READ_ONCE(l->taken)) {
		err = -ECONNABORTED;
		goto out_put;
	}
	ctm_trace_phase(&l->m.id, CTM_PHASE_WOKEN);
	arg->flags = l->p->flags | (ctm_is_rehomed(l->p->gpid) ? CTM_ADOPT_REHOMED : 0);
	if (le32_to_cpu(l->offer.flags) & CTM_HO_OFFER_PRIVILEGED)
		arg->flags |= CTM_LAND_PRIVILEGED;
	if (l->from_checkpoint)
		arg->flags |= CTM_LAND_CHECKPOINT;
	arg->pid = le32_to_cpu(l->begin.leader);
	arg->uid = le32_to_cpu(l->offer.uid);
	arg->mono_off_ns = le64_to_cpu(l->begin.mono_off_ns);
	arg->boot_off_ns = le64_to_cpu(l->begin.boot_off_ns);
	arg->gpid = l->m.id.gpid;
	arg->hole = le64_to_cpu(l->begin.hole);
	arg->hole_len = le64_to_cpu(l->begin.hole_len);
	arg->threads = (arg->hole_len - CTM_HOLE_BYTES) / CTM_HOLE_PER_THREAD;
	arg->fork = l->batch_id;
	arg->confinement = l->offer.confinement;
	arg->rss = le64_to_cpu(l->offer.rss);
	arg->at_home = ctm_process_is_home(l->p) && arg->confinement.boot == ctm_node_boot();
	arg->remote = !ctm_process_is_home(l->p);
	arg->names = l->offer.names;
	memcpy(arg->cwd, l->cwd, sizeof(arg->cwd));
	return l;

out_put:
	ctm_dest_put(l);
	return ERR_PTR(err);
}

unsigned int ctm_standby_count(void)
{
	struct ctm_mig_dst *l;
	unsigned int n = 0;

	mutex_lock(&pool_lock);
	list_for_each_entry(l, &standby_keepers, list)
		n += !l->fork;
	mutex_unlock(&pool_lock);
	return n;
}

/* Return the active restore of @gpid, or NULL. */
static struct ctm_mig_dst *find_restore(u64 gpid)
{
	struct ctm_mig_dst *l;

	lockdep_assert_held(&pool_lock);
	list_for_each_entry(l, &active_restores, list)
		if (l->m.id.gpid == gpid)
			return l;
	return NULL;
}

static unsigned int count_restores(u32 uid)
{
	struct ctm_mig_dst *l;
	unsigned int n = 0;

	list_for_each_entry(l, &active_restores, list)
		n += l->uid == uid;
	return n;
}

/* Of users with equally many restores, the one who has waited longest goes first. */
static bool has_turn(const struct claimant *me)
{
	unsigned int mine = count_restores(me->uid);
	const struct claimant *c;
	bool earlier = true;

	list_for_each_entry(c, &claimants, list) {
		earlier &= c != me;
		if (c->uid != me->uid && count_restores(c->uid) < mine + earlier)
			return false;
	}
	return mine < RESTORES_USER;
}

static void claim_begin(struct claimant *c, const struct ctm_ho_offer *o)
{
	c->uid = le32_to_cpu(o->uid);
	mutex_lock(&pool_lock);
	list_add_tail(&c->list, &claimants);
	mutex_unlock(&pool_lock);
}

static void claim_end(struct claimant *c)
{
	mutex_lock(&pool_lock);
	list_del(&c->list);
	if (!list_empty(&standby_keepers))	/* it may be another user's turn now */
		WRITE_ONCE(standby_count, standby_count + 1);
	mutex_unlock(&pool_lock);
	wake_up(&standby_wait);
}

/* Prefer a keeper reserved for batch @fork to an unreserved one. The caller holds pool_lock. */
static struct ctm_mig_dst *find_standby(const struct claimant *c, u64 fork)
{
	struct ctm_mig_dst *l, *any = NULL;

	list_for_each_entry(l, &standby_keepers, list) {
		if (fork && l->fork == fork)
			return l;
		if (!l->fork && !any)
			any = l;
	}
	return any && has_turn(c) ? any : NULL;
}

/*
 * Take a standby keeper for a child of batch @fork, or for a handoff if @fork is 0. Return NULL if
 * none is waiting, or ERR_PTR(-EBUSY) if the process is already being restored.
 */
static struct ctm_mig_dst *take_standby(const struct claimant *c, const struct ctm_ho_id *id,
					u64 fork)
{
	struct ctm_mig_dst *l;

	mutex_lock(&pool_lock);
	l = find_standby(c, fork);
	if (find_restore(id->gpid)) {
		l = ERR_PTR(-EBUSY);
	} else if (l) {
		kref_get(&l->ref);
		ctm_ho_dest_init(&l->m, id);
		l->uid = c->uid;
		list_move_tail(&l->list, &active_restores);
		WRITE_ONCE(last_taken, jiffies);
	}
	mutex_unlock(&pool_lock);
	return l;
}

int ctm_pool_empty_error(char *why)
{
	snprintf(why, CTM_REASON_MAX, ctm_ktls_daemon() ?
		 "%s: no restorer is ready (too many arrivals): try again" :
		 "%s: no restorer is ready (is continuumd running?)", ctm_node_name());
	return -EXDEV;
}

/* continuumd replaces each keeper that is taken, so wait briefly before refusing an OFFER. */
struct ctm_mig_dst *ctm_pool_take(const struct ctm_ho_id *id, const struct ctm_ho_offer *o)
{
	unsigned long end = jiffies + msecs_to_jiffies(STANDBY_SOON_MS);
	struct ctm_mig_dst *l;
	struct claimant c;
	unsigned int come;

	claim_begin(&c, o);
	for (;;) {
		come = READ_ONCE(standby_count);
		l = take_standby(&c, id, 0);
		if (l || time_after(jiffies, end) || !ctm_ktls_daemon() || !ctm_node_is_up())
			break;
		/* Poll, because there is no wakeup when the node goes down. */
		wait_event_timeout(standby_wait, READ_ONCE(standby_count) != come,
				   msecs_to_jiffies(POLL_MS));
	}
	claim_end(&c);
	return l;
}

struct ctm_mig_dst *ctm_pool_take_for_child(const struct ctm_restore_batch *o,
					    const struct ctm_ho_id *id)
{
	unsigned long begun = jiffies, last;
	struct ctm_mig_dst *l;
	struct claimant c;
	unsigned int come;

	claim_begin(&c, o->offer);
	for (;;) {
		come = READ_ONCE(standby_count);
		l = take_standby(&c, id, o->id);
		last = READ_ONCE(last_taken);
		if (time_before(last, begun))
			last = begun;
		if (l || !o->wanted(o) || !ctm_node_is_up() ||
		    time_after(jiffies, last + msecs_to_jiffies(STANDBY_MS)))
			break;
		wait_event_timeout(standby_wait, READ_ONCE(standby_count) != come,
				   msecs_to_jiffies(STANDBY_LOOK_MS));
	}
	claim_end(&c);
	return l;
}

static u64 still_to_come(const struct ctm_mig_dst *l)
{
	u64 all = le64_to_cpu(l->offer.rss);

	return all - min(all, READ_ONCE(l->raw_read));
}

/* Local restores get no promise, because a user's image can claim any size. */
u64 ctm_pool_promised_bytes(const struct ctm_mig_dst *but)
{
	struct ctm_mig_dst *l;
	u64 rss = 0;

	mutex_lock(&pool_lock);
	list_for_each_entry(l, &active_restores, list)
		if (l != but && l->source != ctm_node_id() && READ_ONCE(l->verdict) == UNDECIDED)
			rss += still_to_come(l);
	mutex_unlock(&pool_lock);
	return rss;
}

struct ctm_mig_dst *ctm_pool_find_process(u64 gpid)
{
	struct ctm_mig_dst *l;

	mutex_lock(&pool_lock);
	l = find_restore(gpid);
	if (l)
		kref_get(&l->ref);
	mutex_unlock(&pool_lock);
	return l;
}

struct ctm_mig_dst *ctm_pool_find_attempt(const struct ctm_ho_id *id)
{
	struct ctm_mig_dst *l, *found = NULL;

	mutex_lock(&pool_lock);
	list_for_each_entry(l, &active_restores, list)
		if (ctm_ho_id_equal(&l->m.id, id)) {
			kref_get(&l->ref);
			found = l;
			break;
		}
	mutex_unlock(&pool_lock);
	return found;
}

struct ctm_mig_dst *ctm_pool_find_held(u64 gpid)
{
	struct ctm_mig_dst *l, *found = NULL;

	mutex_lock(&pool_lock);
	list_for_each_entry(l, &active_restores, list) {
		enum ctm_ho_dest_state s = READ_ONCE(l->m.state);

		if (l->m.id.gpid == gpid && (s == CTM_HO_DST_PREPARED || s == CTM_HO_DST_LIMBO ||
					     s == CTM_HO_DST_STARTED)) {
			kref_get(&l->ref);
			found = l;
			break;
		}
	}
	mutex_unlock(&pool_lock);
	return found;
}

void ctm_pool_remove(struct ctm_mig_dst *l)
{
	mutex_lock(&pool_lock);
	list_del_init(&l->list);
	mutex_unlock(&pool_lock);
}
