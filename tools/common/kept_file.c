// SPDX-License-Identifier: GPL-2.0
/*
 * Saves and restores temporary files; see kept_file.h.
 */
#include <dirent.h>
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
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "io.h"
#include "kept_attributes.h"
#include "kept_file.h"
#include "trusted_path.h"

#define PUBLIC	(S_ISVTX | ACCESSPERMS)		/* the mode of /tmp */
#define SET_ID	(S_ISUID | S_ISGID)
#define PAGE	4096
#define PAGE_BLOCKS	(PAGE / 512)		/* of st_blocks */
#define UNTIMED_NS	999999937		/* in the access time; see awaits_times() */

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

int kept_file_stat(const char *path, struct stat *st)
{
	int fd = open(path, O_PATH | O_NOFOLLOW | O_CLOEXEC), result;

	if (fd < 0)
		return -1;
	result = fstat(fd, st);
	if (!result && trusted_may_be_forged(fd))
		st->st_uid = (uid_t)-1;
	close(fd);
	return result;
}

/* Is this public directory there after a boot? Root must be sure, or a user could take its name. */
static bool outlasts_boot(const char *directory, const struct stat *st)
{
	struct statx more;

	if (geteuid())
		return st->st_uid != geteuid();
	return !strcmp(directory, "/tmp") || !strcmp(directory, "/var/tmp") ||
	       (!statx(AT_FDCWD, directory, AT_SYMLINK_NOFOLLOW, 0, &more) &&
		more.stx_attributes & STATX_ATTR_MOUNT_ROOT);
}

mode_t kept_safe_mode(const char *path, const struct stat *st)
{
	return lgetxattr(path, "system.posix_acl_access", NULL, 0) > 0 ?
	       st->st_mode & ~(mode_t)(S_IRWXG | S_IRWXO) : st->st_mode;
}

/* Is this a directory of root in a public one? continuumd makes such a nest again after a boot. */
static bool is_nest(const char *path, const struct stat *st)
{
	char directory[PATH_MAX];
	struct stat above;

	return !st->st_uid && geteuid() && !(st->st_mode & (S_IWGRP | S_IWOTH)) &&
	       ancestor(path, 1, directory) && !lstat(directory, &above) &&
	       (above.st_mode & PUBLIC) == PUBLIC;
}

/* With @anywhere, the caller checks the directories above the noted ones before it restores. */
static bool note_parents(struct kept_file *copy, bool is_directory, bool anywhere)
{
	char directory[PATH_MAX];
	struct stat st;

	while (ancestor(copy->path, copy->depth + 1, directory) && !lstat(directory, &st)) {
		if ((st.st_mode & PUBLIC) == PUBLIC && outlasts_boot(directory, &st))
			return true;
		if ((copy->depth || is_directory) && is_nest(directory, &st))
			return true;
		if (anywhere && (copy->depth == KEPT_PARENTS || (!st.st_uid && geteuid())))
			return true;
		/* Root must not make a file where a user could put a link in its way. */
		if (st.st_uid != geteuid() || copy->depth == CTM_KEPT_DEPTH ||
		    (!st.st_uid && st.st_mode & (S_IWGRP | S_IWOTH) && !(st.st_mode & S_ISVTX)))
			return false;
		if (copy->depth++ < KEPT_PARENTS)
			copy->parents[copy->depth - 1] = kept_safe_mode(directory, &st) & ALLPERMS;
	}
	return anywhere && !ancestor(copy->path, copy->depth + 1, directory);
}

bool kept_file_is_placeholder(mode_t mode, uint64_t size)
{
	return mode == S_IFREG && !size;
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

static int64_t birth_in(const struct statx *st)
{
	return st->stx_mask & STATX_BTIME ? statx_ns(st->stx_btime) : 0;
}

int64_t kept_file_born(const char *path)
{
	struct statx st;

	return statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, STATX_BTIME, &st) ? 0 : birth_in(&st);
}

struct kept_identity kept_file_identify(const char *path)
{
	struct kept_identity id = { 0 };
	struct statx st;
	DIR *list;

	if (statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, STATX_TYPE | STATX_INO | STATX_BTIME, &st))
		return id;
	id.ino = st.stx_ino;
	id.born_ns = birth_in(&st);
	list = S_ISDIR(st.stx_mode) ? opendir(path) : NULL;
	if (!list)
		return id;
	while (readdir(list))
		id.entries++;
	id.end = (uint64_t)lseek(dirfd(list), 0, SEEK_CUR);
	closedir(list);
	return id;
}

static bool has_name(const struct stat *st, const char *path)
{
	struct stat named;

	return !lstat(path, &named) && named.st_dev == st->st_dev && named.st_ino == st->st_ino;
}

