// SPDX-License-Identifier: GPL-2.0
/*
 * The source side of a handoff.
 *
 * A struct ctm_mig_src represents one attempt. The state machine in core/handoff.c decides what to
 * do, and this file executes its actions in order, in one thread. That thread is a worker, or the
 * caller if a single task migrates itself. Other threads (a QUERY from the destination, an
 * operator's recover) only step the state machine under todo.lock and wake that thread.
 *
 * The thread holds p->op_lock from START to the end. It drops the lock in limbo, so that other
 * users of the lock do not wait for an unreachable peer.
 *
 * With pre-copy, the rounds of precopy.c run as a part of the FREEZE action.
 *
 * "explain" makes a trial: an attempt that is aborted as soon as a copy without memory has been
 * built. A shallow trial is aborted before the freeze.
 */
#include <linux/audit.h>
#include <linux/delay.h>
#include <linux/fdtable.h>
#include <linux/mm.h>
#include <linux/pid_namespace.h>
#include <linux/sched/signal.h>
#include <linux/slab.h>
#include <linux/workqueue.h>

#include "base/strerror.h"
#include "base/trace.h"
#include "compat/compat.h"
#include "dump/track.h"
#include "lifecycle/exit.h"
#include "lifecycle/keeper.h"
#include "lifecycle/location.h"
#include "lifecycle/record.h"
#include "lifecycle/ttl.h"
#include "migrate/internal.h"
#include "migrate/request.h"
#include "migrate/source_internal.h"
#include "net/peers.h"
#include "process/access.h"
#include "process/deadline.h"
#include "process/format.h"
#include "process/freeze.h"
#include "process/pids.h"
#include "process/recall.h"
#include "process/usage.h"
#include "remote/file.h"
#include "remote/tty.h"
#include "signal/deliver.h"

#define TTY_MS			5000
#define KILL_MS			10000
#define CONSENT_MS		14000	/* the home writes to its disk; see CTM_HO_T_CONSENT */
#define READY_MS		5000	/* after this, freeze and keep waiting for the restorer */
#define SLOW_READY_S		25	/* more, if the destination is alive */
#define POLL_MS			200
#define ATTEMPTS_MAX		64
#define SLOW_MS			15000	/* a slower migration logs the time of each phase */
#define HANDED_TRIES		60	/* tries to reach the home node, a second apart */
#define LATE_MAX		2048u	/* limit on signals that arrive too late for the COMMIT */
#define LOCK_MS			20000	/* wait for a checkpoint or fork of the process */
#define STALL_MS		30000	/* without a sign of life from the attempt's thread */
#define DUMP_TRIES		4	/* after the rounds of one pre-copy */
#define RELAY_MS		5000

static struct workqueue_struct *workers;

static bool verify;
module_param(verify, bool, 0644);
MODULE_PARM_DESC(verify, "compare hashes of the memory on both nodes in every migration from here");

static CTM_DEFINE_POOL(attempts, ATTEMPTS_MAX, ATTEMPTS_MAX);

static void source_free(struct kref *ref)
{
	struct ctm_mig_src *j = container_of(ref, struct ctm_mig_src, ref);

	ctm_conn_close(j->conn);
	ctm_source_close_side(j);
	kvfree(j->held_back);
	ctm_dump_done(&j->cap);
	if (j->leader)
		put_task_struct(j->leader);
	if (j->cap.caller)
		put_task_struct(j->cap.caller);
	kvfree(j->tty);
	kvfree((void *)j->cap.idents);
	kvfree(j->cap.ident_bits);
	kvfree(j->cap.buf);
	kvfree(j->pending);
	kvfree(j->applied);
	kvfree(j->after.v);
	ctm_sigwatch_free(&j->after);
	kvfree(j->commit);
	kfree(j->result);
	ctm_process_put(j->p);
	ctm_slot_put(&j->slot);
	kfree(j);
}

void ctm_source_put(struct ctm_mig_src *j)
{
	kref_put(&j->ref, source_free);
}

/* ---- stepping the state machine ---- */

static int source_step(struct ctm_mig_src *j, struct ctm_ho_event *ev)
{
	struct ctm_ho_actions a;
	unsigned int was;
	int err;

	WRITE_ONCE(j->alive, jiffies);
	ev->now = ktime_get_ns();
	mutex_lock(&j->todo.lock);
	was = j->m.state;
	err = ctm_ho_source_step(&j->m, ev, &a);
	if (!err) {
		j->spent[was] += ev->now - j->since;
		j->since = ev->now;
		if (j->m.state == CTM_HO_SRC_COMMITTED)
			WRITE_ONCE(j->p->committed, true);
		if (j->told != ctm_ho_source_outcome(&j->m)) {
			j->told = ctm_ho_source_outcome(&j->m);
			ctm_outcome_set(&j->m.id, true, j->told);
		}
		ctm_todo_add(&j->todo, &a);
	}
	mutex_unlock(&j->todo.lock);
	return err;
}

static void source_event(struct ctm_mig_src *j, enum ctm_ho_event_type type, int error)
{
	struct ctm_ho_event ev = { .type = type, .error = error, .id = j->m.id };

	source_step(j, &ev);
}

/* Report a local failure. @err is negative. @fallback is the reason unless j->why is set. */
static void source_fail(struct ctm_mig_src *j, int err, const char *fallback)
{
	if (!j->why[0])
		strscpy(j->why, fallback, sizeof(j->why));
	source_event(j, CTM_HO_EV_FAILED, -err);
}

/* ---- actions ---- */

static int request_consent(struct ctm_mig_src *j, u32 target)
{
	struct ctm_consent_call c = { .gpid = j->p->gpid, .epoch = j->p->epoch, .target = target };
	u32 home = ctm_home_of(c.gpid);
	size_t none = 0;
	int err;

	if (ctm_process_is_home(j->p))
		return ctm_process_consent(j->p, target, ctm_node_id());
	err = ctm_rpc(home, CTM_RPC_CONSENT, &c, sizeof(c), NULL, &none, CONSENT_MS);
	/*
	 * The home node may not know of a recovery yet, so update it and retry. It rejects the
	 * update if this copy is the stale one. To give a consent back, the update alone will do.
	 */
	if (target && (err == -ESTALE || err == -ESRCH) && !ctm_process_tell_home(j->p))
		err = ctm_rpc(home, CTM_RPC_CONSENT, &c, sizeof(c), NULL, &none, CONSENT_MS);
	return err;
}

