/* SPDX-License-Identifier: GPL-2.0 */
/*
 * This node's permit to run protected processes, and the fences of other nodes; see core/fence.h.
 */
#ifndef CTM_PROCESS_PERMIT_H
#define CTM_PROCESS_PERMIT_H

#include "process/registry.h"

/* These queries work in any context that may take a spinlock. */
bool ctm_has_arbiter(void);
u32 ctm_permit_term(void);
u32 ctm_permit_stint(void);
bool ctm_permit_valid(void);		/* true without an arbiter */
bool ctm_permit_allows(const struct ctm_process *p);	/* true unless it is protected */
bool ctm_permit_doubts(const struct ctm_process *p);	/* it waits for ctm_permit_confirm() */
void ctm_permit_stamp(struct ctm_process *p);		/* a copy arrives */

/**
 * ctm_permit_confirm() - let a copy run after a lapse of the permit
 * @p: the process. A guest's copy of an earlier term stays void.
 * @stint: ctm_permit_stint() from before it was found that nothing has replaced this copy
 */
void ctm_permit_confirm(struct ctm_process *p, u32 stint);

/**
 * ctm_node_fenced() - check whether another node is fenced
 * @node: its id
 * @boot: the boot id in question, or 0 for the last one that is known
 *
 * Return: true if no protected process runs there now, and none of its present copies ever
 * will, unless ctm_protect_ask_to_keep() allows it.
 */
bool ctm_node_fenced(u32 node, u64 boot);

/**
 * ctm_permit_call() - execute CTM_IOC_ARBITER
 * @arg: its argument
 *
 * Return: 0 or a negative errno.
 */
int ctm_permit_call(struct ctm_arbiter *arg);

/**
 * ctm_permit_reset() - forget the arbiter, before the node comes up with a new boot id
 */
void ctm_permit_reset(void);

int ctm_permit_init(void);
void ctm_permit_exit(void);

#endif /* CTM_PROCESS_PERMIT_H */
