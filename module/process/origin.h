/* SPDX-License-Identifier: GPL-2.0 */
/* The restrictions of a task that starts or restores a job. */
#ifndef CTM_ORIGIN_H
#define CTM_ORIGIN_H

#include <linux/continuum.h>

struct ctm_process;
struct ctm_ticket;
struct nsproxy;
struct path;
struct task_struct;

/**
 * ctm_origin_of() - get the restrictions that a job takes along, and passes on to its children
 * @p: the job
 * @confinement: receives them
 *
 * A caller's cgroup frees a job from its home's own limits, even after a reboot.  It must not do so
 * on a new home, so there the job counts as started from the root cgroup.
 */
void ctm_origin_of(const struct ctm_process *p, struct ctm_confinement *confinement);

/**
 * ctm_origin_validate() - check that a job would have no more than the current task has
 * @confinement: receives the restrictions that the job takes over
 * @why: receives the reason for a refusal; CTM_REASON_MAX bytes
 *
 * A job descends from continuumd.  It cannot take over namespaces, a root directory, a security
 * label or a seccomp filter, so a caller that differs from continuumd in one of them is refused.
 *
 * Context: process, may sleep.
 * Return: 0, -EACCES, -ENETDOWN if continuumd is not running, or the result of ctm_recall() if the
 * task belongs to a job that is away from its home.
 */
int ctm_origin_validate(struct ctm_confinement *confinement, char *why);

/**
 * ctm_ticket_issue() - CTM_IOC_ORIGIN: record the current task's restrictions
 * @arg: receives them, and the number under which continuumd can read them
 *
 * Return: the ticket, or an ERR_PTR() as from ctm_origin_validate().
 */
struct ctm_ticket *ctm_ticket_issue(struct ctm_origin *arg);

/**
 * ctm_ticket_read() - CTM_IOC_ORIGIN with CTM_ORIGIN_READ
 * @arg: names the ticket, and receives its contents
 *
 * Return: 0, -EPERM or -ENOENT.
 */
int ctm_ticket_read(struct ctm_origin *arg);

/**
 * ctm_ticket_process() - find the process whose member has taken a ticket
 * @number: of the ticket
 *
 * Context: may sleep.
 * Return: the process with a reference, or NULL.
 */
struct ctm_process *ctm_ticket_process(u64 number);

/* Note in @p the nearest ancestors of the taker of a ticket. Sleeps. */
void ctm_ticket_describe(u64 number, struct ctm_process *p);

/**
 * ctm_ticket_free() - invalidate a ticket when its file is closed
 * @ticket: from ctm_ticket_issue()
 */
void ctm_ticket_free(struct ctm_ticket *ticket);

/**
 * ctm_ns_of() - copy the namespace pointers of a task, for comparison only
 * @t: the task
 * @ns: receives the pointers
 *
 * Return: false if the task is exiting.
 */
bool ctm_ns_of(struct task_struct *t, struct nsproxy *ns);

/**
 * ctm_root_of() - get the root directory of a task
 * @t: the task
 * @root: receives the directory, with a reference
 *
 * Return: false if the task is exiting.
 */
bool ctm_root_of(struct task_struct *t, struct path *root);

/* The same for its working directory. */
bool ctm_cwd_of(struct task_struct *t, struct path *cwd);

/**
 * ctm_same_root() - compare the root directories of two tasks
 * @a: one task
 * @b: the other
 *
 * Return: false if they differ; true if they are equal or a task is exiting.
 */
bool ctm_same_root(struct task_struct *a, struct task_struct *b);

/**
 * ctm_same_label() - compare the security labels (AppArmor, SELinux) of two tasks
 * @a: one task
 * @b: the other
 *
 * Return: true if they are equal.
 */
bool ctm_same_label(struct task_struct *a, struct task_struct *b);

#endif /* CTM_ORIGIN_H */
