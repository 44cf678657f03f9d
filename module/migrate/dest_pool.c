// SPDX-License-Identifier: GPL-2.0
/*
 * The standby keepers that wait for a process, and the restores that are in progress.
 *
 * A struct ctm_landing is in waiting_landers until an offer or a fork takes it, and then in
 * live_landings until the restore is over.
 */
#include <linux/pid.h>
#include <linux/slab.h>

#include "base/trace.h"
#include "migrate/dest_internal.h"
#include "net/ktls.h"
#include "process/capsule.h"

#define LANDER_SOON_MS	6000	/* of the 10 s that the source waits for an answer */
#define LANDER_MS	60000	/* without any keeper that waits, for whomever */
#define LANDER_LOOK_MS	500

static LIST_HEAD(waiting_landers);
static unsigned int landers_come;		/* counts those that came into it; under landers_lock ... */
static DECLARE_WAIT_QUEUE_HEAD(landers_wait);	/* ... for a change of that */
static LIST_HEAD(live_landings);
static LIST_HEAD(orders);			/* forks with children that have not all begun to land */
static u64 last_order;				/* number of the latest; under landers_lock */
static DEFINE_MUTEX(landers_lock);	/* the three lists */
static unsigned long lander_taken;		/* jiffies: when the last was; written under landers_lock */

static struct ctm_landing *landing_new(int cgroup_fd, u64 fork)
{
	struct ctm_landing *l = kzalloc(sizeof(*l), GFP_KERNEL_ACCOUNT);
	int err;

	if (!l)
		return ERR_PTR(-ENOMEM);
	kref_init(&l->ref);
	INIT_LIST_HEAD(&l->list);
	INIT_LIST_HEAD(&l->groups);
	ctm_todo_init(&l->todo);
	ctm_rendezvous_init(&l->names);
	init_waitqueue_head(&l->wait);
	init_waitqueue_head(&l->read);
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

/* off the list of waiting keepers; false: an OFFER was faster */
static bool stop_waiting(struct ctm_landing *l)
{
	bool was;

	mutex_lock(&landers_lock);
	was = !list_empty(&l->list) && !l->m.id.gpid;
	if (was)
		list_del_init(&l->list);
	mutex_unlock(&landers_lock);
	return was;
}

static bool heard(const struct ctm_landing *l)
{
	return READ_ONCE(l->taken) || READ_ONCE(l->dismissed) || READ_ONCE(l->verdict) == ABORTED;
}

/* Holds landers_lock.  Return: @l, which wake_sent_away() wakes when that is unlocked */
static struct ctm_landing *send_away(struct ctm_landing *l)
{
	lockdep_assert_held(&landers_lock);
	kref_get(&l->ref);
	list_del_init(&l->list);
	WRITE_ONCE(l->dismissed, true);
	return l;
}

static void wake_sent_away(struct ctm_landing *l)
{
	wake_up_all(&l->wait);
	ctm_dest_put(l);
}

int ctm_land_dismiss(pid_t nr)
{
	struct pid *pid = find_get_pid(nr);
	struct ctm_landing *l, *found = NULL;
	int err = -ESRCH;

	if (!pid)
		return -ESRCH;
	mutex_lock(&landers_lock);
	list_for_each_entry(l, &live_landings, list)
		if (l->keeper_pid == pid)
			err = -EBUSY;
	list_for_each_entry(l, &waiting_landers, list)
		if (l->keeper_pid == pid) {
			found = send_away(l);
			err = 0;
			break;
		}
	mutex_unlock(&landers_lock);
	if (found)
		wake_sent_away(found);
	put_pid(pid);
	return err;
}

void ctm_land_dismiss_all(void)
{
	struct ctm_landing *l;

	do {
		mutex_lock(&landers_lock);
		l = list_first_entry_or_null(&waiting_landers, struct ctm_landing, list);
		if (l)
			send_away(l);
		mutex_unlock(&landers_lock);
		if (l)
			wake_sent_away(l);
	} while (l);
}

void ctm_land_order_open(struct ctm_land_order *o)
{
	mutex_lock(&landers_lock);
	o->id = ++last_order;
	list_add(&o->list, &orders);
	mutex_unlock(&landers_lock);
}

void ctm_land_order_close(struct ctm_land_order *o)
{
	struct ctm_landing *l, *found;

	mutex_lock(&landers_lock);
	list_del(&o->list);
	mutex_unlock(&landers_lock);
	do {				/* no more come */
		found = NULL;
		mutex_lock(&landers_lock);
		list_for_each_entry(l, &waiting_landers, list)
			if (l->fork == o->id) {
				found = send_away(l);
				break;
			}
		mutex_unlock(&landers_lock);
		if (found)
			wake_sent_away(found);
	} while (found);
}

/* holds landers_lock */
static bool has_children(u64 fork)
{
	struct ctm_land_order *o;

	list_for_each_entry(o, &orders, list)
		if (o->id == fork)
			return true;
	return false;
}

/* false: it came for another child of a fork that has no more */
static bool begin_waiting(struct ctm_landing *l)
{
	bool ret;

	mutex_lock(&landers_lock);
	ret = !l->fork || has_children(l->fork);
	if (ret) {
		list_add_tail(&l->list, &waiting_landers);
		WRITE_ONCE(landers_come, landers_come + 1);
	}
	mutex_unlock(&landers_lock);
	if (ret)
		wake_up(&landers_wait);
	return ret;
}

struct ctm_landing *ctm_land_wait(struct ctm_land *arg)
{
	struct ctm_landing *l = landing_new(arg->cgroup_fd, arg->fork);
	int err;

