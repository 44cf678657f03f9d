// SPDX-License-Identifier: GPL-2.0
/*
 * land.c - the destination's side of a handoff
 *
 * Who holds a struct ctm_landing: the keeper's file (from LAND to its release)
 * and the serve thread of the connection (from OFFER to the end).  What is to be
 * done is decided by core/handoff.c, stepped under todo.lock; the serve thread
 * does it.  While the restorer builds it alone receives from the connection, and
 * the serve thread only waits (`reading` says that it is inside).  A restorer builds each
 * process of the capsule, and they take turns: one of them reads at any time.
 *
 * A child of a fork lands in the same way, from an image that is stored here: a worker
 * of the fork stands in for the serve thread, and has no connection.
 */
#include <linux/delay.h>
#include <linux/fdtable.h>
#include <linux/file.h>
#include <linux/mm.h>
#include <linux/namei.h>
#include <linux/pid_namespace.h>
#include <linux/poll.h>
#include <linux/ptrace.h>
#include <linux/rseq.h>
#include <linux/sched/mm.h>
#include <linux/sched/signal.h>
#include <linux/sched/task.h>
#include <linux/sched/task_stack.h>
#include <linux/slab.h>
#include <linux/uaccess.h>

#include "api/netlink.h"
#include "base/fault.h"
#include "base/trace.h"
#include "compat/compat.h"
#include "dump/bound_names.h"
#include "dump/dump.h"
#include "lifecycle/ttl.h"
#include "migrate/dest.h"
#include "migrate/frame.h"
#include "migrate/image_buf.h"
#include "net/ktls.h"
#include "process/clock.h"
#include "process/format.h"
#include "process/route.h"
#include "process/timeouts.h"
#include "remote/file.h"
#include "remote/homefs.h"
#include "remote/tty.h"
#include "signal/deliver.h"

#define IO_MS		25000	/* longer than a freeze may take, with a terminal: 20 s */
#define POLL_MS		200
#define ROOM_SPARE	(16ul << 20)	/* memory that a landing must leave free */
#define GO_MS		10000
#define RSEQ_MIN_LEN	32	/* every kernel accepts an rseq area of this length, and none less */
#define ABORT_DRAIN_MS	3000
#define REC_USUAL	16384	/* most records are shorter, and what is allocated may have to be cleared */

enum verdict { UNDECIDED, GO, ABORTED };

/** struct landed_group - one process of the capsule, from its TASK record on */
struct landed_group {
	struct list_head list;		/* landing's groups, todo.lock; constant once GO */
	u32 pid;			/* in its capsule */
	u32 stops;			/* the signal that has stopped it, 0: none ... */
	bool stop_told;			/* ... which its parent knows */
	bool quiet;			/* not told for the moment that a child has stopped */
	struct pid *tgid;		/* once a thread of it was in the last wait */
	bool dumpable;			/* the program is; its restorer never is */
	bool queueing;			/* its main thread still queues the COMMIT's signals; todo.lock */
	unsigned int queued;		/* how many of them it was given; that thread's alone */
	const void *files;		/* its table of descriptors, to compare only */
	struct landed_group *table;	/* from COMMIT on: the first group with that table */
	struct mutex remove_lock;	/* that of @table covers the two flags below */
	bool closed;			/* of @table: the restorer's descriptor is closed */
	bool unmapped;			/* the restorer is gone from this process */
};

struct ctm_landing {
	struct kref ref;
	struct list_head list;		/* landers_lock: waiting, or alive */
	u64 fork;			/* it waits for a child of that order alone; 0: for whomever */
	struct ctm_capsule capsule;
	struct pid *keeper_pid;
	struct ctm_rendezvous names;	/* that restorers have made; settled with the verdict */

	struct ctm_todo todo;		/* its lock covers m and the fields up to the blank line */
	struct ctm_ho_dest m;
	enum ctm_ho_outcome_type told;	/* to the table of outcomes: finding a place there is slow */
	unsigned int waiting;		/* threads in the last wait */
	unsigned int gone;		/* threads that left it after GO */
	bool killed;			/* one of them was: it will not leave */
	unsigned int queuers;		/* groups that are queueing */
	struct list_head groups;
	bool end_read;
	bool built;
	bool closed;			/* the keeper's file is */
	struct pid *leader;		/* of the restored process, seen in the last wait */

	enum verdict verdict;		/* written once under todo.lock */
	wait_queue_head_t wait;		/* for verdict, taken, dismissed, gone */
	bool taken;			/* an OFFER took this keeper, and BEGIN has come */
	bool dismissed;			/* while it waited; written under landers_lock */
	struct ctm_conn *conn;		/* of the serve thread */
	const struct ctm_land_order *order;	/* in its place: of a fork, ... */
	u64 image_at;			/* ... read so far; the restorer's */
	u32 index;
	atomic_t reading;
	wait_queue_head_t read;		/* for reading to be 0 */
	struct mutex turn;		/* of whoever reads records or pages: covers buf, check, raw_left, building */
	struct ctm_process *p;
	bool p_is_new;
	u32 source;
	bool admitted;			/* by the gate, which is told of the end */
	struct ctm_ho_offer offer;
	struct ctm_ho_begin begin;
	struct ctm_rec_head head;
	u32 threads;			/* of all processes; 0: HEAD has not come, nobody can be waited for */
	u64 caps;			/* permitted capabilities of the program, as validated */
	u32 building;			/* pid of the one whose records come */
	bool stopped;			/* those that stop have: the others may go */
	struct ctm_image_state check;	/* the restorer's (one reader) */
	bool ready, ready_told;		/* the restorer asks for records; the source knows */
	u64 raw_left;			/* bytes of pages still to be read, ... */
	u32 copy_of;			/* ... 0: that come, else from that member's memory, ... */
	u64 copy_at;			/* ... from there on */
	unsigned long noted;		/* jiffies: when the machine last heard that it goes on */
	struct ctm_ho_commit *commit;
	size_t commit_len;
	struct ctm_keeper *keeper;	/* once GO */
	struct ctm_keeper *next_keeper;	/* the same until then: had early, for a COMMIT cannot fail */
	void *buf;			/* a record: at first REC_USUAL, ... */
	bool buf_full;			/* ... CTM_REC_ROOM once there was a longer one */
	int error;
	char why[CTM_REASON_MAX];
};

static LIST_HEAD(waiting_landers);
static unsigned int landers_come;		/* counts those that came into it; under landers_lock ... */
static DECLARE_WAIT_QUEUE_HEAD(landers_wait);	/* ... for a change of that */
static LIST_HEAD(live_landings);
static LIST_HEAD(orders);			/* forks with children that have not all begun to land */
static u64 last_order;				/* number of the latest; under landers_lock */
static DEFINE_MUTEX(landers_lock);	/* the three lists */
static unsigned long lander_taken;		/* jiffies: when the last was; written under landers_lock */
static const struct ctm_land_gate *land_gate;

static void landing_free(struct kref *ref)
{
	struct ctm_landing *l = container_of(ref, struct ctm_landing, ref);
	struct landed_group *g, *next;

	list_for_each_entry_safe(g, next, &l->groups, list) {
		put_pid(g->tgid);
		kfree(g);
	}
	ctm_rendezvous_settle(&l->names, false);
	ctm_capsule_close(&l->capsule);
	put_pid(l->keeper_pid);
	put_pid(l->leader);
	ctm_process_put(l->p);
	kvfree(l->commit);
	kvfree(l->buf);
	kfree(l);
}

static void landing_put(struct ctm_landing *l)
{
	kref_put(&l->ref, landing_free);
}

/* ---- stepping the machine ---- */

static int step(struct ctm_landing *l, struct ctm_ho_event *ev)
{
	struct ctm_ho_actions a;
	int err;

	ev->now = ktime_get_ns();
	mutex_lock(&l->todo.lock);
	err = ctm_ho_dest_step(&l->m, ev, &a);
	if (!err) {
		if (l->told != ctm_ho_dest_outcome(&l->m)) {
			l->told = ctm_ho_dest_outcome(&l->m);
			ctm_outcome_set(&l->m.id, false, l->told);
		}
		ctm_todo_add(&l->todo, &a);
	}
	mutex_unlock(&l->todo.lock);
	return err;
}

static void happen(struct ctm_landing *l, enum ctm_ho_event_type type, int error)
{
	struct ctm_ho_event ev = { .type = type, .error = error, .id = l->m.id };

	step(l, &ev);
}

/* @why is read on other nodes, too */
static void fail(struct ctm_landing *l, int error, const char *why)
{
	mutex_lock(&l->todo.lock);
	if (!l->why[0]) {
		snprintf(l->why, sizeof(l->why), "%s: %s", ctm_node_name(), why);
		l->error = error;
	}
	mutex_unlock(&l->todo.lock);
	happen(l, CTM_HO_EV_FAILED, error);
}

/* current, which reads from the connection: that broke, or it was itself killed meanwhile */
static void reading_failed(struct ctm_landing *l, int err)
{
	if (fatal_signal_pending(current))
		fail(l, ECANCELED, "the restorer died");
	else
		happen(l, CTM_HO_EV_CONN_LOST, -err);
}

/* ---- keepers that wait ---- */

#define LANDER_SOON_MS	6000	/* of the 10 s that the source waits for an answer */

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
		landing_put(l);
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
	landing_put(l);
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
		fail(l, EINTR, "the keeper was interrupted");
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
	landing_put(l);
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

static int none_ready(char *why)
{
	snprintf(why, CTM_REASON_MAX, ctm_ktls_daemon() ?
		 "%s: no restorer is ready, as many land there: try again" :
		 "%s: no restorer is ready (is continuumd running?)", ctm_node_name());
	return -EXDEV;
}

/* continuumd makes another as soon as the last was taken: so not at once the process of an OFFER is refused */
static struct ctm_landing *expect_lander(const struct ctm_ho_id *id)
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

/* ---- the restorer's calls ---- */

static void reader_leave(struct ctm_landing *l)
{
	if (atomic_dec_and_test(&l->reading))
		wake_up_all(&l->read);
}

/* the connection is ours while the image comes; false: it is not, any more */
static bool reader_enter(struct ctm_landing *l)
{
	atomic_inc(&l->reading);
	smp_mb__after_atomic();		/* pairs with the serve thread's verdict, then reading */
	if (READ_ONCE(l->verdict) == UNDECIDED && (l->conn || l->order))
		return true;
	reader_leave(l);
	return false;
}

/* the image never decides what it may be here */
static int bound_creds(struct ctm_landing *l, const struct ctm_rec_creds *c)
{
	u32 uid = le32_to_cpu(l->offer.uid), gid = le32_to_cpu(l->offer.gid);
	bool root = !c->ruid || !c->euid || !c->suid || !c->fsuid || c->cap_permitted ||
		    c->cap_effective || c->cap_ambient;

	if (c->ruid != uid || c->rgid != gid) {
		fail(l, EPERM, "the image claims another user than the offer");
		return -EPERM;
	}
	if (root && !ctm_node_allow_root()) {
		fail(l, EPERM, "processes of root may not land here (allow_root)");
		return -EPERM;
	}
	l->caps = c->cap_permitted;
	return 0;
}

