// SPDX-License-Identifier: GPL-2.0
/*
 * TCP connections between nodes.
 *
 * An outgoing struct ctm_conn is owned by its opener, an incoming one by the kernel thread that
 * serves it. The list of all connections (under net.lock) holds no references, so code that aborts
 * a connection from the list takes one first. The last reference releases the socket.
 *
 * One thread accepts connections. Each incoming connection gets a thread that runs the handshake
 * and then the channel's serve function. A finished thread stays on net.finished until a work item
 * has joined it, so no thread is still running module code at unload.
 */
#include <linux/completion.h>
#include <linux/inet.h>
#include <linux/kref.h>
#include <linux/kthread.h>
#include <linux/list.h>
#include <linux/net.h>
#include <linux/poll.h>
#include <linux/sched/signal.h>
#include <linux/slab.h>
#include <linux/spinlock.h>
#include <linux/tcp.h>
#include <linux/wait.h>
#include <linux/workqueue.h>
#include <net/ipv6.h>
#include <net/net_namespace.h>
#include <net/sock.h>
#include <net/tls.h>
#include "base/quota.h"
#include "base/strerror.h"
#include "base/trace.h"
#include "compat/compat.h"
#include "net/net.h"
#include "net/peers.h"

#define HELLO_MS	10000u	/* for the whole of an incoming handshake */
#define HALF_OPEN_MAX	64u	/* concurrent incoming handshakes; the oldest is evicted */
#define INCOMING_MAX	16384u
#define PER_PEER_MAX	2048u	/* incoming, per channel; migrated processes each need some */
#define PER_USER_MAX	1024u	/* incoming from one peer, on all channels that charge a user */

/*
 * After 2^30 records of 16 KiB under one AES-GCM key, an attacker's advantage is below 2^-48 (Luykx
 * and Paterson, "Limits on Authenticated Encryption Use in TLS"). RFC 8446 suggests 2^24 records,
 * but Linux 6.1 has no key update, and a handoff would then fail at 256 GiB, or at 32 GiB of single
 * pages. A connection that reaches the limit is aborted, and its user must open another, which has
 * new keys. Long-lived links (remote files, terminals) reconnect and resend unacknowledged data.
 */
#define RECORDS_MAX	(1u << 30)
#define RECORD_BYTES	16384u
#define CIPHER_BLOCK	16u

/*
 * Receive buffer at the destination of a handoff. It is large enough that the image keeps arriving
 * while the restorer opens files and maps memory.
 */
#define HANDOFF_ROOM	(4 << 20)
#define AHEAD_BYTES	16384u
#define RECORD_DATA	23	/* ContentType application_data */

enum { CONN_ABORTED, CONN_HALF_OPEN, CONN_TLS };

static unsigned int tls_records = RECORDS_MAX;	/* tests lower the limit */
module_param(tls_records, uint, 0644);
MODULE_PARM_DESC(tls_records,
		 "TLS records that a connection may send before it is closed (default and maximum: 2^30)");

struct ctm_conn {
	struct list_head all;		/* net.lock */
	struct list_head finished;	/* net.lock */
	struct kref ref;
	struct socket *sock;		/* constant */
	struct task_struct *thread;	/* constant; incoming connections only */
	bool incoming;			/* constant */
	struct ctm_addr addr;		/* constant */
	unsigned long bits;		/* CONN_*, atomic */
	enum ctm_channel channel;	/* this and the next three: set once by the handshake */
	u32 peer;
	u64 boot;
	u8 by[CTM_KEY_MARK];
	u64 sent;			/* bytes; owned by the sender */
	u64 records;			/* TLS records sent; cipher blocks for ctm_conn_write() */
	u8 *ahead;			/* read-ahead buffer or NULL; owned by the receiver */
	u32 ahead_from, ahead_to;	/* the unread part of @ahead */
	struct ctm_slot slot;		/* owned by the serving thread */
	unsigned long deadline;		/* of the handshake, in jiffies; otherwise 0 */
};

static CTM_DEFINE_POOL(user_conns, INCOMING_MAX, PER_USER_MAX);

static void join_finished_threads(struct work_struct *work);

/* Global, because a node has one listener. Usable before ctm_net_init(). */
static struct {
	spinlock_t lock;
	bool up;			/* @lock: may connections be added? */
	struct list_head conns;		/* @lock; oldest first */
	unsigned int incoming;		/* @lock: threads not joined yet */
	struct list_head finished;	/* @lock: threads to join */
	struct work_struct reaper;
	wait_queue_head_t wait;		/* woken when @incoming or serving[] drops */
	struct socket *listener;
	struct task_struct *accepter;
	sa_family_t family;
	/* @lock: each channel's serve function, and how many calls of it are running */
	void (*serve[CTM_CHANNEL_MAX])(struct ctm_conn *c);
	unsigned int serving[CTM_CHANNEL_MAX];
} net = {
	.lock = __SPIN_LOCK_UNLOCKED(net.lock),
	.wait = __WAIT_QUEUE_HEAD_INITIALIZER(net.wait),
	.reaper = __WORK_INITIALIZER(net.reaper, join_finished_threads),
	.conns = LIST_HEAD_INIT(net.conns),
	.finished = LIST_HEAD_INIT(net.finished),
};

/* ---- addresses and sockets ---- */

