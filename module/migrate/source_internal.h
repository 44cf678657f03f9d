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
#include "dump/dump.h"
#include "migrate/frame.h"
#include "migrate/source.h"
#include "net/peers.h"
#include "signal/probe.h"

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
	bool refused;			/* the destination sent REFUSE */
	void (*ended)(struct ctm_process *p, int err, bool refused, const char *why);
	struct ctm_todo todo;		/* its lock covers m, committed, commit_len */
	struct ctm_ho_source m;
	enum ctm_ho_outcome_type told;	/* caches the slow outcome table; todo.lock */
	struct ctm_conn *conn;
	bool in_image;			/* between BEGIN and END */
	bool ready;			/* READY has arrived */
	bool stream_broken;		/* broke inside a record: no frame can follow */
	bool holds;			/* the attempt's thread holds p->op_lock */
	bool held;			/* frozen by freeze_early() */
	bool killed;			/* self-migration: the caller is the old copy */

	struct ctm_sink sink;
	struct ctm_dump cap;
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
	ktime_t t_call, t_freeze;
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

#endif /* CTM_MIGRATE_SOURCE_INTERNAL_H */
