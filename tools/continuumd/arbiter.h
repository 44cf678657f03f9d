/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Runs continuum-arbiter, which renews this node's permit with etcd and fences other nodes.
 */
#ifndef CONTINUUMD_ARBITER_H
#define CONTINUUMD_ARBITER_H

#include <sys/types.h>

#include "common/config.h"
#include "lib/cluster.h"

/**
 * arbiter_configure() - apply the arbiter's settings, once the node is up and at each reload
 * @config: the node's configuration
 * @error: on failure, receives a message
 * @room: size of @error
 *
 * This must precede the first protected process. It does not wait for etcd.
 *
 * Return: 0 or -errno.
 */
int arbiter_configure(const struct config *config, char *error, size_t room);

/* In a child: ask etcd for the ids, as uint32_t, of all nodes that are not fenced.  0 or -errno. */
int arbiter_list_nodes(struct list *nodes);

/* A child of the daemon has exited. */
void arbiter_reaped(pid_t pid);

/* End the program and wait for it, so that the module can be unloaded. */
void arbiter_stop(void);

#endif /* CONTINUUMD_ARBITER_H */
