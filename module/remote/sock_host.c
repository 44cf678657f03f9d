// SPDX-License-Identifier: GPL-2.0
/*
 * Remote sockets on the host: proxy sockets whose operations run at home.
 *
 * The proxy must be a real socket, because recvmsg, accept, getsockopt and the like reject any
 * other file. Its proto_ops send operations to home. Its struct sock carries no data and is in no
 * protocol's tables. It exists because the socket layer reads SOL_SOCKET options, the pending error
 * and the timeouts from it directly. It is as large as the largest structure that kernel code may
 * cast it to, given its family and protocol.
 *
 * The socket layer does not call the protocol for SOL_SOCKET, so migrate/home_calls.c redirects the
 * options that concern home. For callers that its probes miss, such as io_uring, changes also go to
 * home with the next call (sync_options()), and poll copies home's error into the proxy. Home
 * clears the error only after the program has seen it. Timeouts are enforced on the host.
 *
 * This file has no locks of its own. lock_sock() protects only the options.
 */
#include <linux/file.h>
#include <linux/filter.h>
#include <linux/fs_struct.h>
#include <linux/ipv6.h>
#include <linux/jhash.h>
#include <linux/module.h>
#include <linux/namei.h>
#include <linux/net.h>
#include <linux/netlink.h>
#include <linux/pid_namespace.h>
#include <linux/poll.h>
#include <linux/sched/task_stack.h>
#include <linux/sockios.h>
#include <asm/ioctls.h>
#include <linux/tcp.h>
#include <linux/uaccess.h>
#include <linux/udp.h>
#include <linux/uio.h>
#include <net/af_unix.h>
#include <net/net_namespace.h>
#include <net/sock.h>
#include <net/tcp_states.h>

#include "compat/compat.h"
#include "core/image.h"
#include "process/origin.h"
#include "process/recall.h"
#include "process/servers.h"
#include "process/usage.h"
#include "remote/file_internal.h"
#include "remote/homefs.h"
#include "remote/sock.h"
#include "remote/sock_save.h"

#define TRUST_MS	500u	/* for how long "home has no policy" holds */
#define CONTROL_ROOM	1024u	/* bytes of control messages per RECV */

/* A proxy socket. sk_user_data points to its struct ctm_rnode. */
struct rsock {
	union {
		struct sock sk;
		struct tcp6_sock tcp;
		struct udp6_sock udp;
		struct unix_sock un;
	};
	/* The values that home has, protected by lock_sock(). */
	int opts[CTM_RW_SOCK_OPTS];
	long rcvtimeo, sndtimeo;
	u32 filter;			/* hash of the filter that home has from here, or 0 */
	int error;			/* error copied from home; accessed atomically */
	bool has_port;			/* for netlink: claim_port() is done */
	unsigned long asked;		/* when home last had no policy, in jiffies */
};

static struct proto rsock_proto = {
	.name		= "CONTINUUM",
	.owner		= THIS_MODULE,
	.obj_size	= sizeof(struct rsock),
};

static const struct proto_ops rsock_ops;

static struct ctm_rnode *sock_node(const struct sock *sk)
{
	return sk->sk_user_data;
}

struct ctm_rnode *ctm_rsock_node(struct file *f)
{
	struct socket *sock = sock_from_file(f);

	return sock && sock->ops == &rsock_ops && sock->sk ? sock_node(sock->sk) : NULL;
}

static unsigned int sock_oflags(const struct socket *sock)
{
	return sock->file ? sock->file->f_flags : 0;
}

/* A program at home may change O_NONBLOCK of a socket that it shares. */
static u64 by_mode(const struct socket *sock)
{
	const struct pt_regs *a = task_pt_regs(current);

	if (!sock_node(sock->sk)->inherited || current->flags & (PF_KTHREAD | PF_IO_WORKER) ||
	    in_compat_syscall())
		return 0;
	switch (a->orig_ax) {
	case __NR_read: case __NR_readv: case __NR_write: case __NR_writev:
	case __NR_accept: case __NR_accept4: case __NR_sendfile:
		return CTM_RW_BY_MODE;
	case __NR_sendto: case __NR_recvfrom: case __NR_sendmmsg:
		return a->r10 & MSG_DONTWAIT ? 0 : CTM_RW_BY_MODE;
	case __NR_sendmsg: case __NR_recvmsg:
		return a->dx & MSG_DONTWAIT ? 0 : CTM_RW_BY_MODE;
	}
	return 0;
}

static struct ctm_rop *new_op(enum ctm_rw_op_code code, struct socket *sock, u32 len, u32 room)
{
	return ctm_rop_new(code, sock_node(sock->sk)->handle, sock_oflags(sock), len, room);
}

/* Performs a non-blocking @op at home and drops the reference. A NULL @op gives -ENOMEM. */
static int call_and_put(struct socket *sock, struct ctm_rop *op)
{
	s64 ret = op ? ctm_rop_call(sock_node(sock->sk)->host, op, false) : -ENOMEM;

	ctm_rop_put(op);
	return ret;
}

/* Without @wait, queues @op and returns 0. */
static int call_or_post(struct socket *sock, struct ctm_rop *op, bool wait)
{
	if (wait || !op)
		return call_and_put(sock, op);
	ctm_rop_post(sock_node(sock->sk)->host, op);
	return 0;
}

static struct ctm_rop *new_op_with_arg(enum ctm_rw_op_code code, struct socket *sock, u64 a)
{
	struct ctm_rop *op = new_op(code, sock, 0, 0);

	if (op)
		op->w.a = cpu_to_le64(a);
	return op;
}

static int call_with_arg(struct socket *sock, enum ctm_rw_op_code code, u64 a)
{
	return call_and_put(sock, new_op_with_arg(code, sock, a));
}

/* ---- unix sockets ---- */

bool ctm_rsock_confined(struct ctm_process *p)
{
	struct task_struct *member = ctm_process_member(p), *keeper = NULL;
	struct pid_namespace *ns;
	bool ret;

	if (!member)
		return true;
	rcu_read_lock();
	ns = task_active_pid_ns(member);
	if (ns)
		keeper = get_task_struct(ns->child_reaper);
	rcu_read_unlock();
	put_task_struct(member);
	if (!keeper)
		return true;
	ret = !ctm_same_root(current, keeper) || READ_ONCE(p->landlock_used_by_admin) ||
	      (READ_ONCE(p->landlock_used) && task_no_new_privs(current));
	put_task_struct(keeper);
	return ret;
}

