// SPDX-License-Identifier: GPL-2.0
/*
 * Resource usage: CPU time, page faults, context switches and block I/O.
 *
 * The counters of a frozen process are read directly. On the destination they are written back
 * before any CPU timer is armed. The scheduler owns a running thread's counters, so they are
 * written only while the thread sleeps and cannot be woken.
 */
#include <crypto/algapi.h>
#include <linux/completion.h>
#include <linux/delay.h>
#include <linux/kthread.h>
#include <linux/mm.h>
#include <linux/pid_namespace.h>
#include <linux/sched/cputime.h>
#include <linux/sched/signal.h>
#include <linux/sched/task.h>
#include <linux/task_io_accounting_ops.h>
#include <linux/workqueue.h>

#include "compat/compat.h"
#include "dump/internal.h"
#include "net/transport.h"
#include "process/clock.h"
#include "process/freeze.h"

#define KIB_PER_PAGE	(PAGE_SIZE / 1024)
#define CORE_FLAG	0x80	/* in a wait(2) status */

/* ---- the seal of a checkpoint ---- */

void ctm_usage_digest_add(struct ctm_usage_digest *d, const struct ctm_usage *u)
{
	blake2s(d->hash, sizeof(d->hash), (const u8 *)u, sizeof(*u), d->hash, sizeof(d->hash));
}

bool ctm_usage_sealed(const struct ctm_usage_digest *d, const u8 *seal)
{
	u8 want[CTM_SEAL_BYTES];
	unsigned int key;

	for (key = 0; ctm_auth_seal(key, d, sizeof(*d), want, sizeof(want)); key++)
		if (!crypto_memneq(want, seal, sizeof(want)))
			return true;
	return false;
}

int ctm_dump_seal(struct ctm_dump *c)
{
	struct ctm_usage_digest *d = &ctm_state(c)->usage;
	u8 seal[CTM_SEAL_BYTES];

	d->uid = from_kuid(&init_user_ns, task_uid(c->leader));
	if (!c->checkpoint || !ctm_auth_seal(0, d, sizeof(*d), seal, sizeof(seal)))
		return 0;
	return ctm_put_spare(c, CTM_REC_SEAL, seal, sizeof(seal));
}

/* ---- dump ---- */

static int put_usage(struct ctm_dump *c, const struct ctm_usage *u)
{
	if (c->checkpoint)
		ctm_usage_digest_add(&ctm_state(c)->usage, u);
	return ctm_put_spare(c, CTM_REC_USAGE, u, sizeof(*u));
}

static void read_exited_threads(const struct signal_struct *sig, struct ctm_usage *u)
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

static void add_thread(const struct task_struct *t, struct ctm_usage *u)
{
	u->runtime += t->se.sum_exec_runtime;
	u->user += t->utime;
	u->system += t->stime;
	u->switches += t->nvcsw;
	u->preempted += t->nivcsw;
	u->minor_faults += t->min_flt;
	u->major_faults += t->maj_flt;
	u->blocks_in += task_io_get_inblock(t);
	u->blocks_out += task_io_get_oublock(t);
}

/* Write the totals of @t's process. A zombie has no @mm, and its last thread counts too. */
static int put_totals(struct ctm_dump *c, struct task_struct *t, struct mm_struct *mm, u32 who)
{
	struct ctm_usage gone = { .who = who }, children = { .who = who + CTM_USAGE_CHILDREN };
	unsigned long flags;
	struct sighand_struct *h = ctm_lock_sighand(t, &flags);

	if (!h)
		return -ESRCH;
	read_exited_threads(t->signal, &gone);
	read_children(t->signal, &children);
	gone.dumped_core = !mm && t->signal->group_exit_code & CORE_FLAG;
	ctm_unlock_sighand(h, &flags);
	if (mm)
		gone.maxrss_kib = max_t(u64, gone.maxrss_kib,
					get_mm_hiwater_rss(mm) * KIB_PER_PAGE);
	else
		add_thread(t, &gone);
	return put_usage(c, &gone) ?: put_usage(c, &children);
}

