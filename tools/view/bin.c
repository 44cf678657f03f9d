// SPDX-License-Identifier: GPL-2.0
/*
 * Drops the service's references to mounts, in a child.
 *
 * Whoever drops the last reference to a tree of mounts destroys them, and a user can make that wait
 * for a FUSE server. The service must not wait, because all opens of guarded files wait for it. A
 * thread would not do: while it is stuck, even SIGKILL would not close the fanotify group. A child
 * that falls behind is replaced. It exits when it has read the rest of its messages.
 */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/descriptors.h"
#include "common/io.h"
#include "service.h"

#define STACK_BYTES	(64 << 10)

static int bin = -1;

/* The service waits while the child closes the rest, which so drops no last reference. */
pid_t fork_with(int first, int second, int third)
{
	int done[2];
	pid_t pid;
	char byte;

	if (pipe2(done, O_CLOEXEC))
		return -1;
	pid = fork();
	if (!pid)
		close_all_but((int[]){ first, second, third, done[1] }, 4);
	close(done[1]);
	if (pid) {
		read_full(done[0], &byte, 1);
		close(done[0]);
	}
	return pid;
}

static void *close_one(void *fd)
{
	close((int)(intptr_t)fd);
	return NULL;
}

/* Each close has its own thread, so that one which is stuck keeps no other mount busy. */
static _Noreturn void run_bin(int service)
{
	pthread_attr_t detached;
	pthread_t thread;
	int held = -1, fd;
	char byte;

	prctl(PR_SET_NAME, "continuum-drop");
	pthread_attr_init(&detached);
	pthread_attr_setdetachstate(&detached, PTHREAD_CREATE_DETACHED);
	pthread_attr_setstacksize(&detached, STACK_BYTES);
	for (; receive_with_fd(service, &byte, 1, &fd) >= 0; held = fd)
		if (held >= 0 && pthread_create(&thread, &detached, close_one, (void *)(intptr_t)held))
			close(held);
	_exit(0);
}

void bin_start(void)
{
	int pair[2];

	close(bin);
	bin = -1;
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
		return;
	if (!fork_with(pair[1], -1, -1))
		run_bin(pair[1]);
	close(pair[1]);
	bin = pair[0];
}

static void send_to_bin(int fd)
{
	if (!send_with_fd(bin, "", 1, fd))
		return;
	bin_start();
	send_with_fd(bin, "", 1, fd);
}

void bin_hold(int fd)
{
	if (fd < 0)
		return;
	send_to_bin(fd);
	close(fd);
}

void bin_drop(void)
{
	send_to_bin(-1);
}

void bin_close(int fd)
{
	bin_hold(fd);
	bin_drop();
}