/* Prefix the path in @to, which has *@len bytes, with the working directory if there is room. */
static void make_absolute(struct sockaddr_un *to, int *len)
{
	size_t have = strnlen(to->sun_path, *len - offsetof(struct sockaddr_un, sun_path)), more;
	char *buf = kmalloc(2 * CTM_PATH_MAX, GFP_KERNEL_ACCOUNT), *dir;
	struct path cwd;
	bool removed;

	if (!buf)
		return;
	get_fs_pwd(current->fs, &cwd);
	dir = ctm_homefs_present_path(&cwd, buf, &removed);
	path_put(&cwd);
	more = IS_ERR(dir) || removed ? 0 : strlen(dir) + 1;
	if (more && more + have <= sizeof(to->sun_path)) {
		memmove(to->sun_path + more, to->sun_path, have);
		memcpy(to->sun_path, dir, more - 1);
		to->sun_path[more - 1] = '/';
		*len = offsetof(struct sockaddr_un, sun_path) + more + have;
	}
	kfree(buf);
}

/*
 * Copies an address of *@len bytes for home, which does not know the task's working directory. A
 * name that is to be bound must stay as it is. Returns 0, or -EACCES for a task that has confined
 * itself since it created the socket.
 */
static int copy_name(struct socket *sock, struct sockaddr_storage *to, const void *name, int *len,
		     bool binds)
{
	struct sockaddr_un *un = (struct sockaddr_un *)to;
	struct ctm_process *p;
	bool confined;

	memset(to, 0, sizeof(*to));
	memcpy(to, name, *len);
	if (sock->sk->sk_family != AF_UNIX || to->ss_family != AF_UNIX)
		return 0;
	p = ctm_process_of_task(current);
	confined = !p || ctm_rsock_confined(p);
	ctm_process_put(p);
	if (confined)
		return -EACCES;
	if (!binds && un->sun_path[0] && un->sun_path[0] != '/' && *len <= sizeof(*un))
		make_absolute(un, len);
	return 0;
}

/* Home has created a socket file, which this node may have cached as missing. */
static void refresh_name(const struct sockaddr_storage *name)
{
	const char *file = ((const struct sockaddr_un *)name)->sun_path;
	struct path path;

	if (name->ss_family == AF_UNIX && file[0] && !kern_path(file, LOOKUP_REVAL, &path))
		path_put(&path);
}

/* ---- SOL_SOCKET options ---- */

static int set_home_option(struct socket *sock, int level, int name, const void *value, u32 len,
			   bool wait)
{
	struct ctm_rop *op = new_op(CTM_RW_SOCK_SET, sock, len, 0);

	if (op) {
		op->w.a = cpu_to_le64(level);
		op->w.b = cpu_to_le64(name);
		if (len)
			memcpy(op->data, value, len);
	}
	return call_or_post(sock, op, wait);
}

static void send_option(struct socket *sock, int name, int value, bool wait)
{
	struct linger l = { .l_onoff = value >= 0, .l_linger = max(value, 0) };

	if (name == SO_LINGER) {
		set_home_option(sock, SOL_SOCKET, name, &l, sizeof(l), wait);
		return;
	}
	if (name == SO_SNDBUF || name == SO_RCVBUF)
		value /= 2;		/* the kernel doubles it */
	set_home_option(sock, SOL_SOCKET, name, &value, sizeof(value), wait);
}

static void send_timeout(struct socket *sock, int name, long timeo, bool wait)
{
	struct __kernel_sock_timeval tv = {};
	u64 us = ctm_sock_timeout_us(timeo);

	tv.tv_sec = us / USEC_PER_SEC;
	tv.tv_usec = us % USEC_PER_SEC;
	set_home_option(sock, SOL_SOCKET, name, &tv, sizeof(tv), wait);
}

/* Without ctm_sock_take_options(), SO_ATTACH_FILTER attaches the filter to the proxy. */
static bool send_filter(struct socket *sock, bool wait)
{
	struct rsock *r = container_of(sock->sk, struct rsock, sk);
	const struct sock_fprog_kern *prog;
	const struct sk_filter *filter;
	u32 len = sizeof(int), hash = 0;
	bool changed;
	void *value;

	if (likely(!rcu_access_pointer(r->sk.sk_filter) && !READ_ONCE(r->filter)))
		return false;
	lock_sock(&r->sk);
	filter = rcu_dereference_protected(r->sk.sk_filter, lockdep_sock_is_held(&r->sk));
	prog = filter ? filter->prog->orig_prog : NULL;
	if (prog) {
		len = bpf_classic_proglen(prog);
		hash = jhash(prog->filter, len, 0) | 1;
	}
	changed = hash != r->filter;
	value = changed ? kmemdup(prog ? (void *)prog->filter : &hash, len, GFP_KERNEL) : NULL;
	WRITE_ONCE(r->filter, hash);
	release_sock(&r->sk);
	if (changed && (!value || len > CTM_RW_SOCKOPT_MAX))
		WRITE_ONCE(r->sk.sk_err, ENOMEM);
	else if (changed)
		set_home_option(sock, SOL_SOCKET, hash ? SO_ATTACH_FILTER : SO_DETACH_FILTER, value,
				len, wait);
	kfree(value);
	return changed;
}

/*
 * Sends the options that changed since the last call, and clears an error that the program has
 * consumed. Results are ignored, because home accepts whatever was accepted here. Returns true if
 * anything was sent.
 */