	if (IS_ERR(l))
		return l;
	err = -ECANCELED;
	if ((l->fork && !ctm_capsule_again(&l->capsule)) || !begin_waiting(l))
		goto out_put;

	err = wait_event_interruptible(l->wait, heard(l));
	if (err && stop_waiting(l))
		goto out_put;
	if (err)			/* what is no kill comes too late */
		err = wait_event_killable(l->wait, heard(l));
	if (READ_ONCE(l->dismissed)) {
		err = -ECANCELED;
		goto out_put;
	}
	if (err) {			/* taken, but not to the end: BEGIN is not there yet */
		ctm_dest_fail(l, EINTR, "the keeper was interrupted");
		goto out_put;
	}
	if (!READ_ONCE(l->taken)) {
		err = -ECONNABORTED;
		goto out_put;
	}
	trace_handoff_phase(&l->m.id, CTM_PHASE_WOKEN);
	arg->flags = l->p->flags;
	arg->pid = le32_to_cpu(l->begin.leader);
	arg->uid = le32_to_cpu(l->offer.uid);
	arg->mono_off_ns = le64_to_cpu(l->begin.mono_off_ns);
	arg->boot_off_ns = le64_to_cpu(l->begin.boot_off_ns);
	arg->gpid = l->m.id.gpid;
	arg->hole = le64_to_cpu(l->begin.hole);
	arg->hole_len = le64_to_cpu(l->begin.hole_len);
	arg->threads = (arg->hole_len - CTM_HOLE_BYTES) / CTM_HOLE_PER_THREAD;
	arg->fork = l->order ? l->order->id : 0;
	return l;

out_put:
	ctm_dest_put(l);
	return ERR_PTR(err);
}

unsigned int ctm_landers_waiting(void)
{
	struct ctm_landing *l;
	unsigned int n = 0;

	mutex_lock(&landers_lock);
	list_for_each_entry(l, &waiting_landers, list)
		n += !l->fork;
	mutex_unlock(&landers_lock);
	return n;
}

/* the landing of @gpid that is alive, or NULL */
static struct ctm_landing *live_landing(u64 gpid)
{
	struct ctm_landing *l;

	lockdep_assert_held(&landers_lock);
	list_for_each_entry(l, &live_landings, list)
		if (l->m.id.gpid == gpid)
			return l;
	return NULL;
}

/* who waits for a child of @fork alone, if there is one, else for whomever; holds landers_lock */
static struct ctm_landing *find_lander(u64 fork)
{
	struct ctm_landing *l, *any = NULL;

	list_for_each_entry(l, &waiting_landers, list) {
		if (fork && l->fork == fork)
			return l;
		if (!l->fork && !any)
			any = l;
	}
	return any;
}

/*
 * @fork: the order of which it is a child, or 0
 * Return: NULL: none waits; ERR_PTR(-EBUSY): a process lands once at a time
 */
static struct ctm_landing *take_lander(const struct ctm_ho_id *id, u64 fork)
{
	struct ctm_landing *l;

