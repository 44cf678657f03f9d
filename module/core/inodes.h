/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps the inode numbers of a job's open files.
 *
 * After a reboot, or on another node, a temporary file is a copy with another number. Programs
 * take that for a replaced file: SQLite stops writing, "tail -F" starts again, and xz fails to
 * remove its input. A job therefore carries a table of the numbers that it knows.
 *
 * The table applies after that of devices.h, and is a permutation too.
 */
#ifndef CTM_CORE_INODES_H
#define CTM_CORE_INODES_H

#include "env.h"
#include <linux/continuum.h>

/* The most entries of an INODES record: the open files of a checkpoint, and the job's table. */
#define CTM_INODES_LISTED	(4 * CTM_INODES_MAX)

/**
 * ctm_inodes_vacant() - get a number that no file has
 * @known: the number of a file that the job has loaded, and that no longer exists
 *
 * dlopen(3) would take a new file with @known for the old one. With the result as its "now", an
 * entry gives such a file the result instead.
 *
 * Return: the number. It is outside CTM_VIEW_INO_TAG.
 */
static inline struct ctm_file_number ctm_inodes_vacant(struct ctm_file_number known)
{
	known.ino += 1ull << 39;
	return known;
}

/**
 * ctm_inodes_select() - make a table
 * @out: room for @count entries, or for CTM_INODES_MAX
 * @in: untrusted entries. One that shares either number with an earlier one is left out.
 * @count: of @in, at most CTM_INODES_LISTED
 *
 * Return: the number of entries in @out. Each changes a number.
 */
u32 ctm_inodes_select(struct ctm_inode *out, const struct ctm_inode *in, u32 count);

/**
 * ctm_inodes_translate() - get the number that a job sees
 * @table: from ctm_inodes_select()
 * @count: of its entries
 * @now: the number of a regular file
 *
 * Return: the number.
 */
struct ctm_file_number ctm_inodes_translate(const struct ctm_inode *table, u32 count,
					    struct ctm_file_number now);

/**
 * ctm_inodes_displaced() - make entries for the files whose numbers the copies have taken
 * @out: receives @count entries. With them, those files keep their numbers in a later table.
 * @table: from ctm_inodes_select()
 * @count: of its entries
 */
void ctm_inodes_displaced(struct ctm_inode *out, const struct ctm_inode *table, u32 count);

#endif /* CTM_CORE_INODES_H */
