// SPDX-License-Identifier: GPL-2.0
/*
 * Namespace checks. Only the capsule's own namespaces can be recreated on the destination.
 *
 * Every member must be in the same namespaces as the keeper, but have the names and clocks that the
 * leader was given. It must also be in the host's network namespace.
 */
#include <linux/cgroup.h>
#include <linux/nsproxy.h>
#include <linux/pid_namespace.h>
#include <linux/sched/task.h>
#include <net/net_namespace.h>

#include "dump/internal.h"
#include "dump/mounts.h"

/* A set-ID program gets those of the keeper @k. The destination gives all members the leader's. */
static void check_names_and_clocks(struct ctm_explain_ctx *x, const struct nsproxy *ns,
				   const struct nsproxy *k)
{
	bool of_node = ns->time_ns == k->time_ns;
	struct nsproxy top;

	if (ns->uts_ns != (of_node ? k->uts_ns : READ_ONCE(x->p->uts_ns)))
		ctm_stop(x, "is in a UTS namespace of its own: cannot move");
	if ((!of_node && ns->time_ns != READ_ONCE(x->p->time_ns)) ||
	    ns->time_ns_for_children != ns->time_ns)
		ctm_stop(x, "is in a time namespace of its own: cannot move");
	if (!ctm_ns_of(x->top, &top))
		return;
	if (of_node ? top.time_ns != k->time_ns : top.time_ns == k->time_ns)
		ctm_stop(x,
			 "a set-ID program has given only some members this node's name and clocks: cannot move");
}

static void check_capsule(struct ctm_explain_ctx *x, struct nsproxy *ns, struct task_struct *keeper)
{
	struct nsproxy k;
	bool apart;

	if (!ctm_ns_of(keeper, &k))
		return;
	rcu_read_lock();
	apart = task_active_pid_ns(x->leader) != task_active_pid_ns(keeper);
	rcu_read_unlock();
	if (ns->mnt_ns != k.mnt_ns)
		ctm_stop(x, "is in a mount namespace of its own: cannot move");
	if (ns->pid_ns_for_children != k.pid_ns_for_children || apart)
		ctm_stop(x, "is in a PID namespace of its own: cannot move");
	if (ns->ipc_ns != k.ipc_ns)
		ctm_stop(x, "is in an IPC namespace of its own: cannot move");
	if (ns->cgroup_ns != k.cgroup_ns)
		ctm_stop(x, "is in a cgroup namespace of its own: cannot move");
	check_names_and_clocks(x, ns, &k);
	if (!ctm_same_root(x->leader, keeper))
		ctm_stop(x, "has another root directory (chroot): cannot move");
}

static void check_threads(struct ctm_explain_ctx *x)
{
	struct task_struct *t;
	bool apart = false;

	rcu_read_lock();
	for_each_thread(x->leader, t) {
		if (t->flags & PF_EXITING)
			continue;
		if (READ_ONCE(t->nsproxy) != READ_ONCE(x->leader->nsproxy)) {
			apart = true;
			break;
		}
	}
	rcu_read_unlock();
	if (apart)
		ctm_stop(x, "its threads are in different namespaces: cannot move");
}

void ctm_explain_ns(struct ctm_explain_ctx *x)
{
	struct task_struct *keeper;
	struct nsproxy ns;

	if (!ctm_ns_of(x->leader, &ns))
		return;
	if (ns.net_ns != &init_net)
		ctm_stop(x, "is in a network namespace of its own: cannot move");
	rcu_read_lock();
	keeper = ctm_keeper_rcu(x->top);
	if (keeper)
		get_task_struct(keeper);
	rcu_read_unlock();
	if (!keeper)
		return;
	check_capsule(x, &ns, keeper);
	if (same_thread_group(x->leader, x->top) && ctm_mounts_changed(x->p, keeper))
		ctm_stop(x, "has mounted or unmounted a file system: cannot move");
	put_task_struct(keeper);
	if (!x->fork)
		check_threads(x);
}
