/* SPDX-License-Identifier: GPL-2.0 */
/*
 * One attempt to migrate a process away, as request.c and source.c share it.
 */
#ifndef CTM_MIGRATE_SOURCE_INTERNAL_H
#define CTM_MIGRATE_SOURCE_INTERNAL_H

#include <linux/completion.h>
#include <linux/kref.h>
#include <linux/workqueue.h>

#include "base/quota.h"
#include "core/precopy.h"
#include "dump/dump.h"
#include "migrate/frame.h"
#include "migrate/source.h"
#include "net/peers.h"
#include "process/freeze.h"
#include "signal/probe.h"

#define FREEZE_MS	10000
#define HELD_BACK_MAX	CTM_REC_MAX
#define IO_MS		10000	/* timeout for a peer that stops reading or writing */

/**
 * struct ctm_precopy - the rounds of one attempt; see precopy.c
 * @pc: the convergence rule
 * @running: the process runs, or is throttled; false from each scan until the next round
 * @finished: a last round has been sent; more may follow if the dump had to be given up
 * @ask_frozen: ask the destination about files only once the process is frozen
 * @frozen_at: when the latest freeze began
 * @ran_us: how long the throttled process ran before it
 * @synced_at: when the destination last confirmed that it has read everything
 * @survey_us: the CPU time of the last survey of shared memory
 * @sent_before: bytes sent on all connections before the current round
 * @plain_before: the same, before compression
 * @round_sent: bytes sent in it, before compression
 * @paid: bytes that @due accounts for
 * @due: when the bandwidth limit allows more
 * @progress: for CTM_MIGRATE_PROGRESS; p->lock
 */
struct ctm_precopy {
	struct ctm_pc pc;
	bool running;
	bool finished;
	bool ask_frozen;
	ktime_t frozen_at;
	u64 ran_us;
	ktime_t synced_at;
	u64 survey_us;
	u64 sent_before, plain_before, round_sent;
	u64 paid;
	ktime_t due;
	struct ctm_progress progress;
};

/**
 * struct ctm_lanes - the further connections of one attempt; see source_lanes.c
 * @lane: the open lanes
 * @n: their number
 * @turn: the index of the lane to try first
 * @chosen: the lane that the last record has named, until it has got the pages
 * @wait: woken when a lane becomes idle
 * @page_bytes: bytes of pages given to lanes
 * @tuner: chooses how many are used
 * @last: when the previous run of pages began
 * @last_bytes: its size
 */
struct ctm_lanes {
	struct ctm_lane *lane[CTM_LANES_MAX];
	unsigned int n, turn;
	struct ctm_lane *chosen;
	wait_queue_head_t wait;
	u64 page_bytes;
	struct ctm_pc_tuner tuner;
	ktime_t last;
	u64 last_bytes;
};

struct ctm_mig_src {
	struct kref ref;
	struct ctm_slot slot;		/* charged to the owner of @p */
	struct ctm_process *p;
	struct ctm_caller by;
	struct ctm_peer_info target;
	bool self;
	bool trial;			/* for explain: go through the checks, but do not move */
	bool shallow;			/* a trial that never freezes the process */
	bool late;			/* freeze first, then announce: it changes too often */
	bool more;			/* another attempt may follow */
	bool resume;			/* a suspended process may migrate, and then runs */
	bool cluster;			/* the cluster decided it, so it costs one TTL hop */
	bool unless_pinned;		/* see struct ctm_migration_order */
	u32 loginuid;			/* of the leader, before the OFFER */
	u64 size;			/* bytes of memory that the OFFER announces */
	u32 job_flags;			/* p->flags, as offered */
	int settings;			/* p->settings, as of the last OFFER or FILES */
	bool cancelled;			/* by CTM_MIGRATE_CANCEL */
	bool recalled;			/* by ctm_source_give_way() */
	u32 flags;			/* CTM_MIGRATE_* */
	u32 max_downtime_ms;		/* or 0 for the node's setting */
	u64 bandwidth;			/* bytes per second, or 0 for no limit */
	unsigned int outer_freezers;	/* suspension and detention, which a failure leaves */
	bool refused;			/* another destination may take it */
	void (*ended)(struct ctm_process *p, int err, bool refused, const char *why);
	struct ctm_todo todo;		/* its lock covers m, committed, commit_len */
	struct ctm_ho_source m;
	enum ctm_ho_outcome_type told;	/* caches the slow outcome table; todo.lock */
	struct ctm_conn *conn;
	struct ctm_conn *side;		/* for FILES frames, or NULL */
	unsigned int files_ms;		/* time that the restorer gets for the dump's files */
	bool in_image;			/* between BEGIN and END */
	bool ready;			/* READY has arrived */
	bool stream_broken;		/* broke inside a record: no frame can follow */
	bool holds;			/* the attempt's thread holds p->op_lock */
	bool held;			/* frozen by freeze_early() */
	bool down;			/* the downtime has begun, at t_freeze */
	bool killed;			/* self-migration: the caller is the old copy */

