// SPDX-License-Identifier: GPL-2.0
/*
 * Freezes protected processes while this node has no permit to run them.
 *
 * continuum-arbiter renews the permit. The enforcement is here so that it works without any daemon.
 * It has its own work item, which never waits for a process, a peer or a user.
 */
#include <linux/capability.h>
#include <linux/slab.h>
#include <linux/uaccess.h>

#include "core/fence.h"
#include "net/peers.h"
#include "process/freeze.h"
#include "process/permit.h"

#define ENFORCE_EVERY	(HZ / 10)

static DEFINE_SPINLOCK(permit_lock);	/* protects the following; a leaf */
static struct ctm_permit permit;
static struct ctm_fence *fences;
static unsigned int fence_count, held_count;
static u64 fences_until;
static char problem[CTM_REASON_MAX], incident[CTM_REASON_MAX];

static struct workqueue_struct *enforcer;
static struct delayed_work enforce_work;
static struct work_struct recapture_work;

bool ctm_has_arbiter(void)
{
	return READ_ONCE(permit.timeout);
}

u32 ctm_permit_term(void)
{
	return READ_ONCE(permit.term);
}

u32 ctm_permit_stint(void)
{
	return READ_ONCE(permit.stint);
}

void ctm_permit_stamp(struct ctm_process *p)
{
	spin_lock(&permit_lock);
	WRITE_ONCE(p->permit_term, permit.term);
	WRITE_ONCE(p->permit_stint, permit.stint);
	spin_unlock(&permit_lock);
}

void ctm_permit_confirm(struct ctm_process *p, u32 stint)
{
	spin_lock(&permit_lock);
	if (stint == permit.stint && (p->permit_term == permit.term || ctm_process_is_home(p))) {
		WRITE_ONCE(p->permit_term, permit.term);
		WRITE_ONCE(p->permit_stint, stint);
	}
	spin_unlock(&permit_lock);
}

static bool covers(u32 stint)
{
	bool ret;

	spin_lock(&permit_lock);
	ret = ctm_permit_covers(&permit, stint, ktime_get_boottime_ns());
	spin_unlock(&permit_lock);
	return ret;
}

bool ctm_permit_valid(void)
{
	return covers(ctm_permit_stint());
}

bool ctm_permit_allows(const struct ctm_process *p)
{
	return !ctm_process_is_protected(p) || covers(READ_ONCE(p->permit_stint));
}

bool ctm_permit_doubts(const struct ctm_process *p)
{
	return READ_ONCE(p->here) && ctm_permit_valid() && !ctm_permit_allows(p);
}

bool ctm_node_fenced(u32 node, u64 boot)
{
	struct ctm_peer_info peer;
	unsigned int i;
	u64 fenced = 0;

	spin_lock(&permit_lock);
	if (ktime_get_boottime_ns() < fences_until)
		for (i = 0; i < fence_count && !fenced; i++)
			fenced = fences[i].node == node ? fences[i].boot : 0;
	spin_unlock(&permit_lock);
	/* A node that has come back without an arbiter does not lift its fence. */
	return fenced && (fenced == boot || (!ctm_peer_by_id(node, &peer) && fenced == peer.boot));
}

static bool enforce_on(struct ctm_process *p, void *arg)
{
	unsigned int *held = arg;
	bool hold = !ctm_permit_allows(p);

	if (hold != p->held)
		ctm_hold(p, hold);
	*held += hold;
	return true;
}

static bool is_held(struct ctm_process *p, void *arg)
{
	return READ_ONCE(p->here) && READ_ONCE(p->held);
}

/* Moving a task takes a grace period, so the enforcer does not do it. */
static void recapture(struct work_struct *work)
{
	struct ctm_process **v;
	unsigned int i, n = ctm_process_collect(is_held, NULL, &v);

	for (i = 0; i < n; i++) {
		ctm_hold_watchdogs(v[i]);
		ctm_recapture(v[i]);
	}
	ctm_process_collect_put(v, n);
}

static void enforce(struct work_struct *work)
{
	unsigned int held = 0;

	ctm_process_each_here(enforce_on, &held);
	if (held && !held_count)
		pr_warn("continuum: no renewal from the arbiter: protected processes are frozen\n");
	WRITE_ONCE(held_count, held);
	if (held)
		schedule_work(&recapture_work);
	queue_delayed_work(enforcer, &enforce_work, ENFORCE_EVERY);
}

