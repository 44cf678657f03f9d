/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Delivery of signals to processes anywhere in the cluster.
 *
 * The node where a signal is sent is its origin. The origin numbers the signal and sends it
 * directly to the process's host or home node. If no answer comes, it also spreads the signal by
 * gossip, until an acknowledgement arrives or the signal expires. This code does no I/O. It has
 * three parts:
 *
 *  - struct ctm_sig_out, on the origin, decides when to resend, start gossip or give up.
 *  - struct ctm_sig_relay, on every node, holds the signals received by gossip. For each wave
 *    that the origin starts, a node forwards the signal to CTM_SIG_FANOUT random peers in each of
 *    CTM_SIG_ROUNDS rounds. It ignores duplicates, and stops when it sees the acknowledgement.
 *    The table is bounded, and one origin cannot fill it.
 *  - struct ctm_sig_applied records which signals a process has received. It migrates with the
 *    process, so that the next host recognizes a late duplicate.
 *
 * A signal is identified by its origin, the origin's boot id and a sequence number. Each copy also
 * carries the origin's floor, which is the lowest number that the origin is still waiting for.
 * Signals below the floor are never applied, so a process needs only a fixed-size window of
 * numbers above it.
 *
 * Each copy carries its remaining lifetime, and every node subtracts the time for which it held
 * the copy. Clocks are never compared between nodes. An expired copy is dropped, so a signal has
 * to be remembered only a little longer than its lifetime.
 */
#ifndef CTM_CORE_SIGNAL_H
#define CTM_CORE_SIGNAL_H

#include "env.h"
#include "image.h"

#define CTM_SIG_MS		1000000ull		/* times are in ns */
#define CTM_SIG_ROUND		(50 * CTM_SIG_MS)
#define CTM_SIG_FANOUT		3u
#define CTM_SIG_ROUNDS		4u
#define CTM_SIG_HOPS_MAX	32u
#define CTM_SIG_WAVES		4u
#define CTM_SIG_LIFE_MAX_MS	60000u
/* A copy may spend this long in transit and in queues, beyond its stated lifetime. */
#define CTM_SIG_SLACK		(20000 * CTM_SIG_MS)

/* A request is either a signal number from 0 to 64, or one of these. */
#define CTM_SIG_SUSPEND		65u
#define CTM_SIG_RESUME		66u
#define CTM_SIG_DESTROY		67u
#define CTM_SIG_WHAT_MAX	67u

/**
 * struct ctm_sig_id - identifies a signal in the cluster
 * @boot: boot id of the origin
 * @seq: sequence number, from 1 in each boot; 0 means no signal
 * @node: node id of the origin
 */
struct ctm_sig_id {
	u64 boot;
	u64 seq;
	u32 node;
};

static inline bool ctm_sig_id_equal(const struct ctm_sig_id *a, const struct ctm_sig_id *b)
{
	return a->seq == b->seq && a->boot == b->boot && a->node == b->node;
}

/**
 * struct ctm_sig_info - details of a signal that reached an old copy of a migrated process
 * @tid: the target thread; 0 for the whole process; or CTM_PENDING_GROUP plus the pid of another
 *       process in the capsule. With CTM_SIGNAL_GROUP, that pid names a process group.
 * @siginfo: the kernel's siginfo, in x86-64 layout
 */
struct ctm_sig_info {
	u32 tid;
	u8 siginfo[48];
};

/**
 * struct ctm_sig - one copy of a signal
 * @id: identifies the signal
 * @floor: lowest number that the origin is waiting for; at most CTM_SIG_WINDOW - 1 below id.seq
 * @gpid: the target process
 * @what: signal number, CTM_SIG_SUSPEND, CTM_SIG_RESUME or CTM_SIG_DESTROY
 * @flags: 0, CTM_SIGNAL_GROUP for a signal, or CTM_TARGET_* for another request
 * @uid: the sender's real uid
 * @euid: the sender's effective uid
 * @gid: the sender's gid
 * @caller: the sender's CTM_CALLER_* privileges
 * @epoch: the process's epoch when the home node forwarded this copy; 0 if it did not
 * @left_ms: remaining lifetime, up to CTM_SIG_LIFE_MAX_MS
 * @hops: number of times that this copy was forwarded
 * @wave: gossip wave, 1 to CTM_SIG_WAVES; 0 if sent directly to the host or home node
 * @has_info: @info is valid; only with a signal number
 * @info: details to deliver with the signal
 */
struct ctm_sig {
	struct ctm_sig_id id;
	u64 floor;
	u64 gpid;
	u32 what;
	u32 flags;
	u32 uid, euid, gid;
	u32 caller;
	u32 epoch;
	u32 left_ms;
	u8 hops;
	u8 wave;
	bool has_info;
	struct ctm_sig_info info;
};

