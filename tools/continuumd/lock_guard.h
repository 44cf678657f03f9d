/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Holds the file locks of a job that is saved to disk, so that no other program gets them.
 *
 * Each job with locks has a guard process, and a list of the locks on disk.  The guard outlives
 * continuumd.  After a boot, a new guard takes the locks on the list before other programs start.
 */
#ifndef CONTINUUMD_LOCK_GUARD_H
#define CONTINUUMD_LOCK_GUARD_H

#include <stdbool.h>
#include <stdint.h>

#include "database.h"

#define LOCK_GUARD_WHY_MAX	512

/**
 * lock_guard_start() - take over the locks of a suspended job, if it has any
 * @list: path of the list to write.  The caller syncs its directory.
 * @owner: the job and its user
 *
 * If a lock cannot be taken over, the list records that, and lock_guard_check() fails later.
 *
 * Return: false if the job has no locks.
 */
bool lock_guard_start(const char *list, const struct owner *owner);

/**
 * lock_guard_resume() - start a guard for a list, unless it has one
 * @list: path of the list
 * @prepare: if not NULL, is called before a guard starts, to make the locked files again
 */
void lock_guard_resume(const char *list, bool (*prepare)(const struct owner *owner));

/**
 * lock_guard_check() - take the locks that are still missing, and check that all are held
 * @list: path of the list
 * @until: the deadline, by monotonic_ms()
 * @why: receives the cause of a failure
 *
 * Return: the guard's pid, or 0 if there is no list.  -EBUSY if another program may have had one
 * of the locks, -EINPROGRESS if a file server is not mounted, or -EAGAIN if a later call can succeed.
 */
int lock_guard_check(const char *list, int64_t until, char why[LOCK_GUARD_WHY_MAX]);

/* Remove @list, and release the locks that its guard still holds. */
void lock_guard_end(const char *list);

#endif /* CONTINUUMD_LOCK_GUARD_H */
