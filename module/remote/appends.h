/* SPDX-License-Identifier: GPL-2.0 */
/* The journal of what a process has appended to files since its checkpoints. */
#ifndef CTM_APPENDS_H
#define CTM_APPENDS_H

#include "net/transport.h"
#include "process/registry.h"

/**
 * struct ctm_appender - a file server that appends for a process; zero it before use
 * @link: entry in the list of all of them
 * @p: the process
 * @tgid: the server, referenced
 * @thread: if it is set, only this thread of the server counts
 * @fsuid: with @thread: that of the member for which it writes
 * @errors: the server's standard error, only for comparison
 */
struct ctm_appender {
	struct list_head link;
	struct ctm_process *p;
	struct pid *tgid;
	const struct task_struct *thread;
	u32 fsuid;
	const struct dentry *errors;
};

/**
 * ctm_appends_mark() - put a mark into the journal, and keep the journal from now on
 * @p: a frozen process
 *
 * Context: Waits for its home, with a deadline.
 * Return: The mark, or 0 if the journal cannot be kept.
 */
u64 ctm_appends_mark(struct ctm_process *p);
/**
 * ctm_appends_watch() - begin to look at the appends on this node
 *
 * Call it before a process with CTM_ADOPT_SAVED runs here.
 *
 * Context: May sleep.
 * Return: 0 or -errno.
 */
int ctm_appends_watch(void);
/**
 * ctm_appender_begin() - count the appends of the current thread group as those of a process
 * @a: the registration. If it is in use, nothing happens.
 * @p: the process, which the caller keeps until ctm_appender_end()
 *
 * Context: May sleep.
 */
void ctm_appender_begin(struct ctm_appender *a, struct ctm_process *p);
void ctm_appender_end(struct ctm_appender *a);

int ctm_appends_ioctl(struct ctm_appends *arg);
int ctm_appends_init(void);
void ctm_appends_exit(void);

extern const struct ctm_rpc_handler ctm_appends_rpcs[];

#endif /* CTM_APPENDS_H */
