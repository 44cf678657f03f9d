/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Brings this node up and down, and joins it to the cluster.
 *
 * The module stores the seeds and keeps retrying them.  The daemon only reads the configuration
 * and the keys, and resolves names.
 */
#ifndef CONTINUUMD_NODE_H
#define CONTINUUMD_NODE_H

#include <stdbool.h>
#include <stddef.h>

#include "common/config.h"
#include "lib/cluster.h"

/**
 * node_up() - bring the node up, or take over a node that is already up
 * @config: the node's configuration
 * @error: on failure, receives one line with the cause and the remedy
 * @room: size of @error
 *
 * Return: 0 or -errno.
 */
int node_up(const struct config *config, char *error, size_t room);

/* This node's id, also before it is up.  Returns 0 if the machine has no id. */
uint32_t node_id(const struct config *config);

/* The boot id of this node, or 0. */
uint64_t node_boot(void);

/* Does this node see a live peer? */
bool node_has_peers(void);

/* List the peers, as struct peer.  The caller frees the items.  An error gives an empty list. */
struct list node_peers(void);

/* Does one of them accept processes? */
bool node_has_takers(void);

/* Apply new seeds and the settings that can change at run time.  Returns 0 or -errno. */
int node_reload(const struct config *config, char *error, size_t room);

/**
 * node_drain() - start or stop migrating all processes away, without waiting
 * @on: true to start
 * @done: if not NULL, set to true when the node is empty or nothing more can be migrated
 * @error: on failure, receives a message
 * @room: size of @error
 *
 * Return: 0 or -errno.
 */
int node_drain(bool on, bool *done, char *error, size_t room);

/* Until the next node_drain(), let this node's own jobs come home for a call, but no others. */
void node_interrupt_drain(void);

/* Join in the background.  Only a seed is retried for ever.  Returns 0, or -errno and @error. */
int node_join(const struct address *address, bool as_seed, char *error, size_t room);

/* Returns 0 or -errno.  If processes remain, returns -EBUSY and lists them in @error. */
int node_down(char *error, size_t room);

/* List the cluster's live processes, as struct ctm_info.  Returns 0 or -errno. */
int node_processes(struct list *list);

/* Does the peer @node answer? */
bool node_is_alive(uint32_t node);

/* Does a guest of the host @node need a home that is away, or has it not finished its exit? */
bool node_awaits_homes(uint32_t node);

/* Count the processes of the home @node that run elsewhere and would lose something here. */
unsigned int node_count_dependent(uint32_t node);

/*
 * In a shutdown of @node, end the protected guests that have a checkpoint, so that their homes
 * restart them.  If init killed them, that would count as their own end.
 */
void node_abandon_protected(uint32_t node);

#endif /* CONTINUUMD_NODE_H */
