// SPDX-License-Identifier: GPL-2.0
/*
 * Takes back what a process has appended after its checkpoint; see saved_appends.h.
 *
 * An entry of the journal counts only if the file still has its first and last bytes. If others
 * have appended behind the process, their bytes move down. A lease keeps them away meanwhile.
 * If they are other jobs, their restores learn of that from saved_cuts.h.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/io.h"
#include "common/journal_old.h"
#include "common/reboot.h"
#include "continuumctl/util/ctl.h"
#include "continuumctl/util/output.h"
#include "lib/text.h"
#include "saved_appends.h"
#include "saved_cuts.h"
#include "saved_fault.h"
#include "saved_progress.h"
#include "saved_temporary.h"

#define QUIET_SECONDS	1
#define SECTOR		512
#define LEASE_MS	2000		/* for another job to close the file */
#define LOOK_MS		5
#define SEARCH_BYTES	(1 << 20)	/* for appends that are not at their place */

/* The entries of one file, in the order of their positions. */
struct appended {
	struct ctm_append **entry;
	size_t count;
	char path[PATH_MAX], name[PATH_MAX];
	const char *base;		/* the last part of @path */
	int directory, fd;
	bool has_writer;
	bool has_moved;			/* see saved_cuts_follow() */
	struct statx st;
	const struct image_head *head;
	uint64_t gpid;			/* that the process will have */
	int64_t open_size;		/* from saved_files_size() */
	int error;			/* with which the restore fails; it has been printed */
	struct saved_journal *journal;
	bool torn;			/* the file does not end where the journal does */
	bool left;			/* some of the entries stay */
	bool has_fragment;		/* of a write that was cut short */
};

/* The intent to cut a file; see saved_progress.h. */
struct cut {
	uint64_t first, total;		/* where the process's bytes begin, and their number */
	uint64_t size;			/* of the file before */
	bool moves;			/* the bytes of others; @copy has all from @first on */
	char copy[sizeof(SAVED_CUT_COPY)];
};

_Static_assert(sizeof(struct cut) <= SAVED_INTENT_MAX, "the record has no room for it");

static int compare_paths(const struct ctm_append *a, const struct ctm_append *b)
{
	return a->path_len != b->path_len ? a->path_len - b->path_len :
					    memcmp(a->path, b->path, a->path_len);
}

static int compare_entries(const void *one, const void *other)
{
	const struct ctm_append *a = *(struct ctm_append *const *)one;
	const struct ctm_append *b = *(struct ctm_append *const *)other;

	return compare_paths(a, b) ?: (a->pos > b->pos) - (a->pos < b->pos);
}

/* ---- one file ---- */

static bool was_open(const struct appended *f)
{
	return f->open_size >= 0;
}

static void say_left(struct appended *f, const char *why)
{
	f->left = true;
	fprintf(stderr,
		"continuumctl: %s: what the process has appended since the checkpoint stays, and may be repeated: %s\n",
		f->name, why);
}

static ssize_t read_at(const struct appended *f, void *to, size_t length, uint64_t at)
{
	return saved_fault_check(pread(f->fd, to, length, (off_t)at), f->name);
}

static bool has_bytes(const struct appended *f, uint64_t at, const uint8_t *bytes, size_t length)
{
	uint8_t now[CTM_APPEND_SAMPLE];

	return length && read_at(f, now, length, at) == (ssize_t)length &&
	       !memcmp(now, bytes, length);
}

/* After a crash, a file may have its new size, but zeros in place of the new bytes. */
static bool has_remains(const struct appended *f, uint64_t at, const uint8_t *bytes, size_t length)
{
	uint8_t now[CTM_APPEND_SAMPLE] = { 0 };

	if (!length || read_at(f, now, length, at) < 0)
		return false;
	while (length && (!now[length - 1] || now[length - 1] == bytes[length - 1]))
		length--;
	return !length;
}

/*
 * Return how many bytes of entry @i the file has. A kill or a full disk may have cut its last write
 * short, which they do at the end of a block.
 */
