// SPDX-License-Identifier: GPL-2.0
/*
 * Checkpoints in protect_dir/UID/NODEID.SEQ-ID/, as the files EPOCH-NUMBER.base and .increment.
 *
 * A restart believes the credentials in a checkpoint, so only root may have access to any of this.
 * Only the home node creates a job's directory. A host that does not find it knows that it does not
 * share protect_dir with home.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>

#include "common/claim.h"
#include "common/reboot.h"
#include "continuumctl/util/output.h"
#include "job.h"
#include "store.h"

#define NAME_ROOM	64
#define UNFINISHED	".new"
#define QUOTA_STEP	(64u << 20)	/* other jobs of the user write at the same time */

static int failure(const char *what)
{
	int error = -errno;

	return job_fail(error, "protect_dir on %s: %s: %s", job.config.name, what, strerror(errno));
}

/* Return: a descriptor or -errno */
static int open_private(int parent, const char *name, int flags, struct stat *st)
{
	int fd = openat(parent, name, flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	int error = fd < 0 || fstat(fd, st) ? failure(name) : 0;

	if (!error && !st->st_uid && !(st->st_mode & 077))
		return fd;
	close(fd);
	if (error)
		return error;
	return job_fail(-EPERM,
			"protect_dir on %s: %s must belong to root, with no rights for others",
			job.config.name, name);
}

static int open_directory(int parent, const char *name, bool create)
{
	struct stat st;

	if (create && mkdirat(parent, name, 0700) && errno != EEXIST)
		return failure(name);
	if (create && parent != AT_FDCWD)
		fsync(parent);
	return open_private(parent, name, O_RDONLY | O_DIRECTORY, &st);
}

static int open_user_directory(bool create)
{
	char name[NAME_ROOM], mount[PATH_MAX];
	int top, fd;

	if (!job.config.protect_dir[0])
		return job_fail(-ENXIO, "its home has a protect_dir, but %s has none",
				job.config.name);
	/* The checkpoints would land on this node's own disk, where no other node finds them. */
	if (reboot_lacks_mount(job.config.protect_dir, mount))
		return job_fail(-ENXIO, "protect_dir on %s: %.100s is not mounted", job.config.name,
				mount);
	top = open_directory(AT_FDCWD, job.config.protect_dir, create);
	if (top < 0)
		return top == -ENOENT ? -ENXIO : top;
	snprintf(name, sizeof(name), "%u", job.known.entry.protection.uid);
	fd = open_directory(top, name, create);
	close(top);
	return fd;
}

static const char *job_directory(char name[NAME_ROOM])
{
	return claim_directory(&job.known.entry, name);
}

static const char *piece_file(const struct stored *piece, const char *suffix, char name[NAME_ROOM])
{
	snprintf(name, NAME_ROOM, "%u-%06u.%s%s", (uint32_t)(piece->serial >> 32),
		 (uint32_t)piece->serial, piece->is_base ? "base" : "increment", suffix);
	return name;
}

/* A dismissed helper of the same epoch may still be writing a piece with this number. */
static const char *unfinished_file(const struct stored *piece, char name[NAME_ROOM])
{
	char suffix[24];

	snprintf(suffix, sizeof(suffix), ".%d" UNFINISHED, getpid());
	return piece_file(piece, suffix, name);
}

static int each_entry(int dir, void (*each)(int dir, const char *name, void *data), void *data)
{
	DIR *list = fdopendir(openat(dir, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
	const struct dirent *entry;
	int error;

	if (!list)
		return failure("cannot list it");
	while (errno = 0, (entry = readdir(list)))
		if (entry->d_name[0] != '.')
			each(dir, entry->d_name, data);
	error = errno ? failure("cannot list it") : 0;
	closedir(list);
	return error;
}

static void list_piece(int dir, const char *name, void *data)
{
	struct stored piece = { .is_base = !!strstr(name, "base") };
	char expected[NAME_ROOM];
	uint32_t epoch, number;
	struct storage *s = data;

	if (sscanf(name, "%u-%u.", &epoch, &number) != 2)
		return;
	piece.serial = (uint64_t)epoch << 32 | number;
	if (!strcmp(name, piece_file(&piece, "", expected)))
		((struct stored *)grow(&s->pieces, s->count++, 1, sizeof(piece)))[0] = piece;
	else if (epoch <= job.epoch && strstr(name, UNFINISHED))
		unlinkat(dir, name, 0);
}

static int directory_open(struct storage *s)
{
	char name[NAME_ROOM];

	s->user_dir = open_user_directory(false);
	s->dir = s->user_dir < 0 ? s->user_dir :
		 open_directory(s->user_dir, job_directory(name), false);
	if (s->dir == -ENOENT)
		return job_fail(-ENOENT,
				"protect_dir on %s lacks its directory: all nodes must share that file system, or it has ended on a new home that is away",
				job.config.name);
	return s->dir < 0 ? s->dir : each_entry(s->dir, list_piece, s);
}

static int directory_create(struct storage *s)
{
	char name[NAME_ROOM];
	int fd = openat(s->dir, unfinished_file(&s->piece, name),
			O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);

	if (fd < 0)
		return failure(name);
	image_file_init(&s->file, fd);
	s->place = &s->file.place;
	return 0;
}

static void add_file(int dir, const char *name, void *total)
{
	struct stat st;

	if (!fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW))
		*(uint64_t *)total += (uint64_t)st.st_size;
}

static void add_job(int dir, const char *name, void *total)
{
	int fd = openat(dir, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	if (fd < 0)
		return;
	each_entry(fd, add_file, total);
	close(fd);
}

static int directory_may_grow(struct storage *s, uint64_t bytes)
{
	uint64_t used = 0, max = job.config.protect_user_max;
	char text[16];
	int error;

	if (max == CTM_UNLIMITED)
		return 0;
	if (bytes > s->allowed) {
		error = each_entry(s->user_dir, add_job, &used);
		if (error)
			return error;
		if (used + bytes > max)
			return job_fail(-EDQUOT,
					"the checkpoints of its user would exceed %s (protect_user_max)",
					size_text(max, text));
		s->allowed = bytes + (max - used - bytes) / job.config.protect_user_jobs;
		if (s->allowed > bytes + QUOTA_STEP)
			s->allowed = bytes + QUOTA_STEP;
	}
	s->allowed -= bytes;
	return 0;
}

static uint64_t directory_room(struct storage *s)
{
	uint64_t used = 0, room = job.config.protect_user_max;
	struct statvfs fs;

	if (room != CTM_UNLIMITED && !each_entry(s->user_dir, add_job, &used))
		room = room > used ? room - used : 0;
	if (!fstatvfs(s->dir, &fs) && fs.f_blocks && fs.f_bavail * fs.f_frsize < room)
		room = fs.f_bavail * fs.f_frsize;
	return room;
}

static int directory_commit(struct storage *s)
{
	char from[NAME_ROOM], to[NAME_ROOM];

	unfinished_file(&s->piece, from);
	piece_file(&s->piece, "", to);
	if (fsync(s->file.fd) || renameat(s->dir, from, s->dir, to) ||
	    (fsync(s->dir) && errno != EINVAL))
		return failure(to);
	return 0;
}

static void directory_release(struct storage *s)
{
	char name[NAME_ROOM];

	close(s->file.fd);
	if (s->writing)
		unlinkat(s->dir, unfinished_file(&s->piece, name), 0);
}

static int directory_read(struct storage *s, const struct stored *piece)
{
	char name[NAME_ROOM];
	struct stat st;
	int fd = open_private(s->dir, piece_file(piece, "", name), O_RDONLY, &st);

	if (fd < 0)
		return fd;
	image_file_init(&s->file, fd);
	s->place = &s->file.place;
	return 0;
}

static void directory_drop(struct storage *s, const struct stored *piece)
{
	char name[NAME_ROOM];

	unlinkat(s->dir, piece_file(piece, "", name), 0);
}

const struct store_kind store_in_directory = {
	.open = directory_open, .create = directory_create, .may_grow = directory_may_grow,
	.commit = directory_commit, .release = directory_release, .read = directory_read,
	.drop = directory_drop, .room = directory_room,
};

int store_make_directory(void)
{
	char name[NAME_ROOM];
	int user = open_user_directory(true);
	int fd = user < 0 ? user : open_directory(user, job_directory(name), true);

	close(user);
	close(fd);
	return fd < 0 ? fd : 0;
}

static void remove_file(int dir, const char *name, void *unused)
{
	(void)unused;
	unlinkat(dir, name, 0);
}

int store_remove_directory(void)
{
	char name[NAME_ROOM];
	int user = open_user_directory(false);
	int fd = user < 0 ? user : open_directory(user, job_directory(name), false);
	int error = fd < 0 ? fd : each_entry(fd, remove_file, NULL);

	close(fd);
	if (!error && unlinkat(user, name, AT_REMOVEDIR))
		error = failure(name);
	close(user);
	return error == -ENOENT ? 0 : error;
}
