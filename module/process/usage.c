// SPDX-License-Identifier: GPL-2.0
/*
 * What the processes on this node use: CPU time, memory and runnable tasks.
 */
#include <linux/cgroup.h>
#include <linux/idr.h>
#include <linux/memcontrol.h>
#include <linux/mm.h>
#include <linux/pid_namespace.h>
#include <linux/sched/mm.h>
#include <linux/sched/signal.h>
#include <linux/sched/task.h>

#include "compat/compat.h"
#include "net/peers.h"
#include "process/cpus.h"
#include "process/recall.h"
#include "process/usage.h"

u64 ctm_group_cpu(struct task_struct *leader)
{
	u64 ns = leader->signal->sum_sched_runtime;
	struct task_struct *t;

	for_each_thread(leader, t)
		ns += t->se.sum_exec_runtime;
	return ns;
}

u64 ctm_task_rss(struct task_struct *t)
{
	u64 rss = 0;

	task_lock(t);			/* pins t->mm */
	if (t->mm)
		rss = (u64)(get_mm_rss(t->mm) + get_mm_counter(t->mm, MM_SWAPENTS)) << PAGE_SHIFT;
	task_unlock(t);
	return rss;
}

u64 ctm_task_pages(struct task_struct *t, int counter)
{
	u64 pages = 0;

	task_lock(t);
	if (t->mm)
		pages = get_mm_counter(t->mm, counter);
	task_unlock(t);
	return pages;
}

/* Add one process, including the children that it has waited for. The caller holds RCU. */
static void add_usage(struct task_struct *t, u64 *cpu_ns, u64 *rss)
{
	if (!pid_alive(t))
		return;
	*cpu_ns += ctm_group_cpu(t) + t->signal->cutime + t->signal->cstime;
	*rss += ctm_task_rss(ctm_thread_of(t));
}

/* Add all processes in the capsule of @leader. */
static void add_capsule_usage(struct task_struct *leader, u64 *cpu_ns, u64 *rss)
{
	struct pid_namespace *ns;
	struct task_struct *t;
	struct pid *pid;
	int nr;

	rcu_read_lock();
	ns = pid_alive(leader) ? task_active_pid_ns(leader) : NULL;
	if (ns && ns != &init_pid_ns)
		idr_for_each_entry(&ns->idr, pid, nr) {
			t = nr > 1 ? pid_task(pid, PIDTYPE_TGID) : NULL;
			if (t)
				add_usage(t, cpu_ns, rss);
		}
	else
		add_usage(leader, cpu_ns, rss);
	rcu_read_unlock();
}

/* Total over all hosts. The times that the tasks were restored with are in cpu_before_ns. */
static void total_usage(struct ctm_process *p, struct task_struct *leader, u64 *cpu_ns, u64 *rss)
{
	u64 ns = 0;

	*rss = 0;
	add_capsule_usage(leader, &ns, rss);
	*cpu_ns = p->cpu_before_ns + ns - min(ns, p->cpu_brought_ns);
}

bool ctm_process_usage(struct ctm_process *p, u64 *cpu_ns, u64 *rss)
{
	struct task_struct *leader = ctm_process_leader(p);

	*cpu_ns = p->cpu_before_ns;
	*rss = 0;
	if (!leader)
		return false;
	total_usage(p, leader, cpu_ns, rss);
	put_task_struct(leader);
	return true;
}

struct task_struct *ctm_process_member(struct ctm_process *p)
{
	struct task_struct *t, *found = NULL;
	struct pid *leader, *pid;
	int nr;

	spin_lock(&p->lock);
	leader = p->here ? get_pid(p->leader) : NULL;	/* the pid pins its namespace */
	spin_unlock(&p->lock);
	if (!leader)
		return NULL;
	rcu_read_lock();
	idr_for_each_entry(&ns_of_pid(leader)->idr, pid, nr) {
		t = pid_task(pid, PIDTYPE_PID);
		if (!t || ctm_process_under(t) != p)
			continue;
		found = t;
		if (!(t->flags & PF_EXITING))
			break;
	}
	if (found)
		get_task_struct(found);
	rcu_read_unlock();
	put_pid(leader);
	return found;
}

