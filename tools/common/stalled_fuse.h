/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Finds and ends the FUSE connections of users whose server does not answer.
 *
 * No signal ends the wait for a request that a server has read.  Only the end of the connection
 * does, which fails all calls on that mount until it is mounted again.
 */
#ifndef COMMON_STALLED_FUSE_H
#define COMMON_STALLED_FUSE_H

#include <linux/continuum.h>
#include <stdbool.h>
#include <sys/types.h>

/**
 * stalled_fuse_end() - end a user's connections that have requests waiting for ten seconds
 * @uid: the user; 0 ends none
 * @is_stuck: says whether the caller still waits for something of that user
 * @data: for @is_stuck
 * @report: receives a line that names such connections, also those of other users, or ""
 *
 * A busy server looks like a stalled one, so nothing is ended unless @is_stuck holds throughout.
 * This needs root.  It returns at once if no request waits.
 */
void stalled_fuse_end(uid_t uid, bool (*is_stuck)(void *data), void *data,
		      char report[CTM_REASON_MAX]);

/* The same for the user of a job on this node that was killed, but does not end. */
void stalled_fuse_end_for(__u64 gpid, char report[CTM_REASON_MAX]);

/*
 * Find the users on whose connections a request waits right now, and return their number.
 * @control is from mount_privately("fusectl").
 */
unsigned int stalled_fuse_users(int control, uid_t *users, unsigned int room);

/* Does a request wait on one of root's connections, such as the view of a job's home? */
bool stalled_fuse_of_root(int control);

/* End those of @uid that have requests, at once.  @report is as for stalled_fuse_end(). */
void stalled_fuse_cut(int control, uid_t uid, char report[CTM_REASON_MAX]);

#endif /* COMMON_STALLED_FUSE_H */
