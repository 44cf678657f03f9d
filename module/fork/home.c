// SPDX-License-Identifier: GPL-2.0
/*
 * Distributed fork: the home node's side. It decides which children exist, hands exit records to
 * parents, and destroys the rest of a family when its first process ends.
 *
 * A child has a registry entry from the time it is reserved. The entry has ->forking set until the
 * child's host sends START. START and CLOSE both take the entry's lock, and the first to arrive
 * decides. A fork needs no other state, and every RPC can be repeated.
 *
 * A child's exit record stays while its living parent has not waited for it, like a zombie. When a
 * family has more than family_records records, or a user more than USER_RECORDS_MAX, the oldest of
 * the others are dropped. If the awaited ones alone reach a limit, forks fail.
 */
#include <linux/mm.h>
#include <linux/moduleparam.h>
#include <linux/slab.h>
#include <linux/sort.h>

#include "fork/internal.h"
#include "lifecycle/budget.h"
#include "lifecycle/exit.h"
#include "lifecycle/protect.h"
#include "lifecycle/record.h"
#include "net/peers.h"
#include "process/gpid.h"
#include "process/pids.h"
#include "process/route.h"
#include "remote/file.h"
#include "signal/deliver.h"

#define CALL_MS		5000
#define WAIT_SLICE_MS	20000	/* on the home node; only SIGKILL interrupts a remote wait */
#define REMOTE_SLICE_MS	1000
#define USER_RECORDS_MAX (CTM_PROCESSES_MAX * 3 / 8)
#define USER_LIVE_MAX	(CTM_PROCESSES_MAX / 4)	/* in all families, unless the budget is larger */
#define CLEAN_STEP	(HZ)
#define CLEAN_MS	2000	/* timeout for destroying one member of an ended family */

static unsigned int family_records = 16384;	/* tests lower the limit */
module_param(family_records, uint, 0644);
MODULE_PARM_DESC(family_records, "Exit records that a home keeps for one family (default: 16384)");

/* ---- GPIDs that were reserved in vain ---- */

/* A GPID is never used twice, and a failed fork costs its user almost nothing. */
#define WASTE_NS	(NSEC_PER_SEC / 20)	/* a user may waste one in this time */
#define WASTE_BURST	(8ull * CTM_FORK_MAX)

static DEFINE_SPINLOCK(waste_lock);
static struct waste {
	u32 uid;
	u64 paid_at;
} wastes[64];

/* Charge @n GPIDs to a user. Return true if the user has wasted too many. */
static bool charge_waste(u32 uid, unsigned int n)
{
	struct waste *w, *least = wastes, *end = wastes + ARRAY_SIZE(wastes);
	u64 now = ktime_get_ns(), paid_at;

	spin_lock(&waste_lock);
	for (w = wastes; w < end && w->uid != uid; w++)
		if (w->paid_at < least->paid_at)
			least = w;
	paid_at = (w < end ? max(w->paid_at, now) : now) + n * WASTE_NS;
	if (n)
		*(w < end ? w : least) = (struct waste){ uid, paid_at };
	spin_unlock(&waste_lock);
	return paid_at - now > WASTE_BURST * WASTE_NS;
}

/* ---- registry entries ---- */

static bool is_live_member(struct ctm_process *p, void *arg)
{
	return p->family == *(u64 *)arg && ctm_process_is_home(p) && !p->ended;
}

static bool is_exit_record(struct ctm_process *p, void *arg)
{
	return p->family == *(u64 *)arg && p->parent && p->ended;
}

static bool is_user_record(struct ctm_process *p, void *arg)
{
	return p->uid == *(u32 *)arg && p->parent && p->ended;
}

struct family_tally {
	u64 family;
	u32 uid;
	unsigned int live, records, awaited;
	unsigned int user_live, user_records, user_awaited;
};

static bool count_member(struct ctm_process *p, void *arg)
{
	struct family_tally *t = arg;
	bool awaited = ctm_exit_is_awaited(p);

	t->live += is_live_member(p, &t->family);
	t->records += is_exit_record(p, &t->family);
	t->awaited += awaited && p->family == t->family;
	t->user_live += p->uid == t->uid && !p->ended;
	t->user_records += is_user_record(p, &t->uid);
	t->user_awaited += awaited && p->uid == t->uid;
	return true;
}

