/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Authenticated connections, RPCs and datagrams between nodes.
 *
 * This is the network interface for the rest of the module. It is implemented by tcp.c (sockets
 * and kernel TLS), auth.c (handshake and keys), rpc.c (RPCs over pooled connections) and dgram.c
 * (UDP). No received data is passed up before the sender has proved that it knows the cluster key.
 *
 * Peers are identified by node id. A connection belongs to one (node id, boot id) pair. When the
 * peer reboots, is declared dead or leaves, its connections fail with -ECONNRESET.
 *
 * Both kernel threads and user tasks may call the functions that sleep. In a user task, SIGKILL is
 * the only signal that ends a wait, with -EINTR. The cgroup freezer also ends it, with
 * -ERESTARTSYS; the task must then return to user mode.
 */
#ifndef CTM_NET_TRANSPORT_H
#define CTM_NET_TRANSPORT_H

#include <linux/bvec.h>
#include <linux/limits.h>
#include <linux/types.h>
#include <linux/uio.h>

#include "core/rpc.h"

/* The purpose of a stream connection, sent in its handshake. Each comment names the server. */
enum ctm_channel {
	CTM_CHANNEL_CALL	= 1,	/* net/rpc.c */
	CTM_CHANNEL_HANDOFF	= 2,	/* migrate/dest.c */
	CTM_CHANNEL_RFILE	= 3,	/* remote/file.c */
	CTM_CHANNEL_TERM	= 4,	/* remote/tty.c */
	CTM_CHANNEL_BLOCK	= 5,	/* store/server.c */
	CTM_CHANNEL_FORK	= 6,	/* fork/child.c */
	CTM_CHANNEL_HOMEFS	= 7,	/* remote/homefs.c */
	CTM_CHANNEL_DAEMON	= 8,	/* lifecycle/call.c */
	CTM_CHANNEL_MAX
};

struct ctm_conn;
struct file;
struct poll_table_struct;

/**
 * ctm_conn_open() - open a mutually authenticated connection to a peer
 * @node: node id
 * @channel: purpose of the connection
 * @timeout_ms: time limit for connecting and for the handshake
 * @said: receives an error message (CTM_REASON_MAX bytes). If NULL, the message is logged.
 *
 * Context: Process context, may sleep.
 * Return: the connection, or an ERR_PTR(): -ENETDOWN (this node is not up), -EHOSTUNREACH (unknown
 * or dead peer), -ETIMEDOUT, -EKEYREJECTED (the peer rejected the key), or another error.
 */
struct ctm_conn *ctm_conn_open(u32 node, enum ctm_channel channel, unsigned int timeout_ms,
			       char *said);

/**
 * ctm_conn_borrow() - take a connection from the pool, or open a new one
 * @node: node id
 * @channel: purpose of the connection
 * @timeout_ms: time limit for opening a new connection
 *
 * Return the connection to the pool with ctm_conn_keep() if no data is in flight on it. Otherwise
 * close it.
 *
 * Return: as ctm_conn_open().
 */
struct ctm_conn *ctm_conn_borrow(u32 node, enum ctm_channel channel, unsigned int timeout_ms);
void ctm_conn_keep(struct ctm_conn *c);

/**
 * ctm_conn_close() - shut down and free a connection
 * @c: connection that no other thread is using, NULL, or an ERR_PTR()
 */
void ctm_conn_close(struct ctm_conn *c);

/**
 * ctm_conn_abort() - make all current and later sends and receives on a connection fail
 * @c: connection
 *
 * Context: Any context that may sleep.
 */
void ctm_conn_abort(struct ctm_conn *c);

/**
 * ctm_conn_set_timeout() - set the timeout of later sends and receives
 * @c: connection
 * @timeout_ms: timeout, or 0 for none. Waits are killable in either case.
 */
void ctm_conn_set_timeout(struct ctm_conn *c, unsigned int timeout_ms);

u32 ctm_conn_peer(const struct ctm_conn *c);
enum ctm_channel ctm_conn_channel(const struct ctm_conn *c);
u64 ctm_conn_peer_boot(const struct ctm_conn *c);
u64 ctm_conn_bytes_sent(const struct ctm_conn *c);

/**
 * ctm_conn_send() - send a whole buffer
 * @c: connection
 * @buf: data
 * @len: size of @buf
 * @more: more data follows immediately (MSG_MORE)
 *
 * The caller must serialize senders. One thread may send while another receives.
 *
 * Return: 0 or -errno. After an error the connection is unusable.
 */
int ctm_conn_send(struct ctm_conn *c, const void *buf, size_t len, bool more);

/**
 * ctm_conn_send_bvec() - send pages, without copying them where the transport allows it
 * @c: connection
 * @bv: pages
 * @nr: number of entries in @bv
 * @bytes: total size
 * @more: more data follows immediately (MSG_MORE)
 *
 * The socket holds references to the pages until the peer acknowledges the data. Their contents
 * must not change until then, so the process that owns them must be frozen.
 *
 * Return: as ctm_conn_send().
 */