struct mem_cgroup *ctm_process_memcg(struct ctm_process *p)
{
	struct task_struct *member = ctm_process_member(p);
	struct cgroup_subsys_state *css;

	if (!member)
		return NULL;
	css = task_get_css(member, memory_cgrp_id);
	put_task_struct(member);
	return mem_cgroup_from_css(css);
}

void ctm_process_brought(struct ctm_process *p)
{
	u64 cpu, rss;

	p->cpu_brought_ns = 0;
	if (ctm_process_usage(p, &cpu, &rss))
		p->cpu_brought_ns = cpu - p->cpu_before_ns;
}

void ctm_process_info(struct ctm_process *p, struct ctm_info *out)
{
	struct task_struct *leader = ctm_process_leader(p);

	memset(out, 0, sizeof(*out));
	out->size = sizeof(*out);
	if (leader) {
		total_usage(p, leader, &out->cpu_ns, &out->rss);
		out->pid = task_tgid_nr(leader);
		put_task_struct(leader);
		ctm_process_refresh(p);
	}
	spin_lock(&p->lock);
	out->gpid = p->gpid;
	out->family = p->family;
	out->home = ctm_home_of(p->gpid);
	out->host = p->ended ? p->exit.host : p->host;
	out->state = p->state;
	out->uid = p->uid;
	out->epoch = p->epoch;
	out->hops = p->hops;
	out->ttl = ctm_life_ttl(&p->life, p->here ? atomic64_read(&p->charged_ns) : 0);
	out->lease_ms = div_u64(p->life.lease, NSEC_PER_MSEC);
	out->protect_ms = p->protection.interval_ms;
	out->restarts = p->protection.restarts;
	out->saved_ns = p->protection.saved_ns;
	memcpy(out->problem, p->protection.problem, sizeof(out->problem));
	out->end = p->ended ? p->exit.end : 0;
	if (p->ended)
		out->cpu_ns = p->exit.cpu_ns;
	memcpy(out->comm, p->comm, sizeof(out->comm));
	if (p->state == (p->here ? CTM_STATE_RUNNING : CTM_STATE_ENDED) && READ_ONCE(p->awaits))
		out->state = CTM_STATE_WAITING;
	if (p->here && p->state == CTM_STATE_RUNNING && ctm_recall_is_held_up(p))
		out->state = CTM_STATE_WAITING;
	if (READ_ONCE(p->detained) && out->state == CTM_STATE_RUNNING)
		out->state = CTM_STATE_HELD;
	if (p->here && READ_ONCE(p->held) && p->state != CTM_STATE_LIMBO &&
	    p->state != CTM_STATE_SUSPENDED)
		out->state = CTM_STATE_HELD;
	if (!p->ended && !p->here &&
	    (p->limbo || p->restarting ||
	     (p->unconfirmed && (p->entry & CTM_ENTRY_UNSURE || p->leaving_to))))
		out->state = CTM_STATE_LIMBO;
	spin_unlock(&p->lock);
	if (out->state != CTM_STATE_ENDED && ctm_process_host_gone(p, false))
		out->state = CTM_STATE_LIMBO;
	ctm_peer_name(out->home, out->home_name);
	ctm_peer_name(out->host, out->host_name);
}

/* Return the size of the cpuset that @p has from its caller, or CTM_UNLIMITED. */
static u64 cpuset_size(const struct ctm_process *p)
{
	const struct ctm_limit_level *level = p->confinement.level;
	u64 cpus = CTM_UNLIMITED;
	unsigned int i;

	for (i = 0; i < CTM_LIMIT_LEVELS && level[i].cgroup; i++)
		cpus = min(cpus, level[i].limits.cpus);
	return cpus;
}

