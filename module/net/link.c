// SPDX-License-Identifier: GPL-2.0
/*
 * The thread of a link, a connection between a process's host and its home that is reopened when
 * it breaks. Remote files and the terminal relay each use one.
 */
#include <linux/err.h>
#include <linux/kthread.h>
#include <linux/minmax.h>
#include <linux/module.h>
#include <linux/sched.h>

#include "compat/compat.h"
#include "net/link.h"

#define START_TRIES	20

static int run_link(void *arg)
{
	struct ctm_link *link = arg;
	const struct ctm_link_ops *ops = link->ops;
	unsigned int delay_ms = ops->retry_ms;
	struct ctm_conn *conn;
	u32 node;

	while (ops->get_target(link, &node)) {
		conn = ctm_conn_open(node, ops->channel, ops->connect_ms, NULL);
		if (IS_ERR(conn))
			delay_ms = min(2 * delay_ms, ops->retry_max_ms);
		else if (ops->session(link, conn, node))
			delay_ms = ops->retry_ms;
		ctm_conn_close(conn);
		ops->pause(link, node, delay_ms);
	}
	ops->finish(link);
	module_put_and_kthread_exit(0);
}

int ctm_link_thread_start(struct ctm_link *link, const char *name, u32 id)
{
	unsigned int tries = START_TRIES;
	struct task_struct *task;

	__module_get(THIS_MODULE);
	do
		task = kthread_run(run_link, link, "%s/%x", name, id);
	while (task == ERR_PTR(-ENOMEM) && --tries && !schedule_timeout_killable(HZ / 10));
	if (IS_ERR(task))
		module_put(THIS_MODULE);
	return PTR_ERR_OR_ZERO(task);
}
