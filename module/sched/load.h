/* SPDX-License-Identifier: GPL-2.0 */
/* This node's load, sampled every 100 ms. */
#ifndef CTM_LOAD_H
#define CTM_LOAD_H

#include <linux/types.h>

#define CTM_LOAD_MS	100u
#define CTM_LOAD_STEADY_MS	8000u

/**
 * struct ctm_load - one load sample; all fields except @free_mib are in thousandths
 * @cpu: CPU use since the previous sample, in percent (0 to 100000)
 * @mem: memory that is not available, in percent (0 to 100000)
 * @runnable: runnable tasks per CPU; current for Continuum processes, and averaged over a second
 *     or two for other tasks
 * @steady: the lowest @runnable of the last CTM_LOAD_STEADY_MS, or of at least half that time
 * @pressure: @cpu + 2 * @mem (0 to 300000)
 * @load: @pressure divided by the number of live nodes
 * @free_mib: available memory in MiB
 */
struct ctm_load {
	u32 cpu;
	u32 mem;
	u32 runnable;
	u32 steady;
	u32 pressure;
	u32 load;
	u32 free_mib;
};

/**
 * ctm_load_get() - get the latest sample
 * @out: receives it
 *
 * Context: Process context. Takes a spinlock and does not sleep.
 */
void ctm_load_get(struct ctm_load *out);

/**
 * ctm_load_busy_ns() - get the non-idle time of all online CPUs since boot
 *
 * Context: Any.
 * Return: The time in nanoseconds.
 */
u64 ctm_load_busy_ns(void);

/**
 * ctm_load_on_sample() - set the one callback that runs after each sample
 * @fn: the callback; NULL removes it and waits for a running call to return
 *
 * The callback may sleep, but that delays the next sample.
 */
void ctm_load_on_sample(void (*fn)(const struct ctm_load *now));

/** ctm_node_refresh() - measure again what the others are told of this node */
void ctm_node_refresh(void);

int ctm_load_init(void);
void ctm_load_exit(void);

#endif /* CTM_LOAD_H */
