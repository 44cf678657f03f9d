// SPDX-License-Identifier: GPL-2.0
/*
 * Takes back changes to files; see saved_undo.h.
 *
 * A first pass over the journal finds out what has happened to each file. A second one goes
 * backwards, and reverses each change. An entry precedes its change, which may have failed, and
 * other programs have gone on meanwhile. So each step first checks that the name has the inode that
 * the entry expects.
 *
 * The decisions and the result of each step are recorded for a further attempt; see saved_progress.h.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <glob.h>
#include <limits.h>
#include <linux/stddef.h>
#include <poll.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/io.h"
#include "common/kept_file.h"
#include "common/path_set.h"
#include "continuumctl/util/output.h"
#include "lib/text.h"
#include "saved_fault.h"
#include "saved_place.h"
#include "saved_progress.h"
#include "saved_temporary.h"
#include "saved_undo.h"

#define NAMED_MAX	5
#define GUARD_STEP	256		/* entries between two questions to the guard */
#define GUARD_BYTES	(16 << 20)	/* the same within a large file */
#define OLD_PIECE	(64 << 10)
#define SEARCH_MS	2000		/* for all searches for other names of files */
#define SCAN_MS		2000		/* for all searches for other programs' files */
#define STEP_NS		2000000000	/* an interrupted step may have taken that long */
#define TICK_MS		20		/* of the times of files, at most */
#define COARSE_TICK_MS	2000		/* the same if they have no fractions */
#define NOT_SIZED	UINT64_MAX
#define REMOVED		"is removed: the process has made it since the checkpoint"
#define PUT_BACK	"is put back as it was at the checkpoint"
#define IMPOSTOR	"it belongs to another user now"
#define NO_FUSE		"its FUSE file system is not mounted"
#define ADVICE		"; --keep-output goes on with the files as they are"

/* One file, from the checkpoint or its creation until it loses its last name. */
struct file {
	struct file *next;
	struct file *heir;		/* the next with its inode; the same if its removal has failed */
	uint64_t ino;
	uint32_t dev, fsuid;
	dev_t volume;			/* see saved_journal_volume() */
	int64_t saved_ns;		/* the time of the checkpoint */
	const char *first, *last;	/* its paths in the first and the last entry */
	const char *former;		/* if that entry is a rename: its old path */
	const char *origin;		/* @first as it was at the checkpoint; see find_origins() */
	const char *link;		/* another name that the process has given it */
	const char *other;		/* the last path that differs from @first */
	char *seen;			/* the name under which the second pass has last seen it */
	struct ctm_append **later;	/* its appends that the second pass has come by */
	size_t later_count, appends;
	const struct ctm_append *described;	/* the first entry that has its attributes */
	const struct ctm_append *grown;	/* the first append, if it precedes @sized */
	const struct ctm_append *sized;	/* the first SIZE entry */
	const struct ctm_append *shed;	/* the last removal that has left it another name */
	struct move *move;		/* its last rename, unless a later entry has its path */
	size_t first_at;		/* the index of the entry with @first */
	size_t last_at;			/* that of the entry with @last */
	size_t sized_at;		/* that of @sized */
	size_t renamed_at;		/* 1 + the index of its first rename, or 0 */
	uint64_t size;			/* from that entry, or NOT_SIZED */
	uint64_t appended, last_len;	/* bytes of all appends, and of the last write */
	uint64_t append_end;		/* where that write would end */
	bool is_directory;		/* after a crash, a file may have a directory's old number */
	bool created, removed;
	bool overwritten;
	bool has_old_file;		/* see journal_old.h */
	bool retimed;			/* an entry after @sized has another time */
	bool lost, lost_whole;		/* see CTM_CHANGE_LOST */
	const struct ctm_append *unfilled;	/* has its path while it is @remade but incomplete */

	/* What cannot be found out again from the journal. */
	__struct_group(state, state, /* no attributes */,
		uint64_t now;		/* its inode number, which changes if it is made again */
		int64_t checked_ns;	/* a later write is not this restore's */
		uid_t owner;		/* after its last entry, or since it was made again */
		bool stayed;		/* its @move has failed */
		bool missing;		/* at its last path, when the restore began */
		bool read;
		bool foreign;		/* another program has written to it */
		bool touched_later;	/* somebody has changed its attributes since the end */
		bool intact;		/* it has only lost a name, so its contents are not lost */
		bool left;		/* its contents are not put back */
		bool warns;		/* that it is not put back */
		bool replaced;		/* by its copy among the temporary files */
		bool lost_acl;		/* it is made again without that, so it stays private */
		bool stand_in;		/* see make_stand_in() */
		bool remade, gone, changed;	/* by the second pass */
		char copy[sizeof(SAVED_CUT_COPY)];	/* has its latest contents, unless "" */
	);
};

/* A rename of a directory, or an exchange. It changes the paths of other files too. */
struct move {
	size_t at;			/* the index of its entry */
	size_t next_at;			/* that of the next entry with the file's path */
	const char *next;		/* that path, or NULL */
	bool replaces;			/* the new name had a file */
	bool failed;
};

/* The result of undoing one entry. */
struct step {
	struct state file;
	bool seen;			/* under the entry's path */
	bool taken;			/* as in struct name */
	uint8_t remarks;		/* a bit for each enum remark */
};

enum remark { NOT_EMPTY, STAND_IN, EMPTIED, COPY, NO_ACL, TAKEN_AWAY, REMARKS };

static const char *const remarks[] = {
	[NOT_EMPTY] = "is new since the checkpoint, but stays: it has other files",
	[STAND_IN] = "has lost its contents, and has an unreadable stand-in, which the process will remove again",
	[EMPTIED] = "has lost its contents, and comes back empty; the process will write it again",
	[COPY] = "comes back as a copy: its other hard links were not found",
	[NO_ACL] = "has lost its access control list, so only its owner has access",
	[TAKEN_AWAY] = "is new since the checkpoint, and another program has taken it away; the process will make it again",
};

/* What is known about a path. */
struct name {
	const char *path;
	size_t created_at;		/* 1 + the index of a CREATE entry that has no file yet, or 0 */
	size_t lost_at;			/* 1 + the index at which it lost a file for good, or 0 */
	bool emptied;			/* its last entry so far is a removal */
	bool taken;			/* it has a file of another program */
	bool stays;			/* it has a directory that the process has made */
};

struct undo {
	const struct saved_files *saved;
	struct saved_journal *journal;
	struct file **file;		/* of each entry, or NULL */
	struct file *files, **end;
	void *by_inode, *by_path;
	size_t moved_at;		/* 1 + the index of the last rename of a directory */
	struct move *moves;
	size_t move_count;
	const char *searched;		/* for other names beside this one, since the last rename */
	int64_t search_ms;		/* the time that those searches have taken */
	int64_t began_ns;		/* a file with a later ctime was changed by this restore */
	bool acting;			/* with the rights of @fsuid */
	uint32_t fsuid;
	bool changed;
	uint8_t remarks;		/* of the present step */
	const char *removed[NAMED_MAX];	/* the last names without a struct file */
	unsigned int removals, said;
};

static bool has_more_names(const struct ctm_append *a)
{
	return a->nlink > 1 && !S_ISDIR(a->mode);
}

static bool gives_away(const struct ctm_append *a)
{
	return a->kind == CTM_CHANGE_ATTRIBUTES && a->len & CTM_NEW_OWNER;
}

static int refuse(const char *path, const char *why)
{
	fail(-ESTALE, "%s cannot be put back as it was at the checkpoint: %s" ADVICE,
	     printable_path(path), why);
	return -ESTALE;
}

static void say(struct undo *u, const char *path, const char *what, const char *more)
{
	if (u->said++ < NAMED_MAX)
		fprintf(stderr, "continuumctl: %s %s%s\n", printable_path(path), what, more);
}

static void *must(void *memory)
{
	if (!memory)
		exit(fail(-ENOMEM, "%s", strerror(ENOMEM)));
	return memory;
}

static void keep_file(void *file)
{
	(void)file;
}

/* ---- first pass ---- */

static int compare_inodes(const void *one, const void *other)
{
	const struct file *a = one, *b = other;

	if (a->is_directory != b->is_directory)
		return a->is_directory - b->is_directory;
	if (a->volume != b->volume)
		return a->volume > b->volume ? 1 : -1;
	return a->dev != b->dev ? (a->dev > b->dev) - (a->dev < b->dev) :
				  (a->ino > b->ino) - (a->ino < b->ino);
}

static int compare_names(const void *one, const void *other)
{
	return strcmp(((const struct name *)one)->path, ((const struct name *)other)->path);
}

static struct name *name_of(struct undo *u, const char *path)
{
	struct name key = { .path = path }, **found = tfind(&key, &u->by_path, compare_names);

	return found ? *found : *(struct name **)must(
		tsearch(memcpy(must(malloc(sizeof(key))), &key, sizeof(key)), &u->by_path,
			compare_names));
}

static struct file *file_of(struct undo *u, size_t index, const char *path)
{
	const struct ctm_append *a = u->journal->entry[index];
	struct file key = {
		.ino = a->ino, .dev = a->dev, .fsuid = a->fsuid, .now = a->ino, .size = NOT_SIZED,
		.first = a->kind == CTM_CHANGE_LINK && a->nlink ? saved_second_part(a) : path,
		.is_directory = a->kind != CTM_CHANGE_APPEND && S_ISDIR(a->mode), .first_at = index,
		.saved_ns = u->journal->head->made_ns, .volume = saved_journal_volume(a),
	};
	struct file **found = tfind(&key, &u->by_inode, compare_inodes), *f;
	struct name *name;

