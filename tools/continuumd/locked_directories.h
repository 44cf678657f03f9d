/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A deadline for the locks of directories.
 *
 * getdents(2) holds the lock of its directory while it copies to the caller's buffer.  If that is a
 * mapping of a file on the user's FUSE mount, the user decides when the lock is released.  Until
 * then, continuumd and the module wait in each lookup there, and no signal ends that wait.  Any user
 * can list /proc, /run and /etc.  So a child of the daemon looks for such tasks, and cuts off the
 * stalled FUSE mounts of their user.  epoll_wait(2) holds a lock in the same way, behind which the
 * user can queue up the mutex of all epolls.
 *
 * The view of a job's home is a FUSE mount too, whose server the user can stop.  The job would get
 * wrong results without its files, so it is killed instead, if a task of another user is blocked.
 */
#ifndef CONTINUUMD_LOCKED_DIRECTORIES_H
#define CONTINUUMD_LOCKED_DIRECTORIES_H

/* Start that child.  It ends with the daemon. */
void locked_directories_watch(void);

#endif /* CONTINUUMD_LOCKED_DIRECTORIES_H */