static int cmp_drop_order(const void *a, const void *b)
{
	const struct ctm_process *x = *(struct ctm_process **)a, *y = *(struct ctm_process **)b;

	return ctm_process_goes_first(y, x) - ctm_process_goes_first(x, y);
}

/* Drop a quarter of the matching exit records at once, so that this runs rarely. */
static void trim_records(bool (*match)(struct ctm_process *p, void *arg), void *arg,
			 unsigned int limit)
{
	struct ctm_process **v;
	unsigned int i, left, n = ctm_process_collect(match, arg, &v);

	sort(v, n, sizeof(*v), cmp_drop_order, NULL);
	for (i = 0, left = n; i < n && left > limit - limit / 4; i++) {
		if (ctm_exit_is_awaited(v[i]))
			continue;
		ctm_process_forget(v[i]);
		left--;
	}
	ctm_process_collect_put(v, n);
}

/* Cancel a reserved child unless it has started. Returns true if it has. */
static bool close_entry(struct ctm_process *p)
{
	bool exists;

	spin_lock(&p->lock);
	exists = !p->forking;
	if (!exists)
		p->fork_over = true;
	spin_unlock(&p->lock);
	if (!exists) {
		charge_waste(READ_ONCE(p->uid), 1);
		ctm_rfiles_ended(p);
		ctm_process_forget(p);
	}
	return exists;
}

/* With --linger, the others end only if the first process is killed. */
static bool ends_family(struct ctm_process *root)
{
	bool ends;

	spin_lock(&root->lock);
	ends = root->ended && (!(root->flags & CTM_ADOPT_LINGER) ||
			       (root->exit.end != CTM_END_EXIT &&
				root->exit.end != CTM_END_HOST_LOST));
	spin_unlock(&root->lock);
	return ends;
}

/* Has the family's first process ended? This is known only for the hour its record is kept. */
static bool family_has_ended(struct ctm_process *p)
{
	struct ctm_process *root = ctm_process_find(p->family);
	bool over = root && ends_family(root);

	ctm_process_put(root);
	return over;
}

/* ---- RESERVE ---- */

static int may_fork(struct ctm_process *p, const struct ctm_fork_reserve_call *c, u32 from)
{
	int err = 0;

	spin_lock(&p->lock);
	if (p->ended || !ctm_process_is_home(p) || p->forking)
		err = -ESRCH;
	else if (c->epoch != p->epoch || p->host != from)
		err = -ESTALE;
	spin_unlock(&p->lock);
	return err;
}

static bool is_forked_by(struct ctm_process *p, void *arg)
{
	return p->forking && p->parent == *(u64 *)arg;
}

static int reserve_children(struct ctm_process *parent, const struct ctm_fork_reserve_call *c,
			    u32 from, struct ctm_fork_reserved *out)
{
	struct family_tally t = { .family = parent->family, .uid = READ_ONCE(parent->uid) };
	unsigned int records_max = READ_ONCE(family_records);
	struct ctm_pids_hold hold = {};
	struct ctm_process *p;
	u32 i, seq = 0;
	int err;

	ctm_process_each(count_member, &t);
	if (t.awaited >= records_max || t.user_awaited >= USER_RECORDS_MAX)
		return -ENOBUFS;
	if (t.records > records_max)
		trim_records(is_exit_record, &t.family, records_max);
	if (t.user_records > USER_RECORDS_MAX)
		trim_records(is_user_record, &t.uid, USER_RECORDS_MAX);
	if (t.live + c->count > ctm_fork_budget())
		return -EAGAIN;
	if (t.user_live + c->count > max(USER_LIVE_MAX, ctm_fork_budget()))
		return -EUSERS;
	if (charge_waste(t.uid, 0))
		return -EDQUOT;
	err = ctm_pids_hold(&hold, c->count, 0);
	if (err)
		return err;
	err = ctm_sequence_many(c->count, &seq);
	out->first = CTM_GPID(ctm_node_id(), seq);
	out->pids = hold.range;
	for (i = 0; i < c->count && !err; i++) {
		p = ctm_process_new_child(out->first + i, parent, from, c->boot);
		err = PTR_ERR_OR_ZERO(p);
		if (err)
			continue;
		p->pids = hold.range;
		p->pids.first += i * hold.range.count;
		ctm_process_put(p);
	}
	ctm_pids_release(&hold);
	if (err && i)
		charge_waste(t.uid, c->count);
	while (err && i--) {
		p = ctm_process_find(out->first + i);
		/* A restore may have taken the GPID. */
		if (p && is_forked_by(p, &parent->gpid))
			ctm_process_forget(p);
		ctm_process_put(p);
	}
	return err;
}

