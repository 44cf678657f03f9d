// SPDX-License-Identifier: GPL-2.0
/*
 * Cluster-wide signal delivery: a signal reaches a process on any host and is applied only once.
 *
 * core/signal.c makes the decisions. This file connects it to the clock, the network and the
 * processes. A signal is sent directly and, if needed, also spread by gossip. Three contexts take
 * part:
 *
 * - The sender waits in its own thread, with a struct signal_request, for the acknowledgement.
 *   A work item sends for a deputy that has gone.
 * - The datagram thread receives signals and acknowledgements. It applies ordinary signals itself,
 *   which is quick, and queues suspend, resume and destroy as work.
 * - A work item relays gossip, one round at a time.
 *
 * One unanswered request holds back the window of its origin. Each sender on a node is therefore an
 * origin of its own: each user, and the module on behalf of each user.
 *
 * signals.lock protects the requests and the gossip table. The mutex p->signal_lock protects the
 * record of signals applied to a process, and makes checking, applying and recording one atomic
 * step. The lock order is p->op_lock, p->signal_lock, then signals.lock or p->lock.
 */
#include <linux/cred.h>
#include <linux/pid_namespace.h>
#include <linux/ratelimit.h>
#include <linux/sched/signal.h>
#include <linux/slab.h>
#include <linux/user_namespace.h>
#include <linux/workqueue.h>

#include "base/quota.h"
#include "base/trace.h"
#include "core/keeper.h"
#include "net/peers.h"
#include "net/transport.h"
#include "process/access.h"
#include "process/deadline.h"
#include "process/format.h"
#include "process/freeze.h"
#include "process/gpid.h"
#include "process/pids.h"
#include "process/usage.h"
#include "signal/deliver.h"
#include "signal/probe.h"

#define HEARD		512u		/* gossip messages and answers remembered */
#define REQUESTS_MAX	512u		/* outstanding from this node, without root's */
#define REQUESTS_USER	128u		/* of these, per sender */
#define CONTROL_MAX	256		/* queued suspends, resumes and destroys */
#define CONTROL_USER	64		/* of these, per sender */
#define DIRECT_HOPS	3u		/* origin, home, host, and a new host after a migration */
#define DEFAULT_MS	10000u
#define KILL_ECHO	(10 * HZ)	/* the copies of a signal arrive within DEFAULT_MS */
#define OWED_S		(24 * 3600)	/* how long a SIGKILL is repeated */
#define OWED_PAUSE_MS	1000		/* between its attempts */
#define FREEZE_MS	8000u		/* short enough to answer before the sender gives up */

/* A signal from this node that is not yet acknowledged. The sending thread owns it. */
struct signal_request {
	struct list_head list;
	struct ctm_slot slot;
	u32 user;			/* who is charged */
	bool by_module;			/* the user has not sent it */
	u64 next;			/* the sender's next sequence number */
	struct ctm_sig sig;
	struct ctm_sig_out out;
	struct ctm_sig_ack ack;		/* the latest acknowledgement */
	wait_queue_head_t wait;
};

/* A signal of the module that no thread waits for. There is one for each deputy that has gone. */
struct owed_signal {
	struct list_head list;
	struct ctm_process *p;		/* a reference */
	struct signal_request request;
	bool sending;			/* @request is outstanding */
	bool tried;			/* an attempt has timed out */
	u64 began, due;			/* ktime ns */
};

/* A suspend, resume or destroy. These may sleep, so they run on a workqueue. */
struct control_work {
	struct work_struct work;
	struct ctm_slot slot;
	struct ctm_sig sig;
	u32 from;
};

/* A machine is one node, so this state has file scope. */
static struct {
	spinlock_t lock;
	struct list_head requests;	/* oldest first */
	u64 next;			/* above all sequence numbers so far */
	struct ctm_sig_relay heard;
} signals = {
	.lock = __SPIN_LOCK_UNLOCKED(signals.lock),
	.requests = LIST_HEAD_INIT(signals.requests),
	.next = 1,
};

static void (*save_entry)(struct ctm_process *p);	/* set at module init */
static void (*record_kill)(struct ctm_process *p);	/* the same */
static struct workqueue_struct *workers;
static void next_round(struct work_struct *work);
static DECLARE_DELAYED_WORK(round_work, next_round);
static void send_owed(struct work_struct *work);
static DECLARE_DELAYED_WORK(owed_work, send_owed);
static LIST_HEAD(owed_signals);
static DEFINE_MUTEX(owed_lock);		/* protects that list; taken before p->signal_lock */
static CTM_DEFINE_POOL(control_works, CONTROL_MAX, CONTROL_USER);
static CTM_DEFINE_POOL(user_requests, REQUESTS_MAX, REQUESTS_USER);

/* Unlike p->uid, this does not follow a set-user-ID program. */
static u32 user_of(const struct ctm_process *p)
{
	return READ_ONCE(p->confinement.uid) ?: READ_ONCE(p->uid);
}

static bool is_fatal(const struct ctm_sig *s)
{
	return s->what == SIGKILL || s->what == CTM_SIG_DESTROY;
}

/* ---- applying signals ---- */

/* A user has all capabilities in a user namespace of their own, and in those below it. */
static bool owns_namespace(kuid_t euid, const struct user_namespace *ns)
{
	while (ns->level > 1)
		ns = ns->parent;
	return ns->level && uid_eq(ns->owner, euid);
}

/* The keeper's session stands for that of the user who has started the job. Runs under RCU. */
static bool shares_session(struct ctm_process *p, struct task_struct *t, const struct ctm_sig *s)
{
	struct pid *session = task_session(t);

	return s->uid == user_of(p) && session && ns_of_pid(session) == p->pid_ns &&
	       is_child_reaper(session);
}

/* The permission check of kill(2) for the member @t, using the sender's UIDs. */
static int may_signal(struct ctm_process *p, struct task_struct *t, const struct ctm_sig *s)
{
	kuid_t uid = make_kuid(&init_user_ns, s->uid), euid = make_kuid(&init_user_ns, s->euid);
	const struct cred *cred;
	bool may;

	if (s->caller & CTM_CALLER_KILL)
		return 0;
	rcu_read_lock();
	cred = __task_cred(t);
	may = uid_eq(euid, cred->suid) || uid_eq(euid, cred->uid) ||
	      uid_eq(uid, cred->suid) || uid_eq(uid, cred->uid) ||
	      owns_namespace(euid, cred->user_ns) ||
	      (s->what == SIGCONT && shares_session(p, t, s));
	rcu_read_unlock();
	return may ? 0 : -EPERM;
}

/* A SIGALRM from the kernel would be taken for a timer's and left out of a migration. */
static bool is_from_kernel(const struct ctm_sig *s)
{
	return s->what != SIGALRM;
}

