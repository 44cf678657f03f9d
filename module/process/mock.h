/* SPDX-License-Identifier: GPL-2.0 */
/*
 * crowd.h - peers and processes that do not exist, to measure what listings cost
 *
 * In a module built with CTM_CROWD=y only; else all of this is nothing, and the
 * compiler removes the calls.  How they are made: crowd.c.
 */
#ifndef CTM_CROWD_H
#define CTM_CROWD_H

#include <linux/types.h>

struct ctm_info;

#ifdef CTM_CROWD
/**
 * ctm_crowd_list() - is @node one of them?  Then what it would answer to CTM_CALL_LIST
 * @n: out: how many, at most @max: with GPIDs above @after, ascending
 * Context: process, may sleep
 */
bool ctm_crowd_list(u32 node, u64 after, struct ctm_info *out, unsigned int max, unsigned int *n);
/** ctm_crowd_exit() - at module exit, when there are no listings any more */
void ctm_crowd_exit(void);
#else
static inline bool ctm_crowd_list(u32 node, u64 after, struct ctm_info *out, unsigned int max,
				  unsigned int *n)
{
	return false;
}
static inline void ctm_crowd_exit(void)
{
}
#endif

#endif /* CTM_CROWD_H */
