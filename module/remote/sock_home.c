// SPDX-License-Identifier: GPL-2.0
/*
 * Remote sockets on the home node: performing one operation on a socket.
 *
 * As in file_exec.c, this code runs in a thread of the deputy, with reduced credentials. A
 * blocking operation is tried with MSG_DONTWAIT and parked until the socket's next wakeup. Trying
 * before polling means that a socket in the wrong state returns its error immediately. Received
 * data is kept with the result until the host acknowledges it, so no byte, message or connection is
 * lost in transit.
 *
 * Descriptors, credentials and relative names of a unix socket would be the deputy's. An operation
 * that involves them has no effect and returns CTM_RW_RECALL, and the process comes home for it.
 *
 * The kernel exports the security hooks only for creating a socket, sending and receiving. If this
 * node has a policy that uses the other hooks, the process comes home for those calls too.
 */
#include <linux/file.h>
#include <linux/filter.h>
#include <linux/fs_struct.h>
#include <linux/in.h>
#include <linux/in6.h>
#include <linux/moduleparam.h>
#include <linux/net.h>
#include <linux/nsproxy.h>
#include <linux/poll.h>
#include <linux/socket.h>
#include <linux/tcp.h>
#include <linux/uaccess.h>
#include <net/af_unix.h>
#include <net/sock.h>
#include <net/tcp_states.h>

#include "compat/compat.h"
#include "process/recall.h"
#include "process/servers.h"
#include "remote/changes.h"
#include "remote/file_internal.h"
#include "remote/sock.h"
#include "remote/sock_save.h"

/* Flags that a program may pass. The others are internal to the kernel or need its memory. */
#define SEND_FLAGS	(MSG_OOB | MSG_DONTROUTE | MSG_EOR | MSG_CONFIRM | MSG_MORE | MSG_NOSIGNAL)
#define RECV_FLAGS	(MSG_OOB | MSG_PEEK | MSG_TRUNC | MSG_ERRQUEUE)

#define OPTION_NAME_MAX	2047	/* no protocol has higher numbers */

#define WANT_IN		(EPOLLIN | EPOLLRDNORM | EPOLLRDBAND | EPOLLHUP)
#define WANT_OUT	(EPOLLOUT | EPOLLWRNORM | EPOLLWRBAND | EPOLLHUP)

__poll_t ctm_hsock_want(const struct ctm_hop *op)
{
	switch (op->op) {
	case CTM_RW_SOCK_RECV:
		return op->a & (MSG_DONTWAIT | MSG_ERRQUEUE | MSG_OOB) ? 0 : WANT_IN;
	case CTM_RW_SOCK_ACCEPT:
		return op->a & MSG_DONTWAIT ? 0 : WANT_IN;
	case CTM_RW_SOCK_SEND:
	case CTM_RW_SOCK_CONNECT:
		return op->a & MSG_DONTWAIT ? 0 : WANT_OUT;
	default:
		return 0;
	}
}

/* jiffies_to_msecs() wraps after 49 days, and programs write "for ever" as a larger number. */
static __le64 encode_timeout(long timeout)
{
	return cpu_to_le64(DIV_ROUND_UP_ULL(ctm_sock_timeout_us(timeout), USEC_PER_MSEC));
}

void ctm_hsock_info(const struct sock *sk, struct ctm_rw_sock *info)
{
	unsigned int i;

	memset(info, 0, sizeof(*info));
	info->family = cpu_to_le16(sk->sk_family);
	info->type = cpu_to_le16(sk->sk_type);
	info->protocol = cpu_to_le16(sk->sk_protocol);
	info->listens = READ_ONCE(sk->sk_state) == TCP_LISTEN;
	info->error = READ_ONCE(sk->sk_err);
	for (i = 0; i < CTM_RW_SOCK_OPTS; i++)
		info->opts[i] = cpu_to_le32(ctm_sock_opt(sk, i));
	info->rcvtimeo_ms = encode_timeout(READ_ONCE(sk->sk_rcvtimeo));
	info->sndtimeo_ms = encode_timeout(READ_ONCE(sk->sk_sndtimeo));
}

/* ---- sending and receiving ---- */

/* The netlink sockets that can stay at home are treated like those of the network. */
static bool is_inet(const struct socket *sock)
{
	return sock->sk->sk_family != AF_UNIX;
}

