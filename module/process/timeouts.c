// SPDX-License-Identifier: GPL-2.0
/*
 * Finds the deadlines of the system calls that a freeze is about to interrupt.
 *
 * A thread that waits with a timeout has an armed struct hrtimer_sleeper on its kernel stack. This
 * file reads it just before the freeze. Its expiry is the exact deadline of the call if:
 *
 * - The thread slept during the whole read. It must be off the CPU, with the same number of
 *   context switches before and after.
 * - The freeze interrupts the same call and not a later one. To check this, the upper half of the
 *   system call number in the saved registers is marked. The kernel ignores that half, and the
 *   next kernel entry overwrites the mark.
 *
 * If either is uncertain, the thread was entering or leaving the call, and its timeout is taken to
 * start at the freeze.
 *
 * Why this is safe:
 *
 * - The stack of a task that exits is not freed while the RCU read lock is held. Another task may
 *   reuse it by then, but the mark does that task no harm.
 * - The scan runs from the saved stack pointer, if that is inside the stack, to the saved
 *   registers. It follows no pointers.
 * - Leftovers of earlier calls are not armed, because the kernel deactivates a timer before its
 *   frame ends. A user who knows the addresses of the task and the kernel text could forge a
 *   sleeper on the task's own stack, but that only shortens the task's own timeout. A deadline
 *   later than the call's timeout allows is ignored.
 * - The scan finds the innermost sleeper. None of the supported calls nests an interruptible sleep
 *   with another timeout inside its own wait.
 * - The thread may wake just before it is marked. The slot then holds the same system call number,
 *   a new one or an exception's error code, and the kernel reads only the lower half of each. If
 *   the kernel itself restarts the call, the mark and the deadline correctly remain.
 *
 * Socket timeouts (SO_RCVTIMEO) are not handled. They use a jiffies timer, and the value is a
 * socket option that other tasks share and can read, so it cannot be shortened for one call.
 *
 * The process owns the list, under p->op_lock, from ctm_freeze() until it is thawed or leaves.
 */
#include <linux/delay.h>
#include <linux/fdtable.h>
#include <linux/hrtimer.h>
#include <linux/kallsyms.h>
#include <linux/mm.h>
#include <linux/personality.h>
#include <linux/sched.h>
#include <linux/sched/signal.h>
#include <linux/sched/task.h>
#include <linux/sched/task_stack.h>
#include <linux/slab.h>
#include <linux/uaccess.h>
#include <linux/workqueue.h>
#include <asm/ptrace.h>
#include <asm/syscall.h>

#include "process/deadline.h"
#include "process/freeze.h"
#include "process/timeouts.h"

#define MARK		(0x43544dull << 32)
#define PROBES		3	/* tries for a thread that is awake in such a call */
#define PATIENCE	(10 * HZ)	/* for the memory of all threads together */
#define NO_RESULT	(-38ul)	/* the kernel entry puts -ENOSYS there */
#define RED_ZONE	128

struct wait {
	const struct ctm_timeout *to;	/* describes the interrupted call, or NULL */
	s64 deadline;
	u64 exec_id, ip, sp, arg;	/* identify that call; @arg is its timeout */
	bool marked;			/* its saved system call number has MARK set */
	bool found;			/* @deadline belongs to the marked call */
	const struct file *reads;	/* what its descriptor names now; only compared */
	unsigned int fd;
	unsigned long switches;
	long holders;			/* the references to that file */
};

struct ctm_waits {
	unsigned int n;
	struct task_struct **tasks;	/* referenced */
	struct wait w[];
};

/* ---- before the freeze ---- */

/*
 * Return the registers saved at kernel entry, or NULL if @t is exiting. The caller holds
 * task_lock(), which such a task needs before it can free its stack.
 */
static struct pt_regs *saved_regs(struct task_struct *t)
{
	unsigned long stack = (unsigned long)READ_ONCE(t->stack);

	if (!stack || t->flags & PF_EXITING)
		return NULL;
	return (struct pt_regs *)(stack + THREAD_SIZE - TOP_OF_KERNEL_STACK_PADDING) - 1;
}

