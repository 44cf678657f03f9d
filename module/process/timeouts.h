/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Makes system calls with a relative timeout resume with their remaining time.
 *
 * A freeze interrupts these calls, and freeze.c restarts them. Their timeout would start again
 * unless it is rewritten. Only the timer on the thread's kernel stack has the deadline; see
 * timeouts.c. All functions accept a NULL struct ctm_waits.
 */
#ifndef CTM_WAITS_H
#define CTM_WAITS_H

#include <linux/continuum.h>
#include <linux/types.h>
#include "core/call.h"

struct ctm_process;
struct ctm_waits;
struct task_struct;

/**
 * ctm_waits_find() - record the deadlines of a process's threads before a freeze
 * @p: the process
 * @out: receives a list to free with ctm_waits_free(), or NULL if there is no task
 *
 * Context: may sleep.
 * Return: 0 or -ENOMEM.
 */
int ctm_waits_find(struct ctm_process *p, struct ctm_waits **out);

/**
 * ctm_waits_reused_fd() - find a call that would restart on another file
 * @ws: from ctm_waits_find(), or NULL; the process is not frozen yet
 *
 * A blocked call keeps its file when another thread closes the descriptor. A restart looks the
 * number up again. This misses a new file that has further descriptors, or other
 * calls that hold it.
 *
 * Return: the descriptor, or -1.
 */
int ctm_waits_reused_fd(struct ctm_waits *ws);

/**
 * ctm_waits_settle() - determine, after the freeze, which calls were interrupted
 * @w: the list
 */
void ctm_waits_settle(struct ctm_waits *w);

/**
 * ctm_waits_go_on() - rewrite the timeouts of the interrupted calls, before the thaw
 * @w: the list
 */
void ctm_waits_go_on(struct ctm_waits *w);

/**
 * ctm_waits_deadline() - get the deadline of a thread's interrupted call
 * @w: the list
 * @t: the thread
 * @ns: receives the deadline on this host's CLOCK_MONOTONIC
 *
 * Return: false if the thread is not in such a call or has no timeout.
 */
bool ctm_waits_deadline(struct ctm_waits *w, struct task_struct *t, s64 *ns);

void ctm_waits_free(struct ctm_waits *w);

/**
 * ctm_timeout_set() - set the timeout of a call that will be restarted
 * @t: the thread
 * @to: describes the call's timeout argument
 * @reg: the register of that argument
 * @sp: the thread's stack pointer
 * @ns: the new timeout
 *
 * The value goes into @reg, into the memory that @reg points to, or below the red zone; in the last
 * case @reg is set to point there.
 *
 * Return: 0, or -EFAULT if the memory is not writable. The full timeout then starts again.
 */
int ctm_timeout_set(struct task_struct *t, const struct ctm_timeout *to, u64 *reg, u64 sp, s64 ns);

/**
 * ctm_sleep_set() - set the timeout of a call that the current thread will restart
 * @nr: nanosleep, clock_nanosleep, poll or futex
 * @ns: the new timeout. A struct timespec goes below the red zone.
 *
 * Return: 0, or -EFAULT if the stack is not writable. The full timeout then starts again.
 */
int ctm_sleep_set(u32 nr, s64 ns);

/**
 * ctm_timeout_before_handler() - end a call whose timeout a signal frame would overwrite
 * @regs: the registers of the current thread, which is about to run a signal handler
 *
 * A handler can run after the kernel has prepared the restart of a call, and before the call has
 * read its timeout below the red zone. The call then fails with EINTR, because a handler has run.
 *
 * Context: any.
 */
void ctm_timeout_before_handler(struct pt_regs *regs);

/**
 * ctm_timeouts_selftest() - check that the running kernel keeps timeouts as this file assumes
 *
 * Return: 0, or -EOPNOTSUPP after logging the difference.
 */
int ctm_timeouts_selftest(void);

#endif /* CTM_WAITS_H */
