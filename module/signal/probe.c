// SPDX-License-Identifier: GPL-2.0
/*
 * The probe on the signal_generate tracepoint.
 *
 * The probe runs for every signal on the machine, in any context. When it has nothing to do, it
 * only reads a few words.
 *
 * A watch holds references to the leaders of its thread groups, which keeps alive the
 * signal_structs that identify them. The list of watches is read under RCU. A watch's lock
 * protects the signals that it has recorded, and nests inside the siglock that the probe's caller
 * holds.
 */
#include <linux/cgroup.h>
#include <linux/cred.h>
#include <linux/mutex.h>
#include <linux/pid_namespace.h>
#include <linux/rculist.h>
#include <linux/mm.h>
#include <linux/sched/signal.h>
#include <linux/sched/task.h>
#include <linux/uidgid.h>
#include <trace/events/signal.h>

#include "base/probe.h"
#include "compat/compat.h"
#include "process/registry.h"
#include "signal/probe.h"

#define RT_FIRST	32		/* the kernel's SIGRTMIN; libc's is higher */

static LIST_HEAD(watches);
static DEFINE_SPINLOCK(watch_lock);	/* serializes changes to the list */

/* The siginfo that the probe attaches to the signal that task `by` is sending. One at a time. */
static DEFINE_MUTEX(inject_lock);
static struct {
	struct task_struct *by;
	struct pid *to;
	int sig;
	kernel_siginfo_t info;
} inject;

/* ---- siginfo ---- */

static bool sent_by_kernel(const kernel_siginfo_t *info)
{
	return info == SEND_SIG_NOINFO || info == SEND_SIG_PRIV || info->si_code > 0;
}

void ctm_pending_fill(struct ctm_rec_pending *r, u32 tid, int sig, const kernel_siginfo_t *info)
{
	kernel_siginfo_t *out = (kernel_siginfo_t *)r->siginfo;

	BUILD_BUG_ON(sizeof(siginfo_t) != sizeof(r->siginfo));
	memset(r, 0, sizeof(*r));
	r->tid = tid;
	r->signo = sig;
	if (info != SEND_SIG_NOINFO && info != SEND_SIG_PRIV) {
		*out = *info;
		if (out->si_code == SI_TIMER)
			out->si_sys_private = 0;
	} else {
		out->si_signo = sig;
		out->si_code = info == SEND_SIG_PRIV ? SI_KERNEL : SI_USER;
	}
}

bool ctm_pending_of_timer(int sig, const kernel_siginfo_t *info)
{
	if (info == SEND_SIG_NOINFO)
		return false;
	if (info == SEND_SIG_PRIV)
		return sig == SIGALRM;
	return info->si_code == SI_TIMER || (sig == SIGALRM && info->si_code == SI_KERNEL);
}

/* ---- recording signals ---- */

/*
 * Is the sender inside the capsule? The keeper kills what is left in its PID namespace when it
 * exits. This never applies to a process in the initial namespace.
 */
static bool sent_from_capsule(const struct ctm_sigwatch_group *g)
{
	struct pid_namespace *ns = task_active_pid_ns(g->leader);

	return ns != &init_pid_ns && task_active_pid_ns(current) == ns;
}

/*
 * Is the sender an exiting member? Members are frozen, so any signal from one only announces its
 * exit to a parent, a child or a job.
 */
static bool sent_by_member(const struct ctm_sigwatch *w)
{
	unsigned int i;

	if (!in_task() || !(current->flags & PF_EXITING))
		return false;
	for (i = 0; i < w->ngroups; i++)
		if (w->group[i].leader->signal == current->signal)
			return true;
	return false;
}

/*
 * Is the signal meant for the process, and not just a side effect of killing the old copy?
 *
 * A signal that the process ignores is not recorded. Once the copy is dying, the kernel drops all
 * signals. Those from other senders still belong to the process. Those that the kernel or the
 * keeper send because of the death do not, such as the terminal's SIGHUP and the namespace's
 * SIGKILL. Neither does an OOM kill. Members are killed one by one, so a later one may also be
 * signalled about the exit of an earlier one.
 */
static bool is_for_process(const struct ctm_sigwatch *w, const struct ctm_sigwatch_group *g,
			   struct task_struct *t, int sig, const kernel_siginfo_t *info, int result)
{
	bool dropped = result == TRACE_SIGNAL_IGNORED && t->signal->flags & SIGNAL_GROUP_EXIT;

