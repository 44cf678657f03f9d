// SPDX-License-Identifier: GPL-2.0
/*
 * The waker.  A stop halts all threads of the deputy, so it is a process.
 *
 * Other members may still run, so it serves their files meanwhile.  It exits at the end of file on
 * its socket, and dies with the deputy.
 */
#include <poll.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <linux/continuum.h>

#include "deputy_threads.h"
#include "deputy_waker.h"
#include "notes.h"

#define REPEAT_MS	100	/* the first SIGCONT may precede the deputy's stop */

/* The deputy sends the window size after a stop, and the keeper then repeats its demand. */
static bool is_kept(const struct ctm_event *event)
{
	if (event->type == CTM_EV_CONTINUED)
		return event->value >> NOTE_SHIFT != NOTE_DEMAND;
	return event->type == CTM_EV_EXITED || event->type == CTM_EV_WORKER;
}

/* Returns true once the process has continued or ended, and false if the waker is dismissed. */
static bool await_change(const struct waker *waker, int device, int socket)
{
	struct pollfd polls[] = { { socket, POLLIN, 0 }, { device, POLLPRI, 0 } };
	bool has_worker = false;

	if (waker->pass_output)
		polls[1].events |= POLLIN;
	while (poll(polls, 2, -1) > 0 && !polls[0].revents) {
		struct ctm_event event = { .size = sizeof(event) };

		if (polls[1].revents == POLLIN) {
			waker->pass_output(waker->data);
			continue;
		}
		if (ioctl(device, CTM_IOC_EVENT, &event))
			return true;
		if (event.type == CTM_EV_WORKER)
			servers_start(device);
		if (!is_kept(&event) || (event.type == CTM_EV_WORKER && has_worker))
			continue;
		if (write(socket, &event, sizeof(event)) < 0 || event.type != CTM_EV_WORKER)
			return true;
		has_worker = true;
	}
	return false;
}

static _Noreturn void run(const struct waker *waker, pid_t deputy, int device, int socket)
{
	struct pollfd dismissed = { socket, POLLIN, 0 };

	setsid();	/* a SIGSTOP for the shell's job must not stop the waker */
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	servers_after_fork();
	servers_start(device);
	if (await_change(waker, device, socket))
		while (!kill(deputy, SIGCONT) && !poll(&dismissed, 1, REPEAT_MS))
			;
	servers_stop();
	_exit(0);
}

void waker_start(struct waker *waker, int device)
{
	pid_t deputy = getpid();
	int ends[2];

	waker->pid = -1;
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends))
		return;
	waker->socket = ends[0];
	waker->pid = fork();
	if (waker->pid <= 0)
		close(ends[0]);
	if (!waker->pid)
		run(waker, deputy, device, ends[1]);
	close(ends[1]);
}

bool waker_collect(struct waker *waker, struct ctm_event *event)
{
	if (waker->pid < 0)
		return false;
	shutdown(waker->socket, SHUT_WR);
	kill(waker->pid, SIGCONT);	/* in case somebody has stopped it */
	if (read(waker->socket, event, sizeof(*event)) == sizeof(*event))
		return true;
	close(waker->socket);
	waitpid(waker->pid, NULL, 0);
	return false;
}
