// SPDX-License-Identifier: GPL-2.0
/*
 * The sockets of a checkpoint's process at the restore; see saved_sockets.h.
 *
 * Nothing here grants anything: the restorer binds the sockets with the rights of the process.
 */
#include <arpa/inet.h>
#include <net/if.h>
#include <stdlib.h>
#include <unistd.h>

#include "lib/text.h"
#include "saved_sockets.h"

#define NAME_TEXT_MAX	64
#define TIME_WAIT_S	125		/* FIN_WAIT2 and TIME_WAIT last a minute each */
#define ANY_PORT	9		/* for a route lookup */

static const char *name_text(const struct ctm_inet_name *n, char text[NAME_TEXT_MAX])
{
	char address[INET6_ADDRSTRLEN] = "?";
	bool v4 = n->family == AF_INET;

	inet_ntop(n->family, v4 ? n->v4 : n->v6, address, sizeof(address));
	snprintf(text, NAME_TEXT_MAX, v4 ? "%s:%u" : "[%s]:%u", address, ntohs(n->port));
	return text;
}

const char *saved_socket_text(const struct ctm_rec_file *f, char text[SOCKET_TEXT_MAX])
{
	const struct ctm_rec_inet *s = (const void *)f->path;
	char name[NAME_TEXT_MAX], peer[NAME_TEXT_MAX];

	snprintf(text, SOCKET_TEXT_MAX, "%s %s%s%s", f->u[0] == SOCK_DGRAM ? "udp" : "tcp",
		 name_text(&s->name, name), s->peer.family ? " -> " : "",
		 s->peer.family ? name_text(&s->peer, peer) : "");
	return text;
}

/* Return: 0 or -errno */
static int try_bind(const struct ctm_inet_name *n, int type)
{
	int fd = socket(n->family, type | SOCK_CLOEXEC, 0), on = 1, error;

	if (fd < 0)
		return -errno;
	setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
	error = bind(fd, (const struct sockaddr *)n, sizeof(*n)) ? -errno : 0;
	close(fd);
	return error;
}

