/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps the inode numbers and change times that a job has seen in local_paths.
 *
 * Each node has its own copy of those trees, with other numbers. Programs remember a number and
 * compare it later: rsync for its source directories, fts(3) for "..", tar for hard links. So the
 * module records each such file that a job passes to stat(2), by its path, and the record migrates.
 * The destination matches an entry with its own copy when the job asks about that file again. It
 * needs no lookup in the freeze, and no answer from the job's home.
 */
#ifndef CTM_REMOTE_LOCALS_H
#define CTM_REMOTE_LOCALS_H

#include "process/registry.h"

/**
 * ctm_locals_configure() - implement CTM_HOMEFS_LOCAL_PATHS
 * @arg: as passed to the ioctl
 *
 * Context: may sleep.
 * Return: 0, -EINVAL, -EFAULT, -ENOMEM, or the error from probing stat(2).
 */
int ctm_locals_configure(struct ctm_homefs *arg);

/**
 * ctm_locals_translate() - get what a job has seen of a file
 * @p: the job
 * @number: the file's number on this node; replaced if the file is recorded
 * @changed_ns: its ctime; replaced if the file is recorded and has not changed since
 *
 * Context: does not sleep.
 * Return: true if the file is recorded.
 */
bool ctm_locals_translate(const struct ctm_process *p, struct ctm_file_number *number,
			  s64 *changed_ns);

/**
 * ctm_locals_mark() - tell the next dump that a file and the directories above it are in use
 * @p: the job, which is frozen
 * @path: an open file or a working directory
 * @buf: PATH_MAX bytes
 * @only_copies: leave out what the job has first seen on this node
 *
 * Such files keep their numbers even on a new home, whose disks have other device numbers. fts(3)
 * would otherwise stop at "..".
 *
 * Context: may sleep.
 */
void ctm_locals_mark(struct ctm_process *p, const struct path *path, char *buf, bool only_copies);

/**
 * ctm_locals_dump() - make the payloads of LOCALS records
 * @p: the job
 * @buf: space for one payload
 * @room: its size, at least CTM_LOCALS_ROOM
 * @put: called for each payload with @data and its length. Returns 0 or -errno.
 * @data: for @put
 *
 * Context: may sleep.
 * Return: 0, -EINTR, or the error of @put.
 */
int ctm_locals_dump(struct ctm_process *p, void *buf, u32 room, int (*put)(void *data, u32 len),
		    void *data);

/**
 * ctm_locals_begin() - empty the record of a job that is being restored
 * @p: the job
 *
 * Until ctm_locals_resume(), stat(2) adds nothing, and reports this node's numbers.
 *
 * Context: may sleep.
 * Return: 0, -ENOMEM or -EINTR.
 */
int ctm_locals_begin(struct ctm_process *p);

/**
 * ctm_locals_restore() - add the entries of a LOCALS record
 * @p: the job, after ctm_locals_begin()
 * @payload: untrusted input
 * @len: its size in bytes
 *
 * Context: may sleep.
 * Return: 0, -EBADMSG, -ENOMEM or -EINTR.
 */
int ctm_locals_restore(struct ctm_process *p, const void *payload, u32 len);

void ctm_locals_resume(struct ctm_process *p);
/* Free the entries of a job that has ended, whose exit record may stay for weeks. May sleep. */
void ctm_locals_end(struct ctm_process *p);
void ctm_locals_free(struct ctm_process *p);
void ctm_locals_exit(void);

#endif /* CTM_REMOTE_LOCALS_H */
