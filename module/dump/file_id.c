// SPDX-License-Identifier: GPL-2.0
/*
 * File identities: find out which of a process's files also exist on the destination.
 *
 * The source lists the files of all members in its OFFER, and the destination sets a bit for each
 * file that it has. On a shared file system the inode must match. Elsewhere, a read-only file
 * counts as the same if its size and modification time match. A mapped file, such as an executable
 * or a library, must also have the same contents.
 */
#include <linux/fs.h>
#include <linux/fs_struct.h>
#include <linux/magic.h>
#include <linux/mm.h>
#include <linux/mount.h>
#include <linux/namei.h>
#include <linux/sched/task.h>
#include <linux/slab.h>
#include <linux/stat.h>
#include <linux/statfs.h>
#include <linux/xxhash.h>

#include "compat/compat.h"
#include "compat/nfs.h"
#include "dump/internal.h"
#include "remote/file.h"

#define HASHING_TIME	(2 * HZ)	/* for all files of one list, on each node */

char *ctm_path(const struct path *path, char *buf)
{
	const struct path other = { .mnt = path->mnt, .dentry = ctm_other_name(path->dentry) };
	char *name = d_path(other.dentry ? &other : path, buf, CTM_PATH_MAX);

	dput(other.dentry);
	return name;
}

struct file *ctm_open_proc(struct task_struct *member, const char *name)
{
	struct task_struct *keeper;
	struct path root;
	struct file *f;
	bool found;

	rcu_read_lock();
	keeper = ctm_keeper_rcu(member);
	found = keeper && ctm_root_of(keeper, &root);
	rcu_read_unlock();
	if (!found)
		return ERR_PTR(-ESRCH);
	f = file_open_root(&root, name, O_RDONLY | O_NONBLOCK, 0);
	path_put(&root);
	if (IS_ERR(f) || file_inode(f)->i_sb->s_magic == PROC_SUPER_MAGIC)
		return f;
	fput(f);
	return ERR_PTR(-ENOENT);
}

/* ---- identifying a file ---- */

static s64 ns_of(struct timespec64 t)
{
	return timespec64_to_ns(&t);
}

/* With @cached, the file's server belongs to a user and may never answer, so do not ask it. */
static int get_attributes(const struct path *path, bool cached, struct kstat *st,
			  struct kstatfs *fs)
{
	int err = vfs_getattr(path, st, STATX_BASIC_STATS,
			      cached ? AT_STATX_DONT_SYNC : AT_STATX_SYNC_AS_STAT);

	if (err || cached)
		return err;
	err = vfs_statfs(path, fs);
	return S_ISLNK(st->mode) ? 0 : err;	/* not every server answers statfs for a link */
}

/* Unless @hash_until is 0, a file that is compared by content is hashed, until that time. */
static int identify_file(const struct path *path, unsigned long hash_until,
			 struct ctm_file_ident *id)
{
	const struct super_block *sb = path->dentry->d_sb;
	struct kstatfs fs = {};
	struct kstat st = {};
	int err = get_attributes(path, ctm_fs_untrusted(path->dentry->d_sb), &st, &fs);

	if (err)
		return err;
	id->ino = st.ino;
	id->isize = st.size;
	id->mtime_ns = ns_of(st.mtime);
	id->mode = st.mode;
	id->uid = from_kuid_munged(&init_user_ns, st.uid);
	id->fstype = path->dentry->d_sb->s_magic;
	id->fsid = (u64)(u32)fs.f_fsid.val[1] << 32 | (u32)fs.f_fsid.val[0];
	/* NFS reports no fsid, and two clients can disagree about size and time. */
	if (sb->s_magic == NFS_SUPER_MAGIC) {
		const struct nfs_fh *handle = NFS_FH(d_inode(path->dentry));

		id->fsid = xxh64(handle->data, handle->size, 0) | 1;
	}
	if (S_ISDIR(st.mode))
		id->flags = CTM_IDENT_DIR;
	else if (ctm_fs_shared(path->dentry->d_sb))
		id->flags = CTM_IDENT_SHARED_FS;
	else
		id->flags = CTM_IDENT_CONTENT;
	if (hash_until && id->flags == CTM_IDENT_CONTENT) {
		id->flags |= CTM_IDENT_MAPPED;
		id->fsid = ctm_file_hash(path, &st, hash_until);
	}
	return 0;
}

