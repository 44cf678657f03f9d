/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Runs continuum-view, which gives jobs on remote hosts the files of their home.
 */
#ifndef CONTINUUMD_VIEW_H
#define CONTINUUMD_VIEW_H

#include "common/config.h"

/**
 * view_configure() - pass the configuration to the service, and keep the service running
 * @config: must stay valid
 *
 * A service that an earlier daemon has started is taken over.
 */
void view_configure(const struct config *config);

/**
 * view_stop() - end the service and this node's file servers in order
 *
 * Call it while the node is still up, so that the servers can tell their hosts. It waits for a few
 * seconds at most. If this daemon goes on, it starts a new service, to which the hosts reconnect.
 */
void view_stop(void);

#endif /* CONTINUUMD_VIEW_H */
