/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps the result of times(2) continuous when a process migrates.
 */
#ifndef CTM_PROCESS_TIMES_H
#define CTM_PROCESS_TIMES_H

int ctm_times_init(void);
void ctm_times_exit(void);

#endif /* CTM_PROCESS_TIMES_H */
