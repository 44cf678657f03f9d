// SPDX-License-Identifier: GPL-2.0
/*
 * Stops and starts the watchdog timers of a frozen member.
 *
 * A stopped timer stays armed, so the kernel disposes of it as usual if the member is killed. Its
 * expiry is put off by FAR_NS. Its slack, which these timers do not have otherwise, holds the time
 * that it had left.
 */
#include <linux/posix-timers.h>
#include <linux/sched/signal.h>

#include "compat/compat.h"
#include "core/watchdog.h"
#include "process/freeze.h"
#include "process/watchdog.h"

#define FAR_NS		(1ll << 61)	/* 73 years */

static s64 slack_of(const struct hrtimer *timer)
{
	return hrtimer_get_expires(timer) - hrtimer_get_softexpires(timer);
}

/* Return the time since the timer was stopped. */
static s64 pause_of(const struct hrtimer *timer)
{
	return FAR_NS + 2 * slack_of(timer) - hrtimer_get_remaining(timer);
}

u64 ctm_watchdog_left(struct hrtimer *timer, u64 at)
{
	if (!hrtimer_is_queued(timer) || !slack_of(timer))
		return 0;
	return ctm_watchdog_after(slack_of(timer),
				  max_t(s64, pause_of(timer) - (ktime_get_ns() - at), 0));
}

static void move_timer(struct hrtimer *timer, s64 by, u64 slack)
{
	if (hrtimer_try_to_cancel(timer) == 1)
		hrtimer_start_range_ns(timer, hrtimer_get_softexpires(timer) + by, slack,
				       HRTIMER_MODE_ABS);
}

static void start_timer(struct hrtimer *timer)
{
	s64 left = slack_of(timer), pause = pause_of(timer);

	move_timer(timer, ctm_watchdog_after(left, pause) - (left - pause) - FAR_NS, 0);
}

/* An absolute time of day stays as it is. The kernel runs a relative one on CLOCK_MONOTONIC. */
static void stop_timer(struct hrtimer *timer, s64 least)
{
	s64 left = hrtimer_get_remaining(timer);

	if (left >= least && hrtimer_get_expires(timer) < FAR_NS &&
	    timer->base->clockid != CLOCK_REALTIME)
		move_timer(timer, FAR_NS, left);
}

static void set_timer(struct hrtimer *timer, bool periodic, bool fatal, enum ctm_watchdog_op op)
{
	if (!hrtimer_is_queued(timer))
		return;
	if (op == CTM_WATCHDOG_START) {
		if (slack_of(timer))
			start_timer(timer);
	} else if (fatal || (op == CTM_WATCHDOG_STOP_ALL && !periodic)) {
		stop_timer(timer, fatal ? 1 : CTM_WATCHDOG_MIN_NS);
	}
}

/* Return the mask of the signals that would kill the member. The caller holds the siglock. */
static unsigned long fatal_signals(struct task_struct *t, const struct sighand_struct *hand)
{
	struct task_struct *thread;
	unsigned long mask = 0;
	int sig;

	rcu_read_lock();
	for_each_thread(t, thread)
		mask |= ~thread->blocked.sig[0];
	rcu_read_unlock();
	for (sig = 1; sig <= _NSIG; sig++)
		if (hand->action[sig - 1].sa.sa_handler != SIG_DFL)
			mask &= ~sigmask(sig);
	return mask & ~(SIG_KERNEL_IGNORE_MASK | SIG_KERNEL_STOP_MASK);
}

/* glibc's SIGEV_THREAD timers signal one thread, and only that thread blocks the signal. */
static bool is_fatal(struct k_itimer *tmr, unsigned long fatal)
{
	const struct task_struct *target;

	if (tmr->it_sigev_notify & SIGEV_THREAD_ID) {
		rcu_read_lock();
		target = pid_task(tmr->it_pid, PIDTYPE_PID);
		fatal &= target ? ~target->blocked.sig[0] : 0;
		rcu_read_unlock();
	}
	return fatal & sigmask(ctm_timer_info(tmr)->si_signo);
}

static bool may_be_watchdog(const struct k_itimer *tmr)
{
	return tmr->it_sigev_notify != SIGEV_NONE &&
	       (tmr->it_clock == CLOCK_REALTIME || tmr->it_clock == CLOCK_MONOTONIC ||
		tmr->it_clock == CLOCK_BOOTTIME);
}

/* A timer's lock nests outside the siglock. */
static int set_posix_timer(struct k_itimer *tmr, unsigned long fatal, enum ctm_watchdog_op op)
{
	if (!spin_trylock(&tmr->it_lock))
		return -EBUSY;
	if (hrtimer_is_queued(&tmr->it.real.timer))
		set_timer(&tmr->it.real.timer, tmr->it_interval, is_fatal(tmr, fatal), op);
	spin_unlock(&tmr->it_lock);
	return 0;
}

/* Return false if a stopped timer was busy. */
static bool set_timers(struct task_struct *t, enum ctm_watchdog_op op)
{
	unsigned long flags, fatal;
	struct sighand_struct *hand = ctm_lock_sighand(t, &flags);
	unsigned int count = 0;
	struct k_itimer *tmr;
	bool done = true;

	if (!hand)
		return true;
	fatal = fatal_signals(t, hand);
	set_timer(&t->signal->real_timer, t->signal->it_real_incr, fatal & sigmask(SIGALRM), op);
	ctm_for_each_timer(tmr, t->signal) {
		if (count++ == CTM_TIMERS_MAX)
			break;
		if (may_be_watchdog(tmr) && set_posix_timer(tmr, fatal, op))
			done &= !slack_of(&tmr->it.real.timer);
	}
	ctm_unlock_sighand(hand, &flags);
	return done;
}

void ctm_watchdogs_set(struct task_struct *t, enum ctm_watchdog_op op)
{
	while (!set_timers(t, op) && op == CTM_WATCHDOG_START)
		cpu_relax();
	smp_mb();	/* do_exit() counts the last thread out, and then cancels the timer */
	if (!atomic_read(&t->signal->live))
		hrtimer_cancel(&t->signal->real_timer);
}