/*
 * A process runs one fork at a time. Children that it reserved earlier and that never started
 * belong to a RESERVE whose reply was lost.
 */
static void close_leftovers(u64 parent)
{
	struct ctm_process **v;
	unsigned int i, n = ctm_process_collect(is_forked_by, &parent, &v);

	for (i = 0; i < n; i++)
		close_entry(v[i]);
	ctm_process_collect_put(v, n);
}

/* Serializes reservations, so that two forks cannot claim the same room in a family's budget. */
static DEFINE_MUTEX(reserve_lock);

static int serve_reserve(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct ctm_fork_reserve_call *c = req;
	struct ctm_fork_reserved out = {};
	struct ctm_process *parent;
	bool was_protected = false;
	int err;

	*resp_len = 0;
	if (!c->count || c->count > CTM_FORK_MAX)
		return -EBADMSG;
	parent = ctm_process_find(c->parent);
	if (!parent)
		return -ESRCH;
	err = may_fork(parent, c, from) ?: ctm_protect_forks(parent, &was_protected);
	if (!err) {
		ctm_process_refresh(parent);		/* its user is charged for the children */
		mutex_lock(&reserve_lock);
		WRITE_ONCE(parent->forked, true);	/* before reading ->ended; see on_end() */
		close_leftovers(parent->gpid);
		/* A family that is being destroyed must not outgrow the destruction. */
		err = READ_ONCE(parent->ended) || READ_ONCE(parent->doomed) ||
		      family_has_ended(parent) ? -ESRCH : reserve_children(parent, c, from, &out);
		mutex_unlock(&reserve_lock);
	}
	if (err && was_protected)
		ctm_protect_unfork(parent);
	ctm_process_put(parent);
	if (err)
		return err;
	memcpy(resp, &out, sizeof(out));
	*resp_len = sizeof(out);
	return 0;
}

int ctm_fork_reserve(struct ctm_process *p, u32 n, struct ctm_fork_reserved *first)
{
	struct ctm_fork_reserve_call c = { .parent = p->gpid, .boot = ctm_node_boot(), .count = n };
	size_t len = sizeof(*first);
	int err;

	spin_lock(&p->lock);
	c.epoch = p->epoch;
	spin_unlock(&p->lock);
	err = ctm_rpc(ctm_home_of(p->gpid), CTM_RPC_FORK_RESERVE, &c, sizeof(c), first, &len,
		      CALL_MS);
	if (err || len != sizeof(*first))
		return err ?: -EPROTO;
	spin_lock(&p->lock);
	p->last_child = max(p->last_child, first->first + n - 1);
	spin_unlock(&p->lock);
	return 0;
}

/* ---- START ---- */

static int start_child(struct ctm_process *p, u32 host, u64 boot)
{
	int err = 0;

	spin_lock(&p->lock);
	if (p->forking && !p->fork_over) {
		p->forking = false;
		p->host = host;
		p->host_boot = boot;
		p->epoch = 1;
		p->hops = 0;
		p->state = CTM_STATE_RUNNING;
		ctm_record_changed(p);
	} else if (p->fork_over || p->epoch != 1 || p->host != host || p->host_boot != boot) {
		err = -ECANCELED;
	}
	spin_unlock(&p->lock);
	return err;
}

static int serve_start(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct ctm_fork_start_call *c = req;
	struct ctm_process *p;
	int err;

	*resp_len = 0;
	p = ctm_process_find(c->gpid);
	if (!p || !ctm_process_is_home(p) || !p->parent) {
		ctm_process_put(p);
		return -ECANCELED;
	}
	/* The child also inherits the files that were exported after RESERVE. */
	if (ctm_rfiles_inherit(p))
		close_entry(p);
	err = start_child(p, from, from == ctm_node_id() ? 0 : c->boot);
	ctm_process_put(p);
	return err;
}

