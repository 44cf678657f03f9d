/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Declarations shared by peers.c (peer table), session.c (datagram keys), seeds.c (addresses to
 * contact) and gossip.c (failure detection).
 *
 * Lock order: view.lock (see gossip.h) and targets.lock are each taken before table.lock. The lock
 * of a peer's sessions is not nested with any of them.
 */
#ifndef CTM_NET_PEERS_PRIV_H
#define CTM_NET_PEERS_PRIV_H

#include <linux/kref.h>
#include <linux/list.h>
#include <linux/spinlock.h>
#include "core/member.h"
#include "core/replay.h"
#include "net/peers.h"

#define CTM_PEERS_MAX	4096u

/* ---- session.c ---- */

#define CTM_SESSIONS	4u

/**
 * struct ctm_session - datagram keys shared with one boot of one peer
 * @id: session id, derived from the handshake secret
 * @boot: the peer's boot id
 * @age: creation order; a newer session has a larger value
 * @counter: counter of the last datagram sent
 * @tx: key for sending
 * @rx: key for receiving
 * @seen: replay window
 * @by: fingerprint of the cluster key used in the handshake
 * @turn: ctm_auth_turn() when that key was last found to be valid
 * @version: the protocol version that the handshake chose
 */
struct ctm_session {
	u64 id;
	u64 boot;
	u64 age;
	u64 counter;
	struct ctm_key tx, rx;
	struct ctm_replay seen;
	u8 by[CTM_KEY_MARK];
	unsigned int turn;
	u16 version;
};

/**
 * struct ctm_sessions - all sessions with one peer
 * @lock: protects the other members and the sessions themselves
 * @all: the sessions; unused slots are NULL
 * @tx: the session used for sending
 * @age: age of the newest session
 * @second: start of the current rate limit interval, in jiffies
 * @came: datagrams received in that interval: the others, and those of the membership
 */
struct ctm_sessions {
	spinlock_t lock;
	struct ctm_session *all[CTM_SESSIONS];
	struct ctm_session *tx;
	u64 age;
	unsigned long second;
	unsigned int came[2];
};

void ctm_sessions_init(struct ctm_sessions *s);
void ctm_sessions_free(struct ctm_sessions *s);
/**
 * ctm_session_new() - derive a session from a completed handshake
 * @h: result of the handshake
 *
 * Return: the session, or NULL if out of memory.
 */
struct ctm_session *ctm_session_new(const struct ctm_hello *h);
/**
 * ctm_session_add() - add a session, evicting the oldest if necessary
 * @s: the peer's sessions
 * @new: session; @s takes ownership
 * @use: start sending with it immediately
 */
void ctm_session_add(struct ctm_sessions *s, struct ctm_session *new, bool use);
/**
 * ctm_sessions_drop() - drop the sessions with earlier boots of a peer
 * @s: the peer's sessions
 * @boot: the peer's current boot id
 */
void ctm_sessions_drop(struct ctm_sessions *s, u64 boot);

/* ---- peers.c ---- */

/* An entry in the peer table. table.lock protects the members unless noted otherwise. */
struct peer {
	struct hlist_node hash;
	struct list_head all;
	struct kref ref;
	u32 id;				/* constant */
	u8 machine[CTM_WIRE_MACHINE];	/* constant */

	u64 boot;
	enum ctm_peer_state state;
	struct ctm_addr addr;
	struct ctm_wire_report report;
	unsigned long heard;		/* time of the last news, in jiffies; no lock */

	enum ctm_peer_state told_state;	/* last state reported to watchers; 0 if none */
	u64 told_boot;

	struct ctm_sessions sessions;
};

/**
 * ctm_peer_get() - look up a peer and take a reference
 * @id: node id
 *
 * Return: the peer, to be released with ctm_peer_put(), or NULL.
 */
struct peer *ctm_peer_get(u32 id);
void ctm_peer_put(struct peer *p);
/**
 * ctm_peer_where() - look up a peer's address, whatever its state
 * @id: node id
 * @addr: receives the address
 *
 * Return: the peer's state, or 0 if the peer is unknown.
 */
enum ctm_peer_state ctm_peer_where(u32 id, struct ctm_addr *addr);
/**
 * ctm_peer_state() - look up a peer's state
 * @id: node id
 *
 * Return: the state, or 0 if the peer is unknown.
 */
enum ctm_peer_state ctm_peer_state(u32 id);
/**
 * ctm_peers_list() - list the alive and suspected peers in wire format, unsorted
 * @out: receives the entries
 * @max: capacity of @out
 * @start: list only peers with a larger id
 *
 * Return: the number of entries stored.
 */
unsigned int ctm_peers_list(struct ctm_wire_peer *out, unsigned int max, u32 start);
/**
 * ctm_peer_set_state() - copy a peer's state from the membership view to the table
 * @id: node id
 * @state: new state
 *
 * Call ctm_peers_tell() afterwards to notify the watchers.
 */
void ctm_peer_set_state(u32 id, enum ctm_peer_state state);
void ctm_peers_tell(void);
/**
 * ctm_peer_set_report() - store the status that a peer sent about itself
 * @id: node id
 * @report: node status. Its name is ignored: only a handshake sets the name.
 */
void ctm_peer_set_report(u32 id, const struct ctm_wire_report *report);
/**
 * ctm_peer_set_load() - store a peer's load as relayed by gossip
 * @id: node id
 * @load: load figures
 */
void ctm_peer_set_load(u32 id, const struct ctm_mb_load *load);

/* ---- seeds.c ---- */

int ctm_targets_init(void);
void ctm_targets_exit(void);
/**
 * ctm_target_add() - schedule a handshake with an address
 * @addr: address. If it is already a target, that target is updated.
 * @id: node id expected there, or 0 for any
 * @how: CTM_TARGET_* flags
 * @delay: time before the first attempt, in jiffies
 *
 * Return: 0, -ENOMEM or -ENOSPC.
 */
int ctm_target_add(const struct ctm_addr *addr, u32 id, unsigned int how, unsigned long delay);
#define CTM_TARGET_SEED		(1u << 0)	/* keep the address and retry indefinitely */
#define CTM_TARGET_WANTED	(1u << 1)	/* contact it once, whatever the peer's state */
/**
 * ctm_addr_ok() - check whether a node could listen on an address
 * @addr: address
 *
 * Return: false for port 0, the unspecified address and multicast addresses.
 */
bool ctm_addr_ok(const struct ctm_addr *addr);
/** ctm_targets_start() - start the handshakes that are due; called about once a second */
void ctm_targets_start(void);
/**
 * ctm_targets_drop() - remove targets
 * @only: address to remove, or NULL for all
 */
void ctm_targets_drop(const struct ctm_addr *only);
/** ctm_targets_flush() - wait for the background handshakes in progress */
void ctm_targets_flush(void);
/**
 * ctm_handshake() - run a handshake that establishes datagram keys
 * @addr: address to connect to
 * @want: expected node id, or 0 to accept any node
 * @table: also fetch the peer's table and add its unknown entries as targets
 * @id: receives the peer's node id
 * @why: receives the error message
 *
 * Return: 0 or -errno.
 */
int ctm_handshake(const struct ctm_addr *addr, u32 want, bool table, u32 *id, char *why);

#endif /* CTM_NET_PEERS_PRIV_H */