void ctm_addr_text(const struct ctm_addr *addr, char buf[CTM_ADDR_TEXT])
{
	if (ipv6_addr_v4mapped(&addr->ip))
		snprintf(buf, CTM_ADDR_TEXT, "%pI4:%u", &addr->ip.s6_addr32[3], addr->port);
	else
		snprintf(buf, CTM_ADDR_TEXT, "[%pI6c]:%u", &addr->ip, addr->port);
}

static int sockaddr_of(struct sockaddr_storage *ss, const struct ctm_addr *addr, sa_family_t family)
{
	struct sockaddr_in6 *in6 = (struct sockaddr_in6 *)ss;
	struct sockaddr_in *in = (struct sockaddr_in *)ss;

	memset(ss, 0, sizeof(*ss));
	if (family == AF_INET6) {
		in6->sin6_family = AF_INET6;
		in6->sin6_addr = addr->ip;
		in6->sin6_port = htons(addr->port);
		return sizeof(*in6);
	}
	if (!ipv6_addr_v4mapped(&addr->ip))
		return -EAFNOSUPPORT;
	in->sin_family = AF_INET;
	in->sin_addr.s_addr = addr->ip.s6_addr32[3];
	in->sin_port = htons(addr->port);
	return sizeof(*in);
}

int ctm_sockaddr(struct sockaddr_storage *ss, const struct ctm_addr *addr)
{
	return sockaddr_of(ss, addr, net.family);
}

static void addr_of(struct ctm_addr *addr, const struct sockaddr_storage *ss)
{
	const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)ss;
	const struct sockaddr_in *in = (const struct sockaddr_in *)ss;

	if (ss->ss_family == AF_INET6) {
		addr->ip = in6->sin6_addr;
		addr->port = ntohs(in6->sin6_port);
	} else {
		ipv6_addr_set_v4mapped(in->sin_addr.s_addr, &addr->ip);
		addr->port = ntohs(in->sin_port);
	}
}

struct socket *ctm_net_socket(const struct ctm_node_config *cfg, int type, u16 port)
{
	struct ctm_addr addr = { .ip = cfg->addr, .port = port };
	sa_family_t family = ipv6_addr_v4mapped(&cfg->addr) ? AF_INET : AF_INET6;
	struct sockaddr_storage ss;
	struct socket *sock;
	int err, len;

	err = sock_create_kern(&init_net, family, type,
			       type == SOCK_STREAM ? IPPROTO_TCP : IPPROTO_UDP, &sock);
	if (err)
		return ERR_PTR(err);
	if (type == SOCK_STREAM && port)
		sock_set_reuseaddr(sock->sk);
	len = sockaddr_of(&ss, &addr, family);
	err = kernel_bind(sock, (struct sockaddr_unsized *)&ss, len);
	if (err) {
		sock_release(sock);
		return ERR_PTR(err);
	}
	return sock;
}

/* ---- waiting: SIGKILL is the only signal that interrupts a user task ---- */

static bool has_signals(void)
{
	return !(current->flags & PF_KTHREAD);
}

static void hold_signals(sigset_t *old)
{
	sigset_t set;

	if (!has_signals())
		return;
	siginitsetinv(&set, sigmask(SIGKILL));
	sigprocmask(SIG_BLOCK, &set, old);
}

static void release_signals(sigset_t *old)
{
	if (has_signals())
		sigprocmask(SIG_SETMASK, old, NULL);
}

/* Translate a socket error into one of the errors documented in transport.h. */
static int translate_sock_error(struct ctm_conn *c, int err)
{
	switch (err) {
	case -EINTR:
	case -ERESTARTSYS:
		return fatal_signal_pending(current) ? -EINTR : -ERESTARTSYS;
	case -EAGAIN:
	case -EINPROGRESS:
		return test_bit(CONN_ABORTED, &c->bits) ? -ECONNRESET : -ETIMEDOUT;
	case -EPIPE:
	case -ENOTCONN:
	case -ECONNABORTED:
	case -ESHUTDOWN:
		return -ECONNRESET;
	}
	return err;
}

int ctm_pause(unsigned int ms)
{
	sigset_t old;
	long left;

	hold_signals(&old);
	left = schedule_timeout_interruptible(msecs_to_jiffies(ms));
	release_signals(&old);
	if (!left || !has_signals())
		return 0;
	return fatal_signal_pending(current) ? -EINTR : -ERESTARTSYS;
}

/* ---- connection lifetime ---- */

static struct ctm_conn *conn_new(struct socket *sock, bool incoming)
{
	struct ctm_conn *c = kzalloc(sizeof(*c), GFP_KERNEL);

	if (!c)
		return NULL;
	kref_init(&c->ref);
	INIT_LIST_HEAD(&c->all);
	c->sock = sock;
	c->incoming = incoming;
	tcp_sock_set_nodelay(sock->sk);
	sock_set_keepalive(sock->sk);
	tcp_sock_set_keepidle(sock->sk, 10);
	tcp_sock_set_keepintvl(sock->sk, 5);
	tcp_sock_set_keepcnt(sock->sk, 3);
	return c;
}

static void conn_free(struct kref *ref)
{
	struct ctm_conn *c = container_of(ref, struct ctm_conn, ref);

	ctm_slot_put(&c->slot);
	sock_release(c->sock);
	kfree(c->ahead);
	kfree(c);
}

