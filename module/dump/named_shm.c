// SPDX-License-Identifier: GPL-2.0
/*
 * Named shared memory (shm_open, sem_open) of a capsule that was started with "run --ipc".
 *
 * The keeper mounts a private tmpfs on /dev/shm for the members. Like System V objects, its files
 * migrate whether or not they are open. The rest of the dump treats such a file as a memfd with a
 * name, and the members' open files as further opens of it.
 *
 * A running member can add and remove names during the scan, so the scan is repeated once the
 * capsule is frozen.
 */
#include <linux/cred.h>
#include <linux/dcache.h>
#include <linux/fs.h>
#include <linux/fs_struct.h>
#include <linux/magic.h>
#include <linux/mm.h>
#include <linux/mount.h>
#include <linux/namei.h>
#include <linux/sched/task.h>

#include "compat/compat.h"
#include "dump/internal.h"

#define NAMES_MAX	1024u
#define NAMES_BYTES	(NAMES_MAX * 64)

/* Look up the capsule's private /dev/shm. Fails if it uses the node's, or if there is none. */
static int lookup_private_shm(struct ctm_process *p, struct task_struct *leader, struct path *dir)
{
	struct path root;
	int err;

	if (!(READ_ONCE(p->flags) & CTM_ADOPT_IPC))
		return -ENOENT;
	if (!ctm_root_of(leader, &root))
		return -ESRCH;
	err = vfs_path_lookup(root.dentry, root.mnt, "dev/shm", LOOKUP_FOLLOW | LOOKUP_DIRECTORY,
			      dir);
	path_put(&root);
	if (!err &&
	    (dir->dentry->d_sb->s_magic != TMPFS_MAGIC || dir->dentry != dir->mnt->mnt_root)) {
		path_put(dir);
		err = -ENOENT;
	}
	return err;
}

const struct super_block *ctm_own_shm(struct ctm_process *p, struct task_struct *leader)
{
	const struct super_block *sb;
	struct path dir;

	if (lookup_private_shm(p, leader, &dir))
		return NULL;
	sb = dir.dentry->d_sb;
	path_put(&dir);
	return sb;
}

/* Directory entries, stored in @buf as consecutive NUL-terminated strings. */
struct names {
	struct dir_context ctx;
	char *buf;
	unsigned int len, n;
	bool full;
};

static bool append_name(struct dir_context *ctx, const char *name, int len, loff_t pos, u64 ino,
			unsigned int type)
{
	struct names *to = container_of(ctx, struct names, ctx);

	if (name[0] == '.' && (len == 1 || (len == 2 && name[1] == '.')))
		return true;
	to->full = to->n == NAMES_MAX || len >= NAMES_BYTES - to->len;
	if (to->full)
		return false;
	memcpy(to->buf + to->len, name, len);
	to->buf[to->len + len] = 0;
	to->len += len + 1;
	to->n++;
	return true;
}

static int list_names(const struct path *dir, struct names *to)
{
	struct file *f = dentry_open(dir, O_RDONLY | O_DIRECTORY, current_cred());
	int err;

	if (IS_ERR(f))
		return PTR_ERR(f);
	err = iterate_dir(f, &to->ctx);
	fput(f);
	return err ?: to->full ? -EMFILE : 0;
}

void ctm_names_put(struct ctm_files *t)
{
	while (t->nnames)
		path_put(&t->name[--t->nnames]);
	kvfree(t->name);
	t->name = NULL;
}

static int find_names(struct ctm_files *t, const struct path *dir, const struct names *names)
{
	const char *at;
	int err = 0;

	if (!names->n)
		return 0;
	t->name = kvcalloc(names->n, sizeof(*t->name), GFP_KERNEL);
	if (!t->name)
		return -ENOMEM;
	for (at = names->buf; !err && at < names->buf + names->len; at += strlen(at) + 1) {
		err = vfs_path_lookup(dir->dentry, dir->mnt, at, 0, &t->name[t->nnames]);
		if (!err)
			t->nnames++;
		else if (err == -ENOENT)	/* unlinked since the scan */
			err = 0;
	}
	return err;
}

