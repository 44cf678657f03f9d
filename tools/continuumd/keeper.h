/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Starts and reaps keepers.
 *
 * A keeper is the first process of a capsule; see tools/common/keeper_proto.h.  struct keeper
 * tracks only those that this daemon started.  Keepers of an earlier daemon run on untracked.
 */
#ifndef CONTINUUMD_KEEPER_H
#define CONTINUUMD_KEEPER_H

#include <sys/types.h>

#include "common/config.h"
#include "common/keeper_proto.h"
#include "loop.h"

struct keeper;

/* Callbacks for a keeper's messages and its exit.  The keeper is freed after @ended. */
struct keeper_owner {
	void (*heard)(struct keeper *keeper, const struct keeper_msg *message);
	void (*ended)(struct keeper *keeper);
};

struct keeper {
	struct source source;		/* its socket; fd is -1 after a hangup */
	struct keeper *next;
	pid_t pid;
	unsigned int capsule;
	uid_t uid;			/* of its job, if that has been placed */
	uint64_t arriving;		/* bytes of that job, until it is restored */
	const struct config *config;
	const struct keeper_owner *owner;	/* NULL: no callbacks */
	void *data;			/* private to the owner */
};

/**
 * keeper_spawn() - create a capsule and start a keeper in it
 * @config: must stay valid while the keeper runs
 * @mode: "run" or "land"
 * @owner: the callbacks
 * @data: stored in the keeper for @owner
 *
 * Return: The keeper, or NULL with errno.
 */
struct keeper *keeper_spawn(const struct config *config, const char *mode,
			    const struct keeper_owner *owner, void *data);

/* Send a message with up to 253 descriptors.  Returns 0 or -errno. */
int keeper_send(struct keeper *keeper, const struct keeper_msg *message, const int *fds,
		unsigned int count);

/* Kill the keeper.  The owner's ended() is called as usual. */
void keeper_kill(struct keeper *keeper);
/**
 * keeper_dismiss() - make a waiting standby keeper exit
 * @keeper: the keeper
 *
 * Return: 0, -EBUSY if it is restoring a process, -ESRCH if it is not waiting, or another -errno.
 */
int keeper_dismiss(struct keeper *keeper);
/* Pass the keeper's pending messages to its owner now. */
void keeper_read_messages(struct keeper *keeper);

/* Stop the zygote.  Existing keepers keep running. */
void keepers_end(void);

/* Handle the exit of child @pid.  Returns true if it was a keeper or the zygote. */
bool keeper_reaped(pid_t pid);

#endif /* CONTINUUMD_KEEPER_H */
