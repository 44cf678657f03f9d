// SPDX-License-Identifier: GPL-2.0
/*
 * The module's part in giving a process another home; tools/continuumd/rehome.c has the rest.
 *
 * The host turns to the new home first. To its remote files and its view, that looks like a reboot
 * of home. The new home then registers the process, and tells every peer that it sees alive. A
 * former home drops the process as soon as it hears of this, also from the host that it asks.
 *
 * rehome_lock serialises changes to the forwarding records. It nests inside ctm_process.op_lock.
 */
#include <linux/slab.h>
#include <linux/uaccess.h>
#include <linux/xarray.h>

#include "core/forward.h"
#include "lifecycle/internal.h"
#include "lifecycle/location.h"
#include "lifecycle/record.h"
#include "lifecycle/rehome.h"
#include "net/peers.h"
#include "process/deadline.h"
#include "process/format.h"
#include "process/permit.h"
#include "remote/deputy.h"
#include "remote/file.h"
#include "remote/sock_probe.h"

#define BATCH		(CTM_RPC_MAX / sizeof(struct ctm_forward))
#define CALL_MS		2000
#define LOCK_MS		2000
#define RETRY		(3 * HZ)
#define GONE_STATUS	(125 << 8)	/* for the deputy of a former home */

static DEFINE_MUTEX(rehome_lock);
static DEFINE_XARRAY(untold);		/* ids of the peers that have not had this node's records */
static void announce(struct work_struct *work);
static DECLARE_DELAYED_WORK(announce_work, announce);

/* ---- changes of home ---- */

/* A copy that still runs here is one that the new home has replaced. */
static void disown(struct ctm_process *p)
{
	if (ctm_process_discard(p))
		pr_warn("continuum: process %s: it has another home; the copy here was outdated and has been killed\n",
			ctm_gpid_string(p->gpid));
	ctm_process_forget(p);
	ctm_rfiles_close(p);
	ctm_deputy_post(p, CTM_EV_EXITED, GONE_STATUS);
	wake_up_all(&p->wait);
}

/* Return 1 if @f is news, 0 if not, or a negative errno. @p is the process, or NULL. */
static int store(const struct ctm_forward *f, struct ctm_process *p, bool *was_home)
{
	struct ctm_forward known;
	int ret = 0;

	mutex_lock(&rehome_lock);
	ctm_sockhook_guard_sends();
	ctm_forward_get(f->gpid, &known);
	*was_home = p && known.home == ctm_node_id() && f->home != known.home;
	if (ctm_forward_wins(f, &known))
		ret = ctm_forward_put(f) ?: 1;
	mutex_unlock(&rehome_lock);
	return ret;
}

static void follow(struct ctm_process *p, bool was_home)
{
	if (was_home) {
		disown(p);
	} else if (ctm_process_is_home(p)) {
		ctm_record_changed(p);
	} else {
		ctm_rfiles_reconnect(p);
		ctm_process_settle(p, HZ);
	}
}

static int learn(const struct ctm_forward *f)
{
	struct ctm_process *p = ctm_process_find(f->gpid);
	bool was_home;
	int ret = store(f, p, &was_home);

	if (ret > 0 && p)
		follow(p, was_home);
	ctm_process_put(p);
	return min(ret, 0);
}

int ctm_home_learn(const struct ctm_forward *f)
{
	if (!ctm_forward_is_valid(f))
		return -EBADMSG;
	return f->home == ctm_node_id() ? 0 : learn(f);
}

/* ---- spreading the records ---- */

static int learn_all(const struct ctm_forward *v, size_t len)
{
	int err = len % sizeof(*v) ? -EBADMSG : 0;
	size_t i;

	for (i = 0; !err && i < len / sizeof(*v); i++)
		err = ctm_home_learn(&v[i]);
	return err;
}

int ctm_serve_adopted(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	*resp_len = 0;
	return learn_all(req, len);
}

int ctm_serve_adoptions(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	*resp_len = ctm_forwards_to(ctm_node_id(), *(const __u32 *)req, resp, BATCH) *
		    sizeof(struct ctm_forward);
	return 0;
}

static int tell_peer(u32 node, struct ctm_forward *v)
{
	unsigned int n, done = 0;
	size_t none = 0;
	int err = 0;

	for (; !err && (n = ctm_forwards_to(ctm_node_id(), done, v, BATCH)); done += n)
		err = ctm_rpc(node, CTM_RPC_ADOPTED, v, n * sizeof(*v), NULL, &none, CALL_MS);
	return err;
}

static void mark_untold(u32 node)
{
	xa_store(&untold, node, xa_mk_value(1), GFP_KERNEL | __GFP_NOFAIL);
}

static void announce(struct work_struct *work)
{
	struct ctm_forward *v = kvmalloc_array(BATCH, sizeof(*v), GFP_KERNEL);
	struct ctm_peer_info peer;
	unsigned long node;
	void *entry;

	xa_for_each(&untold, node, entry) {
		xa_erase(&untold, node);
		if (!ctm_node_is_up() || ctm_peer_by_id(node, &peer) ||
		    peer.state == CTM_PEER_DEAD || peer.state == CTM_PEER_LEFT)
			continue;		/* it is marked again when it returns */
		if (!v || tell_peer(node, v))
			mark_untold(node);
	}
	kvfree(v);
	if (!xa_empty(&untold) && ctm_node_is_up())
		queue_delayed_work(ctm_process_wq, &announce_work, RETRY);
}

void ctm_rehome_peer_changed(u32 id, enum ctm_peer_state state, u64 boot)
{
	struct ctm_forward any;

	if (state != CTM_PEER_ALIVE || !ctm_forwards_to(ctm_node_id(), 0, &any, 1))
		return;
	mark_untold(id);
	mod_delayed_work(ctm_process_wq, &announce_work, 0);
}

