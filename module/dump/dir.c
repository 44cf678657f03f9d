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

struct dir_probe {
	struct dir_context ctx;
	bool any;
};

static bool note_entry(struct dir_context *ctx, const char *name, int len, loff_t pos, u64 ino,
		       unsigned int type)
{
	container_of(ctx, struct dir_probe, ctx)->any = true;
	return false;
}

/*
 * Returns 1 if entries remain to be read, 0 if not, or -errno. This acts like a getdents(2) whose
 * buffer is too small for the next entry, so the process still gets that entry later.
 */
static int has_unread_entries(struct file *f)
{
	struct dir_probe rest = { .ctx.actor = note_entry };
	int err;

	mutex_lock(&f->f_pos_lock);
	err = iterate_dir(f, &rest.ctx);
	mutex_unlock(&f->f_pos_lock);
	return err ?: rest.any;
}

void ctm_dir_classify(struct ctm_files *t, struct ctm_open *o)
{
	int left;

	if (!t->frozen)	/* a running process may still read to the end */
		return;
	if (o->refused[0] || o->home_path || !o->file->f_pos ||
	    !ctm_fs_local(file_inode(o->file)->i_sb))
		return;
	left = has_unread_entries(o->file);
	o->at_end = !left;
	if (left > 0 && !t->checkpoint && !t->fork)
		strscpy(o->refused, "a directory that it has read in part (try again)",
			sizeof(o->refused));
}
