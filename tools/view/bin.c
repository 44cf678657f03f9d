// SPDX-License-Identifier: GPL-2.0
/*
 * Drops the service's references to mounts, in a child.
 *
 * Whoever drops the last reference to a tree of mounts destroys them, and a user can make that wait
 * for a FUSE server. The service must not wait, because all opens of guarded files wait for it. A
 * thread would not do: while it is stuck, even SIGKILL would not close the fanotify group.
 */
#include <errno.h>
#include <pthread.h>
#include <stdint.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/descriptors.h"
#include "common/message.h"
#include "service.h"

#define STACK_BYTES	(64 << 10)

static int bin = -1;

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
	close_all_but(&service, 1);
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
	if (!fork())
		run_bin(pair[1]);
	close(pair[1]);
	bin = pair[0];
}

void bin_hold(int fd)
{
	if (fd >= 0 && message_send(bin, "", 1, &fd, 1, 0)) {
		bin_start();
		message_send(bin, "", 1, &fd, 1, 0);
	}
	close(fd);
}

void bin_drop(void)
{
	message_send(bin, "", 1, NULL, 0, 0);
}
