// SPDX-License-Identifier: GPL-2.0
/*
 * Names what a process has at home that does not survive a reboot of the home node.
 *
 * Only a file that has a name on a disk can be opened again, and without its locks. The exceptions
 * are a temporary file that the process has to itself (tools/common/kept_file.h), and a
 * removed file that no other process changes (tools/view/removed.c).
 */
#include <linux/file.h>
#include <linux/hash.h>
#include <linux/magic.h>
#include <linux/mount.h>
#include <linux/slab.h>
#include <net/sock.h>
#include <net/tcp_states.h>

#include "base/fs_kind.h"
#include "compat/compat.h"
#include "dump/internal.h"
#include "process/sysv.h"
#include "remote/deputy.h"
#include "remote/file.h"
#include "remote/homefs.h"

#define INOTIFY		"anon_inode:inotify"
#define SYSV		"System V objects that have a key or are still unused"
#define MENDED_MAX	256	/* lines; they must not crowd out a loss */

/* Debian 12 has /tmp on the disk, and empties it at boot, except for what is mounted in it. */
static bool is_temporary(const struct file *f, const char *path)
{
	return file_inode(f)->i_sb->s_magic == TMPFS_MAGIC ||
	       (str_has_prefix(path, "/tmp/") && IS_ROOT(file_user_path(f)->mnt->mnt_root));
}

/* Can @uid make the directories again, below one that every boot has, such as /tmp? */
static bool can_remake_parents(const struct file *f, kuid_t uid)
{
	struct dentry *d = dget_parent(file_user_path(f)->dentry), *parent;
	unsigned int depth = 0;
	bool ret;

	while (!(ret = (d_inode(d)->i_mode & 01777) == 01777) && !IS_ROOT(d) &&
	       uid_eq(d_inode(d)->i_uid, uid) && depth++ < CTM_KEPT_DEPTH) {
		parent = dget_parent(d);
		dput(d);
		d = parent;
	}
	dput(d);
	return ret;
}

/* The path reaches continuumd as a line of text. */
static bool is_plain_text(const char *path)
{
	while (*path >= ' ' && *path <= '~')
		path++;
	return !*path;
}

static u32 tag_of(const struct file *f)
{
	return hash_ptr(ctm_homefs_inode(f), 32);
}

/* A file is saved once, however often it is open. */
static bool is_counted(const struct ctm_explain_ctx *x, const struct file *f)
{
	unsigned int i;

	for (i = 0; i < x->kept; i++)
		if (x->kept_tag[i] == tag_of(f))
			return true;
	return false;
}

static bool has_room(const struct ctm_explain_ctx *x, const struct file *f, u64 removed_bytes)
{
	return is_counted(x, f) ||
	       (x->kept < CTM_KEPT_FILES && x->removed_bytes + removed_bytes <= CTM_REMOVED_BYTES);
}

/* Return false if the file has its room already. */
static bool take_room(struct ctm_explain_ctx *x, const struct file *f, u64 removed_bytes)
{
	if (is_counted(x, f) || x->kept == CTM_KEPT_FILES)
		return false;
	x->kept_tag[x->kept++] = tag_of(f);
	x->removed_bytes += removed_bytes;
	return true;
}

/* @t has the files of a process at home, and is NULL otherwise. */
static bool has_all_users(const struct ctm_explain_ctx *x, const struct ctm_files *t,
			  const struct file *f, int users)
{
	const struct ctm_open *o;

	if (!t)
		return ctm_homefs_has_all_users(x->p, f);
	ctm_each_open(o, t, file_inode(f))
		users -= !(o->file->f_mode & FMODE_PATH) && !o->apart;
	return !users;
}

/* The file server also finds a new name in the same directory, such as sem_open(3) gives. */
static bool has_name_in_place(struct dentry *opened)
{
	struct dentry *other = d_unlinked(opened) ? ctm_other_name(opened) : NULL;
	bool ret = !d_unlinked(opened) ||
		   (other && READ_ONCE(other->d_parent) == READ_ONCE(opened->d_parent));

	dput(other);
	return ret;
}

