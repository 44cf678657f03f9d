// SPDX-License-Identifier: GPL-2.0
/*
 * Finds users who keep a directory or an epoll locked; see locked_directories.h.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "cgroup.h"
#include "common/io.h"
#include "common/stalled_fuse.h"
#include "locked_directories.h"
#include "log.h"

/* continuumd must get its lock within two thirds of the service's WatchdogSec. */
#define LOOK_S		10
#define STRIKES		3
#define STACK_S		2
#define WAIT_S		3
#define SUSPECTS_MAX	64
#define HIDDEN_MAX	4
#define WAITERS_MAX	1024
#define CGROUP_MAX	1024
#define BLOCKED		"\nState:\tD"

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

static unsigned long number_after(const char *text, const char *key)
{
	const char *at = strstr(text, key);

	return at ? strtoul(at + strlen(key), NULL, 10) : 0;
}

typedef bool (*task_test)(int tasks, const char *tid, void *data);

static bool find_thread(int proc, const char *pid, task_test test, void *data)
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
		found = atoi(e->d_name) && test(dirfd(tasks), e->d_name, data);
	closedir(tasks);
	return found;
}

/* Test the tasks of this node until one passes. */
static bool find_task(task_test test, void *data)
{
	int proc = open_private_proc();
	DIR *processes = fdopendir(openat(proc, ".", O_DIRECTORY | O_CLOEXEC));
	const struct dirent *e;
	bool found = false;

	close(proc);
	if (!processes)
		return false;
	while (!found && (e = readdir(processes)))
		found = atoi(e->d_name) && find_thread(dirfd(processes), e->d_name, test, data);
	closedir(processes);
	return found;
}

/* A user can also stall the reading of a stack.  SIGALRM then ends the caller. */
static bool faults_under_lock(int tasks, const char *tid)
{
	const char *text;

	alarm(STACK_S);
	text = text_of(tasks, tid, "stack");
	alarm(0);
	return strstr(text, "page_fault") &&
	       (strstr(text, "iterate_dir") || strstr(text, "do_epoll_wait"));
}

/* A child searches, and exits with 1 if it has found a holder. Return its wait status, or 0. */
static int await_search(pid_t child)
{
	int status;

	return child > 0 && waitpid(child, &status, 0) == child ? status : 0;
}

/* ---- a user's own FUSE mounts ---- */

static bool is_users_holder(int tasks, const char *tid, void *uid)
{
	return number_after(text_of(tasks, tid, "status"), "\nUid:") == *(uid_t *)uid &&
	       faults_under_lock(tasks, tid);
}

static bool user_holds_lock(uid_t uid)
{
	pid_t pid = fork();

	if (!pid)
		_exit(find_task(is_users_holder, &uid));
	return await_search(pid);
}

static struct suspects look_at_users(int control, const struct suspects *before)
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
			log_warning("user %u keeps a directory or an epoll locked: %s", now.uid[i], report);
	}
	return now;
}

/* ---- views ---- */

/* The jobs that hold a lock, and in how many looks in a row they have. */
struct holders {
	unsigned int count, hidden;
	struct holder {
		char cgroup[CGROUP_MAX];
		uid_t uid;
		unsigned int strikes;
	} job[SUSPECTS_MAX];
};

static const struct holder *find_holder(const struct holders *h, const char *cgroup)
{
	for (unsigned int i = 0; i < h->count; i++)
		if (!strcmp(h->job[i].cgroup, cgroup))
			return &h->job[i];
	return NULL;
}

/* Only root can put a task into these cgroups. The job of another node is always in one. */
static bool find_capsule(int tasks, const char *tid, char cgroup[CGROUP_MAX])
{
	const char *text = text_of(tasks, tid, "cgroup");

	if (strncmp(text, "0::", 3))
		text = strstr(text, "\n0::");
	if (!text)
		return false;
	text = strchr(text, '/');
	snprintf(cgroup, CGROUP_MAX, "%.*s", (int)strcspn(text, "\n"), text);
	return !fnmatch("/continuum/cap-*/process", cgroup, 0) ||
	       !fnmatch("/continuum-limited/*/cap-*", cgroup, 0);
}

