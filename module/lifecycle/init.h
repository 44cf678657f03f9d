/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Starts and stops the registry and the lifecycle of processes.
 */
#ifndef CTM_LIFECYCLE_INIT_H
#define CTM_LIFECYCLE_INIT_H

#include "net/transport.h"

int ctm_process_init(void);
void ctm_process_exit(void);

extern const struct ctm_rpc_handler ctm_lifecycle_rpcs[];

#endif /* CTM_LIFECYCLE_INIT_H */
