/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Requests to continuumd.
 */
#ifndef CONTINUUMCTL_DAEMON_H
#define CONTINUUMCTL_DAEMON_H

#include "common/daemon_proto.h"

#define DAEMON_RESTART_S	60	/* how long a client waits for continuumd to come back */

/**
 * daemon_connect() - connect to continuumd
 *
 * Return: a socket, -ENOENT or -ECONNREFUSED if continuumd is not running, or another -errno.
 */
int daemon_connect(void);

/**
 * daemon_send() - send a request with descriptors
 * @socket: from daemon_connect()
 * @request: the request
 * @fds: descriptors to pass
 * @count: number of @fds
 *
 * Return: 0 or -errno.
 */
int daemon_send(int socket, const struct daemon_request *request, const int *fds, unsigned int count);

/**
 * daemon_receive() - receive a reply
 * @socket: from daemon_connect()
 * @reply: receives the reply
 * @fd: receives the descriptor passed with the reply, or -1
 *
 * Return: 0 or -errno.
 */
int daemon_receive(int socket, struct daemon_reply *reply, int *fd);

/**
 * daemon_ask_with() - connect, send a request, receive the reply and disconnect
 * @request: the request
 * @fds: descriptors to pass
 * @count: number of @fds
 * @reply: receives the reply
 * @fd: receives the descriptor passed with the reply, or -1
 *
 * Return: 0 or -errno.
 */
int daemon_ask_with(const struct daemon_request *request, const int *fds, unsigned int count,
		    struct daemon_reply *reply, int *fd);

/**
 * daemon_ask() - like daemon_ask_with(), for a request without descriptors
 * @type: request type
 * @reply: receives the reply
 *
 * Return: 0 or -errno.
 */
int daemon_ask(__u32 type, struct daemon_reply *reply);

#endif /* CONTINUUMCTL_DAEMON_H */
