// SPDX-License-Identifier: GPL-2.0
/*
 * Catches the system calls that change files, except writes, for the journal (remote/journal.c).
 *
 * A call that takes a path asks for write access to the mount before it takes any lock. That is
 * redirected (base/redirect.h), and the replacement looks the call's paths up by itself. It has the
 * caller's rights, so a program that changes a path meanwhile misleads only its own restore.
 *
 * A call that takes a descriptor is held up at its entry, and then starts again.
 */
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/falloc.h>
#include <linux/fs_struct.h>
#include <linux/mman.h>
#include <linux/mount.h>
#include <linux/namei.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <linux/sched/signal.h>
#include <linux/sched/task_stack.h>
#include <linux/slab.h>
#include <linux/uaccess.h>
#include <linux/un.h>
#include <linux/xattr.h>

#include "base/fs_kind.h"
#include "base/redirect.h"
#include "compat/compat.h"
#include "remote/changes.h"
#include "remote/log_open.h"
#include "remote/name_claims.h"

#define NR_FCHMODAT2	452		/* since Linux 6.6 */
#define NR_SETXATTRAT	463		/* since Linux 6.13 */
#define NR_REMOVEXATTRAT 466
#define SUN_PATH	offsetof(struct sockaddr_un, sun_path)

struct name {
	int directory;
	const char __user *text;
	bool follows;			/* a new file is made where a dangling link points */
	const char *copy;		/* if it is set, spell_name() uses it in place of @text */
};

/*
 * What a system call wants. @mode is the type of a new file, and @size that after a truncation.
 * For XATTR, @other is the name of the attribute.
 */
struct request {
	enum { NOTHING, OPEN, TRUNCATE, MAKE, LINK, REMOVE, RENAME, ATTRIBUTES, XATTR, OWNER } op;
	struct name name, other;
	unsigned int flags, mode;
	u64 size;
	uid_t uid;
};

#define AT(fd, pointer)	{ (int)(fd), (const char __user *)(pointer) }
#define CWD(pointer)	AT(AT_FDCWD, pointer)
#define REQUEST(...)	((struct request){ __VA_ARGS__ })

static struct request decode(const struct pt_regs *a)
{
	u64 flags = O_CREAT;

	switch (a->orig_ax) {
	case __NR_open:		return REQUEST(OPEN, CWD(a->di), .flags = a->si);
	case __NR_creat:	return REQUEST(OPEN, CWD(a->di),
					       .flags = O_WRONLY | O_CREAT | O_TRUNC);
	case __NR_openat:	return REQUEST(OPEN, AT(a->di, a->si), .flags = a->dx);
	case __NR_truncate:	return REQUEST(TRUNCATE, CWD(a->di), .size = a->si);
	case __NR_mkdir:	return REQUEST(MAKE, CWD(a->di), .mode = S_IFDIR);
	case __NR_mkdirat:	return REQUEST(MAKE, AT(a->di, a->si), .mode = S_IFDIR);
	case __NR_mknod:	return REQUEST(MAKE, CWD(a->di), .mode = a->si & S_IFMT);
	case __NR_mknodat:	return REQUEST(MAKE, AT(a->di, a->si), .mode = a->dx & S_IFMT);
	case __NR_symlink:	return REQUEST(MAKE, CWD(a->si), .mode = S_IFLNK);
	case __NR_symlinkat:	return REQUEST(MAKE, AT(a->si, a->dx), .mode = S_IFLNK);
	case __NR_bind:		return REQUEST(MAKE, CWD(a->si + SUN_PATH), .mode = S_IFSOCK);
	case __NR_link:		return REQUEST(LINK, CWD(a->di), CWD(a->si));
	case __NR_linkat:	return REQUEST(LINK, AT(a->di, a->si), AT(a->dx, a->r10), a->r8);
	case __NR_unlink:	return REQUEST(REMOVE, CWD(a->di));
	case __NR_rmdir:	return REQUEST(REMOVE, CWD(a->di), .flags = AT_REMOVEDIR);
	case __NR_unlinkat:	return REQUEST(REMOVE, AT(a->di, a->si), .flags = a->dx);
	case __NR_rename:	return REQUEST(RENAME, CWD(a->di), CWD(a->si));
	case __NR_renameat:	return REQUEST(RENAME, AT(a->di, a->si), AT(a->dx, a->r10));
	case __NR_renameat2:	return REQUEST(RENAME, AT(a->di, a->si), AT(a->dx, a->r10), a->r8);
	case __NR_chmod:
	case __NR_utime:
	case __NR_utimes:	return REQUEST(ATTRIBUTES, CWD(a->di));
	case __NR_fchmod:	return REQUEST(ATTRIBUTES, AT(a->di, NULL));
	case __NR_fchmodat:
	case __NR_futimesat:	return REQUEST(ATTRIBUTES, AT(a->di, a->si));
	case NR_FCHMODAT2:
	case __NR_utimensat:	return REQUEST(ATTRIBUTES, AT(a->di, a->si), .flags = a->r10);
	case __NR_chown:	return REQUEST(OWNER, CWD(a->di), .uid = a->si);
	case __NR_lchown:	return REQUEST(OWNER, CWD(a->di), {}, AT_SYMLINK_NOFOLLOW,
					       .uid = a->si);
	case __NR_fchown:	return REQUEST(OWNER, AT(a->di, NULL), .uid = a->si);
	case __NR_fchownat:	return REQUEST(OWNER, AT(a->di, a->si), {}, a->r8, .uid = a->dx);
	case __NR_setxattr:
	case __NR_removexattr:	return REQUEST(XATTR, CWD(a->di), CWD(a->si));
	case __NR_lsetxattr:
	case __NR_lremovexattr:	return REQUEST(XATTR, CWD(a->di), CWD(a->si), AT_SYMLINK_NOFOLLOW);
	case __NR_fsetxattr:
	case __NR_fremovexattr:	return REQUEST(XATTR, AT(a->di, NULL), CWD(a->si));
	case NR_SETXATTRAT:
	case NR_REMOVEXATTRAT:	return REQUEST(XATTR, AT(a->di, a->si), CWD(a->r10), a->dx);
	case __NR_openat2:	/* the kernel has just read the flags */
		copy_from_user_nofault(&flags, (const void __user *)a->dx, sizeof(flags));
		return REQUEST(OPEN, AT(a->di, a->si), .flags = flags);
	}
	return REQUEST(NOTHING);
}

