// SPDX-License-Identifier: GPL-2.0
/*
 * A 9P2000.L server that exports this machine's files to one client over one stream.
 *
 * The client is the kernel of the node that hosts a --home-fs process.  A fid is an O_PATH
 * descriptor, plus an open file if needed.  A renamed or unlinked file therefore keeps its
 * identity, and mounts look as they do here.  Requests are served one at a time.  They block only
 * on disk I/O, because the client opens pipes, sockets and devices locally.
 *
 * Inode numbers match the local ones, so that a program still recognizes its files after another
 * migration.  The client adds 2 to the number that it receives.  9P has no device numbers, so
 * outside the root file system the upper 16 bits identify the file system.
 *
 * A qid version of 0 stops the client from caching what it reads (see keeper/homefs.c).
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "ninep.h"

#define VERSION		"9P2000.L"
#define MESSAGE_MAX	65536u
#define MESSAGE_LEAST	4096u
#define HEADER		7u		/* size, type, tag */
#define FIDS_MAX	(1u << 20)
#define WALK_MAX	16u
#define BLOCK_LEAST	32768u		/* each read is a way to home and back */
#define INO_BITS	48

/* requests; the answer's type is one more */
enum {
	TLERROR = 6, TSTATFS = 8, TLOPEN = 12, TLCREATE = 14, TSYMLINK = 16, TMKNOD = 18,
	TREADLINK = 22, TGETATTR = 24, TSETATTR = 26, TREADDIR = 40, TFSYNC = 50, TLOCK = 52,
	TGETLOCK = 54, TLINK = 70, TMKDIR = 72, TRENAMEAT = 74, TUNLINKAT = 76, TVERSION = 100,
	TATTACH = 104, TFLUSH = 108, TWALK = 110, TREAD = 116, TWRITE = 118, TCLUNK = 120,
	TREMOVE = 122,
};

#define ATTRIBUTES	0x7ffull	/* P9_STATS_BASIC */
enum {
	SET_MODE = 1, SET_UID = 2, SET_GID = 4, SET_SIZE = 8, SET_ATIME = 16, SET_MTIME = 32,
	SET_ATIME_TO = 128, SET_MTIME_TO = 256,
};
enum { LOCK_DONE, LOCK_BLOCKED, LOCK_ERROR };

/** struct fid - what the client has a number for; all zero: none */
struct fid {
	bool used;
	int place;		/* O_PATH */
	int file;		/* -1: not open */
	uint32_t locker;	/* the client's process that has locked it last; 0: none */
	bool exclusive;		/* some of that for writing */
};

struct server {
	int stream;
	struct fid *fids;
	uint32_t room;
	dev_t root;
	uint32_t most;		/* bytes of a message, as agreed */
	/* the request: what is left of it; @broken: it was shorter than it should be */
	const uint8_t *in, *in_end;
	bool broken;
	/* the answer */
	uint8_t *out;
	uint8_t answer[MESSAGE_MAX];
	uint8_t request[MESSAGE_MAX];
	uint32_t have;
};

/* ---- what is in a request ---- */

static uint64_t take(struct server *s, unsigned int bytes)
{
	uint64_t value = 0;

	if ((size_t)(s->in_end - s->in) < bytes) {
		s->broken = true;
		return 0;
	}
	for (unsigned int i = 0; i < bytes; i++)
		value |= (uint64_t)s->in[i] << 8 * i;
	s->in += bytes;
	return value;
}

static uint32_t take32(struct server *s)
{
	return (uint32_t)take(s, 4);
}

/* with a NUL; one that is too long, or has a NUL in it, breaks the request */
static void take_text(struct server *s, char *text, size_t room)
{
	size_t length = take(s, 2);

	text[0] = '\0';
	if (length >= room || length > (size_t)(s->in_end - s->in) || memchr(s->in, 0, length)) {
		s->broken = true;
		return;
	}
	memcpy(text, s->in, length);
	text[length] = '\0';
	s->in += length;
}

