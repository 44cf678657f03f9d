// SPDX-License-Identifier: GPL-2.0
/*
 * Makes each allocation of an operation fail in turn, with /proc/PID/fail-nth.
 *
 *   kernel-fuzz fail-nth CONTINUUMCTL OPERATION TASKS STEP[,FIRST]     as root on n1
 *
 * fail-nth counts the slab allocations, page allocations and user copies of one task, but several
 * tasks take part in an operation. TASKS selects one kind. Each round sets N for all tasks of that
 * kind, and N grows from FIRST by STEP until none gets that far. The operation may fail or succeed,
 * but the job must still answer afterwards, and at the end the operation must work.
 *
 * A new task does not inherit fail-nth. A tracer of the keepers sets it in the restorer. For kernel
 * threads that start during the operation, selftests/vm/faults fails the module's own allocations.
 */
#include <fcntl.h>
#include <fnmatch.h>
#include <glob.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ptrace.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fuzzer.h"

#define TASKS_MAX	256
#define ANSWER_SECONDS	90
#define MISSES_MAX	4	/* rounds in a row in which no task got that far */

static int device, to_job, from_job;
static uint64_t gpid;
static const struct image *image;
static pid_t tasks[TASKS_MAX];
static unsigned int task_count;

static void fail(const char *what, unsigned int nth)
{
	printf("allocation %u: %s\n", nth, what);
	exit(1);
}

/* ---- the job ---- */

/* Returns true if a child was created on @node and has exited with status 0. */
static bool fork_child(const char *node)
{
	char name[CTM_NAME_MAX] = "";
	struct ctm_fork_child child;
	struct ctm_dist_fork arg = {
		.count = 1, .nnodes = 1, .nodes = (uintptr_t)name, .children = (uintptr_t)&child,
	};
	struct ctm_wait wait = { .flags = CTM_WAIT_CHILD };
	int made;

	strcpy(name, node);
	made = CALL(device, CTM_IOC_DIST_FORK, &arg);
	if (!made)
		_exit(0);
	return made == 1 && !CALL(device, CTM_IOC_WAIT, &wait) && !wait.status;
}

/* Prints its GPID, then answers each byte: '1' and '2' fork to that node, others do nothing. */
int fail_nth_job(void)
{
	struct ctm_info info = { 0 };
	ssize_t got;
	char command;

	device = open_device();
	if (CALL(device, CTM_IOC_INFO, &info))
		die("CTM_IOC_INFO");
	write(1, &info.gpid, sizeof(info.gpid));
	/* An injected fault may hit these reads and writes too. */
	while ((got = read(0, &command, 1))) {
		if (got < 0)
			continue;
		if (command == '1' || command == '2')
			command = fork_child(command == '1' ? "n1" : "n2") ? 'y' : 'n';
		while (write(1, &command, 1) < 0)
			sleep_ms(10);
	}
	return 0;
}

static void start_job(const char *ctl)
{
	int in[2], out[2];

	if (pipe2(in, O_CLOEXEC) || pipe2(out, O_CLOEXEC))
		die("pipe");
	if (!fork()) {
		dup2(in[0], 0);
		dup2(out[1], 1);
		dup2(open("/dev/null", O_WRONLY | O_CLOEXEC), 2);
		become_user();
		execl(ctl, ctl, "run", "--", self_path, "fail-nth-job", NULL);
		_exit(127);
	}
	close(in[0]);
	close(out[1]);
	to_job = in[1];
	from_job = out[0];
	if (read(from_job, &gpid, sizeof(gpid)) != sizeof(gpid))
		fail("the job did not start", 0);
}

static char ask_job(char command)
{
	char answer = 0;

	if (write(to_job, &command, 1) == 1 &&
	    poll(&(struct pollfd){ from_job, POLLIN }, 1, ANSWER_SECONDS * 1000) == 1)
		read(from_job, &answer, 1);
	return answer;
}

/* ---- operations; each returns true if it has succeeded ---- */

