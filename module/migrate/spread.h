/* SPDX-License-Identifier: GPL-2.0 */
/* Chooses the node on which a new job starts. */
#ifndef CTM_SPREAD_H
#define CTM_SPREAD_H

#include <linux/continuum.h>

/**
 * ctm_spread_place() - CTM_IOC_PLACE
 * @arg: the request; receives the name of the node
 *
 * Context: sleeps, interruptibly.
 * Return: 0 or a negative errno; see struct ctm_place.
 */
int ctm_spread_place(struct ctm_place *arg);

#endif /* CTM_SPREAD_H */
