/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The inode numbers of a job's pipes and memfds.
 *
 * Programs recognize a file by that number: Node.js does before it makes its output blocking again.
 * So the number must move with the job. Each kernel counts from 1, and a file that is made on the
 * next node could get the same. A job's files therefore get random numbers from the upper half of
 * 32 bits when they are made.
 */
#ifndef CTM_PROCESS_ANONYMOUS_H
#define CTM_PROCESS_ANONYMOUS_H

#include <linux/fs.h>
#include <linux/magic.h>
#include <linux/random.h>

/* Is @inode an unnamed pipe, or on the kernel's own tmpfs? */
static inline bool ctm_is_anonymous(const struct inode *inode)
{
	const struct super_block *sb = inode->i_sb;

	return sb->s_magic == PIPEFS_MAGIC ||
	       (sb->s_magic == TMPFS_MAGIC && sb->s_flags & SB_NOUSER);
}

/* Give a new anonymous @inode the number @had if that is of a job, and otherwise a random one. */
static inline void ctm_number_anonymous(struct inode *inode, u64 had)
{
	if (ctm_is_anonymous(inode))
		inode->i_ino = had >> 31 == 1 ? had : get_random_u32() | BIT(31);
}

#endif /* CTM_PROCESS_ANONYMOUS_H */