static int take_abort(struct ctm_landing *l, const struct ctm_rec *rec)
{
	const struct ctm_rec_abort *a = (const void *)(rec + 1);
	size_t n = rec->len - sizeof(*a);

	mutex_lock(&l->todo.lock);
	memcpy(l->why, a->text, n);
	l->why[n] = 0;
	l->error = a->error;
	mutex_unlock(&l->todo.lock);
	happen(l, CTM_HO_EV_ABORT, a->error);	/* of this attempt: same connection */
	return -ECONNABORTED;
}

/* signals that were applied to it elsewhere: not the restorer's business */
static int take_applied(struct ctm_landing *l, const struct ctm_rec *rec)
{
	int err = ctm_signals_load(l->p, (void *)(rec + 1), rec->len / sizeof(struct ctm_rec_applied));

	if (err)
		fail(l, ENOMEM, "out of memory");
	return err;
}

static void take_result(struct ctm_landing *l, const struct ctm_rec *rec)
{
	const struct ctm_rec_result *r = (const void *)(rec + 1);

	spin_lock(&l->p->lock);
	l->p->result_len = r->len;
	memcpy(l->p->result, r->data, sizeof(r->data));
	spin_unlock(&l->p->lock);
}

static void take_waits(struct ctm_landing *l, const struct ctm_rec *rec)
{
	const struct ctm_rec_waits *w = (const void *)(rec + 1);

	mutex_lock(&l->p->wait_lock);
	l->p->took = w->took;
	mutex_unlock(&l->p->wait_lock);
}

/* l->buf, which has the head of a record, gets room for the rest.  NULL: the landing has failed */
static struct ctm_rec *make_room(struct ctm_landing *l)
{
	struct ctm_rec *rec = l->buf;

	if (l->buf_full || ctm_rec_room(sizeof(*rec) + rec->len) <= REC_USUAL)
		return rec;
	rec = kvmalloc(CTM_REC_ROOM, GFP_KERNEL_ACCOUNT);
	if (!rec) {
		fail(l, ENOMEM, "out of memory");
		return NULL;
	}
	memcpy(rec, l->buf, sizeof(*rec));
	kvfree(l->buf);
	l->buf = rec;
	l->buf_full = true;
	return rec;
}

/* the next record of a stored image, which was judged when it came */
static int stored_record(struct ctm_landing *l)
{
	struct ctm_rec *rec = l->buf;
	int err = ctm_stored_read(l->order->image, &l->image_at, rec, sizeof(*rec));

	if (!err) {
		rec = make_room(l);
		if (!rec)
			return -ENOMEM;
	}
	if (!err && rec->len)
		err = ctm_stored_read(l->order->image, &l->image_at, rec + 1, rec->len);
	if (!err && rec->type == CTM_REC_CREDS)
		err = bound_creds(l, (void *)(rec + 1));
	if (!err && rec->type == CTM_REC_RESULT)
		take_result(l, rec);
	if (err)
		fail(l, -err, "its image cannot be read");
	return err ?: sizeof(*rec) + rec->len;
}

/* one record from the connection into l->buf, judged.  Return: its bytes or -errno */
static int next_record(struct ctm_landing *l)
{
	struct ctm_rec *rec = l->buf;
	const char *why;
	char text[CTM_REASON_MAX];
	int err;

	if (l->order)
		return stored_record(l);
	err = ctm_conn_recv(l->conn, rec, sizeof(*rec));
	if (err)
		goto lost;
	if (rec->len > CTM_REC_MAX - sizeof(*rec)) {
		why = "longer than any record";
		goto bad;
	}
	rec = make_room(l);
	if (!rec)
		return -ENOMEM;
	if (rec->len) {
		err = ctm_conn_recv(l->conn, rec + 1, rec->len);
		if (err)
			goto lost;
	}
	err = ctm_image_check(&l->check, rec, sizeof(*rec) + rec->len, &why);
	if (err)
		goto bad;
	if (rec->type == CTM_REC_ABORT)
		return take_abort(l, rec);
	if (rec->type == CTM_REC_CREDS) {
		err = bound_creds(l, (void *)(rec + 1));
		if (err)
			return err;
	}
	if (rec->type == CTM_REC_APPLIED && take_applied(l, rec))
		return -ENOMEM;
	if (rec->type == CTM_REC_RESULT)
		take_result(l, rec);
	if (rec->type == CTM_REC_WAITS)
		take_waits(l, rec);
	return sizeof(*rec) + rec->len;
bad:
	ctm_count(CTM_CNT_BAD_IMAGE);
	snprintf(text, sizeof(text), "bad image: record %llu of type %u: %s", l->check.records,
		 rec->type, why);
	fail(l, EBADMSG, text);
	return -EBADMSG;
lost:
	reading_failed(l, err);
	return -ECONNABORTED;
}

/* HEAD repeats what OFFER and BEGIN said, and the restorer lives by */
static int take_head(struct ctm_landing *l)
{
	const struct ctm_rec *rec = l->buf;

	memcpy(&l->head, rec + 1, sizeof(l->head));
	if (l->head.gpid == (l->order ? l->order->parent : l->m.id.gpid) && l->head.uid == le32_to_cpu(l->offer.uid) &&
	    l->head.flags == l->p->flags && l->head.leader == le32_to_cpu(l->begin.leader) &&
	    l->head.hole == le64_to_cpu(l->begin.hole) &&
	    l->head.hole_len == le64_to_cpu(l->begin.hole_len) &&
	    l->head.xstate_size == ctm_abi_self()->xstate_size) {
		l->threads = l->head.threads;
		l->building = l->head.leader;
		return 0;
	}
	fail(l, EBADMSG, "bad image: HEAD does not match what was offered");
	return -EBADMSG;
}

static int take_task(struct ctm_landing *l)
{
	const struct ctm_rec_task *t = (const void *)((const struct ctm_rec *)l->buf + 1);
	struct landed_group *g = kzalloc(sizeof(*g), GFP_KERNEL_ACCOUNT);

	if (!g) {
		fail(l, ENOMEM, "out of memory");
		return -ENOMEM;
	}
	g->pid = l->building;
	g->stops = t->stopped;
	g->stop_told = t->stop_told;
	g->dumpable = t->dumpable == 1;
	mutex_init(&g->remove_lock);
	mutex_lock(&l->todo.lock);
	list_add_tail(&g->list, &l->groups);
	mutex_unlock(&l->todo.lock);
	return 0;
}

/* the one whose records come: its TASK has, and only who reads adds another */
static struct landed_group *building(struct ctm_landing *l)
{
	return list_last_entry(&l->groups, struct landed_group, list);
}

static bool member_lives(const struct ctm_landing *l, u32 pid)
{
	struct task_struct *t;
	bool ret;

	rcu_read_lock();
	t = pid_task(find_pid_ns(pid, ns_of_pid(l->keeper_pid)), PIDTYPE_TGID);
	ret = t && !(t->flags & PF_EXITING) && !fatal_signal_pending(t);
	rcu_read_unlock();
	return ret;
}

/* the process whose records come */
static bool builder_lives(const struct ctm_landing *l)
{
	return member_lives(l, READ_ONCE(l->building));
}

/* nobody would read on */
static int died(struct ctm_landing *l)
{
	fail(l, ECANCELED, "the restorer of a process died");
	return -ECONNABORTED;
}

/*
 * A named pipe of which the process brings the name, and which is here, too: does anybody use it, or wait for its
 * other end?  Only the kernel can tell without disturbing them.  We are the restorer, and see its files.
 */
static int take_file(struct ctm_landing *l, const struct ctm_rec_file *f)
{
	const struct cred *own;
	struct cred *owner;
	struct path path;
	bool used;
	char *name;
	int err;

	if ((f->kind != CTM_FILE_PIPE_R && f->kind != CTM_FILE_PIPE_W) || !f->path_len ||
	    f->peer != f->id)		/* another opening of one that has come */
		return 0;
	name = kstrndup(f->path, f->path_len, GFP_KERNEL);
	owner = prepare_creds();
	if (!name || !owner) {
		kfree(name);
		if (owner)
			abort_creds(owner);
		return -ENOMEM;
	}
	/* the restorer may still have all that the keeper has */
	owner->fsuid = make_kuid(&init_user_ns, le32_to_cpu(l->offer.uid));
	owner->fsgid = make_kgid(&init_user_ns, le32_to_cpu(l->offer.gid));
	if (l->offer.uid)		/* root's process may look where root may */
		owner->cap_effective = (kernel_cap_t){ };
	own = override_creds(owner);
	err = kern_path(name, 0, &path);
	revert_creds(own);
	put_cred(owner);
	if (!err) {
		used = S_ISFIFO(d_inode(path.dentry)->i_mode) && READ_ONCE(d_inode(path.dentry)->i_pipe);
		path_put(&path);
		if (used) {
			fail(l, EBUSY, "others use a named pipe of that name there");
			err = -EBUSY;
		}
	}
	kfree(name);
	return err == -EBUSY ? err : 0;		/* the restorer says what else is wrong */
}

/* what of a record is our business, too.  Return: 0 or -errno */
static int take_own(struct ctm_landing *l)
{
	const struct ctm_rec *rec = l->buf;
	const void *p = rec + 1;

	switch (rec->type) {
	case CTM_REC_HEAD:
		return take_head(l);
	case CTM_REC_TREE:
		l->threads = ((const struct ctm_rec_tree *)p)->threads;
		return 0;
	case CTM_REC_TASK:
		return take_task(l);
	case CTM_REC_FILE:
		return take_file(l, p);
	case CTM_REC_NEXT:
		WRITE_ONCE(l->building, ((const struct ctm_rec_next *)p)->pid);
		return builder_lives(l) ? 0 : died(l);
	case CTM_REC_PENDING:		/* which it could not send to itself: it would not wait */
		if (((const struct ctm_rec_pending *)p)->signo == SIGSTOP && !building(l)->stops)
			building(l)->stops = SIGSTOP;
		return 0;
	default:
		return 0;
	}
}

/* once a second is often enough for a machine that waits for a minute */
static void note_progress(struct ctm_landing *l)
{
	if (time_before(jiffies, l->noted + HZ))
		return;
	l->noted = jiffies;
	happen(l, CTM_HO_EV_RECORD, 0);
}

static void note_record(struct ctm_landing *l)
{
	const struct ctm_rec *rec = l->buf;
	const struct ctm_rec_pages *pages = (const void *)(rec + 1);

	if (rec->type == CTM_REC_PAGES) {
		l->raw_left = (u64)pages->count * CTM_PAGE;
		l->copy_of = pages->from;
		l->copy_at = pages->vaddr;
	}
	if (rec->type == CTM_REC_END)
		WRITE_ONCE(l->end_read, true);
	note_progress(l);
}

/* the next record, behind the arg->len bytes that are there */
static int put_record(struct ctm_landing *l, struct ctm_record *arg)
{
	const struct ctm_rec *rec;
	size_t room;
	int n;

	ctm_fault("restore", "record");
	n = next_record(l);
	if (n > 0)
		n = take_own(l) ?: n;
	if (n < 0)
		return n;
	rec = l->buf;
	note_record(l);
	trace_handoff_record(&l->m.id, rec->type, n, false);
	room = ctm_rec_room(n);
	memset(l->buf + n, 0, room - n);
	if (copy_to_user(u64_to_user_ptr(arg->buf + arg->len), l->buf, room))
		return -EFAULT;
	arg->len += room;
	return 0;
}