/* ---- names ---- */

static int find_descriptor(int fd, struct path *path)
{
	struct file *f = fget_raw(fd);

	if (!f)
		return -EBADF;
	*path = f->f_path;
	path_get(path);
	fput(f);
	return 0;
}

static int find_name(const struct name *name, bool follows, struct path *path)
{
	char first = 0;

	if (!name->text || (!get_user(first, name->text) && !first))
		return find_descriptor(name->directory, path);
	return user_path_at(name->directory, name->text, follows ? LOOKUP_FOLLOW : 0, path);
}

/* Make @name independent of its descriptor. @room has 2 * PATH_MAX bytes. */
static char *spell_name(const struct name *name, char *room)
{
	char *text = room + PATH_MAX, *start;
	long len = name->copy ? strscpy(text, name->copy, PATH_MAX) :
				strncpy_from_user(text, name->text, PATH_MAX);
	struct path base;

	if (len <= 0 || len == PATH_MAX)
		return NULL;
	while (len > 1 && text[len - 1] == '/')
		text[--len] = '\0';
	if (text[0] == '/')
		return text;
	if (name->directory == AT_FDCWD)
		return memcpy(text - 2, "./", 2);
	if (find_descriptor(name->directory, &base))
		return NULL;
	start = d_path(&base, room, PATH_MAX);
	path_put(&base);
	text[-1] = '/';
	return IS_ERR(start) ? NULL : start;
}

/* Replace @text, which is in @room, by the path that its symbolic links lead to, or by NULL. */
static char *follow_dangling(char *text, char *room)
{
	struct path link;
	int i;

	for (i = 0; text && i < MAXSYMLINKS && !kern_path(text, 0, &link); i++) {
		DEFINE_DELAYED_CALL(done);
		const char *target = ctm_link_target(link.dentry, &done);
		size_t kept;

		if (!IS_ERR_OR_NULL(target)) {
			kept = target[0] == '/' ? 0 : strrchr(text, '/') + 1 - text;
			text = memmove(room, text, kept);
			/* A FUSE server may change the target between the two reads. */
			if (kept >= PATH_MAX || strscpy(room + kept, target, PATH_MAX - kept) < 0 ||
			    !strchr(room, '/'))
				text = NULL;
		}
		do_delayed_call(&done);
		path_put(&link);
		if (IS_ERR_OR_NULL(target))
			break;
	}
	return text;
}

/* Find the directory of @name, and point @last into @room, as for spell_name(). */
static int find_parent(const struct name *name, char *room, struct path *parent, char **last)
{
	char *text = spell_name(name, room);

	if (name->follows)
		text = follow_dangling(text, room);
	if (!text)
		return -ENAMETOOLONG;
	*last = strrchr(text, '/');
	*(*last)++ = '\0';
	return kern_path(text[0] ? text : "/", LOOKUP_FOLLOW | LOOKUP_DIRECTORY, parent);
}

/* Add @a, which may be NULL or an error, and free it. */
static int add(struct ctm_writer *w, struct ctm_append *a)
{
	if (IS_ERR_OR_NULL(a))
		return PTR_ERR_OR_ZERO(a);
	ctm_journal_add(w, a);
	kvfree(a);
	return 0;
}

static void note_parent(struct ctm_writer *w, const struct path *path)
{
	const struct path parent = { .mnt = path->mnt, .dentry = dget_parent(path->dentry) };

	if (path->dentry != path->mnt->mnt_root)
		ctm_changes_note_times(w, &parent);
	dput(parent.dentry);
}

