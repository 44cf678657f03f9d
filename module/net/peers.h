/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Cluster membership: joining, leaving and listing peers.
 */
#ifndef CTM_NET_PEERS_H
#define CTM_NET_PEERS_H

#include "net/net.h"

/**
 * ctm_peers_join() - join a cluster
 * @addr: address of a member. It is added to the seeds.
 * @wait: run the handshake now instead of in the background
 * @why: receives the error message
 *
 * After a transient error the seed is kept and retried in the background.
 *
 * Context: Process context. Sleeps for up to 10 s.
 * Return: 0 or -errno.
 */
int ctm_peers_join(const struct ctm_addr *addr, bool wait, char *why);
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

/** struct ctm_peer_info - a copy, no references */
struct ctm_peer_info {
	u32 id;
	enum ctm_peer_state state;
	u64 boot;
	char name[CTM_NAME_MAX];
	bool accepting;
	unsigned int mode;		/* enum ctm_po_mode, as it says: maybe none of them */
	u32 processes;
	u32 free_mib;
	u32 cpus;
	struct ctm_abi abi;
};

/* One peer in a listing. The load figures have the units of struct ctm_load. */
struct ctm_peer_row {
	struct ctm_peer_info info;
	struct ctm_addr addr;
	u32 age_ms;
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

/** Finders fill @out.  Return: 0 or -ESRCH.  They know the own node too.  Context: any */
int ctm_peer_by_id(u32 id, struct ctm_peer_info *out);
int ctm_peer_by_name(const char *name, struct ctm_peer_info *out);
/** ctm_peer_name() - name of a node into @buf; "#id in hex" when unknown */
void ctm_peer_name(u32 id, char buf[CTM_NAME_MAX]);
/** ctm_peers() - alive peers, without the own node: up to @max ids.  Return: how many */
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
 * ctm_peers_random() - up to @n different peers at random that are alive
 * @not: @nnot that shall not be among them.  Return: how many.  Context: any
 */
unsigned int ctm_peers_random(u32 *ids, unsigned int n, const u32 *not, unsigned int nnot);

/*
 * struct ctm_peer_load - what is known of a peer's load; units as struct ctm_load
 * @age_ms: since something new was heard of it.  In large clusters that takes longer than
 *          between few nodes: a second among ten, a minute among thousands
 */
struct ctm_peer_load {
	u32 id;
	u64 boot;
	u32 age_ms;
	bool accepting;
	u32 flags;			/* CTM_WIRE_REPORT_* */
	u32 processes;
	u32 free_mib;
	u32 load, pressure, cpu, mem, runnable;
};

/** ctm_peer_loads() - of all peers that are alive, up to @max.  Return: how many.  Context: any */
unsigned int ctm_peer_loads(struct ctm_peer_load *out, unsigned int max);

/*
 * Called when a peer is found dead, left, or came (back): one call after another,
 * from a work queue of its own, and only after the connections with that boot of
 * the peer were aborted.  A peer with a new boot id: DEAD with the old one, then
 * ALIVE with the new.  At module init only; NULL takes all back, at module exit.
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