/* Only the wait for a FUSE request is interruptible. */
static bool may_be_in_fault(int tasks, const char *tid, uid_t *uid)
{
	const char *text = text_of(tasks, tid, "status");

	*uid = (uid_t)number_after(text, "\nUid:");
	if (!*uid || strstr(text, BLOCKED))
		return *uid;
	text = text_of(tasks, tid, "wchan");
	return strstr(text, "request_wait_answer") || strstr(text, "fuse");
}

static bool note_holder(int tasks, const char *tid, void *data)
{
	struct holders *h = data;
	struct holder *job = &h->job[h->count];
	int status;
	pid_t pid;

	if (!may_be_in_fault(tasks, tid, &job->uid) || !find_capsule(tasks, tid, job->cgroup) ||
	    find_holder(h, job->cgroup))
		return false;
	pid = fork();
	if (!pid)
		_exit(faults_under_lock(tasks, tid));
	status = await_search(pid);
	/* An execve(2) that waits for its home hides its stack too, but many would stall the search. */
	h->count += WIFSIGNALED(status) ? ++h->hidden > HIDDEN_MAX : !!status;
	return h->count == SUSPECTS_MAX;
}

/* The blocked tasks of other users than @holder, and how often each has slept. */
struct waiters {
	uid_t holder;
	unsigned int count;
	struct waiter {
		unsigned long tid, sleeps;
	} task[WAITERS_MAX];
};

/* The kernel does not show the lock itself, so rule out the other long waits. */
static bool may_wait_for_lock(int tasks, const char *tid)
{
	static const char *const others[] = {
		"folio", "page", "fuse", "request_wait", "rpc_", "nfs", "ctm_", "vfork", "kernel_clone",
		"msleep",
	};
	const char *function = text_of(tasks, tid, "wchan");

	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
		if (strstr(function, others[i]))
			return false;
	return true;
}

/* Return true if the task is in the same sleep as when it was noted. */
static bool note_waiter(int tasks, const char *tid, void *data)
{
	const char *text = text_of(tasks, tid, "status");
	struct waiters *w = data;
	struct waiter now = {
		strtoul(tid, NULL, 10), number_after(text, "\nvoluntary_ctxt_switches:"),
	};

	if (!strstr(text, BLOCKED) || number_after(text, "\nUid:") == w->holder ||
	    !may_wait_for_lock(tasks, tid))
		return false;
	for (unsigned int i = 0; i < w->count; i++)
		if (w->task[i].tid == now.tid && w->task[i].sleeps == now.sleeps)
			return true;
	if (w->count < WAITERS_MAX)
		w->task[w->count++] = now;
	return false;
}

static bool others_wait(uid_t holder)
{
	struct waiters w = { .holder = holder };

	find_task(note_waiter, &w);
	if (!w.count)
		return false;
	sleep(WAIT_S);
	return find_task(note_waiter, &w);
}

static void kill_holder(const struct holder *job)
{
	char path[PATH_MAX];
	int result;

	snprintf(path, sizeof(path), "%s%.*s", cgroup_mount(), CGROUP_MAX, job->cgroup);
	result = control_write(path, "cgroup.kill", "1");
	log_warning("a job of user %u (%s) keeps others waiting for a directory or an epoll, because its home's files do not answer: %s",
		    job->uid, job->cgroup, result ? strerror(-result) : "it is killed");
}

/* A job can get here by chance while its home is away, so it is killed only if it does harm. */
static void look_at_jobs(int control, struct holders *before)
{
	static struct holders now;

	now.count = now.hidden = 0;
	if (stalled_fuse_of_root(control))
		find_task(note_holder, &now);
	for (struct holder *job = now.job; job < now.job + now.count; job++) {
		const struct holder *known = find_holder(before, job->cgroup);

		job->strikes = known ? known->strikes + 1 : 1;
		if (job->strikes >= STRIKES && others_wait(job->uid))
			kill_holder(job);
	}
	*before = now;
}

/* ---- the watcher ---- */

static __attribute__((noreturn)) void watch(void)
{
	struct suspects suspects = { 0 };
	static struct holders holders;
	int control = -1;

	for (;; sleep(LOOK_S)) {
		/* All mounts of fusectl share this directory, so a user could lock it too. */
		if (control < 0 && (control = mount_privately("fusectl")) >= 0)
			fchmodat(control, ".", 0711, 0);
		suspects = look_at_users(control, &suspects);
		look_at_jobs(control, &holders);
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
