/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Reports the changes near a restored process that the restore does not take back.
 *
 * A crash of the home takes the journal with it, or the end of its copy. The process may have
 * replaced, rewritten or removed files meanwhile, and will then work on them a second time.
 * Such files are looked for in its working directory, by their time stamps.
 */
#ifndef CONTINUUMCTL_SAVED_CHANGES_H
#define CONTINUUMCTL_SAVED_CHANGES_H

#include "saved_files.h"

/**
 * saved_changes_find() - look for changes, before the restore makes any
 * @s: the files of the checkpoint
 * @image: the file of the checkpoint, or NULL
 * @journal: the copy of the journal, or NULL. Its directory is left out.
 *
 * The search covers three levels, and ends after a second. It has the rights of the process.
 */
void saved_changes_find(const struct saved_files *s, const char *image, const char *journal);

/* Print those of the changes that the restore has left alone. */
void saved_changes_tell(const struct saved_files *s);

#endif /* CONTINUUMCTL_SAVED_CHANGES_H */
