// SPDX-License-Identifier: GPL-2.0
/*
 * Gives a file lock another owner, without releasing it in between.
 *
 * While a job is saved to disk, a guard process of continuumd holds its locks. The guard takes each
 * from the suspended job, and the restorer takes it from the guard. No system call can do that: a
 * waiting program would get the lock first.
 */
#include <linux/fdtable.h>
#include <linux/file.h>
#include <linux/fs.h>

#include "compat/compat.h"
#include "remote/file.h"
#include "remote/lock_take.h"

/* The present holder: the open file @from, or else the process @guard. */
struct holder {
	const struct file *from;
	pid_t guard;
};

static bool is_wanted(const struct file_lock_core *l, const struct ctm_take_lock *arg,
		      const struct holder *holder)
{
	struct ctm_rec_lock is = ctm_lock_record(l, 0);

	return (holder->from ? l->flc_file == holder->from : l->flc_pid == holder->guard) &&
	       is.write == arg->write && is.start == arg->start && is.len == arg->len;
}

/*
 * fs/locks.c expects the locks of one owner to be adjacent, sorted and disjoint. Return the entry
 * before which @lock belongs, or NULL if it overlaps a lock of @owner.
 */
static struct list_head *find_place(struct list_head *list, struct file_lock_core *lock,
				    const void *owner)
{
	struct list_head *place = list;
	struct file_lock_core *l;

	list_for_each_entry(l, list, flc_list) {
		if (l == lock || l->flc_owner != owner)
			continue;
		if (ctm_lock_of(l)->fl_start > ctm_lock_of(lock)->fl_end)
			return &l->flc_list;
		if (ctm_lock_of(l)->fl_end >= ctm_lock_of(lock)->fl_start)
			return NULL;
		place = l->flc_list.next;
	}
	return place;
}

static int move_lock(struct list_head *list, struct file *f, const struct ctm_take_lock *arg,
		     const struct holder *holder)
{
	void *owner = arg->kind == CTM_LOCK_POSIX ? (void *)current->files : f;
	struct file_lock_core *l;
	struct list_head *place;

	list_for_each_entry(l, list, flc_list) {
		if (!is_wanted(l, arg, holder))
			continue;
		place = find_place(list, l, owner);
		if (!place)
			return -EEXIST;
		if (place != &l->flc_list)
			list_move_tail(&l->flc_list, place);
		l->flc_flags &= ~FL_OFDLCK;
		l->flc_flags |= arg->kind == CTM_LOCK_OFD ? FL_OFDLCK : 0;
		l->flc_file = f;
		l->flc_pid = task_tgid_nr(current);
		/* Deadlock detection on another file reads the owner without flc_lock. */
		WRITE_ONCE(l->flc_owner, owner);
		return 0;
	}
	return -ENOENT;
}

static int take_from(const struct ctm_take_lock *arg, const struct holder *holder)
{
	struct file *f = fget(arg->fd);
	bool flock = arg->kind == CTM_LOCK_FLOCK;
	struct file_lock_context *ctx;
	int err = -ENOENT;

	if (!f)
		return -EBADF;
	ctx = locks_inode_context(file_inode(f));
	if (arg->kind > CTM_LOCK_FLOCK) {
		err = -EINVAL;
	} else if (flock ? f->f_op->flock : f->f_op->lock) {
		err = -EOPNOTSUPP;
	} else if (ctx) {
		/* A lock has no reference to its file, so a close must find the new owner. */
		spin_lock(&current->files->file_lock);
		spin_lock(&ctx->flc_lock);
		if (files_lookup_fd_locked(current->files, arg->fd) == f)
			err = move_lock(flock ? &ctx->flc_flock : &ctx->flc_posix, f, arg, holder);
		spin_unlock(&ctx->flc_lock);
		spin_unlock(&current->files->file_lock);
	}
	fput(f);
	return err;
}

int ctm_lock_take_from_file(const struct ctm_take_lock *arg)
{
	struct file *from = fget(arg->from_fd);
	int err;

	if (!from)
		return -EBADF;
	err = take_from(arg, &(struct holder){ .from = from });
	fput(from);
	return err;
}

int ctm_lock_take_from_guard(const struct ctm_take_lock *arg, pid_t guard)
{
	return guard ? take_from(arg, &(struct holder){ .guard = guard }) : -ENOENT;
}