static uint64_t length_in_file(struct appended *f, size_t i)
{
	const struct ctm_append *a = f->entry[i];
	uint64_t room = f->st.stx_size - a->pos, before = a->len - a->last_len;

	if (a->ino != f->st.stx_ino)
		return 0;
	if (f->journal->lags && has_remains(f, a->pos, a->head, a->head_len) &&
	    has_remains(f, a->pos + a->len - a->tail_len, a->tail, a->tail_len)) {
		f->torn |= a->len > room;
		return a->len < room ? a->len : room;
	}
	if (!has_bytes(f, a->pos, a->head, a->head_len))
		return 0;
	if (a->len <= room &&
	    has_bytes(f, a->pos + a->len - a->tail_len, a->tail, a->tail_len))
		return a->len;
	/* A crash may cut several writes. Only the process has written this file since. */
	if (a->len > room && a->pos == (uint64_t)f->open_size && f->count == 1 && room < before) {
		f->torn = true;
		return room;
	}
	if (before && !has_bytes(f, a->pos + before - a->prior_len, a->prior, a->prior_len))
		return 0;
	if (i + 1 < f->count && f->entry[i + 1]->pos < f->st.stx_size)
		room = f->entry[i + 1]->pos - a->pos;
	if (room <= before || room >= a->len || (a->pos + room) % SECTOR)
		return before;
	f->has_fragment = true;
	return room;
}

/* Do the @length bytes at @at begin with @a, except perhaps for its last write? */
static bool begins_with(const uint8_t *at, size_t length, const struct ctm_append *a)
{
	const uint64_t before = a->len - a->last_len, end = before ?: a->len;
	const size_t sample = before ? a->prior_len : a->tail_len;

	return a->head_len && a->head_len <= length && end <= length &&
	       !memcmp(at, a->head, a->head_len) &&
	       !memcmp(at + end - sample, before ? a->prior : a->tail, sample);
}

/*
 * The file ends before the entry @a. Mostly that write has not taken place, and then the file still
 * has its time. Otherwise another program or restore may have removed bytes. Look for the entry
 * behind @from, where those end that are at their place.
 */
static bool may_have_moved(const struct appended *f, const struct ctm_append *a, uint64_t from)
{
	static uint8_t end[SEARCH_BYTES];
	const int64_t changed_ns = statx_ns(f->st.stx_mtime);
	ssize_t got;

	if (a->ino != f->st.stx_ino)	/* the file has been rotated */
		return !saved_temporary_covers(f->path);
	if (changed_ns == a->time_ns ||
	    (f->journal->lags && f->journal->copied_ns < boot_time_ns() && changed_ns < boot_time_ns()))
		return false;
	/* The time of a shared file may be stale. */
	if (a->dev && a->pos > f->st.stx_size && f->st.stx_size && !from)
		return true;
	/* A full disk looks the same, and the wrapper of a batch job may empty its files. */
	if (a->dev && !f->st.stx_size) {
		fprintf(stderr, "continuumctl: %s is empty, although the process has appended to it\n",
			f->name);
		f->journal->keeps_changes = true;
	}
	if (f->st.stx_size - from > sizeof(end))
		from = f->st.stx_size - sizeof(end);
	got = read_at(f, end, sizeof(end), from);
	for (ssize_t at = 0; at < got; at++)
		if (begins_with(end + at, (size_t)(got - at), a))
			return true;
	return false;
}

/* Reduce the entries to what the file has, without overlaps. Return the sum of their lengths. */
static uint64_t verify(struct appended *f, bool *changed)
{
	uint64_t end = 0, total = 0;
	bool unknown = false;
	size_t kept = 0;

	for (size_t i = 0; i < f->count; i++) {
		struct ctm_append *a = f->entry[i];
		uint64_t until;

		if (a->pos >= f->st.stx_size) {
			*changed |= may_have_moved(f, a, end);
			break;
		}
		until = a->pos + length_in_file(f, i);
		if (until == a->pos && until >= end)
			*(a->head_len && a->tail_len ? changed : &unknown) = true;
		/* Its last write may have come after the cut, and only seemed to continue it. */
		*changed |= f->has_moved && until < a->pos + a->len && until < f->st.stx_size;
		a->pos = a->pos < end ? end : a->pos;
		if (until <= a->pos)
			continue;
		a->len = until - a->pos;
		total += a->len;
		end = until;
		f->entry[kept++] = a;
	}
	if (unknown)
		say_left(f, "the journal has no sample of one of its writes");
	f->count = kept;
	return total;
}

