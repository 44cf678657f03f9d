/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Mock peers and processes, to measure the cost of listings. See mock.c.
 *
 * They exist only in a module built with CTM_CROWD=y. Otherwise these functions are empty.
 */
#ifndef CTM_CROWD_H
#define CTM_CROWD_H

#include <linux/types.h>

struct ctm_info;

#ifdef CTM_CROWD
/**
 * ctm_crowd_list() - answer CTM_CALL_LIST on behalf of a mock peer
 * @node: the peer
 * @after: list only GPIDs above this, in ascending order
 * @out: receives the entries
 * @max: capacity of @out
 * @n: receives the number of entries
 *
 * Context: may sleep.
 * Return: false if @node is not a mock peer.
 */
bool ctm_crowd_list(u32 node, u64 after, struct ctm_info *out, unsigned int max, unsigned int *n);
/**
 * ctm_crowd_exit() - free the mock cluster at module exit, after the last listing
 */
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
