/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Interfaces between the files of net/.
 *
 * The layers, lowest first: auth.c (cluster keys and handshake frames), ktls.c (kernel TLS),
 * tcp.c (connections), rpc.c and dgram.c (RPCs and datagrams), session.c (datagram keys),
 * peers.c (peer table), seeds.c (addresses to contact) and gossip.c (failure detection).
 *
 * A parameter named @why is a buffer of CTM_REASON_MAX bytes that receives an error message.
 */
#ifndef CTM_NET_NET_H
#define CTM_NET_NET_H

#include <linux/in6.h>
#include <linux/socket.h>
#include <linux/srcu.h>
#include "base/node.h"
#include "core/wire.h"
#include "net/transport.h"

struct socket;

/**
 * struct ctm_addr - address of a node
 * @ip: IPv6 address, or IPv4-mapped address
 * @port: TCP and UDP port, in host byte order
 */
struct ctm_addr {
	struct in6_addr ip;
	u16 port;
};

/* ---- auth.c ---- */

struct ctm_key {
	u8 k[32];
};

#define CTM_KEY_MARK	8

/**
 * struct ctm_hello - result of a completed handshake
 * @id: the peer's node id
 * @boot: the peer's boot id
 * @machine: the peer's machine id
 * @addr: address on which the peer listens
 * @report: the peer's node status
 * @channel: purpose of the connection
 * @flags: CTM_WIRE_HELLO_*
 * @version: the protocol version that both nodes use, or 0 if they have none in common
 * @initiator: true if this node opened the connection
 * @root: handshake secret, from which all keys of the connection are derived
 * @by: fingerprint of the cluster key that was used, for ctm_auth_knows()
 */
struct ctm_hello {
	u32 id;
	u64 boot;
	u8 machine[CTM_WIRE_MACHINE];
	struct ctm_addr addr;
	struct ctm_wire_report report;
	enum ctm_channel channel;
	u16 flags;
	u16 version;
	bool initiator;
	struct ctm_key root;
	u8 by[CTM_KEY_MARK];
};

int ctm_auth_set_keys(const u8 (*keys)[CTM_NODE_KEY], unsigned int nkeys);
/**
 * ctm_auth_rotate() - change the cluster keys, for NODE_SET
 * @key: new current key, or NULL to keep it. The key that it replaces becomes the old key.
 * @old: old key that is still accepted, all zeros for none, or NULL to leave it as it is
 *
 * Return: true if the set of keys changed.
 */
bool ctm_auth_rotate(const u8 *key, const u8 *old);
/**
 * ctm_auth_knows() - check whether a cluster key is still accepted
 * @by: fingerprint of the key
 *
 * Return: true if it is the current key or the old key.
 */
bool ctm_auth_knows(const u8 by[CTM_KEY_MARK]);
/**
 * ctm_auth_turn() - read the generation of the cluster keys
 *
 * Return: a counter that ctm_auth_rotate() increments whenever it changes the keys.
 */
unsigned int ctm_auth_turn(void);
void ctm_auth_forget(void);

/**
 * ctm_hello_ask() - run the initiator's side of the handshake, up to the WELCOME frame
 * @c: connection, with timeouts already set
 * @want: expected node id, or 0 to accept any node
 * @h: receives the result. The caller sets channel, flags and addr.ip beforehand.
 * @why: receives the error message
 *
 * Return: 0, -EKEYREJECTED (different key), -EREMCHG (different cluster), -EEXIST (duplicate id
 * or name), -ELOOP (the peer is this node), -EHOSTUNREACH (another node has that address),
 * -EPROTO, -EBUSY, or a socket error.
 */
int ctm_hello_ask(struct ctm_conn *c, u32 want, struct ctm_hello *h, char *why);

/*
 * State of the accepting side of a handshake. ctm_hello_answer() runs the handshake up to the
 * PROOF frame and returns 0 or -errno; it updates the error counters itself. On success the caller
 * finishes the handshake with ctm_hello_welcome().
 */
struct ctm_hello_state {
	struct ctm_key key;	/* the cluster key that the peer used */
	u8 hash[32];		/* hash of the HELLO and ANSWER frames */
};

int ctm_hello_answer(struct ctm_conn *c, struct ctm_hello *h, struct ctm_hello_state *st);
int ctm_hello_welcome(struct ctm_conn *c, struct ctm_hello_state *st, enum ctm_wire_status status);

