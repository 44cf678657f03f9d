/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The home node of a GPID: the node that issued it, unless a forwarding record names another.
 * lifecycle/rehome.c spreads these records.
 */
#ifndef CTM_PROCESS_HOME_H
#define CTM_PROCESS_HOME_H

#include <linux/continuum.h>

/**
 * ctm_home_of() - find the home node of a process
 * @gpid: the process; this node need not know it
 *
 * Context: any.
 * Return: the node's id.
 */
u32 ctm_home_of(u64 gpid);

/* Has the process lost its first home? */
static inline bool ctm_is_rehomed(u64 gpid)
{
	return ctm_home_of(gpid) != CTM_GPID_NODE(gpid);
}

/**
 * ctm_forward_get() - get the forwarding record of a process
 * @gpid: the process
 * @out: receives the record. Without one, it has the issuer as the home, and tenure 0.
 *
 * Context: any.
 */
void ctm_forward_get(u64 gpid, struct ctm_forward *out);

/**
 * ctm_forward_put() - store a forwarding record; the caller serialises the calls
 * @f: a valid record
 *
 * Context: sleeps. A full table drops its oldest record of a process that this node does not have.
 * Return: 0, -ENOMEM or -EUSERS.
 */
int ctm_forward_put(const struct ctm_forward *f);

/**
 * ctm_forwards_to() - list the records that name one home
 * @home: that node
 * @skip: how many of them to leave out
 * @out: receives them
 * @room: its size
 *
 * The order changes only through ctm_forward_put().
 *
 * Return: the number of records in @out.
 */
unsigned int ctm_forwards_to(u32 home, unsigned int skip, struct ctm_forward *out,
			     unsigned int room);

/**
 * ctm_where() - carry out CTM_IOC_WHERE
 * @arg: the argument
 *
 * Return: 0 or -ESRCH.
 */
int ctm_where(struct ctm_where *arg);

/**
 * ctm_forwards_exit() - free all records
 */
void ctm_forwards_exit(void);

#endif /* CTM_PROCESS_HOME_H */
