// SPDX-License-Identifier: GPL-2.0
/*
 * Reads a socket for a checkpoint. The process may run on, so nothing here changes the socket.
 *
 * The process is frozen, but the kernel still moves TCP data from one end of a connection to the
 * other. The data is therefore read by sequence number, from whichever queue has it.
 */
#include <linux/fdtable.h>
#include <linux/filter.h>
#include <linux/fs_struct.h>
#include <linux/igmp.h>
#include <linux/namei.h>
#include <linux/netdevice.h>
#include <linux/uaccess.h>
#include <net/ipv6.h>
#include <net/sock_reuseport.h>
#include <net/tcp.h>
#include <net/udp.h>

#include "base/probe.h"
#include "compat/compat.h"
#include "compat/inet.h"
#include "core/sock_options.h"
#include "process/registry.h"
#include "remote/sock.h"
#include "remote/sock_save.h"

static void refuse(struct ctm_sock_state *s, const char *why)
{
	if (why && !s->refusal[0])
		strscpy(s->refusal, why, sizeof(s->refusal));
}

/* Returns 0 for a socket that has been closed, or has not been accepted yet. */
static u64 inode_number(struct sock *sk)
{
	u64 ino;

	read_lock_bh(&sk->sk_callback_lock);
	ino = sk->sk_socket ? SOCK_INODE(sk->sk_socket)->i_ino : 0;
	read_unlock_bh(&sk->sk_callback_lock);
	return ino;
}

static void link_to(struct ctm_sock_state *s, struct sock *peer)
{
	s->peer_ino = inode_number(peer);
	s->link = s->peer_ino ? CTM_LINK_OPEN :
		  sock_flag(peer, SOCK_DEAD) ? CTM_LINK_CLOSED : CTM_LINK_UNACCEPTED;
}

/* ---- the options of network sockets ---- */

static void add_option(struct ctm_sock_state *s, int level, int name, const void *value, u32 len)
{
	struct ctm_sock_option *o = &s->option[s->options];

	if (s->options == CTM_SOCK_OPTIONS_MAX) {
		refuse(s, "a socket that has joined too many multicast groups");
		return;
	}
	*o = (struct ctm_sock_option){ .level = level, .name = name, .len = len };
	memcpy(o->value, value, len);
	s->options++;
}

static void add_int(struct ctm_sock_state *s, int level, int name, int value)
{
	if (value)
		add_option(s, level, name, &value, sizeof(value));
}

static void add_timeout(struct ctm_sock_state *s, int name, u64 us)
{
	struct __kernel_sock_timeval t = { us / USEC_PER_SEC, us % USEC_PER_SEC };

	if (us)
		add_option(s, SOL_SOCKET, name, &t, sizeof(t));
}

/* The protocols want user memory. Its owner could delay a page fault, so none is allowed. */
static int ask_protocol(struct socket *sock, int level, int name, void *value, void __user *scratch)
{
	int __user *ulen = scratch;
	int len = TCP_CA_NAME_MAX, err;

	BUILD_BUG_ON(sizeof(len) + TCP_CA_NAME_MAX > CTM_SOCK_SCRATCH);
	pagefault_disable();
	err = put_user(len, ulen) ?:
	      ctm_sock_getsockopt(sock, level, name, scratch + sizeof(len), ulen) ?:
	      get_user(len, ulen);
	if (!err && (len < 0 || len > TCP_CA_NAME_MAX || copy_from_user(value, ulen + 1, len)))
		err = -EFAULT;
	pagefault_enable();
	return err ?: len;
}

static bool applies(const struct ctm_sock_state *s, const struct ctm_known_option *k)
{
	bool stream = s->type == SOCK_STREAM;

	if (k->how & CTM_OPT_DIRECT || (k->level == IPPROTO_IPV6 && s->family != AF_INET6))
		return false;
	if (!stream)
		return k->level != IPPROTO_TCP;
	return k->level != IPPROTO_UDP && !(k->how & CTM_OPT_UDP) &&
	       !(k->how & CTM_OPT_FRESH && s->link > CTM_LINK_LISTENS);
}

static int add_protocol_options(struct ctm_sock_state *s, struct socket *sock, void __user *scratch)
{
	const struct ctm_known_option *k;
	u8 value[TCP_CA_NAME_MAX];
	int len;

	for (k = ctm_known_options; k < ctm_known_options + ARRAY_SIZE(ctm_known_options); k++) {
		len = applies(s, k) ? ask_protocol(sock, k->level, k->name, value, scratch) : 0;
		if (len == -EFAULT || len == -ENOMEM)
			return len;
		if (len <= 0 || !(k->how & CTM_OPT_ALWAYS || memchr_inv(value, 0, len)))
			continue;
		add_option(s, k->level, k->name, value, len);
		if (k->level == IPPROTO_IP && k->name == IP_TRANSPARENT)
			s->caps |= BIT_ULL(CAP_NET_ADMIN);
	}
	return 0;
}