/* of an entry in a directory */
static void take_name(struct server *s, char name[NAME_MAX + 1])
{
	take_text(s, name, NAME_MAX + 1);
	if (!name[0] || strchr(name, '/'))
		s->broken = true;
}

static struct fid *take_fid(struct server *s)
{
	uint32_t number = take32(s);

	if (number < s->room && s->fids[number].used)
		return &s->fids[number];
	s->broken = true;
	return NULL;
}

/* ---- the answer: no request has one that is longer than there is room for ---- */

static void put(struct server *s, uint64_t value, unsigned int bytes)
{
	for (unsigned int i = 0; i < bytes; i++)
		*s->out++ = (uint8_t)(value >> 8 * i);
}

static void put_text(struct server *s, const char *text, size_t length)
{
	put(s, length, 2);
	memcpy(s->out, text, length);
	s->out += length;
}

static uint64_t number_of(const struct server *s, dev_t dev, ino_t ino)
{
	uint64_t fs = dev == s->root ? 0 : (major(dev) << 8 ^ minor(dev)) % 0x7fff + 1;

	return (fs << INO_BITS ^ ino) - 2;
}

static void put_qid(struct server *s, mode_t mode, dev_t dev, ino_t ino)
{
	put(s, S_ISDIR(mode) ? 0x80 : S_ISLNK(mode) ? 0x02 : 0, 1);
	put(s, 0, 4);
	put(s, number_of(s, dev, ino), 8);
}

static int put_qid_of(struct server *s, int place)
{
	struct stat st;

	if (fstat(place, &st))
		return errno;
	put_qid(s, st.st_mode, st.st_dev, st.st_ino);
	return 0;
}

/* ---- fids ---- */

/* for calls that know no O_PATH: a name by which they find the same file */
static const char *name_of(const struct fid *fid, char name[32])
{
	snprintf(name, 32, "/proc/self/fd/%d", fid->place);
	return name;
}

static void drop(struct fid *fid)
{
	if (fid->file >= 0)
		close(fid->file);
	close(fid->place);
	fid->used = false;
}

/* Return: 0 or an errno, and then @place is closed */
static int enter(struct server *s, uint32_t number, int place)
{
	if (number >= s->room && number < FIDS_MAX) {
		uint32_t room = number < 512 ? 1024 : 2 * number;
		struct fid *more = reallocarray(s->fids, room, sizeof(*more));

		if (more) {
			memset(more + s->room, 0, (room - s->room) * sizeof(*more));
			s->fids = more;
			s->room = room;
		}
	}
	if (number >= s->room || s->fids[number].used) {
		close(place);
		return number >= s->room ? ENOMEM : EBADF;
	}
	s->fids[number] = (struct fid){ .used = true, .place = place, .file = -1 };
	return 0;
}

/* ---- requests, one function each.  Return: 0 or an errno ---- */

static int do_version(struct server *s)
{
	char version[32];

	s->most = take32(s);
	take_text(s, version, sizeof(version));
	if (s->most > MESSAGE_MAX)
		s->most = MESSAGE_MAX;
	if (s->most < MESSAGE_LEAST)
		s->broken = true;
	for (uint32_t i = 0; i < s->room; i++)
		if (s->fids[i].used)
			drop(&s->fids[i]);
	put(s, s->most, 4);
	if (strcmp(version, VERSION))
		put_text(s, "unknown", 7);
	else
		put_text(s, VERSION, strlen(VERSION));
	return 0;
}

static int do_attach(struct server *s)
{
	uint32_t number = take32(s);
	int place = open("/", O_PATH | O_DIRECTORY | O_CLOEXEC);
	struct stat st;
	int error;

	if (place < 0)
		return errno;
	if (!fstat(place, &st))
		s->root = st.st_dev;
	error = put_qid_of(s, place);
	if (error) {
		close(place);
		return error;
	}
	return enter(s, number, place);
}

