/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A reconnecting link: a kernel thread that connects to a node, runs a session on the connection,
 * and connects again after a delay.
 *
 * The owner of the link keeps what has to survive a connection, and sends it again in the next
 * session. It also tracks whether a thread is running, under its own lock.
 */
#ifndef CTM_NET_LINK_H
#define CTM_NET_LINK_H

#include "net/transport.h"

/**
 * struct ctm_link - a reconnecting link, embedded in its owner
 * @ops: set before the first ctm_link_thread_start(), then constant
 */
struct ctm_link {
	const struct ctm_link_ops *ops;
};

/**
 * struct ctm_link_ops - the parameters of a link, and the callbacks that its thread runs
 * @channel: the channel to connect to
 * @connect_ms: the timeout of each attempt to connect
 * @retry_ms: the delay after a session
 * @retry_max_ms: each failed attempt to connect doubles the delay, up to this limit
 * @get_target: waits until a connection is needed, and sets the node to connect to. Returns false
 *	to end the thread.
 * @session: uses a connection until it fails or is no longer needed; the thread then closes it.
 *	Returns false if it rejected the connection, which leaves the delay as it was.
 * @pause: called after each attempt, with no connection open. Sleeps for at most the given delay.
 * @finish: the last call of the thread; drops the thread's reference to the owner
 */
struct ctm_link_ops {
	enum ctm_channel channel;
	unsigned int connect_ms;
	unsigned int retry_ms;
	unsigned int retry_max_ms;
	bool (*get_target)(struct ctm_link *link, u32 *node);
	bool (*session)(struct ctm_link *link, struct ctm_conn *conn, u32 node);
	void (*pause)(struct ctm_link *link, u32 node, unsigned int delay_ms);
	void (*finish)(struct ctm_link *link);
};

/**
 * ctm_link_thread_start() - start the thread of a link
 * @link: the link; the caller has taken a reference to its owner for the thread
 * @name: the first part of the thread's name
 * @id: the second part, printed in hexadecimal
 *
 * The thread holds a reference to the module. A new thread may be started as soon as get_target()
 * has told the previous one to end.
 *
 * Context: process, may sleep.
 * Return: 0, or a negative errno; then no callback is called, and the reference is the caller's.
 */
int ctm_link_thread_start(struct ctm_link *link, const char *name, u32 id);

#endif /* CTM_NET_LINK_H */
