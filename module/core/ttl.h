/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Limits on how long a process may live without doing useful work.
 *
 * The time to live (TTL) counts migrations that the cluster initiated. It ends a process that is
 * passed from node to node without making progress. The lease counts CPU time. It ends a process
 * that spins.
 *
 * Useful work resets both limits. A process does useful work when it writes output or calls
 * CTM_IOC_WORKED. Using CTM_TTL_CPU of CPU time on one host resets only the TTL, because
 * computing is progress too.
 *
 * The caller (lifecycle/ttl.c) supplies the CPU time used and the bytes written since the process
 * arrived on this host.
 */
#ifndef CTM_CORE_TTL_H
#define CTM_CORE_TTL_H

#include "env.h"

#define CTM_TTL_DEFAULT		32u
#define CTM_TTL_CPU		100000000ull	/* ns */
#define CTM_LEASE_LOOKS		4u		/* checks per lease */

/**
 * struct ctm_life - TTL and lease state of a process on its host
 * @ttl: hops left
 * @ttl_max: value to which useful work resets @ttl
 * @lease: CPU time allowed without useful work, in ns; 0 for no limit
 * @used: part of @lease that is used
 * @cpu: CPU time at the last check
 * @output: bytes written at the last check
 * @refilled: the process has used CTM_TTL_CPU on this host, which has reset @ttl
 */
struct ctm_life {
	u32 ttl, ttl_max;
	u64 lease;
	u64 used;
	u64 cpu;
	u64 output;
	bool refilled;
};

/**
 * ctm_life_start() - initialize the state for a new process
 * @l: the state
 * @ttl: time to live; 0 for CTM_TTL_DEFAULT
 * @lease: lease in ns; 0 for none
 */
void ctm_life_start(struct ctm_life *l, u32 ttl, u64 lease);

/**
 * ctm_life_arrive() - initialize the state for a process that has migrated here
 * @l: the state
 * @ttl: hops left
 * @ttl_max: value to which useful work resets the TTL
 * @lease: lease in ns; 0 for none
 * @used: part of the lease that is already used
 */
void ctm_life_arrive(struct ctm_life *l, u32 ttl, u32 ttl_max, u64 lease, u64 used);

/**
 * ctm_life_look() - account for CPU time and output since the last check
 * @l: the state
 * @cpu: total CPU time used on this host, in ns
 * @output: total bytes written on this host
 *
 * Return: false if the lease has expired.
 */
bool ctm_life_look(struct ctm_life *l, u64 cpu, u64 output);

/**
 * ctm_life_due() - tell when to call ctm_life_look() again
 * @l: the state
 *
 * Return: CPU time of the next check, in ns, or 0 if the process has no lease.
 */
u64 ctm_life_due(const struct ctm_life *l);

/**
 * ctm_life_recalled() - refill the TTL of a process whose call needs its home
 * @l: the state
 *
 * A script that sleeps between such calls would otherwise be moved until it is destroyed.
 */
void ctm_life_recalled(struct ctm_life *l);

/**
 * ctm_life_worked() - reset the TTL and the lease after useful work
 * @l: the state
 */
void ctm_life_worked(struct ctm_life *l);

/**
 * ctm_life_ttl() - compute the current TTL without changing the state
 * @l: the state
 * @cpu: total CPU time used on this host, in ns
 *
 * Return: hops left.
 */
u32 ctm_life_ttl(const struct ctm_life *l, u64 cpu);
/* Set a new limit at an operator's request. The process gets the full new allowance. */
void ctm_life_set_ttl(struct ctm_life *l, u32 ttl);
void ctm_life_set_lease(struct ctm_life *l, u64 lease);

#endif /* CTM_CORE_TTL_H */
