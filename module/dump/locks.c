// SPDX-License-Identifier: GPL-2.0
/*
 * File locks held by the members of a capsule.
 *
 * The lock lists belong to the inode and are protected by flc_lock. A locked file normally stays on
 * the home node, which keeps holding the locks (see remote/homefs_lock.c). For a checkpoint, and
 * for a file that only members can reach, the locks are written to the image and acquired again at
 * restore.
 */
#include <linux/fdtable.h>
#include <linux/fs.h>
#include <linux/slab.h>

#include "base/strerror.h"
#include "compat/compat.h"
#include "dump/internal.h"
#include "net/transport.h"
#include "remote/file.h"
#include "remote/fuse_locks.h"

#define CALL_MS		2000
#define LOCKS_MAX	4096u		/* per descriptor */

static bool has_lock_of(struct list_head *list, const void *owner)
{
	struct file_lock_core *l;

	list_for_each_entry(l, list, flc_list)
		if (owner && l->flc_owner == owner)
			return true;
	return false;
}

/* The owner of a POSIX lock is a descriptor table. The pointer is only compared. */
static bool owned_by_member(struct list_head *list, const struct ctm_tgroups *tree)
{
	const void *last = NULL;
	struct file_lock_core *l;
	struct ctm_tgroup *m;

	list_for_each_entry(l, list, flc_list) {
		if (l->flc_owner == last || l->flc_flags & FL_OFDLCK)
			continue;
		last = l->flc_owner;
		ctm_each_tgroup(m, tree)
			if (READ_ONCE(m->leader->files) == last)
				return true;
	}
	return false;
}

static unsigned int held_by_fuse(struct file *f, const struct ctm_tgroups *tree, bool fork)
{
	unsigned int held = (ctm_fuse_flock(f) ? CTM_HELD_FLOCK : 0) |
			    (ctm_fuse_has_range(f, f) ? CTM_HELD_FILE : 0);
	struct ctm_tgroup *m;

	if (fork || !ctm_fuse_has_lock(f))
		return held;
	ctm_each_tgroup(m, tree)
		if (ctm_fuse_has_range(f, READ_ONCE(m->leader->files)))
			return held | CTM_HELD_POSIX;
	return held;
}

unsigned int ctm_file_locked(struct file *f, const struct ctm_tgroups *tree, bool fork)
{
	struct file_lock_context *ctx = locks_inode_context(file_inode(f));
	unsigned int held = held_by_fuse(f, tree, fork);

	if (!ctx)
		return held;
	spin_lock(&ctx->flc_lock);
	if (!fork && owned_by_member(&ctx->flc_posix, tree))
		held |= CTM_HELD_POSIX;		/* a child does not inherit these */
	if (has_lock_of(&ctx->flc_posix, f))
		held |= CTM_HELD_FILE;
	if (has_lock_of(&ctx->flc_flock, f))
		held |= CTM_HELD_FLOCK;
	if (has_lock_of(&ctx->flc_lease, f))
		held |= CTM_HELD_LEASE;
	spin_unlock(&ctx->flc_lock);
	return held;
}

unsigned int ctm_file_flock(struct file *f)
{
	struct file_lock_context *ctx = locks_inode_context(file_inode(f));
	struct file_lock_core *l;
	unsigned int how = ctm_fuse_flock(f);

	if (!ctx)
		return how;
	spin_lock(&ctx->flc_lock);
	list_for_each_entry(l, &ctx->flc_flock, flc_list)
		if (l->flc_owner == f)
			how = l->flc_type == F_WRLCK ? LOCK_EX : LOCK_SH;
	spin_unlock(&ctx->flc_lock);
	return how;
}

/* Return 1, 0 or -errno. */
static int holds_posix(struct ctm_files *t, const void *owner)
{
	struct file_lock_context *ctx;
	unsigned int i;
	int ret = 0;

	for (i = 0; !ret && i < t->n; i++) {
		ctx = t->o[i].locked ? locks_inode_context(file_inode(t->o[i].file)) : NULL;
		if (!ctx)
			continue;
		spin_lock(&ctx->flc_lock);
		ret = has_lock_of(&ctx->flc_posix, owner);
		spin_unlock(&ctx->flc_lock);
		ret = ctm_files_go_on(t) ?: ret;
	}
	return ret;
}