bool ctm_conn_charge(struct ctm_conn *c, u32 uid)
{
	return ctm_slot_take(&user_conns, &c->slot, c->peer, uid);
}

/* Add @c to the list, where ctm_tcp_down() finds it. Fails if the node is down. */
static bool conn_enter(struct ctm_conn *c)
{
	bool up;

	spin_lock(&net.lock);
	up = net.up;
	if (up)
		list_add_tail(&c->all, &net.conns);
	spin_unlock(&net.lock);
	return up;
}

bool ctm_conn_aborted(const struct ctm_conn *c)
{
	return test_bit(CONN_ABORTED, &c->bits);
}

void ctm_conn_abort(struct ctm_conn *c)
{
	set_bit(CONN_ABORTED, &c->bits);
	kernel_sock_shutdown(c->sock, SHUT_RDWR);
}

void ctm_conn_close(struct ctm_conn *c)
{
	if (IS_ERR_OR_NULL(c))
		return;
	spin_lock(&net.lock);
	list_del_init(&c->all);
	spin_unlock(&net.lock);
	kernel_sock_shutdown(c->sock, SHUT_RDWR);
	kref_put(&c->ref, conn_free);
}

/* Abort every connection that @match selects. Shutdown sleeps, so the scan restarts each time. */
static void abort_matching(bool (*match)(const struct ctm_conn *c, u64 arg), u64 arg)
{
	struct ctm_conn *c, *found;

	do {
		found = NULL;
		spin_lock(&net.lock);
		list_for_each_entry(c, &net.conns, all) {
			if (test_bit(CONN_ABORTED, &c->bits) || !match(c, arg))
				continue;
			set_bit(CONN_ABORTED, &c->bits);
			kref_get(&c->ref);
			found = c;
			break;
		}
		spin_unlock(&net.lock);
		if (found) {
			kernel_sock_shutdown(found->sock, SHUT_RDWR);
			kref_put(&found->ref, conn_free);
		}
	} while (found);
}

static bool match_all(const struct ctm_conn *c, u64 arg)
{
	return true;
}

static bool match_id(const struct ctm_conn *c, u64 id)
{
	return c->peer == id;
}

static bool match_boot(const struct ctm_conn *c, u64 boot)
{
	return c->boot == boot;
}

static bool match_stream(const struct ctm_conn *c, u64 arg)
{
	return c->peer && c->channel != CTM_CHANNEL_CALL;
}

static bool match_stale(const struct ctm_conn *c, u64 arg)
{
	return c->peer && !ctm_auth_knows(c->by);
}

static bool match_handshaking(const struct ctm_conn *c, u64 arg)
{
	return !c->incoming && !c->peer;
}

static bool match_served(const struct ctm_conn *c, u64 channel)
{
	return c->incoming && c->channel == channel;
}

void ctm_conn_abort_peer(u32 id, u64 boot)
{
	/* Boot ids are random 64-bit numbers, so one identifies the node as well. */
	if (boot)
		abort_matching(match_boot, boot);
	else
		abort_matching(match_id, id);
}

void ctm_conn_abort_streams(void)
{
	abort_matching(match_stream, 0);
}

void ctm_conn_abort_stale(void)
{
	abort_matching(match_stale, 0);
}

void ctm_conn_abort_handshakes(void)
{
	abort_matching(match_handshaking, 0);
}

void ctm_conn_set_timeout(struct ctm_conn *c, unsigned int timeout_ms)
{
	long t = timeout_ms ? max(msecs_to_jiffies(timeout_ms), 1ul) : MAX_SCHEDULE_TIMEOUT;

	WRITE_ONCE(c->sock->sk->sk_rcvtimeo, t);
	WRITE_ONCE(c->sock->sk->sk_sndtimeo, t);
	WRITE_ONCE(c->deadline, 0);
}

/* Limit all receives together, until the next ctm_conn_set_timeout(). */
static void set_deadline(struct ctm_conn *c, unsigned long deadline)
{
	long left = deadline - jiffies;

	ctm_conn_set_timeout(c, left > 0 ? max(jiffies_to_msecs(left), 1u) : 1);
	WRITE_ONCE(c->deadline, deadline ?: 1);
}

u32 ctm_conn_peer(const struct ctm_conn *c)
{
	return c->peer;
}

enum ctm_channel ctm_conn_channel(const struct ctm_conn *c)
{
	return c->channel;
}

u64 ctm_conn_peer_boot(const struct ctm_conn *c)
{
	return c->boot;
}

u64 ctm_conn_bytes_sent(const struct ctm_conn *c)
{
	return c->sent;
}

/* ---- sending ---- */

/* Send all of msg_iter, or fail. */
static int send_all(struct ctm_conn *c, struct msghdr *msg)
{
	sigset_t old;
	int ret = 0;

	if (test_bit(CONN_ABORTED, &c->bits))
		return -ECONNRESET;
	if (test_bit(CONN_TLS, &c->bits)) {
		c->records += 1 + msg_data_left(msg) / RECORD_BYTES;
		if (c->records > min(READ_ONCE(tls_records), RECORDS_MAX)) {
			ctm_conn_abort(c);	/* make the receiving thread fail too */
			return -ECONNRESET;
		}
	}
	hold_signals(&old);
	while (msg_data_left(msg)) {
		ret = sock_sendmsg(c->sock, msg);
		if (ret < 0)
			break;
		c->sent += ret;
		trace_conn_sent(c->peer, c->channel, ret, c->sent);
	}
	release_signals(&old);
	return ret < 0 ? translate_sock_error(c, ret) : 0;
}