/* The kernel exports no function that reads a cpuset. */
void ctm_process_note_cpuset(struct ctm_process *p, struct pid *pid)
{
	const struct task_struct *t;

	rcu_read_lock();
	t = pid_task(pid, PIDTYPE_PID);
	if (t)
		bitmap_and(p->cpuset, cpumask_bits(&t->cpus_mask), cpumask_bits(cpu_online_mask),
			   min(nr_cpu_ids, CTM_CPUS_MAX));
	rcu_read_unlock();
	ctm_cpus_remember(p);
}

/* A mask that only the cpuset has narrowed is not the program's choice. */
bool ctm_thread_is_bound(const struct ctm_process *p, const struct task_struct *t)
{
	return !cpumask_subset(cpu_online_mask, &t->cpus_mask) &&
	       cpumask_weight(&t->cpus_mask) < cpuset_size(p);
}

/* glibc registers rseq for every program. Only one with per-CPU data also needs its barrier. */
static bool has_per_cpu_data(struct task_struct *t)
{
	bool has = false;

#ifdef CONFIG_MEMBARRIER
	task_lock(t);			/* pins t->mm */
	has = t->mm &&
	      atomic_read(&t->mm->membarrier_state) & MEMBARRIER_STATE_PRIVATE_EXPEDITED_RSEQ;
	task_unlock(t);
#endif
	return has;
}

/*
 * A module cannot list the tasks of a cgroup, and scanning all tasks would be too slow. So walk the
 * leader's PID namespace and skip the keeper, which is in a different cgroup.
 */
static unsigned int survey_tasks(struct ctm_process *p)
{
	struct pid_namespace *ns;
	struct task_struct *t;
	unsigned int n = 0, tasks = 0;
	bool bound = false, per_cpu = false;
	struct pid *pid;
	int nr;

	rcu_read_lock();
	t = pid_task(p->leader, PIDTYPE_PID);
	ns = t ? task_active_pid_ns(t) : NULL;
	if (ns && ns != &init_pid_ns)
		idr_for_each_entry(&ns->idr, pid, nr) {
			t = pid_task(pid, PIDTYPE_PID);
			if (!t || task_dfl_cgroup(t) != p->cgrp)
				continue;
			n += task_is_running(t);
			bound = bound || ctm_thread_is_bound(p, t);
			per_cpu = per_cpu || has_per_cpu_data(t);
			tasks++;
		}
	else if (t)
		n = task_is_running(t);
	rcu_read_unlock();
	WRITE_ONCE(p->tasks, tasks);
	WRITE_ONCE(p->running_now, n);
	WRITE_ONCE(p->bound, bound);
	WRITE_ONCE(p->per_cpu_data, per_cpu);
	return n;
}

u32 ctm_process_needs(struct ctm_process *p, bool fresh)
{
	u32 needs = READ_ONCE(p->flags);

	if (fresh) {
		spin_lock(&p->lock);
		if (p->here)
			survey_tasks(p);
		spin_unlock(&p->lock);
	}
	if (READ_ONCE(p->per_cpu_data))		/* it could not return from a smaller node */
		needs |= CTM_NEEDS_PER_CPU | (ctm_process_is_home(p) ? CTM_NEEDS_CPUS : 0);
	if (READ_ONCE(p->bound))
		needs |= CTM_NEEDS_CPUS | (cpuset_size(p) == CTM_UNLIMITED ? 0 : CTM_NEEDS_CPUSET);
	return needs;
}

static bool count_runnable(struct ctm_process *p, void *arg)
{
	*(unsigned int *)arg += survey_tasks(p);
	return true;
}

unsigned int ctm_process_runnable(void)
{
	unsigned int n = 0;

	ctm_process_each_here(count_runnable, &n);
	return n;
}
