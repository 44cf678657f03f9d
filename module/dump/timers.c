// SPDX-License-Identifier: GPL-2.0
/*
 * Interval timers and POSIX timers.
 *
 * Timers and pending signals are read in one siglock critical section. Each expiry is therefore in
 * the image exactly once, as a pending signal or as remaining time. The source's clocks keep
 * running while the process is frozen. A timer that fires after the dump queues a signal that is
 * not migrated (see sig.c).
 *
 * The times in the records are the time remaining at HEAD.mono_ns.
 */
#include <linux/alarmtimer.h>
#include <linux/delay.h>
#include <linux/hrtimer.h>
#include <linux/kallsyms.h>
#include <linux/posix-timers.h>
#include <linux/sched/cputime.h>
#include <linux/sched/signal.h>
#include <linux/slab.h>
#include <linux/sort.h>
#include <linux/timekeeping.h>

#include "compat/compat.h"
#include "dump/internal.h"
#include "process/clock.h"
#include "process/freeze.h"
#include "process/watchdog.h"

#define READ_TRIES	100

struct timer_copy {
	struct ctm_rec_posix_timer rec;
	s32 overrun;			/* of its pending signal */
};

struct ctm_timer_snap {
	struct ctm_rec_itimers it;
	unsigned int n, room;
	struct timer_copy t[];
};

enum clock_type { CLOCK_HR, CLOCK_CPU_PROCESS, CLOCK_CPU_THREAD, CLOCK_OTHER };

/* CLOCK_PROCESS_CPUTIME_ID as timer_create() stores it: pid 0 and the clock type. */
#define CPU_PROCESS	((clockid_t)(~0u << 3 | CPUCLOCK_SCHED))

/* Return the thread whose CPU time @tmr measures, or NULL. Called under RCU. */
static struct task_struct *thread_of(struct k_itimer *tmr, struct task_struct *leader)
{
	struct task_struct *t = tmr->it.cpu.pid ? pid_task(tmr->it.cpu.pid, PIDTYPE_PID) : NULL;

	return t && t->signal == leader->signal ? t : NULL;
}

static bool is_thread_clock(clockid_t clock)
{
	return clock == CLOCK_THREAD_CPUTIME_ID ||
	       (clock < 0 && CPUCLOCK_PERTHREAD(clock) && CPUCLOCK_WHICH(clock) == CPUCLOCK_SCHED);
}

static enum clock_type clock_type(clockid_t clock)
{
	if (is_thread_clock(clock))
		return CLOCK_CPU_THREAD;
	switch (clock) {
	case CLOCK_REALTIME: case CLOCK_MONOTONIC: case CLOCK_BOOTTIME: case CLOCK_TAI:
		return CLOCK_HR;
	case CLOCK_PROCESS_CPUTIME_ID:
	case CPU_PROCESS:
		return CLOCK_CPU_PROCESS;
	}
	return CLOCK_OTHER;
}

static unsigned int count_timers(struct task_struct *t, bool frozen, const char **bad)
{
	struct sighand_struct *h;
	struct k_itimer *tmr;
	unsigned long flags;
	unsigned int n = 0;

	*bad = NULL;
	h = ctm_lock_sighand(t, &flags);
	if (!h)
		return 0;
	ctm_for_each_timer(tmr, t->signal) {
		n++;
		switch (clock_type(tmr->it_clock)) {
		case CLOCK_CPU_THREAD:
			rcu_read_lock();
			/* timer_delete(2) frees the pid before it takes the timer off the list. */
			if (frozen && !thread_of(tmr, t))
				*bad = "a timer on the CPU time of a thread that is gone";
			rcu_read_unlock();
			break;
		case CLOCK_OTHER:
			*bad = "a timer on an alarm clock or on another task's CPU time";
			break;
		default:
			break;
		}
	}
	ctm_unlock_sighand(h, &flags);
	return n;
}

void ctm_explain_timers(struct ctm_explain_ctx *x)
{
	const char *bad;
	unsigned int n = count_timers(x->leader, x->frozen, &bad);

	if (bad)
		ctm_stop(x, "%s: cannot move", bad);
	if (n > CTM_TIMERS_MAX)
		ctm_stop(x, "has %u timers: at most %u can move", n, CTM_TIMERS_MAX);
}

/* ---- reading; siglock held ---- */

static u64 time_left(struct hrtimer *t)
{
	s64 left = ktime_to_ns(hrtimer_get_remaining(t));

	return left > 0 ? left : 1;
}

