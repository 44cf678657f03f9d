/* SPDX-License-Identifier: GPL-2.0 */
/*
 * BLAKE2s with SSSE3 vectors, as in Linux on x86-64.
 *
 * A fair comparison with the module needs a hash that is no slower than the kernel's.
 */
#ifndef CTM_BENCH_HASH_H
#define CTM_BENCH_HASH_H

#include <stddef.h>

#define HASH_BYTES	32

/* Compute the unkeyed BLAKE2s-256 of @data. */
void hash(unsigned char out[HASH_BYTES], const void *data, size_t length);

#endif /* CTM_BENCH_HASH_H */
