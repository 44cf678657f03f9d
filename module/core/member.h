/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Cluster membership: SWIM with the Lifeguard extensions.
 *
 * A struct ctm_mb is one node's view of the cluster. This code does no I/O. It takes events with
 * a timestamp from any monotonic clock, and returns actions to be performed in order. Datagrams
 * are built by ctm_mb_encode() when they are sent. The caller (net/gossip.c or
 * selftests/sim/member.c) serializes all calls and keeps the addresses, keys and names. It also
 * provides the only memory that this code uses: ctm_mb_size() bytes.
 *
 * The protocol comes from two papers:
 *
 *   A. Das, I. Gupta, A. Motivala: SWIM: Scalable Weakly-consistent Infection-style Process Group
 *   Membership Protocol, DSN 2002. In each period, a node probes one member. It walks a ring that
 *   it shuffles after each lap, so every member is probed within 2n - 1 periods. A probe is a
 *   PING, followed by a PING_REQ through several proxies if no ACK arrives in time. A member that
 *   answers neither becomes SUSPECT, and later DEAD, unless it refutes the suspicion by raising
 *   its incarnation number. State changes are piggybacked on all datagrams. Each change is sent
 *   lambda * log(n) times, and the least-sent changes go first.
 *
 *   A. Dadgar, J. Phillips, J. Currey: Lifeguard: Local Health Awareness for More Accurate Failure
 *   Detection, DSN-W 2018. A node keeps a health score that multiplies its period and timeouts.
 *   Failed probes, missing NACKs and refuted suspicions raise the score, and successful probes
 *   lower it. A suspicion starts with a long timeout, which each independent confirmation
 *   shortens. The next datagram to a suspected member always tells it of the suspicion (the buddy
 *   system).
 *
 * Continuum adds the following:
 *   - A node that notices that it was stalled extends all its timeouts by the lost time, so that
 *     it does not blame others for its own silence.
 *   - A ping is repeated until the period ends, even while proxies are trying. Otherwise, with
 *     thousands of nodes, packet loss would cause more suspicions than the datagrams can carry.
 *   - A completed handshake (ctm_mb_met()) counts as an ACK. Only a handshake can change a
 *     member's boot id, because only it proves that the id is current.
 *   - A node periodically attempts a handshake with a dead member, so that partitions heal. If it
 *     succeeds, the node marks the member alive and raises the member's incarnation by one. The
 *     member adopts that number when it learns of it.
 *   - Every datagram carries the sender's node status, and the freshest loads from a random sample
 *     of other members. A sequence number tells which of two reports is newer.
 *   - Between probes, a node sends PUSH datagrams to random members. These are not answered.
 */
#ifndef CTM_CORE_MEMBER_H
#define CTM_CORE_MEMBER_H

#include "env.h"
#include "wire.h"

#define CTM_MB_MAX		4096u	/* maximum members, excluding this node */
#define CTM_MB_SEC		1000000000ull

/* State of a member. The values match enum ctm_peer_state and are used on the wire. */
enum ctm_mb_state {
	CTM_MB_NONE	= 0,
	CTM_MB_ALIVE	= 1,
	CTM_MB_SUSPECT	= 2,
	CTM_MB_DEAD	= 3,
	CTM_MB_LEFT	= 4,
};

/* ---- wire format ---- */

enum ctm_mb_kind {
	CTM_MB_PING	= 1,	/* the receiver answers with ACK */
	CTM_MB_PING_REQ	= 2,	/* the receiver pings @target and answers ACK or NACK */
	CTM_MB_ACK	= 3,
	CTM_MB_NACK	= 4,
	CTM_MB_PUSH	= 5,	/* only carries updates and loads */
};

/**
 * struct ctm_wire_mb - start of a CTM_DGRAM_MEMBER payload; updates, addresses and loads follow
 * @kind: enum ctm_mb_kind
 * @health: the sender's health score, for information only
 * @updates: number of struct ctm_wire_mb_update
 * @addrs: number of struct ctm_wire_mb_addr; they belong to the first @addrs updates
 * @loads: number of struct ctm_wire_mb_load
 * @pad: zero
 * @inc: the sender's incarnation
 * @seq: probe number, chosen by the node that started the probe
 * @target: id of the node being probed; 0 for PING and PUSH
 * @report_seq: sequence number of @report
 * @report: the sender's node status
 */
