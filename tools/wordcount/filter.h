/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Runs a shell command on a buffer and collects its output.
 */
#ifndef WORDCOUNT_FILTER_H
#define WORDCOUNT_FILTER_H

#include <stddef.h>
#include <stdint.h>

#define FILTER_PIECE	(1u << 20)	/* bytes of output per callback */
#define FILTER_ERRORS	(64u << 10)	/* the same for standard error */

/*
 * One run of a command.
 *
 * @output receives standard output in pieces of FILTER_PIECE bytes; the last may be shorter. It
 * returns 0, or -errno to kill the command. @report does the same for standard error, whose last
 * piece comes after all output.
 */
struct filter {
	const char *command;
	const void *input;
	size_t input_bytes;
	uint64_t chunk;			/* CONTINUUM_CHUNK in the command's environment */
	int (*output)(void *context, const void *data, size_t length);
	int (*report)(void *context, const void *data, size_t length);
	void *context;
};

/**
 * filter_run() - run the command with "sh -c"
 * @f: the command, its input and its callback
 *
 * Return: the exit status, 128 + N if signal N killed it, or -errno.
 */
int filter_run(struct filter *f);

#endif /* WORDCOUNT_FILTER_H */
