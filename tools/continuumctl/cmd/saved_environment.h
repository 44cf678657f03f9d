/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The scratch directories that a process has got from its caller through its environment.
 *
 * A wrapper or a scheduler makes one, such as $TMPDIR, for each run and removes it afterwards. The
 * restored process still has the first path. Its checkpoint has only the files that it has written.
 */
#ifndef CONTINUUMCTL_SAVED_ENVIRONMENT_H
#define CONTINUUMCTL_SAVED_ENVIRONMENT_H

#include "saved_files.h"

/* Note a record of the first pass. */
void saved_environment_scan(const struct ctm_rec *rec);

/* Note the @length bytes of pages that follow that record. */
void saved_environment_pages(const void *pages, size_t length);

/**
 * saved_environment_check() - find the scratch directories that are gone
 * @head: of the checkpoint
 * @force: go on although the caller has made another file or directory for this run
 *
 * Call it before any file is put back. It notes the directories for saved_temporary_revive().
 *
 * Return: 0, or -errno after printing an error.
 */
int saved_environment_check(const struct image_head *head, bool force);

#endif /* CONTINUUMCTL_SAVED_ENVIRONMENT_H */