/* Whether the disk has room for a large file is for "drain" to say. */
static bool is_kept(const struct ctm_explain_ctx *x, const struct ctm_files *t, struct file *f,
		    const char *path)
{
	struct inode *inode = d_inode(file_user_path(f)->dentry);
	struct file_lock_context *ctx = locks_inode_context(inode);
	kuid_t uid = make_kuid(&init_user_ns, READ_ONCE(x->p->uid));
	int readers, writers;

	if (!S_ISREG(inode->i_mode) || !(f->f_mode & FMODE_READ || inode->i_mode & 0400))
		return false;
	ctm_homefs_users(ctm_homefs_inode(f), &readers, &writers);
	if (readers + writers != 1 &&
	    ((ctx && !list_empty_careful(&ctx->flc_flock)) ||
	     !has_all_users(x, t, f, readers + writers)))
		return false;
	return is_temporary(f, path) && is_plain_text(path) && has_room(x, f, 0) &&
	       inode->i_nlink == 1 && uid_eq(inode->i_uid, uid) &&
	       has_name_in_place(file_user_path(f)->dentry) && !ctm_is_removed(file_user_path(f)) &&
	       (!ctx || list_empty_careful(&ctx->flc_posix)) && can_remake_parents(f, uid);
}

static bool is_temporary_root(const struct file *f, const char *path)
{
	const struct dentry *d = file_user_path(f)->dentry;

	return !strcmp(path, "/tmp") || (IS_ROOT(d) && (d_inode(d)->i_mode & 01777) == 01777);
}

/* A directory comes back in another order. Only a file server may run while we look. */
static bool is_read_in_part(struct ctm_explain_ctx *x, struct file *f)
{
	if (!READ_ONCE(f->f_pos))
		return false;
	if (!x->at_home || x->frozen)
		return !ctm_dir_at_end(f);
	x->unsure |= x->reboot;
	return true;
}

/* Whether continuumd saves it is for "drain" to say, which asks only for the first of a family. */
static bool may_keep_directory(struct ctm_explain_ctx *x, struct file *f, const char *path)
{
	kuid_t uid = make_kuid(&init_user_ns, READ_ONCE(x->p->uid));

	if (!S_ISDIR(file_inode(f)->i_mode) || !is_temporary(f, path) || ctm_file_has_lock(f) ||
	    d_unlinked(file_user_path(f)->dentry))
		return false;
	return (is_temporary_root(f, path) ||
		(x->p->family == x->p->gpid && is_plain_text(path) &&
		 uid_eq(file_inode(f)->i_uid, uid) && can_remake_parents(f, uid))) &&
	       !is_read_in_part(x, f);
}

/* A removed file of an overlay's lower layer keeps its link. */
static bool has_other_link(const struct inode *inode)
{
	return inode->i_nlink > (inode->i_sb->s_magic == OVERLAYFS_SUPER_MAGIC);
}

static bool is_saved_removed(const struct ctm_explain_ctx *x, const struct ctm_files *t,
			     struct file *f)
{
	const struct inode *inode = d_inode(file_user_path(f)->dentry);
	bool own = __kuid_val(inode->i_uid) == READ_ONCE(x->p->uid);
	int readers, writers;

	if (!S_ISREG(inode->i_mode) || !ctm_is_removed(file_user_path(f)) ||
	    ctm_file_has_lock(f) || inode->i_mode & (S_ISUID | S_ISGID) ||
	    !has_room(x, f, i_size_read(inode)) ||
	    !(f->f_mode & FMODE_READ || (own && inode->i_mode & 0400)))
		return false;
	ctm_homefs_users(ctm_homefs_inode(f), &readers, &writers);
	return !has_other_link(inode) &&
	       ((!(f->f_mode & FMODE_WRITE) && !writers) || readers + writers == 1 ||
		has_all_users(x, t, f, readers + writers));
}

