/* SPDX-License-Identifier: GPL-2.0 */
/* The file locks of a descriptor, as /proc/PID/fdinfo lists them. */
#ifndef COMMON_FDINFO_H
#define COMMON_FDINFO_H

#include <stdbool.h>
#include <stdio.h>
#include <sys/types.h>

#include "core/image.h"

/**
 * fdinfo_open() - start to list the locks of a descriptor
 * @proc: from open_private_proc(); not used for this process
 * @pid: a thread that has the descriptor, or 0 for this process
 * @fd: the descriptor
 *
 * The kernel makes the whole text at the first read, so later changes of the locks do not show.
 *
 * Return: the stream, or NULL.
 */
FILE *fdinfo_open(int proc, pid_t pid, int fd);

/* Read the next lock of @info, which may be NULL.  At the end, close @info and return false. */
bool fdinfo_next_lock(FILE *info, struct ctm_rec_lock *lock);

/* Return LOCK_EX or LOCK_SH if the open file has such a lock of flock(2), or else 0. */
int fdinfo_flock(int fd);

/* Return the position of the open file without a call of lseek(2), or -1. */
off_t fdinfo_position(int fd);

/* Return a bit for each kind of lock that the descriptor has: 1 << CTM_LOCK_POSIX, and so on. */
unsigned int fdinfo_lock_kinds(int proc, pid_t pid, int fd);

#endif /* COMMON_FDINFO_H */