bool kept_file_find_name(const struct stat *st, char path[PATH_MAX])
{
	char *base = strrchr(path, '/') + 1;
	size_t room = PATH_MAX - 1 - (size_t)(base - path);
	const struct dirent *e;
	DIR *list;

	if (has_name(st, path))
		return true;
	*base = '\0';
	list = S_ISREG(st->st_mode) ? opendir(path) : NULL;
	if (!list)
		return false;
	while ((e = readdir(list)) && e->d_ino != st->st_ino)
		;
	if (e)
		strncpy(base, e->d_name, room);
	closedir(list);
	return e && has_name(st, path);
}

bool kept_file_describe_any(int fd, struct kept_file *copy, bool anywhere)
{
	struct stat st;

	memset(copy, 0, sizeof(*copy));
	if (trusted_may_be_forged(fd) || fstat(fd, &st) || st.st_uid != geteuid() ||
	    (!S_ISDIR(st.st_mode) && !st.st_nlink) || S_ISCHR(st.st_mode) || S_ISBLK(st.st_mode) ||
	    !(kept_file_path(fd, copy->path) || anywhere) || copy->path[0] != '/' ||
	    !kept_file_find_name(&st, copy->path) ||
	    !note_parents(copy, S_ISDIR(st.st_mode), anywhere) || kept_attributes_save(copy->path) < 0)
		return false;
	kept_file_set_length(copy, S_ISDIR(st.st_mode) ? 0 : (uint64_t)st.st_size);
	if (!S_ISLNK(st.st_mode))
		st.st_mode = kept_safe_mode(copy->path, &st);
	copy->mode = st.st_mode & (S_ISREG(st.st_mode) ? SET_ID | ACCESSPERMS : S_IFMT | ALLPERMS);
	copy->mode |= !S_ISDIR(st.st_mode) && st.st_nlink > 1 ? KEPT_LINKED : 0;
	copy->gid = st.st_gid;
	copy->times[0] = st.st_atim;
	copy->times[1] = st.st_mtim;
	if (strlen(copy->path) < KEPT_NAMES_MAX - 1) {
		copy->origin = (struct kept_origin){ st.st_ino, timespec_ns(st.st_ctim) };
		copy->pages = (uint32_t)(st.st_blocks / PAGE_BLOCKS);
	}
	return true;
}

bool kept_file_find_copy(const char *path, struct timespec modified, struct kept_origin origin,
			 struct ctm_copy *out)
{
	struct stat st;

	if (!origin.ino || lstat(path, &st) || st.st_uid != geteuid() ||
	    timespec_ns(st.st_mtim) != timespec_ns(modified))
		return false;
	*out = (struct ctm_copy){
		.now = { st.st_ino, st.st_dev }, .known = { origin.ino, st.st_dev },
		.now_ns = timespec_ns(st.st_ctim), .known_ns = origin.changed_ns, .kind = CTM_COPY_NEW,
	};
	return st.st_ino != origin.ino || out->now_ns != out->known_ns;
}

bool kept_file_describe(int fd, struct kept_file *copy)
{
	return kept_file_describe_any(fd, copy, false) && !(copy->mode & KEPT_LINKED) &&
	       (S_ISDIR(copy->mode) || !(copy->mode & S_IFMT));
}

struct kept_file *kept_file_save(int fd)
{
	struct kept_file head, *copy;
	ssize_t length;

	if (!kept_file_describe(fd, &head) || head.size_high || head.size > KEPT_FILE_MAX)
		return NULL;
	length = (ssize_t)kept_file_length(&head);
	copy = malloc(head.size);
	if (!copy || (length && pread(fd, copy->contents, (size_t)length, 0) != length)) {
		free(copy);
		return NULL;
	}
	return memcpy(copy, &head, sizeof(head));
}

/* The contents come from @from, or are in @copy if that is NULL. Sets errno. */
static bool fill_file(int fd, const struct kept_file *copy, struct kept_source *from)
{
	static char buffer[32 * PAGE];
	uint64_t left = kept_file_length(copy);
	int error = from ? 0 : write_sparse(fd, copy->contents, left);

	for (size_t n; from && left && !error; left -= n) {
		n = left < sizeof(buffer) ? left : sizeof(buffer);
		error = from->read(from, buffer, n) ?: write_sparse(fd, buffer, n);
	}
	errno = -error;
	return !error && !ftruncate(fd, (off_t)kept_file_length(copy));
}

/*
 * A tmpfs does not tell where a file has reserved room. Fill the first holes, and go on behind the
 * end. The contents matter more, so a file system without the room is no error.
 */
