// SPDX-License-Identifier: GPL-2.0
/*
 * RPCs: one request and one reply, over pooled connections.
 *
 * A connection carries one RPC at a time. Idle connections belong to the pool, which pool_lock
 * protects. ctm_rpc() takes one from the pool or opens a new one, and returns it afterwards. After
 * a transport error the connection is closed, because data still in flight could be mistaken for
 * the next reply. Other request-and-reply channels share the pool.
 *
 * The server side runs in the connection's own thread (see tcp.c).
 */
#include <linux/cred.h>
#include <linux/jiffies.h>
#include <linux/list.h>
#include <linux/mm.h>
#include <linux/slab.h>
#include <linux/spinlock.h>
#include <linux/srcu.h>
#include "base/fault.h"
#include "base/quota.h"
#include "net/net.h"

#define POOL_MAX	256u
#define POOL_PEER_MAX	8u
#define POOL_IDLE	(30 * HZ)
#define SERVE_IDLE_MS	120000u		/* longer than POOL_IDLE: the client closes first */
#define SERVE_SEND_MS	10000u

DEFINE_SRCU(ctm_handlers);

/* RPCs that users other than root wait for. Each occupies a connection and a thread on the peer. */
static CTM_DEFINE_POOL(user_calls, 16384, 512);

/* File scope: one table a module, filled at init. */
static const struct ctm_rpc_handler *handlers[CTM_RPC_TYPES];

struct pooled {
	struct list_head list;
	struct ctm_conn *conn;
	unsigned long since;
};

static DEFINE_SPINLOCK(pool_lock);
static LIST_HEAD(pool);			/* oldest first */
static unsigned int pool_n;
static atomic64_t next_id = ATOMIC64_INIT(1);

/* ---- reply buffers ---- */

/* One cached buffer of CTM_RPC_MAX bytes, or NULL. The kernel may zero every new allocation. */
static void *spare_room;

static void *room_get(void)
{
	return xchg(&spare_room, NULL) ?: kvmalloc(CTM_RPC_MAX, GFP_KERNEL);
}

static void room_put(void *room)
{
	if (cmpxchg(&spare_room, NULL, room))
		kvfree(room);
}

/* ---- the pool ---- */

static struct ctm_conn *pool_take(u32 node, enum ctm_channel channel)
{
	struct ctm_conn *c = NULL;
	struct pooled *p;

	spin_lock(&pool_lock);
	list_for_each_entry_reverse(p, &pool, list) {
		if (ctm_conn_peer(p->conn) != node || ctm_conn_channel(p->conn) != channel)
			continue;
		list_del(&p->list);
		pool_n--;
		c = p->conn;
		break;
	}
	spin_unlock(&pool_lock);
	if (c)
		kfree(p);
	return c;
}

/* Take a pooled connection that the peer has not closed in the meantime. */
static struct ctm_conn *pool_get(u32 node, enum ctm_channel channel)
{
	struct ctm_conn *c;

	while ((c = pool_take(node, channel))) {
		if (ctm_conn_poll(c, 0) == 0)	/* no data and no end of stream */
			return c;
		ctm_conn_close(c);
	}
	return NULL;
}

static unsigned int pool_count(u32 node, enum ctm_channel channel)
{
	struct pooled *p;
	unsigned int n = 0;

	list_for_each_entry(p, &pool, list)
		n += ctm_conn_peer(p->conn) == node && ctm_conn_channel(p->conn) == channel;
	return n;
}

struct ctm_conn *ctm_conn_borrow(u32 node, enum ctm_channel channel, unsigned int timeout_ms)
{
	return pool_get(node, channel) ?: ctm_conn_open(node, channel, timeout_ms, NULL);
}

void ctm_conn_keep(struct ctm_conn *c)
{
	struct pooled *p = kmalloc(sizeof(*p), GFP_KERNEL);
	bool room = false;

	if (p && ctm_node_is_up()) {
		p->conn = c;
		p->since = jiffies;
		spin_lock(&pool_lock);
		room = pool_n < POOL_MAX &&
		       pool_count(ctm_conn_peer(c), ctm_conn_channel(c)) < POOL_PEER_MAX;
		if (room) {
			list_add_tail(&p->list, &pool);
			pool_n++;
		}
		spin_unlock(&pool_lock);
	}
	if (!room) {
		kfree(p);
		ctm_conn_close(c);
	}
}

void ctm_call_trim(bool all)
{
	struct pooled *p, *next;
	LIST_HEAD(old);

	spin_lock(&pool_lock);
	list_for_each_entry_safe(p, next, &pool, list) {
		if (all || ctm_conn_aborted(p->conn) ||
		    time_after(jiffies, p->since + POOL_IDLE)) {
			list_move(&p->list, &old);
			pool_n--;
		}
	}
	spin_unlock(&pool_lock);
	list_for_each_entry_safe(p, next, &old, list) {
		ctm_conn_close(p->conn);
		kfree(p);
	}
}

