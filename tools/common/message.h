/* SPDX-License-Identifier: GPL-2.0 */
/* Messages with descriptors on unix sockets. */
#ifndef COMMON_MESSAGE_H
#define COMMON_MESSAGE_H

#include <sys/types.h>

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

/**
 * message_receive() - receive one datagram, also after a signal
 * @socket: the socket. It must not have SO_PASSCRED.
 * @data: receives the message
 * @size: the room for it
 * @fds: receives its descriptors, which are closed on exec, and -1 for the rest
 * @count: the room for those; may be 0. The kernel discards any others.
 * @flags: as for recv(2)
 *
 * Return: The size of the message, or -errno.
 */
ssize_t message_receive(int socket, void *data, size_t size, int *fds, unsigned int count, int flags);

#endif /* COMMON_MESSAGE_H */