	if (found && !(*found)->removed)
		return *found;
	if (!path)
		return NULL;
	f = memcpy(must(malloc(sizeof(key))), &key, sizeof(key));
	if (found) {
		(*found)->heir = f;
		*found = f;
	} else {
		must(tsearch(f, &u->by_inode, compare_inodes));
	}
	*u->end = f;
	u->end = &f->next;
	name = name_of(u, f->first);
	if (a->kind == CTM_CHANGE_LINK && !a->nlink) {
		f->created = true;		/* a file of O_TMPFILE gets its first name */
	} else if (name->created_at > u->moved_at) {
		f->created = true;
		u->file[name->created_at - 1] = f;
	}
	name->created_at = 0;
	return f;
}

static void note_contents(struct file *f, const struct ctm_append *a, size_t index)
{
	bool matters;

	if (a->kind == CTM_CHANGE_SIZE && !f->sized) {
		f->sized = a;
		f->sized_at = index;
		f->size = f->created ? 0 : a->pos;
		f->foreign |= f->created && !f->link && a->pos > f->appended;
	}
	matters = f->sized && a->pos < f->size;
	f->read |= a->kind != CTM_CHANGE_APPEND && a->flags & CTM_APPEND_READ;
	f->retimed |= f->sized && a->kind != CTM_CHANGE_APPEND && a->path_len &&
		      a->time_ns != f->sized->time_ns;
	f->overwritten |= matters && a->kind == CTM_CHANGE_DATA;
	/* After a checkpoint that has failed, the module offers the file again. The first copy counts. */
	f->has_old_file |= matters && a->kind == CTM_CHANGE_DATA && a->call;
	matters &= !f->has_old_file;
	f->lost |= matters && a->kind == CTM_CHANGE_LOST && a->path_len;
	f->lost_whole |= matters && a->kind == CTM_CHANGE_LOST && a->flags & CTM_APPEND_WHOLE;
	f->foreign |= f->sized && a->kind == CTM_CHANGE_FOREIGN;
}

/* Return the path of @a, or NULL. That of an append gets a NUL in a copy. */
static const char *path_of(struct undo *u, const struct ctm_append *a)
{
	struct ctm_append *copy;

	if (a->kind != CTM_CHANGE_APPEND)
		return a->path_len ? a->path : NULL;
	copy = must(saved_journal_copy(u->journal, a, a->path, a->path_len));
	return copy->path;
}

static void note_rename(struct undo *u, struct file *f, const struct ctm_append *a, size_t index)
{
	struct name *to = name_of(u, saved_second_part(a));
	bool exchange = a->kind == CTM_CHANGE_EXCHANGE;

	if (S_ISDIR(a->mode) || exchange) {
		f->move = &u->moves[u->move_count++];
		*f->move = (struct move){ .at = index, .replaces = exchange || to->emptied };
	}
	if (S_ISDIR(a->mode))
		u->moved_at = index + 1;
	f->last = to->path;
	f->former = a->path;
	f->renamed_at = f->renamed_at ?: index + 1;
	to->created_at = 0;
	to->emptied = false;
}

static void study_entry(struct undo *u, size_t index)
{
	const struct ctm_append *a = u->journal->entry[index];
	const char *path = path_of(u, a);
	struct file *f;

	if (a->kind == CTM_CHANGE_CREATE) {
		name_of(u, path)->created_at = index + 1;
		name_of(u, path)->emptied = false;
		return;
	}
	if (a->kind == CTM_CHANGE_TIMES && name_of(u, path)->created_at > u->moved_at)
		return;
	/* Without a path, it can concern a file on any of the shared file systems. */
	for (f = u->files; f && !path && !a->dev; f = f->next)
		if (f->ino == a->ino && !f->dev && !f->removed)
			note_contents(f, a, index);
	if (!path && !a->dev)
		return;
	f = u->file[index] = file_of(u, index, path);
	if (!f)
		return;
	if (path && f->move) {
		f->move->next_at = index;
		f->move->next = a->kind == CTM_CHANGE_LINK ? saved_second_part(a) : path;
	}
	if (path) {
		f->last = path;
		f->last_at = index;
		f->former = NULL;
		f->move = NULL;
	}
	if (path && a->kind != CTM_CHANGE_APPEND) {
		f->described = f->described ?: a;
		f->owner = gives_away(a) ? (uid_t)a->len : a->uid;
	}
	if (path && a->kind != CTM_CHANGE_REMOVE && strcmp(path, f->first))
		f->other = path;
	note_contents(f, a, index);
	if (a->kind == CTM_CHANGE_APPEND) {
		if (a->pos < f->append_end && f->append_end - a->pos <= f->last_len)
			f->appended -= f->append_end - a->pos;	/* that write was short */
		f->append_end = a->pos + a->len;
		f->appended += a->len;
		f->last_len = a->last_len;
		f->appends++;
		f->grown = f->grown ?: f->sized ? NULL : a;
	} else if (a->kind == CTM_CHANGE_LINK) {
		f->link = path;
	} else if (a->kind == CTM_CHANGE_REMOVE) {
		f->removed = !has_more_names(a);
		f->shed = f->removed ? f->shed : a;
		name_of(u, path)->emptied = true;
	} else if (a->kind == CTM_CHANGE_RENAME || a->kind == CTM_CHANGE_EXCHANGE) {
		note_rename(u, f, a, index);
	}
}

/* ---- places ---- */

/* The members of root's job may be other users, who must not borrow root's rights. */
static bool act_as(struct undo *u, uint32_t fsuid)
{
	if (!u->acting || u->fsuid != fsuid) {
		saved_files_return_rights();
		u->fsuid = fsuid;
		u->acting = !saved_files_act_as(u->saved, fsuid);
	}
	return u->acting;
}

/* Return when the file at @p was made, or 0 if that is unknown. Some entries have that in their len. */
static uint64_t birth_of(const struct place *p)
{
	struct statx st;

	return statx(p->directory, p->base, AT_SYMLINK_NOFOLLOW, STATX_BTIME, &st) ||
	       !(st.stx_mask & STATX_BTIME) ? 0 : (uint64_t)statx_ns(st.stx_btime);
}

/* A name that is made again may be a copy of a file that still has other names. */
static bool has_number(const struct place *p, const struct file *f)
{
	return p->exists && (p->st.st_ino == f->now || (!f->removed && p->st.st_ino == f->ino));
}

/* Another user can take both the name and the number of a file that is gone, to get its contents. */
static bool has_file(const struct place *p, const struct file *f)
{
	return has_number(p, f) && (f->created || !f->described || p->st.st_uid == f->owner ||
				    p->st.st_uid == f->described->uid || place_is_older(p, f->saved_ns));
}

static void adopt_file(struct file *f, const struct place *p)
{
	f->now = p->st.st_ino;
	f->owner = p->st.st_uid;
}

static void note_name(struct file *f, const char *path)
{
	free(f->seen);
	f->seen = must(strdup(path));
}

static int compare_present(const void *one, const void *other)
{
	const struct file *a = one, *b = other;

	return (a->now > b->now) - (a->now < b->now);
}

/* Another program may have removed the last name, and a new file may have the inode number. */
static bool is_same_file(const struct file *f, const char *path)
{
	PLACE(p, path);

	return f->remade || f->created || place_looks_like(&p, f->shed) ||
	       (p.exists && place_is_older(&p, f->saved_ns));
}

static void search_tree(char *top, void *wanted, int64_t end_ms)
{
	FTS *tree = fts_open((char *[]){ top, NULL }, FTS_PHYSICAL | FTS_XDEV | FTS_NOCHDIR, NULL);
	const FTSENT *entry;

	while (tree && monotonic_ms() < end_ms && (entry = fts_read(tree))) {
		struct file key = { .now = entry->fts_statp->st_ino }, **found;

		if (entry->fts_info != FTS_F && entry->fts_info != FTS_SL &&
		    entry->fts_info != FTS_DEFAULT)
			continue;
		found = tfind(&key, &wanted, compare_present);
		if (found && is_same_file(*found, entry->fts_path))
			note_name(*found, entry->fts_path);
	}
	if (tree)
		fts_close(tree);
}

/* An inode does not know its names. Look for them beside @path and in the working directory. */
static void search_names(struct undo *u, const char *path)
{
	int64_t start = monotonic_ms(), end = start + SEARCH_MS - u->search_ms;
	size_t length = (size_t)(strrchr(path, '/') - path);
	char top[CTM_PATH_MAX];
	void *wanted = NULL;

	if ((u->searched && !strncmp(u->searched, path, length + 1) &&
	     !strchr(u->searched + length + 1, '/')) || end <= start)
		return;
	for (struct file *f = u->files; f; f = f->next)
		if (f->shed && (!f->removed || f->seen))
			must(tsearch(f, &wanted, compare_present));
	snprintf(top, sizeof(top), "%.*s", (int)length, path);
	search_tree(top, wanted, end);
	if (!u->searched)
		search_tree(strcpy(top, u->saved->cwd), wanted, end);
	tdestroy(wanted, keep_file);
	u->searched = path;
	u->search_ms += monotonic_ms() - start;
}