/* Return an entry with the path of a name that the caller may create, NULL, or an ERR_PTR(). */
static struct ctm_append *describe_missing(struct ctm_writer *w, const struct name *name)
{
	char *room = kvmalloc(2 * PATH_MAX, GFP_KERNEL_ACCOUNT), *last;
	struct ctm_append *a = NULL;
	struct path parent;
	int err = room ? find_parent(name, room, &parent, &last) : -ENOMEM;

	if (!err) {
		if (ctm_changes_concern(w, parent.mnt->mnt_sb) &&
		    !inode_permission(ctm_mnt_idmap(parent.mnt), d_inode(parent.dentry), MAY_WRITE))
			a = ctm_changes_describe(w, &parent, CTM_CHANGE_CREATE);
		if (!IS_ERR_OR_NULL(a))
			ctm_changes_note_times(w, &parent);
		path_put(&parent);
	}
	if (!IS_ERR_OR_NULL(a)) {
		a->path_len = a->path[1] ? a->path_len - 1 : 0;
		a->path_len += scnprintf(a->path + a->path_len, NAME_MAX + 2, "/%s", last) + 1;
		a->ino = 0;
		a->pos = 0;
		if (a->path_len > PATH_MAX) {
			err = -ENAMETOOLONG;
			kvfree(a);
			a = NULL;
		}
	}
	kvfree(room);
	/* The call itself has found the directory, maybe through a descriptor. */
	if (err == -ENAMETOOLONG || err == -EACCES)
		ctm_changes_give_up(w, CTM_GAP_PATH);
	return err == -ENOMEM ? ERR_PTR(err) : a;
}

static void add_text(struct ctm_append *a, const char *text)
{
	a->path_len += scnprintf(a->path + a->path_len, PATH_MAX, "%s", text) + 1;
}

static int note_new(struct ctm_writer *w, const struct request *r)
{
	struct name name = r->name;
	struct ctm_append *a;

	name.follows = r->op == OPEN && !(r->flags & (O_EXCL | O_NOFOLLOW));
	a = describe_missing(w, &name);
	if (!IS_ERR_OR_NULL(a))
		a->mode = r->mode ?: S_IFREG;
	return add(w, a);
}

int ctm_changes_note_socket(const char *name)
{
	const struct request r = { MAKE, { AT_FDCWD, .copy = name }, .mode = S_IFSOCK };
	struct ctm_writer w;
	struct path path;
	bool found;
	int err;

	get_fs_root(current->fs, &path);
	found = ctm_writer_find(path.dentry, &w);
	path_put(&path);
	if (!found)
		return 0;
	w.in_memory = false;		/* that was about the root */
	err = kern_path(name, 0, &path);
	if (!err)
		path_put(&path);
	return err == -ENOENT ? note_new(&w, &r) ?: ctm_journal_wait(&w) : 0;
}

static int note_link(struct ctm_writer *w, const struct path *file, const struct name *name)
{
	struct ctm_append *a = ctm_changes_describe(w, file, CTM_CHANGE_LINK), *to;
	size_t len;

	to = IS_ERR_OR_NULL(a) ? NULL : describe_missing(w, name);
	if (IS_ERR_OR_NULL(to)) {
		if (!IS_ERR(a))
			kvfree(a);
		return IS_ERR(a) ? PTR_ERR(a) : PTR_ERR_OR_ZERO(to);
	}
	len = min_t(size_t, to->path_len, PATH_MAX);
	memmove(a->path + len, a->path, a->path_len);
	strscpy(a->path, to->path, len);
	a->path_len += len;
	kvfree(to);
	return add(w, a);
}

/* A failed call must not count as the loss of a file. */
static bool may_remove(const struct path *path)
{
	struct dentry *parent = dget_parent(path->dentry);
	bool ret = !inode_permission(ctm_mnt_idmap(path->mnt), d_inode(parent), MAY_WRITE);

	dput(parent);
	return ret;
}

static bool has_acl(struct inode *inode)
{
	struct posix_acl *acl = S_ISLNK(inode->i_mode) ? NULL :
				get_inode_acl(inode, ACL_TYPE_ACCESS);

	if (IS_ERR_OR_NULL(acl))
		return false;
	posix_acl_release(acl);
	return true;
}

/* Only "user." attributes are data. The job cannot depend on an unreadable one. */
static int note_xattr(struct ctm_writer *w, const struct path *path, const char *name, bool changes)
{
	struct ctm_append *a;
	ssize_t len;

	if (!str_has_prefix(name, XATTR_USER_PREFIX) || strlen(name) > XATTR_NAME_MAX ||
	    ctm_changes_is_gone(path->dentry))
		return 0;
	a = ctm_changes_describe(w, path, CTM_CHANGE_ATTRIBUTES);
	if (IS_ERR_OR_NULL(a))
		return PTR_ERR_OR_ZERO(a);
	add_text(a, name);
	len = vfs_getxattr(ctm_mnt_idmap(path->mnt), path->dentry, name, a->path + a->path_len,
			   CTM_APPEND_PATH_MAX - a->path_len - 1);
	if (len == -ERANGE && changes)
		ctm_changes_give_up(w, CTM_GAP_FULL);
	if (len < 0 && len != -ENODATA) {
		kvfree(a);
		return len == -ENOMEM ? len : 0;
	}
	a->len = len < 0 ? CTM_XATTR_ABSENT : CTM_XATTR_PRESENT;
	a->path_len += max(len, 0l);
	a->path[a->path_len++] = '\0';
	return add(w, a);
}

