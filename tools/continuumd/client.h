/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A connected client: its credentials and its request.
 */
#ifndef CONTINUUMD_CLIENT_H
#define CONTINUUMD_CLIENT_H

#include <stdbool.h>
#include <sys/socket.h>
#include <sys/types.h>

#include "common/daemon_proto.h"
#include "common/keeper_proto.h"
#include "loop.h"

#define CLIENT_KEEP_FDS	2
#define CLIENT_FDS_MAX	253	/* SCM_MAX_FD of the kernel */

/* Freed after the reply, or when the client hangs up.  A hangup calls @gone first. */
struct client {
	struct source source;
	struct timer timer;		/* timeout for the request */
	struct daemon_request head;	/* its request; version is 0 until it arrives */
	struct ctm_origin origin;	/* START, DEPUTY: its restrictions, from confine_read() */
	bool delegated;			/* a helper has been given the socket */
	bool in_helper;			/* this is a helper's copy */
	struct ucred peer;		/* credentials at connect time */
	unsigned int group_count;
	gid_t groups[KEEPER_GROUPS_MAX];
	void (*gone)(void *waiting);	/* set while the request is being processed */
	void *waiting;
};

/* The descriptors of a request, all close-on-exec.  Only a helper has them. */
struct request {
	unsigned int count;
	int fds[CLIENT_FDS_MAX];
};

/**
 * client_delegate() - have a helper process work on the descriptors of a request
 * @client: stays connected until it hangs up or the daemon answers it
 * @keep: descriptors of the daemon that the helper needs, or -1
 * @work: runs in the helper, and may answer the client
 *
 * Return: 0 or -errno.
 */
int client_delegate(struct client *client, const int keep[CLIENT_KEEP_FDS],
		    void (*work)(struct client *client, struct request *request));

/**
 * client_in_group() - check a client's groups
 * @client: the client
 * @gid: the group
 *
 * Return: true if the client was a member when it connected.
 */
bool client_in_group(const struct client *client, gid_t gid);

/* Send @reply, with @fd unless it is -1, and close the connection.  Returns 0 or -errno. */
int client_answer(struct client *client, const struct daemon_reply *reply, int fd);

/* Reply with a positive errno and a message. */
void client_refuse(struct client *client, int error, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

/* Listen on @path, and call @request for each request.  Returns 0 or -errno. */
int clients_listen(const char *path, void (*request)(struct client *client));

#endif /* CONTINUUMD_CLIENT_H */