/* Check each member of the group, because some may have changed user, for example with sudo. */
static int send_group(struct ctm_process *p, struct pid *group, const struct ctm_sig *s,
		      const kernel_siginfo_t *info)
{
	struct task_struct *t;
	int err = -ESRCH, one;
	bool all = true;

	rcu_read_lock();
	do_each_pid_task(group, PIDTYPE_PGID, t) {
		all &= !may_signal(p, t, s);
	} while_each_pid_task(group, PIDTYPE_PGID, t);
	rcu_read_unlock();
	if (all)			/* this also reaches a child that is being forked */
		return info ? ctm_kill_info(group, PIDTYPE_PGID, s->what, info) :
			      kill_pgrp(group, s->what, is_from_kernel(s));
	rcu_read_lock();
	do_each_pid_task(group, PIDTYPE_PGID, t) {
		one = may_signal(p, t, s);
		if (!one)
			one = kill_pid(task_tgid(t), s->what, is_from_kernel(s));
		if (err)
			err = one;
	} while_each_pid_task(group, PIDTYPE_PGID, t);
	rcu_read_unlock();
	return err;
}

static int send_plain(struct ctm_process *p, struct task_struct *leader, const struct ctm_sig *s)
{
	bool group = s->flags & CTM_SIGNAL_GROUP;
	int sig = s->what;
	struct pid *to;
	int err;

	if (!sig)
		return 0;
	to = get_task_pid(leader, group ? PIDTYPE_PGID : PIDTYPE_TGID);
	if (!to)
		return -ESRCH;		/* the leader is being reaped */
	err = group ? send_group(p, to, s, NULL) : kill_pid(to, sig, is_from_kernel(s));
	put_pid(to);
	return err;
}

/* Look up PID @nr in the capsule, excluding the keeper, or the leader for 0. May return NULL. */
static struct pid *get_pid_in_capsule(struct ctm_process *p, u32 nr)
{
	struct pid *pid = NULL;

	spin_lock(&p->lock);
	rcu_read_lock();
	if (p->here && !nr)
		pid = get_pid(p->leader);
	else if (p->here && ns_of_pid(p->leader) != &init_pid_ns && nr > 1 && nr <= CTM_TID_MAX)
		pid = get_pid(find_pid_ns(nr, ns_of_pid(p->leader)));
	rcu_read_unlock();
	spin_unlock(&p->lock);
	return pid;
}

static int send_to_thread(struct pid *pid, int sig, kernel_siginfo_t *info)
{
	struct task_struct *t = get_pid_task(pid, PIDTYPE_PID);
	int err;

	if (!t)
		return -ESRCH;
	err = send_sig_info(sig, info, t);
	if (err == -EAGAIN)
		err = send_sig(sig, t, 1);	/* the queue is full: send it without siginfo */
	put_task_struct(t);
	return err;
}

static int may_signal_pid(struct ctm_process *p, struct pid *pid, const struct ctm_sig *s)
{
	struct task_struct *t = get_pid_task(pid, PIDTYPE_PID);
	int err = t ? may_signal(p, t, s) : -ESRCH;

	if (t)
		put_task_struct(t);
	return err;
}

/* Deliver a signal that has a siginfo and a target, such as one that reached an old copy. */
static int send_info(struct ctm_process *p, const struct ctm_sig *s)
{
	const struct ctm_sig_info *i = &s->info;
	int sig = s->what, err;
	kernel_siginfo_t info;
	struct pid *pid;

	BUILD_BUG_ON(sizeof(info) != sizeof(i->siginfo));
	memcpy(&info, i->siginfo, sizeof(info));
	pid = get_pid_in_capsule(p, i->tid & ~CTM_PENDING_GROUP);
	if (s->flags & CTM_SIGNAL_GROUP)
		err = send_group(p, pid, s, &info);
	else if (i->tid && !(i->tid & CTM_PENDING_GROUP))
		err = may_signal_pid(p, pid, s) ?: send_to_thread(pid, sig, &info);
	else
		err = may_signal_pid(p, pid, s) ?: ctm_kill_info(pid, PIDTYPE_TGID, sig, &info);
	put_pid(pid);
	/* A signal for a member or thread that has exited is simply dropped. */
	return i->tid && err == -ESRCH ? 0 : err;
}

/*
 * The keeper reports the end only after it has passed on the terminal's output. The owner can delay
 * that for ever by stopping the deputy, so a killed process drops the output that does not fit.
 */
static void mark_killed(struct ctm_process *p)
{
	WRITE_ONCE(p->killed, true);
	wake_up_all(&p->wait);
}

/* The leader has exited. Have the keeper end the other members, which may be waiting for home. */
static int end_members(struct ctm_process *p, int sig)
{
	struct task_struct *member;
	struct pid *keeper = NULL;
	int err;

	member = sig == SIGKILL || sig == SIGTERM ? ctm_process_member(p) : NULL;
	if (!member)
		return -ESRCH;
	put_task_struct(member);
	if (sig == SIGTERM)	/* the members get it from within the job */
		WRITE_ONCE(p->terminated, jiffies ?: 1);
	spin_lock(&p->lock);
	rcu_read_lock();
	if (p->here && ns_of_pid(p->leader) != &init_pid_ns)
		keeper = get_pid(find_pid_ns(1, ns_of_pid(p->leader)));
	rcu_read_unlock();
	spin_unlock(&p->lock);
	err = kill_pid(keeper, sig == SIGKILL ? CTM_KEEPER_SIGKILL : CTM_KEEPER_SIGTERM, 1);
	put_pid(keeper);
	return err;
}

static int signal_leader(struct ctm_process *p, const struct ctm_sig *s)
{
	struct task_struct *leader = ctm_process_leader(p);
	int err = leader ? may_signal(p, leader, s) : -ESRCH;
	bool allowed = leader ? !err : s->caller & CTM_CALLER_KILL || s->uid == p->uid;

	if (allowed && s->what == SIGKILL)
		mark_killed(p);
	if (!err)
		err = send_plain(p, leader, s);
	else if (!leader && allowed)
		err = end_members(p, s->what);
	if (leader)
		put_task_struct(leader);
	return err;
}

/* The caller holds p->signal_lock. The process is on this node and accepts signals. */
static enum ctm_sig_outcome deliver_signal(struct ctm_process *p, const struct ctm_sig *s)
{
	int err = s->has_info ? send_info(p, s) : signal_leader(p, s);

	if (!err)
		ctm_count(CTM_CNT_SIGNALS);
	return !err ? CTM_SIG_DELIVERED : err == -EPERM ? CTM_SIG_DENIED : CTM_SIG_GONE;
}

/*
 * Could the local copy differ from the one that the home node knows? Until the source confirms a
 * migration, the source may have abandoned it in favour of a copy that an operator recovered. Such
 * a copy answers only signals that the home node has routed to it, which carry an @epoch.
 */
static bool is_stale(struct ctm_process *p, u32 epoch)
{
	if (ctm_process_is_home(p))
		return false;
	return epoch ? epoch > READ_ONCE(p->epoch) : READ_ONCE(p->arriving);
}