static void add_groups(struct ctm_sock_state *s, struct sock *sk)
{
	static const char filtered[] = "a socket with a multicast source filter";
	struct inet_sock *inet = inet_sk(sk);
	struct ip_mreqn out = { .imr_address.s_addr = inet->mc_addr,
				.imr_ifindex = inet->mc_index };
	const struct ipv6_mc_socklist *g6 = NULL;
	const struct ip_mc_socklist *g;

	if (out.imr_ifindex && s->type == SOCK_DGRAM)
		add_option(s, IPPROTO_IP, IP_MULTICAST_IF, &out, sizeof(out));
	rcu_read_lock();
	for (g = rcu_dereference(inet->mc_list); g; g = rcu_dereference(g->next_rcu)) {
		refuse(s, rcu_access_pointer(g->sflist) ? filtered : NULL);
		add_option(s, IPPROTO_IP, IP_ADD_MEMBERSHIP, &g->multi, sizeof(g->multi));
	}
	if (s->family == AF_INET6 && inet6_sk(sk))
		g6 = rcu_dereference(inet6_sk(sk)->ipv6_mc_list);
	for (; g6; g6 = rcu_dereference(g6->next)) {
		struct ipv6_mreq group = { .ipv6mr_multiaddr = g6->addr,
					   .ipv6mr_ifindex = g6->ifindex };

		refuse(s, rcu_access_pointer(g6->sflist) ? filtered : NULL);
		add_option(s, IPPROTO_IPV6, IPV6_ADD_MEMBERSHIP, &group, sizeof(group));
	}
	rcu_read_unlock();
}

static void add_interface(struct ctm_sock_state *s, struct sock *sk, u32 index)
{
	struct ctm_sock_interface named = { .index = index };
	const struct net_device *dev;

	rcu_read_lock();
	dev = dev_get_by_index_rcu(sock_net(sk), index);
	if (dev && !ctm_interface_name(s->option, s->options, index)) {
		strscpy(named.name, dev->name, sizeof(named.name));
		add_option(s, CTM_SOL_INTERFACE, 0, &named, sizeof(named));
	}
	rcu_read_unlock();
}

/* Each boot numbers the interfaces anew. */
static void add_interfaces(struct ctm_sock_state *s, struct sock *sk)
{
	const u32 *index;
	bool swapped;
	u32 i;

	for (i = 0; i < s->options; i++) {
		index = ctm_option_interface(&s->option[i], &swapped);
		if (index)
			add_interface(s, sk, swapped ? swab32(*index) : *index);
	}
	add_interface(s, sk, READ_ONCE(sk->sk_bound_dev_if));
}

static void add_device(struct ctm_sock_state *s, struct sock *sk)
{
	const struct net_device *dev;

	rcu_read_lock();
	dev = dev_get_by_index_rcu(sock_net(sk), READ_ONCE(sk->sk_bound_dev_if));
	if (dev)
		add_option(s, SOL_SOCKET, SO_BINDTODEVICE, dev->name, IFNAMSIZ);
	rcu_read_unlock();
}

/* Only a new socket shows the node's default, which needs no privilege. */
static void add_busy_poll(struct ctm_sock_state *s, struct sock *sk)
{
#ifdef CONFIG_NET_RX_BUSY_POLL
	int us = READ_ONCE(sk->sk_ll_usec), usual = 0;
	struct socket *fresh;

	if (us && !sock_create_kern(&init_net, AF_INET, SOCK_DGRAM, 0, &fresh)) {
		usual = fresh->sk->sk_ll_usec;
		sock_release(fresh);
	}
	add_int(s, SOL_SOCKET, SO_BUSY_POLL, us == usual ? 0 : us);
	add_int(s, SOL_SOCKET, SO_PREFER_BUSY_POLL, sk->sk_prefer_busy_poll);
	add_int(s, SOL_SOCKET, SO_BUSY_POLL_BUDGET, sk->sk_busy_poll_budget);
	if ((CTM_BUSY_POLL_PRIVILEGED && us > usual) || sk->sk_prefer_busy_poll ||
	    sk->sk_busy_poll_budget)
		s->caps |= BIT_ULL(CAP_NET_ADMIN);
#endif
}

static void add_rare_options(struct ctm_sock_state *s, struct sock *sk)
{
	int cpu = READ_ONCE(sk->sk_incoming_cpu), off = 0;

	add_int(s, SOL_SOCKET, SO_DEBUG, sock_flag(sk, SOCK_DBG));
	if (sock_flag(sk, SOCK_DBG))
		s->caps |= BIT_ULL(CAP_NET_ADMIN);
	add_int(s, SOL_SOCKET, SO_RCVMARK, sock_flag(sk, SOCK_RCVMARK));
	add_int(s, SOL_SOCKET, CTM_SO_RCVPRIORITY, ctm_sock_rcvpriority(sk));
	add_int(s, SOL_SOCKET, SO_WIFI_STATUS, sock_flag(sk, SOCK_WIFI_STATUS));
	add_int(s, SOL_SOCKET, SO_NOFCS, sock_flag(sk, SOCK_NOFCS));
	add_int(s, SOL_SOCKET, SO_SELECT_ERR_QUEUE, sock_flag(sk, SOCK_SELECT_ERR_QUEUE));
	if (cpu >= 0 && !sk->sk_dport)	/* the kernel sets that of a connection */
		add_option(s, SOL_SOCKET, SO_INCOMING_CPU, &cpu, sizeof(cpu));
	if (s->type == SOCK_STREAM && !READ_ONCE(sk->sk_txrehash))
		add_option(s, SOL_SOCKET, SO_TXREHASH, &off, sizeof(off));
	if (s->family == AF_INET6 && inet6_sk(sk))
		add_int(s, IPPROTO_IPV6, IPV6_MTU, inet6_sk(sk)->frag_size);
	add_busy_poll(s, sk);
}

