/* SPDX-License-Identifier: GPL-2.0 */
/*
 * What the processes of this home node would lose if it rebooted.
 */
#ifndef COMMON_REBOOT_H
#define COMMON_REBOOT_H

#include <limits.h>
#include <linux/continuum.h>
#include <stdbool.h>
#include <stddef.h>

#include "lib/cluster.h"

#define UNFINISHED_INFIX ".unfinished-"	/* and six characters: a checkpoint being written */
#define RESERVE_FILE	STATE_DIR "/reserve"	/* keeps room for the jobs that a stop saves */
#define PARK_DIR	STATE_DIR "/parked"	/* has their images, named by number */
/* Gives their restores three descriptors, as "MEMFD RECEIVE SEND"; see saved_shares.h. */
#define PARK_SHARES_VARIABLE	"CONTINUUM_PARK_SHARES"
#define PARK_STAYS_SAVED	75	/* the exit status of such a restore that should be repeated later */
#define PARK_NO_MEMORY		76	/* the same, if it lacks memory */

/**
 * reboot_losses_if() - find what one process would lose
 * @device: /dev/continuum, opened by root
 * @p: the process; this node is its home
 * @is_saved: it stays on this node, and the shutdown saves it to disk
 * @each: if not NULL, is called with a description of each loss
 *
 * If the module cannot tell, that counts as a loss.
 *
 * Return: the number of losses.
 */
unsigned int reboot_losses_if(int device, const struct ctm_info *p, bool is_saved,
			      void (*each)(const struct ctm_info *p, const char *what));

/* The same for a process that goes on running on another node. */
static inline unsigned int reboot_losses(int device, const struct ctm_info *p,
					 void (*each)(const struct ctm_info *p, const char *what))
{
	return reboot_losses_if(device, p, false, each);
}

/* Is a lock among those losses? */
bool reboot_loses_lock(int device, const struct ctm_info *p);

/* Would a checkpoint prevent one of them, such as that of a listening socket? */
bool reboot_needs_saving(int device, const struct ctm_info *p);

/* Would it prevent all of them? @losses is their number. */
bool reboot_saving_prevents(int device, const struct ctm_info *p, unsigned int losses);

/* Has it a socket that waits for peers, and that a checkpoint keeps? */
bool reboot_serves(int device, const struct ctm_info *p);

/* Is a checkpoint possible of a process that runs here and could migrate? */
bool reboot_can_save(int device, const struct ctm_info *p);

/* Does it wait for a job that it has started with "run" or continuum-sh? */
bool reboot_awaits_job(int device, const struct ctm_info *p);

/*
 * Add to @numbers the dev_t of each file system on which the process was started or has a file open.
 * Return the id of the mount on which it was started, or -1.
 */
int reboot_devices(int device, const struct ctm_info *p, struct list *numbers);

/* Call @each for the temporary files to save with a process that runs here; see kept_file.h. */
void reboot_kept_files(int device, const struct ctm_info *p,
		       void (*each)(const struct ctm_info *p, const char *path));

/* Call @each for the open directories that come back only if temporary_each() finds them. */
void reboot_open_directories(int device, const struct ctm_info *p,
			     void (*each)(const struct ctm_info *p, const char *path));

/* Call @each for the open files that other processes may share. @tag is a hexadecimal number. */
void reboot_shared_offsets(int device, const struct ctm_info *p,
			   void (*each)(const struct ctm_info *p, const char *tag));

/* Has a stop saved @p to disk, and has it not run since? */
static inline bool reboot_is_parked(const struct ctm_info *p)
{
	return p->state == CTM_STATE_SUSPENDED && !p->pid && p->host == p->home;
}

/* Has its restore failed too? @p->problem then has the cause. */
static inline bool reboot_stays_saved(const struct ctm_info *p)
{
	return reboot_is_parked(p) && p->problem[0];
}

/* Name the file that keeps the checkpoint of the job @name if that cannot be restored. */
void reboot_kept_path(const char *name, char *path, size_t room);

/* Store the last line that a restore of @image has written to @messages, without its prefixes. */
void reboot_restore_cause(int messages, const char *image, char *cause, size_t room);

/* Skip what such a @line has before the cause. */
const char *reboot_skip_prefixes(const char *line, const char *image);

/* Write all file systems on this node's own disks. Return 0 or -errno. */
int reboot_sync_disks(void);

/* The same for cluster file systems that do not write a file when it is closed; 20 s at most. */
int reboot_sync_clusters(void);

/**
 * reboot_lacks_mount() - look for an entry of fstab that is not mounted
 * @above: consider the mounts above this path; if NULL, those for which the boot does not wait
 * @path: receives its mount point
 *
 * Return: true if there is one.
 */
bool reboot_lacks_mount(const char *above, char path[PATH_MAX]);

/**
 * reboot_sync_job() - make a job's files at home outlast a crash
 * @gpid: the job whose temporary files are saved, or 0
 * @lost: receives the path of a temporary file that cannot be saved, if there is one
 *
 * This also calls reboot_sync_disks().
 *
 * Return: 0 or -errno.
 */
int reboot_sync_job(__u64 gpid, char lost[PATH_MAX]);

#endif /* COMMON_REBOOT_H */