/* has one more come, whole, that fits?  One by one is only what has to be waited for. */
static bool has_more(struct ctm_landing *l, const struct ctm_record *arg)
{
	struct ctm_rec rec;
	const void *ahead;
	size_t have;

	if (l->raw_left || l->end_read)
		return false;
	if (l->order) {
		u64 at = l->image_at;

		have = CTM_REC_MAX;
		if (ctm_stored_read(l->order->image, &at, &rec, sizeof(rec)))
			return false;
	} else {
		ahead = ctm_conn_ahead(l->conn, &have);
		if (have < sizeof(rec))
			return false;
		memcpy(&rec, ahead, sizeof(rec));
	}
	return rec.len <= have - sizeof(rec) &&
	       ctm_rec_room(sizeof(rec) + (size_t)rec.len) <= arg->buf_len - arg->len;
}

static int read_records(struct ctm_landing *l, struct ctm_record *arg)
{
	int err;

	lockdep_assert_held(&l->turn);
	if (arg->buf_len < CTM_REC_ROOM || l->raw_left)
		return -EINVAL;
	if (l->end_read)
		return -ENODATA;
	if (!reader_enter(l))
		return -ECONNABORTED;
	if (!l->ready) {
		trace_handoff_phase(&l->m.id, CTM_PHASE_LEADER);
		WRITE_ONCE(l->ready, true);
		wake_up_all(&l->todo.wait);
	}
	arg->len = 0;
	/* behind NEXT it is somebody else's turn to ask */
	do
		err = put_record(l, arg);
	while (!err && ((const struct ctm_rec *)l->buf)->type != CTM_REC_NEXT && has_more(l, arg));
	reader_leave(l);
	return err;
}

/* Restorers take turns by themselves; but a file can get into other hands, too. */
int ctm_landing_record(struct ctm_landing *l, struct ctm_record *arg)
{
	int err = mutex_lock_killable(&l->turn);

	if (err)
		return err;
	err = read_records(l, arg);
	mutex_unlock(&l->turn);
	return err;
}

/* the memory of a member that has come before: it is whole, and waits.  NULL: it is none, or dead */
static struct mm_struct *mm_of_member(struct ctm_landing *l, u32 nr)
{
	struct task_struct *t = NULL;
	struct landed_group *g;
	struct mm_struct *mm;

	rcu_read_lock();
	list_for_each_entry(g, &l->groups, list)	/* only who reads adds to it */
		if (g->pid == nr && g != building(l))
			t = pid_task(find_pid_ns(nr, ns_of_pid(l->keeper_pid)), PIDTYPE_TGID);
	if (t)
		get_task_struct(t);
	rcu_read_unlock();
	if (!t)
		return NULL;
	mm = get_task_mm(t);
	put_task_struct(t);
	return mm;
}

#define COPY_MAX	32

/* up to COPY_MAX pages of @mm from l->copy_at on, as far as @to has room.  Return: bytes or -errno */
static ssize_t copy_some(struct ctm_landing *l, struct mm_struct *mm, struct iov_iter *to)
{
	size_t off = offset_in_page(l->copy_at), done = 0, n;
	struct page *page[COPY_MAX];
	int locked = 1;
	long i, got;

	if (mmap_read_lock_killable(mm))
		return -EINTR;
	got = get_user_pages_remote(mm, l->copy_at - off,
				    min_t(size_t, COPY_MAX, DIV_ROUND_UP(off + iov_iter_count(to), PAGE_SIZE)),
				    FOLL_FORCE, page, &locked);
	if (locked)
		mmap_read_unlock(mm);
	for (i = 0; i < got; i++, off = 0) {
		n = min(iov_iter_count(to), PAGE_SIZE - off);
		done += copy_page_to_iter(page[i], off, n, to);
		put_page(page[i]);
	}
	l->copy_at += done;
	return got <= 0 ? -ENODATA : done ?: -EFAULT;
}

static int copy_member(struct ctm_landing *l, struct iov_iter *to)
{
	struct mm_struct *mm = mm_of_member(l, l->copy_of);
	ssize_t n = mm ? 1 : -ENODATA;

	while (n > 0 && iov_iter_count(to))
		n = copy_some(l, mm, to);
	if (mm)
		mmput(mm);
	if (n == -ENODATA)
		fail(l, ECANCELED, "a process whose memory another begins with is gone, or does not have it");
	return min_t(ssize_t, n, 0);
}

static int receive_pages(struct ctm_landing *l, struct iov_iter *to)
{
	if (l->copy_of)
		return copy_member(l, to);
	return l->order ? ctm_stored_read_iter(l->order->image, &l->image_at, to) :
	       ctm_conn_recv_iter(l->conn, to);
}

static ssize_t read_pages(struct ctm_landing *l, struct iov_iter *to)
{
	size_t n = min_t(u64, iov_iter_count(to), l->raw_left);
	int err;

	lockdep_assert_held(&l->turn);
	if (!n)
		return 0;
	ctm_fault("recv", "IMAGE");
	if (!reader_enter(l))
		return -ECONNABORTED;
	iov_iter_truncate(to, n);
	err = receive_pages(l, to);
	if (!err) {
		l->raw_left -= n;
		note_progress(l);
	} else if (err != -EFAULT) {
		reading_failed(l, err);
	}
	reader_leave(l);
	return err ? err : n;
}

ssize_t ctm_landing_read(struct ctm_landing *l, struct iov_iter *to)
{
	ssize_t ret = mutex_lock_killable(&l->turn);

	if (ret)
		return ret;
	ret = read_pages(l, to);
	mutex_unlock(&l->turn);
	return ret;
}

/* what is restored has no file at home but the streams of who restores it */
static int install_stream(const struct ctm_land_order *o, u64 handle)
{
	u64 i = handle - CTM_STREAM(0);
	int fd;

	if (i >= CTM_STREAMS || !o->stream[i])
		return -EBADF;
	fd = get_unused_fd_flags(0);
	if (fd >= 0)
		fd_install(fd, get_file(o->stream[i]));
	return fd;
}

int ctm_landing_file(struct ctm_landing *l, struct ctm_land_file *arg)
{
	int fd = -ECONNABORTED;

	if (arg->pad)
		return -EINVAL;
	if (reader_enter(l)) {
		if (l->order && l->order->restore)
			fd = install_stream(l->order, arg->handle);
		else
			fd = ctm_rfile_install(l->p, arg->handle, arg->oflags, arg->mode & S_IFMT,
					       l->order ? l->order->files : NULL);
		reader_leave(l);
	}
	if (fd < 0)
		return fd;
	arg->fd = fd;
	return 0;
}

int ctm_landing_name(struct ctm_landing *l, const struct ctm_land_name *arg)
{
	return arg->pad ? -EINVAL : ctm_rendezvous_add(&l->names, arg->fd);
}

int ctm_landing_homefs(struct ctm_landing *l, struct ctm_homefs *arg)
{
	int fd;

	arg->fd = -1;
	if (ctm_process_is_home(l->p))
		return 0;
	fd = ctm_homefs_open(l->p, le32_to_cpu(l->offer.uid), le32_to_cpu(l->offer.gid));
	if (fd < 0)
		return fd;
	arg->fd = fd;
	return 0;
}

int ctm_landing_fail(struct ctm_landing *l, struct ctm_land_fail *arg)
{
	arg->reason[CTM_REASON_MAX - 1] = 0;
	if (!arg->error || arg->error > 4095 || arg->pad)
		return -EINVAL;
	ctm_reason_copy(arg->reason, arg->reason);
	fail(l, arg->error, arg->reason);
	return 0;
}

/* what came in records was judged; no process may make the kernel add up what does not fit */
int ctm_landing_usage(struct ctm_landing *l, const struct ctm_land_usage *arg)
{
	struct ctm_usage u;
	u64 sum = 0;
	u32 i;
	int err = 0;

	if (!arg->count || arg->count > CTM_THREADS_MAX || arg->step < sizeof(u) || arg->step % 8 ||
	    !thread_group_leader(current) || READ_ONCE(l->verdict) != UNDECIDED)
		return -EINVAL;
	for (i = 0; !err && i < arg->count; i++) {
		if (copy_from_user(&u, u64_to_user_ptr(arg->first + (u64)i * arg->step), sizeof(u)))
			return -EFAULT;
		err = ctm_usage_ok(&u, &sum) ? ctm_usage_set(&u) : -EINVAL;
	}
	return err;
}

/* ---- seccomp filters rest until GO ---- */

/*
 * A restorer that has installed a filter of the program's cannot count on any system call, so it
 * comes in by a page fault.  It leaves the hole by go() alone, or by its end.
 */
static vm_fault_t trapdoor_fault(struct vm_fault *vmf)
{
	struct ctm_landing *l = vmf->vma->vm_private_data;	/* the area has the file, and that has us */
	struct pt_regs *regs = task_pt_regs(current);

	if (!(vmf->flags & FAULT_FLAG_USER) || READ_ONCE(l->verdict) == GO ||
	    task_active_pid_ns(current) != ns_of_pid(l->keeper_pid) || regs->ax >= TASK_SIZE_MAX)
		return VM_FAULT_SIGBUS;
	clear_syscall_work(SECCOMP);
	regs->ip = regs->ax;
	return VM_FAULT_NOPAGE;
}

int ctm_landing_mmap(struct ctm_landing *l, struct vm_area_struct *vma)
{
	static const struct vm_operations_struct trapdoor = { .fault = trapdoor_fault };

	if (!capable(CAP_SYS_ADMIN))
		return -EPERM;
	vma->vm_ops = &trapdoor;
	vma->vm_private_data = l;
	return 0;
}

/* ---- the last wait ---- */

/*
 * The restore invariant: while any thread of a restore holds a capability that the program does
 * not have, or is exempt from seccomp, no code of the image runs, and the kernel follows no
 * pointer of the image.  The last wait enforces it in three steps:
 *
 * 1. validate_thread() admits a thread only if it has dropped the restorer's capabilities and
 *    has nothing registered that the image or its owner can steer.  The restore is PREPARED when
 *    all threads of all members have been admitted.
 * 2. await_go() holds every thread until no thread will return to the restorer again.
 * 3. go() removes the restorer and ends the seccomp exemption.  Only then does it install the
 *    program's pointers, registers and signal mask, and make the process dumpable.
 */

static bool in_hole(const struct ctm_landing *l, const void __user *p)
{
	return (unsigned long)p - l->head.hole < l->head.hole_len;
}

