// SPDX-License-Identifier: GPL-2.0
/*
 * Detects changed mounts (see mounts.h), and records where a checkpoint's files are.
 *
 * p->mounts has a hash of the capsule's mountinfo in its lower half. The upper half identifies the
 * keeper, because each migration or restart makes a new capsule. A process whose mount has failed,
 * or has been unmounted again, can therefore move.
 */
#include <linux/exportfs.h>
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/fs_struct.h>
#include <linux/jhash.h>
#include <linux/nsproxy.h>
#include <linux/pid_namespace.h>
#include <linux/sched/task.h>

#include "compat/compat.h"
#include "core/fs_magic.h"
#include "dump/internal.h"
#include "dump/mounts.h"
#include "process/origin.h"
#include "process/route.h"
#include "remote/homefs.h"

static u32 id_of(const struct task_struct *keeper)
{
	return keeper->start_time | 1;
}

/* Return the hash, or -errno. */
static s64 hash_mounts(struct task_struct *keeper)
{
	struct file *f = ctm_open_proc(keeper, "proc/1/mountinfo");
	char piece[256];
	loff_t pos = 0;
	u32 hash = 0;
	ssize_t n;

	if (IS_ERR(f))
		return PTR_ERR(f);
	while ((n = kernel_read(f, piece, sizeof(piece), &pos)) > 0)
		hash = jhash(piece, n, hash);
	fput(f);
	return n ?: hash;
}

bool ctm_mounts_unnoted(const struct ctm_process *p)
{
	struct task_struct *keeper = ctm_keeper_rcu(current);
	struct nsproxy ns;

	return upper_32_bits(READ_ONCE(p->mounts)) != id_of(keeper) && ctm_ns_of(keeper, &ns) &&
	       ns.mnt_ns == current->nsproxy->mnt_ns;
}

int ctm_mounts_note(struct ctm_process *p)
{
	u64 old = READ_ONCE(p->mounts);
	struct task_struct *keeper;
	s64 hash;

	rcu_read_lock();
	keeper = get_task_struct(ctm_keeper_rcu(current));
	rcu_read_unlock();
	hash = hash_mounts(keeper);
	/* Another member may have been faster, and may have mounted something since. */
	if (hash >= 0 && upper_32_bits(old) != id_of(keeper))
		cmpxchg(&p->mounts, old, (u64)id_of(keeper) << 32 | hash);
	put_task_struct(keeper);
	return min(hash, 0ll);
}

bool ctm_mounts_changed(const struct ctm_process *p, struct task_struct *keeper)
{
	u64 noted = READ_ONCE(p->mounts);

	return upper_32_bits(noted) == id_of(keeper) && hash_mounts(keeper) != lower_32_bits(noted);
}

/* ---- MOUNT and HANDLE records ---- */

/* The roots of the mounts that have a record. They are only compared. */
struct recorded {
	const struct dentry *root[CTM_MOUNTS_MAX];
	unsigned int count;
};

/* A view is one mount. Its server marks the directories that are mount points at home. */
static struct dentry *get_mount_root(const struct path *path)
{
	bool in_view = ctm_fs_view(path->dentry->d_sb);
	struct dentry *d = dget(in_view ? path->dentry : path->mnt->mnt_root);

	while (d != path->mnt->mnt_root && !IS_ROOT(d) &&
	       !(d_is_dir(d) && READ_ONCE(d_inode(d)->i_blocks) & CTM_VIEW_MOUNTED)) {
		struct dentry *parent = dget_parent(d);

		dput(d);
		d = parent;
	}
	return d;
}

static bool is_new(struct recorded *seen, const struct dentry *root)
{
	unsigned int i;

	for (i = 0; i < seen->count; i++)
		if (seen->root[i] == root)
			return false;
	if (seen->count == CTM_MOUNTS_MAX)
		return false;
	seen->root[seen->count++] = root;
	return true;
}

/* The record in c->buf has @size bytes, and ends with @path. @name points into that. */
static int put_with_path(struct ctm_dump *c, u32 type, size_t size, char *path, const char *name)
{
	size_t len = strlen(name);

	memmove(path, name, len);
	return ctm_put_record(c, type, 0, size + len);
}

