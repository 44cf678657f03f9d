/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The cgroup of a capsule.
 */
#ifndef CTM_PROCESS_CAPSULE_H
#define CTM_PROCESS_CAPSULE_H

#include "process/registry.h"

/**
 * struct ctm_capsule - what freezing and finding the tasks of a capsule needs
 * @cgrp:   its cgroup (not the keeper's)
 * @freeze: cgroup.freeze of it, open for writing
 * @budget: pids.events of it, or NULL: without the pids controller there is no budget
 */
struct ctm_capsule {
	struct cgroup *cgrp;
	struct file *freeze;
	struct file *budget;
};
/** ctm_capsule_open() - from a directory descriptor of current.  0 or -errno */
int ctm_capsule_open(int cgroup_fd, struct ctm_capsule *c);
void ctm_capsule_close(struct ctm_capsule *c);
/** ctm_budget_hits() - forks that failed for the budget of processes, by the capsule's pids.events */
u64 ctm_budget_hits(struct file *events);
/** ctm_capsule_again() - it had a process, which has ended: can it have another?  Makes it as new */
bool ctm_capsule_again(struct ctm_capsule *c);

/** ctm_process_bar() - from now on fork fails in its capsule, or does not.  Holds p->journey, sleeps */
void ctm_process_bar(struct ctm_process *p, bool bar);

/**
 * ctm_reaper_budget_hits() - count the forks that the process budget has refused
 * @p: the process
 *
 * Return: The number of failed forks in its capsule.
 */
u64 ctm_reaper_budget_hits(struct ctm_process *p);

#endif /* CTM_PROCESS_CAPSULE_H */