/* ---- building the list, on the source ---- */

struct ident_list {
	void *buf;
	size_t room, len;
	unsigned int n;
	char *path;			/* scratch buffer of CTM_PATH_MAX bytes */
	bool homefs;			/* directories come from the home node and may be absent */
	unsigned long hash_until;	/* 0 for a checkpoint, which has no destination yet */
	unsigned long follow_until;	/* see ctm_follow_rename() */
	bool no_memory, home_is_silent;
};

static size_t ident_size(u32 path_len)
{
	return ALIGN(sizeof(struct ctm_file_ident) + path_len, 8);
}

/* The list is untrusted input. Check every length against the size of the buffer. */
static const struct ctm_file_ident *ident_next(const void *buf, size_t len, size_t *at)
{
	const struct ctm_file_ident *id = buf + *at;

	if (len - *at < sizeof(*id) || id->path_len >= CTM_PATH_MAX ||
	    len - *at < ident_size(id->path_len))
		return NULL;
	*at += ident_size(id->path_len);
	return id;
}

static bool same_path(const struct ctm_file_ident *id, const char *path, u32 len)
{
	return id->path_len == len && !memcmp(id->path, path, len);
}

/* On a remote host, a path can stand for the host's copy and for a later version at home. */
static bool same_side(const struct ctm_file_ident *id, const struct path *path)
{
	return (id->fstype == FUSE_SUPER_MAGIC) ==
	       (path->dentry->d_sb->s_magic == FUSE_SUPER_MAGIC);
}

/* A file that is mapped and open gets a second entry, which needs no hash. */
static bool is_listed(const struct ident_list *l, const struct path *path, const char *name,
		      u32 len, u32 flags)
{
	const struct ctm_file_ident *id;
	size_t at = 0;

	while (at < l->len && (id = ident_next(l->buf, l->len, &at)))
		if (same_path(id, name, len) && same_side(id, path) &&
		    !(id->flags & ~flags & CTM_IDENT_MAPPED))
			return true;
	return false;
}

/* Other errors only leave a file out, but a lack of memory fails the dump. */
static bool has_failed(struct ident_list *l, int err)
{
	l->no_memory |= err == -ENOMEM;
	return err;
}

/* A file that does not fit in the list is later treated as missing on the destination. */
static void list_path(struct ident_list *l, const struct path *path, u32 flags)
{
	struct ctm_file_ident *id = l->buf + l->len;
	char *name;
	u32 len;

	cond_resched();
	if (ctm_is_removed(path))
		return;
	name = ctm_path(path, l->path);
	if (IS_ERR(name))
		return;
	len = strlen(name);
	if (l->room - l->len < ident_size(len) || is_listed(l, path, name, len, flags))
		return;
	memset(id, 0, ident_size(len));
	if (has_failed(l, identify_file(path, flags & CTM_IDENT_MAPPED ? l->hash_until : 0, id)))
		return;
	id->flags |= flags & ~CTM_IDENT_MAPPED;
	id->path_len = len;
	memcpy(id->path, name, len);
	l->len += ident_size(len);
	l->n++;
}

/* A remote file has no path that the destination could look up, and the view needs no copies. */
static void list_file(struct ident_list *l, struct file *f, u32 flags)
{
	if (!ctm_rfile_handle(f) && !(l->homefs && ctm_in_view(f)))
		list_path(l, file_user_path(f), flags);
}

static void list_cwd(struct ident_list *l, struct task_struct *t)
{
	struct path pwd, above;

	if (!ctm_cwd_of(t, &pwd))
		return;
	ctm_follow_rename(&pwd, t, true, &l->follow_until);
	ctm_dir_remains(&pwd, &above);
	list_path(l, &above, l->homefs ? 0 : CTM_IDENT_CWD);
	path_put(&above);
	path_put(&pwd);
}