static int set_fences(const struct ctm_arbiter *a)
{
	struct ctm_fence *list;

	if (a->count > CTM_FENCES_MAX)
		return -E2BIG;
	list = kvmalloc_array(a->count, sizeof(*list), GFP_KERNEL);
	if (!list)
		return -ENOMEM;
	if (copy_from_user(list, u64_to_user_ptr(a->fences), a->count * sizeof(*list))) {
		kvfree(list);
		return -EFAULT;
	}
	spin_lock(&permit_lock);
	swap(fences, list);
	fence_count = a->count;
	fences_until = a->asked_ns ? a->asked_ns + CTM_FENCE_NOTICE : 0;
	spin_unlock(&permit_lock);
	kvfree(list);
	return 0;
}

static int change_permit(const struct ctm_arbiter *a, u64 now, bool hosts)
{
	lockdep_assert_held(&permit_lock);
	switch (a->op) {
	case CTM_ARBITER_GET:
	case CTM_ARBITER_FENCES:
		return 0;
	case CTM_ARBITER_SET:
		if (!a->timeout_ms)
			return -EINVAL;
		if (!permit.timeout)
			permit.used = hosts;
		ctm_permit_set_timeout(&permit, a->timeout_ms * CTM_FENCE_MS, now);
		strscpy(problem, a->problem, sizeof(problem));
		return 0;
	case CTM_ARBITER_RENEW:
		ctm_permit_renew(&permit, a->asked_ns, a->revision, now);
		return 0;
	case CTM_ARBITER_VOID:
		if (permit.used)
			strscpy(incident, a->incident, sizeof(incident));
		ctm_permit_void(&permit);
		return 0;
	default:
		return -EINVAL;
	}
}

int ctm_permit_call(struct ctm_arbiter *a)
{
	u64 now = ktime_get_boottime_ns();
	bool hosts;
	int err;

	if (a->op != CTM_ARBITER_GET && !capable(CAP_SYS_ADMIN))
		return -EPERM;
	if (!ctm_node_is_up())
		return -ENETDOWN;
	if (a->asked_ns > now)
		return -EINVAL;
	err = a->op == CTM_ARBITER_FENCES ? set_fences(a) : 0;
	if (err)
		return err;
	hosts = a->op == CTM_ARBITER_SET && ctm_process_count_here();
	spin_lock(&permit_lock);
	now = ktime_get_boottime_ns();		/* no lapse that anyone has seen may be missed */
	err = change_permit(a, now, hosts);
	a->timeout_ms = div_u64(permit.timeout, CTM_FENCE_MS);
	a->left_ms = permit.deadline > now ? div_u64(permit.deadline - now, CTM_FENCE_MS) : 0;
	a->revision = permit.revision;
	a->count = fence_count;
	strscpy(a->problem, problem, sizeof(a->problem));
	strscpy(a->incident, incident, sizeof(a->incident));
	spin_unlock(&permit_lock);
	a->held = READ_ONCE(held_count);
	a->node = ctm_node_id();
	a->boot = ctm_node_boot();
	if (!err && a->op != CTM_ARBITER_GET)
		mod_delayed_work(enforcer, &enforce_work, 0);
	return err;
}

void ctm_permit_reset(void)
{
	spin_lock(&permit_lock);
	ctm_permit_void(&permit);
	permit.timeout = 0;
	fence_count = 0;
	problem[0] = 0;
	incident[0] = 0;
	spin_unlock(&permit_lock);
}

int ctm_permit_init(void)
{
	INIT_DELAYED_WORK(&enforce_work, enforce);
	INIT_WORK(&recapture_work, recapture);
	/* The rescuer thread keeps the deadline when memory is short. */
	enforcer = alloc_workqueue("ctm_permit", WQ_UNBOUND | WQ_HIGHPRI | WQ_MEM_RECLAIM, 1);
	return enforcer ? 0 : -ENOMEM;
}

void ctm_permit_exit(void)
{
	cancel_delayed_work_sync(&enforce_work);
	cancel_work_sync(&recapture_work);
	destroy_workqueue(enforcer);
	kvfree(fences);
}
