/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Command lines in which options may follow operands, as with GNU tools.
 *
 * getopt_long(3) can reorder arguments itself, but it takes the "-1" in "set GPID ttl -1" for an
 * option. Here a negative number after the first operand is another operand.
 */
#ifndef CONTINUUMCTL_ARGUMENTS_H
#define CONTINUUMCTL_ARGUMENTS_H

#include <getopt.h>

/**
 * struct arguments - state of the scan of one command line; starts out zeroed
 * @operands: number of operands that were moved to the end of argv so far
 * @word: the argument that contains the latest option, for error messages
 */
struct arguments {
	int operands;
	const char *word;
};

/**
 * arguments_next() - find the next option, skipping operands
 * @scan: state of the scan
 * @argc: number of arguments
 * @argv: the arguments; they are reordered
 * @shorts: short options as for getopt(3); with a leading "+", the first operand ends the options
 * @longs: long options as for getopt_long(3)
 *
 * "--" ends the options. Nothing is printed.
 *
 * Return: the option, '?' if it is unknown, ':' if its value is missing, or -1 at the end. The
 * operands are then in @argv from optind on, in their original order.
 */
int arguments_next(struct arguments *scan, int argc, char **argv, const char *shorts,
		   const struct option *longs);

#endif /* CONTINUUMCTL_ARGUMENTS_H */
