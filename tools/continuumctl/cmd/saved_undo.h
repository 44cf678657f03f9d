/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Takes back what a process has created, removed, renamed or overwritten after its checkpoint, by
 * the module's journal (CTM_IOC_APPENDS).
 */
#ifndef CONTINUUMCTL_SAVED_UNDO_H
#define CONTINUUMCTL_SAVED_UNDO_H

#include "saved_appends.h"

/**
 * saved_undo() - put the files back as they were at the checkpoint
 * @s: the files of the checkpoint, after the first pass
 * @j: from saved_journal_load(), with the mark. If it has only appends, they are left to
 *	saved_appends_undo(). Otherwise it is empty afterwards.
 * @at_home: the process had this node's disks
 *
 * It refuses if the journal has gaps, or if the process has read a file that cannot be put back. The
 * process would then work on its own results. After an interruption it can be called again.
 *
 * Return: 1 if it has changed a file, otherwise 0, or -errno after printing an error.
 */
int saved_undo(const struct saved_files *s, struct saved_journal *j, bool at_home);

/* Has saved_undo() said that it has put @path back? Its time can still differ from the checkpoint's. */
bool saved_undo_has_put_back(const char *path);

#endif /* CONTINUUMCTL_SAVED_UNDO_H */
