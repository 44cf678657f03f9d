/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The files that a process has got as its standard streams.
 *
 * A restore replaces these by the streams of its own caller. A shell keeps them under other
 * descriptors during a redirection, so the number of a descriptor does not tell which they are.
 */
#ifndef CTM_STREAMS_H
#define CTM_STREAMS_H

#include <linux/fs.h>

/**
 * struct ctm_std_stream - identifies a standard stream; set before the process runs on this node
 * @file: at home: the open file; only compared
 * @ino: its inode number
 * @dev: the device of that
 * @handle: on a remote host: the handles of the first remote files that stand for it, or 0
 */
struct ctm_std_stream {
	const struct file *file;
	u64 ino;
	dev_t dev;
	u64 handle[4];
};

static inline struct ctm_std_stream ctm_std_stream_of(const struct file *f)
{
	return (struct ctm_std_stream){ f, file_inode(f)->i_ino, file_inode(f)->i_sb->s_dev };
}

/* A pipe that is opened again, as through /dev/stdin, is the same stream. */
static inline bool ctm_std_stream_is(const struct ctm_std_stream *s, const struct file *f)
{
	const struct inode *inode = file_inode(f);

	return s->file && (s->file == f || S_ISFIFO(inode->i_mode)) && s->ino == inode->i_ino &&
	       s->dev == inode->i_sb->s_dev;
}

/* Return the entry of @s->handle that has @handle, or NULL. */
static inline u64 *ctm_std_stream_find(struct ctm_std_stream *s, u64 handle)
{
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(s->handle); i++)
		if (s->handle[i] == handle)
			return &s->handle[i];
	return NULL;
}

#endif /* CTM_STREAMS_H */