int ctm_fork_start(u64 gpid)
{
	struct ctm_fork_start_call c = { .gpid = gpid, .boot = ctm_node_boot() };
	size_t none = 0;

	return ctm_rpc(ctm_home_of(gpid), CTM_RPC_FORK_START, &c, sizeof(c), NULL, &none,
		       CALL_MS);
}

u64 ctm_fork_home_boot(u64 gpid)
{
	struct ctm_peer_info home;

	return ctm_peer_by_id(ctm_home_of(gpid), &home) ? 0 : home.boot;
}

/* ---- CLOSE ---- */

static int serve_close(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct ctm_fork_close_call *c = req;
	struct ctm_process *p;
	u8 *made = resp;
	u32 i;

	*resp_len = 0;
	if (!c->count || c->count > CTM_FORK_MAX)
		return -EBADMSG;
	memset(made, 0, DIV_ROUND_UP(c->count, 8));
	for (i = 0; i < c->count; i++) {
		p = ctm_process_find(c->first + i);
		if (p && p->parent == c->parent && p->fork_node == from && close_entry(p))
			made[i / 8] |= 1u << i % 8;
		ctm_process_put(p);
	}
	/* A parent on another node outlives a crash of this one, and will wait for them. */
	if (from != ctm_node_id())
		ctm_record_sync(NULL);
	*resp_len = DIV_ROUND_UP(c->count, 8);
	return 0;
}

int ctm_fork_close(u64 parent, u64 first, u32 n, unsigned long *made)
{
	struct ctm_fork_close_call c = { .parent = parent, .first = first, .count = n };
	size_t len = DIV_ROUND_UP(n, 8);
	int err = ctm_rpc(ctm_home_of(parent), CTM_RPC_FORK_CLOSE, &c, sizeof(c), made, &len,
			  CALL_MS);

	return err ?: len == DIV_ROUND_UP(n, 8) ? 0 : -EPROTO;
}

/* ---- loss of the parent's node ---- */

struct lost_node { u32 node; u64 boot; };

/* Match children reserved by the node under another boot ID. Boot ID 0 matches all of them. */
static bool is_from_lost_node(struct ctm_process *p, void *arg)
{
	struct lost_node *l = arg;

	return p->forking && p->fork_node == l->node && p->fork_boot != l->boot;
}

/* Cancel the lost node's unstarted children. If it was only cut off, CLOSE tells it so. */
static void on_peer_change(u32 id, enum ctm_peer_state state, u64 boot)
{
	struct lost_node l = { .node = id, .boot = state == CTM_PEER_ALIVE ? boot : 0 };
	struct ctm_process **v;
	unsigned int i, n;

	if (state == CTM_PEER_SUSPECT)
		return;
	n = ctm_process_collect(is_from_lost_node, &l, &v);
	for (i = 0; i < n; i++)
		close_entry(v[i]);
	ctm_process_collect_put(v, n);
}

/* ---- a family whose first process has ended ---- */

static void clean_families(struct work_struct *work);
static DECLARE_DELAYED_WORK(clean_work, clean_families);
static struct workqueue_struct *clean_wq;

static bool is_live_child(struct ctm_process *p, void *arg)
{
	return p->parent && !p->ended && ctm_process_is_home(p);
}

static void clean_families(struct work_struct *work)
{
	struct ctm_process **v;
	unsigned int i, n = ctm_process_collect(is_live_child, NULL, &v), left = 0;

	for (i = 0; i < n; i++) {
		struct ctm_process *p = v[i];
		struct ctm_peer_info host;

		/*
		 * Latch the decision: a host can be unreachable for longer than the root's record
		 * lasts.
		 */
		if (!READ_ONCE(p->doomed) && !family_has_ended(p))
			continue;
		WRITE_ONCE(p->doomed, true);
		if (close_entry(p) && !READ_ONCE(p->ended)) {
			/*
			 * Skip hosts that are gone, so that their timeouts do not delay the rest.
			 */
			if (!ctm_peer_by_id(READ_ONCE(p->host), &host) &&
			    (host.state == CTM_PEER_ALIVE || host.state == CTM_PEER_SUSPECT))
				ctm_signals_destroy(p, CLEAN_MS);
			left++;		/* retry until the host reports the exit */
		}
	}
	ctm_process_collect_put(v, n);
	if (left && ctm_node_is_up())
		queue_delayed_work(clean_wq, &clean_work, CLEAN_STEP);
}

