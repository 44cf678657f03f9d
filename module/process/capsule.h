/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The cgroup of a capsule.
 */
#ifndef CTM_PROCESS_CAPSULE_H
#define CTM_PROCESS_CAPSULE_H

#include "process/registry.h"

/**
 * struct ctm_capsule - the handles needed to freeze a capsule and find its tasks
 * @cgrp: the capsule's cgroup, which does not contain the keeper
 * @freeze: its cgroup.freeze, open for writing
 * @budget: its pids.events, or NULL without the pids controller
 */
struct ctm_capsule {
	struct cgroup *cgrp;
	struct file *freeze;
	struct file *budget;
};

/**
 * ctm_capsule_open() - open the control files of a capsule
 * @cgroup_fd: the caller's descriptor of the cgroup directory
 * @c: receives the handles
 *
 * Return: 0 or a negative errno.
 */
int ctm_capsule_open(int cgroup_fd, struct ctm_capsule *c);
void ctm_capsule_close(struct ctm_capsule *c);
/**
 * ctm_capsule_again() - reset a capsule whose process has ended, for reuse
 * @c: the capsule
 *
 * Return: true if it can take another process.
 */
bool ctm_capsule_again(struct ctm_capsule *c);

/**
 * ctm_process_bar() - forbid or allow forks in the capsule of a process
 * @p: the process
 * @bar: true to make forks fail
 *
 * Context: may sleep. The caller holds p->op_lock.
 */
void ctm_process_bar(struct ctm_process *p, bool bar);

/**
 * ctm_expiry_budget_hits() - count the forks that the process budget has refused
 * @p: the process
 *
 * Return: The number of failed forks in its capsule.
 */
u64 ctm_expiry_budget_hits(struct ctm_process *p);

/**
 * ctm_cgroup_write() - write to a control file of a cgroup, waiting for memory if necessary
 * @f: the file
 * @text: the value
 *
 * Return: 0 or a negative errno.
 */
int ctm_cgroup_write(struct file *f, const char *text);

/**
 * ctm_capsule_take() - move a process into a capsule's cgroup
 * @freeze: the capsule's cgroup.freeze
 * @pid: the process
 *
 * Context: a worker.
 */
void ctm_capsule_take(struct file *freeze, pid_t pid);

#endif /* CTM_PROCESS_CAPSULE_H */
