// SPDX-License-Identifier: GPL-2.0
/*
 * The end of a process: its host reports the exit to the home node, which keeps an exit record.
 */
#include <linux/moduleparam.h>
#include <linux/sched/signal.h>

#include "lifecycle/exit.h"
#include "lifecycle/internal.h"
#include "lifecycle/location.h"
#include "lifecycle/protect.h"
#include "lifecycle/record.h"
#include "net/peers.h"
#include "process/deadline.h"
#include "process/format.h"
#include "process/freeze.h"
#include "process/pids.h"
#include "process/sysv.h"
#include "process/vanished.h"
#include "remote/changes.h"
#include "remote/deputy.h"
#include "remote/file.h"
#include "remote/homefs.h"
#include "remote/locals.h"
#include "remote/nfs.h"
#include "remote/tty.h"

#define TAKEN_RECORD_KEPT	(60 * HZ)	/* after it was waited for; for inspection only */
#define HOST_STOPS		SIGPWR	/* the status with CTM_END_HOST_LOST after CTM_LOSS_HOST */
#define REPORT_KEPT		(30ul * 24 * 3600 * HZ)	/* longer than a node stays away */
#define EXIT_REPORT_RETRY	(2 * HZ)
#define END_LOCK_MS		5000

static unsigned int exit_record_s = 3600;	/* tests lower it */
module_param(exit_record_s, uint, 0644);
MODULE_PARM_DESC(exit_record_s, "Seconds for which a home keeps an exit record (default: 3600)");

static struct delayed_work sweeper;	/* drops old exit records */
static unsigned long loaded_at;		/* jiffies */
static void (*end_hook)(struct ctm_process *p);	/* set at module init */

void ctm_process_on_end(void (*fn)(struct ctm_process *p))
{
	WRITE_ONCE(end_hook, fn);
}

/* Describe the end for the event. Without details, the text is just "ended". */
static void end_text(const struct ctm_exit_report *r, char *text, size_t room)
{
	static const char *const causes[] = {
		[CTM_END_HOST_LOST] = "host lost",
		[CTM_END_TTL] = "ttl",
		[CTM_END_LEASE] = "lease",
		[CTM_END_DESTROYED] = "destroyed",
		[CTM_END_INCOMPLETE] = "incomplete",
	};

	if (r->end == CTM_END_EXIT && r->status)
		snprintf(text, room, "exit status %u", r->status >> 8 & 0xff);
	else if (r->end == CTM_END_SIGNAL)
		snprintf(text, room, "signal %u", r->status & 0x7f);
	else
		snprintf(text, room, "%s",
			 r->end < ARRAY_SIZE(causes) && causes[r->end] ? causes[r->end] : "ended");
}

/* Amend an exit after the losses that the CTM_ADOPT_* @flags name. */
static void apply_flags(struct ctm_exit_report *r, u32 flags)
{
	u32 losses = CTM_ADOPT_LOSS | (r->status ? 0 : CTM_ADOPT_FILE_LOSS);

	if (r->end == CTM_END_EXIT && flags & losses) {
		r->status = SIGBUS;
		r->end = CTM_END_INCOMPLETE;
	}
}

/* wait() returns this record, which is kept for an hour. */
void ctm_exit_record(struct ctm_process *p, const struct ctm_exit_report *report, u32 host)
{
	void (*hook)(struct ctm_process *p) = READ_ONCE(end_hook);
	struct ctm_exit_report amended = *report, *r = &amended;
	char name[CTM_NAME_MAX], text[32];

	/* The home knows of some losses that the host does not. */
	if (ctm_rfiles_end_lost_input(p))
		ctm_process_add_flags(p, CTM_ADOPT_FILE_LOSS);
	if (ctm_vanished_end(p) || READ_ONCE(p->flags) & CTM_ADOPT_FILE_LOSS)
		apply_flags(r, CTM_ADOPT_FILE_LOSS);
	ctm_peer_name(host, name);
	if (host != ctm_node_id() && ctm_ipc_abandon(p))
		ctm_homefs_wake();
	spin_lock(&p->lock);
	if (p->ended) {
		spin_unlock(&p->lock);
		return;
	}
	p->exit.status = r->status;
	p->exit.end = r->end;
	p->exit.cpu_ns = r->cpu_ns;
	p->exit.host = host;
	memcpy(p->exit.host_name, name, sizeof(name));
	p->exit.result_len = min_t(u32, r->result_len, CTM_RESULT_MAX);
	memcpy(p->exit.result, r->result, p->exit.result_len);
	p->state = CTM_STATE_ENDED;
	p->ended_at = jiffies;
	p->entry &= ~CTM_ENTRY_PARKED;
	p->ended = true;
	ctm_record_changed(p);		/* before a repeated report can find it ended and saved */
	spin_unlock(&p->lock);
	if (!p->parent)
		ctm_record_hurry(p);
	ctm_term_ended(p);
	ctm_rfiles_ended(p);
	ctm_changes_end(p);
	ctm_locals_end(p);
	ctm_inodes_restore(p, NULL, 0);
	if (!(READ_ONCE(p->flags) & CTM_ADOPT_LINGER))
		ctm_temporary_close(p);
	ctm_deputy_post(p, CTM_EV_EXITED, (u32)r->status);
	wake_up_all(&p->wait);
	if (hook)
		hook(p);
	end_text(r, text, sizeof(text));
	ctm_event_process(CTM_NL_EV_PROCESS_ENDED, p->gpid, host, text);
}

