// SPDX-License-Identifier: GPL-2.0
/*
 * family.c - bounds what a family has on this node, all its capsules together
 *
 * pids.max bounds each capsule, and home how many capsules a family has. Where children
 * that were forked over the cluster fork locally, as many again each, neither is enough:
 * so while the members here have more tasks than the budget, fork fails in all of them
 * (pids.max is 0), and home is asked for no more. They may fork again once a quarter of
 * the budget is free.
 *
 * Capsules cannot share one cgroup with one pids.max: they are made, and wait, before it
 * is known who lands in them.
 */
#include <linux/mutex.h>
#include <linux/sort.h>

#include "fork/parent.h"
#include "lifecycle/budget.h"
#include "process/registry.h"

static bool add_tasks(struct ctm_process *p, void *arg)
{
	*(unsigned int *)arg += READ_ONCE(p->tasks);
	return true;
}

static bool is_here(struct ctm_process *p, void *arg)
{
	return READ_ONCE(p->here);
}

static int by_family(const void *a, const void *b)
{
	const struct ctm_process *x = *(struct ctm_process *const *)a, *y = *(struct ctm_process *const *)b;

	return (x->family > y->family) - (x->family < y->family);
}

/* Return: is it barred? */
static bool look_at(struct ctm_process **v, unsigned int n, unsigned int budget)
{
	unsigned int i, tasks = 0;
	bool was = false, bar;

	for (i = 0; i < n; i++) {
		tasks += READ_ONCE(v[i]->tasks);
		was |= READ_ONCE(v[i]->barred[0]) != 0;
	}
	/* one alone has its pids.max */
	bar = n > 1 && tasks > (was ? budget - budget / 4 : budget);
	if (!bar && !was)
		return false;
	for (i = 0; i < n; i++) {
		/* on its way elsewhere it cannot fork: the next sample looks again */
		if (!mutex_trylock(&v[i]->journey))
			continue;
		ctm_process_bar(v[i], bar);
		mutex_unlock(&v[i]->journey);
	}
	return true;
}

void ctm_families_look(void)
{
	static bool barred;		/* some family is, or was a sample ago */
	unsigned int budget = ctm_fork_budget(), all = 0, n, i, next;
	struct ctm_process **v;

	ctm_process_each_here(add_tasks, &all);
	if (all <= budget && !barred)
		return;
	n = ctm_process_collect(is_here, NULL, &v);
	if (!v)
		return;
	sort(v, n, sizeof(*v), by_family, NULL);
	barred = false;
	for (i = 0; i < n; i = next) {
		for (next = i + 1; next < n && v[next]->family == v[i]->family; next++)
			;
		barred |= look_at(v + i, next - i, budget);
	}
	ctm_process_collect_put(v, n);
}
