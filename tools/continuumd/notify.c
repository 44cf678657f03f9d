// SPDX-License-Identifier: GPL-2.0
/*
 * Reports readiness to systemd, or to the waiting parent of --daemon.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <systemd/sd-daemon.h>

#include "notify.h"

static int parent = -1;		/* pipe to the parent of --daemon */
static char ready[400] = "+";	/* the word for the parent; a warning may follow the sign */

static void tell_parent(const char *word)
{
	if (parent < 0)
		return;
	if (write(parent, word, strlen(word)) < 0) {
		/* the parent has exited */
	}
	close(parent);
	parent = -1;
}

void notify(const char *state)
{
	sd_notify(0, state);
	if (!strcmp(state, "READY=1"))
		tell_parent(ready);
}

void notify_warning(const char *text)
{
	snprintf(ready, sizeof(ready), "+%s", text);
	sd_notifyf(0, "STATUS=%s", text);
}

unsigned int notify_watchdog_ms(void)
{
	uint64_t us;

	if (sd_watchdog_enabled(0, &us) <= 0 || us / 3000 > INT_MAX)
		return 0;
	return us < 3000 ? 1 : (unsigned int)(us / 3000);
}

void notify_failed(const char *error)
{
	tell_parent(error);
}

/* Runs in the parent.  Exits with the child's result, and prints its error message if any. */
static void wait_for_child(int pipe)
{
	char text[512] = "";
	size_t length = 0;
	ssize_t got;

	while (length < sizeof(text) - 1 &&
	       (got = read(pipe, text + length, sizeof(text) - 1 - length)) != 0) {
		if (got < 0 && errno != EINTR)
			break;
		length += got > 0 ? (size_t)got : 0;
	}
	if (text[0] == '+' && text[1])
		fprintf(stderr, "continuumd: %s\n", text + 1);
	if (text[0] == '+')
		_exit(0);
	fprintf(stderr, "continuumd: %s\n", text[0] ? text : "exited during startup");
	_exit(1);
}

static void leave_terminal(const char *log_dir)
{
	char path[PATH_MAX + 32];
	int null = open("/dev/null", O_RDWR | O_CLOEXEC);
	int log;

	snprintf(path, sizeof(path), "%s/continuumd.log", log_dir);
	log = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0640);
	setsid();
	dup2(null, STDIN_FILENO);
	dup2(null, STDOUT_FILENO);
	dup2(log < 0 ? null : log, STDERR_FILENO);
	if (chdir("/"))
		return;
}

int notify_daemonize(const char *log_dir)
{
	int ends[2];
	pid_t pid;

	if (pipe2(ends, O_CLOEXEC))
		goto err;
	pid = fork();
	if (pid < 0)
		goto err;
	if (pid) {
		close(ends[1]);
		wait_for_child(ends[0]);
	}
	close(ends[0]);
	parent = ends[1];
	leave_terminal(log_dir);
	return 0;
err:
	fprintf(stderr, "continuumd: %s\n", strerror(errno));
	return -1;
}