static void add_socket_options(struct ctm_sock_state *s, struct sock *sk)
{
	struct linger linger = { 1, min_t(unsigned long, sk->sk_lingertime / HZ, INT_MAX) };
	unsigned long rate = READ_ONCE(sk->sk_max_pacing_rate);
	bool new = sock_flag(sk, SOCK_TSTAMP_NEW);
	int reuse = !!sk->sk_reuse;

	add_option(s, SOL_SOCKET, SO_REUSEADDR, &reuse, sizeof(reuse));
	add_int(s, SOL_SOCKET, SO_REUSEPORT, sk->sk_reuseport);
	add_int(s, SOL_SOCKET, SO_KEEPALIVE, sock_flag(sk, SOCK_KEEPOPEN));
	add_int(s, SOL_SOCKET, SO_BROADCAST, sock_flag(sk, SOCK_BROADCAST));
	add_int(s, SOL_SOCKET, SO_OOBINLINE, sock_flag(sk, SOCK_URGINLINE));
	add_int(s, SOL_SOCKET, SO_DONTROUTE, sock_flag(sk, SOCK_LOCALROUTE));
	add_int(s, SOL_SOCKET, SO_RXQ_OVFL, sock_flag(sk, SOCK_RXQ_OVFL));
	add_int(s, SOL_SOCKET, SO_NO_CHECK, sk->sk_no_check_tx);
	add_int(s, SOL_SOCKET, SO_PRIORITY, sk->sk_priority);
	add_int(s, SOL_SOCKET, SO_MARK, sk->sk_mark);
	if (sk->sk_priority > 6 || sk->sk_mark)
		s->caps |= BIT_ULL(CAP_NET_ADMIN);
	/* The kernel doubles these values, and tunes those that the program has not set. */
	if (sk->sk_userlocks & SOCK_SNDBUF_LOCK)
		add_int(s, SOL_SOCKET, SO_SNDBUF, sk->sk_sndbuf / 2);
	if (sk->sk_userlocks & SOCK_RCVBUF_LOCK)
		add_int(s, SOL_SOCKET, SO_RCVBUF, sk->sk_rcvbuf / 2);
	add_int(s, SOL_SOCKET, SO_RCVLOWAT, sk->sk_rcvlowat > 1 ? sk->sk_rcvlowat : 0);
	add_int(s, SOL_SOCKET, sock_flag(sk, SOCK_RCVTSTAMPNS) ?
		(new ? SO_TIMESTAMPNS_NEW : SO_TIMESTAMPNS_OLD) :
		(new ? SO_TIMESTAMP_NEW : SO_TIMESTAMP_OLD), sock_flag(sk, SOCK_RCVTSTAMP));
	if (sock_flag(sk, SOCK_LINGER))
		add_option(s, SOL_SOCKET, SO_LINGER, &linger, sizeof(linger));
	if (rate != ~0ul)
		add_option(s, SOL_SOCKET, SO_MAX_PACING_RATE, &rate, sizeof(rate));
	add_timeout(s, SO_RCVTIMEO_NEW, ctm_sock_timeout_us(READ_ONCE(sk->sk_rcvtimeo)));
	add_timeout(s, SO_SNDTIMEO_NEW, ctm_sock_timeout_us(READ_ONCE(sk->sk_sndtimeo)));
	add_device(s, sk);
	add_rare_options(s, sk);
}

/* ---- TCP ---- */

static bool is_ipv6(const struct sock *sk)
{
#if IS_ENABLED(CONFIG_IPV6)
	return sk->sk_family == AF_INET6 && !ipv6_addr_v4mapped(&sk->sk_v6_daddr);
#else
	return false;
#endif
}

static bool has_local_peer(const struct sock *sk)
{
#if IS_ENABLED(CONFIG_IPV6)
	if (is_ipv6(sk))
		return ipv6_addr_loopback(&sk->sk_v6_daddr) ||
		       ipv6_addr_equal(&sk->sk_v6_daddr, &sk->sk_v6_rcv_saddr);
#endif
	return ipv4_is_loopback(sk->sk_daddr) || sk->sk_daddr == sk->sk_rcv_saddr;
}

/* The other end may be bound to any device. */
static struct sock *look_up_peer(const struct sock *sk)
{
	int own = READ_ONCE(sk->sk_bound_dev_if);
	struct sock *peer = ctm_tcp_lookup_peer(sk, is_ipv6(sk), own ?: LOOPBACK_IFINDEX);
	const struct net_device *dev;

	if (peer || own || !has_local_peer(sk))
		return peer;
	rcu_read_lock();
	for_each_netdev_rcu(&init_net, dev)
		peer = peer ?: ctm_tcp_lookup_peer(sk, is_ipv6(sk), dev->ifindex);
	rcu_read_unlock();
	return peer;
}

/* Returns the other end with a reference, if that is on this node and has not ended. */
static struct sock *get_tcp_peer(struct sock *sk)
{
	struct sock *peer = sk->sk_state == TCP_CLOSE ? NULL : look_up_peer(sk);

	if (!peer || (sk_fullsock(peer) && READ_ONCE(peer->sk_state) != TCP_CLOSE))
		return peer;
	sock_gen_put(peer);
	return NULL;
}

/* The number of bytes that @from has written and @to has not read. */
static u32 bytes_between(const struct sock *from, const struct sock *to)
{
	u32 n = READ_ONCE(tcp_sk(from)->write_seq) - READ_ONCE(tcp_sk(to)->copied_seq);

	return max((s32)(n - !!(READ_ONCE(from->sk_shutdown) & SEND_SHUTDOWN)), 0);
}

