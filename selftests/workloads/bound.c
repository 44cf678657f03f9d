// SPDX-License-Identifier: GPL-2.0
/*
 * Workload that talks to itself over named unix sockets.
 *
 *   bound STOP [later]
 *
 * For each socket type there is one name in /tmp and one abstract name. Listeners have connections,
 * and datagram sockets have queued messages. With "later", the sockets are created once STOP.more
 * exists, because sockets created on the home node would stay there.
 */
#include "tree.h"
#include <stddef.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>

#define MODE	0760

struct bound {
	int fd, type;
	struct sockaddr_un addr;
	socklen_t len;
};

/*
 * A listener and its connections. client[i] is connected to end[i]. One client is older than the
 * listener, one is newer, and one is closed.
 */
struct server {
	struct bound at;
	int client[3], end[3];
};

/*
 * A datagram socket with messages from the bound socket @from and from @nameless, which is unbound
 * and connected to it.
 */
struct mailbox {
	struct bound at, from;
	int nameless;
};

static void bind_new(struct bound *b, int type, bool abstract)
{
	*b = (struct bound){ socket(AF_UNIX, type, 0), type, { AF_UNIX, "" }, offsetof(struct sockaddr_un, sun_path) + 1 };
	b->len += sprintf(b->addr.sun_path + abstract, "/tmp/bound.%d.%llx", b->fd,
			  (unsigned long long)clock_ns(CLOCK_REALTIME));
	SURE(!bind(b->fd, &b->addr, b->len) && (abstract || !chmod(b->addr.sun_path, MODE)));
}

static void name_remove(const struct bound *b)
{
	struct stat st;

	if (b->addr.sun_path[0])
		SURE(!stat(b->addr.sun_path, &st) && st.st_mode == (S_IFSOCK | MODE) && !unlink(b->addr.sun_path));
}

static int connected(int fd, const struct bound *to)
{
	SURE(!connect(fd, &to->addr, to->len));
	return fd;
}

static void says(int fd, const char *text)
{
	SURE(send(fd, text, strlen(text), 0) == (ssize_t)strlen(text));
}

/* @from is NULL if the sender is unbound. */
static bool hears(int fd, const char *text, const struct bound *from)
{
	struct sockaddr_un addr;
	socklen_t len = sizeof(addr);
	char got[32] = "";

	return recvfrom(fd, got, sizeof(got) - 1, MSG_DONTWAIT, &addr, &len) >= 0 && !strcmp(got, text) &&
	       (from ? len == from->len && !memcmp(&addr, &from->addr, len) : !len);
}

static void server_make(struct server *s, int type, bool abstract)
{
	int early = socket(AF_UNIX, type, 0);

	bind_new(&s->at, type, abstract);
	SURE(!listen(s->at.fd, 1));
	for (int i = 0; i < 3; i++) {
		s->client[i] = connected(i ? socket(AF_UNIX, type, 0) : early, &s->at);
		s->end[i] = accept(s->at.fd, NULL, NULL);
		says(s->client[i], "question");
	}
	says(s->end[0], "answer");
	close(s->client[2]);
}

static void connections_verify(const struct server *s)
{
	for (int i = 0; i < 3; i++)
		SURE(hears(s->end[i], "question", NULL));
	says(s->end[1], "late");
	SURE(hears(s->client[0], "answer", &s->at) && hears(s->client[1], "late", &s->at));
	SURE(hears(s->end[2], "", NULL));
}

/* A backlog of one admits two connections. */
static void listener_verify(const struct bound *at)
{
	for (int i = 0; i < 2; i++)
		says(connected(socket(AF_UNIX, at->type | SOCK_NONBLOCK, 0), at), "new");
	SURE(connect(socket(AF_UNIX, at->type | SOCK_NONBLOCK, 0), &at->addr, at->len) && errno == EAGAIN);
	SURE(!(fcntl(at->fd, F_GETFL) & O_NONBLOCK) && hears(accept(at->fd, NULL, NULL), "new", NULL));
	name_remove(at);
}

static void mailbox_make(struct mailbox *m, bool abstract)
{
	m->nameless = socket(AF_UNIX, SOCK_DGRAM, 0);
	bind_new(&m->at, SOCK_DGRAM, abstract);
	bind_new(&m->from, SOCK_DGRAM, !abstract);
	says(connected(m->nameless, &m->at), "first");
	SURE(sendto(m->from.fd, "signed", 6, 0, &m->at.addr, m->at.len) == 6);
	says(m->nameless, "");
}

static void mailbox_verify(const struct mailbox *m)
{
	says(m->nameless, "last");
	SURE(hears(m->at.fd, "first", NULL) && hears(m->at.fd, "signed", &m->from));
	SURE(hears(m->at.fd, "", NULL) && hears(m->at.fd, "last", NULL));
	name_remove(&m->at);
	name_remove(&m->from);
}

int main(int argc, char **argv)
{
	struct server servers[4], gone;
	struct mailbox boxes[2];
	char more[512];

	work_begin(argc, argv);
	first = getpid();
	snprintf(more, sizeof(more), "%s.more", argv[1]);
	if (argc > 2) {
		work_ready();
		SOON(!access(more, F_OK));
	}
	for (int i = 0; i < 4; i++)
		server_make(&servers[i], i & 2 ? SOCK_SEQPACKET : SOCK_STREAM, i & 1);
	for (int i = 0; i < 2; i++)
		mailbox_make(&boxes[i], i);
	server_make(&gone, SOCK_STREAM, false);
	name_remove(&gone.at);
	close(gone.at.fd);
	printf(argc > 2 ? "more\n" : "ready\n");
	fflush(stdout);
	work_idle();

	for (int i = 0; i < 4; i++) {
		connections_verify(&servers[i]);
		listener_verify(&servers[i].at);
	}
	for (int i = 0; i < 2; i++)
		mailbox_verify(&boxes[i]);
	connections_verify(&gone);
	SURE(access(gone.at.addr.sun_path, F_OK));
	return work_end();
}