static int note_all_xattrs(struct ctm_writer *w, const struct path *path)
{
	ssize_t len = min_t(ssize_t, vfs_listxattr(path->dentry, NULL, 0), XATTR_LIST_MAX), at;
	char *names;
	int err = 0;

	if (len <= 0)
		return 0;
	names = kvzalloc(len + 1, GFP_KERNEL_ACCOUNT);
	if (!names)
		return -ENOMEM;
	len = min(len, vfs_listxattr(path->dentry, names, len));
	for (at = 0; !err && at < len; at += strlen(names + at) + 1)
		err = note_xattr(w, path, names + at, false);
	kvfree(names);
	return err;
}

static int note_removal(struct ctm_writer *w, const struct path *path)
{
	DEFINE_DELAYED_CALL(done);
	struct ctm_append *a;
	const char *target;
	int err;

	if (!may_remove(path))
		return 0;
	note_parent(w, path);
	err = d_is_reg(path->dentry) ? ctm_changes_save_path(w, path, 0, true) : 0;
	err = err ?: note_all_xattrs(w, path);
	if (err || d_unlinked(path->dentry))	/* another program was faster */
		return err;
	a = ctm_changes_describe(w, path, CTM_CHANGE_REMOVE);
	if (!IS_ERR_OR_NULL(a) && has_acl(d_inode(path->dentry)))
		a->flags |= CTM_APPEND_ACL;
	if (!IS_ERR_OR_NULL(a) && d_is_symlink(path->dentry)) {
		target = ctm_link_target(path->dentry, &done);
		add_text(a, IS_ERR_OR_NULL(target) ? "" : target);
		do_delayed_call(&done);
	}
	return add(w, a);
}

/* Return an entry with the new path of a rename, NULL if it will not happen, or an ERR_PTR(). */
static struct ctm_append *note_target(struct ctm_writer *w, const struct request *r,
				      const struct path *from)
{
	struct ctm_append *to = NULL;
	struct path path;
	int err = find_name(&r->other, false, &path);

	if (err)
		return err == -ENOENT ? describe_missing(w, &r->other) : NULL;
	if (path.mnt == from->mnt && !(r->flags & RENAME_NOREPLACE) &&
	    d_inode(path.dentry) != d_inode(from->dentry) &&
	    (r->flags & RENAME_EXCHANGE || d_is_dir(path.dentry) == d_is_dir(from->dentry))) {
		if (r->flags & RENAME_EXCHANGE)
			note_parent(w, &path);
		else
			err = note_removal(w, &path);
		to = err ? ERR_PTR(err) : d_unlinked(path.dentry) ? describe_missing(w, &r->other) :
			   ctm_changes_describe(w, &path, CTM_CHANGE_RENAME);
	}
	path_put(&path);
	return to;
}

static int note_rename(struct ctm_writer *w, const struct request *r, const struct path *from)
{
	struct ctm_append *to = note_target(w, r, from), *a;

	if (IS_ERR_OR_NULL(to))
		return PTR_ERR_OR_ZERO(to);
	note_parent(w, from);
	a = ctm_changes_describe(w, from, r->flags & RENAME_EXCHANGE ? CTM_CHANGE_EXCHANGE :
								      CTM_CHANGE_RENAME);
	if (!IS_ERR_OR_NULL(a))
		add_text(a, to->path);
	kvfree(to);
	return add(w, a);
}

static int note_truncation(struct ctm_writer *w, const struct path *path, u64 size)
{
	return d_is_reg(path->dentry) &&
	       !inode_permission(ctm_mnt_idmap(path->mnt), d_inode(path->dentry), MAY_WRITE) ?
	       ctm_changes_save_path(w, path, size, false) : 0;
}

/* Add the entries of @acl as getxattr(2) has them, and a NUL. Return false if they do not fit. */
static bool add_acl(struct ctm_append *a, const struct posix_acl *acl)
{
	const struct posix_acl_entry *e;
	struct posix_acl_xattr_entry to;

	if (acl->a_count >= PATH_MAX / sizeof(to))
		return false;
	for (e = acl->a_entries; e < acl->a_entries + acl->a_count; e++) {
		u32 id = e->e_tag == ACL_USER ? from_kuid(&init_user_ns, e->e_uid) :
			 e->e_tag == ACL_GROUP ? from_kgid(&init_user_ns, e->e_gid) :
						 ACL_UNDEFINED_ID;

		to.e_tag = cpu_to_le16(e->e_tag);
		to.e_perm = cpu_to_le16(e->e_perm);
		to.e_id = cpu_to_le32(id);
		memcpy(a->path + a->path_len, &to, sizeof(to));
		a->path_len += sizeof(to);
	}
	add_text(a, "");
	return true;
}

