// SPDX-License-Identifier: GPL-2.0
/*
 * Freezes, thaws and kills the tasks of a capsule.
 *
 * The cgroup v2 freezer stops each task at the boundary to user mode. p->freezers counts nested
 * freezes, under p->op_lock. The cgroup and its freezer file are fixed while a process is here.
 *
 * Some system calls return EINTR after any interruption, including a freeze. While the task is
 * frozen, this file turns that result into a restart with the remaining time (timeouts.c), so that
 * the program notices neither a migration nor an aborted one.
 */
#include <linux/cgroup.h>
#include <linux/delay.h>
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/mm.h>
#include <linux/pid_namespace.h>
#include <linux/sched/mm.h>
#include <linux/sched/signal.h>
#include <linux/sched/task_stack.h>
#include <linux/slab.h>
#include <asm/ptrace.h>
#include <asm/syscall.h>
#include <asm/vdso.h>
#include <asm/ioctls.h>

#include "base/strerror.h"
#include "compat/compat.h"
#include "core/image.h"
#include "process/capsule.h"
#include "process/format.h"
#include "process/freeze.h"
#include "process/partial.h"
#include "process/sigframe.h"
#include "process/timeouts.h"
#include "process/watchdog.h"

/* Limit on repeating a freeze because a thread stopped where it cannot be dumped. */
#define SETTLE_TRIES	20
#define SETTLE_QUICK	12u	/* then the pauses double, to about a second in all */
#define IDLE_STEPS	100	/* in a row, in which no thread leaves the vDSO */
#define RECAPTURES	8	/* of one process in a row, so that the others get their turn */
#define STRAY_DEPTH	32	/* ancestors that are looked at; a user can nest any number */

static bool is_live(const struct task_struct *t)
{
	return !(t->flags & PF_EXITING) && !t->exit_state;
}

static bool in_capsule(struct task_struct *t, const struct ctm_process *p)
{
	return task_dfl_cgroup(t) == p->cgrp;
}

/*
 * A parent in vfork(2) counts as frozen until it runs, and has no result yet. So does a thread that
 * naps in freeze_guard.c.
 */
static bool has_stopped(struct task_struct *t)
{
	unsigned int state = READ_ONCE(t->__state);

	return t->frozen && state != TASK_RUNNING && state != TASK_UNINTERRUPTIBLE;
}

/*
 * Return 1 if all live tasks except @caller are frozen and none is on a CPU, 0 if not (@why names
 * one), or -ESRCH if there are no tasks.
 */
static int all_frozen(struct ctm_process *p, struct task_struct *caller, char *why)
{
	struct task_struct *g, *t;
	unsigned int n = 0;
	bool stopped;
	int ret = 1;

	rcu_read_lock();
	for_each_process_thread(g, t) {
		/* An exiting thread still writes to the memory, to tell pthread_join(). */
		if (!in_capsule(t, p) || (!is_live(t) && !READ_ONCE(t->mm)))
			continue;
		n++;
		stopped = t == caller || has_stopped(t);
		/* The acquire of on_cpu pairs with finish_task() in the scheduler. */
		if (stopped && !smp_load_acquire(&t->on_cpu))
			continue;
		snprintf(why, CTM_REASON_MAX,
			 "thread %d (%.16s) does not stop: it waits for a file system, a device, or its file server or deputy at home",
			 task_pid_nr(t), t->comm);
		ret = 0;
		break;
	}
	rcu_read_unlock();
	if (!n)
		return -ESRCH;
	/* A stopped task always has ->frozen set, so check the cgroup's state too. */
	return ret && (caller || test_bit(CGRP_FROZEN, &p->cgrp->flags));
}

static int wait_frozen(struct ctm_process *p, struct task_struct *caller, ktime_t deadline,
		       char *why)
{
	unsigned int us = 100;
	int ret;

	for (;;) {
		ret = all_frozen(p, caller, why);
		if (ret < 0) {
			strscpy(why, "it has ended", CTM_REASON_MAX);
			return ret;
		}
		if (ret) {
			why[0] = 0;
			return 0;
		}
		if (ktime_after(ktime_get(), deadline))
			return -ETIMEDOUT;
		usleep_range(us, 2 * us);
		us = min(2 * us, 4000u);
	}
}

