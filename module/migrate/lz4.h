/* SPDX-License-Identifier: GPL-2.0 */
/*
 * LZ4 for early pages. One thread at a time may use a context.
 */
#ifndef CTM_MIGRATE_LZ4_H
#define CTM_MIGRATE_LZ4_H

#include "core/handoff.h"

/**
 * struct ctm_lz4 - a context
 * @tfm: the algorithm
 * @req: its request
 * @plain: a buffer of CTM_LANE_BLOCK bytes
 * @packed: another
 */
struct ctm_lz4 {
	struct crypto_acomp *tfm;
	struct acomp_req *req;
	void *plain, *packed;
};

/**
 * ctm_lz4_new() - allocate a context; this may load a module
 *
 * Return: the context, or NULL if the kernel lacks LZ4 or memory.
 */
struct ctm_lz4 *ctm_lz4_new(void);
void ctm_lz4_free(struct ctm_lz4 *z);		/* accepts NULL */

/**
 * ctm_lz4_pack() - compress z->plain into z->packed
 * @z: the context
 * @len: bytes in z->plain
 *
 * Return: the compressed size, or 0 if that would not save an eighth.
 */
u32 ctm_lz4_pack(struct ctm_lz4 *z, u32 len);

/**
 * ctm_lz4_unpack() - decompress z->packed, which is untrusted, into z->plain
 * @z: the context
 * @packed: bytes in z->packed
 * @len: bytes that they must give
 *
 * Return: 0 or -EBADMSG.
 */
int ctm_lz4_unpack(struct ctm_lz4 *z, u32 packed, u32 len);

#endif /* CTM_MIGRATE_LZ4_H */
