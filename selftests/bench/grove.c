// SPDX-License-Identifier: GPL-2.0
/*
 * Hold memory and descriptors in one process or in many.
 *
 *   grove PROCESSES MIB FDS READY
 *
 * The first process is the parent of all others. MIB of incompressible private memory and FDS
 * descriptors (separate eventfds) are divided evenly among the processes. The file READY appears
 * when all are set up. SIGTERM to the first process ends them all. Each checks its memory, and the
 * exit status is the worst of theirs.
 */
#include <fcntl.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

static uint64_t next(uint64_t *state)
{
	*state ^= *state << 13;
	*state ^= *state >> 7;
	*state ^= *state << 17;
	return *state;
}

static void must(int good, const char *what)
{
	if (good)
		return;
	perror(what);
	exit(1);
}

/* The body of each process: set up, report on @ready, and wait for SIGTERM. */
static int stand(uint64_t seed, size_t bytes, int fds, int ready)
{
	uint64_t state = seed, *memory;
	size_t i, words = bytes / sizeof(*memory);
	sigset_t term;
	int sig;

	memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	must(memory != MAP_FAILED, "memory");
	for (i = 0; i < words; i++)
		memory[i] = next(&state);
	while (fds--)
		must(eventfd(seed, 0) >= 0, "descriptors");
	sigemptyset(&term);
	sigaddset(&term, SIGTERM);
	must(write(ready, "", 1) == 1, "pipe");
	must(!sigwait(&term, &sig), "sigwait");
	for (i = 0, state = seed; i < words; i++)
		if (memory[i] != next(&state))
			return 1;
	return 0;
}

static void announce(int ready, int processes, const char *file)
{
	char c;

	while (processes--)
		must(read(ready, &c, 1) == 1, "a process");
	must(close(open(file, O_CREAT | O_WRONLY, 0666)) == 0, file);
}

int main(int argc, char **argv)
{
	int processes = argc == 5 ? atoi(argv[1]) : 0, fds, i, status, bad = 0, ready[2];
	struct rlimit limit;
	size_t bytes;
	sigset_t term;
	pid_t *child;

	if (processes < 1) {
		fprintf(stderr, "usage: grove PROCESSES MIB FDS READY\n");
		return 2;
	}
	bytes = strtoul(argv[2], NULL, 0) * (1 << 20) / processes & ~(size_t)4095;
	fds = atoi(argv[3]) / processes;
	must(!getrlimit(RLIMIT_NOFILE, &limit), "limit");
	limit.rlim_cur = limit.rlim_max;
	must(!setrlimit(RLIMIT_NOFILE, &limit), "limit");
	sigemptyset(&term);
	sigaddset(&term, SIGTERM);
	sigprocmask(SIG_BLOCK, &term, NULL);
	must(!pipe(ready), "pipe");
	child = calloc(processes, sizeof(*child));
	for (i = 1; i < processes; i++) {
		child[i] = fork();
		must(child[i] >= 0, "fork");
		if (!child[i])
			return stand(i + 1, bytes, fds, ready[1]);
	}
	/* A helper announces readiness, so that the parent can wait just like its children. */
	if (!fork()) {
		announce(ready[0], processes, argv[4]);
		_exit(0);
	}
	bad |= stand(1, bytes, fds, ready[1]);
	for (i = 1; i < processes; i++)
		kill(child[i], SIGTERM);
	while (wait(&status) > 0)
		bad |= status != 0;
	return bad;
}
