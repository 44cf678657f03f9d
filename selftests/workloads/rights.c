// SPDX-License-Identifier: GPL-2.0
/*
 * Workload with descriptors in flight in unix sockets (SCM_RIGHTS).
 *
 *   rights STOP MODE,...
 *
 *   queued   descriptors stay queued in all three socket types, between plain and empty messages
 *   nested   a socket that is itself in flight, and whose peer is closed, holds many descriptors
 *   relay    two processes pass a pipe and the program's own file back and forth
 */
#include "tree.h"
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/socket.h>

#define MOST	253

struct control {
	struct cmsghdr head;
	int fd[MOST];
};

/* Send the descriptors and close them. */
static void give(int sock, const char *text, const int *fds, size_t n)
{
	struct control c = { .head = { CMSG_LEN(n * sizeof(int)), SOL_SOCKET, SCM_RIGHTS } };
	struct iovec v = { (void *)text, strlen(text) };
	struct msghdr m = { .msg_iov = &v, .msg_iovlen = 1, .msg_control = &c, .msg_controllen = n ? c.head.cmsg_len : 0 };

	for (size_t i = 0; i < n; i++)
		c.fd[i] = fds[i];
	SURE(sendmsg(sock, &m, 0) == (ssize_t)v.iov_len);
	while (n--)
		close(fds[n]);
}

/* Receive a message, which must have exactly @text and @n descriptors. */
static void take(int sock, const char *text, int *fds, size_t n)
{
	struct control c;
	char got[32];
	struct iovec v = { got, strlen(text) };
	struct msghdr m = { .msg_iov = &v, .msg_iovlen = 1, .msg_control = &c, .msg_controllen = sizeof(c) };

	SURE(recvmsg(sock, &m, 0) == (ssize_t)v.iov_len && !memcmp(got, text, v.iov_len) && !m.msg_flags);
	SURE(n ? m.msg_controllen && c.head.cmsg_len == CMSG_LEN(n * sizeof(int)) : !m.msg_controllen);
	while (n--)
		fds[n] = c.fd[n];
}

static void queued(int unused)
{
	static const int types[] = { SOCK_STREAM, SOCK_DGRAM, SOCK_SEQPACKET };
	int pair[3][2], ends[3][2], kept = memfd_create("kept", 0), fds[2];
	eventfd_t count;
	char got[8];

	(void)unused;
	for (int i = 0; i < 3; i++) {
		SURE(!socketpair(AF_UNIX, types[i], 0, pair[i]) && !pipe(ends[i]) && write(ends[i][1], "ab", 2) == 2);
		give(pair[i][0], i ? "before" : "long before", NULL, 0);
		give(pair[i][0], "two", (int []){ ends[i][0], dup(kept) }, 2);
		give(pair[i][0], "one", (int []){ eventfd(7 + i, 0) }, 1);
		if (i) {
			give(pair[i][0], "", NULL, 0);
			give(pair[i][0], "", (int []){ dup(kept) }, 1);
		}
		give(pair[i][0], "behind", NULL, 0);
	}
	take(pair[0][1], "long ", NULL, 0);
	mode_idle();
	for (int i = 0; i < 3; i++) {
		take(pair[i][1], "before", NULL, 0);
		take(pair[i][1], "two", fds, 2);
		SURE(write(ends[i][1], "c", 1) == 1 && read(fds[0], got, sizeof(got)) == 3 && !memcmp(got, "abc", 3));
		SURE(write(fds[1], "x", 1) == 1 && lseek(kept, 0, SEEK_CUR) == i + 1);	/* shared offset */
		take(pair[i][1], "one", fds, 1);
		SURE(!eventfd_read(fds[0], &count) && count == 7u + i);
		if (i) {
			take(pair[i][1], "", NULL, 0);
			take(pair[i][1], "", fds, 1);
		}
		take(pair[i][1], "behind", NULL, 0);
		SURE(recv(pair[i][1], got, 1, MSG_DONTWAIT) < 0 && errno == EAGAIN);
	}
}

static void nested(int unused)
{
	int outer[2], inner[2], fds[MOST];
	eventfd_t count;

	(void)unused;
	SURE(!socketpair(AF_UNIX, SOCK_DGRAM, 0, outer) && !socketpair(AF_UNIX, SOCK_STREAM, 0, inner));
	for (int i = 0; i < MOST; i++)
		fds[i] = eventfd(i + 1, 0);
	give(inner[0], "many", fds, MOST);
	close(inner[0]);
	give(outer[0], "socket", &inner[1], 1);
	mode_idle();
	take(outer[1], "socket", &inner[1], 1);
	take(inner[1], "many", fds, MOST);
	for (int i = 0; i < MOST; i++)
		SURE(!eventfd_read(fds[i], &count) && count == i + 1u);
	SURE(read(inner[1], &count, 1) == 0);
}

/* The turn number (0 to finish) is written to the pipe and used as the file offset. */
static void pass_on(int sock, const int *fds, long turn)
{
	SURE(write(fds[1], &turn, sizeof(turn)) == sizeof(turn) && lseek(fds[2], turn, SEEK_SET) == turn);
	give(sock, "yours", fds, 3);
}

static void relay(int unused)
{
	int pair[2], fds[3], sock;
	long turn, due;
	pid_t pid;

	(void)unused;
	SURE(!socketpair(AF_UNIX, SOCK_SEQPACKET, 0, pair));
	pid = member();
	sock = pair[!pid];
	if (pid) {
		SURE(!pipe(fds) && (fds[2] = open("/proc/self/exe", O_RDONLY)) >= 0);
		pass_on(sock, fds, 1);
		mode_ready();
	}
	for (due = pid ? 2 : 1, turn = 1; turn; due += 2) {
		pause_ms(10);
		take(sock, "yours", fds, 3);
		read_all(fds[0], &turn, sizeof(turn));
		SURE((turn == due || !turn) && lseek(fds[2], 0, SEEK_CUR) == turn);
		turn = turn && working() ? turn + 1 : 0;
		pass_on(sock, fds, turn);
	}
	if (!pid)
		_exit(0);
	SURE(status_of(pid) == 0);
}

int main(int argc, char **argv)
{
	static const struct mode modes[] = { { "queued", queued }, { "nested", nested }, { "relay", relay }, {} };

	return modes_main(modes, argc, argv);
}
