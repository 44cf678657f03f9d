/* SPDX-License-Identifier: GPL-2.0 */
/*
 * What the files of lifecycle/ share and no other directory uses.
 */
#ifndef CTM_LIFECYCLE_INTERNAL_H
#define CTM_LIFECYCLE_INTERNAL_H

#include "net/transport.h"
#include "process/registry.h"

/* p->host_boot of a loaded process that was at home. It differs from the present boot id. */
#define CTM_EARLIER_BOOT	1

extern struct workqueue_struct *ctm_process_wq;

/* Woken when continuumd has something to do. */
extern struct wait_queue_head ctm_recorder_wait;

/**
 * ctm_record_hurry() - have continuumd save at once, without waiting for it
 * @p: the process whose changes are urgent, or NULL for all
 *
 * Return: the serial number of the last of these changes.
 */
u64 ctm_record_hurry(struct ctm_process *p);

/**
 * ctm_record_consent() - make sure that a crash cannot hide a consent to migrate
 * @p: the process, after ctm_record_changed()
 *
 * Context: sleeps.
 * Return: 0, -ENOSPC or -EUCLEAN.
 */
int ctm_record_consent(struct ctm_process *p);

/**
 * ctm_record_reported() - find, at home, the process that a host reports; register it if unknown
 * @gpid: its id
 * @w: what the host knows of it
 * @host: that host
 *
 * Return: the process with a reference, or an ERR_PTR(): -ESRCH if it has ended and is forgotten,
 * -EEXIST if another process has its id, or an error after which the host should try again.
 */
struct ctm_process *ctm_record_reported(u64 gpid, const struct ctm_whose *w, u32 host);

void ctm_record_whose(struct ctm_process *p, struct ctm_whose *w);
void ctm_record_describe(struct ctm_process *p, struct ctm_entry *e);
void ctm_record_forgotten(struct ctm_process *p);
bool ctm_record_is_saved(struct ctm_process *p);
bool ctm_record_has_daemon(void);
bool ctm_daemon_call_waits(void);
void ctm_serve_daemon_call(struct ctm_conn *conn);

/**
 * ctm_process_discard() - kill the local copy of a process without reporting an exit
 * @p: the process
 *
 * Context: sleeps until the tasks have died.
 * Return: true if there was a copy.
 */
bool ctm_process_discard(struct ctm_process *p);

/**
 * ctm_exit_lost() - record, at home, that a process has ended with its host
 * @p: the process
 */
void ctm_exit_lost(struct ctm_process *p);

/* The same for a parked process that has got SIGKILL. */
void ctm_exit_killed(struct ctm_process *p);

/**
 * ctm_exit_resume() - finish what follows from an exit that happened before the node came up
 * @p: the ended process
 */
void ctm_exit_resume(struct ctm_process *p);

/**
 * ctm_process_work_queue() - queue one of the delayed works of a process
 * @p: the process; the work holds a reference until it calls ctm_process_work_done()
 * @work: p->report or p->settle
 * @delay: in jiffies
 */
void ctm_process_work_queue(struct ctm_process *p, struct delayed_work *work, unsigned long delay);

/**
 * ctm_process_work_done() - drop the reference of a work that has run or was cancelled
 * @p: the process
 */
void ctm_process_work_done(struct ctm_process *p);

/**
 * ctm_exit_record() - record, at home, that a process has ended, and wake its waiters
 * @p: the process
 * @r: how it ended
 * @host: the node on which it ended
 */
void ctm_exit_record(struct ctm_process *p, const struct ctm_exit_report *r, u32 host);

/**
 * ctm_exit_report_work() - send an exit report again that the home node has not confirmed
 * @work: p->report
 */
void ctm_exit_report_work(struct work_struct *work);

/* Start and stop the periodic work that drops old exit records. */
void ctm_exit_sweeper_start(void);
void ctm_exit_sweeper_stop(void);

/**
 * ctm_location_settle_work() - make the home node and the host agree on where a process runs
 * @work: p->settle
 */
void ctm_location_settle_work(struct work_struct *work);

/**
 * ctm_location_peer_changed() - check the processes whose host or home has returned
 * @id: the peer's node id
 * @state: its new state
 * @boot: its boot id
 */
void ctm_location_peer_changed(u32 id, enum ctm_peer_state state, u64 boot);

/**
 * ctm_rehome_call() - carry out CTM_HOME_EXAMINE, CTM_HOME_TURN or CTM_HOME_FORWARD
 * @arg: the argument
 *
 * Return: 0 or a negative errno.
 */
int ctm_rehome_call(struct ctm_home *arg);
int ctm_rehome_seek(const struct ctm_home *arg);

/* Tell a peer that has come alive which processes this node has adopted. */
void ctm_rehome_peer_changed(u32 id, enum ctm_peer_state state, u64 boot);
void ctm_rehome_exit(void);

/* The RPC handlers; see ctm_rpc_fn. */
int ctm_serve_adopted(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_seek(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_adoptions(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_consent(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_moved(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_handed(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_reclaim(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_has(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_void(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_exited(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_list(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_event(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_set(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_protect(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_tree(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);

#endif /* CTM_LIFECYCLE_INTERNAL_H */
