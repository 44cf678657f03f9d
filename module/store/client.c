// SPDX-License-Identifier: GPL-2.0
/*
 * The block store's ioctls: PUT, GET, PIN, DROP and LOCATE.
 *
 * The calling thread does all the work, so it can be killed or frozen. A frozen call is restarted,
 * on this host or another; the operations are idempotent. For speed, the thread sends the requests
 * for a whole window of blocks to all nodes before it waits for the first reply. Blocks that fail
 * are then retried one at a time, node by node.
 *
 * The pipeline cannot deadlock: sending a request never has to wait until replies are read, and
 * replies that carry data are read in request order.
 */
#include <linux/capability.h>
#include <linux/jiffies.h>
#include <linux/mm.h>
#include <linux/slab.h>
#include <linux/uaccess.h>

#include "base/quota.h"
#include "base/strerror.h"
#include "net/peers.h"
#include "process/registry.h"
#include "store/internal.h"

#define PUT_WINDOW	8u
#define GET_WINDOW	32u
#define WINDOW_LINKS	(PUT_WINDOW * CTM_PLACE_MAX)	/* most nodes that one window needs */
#define LINKS		(2 * WINDOW_LINKS)
#define SILENT_WAIT	(40 * HZ)	/* time for core/member.c to declare a node dead */
#define SILENT_MS	500u
#define HOLDERS_MAX	4096u
#define SLOT_MS		50u

/*
 * The ioctls of users other than root that use connections. Each has at most one to every peer, and
 * can stall on its buffer. A peer accepts 2048 from this node.
 */
static CTM_DEFINE_POOL(user_ops, 1024, 128);

/* A connection that this ioctl uses. @c is NULL after a failure. */
struct node_link {
	u32 node;
	struct ctm_conn *c;
};

/* The state of one block of the request. */
struct block_item {
	struct ctm_block u;
	bool hashed;			/* for a put: the name is no longer what the caller chose */
	struct ctm_span span;
	int err;
	struct ctm_short what;			/* details of -ENOSPC */
	u32 node;				/* the node that caused @err */
	bool done;				/* GET, PIN, DROP: succeeded on some node */
	/* PUT: the nodes that hold the block, and whether the owner was new on each. */
	struct ctm_member held[CTM_PLACE_MAX];
	bool new[CTM_PLACE_MAX];
	unsigned int held_n;
	/* Requests that await a reply, in the order sent. */
	struct { struct node_link *l; unsigned int member; } asked[CTM_PLACE_MAX];
	unsigned int asked_n;
};

struct store_op {
	struct ctm_bw_by by;
	struct ctm_owner owner;			/* PUT only */
	u32 copies;
	struct ctm_member *m;
	unsigned int n;
	int stop;				/* -errno once the caller is killed or frozen */
	unsigned long end;			/* jiffies; deadline for unreachable nodes, or 0 */
	struct ctm_slot slot;			/* taken before the first connection */
	unsigned int links_n;
	struct node_link links[LINKS];
	unsigned int items_n;
	struct block_item items[];
};

/* ---- state of one ioctl ---- */

static struct store_op *op_new(unsigned int items)
{
	struct store_op *op = kvzalloc(struct_size(op, items, items), GFP_KERNEL_ACCOUNT);
	struct ctm_process *p;

	if (!op)
		return NULL;
	p = ctm_process_of_task(current);
	op->by.uid = cpu_to_le32(from_kuid(&init_user_ns, current_uid()));
	op->by.flags = cpu_to_le32(capable(CAP_SYS_ADMIN) ? CTM_BW_BY_ADMIN : 0);
	op->by.family = cpu_to_le64(p ? p->family : 0);
	ctm_process_put(p);
	return op;
}

static int refresh_members(struct store_op *op)
{
	int n;

	kvfree(op->m);
	n = ctm_members_all(&op->m);
	if (n < 0) {
		op->m = NULL;
		op->n = 0;
		return n;
	}
	op->n = n;
	return 0;
}

/* Return the connections to the pool. After a stop, requests may be pending, so close them. */
static void release_links(struct store_op *op)
{
	unsigned int i;

	for (i = 0; i < op->links_n; i++) {
		if (op->links[i].c && !op->stop)
			ctm_conn_keep(op->links[i].c);
		else
			ctm_conn_close(op->links[i].c);
	}
	op->links_n = 0;
}

static void op_free(struct store_op *op)
{
	release_links(op);
	ctm_slot_put(&op->slot);
	kvfree(op->m);
	kvfree(op);
}

