// SPDX-License-Identifier: GPL-2.0
/*
 * An offset of its own for CLOCK_MONOTONIC_RAW.
 *
 * A time namespace applies one offset to this clock and to CLOCK_MONOTONIC. But NTP corrects only
 * the latter, so their distance differs between nodes, by minutes after a long uptime. One offset
 * cannot keep both continuous.
 *
 * The vDSO takes the offset of each clock from a page of the namespace, so the raw clock's entry
 * is changed there. The system call is redirected to use that entry too.
 */
#include <linux/mm.h>

#include "base/redirect.h"
#include "compat/vdso.h"
#include "process/clock.h"
#include "process/raw_clock.h"

static struct ctm_redirects redirects;

/* Return the entry of @ns, or NULL if it has none. The initial namespace has no page. */
static struct timens_offset *entry_of(const struct time_namespace *ns)
{
	struct vdso_clock *raw;

	if (!ns->vvar_page)
		return NULL;
	raw = ctm_vdso_clocks(page_address(ns->vvar_page)) + CS_RAW;
	return raw->clock_mode == VDSO_CLOCKMODE_TIMENS ? &raw->offset[CLOCK_MONOTONIC_RAW] : NULL;
}

s64 ctm_raw_clock_excess(const struct time_namespace *ns)
{
	const struct timens_offset *e = entry_of(ns);

	return e ? e->sec * NSEC_PER_SEC + e->nsec - timespec64_to_ns(&ns->offsets.monotonic) : 0;
}

/* Here and below, the clocks are read in the order in which a delay moves the raw clock forward. */
s64 ctm_raw_clock_lead(struct task_struct *t)
{
	s64 mono = ktime_get_ns();
	s64 lead = ktime_get_raw_ns() - mono;

	task_lock(t);
	if (t->nsproxy)
		lead += ctm_raw_clock_excess(t->nsproxy->time_ns);
	task_unlock(t);
	return lead;
}

void ctm_raw_clock_set(s64 lead)
{
	const struct time_namespace *ns = current->nsproxy->time_ns;
	struct timens_offset *e = entry_of(ns);
	s64 raw = ktime_get_raw_ns();
	struct timespec64 offset = ns_to_timespec64(ktime_get_ns() - raw + lead +
						    timespec64_to_ns(&ns->offsets.monotonic));

	if (e && redirects.armed)
		*e = (struct timens_offset){ .sec = offset.tv_sec, .nsec = offset.tv_nsec };
}

static void set_entry_back(struct timens_offset *e, struct timespec64 by)
{
	struct timespec64 offset = timespec64_sub((struct timespec64){ e->sec, e->nsec }, by);

	*e = (struct timens_offset){ .sec = offset.tv_sec, .nsec = offset.tv_nsec };
}

void ctm_clocks_set_back(u64 by)
{
	static const clockid_t ids[] = {
		CLOCK_MONOTONIC, CLOCK_MONOTONIC_RAW, CLOCK_MONOTONIC_COARSE, CLOCK_BOOTTIME,
		CLOCK_BOOTTIME_ALARM,
	};
	/* No clock may run backwards. The coarse one lags, and NTP changes the rate by 0.05 %. */
	u64 margin = 2 * TICK_NSEC + by / 1024;
	struct time_namespace *ns = current->nsproxy->time_ns;
	struct timespec64 step = ns_to_timespec64(by - min(by, margin));
	struct vdso_clock *clocks;
	unsigned int base, i;

	if (!entry_of(ns))
		return;
	clocks = ctm_vdso_clocks(page_address(ns->vvar_page));
	for (base = 0; base < CS_BASES; base++)
		for (i = 0; i < ARRAY_SIZE(ids); i++)
			set_entry_back(&clocks[base].offset[ids[i]], step);
	ns->offsets.monotonic = timespec64_sub(ns->offsets.monotonic, step);
	ns->offsets.boottime = timespec64_sub(ns->offsets.boottime, step);
}

static int get_raw_time(clockid_t clock, struct timespec64 *now)
{
	*now = ns_to_timespec64(ktime_get_raw_ns() +
				ctm_raw_clock_excess(current->nsproxy->time_ns));
	timens_add_monotonic(now);
	return ctm_redirect_end(0);
}

static int on_raw_time(struct kprobe *kp, struct pt_regs *regs)
{
	return current->nsproxy && ctm_raw_clock_excess(current->nsproxy->time_ns) ?
	       ctm_redirect(regs, get_raw_time) : 0;
}

CTM_DEFINE_REDIRECTS(redirects, CTM_PROBE("posix_get_monotonic_raw", on_raw_time));

int ctm_raw_clock_init(void)
{
	ctm_redirects_try(&redirects, "CLOCK_MONOTONIC_RAW", "it jumps when a process migrates");
	return 0;
}

void ctm_raw_clock_exit(void)
{
	ctm_redirects_unregister(&redirects);
}