static bool send_changes(struct socket *sock, bool wait)
{
	struct rsock *r = container_of(sock->sk, struct rsock, sk);
	bool changed[CTM_RW_SOCK_OPTS] = {}, any = false, rcv, snd, heard;
	unsigned int i;
	int err;

	heard = READ_ONCE(r->error) && !READ_ONCE(r->sk.sk_err);
	if (heard) {
		err = xchg(&r->error, 0);
		call_or_post(sock, new_op_with_arg(CTM_RW_SOCK_ERROR, sock, err), wait);
	}
	heard |= send_filter(sock, wait);
	for (i = 0; i < CTM_RW_SOCK_OPTS; i++)
		any |= READ_ONCE(r->opts[i]) != ctm_sock_opt(&r->sk, i);
	rcv = READ_ONCE(r->rcvtimeo) != READ_ONCE(r->sk.sk_rcvtimeo);
	snd = READ_ONCE(r->sndtimeo) != READ_ONCE(r->sk.sk_sndtimeo);
	if (likely(!any && !rcv && !snd))
		return heard;
	lock_sock(&r->sk);
	for (i = 0; i < CTM_RW_SOCK_OPTS; i++) {
		changed[i] = r->opts[i] != ctm_sock_opt(&r->sk, i);
		WRITE_ONCE(r->opts[i], ctm_sock_opt(&r->sk, i));
	}
	WRITE_ONCE(r->rcvtimeo, r->sk.sk_rcvtimeo);
	WRITE_ONCE(r->sndtimeo, r->sk.sk_sndtimeo);
	release_sock(&r->sk);
	for (i = 0; i < CTM_RW_SOCK_OPTS; i++)
		if (changed[i])
			send_option(sock, ctm_sock_option(i), ctm_sock_opt(&r->sk, i), wait);
	if (rcv)
		send_timeout(sock, SO_RCVTIMEO_NEW, READ_ONCE(r->rcvtimeo), wait);
	if (snd)
		send_timeout(sock, SO_SNDTIMEO_NEW, READ_ONCE(r->sndtimeo), wait);
	return true;
}

static void sync_options(struct socket *sock)
{
	send_changes(sock, true);
}

/*
 * Take an error that only the proxy has. Home reports its own in the right place: after the data
 * that has arrived, and with SIGPIPE.
 */
static int take_own_error(struct socket *sock)
{
	struct rsock *r = container_of(sock->sk, struct rsock, sk);
	int err = sock_error(sock->sk);

	return err && cmpxchg(&r->error, -err, 0) == -err ? 0 : err;
}

/* A partial transfer has left its error here. Without it, a reset would pass for the end. */
static bool return_own_error(struct socket *sock, bool wait)
{
	struct rsock *r = container_of(sock->sk, struct rsock, sk);
	int err = READ_ONCE(r->sk.sk_err);
	struct ctm_rop *op;

	if (!err || cmpxchg(&r->error, 0, err))
		return false;
	op = new_op_with_arg(CTM_RW_SOCK_ERROR, sock, 0);
	if (op)
		op->w.b = cpu_to_le64(err);
	if (call_or_post(sock, op, wait) < 0 && wait)
		WRITE_ONCE(r->error, 0);
	return true;
}

bool ctm_rsock_leaves(struct file *f)
{
	struct socket *sock = sock_from_file(f);

	return ctm_rsock_node(f) && (send_changes(sock, false) + return_own_error(sock, false));
}

int ctm_rsock_save(struct file *f, enum ctm_sock_part part, u32 at, void *buf, u32 room)
{
	struct socket *sock = sock_from_file(f);
	struct ctm_rop *op = new_op(CTM_RW_SOCK_SAVE, sock, 0,
				    part == CTM_SOCK_STATE ? CTM_SOCK_STATE_MAX : room);
	s64 ret;

	if (!op)
		return -ENOMEM;
	op->w.a = cpu_to_le64(part);
	op->w.b = cpu_to_le64(at);
	ret = ctm_rop_call(sock_node(sock->sk)->host, op, false);
	if (ret >= 0) {
		ret = op->got;
		memcpy(buf, op->data, ret);
	}
	ctm_rop_put(op);
	return ret;
}

/* ---- creation and release ---- */

/* mq_notify(2) would take a socket of the family AF_NETLINK for a real one, and queue to it. */
static int proxy_family(const struct ctm_rw_sock *info)
{
	return le16_to_cpu(info->family) == AF_NETLINK ? AF_UNSPEC : le16_to_cpu(info->family);
}

static long decode_timeout(__le64 ms)
{
	u64 n = le64_to_cpu(ms);

	return n && n < MAX_SCHEDULE_TIMEOUT / HZ ? DIV_ROUND_UP_ULL(n * HZ, MSEC_PER_SEC) :
	       MAX_SCHEDULE_TIMEOUT;
}

/* Makes @sock a proxy for @handle. The caller provides the file. */
static int init_proxy(struct socket *sock, struct ctm_rhost *host, u64 handle,
		      const struct ctm_rw_sock *info)
{
	struct ctm_rnode *n;
	struct rsock *r;
	struct sock *sk;
	unsigned int i;

	if (!ctm_sock_type_ok(le16_to_cpu(info->family), le16_to_cpu(info->type),
			      le16_to_cpu(info->protocol)))
		return -EIO;
	n = ctm_rnode_new(host, handle);
	if (!n)
		return -ENOMEM;
	n->stream = true;
	/* Allocate a kernel socket, so that monitors of user sockets do not see the proxy. */
	sk = sk_alloc(&init_net, proxy_family(info), GFP_KERNEL, &rsock_proto, 1);
	if (!sk) {
		ctm_rnode_free(n);
		return -ENOMEM;
	}
	r = container_of(sk, struct rsock, sk);
	sock_init_data(sock, sk);
	sk->sk_protocol = le16_to_cpu(info->protocol);
	sk->sk_user_data = n;
	sk->sk_state = info->listens ? TCP_LISTEN : TCP_CLOSE;
	WRITE_ONCE(sk->sk_rcvtimeo, decode_timeout(info->rcvtimeo_ms));
	WRITE_ONCE(sk->sk_sndtimeo, decode_timeout(info->sndtimeo_ms));
	r->rcvtimeo = sk->sk_rcvtimeo;
	r->sndtimeo = sk->sk_sndtimeo;
	r->error = info->error;
	r->asked = jiffies - msecs_to_jiffies(TRUST_MS);
	WRITE_ONCE(sk->sk_err, info->error);
	for (i = 0; i < CTM_RW_SOCK_OPTS; i++) {
		ctm_sock_set_opt(sk, i, (int)le32_to_cpu(info->opts[i]));
		r->opts[i] = ctm_sock_opt(sk, i);
	}
	ctm_sock_take_options(sock);
	sock->state = SS_CONNECTED;	/* passes generic checks; home knows the real state */
	ctm_rnode_add(n);
	return 0;
}

/*
 * Attaches @sock to the socket that @op created at home; @ret is the result of @op. On failure,
 * home closes that socket again.
 */
