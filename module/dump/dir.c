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
#include <linux/timekeeping.h>
#include <linux/xxhash.h>

#include "compat/compat.h"
#include "core/fs_magic.h"
#include "dump/internal.h"
#include "remote/file.h"
#include "remote/homefs.h"

#define SEARCH_TIME	(5 * HZ)
#define NEXT_NAMES	32
#define SKEW_NS		(60 * NSEC_PER_SEC)	/* of a server's clock */

bool ctm_dir_at_end(struct file *f)
{
	return f->f_pos && ctm_fs_local(file_inode(f)->i_sb) && !ctm_dir_unread(f);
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

/**
 * struct name_search - a search for the entries that a process would read next
 * @ctx: for iterate_dir()
 * @name: hashes of their names, in order
 * @count: their number
 * @until: the deadline, in jiffies
 * @moved: the last call has passed an entry, and may not have reached the end
 * @found: the index in @name of the entry at the position, or -1
 */
struct name_search {
	struct dir_context ctx;
	u64 name[NEXT_NAMES];
	int count;
	unsigned long until;
	bool moved;
	int found;
};

static bool note_name(struct dir_context *ctx, const char *name, int len, loff_t pos, u64 ino,
		      unsigned int type)
{
	struct name_search *s = container_of(ctx, struct name_search, ctx);

	s->moved = s->count < NEXT_NAMES;
	if (s->moved)
		s->name[s->count++] = xxh64(name, len, 0);
	return s->moved;
}

static bool skip_others(struct dir_context *ctx, const char *name, int len, loff_t pos, u64 ino,
			unsigned int type)
{
	struct name_search *s = container_of(ctx, struct name_search, ctx);
	u64 hash = xxh64(name, len, 0);

	for (s->found = s->count - 1; s->found >= 0 && s->name[s->found] != hash; s->found--)
		;
	s->moved = s->found < 0 && time_before(jiffies, s->until);
	return s->moved;
}

/* Read @f from the position @from until @actor stops. It may take @time. */
static int read_entries(struct file *f, struct name_search *s, filldir_t actor, loff_t from,
			unsigned long time)
{
	int err;

	s->ctx.actor = actor;
	s->until = jiffies + time;
	s->found = -1;
	f->f_pos = from;
	do {
		s->moved = false;
		err = ctm_dir_iterate(f, &s->ctx);
	} while (!err && s->moved);
	return err;
}

/* Other programs may have removed some of the entries. The first one that is left is next. */
static bool find_names(struct ctm_open *o, struct name_search *s, struct file *f)
{
	loff_t pos = o->file->f_pos;

	if (!read_entries(f, s, skip_others, pos, 0) && !s->found)
		return true;
	if (read_entries(f, s, skip_others, 0, SEARCH_TIME))
		return false;
	if (s->found >= 0)
		o->shift = (u64)f->f_pos - pos;
	else
		o->at_end = s->count < NEXT_NAMES && time_before(jiffies, s->until);
	return s->found >= 0 || o->at_end;
}

/*
 * Many FUSE servers count the entries of a list that they make for each open file. If the process
 * has removed or added some since, its next one has another position in a new list.
 */
static bool find_position(struct ctm_open *o)
{
	const struct cred *own = override_creds(o->file->f_cred);
	struct name_search s = { };
	loff_t pos = o->file->f_pos;
	bool ok = !read_entries(o->file, &s, note_name, pos, 0);
	struct file *f;

	o->file->f_pos = pos;
	o->at_end = ok && !s.count;
	if (ok && s.count) {
		f = dentry_open(&o->file->f_path, O_RDONLY | O_DIRECTORY | O_LARGEFILE,
				o->file->f_cred);
		ok = !IS_ERR(f) && find_names(o, &s, f);
		if (!IS_ERR(f))
			fput(f);
	}
	revert_creds(own);
	return ok;
}

/*
 * SMB counts too, but reading ahead makes it start a new list, and the job would skip entries. So
 * the position holds only if the directory has not changed since the job can have opened it.
 */
static bool is_unchanged(const struct ctm_files *t, struct file *f)
{
	s64 age = ktime_get_boottime_ns() - t->tree->m[0].leader->start_boottime;
	const struct cred *own = override_creds(f->f_cred);
	struct kstat st;
	int err = vfs_getattr(&f->f_path, &st, STATX_MTIME, AT_STATX_FORCE_SYNC);

	revert_creds(own);
	return !err && timespec64_to_ns(&st.mtime) < (s64)ktime_get_real_ns() - age - SKEW_NS;
}

/* Return why the position cannot be restored, or NULL. */
static const char *obstacle(const struct ctm_files *t, struct ctm_open *o)
{
	static const char in_part[] = "a directory that it has read in part (try again)";
	struct super_block *sb = file_inode(o->file)->i_sb;
	int left;

	if (o->home_path) {
		if (!t->c || !ctm_magic_is_smb(sb->s_magic))
			return NULL;
		if (t->at_home && t->c->may_retry)
			t->c->unasked++;	/* the last attempt leaves it to the view */
		return "an SMB directory that it is reading, which the destination does not have";
	}
	if (ctm_fs_local(sb)) {
		left = ctm_dir_unread(o->file);
		o->at_end = !left;
		return left == -ENOMEM || left == -EINTR ||
		       (left > 0 && !t->checkpoint && !t->fork) ? in_part : NULL;
	}
	switch (o->kind == CTM_FILE_PATH ? ctm_homefs_kind(o->file) : 0) {
	case CTM_HOMEFS_SMB:
		return is_unchanged(t, o->file) ? NULL :
		       "an SMB directory that has changed, and that it is reading";
	case CTM_HOMEFS_FUSE:
		if (!ctm_fs_view(sb) && !ctm_may_wait_for(sb))
			return "a directory of a user's FUSE mount that it is reading";
		return find_position(o) ? NULL : in_part;
	}
	return NULL;
}

void ctm_dir_classify(struct ctm_files *t, struct ctm_open *o)
{
	const char *why;

	if (!t->frozen)	/* a running process may still read to the end */
		return;
	why = !o->refused[0] && o->file->f_pos ? obstacle(t, o) : NULL;
	if (why)
		strscpy(o->refused, why, sizeof(o->refused));
}
