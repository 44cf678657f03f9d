/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Copies of the files that temporary.h finds. A store is a file with a struct kept_file for each.
 *
 * continuumd writes a store for each user when it stops. A crash leaves no time for that. So each
 * checkpoint of a protected job also writes a store, as it syncs the home's disks. The restart then
 * finds these files as it finds those on a disk: as they were at the checkpoint, or a moment later.
 * The journal takes back that moment. It knows files by inode number, so the store has those.
 */
#ifndef COMMON_TEMPORARY_STORE_H
#define COMMON_TEMPORARY_STORE_H

#include <limits.h>
#include <sys/types.h>

#include "temporary.h"

#define PROTECTED_FILES	256

/**
 * struct revived - the files that were made again from the store of a protected job
 * @came_back: none was, because an orderly reboot has brought the job's files back
 * @copy_count: of @copy
 * @copy: what the job must see of them and of their directories
 * @count: their number
 * @file: their paths, with their inode numbers in the store and now
 */
struct revived {
	bool came_back;
	size_t copy_count;
	struct ctm_copy copy[4 * PROTECTED_FILES];
	size_t count;
	struct revived_file {
		uint64_t before, now;
		char path[PATH_MAX];
	} file[PROTECTED_FILES];
};

/**
 * struct copier - a child that works on temporary files
 * @uid: its effective user
 * @gid: its effective group
 * @group_count: the length of @groups
 * @groups: its supplementary groups
 * @store: the file that it reads or writes
 * @table: a job's table from homefs_table(), or -1. The child has no other descriptor above 2,
 *	except for more tables in temporary_protect().
 * @waiting: if not NULL, the parent calls it every second
 * @seconds: if not 0, the child is killed after this time, but any use of the CPU is progress
 */
struct copier {
	uid_t uid;
	gid_t gid;
	size_t group_count;
	const gid_t *groups;
	int store, table;
	void (*waiting)(void);
	unsigned int seconds;
};

/**
 * temporary_as_user() - call a function in a child that has a user's effective ids
 * @copier: describes the child
 * @work: returns 0 or -errno
 * @data: passed to @work
 *
 * The real user stays root. So the user can neither stop nor trace the child, and the user's
 * private FUSE mounts turn it away.
 *
 * Context: needs root.
 * Return: the result of @work, -ETIMEDOUT if the position in the store has hardly moved for 20 s,
 * or another -errno.
 */
int temporary_as_user(const struct copier *copier, int (*work)(void *data), void *data);

/**
 * temporary_write() - append a job's temporary files to a store
 * @job: from CTM_HOME_DESCRIBE
 * @fd: the store
 * @table: the job's table if it may be using the files, whose permissions must then not change;
 *	otherwise -1
 * @limits: how much may be written
 * @lost: receives the path of a file that could not be saved, or "". With @limits->own_first, only
 *	the job's own files count, and those in its own directories.
 *
 * Context: needs the effective ids of the job's user.
 * Return: 0, or -errno if the store cannot be written.
 */
int temporary_write(const struct ctm_entry *job, int fd, int table,
		    const struct temporary_limits *limits, char lost[PATH_MAX]);

/* Open a file for its copy, without recalling a job that has it mapped. Return -1 on failure. */
int temporary_open(const char *path, int table);

/**
 * temporary_read() - make the files of a store again, unless they exist
 * @fd: the store
 * @at: offset of its first file
 * @table: that of the job whose own files they become again, or -1
 * @is_wanted: can exclude a file; @saved is false if the store has only its name. May be NULL.
 * @revived: if not NULL, receives the files that have other inode numbers now
 * @lost: receives the path of a file that is still missing, or ""
 *
 * Context: needs the effective ids of the files' user.
 * Return: 0, or -errno if the store cannot be read or there is no room for a file.
 */
int temporary_read(int fd, off_t at, int table, bool (*is_wanted)(const char *path, bool saved),
		   struct revived *revived, char lost[PATH_MAX]);

/**
 * temporary_find_copies() - describe the files that temporary_read() has made
 * @fd: the store
 * @at: offset of its first file
 * @out: receives entries for module/core/inodes.h
 * @room: of @out
 *
 * Context: needs the effective ids of the files' user.
 * Return: the number of entries.
 */
size_t temporary_find_copies(int fd, off_t at, struct ctm_copy *out, size_t room);

/**
 * temporary_write_earlier() - append the numbers that the files of a store had in earlier boots
 * @fd: the store, which is open for reading too
 * @at: offset of its first file
 * @lists: from temporary_copies_map(). Their order changes.
 *
 * Context: needs the effective ids of the files' user.
 * Return: 0 or -errno.
 */
int temporary_write_earlier(int fd, off_t at, struct temporary_copies *lists);

/* Like temporary_find_copies(), for those boots. Fill in up to COPIES_BOOTS - 1 of @lists. */
void temporary_find_earlier(int fd, off_t at, struct temporary_copies *lists);

/**
 * temporary_protect() - bring the store of a protected job up to date
 * @gpid: a job of this home
 * @lost: as for temporary_write(), but only the part of the path that every user can see
 *
 * Context: needs root.
 * Return: 0 or -errno. After an error, the job keeps its earlier store.
 */
int temporary_protect(__u64 gpid, char lost[PATH_MAX]);

/**
 * temporary_revive() - make the files of a protected job again, if this node has rebooted since
 * @job: its entry
 * @is_wanted: as for temporary_read()
 * @revived: likewise
 * @lost: as for temporary_read(), but only the part of the path that every user can see
 *
 * Context: needs root.
 * Return: 0 or -errno.
 */
int temporary_revive(const struct ctm_entry *job, bool (*is_wanted)(const char *path, bool saved),
		     struct revived *revived, char lost[PATH_MAX]);

/* Return the path beside the store at which the job's journal of changes outlives a crash. */
char *temporary_journal(__u64 gpid, char path[80]);

/* Remove the store of a protected job that has ended, and the copy of its journal. */
void temporary_forget(__u64 gpid);

#endif /* COMMON_TEMPORARY_STORE_H */
