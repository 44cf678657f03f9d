// SPDX-License-Identifier: GPL-2.0
/*
 * The listening socket and its connections.
 *
 * Any user may connect, so the daemon never waits for a client, and connections have quotas.
 *
 * The daemon also never holds a descriptor that a client has sent.  fstat(2) or close(2) of one can
 * block for as long as the client likes, for example on a FUSE server or a lingering socket, and
 * every child of the daemon would inherit it.  The daemon only peeks at a request.  A helper
 * process receives the descriptors, and counts against its user's quota until it has exited.
 */
#include <errno.h>
#include <limits.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/descriptors.h"
#include "common/message.h"
#include "client.h"
#include "helper.h"
#include "log.h"
#include "subordinate.h"

#define CLIENTS_MAX	1024	/* a start holds its connection until the exec */
#define CLIENTS_PER_USER 256
#define CLIENTS_OF_ROOT	16	/* connections reserved for root */
#define REQUEST_MS	10000	/* timeout for a client to send its request */

static struct {
	struct source source;
	void (*request)(struct client *client);
	struct client *clients[CLIENTS_MAX];
	unsigned int count;
} server;

enum packet { NO_PACKET, PLAIN, WITH_DESCRIPTORS };

/*
 * Look at the next packet and install none of its descriptors.  The socket has SO_PASSCRED, so each
 * packet has credentials.  They tell an empty packet from the end of the connection, and they fill
 * the control buffer, so descriptors show as MSG_CTRUNC.
 */
static enum packet peek(int fd, struct daemon_request *head, bool *whole)
{
	union {
		struct cmsghdr align;
		char space[CMSG_SPACE(sizeof(struct ucred))];
	} control;
	struct iovec data = { .iov_base = head, .iov_len = sizeof(*head) };
	struct msghdr packet = {
		.msg_iov = &data, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof(control),
	};
	ssize_t got;

	/* A peer that closes with unread data leaves this error once, ahead of the queue. */
	do
		got = recvmsg(fd, &packet, MSG_PEEK | MSG_DONTWAIT);
	while (got < 0 && (errno == ECONNRESET || errno == EINTR));
	*whole = got == sizeof(*head) && !(packet.msg_flags & MSG_TRUNC);
	if (got < 0 || !packet.msg_controllen)
		return NO_PACKET;
	return packet.msg_flags & MSG_CTRUNC ? WITH_DESCRIPTORS : PLAIN;
}

static void interrupt_only(int sig)
{
	(void)sig;
}

/*
 * Descriptors that are not received are released.  A pending signal keeps a socket from lingering.
 */
static void discard_packets(int fd)
{
	const struct itimerval often = { { 0, 10000 }, { 0, 10000 } }, never = { 0 };
	struct daemon_request head;
	bool whole;

	signal(SIGALRM, interrupt_only);
	setitimer(ITIMER_REAL, &often, NULL);
	while (peek(fd, &head, &whole) != NO_PACKET)
		recv(fd, NULL, 0, MSG_DONTWAIT);
	setitimer(ITIMER_REAL, &never, NULL);
}

static void take_descriptors(struct msghdr *packet, struct request *request)
{
	struct cmsghdr *header;

	for (header = CMSG_FIRSTHDR(packet); header; header = CMSG_NXTHDR(packet, header)) {
		size_t bytes = header->cmsg_len - CMSG_LEN(0);

		if (header->cmsg_level != SOL_SOCKET || header->cmsg_type != SCM_RIGHTS)
			continue;
		memcpy(request->fds, CMSG_DATA(header), bytes);
		request->count = (unsigned int)(bytes / sizeof(int));
	}
}

/* Return: 0 or -errno */
static int receive(int fd, struct request *request, int flags)
{
	union {
		struct cmsghdr align;
		char space[CMSG_SPACE(sizeof(struct ucred)) + CMSG_SPACE(CLIENT_FDS_MAX * sizeof(int))];
	} control;
	struct msghdr packet = { .msg_control = &control, .msg_controllen = sizeof(control.space) };

	if (recvmsg(fd, &packet, flags | MSG_CMSG_CLOEXEC) < 0)
		return -errno;
	take_descriptors(&packet, request);
	return packet.msg_flags & MSG_CTRUNC ? -EMFILE : 0;
}

