/* SPDX-License-Identifier: GPL-2.0 */
/*
 * File locks that only a FUSE server knows of, as on GlusterFS or ceph-fuse.
 *
 * The kernel keeps no record of these, so a migration or a checkpoint would release them unnoticed.
 * The functions here can be called from any task, also under a spinlock.
 */
#ifndef CTM_REMOTE_FUSE_LOCKS_H
#define CTM_REMOTE_FUSE_LOCKS_H

#include <linux/fs.h>

#include "core/image.h"

#define CTM_FUSE_RANGES	16	/* of one owner in one file; more are not known exactly */

/* Return LOCK_SH, LOCK_EX or 0. */
unsigned int ctm_fuse_flock(const struct file *f);

/* Has @owner, which is a descriptor table or @f, locked a range of this inode? */
bool ctm_fuse_has_range(const struct file *f, const void *owner);

/* Has anyone taken a lock through @f? With thousands of owners, this may wrongly say so. */
bool ctm_fuse_has_lock(const struct file *f);

/**
 * ctm_fuse_locks_list() - describe them for a checkpoint
 * @f: the open file
 * @owner: a descriptor table, or @f for the locks of the open file itself
 * @to: receives the locks that @owner has taken through @f: up to CTM_FUSE_RANGES + 1
 *
 * Return: Their number, or -EOPNOTSUPP if the ranges are not known.
 */
int ctm_fuse_locks_list(const struct file *f, const void *owner, struct ctm_rec_lock *to);

int ctm_fuse_locks_init(void);
void ctm_fuse_locks_exit(void);

#endif /* CTM_REMOTE_FUSE_LOCKS_H */
