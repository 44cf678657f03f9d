/* SPDX-License-Identifier: GPL-2.0 */
/*
 * ps_tree.h - the members of a process, for ps --tree: asked of its host, drawn, or as JSON
 */
#ifndef CONTINUUMCTL_PS_TREE_H
#define CONTINUUMCTL_PS_TREE_H

#include "continuumctl/util/output.h"

#define TREE_SILENT_MAX	32

/** struct tree_source - @silent: ways on which somebody has not answered; the first TREE_SILENT_MAX */
struct tree_source {
	int device;
	unsigned int silent_count;
	struct { uint32_t home, host; int error; } silent[TREE_SILENT_MAX];
};

/** struct tree - @count of them, of which @listed are in @list; @error: -errno, and it is empty */
struct tree {
	int error;
	uint32_t count, listed;
	struct ctm_tree_process list[CTM_TREE_MAX];
};

/**
 * tree_fetch() - of a process that cluster_processes() has told of
 * Nobody is waited for twice.  One that has ended, or is in limbo, has an empty tree.
 */
void tree_fetch(struct tree_source *source, const struct ctm_info *process, struct tree *tree);

/**
 * tree_draw() - a line for each member, children below their parents; pure
 * @row: called with each; @member is NULL for the line that says how many are left out
 */
void tree_draw(const struct tree *tree,
	       void (*row)(void *data, const struct ctm_tree_process *member, const char *text),
	       void *data);

/** tree_json() - adds "members" and "members_total" */
void tree_json(struct json_object *object, const struct tree *tree);

#endif /* CONTINUUMCTL_PS_TREE_H */