static int note_stop(struct store_op *op, int err)
{
	if (err == -EINTR || err == -ERESTARTSYS)	/* restart even without SA_RESTART */
		op->stop = err == -EINTR ? err : -ERESTARTNOINTR;
	return err;
}

/* Wait instead of failing, because a large family has more workers than its user has slots. */
static int take_slot(struct store_op *op)
{
	u32 uid = from_kuid(&init_user_ns, current_uid());

	while (uid && !op->stop && !ctm_slot_take(&user_ops, &op->slot, 0, uid))
		note_stop(op, ctm_pause(SLOT_MS));
	return op->stop;
}

/* Get the connection to @node. A failed node is not retried until forget_failed_links(). */
static struct node_link *get_link(struct store_op *op, u32 node, unsigned int timeout_ms, int *err)
{
	struct node_link *l;
	unsigned int i;

	*err = -EHOSTUNREACH;
	for (i = 0; i < op->links_n; i++)
		if (op->links[i].node == node)
			return op->links[i].c ? &op->links[i] : NULL;
	if (take_slot(op))
		return NULL;
	/*
	 * No request is pending here: run_window() leaves enough free slots for a whole window, so
	 * only the retry of a single block can fill the table.
	 */
	if (op->links_n == LINKS)
		release_links(op);
	l = &op->links[op->links_n++];
	l->node = node;
	l->c = ctm_conn_borrow(node, CTM_CHANNEL_BLOCK, timeout_ms);
	if (IS_ERR(l->c)) {
		*err = note_stop(op, PTR_ERR(l->c));
		l->c = NULL;
		return NULL;
	}
	ctm_conn_set_timeout(l->c, timeout_ms);
	return l;
}

static int close_broken_link(struct store_op *op, struct node_link *l, int err)
{
	ctm_conn_close(l->c);
	l->c = NULL;
	return note_stop(op, err);
}

static void forget_failed_links(struct store_op *op)
{
	unsigned int i, k = 0;

	for (i = 0; i < op->links_n; i++)
		if (op->links[i].c)
			op->links[k++] = op->links[i];
	op->links_n = k;
}

/* Is @err a transport error, which says nothing about the block? */
static bool is_transport_error(int err)
{
	switch (err) {
	case -ENOSPC: case -ENOMEM: case -ENOENT: case -EPERM: case -EUCLEAN: case -EBADMSG:
	case -EFAULT: case -EMSGSIZE: case -ESTALE: case 0:
		return false;
	}
	return true;
}

/* Record @err unless the block already has a more informative error. */
static void item_fail(struct block_item *it, int err, u32 node, const struct ctm_short *what)
{
	static const int order[] = { -ENOENT, -EUCLEAN, -ENOMEM, -ENOSPC, -EPERM, -EMSGSIZE,
				     -EBADMSG, -EFAULT };
	int i, old = -1, new = -1;

	/* A transport error ranks just above -ENOENT: the unreachable node may hold the block. */
	for (i = 0; i < ARRAY_SIZE(order); i++) {
		if (it->err == order[i])
			old = 2 * i;
		if (err == order[i])
			new = 2 * i;
	}
	old = !it->err ? -1 : old < 0 ? 1 : old;
	new = new < 0 ? 1 : new;
	if (new <= old)
		return;
	it->err = err;
	it->node = node;
	if (what)
		it->what = *what;
}

/* ---- error messages ---- */

static void format_quota_error(char *why, const struct block_item *it, const struct store_op *op)
{
	char node[CTM_NAME_MAX];
	u64 mib = it->what.limit >> 20;

	ctm_peer_name(it->node, node);
	switch (it->what.quota) {
	case CTM_BW_OF_FAMILY:
		snprintf(why, CTM_REASON_MAX,
			 "node %s: the quota of family #%08x.%u is used up: %llu MiB (blocks_owner_mib); to list the blocks: continuumctl blocks --list",
			 node, CTM_GPID_NODE(op->owner.family), CTM_GPID_SEQ(op->owner.family),
			 mib);
		break;
	case CTM_BW_OF_USER:
		snprintf(why, CTM_REASON_MAX,
			 "node %s: the quota of user %u is used up: %llu MiB (blocks_owner_mib); to list the blocks: continuumctl blocks --list",
			 node, le32_to_cpu(op->by.uid), mib);
		break;
	case CTM_BW_OF_REST:
		snprintf(why, CTM_REASON_MAX,
			 "node %s: the quota of user %u is down to %llu MiB, because other users fill the store; raise blocks_node_mib",
			 node, le32_to_cpu(op->by.uid), mib);
		break;
	case CTM_BW_OF_BLOCK:
		snprintf(why, CTM_REASON_MAX, "node %s: the block has %llu owners%s already", node,
			 it->what.limit, it->what.limit < CTM_BW_OWNERS_MAX ? " of this user" : "");
		break;
	default:
		snprintf(why, CTM_REASON_MAX,
			 "node %s: its quota for blocks is used up: %llu MiB (blocks_node_mib); list them: continuumctl blocks --list --node %s",
			 node, mib, node);
	}
}

