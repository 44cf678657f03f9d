/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Calls of CTM_IOC_HOMEFS.
 */
#ifndef COMMON_HOMEFS_H
#define COMMON_HOMEFS_H

#include <linux/continuum.h>

/**
 * homefs_call() - issue CTM_IOC_HOMEFS
 * @fd: /dev/continuum, a listener or a table
 * @op: the operation
 * @arg: its other fields; receives the results
 *
 * Return: 0 or -errno.
 */
int homefs_call(int fd, enum ctm_homefs_op op, struct ctm_homefs *arg);

/* Issue CTM_HOMEFS_TABLE, which needs root. Return the table, or -errno. */
int homefs_table(struct ctm_homefs *arg);

#endif /* COMMON_HOMEFS_H */
