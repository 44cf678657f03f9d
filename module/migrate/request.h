/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Requests to migrate or to explain a process.
 */
#ifndef CTM_MIGRATE_REQUEST_H
#define CTM_MIGRATE_REQUEST_H

#include "net/transport.h"
#include "process/registry.h"

struct ctm_explain_ctx;

/**
 * ctm_migrate() - handle CTM_IOC_MIGRATE for a process on any node
 * @arg: the request; receives the result
 *
 * If the caller migrates itself, its copy on this node is killed before it returns to user space.
 *
 * Return: 0 or a negative errno.
 */
int ctm_migrate(struct ctm_migrate *arg);
/**
 * ctm_explain() - handle CTM_IOC_EXPLAIN for a process on any node
 * @arg: the request; receives the result
 *
 * Return: 0 or a negative errno.
 */
int ctm_explain(struct ctm_explain *arg);

/**
 * struct ctm_migration_order - an asynchronous migration
 * @target: node id of the destination
 * @cluster: the cluster decided it, not an operator. It costs one TTL hop, and the destination's
 * load balancer may refuse it.
 * @frozen: freeze before the OFFER. The downtime is longer, but the process cannot make the
 * attempt fail, for example by opening a file.
 * @at_once: no pre-copy, because this node is short of memory
 * @unless_pinned: a pin stops it, even one that was set after the choice
 * @ended: called once, in a worker, when the outcome is known or the process is in limbo (err is
 * -EINPROGRESS). refused says that the destination refused; why explains an error. May sleep.
 */
struct ctm_migration_order {
	u32 target;
	bool cluster;
	bool frozen;
	bool at_once;
	bool unless_pinned;
	void (*ended)(struct ctm_process *p, int err, bool refused, const char *why);
};

/**
 * ctm_migrate_async() - start an asynchronous migration
 * @p: the process, which runs here
 * @d: the parameters
 *
 * Return: 0, or a negative errno if nothing was started. -ETIME means that the cluster decided the
 * migration and the TTL has expired; the process is destroyed instead.
 */
int ctm_migrate_async(struct ctm_process *p, const struct ctm_migration_order *d);

/**
 * struct ctm_source_policy - the load balancer's hooks for requests that name no destination
 * @choose: return the id of the node to use for the target "any", or 0
 * @advise: add the load balancer's view of a local process, and the cost of a migration to each
 * peer, to an explanation. Called in process context; may sleep.
 */
struct ctm_source_policy {
	u32 (*choose)(struct ctm_process *p);
	void (*advise)(struct ctm_process *p, struct ctm_explain_ctx *x);
};

/**
 * ctm_source_policy() - register the load balancer's hooks at module init
 * @policy: the hooks, or NULL to unregister them
 */
void ctm_source_policy(const struct ctm_source_policy *policy);

extern const struct ctm_rpc_handler ctm_migrate_rpcs[];

#endif /* CTM_MIGRATE_REQUEST_H */
