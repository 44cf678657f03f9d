/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tells a privileged program on which host it runs.
 */
#ifndef CTM_PROCESS_HOST_NAME_H
#define CTM_PROCESS_HOST_NAME_H

int ctm_host_name_init(void);
void ctm_host_name_exit(void);

#endif /* CTM_PROCESS_HOST_NAME_H */
