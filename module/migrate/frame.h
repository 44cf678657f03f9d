/* SPDX-License-Identifier: GPL-2.0 */
/*
 * What both sides of a handoff use: frame I/O, the queue of pending actions and the table of
 * outcomes.
 */
#ifndef CTM_HANDOFF_IO_H
#define CTM_HANDOFF_IO_H

#include <linux/mutex.h>
#include <linux/wait.h>

#include "base/node.h"
#include "core/handoff.h"
#include "net/transport.h"

/**
 * ctm_ho_send() - send one frame
 * @c: the connection, or NULL if it is lost
 * @type: the frame type
 * @id: the handoff attempt
 * @a: the first part of the payload, or NULL
 * @a_len: its length
 * @b: the second part of the payload, or NULL
 * @b_len: its length
 *
 * Return: 0 or a negative errno.
 */
int ctm_ho_send(struct ctm_conn *c, enum ctm_ho_frame_type type, const struct ctm_ho_id *id,
		const void *a, size_t a_len, const void *b, size_t b_len);
/**
 * ctm_reason_copy() - copy a message, replacing control characters with '?'
 * @to: buffer of CTM_REASON_MAX bytes; may equal @from
 * @from: the message, which may contain untrusted program names or paths
 *
 * Return: the length of the copy.
 */
size_t ctm_reason_copy(char *to, const char *from);
int ctm_ho_send_text(struct ctm_conn *c, enum ctm_ho_frame_type type, const struct ctm_ho_id *id,
		     int error, const char *text);
/**
 * ctm_ho_send_break() - abort inside an image, where only a record can be sent
 * @c: the connection
 * @why: the reason
 */
void ctm_ho_send_break(struct ctm_conn *c, const char *why);
/**
 * ctm_ho_recv() - receive and validate one frame
 * @c: the connection, or NULL if it is lost
 *
 * Return: the frame with its payload, which the caller frees with kvfree(), or an ERR_PTR().
 */
struct ctm_ho_frame *ctm_ho_recv(struct ctm_conn *c);
/**
 * ctm_ho_text_get() - extract the reason from a REFUSE or ABORT frame
 * @f: the frame
 * @why: buffer of CTM_REASON_MAX bytes for the text
 *
 * Return: the frame's errno, positive.
 */
int ctm_ho_text_get(const struct ctm_ho_frame *f, char *why);
/**
 * ctm_ho_check_clock() - check that the time of day would not jump for a process
 * @a: the ACCEPT that has just arrived
 * @round_trip_ns: the time since the OFFER was sent
 * @node: the name of the destination
 * @why: buffer of CTM_REASON_MAX bytes for the reason of a refusal
 *
 * Time namespaces have no offset for CLOCK_REALTIME.
 *
 * Return: 0 or -EXDEV.
 */
int ctm_ho_check_clock(const struct ctm_ho_accept *a, u64 round_trip_ns, const char *node,
		       char *why);

/* ---- pending actions ---- */

#define CTM_TODO_MAX	32

/**
 * struct ctm_todo - the queue of actions that a state machine has requested
 * @lock: protects the queue and the state machine that fills it
 * @wait: woken when actions are added
 * @ring: the actions
 * @first: index of the oldest action
 * @count: number of queued actions
 */
struct ctm_todo {
	struct mutex lock;
	wait_queue_head_t wait;
	enum ctm_ho_action ring[CTM_TODO_MAX];
	unsigned int first, count;
};

void ctm_todo_init(struct ctm_todo *t);
void ctm_todo_add(struct ctm_todo *t, const struct ctm_ho_actions *a);	/* needs t->lock */
/**
 * ctm_todo_next() - dequeue an action
 * @t: the queue
 *
 * Return: the oldest action, or 0 if there is none.
 */
enum ctm_ho_action ctm_todo_next(struct ctm_todo *t);

/* ---- the outcomes that this node remembers ---- */

int ctm_outcome_reserve(const struct ctm_ho_id *id, bool source);
void ctm_outcome_set(const struct ctm_ho_id *id, bool source, enum ctm_ho_outcome_type o);
/**
 * ctm_outcome_query() - answer a QUERY about an attempt that has no active state machine
 * @id: the handoff attempt
 * @source: whether this node was the source
 * @theirs: the outcome on the node that asks
 *
 * Return: the outcome on this node.
 */
enum ctm_ho_outcome_type ctm_outcome_query(const struct ctm_ho_id *id, bool source,
					   enum ctm_ho_outcome_type theirs);
void ctm_outcome_ack(const struct ctm_ho_id *id, bool source);

/**
 * ctm_ho_ask() - send a QUERY to the other side of a handoff
 * @node: the other side
 * @id: the handoff attempt
 * @from_source: whether this node is the source
 * @mine: the outcome on this node
 * @outcome: receives the outcome on the other side
 * @boot: receives the other side's boot id
 * @commit: unless NULL, receives the COMMIT payload of a COMMITTED answer; free it with kvfree()
 * @commit_len: receives the length of that payload
 *
 * Return: 0, or a negative errno if there was no valid answer.
 */
int ctm_ho_ask(u32 node, const struct ctm_ho_id *id, bool from_source,
	       enum ctm_ho_outcome_type mine, enum ctm_ho_outcome_type *outcome, u64 *boot,
	       void **commit, size_t *commit_len);

int ctm_handoff_io_init(void);
void ctm_handoff_io_exit(void);

/* The module notes these while a process runs, so HEAD may have more of them than the OFFER. */
#define CTM_FLAGS_USED	(CTM_ADOPT_USED_DISK | CTM_ADOPT_USED_LOOPBACK)

#endif /* CTM_HANDOFF_IO_H */
