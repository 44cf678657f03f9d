/* SPDX-License-Identifier: GPL-2.0 */
/*
 * tree.h - what programs of several processes have in common
 *
 *   PROGRAM STOP MODE[=NUMBER],...
 *
 * The first process makes the others, which work and verify by themselves, and waits
 * for them. Of several modes each is a child of the first process, with its own
 * members. What anybody finds wrong is told and ends the first process, not with 0.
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

#define SOON_S	120		/* what has to happen does within that, on any computer */

static pid_t first;
static int modes_ready = -1;	/* one of several modes says so here */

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

/* It becomes true while others work. */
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

/* Waits for a child. Return: as waitpid's status */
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

/* ---- members that are ready: of a pipe that is closed before anything moves ---- */

static int gathering[2];

__attribute__((unused))
static void gather_begin(void)
{
	SURE(!pipe(gathering));
}

/* In the member. */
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

/* The mode is ready, and with the others the program. */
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

/* It is ready, and does nothing until it is to verify. */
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