/* ---- renamed directories ---- */

/* If @path is @from or lies below it, put @to there instead. A path that is too long becomes "". */
static bool replace_start(char path[PATH_MAX], const char *from, const char *to)
{
	size_t length = strlen(from), start, rest;

	if (strncmp(path, from, length) || (path[length] && path[length] != '/'))
		return false;
	start = strlen(to);
	rest = strlen(path + length) + 1;
	if (start + rest > PATH_MAX) {
		path[0] = '\0';
		return true;
	}
	memmove(path + start, path + length, rest);
	memcpy(path, to, start);
	return true;
}

/* Change @path to what @m makes of it, or with @back, to what @m has made it of. */
static void follow_move(const struct undo *u, const struct move *m, char path[PATH_MAX], bool back)
{
	const struct ctm_append *a = u->journal->entry[m->at];
	const char *from = back ? saved_second_part(a) : a->path;
	const char *to = back ? a->path : saved_second_part(a);

	if (!m->failed && !replace_start(path, from, to) && a->kind == CTM_CHANGE_EXCHANGE)
		replace_start(path, to, from);
}

/* Write to @moved what the moves from entry @first to before entry @end make of @path. */
static bool is_moved(const struct undo *u, const char *path, size_t first, size_t end,
		     char moved[PATH_MAX])
{
	snprintf(moved, PATH_MAX, "%s", path);
	for (const struct move *m = u->moves; m < u->moves + u->move_count; m++)
		if (m->at >= first && m->at < end)
			follow_move(u, m, moved, false);
	return strcmp(moved, path);
}

static bool is_at(struct undo *u, const struct file *f, const char *path)
{
	PLACE(p, act_as(u, f->fsuid) ? path : "");

	return has_file(&p, f);
}

/*
 * A move has failed if the file is still at its old place: in its next entry, or else on the disk.
 * The later moves must have been judged. Only the first attempt @looks, because it then changes the
 * disk. After a crash, the disk may also lack a move that has succeeded. One to a free name then
 * counts as done: had it failed, no old file would be below that name.
 */
static bool has_failed(struct undo *u, const struct move *m, bool looks)
{
	const struct move *end = u->moves + u->move_count;
	struct file *f = u->file[m->at];
	char path[PATH_MAX];

	snprintf(path, sizeof(path), "%s", u->journal->entry[m->at]->path);
	for (const struct move *k = m + 1; k < end && (!m->next || k->at < m->next_at); k++)
		follow_move(u, k, path, false);
	if (m->next)
		return !strcmp(path, m->next);
	if (looks)
		f->stayed = (m->replaces || !u->journal->lags) && is_at(u, f, path);
	return f->stayed;
}

/* Has the process made a file at @path before the move @m, and not changed it under that path? */
static bool was_made_before(const struct undo *u, const char *path, const struct move *m)
{
	struct name **found = tfind(&(struct name){ .path = path }, &u->by_path, compare_names);

	return found && (*found)->created_at && (*found)->created_at <= m->at;
}

/*
 * The process may have renamed a directory above a file before it first changed the file. A new
 * file keeps its later path, because the checkpoint may have another file at the earlier one.
 */
static void find_origins(struct undo *u, bool looks)
{
	for (size_t i = u->move_count; i--; )
		u->moves[i].failed = has_failed(u, &u->moves[i], looks);
	for (struct file *f = u->files; f; f = f->next) {
		char path[PATH_MAX];
		bool is_new = false;

		snprintf(path, sizeof(path), "%s", f->first);
		for (size_t i = u->move_count; !is_new && i--; )
			if (u->moves[i].at < f->first_at) {
				follow_move(u, &u->moves[i], path, true);
				is_new = was_made_before(u, path, &u->moves[i]);
			}
		f->origin = !is_new && strcmp(path, f->first) ? must(strdup(path)) : f->first;
	}
}

/* ---- the decision ---- */

/* Is @t, which is a time of the file at @p, after the end of the process? */
static bool is_later(const struct undo *u, const struct place *p, struct timespec t, bool shared)
{
	return place_is_after(u->saved->ended_ns, p, t, shared);
}

/* After a crash, nobody knows when the process has ended, but it was before this boot. */
static bool was_written_after_crash(const struct undo *u, const struct place *p, const struct file *f)
{
	const struct saved_journal *j = u->journal;

	return !j->ended_ns && f->dev && j->copy && j->copied_ns < boot_time_ns() &&
	       S_ISREG(p->st.st_mode) && saved_files_is_later(boot_time_ns(), &p->st.st_mtim, false);
}

static bool has_impostor(const struct place *p, const struct file *f)
{
	return !f->removed && (f->sized || f->renamed_at) && has_number(p, f) && !has_file(p, f);
}

/* Has a file that the process has made by appending got bytes from somebody else? */
static bool has_others_bytes(const struct undo *u, const struct place *p, const struct file *f)
{
	return (uint64_t)p->st.st_size > f->appended &&
	       (!saved_journal_lacks_tail(u->journal, p->st.st_mtim.tv_sec, p->st.st_mtim.tv_nsec) ||
		(f->grown && saved_journal_is_shared(u->journal, f->grown)));
}

/* A kill can prevent the only append to a new file, but that leaves its time as it was. */
static bool was_emptied(const struct place *p, const struct file *f)
{
	return !p->st.st_size && f->grown && timespec_ns(p->st.st_mtim) != f->grown->time_ns;
}

/* Return the path that @f should have now. @moved receives what later moves make of its last one. */
static const char *present_path(struct undo *u, const struct file *f, char moved[PATH_MAX])
{
	if (is_moved(u, f->last, f->last_at + 1, SIZE_MAX, moved) && is_at(u, f, moved))
		return moved;
	return f->former && !is_at(u, f, f->last) ? f->former : f->last;	/* that has failed */
}

/*
 * Has another program put a new file in the place of one that the process has changed? It can have
 * the same inode number. After a crash, the disk may only lack a rename.
 */
static bool is_replaced(const struct place *p, const struct file *f, bool has_moved)
{
	if (!f->sized || f->shed || !p->exists || !S_ISREG(p->st.st_mode) || saved_temporary_covers(f->last))
		return false;
	if (f->missing)
		return !f->created && !f->renamed_at && !has_moved;
	return f->dev && f->sized->len && !saved_files_may_be_in_memory(p->directory) &&
	       (birth_of(p) ?: f->sized->len) != f->sized->len;
}

/* The module does not see the stores through a mapping that is older than the process's change. */
static bool has_writing_mapper(const struct place *p)
{
	char line[PATH_MAX + 128], mode[5];
	unsigned long long ino;
	bool found = false;
	glob_t lists = { 0 };

	if (saved_files_has_writer(p->directory, p->base))
		glob("/proc/[0-9]*/maps", GLOB_NOSORT, NULL, &lists);
	for (size_t i = 0; !found && i < lists.gl_pathc; i++) {
		FILE *maps = fopen(lists.gl_pathv[i], "re");

		while (maps && !found && fgets(line, sizeof(line), maps))
			found = sscanf(line, "%*s %4s %*s %*s %llu", mode, &ino) == 2 &&
				ino == p->st.st_ino && mode[1] == 'w' && mode[3] == 's' &&
				!strstr(line, " (deleted)\n");
		if (maps)
			fclose(maps);
	}
	globfree(&lists);
	return found;
}

/* Return 0, or -ESTALE if another user's file has taken its place. */
static int look_at_file(struct undo *u, struct file *f)
{
	char moved[PATH_MAX];
	PLACE(p, present_path(u, f, moved));

	f->missing = !has_file(&p, f);
	f->foreign |= is_replaced(&p, f, strcmp(moved, f->last));
	if (f->missing)
		return has_impostor(&p, f) ? -ESTALE : 0;
	f->foreign |= f->overwritten && has_writing_mapper(&p);
	f->touched_later = is_later(u, &p, p.st.st_ctim, !f->dev);
	f->foreign |= f->touched_later && S_ISREG(p.st.st_mode) &&
		      is_later(u, &p, p.st.st_mtim, !f->dev);
	f->foreign |= was_written_after_crash(u, &p, f);
	/* A kill can cut the last append short. Only a crash takes more from a local file. */
	if (!f->sized && S_ISREG(p.st.st_mode) && f->created)
		f->foreign |= has_others_bytes(u, &p, f) ||
			      (((uint64_t)p.st.st_size < f->appended - f->last_len || was_emptied(&p, f)) &&
			       f->dev && !u->journal->lags) ||
			      saved_files_has_writer(p.directory, p.base);
	return 0;
}

static bool is_unchanged_at(const char *path, const struct file *f)
{
	PLACE(p, path ?: "");

	return has_file(&p, f) && place_looks_like(&p, f->sized);
}

/* A hard link, as in a backup of cp -al, keeps the contents that did not fit into the journal. */
static bool is_intact(struct undo *u, struct file *f)
{
	if (!f->lost || !f->shed || f->removed || f->created || f->retimed)
		return false;
	if (is_unchanged_at(f->link, f) || is_unchanged_at(f->other, f) || is_unchanged_at(f->first, f))
		return true;
	search_names(u, f->shed->path);
	return is_unchanged_at(f->seen, f);
}

static void forget_loss(struct file *f)
{
	f->lost &= !f->intact;
	f->lost_whole &= !f->intact;
}

