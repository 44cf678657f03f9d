// SPDX-License-Identifier: GPL-2.0
/*
 * Notices the victims of the OOM killer among the guests; see oom.h.
 */
#include <linux/oom.h>

#include "base/probe.h"
#include "lifecycle/oom.h"
#include "process/format.h"
#include "process/registry.h"

/*
 * The task still has its descriptors at this tracepoint, so no other member knows of its end. The
 * OOM killer also marks a task that is exiting by itself.
 */
static void on_exit(void *data, struct task_struct *task)
{
	struct ctm_process *p;

	if (!tsk_is_oom_victim(task) || task->signal->group_exit_code != SIGKILL)
		return;
	rcu_read_lock();
	p = ctm_process_under(task);
	if (p && !ctm_process_is_home(p)) {
		pr_warn_ratelimited("continuum: process %s: this node has killed a member for lack of memory\n",
				    ctm_gpid_string(p->gpid));
		WRITE_ONCE(p->host_stops, true);
		ctm_process_harmed(p);
	}
	rcu_read_unlock();
}

static struct ctm_probe probe = { .name = "sched_process_exit", .function = on_exit };

int ctm_oom_init(void)
{
	return ctm_probe_register(&probe);
}

void ctm_oom_exit(void)
{
	ctm_probe_unregister(&probe);
}
