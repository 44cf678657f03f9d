/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Temporary files that outlive an orderly reboot of their job's home.
 *
 * A boot empties /tmp and every tmpfs. If only one job uses such a file, a copy that is made while
 * the job cannot write is as good as the file (see core/inodes.h). A JVM has one in
 * /tmp/hsperfdata_USER. The file server gives the copy to the job's host, and continuumd stores it
 * with a parked job. Both act with the user's rights. module/dump/reboot.c tells "drain" the same.
 */
#ifndef COMMON_KEPT_FILE_H
#define COMMON_KEPT_FILE_H

#include <linux/continuum.h>
#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>
#include <time.h>

/**
 * struct kept_origin - what a copy cannot take over from its original
 * @ino: the inode number, or 0 if that is unknown
 * @changed_ns: the ctime
 */
struct kept_origin {
	uint64_t ino;
	int64_t changed_ns;
};

#define KEPT_PARENTS	8
#define KEPT_NAMES_MAX	(PATH_MAX - 24)		/* a path and its attributes, with a last NUL */

/**
 * struct kept_file - the copy of a file
 * @size: of this structure with its contents; the lower 32 bits of that
 * @lock: LOCK_SH or LOCK_EX if the restored file gets a flock(2) lock, else 0
 * @mode: its permissions, with the type unless it is a regular file
 * @gid: its group
 * @depth: how many of the directories above it belong to the user
 * @parents: their permissions, from the file upwards. Further ones get theirs from their own copies.
 * @size_high: the upper 32 bits of the size; 0 unless the copy is on disk
 * @times: of the last access and the last change
 * @path: its path, and then its extended attributes; see kept_attributes.h
 * @names: the part of @path that those normally use
 * @origin: in the rest of @path; meaningless if they need that too
 * @pages: likewise; how much room the file had, in units of 4 KiB. fallocate(2) reserves some.
 * @contents: its bytes, or the target of a symbolic link
 */
struct kept_file {
	uint32_t size, lock, mode, gid, depth;
	uint16_t parents[KEPT_PARENTS];
	uint32_t size_high;
	struct timespec times[2];
	union {
		char path[PATH_MAX];
		struct {
			char names[KEPT_NAMES_MAX];
			struct kept_origin origin;
			uint32_t pages;
		};
	};
	char contents[];
};

/* In @mode: @contents is the name of a copy on home's disk; see view/removed.c. */
#define KEPT_REMOVED	(1u << 31)
#define KEPT_SPARE	(1u << 30)	/* that copy is used only if the file is gone */
#define KEPT_LOST	(1u << 29)	/* only @path is set: the file could not be saved */
#define KEPT_OWN	(1u << 28)	/* the protected job has made or written it */
#define KEPT_LARGE	(1u << 27)	/* no contents: continuumd makes the file again */
#define KEPT_INODE	(1u << 26)	/* @contents is the inode number that @path had */
#define KEPT_LINKED	(1u << 25)	/* the file has more names */
#define KEPT_LINK	(1u << 24)	/* this is one of them, and @contents is the first */
#define KEPT_LASTING	(1u << 23)	/* with KEPT_LOST and @times: it stays on its node's disk */
#define KEPT_UNLISTED	(1u << 22)	/* with KEPT_LASTING: so do unknown files below @path */
#define KEPT_BARE	(1u << 21)	/* with KEPT_LASTING: a directory with no file below it */
#define KEPT_EARLIER	(1u << 20)	/* with KEPT_INODE: @contents has those of an earlier boot */
#define KEPT_NEEDED	(1u << 19)	/* with KEPT_LASTING: a temporary file whose copy has failed */
#define KEPT_REST	(1u << 18)	/* no job is known to need it */

#define KEPT_FILE_MAX	(sizeof(struct kept_file) + 4 * CTM_KEPT_BYTES)

/**
 * struct kept_identity - in a checkpoint, the contents of a directory or of a KEPT_LOST file
 * @ino: its inode number
 * @born_ns: its time of birth, or 0
 * @end: of a directory: the position behind its last entry
 * @entries: of a directory: their number
 */
struct kept_identity {
	uint64_t ino;
	int64_t born_ns;
	uint64_t end, entries;
};

/* Return the identity of the file at @path. What cannot be found out is 0. */
struct kept_identity kept_file_identify(const char *path);

/* Return only its @born_ns, which does not need a listing of a directory. */
int64_t kept_file_born(const char *path);

/*
 * tar(1) makes such a file for a symbolic link, and makes the link at the end if the file still has
 * its inode number. It can be copied without the permission to read it.
 */
bool kept_file_is_placeholder(mode_t mode, uint64_t size);

/* Until its access control list is back, a file's mode could admit users whom the list keeps out. */
mode_t kept_safe_mode(const char *path, const struct stat *st);

/* Is @fd /tmp, in it, or on a tmpfs? @path must be zeroed, and receives its path. */
bool kept_file_path(int fd, char path[PATH_MAX]);

/*
 * The link by which a file was opened may be gone. sem_open(3) and others make a file under one
 * name, and link it to another beside that. Put that one into @path, and clear what follows it.
 * @path must be absolute, and is spoilt if this returns false.
 */
bool kept_file_find_name(const struct stat *st, char path[PATH_MAX]);

/* The size of the file's contents. */
static inline uint64_t kept_file_length(const struct kept_file *copy)
{
	return ((uint64_t)copy->size_high << 32 | copy->size) - sizeof(*copy);
}

/* Fill in all of @copy but the contents. Return false if @fd is not a temporary file of ours. */
bool kept_file_describe(int fd, struct kept_file *copy);

/*
 * The same, but it may also be a symbolic link, a named pipe or a socket, or have several names.
 * With @anywhere, it may lie in any directory of root's.
 */
bool kept_file_describe_any(int fd, struct kept_file *copy, bool anywhere);

/* Like lstat(2), but a file whose owner a FUSE server may have forged belongs to no user. */
int kept_file_stat(const char *path, struct stat *st);

/* Is the public directory above @copy safe from other users, who could put a link in its place? */
bool kept_file_is_anchored(const struct kept_file *copy);

static inline void kept_file_set_length(struct kept_file *copy, uint64_t length)
{
	copy->size = (uint32_t)(sizeof(*copy) + length);
	copy->size_high = (uint32_t)((sizeof(*copy) + length) >> 32);
}

/* Return a copy of @fd, to be freed, or NULL if it is not a small temporary file of ours. */
struct kept_file *kept_file_save(int fd);

/* Make the file again from a copy of @size bytes. Return a descriptor for it, or -errno. */
int kept_file_restore(const struct kept_file *copy, size_t size);

/**
 * kept_file_find_copy() - describe the file that stands in for a saved one
 * @path: its path
 * @modified: the mtime of the original, by which the copy is recognized
 * @origin: that of the original
 * @out: receives an entry for module/core/inodes.h
 *
 * Return: false if @path is another file, or the original as it was.
 */
bool kept_file_find_copy(const char *path, struct timespec modified, struct kept_origin origin,
			 struct ctm_copy *out);

/* Supplies the contents of a copy. @read returns 0 once it has all of the next @length bytes. */
struct kept_source {
	int (*read)(struct kept_source *source, void *to, size_t length);
};

/* The same for a copy whose contents come from @from. */
int kept_file_extract(const struct kept_file *copy, struct kept_source *from);

#endif /* COMMON_KEPT_FILE_H */
