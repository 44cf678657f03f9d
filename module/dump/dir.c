// SPDX-License-Identifier: GPL-2.0
/*
 * The read position of an open directory.
 *
 * The position is a cookie that only the issuing file system understands. If each node has its own
 * file system, the same path names a different directory on the destination, or one that is stored
 * in a different order. Only the start and the end have the same meaning there.
 */
#include <linux/cred.h>
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/magic.h>

#include "compat/compat.h"
#include "dump/internal.h"
#include "remote/file.h"

#define SEARCH_TIME	(5 * HZ)

bool ctm_dir_at_end(struct file *f)
{
	return f->f_pos && ctm_fs_local(file_inode(f)->i_sb) && !ctm_dir_unread(f, NULL);
}

/* Such a directory follows a cursor while it is open, but lseek(2) counts its entries again. */
loff_t ctm_dir_position(const struct file *f)
{
	struct dentry *dir = f->f_path.dentry, *child;
	loff_t pos = 2;		/* behind "." and ".." */

	if (f->f_op->iterate_shared != dcache_readdir || f->f_pos <= pos)
		return f->f_pos;
	spin_lock(&dir->d_lock);
	ctm_for_each_child(child, dir) {
		if (child == f->private_data)
			break;
		pos += simple_positive(child);
	}
	spin_unlock(&dir->d_lock);
	return pos;
}

struct name_search {
	struct dir_context ctx;
	char name[NAME_MAX + 1];
	unsigned long until;
	bool moved, found;
};

static bool skip_others(struct dir_context *ctx, const char *name, int len, loff_t pos, u64 ino,
			unsigned int type)
{
	struct name_search *s = container_of(ctx, struct name_search, ctx);

	s->found = len == strlen(s->name) && !memcmp(name, s->name, len);
	s->moved = !s->found && time_before(jiffies, s->until);
	return s->moved;
}

/* Put @f before the entry s->name, if that comes behind @from within @time. */
static bool seek_name(struct file *f, struct name_search *s, loff_t from, unsigned long time)
{
	s->until = jiffies + time;
	s->moved = vfs_llseek(f, from, SEEK_SET) == from;
	while (s->moved) {
		s->moved = false;
		if (iterate_dir(f, &s->ctx))
			return false;
	}
	return s->found;
}

/*
 * SMB and many FUSE servers count the entries of a list that they make for each open file. If the
 * process has removed or added some since, its next one has another position in a new list.
 */
static bool find_position(struct ctm_open *o)
{
	struct name_search s = { .ctx.actor = skip_others };
	const struct cred *own = override_creds(o->file->f_cred);
	int left = ctm_dir_unread(o->file, s.name);
	struct file *f = left > 0 ? dentry_open(&o->file->f_path, O_RDONLY, o->file->f_cred) : NULL;

	o->at_end = !left;
	if (!IS_ERR_OR_NULL(f)) {
		if (seek_name(f, &s, o->file->f_pos, 0) || seek_name(f, &s, 0, SEARCH_TIME))
			o->shift = (u64)f->f_pos - o->file->f_pos;
		fput(f);
	}
	revert_creds(own);
	return o->at_end || s.found;
}

static bool may_count_entries(const struct ctm_open *o)
{
	struct super_block *sb = file_inode(o->file)->i_sb;

	return sb->s_magic == CIFS_SUPER_MAGIC || sb->s_magic == SMB2_SUPER_MAGIC ||
	       (sb->s_magic == FUSE_SUPER_MAGIC && !ctm_fs_untrusted(sb));
}

static bool position_fits(const struct ctm_files *t, struct ctm_open *o)
{
	int left;

	if (!ctm_fs_local(file_inode(o->file)->i_sb))
		return o->kind != CTM_FILE_PATH || !may_count_entries(o) || find_position(o);
	left = ctm_dir_unread(o->file, NULL);
	o->at_end = !left;
	return left != -ENOMEM && left != -EINTR && (left <= 0 || t->checkpoint || t->fork);
}

void ctm_dir_classify(struct ctm_files *t, struct ctm_open *o)
{
	if (!t->frozen)	/* a running process may still read to the end */
		return;
	if (!o->refused[0] && !o->home_path && o->file->f_pos && !position_fits(t, o))
		strscpy(o->refused, "a directory that it has read in part (try again)",
			sizeof(o->refused));
}