static bool is_stream(const struct socket *sock)
{
	return sock->type == SOCK_STREAM;
}

static int recall(struct ctm_hop *op, const char *why)
{
	ctm_recall_note(op->rf->p, why);
	return CTM_RW_RECALL;
}

/* Returns CTM_RW_RECALL for a path whose meaning depends on the task, otherwise 0. */
static int check_name(struct ctm_hop *op, const struct socket *sock,
		      const struct sockaddr_storage *name)
{
	const char *path = ((const struct sockaddr_un *)name)->sun_path;

	if (is_inet(sock) || name->ss_family != AF_UNIX || !path[0])
		return 0;
	if (op->stronger)		/* the user chooses the deputy's mounts */
		return recall(op, "names a unix socket with more rights than its user");
	if (path[0] == '/' && !str_has_prefix(path, "/proc/") && !str_has_prefix(path, "/dev/fd/"))
		return 0;
	return recall(op, "uses a relative name for a unix socket");
}

/*
 * Could a receiver get wrong credentials with this message? A member would see the deputy's pid.
 * Anybody would see the effective ids of a sender that has other real ones.
 */
static bool signs_message(const struct ctm_hop *op, struct socket *sock, bool named)
{
	bool hides_ids = !op->stronger && le64_to_cpu(op->by.caps) & CTM_RW_SETID;
	struct sock *peer;
	bool ret;

	if (!hides_ids && !READ_ONCE(op->rf->passes_creds))
		return false;
	peer = named ? NULL : ctm_unix_peer(sock->sk);
	if (!peer)
		return named;
	rcu_read_lock();		/* a connection has no socket until it is accepted */
	ret = ctm_sock_passes(peer) || (!READ_ONCE(peer->sk_socket) && !sock_flag(peer, SOCK_DEAD));
	rcu_read_unlock();
	sock_put(peer);
	return ret;
}

/*
 * Completes @op. After a partial transfer it returns the byte count and leaves the error pending
 * for the next call, as a local socket does.
 */
static enum ctm_hexec set_result(struct ctm_hop *op, s64 ret)
{
	struct sock *sk = op->done && ret < 0 && ret != -EPIPE && ret != -EAGAIN &&
			  ret != CTM_RW_RECALL ? ctm_sock_of(op->hf->file) : NULL;

	if (sk)
		cmpxchg(&sk->sk_err, 0, -(int)ret);
	op->ret = op->done ? op->done : ret;
	return CTM_HEXEC_DONE;
}

static int send_once(struct ctm_hop *op, struct socket *sock)
{
	u32 name = (u32)op->b, control = op->b >> 32;
	u8 *at = op->data + ctm_rw_part(name), *bytes = at + ctm_rw_part(control);
	struct sockaddr_storage to = {};
	struct msghdr msg = {
		.msg_flags = (op->a & SEND_FLAGS) | MSG_DONTWAIT | (op->done ? MSG_NOSIGNAL : 0),
	};
	struct kvec kv = {
		.iov_base = bytes + op->done,
		.iov_len = op->len - (bytes - op->data) - op->done,
	};

	if (name) {
		memcpy(&to, op->data, name);
		msg.msg_name = &to;
		msg.msg_namelen = name;
	}
	if (check_name(op, sock, &to))
		return CTM_RW_RECALL;
	if (!is_inet(sock) && (control || signs_message(op, sock, name)))
		return recall(op, "sends descriptors or credentials on a unix socket");
	if (control) {
		msg.msg_control = at;
		msg.msg_controllen = control;
	}
	return kernel_sendmsg(sock, &msg, &kv, 1, kv.iov_len);
}

/* A blocking stream send continues until all data is sent. Any other send is a single call. */
static enum ctm_hexec do_send(struct ctm_hop *op, struct socket *sock)
{
	u32 len = op->len - ctm_rw_part((u32)op->b) - ctm_rw_part(op->b >> 32);
	bool may_wait = ctm_hop_want(op);
	int n;

