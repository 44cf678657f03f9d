// SPDX-License-Identifier: GPL-2.0
/*
 * The elapsed time that times(2) returns.
 *
 * The kernel derives it from jiffies, which a time namespace does not cover. It would therefore
 * jump with each migration. For the tasks of a process, on any node, a return probe derives it from
 * their CLOCK_MONOTONIC instead.
 */
#include <linux/kprobes.h>
#include <linux/time_namespace.h>

#include "base/strerror.h"
#include "process/registry.h"
#include "process/times.h"

/* What Debian's kernels (HZ=250) return at boot. A program that is adopted sees no large step. */
#define FIRST_TICK	(((1ull << 32) - 300 * 250) * USER_HZ / 250)
#define CALLS_MAX	1024

static bool probed;

static int times_begins(struct kretprobe_instance *ri, struct pt_regs *regs)
{
	bool member;

	rcu_read_lock();
	member = ctm_process_under(current);
	rcu_read_unlock();
	return !member;
}

static int times_ends(struct kretprobe_instance *ri, struct pt_regs *regs)
{
	struct timespec64 now = ns_to_timespec64(ktime_get_ns());

	timens_add_monotonic(&now);
	if (!IS_ERR_VALUE(regs_return_value(regs)))
		regs_set_return_value(regs, FIRST_TICK + now.tv_sec * USER_HZ +
					    now.tv_nsec / (NSEC_PER_SEC / USER_HZ));
	return 0;
}

static struct kretprobe times_probe = {
	.kp.symbol_name	= "__x64_sys_times",
	.entry_handler	= times_begins,
	.handler	= times_ends,
	.maxactive	= CALLS_MAX,
};

int ctm_times_init(void)
{
	int err = register_kretprobe(&times_probe);

	probed = !err;
	if (err)
		pr_notice("continuum: cannot probe times(2) (%s): its result jumps when a process migrates\n",
			  ctm_error_string(err));
	return 0;
}

void ctm_times_exit(void)
{
	if (probed)
		unregister_kretprobe(&times_probe);
}
