// SPDX-License-Identifier: GPL-2.0
/*
 * Keeps the home node's view of where a process runs up to date.
 *
 * The home node allows each migration and is told its result. When a host is lost or comes back,
 * this file decides which copy of a process is valid and destroys the other. When a home node comes
 * back, the hosts report its processes again, and it asks for those that it has on record.
 */
#include <linux/sched/signal.h>

#include "core/home.h"
#include "lifecycle/internal.h"
#include "lifecycle/location.h"
#include "lifecycle/protect.h"
#include "lifecycle/record.h"
#include "lifecycle/rehome.h"
#include "net/peers.h"
#include "process/deadline.h"
#include "process/format.h"
#include "process/freeze.h"
#include "process/permit.h"
#include "remote/deputy.h"
#include "remote/file.h"
#include "remote/tty.h"
#include "signal/deliver.h"

#define SETTLE_RETRY		(3 * HZ)
#define VOID_KILL_MS		10000

/* ---- migrations ---- */

static struct ctm_home_view get_view(const struct ctm_process *p)
{
	lockdep_assert_held(&p->lock);
	return (struct ctm_home_view){
		.host = p->host, .leaving_to = p->leaving_to, .epoch = p->epoch, .ended = p->ended,
		.unconfirmed = p->unconfirmed,
	};
}

static void set_view(struct ctm_process *p, const struct ctm_home_view *v)
{
	lockdep_assert_held(&p->lock);
	p->host = v->host;
	p->leaving_to = v->leaving_to;
	p->epoch = v->epoch;
	p->unconfirmed = v->unconfirmed;
	p->entry &= ~CTM_ENTRY_UNSURE;
}

int ctm_process_consent(struct ctm_process *p, u32 target, u32 from)
{
	struct ctm_home_view v;
	int err;

	/* An heir asks each node for the process, which must not move meanwhile. */
	if (target && ctm_process_is_protected(p) && !ctm_permit_valid())
		return -ENOLINK;
	/* Home would restart it at once, although the node may have a permit of another arbiter. */
	if (target && ctm_process_is_protected(p) && target != ctm_node_id() &&
	    ctm_node_fenced(target, 0))
		return -EKEYREVOKED;
	spin_lock(&p->lock);
	v = get_view(p);
	err = ctm_home_consent(&v, from, target);
	if (!err)
		set_view(p, &v);
	spin_unlock(&p->lock);
	if (err)
		return err;
	ctm_record_changed(p);
	return target ? ctm_record_consent(p) : 0;
}

int ctm_serve_consent(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct ctm_consent_call *c = req;
	struct ctm_process *p;
	int err;

	*resp_len = 0;
	p = ctm_process_find(c->gpid);
	if (!p)
		return -ESRCH;
	err = c->epoch == p->epoch ? ctm_process_consent(p, c->target, from) : -ESTALE;
	ctm_process_put(p);
	return err;
}

static enum ctm_home_news moved_at_home(struct ctm_process *p, u32 host,
					const struct ctm_moved_call *c)
{
	enum ctm_home_news news;
	struct ctm_home_view v;

	spin_lock(&p->lock);
	v = get_view(p);
	news = ctm_home_report(&v, host, c->epoch);
	if (news > CTM_HOME_KNOWN) {
		set_view(p, &v);
		p->host_boot = c->boot;
		p->hops = c->hops;
		p->state = CTM_STATE_RUNNING;
		ctm_record_changed(p);
	}
	spin_unlock(&p->lock);
	/* If this node was the source, it knows of the move before the deputy does. */
	if (news != CTM_HOME_STALE && xchg(&p->told_epoch, c->epoch) != c->epoch) {
		ctm_term_moved(p);
		ctm_deputy_post(p, CTM_EV_MOVED, host);
	}
	return news;
}

int ctm_serve_moved(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct ctm_moved_call *c = req;
	enum ctm_home_news news;
	struct ctm_process *p;
	bool unsure;

	*resp_len = 0;
	p = ctm_record_reported(c->gpid, &c->whose, from);
	if (IS_ERR(p))
		return PTR_ERR(p);
	news = moved_at_home(p, from, c);
	if (news == CTM_HOME_DECIDED)
		ctm_record_sync(p);
	/* The answer thaws a held copy, and this home may be outdated; see CTM_DUTY_CLAIM. */
	unsure = READ_ONCE(p->protection.flags) & CTM_PROTECTION_IN_DIR && !ctm_permit_allows(p);
	ctm_process_put(p);
	if (news == CTM_HOME_STALE)
		return -ESTALE;
	return unsure ? -EAGAIN : 0;
}