static int attach_new_socket(struct socket *sock, struct ctm_rhost *host, struct ctm_rop *op,
			     s64 ret)
{
	int err;

	if (ret < 0)
		return ret;
	err = ret && op->got == sizeof(struct ctm_rw_sock) ?
		init_proxy(sock, host, ret, op->data) : -EIO;
	if (err)
		ctm_rop_disown(host, op);
	return err;
}

static int rsock_release(struct socket *sock)
{
	struct sock *sk = sock->sk;
	struct ctm_rnode *n;

	if (!sk)
		return 0;
	n = sock_node(sk);
	if (READ_ONCE(n->host->live))		/* SO_LINGER affects the close */
		send_changes(sock, ctm_rhost_member(n->host));
	ctm_rnode_close(n, 0);
	sk->sk_user_data = NULL;
	sock_orphan(sk);
	sock->sk = NULL;
	sock_put(sk);
	ctm_rnode_free(n);
	return 0;
}

static int fetch_sock_info(struct ctm_rhost *host, u64 handle, struct ctm_rw_sock *info)
{
	struct ctm_rop *op = ctm_rop_new(CTM_RW_SOCK_INFO, handle, 0, 0, sizeof(*info));
	s64 ret;

	if (!op)
		return -ENOMEM;
	ret = ctm_rop_call(host, op, true);
	if (!ret && op->got != sizeof(*info))
		ret = -EIO;
	if (!ret)
		memcpy(info, op->data, sizeof(*info));
	ctm_rop_put(op);
	return ret;
}

struct file *ctm_rsock_open(struct ctm_rhost *host, u64 handle, unsigned int oflags)
{
	struct ctm_rw_sock info;
	struct socket *sock;
	int err = fetch_sock_info(host, handle, &info);

	if (err)
		return ERR_PTR(err);
	sock = sock_alloc();
	if (!sock)
		return ERR_PTR(-ENFILE);
	sock->type = le16_to_cpu(info.type);
	err = init_proxy(sock, host, handle, &info);
	if (err) {
		sock_release(sock);
		return ERR_PTR(err);
	}
	sock_node(sock->sk)->inherited = true;
	__module_get(THIS_MODULE);	/* dropped by sock_release(); the caller pins the module */
	sock->ops = &rsock_ops;
	/* consumes the socket even on failure */
	return sock_alloc_file(sock, oflags & O_NONBLOCK, NULL);
}

int ctm_rsock_create(struct ctm_rhost *host, int family, int type, int protocol,
		     struct socket **res)
{
	struct ctm_rop *op = ctm_rop_new(CTM_RW_SOCK_CREATE, 0, 0, 0, sizeof(struct ctm_rw_sock));
	struct socket *sock = sock_alloc();
	int ret = -ENOMEM;

	if (!op || !sock)
		goto out;
	op->w.a = cpu_to_le64(CTM_RW_PARTS(family, type));
	op->w.b = cpu_to_le64(protocol);
	sock->type = type;
	ret = attach_new_socket(sock, host, op, ctm_rop_call(host, op, true));
out:
	ctm_rop_put(op);
	if (ret) {
		if (sock)
			sock_release(sock);
		if (ret == CTM_RW_LATER)
			return ctm_servers_await();
		return ret == -ERESTARTSYS ? restart_syscall() : ctm_or_recall(ret);
	}
	__module_get(THIS_MODULE);
	sock->ops = &rsock_ops;
	*res = sock;
	return 0;
}

/* ---- connections ---- */

static int call_with_addr(struct socket *sock, enum ctm_rw_op_code code, const void *name, int len,
			  int flags)
{
	bool binds = code == CTM_RW_SOCK_BIND;
	struct sockaddr_storage to;
	struct ctm_rop *op;
	s64 ret;

	if (len < 2 || len > (int)CTM_RW_NAME_MAX)
		return -EINVAL;
	ret = copy_name(sock, &to, name, &len, binds);
	if (ret)
		return ret;
	sync_options(sock);
	op = new_op(code, sock, len, 0);
	if (!op)
		return -ENOMEM;
	memcpy(op->data, &to, len);
	op->w.b = cpu_to_le64(binds ? SOCK_INODE(sock)->i_mode & ~current->fs->umask & 0777 :
			      task_tgid_vnr(current));
	op->w.a = cpu_to_le64(flags & O_NONBLOCK ? MSG_DONTWAIT : 0);
	ret = ctm_rop_call_for(sock_node(sock->sk)->host, op, sock_sndtimeo(sock->sk, false));
	if (ret == -EAGAIN && op->flags & CTM_RW_CANCELLED && sock->sk->sk_family != AF_UNIX)
		ret = -EINPROGRESS;
	/* A restarted connect(2) continues the first, which hides a migration from the program. */
	if (ret == -EINTR && op->flags & CTM_RW_CANCELLED)
		ret = -ERESTARTSYS;
	ctm_rop_put(op);
	if (!ret && binds)
		refresh_name(&to);
	return ret == CTM_RW_LATER ? ctm_servers_await() : ctm_or_recall(ret);
}

static int ask_name(struct socket *sock, struct sockaddr *name, int peer, bool checked)
{
	struct ctm_rop *op = new_op(CTM_RW_SOCK_NAME, sock, 0, CTM_RW_NAME_MAX);
	s64 ret;

	if (!op)
		return -ENOMEM;
	op->w.a = cpu_to_le64(peer);
	op->w.b = cpu_to_le64(checked);
	ret = ctm_rop_call(sock_node(sock->sk)->host, op, false);
	if (ret > (s64)op->got)
		ret = -EIO;
	if (ret > 0)
		memcpy(name, op->data, ret);	/* @name is a struct sockaddr_storage */
	ctm_rop_put(op);
	return ret;
}

/* Netlink would choose the deputy's pid as the port. Programs expect their own in the replies. */
static int claim_port(struct socket *sock)
{
	struct rsock *r = container_of(sock->sk, struct rsock, sk);
	struct sockaddr_storage name = {};
	struct sockaddr_nl *nl = (struct sockaddr_nl *)&name;
	int err;

	if (r->sk.sk_family != AF_UNSPEC || READ_ONCE(r->has_port) ||
	    ask_name(sock, (struct sockaddr *)nl, 0, false) < 0)
		return 0;
	WRITE_ONCE(r->has_port, nl->nl_pid);
	if (nl->nl_pid)
		return 0;
	nl->nl_pid = task_tgid_vnr(current);
	err = call_with_addr(sock, CTM_RW_SOCK_BIND, nl, sizeof(*nl), 0);
	return err == -EADDRINUSE || err == -EINVAL ? 0 : err;
}

