// SPDX-License-Identifier: GPL-2.0
/*
 * The old contents of large files; see journal_old.h.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "io.h"
#include "journal_old.h"
#include "timed_open.h"
#include "trusted_path.h"

#define INFIX		".old."
#define PATH_ROOM	(PATH_MAX + 32)
#define UNFINISHED	0		/* the number of the file that is being written */
#define TIME_FACTOR	20
#define ROOM_FACTOR	16
#define USER_FACTOR	4
#define FREE_BYTES	(16ull << 30)	/* stay free on the disk, or a quarter of it */
#define BYTES_PER_MS	(256 << 10)	/* a file is not tried if it needs a higher speed */
#define STEP_BYTES	(16 << 20)	/* between two looks at the clock */

static char *path_of(const char *prefix, uint64_t number, char path[PATH_ROOM])
{
	snprintf(path, PATH_ROOM, "%s" INFIX "%llx", prefix, (unsigned long long)number);
	return path;
}

/* ---- the files of a journal ---- */

struct listing {
	DIR *list;
	char start[NAME_MAX + sizeof(INFIX)];
	uint64_t number;
};

static struct listing list_files(const char *prefix)
{
	const char *slash = strrchr(prefix, '/');
	struct listing l = { 0 };
	char directory[PATH_MAX];

	snprintf(l.start, sizeof(l.start), "%.*s" INFIX, NAME_MAX, slash ? slash + 1 : prefix);
	snprintf(directory, sizeof(directory), "%s", prefix);
	l.list = prefix[0] ? opendir(dirname(directory)) : NULL;
	return l;
}

/* Return the name of the next file, or close the listing and return NULL. */
static const char *next_file(struct listing *l)
{
	const size_t length = strlen(l->start);
	const struct dirent *entry;

	while (l->list && (entry = readdir(l->list))) {
		if (strncmp(entry->d_name, l->start, length))
			continue;
		l->number = strtoull(entry->d_name + length, NULL, 16);
		return entry->d_name;
	}
	if (l->list)
		closedir(l->list);
	return NULL;
}

uint64_t journal_old_size(const char *prefix)
{
	struct listing l = list_files(prefix);
	uint64_t total = 0;
	struct stat st;

	for (const char *name; (name = next_file(&l)); )
		if (!fstatat(dirfd(l.list), name, &st, AT_SYMLINK_NOFOLLOW))
			total += (uint64_t)st.st_size;
	return total;
}

static bool is_needed(uint64_t number, const char *entries, size_t length)
{
	const struct ctm_append *a;

	for (size_t at = 0; at < length; at += ctm_append_size(a)) {
		a = (const void *)(entries + at);
		if (journal_old_is_offered(a) && a->call == number)
			return true;
	}
	return false;
}

void journal_old_trim(const char *prefix, const char *entries, size_t length)
{
	struct listing l = list_files(prefix);

	for (const char *name; (name = next_file(&l)); )
		if (!is_needed(l.number, entries, length))
			unlinkat(dirfd(l.list), name, 0);
}

