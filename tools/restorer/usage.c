/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Restores resource usage: CPU time, page faults and context switches.
 *
 * The module sets the counters of all threads at once, after the threads are ready and before CPU
 * limits and timers take effect.  The cost of the restore itself is not counted.
 */
#include "restore.h"
#include <asm/errno.h>

static void set_counters(struct restore *r, const struct ctm_usage *first, __u32 count, __u32 step)
{
	struct ctm_land_usage arg = {
		.size = sizeof(arg), .first = (__u64)first, .count = count, .step = step,
	};

	restore_must(r, SYS(ioctl, r->dev, CTM_IOC_LAND_USAGE, &arg), "resource usage");
}

void usage_take(struct restore *r, const struct ctm_usage *rec)
{
	if (rec->who & CTM_USAGE_ZOMBIE)
		set_counters(r, rec, 1, sizeof(*rec));
	else if (rec->who <= CTM_USAGE_CHILDREN)
		r->usage[rec->who] = *rec;
	else
		threads_usage(r, rec);
	r->have_usage = true;
}

void usage_finish(struct restore *r)
{
	if (!r->have_usage)
		return;
	r->usage[CTM_USAGE_CHILDREN].who = CTM_USAGE_CHILDREN;
	set_counters(r, threads_used(r), r->nthreads, CTM_HOLE_PER_THREAD);
	set_counters(r, r->usage, 2, sizeof(r->usage[0]));
}
