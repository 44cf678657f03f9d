/* SPDX-License-Identifier: GPL-2.0 */
/*
 * CPU baselines: the promise that a process uses only the features of x86-64-v2, -v3 or -v4.
 */
#ifndef CONTINUUMCTL_BASELINE_H
#define CONTINUUMCTL_BASELINE_H

struct list;
struct netlink;

/**
 * baseline_choose() - choose a command's baseline, and check that this node has it
 * @option: the argument of --cpu, or NULL for the default in continuum.conf
 * @level: receives the level, or 0 for no baseline
 *
 * Return: DONE, or an exit status after printing the error.
 */
int baseline_choose(const char *option, unsigned int *level);

/* Like cluster_peers(), for processes that have the default baseline of this node. */
int baseline_peers(struct netlink *nl, struct list *peers);

#endif /* CONTINUUMCTL_BASELINE_H */
