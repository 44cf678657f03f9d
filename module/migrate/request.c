// SPDX-License-Identifier: GPL-2.0
/*
 * Requests to migrate or to explain a process, from a caller on any node or from the load balancer.
 *
 * This file routes a request to the host, chooses the destination and repeats attempts that may
 * succeed the next time. source.c carries out each attempt.
 */
#include <linux/sched/signal.h>
#include <linux/slab.h>
#include <linux/uaccess.h>

#include "base/strerror.h"
#include "lifecycle/ttl.h"
#include "migrate/internal.h"
#include "migrate/request.h"
#include "migrate/source_internal.h"
#include "net/peers.h"
#include "process/access.h"
#include "process/freeze.h"
#include "process/recall.h"
#include "process/route.h"
#include "process/usage.h"

#define MIGRATE_CALL_MS		(24 * 60 * 60 * 1000)	/* a dead peer ends the call earlier */
#define EXPLAIN_CALL_MS		(2 * 60 * 1000)
#define SURVEY_MS		5000	/* explain asks no further nodes after this time */
#define SURVEY_NODES		8
#define TRIES			5
#define RETRY_MS		150	/* the delay grows by this with each retry */
#define RECALL_MS		30000	/* wait for a process that is on its way home */
#define RECALL_STEP_MS		100
#define ARRIVAL_MS		10000	/* wait for RELEASED from the previous source */

static const struct ctm_source_policy *policy;	/* set at module init */

static int choose_target(struct ctm_process *p, const char *name, struct ctm_peer_info *out,
			 char *why)
{
	u32 id;

	if (!strcmp(name, "home")) {
		if (!ctm_peer_by_id(ctm_home_of(p->gpid), out))
			goto found;
		strscpy(why, "its home is not known here", CTM_REASON_MAX);
		return -EHOSTUNREACH;
	}
	if (name[0] && strcmp(name, "any")) {
		if (!ctm_peer_by_name(name, out))
			goto found;
		snprintf(why, CTM_REASON_MAX, "%s: no such node (see continuumctl peers)", name);
		return -EHOSTUNREACH;
	}
	id = policy ? policy->choose(p) : 0;
	if (id && !ctm_peer_by_id(id, out))
		return 0;
	strscpy(why, "no other node can take it (see continuumctl explain)", CTM_REASON_MAX);
	return -EXDEV;
found:
	if (out->id == ctm_node_id()) {
		snprintf(why, CTM_REASON_MAX, "it runs on %s already", out->name);
		return -EINVAL;
	}
	if (out->state == CTM_PEER_DEAD || out->state == CTM_PEER_LEFT) {
		snprintf(why, CTM_REASON_MAX, "%s does not answer", out->name);
		return -EHOSTUNREACH;
	}
	return 0;
}

/* Who asks for a migration. */
enum asker {
	OUTSIDE,
	ALONE,		/* the only task of the process, which dumps itself */
	INSIDE,		/* one of several tasks, which waits while a worker dumps them all */
	TRIAL,		/* explain, about the node that a migration would go to */
	SURVEY,		/* explain, about another node */
};

/* The freezer sends a signal to all tasks of the process, so only SIGKILL can end their waits. */
static int wait_state(enum asker who)
{
	return who == INSIDE ? TASK_KILLABLE : TASK_INTERRUPTIBLE;
}

static bool is_member(const struct ctm_process *p)
{
	bool ret;

	rcu_read_lock();
	ret = ctm_process_under(current) == p;
	rcu_read_unlock();
	return ret;
}

static int try_migrate(struct ctm_process *p, const char *node, const struct ctm_caller *by,
		       enum asker who, bool late, struct ctm_migrate *out, bool *again)
{
	struct ctm_mig_src *j = ctm_source_new(p, by);
	bool self = who == ALONE, killed;
	int err;

