/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The temporary files that a job may have closed, and that a boot of its home would remove.
 *
 * Nothing records which of them are the job's. These count: files and empty directories of its user
 * that were changed or read since it started, in /tmp or on a tmpfs that everyone can write. They
 * count only if the job has used its home's disk at all. So does everything of that user below a
 * directory there in which a job was started. continuumd saves them when it stops.
 */
#ifndef COMMON_TEMPORARY_H
#define COMMON_TEMPORARY_H

#include <linux/continuum.h>
#include <stdbool.h>

/*
 * Each job that has started since the boot has a symbolic link here, named by its GPID. The text of
 * the link is the device and inode number of the directory in which the job was started.
 */
#define STARTED_DIR	"/run/continuum/started"

/**
 * temporary_each() - find these files
 * @job: a job of this home, from CTM_HOME_DESCRIBE
 * @each: is called for each; @savable says whether it is within the limits of kept_file.h
 * @data: passed to @each
 */
void temporary_each(const struct ctm_entry *job,
		    void (*each)(const char *path, bool savable, void *data), void *data);

#endif /* COMMON_TEMPORARY_H */