	if (ctm_pending_of_timer(sig, info) || sent_by_member(w))
		return false;
	if (READ_ONCE(w->ending) && (sent_by_kernel(info) || sent_from_capsule(g)))
		return false;
	if (dropped || sig == SIGKILL)
		return (dropped || result == TRACE_SIGNAL_DELIVERED) && !sent_by_kernel(info) &&
		       !sent_from_capsule(g);
	/* SIGCONT takes effect when it is sent, so it has only acted on the frozen copy. */
	if (sig == SIGCONT && result == TRACE_SIGNAL_IGNORED)
		return !sent_by_kernel(info);
	/*
	 * The pending signal that it merged with may already have been handled at the destination.
	 */
	if (result == TRACE_SIGNAL_ALREADY_PENDING)
		return !sent_by_kernel(info);
	return result == TRACE_SIGNAL_DELIVERED || result == TRACE_SIGNAL_LOSE_INFO;
}

/* Standard signals are queued once. Stop and continue are exempt, because their order matters. */
static bool is_duplicate(const struct ctm_sigwatch *w, u32 tid, int sig)
{
	unsigned int i;

	if (sig >= RT_FIRST || sig_kernel_stop(sig) || sig == SIGCONT)
		return false;
	for (i = 0; i < w->n; i++)
		if (w->v[i].signo == sig && w->v[i].tid == tid)
			return true;
	return false;
}

static void store_signal(struct ctm_sigwatch *w, const struct ctm_sigwatch_group *g, u32 tid,
			 int sig,
			 const kernel_siginfo_t *info)
{
	if (w->n < w->room) {
		ctm_pending_fill(&w->v[w->n++], tid, sig, info);
		return;
	}
	if (!g->mark)
		sigaddset(&w->bare, sig);
	w->lost++;
}

static void record_signal(struct ctm_sigwatch *w, const struct ctm_sigwatch_group *g,
			  struct task_struct *t,
			  int sig, const kernel_siginfo_t *info, bool group, int result)
{
	u32 tid = group ? g->mark : task_pid_nr_ns(t, task_active_pid_ns(g->leader));

	if (!g->on || !is_for_process(w, g, t, sig, info, result) || (!group && !tid))
		return;
	spin_lock(&w->lock);
	if (!is_duplicate(w, tid, sig))
		store_signal(w, g, tid, sig, info);
	spin_unlock(&w->lock);
}

void ctm_sigwatch_init(struct ctm_sigwatch *w)
{
	spin_lock_init(&w->lock);
}

void ctm_sigwatch_free(struct ctm_sigwatch *w)
{
	while (w->ngroups)
		put_task_struct(w->group[--w->ngroups].leader);
	kvfree(w->group);
	w->group = NULL;
}

void ctm_sigwatch_add(struct ctm_sigwatch *w)
{
	if (w->list.next)
		return;
	spin_lock(&watch_lock);
	list_add_rcu(&w->list, &watches);
	spin_unlock(&watch_lock);
}

void ctm_sigwatch_del(struct ctm_sigwatch *w)
{
	if (!w->list.next)
		return;
	spin_lock(&watch_lock);
	list_del_rcu(&w->list);
	spin_unlock(&watch_lock);
	synchronize_rcu();
	w->list.next = NULL;
}

/* The kernel unhashes a task and clears its sighand in one step, under siglock. */
bool ctm_sigwatch_over(const struct ctm_sigwatch *w)
{
	unsigned int i;

	for (i = 0; i < w->ngroups; i++)
		/* Order the caller's later reads after this one. */
		if (smp_load_acquire((void **)&w->group[i].leader->sighand))
			return false;
	return true;
}

/* ---- attaching siginfo ---- */

/* kill_pid() has just appended the signal to the thread group's queue. */
static void attach_siginfo(struct task_struct *t)
{
	struct sigpending *q = &t->signal->shared_pending;
	struct sigqueue *e;

	lockdep_assert_held(&rcu_dereference_protected(t->sighand, true)->siglock);
	if (list_empty(&q->list))
		return;
	e = list_last_entry(&q->list, struct sigqueue, list);
	if (e->info.si_signo == inject.sig && e->info.si_code == SI_KERNEL)
		e->info = inject.info;
}

