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

#include "base/fs_kind.h"
#include "compat/compat.h"
#include "core/fs_magic.h"
#include "dump/internal.h"
#include "remote/file.h"
#include "remote/homefs.h"

#define SEARCH_TIME	(5 * HZ)
#define NEXT_NAMES	32
#define SUMMED_MAX	16384			/* entries before a position that are always read */
#define SKEW_NS		(60 * NSEC_PER_SEC)	/* of a server's clock */

static const char in_part[] = "a directory that it has read in part (try again)";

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
 * @counts: their positions may be a count, and so change with the directory
 * @until: the deadline, in jiffies
 * @moved: the last call has passed an entry, and may not have reached the end
 * @found: the index in @name of the entry at the position, or -1
 * @passed: the ctm_name_sum() of the entries that were skipped
 */
struct name_search {
	struct dir_context ctx;
	u64 name[NEXT_NAMES];
	int count;
	bool counts;
	unsigned long until;
	bool moved;
	int found;
	u64 passed;
};

static bool note_name(struct dir_context *ctx, const char *name, int len, loff_t pos, u64 ino,
		      unsigned int type)
{
	struct name_search *s = container_of(ctx, struct name_search, ctx);

	s->moved = s->count < NEXT_NAMES;
	if (s->moved)
		s->name[s->count++] = ctm_name_hash(name, len);
	return s->moved;
}

static bool peek_name(struct dir_context *ctx, const char *name, int len, loff_t pos, u64 ino,
		      unsigned int type)
{
	note_name(ctx, name, len, pos, ino, type);
	container_of(ctx, struct name_search, ctx)->moved = false;
	return false;
}

static bool skip_others(struct dir_context *ctx, const char *name, int len, loff_t pos, u64 ino,
			unsigned int type)
{
	struct name_search *s = container_of(ctx, struct name_search, ctx);
	u64 hash = ctm_name_hash(name, len);

	for (s->found = s->count - 1; s->found >= 0 && s->name[s->found] != hash; s->found--)
		;
	s->moved = s->found < 0 && time_before(jiffies, s->until);
	if (s->moved)
		s->passed = ctm_name_sum(s->passed, hash);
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
	s->passed = CTM_NO_NAMES;
	f->f_pos = from;
	do {
		s->moved = false;
		err = ctm_dir_iterate(f, &s->ctx);
	} while (!err && s->moved);
	return err;
}

static bool is_in_place(struct file *f, struct name_search *s, loff_t pos)
{
	return !read_entries(f, s, skip_others, pos, 0) && !s->found;
}

/* Other programs may have removed some of the entries. The first one that is left is next. */
static int find_names(struct ctm_open *o, struct name_search *s, struct file *f)
{
	loff_t pos = o->file->f_pos;
	bool late;
	int err;

	if ((!s->counts || pos > SUMMED_MAX) && is_in_place(f, s, pos)) {
		o->next_name = s->counts ? s->name[0] : 0;
		return 0;
	}
	err = read_entries(f, s, skip_others, 0, SEARCH_TIME);
	if (err)
		return err;
	if (s->found >= 0) {
		o->shift = (u64)f->f_pos - pos;
		o->next_name = s->name[s->found];
		o->names_before = s->passed;
		return 0;
	}
	late = !time_before(jiffies, s->until);
	if (late && !is_in_place(f, s, pos))
		return -ETIMEDOUT;
	o->next_name = late ? s->name[0] : 0;
	o->at_end = !late && s->count < NEXT_NAMES;
	return late || o->at_end ? 0 : -ENOENT;
}

/*
 * Many FUSE servers count the entries of a list that they make for each open file. If the process
 * has removed or added some since, its next one has another position in a new list.
 * On SMB, only the new list is read. O_SYNC tells a view that the process is not the reader.
 */