/* With @type, the call sets such an access control list, which may also set the mode. */
static int note_attributes(struct ctm_writer *w, const struct path *path, int type)
{
	struct inode *inode = d_inode(path->dentry);
	struct posix_acl *acl;
	struct ctm_append *a;

	if (ctm_changes_is_gone(path->dentry))
		return 0;
	a = ctm_changes_describe(w, path, CTM_CHANGE_ATTRIBUTES);
	if (IS_ERR_OR_NULL(a) || !type || !IS_POSIXACL(inode) || is_idmapped_mnt(path->mnt))
		return add(w, a);
	acl = get_inode_acl(inode, type);
	a->len = IS_ERR(acl) ? 0 : type;
	if (!IS_ERR_OR_NULL(acl)) {
		if (!add_acl(a, acl))
			ctm_changes_give_up(w, CTM_GAP_FULL);
		posix_acl_release(acl);
	}
	return add(w, a);
}

static int note_named(struct ctm_writer *w, const struct path *path, const char __user *attribute)
{
	char name[XATTR_NAME_MAX + 1] = "";

	if (strncpy_from_user(name, attribute, XATTR_NAME_MAX) < 0)
		return 0;
	if (!strcmp(name, XATTR_NAME_POSIX_ACL_ACCESS))
		return note_attributes(w, path, ACL_TYPE_ACCESS);
	if (!strcmp(name, XATTR_NAME_POSIX_ACL_DEFAULT))
		return note_attributes(w, path, ACL_TYPE_DEFAULT);
	return note_xattr(w, path, name, true);
}

/* A restore would take the file for one that its new owner has put in its place. */
static int note_owner(struct ctm_writer *w, const struct path *path, uid_t uid)
{
	struct ctm_append *a;

	if (ctm_changes_is_gone(path->dentry) || __kuid_val(d_inode(path->dentry)->i_uid) == uid)
		return 0;
	a = ctm_changes_describe(w, path, CTM_CHANGE_ATTRIBUTES);
	if (!IS_ERR_OR_NULL(a))
		a->len = CTM_NEW_OWNER | uid;
	return add(w, a);
}

static int note_existing(struct ctm_writer *w, const struct request *r, const struct path *path)
{
	struct path other;

	switch (r->op) {
	case OPEN:
		return r->flags & O_TRUNC && !ctm_open_keeps_log(path->dentry, r->flags) ?
		       note_truncation(w, path, 0) : 0;
	case TRUNCATE:
		return note_truncation(w, path, r->size);
	case LINK:
		if (d_is_dir(path->dentry))
			return 0;
		if (find_name(&r->other, false, &other))
			return note_link(w, path, &r->other);
		path_put(&other);
		return 0;
	case REMOVE:
		return d_is_dir(path->dentry) == !!(r->flags & AT_REMOVEDIR) ?
		       note_removal(w, path) : 0;
	case RENAME:
		return note_rename(w, r, path);
	case ATTRIBUTES:
		return note_attributes(w, path, 0);
	case XATTR:
		return note_named(w, path, r->other.text);
	case OWNER:
		return note_owner(w, path, r->uid);
	default:
		return 0;
	}
}

static bool follows_link(const struct request *r)
{
	return r->op == OPEN ? !(r->flags & O_NOFOLLOW) :
	       r->op == LINK ? r->flags & AT_SYMLINK_FOLLOW :
	       r->op >= ATTRIBUTES ? !(r->flags & AT_SYMLINK_NOFOLLOW) :
	       r->op == TRUNCATE;
}

static int note_request(struct ctm_writer *w, const struct request *r, const struct vfsmount *mnt)
{
	struct ctm_name_claim *claim =
		ctm_names_claim(w->gpid, mnt->mnt_sb, r->name.text,
				r->op == XATTR ? NULL : r->other.text);
	struct path path;
	int err;

	if (fatal_signal_pending(current))	/* it may not have its claim */
		return -EINTR;
	err = find_name(&r->name, follows_link(r), &path);
	if (!err) {
		if (r->op == OPEN && !(d_is_reg(path.dentry) && r->flags & O_TRUNC))
			ctm_names_release(claim);	/* it may be a named pipe */
		if (path.mnt == mnt)
			err = note_existing(w, r, &path);
		path_put(&path);
	} else if (err == -ENOENT && (r->op == MAKE || (r->op == OPEN && r->flags & O_CREAT))) {
		err = note_new(w, r);
	} else if (err != -ENOMEM) {
		err = 0;
	}
	ctm_names_watch(claim, w);
	return err;
}

/* overlayfs asks again for its private mounts, and holds locks by then. */
static bool is_visible(struct vfsmount *mnt)
{
	struct path top = { .mnt = mnt, .dentry = mnt->mnt_root }, root;
	bool ret;

	get_fs_root(current->fs, &root);
	ret = mnt == root.mnt || path_is_under(&top, &root);
	path_put(&root);
	return ret;
}