struct ctm_wire_mb {
	__u8 kind;
	__u8 health;
	__u8 updates;
	__u8 addrs;
	__u8 loads;
	__u8 pad[3];
	__le32 inc;
	__le32 seq;
	__le32 target;
	__le32 report_seq;
	struct ctm_wire_report report;
};
static_assert(sizeof(struct ctm_wire_mb) == 192, "wire format");

/**
 * struct ctm_wire_mb_update - a state change of one member
 * @boot: the member's boot id
 * @id: the member's node id
 * @inc: the member's incarnation
 * @from: for SUSPECT: a node that suspects the member; otherwise 0
 * @state: enum ctm_mb_state
 * @pad: zero
 */
struct ctm_wire_mb_update {
	__le64 boot;
	__le32 id;
	__le32 inc;
	__le32 from;
	__u8 state;
	__u8 pad[3];
};
static_assert(sizeof(struct ctm_wire_mb_update) == 24, "wire format");

/* The listening address of a member. Sent with updates for members that may be new to others. */
struct ctm_wire_mb_addr {
	__u8 addr[16];
	__le16 port;
	__le16 pad;
};
static_assert(sizeof(struct ctm_wire_mb_addr) == 20, "wire format");

/**
 * struct ctm_wire_mb_load - a forwarded load report of another member
 * @id: the member's node id
 * @boot: lower 32 bits of its boot id
 * @seq: sequence number of its node status
 * @load: the load figure L, in thousandths
 * @pressure: in thousandths
 * @free_mib: available memory, in MiB
 * @cpu: CPU usage, in hundredths of a percent
 * @mem: memory usage, in hundredths of a percent
 * @runnable: runnable tasks per CPU, in hundredths
 * @processes: number of Continuum processes
 * @flags: CTM_WIRE_REPORT_*
 */
struct ctm_wire_mb_load {
	__le32 id;
	__le32 boot;
	__le32 seq;
	__le32 load;
	__le32 pressure;
	__le32 free_mib;
	__le16 cpu;
	__le16 mem;
	__le16 runnable;
	__le16 processes;
	__le32 flags;
};
static_assert(sizeof(struct ctm_wire_mb_load) == 36, "wire format");

#define CTM_MB_UPDATES		21u	/* maximum updates in one datagram */
#define CTM_MB_UPDATE_BYTES	504u	/* space for updates and their addresses */
#define CTM_MB_LOADS		14u
#define CTM_MB_DGRAM_MAX	(sizeof(struct ctm_wire_mb) + CTM_MB_UPDATE_BYTES + \
				 CTM_MB_LOADS * sizeof(struct ctm_wire_mb_load))
static_assert(CTM_MB_DGRAM_MAX <= CTM_WIRE_DGRAM_MAX, "fits one datagram");
static_assert(CTM_MB_UPDATES * sizeof(struct ctm_wire_mb_update) <= CTM_MB_UPDATE_BYTES, "fits");

/* Pointers to the parts of a validated datagram. */
struct ctm_mb_dgram {
	const struct ctm_wire_mb *head;
	const struct ctm_wire_mb_update *update;
	const struct ctm_wire_mb_addr *addr;
	const struct ctm_wire_mb_load *load;
};

/**
 * ctm_mb_decode() - validate a datagram and locate its parts
 * @buf: the payload
 * @len: size of the payload
 * @out: receives pointers into @buf
 *
 * Return: 0, or -EINVAL if the datagram is malformed.
 */
int ctm_mb_decode(const void *buf, size_t len, struct ctm_mb_dgram *out);

/* ---- state machine ---- */

/**
 * struct ctm_mb_config - protocol parameters; times are in ns
 * @period: length of a probe
 * @timeout: time to wait for a direct ACK before asking proxies
 * @pings: number of pings during @timeout; pinging continues at that rate while proxies try
 * @proxies: number of members that are asked to ping indirectly
 * @lambda: each update is sent @lambda * ln(n) times
 * @alpha: a suspicion lasts at least @alpha * max(1, log10(n)) periods
 * @beta: an unconfirmed suspicion lasts @beta times that minimum
 * @confirmations: confirmations that reduce a suspicion to the minimum; fewer in small clusters
 * @health_max: maximum health score; 0 disables the score and NACKs
 * @buddy: always tell a member that it is suspected
 * @stall: a tick that is this late means that the node was stalled; 0 disables the check
 * @push: number of PUSH datagrams per period
 * @reconnect: interval between handshake attempts with dead members; 0 for never
 */
