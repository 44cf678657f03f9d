// SPDX-License-Identifier: GPL-2.0
/*
 * This node's identity, settings and counters.
 *
 * api/control.c brings the node up and down. config_lock protects the configuration. The name and
 * the ids change only while the node is down, so a pointer to the name is valid while it is up.
 */
#include <linux/moduleparam.h>
#include <linux/spinlock.h>
#include "base/node.h"
#include "core/wire.h"

static DEFINE_SPINLOCK(config_lock);
static struct ctm_node_config config;		/* config_lock */
static struct ctm_wire_report own_report;	/* config_lock; as last measured */
static bool node_is_up;
static bool draining;				/* a copy of the load balancer's state */
static unsigned int own_mode;	/* enum ctm_po_mode */
static atomic64_t counters[CTM_CNT_MAX];

static unsigned int home_timeout = CTM_HOME_TIMEOUT;
module_param(home_timeout, uint, 0444);
MODULE_PARM_DESC(home_timeout, "seconds that a process waits for its home; continuumd sets it");

static unsigned int max_downtime = CTM_MAX_DOWNTIME;

u32 ctm_max_downtime(void)
{
	return READ_ONCE(max_downtime);
}

void ctm_set_max_downtime(u32 ms)
{
	WRITE_ONCE(max_downtime, ms);
}

u32 ctm_home_timeout(void)
{
	return READ_ONCE(home_timeout);
}

void ctm_set_home_timeout(u32 seconds)
{
	WRITE_ONCE(home_timeout, seconds);
}

/* ---- counters ---- */

static const char * const counter_names[CTM_CNT_MAX] = {
	[CTM_CNT_BAD_HELLO]		= "bad_hello",
	[CTM_CNT_BAD_TAG]		= "bad_tag",
	[CTM_CNT_REPLAYED]		= "replayed",
	[CTM_CNT_TRUNCATED]		= "truncated",
	[CTM_CNT_OVERSIZED]		= "oversized",
	[CTM_CNT_GARBAGE]		= "garbage",
	[CTM_CNT_HANDOFF_OUT]		= "handoff_out",
	[CTM_CNT_HANDOFF_IN]		= "handoff_in",
	[CTM_CNT_HANDOFF_ABORTED]	= "handoff_aborted",
	[CTM_CNT_HANDOFF_REFUSED]	= "handoff_refused",
	[CTM_CNT_HANDOFF_DOWNTIME_US]	= "handoff_downtime_us",
	[CTM_CNT_HANDOFF_BYTES]		= "handoff_bytes",
	[CTM_CNT_PRECOPY_ROUNDS]	= "precopy_rounds",
	[CTM_CNT_PRECOPY_BYTES]		= "precopy_bytes",
	[CTM_CNT_LANE_BYTES]		= "lane_bytes",
	[CTM_CNT_SIGNALS]		= "signals",
	[CTM_CNT_BAD_IMAGE]		= "bad_image",
	[CTM_CNT_UNKNOWN]		= "unknown_sender",
	[CTM_CNT_VALVE_MOVED]		= "valve_moved",
	[CTM_CNT_VALVE_REFUSED]		= "valve_refused",
	[CTM_CNT_VALVE_FAILED]		= "valve_failed",
	[CTM_CNT_DRAIN_MOVED]		= "drain_moved",
	[CTM_CNT_NOT_ADMITTED]		= "not_admitted",
	[CTM_CNT_REAPED]		= "reaped",
	[CTM_CNT_SIGNALS_RELAYED]	= "signals_relayed",
	[CTM_CNT_SIGNALS_DROPPED]	= "signals_dropped",
	[CTM_CNT_SIGNALS_LATE]		= "signals_late",
	[CTM_CNT_FLOODED]		= "flooded",
	[CTM_CNT_BAD_GOSSIP]		= "bad_gossip",
	[CTM_CNT_BLOCKS_CORRUPT]	= "blocks_corrupt",
	[CTM_CNT_BLOCKS_REPAIRED]	= "blocks_repaired",
	[CTM_CNT_FORKED_OUT]		= "forked_out",
	[CTM_CNT_FORKED_IN]		= "forked_in",
	[CTM_CNT_PEERS_LOST]		= "peers_lost",
	[CTM_CNT_NAMES_REFUSED]		= "names_refused",
	[CTM_CNT_SIGNALS_NOBODY]	= "signals_nobody",
	[CTM_CNT_SETTINGS_REFUSED]	= "settings_refused",
	[CTM_CNT_CLOCK_JUMPS]		= "clock_jumps",
};

