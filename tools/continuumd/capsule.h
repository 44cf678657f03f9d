/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The cgroups of capsules.
 *
 * <cgroup v2>/continuum/cap-N/keeper holds the keeper, and cap-N/process holds the process.  Only
 * the latter is frozen.  Capsules outlive continuumd.
 */
#ifndef CONTINUUMD_CAPSULE_H
#define CONTINUUMD_CAPSULE_H

#include <stddef.h>
#include <sys/types.h>

#include "common/config.h"
#include "common/keeper_proto.h"

/* Both descriptors are cgroup directories, opened close-on-exec. */
struct capsule {
	unsigned int number;
	int keeper_fd;
	int process_fd;
};

/**
 * capsules_init() - find the cgroup file system and clean up after an earlier continuumd
 * @error: on failure, receives a message
 * @room: size of @error
 *
 * Capsules that still have a process are kept.  The others are removed.
 *
 * Return: 0 or -errno.
 */
int capsules_init(char *error, size_t room);

/* Create a capsule for at most @budget tasks.  Returns 0 or -errno. */
int capsule_create(struct capsule *capsule, unsigned int budget);

/**
 * capsule_place() - give a capsule's job a cgroup under the limits that apply to it
 * @config: for this node's limits
 * @number: of the capsule
 * @job: see placement_make()
 * @awaited: the same
 * @fd: receives the new cgroup, or -1 if the job keeps cap-N/process
 * @error: receives one line that names the cause of a failure
 * @room: size of @error
 *
 * The new cgroup is removed with the capsule.
 *
 * Return: 0 or -errno.
 */
int capsule_place(const struct config *config, unsigned int number, struct keeper_place *job,
		  uint64_t awaited, int *fd, char *error, size_t room);

/* Return the anonymous and shared memory of a job that has been placed, in bytes. */
uint64_t capsule_memory(unsigned int number);

/* Undo capsule_place() if the keeper has ended meanwhile.  @fd is the new cgroup. */
void capsule_unplace(int fd);

/* Close the descriptors.  The keeper has its own copies. */
void capsule_close(struct capsule *capsule);

/*
 * After its keeper has exited, kill what remains in a capsule and remove it, now or later.  @uid is
 * the user for whom capsule_place() was called, or 0.
 */
void capsule_remove(unsigned int number, uid_t uid);

/* Handle the exit of child @pid, which may have worked on a removal. */
void capsule_reaped(pid_t pid, int status);

#endif /* CONTINUUMD_CAPSULE_H */
