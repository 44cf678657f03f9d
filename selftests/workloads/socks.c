// SPDX-License-Identifier: GPL-2.0
/*
 * Check that sockets that stay on the home node deliver every byte, message and connection once.
 *
 *   socks STOP DIR        the migrated program, which is both a server and a client
 *   socks peer STOP DIR   its peer, which runs on the home node for the whole test
 *
 * DIR exists only on the home node. The two exchange their port numbers at startup. The peer echoes
 * what the client sends. It also makes a series of connections to the server, keeps one TCP and one
 * unix connection open throughout, and sends datagrams. It pauses for varying times, so that some
 * arrive just after the server was told that none are pending.
 *
 * Bytes and messages are numbered to detect loss, duplication and reordering.
 */
#include "workload.h"
#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/sendfile.h>
#include <sys/socket.h>
#include <sys/un.h>

#define BULK	200000

struct ports {
	uint16_t tcp, udp, echo, refused;
};

static struct sockaddr_in loopback(uint16_t port)
{
	struct sockaddr_in a = { .sin_family = AF_INET, .sin_port = htons(port) };

	a.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	return a;
}

static uint16_t port_of(int fd)
{
	struct sockaddr_in a;
	socklen_t len = sizeof(a);

	MUST(!getsockname(fd, (struct sockaddr *)&a, &len) && len == sizeof(a));
	return ntohs(a.sin_port);
}

static int bound(int type)
{
	struct sockaddr_in a = loopback(0);
	int fd = socket(AF_INET, type, 0);

	MUST(fd >= 0 && !bind(fd, (struct sockaddr *)&a, sizeof(a)));
	return fd;
}

static int connected(uint16_t port)
{
	struct sockaddr_in a = loopback(port);
	int fd = socket(AF_INET, SOCK_STREAM, 0);

	MUST(fd >= 0 && !connect(fd, (struct sockaddr *)&a, sizeof(a)));
	return fd;
}

static struct sockaddr_un unix_name(const char *dir)
{
	struct sockaddr_un a = { .sun_family = AF_UNIX };

	snprintf(a.sun_path, sizeof(a.sun_path), "%s/socket", dir);
	return a;
}

static void tell(const char *dir, const char *name, const struct ports *p)
{
	char path[256], temp[256];
	int fd;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	snprintf(temp, sizeof(temp), "%s/.%s", dir, name);
	fd = open(temp, O_WRONLY | O_CREAT | O_TRUNC, 0666);
	MUST(fd >= 0 && write(fd, p, sizeof(*p)) == sizeof(*p));
	close(fd);
	MUST(!rename(temp, path));
}

static void hear(const char *dir, const char *name, struct ports *p)
{
	char path[256];
	int fd;

	snprintf(path, sizeof(path), "%s/%s", dir, name);
	while ((fd = open(path, O_RDONLY)) < 0)
		pause_ms(50);
	MUST(read(fd, p, sizeof(*p)) == sizeof(*p));
	close(fd);
}

/* STOP.done means that the program has finished with its peer, and STOP.peer the reverse. */
static void say_done(const char *who)
{
	char path[256];

	snprintf(path, sizeof(path), "%s.%s", work_stop, who);
	MUST(open(path, O_WRONLY | O_CREAT, 0666) >= 0);
}

static void await_done(const char *who)
{
	char path[256];
	int i;

	snprintf(path, sizeof(path), "%s.%s", work_stop, who);
	for (i = 0; i < 1200 && access(path, F_OK); i++)
		pause_ms(50);
	if (i == 1200)
		fail("no %s", path);
}

static void all(int fd, void *data, size_t len, bool out)
{
	char *at = data;

	while (len) {
		ssize_t n = out ? send(fd, at, len, MSG_NOSIGNAL) : recv(fd, at, len, 0);

		if (n <= 0) {
			fail("%s: %zd: %s", out ? "send" : "recv", n, strerror(errno));
			return;
		}
		at += n;
		len -= n;
	}
}

/* ---- the peer ---- */

static const char *peer_dir;
static struct ports program;
static uint64_t rounds[4];

/* Echo the data on one of the program's connections. */
static void *echo(void *arg)
{
	char buf[8192];
	int fd = (long)arg;
	ssize_t n;

	while ((n = recv(fd, buf, sizeof(buf), 0)) > 0)
		all(fd, buf, n, true);
	close(fd);
	return NULL;
}

