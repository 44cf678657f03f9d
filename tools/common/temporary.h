/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The temporary files that a job may have closed, and that a boot of its home would remove.
 *
 * The module records those that the job has made or written, its own files. If one of these is
 * lost, the job must not end as if all were well.
 *
 * Nothing records which other files the job needs, so continuumd saves more when it stops: the
 * files and empty directories of the job's user that were changed or read since it started, in /tmp
 * or on a tmpfs that everyone can write. They count only if the job has used its home's disk at
 * all. So does everything of that user in a tree there that has such a file, or below a directory
 * in which a job was started. The user's other trees get the room that is left, each as a whole. For
 * those that are lost all the same, see vanished.h.
 */
#ifndef COMMON_TEMPORARY_H
#define COMMON_TEMPORARY_H

#include <limits.h>
#include <linux/continuum.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/stat.h>

/*
 * Each job that has started since the boot has a symbolic link here, named by its GPID. The text of
 * the link is the device and inode number of the directory in which the job was started, and the
 * seconds of CLOCK_MONOTONIC then. Those are 0 for a restored job, whose files may be of any age.
 */
#define STARTED_DIR	"/run/continuum/started"

#define TEMPORARY_SLACK_S	2	/* the job runs before its mark is made */

/* Return the time from which files in /tmp may be those of @job. That is early by the slack. */
time_t temporary_start_of(const struct ctm_entry *job);

/*
 * The stores were read in this boot, between the times of access and of change of each of these
 * files. Users' programs can run between the first time and the second.
 */
#define RESTORED_MARK	"/run/continuum/temporary.restored"
#define RESTORED_AGAIN	RESTORED_MARK ".again"

/*
 * Each user has a struct temporary_copies here for each of the last boots, the latest first. A job
 * on another node may not have heard of some. Only root may read them.
 */
#define COPIES_DIR	"/run/continuum/copies"
#define COPIES_BOOTS	8

/**
 * struct temporary_copies - the files of one user that were made again in this boot
 * @boot: a boot in which the originals were saved, or 0
 * @count: of @entry
 * @entry: for the jobs that have lived then; see module/core/inodes.h
 */
struct temporary_copies {
	uint64_t boot, count;
	struct ctm_copy entry[CTM_COPIES_MAX];
};

#define COPIES_SIZE	(COPIES_BOOTS * sizeof(struct temporary_copies))

/* Return the lists of @uid as a private mapping of COPIES_SIZE bytes, or NULL. */
struct temporary_copies *temporary_copies_map(uid_t uid);

/* Return the one of @lists that is for @boot, or NULL. @lists may be NULL. */
const struct temporary_copies *temporary_copies_of(const struct temporary_copies *lists,
						   uint64_t boot);

#define TEMPORARY_FILES_MAX	16384	/* of one user, in a reboot */
#define TEMPORARY_OWN_MAX	32768	/* of one job, with all their directories */

/**
 * struct temporary_limits - how much may be saved
 * @files: the number of files and empty directories
 * @bytes: their total size, with a struct kept_file for each
 * @file_bytes: the size of one file
 * @rest_bytes: of those, for the trees that the job has not used so far
 * @unsure: include the files whose time of access would not show that the job has read them
 * @own_first: if not NULL, the job's table; its own files then get their room before the others
 */
struct temporary_limits {
	unsigned int files;
	uint64_t bytes, file_bytes, rest_bytes;
	bool unsure;
	const int *own_first;
};

/**
 * temporary_share() - get the limits of one user for a reboot
 * @users: how many users have jobs whose home this node is
 * @taken: the free bytes that checkpoints will have taken by then
 *
 * Return: limits that leave a part of the free space in STATE_DIR, and divide the rest equally.
 */
struct temporary_limits temporary_share(unsigned int users, uint64_t taken);

enum temporary_fate {
	TEMPORARY_LOST,		/* it is beyond the limits, or those of kept_file.h */
	TEMPORARY_SAVED,
	TEMPORARY_REST,		/* it is saved, although the job has not used it */
};