static void describe_connection(struct ctm_sock_state *s, struct socket *sock)
{
	struct sock *sk = sock->sk, *peer = get_tcp_peer(sk);
	const struct tcp_sock *tp = tcp_sk(sk);
	bool eof;

	/* If the peer is gone, all that it had sent is here by now. */
	lock_sock(sk);
	eof = sock_flag(sk, SOCK_DONE);
	s->unread = sk->sk_state == TCP_SYN_SENT || skb_queue_empty(&sk->sk_receive_queue) ? 0 :
		    max((s32)(tp->rcv_nxt - tp->copied_seq - eof), 0);
	s->with_peer = s->unread;
	s->flags |= (eof ? CTM_INET_EOF : 0) | (sk->sk_err ? CTM_INET_ERROR : 0) |
		    (sock->state == SS_CONNECTING ? CTM_INET_CONNECTING : 0);
	if (eof)
		s->shutdown &= ~RCV_SHUTDOWN;
	if (sk->sk_state == TCP_CLOSE && (!eof || sk->sk_err))
		s->link = CTM_LINK_BROKEN;
	else if (!(s->flags & CTM_INET_LOCAL))
		s->link = sk->sk_state == TCP_CLOSE ? CTM_LINK_BROKEN : CTM_LINK_FAR;
	else
		s->link = eof ? CTM_LINK_CLOSED : CTM_LINK_HANDSHAKE;
	/* A byte that has been received stays in the queue until the reader has passed it. */
	if (tp->urg_data && (tp->urg_data != TCP_URG_READ || !before(tp->urg_seq, tp->copied_seq)))
		refuse(s, "a connection with out-of-band data in it");
	release_sock(sk);
	if (!peer)
		return;
	link_to(s, peer);
	s->flags |= CTM_INET_LOCAL;
	s->with_peer = s->link == CTM_LINK_UNACCEPTED ? bytes_between(sk, peer) :
							bytes_between(peer, sk);
	sock_put(peer);
}

static u32 copy_segment(const struct sk_buff *skb, u32 seq, u8 *to, u32 room)
{
	u32 skip = seq - TCP_SKB_CB(skb)->seq - !!(TCP_SKB_CB(skb)->tcp_flags & TCPHDR_SYN);
	u32 n = skip < skb->len ? min(room, skb->len - skip) : 0;

	return n && !skb_copy_bits(skb, skip, to, n) ? n : 0;
}

static u32 copy_received(struct sock *sk, u32 seq, u8 *to, u32 room)
{
	const struct sk_buff *skb;
	u32 n = 0;

	lock_sock(sk);
	skb_queue_walk(&sk->sk_receive_queue, skb)
		n += copy_segment(skb, seq + n, to + n, room - n);
	release_sock(sk);
	return n;
}

static u32 copy_unacknowledged(struct sock *sk, u32 seq, u8 *to, u32 room)
{
	struct sk_buff *skb;
	u32 n = 0;

	lock_sock(sk);
	skb_rbtree_walk(skb, &sk->tcp_rtx_queue)
		n += copy_segment(skb, seq + n, to + n, room - n);
	skb_queue_walk(&sk->sk_write_queue, skb)
		n += copy_segment(skb, seq + n, to + n, room - n);
	release_sock(sk);
	return n;
}

/* What the writer no longer has, the reader has acknowledged. So ask the writer first. */
static int read_stream(struct sock *sk, enum ctm_sock_part part, u32 at, u8 *buf, u32 room)
{
	struct sock *peer = part == CTM_SOCK_UNREAD ? NULL : get_tcp_peer(sk);
	struct sock *reader = part == CTM_SOCK_SENT ? peer : sk;
	struct sock *writer = part == CTM_SOCK_SENT ? sk : peer;
	u32 seq, n = 0;

	if (!reader)
		return -ENODATA;
	seq = READ_ONCE(tcp_sk(reader)->copied_seq) + at;
	if (writer)
		n = copy_unacknowledged(writer, seq, buf, room);
	if (!n)
		n = copy_received(reader, seq, buf, room);
	if (peer)
		sock_put(peer);
	return n ?: -ENODATA;
}

/* getsockname(2) would take the socket's lock. */
static void read_names(const struct sock *sk, struct ctm_inet_name *name,
		       struct ctm_inet_name *peer)
{
	*name = (struct ctm_inet_name){ .family = sk->sk_family, .port = htons(sk->sk_num) };
	*peer = (struct ctm_inet_name){ .family = sk->sk_family, .port = sk->sk_dport };
	if (sk->sk_family == AF_INET) {
		memcpy(name->v4, &sk->sk_rcv_saddr, sizeof(name->v4));
		memcpy(peer->v4, &sk->sk_daddr, sizeof(peer->v4));
	}
#if IS_ENABLED(CONFIG_IPV6)
	if (sk->sk_family == AF_INET6) {
		memcpy(name->v6, &sk->sk_v6_rcv_saddr, sizeof(name->v6));
		memcpy(peer->v6, &sk->sk_v6_daddr, sizeof(peer->v6));
		name->scope = peer->scope = READ_ONCE(sk->sk_bound_dev_if);
	}
#endif
}

static u64 tcp_client(struct sock *child)
{
	struct sock *client = get_tcp_peer(child);
	bool eof = sock_flag(child, SOCK_DONE);
	u64 ino = client ? inode_number(client) : 0;
	u32 unread;

	if (client)
		sock_put(client);
	if (ino || (!client && !(eof && has_local_peer(child))))
		return ino;
	/* The FIN has a sequence number too. */
	unread = READ_ONCE(tcp_sk(child)->rcv_nxt) - READ_ONCE(tcp_sk(child)->copied_seq) - 1;
	return eof && unread <= CTM_SOCK_LEFT_MAX ? CTM_SOCK_LEFT : CTM_SOCK_GONE;
}

