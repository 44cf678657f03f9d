// SPDX-License-Identifier: GPL-2.0
/* Fuzz target that reads its input as one frame of the handoff channel. */
#include <stdlib.h>
#include "fuzz.h"
#include "../../module/core/handoff.h"

bool fuzz_one(const u8 *data, size_t len)
{
	const char *why = NULL;
	void *copy = malloc(len ? len : 1);
	int err;

	memcpy(copy, data, len);
	err = ctm_ho_frame_check(copy, len, &why);
	if (err && !why)
		abort();
	free(copy);
	return !err;
}
