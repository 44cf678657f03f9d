/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Freezes, thaws and kills the tasks of a capsule.
 */
#ifndef CTM_PROCESS_FREEZE_H
#define CTM_PROCESS_FREEZE_H

#include "process/registry.h"

/**
 * ctm_freeze() - stop every task of a capsule at the boundary to user mode
 * @p: the process
 * @timeout_ms: how long to wait for the tasks
 * @why: buffer of CTM_REASON_MAX bytes; after -ETIMEDOUT it names a task that did not stop
 *
 * Freezes nest, and each needs a ctm_thaw(). System calls that the freeze interrupts with EINTR are
 * restarted.
 *
 * Context: may sleep. The caller holds p->op_lock.
 * Return: 0, -ETIMEDOUT, -ESRCH, -EBUSY if the process is held, -EOPNOTSUPP if a call would restart
 * on another file, or an error of the freezer.
 */
int ctm_freeze(struct ctm_process *p, unsigned int timeout_ms, char *why);
/* Like ctm_freeze_but(), even if a call will restart on another file, as it does after SIGSTOP. */
int ctm_freeze_as_stop(struct ctm_process *p, struct task_struct *caller, unsigned int timeout_ms,
		       char *why);
/* The same, and also for a process that is held; see permit.h and CTM_TARGET_DETAIN. */
int ctm_freeze_to_suspend(struct ctm_process *p, unsigned int timeout_ms, bool insist, char *why);
/* The same for restored threads, which wait in the module until @release is called with @arg. */
int ctm_freeze_arrival(struct ctm_process *p, void (*release)(void *arg), void *arg,
		       unsigned int timeout_ms, char *why);
/* Return the descriptor of such a call, or -1. The caller holds p->op_lock. */
int ctm_reused_fd(struct ctm_process *p);
#define CTM_REUSED_FD	"fd %d: a thread still waits for a closed file that had this number"
/**
 * ctm_freeze_but() - like ctm_freeze(), but count one thread as frozen
 * @p: the process
 * @caller: a thread that waits killably in the module until the matching ctm_thaw(), or NULL
 * @timeout_ms: how long to wait for the other tasks
 * @why: buffer of CTM_REASON_MAX bytes for the reason of an error
 *
 * Return: as for ctm_freeze().
 */
int ctm_freeze_but(struct ctm_process *p, struct task_struct *caller, unsigned int timeout_ms,
		   char *why);
void ctm_thaw(struct ctm_process *p);	/* cannot fail */
/**
 * ctm_freeze_around() - like ctm_freeze(), but exempt one thread that waits in the module
 * @p: the process
 * @caller: the exempt thread, which holds p->op_lock until ctm_thaw_around()
 * @timeout_ms: how long to wait for the other tasks
 * @why: buffer of CTM_REASON_MAX bytes for the reason of an error
 *
 * Return: as for ctm_freeze().
 */
int ctm_freeze_around(struct ctm_process *p, struct task_struct *caller, unsigned int timeout_ms,
		      char *why);
void ctm_thaw_around(struct ctm_process *p);
/**
 * ctm_hold() - freeze a capsule or let it run again, whatever operation is in progress
 * @p: the process, which must stay here meanwhile
 * @hold: true to freeze
 *
 * This does not wait for the tasks. An interrupted call with a relative timeout starts anew.
 *
 * Context: may sleep.
 */
void ctm_hold(struct ctm_process *p, bool hold);
/* Stop the watchdogs of a held process, if its tasks have frozen by now. May sleep. */
void ctm_hold_watchdogs(struct ctm_process *p);
/**
 * ctm_recapture() - move back some of the tasks that the user has moved out of a capsule's cgroup
 * @p: the process
 *
 * Context: may sleep.
 */
void ctm_recapture(struct ctm_process *p);
/**
 * ctm_disown_locks() - clear the robust futex lists before an old copy is killed
 * @p: the process, which lives on elsewhere or in its checkpoint
 *
 * Otherwise the kernel would mark shared robust mutexes as if their owner had died.
 */
void ctm_disown_locks(struct ctm_process *p);
/**
 * ctm_kill_copy() - kill all thread groups of a capsule, frozen or not, and wait for them
 * @p: the process
 * @timeout_ms: how long to wait
 *
 * Return: 0 or -ETIMEDOUT.
 */
int ctm_kill_copy(struct ctm_process *p, unsigned int timeout_ms);
/**
 * ctm_tasks() - list the live tasks of a capsule, leader first
 * @p: the process
 * @out: receives an array of referenced tasks; release it with ctm_tasks_put()
 *
 * Return: the number of tasks, or a negative errno.
 */
int ctm_tasks(struct ctm_process *p, struct task_struct ***out);
void ctm_tasks_put(struct task_struct **tasks, unsigned int n);
/**
 * ctm_unsettled() - check whether a frozen task can be dumped where it has stopped
 * @t: the task; the caller holds RCU or a reference
 *
 * Return: NULL if it can, otherwise the reason.
 */
const char *ctm_unsettled(struct task_struct *t);

/**
 * ctm_task_regs() - copy the user registers of a task that may be exiting
 * @t: the task
 * @regs: receives the registers that it saved on entering the kernel, or zeros
 *
 * SIGKILL ends even a frozen task, and a reference to a task does not keep its kernel stack. The
 * stack does last until the task has given up its descriptor table, which needs task_lock().
 *
 * Return: false if the task has exited.
 */
bool ctm_task_regs(struct task_struct *t, struct pt_regs *regs);

/**
 * ctm_lock_sighand() - take a task's siglock
 * @t: task
 * @flags: receives the interrupt state
 *
 * Return: the locked sighand, for ctm_unlock_sighand(), or NULL if the task has been released.
 */
struct sighand_struct *ctm_lock_sighand(struct task_struct *t, unsigned long *flags);
void ctm_unlock_sighand(struct sighand_struct *h, unsigned long *flags);

/* Would @t, which is frozen or current, go on inside the vDSO? */
bool ctm_in_vdso(struct task_struct *t);
/* The same, unless it only exits there. Only this kernel build can continue such a thread. */
bool ctm_runs_vdso(struct task_struct *t);
/* The same, if it has been interrupted there and is not in a system call. */
bool ctm_reads_clock(struct task_struct *t);

/* Does ctm_process.stepping work on this kernel? */
bool ctm_freeze_can_step(void);
int ctm_freeze_guard_init(void);
void ctm_freeze_guard_exit(void);

#endif /* CTM_PROCESS_FREEZE_H */
