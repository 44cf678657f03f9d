// SPDX-License-Identifier: GPL-2.0
/*
 * The rounds of a pre-copy migration, on the source.
 *
 * They run between READY and the dump, so the handoff's state machines do not know about them, and
 * any failure is an ordinary abort. core/precopy.c decides, and dump/track.c finds the pages.
 *
 * The process is frozen briefly before each round. When the rest is small enough, it stays frozen.
 */
#include <linux/delay.h>
#include <linux/sched/signal.h>
#include <linux/slab.h>

#include "base/trace.h"
#include "dump/track.h"
#include "migrate/source_internal.h"
#include "process/format.h"
#include "process/freeze.h"

#define SYNC_MS		60000	/* for the destination to read what is in the socket buffers */
#define PAUSE_MS	100	/* the longest sleep between two checks for an abort */
#define FILES_FRESH_MS	2000	/* after this time, ask the destination about files again */
#define SILENCE_MS	5000	/* the destination gives up a connection that stays silent */
#define LAST_TRIES	4	/* to read all pages of a frozen process */
#define FAILURES_MAX	2	/* attempts with rounds, before one without */

bool ctm_precopy_wanted(struct ctm_mig_src *j)
{
	return !j->self && !j->trial && !j->p->freezers &&
	       !(j->flags & CTM_MIGRATE_STOP_AND_COPY) &&
	       READ_ONCE(j->p->precopy_failures) < FAILURES_MAX &&
	       ctm_pc_wanted(&j->pre.pc, ctm_trackable_bytes(&j->cap));
}

bool ctm_precopy_choose(struct ctm_mig_src *j)
{
	struct ctm_precopy *pre = &j->pre;

	ctm_pc_init(&pre->pc, (u64)(j->max_downtime_ms ?: ctm_max_downtime()) * USEC_PER_MSEC,
		    ctm_pace_downtime_us(), min(ctm_pace_rate(), j->bandwidth ?: U64_MAX));
	pre->pc.throttle = j->flags & CTM_MIGRATE_THROTTLE;
	pre->pc.strict = j->flags & CTM_MIGRATE_STRICT;
	if (!ctm_precopy_wanted(j))
		return false;
	j->cap.tracker = ctm_tracker_new(&j->cap);
	ctm_lanes_begin(j);
	WRITE_ONCE(j->p->op_wanted, false);
	return j->cap.tracker;
}

/* ---- between two records ---- */

static int stop_rounds(struct ctm_mig_src *j, int err, const char *why)
{
	strscpy(j->why, why, sizeof(j->why));
	return err;
}

/* The thread that stood for the process may have exited, or another one may have called exec. */
static void renew_leader(struct ctm_mig_src *j)
{
	struct task_struct *t = j->leader->flags & PF_EXITING ? ctm_process_leader(j->p) : NULL;

	if (!t)
		return;
	put_task_struct(j->leader);
	j->leader = t;
	j->cap.leader = t;
}

int ctm_precopy_check(struct ctm_mig_src *j)
{
	if (!j->pre.running)
		return 0;
	renew_leader(j);
	if (!ctm_node_is_up())
		return stop_rounds(j, -ENETDOWN, "the node is going down");
	if (READ_ONCE(j->recalled))
		return stop_rounds(j, -EBUSY, "a call has brought it home first: try again");
	if (READ_ONCE(j->p->op_wanted))
		return stop_rounds(j, -EAGAIN, "another operation on it came first: try again");
	return 0;
}

static int freeze(struct ctm_mig_src *j)
{
	renew_leader(j);
	j->pre.frozen_at = ktime_get();
	return ctm_source_freeze(j, FREEZE_MS);
}

/*
 * A throttled process is frozen, and runs only for a moment between two records. The freezer is
 * used instead of cpu.max, because the cpu controller is not enabled for most cgroups, and enabling
 * it would change how the whole node shares its CPUs.
 */
static int run_briefly(struct ctm_mig_src *j, u64 pause_us)
{
	u32 speed = j->pre.pc.speed;
	u64 us = min_t(u64, pause_us, PAUSE_MS * USEC_PER_MSEC) * speed /
		 (CTM_PC_FULL_SPEED - speed);
	ktime_t thawed = ktime_get();
	int err;

	ctm_thaw(j->p);
	usleep_range(us, us + us / 8);
	err = freeze(j);
	j->pre.ran_us = ktime_us_delta(ktime_get(), thawed);
	return err;
}

/* A very short run overshoots. The pause makes up for that, as far as the limit allows. */
static u64 pause_us(const struct ctm_precopy *pre)
{
	u64 us = pre->ran_us * (CTM_PC_FULL_SPEED - pre->pc.speed) / pre->pc.speed;

	return min3(max_t(u64, us, PAUSE_MS * USEC_PER_MSEC), pre->pc.limit_us / 2,
		    (u64)USEC_PER_SEC);
}