static int rsock_bind(struct socket *sock, struct sockaddr_unsized *name, int len)
{
	struct sockaddr_nl nl;
	int err;

	if (sock->sk->sk_family == AF_UNSPEC && len >= (int)sizeof(nl)) {
		memcpy(&nl, name, sizeof(nl));
		nl.nl_pid = nl.nl_pid ?: task_tgid_vnr(current);
		err = call_with_addr(sock, CTM_RW_SOCK_BIND, &nl, sizeof(nl), 0);
		if (err != -EADDRINUSE)
			return err;
	}
	return call_with_addr(sock, CTM_RW_SOCK_BIND, name, len, 0);
}

static int rsock_connect(struct socket *sock, struct sockaddr_unsized *name, int len, int flags)
{
	int err = take_own_error(sock) ?: claim_port(sock);

	return err ?: call_with_addr(sock, CTM_RW_SOCK_CONNECT, name, len, flags);
}

static int rsock_listen(struct socket *sock, int backlog)
{
	struct ctm_rop *op;
	int err;

	sync_options(sock);
	op = new_op_with_arg(CTM_RW_SOCK_LISTEN, sock, max(backlog, 0));
	if (op)
		op->w.b = cpu_to_le64(task_tgid_vnr(current));
	err = call_and_put(sock, op);
	if (!err)
		sock->sk->sk_state = TCP_LISTEN;
	return ctm_or_recall(err);
}

static int rsock_shutdown(struct socket *sock, int how)
{
	sync_options(sock);
	return ctm_or_recall(call_with_arg(sock, CTM_RW_SOCK_SHUTDOWN, how));
}

static int accept_at_home(struct socket *sock, struct socket *new, int flags)
{
	struct ctm_rnode *n = sock_node(sock->sk);
	struct ctm_rop *op;
	int ret;

	sync_options(sock);
	op = new_op(CTM_RW_SOCK_ACCEPT, sock, 0, sizeof(struct ctm_rw_sock));
	if (!op)
		return -ENOMEM;
	op->w.a = cpu_to_le64((flags & O_NONBLOCK ? MSG_DONTWAIT : 0) | by_mode(sock));
	ret = attach_new_socket(new, n->host, op,
				ctm_rop_call_for(n->host, op, sock_rcvtimeo(sock->sk, false)));
	ctm_rop_put(op);
	/* A server expects that its connections can break, but not that it loses its port. */
	if (ret == -EIO && ctm_rnode_lost(n) && ctm_rhost_member(n->host))
		ctm_outage_loss(n->host);
	return ret;
}

static int rsock_accept(struct socket *sock, struct socket *new, CTM_ACCEPT_PARAMS)
{
	return ctm_or_recall(accept_at_home(sock, new, CTM_ACCEPT_FLAGS));
}

/* accept(2) gets here too, when it can no longer be repeated. */
static int rsock_getname(struct socket *sock, struct sockaddr *name, int peer)
{
	u32 call = current->flags & PF_KTHREAD ? 0 : task_pt_regs(current)->orig_ax;

	return ctm_or_recall(ask_name(sock, name, peer,
				      call == __NR_getsockname || call == __NR_getpeername));
}

bool ctm_rsock_policy_unknown(struct file *f)
{
	struct ctm_rnode *n = ctm_rsock_node(f);

	return n && READ_ONCE(n->host->live) &&
	       jiffies - READ_ONCE(container_of(ctm_sock_of(f), struct rsock, sk)->asked) >=
	       msecs_to_jiffies(TRUST_MS);
}

long ctm_rsock_ask_policy(struct file *f)
{
	struct sockaddr_storage name;

	if (!ctm_rsock_node(f))
		return restart_syscall();
	if (ask_name(sock_from_file(f), (struct sockaddr *)&name, 0, true) == CTM_RW_RECALL)
		return ctm_recall_caller(NULL);
	WRITE_ONCE(container_of(ctm_sock_of(f), struct rsock, sk)->asked, jiffies);
	return restart_syscall();
}

/* ---- sending and receiving ---- */

static struct ctm_rop *new_send_op(struct socket *sock, struct msghdr *msg, u32 len)
{
	int name = msg->msg_name ? msg->msg_namelen : 0, err = 0;
	u32 control = msg->msg_controllen, front;
	struct sockaddr_storage to;
	struct ctm_rop *op;

	if (name)
		err = copy_name(sock, &to, msg->msg_name, &name, false);
	if (err)
		return ERR_PTR(err);
	front = ctm_rw_part(name) + ctm_rw_part(control);
	op = new_op(CTM_RW_SOCK_SEND, sock, front + len, 0);
	if (!op)
		return ERR_PTR(-ENOMEM);
	op->w.b = cpu_to_le64(CTM_RW_PARTS(name, control));
	if (name)
		memcpy(op->data, &to, name);
	if (control)
		memcpy(op->data + ctm_rw_part(name), msg->msg_control, control);
	if (copy_from_iter(op->data + front, len, &msg->msg_iter) == len)
		return op;
	ctm_rop_put(op);
	return ERR_PTR(-EFAULT);
}

static bool is_descriptor(const struct socket *sock, unsigned int fd)
{
	struct file *f = fget(fd);

	if (f)
		fput(f);
	return f && f == sock->file;
}

/*
 * A program expects that its own connections can break. It takes its standard streams for pipes,
 * though, and ksh, sshd and systemd put sockets there. See also note_transfer() in file_host.c.
 */
static void note_cut_stream(struct socket *sock)
{
	struct ctm_rhost *host = sock_node(sock->sk)->host;

	if (ctm_rhost_member(host) && (is_descriptor(sock, 0) || is_descriptor(sock, 1)))
		ctm_outage_loss(host);
}

/* After a partial transfer, returns the byte count and leaves a socket error for the next call. */
static int partial_result(struct socket *sock, size_t done, int ret)
{
	bool own = ret == -ECONNRESET || ret == -ETIMEDOUT || ret == -EHOSTUNREACH ||
		   ret == -ENETUNREACH;

	if (ret == -EIO)
		note_cut_stream(sock);
	if (done && own)
		cmpxchg(&sock->sk->sk_err, 0, -ret);
	return done ? done : ctm_or_recall(ret);
}

