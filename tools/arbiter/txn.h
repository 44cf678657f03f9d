/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The transactions of core/fence.h in etcd's terms. The keys, below /continuum/CLUSTER/, are:
 *
 *   beat/POSITION   "NODE BOOT TIMEOUT_MS"
 *   fence/NODE      "NODE BOOT BY"
 *   fences          empty; it is written whenever a fence is set or lifted
 *
 * All numbers but the timeout are hexadecimal.
 */
#ifndef ARBITER_TXN_H
#define ARBITER_TXN_H

#include <json-c/json.h>
#include <linux/continuum.h>

#include "core/fence.h"

/* The fenced nodes, as last read. */
struct fence_list {
	unsigned int count;
	struct ctm_fence items[CTM_FENCES_MAX];
};

/* Make the transaction for @rq, on behalf of the node @self. */
struct json_object *txn_encode(const char *cluster, u32 self, const struct ctm_fence_request *rq);

/**
 * txn_decode() - read the result of a transaction
 * @answer: the result
 * @rq: the transaction
 * @reply: receives the result
 * @fences: is replaced if the result has a new list
 *
 * Return: false if @answer does not fit @rq. @fences is then unchanged.
 */
bool txn_decode(struct json_object *answer, const struct ctm_fence_request *rq,
		struct ctm_fence_reply *reply, struct fence_list *fences);

/* Make the transaction that reads all beats. Get the node of one of them, or 0 after the last. */
struct json_object *txn_encode_nodes(const char *cluster);
u32 txn_node_at(struct json_object *answer, size_t index);

#endif /* ARBITER_TXN_H */
