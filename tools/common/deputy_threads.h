/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The deputy's threads that perform file operations for a process on a remote host.
 */
#ifndef COMMON_DEPUTY_THREADS_H
#define COMMON_DEPUTY_THREADS_H

/**
 * servers_start() - start another thread in CTM_IOC_SERVE, unless the limit is reached
 * @device: the deputy's descriptor of /dev/continuum
 *
 * The first thread starts with the deputy.  Another starts whenever the module reports that all
 * are busy (CTM_EV_WORKER).
 *
 * Return: 0, or -1 with errno.
 */
int servers_start(int device);

/* In a child of the deputy: prepare for threads of its own, which servers_stop() can end. */
void servers_after_fork(void);

/* End those threads between two operations.  An exit could cut a write to a file short. */
void servers_stop(void);

#endif /* COMMON_DEPUTY_THREADS_H */
