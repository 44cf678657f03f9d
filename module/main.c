// SPDX-License-Identifier: GPL-2.0
/*
 * Module initialization and exit. The parts start in table order and stop in reverse order.
 *
 * The parts that accept requests from outside (the network, netlink and the device) start last and
 * stop first. No part therefore serves a request before its dependencies are ready.
 */
#include <linux/module.h>

#include "api/chardev.h"
#include "api/control.h"
#include "api/netlink.h"
#include "asm/asm.h"
#include "base/coverage.h"
#include "base/node.h"
#include "base/redirect.h"
#include "base/strerror.h"
#include "checkpoint/increment.h"
#include "dump/dump.h"
#include "dump/landlock.h"
#include "fork/parent.h"
#include "lifecycle/init.h"
#include "lifecycle/kill.h"
#include "lifecycle/oom.h"
#include "lifecycle/task_dirs.h"
#include "lifecycle/ttl.h"
#include "migrate/balance.h"
#include "migrate/dest.h"
#include "migrate/fenced.h"
#include "migrate/frame.h"
#include "migrate/home_calls.h"
#include "migrate/home_exec.h"
#include "migrate/request.h"
#include "migrate/source.h"
#include "process/cpus.h"
#include "process/freeze.h"
#include "process/partial.h"
#include "process/permit.h"
#include "process/pids.h"
#include "process/ptracer.h"
#include "process/raw_clock.h"
#include "process/recall.h"
#include "process/route.h"
#include "process/set_id.h"
#include "process/timeouts.h"
#include "process/sysv.h"
#include "process/times.h"
#include "process/vanished.h"
#include "remote/epoll.h"
#include "remote/file.h"
#include "remote/fuse_locks.h"
#include "remote/homefs.h"
#include "remote/journal.h"
#include "remote/lock_check.h"
#include "remote/lock_query.h"
#include "remote/log_open.h"
#include "remote/nfs.h"
#include "remote/pipe_close.h"
#include "remote/sock_probe.h"
#include "remote/sock_save.h"
#include "remote/tty.h"
#include "remote/tty_jobs.h"
#include "sched/load.h"
#include "sched/tick.h"
#include "signal/deliver.h"
#include "signal/probe.h"
#include "store/index.h"

static const struct ctm_rpc_handler *const rpc_tables[] = {
	ctm_process_rpcs,
	ctm_journal_rpcs,
	ctm_nfs_rpcs,
	ctm_remote_rpcs,
	ctm_lifecycle_rpcs,
	ctm_migrate_rpcs,
	ctm_fork_rpcs,
	ctm_store_rpcs,
};

static int register_rpcs(void)
{
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(rpc_tables); i++)
		ctm_rpc_register(rpc_tables[i]);
	return 0;
}

/* Runs after the network has stopped, and before any subsystem that a handler uses is stopped. */
static void unregister_rpcs(void)
{
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(rpc_tables); i++)
		ctm_rpc_unregister(rpc_tables[i]);
}

struct part {
	const char *name;
	int (*init)(void);
	void (*exit)(void);
};

static int no_init(void)
{
	return 0;
}

static void no_exit(void)
{
}

