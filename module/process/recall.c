// SPDX-License-Identifier: GPL-2.0
/*
 * Brings a process home for a call that works only there.
 *
 * A worker requests the migration, because the caller must be frozen with the other tasks. The
 * freeze interrupts the caller's wait, and the image records its call as one to restart. After a
 * failed migration the call is restarted on the same node, and asks again.
 *
 * p->lock protects p->recall, except for the reason.
 */
#include <linux/sched/signal.h>
#include <linux/slab.h>

#include "base/strerror.h"
#include "net/peers.h"
#include "process/format.h"
#include "process/recall.h"
#include "process/route.h"

#define HOLD_MS		10000	/* the load balancer leaves the process alone for this long */
#define BOUNCE_MS	120000	/* each return within this time doubles that, */
#define BOUNCES_MAX	8u	/* up to 43 minutes */
#define MIGRATE_MS	(30 * 60 * 1000)
#define PAUSE_MS	100	/* the pause between two requests grows by this with each failure */
#define FAILURES_MAX	20	/* before the pause stops growing and an outside task gives up */
#define REFUSALS_MAX	5	/* failures for which the process itself is the cause */
#define REFUSALS_LAST	25	/* the same for a call without an alternative: about 30 s */

static struct workqueue_struct *workers;

/* Some calls need home only on another node, such as those that pass descriptors. */
static void count_bounce(struct ctm_recall *r)
{
	unsigned long sent = READ_ONCE(r->sent) ? xchg(&r->sent, 0) : 0;

	if (sent)
		WRITE_ONCE(r->bounces, jiffies - sent < msecs_to_jiffies(BOUNCE_MS) ?
				       min(r->bounces + 1, BOUNCES_MAX) : 0);
}

void ctm_recall_note(struct ctm_process *p, const char *why)
{
	count_bounce(&p->recall);
	WRITE_ONCE(p->recall.noted, jiffies);
	WRITE_ONCE(p->recall.why, why);
}

const char *ctm_recall_reason(const struct ctm_process *p)
{
	unsigned long hold = msecs_to_jiffies(HOLD_MS) << READ_ONCE(p->recall.bounces);

	return jiffies - READ_ONCE(p->recall.noted) < hold ? READ_ONCE(p->recall.why) : NULL;
}

bool ctm_recall_is_held_up(const struct ctm_process *p)
{
	const struct ctm_recall *r = &p->recall;

	lockdep_assert_held(&p->lock);
	return r->failures >= REFUSALS_MAX && !r->refusals && !ctm_process_is_home(p) &&
	       jiffies - r->ended < msecs_to_jiffies(2 * FAILURES_MAX * PAUSE_MS);
}

/* Would the home take the process by force, although it has an older kernel or fewer CPUs? */
static bool home_can_fit(struct ctm_process *p)
{
	struct ctm_peer_info home;

	return ctm_peer_by_id(ctm_home_of(p->gpid), &home) ||
	       !ctm_abi_may_send(&home.abi, READ_ONCE(p->flags) | CTM_NEEDS_FORCED, NULL);
}

/* A request that the home is going to refuse must not keep the process from other nodes. */
static u32 flags_for(struct ctm_process *p)
{
	u32 urgent = READ_ONCE(p->recall.failures) ? 0 : CTM_MIGRATE_URGENT;
	/* At home, another program waits for an object that a suspended process has borrowed. */
	u32 for_others = ctm_process_is_home(p) ? CTM_MIGRATE_SUSPENDED : 0;
	struct ctm_peer_info home;

	if (!READ_ONCE(p->recall.optional))
		return CTM_MIGRATE_RECALL | urgent | for_others;
	return !ctm_peer_by_id(ctm_home_of(p->gpid), &home) && home.accepting ? urgent : 0;
}

static int request_migration(struct ctm_process *p)
{
	struct ctm_migrate_call c = {
		.route.gpid = p->gpid, .node = "home", .flags = flags_for(p),
	};
	struct ctm_migrate *out = kzalloc(sizeof(*out), GFP_KERNEL);
	size_t len = sizeof(*out);
	int err;

	if (!out)
		return -ENOMEM;
	err = ctm_route(CTM_RPC_MIGRATE, &c, sizeof(c), out, &len, MIGRATE_MS);
	/* The call would wait for ever. A home that is about to be upgraded still refuses. */
	if (err == -EXDEV && home_can_fit(p)) {
		c.flags = (c.flags & ~CTM_MIGRATE_URGENT) | CTM_MIGRATE_FORCE;
		len = sizeof(*out);
		err = ctm_route(CTM_RPC_MIGRATE, &c, sizeof(c), out, &len, MIGRATE_MS);
	}
	/* With these errors it is moving already, or is at home. */
	if (err && err != -EBUSY && err != -EINPROGRESS && err != -EINVAL &&
	    READ_ONCE(p->recall.failures) < REFUSALS_MAX)
		pr_notice_ratelimited("continuum: process %s: cannot be brought home: %.*s\n",
				      ctm_gpid_string(p->gpid), (int)sizeof(out->reason),
				      out->reason[0] ? out->reason : ctm_error_string(err));
	kfree(out);
	return err;
}

static bool home_is_away(struct ctm_process *p)
{
	struct ctm_peer_info home;

	return !ctm_process_is_home(p) &&
	       (ctm_peer_by_id(ctm_home_of(p->gpid), &home) || home.state != CTM_PEER_ALIVE);
}