static bool asleep(struct task_struct *t)
{
	/* The acquire of on_cpu pairs with finish_task() in the scheduler. */
	return READ_ONCE(t->__state) & TASK_INTERRUPTIBLE && !smp_load_acquire(&t->on_cpu);
}

static bool is_sleeper(struct hrtimer *timer)
{
	char name[KSYM_SYMBOL_LEN];

	snprintf(name, sizeof(name), "%ps", ACCESS_PRIVATE(timer, function));
	return !strcmp(name, "hrtimer_wakeup");
}

/*
 * Find the timer that will wake @t on its kernel stack, which ends at @regs. The task may wake at
 * any time, so the caller must confirm the result. Needs task_lock().
 */
static noinline __no_sanitize_address bool find_sleeper(struct task_struct *t,
							const struct pt_regs *regs, s64 *expires)
{
	unsigned long at = ALIGN(READ_ONCE(t->thread.sp), sizeof(long));
	unsigned long end = (unsigned long)regs - sizeof(struct hrtimer_sleeper);
	unsigned long from = (unsigned long)(regs + 1) + TOP_OF_KERNEL_STACK_PADDING - THREAD_SIZE;
	struct hrtimer_sleeper s;
	unsigned long *words = (unsigned long *)&s;
	unsigned int i;

	for (; at >= from && at <= end; at += sizeof(long)) {
		unsigned long task = at + offsetof(struct hrtimer_sleeper, task);

		if (READ_ONCE(*(struct task_struct **)task) != t)
			continue;
		for (i = 0; i < sizeof(s) / sizeof(long); i++)
			words[i] = READ_ONCE(((unsigned long *)at)[i]);
		if (!hrtimer_is_queued(&s.timer) || !is_sleeper(&s.timer))
			continue;
		*expires = ktime_to_ns(hrtimer_get_softexpires(&s.timer));
		return true;
	}
	return false;
}

/* Return false if @t is entering or leaving a call and needs another try. Needs task_lock(). */
static bool probe_task(struct task_struct *t, struct wait *w, struct pt_regs *regs)
{
	unsigned long *saved = &regs->orig_ax, nr = READ_ONCE(*saved);
	unsigned long switches;

	if (w->marked && nr != (u32)nr)
		nr = (u32)nr;
	else if (!ctm_call_timeout(nr))
		return true;
	if (!asleep(t))
		return false;
	switches = READ_ONCE(t->nvcsw) + READ_ONCE(t->nivcsw);
	if (cmpxchg(saved, nr, nr | MARK) == nr)
		w->marked = true;
	smp_mb();	/* mark before reading the stack; a new entry discards both */
	w->found = find_sleeper(t, regs, &w->deadline);
	smp_rmb();	/* read the stack before checking that the task has not run */
	if (asleep(t) && READ_ONCE(t->nvcsw) + READ_ONCE(t->nivcsw) == switches &&
	    READ_ONCE(*saved) == (nr | MARK))
		return true;
	w->found = false;
	return false;
}

static bool probe_all(struct ctm_waits *ws)
{
	bool done = true;
	unsigned int i;

	for (i = 0; i < ws->n; i++) {
		struct pt_regs *regs;

		if (ws->w[i].found)
			continue;
		task_lock(ws->tasks[i]);
		regs = saved_regs(ws->tasks[i]);
		if (regs)
			done &= probe_task(ws->tasks[i], &ws->w[i], regs);
		task_unlock(ws->tasks[i]);
	}
	return done;
}

int ctm_waits_find(struct ctm_process *p, struct ctm_waits **out)
{
	struct task_struct **tasks;
	struct ctm_waits *ws;
	int i, n = ctm_tasks(p, &tasks);

	*out = NULL;
	if (n < 0)
		return n == -ESRCH ? 0 : n;
	ws = kvzalloc(struct_size(ws, w, n), GFP_KERNEL);
	if (!ws) {
		ctm_tasks_put(tasks, n);
		return -ENOMEM;
	}
	ws->n = n;
	ws->tasks = tasks;
	for (i = 1; !probe_all(ws) && i < PROBES; i++)
		usleep_range(50, 100);
	*out = ws;
	return 0;
}

/* ---- descriptors that have changed under a call ---- */