static void format_error(char *why, const struct block_item *it, const struct store_op *op)
{
	char node[CTM_NAME_MAX];

	switch (it->err) {
	case -ENOSPC:
		format_quota_error(why, it, op);
		return;
	case -ENOENT:
		strscpy(why, "no such block in the cluster", CTM_REASON_MAX);
		return;
	case -EPERM:
		strscpy(why, "the block belongs to another user", CTM_REASON_MAX);
		return;
	case -E2BIG:
		snprintf(why, CTM_REASON_MAX, "a block has at most %u bytes", CTM_BLOCK_MAX);
		return;
	case -EMSGSIZE:
		snprintf(why, CTM_REASON_MAX, "the block has %u bytes, more than the buffer holds",
			 it->u.len);
		return;
	case -EBADMSG:
		strscpy(why, "the content changed while it was stored", CTM_REASON_MAX);
		return;
	case -EUCLEAN:
		strscpy(why, "there are only corrupted copies of the block", CTM_REASON_MAX);
		return;
	case -EFAULT: case -EINVAL:
		return;
	}
	ctm_peer_name(it->node, node);
	if (is_transport_error(it->err))
		snprintf(why, CTM_REASON_MAX, "node %s, which may hold it, does not answer", node);
	else
		snprintf(why, CTM_REASON_MAX, "node %s: %s", node, ctm_error_string(it->err));
}

/* User space sees every transport error as -EHOSTUNREACH. */
static int user_errno(int err)
{
	return is_transport_error(err) && err != -EINVAL && err != -E2BIG ? -EHOSTUNREACH : err;
}

/* ---- the caller's block list ---- */

static int item_load(struct block_item *it, const struct ctm_blocks *arg, unsigned int at)
{
	const struct ctm_block __user *list = u64_to_user_ptr(arg->list);

	memset(it, 0, sizeof(*it));
	if (copy_from_user(&it->u, &list[at], sizeof(it->u)))
		return -EFAULT;
	if (it->u.flags)
		it->err = -EINVAL;
	it->u.error = 0;
	it->u.copies = 0;
	return 0;
}

static void item_end(struct block_item *it, struct ctm_blocks *arg, const struct store_op *op,
		     int *first)
{
	it->u.error = -user_errno(it->err);
	if (!it->err) {
		arg->done++;
	} else if (!*first) {
		*first = user_errno(it->err);
		format_error(arg->reason, it, op);
	}
}

static int items_store(const struct ctm_blocks *arg, unsigned int at, const struct ctm_block *u,
		       unsigned int n)
{
	struct ctm_block __user *list = u64_to_user_ptr(arg->list);

	return copy_to_user(&list[at], u, n * sizeof(*u)) ? -EFAULT : 0;
}

/* ---- PUT ---- */

static void put_add_holder(struct store_op *op, struct block_item *it, unsigned int member,
			   bool new)
{
	if (it->held_n == CTM_PLACE_MAX)
		return;
	it->new[it->held_n] = new;
	it->held[it->held_n++] = op->m[member];
}

static int put_local(struct store_op *op, struct block_item *it, bool *new, struct ctm_short *what)
{
	struct ctm_block_here *b;
	u8 name[CTM_BLOCK_NAME];
	int err;

	b = ctm_block_begin(it->u.name, it->u.len, op->copies, &op->owner, 1, false, what, new);
	if (IS_ERR_OR_NULL(b))
		return PTR_ERR_OR_ZERO(b);
	err = ctm_span_copy(&b->data, &it->span, name);
	if (!err && memcmp(name, b->name, sizeof(name)))
		err = -EBADMSG;
	if (err) {
		ctm_block_put(b);
		return err;
	}
	return ctm_block_commit(b, false, what);
}

