// SPDX-License-Identifier: GPL-2.0
/*
 * The descriptors of a newly forked child.
 */
#include <unistd.h>

#include "descriptors.h"

void close_all_but(const int *keep, unsigned int count)
{
	unsigned int from = STDERR_FILENO + 1;

	for (;;) {
		unsigned int next = ~0u;

		for (unsigned int i = 0; i < count; i++)
			if ((unsigned int)keep[i] >= from && (unsigned int)keep[i] < next)
				next = (unsigned int)keep[i];
		if (next > from)
			close_range(from, next - 1, 0);
		if (next == ~0u)
			return;
		from = next + 1;
	}
}
