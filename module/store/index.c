// SPDX-License-Identifier: GPL-2.0
/*
 * The index of the blocks on this node, with their owners and quotas.
 *
 * A block stays in the index as long as it has an owner. The index and each reader hold a
 * reference, and the last reference frees the contents. An account records what one family or one
 * user owns on this node, and exists while it owns something. A block is charged in
 * ctm_block_begin(), before any of its data is received. Each user also has an account for the
 * total of its pinned blocks and those of its families, in which a block counts once.
 * A reader can hold a dropped block for as long as it likes, so the last owner's total includes
 * the block until it is freed.
 *
 * A tombstone records for a while that an owner has dropped a block, whether or not the block was
 * here. It keeps out a replica that another node sent before it learned of the drop.
 *
 * See store/internal.h for store_lock.
 */
#include <linux/hashtable.h>
#include <linux/jiffies.h>
#include <linux/mm.h>
#include <linux/module.h>
#include <linux/rbtree.h>
#include <linux/slab.h>
#include <linux/sort.h>

#include "base/tally.h"
#include "process/registry.h"
#include "store/internal.h"

#define TOMBSTONES_MAX	16384u
#define TOMBSTONE_KEPT	(30 * HZ)
#define LIST_LOOK_MAX	1024u		/* blocks examined for one page of a listing */
#define USER_TOTAL	U32_MAX		/* account kind, beside enum ctm_bw_kind */
#define OVERHEAD	1024u		/* approximate bytes of metadata per block */
#define USER_OWNERS_MAX	(CTM_BW_OWNERS_MAX * 3 / 4)	/* of one block, with the same UID */

static unsigned int blocks_node_mib;
module_param(blocks_node_mib, uint, 0644);
MODULE_PARM_DESC(blocks_node_mib,
		 "Default block quota of this node, in MiB (0: 3/8 of its memory)");
static unsigned int blocks_owner_mib;
module_param(blocks_owner_mib, uint, 0644);
MODULE_PARM_DESC(blocks_owner_mib,
		 "Default block quota per family and per user, in MiB (0: a third of the node's)");

/* The usage of one owner on this node. Protected by store_lock. */
struct ctm_account {
	struct hlist_node hash;
	u32 kind;
	u64 who;			/* family ID or UID */
	u64 used;
	struct list_head owns;
};

/* Links a block to the account of one of its owners. Protected by store_lock. */
struct ownership {
	struct list_head by_block, by_account, by_total;
	struct ctm_block_here *b;
	struct ctm_account *a, *total;
	u32 uid;
	bool sealed;			/* see CTM_BW_SEALED */
};

struct tombstone {
	struct hlist_node hash;
	struct list_head all;
	u8 name[CTM_BLOCK_NAME];
	u32 kind;
	u32 uid;			/* the user who is charged for it */
	u64 who;
	unsigned long until;
};

static const struct rhashtable_params by_name = {
	.key_len = CTM_BLOCK_NAME,
	.key_offset = offsetof(struct ctm_block_here, name),
	.head_offset = offsetof(struct ctm_block_here, node),
	.automatic_shrinking = true,
};

/* A node has one store, so its state has file scope. */
static DEFINE_MUTEX(store_lock);
static struct rhashtable table;
static struct rb_root ordered;		/* the same blocks by name, for listings; store_lock */
static DEFINE_HASHTABLE(accounts, 8);
static DEFINE_HASHTABLE(tombstones, 10);
static LIST_HEAD(tombstone_list);	/* oldest first */
static unsigned int ntombstones;
static struct ctm_tally user_tombstones;
static u64 boot;			/* the node's boot ID when the blocks were stored */
static u64 memory_bytes;
/* Totals of the indexed blocks. */
static u64 blocks_n, bytes_n, pinned_n;
static u64 used;			/* bytes charged, including blocks not yet indexed */

atomic_t ctm_blocks_moving;

/* ---- quotas ---- */

static struct ctm_store_quota quota_override;	/* no lock: the fields are independent */

void ctm_store_quota(struct ctm_store_quota *q)
{
	q->node = READ_ONCE(quota_override.node);
	q->owner = READ_ONCE(quota_override.owner);
}

void ctm_store_set_quota(const struct ctm_store_quota *q)
{
	WRITE_ONCE(quota_override.node, q->node);
	WRITE_ONCE(quota_override.owner, q->owner);
}

static u64 charged_bytes(u32 len)
{
	return PAGE_ALIGN((u64)len) + OVERHEAD;
}

static u64 node_limit(void)
{
	u64 mib = READ_ONCE(quota_override.node) ?: READ_ONCE(blocks_node_mib);

	return mib ? mib << 20 : memory_bytes / 8 * 3;
}

static u64 owner_limit(void)
{
	u64 mib = READ_ONCE(quota_override.owner) ?: READ_ONCE(blocks_owner_mib);

	return mib ? mib << 20 : node_limit() / 3;
}

