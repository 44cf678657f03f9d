/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps the inode numbers and change times that a job knows.
 *
 * After a reboot, or on another node, a temporary file is a copy with another number and ctime.
 * Programs take that for a replaced file: SQLite stops writing, "tail -F" starts again, git finds
 * changes, and find(1) cannot leave a directory. A job therefore carries a table of what it knows.
 *
 * A restore may lack the old contents of a large file that the job is about to overwrite unread.
 * The table then has the old size too.
 *
 * The table applies after that of devices.h, and is a permutation too.
 */
#ifndef CTM_CORE_INODES_H
#define CTM_CORE_INODES_H

#include "env.h"
#include <linux/continuum.h>

/* The most entries of an INODES record: the open files of a checkpoint, and the job's table. */
#define CTM_INODES_LISTED	(4 * CTM_INODES_MAX)
/* The most entries of an image: those, the job's whole table, and the copies of the restore. */
#define CTM_COPIES_LISTED	(CTM_INODES_LISTED + 2 * CTM_COPIES_MAX)

/**
 * struct ctm_inodes - a table
 * @count: of its entries, at most CTM_COPIES_MAX
 * @entry: no two agree in either number. The first are the most recent.
 * @by_now: the present numbers in @entry, sorted
 * @by_known: the known numbers in @entry, sorted
 * @vacated: for each of @by_known, the number that a file gets which has that one now
 */
struct ctm_inodes {
	u32 count;
	struct ctm_copy *entry;
	const struct ctm_file_number **by_now, **by_known, **vacated;
};

/* Return the bytes that ctm_inodes_merge() needs for @old and a list of @count entries. */
static inline size_t ctm_inodes_size(const struct ctm_inodes *old, u32 count)
{
	return (count + (old ? 2ul * old->count : 0)) *
	       (sizeof(struct ctm_copy) + 3 * sizeof(void *));
}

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
 * ctm_inodes_merge() - make a table
 * @t: the result
 * @memory: ctm_inodes_size() bytes, which then belong to @t
 * @old: the job's table so far; or NULL to make that from the entries of kind CTM_COPY_EARLIER
 * @list: untrusted entries. One that shares either number with an earlier one is left out.
 * @count: of @list, at most CTM_COPIES_LISTED
 *
 * With @old, the other entries of @list take precedence over it. This takes O(n log n) steps.
 */
void ctm_inodes_merge(struct ctm_inodes *t, void *memory, const struct ctm_inodes *old,
		      const struct ctm_copy *list, u32 count);

/**
 * ctm_inodes_translate() - get what a job sees of a file
 * @t: from ctm_inodes_merge()
 * @now: the file's number
 * @changed_ns: its ctime. That is replaced if the file is a copy which has not changed since.
 * @size: its size, likewise
 *
 * Return: the number.
 */
struct ctm_file_number ctm_inodes_translate(const struct ctm_inodes *t, struct ctm_file_number now,
					    s64 *changed_ns, s64 *size);

#endif /* CTM_CORE_INODES_H */
