/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The kernel's view of this node, its peers, processes, blocks and events.
 *
 * The structures are copies of netlink replies. <linux/continuum_netlink.h> documents the meaning
 * and the unit of each value.
 */
#ifndef CONTINUUM_LIB_CLUSTER_H
#define CONTINUUM_LIB_CLUSTER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "netlink.h"

#define CLUSTER_COUNTERS_MAX	64

/* A node address. @length is 4 (IPv4), 16 (IPv6) or 0 (none). */
struct address {
	uint8_t bytes[16];
	uint8_t length;
	uint16_t port;
};

/* The load of a node. All but the last two are in thousandths; see CTM_NODE_A_LOAD. */
struct load {
	uint32_t load, pressure, cpu, mem, runnable, free_mib, processes;
};

struct counter {
	char name[48];
	uint64_t value;
};

struct node {
	bool up;
	uint32_t abi_version;
	char name[CTM_NAME_MAX];
	uint32_t id;
	uint64_t boot;
	char cluster[CTM_NAME_MAX];
	struct address address;
	bool encrypt, allow_root, accepting, daemon;
	uint32_t peers, restorers;
	char mode[16];
	char tick[16], tick_why[CTM_REASON_MAX];
	uint64_t ticks, tick_hits;
	uint32_t t_high, t_low;		/* thousandths */
	bool valve, watchdog, watchdog_contention, drained;
	uint32_t family_budget;
	uint32_t home_timeout;		/* seconds */
	uint32_t max_downtime;		/* milliseconds */
	uint32_t blocks_node_mib, blocks_owner_mib;
	struct load load;
	unsigned int counter_count;
	struct counter counters[CLUSTER_COUNTERS_MAX];
};

struct peer {
	uint32_t id;
	char name[CTM_NAME_MAX];
	uint64_t boot;
	struct address address;
	uint32_t state;			/* enum ctm_nl_peer_state */
	uint32_t age_ms;
	struct load load;
	bool accepting, compatible;
	unsigned int cpu_level;		/* highest baseline x86-64-vN that can move there, or 0 */
	char why[CTM_REASON_MAX];
	char mode[16];			/* normal, ejecting, draining */
};

/* Block store statistics of one node; struct ctm_bw_status in the module. */
struct store {
	uint32_t id;
	char name[CTM_NAME_MAX];
	uint64_t blocks, bytes, used, limit, owner_limit, pinned, under, in_flight, copied, dropped,
		 corrupt, repaired;
};

/* One copy of a block on a node. If @error is set, the node could not be queried instead. */
struct holding {
	uint32_t node;
	int error;			/* -errno */
	uint8_t name[CTM_BLOCK_NAME];
	uint32_t len, copies;
	bool corrupt;
	size_t first, owners;		/* start and length of a range in holdings.owners */
};

/* If @family is 0, user @uid has pinned the block. Otherwise @uid stored it for that family. */
struct block_owner {
	uint32_t uid;
	bool sealed;			/* see CTM_OWNER_A_SEALED */
	uint64_t family;
};

struct node_name {
	uint32_t id;
	char name[CTM_NAME_MAX];
};

/* An event; see CTM_CMD_EVENT. Absent fields are 0 or "". */
struct event {
	uint32_t type;			/* enum ctm_nl_event */
	uint64_t time_ns;
	uint64_t gpid;
	uint32_t node;
	char node_name[CTM_NAME_MAX];
	char text[CTM_REASON_MAX];
	uint64_t seq, stream;		/* 0 if the module does not number its events */
};

/* An array whose element type depends on the function that filled it. The caller frees @items. */
struct list {
	void *items;
	size_t count;
};

/* Append a zeroed element of @size bytes. Return: the element, or NULL. */
void *list_grow(struct list *list, size_t size);

int cluster_node(struct netlink *nl, struct node *node);

/**
 * cluster_peers() - list the other nodes
 * @nl: an open netlink socket
 * @peers: receives a list of &struct peer
 *
 * Return: 0 or -errno.
 */