static int decide(struct undo *u, struct file *f)
{
	if (!f->removed && act_as(u, f->fsuid)) {
		if (look_at_file(u, f))
			return refuse(f->last, IMPOSTOR);
		f->intact = is_intact(u, f);
	} else if (!f->removed && !f->sized) {
		f->foreign = true;	/* so that its appends are reported */
	}
	forget_loss(f);
	f->read |= f->lost && f->link && !f->created;	/* the new name has got the old contents */
	f->read |= !f->created && saved_files_reads(u->saved, f->origin);
	/* The module does not note the reads of root's files. */
	f->read |= f->lost && f->fsuid && !f->sized->uid && !(f->sized->mode & (S_IWGRP | S_IWOTH));
	/* The process's caller may write to its output too. */
	f->left = f->sized && !f->created && !f->overwritten && !f->lost &&
		  saved_files_cuts(u->saved, f->origin);
	f->left |= f->lost && !f->foreign && !f->removed && saved_files_refills(u->saved, f->origin);
	if (!f->sized || f->left)
		return 0;
	f->replaced = f->lost && !f->foreign && saved_temporary_replace(f->origin);
	f->left = f->replaced;
	if (f->left)
		return 0;
	if (f->lost && f->read)
		return refuse(f->origin,
			      "the process has read and changed it, and the old contents did not fit into the journal, were unreadable, or are not its user's");
	if (f->foreign && f->read)
		return refuse(f->origin, "another program has written to it too");
	f->left = f->foreign || f->lost_whole;
	f->warns = f->left || f->lost;
	return 0;
}

static void note_lost_names(struct undo *u)
{
	for (size_t i = (size_t)u->journal->count; i--; )
		if (u->journal->entry[i]->kind == CTM_CHANGE_REMOVE && u->file[i] && u->file[i]->lost)
			name_of(u, u->journal->entry[i]->path)->lost_at = i + 1;
}

static void tell_decisions(const struct undo *u)
{
	for (const struct file *f = u->files; f; f = f->next) {
		if (!f->warns)
			continue;
		fprintf(stderr, "continuumctl: %s is not put back, because %s; the process had not read it\n",
			printable_path(f->origin),
			f->foreign ? "another program has written to it too" :
				     "the journal lacks its old contents");
		u->journal->keeps_changes |= f->foreign;	/* it will overwrite that */
	}
}

/* ---- second pass; the functions return 0 or -errno ---- */

/* The step is about to make or write a file. */
static void note_start(void)
{
	saved_progress_intend(&(int64_t){ realtime_ns() }, sizeof(int64_t));
}

/* Return when an earlier attempt has called that in this step, or 0. */
static int64_t earlier_start(void)
{
	int64_t ns;

	return saved_progress_was_intended(&ns, sizeof(ns)) ? ns : 0;
}

static int note_result(struct undo *u, struct file *f, int result)
{
	if (result < 0)
		return -errno;
	u->changed = true;
	if (f)
		f->changed = true;
	return 0;
}

/* A newer version is better than none, and the process will replace it again. */
static bool replaces_lost(struct undo *u, const char *path, size_t index)
{
	size_t lost_at = name_of(u, path)->lost_at;
	char moved[PATH_MAX];

	if (!lost_at || lost_at > index)
		return false;
	/* The directory that had the lost file may have gone elsewhere, and this one is new. */
	return !is_moved(u, path, lost_at, index, moved);
}

/* A crash spares a new file that has a later entry, unless that is in memory or temporary. */
static bool was_taken_away(const struct undo *u, const struct place *p, const struct ctm_append *a)
{
	return p->error == -ENOENT && S_ISREG(a->mode) &&
	       (!u->journal->lags || (p->directory >= 0 && !saved_files_may_be_in_memory(p->directory))) &&
	       !saved_temporary_covers(a->path);
}

static int undo_creation(struct undo *u, const struct ctm_append *a, struct file *f, size_t index)
{
	PLACE(p, a->path);

	if (f && f->missing && was_taken_away(u, &p, a))
		u->remarks |= 1 << TAKEN_AWAY;
	if (!p.exists || (p.st.st_mode ^ a->mode) & S_IFMT || name_of(u, a->path)->taken ||
	    replaces_lost(u, a->path, index))
		return 0;
	if (f ? !has_file(&p, f) || (f->foreign && !f->remade) :
		(S_ISREG(a->mode) && p.st.st_size) ||
		(!S_ISDIR(a->mode) && is_later(u, &p, p.st.st_mtim, !a->dev)))
		return 0;
	if (unlinkat(p.directory, p.base, S_ISDIR(a->mode) ? AT_REMOVEDIR : 0)) {
		if (errno != ENOTEMPTY)
			return -errno;
		u->remarks |= 1 << NOT_EMPTY;
		return 0;
	}
	if (f)
		f->gone = true;
	else
		u->removed[u->removals++ % NAMED_MAX] = a->path;
	return note_result(u, NULL, 0);
}

static int undo_link(struct undo *u, const struct ctm_append *a, struct file *f)
{
	PLACE(p, a->path);

	/* The removal of its first name has shown that the link was made. */
	if (f->created && f->shed && !f->removed && a->path == f->link && was_taken_away(u, &p, a))
		u->remarks |= 1 << TAKEN_AWAY;
	if (!has_file(&p, f) || (a->nlink && p.st.st_nlink == 1 && !f->remade))
		return 0;
	f->gone = !a->nlink;
	return note_result(u, NULL, unlinkat(p.directory, p.base, 0));
}

static int make_file(struct place *p, const struct ctm_append *a)
{
	note_start();
	return place_make(p, a);
}

static bool link_again(const struct place *p, const struct file *f, const char *path)
{
	PLACE(other, path ?: "");

	return has_file(&other, f) &&
	       !saved_fault_check(linkat(other.directory, other.base, p->directory, p->base, 0), path);
}

/* Give @f the name at @p again, which is @path, by a link to one of its other names. */
static bool relink(struct undo *u, const struct place *p, const char *path, struct file *f)
{
	if (link_again(p, f, f->seen) || link_again(p, f, f->link) || link_again(p, f, f->first) ||
	    link_again(p, f, f->other) || link_again(p, f, f->last))
		return true;
	search_names(u, path);
	return link_again(p, f, f->seen);
}

/* Another user may have made a directory of that name, to get the file. */
static bool is_safe_directory(const struct undo *u, const struct place *p,
			      const struct ctm_append *a)
{
	struct stat st;

	return !saved_fault_check(fstat(p->directory, &st), a->path) &&
	       (st.st_uid == a->parent_uid || st.st_uid == u->fsuid) &&
	       !(st.st_mode & ~a->parent_mode & (S_IRWXG | S_IRWXO));
}

/* A reboot makes the temporary files of a protected job again. */
static bool may_be_revived(const struct undo *u, const struct place *p, const struct ctm_append *a)
{
	return u->journal->has_store && a->time_ns < boot_time_ns() &&
	       kept_file_path(p->directory, (char[PATH_MAX]){ 0 });
}

/*
 * Has another program made the directory at @p since the removal @a, as one does to take a lock?
 * A file system can give it the same inode number. One that a restore has made has the old time.
 */
static bool is_new_directory(struct undo *u, const struct place *p, const struct ctm_append *a,
			     const struct file *f)
{
	if (!S_ISDIR(a->mode) || !p->exists || u->saved->force || name_of(u, a->path)->stays ||
	    place_has_time(p, a) || place_has_time(p, f->described) || may_be_revived(u, p, a))
		return false;
	return p->st.st_ino != a->ino || (a->len && (birth_of(p) ?: a->len) != a->len);
}

/* Has the removal @a failed, or has an earlier restore come this far? */
static bool is_still_there(struct undo *u, const struct place *p, const struct ctm_append *a,
			   const struct file *f)
{
	if (f->heir && !f->heir->created && has_file(p, f->heir) && place_looks_like(p, a))
		return true;
	if (is_new_directory(u, p, a, f))
		return false;
	if (has_file(p, f) && (has_more_names(a) || place_looks_like(p, a)))
		return true;
	/* A crash can lose the removal, and any of the changes before it. */
	if (u->journal->lags && has_file(p, f) && a->len && birth_of(p) == a->len)
		return true;
	/* After a crash, a temporary file is as at the checkpoint, before the process has appended. */
	if (u->journal->lags && f->grown && !f->created && has_file(p, f) && may_be_revived(u, p, a))
		return true;
	return !f->created && place_looks_like(p, f->sized ?: a);
}

/*
 * The process has removed a file without reading it, and would fail to do that again. It gets one of
 * that size which it cannot read. If it has written the file anew before, it may read its own bytes.
 * Then it gets an empty one, whose old size only stat(2) reports.
 */
static int make_stand_in(struct undo *u, struct place *p, const struct ctm_append *a, struct file *f)
{
	bool is_rewritten = (a->pos != f->size || a->time_ns != f->sized->time_ns) &&
			    !saved_files_has(u->saved, f->origin);
	int fd, result;

	if (f->read || f->link)
		return 0;
	fd = make_file(p, a) ? -1 : place_open(p, O_WRONLY);
	result = fd < 0 ? -1 :
		 is_rewritten ? place_set_mode(p, f->sized, a->flags & CTM_APPEND_ACL) :
				fchmod(fd, CTM_STAND_IN_MODE) ?: ftruncate(fd, (off_t)f->size);
	result = note_result(u, NULL, result);
	close(fd);
	place_set_time(p, a);
	adopt_file(f, p);
	f->stand_in = !is_rewritten;
	f->left = true;
	u->remarks |= 1 << (is_rewritten ? EMPTIED : STAND_IN);
	return result;
}