/* Return: how the current thread violates the restore invariant, or NULL */
static const char *validate_thread(const struct ctm_landing *l)
{
	const void __user *rseq = ctm_task_rseq(current);
	sigset_t open;

	if (ctm_cap_u64(current_cred()->cap_permitted) & ~l->caps)
		return "the restorer has not dropped its capabilities";
	if (ctm_task_dumpable(current, current->mm))
		return "the restorer is dumpable";
	if ((rseq && !in_hole(l, rseq)) || ctm_task_robust_list(current) || current->clear_child_tid)
		return "the restorer has registered a pointer of the program";
	siginitsetinv(&open, sigmask(SIGKILL) | sigmask(SIGSTOP));
	sigandnsets(&open, &open, &current->blocked);
	return sigisemptyset(&open) ? NULL : "the restorer has unblocked a signal";
}

/**
 * struct last_wait - what one thread brings to the last wait
 * @arg: the argument of the call
 * @rseq: the start of the restorer's rseq area, as the kernel has filled it in
 */
struct last_wait {
	struct ctm_last_wait arg;
	struct rseq rseq;
};

/*
 * The restorer has registered an rseq area of its own with the program's length and signature.
 * The kernel writes the fields only when they change, so the program's area takes them over.
 * A fault here is the program's own: the kernel answers it with SIGSEGV at the next update.
 */
static void install_rseq(struct last_wait *w)
{
	struct rseq __user *area = u64_to_user_ptr(w->arg.rseq);

	if (!ctm_task_rseq(current))
		return;
	ctm_task_rseq(current) = area;
	if (get_user(w->rseq.rseq_cs, &area->rseq_cs) || copy_to_user(area, &w->rseq, RSEQ_MIN_LEN))
		pr_debug("continuum: cannot write the rseq area of thread %d\n", current->pid);
}

static void install_pointers(struct last_wait *w)
{
	install_rseq(w);
	ctm_task_robust_list(current) = u64_to_user_ptr(w->arg.robust_list);
	current->clear_child_tid = u64_to_user_ptr(w->arg.clear_child_tid);
}

#define USER_FLAGS	(X86_EFLAGS_CF | X86_EFLAGS_PF | X86_EFLAGS_AF | X86_EFLAGS_ZF | \
			 X86_EFLAGS_SF | X86_EFLAGS_TF | X86_EFLAGS_DF | X86_EFLAGS_OF | \
			 X86_EFLAGS_RF | X86_EFLAGS_AC | X86_EFLAGS_ID | X86_EFLAGS_NT)

static bool regs_good(const struct ctm_regs *r)
{
	return r->ip < TASK_SIZE_MAX && r->sp < TASK_SIZE_MAX && r->ds <= 0xffff && r->es <= 0xffff;
}

static void set_regs(const struct ctm_regs *r)
{
	struct pt_regs *to = task_pt_regs(current);

	to->r15 = r->r15;
	to->r14 = r->r14;
	to->r13 = r->r13;
	to->r12 = r->r12;
	to->bp = r->bp;
	to->bx = r->bx;
	to->r11 = r->r11;
	to->r10 = r->r10;
	to->r9 = r->r9;
	to->r8 = r->r8;
	to->cx = r->cx;
	to->dx = r->dx;
	to->si = r->si;
	to->di = r->di;
	to->ip = r->ip;
	to->sp = r->sp;
	to->flags = (to->flags & ~USER_FLAGS) | (r->flags & USER_FLAGS);
	to->orig_ax = r->orig_ax;
}

/* ns from now until @deadline of a clock, as this process sees it */
static s64 time_left(u32 clock, s64 deadline)
{
	s64 mono, boot, now;

	ctm_clock_offsets(current, &mono, &boot);
	switch (clock) {
	case CLOCK_REALTIME:
	case CLOCK_TAI:
		now = ktime_get_real_ns();
		break;
	case CLOCK_BOOTTIME:
		now = ktime_get_boottime_ns() + boot;
		break;
	default:
		now = ktime_get_ns() + mono;
	}
	return deadline - now;
}

static u64 *timeout_reg(struct ctm_regs *r, enum ctm_timeout_reg reg)
{
	switch (reg) {
	case CTM_TIMEOUT_DX:
		return (u64 *)&r->dx;
	case CTM_TIMEOUT_R10:
		return (u64 *)&r->r10;
	default:
		return (u64 *)&r->r8;
	}
}

/* nanosleep says what is left when a handler ends it, or would have: as the kernel does */
static void tell_rest(const struct ctm_land_thread *t, const struct __kernel_timespec *left)
{
	u64 to = t->regs.orig_ax == __NR_nanosleep ? t->regs.si : t->regs.r10;

	if (to && copy_to_user((void __user *)to, left, sizeof(*left)))
		return;			/* it would answer EFAULT: as good as the program's own doing */
}

/*
 * An interrupted call goes on with the time that is left.  Its timeout is
 * rewritten below the red zone of its stack, where a signal's frame might come
 * to lie: by then the call has read it.
 */
static int rewrite_timeout(struct ctm_land_thread *t)
{
	s64 left = time_left(t->restart_clock, t->deadline_ns);
	struct __kernel_timespec ts;
	u64 at = (t->regs.sp - 128 - sizeof(ts)) & ~15ull;
	const struct ctm_timeout *to;

	if (t->restart == CTM_RESTART_CALL) {
		to = ctm_call_timeout(t->regs.orig_ax);
		return to ? ctm_timeout_set(current, to, timeout_reg(&t->regs, to->reg),
					    t->regs.sp, left) : -EINVAL;
	}
	left = max_t(s64, left, 1);
	if (t->restart == CTM_RESTART_POLL) {
		t->regs.dx = min_t(u64, DIV_ROUND_UP_ULL(left, NSEC_PER_MSEC), INT_MAX);
		return 0;
	}
	ts.tv_sec = div_s64_rem(left, NSEC_PER_SEC, &(s32){ 0 });
	ts.tv_nsec = left - ts.tv_sec * NSEC_PER_SEC;
	if (t->restart == CTM_RESTART_NANOSLEEP)
		tell_rest(t, &ts);
	if (copy_to_user((void __user *)at, &ts, sizeof(ts)))
		return -EFAULT;
	if (t->restart == CTM_RESTART_FUTEX)
		t->regs.r10 = at;
	else if (t->regs.orig_ax == __NR_nanosleep)
		t->regs.di = at;
	else
		t->regs.dx = at;
	return 0;
}

static int is_file(const void *want, struct file *f, unsigned int fd)
{
	return f == want ? fd + 1 : 0;
}

/* the restorer's descriptor of the landing */
static void close_own(struct file *file)
{
	int fd = iterate_fd(current->files, 0, is_file, file);

	if (fd)
		close_fd(fd - 1);
}

static sigset_t signal_set(u64 bits)
{
	sigset_t set;

	BUILD_BUG_ON(sizeof(set) != sizeof(bits));
	memcpy(&set, &bits, sizeof(set));
	sigdelsetmask(&set, sigmask(SIGKILL) | sigmask(SIGSTOP));
	return set;
}

/* One that stops takes nothing else before that: in the end it gets its own mask, and makes its call again. */
static void set_mask(const struct landed_group *g, const struct ctm_land_thread *t)
{
	bool waits = t->flags & CTM_LAND_WAITMASK || g->stops;
	sigset_t mask = signal_set(g->stops ? ~0ull : waits ? t->waitmask : t->sigmask);

	if (waits) {
		current->saved_sigmask = signal_set(t->sigmask);
		set_restore_sigmask();
	}
	sigprocmask(SIG_SETMASK, &mask, NULL);
}

/* signals that came with the COMMIT; none if an operator's RECOVER took its place */
static const struct ctm_rec_pending *commit_pending(const struct ctm_landing *l, unsigned int *n)
{
	*n = l->commit ? le32_to_cpu(l->commit->npending) : 0;
	return l->commit ? l->commit->pending : NULL;
}

/* those that were sent to this thread alone */
static void queue_own(struct ctm_landing *l)
{
	unsigned int n;
	const struct ctm_rec_pending *v = commit_pending(l, &n), *end = v + n;
	pid_t tid = task_pid_vnr(current);
	struct kernel_siginfo info;

	for (; v < end; v++) {
		if (v->tid != tid || v->signo == SIGSTOP)
			continue;
		memcpy(&info, v->siginfo, sizeof(info));
		if (send_sig_info(v->signo, &info, current))
			send_sig(v->signo, current, 1);	/* no room for its siginfo */
	}
}

static u32 mark_of(const struct ctm_landing *l, const struct landed_group *g)
{
	return g->pid == le32_to_cpu(l->begin.leader) ? 0 : CTM_PENDING_GROUP | g->pid;
}

static void end_queueing(struct ctm_landing *l, struct landed_group *g)
{
	lockdep_assert_held(&l->todo.lock);
	if (!g->queueing)
		return;
	g->queueing = false;
	WRITE_ONCE(l->queuers, l->queuers - 1);
	if (!l->queuers)
		wake_up_all(&l->wait);
}

/* A member that was killed while it queued signals must not hold up the others. */
static void drop_dead_queuers(struct ctm_landing *l)
{
	struct landed_group *g;

	mutex_lock(&l->todo.lock);
	list_for_each_entry(g, &l->groups, list)
		if (g->queueing && !member_lives(l, g->pid))
			end_queueing(l, g);
	mutex_unlock(&l->todo.lock);
}

/*
 * The next signal to the whole process for its main thread to queue, 0: no more.  Only
 * the process itself may say who sent a signal; of what it could not queue at
 * least the bare signal is.
 */
static int next_shared(struct ctm_landing *l, struct landed_group *g)
{
	unsigned int n;
	const struct ctm_rec_pending *v = commit_pending(l, &n);
	void __user *to = (void __user *)(task_pt_regs(current)->sp - CTM_SEEK_SIGINFO);

	if (g->queued && !sigismember(&current->signal->shared_pending.signal, v[g->queued - 1].signo))
		kill_pid(g->tgid, v[g->queued - 1].signo, 1);
	while (g->queued < n) {
		const struct ctm_rec_pending *next = &v[g->queued++];

		if (next->tid != mark_of(l, g) || next->signo == SIGSTOP)
			continue;
		if (!copy_to_user(to, next->siginfo, sizeof(next->siginfo)))
			return next->signo;
		kill_pid(g->tgid, next->signo, 1);
	}
	if (g->stops)
		kill_pid(g->tgid, SIGSTOP, 1);
	mutex_lock(&l->todo.lock);
	end_queueing(l, g);
	mutex_unlock(&l->todo.lock);
	return 0;
}

/* The first thread to leave does this for its process, so the program never sees the restorer. */
static void remove_restorer(struct ctm_landing *l, struct landed_group *g, struct file *file)
{
	mutex_lock(&g->table->remove_lock);
	if (!g->table->closed) {
		close_own(file);
		ctm_rfile_claim_locks(g->table->pid);
	}
	g->table->closed = true;
	if (!g->unmapped) {
		vm_munmap(l->head.hole, l->head.hole_len);
		if (g->dumpable)
			ctm_make_dumpable();
	}
	g->unmapped = true;
	mutex_unlock(&g->table->remove_lock);
}

static loff_t go(struct ctm_landing *l, struct landed_group *g, struct file *file,
		 struct last_wait *w)
{
	struct ctm_land_thread *t = &w->arg.thread;
	bool all;

