/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Whole reads and writes, and directories that users cannot lock.
 */
#ifndef COMMON_IO_H
#define COMMON_IO_H

#include <limits.h>
#include <mntent.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/types.h>

static inline int64_t timespec_ns(struct timespec t)
{
	return t.tv_sec * 1000000000 + t.tv_nsec;
}

static inline int64_t statx_ns(struct statx_timestamp t)
{
	return t.tv_sec * 1000000000 + t.tv_nsec;
}

/**
 * read_full() - read until the buffer is full or the file ends
 * @fd: the descriptor
 * @to: the buffer
 * @length: number of bytes
 *
 * Return: the number of bytes read, or -errno.
 */
ssize_t read_full(int fd, void *to, size_t length);

/**
 * write_full() - write a whole buffer, retrying after interruptions
 * @fd: the descriptor
 * @from: the buffer
 * @length: number of bytes
 *
 * Return: 0 or -errno.
 */
int write_full(int fd, const void *from, size_t length);

/* Copy exactly @length bytes between two descriptors. Return 0 or -errno. */
int copy_full(int to, int from, uint64_t length);

/* As write_full() and copy_full(), at the end of a regular file. Blocks of zeros become holes. */
int write_sparse(int fd, const void *from, size_t length);
int copy_sparse(int to, int from, uint64_t length);

/**
 * make_directory() - make a directory that users cannot list, unless it exists
 * @path: the directory
 *
 * mkdir(2) takes the lock of the parent even if @path exists, and a user can keep that locked.
 *
 * Return: 0 or -errno.
 */
int make_directory(const char *path);

/* The same, but also take the right to list it away if it exists. */
int make_unlisted(const char *path);

/* Write the names in a directory to the disk. Return 0 or -errno. */
int sync_directory(const char *path);

/* Does this errno value say nothing about a file, because its storage or a resource has failed? */
bool is_fault(int error);

/* Check whether @fd is open for the file that @st describes. */
bool is_open_as(int fd, const struct stat *st);

/* Does the file belong to another user? Root is none: some file servers show all files as root's. */
bool is_foreign(const struct stat *st);

bool is_pipe_or_socket(int fd);

/* Open the file of a descriptor anew. Return a descriptor or -errno. */
int reopen_path(int path_fd, int flags);

/**
 * reopen_as_owner() - open a regular file, even if its owner has to change the mode briefly for that
 * @path_fd: a descriptor for the file, which may have O_PATH
 * @flags: for open(2)
 *
 * cp(1) and git(1) write to files that they have created without write permission.
 *
 * Return: a descriptor or -errno.
 */
int reopen_as_owner(int path_fd, int flags);

/* setfsuid(2) fails silently without memory. This exits instead of going on with root's rights. */
void return_to_fsuid(uid_t uid);

/* Take @uid for good, without capabilities, and untraceable even with fs.suid_dumpable=1. */
int drop_to_uid(uid_t uid);

/* Is @path the directory @top, or below it? Neither may end with a slash. */
bool path_is_within(const char *path, const char *top);

struct mount_line {
	struct mntent entry;
	char text[3 * PATH_MAX];
};

/*
 * Like getmntent_r(3), but this skips a line that is too long. A user can choose the source and the
 * path of a FUSE mount so that the start of its line passes for another mount.
 */
struct mntent *next_mount(FILE *table, struct mount_line *line);

/* Decode a path of /proc/self/mountinfo, which has some characters in octal. */
void unescape_mount(char *text);

/* Return a number, not 0, that identifies this boot of the machine. */
uint64_t read_boot_id(void);

/* Return the time on CLOCK_MONOTONIC. */
int64_t monotonic_ms(void);

/* Return the time since 1970. */
int64_t realtime_ns(void);

/* Return when this node was booted, in nanoseconds since 1970. */
int64_t boot_time_ns(void);

/* Return the root of a new mount that has no path, or -1. Needs root. */
int mount_privately(const char *type);

/* Open a /proc whose directories no user can lock, or else the mounted one. Return -1 on failure. */
int open_private_proc(void);

/* Find the line of /proc/@pid/@file that starts with @key, and return the rest in @value. */
bool read_proc(unsigned int pid, const char *file, const char *key, char value[PATH_MAX]);

/* Open the list of the processes in the cgroup of @pid. Return NULL and set errno on failure. */
FILE *open_members(unsigned int pid);

/* Return the signals that are pending for the process @pid as a whole; bit 0 is signal 1. */
uint64_t pending_signals(pid_t pid);

#endif /* COMMON_IO_H */
