// SPDX-License-Identifier: GPL-2.0
/*
 * Saves and restores temporary files; see kept_file.h.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "kept_file.h"

#define PUBLIC	(S_ISVTX | ACCESSPERMS)		/* the mode of /tmp */

/* Cut @levels components off a copy of @path. Return NULL if it has too few. */
static const char *ancestor(const char *path, unsigned int levels, char directory[PATH_MAX])
{
	char *slash;

	strcpy(directory, path);
	while (levels--) {
		slash = strrchr(directory, '/');
		if (!slash || slash == directory)
			return NULL;
		*slash = '\0';
	}
	return directory;
}

/* Is this public directory there after a boot? Root must be sure, or a user could take its name. */
static bool outlasts_boot(const char *directory, const struct stat *st)
{
	struct statx more;

	if (geteuid())
		return st->st_uid != geteuid();
	return !strcmp(directory, "/tmp") ||
	       (!statx(AT_FDCWD, directory, AT_SYMLINK_NOFOLLOW, 0, &more) &&
		more.stx_attributes & STATX_ATTR_MOUNT_ROOT);
}

static bool note_parents(struct kept_file *copy)
{
	char directory[PATH_MAX];
	struct stat st;

	while (ancestor(copy->path, copy->depth + 1, directory) && !lstat(directory, &st)) {
		if ((st.st_mode & PUBLIC) == PUBLIC && outlasts_boot(directory, &st))
			return true;
		/* Root must not make a file where a user could put a link in its way. */
		if (st.st_uid != geteuid() || copy->depth == CTM_KEPT_DEPTH ||
		    (!st.st_uid && st.st_mode & (S_IWGRP | S_IWOTH) && !(st.st_mode & S_ISVTX)))
			break;
		copy->parents[copy->depth++] = st.st_mode & ALLPERMS;
	}
	return false;
}

bool kept_file_path(int fd, char path[PATH_MAX])
{
	struct statfs fs;
	char link[32];

	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	return readlink(link, path, PATH_MAX - 1) > 0 && !fstatfs(fd, &fs) &&
	       (fs.f_type == TMPFS_MAGIC || !strcmp(path, "/tmp") ||
		!strncmp(path, "/tmp/", strlen("/tmp/")));
}

struct kept_file *kept_file_save(int fd)
{
	struct kept_file *copy;
	struct stat st;

	if (fstat(fd, &st) || st.st_uid != geteuid())
		return NULL;
	if (S_ISDIR(st.st_mode))
		st.st_size = 0;
	else if (!S_ISREG(st.st_mode) || st.st_nlink != 1 ||
		 sizeof(*copy) + (size_t)st.st_size > KEPT_FILE_MAX)
		return NULL;
	copy = calloc(1, sizeof(*copy) + (size_t)st.st_size);
	if (!copy || !kept_file_path(fd, copy->path) || !note_parents(copy) ||
	    (st.st_size && pread(fd, copy->contents, (size_t)st.st_size, 0) != st.st_size)) {
		free(copy);
		return NULL;
	}
	copy->size = (uint32_t)(sizeof(*copy) + (size_t)st.st_size);
	copy->mode = st.st_mode & (S_ISDIR(st.st_mode) ? S_IFDIR | ALLPERMS : ACCESSPERMS);
	copy->gid = st.st_gid;
	copy->times[0] = st.st_atim;
	copy->times[1] = st.st_mtim;
	return copy;
}

static int make_file(const struct kept_file *copy, ssize_t length)
{
	int fd, error;

	if (S_ISDIR(copy->mode))
		return mkdir(copy->path, S_IRWXU) || chmod(copy->path, copy->mode & ALLPERMS) ||
		       utimensat(AT_FDCWD, copy->path, copy->times, 0) ?
		       -errno : open(copy->path, O_PATH | O_CLOEXEC);
	/* Without permissions, others cannot open the file before it is complete and locked. */
	fd = open(copy->path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0);
	if (fd < 0)
		return -errno;
	errno = ENOSPC;		/* for a short write */
	if ((!copy->lock || !flock(fd, (int)copy->lock | LOCK_NB)) &&
	    write(fd, copy->contents, (size_t)length) == length &&
	    !fchown(fd, (uid_t)-1, copy->gid) && !fchmod(fd, copy->mode & ACCESSPERMS) &&
	    !futimens(fd, copy->times))
		return fd;
	error = -errno;
	unlink(copy->path);
	close(fd);
	return error;
}

/*
 * Make the directory @level steps above the file, and all below it. It is writable only meanwhile.
 * Another user may have taken its name since the boot.
 */
static int make_from(const struct kept_file *copy, ssize_t length, unsigned int level)
{
	char directory[PATH_MAX];
	struct stat st;
	int result;

	if (!level)
		return make_file(copy, length);
	if (!ancestor(copy->path, level, directory))
		return -EINVAL;
	if (!mkdir(directory, S_IRWXU))
		chmod(directory, copy->parents[level - 1]);
	if (lstat(directory, &st))
		return -errno;
	if (!S_ISDIR(st.st_mode) || st.st_uid != geteuid())
		return -EACCES;
	if ((st.st_mode & S_IRWXU) == S_IRWXU)
		return make_from(copy, length, level - 1);
	chmod(directory, st.st_mode | S_IRWXU);
	result = make_from(copy, length, level - 1);
	chmod(directory, st.st_mode);
	return result;
}

int kept_file_restore(const struct kept_file *copy, size_t size)
{
	if (size < sizeof(*copy) || copy->depth > CTM_KEPT_DEPTH || copy->path[PATH_MAX - 1])
		return -EINVAL;
	return make_from(copy, (ssize_t)(size - sizeof(*copy)), copy->depth);
}
