/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Chooses the node on which a new job starts.
 *
 * Load reports are up to a few seconds old, and make(1) starts many jobs in that time. The choice
 * therefore counts the jobs that this node has placed, and takes only the other load from the
 * reports.
 */
#ifndef CTM_CORE_SPREAD_H
#define CTM_CORE_SPREAD_H

#include "env.h"

/**
 * struct ctm_spread_node - a node that could take the job
 * @id: its id
 * @cpus: its number of CPUs, at least 1
 * @runnable: runnable tasks per CPU in its last report, in thousandths
 * @age_ms: age of that report
 * @home: it is the job's home
 * @held: CPUs that placed jobs occupy; ctm_spread_count() adds to it
 * @seen: placed jobs that the report includes; ctm_spread_count() adds to it
 */
struct ctm_spread_node {
	u32 id, cpus, runnable, age_ms;
	bool home;
	u32 held, seen;
};

/**
 * struct ctm_spread_job - a job that was placed earlier
 * @placed_ms: time since it was placed
 * @ended_ms: time since it ended, if @ended
 * @ended: it has ended
 * @holds: it occupies a CPU until it ends, even while it sleeps
 */
struct ctm_spread_job {
	u32 placed_ms, ended_ms;
	bool ended, holds;
};

/**
 * ctm_spread_count() - account for a job that was placed on a node
 * @node: the node
 * @job: the job
 */
void ctm_spread_count(struct ctm_spread_node *node, const struct ctm_spread_job *job);

/**
 * ctm_spread_choose() - choose the node with the fewest tasks per CPU
 * @nodes: the candidates
 * @n: their number
 * @need_cpu: choose only a node that has a free CPU
 * @random: decides between equal nodes
 *
 * The home loses a tie, because it also serves the files of all its jobs.
 *
 * Return: an index into @nodes, or -1.
 */
int ctm_spread_choose(const struct ctm_spread_node *nodes, u32 n, bool need_cpu, u32 random);

#endif /* CTM_CORE_SPREAD_H */