/* Store the block locally (member 0), or send the request without waiting for the reply. */
static void put_send(struct store_op *op, struct block_item *it, unsigned int member)
{
	u32 node = op->m[member].id;
	struct ctm_short what = {};
	bool new = false;
	struct node_link *l;
	int err;

	if (!member) {
		err = put_local(op, it, &new, &what);
		if (err)
			item_fail(it, err, node, &what);
		else
			put_add_holder(op, it, member, new);
		return;
	}
	l = get_link(op, node, CTM_LINK_PUT_MS, &err);
	if (l) {
		err = ctm_store_send_put(l->c, it->u.name, &it->span, op->copies, &op->owner, 1,
					 false);
		if (!err) {
			it->asked[it->asked_n].l = l;
			it->asked[it->asked_n++].member = member;
			return;
		}
		close_broken_link(op, l, err);
	}
	item_fail(it, err, node, NULL);
}

static void put_recv_replies(struct store_op *op, struct block_item *it)
{
	unsigned int i;

	for (i = 0; i < it->asked_n && !op->stop; i++) {
		struct node_link *l = it->asked[i].l;
		unsigned int member = it->asked[i].member;
		struct ctm_said said = {};
		int err = -ECONNRESET;

		if (l->c) {
			err = ctm_store_recv_reply(l->c, false, &said);
			if (err)
				close_broken_link(op, l, err);
			else
				err = said.err;
		}
		/* The copy counts only if the node has not restarted since it was chosen. */
		if (!err && ctm_conn_peer_boot(l->c) == op->m[member].boot)
			put_add_holder(op, it, member, said.new);
		else
			item_fail(it, err ?: -ECONNRESET, op->m[member].id, &said.what);
	}
	it->asked_n = 0;
}

static bool is_holder(const struct block_item *it, const struct ctm_member *m)
{
	unsigned int i;

	for (i = 0; i < it->held_n; i++)
		if (it->held[i].id == m->id && it->held[i].boot == m->boot)
			return true;
	return false;
}

/* Forget the holders that have died or restarted. */
static void put_recount(const struct store_op *op, struct block_item *it)
{
	unsigned int i, k, n = 0;

	for (i = 0; i < it->held_n; i++)
		for (k = 0; k < op->n; k++)
			if (op->m[k].id == it->held[i].id && op->m[k].boot == it->held[i].boot) {
				it->new[n] = it->new[i];
				it->held[n++] = it->held[i];
				break;
			}
	it->held_n = n;
}

static bool put_has_enough(const struct store_op *op, const struct block_item *it)
{
	return it->held_n >= min(op->copies, op->n);
}

/* Try the members in rank order until enough of them hold the block. */
static void put_try_members(struct store_op *op, struct block_item *it)
{
	int k = -1;

	it->err = 0;
	while (!put_has_enough(op, it) && !op->stop && it->err != -EFAULT && it->err != -EBADMSG) {
		k = ctm_place_next(it->u.name, op->m, op->n, k);
		if (k < 0)
			break;
		if (is_holder(it, &op->m[k]))
			continue;
		put_send(op, it, k);
		put_recv_replies(op, it);
	}
}

static void put_retry(struct store_op *op, struct block_item *it)
{
	int err;

	while (!op->stop) {
		err = refresh_members(op);
		if (err) {
			it->err = err;
			return;
		}
		put_recount(op, it);
		if (put_has_enough(op, it)) {
			it->err = 0;
			op->end = 0;
			return;
		}
		put_try_members(op, it);
		if (put_has_enough(op, it))
			continue;	/* check that the holders are still members */
		if (!op->end)
			op->end = (jiffies + SILENT_WAIT) | 1;
		if (!is_transport_error(it->err) || time_after(jiffies, op->end))
			return;
		note_stop(op, ctm_pause(SILENT_MS));
		forget_failed_links(op);
	}
}

/* After a failed put, drop the ownership that it added. */
static void put_undo(struct store_op *op, struct block_item *it)
{
	struct { struct ctm_bw_change c; u8 name[CTM_BLOCK_NAME]; } q = {
		.c.op = cpu_to_le16(op->owner.kind == CTM_BW_USER ? CTM_BW_DROP :
				    CTM_BW_DROP_FAMILY),
		.c.copies = cpu_to_le16(1), .c.count = cpu_to_le32(1), .c.by = op->by,
	};
	struct ctm_bw_changed out;
	unsigned int i;

	memcpy(q.name, it->u.name, sizeof(q.name));
	for (i = 0; i < it->held_n; i++)
		if (it->new[i])
			ctm_ask_change(it->held[i].id, &q.c, &out);
}

static void put_begin(struct store_op *op, struct block_item *it)
{
	unsigned int top[CTM_PLACE_MAX], n, i;

	if (it->err)
		return;
	n = ctm_place(it->u.name, op->m, op->n, top, op->copies);
	for (i = 0; i < n && !op->stop; i++)
		put_send(op, it, top[i]);
}