static int read_tcp_closed(struct sock *sk, u32 nr, struct ctm_sock_message *m, u32 room)
{
	struct request_sock_queue *queue = &inet_csk(sk)->icsk_accept_queue;
	const struct request_sock *req;
	struct sock *child;
	int n = 0;

	spin_lock_bh(&queue->rskq_lock);
	for (req = queue->rskq_accept_head; req && nr; req = req->dl_next)
		nr--;
	child = req ? req->sk : NULL;
	if (child)
		sock_hold(child);
	spin_unlock_bh(&queue->rskq_lock);
	if (!child)
		return -ENODATA;
	if (tcp_client(child) == CTM_SOCK_LEFT) {
		read_names(child, &m->target, &m->source);
		n = sizeof(*m) + copy_received(child, READ_ONCE(tcp_sk(child)->copied_seq), m->data,
					       room - sizeof(*m));
	}
	sock_put(child);
	return n;
}

static int read_tcp_clients(struct sock *sk, u64 *ino, u32 room)
{
	struct request_sock_queue *queue = &inet_csk(sk)->icsk_accept_queue;
	const struct request_sock *req;
	u32 n = 0;

	spin_lock_bh(&queue->rskq_lock);
	for (req = queue->rskq_accept_head; req && n < room / sizeof(*ino); req = req->dl_next)
		ino[n++] = tcp_client(req->sk);
	spin_unlock_bh(&queue->rskq_lock);
	return req ? -EMSGSIZE : (int)(n * sizeof(*ino));
}

/* ---- messages ---- */

static int copy_message(const struct sk_buff *skb, u32 skip, struct ctm_sock_message *m, u32 room)
{
	u32 len = skb->len - skip;

	if (len > room - sizeof(*m))
		return -EMSGSIZE;
	return skb_copy_bits(skb, skip, m->data, len) ?: (int)(sizeof(*m) + len);
}

static void fill_source(const struct sk_buff *skb, struct ctm_sock_message *m)
{
	struct ctm_inet_name *from = &m->source;

	from->port = udp_hdr(skb)->source;
	if (skb->protocol == htons(ETH_P_IP)) {
		from->family = AF_INET;
		memcpy(from->v4, &ip_hdr(skb)->saddr, sizeof(from->v4));
		memcpy(m->target.v4, &ip_hdr(skb)->daddr, sizeof(from->v4));
	} else {
		from->family = AF_INET6;
		memcpy(from->v6, &ipv6_hdr(skb)->saddr, sizeof(from->v6));
		memcpy(m->target.v6, &ipv6_hdr(skb)->daddr, sizeof(from->v6));
	}
	m->target.family = from->family;
	if (skb->pkt_type != PACKET_HOST || skb_is_gso(skb) || skb->skb_iif != LOOPBACK_IFINDEX)
		m->from = CTM_SOCK_GONE;
}

/* A receive moves datagrams to the reader's queue, which therefore has the older ones. */
static int read_datagram(struct sock *sk, u32 nr, struct ctm_sock_message *m, u32 room)
{
	struct sk_buff_head *queues[] = { &udp_sk(sk)->reader_queue, &sk->sk_receive_queue };
	const struct sk_buff *skb;
	int i, ret = -ENODATA;

	for (i = 0; i < ARRAY_SIZE(queues) && ret == -ENODATA; i++) {
		spin_lock_bh(&queues[i]->lock);
		skb_queue_walk(queues[i], skb) {
			if (nr--)
				continue;
			fill_source(skb, m);
			ret = copy_message(skb, 0, m, room);
			break;
		}
		spin_unlock_bh(&queues[i]->lock);
	}
	return ret;
}

static int read_unix_message(struct sock *sk, u32 nr, struct ctm_sock_message *m, u32 room)
{
	const struct sk_buff *skb;
	struct sock *sender = NULL;
	int ret = -ENODATA;

	spin_lock(&sk->sk_receive_queue.lock);
	skb = ctm_nth_skb(sk, nr);
	if (skb)
		ret = copy_message(skb, ctm_unix_parms(skb)->consumed, m, room);
	/* The skb keeps its sender's memory, but not a reference. */
	if (skb && sk->sk_type == SOCK_DGRAM && ctm_unix_address(skb->sk)) {
		m->from = CTM_SOCK_GONE;
		sender = refcount_inc_not_zero(&skb->sk->sk_refcnt) ? skb->sk : NULL;
	}
	spin_unlock(&sk->sk_receive_queue.lock);
	if (sender) {
		m->from = inode_number(sender) ?: CTM_SOCK_GONE;
		sock_put(sender);
	}
	return ret;
}

static const char *check_unix_queue(struct sock *sk, bool passcred)
{
	if (sk->sk_state == TCP_LISTEN || skb_queue_empty_lockless(&sk->sk_receive_queue))
		return NULL;
#if IS_ENABLED(CONFIG_AF_UNIX_OOB)
	if (READ_ONCE(unix_sk(sk)->oob_skb))
		return "a unix socket with out-of-band data in it";
#endif
	return passcred || !CTM_LAYOUTS_KNOWN || atomic_read(&unix_sk(sk)->scm_stat.nr_fds) ?
	       "a unix socket with unread credentials or descriptors (try again)" : NULL;
}

/* Copies the data of a stream to @to, unless that is NULL. Returns its size, or -EMSGSIZE. */
static int copy_unix_stream(struct sock *sk, u8 *to)
{
	const struct sk_buff *skb;
	int n = 0;

	spin_lock(&sk->sk_receive_queue.lock);
	skb_queue_walk(&sk->sk_receive_queue, skb) {
		if (sk->sk_type != SOCK_STREAM || skb->len > CTM_SOCK_LEFT_MAX - n ||
		    (to && skb_copy_bits(skb, 0, to + n, skb->len))) {
			n = -EMSGSIZE;
			break;
		}
		n += skb->len;
	}
	spin_unlock(&sk->sk_receive_queue.lock);
	return n;
}

/*
 * Each entry in a listener's queue is a connection, which holds a reference to its client. Returns
 * false beyond the last one. A restore must not repeat the request of another user as the job's.
 */