/* Would @s be confirmed, and then be lost with the copy that continuumd is saving? */
static bool waits_for_saving(const struct ctm_process *p, const struct ctm_sig *s)
{
	u8 from = s->what == CTM_SIG_SUSPEND ? CTM_SAVING_BEGUN : CTM_SAVING_FINAL;

	if (READ_ONCE(p->saving) < from || !s->what || is_fatal(s))
		return false;
	if (s->what == CTM_SIG_SUSPEND && s->caller & CTM_CALLER_ADMIN &&
	    s->flags & (CTM_TARGET_SAVING | CTM_TARGET_IF_SAVED))
		return false;
	return ctm_process_is_being_saved(p);
}

/*
 * Decide what to do with a signal for a local process. Returns CTM_SIG_OUTCOME_MAX if it is to be
 * applied, CTM_SIG_OPEN if no answer is due, and otherwise the answer.
 */
static enum ctm_sig_outcome classify_signal(struct ctm_process *p, const struct ctm_sig *s, u64 now,
					    const char **why)
{
	lockdep_assert_held(&p->signal_lock);
	if (!READ_ONCE(p->here) || is_stale(p, s->epoch))
		return CTM_SIG_OPEN;
	if (p->signals_closed) {
		*why = "it is migrating";
		return CTM_SIG_HELD;
	}
	if (!p->applied)
		p->applied = kvzalloc(sizeof(*p->applied), GFP_KERNEL);
	if (!p->applied) {
		*why = "its host is out of memory";
		return CTM_SIG_HELD;
	}
	switch (ctm_sig_applied_check(p->applied, s, now)) {
	case CTM_SIG_DONE:
		return CTM_SIG_DELIVERED;
	case CTM_SIG_CROWDED:
		/* The owner can fill the record. A kill needs no entry, as it may be repeated. */
		if (is_fatal(s) && s->caller & CTM_CALLER_KILL)
			return CTM_SIG_OUTCOME_MAX;
		*why = "too many senders are signalling it";
		return CTM_SIG_HELD;
	case CTM_SIG_SETTLED:
		return CTM_SIG_OPEN;
	default:				/* not seen before */
		if (!waits_for_saving(p, s))
			return CTM_SIG_OUTCOME_MAX;
		*why = "its home is saving it to disk";
		return CTM_SIG_HELD;
	}
}

static enum ctm_sig_outcome apply_signal(struct ctm_process *p, const struct ctm_sig *s,
					 const char **why)
{
	u64 now = ktime_get_ns();
	enum ctm_sig_outcome o;

	mutex_lock(&p->signal_lock);
	o = classify_signal(p, s, now, why);
	if (o == CTM_SIG_OUTCOME_MAX) {
		o = deliver_signal(p, s);
		if (o == CTM_SIG_DELIVERED)
			ctm_sig_applied_note(p->applied, s, now);
	}
	mutex_unlock(&p->signal_lock);
	return o;
}

/*
 * Fast path for a process on the sender's node, without a sequence number or the network. Returns
 * CTM_SIG_OPEN if the process is elsewhere or migrating.
 */
static enum ctm_sig_outcome apply_local(u64 gpid, const struct ctm_sig *s)
{
	struct ctm_process *p = ctm_process_find(gpid);
	enum ctm_sig_outcome o = CTM_SIG_OPEN;

	if (!p)
		return o;
	mutex_lock(&p->signal_lock);
	if (READ_ONCE(p->here) && !p->signals_closed && !is_stale(p, 0) && !waits_for_saving(p, s))
		o = deliver_signal(p, s);
	mutex_unlock(&p->signal_lock);
	ctm_process_put(p);
	return o;
}

/* ---- migrating the record of applied signals ---- */

unsigned int ctm_signals_save(struct ctm_process *p, struct ctm_rec_applied *out)
{
	unsigned int n = 0;

	mutex_lock(&p->signal_lock);
	if (p->applied)
		n = ctm_sig_applied_save(p->applied, out, true, ktime_get_ns());
	mutex_unlock(&p->signal_lock);
	return n;
}

int ctm_signals_close(struct ctm_process *p, int (*gather)(void *arg), void *arg)
{
	int ret;

	mutex_lock(&p->signal_lock);
	ret = gather(arg);
	if (ret >= 0)
		p->signals_closed = true;
	mutex_unlock(&p->signal_lock);
	return ret;
}

static int check_saved(void *process)
{
	struct ctm_process *p = process;

	return READ_ONCE(p->as_saved) ? 0 : -ESTALE;
}

int ctm_signals_close_if_saved(struct ctm_process *p)
{
	return ctm_signals_close(p, check_saved, p);
}

int ctm_signals_set_saving(struct ctm_process *p, u32 saving)
{
	if (saving > CTM_SAVING_FINAL)
		return -EINVAL;
	mutex_lock(&p->signal_lock);
	WRITE_ONCE(p->saver, task_tgid_nr(current));
	WRITE_ONCE(p->saving, READ_ONCE(p->here) ? saving : CTM_SAVING_NONE);
	mutex_unlock(&p->signal_lock);
	return 0;
}

void ctm_signals_hold(struct ctm_process *p)
{
	mutex_lock(&p->signal_lock);
	p->signals_closed = true;
	mutex_unlock(&p->signal_lock);
}

void ctm_signals_open(struct ctm_process *p)
{
	mutex_lock(&p->signal_lock);
	p->signals_closed = false;
	mutex_unlock(&p->signal_lock);
}

int ctm_signals_load(struct ctm_process *p, const struct ctm_rec_applied *in, unsigned int n)
{
	int err = 0;

	mutex_lock(&p->signal_lock);
	if (!p->applied)
		p->applied = kvzalloc(sizeof(*p->applied), GFP_KERNEL_ACCOUNT);
	if (p->applied)
		ctm_sig_applied_load(p->applied, in, n, ktime_get_ns());
	else
		err = -ENOMEM;
	mutex_unlock(&p->signal_lock);
	return err;
}

void ctm_signals_forget(struct ctm_process *p)
{
	mutex_lock(&p->signal_lock);
	kvfree(p->applied);
	p->applied = NULL;
	p->signals_closed = false;
	mutex_unlock(&p->signal_lock);
}

/* ---- acknowledgements ---- */

static void send_ack(u32 node, const struct ctm_sig_ack *a)
{
	u64 buf[(sizeof(struct ctm_sig_ack_wire) + CTM_REASON_MAX) / 8];
	size_t len = ctm_sig_ack_put(buf, a);

	ctm_dgram_send(node, CTM_DGRAM_SIGNAL_ACK, buf, len);
}

/* Answer the origin, and also the node that relayed the signal, in case the origin is cut off. */
static void send_answer(u32 origin, u32 from, const struct ctm_sig_ack *a)
{
	if (a->hops != CTM_SIG_ACK_STOP)
		send_ack(origin, a);
	if (from != origin && from != ctm_node_id())
		send_ack(from, a);
}