	struct ctm_sink sink;
	struct ctm_dump cap;		/* with pre-copy, cap.tracker is set */
	struct ctm_precopy pre;
	struct ctm_lanes lanes;
	void *held_back;		/* the first records, while the dump can be given up */
	size_t held_len;
	bool holding;
	struct task_struct *leader;
	s64 mono_ns, boot_ns;		/* offsets of the process's time namespace */
	u64 mono_tx, boot_tx;		/* the process's clocks when the OFFER was sent */
	struct ctm_ho_begin begin;
	void *tty;
	struct ctm_rec_pending *pending;
	struct ctm_rec_applied *applied;	/* CTM_APPLIED_MAX entries */
	unsigned int napplied;
	struct ctm_sigwatch after;	/* signals that arrive too late for the COMMIT */
	struct ctm_ho_commit *commit;	/* CTM_HO_COMMIT_BYTES_MAX bytes */
	size_t commit_len;

	unsigned long alive;		/* jiffies of the last step or record */
	ktime_t t_call, t_files, t_freeze;
	u64 since, spent[CTM_HO_SRC_MAX];	/* ns in each state of m, under todo.lock */
	struct ctm_migrate *result;	/* owned by the attempt */
	int err;
	char why[CTM_REASON_MAX];
	struct completion done;
	struct work_struct work, late_work;
};

/**
 * ctm_source_new() - allocate an attempt, with all the memory that an abort or a commit needs
 * @p: the process, which runs here
 * @by: the caller on whose behalf the process migrates
 *
 * Return: the attempt with one reference, or ERR_PTR(-EBUSY, -ENOMEM or -ESRCH).
 */
struct ctm_mig_src *ctm_source_new(struct ctm_process *p, const struct ctm_caller *by);

/**
 * ctm_source_put() - drop a reference to an attempt
 * @j: the attempt
 */
void ctm_source_put(struct ctm_mig_src *j);

/**
 * ctm_source_claim() - make an attempt the only one in progress for its process
 * @j: the attempt, with its target set
 *
 * Return: 0, -ESRCH if the process is not here, -EBUSY if another attempt is in progress or the
 * process is still arriving, or -EINVAL if it is suspended.
 */
int ctm_source_claim(struct ctm_mig_src *j);

/**
 * ctm_source_run() - carry out a claimed attempt in the calling thread
 * @j: the attempt
 */
void ctm_source_run(struct ctm_mig_src *j);

/**
 * ctm_source_queue() - carry out a claimed attempt in a worker
 * @j: the attempt; the worker takes over one reference
 */
void ctm_source_queue(struct ctm_mig_src *j);

/**
 * ctm_source_will_retry() - check whether another attempt follows a failed one
 * @j: the attempt
 *
 * Return: true if the failure is transient and the caller has attempts left.
 */
bool ctm_source_will_retry(const struct ctm_mig_src *j);

/**
 * ctm_source_in_trial() - check whether the attempt in progress is a trial
 * @p: the process; p->wait is woken when a trial ends
 *
 * Return: true if so.
 */
bool ctm_source_in_trial(struct ctm_process *p);

/**
 * ctm_source_size() - estimate the memory that a process needs on a destination
 * @p: the process, which runs here
 * @leader: its leader task
 * @rss: the sum of its members' resident sizes
 *
 * Return: @rss, less the pages that several members share.
 */
u64 ctm_source_size(struct ctm_process *p, struct task_struct *leader, u64 rss);

/**
 * ctm_source_explain() - find what would stop a migration, freezing briefly if that is unclear
 * @x: the process to examine; receives the findings
 *
 * Context: the caller holds p->op_lock.
 * Return: 0 or a negative errno.
 */
int ctm_source_explain(struct ctm_explain_ctx *x);

extern const struct ctm_sink ctm_source_sink;	/* for struct ctm_mig_src.sink */

/**
 * ctm_source_allow() - set the timeouts for a restorer that has to open the files of a dump
 * @j: the attempt
 * @files_ms: the time for those files, or 0 at the start of a dump
 */
void ctm_source_allow(struct ctm_mig_src *j, unsigned int files_ms);

static inline int ctm_source_freeze(struct ctm_mig_src *j, unsigned int timeout_ms)
{
	return j->cap.forced ? ctm_freeze_as_stop(j->p, j->cap.caller, timeout_ms, j->why) :
			       ctm_freeze_but(j->p, j->cap.caller, timeout_ms, j->why);
}

/**
 * ctm_source_check() - check between two records whether the attempt must stop
 * @j: the attempt
 *
 * Return: 0, or a negative errno with j->why set.
 */
int ctm_source_check(struct ctm_mig_src *j);

/* The part of ctm_source_check() for --strict. */
int ctm_source_check_limit(struct ctm_mig_src *j);

/**
 * ctm_source_go_on() - do all that is due between two records
 * @j: the attempt
 *
 * That is ctm_precopy_pace(), ctm_source_check(), and a look for an abort by the destination.
 *
 * Return: 0 or a negative errno.
 */