	if (current->seccomp.mode)
		set_syscall_work(SECCOMP);
	remove_restorer(l, g, file);
	install_pointers(w);
	queue_own(l);
	/* where that is not its memory, it is nobody's loss but its own */
	if (l->order && l->order->index_at &&
	    copy_to_user(u64_to_user_ptr(l->order->index_at), &l->index,
			 sizeof(l->index)))
		l->index = 0;
	if (t->restart != CTM_RESTART_NONE && rewrite_timeout(t))
		t->restart = CTM_RESTART_NONE;	/* no stack there: the time begins anew */
	set_regs(&t->regs);
	set_mask(g, t);
	/* the kernel looks at an interrupted call, and at a mask to be put back, only on the way of a signal */
	if ((s64)t->regs.orig_ax >= 0 || g->stops)
		set_thread_flag(TIF_SIGPENDING);

	mutex_lock(&l->todo.lock);
	all = ++l->gone == l->threads;
	mutex_unlock(&l->todo.lock);
	if (all) {
		trace_handoff_phase(&l->m.id, CTM_PHASE_RUNNING);
		wake_up_all(&l->wait);
	}
	return t->regs.ax;
}

/* the process of current, if that is of the capsule; todo.lock is held */
static struct landed_group *group_of(struct ctm_landing *l)
{
	struct landed_group *g;

	if (task_active_pid_ns(current) != ns_of_pid(l->keeper_pid))
		return NULL;
	list_for_each_entry(g, &l->groups, list)
		if (g->pid == task_tgid_vnr(current))
			return g;
	return NULL;
}

/* one more thread is here; the last makes it PREPARED.  NULL: it has no business here */
static struct landed_group *arrive(struct ctm_landing *l)
{
	struct landed_group *g;
	bool built = false;

	mutex_lock(&l->todo.lock);
	g = group_of(l);
	if (g) {
		if (!g->tgid)
			g->tgid = get_pid(task_tgid(current));
		if (!l->leader && !mark_of(l, g))
			l->leader = get_pid(g->tgid);
		g->files = current->files;
		if (!l->waiting++)
			trace_handoff_phase(&l->m.id, CTM_PHASE_WAITING);
		built = l->waiting == l->threads && l->leader && l->end_read && !l->built;
		l->built |= built;
	}
	mutex_unlock(&l->todo.lock);
	if (built) {
		trace_handoff_phase(&l->m.id, CTM_PHASE_BUILT);
		happen(l, CTM_HO_EV_BUILT, 0);
	}
	return g;
}

/* the leader's main thread */
static bool is_first(struct ctm_landing *l)
{
	return task_pid_vnr(current) == le32_to_cpu(l->begin.leader);
}

/* what the leader could do without must be known before it counts as here */
static bool settled(struct ctm_landing *l)
{
	const char *violation = validate_thread(l);
	char why[CTM_REASON_MAX];
	int err;

	if (violation) {
		fail(l, EPERM, violation);
		return false;
	}
	/* the files of a child stay where its parent's are: nobody has to be asked */
	err = is_first(l) && !l->order ? ctm_rfiles_settle(l->p) : 0;
	if (!err)
		return true;
	snprintf(why, sizeof(why), "a file that stays at home: %s", ctm_error_words(err));
	fail(l, -err, why);
	return false;
}

/* No thread leaves while a main thread still returns to the restorer to queue signals. */
static bool may_leave(struct ctm_landing *l, struct landed_group *g)
{
	return (g->stops || READ_ONCE(l->stopped)) && !READ_ONCE(l->queuers);
}

/* Return: 0: it may go; a signal that it is to queue first; -ECONNABORTED; -ERESTARTSYS: it was killed */
static int await_go(struct ctm_landing *l, struct landed_group *g)
{
	/* pairs with set_verdict(): what was done to the groups before GO is seen */
	int ret = wait_event_killable(l->wait, smp_load_acquire(&l->verdict) != UNDECIDED);

	if (ret)
		return ret;
	if (READ_ONCE(l->verdict) == ABORTED)
		return -ECONNABORTED;
	ret = thread_group_leader(current) ? next_shared(l, g) : 0;
	while (!ret) {
		long left = wait_event_killable_timeout(l->wait, may_leave(l, g), HZ);

		if (left)
			return min(left, 0L);
		drop_dead_queuers(l);
	}
	return ret;
}

static int read_last_wait(struct last_wait *w, const void __user *arg)
{
	const struct ctm_land_thread *t = &w->arg.thread;
	const void __user *own = ctm_task_rseq(current);

	if (copy_from_user(&w->arg, arg, sizeof(w->arg)))
		return -EFAULT;
	if (!regs_good(&t->regs) || t->restart > CTM_RESTART_CALL || !own != !w->arg.rseq)
		return -EINVAL;
	if (!own)
		return 0;
	/* The kernel checks the range of an rseq area only when the area is registered. */
	if (w->arg.rseq % RSEQ_MIN_LEN || w->arg.rseq >= TASK_SIZE_MAX ||
	    ctm_task_rseq_len(current) > TASK_SIZE_MAX - w->arg.rseq)
		return -EINVAL;
	return copy_from_user(&w->rseq, own, RSEQ_MIN_LEN) ? -EFAULT : 0;
}

loff_t ctm_landing_seek(struct ctm_landing *l, struct file *file, loff_t arg)
{
	struct landed_group *g = NULL;
	struct last_wait w;
	loff_t ret = read_last_wait(&w, u64_to_user_ptr((u64)arg));

	if (ret)
		return ret;
	get_file(file);			/* go() closes the caller's descriptor */
	if (READ_ONCE(l->verdict) == UNDECIDED && settled(l)) {
		g = arrive(l);
	} else {			/* back from queueing a signal, or too late */
		mutex_lock(&l->todo.lock);
		g = group_of(l);
		mutex_unlock(&l->todo.lock);
	}
	ret = g ? await_go(l, g) : -ECONNABORTED;
	if (ret == -ERESTARTSYS) {
		fail(l, ESRCH, "a restored thread was killed");
		WRITE_ONCE(l->killed, true);
		wake_up_all(&l->wait);
	}
	if (!ret)
		ret = go(l, g, file, &w);
	fput(file);
	return ret;
}

/* ---- the keeper's file ---- */

struct ctm_keeper *ctm_landing_keeper(struct ctm_landing *l)
{
	return smp_load_acquire(&l->keeper);
}

__poll_t ctm_landing_poll(struct ctm_landing *l, struct file *f, struct poll_table_struct *pt)
{
	struct ctm_keeper *k = ctm_landing_keeper(l);

	if (k)
		return ctm_keeper_poll(k, f, pt);
	poll_wait(f, &l->wait, pt);
	k = ctm_landing_keeper(l);
	if (k)
		return ctm_keeper_poll(k, f, pt);
	return READ_ONCE(l->verdict) == ABORTED ? EPOLLHUP : 0;
}

void ctm_landing_close(struct ctm_landing *l)
{
	struct ctm_keeper *k;

	mutex_lock(&l->todo.lock);
	l->closed = true;
	k = l->keeper;
	mutex_unlock(&l->todo.lock);
	if (k)
		ctm_keeper_free(k);
	else
		fail(l, ECANCELED, "the restorer died");
	landing_put(l);
}

/* ---- the serve thread: judging an offer ---- */

static int room_for(u64 rss, char *why)
{
	u64 room = (u64)si_mem_available() << PAGE_SHIFT;

	if (rss + ROOM_SPARE <= room)
		return 0;
	snprintf(why, CTM_REASON_MAX, "%s: no room: needs %llu MiB, has %llu MiB", ctm_node_name(),
		 rss >> 20, room >> 20);
	return -EXDEV;
}

/* what others need that are on their way here; of some of it the room has gone already */
static u64 promised(const struct ctm_landing *but)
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

int ctm_land_judge(const struct ctm_ho_offer *o, u32 n, char *why)
{
	struct ctm_abi abi;

	if (!ctm_node_accepting()) {
		snprintf(why, CTM_REASON_MAX, "%s does not accept processes now", ctm_node_name());
		return -EXDEV;
	}
	if (!o->uid && !ctm_node_allow_root()) {
		snprintf(why, CTM_REASON_MAX, "%s: processes of root may not land there (allow_root)",
			 ctm_node_name());
		return -EXDEV;
	}
	if (le32_to_cpu(o->flags) & CTM_HO_OFFER_CLUSTER && !o->ttl) {
		snprintf(why, CTM_REASON_MAX, "%s: its time to live is over", ctm_node_name());
		return -ETIME;
	}
	ctm_ho_abi_get(&abi, &o->abi);
	if (ctm_abi_compatible(&abi, ctm_abi_self(), why))
		return -EXDEV;
	return room_for(le64_to_cpu(o->rss) * n, why);
}

/* the registry's entry: ours when it comes home, else a new one */
static int enter_process(struct ctm_landing *l)
{
	struct ctm_process *p = ctm_process_find(l->m.id.gpid);

	if (p && (p->here || p->ended)) {
		ctm_process_put(p);
		strscpy(l->why, "a process of that id is here", sizeof(l->why));
		return -EEXIST;
	}
	if (!p) {
		p = ctm_process_new(l->m.id.gpid, le64_to_cpu(l->offer.family));
		if (IS_ERR(p))
			return PTR_ERR(p);
		p->host = l->source;
		p->epoch = l->m.id.epoch;
		l->p_is_new = true;
	}
	l->p = p;
	p->flags = le32_to_cpu(l->offer.flags) & CTM_ADOPT_FLAGS;
	l->next_keeper = ctm_keeper_new(p);
	if (!l->next_keeper || ctm_signals_load(p, NULL, 0))
		return -ENOMEM;
	return p->flags & CTM_ADOPT_TTY && !p->term ? ctm_term_create(p) : 0;
}

#define CLEAR_STEP_MS	100
#define CLEAR_MS	5000

static struct ctm_landing *landing_of(u64 gpid)
{
	struct ctm_landing *l;

	mutex_lock(&landers_lock);
	l = live_landing(gpid);
	if (l)
		kref_get(&l->ref);
	mutex_unlock(&landers_lock);
	return l;
}

/*
 * One landing of a process at a time.  An earlier one may still wait for a word that
 * was lost: the source would not try again if it had not aborted that attempt.
 */
static int clear_way(const struct ctm_ho_id *id, char *why)
{
	struct ctm_landing *l;
	unsigned int ms;

	for (ms = 0; ms < CLEAR_MS; ms += CLEAR_STEP_MS) {
		l = landing_of(id->gpid);
		if (!l)
			return 0;
		if (ctm_ho_id_supersedes(id, &l->m.id))
			happen(l, CTM_HO_EV_SUPERSEDED, ECANCELED);
		landing_put(l);
		msleep(CLEAR_STEP_MS);
	}
	strscpy(why, "an earlier landing of it has not ended here", CTM_REASON_MAX);
	return -EBUSY;
}

static void refuse(struct ctm_conn *c, const struct ctm_ho_id *id, int err, const char *why)
{
	ctm_count(CTM_CNT_HANDOFF_REFUSED);
	ctm_ho_send_text(c, CTM_HO_FRAME_REFUSE, id, -err, why);
}

