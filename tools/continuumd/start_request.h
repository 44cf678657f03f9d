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
struct start_request {
	struct keeper_start *start;
	size_t length;
};

/* Read and validate @memfd, which must be sealed.  @fds descriptors came with it. */
int start_request_read(int memfd, unsigned int fds, struct start_request *req);

/* Validate all lengths and values.  Returns 0, -EINVAL or -E2BIG. */
int start_request_check(const struct keeper_start *start, size_t length);

/* Set the client's credentials, and cap the limits and priority at the client's own. */
void start_request_set_owner(struct start_request *req, const struct client *client);

/* Write the request to a new sealed memfd.  Returns the descriptor or -errno. */
int start_request_memfd(const struct start_request *req);

void start_request_free(struct start_request *req);

#endif /* CONTINUUMD_START_REQUEST_H */
