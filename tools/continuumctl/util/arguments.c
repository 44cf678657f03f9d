// SPDX-License-Identifier: GPL-2.0
/*
 * Parses command lines in which options may follow operands.
 */
#include <ctype.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#include "arguments.h"

static bool is_operand(const struct arguments *scan, const char *word)
{
	return word[0] != '-' || !word[1] || (scan->operands && isdigit((unsigned char)word[1]));
}

/* Move argv[optind] behind all other arguments. */
static void move_to_end(int argc, char **argv)
{
	char *word = argv[optind];

	memmove(argv + optind, argv + optind + 1, (size_t)(argc - optind - 1) * sizeof(*argv));
	argv[argc - 1] = word;
}

int arguments_next(struct arguments *scan, int argc, char **argv, const char *shorts,
		   const struct option *longs)
{
	bool in_order = shorts[0] == '+';
	char text[32];
	int option;

	while (!in_order && optind < argc - scan->operands && is_operand(scan, argv[optind])) {
		move_to_end(argc, argv);
		scan->operands++;
	}
	scan->word = optind < argc - scan->operands ? argv[optind] : "";
	snprintf(text, sizeof(text), "+:%s", shorts + in_order);
	/* Hide the moved operands, so that a last option cannot take one as its value. */
	option = getopt_long(argc - scan->operands, argv, text, longs, NULL);
	/* What follows "--" belongs behind the operands that came before it. */
	while (option < 0 && scan->operands && optind < argc - scan->operands) {
		move_to_end(argc, argv);
		scan->operands++;
	}
	return option;
}
