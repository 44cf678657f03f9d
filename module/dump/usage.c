// SPDX-License-Identifier: GPL-2.0
/*
 * usage.c - what a process has used so far: CPU time, faults, switches, blocks
 *
 * Who stands still is read as it is.  At the destination the process that is built gets it back
 * before its clocks of CPU time are armed: what a thread has used belongs to the scheduler while it is
 * on a CPU, so it is given to one that sleeps, and nobody can wake it meanwhile.
 */
#include <linux/completion.h>
#include <linux/delay.h>
#include <linux/mm.h>
#include <linux/pid_namespace.h>
#include <linux/sched/cputime.h>
#include <linux/sched/signal.h>
#include <linux/sched/task.h>
#include <linux/task_io_accounting_ops.h>
#include <linux/workqueue.h>

#include "compat/compat.h"
#include "dump/internal.h"

#define KIB_PER_PAGE	(PAGE_SIZE / 1024)

/* ---- reading ---- */

static void read_gone(const struct signal_struct *sig, struct ctm_usage *u)
{
	u->runtime = sig->sum_sched_runtime;
	u->user = sig->utime;
	u->system = sig->stime;
	u->told_user = sig->prev_cputime.utime;
	u->told_system = sig->prev_cputime.stime;
	u->switches = sig->nvcsw;
	u->preempted = sig->nivcsw;
	u->minor_faults = sig->min_flt;
	u->major_faults = sig->maj_flt;
	u->blocks_in = sig->inblock;
	u->blocks_out = sig->oublock;
	u->maxrss_kib = sig->maxrss * KIB_PER_PAGE;
}

static void read_children(const struct signal_struct *sig, struct ctm_usage *u)
{
	u->user = sig->cutime;
	u->system = sig->cstime;
	u->switches = sig->cnvcsw;
	u->preempted = sig->cnivcsw;
	u->minor_faults = sig->cmin_flt;
	u->major_faults = sig->cmaj_flt;
	u->blocks_in = sig->cinblock;
	u->blocks_out = sig->coublock;
	u->maxrss_kib = sig->cmaxrss * KIB_PER_PAGE;
}

int ctm_capture_usage(struct ctm_capture *c)
{
	struct ctm_usage gone = { .who = CTM_USAGE_GONE }, children = { .who = CTM_USAGE_CHILDREN };
	struct mm_struct *mm = ctm_present(c)->areas.mm;
	struct sighand_struct *h;
	unsigned long flags;
	int err;

	h = ctm_lock_sighand(c->leader, &flags);
	if (!h)
		return -ESRCH;
	read_gone(c->leader->signal, &gone);
	read_children(c->leader->signal, &children);
	ctm_unlock_sighand(h, &flags);
	gone.maxrss_kib = max_t(u64, gone.maxrss_kib, get_mm_hiwater_rss(mm) * KIB_PER_PAGE);
	err = ctm_put_spare(c, CTM_REC_USAGE, &gone, sizeof(gone));
	return err ?: ctm_put_spare(c, CTM_REC_USAGE, &children, sizeof(children));
}

int ctm_capture_thread_usage(struct ctm_capture *c, struct task_struct *t, u32 tid)
{
	struct ctm_usage u = {
		.who = tid, .runtime = t->se.sum_exec_runtime, .user = t->utime, .system = t->stime,
		.told_user = t->prev_cputime.utime, .told_system = t->prev_cputime.stime,
		.switches = t->nvcsw, .preempted = t->nivcsw,
		.minor_faults = t->min_flt, .major_faults = t->maj_flt,
		.blocks_in = task_io_get_inblock(t), .blocks_out = task_io_get_oublock(t),
	};

	/* a child has used nothing yet */
	return c->fork ? 0 : ctm_put_spare(c, CTM_REC_USAGE, &u, sizeof(u));
}

/* ---- giving it back ---- */

static void set_told(struct prev_cputime *told, const struct ctm_usage *u)
{
	unsigned long flags;

	raw_spin_lock_irqsave(&told->lock, flags);
	told->utime = u->told_user;
	told->stime = u->told_system;
	raw_spin_unlock_irqrestore(&told->lock, flags);
}

static void set_counts(struct task_struct *t, const struct ctm_usage *u)
{
	t->nvcsw = u->switches;
	t->nivcsw = u->preempted;
	t->min_flt = u->minor_faults;
	t->maj_flt = u->major_faults;
#ifdef CONFIG_TASK_IO_ACCOUNTING
	t->ioac.read_bytes = u->blocks_in << 9;
	t->ioac.write_bytes = u->blocks_out << 9;
#endif
}