/* The last appends before a crash have no entries. They count if nobody else has appended. */
static uint64_t add_tail(struct appended *f, uint64_t total)
{
	struct ctm_append *last = f->entry[f->count - 1];
	uint64_t tail = f->st.stx_size - last->pos - last->len;

	if (!tail || !saved_journal_may_lack(f->journal, statx_ns(f->st.stx_mtime)))
		return total;
	if (f->has_moved || f->entry[0]->pos + total + tail != f->st.stx_size ||
	    saved_journal_is_shared(f->journal, last) ||
	    !saved_journal_lacks_tail(f->journal, f->st.stx_mtime.tv_sec, f->st.stx_mtime.tv_nsec)) {
		say_left(f, "its last appends before the crash cannot be told from those of others");
		return total;
	}
	last->len += tail;
	f->torn = true;
	return total + tail;
}

/* Move down what lies between and behind the entries. Return the new size, or -errno. */
static off_t close_gaps(const struct appended *f)
{
	static char piece[1 << 16];
	off_t to = (off_t)f->entry[0]->pos;

	for (size_t i = 0; i < f->count; i++) {
		off_t from = (off_t)(f->entry[i]->pos + f->entry[i]->len);
		off_t end = i + 1 < f->count ? (off_t)f->entry[i + 1]->pos : INT64_MAX;
		ssize_t got;

		for (; from < end; from += got, to += got) {
			size_t want = end - from < (off_t)sizeof(piece) ? (size_t)(end - from) :
									  sizeof(piece);

			errno = ENOSPC;		/* for a short write */
			got = pread(f->fd, piece, want, from);
			if (got < 0 || pwrite(f->fd, piece, (size_t)got, to) != got)
				return -errno;
			if (!got)
				break;
		}
	}
	return to;
}

/* An empty file would tell the process that it has been here before. */
static bool was_created(const struct appended *f)
{
	return !was_open(f) && f->entry[0]->flags & CTM_APPEND_CREATED;
}

static bool has_grown(const struct appended *f)
{
	struct stat now;

	return saved_fault_check(fstat(f->fd, &now), f->name) ||
	       (uint64_t)now.st_size != f->st.stx_size;
}

/* A batch job's output is also that of this command and of its scheduler, which say little. */
static bool is_quiet_output(const struct appended *f)
{
	struct stat st;

	return !fstat(f->fd, &st) && (is_open_as(STDOUT_FILENO, &st) || is_open_as(STDERR_FILENO, &st)) &&
	       !sleep(QUIET_SECONDS) && !has_grown(f);
}

/* Return why the file must stay as it is, or NULL. A restarted job's caller has its output open. */
static const char *find_obstacle(const struct appended *f, uint64_t others, bool alone)
{
	/* A lease does not hold off other nodes. */
	bool is_logged = alone && f->entry[0]->dev && saved_cuts_can_add(f->fd, f->count);

	/* Its checkpoints rely on the positions, and on the size of a file that it keeps open. */
	if ((others || was_open(f)) && saved_journal_is_shared(f->journal, f->entry[0]) && !is_logged)
		return alone ? "another job with checkpoints appends to it too" :
			       "another job with checkpoints appends to it too, and a program has it open";
	if (alone)
		return NULL;
	if (has_grown(f) || (f->has_writer && !was_open(f)))
		return "another program has it open for writing";
	if (others && !(was_open(f) && is_quiet_output(f)))
		return "another program appends to it too, and has it open";
	return NULL;
}

/* Keep a copy of the bytes that may be another program's. Return 0 or -errno. */
static int set_end_aside(const struct appended *f, uint64_t others, char *copy)
{
	uint64_t from = f->entry[0]->pos;

	if (!others && f->st.stx_size - from > SAVED_CUT_COPY_MAX)
		from = f->st.stx_size - SAVED_CUT_COPY_MAX;
	return saved_files_set_aside(f->fd, (off_t)from, copy);
}

static void refuse(struct appended *f, int error, const char *what)
{
	f->error = error;
	fail(error, "%s: what the process has appended since the checkpoint %s (see --keep-output): %s",
	     f->name, what, strerror(-error));
}

