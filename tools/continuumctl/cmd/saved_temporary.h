/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The temporary files in a checkpoint: those that the process has made or written in /tmp and on
 * each tmpfs (common/temporary.h). A reboot removes them, and another node lacks them.
 *
 * They are copied while the process is suspended. A restore first lets the journal take back later
 * changes, which keeps inode numbers and the work of other programs. It then makes what is missing.
 */
#ifndef CONTINUUMCTL_SAVED_TEMPORARY_H
#define CONTINUUMCTL_SAVED_TEMPORARY_H

#include "saved_files.h"

/**
 * saved_temporary_write() - copy the files, for the annex of a checkpoint
 * @fd: an empty file. The copies take at most half of the free space there.
 * @table: of the process, from homefs_table()
 * @c: its dump
 *
 * A file that cannot be saved gets a warning, and its name is recorded.
 *
 * Return: 0 or -errno.
 */
int saved_temporary_write(int fd, int table, const struct ctm_checkpoint *c);

/* Begin a restore. @reader must last. Return 0, or -errno with a message in @reader. */
int saved_temporary_list(struct image_reader *reader);

/* Is @path one of the saved files, or below one? */
bool saved_temporary_covers(const char *path);

/* The journal cannot put @path back. Return true if its saved copy will take its place. */
bool saved_temporary_replace(const char *path);

enum saved_temporary_mode {
	TEMPORARY_OFFER,	/* make the missing files; only warn if one was not saved */
	TEMPORARY_COMPLETE,	/* refuse in that case */
	TEMPORARY_REPLACE,	/* also rename those that differ, to make room for the saved ones */
};

/* Return 1 if files were made, 0 if none were, or -errno after printing an error. */
int saved_temporary_revive(const struct saved_files *s, enum saved_temporary_mode mode);

/* End the restore. Unless @gpid is 0, the next checkpoint of that process has the files too. */
void saved_temporary_end(uint64_t gpid);

#endif /* CONTINUUMCTL_SAVED_TEMPORARY_H */
