/* SPDX-License-Identifier: GPL-2.0 */
/*
 * What the files of lifecycle/ share and no other directory uses.
 */
#ifndef CTM_LIFECYCLE_INTERNAL_H
#define CTM_LIFECYCLE_INTERNAL_H

#include "net/transport.h"
#include "process/registry.h"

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
 * ctm_location_peer_changed() - check the processes that a returning peer hosted
 * @id: the peer's node id
 * @state: its new state
 * @boot: its boot id
 */
void ctm_location_peer_changed(u32 id, enum ctm_peer_state state, u64 boot);

/* The RPC handlers; see ctm_rpc_fn. */
int ctm_serve_consent(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_moved(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_handed(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_reclaim(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_void(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_exited(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_list(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_event(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_set(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_tree(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);

#endif /* CTM_LIFECYCLE_INTERNAL_H */