static void do_ask_home(struct ctm_mig_src *j)
{
	char home[CTM_NAME_MAX];
	int err = request_consent(j, j->target.id);

	if (!err) {
		source_event(j, CTM_HO_EV_CONSENTED, 0);
		return;
	}
	ctm_peer_name(ctm_home_of(j->p->gpid), home);
	if (err == -ENOSPC || err == -EUCLEAN)
		snprintf(j->why, sizeof(j->why),
			 "its home %s cannot write its state database in /var/lib/continuum: %s",
			 home, err == -ENOSPC ? "the disk is full" : "see continuumd's log there");
	else if (err == -EKEYREVOKED)
		snprintf(j->why, sizeof(j->why),
			 "%s cannot take protected processes: it is fenced", j->target.name);
	else if (err == -ENOLINK)
		snprintf(j->why, sizeof(j->why), "its home %s cannot reach the arbiter", home);
	else
		snprintf(j->why, sizeof(j->why), "its home %s does not agree to the move: %s", home,
			 ctm_error_string(err));
	source_fail(j, err, "");
}

static void do_send_offer(struct ctm_mig_src *j)
{
	int err = ctm_source_offer(j, &j->conn, CTM_HO_FRAME_OFFER);

	if (err)
		source_event(j, j->conn ? CTM_HO_EV_CONN_LOST : CTM_HO_EV_FAILED, -err);
}

static void handle_accept(struct ctm_mig_src *j, const struct ctm_ho_frame *f,
			  struct ctm_ho_event *ev)
{
	const struct ctm_ho_accept *a = (const void *)(f + 1);
	u64 mono_rx = ktime_get_ns() + j->mono_ns;
	u64 boot_rx = ktime_get_boottime_ns() + j->boot_ns;
	int err = ctm_source_take_files(j, f);

	/* The home's time is the right one for the process, whatever it is. */
	if (!err && !j->cap.forced && j->target.id != ctm_home_of(j->p->gpid)) {
		err = ctm_ho_check_clock(a, mono_rx - j->mono_tx, j->target.name, j->why);
		j->refused = err;
	}
	if (err) {
		source_fail(j, err, "");
		ev->type = CTM_HO_EV_MAX;
		return;
	}
	j->begin.mono_off_ns = cpu_to_le64(ctm_ho_clock_offset(j->mono_tx, le64_to_cpu(a->mono_rx),
							       le64_to_cpu(a->mono_tx), mono_rx));
	j->begin.boot_off_ns = cpu_to_le64(ctm_ho_clock_offset(j->boot_tx, le64_to_cpu(a->boot_rx),
							       le64_to_cpu(a->boot_tx), boot_rx));
}

static void wait_input(struct ctm_mig_src *j, unsigned int ms);

/* Send BEGIN, which has all that the destination's keeper needs to create the leader. */
static int send_begin(struct ctm_mig_src *j)
{
	struct ctm_ho_begin *b = &j->begin;
	int err = ctm_dump_hole(&j->cap);

	if (err)
		return err;
	rcu_read_lock();
	b->leader = cpu_to_le32(task_tgid_nr_ns(j->leader, task_active_pid_ns(j->leader)));
	rcu_read_unlock();
	b->hole = cpu_to_le64(j->cap.hole);
	b->hole_len = cpu_to_le64(j->cap.hole_len);
	ctm_trace_phase(&j->m.id, CTM_PHASE_BEGIN);
	err = ctm_ho_send(j->conn, CTM_HO_FRAME_BEGIN, &j->m.id, b, sizeof(*b), NULL, 0);
	j->in_image = !err;
	return err;
}

bool ctm_source_await_ready(struct ctm_mig_src *j, enum ctm_ho_source_state state, unsigned int ms)
{
	ktime_t deadline = ktime_add_ms(ktime_get(), ms);

	while (!j->ready && j->m.state == state && ktime_before(ktime_get(), deadline))
		wait_input(j, min_t(unsigned int, ms, POLL_MS));
	return j->m.state == state;
}

static bool begin_and_await_ready(struct ctm_mig_src *j)
{
	int err = send_begin(j);

	if (err)
		source_fail(j, err, "cannot send BEGIN to the destination");
	return !err && ctm_source_await_ready(j, CTM_HO_SRC_FREEZING, READY_MS);
}

/* Check the running process against the destination's answer. Return true if the trial goes on. */
static bool trial_needs_freeze(struct ctm_mig_src *j)
{
	struct ctm_explain_ctx x = {
		.p = j->p, .leader = j->leader, .at_home = ctm_process_is_home(j->p),
		.offer = &j->cap, .buf = j->cap.buf, .room = CTM_REASON_MAX,
	};
	int err = ctm_explain_process(&x);
	bool sure = !x.unsure && !j->cap.unasked;

	if (err)
		source_fail(j, err, "out of memory");
	else if (sure && x.blockers)
		source_fail(j, -EOPNOTSUPP, x.first);
	else if (j->shallow)
		source_fail(j, -CTM_HO_TRIAL_PASSED, "it was a trial");
	else
		return true;
	return false;
}

/* The destination has broken off the transfer. Read the reason from its ABORT, if it sent one. */
static void receive_abort(struct ctm_mig_src *j, int err)
{
	struct ctm_ho_frame *f;

	if (ctm_conn_poll(j->conn, 1000) == 1) {
		f = ctm_ho_recv(j->conn);
		if (!IS_ERR(f)) {
			if (le16_to_cpu(f->type) == CTM_HO_FRAME_ABORT)
				err = -ctm_ho_text_get(f, j->why);
			kvfree(f);
		}
	}
	ctm_source_broke(j, err);
	source_event(j, CTM_HO_EV_ABORT, -err);	/* same connection, so the same attempt */
}

/* Report a failure of the rounds or of the dump, unless the state machine has left @state. */
static void transfer_failed(struct ctm_mig_src *j, enum ctm_ho_source_state state, int err,
			    const char *fallback)
{
	if (j->m.state != state)
		return;
	if (err == -ECONNABORTED || j->stream_broken) {
		j->stream_broken = true;
		receive_abort(j, err);
	} else {
		source_fail(j, err, fallback);
	}
}

static int freeze_at_once(struct ctm_mig_src *j)
{
	if (!j->held)
		j->t_freeze = ktime_get();
	trace_handoff_phase(&j->m.id, CTM_PHASE_FREEZE, j->t_freeze);
	j->down = true;
	return j->self ? 0 : ctm_source_freeze(j, FREEZE_MS);
}

static int freeze_for_dump(struct ctm_mig_src *j)
{
	struct ctm_process *p = j->p;
	int err = j->cap.tracker ? ctm_precopy_converge(j) : freeze_at_once(j);

	if (!err && !j->self && !j->cap.caller) {
		err = ctm_may_act(p, &j->by);
		if (err)
			strscpy(j->why, "its owner changed meanwhile", sizeof(j->why));
	}
	if (!err && p->term) {
		err = ctm_keeper_save_tty(p, &j->tty, &j->cap.tty_len, TTY_MS);
		if (!err)
			err = ctm_term_flush(p, TTY_MS);
		if (err && !j->why[0])
			strscpy(j->why, "its terminal could not be saved", sizeof(j->why));
		j->cap.tty = j->tty;
	}
	ctm_trace_phase(&j->m.id, CTM_PHASE_FROZEN);
	return err;
}