struct ctm_mb_config {
	u64 period, timeout;
	u32 pings;
	u32 proxies, lambda;
	u32 alpha, beta, confirmations;
	u32 health_max;
	bool buddy;
	u64 stall;
	u32 push;
	u64 reconnect;
};
#define CTM_MB_PROXIES_MAX	8u
#define CTM_MB_CONFIRM_MAX	3u

/* The module's configuration: SWIM, Lifeguard and all additions. Tested in selftests/sim. */
extern const struct ctm_mb_config ctm_mb_default;
/* For comparison: plain SWIM, with a fixed suspicion timeout. */
extern const struct ctm_mb_config ctm_mb_swim;
/* For comparison: SWIM and Lifeguard, with no addition except the handshake. */
extern const struct ctm_mb_config ctm_mb_lifeguard;

/* A member's load, in the units of struct ctm_wire_mb_load. @heard is the local time in ms. */
struct ctm_mb_load {
	u32 seq;
	u32 heard;
	u32 load, pressure, free_mib, flags;
	u16 cpu, mem, runnable, processes;
};

/**
 * struct ctm_mb_peer - one member; slot 0 is this node
 * @boot: boot id
 * @since: when the current state or suspicion began
 * @id: node id
 * @inc: incarnation
 * @from: the nodes that suspect the member
 * @state: enum ctm_mb_state; CTM_MB_NONE marks a free slot
 * @confirmed: number of entries in @from after the first
 * @sent: how often the latest state change has been sent
 * @queued: flags private to member.c
 * @load: the latest load report
 */
struct ctm_mb_peer {
	u64 boot;
	u64 since;
	u32 id;
	u32 inc;
	u32 from[CTM_MB_CONFIRM_MAX + 1];
	u8 state;
	u8 confirmed;
	u8 sent;
	u8 queued;
	struct ctm_mb_load load;
};

struct ctm_mb_addr {
	u8 addr[16];
	u16 port;
};

/**
 * enum ctm_mb_action_type - what the caller must do for the node named in an action
 * @CTM_MB_DO_SEND: build a datagram with ctm_mb_encode() and send it to the node
 * @CTM_MB_DO_STATE: note that the member has changed state
 * @CTM_MB_DO_REPORT: note that the member has a newer load report
 * @CTM_MB_DO_LEARN: a peer reports an unknown node, or a new boot of a member. Start a handshake,
 *                   but not necessarily at once, because other nodes get the same report. An
 *                   all-zero address means the address that is already known.
 * @CTM_MB_DO_HANDSHAKE: start a handshake now, because the member does not answer or is dead
 */
enum ctm_mb_action_type {
	CTM_MB_DO_SEND,
	CTM_MB_DO_STATE,
	CTM_MB_DO_REPORT,
	CTM_MB_DO_LEARN,
	CTM_MB_DO_HANDSHAKE,
};

struct ctm_mb_action {
	enum ctm_mb_action_type type;
	u32 id;
	enum ctm_mb_state state;
	enum ctm_mb_kind kind;		/* for SEND */
	u32 seq, target;		/* for SEND */
	u64 boot;
	struct ctm_mb_addr addr;	/* for LEARN */
};

#define CTM_MB_ACTIONS	64u

/**
 * struct ctm_mb_actions - list of actions for the caller
 * @n: number of actions; the caller sets it to 0 before each call
 * @more: the list overflowed; call ctm_mb_tick() again immediately
 * @a: the actions; the extra last entry absorbs those that do not fit
 */
struct ctm_mb_actions {
	u32 n;
	bool more;
	struct ctm_mb_action a[CTM_MB_ACTIONS + 1];
};

/* Event counters since ctm_mb_init(). */
struct ctm_mb_stats {
	u64 failed, stalls;
};

struct ctm_mb;

/* Look up a member's address; return false if it is unknown. Must not call any ctm_mb_*(). */
typedef bool (*ctm_mb_addr_fn)(void *owner, u32 id, struct ctm_mb_addr *out);

/**
 * ctm_mb_size() - compute the memory needed for a view
 * @max: maximum number of members
 *
 * Return: the size in bytes, a multiple of 8.
 */
size_t ctm_mb_size(u32 max);