/* Replace an address of another node by the one with which this node reaches it. */
static bool move_here(struct ctm_inet_name *n)
{
	struct ctm_inet_name old = *n, own = { 0 };
	socklen_t length = sizeof(own);
	bool found;
	int fd;

	old.port = 0;
	if (try_bind(&old, SOCK_DGRAM) != -EADDRNOTAVAIL)
		return false;
	old.port = htons(ANY_PORT);
	fd = socket(old.family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	found = !connect(fd, (struct sockaddr *)&old, sizeof(old)) &&
		!getsockname(fd, (struct sockaddr *)&own, &length);
	close(fd);
	own.port = n->port;
	if (found)
		*n = own;
	return found;
}

static bool binds_freely(const struct ctm_rec_inet *s)
{
	for (const struct ctm_sock_option *o = s->option; o < s->option + s->options; o++)
		if (o->level == IPPROTO_IP && (o->name == IP_FREEBIND || o->name == IP_TRANSPARENT))
			return true;
	return false;
}

/* Does any connection that is closed have this port, and no socket that is open? */
static bool is_only_closing(unsigned int port)
{
	static const char *const tables[] = { "/proc/net/tcp", "/proc/net/tcp6" };
	bool closing = false, open = false;
	unsigned long inode;
	unsigned int local;
	char line[256];

	for (size_t i = 0; i < ARRAY_SIZE(tables); i++) {
		FILE *table = fopen(tables[i], "re");

		while (table && fgets(line, sizeof(line), table))
			if (sscanf(line, "%*s %*[^:]:%x %*s %*s %*s %*s %*s %*s %*s %lu", &local,
				   &inode) == 2 && local == port)
				*(inode ? &open : &closing) = true;
		if (table)
			fclose(table);
	}
	return closing && !open;
}

static void await_port(const struct ctm_inet_name *n, int fd)
{
	static int waited;		/* for all sockets: they were closed together */

	for (int i = 0; waited < TIME_WAIT_S && try_bind(n, SOCK_STREAM) == -EADDRINUSE &&
	     is_only_closing(ntohs(n->port)); i++, waited++) {
		if (!i)
			fprintf(stderr,
				"continuumctl: fd %d: a closed connection holds TCP port %u: waiting for that, about a minute\n",
				fd, ntohs(n->port));
		sleep(1);
	}
}

/* Return this node's index of the interface that had @index. With 0, the routes choose one. */
static uint32_t index_here(const struct ctm_rec_inet *s, uint32_t index, int fd)
{
	const char *saved = ctm_interface_name(s->option, s->options, index);
	char name[IF_NAMESIZE] = "";

	if (!saved)
		return index;
	index = if_nametoindex(memcpy(name, saved, sizeof(name) - 1));
	text_clean(name);
	if (!index)
		fprintf(stderr,
			"continuumctl: fd %d: this node has no interface %s: the socket gets the default one\n",
			fd, name);
	return index;
}

/* A struct ip_mreqn may also have the old node's address, from which this one cannot send. */
static void edit_source(struct ctm_sock_option *o)
{
	uint8_t *address = o->value + offsetof(struct ip_mreqn, imr_address);
	struct ctm_inet_name n = { .family = AF_INET };

	memcpy(n.v4, address, sizeof(n.v4));
	if (try_bind(&n, SOCK_DGRAM) == -EADDRNOTAVAIL)
		memset(address, 0, sizeof(n.v4));
}

static void edit_interfaces(struct ctm_rec_inet *s, int fd)
{
	for (struct ctm_sock_option *o = s->option; o < s->option + s->options; o++) {
		bool swapped;
		void *at = ctm_option_interface(o, &swapped);
		uint32_t index;

		if (!at)
			continue;
		memcpy(&index, at, sizeof(index));
		index = swapped ? htonl(index_here(s, ntohl(index), fd)) : index_here(s, index, fd);
		memcpy(at, &index, sizeof(index));
		if (o->level == IPPROTO_IP && o->len == sizeof(struct ip_mreqn))
			edit_source(o);
	}
	s->name.scope = index_here(s, s->name.scope, fd);
	s->peer.scope = index_here(s, s->peer.scope, fd);
}

static void edit_inet(struct ctm_rec_file *f, int fd)
{
	struct ctm_rec_inet *s = (void *)f->path;
	char was[NAME_TEXT_MAX], now[NAME_TEXT_MAX];

	edit_interfaces(s, fd);
	if (s->state == CTM_INET_RESET) {
		if (s->flags & CTM_INET_OUTSIDE)
			fprintf(stderr, "continuumctl: fd %d: the connection to %s is reset\n", fd,
				name_text(&s->peer, was));
		return;
	}
	name_text(&s->name, was);
	if (!binds_freely(s) && move_here(&s->name))
		fprintf(stderr, "continuumctl: fd %d: %s is not on this node: the socket gets %s\n",
			fd, was, name_text(&s->name, now));
	if (s->flags & CTM_INET_LOCAL && s->peer.family)
		move_here(&s->peer);
	if (s->flags & CTM_INET_OUTSIDE && f->u[0] == SOCK_DGRAM)
		fprintf(stderr, "continuumctl: fd %d: unread datagrams at %s may be lost\n", fd, was);
	else if (s->flags & CTM_INET_OUTSIDE)
		fprintf(stderr, "continuumctl: fd %d: the connections that waited at %s are lost\n",
			fd, was);
	if (f->u[0] == SOCK_STREAM && s->state <= CTM_INET_LISTENS && s->name.port)
		await_port(&s->name, fd);
}

/* A datagram socket that has its peer's name is connected again, and loses nothing. */
static void note_unix(const struct ctm_rec_file *f, int fd)
{
	char name[CTM_SOCKET_NAME_MAX + 1] = "";

	if (!(f->u[4] & CTM_SOCKET_OUTSIDE) || f->handle)
		return;
	memcpy(name, f->path, f->path_len);
	if (f->path_len && !name[0])
		name[0] = '@';
	text_clean(name);
	if (f->kind == CTM_FILE_SOCKET && f->size)
		fprintf(stderr, "continuumctl: fd %d: the connections that waited at %s are lost\n",
			fd, name);
	else
		fprintf(stderr, "continuumctl: fd %d: the connection %s%s is reset\n", fd,
			name[0] ? "through " : "to another process", name);
}

bool saved_socket_hears_others(const struct ctm_rec_file *f)
{
	const struct ctm_rec_inet *s = (const void *)f->path;

	if (f->kind == CTM_FILE_INET)
		return s->state == CTM_INET_RESET ? s->flags & CTM_INET_OUTSIDE :
		       s->state <= CTM_INET_LISTENS && s->name.port;
	/* A datagram socket that has its peer's name only sends, as to syslog. */
	return (f->kind == CTM_FILE_SOCKET || f->kind == CTM_FILE_SOCKPAIR) && !f->handle &&
	       (f->u[4] & CTM_SOCKET_OUTSIDE ||
		(f->kind == CTM_FILE_SOCKET && f->path_len && (f->size || f->u[0] == SOCK_DGRAM)));
}

void saved_socket_edit(struct ctm_rec_file *f, int fd)
{
	if (f->kind == CTM_FILE_INET)
		edit_inet(f, fd);
	else if (f->kind == CTM_FILE_SOCKET || f->kind == CTM_FILE_SOCKPAIR)
		note_unix(f, fd);
}