static void announce_to_all(void)
{
	struct ctm_peer_row *rows;
	int i, n;

	while ((n = ctm_peer_rows(&rows)) < 0)	/* no peer may miss the news for lack of memory */
		if (schedule_timeout_killable(HZ / 10))
			return;
	for (i = 0; i < n; i++)
		mark_untold(rows[i].info.id);
	kvfree(rows);
	mod_delayed_work(ctm_process_wq, &announce_work, 0);
}

static int ask_peer(u32 node, struct ctm_forward *v)
{
	__u32 done = 0;
	size_t len;
	int err;

	do {
		len = BATCH * sizeof(*v);
		err = ctm_rpc(node, CTM_RPC_ADOPTIONS, &done, sizeof(done), v, &len, CALL_MS) ?:
		      learn_all(v, len);
		done += BATCH;
	} while (!err && len == BATCH * sizeof(*v) && done < CTM_PROCESSES_MAX);
	return err;
}

int ctm_homes_fetch(void)
{
	struct ctm_forward *v = kvmalloc_array(BATCH, sizeof(*v), GFP_KERNEL);
	struct ctm_peer_row *rows;
	int i, n = v ? ctm_peer_rows(&rows) : -ENOMEM, err = n < 0 ? -EAGAIN : 0;

	for (i = 0; i < n; i++)
		if (rows[i].info.state == CTM_PEER_SUSPECT ||
		    (rows[i].info.state == CTM_PEER_DEAD && !ctm_node_fenced(rows[i].info.id, 0)) ||
		    (rows[i].info.state == CTM_PEER_ALIVE && ask_peer(rows[i].info.id, v)))
			err = -EAGAIN;
	if (n >= 0)
		kvfree(rows);
	kvfree(v);
	return err;
}

void ctm_rehome_exit(void)
{
	cancel_delayed_work_sync(&announce_work);
	xa_destroy(&untold);
	ctm_forwards_exit();
}

/* ---- CTM_IOC_HOME ---- */

/* Only the node with the one copy decides. After the end, that is the node that has the exit. */
static u32 find_ties(struct ctm_process *p, struct ctm_home *arg)
{
	bool has_log, others = ctm_rfiles_beyond_log(p, &has_log);
	u32 ties = p->family != p->gpid ? CTM_TIE_FAMILY : 0;

	arg->serial = has_log;
	spin_lock(&p->lock);
	if (!p->ended)
		ties |= ctm_forward_ties(p->flags) | (others ? CTM_TIE_FILES : 0) |
			(ctm_deputy_is_foreground(p) ? CTM_TIE_CALLER : 0);
	if (p->here ? p->under_way || p->arriving || p->committed : p->state != CTM_STATE_ENDED)
		ties |= CTM_TIE_MOVING;
	spin_unlock(&p->lock);
	return ties;
}

static int turn_to(struct ctm_process *p, const struct ctm_forward *f, struct ctm_home *arg)
{
	bool was_home = false;
	int ret = -EBUSY;

	if (!ctm_op_lock(p, LOCK_MS)) {
		arg->count = CTM_TIE_MOVING;
		return 0;
	}
	arg->count = find_ties(p, arg) & ~(arg->count & CTM_TIES_SOFT);
	if (arg->count)
		ret = 0;
	else if (f->home != ctm_node_id() && !(p->here && ctm_process_is_home(p)))
		ret = store(f, p, &was_home) ?: -ESTALE;
	mutex_unlock(&p->op_lock);
	if (ret > 0)
		follow(p, was_home);
	return min(ret, 0);
}

int ctm_serve_seek(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct ctm_void_call *c = req;
	struct ctm_process *p = ctm_process_find(c->gpid);
	bool has = p && (ctm_process_is_home(p) || READ_ONCE(p->epoch) >= c->epoch);

	ctm_process_put(p);
	*resp_len = 0;
	return has ? -EBUSY : 0;
}

int ctm_rehome_seek(const struct ctm_home *arg)
{
	struct ctm_void_call c = { .gpid = arg->gpid, .epoch = arg->count };
	struct ctm_fence home;
	size_t none = 0;
	int err = 0;

	if (copy_from_user(&home, u64_to_user_ptr(arg->entries), sizeof(home)))
		return -EFAULT;
	if (arg->serial != home.node && !ctm_node_fenced(arg->serial, 0))
		err = ctm_rpc(arg->serial, CTM_RPC_SEEK, &c, sizeof(c), NULL, &none, CALL_MS);
	return err ?: ctm_node_fenced(home.node, home.boot) ? 0 : -EAGAIN;
}

int ctm_rehome_call(struct ctm_home *arg)
{
	struct ctm_process *p;
	struct ctm_forward f;
	int err = 0;

	if (arg->op != CTM_HOME_EXAMINE) {
		if (copy_from_user(&f, u64_to_user_ptr(arg->entries), sizeof(f)))
			return -EFAULT;
		if (!ctm_forward_is_valid(&f) || f.gpid != arg->gpid)
			return -EINVAL;
	}
	if (arg->op == CTM_HOME_FORWARD) {
		err = learn(&f);
		if (err || f.home != ctm_node_id() || !ctm_node_is_up())
			return err;
		announce_to_all();
		return ctm_record_has_daemon() ? ctm_record_sync(NULL) : 0;
	}
	p = ctm_process_find(arg->gpid);
	if (!p)
		return -ESRCH;
	if (arg->op == CTM_HOME_EXAMINE)
		arg->count = find_ties(p, arg);
	else
		err = turn_to(p, &f, arg);
	ctm_process_put(p);
	return err;
}
