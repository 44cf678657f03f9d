/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Opens a path of an image that other users may have changed.
 *
 * An image has paths without symbolic links. A user can replace a part of one by a link before the
 * restore. So only the links of root and of one trusted user are followed, such as one that a node
 * has for /home.
 *
 * This file needs no libc, because the restorer has none.
 */
#ifndef COMMON_TRUSTED_PATH_H
#define COMMON_TRUSTED_PATH_H

#include <asm/errno.h>
#include <asm/unistd.h>
#include <linux/limits.h>
#include <linux/magic.h>
#include <linux/openat2.h>
#include <linux/stat.h>

static inline long trusted_call(long nr, long a, const void *path, long c, long d, void *e)
{
	register long r10 asm("r10") = d;
	register void *r8 asm("r8") = e;
	long ret;

	asm volatile("syscall" : "=a"(ret) : "0"(nr), "D"(a), "S"(path), "d"(c), "r"(r10), "r"(r8)
		     : "rcx", "r11", "memory");
	return ret;
}

/* The kernel's struct statfs, whose header conflicts with that of libc. */
struct trusted_statfs {
	long type, others[9], flags, spare[4];
};

#define TRUSTED_NOSUID	2	/* ST_NOSUID */

#define TRUSTED_ANYONE	(~0u)

/* The state of a search in /proc/self/mountinfo. @number is the one that is being read, or NULL. */
struct trusted_line {
	unsigned int mount, server, matched, *number;
};

/* Only the last field of a line counts. Users choose the text of others, but cannot add spaces. */
static inline void trusted_parse(struct trusted_line *line, char c)
{
	static const char key[] = ",user_id=";

	if (line->number && c >= '0' && c <= '9') {
		*line->number = *line->number * 10 + (unsigned int)(c - '0');
		return;
	}
	line->matched = c == key[line->matched] ? line->matched + 1 : c == key[0];
	line->number = line->matched == sizeof(key) - 1 ? &line->server : 0;
	if (line->number || c == ' ')
		line->server = line->matched = 0;
}

/* Return the user_id option of a mount, 0 if it has none (virtiofs), or TRUSTED_ANYONE. */
static inline unsigned int trusted_mounter(unsigned long long mount)
{
	long got, fd = trusted_call(__NR_openat, AT_FDCWD, "/proc/self/mountinfo", O_CLOEXEC, 0, 0);
	struct trusted_line line = { .number = &line.mount };
	char text[1024];
	int found = 0;

	while (!found && (got = trusted_call(__NR_read, fd, text, sizeof(text), 0, 0)) > 0) {
		for (long i = 0; i < got && !found; i++) {
			if (text[i] != '\n')
				trusted_parse(&line, text[i]);
			else if (line.mount == mount)
				found = 1;
			else
				line = (struct trusted_line){ .number = &line.mount };
		}
	}
	trusted_call(__NR_close, fd, 0, 0, 0, 0);
	return found ? line.server : TRUSTED_ANYONE;
}

/**
 * trusted_server() - find out whose word the attributes of a file are
 * @fd: the file; it may have O_PATH
 *
 * A user's FUSE server can claim any owner, mode and inode number. Its mount is always nosuid.
 *
 * Return: that user, 0 for the kernel or a server of root's, or TRUSTED_ANYONE if it is unknown.
 */
static inline unsigned int trusted_server(long fd)
{
	struct trusted_statfs fs = { 0 };
	struct statx st;

	if (trusted_call(__NR_fstatfs, fd, &fs, 0, 0, 0))
		return TRUSTED_ANYONE;
	if (fs.type != FUSE_SUPER_MAGIC || !(fs.flags & TRUSTED_NOSUID))
		return 0;
	return trusted_call(__NR_statx, fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, 0, &st) ?
	       TRUSTED_ANYONE : trusted_mounter(st.stx_mnt_id);
}

static inline int trusted_may_be_forged(long fd)
{
	return trusted_server(fd) != 0;
}

/* In the view of a home's files, everything is on FUSE. */
static inline int trusted_is_in_view(void)
{
	struct trusted_statfs fs = { 0 };

	return !trusted_call(__NR_statfs, (long)"/", &fs, 0, 0, 0) && fs.type == FUSE_SUPER_MAGIC;
}

