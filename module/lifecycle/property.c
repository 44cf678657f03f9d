// SPDX-License-Identifier: GPL-2.0
/*
 * The properties that an owner can set on a running process.
 *
 * The request is routed to the host. From then on the values migrate with the process.
 */
#include <linux/sched/signal.h>
#include <linux/string.h>

#include "base/node.h"
#include "lifecycle/internal.h"
#include "lifecycle/property.h"
#include "lifecycle/ttl.h"
#include "process/access.h"
#include "process/format.h"
#include "process/route.h"

static int out_of_range(char *why, const char *text)
{
	strscpy(why, text, CTM_REASON_MAX);
	return -EINVAL;
}

static int set_pin(struct ctm_process *p, u64 on, char *why)
{
	if (on > 1)
		return out_of_range(why, "pin: 0 or 1");
	spin_lock(&p->lock);
	if (on)
		p->flags |= CTM_ADOPT_PIN;
	else
		p->flags &= ~CTM_ADOPT_PIN;
	spin_unlock(&p->lock);
	return 0;
}

static int set_ttl(struct ctm_process *p, u64 ttl, char *why)
{
	if (!ttl || ttl > CTM_TTL_MAX)
		return out_of_range(why, "ttl: 1 to 1000000");
	ctm_expiry_set_ttl(p, ttl);
	return 0;
}

static int set_lease(struct ctm_process *p, u64 ms, char *why)
{
	if (ms > U32_MAX)
		return out_of_range(why, "lease: up to 4294967295 ms, or 0 for none");
	ctm_expiry_set_lease(p, ms);
	return 0;
}

static int set_waiting(struct ctm_process *p, u64 on, char *why)
{
	if (on > 1)
		return out_of_range(why, "waiting: 0 or 1");
	spin_lock(&p->lock);
	if (p->here)
		assign_bit(CTM_AWAITS_RELAY, &p->awaits, on);
	spin_unlock(&p->lock);
	return 0;
}

/*
 * At home, the member that wrote would have died in the page fault. Here it may be exiting with
 * status 0, so no other member must go on. A parent comes before its children in the list.
 */
static void stop_members(struct ctm_process *p)
{
	struct task_struct *leader = ctm_process_leader(p), *t;

	ctm_event_process(CTM_NL_EV_PROCESS_OUTAGE, p->gpid, ctm_node_id(),
			  "its home cannot read or write a mapped file");
	rcu_read_lock();
	if (leader)		/* others may outlive it for some seconds */
		kill_pid(task_tgid(leader), SIGBUS, 1);
	for_each_process(t)
		if (ctm_process_under(t) == p && !(leader && same_thread_group(t, leader)))
			send_sig(SIGKILL, t, 1);
	rcu_read_unlock();
	if (leader)
		put_task_struct(leader);
}

static int set_loss(struct ctm_process *p, u64 loss, char *why)
{
	bool restarts = ctm_process_can_restart(p);

	if (loss > CTM_LOSS_MAPPING)
		return out_of_range(why, "loss: 0 to 6");
	if (loss == CTM_LOSS_HOST && !restarts)
		return out_of_range(why, "its home would not restart it");
	spin_lock(&p->lock);
	if (loss == CTM_LOSS_LIKELY || loss == CTM_LOSS_MAPPING)
		p->flags |= CTM_ADOPT_LOSS;
	if (loss == CTM_LOSS_FILE || loss == CTM_LOSS_CALL)
		p->flags |= CTM_ADOPT_FILE_LOSS;
	p->host_stops |= loss == CTM_LOSS_HOST;
	if (loss < CTM_LOSS_CALL)
		p->loss_unknown = loss == CTM_LOSS_UNKNOWN;
	spin_unlock(&p->lock);
	/* A job that has only failed in a call goes on, unless it has a checkpoint. */
	if (loss > CTM_LOSS_UNKNOWN && restarts &&
	    (loss != CTM_LOSS_CALL || READ_ONCE(p->protection.saved_ns)))
		ctm_expiry_undo(p);
	if (loss == CTM_LOSS_MAPPING)
		stop_members(p);
	return 0;
}

static int set_here(struct ctm_process *p, u32 property, u64 value, char *why)
{
	if (p->ended || !READ_ONCE(p->here))
		return -ESRCH;
	switch (property) {
	case CTM_SET_PIN:
		return set_pin(p, value, why);
	case CTM_SET_TTL:
		return set_ttl(p, value, why);
	case CTM_SET_LEASE:
		return set_lease(p, value, why);
	case CTM_SET_WAITING:
		return set_waiting(p, value, why);
	case CTM_SET_LOSS:
		return set_loss(p, value, why);
	}
	return out_of_range(why, "no such property");
}

int ctm_serve_set(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct ctm_set_call *c = req;
	bool is_for_relay = c->property == CTM_SET_WAITING || c->property == CTM_SET_LOSS;
	struct ctm_process *p;
	char *why = resp;
	int err;

	err = ctm_route_pass(CTM_RPC_SET, req, len, resp, resp_len, &p, CTM_ROUTE_MS);
	if (err != 1)
		return err;
	memset(why, 0, CTM_REASON_MAX);
	err = ctm_may_act(p, &c->route.by);
	if (err == -EPERM)
		strscpy(why, "only its owner or root may do that", CTM_REASON_MAX);
	else if (!err && is_for_relay && !(c->route.by.flags & CTM_CALLER_ADMIN))
		err = -EPERM;
	else if (!err)
		err = set_here(p, c->property, c->value, why);
	if (!err && !is_for_relay)
		atomic_inc(&p->settings);	/* a migration has offered the old values */
	*resp_len = CTM_REASON_MAX;
	ctm_process_put(p);
	return err;
}

int ctm_property_set(struct ctm_set *arg)
{
	struct ctm_set_call c = {
		.route.gpid = arg->gpid, .property = arg->property, .value = arg->value,
	};
	size_t len = sizeof(arg->reason);
	int err;

	if (arg->pad)
		return -EINVAL;
	err = ctm_route(CTM_RPC_SET, &c, sizeof(c), arg->reason, &len, 2 * CTM_ROUTE_MS);
	arg->reason[CTM_REASON_MAX - 1] = 0;
	return err;
}
