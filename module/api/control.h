/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Brings the node up and down, and joins and leaves a cluster.
 */
#ifndef CTM_API_CONTROL_H
#define CTM_API_CONTROL_H

#include "base/node.h"

struct ctm_addr;

/*
 * The commands of api/netlink.c. They may sleep and run one at a time. @why is a buffer of
 * CTM_REASON_MAX bytes for the reason of an error.
 */
int ctm_node_up(const struct ctm_node_config *cfg, const u8 (*keys)[CTM_NODE_KEY],
		unsigned int nkeys, char *why);
int ctm_node_down(bool force, char *why);

/* See net/peers.h. Both return -ENETDOWN while the node is down. */
int ctm_node_join(const struct ctm_addr *addr, bool wait, bool seed, char *why);
int ctm_node_leave(char *why);

int ctm_net_init(void);		/* module init */
void ctm_net_exit(void);

#endif /* CTM_API_CONTROL_H */