int cluster_peers(struct netlink *nl, struct list *peers);

/**
 * cluster_survey() - call cluster_node() and cluster_peers() on a socket of their own
 * @node: receives this node, unless it is NULL
 * @peers: receives the other nodes, unless it is NULL
 *
 * Return: 0 or -errno.
 */
int cluster_survey(struct node *node, struct list *peers);

/* Is one of these nodes alive, and does it accept processes? */
bool cluster_has_takers(const struct list *peers);

/**
 * cluster_processes() - list the processes of the cluster
 * @nl: an open netlink socket
 * @ended: include exit records
 * @processes: receives a list of &struct ctm_info
 *
 * Return: 0 or -errno.
 */
int cluster_processes(struct netlink *nl, bool ended, struct list *processes);

/**
 * cluster_drain_is_over() - check whether waiting for a drain is of no more use
 * @nl: an open netlink socket
 * @node: this node, as just read
 * @until: a deadline that this function keeps; 0 before the first call
 *
 * A process whose leader has exited cannot migrate, but it ends within seconds. One that its user
 * is migrating gets as long.
 *
 * Return: true if the node is empty, or if its processes will neither leave nor end soon.
 */
bool cluster_drain_is_over(struct netlink *nl, const struct node *node, int64_t *until);

/**
 * cluster_stores() - get the block store statistics of all nodes, including this one
 * @nl: an open netlink socket
 * @stores: receives a list of &struct store
 *
 * Return: 0 or -errno.
 */
int cluster_stores(struct netlink *nl, struct list *stores);

/**
 * cluster_store() - get the block store statistics of this node, without contacting peers
 * @nl: an open netlink socket
 * @store: receives the statistics
 *
 * Return: 0 or -errno.
 */
int cluster_store(struct netlink *nl, struct store *store);

/* Lists of struct holding, of struct block_owner, and of struct node_name for the queried nodes. */
struct holdings {
	struct list items, owners, nodes;
};

/**
 * cluster_holdings() - list the copies of the blocks that the caller may read
 * @nl: an open netlink socket
 * @node: id of the node to query, or 0 for all
 * @holdings: receives the lists; call holdings_free() even after a failure
 *
 * Return: 0, -EOPNOTSUPP if the module is too old, or another -errno.
 */
int cluster_holdings(struct netlink *nl, uint32_t node, struct holdings *holdings);
void holdings_free(struct holdings *holdings);

/**
 * cluster_event() - decode an event
 * @message: a message from netlink_events()
 * @event: receives the event
 */
void cluster_event(const struct nlmsghdr *message, struct event *event);

/**
 * cluster_events() - fetch events from the module's history
 * @nl: an open netlink socket
 * @since: fetch all after this number; NULL for only the newest
 * @events: receives a list of &struct event
 *
 * Return: 0, -EOPNOTSUPP if the module is too old, or another -errno.
 */
int cluster_events(struct netlink *nl, const uint64_t *since, struct list *events);

/**
 * names_find_id() - look up this node or a peer by name
 * @name: the name
 * @id: receives the node id
 *
 * Return: 0, -ESRCH if there is no such node, or another -errno.
 */
int names_find_id(const char *name, uint32_t *id);
int names_find_name(uint32_t id, char name[CTM_NAME_MAX]);

/**
 * address_parse() - parse and resolve an address
 * @text: "ADDR", "ADDR:PORT" or "[ADDR6]:PORT"; ADDR may be a host name
 * @address: receives the address; the port defaults to CTM_PORT
 *
 * Return: 0 or -errno.
 */
int address_parse(const char *text, struct address *address);

/**
 * address_print() - format an address, as in "10.0.0.1:7117"
 * @address: the address
 * @text: output buffer
 *
 * Return: @text.
 */
const char *address_print(const struct address *address, char text[64]);

#endif /* CONTINUUM_LIB_CLUSTER_H */
