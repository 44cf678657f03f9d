/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Assembles handoffs from their phase events and keeps histograms of the durations.
 */
#ifndef CONTINUUMCTL_TRACE_H
#define CONTINUUMCTL_TRACE_H

#include <stdbool.h>

#include "continuumctl/util/output.h"
#include "trace_bpf.h"

#define TRACE_PHASE_MAX		48
#define TRACE_SPAN_MAX		24
#define TRACE_UNDER_WAY		256	/* handoffs tracked at once; the oldest is evicted */

/* The interval between two phases of the handoff_phase tracepoint. */
struct trace_span {
	const char *name, *meaning;
	uint32_t from, to;
};

extern const struct trace_span trace_spans[TRACE_SPAN_MAX + 1];	/* ends with a NULL name */

/* One handoff attempt as seen by one node. An entry of @ns is 0 if that phase was not seen. */
struct trace_handoff {
	uint64_t gpid, bytes;
	uint32_t epoch, attempt;
	bool source;
	uint64_t ns[TRACE_PHASE_MAX];
};

struct trace {
	struct trace_handoff under_way[TRACE_UNDER_WAY];
	unsigned int used, next;
	struct trace_histogram spans[TRACE_SPAN_MAX];
	struct trace_histogram bytes;	/* sizes of completed handoffs, in bytes */
	/* Called when a handoff has completed on this node, as source or as destination. */
	void (*done)(const struct trace_handoff *handoff, void *data);
	void *data;
};

void trace_count(struct trace_histogram *h, uint64_t value);
void trace_take(struct trace *trace, const struct trace_phase *phase);

/**
 * trace_handoff_json() - convert a handoff to JSON
 * @handoff: the handoff
 * @gpid: its printed GPID
 *
 * Return: a new object, owned by the caller.
 */
struct json_object *trace_handoff_json(const struct trace_handoff *handoff, const char *gpid);

/**
 * trace_json() - convert all histograms to JSON
 * @trace: the state
 * @kernel: the histograms of trace.bpf.c
 *
 * Return: a new array, owned by the caller.
 */
struct json_object *trace_json(const struct trace *trace, const struct trace_histogram *kernel);
void trace_print(const struct trace *trace, const struct trace_histogram *kernel);

#endif /* CONTINUUMCTL_TRACE_H */