int journal_old_open(const char *prefix, uint64_t number)
{
	char path[PATH_ROOM];
	int fd = open(path_of(prefix, number, path), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	struct stat st;

	if (!fstat(fd, &st) && S_ISREG(st.st_mode) && !is_foreign(&st))
		return fd;
	close(fd);
	return -1;
}

/* ---- making one ---- */

/* The change goes on if it has waited too long, or if an earlier keeper has confirmed its entry. */
static bool still_waits(const struct journal_old *old, const struct ctm_append *a)
{
	struct ctm_appends arg = {
		.size = sizeof(arg), .op = CTM_APPENDS_WAITS, .gpid = old->gpid, .uid = old->uid,
		.mark = a->call,
	};

	return !ioctl(old->device, CTM_IOC_APPENDS, &arg);
}

/* A program keeps only one journal. These are for the thread of timed_open(). */
static uid_t owner;
static struct statx source;

/* On a shared file system, another node may have made the entry. */
static bool is_as_described(int fd, const struct ctm_append *a)
{
	return !statx(fd, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, STATX_BASIC_STATS, &source) &&
	       S_ISREG(source.stx_mode) && source.stx_ino == a->ino && source.stx_uid == a->uid;
}

/* The user may have changed the path since the entry. Opening a device could have effects. */
static int open_described(const struct ctm_append *a)
{
	int place = (int)trusted_open(a->path, owner, O_PATH | O_NOFOLLOW | O_CLOEXEC, 0);
	int fd = place < 0 ? place : trusted_may_be_forged(place) || !is_as_described(place, a) ?
		 -ESTALE : reopen_path(place, O_RDONLY | O_NONBLOCK | O_NOATIME);

	close(place);
	return fd;
}

/* A file server may not trust root. */
static int open_source(void *entry)
{
	int fd = open_described(entry);

	if (fd != -EACCES || !owner || geteuid())
		return fd;
	setfsuid(owner);
	fd = open_described(entry);
	return_to_fsuid(0);
	return fd;
}

/* Root's copies for all jobs of a user are in one directory. Their group is that user's id. */
static uint64_t size_for_user(DIR *list, uint32_t uid)
{
	const struct dirent *entry;
	uint64_t total = 0;
	struct stat st;

	while ((entry = readdir(list)))
		if (strstr(entry->d_name, INFIX) &&
		    !fstatat(dirfd(list), entry->d_name, &st, AT_SYMLINK_NOFOLLOW) && st.st_gid == uid)
			total += (uint64_t)st.st_size;
	return total;
}

/* The file has its size at first, so that the copies that are made at once count each other. */
static bool is_within_share(const struct journal_old *old, int fd, uint64_t size, uint64_t share)
{
	DIR *list;
	bool within;

	if (geteuid() || !old->uid)
		return true;
	list = list_files(old->prefix).list;
	within = list && !fchown(fd, 0, old->uid) && !ftruncate(fd, (off_t)size) &&
		 size_for_user(list, old->uid) <= share;
	if (list)
		closedir(list);
	return within;
}

static bool has_room(const struct journal_old *old, int fd, uint64_t size)
{
	uint64_t free_bytes;
	struct statvfs fs;

	if (fstatvfs(fd, &fs))
		return false;
	free_bytes = (uint64_t)fs.f_bavail * fs.f_frsize;
	return journal_old_size(old->prefix) + size <= free_bytes / ROOM_FACTOR &&
	       free_bytes - size >= MIN((uint64_t)fs.f_blocks * fs.f_frsize / 4, FREE_BYTES) &&
	       is_within_share(old, fd, size, free_bytes / USER_FACTOR);
}

/* A write that waits holds the lock of its inode. On XFS and NFS, read(2) would wait for that. */
static bool copy_mapped(int to, int from, uint64_t size, int64_t end_ms)
{
	for (uint64_t at = 0; at < size; at += STEP_BYTES) {
		size_t length = MIN(size - at, STEP_BYTES);
		void *bytes = mmap(NULL, length, PROT_READ, MAP_PRIVATE | MAP_POPULATE, from, (off_t)at);
		int error = bytes == MAP_FAILED ? -errno : write_full(to, bytes, length);

		munmap(bytes, length);
		if (error || fdatasync(to) || (at + length < size && monotonic_ms() > end_ms))
			return false;
	}
	return true;
}

static void write_file(const struct journal_old *old, const struct ctm_append *a, int from,
		       uint64_t size, int64_t end_ms)
{
	char fresh[PATH_ROOM], path[PATH_ROOM];
	bool whole;
	int to;

	unlink(path_of(old->prefix, UNFINISHED, fresh));
	to = open(fresh, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
	whole = to >= 0 && has_room(old, to, size) && copy_mapped(to, from, size, end_ms) &&
		still_waits(old, a);
	close(to);
	if (whole && !rename(fresh, path_of(old->prefix, a->call, path)))
		sync_directory(dirname(path));
	else
		unlink(fresh);
}

/* Half of the time is kept for the files that the process has read. Without them, a restore fails. */
static int64_t time_left(const struct journal_old *old, const struct ctm_append *a, int64_t now)
{
	return JOURNAL_OLD_MS / (a->flags & CTM_APPEND_READ ? 1 : 2) -
	       MAX(old->paid_ms - now, 0) / TIME_FACTOR;
}

void journal_old_keep(struct journal_old *old, const struct ctm_append *a, int64_t end_ms)
{
	const int64_t start = monotonic_ms();
	char path[PATH_ROOM];
	int from;

	if (!old->prefix[0] || !journal_old_is_offered(a) ||
	    !access(path_of(old->prefix, a->call, path), F_OK))
		return;
	end_ms = MIN(end_ms, start + time_left(old, a, start));
	owner = old->uid;
	from = end_ms > start && still_waits(old, a) ?
	       timed_open(open_source, a, ctm_append_size(a), end_ms) : -1;
	if (from >= 0 && (int64_t)(source.stx_size / BYTES_PER_MS) < end_ms - start)
		write_file(old, a, from, source.stx_size, end_ms);
	close(from);
	old->paid_ms = MAX(old->paid_ms, start) + (monotonic_ms() - start) * TIME_FACTOR;
}