static bool is_worth_waiting(struct ctm_mig_src *j)
{
	struct ctm_peer_info peer;

	return !READ_ONCE(j->cancelled) && !ctm_source_check_limit(j) &&
	       !ctm_peer_by_id(j->target.id, &peer) && peer.state != CTM_PEER_DEAD;
}

/* Consume READY before any record is sent: the sink treats any input as an abort. */
static bool restorer_is_ready(struct ctm_mig_src *j, enum ctm_ho_source_state state)
{
	unsigned int i;

	if (!ctm_source_await_ready(j, state, IO_MS))
		return false;
	for (i = 0; i < SLOW_READY_S && !j->ready && is_worth_waiting(j); i++) {
		WRITE_ONCE(j->alive, jiffies);
		if (!ctm_source_await_ready(j, state, MSEC_PER_SEC))
			return false;
	}
	if (!j->ready)
		source_fail(j, -ETIMEDOUT,
			    "the destination's restorer did not start: that node or the home is too busy");
	return j->ready;
}

static void do_freeze(struct ctm_mig_src *j)
{
	int err;

	if (!j->late && !begin_and_await_ready(j))
		return;
	if (j->trial && !j->late && !trial_needs_freeze(j))
		return;
	if (j->cap.tracker && !restorer_is_ready(j, CTM_HO_SRC_FREEZING))
		return;
	if (!j->cap.tracker && j->more && ctm_precopy_wanted(j)) {
		source_fail(j, -EAGAIN, "it has grown since the OFFER, and now needs pre-copy");
		return;
	}
	err = freeze_for_dump(j);
	if (err)
		transfer_failed(j, CTM_HO_SRC_FREEZING, err, "cannot be frozen");
	else if (!j->late || begin_and_await_ready(j))
		source_event(j, CTM_HO_EV_FROZEN, 0);
}

static int dump_tasks(struct ctm_mig_src *j)
{
	struct task_struct **tasks;
	int n, err;

	ctm_source_allow(j, 0);
	if (j->self) {
		get_task_struct(current);
		j->cap.tasks = &j->leader;
		j->cap.ntasks = 1;
		err = ctm_dump_process(&j->cap);
		put_task_struct(current);
		return err;
	}
	n = ctm_tasks(j->p, &tasks);
	if (n < 0)
		return n;
	j->cap.tasks = tasks;
	j->cap.ntasks = n;
	err = ctm_dump_process(&j->cap);
	ctm_tasks_put(tasks, n);
	j->cap.tasks = NULL;
	return err;
}

static void undo_freeze(struct ctm_mig_src *j)
{
	ctm_rfiles_here(j->p);		/* before any thread can use a remote file */
	ctm_dump_done(&j->cap);		/* drop the dump's references, so close() works again */
	if (j->tty)
		ctm_keeper_keep_tty(j->p, j->tty);
	if (!j->self && j->p->here && j->p->freezers > j->outer_freezers)
		ctm_thaw(j->p);
	kvfree(j->tty);
	j->tty = NULL;
	j->cap.tty = NULL;
	j->down = false;
}

/* A refusal that would tell the user to try again is tried again here first. */
static bool is_transient(const struct ctm_mig_src *j, int err)
{
	return err == -EAGAIN ||
	       (err == -EOPNOTSUPP && (j->cap.unasked || strstr(j->why, "try again")));
}

/* Dump the frozen process. If that fails for a passing reason, let it run and try again. */
static int dump_after_rounds(struct ctm_mig_src *j)
{
	unsigned int tries;
	int err;

	for (tries = 1; ; tries++) {
		j->holding = true;
		j->held_len = 0;
		j->cap.unasked = 0;
		j->cap.may_retry = !j->pre.ask_frozen;
		err = dump_tasks(j);
		if (!j->holding || !is_transient(j, err) || j->cap.outgrown || tries == DUMP_TRIES)
			return err;
		j->holding = false;
		j->why[0] = 0;
		j->pre.ask_frozen |= j->cap.unasked;
		undo_freeze(j);
		msleep(tries * POLL_MS / 4);
		err = freeze_for_dump(j);
		if (err)
			return err;
	}
}

static void do_send_image(struct ctm_mig_src *j)
{
	int err;

	if (!restorer_is_ready(j, CTM_HO_SRC_SENDING))
		return;
	err = j->cap.tracker ? dump_after_rounds(j) : dump_tasks(j);
	if (j->conn)
		ctm_conn_set_timeout(j->conn, IO_MS);
	if (err) {
		transfer_failed(j, CTM_HO_SRC_SENDING, err, "the dump failed");
		return;
	}
	j->in_image = false;
	ctm_trace_phase(&j->m.id, CTM_PHASE_END);
	source_event(j, CTM_HO_EV_IMAGE_SENT, 0);
}

/* Collect the signals that arrived since the dump. No signal is applied while this runs. */
static int gather_signals(void *arg)
{
	struct ctm_mig_src *j = arg;
	struct ctm_process *p = j->p;
	int n = ctm_pending_new(&j->cap, j->pending, CTM_HO_PENDING_MAX, &j->after);

	if (p->end_announced || (!j->self && fatal_signal_pending(j->leader)))
		return -ESRCH;
	j->napplied = n >= 0 && p->applied ?
		      ctm_sig_applied_save(p->applied, j->applied, false, ktime_get_ns()) : 0;
	return n;
}

/* Only this node could find out later whether the silent home has kept the process's changes. */
static int check_confirmed(struct ctm_mig_src *j)
{
	if (!READ_ONCE(j->p->loss_unknown))
		return 0;
	strscpy(j->why, "its home has not confirmed its changes to files; wait for home",
		sizeof(j->why));
	return -EHOSTUNREACH;
}

