/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Distributed fork: one image, many children.
 *
 * The parent's node dumps the parent once for each destination and sends the image there. The
 * destination keeps the image and restores its children from it. The family's home node alone
 * decides whether a child exists (fork/home.c):
 *
 *   parent's node           home node                     destination
 *   RESERVE            -->  allocates GPIDs,
 *                           checks the budget
 *   OFFER, CHILDREN, image (to each destination)     -->  restores a child
 *                           decides, once            <--  START: may the child run?
 *                           yes                      -->  runs the child
 *                      <--  STARTED, or ABORT with a reason (from the destination)
 *   CLOSE              -->  cancels the children
 *                           that have not started
 *
 * A child therefore either exists and is reported, or does not exist, even if messages are lost or
 * duplicated or nodes die. START and CLOSE are idempotent. If the parent's node dies, the home
 * node closes the fork. If the home node dies, its records of the children are lost.
 */
#ifndef CTM_FORK_H
#define CTM_FORK_H

#include "net/transport.h"
#include "process/registry.h"

/**
 * ctm_dist_fork() - handle CTM_IOC_DIST_FORK
 * @arg: the ioctl argument, already copied into the kernel
 * @index_at: user address of @arg->index, where each child finds its own index
 *
 * The children do not return through this function.
 *
 * Return: The number of children created, or -errno.
 */
int ctm_dist_fork(struct ctm_dist_fork *arg, u64 index_at);

/**
 * ctm_wait_child() - handle CTM_IOC_WAIT with CTM_WAIT_CHILD
 * @arg: the ioctl argument; receives the child's exit record
 *
 * Return: 0 or -errno.
 */
int ctm_wait_child(struct ctm_wait *arg);

/**
 * ctm_result() - handle CTM_IOC_RESULT: set the result data of the calling process
 * @arg: the ioctl argument
 *
 * Return: 0, -EINVAL, or -ESRCH if current is not a Continuum process.
 */
int ctm_result(struct ctm_result *arg);

int ctm_fork_init(void);
void ctm_fork_exit(void);

extern const struct ctm_rpc_handler ctm_fork_rpcs[];

#endif /* CTM_FORK_H */
