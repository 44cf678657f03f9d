/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Remote sockets: sockets that stay on the home node, like remote files.
 *
 *   sock.c        socket types and options, shared by both sides
 *   sock_home.c   home: performing one operation on a socket
 *   sock_host.c   host: proxy sockets that forward their operations
 *   sock_iface.c  both: the ioctls that ask about network interfaces
 *   sock_probe.c  host: redirecting socket(2) and those ioctls
 *
 * At home a socket is an exported file with a handle. Its operations use the same machinery as
 * those of files (file_link.c, file_home.c), with their own operation codes.
 */
#ifndef CTM_RSOCK_H
#define CTM_RSOCK_H

#include <linux/net.h>
#include <linux/netlink.h>
#include <net/af_unix.h>
#include <net/scm.h>
#include <net/sock.h>

struct ctm_hop;
struct ctm_hscratch;
struct ctm_process;
struct ctm_rhost;
struct ctm_rnode;

/* Returns the struct sock behind @f, or NULL if @f is not a socket. Any context. */
static inline struct sock *ctm_sock_of(struct file *f)
{
	struct socket *sock = sock_from_file(f);

	return sock ? sock->sk : NULL;
}

/* Returns the peer of the local unix socket @sk with a reference, or NULL. */
static inline struct sock *ctm_unix_peer(struct sock *sk)
{
	struct sock *peer;

	unix_state_lock(sk);
	peer = unix_sk(sk)->peer;
	if (peer)
		sock_hold(peer);
	unix_state_unlock(sk);
	return peer;
}

/* A copy of the kernel's private struct unix_skb_parms. See CTM_LAYOUTS_KNOWN. */
struct ctm_unix_parms {
	struct pid *pid;
	kuid_t uid;
	kgid_t gid;
	struct scm_fp_list *fp;
#ifdef CONFIG_SECURITY_NETWORK
	u32 secid;
#endif
	u32 consumed;
};

static inline struct ctm_unix_parms *ctm_unix_parms(const struct sk_buff *skb)
{
	return (struct ctm_unix_parms *)skb->cb;
}

/*
 * ->addr is set once, after ->path. ->path stays valid while the socket is open, and ->addr for as
 * long as the socket exists.
 */
static inline const struct unix_address *ctm_unix_address(struct sock *sk)
{
	/* Pairs with the release in bind(), which publishes the complete address. */
	return smp_load_acquire(&unix_sk(sk)->addr);
}

/* Copies the name of a unix socket, without a final NUL. Returns its length, 0 for none. */
u32 ctm_unix_name(struct sock *sk, char *to);
/* Is this socket address of @len bytes that of nscd? @len may be negative. */
bool ctm_is_nscd(const void *name, int len);
/* Returns the skb at index @nr of the receive queue, or NULL. The queue's lock is held. */
const struct sk_buff *ctm_nth_skb(struct sock *sk, unsigned int nr);
u64 ctm_sock_timeout_us(long timeout);		/* 0 for no timeout */

/* Must ctm_servers_hold() be asked before @p, or NULL, makes or binds a socket? For any context. */
bool ctm_sock_may_be_held(struct ctm_process *p, int family);

/* Returns true for the kinds of socket that a remote host can use at home. */
static inline bool ctm_sock_type_ok(int family, int type, int protocol)
{
	if (family == AF_NETLINK)	/* those that list addresses, routes and connections */
		return (type == SOCK_RAW || type == SOCK_DGRAM) &&
		       (protocol == NETLINK_ROUTE || protocol == NETLINK_SOCK_DIAG);
	return (family == AF_INET || family == AF_INET6 || family == AF_UNIX) &&
	       (type == SOCK_STREAM || type == SOCK_DGRAM ||
		(type == SOCK_SEQPACKET && family == AF_UNIX));
}

/* MSG_* flags that a RECV operation can return */
#define CTM_RSOCK_TOLD	(MSG_OOB | MSG_TRUNC | MSG_CTRUNC | MSG_EOR | MSG_ERRQUEUE)

/**
 * ctm_iface_is_query() - check whether an ioctl only asks about network interfaces
 * @cmd: the ioctl
 *
 * Context: Any.
 * Return: True if ctm_iface_ask() can forward it.
 */
bool ctm_iface_is_query(unsigned int cmd);
/**
 * ctm_iface_ask() - perform such an ioctl at home
 * @host: the host state
 * @cmd: the ioctl
 * @arg: its argument
 *
 * Context: Waits for home, interruptibly.
 * Return: 0, CTM_RW_STAY_LOCAL if the task is more privileged than the deputy, or another -errno.
 */