static void put_hash_block(struct block_item *it)
{
	it->hashed = false;
	if (!it->err && it->u.len > CTM_BLOCK_MAX)
		it->err = -E2BIG;
	if (it->err)
		return;
	it->span = (struct ctm_span){ .user = true, .at = it->u.buf, .len = it->u.len };
	it->err = ctm_span_hash(&it->span, it->u.name);
	it->hashed = !it->err;
}

static void put_end(struct store_op *op, struct block_item *it)
{
	/* If the request itself is faulty, trying other nodes cannot help. */
	if (!it->hashed || it->err == -EFAULT || it->err == -EBADMSG || it->err == -EINVAL ||
	    it->err == -E2BIG)
		goto undo;
	put_retry(op, it);
	it->u.copies = it->held_n;
	if (!it->err && it->held_n < op->copies)
		it->u.flags |= CTM_BLOCK_DEGRADED;
undo:
	if (it->err && !op->stop)
		put_undo(op, it);
}

static void put_window(struct store_op *op)
{
	unsigned int i;

	for (i = 0; i < op->items_n; i++) {
		put_hash_block(&op->items[i]);
		put_begin(op, &op->items[i]);
	}
	for (i = 0; i < op->items_n && !op->stop; i++)
		put_recv_replies(op, &op->items[i]);
	forget_failed_links(op);	/* a broken connection does not mean a dead node */
	for (i = 0; i < op->items_n && !op->stop; i++)
		put_end(op, &op->items[i]);
}

/* ---- GET ---- */

static struct ctm_span user_span(const struct block_item *it, u32 len)
{
	return (struct ctm_span){ .user = true, .at = it->u.buf, .len = len };
}

static void get_done(struct block_item *it, u32 len)
{
	it->u.len = len;
	it->err = 0;
	it->done = true;
}

static void get_local(struct store_op *op, struct block_item *it)
{
	struct ctm_block_here *b = ctm_block_find(it->u.name);
	u8 name[CTM_BLOCK_NAME];
	struct ctm_span to;
	int err;

	if (!b)
		return;
	err = READ_ONCE(b->bad) ? -EUCLEAN : ctm_block_may_read(b, &op->by);
	if (!err && b->data.len > it->u.len) {
		it->u.len = b->data.len;
		err = -EMSGSIZE;
	}
	if (!err) {
		to = user_span(it, b->data.len);
		err = ctm_span_copy(&to, &b->data, name);
		if (!err && memcmp(name, b->name, sizeof(name))) {
			ctm_block_is_bad(b);
			err = -EUCLEAN;
		}
	}
	if (err)
		item_fail(it, err, ctm_node_id(), NULL);
	else
		get_done(it, b->data.len);
	ctm_block_put(b);
}

/* Receive the data that follows a reply. Returns 0 or the connection's error. */
static int get_recv_data(struct ctm_conn *c, struct block_item *it, const struct ctm_said *said)
{
	struct ctm_span to = user_span(it, said->len);
	u8 name[CTM_BLOCK_NAME];
	int err, lost;

	if (said->len > it->u.len) {
		it->u.len = said->len;
		item_fail(it, -EMSGSIZE, ctm_conn_peer(c), NULL);
		return ctm_span_drain(c, said->len);
	}
	err = ctm_span_recv(c, &to, name, &lost);
	if (err)
		return err;
	if (lost)
		item_fail(it, lost, ctm_node_id(), NULL);
	else if (memcmp(name, it->u.name, sizeof(name)))
		item_fail(it, -EUCLEAN, ctm_conn_peer(c), NULL);
	else
		get_done(it, said->len);
	return 0;
}

static void get_send(struct store_op *op, struct block_item *it, unsigned int member)
{
	u32 node = op->m[member].id;
	struct node_link *l;
	int err;

	l = get_link(op, node, CTM_LINK_GET_MS, &err);
	if (l) {
		err = ctm_store_send_get(l->c, it->u.name, &op->by);
		if (!err) {
			it->asked[0].l = l;
			it->asked[0].member = member;
			it->asked_n = 1;
			return;
		}
		close_broken_link(op, l, err);
	}
	item_fail(it, err, node, NULL);
}

static void get_recv_reply(struct store_op *op, struct block_item *it)
{
	struct node_link *l = it->asked[0].l;
	struct ctm_said said;
	int err = -ECONNRESET;
	u32 node;

	if (!it->asked_n)
		return;
	it->asked_n = 0;
	node = l->node;
	if (l->c) {
		err = ctm_store_recv_reply(l->c, true, &said);
		if (!err && !said.err)
			err = get_recv_data(l->c, it, &said);
		else if (!err)
			item_fail(it, said.err, node, NULL);
		if (err)
			close_broken_link(op, l, err);
	}
	if (err)
		item_fail(it, err, node, NULL);
}