/* ---- client ---- */

/* Receive the reply. One that does not fit into @resp is a transport error. */
static int recv_reply(struct ctm_conn *c, u64 id, void *resp, size_t *resp_len, int *status)
{
	struct ctm_wire_reply r;
	u32 len, errnum;
	int err;

	err = ctm_conn_recv(c, &r, sizeof(r));
	if (err)
		return err;
	len = le32_to_cpu(r.len);
	errnum = le32_to_cpu(r.status);
	if (le64_to_cpu(r.id) != id || errnum > MAX_ERRNO || len > CTM_RPC_MAX)
		return -EPROTO;
	if (len > (resp_len ? *resp_len : 0))
		return -EMSGSIZE;
	if (resp_len)
		*resp_len = len;
	*status = -(int)errnum;
	return len ? ctm_conn_recv(c, resp, len) : 0;
}

/* Returns 0 if the RPC was made. *status is then the handler's result. */
static int exchange(struct ctm_conn *c, enum ctm_rpc_type type, const void *req, size_t req_len,
		    void *resp, size_t *resp_len, unsigned int timeout_ms, int *status)
{
	u64 id = atomic64_inc_return(&next_id);
	struct ctm_wire_request r = {
		.len = cpu_to_le32(req_len),
		.type = cpu_to_le16(type),
		.id = cpu_to_le64(id),
	};
	int err;

	ctm_conn_set_timeout(c, timeout_ms);
	err = ctm_conn_send(c, &r, sizeof(r), req_len > 0);
	if (!err && req_len)
		err = ctm_conn_send(c, req, req_len, false);
	if (!err)
		err = recv_reply(c, id, resp, resp_len, status);
	return err;
}

int ctm_rpc_on(struct ctm_conn *c, enum ctm_rpc_type type, const void *req, size_t req_len,
	       void *resp, size_t *resp_len, unsigned int timeout_ms)
{
	int status = 0, err;

	err = exchange(c, type, req, req_len, resp, resp_len, timeout_ms, &status);
	return err ?: status;
}

static int run_handler(u32 from, unsigned int type, const void *req, size_t req_len,
		       void *resp, size_t *resp_len)
{
	const struct ctm_rpc_handler *h;
	size_t room = *resp_len;
	int idx, ret;

	idx = srcu_read_lock(&ctm_handlers);
	h = type < CTM_RPC_TYPES ? READ_ONCE(handlers[type]) : NULL;
	if (!h)
		ret = -EOPNOTSUPP;
	else if (h->size != CTM_RPC_ANY_SIZE && h->size != req_len)
		ret = -EBADMSG;
	else
		ret = h->fn(from, req, req_len, resp, resp_len);
	/* The handler failed without setting a length. Do not send the uninitialized buffer. */
	if (ret < 0 && *resp_len == room)
		*resp_len = 0;
	srcu_read_unlock(&ctm_handlers, idx);
	return ret;
}

/* A handler may rely on a reply buffer of CTM_RPC_MAX bytes; the caller's may be smaller. */
static int call_self(unsigned int type, const void *req, size_t req_len,
		     void *resp, size_t *resp_len)
{
	size_t len = CTM_RPC_MAX;
	void *buf;
	int ret;

	buf = room_get();
	if (!buf)
		return -ENOMEM;
	ret = run_handler(ctm_node_id(), type, req, req_len, buf, &len);
	if (len > (resp_len ? *resp_len : 0)) {
		ret = -EMSGSIZE;
	} else if (resp_len) {
		memcpy(resp, buf, len);
		*resp_len = len;
	}
	room_put(buf);
	return ret;
}

static int call_peer(u32 node, u64 boot, enum ctm_rpc_type type, const void *req, size_t req_len,
		     void *resp, size_t *resp_len, unsigned int timeout_ms)
{
	unsigned long deadline = jiffies + msecs_to_jiffies(timeout_ms);
	int status = 0, err;
	struct ctm_conn *c;

	c = ctm_conn_borrow(node, CTM_CHANNEL_CALL, timeout_ms);
	if (IS_ERR(c))
		return PTR_ERR(c);
	if (boot && ctm_conn_peer_boot(c) != boot) {
		ctm_conn_keep(c);
		return -ECONNRESET;
	}
	timeout_ms = time_before(jiffies, deadline) ? jiffies_to_msecs(deadline - jiffies) : 1;
	err = exchange(c, type, req, req_len, resp, resp_len, max(timeout_ms, 1u), &status);
	if (err) {
		ctm_conn_close(c);
		return err;
	}
	ctm_conn_keep(c);
	return status;
}