/* Handle PREPARED: check that the handoff can be committed, and build the COMMIT payload. */
static void handle_prepared(struct ctm_mig_src *j, struct ctm_ho_event *ev)
{
	struct ctm_ho_commit *c = j->commit;
	struct ctm_term_pos pos = {};
	struct ctm_info info;
	int n = check_confirmed(j) ?: ctm_source_check(j);

	if (n) {
		ev->dying = true;
		ev->error = -n;
		return;
	}
	n = ctm_dump_watch(&j->cap, &j->after);
	if (!n) {
		ctm_sigwatch_add(&j->after);
		n = ctm_signals_close(j->p, gather_signals, j);
	}
	if (n < 0) {
		ev->dying = true;
		ev->error = n == -EAGAIN ? EAGAIN : 0;
		strscpy(j->why, n == -EAGAIN ? "too many signals are arriving: try again" :
			n == -ENOMEM ? "out of memory" :
			"the process or one of its children was killed", sizeof(j->why));
		return;
	}
	ctm_process_info(j->p, &info);
	if (j->p->term)
		ctm_term_get_pos(j->p, &pos);
	memset(c, 0, sizeof(*c));
	c->npending = cpu_to_le32(n);
	c->term_in = cpu_to_le64(pos.in_taken);
	c->term_out = cpu_to_le64(pos.out_sent);
	c->cpu_ns = cpu_to_le64(info.cpu_ns);
	c->next_pid = cpu_to_le32(ctm_pids_cursor(j->leader));
	c->napplied = cpu_to_le32(j->napplied);
	memcpy(c->pending, j->pending, n * sizeof(*j->pending));
	memcpy(c->pending + n, j->applied, j->napplied * sizeof(*j->applied));
	ctm_rfiles_leave(j->p);		/* after the next step, a QUERY can reveal the COMMIT */
	j->commit_len = sizeof(*c) + n * sizeof(*j->pending) + j->napplied * sizeof(*j->applied);
}

static void do_send_abort(struct ctm_mig_src *j)
{
	if (!j->conn || j->stream_broken)
		return;
	if (j->in_image)
		ctm_ho_send_break(j->conn, j->why[0] ? j->why : "aborted");
	else
		ctm_ho_send_text(j->conn, CTM_HO_FRAME_ABORT, &j->m.id, j->m.error, j->why);
}

static void do_destroy_copy(struct ctm_mig_src *j)
{
	struct ctm_process *p = j->p;

	if (!j->holds) {
		mutex_lock(&p->op_lock);
		j->holds = true;
	}
	ctm_rfiles_ended(p);		/* or the copy's exit would close files at home */
	ctm_dump_left(&j->cap);
	ctm_dump_done(&j->cap);
	ctm_disown_locks(p);
	WRITE_ONCE(j->after.ending, true);
	if (j->self)
		j->killed = true;
	else if (ctm_kill_copy(p, KILL_MS))
		pr_warn("continuum: process %s: timed out killing its old copy\n",
			ctm_gpid_string(p->gpid));
	ctm_process_unhost(p);
	ctm_signals_forget(p);
	spin_lock(&p->lock);
	p->host = j->target.id;
	p->host_boot = j->m.id.dst_boot;
	if (p->epoch == j->m.id.epoch) {	/* the new host may already have told home */
		p->epoch++;
		p->hops++;
	}
	p->attempt = 0;
	p->leaving_to = 0;
	p->state = CTM_STATE_RUNNING;
	spin_unlock(&p->lock);
	if (ctm_process_is_home(p)) {
		ctm_record_changed(p);
		ctm_process_settle(p, 0);	/* the new host may already have failed */
	}
	ctm_signals_hurry(p);
}

static void do_thaw(struct ctm_mig_src *j)
{
	if (j->m.state == CTM_HO_SRC_RECOVERED)	/* exceed the other copy's epoch */
		ctm_process_claim(j->p, j->m.id.epoch + 2);
	undo_freeze(j);
	WRITE_ONCE(j->p->committed, false);
	ctm_signals_open(j->p);
}

struct query {
	struct work_struct work;
	struct ctm_mig_src *j;
};

static void ask_destination(struct work_struct *work)
{
	struct ctm_mig_src *j = container_of(work, struct query, work)->j;
	struct ctm_ho_event ev = { .type = CTM_HO_EV_ANSWER, .id = j->m.id };
	size_t none = 0;

	if (!ctm_ho_ask(j->target.id, &j->m.id, true, CTM_HO_COMMITTED, &ev.outcome, &ev.boot,
			NULL, &none))
		source_step(j, &ev);
}

/* A task that migrates itself cannot wait for an RPC once it has been killed. A worker can. */
static void do_query(struct ctm_mig_src *j)
{
	struct query q = { .j = j };

	INIT_WORK_ONSTACK(&q.work, ask_destination);
	schedule_work(&q.work);
	flush_work(&q.work);
	destroy_work_on_stack(&q.work);
}

/* Notify the callback and all waiters that the attempt has ended or is in limbo. */
static void notify_end(struct ctm_mig_src *j)
{
	void (*ended)(struct ctm_process *, int, bool, const char *) = j->ended;

	j->ended = NULL;
	if (ended)
		ended(j->p, j->err, j->refused, j->why);
	complete_all(&j->done);
}

static void do_limbo(struct ctm_mig_src *j)
{
	pr_warn("continuum: process %s: in limbo: %s has not said whether it started\n",
		ctm_gpid_string(j->p->gpid), j->target.name);
	spin_lock(&j->p->lock);
	j->p->state = CTM_STATE_LIMBO;
	spin_unlock(&j->p->lock);
	strscpy(j->why, "the outcome is not known: the process is in limbo", sizeof(j->why));
	j->err = -EINPROGRESS;
	mutex_unlock(&j->p->op_lock);
	j->holds = false;
	notify_end(j);
}

static void do_released(struct ctm_mig_src *j)
{
	struct ctm_ho_frame f;
	size_t none = 0;

	if (!ctm_ho_send(j->conn, CTM_HO_FRAME_RELEASED, &j->m.id, NULL, 0, NULL, 0))
		return;
	ctm_ho_frame_fill(&f, CTM_HO_FRAME_RELEASED, &j->m.id, 0);
	ctm_rpc(j->target.id, CTM_RPC_RELEASED, &f, sizeof(f), NULL, &none, 2000);
}

static unsigned int spent_ms(const struct ctm_mig_src *j, unsigned int state)
{
	return div_u64(j->spent[state], NSEC_PER_MSEC);
}

static void report_slow(const struct ctm_mig_src *j)
{
	pr_info("continuum: process %s: slow migration to %s: %llu ms; consent %u, offer %u, freeze %u, image %u, restore %u, start %u ms\n",
		ctm_gpid_string(j->p->gpid), j->target.name,
		div_u64(j->result->total_ns, NSEC_PER_MSEC),
		spent_ms(j, CTM_HO_SRC_CONSENT), spent_ms(j, CTM_HO_SRC_OFFERED),
		spent_ms(j, CTM_HO_SRC_FREEZING), spent_ms(j, CTM_HO_SRC_SENDING),
		spent_ms(j, CTM_HO_SRC_WAIT_PREPARED), spent_ms(j, CTM_HO_SRC_COMMITTED));
}