static void list_areas(struct ident_list *l, struct task_struct *t)
{
	struct file *exe, *last = NULL;
	struct ctm_areas as;
	unsigned int i;

	if (has_failed(l, ctm_areas_get(&as, t)))
		return;
	exe = ctm_mm_exe_file(as.mm);
	if (exe) {
		list_file(l, exe, CTM_IDENT_MAPPED);
		fput(exe);
	}
	for (i = 0; i < as.n; i++) {
		if (!as.a[i].file || as.a[i].file == last || as.a[i].refused ||
		    ctm_is_shmem(as.a[i].file))
			continue;
		last = as.a[i].file;
		list_file(l, last, CTM_IDENT_MAPPED);
	}
	ctm_areas_put(&as);
}

/* A checkpoint records the size and time of an open file, which others may have changed at home. */
static void list_open(struct ident_list *l, struct file *f, struct task_struct *t)
{
	struct kstat st;

	ctm_follow_rename(&f->f_path, t, true, &l->follow_until);
	if (!l->hash_until && ctm_in_view(f) && !l->home_is_silent)
		l->home_is_silent = vfs_getattr(&f->f_path, &st, STATX_BASIC_STATS,
						AT_STATX_FORCE_SYNC) == -EIO;
	list_file(l, f, 0);
}

/* List working directories first, because they must not be left out when the list is full. */
static void list_all(struct ident_list *l, struct ctm_tgroups *tree, bool frozen)
{
	struct ctm_files files = { .paths = true, .frozen = frozen };
	struct ctm_tgroup *m;
	unsigned int i;

	ctm_each_tgroup(m, tree)
		list_cwd(l, m->leader);
	ctm_each_tgroup(m, tree)
		list_areas(l, m->leader);
	if (!has_failed(l, ctm_files_get(&files, tree)))
		for (i = 0; i < files.n; i++)
			if (ctm_by_path(files.o[i].file))
				list_open(l, files.o[i].file,
					  (files.o[i].holder ?: tree->m)->leader);
	ctm_files_put(&files);
}

ssize_t ctm_idents_collect(const struct ctm_dump *c, void *buf, size_t room, unsigned int *count)
{
	struct ident_list l = {
		.buf = buf, .room = room,
		.homefs = ctm_homefs(c->p, c->fork, c->checkpoint),
		.hash_until = c->checkpoint ? 0 : (jiffies + HASHING_TIME) | 1,
	};
	struct ctm_tgroups tree;
	int err = c->fork ? ctm_tgroups_one(&tree, c->leader) :
		  ctm_tgroups_get(&tree, c->p, c->leader);

	*count = 0;
	if (err)
		return err;
	l.path = kvmalloc(CTM_PATH_MAX, GFP_KERNEL);
	if (l.path)
		list_all(&l, &tree, READ_ONCE(c->p->freezers) && !READ_ONCE(c->p->half_frozen));
	kvfree(l.path);
	ctm_tgroups_put(&tree);
	*count = l.n;
	return l.path && !l.no_memory ? l.len : -ENOMEM;
}

/* ---- checking the list, on the destination ---- */

static bool idents_match(const struct ctm_file_ident *want, const struct ctm_file_ident *have)
{
	if ((want->mode ^ have->mode) & S_IFMT)
		return false;
	if (want->flags & CTM_IDENT_DIR)
		return true;
	if (want->flags & CTM_IDENT_SHARED_FS) {
		if (have->ino != want->ino || have->fstype != want->fstype ||
		    have->fsid != want->fsid)
			return false;
		if (want->fsid)
			return true;
		/* The file system has no fsid, so compare size and time as well. */
	}
	/*
	 * Any user could plant a file with the right size and time, and have its code run. So the
	 * file must belong to root or to the owner of the original, and have no further writers.
	 */
	return have->isize == want->isize && have->mtime_ns == want->mtime_ns &&
	       (!have->uid || have->uid == want->uid) && !(have->mode & ~want->mode & 0022);
}

/* Compare only what the user may read, or the answer would tell something about a secret. */
static bool same_contents(const struct ctm_file_ident *want, const struct path *path,
			  unsigned long hash_until)
{
	struct ctm_file_ident have = {};

	return want->fsid && (d_inode(path->dentry)->i_mode & 0004 ||
			      __kuid_val(d_inode(path->dentry)->i_uid) == want->uid) &&
	       !identify_file(path, hash_until, &have) && have.fsid == want->fsid;
}

