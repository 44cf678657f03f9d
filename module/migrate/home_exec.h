/* SPDX-License-Identifier: GPL-2.0 */
/* Brings a process home to execute a program that gains privileges. */
#ifndef CTM_MIGRATE_HOME_EXEC_H
#define CTM_MIGRATE_HOME_EXEC_H

#include <linux/types.h>

/* The machine code of the trampoline. */
extern const u8 ctm_trampoline[], ctm_trampoline_end[];

int ctm_home_exec_init(void);
void ctm_home_exec_exit(void);

#endif /* CTM_MIGRATE_HOME_EXEC_H */