static bool get_is_finished(const struct store_op *op, const struct block_item *it)
{
	return it->done || op->stop || it->err == -EFAULT || it->err == -EMSGSIZE ||
	       it->err == -EINVAL;
}

static void get_try_members(struct store_op *op, struct block_item *it)
{
	int k = -1;

	while (!get_is_finished(op, it)) {
		k = ctm_place_next(it->u.name, op->m, op->n, k);
		if (k < 0)
			break;
		if (!k)
			continue;
		get_send(op, it, k);
		get_recv_reply(op, it);
	}
}

/* Search twice: during rebalancing, a block can move to a node that was already asked. */
static void get_retry(struct store_op *op, struct block_item *it)
{
	int err;

	get_try_members(op, it);
	if (get_is_finished(op, it) || (it->err != -ENOENT && it->err))
		return;
	err = refresh_members(op);
	if (err) {
		it->err = err;
		return;
	}
	get_local(op, it);
	get_try_members(op, it);
	if (!it->done && !it->err)
		it->err = -ENOENT;
}

static void get_begin(struct store_op *op, struct block_item *it)
{
	unsigned int top[2], n;

	if (it->err)
		return;
	get_local(op, it);
	if (get_is_finished(op, it))
		return;
	/* The block is not here, so ask the highest-ranked other node. */
	n = ctm_place(it->u.name, op->m, op->n, top, 2);
	if (n && top[0])
		get_send(op, it, top[0]);
	else if (n > 1)
		get_send(op, it, top[1]);
}

static void get_window(struct store_op *op)
{
	unsigned int i;

	for (i = 0; i < op->items_n && !op->stop; i++)
		get_begin(op, &op->items[i]);
	for (i = 0; i < op->items_n && !op->stop; i++)
		get_recv_reply(op, &op->items[i]);
	forget_failed_links(op);	/* a broken connection does not mean a dead node */
	for (i = 0; i < op->items_n && !op->stop; i++)
		if (!get_is_finished(op, &op->items[i]))
			get_retry(op, &op->items[i]);
}

/* ---- windows of PUT and GET ---- */

/* Returns 0, or an error that ends the whole ioctl. */
static int run_window(struct store_op *op, struct ctm_blocks *arg, unsigned int at,
		      void (*fn)(struct store_op *op))
{
	unsigned int i;
	int err = 0;

	for (i = 0; !err && i < op->items_n; i++)
		err = item_load(&op->items[i], arg, at + i);
	if (!err)
		err = refresh_members(op);
	if (err)
		return err;
	if (op->links_n > LINKS - WINDOW_LINKS)
		release_links(op);
	atomic_add(op->items_n, &ctm_blocks_moving);
	fn(op);
	atomic_sub(op->items_n, &ctm_blocks_moving);
	if (!op->stop)
		forget_failed_links(op);
	return op->stop;
}

/*
 * Copy the results out only at the end. An ioctl that a freeze interrupts is restarted, and must
 * find its input unchanged.
 */
static int run_windows(struct store_op *op, struct ctm_blocks *arg, unsigned int window,
		       void (*fn)(struct store_op *op))
{
	struct ctm_block *said = kvmalloc_array(arg->count, sizeof(*said), GFP_KERNEL_ACCOUNT);
	unsigned int at, i;
	int err = 0, first = 0;

	if (!said)
		return -ENOMEM;
	for (at = 0; at < arg->count; at += op->items_n) {
		op->items_n = min(window, arg->count - at);
		err = run_window(op, arg, at, fn);
		if (err)
			break;
		for (i = 0; i < op->items_n; i++) {
			item_end(&op->items[i], arg, op, &first);
			said[at + i] = op->items[i].u;
		}
	}
	if (!op->stop && items_store(arg, 0, said, at))
		err = -EFAULT;
	kvfree(said);
	return err ?: first;
}

/* The blocks hold checkpoints, which may have memory that the process's user must not read. */
static int act_for_protected(struct store_op *op, const struct ctm_blocks *arg)
{
	struct ctm_process *p;
	int err = -ESRCH;

	if (!capable(CAP_SYS_ADMIN))
		return -EPERM;
	p = ctm_process_find(arg->family);
	if (p && ctm_process_is_protected(p)) {
		op->by.uid = cpu_to_le32(READ_ONCE(p->protection.uid));
		op->by.family = cpu_to_le64(arg->family);
		op->owner.sealed = true;
		err = 0;
	}
	ctm_process_put(p);
	return err;
}