	do {
		n = send_once(op, sock);
		if (n == -EAGAIN && may_wait && ctm_hop_ready(op)) {
			n = send_once(op, sock);
			/* Writable, but this message does not fit here or at the receiver. */
			op->by_clock = n == -EAGAIN;
		}
		if (n == -EAGAIN && may_wait)
			return CTM_HEXEC_WAIT;
		if (ctm_interrupted(n))
			return CTM_HEXEC_SIGNAL;
		if (n < 0)
			return set_result(op, n);
		op->done += n;
	} while (is_stream(sock) && may_wait && op->done < len);
	return set_result(op, 0);
}

/* Fills in the header that precedes the address, control messages and data. */
static void fill_recv_header(struct ctm_hop *op, const struct msghdr *msg, u32 name_room,
			     u32 control_room)
{
	struct ctm_rw_recv *r = (void *)op->data;

	r->flags = cpu_to_le32(msg->msg_flags & CTM_RSOCK_TOLD);
	r->name = cpu_to_le32(msg->msg_name ? min_t(u32, msg->msg_namelen, name_room) : 0);
	r->control = cpu_to_le32(control_room - min_t(u32, msg->msg_controllen, control_room));
}

/*
 * nscd sends a descriptor of its cache, and a mapping of that would keep the process at home for
 * good. Without the descriptor, the C library sends each query to nscd instead.
 */
static bool is_nscd(struct socket *sock)
{
	struct sockaddr_storage name = {};

	return ctm_is_nscd(&name, kernel_getpeername(sock, (struct sockaddr *)&name));
}

/* Peek, because a receive would discard descriptors. Returns the number of bytes, or -errno. */
static int peek_plain(struct ctm_hop *op, struct socket *sock, u8 *bytes, u32 room)
{
	struct kvec kv = { .iov_base = bytes, .iov_len = room };
	struct msghdr msg = {};
	int n = kernel_recvmsg(sock, &msg, &kv, 1, room, MSG_PEEK | MSG_DONTWAIT);

	if (n >= 0 && msg.msg_flags & MSG_CTRUNC && !is_nscd(sock))
		return recall(op, "receives descriptors or credentials on a unix socket");
	return n;
}

/* The program's buffer may be larger than @room, and a receive would drop the rest of a message. */
static int check_length(struct ctm_hop *op, struct socket *sock, u32 room)
{
	struct msghdr msg = {};
	int n;

	if (is_inet(sock) || is_stream(sock) || room < CTM_RW_DATA_MAX - CTM_RW_CONTROL_MAX)
		return 0;
	n = kernel_recvmsg(sock, &msg, NULL, 0, 0, MSG_PEEK | MSG_TRUNC | MSG_DONTWAIT);
	return n > (int)room ? recall(op, "receives a very long message") : min(n, 0);
}

static int recv_once(struct ctm_hop *op, struct socket *sock, u8 *bytes, u32 room)
{
	u32 name = (u32)op->b, control = op->b >> 32;
	u8 *at = op->data + sizeof(struct ctm_rw_recv);
	struct sockaddr_storage from = {};
	struct msghdr msg = { .msg_name = name ? &from : NULL };
	struct kvec kv = { .iov_base = bytes, .iov_len = room };
	bool peeks = control && !is_inet(sock) && !(op->a & MSG_OOB);
	int n = check_length(op, sock, room);

	if (n)
		return n;
	if (peeks) {
		n = peek_plain(op, sock, bytes, room);
		if (n < 0)
			return n;
		if (is_stream(sock))	/* do not take what has arrived since */
			room = n;
	}
	if (control && is_inet(sock)) {
		msg.msg_control = at + ctm_rw_part(name);
		msg.msg_controllen = control;
	} else {
		control = 0;
	}
	n = kernel_recvmsg(sock, &msg, &kv, 1, room, (op->a & RECV_FLAGS) | MSG_DONTWAIT);
	if (n < 0)
		return n;
	/* A program at home has taken the message of the peek, and the next one had descriptors. */
	if (peeks && msg.msg_flags & MSG_CTRUNC && !is_nscd(sock))
		ctm_process_add_flags(op->rf->p, CTM_ADOPT_FILE_LOSS);
	fill_recv_header(op, &msg, name, control);
	memcpy(at, &from, min_t(u32, name, sizeof(from)));
	return n;
}

