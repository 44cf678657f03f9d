/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The start request, which tells continuumd what to start and how.
 */
#ifndef CONTINUUMCTL_START_REQUEST_H
#define CONTINUUMCTL_START_REQUEST_H

#include <stdbool.h>
#include <stdint.h>

struct tty;

#define ORDER_FDS_MAX	250

/* The options of the run command. */
struct wish {
	const char *to;		/* node to migrate to immediately, or NULL */
	bool pin, linger, ipc, sockets, homefs, detach, json;
	uint32_t ttl, lease_ms;	/* 0: the default */
	/* three descriptors to pass as 0, 1 and 2, or NULL to pass all inherited ones */
	const int *fds;
};

/* A start request in the form that daemon_send() needs. */
struct order {
	int fds[ORDER_FDS_MAX + 1];	/* the memfd, then the command's descriptors */
	unsigned int count;
	uint32_t log_fds;	/* bit n: redirect descriptor n to the log (detached only) */
	const char *cause;	/* after an error: the part that could not be encoded */
};

/**
 * order_make() - collect everything that the command inherits from this process
 * @order: receives the request
 * @wish: options of the run command
 * @tty: the caller's terminal, or NULL if it has none
 * @argv: the command, NULL-terminated
 *
 * Return: 0 or -errno.
 */
int order_make(struct order *order, const struct wish *wish, const struct tty *tty, char **argv);

/**
 * run_wish() - start a process and, unless it is detached, act as its deputy
 * @wish: options of the run command
 * @tty: the caller's terminal, or NULL if it has none
 * @argv: the command, NULL-terminated
 *
 * This blocks the caller's signals and closes the descriptors that it passes to the process. It is
 * defined in cmd/run.c.
 *
 * Return: the exit status of the process, or one of RUN_* if it did not start.
 */
int run_wish(const struct wish *wish, struct tty *tty, char **argv);

/**
 * run_release() - close our copies of the descriptors that were passed to the process
 * @fds: the descriptors
 * @count: number of @fds
 *
 * Standard error stays usable for our own messages. This is defined in cmd/run.c.
 */
void run_release(const int *fds, unsigned int count);

#endif /* CONTINUUMCTL_START_REQUEST_H */
