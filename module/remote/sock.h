/* SPDX-License-Identifier: GPL-2.0 */
/*
 * rsock.h - remote sockets: sockets that stay at home, as remote files do
 *
 *   rsock.c        what both sides know of a socket
 *   rsock_home.c   at home: one call, made on the socket
 *   rsock_host.c   on the host: sockets whose calls travel
 *   sockhook.c     on the host: socket(2) itself
 *
 * A socket is an open file at home's end and has a handle there; its calls are
 * operations like others (rfile_link.c, rfile_home.c), with codes of their own.
 */
#ifndef CTM_RSOCK_H
#define CTM_RSOCK_H

#include <linux/net.h>
#include <net/sock.h>

#include "remote/file_internal.h"

/** ctm_sock_of() - the socket that @f is, or NULL.  Any context */
static inline struct sock *ctm_sock_of(struct file *f)
{
	struct socket *sock = sock_from_file(f);

	return sock ? sock->sk : NULL;
}

/* MSG_* that a RECV tells of what it has received */
#define CTM_RSOCK_TOLD	(MSG_OOB | MSG_TRUNC | MSG_CTRUNC | MSG_EOR | MSG_ERRQUEUE)

/**
 * ctm_sock_stays() - can the socket's calls be made from elsewhere?
 * Return: NULL, or what kind it is that cannot
 */
const char *ctm_sock_stays(const struct sock *sk);

/** ctm_sock_option() - the name (SO_*) of option @i of struct ctm_rw_sock */
int ctm_sock_option(unsigned int i);
/** ctm_sock_opt() - its value; of SO_LINGER seconds, or -1 when it is off */
int ctm_sock_opt(const struct sock *sk, unsigned int i);
/** ctm_sock_set_opt() - on the host: as home has it; no more than remembered there */
void ctm_sock_set_opt(struct sock *sk, unsigned int i, int value);

/* ---- home ---- */

void ctm_hsock_info(const struct sock *sk, struct ctm_rw_sock *info);
/** ctm_hsock_exec() - as ctm_hop_exec(), for the CTM_RW_SOCK_* codes */
enum ctm_hexec ctm_hsock_exec(struct ctm_hop *op, const struct ctm_hscratch *sc);
/** ctm_hsock_want() - as ctm_hop_want() */
__poll_t ctm_hsock_want(const struct ctm_hop *op);

/* ---- host ---- */

/** ctm_rsock_open() - a new remote socket; asks home.  Return: ERR_PTR */
struct file *ctm_rsock_open(struct ctm_rhost *host, u64 handle, unsigned int oflags);
/** ctm_rsock_create() - socket(2), made at home.  Interruptible.  0 or -errno */
int ctm_rsock_create(struct ctm_rhost *host, int family, int type, int protocol, struct socket **res);
/** ctm_rsock_leaves() - @f may be a remote socket of a process that stands still: home is told what was changed of it.  Return: is there anything to be told */
bool ctm_rsock_leaves(struct file *f);
/** ctm_rsock_node() - what @f is, when it is a remote socket, else NULL.  Any context */
struct ctm_rnode *ctm_rsock_node(struct file *f);

#endif /* CTM_RSOCK_H */