/*
 * The new host reports to the home node itself. If it died before doing so, the home node would
 * regard this node as the host forever, so the source also reports the new host.
 */
static void tell_home_of_host(struct ctm_mig_src *j)
{
	struct ctm_handed_call c = {
		.gpid = j->p->gpid, .boot = j->m.id.dst_boot, .epoch = j->m.id.epoch + 1,
		.hops = j->p->hops, .host = j->target.id,
	};
	unsigned int tries = j->self ? 1 : HANDED_TRIES;
	size_t none = 0;

	while (tries-- && ctm_node_is_up() &&
	       ctm_rpc(ctm_home_of(c.gpid), CTM_RPC_HANDED, &c, sizeof(c), NULL, &none, 2000))
		schedule_timeout_interruptible(HZ);
}

bool ctm_source_will_retry(const struct ctm_mig_src *j)
{
	return j->more && is_transient(j, j->err);
}

static void report_result(struct ctm_mig_src *j, int err)
{
	struct ctm_migrate *r = j->result;

	r->total_ns = ktime_to_ns(ktime_sub(ktime_get(), j->t_call));
	r->bytes = ctm_source_sent(j);
	strscpy(r->node, j->target.name, sizeof(r->node));
	r->rounds = j->pre.pc.rounds;
	j->err = err;
	if (j->trial)
		return;
	if (!err || (j->pre.progress.round && !READ_ONCE(j->cancelled) && !j->pre.pc.strict))
		WRITE_ONCE(j->p->precopy_failures, err ? j->p->precopy_failures + 1 : 0);
	if (!err && !j->bandwidth && !j->lanes.n)	/* stop-and-copy has no lanes */
		ctm_pace_learn(r, r->bytes - j->pre.sent_before);
	if (!err) {
		ctm_count_add(CTM_CNT_HANDOFF_DOWNTIME_US, div_u64(r->downtime_ns, NSEC_PER_USEC));
		ctm_count_add(CTM_CNT_HANDOFF_BYTES, r->bytes);
	}
	if (!err && !r->rounds && r->total_ns > SLOW_MS * (u64)NSEC_PER_MSEC)
		report_slow(j);
	ctm_count(err ? CTM_CNT_HANDOFF_ABORTED : CTM_CNT_HANDOFF_OUT);
	if (err && !ctm_source_will_retry(j))
		pr_info("continuum: process %s: not migrated: %s\n", ctm_gpid_string(j->p->gpid),
			j->why);
}

static void source_do_action(struct ctm_mig_src *j, enum ctm_ho_action a)
{
	switch (a) {
	case CTM_HO_ASK_HOME:
		do_ask_home(j);
		break;
	case CTM_HO_SEND_OFFER:
		do_send_offer(j);
		break;
	case CTM_HO_FREEZE:
		do_freeze(j);
		break;
	case CTM_HO_SEND_IMAGE:
		do_send_image(j);
		break;
	case CTM_HO_SEND_COMMIT:
		ctm_trace_phase(&j->m.id, CTM_PHASE_COMMIT);
		ctm_ho_send(j->conn, CTM_HO_FRAME_COMMIT, &j->m.id, j->commit, j->commit_len, NULL,
			    0);
		break;
	case CTM_HO_SEND_ABORT:
		do_send_abort(j);
		break;
	case CTM_HO_SEND_RELEASED:
		do_released(j);
		break;
	case CTM_HO_THAW:
		do_thaw(j);
		break;
	case CTM_HO_DESTROY_COPY:
		do_destroy_copy(j);
		ctm_trace_phase(&j->m.id, CTM_PHASE_RELEASED);
		break;
	case CTM_HO_QUERY_DEST:
		do_query(j);
		break;
	case CTM_HO_FORWARD_KILL:
		ctm_signals_send(j->p, SIGKILL);
		break;
	case CTM_HO_GIVE_BACK:
		request_consent(j, 0);
		break;
	case CTM_HO_REPORT_DONE:
		report_result(j, 0);
		break;
	case CTM_HO_REPORT_FAILED:
		report_result(j, j->m.error ? -j->m.error : -ECANCELED);
		break;
	case CTM_HO_ENTER_LIMBO:
		do_limbo(j);
		break;
	case CTM_HO_LEAVE_LIMBO:
		if (!j->holds) {
			mutex_lock(&j->p->op_lock);
			j->holds = true;
		}
		break;
	default:
		WARN_ON_ONCE(1);	/* only the destination has this action */
	}
}

/* ---- the main loop ---- */

static void source_handle_frame(struct ctm_mig_src *j, const struct ctm_ho_frame *f)
{
	struct ctm_ho_event ev = {};

	ctm_ho_frame_id(f, &ev.id);
	switch (le16_to_cpu(f->type)) {
	case CTM_HO_FRAME_ACCEPT:
		ev.type = CTM_HO_EV_ACCEPT;
		ctm_trace_phase(&j->m.id, CTM_PHASE_ACCEPTED);
		handle_accept(j, f, &ev);
		if (ev.type == CTM_HO_EV_MAX)
			return;
		break;
	case CTM_HO_FRAME_REFUSE:
		ev.type = CTM_HO_EV_REFUSE;
		ev.error = ctm_ho_text_get(f, j->why);
		j->refused = true;
		break;
	case CTM_HO_FRAME_ABORT:
		ev.type = CTM_HO_EV_ABORT;
		ev.error = ctm_ho_text_get(f, j->why);
		break;
	case CTM_HO_FRAME_READY:
		j->ready = true;
		ctm_trace_phase(&j->m.id, CTM_PHASE_READY);
		return;
	case CTM_HO_FRAME_PREPARED:
		if (j->trial) {
			source_fail(j, -EPROTO, "the destination has prepared a trial");
			return;
		}
		ev.type = CTM_HO_EV_PREPARED;
		ctm_trace_phase(&j->m.id, CTM_PHASE_PREPARED);
		if (j->m.state == CTM_HO_SRC_WAIT_PREPARED)
			handle_prepared(j, &ev);
		break;
	case CTM_HO_FRAME_STARTED:
		ev.type = CTM_HO_EV_STARTED;
		if (!j->result->downtime_ns)
			j->result->downtime_ns = ktime_to_ns(ktime_sub(ktime_get(), j->t_freeze));
		trace_handoff_phase(&j->m.id, CTM_PHASE_STARTED,
				    ktime_add_ns(j->t_freeze, j->result->downtime_ns));
		break;
	default:
		source_fail(j, -EPROTO, "the destination sent an unexpected frame");
		return;
	}
	source_step(j, &ev);
}