static bool read_unix_client(struct sock *sk, u32 nr, u64 *ino, u8 *data, int *len)
{
	struct sock *end = NULL, *client = NULL;
	const struct sk_buff *skb;

	spin_lock(&sk->sk_receive_queue.lock);
	skb = ctm_nth_skb(sk, nr);
	if (skb && unix_sk(skb->sk)->peer) {
		end = skb->sk;
		client = unix_sk(end)->peer;
		sock_hold(end);
		sock_hold(client);
	}
	spin_unlock(&sk->sk_receive_queue.lock);
	if (!client)
		return false;
	*ino = inode_number(client);
	if (!*ino && !uid_eq(client->sk_uid, sk->sk_uid)) {
		*ino = CTM_SOCK_STRANGER | __kuid_val(client->sk_uid);
	} else if (!*ino && !READ_ONCE(end->sk_err)) {	/* after a reset, it is not whole */
		*len = check_unix_queue(end, false) ? -EMSGSIZE : copy_unix_stream(end, data);
		*ino = *len < 0 ? CTM_SOCK_GONE : CTM_SOCK_LEFT;
	}
	sock_put(client);
	sock_put(end);
	return true;
}

static int read_unix_clients(struct sock *sk, u64 *ino, u32 room)
{
	int len;
	u32 n;

	for (n = 0; n < room / sizeof(*ino); n++)
		if (!read_unix_client(sk, n, &ino[n], NULL, &len))
			return n * sizeof(*ino);
	return -EMSGSIZE;
}

static int read_unix_closed(struct sock *sk, u32 nr, struct ctm_sock_message *m)
{
	int len;
	u64 ino;

	if (!read_unix_client(sk, nr, &ino, m->data, &len))
		return -ENODATA;
	return ino == CTM_SOCK_LEFT ? sizeof(*m) + len : 0;
}

static int read_unix(struct sock *sk, enum ctm_sock_part part, u32 nr, void *buf, u32 room)
{
	struct sock *peer;
	int ret;

	if (sk->sk_state == TCP_LISTEN)
		return part == CTM_SOCK_CLOSED ? read_unix_closed(sk, nr, buf) :
						 read_unix_clients(sk, buf, room);
	if (part != CTM_SOCK_SENT)
		return read_unix_message(sk, nr, buf, room);
	peer = ctm_unix_peer(sk);
	if (!peer)
		return -ENODATA;
	ret = read_unix_message(peer, nr, buf, room);
	sock_put(peer);
	return ret;
}

/* ---- the description ---- */

static const char *check_inet(struct sock *sk)
{
	const struct sock_reuseport *group;
	bool steered;

	if (sk->sk_protocol != (sk->sk_type == SOCK_STREAM ? IPPROTO_TCP : IPPROTO_UDP))
		return "a network socket that is neither TCP nor UDP";
	if (sk->sk_tsflags || READ_ONCE(sk->sk_peek_off) >= 0)
		return "a socket with SO_TIMESTAMPING or SO_PEEK_OFF";
	if (rcu_access_pointer(inet_sk(sk)->inet_opt) ||
	    (sk->sk_family == AF_INET6 && inet6_sk(sk) && rcu_access_pointer(inet6_sk(sk)->opt)))
		return "a socket that sends IP options or extension headers";
	if (sock_flag(sk, SOCK_TXTIME) || (sk->sk_type == SOCK_DGRAM && udp_sk(sk)->encap_type))
		return "a socket with SO_TXTIME or UDP_ENCAP";
	if (sk->sk_family == AF_INET6 && inet6_sk(sk) &&
	    memchr_inv(&inet6_sk(sk)->sticky_pktinfo, 0, sizeof(struct in6_pktinfo)))
		return "a socket with IPV6_PKTINFO";
	if (sk->sk_family == AF_INET6 && inet6_sk(sk) && READ_ONCE(inet6_sk(sk)->ipv6_ac_list))
		return "a socket with an anycast address";
	if (READ_ONCE(sk->sk_reserved_mem) || (sk->sk_type == SOCK_STREAM && tcp_sk(sk)->repair))
		return "a socket with SO_RESERVE_MEM or TCP_REPAIR";
	if (ctm_sock_has_keys(sk))
		return "a socket with keys or a policy in the kernel (TLS, TCP-MD5, IPsec)";
	if (sk->sk_type == SOCK_DGRAM && READ_ONCE(udp_sk(sk)->pending))
		return "a socket with half a datagram in it (try again)";
	rcu_read_lock();
	group = rcu_dereference(sk->sk_reuseport_cb);
	steered = group && rcu_access_pointer(group->prog);
	rcu_read_unlock();
	return steered ? "a socket with a BPF program for SO_REUSEPORT" : NULL;
}

static void fill_inet_names(struct ctm_sock_state *s, const struct sock *sk)
{
	struct ctm_inet_name *name = &s->name.inet, *peer = &s->peer.inet;

	read_names(sk, name, peer);
	/* connect(2) has chosen the address of this UDP socket, and will do so again. */
	if (s->type == SOCK_DGRAM && !(sk->sk_userlocks & SOCK_BINDADDR_LOCK))
		*name = (struct ctm_inet_name){ .family = s->family, .port = htons(sk->sk_num) };
	if (!peer->port)
		memset(peer, 0, sizeof(*peer));
	else if (has_local_peer(sk))
		s->flags |= CTM_INET_LOCAL;
}