static void answer_signal(const struct ctm_sig *s, u32 from, enum ctm_sig_outcome o, u32 error,
			  const char *text)
{
	struct ctm_sig_ack a = { .id = s->id, .outcome = o, .error = error };

	if (text)
		strscpy(a.text, text, sizeof(a.text));
	spin_lock(&signals.lock);
	if (ctm_sig_final(o))
		ctm_sig_answered(&signals.heard, s, from, o, error, ktime_get_ns());
	spin_unlock(&signals.lock);
	send_answer(s->id.node, from, &a);
}

/* If @a acknowledges an outstanding request of this node, record it and wake the sender. */
static void complete_request(const struct ctm_sig_ack *a)
{
	struct signal_request *p;

	lockdep_assert_held(&signals.lock);
	if (a->id.node != ctm_node_id())
		return;
	list_for_each_entry(p, &signals.requests, list) {
		if (!ctm_sig_id_equal(&p->sig.id, &a->id))
			continue;
		if (!ctm_sig_final(p->out.outcome))
			p->ack = *a;
		if (ctm_sig_out_ack(&p->out, a->outcome))
			wake_up(&p->wait);
		break;
	}
}

static void recv_ack(u32 from, const void *buf, size_t len)
{
	struct ctm_sig_ack a;
	u32 to, todo;

	if (ctm_sig_ack_get(&a, buf, len)) {
		ctm_count(CTM_CNT_GARBAGE);
		return;
	}
	spin_lock(&signals.lock);
	complete_request(&a);
	todo = ctm_sig_echo(&signals.heard, &a, &to);
	spin_unlock(&signals.lock);
	if (a.id.node == ctm_node_id())
		return;
	if (todo & CTM_SIG_TO_ORIGIN && from != a.id.node)
		send_ack(a.id.node, &a);
	if (todo & CTM_SIG_TO_FROM && to != from && to != a.id.node && to != ctm_node_id())
		send_ack(to, &a);
}

/* ---- suspend, resume, destroy ---- */

/* Freezing a member is as much as sending it SIGSTOP. */
static int may_freeze(struct ctm_process *p, const struct ctm_sig *s, char *why)
{
	struct task_struct **tasks;
	int i, n, err = 0;

	if (s->caller & CTM_CALLER_ADMIN)
		return 0;
	n = ctm_tasks(p, &tasks);
	if (n < 0)
		return n;
	for (i = 0; i < n && !err; i++)
		err = may_signal(p, tasks[i], s);
	ctm_tasks_put(tasks, n);
	if (err)
		strscpy(why, "one of its members runs as another user, so only root can suspend it",
			CTM_REASON_MAX);
	return err;
}

static int suspend_process(struct ctm_process *p, const struct ctm_sig *s, char *why)
{
	int err;

	if (p->state == CTM_STATE_SUSPENDED)
		return 0;
	err = may_freeze(p, s, why) ?: ctm_freeze_to_suspend(p, FREEZE_MS, false, why);
	if (err)
		return err;
	err = may_freeze(p, s, why);	/* a member may have changed its user meanwhile */
	if (err) {
		ctm_thaw(p);
		return err;
	}
	spin_lock(&p->lock);
	p->state = CTM_STATE_SUSPENDED;
	spin_unlock(&p->lock);
	return 0;
}

static int resume_process(struct ctm_process *p)
{
	if (p->state != CTM_STATE_SUSPENDED)
		return 0;
	WRITE_ONCE(p->as_saved, false);
	ctm_thaw(p);
	spin_lock(&p->lock);
	p->state = CTM_STATE_RUNNING;
	spin_unlock(&p->lock);
	return 0;
}

/* This is a freeze of its own, so the user can suspend and resume the process meanwhile. */
static int detain_process(struct ctm_process *p, const struct ctm_sig *s, char *why)
{
	bool on = s->what == CTM_SIG_SUSPEND;
	int err = 0;

	if (!(s->caller & CTM_CALLER_ADMIN))
		return -EPERM;
	if (s->id.node != ctm_node_id())
		return -EREMOTE;
	if (on && !p->detained)
		err = ctm_freeze_to_suspend(p, FREEZE_MS, true, why);
	else if (!on && p->detained)
		ctm_thaw(p);
	if (!err)
		WRITE_ONCE(p->detained, on);
	return err;
}

static int destroy_process(struct ctm_process *p, bool is_saved)
{
	struct task_struct *leader = ctm_process_leader(p);
	const struct ctm_sig kill = { .what = SIGKILL };
	int err;

	mark_killed(p);
	if (is_saved)
		ctm_disown_locks(p);
	if (!leader)
		return end_members(p, SIGKILL);
	spin_lock(&p->lock);
	p->end_why = CTM_END_DESTROYED;
	spin_unlock(&p->lock);
	err = send_plain(p, leader, &kill);
	put_task_struct(leader);
	return err;
}

static int run_control(struct ctm_process *p, const struct ctm_sig *s, char *why)
{
	bool if_saved = s->flags & CTM_TARGET_IF_SAVED;
	int err = if_saved ? ctm_signals_close_if_saved(p) : 0;

	if (err) {
		strscpy(why, "it was resumed or signalled during its checkpoint", CTM_REASON_MAX);
		return err;
	}
	if (s->what != CTM_SIG_SUSPEND && s->what != CTM_SIG_RESUME)
		err = destroy_process(p, if_saved);
	else if (s->flags & CTM_TARGET_DETAIN)
		err = detain_process(p, s, why);
	else
		err = s->what == CTM_SIG_SUSPEND ? suspend_process(p, s, why) : resume_process(p);
	if (!err && s->flags & CTM_TARGET_SAVING)
		WRITE_ONCE(p->as_saved, p->state == CTM_STATE_SUSPENDED);
	if (if_saved)
		ctm_signals_open(p);
	return err;
}

/* The caller holds p->op_lock. @why has room for CTM_REASON_MAX bytes. */
static enum ctm_sig_outcome apply_control(struct ctm_process *p, const struct ctm_sig *s, char *why,
					  int *error)
{
	struct ctm_caller by = { .uid = s->uid, .gid = s->gid, .flags = s->caller };
	const char *text = NULL;
	enum ctm_sig_outcome o;
	int err;

	err = ctm_may_act(p, &by);
	if (err)
		return err == -EPERM ? CTM_SIG_DENIED : CTM_SIG_GONE;
	mutex_lock(&p->signal_lock);
	o = classify_signal(p, s, ktime_get_ns(), &text);
	if (o == CTM_SIG_OUTCOME_MAX)	/* never repeat it, even if it fails */
		ctm_sig_applied_note(p->applied, s, ktime_get_ns());
	mutex_unlock(&p->signal_lock);
	if (text)
		strscpy(why, text, CTM_REASON_MAX);
	if (o != CTM_SIG_OUTCOME_MAX)
		return o;
	err = run_control(p, s, why);
	*error = -err;
	return !err ? CTM_SIG_DELIVERED : err == -ESRCH ? CTM_SIG_GONE : CTM_SIG_FAILED;
}

