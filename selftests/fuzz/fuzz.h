/* SPDX-License-Identifier: GPL-2.0 */
/* The interface between a fuzz target and the fuzzing loop (plain.c). */
#ifndef CTM_FUZZ_H
#define CTM_FUZZ_H

#include <stdbool.h>
#include <stddef.h>
#include "../unit/random.h"
#include "../../module/core/env.h"

/* Maximum input size. As many bytes again follow the input, and fuzz_one() may poison them. */
#define FUZZ_MAX	(128u * 1024)

/* Run one input, which is aligned to 8 bytes. Returns true if it was accepted as valid. */
bool fuzz_one(const u8 *data, size_t len);

/* Optional hook, called once after the seeds are loaded. */
void fuzz_begin(void);

/*
 * Mutate an input and return its new length, at most FUZZ_MAX. A target that does not define this
 * gets a byte-level mutator.
 */
size_t fuzz_change(struct rng *r, u8 *bytes, size_t len);

/* Return a random seed input. */
const u8 *fuzz_seed(struct rng *r, size_t *len);

/* Get seed @i and its name. Returns false after the last seed. */
bool fuzz_each_seed(unsigned int i, u8 **bytes, size_t *len, const char **name);

/* Report a violated invariant and end the run. */
void fuzz_wrong(const char *format, ...) __attribute__((noreturn, format(printf, 1, 2)));

#endif /* CTM_FUZZ_H */
