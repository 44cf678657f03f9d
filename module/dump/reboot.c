// SPDX-License-Identifier: GPL-2.0
/*
 * Names what a process has at home that does not survive a reboot of the home node.
 *
 * Only a file that has a name on a disk can be opened again, and without its locks.
 */
#include <linux/file.h>
#include <linux/magic.h>
#include <linux/slab.h>

#include "compat/compat.h"
#include "dump/internal.h"
#include "remote/deputy.h"

/* The process's POSIX locks may have another owner by now, so look at the open file. */
static bool has_lock(struct file *f)
{
	struct file_lock_context *ctx = locks_inode_context(file_inode(f));
	struct file_lock_core *l;
	bool found = false;

	if (!ctx)
		return false;
	spin_lock(&ctx->flc_lock);
	list_for_each_entry(l, &ctx->flc_posix, flc_list)
		found |= l->flc_file == f;
	list_for_each_entry(l, &ctx->flc_flock, flc_list)
		found |= l->flc_file == f;
	spin_unlock(&ctx->flc_lock);
	return found;
}

static const char *why_lost(struct file *f)
{
	struct inode *inode = file_inode(f);
	unsigned long magic = inode->i_sb->s_magic;

	if (S_ISFIFO(inode->i_mode))
		return "a pipe to a program outside";
	if (S_ISSOCK(inode->i_mode))
		return "a socket or connection";
	if (S_ISCHR(inode->i_mode))
		return "a terminal or device";
	if (!(S_ISREG(inode->i_mode) || S_ISDIR(inode->i_mode)) || magic == ANON_INODE_FS_MAGIC)
		return "an object that is shared with a program outside";
	if (has_lock(f))
		return "a lock";
	if (!inode->i_nlink || d_unlinked(f->f_path.dentry))
		return "a removed file";
	if (magic == TMPFS_MAGIC || magic == RAMFS_MAGIC || magic == HUGETLBFS_MAGIC ||
	    magic == PROC_SUPER_MAGIC || magic == SYSFS_MAGIC)
		return "a file that is only in memory";
	return NULL;
}

void ctm_explain_file_reboot(struct ctm_explain_ctx *x, struct file *f, char *buf)
{
	const char *why = why_lost(f), *path = why ? ctm_path(file_user_path(f), buf) : NULL;

	if (why)
		ctm_note(x, "reboot", "%s: %s", why, IS_ERR(path) ? "?" : path);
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
	while ((f = ctm_deputy_next_file(x->p, &handle))) {
		ctm_explain_file_reboot(x, f, buf);
		fput(f);
		cond_resched();
	}
	kvfree(buf);
	return 0;
}
