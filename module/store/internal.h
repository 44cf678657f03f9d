/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Internal interfaces of the block store.
 *
 * The files, from the lowest layer up:
 *   data.c    block contents: hashing, copying, sending and receiving pages
 *   index.c   the blocks on this node, their owners and the quotas
 *   server.c  both ends of the protocol between nodes (core/bwire.h)
 *   repair.c  the thread that re-replicates after a node dies, rebalances after a node
 *             joins, and drops the blocks of families that have ended
 *   client.c  the ioctls of /dev/continuum
 *   list.c    paged listing of the blocks on this and other nodes
 *
 * A block's name is the BLAKE2s hash of its contents.
 *
 * Locking: store_lock, a mutex in index.c, protects owners, accounts, tombstones, counters and
 * changes to the index. It is a leaf lock: its holder never waits for the network, for user memory
 * or for another lock.
 */
#ifndef CTM_STORE_PRIV_H
#define CTM_STORE_PRIV_H

#include <linux/bvec.h>
#include <linux/kref.h>
#include <linux/list.h>
#include <linux/rbtree.h>
#include <linux/rhashtable.h>
#include "base/node.h"
#include "core/bwire.h"
#include "net/transport.h"
#include "store/index.h"

/* ---- data.c ---- */

/**
 * struct ctm_span - the location of a block's contents
 * @user: the contents are in the address space of current, not in the store's shmem file
 * @at: the user address if @user is set, otherwise the first page index in the shmem file
 * @len: length in bytes
 */
struct ctm_span {
	bool user;
	u64 at;
	u32 len;
};

int ctm_data_init(void);
void ctm_data_exit(void);

/**
 * ctm_data_new() - reserve a range of the store's shmem file
 * @len: length in bytes
 *
 * Return: The range. It reads as zeros and has no pages yet.
 */
struct ctm_span ctm_data_new(u32 len);

/**
 * ctm_data_free() - free the pages of a range from ctm_data_new()
 * @s: the range
 */
void ctm_data_free(const struct ctm_span *s);

/**
 * ctm_span_hash() - compute the name of a span's contents
 * @s: the span
 * @name: receives the hash
 *
 * The ctm_span_*() functions fail with -EFAULT for unmapped user memory and with -ENOMEM. Those
 * that take a connection also return its errors, after which the connection is unusable.
 *
 * Return: 0 or -errno.
 */
int ctm_span_hash(const struct ctm_span *s, u8 name[CTM_BLOCK_NAME]);

/**
 * ctm_span_send() - send a span without copying it
 * @c: the connection, or NULL to compute only the hash
 * @s: the span; its contents must not change until the peer has acknowledged them
 * @name: receives the hash of the data sent; may be NULL
 *
 * Return: 0 or -errno.
 */
int ctm_span_send(struct ctm_conn *c, const struct ctm_span *s, u8 *name);

/**
 * ctm_span_recv() - receive data into a span
 * @c: the connection
 * @s: the span
 * @name: receives the hash of the data stored
 * @lost: receives 0, or -errno if the span's pages were unavailable and the data was discarded
 *
 * Return: 0 if the connection is still usable, even with @lost set; otherwise -errno.
 */
int ctm_span_recv(struct ctm_conn *c, const struct ctm_span *s, u8 name[CTM_BLOCK_NAME], int *lost);

/**
 * ctm_span_copy() - copy one span to another
 * @to: the destination
 * @from: the source
 * @name: receives the hash of the span in the store; a program can change its own at any time
 *
 * Return: 0 or -errno.
 */
int ctm_span_copy(const struct ctm_span *to, const struct ctm_span *from, u8 name[CTM_BLOCK_NAME]);

/**
 * ctm_span_drain() - receive and discard data
 * @c: the connection
 * @len: number of bytes
 *
 * Return: 0 or -errno.
 */
int ctm_span_drain(struct ctm_conn *c, u32 len);

/**
 * ctm_span_spoil() - corrupt one byte, for fault injection
 * @s: a span in the store's shmem file
 */
void ctm_span_spoil(const struct ctm_span *s);

/* ---- index.c ---- */

struct ctm_account;

/**
 * struct ctm_block_here - a block on this node
 * @node: entry in the hash table
 * @ordered: entry in the tree sorted by name, while @indexed
 * @rcu: for kfree_rcu()
 * @ref: reference count; the index holds one reference
 * @name: hash of the contents; constant
 * @data: location of the contents; constant, as are the contents once the block is indexed
 * @indexed: the block is in the index
 * @bad: the contents do not match @name, so the block is not served
 * @copies: the number of copies that the cluster should have
 * @owned: the number of owners
 * @owners: list of owners
 * @payer: the user's account that is charged after the last owner has gone, or NULL
 * @todo: entry in the repair thread's work list; used only by that thread
 *
 * store_lock protects the fields that are not constant.
 */
