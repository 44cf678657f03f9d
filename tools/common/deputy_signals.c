// SPDX-License-Identifier: GPL-2.0
/*
 * The signal relay thread.  It reads signal numbers from a pipe and sends them to the process.
 */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "lib/continuum.h"
#include "lib/text.h"
#include "deputy_signals.h"

static struct {
	int device;
	uint64_t gpid;
	int to, from;		/* the pipe */
	_Atomic int continues;	/* SIGCONTs in it, or being sent */
} relay = { .to = -1 };

#define JOB		0x80	/* flag in a pipe byte: signal the whole process group */
#define BUSY_US		100000
#define BUSY_TRIES	600

/* Return 0 or -errno.  A user has only so many signals under way, and Ctrl-C reaches all jobs. */
static int send_signal(int sig, bool job, char reason[CTM_REASON_MAX])
{
	int error;

	for (int tries = BUSY_TRIES; ; usleep(BUSY_US)) {
		error = continuum_signal(relay.device, relay.gpid, sig, job ? CTM_SIGNAL_GROUP : 0, 0,
					 reason);
		if (error != -EAGAIN || !--tries)
			return error;
	}
}

static void deliver(int sig, bool job)
{
	char reason[CTM_REASON_MAX];
	int error = send_signal(sig, job, reason);

	if (error == -EINVAL && job)	/* older module without CTM_SIGNAL_GROUP */
		error = send_signal(sig, job = false, reason);
	if (!error || error == -ESRCH)	/* on ESRCH, the exit event is on its way */
		return;
	text_clean(reason);
	fprintf(stderr, "continuumctl: signal %d: %s\n", sig, reason[0] ? reason : strerror(-error));
	/* The job would stay stopped for good.  A second SIGCONT does no harm. */
	while (sig == SIGCONT && error == -ETIMEDOUT)
		error = send_signal(sig, job, reason);
}

static void *run(void *argument)
{
	unsigned char byte;

	(void)argument;
	while (read(relay.from, &byte, 1) == 1) {
		deliver(byte & ~JOB, byte & JOB);
		relay.continues -= (byte & ~JOB) == SIGCONT;
	}
	return NULL;
}

int signal_relay_start(int device, uint64_t gpid)
{
	sigset_t all, old;
	pthread_t thread;
	int ends[2];

	if (!gpid)
		return 0;
	if (pipe2(ends, O_CLOEXEC))
		return -1;
	fcntl(ends[1], F_SETFL, O_NONBLOCK);
	relay.device = device;
	relay.gpid = gpid;
	relay.from = ends[0];
	relay.to = ends[1];
	sigfillset(&all);
	pthread_sigmask(SIG_SETMASK, &all, &old);
	errno = pthread_create(&thread, NULL, run, NULL);
	pthread_sigmask(SIG_SETMASK, &old, NULL);
	return errno ? -1 : 0;
}

void signal_relay_send(int sig, bool job)
{
	unsigned char byte = (unsigned char)(sig | (job ? JOB : 0));

	/* If the pipe is full the relay is stuck, and dropping a signal makes no difference. */
	if (relay.to >= 0 && write(relay.to, &byte, 1) == 1)
		relay.continues += sig == SIGCONT;
}

bool signal_relay_will_continue(void)
{
	return relay.continues > 0;
}