static int put_blocks(struct ctm_blocks *arg)
{
	struct store_op *op;
	int err;

	op = op_new(min(arg->count, PUT_WINDOW));
	if (!op)
		return -ENOMEM;
	err = arg->family ? act_for_protected(op, arg) : 0;
	if (err)
		goto out;
	op->copies = arg->copies ?: CTM_BLOCK_COPIES;
	op->owner.uid = le32_to_cpu(op->by.uid);
	if (arg->flags & CTM_BLOCKS_PIN) {
		op->owner.kind = CTM_BW_USER;
	} else if (op->by.family) {
		op->owner.kind = CTM_BW_FAMILY;
		op->owner.family = le64_to_cpu(op->by.family);
	} else {
		strscpy(arg->reason,
			"the caller is not a Continuum process, so it must pin its blocks",
			CTM_REASON_MAX);
		err = -ESRCH;
		goto out;
	}
	err = run_windows(op, arg, PUT_WINDOW, put_window);
out:
	op_free(op);
	return err;
}

static int get_blocks(struct ctm_blocks *arg)
{
	struct store_op *op;
	int err;

	op = op_new(min(arg->count, GET_WINDOW));
	if (!op)
		return -ENOMEM;
	err = run_windows(op, arg, GET_WINDOW, get_window);
	op_free(op);
	return err;
}

/* ---- PIN, DROP ---- */

/* Record the result of one node. Other nodes may report a different one for the same block. */
static void record_change(struct block_item *it, int err, u32 node, const struct ctm_bw_changed *c)
{
	struct ctm_short what = {};

	if (c)
		what = (struct ctm_short){ .quota = le32_to_cpu(c->quota),
					   .limit = le64_to_cpu(c->limit) };
	if (err)
		item_fail(it, err, node, &what);
	else
		it->done = true;
}

/* Once a node has succeeded, ignore -ENOENT from others. PIN also ignores unreachable nodes. */
static void change_end(struct block_item *it, bool drop)
{
	if (it->done && (it->err == -ENOENT || (!drop && is_transport_error(it->err))))
		it->err = 0;
}

static int change_on_all_nodes(struct store_op *op, struct ctm_blocks *arg,
			       enum ctm_bw_change_op type)
{
	struct ctm_bw_changed *out;
	struct ctm_bw_change *c;
	unsigned int i, k;
	int err = -ENOMEM;

	c = kvzalloc(struct_size(c, name, arg->count), GFP_KERNEL);
	out = kvcalloc(arg->count, sizeof(*out), GFP_KERNEL);
	if (!c || !out)
		goto out;
	c->op = cpu_to_le16(type);
	c->copies = cpu_to_le16(op->copies);
	c->count = cpu_to_le32(arg->count);
	c->by = op->by;
	for (i = 0; i < arg->count; i++)
		memcpy(c->name[i], op->items[i].u.name, CTM_BLOCK_NAME);
	for (k = 0; k < op->n; k++) {
		err = note_stop(op, ctm_ask_change(op->m[k].id, c, out));
		if (op->stop)
			break;
		for (i = 0; i < arg->count; i++)
			record_change(&op->items[i], err ?: -(int)le32_to_cpu(out[i].status),
				      op->m[k].id,
				      err ? NULL : &out[i]);
	}
	err = op->stop;
out:
	kvfree(out);
	kvfree(c);
	return err;
}

static int change_blocks(struct ctm_blocks *arg, enum ctm_bw_change_op type)
{
	int err, first = 0;
	unsigned int i;
	struct store_op *op;

	op = op_new(arg->count);
	if (!op)
		return -ENOMEM;
	op->copies = type == CTM_BW_PIN ? arg->copies ?: CTM_BLOCK_COPIES : 1;
	op->items_n = arg->count;
	for (i = 0, err = 0; i < arg->count && !err; i++) {
		err = item_load(&op->items[i], arg, i);
		if (!err)
			err = op->items[i].err;
	}
	if (!err)
		err = refresh_members(op);
	if (!err)
		err = change_on_all_nodes(op, arg, type);
	for (i = 0; i < arg->count && !err; i++) {
		change_end(&op->items[i], type != CTM_BW_PIN);
		item_end(&op->items[i], arg, op, &first);
		err = items_store(arg, i, &op->items[i].u, 1);
	}
	op_free(op);
	return err ?: first;
}