/* Once bytes have @moved, a further attempt needs @copy to recognise the entries. */
static void refuse_cut(struct appended *f, int error, const char *copy, bool moved)
{
	if (moved) {
		f->error = saved_progress_is_kept() ? error : -ESTALE;
		fail(f->error, "%s is rewritten only in part (%s): %sput %s back at its offset %llu",
		     f->name, strerror(-error),
		     saved_progress_is_kept() ? "try again on this node before it reboots, or " : "",
		     copy, f->entry[0]->pos);
		return;
	}
	if (copy)
		unlink(copy);
	refuse(f, error, "cannot be removed");
}

/* make(1) must not take the file for a new one. */
static void set_old_time(const struct appended *f)
{
	futimens(f->fd, (struct timespec[]){ { .tv_nsec = UTIME_OMIT },
					     saved_journal_time(f->entry[0]) });
}

/* A program that waits for the lease has found the file, and would append to it without a name. */
static bool is_awaited(const struct appended *f, bool alone)
{
	return alone && fcntl(f->fd, F_GETLEASE) != F_WRLCK;
}

/* Programs that read a common file to decide what they append have built on each other's lines. */
static void tell_dependence(struct appended *f)
{
	for (size_t i = 0; i < f->count && !f->left; i++) {
		f->left = f->entry[i]->flags & CTM_APPEND_READ;
		if (f->left)
			fprintf(stderr,
				"continuumctl: the process reads %s too, so the other lines may depend on those that are gone\n",
				f->name);
	}
}

static void remove_entries(struct appended *f, uint64_t total, bool alone)
{
	uint64_t first = f->entry[0]->pos, others = f->st.stx_size - first - total;
	struct cut cut = { first, total, f->st.stx_size, false, SAVED_CUT_COPY };
	char *copy = cut.copy;
	off_t size = (off_t)first;
	const char *obstacle = find_obstacle(f, others, alone);
	bool unsure = others || f->torn || f->has_fragment;
	int error;

	if (obstacle) {
		say_left(f, obstacle);
		return;
	}
	error = unsure ? set_end_aside(f, others, copy) : 0;
	if (error) {
		refuse(f, error, "cannot be set aside in /var/tmp");
		return;
	}
	if (!saved_files_may_cut())
		size = -EAGAIN;
	cut.moves = size >= 0 && others;
	if (size >= 0)		/* the next attempt would take another job's cut for this one */
		saved_progress_intend(&cut, sizeof(cut));
	if (cut.moves)
		size = close_gaps(f);
	if (size < 0 || ftruncate(f->fd, size)) {
		refuse_cut(f, size < 0 ? (int)size : -errno, unsure ? copy : NULL, cut.moves);
		return;
	}
	if (!others)
		set_old_time(f);
	if (unsure)
		fprintf(stderr,
			"continuumctl: %s loses the %" PRIu64 " bytes that the process has appended since the checkpoint; %" PRIu64 " other bytes stay, and its old end is in %s\n",
			f->name, total, others, copy);
	else if (!size && was_created(f) && !is_awaited(f, alone) && !unlinkat(f->directory, f->base, 0))
		fprintf(stderr,
			"continuumctl: %s is removed: the process has made it since the checkpoint\n",
			f->name);
	else
		fprintf(stderr,
			"continuumctl: %s is cut back from %llu to %" PRIu64 " bytes, which takes back what the process has appended since the checkpoint\n",
			f->name, f->st.stx_size, first);
	if (others && !was_open(f))	/* a checkpoint on a remote host reads an open file itself */
		tell_dependence(f);
	if (others || was_open(f) || saved_journal_is_shared(f->journal, f->entry[0]))
		saved_cuts_add(f->fd, f->entry, f->count, others, statx_ns(f->st.stx_mtime));
}

/*
 * The process has appended below the size at the checkpoint, so the file was rotated or emptied.
 * If the process did that, it would do it again, and overwrite the old file with this one.
 */
static bool was_replaced(const struct appended *f)
{
	for (size_t i = 0; i < f->count; i++) {
		const struct ctm_append *a = f->entry[i];

		if ((int64_t)a->pos < f->open_size && a->ino == f->st.stx_ino &&
		    has_bytes(f, a->pos, a->head, a->head_len))
			return true;
	}
	return false;
}

/*
 * Take back a part of close_gaps(), which leaves the end of the file as it is. Return 0, -EALREADY
 * if that end has been cut off, or -errno.
 */
