/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The state database: what this node must remember of its processes across a reboot.
 *
 * All functions that return an int return 0, -ENOSPC if the disk is full, -EUCLEAN if the file is
 * damaged, or -EIO.  database_error() then has the details.
 */
#ifndef CONTINUUMD_DATABASE_H
#define CONTINUUMD_DATABASE_H

#include <stdbool.h>
#include <sys/types.h>

#include "common/config.h"
#include "common/keeper_proto.h"

#define DATABASE_FILE	STATE_DIR "/state.db"

/* A bit of an entry's state, only in the file: the disks were not synced; see results.h. */
#define DATABASE_UNSYNCED	(1u << 31)

/* Who started a process, and so with which ids and restrictions its deputy runs. */
struct owner {
	__u64 gpid;
	uid_t uid;
	gid_t gid;
	bool detached;
	bool has_origin;		/* false: @origin is unknown */
	struct ctm_origin origin;
	unsigned int group_count;
	gid_t groups[KEEPER_GROUPS_MAX];
};

/* Open and check the file, and create it if it is missing.  It may be open already. */
int database_open(void);
void database_close(void);
const char *database_error(void);

/* Rename a damaged file, so that database_open() starts a new one. */
void database_set_aside(void);

/* Make a spare copy of the open database.  It is valid only until the next change. */
int database_make_spare(void);

/* Is there a file or a spare copy? */
bool database_exists(void);

/* If there is a spare copy, set the file aside, put the copy in its place, and return true. */
bool database_use_spare(void);

/* Remove that copy for good.  Call this before the first change. */
void database_drop_spare(void);

/* Call @each for every saved entry, in the order of the GPIDs. */
int database_read(void (*each)(struct ctm_entry *entry, void *data), void *data);

/* Return true and fill in @owner if the start of the live process @gpid is on record. */
bool database_find_owner(__u64 gpid, struct owner *owner);

/* Return true if the live process @gpid is on record with the user @uid, and is no forked child. */
bool database_runs_as(__u64 gpid, uid_t uid);

/* Begin a transaction.  With @replace, the entries that it does not put are deleted. */
int database_begin(bool replace);
int database_put_owner(const struct owner *owner);
int database_put_entry(const struct ctm_entry *entry);
/* Write the transaction to the disk if @error is 0, or else undo it.  Returns the first error. */
int database_end(int error);

#endif /* CONTINUUMD_DATABASE_H */
