/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The restore command, for use by the batch command and by continuum-protect.
 */
#ifndef CONTINUUMCTL_RESTORE_H
#define CONTINUUMCTL_RESTORE_H

#include "common/deputy.h"
#include "common/temporary_store.h"
#include "saved_files.h"

/* A file with this after the path of a batch job's journal says that some of its appends have stayed. */
#define RESTORE_REPEATS	".repeated"

/**
 * restore_batch_job() - restore a process and act as its deputy
 * @path: the checkpoint; the caller has made sure that nobody else runs its process
 * @journal: the copy of its journal
 * @output: what becomes of later output
 * @force: as the option of restore
 * @started: called when the process runs, before deputy_run()
 * @is_state: tells the caller's own files, whose changes are not taken back
 *
 * Return: the exit status of the process, or RUN_FAILED.
 */
int restore_batch_job(const char *path, const char *journal, enum later_output output, bool force,
		      void (*started)(struct deputy *deputy), bool (*is_state)(const char *path));

/* Return a regular file that home holds, or -errno; see CTM_PROTECT_STREAM. @use gets its flags. */
typedef int take_file_fn(uint64_t handle, uint64_t ino, uint32_t *use);

/**
 * restore_protected_job() - restart a process whose host is lost; see CTM_RESTORE_RESTART
 * @path: the checkpoint
 * @journal: a copy from journal_copy_update(), or NULL
 * @revived: from temporary_revive()
 * @streams: the standard streams that the checkpoint lacks, or -1
 * @take_file: for the other open files that the process shares
 * @is_outdated: there are later checkpoints, which are damaged
 * @suspended: as the option of restore
 *
 * Return: 0, or -errno after printing an error.
 */
int restore_protected_job(const char *path, const char *journal, const struct revived *revived,
			  const int streams[CTM_STREAMS], take_file_fn *take_file, bool is_outdated,
			  bool suspended);

#endif /* CONTINUUMCTL_RESTORE_H */