void ctm_exit_lost(struct ctm_process *p)
{
	static const struct ctm_exit_report lost = { .status = SIGKILL, .end = CTM_END_HOST_LOST };

	ctm_exit_record(p, &lost, READ_ONCE(p->host));
}

void ctm_exit_killed(struct ctm_process *p)
{
	static const struct ctm_exit_report killed = { .status = SIGKILL, .end = CTM_END_EXIT };

	ctm_exit_record(p, &killed, ctm_node_id());
	ctm_record_hurry(p);
}

void ctm_exit_resume(struct ctm_process *p)
{
	void (*hook)(struct ctm_process *p) = READ_ONCE(end_hook);

	if (!p->ended)
		ctm_process_work_queue(p, &p->report, 0);
	else if (hook)
		hook(p);
}

/* Handle CTM_RPC_EXITED on the home node. */
int ctm_serve_exited(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct ctm_exit_report *r = req;
	struct ctm_process *p;
	int err = 0;

	*resp_len = 0;
	p = ctm_record_reported(r->gpid, &r->whose, from);
	if (IS_ERR(p))		/* confirm an exit that nobody can wait for */
		return PTR_ERR(p) == -ESRCH || PTR_ERR(p) == -EEXIST ? 0 : PTR_ERR(p);
	spin_lock(&p->lock);
	if (!p->ended && (r->epoch < p->epoch ||
			  (p->here && r->epoch == p->epoch && p->host != from)))
		err = -ESTALE;		/* the sender is no longer its host */
	else if (!p->ended && p->here)
		err = -EAGAIN;		/* the old copy here is not gone yet; retry */
	spin_unlock(&p->lock);
	if (!err && !READ_ONCE(p->ended)) {
		ctm_nfs_release(from);
		ctm_nfs_expire();
	}
	if (!err && r->end == CTM_END_HOST_LOST && r->status == HOST_STOPS)
		ctm_protect_lost(p);
	else if (!err && r->end == CTM_END_HOST_LOST)
		ctm_protect_undone(p);
	else if (!err)
		ctm_exit_record(p, r, from);
	if (!err && !ctm_record_is_saved(p))
		err = -EINPROGRESS;
	ctm_process_put(p);
	return err;
}

static void copy_result(struct ctm_process *p, struct ctm_exit_report *r)
{
	spin_lock(&p->lock);
	r->result_len = p->result_len;
	memcpy(r->result, p->result, sizeof(r->result));
	spin_unlock(&p->lock);
}

static void apply_loss(struct ctm_process *p, struct ctm_exit_report *r)
{
	if (READ_ONCE(p->end_wanted) == CTM_END_HOST_LOST) {
		r->status = READ_ONCE(p->host_stops) ? HOST_STOPS : SIGKILL;
		r->end = CTM_END_HOST_LOST;
	} else {
		apply_flags(r, READ_ONCE(p->flags));
	}
}

/* This node may stop before home answers. The children of a fork are saved in batches. */
static void save_held_exit(struct ctm_process *p)
{
	ctm_record_changed(p);
	if (p->family == p->gpid)
		ctm_record_hurry(p);
}