int ctm_source_go_on(struct ctm_mig_src *j);

/**
 * ctm_source_await_ready() - handle input until READY has arrived
 * @j: the attempt
 * @state: the current state of its state machine
 * @ms: how long to wait at most; j->ready tells the result
 *
 * Return: false if the state machine has left @state, so that the attempt is over.
 */
bool ctm_source_await_ready(struct ctm_mig_src *j, enum ctm_ho_source_state state, unsigned int ms);

/**
 * ctm_source_watch() - handle CTM_MIGRATE_PROGRESS or CTM_MIGRATE_CANCEL
 * @p: the process
 * @by: the caller, who may act on @p
 * @out: has the flags, and receives the progress
 *
 * Return: 0, -ENOENT if no migration is in progress, or -EPERM.
 */
int ctm_source_watch(struct ctm_process *p, const struct ctm_caller *by, struct ctm_migrate *out);

/**
 * ctm_source_give_way() - end the rounds of a pre-copy, because the process must go home first
 * @p: the process
 *
 * Context: waits up to IO_MS for the end of the attempt. One that leads home goes on.
 */
void ctm_source_give_way(struct ctm_process *p);

/**
 * ctm_source_forward_late() - pass on the signals that came too late for the COMMIT
 * @j: the attempt, which has ended
 * @workers: where the work is queued
 */
void ctm_source_forward_late(struct ctm_mig_src *j, struct workqueue_struct *workers);

/* ---- source_files.c: each function returns 0, or a negative errno with j->why set ---- */

/* Return @err, which has ended a connection to the destination. An earlier reason is kept. */
int ctm_source_broke(struct ctm_mig_src *j, int err);
/* List the process's files anew, connect if *@c is NULL, and send an OFFER or FILES frame. */
int ctm_source_offer(struct ctm_mig_src *j, struct ctm_conn **c, enum ctm_ho_frame_type type);
/* Take the list of files that the destination has from an ACCEPT frame. */
int ctm_source_take_files(struct ctm_mig_src *j, const struct ctm_ho_frame *f);
/* Ask again which files the destination has. j->side may be opened in advance. */
int ctm_source_ask_files(struct ctm_mig_src *j);
int ctm_source_open_side(struct ctm_mig_src *j);
void ctm_source_close_side(struct ctm_mig_src *j);

/* ---- precopy.c ---- */

/**
 * ctm_precopy_choose() - decide whether an attempt uses pre-copy, and create its tracker
 * @j: the attempt, before its OFFER
 *
 * Return: true if it does.
 */
bool ctm_precopy_choose(struct ctm_mig_src *j);
/* Would ctm_precopy_choose() choose pre-copy if it were called again now? */
bool ctm_precopy_wanted(struct ctm_mig_src *j);

/**
 * ctm_precopy_converge() - send rounds until the rest is small, then freeze and send the rest
 * @j: the attempt; READY has arrived, and the process runs
 *
 * Return: 0 with the process frozen, or a negative errno. It may be frozen in that case too.
 */
int ctm_precopy_converge(struct ctm_mig_src *j);

/* The part of ctm_source_check() for the rounds. */
int ctm_precopy_check(struct ctm_mig_src *j);
/* Apply the throttle and the bandwidth limit between two records. Return 0 or a negative errno. */
int ctm_precopy_pace(struct ctm_mig_src *j);
int ctm_precopy_let_run(struct ctm_mig_src *j);		/* only the throttle */
/* Keep the throttle and the connection going between two rounds. Returns likewise. */
int ctm_precopy_idle(struct ctm_mig_src *j);

/* ---- source_lanes.c ---- */

int ctm_lanes_init(void);
void ctm_lanes_exit(void);
void ctm_lanes_begin(struct ctm_mig_src *j);		/* before the first round */
void ctm_lanes_end(struct ctm_mig_src *j);		/* for any attempt */
u64 ctm_source_sent(const struct ctm_mig_src *j);	/* bytes, on all its connections */

/**
 * ctm_lanes_choose() - choose the connection for the data of an EARLY record
 * @j: the attempt
 * @bytes: the size of that data
 *
 * Return: 0 for the first connection, a negative errno, or the number of a lane that is idle now.
 * ctm_lanes_send() then gives that lane the pages.
 */
int ctm_lanes_choose(struct ctm_mig_src *j, u64 bytes);
void ctm_lanes_send(struct ctm_mig_src *j, const struct bio_vec *bv, unsigned int n);

/* ---- pace.c ---- */

/* Learn from a successful migration that sent @frozen_bytes during its downtime. */
void ctm_pace_learn(const struct ctm_migrate *r, u64 frozen_bytes);
u32 ctm_pace_downtime_us(void);		/* of a process with little memory */
u64 ctm_pace_rate(void);		/* bytes per second; a low guess until it is measured */

#endif /* CTM_MIGRATE_SOURCE_INTERNAL_H */