/* A call that has sent something returns its count, and raises no SIGPIPE. */
static int send_once(struct socket *sock, struct msghdr *msg, u32 len, size_t done)
{
	u32 flags = (msg->msg_flags & ~MSG_ZEROCOPY) | (done ? MSG_NOSIGNAL : 0);
	struct ctm_rop *op = new_send_op(sock, msg, len);
	s64 ret;

	if (IS_ERR(op))
		return PTR_ERR(op);
	/* If the file ends early, sendfile(2) does not tell this socket to push the data. */
	if (flags & MSG_SPLICE_PAGES && sock->type == SOCK_STREAM)
		flags &= ~MSG_MORE;
	op->w.a = cpu_to_le64(flags | by_mode(sock));
	op->is_output = sock->type != SOCK_DGRAM;
	ret = ctm_rop_call_for(sock_node(sock->sk)->host, op, sock_sndtimeo(sock->sk, false));
	ctm_rop_put(op);
	/* sendmmsg(2) stops after a message of which something is left. */
	iov_iter_revert(&msg->msg_iter, len - clamp_t(s64, ret, 0, len));
	return ret > (s64)len ? -EIO : ret;
}

/* Stream data is sent in pieces. A message is sent whole or not at all. */
static int rsock_sendmsg(struct socket *sock, struct msghdr *msg, size_t len)
{
	u32 front = ctm_rw_part(msg->msg_name ? msg->msg_namelen : 0) +
		    ctm_rw_part(msg->msg_controllen);
	u32 room = CTM_RW_DATA_MAX - CTM_RW_NAME_MAX - CTM_RW_CONTROL_MAX;
	size_t done = 0;
	int ret = take_own_error(sock) ?: claim_port(sock);

	if (ret)
		return ret;
	if (msg->msg_namelen > (int)CTM_RW_NAME_MAX || msg->msg_namelen < 0)
		return -EINVAL;
	if (msg->msg_controllen > CTM_RW_CONTROL_MAX ||
	    front > CTM_RW_NAME_MAX + CTM_RW_CONTROL_MAX ||
	    ((sock->type != SOCK_STREAM || msg->msg_flags & MSG_OOB) && len > room))
		return ctm_recall_caller("sends a very long message");
	if (sock->type == SOCK_DGRAM && !(~msg->msg_flags & (MSG_SPLICE_PAGES | MSG_MORE)))
		return ctm_recall_caller("builds a datagram with sendfile or splice");
	if (msg->msg_flags & MSG_FASTOPEN)
		return ctm_recall_caller("connects with MSG_FASTOPEN");
	if (msg->msg_flags & MSG_ZEROCOPY && sock_flag(sock->sk, SOCK_ZEROCOPY))
		return -ENOBUFS;	/* tells the program to send without MSG_ZEROCOPY */
	sync_options(sock);
	do {
		u32 piece = min_t(size_t, len - done, room);

		ret = send_once(sock, msg, piece, done);
		if (ret < 0)
			break;
		done += ret;
		if (ret < piece)
			break;
	} while (done < len);
	return partial_result(sock, done, ret);
}

/* Delivers control messages from home. They are untrusted input, so check their lengths. */
static void put_control(struct msghdr *msg, u8 *at, u32 len)
{
	while (len >= sizeof(struct cmsghdr)) {
		struct cmsghdr *c = (void *)at;
		size_t n = c->cmsg_len;

		if (n < sizeof(*c) || n > len)
			return;
		put_cmsg(msg, c->cmsg_level, c->cmsg_type, n - sizeof(*c), CMSG_DATA(c));
		n = min_t(size_t, CMSG_ALIGN(n), len);
		at += n;
		len -= n;
	}
}

struct recv_layout {
	u32 name, control, front;	/* buffer sizes; front includes both and the header */
};

static int deliver_message(struct socket *sock, struct msghdr *msg, struct ctm_rop *op,
			   const struct recv_layout *v, s64 ret)
{
	struct ctm_rw_recv *r = op->data;
	u8 *at = op->data + sizeof(*r);
	u32 name, n = op->got - v->front;

	if (op->got < v->front || ret < n)
		return -EIO;
	msg->msg_flags |= le32_to_cpu(r->flags) & CTM_RSOCK_TOLD;
	name = min(le32_to_cpu(r->name), v->name);
	if (name) {
		memcpy(msg->msg_name, at, name);
		msg->msg_namelen = name;
	}
	put_control(msg, at + ctm_rw_part(v->name), min(le32_to_cpu(r->control), v->control));
	return copy_to_iter(op->data + v->front, n, &msg->msg_iter) == n ? ret : -EFAULT;
}

static int recv_once(struct socket *sock, struct msghdr *msg, u32 len, u64 flags)
{
	struct recv_layout v = {
		.name = msg->msg_name ? CTM_RW_NAME_MAX : 0,
		.control = min_t(size_t, msg->msg_controllen, CONTROL_ROOM),
	};
	struct ctm_rop *op;
	s64 ret;

	v.front = sizeof(struct ctm_rw_recv) + v.name + ctm_rw_part(v.control);
	op = new_op(CTM_RW_SOCK_RECV, sock, 0, v.front + len);
	if (!op)
		return -ENOMEM;
	op->w.a = cpu_to_le64(flags);
	op->w.b = cpu_to_le64(CTM_RW_PARTS(v.name, v.control));
	ret = ctm_rop_call_for(sock_node(sock->sk)->host, op, sock_rcvtimeo(sock->sk, false));
	if (ret >= 0)
		ret = deliver_message(sock, msg, op, &v, ret);
	ctm_rop_put(op);
	return ret;
}

