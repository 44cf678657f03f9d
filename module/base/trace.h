/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tracepoints for migrations, signals, the tick hook and the block store.
 *
 * They are a stable interface (docs/performance.md). Events keep their names, and fields keep their
 * names and their offsets after struct trace_entry. New fields go at the end, and new phases get
 * new numbers. continuumctl trace relies on this, because a module built without vmlinux, as by
 * DKMS, has no BTF.
 *
 * The events in /sys/kernel/tracing/events/continuum:
 *
 *   handoff_phase
 *       Each phase of an attempt, on either side.
 *   handoff_record
 *       Each image record that the source writes or the restorer receives. The restorer gets all
 *       records that have arrived, up to the next PAGES, and asks again when it has applied them.
 *   precopy_round
 *       Each round that the source sends while the process runs. `remaining` is its size in bytes,
 *       `dirty_rate` is in bytes per second, and `expected_us` is the downtime of a stop now.
 *   conn_sent
 *       Each chunk that the transport takes from the current task. `total` is the number of bytes
 *       that the connection has sent.
 *   signal_sent
 *       Each signal sent from here, once its result is known. `what` is above 64 for suspend,
 *       resume and destroy. `error` is 0 if it was delivered; `took_ns` is the time to the result.
 *   tick_hook
 *       Each scheduler tick that hits a user task. `cost_ns` is the time in the hook, without
 *       ftrace's trampoline. `gpid` is the process that it hit, or 0.
 *   block
 *       Each block that this node stores for a peer, serves, copies or drops. `name` is the start
 *       of the block's name.
 *
 * `ns` is the node's CLOCK_MONOTONIC, regardless of the trace clock.
 */
#undef TRACE_SYSTEM
#define TRACE_SYSTEM continuum

#if !defined(CTM_TRACE_H) || defined(TRACE_HEADER_MULTI_READ)
#define CTM_TRACE_H

#include <linux/ktime.h>
#include <linux/tracepoint.h>

#include "compat/compat.h"

#include "core/handoff.h"
#include "core/precopy.h"

#ifndef CTM_PHASES
/*
 * Phases of the source (below 32):
 *
 *   offer      OFFER is sent
 *   accepted   ACCEPT has arrived
 *   begin      BEGIN is sent, normally before the freeze
 *   ready      READY has arrived
 *   round      a round of pre-copy begins
 *   freeze     the downtime begins
 *   frozen     the process is frozen
 *   pages      all records before the first page are written
 *   end        END is written
 *   prepared   PREPARED has arrived
 *   commit     COMMIT is sent
 *   started    STARTED has arrived; the downtime ends
 *   released   the old copy is dead
 *
 * Phases of the destination (from 32):
 *
 *   offered    OFFER has arrived
 *   accept     ACCEPT is sent
 *   begun      BEGIN has arrived, and a keeper is woken
 *   woken      the keeper runs
 *   leader     the restorer asks for its first record
 *   waiting    the first thread is in the last wait
 *   built      all threads are in the last wait
 *   committed  COMMIT has arrived
 *   go         the threads may resume
 *   running    the last thread returns to the program
 */
#define CTM_PHASES(P)							\
	P(OFFER, 0, "offer") P(ACCEPTED, 1, "accepted")			\
	P(FREEZE, 2, "freeze") P(FROZEN, 3, "frozen")			\
	P(BEGIN, 4, "begin") P(PAGES, 5, "pages") P(END, 6, "end")	\
	P(PREPARED, 7, "prepared") P(COMMIT, 8, "commit")		\
	P(STARTED, 9, "started") P(RELEASED, 10, "released")		\
	P(READY, 11, "ready") P(ROUND, 12, "round")			\
	P(OFFERED, 32, "offered") P(ACCEPT, 33, "accept")		\
	P(BEGUN, 34, "begun") P(WOKEN, 35, "woken")			\
	P(LEADER, 36, "leader") P(WAITING, 37, "waiting")		\
	P(BUILT, 38, "built") P(COMMITTED, 39, "committed")		\
	P(GO, 40, "go") P(RUNNING, 41, "running")

#define CTM_PHASE_ENUM(name, nr, text)		CTM_PHASE_##name = nr,
#define CTM_PHASE_SYMBOL(name, nr, text)	{ nr, text },

enum ctm_phase { CTM_PHASES(CTM_PHASE_ENUM) };

/*
 * stored: stored for `node`, or refused. given: served to `node`. copied: sent to `node` for repair
 * or rebalancing. let go: dropped, because other nodes have it.
 */
#define CTM_BLOCK_DEEDS(P)						\
	P(STORED, 0, "stored") P(GIVEN, 1, "given") P(COPIED, 2, "copied") P(LET_GO, 3, "let go")

#define CTM_BLOCK_ENUM(name, nr, text)		CTM_BLOCK_##name = nr,
enum ctm_block_deed { CTM_BLOCK_DEEDS(CTM_BLOCK_ENUM) };
#endif

/* The phase begins now. */
#define ctm_trace_phase(id, phase)	trace_handoff_phase(id, phase, 0)

TRACE_EVENT(handoff_phase,
	TP_PROTO(const struct ctm_ho_id *id, enum ctm_phase phase, ktime_t since),
	TP_ARGS(id, phase, since),
	TP_STRUCT__entry(
		__field(u64, gpid)
		__field(u64, ns)
		__field(u32, epoch)
		__field(u32, attempt)
		__field(u32, phase)
	),
	TP_fast_assign(
		__entry->gpid = id->gpid;
		__entry->ns = ktime_to_ns(since ?: ktime_get());
		__entry->epoch = id->epoch;
		__entry->attempt = id->attempt;
		__entry->phase = phase;
	),
	TP_printk("gpid=%llx epoch=%u attempt=%u phase=%s ns=%llu",
		  __entry->gpid, __entry->epoch, __entry->attempt,
		  __print_symbolic(__entry->phase, CTM_PHASES(CTM_PHASE_SYMBOL) { -1, NULL }),
		  __entry->ns)
);

