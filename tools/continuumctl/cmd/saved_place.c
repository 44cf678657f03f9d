// SPDX-License-Identifier: GPL-2.0
/*
 * Operations on one name of a journal; see saved_place.h.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <linux/posix_acl.h>
#include <linux/posix_acl_xattr.h>
#include <stdio.h>
#include <string.h>
#include <sys/statfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "common/io.h"
#include "common/trusted_path.h"
#include "saved_fault.h"
#include "saved_place.h"

static const struct ctm_append *confining;

void place_confine(const struct ctm_append *a)
{
	confining = a;
}

static bool is_off_limits(int fd)
{
	struct statfs fs;

	if (!confining)
		return false;
	if (saved_fault_check(fstatfs(fd, &fs), confining->path))
		return true;
	if (confining->flags & CTM_APPEND_FUSE)
		return fs.f_type != FUSE_SUPER_MAGIC;
	return fs.f_type == FUSE_SUPER_MAGIC && trusted_may_be_forged(fd);
}

struct place place_find(const char *path)
{
	struct place p;

	p.directory = saved_files_open_parent(path, &p.base);
	if (p.directory >= 0 && is_off_limits(p.directory)) {
		place_leave(&p);
		p.directory = -1;
		errno = EMEDIUMTYPE;
	}
	p.exists = p.directory >= 0 &&
		   !saved_fault_check(fstatat(p.directory, p.base, &p.st, AT_SYMLINK_NOFOLLOW), path);
	p.error = p.exists ? 0 : -errno;
	return p;
}

void place_leave(struct place *p)
{
	if (p->directory >= 0)
		close(p->directory);
}

int place_open(const struct place *p, int flags)
{
	int fd = openat(p->directory, p->base, flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
	struct stat st;

	if (saved_fault_check(fd, p->base) < 0 ||
	    (!saved_fault_check(fstat(fd, &st), p->base) && st.st_ino == p->st.st_ino &&
	     st.st_dev == p->st.st_dev && st.st_uid == p->st.st_uid && !is_off_limits(fd)))
		return fd;
	close(fd);
	errno = ESTALE;
	return -1;
}

/* If the file was read-only at @a already, the process wrote through an older descriptor. */
int place_open_to_write(const struct place *p, const struct ctm_append *a)
{
	int place = a->mode & S_IWUSR ? -1 : place_open(p, O_PATH), fd;

	if (place < 0)
		return place_open(p, O_RDWR);
	fd = reopen_as_owner(place, O_RDWR | O_NONBLOCK);
	close(place);
	errno = -fd;
	return fd < 0 ? -1 : fd;
}

/* Return by how many seconds the clock of a file server is ahead, as a new file shows it. */
static time_t server_lead(const struct place *p)
{
	static struct { dev_t device; time_t lead; } known;
	time_t now = time(NULL);
	char name[48];
	struct stat st;
	int fd;

	if (known.device == p->st.st_dev)
		return known.lead;
	snprintf(name, sizeof(name), ".continuum-clock.%d", getpid());
	fd = openat(p->directory, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0);
	if (fd < 0)
		return 0;
	known.device = p->st.st_dev;
	known.lead = !fstat(fd, &st) && st.st_mtime > now ? st.st_mtime - now : 0;
	close(fd);
	unlinkat(p->directory, name, 0);
	return known.lead;
}

bool place_is_after(int64_t end_ns, const struct place *p, struct timespec t, bool shared)
{
	/* If the end seems yet to come, this node's clock says nothing about the one that has timed it. */
	if (shared && end_ns <= realtime_ns() && saved_files_is_later(end_ns, &t, true))
		t.tv_sec -= server_lead(p);
	return saved_files_is_later(end_ns, &t, shared);
}

bool place_is_older(const struct place *p, int64_t ns)
{
	int fd = place_open(p, O_PATH);
	struct statx st;
	bool older = !statx(fd, "", AT_EMPTY_PATH, STATX_BTIME, &st) && st.stx_mask & STATX_BTIME &&
		     statx_ns(st.stx_btime) <= ns;

	close(fd);
	return older;
}

bool place_has_time(const struct place *p, const struct ctm_append *a)
{
	return timespec_ns(p->st.st_mtim) == a->time_ns;
}

/* A new file may have the inode number of a removed one, but hardly its time too. */
bool place_looks_like(const struct place *p, const struct ctm_append *a)
{
	return p->exists && !((p->st.st_mode ^ a->mode) & S_IFMT) &&
	       p->st.st_uid == a->uid &&
	       (S_ISDIR(a->mode) || ((uint64_t)p->st.st_size == a->pos && place_has_time(p, a)));
}

void place_set_time(const struct place *p, const struct ctm_append *a)
{
	const struct timespec times[2] = { { .tv_nsec = UTIME_OMIT }, saved_journal_time(a) };

	saved_fault_check(utimensat(p->directory, p->base, times, AT_SYMLINK_NOFOLLOW), p->base);
}