int ctm_land_accept(struct ctm_conn *c, const struct ctm_ho_id *id, const struct ctm_ho_offer *o,
		    u64 mono_rx, u64 boot_rx, char *why)
{
	unsigned int n = le32_to_cpu(o->nidents);
	size_t len = sizeof(struct ctm_ho_accept) + (n + 7) / 8;
	struct ctm_ho_accept *a;
	unsigned long *bits;
	int err = -ENOMEM;

	bits = kvcalloc(BITS_TO_LONGS(n + 1), sizeof(long), GFP_KERNEL_ACCOUNT);
	a = kvzalloc(len, GFP_KERNEL_ACCOUNT);
	if (!bits || !a)
		goto out;
	err = ctm_idents_check(o->idents, le32_to_cpu(o->ident_bytes), n, bits, why);
	if (!err && why[0])
		err = -EXDEV;		/* something that it needs is not here */
	if (err)
		goto out;
	a->nidents = o->nidents;
	memcpy(a->bits, bits, (n + 7) / 8);
	a->mono_rx = cpu_to_le64(mono_rx);
	a->boot_rx = cpu_to_le64(boot_rx);
	a->mono_tx = cpu_to_le64(ktime_get_ns());
	a->boot_tx = cpu_to_le64(ktime_get_boottime_ns());
	trace_handoff_phase(id, CTM_PHASE_ACCEPT);
	err = ctm_ho_send(c, CTM_HO_FRAME_ACCEPT, id, a, len, NULL, 0);
out:
	kvfree(a);
	kvfree(bits);
	return err;
}

/* from an OFFER to a landing; ACCEPT or REFUSE was sent.  NULL: not even that */
static struct ctm_landing *consider(struct ctm_conn *c, const struct ctm_ho_frame *f, u64 mono_rx,
				    u64 boot_rx)
{
	const struct ctm_ho_offer *o = (const void *)(f + 1);
	struct ctm_ho_event ev = { .type = CTM_HO_EV_OFFER, .ok = true };
	struct ctm_landing *l = NULL;
	struct ctm_peer_info from;
	char why[CTM_REASON_MAX] = "";
	int err;

	ctm_ho_frame_id(f, &ev.id);
	trace_handoff_phase(&ev.id, CTM_PHASE_OFFERED);
	err = ctm_peer_by_id(ctm_conn_peer(c), &from);
	if (!err && (ev.id.src_boot != ctm_conn_peer_boot(c) || ev.id.dst_boot != ctm_node_boot()))
		err = -ESTALE;
	if (!err)
		err = ctm_land_judge(o, 1, why);
	if (err)
		goto no;
	do {				/* another OFFER of it may have waited for a lander, too */
		err = clear_way(&ev.id, why);
		l = err ? NULL : expect_lander(&ev.id);
	} while (IS_ERR(l));
	if (!err && !l)
		err = none_ready(why);
	if (err)
		goto no;
	if (land_gate && le32_to_cpu(o->flags) & CTM_HO_OFFER_CLUSTER) {
		err = land_gate->admit(from.id, le64_to_cpu(o->rss), l->why);
		l->admitted = !err;
	}
	l->conn = c;
	l->source = from.id;
	l->offer = *o;
	if (!err)
		err = room_for(le64_to_cpu(o->rss) + promised(l), l->why);
	if (!err)
		err = ctm_outcome_reserve(&ev.id, false);
	if (!err)
		err = enter_process(l);
	if (!err)
		err = ctm_conn_read_ahead(c);
	if (!err)
		err = ctm_land_accept(c, &ev.id, o, mono_rx, boot_rx, l->why);
	if (!err)
		ctm_rfiles_expect(l->p);
	strscpy(why, l->why[0] ? l->why : "cannot land", sizeof(why));
no:
	if (err)
		refuse(c, &ev.id, err, why[0] ? why : "refused");
	ev.ok = !err;
	ev.error = -err;
	if (l)
		step(l, &ev);
	return l;
}

/* ---- the serve thread: actions ---- */

/*
 * Wait until the restorer does not touch the connection any more.  It leaves by itself when the
 * source has heard our ABORT and closes; only who does not leave has the connection cut under him.
 */
static void expel_reader(struct ctm_landing *l)
{
	if (l->conn && !wait_event_timeout(l->read, !atomic_read(&l->reading),
					   msecs_to_jiffies(ABORT_DRAIN_MS)))
		ctm_conn_abort(l->conn);
	wait_event(l->read, !atomic_read(&l->reading));
}

static void set_verdict(struct ctm_landing *l, enum verdict v)
{
	mutex_lock(&l->todo.lock);
	if (l->verdict == UNDECIDED)
		smp_store_release(&l->verdict, v);
	mutex_unlock(&l->todo.lock);
	wake_up_all(&l->wait);
	ctm_rendezvous_settle(&l->names, READ_ONCE(l->verdict) == GO);
}

/* nobody has said why: the machine gave up by itself */
static void say_why(struct ctm_landing *l)
{
	mutex_lock(&l->todo.lock);
	if (!l->error)
		l->error = l->m.error ?: ECANCELED;
	if (!l->why[0] && l->error == ETIMEDOUT)
		snprintf(l->why, sizeof(l->why), "%s: what builds the process does not go on",
			 ctm_node_name());
	else if (!l->why[0])
		snprintf(l->why, sizeof(l->why), "%s gave up: %s", ctm_node_name(),
			 ctm_error_words(l->error));
	mutex_unlock(&l->todo.lock);
}

static int tell_abort(struct ctm_landing *l)
{
	say_why(l);
	return ctm_ho_send_text(l->conn, CTM_HO_FRAME_ABORT, &l->m.id, l->error, l->why);
}

static void do_discard(struct ctm_landing *l)
{
	set_verdict(l, ABORTED);
	if (l->conn && atomic_read(&l->reading))
		tell_abort(l);		/* now: expelling the reader may break the connection */
	expel_reader(l);
	if (l->leader)
		kill_pid(l->leader, SIGKILL, 1);
	if (l->why[0])
		pr_info_ratelimited("continuum: process %s: landing given up: %s\n", ctm_gpid_words(l->m.id.gpid),
				    l->why);
	ctm_count(CTM_CNT_HANDOFF_ABORTED);
}

/* the threads queue what came with the COMMIT themselves, and stop after that: they need to run for it */
static void take_pending(struct ctm_landing *l)
{
	unsigned int i, n;
	const struct ctm_rec_pending *v = commit_pending(l, &n);
	struct landed_group *g;

	list_for_each_entry(g, &l->groups, list) {
		for (i = 0; i < n; i++)
			if (v[i].signo == SIGSTOP && v[i].tid == mark_of(l, g) && !g->stops)
				g->stops = SIGSTOP;
		g->queueing = n || g->stops;
		l->queuers += g->queueing;
	}
}

#define STOP_MS		1000

/* its parent is told what it was told before, but for the keeper, which is a new one */
static void await_stop(const struct ctm_landing *l, const struct landed_group *g, unsigned long until)
{
	struct task_struct *t = get_pid_task(g->tgid, PIDTYPE_TGID);

	if (!t)
		return;
	while (!(READ_ONCE(t->signal->flags) & (SIGNAL_STOP_STOPPED | SIGNAL_GROUP_EXIT)) &&
	       time_before(jiffies, until))
		usleep_range(100, 500);
	ctm_stop_told(t, g->stop_told && mark_of(l, g) ? 0 : g->stops);
	put_task_struct(t);
}

/* that a child has stopped once more is no news: all wait here, and cannot say so themselves */
static void hush(struct landed_group *g, bool on)
{
	struct task_struct *t;

	if (!on && !g->quiet)
		return;
	t = get_pid_task(g->tgid, PIDTYPE_TGID);
	if (!t)
		return;
	if (on)
		g->quiet = ctm_nocldstop(t, true) == 0;
	else
		ctm_nocldstop(t, false);
	put_task_struct(t);
}

/* GO; who was stopped stops again at its first step, before the others can look */
static void let_go(struct ctm_landing *l)
{
	unsigned long until = jiffies + msecs_to_jiffies(STOP_MS);
	struct landed_group *g;
	bool any = false;

	list_for_each_entry(g, &l->groups, list)
		any |= g->stops;
	if (any)
		list_for_each_entry(g, &l->groups, list)
			hush(g, true);
	set_verdict(l, GO);
	list_for_each_entry(g, &l->groups, list)
		if (g->stops)
			await_stop(l, g, until);
	list_for_each_entry(g, &l->groups, list)
		hush(g, false);
	WRITE_ONCE(l->stopped, true);
	wake_up_all(&l->wait);
}

static void leave_gate(struct ctm_landing *l, bool here)
{
	if (l->admitted)
		land_gate->landed(here);
	l->admitted = false;
}

/* a hop that the cluster decided takes one of the TTL */
static void take_life(struct ctm_landing *l)
{
	const struct ctm_ho_offer *o = &l->offer;
	u32 ttl = le32_to_cpu(o->ttl);

	if (ttl && le32_to_cpu(o->flags) & CTM_HO_OFFER_CLUSTER)
		ttl--;
	spin_lock(&l->p->lock);
	ctm_life_land(&l->p->life, ttl, le32_to_cpu(o->ttl_max),
		      (u64)le32_to_cpu(o->lease_ms) * NSEC_PER_MSEC,
		      (u64)le32_to_cpu(o->lease_used_ms) * NSEC_PER_MSEC);
	spin_unlock(&l->p->lock);
}

/* A table of descriptors owns POSIX locks, and has ours in it: once, however many share it. */
static void take_tables(struct ctm_landing *l)
{
	struct landed_group *g;

	list_for_each_entry(g, &l->groups, list) {
		list_for_each_entry(g->table, &l->groups, list)
			if (g->table->files == g->files)
				break;
		if (g->tgid && g->table == g)
			ctm_rfiles_arrived(l->p, g->pid, g->tgid);
	}
}

static void await_gone(struct ctm_landing *l)
{
	wait_event_timeout(l->wait, READ_ONCE(l->gone) == l->threads || READ_ONCE(l->killed),
			   msecs_to_jiffies(GO_MS));
}