	*again = false;
	if (j == ERR_PTR(-EBUSY))
		strscpy(out->reason,
			"too many of its owner's processes are leaving this node: try again",
			sizeof(out->reason));
	if (IS_ERR(j))
		return PTR_ERR(j);
	j->self = self;
	j->late = late;
	j->trial = j->cap.trial = who == TRIAL || who == SURVEY;
	/* A freeze would interrupt a member that asks about its own process. */
	j->shallow = who == SURVEY || (j->trial && is_member(p));
	j->more = !late;
	j->cluster = out->flags & CTM_MIGRATE_CLUSTER;
	j->resume = out->flags & (CTM_MIGRATE_RESUME | CTM_MIGRATE_SUSPENDED);
	j->flags = out->flags;
	j->max_downtime_ms = out->max_downtime_ms;
	j->bandwidth = out->bandwidth;
	j->cap.self = self;
	j->cap.forced = out->flags & CTM_MIGRATE_FORCE ? CTM_NEEDS_FORCED : 0;
	j->cap.fetched = out->flags & CTM_MIGRATE_FETCH;
	j->cap.by = self ? NULL : &j->by;
	j->cap.caller = who == INSIDE ? get_task_struct(current) : NULL;
	j->cap.may_retry = j->more;
	err = choose_target(p, node, &j->target, out->reason);
	if (err)
		goto out_put;
	err = j->cluster ? ctm_expiry_hop(p) : 0;
	if (err) {
		strscpy(out->reason, "its time to live is over: it is destroyed",
			sizeof(out->reason));
		goto out_put;
	}
	err = ctm_source_claim(j);
	if (err) {
		strscpy(out->reason, err == -EBUSY ? "it is already being migrated" :
			err == -EINVAL ? "it is suspended: continuumctl resume it first" :
			"it does not run here", sizeof(out->reason));
		goto out_put;
	}
	if (self) {
		ctm_source_run(j);
	} else {
		kref_get(&j->ref);
		ctm_source_queue(j);
		if (who == INSIDE ? wait_for_completion_killable(&j->done) :
				    wait_for_completion_interruptible(&j->done)) {
			WRITE_ONCE(j->more, false);	/* no retry follows, so report a failure */
			err = -EINTR;
			goto out_put;
		}
	}
	err = j->err;
	killed = j->killed;
	*again = ctm_source_will_retry(j);
	out->downtime_ns = j->result->downtime_ns;
	out->total_ns = j->result->total_ns;
	out->bytes = j->result->bytes;
	out->rounds = j->result->rounds;
	strscpy(out->node, j->target.name, sizeof(out->node));
	strscpy(out->reason, err ? j->why : "", sizeof(out->reason));
	if (killed)			/* the caller is the old copy */
		send_sig(SIGKILL, current, 1);
out_put:
	ctm_source_put(j);
	return err;
}

/*
 * Migrate a local process, and retry after transient failures:
 *
 * - The process opened a file between the OFFER and the freeze, so it is unknown whether the
 *   destination has it. The next attempt asks, unless the file is closed by then.
 * - The process mapped the address range that was announced for the restorer.
 * - A thread was frozen at a point from which it cannot be restored.
 *
 * The last attempt freezes the process first. Its downtime is longer, but nothing can change.
 */
static int migrate_here(struct ctm_process *p, const char *node, const struct ctm_caller *by,
			enum asker who, struct ctm_migrate *out)
{
	unsigned int tries = who == TRIAL || who == SURVEY ? 2 : TRIES, made = 0;
	bool again;
	int err = who == ALONE || who == INSIDE ? 0 : ctm_may_act(p, by);