/* Only the name comes back. The restorer replaces it if the process had the socket open. */
static int undo_socket_removal(struct undo *u, struct place *p, const struct ctm_append *a,
			       struct file *f)
{
	name_of(u, a->path)->taken = p->exists && !place_looks_like(p, a);
	if (p->exists || f->created || a->uid != a->fsuid || a->time_ns > u->journal->head->made_ns)
		return 0;
	if (!is_safe_directory(u, p, a) || make_file(p, a))
		return 0;
	adopt_file(f, p);
	f->remade = true;
	return note_result(u, f, 0);
}

static int undo_removal(struct undo *u, const struct ctm_append *a, struct file *f)
{
	PLACE(p, a->path);

	if (S_ISSOCK(a->mode))
		return undo_socket_removal(u, &p, a, f);
	if (is_still_there(u, &p, a, f)) {
		adopt_file(f, &p);
		f->remade |= f->heir && f->heir->remade && f->heir->now == f->now;
		note_name(f, a->path);
		name_of(u, a->path)->taken = false;	/* a later removal has not known the file */
		return 0;
	}
	name_of(u, a->path)->taken = p.exists;
	if (p.exists && f->lost && !f->foreign && !is_later(u, &p, p.st.st_mtim, !a->dev))
		place_set_time(&p, f->sized);		/* see undo_size() */
	if (p.exists || p.directory < 0)
		return f->created || f->lost ? 0 : p.exists ? -EEXIST : -ENOENT;
	if (!is_safe_directory(u, &p, a))
		return -EXDEV;
	if (has_more_names(a) && relink(u, &p, a->path, f)) {
		if (!f->seen)		/* without birth times, a search may not recognise it */
			note_name(f, a->path);
		return note_result(u, f, 0);
	}
	if (f->intact)		/* the journal lacks its contents */
		return -ENODATA;
	if (a->nlink > 1 && S_ISREG(a->mode) && !f->created && !f->link &&
	    (f->appended || (f->sized && f->sized->time_ns != a->time_ns)))
		return -EMLINK;
	if (S_ISCHR(a->mode) || S_ISBLK(a->mode))
		return f->created ? 0 : -EOPNOTSUPP;
	if (S_ISREG(a->mode) && (f->lost || !f->sized))
		return f->created ? 0 : f->lost ? make_stand_in(u, &p, a, f) : -ENODATA;
	if (make_file(&p, a))
		return -errno;
	adopt_file(f, &p);
	f->remade = true;
	note_name(f, a->path);
	if (has_more_names(a) && !f->created)
		u->remarks |= 1 << COPY;
	f->lost_acl = a->flags & CTM_APPEND_ACL;
	if (f->lost_acl && !f->created)
		u->remarks |= 1 << NO_ACL;
	f->left = false;
	return note_result(u, f, 0);
}

static int undo_rename(struct undo *u, const struct ctm_append *a, struct file *f, size_t index)
{
	bool exchange = a->kind == CTM_CHANGE_EXCHANGE;
	PLACE(from, saved_second_part(a));
	PLACE(to, a->path);

	/* The restore of a later checkpoint has made it again. */
	if (!has_file(&from, f) && !to.exists && !S_ISDIR(a->mode) && place_looks_like(&from, a))
		adopt_file(f, &from);
	if (!has_file(&from, f) && f->lost && f->removed && !f->created && !to.exists &&
	    is_safe_directory(u, &to, a))
		return make_stand_in(u, &to, a, f);
	/*
	 * Another program has taken or replaced it. Or a crash has lost the renames, and then the
	 * first of them finds it.
	 */
	if (!has_file(&from, f))
		return has_file(&to, f) || f->created || f->lost ||
		       (f->renamed_at <= index && u->journal->lags) ? 0 : -ENOENT;
	if (f->created && !exchange && replaces_lost(u, saved_second_part(a), index))
		return 0;
	if (to.directory >= 0 && !is_safe_directory(u, &to, a))
		return -EXDEV;
	if (to.exists && !exchange)
		return f->created && (!f->foreign || f->remade) ?
		       note_result(u, NULL, unlinkat(from.directory, from.base, 0)) : -EEXIST;
	u->searched = NULL;
	return note_result(u, f, renameat2(from.directory, from.base, to.directory, to.base,
					   exchange ? RENAME_EXCHANGE : 0));
}

static int undo_xattr(struct undo *u, const struct ctm_append *a, struct file *f)
{
	PLACE(p, a->path);
	struct ctm_append writable = *a;
	int result;

	if (!has_file(&p, f) || f->stand_in || f->created || f->foreign)
		return 0;
	result = place_set_xattr(&p, a);
	/* A directory has got its mode when it was made again. */
	writable.mode |= S_IWUSR;
	if (result < 0 && f->remade && S_ISDIR(a->mode) && !place_set_mode(&p, &writable, f->lost_acl))
		result = place_set_xattr(&p, a) < 0 ? -1 : place_set_mode(&p, a, f->lost_acl) ?: 1;
	return result ? note_result(u, f, result) : 0;
}

static int undo_attributes(struct undo *u, const struct ctm_append *a, struct file *f, size_t index)
{
	PLACE(p, a->path);
	int result = 0;

	if (!has_file(&p, f) || f->stand_in)
		return 0;
	/* After a later chmod, make must still not take a stamp for up to date. */
	if ((uint64_t)p.st.st_size == a->pos && !f->foreign && (!f->touched_later || S_ISREG(a->mode)))
		place_set_time(&p, a);
	if (f->touched_later || S_ISLNK(a->mode) ||
	    (f->remade && S_ISREG(a->mode) && index > f->sized_at))
		return 0;
	/* The mode comes first: without a list, the group has the rights that were the mask. */
	if (p.st.st_mode != a->mode)
		result = place_set_mode(&p, a, f->lost_acl) ?: 1;
	if (result >= 0 && a->len && !f->lost_acl)
		result = place_set_acl(&p, a) ?: result;
	return result ? note_result(u, f, result) : 0;
}

/* On a shared file system, another node may have written to the file unseen. */
static void set_aside(struct file *f, int fd, const struct stat *st)
{
	char path[] = SAVED_CUT_COPY;

	if (!f->changed && !f->remade && st->st_size && st->st_size <= SAVED_CUT_COPY_MAX &&
	    !saved_files_set_aside(fd, 0, path))
		strcpy(f->copy, path);
}

static int put_bytes(struct undo *u, struct file *f, const struct place *p, int fd, const char *old,
		     size_t length, uint64_t pos)
{
	static char now[OLD_PIECE];
	int wrote, error;

	if (pread(fd, now, length, (off_t)pos) == (ssize_t)length && !memcmp(now, old, length))
		return 0;
	set_aside(f, fd, &p->st);
	note_start();		/* a large file takes longer than STEP_NS */
	wrote = (int)pwrite(fd, old, length, (off_t)pos);
	error = note_result(u, f, wrote) ?: (size_t)wrote < length ? -ENOSPC : 0;
	/* After an interruption, this must not look like another program's write. */
	futimens(fd, (struct timespec[]){ p->st.st_atim, p->st.st_mtim });
	return error;
}

/* Only the restore's own rights reach the file. */
static int open_old_file(struct undo *u, const struct ctm_append *a)
{
	int fd;

	saved_files_return_rights();
	u->acting = false;
	fd = saved_journal_open_old(u->journal, a);
	if (act_as(u, a->fsuid))
		return fd;
	close(fd);
	return -1;
}

/* Zeros behind the end become a hole when undo_size() sets the size. */
static int put_old_file(struct undo *u, const struct ctm_append *a, struct file *f,
			const struct place *p, int fd, uint64_t size)
{
	int from = open_old_file(u, a), error = from < 0 ? -ENODATA : 0;
	static char old[OLD_PIECE];

	for (uint64_t pos = 0; !error && pos < size; pos += sizeof(old)) {
		size_t length = MIN(size - pos, sizeof(old));

		if (!(pos % GUARD_BYTES) && !saved_files_may_cut())
			error = -EAGAIN;
		else if (read_full(from, old, length) != (ssize_t)length)
			error = -EIO;
		else if (pos < (uint64_t)p->st.st_size || old[0] || memcmp(old, old + 1, length - 1))
			error = put_bytes(u, f, p, fd, old, length, pos);
	}
	close(from);
	return error;
}

static int undo_data(struct undo *u, const struct ctm_append *a, struct file *f, const char *path)
{
	static const char zeros[CTM_PAGE];
	const char *old = saved_second_part(a) < a->path + a->path_len ? saved_second_part(a) : zeros;
	uint64_t length = MIN(a->len, f->size - a->pos);
	int fd, error;
	PLACE(p, path);

	if (!has_file(&p, f))
		return 0;
	fd = place_open_to_write(&p, a);
	if (fd < 0)
		return -errno;
	error = a->call ? put_old_file(u, a, f, &p, fd, length) :
			  put_bytes(u, f, &p, fd, old, length, a->pos);
	close(fd);
	return error;
}

