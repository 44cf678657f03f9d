// SPDX-License-Identifier: GPL-2.0
/*
 * Runs the membership protocol of core/member.c: feeds it time and datagrams, and carries out the
 * actions that it returns.
 *
 * view.lock protects the view. State and load changes are copied to the peer table under that lock,
 * so they are applied in the order in which they were decided. Datagrams and handshakes are started
 * after the lock is dropped.
 *
 * Three contexts call the protocol: the timer work, the datagram thread, and any thread that
 * completes a handshake (ctm_gossip_met()). The first two each have a struct action_batch for the
 * actions that run outside the lock.
 */
#include <linux/jiffies.h>
#include <linux/ktime.h>
#include <linux/mm.h>
#include <linux/random.h>
#include <linux/slab.h>
#include <linux/spinlock.h>
#include <linux/workqueue.h>
#include "core/member.h"
#include "net/gossip.h"
#include "net/peers_internal.h"

/* Range of the random delay before contacting a node learned by gossip, per live node. */
#define LEARN_SPREAD	(HZ / 8)

static void gossip_timer_work(struct work_struct *work);

struct action_batch {
	struct ctm_mb_actions out;
	u8 buf[CTM_MB_DGRAM_MAX];
};

/* Global, because a node belongs to one cluster. */
static struct {
	spinlock_t lock;
	struct ctm_mb *mb;		/* @lock; NULL while the node is down */
	struct ctm_wire_report report;	/* @lock; the node status last sent */
	struct ctm_mb_actions brief;	/* @lock; for calls that only change states */
	u64 wake;			/* @lock; when the timer work is due, in ns */
	struct workqueue_struct *wq;
	struct delayed_work work;
	struct action_batch ticking;		/* owned by the timer work */
	struct action_batch receiving;		/* owned by the datagram thread */
} view = {
	.lock = __SPIN_LOCK_UNLOCKED(view.lock),
	.work = __DELAYED_WORK_INITIALIZER(view.work, gossip_timer_work, 0),
};

static_assert(CTM_MB_ALIVE == (int)CTM_PEER_ALIVE && CTM_MB_SUSPECT == (int)CTM_PEER_SUSPECT &&
	      CTM_MB_DEAD == (int)CTM_PEER_DEAD && CTM_MB_LEFT == (int)CTM_PEER_LEFT);
static_assert(CTM_MB_MAX >= CTM_PEERS_MAX);

/* Address callback for core/member.c. Called with view.lock held. */
static bool lookup_member_addr(void *owner, u32 id, struct ctm_mb_addr *out)
{
	struct ctm_addr addr;

	/*
	 * Gossip about this node needs no address. The receiver either knows this node or contacts
	 * a peer that does.
	 */
	if (!ctm_peer_where(id, &addr))
		return false;
	memcpy(out->addr, &addr.ip, sizeof(out->addr));
	out->port = addr.port;
	return true;
}

/* ---- actions ---- */

/* Apply the actions that change the peer table. */
static void update_peer_table(const struct ctm_mb_actions *out)
{
	bool changed = false;
	u32 i;

	lockdep_assert_held(&view.lock);
	for (i = 0; i < out->n; i++) {
		const struct ctm_mb_action *a = &out->a[i];

		if (a->type == CTM_MB_DO_STATE) {
			ctm_peer_set_state(a->id, (enum ctm_peer_state)a->state);
			if (a->state == CTM_MB_DEAD)
				ctm_count(CTM_CNT_PEERS_LOST);
			changed = true;
		} else if (a->type == CTM_MB_DO_REPORT) {
			ctm_peer_set_load(a->id, &ctm_mb_find(view.mb, a->id)->load);
		}
	}
	if (changed)
		ctm_peers_tell();
}

static void reset_actions(struct ctm_mb_actions *out)
{
	out->n = 0;
	out->more = false;
}

