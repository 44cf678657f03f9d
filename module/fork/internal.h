/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Internal interfaces of distributed fork.
 *
 *   parent.c  the caller's side: chooses destinations, dumps, collects reports
 *   child.c   a destination: stores the image and restores children from it
 *   home.c    the family's home node: decides which children exist, keeps exit records
 */
#ifndef CTM_FORK_PRIV_H
#define CTM_FORK_PRIV_H

#include "core/handoff.h"
#include "fork/parent.h"
#include "migrate/image_buf.h"
#include "net/transport.h"

/* How long START and CLOSE are retried while the home node does not answer. */
#define CTM_FORK_RETRY	(120 * HZ)

/* ---- home.c ---- */

/**
 * ctm_fork_reserve() - reserve GPIDs for children at the home node
 * @p: the parent, which runs on this node
 * @count: the number of children
 * @first: receives the first of @count consecutive GPIDs and pid ranges
 *
 * Return: 0, -EAGAIN if the family's budget is exhausted, -ENOBUFS if too many ended children have
 * not been waited for, -EUSERS, -ESTALE, -ESRCH, or an error of ctm_protect_forks() or ctm_rpc().
 */
int ctm_fork_reserve(struct ctm_process *p, u32 count, struct ctm_fork_reserved *first);

/**
 * ctm_fork_start() - ask the home node whether a child may run on this node
 * @gpid: the child
 *
 * The home node's decision is final.
 *
 * Return: 0 if the child now exists here, or -ECANCELED if it never will. After any other error
 * the outcome is unknown.
 */
int ctm_fork_start(u64 gpid);

/**
 * ctm_fork_close() - cancel the reserved children that have not started
 * @parent: GPID of the parent
 * @first: the first reserved GPID
 * @count: the number of reserved GPIDs
 * @made: bitmap that receives one set bit for each child that exists
 *
 * Return: 0 or an error of ctm_rpc().
 */
int ctm_fork_close(u64 parent, u64 first, u32 count, unsigned long *made);

/**
 * ctm_fork_home_boot() - get the boot ID of a process's home node
 * @gpid: the process
 *
 * Return: The boot ID, or 0 if the node is unknown.
 */
u64 ctm_fork_home_boot(u64 gpid);

int ctm_fork_home_init(void);
void ctm_fork_home_exit(void);

/* ---- child.c ---- */

struct ctm_fork_batch;

/**
 * typedef ctm_fork_report - callback that reports the outcome for one child
 * @arg: the argument given to ctm_fork_batch_begin()
 * @gpid: the child
 * @err: 0 if the child runs, or -errno if it was not created
 * @why: the reason for @err; may be empty
 *
 * Context: A worker. Several calls may run concurrently.
 */
typedef void (*ctm_fork_report)(void *arg, u64 gpid, int err, const char *why);

/**
 * ctm_fork_batch_begin() - start restoring children in the background
 * @image: a complete image; the function takes its own reference
 * @o: the OFFER payload, which is copied
 * @b: the BEGIN payload, which is copied
 * @parent: GPID of the parent
 * @source: the parent's node
 * @source_boot: boot ID of that node
 * @index_at: user address at which each child finds its index
 * @children: the children to restore; the array is copied
 * @n: the number of @children
 * @report: called once for each child
 * @arg: passed to @report
 *
 * Return: A handle for ctm_fork_batch_end(), or ERR_PTR(-ENOMEM).
 */
struct ctm_fork_batch *ctm_fork_batch_begin(struct ctm_image_buf *image,
					    const struct ctm_ho_offer *o,
					    const struct ctm_ho_begin *b, u64 parent, u32 source,
					    u64 source_boot, u64 index_at,
					    const struct ctm_ho_child *children, u32 n,
					    ctm_fork_report report, void *arg);

/**
 * ctm_fork_batch_stop() - start no more children, and report the rest as cancelled
 * @f: the handle
 */
void ctm_fork_batch_stop(struct ctm_fork_batch *f);

/**
 * ctm_fork_batch_over() - wait a limited time for all children to be reported
 * @f: the handle
 * @ms: timeout in milliseconds
 *
 * Return: True if all have been reported.
 */
bool ctm_fork_batch_over(struct ctm_fork_batch *f, unsigned int ms);

/**
 * ctm_fork_batch_end() - wait until all children are reported, then free the handle
 * @f: the handle
 */
void ctm_fork_batch_end(struct ctm_fork_batch *f);

int ctm_fork_batch_init(void);
void ctm_fork_batch_exit(void);

#endif /* CTM_FORK_PRIV_H */
