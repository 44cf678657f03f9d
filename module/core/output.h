/* SPDX-License-Identifier: GPL-2.0 */
/* A running summary of the bytes that a process has written to a pipe. */
#ifndef CTM_CORE_OUTPUT_H
#define CTM_CORE_OUTPUT_H

#include <linux/continuum.h>

#include "env.h"

/**
 * ctm_output_add() - extend a summary
 * @sum: the summary of the earlier bytes, or zeros
 * @data: the next bytes
 * @len: their number
 *
 * The result does not depend on how the bytes are split into calls. The hash is FNV-1a (Fowler,
 * Noll and Vo). It need not resist an attack, because a process can deceive only its reader.
 */
static inline void ctm_output_add(struct ctm_output *sum, const u8 *data, size_t len)
{
	u64 hash = sum->hash;
	size_t i;

	for (i = 0; i < len; i++)
		hash = (hash ^ data[i]) * 0x100000001b3ull;
	sum->hash = hash;
	sum->bytes += len;
}

#endif /* CTM_CORE_OUTPUT_H */
