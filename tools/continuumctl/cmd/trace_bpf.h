/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Definitions shared by the BPF program trace.bpf.c and user space.
 */
#ifndef CONTINUUMCTL_TRACE_BPF_H
#define CONTINUUMCTL_TRACE_BPF_H

#include <linux/types.h>

#define TRACE_BUCKETS		40	/* bucket N covers 2^N to 2^(N+1) ns */
#define TRACE_CHANNEL_HANDOFF	2	/* CTM_CHANNEL_HANDOFF of the module */

enum {
	TRACE_SIGNAL,
	TRACE_SIGNAL_FAILED,
	TRACE_TICK_HIT,
	TRACE_TICK_MISS,
	TRACE_HISTOGRAMS,
};

/* A histogram of nanoseconds. @min and @max are 0 while it is empty. */
struct trace_histogram {
	__u64 count, sum, min, max;
	__u64 buckets[TRACE_BUCKETS];
};

/* A handoff_phase event, with the @bytes that the reporting task had sent by then. */
struct trace_phase {
	__u64 gpid, ns, bytes;
	__u32 epoch, attempt, phase, reserved;
};

/* A precopy_round event, in the layout of that tracepoint. Its size tells it from a phase. */
struct trace_round {
	__u64 gpid, remaining, dirty_rate, expected_us;
	__u32 round, speed;
	__u64 reserved;
};

#endif /* CONTINUUMCTL_TRACE_BPF_H */