/* asked for as a directory, one that is mounted on demand is */
static int step(int place, const char *name)
{
	int next = openat(place, name, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	return next < 0 && errno == ENOTDIR ? openat(place, name, O_PATH | O_NOFOLLOW | O_CLOEXEC) : next;
}

/* A part of the way is an answer, too, but then there is no new fid. */
static int do_walk(struct server *s)
{
	const struct fid *from = take_fid(s);
	uint32_t to = take32(s), count = (uint32_t)take(s, 2), i;
	uint8_t *counter = s->out;
	char name[NAME_MAX + 1];
	int place, next, error = 0;

	if (s->broken || count > WALK_MAX) {
		s->broken = true;
		return 0;
	}
	place = fcntl(from->place, F_DUPFD_CLOEXEC, 0);
	if (place < 0)
		return errno;
	put(s, 0, 2);
	for (i = 0; i < count && !error; i++) {
		take_name(s, name);
		if (s->broken)
			break;
		next = step(place, name);
		error = next < 0 ? errno : put_qid_of(s, next);
		if (next >= 0) {
			close(place);
			place = next;
		}
	}
	if (error && i > 1) {
		counter[0] = (uint8_t)(i - 1);
		s->out = counter + 2 + 13 * (i - 1);
		error = 0;
	} else if (!error && !s->broken) {
		counter[0] = (uint8_t)count;
		if (to < s->room && from == &s->fids[to])
			drop(&s->fids[to]);
		return enter(s, to, place);
	}
	close(place);
	return error;
}

#define OPEN_FLAGS	(O_ACCMODE | O_APPEND | O_DSYNC | O_SYNC | O_DIRECTORY)

static int do_lopen(struct server *s)
{
	struct fid *fid = take_fid(s);
	int flags = (int)take32(s) & OPEN_FLAGS;
	struct stat st;
	char name[32];

	if (s->broken)
		return 0;
	if (fid->file >= 0)
		return EBADF;
	if (fstat(fid->place, &st))
		return errno;
	/* a FIFO may wait for ever; a file for the end of somebody's lease */
	if (!S_ISREG(st.st_mode))
		flags |= O_NONBLOCK;
	fid->file = open(name_of(fid, name), flags | O_NOCTTY | O_CLOEXEC);
	if (fid->file < 0)
		return errno;
	put_qid_of(s, fid->place);
	put(s, 0, 4);
	return 0;
}

/* the fid is the new file's then */
static int do_lcreate(struct server *s)
{
	struct fid *fid = take_fid(s);
	char name[NAME_MAX + 1], made[32];
	int flags, place, file;
	mode_t mode;

	take_name(s, name);
	flags = (int)take32(s);
	mode = take32(s) & 07777;
	if (s->broken)
		return 0;
	if (fid->file >= 0)
		return EBADF;
	/*
	 * The client creates what it has not found, and does not truncate it: if somebody else has made it since,
	 * it is to look again.
	 */
	file = openat(fid->place, name, (flags & OPEN_FLAGS) | O_CREAT | O_EXCL | O_NOFOLLOW |
		      O_NONBLOCK | O_NOCTTY | O_CLOEXEC, mode);
	if (file < 0)
		return errno == EEXIST && !(flags & O_EXCL) ? ESTALE : errno;
	snprintf(made, sizeof(made), "/proc/self/fd/%d", file);
	place = open(made, O_PATH | O_CLOEXEC);
	if (place < 0) {
		close(file);
		return errno;
	}
	close(fid->place);
	fid->place = place;
	fid->file = file;
	put_qid_of(s, place);
	put(s, 0, 4);
	return 0;
}

/* what was made under that name */
static int made(struct server *s, const struct fid *directory, const char *name, int result)
{
	struct stat st;

	if (result || fstatat(directory->place, name, &st, AT_SYMLINK_NOFOLLOW))
		return errno;
	put_qid(s, st.st_mode, st.st_dev, st.st_ino);
	return 0;
}

static int do_symlink(struct server *s)
{
	const struct fid *fid = take_fid(s);
	char name[NAME_MAX + 1], target[PATH_MAX];

	take_name(s, name);
	take_text(s, target, sizeof(target));
	return s->broken ? 0 : made(s, fid, name, symlinkat(target, fid->place, name));
}

static int do_mknod(struct server *s)
{
	const struct fid *fid = take_fid(s);
	char name[NAME_MAX + 1];
	unsigned int mode, maj, min;

	take_name(s, name);
	mode = take32(s);
	maj = take32(s);
	min = take32(s);
	return s->broken ? 0 : made(s, fid, name, mknodat(fid->place, name, mode, makedev(maj, min)));
}

static int do_mkdir(struct server *s)
{
	const struct fid *fid = take_fid(s);
	char name[NAME_MAX + 1];
	unsigned int mode;

	take_name(s, name);
	mode = take32(s);
	return s->broken ? 0 : made(s, fid, name, mkdirat(fid->place, name, mode & 07777));
}

static int do_link(struct server *s)
{
	const struct fid *directory = take_fid(s), *fid = take_fid(s);
	char name[NAME_MAX + 1], from[32];

	take_name(s, name);
	if (s->broken)
		return 0;
	return linkat(AT_FDCWD, name_of(fid, from), directory->place, name, AT_SYMLINK_FOLLOW) ? errno : 0;
}

static int do_renameat(struct server *s)
{
	const struct fid *from, *to;
	char old[NAME_MAX + 1], new[NAME_MAX + 1];

	from = take_fid(s);
	take_name(s, old);
	to = take_fid(s);
	take_name(s, new);
	return !s->broken && renameat(from->place, old, to->place, new) ? errno : 0;
}

static int do_unlinkat(struct server *s)
{
	const struct fid *fid = take_fid(s);
	char name[NAME_MAX + 1];
	uint32_t flags;

	take_name(s, name);
	flags = take32(s);
	return !s->broken && unlinkat(fid->place, name, (int)flags & AT_REMOVEDIR) ? errno : 0;
}

static int do_readlink(struct server *s)
{
	const struct fid *fid = take_fid(s);
	char target[PATH_MAX];
	ssize_t length;

	if (s->broken)
		return 0;
	length = readlinkat(fid->place, "", target, sizeof(target));
	if (length < 0)
		return errno;
	put_text(s, target, (size_t)length);
	return 0;
}

static void put_time(struct server *s, const struct timespec *time)
{
	put(s, (uint64_t)time->tv_sec, 8);
	put(s, (uint64_t)time->tv_nsec, 8);
}

static int do_getattr(struct server *s)
{
	const struct fid *fid = take_fid(s);
	struct stat st;

	if (s->broken)
		return 0;
	if (fstat(fid->place, &st))
		return errno;
	put(s, ATTRIBUTES, 8);
	put_qid(s, st.st_mode, st.st_dev, st.st_ino);
	put(s, st.st_mode, 4);
	put(s, st.st_uid, 4);
	put(s, st.st_gid, 4);
	put(s, st.st_nlink, 8);
	put(s, st.st_rdev, 8);
	put(s, (uint64_t)st.st_size, 8);
	put(s, st.st_blksize < BLOCK_LEAST ? BLOCK_LEAST : (uint64_t)st.st_blksize, 8);
	put(s, (uint64_t)st.st_blocks, 8);
	put_time(s, &st.st_atim);
	put_time(s, &st.st_mtim);
	put_time(s, &st.st_ctim);
	for (int i = 0; i < 4; i++)	/* time of birth, generation, version: not told */
		put(s, 0, 8);
	return 0;
}

static int set_size(const struct fid *fid, uint64_t size)
{
	char name[32];

	/* who has it open for writing needs no leave any more */
	if (fid->file >= 0 && !ftruncate(fid->file, (off_t)size))
		return 0;
	return truncate(name_of(fid, name), (off_t)size);
}

static struct timespec take_time(struct server *s, uint32_t valid, uint32_t set, uint32_t to)
{
	struct timespec time = { .tv_sec = (time_t)take(s, 8) };

	time.tv_nsec = (long)take(s, 8);
	if (!(valid & set))
		time.tv_nsec = UTIME_OMIT;
	else if (!(valid & to))
		time.tv_nsec = UTIME_NOW;
	return time;
}

/* Before a member of its group writes, the client takes such bits away, which the kernel here does by itself. */
static bool drops_ids(const struct fid *fid, mode_t mode)
{
	struct stat st;

	return !fstat(fid->place, &st) && !((st.st_mode ^ mode) & 07777 & ~(unsigned int)(S_ISUID | S_ISGID));
}

static int do_setattr(struct server *s)
{
	const struct fid *fid = take_fid(s);
	uint32_t valid = take32(s), mode = take32(s), uid = take32(s), gid = take32(s);
	uint64_t size = take(s, 8);
	struct timespec times[2];
	char name[32];

	times[0] = take_time(s, valid, SET_ATIME, SET_ATIME_TO);
	times[1] = take_time(s, valid, SET_MTIME, SET_MTIME_TO);
	if (s->broken)
		return 0;
	if (valid & (SET_UID | SET_GID) &&
	    fchownat(fid->place, "", valid & SET_UID ? uid : (uid_t)-1, valid & SET_GID ? gid : (gid_t)-1,
		     AT_EMPTY_PATH))
		return errno;
	if (valid & SET_MODE && chmod(name_of(fid, name), mode & 07777) && !(errno == EPERM && drops_ids(fid, mode)))
		return errno;
	if (valid & SET_SIZE)		/* and so the time is set, too */
		return set_size(fid, size) ? errno : 0;
	if (valid & (SET_ATIME | SET_MTIME) && utimensat(fid->place, "", times, AT_EMPTY_PATH))
		return errno;
	return 0;
}

static int do_statfs(struct server *s)
{
	const struct fid *fid = take_fid(s);
	struct statfs fs;
	uint64_t id;

	if (s->broken)
		return 0;
	if (fstatfs(fid->place, &fs))
		return errno;
	memcpy(&id, &fs.f_fsid, sizeof(id));
	put(s, V9FS_MAGIC, 4);		/* who asks wants to know what to expect of it */
	put(s, (uint64_t)fs.f_bsize, 4);
	put(s, fs.f_blocks, 8);
	put(s, fs.f_bfree, 8);
	put(s, fs.f_bavail, 8);
	put(s, fs.f_files, 8);
	put(s, fs.f_ffree, 8);
	put(s, id, 8);
	put(s, (uint64_t)fs.f_namelen, 4);
	return 0;
}

/* @count: what the client has room for.  Return: where the bytes go, behind their number */
static uint8_t *room_for(struct server *s, uint32_t *count)
{
	uint32_t most = s->most - HEADER - 4;

	if (*count > most)
		*count = most;
	return s->out + 4;
}

static int do_read(struct server *s)
{
	const struct fid *fid = take_fid(s);
	uint64_t offset = take(s, 8);
	uint32_t count = take32(s);
	uint8_t *to = room_for(s, &count);
	ssize_t got;

	if (s->broken)
		return 0;
	got = pread(fid->file, to, count, (off_t)offset);
	if (got < 0)
		return errno;
	put(s, (uint64_t)got, 4);
	s->out += got;
	return 0;
}

static int do_write(struct server *s)
{
	const struct fid *fid = take_fid(s);
	uint64_t offset = take(s, 8);
	uint32_t count = take32(s);
	ssize_t done;

	if (s->broken || count > (size_t)(s->in_end - s->in)) {
		s->broken = true;
		return 0;
	}
	done = pwrite(fid->file, s->in, count, (off_t)offset);
	if (done < 0)
		return errno;
	put(s, (uint64_t)done, 4);
	return 0;
}

/** struct entry - as getdents64(2) gives them */
struct entry {
	uint64_t ino;
	int64_t next;
	uint16_t length;
	uint8_t type;
	char name[];
};

/* Offsets are the directory's own: what did not fit is read again. */
static int do_readdir(struct server *s)
{
	const struct fid *fid = take_fid(s);
	uint64_t offset = take(s, 8);
	uint32_t count = take32(s);
	uint8_t *start = room_for(s, &count), *end = start + count;
	char entries[8192] __attribute__((aligned(8)));
	struct stat st;
	size_t fits;
	long got = 1;

	if (s->broken)
		return 0;
	if (fstat(fid->place, &st) || lseek(fid->file, (off_t)offset, SEEK_SET) < 0)
		return errno;
	s->out = start;
	while (got > 0) {
		/* what is read and not told would be looked for again, which not every file system does
		 * well when files are removed meanwhile: here an entry takes 24 bytes and its name, there 20 or more
		 */
		fits = (size_t)(end - s->out) * 5 / 6;
		got = syscall(SYS_getdents64, fid->file, entries, fits < sizeof(entries) ? fits : sizeof(entries));
		if (got < 0 && s->out == start) {
			s->out = start - 4;
			return errno;
		}
		for (long at = 0; at < got;) {
			const struct entry *entry = (const void *)(entries + at);
			size_t length = strlen(entry->name);

			if (s->out + 13 + 8 + 1 + 2 + length > end) {
				got = 0;
				break;
			}
			put_qid(s, (mode_t)DTTOIF(entry->type), st.st_dev, entry->ino);
			put(s, (uint64_t)entry->next, 8);
			put(s, entry->type, 1);
			put_text(s, entry->name, length);
			at += entry->length;
		}
	}
	end = s->out;
	s->out = start - 4;
	put(s, (uint64_t)(end - start), 4);
	s->out = end;
	return 0;
}

static int do_fsync(struct server *s)
{
	const struct fid *fid = take_fid(s);

	return !s->broken && fsync(fid->file) ? errno : 0;
}

/*
 * Locks belong to the open file.  The client has settled already who of its own processes has them,
 * and asks again when somebody here is in the way.  Its flock(2) comes as a lock of all of the file,
 * and so does an unlock for each process that closes it, whatever that has locked: v9fs has no more to say.
 */
static uint32_t take_lock(struct server *s, bool has_flags, struct flock *lock)
{
	static const short types[] = { F_RDLCK, F_WRLCK, F_UNLCK };
	uint64_t type = take(s, 1);
	uint32_t flags = has_flags ? take32(s) : 0;

	memset(lock, 0, sizeof(*lock));
	lock->l_type = types[type < 3 ? type : 2];
	lock->l_start = (off_t)take(s, 8);
	lock->l_len = (off_t)take(s, 8);
	return flags;
}

static bool is_of_all(const struct flock *lock)
{
	return !lock->l_start && !lock->l_len;
}

/* Of all of it: for those who use flock(2) here, too, which is a kind of its own. */
static int set_lock(int file, const struct flock *lock)
{
	int how = lock->l_type == F_UNLCK ? LOCK_UN : (lock->l_type == F_RDLCK ? LOCK_SH : LOCK_EX) | LOCK_NB;
	int error;

	if (is_of_all(lock) && flock(file, how))
		return -1;
	/* only flock(2) locks what was not opened for it: the client would have refused the other kind */
	if (!fcntl(file, F_OFD_SETLK, lock) || (is_of_all(lock) && errno == EBADF))
		return 0;
	error = errno;
	if (is_of_all(lock))
		flock(file, LOCK_UN);
	errno = error;
	return -1;
}

/* Return: another opening of the file of @fid, behind @f (NULL: the first one), or NULL */
static struct fid *next_opening(struct server *s, const struct fid *fid, struct fid *f)
{
	struct stat st, other;

	if (fstat(fid->place, &st))
		return NULL;
	for (f = f ? f + 1 : s->fids; f < s->fids + s->room; f++)
		if (f->used && f != fid && f->file >= 0 && !fstat(f->place, &other) &&
		    other.st_ino == st.st_ino && other.st_dev == st.st_dev)
			return f;
	return NULL;
}

/* the client's own, which it has let go of or overruled; those for reading do no harm to one another */
static void unlock_others(struct server *s, const struct fid *fid, const struct flock *lock)
{
	struct flock none = *lock;

	none.l_type = F_UNLCK;
	for (struct fid *f = NULL; (f = next_opening(s, fid, f));)
		if (lock->l_type == F_WRLCK || f->exclusive)
			set_lock(f->file, &none);
}

/* @process lets go, through whichever opening, of what it has locked through any */
static void unlock(struct server *s, const struct fid *fid, const struct flock *lock, uint32_t flags,
		   uint32_t process)
{
	for (struct fid *f = NULL; (f = next_opening(s, fid, f));)
		if (f->locker == process)
			fcntl(f->file, F_OFD_SETLK, lock);
	if (flags || !is_of_all(lock))
		set_lock(fid->file, lock);
	else if (fid->locker == process)	/* it closes the file, perhaps: flock(2)'s may be others', too */
		fcntl(fid->file, F_OFD_SETLK, lock);
}

static int do_lock(struct server *s)
{
	struct fid *fid = take_fid(s);
	struct flock lock;
	uint32_t flags, process;
	int result;

	flags = take_lock(s, true, &lock);
	process = take32(s);
	if (s->broken)
		return 0;
	if (lock.l_type == F_UNLCK) {
		unlock(s, fid, &lock, flags, process);
		put(s, LOCK_DONE, 1);
		return 0;
	}
	result = set_lock(fid->file, &lock);
	if (result && (errno == EAGAIN || errno == EACCES)) {
		unlock_others(s, fid, &lock);
		result = set_lock(fid->file, &lock);
	}
	if (!result) {
		fid->locker = process;
		fid->exclusive |= lock.l_type == F_WRLCK;
		put(s, LOCK_DONE, 1);
	} else {
		put(s, errno == EAGAIN || errno == EACCES ? LOCK_BLOCKED : LOCK_ERROR, 1);
	}
	return 0;
}

static int do_getlock(struct server *s)
{
	const struct fid *fid = take_fid(s);
	struct flock lock;
	uint32_t process;
	char client[256];

	take_lock(s, false, &lock);
	process = take32(s);
	take_text(s, client, sizeof(client));
	if (s->broken)
		return 0;
	if (lock.l_type == F_UNLCK)	/* Linux's client does not say which kind it wants */
		lock.l_type = F_WRLCK;
	if (fcntl(fid->file, F_OFD_GETLK, &lock))
		return errno;
	put(s, lock.l_type == F_RDLCK ? 0 : lock.l_type == F_WRLCK ? 1 : 2, 1);
	put(s, (uint64_t)lock.l_start, 8);
	put(s, (uint64_t)lock.l_len, 8);
	put(s, process, 4);
	put_text(s, client, strlen(client));
	return 0;
}

/* Linux's client gives up a fid, too, that a walk has not made. */
static int do_clunk(struct server *s)
{
	uint32_t number = take32(s);

	if (s->broken)
		return 0;
	if (number >= s->room || !s->fids[number].used)
		return EBADF;
	drop(&s->fids[number]);
	return 0;
}

/* Clients since Linux 2.6.39 remove by name, and use this for nothing but to give up the fid. */
static int do_remove(struct server *s)
{
	do_clunk(s);
	return EOPNOTSUPP;
}

/* ---- one request after another ---- */

static int dispatch(struct server *s, unsigned int type)
{
	switch (type) {
	case TVERSION:	return do_version(s);
	case TATTACH:	return do_attach(s);
	case TFLUSH:	return 0;	/* what it is about was answered before */
	case TWALK:	return do_walk(s);
	case TCLUNK:	return do_clunk(s);
	case TREMOVE:	return do_remove(s);
	case TLOPEN:	return do_lopen(s);
	case TLCREATE:	return do_lcreate(s);
	case TREAD:	return do_read(s);
	case TWRITE:	return do_write(s);
	case TREADDIR:	return do_readdir(s);
	case TFSYNC:	return do_fsync(s);
	case TGETATTR:	return do_getattr(s);
	case TSETATTR:	return do_setattr(s);
	case TSTATFS:	return do_statfs(s);
	case TSYMLINK:	return do_symlink(s);
	case TREADLINK:	return do_readlink(s);
	case TMKNOD:	return do_mknod(s);
	case TMKDIR:	return do_mkdir(s);
	case TLINK:	return do_link(s);
	case TRENAMEAT:	return do_renameat(s);
	case TUNLINKAT:	return do_unlinkat(s);
	case TLOCK:	return do_lock(s);
	case TGETLOCK:	return do_getlock(s);
	default:	return EOPNOTSUPP;	/* extended attributes among others */
	}
}

static bool send_answer(struct server *s)
{
	const uint8_t *from = s->answer;

	while (from < s->out) {
		ssize_t done = write(s->stream, from, (size_t)(s->out - from));

		if (done < 0 && errno == EINTR)
			continue;
		if (done <= 0)
			return false;
		from += done;
	}
	return true;
}

/* Return: false when it was none */
static bool answer(struct server *s, const uint8_t *request, uint32_t length)
{
	unsigned int type = request[4];
	uint32_t size;
	int error;

	s->in = request + HEADER;
	s->in_end = request + length;
	s->broken = false;
	s->out = s->answer + HEADER;
	errno = EIO;
	error = dispatch(s, type);
	if (s->broken)
		return false;
	if (error) {
		type = TLERROR;
		s->out = s->answer + HEADER;
		put(s, (uint64_t)error, 4);
	}
	size = (uint32_t)(s->out - s->answer);
	s->out = s->answer;
	put(s, size, 4);
	put(s, type + 1, 1);
	memcpy(s->out, request + 5, 2);
	s->out = s->answer + size;
	return send_answer(s);
}

/* Return: the length of the first request, 0 when it has not come to its end, UINT32_MAX when it has none */
static uint32_t first(const struct server *s)
{
	const uint8_t *p = s->request;
	uint32_t length;

	if (s->have < 4)
		return 0;
	length = (uint32_t)p[0] | (uint32_t)p[1] << 8 | (uint32_t)p[2] << 16 | (uint32_t)p[3] << 24;
	if (length < HEADER || length > MESSAGE_MAX)
		return UINT32_MAX;
	return length <= s->have ? length : 0;
}

static bool receive(struct server *s)
{
	ssize_t got;

	do
		got = read(s->stream, s->request + s->have, sizeof(s->request) - s->have);
	while (got < 0 && errno == EINTR);
	if (got > 0)
		s->have += (uint32_t)got;
	return got > 0;
}

void ninep_serve(int stream)
{
	struct server *s = calloc(1, sizeof(*s));
	uint32_t length = 0;

	if (!s)
		return;
	s->stream = stream;
	s->most = MESSAGE_MAX;
	while (length || receive(s)) {
		length = first(s);
		if (length == UINT32_MAX)
			break;
		if (!length)
			continue;
		if (!answer(s, s->request, length))
			break;
		s->have -= length;
		memmove(s->request, s->request + length, s->have);
	}
	for (uint32_t i = 0; i < s->room; i++)
		if (s->fids[i].used)
			drop(&s->fids[i]);
	free(s->fids);
	free(s);
}
