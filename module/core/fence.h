/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The fencing protocol: a protected process never runs on two nodes at once.
 *
 * The arbiter, etcd, executes transactions in one order and numbers them with revisions. For each
 * node it has either a "beat" or a "fence". The protocol rests on six rules:
 *
 * 1. A node renews its beat by a transaction that fails if the beat is gone, new or set back.
 *    It may then run protected processes until its timeout has passed, counted from before the
 *    request. This is its permit, which process/permit.c enforces.
 * 2. Each node watches the next few beats on a ring. If a beat stays the same for its timeout and a
 *    margin, the watcher replaces it by a fence, provided that it is still the same.
 * 3. A node whose renewal fails gives up its copies before it joins again and lifts its fence. It
 *    keeps one only if the home, asked under a new permit, has no checkpoint to restart it from.
 *    A home relies on no fence for such a process.
 * 4. A reader relies on a fence for CTM_FENCE_NOTICE from before its request. A node that joins
 *    again therefore waits longer than that before it takes a permit.
 * 5. A restore of etcd from a backup can lose a fence. After any lapse of the permit, a copy
 *    therefore stays frozen until it is confirmed: by its home, or at home by a claim.
 * 6. A restore can also bring back a fence that was lifted. A reader whose renewals have failed or
 *    paused therefore relies on no fence until all earlier permits have ended. A backup that is
 *    younger than its last renewal is harmless: the wait of rule 4 is as long as that pause.
 *
 * Rules 5 and 6 assume that a restore takes longer than CTM_FENCE_NOTICE, and rule 6 that all nodes
 * have the same timeout.
 *
 * Clocks need not agree; their rates may differ by a sixth. A request may fail or be executed at
 * any later time. All times are nanoseconds of a local clock.
 *
 * continuum-arbiter runs this code. selftests/model/fence.pml is a model of it, and
 * selftests/sim/fence.c a simulation.
 */
#ifndef CTM_CORE_FENCE_H
#define CTM_CORE_FENCE_H

#include "env.h"

#define CTM_FENCE_MS		1000000ull
#define CTM_FENCE_NOTICE	(5000 * CTM_FENCE_MS)
#define CTM_FENCE_QUARANTINE	(CTM_FENCE_NOTICE + CTM_FENCE_NOTICE / 5)
#define CTM_FENCE_WATCHED	8
#define CTM_FENCE_MISSED	64

/**
 * struct ctm_permit - a node's right to run protected processes
 * @timeout: the length of the permit; 0 if the node has no arbiter
 * @deadline: its end
 * @revision: that of the beat which has earned it; 0 if there was none in this term
 * @term: counts how often the node has given up its copies. Each copy has the term of its arrival.
 * @stint: counts the lapses of the permit. Each copy has the stint in which it was last confirmed.
 * @used: a copy may have run in this term
 */
struct ctm_permit {
	u64 timeout, deadline, revision;
	u32 term, stint;
	bool used;
};

static inline bool ctm_permit_covers(const struct ctm_permit *p, u32 stint, u64 now)
{
	return !p->timeout || (stint == p->stint && now < p->deadline);
}

/* Watchers go by the timeout in the latest beat, so a shorter one applies before it is written. */
static inline void ctm_permit_set_timeout(struct ctm_permit *p, u64 timeout, u64 now)
{
	p->timeout = timeout;
	if (p->deadline > now + timeout)
		p->deadline = now + timeout;
}

static inline void ctm_permit_renew(struct ctm_permit *p, u64 asked, u64 revision, u64 now)
{
	p->stint += now >= p->deadline;
	p->deadline = asked + p->timeout;
	p->revision = revision;
	p->used = true;
}

/* Copies that have only waited for a permit stay. */
static inline void ctm_permit_void(struct ctm_permit *p)
{
	p->term += p->used;
	p->used = false;
	p->deadline = 0;
	p->revision = 0;
}

/* A node's place on the ring. Consecutive ids, which may share a rack, end up far apart. */
static inline u32 ctm_fence_position(u32 node)
{
	return node * 0x9e3779b1u;
}

/**
 * struct ctm_beat - a node's beat
 * @node: the node
 * @timeout_ms: the length of its permits
 * @boot: its boot id
 * @revision: that of the last write
 */
struct ctm_beat {
	u32 node, timeout_ms;
	u64 boot, revision;
};

/**
 * enum ctm_fence_op - the transactions. The revision of an absent key is 0.
 * @CTM_FENCE_JOIN: if this node's beat is at @beat.revision and its fence at @fence, write the beat
 *                  and delete the fence. Otherwise return these two revisions.
 * @CTM_FENCE_RENEW: if this node's beat is at @beat.revision or later, and was not created later,
 *                   write it, and read the beats within @reach after it. Also read all fences,
 *                   unless their list is still at revision @listed. Otherwise return as for a JOIN.
 * @CTM_FENCE_OTHER: if the beat of @beat.node is at @beat.revision and that node has no fence,
 *                   replace the beat by a fence
 */
