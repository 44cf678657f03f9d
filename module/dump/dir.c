// SPDX-License-Identifier: GPL-2.0
/*
 * dir.c - how far a directory has been read
 *
 * Its position is a number that only the file system understands which gave it. Where nodes have
 * file systems of their own, the directory at the same path is another one, or stored in another order: there
 * the beginning and the end alone mean the same.
 */
#include <linux/fs.h>

#include "compat/compat.h"
#include "dump/internal.h"

struct rest {
	struct dir_context ctx;
	bool any;
};

static bool see(struct dir_context *ctx, const char *name, int len, loff_t pos, u64 ino, unsigned int type)
{
	container_of(ctx, struct rest, ctx)->any = true;
	return false;
}

/*
 * Is anything left to be read?  It is as when getdents(2) has no room for the next entry, which the
 * process will get then.  Return: 0, 1, -errno
 */
static int rest_of(struct file *f)
{
	struct rest rest = { .ctx.actor = see };
	int err;

	mutex_lock(&f->f_pos_lock);
	err = iterate_dir(f, &rest.ctx);
	mutex_unlock(&f->f_pos_lock);
	return err ?: rest.any;
}

void ctm_dir_classify(struct ctm_files *t, struct ctm_open *o)
{
	int left;

	if (!t->frozen)	/* in a moment it will have read more */
		return;
	if (o->refused[0] || o->home_path || !o->file->f_pos || !ctm_fs_local(file_inode(o->file)->i_sb))
		return;
	left = rest_of(o->file);
	o->at_end = !left;
	if (left > 0 && !t->checkpoint && !t->fork)
		strscpy(o->refused, "a directory that it has read in part (try again)", sizeof(o->refused));
}
