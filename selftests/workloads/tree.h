/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Helpers for workloads with several processes.
 *
 *   PROGRAM STOP MODE[=NUMBER],...
 *
 * The first process creates the other members and waits for them. Each member works and verifies on
 * its own. With several modes, each mode runs in a child of the first process and has its own
 * members. Any failure is reported and makes the first process exit with a nonzero status.
 */
#ifndef CTM_TREE_H
#define CTM_TREE_H

#include "workload.h"
#include <fcntl.h>
#include <sched.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>

#define SOON_S	120		/* timeout in seconds, long enough for any machine */

static pid_t first;
static int modes_ready = -1;	/* with several modes, each reports readiness here */

__attribute__((unused, noreturn))
static void wrong(const char *file, int line, const char *what)
{
	int err = errno;

	fail("%s:%d: pid %d: %s (%s)", file, line, getpid(), what, strerror(err));
	if (getpid() != first)
		kill(first, SIGKILL);
	_exit(1);
}

#define SURE(cond) do {					\
	if (!(cond))					\
		wrong(__FILE__, __LINE__, #cond);	\
} while (0)

/* Wait until other processes make @cond true. */
#define SOON(cond) do {							\
	uint64_t end_ = clock_ns(CLOCK_MONOTONIC) + SOON_S * SEC;	\
	while (!(cond)) {						\
		if (clock_ns(CLOCK_MONOTONIC) > end_)			\
			wrong(__FILE__, __LINE__, "never: " #cond);	\
		pause_ms(10);						\
	}								\
} while (0)

__attribute__((unused))
static pid_t member(void)
{
	pid_t pid;

	fflush(stdout);
	pid = fork();
	SURE(pid >= 0);
	return pid;
}

/* Wait for a child and return its waitpid() status. */
__attribute__((unused))
static int status_of(pid_t pid)
{
	pid_t found;
	int status = -1;

	do
		found = waitpid(pid, &status, 0);
	while (found < 0 && errno == EINTR);
	SURE(found == pid);
	return status;
}

__attribute__((unused))
static void read_all(int fd, void *to, size_t len)
{
	ssize_t n;

	for (; len; len -= n, to = (char *)to + n) {
		n = read(fd, to, len);
		if (n < 0 && errno == EINTR)
			n = 0;
		else
			SURE(n > 0);
	}
}

/* ---- members report readiness on a pipe that is closed before any migration ---- */

static int gathering[2];

__attribute__((unused))
static void gather_begin(void)
{
	SURE(!pipe(gathering));
}

/* Called by a member when it is ready. */
__attribute__((unused))
static void gathered(void)
{
	SURE(write(gathering[1], "", 1) == 1);
	close(gathering[0]);
	close(gathering[1]);
}

__attribute__((unused))
static void gather(unsigned int n)
{
	char byte;

	while (n--)
		read_all(gathering[0], &byte, 1);
	close(gathering[0]);
	close(gathering[1]);
}

/* Report that this mode is ready. The program is ready once all modes are. */
__attribute__((unused))
static void mode_ready(void)
{
	if (modes_ready < 0) {
		work_ready();
		return;
	}
	SURE(write(modes_ready, "", 1) == 1);
	close(modes_ready);
}

/* Report readiness, then idle until it is time to verify. */
__attribute__((unused))
static void mode_idle(void)
{
	mode_ready();
	work_idle();
}

/* ---- modes ---- */

struct mode {
	const char *name;
	void (*run)(int number);
};

__attribute__((unused))
static void mode_run(const struct mode *modes, char *word)
{
	char *number = strchr(word, '=');

	if (number)
		*number++ = 0;
	while (modes->name && strcmp(modes->name, word))
		modes++;
	MUST(modes->name);
	modes->run(number ? atoi(number) : 0);
}

__attribute__((unused))
static int modes_main(const struct mode *modes, int argc, char **argv)
{
	unsigned int i, n = 0;
	pid_t pids[16];
	char *word, byte;
	int ready[2];

	work_begin(argc, argv);
	MUST(argc == 3);
	first = getpid();
	if (!strchr(argv[2], ',')) {
		mode_run(modes, argv[2]);
		return work_end();
	}
	MUST(!pipe(ready));
	for (word = strtok(argv[2], ","); word; word = strtok(NULL, ",")) {
		MUST(n < 16);
		pids[n] = member();
		if (!pids[n++]) {
			close(ready[0]);
			modes_ready = ready[1];
			mode_run(modes, word);
			_exit(0);
		}
	}
	close(ready[1]);
	for (i = 0; i < n; i++)
		read_all(ready[0], &byte, 1);
	close(ready[0]);
	work_ready();
	for (i = 0; i < n; i++)
		SURE(status_of(pids[i]) == 0);
	return work_end();
}

#endif /* CTM_TREE_H */