enum ctm_fence_op { CTM_FENCE_JOIN, CTM_FENCE_RENEW, CTM_FENCE_OTHER };

#define CTM_FENCE_UNLISTED	(~0ull >> 1)

/**
 * struct ctm_fence_request - one transaction
 * @op: which one; this also explains the other fields
 * @asked: a time before it was sent
 * @beat: the beat to compare, and to write or replace
 * @fence: a revision
 * @listed: a revision, or CTM_FENCE_UNLISTED
 * @reach: a distance on the ring
 */
struct ctm_fence_request {
	enum ctm_fence_op op;
	u64 asked;
	struct ctm_beat beat;
	u64 fence, listed;
	u32 reach;
};

/**
 * struct ctm_fence_reply - the result of a transaction
 * @succeeded: its condition held
 * @revision: that of its writes
 * @beat: if it failed: the revision of this node's beat
 * @fence: if it failed: the revision of this node's fence
 * @listed: after a RENEW: the revision of the list of fences
 * @count: after a RENEW: the number of @beats
 * @beats: the next beats on the ring, in order
 */
struct ctm_fence_reply {
	bool succeeded;
	u64 revision, beat, fence, listed;
	unsigned int count;
	struct ctm_beat beats[CTM_FENCE_WATCHED];
};

/* What the caller must do after a reply, before the next request. */
#define CTM_FENCE_DO_VOID	(1u << 0)	/* ctm_permit_void() */
#define CTM_FENCE_DO_RENEW	(1u << 1)	/* ctm_permit_renew() */
#define CTM_FENCE_DO_LIST	(1u << 2)	/* the list of fences is up to date */
#define CTM_FENCE_DO_TRUST	(1u << 3)	/* rely on it, by rules 4 and 6 */

/**
 * struct ctm_fencer - one node's side of the protocol, which has one request at a time
 * @own: its beat
 * @joined: @own.revision is a write of this node; otherwise it is only the last one seen
 * @fence: the revision of its fence, while it joins
 * @listed: the revision of the list of fences that the caller has
 * @reach: how far on the ring the watched beats may be
 * @due: the time of the next JOIN or RENEW
 * @open_at: the end of the wait of rule 4
 * @trust_at: the end of the wait of rule 6
 * @heard: the time of the last successful RENEW, or 0
 * @lost_at: the revision of @own when etcd last lost data
 * @count: the number of @watched
 * @watched: the next beats on the ring, and when each may be fenced
 * @may_miss: one of @missed is to be tried before the next renewal
 * @missed_count: the number of @missed
 * @missed: nodes that etcd may have forgotten; see ctm_fencer_miss()
 */
struct ctm_fencer {
	struct ctm_beat own;
	bool joined;
	u64 fence, listed;
	u32 reach;
	u64 due, open_at, trust_at, heard, lost_at;
	unsigned int count;
	struct ctm_watch {
		struct ctm_beat beat;
		u64 due;
	} watched[CTM_FENCE_WATCHED];
	bool may_miss;
	unsigned int missed_count;
	struct ctm_beat missed[CTM_FENCE_MISSED];
};

/**
 * ctm_fencer_init() - start the protocol
 * @f: the state
 * @own: this node's beat, with the revision of its permit
 */
void ctm_fencer_init(struct ctm_fencer *f, const struct ctm_beat *own);

/**
 * ctm_fencer_next() - get the next transaction
 * @f: the state
 * @now: the time
 * @rq: receives the transaction
 *
 * Return: 0 if @rq is to be sent now, or else how long to wait before the next call.
 */
u64 ctm_fencer_next(struct ctm_fencer *f, u64 now, struct ctm_fence_request *rq);

/**
 * ctm_fencer_reply() - take the result of a transaction
 * @f: the state
 * @now: a time after the reply has arrived
 * @rq: the transaction
 * @r: its result, or NULL if that is unknown
 *
 * Return: CTM_FENCE_DO_* bits.
 */
unsigned int ctm_fencer_reply(struct ctm_fencer *f, u64 now, const struct ctm_fence_request *rq,
			      const struct ctm_fence_reply *r);

/**
 * ctm_fencer_miss() - fence a node later, unless it then has a beat or a fence
 * @f: the state
 * @node: its id
 * @boot: a boot id with which it has had an arbiter
 *
 * When etcd has lost data, a dead node may have neither, and nobody would watch it. The protocol
 * does this for the beats that it has watched. The caller may add the fences that it has listed.
 */
void ctm_fencer_miss(struct ctm_fencer *f, u32 node, u64 boot);

#endif /* CTM_CORE_FENCE_H */
