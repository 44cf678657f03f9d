/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Temporary files that a boot of this node has removed, and the jobs that have looked for them.
 *
 * Nothing tells in advance which files of other programs a job is going to read. A job that has
 * outlived the boot and then misses one may take a wrong turn, so it must not end with status 0.
 * That does not hold if it replaces the file. See CTM_HOME_VANISHED.
 *
 * The functions that take notes do not sleep. They take any process of a family.
 */
#ifndef CTM_PROCESS_VANISHED_H
#define CTM_PROCESS_VANISHED_H

#include <linux/types.h>

struct ctm_home;
struct ctm_process;
struct dentry;

/**
 * ctm_vanished_set() - replace the list of files
 * @arg: as for CTM_HOME_VANISHED
 *
 * Context: May sleep.
 * Return: 0, -EINVAL, -EFAULT, -ENOMEM, or the error of a probe that cannot be registered.
 */
int ctm_vanished_set(const struct ctm_home *arg);

/* Is the family of @p older than a boot that has removed a file of the list? */
bool ctm_vanished_concerns(const struct ctm_process *p);

/**
 * ctm_vanished_note_miss() - record that a process has not found a file
 * @p: the process
 * @dir: a directory
 * @name: a path relative to it, or NULL if @p lists @dir and misses its CTM_VANISHED_LISTED entries
 */
void ctm_vanished_note_miss(struct ctm_process *p, const struct dentry *dir, const char *name);

/**
 * ctm_vanished_note_made() - record that a process has made a file in place of a missing one
 * @p: the process
 * @name: the new file
 * @anew: the call would have replaced the old contents. Otherwise @p still misses those.
 */
void ctm_vanished_note_made(struct ctm_process *p, const struct dentry *name, bool anew);

/* Does the family whose first process is @p miss a file? */
bool ctm_vanished_is_missed(const struct ctm_process *p);

/* Return a family for which that may have changed since it was last returned, or 0. */
u64 ctm_vanished_next_unsaved(void);

/* The family of @p has ended. Return true if it missed a file, and name that in an event. */
bool ctm_vanished_end(const struct ctm_process *p);

void ctm_vanished_exit(void);

#endif /* CTM_PROCESS_VANISHED_H */
