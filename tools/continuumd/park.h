/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Parks detached processes that cannot leave: saves them to disk when the service stops, and
 * restores them when it starts.
 */
#ifndef CONTINUUMD_PARK_H
#define CONTINUUMD_PARK_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "common/config.h"

/* Call this at the start.  It keeps the present continuumctl for the stop. */
void park_init(void);

/*
 * Take the file locks of the saved processes.  With @with_files, first make the temporary files
 * again, before users can take their names.  This needs neither the module nor the database.
 */
void park_guard_locks(const struct config *config, bool with_files);

/**
 * park_all() - start to park this node's own detached processes that still run here
 * @config: the configuration
 * @shutdown: the machine goes down, so also park those that lose something by it
 *
 * Each call takes only the processes that no earlier call has tried.
 *
 * Return: true if another call may find more, because a process can come home meanwhile.
 */
bool park_all(const struct config *config, bool shutdown);

/* Has park_all() found a process that is migrating away, and deserves more time? */
bool park_awaits_migration(void);

/* Has park_all() lately found fewer processes here than ever, and is there time left? */
bool park_sees_progress(void);

/* Why could park_all() not save @gpid, if it needs @bytes in all?  Returns NULL if it could. */
const char *park_obstacle(__u64 gpid, uint64_t bytes);

/* Start to restore the parked processes.  The daemon must be serving requests. */
void park_restore_all(const struct config *config);

/* The daemon is to stop.  Jobs whose restore does not begin within two minutes stay saved. */
void park_limit_restores(void);

/* The daemon stops.  Jobs that still wait for a mount stay saved for its next start. */
void park_end_restores(void);

/* Is park_all() or park_restore_all() still at work? */
bool park_is_busy(void);

/* Account for the end of the child @pid. */
void park_reaped(pid_t pid, int status);

/* Does the process have an image that waits to be restored? */
bool park_has_image(const struct config *config, __u64 gpid);

/*
 * Before the drain of a shutdown: pin the processes that would lose a lock or a socket if they left,
 * in the background.  A checkpoint keeps those.  park_all() unpins them.
 */
void park_retain(const struct config *config);

/*
 * Before park_all(): bring processes that have nowhere to go to their homes, in the background.
 * In a @shutdown, also fetch this node's own that hold a lock here.
 */
void park_gather(const struct config *config, bool shutdown);

/*
 * Send home the guests whose migration has failed since.  Fetch the processes for which parking has
 * made room, and those that share an open file with a parked one.  Return true if a worker has started.
 */
bool park_gather_more(void);

/*
 * In a shutdown, wait in the background for the inner jobs that have kept this node's processes
 * from being saved.  Those processes then get another turn.  Return true if a worker has started.
 */
bool park_await_inner_jobs(void);

/* Is that worker running?  An inner job may have to start others before it can end. */
bool park_awaits_inner_jobs(void);

/* End that wait. */
void park_hurry(void);

/* If the checkpoint of a process that is not restored has been kept, log @why, and where it is. */
void park_tell_kept(const struct config *config, __u64 gpid, const char *why);

#endif /* CONTINUUMD_PARK_H */
