/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Shows the other tasks of a job's home in the job's /proc.
 */
#ifndef CTM_LIFECYCLE_TASK_DIRS_H
#define CTM_LIFECYCLE_TASK_DIRS_H

struct dentry;

/* Is @dentry the directory of such a task, or below one? For any context. */
bool ctm_is_of_outside_task(const struct dentry *dentry);

int ctm_task_dirs_init(void);
void ctm_task_dirs_exit(void);

#endif /* CTM_LIFECYCLE_TASK_DIRS_H */