bool ctm_task_regs(struct task_struct *t, struct pt_regs *regs)
{
	bool alive;

	task_lock(t);
	alive = t->files;
	*regs = alive ? *task_pt_regs(t) : (struct pt_regs){ };
	task_unlock(t);
	return alive;
}

struct sighand_struct *ctm_lock_sighand(struct task_struct *t, unsigned long *flags)
{
	struct sighand_struct *h;

	rcu_read_lock();
	for (;;) {
		h = rcu_dereference(t->sighand);
		if (!h)
			break;
		/*
		 * sighand_struct is SLAB_TYPESAFE_BY_RCU, so another group may reuse it at any
		 * time. Lock it, then check that it still belongs to @t.
		 */
		spin_lock_irqsave(&h->siglock, *flags);
		if (h == rcu_access_pointer(t->sighand)) {
			__release(&h->siglock);	/* for sparse; see ctm_unlock_sighand() */
			break;
		}
		spin_unlock_irqrestore(&h->siglock, *flags);
	}
	rcu_read_unlock();
	return h;
}

void ctm_unlock_sighand(struct sighand_struct *h, unsigned long *flags)
{
	__acquire(&h->siglock);
	spin_unlock_irqrestore(&h->siglock, *flags);
}

static bool is_tcdrain(const struct pt_regs *regs)
{
	return (u32)regs->orig_ax == __NR_ioctl && (u32)regs->si == TCSBRK && regs->dx;
}

/*
 * Restart the system calls that returned EINTR, and go on with those that were cut short. A signal
 * with a handler still ends them. Nothing else accesses the registers of a frozen task.
 */
static void hide_interrupts(struct ctm_process *p)
{
	struct task_struct *g, *t;
	struct pt_regs *regs;

	rcu_read_lock();
	for_each_process_thread(g, t) {
		/* The acquire of on_cpu pairs with finish_task() in the scheduler. */
		if (!in_capsule(t, p) || !is_live(t) || !t->frozen || smp_load_acquire(&t->on_cpu))
			continue;
		task_lock(t);		/* see ctm_task_regs() */
		if (t->files) {
			ctm_partial_catch(t);
			regs = task_pt_regs(t);
			if (user_64bit_mode(regs) && (long)regs->ax == -EINTR &&
			    (ctm_call_repeats((u32)regs->orig_ax) || is_tcdrain(regs)))
				regs->ax = -ERESTARTNOHAND;
		}
		task_unlock(t);
	}
	rcu_read_unlock();
}

bool ctm_in_vdso(struct task_struct *t)
{
	unsigned long ip = 0, start = 0, size = 0;

	task_lock(t);
	if (t->mm && t->mm->context.vdso_image) {	/* so it has its stack too */
		ip = task_pt_regs(t)->ip;
		start = (unsigned long)t->mm->context.vdso;
		size = t->mm->context.vdso_image->size;
	}
	task_unlock(t);
	return ip - start < size;
}

/* A main thread that had exited calls exit(2) from the vDSO after a restore. */
bool ctm_runs_vdso(struct task_struct *t)
{
	struct pt_regs regs;

	return ctm_in_vdso(t) && !(ctm_task_regs(t, &regs) && regs.orig_ax == __NR_exit);
}

/* The result of a system call has the namespace's offset already. */
bool ctm_reads_clock(struct task_struct *t)
{
	struct pt_regs regs;

	return ctm_in_vdso(t) && ctm_task_regs(t, &regs) && (long)regs.orig_ax < 0;
}

const char *ctm_unsettled(struct task_struct *t)
{
	if (t->vfork_done)
		return "is between vfork and exec";
	/* A stopped thread will not get any further; see ctm_platform_check(). */
	return task_is_stopped(t) || !ctm_runs_vdso(t) ? NULL : "is reading the clock in the vDSO";
}

static bool all_settled(struct ctm_process *p)
{
	struct task_struct *g, *t;
	bool ret = true;

	rcu_read_lock();
	for_each_process_thread(g, t) {
		if (in_capsule(t, p) && is_live(t) && ctm_unsettled(t)) {
			ret = false;
			break;
		}
	}
	rcu_read_unlock();
	return ret;
}

