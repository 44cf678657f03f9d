// SPDX-License-Identifier: GPL-2.0
/*
 * Idle netlink sockets, which the restorer recreates.
 *
 * This is for the protocols that cannot stay at home (see ctm_sock_stays()), and for checkpoints.
 * A socket that has joined a group is refused: it would report another node's events.
 */
#include <linux/netlink.h>
#include <net/net_namespace.h>
#include <net/sock.h>

#include "compat/compat.h"
#include "dump/internal.h"
#include "remote/sock.h"

/* The start of the kernel's private struct netlink_sock. See CTM_LAYOUTS_KNOWN. */
struct netlink_start {
	struct sock sk;
	unsigned long flags;
	u32 portid, dst_portid, dst_group, subscriptions;
};

/* The option for each bit of netlink_start.flags, from bit 1 on. */
static const u8 options[] = {
	NETLINK_PKTINFO, NETLINK_BROADCAST_ERROR, NETLINK_NO_ENOBUFS, NETLINK_LISTEN_ALL_NSID,
	NETLINK_CAP_ACK, NETLINK_EXT_ACK, NETLINK_GET_STRICT_CHK,
};

static bool is_layout_known(const struct netlink_start *nl, struct socket *sock)
{
	struct sockaddr_storage name;

	return CTM_LAYOUTS_KNOWN && kernel_getsockname(sock, (struct sockaddr *)&name) > 0 &&
	       ((struct sockaddr_nl *)&name)->nl_pid == READ_ONCE(nl->portid) &&
	       !(READ_ONCE(nl->flags) >> (ARRAY_SIZE(options) + 1));
}

static const char *check_socket(struct ctm_files *t, const struct ctm_open *o, struct sock *sk)
{
	const struct netlink_start *nl = container_of(sk, struct netlink_start, sk);

	if (t->fork || !net_eq(sock_net(sk), &init_net) ||
	    !is_layout_known(nl, sock_from_file(o->file)))
		return "a netlink socket";
	if (READ_ONCE(nl->subscriptions))
		return "a netlink socket that listens to the events of this node";
	if (nl->dst_portid || nl->dst_group || ctm_sock_passes(sk) || !ctm_sock_filter_moves(sk))
		return "a netlink socket with a peer, credentials or an eBPF filter";
	if (ctm_open_outside(t, o))
		return "a netlink socket shared with another process";
	if (skb_queue_empty_lockless(&sk->sk_receive_queue) && !READ_ONCE(sk->sk_err))
		return NULL;
	t->unsure = true;		/* a running member may be about to read them */
	return "a netlink socket with unread messages";
}

bool ctm_netlink_classify(struct ctm_files *t, struct ctm_open *o)
{
	struct sock *sk = ctm_sock_of(o->file);
	const char *why;

	if (!sk || sk->sk_family != AF_NETLINK ||
	    (t->at_home && !t->checkpoint && !ctm_sock_stays(sk)))
		return false;
	why = check_socket(t, o, sk);
	if (why)
		strscpy(o->refused, why, sizeof(o->refused));
	else
		o->kind = CTM_FILE_NETLINK;
	return true;
}

void ctm_netlink_fill(const struct ctm_open *o, struct ctm_rec_file *r)
{
	const struct sock *sk = ctm_sock_of(o->file);
	const struct netlink_start *nl = container_of(sk, struct netlink_start, sk);
	unsigned int i;

	r->u[0] = sk->sk_type;
	r->u[1] = READ_ONCE(sk->sk_sndbuf);
	r->u[2] = ctm_sock_timeout_us(READ_ONCE(sk->sk_rcvtimeo));
	r->u[3] = ctm_sock_timeout_us(READ_ONCE(sk->sk_sndtimeo));
	for (i = 0; i < ARRAY_SIZE(options); i++)
		if (test_bit(i + 1, &nl->flags))
			r->u[4] |= 1u << options[i];
	r->peer = sk->sk_protocol;
	r->handle = nl->portid;
	r->size = READ_ONCE(sk->sk_rcvbuf);
}
