/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Wire format of the block store. All numbers are little-endian.
 *
 * Block data travels on streams (CTM_CHANNEL_BLOCK). The client pipelines its requests, and the
 * server answers them in order:
 *
 *   client                                     server
 *   PUT name, owners, data              --->   validates, receives, verifies the hash, stores
 *                                       <---   ANSWER
 *   GET name, requester                 --->
 *                                       <---   ANSWER, data
 *
 * Everything else uses RPCs (net/rpc.c), most of which carry many names:
 *
 *   CTM_RPC_BLOCK_HAVE    ask whether the peer holds these blocks, with the same owners
 *   CTM_RPC_BLOCK_CHANGE  pin, drop or locate these blocks on behalf of a requester
 *   CTM_RPC_BLOCK_MERGE   add owners to a block
 *   CTM_RPC_BLOCK_FAMILY  ask whether these families are alive
 *   CTM_RPC_BLOCK_STATUS  get the peer's usage statistics
 *   CTM_RPC_BLOCK_LIST    list the peer's blocks that a requester may read
 *
 * The functions at the end of this file validate received messages.
 */
#ifndef CTM_CORE_BWIRE_H
#define CTM_CORE_BWIRE_H

#include "env.h"
#include "place.h"

#define CTM_BW_LEN_MAX		(4u << 20)	/* maximum size of a block */
#define CTM_BW_OWNERS_MAX	64u		/* maximum owners of one block */
#define CTM_BW_NAMES_MAX	256u		/* maximum names in one RPC */

enum ctm_bw_op {
	CTM_BW_PUT	= 1,
	CTM_BW_GET	= 2,
};

enum ctm_bw_kind {
	CTM_BW_FAMILY	= 1,	/* owned by @family; @uid stored it and may also read it */
	CTM_BW_USER	= 2,	/* pinned by @uid; @family is 0 */
	/* kept while @family lives, and charged to it and to @uid, but only for root to read */
	CTM_BW_SEALED	= 3,
};

/**
 * struct ctm_bw_owner - one owner of a block; the block is kept while it has any owner
 * @kind: enum ctm_bw_kind
 * @uid: the user who pinned or stored the block
 * @family: GPID of the family's first process, or 0
 */
struct ctm_bw_owner {
	__le32 kind;
	__le32 uid;
	__le64 family;
};
static_assert(sizeof(struct ctm_bw_owner) == 16, "wire");

/**
 * struct ctm_bw_by - the requester on whose behalf a node acts
 * @uid: the requester's uid
 * @flags: 0 or CTM_BW_BY_ADMIN
 * @family: the requester's family, or 0
 *
 * The receiver does not verify this, because all nodes trust root on every other node.
 */
struct ctm_bw_by {
	__le32 uid;
	__le32 flags;
	__le64 family;
};
static_assert(sizeof(struct ctm_bw_by) == 16, "wire");
#define CTM_BW_BY_ADMIN		(1u << 0)

/**
 * struct ctm_bw_request - a request on a block stream; the owners and then the data follow
 * @op: enum ctm_bw_op
 * @owners: for PUT: number of struct ctm_bw_owner that follow; otherwise 0
 * @len: for PUT: size of the data; otherwise 0
 * @flags: 0 or CTM_BW_COPY
 * @copies: for PUT: number of copies that the cluster should keep; otherwise 0
 * @name: block name
 * @by: for GET: the requester; otherwise zeros
 */
struct ctm_bw_request {
	__le16 op;
	__le16 owners;
	__le32 len;
	__le32 flags;
	__le32 copies;
	__u8 name[CTM_PLACE_NAME];
	struct ctm_bw_by by;
};
static_assert(sizeof(struct ctm_bw_request) == 64, "wire");
#define CTM_BW_COPY	(1u << 0)	/* the PUT comes from another holder, not an owner */

/* Which quota caused an ENOSPC. */
enum ctm_bw_quota {
	CTM_BW_OF_NODE		= 1,
	CTM_BW_OF_FAMILY	= 2,
	CTM_BW_OF_USER		= 3,
	CTM_BW_OF_BLOCK		= 4,	/* the block has CTM_BW_OWNERS_MAX owners */
	CTM_BW_OF_REST		= 5,	/* other users leave the user less than its quota */
};

