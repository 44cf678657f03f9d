/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The daemon's validated copy of a struct keeper_start.
 *
 * A client's request is untrusted input.  The daemon copies it into a memfd of its own, and
 * replaces the claimed credentials and limits with the client's real ones.
 */
#ifndef CONTINUUMD_START_REQUEST_H
#define CONTINUUMD_START_REQUEST_H

#include "client.h"

/* Release with start_request_free(). */
struct order {
	struct keeper_start *start;
	size_t length;
};

/* Read and validate @memfd, which must be sealed.  @fds descriptors came with it. */
int order_read(int memfd, unsigned int fds, struct order *order);

/* Validate all lengths and values.  Returns 0, -EINVAL or -E2BIG. */
int order_check(const struct keeper_start *start, size_t length);

/* Set the client's credentials, and cap the limits and priority at the client's own. */
void order_set_owner(struct order *order, const struct client *client);

/* Write the request to a new sealed memfd.  Returns the descriptor or -errno. */
int order_memfd(const struct order *order);

void order_free(struct order *order);

#endif /* CONTINUUMD_START_REQUEST_H */