static bool migrate_to(const char *node)
{
	struct ctm_migrate migrate = { .gpid = gpid };

	strcpy(migrate.node, node);
	return !CALL(device, CTM_IOC_MIGRATE, &migrate);
}

static bool migrate_out(void)
{
	return migrate_to("n2");
}

static bool migrate_in(void)
{
	return migrate_to("n1");
}

static bool checkpoint(void)
{
	return image_dump(gpid, false);
}

/* The new process reads /dev/null, so it exits at once. */
static bool restore(void)
{
	return image_restore(open_device(), image, CTM_RESTORE_AS_NEW | CTM_RESTORE_FOREGROUND);
}

static bool fork_here(void)
{
	return ask_job('1') == 'y';
}

static bool fork_away(void)
{
	return ask_job('2') == 'y';
}

static const struct operation {
	const char *name;
	bool (*run)(void);
	const char *node;	/* where the job must be beforehand */
} operations[] = {
	{ "migrate-out", migrate_out, "n1" },
	{ "migrate-in", migrate_in, "n2" },
	{ "checkpoint", checkpoint, "n1" },
	{ "restore", restore, "n1" },
	{ "fork-here", fork_here, "n1" },
	{ "fork-away", fork_away, "n1" },
};

/* ---- injection ---- */

static bool read_text(const char *path, char *text, size_t room)
{
	int fd = open(path, O_RDONLY);
	ssize_t got = read(fd, text, room - 1);

	close(fd);
	text[got > 0 ? got : 0] = 0;
	return got > 0;
}

/* @kind is "caller", "job", or a pattern for the tasks' names. */
static void find_tasks(const char *kind, pid_t caller)
{
	struct ctm_info info = { .gpid = gpid };
	char name[64];
	glob_t found;

	task_count = 0;
	if (!strcmp(kind, "caller")) {
		tasks[task_count++] = caller;
	} else if (!strcmp(kind, "job")) {
		if (!CALL(device, CTM_IOC_INFO, &info))
			tasks[task_count++] = info.pid;
	} else if (!glob("/proc/[0-9]*/comm", 0, NULL, &found)) {
		for (size_t i = 0; i < found.gl_pathc && task_count < TASKS_MAX; i++)
			if (read_text(found.gl_pathv[i], name, sizeof(name)) &&
			    !fnmatch(kind, name, 0))
				tasks[task_count++] = atoi(found.gl_pathv[i] + strlen("/proc/"));
		globfree(&found);
	}
}

/* Sets fail-nth of the tasks. Returns true if one of them had counted down to 0. */
static bool set_fail_nth(unsigned int nth)
{
	bool fired = false;
	char path[64], text[16];

	for (unsigned int i = 0; i < task_count; i++) {
		int fd;

		snprintf(path, sizeof(path), "/proc/%d/fail-nth", tasks[i]);
		fired |= read_text(path, text, sizeof(text)) && !atoi(text);
		fd = open(path, O_WRONLY);
		dprintf(fd, "%u", nth);
		close(fd);
	}
	return fired;
}

/* A keeper is pid 1 in its namespace. */
static bool is_keeper(pid_t pid)
{
	char path[64], text[4096];

	snprintf(path, sizeof(path), "/proc/%d/status", pid);
	return !read_text(path, text, sizeof(text)) || strstr(text, "\t1\nNSpgid");
}

/* Continues @caller. Sets fail-nth of the next child of a keeper, and writes its pid to @out. */
static void trace_keepers(pid_t caller, unsigned int nth, int out)
{
	int status;
	pid_t pid;

	for (unsigned int i = 0; i < task_count; i++)
		if (is_keeper(tasks[i]))
			ptrace(PTRACE_SEIZE, tasks[i], 0, PTRACE_O_TRACEFORK);
	kill(caller, SIGCONT);
	while ((pid = waitpid(-1, &status, __WALL)) > 0 && is_keeper(pid))
		ptrace(PTRACE_CONT, pid, 0, status >> 16 ? 0 : WSTOPSIG(status));
	tasks[0] = pid;
	task_count = 1;
	set_fail_nth(nth);
	write(out, &pid, sizeof(pid));
}