static void *echo_server(void *arg)
{
	int fd, listener = (long)arg;
	pthread_t t;

	while ((fd = accept(listener, NULL, NULL)) >= 0)
		if (pthread_create(&t, NULL, echo, (void *)(long)fd))
			break;
	return NULL;
}

/* Send a number, which the server doubles. */
static bool ask(int fd, uint64_t n)
{
	uint64_t got = 0;

	all(fd, &n, sizeof(n), true);
	all(fd, &got, sizeof(got), false);
	return VERIFY(got == 2 * n);
}

static void *one_by_one(void *arg)
{
	char c;

	(void)arg;
	while (working() && !work_failures) {
		int fd = connected(program.tcp);

		ask(fd, ++rounds[0]);
		VERIFY(!shutdown(fd, SHUT_WR));
		VERIFY(recv(fd, &c, 1, 0) == 0);	/* the server closes too */
		close(fd);
		pause_ms(10);
	}
	return NULL;
}

static void *kept(void *arg)
{
	int fd = connected(program.tcp);

	(void)arg;
	while (working() && ask(fd, ++rounds[1]))
		pause_ms(rounds[1] % 6);
	close(fd);
	return NULL;
}

static void *kept_unix(void *arg)
{
	struct sockaddr_un a = unix_name(peer_dir);
	int fd = socket(AF_UNIX, SOCK_SEQPACKET, 0);
	uint64_t n[2];

	(void)arg;
	MUST(fd >= 0 && !connect(fd, (struct sockaddr *)&a, sizeof(a)));
	while (working() && !work_failures) {
		n[0] = ++rounds[2];
		VERIFY(send(fd, n, sizeof(n[0]), 0) == sizeof(n[0]));
		VERIFY(recv(fd, n, sizeof(n), 0) == sizeof(n) && n[0] == rounds[2] && n[1] == 3 * n[0]);
		pause_ms(rounds[2] % 6);
	}
	close(fd);
	return NULL;
}

static void *datagrams(void *arg)
{
	struct sockaddr_in a = loopback(program.udp);
	int fd = bound(SOCK_DGRAM);
	struct timeval t = { 20, 0 };
	uint64_t n;

	(void)arg;
	MUST(!setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &t, sizeof(t)));
	MUST(!connect(fd, (struct sockaddr *)&a, sizeof(a)));
	while (working() && !work_failures) {
		n = ++rounds[3];
		VERIFY(send(fd, &n, sizeof(n), 0) == sizeof(n));
		VERIFY(recv(fd, &n, sizeof(n), 0) == sizeof(n) && n == rounds[3] + 1);
		pause_ms(rounds[3] % 6);
	}
	close(fd);
	return NULL;
}

static int peer(const char *dir)
{
	void *(*const work[])(void *) = { one_by_one, kept, kept_unix, datagrams };
	int listener = bound(SOCK_STREAM), closed = bound(SOCK_STREAM);
	struct ports own = { .echo = port_of(listener), .refused = port_of(closed) };
	pthread_t t[4], server;
	unsigned int i;

	peer_dir = dir;
	MUST(!listen(listener, 16));
	MUST(!pthread_create(&server, NULL, echo_server, (void *)(long)listener));
	tell(dir, "peer", &own);
	hear(dir, "program", &program);
	for (i = 0; i < 4; i++)
		MUST(!pthread_create(&t[i], NULL, work[i], NULL));
	for (i = 0; i < 4; i++)
		pthread_join(t[i], NULL);
	say_done("peer");
	await_done("done");
	printf("%llu connections, %llu and %llu exchanges on those kept, %llu datagrams\n",
	       (unsigned long long)rounds[0], (unsigned long long)rounds[1],
	       (unsigned long long)rounds[2], (unsigned long long)rounds[3]);
	return work_end();
}

/* ---- the migrated program ---- */

static int epoll, tcp, udp, listener_un, spare[4];
static struct ports own, other;

static void watch(int fd)
{
	struct epoll_event e = { .events = EPOLLIN, .data.fd = fd };

	MUST(!epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &e));
}

