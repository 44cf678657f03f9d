/* SPDX-License-Identifier: GPL-2.0 */
/* Lets kill(2) reach across the PID namespaces of one home's jobs. */
#ifndef CTM_LIFECYCLE_KILL_H
#define CTM_LIFECYCLE_KILL_H

#include <linux/types.h>

int ctm_kill_init(void);
void ctm_kill_exit(void);
/* Handle CTM_RPC_PID. */
int ctm_serve_pid(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);

#endif /* CTM_LIFECYCLE_KILL_H */
