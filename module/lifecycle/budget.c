// SPDX-License-Identifier: GPL-2.0
/*
 * The family budget: a limit on the tasks of all capsules of one family on this node.
 *
 * pids.max limits each capsule, and the home node limits the number of capsules in a family. These
 * two limits multiply when the children of a distributed fork also fork locally. So while a family
 * has more tasks on this node than the budget, pids.max is set to 0 in all its capsules, and its
 * distributed forks fail too. Forking is allowed again once a quarter of the budget is free.
 *
 * The capsules cannot share one cgroup with a common pids.max, because they are created in
 * advance, before it is known which process will be restored in them.
 */
#include <linux/mutex.h>
#include <linux/sort.h>

#include "lifecycle/budget.h"
#include "process/capsule.h"
#include "process/deadline.h"
#include "process/registry.h"

static u32 family_budget = CTM_FAMILY_BUDGET;	/* one node a machine: file scope */

u32 ctm_fork_budget(void)
{
	return READ_ONCE(family_budget);
}

void ctm_fork_set_budget(u32 n)
{
	WRITE_ONCE(family_budget, n);
}

static bool add_tasks(struct ctm_process *p, void *arg)
{
	*(unsigned int *)arg += READ_ONCE(p->tasks);
	return true;
}

static bool is_here(struct ctm_process *p, void *arg)
{
	return READ_ONCE(p->here);
}

static int cmp_family(const void *a, const void *b)
{
	const struct ctm_process *x = *(struct ctm_process *const *)a,
		*y = *(struct ctm_process *const *)b;

	return (x->family > y->family) - (x->family < y->family);
}

/* Apply the budget to the @n members of one family. Returns true if it is or was barred. */
static bool enforce_budget(struct ctm_process **v, unsigned int n, unsigned int budget)
{
	unsigned int i, tasks = 0;
	bool was = false, bar;

	for (i = 0; i < n; i++) {
		tasks += READ_ONCE(v[i]->tasks);
		was |= READ_ONCE(v[i]->barred[0]) != 0;
	}
	/* A single capsule is already limited by its own pids.max. */
	bar = n > 1 && tasks > (was ? budget - budget / 4 : budget);
	if (!bar && !was)
		return false;
	for (i = 0; i < n; i++) {
		/* If the lock is taken, the next sample tries again. */
		if (bar == !!READ_ONCE(v[i]->barred[0]) || !ctm_op_try(v[i]))
			continue;
		ctm_process_bar(v[i], bar);
		mutex_unlock(&v[i]->op_lock);
	}
	return true;
}

void ctm_families_look(void)
{
	static bool barred;		/* the previous sample found a barred family */
	unsigned int budget = ctm_fork_budget(), all = 0, n, i, next;
	struct ctm_process **v;

	ctm_process_each_here(add_tasks, &all);
	if (all <= budget && !barred)
		return;
	n = ctm_process_collect(is_here, NULL, &v);
	sort(v, n, sizeof(*v), cmp_family, NULL);
	barred = false;
	for (i = 0; i < n; i = next) {
		for (next = i + 1; next < n && v[next]->family == v[i]->family; next++)
			;
		barred |= enforce_budget(v + i, next - i, budget);
	}
	ctm_process_collect_put(v, n);
}
