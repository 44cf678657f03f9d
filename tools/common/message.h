/* SPDX-License-Identifier: GPL-2.0 */
/* Messages with descriptors on unix sockets. */
#ifndef COMMON_MESSAGE_H
#define COMMON_MESSAGE_H

#include <stddef.h>

/**
 * message_send() - send one datagram, without SIGPIPE
 * @socket: the socket
 * @data: the message
 * @size: its size
 * @fds: descriptors to pass with it
 * @count: their number; may be 0
 * @flags: 0 or MSG_DONTWAIT
 *
 * Return: 0, -EMFILE if one message cannot carry that many descriptors, or another -errno.
 */
int message_send(int socket, const void *data, size_t size, const int *fds, unsigned int count,
		 int flags);

#endif /* COMMON_MESSAGE_H */