static void reserve_room(int fd, const struct kept_file *copy)
{
	off_t missing, at = 0, end, length;
	struct statvfs fs;
	struct stat st;

	if (strlen(copy->path) >= KEPT_NAMES_MAX - 1 || fstat(fd, &st))
		return;
	missing = ((off_t)copy->pages - st.st_blocks / PAGE_BLOCKS) * PAGE;
	if (missing <= 0 || fstatvfs(fd, &fs) ||
	    (fs.f_blocks && (uint64_t)missing > fs.f_bavail * fs.f_frsize))
		return;
	for (; missing > 0; missing -= length, at += length) {
		if (at < st.st_size)
			at = (lseek(fd, at, SEEK_HOLE) + PAGE - 1) / PAGE * PAGE;
		end = lseek(fd, at, SEEK_DATA);
		length = end > at && end - at < missing ? end - at : missing;
		if (fallocate(fd, FALLOC_FL_KEEP_SIZE, at, length))
			break;
	}
}

static int add_name(int fd, const char *path)
{
	char link[32];

	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	return linkat(AT_FDCWD, link, AT_FDCWD, path, AT_SYMLINK_FOLLOW) ? -errno : 0;
}

/* Another user may have taken the first name, or that of its directory, since the boot. */
static int link_to_own(const struct kept_file *copy, const char *first)
{
	int fd = (int)trusted_open(first, geteuid(), O_PATH | O_NOFOLLOW | O_CLOEXEC, 0), error;
	struct stat st;

	if (fd < 0)
		return fd;
	if (fstat(fd, &st) || st.st_uid != geteuid() ||
	    kept_safe_mode(first, &st) & ~copy->mode & (S_IWGRP | S_IWOTH))
		error = -EACCES;
	else
		error = add_name(fd, copy->path);
	close(fd);
	return error;
}

static int make_link(const struct kept_file *copy, struct kept_source *from)
{
	char target[PATH_MAX] = "";
	int error = !from || kept_file_length(copy) >= PATH_MAX ? -EINVAL :
		    from->read(from, target, kept_file_length(copy));

	if (error || copy->mode & KEPT_LINK)
		return error ?: target[0] == '/' ? link_to_own(copy, target) : -EINVAL;
	return symlink(target, copy->path) ? -errno : 0;
}