/**
 * ctm_key_derive() - derive a key for one purpose
 * @root: handshake secret
 * @label: CTM_LABEL_*, a string that names the purpose and the direction
 * @out: receives the key
 */
void ctm_key_derive(const struct ctm_key *root, const char *label, struct ctm_key *out);
#define CTM_LABEL_TLS_OUT	"tls, from the one who connected"
#define CTM_LABEL_TLS_IN	"tls, from the one who accepted"
#define CTM_LABEL_DGRAM_OUT	"datagrams, from the one who connected"
#define CTM_LABEL_DGRAM_IN	"datagrams, from the one who accepted"
#define CTM_LABEL_SESSION	"session id"

/**
 * ctm_mac() - compute a keyed BLAKE2s hash over a label and two buffers
 * @out: receives the hash
 * @outlen: size of the hash, at most 32 bytes
 * @key: key
 * @label: string that separates the uses of @key
 * @a: first buffer
 * @alen: size of @a
 * @b: second buffer
 * @blen: size of @b
 */
void ctm_mac(u8 *out, size_t outlen, const struct ctm_key *key, const char *label,
	     const void *a, size_t alen, const void *b, size_t blen);

/* ---- ktls.c ---- */

int ctm_ktls_init(void);
void ctm_ktls_exit(void);
/**
 * ctm_ktls_attach() - attach kernel TLS to a socket
 * @sock: connected TCP socket
 *
 * Each direction stays unencrypted until ctm_ktls_key() sets its key.
 *
 * Return: 0 or -errno.
 */
int ctm_ktls_attach(struct socket *sock);
/**
 * ctm_ktls_key() - set the TLS key of one direction
 * @sock: socket with TLS attached
 * @tx: true for sending, false for receiving
 * @key: key material
 *
 * Return: 0, -ENOTCONN if this kernel needs continuumd's page and continuumd has exited, or
 * another -errno.
 */
int ctm_ktls_key(struct socket *sock, bool tx, const struct ctm_key *key);

/* ---- tcp.c ---- */

int ctm_tcp_up(const struct ctm_node_config *cfg, char *why);
void ctm_tcp_down(void);		/* aborts all connections and stops serving */
void ctm_tcp_exit(void);

/**
 * ctm_conn_handshake() - connect to an address and run the handshake
 * @addr: address to connect to
 * @want: expected node id, or 0 to accept any node
 * @channel: purpose of the connection
 * @session: also establish datagram keys
 * @timeout_ms: time limit for connecting and for the handshake
 * @why: receives the error message
 *
 * Return: the connection or an ERR_PTR().
 */
struct ctm_conn *ctm_conn_handshake(const struct ctm_addr *addr, u32 want,
				    enum ctm_channel channel, bool session,
				    unsigned int timeout_ms, char *why);
/**
 * ctm_conn_abort_peer() - abort the connections with a peer
 * @id: node id
 * @boot: abort only the connections with this boot of the peer, or all if 0
 */
void ctm_conn_abort_peer(u32 id, u64 boot);
/** ctm_conn_abort_streams() - abort all established connections except those for RPCs */
void ctm_conn_abort_streams(void);
/**
 * ctm_conn_abort_stale() - abort the connections whose cluster key is no longer accepted
 */
void ctm_conn_abort_stale(void);
/** ctm_conn_abort_handshakes() - abort the outgoing connections that are still in the handshake */
void ctm_conn_abort_handshakes(void);
/**
 * ctm_conn_crowded() - check a peer's limit of incoming connections
 * @id: node id
 * @channel: channel; each has its own limit
 *
 * Return: true if the peer has reached the limit.
 */
bool ctm_conn_crowded(u32 id, enum ctm_channel channel);
/**
 * ctm_channel_served() - check whether a channel has a serve function
 * @channel: channel number, which may be untrusted input
 *
 * Return: true if one is registered.
 */
bool ctm_channel_served(enum ctm_channel channel);

/**
 * ctm_sockaddr() - convert an address for a socket of this node's address family
 * @ss: receives the socket address
 * @addr: address to convert
 *
 * Return: the length of the socket address, or -EAFNOSUPPORT.
 */
int ctm_sockaddr(struct sockaddr_storage *ss, const struct ctm_addr *addr);
/**
 * ctm_net_socket() - create a kernel socket that is bound to this node's address
 * @cfg: node configuration
 * @type: SOCK_STREAM or SOCK_DGRAM
 * @port: local port, or 0 for any
 *
 * Return: the socket or an ERR_PTR().
 */
