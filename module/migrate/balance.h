/* SPDX-License-Identifier: GPL-2.0 */
/* The load balancer: migrates processes away from an overloaded or draining node. */
#ifndef CTM_BALANCE_H
#define CTM_BALANCE_H

#include "core/policy.h"

/**
 * ctm_balance_config() - get the current thresholds and switches
 * @out: receives them
 *
 * Context: Process context.
 */
void ctm_balance_config(struct ctm_po_config *out);

/**
 * ctm_balance_wrong() - validate a configuration
 * @cfg: the configuration
 * @why: CTM_REASON_MAX bytes; receives the reason for -EINVAL
 *
 * Return: 0 or -EINVAL.
 */
int ctm_balance_wrong(const struct ctm_po_config *cfg, char *why);

/**
 * ctm_balance_set() - apply a configuration
 * @cfg: a configuration that ctm_balance_wrong() has accepted
 */
void ctm_balance_set(const struct ctm_po_config *cfg);

/**
 * ctm_balance_up() - apply a configuration and cancel any drain when the node comes up
 * @cfg: the configuration
 * @why: CTM_REASON_MAX bytes; receives the reason for -EINVAL
 *
 * Return: 0 or -EINVAL.
 */
int ctm_balance_up(const struct ctm_po_config *cfg, char *why);

/**
 * ctm_balance_drain() - start or stop migrating all processes off this node
 * @on: start if true, stop if false
 * @force: migrate pinned processes too
 */
void ctm_balance_drain(bool on, bool force);

/**
 * struct ctm_balance_status - state of the load balancer
 * @mode: name of the mode, as "continuumctl status" shows it
 * @drained: a drain has done all it can; any remaining processes stay for now
 */
struct ctm_balance_status {
	const char *mode;
	bool drained;
};

/**
 * ctm_balance_status() - get the state of the load balancer
 * @out: receives it
 */
void ctm_balance_status(struct ctm_balance_status *out);

int ctm_balance_init(void);
void ctm_balance_exit(void);

#endif /* CTM_BALANCE_H */