/**
 * temporary_each() - find the files to save
 * @job: a job of this home, from CTM_HOME_DESCRIBE
 * @limits: for all of them together
 * @each: is called for each
 * @data: passed to @each
 */
void temporary_each(const struct ctm_entry *job, const struct temporary_limits *limits,
		    void (*each)(const char *path, enum temporary_fate fate, void *data), void *data);

/* A TEMPORARY_REST file was made again, @depth directories deep in its tree. That is no use of it. */
void temporary_note_rest(const char *path, unsigned int depth);

/*
 * A nest is a directory of root in /tmp in which users have their own entries, such as /tmp/user.
 * Those are saved like the entries of /tmp itself, and vanished_make_nests() makes it again.
 */
bool temporary_is_nest(const struct stat *st);

/**
 * temporary_each_input() - find the entries of /tmp and of each public tmpfs that a job may read
 * @enters: tells whether the trees of a user are searched too, for their files
 * @each: is called for each, and for a directory after its entries. @depth is 0 for a top entry.
 *        @has_data is false for an empty file, and for a tree that has only those.
 * @data: passed to both
 *
 * Return: false if the trees have too many entries, so that some were left out.
 */
bool temporary_each_input(bool (*enters)(uid_t uid, void *data),
			  void (*each)(const char *path, const struct stat *st, unsigned int depth,
				       bool has_data, void *data), void *data);

/**
 * temporary_each_own() - find a job's own files and directories, in /tmp and on each tmpfs
 * @job: a job of this home, from CTM_HOME_DESCRIBE
 * @table: its table, from homefs_table()
 * @each: is called for each, and returns false to end the search
 * @data: passed to @each
 *
 * If the job has had too many, all of its user's files count that were used since it started.
 */
void temporary_each_own(const struct ctm_entry *job, int table,
			bool (*each)(const char *path, const struct stat *st, void *data),
			void *data);

/**
 * temporary_each_recorded() - like temporary_each_own(), but also find those of a restored job
 * @job: only its user and its family count
 * @table: its table
 * @each: as there
 * @data: as there
 * @unlisted: receives a directory that cannot be searched, if some files are not found; or ""
 *
 * This also searches /var/tmp and the caller's $TMPDIR, which another node would lack.
 */
void temporary_each_recorded(const struct ctm_entry *job, int table,
			     bool (*each)(const char *path, const struct stat *st, void *data),
			     void *data, char unlisted[PATH_MAX]);

/* Does @path lie in /tmp, /dev/shm, /var/tmp or $TMPDIR? */
bool temporary_is_scratch(const char *path);

/*
 * A job's other files on this node's disks are lasting. Find some in each of their directories. If
 * there are too many, @each also gets a directory above the others, with NULL as its @st.
 * @each_bare gets all of its directories that have no file below them, parents first.
 */
void temporary_sample_lasting(int table,
			      bool (*each)(const char *path, const struct stat *st, void *data),
			      bool (*each_bare)(const char *path, const struct stat *st, void *data),
			      void *data);
bool temporary_has_lasting(int table);
void temporary_note_lasting(int table, int fd);

/* May the job with this table have own files? */
bool temporary_has_own(int table);

/* Is @fd one of them, or might it be? */
bool temporary_is_own(int table, int fd);

/* Is @fd known to be one of them? */
bool temporary_is_surely_own(int table, int fd);

/* Make @fd one of them, or forget it if it has been removed. */
void temporary_note_own(int table, int fd);

/* The job has looked up @fd, a temporary file or directory. */
void temporary_note_used(int table, int fd);

/* May it have used one of its user's that is not its own, since the boot? */
bool temporary_is_sharing(int table);

/* Was the file at @path made while continuumd read the stores? */
bool temporary_was_restored(const char *path);

/* Did all own files of this family come back after the last boot? */
bool temporary_are_back(__u64 family);

/* Has a shutdown removed one of them although the kernel has stayed up, as in a soft reboot? */
bool temporary_are_gone(__u64 family);

/* Record the first if @back is set, and else the second. */
void temporary_note_fate(__u64 family, bool back);

#endif /* COMMON_TEMPORARY_H */