	if (err) {
		strscpy(out->reason, err == -EPERM ? "only its owner or root may move it" :
			"it is ending", sizeof(out->reason));
		return err;
	}
	if (out->flags & (CTM_MIGRATE_PROGRESS | CTM_MIGRATE_CANCEL))
		return ctm_source_watch(p, by, out);
	/* The request can come before the RELEASED of the previous migration, or during a trial. */
	if (wait_event_interruptible_timeout(p->wait,
					     !READ_ONCE(p->arriving) && !ctm_source_in_trial(p),
					     msecs_to_jiffies(ARRIVAL_MS)) < 0)
		return -EINTR;
	if (who == OUTSIDE || who == INSIDE)
		WRITE_ONCE(p->precopy_failures, 0);
	for (;;) {
		err = try_migrate(p, node, by, who, tries == 1, out, &again);
		if (!again || who == SURVEY)
			return err;
		out->reason[0] = '\0';	/* the process may end before the next attempt */
		tries--;
		/* Each attempt uses up a standby keeper, which takes a moment to replace. */
		set_current_state(wait_state(who));
		if (schedule_timeout(msecs_to_jiffies(++made * RETRY_MS)))
			return -EINTR;
	}
}

int ctm_migrate_async(struct ctm_process *p, const struct ctm_migration_order *d)
{
	struct ctm_caller by = { .flags = CTM_CALLER_ADMIN };
	struct ctm_mig_src *j;
	int err;

	if (d->unless_pinned && READ_ONCE(p->flags) & CTM_ADOPT_PIN)
		return -EBUSY;
	err = d->cluster ? ctm_expiry_hop(p) : 0;
	if (err)
		return err;
	j = ctm_source_new(p, &by);
	if (IS_ERR(j))
		return PTR_ERR(j);
	j->cluster = d->cluster;
	j->unless_pinned = d->unless_pinned;
	j->flags = d->at_once ? CTM_MIGRATE_STOP_AND_COPY : 0;
	/* There is only one attempt, and children come and go, so freeze a tree first. */
	j->late = d->frozen || !list_empty(&j->leader->children);
	j->cap.may_retry = !j->late;	/* the caller may retry with d->frozen */
	err = ctm_peer_by_id(d->target, &j->target);
	if (!err)
		err = ctm_source_claim(j);
	if (err) {
		ctm_source_put(j);
		return err;
	}
	j->ended = d->ended;
	ctm_source_queue(j);	/* the work takes over our reference */
	return 0;
}

void ctm_source_policy(const struct ctm_source_policy *p)
{
	WRITE_ONCE(policy, p);
}

/* ---- requests from any node ---- */

int ctm_serve_migrate(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	struct ctm_migrate_call c;
	struct ctm_migrate *out = resp;
	struct ctm_process *p;
	bool recalled;
	int err;

	memcpy(&c, req, sizeof(c));
	c.node[CTM_NAME_MAX - 1] = 0;
	if (c.flags & ~(CTM_MIGRATE_FLAGS | CTM_MIGRATE_URGENT) ||
	    (c.bandwidth && c.bandwidth < CTM_BANDWIDTH_MIN))
		return -EBADMSG;
	err = ctm_route_pass(CTM_RPC_MIGRATE, req, len, resp, resp_len, &p, MIGRATE_CALL_MS);
	if (err != 1)
		return err;
	memset(out, 0, sizeof(*out));
	if (c.flags & CTM_MIGRATE_URGENT)
		ctm_source_give_way(p);
	out->flags = c.flags;
	out->max_downtime_ms = c.max_downtime_ms;
	out->bandwidth = c.bandwidth;
	*resp_len = sizeof(*out);
	recalled = READ_ONCE(p->recall.running);
	err = migrate_here(p, c.node, &c.route.by, OUTSIDE, out);
	if (err == -EBUSY && (recalled || READ_ONCE(p->recall.running)))
		err = -EINPROGRESS;
	ctm_process_put(p);
	return err;
}

/* If so, it stays so: no other task exists that could create one. */
static bool is_alone(struct ctm_process *p)
{
	struct task_struct **tasks;
	int n = ctm_tasks(p, &tasks);

	if (n > 0)
		ctm_tasks_put(tasks, n);
	return n == 1 && thread_group_empty(current) && list_empty(&current->children) &&
	       task_tgid(current) == p->leader;
}

