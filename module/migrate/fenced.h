/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Clears up the protected processes that a fence affects.
 */
#ifndef CTM_MIGRATE_FENCED_H
#define CTM_MIGRATE_FENCED_H

#include <linux/continuum.h>

/**
 * ctm_arbiter_call() - execute CTM_IOC_ARBITER, and act on its news in the background
 * @arg: its argument
 *
 * Return: 0 or a negative errno.
 */
int ctm_arbiter_call(struct ctm_arbiter *arg);

int ctm_fenced_init(void);
void ctm_fenced_exit(void);

#endif /* CTM_MIGRATE_FENCED_H */
