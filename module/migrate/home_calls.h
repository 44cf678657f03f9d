/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Catches the system calls that work only on a process's home node.
 */
#ifndef CTM_MIGRATE_HOME_CALLS_H
#define CTM_MIGRATE_HOME_CALLS_H

#include <linux/types.h>

/**
 * ctm_home_calls_caught() - check whether this kernel lets the module catch those calls
 *
 * Return: false if a process of another home would silently get wrong results here.
 */
bool ctm_home_calls_caught(void);

int ctm_home_calls_init(void);
void ctm_home_calls_exit(void);

#endif /* CTM_MIGRATE_HOME_CALLS_H */
