/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Recognizes the files of a checkpoint by their file handles; see name_to_handle_at(2).
 *
 * A checkpoint names its open files and working directories by path. A running process keeps such
 * a file when somebody renames it, so a process that a shutdown has saved must keep it too.
 */
#ifndef CONTINUUMCTL_SAVED_HANDLES_H
#define CONTINUUMCTL_SAVED_HANDLES_H

#include "saved_files.h"

/* First pass: take note of a valid record. Return 0, or -ENOMEM after printing an error. */
int saved_handles_scan(const struct ctm_rec *rec);

/* Drop the handles. They mean nothing on a node other than the home. */
void saved_handles_forget(void);

/**
 * saved_handles_follow() - find the files that have been renamed, and say so
 * @s: the process, which has not run since the checkpoint. Its log is not followed.
 *
 * A file is not followed if the process watches it or its directory, and so would miss the event.
 *
 * Context: the caller is root. Paths are looked up with the rights of the process.
 * Return: true if saved_handles_edit() now changes records.
 */
bool saved_handles_follow(const struct saved_files *s);

/* Give a valid record the new paths. It must have room for 2 * CTM_PATH_MAX more. */
void saved_handles_edit(struct ctm_rec *rec);

/* Return the path that the checkpoint has for the file that is at @path now. */
const char *saved_handles_former(const char *path);

/* Has saved_handles_follow() seen that the file from @path still exists, but not followed it? */
bool saved_handles_is_elsewhere(const char *path);

/* Does its handle prove that @fd is not the file that the checkpoint has at @path? */
bool saved_handles_is_other(int fd, const char *path);

/**
 * saved_handles_is_successor() - tell whether a new file has taken the place of the saved one
 * @fd: the file that is at @path now
 * @path: as in an edited record
 * @st: of @fd, with its modification time.
 * @saved_ns: when the file was saved
 *
 * Return: false also for a copy that has kept its times, and if there is no evidence.
 */
bool saved_handles_is_successor(int fd, const char *path, const struct statx *st, int64_t saved_ns);

#endif /* CONTINUUMCTL_SAVED_HANDLES_H */
