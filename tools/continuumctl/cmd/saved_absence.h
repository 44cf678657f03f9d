/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Finds what other programs have done to a process's files while it was saved.
 *
 * The restorer knows a constant file by its size and time, and saved_files.c checks the output.
 * That leaves directories, files that another program was writing, and inotify watches.
 */
#ifndef CONTINUUMCTL_SAVED_ABSENCE_H
#define CONTINUUMCTL_SAVED_ABSENCE_H

#include "saved_files.h"

/* First pass: take note of a valid record. Return 0, or -ENOMEM after printing an error. */
int saved_absence_scan(const struct ctm_rec *rec);

/**
 * saved_absence_check() - refuse if a path of the process now leads to a newer file
 * @s: the process
 *
 * Directories count only with &saved_files.verified. A user may stage a job's directory anew.
 *
 * Return: 0, or -ESTALE after printing an error.
 */
int saved_absence_check(const struct saved_files *s);

/* Return a path that the process watches, and that has changed since the checkpoint, or NULL. */
const char *saved_absence_missed_event(const struct saved_files *s);

#endif /* CONTINUUMCTL_SAVED_ABSENCE_H */