int ctm_kill_info(struct pid *pid, enum pid_type type, int sig, const kernel_siginfo_t *info)
{
	int err;

	mutex_lock(&inject_lock);
	inject.to = pid;
	inject.sig = sig;
	inject.info = *info;
	WRITE_ONCE(inject.by, current);
	err = type == PIDTYPE_PGID ? kill_pgrp(pid, sig, 1) : kill_pid(pid, sig, 1);
	WRITE_ONCE(inject.by, NULL);
	mutex_unlock(&inject_lock);
	return err;
}

/* ---- the probe ---- */

/* See ctm_checkpoint.terminated. The caller holds RCU. */
static void note_termination(struct task_struct *t)
{
	struct ctm_process *p = ctm_process_under(t);

	if (p && in_task() && p != ctm_process_under(current))
		WRITE_ONCE(p->terminated, jiffies ?: 1);
}

/* The checkpoint has the timers, so it makes their signals itself. The caller holds RCU. */
static void outdate_checkpoint(struct task_struct *t, int sig, const kernel_siginfo_t *info,
			       int result)
{
	struct ctm_process *p = ctm_process_under(t);

	if (p && !ctm_pending_of_timer(sig, info) &&
	    (result == TRACE_SIGNAL_DELIVERED || result == TRACE_SIGNAL_LOSE_INFO ||
	     sig == SIGCONT))
		WRITE_ONCE(p->as_saved, false);
}

static void on_signal(void *data, int sig, struct kernel_siginfo *info, struct task_struct *t,
		      int group, int result)
{
	struct ctm_sigwatch *w;
	unsigned int i;

	/* in_task() excludes a signal that an interrupt sends during our kill_pid(). */
	if (READ_ONCE(inject.by) == current && in_task() && info == SEND_SIG_PRIV && group &&
	    sig == inject.sig && result == TRACE_SIGNAL_DELIVERED &&
	    (task_tgid(t) == inject.to || task_pgrp(t) == inject.to))
		attach_siginfo(t);
	rcu_read_lock();
	if (sig == SIGTERM && result != TRACE_SIGNAL_IGNORED)
		note_termination(t);
	if (test_bit(CGRP_FREEZE, &task_dfl_cgroup(t)->flags))
		outdate_checkpoint(t, sig, info, result);
	list_for_each_entry_rcu(w, &watches, list)
		for (i = 0; i < w->ngroups; i++)
			if (w->group[i].leader->signal == t->signal)
				record_signal(w, &w->group[i], t, sig, info, group, result);
	rcu_read_unlock();
}

static struct ctm_probe probe = { .name = "signal_generate", .function = on_signal };

/*
 * Send the task that loads the module a signal with a siginfo, and take it back. Kernel threads get
 * no siginfo. Another thread of the loader could take the signal first, so only a loader with one
 * thread can tell, as modprobe and insmod can.
 */
static bool siginfo_arrives(void)
{
	struct sighand_struct *hand = rcu_dereference_protected(current->sighand, true);
	kernel_siginfo_t sent = {}, got = {};
	sigset_t only, others, old;
	enum pid_type type;

	if (current->flags & PF_KTHREAD || !thread_group_empty(current) ||
	    sigismember(&current->pending.signal, SIGURG) ||
	    sigismember(&current->signal->shared_pending.signal, SIGURG))
		return true;
	sent.si_signo = SIGURG;
	sent.si_code = SI_QUEUE;
	sent.si_int = 0x43544d;
	siginitset(&only, sigmask(SIGURG));
	siginitsetinv(&others, sigmask(SIGURG));
	sigprocmask(SIG_BLOCK, &only, &old);
	ctm_kill_info(task_tgid(current), PIDTYPE_TGID, SIGURG, &sent);
	spin_lock_irq(&hand->siglock);
	dequeue_signal(&others, &got, &type);
	spin_unlock_irq(&hand->siglock);
	sigprocmask(SIG_SETMASK, &old, NULL);
	return got.si_code == sent.si_code && got.si_int == sent.si_int;
}

int ctm_sighook_init(void)
{
	int err;

	err = ctm_probe_register(&probe);
	if (err || siginfo_arrives())
		return err;
	pr_err("continuum: unsupported kernel: it queues signals in another way, so a signal from another node would lose its sender\n");
	ctm_sighook_exit();
	return -EOPNOTSUPP;
}

void ctm_sighook_exit(void)
{
	ctm_probe_unregister(&probe);
}