static int migrate_self(struct ctm_migrate *arg)
{
	struct ctm_process *p = ctm_process_of_task(current);
	struct ctm_caller by;
	int err;

	if (!p)
		return -ESRCH;
	ctm_caller_current(&by);
	err = migrate_here(p, arg->node, &by, is_alone(p) ? ALONE : INSIDE, arg);
	ctm_process_put(p);
	return err;
}

/* The freeze would interrupt a member that waits as other callers do. */
static bool is_own(u64 gpid)
{
	struct ctm_process *p = ctm_process_of_task(current);
	bool ret = p && p->gpid == gpid;

	ctm_process_put(p);
	return ret;
}

/* A recall is not the caller's doing, so the request waits for it and follows the process home. */
static int route_request(struct ctm_migrate_call *c, struct ctm_migrate *out, size_t *len)
{
	unsigned long until = jiffies + msecs_to_jiffies(RECALL_MS);
	int err;

	for (;;) {
		*len = sizeof(*out);
		err = ctm_route(CTM_RPC_MIGRATE, c, sizeof(*c), out, len, MIGRATE_CALL_MS);
		if (err != -EINPROGRESS)
			return err;
		if (time_after(jiffies, until) ||
		    schedule_timeout_interruptible(msecs_to_jiffies(RECALL_STEP_MS)))
			return -EBUSY;
	}
}

int ctm_migrate(struct ctm_migrate *arg)
{
	struct ctm_migrate_call c = {
		.route.gpid = arg->gpid, .flags = arg->flags,
		.max_downtime_ms = arg->max_downtime_ms, .bandwidth = arg->bandwidth,
	};
	struct ctm_migrate *out;
	size_t len;
	int err;

	arg->node[CTM_NAME_MAX - 1] = 0;
	if (arg->flags & (CTM_MIGRATE_CLUSTER | CTM_MIGRATE_FETCH | CTM_MIGRATE_RECALL) &&
	    !capable(CAP_SYS_ADMIN))
		return -EPERM;
	if (arg->bandwidth && arg->bandwidth < CTM_BANDWIDTH_MIN)
		return -EINVAL;
	if (!arg->gpid || is_own(arg->gpid))
		return migrate_self(arg);
	out = kzalloc(sizeof(*out), GFP_KERNEL_ACCOUNT);
	if (!out)
		return -ENOMEM;
	memcpy(c.node, arg->node, sizeof(c.node));
	err = route_request(&c, out, &len);
	if (len == sizeof(*out)) {
		arg->downtime_ns = out->downtime_ns;
		arg->total_ns = out->total_ns;
		arg->bytes = out->bytes;
		arg->rounds = out->rounds;
		arg->progress = out->progress;
		strscpy(arg->node, out->node, sizeof(arg->node));
		strscpy(arg->reason, out->reason, sizeof(arg->reason));
	} else if (err == -ECONNRESET) {
		strscpy(arg->reason,
			"lost contact with its host or home: continuumctl ps shows where it is",
			sizeof(arg->reason));
	}
	kfree(out);
	return err;
}

/* ---- explain ---- */

/* Return why a migration to @node would fail, or NULL. The text is in @result. */
static const char *run_trial(struct ctm_explain_ctx *x, const char *node, enum asker who,
			     struct ctm_migrate *result)
{
	int err;

	memset(result, 0, sizeof(*result));
	err = migrate_here(x->p, node, x->by, who, result);
	if (err == -CTM_HO_TRIAL_PASSED)
		return NULL;
	if (!result->reason[0])
		strscpy(result->reason, ctm_error_string(err), sizeof(result->reason));
	return result->reason;
}

/* Report which nodes, other than @chosen, would refuse the process. */
static void survey_peers(struct ctm_explain_ctx *x, const char *chosen, struct ctm_migrate *result)
{
	unsigned long until = jiffies + msecs_to_jiffies(SURVEY_MS);
	struct ctm_peer_row *rows;
	int i, asked = 0, n = ctm_peer_rows(&rows);

	for (i = 0; i < n && asked < SURVEY_NODES && time_before(jiffies, until); i++) {
		const struct ctm_peer_info *peer = &rows[i].info;

		if (peer->state != CTM_PEER_ALIVE || peer->id == ctm_node_id() ||
		    !strcmp(peer->name, chosen))
			continue;
		asked++;
		if (run_trial(x, peer->name, SURVEY, result))
			ctm_note(x, "note", "a move to %s would fail: %s", peer->name,
				 result->reason);
	}
	if (n >= 0)
		kvfree(rows);
}

