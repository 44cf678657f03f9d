/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Block placement: which nodes should hold a block.
 *
 * This is rendezvous (highest random weight) hashing. Every node computes the same weight for a
 * given block name and node, and a block belongs on the nodes with the highest weights. No shared
 * table is needed. When a node leaves, only its own blocks move. When a node joins, it takes an
 * even share from all other nodes.
 *
 * D. G. Thaler, C. V. Ravishankar: "Using Name-Based Mappings to Increase Hit Rates",
 * IEEE/ACM Transactions on Networking 6(1), 1998.
 *
 * A restarted node counts as a new node, because it has a new boot id and holds no blocks.
 */
#ifndef CTM_CORE_PLACE_H
#define CTM_CORE_PLACE_H

#include "env.h"

#define CTM_PLACE_NAME	32u	/* size of a block name; a hash, so any part is random */
#define CTM_PLACE_MAX	8u	/* maximum number of copies */

/**
 * struct ctm_member - a live node
 * @id: node id
 * @boot: boot id
 */
struct ctm_member {
	u32 id;
	u64 boot;
};

/**
 * ctm_place_weight() - compute the weight of a block on a node
 * @name: block name
 * @m: the node
 *
 * Return: the weight.
 */
u64 ctm_place_weight(const u8 *name, const struct ctm_member *m);

/**
 * ctm_place_above() - compare two nodes as holders of a block
 * @name: block name
 * @a: first node
 * @b: second node
 *
 * Return: true if @a ranks above @b. The node id breaks ties.
 */
bool ctm_place_above(const u8 *name, const struct ctm_member *a, const struct ctm_member *b);

/**
 * ctm_place() - choose the nodes that should hold a block
 * @name: block name
 * @m: the live nodes, in any order and without duplicates
 * @n: number of entries in @m
 * @out: receives indices into @m, highest weight first
 * @max: number of nodes wanted, up to CTM_PLACE_MAX
 *
 * Return: the number of indices stored in @out.
 */
unsigned int ctm_place(const u8 *name, const struct ctm_member *m, unsigned int n,
		       unsigned int *out, unsigned int max);

/**
 * ctm_place_next() - walk through the nodes in their order for a block
 * @name: block name
 * @m: the live nodes
 * @n: number of entries in @m
 * @last: the previous result, or -1 to start
 *
 * Return: the index of the node that ranks next below @last, or -1.
 */
int ctm_place_next(const u8 *name, const struct ctm_member *m, unsigned int n, int last);

#endif /* CTM_CORE_PLACE_H */