static void serve_stream(int fd)
{
	uint64_t n;
	ssize_t got = recv(fd, &n, sizeof(n), MSG_WAITALL);

	if (got == sizeof(n)) {
		n *= 2;
		all(fd, &n, sizeof(n), true);
		return;
	}
	VERIFY(!got);
	close(fd);
}

static void serve_packet(int fd)
{
	uint64_t n[2];
	ssize_t got = recv(fd, n, sizeof(n), 0);

	if (got == sizeof(n[0])) {
		n[1] = 3 * n[0];
		VERIFY(send(fd, n, sizeof(n), MSG_NOSIGNAL) == sizeof(n));
		return;
	}
	VERIFY(!got);
	close(fd);
}

/* Also check the source and destination addresses that recvmsg() reports. */
static void serve_datagram(void)
{
	struct sockaddr_in from;
	uint64_t n;
	struct iovec v = { &n, sizeof(n) };
	char control[256];
	struct msghdr m = {
		.msg_name = &from, .msg_namelen = sizeof(from), .msg_iov = &v, .msg_iovlen = 1,
		.msg_control = control, .msg_controllen = sizeof(control),
	};
	struct cmsghdr *c;
	struct in_pktinfo info;

	VERIFY(recv(udp, &n, 4, MSG_PEEK | MSG_TRUNC) == sizeof(n));
	if (!VERIFY(recvmsg(udp, &m, 0) == sizeof(n)))
		return;
	c = CMSG_FIRSTHDR(&m);
	if (VERIFY(c && c->cmsg_level == IPPROTO_IP && c->cmsg_type == IP_PKTINFO)) {
		memcpy(&info, CMSG_DATA(c), sizeof(info));
		VERIFY(info.ipi_addr.s_addr == htonl(INADDR_LOOPBACK));
	}
	n++;
	m.msg_controllen = 0;
	VERIFY(m.msg_namelen == sizeof(from) && sendmsg(udp, &m, 0) == sizeof(n));
}

static void take_connection(int listener)
{
	struct sockaddr_storage from;
	socklen_t len = sizeof(from);
	int fd = accept4(listener, (void *)&from, &len, SOCK_CLOEXEC), one = 1;

	if (!VERIFY(fd >= 0))
		return;
	VERIFY(fcntl(fd, F_GETFD) == FD_CLOEXEC);
	if (listener == tcp) {
		VERIFY(len == sizeof(struct sockaddr_in) && from.ss_family == AF_INET);
		VERIFY(port_of(fd) == own.tcp);
		VERIFY(!setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one)));
		watch(fd);
	} else {
		struct epoll_event e = { .events = EPOLLIN, .data.fd = fd | 1 << 20 };

		MUST(!epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &e));
	}
}

static void *serve(void *arg)
{
	struct epoll_event e[8];
	int i, n;

	(void)arg;
	while (!work_failures) {
		n = epoll_wait(epoll, e, 8, -1);
		for (i = 0; i < n; i++)
			if (e[i].data.fd == spare[0])
				return NULL;
			else if (e[i].data.fd == tcp || e[i].data.fd == listener_un)
				take_connection(e[i].data.fd);
			else if (e[i].data.fd == udp)
				serve_datagram();
			else if (e[i].data.fd & 1 << 20)
				serve_packet(e[i].data.fd & ~(1 << 20));
			else
				serve_stream(e[i].data.fd);
	}
	return NULL;
}

static int option(int fd, int level, int name)
{
	int value = -1;
	socklen_t len = sizeof(value);

	VERIFY(!getsockopt(fd, level, name, &value, &len) && len == sizeof(value));
	return value;
}

/* A transfer that exceeds all socket buffers, so sending and receiving need separate threads. */
static unsigned char bulk_out[BULK], bulk_in[BULK];
static int bulk_fd;

static void *send_bulk(void *arg)
{
	(void)arg;
	all(bulk_fd, bulk_out, BULK, true);
	return NULL;
}

static void bulk(int fd, unsigned int round)
{
	pthread_t t;
	unsigned int i;

	for (i = 0; i < BULK; i++)
		bulk_out[i] = i * 7 + round;
	bulk_fd = fd;
	MUST(!pthread_create(&t, NULL, send_bulk, NULL));
	all(fd, bulk_in, BULK, false);
	pthread_join(t, NULL);
	VERIFY(!memcmp(bulk_in, bulk_out, BULK));
}