/**
 * struct ctm_bw_answer - the answer to a struct ctm_bw_request
 * @status: 0, or a positive errno up to 4095
 * @len: for a successful GET: size of the data that follows; otherwise 0
 * @quota: with ENOSPC: enum ctm_bw_quota
 * @flags: 0 or CTM_BW_NEW
 * @limit: with ENOSPC: that quota, in bytes
 */
struct ctm_bw_answer {
	__le32 status;
	__le32 len;
	__le32 quota;
	__le32 flags;
	__le64 limit;
};
static_assert(sizeof(struct ctm_bw_answer) == 24, "wire");
#define CTM_BW_NEW	(1u << 0)	/* the PUT added a new owner */

/* ---- RPCs ---- */

/**
 * struct ctm_bw_mark - one entry of a HAVE request
 * @name: block name
 * @owners: checksum of the block's owners; equal sets give equal sums
 */
struct ctm_bw_mark {
	__u8 name[CTM_PLACE_NAME];
	__le64 owners;
};
static_assert(sizeof(struct ctm_bw_mark) == 40, "wire");

/* HAVE request. The reply has one byte for each entry: enum ctm_bw_held. */
struct ctm_bw_have {
	__le32 count;
	__le32 pad;
	struct ctm_bw_mark mark[];
};

enum ctm_bw_held { CTM_BW_NO, CTM_BW_YES, CTM_BW_DIFFERS };

/**
 * enum ctm_bw_change_op - what a CHANGE request does to the receiver's blocks
 * @CTM_BW_LOCATE: only report them
 * @CTM_BW_PIN: add the requester's uid as an owner
 * @CTM_BW_DROP: remove the requester's uid as an owner
 * @CTM_BW_DROP_FAMILY: remove the requester's family as an owner
 * @CTM_BW_DROP_ALL: remove all owners; needs CTM_BW_BY_ADMIN
 */
enum ctm_bw_change_op {
	CTM_BW_LOCATE	= 1,
	CTM_BW_PIN	= 2,
	CTM_BW_DROP	= 3,
	CTM_BW_DROP_FAMILY = 4,
	CTM_BW_DROP_ALL	= 5,
};

/**
 * struct ctm_bw_change - CHANGE request; the reply has one struct ctm_bw_changed for each name
 * @op: enum ctm_bw_change_op
 * @copies: for PIN: number of copies that the cluster should keep; otherwise 1
 * @count: number of names
 * @by: the requester
 * @name: block names
 */
struct ctm_bw_change {
	__le16 op;
	__le16 copies;
	__le32 count;
	struct ctm_bw_by by;
	__u8 name[][CTM_PLACE_NAME];
};
static_assert(sizeof(struct ctm_bw_change) == 24, "wire");

/**
 * struct ctm_bw_changed - result of a CHANGE request for one block
 * @status: 0 or a positive errno; ENOENT if the node does not hold the block
 * @len: size of the block
 * @copies: number of copies that the cluster should keep
 * @quota: with ENOSPC: enum ctm_bw_quota
 * @limit: with ENOSPC: that quota, in bytes
 */
struct ctm_bw_changed {
	__le32 status;
	__le32 len;
	__le32 copies;
	__le32 quota;
	__le64 limit;
};
static_assert(sizeof(struct ctm_bw_changed) == 24, "wire");

/* MERGE request. The reply has no payload; the RPC fails with -ENOENT if the block is not held. */
struct ctm_bw_merge {
	__u8 name[CTM_PLACE_NAME];
	__le32 owners;
	__le32 copies;
	struct ctm_bw_owner owner[];
};

/* FAMILY request. The reply has one byte for each GPID: enum ctm_family. */
struct ctm_bw_family {
	__le32 count;
	__le32 pad;
	__le64 gpid[];
};

/* STATUS reply. The fields match the attributes of the netlink command BLOCKS_GET. */
struct ctm_bw_status {
	__le64 blocks, bytes, used, limit, owner_limit;
	__le64 pinned;			/* blocks with a user among their owners */
	__le64 under;			/* blocks that this node knows to be missing on a holder */
	__le64 in_flight;		/* blocks being sent or received */
	__le64 copied, dropped;		/* copies that repair and rebalancing sent, and dropped */
	__le64 corrupt, repaired;	/* corrupt copies found, and replaced */
};
static_assert(sizeof(struct ctm_bw_status) == 96, "wire");

