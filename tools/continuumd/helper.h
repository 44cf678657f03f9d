/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Children of the daemon that a user can keep waiting for ever, and their count for each user.
 */
#ifndef CONTINUUMD_HELPER_H
#define CONTINUUMD_HELPER_H

#include <sys/types.h>

/* Each kind has a quota of its own. */
enum helper_kind {
	HELPER_DESCRIPTORS,	/* has descriptors of a client */
	HELPER_CGROUP,		/* makes or removes the cgroup of a job */
};

/**
 * helper_fork() - fork a child that counts against a user until it is reaped
 * @kind: its work
 * @uid: the user
 * @keep: its only descriptors above standard error; each may be -1
 * @count: their number
 *
 * Return: as fork(2).
 */
pid_t helper_fork(enum helper_kind kind, uid_t uid, const int *keep, unsigned int count);

/* Count the existing child @pid in the same way. */
void helper_charge(enum helper_kind kind, uid_t uid, pid_t pid);

/* Return the number of children that count against @uid. */
unsigned int helper_count(enum helper_kind kind, uid_t uid);

/* Account for the end of a child, which may have been a helper. */
void helper_reaped(pid_t pid);

#endif /* CONTINUUMD_HELPER_H */
