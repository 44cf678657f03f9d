/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Approximate per-user counts for a table that evicts entries when it is full. Evicting from the
 * user with the most entries keeps one user from pushing out those of the others.
 */
#ifndef CTM_TALLY_H
#define CTM_TALLY_H

#include <linux/hash.h>
#include <linux/kernel.h>

#define CTM_TALLY_BITS	6

/* Users whose UIDs have the same hash share a counter. The caller provides the locking. */
struct ctm_tally {
	unsigned int n[1 << CTM_TALLY_BITS];
};

static inline unsigned int *ctm_tally_of(struct ctm_tally *t, u32 uid)
{
	return &t->n[hash_32(uid, CTM_TALLY_BITS)];
}

static inline unsigned int ctm_tally_max(const struct ctm_tally *t)
{
	unsigned int i, most = 0;

	for (i = 0; i < ARRAY_SIZE(t->n); i++)
		most = max(most, t->n[i]);
	return most;
}

#endif /* CTM_TALLY_H */