/*
 * As in ctm_slot_take(), a user gets at most half of what the others have left, so that there is
 * always room for one more. Beside one other user, that is still the whole default share. @own is
 * the user's part of all bytes charged.
 */
static u64 rest_limit(u64 own)
{
	if (READ_ONCE(quota_override.owner) || READ_ONCE(blocks_owner_mib))
		return U64_MAX;
	return (node_limit() - min(used - min(own, used), node_limit())) / 2;
}

static int quota_exceeded(struct ctm_short *what, enum ctm_bw_quota quota, u64 limit)
{
	*what = (struct ctm_short){ .quota = quota, .limit = limit };
	return -ENOSPC;
}

/* ---- owners ---- */

void ctm_owner_get(struct ctm_owner *to, const struct ctm_bw_owner *from)
{
	*to = (struct ctm_owner){
		.kind = le32_to_cpu(from->kind), .uid = le32_to_cpu(from->uid),
		.family = le64_to_cpu(from->family),
	};
	to->sealed = to->kind == CTM_BW_SEALED;
	if (to->sealed)
		to->kind = CTM_BW_FAMILY;
}

void ctm_owner_put(struct ctm_bw_owner *to, const struct ctm_owner *from)
{
	*to = (struct ctm_bw_owner){
		.kind = cpu_to_le32(from->sealed ? CTM_BW_SEALED : from->kind),
		.uid = cpu_to_le32(from->uid), .family = cpu_to_le64(from->family),
	};
}

static u64 owner_id(const struct ctm_owner *o)
{
	return o->kind == CTM_BW_FAMILY ? o->family : o->uid;
}

static struct ctm_account *account_find(u32 kind, u64 who)
{
	struct ctm_account *a;

	lockdep_assert_held(&store_lock);
	hash_for_each_possible(accounts, a, hash, who)
		if (a->kind == kind && a->who == who)
			return a;
	return NULL;
}

static struct ctm_account *account_get(u32 kind, u64 who)
{
	struct ctm_account *a = account_find(kind, who);

	if (a)
		return a;
	a = kzalloc(sizeof(*a), GFP_KERNEL);
	if (!a)
		return NULL;
	a->kind = kind;
	a->who = who;
	INIT_LIST_HEAD(&a->owns);
	hash_add(accounts, &a->hash, who);
	return a;
}

static void account_put(struct ctm_account *a)
{
	if (!a || !list_empty(&a->owns) || a->used)
		return;
	hash_del(&a->hash);
	kfree(a);
}

static struct ownership *find_ownership(const struct ctm_block_here *b, u32 kind, u64 who)
{
	struct ownership *o;

	lockdep_assert_held(&store_lock);
	list_for_each_entry(o, &b->owners, by_block)
		if (o->a->kind == kind && o->a->who == who)
			return o;
	return NULL;
}

static bool is_pinned(const struct ctm_block_here *b)
{
	struct ownership *o;

	list_for_each_entry(o, &b->owners, by_block)
		if (o->a->kind == CTM_BW_USER)
			return true;
	return false;
}

/* Update pinned_n. Call with @add false before the owners of @b change, and true afterwards. */
static void count_pinned(const struct ctm_block_here *b, bool add)
{
	if (b->indexed && is_pinned(b))
		pinned_n += add ? 1 : -1;
}

/* Return what @b adds to the total of @uid: nothing if another ownership already counts it. */
static u64 total_share(const struct ctm_block_here *b, u32 uid)
{
	struct ownership *o;

	list_for_each_entry(o, &b->owners, by_block)
		if (o->uid == uid)
			return 0;
	return charged_bytes(b->data.len);
}

static void link_to_block(struct ownership *o, struct ctm_block_here *b)
{
	o->b = b;
	o->total->used += total_share(b, o->uid);
	count_pinned(b, false);
	list_add_tail(&o->by_block, &b->owners);
	b->owned++;
	count_pinned(b, true);
}

static void unlink_from_block(struct ownership *o)
{
	struct ctm_block_here *b = o->b;

	count_pinned(b, false);
	list_del(&o->by_block);
	b->owned--;
	count_pinned(b, true);
	o->total->used -= total_share(b, o->uid);
}

/* The limit for a user is fixed, so that every node accepts the same owners in any order. */
static int check_owner_room(const struct ctm_block_here *b, u32 uid, struct ctm_short *what)
{
	struct ownership *o;
	unsigned int own = 0;

	if (b->owned >= CTM_BW_OWNERS_MAX)
		return quota_exceeded(what, CTM_BW_OF_BLOCK, CTM_BW_OWNERS_MAX);
	list_for_each_entry(o, &b->owners, by_block)
		own += o->uid == uid;
	return own >= USER_OWNERS_MAX ? quota_exceeded(what, CTM_BW_OF_BLOCK, USER_OWNERS_MAX) : 0;
}

