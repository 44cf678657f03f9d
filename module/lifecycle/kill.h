/* SPDX-License-Identifier: GPL-2.0 */
/* Lets kill(2) reach across the PID namespaces of one home's jobs. */
#ifndef CTM_LIFECYCLE_KILL_H
#define CTM_LIFECYCLE_KILL_H

int ctm_kill_init(void);
void ctm_kill_exit(void);

#endif /* CTM_LIFECYCLE_KILL_H */