static void run_control_work(struct work_struct *work)
{
	struct control_work *e = container_of(work, struct control_work, work);
	struct ctm_process *p = ctm_process_find(e->sig.gpid);
	enum ctm_sig_outcome o = CTM_SIG_OPEN;
	char why[CTM_REASON_MAX] = "";
	int error = 0;

	if (p && !ctm_op_try(p)) {
		o = CTM_SIG_HELD;
		strscpy(why, "a migration or another operation on it is in progress", sizeof(why));
	} else if (p) {
		if (p->here)
			o = apply_control(p, &e->sig, why, &error);
		mutex_unlock(&p->op_lock);
	}
	ctm_process_put(p);
	if (o != CTM_SIG_OPEN)
		answer_signal(&e->sig, e->from, o, o == CTM_SIG_FAILED ? error : 0, why);
	ctm_slot_put(&e->slot);
	kfree(e);
}

/* If the sender is over its quota or the allocation fails, drop the request. It is retried. */
static void queue_control_work(const struct ctm_sig *s, u32 from)
{
	struct control_work *e = kzalloc(sizeof(*e), GFP_KERNEL);

	if (!e || !ctm_slot_take(&control_works, &e->slot, 0, s->uid)) {
		kfree(e);
		return;
	}
	e->sig = *s;
	e->from = from;
	INIT_WORK(&e->work, run_control_work);
	queue_work(workers, &e->work);
}

/* ---- handling a signal, from a peer or from this node ---- */

static void send_copy(u32 node, const struct ctm_sig *s)
{
	u64 buf[CTM_SIG_WIRE_MAX / 8];
	size_t len = ctm_sig_put(buf, s);

	ctm_dgram_send(node, CTM_DGRAM_SIGNAL, buf, len);
}

/*
 * Forward the signal to @node, the host as far as this node knows. @epoch is the process's epoch
 * if this is its home node, and 0 otherwise.
 */
static void forward_signal(const struct ctm_sig *s, u32 node, u32 epoch)
{
	struct ctm_sig on = *s;

	if (node == ctm_node_id() || (s->hops >= DIRECT_HOPS && !s->wave))
		return;
	on.hops = s->wave ? 1 : s->hops + 1;
	on.wave = 0;
	on.epoch = max(on.epoch, epoch);
	send_copy(node, &on);
}

/* The home node's answer for a GPID that is not in its registry. */
static enum ctm_sig_outcome unknown_at_home(u64 gpid)
{
	if (ctm_is_rehomed(gpid))
		return CTM_SIG_GONE;
	switch (ctm_sequence_where(CTM_GPID_SEQ(gpid))) {
	case CTM_SEQUENCE_FUTURE:
		return CTM_SIG_NEVER;
	case CTM_SEQUENCE_PRESENT:
		return CTM_SIG_GONE;	/* its exit record expired after an hour */
	default:
		return CTM_SIG_OPEN;	/* from an earlier boot: it may still run elsewhere */
	}
}

/* For a known process that does not run here, return CTM_SIG_GONE or report its host. */
static enum ctm_sig_outcome locate_process(struct ctm_process *p, u32 *host, u32 *epoch)
{
	enum ctm_sig_outcome o = CTM_SIG_OPEN;

	spin_lock(&p->lock);
	if (!p->ended && p->state != CTM_STATE_ENDED) {
		*host = p->host;
		*epoch = ctm_process_is_home(p) ? p->epoch : 0;
	} else if (!is_stale(p, 0)) {
		o = CTM_SIG_GONE;
	}
	spin_unlock(&p->lock);
	return o;
}

static bool may_end(const struct ctm_process *p, const struct ctm_sig *s)
{
	return s->uid == p->uid || s->euid == p->uid ||
	       s->caller & (s->what == SIGKILL ? CTM_CALLER_KILL : CTM_CALLER_ADMIN);
}

/* A process whose restore has failed has no tasks, so it can only be killed as a whole. */
static enum ctm_sig_outcome signal_stalled(struct ctm_process *p, const struct ctm_sig *s,
					   const char **why)
{
	if (!may_end(p, s))
		return CTM_SIG_DENIED;
	if (!is_fatal(s) || s->has_info || s->flags & CTM_TARGET_IF_SAVED) {
		*why = "it stays saved to disk (see continuumctl ps), and takes only SIGKILL";
		return CTM_SIG_FAILED;
	}
	record_kill(p);
	return CTM_SIG_DELIVERED;
}

/* The signal may never reach a host that is lost, and the process must not come back then. */
static void forbid_restart(struct ctm_process *p, const struct ctm_sig *s)
{
	bool news;

	/* A SIGKILL with details is for one member or thread, and the job may well survive it. */
	if (!ctm_process_is_protected(p) || !is_fatal(s) || s->has_info ||
	    s->flags & CTM_TARGET_IF_SAVED)
		return;
	spin_lock(&p->lock);
	news = !(p->protection.flags & CTM_PROTECTION_KILLED) && may_end(p, s);
	if (news)
		p->protection.flags |= CTM_PROTECTION_KILLED;
	spin_unlock(&p->lock);
	if (news && ctm_process_is_home(p))
		save_entry(p);
}

/* This signal, or an earlier copy of it, has ended the process by preventing its restart. */
static bool has_prevented_restart(const struct ctm_process *p, const struct ctm_sig *s)
{
	return is_fatal(s) && may_end(p, s) && p->exit.end == CTM_END_HOST_LOST &&
	       READ_ONCE(p->protection.flags) & CTM_PROTECTION_KILLED &&
	       time_before(jiffies, p->ended_at + KILL_ECHO);
}

static void handle_signal(const struct ctm_sig *s, u32 from)
{
	struct ctm_process *p = ctm_process_find(s->gpid);
	enum ctm_sig_outcome o = CTM_SIG_OPEN;
	const char *why = NULL;
	u32 host = 0, epoch = 0, error = 0;

	if (p && READ_ONCE(p->here)) {
		if (s->what > _NSIG)
			queue_control_work(s, from);
		else
			o = apply_signal(p, s, &why);
	} else if (p && ctm_process_is_stalled(p)) {
		o = signal_stalled(p, s, &why);
		error = o == CTM_SIG_FAILED ? EBUSY : 0;
	} else if (p) {
		forbid_restart(p, s);
		o = locate_process(p, &host, &epoch);
		if (o == CTM_SIG_GONE && has_prevented_restart(p, s))
			o = CTM_SIG_DELIVERED;
	} else if (ctm_home_of(s->gpid) == ctm_node_id()) {
		o = unknown_at_home(s->gpid);
	}
	ctm_process_put(p);
	if (host)
		forward_signal(s, host, epoch);
	if (o != CTM_SIG_OPEN)
		answer_signal(s, from, o, error, why);
}

