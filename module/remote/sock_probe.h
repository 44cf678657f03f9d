/* SPDX-License-Identifier: GPL-2.0 */
/* Creates the network sockets of a migrated process on its home node. */
#ifndef CTM_SOCKHOOK_H
#define CTM_SOCKHOOK_H

/**
 * ctm_sockhook_init() - register the probe in socket(2)
 *
 * Failure is only logged. New sockets then belong to the host, and nothing else is affected.
 *
 * Return: Always 0.
 */
int ctm_sockhook_init(void);
void ctm_sockhook_exit(void);

#endif /* CTM_SOCKHOOK_H */
