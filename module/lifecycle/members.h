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

enum ctm_member_role {
	CTM_NO_MEMBER,
	CTM_MEMBER,		/* it may be the leader, if the process has orphans */
	CTM_LEADER,
};

/**
 * ctm_member_role() - ask the host of a process about one pid
 * @gpid: the process
 * @pid: a pid in its namespace
 *
 * Context: Sleeps for up to 5 s.
 * Return: an enum ctm_member_role, or a negative errno if the host does not tell.
 */
int ctm_member_role(u64 gpid, u32 pid);

#endif /* CTM_TREE_H */