/* who remembers how far the clock was must not see it behind that */
static void set_marks(struct task_struct *t)
{
#ifdef CONFIG_NUMA_BALANCING
	t->node_stamp = min(t->node_stamp, t->se.sum_exec_runtime);
	t->last_sum_exec_runtime = min(t->last_sum_exec_runtime, t->se.sum_exec_runtime);
#endif
#ifdef CONFIG_TASK_XACCT
	t->acct_timexpd = t->utime + t->stime;
#endif
}

/* false: @t does not sleep.  Its pi_lock is what who wakes it takes first */
static bool set_asleep(struct task_struct *t, const struct ctm_usage *u)
{
	unsigned long flags;
	bool asleep;

	raw_spin_lock_irqsave(&t->pi_lock, flags);
	asleep = READ_ONCE(t->__state) & TASK_NORMAL && !task_is_runnable(t) &&
		 !smp_load_acquire(&t->on_cpu);
	if (asleep) {
		t->se.sum_exec_runtime = u->runtime;
		t->utime = u->user;
		t->stime = u->system;
		set_counts(t, u);
		set_marks(t);
	}
	raw_spin_unlock_irqrestore(&t->pi_lock, flags);
	if (asleep)
		set_told(&t->prev_cputime, u);
	return asleep;
}

struct own_usage {
	struct work_struct work;
	struct task_struct *t;
	const struct ctm_usage *u;
	struct completion done;
};

static void set_own(struct work_struct *work)
{
	struct own_usage *own = container_of(work, struct own_usage, work);

	while (!set_asleep(own->t, own->u))	/* it is on its way to wait for us */
		usleep_range(10, 50);
	complete(&own->done);
}

static int set_thread(struct task_struct *t, const struct ctm_usage *u)
{
	struct own_usage own = { .t = t, .u = u };

	if (t == current) {
		init_completion(&own.done);
		INIT_WORK_ONSTACK(&own.work, set_own);
		queue_work(system_highpri_wq, &own.work);
		wait_for_completion(&own.done);
		destroy_work_on_stack(&own.work);
		return 0;
	}
	while (!set_asleep(t, u)) {		/* it is on its way to the last wait */
		if (fatal_signal_pending(current) || t->exit_state)
			return -EINTR;
		usleep_range(10, 50);
	}
	return 0;
}

/* what a clock that runs already counts on from */
static void set_clock(struct task_struct *t)
{
	struct task_cputime_atomic *now = &t->signal->cputimer.cputime_atomic;
	u64 user, all, runtime;

	ctm_cpu_times(t, &user, &all, &runtime);
	atomic64_set(&now->utime, user);
	atomic64_set(&now->stime, all - user);
	atomic64_set(&now->sum_exec_runtime, runtime);
}

static void set_gone(struct signal_struct *sig, const struct ctm_usage *u)
{
	sig->sum_sched_runtime = u->runtime;
	sig->utime = u->user;
	sig->stime = u->system;
	sig->nvcsw = u->switches;
	sig->nivcsw = u->preempted;
	sig->min_flt = u->minor_faults;
	sig->maj_flt = u->major_faults;
	sig->inblock = u->blocks_in;
	sig->oublock = u->blocks_out;
	sig->maxrss = u->maxrss_kib / KIB_PER_PAGE;
}

static void set_children(struct signal_struct *sig, const struct ctm_usage *u)
{
	sig->cutime = u->user;
	sig->cstime = u->system;
	sig->cnvcsw = u->switches;
	sig->cnivcsw = u->preempted;
	sig->cmin_flt = u->minor_faults;
	sig->cmaj_flt = u->major_faults;
	sig->cinblock = u->blocks_in;
	sig->coublock = u->blocks_out;
	sig->cmaxrss = u->maxrss_kib / KIB_PER_PAGE;
}

/* as when a thread, or a child, has ended */
static void set_group(const struct ctm_usage *u)
{
	struct signal_struct *sig = current->signal;
	unsigned long flags;
	struct sighand_struct *h = ctm_lock_sighand(current, &flags);

	write_seqlock(&sig->stats_lock);
	if (u->who == CTM_USAGE_GONE)
		set_gone(sig, u);
	else
		set_children(sig, u);
	write_sequnlock(&sig->stats_lock);
	if (u->who == CTM_USAGE_GONE)
		set_clock(current);
	ctm_unlock_sighand(h, &flags);
	if (u->who == CTM_USAGE_GONE)
		set_told(&sig->prev_cputime, u);
}

int ctm_usage_set(const struct ctm_usage *u)
{
	struct task_struct *t;
	int err;

	if (u->who <= CTM_USAGE_CHILDREN) {
		set_group(u);
		return 0;
	}
	rcu_read_lock();
	t = pid_task(find_pid_ns(u->who, task_active_pid_ns(current)), PIDTYPE_PID);
	if (t && t->signal == current->signal)
		get_task_struct(t);
	else
		t = NULL;
	rcu_read_unlock();
	if (!t)
		return -ESRCH;
	err = set_thread(t, u);
	put_task_struct(t);
	return err;
}