/*
 * The process has appended to a large log, and then emptied it unread. It may wait for a certain size
 * to do that again, and its first append would end an old size that only stat(2) reports.
 */
static bool needs_old_length(const struct undo *u, const struct file *f)
{
	return f->grown && f->lost_whole && f->left && f->warns && !f->foreign && !f->created &&
	       !f->removed && !saved_files_has(u->saved, f->origin);
}

static int undo_length(struct undo *u, const struct ctm_append *a, struct file *f)
{
	PLACE(p, a->path);
	off_t length = (off_t)f->grown->pos;
	char copy[] = SAVED_CUT_COPY;
	int fd, error;

	if (!has_file(&p, f))
		return 0;
	fd = place_open_to_write(&p, a);
	if (fd < 0)
		return -errno;
	if (p.st.st_size > length && p.st.st_size - length <= SAVED_CUT_COPY_MAX &&
	    !saved_files_set_aside(fd, length, copy))		/* see set_aside() */
		say(u, a->path, "is cut to its old length; the rest is in ", copy);
	error = note_result(u, NULL, ftruncate(fd, length));
	close(fd);
	place_set_time(&p, f->grown);
	return error;
}

/* A file that stays gets its old time too, or make(1) would take half a result for a finished one. */
static int undo_size(struct undo *u, const struct ctm_append *a, struct file *f)
{
	int fd, error = 0;
	PLACE(p, a->path);

	if (!has_file(&p, f) || (f->left && (f->foreign || !f->lost)))
		return 0;
	if (!f->left && ((uint64_t)p.st.st_size != f->size || f->changed)) {
		fd = place_open_to_write(&p, a);
		if (fd >= 0 && !f->dev && (uint64_t)p.st.st_size > f->size)
			set_aside(f, fd, &p.st);
		error = note_result(u, f, fd < 0 ? -1 : ftruncate(fd, (off_t)f->size) ?: fdatasync(fd));
		close(fd);
	}
	if (f->remade)
		place_set_mode(&p, a, f->lost_acl);
	place_set_time(&p, a);
	return error;
}

static int undo_entry(struct undo *u, size_t index)
{
	const struct ctm_append *a = u->journal->entry[index];
	struct file *f = u->file[index];

	switch (a->kind) {
	case CTM_CHANGE_CREATE:
		return undo_creation(u, a, f, index);
	case CTM_CHANGE_LINK:
		return undo_link(u, a, f);
	case CTM_CHANGE_REMOVE:
		return undo_removal(u, a, f);
	case CTM_CHANGE_RENAME:
	case CTM_CHANGE_EXCHANGE:
		return undo_rename(u, a, f, index);
	case CTM_CHANGE_ATTRIBUTES:
		return ctm_append_has_xattr(a) ? undo_xattr(u, a, f) :
		       gives_away(a) ? 0 : undo_attributes(u, a, f, index);
	case CTM_CHANGE_DATA:
		return f->left || !f->sized || a->pos >= f->size ? 0 : undo_data(u, a, f, a->path);
	case CTM_CHANGE_SIZE:
		return f->created || a != f->sized ? 0 :
		       needs_old_length(u, f) ? undo_length(u, a, f) : undo_size(u, a, f);
	}
	return 0;
}

/* Another job may have been restarted since the decision, and appends to the new file again. */
static bool has_become_foreign(struct undo *u, struct file *f, const struct ctm_append *a)
{
	if (!f->sized && !saved_progress_replay(&f->foreign, sizeof(f->foreign))) {
		PLACE(p, act_as(u, f->fsuid) ? path_of(u, a) : "");

		f->foreign = has_file(&p, f) && has_others_bytes(u, &p, f);
		saved_progress_note(&f->foreign, sizeof(f->foreign));
	}
	return f->foreign;
}

/*
 * The appends to a file are taken back together, at the first one, where the file has that name and
 * mode. Those after a SIZE entry have been cut off with the rest. Return 0 or -errno.
 */
static int undo_append(struct undo *u, size_t index)
{
	struct ctm_append *a = u->journal->entry[index];
	struct file *f = u->file[index];

	if ((f->created && f->removed) || needs_old_length(u, f))
		return 0;
	f->later = f->later ?: must(calloc(f->appends, sizeof(*f->later)));
	if (!f->sized || f->left || index < f->sized_at)
		f->later[f->later_count++] = a;
	if (--f->appends || !f->later_count ||
	    (f->created && !f->foreign && !has_become_foreign(u, f, a)))
		return 0;
	for (size_t i = 0; i < f->later_count; i++) {
		f->later[i] = must(saved_journal_copy(u->journal, f->later[i], a->path, a->path_len));
		f->later[i]->ino = f->now;
		if (!f->created)	/* earlier entries need it, and the first one removes it */
			f->later[i]->flags &= ~CTM_APPEND_CREATED;
	}
	saved_files_return_rights();
	u->acting = false;
	u->changed = true;
	return saved_appends_take_back(u->saved, u->journal, f->later, f->later_count, f->origin);
}

static const char *describe(int error)
{
	return error == -EEXIST ? "another file has its name" :
	       error == -EXDEV ? "its directory has another owner or wider permissions now" :
	       error == -ETXTBSY ? "another program runs it, or has written to it since the last attempt" :
	       error == -EMLINK ? "it has another name, which keeps the changes" : strerror(-error);
}

/* A file that is made again has all its contents once its SIZE entry is undone. */
static void note_filling(struct file *f, const struct ctm_append *a, size_t index)
{
	if (!f || !f->remade || f->created || !f->sized)
		return;
	if (index <= f->sized_at)
		f->unfilled = NULL;
	else if (a->kind == CTM_CHANGE_REMOVE || a->kind == CTM_CHANGE_RENAME)
		f->unfilled = a;
}

/* Half a file must not pass for the whole. See make_unfilled_again() for the next attempt. */
static void remove_unfilled(struct undo *u, struct file *f)
{
	PLACE(p, f->unfilled && act_as(u, f->fsuid) ? f->unfilled->path : "");

	if (f->unfilled && has_file(&p, f) && (p.st.st_nlink == 1 || !saved_progress_is_kept()) &&
	    saved_files_may_cut())
		unlinkat(p.directory, p.base, 0);
}

/* The last attempt has stopped before it could note the inode number of a new file. */
static void remove_unnoted(const struct undo *u, const struct ctm_append *a)
{
	PLACE(p, a->path);

	if (p.exists && !((p.st.st_mode ^ a->mode) & S_IFMT) &&
	    (p.st.st_uid == a->uid || p.st.st_uid == u->fsuid) &&
	    (!S_ISSOCK(a->mode) || !(p.st.st_mode & ALLPERMS) || place_looks_like(&p, a)) &&
	    (!S_ISREG(a->mode) || !p.st.st_size || (p.st.st_mode & ALLPERMS) == CTM_STAND_IN_MODE))
		unlinkat(p.directory, p.base, S_ISDIR(a->mode) ? AT_REMOVEDIR : 0);
}

/* The last attempt, or the user, may have removed the file. Then repeat the steps above @index. */
static int make_unfilled_again(struct undo *u, struct file *f, size_t index)
{
	const struct ctm_append *a = u->journal->entry[index];
	const char *path = a->kind == CTM_CHANGE_RENAME ? saved_second_part(a) : a->path;
	int error = 0;
	PLACE(p, path);
	PLACE(next, a->path);

	if (has_file(&p, f) || has_file(&next, f))
		return 0;
	if (p.exists || p.directory < 0)
		return p.exists ? -EEXIST : -ENOENT;
	if (!is_safe_directory(u, &p, f->unfilled))
		return -EXDEV;
	if (make_file(&p, f->unfilled))
		return -errno;
	adopt_file(f, &p);
	for (size_t i = (size_t)u->journal->count; !error && --i > index; ) {
		a = u->journal->entry[i];
		if (u->file[i] == f && a->kind == CTM_CHANGE_DATA && a->pos < f->size)
			error = undo_data(u, a, f, path);
	}
	f->checked_ns = realtime_ns();
	return error;
}

static bool writes(const struct ctm_append *a)
{
	return a->kind == CTM_CHANGE_DATA || a->kind == CTM_CHANGE_SIZE;
}

static bool was_written_since(const char *path, const struct file *f, int64_t since_ns)
{
	PLACE(p, path);

	return has_file(&p, f) && S_ISREG(p.st.st_mode) && p.st.st_mtime <= p.st.st_ctime &&
	       place_is_after(since_ns, &p, p.st.st_mtim, !f->dev);
}

/* The decisions are those of the first attempt, and other programs have run since. */
static int catch_up(struct undo *u, struct file *f, size_t index)
{
	const struct ctm_append *a = u->journal->entry[index];
	int64_t start = earlier_start();

	if ((writes(a) || a->kind == CTM_CHANGE_CREATE) && !f->left && !f->foreign &&
	    was_written_since(a->path, f, start ? start + STEP_NS : f->checked_ns))
		return -ETXTBSY;
	if (f->unfilled && (writes(a) || a->kind == CTM_CHANGE_RENAME))
		return make_unfilled_again(u, f, index);
	if (start && !writes(a))
		remove_unnoted(u, a);
	return 0;
}

