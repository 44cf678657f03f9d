/* SPDX-License-Identifier: GPL-2.0 */
/*
 * store.h - blocks of data that live in the cluster, for the two doors and main.c
 *
 * The outside is described in <linux/continuum.h> (PUT and its kin), the inside in
 * store_priv.h.
 */
#ifndef CTM_STORE_H
#define CTM_STORE_H

#include <linux/continuum.h>
#include "core/bwire.h"

/** ctm_store_call() - CTM_IOC_PUT, GET, PIN, DROP; @nr says which.  Context: the caller's own */
int ctm_store_call(unsigned int nr, struct ctm_blocks *arg);
int ctm_store_locate(struct ctm_locate *arg);

/** struct ctm_store_row - what a node holds, for listings */
struct ctm_store_row {
	u32 id;
	char name[CTM_NAME_MAX];
	struct ctm_bw_status s;
};
/** ctm_store_rows() - this node's, and unless @here those of the peers that answer (2 s each), in a kvmalloc'ed array.  How many, or -errno */
int ctm_store_rows(struct ctm_store_row **out, bool here);

/**
 * struct ctm_lister - which blocks there are, one after another, node after node
 *
 * It holds one page of one node's answer, whatever is listed.  Its owner looks at what
 * stands at @what, and goes on with ctm_lister_next(); where that is CTM_LIST_ASK, a node has to
 * be asked first.
 */
enum ctm_list_what {
	CTM_LIST_NODE,		/* @node follows, from @q.from on */
	CTM_LIST_ASK,		/* nothing: ctm_lister_ask() */
	CTM_LIST_BLOCK,		/* @row, held by @node */
	CTM_LIST_ERROR,		/* @node, or the rest of it, is not known: @err */
	CTM_LIST_END,
};

struct ctm_lister {
	enum ctm_list_what what;
	u32 node;
	const struct ctm_bw_row *row;
	int err;
	struct ctm_bw_list q;
	/* its own */
	struct ctm_member *m;
	unsigned int n, at;
	struct ctm_bw_listed *page;
	u32 left;		/* rows behind @row */
};

/**
 * ctm_lister_new() - at the first node
 * @node:  only that one; 0: all, this one first
 * @from:  of the first node; NULL: from the first name on
 * @admin: root, who sees all; others see what @uid, or the family of the calling process, may read
 * Return: it, or ERR_PTR.
 */
struct ctm_lister *ctm_lister_new(u32 node, const u8 *from, bool admin, u32 uid);
void ctm_lister_free(struct ctm_lister *l);
void ctm_lister_next(struct ctm_lister *l);
/** ctm_lister_ask() - waits for a node, 2 s at most */
void ctm_lister_ask(struct ctm_lister *l);

/** struct ctm_store_quota - MiB of blocks; 0: as the module's parameters say */
struct ctm_store_quota {
	u32 node;			/* that this node holds */
	u32 owner;			/* of these, for each family and each user */
};
/** ctm_store_quota(), ctm_store_set_quota() - what is here already stays.  Context: any */
void ctm_store_quota(struct ctm_store_quota *q);
void ctm_store_set_quota(const struct ctm_store_quota *q);

int ctm_store_init(void);
void ctm_store_exit(void);

#endif /* CTM_STORE_H */
