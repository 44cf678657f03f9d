// SPDX-License-Identifier: GPL-2.0
/*
 * Unlinks the names of a process's FIFOs and unix sockets: on the source after a migration, and on
 * the destination after a failed one.
 */
#include <linux/cred.h>
#include <linux/dcache.h>
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/mount.h>
#include <linux/slab.h>

#include "compat/compat.h"
#include "dump/bound_names.h"
#include "dump/internal.h"
#include "process/deadline.h"

/* A name, and the credentials with which it was created. */
struct created_name {
	struct list_head list;
	struct path path;
	const struct cred *by;
};

void ctm_bound_names_remove(const struct path *path, const struct cred *as)
{
	struct dentry *dentry = path->dentry, *parent;
	const struct cred *own;
	struct inode *dir;

	if (!ctm_fs_local(dentry->d_sb) || mnt_want_write(path->mnt))
		return;
	own = override_creds(as);
	parent = dget_parent(dentry);
	dir = d_inode(parent);
	dget(dentry);			/* else unlink would detach an open file's inode */
	if (ctm_dir_lock(dir, false)) {	/* otherwise the next restore takes the name over */
		lock_set_subclass(&dir->i_rwsem.dep_map, I_MUTEX_PARENT, _RET_IP_);
		if (dentry->d_parent == parent && !d_unhashed(dentry))
			vfs_unlink(ctm_mnt_idmap(path->mnt), dir, dentry, NULL);
		inode_unlock(dir);
	}
	dput(dentry);
	dput(parent);
	revert_creds(own);
	mnt_drop_write(path->mnt);
}

void ctm_bound_names_init(struct ctm_bound_names *r)
{
	*r = (struct ctm_bound_names){};
	spin_lock_init(&r->lock);
	INIT_LIST_HEAD(&r->made);
}

static void free_created_name(struct created_name *m)
{
	path_put(&m->path);
	put_cred(m->by);
	kfree(m);
}

/* The restorer may still be working through its records after the restore has been aborted. */
static int record_name(struct ctm_bound_names *r, const struct path *path)
{
	struct created_name *m = kmalloc(sizeof(*m), GFP_KERNEL_ACCOUNT);
	int err = 0;

	if (!m)
		return -ENOMEM;
	m->path = *path;
	path_get(&m->path);
	m->by = get_current_cred();
	spin_lock(&r->lock);
	if (r->settled) {
		err = -ECONNABORTED;
	} else if (r->count == CTM_FILES_MAX) {
		err = -EMFILE;
	} else {
		list_add(&m->list, &r->made);
		r->count++;
	}
	spin_unlock(&r->lock);
	if (err)
		free_created_name(m);
	return err;
}

int ctm_bound_names_add(struct ctm_bound_names *r, int fd)
{
	struct file *f = fget_raw(fd);
	int err = -EINVAL;

	if (!f)
		return -EBADF;
	if (S_ISFIFO(file_inode(f)->i_mode) || S_ISSOCK(file_inode(f)->i_mode)) {
		err = ctm_fs_local(f->f_path.dentry->d_sb) ? record_name(r, &f->f_path) : 0;
		if (err)
			ctm_bound_names_remove(&f->f_path, current_cred());
	}
	fput(f);
	return err;
}

void ctm_bound_names_settle(struct ctm_bound_names *r, bool keep)
{
	struct created_name *m, *next;
	LIST_HEAD(all);

	spin_lock(&r->lock);
	r->settled = true;
	list_splice_init(&r->made, &all);
	spin_unlock(&r->lock);
	list_for_each_entry_safe(m, next, &all, list) {
		if (!keep)
			ctm_bound_names_remove(&m->path, m->by);
		free_created_name(m);
	}
}