/* Returns 0 if @by was added, 1 if it already was an owner, or -errno. */
static int add_ownership(struct ctm_block_here *b, const struct ctm_owner *by,
			 struct ctm_short *what)
{
	struct ctm_account *a, *total;
	u64 share = total_share(b, by->uid);
	struct ownership *o;
	int err;

	if (find_ownership(b, by->kind, owner_id(by)))
		return 1;
	err = check_owner_room(b, by->uid, what);
	if (err)
		return err;
	a = account_get(by->kind, owner_id(by));
	total = account_get(USER_TOTAL, by->uid);
	o = kzalloc(sizeof(*o), GFP_KERNEL);
	if (!a || !total || !o)
		err = -ENOMEM;
	else if (by->kind == CTM_BW_FAMILY && a->used + charged_bytes(b->data.len) > owner_limit())
		err = quota_exceeded(what, CTM_BW_OF_FAMILY, owner_limit());
	else if (share && total->used + share > owner_limit())
		err = quota_exceeded(what, CTM_BW_OF_USER, owner_limit());
	else if (share && total->used + share > rest_limit(total->used + share))
		err = quota_exceeded(what, CTM_BW_OF_REST, rest_limit(total->used + share));
	if (err) {
		kfree(o);
		account_put(total);
		account_put(a);
		return err;
	}
	o->a = a;
	o->total = total;
	o->uid = by->uid;
	o->sealed = by->sealed;
	a->used += charged_bytes(b->data.len);
	list_add_tail(&o->by_account, &a->owns);
	list_add_tail(&o->by_total, &total->owns);
	link_to_block(o, b);
	return 0;
}

static void del_ownership(struct ownership *o)
{
	struct ctm_block_here *b = o->b;

	unlink_from_block(o);
	if (!b->owned && !b->payer) {
		b->payer = o->total;
		b->payer->used += charged_bytes(b->data.len);
	}
	list_del(&o->by_account);
	list_del(&o->by_total);
	o->a->used -= charged_bytes(b->data.len);
	account_put(o->a);
	account_put(o->total);
	kfree(o);
}

/* ---- tombstones ---- */

static u64 tombstone_key(const u8 *name)
{
	u64 key;

	memcpy(&key, name, sizeof(key));
	return key;
}

static struct tombstone *find_tombstone(const u8 *name, u32 kind, u64 who)
{
	struct tombstone *t;

	hash_for_each_possible(tombstones, t, hash, tombstone_key(name))
		if (t->kind == kind && t->who == who && !memcmp(t->name, name, CTM_BLOCK_NAME))
			return t;
	return NULL;
}

static void free_tombstone(struct tombstone *t)
{
	hash_del(&t->hash);
	list_del(&t->all);
	ntombstones--;
	--*ctm_tally_of(&user_tombstones, t->uid);
	kfree(t);
}

/* Anyone can drop any name, so evict the oldest tombstone of the user who has the most. */
static void evict_tombstone(void)
{
	unsigned int most = ctm_tally_max(&user_tombstones);
	struct tombstone *t;

	list_for_each_entry(t, &tombstone_list, all) {
		if (*ctm_tally_of(&user_tombstones, t->uid) == most) {
			free_tombstone(t);
			return;
		}
	}
}

/* If the allocation fails, a replica that is in flight may bring the block back. */
static void add_tombstone(const u8 *name, u32 kind, u64 who, u32 uid)
{
	struct tombstone *t = find_tombstone(name, kind, who);

	if (t) {
		list_move_tail(&t->all, &tombstone_list);
		t->until = jiffies + TOMBSTONE_KEPT;
		return;
	}
	t = kmalloc(sizeof(*t), GFP_KERNEL);
	if (!t)
		return;
	if (ntombstones >= TOMBSTONES_MAX)
		evict_tombstone();
	memcpy(t->name, name, CTM_BLOCK_NAME);
	t->kind = kind;
	t->uid = uid;
	t->who = who;
	t->until = jiffies + TOMBSTONE_KEPT;
	hash_add(tombstones, &t->hash, tombstone_key(name));
	list_add_tail(&t->all, &tombstone_list);
	ntombstones++;
	++*ctm_tally_of(&user_tombstones, uid);
}

static void del_tombstone(const u8 *name, const struct ctm_owner *o)
{
	struct tombstone *t = find_tombstone(name, o->kind, owner_id(o));

	if (t)
		free_tombstone(t);
}

static void expire_tombstones(bool all)
{
	struct tombstone *t, *next;

	list_for_each_entry_safe(t, next, &tombstone_list, all) {
		if (!all && time_before(jiffies, t->until))
			break;
		free_tombstone(t);
	}
}

void ctm_tombstones_sweep(void)
{
	mutex_lock(&store_lock);
	expire_tombstones(false);
	mutex_unlock(&store_lock);
}

