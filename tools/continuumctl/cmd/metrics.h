/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Metrics of this node and its peers, in the Prometheus text format.
 */
#ifndef CONTINUUMCTL_METRICS_H
#define CONTINUUMCTL_METRICS_H

#include <stdio.h>

#include "continuumctl/util/ctl.h"

/* The data to export. */
struct metrics {
	const struct node *node;	/* NULL: the module is not loaded */
	const struct peer *peers;
	size_t peer_count;
	const struct ctm_info *processes;
	size_t process_count;
	const struct ctm_progress *progress;	/* for each process, or NULL; round 0: no pre-copy */
	const struct store *store;	/* of this node; NULL: not known */
	bool each_process;		/* also export a sample for each local process */
};

/**
 * metrics_print() - write a document in version 0.0.4 of the text format
 * @to: the stream
 * @metrics: the data
 */
void metrics_print(FILE *to, const struct metrics *metrics);

#endif /* CONTINUUMCTL_METRICS_H */
