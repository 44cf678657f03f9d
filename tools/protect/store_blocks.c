// SPDX-License-Identifier: GPL-2.0
/*
 * Checkpoints in the block store. Each piece is stored like a checkpoint file (lib/imageblocks.h).
 * One more block lists the pieces, and the job's home records its name.
 *
 * The blocks belong to the job's family, so they count against its quota and go when it ends.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "common/arith.h"
#include "job.h"
#include "lib/cluster.h"
#include "store.h"

#define PIECE_OVERHEAD	(3 * 4096u)	/* its index, and the rounding of blocks to pages */
#define NODE_WASTE	(CTM_BLOCK_MAX / 2)	/* a rest that is too small for a block, on average */
#define NODES_ASKED	8

static const uint8_t no_block[CTM_BLOCK_NAME];

static int failure(int error, const char *why)
{
	return job_fail(error, "the block store: %s", why[0] ? why : strerror(-error));
}

static int blocks_open(struct storage *s)
{
	struct ctm_block list = { .len = CTM_BLOCK_MAX };
	char reason[CTM_REASON_MAX];
	int error;

	memcpy(list.name, job.known.entry.protection.block, CTM_BLOCK_NAME);
	if (!memcmp(list.name, no_block, CTM_BLOCK_NAME))
		return 0;
	list.buf = (uintptr_t)grow(&s->pieces, 0, CTM_BLOCK_MAX, 1);
	error = continuum_blocks(job.device, CTM_IOC_GET, 0, &list, 1, 0, reason);
	if (error)
		return failure(error, reason);
	s->count = list.len / sizeof(*s->pieces);
	return 0;
}

static int blocks_create(struct storage *s)
{
	int error = image_blocks_create(&s->blocks, job.device);

	s->blocks.family = job.gpid;
	s->blocks.stop = &stopping;
	s->place = &s->blocks.place;
	return error ? failure(error, s->place->why) : 0;
}

static bool is_of_job(const struct holdings *all, const struct holding *copy)
{
	const struct block_owner *owner = (const struct block_owner *)all->owners.items + copy->first;

	return !copy->error && copy->owners == 1 && owner->sealed && owner->family == job.gpid;
}

/* Return the bytes on this node that count against the job's user, and are not its checkpoints. */
static uint64_t held_for_others(struct netlink *nl, uint32_t node)
{
	struct holdings here;
	uint64_t bytes = 0;

	cluster_holdings(nl, node, &here);
	for (size_t i = 0; i < here.items.count; i++) {
		const struct holding *copy = (const struct holding *)here.items.items + i;
		const struct block_owner *owner = (const struct block_owner *)here.owners.items + copy->first;
		bool counts = false;

		for (size_t k = 0; !copy->error && k < copy->owners; k++)
			counts |= owner[k].uid == job.known.entry.protection.uid;
		if (counts && !is_of_job(&here, copy))
			bytes += copy->len;
	}
	holdings_free(&here);
	return bytes;
}

static uint64_t count_nodes(void)
{
	struct list peers = { 0 };
	uint64_t count = 1;

	cluster_survey(NULL, &peers);
	for (size_t i = 0; i < peers.count; i++)
		count += ((const struct peer *)peers.items)[i].state == CTM_NL_PEER_ALIVE;
	free(peers.items);
	return count;
}

/* Return what @node can hold of the job in all. It has @own bytes of the job, and @users besides. */
static uint64_t node_capacity(const struct store *node, uint64_t own, uint64_t users)
{
	uint64_t left = rest_of(node->limit, rest_of(node->used, own + users));

	if (node->owner_limit == node->limit / 3)	/* the default; see module/store/index.c */
		left /= 2;
	return rest_of(MIN(left, node->owner_limit), users + NODE_WASTE);
}

/*
 * Blocks are spread evenly, and one that a node has no room for goes to the next. In a large
 * cluster, this node stands for all others.
 */
static uint64_t blocks_room(struct storage *s)
{
	uint64_t nodes = count_nodes(), own = s->piece.bytes, sum = 0, largest = 0, users;
	uint64_t copies = MIN(nodes, CTM_BLOCK_COPIES);
	struct list all = { 0 };
	struct netlink nl;
	struct store here;
	bool asked;

	for (size_t i = 0; i < s->count; i++)
		own += s->pieces[i].bytes + PIECE_OVERHEAD;
	if (netlink_open(&nl))
		return UINT64_MAX;
	if (cluster_store(&nl, &here)) {
		netlink_close(&nl);
		return UINT64_MAX;
	}
	users = held_for_others(&nl, here.id);
	asked = nodes <= NODES_ASKED && !cluster_stores(&nl, &all) && all.count == nodes;
	netlink_close(&nl);
	for (size_t i = 0; i < nodes; i++) {
		uint64_t capacity = node_capacity(asked ? (struct store *)all.items + i : &here,
						  own * copies / nodes, users);

		sum += capacity;
		largest = MAX(largest, capacity);
	}
	free(all.items);
	/* No node holds two copies of a block. */
	return rest_of(copies > 1 ? MIN(sum / copies, sum - largest) : sum, own);
}

