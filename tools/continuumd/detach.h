/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The log file and the deputy of a process that was started with "run -d".
 */
#ifndef CONTINUUMD_DETACH_H
#define CONTINUUMD_DETACH_H

#include <stdbool.h>
#include <sys/socket.h>
#include <sys/types.h>

#include "client.h"
#include "common/config.h"
#include "database.h"

/* The file LOG_DIR/NODE.SEQ, readable by the process's owner.  @fd is -1 if there is none. */
struct process_log {
	int fd;
	char path[PATH_MAX + 32];	/* temporary name; empty after the rename */
};

/* What EDQUOT from process_log_create() and process_log_open() means. */
#define LOGS_ARE_OVER	"your logs take more than your share of the disk (log_user_max); truncate some, or redirect the output"

#define PROCESS_NAME_MAX	(CTM_NAME_MAX + 16)

/* Return "NODE.SEQ" for a process whose home this node is or was.  Its log has this name. */
const char *process_name(const struct config *config, __u64 gpid, char name[PROCESS_NAME_MAX]);

/* Return the number that stands for such a process in the names of files in STATE_DIR. */
unsigned long long process_number(const struct config *config, __u64 gpid);

/* Create a log under a temporary name, since the GPID is not yet known.  Returns 0 or -errno. */
int process_log_create(struct process_log *log, const struct config *config,
		       const struct ucred *peer);

/* Name the log and give it to @peer, before its process runs.  Returns 0 or -errno. */
int process_log_name(struct process_log *log, const struct config *config, __u64 gpid,
		     const struct ucred *peer);

/**
 * process_log_open() - open a process's log for appending, creating it if necessary
 * @config: for the log directory and this node's name
 * @peer: the client
 * @owner: the process's owner
 * @gpid: the process
 *
 * Return: A descriptor or -errno. That of an existing log has O_PATH.
 */
int process_log_open(const struct config *config, const struct ucred *peer, uid_t owner, __u64 gpid);

/* Close the log, and remove it if it still has its temporary name. */
void process_log_drop(struct process_log *log);

/**
 * detach_deputy() - start the deputy's program as the process's owner
 * @config: the configuration
 * @client: the owner
 * @gpid: the process; it only names the log, which the deputy opens as the owner
 * @device: /dev/continuum, already bound to the process
 *
 * The deputy outlives this daemon.  Return: 0 or -errno.
 */
int detach_deputy(const struct config *config, const struct client *client, __u64 gpid, int device);

/**
 * detach_deputy_again() - start a deputy for a process that has outlived this node's last boot
 * @config: the node's configuration
 * @owner: the process, and who started it
 *
 * Return: 0, -EBUSY if the process has a deputy, -ESRCH if it is unknown, or another -errno.
 */
int detach_deputy_again(const struct config *config, const struct owner *owner);

/* Like detach_deputy_again(), for a @device that is bound already. */
int detach_deputy_as(const struct config *config, const struct owner *owner, int device);

/* Return /dev/continuum, bound as the process's deputy, or -errno. */
int deputy_open(__u64 gpid, bool foreground);

/* Is @fd a /dev/continuum that is bound as a deputy? */
bool is_deputy_file(int fd);

/* The main function of "continuumd --deputy[=UID]".  With @uid, it is still root. */
_Noreturn void detach_main(int device, const char *uid);

#endif /* CONTINUUMD_DETACH_H */