/* Check assorted calls and options on the connected socket @fd. */
static void calls(int fd, unsigned int round)
{
	struct timeval tv = { 0, 30000 }, back;
	struct linger linger = { 0 };
	socklen_t len = sizeof(back);
	char text[32], got[32] = "";
	uint64_t before;
	int n, waiting;

	snprintf(text, sizeof(text), "call %u", round);
	n = strlen(text);
	VERIFY(write(fd, text, n) == n);
	VERIFY(recv(fd, got, 4, MSG_PEEK | MSG_WAITALL) == 4 && !memcmp(got, "call", 4));
	VERIFY(read(fd, got, n) == n && !memcmp(got, text, n));
	VERIFY(!ioctl(fd, FIONREAD, &waiting) && !waiting);
	VERIFY(recv(fd, got, 1, MSG_DONTWAIT) == -1 && errno == EAGAIN);
	/* A receive timeout. */
	VERIFY(!setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &tv, sizeof(tv)));
	VERIFY(!getsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &back, &len) && back.tv_usec >= 30000 && back.tv_usec < 50000);
	before = clock_ns(CLOCK_MONOTONIC_COARSE);	/* the timeout counts ticks too */
	VERIFY(recv(fd, got, 1, 0) == -1 && errno == EAGAIN);
	VERIFY(clock_ns(CLOCK_MONOTONIC_COARSE) - before >= 26 * MS);
	tv.tv_usec = 0;
	VERIFY(!setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &tv, sizeof(tv)));
	/* One option of the socket layer and one of the protocol. */
	n = round & 1;
	VERIFY(!setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &n, sizeof(n)) && option(fd, SOL_SOCKET, SO_KEEPALIVE) == n);
	n = 100 + round % 100;
	VERIFY(!setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &n, sizeof(n)) && option(fd, IPPROTO_TCP, TCP_KEEPIDLE) == n);
	VERIFY(option(fd, SOL_SOCKET, SO_TYPE) == SOCK_STREAM && option(fd, SOL_SOCKET, SO_ERROR) == 0 &&
	       option(fd, SOL_SOCKET, SO_DOMAIN) == AF_INET && option(fd, SOL_SOCKET, SO_PROTOCOL) == IPPROTO_TCP &&
	       option(fd, SOL_SOCKET, SO_ACCEPTCONN) == 0 && option(tcp, SOL_SOCKET, SO_ACCEPTCONN) == 1);
	len = sizeof(linger);
	VERIFY(!getsockopt(spare[3], SOL_SOCKET, SO_LINGER, &linger, &len) && linger.l_onoff && linger.l_linger == 7);
	VERIFY(getsockopt(fd, IPPROTO_TCP, 9999, &n, &len) == -1 && errno == ENOPROTOOPT);
	VERIFY(setsockopt(fd, SOL_SOCKET, 9999, &n, sizeof(n)) == -1 && errno == ENOPROTOOPT);
	VERIFY(listen(fd, 1) == -1 && errno == EINVAL);
	VERIFY(accept(fd, NULL, NULL) == -1 && errno == EINVAL);
	VERIFY(recv(tcp, got, 1, 0) == -1 && errno == ENOTCONN);
	VERIFY(lseek(fd, 0, SEEK_CUR) == -1 && errno == ESPIPE);
}

/* A socket created on any host must belong to the home node's network. */
static void fresh(unsigned int round)
{
	struct sockaddr_in a = loopback(other.refused);
	char text[16], got[16] = "";
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), n;

	VERIFY(fd >= 0 && fcntl(fd, F_GETFD) == FD_CLOEXEC);
	VERIFY(connect(fd, (struct sockaddr *)&a, sizeof(a)) == -1 && errno == ECONNREFUSED);
	close(fd);
	fd = connected(other.echo);
	n = snprintf(text, sizeof(text), "fresh %u", round);
	VERIFY(send(fd, text, n, 0) == n && recv(fd, got, n, MSG_WAITALL) == n && !memcmp(text, got, n));
	VERIFY(option(fd, SOL_SOCKET, SO_DOMAIN) == AF_INET && option(fd, SOL_SOCKET, SO_TYPE) == SOCK_STREAM);
	close(fd);
	fd = bound(SOCK_DGRAM);
	VERIFY(port_of(fd) != 0);
	close(fd);
	VERIFY(socket(AF_INET, SOCK_STREAM, 250) == -1 && errno == EPROTONOSUPPORT);
}

