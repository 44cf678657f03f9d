/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The state of this node's arbiter, for status and check.
 */
#ifndef CONTINUUMCTL_ARBITER_H
#define CONTINUUMCTL_ARBITER_H

#include <stdbool.h>
#include <stddef.h>

#include <linux/continuum.h>

/* Ask the module. Returns false if the node has no arbiter, or if that is not known. */
bool arbiter_state(struct ctm_arbiter *state);

static inline bool arbiter_is_healthy(const struct ctm_arbiter *state)
{
	return state->left_ms && !state->problem[0];
}

/* Say in one line whether protected processes may run here, and what is wrong. */
void arbiter_describe(const struct ctm_arbiter *state, char *text, size_t room);

#endif /* CONTINUUMCTL_ARBITER_H */