static _Noreturn void empty_bin(int bin)
{
	prctl(PR_SET_NAME, "continuum-bin");
	close_all_but(&bin, 1);
	for (;;) {
		struct request request = { 0 };

		if (receive(bin, &request, 0) || !request.count)
			_exit(0);
		discard_packets(request.fds[0]);
		close(request.fds[0]);
	}
}

/*
 * One child empties the connections of all users who may have no more helpers.  While it is stuck,
 * the kernel counts the descriptors in them against RLIMIT_NOFILE of their senders.
 */
static int throw_in_bin(int fd)
{
	static int bin = -1;
	int pair[2], result;

	if (bin < 0) {
		if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
			return -errno;
		if (!fork())
			empty_bin(pair[1]);
		close(pair[1]);
		bin = pair[0];
		setsockopt(bin, SOL_SOCKET, SO_SNDBUFFORCE, &(int){ INT_MAX / 2 }, sizeof(int));
	}
	result = message_send(bin, "", 1, &fd, 1, MSG_DONTWAIT);
	if (result == -EPIPE || result == -ECONNRESET || result == -EAGAIN) {
		close(bin);
		bin = -1;
	}
	return result;
}

/* A user has thousands of subordinate uids, so all those that are refused share one quota. */
static uid_t account_of(uid_t uid)
{
	return subordinate_is_refused(uid) ? (uid_t)-1 : uid;
}

/* A @shared connection may hold no descriptor, so nothing would limit their number in the bin. */
static int have_emptied(int fd, uid_t uid, bool shared)
{
	pid_t pid;

	if (!shared && helper_count(HELPER_DESCRIPTORS, account_of(uid)) >= CLIENTS_PER_USER)
		return throw_in_bin(fd) ? throw_in_bin(fd) : 0;	/* the second try has a new child */
	pid = helper_fork(HELPER_DESCRIPTORS, account_of(uid), &fd, 1);
	if (pid)
		return pid < 0 ? -errno : 0;
	discard_packets(fd);
	_exit(0);
}

/*
 * Closing a socket releases the descriptors in its queue, so a helper empties such a queue.  If an
 * earlier helper has the socket (@shared), a read here might not take the packet
 * that was seen.
 */
static void close_connection(int fd, uid_t uid, bool shared)
{
	struct daemon_request head;
	enum packet next;
	bool whole;
	int result;

	shutdown(fd, SHUT_RD);
	while ((next = peek(fd, &head, &whole)) == PLAIN && !shared)
		recv(fd, NULL, 0, MSG_DONTWAIT);
	result = next == NO_PACKET ? 0 : have_emptied(fd, uid, shared);
	if (result)
		log_error("a connection of uid %u stays open: %s", uid, strerror(-result));
	else
		close(fd);
}

static void client_end(struct client *client)
{
	for (unsigned int i = 0; i < server.count; i++)
		if (server.clients[i] == client) {
			server.clients[i] = server.clients[--server.count];
			break;
		}
	if (client->gone)
		client->gone(client->waiting);
	timer_cancel(&client->timer);
	loop_remove(&client->source);
	close_connection(client->source.fd, client->peer.uid, client->delegated);
	free(client);
}

int client_answer(struct client *client, const struct daemon_reply *reply, int fd)
{
	int result = message_send(client->source.fd, reply, sizeof(*reply), &fd, fd >= 0,
				  MSG_DONTWAIT);

	if (client->in_helper)
		return result;
	client->gone = NULL;
	client_end(client);
	return result;
}

void client_refuse(struct client *client, int error, const char *format, ...)
{
	struct daemon_reply reply = {
		.error = (__u32)error,
		.stage = DAEMON_STAGE_CONTINUUM,
	};
	va_list args;

	va_start(args, format);
	vsnprintf(reply.text, sizeof(reply.text), format, args);
	va_end(args);
	client_answer(client, &reply, -1);
}

int client_delegate(struct client *client, const int keep[CLIENT_KEEP_FDS],
		    void (*work)(struct client *client, struct request *request))
{
	const int fds[] = { client->source.fd, keep[0], keep[1] };
	struct request request = { 0 };
	pid_t pid = helper_fork(HELPER_DESCRIPTORS, client->peer.uid, fds,
				sizeof(fds) / sizeof(*fds));
	int result;

	client->delegated = true;
	if (pid)
		return pid < 0 ? -errno : 0;
	client->in_helper = true;
	result = receive(client->source.fd, &request, MSG_DONTWAIT);
	if (result)
		client_refuse(client, -result, "cannot receive the request: %s", strerror(-result));
	else
		work(client, &request);
	/* Nothing else must stay open if the client's descriptors block the exit. */
	close_all_but(request.fds, request.count);
	_exit(0);
}

