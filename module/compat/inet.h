/* SPDX-License-Identifier: GPL-2.0 */
/* For remote/sock_save.c. It is apart from compat.h because these headers are slow to compile. */
#ifndef CTM_COMPAT_INET_H
#define CTM_COMPAT_INET_H

#include <linux/version.h>
#include <net/inet6_hashtables.h>
#include <net/inet_hashtables.h>
#include <net/tcp.h>

/* "tcp: Don't pass hashinfo to socket lookup helpers." (6.18) */
#if LINUX_VERSION_CODE >= KERNEL_VERSION(6, 18, 0)
#define ctm_tcp_lookup(fn, net, ...)	fn(net, __VA_ARGS__)
#else
#define ctm_tcp_lookup(fn, net, ...)	fn(net, init_net.ipv4.tcp_death_row.hashinfo, __VA_ARGS__)
#endif

/* Returns the socket that has the addresses of @sk the other way round, for sock_gen_put(). */
static inline struct sock *ctm_tcp_lookup_peer(const struct sock *sk, bool ipv6, int dif)
{
	__be16 port = inet_sk(sk)->inet_sport;
	struct net *net = &init_net;	/* a checkpoint refuses all other sockets */
	struct sock *peer = NULL;

	rcu_read_lock();
	if (!ipv6)
		peer = ctm_tcp_lookup(__inet_lookup_established, net, sk->sk_rcv_saddr, port,
				      sk->sk_daddr, ntohs(sk->sk_dport), dif, 0);
#if IS_ENABLED(CONFIG_IPV6)
	else
		peer = ctm_tcp_lookup(__inet6_lookup_established, net, &sk->sk_v6_rcv_saddr, port,
				      &sk->sk_v6_daddr, ntohs(sk->sk_dport), dif, 0);
#endif
	rcu_read_unlock();
	return peer;
}

/* 48b7ea1d22dd "net: make SO_BUSY_POLL available to all users" (6.4) */
#define CTM_BUSY_POLL_PRIVILEGED	(LINUX_VERSION_CODE < KERNEL_VERSION(6, 4, 0))

/* "sock: Introduce SO_RCVPRIORITY socket option" (6.14) */
#ifdef SO_RCVPRIORITY
#define ctm_sock_rcvpriority(sk)	sock_flag(sk, SOCK_RCVPRIORITY)
#else
#define ctm_sock_rcvpriority(sk)	false
#endif

/* Does a TCP or UDP socket have keys or a policy that no call can read back? */
static inline bool ctm_sock_has_keys(struct sock *sk)
{
#ifdef CONFIG_XFRM
	if (rcu_access_pointer(sk->sk_policy[0]) || rcu_access_pointer(sk->sk_policy[1]))
		return true;
#endif
	if (sk->sk_type != SOCK_STREAM)
		return false;
#ifdef CONFIG_TCP_MD5SIG
	if (rcu_access_pointer(tcp_sk(sk)->md5sig_info))
		return true;
#endif
#ifdef CONFIG_TCP_AO
	if (rcu_access_pointer(tcp_sk(sk)->ao_info))
		return true;
#endif
	return inet_csk(sk)->icsk_ulp_ops ||
	       (sk->sk_state == TCP_LISTEN &&
		rcu_access_pointer(inet_csk(sk)->icsk_accept_queue.fastopenq.ctx));
}

#endif /* CTM_COMPAT_INET_H */
