/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Lists the processes of the whole cluster.
 */
#ifndef CTM_LIFECYCLE_LIST_H
#define CTM_LIFECYCLE_LIST_H

#include <linux/continuum.h>
#include <linux/types.h>

/**
 * ctm_process_snapshot() - all processes of the cluster, as far as nodes answer
 * @out: kvmalloc'ed array.  Context: process, waits for peers (up to 2 s each).
 */
int ctm_process_snapshot(struct ctm_info **out, unsigned int *n, bool ended);

#endif /* CTM_LIFECYCLE_LIST_H */