int ctm_conn_send(struct ctm_conn *c, const void *buf, size_t len, bool more)
{
	struct kvec kv = { .iov_base = (void *)buf, .iov_len = len };
	struct msghdr msg = { .msg_flags = MSG_NOSIGNAL | (more ? MSG_MORE : 0) };

	iov_iter_kvec(&msg.msg_iter, ITER_SOURCE, &kv, 1, len);
	return send_all(c, &msg);
}

int ctm_conn_send_bvec(struct ctm_conn *c, struct bio_vec *bv, unsigned int nr,
		       size_t bytes, bool more)
{
	struct msghdr msg = {
		.msg_flags = MSG_NOSIGNAL | MSG_SPLICE_PAGES | (more ? MSG_MORE : 0),
	};

	iov_iter_bvec(&msg.msg_iter, ITER_SOURCE, bv, nr, bytes);
	return send_all(c, &msg);
}

/* ---- receiving ---- */

/*
 * TLS stops between records of different types and reports the type only in a control message.
 * Peers send only application data, so any other record, such as an alert, ends the connection.
 */
static int record_is_data(const struct msghdr *msg, const char *control)
{
	const struct cmsghdr *cmsg = (const struct cmsghdr *)control;

	if (msg->msg_control == control)	/* no control message was stored */
		return 1;
	return cmsg->cmsg_level == SOL_TLS && cmsg->cmsg_type == TLS_GET_RECORD_TYPE &&
	       *(const u8 *)CMSG_DATA(cmsg) == RECORD_DATA;
}

static int recv_some(struct ctm_conn *c, struct iov_iter *to, int flags)
{
	char control[CMSG_SPACE(sizeof(u8))] __aligned(sizeof(long));
	struct msghdr msg = { .msg_iter = *to };
	int ret;

	if (test_bit(CONN_TLS, &c->bits)) {
		msg.msg_control = control;
		msg.msg_controllen = sizeof(control);
	}
	ret = sock_recvmsg(c->sock, &msg, flags | MSG_NOSIGNAL);
	/* TLS reports an error once, ahead of data that arrived before it. Read that data too. */
	if (ret < 0 && READ_ONCE(c->sock->sk->sk_shutdown) & RCV_SHUTDOWN) {
		int late = sock_recvmsg(c->sock, &msg, flags | MSG_NOSIGNAL);

		ret = late > 0 ? late : ret;
	}
	*to = msg.msg_iter;
	if (ret > 0 && msg.msg_control && !record_is_data(&msg, control))
		return -ECONNRESET;
	return ret;
}

static int take_ahead(struct ctm_conn *c, struct iov_iter *to)
{
	size_t n = min_t(size_t, iov_iter_count(to), c->ahead_to - c->ahead_from);
	size_t got = n ? copy_to_iter(c->ahead + c->ahead_from, n, to) : 0;

	c->ahead_from += got;
	return got == n ? 1 : -EFAULT;
}

/* Refill the read-ahead buffer, which must be empty, with whatever has arrived. */
static int fill_ahead(struct ctm_conn *c)
{
	struct kvec kv = { .iov_base = c->ahead, .iov_len = AHEAD_BYTES };
	struct iov_iter to;
	int ret;

	iov_iter_kvec(&to, ITER_DEST, &kv, 1, AHEAD_BYTES);
	ret = recv_some(c, &to, 0);
	c->ahead_from = 0;
	c->ahead_to = max(ret, 0);
	return ret;
}

static int recv_step(struct ctm_conn *c, struct iov_iter *to)
{
	unsigned long deadline = READ_ONCE(c->deadline);

	if (deadline)
		set_deadline(c, deadline);
	if (c->ahead_from < c->ahead_to)
		return take_ahead(c, to);
	if (c->ahead && iov_iter_count(to) < AHEAD_BYTES)
		return fill_ahead(c);
	return recv_some(c, to, MSG_WAITALL);
}

int ctm_conn_read_ahead(struct ctm_conn *c)
{
	if (!c->ahead)
		c->ahead = kmalloc(AHEAD_BYTES, GFP_KERNEL_ACCOUNT);
	return c->ahead ? 0 : -ENOMEM;
}

const void *ctm_conn_ahead(const struct ctm_conn *c, size_t *len)
{
	*len = c->ahead_to - c->ahead_from;
	return c->ahead + c->ahead_from;
}

int ctm_conn_recv_iter(struct ctm_conn *c, struct iov_iter *to)
{
	sigset_t old;
	int ret = 1;

	if (test_bit(CONN_ABORTED, &c->bits))
		return -ECONNRESET;
	hold_signals(&old);
	while (iov_iter_count(to)) {
		ret = recv_step(c, to);
		if (ret <= 0)
			break;
	}
	release_signals(&old);
	if (!ret)
		return -ECONNRESET;
	return ret < 0 ? translate_sock_error(c, ret) : 0;
}

int ctm_conn_recv(struct ctm_conn *c, void *buf, size_t len)
{
	struct kvec kv = { .iov_base = buf, .iov_len = len };
	struct iov_iter to;

	iov_iter_kvec(&to, ITER_DEST, &kv, 1, len);
	return ctm_conn_recv_iter(c, &to);
}