/* Could a user other than @uid have forged the attributes of @fd? */
static inline int trusted_is_foreign(long fd, unsigned int uid)
{
	unsigned int server = trusted_server(fd);

	return server && server != uid && !trusted_is_in_view();
}

/* Return the mode of @path if it belongs to root or @uid, or -1. @flags is 0 or O_NOFOLLOW. */
static inline int trusted_mode(const char *path, int flags, unsigned int uid)
{
	long fd = trusted_call(__NR_openat, AT_FDCWD, path, O_PATH | O_CLOEXEC | flags, 0, 0);
	struct statx st;
	int mode = -1;

	if (fd < 0)
		return -1;
	if (!trusted_call(__NR_statx, fd, "", AT_EMPTY_PATH, STATX_MODE | STATX_UID, &st) &&
	    (!st.stx_uid || st.stx_uid == uid) && !trusted_is_foreign(fd, uid))
		mode = st.stx_mode;
	trusted_call(__NR_close, fd, 0, 0, 0, 0);
	return mode;
}

/**
 * trusted_prefix() - find the longest start of a path whose meaning others cannot change
 * @path: an absolute path, shorter than PATH_MAX
 * @uid: the user who is trusted besides root, or 0
 * @prefix: receives that start: all of @path, or a directory with a slash at its end
 *
 * Return: the rest of @path.
 */
static inline const char *trusted_prefix(const char *path, unsigned int uid, char prefix[PATH_MAX])
{
	unsigned int length = 1, end;
	int above;

	prefix[0] = '/';
	for (;; length = end + 1) {
		prefix[length] = 0;
		above = trusted_mode(prefix, 0, uid);
		if (above < 0 || (above & 0022 && !(above & 01000)))
			break;
		for (end = length; path[end] && path[end] != '/'; end++)
			prefix[end] = path[end];
		prefix[end] = 0;
		if (above & 0022 && trusted_mode(prefix, O_NOFOLLOW, uid) < 0)
			break;
		if (!path[end])
			return path + end;
		prefix[end] = '/';
	}
	prefix[length] = 0;
	return path + length;
}

/* Can only root and @uid change to which directory the last name of @path belongs? */
static inline int trusted_has_parent(const char *path, unsigned int uid)
{
	char prefix[PATH_MAX];

	for (path = trusted_prefix(path, uid, prefix); *path && *path != '/'; path++)
		;
	return !*path;
}

/* Is @fd, which is open for @path, on another user's FUSE mount that any user could have put there? */
static inline int trusted_is_squatted(long fd, const char *path, unsigned int uid)
{
	char prefix[PATH_MAX];
	int mode;

	if (!trusted_is_foreign(fd, uid) || !*trusted_prefix(path, uid, prefix))
		return 0;
	mode = trusted_mode(prefix, 0, uid);
	return mode >= 0 && mode & 0002;
}

/**
 * trusted_open() - open(2) that follows no symbolic link which others could have made
 * @path: an absolute path, shorter than PATH_MAX
 * @uid: as for trusted_prefix()
 * @flags: as for openat2(2)
 * @mode: the same
 *
 * Return: a descriptor, -ELOOP for such a link, or another -errno.
 */
static inline long trusted_open(const char *path, unsigned int uid, unsigned int flags,
				unsigned int mode)
{
	struct open_how how = { .flags = flags, .mode = mode, .resolve = RESOLVE_NO_SYMLINKS };
	struct open_how start = { .flags = O_PATH | O_CLOEXEC, .resolve = RESOLVE_NO_MAGICLINKS };
	long dir, fd = trusted_call(__NR_openat2, AT_FDCWD, path, (long)&how, sizeof(how), 0);
	char prefix[PATH_MAX];

	if (fd != -ELOOP)
		return fd;
	path = trusted_prefix(path, uid, prefix);
	/* Even a trusted user's link must not lead to the descriptors of this process. */
	if (!*path) {
		how.resolve = start.resolve;
		return trusted_call(__NR_openat2, AT_FDCWD, prefix, (long)&how, sizeof(how), 0);
	}
	dir = trusted_call(__NR_openat2, AT_FDCWD, prefix, (long)&start, sizeof(start), 0);
	if (dir < 0)
		return dir;
	fd = trusted_call(__NR_openat2, dir, path, (long)&how, sizeof(how), 0);
	trusted_call(__NR_close, dir, 0, 0, 0, 0);
	return fd;
}

#endif /* COMMON_TRUSTED_PATH_H */