static const char *why_lost(struct file *f, const char *path)
{
	struct inode *inode = file_inode(f);
	unsigned long magic = inode->i_sb->s_magic;

	if (S_ISFIFO(inode->i_mode))
		return magic == PIPEFS_MAGIC ? "a pipe to a program outside" : "a named pipe";
	if (S_ISSOCK(inode->i_mode))
		return "a socket or connection";
	if (S_ISCHR(inode->i_mode))
		return "a terminal or device";
	if (!strcmp(path, INOTIFY))
		return "its watches of files";
	if (!(S_ISREG(inode->i_mode) || S_ISDIR(inode->i_mode)) || magic == ANON_INODE_FS_MAGIC)
		return "an object that is shared with a program outside";
	if (ctm_file_has_lock(f))
		return "a lock";
	if (S_ISREG(inode->i_mode) && has_other_link(inode) && d_unlinked(f->f_path.dentry))
		return "a file whose name was removed, and that has another hard link";
	if (!inode->i_nlink || d_unlinked(f->f_path.dentry))
		return "a removed file that is shared, locked or too large to save";
	if (magic == TMPFS_MAGIC || magic == RAMFS_MAGIC || magic == HUGETLBFS_MAGIC ||
	    magic == PROC_SUPER_MAGIC || magic == SYSFS_MAGIC)
		return "a file that is only in memory";
	if (S_ISREG(inode->i_mode) && is_temporary(f, path))
		return "a file in /tmp, which a boot empties";
	return NULL;
}

/* A boot does not bring back the directories of /run, so no name could be made there again. */
static bool has_lasting_place(const struct dentry *name)
{
	return ctm_fs_disk(name->d_sb) || d_inode(name->d_sb->s_root)->i_mode & 0002;
}

static bool awaits_peers(struct sock *sk)
{
	bool listens = READ_ONCE(sk->sk_state) == TCP_LISTEN, ret;

	if (!listens && (sk->sk_type != SOCK_DGRAM || READ_ONCE(sk->sk_state) != TCP_CLOSE))
		return false;
	if (sk->sk_family != AF_UNIX)
		return (sk->sk_family == AF_INET || sk->sk_family == AF_INET6) &&
		       READ_ONCE(sk->sk_num);
	unix_state_lock(sk);
	ret = unix_sk(sk)->addr &&
	      (!unix_sk(sk)->path.dentry || has_lasting_place(unix_sk(sk)->path.dentry));
	unix_state_unlock(sk);
	return ret;
}

/* Would a checkpoint keep what the reboot takes? It does not keep connections and plain pipes. */
static bool is_worth_saving(struct file *f, const char *path)
{
	const struct socket *sock = sock_from_file(f);
	const struct inode *inode = file_inode(f);

	if (sock)
		return sock->sk && awaits_peers(sock->sk);
	if (S_ISFIFO(inode->i_mode))
		return inode->i_sb->s_magic != PIPEFS_MAGIC && has_lasting_place(f->f_path.dentry);
	return ctm_file_has_lock(f) || !strcmp(path, INOTIFY) ||
	       (S_ISREG(inode->i_mode) && inode->i_nlink > 1 && is_temporary(f, path));
}

static void note_loss(struct ctm_explain_ctx *x, struct file *f, const char *why, const char *path)
{
	struct task_struct *member = x->leader;

	ctm_note(x, "reboot", "%s: %s", why, path);
	x->leader = x->top;	/* continuumd reads the line, whichever member has the file */
	if (x->reboot && is_worth_saving(f, path))
		ctm_note(x, "save", "%s", why);
	x->leader = member;
}

/* The tag alone would soon be that of another file, once this one is closed. */
static void note_offset(struct ctm_explain_ctx *x, const struct file *f)
{
	if (!x->reboot || !S_ISREG(file_inode(f)->i_mode) || f->f_flags & O_APPEND)
		return;
	x->leader = x->top;
	ctm_note(x, "offset", "%x", (u32)(ctm_open_file_tag(f) + file_inode(f)->i_ino));
}

void ctm_explain_device(struct ctm_explain_ctx *x, const struct super_block *sb)
{
	struct task_struct *member = x->leader;
	unsigned int i;

	if (!x->reboot || !ctm_fs_holds_files(sb))
		return;
	for (i = 0; i < ARRAY_SIZE(x->devices) - 1 && x->devices[i]; i++)
		if (x->devices[i] == sb->s_dev)
			return;
	if (x->devices[i] == sb->s_dev)
		return;
	x->devices[i] = sb->s_dev;
	x->leader = x->top;	/* the line has nothing but the number */
	ctm_note(x, "device", "%u:%u", MAJOR(sb->s_dev), MINOR(sb->s_dev));
	x->leader = member;
}