int ctm_dump_usage(struct ctm_dump *c)
{
	const struct ctm_tgroups *tree = &ctm_state(c)->tree;
	const struct ctm_tgroup *m = ctm_present(c), *z;
	int err = put_totals(c, c->leader, m->areas.mm, CTM_USAGE_GONE);

	for (z = tree->m; !err && z < tree->m + tree->n; z++)
		if (z->e.kind == CTM_TGROUP_ZOMBIE && z->e.ppid == m->e.pid)
			err = put_totals(c, z->leader, NULL, CTM_USAGE_ZOMBIE + 2 * z->e.pid);
	return err;
}

int ctm_dump_thread_usage(struct ctm_dump *c, struct task_struct *t, u32 tid)
{
	struct ctm_usage u = {
		.who = tid, .told_user = t->prev_cputime.utime,
		.told_system = t->prev_cputime.stime,
	};
	s64 mono, boot;

	add_thread(t, &u);
	ctm_clock_offsets(t, &mono, &boot);
	u.started = clamp_t(s64, t->start_boottime + boot, 0, CTM_USAGE_MAX - 1);
	/* A forked child starts with zero usage. */
	return c->fork ? 0 : put_usage(c, &u);
}

/* ---- restore ---- */

static void set_prev_cputime(struct prev_cputime *told, const struct ctm_usage *u)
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

/* Adjust the kernel's snapshots of the CPU time, so that it does not appear to run backwards. */
static void adjust_snapshots(struct task_struct *t)
{
#ifdef CONFIG_NUMA_BALANCING
	t->node_stamp = min(t->node_stamp, t->se.sum_exec_runtime);
	t->last_sum_exec_runtime = min(t->last_sum_exec_runtime, t->se.sum_exec_runtime);
#endif
#ifdef CONFIG_TASK_XACCT
	t->acct_timexpd = t->utime + t->stime;
#endif
}

/* Set the counters if @t is asleep, and return whether it was. pi_lock holds off wake-ups. */
static bool set_usage_if_asleep(struct task_struct *t, const struct ctm_usage *u)
{
	unsigned long flags;
	bool asleep;

	raw_spin_lock_irqsave(&t->pi_lock, flags);
	asleep = READ_ONCE(t->__state) & TASK_NORMAL && !task_is_runnable(t) &&
		 !smp_load_acquire(&t->on_cpu);	/* pairs with finish_task() */
	if (asleep) {
		t->se.sum_exec_runtime = u->runtime;
		t->utime = u->user;
		t->stime = u->system;
		set_counts(t, u);
		adjust_snapshots(t);
	}
	raw_spin_unlock_irqrestore(&t->pi_lock, flags);
	if (asleep)
		set_prev_cputime(&t->prev_cputime, u);
	return asleep;
}

struct own_usage {
	struct work_struct work;
	struct task_struct *t;
	const struct ctm_usage *u;
	struct completion done;
};

static void set_own_usage(struct work_struct *work)
{
	struct own_usage *own = container_of(work, struct own_usage, work);
	unsigned int us;

	/* It is about to wait for this work, but other members may get the CPU first. */
	for (us = 10; !set_usage_if_asleep(own->t, own->u); us = min(4 * us, 640u))
		usleep_range(us, 2 * us + 30);
	complete(&own->done);
}

static int set_thread_usage(struct task_struct *t, const struct ctm_usage *u)
{
	struct own_usage own = { .t = t, .u = u };

	if (t == current) {
		init_completion(&own.done);
		INIT_WORK_ONSTACK(&own.work, set_own_usage);
		queue_work(system_highpri_wq, &own.work);
		wait_for_completion(&own.done);
		destroy_work_on_stack(&own.work);
		return 0;
	}
	while (!set_usage_if_asleep(t, u)) {		/* it is about to enter its final wait */
		if (fatal_signal_pending(current) || t->exit_state)
			return -EINTR;
		usleep_range(10, 50);
	}
	return 0;
}

/* Update the process-wide CPU timer's totals, in case it is already running. */
static void set_group_cputimer(struct task_struct *t)
{
	struct task_cputime_atomic *now = &t->signal->cputimer.cputime_atomic;
	u64 user, all, runtime;

	ctm_cpu_times(t, &user, &all, &runtime);
	atomic64_set(&now->utime, user);
	atomic64_set(&now->stime, all - user);
	atomic64_set(&now->sum_exec_runtime, runtime);
}