static bool conn_is_readable(struct ctm_conn *c)
{
	__poll_t mask = READ_ONCE(c->sock->ops)->poll(NULL, c->sock, NULL);

	return mask & (EPOLLIN | EPOLLRDHUP | EPOLLHUP | EPOLLERR);
}

int ctm_conn_poll(struct ctm_conn *c, unsigned int timeout_ms)
{
	sigset_t old;
	long ret;

	if (test_bit(CONN_ABORTED, &c->bits))
		return -ECONNRESET;
	if (!timeout_ms || c->ahead_from < c->ahead_to)
		return c->ahead_from < c->ahead_to || conn_is_readable(c);
	hold_signals(&old);
	ret = wait_event_interruptible_timeout(*sk_sleep(c->sock->sk), conn_is_readable(c),
					       msecs_to_jiffies(timeout_ms));
	release_signals(&old);
	if (ret < 0)
		return translate_sock_error(c, ret);
	return ret > 0;
}

/* ---- a connection as the back end of a file ---- */

struct ctm_conn *ctm_conn_get(struct ctm_conn *c)
{
	kref_get(&c->ref);
	return c;
}

void ctm_conn_put(struct ctm_conn *c)
{
	kref_put(&c->ref, conn_free);
}

void ctm_conn_set_patience(struct ctm_conn *c, unsigned int ms)
{
	READ_ONCE(c->sock->ops)->setsockopt(c->sock, SOL_TCP, TCP_USER_TIMEOUT, KERNEL_SOCKPTR(&ms),
					    sizeof(ms));
}

ssize_t ctm_conn_read(struct ctm_conn *c, struct iov_iter *to, bool wait)
{
	return recv_some(c, to, wait ? 0 : MSG_DONTWAIT);
}

/*
 * Count @len bytes against the key's limit and return true if it is exceeded. These connections
 * cannot be reopened and most of their writes are short. So count cipher blocks, which the limit is
 * really about, instead of records.
 */
static bool key_limit_reached(struct ctm_conn *c, size_t len)
{
	if (!test_bit(CONN_TLS, &c->bits))
		return false;
	c->records += 2 + len / CIPHER_BLOCK;
	return c->records / (RECORD_BYTES / CIPHER_BLOCK) > min(READ_ONCE(tls_records),
								RECORDS_MAX);
}

ssize_t ctm_conn_write(struct ctm_conn *c, struct iov_iter *from, bool wait)
{
	struct msghdr msg = { .msg_iter = *from,
			      .msg_flags = MSG_NOSIGNAL | (wait ? 0 : MSG_DONTWAIT) };
	int ret;

	ret = sock_sendmsg(c->sock, &msg);
	*from = msg.msg_iter;
	if (ret > 0) {
		c->sent += ret;
		if (key_limit_reached(c, ret))
			ctm_conn_abort(c);
	}
	return ret;
}

__poll_t ctm_conn_file_poll(struct ctm_conn *c, struct file *f, struct poll_table_struct *pt)
{
	__poll_t mask = READ_ONCE(c->sock->ops)->poll(f, c->sock, pt);

	/* Let the next read or write report the end of the connection. */
	if (mask & (EPOLLRDHUP | EPOLLHUP | EPOLLERR))
		mask |= EPOLLIN | EPOLLRDNORM | EPOLLOUT | EPOLLWRNORM;
	return mask & (EPOLLIN | EPOLLRDNORM | EPOLLOUT | EPOLLWRNORM);
}

/* ---- outgoing connections ---- */

static struct ctm_conn *conn_connect(const struct ctm_addr *addr, unsigned long deadline, char *why)
{
	struct ctm_node_config cfg;
	struct sockaddr_storage ss;
	struct socket *sock;
	struct ctm_conn *c;
	sigset_t old;
	int err, len;

	ctm_node_config(&cfg);
	len = ctm_sockaddr(&ss, addr);
	if (len < 0) {
		snprintf(why, CTM_REASON_MAX, "this node has only an IPv4 address");
		return ERR_PTR(len);
	}
	sock = ctm_net_socket(&cfg, SOCK_STREAM, 0);
	if (IS_ERR(sock))
		return ERR_CAST(sock);
	c = conn_new(sock, false);
	if (!c) {
		sock_release(sock);
		return ERR_PTR(-ENOMEM);
	}
	c->addr = *addr;
	err = -ENETDOWN;
	if (!conn_enter(c))
		goto err_close;
	set_deadline(c, deadline);
	hold_signals(&old);
	err = translate_sock_error(c, kernel_connect(sock, (struct sockaddr_unsized *)&ss, len, 0));
	release_signals(&old);
	if (err)
		goto err_close;
	return c;

err_close:
	if (err == -ETIMEDOUT || err == -EHOSTUNREACH || err == -ENETUNREACH)
		snprintf(why, CTM_REASON_MAX,
			 "does not answer: is the node there, and TCP port %u open?", addr->port);
	else if (err == -ECONNREFUSED)
		snprintf(why, CTM_REASON_MAX,
			 "refuses connections: is the node up (continuumctl up)?");
	else
		snprintf(why, CTM_REASON_MAX, "cannot connect (%s)", ctm_error_string(err));
	ctm_conn_close(c);
	return ERR_PTR(err);
}