	mutex_lock(&landers_lock);
	l = find_lander(fork);
	if (live_landing(id->gpid)) {
		l = ERR_PTR(-EBUSY);
	} else if (l) {
		kref_get(&l->ref);
		ctm_ho_dest_init(&l->m, id);
		list_move_tail(&l->list, &live_landings);
		WRITE_ONCE(lander_taken, jiffies);
	}
	mutex_unlock(&landers_lock);
	return l;
}

int ctm_pool_empty_error(char *why)
{
	snprintf(why, CTM_REASON_MAX, ctm_ktls_daemon() ?
		 "%s: no restorer is ready, as many land there: try again" :
		 "%s: no restorer is ready (is continuumd running?)", ctm_node_name());
	return -EXDEV;
}

/* continuumd makes another as soon as the last was taken: so not at once the process of an OFFER is refused */
struct ctm_landing *ctm_pool_take(const struct ctm_ho_id *id)
{
	unsigned long end = jiffies + msecs_to_jiffies(LANDER_SOON_MS);
	struct ctm_landing *l;
	unsigned int come;

	for (;;) {
		come = READ_ONCE(landers_come);
		l = take_lander(id, 0);
		if (l || time_after(jiffies, end) || !ctm_ktls_daemon() || !ctm_node_is_up())
			return l;
		/* nobody wakes us when the node goes down */
		wait_event_timeout(landers_wait, READ_ONCE(landers_come) != come, msecs_to_jiffies(POLL_MS));
	}
}

struct ctm_landing *ctm_pool_take_for_child(const struct ctm_land_order *o,
					    const struct ctm_ho_id *id)
{
	unsigned long begun = jiffies, last;
	struct ctm_landing *l;
	unsigned int come;

	for (;;) {
		come = READ_ONCE(landers_come);
		l = take_lander(id, o->id);
		last = READ_ONCE(lander_taken);
		if (time_before(last, begun))
			last = begun;
		if (l || !o->wanted(o) || !ctm_node_is_up() ||
		    time_after(jiffies, last + msecs_to_jiffies(LANDER_MS)))
			return l;
		wait_event_timeout(landers_wait, READ_ONCE(landers_come) != come,
				   msecs_to_jiffies(LANDER_LOOK_MS));
	}
}

/* what others need that are on their way here; of some of it the room has gone already */
u64 ctm_pool_promised_bytes(const struct ctm_landing *but)
{
	struct ctm_landing *l;
	u64 rss = 0;

	mutex_lock(&landers_lock);
	list_for_each_entry(l, &live_landings, list)
		if (l != but && READ_ONCE(l->verdict) == UNDECIDED)
			rss += le64_to_cpu(l->offer.rss);
	mutex_unlock(&landers_lock);
	return rss;
}

struct ctm_landing *ctm_pool_find_process(u64 gpid)
{
	struct ctm_landing *l;

	mutex_lock(&landers_lock);
	l = live_landing(gpid);
	if (l)
		kref_get(&l->ref);
	mutex_unlock(&landers_lock);
	return l;
}

struct ctm_landing *ctm_pool_find_attempt(const struct ctm_ho_id *id)
{
	struct ctm_landing *l, *found = NULL;

	mutex_lock(&landers_lock);
	list_for_each_entry(l, &live_landings, list)
		if (ctm_ho_id_equal(&l->m.id, id)) {
			kref_get(&l->ref);
			found = l;
			break;
		}
	mutex_unlock(&landers_lock);
	return found;
}

/* the landing of @gpid that waits for COMMIT or for somebody's word, or NULL */
struct ctm_landing *ctm_pool_find_held(u64 gpid)
{
	struct ctm_landing *l, *found = NULL;

	mutex_lock(&landers_lock);
	list_for_each_entry(l, &live_landings, list) {
		enum ctm_ho_dest_state s = READ_ONCE(l->m.state);

		if (l->m.id.gpid == gpid && (s == CTM_HO_DST_PREPARED || s == CTM_HO_DST_LIMBO ||
					     s == CTM_HO_DST_STARTED)) {
			kref_get(&l->ref);
			found = l;
			break;
		}
	}
	mutex_unlock(&landers_lock);
	return found;
}

void ctm_pool_remove(struct ctm_landing *l)
{
	mutex_lock(&landers_lock);
	list_del_init(&l->list);
	mutex_unlock(&landers_lock);
}
