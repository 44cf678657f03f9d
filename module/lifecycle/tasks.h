/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tells a job about the other tasks of its home: ordinary ones, and the members of other jobs.
 */
#ifndef CTM_LIFECYCLE_TASKS_H
#define CTM_LIFECYCLE_TASKS_H

#include "process/registry.h"

/* In the list of processes, the position of a job's member less its pid. */
#define CTM_TASKS_JOBS_FIRST	PID_MAX_LIMIT

/* Is the current task an ordinary program, which may ask about the jobs of its node? */
bool ctm_tasks_caller_is_program(void);

/**
 * ctm_tasks_ask() - ask the home of the current task's job, or its node, about other tasks
 * @what: the question
 * @pid: the task in question, or 0 for CTM_TASKS_LIST
 * @number: the argument of @what
 * @flags: 0, CTM_TASKS_THREAD or CTM_TASKS_SIGNALS
 *
 * If the answer is not available yet, this pauses for up to a second and restarts the system call.
 * The caller's locks are therefore never held for a whole outage.
 *
 * Context: a system call that has had no effect yet. Sleeps.
 * Return: the answer for kvfree(), or an ERR_PTR(): -ENOENT if there is no such task or file,
 * -EACCES, -ENOMEM, -ERESTARTNOINTR, or -EIO after home_timeout.
 */
struct ctm_tasks_answer *ctm_tasks_ask(enum ctm_tasks_what what, u32 pid, u32 number, u32 flags);

/* Ask the host of the job @gpid whether it has the task @pid. Return 1, 0 or -errno. Sleeps. */
int ctm_tasks_has_member(u64 gpid, u32 pid);

/* Sleep for a moment. Return the error with which the current system call is repeated. */
long ctm_tasks_pause(void);

/* Handle CTM_RPC_TASKS and CTM_RPC_JOB_TASKS. */
int ctm_serve_tasks(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_job_tasks(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);

#endif /* CTM_LIFECYCLE_TASKS_H */