static bool exists_here(const struct ctm_file_ident *want, char *name, unsigned long hash_until)
{
	struct ctm_file_ident have = {};
	struct path path;
	bool ret;

	memcpy(name, want->path, want->path_len);
	name[want->path_len] = 0;
	if (name[0] != '/' || strlen(name) != want->path_len)
		return false;
	if (ctm_lookup(name, &path))
		return false;
	ret = !identify_file(&path, 0, &have) && idents_match(want, &have) &&
	      (!(want->flags & CTM_IDENT_MAPPED) || same_contents(want, &path, hash_until));
	path_put(&path);
	return ret;
}

static bool exists_for(const struct cred *user, const struct ctm_file_ident *want, char *name,
		       unsigned long hash_until)
{
	const struct cred *own = override_creds(user);
	bool ret = exists_here(want, name, hash_until);

	revert_creds(own);
	return ret;
}

int ctm_idents_check(const void *buf, size_t len, unsigned int count, const struct cred *user,
		     unsigned long *bits, char *why)
{
	unsigned long hash_until = (jiffies + HASHING_TIME) | 1;
	const struct ctm_file_ident *id;
	char *name = kvmalloc(CTM_PATH_MAX, GFP_KERNEL);
	size_t at = 0;
	unsigned int i;
	int err = 0;

	if (!name)
		return -ENOMEM;
	for (i = 0; i < count; i++) {
		id = ident_next(buf, len, &at);
		if (!id) {
			err = -EBADMSG;
			break;
		}
		if (exists_here(id, name, hash_until) ||
		    (id->flags & (CTM_IDENT_SHARED_FS | CTM_IDENT_DIR) &&
		     exists_for(user, id, name, hash_until)))
			__set_bit(i, bits);
		else if (id->flags & CTM_IDENT_CWD && !why[0])
			snprintf(why, CTM_REASON_MAX,
				 "directory %.200s (its working directory) is not there", name);
		cond_resched();
	}
	kvfree(name);
	return err ? err : at == len ? 0 : -EBADMSG;
}

void ctm_idents_cwd(const void *buf, size_t len, char cwd[CTM_LAND_CWD_MAX])
{
	size_t at = 0;
	const struct ctm_file_ident *id = ident_next(buf, len, &at);

	memset(cwd, 0, CTM_LAND_CWD_MAX);
	if (id && S_ISDIR(id->mode) && id->path_len < CTM_LAND_CWD_MAX)
		memcpy(cwd, id->path, id->path_len);
}

/* ---- using the answer, on the source ---- */

static const struct ctm_file_ident *find_ident(struct ctm_dump *c, const struct path *path,
					       const char *name, u32 without)
{
	const struct ctm_file_ident *id;
	u32 len = strlen(name);
	size_t at = 0;
	unsigned int i;

	for (i = 0; i < c->nidents; i++) {
		id = ident_next(c->idents, c->idents_len, &at);
		if (!id)
			break;
		if (same_path(id, name, len) && !(id->flags & without) &&
		    (!c->checkpoint || same_side(id, path)))
			return test_bit(i, c->ident_bits) ? id : NULL;
	}
	c->unasked++;
	return NULL;
}

/* Entries with a flag of @without do not count. */
static const struct ctm_file_ident *get_answer(struct ctm_dump *c, const struct path *path,
					       u32 without)
{
	const struct ctm_file_ident *id = NULL;
	char *buf, *name;

	if (!c || !c->nidents || ctm_is_removed(path))
		return NULL;
	/* The answer must be the same each time, and NULL would change the image. */
	buf = kmalloc(CTM_PATH_MAX, GFP_KERNEL | __GFP_NOFAIL);
	name = ctm_path(path, buf);
	if (!IS_ERR(name))
		id = find_ident(c, path, name, without);
	kfree(buf);
	if (id && c->may_retry && id->flags & CTM_IDENT_SHARED_FS &&
	    id->ino != d_inode(path->dentry)->i_ino) {
		c->unasked++;		/* the file was replaced after the list was made */
		return NULL;
	}
	return id;
}

const struct ctm_file_ident *ctm_ident_have(struct ctm_dump *c, const struct path *path)
{
	return get_answer(c, path, 0);
}

bool ctm_ident_alike(struct ctm_dump *c, const struct path *path)
{
	return get_answer(c, path, CTM_IDENT_MAPPED);
}
