/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Callbacks for scheduler ticks that interrupt a Continuum process.
 *
 * HZ times a second, each busy CPU checks whether the interrupted task belongs to a Continuum
 * process. If so, it charges one tick to that process and runs the registered callbacks.
 */
#ifndef CTM_TICK_H
#define CTM_TICK_H

#include "process/registry.h"

/**
 * enum ctm_tick_slot - the tick callbacks, in calling order
 * @CTM_TICK_LEASE: lease checks (lifecycle/ttl.c)
 * @CTM_TICK_BALANCE: starts the migration that the load balancer chose (migrate/balance.c)
 * @CTM_TICK_SLOTS: the number of slots
 */
enum ctm_tick_slot {
	CTM_TICK_LEASE,
	CTM_TICK_BALANCE,
	CTM_TICK_SLOTS
};

/**
 * typedef ctm_tick_fn - a tick callback
 * @p: the process that the tick has interrupted and charged. It is valid until the callback
 *     returns; use kref_get_unless_zero() to keep it.
 *
 * A callback may read counters, update atomics and queue work. queue_work() is safe because no
 * scheduler lock is held. All callbacks of one tick have a total budget of 1,500 instructions.
 *
 * Context: Hard interrupt, with interrupts disabled, on several CPUs concurrently.
 */
typedef void (*ctm_tick_fn)(struct ctm_process *p);

/**
 * ctm_tick_register() - set or remove a tick callback
 * @slot: the slot
 * @fn: the callback; NULL removes it and waits until no CPU is running it
 *
 * Context: Process context. May sleep.
 */
void ctm_tick_register(enum ctm_tick_slot slot, ctm_tick_fn fn);

/**
 * enum ctm_tick_source - where ticks come from
 * @CTM_TICK_NONE: no source works; &ctm_tick_status.why gives the reason
 * @CTM_TICK_FTRACE: an ftrace hook on the scheduler's tick function
 * @CTM_TICK_HRTIMER: the module's own timer on each CPU
 */
enum ctm_tick_source {
	CTM_TICK_NONE,
	CTM_TICK_FTRACE,
	CTM_TICK_HRTIMER,
};

/**
 * struct ctm_tick_status - state of the tick hook, for the NODE_GET netlink command
 * @source: the source in use
 * @why: why @source is not the preferred one; empty if it is
 * @ticks: ticks seen so far, on all CPUs
 * @hits: those of @ticks that interrupted a Continuum process
 */
struct ctm_tick_status {
	enum ctm_tick_source source;
	char why[CTM_REASON_MAX];
	u64 ticks;
	u64 hits;
};

void ctm_tick_status(struct ctm_tick_status *out);
const char *ctm_tick_source_name(enum ctm_tick_source source);

int ctm_tick_init(void);
void ctm_tick_exit(void);

#endif /* CTM_TICK_H */
