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

/* Such a directory follows a cursor while it is open, but lseek(2) counts its entries again. */
loff_t ctm_dir_position(const struct file *f)
{
	struct dentry *dir = f->f_path.dentry, *child;
	loff_t pos = 2;		/* behind "." and ".." */

	if (f->f_op->iterate_shared != dcache_readdir || f->f_pos <= pos)
		return f->f_pos;
	spin_lock(&dir->d_lock);
	ctm_for_each_child(child, dir) {
		if (child == f->private_data)
			break;
		pos += simple_positive(child);
	}
	spin_unlock(&dir->d_lock);
	return pos;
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
	if (left == -ENOMEM || left == -EINTR || (left > 0 && !t->checkpoint && !t->fork))
		strscpy(o->refused, "a directory that it has read in part (try again)",
			sizeof(o->refused));
}
