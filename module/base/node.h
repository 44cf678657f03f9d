/* SPDX-License-Identifier: GPL-2.0 */
/*
 * This node's identity, settings and counters.
 *
 * There is one node per machine. It is down until continuumd brings it up over netlink with its
 * name, id, address and key.
 */
#ifndef CTM_NODE_H
#define CTM_NODE_H

#include <linux/continuum.h>
#include <linux/in6.h>
#include <linux/types.h>
#include "core/abi.h"
#include "core/place.h"

struct mm_struct;

enum ctm_peer_state { CTM_PEER_ALIVE = 1, CTM_PEER_SUSPECT, CTM_PEER_DEAD, CTM_PEER_LEFT };

/* abi.c: this node's ABI, and ctm_abi_check() with this node as the source or the destination */
struct ctm_abi ctm_abi_self(void);
int ctm_abi_may_send(const struct ctm_abi *to, u32 needs, char *why);
int ctm_abi_may_take(const struct ctm_abi *from, u32 needs, char *why);

bool ctm_node_is_up(void);
u32 ctm_node_id(void);		/* 0 while down */
u64 ctm_node_boot(void);
const char *ctm_node_name(void);	/* "" while down; stable while up */
bool ctm_node_allow_root(void);
bool ctm_node_accepting(void);	/* false while it is draining */
bool ctm_node_draining(void);

#define CTM_HOME_TIMEOUT	3600u	/* seconds, unless configured */
u32 ctm_home_timeout(void);		/* how long a process waits for its home, in seconds */
void ctm_set_home_timeout(u32 seconds);
#define CTM_MAX_DOWNTIME	300u	/* milliseconds, unless configured */
u32 ctm_max_downtime(void);		/* what migrations from here aim for, in milliseconds */
void ctm_set_max_downtime(u32 ms);

/* The counters that "continuumctl status" shows. */
enum ctm_counter {
	CTM_CNT_BAD_HELLO,	/* hello with a wrong key, or none */
	CTM_CNT_BAD_TAG,	/* datagram with a wrong tag */
	CTM_CNT_REPLAYED,
	CTM_CNT_TRUNCATED,
	CTM_CNT_OVERSIZED,
	CTM_CNT_GARBAGE,	/* not our magic or version */
	CTM_CNT_HANDOFF_OUT,	/* completed */
	CTM_CNT_HANDOFF_IN,
	CTM_CNT_HANDOFF_ABORTED,
	CTM_CNT_HANDOFF_REFUSED,
	CTM_CNT_HANDOFF_DOWNTIME_US, /* total of the outgoing migrations */
	CTM_CNT_HANDOFF_BYTES,	/* total sent for them */
	CTM_CNT_SIGNALS,
	CTM_CNT_BAD_IMAGE,
	CTM_CNT_UNKNOWN,	/* datagram of an unknown session */
	CTM_CNT_VALVE_MOVED,	/* migrations that the load balancer completed */
	CTM_CNT_VALVE_REFUSED,	/* its attempts that the destination refused */
	CTM_CNT_VALVE_FAILED,	/* its attempts that failed, including drains */
	CTM_CNT_DRAIN_MOVED,
	CTM_CNT_NOT_ADMITTED,	/* offers of other load balancers that this node refused */
	CTM_CNT_REAPED,		/* destroyed here because the TTL or lease expired */
	CTM_CNT_SIGNALS_RELAYED,	/* gossip rounds in which a signal was relayed */
	CTM_CNT_SIGNALS_DROPPED,	/* gossiped signals dropped for lack of room */
	CTM_CNT_SIGNALS_LATE,	/* reached an old copy and were forwarded */
	CTM_CNT_FLOODED,	/* datagram over a peer's rate limit */
	CTM_CNT_BAD_GOSSIP,	/* authentic but malformed */
	CTM_CNT_BLOCKS_CORRUPT,	/* blocks that no longer matched their hash */
	CTM_CNT_BLOCKS_REPAIRED, /* corrupt blocks that were replaced */
	CTM_CNT_FORKED_OUT,	/* children forked by processes here */
	CTM_CNT_FORKED_IN,	/* children restored here */
	CTM_CNT_PEERS_LOST,	/* declared dead; both sides of a partition count */
	CTM_CNT_NAMES_REFUSED,	/* hello with the name or id of another node */
	CTM_CNT_SIGNALS_NOBODY,	/* sent from here to a process that does not exist */
	CTM_CNT_SETTINGS_REFUSED, /* thresholds out of order */
	CTM_CNT_CLOCK_JUMPS,	/* the clock was set by more than a second */
	CTM_CNT_PRECOPY_ROUNDS,	/* sent from here */
	CTM_CNT_PRECOPY_BYTES,	/* sent in them */
	CTM_CNT_LANE_BYTES,	/* of pages on further connections, before compression */
	CTM_CNT_MAX
};

void ctm_count(enum ctm_counter c);
void ctm_count_add(enum ctm_counter c, u64 value);
u64 ctm_counter(enum ctm_counter c);
const char *ctm_counter_name(enum ctm_counter c);

#define CTM_NODE_KEY	32u
#define CTM_NODE_KEYS	2u	/* all are accepted; the first is used for sending */

/* The configuration that NODE_UP supplies, without the keys. */
struct ctm_node_config {
	char name[CTM_NAME_MAX];
	char cluster[CTM_NAME_MAX];
	u32 id;
	u64 boot;		/* chosen by ctm_node_up() */
	u8 machine[16];
	struct in6_addr addr;	/* IPv4 mapped into IPv6 */
	u16 port;
	bool encrypt;
	bool allow_root;
	bool accepting;
};

/**
 * ctm_node_config() - copy the configuration, in any context
 * @out: receives the copy
 */
void ctm_node_config(struct ctm_node_config *out);

/**
 * ctm_node_set_config() - replace the configuration, while the node is down
 * @cfg: the new configuration
 */
void ctm_node_set_config(const struct ctm_node_config *cfg);

/**
 * ctm_node_set_up() - mark the node as up or down
 * @up: the new state; a reader that sees the node up also sees its configuration
 */
void ctm_node_set_up(bool up);

struct ctm_wire_report;

/**
 * ctm_node_set_report() - set the status that this node reports to its peers
 * @report: the measured values; the name, the mode and the accepting flag are added here
 */
void ctm_node_set_report(const struct ctm_wire_report *report);

/**
 * ctm_peer_report() - get the status that this node reports to its peers
 * @report: receives the status
 */
void ctm_peer_report(struct ctm_wire_report *report);

enum ctm_node_flag { CTM_NODE_ENCRYPT, CTM_NODE_ALLOW_ROOT, CTM_NODE_ACCEPTING };
void ctm_node_set_flag(enum ctm_node_flag flag, bool on);
/**
 * ctm_node_set_draining() - record whether the load balancer is draining this node
 * @on: if true, the node accepts no processes
 */
void ctm_node_set_draining(bool on);

/**
 * ctm_node_set_mode() - record the load balancer's mode
 * @mode: enum ctm_po_mode
 */
void ctm_node_set_mode(unsigned int mode);

int ctm_node_init(void);
void ctm_node_exit(void);

#endif /* CTM_NODE_H */