/* ---- block lifetime ---- */

static struct ctm_block_here *block_new(const u8 *name, u32 len, u32 copies)
{
	struct ctm_block_here *b = kzalloc(sizeof(*b), GFP_KERNEL);

	if (!b)
		return NULL;
	kref_init(&b->ref);
	INIT_LIST_HEAD(&b->owners);
	INIT_LIST_HEAD(&b->todo);
	memcpy(b->name, name, CTM_BLOCK_NAME);
	b->data = ctm_data_new(len);
	b->copies = copies;
	return b;
}

static void block_disown(struct ctm_block_here *b)
{
	struct ownership *o, *next;

	list_for_each_entry_safe(o, next, &b->owners, by_block)
		del_ownership(o);
}

/* A block that was never indexed may still have owners. */
static void block_free(struct kref *ref)
{
	struct ctm_block_here *b = container_of(ref, struct ctm_block_here, ref);

	mutex_lock(&store_lock);
	block_disown(b);
	if (b->payer)
		b->payer->used -= charged_bytes(b->data.len);
	account_put(b->payer);
	used -= charged_bytes(b->data.len);
	mutex_unlock(&store_lock);
	ctm_data_free(&b->data);
	kfree_rcu(b, rcu);
}

void ctm_block_put(struct ctm_block_here *b)
{
	if (b)
		kref_put(&b->ref, block_free);
}

struct ctm_block_here *ctm_block_find(const u8 *name)
{
	struct ctm_block_here *b;

	rcu_read_lock();
	b = rhashtable_lookup(&table, name, by_name);
	if (b && !kref_get_unless_zero(&b->ref))
		b = NULL;
	rcu_read_unlock();
	return b;
}

static struct ctm_block_here *find_locked(const u8 *name)
{
	lockdep_assert_held(&store_lock);
	return rhashtable_lookup_fast(&table, name, by_name);
}

static int compare_name(const struct rb_node *n, const u8 *name)
{
	return memcmp(name, rb_entry(n, struct ctm_block_here, ordered)->name, CTM_BLOCK_NAME);
}

static void tree_insert(struct ctm_block_here *b)
{
	struct rb_node **at = &ordered.rb_node, *parent = NULL;

	while (*at) {
		parent = *at;
		at = compare_name(parent, b->name) < 0 ? &parent->rb_left : &parent->rb_right;
	}
	rb_link_node(&b->ordered, parent, at);
	rb_insert_color(&b->ordered, &ordered);
}

/* Find the first block whose name is not less than @name. */
static struct rb_node *tree_lower_bound(const u8 *name)
{
	struct rb_node *n = ordered.rb_node, *found = NULL;

	while (n) {
		if (compare_name(n, name) <= 0) {
			found = n;
			n = n->rb_left;
		} else {
			n = n->rb_right;
		}
	}
	return found;
}

/* Takes a reference for the index. */
static int index_add(struct ctm_block_here *b)
{
	int err = rhashtable_lookup_insert_fast(&table, &b->node, by_name);

	if (err)
		return err == -EEXIST ? err : -ENOMEM;
	kref_get(&b->ref);
	b->indexed = true;
	tree_insert(b);
	if (!blocks_n++)
		ctm_keep_wake();
	bytes_n += b->data.len;
	count_pinned(b, true);
	return 0;
}

/* Returns @b. The caller drops the index's reference after releasing store_lock. */
static struct ctm_block_here *index_del(struct ctm_block_here *b)
{
	count_pinned(b, false);
	rhashtable_remove_fast(&table, &b->node, by_name);
	rb_erase(&b->ordered, &ordered);
	b->indexed = false;
	blocks_n--;
	bytes_n -= b->data.len;
	return b;
}

/* Remove @b from the index if it has no owner left. The caller then puts *@gone. */
static void unindex_if_unowned(struct ctm_block_here *b, struct ctm_block_here **gone)
{
	if (b->indexed && !b->owned)
		*gone = index_del(b);
}

/* ---- storing ---- */

static int add_owners(struct ctm_block_here *b, const struct ctm_owner *owners, unsigned int n,
		      bool copy, struct ctm_short *what, bool *new)
{
	unsigned int i;
	int err = 0;

	*new = false;
	for (i = 0; i < n; i++) {
		if (copy && find_tombstone(b->name, owners[i].kind, owner_id(&owners[i])))
			continue;
		if (!copy)
			del_tombstone(b->name, &owners[i]);
		err = add_ownership(b, &owners[i], what);
		if (err < 0)
			return err;
		if (!i)
			*new = !err;
	}
	return b->owned ? 0 : -ESTALE;
}

static struct ctm_block_here *begin_locked(const u8 *name, u32 len, u32 copies)
{
	struct ctm_block_here *b = find_locked(name);

