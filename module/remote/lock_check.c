// SPDX-License-Identifier: GPL-2.0
/*
 * The check at load of what the module assumes about POSIX locks.
 *
 * The locks of a process that leaves or returns change their owner in place. That works only if the
 * kernel records the owner nowhere else, and keeps the locks of one owner together in the list.
 */
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/shmem_fs.h>

#include "compat/compat.h"
#include "remote/lock_check.h"

/* The kernel only compares owners, so any three addresses will do. */
static char before, after, rival;

static int set_lock(struct file *f, void *owner, int type, loff_t start, loff_t end)
{
	struct file_lock_core *l;
	struct file_lock fl;

	locks_init_lock(&fl);
	l = ctm_lock_core(&fl);
	l->flc_type = type;
	l->flc_flags = FL_POSIX;
	l->flc_owner = owner;
	l->flc_file = f;
	fl.fl_start = start;
	fl.fl_end = end;
	return vfs_lock_file(f, F_SETLK, &fl, NULL);
}

/* Return the number of locks that have changed their owner, or 0 if they were not adjacent. */
static unsigned int change_owner(struct file_lock_context *ctx)
{
	unsigned int changed = 0, runs = 0;
	struct file_lock_core *l;
	void *last = NULL;

	spin_lock(&ctx->flc_lock);
	list_for_each_entry(l, &ctx->flc_posix, flc_list) {
		if (l->flc_owner == &before) {
			l->flc_owner = &after;
			changed++;
			runs += last != &after;
		}
		last = l->flc_owner;
	}
	spin_unlock(&ctx->flc_lock);
	return runs == 1 ? changed : 0;
}

/* The old owner must now conflict with the locks, and the new one must be able to release them. */
static bool owner_changes(struct file *f)
{
	return change_owner(locks_inode_context(file_inode(f))) == 2 &&
	       set_lock(f, &before, F_WRLCK, 0, 0) == -EAGAIN &&
	       !set_lock(f, &after, F_UNLCK, 0, OFFSET_MAX) &&
	       list_is_singular(&locks_inode_context(file_inode(f))->flc_posix);
}

int ctm_locks_selftest(void)
{
	struct file *f = shmem_file_setup("continuum-locks", 0, CTM_SHMEM_NORESERVE);
	int err;

	if (IS_ERR(f))
		return PTR_ERR(f);
	err = set_lock(f, &before, F_WRLCK, 0, 0) ?: set_lock(f, &rival, F_WRLCK, 2, 2) ?:
	      set_lock(f, &before, F_WRLCK, 4, 4);
	if (!err && !owner_changes(f)) {
		pr_err("continuum: unsupported kernel: it keeps POSIX locks in another way, so they cannot migrate\n");
		err = -EOPNOTSUPP;
	}
	set_lock(f, &before, F_UNLCK, 0, OFFSET_MAX);
	set_lock(f, &after, F_UNLCK, 0, OFFSET_MAX);
	set_lock(f, &rival, F_UNLCK, 0, OFFSET_MAX);
	fput(f);
	return err;
}
