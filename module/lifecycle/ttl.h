/* SPDX-License-Identifier: GPL-2.0 */
/* TTL expiry: destroys processes whose time to live (TTL) or lease has run out. */
#ifndef CTM_LIFECYCLE_TTL_H
#define CTM_LIFECYCLE_TTL_H

#include "process/registry.h"

/**
 * ctm_expiry_adopted() - start the TTL and lease of a new process on this node
 * @p: the process
 * @ttl: its TTL, or 0 for the default
 * @lease_ms: its lease in milliseconds of CPU time, or 0 for none
 */
void ctm_expiry_adopted(struct ctm_process *p, u32 ttl, u32 lease_ms);

/**
 * ctm_expiry_arrived() - resume TTL and lease tracking after a restore
 * @p: the process, with p->life filled in; it must not be running yet
 */
void ctm_expiry_arrived(struct ctm_process *p);

/**
 * ctm_expiry_hop() - check the TTL before a migration that the cluster has decided on
 * @p: a process that runs on this node
 *
 * Return: 0, or -ETIME if the TTL has expired. The process is then destroyed instead.
 */
int ctm_expiry_hop(struct ctm_process *p);
/**
 * ctm_expiry_undo() - end a protected process, so that its home restarts it
 * @p: a process on a remote host
 *
 * Context: May sleep. It does not wait for the end.
 */
void ctm_expiry_undo(struct ctm_process *p);

/**
 * ctm_expiry_look() - get the current TTL and lease state of a process
 * @p: the process
 * @out: receives the state
 */
void ctm_expiry_look(struct ctm_process *p, struct ctm_life *out);

/**
 * ctm_worked() - handle CTM_IOC_WORKED, by which a process reports useful work
 * @arg: the ioctl argument; receives the TTL
 *
 * Return: 0, or -ESRCH if current is not a Continuum process.
 */
int ctm_worked(struct ctm_worked *arg);

/**
 * ctm_expiry_set_ttl() - change the TTL of a process at an operator's request
 * @p: a process on this node
 * @ttl: the new TTL
 */
void ctm_expiry_set_ttl(struct ctm_process *p, u32 ttl);

/**
 * ctm_expiry_set_lease() - change the lease of a process at an operator's request
 * @p: a process on this node
 * @lease_ms: the new lease in milliseconds of CPU time
 */
void ctm_expiry_set_lease(struct ctm_process *p, u32 lease_ms);

/**
 * ctm_expiry_work() - check a process's budget and lease, and destroy it if its time is up
 * @work: p->reap
 */
void ctm_expiry_work(struct work_struct *work);

int ctm_expiry_init(void);
void ctm_expiry_exit(void);

#endif /* CTM_LIFECYCLE_TTL_H */
