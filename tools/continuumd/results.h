/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps the exit status 0 of a detached job out of the database until its results are on disk.
 *
 * The database is written at once, but the job's files and its log may still be in the page cache.
 * A crash would leave a record of success without the results. So the database first gets the exit
 * as CTM_END_INCOMPLETE, and the true one after a child has synced the disks. The module has the
 * true one all along, so "wait" is not delayed. If a disk reports an error, the database keeps
 * CTM_END_INCOMPLETE.
 *
 * The same holds for the children of a distributed fork. Their parent may have had the status
 * already, so database_read() reports the loss in the entry of the family's first process.
 *
 * A running job with CTM_ENTRY_UNSYNCED gets CTM_ADOPT_FILE_LOSS in the same way. Its host would
 * notice a crash, but not after the job has left it, or after this node has begun to stop.
 */
#ifndef CONTINUUMD_RESULTS_H
#define CONTINUUMD_RESULTS_H

#include <linux/continuum.h>
#include <stdbool.h>
#include <sys/types.h>

/**
 * results_put_entry() - put a changed entry into the database's transaction
 * @entry: the entry
 * @error: if not 0, the transaction has failed, and the entry is only noted
 *
 * Return: @error, or else as database_put_entry().
 */
int results_put_entry(const struct ctm_entry *entry, int error);

/* The module has stayed loaded. If the saved @entry is incomplete, its status 0 must not win. */
void results_keep_doubt(const struct ctm_entry *entry);

/* Are there exits whose results have reached the disk? */
bool results_are_due(void);

/* Put those into the transaction, unless it has had an @error.  Returns the first error. */
int results_put_due(int error);

/* Start a sync if one is needed, and none has begun in the last second. */
void results_sync(void);

/* Return true if the child @pid has completed that sync. */
bool results_reaped(pid_t pid, int status);

/* Sync now, and wait for it, if any exit needs that.  For the stop. */
void results_finish(void);

#endif /* CONTINUUMD_RESULTS_H */
