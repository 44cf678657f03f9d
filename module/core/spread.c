// SPDX-License-Identifier: GPL-2.0
/*
 * Chooses the node on which a new job starts; see spread.h.
 */
#include "spread.h"

#define START_MS	1000u	/* from its placement until a job certainly shows in the load */
#define SAMPLE_MS	200u	/* from the end of a job until the load no longer shows it */

void ctm_spread_count(struct ctm_spread_node *node, const struct ctm_spread_job *job)
{
	bool reported = job->placed_ms > node->age_ms;

	if (job->ended) {
		node->seen += reported && job->ended_ms < (u64)node->age_ms + SAMPLE_MS;
	} else if (job->holds || job->placed_ms < (u64)node->age_ms + START_MS) {
		node->held++;
		node->seen += reported;
	}
}

/* Return the number of tasks that want a CPU of the node. */
static u64 count_tasks(const struct ctm_spread_node *node)
{
	u64 reported = ((u64)node->runnable * node->cpus + 500) / 1000;

	return node->held + (reported > node->seen ? reported - node->seen : 0);
}

static bool is_better(const struct ctm_spread_node *a, const struct ctm_spread_node *b)
{
	u64 with_a = (count_tasks(a) + 1) * b->cpus, with_b = (count_tasks(b) + 1) * a->cpus;

	return with_a != with_b ? with_a < with_b : b->home;
}

int ctm_spread_choose(const struct ctm_spread_node *nodes, u32 n, bool need_cpu, u32 random)
{
	int best = -1;
	u32 i, at;

	for (i = 0; i < n; i++) {
		at = (random % n + i) % n;
		if (need_cpu && count_tasks(&nodes[at]) >= nodes[at].cpus)
			continue;
		if (best < 0 || is_better(&nodes[at], &nodes[best]))
			best = at;
	}
	return best;
}