static void lose_connection(struct ctm_mig_src *j, int err)
{
	if (j->m.state < CTM_HO_SRC_COMMITTED)
		ctm_source_broke(j, err);
	ctm_conn_close(j->conn);
	j->conn = NULL;
	source_event(j, CTM_HO_EV_CONN_LOST, -err);
}

/* The restorer may still be opening files long after their records have been sent. */
static bool timer_is_due(const struct ctm_mig_src *j)
{
	u64 more = j->m.state == CTM_HO_SRC_WAIT_PREPARED ? j->files_ms : 0;

	return j->m.deadline && ktime_get_ns() >= j->m.deadline + more * NSEC_PER_MSEC;
}

static bool has_actions(struct ctm_mig_src *j)
{
	return READ_ONCE(j->todo.count);
}

/* Wait up to @ms for a frame or, without a connection, for a step by another thread. */
static void wait_input(struct ctm_mig_src *j, unsigned int ms)
{
	struct ctm_ho_frame *f;
	int ready;

	if (j->conn) {
		ready = ctm_conn_poll(j->conn, ms);
		if (ready > 0) {
			f = ctm_ho_recv(j->conn);
			if (IS_ERR(f)) {
				lose_connection(j, PTR_ERR(f));
			} else {
				source_handle_frame(j, f);
				kvfree(f);
			}
		} else if (ready < 0) {
			lose_connection(j, ready);
		}
	} else {
		wait_event_timeout(j->todo.wait, has_actions(j), msecs_to_jiffies(ms));
	}
	if (j->leader && !j->self && j->m.state < CTM_HO_SRC_COMMITTED &&
	    fatal_signal_pending(j->leader)) {
		strscpy(j->why, "the process was killed", sizeof(j->why));
		source_event(j, CTM_HO_EV_COPY_DIED, ESRCH);
	}
	if (j->m.state == CTM_HO_SRC_WAIT_PREPARED && READ_ONCE(j->cancelled)) {
		strscpy(j->why, "the migration was cancelled", sizeof(j->why));
		source_event(j, CTM_HO_EV_CANCEL, ECANCELED);
	}
	if (j->m.state == CTM_HO_SRC_WAIT_PREPARED && ctm_source_check_limit(j))
		source_event(j, CTM_HO_EV_CANCEL, ETIMEDOUT);
	if (timer_is_due(j)) {
		if (!j->why[0])
			snprintf(j->why, sizeof(j->why), "%s did not answer in time",
				 j->target.name);
		source_event(j, CTM_HO_EV_TIMER, ETIMEDOUT);
	}
	if (!ctm_node_is_up())
		source_event(j, CTM_HO_EV_CANCEL, ENETDOWN);
}

/*
 * A thread in poll() holds references to the files that it waits for, so they look as if another
 * process shared them. If such a file would stop the migration, freeze briefly and check again.
 */
int ctm_source_explain(struct ctm_explain_ctx *x)
{
	struct ctm_explain_ctx again = *x;
	char why[CTM_REASON_MAX];
	int err;

	x->will_freeze = !x->frozen && x->p->here;
	err = ctm_explain_process(x);
	if (err || !x->unsure || !x->will_freeze)
		return err;
	if (ctm_freeze_but(x->p, x->caller, FREEZE_MS, why)) {
		*x = again;
		return ctm_explain_process(x);
	}
	again.frozen = true;
	err = ctm_explain_frozen(&again);
	ctm_thaw(x->p);
	*x = again;
	return err;
}

/* Check for obstacles before the migration affects the process. */
static int preflight(struct ctm_mig_src *j)
{
	struct ctm_explain_ctx x = { .p = j->p, .leader = j->leader,
				     .at_home = ctm_process_is_home(j->p),
				     .frozen = j->self, .by = j->cap.by, .caller = j->cap.caller };
	int err;

	if (check_confirmed(j))
		return -EHOSTUNREACH;
	x.room = CTM_RPC_MAX;
	x.buf = kvmalloc(x.room, GFP_KERNEL_ACCOUNT);
	if (!x.buf)
		return -ENOMEM;
	err = j->trial ? 0 : ctm_source_explain(&x);	/* a trial follows this check */
	if (!err && x.blockers) {
		strscpy(j->why, x.first, sizeof(j->why));
		err = -EOPNOTSUPP;
	}
	kvfree(x.buf);
	j->cap.to = &j->target.abi;
	return err ?: ctm_abi_may_send(j->cap.to, ctm_process_needs(j->p, true) | j->cap.forced,
				       j->why);
}

static void set_state(struct ctm_process *p, enum ctm_state state)
{
	spin_lock(&p->lock);
	if (p->state != CTM_STATE_ENDED)
		p->state = state;
	spin_unlock(&p->lock);
}

static void source_loop(struct ctm_mig_src *j)
{
	enum ctm_ho_action a;
	bool over;

	source_event(j, CTM_HO_EV_START, 0);
	for (;;) {
		/* Read this before the queue, or the actions of a concurrent step could be lost. */
		over = ctm_ho_source_over(&j->m);
		a = ctm_todo_next(&j->todo);
		if (a)
			source_do_action(j, a);
		else if (over)
			break;
		else
			wait_input(j, j->pre.pc.strict ? POLL_MS / 10 : POLL_MS);
	}
}

static int check_pin(struct ctm_mig_src *j)
{
	if (!j->unless_pinned || !(j->job_flags & CTM_ADOPT_PIN))
		return 0;
	strscpy(j->why, "it has been pinned", sizeof(j->why));
	return -EBUSY;
}

/* A process that is too restless for an OFFER in advance gets a second one once it is frozen. */
static int choose_method(struct ctm_mig_src *j)
{
	j->cap.verify = READ_ONCE(verify) || j->flags & CTM_MIGRATE_VERIFY;
	if (!ctm_precopy_choose(j))
		return 0;
	j->pre.ask_frozen = j->late || !list_empty(&j->leader->children);
	j->late = false;
	j->held_back = kvmalloc(HELD_BACK_MAX, GFP_KERNEL_ACCOUNT);
	return j->held_back ? 0 : -ENOMEM;
}

static u64 most_file_pages(struct ctm_process *p)
{
	struct task_struct **tasks;
	int i, n = ctm_tasks(p, &tasks);
	u64 most = 0;

	for (i = 0; i < n; i++)
		most = max(most, ctm_task_pages(tasks[i], MM_FILEPAGES));
	if (n >= 0)
		ctm_tasks_put(tasks, n);
	return most;
}

/* This takes long for a large tree, so it comes before any timeout or freeze. */
static void measure_size(struct ctm_mig_src *j)
{
	struct ctm_info info;

	ctm_process_info(j->p, &info);
	j->size = ctm_source_size(j->p, j->leader, info.rss);
	/* Home reads mapped files as it has room. A recall must not wait for room for all. */
	if (READ_ONCE(j->p->recall.running) && READ_ONCE(j->p->flags) & CTM_ADOPT_HOMEFS)
		j->size -= min(j->size, most_file_pages(j->p) * PAGE_SIZE);
}

