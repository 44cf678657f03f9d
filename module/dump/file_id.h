/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Kinds of file systems, as far as they decide how a file is identified on another node.
 */
#ifndef CTM_DUMP_FILE_ID_H
#define CTM_DUMP_FILE_ID_H

#include <linux/types.h>

struct super_block;

bool ctm_fs_shared(const struct super_block *sb);
bool ctm_fs_local(const struct super_block *sb);	/* this node's own, for certain, and answered by its kernel */
/** ctm_fs_users() - does a user serve it?  It may never answer, and nobody could kill who waits for it here */
bool ctm_fs_users(const struct super_block *sb);

#endif /* CTM_DUMP_FILE_ID_H */