static const struct part parts[] = {
#ifdef CTM_KCOV
	{ "coverage",	ctm_coverage_init,	ctm_coverage_exit },
#endif
	{ "asm",	ctm_asm_selftest,	no_exit },
	{ "redirect",	ctm_redirect_init,	no_exit },
	{ "node",	ctm_node_init,		ctm_node_exit },
	{ "sighook",	ctm_sighook_init,	ctm_sighook_exit },
	{ "timeouts",	ctm_timeouts_selftest,	no_exit },
	{ "partial",	ctm_partial_init,	ctm_partial_exit },
	{ "usage",	ctm_usage_selftest,	no_exit },
	{ "locks",	ctm_locks_selftest,	no_exit },
	{ "nfs",	no_init,		ctm_nfs_exit },
	{ "pipes",	ctm_pipe_close_init,	ctm_pipe_close_exit },
	{ "process",	ctm_process_init,	ctm_process_exit },
	{ "freeze",	ctm_freeze_guard_init,	ctm_freeze_guard_exit },
	{ "journal",	ctm_journal_init,	ctm_journal_exit },
	{ "permit",	ctm_permit_init,	ctm_permit_exit },
	{ "ptracer",	ctm_ptracer_init,	ctm_ptracer_exit },
	{ "pids",	ctm_pids_init,		ctm_pids_exit },
	{ "times",	ctm_times_init,		ctm_times_exit },
	{ "CPUs",	ctm_cpus_init,		ctm_cpus_exit },
	{ "raw clock",	ctm_raw_clock_init,	ctm_raw_clock_exit },
	{ "load",	ctm_load_init,		ctm_load_exit },
	{ "tick",	ctm_tick_init,		ctm_tick_exit },
	{ "ttl",	ctm_expiry_init,	ctm_expiry_exit },
	{ "oom",	ctm_oom_init,		ctm_oom_exit },
	{ "signals",	ctm_signals_init,	ctm_signals_exit },
	{ "store",	ctm_store_init,		ctm_store_exit },
	{ "rfile",	ctm_rfile_init,		ctm_rfile_exit },
	{ "epoll",	ctm_epoll_wait_init,	ctm_epoll_wait_exit },
	{ "sockhook",	ctm_sockhook_init,	ctm_sockhook_exit },
	{ "socksave",	ctm_sock_save_init,	ctm_sock_save_exit },
	{ "landlock",	ctm_landlock_init,	ctm_landlock_exit },
	{ "term",	ctm_term_init,		ctm_term_exit },
	{ "tty jobs",	ctm_tty_jobs_init,	ctm_tty_jobs_exit },
	{ "log",	ctm_log_open_init,	ctm_log_open_exit },
	{ "fuse locks",	ctm_fuse_locks_init,	ctm_fuse_locks_exit },
	{ "homefs",	ctm_homefs_init,	ctm_homefs_exit },
	{ "getlk",	ctm_lock_query_init,	ctm_lock_query_exit },
	{ "handoff",	ctm_handoff_io_init,	ctm_handoff_io_exit },
	{ "source",	ctm_source_init,	ctm_source_exit },
	{ "dest",	ctm_dest_init,		ctm_dest_exit },
	{ "fenced",	ctm_fenced_init,	ctm_fenced_exit },
	{ "fork",	ctm_fork_init,		ctm_fork_exit },
	{ "increment",	ctm_increment_init,	ctm_increment_exit },
	{ "balance",	ctm_balance_init,	ctm_balance_exit },
	{ "recall",	ctm_recall_init,	ctm_recall_exit },
	{ "ipc",	ctm_ipc_init,		ctm_ipc_exit },
	{ "vanished",	no_init,		ctm_vanished_exit },
	{ "calls",	ctm_home_calls_init,	ctm_home_calls_exit },
	{ "kill",	ctm_kill_init,		ctm_kill_exit },
	{ "tasks",	ctm_task_dirs_init,	ctm_task_dirs_exit },
	{ "set-ID",	ctm_set_id_init,	ctm_set_id_exit },
	{ "exec",	ctm_home_exec_init,	ctm_home_exec_exit },
	{ "rpc",	register_rpcs,		unregister_rpcs },
	{ "net",	ctm_net_init,		ctm_net_exit },
	{ "netlink",	ctm_netlink_init,	ctm_netlink_exit },
	{ "device",	ctm_chardev_init,	ctm_chardev_exit },
};

static void stop_parts(unsigned int n)
{
	while (n--)
		parts[n].exit();
}

static int __init ctm_init(void)
{
	unsigned int i;
	int err;

	for (i = 0; i < ARRAY_SIZE(parts); i++) {
		err = parts[i].init();
		if (err) {
			pr_err("continuum: %s: cannot start: %s\n", parts[i].name,
			       ctm_error_string(err));
			stop_parts(i);
			return err;
		}
	}
	return 0;
}

static void __exit ctm_exit(void)
{
	stop_parts(ARRAY_SIZE(parts));
}

module_init(ctm_init);
module_exit(ctm_exit);
MODULE_DESCRIPTION("Continuum: live process migration and a self-governing cluster");
MODULE_LICENSE("GPL");
