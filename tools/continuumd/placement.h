/* SPDX-License-Identifier: GPL-2.0 */
/* Puts a job under the cgroup limits of its caller and of this node. */
#ifndef CONTINUUMD_PLACEMENT_H
#define CONTINUUMD_PLACEMENT_H

#include <limits.h>
#include <stddef.h>
#include <sys/types.h>

#include "common/config.h"
#include "common/keeper_proto.h"

/**
 * placement_init() - make the top of the tree of limited jobs
 *
 * Return: 0 or -errno.
 */
int placement_init(void);

/**
 * placement_may_wait() - tell whether a user can make placement_make() wait without end
 * @job: the job
 *
 * Return: true if it uses the caller's cgroup, which users can list and so keep locked.
 */
bool placement_may_wait(const struct keeper_place *job);

/**
 * placement_configure() - tell keepers whether this node has limits of its own
 * @config: the new configuration
 *
 * Return: 0 or -errno.
 */
int placement_configure(const struct config *config);

/**
 * placement_make() - make the cgroup in which a job runs
 * @config: for this node's limits
 * @number: of the job's capsule
 * @job: the job.  At home, its limits are measured and updated
 * @awaited: the bytes that other arrivals of its user are still to bring
 * @path: receives the path of the new cgroup, or "" if the capsule's own cgroup will do
 * @error: receives one line that names the cause of a failure
 * @room: size of @error
 *
 * Return: 0 or -errno.  After a failure no cgroup is left.
 */
int placement_make(const struct config *config, unsigned int number, struct keeper_place *job,
		   uint64_t awaited, char path[PATH_MAX], char *error, size_t room);

/* Return the anonymous and shared memory of a cgroup in bytes, or 0 if it is not counted. */
uint64_t placement_memory(const char *cgroup);

/**
 * placement_prune() - remove the cgroups above a job's that no other job uses
 * @path: from placement_make(); that cgroup is gone
 */
void placement_prune(const char *path);

/* Remove the cgroups that placement_prune() has kept for files in a tmpfs, once those are gone. */
void placement_sweep(void);

/**
 * placement_enter() - put this process under the limits of a job that has its home here
 * @gpid: the job
 * @uid: its user
 * @cgroup: id of its caller's cgroup, or 0 if that belongs to an earlier boot or another home
 * @caller: the confinement in its entry
 *
 * Files in tmpfs count against the memory limit of whoever writes them. This may leave a child,
 * which ends after the caller.
 *
 * Return: 0 or -errno.
 */
int placement_enter(__u64 gpid, uid_t uid, __u64 cgroup, const struct ctm_confinement *caller);

/**
 * placement_enter_slice() - put this process into the systemd slice above a job's caller
 * @caller: the confinement in the job's entry, which must be from this boot
 *
 * This is for a process that must outlive the caller's unit. Stopping a slice kills only its units.
 * It leaves a child, like placement_enter().
 *
 * Return: 0, -ENOENT if no slice with limits is above the caller, or another -errno.
 */
int placement_enter_slice(const struct ctm_confinement *caller);

#endif /* CONTINUUMD_PLACEMENT_H */