/* COMMIT: from here on it runs here */
static void do_release(struct ctm_landing *l)
{
	struct ctm_process *p = l->p;
	struct ctm_keeper *k = l->next_keeper;
	const struct ctm_ho_commit *c = l->commit;	/* NULL: an operator's RECOVER */
	struct ctm_term_pos pos = {
		.in_taken = c ? le64_to_cpu(c->term_in) : 0,
		.out_sent = c ? le64_to_cpu(c->term_out) : 0,
	};
	bool orphan;

	l->next_keeper = NULL;
	if (c)
		ctm_signals_load(p, ctm_ho_commit_applied(c), le32_to_cpu(c->napplied));
	if (!l->order)
		p->cpu_before_ns = le64_to_cpu(c ? c->cpu_ns : l->offer.cpu_ns);
	p->hops = le32_to_cpu(l->offer.hops) + 1;
	take_life(l);
	p->attempt = 0;
	p->arriving = true;
	p->leaving_to = 0;
	p->epoch = l->m.id.epoch + 1;
	memcpy(p->comm, l->offer.comm, sizeof(p->comm));
	p->comm[CTM_COMM_MAX - 1] = 0;
	ctm_po_arrived(&p->cooling, ktime_get_ns(), p->hops, le64_to_cpu(l->offer.rss) >> 20);
	if (p->term && c)
		ctm_term_set_pos(p, &pos);
	else if (p->term)
		ctm_term_lost_pos(p);
	ctm_signals_hold(p);		/* a SIGCONT would be lost before who was stopped is so again */
	ctm_process_host(p, l->leader, &l->capsule, k);
	ctm_term_moved(p);		/* before the keeper writes: the last host would be told of bytes not its own */
	ctm_process_brought(p);
	ctm_reaper_landed(p);
	take_tables(l);
	ctm_rfiles_here(p);
	take_pending(l);

	mutex_lock(&l->todo.lock);
	orphan = l->closed;		/* later it is ctm_landing_close() that frees k */
	smp_store_release(&l->keeper, k);
	mutex_unlock(&l->todo.lock);
	trace_handoff_phase(&l->m.id, CTM_PHASE_GO);
	let_go(l);
	ctm_signals_open(p);
	if (orphan)
		ctm_keeper_free(k);
	else
		ctm_keeper_post(p, CTM_EV_LANDED, 0);
	await_gone(l);
	if (!l->order || !l->order->restore)
		ctm_count(l->order ? CTM_CNT_FORKED_IN : CTM_CNT_HANDOFF_IN);
	leave_gate(l, true);
}

static int moved_at_home(struct ctm_process *p, u32 host, const struct ctm_moved_call *c)
{
	int err = 0;

	spin_lock(&p->lock);
	if (p->ended || c->epoch < p->epoch || (c->epoch == p->epoch && p->host != host)) {
		err = -ESTALE;
	} else {
		p->host = host;
		p->host_boot = c->boot;
		p->epoch = c->epoch;
		p->hops = c->hops;
		p->leaving_to = 0;
		p->state = CTM_STATE_RUNNING;
	}
	spin_unlock(&p->lock);
	if (err)
		return err;
	ctm_term_moved(p);
	ctm_deputy_post(p, CTM_EV_MOVED, host);
	return 0;
}

static int serve_moved(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct ctm_moved_call *c = req;
	struct ctm_process *p;
	int err = 0;

	*resp_len = 0;
	if (len != sizeof(*c))
		return -EBADMSG;
	p = ctm_process_find(c->gpid);
	if (!p)
		return 0;		/* forgotten since */
	if (ctm_process_is_home(p))
		err = moved_at_home(p, from, c);
	ctm_process_put(p);
	return err;
}

/* the old host's word, in case the new one died before it could give its own */
static int serve_handed(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct ctm_handed_call *c = req;
	struct ctm_moved_call m;
	struct ctm_process *p;

	*resp_len = 0;
	if (len != sizeof(*c))
		return -EBADMSG;
	m = (struct ctm_moved_call){
		.gpid = c->gpid, .boot = c->boot, .epoch = c->epoch, .hops = c->hops,
	};
	p = ctm_process_find(c->gpid);
	if (p && ctm_process_is_home(p) && READ_ONCE(p->host) == from && !moved_at_home(p, c->host, &m))
		ctm_process_settle(p, 0);	/* that boot of it may be gone by now */
	ctm_process_put(p);
	return 0;
}

/* signals and exits go by what home knows; if it does not answer it is told later, and we go on */
static void do_tell_home(struct ctm_landing *l)
{
	struct ctm_process *p = l->p;
	int err;

	if (ctm_process_is_home(p)) {
		ctm_deputy_post(p, CTM_EV_MOVED, ctm_node_id());
		return;
	}
	err = ctm_process_tell_home(p);
	if (err == -ESTALE)		/* given up, or recovered elsewhere, while nobody heard us */
		ctm_process_void(p);
	else if (err)
		ctm_process_settle(p, HZ / 2);
}

struct reclaim_call {
	__u64 gpid;
	__u32 epoch;
	__u32 pad;
};

static int serve_reclaim(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct reclaim_call *c = req;
	struct ctm_process *p;
	bool here;

	*resp_len = 0;
	if (len != sizeof(*c))
		return -EBADMSG;
	p = ctm_process_find(c->gpid);
	here = p && READ_ONCE(p->here);
	if (here)
		ctm_process_claim(p, c->epoch);
	ctm_process_put(p);
	return here ? 0 : -ESRCH;
}

/* The source's copy is the one that counts, after an operator had started this one. */
static void do_kill_copy(struct ctm_landing *l)
{
	struct reclaim_call c = { .gpid = l->m.id.gpid, .epoch = l->m.id.epoch + 2 };
	size_t none;
	int err;

	ctm_process_void(l->p);
	WRITE_ONCE(l->p->arriving, false);
	do {				/* home was told of us: it has to hear of the source */
		none = 0;
		err = ctm_call(l->source, CTM_CALL_RECLAIM, &c, sizeof(c), NULL, &none, 2000);
		if (err && err != -ESRCH)
			schedule_timeout_interruptible(HZ);
	} while (err && err != -ESRCH && ctm_node_is_up());
}

static void set_limbo(struct ctm_landing *l, bool on)
{
	if (!l->p || READ_ONCE(l->p->limbo) == on)
		return;
	spin_lock(&l->p->lock);
	l->p->limbo = on;
	if (on && l->p_is_new) {
		l->p->uid = le32_to_cpu(l->offer.uid);
		memcpy(l->p->comm, l->offer.comm, sizeof(l->p->comm));
		l->p->comm[CTM_COMM_MAX - 1] = 0;
	}
	spin_unlock(&l->p->lock);
}

static bool leader_dying(struct ctm_landing *l)
{
	struct task_struct *t = l->leader ? get_pid_task(l->leader, PIDTYPE_PID) : NULL;
	bool dying = !t || fatal_signal_pending(t);

	if (t)
		put_task_struct(t);
	return dying;
}

static void do_query(struct ctm_landing *l)
{
	struct ctm_ho_event ev = { .type = CTM_HO_EV_ANSWER, .id = l->m.id };
	void *commit = NULL;
	size_t len = 0;

	if (ctm_ho_ask(l->source, &l->m.id, false, ctm_ho_dest_outcome(&l->m), &ev.outcome, &ev.boot,
		       &commit, &len))
		return;
	if (commit && !l->commit) {
		l->commit = commit;
		l->commit_len = len;
	} else {
		kvfree(commit);
	}
	ev.dying = leader_dying(l);
	step(l, &ev);
}

static void do_send_abort(struct ctm_landing *l)
{
	char sink[256];

	expel_reader(l);
	if (!l->conn || tell_abort(l))
		return;
	/* read on for a while: a close with unread data would reset our words away */
	ctm_conn_set_timeout(l->conn, ABORT_DRAIN_MS);
	while (!ctm_conn_recv(l->conn, sink, sizeof(sink)))
		;
}

static void act(struct ctm_landing *l, enum ctm_ho_action a)
{
	switch (a) {
	case CTM_HO_SEND_ACCEPT:
	case CTM_HO_SEND_REFUSE:
		break;			/* consider() did it */
	case CTM_HO_BUILD:
		trace_handoff_phase(&l->m.id, CTM_PHASE_BEGUN);
		WRITE_ONCE(l->taken, true);
		wake_up_all(&l->wait);
		break;
	case CTM_HO_SEND_PREPARED:
		ctm_ho_send(l->conn, CTM_HO_FRAME_PREPARED, &l->m.id, NULL, 0, NULL, 0);
		break;
	case CTM_HO_RELEASE:
		do_release(l);
		break;
	case CTM_HO_SEND_STARTED:
		ctm_ho_send(l->conn, CTM_HO_FRAME_STARTED, &l->m.id, NULL, 0, NULL, 0);
		break;
	case CTM_HO_TELL_HOME:
		do_tell_home(l);
		break;
	case CTM_HO_DISCARD:
		do_discard(l);
		break;
	case CTM_HO_KILL_COPY:
		do_kill_copy(l);
		break;
	case CTM_HO_QUERY_SOURCE:
		do_query(l);
		break;
	case CTM_HO_SEND_ABORT:
		do_send_abort(l);
		break;
	case CTM_HO_SETTLE:
		if (l->p) {
			WRITE_ONCE(l->p->arriving, false);
			wake_up_all(&l->p->wait);
		}
		break;
	case CTM_HO_ENTER_LIMBO:
		pr_warn("continuum: process %s: landed copy in limbo: the source does not answer\n",
			ctm_gpid_words(l->m.id.gpid));
		set_limbo(l, true);
		break;
	case CTM_HO_LEAVE_LIMBO:
		set_limbo(l, false);
		break;
	default:
		WARN_ON_ONCE(1);	/* an action of the source */
	}
}

/* ---- the serve thread: its loop ---- */

static void take_begin(struct ctm_landing *l, const struct ctm_ho_frame *f, struct ctm_ho_event *ev)
{
	l->begin = *(const struct ctm_ho_begin *)(f + 1);
	l->noted = jiffies;
	step(l, ev);
}

static void take_commit(struct ctm_landing *l, const struct ctm_ho_frame *f, struct ctm_ho_event *ev)
{
	size_t len = le32_to_cpu(f->len);

	if (!l->commit) {
		l->commit = kvmalloc(len, GFP_KERNEL_ACCOUNT);
		if (l->commit)
			memcpy(l->commit, f + 1, len);
		l->commit_len = len;
	}
	ev->dying = !l->commit || leader_dying(l);
	step(l, ev);
}

static void take_frame(struct ctm_landing *l, const struct ctm_ho_frame *f)
{
	struct ctm_ho_event ev = {};

	ctm_ho_frame_id(f, &ev.id);
	switch (le16_to_cpu(f->type)) {
	case CTM_HO_FRAME_BEGIN:
		ev.type = CTM_HO_EV_BEGIN;
		if (l->m.state == CTM_HO_DST_ACCEPTED && ctm_ho_id_equal(&ev.id, &l->m.id))
			take_begin(l, f, &ev);
		return;
	case CTM_HO_FRAME_COMMIT:
		ev.type = CTM_HO_EV_COMMIT;
		trace_handoff_phase(&l->m.id, CTM_PHASE_COMMITTED);
		if (ctm_ho_id_equal(&ev.id, &l->m.id) && l->leader)
			take_commit(l, f, &ev);
		return;
	case CTM_HO_FRAME_RELEASED:
		ev.type = CTM_HO_EV_RELEASED;
		break;
	case CTM_HO_FRAME_ABORT:
		ev.type = CTM_HO_EV_ABORT;
		ev.error = ctm_ho_text_get(f, l->why);
		break;
	default:
		fail(l, EPROTO, "the source sent a frame that makes no sense here");
		return;
	}
	step(l, &ev);
}

static bool work_waits(struct ctm_landing *l)
{
	return READ_ONCE(l->todo.count);
}

static bool ready_waits(struct ctm_landing *l)
{
	return READ_ONCE(l->ready) && !l->ready_told;
}

