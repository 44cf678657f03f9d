/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The file systems on which a parked job works.
 *
 * A checkpoint has only the path of a working directory. If the boot has not mounted the file
 * system, that path may lead to the bare mount point, where the job would find none of its files.
 */
#ifndef CONTINUUMD_PARKED_MOUNTS_H
#define CONTINUUMD_PARKED_MOUNTS_H

#include <limits.h>
#include <stdbool.h>

/* Write the mount points of the members of the job with the process @leader to @list. */
bool parked_mounts_save(unsigned int leader, const char *list);

/* Is one of the mount points in @list bare? It is then in @missing. */
bool parked_mounts_lack_one(const char *list, char missing[PATH_MAX]);

#endif /* CONTINUUMD_PARKED_MOUNTS_H */
