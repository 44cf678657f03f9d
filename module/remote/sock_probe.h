/* SPDX-License-Identifier: GPL-2.0 */
/* Creates the network sockets of a migrated process on its home node. */
#ifndef CTM_SOCKHOOK_H
#define CTM_SOCKHOOK_H

#include <linux/types.h>

/**
 * ctm_sockhook_init() - register the probe in socket(2)
 *
 * Failure is only logged. New sockets then belong to the host, and nothing else is affected.
 *
 * Return: Always 0.
 */
int ctm_sockhook_init(void);
void ctm_sockhook_exit(void);

/**
 * ctm_sockhook_works() - try out whether socket(2) is redirected, with the right arguments
 *
 * Return: false if a process from another node would get sockets of this node.
 */
bool ctm_sockhook_works(void);

/**
 * ctm_sockhook_guard_sends() - check the addresses of datagrams too, from now on
 *
 * This slows every send on the machine a little, so it waits until a process has a new home.
 *
 * Context: sleeps. The caller serialises the calls.
 */
void ctm_sockhook_guard_sends(void);

/**
 * ctm_sockhook_reset_late() - reset the connections of members that outlast a destroyed process
 *
 * Context: its keeper, before the process is unhosted. Sleeps.
 */
void ctm_sockhook_reset_late(void);

#endif /* CTM_SOCKHOOK_H */