static enum ctm_hexec do_recv(struct ctm_hop *op, struct socket *sock)
{
	u8 *bytes = op->data + sizeof(struct ctm_rw_recv) + ctm_rw_part((u32)op->b) +
		    ctm_rw_part(op->b >> 32);
	u32 room = op->room - (bytes - op->data);
	bool may_wait = ctm_hop_want(op);
	bool all = may_wait && op->a & MSG_WAITALL && is_stream(sock) && !(op->a & MSG_PEEK);
	bool shut;
	int n;

	do {
		/*
		 * After shutdown a datagram socket polls readable forever, and a blocking receive
		 * returns 0. Look first: data and the shutdown may arrive after the attempt.
		 */
		shut = READ_ONCE(sock->sk->sk_shutdown) & RCV_SHUTDOWN;
		mutex_lock(&op->hf->receiving);
		n = recv_once(op, sock, bytes + op->done, room - op->done);
		mutex_unlock(&op->hf->receiving);
		if (n == -EAGAIN && may_wait && shut)
			n = 0;
		if (n == -EAGAIN && may_wait)
			return CTM_HEXEC_WAIT;
		if (ctm_interrupted(n))
			return CTM_HEXEC_SIGNAL;
		if (n < 0)
			return set_result(op, n);
		op->done += min_t(u32, n, room - op->done);
		op->out = bytes - op->data + op->done;
	} while (all && n && op->done < room);
	op->ret = all ? op->done : n;
	return CTM_HEXEC_DONE;
}

/* ---- SO_PEERCRED ---- */

/*
 * Returns the socket whose SO_PEERCRED stands for the holder of @f, with a reference, or NULL. It
 * is the peer of a connection. A listener has the value itself, and copies it to each client.
 */
static struct sock *get_witness(struct file *f)
{
	struct sock *sk = ctm_sock_of(f);

	if (!sk || sk->sk_family != AF_UNIX || sk->sk_type == SOCK_DGRAM)
		return NULL;
	if (READ_ONCE(sk->sk_state) != TCP_LISTEN)
		return ctm_unix_peer(sk);
	sock_hold(sk);
	return sk;
}

u32 ctm_hsock_member(struct ctm_process *p, struct file *f)
{
	struct sock *sk = get_witness(f);
	struct task_struct *t;
	u32 ret = 0;

	if (!sk)
		return 0;
	rcu_read_lock();
	spin_lock(&sk->sk_peer_lock);
	t = pid_task(sk->sk_peer_pid, PIDTYPE_PID);
	if (t && ctm_process_under(t) == p)
		ret = pid_nr_ns(sk->sk_peer_pid, ns_of_pid(sk->sk_peer_pid));
	spin_unlock(&sk->sk_peer_lock);
	rcu_read_unlock();
	sock_put(sk);
	return ret;
}

static void set_peer_pid(struct sock *sk, struct pid *pid)
{
	get_pid(pid);
	spin_lock(&sk->sk_peer_lock);
	swap(sk->sk_peer_pid, pid);
	spin_unlock(&sk->sk_peer_lock);
	put_pid(pid);
}

/* Each entry in a listener's queue is a connection, which holds a reference to its client. */
static void tell_clients(struct sock *listener, struct pid *pid)
{
	struct sk_buff *skb;

	spin_lock(&listener->sk_receive_queue.lock);
	skb_queue_walk(&listener->sk_receive_queue, skb)
		if (unix_sk(skb->sk)->peer)
			set_peer_pid(unix_sk(skb->sk)->peer, pid);
	spin_unlock(&listener->sk_receive_queue.lock);
}

void ctm_hsock_arrived(struct ctm_rfiles *rf, u32 pid, struct pid *tgid)
{
	struct ctm_hfile *hf;
	struct sock *sk;

	spin_lock(&rf->lock);
	list_for_each_entry(hf, &rf->files, link) {
		sk = READ_ONCE(hf->member) == pid ? get_witness(hf->file) : NULL;
		if (!sk)
			continue;
		set_peer_pid(sk, tgid);
		if (READ_ONCE(sk->sk_state) == TCP_LISTEN)
			tell_clients(sk, tgid);
		sock_put(sk);
	}
	spin_unlock(&rf->lock);
}

