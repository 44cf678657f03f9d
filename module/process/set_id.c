// SPDX-License-Identifier: GPL-2.0
/*
 * A program that gains privileges gets the node's UTS and time namespaces.
 *
 * sudo chooses its rules by the host name, and dates its tickets by CLOCK_BOOTTIME. A user can
 * choose those of a job, by starting it on another node or by editing its checkpoint.
 *
 * A module cannot make a struct nsproxy. The keeper's has all that is needed: the keeper returns to
 * the node's names and clocks once it has cloned the leader, and keeps the job's other namespaces.
 */
#include <linux/binfmts.h>
#include <linux/delay.h>
#include <linux/kthread.h>
#include <linux/llist.h>
#include <linux/pid_namespace.h>
#include <linux/sched/signal.h>
#include <linux/slab.h>

#include "base/probe.h"
#include "compat/compat.h"
#include "process/clock.h"
#include "process/format.h"
#include "process/pids.h"
#include "process/raw_clock.h"
#include "process/registry.h"
#include "process/set_id.h"

/* An nsproxy that its last task has left. */
struct leftover {
	struct llist_node link;
	struct nsproxy *ns;
};

static LLIST_HEAD(leftovers);

static struct nsproxy *swap_namespaces(struct task_struct *t, struct nsproxy *ns)
{
	task_lock(t);
	swap(t->nsproxy, ns);
	task_unlock(t);
	return ns;
}

static int do_nothing(void *unused)
{
	return 0;
}

/* A module cannot free an nsproxy either, but a thread that exits with it does. */
static void free_leftovers(struct work_struct *work)
{
	struct leftover *l, *next;
	struct task_struct *t;

	llist_for_each_entry_safe(l, next, llist_del_all(&leftovers), link) {
		while (IS_ERR(t = kthread_create(do_nothing, NULL, "ctm_set_id")))
			ssleep(1);
		ctm_nsproxy_put_shared(swap_namespaces(t, l->ns));
		kthread_stop(t);
		kfree(l);
	}
}

static DECLARE_WORK(freeing, free_leftovers);

/* A migration leaves a small offset. A job without more stays free to move with such a member. */
static bool is_misled(const struct ctm_process *p, const struct nsproxy *node)
{
	const struct nsproxy *own = current->nsproxy;
	s64 mono = timespec64_to_ns(&own->time_ns->offsets.monotonic);
	s64 boot = timespec64_to_ns(&own->time_ns->offsets.boottime);
	s64 raw = mono + ctm_raw_clock_excess(own->time_ns);

	/* The job's are unknown if its leader was killed just as the job arrived. */
	if (READ_ONCE(p->time_ns) &&
	    (own->uts_ns != READ_ONCE(p->uts_ns) || own->time_ns != READ_ONCE(p->time_ns)))
		return false;		/* the node's, or others that root has chosen */
	if (own->mnt_ns != node->mnt_ns || own->ipc_ns != node->ipc_ns ||
	    own->net_ns != node->net_ns || own->cgroup_ns != node->cgroup_ns ||
	    own->pid_ns_for_children != node->pid_ns_for_children)
		return false;
	return own->uts_ns != node->uts_ns || max3(abs(mono), abs(boot), abs(raw)) > NSEC_PER_SEC;
}

/* Return the keeper's nsproxy with a reference, NULL if the task keeps its own, or an ERR_PTR(). */
static struct nsproxy *get_node_namespaces(const struct ctm_process *p, struct task_struct *keeper)
{
	struct nsproxy *ns;

	task_lock(keeper);
	ns = keeper->nsproxy;
	if (!ns || ns->time_ns_for_children != ns->time_ns)
		ns = ERR_PTR(-ESRCH);		/* it is exiting, or has not returned */
	else if (is_misled(p, ns))
		get_nsproxy(ns);
	else
		ns = NULL;
	task_unlock(keeper);
	return ns;
}

static int enter_node_namespaces(const struct ctm_process *p, struct task_struct *keeper)
{
	struct leftover *l = kmalloc(sizeof(*l), GFP_ATOMIC);
	struct nsproxy *ns = l ? get_node_namespaces(p, keeper) : ERR_PTR(-ENOMEM);

	if (!IS_ERR_OR_NULL(ns)) {
		l->ns = swap_namespaces(current, ns);
		if (!ctm_nsproxy_put_shared(l->ns)) {
			llist_add(&l->link, &leftovers);
			queue_work(system_long_wq, &freeing);
			return 0;
		}
	}
	kfree(l);
	return PTR_ERR_OR_ZERO(ns);
}

/*
 * The exec can no longer fail, and the program has not yet touched the clocks' page of the vDSO.
 * The kernel sets @bprm->per_clear if the file has given privileges.
 */
static void on_exec(void *data, struct task_struct *task, pid_t pid, struct linux_binprm *bprm)
{
	struct pid_namespace *pids = task_active_pid_ns(task);
	struct ctm_process *p;

	if (!bprm->secureexec || !bprm->per_clear || pids->level != 1 ||
	    current_user_ns() != &init_user_ns)
		return;
	rcu_read_lock();
	/* A user can move a task out of its job's cgroup. */
	p = ctm_process_in_pid_ns(pids) ?: ctm_pids_job_of(task);
	/* The home's files go with the home's name. */
	if (p && (ctm_process_is_home(p) || !(READ_ONCE(p->flags) & CTM_ADOPT_HOMEFS)) &&
	    enter_node_namespaces(p, READ_ONCE(pids->child_reaper))) {
		pr_warn_ratelimited("continuum: process %s: %s is killed: it cannot get this node's name and clocks\n",
				    ctm_gpid_string(p->gpid), task->comm);
		send_sig(SIGKILL, task, 1);
	}
	rcu_read_unlock();
}

static struct ctm_probe probe = { .name = "sched_process_exec", .function = on_exec };

int ctm_set_id_init(void)
{
	return ctm_probe_register(&probe);
}

void ctm_set_id_exit(void)
{
	ctm_probe_unregister(&probe);
	flush_work(&freeing);
}
