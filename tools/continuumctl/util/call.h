/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Requests to continuumd on another node, and patience with a node that reboots.
 */
#ifndef CONTINUUMCTL_CALL_H
#define CONTINUUMCTL_CALL_H

#include <stdbool.h>
#include <stdint.h>
#include <time.h>

#include "common/call.h"

#define REPORT_S	10	/* a home that has lost its record learns of a process within this time */

/* Does @error mean that this node or the other one is away, perhaps for a reboot? */
bool is_outage(int error);

/**
 * outage_wait() - pause before the next try to reach a process's home
 * @since: when the outage began; 0 for a new one, which is then announced
 * @gpid: the process as the user has named it
 *
 * Return: false if the outage has lasted for home_timeout.
 */
bool outage_wait(time_t *since, const char *gpid);

#endif /* CONTINUUMCTL_CALL_H */
