/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The home node of a GPID.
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
static inline u32 ctm_home_of(u64 gpid)
{
	return CTM_GPID_NODE(gpid);
}

#endif /* CTM_PROCESS_HOME_H */