struct ctm_block_here {
	struct rhash_head node;
	struct rb_node ordered;
	struct rcu_head rcu;
	struct kref ref;
	u8 name[CTM_BLOCK_NAME];
	struct ctm_span data;
	bool indexed;
	bool bad;
	u32 copies;
	u32 owned;
	struct list_head owners;
	struct ctm_account *payer;
	struct list_head todo;
};

/**
 * struct ctm_owner - struct ctm_bw_owner in host byte order
 * @kind: enum ctm_bw_kind
 * @uid: the user who stored or pinned the block
 * @family: the owning family with CTM_BW_FAMILY, otherwise 0
 * @sealed: with CTM_BW_FAMILY: on the wire, the kind is CTM_BW_SEALED
 */
struct ctm_owner {
	u32 kind;
	u32 uid;
	u64 family;
	bool sealed;
};

/**
 * ctm_owner_get() - convert an owner from wire format
 * @to: the result
 * @from: the owner in wire format
 */
void ctm_owner_get(struct ctm_owner *to, const struct ctm_bw_owner *from);

/**
 * ctm_owner_put() - convert an owner to wire format
 * @to: the result
 * @from: the owner in host byte order
 */
void ctm_owner_put(struct ctm_bw_owner *to, const struct ctm_owner *from);

/**
 * struct ctm_short - details of an -ENOSPC error
 * @quota: the quota that is exhausted
 * @limit: its value, in bytes or (CTM_BW_OF_BLOCK) in owners
 */
struct ctm_short {
	enum ctm_bw_quota quota;
	u64 limit;
};

/**
 * ctm_block_find() - look up a block on this node
 * @name: its name
 *
 * Context: Any.
 * Return: The block with a reference held, or NULL.
 */
struct ctm_block_here *ctm_block_find(const u8 *name);

/**
 * ctm_block_put() - drop a reference; the last one frees the contents
 * @b: the block, or NULL
 *
 * Context: Process context. The caller must not hold store_lock.
 */
void ctm_block_put(struct ctm_block_here *b);

/**
 * ctm_block_may_read() - check read permission
 * @b: the block
 * @by: the reader
 *
 * Return: 0 or -EPERM.
 */
int ctm_block_may_read(struct ctm_block_here *b, const struct ctm_bw_by *by);

/**
 * ctm_block_begin() - start storing a block and charge it to the quotas
 * @name: the block's name
 * @len: its length in bytes
 * @copies: the number of copies that the cluster should have
 * @owners: its owners
 * @n: the number of @owners
 * @copy: the block is a replica from another node, so owners with a tombstone are skipped
 * @what: receives the details of -ENOSPC
 * @new: set if the first of @owners did not own the block before
 *
 * If the result is NULL, the block was already here and now also belongs to @owners.
 * Otherwise the caller fills it and calls ctm_block_commit(), or ctm_block_put() on failure.
 *
 * Return: The block with a reference held, NULL, or an ERR_PTR(): -ENOSPC, -ENOMEM, or -ESTALE if
 * all owners have recently dropped it.
 */
struct ctm_block_here *ctm_block_begin(const u8 *name, u32 len, u32 copies,
				       const struct ctm_owner *owners, unsigned int n, bool copy,
				       struct ctm_short *what, bool *new);

/**
 * ctm_block_commit() - add a filled and verified block to the index
 * @b: the block from ctm_block_begin(); the reference is consumed
 * @copy: as for ctm_block_begin()
 * @what: receives the details of -ENOSPC
 *
 * @b replaces a corrupt copy. If a good copy was indexed first, that copy gets the owners of @b.
 *
 * Return: 0, -ESTALE if the block was dropped meanwhile, -ENOSPC if it would have too many owners,
 * or -ENOMEM.
 */
int ctm_block_commit(struct ctm_block_here *b, bool copy, struct ctm_short *what);

/**
 * ctm_block_replace() - replace a corrupt block and take over its owners
 * @old: the corrupt block
 * @b: a filled block from ctm_block_spare(); the reference is consumed
 */
void ctm_block_replace(struct ctm_block_here *old, struct ctm_block_here *b);

/**
 * ctm_block_spare() - allocate an empty block without owners, for ctm_block_replace()
 * @name: the block's name
 * @len: its length in bytes
 *
 * Return: The block, or ERR_PTR(-ENOMEM).
 */
struct ctm_block_here *ctm_block_spare(const u8 *name, u32 len);

