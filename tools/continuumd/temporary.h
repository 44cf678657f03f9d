/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Takes the closed temporary files of this home's jobs through a reboot; see common/temporary.h.
 */
#ifndef CONTINUUMD_TEMPORARY_H
#define CONTINUUMD_TEMPORARY_H

#include "common/config.h"
#include "common/daemon_proto.h"
#include "common/temporary.h"
#include "database.h"

/* Note when a job has started, and in which directory. */
void temporary_note_start(__u64 gpid, uid_t uid, const struct daemon_place *place, bool restored);
void temporary_note_end(const struct ctm_entry *entry);

/* A detached job has started. Keep the names of all temporary files on disk while there are jobs. */
void temporary_watch_names(const struct config *config);

/* Account for the end of the child @pid. */
void temporary_reaped(pid_t pid);

/* Write down which files are each job's own, once the view has stopped.  The node must be up. */
void temporary_list(const struct config *config);

/* The machine is going down. */
void temporary_note_shutdown(void);

/* The early service runs.  If the kernel has stayed up since a shutdown, that was a soft reboot. */
void temporary_note_boot(void);

/*
 * The same for a job that is about to be parked.  Return 0 or -errno.  After -ETIMEDOUT the job has
 * a list without an end, so its files count as lost in a reboot.
 */
int temporary_list_job(__u64 gpid);

/* Save the files, once no job can change them.  The database must be open. */
void temporary_save(const struct config *config);

/* Make them again if the machine has rebooted, before any job can look for them. */
void temporary_restore(const struct config *config);

/* The part of that which needs no module.  It can be called earlier, and keeps the copies. */
void temporary_restore_files(void);

/* Has a reboot removed one of the job's own files? */
bool temporary_were_lost(__u64 family);

/* The job is no longer parked, so the list of its files is outdated. */
void temporary_unpark(__u64 gpid);

/* Call temporary_as_user() with the ids of @owner and the store @fd. */
int temporary_as_owner(const struct owner *owner, int fd, int (*work)(void *data), void *data);

#endif /* CONTINUUMD_TEMPORARY_H */
