// SPDX-License-Identifier: GPL-2.0
/* Per-user quotas on shared pools. */
#include <linux/minmax.h>

#include "base/quota.h"

bool ctm_slot_take(struct ctm_pool *pool, struct ctm_slot *slot, u32 node, u32 uid)
{
	const struct ctm_slot *other;
	unsigned int held = 0;

	if (slot->pool)
		return true;
	spin_lock(&pool->lock);
	list_for_each_entry(other, &pool->taken, link)
		held += other->node == node && other->uid == uid;
	if (held < min(pool->each, pool->size - pool->used)) {
		*slot = (struct ctm_slot){ .pool = pool, .node = node, .uid = uid };
		list_add(&slot->link, &pool->taken);
		pool->used++;
	}
	spin_unlock(&pool->lock);
	return slot->pool;
}

void ctm_slot_put(struct ctm_slot *slot)
{
	struct ctm_pool *pool = slot->pool;

	if (!pool)
		return;
	spin_lock(&pool->lock);
	list_del(&slot->link);
	pool->used--;
	spin_unlock(&pool->lock);
	slot->pool = NULL;
}