/* The socket that @op has accepted belongs to the same member as the listener. */
static void inherit_member(struct ctm_hop *op)
{
	struct ctm_hfile *hf;

	spin_lock(&op->rf->lock);
	list_for_each_entry_reverse(hf, &op->rf->files, link) {
		if (hf->handle == op->ret) {
			WRITE_ONCE(hf->member, READ_ONCE(op->hf->member));
			break;
		}
	}
	spin_unlock(&op->rf->lock);
}

/* Returns @ret, the result of a connect(2) or listen(2), and on success notes who has made it. */
static int note_member(struct ctm_hop *op, int ret)
{
	if (!ret)
		WRITE_ONCE(op->hf->member, op->b);
	return ret;
}

/* ---- connections ---- */

static int connect_now(struct ctm_hop *op, struct socket *sock)
{
	struct sockaddr_storage to = {};

	memcpy(&to, op->data, op->len);
	return check_name(op, sock, &to) ?:
	       kernel_connect(sock, (struct sockaddr_unsized *)&to, op->len, O_NONBLOCK);
}

/*
 * For a network socket, repeating the call returns the outcome of the first. A unix socket connects
 * at once or not at all, and gets no wakeup when the listener's backlog has room, so it is retried
 * on a timer.
 */
static enum ctm_hexec do_connect(struct ctm_hop *op, struct socket *sock)
{
	bool may_wait = ctm_hop_want(op);

	op->ret = note_member(op, connect_now(op, sock));
	op->by_clock = may_wait && !is_inet(sock) && op->ret == -EAGAIN;
	if (op->by_clock || (may_wait && (op->ret == -EINPROGRESS || op->ret == -EALREADY)))
		return CTM_HEXEC_WAIT;
	return ctm_interrupted(op->ret) ? CTM_HEXEC_SIGNAL : CTM_HEXEC_DONE;
}

/* Other threads of the deputy may be adding sockets, so a part of the table stays for those. */
static int recall_if_full(struct ctm_hop *op)
{
	unsigned int used;

	spin_lock(&op->rf->lock);
	used = op->rf->nfiles - op->rf->nviews;
	spin_unlock(&op->rf->lock);
	return used < CTM_RFILES_MAX / 64 * 63 ? 0 : recall(op, "has very many sockets");
}

/* Exports a new socket and returns its handle, or -errno. */
static s64 export_socket(struct ctm_hop *op, struct socket *new)
{
	struct file *f;
	u64 handle;
	int err;

	ctm_hsock_info(new->sk, (void *)op->data);
	f = sock_alloc_file(new, 0, NULL);	/* consumes the socket even on failure */
	if (IS_ERR(f))
		return PTR_ERR(f);
	err = ctm_home_export(op->rf, f, &handle);
	fput(f);
	if (err)
		return err;
	op->out = sizeof(struct ctm_rw_sock);
	return handle;
}

static enum ctm_hexec accept_next(struct ctm_hop *op, struct socket *sock)
{
	struct socket *new;

	op->ret = recall_if_full(op) ?: kernel_accept(sock, &new, O_NONBLOCK);
	if (op->ret == -EAGAIN && ctm_hop_want(op)) {
		if (!(READ_ONCE(sock->sk->sk_shutdown) & RCV_SHUTDOWN))
			return CTM_HEXEC_WAIT;
		op->ret = -EINVAL;	/* what a blocking accept(2) returns */
	}
	if (!op->ret)
		op->ret = export_socket(op, new);
	if (op->ret > 0)
		inherit_member(op);
	return ctm_interrupted(op->ret) ? CTM_HEXEC_SIGNAL : CTM_HEXEC_DONE;
}

/* Returns the handle of the new socket, or -errno. */
static s64 create_socket(struct ctm_hop *op)
{
	u32 family = (u32)op->a, type = op->a >> 32;
	struct socket *new;
	int err;

	if (op->b > IPPROTO_MAX || !ctm_sock_type_ok(family, type, op->b))
		return -EINVAL;
	if (ctm_sock_may_be_held(op->rf->p, family) && ctm_servers_hold(op->rf->p))
		return CTM_RW_LATER;
	if (op->stronger)
		return READ_ONCE(op->rf->p->flags) & CTM_ADOPT_HOMEFS ?
		       recall(op, "makes a socket in a privileged program") : CTM_RW_STAY_LOCAL;
	/* The user can move the deputy into a network that the user administers. */
	if (!net_eq(current->nsproxy->net_ns, &init_net))
		return -EPERM;
	err = recall_if_full(op) ?: sock_create(family, type, op->b, &new);
	if (err)
		return err;
	if (ctm_sock_stays(new->sk)) {
		sock_release(new);
		return READ_ONCE(op->rf->p->flags) & CTM_ADOPT_HOMEFS ?
		       recall(op, "creates a rare kind of socket") : -EPROTONOSUPPORT;
	}
	return export_socket(op, new);
}