/**
 * ctm_block_is_bad() - mark a block whose contents no longer match its name
 * @b: the block
 *
 * The first call logs a warning and wakes the repair thread, which fetches a good copy.
 */
void ctm_block_is_bad(struct ctm_block_here *b);

/**
 * ctm_block_let_go() - remove the local copy of a block, with all its owners
 * @b: the block
 * @m: the result of ctm_block_mark() from before the other holders were queried; the block stays
 *     if its owners have changed since. NULL removes it unconditionally.
 *
 * Return: True if the block was removed.
 */
bool ctm_block_let_go(struct ctm_block_here *b, const struct ctm_bw_mark *m);

/**
 * ctm_block_change() - locate, pin or drop a block on this node
 * @op: the operation
 * @name: the block's name
 * @by: the requester
 * @copies: the number of copies wanted, for CTM_BW_PIN
 * @out: receives the result in wire format
 *
 * Return: 0 or -errno, such as -ENOENT, -EPERM or -ENOSPC.
 */
int ctm_block_change(enum ctm_bw_change_op op, const u8 *name, const struct ctm_bw_by *by,
		     u32 copies, struct ctm_bw_changed *out);

/**
 * ctm_block_merge() - add the owners that another node has for a block
 * @name: the block's name
 * @copies: the number of copies that the other node wants
 * @owners: the owners
 * @n: the number of @owners
 *
 * Return: 0, -ENOENT if there is no good copy here, -ESTALE if an owner has a tombstone, -ENOSPC
 * or -ENOMEM.
 */
int ctm_block_merge(const u8 *name, u32 copies, const struct ctm_owner *owners, unsigned int n);

/**
 * ctm_block_owners() - copy out the owners of a block
 * @b: the block
 * @out: room for CTM_BW_OWNERS_MAX owners
 * @copies: receives the number of copies that the cluster should have
 *
 * Return: The number of owners.
 */
unsigned int ctm_block_owners(struct ctm_block_here *b, struct ctm_owner *out, u32 *copies);

/**
 * ctm_block_mark() - summarize a block for comparison with other nodes
 * @b: the block
 * @m: receives the name and a checksum of the owners and the copy count
 */
void ctm_block_mark(struct ctm_block_here *b, struct ctm_bw_mark *m);

/**
 * ctm_block_held() - compare another node's summary with the local copy
 * @m: the result of ctm_block_mark() on that node
 *
 * Return: Whether a good copy is here, and whether its checksum is the same.
 */
enum ctm_bw_held ctm_block_held(const struct ctm_bw_mark *m);

/**
 * ctm_families_here() - list the families that own blocks on this node
 * @out: receives the family IDs in ascending order
 * @max: the capacity of @out
 * @after: list only IDs greater than this
 *
 * Return: The number of IDs.
 */
unsigned int ctm_families_here(u64 *out, unsigned int max, u64 after);

/**
 * ctm_family_drop() - remove a family that has ended from the owners of all local blocks
 * @family: the family ID
 */
void ctm_family_drop(u64 family);

/**
 * struct ctm_block_walk - iterator over all blocks on this node
 * @iter: position in the hash table
 *
 * A block may be returned twice. A block added during the walk may be missed.
 */
struct ctm_block_walk {
	struct rhashtable_iter iter;
};

void ctm_block_walk_begin(struct ctm_block_walk *w);

/**
 * ctm_block_walk() - get the next blocks of a walk
 * @w: the iterator, between ctm_block_walk_begin() and ctm_block_walk_end()
 * @out: receives the blocks, each with a reference held
 * @max: the capacity of @out
 *
 * Return: The number of blocks; 0 at the end.
 */
unsigned int ctm_block_walk(struct ctm_block_walk *w, struct ctm_block_here **out,
			    unsigned int max);
void ctm_block_walk_end(struct ctm_block_walk *w);

/**
 * ctm_block_list() - build one page of the list of local blocks
 * @q: the request: the name to start at, and the reader, who sees only readable blocks
 * @l: receives the page
 * @room: the size of @l in bytes, at least CTM_BW_PAGE_MIN
 *
 * The number of blocks examined is bounded, even if few of them are readable.
 *
 * Return: The size of the page in bytes.
 */
size_t ctm_block_list(const struct ctm_bw_list *q, struct ctm_bw_listed *l, size_t room);
#define CTM_BW_PAGE_MIN	(sizeof(struct ctm_bw_listed) + sizeof(struct ctm_bw_row) + \
			 CTM_BW_OWNERS_MAX * sizeof(struct ctm_bw_owner))

/**
 * ctm_tombstones_sweep() - free expired tombstones
 */
void ctm_tombstones_sweep(void);

/**
 * ctm_index_sync() - empty the index if the node has gone down since it was filled
 *
 * Call this before looking up blocks for a peer or a local program.
 */
