/* SPDX-License-Identifier: GPL-2.0 */
/* Gives each job a range of pids (core/pids.h), and keeps the job within it. */
#ifndef CTM_PIDS_H
#define CTM_PIDS_H

#include <linux/list.h>

#include "core/pids.h"

struct ctm_process;
struct pid_namespace;

/**
 * struct ctm_pids_hold - pid ranges that are reserved for jobs that are not registered yet
 * @list: links the holds
 * @range: the first job's range
 * @jobs: the number of adjacent ranges; 0 if nothing is reserved
 * @heir: a job whose present range counts as free, or NULL
 */
struct ctm_pids_hold {
	struct list_head list;
	struct ctm_pid_range range;
	u32 jobs;
	const struct ctm_process *heir;
};

/**
 * ctm_pids_hold() - reserve pid ranges for new jobs of this home
 * @hold: receives the ranges
 * @jobs: the number of jobs
 * @near: the pid at which the first range should start if it is free, or 0
 *
 * Context: may sleep.
 * Return: 0, -EUSERS if no pids are left, or -ENOMEM.
 */
int ctm_pids_hold(struct ctm_pids_hold *hold, u32 jobs, u32 near);

/**
 * ctm_pids_release() - end a reservation, after the ranges have been stored in their jobs
 * @hold: the reservation; nothing happens if it is empty
 */
void ctm_pids_release(struct ctm_pids_hold *hold);

/**
 * ctm_pids_reserve() - CTM_IOC_PIDS: reserve a range for the caller's next child
 * @hold: receives the range
 *
 * Return: 0, -EPERM, -EINVAL if the caller is not PID 1 of a capsule, or as ctm_pids_hold().
 */
int ctm_pids_reserve(struct ctm_pids_hold *hold);

/**
 * ctm_pids_confine() - keep a job within its range from now on
 * @p: the job; it runs on this node, and none of its tasks has run here yet
 * @next: its next pid
 */
void ctm_pids_confine(struct ctm_process *p, u32 next);

/**
 * ctm_pids_cursor() - get the pid that a job would use next
 * @task: a task of the job
 *
 * Return: the pid, or 0 if the task has been reaped.
 */
u32 ctm_pids_cursor(struct task_struct *task);

/**
 * ctm_pid_max() - get the limit for pids in a capsule on this node
 *
 * Context: may sleep.
 * Return: one more than the highest pid.
 */
u32 ctm_pid_max(void);

/*
 * The leader of @p has exited at home, and its other tasks may stay. They keep their pids for as
 * long as their keeper lives. The caller holds @p->op_lock.
 */
void ctm_pids_linger(struct ctm_process *p);

/* The last reference to @p is gone. */
void ctm_pids_forget(struct ctm_process *p);

/* Like ctm_process_under(), but it also finds the job that has left @t behind. Call under RCU. */
struct ctm_process *ctm_pids_job_of(struct task_struct *t);

/* The same for the current task, with a reference. */
struct ctm_process *ctm_pids_get_own_job(void);

/* Return the PID namespace of those tasks while it has any, or NULL. It lasts as long as @p. */
struct pid_namespace *ctm_pids_lingering(const struct ctm_process *p);

/* Is @p a job of this home that still has tasks, and whose range no other job can have? */
bool ctm_pids_are_held(const struct ctm_process *p);

/**
 * ctm_pids_mark_stopped() - note that a job is being ended after a checkpoint, or no longer
 * @gpid: the job; nothing happens unless this is its home and the caller may end it
 * @stopped: the new state
 *
 * Its pids then stay alive for the jobs that may be waiting for it. That lasts until it is
 * restored, its exit record expires, or another job gets them.
 */
void ctm_pids_mark_stopped(u64 gpid, bool stopped);

/* Was @p restored beside its original? It must not take the original's tasks for its own. */
bool ctm_has_foreign_pids(struct ctm_process *p);

/* Return PID 1 of @ns with a reference, or NULL. In a capsule, that is the keeper. */
struct task_struct *ctm_first_task(struct pid_namespace *ns);

/* Is @nr, or the process group -@nr, in the range of @p? */
bool ctm_owns_pid(const struct ctm_process *p, pid_t nr);

/* May it have been a member's? See ctm_pids_were_used(). The current task is a member of @p. */
bool ctm_has_used_pid(struct ctm_process *p, pid_t nr);

/* Can the current task, a member of @p, reach its home's other processes by their pids? */
bool ctm_shares_home_pids(const struct ctm_process *p);

int ctm_pids_init(void);
void ctm_pids_exit(void);

#endif /* CTM_PIDS_H */
