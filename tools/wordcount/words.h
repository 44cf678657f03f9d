/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Counts words like "wc -w" in the C locale.
 *
 * Each byte is a space, a word character, or neutral. A neutral byte neither starts nor ends a
 * word. The classification depends on the version of wc; see enum words_rule.
 *
 * words_join() combines spans that were counted separately. A word that crosses their boundary
 * counts once, even if only neutral bytes surround the boundary.
 */
#ifndef WORDCOUNT_WORDS_H
#define WORDCOUNT_WORDS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/*
 * The variants of wc. In all of them, \t \n \v \f \r and the blank are spaces.
 *
 * WORDS_OLD: coreutils before 9.5 (Debian 12); 0x21 to 0x7e form words, the rest is neutral
 * WORDS_POSIX: every other byte forms words; POSIXLY_CORRECT and other implementations
 * WORDS_NEW: coreutils 9.5 and later (Debian 13); like POSIX, but 0xa0 is also a space
 *
 * Each value is one less than the count that this wc prints for WORDS_PROBE.
 */
enum words_rule {
	WORDS_OLD	= 0,
	WORDS_POSIX	= 1,
	WORDS_NEW	= 2,
};
#define WORDS_RULES	3
#define WORDS_PROBE	"\1 a\240b\n"

enum words_class {
	WORDS_SPACE	= 0,
	WORDS_WORD	= 1,
	WORDS_NEUTRAL	= 2,
};

/**
 * words_classes() - get the byte classes of a rule
 * @rule: the variant of wc
 *
 * Return: a table of 256 &enum words_class values.
 */
const uint8_t *words_classes(enum words_rule rule);

/*
 * The count of a range of bytes.
 *
 * @words: words that start in the range, assuming that a space precedes it
 * @bytes: length of the range
 * @head, @tail: class of the first and last non-neutral byte, or WORDS_NEUTRAL if there is none
 */
struct words_span {
	uint64_t words;
	uint64_t bytes;
	uint8_t head, tail;
};
#define WORDS_NOTHING	((struct words_span){ .head = WORDS_NEUTRAL, .tail = WORDS_NEUTRAL })

/**
 * words_join() - combine two adjacent spans
 * @a: the first span
 * @b: the span that follows it
 *
 * Return: the span that covers both.
 */
struct words_span words_join(struct words_span a, struct words_span b);

/* The implementations of the counting loop. */
enum words_method {
	WORDS_C,
	WORDS_SCASB,
	WORDS_AVX2,
};

/**
 * words_best() - choose the fastest method that this CPU and kernel support
 *
 * Call it on the node that does the counting.
 *
 * Return: the method.
 */
enum words_method words_best(void);

/**
 * words_count() - count the words in a buffer
 * @method: the implementation
 * @rule: the variant of wc
 * @data: the bytes, with any alignment
 * @length: number of bytes
 *
 * Return: the span.
 */
struct words_span words_count(enum words_method method, enum words_rule rule, const uint8_t *data,
			      size_t length);

/*
 * The counting loops. Each returns the number of words that start in @data. *@in_word (0 or 1)
 * tells whether a word is in progress, before @data on entry and after it on return.
 */
uint64_t words_c(const uint8_t *data, size_t length, uint32_t *in_word, const uint8_t *classes);
uint64_t words_scasb(const uint8_t *data, size_t length, uint32_t *in_word, const uint8_t *classes);
uint64_t words_avx2_old(const uint8_t *data, size_t length, uint32_t *in_word);
uint64_t words_avx2_posix(const uint8_t *data, size_t length, uint32_t *in_word);
uint64_t words_avx2_new(const uint8_t *data, size_t length, uint32_t *in_word);

#endif /* WORDCOUNT_WORDS_H */