/* A hold does not wait for the tasks, and none may see a stopped timer. */
static void set_watchdogs(struct ctm_process *p, enum ctm_watchdog_op op)
{
	struct task_struct *g, *t;

	rcu_read_lock();
	for_each_process(g) {
		t = ctm_thread_of(g);
		if (t && in_capsule(t, p) && (op == CTM_WATCHDOG_START || p->frozen ||
					      test_bit(CGRP_FROZEN, &task_dfl_cgroup(t)->flags)))
			ctm_watchdogs_set(t, op);
	}
	rcu_read_unlock();
}

static int write_freezer(struct ctm_process *p, bool frozen)
{
	lockdep_assert_held(&p->freeze_lock);
	if (!frozen)
		set_watchdogs(p, CTM_WATCHDOG_START);
	return ctm_cgroup_write(p->freeze_file, frozen ? "1" : "0");
}

/* The cgroup is frozen while an operation or the lack of a permit requires it. */
static int set_frozen(struct ctm_process *p, bool frozen)
{
	int err;

	mutex_lock(&p->freeze_lock);
	err = write_freezer(p, frozen || p->held);
	p->frozen = frozen && !err;
	mutex_unlock(&p->freeze_lock);
	return err;
}

void ctm_hold(struct ctm_process *p, bool hold)
{
	mutex_lock(&p->freeze_lock);
	if (!hold && !p->frozen) {
		hide_interrupts(p);
		WRITE_ONCE(p->thawed_at, jiffies);
	}
	if (!write_freezer(p, hold || p->frozen))
		WRITE_ONCE(p->held, hold);
	mutex_unlock(&p->freeze_lock);
}

void ctm_hold_watchdogs(struct ctm_process *p)
{
	mutex_lock(&p->freeze_lock);
	if (p->held && !p->frozen)
		set_watchdogs(p, CTM_WATCHDOG_STOP_ALL);
	mutex_unlock(&p->freeze_lock);
}

/*
 * The user can move a task out of a capsule that lies in a delegated cgroup. It is still a
 * descendant of the keeper, which is pid 1 of the namespace @ns. A task that has entered @ns from
 * outside is no stray, unless it is nested too deeply to tell. Runs under RCU.
 */
static bool is_stray(struct task_struct *t, struct cgroup *cgrp, struct pid_namespace *ns)
{
	unsigned int depth;

	if (!cgrp || !ns || !ns->level || task_under_cgroup_hierarchy(t, cgrp))
		return false;
	for (depth = 0; depth < STRAY_DEPTH; depth++) {
		if (!pid_alive(t) || !task_tgid_nr_ns(t, ns))
			return false;
		t = rcu_dereference(t->real_parent);
		if (t == READ_ONCE(ns->child_reaper))
			break;
	}
	return true;
}

static pid_t find_stray(struct ctm_process *p, struct pid_namespace *ns)
{
	struct task_struct *t;
	struct pid *pid;
	pid_t found = 0;
	int nr = 0;

	rcu_read_lock();
	for (; !found && ns->level && (pid = idr_get_next(&ns->idr, &nr)); nr++) {
		t = pid_task(pid, PIDTYPE_PID);
		if (t && is_live(t) && is_stray(t, READ_ONCE(p->cgrp), ns))
			found = t->tgid;
	}
	rcu_read_unlock();
	return found;
}

void ctm_recapture(struct ctm_process *p)
{
	struct pid *leader = NULL;
	struct file *freeze = NULL;
	unsigned int i;
	pid_t stray;

	spin_lock(&p->lock);
	if (p->here) {
		leader = get_pid(p->leader);
		freeze = get_file(p->freeze_file);
	}
	spin_unlock(&p->lock);
	if (!freeze)
		return;
	for (i = 0; i < RECAPTURES && (stray = find_stray(p, ns_of_pid(leader))); i++)
		ctm_capsule_take(freeze, stray);
	fput(freeze);
	put_pid(leader);
}