static void wait_input(struct ctm_landing *l)
{
	struct ctm_ho_frame *f;
	int ready = 0;

	/* while the image comes, the restorer is the one who receives, and may be in it still when that is given up */
	if (l->conn && READ_ONCE(l->m.state) != CTM_HO_DST_INCOMING && !ctm_ho_dest_over(&l->m)) {
		ready = ctm_conn_poll(l->conn, POLL_MS);
		if (ready > 0) {
			f = ctm_ho_recv(l->conn);
			if (IS_ERR(f)) {
				ready = PTR_ERR(f);
			} else {
				take_frame(l, f);
				kvfree(f);
			}
		}
		if (ready < 0) {
			l->conn = NULL;	/* the transport closes it when we return */
			happen(l, CTM_HO_EV_CONN_LOST, -ready);
		}
	} else {
		wait_event_timeout(l->todo.wait, work_waits(l) || ready_waits(l),
				   msecs_to_jiffies(POLL_MS));
		if (ready_waits(l)) {
			l->ready_told = true;
			ctm_ho_send(l->conn, CTM_HO_FRAME_READY, &l->m.id, NULL, 0, NULL, 0);
		}
		if (l->m.state == CTM_HO_DST_INCOMING && READ_ONCE(l->building) && !builder_lives(l))
			died(l);
	}
	if (l->m.deadline && ktime_get_ns() >= l->m.deadline)
		happen(l, CTM_HO_EV_TIMER, ETIMEDOUT);
	if (!ctm_node_is_up())
		happen(l, l->m.state == CTM_HO_DST_LIMBO ? CTM_HO_EV_DESTROY : CTM_HO_EV_CANCEL,
		       ENETDOWN);	/* forced down: who did it was told what waits here */
}

static void drive(struct ctm_landing *l)
{
	enum ctm_ho_action a;
	bool over;

	for (;;) {
		over = ctm_ho_dest_over(&l->m);		/* before the list, as in journey.c */
		a = ctm_todo_next(&l->todo);
		if (a)
			act(l, a);
		else if (over || (l->m.state == CTM_HO_DST_STARTED && !ctm_node_is_up()))
			break;
		else
			wait_input(l);
	}
}

/* what is left of a landing, when it is over */
static void landing_over(struct ctm_landing *l)
{
	set_verdict(l, ABORTED);	/* nothing if it was GO */
	leave_gate(l, false);		/* nothing if it is here */
	set_limbo(l, false);
	expel_reader(l);
	if (l->next_keeper)
		ctm_keeper_free(l->next_keeper);
	if (l->verdict == ABORTED && l->p) {
		ctm_rfiles_ended(l->p);
		ctm_signals_forget(l->p);
		if (l->p_is_new)
			ctm_process_forget(l->p);
	}
	l->conn = NULL;
	mutex_lock(&landers_lock);
	list_del_init(&l->list);
	mutex_unlock(&landers_lock);
	landing_put(l);
}

static void serve(struct ctm_conn *c)
{
	struct ctm_landing *l;
	struct ctm_ho_frame *f;
	u64 mono_rx, boot_rx;

	ctm_conn_set_timeout(c, IO_MS);
	f = ctm_ho_recv(c);
	if (IS_ERR(f))
		return;
	mono_rx = ktime_get_ns();
	boot_rx = ktime_get_boottime_ns();
	l = le16_to_cpu(f->type) == CTM_HO_FRAME_OFFER ? consider(c, f, mono_rx, boot_rx) : NULL;
	kvfree(f);
	if (!l)
		return;
	set_user_nice(current, MIN_NICE);	/* as the source's worker: see there */
	drive(l);
	landing_over(l);
}

/* ---- a child of a fork ---- */

#define LANDER_MS	60000	/* without any keeper that waits, for whomever */
#define LANDER_LOOK_MS	500

static struct ctm_landing *await_lander(const struct ctm_land_order *o, const struct ctm_ho_id *id)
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

/* OFFER and BEGIN, as if they had come for it alone */
static int child_begin(struct ctm_landing *l, const struct ctm_land_order *o, u32 index)
{
	struct ctm_ho_event ev = { .type = CTM_HO_EV_OFFER, .ok = true, .id = l->m.id };
	int err;

	l->order = o;
	l->index = index;
	l->source = o->source;
	l->offer = *o->offer;
	l->begin = *o->begin;
	l->noted = jiffies;
	err = enter_process(l);
	if (!err) {
		l->commit_len = sizeof(*l->commit);
		l->commit = kvzalloc(l->commit_len, GFP_KERNEL_ACCOUNT);
		err = l->commit ? 0 : -ENOMEM;
	}
	ev.ok = !err;
	ev.error = -err;
	step(l, &ev);
	if (!err)
		happen(l, CTM_HO_EV_BEGIN, 0);
	return err;
}

/* what the machine says, until @state or the end */
static void child_drive(struct ctm_landing *l, enum ctm_ho_dest_state state)
{
	enum ctm_ho_action a;
	bool over;

	for (;;) {
		over = l->m.state == state || ctm_ho_dest_over(&l->m);
		a = ctm_todo_next(&l->todo);
		if (a && a != CTM_HO_TELL_HOME)		/* home has decided it */
			act(l, a);
		else if (!a && over)
			break;
		else if (!a)
			wait_input(l);
	}
}

/* it exists: from here on whatever becomes of it is told home as its end */
static void child_go(struct ctm_landing *l)
{
	happen(l, CTM_HO_EV_COMMIT, 0);
	child_drive(l, CTM_HO_DST_STARTED);
	happen(l, CTM_HO_EV_RELEASED, 0);
	child_drive(l, CTM_HO_DST_SETTLED);
	if (l->verdict == GO)
		return;
	l->p_is_new = false;		/* its end has to be told, then it is forgotten */
	spin_lock(&l->p->lock);
	l->p->epoch = l->m.id.epoch + 1;
	spin_unlock(&l->p->lock);
	ctm_process_stillborn(l->p);
}

int ctm_land_child(const struct ctm_land_order *o, u64 gpid, u32 index, char *why)
{
	struct ctm_ho_id id = {
		.gpid = gpid, .epoch = o->epoch, .attempt = 1, .src_boot = o->source_boot, .dst_boot = ctm_node_boot(),
	};
	struct ctm_landing *l;
	int err;

	do {
		err = clear_way(&id, why);
		if (err)
			return err;
		l = await_lander(o, &id);
	} while (IS_ERR(l));
	if (!l) {
		if (o->wanted(o))
			return none_ready(why);
		snprintf(why, CTM_REASON_MAX, "%s: it was given up", ctm_node_name());
		return -ECANCELED;
	}
	err = child_begin(l, o, index);
	child_drive(l, CTM_HO_DST_PREPARED);
	if (l->m.state == CTM_HO_DST_PREPARED)
		err = o->may_start(o, gpid);
	else if (!err)
		err = -(l->error ?: l->m.error ?: ECANCELED);
	if (!err) {
		child_go(l);
	} else if (!ctm_ho_dest_over(&l->m)) {
		happen(l, CTM_HO_EV_ABORT, -err);
		child_drive(l, CTM_HO_DST_DISCARDED);
	}
	if (err)
		strscpy(why, l->why[0] ? l->why : "it could not be made", CTM_REASON_MAX);
	landing_over(l);
	return err;
}

/* ---- questions of the source ---- */

static struct ctm_landing *find_landing(const struct ctm_ho_id *id)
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

int ctm_landing_query(const struct ctm_ho_id *id, const struct ctm_ho_query *q,
		      enum ctm_ho_outcome_type *outcome)
{
	struct ctm_ho_event ev = {
		.type = CTM_HO_EV_QUERY, .id = *id,
		.outcome = le32_to_cpu(q->outcome), .boot = le64_to_cpu(q->boot),
	};
	struct ctm_landing *l = find_landing(id);

	if (!l)
		return -ENOENT;
	step(l, &ev);
	mutex_lock(&l->todo.lock);
	*outcome = ctm_ho_dest_outcome(&l->m);
	mutex_unlock(&l->todo.lock);
	landing_put(l);
	return 0;
}

void ctm_landing_released(const struct ctm_ho_id *id)
{
	struct ctm_ho_event ev = { .type = CTM_HO_EV_RELEASED, .id = *id };
	struct ctm_landing *l = find_landing(id);

	if (l) {
		step(l, &ev);
		landing_put(l);
	} else {
		ctm_outcome_ack(id, false);
	}
}

void ctm_land_gate(const struct ctm_land_gate *gate)
{
	WRITE_ONCE(land_gate, gate);
}

/* ---- an operator, and home ---- */

/* the landing of @gpid that waits for COMMIT or for somebody's word, or NULL */
static struct ctm_landing *find_held(u64 gpid)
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

static int serve_held(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	struct ctm_landing *l;
	__u64 gpid;

	*resp_len = 0;
	if (len != sizeof(gpid))
		return -EBADMSG;
	memcpy(&gpid, req, sizeof(gpid));
	l = find_held(gpid);
	if (!l)
		return -ESRCH;
	landing_put(l);
	return 0;
}

static int may_recover(struct ctm_landing *l, const struct ctm_caller *by)
{
	struct task_struct *t = get_pid_task(l->leader, PIDTYPE_PID);
	int err = t ? ctm_owned_by(t, by) : -ESRCH;

	if (t)
		put_task_struct(t);
	return err;
}

#define RECOVER_MS	10000

int ctm_landing_recover(u64 gpid, const struct ctm_caller *by, char *why)
{
	struct ctm_ho_event ev = { .type = CTM_HO_EV_RECOVER };
	struct ctm_landing *l = find_held(gpid);
	int err = -ENOENT;

	if (!l)
		return -ENOENT;
	if (READ_ONCE(l->m.state) == CTM_HO_DST_PREPARED)
		err = -EBUSY;		/* it still asks its source */
	if (READ_ONCE(l->m.state) != CTM_HO_DST_LIMBO)
		goto out;
	err = may_recover(l, by);
	if (err)
		goto out;
	step(l, &ev);
	if (!wait_event_timeout(l->wait, READ_ONCE(l->verdict) != UNDECIDED,
				msecs_to_jiffies(RECOVER_MS)))
		err = -ETIMEDOUT;
	else if (READ_ONCE(l->verdict) != GO)
		err = -ENOENT;		/* the source spoke this very moment, or it died */
	else
		snprintf(why, CTM_REASON_MAX, "runs on %s from where it was when it left; what it has done elsewhere since may be done twice",
			 ctm_node_name());
out:
	landing_put(l);
	return err;
}

int ctm_land_init(void)
{
	ctm_call_handler(CTM_CALL_HANDED, serve_handed);
	ctm_call_handler(CTM_CALL_HELD, serve_held);
	ctm_call_handler(CTM_CALL_RECLAIM, serve_reclaim);
	ctm_call_handler(CTM_CALL_MOVED, serve_moved);
	ctm_channel_serve(CTM_CHANNEL_HANDOFF, serve);
	return 0;
}

void ctm_land_exit(void)
{
	ctm_channel_serve(CTM_CHANNEL_HANDOFF, NULL);
	ctm_call_handler(CTM_CALL_RECLAIM, NULL);
	ctm_call_handler(CTM_CALL_HELD, NULL);
	ctm_call_handler(CTM_CALL_HANDED, NULL);
	ctm_call_handler(CTM_CALL_MOVED, NULL);
}
