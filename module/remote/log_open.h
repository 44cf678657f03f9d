/* SPDX-License-Identifier: GPL-2.0 */
/* Keeps a detached process from emptying its log by a redirection to /dev/stderr. */
#ifndef CTM_REMOTE_LOG_OPEN_H
#define CTM_REMOTE_LOG_OPEN_H

#include <linux/types.h>

struct dentry;

/**
 * ctm_open_keeps_log() - check whether an open of the current task appends in spite of O_TRUNC
 * @dentry: the file
 * @flags: the flags of the open
 *
 * Context: does not sleep.
 * Return: true if the task is a member at home that has the log of its process open, and opens it
 * again for writing only.
 */
bool ctm_open_keeps_log(const struct dentry *dentry, int flags);

int ctm_log_open_init(void);
void ctm_log_open_exit(void);

#endif /* CTM_REMOTE_LOG_OPEN_H */