/* The directory's owner may swap names meanwhile, so rights are given only through descriptors. */
int place_set_mode(const struct place *p, const struct ctm_append *a, bool private)
{
	int fd = place_open(p, O_PATH), result;
	mode_t mode = a->mode & ALLPERMS;
	char link[32];

	if (fd < 0)
		return -1;
	if (!S_ISDIR(a->mode) && (p->st.st_uid != a->uid || p->st.st_gid != a->gid))
		mode &= ~(mode_t)(S_ISUID | S_ISGID);
	if (p->st.st_gid != a->gid)
		mode &= ~(mode_t)S_IRWXG | (mode & S_IRWXO) << 3;
	if (private)
		mode &= S_IRWXU;
	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	result = chmod(link, mode);
	close(fd);
	return result;
}

/* Remove the attribute if @value is NULL. Return 1 if that has changed anything, 0, or -1. */
static int set_attribute(const struct place *p, const char *name, const void *value, size_t size)
{
	static char now[XATTR_SIZE_MAX];
	int fd = place_open(p, O_PATH), result;
	char link[32];
	ssize_t got;

	if (fd < 0)
		return -1;
	snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
	got = saved_fault_check(getxattr(link, name, now, sizeof(now)), p->base);
	if (value ? got == (ssize_t)size && !memcmp(value, now, size) : got < 0)
		result = 0;
	else
		result = (value ? setxattr(link, name, value, size, 0) : removexattr(link, name)) ?: 1;
	close(fd);
	return result;
}

/* The old list would give another group the rights of the old one. */
int place_set_acl(const struct place *p, const struct ctm_append *a)
{
	const char *name = a->len == ACL_TYPE_DEFAULT ? "system.posix_acl_default" :
							"system.posix_acl_access";
	size_t start = strlen(a->path) + 1, size = a->path_len > start ? a->path_len - start - 1 : 0;
	struct {
		struct posix_acl_xattr_header head;
		char entries[UINT16_MAX];
	} old = { .head = { POSIX_ACL_XATTR_VERSION } };

	if (size && a->len != ACL_TYPE_DEFAULT && p->st.st_gid != a->gid)
		return 0;
	memcpy(old.entries, a->path + start, size);
	return set_attribute(p, name, size ? &old : NULL, sizeof(old.head) + size);
}

int place_set_xattr(const struct place *p, const struct ctm_append *a)
{
	const char *end = a->path + a->path_len, *name = saved_second_part(a);
	const char *value = name < end ? name + strlen(name) + 1 : end;

	if (value >= end || strncmp(name, "user.", strlen("user."))) {
		errno = EBADMSG;
		return -1;
	}
	return set_attribute(p, name, a->len == CTM_XATTR_PRESENT ? value : NULL,
			     (size_t)(end - value - 1));
}

/* Root would give the file to its old owner, with whatever another user has put into it. */
static bool is_new(const struct stat *st, const struct ctm_append *a)
{
	return !((st->st_mode ^ a->mode) & S_IFMT) &&
	       (S_ISLNK(a->mode) || !(st->st_mode & ACCESSPERMS)) &&
	       (geteuid() || !st->st_uid || st->st_uid == a->uid);
}

/* Return a descriptor for the new file. The owner of the directory may replace it at once. */
static int create_file(struct place *p, const struct ctm_append *a)
{
	int fd;

	if (S_ISREG(a->mode))
		return openat(p->directory, p->base, O_RDONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0);
	if (S_ISDIR(a->mode) ? mkdirat(p->directory, p->base, 0) :
	    S_ISLNK(a->mode) ? symlinkat(saved_second_part(a), p->directory, p->base) :
			       mknodat(p->directory, p->base, a->mode & S_IFMT, 0))
		return -1;
	fd = openat(p->directory, p->base, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0 || (!fstat(fd, &p->st) && is_new(&p->st, a)))
		return fd;
	close(fd);
	errno = EEXIST;
	return -1;
}

/* A regular file gets its mode with its SIZE entry, after its contents. */
int place_make(struct place *p, const struct ctm_append *a)
{
	const struct ctm_append writable = { .mode = S_IRUSR | S_IWUSR };
	int fd = create_file(p, a), result = fd < 0 ? -1 : 0;

	if (!result && fchownat(fd, "", a->uid, a->gid, AT_EMPTY_PATH) && errno != EPERM)
		result = -1;
	result = result ?: fstat(fd, &p->st);
	if (!result && !S_ISLNK(a->mode))
		result = place_set_mode(p, S_ISREG(a->mode) ? &writable : a, a->flags & CTM_APPEND_ACL);
	if (!result)
		place_set_time(p, a);
	if (fd >= 0)
		close(fd);
	return result;
}
