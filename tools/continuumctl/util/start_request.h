/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The start request, which tells continuumd what to start and how.
 */
#ifndef CONTINUUMCTL_START_REQUEST_H
#define CONTINUUMCTL_START_REQUEST_H

#include <stdbool.h>
#include <stdint.h>

struct deputy;
struct tty;

#define START_FDS_MAX	250

/* The options of the run command. */
struct run_options {
	const char *to;		/* node on which the command starts, or NULL */
	bool queue;		/* wait for a free CPU first */
	bool pin, linger, host_fs, detach, json;
	bool needs_disk;	/* it may use its home's own disk, although it has not yet */
	bool dies_alike;	/* as in struct deputy */
	uint32_t ttl, lease_ms;	/* 0: the default */
	uint32_t protect_ms;	/* 0: it is not protected */
	const char *cpu;	/* the argument of --cpu, or NULL */
	unsigned int cpu_level;	/* the baseline: N of x86-64-vN, or 0 */
	/* three descriptors to pass as 0, 1 and 2, or NULL to pass all inherited ones */
	const int *fds;
	/* unless NULL, called when a foreground process has started, before deputy_run() */
	void (*started)(struct deputy *deputy);
};

/* A start request in the form that daemon_send() needs. */
struct start_request {
	int fds[START_FDS_MAX + 1];	/* the memfd, then the command's descriptors */
	unsigned int count;
	uint32_t log_fds;	/* bit n: redirect descriptor n to the log (detached only) */
	const char *cause;	/* after an error: the part that could not be encoded */
};

/**
 * start_request_build() - collect everything that the command inherits from this process
 * @req: receives the request
 * @opts: options of the run command
 * @tty: the caller's terminal, or NULL if it has none
 * @argv: the command, NULL-terminated
 *
 * Return: 0 or -errno.
 */
int start_request_build(struct start_request *req, const struct run_options *opts,
			const struct tty *tty, char **argv);

/**
 * run_process() - start a process and, unless it is detached, act as its deputy
 * @opts: options of the run command
 * @tty: the caller's terminal, or NULL if it has none
 * @argv: the command, NULL-terminated
 *
 * This blocks the caller's signals and closes the descriptors that it passes to the process. It is
 * defined in cmd/run.c.
 *
 * Return: the exit status of the process, or one of RUN_* if it did not start.
 */
int run_process(const struct run_options *opts, struct tty *tty, char **argv);

/**
 * run_release() - close our copies of the descriptors that were passed to the process
 * @fds: the descriptors
 * @count: number of @fds
 *
 * Standard error stays usable for our own messages. This is defined in cmd/run.c.
 */
void run_release(const int *fds, unsigned int count);

#endif /* CONTINUUMCTL_START_REQUEST_H */