static bool is_throttled(const struct ctm_mig_src *j)
{
	return j->pre.running && j->pre.pc.speed != CTM_PC_FULL_SPEED && j->p->freezers;
}

int ctm_precopy_let_run(struct ctm_mig_src *j)
{
	if (!is_throttled(j) || ktime_us_delta(ktime_get(), j->pre.frozen_at) < pause_us(&j->pre))
		return 0;
	return run_briefly(j, pause_us(&j->pre));
}

/* Wait until the bytes sent so far are within the bandwidth limit. */
static int keep_bandwidth(struct ctm_mig_src *j)
{
	struct ctm_precopy *pre = &j->pre;
	u64 sent = ctm_source_sent(j);
	ktime_t now = ktime_get();
	int err = 0;

	/* An idle link earns credit for one pause at most. */
	pre->due = max(pre->due, ktime_sub_ms(now, PAUSE_MS));
	pre->due = ktime_add_us(pre->due,
				div64_u64((sent - pre->paid) * USEC_PER_SEC, j->bandwidth));
	pre->paid = sent;
	for (; !err && ktime_ms_delta(pre->due, now) > 0; now = ktime_get()) {
		msleep(min_t(s64, ktime_ms_delta(pre->due, now), PAUSE_MS));
		err = ctm_source_check(j) ?: ctm_precopy_let_run(j);
	}
	return err;
}

/* The tracker counts pages, so the rates of the convergence rule ignore compression too. */
static u64 plain_bytes(const struct ctm_mig_src *j)
{
	return ctm_conn_bytes_sent(j->conn) + j->lanes.page_bytes;
}

int ctm_precopy_pace(struct ctm_mig_src *j)
{
	WRITE_ONCE(j->pre.round_sent, plain_bytes(j) - j->pre.plain_before);
	/* A user's limit must not hold up a drain. */
	return ctm_precopy_let_run(j) ?:
	       j->bandwidth && ctm_node_accepting() ? keep_bandwidth(j) : 0;
}

/* ---- rounds ---- */

static void publish(struct ctm_mig_src *j)
{
	const struct ctm_pc *pc = &j->pre.pc;

	j->pre.sent_before = ctm_source_sent(j);
	j->pre.plain_before = plain_bytes(j);
	spin_lock(&j->p->lock);
	j->pre.round_sent = 0;
	j->pre.progress = (struct ctm_progress){
		.round = pc->rounds + 1, .speed = pc->speed, .remaining = pc->rest,
		.dirty_rate = pc->dirty_rate, .expected_ns = pc->expected_us * NSEC_PER_USEC,
	};
	spin_unlock(&j->p->lock);
}

static void announce_round(struct ctm_mig_src *j)
{
	const struct ctm_pc *pc = &j->pre.pc;
	char text[CTM_REASON_MAX];

	ctm_trace_phase(&j->m.id, CTM_PHASE_ROUND);
	trace_precopy_round(&j->m.id, pc);
	ctm_count(CTM_CNT_PRECOPY_ROUNDS);
	snprintf(text, sizeof(text),
		 "round %u: %llu KiB remaining, %llu KiB/s dirtied, downtime %llu ms if stopped now",
		 pc->rounds + 1, pc->rest >> 10, pc->dirty_rate >> 10,
		 div_u64(pc->expected_us, USEC_PER_MSEC));
	ctm_event_process(CTM_NL_EV_PROCESS_ROUND, j->p->gpid, j->target.id, text);
}

/* Wait until the destination has read everything, or the backlog would add to the downtime. */
static int sync_destination(struct ctm_mig_src *j)
{
	ktime_t deadline = ktime_add_ms(ktime_get(), SYNC_MS);
	enum ctm_ho_source_state state = j->m.state;
	int err = ctm_put_spare(&j->cap, CTM_REC_SYNC, "", 0);

	j->ready = false;
	while (!err && !j->ready) {
		renew_leader(j);
		if (!ctm_source_await_ready(j, state, PAUSE_MS / 4))
			return -ECONNABORTED;
		if (ktime_after(ktime_get(), deadline))
			return stop_rounds(j, -ETIMEDOUT, "the destination has stopped reading");
		err = ctm_source_check(j) ?: ctm_precopy_let_run(j);
	}
	j->pre.synced_at = ktime_get();
	return err;
}

int ctm_precopy_idle(struct ctm_mig_src *j)
{
	if (j->pre.pc.rounds && ktime_ms_delta(ktime_get(), j->pre.synced_at) > SILENCE_MS)
		return sync_destination(j);
	return ctm_source_check(j) ?: ctm_precopy_let_run(j);
}

