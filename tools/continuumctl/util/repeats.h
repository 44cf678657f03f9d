/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps a restarted job from writing the same output to a pipe twice.
 *
 * The home knows the length and the hash of what the lost copy has written since its checkpoint. The
 * restart gives the job a new pipe, and a thread of "continuumctl run" copies from that to the old
 * one. It holds back so many bytes, and drops them if they have that hash. Otherwise it passes them
 * on and tells the user, so no output is ever lost.
 */
#ifndef CONTINUUMCTL_REPEATS_H
#define CONTINUUMCTL_REPEATS_H

#include <linux/continuum.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/**
 * struct repeats - the output that a restarted job may write again
 * @saved: the summary of its output up to the checkpoint
 * @lost: the same up to the loss of its host
 * @is_known: both are valid. Otherwise the user is only told.
 */
struct repeats {
	struct ctm_output saved, lost;
	uint64_t is_known;
};

/**
 * repeats_listen() - serve the restarts of a job from now on
 * @gpid: the job, whose deputy the caller is
 *
 * Context: The caller must have blocked all signals.
 * Return: false if the restarts cannot reach this program.
 */
bool repeats_listen(uint64_t gpid);

/* Wait until all output of the job, which has ended, is in its first pipe. */
void repeats_finish(void);

/**
 * repeats_filter() - ask the deputy of a job to drop repeated output
 * @gpid: the job, which is about to be restarted
 * @uid: its owner
 * @output: the pipe to which it has written
 * @repeats: what it has written there
 *
 * Context: Root. Waits for the deputy for a few seconds at most.
 * Return: the descriptor that the job must get in place of @output, or -1 to keep that.
 */
int repeats_filter(uint64_t gpid, uid_t uid, int output, const struct repeats *repeats);

#endif /* CONTINUUMCTL_REPEATS_H */