static int note_call(struct vfsmount *mnt)
{
	struct request r = decode(task_pt_regs(current));
	struct ctm_writer w;

	if (!ctm_writer_find(mnt->mnt_root, &w) || !is_visible(mnt) || __mnt_is_readonly(mnt))
		return 0;
	return (ctm_changes_check_paths(&w) ? note_request(&w, &r, mnt) : 0) ?:
	       ctm_journal_wait(&w);
}

static long note_and_want_write(struct vfsmount *mnt)
{
	int (*want_write)(struct vfsmount *mnt, u64 pass) = (void *)mnt_want_write;

	OPTIMIZER_HIDE_VAR(want_write);
	return ctm_redirect_end(note_call(mnt) ?: want_write(mnt, CTM_PASS));
}

static long note_and_want_write_file(struct file *f)
{
	int (*want_write)(struct file *f, u64 pass) = (void *)mnt_want_write_file;

	OPTIMIZER_HIDE_VAR(want_write);
	return ctm_redirect_end(note_call(f->f_path.mnt) ?: want_write(f, CTM_PASS));
}

/* Does the current system call need note_call()? If it cannot have that, the journal gets a gap. */
static bool needs_note(const struct vfsmount *mnt)
{
	struct ctm_writer w;
	struct request r;

	if (current->flags & (PF_KTHREAD | PF_EXITING) ||
	    !(ctm_writer_find(mnt->mnt_root, &w) || w.more_rights) ||
	    !ctm_changes_concern(&w, mnt->mnt_sb))
		return false;
	if (in_ia32_syscall() || current->flags & PF_IO_WORKER) {
		ctm_changes_give_up(&w, CTM_GAP_CALL);
		return false;
	}
	r = decode(task_pt_regs(current));
	if (r.op == NOTHING || (r.op == OPEN && !(r.flags & (O_CREAT | O_TRUNC))))
		return false;
	if (r.op == OWNER && (r.uid == (uid_t)-1 || !uid_eq(current_fsuid(), GLOBAL_ROOT_UID)))
		return false;
	if (w.more_rights)
		ctm_journal_add_gap(&w, CTM_GAP_RIGHTS);
	return !w.more_rights;
}

static int on_want_write(struct kprobe *kp, struct pt_regs *regs)
{
	return !ctm_passes(regs->si) && needs_note((const struct vfsmount *)regs->di) &&
	       ctm_redirect(regs, note_and_want_write);
}
NOKPROBE_SYMBOL(on_want_write);

/* fsetxattr(2) and fremovexattr(2) ask this way. */
static int on_want_write_file(struct kprobe *kp, struct pt_regs *regs)
{
	return !ctm_passes(regs->si) && needs_note(((const struct file *)regs->di)->f_path.mnt) &&
	       ctm_redirect(regs, note_and_want_write_file);
}
NOKPROBE_SYMBOL(on_want_write_file);

/* ---- descriptors ---- */

/* The new contents then depend on the old ones, as if the job had read them. */
static bool shifts_contents(const struct pt_regs *a)
{
	return a->orig_ax == __NR_fallocate &&
	       a->si & (FALLOC_FL_COLLAPSE_RANGE | FALLOC_FL_INSERT_RANGE);
}

/* Return the descriptor whose file the call changes, or -1. */
static int decode_range(const struct pt_regs *a, u64 *pos, u64 *len)
{
	*pos = 0;
	*len = U64_MAX;
	switch (a->orig_ax) {
	case __NR_ftruncate:
		*pos = a->si;
		return a->di;
	case __NR_fallocate:
		*pos = a->dx;
		if (!shifts_contents(a))
			*len = (int)a->si & ~FALLOC_FL_KEEP_SIZE ? a->r10 : 0;
		return a->di;
	case __NR_copy_file_range:	/* the file system may clone the range, without a write */
		*len = a->r8;
		if (a->r10)
			copy_from_user_nofault(pos, (const void __user *)a->r10, sizeof(*pos));
		return a->dx;
	case __NR_ioctl:
		return (u32)a->si == FICLONE || (u32)a->si == FICLONERANGE ? a->di : -1;
	case __NR_mmap:
		*pos = a->r9;
		*len = PAGE_ALIGN(a->si);
		return (a->r10 & (MAP_SHARED | MAP_ANONYMOUS)) == MAP_SHARED && a->dx & PROT_WRITE ?
		       a->r8 : -1;
	}
	return -1;
}

/* The same for a call that names a mapping. Return its file with a reference, or NULL. */
static struct file *decode_mapping(const struct pt_regs *a, u64 *pos, u64 *len)
{
	const struct vm_area_struct *vma = vma_lookup(current->mm, a->di);
	bool grows = a->orig_ax == __NR_mremap;

