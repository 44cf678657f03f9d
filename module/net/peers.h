/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Cluster membership: joining, leaving and listing peers.
 */
#ifndef CTM_NET_PEERS_H
#define CTM_NET_PEERS_H

#include "net/net.h"

/**
 * ctm_peers_join() - join a cluster
 * @addr: address of a member
 * @wait: run the handshake now instead of in the background
 * @seed: add the address to the seeds
 * @why: receives the error message
 *
 * After a transient error the seed is kept and retried in the background.
 *
 * Context: Process context. Sleeps for up to 10 s.
 * Return: 0 or -errno.
 */
int ctm_peers_join(const struct ctm_addr *addr, bool wait, bool seed, char *why);
/**
 * ctm_peers_leave() - leave the cluster
 *
 * Notifies all peers and empties the peer table. Handshakes are rejected until the next join.
 */
void ctm_peers_leave(void);
/**
 * ctm_peer_forget() - remove a peer that is dead or has left
 * @id: node id
 *
 * Return: 0, -ENOENT, or -EBUSY if the peer is alive or only suspected.
 */
int ctm_peer_forget(u32 id);
/* Is @id among the last 64 peers that were removed so since this node came up? It may be back. */
bool ctm_peer_is_forgotten(u32 id);

/* A snapshot of a peer. It holds no references. */
struct ctm_peer_info {
	u32 id;
	enum ctm_peer_state state;
	u64 boot;
	char name[CTM_NAME_MAX];
	bool accepting;
	unsigned int mode;		/* enum ctm_po_mode as the peer reports it; not validated */
	u32 processes;
	u32 free_mib;
	u32 cpus;
	u32 age_ms;			/* since it was last heard */
	struct ctm_abi abi;
};

/* One peer in a listing. The load figures have the units of struct ctm_load. */
struct ctm_peer_row {
	struct ctm_peer_info info;
	struct ctm_addr addr;
	u32 load, pressure, cpu, mem, runnable;
};

/**
 * ctm_peer_rows() - list all peers
 * @out: receives an array, which the caller frees with kvfree()
 *
 * Return: the number of entries, or -ENOMEM.
 */
int ctm_peer_rows(struct ctm_peer_row **out);
/**
 * ctm_peers_live() - count the live nodes
 *
 * Return: the number of nodes that are alive or suspected, including this one.
 */
unsigned int ctm_peers_live(void);
/**
 * ctm_peer_seeds() - list the seed addresses
 * @out: receives the addresses
 * @max: capacity of @out
 *
 * Return: the number of addresses stored.
 */
unsigned int ctm_peer_seeds(struct ctm_addr *out, unsigned int max);

/* Look up a node, including this one, and fill in @out. Return 0 or -ESRCH. Any context. */
int ctm_peer_by_id(u32 id, struct ctm_peer_info *out);
int ctm_peer_by_name(const char *name, struct ctm_peer_info *out);
/* Copy the name of a node to @buf, or "#" and its id in hexadecimal if the node is unknown. */
void ctm_peer_name(u32 id, char buf[CTM_NAME_MAX]);
/* Store the ids of up to @max live peers, without this node. Return their number. */
unsigned int ctm_peers(u32 *ids, unsigned int max);

/**
 * ctm_members() - list this node and all peers that are alive or suspect
 * @out: receives the nodes
 * @max: size of @out
 *
 * Return: the number of nodes stored.
 */
unsigned int ctm_members(struct ctm_member *out, unsigned int max);

/*
 * Store the ids of up to @n different live peers, chosen at random, and none of the @nnot in @not.
 * Return their number. Any context.
 */
unsigned int ctm_peers_random(u32 *ids, unsigned int n, const u32 *not, unsigned int nnot);

/*
 * Register a function that is called when a peer dies, leaves, joins or returns. The calls come one
 * at a time from a workqueue, after the connections to that boot of the peer have been aborted. A
 * peer that has rebooted is reported DEAD with its old boot id, then ALIVE with the new one.
 * Register only at module load. NULL unregisters all functions, at module unload.
 */
void ctm_node_on_peer_change(void (*fn)(u32 id, enum ctm_peer_state state, u64 boot));

/**
 * ctm_peers_on_heartbeat() - set the function that is called at the start of each heartbeat
 * @fn: refreshes this node's status; may sleep
 *
 * Context: module load, before the node can come up.
 */
void ctm_peers_on_heartbeat(void (*fn)(void));

#ifdef CTM_CROWD
/**
 * ctm_peer_enter_mock() - add a mock peer for process/mock.c
 * @h: made-up handshake result
 *
 * Return: 0, -ENETDOWN, -ENOSPC or -ENOMEM.
 */
int ctm_peer_enter_mock(const struct ctm_hello *h);
#endif

#endif /* CTM_NET_PEERS_H */
