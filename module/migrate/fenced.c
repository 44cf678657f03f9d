// SPDX-License-Identifier: GPL-2.0
/*
 * Clears up the protected processes that a fence affects.
 *
 * No step here waits for a process, because that would delay all others. A copy in limbo is never
 * started, because the other copy may have run and written output. The home restarts the process
 * from its checkpoint once no node can have a copy (lifecycle/location.c).
 */
#include <linux/poll.h>

#include "lifecycle/location.h"
#include "migrate/dest_internal.h"
#include "migrate/fenced.h"
#include "migrate/internal.h"
#include "migrate/source_internal.h"
#include "net/peers.h"
#include "process/permit.h"

#define LOOK_EVERY	HZ
#define ASK_EVERY	(5 * HZ)	/* a fence may be lifted before the home has seen it */

static struct workqueue_struct *queue;
static struct delayed_work look_work;

static bool is_void(const struct ctm_process *p)
{
	return READ_ONCE(p->permit_term) != ctm_permit_term();
}

/* Release the source's copy as if the other had started. That one then counts, if it exists. */
static void resolve_source(struct ctm_process *p)
{
	struct ctm_ho_query q = { .outcome = cpu_to_le32(CTM_HO_STARTED) };
	enum ctm_ho_outcome_type outcome;
	struct ctm_peer_info peer;
	struct ctm_ho_id id;
	size_t none = 0;
	u32 target = 0;

	spin_lock(&p->lock);
	if (p->under_way && READ_ONCE(p->under_way->m.state) == CTM_HO_SRC_LIMBO) {
		id = p->under_way->m.id;
		target = p->under_way->target.id;
	}
	spin_unlock(&p->lock);
	if (!target)
		return;
	q.boot = cpu_to_le64(id.dst_boot);
	if (is_void(p) || ctm_node_fenced(target, id.dst_boot) ||
	    (!ctm_peer_by_id(target, &peer) && peer.boot != id.dst_boot))
		ctm_source_query(&id, &q, &outcome, NULL, &none);
}

/* Discard a copy that has not started. One that has need not wait for its source any more. */
static void resolve_destination(struct ctm_process *p)
{
	struct ctm_mig_dst *l = ctm_pool_find_process(p->gpid);
	enum ctm_ho_dest_state state;

	if (!l)
		return;
	state = READ_ONCE(l->m.state);
	if (state != CTM_HO_DST_IDLE &&
	    (state == CTM_HO_DST_LIMBO || is_void(p) ||
	     ctm_node_fenced(l->source, l->m.id.src_boot))) {
		if (state == CTM_HO_DST_STARTED)
			ctm_dest_event(l, CTM_HO_EV_PEER_BOOT, 0);
		else
			ctm_dest_fail(l, ESTALE, "a node is fenced or does not answer");
	}
	ctm_dest_put(l);
}

/* Only a process with a directory can have been adopted; see CTM_DUTY_CLAIM. */
static void resolve_held(struct ctm_process *p)
{
	u32 stint = ctm_permit_stint();

	if (!ctm_process_is_home(p)) {
		if (is_void(p) || ctm_permit_doubts(p))
			ctm_process_settle(p, 0);
	} else if (!(READ_ONCE(p->protection.flags) & CTM_PROTECTION_IN_DIR)) {
		ctm_permit_confirm(p, stint);
	}
}

static bool is_protected(struct ctm_process *p, void *arg)
{
	return ctm_process_is_protected(p) && !p->ended;
}

static void look(struct work_struct *work)
{
	static unsigned long asked;
	bool ask = !time_in_range(jiffies, asked, asked + ASK_EVERY);
	struct ctm_process **v, *p;
	unsigned int n, i;

	if (!ctm_has_arbiter() || !ctm_node_is_up())
		return;
	if (ask)
		asked = jiffies;
	n = ctm_process_collect(is_protected, NULL, &v);
	for (i = 0; i < n; i++) {
		p = v[i];
		resolve_source(p);
		resolve_destination(p);
		if (READ_ONCE(p->here)) {
			resolve_held(p);
		} else if (ctm_process_is_home(p) &&
			   (ask || ctm_node_fenced(p->host, p->host_boot))) {
			ctm_process_settle(p, 0);
		}
	}
	ctm_process_collect_put(v, n);
	queue_delayed_work(queue, &look_work, LOOK_EVERY);
}

int ctm_arbiter_call(struct ctm_arbiter *arg)
{
	int err = ctm_permit_call(arg);

	if (!err && arg->op != CTM_ARBITER_GET && arg->op != CTM_ARBITER_RENEW)
		mod_delayed_work(queue, &look_work, 0);
	return err;
}

int ctm_fenced_init(void)
{
	INIT_DELAYED_WORK(&look_work, look);
	queue = alloc_workqueue("ctm_fenced", WQ_UNBOUND, 1);
	return queue ? 0 : -ENOMEM;
}

void ctm_fenced_exit(void)
{
	cancel_delayed_work_sync(&look_work);
	destroy_workqueue(queue);
}
