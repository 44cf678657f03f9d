/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Ends a restore that cannot examine a file.
 *
 * A restore skips files that are gone or replaced. A call that fails with an I/O error says neither,
 * and any later step could act on the wrong conclusion. So the restore exits there. The next one
 * resumes as after a kill; see saved_progress.h.
 */
#ifndef CONTINUUMCTL_SAVED_FAULT_H
#define CONTINUUMCTL_SAVED_FAULT_H

/* Exit with @status instead of RUN_FAILED. */
void saved_fault_set_status(int status);

/* Call @function before the exit, unless it is NULL. Another error in it ends it. */
void saved_fault_set_cleanup(void (*function)(void *data), void *data);

/**
 * saved_fault_check() - print an error and exit if a call has failed as is_fault() describes
 * @result: what the call has returned; if it is negative, errno has the cause
 * @path: the file, for the message
 *
 * Return: @result. errno stays as it is.
 */
long saved_fault_check(long result, const char *path);

#endif /* CONTINUUMCTL_SAVED_FAULT_H */