	/* The same name with another length is a false claim, and its data will fail the hash. */
	if (b && !b->bad && b->data.len == len) {
		kref_get(&b->ref);
		b->copies = max(b->copies, copies);
		return b;
	}
	if (used + charged_bytes(len) > node_limit())
		return ERR_PTR(-ENOSPC);
	b = block_new(name, len, copies);
	if (!b)
		return ERR_PTR(-ENOMEM);
	used += charged_bytes(len);
	return b;
}

struct ctm_block_here *ctm_block_begin(const u8 *name, u32 len, u32 copies,
				       const struct ctm_owner *owners, unsigned int n, bool copy,
				       struct ctm_short *what, bool *new)
{
	struct ctm_block_here *b;
	bool present = false;
	int err = 0;

	mutex_lock(&store_lock);
	b = begin_locked(name, len, copies);
	if (!IS_ERR(b)) {
		present = b->indexed;
		err = add_owners(b, owners, n, copy, what, new);
	}
	mutex_unlock(&store_lock);
	if (b == ERR_PTR(-ENOSPC))
		quota_exceeded(what, CTM_BW_OF_NODE, node_limit());
	if (err || present) {
		ctm_block_put(b);
		return err ? ERR_PTR(err) : NULL;
	}
	return b;
}

/* Transfer all owners of @from to @to. */
static void move_owners(struct ctm_block_here *to, struct ctm_block_here *from)
{
	struct ownership *o, *next;

	list_for_each_entry_safe(o, next, &from->owners, by_block) {
		if (find_ownership(to, o->a->kind, o->a->who)) {
			del_ownership(o);
			continue;
		}
		unlink_from_block(o);
		link_to_block(o, to);
	}
	to->copies = max(to->copies, from->copies);
}

static void drop_tombstoned_owners(struct ctm_block_here *b)
{
	struct ownership *o, *next;

	list_for_each_entry_safe(o, next, &b->owners, by_block)
		if (find_tombstone(b->name, o->a->kind, o->a->who))
			del_ownership(o);
}

/* Concurrent puts of the same contents can each obey the owner limits and exceed them together. */
static int check_merged_owners(const struct ctm_block_here *a, const struct ctm_block_here *b,
			       struct ctm_short *what)
{
	unsigned int n = a->owned;
	struct ownership *o;

	list_for_each_entry(o, &b->owners, by_block) {
		if (find_ownership(a, o->a->kind, o->a->who))
			continue;
		if (check_owner_room(a, o->uid, what))
			return -ENOSPC;
		n++;
	}
	return n > CTM_BW_OWNERS_MAX ? quota_exceeded(what, CTM_BW_OF_BLOCK, CTM_BW_OWNERS_MAX) : 0;
}

/* Index @b, or merge it into a good copy that is already indexed. The caller puts *@gone. */
static int commit_locked(struct ctm_block_here *b, struct ctm_short *what,
			 struct ctm_block_here **gone)
{
	struct ctm_block_here *there = find_locked(b->name);

	if (!b->owned)
		return -ESTALE;
	if (there && check_merged_owners(there, b, what))
		return -ENOSPC;
	if (there && !there->bad) {
		move_owners(there, b);
		return 0;
	}
	if (there) {
		move_owners(b, there);
		*gone = index_del(there);
		ctm_count(CTM_CNT_BLOCKS_REPAIRED);
	}
	return index_add(b);
}

int ctm_block_commit(struct ctm_block_here *b, bool copy, struct ctm_short *what)
{
	struct ctm_block_here *gone = NULL;
	int err;

	mutex_lock(&store_lock);
	if (copy)
		drop_tombstoned_owners(b);
	err = commit_locked(b, what, &gone);
	mutex_unlock(&store_lock);
	ctm_block_put(gone);
	ctm_block_put(b);
	return err;
}

struct ctm_block_here *ctm_block_spare(const u8 *name, u32 len)
{
	struct ctm_block_here *b;

	mutex_lock(&store_lock);
	/* This block replaces a corrupt one, so it may briefly exceed the quota. */
	b = block_new(name, len, 1) ?: ERR_PTR(-ENOMEM);
	if (!IS_ERR(b))
		used += charged_bytes(len);
	mutex_unlock(&store_lock);
	return b;
}

void ctm_block_replace(struct ctm_block_here *old, struct ctm_block_here *b)
{
	struct ctm_block_here *gone = NULL;

	mutex_lock(&store_lock);
	if (old->indexed) {
		move_owners(b, old);
		gone = index_del(old);
		/* Out of memory: this node loses the block, whose old copy was unusable anyway. */
		if (index_add(b))
			block_disown(b);
		else
			ctm_count(CTM_CNT_BLOCKS_REPAIRED);
	}
	mutex_unlock(&store_lock);
	ctm_block_put(gone);
	ctm_block_put(b);
}

