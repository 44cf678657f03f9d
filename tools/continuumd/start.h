/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Starts a process at a client's request.
 */
#ifndef CONTINUUMD_START_H
#define CONTINUUMD_START_H

#include "common/config.h"
#include "client.h"

/* Handle the client's DAEMON_START request.  The reply is sent now or later. */
void start_begin(const struct config *config, struct client *client);

#endif /* CONTINUUMD_START_H */
