/* SPDX-License-Identifier: GPL-2.0 */
/*
 * "Did you mean" suggestions for mistyped commands, options and settings.
 */
#ifndef CONTINUUMCTL_SUGGEST_H
#define CONTINUUMCTL_SUGGEST_H

#include <stddef.h>

/**
 * edit_distance() - compute the edit distance between two words
 * @a: one word
 * @b: the other word
 *
 * Return: the number of insertions, deletions, substitutions and swaps of adjacent letters.
 */
size_t edit_distance(const char *a, const char *b);

/* The best match so far. Set @word to the mistyped word and zero the rest. */
struct suggestion {
	const char *word;
	const char *best;	/* NULL if no candidate is close enough */
	size_t apart;
};

/**
 * suggestion_try() - consider one more candidate; on a tie the earlier one wins
 * @suggestion: state of the search
 * @candidate: a valid word
 */
void suggestion_try(struct suggestion *suggestion, const char *candidate);

#endif /* CONTINUUMCTL_SUGGEST_H */