void ctm_cpu_times(struct task_struct *leader, u64 *user, u64 *all, u64 *runtime)
{
	struct signal_struct *sig = leader->signal;
	struct task_struct *t;
	u64 sys = sig->stime;

	*user = sig->utime;
	*runtime = sig->sum_sched_runtime;
	rcu_read_lock();
	for_each_thread(leader, t) {
		*user += t->utime;
		sys += t->stime;
		*runtime += t->se.sum_exec_runtime;
	}
	rcu_read_unlock();
	*all = *user + sys;
}

static u64 cpu_left(u64 expires, u64 now)
{
	return !expires ? 0 : expires > now ? expires - now : 1;
}

/* Return the time until the next period. If @expires has passed, count the periods in *@missed. */
static u64 next_period(s64 expires, s64 now, s64 interval, s32 *missed)
{
	u64 k;

	if (expires > now)
		return expires - now;
	k = div64_u64(now - expires, interval) + 1;
	*missed = min_t(u64, k, S32_MAX - 1);
	return expires + k * interval - now;
}

/* Time left on a periodic timer that has fired and is rearmed when its signal is dequeued. */
static u64 restart_left(struct hrtimer *t, s64 interval)
{
	s64 expires = ktime_to_ns(hrtimer_get_expires(t));
	s32 missed;

	return next_period(expires, expires - ktime_to_ns(hrtimer_get_remaining(t)), interval,
			   &missed);
}

static void read_itimers(struct task_struct *l, struct ctm_rec_itimers *r, u64 user, u64 all)
{
	struct signal_struct *sig = l->signal;

	memset(r, 0, sizeof(*r));
	r->it[0].interval = ktime_to_ns(sig->it_real_incr);
	if (hrtimer_active(&sig->real_timer))
		r->it[0].value = time_left(&sig->real_timer);
	else if (sig->it_real_incr && sigismember(&sig->shared_pending.signal, SIGALRM))
		r->it[0].value = restart_left(&sig->real_timer, sig->it_real_incr);
	r->it[1].interval = sig->it[CPUCLOCK_VIRT].incr;
	r->it[1].value = cpu_left(sig->it[CPUCLOCK_VIRT].expires, user);
	r->it[2].interval = sig->it[CPUCLOCK_PROF].incr;
	r->it[2].value = cpu_left(sig->it[CPUCLOCK_PROF].expires, all);
}

/* The start of the kernel's private struct k_clock. */
struct k_clock_start {
	void *others[9];
	void (*timer_get)(struct k_itimer *tmr, struct itimerspec64 *setting);
};

/*
 * A one-shot SIGEV_NONE timer keeps its expiry when it is disarmed. Some kernels mark it as armed
 * while it runs. Others never do, and report the old expiry. Stable releases of one version differ
 * in this, so ask the function behind timer_gettime(2).
 */
static bool is_disarmed(struct k_itimer *tmr)
{
	const struct k_clock_start *clock = (const void *)tmr->kclock;
	static const void *checked;	/* looking a name up is slow */
	struct itimerspec64 setting = {};
	char name[KSYM_SYMBOL_LEN];

	if (ctm_timer_armed(tmr) || !CTM_LAYOUTS_KNOWN)
		return false;
	if (READ_ONCE(checked) != clock->timer_get) {
		snprintf(name, sizeof(name), "%ps", clock->timer_get);
		if (strcmp(name, "common_timer_get"))
			return false;
		WRITE_ONCE(checked, clock->timer_get);
	}
	clock->timer_get(tmr, &setting);
	return !setting.it_value.tv_sec && !setting.it_value.tv_nsec;
}

static u64 hr_left(struct k_itimer *tmr, s32 *missed)
{
	struct hrtimer *t = &tmr->it.real.timer;
	s64 expires = ktime_to_ns(hrtimer_get_expires(t));
	s64 now = expires - ktime_to_ns(hrtimer_get_remaining(t));

	if (tmr->it_sigev_notify == SIGEV_NONE && !hrtimer_active(t)) {
		if (tmr->it_interval)
			return next_period(expires, now, tmr->it_interval, missed);
		return expires > now && !is_disarmed(tmr) ? expires - now : 0;
	}
	if (tmr->it_interval && ctm_timer_queued(tmr))
		return next_period(expires, now, tmr->it_interval, missed);
	return ctm_timer_armed(tmr) ? time_left(t) : 0;
}

static u64 cpu_timer_left(struct k_itimer *tmr, s64 now, s32 *missed)
{
	s64 expires = tmr->it.cpu.node.expires;
	bool armed = cpu_timer_queued(&tmr->it.cpu);	/* if overdue, it awaits the next tick */

	if (!expires)
		return 0;
	if (tmr->it_interval && !armed)
		return next_period(expires, now, tmr->it_interval, missed);
	if (expires > now)
		return expires - now;
	return armed ? 1 : 0;
}

