/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Lists the members of a process: its leader and the leader's descendants.
 */
#ifndef CTM_TREE_H
#define CTM_TREE_H

#include <linux/continuum.h>

/**
 * ctm_tree() - handle CTM_IOC_TREE for a process on any node
 * @arg: the request; receives the number of members
 *
 * Return: 0 or a negative errno.
 */
int ctm_tree(struct ctm_tree *arg);

/**
 * ctm_member_exists() - ask the host of a process about one pid
 * @gpid: the process
 * @nr: a pid in its namespace, or a process group negated
 *
 * Context: Sleeps for up to 5 s.
 * Return: 1 if a member has that pid, 0 if none has, or a negative errno if that is unknown.
 */
int ctm_member_exists(u64 gpid, pid_t nr);

#endif /* CTM_TREE_H */
