// SPDX-License-Identifier: GPL-2.0
/*
 * Regular files and directories of a process that has the view of its home's files.
 *
 * Such a file stays open at home, in a table (remote/homefs_table.c). The image has its handle. On
 * a remote host the restorer opens it through the view, and at home it gets the open file itself.
 *
 * A mapping on a remote host has its own copy of the file's pages. A process therefore does not
 * leave home while it shares a mapped file with another program there. If such a program appears
 * later, the relay brings the process home (tools/view/recall.c).
 */
#include <linux/fs.h>
#include <linux/magic.h>
#include <linux/slab.h>

#include "base/strerror.h"
#include "compat/compat.h"
#include "dump/internal.h"
#include "remote/homefs.h"

bool ctm_in_view(const struct file *f)
{
	return ctm_fs_view(file_inode(f)->i_sb);
}

u64 ctm_view_ino(const struct path *dir, bool at_home)
{
	const struct super_block *sb = dir->dentry->d_sb;
	struct kstat st;

	if (!(at_home ? ctm_fs_holds_files(sb) : ctm_fs_shared(sb)) ||
	    vfs_getattr(dir, &st, STATX_INO, AT_STATX_DONT_SYNC))
		return 0;
	return st.ino;
}

/* The restorer gives an open file its place by its parent. See removed_dir.c for the others. */
static bool lost_its_parent(const struct file *f)
{
	struct path above;
	unsigned int removed = ctm_dir_remains(&f->f_path, &above);

	path_put(&above);
	return removed > 1 && d_is_dir(f->f_path.dentry);
}

/* The view needs a file's attributes, which some servers no longer give once it is removed. */
static bool has_attributes(const struct file *f)
{
	struct kstat st;

	return !vfs_getattr(file_user_path(f), &st, STATX_INO, AT_STATX_SYNC_AS_STAT);
}

bool ctm_view_serves(struct ctm_files *t, const struct file *f)
{
	const struct inode *inode = d_inode(file_user_path(f)->dentry);
	const struct ctm_file_ident *id;

	if (!t->homefs || f->f_mode & FMODE_PATH || !inode ||
	    !(S_ISREG(inode->i_mode) || S_ISDIR(inode->i_mode)) || lost_its_parent(f))
		return false;
	if (!t->at_home)
		return ctm_in_view(f);
	if (!ctm_fs_holds_files(inode->i_sb) || ctm_is_shmem(f))
		return false;
	if (!ctm_fs_shared(inode->i_sb))
		return true;
	/* A file system that the destination has too is used directly. */
	if (!t->c)
		return false;
	id = ctm_ident_have(t->c, file_user_path(f));
	if (id)
		return S_ISREG(inode->i_mode) && f->f_mode & FMODE_WRITE &&
		       !(id->flags & CTM_IDENT_SHARED_FS);
	return ctm_is_removed(file_user_path(f)) ? has_attributes(f) : !t->c->may_retry;
}

static bool only_appends(const struct file *f)
{
	return (f->f_flags & (O_ACCMODE | O_APPEND)) == (O_WRONLY | O_APPEND);
}

/* Output of a detached job is buffered while home is away, which only a remote file can do. */
static bool is_log(const struct ctm_open *o)
{
	return (o->fd == 1 || o->fd == 2) && only_appends(o->file);
}

/* On overlayfs, a mapping refers to a file of the layer below, which the open file holds. */
struct ctm_open *ctm_view_opener(struct ctm_files *t, const struct file *f)
{
	const struct path *path = file_user_path(f);
	unsigned int i;

	for (i = 0; d_inode(path->dentry) != file_inode(f) && i < t->n; i++)
		if (t->o[i].fds && path_equal(&t->o[i].file->f_path, path) &&
		    !((t->o[i].file->f_flags ^ f->f_flags) & O_ACCMODE))
			return &t->o[i];
	return NULL;
}

void ctm_view_separate(struct ctm_files *t, struct ctm_open *o)
{
	struct ctm_tgroup *m;
	struct ctm_open *own;
	struct ctm_area *a;

	if (!t->at_home || !o->in_memory || !o->fds || o->file->f_mode & FMODE_WRITE ||
	    !ctm_open_outside(t, o) || ctm_file_locked(o->file, t->tree, false))
		return;
	own = ctm_files_add(t, o->file, true);	/* ctm_files_find() must still find @o */
	if (!own)
		return;
	own->mapped = false;
	own->in_memory = true;
	own->apart = true;
	o->in_memory = false;
	o->own++;
	ctm_each_tgroup(m, t->tree)
		for (a = m->areas.a; a < m->areas.a + m->areas.n; a++)
			if (a->id == o->id)
				a->id = own->id;
}