static int start_tls(struct ctm_conn *c, const struct ctm_hello *h, bool rx, bool tx)
{
	struct ctm_key key;
	int err = 0;

	if (rx) {
		ctm_key_derive(&h->root, h->initiator ? CTM_LABEL_TLS_IN : CTM_LABEL_TLS_OUT, &key);
		err = ctm_ktls_attach(c->sock) ?: ctm_ktls_key(c->sock, false, &key);
	}
	if (tx && !err) {
		ctm_key_derive(&h->root, h->initiator ? CTM_LABEL_TLS_OUT : CTM_LABEL_TLS_IN, &key);
		err = ctm_ktls_key(c->sock, true, &key);
	}
	memzero_explicit(&key, sizeof(key));
	if (tx && !err)
		set_bit(CONN_TLS, &c->bits);
	return err;
}

static void explain_tls_error(int err, char *why)
{
	if (err == -ENOTCONN)
		snprintf(why, CTM_REASON_MAX,
			 "continuumd is not running: this kernel needs it for encrypted connections");
	else if (err == -ENOENT)
		snprintf(why, CTM_REASON_MAX,
			 "the kernel cannot encrypt: modprobe tls gcm (or continuumctl set encrypt off, in the whole cluster)");
	else
		snprintf(why, CTM_REASON_MAX, "kernel TLS failed (%s)", ctm_error_string(err));
}

/*
 * Record the peer and its key, which makes the connection visible to ctm_conn_abort_stale(). The
 * key may have been removed just before that, so check it again.
 */
static int set_conn_peer(struct ctm_conn *c, const struct ctm_hello *h)
{
	memcpy(c->by, h->by, sizeof(c->by));
	c->boot = h->boot;
	smp_store_release(&c->peer, h->id);	/* set it after the fields above */
	return ctm_auth_knows(c->by) ? 0 : -EKEYREJECTED;
}

struct ctm_conn *ctm_conn_handshake(const struct ctm_addr *addr, u32 want,
				    enum ctm_channel channel, bool session,
				    unsigned int timeout_ms, char *why)
{
	unsigned long deadline = jiffies + max(msecs_to_jiffies(timeout_ms), 1ul);
	struct ctm_hello h = { .channel = channel, .addr = *addr };
	struct ctm_node_config cfg;
	struct ctm_conn *c;
	int err;

	why[0] = '\0';
	if (!ctm_node_is_up()) {
		snprintf(why, CTM_REASON_MAX, "the node is not up: continuumctl up");
		return ERR_PTR(-ENETDOWN);
	}
	if (ctm_peers_left()) {		/* a handshake would mark this node alive again */
		snprintf(why, CTM_REASON_MAX, "this node has left its cluster: continuumctl join");
		return ERR_PTR(-ENETDOWN);
	}
	ctm_node_config(&cfg);
	h.flags = (cfg.encrypt ? CTM_WIRE_HELLO_ENCRYPT : 0) |
		  (session ? CTM_WIRE_HELLO_SESSION : 0);
	c = conn_connect(addr, deadline, why);
	if (IS_ERR(c))
		return c;
	set_deadline(c, deadline);
	c->channel = channel;
	err = ctm_hello_ask(c, want, &h, why);
	if (err)
		goto err_close;
	err = set_conn_peer(c, &h);
	if (err) {
		strscpy(why, "the cluster key was removed during the handshake", CTM_REASON_MAX);
		goto err_close;
	}
	if (h.flags & CTM_WIRE_HELLO_ENCRYPT) {
		err = start_tls(c, &h, true, true);
		if (err) {
			explain_tls_error(err, why);
			goto err_close;
		}
	}
	err = ctm_peer_met(&h);
	if (err)
		goto err_close;
	memzero_explicit(&h.root, sizeof(h.root));
	ctm_conn_set_timeout(c, 0);
	return c;

err_close:
	memzero_explicit(&h.root, sizeof(h.root));
	ctm_conn_close(c);
	return ERR_PTR(err);
}

/*
 * Page faults use a host's remote file connection with mmap_lock held. Other sockets access user
 * memory under their socket locks, but this one never does. Give its locks their own lockdep
 * classes, as NFS does in xs_reclassify_socket(). The locks are not held at this point, because the
 * home node waits for this side to send first.
 */
static void reclassify_locks(struct ctm_conn *c)
{
#ifdef CONFIG_LOCKDEP
	static struct lock_class_key rfile_sk_lock, rfile_tx_lock;

	lockdep_set_class(&c->sock->sk->sk_lock, &rfile_sk_lock);
	if (test_bit(CONN_TLS, &c->bits))
		lockdep_set_class(&tls_get_ctx(c->sock->sk)->tx_lock, &rfile_tx_lock);
#endif
}