static int drop_blocks(struct ctm_blocks *arg)
{
	if (arg->flags & CTM_BLOCKS_ALL) {
		if (arg->flags & CTM_BLOCKS_FAMILY)
			return -EINVAL;
		if (capable(CAP_SYS_ADMIN))
			return change_blocks(arg, CTM_BW_DROP_ALL);
		strscpy(arg->reason, "only root may drop blocks of others", CTM_REASON_MAX);
		return -EPERM;
	}
	return change_blocks(arg,
			     arg->flags & CTM_BLOCKS_FAMILY ? CTM_BW_DROP_FAMILY : CTM_BW_DROP);
}

/* ---- entry points ---- */

static bool flags_ok(unsigned int nr, __u32 flags)
{
	switch (nr) {
	case CTM_IOC_PUT:
		return !(flags & ~CTM_BLOCKS_PIN);
	case CTM_IOC_DROP:
		return !(flags & ~(CTM_BLOCKS_FAMILY | CTM_BLOCKS_ALL));
	}
	return !flags;
}

int ctm_store_call(unsigned int nr, struct ctm_blocks *arg)
{
	bool copies_ok = nr == CTM_IOC_PUT || nr == CTM_IOC_PIN ?
		arg->copies <= CTM_BLOCK_COPIES_MAX : !arg->copies;

	arg->done = 0;
	arg->reason[0] = 0;
	if (!arg->count || arg->count > CTM_BLOCKS_MAX || arg->pad || !copies_ok ||
	    !flags_ok(nr, arg->flags) || (arg->family && (nr != CTM_IOC_PUT || arg->flags)))
		return -EINVAL;
	if (!ctm_node_is_up())
		return -ENETDOWN;
	ctm_index_sync();
	switch (nr) {
	case CTM_IOC_PUT:
		return put_blocks(arg);
	case CTM_IOC_GET:
		return get_blocks(arg);
	case CTM_IOC_PIN:
		return change_blocks(arg, CTM_BW_PIN);
	case CTM_IOC_DROP:
		return drop_blocks(arg);
	}
	return -ENOTTY;
}

static int report_holder(struct ctm_locate *arg, u32 node)
{
	struct ctm_holder __user *list = u64_to_user_ptr(arg->holders);
	struct ctm_holder h = { .node = node };

	if (arg->count++ >= arg->room)
		return 0;
	ctm_peer_name(node, h.name);
	return copy_to_user(&list[arg->count - 1], &h, sizeof(h)) ? -EFAULT : 0;
}

int ctm_store_locate(struct ctm_locate *arg)
{
	struct { struct ctm_bw_change c; u8 name[CTM_BLOCK_NAME]; } q = {
		.c.op = cpu_to_le16(CTM_BW_LOCATE), .c.copies = cpu_to_le16(1),
		.c.count = cpu_to_le32(1),
	};
	struct ctm_bw_changed out;
	struct store_op *op;
	int err, k;

	arg->count = 0;
	arg->reason[0] = 0;
	if (arg->room > HOLDERS_MAX)
		return -EINVAL;
	op = op_new(1);
	if (!op)
		return -ENOMEM;
	q.c.by = op->by;
	memcpy(q.name, arg->name, sizeof(q.name));
	memcpy(op->items[0].u.name, arg->name, sizeof(q.name));
	err = refresh_members(op);
	for (k = -1; !err && (k = ctm_place_next(arg->name, op->m, op->n, k)) >= 0;) {
		err = note_stop(op, ctm_ask_change(op->m[k].id, &q.c, &out));
		if (op->stop)
			break;
		err = err ?: -(int)le32_to_cpu(out.status);
		if (err) {
			item_fail(&op->items[0], err, op->m[k].id, NULL);
			err = 0;
			continue;
		}
		arg->len = le32_to_cpu(out.len);
		arg->copies = le32_to_cpu(out.copies);
		err = report_holder(arg, op->m[k].id);
	}
	if (!err && !arg->count) {
		format_error(arg->reason, &op->items[0], op);
		err = user_errno(op->items[0].err);
	}
	op_free(op);
	return err;
}

/* ---- init ---- */

int ctm_store_init(void)
{
	int err;

	err = ctm_data_init();
	if (err)
		return err;
	err = ctm_index_init();
	if (err)
		goto err_data;
	ctm_store_server_init();
	err = ctm_keep_init();
	if (err)
		goto err_link;
	return 0;

err_link:
	ctm_store_server_exit();
	ctm_index_exit();
err_data:
	ctm_data_exit();
	return err;
}

void ctm_store_exit(void)
{
	ctm_keep_exit();
	ctm_store_server_exit();
	ctm_index_exit();
	ctm_data_exit();
}