static int send_exit_report(struct ctm_process *p)
{
	struct ctm_exit_report r = {
		.gpid = p->gpid,
		.cpu_ns = p->exit.cpu_ns,
		.status = p->exit.status,
		.end = p->exit.end,
		.epoch = p->epoch,
		.result_len = p->exit.result_len,
	};
	u32 id = ctm_home_of(p->gpid);
	struct ctm_peer_info home;
	/* A later boot of the home may have lost the output that counts as delivered now. */
	u64 boot = ctm_peer_by_id(id, &home) ? 0 : home.boot, unsaved = READ_ONCE(p->unsaved_boot);
	size_t none = 0;
	int err;

	if (!ctm_rfiles_delivered(p, false, 0)) {
		if (ctm_rfiles_unknown(p))
			ctm_process_tell_home(p);	/* so that home makes a record again */
		return -EAGAIN;
	}
	apply_loss(p, &r);		/* its output can be lost after the exit */
	/* Home has crashed. Unless it had saved the exit, nobody checks the files any more. */
	if (unsaved && unsaved != boot)
		apply_flags(&r, CTM_ADOPT_FILE_LOSS);
	memcpy(r.result, p->exit.result, sizeof(r.result));
	ctm_record_whose(p, &r.whose);
	err = ctm_rpc_to_boot(id, boot, CTM_RPC_EXITED, &r, sizeof(r), NULL, &none, 2000);
	if (err == -EINPROGRESS && !unsaved) {
		WRITE_ONCE(p->unsaved_boot, boot);
		save_held_exit(p);
	}
	return err;
}

/* Keep the exit until the home node has saved it. report_end() has put it on record here. */
static void deliver_exit(struct ctm_process *p)
{
	int err = send_exit_report(p);

	if (!err && READ_ONCE(p->flags) & CTM_ADOPT_FILE_LOSS)
		pr_warn_ratelimited("continuum: process %s: it has ended, and its log or another file at its home may lack data\n",
				    ctm_gpid_string(p->gpid));
	if (!err || err == -ESTALE || time_after(jiffies, p->ended_at + REPORT_KEPT)) {
		ctm_process_forget(p);
		return;
	}
	if (ctm_node_is_up())
		ctm_process_work_queue(p, &p->report, EXIT_REPORT_RETRY);
}

void ctm_exit_report_work(struct work_struct *work)
{
	struct ctm_process *p = container_of(to_delayed_work(work), struct ctm_process, report);

	deliver_exit(p);
	ctm_process_work_done(p);
}

static void note_remote_end(struct ctm_process *p, const struct ctm_exit_report *r)
{
	spin_lock(&p->lock);
	p->exit.status = r->status;
	p->exit.end = r->end;
	p->exit.cpu_ns = r->cpu_ns;
	p->exit.result_len = r->result_len;
	memcpy(p->exit.result, r->result, sizeof(r->result));
	p->entry |= CTM_ENTRY_HELD;
	p->ended_at = jiffies;
	p->state = CTM_STATE_ENDED;
	spin_unlock(&p->lock);
}

static void report_end(struct ctm_process *p, const struct ctm_exit_report *r)
{
	ctm_nfs_publish(p);
	if (ctm_process_is_home(p)) {
		ctm_exit_record(p, r, ctm_node_id());
		return;
	}
	note_remote_end(p, r);
	save_held_exit(p);
	ctm_rfiles_ended(p);
	ctm_process_get(p);
	deliver_exit(p);
	ctm_process_put(p);
}

/*
 * The holder of p->op_lock is stuck, perhaps on a user's file system. Announce the end without the
 * lock, so that only the keeper waits. A migration cannot commit afterwards.
 */
static void announce_end(struct ctm_process *p, struct ctm_exit_report r)
{
	bool first;

	mutex_lock(&p->signal_lock);
	first = READ_ONCE(p->here) && !p->signals_closed && !p->end_announced;
	p->end_announced |= first;
	mutex_unlock(&p->signal_lock);
	if (!first)
		return;
	if (p->end_why && r.end != CTM_END_EXIT)
		r.end = p->end_why;
	copy_result(p, &r);
	if (ctm_process_is_home(p)) {
		ctm_exit_record(p, &r, ctm_node_id());
	} else {
		note_remote_end(p, &r);
		send_exit_report(p);
	}
}

