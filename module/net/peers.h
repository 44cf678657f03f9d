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

#endif /* CTM_NET_PEERS_H */