static int rsock_recvmsg(struct socket *sock, struct msghdr *msg, size_t len, int flags)
{
	u32 room = CTM_RW_DATA_MAX - sizeof(struct ctm_rw_recv) - CTM_RW_NAME_MAX - CONTROL_ROOM;
	bool all = flags & MSG_WAITALL && sock->type == SOCK_STREAM && !(flags & MSG_PEEK);
	size_t done = 0, control = msg->msg_controllen;
	u64 mode = by_mode(sock);
	int ret;

	/* The peer may have answered before it reset the connection. */
	if (sock->type == SOCK_STREAM)
		return_own_error(sock, true);
	ret = flags & MSG_ERRQUEUE ? 0 : take_own_error(sock);
	if (ret)
		return ret;
	/* Any message may need the home, and after the first the call cannot be restarted. */
	if (sock->sk->sk_family == AF_UNIX && (u32)task_pt_regs(current)->orig_ax == __NR_recvmmsg)
		return ctm_recall_caller("uses recvmmsg on a unix socket");
	if (sock->sk->sk_family == AF_UNIX && all && control && !(flags & MSG_DONTWAIT))
		return ctm_recall_caller("waits for a whole message that may have descriptors");
	if (sock->type == SOCK_STREAM &&
	    (flags & MSG_TRUNC ||
	     (!(flags & MSG_DONTWAIT) && READ_ONCE(sock->sk->sk_rcvlowat) > 1)))
		return ctm_recall_caller("receives with MSG_TRUNC or SO_RCVLOWAT");
	sync_options(sock);
	do {
		u32 piece = min_t(size_t, len - done, room);
		/* Fault the buffer in first: received data cannot be put back. */
		size_t bad = fault_in_iov_iter_writeable(&msg->msg_iter, piece);

		if (bad == piece && piece)
			return done ? done : -EFAULT;
		if (sock->type == SOCK_STREAM)
			piece -= bad;
		ret = recv_once(sock, msg, piece, (u32)flags | mode);
		if (ret <= 0)
			break;
		done += ret;
		if (ret < piece)
			break;
		/* A short count tells the program that nothing is left. */
		if (done < len && sock->type == SOCK_STREAM && flags & MSG_PEEK)
			return ctm_recall_caller("peeks at very much data");
		if (!all) {
			flags |= MSG_DONTWAIT;
			mode = 0;
		}
	} while (done < len && sock->type == SOCK_STREAM &&
		 (all || msg->msg_controllen == control));
	/* The deputy gets no wakeup that it could tell from the data which is there already. */
	if (done && done < len && sock->type == SOCK_STREAM && !(sock_oflags(sock) & O_NONBLOCK) &&
	    (flags & (MSG_PEEK | MSG_WAITALL | MSG_DONTWAIT)) == (MSG_PEEK | MSG_WAITALL))
		return ctm_recall_caller("waits for data to peek at");
	return partial_result(sock, done, ret);
}

/* ---- poll, ioctl and options ---- */

static void fetch_error(struct socket *sock)
{
	struct rsock *r = container_of(sock->sk, struct rsock, sk);
	int err = call_with_arg(sock, CTM_RW_SOCK_ERROR, 0);

	if (err > 0 && err <= MAX_ERRNO) {
		WRITE_ONCE(r->error, err);
		WRITE_ONCE(r->sk.sk_err, err);
	}
}

/* This must not wait for the deputy: epoll_ctl(2) can hold a lock of the whole node meanwhile. */
static __poll_t rsock_poll(struct file *f, struct socket *sock, struct poll_table_struct *pt)
{
	struct rsock *r = container_of(sock->sk, struct rsock, sk);
	struct ctm_rnode *n = sock_node(sock->sk);
	__poll_t mask;

	if (READ_ONCE(n->host->live))
		send_changes(sock, false);
	mask = ctm_rnode_poll(n, f, pt);
	if (!READ_ONCE(n->host->live))
		return mask;
	if (!(mask & EPOLLERR))		/* reading the error queue clears it too */
		cmpxchg(&r->sk.sk_err, xchg(&r->error, 0), 0);
	else if (!READ_ONCE(sock->sk->sk_err))
		fetch_error(sock);
	return READ_ONCE(sock->sk->sk_err) ? mask | EPOLLERR : mask;
}

static int rsock_ioctl(struct socket *sock, unsigned int cmd, unsigned long arg)
{
	struct ctm_rop *op;
	s64 ret;

	if (cmd != SIOCINQ && cmd != SIOCOUTQ && cmd != SIOCATMARK)
		return -ENOIOCTLCMD;
	op = new_op(CTM_RW_IOCTL, sock, 0, sizeof(int));
	if (!op)
		return -ENOMEM;
	op->w.a = cpu_to_le64(cmd);
	ret = ctm_rop_call(sock_node(sock->sk)->host, op, false);
	if (ret >= 0 &&
	    (op->got != sizeof(int) || copy_to_user((void __user *)arg, op->data, sizeof(int))))
		ret = -EFAULT;
	ctm_rop_put(op);
	return ret;
}

/* These options are stored in the proxy too. Home handles all others. */
static bool is_mirrored_option(int name)
{
	unsigned int i;

	for (i = 0; i < CTM_RW_SOCK_OPTS; i++)
		if (name == ctm_sock_option(i))
			return true;
	return name == SO_RCVTIMEO_OLD || name == SO_RCVTIMEO_NEW || name == SO_SNDTIMEO_OLD ||
	       name == SO_SNDTIMEO_NEW || name == SO_SNDBUFFORCE || name == SO_RCVBUFFORCE;
}

bool ctm_rsock_lacks_option(struct file *f, int name, bool sets)
{
	if (!ctm_rsock_node(f) || is_mirrored_option(name))
		return false;
	switch (name) {
	case SO_TYPE: case SO_ERROR: case SO_DOMAIN: case SO_PROTOCOL: case SO_ACCEPTCONN:
	case SO_PEERNAME: case SO_SNDLOWAT: case SO_INCOMING_NAPI_ID: case SO_DETACH_FILTER:
		return false;
	case SO_ATTACH_FILTER:		/* which is also SO_GET_FILTER */
		return !sets;
	case SO_BINDTODEVICE: case SO_LOCK_FILTER: case SO_TIMESTAMP_OLD: case SO_TIMESTAMP_NEW:
	case SO_TIMESTAMPNS_OLD: case SO_TIMESTAMPNS_NEW:
		return !sets || !CTM_SOCK_TAKES_OPTIONS;
	case SO_PEERCRED: case SO_PEERSEC: case SO_PEERGROUPS: case SO_PEERPIDFD:
		return ctm_sock_of(f)->sk_family == AF_UNIX;
	}
	return name > 0 && name <= U8_MAX;	/* no kernel has others */
}