/**
 * struct ctm_bw_list - LIST request: get one page of the receiver's blocks
 * @by: the requester; only blocks that it may read are listed
 * @from: lowest name to list
 *
 * The reply is a struct ctm_bw_listed, followed by its rows in ascending order of name. The
 * receiver keeps no state between pages.
 */
struct ctm_bw_list {
	struct ctm_bw_by by;
	__u8 from[CTM_PLACE_NAME];
};
static_assert(sizeof(struct ctm_bw_list) == 48, "wire");

/**
 * struct ctm_bw_listed - header of a LIST reply
 * @count: number of struct ctm_bw_row that follow, each with its owners
 * @flags: CTM_BW_MORE if there is another page
 * @next: with CTM_BW_MORE: where the next page starts, above all names examined; otherwise zeros
 */
struct ctm_bw_listed {
	__le32 count;
	__le32 flags;
	__u8 next[CTM_PLACE_NAME];
};
static_assert(sizeof(struct ctm_bw_listed) == 40, "wire");
#define CTM_BW_MORE		(1u << 0)

/**
 * struct ctm_bw_row - one block in a LIST reply
 * @name: block name
 * @len: size of the block
 * @flags: 0 or CTM_BW_BAD
 * @copies: number of copies that the cluster should keep
 * @owners: number of entries in @owner
 * @pad: zero
 * @owner: the owners
 */
struct ctm_bw_row {
	__u8 name[CTM_PLACE_NAME];
	__le32 len;
	__le32 flags;
	__le16 copies;
	__le16 owners;
	__le32 pad;
	struct ctm_bw_owner owner[];
};
static_assert(sizeof(struct ctm_bw_row) == 48, "wire");
#define CTM_BW_BAD		(1u << 0)	/* this copy does not match its name */

/**
 * ctm_bw_owner_sum() - compute one owner's term of the checksum in struct ctm_bw_mark
 * @kind: enum ctm_bw_kind
 * @who: the family or the uid, depending on @kind
 *
 * The uid that stored a block for a family is left out, because it can differ between copies.
 *
 * Return: the term.
 */
static inline u64 ctm_bw_owner_sum(u32 kind, u64 who)
{
	u64 x = (who ^ (u64)kind << 56) * 0x9e3779b97f4a7c15ull;

	x = (x ^ (x >> 32)) * 0xd6e8feb86659fd93ull;
	return x ^ (x >> 32);
}

/* ---- validation ---- */

static inline bool ctm_bw_owner_ok(const struct ctm_bw_owner *o)
{
	switch (le32_to_cpu(o->kind)) {
	case CTM_BW_FAMILY:
	case CTM_BW_SEALED:
		return le64_to_cpu(o->family);
	case CTM_BW_USER:
		return !le64_to_cpu(o->family);
	}
	return false;
}

static inline bool ctm_bw_by_ok(const struct ctm_bw_by *by)
{
	return !(le32_to_cpu(by->flags) & ~CTM_BW_BY_ADMIN);
}

static inline bool ctm_bw_copies_ok(u32 copies)
{
	return copies >= 1 && copies <= CTM_PLACE_MAX;
}

/* This validates only the header. The caller must validate the owners that follow it. */
static inline bool ctm_bw_request_ok(const struct ctm_bw_request *r)
{
	u32 owners = le16_to_cpu(r->owners);

	switch (le16_to_cpu(r->op)) {
	case CTM_BW_PUT:
		return owners >= 1 && owners <= CTM_BW_OWNERS_MAX &&
		       le32_to_cpu(r->len) <= CTM_BW_LEN_MAX &&
		       ctm_bw_copies_ok(le32_to_cpu(r->copies)) &&
		       !(le32_to_cpu(r->flags) & ~CTM_BW_COPY);
	case CTM_BW_GET:
		return !owners && r->len == cpu_to_le32(0) && r->copies == cpu_to_le32(0) &&
		       r->flags == cpu_to_le32(0) && ctm_bw_by_ok(&r->by);
	}
	return false;
}

/* @get is true if the request was a GET. */
static inline bool ctm_bw_answer_ok(const struct ctm_bw_answer *a, bool get)
{
	if (le32_to_cpu(a->status) > 4095)
		return false;
	if (a->len != cpu_to_le32(0) && (!get || a->status != cpu_to_le32(0)))
		return false;
	return le32_to_cpu(a->len) <= CTM_BW_LEN_MAX;
}

