/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Calls of CTM_IOC_HOMEFS and CTM_IOC_HOME.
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

/**
 * homefs_borrow() - read a file without bringing home a job that has it mapped on another node
 * @table: any table
 * @path: an O_PATH descriptor, which is consumed; a negative value is returned as it is
 *
 * Return: a descriptor that shares its position with that job, or -errno if no job has one.
 */
int homefs_borrow(int table, int path);

/* Issue CTM_IOC_HOME on @device, or with -1 on a new file. Return 0 or -errno. */
int rehome_call(int device, struct ctm_home *arg);

/* Get one job's entry in that way. Return 0, -ESRCH if this node has none, or another -errno. */
int home_describe(int device, __u64 gpid, struct ctm_entry *entry);

/* Give @entry the ids of the job's user. The leader's may be those of a set-user-ID program. */
static inline void home_use_owner(struct ctm_entry *entry)
{
	if (!entry->confinement.uid)
		return;
	entry->uid = entry->confinement.uid;
	entry->gid = entry->confinement.gid;
}

#endif /* COMMON_HOMEFS_H */