/* Take an extra freeze, unknown to the state machine, from before the OFFER to the end. */
static int freeze_early(struct ctm_mig_src *j)
{
	int err;

	if (!j->late || j->self)
		return 0;
	j->t_freeze = ktime_get();
	err = ctm_source_freeze(j, FREEZE_MS);
	j->held = !err;
	return err;
}

/* The home may just have returned. The relay then needs a moment to connect again. */
static void await_relay(struct ctm_process *p)
{
	unsigned long until = jiffies + msecs_to_jiffies(RELAY_MS);
	struct ctm_peer_info home;

	while (READ_ONCE(p->loss_unknown) && time_before(jiffies, until) &&
	       !ctm_peer_by_id(ctm_home_of(p->gpid), &home) && home.state == CTM_PEER_ALIVE)
		msleep(50);
}

/* @recall is the call for which the process has asked to go home, or NULL. */
static void announce_end(const struct ctm_mig_src *j, const char *recall)
{
	char text[CTM_REASON_MAX] = "moved";

	if (recall && j->target.id == ctm_home_of(j->p->gpid))
		snprintf(text, sizeof(text), "it %s, which works only at home", recall);
	ctm_event_process(j->err ? CTM_NL_EV_PROCESS_FAILED : CTM_NL_EV_PROCESS_MOVED, j->p->gpid,
			  j->target.id, j->err ? j->why : text);
}

void ctm_source_run(struct ctm_mig_src *j)
{
	struct ctm_process *p = j->p;
	const char *recall = READ_ONCE(p->recall.running) ? ctm_recall_reason(p) : NULL;
	bool moved = false, suspended;
	int err;

	await_relay(p);
	j->holds = ctm_op_lock(p, LOCK_MS);
	err = !j->holds ? -EBUSY : p->here ? 0 : -ESRCH;
	if (!j->holds)
		strscpy(j->why, "a checkpoint or fork of it is still in progress: try again",
			sizeof(j->why));
	suspended = READ_ONCE(p->state) == CTM_STATE_SUSPENDED;
	j->outer_freezers = suspended + p->detained;
	if (!err && suspended && !j->resume) {	/* while we waited */
		strscpy(j->why, "it is suspended", sizeof(j->why));
		err = -EINVAL;
	}
	if (!err)
		err = preflight(j);
	if (!err) {
		measure_size(j);
		j->job_flags = READ_ONCE(p->flags);
		j->loginuid = from_kuid(&init_user_ns, audit_get_loginuid(j->leader));
		err = check_pin(j) ?: choose_method(j) ?: freeze_early(j);
	}
	if (!err)
		err = ctm_outcome_reserve(&j->m.id, true);
	if (err) {
		if (!j->why[0])
			snprintf(j->why, sizeof(j->why), "cannot begin: %s", ctm_error_string(err));
		report_result(j, err);
	} else {
		if (!j->trial)
			set_state(p, CTM_STATE_MOVING);
		source_loop(j);
		if (p->here && !j->trial)
			set_state(p, suspended ? CTM_STATE_SUSPENDED : CTM_STATE_RUNNING);
	}
	if (j->held && j->holds && p->here && p->freezers > j->outer_freezers)
		ctm_thaw(p);
	if (j->holds)
		mutex_unlock(&p->op_lock);
	spin_lock(&p->lock);
	p->under_way = NULL;
	spin_unlock(&p->lock);
	if (p->here && !p->committed && p->copy_end)	/* killed in limbo, and never started */
		ctm_process_ended(p, p->copy_status, p->copy_end, p->copy_cpu_ns);
	if (!j->trial && !ctm_source_will_retry(j))
		announce_end(j, recall);
	if (!err && !p->here && !ctm_process_is_home(p) && j->m.state == CTM_HO_SRC_RELEASED) {
		ctm_process_forget(p);
		moved = true;
	}
	if (j->trial)
		wake_up_all(&p->wait);
	notify_end(j);
	ctm_source_forward_late(j, workers);
	ctm_lanes_end(j);
	ctm_tracker_free(j->cap.tracker);
	if (moved)
		tell_home_of_host(j);
}

static void run_work(struct work_struct *work)
{
	struct ctm_mig_src *j = container_of(work, struct ctm_mig_src, work);

	ctm_source_run(j);
	ctm_source_put(j);			/* the work's; it also backs p->under_way */
}

void ctm_source_queue(struct ctm_mig_src *j)
{
	queue_work(workers, &j->work);
}

/* ---- starting an attempt ---- */

struct ctm_mig_src *ctm_source_new(struct ctm_process *p, const struct ctm_caller *by)
{
	struct ctm_mig_src *j;
	int err = -ENOMEM;

	j = kzalloc(sizeof(*j), GFP_KERNEL_ACCOUNT);
	if (!j)
		return ERR_PTR(-ENOMEM);
	if (!ctm_slot_take(&attempts, &j->slot, 0, READ_ONCE(p->uid))) {
		kfree(j);
		return ERR_PTR(-EBUSY);
	}
	kref_init(&j->ref);
	ctm_process_get(p);
	j->p = p;
	j->by = *by;
	ctm_todo_init(&j->todo);
	init_completion(&j->done);
	INIT_WORK(&j->work, run_work);
	j->alive = jiffies;
	j->t_call = ktime_get();
	j->since = ktime_to_ns(j->t_call);
	j->sink = ctm_source_sink;
	/* Allocate all that an abort or a commit needs before anything is frozen. */
	j->result = kzalloc(sizeof(*j->result), GFP_KERNEL_ACCOUNT);
	j->cap.buf = kvmalloc(CTM_REC_MAX, GFP_KERNEL_ACCOUNT);
	j->pending = kvcalloc(CTM_HO_PENDING_MAX, sizeof(*j->pending), GFP_KERNEL_ACCOUNT);
	j->after.v = kvmalloc_array(LATE_MAX, sizeof(*j->after.v), GFP_KERNEL_ACCOUNT);
	j->after.room = LATE_MAX;
	j->applied = kvcalloc(CTM_APPLIED_MAX, sizeof(*j->applied), GFP_KERNEL_ACCOUNT);
	j->commit = kvmalloc(CTM_HO_COMMIT_BYTES_MAX, GFP_KERNEL_ACCOUNT);
	j->leader = ctm_process_leader(p);
	j->cap.p = p;
	j->cap.sink = &j->sink;
	j->cap.leader = j->leader;
	ctm_sigwatch_init(&j->after);
	j->cap.why = j->why;
	if (!j->leader)
		err = -ESRCH;		/* it has just left or ended */
	else if (j->result && j->cap.buf && j->pending && j->applied && j->after.v &&
		 j->commit)
		return j;
	ctm_source_put(j);
	return ERR_PTR(err);
}

