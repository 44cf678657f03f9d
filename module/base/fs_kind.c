// SPDX-License-Identifier: GPL-2.0
/* Kinds of file systems. */
#include <linux/ctype.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <linux/major.h>
#include <linux/tty.h>
#include <linux/user_namespace.h>

#include "base/fs_kind.h"
#include "core/fs_magic.h"
#include "compat/compat.h"

/* Is this a network or cluster file system that several machines can mount? */
bool ctm_fs_shared(const struct super_block *sb)
{
	return ctm_magic_is_shared(sb->s_magic);
}

bool ctm_fs_holds_files(const struct super_block *sb)
{
	switch (sb->s_magic) {
	case DEBUGFS_MAGIC: case TRACEFS_MAGIC: case SECURITYFS_MAGIC: case HUGETLBFS_MAGIC:
	case BPF_FS_MAGIC: case DEVPTS_SUPER_MAGIC: case EFIVARFS_MAGIC: case PSTOREFS_MAGIC:
		return false;
	}
	return !(sb->s_iflags & SB_I_NOEXEC) && !(sb->s_flags & (SB_KERNMOUNT | SB_NOUSER)) &&
	       strcmp(sb->s_type->name, "devtmpfs");
}

bool ctm_fs_channels(const struct super_block *sb)
{
	return sb->s_magic == PIPEFS_MAGIC || sb->s_magic == SOCKFS_MAGIC ||
	       sb->s_magic == DEVPTS_SUPER_MAGIC;
}

bool ctm_is_named_pipe(const struct inode *inode)
{
	return S_ISFIFO(inode->i_mode) && inode->i_sb->s_magic != PIPEFS_MAGIC;
}

bool ctm_fs_local(const struct super_block *sb)
{
	return !ctm_fs_shared(sb) &&
	       (sb->s_type->fs_flags & FS_REQUIRES_DEV || sb->s_magic == TMPFS_MAGIC ||
		(sb->s_magic == OVERLAYFS_SUPER_MAGIC && !ctm_fs_users(sb)));
}

bool ctm_fs_disk(const struct super_block *sb)
{
	return (ctm_fs_local(sb) && sb->s_magic != TMPFS_MAGIC) || !strcmp(sb->s_type->name, "zfs");
}

bool ctm_overlay_counts(const struct file *f)
{
	return file_inode(f)->i_sb->s_magic == OVERLAYFS_SUPER_MAGIC && f->f_pos <= U32_MAX;
}

bool ctm_fs_users(const struct super_block *sb)
{
	return sb->s_magic == FUSE_SUPER_MAGIC || sb->s_user_ns != &init_user_ns;
}

bool ctm_is_proc_pid_file(const struct file *f)
{
	const struct dentry *d = f->f_path.dentry;

	while (!IS_ROOT(d) && !IS_ROOT(d->d_parent))
		d = d->d_parent;
	return isdigit(d->d_name.name[0]);
}

const char *ctm_link_target(struct dentry *link, struct delayed_call *done)
{
	if (!d_is_symlink(link))
		return ERR_PTR(-EINVAL);
	/* A magic link needs a method of its own for readlink(2). So do the links of AFS. */
	if (link->d_sb->s_magic == PROC_SUPER_MAGIC ||
	    (d_inode(link)->i_op->readlink && !ctm_fs_holds_files(link->d_sb)))
		return ERR_PTR(-ELOOP);
	return vfs_get_link(link, done);
}

#define USB_ACM_MAJOR		166
#define USB_SERIAL_MAJOR	188
#define HVC_MAJOR		229

/* The kernel does not export the file operations of terminals, so go by the device number. */
bool ctm_is_console(const struct inode *inode)
{
	unsigned int major = imajor(inode);

	return S_ISCHR(inode->i_mode) &&
	       (major == TTY_MAJOR || major == USB_ACM_MAJOR || major == USB_SERIAL_MAJOR ||
		major == HVC_MAJOR || inode->i_rdev == MKDEV(TTYAUX_MAJOR, 1));
}

struct tty_struct *ctm_tty_of(const struct file *f)
{
	dev_t dev = file_inode(f)->i_rdev;
	bool tty = ctm_is_console(file_inode(f)) ||
		   (MAJOR(dev) >= UNIX98_PTY_SLAVE_MAJOR &&
		    MAJOR(dev) < UNIX98_PTY_SLAVE_MAJOR + UNIX98_PTY_MAJOR_COUNT) ||
		   dev == MKDEV(TTYAUX_MAJOR, 0) ||	/* /dev/tty */
		   dev == MKDEV(TTYAUX_MAJOR, 2);	/* /dev/ptmx */

	return S_ISCHR(file_inode(f)->i_mode) && tty && f->private_data ?
		((struct tty_file_private *)f->private_data)->tty : NULL;
}

bool ctm_has_other_alias(const struct dentry *d)
{
	struct inode *inode = d_inode(d);
	struct dentry *alias;
	bool ret = false;

	spin_lock(&inode->i_lock);
	for_each_alias(alias, inode)
		ret |= alias != d && d_count(alias);
	spin_unlock(&inode->i_lock);
	return ret;
}
