/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The restore command, for use by the batch command.
 */
#ifndef CONTINUUMCTL_RESTORE_H
#define CONTINUUMCTL_RESTORE_H

#include "common/deputy.h"
#include "saved_files.h"

/**
 * restore_batch_job() - restore a process and act as its deputy
 * @path: the checkpoint; the caller has made sure that nobody else runs its process
 * @output: what becomes of later output
 * @started: called when the process runs, before deputy_run()
 *
 * Return: the exit status of the process, or RUN_FAILED.
 */
int restore_batch_job(const char *path, enum later_output output,
		      void (*started)(struct deputy *deputy));

#endif /* CONTINUUMCTL_RESTORE_H */
