// SPDX-License-Identifier: GPL-2.0
/*
 * Notices the victims of the OOM killer among the guests; see oom.h.
 */
#include <linux/kfifo.h>
#include <linux/oom.h>

#include "base/probe.h"
#include "lifecycle/oom.h"
#include "process/format.h"
#include "process/registry.h"

#define KILLED	"this node has killed a member for lack of memory"

/* The jobs that await their event. The probe can neither sleep nor expect free memory. */
static DEFINE_KFIFO(victims, u64, 16);
static DEFINE_SPINLOCK(victims_lock);	/* among the writers */

static void announce_victims(struct work_struct *work)
{
	u64 gpid;

	while (kfifo_get(&victims, &gpid))
		ctm_event_process(CTM_NL_EV_PROCESS_OUTAGE, gpid, ctm_node_id(), KILLED);
}

static DECLARE_WORK(announcement, announce_victims);

static void announce(u64 gpid)
{
	pr_warn_ratelimited("continuum: process %s: " KILLED "\n", ctm_gpid_string(gpid));
	spin_lock(&victims_lock);
	kfifo_put(&victims, gpid);
	spin_unlock(&victims_lock);
	schedule_work(&announcement);
}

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
		announce(p->gpid);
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
	cancel_work_sync(&announcement);
}
