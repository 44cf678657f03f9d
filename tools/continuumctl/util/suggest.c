// SPDX-License-Identifier: GPL-2.0
/*
 * Finds the closest match for a mistyped word.
 */
#include <stdbool.h>
#include <string.h>

#include "suggest.h"

#define WORD_MAX	32u	/* all commands, options and settings are shorter */

static size_t least(size_t a, size_t b)
{
	return a < b ? a : b;
}

/* Optimal string alignment distance. Only the last three rows of the matrix are stored. */
size_t edit_distance(const char *a, const char *b)
{
	size_t rows[3][WORD_MAX + 1];
	size_t *before = rows[0], *last = rows[1], *now = rows[2];
	size_t la = strlen(a), lb = strlen(b);

	if (la > WORD_MAX || lb > WORD_MAX)
		return la > lb ? la : lb;
	for (size_t j = 0; j <= lb; j++)
		last[j] = j;
	for (size_t i = 1; i <= la; i++) {
		size_t *oldest = before;

		now[0] = i;
		for (size_t j = 1; j <= lb; j++) {
			now[j] = least(last[j - 1] + (a[i - 1] != b[j - 1]),
				       least(last[j], now[j - 1]) + 1);
			if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
				now[j] = least(now[j], before[j - 2] + 1);
		}
		before = last;
		last = now;
		now = oldest;
	}
	return last[lb];
}

/* Allow one edit per three letters: one in words of 2 to 4 letters, two in words of 5 to 7. */
static bool is_close_enough(const char *word, const char *candidate, size_t apart)
{
	size_t longer = strlen(word) > strlen(candidate) ? strlen(word) : strlen(candidate);

	return apart <= (longer + 1) / 3;
}

void suggestion_try(struct suggestion *suggestion, const char *candidate)
{
	size_t length = strlen(suggestion->word);
	size_t apart = edit_distance(suggestion->word, candidate);

	if (length > 1 && !strncmp(suggestion->word, candidate, length))
		apart = 1;		/* the word is a prefix of the candidate */
	if (!is_close_enough(suggestion->word, candidate, apart) || (suggestion->best && apart >= suggestion->apart))
		return;
	suggestion->best = candidate;
	suggestion->apart = apart;
}
