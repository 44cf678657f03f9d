// SPDX-License-Identifier: GPL-2.0
/*
 * The copy of a journal on disk; see journal_copy.h.
 *
 * Mostly a journal only grows, and only its end is written. Otherwise the file is replaced.
 */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <linux/magic.h>
#include <linux/openat2.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "io.h"
#include "journal_copy.h"
#include "path_set.h"
#include "reboot.h"
#include "timed_open.h"

#define IDLE_MS		(CTM_APPENDS_IDLE_MS + 50)	/* the module counts in ticks */
#define RECENT_BYTES	16384	/* at the end of a journal that was rewritten: these may be new */
#define LOOKUP_MS	2000	/* for each directory */
#define TRIM_MS		1000	/* between two looks whether a checkpoint has succeeded */

/* The entries of the journal from @start on. */
struct excerpt {
	char *bytes;
	size_t start, length;
	uint64_t serial;
};

static int call(const struct journal_copy *c, struct ctm_appends *arg)
{
	arg->size = sizeof(*arg);
	arg->gpid = c->gpid;
	arg->uid = c->uid;
	return ioctl(c->device, CTM_IOC_APPENDS, arg) ? -errno : 0;
}

static void confirm(const struct journal_copy *c, uint64_t serial)
{
	call(c, &(struct ctm_appends){ .op = CTM_APPENDS_KEEP, .mark = serial });
}

static bool was_rewritten(uint64_t serial, uint64_t before)
{
	return (serial ^ before) >> CTM_APPENDS_SHIFT;
}

/* Return: 0, -ESTALE if the offsets are no longer valid, -ENOENT without entries, or -errno */
static int fetch(const struct journal_copy *c, struct excerpt *e)
{
	struct ctm_appends arg = { .op = CTM_APPENDS_READ };
	int error;

	for (e->length = 0; e->length <= CTM_APPENDS_MAX; e->length += arg.len) {
		char *more = realloc(e->bytes, e->length + CTM_APPENDS_PIECE);

		if (!more)
			return -ENOMEM;
		e->bytes = more;
		arg.offset = e->start + e->length;
		arg.buf = (uintptr_t)(e->bytes + e->length);
		error = call(c, &arg);
		if (error)
			return error;
		if (!e->length)
			e->serial = arg.serial;
		if (!arg.serial)
			return -ENOENT;
		if (was_rewritten(arg.serial, e->start ? c->serial : e->serial))
			return -ESTALE;
		if (!arg.len)
			return 0;
	}
	return -ESTALE;
}

/* A user who owns a directory above it may have swapped the file. A file server can map our uid. */
static bool is_ours(int fd, bool is_new)
{
	static uid_t mapped;
	struct stat st;

	if (fstat(fd, &st))
		return false;
	if (is_new)
		mapped = st.st_uid;
	return st.st_uid == geteuid() || st.st_uid == mapped;
}

/*
 * The file ends behind @bytes. The restore relies on its time, so fdatasync() would not do. A needless
 * ftruncate() would let ext4 commit the size before the bytes.
 */
static int write_at(const char *path, int flags, size_t at, const void *bytes, size_t length)
{
	int fd = open(path, O_WRONLY | O_NOFOLLOW | O_CLOEXEC | flags, 0600), error;
	const off_t end = (off_t)(at + length);

	if (fd < 0)
		return -errno;
	error = !is_ours(fd, flags & O_EXCL) ? -EPERM :
		lseek(fd, (off_t)at, SEEK_SET) < 0 ? -errno : write_full(fd, bytes, length);
	if (!error && ((lseek(fd, 0, SEEK_END) > end && ftruncate(fd, end)) || fsync(fd)))
		error = -errno;
	close(fd);
	return error;
}