/* The old host reports the new one, in case that died before it could report itself. */
int ctm_serve_handed(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct ctm_handed_call *c = req;
	struct ctm_moved_call m;
	struct ctm_process *p;

	*resp_len = 0;
	m = (struct ctm_moved_call){
		.gpid = c->gpid, .boot = c->boot, .epoch = c->epoch, .hops = c->hops,
	};
	p = ctm_process_find(c->gpid);
	if (p && ctm_process_is_home(p) && READ_ONCE(p->host) == from &&
	    moved_at_home(p, c->host, &m) != CTM_HOME_STALE)
		ctm_process_settle(p, 0);	/* the new host may have rebooted by now */
	ctm_process_put(p);
	return 0;
}

int ctm_serve_reclaim(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct ctm_reclaim_call *c = req;
	struct ctm_process *p;
	bool here;

	*resp_len = 0;
	p = ctm_process_find(c->gpid);
	here = p && READ_ONCE(p->here);
	if (here)
		ctm_process_claim(p, c->epoch);
	/* The link to home needs the new epoch. A migration that fails does this itself. */
	if (here && !ctm_process_is_home(p) && !READ_ONCE(p->under_way))
		ctm_rfiles_here(p);
	ctm_process_put(p);
	return here ? 0 : -ESRCH;
}

/* ---- hosts that are lost, or come back ---- */

int ctm_process_tell_home(struct ctm_process *p)
{
	struct ctm_moved_call c = { .gpid = p->gpid, .boot = ctm_node_boot() };
	size_t none = 0;
	int err;

	ctm_record_whose(p, &c.whose);
	spin_lock(&p->lock);
	c.epoch = p->epoch;
	c.hops = p->hops;
	spin_unlock(&p->lock);
	err = ctm_rpc(ctm_home_of(p->gpid), CTM_RPC_MOVED, &c, sizeof(c), NULL, &none, 4000);
	if (err != -ESRCH)
		return err;
	/* Home has forgotten it. If it is protected, another copy may have run it to its end. */
	return ctm_process_is_protected(p) ? -ESTALE : 0;
}

void ctm_process_settle(struct ctm_process *p, unsigned long delay)
{
	ctm_process_work_queue(p, &p->settle, delay);
}

void ctm_process_claim(struct ctm_process *p, u32 epoch)
{
	bool home = ctm_process_is_home(p);

	spin_lock(&p->lock);
	if (p->epoch < epoch) {
		p->epoch = epoch;
		p->attempt = 0;
	}
	p->leaving_to = 0;
	if (home) {
		p->host = ctm_node_id();
		p->host_boot = 0;
	}
	spin_unlock(&p->lock);
	if (home) {
		ctm_record_changed(p);
		ctm_record_sync(p);
		ctm_term_moved(p);
		ctm_deputy_post(p, CTM_EV_MOVED, ctm_node_id());
	} else {
		ctm_process_settle(p, 0);
	}
}

bool ctm_process_discard(struct ctm_process *p)
{
	bool was;

	while (!ctm_op_try(p))
		schedule_timeout_uninterruptible(1);
	was = p->here;
	if (was) {
		ctm_signals_hold(p);
		WRITE_ONCE(p->committed, true);	/* do not report its death as an exit */
		ctm_rfiles_ended(p);
		ctm_disown_locks(p);
		if (ctm_kill_copy(p, VOID_KILL_MS))
			pr_warn("continuum: process %s: timed out killing an outdated copy\n",
				ctm_gpid_string(p->gpid));
		ctm_process_unhost(p);
		ctm_signals_forget(p);
	}
	mutex_unlock(&p->op_lock);
	return was;
}

void ctm_process_void(struct ctm_process *p)
{
	if (!ctm_process_discard(p))
		return;
	pr_warn("continuum: process %s: the copy here was outdated and has been killed\n",
		ctm_gpid_string(p->gpid));
	if (!ctm_process_is_home(p))
		ctm_process_forget(p);
}

static void void_fenced(struct ctm_process *p)
{
	if (!ctm_process_discard(p))
		return;
	pr_warn("continuum: process %s: the copy here has been killed, because this node was fenced\n",
		ctm_gpid_string(p->gpid));
	ctm_process_forget(p);
}

/* A fenced host keeps a process that cannot be restarted. A handoff in limbo does not. */
static bool is_fenced_for(const struct ctm_process *p, u32 node)
{
	return ctm_process_is_protected(p) &&
	       (node != p->host || ctm_protection_restarts(&p->protection)) &&
	       ctm_node_fenced(node, node == p->host ? p->host_boot : 0);
}

/* A fenced host kills its copies and tells nobody, so the home has to keep asking. */
static bool may_be_void(const struct ctm_process *p)
{
	return ctm_process_is_protected(p) && ctm_has_arbiter() && !READ_ONCE(p->here) &&
	       p->host_boot && !p->forking;
}