/**
 * enum ctm_sig_outcome - result of sending a signal (wire values)
 * @CTM_SIG_OPEN: no result yet
 * @CTM_SIG_DELIVERED: the signal was delivered
 * @CTM_SIG_GONE: the process has ended
 * @CTM_SIG_NEVER: the process never existed
 * @CTM_SIG_DENIED: the sender lacks permission
 * @CTM_SIG_FAILED: delivery failed; the errno and the text say why
 * @CTM_SIG_HELD: not final: delivery will be retried; the text says why
 * @CTM_SIG_OUTCOME_MAX: number of values
 */
enum ctm_sig_outcome {
	CTM_SIG_OPEN		= 0,
	CTM_SIG_DELIVERED	= 1,
	CTM_SIG_GONE		= 2,
	CTM_SIG_NEVER		= 3,
	CTM_SIG_DENIED		= 4,
	CTM_SIG_FAILED		= 5,
	CTM_SIG_HELD		= 6,
	CTM_SIG_OUTCOME_MAX
};

#define CTM_SIG_ACK_STOP	255u

static inline bool ctm_sig_final(enum ctm_sig_outcome o)
{
	return o != CTM_SIG_OPEN && o != CTM_SIG_HELD;
}

/**
 * struct ctm_sig_ack - acknowledgement of a signal
 * @id: the signal
 * @outcome: the result
 * @error: positive errno with CTM_SIG_FAILED, otherwise 0
 * @hops: number of times that it was forwarded. CTM_SIG_ACK_STOP marks an acknowledgement that
 *        only stops gossip and is not meant for the origin.
 * @text: one line, NUL-terminated
 *
 * An acknowledgement goes to the origin. It also goes back along the signal's path, in case the
 * origin is not directly reachable. Only the first node on that path also tries the origin;
 * otherwise the origin could receive one copy from every node.
 */
struct ctm_sig_ack {
	struct ctm_sig_id id;
	enum ctm_sig_outcome outcome;
	u32 error;
	u8 hops;
	char text[CTM_REASON_MAX];
};

/* ---- wire format: payloads of CTM_DGRAM_SIGNAL and CTM_DGRAM_SIGNAL_ACK ---- */

struct ctm_sig_wire {
	__le64 boot;
	__le64 seq;
	__le64 floor;
	__le64 gpid;
	__le32 node;
	__le32 uid;
	__le32 euid;
	__le32 gid;
	__le32 epoch;
	__le32 left_ms;
	__le16 caller;
	__le16 flags;
	__le16 what;
	__u8 hops;
	__u8 wave;
};
static_assert(sizeof(struct ctm_sig_wire) == 64, "wire");

/* Wire form of struct ctm_sig_info. It optionally follows struct ctm_sig_wire. */
struct ctm_sig_info_wire {
	__le32 tid;
	__le32 pad;
	__u8 siginfo[48];
};
static_assert(sizeof(struct ctm_sig_info_wire) == 56, "wire");

#define CTM_SIG_WIRE_MAX	(sizeof(struct ctm_sig_wire) + sizeof(struct ctm_sig_info_wire))

struct ctm_sig_ack_wire {
	__le64 boot;
	__le64 seq;
	__le32 node;
	__le16 outcome;
	__le16 error;
	__le16 text_len;
	__u8 hops;
	__u8 pad[5];
	__u8 text[];
};
static_assert(sizeof(struct ctm_sig_ack_wire) == 32, "wire");

/**
 * ctm_sig_put() - encode a signal
 * @buf: output buffer of CTM_SIG_WIRE_MAX bytes
 * @s: the signal
 *
 * Return: the number of bytes written.
 */
size_t ctm_sig_put(void *buf, const struct ctm_sig *s);

/**
 * ctm_sig_get() - decode and validate a signal
 * @s: receives the signal
 * @buf: datagram payload
 * @len: size of the payload
 *
 * Return: 0 or -EBADMSG.
 */
int ctm_sig_get(struct ctm_sig *s, const void *buf, size_t len);

/**
 * ctm_sig_ack_put() - encode an acknowledgement
 * @buf: output buffer of sizeof(struct ctm_sig_ack_wire) + CTM_REASON_MAX bytes
 * @a: the acknowledgement
 *
 * Return: the number of bytes written.
 */
size_t ctm_sig_ack_put(void *buf, const struct ctm_sig_ack *a);

/**
 * ctm_sig_ack_get() - decode and validate an acknowledgement
 * @a: receives the acknowledgement
 * @buf: datagram payload
 * @len: size of the payload
 *
 * Return: 0 or -EBADMSG.
 */
int ctm_sig_ack_get(struct ctm_sig_ack *a, const void *buf, size_t len);

/* ---- at the origin ---- */