/* If the signal was already answered, repeat the answer or stop its gossip, and return true. */
static bool answered_before(const struct ctm_sig *s, u32 from)
{
	enum ctm_sig_outcome o;
	struct ctm_sig_ack a;

	spin_lock(&signals.lock);
	o = ctm_sig_recall(&signals.heard, &s->id, &a);
	spin_unlock(&signals.lock);
	if (ctm_sig_final(o))
		send_answer(s->id.node, from, &a);
	return o != CTM_SIG_OPEN;
}

/* Record a gossip message. Returns false for a duplicate, unless it belongs to a later wave. */
static bool record_gossip(const struct ctm_sig *s, u32 from)
{
	enum ctm_sig_news news;

	spin_lock(&signals.lock);
	news = ctm_sig_hear(&signals.heard, s, from, ktime_get_ns());
	spin_unlock(&signals.lock);
	if (news == CTM_SIG_FULL)
		ctm_count(CTM_CNT_SIGNALS_DROPPED);
	if (news == CTM_SIG_FIRST || news == CTM_SIG_LATER)
		mod_delayed_work(workers, &round_work, 0);
	return news != CTM_SIG_KNOWN;
}

static void recv_signal(u32 from, const void *buf, size_t len)
{
	struct ctm_sig s;

	if (ctm_sig_get(&s, buf, len)) {
		ctm_count(CTM_CNT_GARBAGE);
		return;
	}
	if (!s.left_ms)
		return;
	if (answered_before(&s, from))
		return;
	if (!s.wave || record_gossip(&s, from))
		handle_signal(&s, from);
}

/* ---- gossip rounds ---- */

static void relay_gossip(const struct ctm_sig *s, u32 from)
{
	u32 to[CTM_SIG_FANOUT], not[] = { from, s->id.node };
	unsigned int n = ctm_peers_random(to, CTM_SIG_FANOUT, not, ARRAY_SIZE(not));

	while (n)
		send_copy(to[--n], s);
	ctm_count(CTM_CNT_SIGNALS_RELAYED);
}

static void next_round(struct work_struct *work)
{
	struct ctm_sig s;
	u32 from;
	u64 due, now;
	bool more;

	for (;;) {
		now = ktime_get_ns();
		spin_lock(&signals.lock);
		more = ctm_sig_pass(&signals.heard, now, &s, &from);
		due = ctm_sig_due(&signals.heard);
		spin_unlock(&signals.lock);
		if (!more)
			break;
		relay_gossip(&s, from);
	}
	if (due)	/* Do not postpone a round that record_gossip() has requested meanwhile. */
		queue_delayed_work(workers, &round_work,
				   due > now ? nsecs_to_jiffies(due - now) + 1 : 0);
}

/* ---- sending ---- */

static struct signal_request *oldest_request(u64 origin)
{
	struct signal_request *p;

	lockdep_assert_held(&signals.lock);
	list_for_each_entry(p, &signals.requests, list)
		if (p->sig.id.boot == origin)
			return p;
	return NULL;
}

/*
 * Every message carries its sender's lowest outstanding sequence number, and a process remembers
 * only a window above it. A sender without requests needs no state: it resumes at signals.next.
 */
static bool number_request(struct signal_request *p)
{
	u64 origin = ctm_node_boot() ^ ((u64)p->by_module << 32 | p->user);
	struct signal_request *other = oldest_request(origin);
	u64 seq = other ? other->next : signals.next;

	if (other && seq - other->sig.id.seq >= CTM_SIG_WINDOW - 1)
		return false;
	signals.next++;
	p->sig.id = (struct ctm_sig_id){ .node = ctm_node_id(), .boot = origin, .seq = seq };
	list_add_tail(&p->list, &signals.requests);
	list_for_each_entry(other, &signals.requests, list)
		if (other->sig.id.boot == origin)
			other->next = seq + 1;
	return true;
}

/* Only its window limits root. */
static int add_request(struct signal_request *p, unsigned int timeout_ms)
{
	bool added;

	if (p->user && !ctm_slot_take(&user_requests, &p->slot, p->by_module, p->user))
		return -EAGAIN;
	init_waitqueue_head(&p->wait);
	ctm_sig_out_init(&p->out, ktime_get_ns(), timeout_ms);
	spin_lock(&signals.lock);
	added = number_request(p);
	spin_unlock(&signals.lock);
	if (!added)
		ctm_slot_put(&p->slot);
	return added ? 0 : -EAGAIN;
}

static void del_request(struct signal_request *p)
{
	spin_lock(&signals.lock);
	list_del(&p->list);
	spin_unlock(&signals.lock);
	ctm_slot_put(&p->slot);
}

static void send_direct(const struct ctm_sig *s)
{
	u32 home = ctm_home_of(s->gpid), me = ctm_node_id();
	struct ctm_process *p = ctm_process_find(s->gpid);

	if (p || home == me)
		handle_signal(s, me);
	if (home != me && !(p && READ_ONCE(p->here) && !is_stale(p, 0)))
		send_copy(home, s);
	ctm_process_put(p);
}

/* Send whatever is due. Returns false once the request has timed out. */
static bool step_request(struct signal_request *p)
{
	struct ctm_sig s;
	u32 todo;

	spin_lock(&signals.lock);
	todo = ctm_sig_out_step(&p->out, ktime_get_ns());
	p->sig.floor = oldest_request(p->sig.id.boot)->sig.id.seq;
	p->sig.left_ms = ctm_sig_left(p->out.until, ktime_get_ns());
	s = p->sig;
	spin_unlock(&signals.lock);
	if (todo & CTM_SIG_DO_GIVE_UP)
		return false;
	if (todo & CTM_SIG_DO_SEND)
		send_direct(&s);
	if (todo & CTM_SIG_DO_SPREAD) {
		s.wave = p->out.wave;
		record_gossip(&s, ctm_node_id());
	}
	return true;
}

static bool is_confirmed(const struct signal_request *p)
{
	return ctm_sig_final(READ_ONCE(p->out.outcome));
}

static bool needs_step(const struct signal_request *p)
{
	return is_confirmed(p) || !READ_ONCE(p->out.due);
}

void ctm_signals_hurry(struct ctm_process *process)
{
	struct signal_request *p;

	spin_lock(&signals.lock);
	list_for_each_entry(p, &signals.requests, list)
		if (p->sig.gpid == process->gpid) {
			p->out.direct_due = 0;
			WRITE_ONCE(p->out.due, 0);
			wake_up(&p->wait);
		}
	spin_unlock(&signals.lock);
}

/* Only kill(2) sends a siginfo for a user, and no program expects EINTR from it. */
static long await_answer(struct signal_request *p, long timeout)
{
	if (p->sig.has_info && !p->by_module)
		return wait_event_killable_timeout(p->wait, needs_step(p), timeout);
	return wait_event_interruptible_timeout(p->wait, needs_step(p), timeout);
}