static int put_mount(struct ctm_dump *c, struct recorded *seen, const struct path *path)
{
	struct ctm_rec_mount *r = c->buf + sizeof(struct ctm_rec);
	const struct super_block *sb = path->dentry->d_sb;
	bool at_home = ctm_process_is_home(c->p) && !ctm_is_rehomed(c->p->gpid);
	struct path root = { .mnt = path->mnt };
	const char *name = NULL;

	if (!ctm_fs_holds_files(sb) || !(at_home || ctm_fs_shared(sb) || ctm_fs_view(sb)))
		return 0;
	root.dentry = get_mount_root(path);
	if (is_new(seen, root.dentry) && !d_unlinked(root.dentry))
		name = d_path(&root, r->path, CTM_PATH_MAX);
	r->shared_root = ctm_fs_shared(sb) ? d_inode(root.dentry)->i_ino : 0;
	dput(root.dentry);
	if (IS_ERR_OR_NULL(name) || !name[1])
		return 0;
	return put_with_path(c, CTM_REC_MOUNT, sizeof(*r), r->path, name);
}

static bool encode_handle(struct ctm_rec_handle *r, struct dentry *d)
{
	int words = CTM_HANDLE_BYTES / sizeof(u32);
	const u64 number = d_inode(d)->i_ino;

	memset(r, 0, sizeof(*r));
	r->modified = ctm_inode_mtime(d_inode(d)).tv_sec;
	if (ctm_magic_has_numbers(d->d_sb->s_magic)) {
		r->type = CTM_HANDLE_NUMBER;
		r->bytes = sizeof(number);
		memcpy(r->handle, &number, sizeof(number));
		return true;
	}
	if (!ctm_magic_has_handles(d->d_sb->s_magic) || !d->d_sb->s_export_op)
		return false;
	r->type = exportfs_encode_fh(d, (struct fid *)r->handle, &words, 0);
	r->bytes = words * sizeof(u32);
	return r->type > 0 && r->type != FILEID_INVALID;
}

/* The root of a mount cannot be renamed, and has the same handle on many disks. */
static int put_handle(struct ctm_dump *c, const struct path *path)
{
	struct ctm_rec_handle *r = c->buf + sizeof(struct ctm_rec);
	struct dentry *d = path->dentry;
	const char *name;

	if (!IS_ENABLED(CONFIG_FHANDLE) || c->increment || !ctm_process_is_home(c->p) ||
	    d == path->mnt->mnt_root || d_unlinked(d) || !encode_handle(r, d))
		return 0;
	name = d_path(path, r->path, CTM_PATH_MAX);
	return IS_ERR(name) ? 0 : put_with_path(c, CTM_REC_HANDLE, sizeof(*r), r->path, name);
}

/* After a boot, only the handle of a directory leads to a path. *@last is only compared. */
static int put_handles(struct ctm_dump *c, const struct path *path, const struct dentry **last)
{
	struct path parent = { .mnt = path->mnt };
	int err = put_handle(c, path);

	if (err || path->dentry == path->mnt->mnt_root)
		return err;
	parent.dentry = dget_parent(path->dentry);
	if (parent.dentry != *last)
		err = put_handle(c, &parent);
	*last = parent.dentry;
	dput(parent.dentry);
	return err;
}

static int put_cwd(struct ctm_dump *c, struct recorded *seen, struct task_struct *t)
{
	struct path pwd;
	int err;

	if (!ctm_cwd_of(t, &pwd))
		return 0;
	err = put_mount(c, seen, &pwd) ?: put_handle(c, &pwd);
	path_put(&pwd);
	return err;
}

/* The restore compares a file that is only read, or has a copy of it. */
static bool takes_results(const struct ctm_open *o)
{
	umode_t mode = file_inode(o->file)->i_mode;

	return (o->kind == CTM_FILE_PATH || o->kind == CTM_FILE_MAPPED) &&
	       (S_ISDIR(mode) || (S_ISREG(mode) && o->file->f_mode & FMODE_WRITE));
}

int ctm_dump_mounts(struct ctm_dump *c)
{
	struct ctm_dump_state *s = ctm_state(c);
	const struct dentry *parent = NULL;
	struct recorded seen = { };
	const struct ctm_open *o;
	struct ctm_tgroup *m;
	int err = 0;

	if (!c->checkpoint)
		return 0;
	ctm_each_tgroup(m, &s->tree)
		err = err ?: put_cwd(c, &seen, m->leader);
	for (o = s->files.o; !err && o < s->files.o + s->files.n; o++) {
		if (o->file && takes_results(o))
			err = put_mount(c, &seen, &o->file->f_path);
		if (!err && o->file &&
		    (o->kind == CTM_FILE_PATH || o->kind == CTM_FILE_MAPPED || o->named))
			err = put_handles(c, &o->file->f_path, &parent);
	}
	return err;
}
