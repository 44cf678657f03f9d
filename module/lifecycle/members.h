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

#endif /* CTM_TREE_H */