/* Send and retry until the signal is acknowledged, it times out, or the caller is interrupted. */
static int send_and_wait(struct signal_request *p, unsigned int timeout_ms)
{
	u64 now, due;
	int err;

	err = add_request(p, timeout_ms);
	if (err)
		return err;
	while (!is_confirmed(p)) {
		err = !ctm_node_is_up() ? -ENETDOWN : step_request(p) ? 0 : -ETIMEDOUT;
		if (err || is_confirmed(p))
			break;
		now = ktime_get_ns();
		due = READ_ONCE(p->out.due);
		if (due <= now)
			continue;
		if (await_answer(p, nsecs_to_jiffies(due - now) + 1) < 0) {
			err = -EINTR;	/* no restart: it may have been delivered */
			break;
		}
	}
	del_request(p);
	return is_confirmed(p) ? 0 : err;
}

static int outcome_error(enum ctm_sig_outcome o, u32 error)
{
	switch (o) {
	case CTM_SIG_DELIVERED:
		return 0;
	case CTM_SIG_DENIED:
		return -EPERM;
	case CTM_SIG_FAILED:
		return -(int)error;
	default:
		return -ESRCH;
	}
}

static void format_unconfirmed(const struct signal_request *p, unsigned int timeout_ms,
			       char *reason)
{
	u32 home = ctm_home_of(p->sig.gpid);
	char name[CTM_NAME_MAX];
	struct ctm_peer_info peer;
	int n;

	n = scnprintf(reason, CTM_REASON_MAX, "unconfirmed: no acknowledgement within %u.%u s",
		      timeout_ms / 1000, timeout_ms % 1000 / 100);
	if (p->ack.outcome == CTM_SIG_HELD && p->ack.text[0]) {
		snprintf(reason + n, CTM_REASON_MAX - n, ": %s", p->ack.text);
		return;
	}
	ctm_peer_name(home, name);
	if (home != ctm_node_id() && (ctm_peer_by_id(home, &peer) || peer.state != CTM_PEER_ALIVE))
		snprintf(reason + n, CTM_REASON_MAX - n, ", and its home %s does not answer", name);
}

static void format_failure(const struct signal_request *p, int err, unsigned int timeout_ms,
			   char *reason)
{
	const char *text = NULL;

	if (err == -ETIMEDOUT && !is_confirmed(p)) {
		format_unconfirmed(p, timeout_ms, reason);
		return;
	}
	switch (p->out.outcome) {
	case CTM_SIG_NEVER:
		text = "no such process: there never was one";
		break;
	case CTM_SIG_GONE:
		text = "no such process: it has ended";
		break;
	case CTM_SIG_DENIED:
		text = p->sig.what > _NSIG ? "only its owner or root may do that" :
		       "it belongs to another user";
		break;
	case CTM_SIG_FAILED:
		text = p->ack.text[0] ? p->ack.text : NULL;
		break;
	default:
		if (err == -EINTR)
			text = "unconfirmed: interrupted";
		else if (err == -EAGAIN)
			text = "too many signals are under way: try again";
	}
	if (text)
		strscpy(reason, text, CTM_REASON_MAX);
}

/* Emit an event for a signal sent from this node. The rate limit keeps floods from listeners. */
static void emit_sent_event(const struct ctm_sig *s, int err)
{
	static DEFINE_RATELIMIT_STATE(limit, HZ, 20);
	const char *unconfirmed = err ? ", unconfirmed" : "";
	char text[32];

	if (!s->what || s->flags & CTM_TARGET_DETAIN || (err && err != -ETIMEDOUT))
		return;
	ratelimit_set_flags(&limit, RATELIMIT_MSG_ON_RELEASE);	/* do not log suppressions */
	if (!__ratelimit(&limit))
		return;
	if (s->what <= _NSIG)
		snprintf(text, sizeof(text), "signal %u%s", s->what, unconfirmed);
	else
		snprintf(text, sizeof(text), "%s%s", s->what == CTM_SIG_SUSPEND ? "suspend" :
			 s->what == CTM_SIG_RESUME ? "resume" : "destroy", unconfirmed);
	ctm_event_process(CTM_NL_EV_PROCESS_SIGNALLED, s->gpid, ctm_node_id(), text);
}

/*
 * @target is NULL for a user's own signal. A user can also make the module send signals, so these
 * count against the user of @target.
 */
static void init_request(struct signal_request *r, const struct ctm_sig *s,
			 const struct ctm_process *target)
{
	r->sig = *s;
	r->by_module = target;
	r->user = target ? user_of(target) : s->uid;
}

static int send_request(struct ctm_sig *s, const struct ctm_process *target,
			unsigned int timeout_ms, char *reason)
{
	u64 began = ktime_get_ns();
	struct signal_request *p;
	int err;

	if (!ctm_node_is_up())
		return -ENETDOWN;
	p = kzalloc(sizeof(*p), GFP_KERNEL_ACCOUNT);
	if (!p)
		return -ENOMEM;
	init_request(p, s, target);
	if (s->what <= _NSIG)
		p->out.outcome = apply_local(s->gpid, s);
	err = is_confirmed(p) ? 0 : send_and_wait(p, timeout_ms);
	if (is_confirmed(p))
		err = outcome_error(p->out.outcome, p->ack.error);
	trace_signal_sent(s->gpid, s->what, err, began);
	emit_sent_event(s, err);
	if (err && reason)
		format_failure(p, err, timeout_ms, reason);
	kfree(p);
	return err;
}

static void set_sender(struct ctm_sig *s)
{
	struct ctm_caller by;

	ctm_caller_current(&by);
	s->uid = by.uid;
	s->euid = from_kuid(&init_user_ns, current_euid());
	s->gid = by.gid;
	s->caller = by.flags;
}

int ctm_signal(struct ctm_signal *arg)
{
	struct ctm_sig s = { .gpid = arg->gpid, .what = arg->sig, .flags = arg->flags };
	unsigned int timeout = arg->timeout_ms ?: DEFAULT_MS;
	int err;

	if (arg->sig > _NSIG || !arg->gpid || timeout > CTM_SIG_LIFE_MAX_MS)
		return -EINVAL;
	set_sender(&s);
	err = send_request(&s, NULL, timeout, arg->reason);
	if (err == -ESRCH)
		ctm_count(CTM_CNT_SIGNALS_NOBODY);
	return err;
}

int ctm_signal_member(u64 gpid, pid_t nr, int sig)
{
	struct ctm_sig s = {
		.gpid = gpid, .what = sig, .flags = nr < 0 ? CTM_SIGNAL_GROUP : 0,
		.has_info = true, .info.tid = CTM_PENDING_GROUP | abs(nr),
	};
	kernel_siginfo_t info;

	set_sender(&s);
	clear_siginfo(&info);
	info.si_signo = sig;
	info.si_code = SI_USER;
	info.si_uid = s.uid;
	memcpy(s.info.siginfo, &info, sizeof(info));
	return send_request(&s, NULL, DEFAULT_MS, NULL);
}

