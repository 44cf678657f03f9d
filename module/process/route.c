// SPDX-License-Identifier: GPL-2.0
/*
 * Routes an RPC to the node on which a process runs.
 *
 * A routed RPC is handled here if the process is here. Otherwise it goes to the home node, which
 * forwards it to the last known host. During a migration no host has the process for a moment, so
 * the home node retries until it has arrived.
 */
#include <linux/delay.h>
#include <linux/slab.h>

#include "base/node.h"
#include "net/transport.h"
#include "process/access.h"
#include "process/route.h"
#include "process/usage.h"

#define HOPS_MAX	3
#define IN_TRANSIT_MS	5000
#define IN_TRANSIT_STEP_MS	25
#define WAIT_SLICE_MS	1000	/* short, because neither a signal nor "down" may end a slice */

/* ---- routing ---- */

int ctm_route(enum ctm_rpc_type type, void *req, size_t req_len, void *resp, size_t *resp_len,
	      unsigned int timeout_ms)
{
	struct ctm_route *r = req;
	struct ctm_process *p;
	u32 node;

	if (!ctm_node_is_up())
		return -ENETDOWN;
	ctm_caller_current(&r->by);
	p = ctm_process_find(r->gpid);
	node = p ? ctm_node_id() : ctm_home_of(r->gpid);
	ctm_process_put(p);
	return ctm_rpc(node, type, req, req_len, resp, resp_len, timeout_ms);
}

/* Return 1 to handle the RPC here, 0 to forward it to *@node, or a negative errno. */
static int next_hop(struct ctm_process *p, u32 *node)
{
	int where = 0;

	spin_lock(&p->lock);
	if (p->here && !(p->committed && p->under_way))
		where = 1;
	else if (ctm_process_is_parked(p) || p->restarting)
		where = 1;
	else if (p->ended)
		where = ctm_process_is_home(p) ? 1 : -ESRCH;
	else if (ctm_process_is_home(p))
		*node = p->host;
	else
		*node = ctm_home_of(p->gpid);
	spin_unlock(&p->lock);
	return where;
}

static int forward_rpc(struct ctm_process *p, enum ctm_rpc_type type, const void *req,
		       size_t req_len, void *resp, size_t *resp_len, unsigned int timeout_ms)
{
	unsigned long give_up = jiffies + msecs_to_jiffies(IN_TRANSIT_MS);
	size_t room = *resp_len;
	struct ctm_route *r;
	u32 node = 0;
	void *copy;
	int err;

	copy = kmemdup(req, req_len, GFP_KERNEL_ACCOUNT);
	if (!copy)
		return -ENOMEM;
	r = copy;
	r->by.hops++;
	do {
		err = next_hop(p, &node);
		if (err)
			break;
		err = -EAGAIN;
		if (node != ctm_node_id()) {
			*resp_len = room;
			err = ctm_rpc(node, type, copy, req_len, resp, resp_len, timeout_ms);
		}
		if (err != -ESRCH && err != -EAGAIN)
			break;
		msleep(IN_TRANSIT_STEP_MS);	/* it has left that node, or not yet arrived */
	} while (time_before(jiffies, give_up));
	if (err == 1)		/* it has come here meanwhile, and the caller answers */
		*resp_len = room;
	kfree(copy);
	return err;
}

int ctm_route_pass(enum ctm_rpc_type type, const void *req, size_t req_len, void *resp,
		   size_t *resp_len, struct ctm_process **out, unsigned int timeout_ms)
{
	const struct ctm_route *r = req;
	struct ctm_process *p;
	int err;

	if (req_len < sizeof(*r))
		return -EBADMSG;
	p = ctm_process_find(r->gpid);
	if (!p)
		return -ESRCH;
	if (r->by.hops >= HOPS_MAX) {
		err = -ESRCH;
	} else {
		u32 node;

		err = next_hop(p, &node);
		if (!err)
			err = forward_rpc(p, type, req, req_len, resp, resp_len, timeout_ms);
	}
	if (err == 1) {
		*out = p;
		return 1;
	}
	ctm_process_put(p);
	return err;
}

/* ---- info ---- */

static int serve_info(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	struct ctm_process *p;
	int err;

	err = ctm_route_pass(CTM_RPC_INFO, req, len, resp, resp_len, &p, CTM_ROUTE_MS);
	if (!err || err == -ESRCH || err == -EBADMSG)
		return err;
	/* If the host does not answer, the home node reports what it knows. */
	if (err != 1) {
		p = ctm_process_find(((const struct ctm_route *)req)->gpid);
		if (!p || !ctm_process_is_home(p)) {
			ctm_process_put(p);
			return err;
		}
	}
	ctm_process_info(p, resp);
	*resp_len = sizeof(struct ctm_info);
	ctm_process_put(p);
	return 0;
}