/* If home has been away for home_timeout, record that as a loss and return true. */
static bool gives_up_home(struct ctm_process *p)
{
	time64_t since = READ_ONCE(p->recall.away_since);

	if (!since || jiffies - READ_ONCE(p->recall.ended) > msecs_to_jiffies(HOLD_MS) ||
	    ktime_get_seconds() - since <= ctm_home_timeout() || !home_is_away(p))
		return false;
	ctm_process_harmed(p);
	return true;
}

/* Is the process itself the cause, so that waiting for the home will not help? */
static bool is_refusal(struct ctm_process *p, int err)
{
	switch (err) {
	case -EOPNOTSUPP: case -EAGAIN:
	case -ENOENT: case -ENOTDIR: case -ESTALE: case -ENAMETOOLONG:	/* one of its paths */
		return true;
	}
	return err == -EXDEV && !home_can_fit(p);
}

static void recall_work(struct work_struct *work)
{
	struct ctm_process *p = container_of(work, struct ctm_process, recall.work);
	struct ctm_recall *r = &p->recall;
	int err = ctm_process_is_home(p) || READ_ONCE(p->here) ? request_migration(p) : 0;
	bool away = err && home_is_away(p);
	bool refused = !away && is_refusal(p, err);

	spin_lock(&p->lock);
	WRITE_ONCE(r->away_since, away ? r->away_since ?: ktime_get_seconds() : 0);
	r->failures = err ? min(r->failures + 1, FAILURES_MAX) : 0;
	r->refusals = refused ? r->refusals + 1 : 0;
	r->all_refusals = refused ? r->all_refusals + 1 : 0;
	r->ended = jiffies;
	r->running = false;
	spin_unlock(&p->lock);
	wake_up_all(&p->wait);
	ctm_process_put(p);
}

static int recall(struct ctm_process *p, const char *why, bool optional, bool patient)
{
	struct ctm_recall *r = &p->recall;
	unsigned long pause, since;
	bool give_up;

	if (why)
		ctm_recall_note(p, why);
	spin_lock(&p->lock);
	if (!r->running && jiffies - r->ended > msecs_to_jiffies(HOLD_MS)) {
		r->all_refusals = 0;
		WRITE_ONCE(r->away_since, 0);
	}
	give_up = (patient ? r->all_refusals >= REFUSALS_LAST : r->refusals >= REFUSALS_MAX) ||
		  (ctm_process_is_home(p) && r->failures == FAILURES_MAX);
	if (give_up) {
		r->refusals = 0;
		r->failures = 0;
		r->given_up = jiffies ?: 1;
	}
	/* All tasks that wait at home must learn of it, or a user's could keep root's waiting. */
	give_up |= ctm_process_is_home(p) && r->given_up &&
		   jiffies - r->given_up < msecs_to_jiffies(2 * FAILURES_MAX * PAUSE_MS);
	pause = msecs_to_jiffies(r->failures * PAUSE_MS);
	since = jiffies - r->ended;
	if (!give_up && !r->running && since >= pause) {
		r->running = true;
		r->optional = optional;
		ctm_life_recalled(&p->life);
		ctm_process_get(p);
		INIT_WORK(&r->work, recall_work);
		queue_work(workers, &r->work);
	}
	spin_unlock(&p->lock);
	if (give_up)
		return -EREMOTE;
	if (since < pause)
		schedule_timeout_interruptible(pause - since);
	else
		wait_event_interruptible(p->wait, !READ_ONCE(r->running));
	return restart_syscall();
}

int ctm_recall_try(struct ctm_process *p, const char *why)
{
	return gives_up_home(p) ? -EREMOTE : recall(p, why, false, false);
}

/* No program expects this error, and a script goes on after it. */
static void report_failed_call(struct ctm_process *p, const char *why)
{
	char text[CTM_REASON_MAX];

	ctm_process_add_flags(p, CTM_ADOPT_FILE_LOSS);
	snprintf(text, sizeof(text), "a call fails with EREMOTE: it cannot go home, and it %s",
		 why ?: "must make the call there");
	ctm_event_process(CTM_NL_EV_PROCESS_OUTAGE, p->gpid, ctm_home_of(p->gpid), text);
}

int ctm_recall(struct ctm_process *p, const char *why)
{
	int err;

	if (gives_up_home(p))
		return -EIO;
	if (ctm_process_is_home(p) || READ_ONCE(p->flags) & CTM_ADOPT_FILE_LOSS)
		return recall(p, why, false, false);
	/* The obstacle may be another member's, and pass. A child of vfork(2) is one itself. */
	err = recall(p, why, false, !current->vfork_done);
	if (err == -EREMOTE)
		report_failed_call(p, why);
	return err;
}

int ctm_recall_caller(const char *why)
{
	struct ctm_process *p = ctm_process_of_task(current);
	int err = p ? ctm_recall(p, why) : -EREMOTE;

	ctm_process_put(p);
	return err;
}

int ctm_recall_if_movable(struct ctm_process *p, const char *why)
{
	struct ctm_recall *r = &p->recall;
	int err = recall(p, why, true, false);

	spin_lock(&p->lock);
	if (err == -EREMOTE || r->failures >= REFUSALS_MAX) {
		r->failures = 0;
		r->refusals = 0;
		WRITE_ONCE(r->excused, jiffies ?: 1);
	}
	spin_unlock(&p->lock);
	return restart_syscall();
}

bool ctm_recall_excused(const struct ctm_process *p)
{
	unsigned long excused = READ_ONCE(p->recall.excused);

	return excused && jiffies - excused < msecs_to_jiffies(HOLD_MS);
}

int ctm_recall_init(void)
{
	workers = alloc_workqueue("ctm_recall", WQ_UNBOUND, 0);
	return workers ? 0 : -ENOMEM;
}

void ctm_recall_exit(void)
{
	destroy_workqueue(workers);
}
