// SPDX-License-Identifier: GPL-2.0
/*
 * The BPF program of continuumctl trace. It attaches to the module's tracepoints.
 *
 * Phase events are rare and are passed to user space one by one. Ticks and signals are frequent
 * and are aggregated here. The number of bytes sent is stored and reported with the next phase.
 *
 * The module has no BTF if it was built without vmlinux, so its records are read at their
 * documented offsets. Only the size of the common header, struct trace_entry, depends on the
 * kernel. CO-RE relocates it from the running kernel's BTF.
 */
#include <linux/bpf.h>
#include <bpf/bpf_core_read.h>
#include <bpf/bpf_helpers.h>

#include "trace_bpf.h"

struct trace_entry {
	unsigned short type;
	unsigned char flags, preempt_count;
	int pid;
} __attribute__((preserve_access_index));

/* These layouts must match the module's tracepoint definitions. */
struct phase_record {
	__u64 gpid, ns;
	__u32 epoch, attempt, phase;
};

struct sent_record {
	__u64 total;
	__u32 peer, channel, bytes;
};

struct signal_record {
	__u64 gpid, ns, took_ns;
	__u32 what;
	int error;
};

struct tick_record {
	__u64 gpid, cost_ns;
};

const volatile __u64 only_gpid;		/* 0: all */

struct trace_histogram histograms[TRACE_HISTOGRAMS];

struct {
	__uint(type, BPF_MAP_TYPE_RINGBUF);
	__uint(max_entries, 256 * 1024);
} phases SEC(".maps");

/* Bytes sent on the handoff connection, keyed by the task that runs the handoff. */
struct {
	__uint(type, BPF_MAP_TYPE_LRU_HASH);
	__uint(max_entries, 1024);
	__type(key, __u64);
	__type(value, __u64);
} sent SEC(".maps");

__u64 phases_lost;

/* The fields start at the next multiple of 8 after the header. */
static __always_inline const void *record_of(const void *context)
{
	return context + ((bpf_core_type_size(struct trace_entry) + 7) & ~7UL);
}

static __always_inline int read_record(void *to, __u32 size, const void *context)
{
	return bpf_probe_read_kernel(to, size, record_of(context));
}

static __always_inline void count_sample(__u32 which, __u64 ns)
{
	struct trace_histogram *h;
	__u32 bucket = 0;

	if (which >= TRACE_HISTOGRAMS)
		return;
	h = &histograms[which];
	for (__u64 rest = ns; rest > 1 && bucket < TRACE_BUCKETS - 1; rest >>= 1)
		bucket++;
	__sync_fetch_and_add(&h->count, 1);
	__sync_fetch_and_add(&h->sum, ns);
	if (bucket < TRACE_BUCKETS)
		__sync_fetch_and_add(&h->buckets[bucket], 1);
	/* Concurrent updates can lose a minimum or maximum, which is acceptable here. */
	if (ns > h->max)
		h->max = ns;
	if (!h->min || ns < h->min)
		h->min = ns;
}

static __always_inline int wanted(__u64 gpid)
{
	return !only_gpid || only_gpid == gpid;
}

SEC("tp/continuum/handoff_phase")
int on_phase(void *context)
{
	__u64 task = bpf_get_current_pid_tgid();
	struct trace_phase *phase;
	struct phase_record r;
	__u64 *bytes;

	if (read_record(&r, sizeof(r), context) || !wanted(r.gpid))
		return 0;
	phase = bpf_ringbuf_reserve(&phases, sizeof(*phase), 0);
	if (!phase) {
		__sync_fetch_and_add(&phases_lost, 1);
		return 0;
	}
	bytes = bpf_map_lookup_elem(&sent, &task);
	phase->gpid = r.gpid;
	phase->ns = r.ns;
	phase->epoch = r.epoch;
	phase->attempt = r.attempt;
	phase->phase = r.phase;
	phase->reserved = 0;
	phase->bytes = bytes ? *bytes : 0;
	bpf_ringbuf_submit(phase, 0);
	return 0;
}

SEC("tp/continuum/precopy_round")
int on_round(void *context)
{
	struct trace_round r = {};

	if (!read_record(&r, sizeof(r) - sizeof(r.reserved), context) && wanted(r.gpid) &&
	    bpf_ringbuf_output(&phases, &r, sizeof(r), 0))
		__sync_fetch_and_add(&phases_lost, 1);
	return 0;
}

SEC("tp/continuum/conn_sent")
int on_sent(void *context)
{
	__u64 task = bpf_get_current_pid_tgid();
	struct sent_record r;

	if (!read_record(&r, sizeof(r), context) && r.channel == TRACE_CHANNEL_HANDOFF)
		bpf_map_update_elem(&sent, &task, &r.total, BPF_ANY);
	return 0;
}

SEC("tp/continuum/signal_sent")
int on_signal(void *context)
{
	struct signal_record r;

	if (!read_record(&r, sizeof(r), context) && wanted(r.gpid))
		count_sample(r.error ? TRACE_SIGNAL_FAILED : TRACE_SIGNAL, r.took_ns);
	return 0;
}

SEC("tp/continuum/tick_hook")
int on_tick(void *context)
{
	struct tick_record r;

	if (read_record(&r, sizeof(r), context))
		return 0;
	if (!r.gpid && !only_gpid)
		count_sample(TRACE_TICK_MISS, r.cost_ns);
	else if (r.gpid && wanted(r.gpid))
		count_sample(TRACE_TICK_HIT, r.cost_ns);
	return 0;
}

char LICENSE[] SEC("license") = "GPL";