/* A restore has to remove the socket file, or the process could not bind that name again. */
static int note_socket_file(struct ctm_hop *op, const struct sockaddr_storage *name)
{
	const char *path = ((const struct sockaddr_un *)name)->sun_path;
	struct ctm_appender appender = { .thread = current, .fsuid = le32_to_cpu(op->by.uid) };
	int err;

	if (name->ss_family != AF_UNIX || !path[0] || op->len > sizeof(struct sockaddr_un) ||
	    !op->rf->p)
		return 0;
	ctm_appender_begin(&appender, op->rf->p);
	err = ctm_changes_note_socket(path);
	ctm_appender_end(&appender);
	return err;
}

static s64 do_bind(struct ctm_hop *op, struct socket *sock)
{
	struct sockaddr_storage to = {};
	int err, umask;

	if (ctm_sock_may_be_held(op->rf->p, sock->sk->sk_family) && ctm_servers_hold(op->rf->p))
		return CTM_RW_LATER;
	memcpy(&to, op->data, op->len);
	if (is_inet(sock))
		return kernel_bind(sock, (struct sockaddr_unsized *)&to, op->len);
	/* The socket file gets its mode from the umask, which the deputy's threads share. */
	err = check_name(op, sock, &to) ?: unshare_fs_struct() ?: note_socket_file(op, &to);
	if (err)
		return err;
	umask = xchg(&current->fs->umask, ~op->b & 0777);
	err = kernel_bind(sock, (struct sockaddr_unsized *)&to, op->len);
	current->fs->umask = umask;
	return err;
}

static s64 do_listen(struct ctm_hop *op, struct socket *sock)
{
	u64 most = READ_ONCE(sock_net(sock->sk)->core.sysctl_somaxconn);

	return note_member(op, kernel_listen(sock, min(op->a, most)));
}

static s64 do_name(struct ctm_hop *op, struct socket *sock)
{
	struct sockaddr_storage name = {};
	/* accept(2) passes 2, which gives the peer even after a reset. */
	int len = sock->ops->getname(sock, (struct sockaddr *)&name, min(op->a, 2ull));

	if (len < 0)
		return len;
	op->out = min_t(u32, len, CTM_RW_NAME_MAX);
	memcpy(op->data, &name, op->out);
	return op->out;
}

/* ---- options ---- */

/*
 * Allowlist of options whose values are plain data: no descriptors, pointers or keys. At SOL_SOCKET
 * these are the mirrored options of sock.c, the timeouts, and those that only home can apply.
 */
static bool option_allowed(u64 level, u64 name)
{
	unsigned int i;

	switch (level) {
	case SOL_SOCKET:
		for (i = 0; i < CTM_RW_SOCK_OPTS; i++)
			if (name == ctm_sock_option(i))
				return true;
		return name == SO_RCVTIMEO_NEW || name == SO_SNDTIMEO_NEW ||
		       name == SO_BINDTODEVICE || name == SO_DETACH_FILTER ||
		       name == SO_LOCK_FILTER || name == SO_SNDBUFFORCE || name == SO_RCVBUFFORCE ||
		       name == SO_TIMESTAMP_OLD || name == SO_TIMESTAMP_NEW ||
		       name == SO_TIMESTAMPNS_OLD || name == SO_TIMESTAMPNS_NEW;
	case SOL_TCP:
		return name < TCP_TX_DELAY && name != TCP_ULP && name != TCP_ZEROCOPY_RECEIVE &&
		       name != TCP_MD5SIG && name != TCP_MD5SIG_EXT && name != TCP_FASTOPEN_KEY;
	case SOL_IP:
		return name < 64;	/* netfilter's options start at 64 */
	case SOL_IPV6:
		return name < 64 || name == IPV6_RECVTCLASS || name == IPV6_TCLASS ||
		       (name > 69 && name < 80);
	case SOL_NETLINK:
		return name <= NETLINK_GET_STRICT_CHK;
	case SOL_UDP:
		return name < 128;
	default:
		return false;
	}
}

