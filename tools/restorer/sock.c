/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Restores netlink sockets, the queues of listeners, and the filters of all sockets.
 */
#include "files_internal.h"
#include <asm/socket.h>
#include <linux/filter.h>
#include <linux/netlink.h>

#define AF_NETLINK	16
#define SOL_NETLINK	270

static void option_set(struct restore *r, int fd, int level, int name, int value)
{
	restore_must(r, SYS(setsockopt, fd, level, name, &value, sizeof(value)),
		     "socket: option %d of level %d", name, level);
}

int netlink_open(struct restore *r, const struct ctm_rec_file *rec)
{
	struct sockaddr_nl name = { .nl_family = AF_NETLINK, .nl_pid = rec->handle };
	int fd = restore_must(r, SYS(socket, AF_NETLINK, rec->u[0], rec->peer),
			      "netlink socket of protocol %u", rec->peer);

	buffer_set(r, fd, SO_SNDBUF, rec->u[1]);
	buffer_set(r, fd, SO_RCVBUF, rec->size);
	for (int i = 0; i < 2; i++) {
		__s64 t[2] = { rec->u[2 + i] / 1000000, rec->u[2 + i] % 1000000 };

		restore_must(r, SYS(setsockopt, fd, SOL_SOCKET,
				    i ? SO_SNDTIMEO_NEW : SO_RCVTIMEO_NEW, t, sizeof(t)),
			     "netlink socket: timeout");
	}
	for (int option = 0; option < 32; option++)
		if (rec->u[4] >> option & 1)
			option_set(r, fd, SOL_NETLINK, option, 1);
	if (name.nl_pid)
		restore_must(r, SYS(bind, fd, &name, sizeof(name)), "netlink socket: port %u",
			     name.nl_pid);
	return fd;
}

struct sock_waiting {
	struct sock_waiting *next;
	__u32 id;
	__u64 position;
	const struct ctm_rec_inet *inet;	/* NULL for a unix socket */
};

void sock_wait(struct restore *r, __u32 id, __u64 position, const struct ctm_rec_inet *inet)
{
	struct sock_waiting **at = &r->waiting, *w = restore_alloc(r, sizeof(*w));

	while (*at && (*at)->position < position)
		at = &(*at)->next;
	*w = (struct sock_waiting){ *at, id, position, inet };
	*at = w;
}

void sock_listen(struct restore *r)
{
	const struct ctm_rec_creds *before = r->creds;

	if (r->listening)
		return;
	r->listening = true;
	inet_listen(r);
	for (const struct sock_waiting *w = r->waiting; w; w = w->next) {
		const struct file_obj *f = obj_of(r, w->id);
		long flags = SYS(fcntl, f->fd, F_GETFL);

		creds_use(r, f->set);
		SYS(fcntl, f->fd, F_SETFL, flags | O_NONBLOCK);	/* others may fill the queue */
		if (w->inet)
			inet_connect(r, f->fd, obj_of(r, f->peer)->fd, w->inet);
		else
			unix_connect(r, f->fd, socket_named(r, f->peer));
		SYS(fcntl, f->fd, F_SETFL, flags);
	}
	for (unsigned int set = 0; set < r->nsets; set++)
		if (r->sets[set] == before)
			creds_use(r, set);
}

void sock_filter_take(struct restore *r, const struct ctm_rec_sock_filter *rec)
{
	struct sock_fprog prog = { rec->len, (struct sock_filter *)rec->insn };
	int fd = obj_of(r, rec->id)->fd;

	if (rec->len)
		restore_must(r,
			     SYS(setsockopt, fd, SOL_SOCKET, SO_ATTACH_FILTER, &prog, sizeof(prog)),
			     "file %u: socket filter", rec->id);
	if (rec->locked)
		option_set(r, fd, SOL_SOCKET, SO_LOCK_FILTER, 1);
}