TRACE_EVENT(handoff_record,
	TP_PROTO(const struct ctm_ho_id *id, u32 type, u32 len, bool source),
	TP_ARGS(id, type, len, source),
	TP_STRUCT__entry(
		__field(u64, gpid)
		__field(u64, ns)
		__field(u32, epoch)
		__field(u32, attempt)
		__field(u32, type)
		__field(u32, len)
		__field(bool, source)
	),
	TP_fast_assign(
		__entry->gpid = id->gpid;
		__entry->ns = ktime_get_ns();
		__entry->epoch = id->epoch;
		__entry->attempt = id->attempt;
		__entry->type = type;
		__entry->len = len;
		__entry->source = source;
	),
	TP_printk("gpid=%llx epoch=%u attempt=%u %s type=%u len=%u ns=%llu",
		  __entry->gpid, __entry->epoch, __entry->attempt,
		  __entry->source ? "written" : "given", __entry->type, __entry->len, __entry->ns)
);

TRACE_EVENT(precopy_round,
	TP_PROTO(const struct ctm_ho_id *id, const struct ctm_pc *pc),
	TP_ARGS(id, pc),
	TP_STRUCT__entry(
		__field(u64, gpid)
		__field(u64, remaining)
		__field(u64, dirty_rate)
		__field(u64, expected_us)
		__field(u32, round)
		__field(u32, speed)
	),
	TP_fast_assign(
		__entry->gpid = id->gpid;
		__entry->remaining = pc->rest;
		__entry->dirty_rate = pc->dirty_rate;
		__entry->expected_us = pc->expected_us;
		__entry->round = pc->rounds + 1;
		__entry->speed = pc->speed;
	),
	TP_printk("gpid=%llx round=%u remaining=%llu dirty_rate=%llu expected_us=%llu speed=%u",
		  __entry->gpid, __entry->round, __entry->remaining, __entry->dirty_rate,
		  __entry->expected_us, __entry->speed)
);

TRACE_EVENT(conn_sent,
	TP_PROTO(u32 peer, u32 channel, u32 bytes, u64 total),
	TP_ARGS(peer, channel, bytes, total),
	TP_STRUCT__entry(
		__field(u64, total)
		__field(u32, peer)
		__field(u32, channel)
		__field(u32, bytes)
	),
	TP_fast_assign(
		__entry->total = total;
		__entry->peer = peer;
		__entry->channel = channel;
		__entry->bytes = bytes;
	),
	TP_printk("peer=%x channel=%u bytes=%u total=%llu",
		  __entry->peer, __entry->channel, __entry->bytes, __entry->total)
);

TRACE_EVENT(signal_sent,
	TP_PROTO(u64 gpid, u32 what, int error, u64 began),
	TP_ARGS(gpid, what, error, began),
	TP_STRUCT__entry(
		__field(u64, gpid)
		__field(u64, ns)
		__field(u64, took_ns)
		__field(u32, what)
		__field(int, error)
	),
	TP_fast_assign(
		__entry->gpid = gpid;
		__entry->ns = ktime_get_ns();
		__entry->took_ns = __entry->ns - began;
		__entry->what = what;
		__entry->error = error;
	),
	TP_printk("gpid=%llx what=%u error=%d took_ns=%llu ns=%llu", __entry->gpid, __entry->what,
		  __entry->error, __entry->took_ns, __entry->ns)
);

TRACE_EVENT(tick_hook,
	TP_PROTO(u64 gpid, u64 cost_ns),
	TP_ARGS(gpid, cost_ns),
	TP_STRUCT__entry(
		__field(u64, gpid)
		__field(u64, cost_ns)
	),
	TP_fast_assign(
		__entry->gpid = gpid;
		__entry->cost_ns = cost_ns;
	),
	TP_printk("gpid=%llx cost_ns=%llu", __entry->gpid, __entry->cost_ns)
);

TRACE_EVENT(block,
	TP_PROTO(const u8 *name, enum ctm_block_deed deed, u32 len, u32 node, int error),
	TP_ARGS(name, deed, len, node, error),
	TP_STRUCT__entry(
		__field(u64, name)
		__field(u64, ns)
		__field(u32, deed)
		__field(u32, len)
		__field(u32, node)
		__field(int, error)
	),
	TP_fast_assign(
		__entry->name = get_unaligned_be64(name);
		__entry->ns = ktime_get_ns();
		__entry->deed = deed;
		__entry->len = len;
		__entry->node = node;
		__entry->error = error;
	),
	TP_printk("name=%016llx %s len=%u node=%x error=%d ns=%llu", __entry->name,
		  __print_symbolic(__entry->deed, CTM_BLOCK_DEEDS(CTM_PHASE_SYMBOL) { -1, NULL }),
		  __entry->len, __entry->node, __entry->error, __entry->ns)
);

#endif /* CTM_TRACE_H */

/* Outside the include guard, because this header is read several times. */
#undef TRACE_INCLUDE_PATH
#define TRACE_INCLUDE_PATH base
#undef TRACE_INCLUDE_FILE
#define TRACE_INCLUDE_FILE trace
#include <trace/define_trace.h>
