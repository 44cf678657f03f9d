/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Internal interface between tty.c (the streams) and tty_link.c (their connection).
 *
 * Lock order: ctm_stream.rd or ctm_stream.wr, ctm_term.conn_lock, ctm_term.lock.
 */
#ifndef CTM_TERM_PRIV_H
#define CTM_TERM_PRIV_H

#include <linux/mutex.h>
#include <linux/wait.h>

#include "core/rwire.h"
#include "net/link.h"
#include "net/transport.h"
#include "remote/tty.h"

#define CTM_TERM_WINDOW	(64u << 10)	/* flow control window, in bytes */
/* Size of home's output buffer. A flush and ctm_term_grant() may exceed the window. */
#define CTM_TERM_OUT	(256u << 10)

/**
 * struct ctm_stream - ring buffer that holds the bytes [tail, head) of a stream
 * @rd: held by the consumer while it copies
 * @wr: held by the producer while it copies
 * @buf: the ring
 * @size: size of @buf, a power of two
 * @head: offset of the next byte to write, protected by ctm_term.lock
 * @tail: offset of the oldest byte, protected by ctm_term.lock
 */
struct ctm_stream {
	struct mutex rd, wr;
	u8 *buf;
	u32 size;
	u64 head, tail;
};

/**
 * struct ctm_term - terminal state of a process (p->term), freed with the process
 * @p: the process; constant, holds no reference
 * @home: this node is the process's home; constant
 * @link: the reconnecting link; constant
 * @lock: protects every field below that names no other rule
 * @wait: woken on every change of state
 * @in: at home, input that the deputy has written and the keeper has not read; on a remote host,
 *   input that has arrived and the keeper has not read
 * @out: at home, output that has arrived and the deputy has not read; on a remote host, output that
 *   home has not acknowledged
 * @remote: at home, the process runs on another node
 * @ended: the process has exited
 * @hungup: the output has no reader any more
 * @thread: at home, the link thread is running
 * @adrift: on a remote host, an operator started this copy and it waits for home's offsets
 * @watch: on a remote host, @home_lost is pending
 * @cut_at: when @watch was set, in seconds
 * @home_boot: on a remote host, the boot of home that has the terminal
 * @home_lost: checks whether home is gone; holds a reference to @p while pending
 * @conn_lock: keeps @conn from being closed while another thread aborts it
 * @conn: current connection; written under both locks
 * @sent: offset up to which the outgoing stream was sent on @conn
 * @limit: offset up to which the peer allows sending
 * @granted: offset up to which the output may exceed the windows; see ctm_term_grant()
 * @flushing: number of flushes in progress; @limit is ignored while there are any
 * @told_off: offset in the last ACK sent
 * @told_limit: limit in the last ACK sent
 *
 * While the process runs at home, the keeper and the deputy share @in and @out directly.
 */
struct ctm_term {
	struct ctm_process *p;
	bool home;
	struct ctm_link link;
	spinlock_t lock;
	wait_queue_head_t wait;
	struct ctm_stream in, out;
	bool remote;
	bool ended;
	bool hungup;
	bool thread;
	bool adrift;
	bool watch;
	u64 cut_at;
	u64 home_boot;
	struct delayed_work home_lost;

	struct mutex conn_lock;
	struct ctm_conn *conn;
	u64 sent;
	u64 limit;
	u64 granted;
	unsigned int flushing;
	u64 told_off, told_limit;
};

static inline struct ctm_stream *ctm_term_tx(struct ctm_term *t)
{
	return t->home ? &t->in : &t->out;
}

static inline struct ctm_stream *ctm_term_rx(struct ctm_term *t)
{
	return t->home ? &t->out : &t->in;
}

/**
 * ctm_stream_put() - append bytes from kernel memory to a stream
 * @t: the terminal
 * @s: one of its streams
 * @data: the bytes
 * @len: size of @data
 *
 * Context: The caller holds s->wr.
 * Return: The number of bytes that fitted.
 */
u32 ctm_stream_put(struct ctm_term *t, struct ctm_stream *s, const u8 *data, u32 len);
/**
 * ctm_stream_peek() - copy bytes from a stream without consuming them
 * @s: the stream
 * @from: offset of the first byte
 * @data: destination
 * @len: number of bytes
 *
 * Context: Takes no lock. The caller ensures that the range is in the ring and stays there.
 */
void ctm_stream_peek(const struct ctm_stream *s, u64 from, u8 *data, u32 len);

extern const struct ctm_link_ops ctm_term_link_ops;

/**
 * ctm_term_link_start() - at home, start the link thread unless it is running
 * @t: the terminal
 */
void ctm_term_link_start(struct ctm_term *t);
/**
 * ctm_term_cut() - abort the current connection, if any
 * @t: the terminal
 */
void ctm_term_cut(struct ctm_term *t);
void ctm_term_home_lost(struct work_struct *work);

#endif /* CTM_TERM_PRIV_H */