int ctm_info(struct ctm_info *arg)
{
	struct ctm_route r = { .gpid = arg->gpid };
	size_t len = sizeof(*arg);
	struct ctm_process *p;
	int err;

	if (!arg->gpid) {
		p = ctm_process_of_task(current);
		if (!p)
			return -ESRCH;
		ctm_process_info(p, arg);
		ctm_process_put(p);
		return 0;
	}
	err = ctm_route(CTM_RPC_INFO, &r, sizeof(r), arg, &len, CTM_ROUTE_MS);
	if (err || len != sizeof(*arg))
		return err ?: -EPROTO;
	ctm_info_conceal(arg, &r.by);
	return 0;
}

/* ---- wait: asks the home node in time slices, so that no connection is held forever ---- */

/* The status is public, like the list of processes. The result is the job's own data. */
static void copy_exit(struct ctm_process *p, const struct ctm_caller *by, struct ctm_wait *out)
{
	spin_lock(&p->lock);
	*out = p->exit;
	if (by->uid != p->uid && !(by->flags & CTM_CALLER_ADMIN)) {
		out->result_len = 0;
		memset(out->result, 0, sizeof(out->result));
	}
	spin_unlock(&p->lock);
}

static int serve_wait(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct ctm_wait_call *c = req;
	struct ctm_process *p;
	long left;

	p = ctm_process_find(c->route.gpid);
	if (!p || !ctm_process_is_home(p)) {
		ctm_process_put(p);
		if (!ctm_node_is_up())
			return -ENETDOWN;
		/* The host turns to a new home before that has adopted the process. */
		return ctm_home_of(c->route.gpid) == ctm_node_id() ? -ESRCH : -EHOSTUNREACH;
	}
	left = wait_event_interruptible_timeout(p->wait,
						READ_ONCE(p->ended) || list_empty(&p->all),
						msecs_to_jiffies(min_t(u32, c->slice_ms,
								       WAIT_SLICE_MS)));
	/* The entry of a restore that has failed is marked as ended, but has no exit record. */
	if (READ_ONCE(p->ended) && READ_ONCE(p->exit.end)) {
		copy_exit(p, &c->route.by, resp);
		*resp_len = sizeof(p->exit);
		left = 0;
	} else {
		left = left < 0 ? -EINTR : -EAGAIN;
		*resp_len = 0;
	}
	ctm_process_put(p);
	return left;
}

int ctm_wait(struct ctm_wait *arg)
{
	struct ctm_wait_call c = { .route.gpid = arg->gpid };
	struct ctm_wait out;
	size_t len;
	int err;

	if (!ctm_node_is_up())
		return -ENETDOWN;
	ctm_caller_current(&c.route.by);
	c.slice_ms = arg->flags & CTM_WAIT_NOHANG ? 0 : WAIT_SLICE_MS;
	do {
		len = sizeof(out);
		err = ctm_rpc(ctm_home_of(arg->gpid), CTM_RPC_WAIT, &c, sizeof(c), &out, &len,
			      c.slice_ms + CTM_ROUTE_MS);
		if (signal_pending(current))
			return -EINTR;
	} while (err == -EAGAIN && c.slice_ms);
	if (err)
		return err;
	if (len != sizeof(out))
		return -EPROTO;
	out.gpid = arg->gpid;
	out.size = arg->size;
	out.flags = arg->flags;
	*arg = out;
	return 0;
}

bool ctm_await_home(struct ctm_process *p, int *err)
{
	u64 now = ktime_get_seconds();

	if (*err != -EHOSTUNREACH && *err != -ETIMEDOUT && *err != -ECONNRESET &&
	    *err != -ECONNREFUSED && *err != -ENETDOWN) {
		WRITE_ONCE(p->unanswered_since, 0);
		clear_bit(CTM_AWAITS_REPLY, &p->awaits);
		return false;
	}
	if (!READ_ONCE(p->unanswered_since))
		WRITE_ONCE(p->unanswered_since, now);
	*err = -EHOSTUNREACH;
	if (now - READ_ONCE(p->unanswered_since) <= ctm_home_timeout()) {
		set_bit(CTM_AWAITS_REPLY, &p->awaits);
		if (!schedule_timeout_interruptible(msecs_to_jiffies(WAIT_SLICE_MS)) &&
		    !signal_pending(current))
			return true;
		*err = -ERESTARTSYS;
	}
	clear_bit(CTM_AWAITS_REPLY, &p->awaits);
	return false;
}

const struct ctm_rpc_handler ctm_process_rpcs[] = {
	{ CTM_RPC_INFO,		sizeof(struct ctm_route),	serve_info },
	{ CTM_RPC_WAIT,		sizeof(struct ctm_wait_call),	serve_wait },
	{ }
};