bool ctm_rsock_forwards_option(struct file *f, int name, bool sets)
{
	if (!ctm_rsock_node(f))
		return false;
	if (sets)
		return !CTM_SOCK_TAKES_OPTIONS && is_mirrored_option(name);
	return name == SO_ERROR || name == SO_ACCEPTCONN || name == SO_SNDBUF ||
	       name == SO_RCVBUF || name == SO_PRIORITY ||
	       (name == SO_DOMAIN && ctm_sock_of(f)->sk_family == AF_UNSPEC);
}

static int pick_option(struct socket *sock, const struct ctm_rw_sock *info, int name)
{
	unsigned int i;
	int own;

	for (i = 0; i < CTM_RW_SOCK_OPTS; i++)
		if (name == ctm_sock_option(i))
			return le32_to_cpu(info->opts[i]);
	if (name != SO_ERROR)
		return name == SO_DOMAIN ? le16_to_cpu(info->family) : info->listens;
	own = -take_own_error(sock);
	if (!own && info->error)
		call_with_arg(sock, CTM_RW_SOCK_ERROR, info->error);
	return own ?: info->error;
}

long ctm_rsock_get_option(struct file *f, int name, void __user *value, int __user *ulen)
{
	struct ctm_rnode *n = ctm_rsock_node(f);
	struct ctm_rw_sock info;
	int len, ret;

	if (!n)
		return restart_syscall();
	if (get_user(len, ulen))
		return -EFAULT;
	if (len < 0)
		return -EINVAL;
	sync_options(sock_from_file(f));
	ret = fetch_sock_info(n->host, n->handle, &info);
	if (ret == -ERESTARTSYS)
		return restart_syscall();
	if (ret && name != SO_ERROR)
		return ret;
	ret = ret ? EIO : pick_option(sock_from_file(f), &info, name);
	len = min_t(u32, len, sizeof(ret));
	return copy_to_user(value, &ret, len) || put_user(len, ulen) ? -EFAULT : 0;
}

/* Home changes the buffers and the priority by itself, so the proxy's copies say nothing. */
static int set_mirrored_option(struct socket *sock, int name, sockptr_t value, unsigned int len)
{
	int ret, number;

	if ((name == SO_SNDBUF || name == SO_RCVBUF || name == SO_SNDBUFFORCE ||
	     name == SO_RCVBUFFORCE || name == SO_PRIORITY) && len >= sizeof(int))
		return copy_from_sockptr(&number, value, sizeof(number)) ? -EFAULT :
		       set_home_option(sock, SOL_SOCKET, name, &number, sizeof(number), true);
	ret = sock_setsockopt(sock, SOL_SOCKET, name, value, len);
	sync_options(sock);
	return ret;
}

long ctm_rsock_set_option(struct file *f, int name, void __user *value, int len)
{
	if (!ctm_rsock_node(f))
		return restart_syscall();
	if (len < 0)
		return -EINVAL;
	return set_mirrored_option(sock_from_file(f), name, USER_SOCKPTR(value), len);
}

/* The value of SO_ATTACH_FILTER points to the instructions. Home gets those instead. */
static int attach_filter(struct socket *sock, sockptr_t value, unsigned int len)
{
	struct sock_fprog prog;
	void *insns;
	int ret = copy_bpf_fprog_from_user(&prog, value, len);

	if (ret)
		return ret;
	len = prog.len * sizeof(*prog.filter);
	if (!len || len > CTM_RW_SOCKOPT_MAX)
		return len ? ctm_recall_caller("attaches a long socket filter") : -EINVAL;
	insns = memdup_user(prog.filter, len);
	if (IS_ERR(insns))
		return PTR_ERR(insns);
	ret = set_home_option(sock, SOL_SOCKET, SO_ATTACH_FILTER, insns, len, true);
	kfree(insns);
	return ret;
}

static int rsock_setsockopt(struct socket *sock, int level, int name, sockptr_t value,
			    unsigned int len)
{
	u8 small[64], *v = small;
	int ret = -EFAULT;

	if (level == SOL_SOCKET && is_mirrored_option(name))
		return set_mirrored_option(sock, name, value, len);
	if (level == SOL_SOCKET && name == SO_ATTACH_FILTER)
		return attach_filter(sock, value, len);
	if (len > CTM_RW_SOCKOPT_MAX)
		return ctm_recall_caller("sets a long option of a socket");
	if (len > sizeof(small)) {
		v = kmalloc(len, GFP_KERNEL_ACCOUNT);
		if (!v)
			return -ENOMEM;
	}
	sync_options(sock);
	if (!copy_from_sockptr(v, value, len))
		ret = set_home_option(sock, level, name, v, len, true);
	if (v != small)
		kfree(v);
	return ctm_or_recall(ret);
}

static int rsock_getsockopt(struct socket *sock, int level, int name, char __user *value,
			    int __user *ulen)
{
	struct ctm_rop *op;
	int len;
	s64 ret;

	if (get_user(len, ulen))
		return -EFAULT;
	if (len < 0)
		return -EINVAL;
	len = min_t(u32, len, CTM_RW_SOCKOPT_MAX);
	op = new_op(CTM_RW_SOCK_GET, sock, len, len);
	if (!op)
		return -ENOMEM;
	op->w.a = cpu_to_le64(level);
	op->w.b = cpu_to_le64(name);
	ret = -EFAULT;
	if (len && copy_from_user(op->data, value, len))
		goto out;
	ret = ctm_rop_call(sock_node(sock->sk)->host, op, false);
	if (ret >= 0)
		ret = put_user(min_t(u32, op->got, len), ulen) ||
		      copy_to_user(value, op->data, min_t(u32, op->got, len)) ? -EFAULT : 0;
out:
	ctm_rop_put(op);
	return ctm_or_recall(ret);
}

static const struct proto_ops rsock_ops = {
	.family		= PF_UNSPEC,
	.owner		= THIS_MODULE,
	.release	= rsock_release,
	.bind		= rsock_bind,
	.connect	= rsock_connect,
	.socketpair	= sock_no_socketpair,
	.accept		= rsock_accept,
	.getname	= rsock_getname,
	.poll		= rsock_poll,
	.ioctl		= rsock_ioctl,
	.listen		= rsock_listen,
	.shutdown	= rsock_shutdown,
	.setsockopt	= rsock_setsockopt,
	.getsockopt	= rsock_getsockopt,
	.sendmsg	= rsock_sendmsg,
	.recvmsg	= rsock_recvmsg,
	.mmap		= sock_no_mmap,
	CTM_NO_SENDPAGE
};