void ctm_count(enum ctm_counter c)
{
	atomic64_inc(&counters[c]);
}

void ctm_count_add(enum ctm_counter c, u64 value)
{
	atomic64_add(value, &counters[c]);
}

u64 ctm_counter(enum ctm_counter c)
{
	return atomic64_read(&counters[c]);
}

const char *ctm_counter_name(enum ctm_counter c)
{
	return counter_names[c] ?: "unnamed";
}

/* ---- identity and settings ---- */

void ctm_node_config(struct ctm_node_config *out)
{
	unsigned long flags;

	spin_lock_irqsave(&config_lock, flags);
	*out = config;
	spin_unlock_irqrestore(&config_lock, flags);
}

bool ctm_node_is_up(void)
{
	/* Pairs with ctm_node_set_up(): if the node is seen up, so is its configuration. */
	return smp_load_acquire(&node_is_up);
}

u32 ctm_node_id(void)
{
	return ctm_node_is_up() ? config.id : 0;
}

u64 ctm_node_boot(void)
{
	return ctm_node_is_up() ? config.boot : 0;
}

const char *ctm_node_name(void)
{
	return ctm_node_is_up() ? config.name : "";
}

bool ctm_node_allow_root(void)
{
	return READ_ONCE(config.allow_root);
}

bool ctm_node_accepting(void)
{
	return READ_ONCE(config.accepting) && !READ_ONCE(draining);
}

bool ctm_node_draining(void)
{
	return READ_ONCE(draining);
}

void ctm_node_set_draining(bool on)
{
	WRITE_ONCE(draining, on);
}

void ctm_node_set_mode(unsigned int mode)
{
	WRITE_ONCE(own_mode, mode);
}

/* ---- the status reported to peers ---- */

void ctm_peer_report(struct ctm_wire_report *report)
{
	unsigned long flags;

	spin_lock_irqsave(&config_lock, flags);
	*report = own_report;
	spin_unlock_irqrestore(&config_lock, flags);
}

void ctm_node_set_report(const struct ctm_wire_report *report)
{
	unsigned long flags;

	spin_lock_irqsave(&config_lock, flags);
	own_report = *report;
	memcpy(own_report.name, config.name, sizeof(own_report.name));
	own_report.flags |= cpu_to_le32((ctm_node_accepting() ? CTM_WIRE_REPORT_ACCEPTING : 0) |
					READ_ONCE(own_mode) << CTM_WIRE_REPORT_MODE_SHIFT);
	spin_unlock_irqrestore(&config_lock, flags);
}

/* ---- up and down ---- */

void ctm_node_set_config(const struct ctm_node_config *cfg)
{
	unsigned long flags;

	spin_lock_irqsave(&config_lock, flags);
	config = *cfg;
	spin_unlock_irqrestore(&config_lock, flags);
}

void ctm_node_set_up(bool up)
{
	/* Pairs with ctm_node_is_up(). */
	smp_store_release(&node_is_up, up);
}

void ctm_node_set_flag(enum ctm_node_flag flag, bool on)
{
	unsigned long flags;

	spin_lock_irqsave(&config_lock, flags);
	switch (flag) {
	case CTM_NODE_ENCRYPT:
		config.encrypt = on;
		break;
	case CTM_NODE_ALLOW_ROOT:
		WRITE_ONCE(config.allow_root, on);
		break;
	case CTM_NODE_ACCEPTING:
		WRITE_ONCE(config.accepting, on);
		break;
	}
	spin_unlock_irqrestore(&config_lock, flags);
}

int ctm_node_init(void)
{
	return 0;
}

void ctm_node_exit(void)
{
}
