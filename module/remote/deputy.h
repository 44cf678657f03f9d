/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The deputy's open file at home: its events, its serving threads and its terminal.
 */
#ifndef CTM_REMOTE_DEPUTY_H
#define CTM_REMOTE_DEPUTY_H

#include <linux/fs.h>

#include "process/registry.h"

struct ctm_deputy_file;
struct iov_iter;
struct poll_table_struct;

/**
 * ctm_deputy_serve_ioctl() - perform remote file operations in this thread (CTM_IOC_SERVE)
 * @d: the deputy
 * @uarg: user address of a struct ctm_serve
 *
 * Return: 0 once the process has exited, -EINTR if the thread must return to user space and call
 * again, or another -errno for an invalid argument.
 */
long ctm_deputy_serve_ioctl(struct ctm_deputy_file *d, unsigned long uarg);
/**
 * ctm_deputy_post() - queue an event for the deputy of a process
 * @p: the process
 * @type: CTM_EV_*
 * @value: value of the event
 *
 * Context: Process context, may sleep.
 */
void ctm_deputy_post(struct ctm_process *p, u32 type, u64 value);
/**
 * ctm_deputies_pause() - prepare the files of this node's detached processes for a reboot
 * @dismiss: also kill their deputies, so that the module can be unloaded
 *
 * Their hosts get the results of all operations that have run, and wait with the others. A deputy
 * that exits during the pause can be replaced.
 *
 * Context: Sleeps for some seconds at most, and while the disks write the files.
 */
void ctm_deputies_pause(bool dismiss);
void ctm_deputies_unpause(void);
/* Lets the calling process use ctm_deputy_pause() (CTM_EV_TRUSTED). Returns 0 or -EPERM. */
int ctm_deputy_trust(struct ctm_deputy_file *d);
/* Pauses one family, until it has a new deputy (CTM_EV_PAUSE). Returns 0, -EINVAL or -EPERM. */
int ctm_deputy_pause(struct ctm_deputy_file *d);
/**
 * ctm_deputy_is_foreground() - check whether a process ends with its deputy
 * @p: the process, at home
 *
 * Return: true if it does.
 */
bool ctm_deputy_is_foreground(struct ctm_process *p);
/* Do the security modules let the caller signal the deputy of @p? False if there is none. */
bool ctm_deputy_may_signal(struct ctm_process *p);
/**
 * ctm_deputy_next_file() - iterate over the open files that home holds for a process
 * @p: the process, at home
 * @handle: 0 at first; receives the handle of the returned file
 *
 * Return: the file with a reference, or NULL after the last.
 */
struct file *ctm_deputy_next_file(struct ctm_process *p, u64 *handle);
/*
 * Takes the next event, or returns -EAGAIN. The deputy reads terminal output and writes terminal
 * input.
 */
int ctm_deputy_event(struct ctm_deputy_file *d, struct ctm_event *ev);
__poll_t ctm_deputy_poll(struct ctm_deputy_file *d, struct file *f, struct poll_table_struct *pt);
ssize_t ctm_deputy_read(struct ctm_deputy_file *d, struct file *f, struct iov_iter *to);
ssize_t ctm_deputy_write(struct ctm_deputy_file *d, struct file *f, struct iov_iter *from);

#endif /* CTM_REMOTE_DEPUTY_H */