void ctm_block_is_bad(struct ctm_block_here *b)
{
	bool was;

	mutex_lock(&store_lock);
	was = b->bad;
	b->bad = true;
	mutex_unlock(&store_lock);
	if (was)
		return;
	ctm_count(CTM_CNT_BLOCKS_CORRUPT);
	pr_warn_ratelimited("continuum: block %*phN: the local copy does not match its name, fetching a good one\n",
			    CTM_BLOCK_NAME, b->name);
	ctm_keep_kick();
}

static u64 owners_sum(const struct ctm_block_here *b)
{
	u64 sum = b->copies;
	struct ownership *o;

	list_for_each_entry(o, &b->owners, by_block)
		sum += ctm_bw_owner_sum(o->a->kind, o->a->who);
	return sum;
}

bool ctm_block_let_go(struct ctm_block_here *b, const struct ctm_bw_mark *m)
{
	struct ctm_block_here *gone = NULL;

	mutex_lock(&store_lock);
	if (b->indexed && (!m || owners_sum(b) == le64_to_cpu(m->owners))) {
		gone = index_del(b);
		block_disown(b);
	}
	mutex_unlock(&store_lock);
	ctm_block_put(gone);
	return gone;
}

/* ---- permissions and ownership ---- */

static int may_read(struct ctm_block_here *b, const struct ctm_bw_by *by)
{
	u32 uid = le32_to_cpu(by->uid);
	struct ownership *o;

	if (le32_to_cpu(by->flags) & CTM_BW_BY_ADMIN)
		return 0;
	list_for_each_entry(o, &b->owners, by_block)
		if (!o->sealed && (o->uid == uid || (o->a->kind == CTM_BW_FAMILY && by->family &&
						     o->a->who == le64_to_cpu(by->family))))
			return 0;
	return -EPERM;
}

int ctm_block_may_read(struct ctm_block_here *b, const struct ctm_bw_by *by)
{
	int err;

	mutex_lock(&store_lock);
	err = may_read(b, by);
	mutex_unlock(&store_lock);
	return err;
}

static int drop_owner(const u8 *name, struct ctm_block_here *b, u32 kind, u64 who, u32 uid)
{
	struct ownership *o = b ? find_ownership(b, kind, who) : NULL;

	add_tombstone(name, kind, who, uid);
	if (!o)
		return -ENOENT;
	del_ownership(o);
	return 0;
}

static int drop_all_owners(struct ctm_block_here *b)
{
	struct ownership *o;

	if (!b)
		return -ENOENT;
	list_for_each_entry(o, &b->owners, by_block)
		add_tombstone(b->name, o->a->kind, o->a->who, o->uid);
	block_disown(b);
	return 0;
}

static int pin_block(struct ctm_block_here *b, const struct ctm_bw_by *by, u32 copies,
		     struct ctm_short *what)
{
	struct ctm_owner o = { .kind = CTM_BW_USER, .uid = le32_to_cpu(by->uid) };
	int err = may_read(b, by);

	if (err)
		return err;
	del_tombstone(b->name, &o);
	b->copies = max(b->copies, copies);
	err = add_ownership(b, &o, what);
	return min(err, 0);
}

static int change_locked(enum ctm_bw_change_op op, const u8 *name, struct ctm_block_here *b,
			 const struct ctm_bw_by *by, u32 copies, struct ctm_short *what)
{
	u32 uid = le32_to_cpu(by->uid);

	switch (op) {
	case CTM_BW_LOCATE:
		return b && !b->bad ? may_read(b, by) : -ENOENT;
	case CTM_BW_PIN:
		return b ? pin_block(b, by, copies, what) : -ENOENT;
	case CTM_BW_DROP:
		return drop_owner(name, b, CTM_BW_USER, uid, uid);
	case CTM_BW_DROP_FAMILY:
		return by->family ? drop_owner(name, b, CTM_BW_FAMILY,
					       le64_to_cpu(by->family), uid) : -ENOENT;
	case CTM_BW_DROP_ALL:
		return le32_to_cpu(by->flags) & CTM_BW_BY_ADMIN ? drop_all_owners(b) : -EPERM;
	}
	return -EINVAL;
}

int ctm_block_change(enum ctm_bw_change_op op, const u8 *name, const struct ctm_bw_by *by,
		     u32 copies, struct ctm_bw_changed *out)
{
	struct ctm_block_here *b, *gone = NULL;
	struct ctm_short what = {};
	int err;

	memset(out, 0, sizeof(*out));
	mutex_lock(&store_lock);
	b = find_locked(name);
	err = change_locked(op, name, b, by, copies, &what);
	if (b && !err) {
		out->len = cpu_to_le32(b->data.len);
		out->copies = cpu_to_le32(b->copies);
	}
	if (b)
		unindex_if_unowned(b, &gone);
	mutex_unlock(&store_lock);
	ctm_block_put(gone);
	out->status = cpu_to_le32(-err);
	out->quota = cpu_to_le32(what.quota);
	out->limit = cpu_to_le64(what.limit);
	return err;
}