void ctm_index_sync(void);
bool ctm_index_empty(void);

/**
 * ctm_index_status() - report the statistics of the index
 * @s: receives them; ctm_keep_status() fills in the remaining fields
 */
void ctm_index_status(struct ctm_bw_status *s);
int ctm_index_init(void);
void ctm_index_exit(void);

extern atomic_t ctm_blocks_moving;	/* blocks that this node is sending or receiving */

/* ---- server.c ---- */

#define CTM_LINK_GET_MS	5000u
#define CTM_LINK_PUT_MS	10000u
/* A block up to this size is copied, not sent by reference. */
#define CTM_STORE_SMALL	(16u << 10)

/**
 * struct ctm_said - a decoded reply to PUT or GET
 * @err: 0 or the other node's -errno
 * @len: bytes of data that follow (GET)
 * @new: the owner did not own the block before (PUT)
 * @what: details of -ENOSPC
 */
struct ctm_said {
	int err;
	u32 len;
	bool new;
	struct ctm_short what;
};

/*
 * Send a request or receive a reply. Requests can be pipelined on a connection, and the replies
 * arrive in the same order. These functions return 0 or the connection's error.
 */
int ctm_store_send_put(struct ctm_conn *c, const u8 *name, const struct ctm_span *data,
		       u32 copies, const struct ctm_owner *owners, unsigned int n, bool copy);
int ctm_store_send_get(struct ctm_conn *c, const u8 *name, const struct ctm_bw_by *by);
int ctm_store_recv_reply(struct ctm_conn *c, bool get, struct ctm_said *said);

/**
 * ctm_fetch() - fetch a block from another node and verify it against its name
 * @node: the node to ask
 * @name: the block's name
 * @len: its length in bytes
 *
 * Return: A new block for ctm_block_replace(), or an ERR_PTR().
 */
struct ctm_block_here *ctm_fetch(u32 node, const u8 *name, u32 len);

/**
 * ctm_push() - send a replica of a block to another node
 * @node: the destination
 * @b: the block
 * @what: receives the details of -ENOSPC
 *
 * Return: 0, or the -errno of either node.
 */
int ctm_push(u32 node, struct ctm_block_here *b, struct ctm_short *what);

/**
 * ctm_ask_have() - ask a node whether it holds some blocks, with the same owners
 * @node: the node
 * @h: the request
 * @held: receives one enum ctm_bw_held for each block
 *
 * Return: 0 or -errno.
 */
int ctm_ask_have(u32 node, const struct ctm_bw_have *h, u8 *held);

/**
 * ctm_ask_change() - ask a node to locate, pin or drop some blocks
 * @node: the node
 * @c: the request
 * @out: receives one result for each block
 *
 * Return: 0 or -errno.
 */
int ctm_ask_change(u32 node, const struct ctm_bw_change *c, struct ctm_bw_changed *out);

/**
 * ctm_tell_merge() - send the owners of a local block to another holder
 * @node: the other holder
 * @b: the block
 *
 * Return: 0 or -errno.
 */
int ctm_tell_merge(u32 node, struct ctm_block_here *b);

/* Instead of CTM_FAMILY_UNKNOWN: the node has never heard of the family's home either. */
#define CTM_FAMILY_OF_STRANGER	3

/**
 * ctm_ask_families() - ask a node whether some families are alive
 * @node: the node
 * @f: the request
 * @state: receives one enum ctm_family, or CTM_FAMILY_OF_STRANGER, for each family
 *
 * Return: 0 or -errno.
 */
int ctm_ask_families(u32 node, const struct ctm_bw_family *f, u8 *state);

void ctm_store_server_init(void);
void ctm_store_server_exit(void);

/* ---- list.c ---- */

/* The handler of CTM_RPC_BLOCK_LIST; see ctm_rpc_fn. */
int ctm_serve_block_list(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);

/* ---- repair.c ---- */

int ctm_keep_init(void);
void ctm_keep_exit(void);

/**
 * ctm_keep_wake() - wake the idle repair thread after the first block was stored
 */
void ctm_keep_wake(void);

/**
 * ctm_keep_kick() - make the repair thread start a round soon
 */
void ctm_keep_kick(void);

/**
 * ctm_keep_status() - report the statistics of the repair thread
 * @s: receives them
 */
void ctm_keep_status(struct ctm_bw_status *s);

/**
 * ctm_members_all() - list the live nodes, the local one first
 * @out: receives an array that the caller frees with kvfree()
 *
 * Return: The number of nodes, or -errno.
 */
int ctm_members_all(struct ctm_member **out);

#endif /* CTM_STORE_PRIV_H */
