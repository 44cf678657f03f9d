/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Arithmetic on sizes and times.
 */
#ifndef COMMON_ARITH_H
#define COMMON_ARITH_H

#include <stdint.h>

/* Return what is left of @all after @used, which may exceed it. */
static inline uint64_t rest_of(uint64_t all, uint64_t used)
{
	return all > used ? all - used : 0;
}

#endif /* COMMON_ARITH_H */
