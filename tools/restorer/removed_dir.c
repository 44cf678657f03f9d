/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Restores directories that were removed: creates them, opens them and removes them again.
 *
 * Each gets its former name if that is free, because /proc shows it.
 */
#include "restore.h"
#include <asm/errno.h>

#define NAME_ROOM	256

/* Create the directory @name, or one with a random name, which is then stored in @name. */
static long dir_make(int parent, char *name)
{
	long ret = SYS(mkdirat, parent, name, 0700);
	__u64 nr = 0;

	if (ret != -EEXIST)
		return ret;
	SYS(getrandom, &nr, sizeof(nr), 0);
	text_format(name, NAME_ROOM, ".continuum.%llx", nr);
	return SYS(mkdirat, parent, name, 0700);
}

/* Open a new directory for the first component of @rest in @parent, and store its @name. */
static long level_make(int parent, const char **rest, char *name)
{
	unsigned int n = 0;
	long fd;

	for (; **rest && **rest != '/' && n < NAME_ROOM - 1; ++*rest)
		name[n++] = **rest;
	name[n] = 0;
	fd = dir_make(parent, name);
	if (fd)
		return fd;
	fd = SYS(openat, parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
	if (fd < 0)
		SYS(unlinkat, parent, name, AT_REMOVEDIR);
	return fd;
}

/* Return a descriptor of the removed directory @rest below @parent, or -errno. */
static long levels_make(int parent, const char *rest, __u32 mode, unsigned int oflags)
{
	char name[NAME_ROOM];
	long dir = level_make(parent, &rest, name), fd, ret;
	struct stat st;

	if (dir < 0)
		return dir;
	fd = *rest ? levels_make(dir, rest + 1, mode, oflags) :
		     SYS(openat, dir, ".", oflags | O_DIRECTORY | O_CLOEXEC);
	ret = SYS(unlinkat, parent, name, AT_REMOVEDIR);
	/* The owner of @parent may have swapped another directory in. */
	if (!*rest && !SYS(fstat, dir, &st) && !st.st_nlink)
		SYS(fchmod, dir, mode & 07777);
	SYS(close, dir);
	return ret ?: fd;
}

int removed_dir_open(struct restore *r, const char *path, __u32 removed, __u32 mode,
		     unsigned int oflags)
{
	size_t end = strlen(path);
	long parent, fd, mask;
	char *above;

	if (removed > CTM_REMOVED_MAX)
		restore_fail(r, EBADMSG, "removed directory %s", path);
	for (; removed && end; removed--)
		while (--end && path[end] != '/')
			;
	above = restore_alloc(r, end + 2);
	memcpy(above, path, end + 1);
	parent = restore_must(r, path_open(r, above, O_PATH | O_DIRECTORY | O_CLOEXEC),
			      "directory %s", above);
	mask = SYS(umask, 0);
	fd = levels_make(parent, path + end + 1, mode, oflags & O_PATH);
	SYS(umask, mask);
	SYS(close, parent);
	return restore_must(r, fd, "removed directory %s", path);
}