static bool has_other_users(const struct ctm_files *t, const struct ctm_open *o)
{
	const struct inode *inode = ctm_homefs_inode(o->file);
	int readers, writers;
	unsigned int i;

	ctm_homefs_users(inode, &readers, &writers);
	if (o->file->f_mode & FMODE_WRITE ? writers <= 1 && readers <= 0 :
					    writers <= 0 && !o->changes_memory)
		return false;
	for (i = 0; i < t->n; i++) {
		const struct file *f = t->o[i].file;

		if (f->f_mode & FMODE_PATH || ctm_homefs_inode(f) != inode)
			continue;
		/* A file that is not served by the view bypasses the host's copy of the pages. */
		if (&t->o[i] != o && t->o[i].kind == CTM_FILE_HOME)
			continue;
		if (f->f_mode & FMODE_WRITE)
			writers--;
		else
			readers--;
	}
	return writers > 0 || (readers > 0 && o->changes_memory);
}

/* The right to read a file must not let a user hold up its writers; see tools/view/service.c. */
static bool has_free_writers(const struct ctm_files *t, struct file *f)
{
	const struct inode *inode = file_inode(f);

	return t->p->uid && __kuid_val(inode->i_uid) != t->p->uid && inode->i_mode & 0222 &&
	       !(inode->i_mode & 0002) && !(f->f_mode & FMODE_WRITE) && !ctm_is_constant(f);
}

void ctm_view_validate(struct ctm_files *t, struct ctm_open *o)
{
	if (!t->at_home || !o->held || !o->in_memory || o->refused[0])
		return;
	/* The view does not cache such a file, so that each append reaches home in one piece. */
	if (o->file->f_flags & O_APPEND && o->file->f_mode & FMODE_WRITE) {
		strscpy(o->refused, "maps a file that is open for appending", sizeof(o->refused));
		return;
	}
	if (has_free_writers(t, o->file)) {
		snprintf(o->refused, sizeof(o->refused),
			 "maps %pD, which another user may change (try chmod a-w)", o->file);
		return;
	}
	o->unsure = has_other_users(t, o) || (o->changes_memory && ctm_open_outside(t, o));
	if (o->unsure)
		snprintf(o->refused, sizeof(o->refused),
			 "maps %pD, which another process has open, too", o->file);
}

static void refuse(struct ctm_open *o, const char *why)
{
	strscpy(o->refused, why, sizeof(o->refused));
}

/* May the destination use its own copy, if the path lies in one of its local_paths? */
static void find_copy(struct ctm_files *t, struct ctm_open *o)
{
	if (S_ISDIR(file_inode(o->file)->i_mode)) {
		o->at_end = t->frozen && ctm_dir_at_end(o->file);
		o->copy_will_do = !o->locked && (!o->file->f_pos || o->at_end);
	} else if (t->c && !o->locked && (o->fds || o->in_memory) &&
		   !(o->file->f_mode & FMODE_WRITE)) {
		unsigned int unasked = t->c->unasked;

		o->ident = ctm_ident_have(t->c, file_user_path(o->file));
		o->copy_will_do = o->ident;
		t->c->unasked = unasked;
	}
}

/* The view gives out an open directory by its path. Root's file server can reach any. */
static bool is_out_of_reach(const struct ctm_files *t, const struct ctm_open *o)
{
	const struct path *path = file_user_path(o->file);

	return t->p->uid && !d_unlinked(path->dentry) &&
	       !ctm_may_reach((o->holder ?: t->tree->m)->leader, path);
}

static bool classify_at_home(struct ctm_files *t, struct ctm_open *o)
{
	unsigned int held = ctm_file_locked(o->file, t->tree, false);
	bool regular = S_ISREG(file_inode(o->file)->i_mode);
	/* The position of a file that is shared with others has to stay where they are. */
	bool shared = regular && !o->apart && ctm_open_outside(t, o);
	/* Only the view serves POSIX locks. It can take a file whose position plays no part. */
	bool appends = held & CTM_HELD_POSIX && only_appends(o->file);

	if (t->fork || (regular && !o->in_memory && !appends && (is_log(o) || shared)))
		return false;
	if (held & CTM_HELD_LEASE)
		refuse(o, "holds a file lease");
	else if (held & CTM_HELD_POSIX && o->file->f_op->lock)
		refuse(o, "holds a file lock (fcntl) that a server knows of");
	else if (o->fds && shared && o->in_memory && !o->changes_memory)
		refuse(o, "a mapped file whose position it shares with another process");
	else if (!regular && ctm_is_unmounted(t->tree->m->leader, &o->file->f_path))
		refuse(o, "a directory on a file system that has been unmounted");
	else if (!regular && is_out_of_reach(t, o))
		refuse(o, "a directory below one that its user may not search");
	o->locked = held;
	o->held = true;
	find_copy(t, o);
	return true;
}