/* Another group must not get the rights of the file's. */
static int set_mode(const struct kept_file *copy)
{
	mode_t mode = copy->mode & ALLPERMS;
	int fd, error;

	if (lchown(copy->path, (uid_t)-1, copy->gid)) {
		if (kept_attributes_exist(copy->path))
			return -errno;
		mode &= ~(mode_t)(S_IRWXG | S_ISGID) | (mode & S_IRWXO) << 3;
	}
	fd = open(copy->path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		return -errno;
	error = kept_attributes_restore(copy->path, fd, mode);
	close(fd);
	return error;
}

/* Was this directory made only for its entries, so that its own times are still to come? */
static bool awaits_times(const char *path)
{
	struct stat st;

	return !lstat(path, &st) && S_ISDIR(st.st_mode) && st.st_uid == geteuid() &&
	       st.st_atim.tv_nsec == UNTIMED_NS;
}

/* In a store, a directory follows its entries, for which it has been made. */
static int make_kept_directory(const struct kept_file *copy)
{
	struct stat st;

	if (!mkdir(copy->path, S_IRWXU))
		return set_mode(copy);
	if (errno != EEXIST)
		return -errno;
	if (kept_file_stat(copy->path, &st) || !S_ISDIR(st.st_mode) || st.st_uid != geteuid() ||
	    !(kept_attributes_exist(copy->path) || awaits_times(copy->path)))
		return -EEXIST;
	return set_mode(copy) ?: -EEXIST;
}

/* Make a directory, a link, a named pipe or the file of a closed socket. */
static int make_special(const struct kept_file *copy, struct kept_source *from)
{
	int error;

	if (S_ISLNK(copy->mode) || copy->mode & KEPT_LINK)
		error = make_link(copy, from);
	else if (S_ISDIR(copy->mode))
		error = make_kept_directory(copy);
	else if (mknod(copy->path, S_ISSOCK(copy->mode) ? S_IFSOCK : S_IFIFO, 0))
		error = -errno;
	else
		error = set_mode(copy);
	if ((!error || (error == -EEXIST && S_ISDIR(copy->mode) && awaits_times(copy->path))) &&
	    utimensat(AT_FDCWD, copy->path, copy->times, AT_SYMLINK_NOFOLLOW))
		error = -errno;
	return error ?: open(copy->path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
}

/*
 * The mode comes last, because the other changes would clear its set-ID bits. The caller has the
 * user's rights, so the kernel refuses what the user could not have set.
 */
static bool complete_file(int fd, const struct kept_file *copy, struct kept_source *from)
{
	if (!fill_file(fd, copy, from) || fchown(fd, (uid_t)-1, copy->gid))
		return false;
	reserve_room(fd, copy);
	errno = -kept_attributes_restore(copy->path, fd, copy->mode & (SET_ID | ACCESSPERMS));
	return !errno && !futimens(fd, copy->times);
}

/* The caller may be killed during a long copy, and half a file would then pass for the whole. */
static int make_at_once(const struct kept_file *copy, struct kept_source *from)
{
	char directory[PATH_MAX];
	struct stat st;
	int fd, error;

	if (!lstat(copy->path, &st))
		return -EEXIST;
	fd = open(ancestor(copy->path, 1, directory) ?: "/", O_WRONLY | O_TMPFILE | O_CLOEXEC, 0);
	if (fd < 0)
		return -EOPNOTSUPP;
	error = complete_file(fd, copy, from) ? add_name(fd, copy->path) : -errno;
	close(fd);
	if (error == -EOPNOTSUPP)
		return -EIO;	/* @from cannot be read again */
	return error ?: open(copy->path, O_PATH | O_NOFOLLOW | O_CLOEXEC);
}

static int make_file(const struct kept_file *copy, struct kept_source *from)
{
	int fd, error;

	if (copy->mode & (S_IFMT | KEPT_LINK))
		return make_special(copy, from);
	fd = from && !copy->lock ? make_at_once(copy, from) : -EOPNOTSUPP;
	if (fd != -EOPNOTSUPP)
		return fd;
	/* Without permissions, others cannot open the file before it is complete and locked. */
	fd = open(copy->path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0);
	if (fd < 0)
		return -errno;
	if ((!copy->lock || !flock(fd, (int)copy->lock | LOCK_NB)) && complete_file(fd, copy, from))
		return fd;
	error = -errno;
	unlink(copy->path);
	close(fd);
	return error;
}

/*
 * Make the directory @level steps above the file, and all below it. It is writable only meanwhile.
 * It keeps its times. Another user may have taken its name since the boot.
 */
static int make_from(const struct kept_file *copy, struct kept_source *from, unsigned int level)
{
	const struct timespec untimed[2] = { { time(NULL), UNTIMED_NS }, { .tv_nsec = UTIME_OMIT } };
	char directory[PATH_MAX];
	bool is_closed;
	struct stat st;
	int result;

	if (!level)
		return make_file(copy, from);
	if (!ancestor(copy->path, level, directory))
		return -EINVAL;
	if (!mkdir(directory, S_IRWXU)) {
		kept_attributes_disinherit(directory);
		chmod(directory, level > KEPT_PARENTS ? S_IRWXU : copy->parents[level - 1]);
		utimensat(AT_FDCWD, directory, untimed, AT_SYMLINK_NOFOLLOW);
	} else if (errno == ENOSPC || errno == EDQUOT) {
		return -errno;
	}
	if (kept_file_stat(directory, &st))
		return -errno;
	if (!S_ISDIR(st.st_mode) || st.st_uid != geteuid())
		return -EACCES;
	is_closed = (st.st_mode & S_IRWXU) != S_IRWXU;
	if (is_closed)
		chmod(directory, st.st_mode | S_IRWXU);
	result = make_from(copy, from, level - 1);
	if (is_closed)
		chmod(directory, st.st_mode);
	if (result != -EEXIST)
		utimensat(AT_FDCWD, directory, (struct timespec[]){ st.st_atim, st.st_mtim },
			  AT_SYMLINK_NOFOLLOW);
	return result;
}

/* Root may have mounted a tmpfs in the directory of a group. A mount point cannot be renamed. */
static bool is_roots_mount(const char *path)
{
	int fd = (int)trusted_open(path, 0, O_PATH | O_CLOEXEC, 0);
	struct statx st;
	bool is = !statx(fd, "", AT_EMPTY_PATH, 0, &st) && st.stx_attributes & STATX_ATTR_MOUNT_ROOT &&
		  !trusted_may_be_forged(fd);

	close(fd);
	return is;
}

bool kept_file_is_anchored(const struct kept_file *copy)
{
	char top[PATH_MAX];

	if (copy->path[0] != '/' || copy->path[PATH_MAX - 1] || !ancestor(copy->path, copy->depth, top))
		return false;
	return trusted_has_parent(top, geteuid()) ||
	       (ancestor(copy->path, copy->depth + 1, top) && trusted_has_parent(top, geteuid()) &&
		is_roots_mount(top));
}

int kept_file_extract(const struct kept_file *copy, struct kept_source *from)
{
	if (copy->depth > CTM_KEPT_DEPTH || copy->path[PATH_MAX - 1])
		return -EINVAL;
	return make_from(copy, from, copy->depth);
}

int kept_file_restore(const struct kept_file *copy, size_t size)
{
	if (size < sizeof(*copy) || kept_file_length(copy) != size - sizeof(*copy))
		return -EINVAL;
	return kept_file_is_anchored(copy) ? kept_file_extract(copy, NULL) : -EACCES;
}
