// SPDX-License-Identifier: GPL-2.0
/*
 * The fencing protocol; see fence.h.
 */
#include "fence.h"

#define WHOLE_RING	0xffffffffu
#define NEVER		(~0ull)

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

/* The longest pause between two renewals that is not an outage. */
static u64 patience(const struct ctm_fencer *f)
{
	return 3 * fifth(&f->own);
}

/*
 * While the arbiter is out of order, no beat changes. All nodes then get their full time again.
 * Otherwise the first node to get through would fence the others.
 */
static bool forget_after_outage(struct ctm_fencer *f, u64 now)
{
	unsigned int i;

	if (f->heard && now - f->heard <= patience(f))
		return false;
	for (i = 0; i < f->count; i++) {
		f->watched[i].beat.revision = 0;
		f->watched[i].due = NEVER;
	}
	f->may_miss = false;
	return true;
}

void ctm_fencer_miss(struct ctm_fencer *f, u32 node, u64 boot)
{
	if (f->missed_count < CTM_FENCE_MISSED && node != f->own.node)
		f->missed[f->missed_count++] = (struct ctm_beat){ .node = node, .boot = boot };
}

static void unmiss(struct ctm_fencer *f, u32 node)
{
	unsigned int i, kept = 0;

	for (i = 0; i < f->missed_count; i++)
		if (f->missed[i].node != node)
			f->missed[kept++] = f->missed[i];
	f->missed_count = kept;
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
	if (f->may_miss && f->missed_count) {
		rq->op = CTM_FENCE_OTHER;
		rq->beat = f->missed[0];
		return 0;
	}
	return due - now;
}

/*
 * A beat from a backup may name an earlier boot than the one that has the node's jobs. Until the
 * beat changes, the boot that this node remembers counts.
 */
static struct ctm_watch watch_beat(const struct ctm_fencer *f, const struct ctm_beat *b, u64 now)
{
	struct ctm_watch w = { *b, now + 6 * fifth(b) };
	unsigned int i;

	for (i = 0; i < f->count; i++)
		if (f->watched[i].beat.node == b->node &&
		    f->watched[i].beat.revision == b->revision)
			return f->watched[i];
	for (i = 0; i < f->missed_count; i++)
		if (f->missed[i].node == b->node && b->revision < f->lost_at)
			w.beat.boot = f->missed[i].boot;
	return w;
}

static void watch(struct ctm_fencer *f, u64 now, const struct ctm_fence_reply *r)
{
	struct ctm_watch fresh[CTM_FENCE_WATCHED];
	unsigned int i;
	u32 farthest;

	if (forget_after_outage(f, now))
		f->trust_at = now + 6 * fifth(&f->own);
	for (i = 0; i < r->count; i++) {
		fresh[i] = watch_beat(f, &r->beats[i], now);
		unmiss(f, r->beats[i].node);
	}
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

static void start_over(struct ctm_fencer *f, const struct ctm_fence_reply *r)
{
	unsigned int i;

	for (i = 0; i < f->count && !r->fence; i++)
		ctm_fencer_miss(f, f->watched[i].beat.node, f->watched[i].beat.boot);
	if (f->count && !r->fence)
		f->lost_at = f->own.revision;
	f->count = 0;
	f->heard = 0;
	f->may_miss = false;
	f->joined = false;
	f->own.revision = r->beat;
	f->fence = r->fence;
	f->listed = CTM_FENCE_UNLISTED;
	f->reach = WHOLE_RING;
}

static u64 quarantine(const struct ctm_fencer *f)
{
	return patience(f) > CTM_FENCE_QUARANTINE ? patience(f) : CTM_FENCE_QUARANTINE;
}

unsigned int ctm_fencer_reply(struct ctm_fencer *f, u64 now, const struct ctm_fence_request *rq,
			      const struct ctm_fence_reply *r)
{
	unsigned int todo = CTM_FENCE_DO_LIST;

	if (!r) {
		f->may_miss = false;
		f->due = rq->asked + fifth(&f->own) / 8;
		return 0;
	}
	if (rq->op == CTM_FENCE_OTHER) {
		unwatch(f, rq->beat.node);
		unmiss(f, rq->beat.node);
		f->may_miss = false;
		if (r->succeeded)
			f->due = now;		/* to read the new list */
		return 0;
	}
	if (!r->succeeded) {
		start_over(f, r);
		f->due = rq->asked + fifth(&f->own) / 8;
		return CTM_FENCE_DO_VOID;
	}
	f->own.revision = r->revision;
	if (rq->op == CTM_FENCE_JOIN) {
		/* A beat may be that of a join which has just lifted a fence. */
		f->open_at = rq->beat.revision || rq->fence ? now + quarantine(f) : now;
		f->joined = true;
		f->due = now;
		return 0;
	}
	watch(f, now, r);
	f->listed = r->listed;
	f->due = rq->asked + fifth(&f->own);
	if (f->due <= now)		/* slow renewals must leave room for a fence */
		f->due = now + 50 * CTM_FENCE_MS;
	f->may_miss = now >= f->trust_at;
	if (rq->asked >= f->trust_at)
		todo |= CTM_FENCE_DO_TRUST;
	if (now >= f->open_at)
		return todo | CTM_FENCE_DO_RENEW;
	if (f->due > f->open_at)
		f->due = f->open_at;
	return todo;
}
