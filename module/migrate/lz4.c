// SPDX-License-Identifier: GPL-2.0
/*
 * LZ4 for early pages.
 *
 * Many kernels have the compressor as a module. A direct call would keep continuum.ko from loading
 * without it, so this uses the crypto API, which loads it on demand.
 */
#include <crypto/acompress.h>
#include <linux/scatterlist.h>
#include <linux/slab.h>

#include "migrate/lz4.h"

void ctm_lz4_free(struct ctm_lz4 *z)
{
	if (!z)
		return;
	if (z->req)
		acomp_request_free(z->req);
	if (!IS_ERR(z->tfm))
		crypto_free_acomp(z->tfm);
	kfree(z->plain);
	kfree(z->packed);
	kfree(z);
}

struct ctm_lz4 *ctm_lz4_new(void)
{
	struct ctm_lz4 *z = kzalloc(sizeof(*z), GFP_KERNEL);

	if (!z)
		return NULL;
	z->tfm = crypto_alloc_acomp("lz4", 0, CRYPTO_ALG_ASYNC);
	z->req = IS_ERR(z->tfm) ? NULL : acomp_request_alloc(z->tfm);
	z->plain = kmalloc(CTM_LANE_BLOCK, GFP_KERNEL | __GFP_NOWARN);
	z->packed = kmalloc(CTM_LANE_BLOCK, GFP_KERNEL | __GFP_NOWARN);
	if (z->req && z->plain && z->packed)
		return z;
	ctm_lz4_free(z);
	return NULL;
}

/* Return the size of the output, or 0. */
static u32 convert(struct ctm_lz4 *z, bool pack, u32 len, u32 room)
{
	struct scatterlist from, to;

	sg_init_one(&from, pack ? z->plain : z->packed, len);
	sg_init_one(&to, pack ? z->packed : z->plain, room);
	acomp_request_set_params(z->req, &from, &to, len, room);
	if (pack ? crypto_acomp_compress(z->req) : crypto_acomp_decompress(z->req))
		return 0;
	return z->req->dlen <= room ? z->req->dlen : 0;
}

u32 ctm_lz4_pack(struct ctm_lz4 *z, u32 len)
{
	return convert(z, true, len, len - len / 8);
}

int ctm_lz4_unpack(struct ctm_lz4 *z, u32 packed, u32 len)
{
	return convert(z, false, packed, len) == len ? 0 : -EBADMSG;
}
