/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tells the user of "batch" which temporary files a resumed job no longer finds.
 *
 * A checkpoint has only the open ones. A user cannot ask the module which others are the job's, so
 * the list has all files of the user that have changed since the job's first start.
 */
#ifndef CONTINUUMCTL_BATCH_TEMPORARY_H
#define CONTINUUMCTL_BATCH_TEMPORARY_H

#include <time.h>

#define BATCH_TEMPORARY	"temporary"	/* in the state directory: paths, each with its NUL */

/* After a checkpoint: list the files that have changed @since. */
void batch_temporary_list(int directory, time_t since);

/* Before the restore: find those that are gone. */
void batch_temporary_check(int directory);

/* After the restore: name those that it has not made again. */
void batch_temporary_tell(void);

#endif /* CONTINUUMCTL_BATCH_TEMPORARY_H */
