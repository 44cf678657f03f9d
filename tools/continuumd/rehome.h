/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The daemon's part in giving a job another home; see common/rehome.h.
 */
#ifndef CONTINUUMD_REHOME_H
#define CONTINUUMD_REHOME_H

#include "common/call_proto.h"
#include "common/rehome.h"
#include "database.h"
#include "lib/cluster.h"

/* ---- rehome.c: as a host ---- */

/* Give the module the homes that this node has decided or taken, before it loads any entry. */
void rehome_load(int device);

/* Once the node is up: deliver the wills that are owed.  @config must stay valid. */
void rehome_start(const struct config *config);

/* Keep copies of the guests' estates, because their homes may be fenced without warning. */
void rehome_prepare(void);
void rehome_guest_arrived(void);

/**
 * rehome_fenced() - find other homes for the jobs of a node that is fenced and does not answer
 * @fence: its fence
 *
 * The work is done in the background.  Repeat the call for as long as the fence stands.
 */
void rehome_fenced(const struct ctm_fence *fence);

/* Log, once for each job, why it stays with a home that is fenced. */
void rehome_tell_waiting(uint64_t gpid, const char *why);

/* ---- orphans.c: as a survivor ---- */

/* In a child: find homes for the protected jobs that have lost their host with this home. */
void orphans_adopt(const struct config *config, const struct ctm_fence *fence,
		   const struct list *peers, uint32_t self);

/* ---- adopt.c: as a home ---- */

/* Serve a call from CALL_REHOME to CALL_ADOPT.  Returns 0, or -errno if the stream must end. */
int rehome_serve(const struct config *config, int stream, const struct call_request *request);

/* In a child: start a process that serves these calls.  Returns a stream to it, or -errno. */
int rehome_serve_self(const struct config *config);

/* Complete @owner, which has the GPID and the ids.  Returns false unless the job was adopted. */
bool rehome_find_owner(struct owner *owner);

#endif /* CONTINUUMD_REHOME_H */