/* The last survey is part of the downtime, and will need as much CPU time as this one. */
static int survey_running(struct ctm_mig_src *j)
{
	int nice = task_nice(current), err;
	u64 before;

	if (!is_throttled(j))
		set_user_nice(current, 0);
	before = READ_ONCE(current->se.sum_exec_runtime);
	err = ctm_tracker_survey(j->cap.tracker, false);
	set_user_nice(current, nice);
	j->pre.survey_us = div_u64(READ_ONCE(current->se.sum_exec_runtime) - before, NSEC_PER_USEC);
	return err;
}

/* Send one round. The process is frozen on entry. It runs on return, unless it is throttled. */
static int send_round(struct ctm_mig_src *j)
{
	struct ctm_precopy *pre = &j->pre;
	ktime_t start = ktime_get();
	int nice = task_nice(current);
	int err = ctm_tracker_arm(j->cap.tracker);

	if (err)
		return err;
	if (pre->pc.speed == CTM_PC_FULL_SPEED) {
		ctm_thaw(j->p);
		set_user_nice(current, 0);	/* or this worker keeps the process from running */
	}
	pre->running = true;
	announce_round(j);
	err = ctm_tracker_send(j->cap.tracker, false);
	if (err >= 0)
		err = sync_destination(j);
	set_user_nice(current, nice);
	if (err)
		return err;
	ctm_count_add(CTM_CNT_PRECOPY_BYTES, ctm_source_sent(j) - pre->sent_before);
	ctm_pc_round_done(&pre->pc, plain_bytes(j) - pre->plain_before,
			  ktime_us_delta(ktime_get(), start));
	return 0;
}

/* The kernel can move a page of a frozen process while it is read, so this may need repeating. */
static int send_last_round(struct ctm_mig_src *j)
{
	unsigned int tries = LAST_TRIES;
	u64 rest, untracked;
	int err = ctm_tracker_survey(j->cap.tracker, true);

	while (!err && (err = ctm_tracker_send(j->cap.tracker, true)) > 0) {
		if (!--tries)
			return stop_rounds(j, -EAGAIN, "some pages cannot be read: try again");
		err = sync_destination(j) ?:
		      ctm_tracker_scan(j->cap.tracker, true, &rest, &untracked);
	}
	return err;
}

static int give_up(struct ctm_mig_src *j)
{
	const struct ctm_pc *pc = &j->pre.pc;

	snprintf(j->why, sizeof(j->why),
		 "the downtime would be %llu ms, above the limit of %llu ms: raise --max-downtime%s",
		 div_u64(pc->expected_us, USEC_PER_MSEC), div_u64(pc->limit_us, USEC_PER_MSEC),
		 pc->throttle ? "" : ", or add --throttle");
	return -ETIMEDOUT;
}

/* Prepare for a freeze that may be the last: the process has opened other files by now. */
static int renew_files(struct ctm_mig_src *j)
{
	if (j->pre.ask_frozen)
		return ctm_source_open_side(j);
	return ktime_ms_delta(ktime_get(), j->t_files) < FILES_FRESH_MS &&
	       atomic_read(&j->p->settings) == j->settings ? 0 : ctm_source_ask_files(j);
}

/*
 * A throttled process is frozen already. If it ran freely while the files are renewed, it would
 * undo the whole round. It runs once more, so that its last pause is not part of the downtime.
 */
static int freeze_and_scan(struct ctm_mig_src *j, u64 *rest, u64 *untracked)
{
	int err;

	renew_leader(j);
	err = survey_running(j);
	renew_leader(j);
	err = err ?: renew_files(j) ?:
	      is_throttled(j) ? run_briefly(j, pause_us(&j->pre)) : freeze(j);
	j->pre.running = false;
	return err ?: ctm_tracker_scan(j->cap.tracker, j->pre.pc.rounds >= CTM_PC_ROUNDS_MAX, rest,
				       untracked);
}

int ctm_precopy_converge(struct ctm_mig_src *j)
{
	struct ctm_precopy *pre = &j->pre;
	u64 rest, untracked;
	int err = pre->finished ? sync_destination(j) : 0;

	while (!err) {
		err = freeze_and_scan(j, &rest, &untracked);
		if (err)
			break;
		if (ctm_tracker_started_anew(j->cap.tracker))
			pre->pc.rest = U64_MAX;		/* this says nothing about convergence */
		switch (ctm_pc_decide(&pre->pc, rest, untracked, pre->survey_us +
				      ktime_us_delta(ktime_get(), pre->frozen_at))) {
		case CTM_PC_GIVE_UP:
			return give_up(j);
		case CTM_PC_FINISH:
			publish(j);
			pre->finished = true;
			j->t_freeze = pre->frozen_at;
			j->down = true;
			trace_handoff_phase(&j->m.id, CTM_PHASE_FREEZE, j->t_freeze);
			err = pre->ask_frozen ? ctm_source_ask_files(j) : 0;
			return err ?: send_last_round(j);
		case CTM_PC_ROUND:
			publish(j);
			err = send_round(j);
			ctm_source_close_side(j);	/* the destination has closed it */
		}
	}
	pre->running = false;
	return err;
}
