/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Copies a job's own temporary files for the annex of a checkpoint (lib/imagefile.h).
 *
 * The annex has a struct kept_file for each, and a directory precedes its files. A directory, and a
 * file that cannot be saved (KEPT_LOST), has a struct kept_identity as its contents. A file without
 * KEPT_OWN may be another program's: the job has had more files than the module records.
 */
#ifndef COMMON_TEMPORARY_ANNEX_H
#define COMMON_TEMPORARY_ANNEX_H

#include <limits.h>
#include <stdint.h>

/* Return 1 if a job of this home has temporary files, 0 if it has none, or -errno. */
int temporary_annex_is_needed(uint64_t gpid);

/* Return how many bytes the annex may take in the file @fd: half of the free space. */
uint64_t temporary_annex_room(int fd);

/**
 * temporary_annex_write() - copy the files, with the rights of the job's user
 * @gpid: a job of this home, which does not run meanwhile
 * @fd: an empty file
 * @room: in bytes. A file that does not fit gets only its name recorded.
 * @lost: receives the path of such a file, or ""
 *
 * Return: 0 or -errno.
 */
int temporary_annex_write(uint64_t gpid, int fd, uint64_t room, char lost[PATH_MAX]);

#endif /* COMMON_TEMPORARY_ANNEX_H */