/* Lets @caller run its operation. Afterwards the restorer is the only one of the tasks. */
static void fail_in_restorer(pid_t caller, unsigned int nth, int *status)
{
	int ends[2];
	pid_t tracer = pipe(ends) ? -1 : fork();

	if (tracer < 0)
		die("tracer");
	if (!tracer) {
		trace_keepers(caller, nth, ends[1]);
		_exit(0);
	}
	close(ends[1]);
	waitpid(caller, status, WUNTRACED);
	kill(tracer, SIGKILL);
	waitpid(tracer, NULL, 0);
	task_count = read(ends[0], tasks, sizeof(*tasks)) > 0;
	close(ends[0]);
}

/* A task that has exited cannot tell whether its fault fired, so a failed operation counts too. */
static bool run_round(const struct operation *op, const char *kind, unsigned int nth, bool *worked)
{
	pid_t caller = fork();
	bool fired, restorer = !strcmp(kind, "restorer");
	int status;

	if (caller < 0)
		die("fork");
	if (!caller) {
		dup2(open("/dev/null", O_RDWR), 0);
		become_user();
		raise(SIGSTOP);
		*worked = op->run();
		raise(SIGSTOP);
		_exit(!*worked);
	}
	waitpid(caller, &status, WUNTRACED);
	find_tasks(restorer ? "keeper*" : kind, caller);
	if (!task_count)
		fail("there is no such task", nth);
	if (restorer) {
		fail_in_restorer(caller, nth, &status);
	} else {
		set_fail_nth(nth);
		kill(caller, SIGCONT);
		waitpid(caller, &status, WUNTRACED);
	}
	fired = set_fail_nth(0);
	if (WIFSTOPPED(status)) {
		kill(caller, SIGCONT);
		waitpid(caller, &status, 0);
	}
	*worked = !status;
	return fired || !*worked;
}

/* Waits until the job runs on @node and answers. A handoff may still be settling. */
static void settle_job(const char *node, unsigned int nth)
{
	for (double end = now() + ANSWER_SECONDS;; sleep_ms(100)) {
		struct ctm_info info = { .gpid = gpid };

		if (CALL(device, CTM_IOC_INFO, &info))
			info.state = 0;
		if (info.state == CTM_STATE_ENDED)
			fail("the job has ended", nth);
		if (info.state == CTM_STATE_RUNNING &&
		    (!strcmp(info.host_name, node) || migrate_to(node)))
			break;
		if (now() > end)
			fail("the job is not running, or cannot migrate any more", nth);
	}
	if (ask_job('p') != 'p')
		fail("the job does not answer", nth);
}

int fail_nth_main(char **argv)
{
	const struct operation *op = operations;
	unsigned int nth = 1, step = 1, failures = 0, misses = 0, rounds = 0;
	bool worked;

	sscanf(argv[3], "%u,%u", &step, &nth);
	while (strcmp(op->name, argv[1]))
		if (++op == operations + ARRAY_SIZE(operations))
			fail("unknown operation", 0);
	signal(SIGPIPE, SIG_IGN);
	device = open_device();
	start_job(argv[0]);
	settle_job(op->node, 0);
	if (op->run == restore)
		image = image_dump(gpid, false);
	if (op->run == restore && !image)
		fail("the checkpoint has failed", 0);
	run_round(op, argv[2], 0, &worked);
	if (!worked)
		fail("the operation fails without a fault", 0);
	settle_job(op->node, 0);
	/* The number of allocations varies, because caches and the choice of worker do. */
	while (misses < MISSES_MAX) {
		misses = run_round(op, argv[2], nth, &worked) ? 0 : misses + 1;
		failures += !worked;
		settle_job(op->node, nth);
		nth += step;
		rounds++;
		if (nth > 20000)
			fail("the operation does not work any more", nth);
	}
	if (rounds == MISSES_MAX)
		fail("no fault has been injected", nth);
	printf("%u rounds, up to allocation %u; the operation failed in %u\n", rounds, nth,
	       failures);
	close(to_job);
	wait(NULL);
	return 0;
}