int ctm_names_get(struct ctm_files *t)
{
	struct names names = { .ctx.actor = append_name };
	struct path dir;
	int err;

	ctm_names_put(t);
	t->own_shm = NULL;
	if (lookup_private_shm(t->p, t->tree->m[0].leader, &dir))
		return 0;
	t->own_shm = dir.dentry->d_sb;
	names.buf = kvmalloc(NAMES_BYTES, GFP_KERNEL);
	err = names.buf ? list_names(&dir, &names) : -ENOMEM;
	if (!err)
		err = find_names(t, &dir, &names);
	kvfree(names.buf);
	path_put(&dir);
	return err;
}

struct file *ctm_name_open(const struct path *name)
{
	return dentry_open(name, (d_is_reg(name->dentry) ? O_RDONLY : O_PATH) | O_LARGEFILE,
			   current_cred());
}

bool ctm_is_named_shm(const struct super_block *own_shm, const struct file *f)
{
	const struct inode *inode = file_inode(f);

	return own_shm && inode->i_sb == own_shm && S_ISREG(inode->i_mode) && inode->i_nlink;
}

static const struct path *find_inode_name(const struct ctm_files *t, const struct inode *inode)
{
	unsigned int i;

	for (i = 0; i < t->nnames; i++)
		if (d_inode(t->name[i].dentry) == inode)
			return &t->name[i];
	return NULL;
}

/* As for System V memory: an image must not give a user data that the user cannot read. */
static bool leader_may_read(const struct ctm_files *t, const struct inode *inode)
{
	const struct cred *cred = get_task_cred(t->tree->m[0].leader);
	bool ret = uid_eq(cred->fsuid, inode->i_uid) || uid_eq(cred->fsuid, GLOBAL_ROOT_UID);

	put_cred(cred);
	return ret;
}

const char *ctm_name_refused(const struct ctm_files *t, const struct path *name)
{
	struct inode *inode = d_inode(name->dentry);

	if (!S_ISREG(inode->i_mode))
		return "an entry in /dev/shm that is not a regular file";
	if (!leader_may_read(t, inode))
		return "memory in /dev/shm that another user owns";
	if (inode->i_nlink > 1)		/* or sem_open() is in progress */
		return "memory in /dev/shm that has two names";
	if (ctm_shmem_outside(t, inode))
		return "memory in /dev/shm that an outside process also has open";
	return NULL;
}

bool ctm_named_shm_classify(struct ctm_files *t, struct ctm_open *o)
{
	const struct path *name;
	const char *why;

	if (!t->own_shm || file_inode(o->file)->i_sb != t->own_shm)
		return false;
	name = find_inode_name(t, file_inode(o->file));
	if (!name && !ctm_is_named_shm(t->own_shm, o->file))
		return false;		/* unlinked, or the directory itself */
	if (!name)
		why = "memory in /dev/shm that was created during the check";
	else if (ctm_open_outside(t, o))
		why = "memory in /dev/shm that an outside process also has open";
	else if (o->fds && o->file->f_mode & FMODE_PATH)
		why = "memory in /dev/shm that is open with O_PATH";
	else
		why = ctm_name_refused(t, name);
	if (why) {
		t->unsure = true;	/* may be transient while members run */
		strscpy(o->refused, why, sizeof(o->refused));
	} else {
		o->kind = CTM_FILE_MEMFD;
		o->shm_name = name->dentry->d_name.name;
	}
	return true;
}

void ctm_named_shm_fill(const struct ctm_open *o, struct ctm_rec_file *r)
{
	const struct inode *inode = file_inode(o->file);

	r->size = i_size_read(inode);
	r->mode = inode->i_mode;
	r->u[1] = CTM_MEMFD_NAMED;
	r->u[2] = from_kuid(&init_user_ns, inode->i_uid);
	r->u[3] = from_kgid(&init_user_ns, inode->i_gid);
}
