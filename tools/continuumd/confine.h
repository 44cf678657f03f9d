/* SPDX-License-Identifier: GPL-2.0 */
/* Applies a client's restrictions to the processes that the daemon starts for it. */
#ifndef CONTINUUMD_CONFINE_H
#define CONTINUUMD_CONFINE_H

#include <stdint.h>

#include "client.h"

/**
 * confine_device() - limit who may open /dev/continuum
 * @group: a gid, or CONFIG_EVERYONE
 *
 * Return: 0 or -errno.
 */
int confine_device(uint32_t group);

/**
 * confine_read() - fill in client->origin from the ticket in the client's request
 * @client: the client
 *
 * Return: 0, -EPERM if the ticket is not the client's, or another -errno.
 */
int confine_read(struct client *client);

/**
 * confine_fork() - fork(2) into the client's cgroup, and wait until the child executes a program
 * @origin: the client's restrictions
 *
 * This is for requests that a client can repeat at will.  Unlike a later move, it obeys pids.max.
 * The client can freeze its cgroup and so block the call: only a helper may make it.
 *
 * Return: as fork(2).
 */
pid_t confine_fork(const struct ctm_origin *origin);

/* Enter the client's cgroup.  Return: 0 or -errno. */
int confine_cgroup(const struct ctm_origin *origin);

/**
 * confine_task() - take the client's resource limits, priorities and login uid
 * @origin: the client's restrictions
 *
 * Return: 0 or -errno.
 */
int confine_task(const struct ctm_origin *origin);

/**
 * confine_capabilities() - take the client's bounding set and securebits
 * @origin: the client's restrictions
 *
 * The caller is still root, and goes on to change its ids and to execute a program.
 *
 * Return: 0 or -errno.
 */
int confine_capabilities(const struct ctm_origin *origin);

#endif /* CONTINUUMD_CONFINE_H */