/* Called on the home node when a process has ended. */
static void on_end(struct ctm_process *p)
{
	struct ctm_process *parent = p->parent ? ctm_process_find(p->parent) : NULL;

	if (parent) {
		spin_lock(&parent->lock);
		WRITE_ONCE(parent->child_ends, parent->child_ends + 1);
		spin_unlock(&parent->lock);
		wake_up_all(&parent->wait);
		ctm_process_put(parent);
	}
	/* A process killed on a remote host during a fork may have left reservations behind. */
	if (READ_ONCE(p->forked)) {
		mutex_lock(&reserve_lock);
		close_leftovers(p->gpid);
		mutex_unlock(&reserve_lock);
	}
	if (!p->parent && ends_family(p))
		mod_delayed_work(clean_wq, &clean_work, 0);
}

/* ---- waiting for a child ---- */

struct child_search {
	const struct ctm_fork_child_call *c;
	struct ctm_process *ended;	/* the child that ended first, with a reference held */
	bool any;			/* a matching child exists */
};

static bool match_child(struct ctm_process *p, void *arg)
{
	struct child_search *o = arg;

	if (p->parent != o->c->parent || (o->c->child && p->gpid != o->c->child) || p->forking ||
	    p->taken)
		return true;
	o->any = true;
	if (!p->ended || (o->ended && !time_before(p->ended_at, o->ended->ended_at)))
		return true;
	ctm_process_put(o->ended);	/* never the last reference: the registry has one */
	ctm_process_get(p);
	o->ended = p;
	return true;
}

/*
 * Get the exit record of a child that was not yet waited for. Returns 0, -EAGAIN if the matching
 * children are all running, or -ECHILD if there are none.
 */
static int find_ended_child(const struct ctm_fork_child_call *c, struct ctm_wait *out)
{
	struct child_search o = { .c = c };

	ctm_process_each(match_child, &o);
	if (!o.ended)
		return o.any ? -EAGAIN : -ECHILD;
	spin_lock(&o.ended->lock);
	*out = o.ended->exit;
	spin_unlock(&o.ended->lock);
	out->gpid = o.ended->gpid;
	ctm_process_put(o.ended);
	return 0;
}

static int serve_wait(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct ctm_fork_child_call *c = req;
	struct ctm_process *parent;
	unsigned int seen;
	int err;

	*resp_len = 0;
	parent = ctm_process_find(c->parent);
	if (!parent)
		return -ECHILD;
	seen = READ_ONCE(parent->child_ends);
	err = find_ended_child(c, resp);
	if (err == -EAGAIN && c->slice_ms &&
	    wait_event_interruptible_timeout(parent->wait, READ_ONCE(parent->child_ends) != seen,
					     msecs_to_jiffies(min_t(u32, c->slice_ms,
								    WAIT_SLICE_MS))) > 0)
		err = find_ended_child(c, resp);
	if (!err)
		*resp_len = sizeof(struct ctm_wait);
	ctm_process_put(parent);
	return err;
}

/* Serializes TAKE, so that a delayed request cannot race with a newer one for ->offered. */
static DEFINE_MUTEX(take_lock);

static void mark_taken(u64 child)
{
	struct ctm_process *p = ctm_process_find(child);

	if (p)
		ctm_exit_mark_taken(p);
	ctm_process_put(p);
}

static int offer_exit_record(struct ctm_process *parent, const struct ctm_fork_take_call *t,
			     struct ctm_wait *out)
{
	struct ctm_fork_child_call c = { .parent = t->parent, .child = t->child };
	int err;

	if (t->nr < parent->take_nr)
		return -ESTALE;
	if (t->nr == parent->take_nr && parent->offered)
		c.child = parent->offered;
	else if (parent->offered && t->took == parent->take_nr)
		mark_taken(parent->offered);
	parent->take_nr = t->nr;
	err = find_ended_child(&c, out);
	parent->offered = err ? 0 : out->gpid;
	return err;
}

static int serve_take(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct ctm_fork_take_call *t = req;
	struct ctm_process *parent;
	int err;

	*resp_len = 0;
	parent = ctm_process_find(t->parent);
	if (!parent)
		return -ECHILD;
	mutex_lock(&take_lock);
	err = offer_exit_record(parent, t, resp);
	mutex_unlock(&take_lock);
	ctm_record_changed(parent);
	if (!err && from != ctm_node_id())	/* or a crash could offer the child twice */
		ctm_record_sync(parent);
	ctm_process_put(parent);
	if (!err)
		*resp_len = sizeof(struct ctm_wait);
	return err;
}

