/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Mock peers and processes, to measure the cost of listings. See mock.c.
 *
 * They exist only in a module built with CTM_CROWD=y. Otherwise these functions are empty.
 */
#ifndef CTM_MOCK_H
#define CTM_MOCK_H

#include <linux/types.h>

struct ctm_info;

#ifdef CTM_CROWD
/**
 * ctm_mock_list() - answer CTM_RPC_LIST on behalf of a mock peer
 * @node: the peer
 * @after: list only GPIDs above this, in ascending order
 * @out: receives the entries
 * @max: capacity of @out
 * @n: receives the number of entries
 *
 * Context: may sleep.
 * Return: false if @node is not a mock peer.
 */
bool ctm_mock_list(u32 node, u64 after, struct ctm_info *out, unsigned int max, unsigned int *n);
/**
 * ctm_mock_exit() - free the mock cluster at module exit, after the last listing
 */
void ctm_mock_exit(void);
#else
static inline bool ctm_mock_list(u32 node, u64 after, struct ctm_info *out, unsigned int max,
				 unsigned int *n)
{
	return false;
}

static inline void ctm_mock_exit(void)
{
}
#endif

#endif /* CTM_MOCK_H */