int ctm_conn_send_bvec(struct ctm_conn *c, struct bio_vec *bv, unsigned int nr,
		       size_t bytes, bool more);

/**
 * ctm_conn_recv() - receive an exact number of bytes
 * @c: connection
 * @buf: receives the data
 * @len: number of bytes
 *
 * Return: 0, -ECONNRESET (end of stream), -ETIMEDOUT, -EBADMSG (forged data), -EINTR (killed), or
 * another -errno.
 */
int ctm_conn_recv(struct ctm_conn *c, void *buf, size_t len);

/**
 * ctm_conn_recv_iter() - receive until an iterator is full
 * @c: connection
 * @to: iterator, which may refer to user memory of the current task
 *
 * Return: as ctm_conn_recv().
 */
int ctm_conn_recv_iter(struct ctm_conn *c, struct iov_iter *to);

/**
 * ctm_conn_read_ahead() - enable buffered receiving
 * @c: connection
 *
 * This speeds up a series of small receives. Large receives still bypass the buffer.
 *
 * Return: 0 or -ENOMEM.
 */
int ctm_conn_read_ahead(struct ctm_conn *c);

/**
 * ctm_conn_ahead() - peek at the unread data in the read-ahead buffer
 * @c: connection
 * @len: receives the number of bytes
 *
 * Context: Only the receiving thread.
 * Return: a pointer to the data.
 */
const void *ctm_conn_ahead(const struct ctm_conn *c, size_t *len);

/**
 * ctm_conn_poll() - wait until a connection is readable
 * @c: connection
 * @timeout_ms: longest wait; 0 does not wait
 *
 * Return: 1 if data or the end of the stream is pending, 0 if not, or -errno.
 */
int ctm_conn_poll(struct ctm_conn *c, unsigned int timeout_ms);

/**
 * ctm_conn_get() - take a reference to a connection
 * @c: connection
 *
 * A user that may outlive the serve function needs a reference. Once the connection is aborted,
 * all operations on it fail.
 *
 * Return: @c.
 */
struct ctm_conn *ctm_conn_get(struct ctm_conn *c);
void ctm_conn_put(struct ctm_conn *c);
bool ctm_conn_aborted(const struct ctm_conn *c);

/**
 * ctm_conn_charge() - count an incoming connection against a user's quota until it is freed
 * @c: connection that the current thread serves; it is charged only once
 * @uid: owner of the process that the connection is for
 *
 * Return: False if the user has too many connections from this peer.
 */
bool ctm_conn_charge(struct ctm_conn *c, u32 uid);

/**
 * ctm_conn_set_patience() - set TCP_USER_TIMEOUT
 * @c: connection
 * @ms: the connection fails if the peer's kernel does not acknowledge sent data within this time
 */
void ctm_conn_set_patience(struct ctm_conn *c, unsigned int ms);

/**
 * ctm_conn_read() - receive with the semantics of read(2), to implement a file
 * @c: connection
 * @to: receives the data
 * @wait: block if no data is available
 *
 * ctm_conn_write() is the counterpart for write(2). Any signal interrupts them. Do not mix them
 * with the other send and receive functions.
 *
 * Return: the number of bytes, 0 at the end of the stream, -EAGAIN if @wait is false and the call
 * would block, or another -errno.
 */
ssize_t ctm_conn_read(struct ctm_conn *c, struct iov_iter *to, bool wait);
ssize_t ctm_conn_write(struct ctm_conn *c, struct iov_iter *from, bool wait);
/**
 * ctm_conn_file_poll() - implement poll(2) for a file that is backed by a connection
 * @c: connection
 * @f: the file
 * @pt: poll table
 *
 * Return: the event mask. A closed or failed connection is readable and writable.
 */
__poll_t ctm_conn_file_poll(struct ctm_conn *c, struct file *f, struct poll_table_struct *pt);

/**
 * ctm_pause() - sleep, with the same signal handling as the other waits in this header
 * @ms: duration
 *
 * Return: 0, -EINTR or -ERESTARTSYS.
 */
int ctm_pause(unsigned int ms);

/**
 * ctm_channel_serve() - register the server for a channel's incoming connections
 * @channel: channel
 * @serve: serve function, or NULL to unregister it and wait until no call of it is running
 *
 * @serve runs in a separate kernel thread for each connection, and the transport closes the
 * connection when it returns. It must return soon after ctm_conn_abort(), which is called when the
 * node goes down and when the module is unloaded.
 *
 * Context: Module init and exit.
 */
void ctm_channel_serve(enum ctm_channel channel, void (*serve)(struct ctm_conn *c));

/* ---- RPCs ---- */

/**
 * ctm_rpc() - make an RPC
 * @node: node id. For this node's own id the handler runs directly, in the caller's context.
 * @type: RPC number
 * @req: request
 * @req_len: size of @req, at most CTM_RPC_MAX
 * @resp: receives the reply
 * @resp_len: size of @resp on entry, size of the reply on return
 * @timeout_ms: time limit
 *
 * Context: Process context. The wait is killable.
 * Return: the remote handler's result (0 or -errno), -ENETDOWN, -EHOSTUNREACH, -ETIMEDOUT or
 * -ECONNRESET. After the last two, the handler may or may not have run.
 */