/* OpenSSL tries TCP_ULP on each connection, and does without it. */
static s64 decline_option(struct ctm_hop *op)
{
	if (op->b > OPTION_NAME_MAX || (op->a == SOL_TCP && op->b == TCP_ULP))
		return -ENOPROTOOPT;
	return recall(op, "uses a rare option of a socket");
}

/* The kernel reads the instructions from user space, so they pass through the deputy's buffer. */
static s64 attach_filter(struct ctm_hop *op, struct socket *sock, const struct ctm_hscratch *sc)
{
	struct sock_fprog prog = { op->len / sizeof(*prog.filter), sc->buf };

	if (sc->len < op->len || copy_to_user(sc->buf, op->data, op->len))
		return -EFAULT;
	return ctm_sock_setsockopt(sock, SOL_SOCKET, SO_ATTACH_FILTER, KERNEL_SOCKPTR(&prog),
				   sizeof(prog));
}

static s64 do_set(struct ctm_hop *op, struct socket *sock, const struct ctm_hscratch *sc)
{
	u8 none[8] = {};
	sockptr_t value = KERNEL_SOCKPTR(op->len ? op->data : none);

	if (op->a == SOL_SOCKET && op->b == SO_ATTACH_FILTER)
		return attach_filter(op, sock, sc);
	if (!option_allowed(op->a, op->b))
		return decline_option(op);
	return ctm_sock_setsockopt(sock, op->a, op->b, value, op->len);
}

/* Uses the deputy's bounce buffer, because not every protocol accepts kernel pointers. */
static s64 do_get(struct ctm_hop *op, struct socket *sock, const struct ctm_hscratch *sc)
{
	int __user *ulen = sc->buf;
	char __user *value = sc->buf + 8;
	int len = op->len;
	s64 ret;

	if (op->a == SOL_SOCKET || !option_allowed(op->a, op->b))
		return decline_option(op);
	if (sc->len < 8 + CTM_RW_SOCKOPT_MAX || put_user(len, ulen) ||
	    copy_to_user(value, op->data, op->len))
		return -EFAULT;
	ret = ctm_sock_getsockopt(sock, op->a, op->b, value, ulen);
	if (ret)
		return ret;
	if (get_user(len, ulen) || len < 0)
		return -EFAULT;
	len = min_t(u32, len, op->room);
	if (copy_from_user(op->data, value, len))
		return -EFAULT;
	op->out = len;
	return len;
}

/* ---- checkpoints ---- */

static s64 do_save(struct ctm_hop *op, const struct ctm_hscratch *sc)
{
	struct ctm_sock_state *s = (void *)op->data;
	bool state = op->a == CTM_SOCK_STATE;
	struct file *f = op->hf->file;
	int n;

	if (op->a > CTM_SOCK_CLOSED || op->room < CTM_SOCK_STATE_MAX)
		return -EINVAL;
	if (state && (sc->len < CTM_SOCK_SCRATCH || clear_user(sc->buf, CTM_SOCK_SCRATCH)))
		return -EFAULT;
	n = ctm_sock_save(f, state && file_count(f) > 1 ? CTM_SOCK_SHARED : op->a, op->b, op->data,
			  op->room, sc->buf);
	if (n < 0)
		return n;
	WRITE_ONCE(op->rf->p->sockets_saved, true);
	if (state)
		s->member = READ_ONCE(op->hf->member);
	if (state && !s->refusal[0] && rcu_access_pointer(ctm_sock_of(f)->sk_filter))
		strscpy(s->refusal, "a socket with a filter at its home (migrate it home first)",
			sizeof(s->refusal));
	op->out = n;
	return 0;
}

/* ---- dispatch ---- */

static bool socket_policy = true;
module_param(socket_policy, bool, 0644);
MODULE_PARM_DESC(socket_policy,
		 "A security module checks socket calls, so jobs come home for them; continuumd sets it (default 1)");