static const char *find_position(struct ctm_open *o, bool smb)
{
	const struct cred *own = override_creds(o->file->f_cred);
	int flags = O_RDONLY | O_DIRECTORY | O_LARGEFILE | (smb ? O_SYNC : 0);
	struct file *f = dentry_open(&o->file->f_path, flags, o->file->f_cred);
	loff_t pos = o->file->f_pos;
	struct name_search s = { };
	struct file *ahead = smb ? f : o->file;
	int err = PTR_ERR_OR_ZERO(f) ?: read_entries(ahead, &s, note_name, pos, 0);

	/* Old versions of libfuse count bytes, of which each entry has a multiple of 8. */
	s.counts = !err && pos <= U32_MAX &&
		   (s.count < NEXT_NAMES || ahead->f_pos - pos == s.count ||
		    IS_ALIGNED(pos | ahead->f_pos, 8));
	o->file->f_pos = pos;
	o->at_end = !err && !s.count;
	if (!err && s.count)
		err = find_names(o, &s, f);
	if (!IS_ERR(f))
		fput(f);
	revert_creds(own);
	return !err ? NULL :
	       err == -ETIMEDOUT ? "a directory that is too slow to find its place in (try again)" :
	       err == -ENOENT ? "a directory whose next entries have been removed (try again)" :
	       in_part;
}

/* An overlay counts too. It cannot go back on a tmpfs, so this looks only at the next entry. */
static const char *find_on_overlay(struct ctm_open *o)
{
	const struct cred *own = override_creds(o->file->f_cred);
	struct file *f = dentry_open(&o->file->f_path, O_RDONLY | O_DIRECTORY | O_LARGEFILE,
				     o->file->f_cred);
	struct name_search s = { };
	int err = PTR_ERR_OR_ZERO(f) ?: read_entries(o->file, &s, peek_name, o->file->f_pos, 0) ?:
		  read_entries(f, &s, skip_others, 0, SEARCH_TIME);

	if (!err && s.found >= 0) {
		o->shift = (u64)f->f_pos - o->file->f_pos;
		o->next_name = s.name[0];
		o->names_before = s.passed;
	}
	if (!IS_ERR(f))
		fput(f);
	revert_creds(own);
	return o->next_name ? NULL : "a directory whose next entry cannot be found (try again)";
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

static const char *smb_obstacle(const struct ctm_files *t, struct ctm_open *o)
{
	if (!is_unchanged(t, o->file))
		return "an SMB directory that has changed, and that it is reading";
	return t->frozen && t->checkpoint ? find_position(o, true) : NULL;
}

/* Return why the position cannot be restored, or NULL. */
static const char *obstacle(const struct ctm_files *t, struct ctm_open *o)
{
	struct super_block *sb = file_inode(o->file)->i_sb;
	int left;

	if (o->home_path) {
		if (!t->c || !ctm_magic_is_smb(sb->s_magic) || (t->at_home && !t->frozen))
			return NULL;
		if (t->at_home && t->c->may_retry)
			t->c->unasked++;	/* the last attempt leaves it to the view */
		return "an SMB directory that it is reading, which the destination does not have";
	}
	/* A running process may still read to the end. */
	if (o->kind != CTM_FILE_PATH || (!t->frozen && (ctm_fs_local(sb) || ctm_fs_view(sb))))
		return NULL;
	if (ctm_fs_local(sb)) {
		left = ctm_dir_unread(o->file);
		o->at_end = !left;
		if (left > 0 && (t->checkpoint || t->fork) && ctm_overlay_counts(o->file))
			return find_on_overlay(o);
		return left == -ENOMEM || left == -EINTR ||
		       (left > 0 && !t->checkpoint && !t->fork) ? in_part : NULL;
	}
	switch (ctm_homefs_kind(o->file)) {
	case 0:
		return NULL;
	case CTM_HOMEFS_SMB:
		return smb_obstacle(t, o);
	case CTM_HOMEFS_FUSE:
		if (!ctm_fs_view(sb) && !ctm_may_wait_for(sb))
			return "a directory of a user's FUSE mount that it is reading";
		return t->frozen ? find_position(o, false) : NULL;
	}
	return in_part;
}

void ctm_dir_classify(struct ctm_files *t, struct ctm_open *o)
{
	const char *why = !o->refused[0] && o->file->f_pos ? obstacle(t, o) : NULL;

	if (why)
		strscpy(o->refused, why, sizeof(o->refused));
}
