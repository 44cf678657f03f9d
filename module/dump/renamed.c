// SPDX-License-Identifier: GPL-2.0
/*
 * Open files and working directories on NFS that another node has renamed.
 *
 * This node's client keeps the old name, or drops it at the next lookup, so that the file looks
 * removed. The dump needs the present name. The listing of the old directory has it, unless the
 * file has been moved to another one.
 */
#include <linux/cred.h>
#include <linux/file.h>
#include <linux/namei.h>

#include "compat/compat.h"
#include "compat/nfs.h"
#include "dump/internal.h"
#include "process/deadline.h"
#include "remote/file.h"
#include "remote/nfs.h"

#define SEARCH_TIME	(10 * HZ)	/* for all files of a process */
#define DEPTH_MAX	64

struct search {
	struct dir_context ctx;
	u64 ino;
	unsigned long until;
	bool moved;		/* the last call has passed an entry */
	char name[NAME_MAX + 1];
};

static bool compare_entry(struct dir_context *ctx, const char *name, int len, loff_t pos, u64 ino,
			  unsigned int type)
{
	struct search *s = container_of(ctx, struct search, ctx);

	if (ino == s->ino && len <= NAME_MAX) {
		memcpy(s->name, name, len);
		s->name[len] = 0;
	}
	s->moved = !s->name[0] && time_before(jiffies, s->until);
	return s->moved;
}

static bool find_entry(const struct path *dir, const struct inode *inode, struct search *s)
{
	struct file *f = dentry_open(dir, O_RDONLY | O_DIRECTORY | O_LARGEFILE, current_cred());

	if (IS_ERR(f))
		return false;
	s->ino = inode->i_ino;
	s->name[0] = 0;
	do
		s->moved = false;
	while (!ctm_dir_iterate(f, &s->ctx) && s->moved);
	fput(f);
	return s->name[0];
}

static int look_up(const struct path *dir, const char *name, struct path *found)
{
	struct ctm_alarm alarm;
	int err;

	ctm_alarm_set(&alarm);
	err = vfs_path_lookup(dir->dentry, dir->mnt, name, 0, found);
	ctm_alarm_clear(&alarm);
	return err;
}

/* A directory has only one dentry, which the lookup of its new name moves. A file gets a second. */
static void take_name(const struct path *dir, struct dentry *d, const char *name)
{
	struct inode *parent = d_inode(dir->dentry);
	struct path found;

	if (look_up(dir, name, &found))
		return;
	if (d_is_reg(d) && d_inode(found.dentry) == d_inode(d) && ctm_dir_lock(parent, false)) {
		/* Another holder of the second dentry would see its file as removed. */
		if (d_unhashed(d) && d->d_parent == dir->dentry && !d_unhashed(found.dentry) &&
		    found.dentry->d_parent == dir->dentry && d_count(found.dentry) == 1)
			d_move(d, found.dentry);
		inode_unlock(parent);
	}
	path_put(&found);
}

/* The lookup drops a name that no longer leads to @d. */
static void verify_name(const struct path *dir, struct dentry *d, struct search *s)
{
	struct path found;

	spin_lock(&d->d_lock);
	strscpy(s->name, d->d_name.name, sizeof(s->name));
	spin_unlock(&d->d_lock);
	ctm_nfs_expire_directory(d_inode(dir->dentry));
	if (!look_up(dir, s->name, &found))
		path_put(&found);
}

static bool may_exist(struct dentry *d)
{
	return d_inode(d)->i_nlink && !NFS_STALE(d_inode(d)) &&
	       !(d->d_flags & DCACHE_NFSFS_RENAMED);
}

/* Only the server's answer tells for a directory, whose inode is never marked as stale. */
static bool is_gone(struct vfsmount *mnt, struct dentry *d)
{
	const struct path path = { .mnt = mnt, .dentry = d };
	struct ctm_alarm alarm;
	struct kstat st;
	int err;

	ctm_alarm_set(&alarm);
	err = vfs_getattr(&path, &st, STATX_NLINK, AT_STATX_FORCE_SYNC);
	ctm_alarm_clear(&alarm);
	return err == -ESTALE || err == -ENOENT || !may_exist(d);
}

/* Return false if @d is a directory that may exist under a name that is not known. */
static bool follow_one(const struct path *dir, struct dentry *d, bool verify, struct search *s)
{
	if (!may_exist(d))
		return true;
	if (verify && !d_unhashed(d) && time_before(jiffies, s->until))
		verify_name(dir, d, s);
	if (d_unhashed(d) && time_before(jiffies, s->until)) {
		if (is_gone(dir->mnt, d))
			return true;
		if (find_entry(dir, d_inode(d), s))
			take_name(dir, d, s->name);
	}
	return !d_unhashed(d) || !d_is_dir(d);
}

static bool lacks_a_name(const struct path *path)
{
	const struct dentry *d = path->dentry;
	bool lacks = false;

	rcu_read_lock();
	for (int depth = 0; !lacks && depth < DEPTH_MAX && d != path->mnt->mnt_root; depth++) {
		lacks = d_unlinked(d);
		d = READ_ONCE(d->d_parent);
	}
	rcu_read_unlock();
	return lacks;
}

bool ctm_follow_rename(const struct path *path, struct task_struct *t, bool verify,
		       unsigned long *until)
{
	struct search s = { .ctx.actor = compare_entry };
	struct path dir = { .mnt = path->mnt };
	const struct cred *cred, *own;
	bool known = true;
	struct dentry *d;

	if (path->dentry->d_sb->s_magic != NFS_SUPER_MAGIC || !(verify || lacks_a_name(path)))
		return true;
	*until = *until ?: (jiffies + SEARCH_TIME) | 1;
	s.until = *until;
	cred = get_task_cred(t);	/* the server may not trust root */
	own = override_creds(cred);
	d = dget(path->dentry);
	for (int depth = 0; depth < DEPTH_MAX && d != path->mnt->mnt_root && !IS_ROOT(d); depth++) {
		dir.dentry = dget_parent(d);
		known &= follow_one(&dir, d, verify, &s);
		dput(d);
		d = dir.dentry;
	}
	dput(d);
	revert_creds(own);
	put_cred(cred);
	return known;
}
