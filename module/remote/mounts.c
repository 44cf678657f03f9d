// SPDX-License-Identifier: GPL-2.0
/*
 * Files that stay at home while the capsule in which they were opened ends.
 *
 * An open file refers to a mount of that capsule's mount namespace. Without the namespace, the
 * mount would be detached and the file would lose its path. The home node therefore keeps each such
 * namespace for as long as the process has a file in it.
 */
#include <linux/cred.h>
#include <linux/file.h>
#include <linux/mount.h>
#include <linux/namei.h>
#include <linux/pid_namespace.h>
#include <linux/slab.h>

#include "base/fs_kind.h"
#include "compat/compat.h"
#include "core/image.h"
#include "process/deadline.h"
#include "process/origin.h"
#include "remote/file_internal.h"
#include "remote/homefs.h"
#include "remote/sock.h"

/* An entry in ctm_rfiles.mounts, which rf->send protects. */
struct kept_mounts {
	struct list_head link;
	struct path root;
	struct file *ns;
};

/* A checkpoint needs the full path of a unix socket that has a relative name. */
static const struct path *path_of(struct file *f)
{
	struct sock *sk = ctm_rfile_handle(f) ? NULL : ctm_sock_of(f);
	const struct unix_address *a = sk && sk->sk_family == AF_UNIX ? ctm_unix_address(sk) : NULL;

	return a && a->name->sun_path[0] != '/' && unix_sk(sk)->path.dentry ? &unix_sk(sk)->path :
									      &f->f_path;
}

static bool has_file_below(struct ctm_rfiles *rf, const struct path *root)
{
	struct ctm_hfile *hf;
	bool ret = false;

	spin_lock(&rf->lock);
	list_for_each_entry(hf, &rf->files, link) {
		ret = path_is_under(path_of(hf->file), root);
		if (ret)
			break;
	}
	spin_unlock(&rf->lock);
	return ret;
}

static void free_mounts(struct kept_mounts *m)
{
	list_del(&m->link);
	fput(m->ns);
	path_put(&m->root);
	kfree(m);
}

static int add_mounts(struct ctm_rfiles *rf, struct task_struct *t, const struct path *root)
{
	struct kept_mounts *m = kmalloc(sizeof(*m), GFP_KERNEL_ACCOUNT);
	struct file *ns;
	char name[32];

	if (!m)
		return -ENOMEM;
	rcu_read_lock();
	snprintf(name, sizeof(name), "/proc/%d/ns/mnt", task_pid_nr_ns(t, task_active_pid_ns(t)));
	rcu_read_unlock();
	ns = file_open_root(root, name, O_RDONLY, 0);
	if (IS_ERR(ns)) {
		kfree(m);
		return PTR_ERR(ns);
	}
	m->ns = ns;
	m->root = *root;
	path_get(root);
	list_add(&m->link, &rf->mounts);
	return 0;
}

int ctm_rfiles_keep_mounts(struct ctm_process *p, struct task_struct *leader)
{
	/* Pairs with the cmpxchg() in ctm_rfiles_of(). */
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);
	struct kept_mounts *m, *next;
	struct path root;
	int err = 0;

	if (!rf || !ctm_root_of(leader, &root))
		return 0;
	mutex_lock(&rf->send);
	list_for_each_entry_safe(m, next, &rf->mounts, link)
		if (path_equal(&m->root, &root) || !has_file_below(rf, &m->root))
			free_mounts(m);
	if (has_file_below(rf, &root))
		err = add_mounts(rf, leader, &root);
	mutex_unlock(&rf->send);
	path_put(&root);
	return err;
}

void ctm_home_drop_mounts(struct ctm_rfiles *rf)
{
	mutex_lock(&rf->send);
	while (!list_empty(&rf->mounts))
		free_mounts(list_first_entry(&rf->mounts, struct kept_mounts, link));
	mutex_unlock(&rf->send);
}

/* Find the current task's mount of the file system, by the path of the file or its directory. */
static int find_own_mount(const struct path *path, struct path *found)
{
	char *buf = kmalloc(PATH_MAX, GFP_KERNEL), *name;
	int err;

	if (!buf)
		return -ENOMEM;
	name = d_path(path, buf, PATH_MAX);
	if (IS_ERR(name) || name[0] != '/') {
		err = -ENOENT;
	} else {
		if (d_unlinked(path->dentry))
			strrchr(name, '/')[1] = 0;
		err = kern_path(name, 0, found);
	}
	kfree(buf);
	return err;
}

/* A user can lead the path to another mount of the file system, which shows or allows more. */
static bool is_twin(const struct vfsmount *new, const struct vfsmount *old)
{
	return new->mnt_root == old->mnt_root &&
	       !(READ_ONCE(old->mnt_flags) & ~READ_ONCE(new->mnt_flags) &
		 (MNT_READONLY | MNT_NOEXEC | MNT_NOSUID | MNT_NODEV | MNT_NOSYMFOLLOW));
}

