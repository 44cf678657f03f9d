// SPDX-License-Identifier: GPL-2.0
/*
 * The fencing protocol; see fence.h.
 */
#include "fence.h"

#define WHOLE_RING	0xffffffffu

/* The time between renewals, and also the margin of a watcher. */
static u64 fifth(const struct ctm_beat *b)
{
	return b->timeout_ms * (CTM_FENCE_MS / 5);
}

void ctm_fencer_init(struct ctm_fencer *f, const struct ctm_beat *own)
{
	*f = (struct ctm_fencer){
		.own = *own, .joined = own->revision, .listed = CTM_FENCE_UNLISTED,
		.reach = WHOLE_RING,
	};
}

/*
 * While the arbiter is out of order, no beat changes. All nodes then get their full time again.
 * Otherwise the first node to get through would fence the others.
 */
static void forget_after_outage(struct ctm_fencer *f, u64 now)
{
	if (now - f->heard > 3 * fifth(&f->own))
		f->count = 0;
}

u64 ctm_fencer_next(struct ctm_fencer *f, u64 now, struct ctm_fence_request *rq)
{
	u64 due = f->due;
	unsigned int i;

	*rq = (struct ctm_fence_request){
		.op = f->joined ? CTM_FENCE_RENEW : CTM_FENCE_JOIN, .asked = now, .beat = f->own,
		.fence = f->fence, .listed = f->listed, .reach = f->reach,
	};
	if (now >= due)
		return 0;
	forget_after_outage(f, now);
	for (i = 0; i < f->count; i++) {
		if (now >= f->watched[i].due) {
			rq->op = CTM_FENCE_OTHER;
			rq->beat = f->watched[i].beat;
			return 0;
		}
		if (f->watched[i].due < due)
			due = f->watched[i].due;
	}
	return due - now;
}

static u64 fence_due(const struct ctm_fencer *f, const struct ctm_beat *b, u64 now)
{
	unsigned int i;

	for (i = 0; i < f->count; i++)
		if (f->watched[i].beat.node == b->node &&
		    f->watched[i].beat.revision == b->revision)
			return f->watched[i].due;
	return now + 6 * fifth(b);
}

static void watch(struct ctm_fencer *f, u64 now, const struct ctm_fence_reply *r)
{
	struct ctm_watch fresh[CTM_FENCE_WATCHED];
	unsigned int i;
	u32 farthest;

	forget_after_outage(f, now);
	for (i = 0; i < r->count; i++)
		fresh[i] = (struct ctm_watch){ r->beats[i], fence_due(f, &r->beats[i], now) };
	memcpy(f->watched, fresh, r->count * sizeof(*fresh));
	f->count = r->count;
	f->heard = now;
	/* etcd visits every key of a range, whatever the limit, so keep the range short. */
	f->reach = WHOLE_RING;
	if (r->count < CTM_FENCE_WATCHED)
		return;
	farthest = ctm_fence_position(r->beats[r->count - 1].node) -
		   ctm_fence_position(f->own.node);
	if (farthest < WHOLE_RING / 2)
		f->reach = 2 * farthest;
}

/* A beat is tried once. If it is still there at the next renewal, it is watched anew. */
static void unwatch(struct ctm_fencer *f, u32 node)
{
	unsigned int i;

	for (i = 0; i < f->count; i++)
		if (f->watched[i].beat.node == node)
			f->watched[i] = f->watched[--f->count];
}

unsigned int ctm_fencer_reply(struct ctm_fencer *f, u64 now, const struct ctm_fence_request *rq,
			      const struct ctm_fence_reply *r)
{
	if (!r) {
		f->due = rq->asked + fifth(&f->own) / 8;
		return 0;
	}
	if (rq->op == CTM_FENCE_OTHER) {
		unwatch(f, rq->beat.node);
		if (r->succeeded)
			f->due = now;		/* to read the new list */
		return 0;
	}
	if (!r->succeeded) {
		ctm_fencer_init(f, &rq->beat);
		f->joined = false;
		f->own.revision = r->beat;
		f->fence = r->fence;
		f->due = rq->asked + fifth(&f->own) / 8;
		return CTM_FENCE_DO_VOID;
	}
	f->own.revision = r->revision;
	if (rq->op == CTM_FENCE_JOIN) {
		/* A beat may be that of a join which has just lifted a fence. */
		f->open_at = rq->beat.revision || rq->fence ? now + CTM_FENCE_QUARANTINE : now;
		f->joined = true;
		f->due = now;
		return 0;
	}
	watch(f, now, r);
	f->listed = r->listed;
	f->due = rq->asked + fifth(&f->own);
	if (f->due <= now)		/* slow renewals must leave room for a fence */
		f->due = now + 50 * CTM_FENCE_MS;
	if (now >= f->open_at)
		return CTM_FENCE_DO_RENEW | CTM_FENCE_DO_LIST;
	if (f->due > f->open_at)
		f->due = f->open_at;
	return CTM_FENCE_DO_LIST;
}
