/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Finds files without waiting for a file system that a user controls.
 */
#ifndef CTM_DUMP_FILE_ID_H
#define CTM_DUMP_FILE_ID_H

#include "base/fs_kind.h"

struct path;

/* Like ctm_fs_users(), but false for what root has mounted with FUSE, such as GlusterFS. */
bool ctm_fs_untrusted(struct super_block *sb);

/**
 * ctm_may_wait_for() - check whether the current task may send a request to a file system
 * @sb: super block
 *
 * Return: false if the task is root's or the kernel's, and a user has mounted @sb.
 */
bool ctm_may_wait_for(struct super_block *sb);

/**
 * ctm_lookup() - look up an absolute path without waiting for a user's FUSE server
 * @name: the path; a symbolic link at its end is not followed
 * @path: receives the result, with a reference
 *
 * Return: 0, -EXDEV if the path leads into a FUSE mount of a user, or another negative errno.
 */
int ctm_lookup(const char *name, struct path *path);

/**
 * ctm_lookup_in() - like ctm_lookup(), but the path may end at the root of such a mount
 * @root: stands for "/"
 * @name: the path, without ".."
 * @path: receives the result, with a reference
 *
 * Return: as for ctm_lookup().
 */
int ctm_lookup_in(const struct path *root, const char *name, struct path *path);

#endif /* CTM_DUMP_FILE_ID_H */
