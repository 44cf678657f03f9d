/* SPDX-License-Identifier: GPL-2.0 */
/*
 * tree.h - what a process consists of: its leader and what that has forked
 */
#ifndef CTM_TREE_H
#define CTM_TREE_H

#include <linux/continuum.h>

/** ctm_tree() - CTM_IOC_TREE, from any node */
int ctm_tree(struct ctm_tree *arg);

int ctm_tree_init(void);
void ctm_tree_exit(void);

#endif /* CTM_TREE_H */
