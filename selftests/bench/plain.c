// SPDX-License-Identifier: GPL-2.0
/*
 * Straightforward word counting in C, left to the compiler to optimize.
 *
 * This file is built with -O3 -march=native. It has two versions, because compilers differ in which
 * they optimize better. The word counter must match the faster one.
 */
#include <stddef.h>
#include <stdint.h>

#include "plain.h"

/* A state machine with a class table and one state: inside a word or not. */
uint64_t plain_state(const uint8_t *data, size_t length, const uint8_t *classes)
{
	uint64_t words = 0;
	uint8_t in = 0;

	for (size_t i = 0; i < length; i++) {
		uint8_t class = classes[data[i]];

		if (class == 2)
			continue;
		words += class & !in;
		in = class;
	}
	return words;
}

static inline int is_space(uint8_t c)
{
	return c == ' ' || (uint8_t)(c - 9) < 5;
}

/* Count spaces that are followed by a non-space. This has no state, so it can be vectorized. */
uint64_t plain_borders(const uint8_t *data, size_t length)
{
	uint64_t words = length && !is_space(data[0]);

	for (size_t i = 1; i < length; i++)
		words += is_space(data[i - 1]) & !is_space(data[i]);
	return words;
}