static void client_ready(struct source *source, uint32_t events)
{
	struct client *client = container_of(source, struct client, source);
	bool whole;

	(void)events;
	if (client->head.version || peek(source->fd, &client->head, &whole) == NO_PACKET) {
		client_end(client);
		return;
	}
	if (!whole || client->head.version != DAEMON_VERSION) {
		client_refuse(client, EPROTO, "continuumd and continuumctl are of different versions");
		return;
	}
	/* The request stays in the queue, so from now on only a hangup is of interest. */
	loop_remove(source);
	if (loop_add(source, EPOLLRDHUP)) {
		client_end(client);
		return;
	}
	server.request(client);
}

static void client_silent(struct timer *timer)
{
	struct client *client = container_of(timer, struct client, timer);

	/* A request that is being processed has its own timeout. */
	if (!client->gone)
		client_end(client);
}

bool client_in_group(const struct client *client, gid_t gid)
{
	for (unsigned int i = 0; i < client->group_count; i++)
		if (client->groups[i] == gid)
			return true;
	return client->peer.gid == gid;
}

static int identify(struct client *client)
{
	socklen_t length = sizeof(client->peer);

	if (getsockopt(client->source.fd, SOL_SOCKET, SO_PEERCRED, &client->peer, &length))
		return -errno;
	length = sizeof(client->groups);
	if (getsockopt(client->source.fd, SOL_SOCKET, SO_PEERGROUPS, client->groups, &length))
		return -errno;
	client->group_count = (unsigned int)(length / sizeof(gid_t));
	return 0;
}

/* With subordinate uids, one user can fill the table. A real client sends its request at once. */
static bool drop_silent(void)
{
	static unsigned int next;

	for (unsigned int i = 0; i < server.count; i++) {
		struct client *client = server.clients[next++ % server.count];

		if (client->peer.uid && !client->head.version) {
			client_end(client);
			return true;
		}
	}
	return false;
}

static bool make_room(uid_t uid)
{
	unsigned int own = helper_count(HELPER_DESCRIPTORS, account_of(uid));

	for (unsigned int i = 0; i < server.count; i++)
		own += server.clients[i]->peer.uid == uid;
	return (!uid || own < CLIENTS_PER_USER) &&
	       (server.count < CLIENTS_MAX - (uid ? CLIENTS_OF_ROOT : 0) || drop_silent());
}

static void accept_client(struct source *source, uint32_t events)
{
	struct client *client = calloc(1, sizeof(*client));
	int fd = accept4(source->fd, NULL, NULL, SOCK_CLOEXEC);

	(void)events;
	if (fd < 0)
		goto err_free;
	setsockopt(fd, SOL_SOCKET, SO_PASSCRED, &(int){ 1 }, sizeof(int));
	if (!client)
		goto err_close;
	client->source.fd = fd;
	client->source.ready = client_ready;
	client->timer.expired = client_silent;
	if (identify(client) || !make_room(client->peer.uid) || loop_add(&client->source, EPOLLIN))
		goto err_close;
	timer_set(&client->timer, REQUEST_MS);
	server.clients[server.count++] = client;
	return;

err_close:
	close_connection(fd, client ? client->peer.uid : 0, false);
err_free:
	free(client);
}

int clients_listen(const char *path, void (*request)(struct client *client))
{
	struct sockaddr_un address = { .sun_family = AF_UNIX };
	int fd;
	int result;

	if (strlen(path) >= sizeof(address.sun_path))
		return -ENAMETOOLONG;
	strcpy(address.sun_path, path);
	fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (fd < 0)
		return -errno;
	unlink(path);
	if (bind(fd, (struct sockaddr *)&address, sizeof(address)) || chmod(path, 0666) ||
	    listen(fd, 64)) {
		result = -errno;
		close(fd);
		return result;
	}
	server.request = request;
	server.source.fd = fd;
	server.source.ready = accept_client;
	return loop_add(&server.source, EPOLLIN);
}