static void thaw_capsule(struct ctm_process *p)
{
	int err;

	ctm_waits_go_on(p->waits);
	ctm_waits_free(p->waits);
	p->waits = NULL;
	WRITE_ONCE(p->thawed_at, jiffies);
	err = set_frozen(p, false);
	if (err)
		pr_err("continuum: process %s: cannot be thawed: %s\n",
		       ctm_gpid_string(p->gpid), ctm_error_string(err));
}

int ctm_freeze(struct ctm_process *p, unsigned int timeout_ms, char *why)
{
	return ctm_freeze_but(p, NULL, timeout_ms, why);
}

/* Without the deadlines of its threads, their timeouts would start again after the freeze. */
static int begin_freeze(struct ctm_process *p, bool unnoticed, char *why)
{
	int err = ctm_waits_find(p, &p->waits);
	/* A call that waits for a recall may not hold its file. */
	int fd = unnoticed && (ctm_process_is_home(p) || !READ_ONCE(p->recall.running)) ?
		 ctm_waits_reused_fd(p->waits) : -1;

	err = err ?: fd >= 0 ? -EOPNOTSUPP : set_frozen(p, true);
	if (!err)
		return 0;
	ctm_waits_settle(p->waits);
	ctm_waits_free(p->waits);
	p->waits = NULL;
	if (fd >= 0)
		snprintf(why, CTM_REASON_MAX, CTM_REUSED_FD, fd);
	else
		snprintf(why, CTM_REASON_MAX, "cannot freeze it: %s", ctm_error_string(err));
	return err;
}

/* A 32-bit program makes all its system calls from the vDSO. */
static bool can_leave_vdso(struct task_struct *t)
{
	struct pt_regs regs;

	return !task_is_stopped_or_traced(t) && ctm_in_vdso(t) && ctm_task_regs(t, &regs) &&
	       user_64bit_mode(&regs);
}

static unsigned int count_in_vdso(struct ctm_process *p)
{
	struct task_struct *g, *t;
	unsigned int n = 0;

	rcu_read_lock();
	for_each_process_thread(g, t)
		n += in_capsule(t, p) && is_live(t) && can_leave_vdso(t);
	rcu_read_unlock();
	return n;
}

/*
 * Many threads that read the clock are never all outside the vDSO by chance. So thaw and freeze
 * repeatedly, while freeze_guard.c keeps those frozen that have got out.
 */
static int step_out_of_vdso(struct ctm_process *p, struct task_struct *caller,
			    unsigned int timeout_ms, ktime_t until, char *why)
{
	unsigned int n, us, fewest = UINT_MAX, idle = 0;
	int err = 0;

	if (!ctm_freeze_can_step())
		return 0;
	WRITE_ONCE(p->stepping, true);
	while (!err && !READ_ONCE(p->held) && ktime_before(ktime_get(), until) &&
	       idle < IDLE_STEPS && (n = count_in_vdso(p)) && !set_frozen(p, false)) {
		idle = n < fewest ? 0 : idle + 1;
		fewest = min(n, fewest);
		us = min(100 + 20 * n, 5000u);
		usleep_range(us, 2 * us);
		/* Only a thaw of the frozen cgroup releases the threads that were kept. */
		while ((err = set_frozen(p, true)) == -ENOMEM)
			msleep(20);
		err = err ?: wait_frozen(p, caller, ktime_add_ms(ktime_get(), timeout_ms), why);
	}
	WRITE_ONCE(p->stepping, false);
	return err;
}

/* On a busy node, the child of a vfork() may wait long for the CPU. */
static void let_settle(unsigned int tries)
{
	unsigned int quick = min(tries, SETTLE_QUICK), us = (200 * quick) << (tries - quick);

	usleep_range(us, 2 * us);
}

enum freeze_kind { UNNOTICED, AS_STOP, SUSPENSION, INSISTENT_SUSPENSION };

/*
 * A signal frame ties a process to its kind of CPU, which one with a baseline is meant to leave. A
 * frame above the vDSO also ties it to the kernel build, and to the clocks of this node.
 */