int ctm_rpc(u32 node, enum ctm_rpc_type type, const void *req, size_t req_len,
	    void *resp, size_t *resp_len, unsigned int timeout_ms);

/**
 * ctm_rpc_to_boot() - make an RPC that must not reach a peer after its reboot
 * @node: as for ctm_rpc()
 * @boot: boot id that the peer must have, or 0 for any
 * @type: RPC number
 * @req: request
 * @req_len: size of @req, at most CTM_RPC_MAX
 * @resp: receives the reply
 * @resp_len: size of @resp on entry, size of the reply on return
 * @timeout_ms: time limit
 *
 * The peer table can learn of a reboot as late as from the connection of this RPC.
 *
 * Context: Process context. The wait is killable.
 * Return: As ctm_rpc(). Another boot gives -ECONNRESET, and does not get the request.
 */
int ctm_rpc_to_boot(u32 node, u64 boot, enum ctm_rpc_type type, const void *req, size_t req_len,
		    void *resp, size_t *resp_len, unsigned int timeout_ms);

/**
 * typedef ctm_rpc_fn - RPC handler
 * @from: the caller's node id
 * @req: request
 * @req_len: size of @req
 * @resp: receives the reply
 * @resp_len: CTM_RPC_MAX on entry. Set it to the size of the reply, which is sent on errors too.
 *
 * Context: The connection's kernel thread, or the caller's context for a local RPC. May sleep.
 * Return: 0 or -errno, which ctm_rpc() returns.
 */
typedef int (*ctm_rpc_fn)(u32 from, const void *req, size_t req_len, void *resp, size_t *resp_len);

#define CTM_RPC_ANY_SIZE	SIZE_MAX

/**
 * struct ctm_rpc_handler - one row of a subsystem's RPC table; an empty row ends the table
 * @type: the RPC
 * @size: the length of its request in bytes. A request of any other length fails with -EBADMSG
 *	and does not reach @fn. With CTM_RPC_ANY_SIZE, @fn must check the length itself.
 * @fn: the handler
 */
struct ctm_rpc_handler {
	enum ctm_rpc_type type;
	size_t size;
	ctm_rpc_fn fn;
};

/**
 * ctm_rpc_register() - serve the RPCs of a table
 * @table: must stay valid until ctm_rpc_unregister()
 *
 * Context: module load.
 */
void ctm_rpc_register(const struct ctm_rpc_handler *table);

/**
 * ctm_rpc_unregister() - stop serving the RPCs of a table, and wait for running handlers
 * @table: a table that was passed to ctm_rpc_register(); its RPCs now fail with -EOPNOTSUPP
 *
 * Context: process, sleeps.
 */
void ctm_rpc_unregister(const struct ctm_rpc_handler *table);

/* ---- datagrams: authenticated, never duplicated, but may be lost or reordered ---- */

#define CTM_DGRAM_MAX	1200u		/* payload bytes: fits one unfragmented packet */

enum ctm_dgram_type {
	/* 1 is reserved: heartbeats, replaced by CTM_DGRAM_MEMBER */
	CTM_DGRAM_SIGNAL	= 2,
	CTM_DGRAM_SIGNAL_ACK	= 3,
	CTM_DGRAM_MEMBER	= 8,	/* net/gossip: struct ctm_wire_mb */
	CTM_DGRAM_MAX_TYPE	= 16
};

/**
 * ctm_dgram_send() - send a datagram, without acknowledgement
 * @node: node id. For this node's own id the handler runs directly, in the caller's context.
 * @type: datagram type
 * @buf: payload
 * @len: size of @buf, at most CTM_DGRAM_MAX
 *
 * Context: Process context. Does not wait for the network.
 * Return: 0, -ENETDOWN, -EHOSTUNREACH, -EMSGSIZE or -ENOBUFS.
 */
int ctm_dgram_send(u32 node, enum ctm_dgram_type type, const void *buf, size_t len);
/* One kernel thread runs all datagram handlers, so a handler must not wait for the network. */
typedef void (*ctm_dgram_fn)(u32 from, const void *buf, size_t len);
void ctm_dgram_handler(enum ctm_dgram_type type, ctm_dgram_fn fn);

/**
 * ctm_auth_seal() - authenticate data that a user keeps and later hands back to some node
 * @nr: 0 for the current cluster key, 1 for the old one
 * @data: the data
 * @len: its size in bytes
 * @out: receives the authentication code
 * @outlen: its size, at most 32 bytes
 *
 * Return: false if there is no such key.
 */
bool ctm_auth_seal(unsigned int nr, const void *data, size_t len, u8 *out, size_t outlen);

#endif /* CTM_NET_TRANSPORT_H */
