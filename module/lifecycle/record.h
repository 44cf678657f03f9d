/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The durable record: the registry entries that continuumd keeps on disk.
 */
#ifndef CTM_LIFECYCLE_RECORD_H
#define CTM_LIFECYCLE_RECORD_H

#include <linux/poll.h>

#include "process/registry.h"

/**
 * ctm_record_changed() - have continuumd save an entry, within about a second
 * @p: a process whose home this node is, or an exit that this node holds for its home
 *
 * Call it after the change.
 */
void ctm_record_changed(struct ctm_process *p);

/**
 * ctm_record_sync() - wait until the changes so far are on disk
 * @p: the process whose changes matter, or NULL for all
 *
 * Context: sleeps for up to two seconds.
 * Return: 0, -ETIME if continuumd is absent or slow, -ENOSPC, or -EUCLEAN for other disk errors.
 */
int ctm_record_sync(struct ctm_process *p);

/**
 * ctm_record_call() - carry out CTM_IOC_HOME for a caller with CAP_SYS_ADMIN
 * @arg: the argument
 * @file: identifies the caller's open file
 *
 * Return: 0 or a negative errno.
 */
int ctm_record_call(struct ctm_home *arg, const void *file);

/**
 * ctm_record_poll() - poll the file that has called CTM_HOME_ATTACH
 * @f: the file
 * @pt: the poll table
 *
 * Return: the event mask.
 */
__poll_t ctm_record_poll(struct file *f, struct poll_table_struct *pt);

/**
 * ctm_record_detach() - note that a file is closed
 * @file: as for ctm_record_call()
 */
void ctm_record_detach(const void *file);

/**
 * ctm_daemon_call() - carry out CTM_IOC_CALL
 * @arg: the argument
 *
 * Return: 0 or a negative errno.
 */
int ctm_daemon_call(struct ctm_call *arg);

#endif /* CTM_LIFECYCLE_RECORD_H */
