// SPDX-License-Identifier: GPL-2.0
/*
 * Lists the members of a process: its leader and the leader's descendants.
 *
 * The host searches the capsule's PID namespace for thread group leaders in the capsule's cgroup,
 * which excludes the keeper. The process is not frozen, so tasks may come and go meanwhile.
 */
#include <linux/idr.h>
#include <linux/pid_namespace.h>
#include <linux/rcupdate.h>
#include <linux/sched/signal.h>
#include <linux/sched/task.h>
#include <linux/slab.h>
#include <linux/uaccess.h>

#include "compat/compat.h"
#include "lifecycle/internal.h"
#include "lifecycle/members.h"
#include "process/route.h"
#include "process/usage.h"

static_assert(sizeof(struct ctm_tree_process) == 56);
static_assert(sizeof(struct ctm_tree_answer) + CTM_TREE_MAX * sizeof(struct ctm_tree_process) <=
	      CTM_RPC_MAX);

/* ---- at the host ---- */

/* The leader may have exited while other threads still use the memory. */
static u64 rss_of(struct task_struct *leader)
{
	struct task_struct *t;
	u64 rss = 0;

	for_each_thread(leader, t) {
		rss = ctm_task_rss(t);
		if (rss)
			break;
	}
	return rss;
}

/* The caller holds RCU and has found @t as pid @nr in @ns. */
static void describe_member(struct ctm_tree_process *m, struct task_struct *t,
			    struct ctm_process *p, struct pid_namespace *ns, int nr)
{
	struct task_struct *parent = rcu_dereference(t->real_parent);

	memset(m, 0, sizeof(*m));
	m->cpu_ns = ctm_group_cpu(t);
	m->rss = rss_of(t);
	m->pid = nr;
	m->ppid = ctm_process_under(parent) == p ? task_tgid_nr_ns(parent, ns) : 0;
	m->pgid = task_pgrp_nr_ns(t, ns);
	m->host_pid = task_tgid_nr(t);
	m->threads = get_nr_threads(t);
	m->state = task_state_to_char(t);
	get_task_comm(m->comm, t);
}

static int list_members(struct ctm_process *p, struct ctm_tree_answer *out)
{
	struct pid *leader, *pid;
	struct pid_namespace *ns;
	struct task_struct *t;
	int nr;

	spin_lock(&p->lock);
	leader = p->here ? get_pid(p->leader) : NULL;	/* the pid pins its namespace */
	spin_unlock(&p->lock);
	if (!leader)
		return -ESRCH;
	ns = ns_of_pid(leader);
	rcu_read_lock();
	idr_for_each_entry(&ns->idr, pid, nr) {
		t = pid_task(pid, PIDTYPE_TGID);
		if (!t || !pid_alive(t) || ctm_process_under(t) != p)
			continue;
		if (out->count < CTM_TREE_MAX)
			describe_member(&out->list[out->count], t, p, ns, nr);
		out->count++;
	}
	rcu_read_unlock();
	put_pid(leader);
	return 0;
}

static size_t answer_len(u32 count)
{
	return sizeof(struct ctm_tree_answer) +
	       min(count, CTM_TREE_MAX) * sizeof(struct ctm_tree_process);
}

int ctm_serve_tree(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	struct ctm_tree_answer *out = resp;
	struct ctm_process *p;
	int err;

	err = ctm_route_pass(CTM_RPC_TREE, req, len, resp, resp_len, &p, CTM_ROUTE_MS);
	if (err != 1)
		return err;
	memset(out, 0, sizeof(*out));
	err = list_members(p, out);
	*resp_len = answer_len(out->count);
	ctm_process_put(p);
	return err;
}

/* ---- at the requesting node ---- */

/* Validate and sanitise the reply, which is untrusted input. */
static bool answer_ok(struct ctm_tree_answer *a, size_t len)
{
	u32 i;

	if (len < sizeof(*a) || len != answer_len(a->count))
		return false;
	for (i = 0; i < min(a->count, CTM_TREE_MAX); i++) {
		struct ctm_tree_process *m = &a->list[i];

		if (!m->state || m->state > 127 || !strchr(CTM_TREE_STATES, m->state))
			m->state = '?';
		m->comm[CTM_COMM_MAX - 1] = 0;
	}
	return true;
}

/* Return the answer of the host, which the caller frees, or an error pointer. */
static struct ctm_tree_answer *ask_host(u64 gpid)
{
	struct ctm_tree_answer *a = kvzalloc(CTM_RPC_MAX, GFP_KERNEL_ACCOUNT);
	struct ctm_route r = { .gpid = gpid };
	size_t len = CTM_RPC_MAX;
	int err = a ? ctm_route(CTM_RPC_TREE, &r, sizeof(r), a, &len, CTM_ROUTE_MS) : -ENOMEM;

	if (!err && answer_ok(a, len))
		return a;
	kvfree(a);
	return ERR_PTR(err ?: -EPROTO);
}

int ctm_tree(struct ctm_tree *arg)
{
	struct ctm_tree_answer *a;
	size_t n;
	int err;

	if (arg->room > CTM_TREE_MAX)
		return -EINVAL;
	a = ask_host(arg->gpid);
	if (IS_ERR(a))
		return PTR_ERR(a);
	n = min(a->count, arg->room);
	err = copy_to_user(u64_to_user_ptr(arg->list), a->list, n * sizeof(a->list[0])) ?
	      -EFAULT : 0;
	arg->count = a->count;
	kvfree(a);
	return err;
}

int ctm_member_exists(u64 gpid, pid_t nr)
{
	struct ctm_tree_answer *a = ask_host(gpid);
	unsigned int i;
	int ret;

	if (IS_ERR(a))
		return PTR_ERR(a);
	ret = a->count > CTM_TREE_MAX ? -E2BIG : 0;
	for (i = 0; i < min(a->count, CTM_TREE_MAX); i++)
		if (nr < 0 ? a->list[i].pgid == -nr : a->list[i].pid == nr)
			ret = 1;
	kvfree(a);
	return ret;
}
