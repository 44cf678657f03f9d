/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Starts and stops the registry and the lifecycle of processes.
 */
#ifndef CTM_LIFECYCLE_INIT_H
#define CTM_LIFECYCLE_INIT_H

int ctm_process_init(void);
void ctm_process_exit(void);

#endif /* CTM_LIFECYCLE_INIT_H */