static int blocks_commit(struct storage *s)
{
	int error = image_blocks_finish(&s->blocks, s->piece.block);

	if (error)
		return job_fail(error, "without protect_dir, the block store must hold it: %s",
				s->place->why);
	return s->blocks.degraded ?
	       job_fail(-ENOSPC, "no other node can keep its checkpoint: set protect_dir") : 0;
}

static void blocks_release(struct storage *s)
{
	if (s->writing)
		image_blocks_abandon(&s->blocks);
	if (s->writing && memcmp(s->piece.block, no_block, CTM_BLOCK_NAME))
		continuum_drop(job.device, CTM_BLOCKS_ALL, s->piece.block, NULL);
	image_blocks_free(&s->blocks);
}

static int blocks_read(struct storage *s, const struct stored *piece)
{
	int error = image_blocks_open(&s->blocks, job.device, piece->block);

	s->place = &s->blocks.place;
	return error ? failure(error, s->place->why) : 0;
}

static void blocks_drop(struct storage *s, const struct stored *piece)
{
	(void)s;
	image_blocks_discard(job.device, CTM_BLOCKS_ALL, piece->block);
}

static int blocks_publish(struct storage *s)
{
	struct ctm_block list = {
		.buf = (uintptr_t)s->pieces, .len = (uint32_t)(s->count * sizeof(*s->pieces)),
	};
	uint8_t *name = job.known.entry.protection.block;
	char reason[CTM_REASON_MAX];
	int error = image_blocks_put(job.device, job.gpid, &list, reason);

	if (error)
		return failure(error, reason);
	memcpy(s->old_list, name, CTM_BLOCK_NAME);
	memcpy(name, list.name, CTM_BLOCK_NAME);
	return 0;
}

static void blocks_published(struct storage *s)
{
	if (memcmp(s->old_list, no_block, CTM_BLOCK_NAME))
		continuum_drop(job.device, CTM_BLOCKS_ALL, s->old_list, NULL);
}

/* Each block is on two nodes, so the loss of the host alone explains no missing one. */
bool store_awaits_nodes(void)
{
	uint64_t until = job.known.entry.protection.restarted_ns + job.config.home_timeout * NS_PER_S;
	struct list peers = { 0 };
	struct netlink nl;
	bool is_away = false;

	if (clock_ns(CLOCK_REALTIME) > until || netlink_open(&nl))
		return false;
	cluster_peers(&nl, &peers);
	netlink_close(&nl);
	for (const struct peer *p = peers.items; p < (struct peer *)peers.items + peers.count; p++)
		is_away |= p->id != job.known.node &&
			   (p->state == CTM_NL_PEER_SUSPECT || p->state == CTM_NL_PEER_DEAD);
	free(peers.items);
	return is_away;
}

/* ---- what interrupted checkpoints have left ---- */

static int by_name(const void *a, const void *b)
{
	return memcmp(a, b, CTM_BLOCK_NAME);
}

static void add_names(struct list *names, const void *from, size_t count)
{
	memcpy(grow(&names->items, names->count, count, CTM_BLOCK_NAME), from, count * CTM_BLOCK_NAME);
	names->count += count;
}

/* List the blocks of the checkpoints that home knows, sorted by name. */
static int list_needed(struct list *names)
{
	struct storage s = { 0 };
	int error = job_call(CTM_PROTECT_GET) ?: store_open(&s);

	if (!error)	/* the list may still name pieces that are gone */
		store_trim(&s);
	add_names(names, job.known.entry.protection.block, 1);
	for (size_t i = 0; !error && i < s.count; i++) {
		add_names(names, s.pieces[i].block, 1);
		error = store_select(&s, i);
		if (!error)
			add_names(names, s.blocks.index->name, s.blocks.index->count);
	}
	store_close(&s);
	qsort(names->items, names->count, CTM_BLOCK_NAME, by_name);
	return error;
}

/* Home confirms this host after the listing, so that has no block of the job's next host. */
void store_sweep_blocks(void)
{
	struct holdings all = { 0 };
	struct list needed = { 0 };
	struct netlink nl;
	int error = netlink_open(&nl);

	if (error)
		return;
	error = cluster_holdings(&nl, 0, &all) ?: list_needed(&needed);
	for (size_t i = 0; !error && !stopping && i < all.items.count; i++) {
		const struct holding *copy = (const struct holding *)all.items.items + i;

		if (is_of_job(&all, copy) &&
		    !bsearch(copy->name, needed.items, needed.count, CTM_BLOCK_NAME, by_name))
			continuum_drop(job.device, CTM_BLOCKS_ALL, copy->name, NULL);
	}
	free(needed.items);
	holdings_free(&all);
	netlink_close(&nl);
}

const struct store_kind store_in_blocks = {
	.open = blocks_open, .create = blocks_create, .commit = blocks_commit,
	.release = blocks_release, .read = blocks_read, .drop = blocks_drop,
	.publish = blocks_publish, .published = blocks_published, .room = blocks_room,
};