/* On tmpfs before Linux 6.6, a seek would count the entries again, and some may be gone. */
static void copy_place(struct file *new, const struct file *old)
{
	struct dentry *dir = new->f_path.dentry;

	if (new->f_op != old->f_op || new->f_op->iterate_shared != dcache_readdir)
		return;
	spin_lock(&dir->d_lock);
	ctm_copy_cursor(new->private_data, old->private_data);
	spin_unlock(&dir->d_lock);
	new->f_pos = old->f_pos;
}

struct dir_probe {
	struct dir_context ctx;
	u64 name;	/* a hash that is not 0 */
};

static bool note_entry(struct dir_context *ctx, const char *name, int len, loff_t pos, u64 ino,
		       unsigned int type)
{
	container_of(ctx, struct dir_probe, ctx)->name = ctm_name_hash(name, len);
	return false;
}

/*
 * SMB, overlayfs and many FUSE servers count entries, of a list that they make for each open file.
 * An overlay may also pass the position to a file of its own, so only a seek can set it.
 */
static bool has_same_place(struct file *new, struct file *old)
{
	struct dir_probe was = { .ctx.actor = note_entry }, is = was;
	bool lists = S_ISDIR(file_inode(old)->i_mode) && old->f_pos && !(new->f_mode & FMODE_PATH);
	int kind = lists ? ctm_homefs_kind(old) : 0;

	if (kind != CTM_HOMEFS_FUSE && !(lists && ctm_overlay_counts(old)))
		return !kind;		/* a look ahead would make SMB start a new list */
	return !ctm_dir_iterate(old, &was.ctx) &&
	       vfs_llseek(new, old->f_pos, SEEK_SET) == old->f_pos &&
	       !ctm_dir_iterate(new, &is.ctx) && was.name == is.name;
}

struct file *ctm_home_remount(struct file *f, unsigned int flags)
{
	struct path own, path = { .dentry = f->f_path.dentry };
	const struct path top = { .mnt = f->f_path.mnt, .dentry = f->f_path.mnt->mnt_root };
	struct file *new = NULL;
	int err = find_own_mount(&f->f_path, &own);

	if (!err && !is_twin(own.mnt, top.mnt)) {
		path_put(&own);
		err = -EXDEV;
	}
	if (err)		/* a directory may have been closed, or covered by a mount */
		err = find_own_mount(&top, &own);
	if (err)
		return get_file(f);
	path.mnt = own.mnt;
	if (is_twin(own.mnt, f->f_path.mnt) && is_subdir(path.dentry, own.mnt->mnt_root))
		new = dentry_open(&path, flags, f->f_cred);
	path_put(&own);
	if (IS_ERR_OR_NULL(new))
		return get_file(f);
	if (!has_same_place(new, f)) {
		fput(new);
		return get_file(f);
	}
	copy_place(new, f);
	return new;
}

/*
 * With a mount of another namespace, getcwd(2) fails in a directory, and linkat(2) for an O_TMPFILE
 * file. But locks belong to the open file, and ctm_hlock_pass_on() moves only those of flock(2).
 */
bool ctm_home_needs_remount(struct file *f)
{
	struct inode *inode = file_inode(f);
	struct file_lock_context *ctx = locks_inode_context(inode);

	if (ctx && !list_empty_careful(&ctx->flc_posix))
		return false;
	/* Another program that has this open file holds its lock too. */
	if (ctm_file_has_lock(f) && (f->f_op->flock || file_count(f) > 1))
		return false;
	if (!S_ISDIR(inode->i_mode))
		return inode_state_read_once(inode) & I_LINKABLE;
	return !d_unlinked(f->f_path.dentry);
}

int ctm_dir_iterate(struct file *f, struct dir_context *ctx)
{
	struct ctm_alarm alarm;
	int err;

	if (!ctm_dir_lock(file_inode(f), true))
		return -EBUSY;
	inode_unlock_shared(file_inode(f));
	if (!ctm_mutex_lock(&f->f_pos_lock, MSEC_PER_SEC))
		return -EBUSY;	/* another process is reading it */
	ctm_alarm_set(&alarm);	/* the directory may have been locked since */
	err = iterate_dir(f, ctx);
	ctm_alarm_clear(&alarm);
	mutex_unlock(&f->f_pos_lock);
	return err;
}

int ctm_dir_unread(struct file *f)
{
	struct dir_probe rest = { .ctx.actor = note_entry };
	int err = ctm_dir_iterate(f, &rest.ctx);

	return err == -EBUSY ? 1 : err ?: !!rest.name;
}
