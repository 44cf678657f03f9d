/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Private structures of fs/eventpoll.c; see CTM_LAYOUTS_KNOWN.
 */
#ifndef CTM_COMPAT_EVENTPOLL_H
#define CTM_COMPAT_EVENTPOLL_H

#include <linux/eventpoll.h>
#include <linux/mutex.h>
#include <linux/wait.h>

/* The start of the kernel's private struct eventpoll. */
struct eventpoll_start {
	struct mutex mtx;
	wait_queue_head_t wq, poll_wait;
	struct list_head rdllist;
};

/* The end of the kernel's private struct epitem. Its users check the layout by @file. */
struct epitem_end {
	struct list_head rdllink;
	void *next;
	struct file *file;
	int fd;
	void *pwqlist;
	void *ep;
	struct hlist_node fllink;
	void *ws;
	struct epoll_event event;
};

#endif /* CTM_COMPAT_EVENTPOLL_H */