/* Return the CPU clock id of thread @tid in the form that any thread of the process can use. */
static clockid_t thread_clock(pid_t tid)
{
	return (clockid_t)((u32)~tid << 3 | CPUCLOCK_PERTHREAD_MASK | CPUCLOCK_SCHED);
}

static u64 thread_timer_left(const struct ctm_dump *c, struct k_itimer *tmr, s32 *clock,
			     s32 *missed)
{
	struct task_struct *t;
	u64 left = 0;

	rcu_read_lock();
	t = thread_of(tmr, ctm_present(c)->leader);
	if (t) {
		*clock = thread_clock(task_pid_nr_ns(t, ctm_state(c)->ns));
		left = cpu_timer_left(tmr, t->se.sum_exec_runtime, missed);
	}
	rcu_read_unlock();
	return left;
}

static u64 left_at_head(const struct ctm_dump *c, struct hrtimer *t, u64 left)
{
	return ctm_watchdog_left(t, ctm_state(c)->head_ns) ?: ctm_from_head(c, left);
}

static void read_timer(const struct ctm_dump *c, struct k_itimer *tmr, u64 runtime,
		       struct timer_copy *to)
{
	struct ctm_rec_posix_timer *r = &to->rec;
	s32 missed = 0;

	memset(r, 0, sizeof(*r));
	r->id = tmr->it_id;
	r->clock = clock_type(tmr->it_clock) == CLOCK_CPU_PROCESS ?
		   CLOCK_PROCESS_CPUTIME_ID : tmr->it_clock;
	/* The kernel treats SIGEV_THREAD as SIGEV_SIGNAL, and checks no signal for SIGEV_NONE. */
	r->notify = tmr->it_sigev_notify == SIGEV_THREAD ? SIGEV_SIGNAL : tmr->it_sigev_notify;
	r->signo = r->notify == SIGEV_NONE ? 0 : ctm_timer_info(tmr)->si_signo;
	r->sigval = (unsigned long)ctm_timer_info(tmr)->si_value.sival_ptr;
	if (tmr->it_sigev_notify & SIGEV_THREAD_ID) {
		rcu_read_lock();
		if (pid_task(tmr->it_pid, PIDTYPE_PID))
			r->tid = pid_nr_ns(tmr->it_pid, ctm_state(c)->ns);
		else
			r->notify = SIGEV_NONE;	/* the target thread has exited */
		rcu_read_unlock();
	}
	r->interval = ktime_to_ns(tmr->it_interval);
	switch (clock_type(tmr->it_clock)) {
	case CLOCK_HR:
		r->value = hr_left(tmr, &missed);
		/* The kernel runs a relative timer on CLOCK_MONOTONIC instead. */
		if (r->value && tmr->it.real.timer.base->clockid == CLOCK_REALTIME) {
			r->flags = CTM_TIMER_WALL;
			r->value += ktime_get_real_ns();
		} else if (r->value && r->clock == CLOCK_TAI && c->checkpoint) {
			r->flags = CTM_TIMER_WALL;
			r->value += ktime_get_clocktai_ns();
		} else {
			r->value = left_at_head(c, &tmr->it.real.timer, r->value);
		}
		break;
	case CLOCK_CPU_THREAD:
		r->value = thread_timer_left(c, tmr, &r->clock, &missed);
		break;
	default:
		r->value = cpu_timer_left(tmr, runtime, &missed);
	}
	ctm_limit_timer(&r->value, &r->interval);
	r->overrun = clamp_t(s64, tmr->it_overrun_last, 0, S32_MAX);
	to->overrun = clamp_t(s64, tmr->it_overrun + missed, 0, S32_MAX);
}

/*
 * A timer that fires holds its lock from the end of being armed until its signal is queued. That
 * lock nests outside the siglock, so return -EBUSY instead of waiting for it.
 */
static int read_all_timers(struct ctm_dump *c, struct ctm_timer_snap *snap)
{
	struct k_itimer *tmr;
	u64 user, all, runtime;

	ctm_cpu_times(c->leader, &user, &all, &runtime);
	read_itimers(c->leader, &snap->it, user, all);
	snap->it.it[ITIMER_REAL].value = left_at_head(c, &c->leader->signal->real_timer,
						      snap->it.it[ITIMER_REAL].value);
	for (int i = 0; i < ARRAY_SIZE(snap->it.it); i++)
		ctm_limit_timer(&snap->it.it[i].value, &snap->it.it[i].interval);
	snap->n = 0;
	ctm_for_each_timer(tmr, c->leader->signal) {
		if (snap->n == snap->room)
			return -ENOBUFS;
		if (!spin_trylock(&tmr->it_lock))
			return -EBUSY;
		read_timer(c, tmr, runtime, &snap->t[snap->n++]);
		spin_unlock(&tmr->it_lock);
	}
	return 0;
}