struct socket *ctm_net_socket(const struct ctm_node_config *cfg, int type, u16 port);
/**
 * ctm_bind_failed() - explain why this node cannot listen on its address
 * @cfg: node configuration
 * @proto: "TCP" or "UDP"
 * @err: the error from bind or listen
 * @why: receives the error message
 *
 * Return: @err.
 */
int ctm_bind_failed(const struct ctm_node_config *cfg, const char *proto, int err, char *why);
/* ctm_addr_text() formats an address and its port for messages. */
#define CTM_ADDR_TEXT	56
void ctm_addr_text(const struct ctm_addr *addr, char buf[CTM_ADDR_TEXT]);

/* ---- rpc.c ---- */

extern struct srcu_struct ctm_handlers;	/* held while an RPC or datagram handler runs */

void ctm_rpc_init(void);
void ctm_rpc_exit(void);
/**
 * ctm_rpc_on() - make an RPC on a connection that the caller owns
 * @c: connection on CTM_CHANNEL_CALL
 * @type: RPC number
 * @req: request
 * @req_len: size of @req
 * @resp: receives the reply
 * @resp_len: size of @resp on entry, size of the reply on return
 * @timeout_ms: timeout of each send and receive
 *
 * Return: the remote handler's result, or a transport error.
 */
int ctm_rpc_on(struct ctm_conn *c, enum ctm_rpc_type type, const void *req, size_t req_len,
	       void *resp, size_t *resp_len, unsigned int timeout_ms);
/**
 * ctm_call_trim() - close pooled connections that are aborted or have been idle for long
 * @all: close every pooled connection
 */
void ctm_call_trim(bool all);

/* ---- dgram.c ---- */

int ctm_dgram_up(const struct ctm_node_config *cfg, char *why);
void ctm_dgram_down(void);

/* ---- peers.c, session.c ---- */

int ctm_peers_init(void);
void ctm_peers_exit(void);
int ctm_peers_up(void);
void ctm_peers_down(void);

/**
 * ctm_peer_validate() - check whether a node may become a peer
 * @h: what the node sent in its handshake
 *
 * The peer table is not changed.
 *
 * Return: CTM_WIRE_OK, or the reason to reject the node.
 */
enum ctm_wire_status ctm_peer_validate(const struct ctm_hello *h);
/**
 * ctm_peers_left() - check whether this node has left its cluster
 *
 * Return: true from a leave until the next join.
 */
bool ctm_peers_left(void);
/**
 * ctm_peer_met() - record a completed handshake and mark the peer alive
 * @h: result of the handshake
 *
 * Return: 0, -ENOSPC, -ENOMEM or -ENETDOWN.
 */
int ctm_peer_met(const struct ctm_hello *h);
/**
 * ctm_peers_handshake() - schedule a new handshake with every live peer, a few per second
 *
 * This renews all datagram keys under the current cluster key, so that no session depends on the
 * old key by the time it is removed.
 */
void ctm_peers_handshake(void);
/**
 * ctm_peer_addr() - look up the address of a reachable peer
 * @id: node id
 * @addr: receives the address
 *
 * Return: 0, or -EHOSTUNREACH if the peer is unknown, is dead or has left.
 */
int ctm_peer_addr(u32 id, struct ctm_addr *addr);

/**
 * ctm_session_sign() - sign a datagram for a peer
 * @id: node id of the receiver
 * @d: header. This function sets session, counter and tag; the caller sets the rest first.
 * @payload: payload
 * @len: size of @payload
 * @addr: receives the peer's address
 *
 * Return: 0, or -EHOSTUNREACH if there is no valid session with the peer.
 */
int ctm_session_sign(u32 id, struct ctm_wire_dgram *d, const void *payload, size_t len,
		     struct ctm_addr *addr);
/**
 * ctm_session_check() - authenticate a received datagram
 * @d: header
 * @payload: payload
 * @len: size of @payload
 *
 * Return: 0 if it is authentic and new, -ENOKEY (unknown session), -EBADMSG (wrong tag),
 * -EEXIST (replayed), or -EDQUOT (authentic, but the peer exceeds its rate limit).
 */
int ctm_session_check(const struct ctm_wire_dgram *d, const void *payload, size_t len);

#endif /* CTM_NET_NET_H */