/* Return why the step would wrongly find nothing to do, or NULL. */
static const char *find_obstacle(const struct ctm_append *a, const struct file *f)
{
	PLACE(p, a->path);

	if (a->kind == CTM_CHANGE_ATTRIBUTES)	/* it may be a mount point */
		return NULL;
	if (p.error == -EMEDIUMTYPE)
		return a->flags & CTM_APPEND_FUSE ? NO_FUSE : "a user's FUSE mount covers it";
	/* So it is for root on a user's FUSE mount. What the process has made there would stay. */
	if (p.error == -EACCES && a->kind == CTM_CHANGE_CREATE && !(f && f->removed))
		return "its directory cannot be searched";
	if (!f || f->created || f->left)
		return NULL;
	return p.error == -EACCES && writes(a) ? "its directory cannot be searched" :
	       has_impostor(&p, f) ? IMPOSTOR : NULL;
}

/* Return 0, or -errno after printing an error. */
static int do_step(struct undo *u, size_t index)
{
	const struct ctm_append *a = u->journal->entry[index];
	struct file *f = u->file[index];
	const char *obstacle;
	int error;

	if (!act_as(u, a->fsuid))
		return a->kind == CTM_CHANGE_CREATE || a->kind == CTM_CHANGE_ATTRIBUTES ? 0 :
		       refuse(a->path, "it was changed by a user that the checkpoint does not have");
	obstacle = find_obstacle(a, f);
	if (obstacle)
		return refuse(a->path, obstacle);
	error = f && saved_progress_resumes() ? catch_up(u, f, index) : 0;
	if (!error && writes(a))
		note_start();
	error = error ?: undo_entry(u, index);
	if (error && !(error == -ENOENT && saved_temporary_covers(a->path))) {
		refuse(a->path, describe(error));
		return error;
	}
	if (f && (writes(a) || a->kind == CTM_CHANGE_REMOVE))
		f->checked_ns = realtime_ns();
	return 0;
}

/* The record is the user's, and root may be reading the messages. */
static void take_state(struct file *f, const struct state *state)
{
	f->state = *state;
	forget_loss(f);
	f->copy[sizeof(f->copy) - 1] = '\0';
	text_clean(f->copy);
}

static void set_undone(struct undo *u, enum saved_undone undone)
{
	if (u->journal->undone == undone)
		return;
	saved_files_return_rights();
	u->acting = false;
	saved_journal_set_undone(u->journal, undone);
}

static int replay_or_do_step(struct undo *u, size_t index)
{
	const char *path = u->journal->entry[index]->path;
	struct file *f = u->file[index];
	struct step step = { 0 };
	int error;

	if (saved_progress_replay(&step, sizeof(step))) {
		name_of(u, path)->taken = step.taken;
		u->remarks = step.remarks;
		if (f)
			take_state(f, &step.file);
		if (f && step.seen)
			note_name(f, path);
		return 0;
	}
	if (f && (f->removed || f->renamed_at))	/* other changes can be taken back twice */
		set_undone(u, UNDONE_HALF);
	u->remarks = 0;
	error = do_step(u, index);
	if (error)
		return error;
	step.remarks = u->remarks;
	step.taken = name_of(u, path)->taken;
	step.seen = f && f->seen && !strcmp(f->seen, path);
	if (f)
		step.file = f->state;
	saved_progress_note(&step, sizeof(step));
	return 0;
}

/* All decisions together are the first step. */
static int replay_or_decide(struct undo *u)
{
	struct state *states;
	size_t count = 0, i = 0;
	int error = 0;

	for (struct file *f = u->files; f; f = f->next)
		count++;
	states = must(calloc(count + 1, sizeof(*states)));
	if (saved_progress_replay(states, count * sizeof(*states))) {
		for (struct file *f = u->files; f; f = f->next)
			take_state(f, &states[i++]);
		find_origins(u, false);
		for (struct file *f = u->files; f; f = f->next)
			if (f->replaced)
				saved_temporary_replace(f->origin);
		free(states);
		return 0;
	}
	find_origins(u, true);
	for (struct file *f = u->files; f && !error; f = f->next)
		error = decide(u, f);
	for (struct file *f = u->files; f; f = f->next) {
		f->checked_ns = realtime_ns();
		states[i++] = f->state;
	}
	error = error ?: saved_files_may_cut() ? 0 : -EAGAIN;
	if (!error)
		saved_progress_note(states, count * sizeof(*states));
	free(states);
	return error;
}

static int go_backwards(struct undo *u)
{
	size_t count = (size_t)u->journal->count;

	for (size_t i = count; i--; ) {
		const struct ctm_append *a = u->journal->entry[i];
		int error;

		if (!((count - 1 - i) % GUARD_STEP) && !saved_files_may_cut())
			return -EAGAIN;
		error = a->kind == CTM_CHANGE_APPEND ? undo_append(u, i) : 0;
		if (error)
			return error;
		if (a->kind == CTM_CHANGE_APPEND || a->kind == CTM_CHANGE_TIMES || !a->path_len)
			continue;
		place_confine(a);
		error = replay_or_do_step(u, i);
		place_confine(NULL);
		if (error)
			return error;
		note_filling(u->file[i], a, i);
		name_of(u, a->path)->stays |= !!(u->remarks & 1 << NOT_EMPTY);
		u->journal->keeps_changes |= !!(u->remarks & 1 << TAKEN_AWAY);
		for (int r = 0; r < REMARKS; r++)
			if (u->remarks & 1 << r)
				say(u, a->path, remarks[r], "");
	}
	return 0;
}

/* ---- afterwards ---- */

static bool exists(struct undo *u, const struct file *f)
{
	PLACE(p, act_as(u, f->fsuid) ? f->last : "");

	return p.exists;
}

/* May another program have put a file into the directory @f since its times were noted? */
static bool has_foreign_file(const struct undo *u, const struct file *f, const struct place *p,
			     int64_t end_ms)
{
	int fd = place_open(p, O_RDONLY | O_DIRECTORY);
	DIR *list = fd < 0 ? NULL : fdopendir(fd);
	const struct dirent *entry;
	int64_t since_ns = f->described->kind == CTM_CHANGE_TIMES ? (int64_t)f->described->len :
									u->journal->head->made_ns;
	struct file key = { .dev = f->dev, .volume = f->volume };
	bool found = !list;
	struct stat st;

	while (!found && (entry = readdir(list))) {
		if (!strcmp(entry->d_name, "..") || fstatat(fd, entry->d_name, &st, AT_SYMLINK_NOFOLLOW))
			continue;
		key.ino = st.st_ino;
		key.is_directory = S_ISDIR(st.st_mode);
		found = monotonic_ms() > end_ms ||
			(!S_ISFIFO(st.st_mode) && timespec_ns(st.st_ctim) > since_ns &&
			 timespec_ns(st.st_ctim) < u->began_ns &&
			 !tfind(&key, &u->by_inode, compare_inodes));
	}
	if (list)
		closedir(list);
	else
		close(fd);
	return found;
}

/* tar(1) fails if a directory changes while it reads it, and make(1) compares its time. */
static void date_directory(struct undo *u, struct file *f, const char *path, int64_t end_ms)
{
	PLACE(p, act_as(u, f->fsuid) ? path : "");

	if (!has_file(&p, f))
		return;
	if (f->heir && has_file(&p, f->heir))	/* the removal has failed, so the older times hold */
		f->heir->described = f->described;
	if (place_has_time(&p, f->described))
		return;
	if (f->remade || (!f->touched_later && (!f->fsuid || p.st.st_uid == f->fsuid) &&
			  !has_foreign_file(u, f, &p, end_ms)))
		place_set_time(&p, f->described);
}

/* Even if the undo is not @complete, is_new_directory() needs the times of those made again. */
static void date_directories(struct undo *u, bool complete)
{
	int64_t end_ms = monotonic_ms() + SCAN_MS;

	for (struct file *f = u->files; f; f = f->next)
		if (f->is_directory && !f->created && f->described &&
		    (complete || (f->remade && f->seen)))
			date_directory(u, f, complete ? f->origin : f->seen, end_ms);
}

/*
 * stat(2) must give the process the answers that it got the first time. If the old contents are
 * lost, the newer version that stays has the old mtime by now.
 */
static void note_copy(struct undo *u, const struct file *f)
{
	const struct ctm_append *a = f->described;
	struct saved_journal *j = u->journal;
	PLACE(p, act_as(u, f->fsuid) ? f->origin : "");
	bool is_back = p.exists && !((p.st.st_mode ^ a->mode) & S_IFMT) && place_has_time(&p, a);
	struct ctm_copy *copy = &j->copies[j->copy_count];

	/* Another user can make a file with that name and time. */
	if (!has_file(&p, f) &&
	    !(is_back && f->lost && (p.st.st_uid == a->uid || p.st.st_uid == f->fsuid)))
		return;
	*copy = (struct ctm_copy){
		.now = { p.st.st_ino, p.st.st_dev }, .kind = CTM_COPY_NEW,
		.known = { a->seen_ino ?: f->ino, p.st.st_dev },	/* see saved_journal_renumber() */
	};
	if (a->seen_dev) {	/* an earlier restore of this checkpoint has made the file */
		copy->known = (struct ctm_file_number){ a->seen_ino, a->seen_dev };
		copy->kind = CTM_COPY_SEEN;
	}
	if (is_back && a->seen_ns && !f->touched_later &&
	    (!f->grown || (uint64_t)p.st.st_size == a->pos)) {
		copy->now_ns = timespec_ns(p.st.st_ctim);
		copy->known_ns = a->seen_ns;
		if (a->seen_size != p.st.st_size && (f->lost || (uint64_t)a->seen_size != a->pos))
			copy->size = a->seen_size;
	}
	j->copy_count += is_back || p.st.st_ino != copy->known.ino;
}

