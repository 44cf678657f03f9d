// SPDX-License-Identifier: GPL-2.0
/*
 * CTM_IOC_RECOVER: an operator resolves a process that is in limbo.
 *
 * By the nature of limbo, no node knows where the copies of the process are. So the ioctl asks
 * every reachable node, first for a source's copy, which has the most information, and then for a
 * destination's copy. If there is neither, the home node declares the process lost. This file
 * keeps no state.
 */
#include <linux/mm.h>
#include <linux/slab.h>

#include "lifecycle/location.h"
#include "migrate/dest.h"
#include "migrate/internal.h"
#include "migrate/recover.h"
#include "migrate/source.h"
#include "net/peers.h"
#include "process/access.h"
#include "process/route.h"

#define RECOVER_MS	25000
#define RESTART_MS	15000	/* with the saving of the decision, less than RECOVER_MS */
#define NODES_MAX	4096u

enum which { AT_SOURCE, AT_DESTINATION, AT_HOME, WHICH_MAX };

static void await_restart(struct ctm_process *p, char *why)
{
	wait_event_timeout(p->wait, READ_ONCE(p->ended) || !READ_ONCE(p->restarting),
			   msecs_to_jiffies(RESTART_MS));
	spin_lock(&p->lock);
	if (p->ended)
		snprintf(why, CTM_REASON_MAX, "host lost: %s", p->protection.problem);
	else
		snprintf(why, CTM_REASON_MAX,
			 "%s on %s from its last checkpoint; what it has done since is done again",
			 p->restarting ? "is being restarted" : "runs", ctm_node_name());
	spin_unlock(&p->lock);
}

/* No copy was found, so the home node declares the process lost. */
static int declare_lost(struct ctm_process *p, const struct ctm_caller *by, char *why)
{
	bool saved = ctm_process_is_stalled(p);
	int err;

	if (!ctm_process_is_home(p))
		return -ENOENT;
	if (!(by->flags & CTM_CALLER_ADMIN) && by->uid != p->uid)
		return -EPERM;
	err = READ_ONCE(p->restarting) ? 0 : ctm_process_lost(p);
	if (err == -EINVAL)
		strscpy(why, "it is not in limbo", CTM_REASON_MAX);
	if (err == -ENOSPC || err == -EUCLEAN || err == -ETIME) {
		snprintf(why, CTM_REASON_MAX, "its home cannot save the decision: %s",
			 err == -ENOSPC ? "the disk of /var/lib/continuum is full" :
			 err == -ETIME ? "continuumd does not answer there" :
			 "see continuumd's log there");
		return -EIO;
	}
	if (!err && saved)
		strscpy(why, "given up; root can still restore its checkpoint", CTM_REASON_MAX);
	else if (!err && ctm_process_is_protected(p))
		await_restart(p, why);
	else if (!err)
		strscpy(why, "no reachable node has a copy of it: host lost", CTM_REASON_MAX);
	return err;
}

int ctm_serve_recover(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct ctm_recover_call *c = req;
	const struct ctm_caller *by = &c->route.by;
	struct ctm_process *p;
	char *why = resp;
	int err;

	if (c->which >= WHICH_MAX)
		return -EBADMSG;
	memset(why, 0, CTM_REASON_MAX);
	*resp_len = CTM_REASON_MAX;
	if (c->which == AT_DESTINATION)
		return ctm_mig_dst_recover(c->route.gpid, by, why);
	p = ctm_process_find(c->route.gpid);
	if (!p)
		return -ENOENT;
	err = c->which == AT_SOURCE ? ctm_source_recover(p, by, why) : declare_lost(p, by, why);
	if (!err && !ctm_process_is_home(p) && READ_ONCE(p->here))
		ctm_process_tell_home(p);	/* home saves the decision, if it can be reached */
	ctm_process_put(p);
	return err;
}

/* The first node that has the requested kind of copy decides the result. */
static int recover_on_any_node(struct ctm_recover_call *c, const u32 *ids, unsigned int n,
			       char *why)
{
	unsigned int i;
	size_t len;
	int err;

	for (i = 0; i < n; i++) {
		len = CTM_REASON_MAX;
		err = ctm_rpc(ids[i], CTM_RPC_RECOVER, c, sizeof(*c), why, &len, RECOVER_MS);
		if (!err || err == -EPERM || err == -EINVAL || err == -ETIMEDOUT || err == -EBUSY ||
		    err == -EIO)
			return err;
		if (fatal_signal_pending(current))
			return -EINTR;
	}
	return -ENOENT;
}

int ctm_recover(struct ctm_target *arg)
{
	struct ctm_recover_call c = { .route.gpid = arg->gpid };
	u32 home = ctm_home_of(arg->gpid);
	unsigned int n;
	u32 *ids;
	int err;

	if (!arg->gpid)
		return -EINVAL;
	if (!ctm_node_is_up())
		return -ENETDOWN;
	ids = kvmalloc_array(NODES_MAX + 1, sizeof(*ids), GFP_KERNEL_ACCOUNT);
	if (!ids)
		return -ENOMEM;
	ctm_caller_current(&c.route.by);
	ids[0] = ctm_node_id();
	n = 1 + ctm_peers(ids + 1, NODES_MAX);
	err = recover_on_any_node(&c, ids, n, arg->reason);
	if (err == -ENOENT) {
		c.which = AT_DESTINATION;
		err = recover_on_any_node(&c, ids, n, arg->reason);
	}
	if (err == -ENOENT) {
		c.which = AT_HOME;
		err = recover_on_any_node(&c, &home, 1, arg->reason);
	}
	kvfree(ids);
	arg->reason[CTM_REASON_MAX - 1] = 0;
	if (err == -ENOENT) {
		strscpy(arg->reason, "no reachable node has it in limbo", sizeof(arg->reason));
		err = -ESRCH;
	} else if (err == -EPERM) {
		strscpy(arg->reason, "only its owner or root may do that", sizeof(arg->reason));
	} else if (err == -EBUSY) {
		strscpy(arg->reason,
			"its handoff is still running or querying the other node; try again in a minute",
			sizeof(arg->reason));
	} else if (err == -ETIMEDOUT) {
		strscpy(arg->reason, "it did not start in time; check its state again",
			sizeof(arg->reason));
	}
	return err;
}
