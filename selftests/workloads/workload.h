/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The protocol and helpers of the workloads, the programs that the tests migrate.
 *
 *   PROGRAM STOP [ARGUMENT...]
 *
 * A workload sets up its state, prints "ready" and works while it is migrated. Once the file STOP
 * exists, it verifies its state. It prints "PASS" and exits with 0, or prints "FAIL" with the
 * reason and exits with 1. It behaves the same without Continuum. It gives up if STOP does not
 * appear within ten minutes, or within $WORK_SECONDS.
 */
#ifndef CTM_WORKLOAD_H
#define CTM_WORKLOAD_H

#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <errno.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define MS	1000000ull
#define SEC	1000000000ull

static const char *work_stop;
static uint64_t work_until;
static unsigned int work_failures;

__attribute__((unused))
static uint64_t clock_ns(clockid_t clock)
{
	struct timespec t;

	clock_gettime(clock, &t);
	return t.tv_sec * SEC + t.tv_nsec;
}

/* Sleep for the full time, even if signals arrive. */
__attribute__((unused))
static void pause_ms(unsigned int ms)
{
	struct timespec t = { ms / 1000, ms % 1000 * 1000000 };

	while (nanosleep(&t, &t) && errno == EINTR)
		;
}

__attribute__((format(printf, 1, 2), unused))
static void fail(const char *fmt, ...)
{
	va_list ap;

	if (__atomic_add_fetch(&work_failures, 1, __ATOMIC_RELAXED) > 20)
		return;
	va_start(ap, fmt);
	flockfile(stdout);
	printf("FAIL ");
	vprintf(fmt, ap);
	printf("\n");
	fflush(stdout);
	funlockfile(stdout);
	va_end(ap);
}

#define VERIFY(cond) ((cond) ? 1 : (fail("%s:%d: %s", __FILE__, __LINE__, #cond), 0))

/* For setup steps: exit on failure, because the test cannot run. */
#define MUST(cond) do {								\
	if (!(cond)) {								\
		fail("%s:%d: %s: %s", __FILE__, __LINE__, #cond, strerror(errno)); \
		exit(1);							\
	}									\
} while (0)

__attribute__((unused))
static void work_begin(int argc, char **argv)
{
	if (argc < 2) {
		fprintf(stderr, "usage: %s STOP [ARGUMENT...]\n", argv[0]);
		exit(2);
	}
	work_stop = argv[1];
	work_until = clock_ns(CLOCK_MONOTONIC) + atoi(getenv("WORK_SECONDS") ?: "600") * SEC;
}

__attribute__((unused))
static void work_ready(void)
{
	printf("ready\n");
	fflush(stdout);
}

/* Return true until STOP exists. This makes a system call, so keep it out of inner loops. */
__attribute__((unused))
static bool working(void)
{
	if (clock_ns(CLOCK_MONOTONIC) > work_until) {
		fail("nobody said stop");
		return false;
	}
	return access(work_stop, F_OK) != 0;
}

/* Idle until STOP exists. Each check of a shared file takes 1-2 ms on an emulated node. */
__attribute__((unused))
static void work_idle(void)
{
	while (working())
		pause_ms(100);
}

__attribute__((unused))
static int work_end(void)
{
	if (!work_failures)
		printf("PASS\n");
	fflush(stdout);
	return work_failures != 0;
}

#endif /* CTM_WORKLOAD_H */