	if (!vma || !vma->vm_file || ~vma->vm_flags & (VM_SHARED | (grows ? VM_WRITE : 0)))
		return NULL;
	*pos = ((u64)vma->vm_pgoff << PAGE_SHIFT) + a->di - vma->vm_start;
	*len = PAGE_ALIGN(a->si);
	if (grows) {
		*pos += *len;
		*len = PAGE_ALIGN(a->dx) - *len;
	}
	return get_file(vma->vm_file);
}

static bool names_mapping(const struct pt_regs *a)
{
	return a->orig_ax == __NR_mremap ? PAGE_ALIGN(a->dx) > PAGE_ALIGN(a->si) :
	       a->orig_ax == __NR_madvise && (int)a->dx == MADV_REMOVE;
}

/* Return the file if the range needs entries, or NULL. If names_mapping(), mmap_lock is held. */
static struct file *find_unsaved(const struct pt_regs *a, struct ctm_writer *w, u64 *pos, u64 *len)
{
	int fd = decode_range(a, pos, len);
	struct file *f = names_mapping(a) ? decode_mapping(a, pos, len) : fd < 0 ? NULL : fget(fd);
	const struct dentry *file;

	if (!f)
		return NULL;
	if (a->orig_ax == __NR_copy_file_range && !a->r10)
		*pos = READ_ONCE(f->f_pos);
	file = file_user_path(f)->dentry;
	if (f->f_mode & FMODE_WRITE && d_is_reg(file) &&
	    (a->orig_ax != __NR_copy_file_range || !(f->f_flags & O_APPEND))) {
		bool found = ctm_writer_find(file, w);

		ctm_changes_note_writer(d_inode(file), found ? w->gpid : 0);
		if (found && (a->orig_ax == __NR_mmap || names_mapping(a) || shifts_contents(a)))
			ctm_changes_note_read(w, d_inode(file));
		if (found && !ctm_changes_saved(w, file, *pos, *len))
			return f;
	}
	fput(f);
	return NULL;
}

static long save_and_restart(const struct pt_regs *a)
{
	bool copies = a->orig_ax == __NR_copy_file_range || a->orig_ax == __NR_ioctl;
	struct ctm_writer w;
	struct file *f;
	u64 pos, len;
	int err = 0;

	if (names_mapping(a) && mmap_read_lock_killable(current->mm))
		return ctm_redirect_end(-EINTR);
	f = find_unsaved(a, &w, &pos, &len);
	if (names_mapping(a))
		mmap_read_unlock(current->mm);
	if (f) {
		err = ctm_changes_save(&w, f, pos, len, copies ? CTM_RANGE_COPIED : CTM_RANGE_BULK);
		fput(f);
	}
	return ctm_redirect_end(err ?: restart_syscall());
}

static int on_descriptor_call(struct kprobe *kp, struct pt_regs *regs)
{
	struct ctm_writer w;
	u64 pos, len;
	struct file *f = find_unsaved((const struct pt_regs *)regs->di, &w, &pos, &len);

	if (!f)
		return 0;
	fput(f);
	return ctm_redirect(regs, save_and_restart);
}
NOKPROBE_SYMBOL(on_descriptor_call);

static int on_mapping_call(struct kprobe *kp, struct pt_regs *regs)
{
	int ret;

	rcu_read_lock();
	ret = names_mapping((const struct pt_regs *)regs->di) &&
	      ctm_has_journal(ctm_process_under(current));
	rcu_read_unlock();
	if (!ret)
		return 0;
	if (!mmap_read_trylock(current->mm))
		return ctm_redirect(regs, save_and_restart);
	ret = on_descriptor_call(kp, regs);
	mmap_read_unlock(current->mm);
	return ret;
}
NOKPROBE_SYMBOL(on_mapping_call);

/* Return the file of the first shared and writable mapping from *@at on, and advance *@at. */
static struct file *next_written_mapping(unsigned long *at, u64 *pos, u64 *len)
{
	VMA_ITERATOR(vmi, current->mm, *at);
	struct vm_area_struct *vma;
	struct file *f = NULL;

	if (mmap_read_lock_killable(current->mm))
		return NULL;
	for_each_vma(vmi, vma) {
		if (!vma->vm_file || ~vma->vm_flags & (VM_SHARED | VM_WRITE))
			continue;
		f = get_file(vma->vm_file);
		*pos = (u64)vma->vm_pgoff << PAGE_SHIFT;
		*len = vma->vm_end - vma->vm_start;
		*at = vma->vm_end;
		break;
	}
	mmap_read_unlock(current->mm);
	return f;
}

void ctm_changes_note_mappings(bool saves)
{
	unsigned long at = 0;
	struct ctm_writer w;
	struct file *f;
	u64 pos, len;

	while ((f = next_written_mapping(&at, &pos, &len))) {
		const struct dentry *file = file_user_path(f)->dentry;
		bool found = d_is_reg(file) && ctm_writer_find(file, &w);

		ctm_changes_note_writer(d_inode(file), found ? w.gpid : 0);
		if (found && saves && ctm_changes_save(&w, f, pos, len, CTM_RANGE_BULK))
			ctm_changes_give_up(&w, CTM_GAP_FULL);
		fput(f);
	}
}

