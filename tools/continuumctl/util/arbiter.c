// SPDX-License-Identifier: GPL-2.0
/*
 * The state of this node's arbiter, for status and check.
 */
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "arbiter.h"
#include "lib/continuum.h"

bool arbiter_state(struct ctm_arbiter *state)
{
	int device = continuum_open();
	bool known;

	*state = (struct ctm_arbiter){ .size = sizeof(*state), .op = CTM_ARBITER_GET };
	if (device < 0)
		return false;
	known = !ioctl(device, CTM_IOC_ARBITER, state) && state->timeout_ms;
	close(device);
	if (known && !state->problem[0] && state->left_ms < state->timeout_ms / 4)
		strcpy(state->problem, "nothing renews the permit: is continuumd running?");
	return known;
}

void arbiter_describe(const struct ctm_arbiter *state, char *text, size_t room)
{
	if (arbiter_is_healthy(state))
		snprintf(text, room, "healthy, %u node%s fenced", state->count, state->count == 1 ? "" : "s");
	else if (state->left_ms)
		snprintf(text, room, "protected processes may run for %u more seconds: %s",
			 state->left_ms / 1000, state->problem);
	else
		snprintf(text, room, "protected processes cannot run here (%u held): %s", state->held,
			 state->problem);
}