static bool is_tied_by_handler(struct ctm_process *p, ktime_t deadline)
{
	u32 ties = READ_ONCE(p->flags) & CTM_ADOPT_CPU ? CTM_PLATFORM_IN_HANDLER :
							 CTM_PLATFORM_IN_VDSO;
	void *buf = kvmalloc(CTM_SIGFRAME_SCAN, GFP_KERNEL);
	struct task_struct **tasks;
	int i, n = buf ? ctm_tasks(p, &tasks) : 0;
	bool found = false;

	for (i = 0; i < n && !found && ktime_before(ktime_get(), deadline); i++)
		found = ctm_sigframes(tasks[i], buf) & ties;
	if (n > 0)
		ctm_tasks_put(tasks, n);
	kvfree(buf);
	return found;
}

static void settle_tasks(struct ctm_process *p)
{
	hide_interrupts(p);
	ctm_waits_settle(p->waits);
	WRITE_ONCE(p->half_frozen, false);
}

static int freeze(struct ctm_process *p, struct task_struct *caller, unsigned int timeout_ms,
		  enum freeze_kind kind, char *why)
{
	ktime_t deadline = ktime_add_ms(ktime_get(), timeout_ms);
	unsigned int tries;
	int err;

	lockdep_assert_held(&p->op_lock);
	if (p->half_frozen) {
		err = wait_frozen(p, caller, deadline, why) ?:
		      step_out_of_vdso(p, caller, timeout_ms, deadline, why);
		if (err)
			return err;
		settle_tasks(p);
	}
	if (p->freezers)
		goto frozen;
	if (READ_ONCE(p->held) && kind < SUSPENSION) {	/* it may be outdated */
		strscpy(why, "it is held: its host cannot reach the arbiter", CTM_REASON_MAX);
		return -EBUSY;
	}
	for (tries = 1; ; tries++) {
		err = begin_freeze(p, kind == UNNOTICED, why);
		if (err)
			return err;
		err = wait_frozen(p, caller, deadline, why) ?:
		      step_out_of_vdso(p, caller, timeout_ms, deadline, why);
		if (err == -ETIMEDOUT && kind == INSISTENT_SUSPENSION) {
			WRITE_ONCE(p->half_frozen, true);
			break;
		}
		if (err)
			goto err_thaw;
		settle_tasks(p);
		/* An unsettled task prevents only a migration, and the dump checks again. */
		if (tries == SETTLE_TRIES || ktime_after(ktime_get(), deadline) ||
		    READ_ONCE(p->held) ||
		    (all_settled(p) && !is_tied_by_handler(p, deadline)))
			break;
		thaw_capsule(p);
		let_settle(tries);
	}
frozen:
	/* A user who suspends a process expects its timers to run on, as after SIGSTOP. */
	set_watchdogs(p, kind >= SUSPENSION ? CTM_WATCHDOG_STOP_FATAL : CTM_WATCHDOG_STOP_ALL);
	p->freezers++;
	return 0;
err_thaw:
	settle_tasks(p);
	thaw_capsule(p);
	return err;
}

int ctm_freeze_but(struct ctm_process *p, struct task_struct *caller, unsigned int timeout_ms,
		   char *why)
{
	return freeze(p, caller, timeout_ms, UNNOTICED, why);
}

int ctm_freeze_as_stop(struct ctm_process *p, struct task_struct *caller, unsigned int timeout_ms,
		       char *why)
{
	return freeze(p, caller, timeout_ms, AS_STOP, why);
}

int ctm_freeze_to_suspend(struct ctm_process *p, unsigned int timeout_ms, bool insist, char *why)
{
	return freeze(p, NULL, timeout_ms, insist ? INSISTENT_SUSPENSION : SUSPENSION, why);
}

int ctm_freeze_arrival(struct ctm_process *p, void (*release)(void *arg), void *arg,
		       unsigned int timeout_ms, char *why)
{
	int err;

	set_frozen(p, true);		/* freeze() tries again, and reports an error */
	release(arg);
	err = freeze(p, NULL, timeout_ms, SUSPENSION, why);
	if (err)
		set_frozen(p, false);
	return err;
}

int ctm_reused_fd(struct ctm_process *p)
{
	struct ctm_waits *waits;
	int fd;

	lockdep_assert_held(&p->op_lock);
	if (!p->here || p->freezers || READ_ONCE(p->held) || ctm_waits_find(p, &waits))
		return -1;
	fd = ctm_waits_reused_fd(waits);
	ctm_waits_settle(waits);
	ctm_waits_free(waits);
	return fd;
}

