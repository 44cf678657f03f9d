/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The membership view: this node's instance of the protocol in core/member.c.
 *
 * gossip.c owns the view. A struct peer is added or removed with the view locked, so that the peer
 * table and the view have the same members. Lock order: view.lock, targets.lock, table.lock.
 */
#ifndef CTM_NET_GOSSIP_H
#define CTM_NET_GOSSIP_H

#include <linux/types.h>

int ctm_gossip_init(void);
void ctm_gossip_exit(void);
/**
 * ctm_gossip_up() - install an empty view, replacing any existing one
 *
 * Return: 0 or -ENOMEM.
 */
int ctm_gossip_up(void);
void ctm_gossip_down(void);

/**
 * ctm_gossip_lock() - lock the view
 *
 * Context: Process context. This is a spinlock, so the holder must not sleep.
 */
void ctm_gossip_lock(void) __acquires(ctm_gossip);
void ctm_gossip_unlock(void) __releases(ctm_gossip);
/**
 * ctm_gossip_met() - record a completed handshake in the view
 * @id: node id
 * @boot: boot id that the peer authenticated
 * @news: the peer opened the connection, so other members may not know it yet
 *
 * Context: The caller holds the view's lock.
 * Return: 0 or -ENOSPC.
 */
int ctm_gossip_met(u32 id, u64 boot, bool news);
/**
 * ctm_gossip_forget() - remove a peer from the view
 * @id: node id
 *
 * Context: The caller holds the view's lock.
 */
void ctm_gossip_forget(u32 id);

/**
 * ctm_gossip_left() - record that a peer has announced that it is leaving
 * @id: node id
 */
void ctm_gossip_left(u32 id);
/**
 * ctm_gossip_leave() - mark this node as leaving
 *
 * Datagrams sent from now on announce the departure. The view must be replaced before a new join.
 */
void ctm_gossip_leave(void);
/**
 * ctm_gossip_farewell() - send the announcement that this node is leaving
 * @ids: node ids of the receivers
 * @n: number of entries in @ids
 */
void ctm_gossip_farewell(const u32 *ids, unsigned int n);

#endif /* CTM_NET_GOSSIP_H */