struct ctm_conn *ctm_conn_open(u32 node, enum ctm_channel channel, unsigned int timeout_ms,
			       char *said)
{
	char why[CTM_REASON_MAX] = "", name[CTM_NAME_MAX];
	struct ctm_addr addr;
	struct ctm_conn *c;
	int err;

	err = ctm_node_is_up() ? ctm_peer_addr(node, &addr) : -ENETDOWN;
	c = err ? ERR_PTR(err) : ctm_conn_handshake(&addr, node, channel, false, timeout_ms, why);
	if (!IS_ERR(c) && channel == CTM_CHANNEL_RFILE)
		reclassify_locks(c);
	if (IS_ERR(c) && said) {
		if (why[0])
			strscpy(said, why, CTM_REASON_MAX);
		else
			snprintf(said, CTM_REASON_MAX, "cannot connect: %s",
				 ctm_error_string(PTR_ERR(c)));
	} else if (IS_ERR(c) && why[0]) {
		ctm_peer_name(node, name);
		pr_warn_ratelimited("continuum: node %s: %s\n", name, why);
	}
	return c;
}

/* ---- incoming connections ---- */

/* Call only for an authenticated peer. */
static void enlarge_recv_window(struct ctm_conn *c)
{
	int clamp = HANDOFF_ROOM;

	sock_set_rcvbuf(c->sock->sk, HANDOFF_ROOM);
	/* The clamp was set at accept time. Unless it is raised, the window stays small. */
	READ_ONCE(c->sock->ops)->setsockopt(c->sock, SOL_TCP, TCP_WINDOW_CLAMP,
					    KERNEL_SOCKPTR(&clamp), sizeof(clamp));
}

/* Run the handshake and start TLS. On success the peer is in the peer table. */
static int conn_admit(struct ctm_conn *c)
{
	struct ctm_hello h = { .addr = c->addr };
	enum ctm_wire_status status = CTM_WIRE_OK;
	struct ctm_hello_state st;
	int err, err2;

	set_deadline(c, jiffies + msecs_to_jiffies(HELLO_MS));
	err = ctm_hello_answer(c, &h, &st);
	if (err)
		goto out;
	c->channel = h.channel;
	err = set_conn_peer(c, &h);
	if (err)
		goto out;
	/* On a homefs connection many requests may queue up behind one slow disk. */
	if (c->channel == CTM_CHANNEL_HANDOFF || c->channel == CTM_CHANNEL_HOMEFS)
		enlarge_recv_window(c);
	if (h.flags & CTM_WIRE_HELLO_ENCRYPT) {
		err = start_tls(c, &h, true, false);
		if (err)
			status = CTM_WIRE_NO_TLS;
	}
	if (!err) {
		err = ctm_peer_met(&h);
		if (err)
			status = err == -ENETDOWN ? CTM_WIRE_LEFT : CTM_WIRE_BUSY;
	}
	err2 = ctm_hello_welcome(c, &st, status);
	err = err ?: err2;
	if (!err && (h.flags & CTM_WIRE_HELLO_ENCRYPT))
		err = start_tls(c, &h, false, true);
out:
	memzero_explicit(&h.root, sizeof(h.root));
	memzero_explicit(&st, sizeof(st));
	ctm_conn_set_timeout(c, 0);
	return err;
}

static void conn_serve(struct ctm_conn *c)
{
	void (*serve)(struct ctm_conn *c);

	spin_lock(&net.lock);
	serve = net.up ? net.serve[c->channel] : NULL;
	if (serve)
		net.serving[c->channel]++;
	spin_unlock(&net.lock);
	if (!serve)
		return;
	serve(c);
	spin_lock(&net.lock);
	net.serving[c->channel]--;
	spin_unlock(&net.lock);
	wake_up_all(&net.wait);
}

static int conn_thread(void *arg)
{
	struct ctm_conn *c = arg;
	int err = conn_admit(c);

	clear_bit(CONN_HALF_OPEN, &c->bits);
	if (!err)
		conn_serve(c);
	kernel_sock_shutdown(c->sock, SHUT_RDWR);
	spin_lock(&net.lock);
	list_del_init(&c->all);
	list_add_tail(&c->finished, &net.finished);
	spin_unlock(&net.lock);
	schedule_work(&net.reaper);
	return 0;
}

static void join_finished_threads(struct work_struct *work)
{
	struct ctm_conn *c;

	for (;;) {
		spin_lock(&net.lock);
		c = list_first_entry_or_null(&net.finished, struct ctm_conn, finished);
		if (c)
			list_del(&c->finished);
		spin_unlock(&net.lock);
		if (!c)
			return;
		kthread_stop(c->thread);
		put_task_struct(c->thread);
		kref_put(&c->ref, conn_free);
		spin_lock(&net.lock);
		net.incoming--;
		spin_unlock(&net.lock);
		wake_up_all(&net.wait);
	}
}

/* Unauthenticated clients must not lock members out, so abort the oldest handshake when full. */
static void evict_oldest_handshake(void)
{
	struct ctm_conn *c, *oldest = NULL;
	unsigned int n = 0;

	spin_lock(&net.lock);
	list_for_each_entry(c, &net.conns, all) {
		if (!test_bit(CONN_HALF_OPEN, &c->bits) || test_bit(CONN_ABORTED, &c->bits))
			continue;
		if (!n++)
			oldest = c;
	}
	if (n >= HALF_OPEN_MAX)
		kref_get(&oldest->ref);
	else
		oldest = NULL;
	spin_unlock(&net.lock);
	if (oldest) {
		ctm_conn_abort(oldest);
		kref_put(&oldest->ref, conn_free);
	}
}

bool ctm_conn_crowded(u32 id, enum ctm_channel channel)
{
	struct ctm_conn *c;
	unsigned int n = 0;

	spin_lock(&net.lock);
	list_for_each_entry(c, &net.conns, all)
		n += c->incoming && c->peer == id && c->channel == channel;
	spin_unlock(&net.lock);
	return n >= PER_PEER_MAX;
}