void ctm_explain_file_reboot(struct ctm_explain_ctx *x, const struct ctm_files *t, struct file *f,
			     bool in_view, char *buf)
{
	const char *path = ctm_path(file_user_path(f), buf), *why;

	if (IS_ERR(path))
		path = "?";
	if (in_view && *path == '/' && is_kept(x, t, f, path)) {
		x->leader = x->top;	/* the line has nothing but the path */
		if (take_room(x, f, 0) && x->reboot)
			ctm_note(x, "kept", "%s", path);
		/* Others wait for a mere lock file, unlike for a JVM's hsperfdata. */
		if (ctm_file_has_lock(f) && i_size_read(file_inode(f)) <= CTM_LOCK_FILE_MAX)
			note_loss(x, f, "a lock", path);
		return;
	}
	if (in_view && *path == '/' && may_keep_directory(x, f, path)) {
		x->leader = x->top;
		if (x->reboot && !is_temporary_root(f, path))
			ctm_note(x, "directory", "%s", path);
		return;
	}
	if (in_view && is_saved_removed(x, t, f)) {
		take_room(x, f, i_size_read(file_inode(f)));
		return;
	}
	why = why_lost(f, path);
	if (why)
		note_loss(x, f, why, path);
	if (x->at_home && !in_view)
		note_offset(x, f);
}

void ctm_explain_file_denied(struct ctm_explain_ctx *x, struct file *f, char *buf)
{
	const char *path = ctm_path(file_user_path(f), buf);

	if (S_ISREG(file_inode(f)->i_mode) && !IS_ERR(path) && !why_lost(f, path) &&
	    !ctm_is_job_log(x->p, f))
		ctm_note(x, "reboot", "a file that its user may not open again: %s", path);
}

/* A lock is not among these: another program can take it first. Nor is a socket, for its peers. */
static bool comes_back(const struct ctm_explain_ctx *x, struct file *f, const char *path)
{
	const struct inode *inode = file_inode(f);

	if (ctm_file_has_lock(f) || sock_from_file(f) || ctm_pipe_is_cut(x->p, f))
		return false;
	if (ctm_is_removed(file_user_path(f)))
		return S_ISREG(inode->i_mode) || S_ISFIFO(inode->i_mode);
	return is_worth_saving(f, path) &&
	       (!strcmp(path, INOTIFY) || __kuid_val(inode->i_uid) == READ_ONCE(x->p->uid));
}

void ctm_explain_file_saved(struct ctm_explain_ctx *x, struct file *f, const char *path)
{
	struct task_struct *leader = x->stop->leader;
	const char *why = comes_back(x, f, path) ? why_lost(f, path) : NULL;

	if (!why || x->mended++ >= MENDED_MAX)
		return;
	x->stop->leader = x->leader;
	ctm_note(x->stop, "mended", "%s: %s", why, path);
	x->stop->leader = leader;
}

int ctm_explain_home_reboot(struct ctm_explain_ctx *x)
{
	char *buf = kvmalloc(CTM_PATH_MAX, GFP_KERNEL);
	u64 handle = 0;
	struct file *f;

	if (!buf)
		return -ENOMEM;
	if (READ_ONCE(x->p->flags) & CTM_ADOPT_TTY)
		ctm_note(x, "reboot", "its terminal");
	if (ctm_deputy_is_foreground(x->p))
		ctm_note(x, "reboot",
			 "the command that started it, with which it ends (see run -d)");
	if (ctm_ipc_needs_originals(x->p)) {
		ctm_note(x, "reboot", SYSV);
		ctm_note(x, "save", SYSV);
		ctm_note(x, "mended", SYSV);
	}
	while ((f = ctm_deputy_next_file(x->p, &handle))) {
		ctm_explain_device(x, file_user_path(f)->dentry->d_sb);
		ctm_explain_file_reboot(x, NULL, f, handle >= CTM_VIEW_HANDLE_FIRST, buf);
		if (ctm_rfile_is_inherited(x->p, handle))
			ctm_explain_file_denied(x, f, buf);
		fput(f);
		cond_resched();
	}
	/* These must not crowd out a loss. The view has a file whose other user was saved first. */
	for (handle = 0; x->reboot && (f = ctm_deputy_next_file(x->p, &handle)); fput(f)) {
		note_offset(x, f);
		cond_resched();
	}
	kvfree(buf);
	return 0;
}
