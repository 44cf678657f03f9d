/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A deterministic simulator of many nodes in virtual time, on an unreliable network.
 *
 * A program supplies struct sim_ops, which says what a node does on boot, on a message and on a
 * timer. It runs the same core/ files as the kernel, and takes time, randomness and the network
 * from the simulator. A seed therefore repeats a run exactly: sim_print() gives the same line,
 * which includes a hash of all events.
 *
 *	static void start(struct sim *s, u32 node) { sim_timer(s, node, SIM_SEC, 0, 0); }
 *	static void timer(...)   { sim_send(s, node, peer, &msg, sizeof(msg)); }
 *	static void message(...) { ... }
 *
 *	struct sim *s = sim_new(nodes, seed, &ops, &my_world);
 *	s->net.loss = 200;				  (20 %)
 *	sim_at(s, 5 * SIM_SEC, cut_in_half, NULL);
 *	sim_start_all(s);
 *	sim_run(s, 60 * SIM_SEC);
 *	...check...
 *	sim_free(s);
 *
 * Time is in nanoseconds. sim_now() is the true time and is only for checkers. A node's own clock
 * is sim_clock(), which can drift and jump. Callbacks run one at a time and may call any function
 * here except sim_run() and sim_free().
 *
 * Checkers are separate from the code that they check. They inspect the true state of all nodes in
 * sim_ops.after, or between calls to sim_run(), and call sim_violation(). The first violation is
 * recorded with its time and ends sim_run().
 *
 * The library allocates memory as needed, and exits with status 2 if that fails.
 */
#ifndef CTM_SIM_H
#define CTM_SIM_H

#include "../../module/core/env.h"
#include "../unit/random.h"

#define SIM_US	1000ull
#define SIM_MS	1000000ull
#define SIM_SEC	1000000000ull

struct sim;

/**
 * struct sim_ops - callbacks of the simulated program; each may be NULL
 * @start: the node boots and must forget everything that a disk would not have kept
 * @crashed: the node has crashed; called before any other event
 * @message: a datagram or a stream message has arrived
 * @timer: a timer set during this boot of the node has expired
 * @broken: the stream to a peer broke; messages in flight may or may not have arrived
 * @after: called after every callback on a node, for checkers
 */
struct sim_ops {
	void (*start)(struct sim *s, u32 node);
	void (*crashed)(struct sim *s, u32 node);
	void (*message)(struct sim *s, u32 node, u32 from, const void *buf, size_t len);
	void (*timer)(struct sim *s, u32 node, u32 kind, u64 arg);
	void (*broken)(struct sim *s, u32 node, u32 peer);
	void (*after)(struct sim *s, u32 node);
};

/**
 * struct sim_net - network behaviour; may be changed at any time
 * @delay: minimum one-way delay, in ns
 * @jitter: maximum extra delay, uniformly distributed, in ns
 * @loss: lost datagrams, per mille
 * @dup: duplicated datagrams, per mille
 * @late: late datagrams, per mille; others overtake them
 * @lateness: maximum extra delay of a late datagram, in ns
 * @buffer: datagrams that can queue at a paused or clogged node; further ones are lost
 * @patience: how long a stream retransmits before it breaks, in ns
 */
struct sim_net {
	u64 delay, jitter;
	u32 loss, dup, late;
	u64 lateness;
	u32 buffer;
	u64 patience;
};

/* Per-node counters. @stream counts stream messages, and the others count datagrams. */
struct sim_count {
	u64 sent, sent_bytes, received, lost, stream;
};

struct sim_node {
	bool up;
	u64 boot;			/* new at each start, never 0 */
	u64 paused;			/* end of the pause */
	u64 clogged;			/* end of the clog */
	u32 waiting;			/* datagrams, while paused or clogged */
	s64 offset;			/* of its clock, ns */
	s64 drift;			/* of its clock, parts per million */
	u64 drift_since;
	u32 side;			/* side of a partition */
	u32 loss;			/* per mille, both directions, on top of net.loss */
	struct sim_count count;
};

struct sim {
	struct sim_net net;
	struct rng rng;			/* for the program; the network has its own */
	void *owner;			/* the program's state */
	u32 nodes;
	struct sim_node *node;
	u64 now, seed;
	u64 steps;			/* callbacks so far */
	u64 trace;			/* hash of all events */
	const char *violation;		/* the first violation, or NULL */
	u64 violation_at;
	struct sim_private *private;
};

struct sim *sim_new(u32 nodes, u64 seed, const struct sim_ops *ops, void *owner);
void sim_free(struct sim *s);

/* Run until @until, an empty queue or a violation. Returns false after a violation. */
bool sim_run(struct sim *s, u64 until);

static inline u64 sim_now(const struct sim *s)
{
	return s->now;
}

/* ---- what nodes may call ---- */

/* Return the node's own monotonic clock. */
u64 sim_clock(const struct sim *s, u32 node);
/* Send a datagram, which may be lost, duplicated or late (struct sim_net) unless sent to self. */
void sim_send(struct sim *s, u32 from, u32 to, const void *buf, size_t len);
/*
 * Send a message on a stream. It arrives once and in order, or the stream breaks. Streams connect
 * on demand. A stream breaks if it is cut for net.patience, or if the peer is down or has rebooted.
 * Messages in flight are then lost, and both ends are notified.
 */
void sim_stream(struct sim *s, u32 from, u32 to, const void *buf, size_t len);
/* Set a timer for @delay on the node's clock. A crash or reboot cancels it. */
void sim_timer(struct sim *s, u32 node, u64 delay, u32 kind, u64 arg);

/* ---- what the scenario may call ---- */

/* Call @fn at @when, or now if that time has passed. */
void sim_at(struct sim *s, u64 when, void (*fn)(struct sim *s, void *arg), void *arg);
/* Boot or reboot a node. sim_start_all() boots all nodes that are down. */
void sim_boot(struct sim *s, u32 node);
void sim_start_all(struct sim *s);
/* Crash a node. Messages that it has sent stay in flight. */
void sim_crash(struct sim *s, u32 node);
/* Pause a node for @duration. It then handles its timers and datagrams in order. */
void sim_pause(struct sim *s, u32 node, u64 duration);
/* Hold a node's incoming and outgoing datagrams for @duration. Its timers keep running. */
void sim_clog(struct sim *s, u32 node, u64 duration);
/* Partition the network: only nodes on the same @side reach each other. All start on side 0. */
void sim_side(struct sim *s, u32 node, u32 side);
void sim_heal(struct sim *s);		/* all to side 0, all links up */
/* Set the one-way link from @from to @to up or down. */
void sim_link(struct sim *s, u32 from, u32 to, bool up);
/* Return true if @from can reach @to now. For modelling protocols above datagrams. */
bool sim_reaches(const struct sim *s, u32 from, u32 to);
/* sim_drift() makes a node's clock run fast by @ppm. sim_set_clock() makes it jump by @by. */
void sim_drift(struct sim *s, u32 node, s64 ppm);
void sim_set_clock(struct sim *s, u32 node, s64 by);

/* ---- what checkers may call ---- */

void sim_violation(struct sim *s, const char *what);
/* Print one line with the seed, time, steps, trace and violation. */
void sim_print(const struct sim *s);
/* Convert nanoseconds to seconds, for tables. */
static inline double sim_seconds(u64 ns)
{
	return (double)ns / 1e9;
}

#endif /* CTM_SIM_H */