/**
 * struct ctm_sig_out - retry state of one signal on its origin; the caller serializes access
 * @until: when to give up
 * @due: when to call ctm_sig_out_step() next
 * @spread_due: when to start the next gossip wave
 * @direct_due: when to send directly again
 * @direct: number of direct sends so far
 * @wave: number of gossip waves so far
 * @outcome: the latest outcome received, or the first final one
 */
struct ctm_sig_out {
	u64 until;
	u64 due;
	u64 spread_due;
	u64 direct_due;
	u32 direct;
	u32 wave;
	enum ctm_sig_outcome outcome;
};

/* Flags returned by ctm_sig_out_step(). */
#define CTM_SIG_DO_SEND		(1u << 0)	/* send directly to the host or home node */
#define CTM_SIG_DO_SPREAD	(1u << 1)	/* call ctm_sig_hear() with wave o->wave */
#define CTM_SIG_DO_GIVE_UP	(1u << 2)	/* the signal has expired without confirmation */

void ctm_sig_out_init(struct ctm_sig_out *o, u64 now, u32 life_ms);
u32 ctm_sig_out_step(struct ctm_sig_out *o, u64 now);

/**
 * ctm_sig_out_ack() - record an acknowledgement on the origin
 * @o: the retry state
 * @outcome: the outcome that was received
 *
 * Return: true if the outcome is final, so that the caller can stop sending.
 */
bool ctm_sig_out_ack(struct ctm_sig_out *o, enum ctm_sig_outcome outcome);

/**
 * ctm_sig_left() - compute the remaining lifetime of a signal
 * @until: expiry time
 * @now: current time
 *
 * Return: milliseconds, at most CTM_SIG_LIFE_MAX_MS; 0 if it has expired.
 */
u32 ctm_sig_left(u64 until, u64 now);

/* ---- gossip ---- */

/**
 * struct ctm_sig_heard - a signal that was received by gossip, or answered on this node
 * @sig: the signal; an id.seq of 0 marks a free slot
 * @until: when the copy expires; the entry is kept CTM_SIG_SLACK longer
 * @due: time of the next forwarding round; 0 for none
 * @from: node that first sent the signal here
 * @error: errno that belongs to @outcome
 * @rounds: forwarding rounds left in this wave
 * @echoes: number of acknowledgements forwarded and stops sent
 * @ours: this node produced @outcome
 * @outcome: the outcome, if known
 */
struct ctm_sig_heard {
	struct ctm_sig sig;
	u64 until;
	u64 due;
	u32 from;
	u32 error;
	u8 rounds;
	u8 echoes;
	bool ours;
	enum ctm_sig_outcome outcome;
};

/**
 * struct ctm_sig_relay - a node's gossip table, protected by one lock of the caller
 * @slot: array provided by the caller
 * @nr: number of entries in @slot
 */
struct ctm_sig_relay {
	struct ctm_sig_heard *slot;
	unsigned int nr;
};

/**
 * enum ctm_sig_news - what to do with a signal that was received by gossip
 * @CTM_SIG_FIRST: it is new: look for the process on this node; it will be forwarded
 * @CTM_SIG_LATER: it is a later wave of a known signal: look again; it will be forwarded again
 * @CTM_SIG_KNOWN: it is a duplicate: do nothing
 * @CTM_SIG_ANSWERED: its outcome is known: repeat the acknowledgement
 * @CTM_SIG_FULL: the table, or the origin's share, is full: only look for the process
 */
enum ctm_sig_news {
	CTM_SIG_FIRST,
	CTM_SIG_LATER,
	CTM_SIG_KNOWN,
	CTM_SIG_ANSWERED,
	CTM_SIG_FULL,
};

/**
 * ctm_sig_hear() - enter a gossiped signal in the table
 * @t: the table
 * @s: the signal
 * @from: node that sent it; this node, if the gossip starts here
 * @now: current time
 *
 * Return: what the caller should do.
 */
enum ctm_sig_news ctm_sig_hear(struct ctm_sig_relay *t, const struct ctm_sig *s, u32 from, u64 now);

/**
 * ctm_sig_pass() - get the next signal that is due to be forwarded
 * @t: the table
 * @now: current time
 * @out: receives the copy. Send it to CTM_SIG_FANOUT random peers, except @from and the origin.
 * @from: receives the node that first sent the signal here
 *
 * Return: false if no signal is due.
 */
bool ctm_sig_pass(struct ctm_sig_relay *t, u64 now, struct ctm_sig *out, u32 *from);

/**
 * ctm_sig_due() - tell when to call ctm_sig_pass() next
 * @t: the table
 *
 * Return: the time, or 0 if nothing is waiting.
 */
u64 ctm_sig_due(const struct ctm_sig_relay *t);

/**
 * ctm_sig_answered() - remember an outcome that this node has produced
 * @t: the table
 * @s: the signal
 * @from: node that sent it here
 * @outcome: the outcome
 * @error: positive errno with CTM_SIG_FAILED
 * @now: current time
 */