static bool is_receiving(u32 nr)
{
	return nr == __NR_read || nr == __NR_readv || nr == __NR_recvfrom || nr == __NR_recvmsg ||
	       nr == __NR_accept || nr == __NR_accept4;
}

static void note_file(struct wait *w, struct files_struct *table)
{
	struct file *f;

	spin_lock(&table->file_lock);
	f = files_lookup_fd_locked(table, w->fd);
	w->reads = f;
	w->holders = f ? file_count(f) : 0;
	spin_unlock(&table->file_lock);
}

/* Return how often @t has been switched out, if it waits for input. */
static unsigned long note_reader(struct task_struct *t, struct wait *w)
{
	struct pt_regs *regs;

	w->reads = NULL;
	task_lock(t);
	regs = saved_regs(t);
	if (regs && t->files && atomic_read(&t->files->count) > 1 && asleep(t) && !t->frozen &&
	    user_64bit_mode(regs) && is_receiving(READ_ONCE(regs->orig_ax)) &&
	    READ_ONCE(regs->ax) == NO_RESULT) {
		w->fd = READ_ONCE(regs->di);
		note_file(w, t->files);
	}
	task_unlock(t);
	return w->reads ? READ_ONCE(t->nvcsw) + READ_ONCE(t->nivcsw) : 0;
}

/* In a shared table, each call holds its file. One with too few references is not the call's. */
static const struct wait *find_misled(struct ctm_waits *ws, unsigned long *switches)
{
	const struct wait *w, *other, *end = ws->w + ws->n;
	unsigned int i;
	long readers;

	for (i = 0; i < ws->n; i++)
		ws->w[i].switches = note_reader(ws->tasks[i], &ws->w[i]);
	for (w = ws->w; w < end; w++) {
		*switches = 0;
		for (readers = 0, other = w; w->reads && other < end; other++) {
			readers += other->reads == w->reads;
			*switches += other->reads == w->reads ? other->switches : 0;
		}
		if (w->reads && w->holders <= readers)
			return w;
		cond_resched();
	}
	return NULL;
}

int ctm_waits_reused_fd(struct ctm_waits *ws)
{
	unsigned long before, after;
	const struct wait *w = ws ? find_misled(ws, &before) : NULL;
	int i;

	/* The count is right only if none of these threads has run meanwhile. */
	for (i = 1; w && i < PROBES; i++)
		if (find_misled(ws, &after) != w || after != before)
			return -1;
	return w ? w->fd : -1;
}

/* ---- frozen ---- */

static bool interrupted(struct pt_regs *regs)
{
	switch ((long)regs->ax) {
	case -ERESTARTSYS:
	case -ERESTARTNOINTR:
	case -ERESTARTNOHAND:
		return (int)regs->orig_ax >= 0 && user_64bit_mode(regs);
	}
	return false;
}

static unsigned long *pt_reg(struct pt_regs *regs, enum ctm_timeout_reg reg)
{
	switch (reg) {
	case CTM_TIMEOUT_DX:
		return &regs->dx;
	case CTM_TIMEOUT_R10:
		return &regs->r10;
	default:
		return &regs->r8;
	}
}

/* Identify the interrupted call of @t. Needs task_lock(). */
static const struct ctm_timeout *find_interrupted_call(struct task_struct *t, struct wait *w)
{
	struct pt_regs *regs = saved_regs(t);
	const struct ctm_timeout *to = NULL;
	unsigned long nr;

	if (!regs)
		return NULL;
	nr = (u32)READ_ONCE(regs->orig_ax);
	if (!w->marked || cmpxchg(&regs->orig_ax, nr | MARK, nr) != (nr | MARK))
		w->found = false;
	w->marked = false;
	/* The acquire of on_cpu pairs with finish_task() in the scheduler. */
	if (t->frozen && !smp_load_acquire(&t->on_cpu) && interrupted(regs))
		to = ctm_call_timeout(nr);
	if (to) {
		w->exec_id = t->self_exec_id;
		w->ip = regs->ip;
		w->sp = regs->sp;
		w->arg = *pt_reg(regs, to->reg);
	}
	return to;
}