int ctm_block_merge(const u8 *name, u32 copies, const struct ctm_owner *owners, unsigned int n)
{
	struct ctm_block_here *b;
	struct ctm_short what;
	int err = -ENOENT;
	unsigned int i;
	bool new;

	mutex_lock(&store_lock);
	b = find_locked(name);
	/* Success lets the sender drop its copy, so ours must be good. */
	if (b && !b->bad) {
		b->copies = max(b->copies, copies);
		err = add_owners(b, owners, n, true, &what, &new);
		for (i = 0; !err && i < n; i++)		/* fail if a tombstone kept an owner out */
			if (!find_ownership(b, owners[i].kind, owner_id(&owners[i])))
				err = -ESTALE;
	}
	mutex_unlock(&store_lock);
	return err;
}

unsigned int ctm_block_owners(struct ctm_block_here *b, struct ctm_owner *out, u32 *copies)
{
	unsigned int n = 0;
	struct ownership *o;

	mutex_lock(&store_lock);
	list_for_each_entry(o, &b->owners, by_block)
		out[n++] = (struct ctm_owner){
			.kind = o->a->kind, .uid = o->uid, .sealed = o->sealed,
			.family = o->a->kind == CTM_BW_FAMILY ? o->a->who : 0,
		};
	*copies = b->copies;
	mutex_unlock(&store_lock);
	return n;
}

void ctm_block_mark(struct ctm_block_here *b, struct ctm_bw_mark *m)
{
	memcpy(m->name, b->name, sizeof(m->name));
	mutex_lock(&store_lock);
	m->owners = cpu_to_le64(owners_sum(b));
	mutex_unlock(&store_lock);
}

enum ctm_bw_held ctm_block_held(const struct ctm_bw_mark *m)
{
	enum ctm_bw_held held = CTM_BW_NO;
	struct ctm_block_here *b;

	mutex_lock(&store_lock);
	b = find_locked(m->name);
	if (b && !b->bad)
		held = owners_sum(b) == le64_to_cpu(m->owners) ? CTM_BW_YES : CTM_BW_DIFFERS;
	mutex_unlock(&store_lock);
	return held;
}

/* ---- families ---- */

static int cmp_u64(const void *a, const void *b)
{
	u64 x = *(const u64 *)a, y = *(const u64 *)b;

	return x < y ? -1 : x > y;
}

/* Keeps the @max smallest IDs. The next call returns the rest. */
unsigned int ctm_families_here(u64 *out, unsigned int max, u64 after)
{
	struct ctm_account *a;
	unsigned int n = 0, i, largest;
	int bucket;

	mutex_lock(&store_lock);
	hash_for_each(accounts, bucket, a, hash) {
		if (a->kind != CTM_BW_FAMILY || a->who <= after)
			continue;
		if (n < max) {
			out[n++] = a->who;
			continue;
		}
		for (i = 1, largest = 0; i < n; i++)
			if (out[i] > out[largest])
				largest = i;
		if (a->who < out[largest])
			out[largest] = a->who;
	}
	mutex_unlock(&store_lock);
	sort(out, n, sizeof(*out), cmp_u64, NULL);
	return n;
}

/* Drop one block at a time, because its memory must be freed without store_lock. */
static bool family_drop_one(u64 family)
{
	struct ctm_block_here *gone = NULL;
	struct ctm_account *a;
	struct ownership *o = NULL, *each;

	mutex_lock(&store_lock);
	a = account_find(CTM_BW_FAMILY, family);
	if (a) {
		/* Skip blocks that are still being filled. The next pass drops them. */
		list_for_each_entry(each, &a->owns, by_account) {
			if (each->b->indexed) {
				o = each;
				break;
			}
		}
	}
	if (o) {
		struct ctm_block_here *b = o->b;

		del_ownership(o);
		unindex_if_unowned(b, &gone);
	}
	mutex_unlock(&store_lock);
	ctm_block_put(gone);
	return o;
}

void ctm_family_drop(u64 family)
{
	while (family_drop_one(family))
		cond_resched();
}

/* ---- listings ---- */

static size_t fill_list_row(struct ctm_bw_row *r, const struct ctm_block_here *b)
{
	unsigned int n = 0;
	struct ownership *o;

	*r = (struct ctm_bw_row){
		.len = cpu_to_le32(b->data.len), .flags = cpu_to_le32(b->bad ? CTM_BW_BAD : 0),
		.copies = cpu_to_le16(b->copies), .owners = cpu_to_le16(b->owned),
	};
	memcpy(r->name, b->name, sizeof(r->name));
	list_for_each_entry(o, &b->owners, by_block)
		r->owner[n++] = (struct ctm_bw_owner){
			.kind = cpu_to_le32(o->sealed ? CTM_BW_SEALED : o->a->kind),
			.uid = cpu_to_le32(o->uid),
			.family = cpu_to_le64(o->a->kind == CTM_BW_FAMILY ? o->a->who : 0),
		};
	return ctm_bw_row_len(r);
}