int ctm_put_lockers(struct ctm_dump *c, struct ctm_files *t)
{
	struct ctm_tgroup *m;
	int err = 0;

	if (t->fork || t->checkpoint || !t->at_home)
		return 0;
	ctm_rfile_locker(c->p, 0, NULL);	/* clear what an aborted attempt left */
	ctm_files_start_clock(t);
	ctm_each_tgroup(m, t->tree) {
		struct pid *tgid;

		cond_resched();
		err = err ?: holds_posix(t, READ_ONCE(m->leader->files));
		if (err <= 0)
			continue;
		tgid = get_task_pid(m->leader, PIDTYPE_TGID);
		err = tgid ? ctm_rfile_locker(c->p, m->e.pid, tgid) : -ESRCH;
		put_pid(tgid);
	}
	return err;
}

/* ---- locks that are acquired again at restore ---- */

/* The locks on @file. @n keeps counting past LOCKS_MAX. */
struct held_locks {
	const struct file *file;
	unsigned int n;
	struct ctm_rec_lock lock[LOCKS_MAX];
};

static void collect_locks(struct held_locks *to, struct list_head *list, const void *owner)
{
	struct file_lock_core *l;

	list_for_each_entry(l, list, flc_list)
		if (l->flc_owner == owner && l->flc_file == to->file && to->n++ < LOCKS_MAX)
			to->lock[to->n - 1] = ctm_lock_record(l, 0);
}

/* The locks of the open file itself are collected only for its @first descriptor. */
static int collect_here(struct held_locks *all, const struct ctm_fdent *e, bool first)
{
	struct file_lock_context *ctx = locks_inode_context(file_inode(all->file));
	int own = ctm_fuse_locks_list(all->file, e->of->files, all->lock);
	int common = first && own >= 0 ?
		     ctm_fuse_locks_list(all->file, all->file, all->lock + own) : 0;

	if (own < 0 || common < 0)
		return -EOPNOTSUPP;
	all->n = own + common;
	if (!ctx)
		return 0;
	spin_lock(&ctx->flc_lock);
	collect_locks(all, &ctx->flc_posix, e->of->files);
	if (first) {
		collect_locks(all, &ctx->flc_posix, all->file);
		collect_locks(all, &ctx->flc_flock, all->file);
	}
	spin_unlock(&ctx->flc_lock);
	return 0;
}

static int collect_at_home(struct held_locks *all, const struct ctm_fdent *e, bool first,
			   struct ctm_locks_call call)
{
	size_t len = CTM_RPC_MAX, i;
	int err = ctm_rpc(ctm_home_of(call.gpid), CTM_RPC_LOCKS, &call, sizeof(call), all->lock,
			  &len, CALL_MS);

	BUILD_BUG_ON(sizeof(all->lock) < CTM_RPC_MAX);
	for (i = 0; !err && i < len / sizeof(all->lock[0]); i++)
		if (all->lock[i].fd ? all->lock[i].fd == e->of->e.pid : first)
			all->lock[all->n++] = all->lock[i];
	return err;
}

int ctm_put_locks(struct ctm_dump *c, const struct ctm_open *o, const struct ctm_fdent *e)
{
	struct held_locks *all = kvmalloc(sizeof(*all), GFP_KERNEL);
	bool first = o->holder == e->of && o->fd == e->fd;
	unsigned int i;
	int err = 0;

	if (!all)
		return -ENOMEM;
	all->file = o->file;
	all->n = 0;
	if (o->home_locks)
		err = collect_at_home(all, e, first,
				      (struct ctm_locks_call){ c->p->gpid, o->home_locks });
	else
		err = collect_here(all, e, first);
	if (err == -EOPNOTSUPP)
		ctm_fail(c, err, "fd %d: has held more than %u file locks on a FUSE file system",
			 e->fd, CTM_FUSE_RANGES);
	else if (err)
		ctm_fail(c, err, "fd %d: its home cannot list its locks: %s", e->fd,
			 ctm_error_string(err));
	if (all->n > LOCKS_MAX)
		err = ctm_fail(c, -EOPNOTSUPP, "fd %d: holds more than %u file locks", e->fd,
			       LOCKS_MAX);
	for (i = 0; !err && i < all->n; i++) {
		all->lock[i].fd = e->fd;
		err = ctm_put(c, CTM_REC_LOCK, &all->lock[i], sizeof(all->lock[i]));
	}
	kvfree(all);
	return err;
}
