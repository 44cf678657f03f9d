/* SPDX-License-Identifier: GPL-2.0 */
/* Keeps the watchdog timers of a frozen process from expiring; see core/watchdog.h. */
#ifndef CTM_PROCESS_WATCHDOG_H
#define CTM_PROCESS_WATCHDOG_H

#include <linux/hrtimer.h>
#include <linux/sched.h>

#define CTM_TIMERS_MAX	4096u	/* POSIX timers of a member that can be dumped */

/**
 * enum ctm_watchdog_op - what to do with ITIMER_REAL and the POSIX timers on monotonic clocks
 * @CTM_WATCHDOG_STOP_FATAL: stop those whose signal would kill the member
 * @CTM_WATCHDOG_STOP_ALL: also stop the one-shot timers that have CTM_WATCHDOG_MIN_NS left
 * @CTM_WATCHDOG_START: start the stopped ones again; this must precede the thaw
 */
enum ctm_watchdog_op { CTM_WATCHDOG_STOP_FATAL, CTM_WATCHDOG_STOP_ALL, CTM_WATCHDOG_START };

/**
 * ctm_watchdogs_set() - stop or start the watchdogs of a member that is frozen or being restored
 * @t: one of its threads, referenced or under RCU; it may have been killed
 * @op: the operation; repeating it is harmless
 *
 * Context: Takes the siglock. Does not sleep.
 */
void ctm_watchdogs_set(struct task_struct *t, enum ctm_watchdog_op op);

/**
 * ctm_watchdog_left() - read a stopped timer
 * @timer: ITIMER_REAL or a POSIX timer of a frozen member
 * @at: a time on CLOCK_MONOTONIC since it was stopped
 *
 * Context: The caller holds the siglock, and the lock of a POSIX timer.
 * Return: The nanoseconds that it has left if it is started at @at, or 0 if it is not stopped.
 */
u64 ctm_watchdog_left(struct hrtimer *timer, u64 at);

#endif /* CTM_PROCESS_WATCHDOG_H */
