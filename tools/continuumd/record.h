/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Home's durable record: copies the module's entries to the state database, and back at start.
 */
#ifndef CONTINUUMD_RECORD_H
#define CONTINUUMD_RECORD_H

#include "client.h"
#include "database.h"

/**
 * record_load() - give the saved entries to the module, before the node comes up
 * @config: the configuration; it must stay valid
 * @error: on failure, receives one line with the cause and the remedy
 * @room: size of @error
 *
 * A damaged or missing database is not an error, because the hosts report what they run.
 *
 * Return: 0 or -errno.
 */
int record_load(const struct config *config, char *error, size_t room);

/*
 * Give the module the journal of a parked process that is protected.  Until the process has a new
 * checkpoint, a restart goes back to one that is older than its image.
 */
void record_load_journal(int device, __u64 gpid);

/* Once the node is up: start saving, and start the deputies of the loaded processes. */
void record_start(void);

/* Save the last changes and close the database. */
void record_stop(void);

/* Save all changes now.  Returns 0 or -errno; a failure is logged, and tried again later. */
int record_save(void);

/* Save all entries, also those that have not changed. */
void record_save_all(void);

/* Call this for each child of the daemon that has exited. */
void record_reaped(pid_t pid, int status);

/**
 * record_started() - remember who has started a process
 * @client: the owner
 * @gpid: the process
 * @detached: continuumd runs its deputy.  The start is then on the disk when this returns.
 */
void record_started(const struct client *client, __u64 gpid, bool detached);

/* Make up the owner of @entry from its ids and the user database. */
void record_guess_owner(const struct ctm_entry *entry, struct owner *owner);

/* Start a detached deputy for a process of this node, unless it has one. */
void record_give_deputy(const struct ctm_entry *entry);

/* Issue CTM_IOC_HOME with an @op that takes a GPID.  Returns 0 or -errno. */
int record_act(int device, enum ctm_home_op op, __u64 gpid);

#endif /* CONTINUUMD_RECORD_H */