static bool take_home_locks(struct ctm_open *o, long handle)
{
	o->relock = "holds a lock on what cannot be opened again";
	o->home_locks = handle & ~CTM_VIEW_HANDLE_LOCKED;
	return false;
}

/* A handle of another job's view would name one of this job's own files. */
static bool is_in_own_view(const struct ctm_files *t, const struct file *f)
{
	struct path root;
	bool ret;

	if (!ctm_root_of(t->tree->m[0].leader, &root))
		return true;		/* it is exiting, which fails the dump */
	ret = root.dentry->d_sb == f->f_path.dentry->d_sb;
	path_put(&root);
	return ret;
}

/* The children of a fork share a view, whose files get a handle only when a child needs one. */
static long assign_handle(struct ctm_files *t, const struct ctm_open *o, long locked)
{
	long handle;

	if (t->fork || (t->checkpoint && !locked))
		return locked;
	handle = t->c ? ctm_homefs_assign(o->file, t->p->gpid) : CTM_VIEW_HANDLE_FIRST;
	return handle < 0 ? handle : handle | locked;
}

/* Returns false if a checkpoint is to record the file like any other. */
static bool classify_on_host(struct ctm_files *t, struct ctm_open *o)
{
	/* The dump follows a check of the frozen process at once, so ask only then. */
	long handle = t->frozen && !t->c ? CTM_VIEW_HANDLE_FIRST :
		      ctm_homefs_handle(o->file, !!t->c);
	bool own = is_in_own_view(t, o->file), by_path = t->fork || t->checkpoint;

	if (own && !(handle & ~CTM_VIEW_HANDLE_LOCKED))
		handle = assign_handle(t, o, handle);
	by_path |= !(handle & ~CTM_VIEW_HANDLE_LOCKED);
	if (!own)
		refuse(o, "a remote file of another job");
	else if (handle == -EAGAIN)
		refuse(o, "a file of its home, which does not answer");
	else if (handle == -ENOLCK)
		refuse(o, "POSIX locks of a descriptor table that another process shared");
	else if (handle < 0)
		refuse(o, "a file that its home has lost, or could not write");
	else if (ctm_file_locked(o->file, t->tree, t->fork) & CTM_HELD_LEASE)
		refuse(o, "holds a file lease");
	else if (t->checkpoint && handle > CTM_VIEW_NO_HANDLE_LOCKED)
		return take_home_locks(o, handle);
	else if (by_path && handle & CTM_VIEW_HANDLE_LOCKED)
		refuse(o, "may hold a lock at its home (migrate it home first)");
	else if (by_path && !t->checkpoint && ctm_is_removed(&o->file->f_path))
		refuse(o, "a removed file of its home");
	else if (by_path)
		return !t->checkpoint;
	o->handle = handle & ~CTM_VIEW_HANDLE_LOCKED;
	o->locked = handle & CTM_VIEW_HANDLE_LOCKED;
	o->held = true;
	return true;
}

bool ctm_view_classify(struct ctm_files *t, struct ctm_open *o)
{
	bool checkpoint = t->checkpoint && ctm_in_view(o->file) && !(o->file->f_mode & FMODE_PATH);

	if (!(checkpoint && !S_ISFIFO(file_inode(o->file)->i_mode)) && !ctm_view_serves(t, o->file))
		return false;
	if (!(t->at_home ? classify_at_home(t, o) : classify_on_host(t, o)))
		return false;
	o->kind = CTM_FILE_PATH;
	o->home_path = true;
	return true;
}

/* ---- files that an image names by their path ---- */

/* Is @path from home the name of @dentry, marked as deleted? The file may have other links. */
static bool names_lost_link(const char *path, const struct dentry *dentry)
{
	char lost[NAME_MAX + sizeof(CTM_DELETED)];

	snprintf(lost, sizeof(lost), "%pd" CTM_DELETED, dentry);
	return !strcmp(kbasename(path), lost);
}

