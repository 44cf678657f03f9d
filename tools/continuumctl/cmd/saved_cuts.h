/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The log of the bytes that restores have removed from files.
 *
 * Several jobs may append to one file. When a restore takes back the lines of one, those of the
 * others move down, and their journals and checkpoints have the old positions. This log converts
 * them. It only predicts where bytes are: the restore still compares them with the file.
 *
 * Each user has a log on each node. The functions use that of the effective uid, and need its lock.
 */
#ifndef CONTINUUMCTL_SAVED_CUTS_H
#define CONTINUUMCTL_SAVED_CUTS_H

#include <stdbool.h>
#include <stddef.h>

#include "lib/continuum.h"

#define SAVED_CUTS_MAX	8192	/* ranges of one cut */

/**
 * saved_cuts_lock() - open the log, and keep other restores away from a file
 * @ino: its inode number
 *
 * All calls together wait for about ten seconds at most. The lock lasts until
 * saved_cuts_unlock().
 *
 * Return: true if that has succeeded. Otherwise nothing is recorded or converted.
 */
bool saved_cuts_lock(uint64_t ino);
void saved_cuts_unlock(void);

/* Would saved_cuts_add() record @count ranges of the file @fd? */
bool saved_cuts_can_add(int fd, size_t count);

/**
 * saved_cuts_add() - record a cut durably, after it has been made
 * @fd: the file
 * @entry: the ranges that were removed, in the order of their positions
 * @count: their number
 * @moved: other bytes have followed them, and have moved down
 * @before_ns: the mtime of the file before the cut
 *
 * A full log starts again.
 */
void saved_cuts_add(int fd, struct ctm_append *const *entry, size_t count, bool moved,
		    int64_t before_ns);

/**
 * saved_cuts_follow() - give appends the positions that they have now
 * @fd: the file
 * @entry: its appends. One that a cut has removed gets the length 0.
 * @count: their number
 *
 * Return: true if bytes of the file have moved since one of them.
 */
bool saved_cuts_follow(int fd, struct ctm_append *const *entry, size_t count);

/* Return what the cuts have left of the first @size bytes that the file @fd had at the time @ns. */
uint64_t saved_cuts_size(int fd, uint64_t size, int64_t ns);

#endif /* CONTINUUMCTL_SAVED_CUTS_H */