/* The host sends options of SOL_SOCKET after the call, and asks by CTM_RW_SOCK_NAME before it. */
static bool skips_security_hook(const struct ctm_hop *op)
{
	switch (op->op) {
	case CTM_RW_SOCK_CONNECT:
	case CTM_RW_SOCK_ACCEPT:
	case CTM_RW_SOCK_BIND:
	case CTM_RW_SOCK_LISTEN:
	case CTM_RW_SOCK_SHUTDOWN:
		return true;
	case CTM_RW_SOCK_SET:
	case CTM_RW_SOCK_GET:
		return op->a != SOL_SOCKET;
	case CTM_RW_SOCK_NAME:
		return op->b;
	default:
		return false;
	}
}

static bool has_mode(const struct ctm_hop *op)
{
	return op->op == CTM_RW_SOCK_SEND || op->op == CTM_RW_SOCK_RECV ||
	       op->op == CTM_RW_SOCK_ACCEPT;
}

int ctm_hsock_error(const struct ctm_hop *op)
{
	struct sock *sk = ctm_sock_of(op->hf->file);

	if (!sk)
		return -ENOTSOCK;
	if (op->a)
		cmpxchg(&sk->sk_err, (int)op->a, 0);
	else if (op->b && op->b <= EHWPOISON)
		cmpxchg(&sk->sk_err, 0, (int)op->b);
	return READ_ONCE(sk->sk_err);
}

/* The thread has the task's ids, but not its groups. A call that is denied has had no effect. */
static enum ctm_hexec check_denial(struct ctm_hop *op, const struct socket *sock,
				   enum ctm_hexec how)
{
	if (how == CTM_HEXEC_DONE && op->ret == -EACCES && op->lacks_groups && !is_inet(sock) &&
	    READ_ONCE(op->rf->p->flags) & CTM_ADOPT_HOMEFS)
		op->ret = recall(op, "may need its groups for a unix socket");
	return how;
}

enum ctm_hexec ctm_hsock_exec(struct ctm_hop *op, const struct ctm_hscratch *sc)
{
	struct socket *sock = op->hf ? sock_from_file(op->hf->file) : NULL;

	if (op->op == CTM_RW_SOCK_CREATE)
		return set_result(op, create_socket(op));
	if (op->op == CTM_RW_SOCK_IFACE)
		return set_result(op, ctm_iface_answer(op, sc));
	if (!sock || !sock->sk)
		return set_result(op, -ENOTSOCK);
	if (has_mode(op) && op->a & CTM_RW_BY_MODE)		/* at the first attempt */
		op->a = (op->a & ~(CTM_RW_BY_MODE | MSG_DONTWAIT)) |
			(READ_ONCE(op->hf->file->f_flags) & O_NONBLOCK ? MSG_DONTWAIT : 0);
	if (READ_ONCE(socket_policy) && skips_security_hook(op))
		return set_result(op, recall(op, "makes socket calls that a policy checks"));
	switch (op->op) {
	case CTM_RW_SOCK_SEND:
		return check_denial(op, sock, do_send(op, sock));
	case CTM_RW_SOCK_RECV:
		return do_recv(op, sock);
	case CTM_RW_SOCK_CONNECT:
		return check_denial(op, sock, do_connect(op, sock));
	case CTM_RW_SOCK_ACCEPT:
		return accept_next(op, sock);
	case CTM_RW_SOCK_BIND:
		return check_denial(op, sock, set_result(op, do_bind(op, sock)));
	case CTM_RW_SOCK_LISTEN:
		return set_result(op, do_listen(op, sock));
	case CTM_RW_SOCK_SHUTDOWN:
		return set_result(op, op->a > SHUT_RDWR ?
				  -EINVAL : kernel_sock_shutdown(sock, op->a));
	case CTM_RW_SOCK_NAME:
		return set_result(op, do_name(op, sock));
	case CTM_RW_SOCK_SET:
		return set_result(op, do_set(op, sock, sc));
	case CTM_RW_SOCK_GET:
		return set_result(op, do_get(op, sock, sc));
	case CTM_RW_SOCK_SAVE:
		return set_result(op, do_save(op, sc));
	default:
		return set_result(op, -ENOSYS);
	}
}