static void send_gossip(const struct ctm_mb_action *a, u8 *buf)
{
	struct ctm_wire_report report;
	struct ctm_addr addr;
	size_t len = 0;

	ctm_peer_report(&report);
	spin_lock(&view.lock);
	if (view.mb) {
		if (memcmp(&report, &view.report, sizeof(report))) {
			view.report = report;
			ctm_mb_measured(view.mb);
		}
		len = ctm_mb_encode(view.mb, ktime_get_ns(), a, &report, buf);
	}
	spin_unlock(&view.lock);
	/* There are no datagram keys for this boot of the peer yet, so schedule a handshake. */
	if (len && ctm_dgram_send(a->id, CTM_DGRAM_MEMBER, buf, len) == -EHOSTUNREACH &&
	    ctm_peer_where(a->id, &addr))
		ctm_target_add(&addr, a->id, CTM_TARGET_WANTED, 0);
}

static void schedule_handshake(const struct ctm_mb_action *a)
{
	struct ctm_addr addr;

	if (ctm_peer_where(a->id, &addr))
		ctm_target_add(&addr, a->id, CTM_TARGET_WANTED, 0);
}

/* All nodes learn of a member at about the same time. A random delay spreads their handshakes. */
static void learn_member(const struct ctm_mb_action *a)
{
	struct ctm_addr addr = { .port = a->addr.port };
	enum ctm_peer_state state;
	struct ctm_addr known;

	memcpy(&addr.ip, a->addr.addr, sizeof(addr.ip));
	state = ctm_peer_where(a->id, &known);
	if (!a->id || a->id == ctm_node_id() || (!state && !ctm_addr_ok(&addr)))
		return;
	ctm_target_add(ctm_addr_ok(&addr) ? &addr : &known, a->id, state ? CTM_TARGET_WANTED : 0,
		       get_random_u32() % (ctm_peers_live() * LEARN_SPREAD + 1));
}

static void run_actions(struct action_batch *t)
{
	bool handshakes = false;
	u32 i;

	for (i = 0; i < t->out.n; i++) {
		switch (t->out.a[i].type) {
		case CTM_MB_DO_SEND:
			send_gossip(&t->out.a[i], t->buf);
			break;
		case CTM_MB_DO_HANDSHAKE:
			schedule_handshake(&t->out.a[i]);
			handshakes = true;
			break;
		case CTM_MB_DO_LEARN:
			learn_member(&t->out.a[i]);
			break;
		default:
			break;
		}
	}
	if (handshakes)
		ctm_targets_start();
}

/* ---- time ---- */

static void set_alarm(void)
{
	u64 now = ktime_get_ns(), next;

	lockdep_assert_held(&view.lock);
	next = min(ctm_mb_next(view.mb), now + 60 * CTM_MB_SEC);
	if (view.wake > now && view.wake <= next)
		return;
	view.wake = max(next, now + 1);
	mod_delayed_work(view.wq, &view.work,
			 msecs_to_jiffies(div_u64(view.wake - now, NSEC_PER_MSEC)) + 1);
}

static void gossip_timer_work(struct work_struct *work)
{
	struct action_batch *t = &view.ticking;

	do {
		reset_actions(&t->out);
		spin_lock(&view.lock);
		if (view.mb) {
			ctm_mb_tick(view.mb, ktime_get_ns(), &t->out);
			update_peer_table(&t->out);
			view.wake = 0;
			set_alarm();
		}
		spin_unlock(&view.lock);
		run_actions(t);
	} while (t->out.more);
}

/* ---- datagrams ---- */

static bool has_newer_status(const struct ctm_mb_actions *out, u32 from)
{
	u32 i;

	for (i = 0; i < out->n; i++)
		if (out->a[i].type == CTM_MB_DO_REPORT && out->a[i].id == from)
			return true;
	return false;
}

