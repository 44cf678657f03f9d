/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps batch commands on different nodes out of one state directory.
 *
 * Many shared file systems keep flock(2) locks only on each node. So the command also has a file
 * with its host name and a counter, which a child keeps raising. A command on another node that
 * finds the file watches it for a while. That needs neither a common clock nor a cluster.
 * So does a command on the same node if the job has removed the locked file.
 */
#ifndef CONTINUUMCTL_BATCH_OWNER_H
#define CONTINUUMCTL_BATCH_OWNER_H

#include <limits.h>

#define BATCH_OWNER	"continuum.owner"	/* a file in the state directory */

/**
 * batch_owner_take() - become the owner of a state directory
 * @directory: the directory; the caller has its lock, and keeps it open
 * @lock: the locked file
 * @rival: with -EBUSY, receives the name of the node that has it
 *
 * Context: Waits up to 15 s if the last owner has not released it, and was on another node or had
 * another lock file.
 * Starts a child. The caller must have blocked SIGRTMIN.
 * Return: 0, -EBUSY, or another -errno.
 */
int batch_owner_take(int directory, int lock, char rival[HOST_NAME_MAX + 1]);

/* Start that child again if it was killed. Call this after SIGCHLD. */
void batch_owner_check_child(void);

/* Give the directory up, if this process has it. */
void batch_owner_release(void);

#endif /* CONTINUUMCTL_BATCH_OWNER_H */
