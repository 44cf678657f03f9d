// SPDX-License-Identifier: GPL-2.0
/*
 * Runs continuum-arbiter. It ends with the daemon: a node without one makes no checkpoints, so
 * its protected processes are better off elsewhere.
 *
 * A node keeps its arbiter until it goes down. If it just stopped renewing, the others would fence
 * it and restart the processes that it still runs.
 */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include "arbiter.h"
#include "log.h"
#include "loop.h"
#include "rehome.h"

#define PROGRAM		"continuum-arbiter"	/* lies beside the keeper */
#define RESTART_MS	1000
#define NICE		-10			/* jobs must not delay a renewal */

static struct config settings;
static struct timer restart;
static pid_t child;
static struct source fences;
static int fences_in = -1;		/* the other end of that pipe */

static int call(enum ctm_arbiter_op op, struct ctm_arbiter *arg, const char *problem)
{
	int device = open("/dev/continuum", O_RDWR | O_CLOEXEC), result;

	if (device < 0)
		return -errno;
	arg->size = sizeof(*arg);
	arg->op = op;
	snprintf(arg->problem, sizeof(arg->problem), "%s", problem);
	result = ioctl(device, CTM_IOC_ARBITER, arg) ? -errno : 0;
	close(device);
	return result;
}

static int report(const char *problem)
{
	return call(CTM_ARBITER_SET,
		    &(struct ctm_arbiter){ .timeout_ms = settings.arbiter_timeout * 1000 }, problem);
}

static _Noreturn void become_arbiter(pid_t parent, char *mode, int output)
{
	char *argv[CONFIG_ARBITERS_MAX + 7] = {
		PROGRAM, mode, settings.cluster, settings.arbiter_ca, settings.arbiter_cert,
		settings.arbiter_key,
	};
	const char *slash = strrchr(settings.keeper, '/');
	char path[PATH_MAX + sizeof(PROGRAM)];
	sigset_t none;

	for (unsigned int i = 0; i < settings.arbiter_count; i++)
		argv[6 + i] = settings.arbiters[i];
	snprintf(path, sizeof(path), "%.*s" PROGRAM, slash ? (int)(slash + 1 - settings.keeper) : 0,
		 settings.keeper);
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	setpriority(PRIO_PROCESS, 0, NICE);
	if (!prctl(PR_SET_PDEATHSIG, SIGKILL) && getppid() == parent && setsid() >= 0 &&
	    dup2(output, STDOUT_FILENO) >= 0 && !close_range(STDERR_FILENO + 1, ~0U, 0))
		execv(path, argv);
	log_error("%s: %s", path, strerror(errno));
	_exit(1);
}

static void start(struct timer *timer)
{
	pid_t parent = getpid();

	child = fork();
	if (!child)
		become_arbiter(parent, "run", fences_in);
	if (child < 0) {
		child = 0;
		timer_set(timer, RESTART_MS);
	}
}

int arbiter_list_nodes(struct list *nodes)
{
	int output = memfd_create("nodes", MFD_CLOEXEC), status = 1;
	pid_t parent = getpid(), pid = output < 0 ? -1 : fork();
	ssize_t length;

	if (!pid)
		become_arbiter(parent, "nodes", output);
	if (pid > 0)
		waitpid(pid, &status, 0);
	length = status ? -1 : lseek(output, 0, SEEK_END);
	nodes->items = length > 0 ? malloc((size_t)length) : NULL;
	if (nodes->items && pread(output, nodes->items, (size_t)length, 0) == length)
		nodes->count = (size_t)length / sizeof(uint32_t);
	close(output);
	return nodes->count ? 0 : -EAGAIN;
}

void arbiter_reaped(pid_t pid)
{
	if (pid != child)
		return;
	child = 0;
	if (!report(PROGRAM " has ended; see continuumd's log"))
		timer_set(&restart, RESTART_MS);
}

void arbiter_stop(void)
{
	timer_cancel(&restart);
	if (!child)
		return;
	kill(child, SIGKILL);
	waitpid(child, NULL, 0);
	child = 0;
}

static void take_fences(struct source *source, uint32_t events)
{
	struct ctm_fence list[64];
	ssize_t length = read(source->fd, list, sizeof(list));

	(void)events;
	for (ssize_t i = 0; i < length / (ssize_t)sizeof(*list); i++)
		rehome_fenced(&list[i]);
}

static int watch_fences(void)
{
	int ends[2];

	if (fences_in >= 0)
		return 0;
	if (pipe2(ends, O_CLOEXEC | O_NONBLOCK))
		return -errno;
	fences = (struct source){ .fd = ends[0], .ready = take_fences };
	fences_in = ends[1];
	rehome_prepare();
	return loop_add(&fences, EPOLLIN);
}

static void keep_arbiter(void)
{
	static const char advice[] =
		"continuum.conf no longer names it, but a node keeps its arbiter until continuumctl down";
	struct ctm_arbiter state = { 0 };

	if (call(CTM_ARBITER_GET, &state, "") || !state.timeout_ms)
		return;
	log_warning("arbiter: %s", advice);
	if (!settings.arbiter_count)
		call(CTM_ARBITER_SET, &state, advice);
}

int arbiter_configure(const struct config *config, char *error, size_t room)
{
	int result;

	if (!config->arbiter_count) {
		keep_arbiter();
		return 0;
	}
	arbiter_stop();
	settings = *config;
	restart.expired = start;
	result = watch_fences() ?: report("it has not answered yet");
	if (result)
		snprintf(error, room, "cannot set the arbiter up: %s", strerror(-result));
	else
		start(&restart);
	return result;
}
