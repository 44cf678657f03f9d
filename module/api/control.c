// SPDX-License-Identifier: GPL-2.0
/*
 * Brings the node and its network up and down, and joins and leaves a cluster.
 *
 * node_mutex serializes these commands.
 */
#include <linux/mutex.h>
#include <linux/random.h>
#include <linux/slab.h>

#include "api/control.h"
#include "base/abi.h"
#include "base/strerror.h"
#include "lifecycle/list.h"
#include "net/ktls.h"
#include "net/peers.h"
#include "process/permit.h"
#include "remote/deputy.h"
#include "sched/load.h"

static DEFINE_MUTEX(node_mutex);

static int net_up(const struct ctm_node_config *cfg, char *why)
{
	int err;

	err = ctm_dgram_up(cfg, why);
	if (err)
		return err;
	err = ctm_tcp_up(cfg, why);
	if (err)
		goto err_dgram;
	err = ctm_peers_up();
	if (err)
		goto err_tcp;
	return 0;

err_tcp:
	ctm_tcp_down();
err_dgram:
	ctm_dgram_down();
	return err;
}

int ctm_node_up(const struct ctm_node_config *cfg, const u8 (*keys)[CTM_NODE_KEY],
		unsigned int nkeys, char *why)
{
	struct ctm_node_config mine = *cfg;
	int err;

	mutex_lock(&node_mutex);
	err = -EALREADY;
	if (ctm_node_is_up()) {
		snprintf(why, CTM_REASON_MAX, "the node is up already, as %s (continuumctl down)",
			 ctm_node_name());
		goto out;
	}
	err = ctm_abi_probe();
	if (err) {
		snprintf(why, CTM_REASON_MAX,
			 "the caller has no 64-bit vDSO: start continuumd as a 64-bit program, and the kernel without vdso=0");
		goto out;
	}
	err = ctm_auth_set_keys(keys, nkeys);
	if (err)
		goto out;
	do {
		mine.boot = get_random_u64();
	} while (!mine.boot);
	ctm_permit_reset();
	ctm_node_set_config(&mine);
	ctm_node_refresh();
	/* A peer may connect as soon as the sockets listen. */
	ctm_node_set_up(true);
	err = net_up(&mine, why);
	if (err) {
		ctm_node_set_up(false);
		ctm_auth_forget();
		goto out;
	}
	ctm_deputies_unpause();
	pr_info("continuum: node %s (id %08x) is up in cluster %s%s\n", mine.name, mine.id,
		mine.cluster, mine.encrypt ? "" : ", not encrypted");
out:
	mutex_unlock(&node_mutex);
	if (err && !why[0])
		snprintf(why, CTM_REASON_MAX, "the node cannot come up (%s)",
			 ctm_error_string(err));
	return err;
}

/* Write the reason for refusing to go down: the processes that still run here. */
static void list_processes(unsigned int n, char *why)
{
	struct ctm_info *all = NULL;
	unsigned int total = 0, i;
	size_t len;

	len = scnprintf(why, CTM_REASON_MAX, "%u process%s here (continuumctl drain moves them):",
			n, n == 1 ? " lives" : "es live");
	if (ctm_process_snapshot(&all, &total, false))
		return;
	for (i = 0; i < total && len < CTM_REASON_MAX - 1; i++)
		if (all[i].host == ctm_node_id() && (all[i].pid || all[i].state == CTM_STATE_LIMBO))
			len += scnprintf(why + len, CTM_REASON_MAX - len, " %s.%u (%.15s)",
					 all[i].home_name, CTM_GPID_SEQ(all[i].gpid), all[i].comm);
	kvfree(all);
}

int ctm_node_down(bool force, char *why)
{
	struct ctm_node_config config;
	unsigned int n;

	mutex_lock(&node_mutex);
	if (!ctm_node_is_up())
		goto out;
	n = ctm_process_count_here();
	if (n && !force) {
		list_processes(n, why);
		mutex_unlock(&node_mutex);
		return -EBUSY;
	}
	if (!force)
		ctm_deputies_pause(true);
	ctm_peers_leave();
	/* No new connections or RPCs are accepted from here on. */
	ctm_node_set_up(false);
	ctm_tcp_down();
	ctm_dgram_down();
	ctm_peers_down();
	ctm_auth_forget();
	ctm_ktls_unregister();
	ctm_node_config(&config);
	pr_info("continuum: node %s is down\n", config.name);
out:
	mutex_unlock(&node_mutex);
	return 0;
}

static int require_up(char *why)
{
	lockdep_assert_held(&node_mutex);
	if (ctm_node_is_up())
		return 0;
	snprintf(why, CTM_REASON_MAX, "the node is not up: continuumctl up");
	return -ENETDOWN;
}

int ctm_node_join(const struct ctm_addr *addr, bool wait, bool seed, char *why)
{
	int err;

	mutex_lock(&node_mutex);
	err = require_up(why) ?: ctm_peers_join(addr, wait, seed, why);
	mutex_unlock(&node_mutex);
	return err;
}

int ctm_node_leave(char *why)
{
	int err;

	mutex_lock(&node_mutex);
	err = require_up(why);
	if (!err)
		ctm_peers_leave();
	mutex_unlock(&node_mutex);
	return err;
}

int ctm_net_init(void)
{
	int err;

	err = ctm_ktls_init();
	if (err)
		return err;
	err = ctm_peers_init();
	if (err)
		goto err_ktls;
	ctm_rpc_init();
	return 0;

err_ktls:
	ctm_ktls_exit();
	return err;
}

/* The device and netlink have already stopped; all other parts still run. */
void ctm_net_exit(void)
{
	char why[CTM_REASON_MAX];

	ctm_node_down(true, why);
	ctm_rpc_exit();
	ctm_peers_exit();
	ctm_tcp_exit();
	ctm_ktls_exit();
}