/**
 * ctm_mb_init() - create an empty view
 * @mem: ctm_mb_size(@max) bytes, aligned to 8
 * @max: maximum number of members, up to CTM_MB_MAX
 * @cfg: protocol parameters; copied
 * @id: this node's id
 * @boot: this node's boot id
 * @seed: random seed; must differ between nodes
 * @now: current time
 * @addr: callback that looks up a member's address
 * @owner: first argument of @addr
 *
 * Return: the view, which is located at @mem.
 */
struct ctm_mb *ctm_mb_init(void *mem, u32 max, const struct ctm_mb_config *cfg, u32 id, u64 boot,
			   u64 seed, u64 now, ctm_mb_addr_fn addr, void *owner);

/**
 * ctm_mb_tick() - run the timers that are due
 * @m: the view
 * @now: current time
 * @out: receives the actions
 */
void ctm_mb_tick(struct ctm_mb *m, u64 now, struct ctm_mb_actions *out);

/**
 * ctm_mb_next() - tell when the next timer is due
 * @m: the view
 *
 * Return: the latest time at which to call ctm_mb_tick().
 */
u64 ctm_mb_next(const struct ctm_mb *m);

/**
 * ctm_mb_datagram() - process a received datagram
 * @m: the view
 * @now: current time
 * @from: the sender. The caller has authenticated it and checked its boot id.
 * @buf: the payload
 * @len: size of the payload
 * @out: receives the actions
 *
 * Return: 0, -EINVAL if the datagram is malformed, or -ENOENT if @from is not a member.
 */
int ctm_mb_datagram(struct ctm_mb *m, u64 now, u32 from, const void *buf, size_t len,
		    struct ctm_mb_actions *out);

/**
 * ctm_mb_met() - report a completed handshake, and add the peer if it is unknown
 * @m: the view
 * @now: current time
 * @id: the peer's node id
 * @boot: the peer's boot id
 * @news: announce the peer if it is new. Pass false if it came from another node's table.
 * @out: receives the actions
 *
 * Return: 0, or -ENOSPC if the view is full.
 */
int ctm_mb_met(struct ctm_mb *m, u64 now, u32 id, u64 boot, bool news, struct ctm_mb_actions *out);

/**
 * ctm_mb_forget() - remove a member from the view
 * @m: the view
 * @id: node id; ignored if it is not a member
 */
void ctm_mb_forget(struct ctm_mb *m, u32 id);

/**
 * ctm_mb_left() - report that a member has announced that it is leaving
 * @m: the view
 * @now: current time
 * @id: the member
 * @out: receives the actions
 */
void ctm_mb_left(struct ctm_mb *m, u64 now, u32 id, struct ctm_mb_actions *out);

/**
 * ctm_mb_leave() - announce that this node is leaving, and stop probing and refuting
 * @m: the view
 * @now: current time
 * @out: receives the actions
 */
void ctm_mb_leave(struct ctm_mb *m, u64 now, struct ctm_mb_actions *out);

/**
 * ctm_mb_encode() - build the datagram for a CTM_MB_DO_SEND action
 * @m: the view
 * @now: current time
 * @a: the action
 * @report: this node's status
 * @buf: output buffer of CTM_MB_DGRAM_MAX bytes
 *
 * Return: the size of the datagram.
 */
size_t ctm_mb_encode(struct ctm_mb *m, u64 now, const struct ctm_mb_action *a,
		     const struct ctm_wire_report *report, void *buf);

/**
 * ctm_mb_measured() - advance the sequence number after this node's status has changed
 * @m: the view
 */
void ctm_mb_measured(struct ctm_mb *m);

/* Return the member with @id, which may be this node, or NULL. */
const struct ctm_mb_peer *ctm_mb_find(const struct ctm_mb *m, u32 id);
/* Return the number of alive and suspect nodes, including this one. */
u32 ctm_mb_live(const struct ctm_mb *m);
u32 ctm_mb_health(const struct ctm_mb *m);
const struct ctm_mb_stats *ctm_mb_stats(const struct ctm_mb *m);
/* Return how long a suspicion with @confirmed confirmations lasts, in ns. */
u64 ctm_mb_suspicion(const struct ctm_mb *m, u32 confirmed);

/**
 * ctm_mb_random() - pick distinct alive or suspect members at random
 * @m: the view
 * @ids: receives the node ids
 * @n: number of members wanted
 * @except: node id to leave out, or 0
 *
 * Return: the number of ids stored, at most @n.
 */
u32 ctm_mb_random(struct ctm_mb *m, u32 *ids, u32 n, u32 except);

#endif /* CTM_CORE_MEMBER_H */