static int describe_inet(struct ctm_sock_state *s, struct socket *sock, void __user *scratch)
{
	struct sock *sk = sock->sk;
	bool connected = s->type == SOCK_STREAM && sock->state != SS_UNCONNECTED;
	u32 error;
	u16 port;

	refuse(s, check_inet(sk));
	if (s->refusal[0])
		return 0;
	fill_inet_names(s, sk);
	if (s->shared) {
		s->link = connected ? CTM_LINK_FAR : CTM_LINK_NONE;
		return 0;
	}
	port = ntohs(s->name.inet.port);
	if (connected)
		describe_connection(s, sock);
	else if (port && inet_port_requires_bind_service(sock_net(sk), port))
		s->caps |= BIT_ULL(CAP_NET_BIND_SERVICE);
	if (s->type == SOCK_DGRAM)
		s->unread = skb_queue_len_lockless(&udp_sk(sk)->reader_queue) +
			    skb_queue_len_lockless(&sk->sk_receive_queue);
	else
		add_int(s, IPPROTO_TCP, TCP_MAXSEG, tcp_sk(sk)->rx_opt.user_mss);
	if (add_protocol_options(s, sock, scratch))
		return -EFAULT;
	error = READ_ONCE(sk->sk_err);
	if (error < ERESTARTSYS && (!connected || s->link == CTM_LINK_BROKEN))
		add_int(s, SOL_SOCKET, SO_ERROR, error);
	add_groups(s, sk);
	add_interfaces(s, sk);
	add_socket_options(s, sk);		/* last, because IP_TOS changes SO_PRIORITY */
	return 0;
}

/* The mounts of a capsule are detached when it ends. d_path() then begins at the file system. */
static bool has_whole_path(const struct path *path)
{
	struct path top = *path, root;
	bool ret;

	path_get(&top);
	while (follow_up(&top))
		;
	get_fs_root(current->fs, &root);
	ret = top.mnt->mnt_root == root.dentry;
	while (follow_up(&root))
		;
	ret |= top.mnt->mnt_sb == root.mnt->mnt_sb;
	path_put(&root);
	path_put(&top);
	return ret;
}

/* Replace the name by @full. Return the length of a relative name with which that ends, or 0. */
static u32 complete_name(struct ctm_sock_state *s, const char *full, u32 len)
{
	char *name = s->name.path;
	u32 own = s->name_len, dot = own > 2 && !memcmp(name, "./", 2) ? 2 : 0;
	int start = len - (own - dot);

	if (start < 1 || full[start - 1] != '/' || len + dot > sizeof(s->name.path) ||
	    memcmp(full + start, name + dot, own - dot)) {
		start = len;
		own = 0;
	}
	memmove(name + start, name, own);
	memcpy(name, full, start);
	s->name_len = start + own;
	return own;
}

/* A name that is bound again must lead to the file from any directory, and after a rename. */
static void resolve_name(struct ctm_sock_state *s, struct sock *sk)
{
	const struct path *path = &unix_sk(sk)->path;
	char buf[UNIX_PATH_MAX + 1];
	const char *now;
	u32 ids[2], len;

	if (!s->name_len || !s->name.path[0])
		return;
	if (!path->dentry || d_unlinked(path->dentry)) {
		if (s->type == SOCK_DGRAM || s->name.path[0] != '/')
			refuse(s, "a unix socket whose name was removed");
		return;
	}
	now = d_path(path, buf, sizeof(buf));
	if (IS_ERR(now)) {
		refuse(s, "a unix socket whose full path is too long for bind(2)");
		return;
	}
	s->mode = d_inode(path->dentry)->i_mode;
	ids[0] = i_uid_read(d_inode(path->dentry));
	ids[1] = i_gid_read(d_inode(path->dentry));
	add_option(s, 0, 0, ids, sizeof(ids));
	len = strlen(now);
	if (has_whole_path(path)) {
		s->relative = complete_name(s, now, len);
	} else if (s->name.path[0] != '/' || len > s->name_len ||
		   memcmp(s->name.path + s->name_len - len, now, len)) {
		refuse(s, "a unix socket whose relative or changed name dates from before a move");
	}
}

static void describe_unix(struct ctm_sock_state *s, struct sock *sk)
{
	struct sock *peer = ctm_unix_peer(sk);

	s->passcred = !!ctm_sock_passes(sk);
	s->name_len = ctm_unix_name(sk, s->name.path);
	if (peer) {
		s->peer_len = ctm_unix_name(peer, s->peer.path);
		link_to(s, peer);
		s->flags |= READ_ONCE(sk->sk_err) ? CTM_INET_ERROR : 0;
		if (s->link == CTM_LINK_UNACCEPTED) {
			s->with_peer = skb_queue_len_lockless(&peer->sk_receive_queue);
			refuse(s, check_unix_queue(peer, false));
		}
		sock_put(peer);
	}
	if (s->shared && !skb_queue_empty_lockless(&sk->sk_receive_queue))
		refuse(s, "a socket with unread data that it shares with another process");
	if (s->shared)
		return;
	if (ctm_sock_passes(sk) & CTM_PASSES_OTHER || READ_ONCE(sk->sk_rcvlowat) != 1 ||
	    sock_flag(sk, SOCK_RCVTSTAMP) || sock_flag(sk, SOCK_URGINLINE))
		refuse(s, "a unix socket with a rare option, such as SO_PASSSEC or SO_RCVLOWAT");
	refuse(s, check_unix_queue(sk, s->passcred));
	if (s->link != CTM_LINK_LISTENS)
		s->unread = skb_queue_len_lockless(&sk->sk_receive_queue);
	if (!peer || s->type == SOCK_DGRAM || s->link == CTM_LINK_UNACCEPTED)
		resolve_name(s, sk);
}