static int open_gaps(const struct appended *f, const struct cut *cut, int copy)
{
	uint8_t end[CTM_APPEND_SAMPLE];
	size_t length = cut->total < sizeof(end) ? cut->total : sizeof(end);
	struct stat st;

	if (fstat(copy, &st) || st.st_uid != geteuid() ||
	    pread(copy, end, length, (off_t)(cut->size - cut->first - length)) != (ssize_t)length)
		return -ENOENT;
	if (!has_bytes(f, cut->size - length, end, length))
		return -EALREADY;
	if (!saved_files_may_cut())
		return -EAGAIN;
	return lseek(f->fd, (off_t)cut->first, SEEK_SET) < 0 ? -errno :
	       copy_full(f->fd, copy, cut->size - cut->first);
}

/* An earlier attempt may have stopped during its cut. Return true if the cut is still to be made. */
static bool resume_cut(struct appended *f)
{
	struct cut cut;
	int copy, error;

	if (!saved_progress_was_intended(&cut, sizeof(cut)))
		return true;
	if (f->st.stx_size == cut.first) {
		set_old_time(f);
		if (!cut.first && was_created(f))
			unlinkat(f->directory, f->base, 0);
	}
	if (!cut.moves || f->st.stx_size < cut.size)
		return f->st.stx_size >= cut.size;
	cut.copy[sizeof(cut.copy) - 1] = '\0';
	text_clean(cut.copy);
	copy = open(cut.copy, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	error = open_gaps(f, &cut, copy);
	close(copy);
	if (!error) {
		cut.moves = false;
		saved_progress_intend(&cut, sizeof(cut));
		unlink(cut.copy);
	} else if (error != -EALREADY) {
		refuse_cut(f, error, cut.copy, true);
	}
	return !error;
}

/* A new home has only a copy of the job's log, which ends at about the checkpoint. */
static bool is_copy_of_log(const struct appended *f)
{
	return f->entry[0]->ino != f->st.stx_ino &&
	       !strcmp(f->base, continuum_gpid_print(f->gpid, (char[CONTINUUM_GPID_MAX]){ 0 }));
}

/* Other jobs may have the file open for a moment, for each line. */
static bool take_lease(const struct appended *f)
{
	const bool waits = f->entry[0]->dev && !was_open(f) &&
			   saved_journal_is_shared(f->journal, f->entry[0]);
	const int64_t end = monotonic_ms() + LEASE_MS;

	while (fcntl(f->fd, F_SETLEASE, F_WRLCK)) {
		if (errno != EAGAIN || !waits || monotonic_ms() >= end)
			return false;
		poll(NULL, 0, LOOK_MS);
	}
	return true;
}

/* Convert the entries for what other restarts have removed since. Return false if none is left. */
static bool follow_cuts(struct appended *f)
{
	size_t kept = 0;

	f->has_moved = saved_cuts_follow(f->fd, f->entry, f->count);
	for (size_t i = 0; i < f->count; i++)
		if (f->entry[i]->len)
			f->entry[kept++] = f->entry[i];
	f->count = kept;
	qsort(f->entry, kept, sizeof(*f->entry), compare_entries);
	if (was_open(f))
		f->open_size = (int64_t)saved_cuts_size(f->fd, (uint64_t)f->open_size, f->head->made_ns);
	return kept;
}

static void undo_file(struct appended *f)
{
	bool changed = false, alone;
	uint64_t total;

	f->has_writer = f->directory >= 0 && saved_files_has_writer(f->directory, f->base);
	f->fd = f->directory < 0 ? -1 :
		openat(f->directory, f->base, O_RDWR | O_NONBLOCK | O_NOCTTY | O_NOFOLLOW | O_CLOEXEC);
	if (saved_fault_check(f->fd, f->name) < 0) {
		if (errno != ENOENT)
			say_left(f, strerror(errno));
		else if (f->entry[0]->pos && !saved_temporary_covers(f->path))
			say_left(f, "the file has been renamed or removed");
		return;
	}
	alone = take_lease(f);
	if (!saved_fault_check(statx(f->fd, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, STATX_BASIC_STATS,
				     &f->st), f->name) &&
	    S_ISREG(f->st.stx_mode) && !is_copy_of_log(f) && resume_cut(f) && follow_cuts(f)) {
		f->error = was_replaced(f) ? -ESTALE : 0;
		if (f->error)
			fail(-ESTALE, SAVED_REPLACED, f->name);
		total = f->error ? 0 : verify(f, &changed);
		if (total)
			remove_entries(f, add_tail(f, total), alone);
		f->left |= changed;
		if (changed)
			fprintf(stderr,
				"continuumctl: %s has been changed since the process appended to it; that is not undone\n",
				f->name);
	}
	close(f->fd);
}

/* The members of root's job may be other users, who must not borrow root's rights. */
static void undo_as_writer(const struct saved_files *s, struct appended *f)
{
	uint32_t fsuid = f->entry[0]->fsuid;
	int error;

	for (size_t i = 1; i < f->count; i++)
		if (f->entry[i]->fsuid != fsuid) {
			say_left(f, "it has appended as several users");
			return;
		}
	error = saved_files_act_as(s, fsuid);
	if (error == -ESRCH) {
		say_left(f, "it has appended as a user that the checkpoint does not have");
	} else if (error) {
		say_left(f, "cannot act as its user");
	} else {
		f->directory = saved_files_open_parent(f->path, &f->base);
		saved_cuts_lock(f->entry[0]->ino);
		undo_file(f);
		saved_cuts_unlock();
		if (f->directory >= 0)
			close(f->directory);
	}
	saved_files_return_rights();
}

static void replay_or_undo(const struct saved_files *s, struct appended *f)
{
	if (saved_progress_replay(&f->left, sizeof(f->left))) {
		if (f->left)
			say_left(f, "an earlier attempt could not remove it");
		return;
	}
	if (f->open_size != SAVED_BY_SIZE)
		undo_as_writer(s, f);
	if (!f->error)
		saved_progress_note(&f->left, sizeof(f->left));
}

int saved_appends_take_back(const struct saved_files *s, struct saved_journal *j,
			    struct ctm_append **entry, size_t count, const char *origin)
{
	void (*before)(int) = signal(SIGIO, SIG_IGN);	/* somebody waits for a lease */
	static struct appended f;

	qsort(entry, count, sizeof(*entry), compare_entries);
	f.error = 0;
	for (size_t i = 0, n; i < count && !f.error; i += n) {
		for (n = 1; i + n < count && !compare_paths(entry[i], entry[i + n]); n++)
			;
		f = (struct appended){ .entry = entry + i, .count = n, .head = j->head,
				       .gpid = j->gpid, .journal = j };
		memcpy(f.path, entry[i]->path, entry[i]->path_len);
		text_clean(strcpy(f.name, f.path));
		f.open_size = saved_files_size(s, origin ?: f.path);
		replay_or_undo(s, &f);
		j->keeps_appends |= f.left;
	}
	signal(SIGIO, before);
	return f.error;
}

int saved_appends_undo(const struct saved_files *s, struct saved_journal *j,
		       const struct image_head *head, enum later_output how)
{
	if (how != OUTPUT_CUT || !s->has_mark)
		return 0;
	if (j->count >= 0)
		return saved_appends_take_back(s, j, j->entry, (size_t)j->count, NULL);
	if (!saved_files_was_stopped(s, head))
		fprintf(stderr,
			"continuumctl: no node knows what the process has appended or changed since the checkpoint; it may do that twice\n");
	return 0;
}

void saved_appends_finish(struct saved_files *s, struct saved_journal *j,
			  const struct image_head *head, uint64_t gpid, enum later_output how,
			  const char *copy, bool copied)
{
	char unused[PATH_MAX];

	if (!saved_files_may_cut())	/* the next attempt needs the journal */
		return;
	if (how == OUTPUT_KEEP) {
		saved_journal_start_anew(s, head, gpid);
		return;
	}
	if (how == OUTPUT_CUT)
		saved_files_tell_rest(s);
	/* The next crash must not bring the changes back. */
	if (j->has_store)
		temporary_protect(gpid, unused);
	if (copy && !access(copy, F_OK))
		saved_journal_remove_copy(copy);
	journal_old_trim(j->old_prefix, NULL, 0);
	saved_journal_rewind(s, head, gpid, copied);
	saved_progress_end(true);
}

void saved_appends_keep(const struct saved_files *s, const struct image_head *head, uint64_t gpid,
			const char *copy)
{
	saved_journal_drop_former(s, head, gpid);
	if (copy && !access(copy, F_OK))
		saved_journal_remove_copy(copy);
	saved_progress_end(true);
}
