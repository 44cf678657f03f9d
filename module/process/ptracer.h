/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Remembers what processes have allowed with PR_SET_PTRACER.
 */
#ifndef CTM_PROCESS_PTRACER_H
#define CTM_PROCESS_PTRACER_H

#include <linux/sched.h>

/* Return 0 or CTM_PTRACER_* for the process of @task, which is in a capsule. */
u8 ctm_ptracer_of(const struct task_struct *task);

/* Call this for each new task outside the initial PID namespace. Does not sleep. */
void ctm_ptracer_forget(const struct task_struct *task);

int ctm_ptracer_init(void);
void ctm_ptracer_exit(void);

#endif /* CTM_PROCESS_PTRACER_H */