void ctm_sig_answered(struct ctm_sig_relay *t, const struct ctm_sig *s, u32 from,
		      enum ctm_sig_outcome outcome, u32 error, u64 now);

/**
 * ctm_sig_recall() - look up the outcome of a signal of which another copy has arrived
 * @t: the table
 * @id: the signal
 * @a: receives the acknowledgement. Send it to the origin and to the sender of the copy; if its
 *     hops is CTM_SIG_ACK_STOP, only to the sender.
 *
 * Return: the outcome in @a. If there is nothing to send, CTM_SIG_OPEN (the outcome is unknown)
 * or CTM_SIG_HELD (it has been repeated often enough).
 */
enum ctm_sig_outcome ctm_sig_recall(struct ctm_sig_relay *t, const struct ctm_sig_id *id,
				    struct ctm_sig_ack *a);

/* Flags returned by ctm_sig_echo(). */
#define CTM_SIG_TO_ORIGIN	(1u << 0)
#define CTM_SIG_TO_FROM		(1u << 1)

/**
 * ctm_sig_echo() - handle an acknowledgement in transit; a final one stops the gossip
 * @t: the table
 * @a: the acknowledgement; its hops is incremented if it is to be forwarded
 * @from: receives the node that first sent the signal here
 *
 * Return: CTM_SIG_TO_* flags that say where to forward the acknowledgement, or 0.
 */
u32 ctm_sig_echo(struct ctm_sig_relay *t, struct ctm_sig_ack *a, u32 *from);

/* ---- signals applied to a process ---- */

#define CTM_SIG_WINDOW		(CTM_APPLIED_BITS)
#define CTM_SIG_ORIGINS		(CTM_APPLIED_MAX)

/**
 * struct ctm_sig_origin - the signals from one boot of one origin that a process has received
 * @boot: boot id of the origin; 0 marks a free slot
 * @floor: signals with lower numbers are no longer applied
 * @expires: time after which no more duplicates can arrive
 * @bits: bit n % CTM_SIG_WINDOW is set if signal n was applied; valid from @floor upwards
 * @node: node id of the origin
 * @fresh: changed since the last ctm_sig_applied_save()
 */
struct ctm_sig_origin {
	u64 boot;
	u64 floor;
	u64 expires;
	u64 bits[CTM_SIG_WINDOW / 64];
	u32 node;
	bool fresh;
};

/**
 * struct ctm_sig_applied - the signals that a process has received
 * @v: one entry for each origin
 *
 * The caller zeroes the structure before use and serializes access.
 */
struct ctm_sig_applied {
	struct ctm_sig_origin v[CTM_SIG_ORIGINS];
};

/**
 * enum ctm_sig_verdict - whether to apply a signal
 * @CTM_SIG_NEW: apply it, then call ctm_sig_applied_note()
 * @CTM_SIG_DONE: it was already applied: acknowledge it again
 * @CTM_SIG_SETTLED: the origin is no longer waiting for it: drop it
 * @CTM_SIG_CROWDED: too many origins are active: it cannot be applied now
 */
enum ctm_sig_verdict {
	CTM_SIG_NEW,
	CTM_SIG_DONE,
	CTM_SIG_SETTLED,
	CTM_SIG_CROWDED,
};

/**
 * ctm_sig_applied_check() - decide whether to apply a signal to a process
 * @a: the process's record
 * @s: the signal
 * @now: current time
 *
 * Return: the decision.
 */
enum ctm_sig_verdict ctm_sig_applied_check(struct ctm_sig_applied *a, const struct ctm_sig *s,
					   u64 now);

/**
 * ctm_sig_applied_note() - record that a signal has been applied
 * @a: the process's record; it must not have changed since the verdict CTM_SIG_NEW
 * @s: the signal
 * @now: current time
 */
void ctm_sig_applied_note(struct ctm_sig_applied *a, const struct ctm_sig *s, u64 now);

/**
 * ctm_sig_applied_save() - export the record for a migration
 * @a: the process's record
 * @out: array of CTM_SIG_ORIGINS entries
 * @all: true to export all origins, false to export those that changed since the last call
 * @now: current time
 *
 * Return: the number of entries stored in @out.
 */
unsigned int ctm_sig_applied_save(struct ctm_sig_applied *a, struct ctm_rec_applied *out, bool all,
				  u64 now);

/**
 * ctm_sig_applied_load() - merge entries that another host has exported
 * @a: the process's record
 * @in: the entries, already validated with ctm_applied_ok()
 * @n: number of entries
 * @now: current time
 */
void ctm_sig_applied_load(struct ctm_sig_applied *a, const struct ctm_rec_applied *in,
			  unsigned int n, u64 now);

#endif /* CTM_CORE_SIGNAL_H */
