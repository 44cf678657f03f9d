/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Event history: the node's recent events, numbered so that a listener can fetch those it missed.
 */
#ifndef CTM_EVENTS_H
#define CTM_EVENTS_H

#include <linux/types.h>

#include <linux/continuum.h>

#include "base/node.h"

/**
 * struct ctm_event_row - one event; see CTM_CMD_EVENT
 * @seq: sequence number, starting at 1 when the module is loaded
 * @time_ns: CLOCK_REALTIME of the event
 * @gpid: the process, or 0 for an event about a node
 * @type: enum ctm_nl_event
 * @node: node ID
 * @node_name: name of @node
 * @text: human-readable details; may be empty
 */
struct ctm_event_row {
	u64 seq, time_ns, gpid;
	u32 type, node;
	char node_name[CTM_NAME_MAX];
	char text[CTM_REASON_MAX];
};

/**
 * ctm_events_stream() - identify the current run of sequence numbers
 *
 * Return: A nonzero random value that changes each time the module is loaded.
 */
u64 ctm_events_stream(void);

/**
 * ctm_event_send() - number an event, keep it in the history and pass it to the listener
 * @type: enum ctm_nl_event
 * @gpid: the process, or 0 for an event of a node
 * @uid: the user whose share of the history it takes
 * @node: the id of the node that it concerns
 * @name: the name of that node
 * @text: details for people, or NULL
 *
 * Context: process, may sleep. Does nothing while there is no listener.
 */
void ctm_event_send(u32 type, u64 gpid, u32 uid, u32 node, const char *name, const char *text);

/**
 * ctm_event_peer() - send the event that a peer has changed its state
 * @id: the peer's node id
 * @name: its name
 * @state: its new state
 *
 * Context: process, may sleep. Does nothing while there is no listener.
 */
void ctm_event_peer(u32 id, const char *name, enum ctm_peer_state state);

/**
 * ctm_events_listen() - set the one function that receives all events, in the order of their
 * numbers
 * @fn: must not send events itself; NULL removes the listener and waits for calls in progress
 */
void ctm_events_listen(void (*fn)(const struct ctm_event_row *row));

/**
 * ctm_events_since() - copy stored events
 * @since: return the events after this sequence number; NULL for only the newest event
 * @rows: receives an array, to be freed with kvfree()
 *
 * Return: The number of events, or -ENOMEM.
 */
int ctm_events_since(const u64 *since, struct ctm_event_row **rows);

int ctm_events_init(void);
void ctm_events_exit(void);

#endif /* CTM_EVENTS_H */