static int replace(const char *path, const struct excerpt *e)
{
	char fresh[PATH_MAX + 8];
	int error, directory;

	snprintf(fresh, sizeof(fresh), "%s.new", path);
	unlink(fresh);
	error = write_at(fresh, O_CREAT | O_EXCL, 0, e->bytes, e->length);
	if (!error && rename(fresh, path))
		error = -errno;
	if (error) {
		unlink(fresh);
		return error;
	}
	directory = open(dirname(fresh), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	fsync(directory);
	close(directory);
	return 0;
}

/* Return the offset in @e of the first entry that can still grow. Only an append can. */
static size_t first_open(const struct excerpt *e)
{
	const struct ctm_append *a;
	size_t weight = 0, at;

	for (at = 0; at < e->length; at += ctm_append_size(a), weight += ctm_append_weight(a))
		a = (const void *)(e->bytes + at);
	for (at = 0; at < e->length; at += ctm_append_size(a), weight -= ctm_append_weight(a)) {
		a = (const void *)(e->bytes + at);
		if (weight <= CTM_APPENDS_OPEN && a->kind == CTM_CHANGE_APPEND && !a->mark)
			break;
	}
	return at;
}

static void note_lacks(struct journal_copy *c, const struct excerpt *e)
{
	const struct ctm_append *a;

	for (size_t at = 0; at < e->length; at += ctm_append_size(a)) {
		a = (const void *)(e->bytes + at);
		c->lacking = a->mark ? a->mode & ~(CTM_GAP_RIGHTS | CTM_GAP_SOCKET) :
				       c->lacking || a->kind == CTM_CHANGE_LOST;
	}
}

/* ---- large files ---- */

/* May the copy lack the entry at @at? */
static bool is_new(const struct journal_copy *c, const struct excerpt *e, size_t at)
{
	return c->serial && !was_rewritten(e->serial, c->serial) ? e->start + at >= c->length :
								   at + RECENT_BYTES >= e->length;
}

static void keep_old_files(struct journal_copy *c, const struct excerpt *e)
{
	const int64_t end_ms = monotonic_ms() + JOURNAL_OLD_MS;
	const struct ctm_append *a;

	for (size_t at = 0; at < e->length; at += ctm_append_size(a)) {
		a = (const void *)(e->bytes + at);
		if (is_new(c, e, at))
			journal_old_keep(&c->old, a, end_ms);
	}
}

/* The module may learn of the success a moment after the caller. */
static void trim_old_files(struct journal_copy *c)
{
	struct excerpt e = { 0 };
	const struct ctm_append *a;
	size_t good = 0, last = 0;

	if (c->trimmed_for == c->checkpoint || monotonic_ms() < c->trim_ms)
		return;
	c->trim_ms = monotonic_ms() + TRIM_MS;
	if (journal_old_size(c->old.prefix) && !fetch(c, &e)) {
		for (size_t at = 0; at < e.length; at += ctm_append_size(a)) {
			a = (const void *)(e.bytes + at);
			last = a->mark ? at : last;
			good = a->mark && a->flags & CTM_APPEND_SAVED ? at : good;
		}
		journal_old_trim(c->old.prefix, e.bytes + good, e.length - good);
	}
	if (good == last)
		c->trimmed_for = c->checkpoint;
	free(e.bytes);
}

/* ---- the order of the job's changes on its own disks ---- */

/* These have one log, so the fsync(2) of the copy at @path commits all earlier changes too. */
static bool shares_log(int directory, const char *path)
{
	struct stat theirs, ours;
	struct statfs fs;

	return !fstat(directory, &theirs) && !stat(path, &ours) && theirs.st_dev == ours.st_dev &&
	       !fstatfs(directory, &fs) && (fs.f_type == EXT4_SUPER_MAGIC || fs.f_type == XFS_SUPER_MAGIC);
}

/* The directory may have gone, or be unreadable. A link could lead to a server that is down. */
static int open_nearest(void *path)
{
	struct open_how how = { .flags = O_DIRECTORY | O_CLOEXEC, .resolve = RESOLVE_NO_SYMLINKS };
	char *name = path;
	int fd;

	while ((fd = (int)syscall(SYS_openat2, AT_FDCWD, name, &how, sizeof(how))) < 0 && name[1])
		name = dirname(name);
	return fd;
}

struct commit {
	const char *copy_path;
	bool is_partial;
};

/* The process waits with the lock of a file, and so can keep the lookup from ending. */
static void sync_nearest(const void *node, VISIT visit, void *data)
{
	const char *path = *(char *const *)node;
	struct commit *commit = data;
	int fd;

	if ((visit != postorder && visit != leaf) || commit->is_partial)
		return;
	fd = timed_open(open_nearest, path, strlen(path) + 1, monotonic_ms() + LOOKUP_MS);
	commit->is_partial = fd < 0;
	if (fd >= 0 && !shares_log(fd, commit->copy_path))
		fsync(fd);
	close(fd);
}

static void add_parent(void **set, const char *path, size_t length)
{
	char copy[PATH_MAX];

	if (snprintf(copy, sizeof(copy), "%.*s", (int)length, path) > 0 && copy[0] == '/')
		path_set_add(set, dirname(copy));
}

/*
 * Commit the changes of names that precede the new entries of @e. Another member may have made its
 * change only after the last call, so the directories of the new entries count too.
 */
static void commit_names(struct journal_copy *c, const char *path, const struct excerpt *e)
{
	struct commit commit = { .copy_path = path };
	const struct ctm_append *a;
	void *next = NULL;
	size_t first;

	for (size_t at = 0; at < e->length; at += ctm_append_size(a)) {
		a = (const void *)(e->bytes + at);
		c->uses_disk |= a->dev && !a->mark;
		if (!is_new(c, e, at))
			continue;
		/* A restore takes it that the disk has all changes of a process that has ended. */
		if (a->kind == CTM_CHANGE_END && a->time_ns && c->uses_disk)
			reboot_sync_disks();
		if (!a->dev || a->flags & CTM_APPEND_FUSE ||
		    (!ctm_append_changes_name(a) && a->kind != CTM_CHANGE_SIZE))
			continue;
		first = strnlen(a->path, a->path_len);
		add_parent(&c->unsynced, a->path, first);
		if (ctm_append_changes_name(a))
			add_parent(&next, a->path, first);
		if (a->kind == CTM_CHANGE_RENAME && first < a->path_len)
			add_parent(&next, a->path + first + 1, a->path_len - first - 1);
	}
	twalk_r(c->unsynced, sync_nearest, &commit);
	if (commit.is_partial)
		reboot_sync_disks();
	tdestroy(c->unsynced, free);
	c->unsynced = next;
}

/* ---- writing the copy ---- */

/* Return false if the copy may still be there, and would pass for the whole journal. */
static bool invalidate(const char *path)
{
	struct stat st;

	if ((!lstat(path, &st) && !st.st_size) || !write_at(path, O_CREAT | O_TRUNC, 0, "", 0))
		return true;
	return (!lstat(path, &st) && (!st.st_size || !unlink(path))) || !is_fault(errno);
}

static void note_written(struct journal_copy *c, const char *path, size_t size)
{
	if (c->is_exposed && !lstat(path, &c->written))
		c->written.st_size = (off_t)size;
}

static int write_changes(struct journal_copy *c, const char *path, const struct excerpt *e)
{
	int error;

	note_lacks(c, e);
	if (!c->serial || was_rewritten(e->serial, c->serial))
		error = replace(path, e);
	else
		error = write_at(path, 0, e->start, e->bytes, e->length);
	if (error) {
		c->serial = 0;
		return error;
	}
	c->serial = e->serial;
	c->stable = e->start + first_open(e);
	c->length = e->start + e->length;
	c->changed_ms = monotonic_ms();
	c->idle = false;
	note_written(c, path, c->length);
	return 0;
}

static void write_idle(struct journal_copy *c, const char *path)
{
	const struct ctm_append end = { .kind = CTM_CHANGE_END, .epoch = UINT32_MAX };

	c->idle = true;
	write_at(path, 0, c->length, &end, sizeof(end));
	note_written(c, path, c->length + sizeof(end));
}

void journal_copy_init(struct journal_copy *c, uint64_t gpid, uint32_t uid)
{
	*c = (struct journal_copy){ .device = continuum_open(), .gpid = gpid, .uid = uid };
	c->old = (struct journal_old){ .device = c->device, .gpid = gpid, .uid = uid };
}

/* A process that copies its directory out and back overwrites the copy with an older one. */
static bool is_overwritten(const struct journal_copy *c, const char *path)
{
	struct stat st;

	return c->is_exposed && c->serial && !lstat(path, &st) &&
	       (st.st_ino != c->written.st_ino || st.st_size != c->written.st_size);
}

/* Return false if there is no journal to copy. */
static bool write_copy(struct journal_copy *c, const char *path, bool is_mirror)
{
	bool repairs = is_overwritten(c, path);
	struct excerpt e = { .start = c->serial && !repairs ? c->stable : 0 };
	bool idle = !c->idle && monotonic_ms() - c->changed_ms > IDLE_MS, behind = false;
	int error;

	while ((error = fetch(c, &e)) == -ESTALE)
		e.start = 0;
	if (!error && (e.serial != c->serial || repairs)) {
		if (!is_mirror) {
			commit_names(c, path, &e);
			keep_old_files(c, &e);
		}
		c->serial = repairs ? 0 : c->serial;
		behind = write_changes(c, path, &e);
	} else if (!error && idle) {
		write_idle(c, path);
	}
	c->stuck = behind && !invalidate(path);
	free(e.bytes);
	return !error;
}

/* The mirror is written second, so it has all that is confirmed. */
void journal_copy_update(struct journal_copy *c, const char *path)
{
	bool exists = write_copy(c, path, false);

	if (c->mirror) {
		write_copy(c->mirror, c->mirror_path, true);
		c->stuck |= c->mirror->stuck;
	}
	if (!c->stuck)
		confirm(c, exists ? c->serial : 0);
	trim_old_files(c);
}

void journal_copy_await(const struct journal_copy *c)
{
	if (c->stuck || call(c, &(struct ctm_appends){ .op = CTM_APPENDS_AWAIT }))
		usleep(CTM_APPENDS_AWAIT_MS * 1000);
}

void journal_copy_end(const struct journal_copy *c)
{
	confirm(c, 0);
}

void journal_copy_abandon(const struct journal_copy *c, const char *path)
{
	invalidate(path);
	journal_copy_end(c);
}

/* Load the whole entries at the start of @arg's buffer. Return the last one, or NULL. */
static const struct ctm_append *load_piece(const struct journal_copy *c, struct ctm_appends *arg,
					   size_t length)
{
	const char *piece = (const char *)(uintptr_t)arg->buf;
	const struct ctm_append *a, *last = NULL;

	for (arg->mark = 0; length - arg->mark >= sizeof(*a); arg->mark += ctm_append_size(a)) {
		a = (const void *)(piece + arg->mark);
		if (length - arg->mark < ctm_append_size(a) ||
		    (a->kind == CTM_CHANGE_APPEND && !a->mark && !a->path_len))	/* zeros of a crash */
			break;
		last = a;
	}
	if (!last || call(c, arg))
		return NULL;
	arg->offset += arg->mark;
	return last;
}

static void load_all(const struct journal_copy *c, const char *bytes, const struct stat *st)
{
	struct ctm_append reboot = { .kind = CTM_CHANGE_END, .epoch = UINT32_MAX, .len = 1 };
	struct ctm_appends arg = { .op = CTM_APPENDS_LOAD };
	const struct ctm_append *last;

	do {
		size_t left = (size_t)st->st_size - arg.offset;

		arg.buf = (uintptr_t)(bytes + arg.offset);
		last = load_piece(c, &arg, left < CTM_APPENDS_PIECE ? left : CTM_APPENDS_PIECE);
		if (last)
			reboot.pos = (uint64_t)journal_copy_busy_ns(last, st);
	} while (last);
	arg.buf = (uintptr_t)&reboot;
	if (arg.offset)
		load_piece(c, &arg, sizeof(reboot));
}

int journal_copy_load(const struct ctm_entry *job, const char *path)
{
	int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	struct journal_copy c;
	struct stat st;
	ssize_t got;
	char *bytes;

	if (fd < 0 && errno == ENOENT)
		return 0;
	bytes = fd < 0 || fstat(fd, &st) ? NULL : malloc((size_t)st.st_size + 1);
	got = bytes ? read_full(fd, bytes, (size_t)st.st_size) : -errno;
	st.st_size = got;
	journal_copy_init(&c, job->gpid, job->uid);
	if (got < 0)
		journal_copy_abandon(&c, path);
	else
		load_all(&c, bytes, &st);
	close(c.device);
	free(bytes);
	close(fd);
	return got < 0 ? (int)got : 0;
}