/* The block may be another user's, so give only as much of its name as sets it apart. */
static void set_cursor(u8 *cursor, const struct ctm_block_here *b)
{
	const struct ctm_block_here *before =
		rb_entry_safe(rb_prev(&b->ordered), struct ctm_block_here, ordered);
	unsigned int n = 1;

	while (before && n < CTM_BLOCK_NAME && !memcmp(before->name, b->name, n))
		n++;
	memcpy(cursor, b->name, n);
}

size_t ctm_block_list(const struct ctm_bw_list *q, struct ctm_bw_listed *l, size_t room)
{
	unsigned int looked = 0, count = 0;
	size_t at = sizeof(*l);
	struct rb_node *n;

	memset(l, 0, sizeof(*l));
	mutex_lock(&store_lock);
	for (n = tree_lower_bound(q->from); n; n = rb_next(n)) {
		struct ctm_block_here *b = rb_entry(n, struct ctm_block_here, ordered);

		if (looked++ == LIST_LOOK_MAX ||
		    room - at <
		    sizeof(struct ctm_bw_row) + b->owned * sizeof(struct ctm_bw_owner)) {
			l->flags = cpu_to_le32(CTM_BW_MORE);
			set_cursor(l->next, b);
			break;
		}
		if (may_read(b, &q->by))
			continue;
		at += fill_list_row((void *)l + at, b);
		count++;
	}
	mutex_unlock(&store_lock);
	l->count = cpu_to_le32(count);
	return at;
}

/* ---- the whole index ---- */

void ctm_block_walk_begin(struct ctm_block_walk *w)
{
	rhashtable_walk_enter(&table, &w->iter);
}

unsigned int ctm_block_walk(struct ctm_block_walk *w, struct ctm_block_here **out, unsigned int max)
{
	struct ctm_block_here *b;
	unsigned int n = 0;

	rhashtable_walk_start(&w->iter);
	while (n < max) {
		b = rhashtable_walk_next(&w->iter);
		if (!b)
			break;
		/* -EAGAIN means that the table was resized, so blocks may repeat. */
		if (!IS_ERR(b) && kref_get_unless_zero(&b->ref))
			out[n++] = b;
	}
	rhashtable_walk_stop(&w->iter);
	return n;
}

void ctm_block_walk_end(struct ctm_block_walk *w)
{
	rhashtable_walk_exit(&w->iter);
}

static void index_clear(void)
{
	struct ctm_block_here *some[16];
	struct ctm_block_walk w;
	unsigned int n, i;

	do {
		ctm_block_walk_begin(&w);
		n = ctm_block_walk(&w, some, ARRAY_SIZE(some));
		ctm_block_walk_end(&w);
		for (i = 0; i < n; i++) {
			ctm_block_let_go(some[i], NULL);
			ctm_block_put(some[i]);
		}
		cond_resched();
	} while (n);
	mutex_lock(&store_lock);
	expire_tombstones(true);
	mutex_unlock(&store_lock);
}

void ctm_index_sync(void)
{
	static DEFINE_MUTEX(once);
	u64 now = ctm_node_is_up() ? ctm_node_boot() : 0;

	if (READ_ONCE(boot) == now)
		return;
	mutex_lock(&once);
	now = ctm_node_is_up() ? ctm_node_boot() : 0;	/* may have changed during the wait */
	if (boot != now) {
		index_clear();
		WRITE_ONCE(boot, now);
	}
	mutex_unlock(&once);
}

bool ctm_index_empty(void)
{
	return !READ_ONCE(blocks_n);
}

void ctm_index_status(struct ctm_bw_status *s)
{
	mutex_lock(&store_lock);
	s->blocks = cpu_to_le64(blocks_n);
	s->bytes = cpu_to_le64(bytes_n);
	s->used = cpu_to_le64(used);
	s->pinned = cpu_to_le64(pinned_n);
	mutex_unlock(&store_lock);
	s->limit = cpu_to_le64(node_limit());
	s->owner_limit = cpu_to_le64(owner_limit());
	s->in_flight = cpu_to_le64(atomic_read(&ctm_blocks_moving));
	s->corrupt = cpu_to_le64(ctm_counter(CTM_CNT_BLOCKS_CORRUPT));
	s->repaired = cpu_to_le64(ctm_counter(CTM_CNT_BLOCKS_REPAIRED));
}

int ctm_index_init(void)
{
	struct sysinfo si;

	si_meminfo(&si);
	memory_bytes = (u64)si.totalram * si.mem_unit;
	return rhashtable_init(&table, &by_name);
}

/* All readers and writers have stopped. */
void ctm_index_exit(void)
{
	index_clear();
	rcu_barrier();
	rhashtable_destroy(&table);
}