static int describe(struct socket *sock, bool shared, struct ctm_sock_state *s,
		    void __user *scratch)
{
	struct sock *sk = sock->sk;
	int err = 0;

	*s = (struct ctm_sock_state){
		.ino = SOCK_INODE(sock)->i_ino, .family = sk->sk_family, .type = sk->sk_type,
		.shared = shared, .shutdown = READ_ONCE(sk->sk_shutdown) & SHUTDOWN_MASK,
		.link = sk->sk_state == TCP_LISTEN ? CTM_LINK_LISTENS : CTM_LINK_NONE,
		.backlog = READ_ONCE(sk->sk_max_ack_backlog), .sndbuf = READ_ONCE(sk->sk_sndbuf),
		.rcvtimeo_us = ctm_sock_timeout_us(READ_ONCE(sk->sk_rcvtimeo)),
		.sndtimeo_us = ctm_sock_timeout_us(READ_ONCE(sk->sk_sndtimeo)),
	};
	if (sk->sk_family == AF_NETLINK)
		refuse(s, "a netlink socket at its home (migrate it home first)");
	else if (ctm_sock_stays(sk))
		refuse(s, ctm_sock_stays(sk));
	else if (sk->sk_family == AF_UNIX)
		describe_unix(s, sk);
	else if (!net_eq(sock_net(sk), &init_net))
		refuse(s, "a socket of another network namespace");
	else
		err = describe_inet(s, sock, scratch);
	return err ?: (int)struct_size(s, option, s->options);
}

int ctm_sock_save(struct file *f, enum ctm_sock_part part, u32 at, void *buf, u32 room,
		  void __user *scratch)
{
	struct socket *sock = sock_from_file(f);
	struct sock *sk = sock->sk;

	if (part == CTM_SOCK_STATE || part == CTM_SOCK_SHARED)
		return describe(sock, part == CTM_SOCK_SHARED, buf, scratch);
	if (part == CTM_SOCK_CLOSED && room < sizeof(struct ctm_sock_message) + CTM_SOCK_LEFT_MAX)
		return -EINVAL;
	memset(buf, 0, sizeof(struct ctm_sock_message));
	if (sk->sk_family == AF_UNIX)
		return CTM_LAYOUTS_KNOWN ? read_unix(sk, part, at, buf, room) : -EOPNOTSUPP;
	if (sk->sk_family == AF_NETLINK || ctm_sock_stays(sk))
		return -EINVAL;
	if (sk->sk_type == SOCK_DGRAM)
		return sk->sk_protocol == IPPROTO_UDP ? read_datagram(sk, at, buf, room) : -EINVAL;
	if (sk->sk_state != TCP_LISTEN)
		return read_stream(sk, part, at, buf, room);
	return part == CTM_SOCK_CLOSED ? read_tcp_closed(sk, at, buf, room) :
					 read_tcp_clients(sk, buf, room);
}

/* ---- the ports of a process that is killed ---- */

void ctm_sock_frees_port(struct file *f)
{
	struct sock *sk = ctm_sock_of(f);

	if (sk && sk->sk_type == SOCK_STREAM && sk->sk_protocol == IPPROTO_TCP &&
	    READ_ONCE(sk->sk_state) != TCP_LISTEN && READ_ONCE(sk->sk_state) != TCP_CLOSE)
		sk->sk_reuse = SK_CAN_REUSE;
}

void ctm_sock_resets(struct file *f)
{
	struct sock *peer, *sk = ctm_sock_of(f);

	if (!sk || sk->sk_type == SOCK_DGRAM || ctm_rsock_node(f))
		return;
	/* After shutdown(2), the end of the data is real, and some of it may be unsent. */
	if ((sk->sk_family == AF_INET || sk->sk_family == AF_INET6) &&
	    !(READ_ONCE(sk->sk_shutdown) & SEND_SHUTDOWN)) {
		WRITE_ONCE(sk->sk_lingertime, 0);
		set_bit(SOCK_LINGER, &sk->sk_flags);
	}
	peer = sk->sk_family == AF_UNIX ? ctm_unix_peer(sk) : NULL;
	if (!peer)
		return;
	if (!(READ_ONCE(peer->sk_shutdown) & RCV_SHUTDOWN))
		WRITE_ONCE(peer->sk_err, ECONNRESET);
	sock_put(peer);
}

void ctm_sock_disconnect(struct file *f)
{
	struct sockaddr_storage none = { .ss_family = AF_UNSPEC };
	struct sock *sk = ctm_sock_of(f);

	/* As in ctm_sock_resets(), the peer may still get all data after shutdown(2). */
	if (sk && !ctm_rsock_node(f) && sk->sk_type == SOCK_STREAM &&
	    sk->sk_protocol == IPPROTO_TCP &&
	    BIT(READ_ONCE(sk->sk_state)) & (TCPF_ESTABLISHED | TCPF_CLOSE_WAIT))
		kernel_connect(sock_from_file(f), (struct sockaddr_unsized *)&none,
			       sizeof(none), 0);
}

static int free_port(const void *arg, struct file *f, unsigned int fd)
{
	ctm_sock_frees_port(f);
	return 0;
}

/* The task still has its descriptors at this tracepoint. */
static void on_exit(void *data, struct task_struct *task)
{
	const struct ctm_process *p;

	if (!(task->signal->group_exit_code & 0x7f) || atomic_read(&task->signal->live))
		return;
	rcu_read_lock();
	p = ctm_process_under(task);
	if (p && READ_ONCE(p->sockets_saved))
		iterate_fd(task->files, 0, free_port, NULL);
	rcu_read_unlock();
}

static struct ctm_probe probe = { .name = "sched_process_exit", .function = on_exit };

int ctm_sock_save_init(void)
{
	return ctm_probe_register(&probe);
}

void ctm_sock_save_exit(void)
{
	ctm_probe_unregister(&probe);
}
