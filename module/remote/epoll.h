/* SPDX-License-Identifier: GPL-2.0 */
/*
 * epoll_wait(2) on remote files.
 */
#ifndef CTM_REMOTE_EPOLL_H
#define CTM_REMOTE_EPOLL_H

#include <linux/types.h>

/* Is the current task in a guest that has had an inotify of its home? Does not sleep. */
bool ctm_polls_changes(void);

int ctm_epoll_wait_init(void);
void ctm_epoll_wait_exit(void);

#endif /* CTM_REMOTE_EPOLL_H */