/* An arrival that the previous source has not yet released counts as a migration in progress. */
int ctm_source_claim(struct ctm_mig_src *j)
{
	struct ctm_process *p = j->p;
	struct ctm_ho_id id = {
		.gpid = p->gpid,
		.src_boot = ctm_node_boot(),
		.dst_boot = j->target.boot,
	};
	int err = 0;

	spin_lock(&p->lock);
	if (!p->here)
		err = -ESRCH;
	else if (p->under_way || p->arriving)
		err = -EBUSY;
	else if (p->state == CTM_STATE_SUSPENDED && !j->resume)
		err = -EINVAL;
	if (!err) {
		id.epoch = p->epoch;
		id.attempt = ++p->attempt;
		p->under_way = j;
	}
	spin_unlock(&p->lock);
	ctm_ho_source_init(&j->m, &id);
	return err;
}

bool ctm_source_in_trial(struct ctm_process *p)
{
	bool ret;

	spin_lock(&p->lock);
	ret = p->under_way && p->under_way->trial;
	spin_unlock(&p->lock);
	return ret;
}

bool ctm_source_stalled(struct ctm_process *p)
{
	bool stalled;

	spin_lock(&p->lock);
	stalled = p->under_way &&
		  time_after(jiffies, READ_ONCE(p->under_way->alive) + msecs_to_jiffies(STALL_MS));
	spin_unlock(&p->lock);
	return stalled;
}

/* ---- a QUERY from the destination ---- */

/* Return the attempt in progress for @p, with a reference, or NULL. */
static struct ctm_mig_src *get_attempt(struct ctm_process *p)
{
	struct ctm_mig_src *j = NULL;

	spin_lock(&p->lock);
	if (p->under_way && kref_get_unless_zero(&p->under_way->ref))
		j = p->under_way;
	spin_unlock(&p->lock);
	return j;
}

int ctm_source_watch(struct ctm_process *p, const struct ctm_caller *by, struct ctm_migrate *out)
{
	struct ctm_mig_src *j = get_attempt(p);
	int err = 0;

	if (!j)
		return -ENOENT;
	spin_lock(&p->lock);
	out->progress = j->pre.progress;
	out->progress.remaining -= min(out->progress.remaining, READ_ONCE(j->pre.round_sent));
	spin_unlock(&p->lock);
	strscpy(out->node, j->target.name, sizeof(out->node));
	if (out->flags & CTM_MIGRATE_CANCEL) {
		if (by->flags & CTM_CALLER_ADMIN || !(j->by.flags & CTM_CALLER_ADMIN))
			WRITE_ONCE(j->cancelled, true);
		else
			err = -EPERM;
	}
	ctm_source_put(j);
	return err;
}

void ctm_source_give_way(struct ctm_process *p)
{
	struct ctm_mig_src *j = get_attempt(p);

	if (!j)
		return;
	WRITE_ONCE(j->recalled, j->target.id != ctm_home_of(p->gpid));
	if (READ_ONCE(j->cap.tracker))
		wait_for_completion_killable_timeout(&j->done, msecs_to_jiffies(IO_MS));
	ctm_source_put(j);
}

int ctm_source_query(const struct ctm_ho_id *id, const struct ctm_ho_query *q,
		     enum ctm_ho_outcome_type *outcome, void *commit, size_t *commit_len)
{
	struct ctm_ho_event ev = {
		.type = CTM_HO_EV_QUERY, .id = *id,
		.outcome = le32_to_cpu(q->outcome), .boot = le64_to_cpu(q->boot),
	};
	size_t room = *commit_len;
	struct ctm_process *p = ctm_process_find(id->gpid);
	struct ctm_mig_src *j;
	int err = -ENOENT;

	*commit_len = 0;
	if (!p)
		return -ENOENT;
	j = get_attempt(p);
	if (!j)
		goto out;
	if (ctm_ho_id_equal(&j->m.id, id)) {
		source_step(j, &ev);
		mutex_lock(&j->todo.lock);
		*outcome = ctm_ho_source_outcome(&j->m);
		if (*outcome == CTM_HO_COMMITTED && j->commit_len <= room) {
			memcpy(commit, j->commit, j->commit_len);
			*commit_len = j->commit_len;
		}
		mutex_unlock(&j->todo.lock);
		err = 0;
	}
	ctm_source_put(j);
out:
	ctm_process_put(p);
	return err;
}

/* ---- recovery by an operator ---- */

#define RECOVER_MS	20000

/* Wait for the attempt to end. Its thread may first have to finish a QUERY, which times out. */
static bool await_attempt_end(struct ctm_mig_src *j)
{
	unsigned int i;

	for (i = 0; i < RECOVER_MS / 20; i++) {
		if (READ_ONCE(j->p->under_way) != j)
			return true;
		msleep(20);
	}
	return false;
}

int ctm_source_recover(struct ctm_process *p, const struct ctm_caller *by, char *why)
{
	struct ctm_ho_event ev = { .type = CTM_HO_EV_RECOVER };
	struct ctm_mig_src *j = get_attempt(p);
	int err = -ENOENT;

	if (!j)
		return -ENOENT;
	if (READ_ONCE(j->m.state) == CTM_HO_SRC_COMMITTED)
		err = -EBUSY;
	else if (READ_ONCE(j->m.state) == CTM_HO_SRC_LIMBO)
		err = ctm_may_act(p, by);
	if (err)
		goto out;
	source_step(j, &ev);
	err = await_attempt_end(j) ? 0 : -ETIMEDOUT;
	if (!err && j->m.state != CTM_HO_SRC_RECOVERED)
		err = -ENOENT;		/* the destination has just answered */
	if (!err)
		snprintf(why, CTM_REASON_MAX,
			 "runs again on %s; what it has done on %s since, if it was there, is void and may be done twice",
			 ctm_node_name(), j->target.name);
out:
	ctm_source_put(j);
	return err;
}

int ctm_source_init(void)
{
	/* High priority: the process is frozen while a worker runs, and this node may be busy. */
	workers = alloc_workqueue("ctm_migrate", WQ_UNBOUND | WQ_HIGHPRI, ATTEMPTS_MAX);
	if (!workers)
		return -ENOMEM;
	if (!ctm_lanes_init())
		return 0;
	destroy_workqueue(workers);
	return -ENOMEM;
}

void ctm_source_exit(void)
{
	destroy_workqueue(workers);	/* waits for the attempts in progress */
	ctm_lanes_exit();
}