/* Drop the name of @f if it no longer leads there. A lookup would need the directory's lock. */
static int revalidate_name(struct ctm_dump *c, struct file *f, char *buf)
{
	struct dentry *dentry = f->f_path.dentry;
	struct kstat st;
	u32 removed;
	char *path;
	int err;

	if (!ctm_in_view(f) || !d_is_reg(dentry) || d_unlinked(dentry) || f->f_mode & FMODE_PATH)
		return 0;
	path = ctm_homefs_path(dentry, buf, &removed, NULL);
	err = PTR_ERR_OR_ZERO(path);
	if (!err && (removed || names_lost_link(path, dentry))) {
		/* The dump also needs the present count of links. */
		err = vfs_getattr(&f->f_path, &st, STATX_NLINK, AT_STATX_FORCE_SYNC);
		if (!err)
			d_invalidate(dentry);
	}
	return err ? ctm_fail(c, err, "its home cannot identify %pD: %s", f,
			      ctm_error_string(err)) : 0;
}

/* A checkpoint has the contents of the files that the job only reads through a mapping. */
static bool needs_name(const struct ctm_files *t, const struct file *mapped)
{
	return t->fork || inode_is_open_for_write(file_inode(mapped));
}

static int revalidate_areas(struct ctm_files *t, const struct ctm_areas *as, char *buf)
{
	const struct file *last = NULL;
	const struct ctm_area *a;
	int err = 0;

	for (a = as->a; !err && a < as->a + as->n; last = a++->file)
		if (a->file && a->file != last && needs_name(t, a->file))
			err = revalidate_name(t->c, a->file, buf);
	return err;
}

int ctm_view_find_removed(struct ctm_files *t)
{
	struct ctm_tgroup *m;
	unsigned int i;
	int err = 0;
	char *buf;

	if (t->at_home || !t->c || !(t->checkpoint || t->fork))
		return 0;
	buf = kmalloc(CTM_PATH_MAX, GFP_KERNEL);
	if (!buf)
		return -ENOMEM;
	for (i = 0; !err && i < t->n; i++)
		err = revalidate_name(t->c, t->o[i].file, buf);
	ctm_each_tgroup(m, t->tree)
		err = err ?: revalidate_areas(t, &m->areas, buf);
	kfree(buf);
	return err;
}

const char *ctm_view_path(const struct ctm_files *t, const struct ctm_open *o, char *buf)
{
	struct dentry *dentry = o->file->f_path.dentry;
	u32 removed;
	char *path;

	if (o->handle || !ctm_in_view(o->file) || dentry == o->file->f_path.mnt->mnt_root ||
	    !(o->fds || needs_name(t, o->file)) || d_unlinked(dentry) ||
	    o->file->f_mode & FMODE_PATH)
		return ctm_path(file_user_path(o->file), buf);
	path = ctm_homefs_path(dentry, buf, &removed, NULL);
	if (!IS_ERR(path) && removed)
		return ERR_PTR(-ENOENT);
	/* If a file has several links, home may know it by another one, which is gone. */
	return IS_ERR(path) || !ctm_says_deleted(path) ? path : ctm_path(&o->file->f_path, buf);
}

int ctm_view_export(struct ctm_dump *c, struct ctm_open *o)
{
	const struct path *path = file_user_path(o->file);
	struct file *f = o->file;
	unsigned int flags = 0;
	int err;

	/* Only execve(2) sets the flag. A restore or a file server has opened the others. */
	if (f->f_flags & __FMODE_EXEC || ctm_is_program(&ctm_state(c)->files, f))
		flags |= CTM_EXPORT_EXEC;
	/* A lock that the job sets later must be the other program's too. */
	if (S_ISDIR(file_inode(f)->i_mode) && ctm_open_has_others(o))
		flags |= CTM_EXPORT_SHARED;
	/* The file server must see the file of the overlay, as its lookups do. */
	if (o->apart || d_inode(path->dentry) != file_inode(f))
		f = !ctm_may_wait_for(path->dentry->d_sb) ? ERR_PTR(-EOPNOTSUPP) :
		    dentry_open(path, (f->f_flags & O_ACCMODE) | O_LARGEFILE | O_NONBLOCK,
				f->f_cred);
	if (f != o->file && !IS_ERR(f))
		f->f_flags &= ~O_NONBLOCK;	/* that was only against a lease */
	if (f != o->file && !o->apart)
		flags |= CTM_EXPORT_TWIN;
	err = PTR_ERR_OR_ZERO(f) ?: ctm_homefs_export(c->p, f, flags, &o->handle);
	if (f != o->file && !IS_ERR(f))
		fput(f);
	return err ? ctm_fail(c, err, "%pD cannot be kept open at home: %s", o->file,
			      ctm_error_string(err)) : 0;
}
