/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Requests to migrate or to explain a process.
 */
#ifndef CTM_MIGRATE_REQUEST_H
#define CTM_MIGRATE_REQUEST_H

#include "process/registry.h"

struct ctm_explain_ctx;

/** ctm_migrate() - CTM_IOC_MIGRATE, from any node; may not return (self) */
int ctm_migrate(struct ctm_migrate *arg);
/** ctm_explain() - CTM_IOC_EXPLAIN, from any node */
int ctm_explain(struct ctm_explain *arg);

/**
 * struct ctm_departure - a move that no caller waits for
 * @cluster: the cluster decided it, not an operator: it takes one of the TTL, and the
 *           destination may have enough
 * @frozen:  it stands still from before the OFFER on: a longer downtime, but nothing that it does
 *           meanwhile can spoil the attempt.  Without it, a file that it opens meanwhile does
 * @ended:   called once, in a worker, when the outcome is known or it is in limbo
 *           (@err -EINPROGRESS); @refused: the destination said no.  @why: text, on an
 *           error.  It may sleep
 */
struct ctm_departure {
	u32 target;
	bool cluster;
	bool frozen;
	void (*ended)(struct ctm_process *p, int err, bool refused, const char *why);
};
/**
 * ctm_depart() - begin one, of a process that runs here
 * Return: 0, or -errno and nothing was begun; -ETIME: a hop of the cluster, and it has
 * no time to live left: it is destroyed instead
 */
int ctm_depart(struct ctm_process *p, const struct ctm_departure *d);

/**
 * struct ctm_journey_policy - who decides of moves that nobody names a target for
 * @choose: where a process goes whose target is "any": a node id, or 0
 * @advise: adds what the valve thinks of a process that runs here, and what a move to
 *          each peer would cost.  Process context; may sleep
 */
struct ctm_journey_policy {
	u32 (*choose)(struct ctm_process *p);
	void (*advise)(struct ctm_process *p, struct ctm_explain_ctx *x);
};
/** ctm_journey_policy() - at module init; NULL takes it back */
void ctm_journey_policy(const struct ctm_journey_policy *policy);

#endif /* CTM_MIGRATE_REQUEST_H */
