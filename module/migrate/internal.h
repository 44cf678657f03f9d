/* SPDX-License-Identifier: GPL-2.0 */
/*
 * What the files of migrate/ share and no other directory uses.
 */
#ifndef CTM_MIGRATE_INTERNAL_H
#define CTM_MIGRATE_INTERNAL_H

#include "core/handoff.h"
#include "process/registry.h"

/* Pass a QUERY or RELEASED to the state machine of an attempt. -ENOENT: it is not active here. */
int ctm_source_query(const struct ctm_ho_id *id, const struct ctm_ho_query *q,
		     enum ctm_ho_outcome_type *outcome, void *commit, size_t *commit_len);
int ctm_mig_dst_query(const struct ctm_ho_id *id, const struct ctm_ho_query *q,
		      enum ctm_ho_outcome_type *outcome);
void ctm_mig_dst_released(const struct ctm_ho_id *id);

/* The RPC handlers; see ctm_rpc_fn. */
int ctm_serve_migrate(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_explain(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_query(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_released(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_held(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);
int ctm_serve_recover(u32 from, const void *req, size_t len, void *resp, size_t *resp_len);

/**
 * ctm_dirty_rate_update() - keep p->dirty_mib current; call it for each load sample that needs it
 * @p: a process that runs here
 */
void ctm_dirty_rate_update(struct ctm_process *p);

/**
 * ctm_dirty_rate_pending() - check whether the first estimate for a process is about to come
 * @p: the process
 *
 * Context: the load sampling thread.
 * Return: true if so.
 */
bool ctm_dirty_rate_pending(const struct ctm_process *p);

#endif /* CTM_MIGRATE_INTERNAL_H */