/* Return the timeout in the call's arguments, in ns, or -1 if there is none. */
static s64 requested_timeout(struct task_struct *t, const struct ctm_timeout *to, u64 arg)
{
	s64 v[2] = { arg, 0 };

	if (to->form != CTM_TIMEOUT_MS &&
	    (!arg || !ctm_access_memory(t, arg, v, sizeof(v), FOLL_FORCE)))
		return -1;
	return ctm_timeout_get(to, v);
}

void ctm_waits_settle(struct ctm_waits *ws)
{
	unsigned long until = jiffies + PATIENCE;
	const struct ctm_timeout *to;
	unsigned int i;
	s64 ns, latest;

	for (i = 0; ws && i < ws->n; i++) {
		struct wait *w = &ws->w[i];

		task_lock(ws->tasks[i]);
		to = find_interrupted_call(ws->tasks[i], w);
		task_unlock(ws->tasks[i]);
		if (to) {
			ns = time_after(jiffies, until) ? -1 :
			     requested_timeout(ws->tasks[i], to, w->arg);
			latest = ktime_get_ns() + ns;	/* as if the call had just begun */
			if (!w->found || (ns >= 0 && w->deadline > latest))
				w->deadline = latest;
			if (!w->found && ns < 0)
				to = NULL;
		}
		w->to = to;
	}
}

bool ctm_waits_deadline(struct ctm_waits *ws, struct task_struct *t, s64 *ns)
{
	unsigned int i;

	for (i = 0; ws && i < ws->n; i++) {
		if (ws->tasks[i] != t)
			continue;
		*ns = ws->w[i].deadline;
		return ws->w[i].to;
	}
	return false;
}

/* ---- the remaining time ---- */

/* Return where the time goes if the call's own memory cannot take it. */
static u64 timeout_slot(u64 sp)
{
	return (sp - RED_ZONE - sizeof(struct __kernel_timespec)) & ~15ull;
}

static unsigned long *sleep_reg(struct pt_regs *regs, u64 nr)
{
	return nr == __NR_futex ? &regs->r10 : nr == __NR_nanosleep ? &regs->di :
	       nr == __NR_clock_nanosleep ? &regs->dx : NULL;
}

/* %rcx still has the address behind the syscall instruction, to which the kernel has gone back. */
void ctm_timeout_before_handler(struct pt_regs *regs)
{
	const struct ctm_timeout *to;
	const unsigned long *reg;

	if (regs->cx != regs->ip + 2)
		return;
	to = ctm_call_timeout(regs->ax);
	reg = to ? pt_reg(regs, to->reg) : sleep_reg(regs, regs->ax);
	if (!reg || *reg != timeout_slot(regs->sp))
		return;
	regs->ip += 2;
	regs->ax = -EINTR;
}

int ctm_timeout_set(struct task_struct *t, const struct ctm_timeout *to, u64 *reg, u64 sp, s64 ns)
{
	u64 at = timeout_slot(sp);
	s64 v[2];

	/* With no time left, epoll_wait(2) would not wait for a home that is away. */
	if (!to->updated)
		ns = max_t(s64, ns, NSEC_PER_MSEC);
	if (to->form == CTM_TIMEOUT_MS) {
		*reg = ctm_timeout_ms(ns);
		return 0;
	}
	ctm_timeout_put(to, ns, v);
	if (to->updated && !(t->personality & STICKY_TIMEOUTS) &&
	    ctm_access_memory(t, *reg, v, sizeof(v), FOLL_WRITE))
		return 0;
	/* A signal frame would overwrite this; see ctm_timeout_before_handler(). */
	if (!ctm_access_memory(t, at, v, sizeof(v), FOLL_WRITE))
		return -EFAULT;
	*reg = at;
	return 0;
}

int ctm_sleep_set(u32 nr, s64 ns)
{
	struct pt_regs *regs = task_pt_regs(current);
	struct timespec64 left = ns_to_timespec64(max(ns, 1ll));
	struct __kernel_timespec ts = { left.tv_sec, left.tv_nsec };
	unsigned long at = timeout_slot(regs->sp), *reg = sleep_reg(regs, nr);

	if (nr == __NR_poll) {
		regs->dx = min_t(u64, DIV_ROUND_UP_ULL(max(ns, 1ll), NSEC_PER_MSEC), INT_MAX);
		return 0;
	}
	if (!reg || copy_to_user((void __user *)at, &ts, sizeof(ts)))
		return -EFAULT;
	*reg = at;
	return 0;
}