/* Without @node, the trial goes to the node that "migrate" would choose. */
static noinline_for_stack int explain_destination(struct ctm_explain_ctx *x, const char *node)
{
	struct ctm_migrate *result = kzalloc(sizeof(*result), GFP_KERNEL_ACCOUNT);
	char chosen[CTM_NAME_MAX];
	bool named = node[0] && strcmp(node, "any");

	if (!result)
		return -ENOMEM;
	if (run_trial(x, node, TRIAL, result)) {
		if (named || !result->node[0])
			ctm_stop(x, "%s", result->reason);
		else
			ctm_stop(x, "a move to %s would fail: %s", result->node, result->reason);
	}
	strscpy(chosen, result->node, sizeof(chosen));
	if (!node[0] && !READ_ONCE(x->p->under_way))
		survey_peers(x, chosen, result);
	kfree(result);
	return 0;
}

static int explain_without_waiting(struct ctm_explain_ctx *x)
{
	int err, fd;

	if (!mutex_trylock(&x->p->op_lock))
		return ctm_explain_beside(x);
	err = ctm_source_explain(x);
	/* A stopping node suspends a process before it saves it. */
	fd = err || x->checkpoint ? -1 : ctm_reused_fd(x->p);
	if (fd >= 0)
		ctm_stop(x, CTM_REUSED_FD, fd);
	mutex_unlock(&x->p->op_lock);
	return err;
}

/* A process that cannot leave a stopping node gets a checkpoint. Say what would prevent that. */
static noinline_for_stack int explain_unsaved(struct ctm_explain_ctx *x)
{
	char *buf = kmalloc(CTM_REASON_MAX, GFP_KERNEL);
	struct ctm_explain_ctx saving = {
		.p = x->p, .leader = x->leader, .at_home = x->at_home, .checkpoint = true,
		.buf = buf, .room = CTM_REASON_MAX, .stop = x,
	};
	int err = buf ? explain_without_waiting(&saving) : -ENOMEM;

	if (!err && saving.blockers && (saving.frozen || !saving.unsure))
		ctm_note(x, "unsaved", "%s", saving.first);
	kfree(buf);
	return err;
}

static const char *describe_recall(struct ctm_process *p)
{
	bool held_up;

	if (ctm_process_is_home(p))
		return "the valve keeps it here for now";
	spin_lock(&p->lock);
	held_up = ctm_recall_is_held_up(p);
	spin_unlock(&p->lock);
	return held_up ? "it waits while its home is away, drained or full" :
			 "it is on its way there";
}

/* No trial is made unless @by says who asks. */
static int explain_here(struct ctm_process *p, const char *node, const struct ctm_caller *by,
			struct ctm_explain_answer *out, size_t room)
{
	struct ctm_explain_ctx x = { .p = p, .buf = out->text, .room = room - sizeof(*out),
				     .at_home = ctm_process_is_home(p), .by = by, .reboot = !by };
	struct ctm_peer_info target;
	struct ctm_info info;
	const char *recalled = ctm_recall_reason(p);
	char why[CTM_REASON_MAX];
	int err;