static inline bool ctm_bw_count_ok(__le32 count, size_t len, size_t head, size_t each)
{
	u32 n = le32_to_cpu(count);

	return n >= 1 && n <= CTM_BW_NAMES_MAX && len == head + n * each;
}

static inline bool ctm_bw_have_ok(const struct ctm_bw_have *h, size_t len)
{
	return len >= sizeof(*h) && ctm_bw_count_ok(h->count, len, sizeof(*h), sizeof(h->mark[0]));
}

static inline bool ctm_bw_change_ok(const struct ctm_bw_change *c, size_t len)
{
	u32 op;

	if (len < sizeof(*c))
		return false;
	op = le16_to_cpu(c->op);
	return op >= CTM_BW_LOCATE && op <= CTM_BW_DROP_ALL && ctm_bw_by_ok(&c->by) &&
	       ctm_bw_copies_ok(le16_to_cpu(c->copies)) &&
	       ctm_bw_count_ok(c->count, len, sizeof(*c), sizeof(c->name[0]));
}

static inline bool ctm_bw_merge_ok(const struct ctm_bw_merge *m, size_t len)
{
	u32 i, n;

	if (len < sizeof(*m))
		return false;
	n = le32_to_cpu(m->owners);
	if (n < 1 || n > CTM_BW_OWNERS_MAX || len != sizeof(*m) + n * sizeof(m->owner[0]) ||
	    !ctm_bw_copies_ok(le32_to_cpu(m->copies)))
		return false;
	for (i = 0; i < n; i++)
		if (!ctm_bw_owner_ok(&m->owner[i]))
			return false;
	return true;
}

static inline bool ctm_bw_family_ok(const struct ctm_bw_family *f, size_t len)
{
	return len >= sizeof(*f) && ctm_bw_count_ok(f->count, len, sizeof(*f), sizeof(f->gpid[0]));
}

static inline bool ctm_bw_list_ok(const struct ctm_bw_list *q, size_t len)
{
	return len == sizeof(*q) && ctm_bw_by_ok(&q->by);
}

static inline size_t ctm_bw_row_len(const struct ctm_bw_row *r)
{
	return sizeof(*r) + le16_to_cpu(r->owners) * sizeof(r->owner[0]);
}

/* @left is the number of received bytes that start at @r. */
static inline bool ctm_bw_row_ok(const struct ctm_bw_row *r, size_t left)
{
	u32 i, n;

	if (left < sizeof(*r))
		return false;
	n = le16_to_cpu(r->owners);
	if (n < 1 || n > CTM_BW_OWNERS_MAX || left < ctm_bw_row_len(r) ||
	    le32_to_cpu(r->len) > CTM_BW_LEN_MAX || le32_to_cpu(r->flags) & ~CTM_BW_BAD ||
	    !ctm_bw_copies_ok(le16_to_cpu(r->copies)))
		return false;
	for (i = 0; i < n; i++)
		if (!ctm_bw_owner_ok(&r->owner[i]))
			return false;
	return true;
}

/**
 * ctm_bw_listed_ok() - validate a LIST reply
 * @q: the request
 * @l: the reply
 * @len: size of the reply
 *
 * Names must ascend from @q->from through all rows to @l->next. A peer therefore cannot make a
 * listing loop.
 *
 * Return: true if the reply is valid.
 */
static inline bool ctm_bw_listed_ok(const struct ctm_bw_list *q, const struct ctm_bw_listed *l,
				    size_t len)
{
	const u8 *last = q->from;
	size_t at = sizeof(*l);
	bool first = true;
	u32 i;

	if (len < sizeof(*l) || le32_to_cpu(l->flags) & ~CTM_BW_MORE)
		return false;
	for (i = 0; i < le32_to_cpu(l->count); i++) {
		const struct ctm_bw_row *r = (const void *)((const u8 *)l + at);
		int order;

		if (!ctm_bw_row_ok(r, len - at))
			return false;
		order = memcmp(r->name, last, CTM_PLACE_NAME);
		if (order < 0 || (!order && !first))
			return false;
		last = r->name;
		first = false;
		at += ctm_bw_row_len(r);
	}
	if (at != len)
		return false;
	return !(le32_to_cpu(l->flags) & CTM_BW_MORE) || memcmp(l->next, last, CTM_PLACE_NAME) > 0;
}

#endif /* CTM_CORE_BWIRE_H */