int ctm_timers_take(struct ctm_dump *c)
{
	struct ctm_tgroup *m = ctm_present(c);
	struct sighand_struct *h;
	const char *bad;
	unsigned long flags;
	unsigned int i, room = count_timers(c->leader, true, &bad);
	int err = -EBUSY;

	m->timers = kvzalloc(struct_size(m->timers, t, room), GFP_KERNEL);
	if (!m->timers)
		return -ENOMEM;
	m->timers->room = room;
	for (i = 0; err == -EBUSY && i < READ_TRIES; i++) {
		if (i)
			usleep_range(50, 200);
		h = ctm_lock_sighand(c->leader, &flags);
		if (!h)
			return -ESRCH;
		err = read_all_timers(c, m->timers) ?: ctm_pending_take(m->mark, c);
		ctm_unlock_sighand(h, &flags);
	}
	if (err)
		return ctm_fail(c, -EAGAIN,
				"signals arrive faster than they can be dumped: try again");
	for (i = 0; i < m->timers->n; i++)
		ctm_pending_overrun(m->mark, m->timers->t[i].rec.id, m->timers->t[i].overrun);
	return 0;
}

static int by_id(const void *a, const void *b)
{
	const struct timer_copy *x = a, *y = b;

	return x->rec.id < y->rec.id ? -1 : x->rec.id > y->rec.id;
}

int ctm_dump_timers(struct ctm_dump *c)
{
	static const struct ctm_rec_itimers none;
	struct ctm_timer_snap *s = ctm_present(c)->timers;
	unsigned int i;
	int err = 0;

	if (!s)				/* a forked child inherits no timers */
		return ctm_put(c, CTM_REC_ITIMERS, &none, sizeof(none));

	/*
	 * Reversing the kernel's list is not enough. Two threads that create timers may get their
	 * ids in one order and be linked in the other.
	 */
	sort(s->t, s->n, sizeof(s->t[0]), by_id, NULL);
	for (i = 0; !err && i < s->n; i++)
		err = ctm_put(c, CTM_REC_POSIX_TIMER, &s->t[i].rec, sizeof(s->t[i].rec));
	return err ? err : ctm_put(c, CTM_REC_ITIMERS, &s->it, sizeof(s->it));
}

/* ---- restore ---- */

/* A periodic timer rests from its expiry until its signal is dequeued. Needs it_lock. */
static int set_next_period(struct k_itimer *tmr, const struct ctm_land_timer *arg, s64 mono,
			   s64 boot)
{
	struct hrtimer *t = &tmr->it.real.timer;
	s64 due = arg->due;

	if (!ctm_timer_queued(tmr))
		return -EAGAIN;
	tmr->it_overrun = arg->overrun;
	if (clock_type(tmr->it_clock) != CLOCK_HR) {
		cpu_timer_setexpires(&tmr->it.cpu, due);
		return 0;
	}
	if (t->base->clockid == CLOCK_MONOTONIC)
		due -= mono;
	else if (t->base->clockid == CLOCK_BOOTTIME)
		due -= boot;
	hrtimer_set_expires(t, max(due, 0ll));
	return 0;
}

static int complete_timer(struct k_itimer *tmr, const struct ctm_land_timer *arg,
			  s64 mono, s64 boot)
{
	int err;

	if (!spin_trylock(&tmr->it_lock))
		return -EAGAIN;
	tmr->it_overrun_last = arg->last;
	err = arg->due ? set_next_period(tmr, arg, mono, boot) : 0;
	spin_unlock(&tmr->it_lock);
	return err;
}

int ctm_timer_complete(const struct ctm_land_timer *arg)
{
	struct sighand_struct *h;
	struct k_itimer *tmr;
	unsigned long flags;
	int err = -EINVAL;
	s64 mono, boot;

	if (arg->due > S64_MAX || arg->overrun < -1 || arg->last < 0 || arg->next > S32_MAX)
		return -EINVAL;
	if (arg->next) {
		ctm_set_next_timer_id(arg->next);
		return 0;
	}
	ctm_clock_offsets(current, &mono, &boot);
	h = ctm_lock_sighand(current, &flags);
	ctm_for_each_timer(tmr, current->signal) {
		if (tmr->it_id != arg->id || clock_type(tmr->it_clock) == CLOCK_OTHER)
			continue;
		err = complete_timer(tmr, arg, mono, boot);
		break;
	}
	ctm_unlock_sighand(h, &flags);
	return err;
}