/* Ask whether the destination has a complete copy: 0 if so, -ESRCH if not, else unknown. */
static int query_held_copy(struct ctm_process *p)
{
	__u64 gpid = p->gpid;
	size_t none = 0;

	if (!p->leaving_to || is_fenced_for(p, p->leaving_to))
		return -ESRCH;
	return ctm_rpc(p->leaving_to, CTM_RPC_HELD, &gpid, sizeof(gpid), NULL, &none, 2000);
}

int ctm_process_lost(struct ctm_process *p)
{
	int err;

	if (p->ended)
		return -ESRCH;
	if (ctm_process_is_stalled(p)) {
		ctm_exit_lost(p);
		return ctm_record_sync(p);
	}
	if (!ctm_process_host_gone(p, false) && !(p->entry & CTM_ENTRY_UNSURE && p->unconfirmed))
		return -EINVAL;
	if (query_held_copy(p) == 0)
		return -EBUSY;		/* that copy is not in limbo yet, or it would be found */
	/* A decision that a crash can undo would let the copy that was given up return. */
	ctm_record_changed(p);
	err = ctm_record_sync(p);
	if (err)
		return err;
	ctm_protect_lost(p);
	return ctm_record_sync(p);
}

int ctm_serve_has(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	struct ctm_process *p = ctm_process_find(*(const __u64 *)req);
	bool has = p && !ctm_process_is_home(p);
	struct ctm_forward *f = resp;

	ctm_process_put(p);
	/* A former home must not conclude that the process is lost. It gets the record instead. */
	ctm_forward_get(*(const __u64 *)req, f);
	*resp_len = f->tenure && f->home != from ? sizeof(*f) : 0;
	return has || *resp_len ? 0 : -ESRCH;
}

/* Is it certain that @node has neither a copy of the process nor its exit? */
static bool node_lacks(u32 node, const struct ctm_process *p)
{
	__u64 gpid = p->gpid;
	struct ctm_forward f;
	size_t len = sizeof(f);
	int err;

	if (!node || is_fenced_for(p, node))
		return true;
	err = ctm_rpc(node, CTM_RPC_HAS, &gpid, sizeof(gpid), &f, &len, 2000);
	if (!err && len == sizeof(f))
		ctm_home_learn(&f);
	return err == -ESRCH;
}

/* While this node was fenced or down, a host may have given the process another home. */
static bool may_be_rehomed(const struct ctm_process *p)
{
	return ctm_process_is_protected(p) && ctm_has_arbiter() &&
	       (READ_ONCE(p->unconfirmed) || READ_ONCE(p->permit_term) != ctm_permit_term());
}

static bool is_missing(struct ctm_process *p)
{
	return READ_ONCE(p->unconfirmed) || ctm_process_host_gone(p, true);
}

/*
 * The host or this node has rebooted. The process has ended only if neither the host nor the
 * destination of a migration has anything of it. A copy there may be in limbo, or about to report.
 */
static int settle_lost(struct ctm_process *p)
{
	struct ctm_home_view asked, now;

	if (p->entry & CTM_ENTRY_UNSURE)
		return 0;	/* it may be on any node: wait for a report or the operator */
	if (ctm_process_is_protected(p) && !ctm_permit_valid())
		return -EAGAIN;	/* it could not run here */
	spin_lock(&p->lock);
	asked = get_view(p);
	spin_unlock(&p->lock);
	if (!node_lacks(asked.host, p) || query_held_copy(p) != -ESRCH ||
	    !node_lacks(asked.leaving_to, p))
		return -EAGAIN;
	if (may_be_rehomed(p) && ctm_homes_fetch())
		return -EAGAIN;
	spin_lock(&p->lock);
	now = get_view(p);
	spin_unlock(&p->lock);
	if (!ctm_home_asked_all(&asked, &now) || !ctm_process_is_home(p))
		return -EAGAIN;
	if (is_missing(p) || may_be_void(p))	/* unless it has reported in meanwhile */
		ctm_protect_lost(p);
	return 0;
}

/* The process was declared lost, but its host was only unreachable. Destroy the copy there. */
static int void_copy(struct ctm_process *p, u32 node, u64 boot, u32 epoch)
{
	struct ctm_void_call c = { .gpid = p->gpid, .epoch = epoch };
	struct ctm_peer_info host;
	size_t none = 0;
	int err;

	if (!boot || ctm_peer_by_id(node, &host) || host.boot != boot ||
	    host.state == CTM_PEER_DEAD || host.state == CTM_PEER_LEFT)
		return 0;		/* checked again when the host returns */
	err = ctm_rpc(node, CTM_RPC_VOID, &c, sizeof(c), NULL, &none, 2 * VOID_KILL_MS);
	return err == -ESRCH ? 0 : err;
}

static int settle_void(struct ctm_process *p)
{
	return void_copy(p, p->exit.host, p->host_boot, p->epoch);
}

