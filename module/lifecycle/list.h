/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Lists the processes of the whole cluster.
 */
#ifndef CTM_LIFECYCLE_LIST_H
#define CTM_LIFECYCLE_LIST_H

#include <linux/continuum.h>
#include <linux/types.h>

/**
 * ctm_process_snapshot() - list the processes of all nodes that answer
 * @out: receives the array; free it with kvfree()
 * @n: receives the number of entries
 * @ended: include exit records
 *
 * Context: may sleep; waits up to 2 s for each peer.
 * Return: 0 or a negative errno.
 */
int ctm_process_snapshot(struct ctm_info **out, unsigned int *n, bool ended);

#endif /* CTM_LIFECYCLE_LIST_H */