void ctm_process_ended(struct ctm_process *p, int status, enum ctm_end end, u64 cpu_ns)
{
	struct ctm_exit_report r = {
		.gpid = p->gpid,
		.cpu_ns = p->cpu_before_ns + cpu_ns,
		.status = status,
		.end = end,
		.epoch = p->epoch,
	};

	apply_loss(p, &r);
	while (!ctm_op_lock(p, END_LOCK_MS))
		announce_end(p, r);
	if (!p->here || p->committed) {	/* it has migrated; only the old copy ended */
		/* In limbo this copy may still count. Keep the first end, not the keeper's. */
		if (p->here && !p->copy_end) {
			p->copy_end = end;
			p->copy_status = status;
			p->copy_cpu_ns = cpu_ns;
		}
		mutex_unlock(&p->op_lock);
		return;
	}
	if (p->end_why && end != CTM_END_EXIT)
		r.end = p->end_why;
	copy_result(p, &r);
	/* If it was killed while suspended, nothing else would thaw its lingering children. */
	while (p->flags & CTM_ADOPT_LINGER && p->freezers)
		ctm_thaw(p);
	if (p->flags & CTM_ADOPT_LINGER && end == CTM_END_EXIT && !(status & 0x7f) &&
	    p->leader && ctm_process_is_home(p))
		ctm_pids_linger(p);
	ctm_process_unhost(p);
	mutex_unlock(&p->op_lock);
	report_end(p, &r);
}

void ctm_process_stillborn(struct ctm_process *p)
{
	struct ctm_exit_report r = {
		.gpid = p->gpid, .status = SIGKILL, .end = CTM_END_DESTROYED, .epoch = p->epoch,
	};

	report_end(p, &r);
}

void ctm_exit_mark_taken(struct ctm_process *p)
{
	spin_lock(&p->lock);
	p->taken = true;
	p->ended_at = jiffies;
	spin_unlock(&p->lock);
	ctm_record_changed(p);
}

bool ctm_exit_is_awaited(const struct ctm_process *p)
{
	const struct ctm_process *parent;
	bool ret;

	if (!p->parent || !p->ended || p->taken)
		return false;
	rcu_read_lock();
	parent = ctm_process_peek(p->parent);
	ret = parent && !READ_ONCE(parent->ended);
	rcu_read_unlock();
	return ret;
}

/* A host that was only unreachable must learn on its return that its copy is void. */
static bool may_have_void_copy(struct ctm_process *p)
{
	return p->entry & CTM_ENTRY_SUPERSEDES ||
	       (p->exit.end == CTM_END_HOST_LOST &&
		(p->leaving_to || p->entry & CTM_ENTRY_UNSURE || !ctm_process_host_gone(p, true)));
}

/* Only the record tells the user that a job has not finished its work, and a weekend may pass. */
static bool is_loss(const struct ctm_process *p)
{
	return !p->parent &&
	       (p->exit.end == CTM_END_INCOMPLETE || p->exit.end == CTM_END_HOST_LOST);
}

static bool record_expired(struct ctm_process *p, void *arg)
{
	unsigned long kept = p->taken ? TAKEN_RECORD_KEPT :
			     (unsigned long)READ_ONCE(exit_record_s) * HZ;

	/* Its will is still in protect_dir, and the next crash of this node would restart it. */
	if (ctm_process_is_home(p) && READ_ONCE(p->protection.flags) & CTM_PROTECTION_IN_DIR)
		return false;
	/* Nobody could ask for it while this node was down. */
	if (time_before(jiffies, loaded_at + kept))
		return false;
	if (p->ended && (is_loss(p) || may_have_void_copy(p)))
		kept = REPORT_KEPT;
	return p->ended && !p->here && time_after(jiffies, p->ended_at + kept) &&
	       !ctm_exit_is_awaited(p) && !ctm_pids_lingering(p);
}

static void sweep(struct work_struct *work)
{
	struct ctm_process **v;
	unsigned int i, n = ctm_process_collect(record_expired, NULL, &v);

	for (i = 0; i < n; i++)
		ctm_process_forget(v[i]);	/* no effect if it is already forgotten */
	ctm_process_collect_put(v, n);
	schedule_delayed_work(&sweeper, 60 * HZ);
}

void ctm_exit_sweeper_start(void)
{
	loaded_at = jiffies;
	INIT_DELAYED_WORK(&sweeper, sweep);
	schedule_delayed_work(&sweeper, 60 * HZ);
}

void ctm_exit_sweeper_stop(void)
{
	cancel_delayed_work_sync(&sweeper);
}
