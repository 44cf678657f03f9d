// SPDX-License-Identifier: GPL-2.0
/*
 * The deputy's threads that run CTM_IOC_SERVE.
 *
 * They block in that ioctl, or in the operations that it performs, such as reading a pipe.  They
 * block all signals and run until the program exits.  Only those of the waker can be stopped.
 */
#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/ioctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include <linux/continuum.h>

#include "deputy_threads.h"

#define SERVERS_MAX	64
#define STACK_SIZE	(64 * 1024)
#define LENT		(16 * 1024)	/* scratch memory for the arguments of forwarded ioctls */
#define STOP_SIGNAL	SIGUSR1
#define STOP_US		2000

static atomic_uint servers;	/* only the main thread starts them */
static atomic_bool stopping;
static bool stoppable;

static void *serve(void *argument)
{
	int device = (int)(intptr_t)argument;
	char lent[LENT] __attribute__((aligned(16)));
	int result;

	do {
		struct ctm_serve serve = {
			.size = sizeof(serve),
			.buf = (uintptr_t)lent,
			.buf_len = sizeof(lent),
		};

		result = ioctl(device, CTM_IOC_SERVE, &serve);
	} while (result < 0 && errno == EINTR && !stopping);
	servers--;
	return NULL;
}

/* The module applies the job's own RLIMIT_FSIZE, which the job may raise. */
static void raise_file_size_limit(void)
{
	struct rlimit limit;

	if (getrlimit(RLIMIT_FSIZE, &limit))
		return;
	limit.rlim_cur = limit.rlim_max;
	setrlimit(RLIMIT_FSIZE, &limit);
}

int servers_start(int device)
{
	pthread_attr_t attributes;
	sigset_t all, old;
	pthread_t thread;

	if (servers == SERVERS_MAX)
		return 0;
	if (!servers)
		raise_file_size_limit();
	sigfillset(&all);
	if (stoppable)
		sigdelset(&all, STOP_SIGNAL);
	pthread_attr_init(&attributes);
	pthread_attr_setstacksize(&attributes, STACK_SIZE);
	pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
	pthread_sigmask(SIG_SETMASK, &all, &old);
	errno = pthread_create(&thread, &attributes, serve, (void *)(intptr_t)device);
	pthread_sigmask(SIG_SETMASK, &old, NULL);
	pthread_attr_destroy(&attributes);
	if (errno)
		return -1;
	servers++;
	return 0;
}

static void interrupt(int sig)
{
	(void)sig;
}

void servers_after_fork(void)
{
	servers = 0;
	stoppable = true;
	sigaction(STOP_SIGNAL, &(struct sigaction){ .sa_handler = interrupt }, NULL);
}

void servers_stop(void)
{
	for (stopping = true; servers; usleep(STOP_US))
		kill(getpid(), STOP_SIGNAL);
}