int ctm_target(unsigned int nr, struct ctm_target *arg)
{
	struct ctm_sig s = {
		.gpid = arg->gpid, .flags = arg->flags,
		.what = nr == CTM_IOC_SUSPEND ? CTM_SIG_SUSPEND :
			nr == CTM_IOC_RESUME ? CTM_SIG_RESUME : CTM_SIG_DESTROY,
	};
	bool stops = nr == CTM_IOC_DESTROY && arg->flags & CTM_TARGET_IF_SAVED;
	int err;

	if (!arg->gpid)
		return -EINVAL;
	set_sender(&s);
	if (stops)
		ctm_pids_mark_stopped(arg->gpid, true);
	err = send_request(&s, NULL, DEFAULT_MS, arg->reason);
	if (stops && err)
		ctm_pids_mark_stopped(arg->gpid, false);
	return err;
}

int ctm_signals_send(struct ctm_process *p, int sig)
{
	struct ctm_sig s = {
		.gpid = p->gpid, .what = sig, .caller = CTM_CALLER_KILL | CTM_CALLER_ADMIN,
	};

	return send_request(&s, p, DEFAULT_MS, NULL);
}

int ctm_signals_destroy(struct ctm_process *p, unsigned int timeout_ms)
{
	struct ctm_sig s = {
		.gpid = p->gpid, .what = CTM_SIG_DESTROY,
		.caller = CTM_CALLER_KILL | CTM_CALLER_ADMIN,
	};

	return send_request(&s, p, timeout_ms, NULL);
}

int ctm_signals_forward(struct ctm_process *p, const struct ctm_rec_pending *r,
			unsigned int timeout_ms)
{
	struct ctm_sig s = {
		.gpid = p->gpid, .what = r->signo, .caller = CTM_CALLER_KILL | CTM_CALLER_ADMIN,
		/* SIGKILL needs no siginfo, unless it has to carry the target's ID. */
		.has_info = r->signo != SIGKILL || r->tid, .info.tid = r->tid,
	};

	memcpy(s.info.siginfo, r->siginfo, sizeof(s.info.siginfo));
	return send_request(&s, p, timeout_ms, NULL);
}

/* ---- signals that no thread waits for ---- */

static void begin_attempt(struct owed_signal *o)
{
	struct signal_request *r = &o->request;

	if (!ctm_node_is_up() || (o->tried && ctm_process_host_gone(o->p, false)))
		return;
	r->out.outcome = apply_local(r->sig.gpid, &r->sig);
	/* A longer attempt could reach a process that is restored under the same GPID. */
	o->sending = !is_confirmed(r) && !add_request(r, DEFAULT_MS);
}

/* Send what is due, without waiting. Returns false once there is no more to do. */
static bool step_owed(struct owed_signal *o)
{
	struct signal_request *r = &o->request;
	u64 now = ktime_get_ns();

	if (is_confirmed(r) || READ_ONCE(o->p->ended) ||
	    READ_ONCE(o->p->entry) & CTM_ENTRY_FORGOTTEN)
		return false;
	if (now - o->began > (u64)OWED_S * NSEC_PER_SEC) {
		pr_warn("continuum: process %s: its host has not confirmed signal %u, so it may still run\n",
			ctm_gpid_string(o->p->gpid), r->sig.what);
		return false;
	}
	if (!o->sending)
		begin_attempt(o);
	if (o->sending && (!ctm_node_is_up() || !step_request(r))) {
		del_request(r);
		o->sending = false;
		o->tried = true;
	}
	o->due = o->sending ? r->out.due : now + OWED_PAUSE_MS * NSEC_PER_MSEC;
	/* Each attempt has a new number, so any other signal could arrive twice. */
	return !is_confirmed(r) && (!o->tried || r->sig.what == SIGKILL);
}

static void finish_owed(struct owed_signal *o)
{
	struct signal_request *r = &o->request;
	int err;

	if (o->sending)
		del_request(r);
	err = is_confirmed(r) ? outcome_error(r->out.outcome, r->ack.error) : -ETIMEDOUT;
	trace_signal_sent(r->sig.gpid, r->sig.what, err, o->began);
	emit_sent_event(&r->sig, err);
	list_del(&o->list);
	ctm_process_put(o->p);
	kfree(o);
}

static void send_owed(struct work_struct *work)
{
	u64 now = ktime_get_ns(), due = U64_MAX;
	struct owed_signal *o, *next;

	mutex_lock(&owed_lock);
	list_for_each_entry_safe(o, next, &owed_signals, list) {
		if (o->due <= now && !step_owed(o))
			finish_owed(o);
		else
			due = min(due, o->due);
		cond_resched();
	}
	mutex_unlock(&owed_lock);
	if (due != U64_MAX)
		queue_delayed_work(workers, &owed_work,
				   due > now ? nsecs_to_jiffies(due - now) + 1 : 0);
}

void ctm_signals_post(struct ctm_process *p, int sig)
{
	struct owed_signal *o = kzalloc(sizeof(*o), GFP_KERNEL | __GFP_NOFAIL);
	const struct ctm_sig s = {
		.gpid = p->gpid, .what = sig, .caller = CTM_CALLER_KILL | CTM_CALLER_ADMIN,
	};

	forbid_restart(p, &s);
	ctm_process_get(p);
	o->p = p;
	o->began = ktime_get_ns();
	INIT_LIST_HEAD(&o->list);
	init_request(&o->request, &s, p);
	if (!step_owed(o)) {
		finish_owed(o);
		return;
	}
	mutex_lock(&owed_lock);
	list_add_tail(&o->list, &owed_signals);
	mutex_unlock(&owed_lock);
	mod_delayed_work(workers, &owed_work, 0);
}

/* ---- init and exit ---- */

void ctm_signals_on_change(void (*save)(struct ctm_process *p), void (*kill)(struct ctm_process *p))
{
	save_entry = save;
	record_kill = kill;
}

int ctm_signals_init(void)
{
	signals.heard.slot = kvcalloc(HEARD, sizeof(*signals.heard.slot), GFP_KERNEL);
	signals.heard.nr = HEARD;
	workers = alloc_workqueue("ctm_signals", WQ_UNBOUND, 0);
	if (!signals.heard.slot || !workers) {
		if (workers)
			destroy_workqueue(workers);
		kvfree(signals.heard.slot);
		return -ENOMEM;
	}
	ctm_dgram_handler(CTM_DGRAM_SIGNAL, recv_signal);
	ctm_dgram_handler(CTM_DGRAM_SIGNAL_ACK, recv_ack);
	return 0;
}

/* All senders have finished, so only the datagram handlers can still queue work. */
void ctm_signals_exit(void)
{
	ctm_dgram_handler(CTM_DGRAM_SIGNAL_ACK, NULL);
	ctm_dgram_handler(CTM_DGRAM_SIGNAL, NULL);
	cancel_delayed_work_sync(&owed_work);
	while (!list_empty(&owed_signals))
		finish_owed(list_first_entry(&owed_signals, struct owed_signal, list));
	cancel_delayed_work_sync(&round_work);
	destroy_workqueue(workers);	/* runs pending control work */
	kvfree(signals.heard.slot);
}
