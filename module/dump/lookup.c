// SPDX-License-Identifier: GPL-2.0
/*
 * Path lookup that does not enter file systems which users serve.
 *
 * The kernel keeps root out of a user's FUSE mount only if it was mounted without allow_other.
 * Otherwise the user decides how long a lookup takes, and no signal ends the wait. This file
 * therefore looks up one component at a time.
 */
#include <linux/cred.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <linux/mount.h>
#include <linux/namei.h>
#include <linux/seq_file.h>
#include <linux/slab.h>

#include "base/fs_kind.h"
#include "compat/compat.h"
#include "dump/file_id.h"
#include "process/deadline.h"
#include "remote/homefs.h"

/* FUSE shows the user who mounted it as its first option. */
static bool is_served_by_user(struct super_block *sb)
{
	char text[64] = "";
	struct seq_file m = { .buf = text, .size = sizeof(text) };

	if (sb->s_magic != FUSE_SUPER_MAGIC)
		return false;
	if (sb->s_user_ns != &init_user_ns || !sb->s_op->show_options ||
	    sb->s_op->show_options(&m, sb->s_root))
		return true;
	/* Only root can mount virtiofs, which has no such option. */
	return str_has_prefix(text, ",user_id=") && !str_has_prefix(text, ",user_id=0,");
}

bool ctm_fs_untrusted(struct super_block *sb)
{
	return sb->s_user_ns != &init_user_ns || is_served_by_user(sb) || ctm_fs_view(sb);
}

bool ctm_may_wait_for(struct super_block *sb)
{
	return !uid_eq(current_uid(), GLOBAL_ROOT_UID) ||
	       (sb->s_user_ns == &init_user_ns && !is_served_by_user(sb));
}

/* @todo has PATH_MAX bytes, and the rest of the path starts at *@rest. Put the link before it. */
static int expand_link(const struct path *link, char *todo, char **rest)
{
	DEFINE_DELAYED_CALL(done);
	const char *target;
	size_t len, more = strlen(*rest);
	int err = -ELOOP;

	target = ctm_link_target(link->dentry, &done);
	if (IS_ERR(target))
		return PTR_ERR(target);
	len = strlen(target);
	if (len + more + 2 <= PATH_MAX) {
		memmove(todo + len + 1, *rest, more + 1);
		memcpy(todo, target, len);
		todo[len] = '/';
		*rest = todo;
		err = 0;
	}
	do_delayed_call(&done);
	return err;
}

/* A path walk would wait for the directory's lock without a deadline, unless the name is cached. */
static int descend(const struct path *at, const char *name, unsigned int flags, struct path *next)
{
	struct inode *dir = d_inode(at->dentry);
	struct dentry *cached = NULL;
	int err;

	if (d_is_dir(at->dentry) && strcmp(name, ".") && dir->i_sb->s_magic != AUTOFS_SUPER_MAGIC) {
		if (!ctm_dir_lock(dir, true))
			return -EBUSY;
		cached = ctm_lookup_locked(name, at->dentry);
		inode_unlock_shared(dir);
		if (IS_ERR(cached))
			return PTR_ERR(cached);
	}
	err = cached && d_is_negative(cached) ? -ENOENT :
	      vfs_path_lookup(at->dentry, at->mnt, name, flags, next);
	dput(cached);
	return err;
}

/* A file server knows no capabilities, and an OFFER has no supplementary groups. */
static int descend_in_group(const struct path *at, const char *name, unsigned int flags,
			    struct path *next)
{
	int err = descend(at, name, flags, next);
	const struct cred *own;
	struct cred *member;

	if (err != -EACCES || !ctm_fs_shared(at->dentry->d_sb) || !(current->flags & PF_KTHREAD) ||
	    uid_eq(current_fsuid(), GLOBAL_ROOT_UID) || current_user_ns() != &init_user_ns ||
	    !cap_raised(current_cap(), CAP_DAC_READ_SEARCH))
		return err;
	member = prepare_creds();
	if (!member)
		return -ENOMEM;
	member->fsgid = d_inode(at->dentry)->i_gid;
	own = override_creds(member);
	err = descend(at, name, flags, next);
	revert_creds(own);
	put_cred(member);
	return err;
}

/* Look up one component in @at. */
static int step(const struct path *at, const char *name, bool last, struct path *next)
{
	struct dentry *parent;

	if (strcmp(name, ".."))
		return descend_in_group(at, name, last ? 0 : LOOKUP_AUTOMOUNT, next);
	*next = *at;
	path_get(next);
	while (next->dentry == next->mnt->mnt_root && follow_up(next))
		;
	if (next->dentry != next->mnt->mnt_root) {
		parent = dget_parent(next->dentry);
		dput(next->dentry);
		next->dentry = parent;
	}
	return 0;
}

static void replace_path(struct path *path, const struct path *with)
{
	path_get(with);
	path_put(path);
	*path = *with;
}

/* Move @at along @todo. The references keep a user from swapping in a mount on the way. */
static int walk(const struct path *root, char *todo, struct path *at)
{
	unsigned int links = 0;
	char *rest = todo, *name;
	struct path next;
	int err = 0;

	while (!err && (name = strsep(&rest, "/"))) {
		if (!*name)
			continue;
		err = step(at, name, !rest, &next);
		if (err)
			break;
		if (rest && is_served_by_user(next.dentry->d_sb)) {
			err = -EXDEV;
		} else if (!rest || !d_is_symlink(next.dentry)) {
			replace_path(at, &next);
		} else {
			err = ++links > MAXSYMLINKS ? -ELOOP : expand_link(&next, todo, &rest);
			if (*todo == '/')
				replace_path(at, root);
		}
		path_put(&next);
	}
	return err;
}

int ctm_lookup_in(const struct path *root, const char *name, struct path *path)
{
	char *buf = kzalloc(PATH_MAX, GFP_KERNEL);
	int err = !buf ? -ENOMEM : strscpy(buf, name, PATH_MAX) < 0 ? -ENAMETOOLONG : 0;

	if (!err) {
		*path = *root;
		path_get(path);
		err = walk(root, buf, path);
		if (err)
			path_put(path);
	}
	kfree(buf);
	return err;
}

int ctm_lookup(const char *name, struct path *path)
{
	struct path root;
	/* The usual case: all components are cached, so no file system is asked. */
	int err = kern_path(name, LOOKUP_CACHED | LOOKUP_NO_MAGICLINKS, path);

	if (err) {
		err = kern_path("/", 0, &root);
		if (err)
			return err;
		err = ctm_lookup_in(&root, name, path);
		path_put(&root);
	}
	if (err || !is_served_by_user(path->dentry->d_sb))
		return err;
	path_put(path);
	return -EXDEV;
}
