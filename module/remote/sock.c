// SPDX-License-Identifier: GPL-2.0
/*
 * Remote sockets: the supported types and the mirrored options.
 *
 * The kernel handles SOL_SOCKET options in struct sock without involving the protocol. The host
 * therefore mirrors them in a proxy struct sock and sends the changes to home (sock_host.c).
 */
#include <linux/in.h>
#include <linux/socket.h>
#include <net/af_unix.h>

#include "compat/compat.h"
#include "process/servers.h"
#include "remote/file_internal.h"
#include "remote/sock.h"

static const char *check_inet_sock(const struct sock *sk)
{
	if (sk->sk_type == SOCK_STREAM && sk->sk_protocol != IPPROTO_TCP)
		return "a network stream that is not TCP";
	if (sk->sk_type != SOCK_STREAM && sk->sk_type != SOCK_DGRAM)
		return "a raw network socket";
	if (sock_flag(sk, SOCK_ZEROCOPY))
		return "a network socket that sends without copies (SO_ZEROCOPY)";
	return NULL;
}

const char *ctm_sock_stays(const struct sock *sk)
{
	switch (sk->sk_family) {
	case AF_INET:
	case AF_INET6:
		return check_inet_sock(sk);
	case AF_UNIX:
		return READ_ONCE(sk->sk_peek_off) < 0 ? NULL :
		       "a unix socket with an offset for peeking";
	case AF_NETLINK:
		return ctm_sock_type_ok(AF_NETLINK, sk->sk_type, sk->sk_protocol) ? NULL :
		       "a netlink socket";
	case AF_PACKET:
		return "a packet socket";
	case AF_ALG:
		return "a socket of the crypto interface";
	default:
		return "a socket";
	}
}

/* A process in the foreground does not survive the reboot, and the shutdown may wait for it. */
bool ctm_sock_may_be_held(struct ctm_process *p, int family)
{
	/* Pairs with the cmpxchg() in ctm_rfiles_of(). */
	struct ctm_rfiles *rf = p ? smp_load_acquire(&p->rfiles) : NULL;

	return (family == AF_UNIX || family == AF_INET || family == AF_INET6) && rf &&
	       ctm_servers_may_hold(p) && !READ_ONCE(ctm_home_server(rf)->foreground);
}

bool ctm_is_nscd(const void *name, int len)
{
	static const char path[] = "/var/run/nscd/socket";
	const struct sockaddr_un *un = name;

	len -= offsetof(struct sockaddr_un, sun_path);
	return len >= (int)sizeof(path) - 4 && un->sun_family == AF_UNIX &&
	       (!strncmp(un->sun_path, path, len) || !strncmp(un->sun_path, path + 4, len));
}

u32 ctm_unix_name(struct sock *sk, char *to)
{
	const struct unix_address *a = ctm_unix_address(sk);
	u32 len;

	if (!a)
		return 0;
	len = a->name->sun_path[0] ? strnlen(a->name->sun_path, UNIX_PATH_MAX) :
	      a->len - offsetof(struct sockaddr_un, sun_path);
	memcpy(to, a->name->sun_path, len);
	return len;
}

const struct sk_buff *ctm_nth_skb(struct sock *sk, unsigned int nr)
{
	struct sk_buff *skb;

	skb_queue_walk(&sk->sk_receive_queue, skb)
		if (!nr--)
			return skb;
	return NULL;
}

u64 ctm_sock_timeout_us(long timeout)
{
	u64 us = min_t(u64, timeout / HZ, U32_MAX) * USEC_PER_SEC + jiffies_to_usecs(timeout % HZ);

	return timeout == MAX_SCHEDULE_TIMEOUT ? 0 : us ?: 1;
}

static const int options[] = {
	SO_REUSEADDR, SO_REUSEPORT, SO_KEEPALIVE, SO_BROADCAST, SO_OOBINLINE,
	SO_SNDBUF, SO_RCVBUF, SO_PRIORITY, SO_RCVLOWAT, SO_LINGER,
};
static_assert(ARRAY_SIZE(options) == CTM_RW_SOCK_OPTS);

int ctm_sock_option(unsigned int i)
{
	return options[i];
}

int ctm_sock_opt(const struct sock *sk, unsigned int i)
{
	switch (options[i]) {
	case SO_REUSEADDR:
		return sk->sk_reuse;
	case SO_REUSEPORT:
		return sk->sk_reuseport;
	case SO_KEEPALIVE:
		return sock_flag(sk, SOCK_KEEPOPEN);
	case SO_BROADCAST:
		return sock_flag(sk, SOCK_BROADCAST);
	case SO_OOBINLINE:
		return sock_flag(sk, SOCK_URGINLINE);
	case SO_SNDBUF:
		return READ_ONCE(sk->sk_sndbuf);
	case SO_RCVBUF:
		return READ_ONCE(sk->sk_rcvbuf);
	case SO_PRIORITY:
		return READ_ONCE(sk->sk_priority);
	case SO_RCVLOWAT:
		return READ_ONCE(sk->sk_rcvlowat);
	default:
		return sock_flag(sk, SOCK_LINGER) ?
		       min_t(unsigned long, READ_ONCE(sk->sk_lingertime) / HZ, INT_MAX) : -1;
	}
}

void ctm_sock_set_opt(struct sock *sk, unsigned int i, int value)
{
	switch (options[i]) {
	case SO_REUSEADDR:
		sk->sk_reuse = !!value;
		break;
	case SO_REUSEPORT:
		sk->sk_reuseport = !!value;
		break;
	case SO_KEEPALIVE:
		sock_valbool_flag(sk, SOCK_KEEPOPEN, value);
		break;
	case SO_BROADCAST:
		sock_valbool_flag(sk, SOCK_BROADCAST, value);
		break;
	case SO_OOBINLINE:
		sock_valbool_flag(sk, SOCK_URGINLINE, value);
		break;
	case SO_SNDBUF:
		WRITE_ONCE(sk->sk_sndbuf, max_t(int, value, SOCK_MIN_SNDBUF));
		break;
	case SO_RCVBUF:
		WRITE_ONCE(sk->sk_rcvbuf, max_t(int, value, SOCK_MIN_RCVBUF));
		break;
	case SO_PRIORITY:
		WRITE_ONCE(sk->sk_priority, value);
		break;
	case SO_RCVLOWAT:
		WRITE_ONCE(sk->sk_rcvlowat, max(value, 1));
		break;
	default:
		sock_valbool_flag(sk, SOCK_LINGER, value >= 0);
		WRITE_ONCE(sk->sk_lingertime,
			   value < 0 ? 0 : min_t(unsigned long, value, INT_MAX / HZ) * HZ);
	}
}
