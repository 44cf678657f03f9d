// SPDX-License-Identifier: GPL-2.0
/*
 * Finds users who keep a directory locked; see locked_directories.h.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/io.h"
#include "common/stalled_fuse.h"
#include "locked_directories.h"
#include "log.h"

/* With the 10 s of stalled_fuse_end(), this stays below WatchdogSec of the service. */
#define LOOK_S		10
#define STRIKES		3
#define STACK_S		2
#define SUSPECTS_MAX	64

/* The users who have held a lock in the last look, and in how many looks in a row. */
struct suspects {
	unsigned int count;
	struct { uid_t uid; unsigned int strikes; } user[SUSPECTS_MAX];
};

static unsigned int strikes_of(const struct suspects *s, uid_t uid)
{
	for (unsigned int i = 0; i < s->count; i++)
		if (s->user[i].uid == uid)
			return s->user[i].strikes;
	return 0;
}

/* Return the start of a task's file, which lasts until the next call. */
static const char *text_of(int task, const char *name)
{
	static char text[4096];
	int fd = openat(task, name, O_RDONLY | O_CLOEXEC);
	ssize_t got = read_full(fd, text, sizeof(text) - 1);

	close(fd);
	text[got > 0 ? got : 0] = '\0';
	return text;
}

/* Return the user of a task that may be waiting for a page, or 0. */
static uid_t waiting_user(int task)
{
	const char *status = text_of(task, "status"), *ids = strstr(status, "\nUid:");
	uid_t uid = ids ? (uid_t)strtoul(ids + strlen("\nUid:"), NULL, 10) : 0;

	return strstr(status, "\nState:\tD") || strstr(text_of(task, "wchan"), "request_wait") ? uid : 0;
}

/* Its user can also stall the reading of the stack.  No other program does that. */
static bool faults_in_listing(int task)
{
	pid_t pid = fork();
	const char *stack;
	int status = 0;

	if (!pid) {
		alarm(STACK_S);
		stack = text_of(task, "stack");
		_exit(strstr(stack, "iterate_dir") && strstr(stack, "page_fault"));
	}
	return pid > 0 && waitpid(pid, &status, 0) == pid && status;
}

static void look_at_process(int proc, const char *pid, const struct suspects *before,
			    struct suspects *now)
{
	char path[NAME_MAX + sizeof("/task")];
	const struct dirent *e;
	DIR *tasks;

	snprintf(path, sizeof(path), "%s/task", pid);
	tasks = fdopendir(openat(proc, path, O_DIRECTORY | O_CLOEXEC));
	while (tasks && now->count < SUSPECTS_MAX && (e = readdir(tasks))) {
		int task = atoi(e->d_name) ? openat(dirfd(tasks), e->d_name, O_PATH | O_CLOEXEC) : -1;
		uid_t uid = waiting_user(task);

		if (uid && !strikes_of(now, uid) && faults_in_listing(task)) {
			now->user[now->count].uid = uid;
			now->user[now->count++].strikes = strikes_of(before, uid) + 1;
		}
		close(task);
	}
	if (tasks)
		closedir(tasks);
}

static struct suspects look(const struct suspects *before)
{
	int proc = stalled_fuse_is_possible() ? open_private_proc() : -1;
	DIR *processes = fdopendir(openat(proc, ".", O_DIRECTORY | O_CLOEXEC));
	struct suspects now = { 0 };
	const struct dirent *e;

	while (processes && (e = readdir(processes)))
		if (atoi(e->d_name))
			look_at_process(proc, e->d_name, before, &now);
	if (processes)
		closedir(processes);
	close(proc);
	return now;
}

static bool always(void *unused)
{
	(void)unused;
	return true;
}

static __attribute__((noreturn)) void watch(void)
{
	struct suspects suspects = { 0 };
	char report[CTM_REASON_MAX];

	for (;;) {
		sleep(LOOK_S);
		suspects = look(&suspects);
		for (unsigned int i = 0; i < suspects.count; i++) {
			if (suspects.user[i].strikes % STRIKES)
				continue;
			stalled_fuse_end(suspects.user[i].uid, always, NULL, report);
			if (report[0])
				log_warning("user %u keeps a directory locked: %s",
					    suspects.user[i].uid, report);
		}
	}
}

void locked_directories_watch(void)
{
	pid_t daemon = getpid(), pid = fork();
	sigset_t none;

	if (pid < 0)
		log_error("cannot watch for locked directories: %s", strerror(errno));
	if (pid)
		return;
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	close_range(STDERR_FILENO + 1, ~0U, 0);
	prctl(PR_SET_NAME, "continuum-dirs");
	if (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != daemon)
		_exit(1);
	watch();
}