/*
 * Return the registers of @t if it is still frozen in the call of @w. A move to another cgroup
 * can have thawed it, and it may run a set-user-ID program by now. Needs task_lock().
 */
static struct pt_regs *regs_of_call(struct task_struct *t, const struct wait *w)
{
	struct pt_regs *regs = saved_regs(t);

	return regs && t->frozen && t->self_exec_id == w->exec_id && interrupted(regs) &&
	       ctm_call_timeout((u32)regs->orig_ax) == w->to && regs->ip == w->ip &&
	       regs->sp == w->sp && *pt_reg(regs, w->to->reg) == w->arg ? regs : NULL;
}

static void store_remaining(struct task_struct *t, const struct wait *w)
{
	struct pt_regs *regs;
	u64 reg = w->arg;

	task_lock(t);
	regs = regs_of_call(t, w);
	task_unlock(t);
	if (!regs || ctm_timeout_set(t, w->to, &reg, w->sp, w->deadline - (s64)ktime_get_ns()))
		return;
	task_lock(t);
	regs = regs_of_call(t, w);
	if (regs)
		*pt_reg(regs, w->to->reg) = reg;
	task_unlock(t);
}

void ctm_waits_go_on(struct ctm_waits *ws)
{
	unsigned long until = jiffies + PATIENCE;
	unsigned int i;

	for (i = 0; ws && i < ws->n && time_before(jiffies, until); i++) {
		struct rw_semaphore *no_exec = &ws->tasks[i]->signal->exec_update_lock;

		if (!ws->w[i].to || !down_read_trylock(no_exec))
			continue;
		store_remaining(ws->tasks[i], &ws->w[i]);
		up_read(no_exec);
	}
}

void ctm_waits_free(struct ctm_waits *ws)
{
	if (!ws)
		return;
	ctm_tasks_put(ws->tasks, ws->n);
	kvfree(ws);
}

/* ---- checking the assumptions at load ---- */

#define SELFTEST_TRIES	20000

struct timeouts_test {
	struct work_struct work;
	struct task_struct *sleeper;
	ktime_t until;
	bool found, done;
};

static void scan_sleeper(struct work_struct *work)
{
	struct timeouts_test *test = container_of(work, struct timeouts_test, work);
	struct task_struct *t = test->sleeper;
	unsigned int tries;
	s64 expires = 0;

	/* The task may not have armed its timer yet. */
	for (tries = 0; tries < SELFTEST_TRIES && !test->found; tries++) {
		usleep_range(1000, 2000);
		task_lock(t);
		test->found = find_sleeper(t, saved_regs(t), &expires) && expires == test->until;
		task_unlock(t);
	}
	WRITE_ONCE(test->done, true);
	wake_up_process(t);
}

/* Sleep on a timer while a worker searches this task's stack for it. */
static bool sleeper_is_found(void)
{
	struct timeouts_test test = { .sleeper = current };

	test.until = ktime_add_ms(ktime_get(), 3600 * MSEC_PER_SEC);
	INIT_WORK_ONSTACK(&test.work, scan_sleeper);
	schedule_work(&test.work);
	for (;;) {
		set_current_state(TASK_IDLE);
		if (READ_ONCE(test.done))
			break;
		schedule_hrtimeout(&test.until, HRTIMER_MODE_ABS);
	}
	__set_current_state(TASK_RUNNING);
	flush_work(&test.work);
	destroy_work_on_stack(&test.work);
	return test.found;
}

int ctm_timeouts_selftest(void)
{
	struct pt_regs marked = { .orig_ax = __NR_poll | MARK };
	const char *wrong = NULL;

	if (saved_regs(current) != task_pt_regs(current))
		wrong = "keeps a task's registers in another place";
	else if (syscall_get_nr(current, &marked) != __NR_poll)
		wrong = "uses the upper half of system call numbers";
	else if (!sleeper_is_found())
		wrong = "keeps the timer of a sleeping task in another way";
	if (wrong)
		pr_err("continuum: unsupported kernel: it %s, so timeouts cannot migrate\n", wrong);
	return wrong ? -EOPNOTSUPP : 0;
}