/* An old size holds until the ctime changes, so the file system's clock has to move on first. */
static void note_copies(struct undo *u)
{
	struct saved_journal *j = u->journal;
	int wait_ms = 0;

	j->copies = must(calloc((size_t)j->count, sizeof(*j->copies)));
	for (const struct file *f = u->files; f; f = f->next)
		if (!f->created && !f->foreign && !f->replaced && f->described)
			note_copy(u, f);
	for (const struct ctm_copy *e = j->copies; e < j->copies + j->copy_count; e++)
		if (e->size && wait_ms < COARSE_TICK_MS)
			wait_ms = e->now_ns % 1000000000 ? TICK_MS : COARSE_TICK_MS;
	poll(NULL, 0, wait_ms);
}

static void note_outputs(struct undo *u)
{
	struct saved_output *o;

	for (const struct file *f = u->files; f; f = f->next) {
		if (f->created || !saved_files_cuts(u->saved, f->origin))
			continue;
		o = must(malloc(sizeof(*o) + strlen(f->origin) + 1));
		*o = (struct saved_output){ .next = u->journal->outputs, .foreign = f->foreign };
		if (f->sized && f->dev)
			o->first_size = (f->grown ?: f->sized)->pos;
		if (f->sized && !f->foreign && f->sized->time_ns <= f->saved_ns)
			o->own_ino = f->now;
		strcpy(o->path, f->origin);
		u->journal->outputs = o;
	}
}

static void *put_back;		/* a set of paths */

bool saved_undo_has_put_back(const char *path)
{
	return path_set_has(put_back, path);
}

static void tell_changes(struct undo *u)
{
	for (const struct file *f = u->files; f; f = f->next)
		if (f->changed && !f->created) {
			if (!path_set_add(&put_back, f->origin))
				must(NULL);
			say(u, f->origin, f->copy[0] ? PUT_BACK "; what it had is in " : PUT_BACK,
			    f->copy);
		}
		else if (f->gone && !f->removed && !exists(u, f))
			say(u, f->last, REMOVED, "");
	for (unsigned int i = 0; i < u->removals; i++)
		say(u, u->removed[i % NAMED_MAX], REMOVED, "");
	if (u->said > NAMED_MAX)
		fprintf(stderr, "continuumctl: %u more files are put back or removed\n",
			u->said - NAMED_MAX);
}

/* The paths of another node's disk mean other files here. An append is checked by its bytes. */
static bool drop_others(const struct saved_files *s, struct saved_journal *j, bool at_home)
{
	bool any = false;
	ssize_t kept = 0;

	for (ssize_t i = 0; i < j->count; i++) {
		struct ctm_append *a = j->entry[i];

		j->has_elsewhere |= a->kind && a->dev && !at_home;
		if (a->kind == CTM_CHANGE_END || (a->kind && a->dev && !at_home))
			continue;
		/* Output that was open is cut only after the module has accepted the image. */
		if (a->kind == CTM_CHANGE_TIMES && S_ISREG(a->mode) &&
		    (!a->path_len || saved_files_size(s, a->path) != SAVED_NOT_OPEN))
			continue;
		any |= a->kind != CTM_CHANGE_APPEND;
		j->entry[kept++] = a;
	}
	j->count = kept;
	return any;
}

/* The user may not take back what a privileged program has done for the process. */
static int check_gaps(struct saved_journal *j)
{
	const uint32_t gaps = j->gaps;

	if (gaps & CTM_GAP_RIGHTS) {
		fprintf(stderr,
			"continuumctl: a member with other rights than its user's has changed files since the checkpoint; that is not undone\n");
		j->keeps_changes = true;
	}
	if (gaps & CTM_GAP_PIPE) {
		fprintf(stderr,
			"continuumctl: it has shared a named pipe with another program since the checkpoint; what it has read there is gone, and what it has written is repeated\n");
		j->keeps_appends = true;
	}
	if (!(gaps & ~CTM_GAP_TOLERATED))
		return 0;
	fail(-ESTALE, "its files cannot be put back as they were at the checkpoint: %s" ADVICE,
	     gaps & CTM_GAP_JOB ? "it has started other jobs since then, whose work would be repeated" :
	     gaps & CTM_GAP_ROOT ? "it has changed some in a chroot or another mount namespace" :
	     gaps & CTM_GAP_PATH ? "it has changed one whose path is too long or cannot be searched" :
	     gaps & CTM_GAP_NAME ? "it has changed one whose name was removed, and no other is known" :
	     gaps & CTM_GAP_CALL ? "it has changed some by io_uring, 32-bit code or mprotect(2)" :
				   "it has made more changes than the journal holds");
	return -ESTALE;
}

/* Each step would find nothing to do, and the journal would be gone for the next attempt. */
static int check_mounts(const struct saved_journal *j, bool at_home)
{
	char path[PATH_MAX];

	for (ssize_t i = 0; i < j->count; i++) {
		const struct ctm_append *a = j->entry[i];

		if (a->kind == CTM_CHANGE_TIMES)	/* it may be the mount point */
			continue;
		snprintf(path, sizeof(path), "%.*s", (int)a->path_len, a->path);
		if (a->dev && a->kind && a->path_len && !at_home && saved_journal_mount(a).may_be_shared)
			return refuse(path, "the job has changed it on another node, and its file system is not known to be shared");
		if (at_home && a->flags & CTM_APPEND_FUSE && a->kind != CTM_CHANGE_ATTRIBUTES &&
		    a->path_len && !saved_journal_mount(a).may_be_shared) {
			refuse(path, NO_FUSE);
			return -EAGAIN;
		}
		if (a->dev || !a->path_len || saved_journal_mount(a).is_shared)
			continue;
		refuse(path, "its shared file system is not mounted, or does not answer");
		return -EAGAIN;
	}
	return 0;
}

/* The same as in catch_up(), for a file that an earlier attempt has finished. */
static int check_finished(struct undo *u, const struct file *f)
{
	/* Later parts of a restore write to these. */
	if (f->appended || saved_files_refills(u->saved, f->origin) ||
	    saved_files_cuts(u->saved, f->origin) || !act_as(u, f->fsuid))
		return 0;
	return was_written_since(f->origin, f, f->checked_ns) ?
	       refuse(f->origin, describe(-ETXTBSY)) : 0;
}

static int undo_all(struct undo *u)
{
	bool untouched = !u->journal->undone && !saved_progress_resumes();
	int error;

	if (u->journal->undone && !saved_progress_resumes() && !u->saved->force) {
		fail(-ESTALE,
		     "an earlier restore has put its files back only in part, and this node has no record of how far; --force starts over, and may leave wrong files");
		return -ESTALE;
	}
	u->began_ns = realtime_ns() - TICK_MS * 1000000ll;
	error = replay_or_decide(u);
	if (error)
		return error;
	note_lost_names(u);
	tell_decisions(u);
	error = go_backwards(u);
	date_directories(u, !error);
	untouched &= !u->changed;
	if (untouched)		/* the next attempt may find files that this one has not */
		saved_progress_end(true);
	if (untouched)
		set_undone(u, UNDONE_NONE);
	else if (!error && u->journal->undone && !u->journal->has_elsewhere)
		set_undone(u, UNDONE_WHOLE);
	for (const struct file *f = u->files; f && !error && saved_progress_resumes(); f = f->next)
		if (f->sized && f->read && !f->left && !f->created)
			error = check_finished(u, f);
	if (error)
		return error;
	note_copies(u);
	note_outputs(u);
	tell_changes(u);
	return 0;
}

static void clean_up(void *undo)
{
	struct undo *u = undo;

	place_confine(NULL);
	for (struct file *f = u->files; f; f = f->next) {
		remove_unfilled(u, f);
		if (f->copy[0] && !f->changed && act_as(u, f->fsuid))
			unlink(f->copy);	/* each attempt would leave one */
	}
}

int saved_undo(const struct saved_files *s, struct saved_journal *j, bool at_home)
{
	struct undo u = { .saved = s, .journal = j, .end = &u.files };
	int error = check_gaps(j) ?: check_mounts(j, at_home);

	if (error || !drop_others(s, j, at_home))
		return error;
	if (j->undone == UNDONE_WHOLE && !saved_progress_resumes()) {
		j->count = 0;
		j->lags = true;		/* it no longer tells who has written to a file */
		return 1;
	}
	u.file = must(calloc((size_t)j->count, sizeof(*u.file)));
	u.moves = must(calloc((size_t)j->count, sizeof(*u.moves)));
	for (size_t i = 0; i < (size_t)j->count; i++)
		study_entry(&u, i);
	saved_fault_set_cleanup(clean_up, &u);
	error = undo_all(&u);
	saved_fault_set_cleanup(NULL, NULL);
	if (error)
		clean_up(&u);
	j->count = 0;
	saved_files_return_rights();
	tdestroy(u.by_inode, keep_file);
	tdestroy(u.by_path, free);
	for (struct file *f = u.files, *next; f; f = next) {
		next = f->next;
		free(f->seen);
		free(f->later);
		free(f);
	}
	free(u.file);
	free(u.moves);
	return error ?: u.changed;
}