int ctm_rpc_to_boot(u32 node, u64 boot, enum ctm_rpc_type type, const void *req, size_t req_len,
		    void *resp, size_t *resp_len, unsigned int timeout_ms)
{
	u32 uid = from_kuid(&init_user_ns, current_uid());
	struct ctm_slot slot = {};
	int err;

	if (req_len > CTM_RPC_MAX)
		return -EMSGSIZE;
	if (!ctm_node_is_up())
		return -ENETDOWN;
	if (ctm_fault_call("send", type) == CTM_FAULT_DROP)
		return -ETIMEDOUT;
	if (node == ctm_node_id())
		return call_self(type, req, req_len, resp, resp_len);
	if (uid && !ctm_slot_take(&user_calls, &slot, node, uid))
		return -EBUSY;
	err = call_peer(node, boot, type, req, req_len, resp, resp_len, timeout_ms);
	ctm_slot_put(&slot);
	return err;
}

int ctm_rpc(u32 node, enum ctm_rpc_type type, const void *req, size_t req_len,
	    void *resp, size_t *resp_len, unsigned int timeout_ms)
{
	return ctm_rpc_to_boot(node, 0, type, req, req_len, resp, resp_len, timeout_ms);
}

/* ---- server ---- */

static int send_reply(struct ctm_conn *c, __le64 id, int ret, const void *resp, size_t len)
{
	struct ctm_wire_reply r = {
		.len = cpu_to_le32(len),
		.status = cpu_to_le32(ret < 0 && ret >= -MAX_ERRNO ? -ret : 0),
		.id = id,
	};
	int err;

	err = ctm_conn_send(c, &r, sizeof(r), len > 0);
	if (!err && len)
		err = ctm_conn_send(c, resp, len, false);
	return err;
}

static int serve_one(struct ctm_conn *c, const struct ctm_wire_request *r)
{
	size_t req_len = le32_to_cpu(r->len), resp_len = CTM_RPC_MAX;
	void *req = NULL, *resp;
	int ret, err = -ENOMEM;

	resp = room_get();
	if (!resp)
		return -ENOMEM;
	if (req_len) {
		req = kvmalloc(req_len, GFP_KERNEL);
		if (!req)
			goto out;
		err = ctm_conn_recv(c, req, req_len);
		if (err)
			goto out;
	}
	if (ctm_fault_call("recv", le16_to_cpu(r->type)) == CTM_FAULT_DROP) {
		err = -ECONNRESET;	/* without a reply the connection is unusable */
		goto out;
	}
	ret = run_handler(ctm_conn_peer(c), le16_to_cpu(r->type), req, req_len, resp, &resp_len);
	if (ctm_fault_call("answer", le16_to_cpu(r->type)) == CTM_FAULT_DROP)
		err = -ECONNRESET;
	else
		err = send_reply(c, r->id, ret, resp, min_t(size_t, resp_len, CTM_RPC_MAX));
out:
	kvfree(req);
	room_put(resp);
	return err;
}

static void serve_calls(struct ctm_conn *c)
{
	struct ctm_wire_request r;

	for (;;) {
		ctm_conn_set_timeout(c, SERVE_IDLE_MS);
		if (ctm_conn_recv(c, &r, sizeof(r)))
			return;
		if (le32_to_cpu(r.len) > CTM_RPC_MAX) {
			ctm_count(CTM_CNT_OVERSIZED);
			return;
		}
		ctm_conn_set_timeout(c, SERVE_SEND_MS);
		if (serve_one(c, &r))
			return;
	}
}

/* ---- registration ---- */

void ctm_rpc_register(const struct ctm_rpc_handler *table)
{
	const struct ctm_rpc_handler *h;

	for (h = table; h->fn; h++)
		if (!WARN_ON(h->type >= CTM_RPC_TYPES || handlers[h->type]))
			WRITE_ONCE(handlers[h->type], h);
}

void ctm_rpc_unregister(const struct ctm_rpc_handler *table)
{
	const struct ctm_rpc_handler *h;

	for (h = table; h->fn; h++)
		if (h->type < CTM_RPC_TYPES && handlers[h->type] == h)
			WRITE_ONCE(handlers[h->type], NULL);
	synchronize_srcu(&ctm_handlers);
}

void ctm_rpc_init(void)
{
	ctm_channel_serve(CTM_CHANNEL_CALL, serve_calls);
}

void ctm_rpc_exit(void)
{
	ctm_channel_serve(CTM_CHANNEL_CALL, NULL);
	ctm_call_trim(true);
	kvfree(xchg(&spare_room, NULL));
}
