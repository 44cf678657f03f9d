// SPDX-License-Identifier: GPL-2.0
/*
 * Keeps the host from caching a page that ends before the size that it knows.
 *
 * FUSE fills a short read up with zeros. It then lowers the size, but not if other attributes have
 * come meanwhile. A reader would get those zeros when a program at home empties the file. The
 * relay therefore fails such a read, and the module repeats it without the cache.
 *
 * FUSE may have dropped a smaller size, because another reply has overtaken it. So the host may
 * still have any size that it was told since the job last had the file closed. For a second after a
 * file has shrunk, all cached reads fail, and a close forgets no size.
 */
#include "server.h"

#define UNSETTLED_MS	1000

void sizes_tell(struct node *node, off_t size)
{
	if (size < node->size)
		node->unsettled_until = now_ms() + UNSETTLED_MS;
	node->size = size;
	if (size > node->largest || (!node->files && now_ms() >= node->unsettled_until))
		node->largest = size;
}

void sizes_grow(struct node *node, off_t end)
{
	if (end > node->largest)
		node->largest = end;
}

void sizes_empty(struct node *node)
{
	node->size = node->largest = 0;
}

bool sizes_are_unsettled(const struct node *node, off_t offset, size_t wanted, size_t got)
{
	return (got < wanted && offset + (off_t)got < node->largest) ||
	       now_ms() < node->unsettled_until;
}