static bool told;

static void on_pipe(int sig)
{
	told = sig == SIGPIPE;
}

/* Connect sockets that were created before the first migration. */
static void late_ones(void)
{
	struct sockaddr_in a = loopback(other.echo);
	struct pollfd p = { .fd = spare[1], .events = POLLOUT };
	char c = 'x';

	VERIFY(!connect(spare[2], (struct sockaddr *)&a, sizeof(a)));
	VERIFY(send(spare[2], &c, 1, 0) == 1 && recv(spare[2], &c, 1, 0) == 1 && c == 'x');
	VERIFY(!shutdown(spare[2], SHUT_WR) && recv(spare[2], &c, 1, 0) == 0);
	signal(SIGPIPE, on_pipe);
	VERIFY(write(spare[2], &c, 1) == -1 && errno == EPIPE && told);
	/* A non-blocking connect to a port without a listener. */
	a = loopback(other.refused);
	VERIFY(!fcntl(spare[1], F_SETFL, O_NONBLOCK));
	if (connect(spare[1], (struct sockaddr *)&a, sizeof(a)) == -1 && errno == EINPROGRESS) {
		VERIFY(poll(&p, 1, 10000) == 1);
		VERIFY(option(spare[1], SOL_SOCKET, SO_ERROR) == ECONNREFUSED);
		VERIFY(option(spare[1], SOL_SOCKET, SO_ERROR) == 0);
	} else {
		VERIFY(errno == ECONNREFUSED);
	}
}

int main(int argc, char **argv)
{
	bool is_peer = argc > 1 && !strcmp(argv[1], "peer");
	struct linger linger = { 1, 7 };
	unsigned int round = 0;
	struct sockaddr_un un;
	pthread_t server;
	const char *dir;
	int one = 1, fd, pipes[2];

	if (argc != 3 + is_peer) {
		fprintf(stderr, "usage: socks [peer] STOP DIR\n");
		return 2;
	}
	work_begin(argc - is_peer, argv + is_peer);
	dir = argv[2 + is_peer];
	if (is_peer)
		return peer(dir);

	hear(dir, "peer", &other);
	tcp = bound(SOCK_STREAM);
	udp = bound(SOCK_DGRAM);
	un = unix_name(dir);
	unlink(un.sun_path);
	listener_un = socket(AF_UNIX, SOCK_SEQPACKET, 0);
	MUST(listener_un >= 0 && !bind(listener_un, (struct sockaddr *)&un, sizeof(un)));
	MUST(!listen(tcp, 16) && !listen(listener_un, 16));
	MUST(!setsockopt(udp, IPPROTO_IP, IP_PKTINFO, &one, sizeof(one)));
	own = (struct ports){ .tcp = port_of(tcp), .udp = port_of(udp) };
	fd = connected(other.echo);
	MUST(!pipe(pipes));
	spare[0] = pipes[0];
	spare[1] = socket(AF_INET, SOCK_STREAM, 0);
	spare[2] = socket(AF_INET, SOCK_STREAM, 0);
	spare[3] = socket(AF_INET, SOCK_STREAM, 0);
	MUST(!setsockopt(spare[3], SOL_SOCKET, SO_LINGER, &linger, sizeof(linger)));
	epoll = epoll_create1(0);
	watch(tcp);
	watch(udp);
	watch(listener_un);
	watch(spare[0]);
	MUST(!pthread_create(&server, NULL, serve, NULL));
	tell(dir, "program", &own);
	work_ready();
	while (working() && !work_failures) {
		calls(fd, ++round);
		fresh(round);
		if (!(round % 10))
			bulk(fd, round);
		pause_ms(5);
	}
	late_ones();
	say_done("done");
	/* The peer finishes first and closes its connections. Serve them until EOF. */
	await_done("peer");
	pause_ms(500);
	VERIFY(write(pipes[1], "", 1) == 1);
	pthread_join(server, NULL);
	printf("%u rounds\n", round);
	return work_end();
}