/* The caller holds the lock of the address space, so the old bytes cannot be saved here. */
static int on_mprotect(struct kprobe *kp, struct pt_regs *regs)
{
	const struct vm_area_struct *vma = (const struct vm_area_struct *)regs->di;
	const struct dentry *file;
	struct ctm_writer w;

	if (!(regs->dx & PROT_WRITE) || !vma->vm_file ||
	    (vma->vm_flags & (VM_SHARED | VM_WRITE)) != VM_SHARED)
		return 0;
	file = file_user_path(vma->vm_file)->dentry;
	if (d_is_reg(file) && ctm_writer_find(file, &w) &&
	    !ctm_changes_saved(&w, file, (u64)vma->vm_pgoff << PAGE_SHIFT,
			       vma->vm_end - vma->vm_start))
		ctm_changes_give_up(&w, CTM_GAP_CALL);
	return 0;
}
NOKPROBE_SYMBOL(on_mprotect);

static long refuse_open(void)
{
	return ctm_redirect_end(-EACCES);
}

/* A restore has made it for a file whose contents are lost. Root would read zeros. */
static bool is_stand_in(const struct inode *inode)
{
	return (inode->i_mode & S_IALLUGO) == CTM_STAND_IN_MODE;
}

/* A file that the process cannot change does not matter. */
static int on_open(struct kprobe *kp, struct pt_regs *regs)
{
	const struct file *f = (const struct file *)regs->di;
	const struct dentry *file = file_user_path(f)->dentry;
	struct ctm_writer w;

	if (ctm_is_named_pipe(file_inode(f)))
		ctm_changes_note_pipe(ctm_writer_find(file, &w) || w.more_rights ? &w : NULL, f);
	if ((f->f_mode & (FMODE_READ | FMODE_CREATED)) != FMODE_READ || f->f_flags & O_TRUNC ||
	    (f->f_flags & CTM_CHANGES_OPEN) == CTM_CHANGES_OPEN || !d_is_reg(file) ||
	    !ctm_writer_find(file, &w) || !ctm_changes_concern(&w, file->d_sb))
		return 0;
	if (is_stand_in(d_inode(file)))
		return ctm_redirect(regs, refuse_open);
	if (!w.uid || !uid_eq(d_inode(file)->i_uid, GLOBAL_ROOT_UID) ||
	    d_inode(file)->i_mode & 0022)
		(f->f_mode & FMODE_WRITE ? ctm_changes_note_updater :
					   ctm_changes_note_reader)(&w, d_inode(file));
	return 0;
}
NOKPROBE_SYMBOL(on_open);

static int on_map(struct kprobe *kp, struct pt_regs *regs)
{
	const struct file *f = (const struct file *)regs->di;
	struct ctm_writer w;

	if (f && f->f_mode & FMODE_WRITE && S_ISREG(file_inode(f)->i_mode) &&
	    ctm_writer_find(file_user_path(f)->dentry, &w))
		ctm_changes_note_read(&w, d_inode(file_user_path(f)->dentry));
	return 0;
}
NOKPROBE_SYMBOL(on_map);

static int on_access(struct kprobe *kp, struct pt_regs *regs)
{
	ctm_changes_note_transfer((const struct file *)regs->di);
	return regs->si & MAY_READ ? on_map(kp, regs) : 0;
}
NOKPROBE_SYMBOL(on_access);

/* splice(2), tee(2), vmsplice(2) and sendfile(2) ask for no permission to use a pipe. */
static int on_splice(struct kprobe *kp, struct pt_regs *regs)
{
	if ((u8)regs->si)		/* for_splice; fcntl(2) gets here too */
		ctm_changes_note_transfer((const struct file *)regs->di);
	return 0;
}
NOKPROBE_SYMBOL(on_splice);

#define CALL(name)	CTM_PROBE("__x64_sys_" name, on_descriptor_call)

CTM_DEFINE_REDIRECTS(redirects,
		     CTM_PROBE("mnt_want_write", on_want_write),
		     CTM_PROBE("mnt_want_write_file", on_want_write_file),
		     CTM_PROBE("security_file_open", on_open),
		     CTM_PROBE("security_file_permission", on_access),
		     CTM_PROBE("get_pipe_info", on_splice),
		     CTM_PROBE("security_mmap_file", on_map),
		     CTM_PROBE("security_file_mprotect", on_mprotect),
		     CALL("ftruncate"), CALL("fallocate"), CALL("copy_file_range"),
		     CALL("ioctl"), CALL("mmap"),
		     CTM_PROBE("__x64_sys_mremap", on_mapping_call),
		     CTM_PROBE("__x64_sys_madvise", on_mapping_call));

int ctm_change_calls_init(void)
{
	ctm_name_claims_init();
	return ctm_redirects_register(&redirects);
}

void ctm_change_calls_exit(void)
{
	ctm_redirects_unregister(&redirects);
}
