/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Serves logs and checkpoints to continuumctl on other nodes; see common/call_proto.h.
 */
#ifndef CONTINUUMD_CALLS_H
#define CONTINUUMD_CALLS_H

#include "common/config.h"

/* Start a process for each call that waits at @device. */
void calls_accept(const struct config *config, int device);

#endif /* CONTINUUMD_CALLS_H */