/* During a handoff, home may already know the next epoch although this copy is not outdated. */
static int settle_claim(struct ctm_process *p)
{
	u32 stint = ctm_permit_stint(), epoch = READ_ONCE(p->epoch), term = ctm_permit_term();
	int err;

	if (!READ_ONCE(p->here))
		return 0;
	if (ctm_process_is_protected(p) && READ_ONCE(p->permit_term) != term) {
		if (READ_ONCE(p->under_way) || READ_ONCE(p->arriving))
			return -EAGAIN;
		err = ctm_protect_ask_to_keep(p);
		if (err == -ESTALE)
			void_fenced(p);
		if (err)
			return err == -ESTALE ? 0 : err;
		WRITE_ONCE(p->permit_term, term);
	}
	err = READ_ONCE(p->under_way) ? -EAGAIN : ctm_process_tell_home(p);
	if (!err || err == -EEXIST)
		ctm_permit_confirm(p, stint);
	if (err == -ESTALE && !READ_ONCE(p->under_way) && READ_ONCE(p->epoch) == epoch)
		ctm_process_void(p);
	else if (err == -EEXIST)
		pr_warn("continuum: process %s: its home has lost its disk and has given this GPID to another process; it runs on here, but cannot migrate\n",
			ctm_gpid_string(p->gpid));
	else
		return err;
	return 0;
}

void ctm_location_settle_work(struct work_struct *work)
{
	struct ctm_process *p = container_of(to_delayed_work(work), struct ctm_process, settle);
	int err = 0;

	if (!ctm_process_is_home(p))
		err = settle_claim(p);
	else if (p->ended)
		err = p->exit.end == CTM_END_HOST_LOST ? settle_void(p) : 0;
	else if (is_missing(p))
		err = settle_lost(p);
	else if (may_be_void(p))
		settle_lost(p);		/* migrate/fenced.c repeats this */
	err = void_copy(p, p->lost.node, p->lost.boot, p->lost.epoch) ?: err;
	if (err && ctm_node_is_up())
		ctm_process_settle(p, SETTLE_RETRY);
	ctm_process_work_done(p);
}

struct peer_boot {
	u32 id;
	u64 boot;
};

static bool settle_if_affected(struct ctm_process *p, void *arg)
{
	const struct peer_boot *peer = arg;

	if (p->here && ctm_home_of(p->gpid) == peer->id)
		ctm_process_settle(p, 0);
	if (p->lost.node == peer->id && p->lost.boot == peer->boot)
		ctm_process_settle(p, 0);
	if (p->host == peer->id && p->host_boot == peer->boot)
		WRITE_ONCE(p->silent_ns, 0);
	if (!ctm_process_is_home(p) || p->here || !p->host_boot)
		return true;
	if (p->ended ? p->exit.end == CTM_END_HOST_LOST && p->host_boot == peer->boot &&
	    p->exit.host == peer->id :
		       p->host == peer->id && p->host_boot != peer->boot)
		ctm_process_settle(p, 0);
	return true;
}

static bool note_silence(struct ctm_process *p, void *arg)
{
	const struct peer_boot *peer = arg;

	if (p->host == peer->id && !READ_ONCE(p->silent_ns))
		WRITE_ONCE(p->silent_ns, ktime_get_real_ns());
	return true;
}

/* A node that stops in order has written its disks. */
static bool forget_doubt(struct ctm_process *p, void *arg)
{
	const struct peer_boot *peer = arg;

	if (ctm_home_of(p->gpid) == peer->id && peer->boot &&
	    cmpxchg(&p->unsaved_boot, peer->boot, 0) == peer->boot)
		ctm_record_changed(p);
	return true;
}

/*
 * If the peer has rebooted, the processes that it hosted for us are gone. If not, only those that
 * were declared lost meanwhile must be destroyed. A peer that merely does not answer may still run
 * its processes: they are shown in limbo until it returns or an operator decides. In either case
 * the peer is told which of its own processes run here.
 */
void ctm_location_peer_changed(u32 id, enum ctm_peer_state state, u64 boot)
{
	struct peer_boot peer = { .id = id, .boot = boot };

	ctm_process_each(state == CTM_PEER_ALIVE ? settle_if_affected : note_silence, &peer);
	if (state == CTM_PEER_LEFT)
		ctm_process_each(forget_doubt, &peer);
}

int ctm_serve_void(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct ctm_void_call *c = req;
	struct ctm_process *p;
	int err = 0;

	*resp_len = 0;
	if (from != ctm_home_of(c->gpid))
		return -EPERM;		/* only home decides */
	p = ctm_process_find(c->gpid);
	if (!p)
		return -ESRCH;
	if (p->under_way || p->arriving)
		err = -EBUSY;
	else if (p->here && p->epoch <= c->epoch)
		ctm_process_void(p);
	ctm_process_put(p);
	return err;
}