static void start_conn_thread(struct socket *sock)
{
	struct sockaddr_storage ss;
	struct ctm_conn *c;
	bool room;

	evict_oldest_handshake();
	c = conn_new(sock, true);
	if (!c) {
		sock_release(sock);
		return;
	}
	if (kernel_getpeername(sock, (struct sockaddr *)&ss) < 0)
		goto err_free;
	addr_of(&c->addr, &ss);
	set_bit(CONN_HALF_OPEN, &c->bits);
	c->thread = kthread_create(conn_thread, c, "ctm_conn");
	if (IS_ERR(c->thread))
		goto err_free;
	get_task_struct(c->thread);

	spin_lock(&net.lock);
	room = net.up && net.incoming < INCOMING_MAX;
	if (room) {
		net.incoming++;
		list_add_tail(&c->all, &net.conns);
	}
	spin_unlock(&net.lock);
	if (!room)
		goto err_thread;
	wake_up_process(c->thread);
	return;

err_thread:
	kthread_stop(c->thread);	/* it never ran */
	put_task_struct(c->thread);
err_free:
	kref_put(&c->ref, conn_free);
}

static int accept_loop(void *arg)
{
	struct socket *sock;
	int err;

	while (!kthread_should_stop()) {
		err = kernel_accept(net.listener, &sock, 0);
		if (!err)
			start_conn_thread(sock);
		else if (!kthread_should_stop())
			schedule_timeout_interruptible(HZ / 10);	/* e.g. out of memory */
	}
	return 0;
}

/* ---- channels ---- */

bool ctm_channel_served(enum ctm_channel channel)
{
	return channel > 0 && channel < CTM_CHANNEL_MAX && READ_ONCE(net.serve[channel]);
}

static bool channel_is_idle(enum ctm_channel channel)
{
	bool ret;

	spin_lock(&net.lock);
	ret = !net.serving[channel];
	spin_unlock(&net.lock);
	return ret;
}

void ctm_channel_serve(enum ctm_channel channel, void (*serve)(struct ctm_conn *c))
{
	if (WARN_ON(channel <= 0 || channel >= CTM_CHANNEL_MAX))
		return;
	spin_lock(&net.lock);
	WRITE_ONCE(net.serve[channel], serve);
	spin_unlock(&net.lock);
	if (serve)
		return;
	abort_matching(match_served, channel);
	wait_event(net.wait, channel_is_idle(channel));
}

/* ---- up and down ---- */

int ctm_bind_failed(const struct ctm_node_config *cfg, const char *proto, int err, char *why)
{
	struct ctm_addr addr = { .ip = cfg->addr, .port = cfg->port };
	char text[CTM_ADDR_TEXT];

	ctm_addr_text(&addr, text);
	if (err == -EADDRINUSE)
		snprintf(why, CTM_REASON_MAX,
			 "%s port %u is in use by another program: set port in continuum.conf",
			 proto, cfg->port);
	else if (err == -EADDRNOTAVAIL)
		snprintf(why, CTM_REASON_MAX,
			 "%s is not an address of this machine: set address in continuum.conf",
			 text);
	else
		snprintf(why, CTM_REASON_MAX, "cannot listen on %s %s (%s)", proto, text,
			 ctm_error_string(err));
	return err;
}

int ctm_tcp_up(const struct ctm_node_config *cfg, char *why)
{
	int err;

	net.family = ipv6_addr_v4mapped(&cfg->addr) ? AF_INET : AF_INET6;
	net.listener = ctm_net_socket(cfg, SOCK_STREAM, cfg->port);
	if (IS_ERR(net.listener)) {
		err = PTR_ERR(net.listener);
		net.listener = NULL;
		return ctm_bind_failed(cfg, "TCP", err, why);
	}
	err = kernel_listen(net.listener, 128);
	if (err) {
		ctm_bind_failed(cfg, "TCP", err, why);
		goto err_release;
	}
	net.accepter = kthread_create(accept_loop, NULL, "ctm_accept");
	if (IS_ERR(net.accepter)) {
		err = PTR_ERR(net.accepter);
		goto err_release;
	}
	get_task_struct(net.accepter);
	spin_lock(&net.lock);
	net.up = true;
	spin_unlock(&net.lock);
	wake_up_process(net.accepter);
	return 0;

err_release:
	sock_release(net.listener);
	net.listener = NULL;
	return err;
}

static bool all_reaped(void)
{
	bool ret;

	spin_lock(&net.lock);
	ret = !net.incoming;
	spin_unlock(&net.lock);
	return ret;
}

void ctm_tcp_down(void)
{
	if (!net.listener)
		return;
	spin_lock(&net.lock);
	net.up = false;
	spin_unlock(&net.lock);
	kernel_sock_shutdown(net.listener, SHUT_RDWR);
	kthread_stop(net.accepter);
	put_task_struct(net.accepter);
	/* The accept thread has stopped, so no connection can be added after this. */
	abort_matching(match_all, 0);
	wait_event(net.wait, all_reaped());
	sock_release(net.listener);
	net.listener = NULL;
}

void ctm_tcp_exit(void)
{
	flush_work(&net.reaper);
}