static void set_exited_threads(struct signal_struct *sig, const struct ctm_usage *u)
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

/* Set the totals of exited threads or of reaped children, with the locks that exit uses. */
static int set_group_usage(struct task_struct *t, const struct ctm_usage *u)
{
	bool gone = !(u->who & CTM_USAGE_CHILDREN);
	struct signal_struct *sig = t->signal;
	unsigned long flags;
	struct sighand_struct *h = ctm_lock_sighand(t, &flags);

	if (!h)
		return -ESRCH;
	write_seqlock(&sig->stats_lock);
	if (gone)
		set_exited_threads(sig, u);
	else
		set_children(sig, u);
	write_sequnlock(&sig->stats_lock);
	if (gone)
		set_group_cputimer(t);
	if (u->dumped_core && sig->flags & SIGNAL_GROUP_EXIT)
		sig->group_exit_code |= CORE_FLAG;
	ctm_unlock_sighand(h, &flags);
	if (gone)
		set_prev_cputime(&sig->prev_cputime, u);
	return 0;
}

/* What the restorer's child has used does not count. It may still be in its last schedule(). */
static int set_zombie_usage(struct task_struct *t, const struct ctm_usage *u)
{
	static const struct ctm_usage none;

	/* The acquire pairs with finish_task() in the scheduler. */
	if (READ_ONCE(t->__state) == TASK_DEAD && !smp_load_acquire(&t->on_cpu)) {
		t->se.sum_exec_runtime = 0;
		t->utime = 0;
		t->stime = 0;
		set_counts(t, &none);
	}
	return set_group_usage(t, u);
}

/*
 * Java and psutil recognize a process by field 22 of /proc/PID/stat, and send no signal if that
 * has changed. The kernel uses the value for nothing else. It adds the reader's offset.
 */
static void set_start_time(struct task_struct *t, const struct ctm_usage *u)
{
	s64 mono, boot;

	ctm_clock_offsets(t, &mono, &boot);
	if (u->started)
		t->start_boottime = u->started - boot;
}

int ctm_usage_set(const struct ctm_usage *u)
{
	bool zombie = u->who & CTM_USAGE_ZOMBIE;
	struct task_struct *t;
	int err;

	if (u->who <= CTM_USAGE_CHILDREN)
		return set_group_usage(current, u);
	rcu_read_lock();
	t = pid_task(find_pid_ns(zombie ? (u->who - CTM_USAGE_ZOMBIE) / 2 : u->who,
				 task_active_pid_ns(current)), PIDTYPE_PID);
	if (t && (zombie ? t->exit_state && rcu_access_pointer(t->real_parent) == current :
			   t->signal == current->signal))
		get_task_struct(t);
	else
		t = NULL;
	rcu_read_unlock();
	if (!t)
		return -ESRCH;
	if (!zombie)
		set_start_time(t, u);
	err = zombie ? set_zombie_usage(t, u) : set_thread_usage(t, u);
	put_task_struct(t);
	return err;
}

/* ---- checking the assumption at load ---- */

#define TEST_NS		(1000 * NSEC_PER_SEC)

struct usage_test {
	struct completion done;
	bool kept;
};

/* Give this thread a CPU time, pass through the scheduler, and read the time back. */
static int test_own_usage(void *arg)
{
	const struct ctm_usage u = { .runtime = TEST_NS, .user = TEST_NS, .told_user = TEST_NS };
	struct usage_test *test = arg;
	u64 user, system;

	set_thread_usage(current, &u);
	schedule_timeout_uninterruptible(1);
	task_cputime_adjusted(current, &user, &system);
	test->kept = current->se.sum_exec_runtime - TEST_NS < TEST_NS / 2 &&
		     user + system - TEST_NS < TEST_NS / 2;
	kthread_complete_and_exit(&test->done, 0);
}

int ctm_usage_selftest(void)
{
	struct usage_test test = {};
	struct task_struct *t;

	init_completion(&test.done);
	t = kthread_run(test_own_usage, &test, "ctm-usage");
	if (IS_ERR(t))
		return PTR_ERR(t);
	wait_for_completion(&test.done);
	if (test.kept)
		return 0;
	pr_err("continuum: unsupported kernel: it counts CPU time in another way, so usage cannot migrate\n");
	return -EOPNOTSUPP;
}
