/* SPDX-License-Identifier: GPL-2.0 */
/* Quotas that keep one user from exhausting a pool that all users share. */
#ifndef CTM_QUOTA_H
#define CTM_QUOTA_H

#include <linux/list.h>
#include <linux/spinlock.h>

/**
 * struct ctm_pool - a fixed number of slots
 * @lock: protects @taken and @used
 * @taken: the slots in use (ctm_slot.link)
 * @used: length of @taken
 * @size: number of slots
 * @each: most slots of one owner
 */
struct ctm_pool {
	spinlock_t lock;
	struct list_head taken;
	unsigned int used, size, each;
};

#define CTM_DEFINE_POOL(name, slots, per_owner)			\
	struct ctm_pool name = {				\
		.lock = __SPIN_LOCK_UNLOCKED(name.lock),	\
		.taken = LIST_HEAD_INIT(name.taken),		\
		.size = slots, .each = per_owner,		\
	}

/**
 * struct ctm_slot - one slot of a pool, embedded in its user and initially zero
 * @link: entry in pool->taken
 * @pool: the pool, or NULL while the slot is not taken
 * @node: with @uid, the owner
 * @uid: the user who is charged
 */
struct ctm_slot {
	struct list_head link;
	struct ctm_pool *pool;
	u32 node, uid;
};

/**
 * ctm_slot_take() - charge a slot to a user
 * @pool: the pool
 * @slot: the slot; nothing happens if it is already taken
 * @node: the peer, if the user has a separate quota for each; otherwise 0
 * @uid: the user
 *
 * An owner gets a slot only while it holds fewer than are free. The first owner can thus take half
 * of the pool, the second a quarter, and so on.
 *
 * Return: True on success.
 */
bool ctm_slot_take(struct ctm_pool *pool, struct ctm_slot *slot, u32 node, u32 uid);
/**
 * ctm_slot_put() - return a slot to its pool
 * @slot: the slot; nothing happens unless it is taken
 */
void ctm_slot_put(struct ctm_slot *slot);

#endif /* CTM_QUOTA_H */
