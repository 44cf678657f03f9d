// SPDX-License-Identifier: GPL-2.0
/*
 * The read position of an open directory.
 *
 * The position is a cookie that only the issuing file system understands. If each node has its own
 * file system, the same path names a different directory on the destination, or one that is stored
 * in a different order. Only the start and the end have the same meaning there.
 */
#include <linux/fs.h>

#include "compat/compat.h"
#include "dump/internal.h"
#include "remote/file.h"

bool ctm_dir_at_end(struct file *f)
{
	return f->f_pos && ctm_fs_local(file_inode(f)->i_sb) && !ctm_dir_unread(f);
}

void ctm_dir_classify(struct ctm_files *t, struct ctm_open *o)
{
	int left;

	if (!t->frozen)	/* a running process may still read to the end */
		return;
	if (o->refused[0] || o->home_path || !o->file->f_pos ||
	    !ctm_fs_local(file_inode(o->file)->i_sb))
		return;
	left = ctm_dir_unread(o->file);
	o->at_end = !left;
	if (left > 0 && !t->checkpoint && !t->fork)
		strscpy(o->refused, "a directory that it has read in part (try again)",
			sizeof(o->refused));
}
