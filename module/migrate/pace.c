// SPDX-License-Identifier: GPL-2.0
/*
 * Moving averages of what migrations from this node cost. A race only loses a sample.
 */
#include <linux/math64.h>
#include <linux/time64.h>

#include "migrate/source_internal.h"

#define WEIGHT		4		/* a new sample has weight 1/WEIGHT */
#define BASE_US		50000u		/* guesses, until there is a sample */
#define MIB_US		10000u
#define SLOW_MIB_US	100000u
#define SMALL_BYTES	(1u << 20)

/* The total time and the downtime of a small migration, and the time for each MiB; 0: unknown. */
static atomic_t base_us, downtime_us, mib_us;

/*
 * The time for each MiB with the fixed cost left in. mib_us is a difference of two noisy times and
 * can be near 0. A rate that is too high makes a large process skip its pre-copy, while one that is
 * too low only costs a round.
 */
static atomic_t gross_mib_us;

static void add_sample(atomic_t *average, u64 us)
{
	u32 before = atomic_read(average), now = min_t(u64, us, S32_MAX / WEIGHT);

	atomic_set(average, before ? (before * (WEIGHT - 1) + now) / WEIGHT : max(now, 1u));
}

/*
 * The fixed cost is a lower bound. A process can be slow for reasons of its own, such as its page
 * tables, and must not spoil the estimate for all others.
 */
static void learn_downtime(u64 us)
{
	u64 before = atomic_read(&downtime_us);

	if (us < before / 2)
		atomic_set(&downtime_us, 0);
	add_sample(&downtime_us, before ? min(us, 2 * before) : us);
}

void ctm_pace_learn(const struct ctm_migrate *r, u64 frozen_bytes)
{
	u64 us = div_u64(r->total_ns, NSEC_PER_USEC);
	u32 base = atomic_read(&base_us) ?: BASE_US;

	if (r->bytes < SMALL_BYTES) {
		add_sample(&base_us, us);
	} else {
		add_sample(&mib_us, div64_u64((us > base ? us - base : 0) << 10, r->bytes >> 10));
		add_sample(&gross_mib_us, div64_u64(us << 10, r->bytes >> 10));
	}
	if (frozen_bytes < SMALL_BYTES) {
		us = div_u64(r->downtime_ns, NSEC_PER_USEC);
		learn_downtime(us - min(us / 2, frozen_bytes * atomic_read(&mib_us) >> 20));
	}
}

u32 ctm_pace_downtime_us(void)
{
	return atomic_read(&downtime_us) ?: BASE_US;
}

u64 ctm_pace_rate(void)
{
	return div_u64((u64)USEC_PER_SEC << 20, atomic_read(&gross_mib_us) ?: SLOW_MIB_US);
}

u32 ctm_source_estimate_ms(u64 bytes, bool *measured)
{
	u32 base = atomic_read(&base_us), mib = atomic_read(&mib_us);
	u64 kib = min_t(u64, bytes >> 10, U32_MAX);

	*measured = bytes < SMALL_BYTES ? base : mib;
	return div_u64((base ?: BASE_US) + (kib * (mib ?: MIB_US) >> 10), USEC_PER_MSEC);
}