static int take_exit_record(struct ctm_process *p, u64 child, struct ctm_wait *out)
{
	struct ctm_fork_take_call t = { .parent = p->gpid, .child = child };
	size_t len = sizeof(*out);
	int err;

	if (mutex_lock_interruptible(&p->wait_lock))
		return -ERESTARTSYS;
	spin_lock(&p->lock);
	t.nr = (u64)p->epoch << 32 | ++p->takes;
	spin_unlock(&p->lock);
	t.took = p->took;
	err = ctm_rpc(ctm_home_of(p->gpid), CTM_RPC_FORK_TAKE, &t, sizeof(t), out, &len, CALL_MS);
	if (!err && len != sizeof(*out))
		err = -EPROTO;
	if (!err)
		p->took = t.nr;
	mutex_unlock(&p->wait_lock);
	return err;
}

/* Wait one time slice for a child to end. Returns 0, -EAGAIN on timeout, or another -errno. */
static int wait_for_child_exit(u64 parent, u64 child)
{
	struct ctm_fork_child_call c = {
		.parent = parent, .child = child,
		.slice_ms = ctm_home_of(parent) == ctm_node_id() ?
			    WAIT_SLICE_MS : REMOTE_SLICE_MS,
	};
	struct ctm_wait w;
	size_t len = sizeof(w);

	return ctm_rpc(ctm_home_of(parent), CTM_RPC_FORK_WAIT, &c, sizeof(c), &w, &len,
		       c.slice_ms + CALL_MS);
}

int ctm_wait_child(struct ctm_wait *arg)
{
	struct ctm_process *p = ctm_process_of_task(current);
	bool again, hang = !(arg->flags & CTM_WAIT_NOHANG);
	struct ctm_wait out;
	int err;

	if (!p)
		return -ECHILD;
	do {
		err = take_exit_record(p, arg->gpid, &out);
		if (err == -EAGAIN && hang)
			err = wait_for_child_exit(p->gpid, arg->gpid) ?: -EAGAIN;
		again = ctm_await_home(p, &err);
		if (err == -EINTR || (err && signal_pending(current)))
			err = -ERESTARTSYS;
	} while (err != -ERESTARTSYS && (again || (err == -EAGAIN && hang)));
	ctm_process_put(p);
	if (err)
		return err;
	out.size = arg->size;
	out.flags = arg->flags;
	*arg = out;
	return 0;
}

int ctm_result(struct ctm_result *arg)
{
	struct ctm_process *p;

	if (arg->len > sizeof(arg->data) || arg->pad)
		return -EINVAL;
	p = ctm_process_of_task(current);
	if (!p)
		return -ESRCH;
	spin_lock(&p->lock);
	p->result_len = arg->len;
	memcpy(p->result, arg->data, arg->len);
	spin_unlock(&p->lock);
	ctm_process_put(p);
	return 0;
}

/* ---- init and exit ---- */

const struct ctm_rpc_handler ctm_fork_rpcs[] = {
	{ CTM_RPC_FORK_RESERVE,		sizeof(struct ctm_fork_reserve_call),	serve_reserve },
	{ CTM_RPC_FORK_START,		sizeof(struct ctm_fork_start_call),	serve_start },
	{ CTM_RPC_FORK_CLOSE,		sizeof(struct ctm_fork_close_call),	serve_close },
	{ CTM_RPC_FORK_WAIT,		sizeof(struct ctm_fork_child_call),	serve_wait },
	{ CTM_RPC_FORK_TAKE,		sizeof(struct ctm_fork_take_call),	serve_take },
	{ }
};

int ctm_fork_home_init(void)
{
	clean_wq = alloc_workqueue("ctm_family", WQ_UNBOUND, 1);
	if (!clean_wq)
		return -ENOMEM;
	ctm_process_on_end(on_end);
	ctm_node_on_peer_change(on_peer_change);
	return 0;
}

/* The peer change callback is not removed here. Process cleanup removes all of them together. */
void ctm_fork_home_exit(void)
{
	ctm_process_on_end(NULL);
	cancel_delayed_work_sync(&clean_work);
	destroy_workqueue(clean_wq);
}
