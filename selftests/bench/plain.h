/* SPDX-License-Identifier: GPL-2.0 */
/* The reference word counters of plain.c. */
#ifndef BENCH_PLAIN_H
#define BENCH_PLAIN_H

#include <stddef.h>
#include <stdint.h>

/* Count by any rule of words.h, given its class table. */
uint64_t plain_state(const uint8_t *data, size_t length, const uint8_t *classes);
/* Count by the rule WORDS_POSIX only. */
uint64_t plain_borders(const uint8_t *data, size_t length);

#endif /* BENCH_PLAIN_H */