static void handle_gossip(u32 from, const void *buf, size_t len)
{
	struct action_batch *t = &view.receiving;
	char name[CTM_NAME_MAX];
	int err = -ENOENT;

	reset_actions(&t->out);
	spin_lock(&view.lock);
	if (view.mb) {
		err = ctm_mb_datagram(view.mb, ktime_get_ns(), from, buf, len, &t->out);
		update_peer_table(&t->out);
		/* The sender's own status has more detail than the load that gossip relays. */
		if (has_newer_status(&t->out, from))
			ctm_peer_set_report(from, &((const struct ctm_wire_mb *)buf)->report);
		set_alarm();
	}
	spin_unlock(&view.lock);
	if (err == -EINVAL) {
		ctm_count(CTM_CNT_BAD_GOSSIP);
		ctm_peer_name(from, name);
		pr_notice_ratelimited("continuum: node %s sends malformed gossip\n", name);
	}
	run_actions(t);
}

/* ---- members ---- */

void ctm_gossip_lock(void) __acquires(ctm_gossip)
{
	spin_lock(&view.lock);
}

void ctm_gossip_unlock(void) __releases(ctm_gossip)
{
	spin_unlock(&view.lock);
}

int ctm_gossip_met(u32 id, u64 boot, bool news)
{
	int err;

	lockdep_assert_held(&view.lock);
	if (!view.mb)
		return 0;
	reset_actions(&view.brief);
	err = ctm_mb_met(view.mb, ktime_get_ns(), id, boot, news, &view.brief);
	update_peer_table(&view.brief);
	set_alarm();
	return err;
}

void ctm_gossip_forget(u32 id)
{
	lockdep_assert_held(&view.lock);
	if (view.mb)
		ctm_mb_forget(view.mb, id);
}

void ctm_gossip_left(u32 id)
{
	spin_lock(&view.lock);
	if (view.mb) {
		reset_actions(&view.brief);
		ctm_mb_left(view.mb, ktime_get_ns(), id, &view.brief);
		update_peer_table(&view.brief);
	}
	spin_unlock(&view.lock);
}

void ctm_gossip_farewell(const u32 *ids, unsigned int n)
{
	struct ctm_mb_action a = { .type = CTM_MB_DO_SEND, .kind = CTM_MB_PUSH };
	u8 *buf = kmalloc(CTM_MB_DGRAM_MAX, GFP_KERNEL);
	unsigned int i;

	for (i = 0; buf && i < n; i++) {
		a.id = ids[i];
		send_gossip(&a, buf);
	}
	kfree(buf);
}

void ctm_gossip_leave(void)
{
	spin_lock(&view.lock);
	if (view.mb) {
		reset_actions(&view.brief);
		ctm_mb_leave(view.mb, ktime_get_ns(), &view.brief);
	}
	spin_unlock(&view.lock);
}

/* ---- up and down ---- */

/* Install @mb, which may be NULL, and free the old view. */
static void replace_view(struct ctm_mb *mb)
{
	struct ctm_mb *old;

	spin_lock(&view.lock);
	old = view.mb;
	view.mb = mb;
	view.wake = 0;
	if (mb)
		set_alarm();
	spin_unlock(&view.lock);
	kvfree(old);
}

int ctm_gossip_up(void)
{
	void *mem = kvmalloc(ctm_mb_size(CTM_PEERS_MAX), GFP_KERNEL);

	if (!mem)
		return -ENOMEM;
	replace_view(ctm_mb_init(mem, CTM_PEERS_MAX, &ctm_mb_default, ctm_node_id(),
				 ctm_node_boot(), get_random_u64(), ktime_get_ns(),
				 lookup_member_addr, NULL));
	return 0;
}

void ctm_gossip_down(void)
{
	replace_view(NULL);
	cancel_delayed_work_sync(&view.work);
}

int ctm_gossip_init(void)
{
	/* High priority: if CPU-bound tasks delay this work, peers declare this node dead. */
	view.wq = alloc_ordered_workqueue("ctm_gossip", WQ_HIGHPRI);
	if (!view.wq)
		return -ENOMEM;
	ctm_dgram_handler(CTM_DGRAM_MEMBER, handle_gossip);
	return 0;
}

void ctm_gossip_exit(void)
{
	ctm_dgram_handler(CTM_DGRAM_MEMBER, NULL);
	if (view.wq)
		destroy_workqueue(view.wq);
	view.wq = NULL;
}