void ctm_thaw(struct ctm_process *p)
{
	lockdep_assert_held(&p->op_lock);
	if (WARN_ON_ONCE(!p->freezers) || --p->freezers)
		return;
	if (p->half_frozen)
		settle_tasks(p);
	thaw_capsule(p);
}

/* Other threads must not change the memory while it is dumped for a child. */
int ctm_freeze_around(struct ctm_process *p, struct task_struct *caller, unsigned int timeout_ms,
		      char *why)
{
	int err = p->half_frozen ? -EBUSY : begin_freeze(p, true, why);

	if (err)
		return err;
	err = wait_frozen(p, caller, ktime_add_ms(ktime_get(), timeout_ms), why);
	settle_tasks(p);
	if (err)
		thaw_capsule(p);
	return err;
}

void ctm_thaw_around(struct ctm_process *p)
{
	thaw_capsule(p);
}

/* cgroup.kill misses a thread group whose main thread has exited, so signal each group. */
static unsigned int kill_all(struct ctm_process *p)
{
	struct task_struct *g, *t;
	unsigned int left = 0;
	struct pid *leader;

	spin_lock(&p->lock);		/* the caller may lack op_lock */
	leader = get_pid(p->leader);
	spin_unlock(&p->lock);
	rcu_read_lock();
	for_each_process_thread(g, t) {
		if (t->exit_state ||
		    (!in_capsule(t, p) && !is_stray(t, READ_ONCE(p->cgrp), ns_of_pid(leader))))
			continue;
		left++;
		if (is_live(t) && !(t->signal->flags & SIGNAL_GROUP_EXIT))
			kill_pid(task_tgid(t), SIGKILL, 1);
	}
	rcu_read_unlock();
	put_pid(leader);
	return left;
}

void ctm_disown_locks(struct ctm_process *p)
{
	struct task_struct *g, *t;

	rcu_read_lock();
	for_each_process_thread(g, t)
		if (in_capsule(t, p))
			WRITE_ONCE(ctm_task_robust_list(t), NULL);
	rcu_read_unlock();
}

int ctm_kill_copy(struct ctm_process *p, unsigned int timeout_ms)
{
	ktime_t deadline = ktime_add_ms(ktime_get(), timeout_ms);

	while (kill_all(p)) {
		if (ktime_after(ktime_get(), deadline))
			return -ETIMEDOUT;
		usleep_range(500, 2000);
	}
	return 0;
}

/* Store up to @room tasks and return the total number. References are taken only if all fit. */
static unsigned int list_tasks(struct ctm_process *p, struct task_struct **out, unsigned int room)
{
	struct task_struct *g, *t, *leader;
	unsigned int n = 0;

	rcu_read_lock();
	spin_lock(&p->lock);		/* the caller may lack op_lock */
	leader = pid_task(p->leader, PIDTYPE_TGID);
	spin_unlock(&p->lock);
	if (leader && is_live(leader) && n++ < room)
		out[0] = leader;
	for_each_process_thread(g, t) {
		if (t != leader && in_capsule(t, p) && is_live(t) && n++ < room)
			out[n - 1] = t;
	}
	if (n <= room) {
		unsigned int i;

		for (i = 0; i < n; i++)
			get_task_struct(out[i]);
	}
	rcu_read_unlock();
	return n;
}

int ctm_tasks(struct ctm_process *p, struct task_struct ***out)
{
	unsigned int room = 16, n;
	struct task_struct **tasks;

	for (;;) {
		tasks = kvcalloc(room, sizeof(*tasks), GFP_KERNEL);
		if (!tasks)
			return -ENOMEM;
		n = list_tasks(p, tasks, room);
		if (n <= room)
			break;
		kvfree(tasks);
		room = n + 16;
	}
	if (!n) {
		kvfree(tasks);
		return -ESRCH;
	}
	*out = tasks;
	return n;
}

void ctm_tasks_put(struct task_struct **tasks, unsigned int n)
{
	while (n)
		put_task_struct(tasks[--n]);
	kvfree(tasks);
}
