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
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/io.h"
#include "common/stalled_fuse.h"
#include "locked_directories.h"
#include "log.h"

/* continuumd must get its lock within two thirds of the service's WatchdogSec. */
#define LOOK_S		10
#define STRIKES		3
#define STACK_S		2
#define SUSPECTS_MAX	64

/* The users on whose FUSE mounts requests wait, and in how many looks in a row they held a lock. */
struct suspects {
	unsigned int count;
	uid_t uid[SUSPECTS_MAX];
	unsigned int strikes[SUSPECTS_MAX];
};

static unsigned int strikes_of(const struct suspects *s, uid_t uid)
{
	for (unsigned int i = 0; i < s->count; i++)
		if (s->uid[i] == uid)
			return s->strikes[i];
	return 0;
}

/* Return the start of a file in the directory of a task. It lasts until the next call. */
static const char *text_of(int tasks, const char *tid, const char *name)
{
	static char text[4096];
	ssize_t got;
	int fd;

	snprintf(text, sizeof(text), "%s/%s", tid, name);
	fd = openat(tasks, text, O_RDONLY | O_CLOEXEC);
	got = read_full(fd, text, sizeof(text) - 1);
	close(fd);
	text[got > 0 ? got : 0] = '\0';
	return text;
}

/* A user can also stall the reading of a stack.  SIGALRM then ends the caller. */
static bool faults_in_listing(int tasks, const char *tid, uid_t uid)
{
	const char *text = strstr(text_of(tasks, tid, "status"), "\nUid:");

	if (!text || strtoul(text + strlen("\nUid:"), NULL, 10) != uid)
		return false;
	alarm(STACK_S);
	text = text_of(tasks, tid, "stack");
	alarm(0);
	return strstr(text, "iterate_dir") && strstr(text, "page_fault");
}

static bool process_holds_lock(int proc, const char *pid, uid_t uid)
{
	char path[NAME_MAX + sizeof("/task")];
	const struct dirent *e;
	bool found = false;
	DIR *tasks;

	snprintf(path, sizeof(path), "%s/task", pid);
	tasks = fdopendir(openat(proc, path, O_DIRECTORY | O_CLOEXEC));
	if (!tasks)
		return false;
	while (!found && (e = readdir(tasks)))
		found = atoi(e->d_name) && faults_in_listing(dirfd(tasks), e->d_name, uid);
	closedir(tasks);
	return found;
}

/* A child searches, and any other end than status 0 counts. */
static bool user_holds_lock(uid_t uid)
{
	pid_t pid = fork();
	const struct dirent *e;
	DIR *processes;
	int status;

	if (pid)
		return pid > 0 && waitpid(pid, &status, 0) == pid && status;
	processes = fdopendir(openat(open_private_proc(), ".", O_DIRECTORY));
	while (processes && (e = readdir(processes)))
		if (atoi(e->d_name) && process_holds_lock(dirfd(processes), e->d_name, uid))
			_exit(1);
	_exit(0);
}

static struct suspects look(int control, const struct suspects *before)
{
	char report[CTM_REASON_MAX];
	struct suspects now;

	now.count = stalled_fuse_users(control, now.uid, SUSPECTS_MAX);
	for (unsigned int i = 0; i < now.count; i++) {
		now.strikes[i] = user_holds_lock(now.uid[i]) ? strikes_of(before, now.uid[i]) + 1 : 0;
		if (now.strikes[i] < STRIKES)
			continue;
		stalled_fuse_cut(control, now.uid[i], report);
		if (report[0])
			log_warning("user %u keeps a directory locked: %s", now.uid[i], report);
	}
	return now;
}

static __attribute__((noreturn)) void watch(void)
{
	struct suspects suspects = { 0 };
	int control = -1;

	for (;; sleep(LOOK_S)) {
		/* All mounts of fusectl share this directory, so a user could lock it too. */
		if (control < 0 && (control = mount_privately("fusectl")) >= 0)
			fchmodat(control, ".", 0711, 0);
		suspects = look(control, &suspects);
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
