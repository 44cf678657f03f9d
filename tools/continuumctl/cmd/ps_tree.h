/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Fetches and formats the members of a process for ps --tree.
 */
#ifndef CONTINUUMCTL_PS_TREE_H
#define CONTINUUMCTL_PS_TREE_H

#include "continuumctl/util/output.h"

#define TREE_SILENT_MAX	32

/* @silent remembers the first TREE_SILENT_MAX pairs of home and host whose query failed. */
struct tree_source {
	int device;
	unsigned int silent_count;
	struct { uint32_t home, host; int error; } silent[TREE_SILENT_MAX];
};

/* @count members, of which @listed are in @list. If @error is set (-errno), it is empty. */
struct tree {
	int error;
	uint32_t count, listed;
	struct ctm_tree_process list[CTM_TREE_MAX];
};

/**
 * tree_fetch() - fetch the members of a process from its host
 * @source: the device and the failures so far
 * @process: an entry from cluster_processes()
 * @tree: receives the members
 *
 * Nodes that failed before are not queried again. A process that has ended or is in limbo has an
 * empty tree.
 */
void tree_fetch(struct tree_source *source, const struct ctm_info *process, struct tree *tree);

/**
 * tree_draw() - produce one line per member, with children below their parents
 * @tree: the members
 * @row: called for each line; @member is NULL for the line that counts omitted members
 * @data: passed to @row
 */
void tree_draw(const struct tree *tree,
	       void (*row)(void *data, const struct ctm_tree_process *member, const char *text),
	       void *data);

/**
 * tree_json() - add the keys "members" and "members_total"
 * @object: the JSON object of the process
 * @tree: the members
 */
void tree_json(struct json_object *object, const struct tree *tree);

#endif /* CONTINUUMCTL_PS_TREE_H */
