/* SPDX-License-Identifier: GPL-2.0 */
/* The generic netlink family "continuum": node control, listings and events. */
#ifndef CTM_NETLINK_H
#define CTM_NETLINK_H

#include <linux/continuum_netlink.h>
#include "base/node.h"

/**
 * ctm_event_process() - publish an event about a process
 * @type: CTM_NL_EV_PROCESS_* from enum ctm_nl_event
 * @gpid: the process
 * @node: node on which the process is now
 * @text: human-readable details, or NULL
 *
 * Context: Process context, may sleep. Does nothing while the family is not registered.
 */
void ctm_event_process(u32 type, u64 gpid, u32 node, const char *text);
/**
 * ctm_event_peer() - publish a change in the state of a peer
 * @id: node ID of the peer
 * @name: name of the peer
 * @state: its new state
 *
 * Context: As ctm_event_process().
 */
void ctm_event_peer(u32 id, const char *name, enum ctm_peer_state state);

int ctm_netlink_init(void);
void ctm_netlink_exit(void);

#endif /* CTM_NETLINK_H */
