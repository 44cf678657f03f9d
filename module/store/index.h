/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Block store: content-addressed blocks, replicated across the cluster.
 *
 * This is the interface for api/chardev.c, api/netlink.c and main.c. <linux/continuum.h> describes
 * the user API (CTM_IOC_PUT and related ioctls), and store/internal.h the implementation.
 */
#ifndef CTM_STORE_H
#define CTM_STORE_H

#include <linux/continuum.h>
#include "core/bwire.h"
#include "net/transport.h"

/**
 * ctm_store_call() - handle CTM_IOC_PUT, CTM_IOC_GET, CTM_IOC_PIN or CTM_IOC_DROP
 * @nr: the ioctl
 * @arg: its argument, already copied into the kernel
 *
 * Context: The task that made the ioctl. May sleep.
 * Return: 0 or -errno. If blocks fail, the error is that of the first.
 */
int ctm_store_call(unsigned int nr, struct ctm_blocks *arg);

/**
 * ctm_store_locate() - handle CTM_IOC_LOCATE: find the nodes that hold a block
 * @arg: the ioctl argument, already copied into the kernel
 *
 * Return: 0 or -errno.
 */
int ctm_store_locate(struct ctm_locate *arg);

/**
 * struct ctm_store_row - store statistics of one node
 * @id: node ID
 * @name: node name
 * @s: the statistics, in wire format
 */
struct ctm_store_row {
	u32 id;
	char name[CTM_NAME_MAX];
	struct ctm_bw_status s;
};

/**
 * ctm_store_rows() - collect store statistics from this node and its peers
 * @out: receives an array that the caller frees with kvfree()
 * @here: query only this node
 *
 * A peer that does not answer within 2 seconds is left out.
 *
 * Return: The number of rows, or -errno.
 */
int ctm_store_rows(struct ctm_store_row **out, bool here);

/**
 * enum ctm_list_what - the current item of a struct ctm_lister
 * @CTM_LIST_NODE: the blocks of ->node follow, starting at the name ->q.from
 * @CTM_LIST_ASK: no item; call ctm_lister_ask() to fetch the next page
 * @CTM_LIST_BLOCK: the block ->row, held by ->node
 * @CTM_LIST_ERROR: the list of ->node is missing or incomplete because of ->err
 * @CTM_LIST_END: the listing is complete
 */
enum ctm_list_what {
	CTM_LIST_NODE,
	CTM_LIST_ASK,
	CTM_LIST_BLOCK,
	CTM_LIST_ERROR,
	CTM_LIST_END,
};

/**
 * struct ctm_lister - iterator over the blocks in the cluster, node by node
 * @what: the kind of the current item
 * @node: the node that is being listed
 * @row: the current block, with CTM_LIST_BLOCK
 * @err: the error, with CTM_LIST_ERROR
 * @q: the request for the current page
 *
 * The iterator holds one page of one node's reply, however long the listing is. The caller handles
 * the current item and then calls ctm_lister_next().
 */
struct ctm_lister {
	enum ctm_list_what what;
	u32 node;
	const struct ctm_bw_row *row;
	int err;
	struct ctm_bw_list q;
	/* private: */
	struct ctm_member *m;
	unsigned int n, at;
	struct ctm_bw_listed *page;
	u32 left;		/* rows in the page after @row */
};

/**
 * ctm_lister_new() - create an iterator, positioned at the first node
 * @node: list only this node; 0 lists all nodes, the local one first
 * @from: the name to start at on the first node, or NULL to start at the beginning
 * @admin: list all blocks
 * @uid: without @admin, list the blocks that this user or the family of current may read
 *
 * Return: The iterator, or an ERR_PTR().
 */
struct ctm_lister *ctm_lister_new(u32 node, const u8 *from, bool admin, u32 uid);

/**
 * ctm_lister_free() - free an iterator
 * @l: the iterator, or NULL
 */
void ctm_lister_free(struct ctm_lister *l);

/**
 * ctm_lister_next() - advance to the next item, without waiting
 * @l: the iterator
 */
void ctm_lister_next(struct ctm_lister *l);

/**
 * ctm_lister_ask() - fetch the next page from the current node
 * @l: an iterator at CTM_LIST_ASK
 *
 * Context: Sleeps for up to 2 seconds.
 */
void ctm_lister_ask(struct ctm_lister *l);

/**
 * struct ctm_store_quota - store quotas in MiB; 0 selects the module parameter
 * @node: limit for all blocks on this node
 * @owner: limit for each family and each user on this node
 */
struct ctm_store_quota {
	u32 node;
	u32 owner;
};

/**
 * ctm_store_quota() - read the quotas that were set at run time
 * @q: receives the quotas
 *
 * Context: Any.
 */
void ctm_store_quota(struct ctm_store_quota *q);

/**
 * ctm_store_set_quota() - set the quotas; blocks that are already stored stay
 * @q: the new quotas
 *
 * Context: Any.
 */
void ctm_store_set_quota(const struct ctm_store_quota *q);

int ctm_store_init(void);
void ctm_store_exit(void);

extern const struct ctm_rpc_handler ctm_store_rpcs[];

#endif /* CTM_STORE_H */
