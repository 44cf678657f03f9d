// SPDX-License-Identifier: GPL-2.0
/*
 * Repeatedly measure the latency and throughput of one connection.
 *
 *   chatter serve PORT         echo 100-byte messages and discard longer ones
 *   chatter ADDRESS PORT LOG   write one line per measurement to LOG: the host, the round-trip
 *                              time in ns (median of 200), and MiB/s with 64 KiB writes
 *
 * A message starts with its length. A negative length requests a reply once all data has arrived.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/continuum.h>
#include <netinet/tcp.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define TRIPS	200
#define PIECE	65536
#define BULK	(8 << 20)

static char buf[PIECE];

static void die(const char *what)
{
	perror(what);
	exit(1);
}

static uint64_t now(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return t.tv_sec * 1000000000ull + t.tv_nsec;
}

static int all(int fd, void *data, size_t len, int out)
{
	char *at = data;

	while (len) {
		ssize_t n = out ? send(fd, at, len, MSG_NOSIGNAL) : recv(fd, at, len, 0);

		if (n <= 0)
			return -1;
		at += n;
		len -= n;
	}
	return 0;
}

static void quick(int fd)
{
	int one = 1;

	setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof(one));
}

static void serve(int port)
{
	struct sockaddr_in a = { .sin_family = AF_INET, .sin_port = htons(port) };
	int fd, one = 1, listener = socket(AF_INET, SOCK_STREAM, 0);
	int32_t len;

	setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &one, sizeof(one));
	if (bind(listener, (void *)&a, sizeof(a)) || listen(listener, 4))
		die("listen");
	while ((fd = accept(listener, NULL, NULL)) >= 0) {
		if (fork()) {
			close(fd);
			continue;
		}
		quick(fd);
		while (!all(fd, &len, sizeof(len), 0)) {
			int32_t left = abs(len);

			while (left && !all(fd, buf, left < PIECE ? left : PIECE, 0))
				left -= left < PIECE ? left : PIECE;
			if (left || all(fd, buf, 100, 1))
				break;
		}
		exit(0);
	}
}

static int compare(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return x < y ? -1 : x > y;
}

static uint64_t trip(int fd, int32_t len)
{
	uint64_t begin = now();
	int32_t left = len;

	if (all(fd, &len, sizeof(len), 1))
		die("send");
	for (; left; left -= left < PIECE ? left : PIECE)
		if (all(fd, buf, left < PIECE ? left : PIECE, 1))
			die("send");
	if (all(fd, buf, 100, 0))
		die("recv");
	return now() - begin;
}

/* The host name of a Continuum process is that of its home. */
static void find_host(char host[CTM_NAME_MAX])
{
	struct ctm_info info = { .size = sizeof(info) };
	int fd = open("/dev/continuum", O_RDWR);

	if (ioctl(fd, CTM_IOC_INFO, &info))
		gethostname(host, CTM_NAME_MAX);
	else
		strcpy(host, info.host_name);
	close(fd);
}

int main(int argc, char **argv)
{
	struct sockaddr_in a = { .sin_family = AF_INET };
	uint64_t took[TRIPS];
	char host[64], line[128];
	int fd, log;

	if (argc == 3 && !strcmp(argv[1], "serve")) {
		serve(atoi(argv[2]));
		return 1;
	}
	if (argc != 4 || !inet_aton(argv[1], &a.sin_addr))
		return 2;
	a.sin_port = htons(atoi(argv[2]));
	fd = socket(AF_INET, SOCK_STREAM, 0);
	if (fd < 0 || connect(fd, (void *)&a, sizeof(a)))
		die("connect");
	quick(fd);
	log = open(argv[3], O_WRONLY | O_CREAT | O_APPEND, 0666);
	for (;;) {
		uint64_t bulk;
		int i, n;

		for (i = 0; i < TRIPS; i++)
			took[i] = trip(fd, 96);
		bulk = trip(fd, BULK);
		qsort(took, TRIPS, sizeof(took[0]), compare);
		find_host(host);
		n = snprintf(line, sizeof(line), "%s %llu %.1f\n", host, (unsigned long long)took[TRIPS / 2],
			     (BULK >> 20) * 1e9 / bulk);
		if (write(log, line, n) != n)
			die("log");
	}
}
