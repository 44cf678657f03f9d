// SPDX-License-Identifier: GPL-2.0
/*
 * Starts a command on another node, through the launcher (tools/keeper/launch.c).
 */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "lib/text.h"
#include "ctl.h"
#include "launch.h"
#include "libexec.h"

#define LAUNCHER_ARGS	5
#define LOOK_MS		200

/* The end @theirs is inherited. Neither takes the place of a standard stream that is closed. */
static int make_pipe(int ends[2], int theirs)
{
	if (pipe2(ends, O_CLOEXEC))
		return -errno;
	for (int i = 0; i < 2; i++) {
		int fd = fcntl(ends[i], i == theirs ? F_DUPFD : F_DUPFD_CLOEXEC, STDERR_FILENO + 1);

		if (fd < 0)
			return -errno;
		close(ends[i]);
		ends[i] = fd;
	}
	return 0;
}

int launch_prepare(struct launch *launch, const struct run_options *opts, char **argv)
{
	size_t argc = 0;
	int error;

	*launch = (struct launch){ .argv = argv, .gate = { -1, -1 }, .report = { -1, -1 } };
	if (!opts->to && !opts->queue)
		return DONE;
	if (!libexec_find("launch", launch->path) &&
	    !libexec_find("../lib/continuum/launch", launch->path))
		return fail(-EIO, "cannot find lib/continuum/launch: install Continuum again");
	while (argv[argc])
		argc++;
	launch->argv = calloc(LAUNCHER_ARGS + argc + 1, sizeof(*argv));
	error = launch->argv ? make_pipe(launch->gate, 0) : -ENOMEM;
	if (!error && opts->detach && !opts->queue)
		error = make_pipe(launch->report, 1);
	if (error)
		return fail(error, "--to: %s", strerror(-error));
	sprintf(launch->numbers[0], "%d", launch->gate[0]);
	sprintf(launch->numbers[1], "%d", launch->report[1] < 0 ? STDERR_FILENO : launch->report[1]);
	launch->argv[0] = launch->path;
	launch->argv[1] = launch->numbers[0];
	launch->argv[2] = launch->numbers[1];
	launch->argv[3] = (char *)(opts->queue ? "queue" : "now");
	launch->argv[4] = (char *)(opts->to ?: "any");
	memcpy(launch->argv + LAUNCHER_ARGS, argv, argc * sizeof(*argv));
	return DONE;
}

void launch_begin(struct launch *launch)
{
	if (launch->gate[1] >= 0)
		close(launch->gate[1]);
}

int launch_await(struct launch *launch, int (*interrupted)(void))
{
	struct pollfd report = { .fd = launch->report[0], .events = POLLIN };
	char text[2 * CTM_REASON_MAX + 1] = "";

	if (launch->report[0] < 0)
		return DONE;
	close(launch->report[1]);
	while (poll(&report, 1, LOOK_MS) <= 0)
		if (interrupted())
			return DONE;
	if (read(launch->report[0], text, sizeof(text) - 1) <= 0)	/* the exec has closed it */
		return DONE;
	text_clean(text + 1);
	fail(0, "%s", text + 1);
	return text[0];
}