	x.leader = ctm_process_leader(p);
	if (!x.leader)
		return -ESRCH;
	/* Do not wait for a migration in progress. Its references make all files look shared. */
	if (by && READ_ONCE(p->under_way) && !ctm_source_in_trial(p)) {
		ctm_stop(&x, "it is already being migrated");
		err = 0;
	} else {
		err = explain_without_waiting(&x);
	}
	if (x.reads_clock)
		ctm_stop(&x, CTM_READS_CLOCK);
	if (!err && x.reboot)
		err = explain_unsaved(&x);
	if (!err && p->flags & CTM_ADOPT_PIN)
		ctm_note(&x, "note", "it is pinned: the cluster does not move it by itself");
	if (!err && recalled)
		ctm_note(&x, "note", "it %s, which works only at home: %s", recalled,
			 describe_recall(p));
	if (!err && !x.blockers && by) {
		err = explain_destination(&x, node);
	} else if (!err && node[0]) {
		if (choose_target(p, node, &target, why) ||
		    ctm_abi_may_send(&target.abi, ctm_process_needs(p, true), why))
			ctm_stop(&x, "%s", why);
	}
	if (!err && policy && !node[0])
		policy->advise(p, &x);
	ctm_process_info(p, &info);
	out->rss = ctm_source_size(p, x.leader, info.rss);
	put_task_struct(x.leader);
	out->blockers = x.blockers;
	out->needed = x.len;
	return err;
}

int ctm_serve_explain(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	struct ctm_explain_call c;
	struct ctm_explain_answer *out = resp;
	struct ctm_process *p;
	int err;

	memcpy(&c, req, sizeof(c));
	c.node[CTM_NAME_MAX - 1] = 0;
	err = ctm_route_pass(CTM_RPC_EXPLAIN, req, len, resp, resp_len, &p, EXPLAIN_CALL_MS);
	if (err != 1)
		return err;
	memset(out, 0, sizeof(*out));
	err = ctm_may_act(p, &c.route.by);
	if (!err)
		err = explain_here(p, c.node, &c.route.by, out, *resp_len);
	*resp_len = sizeof(*out) + min_t(size_t, out->needed, *resp_len - sizeof(*out));
	ctm_process_put(p);
	return err;
}

/* While the process is away, home has the files that matter. */
static int explain_reboot(u64 gpid, struct ctm_explain_answer *out, size_t *len)
{
	struct ctm_explain_ctx x = { .buf = out->text, .room = *len - sizeof(*out) };
	struct ctm_caller by;
	int err = 0;

	ctm_caller_current(&by);
	x.p = ctm_process_find(gpid);
	if (!x.p || !ctm_process_is_home(x.p) || READ_ONCE(x.p->ended))
		err = -ESRCH;
	else if (!(by.flags & CTM_CALLER_ADMIN))
		err = -EPERM;
	else if (READ_ONCE(x.p->here))
		err = explain_here(x.p, "", NULL, out, *len);
	if (!err) {
		x.len = out->needed;
		x.reboot = !READ_ONCE(x.p->here);	/* list the temporary files once */
		err = ctm_explain_home_reboot(&x);
	}
	out->needed = x.len;
	*len = sizeof(*out) + min(x.len, x.room);
	ctm_process_put(x.p);
	return err;
}

int ctm_explain(struct ctm_explain *arg)
{
	struct ctm_explain_call c = { .route.gpid = arg->gpid };
	struct ctm_explain_answer *out;
	size_t len = CTM_RPC_MAX, text;
	int err;

	if (arg->buf_len > CTM_RPC_MAX)
		return -EINVAL;
	arg->node[CTM_NAME_MAX - 1] = 0;
	memcpy(c.node, arg->node, sizeof(c.node));
	out = kvzalloc(len, GFP_KERNEL_ACCOUNT);
	if (!out)
		return -ENOMEM;
	err = arg->flags & CTM_EXPLAIN_REBOOT ? explain_reboot(arg->gpid, out, &len) :
	      ctm_route(CTM_RPC_EXPLAIN, &c, sizeof(c), out, &len, EXPLAIN_CALL_MS);
	if (err || len < sizeof(*out))
		goto out;
	text = min_t(size_t, len - sizeof(*out), arg->buf_len);
	if (copy_to_user(u64_to_user_ptr(arg->buf), out->text, text))
		err = -EFAULT;
	arg->needed = out->needed;
	arg->blockers = out->blockers;
	arg->rss_bytes = out->rss;
out:
	kvfree(out);
	return err;
}