long ctm_iface_ask(struct ctm_rhost *host, unsigned int cmd, void __user *arg);
/**
 * ctm_iface_answer() - execute CTM_RW_SOCK_IFACE
 * @op: the operation
 * @sc: the deputy's bounce buffer
 *
 * Context: A thread of the deputy.
 * Return: The result of @op.
 */
s64 ctm_iface_answer(struct ctm_hop *op, const struct ctm_hscratch *sc);

/**
 * ctm_sock_stays() - check whether a socket can stay at home and be used remotely
 * @sk: the socket
 *
 * Return: NULL if it can, otherwise a description of the socket for an error message.
 */
const char *ctm_sock_stays(const struct sock *sk);

/**
 * ctm_sock_option() - get the name of a mirrored option
 * @i: index into ctm_rw_sock.opts
 *
 * Return: The SO_* constant.
 */
int ctm_sock_option(unsigned int i);
/**
 * ctm_sock_opt() - read a mirrored option
 * @sk: the socket
 * @i: index into ctm_rw_sock.opts
 *
 * Return: The value. For SO_LINGER it is in seconds, or -1 if lingering is off.
 */
int ctm_sock_opt(const struct sock *sk, unsigned int i);
/**
 * ctm_sock_set_opt() - store home's value of a mirrored option in a proxy socket
 * @sk: proxy socket on the host, where the option has no effect
 * @i: index into ctm_rw_sock.opts
 * @value: as returned by ctm_sock_opt()
 */
void ctm_sock_set_opt(struct sock *sk, unsigned int i, int value);

/* ---- host ---- */

/**
 * ctm_rsock_open() - create a proxy for an exported socket
 * @host: the host state
 * @handle: handle of the socket at home
 * @oflags: O_* flags; only O_NONBLOCK is used
 *
 * Context: Waits for home, interruptibly.
 * Return: The file or an ERR_PTR().
 */
struct file *ctm_rsock_open(struct ctm_rhost *host, u64 handle, unsigned int oflags);
/**
 * ctm_rsock_create() - create a socket at home and a proxy for it here
 * @host: the host state
 * @family: as for socket(2)
 * @type: as for socket(2), without flags
 * @protocol: as for socket(2)
 * @res: receives the proxy
 *
 * Context: Waits for home, interruptibly.
 * Return: 0, CTM_RW_STAY_LOCAL if the task is more privileged than the deputy, or another -errno.
 */
int ctm_rsock_create(struct ctm_rhost *host, int family, int type, int protocol,
		     struct socket **res);
/**
 * ctm_rsock_confined() - check whether current may reach fewer unix sockets than its deputy
 * @p: its process
 *
 * Context: May sleep.
 * Return: True if the task has another root directory than its capsule, or may be under Landlock.
 */
bool ctm_rsock_confined(struct ctm_process *p);
/**
 * ctm_rsock_leaves() - queue a remote socket's pending option changes before a migration
 * @f: any open file of a frozen process
 *
 * Return: True if anything was queued for home.
 */
bool ctm_rsock_leaves(struct file *f);
/**
 * ctm_rsock_node() - get the node of a remote socket
 * @f: any open file
 *
 * Context: Any.
 * Return: The node, or NULL if @f is not a remote socket.
 */
struct ctm_rnode *ctm_rsock_node(struct file *f);

/* Is @f a remote socket whose home has not said lately that it has no policy? Does not sleep. */
bool ctm_rsock_policy_unknown(struct file *f);

/* Is @f a remote socket whose proxy cannot get or, with @sets, set the SOL_SOCKET option @name? */
bool ctm_rsock_lacks_option(struct file *f, int name, bool sets);

/* Is @f a remote socket for whose SOL_SOCKET option @name the following must be used? */
bool ctm_rsock_forwards_option(struct file *f, int name, bool sets);
/* getsockopt(2) and setsockopt(2) with the socket at home. They sleep. */
long ctm_rsock_get_option(struct file *f, int name, void __user *value, int __user *ulen);
long ctm_rsock_set_option(struct file *f, int name, void __user *value, int len);

/**
 * ctm_rsock_ask_policy() - ask home before a call that the host's socket layer answers itself
 * @f: the socket of the call
 *
 * If home has a policy for socket calls, the process goes there.
 *
 * Return: as ctm_recall(). The call is repeated in either case.
 */
long ctm_rsock_ask_policy(struct file *f);

#endif /* CTM_RSOCK_H */
