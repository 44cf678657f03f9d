// SPDX-License-Identifier: GPL-2.0
/*
 * Sends the tracker's pages to the destination's stage, and refers to them in the image.
 * core/image.h describes the records.
 */
#include <linux/vmalloc.h>

#include "dump/track_internal.h"

#define COPIES_MAX	16		/* chunks of one process that have a copy */

/* ---- rounds ---- */

static u64 page_address_in(const struct ctm_chunk *chunk, unsigned int i)
{
	return chunk->start + i * PAGE_SIZE;
}

static int put_early(struct ctm_tracker *t, const struct ctm_chunk *chunk, enum ctm_early_op op,
		     unsigned int from, unsigned int to)
{
	struct ctm_rec_early r = {
		.start = page_address_in(chunk, from), .end = page_address_in(chunk, to),
		.window = chunk->window->id, .op = op,
	};

	return ctm_put(t->c, CTM_REC_EARLY, &r, sizeof(r));
}

static int drop_pages(struct ctm_tracker *t, struct ctm_chunk *chunk, unsigned long *mask)
{
	unsigned int from, to;
	int err = 0;

	bitmap_and(mask, mask, chunk->staged, CHUNK_PAGES);
	for_each_set_bitrange(from, to, mask, CHUNK_PAGES)
		err = err ?: put_early(t, chunk, CTM_EARLY_DROP, from, to);
	bitmap_andnot(chunk->staged, chunk->staged, mask, CHUNK_PAGES);
	return err;
}

/* Set @zero for the pages of @mask that are all zeros. */
static void find_zeros(struct ctm_batch *b, const unsigned long *mask, unsigned long *zero)
{
	unsigned int i, n = 0;

	for_each_set_bit(i, mask, CHUNK_PAGES)
		b->scan[n++].page = page_address(b->bv[i].bv_page);
	ctm_page_scan_many(b->scan, n, false);
	bitmap_zero(zero, CHUNK_PAGES);
	n = 0;
	for_each_set_bit(i, mask, CHUNK_PAGES)
		if (b->scan[n++].zero)
			__set_bit(i, zero);
}

/* Send the pages of @mask, which are in t->batch.got, and release them. */
static int send_pages(struct ctm_tracker *t, struct ctm_chunk *chunk, const unsigned long *mask)
{
	enum ctm_early_op op = chunk->huge ? CTM_EARLY_HUGE : CTM_EARLY_PAGES;
	struct ctm_batch *b = &t->batch;
	unsigned int i, to;
	DECLARE_BITMAP(zero, CHUNK_PAGES);
	DECLARE_BITMAP(data, CHUNK_PAGES);
	int err;

	for_each_set_bit(i, mask, CHUNK_PAGES) {
		b->bv[i] = (struct bio_vec){ .bv_page = b->got[i], .bv_len = PAGE_SIZE };
		if (!chunk->copy)
			continue;
		memcpy(chunk->copy + i * PAGE_SIZE, page_address(b->got[i]), PAGE_SIZE);
		b->bv[i].bv_page = vmalloc_to_page(chunk->copy + i * PAGE_SIZE);
		__set_bit(i, chunk->copied);
	}
	find_zeros(b, mask, zero);
	bitmap_andnot(data, mask, zero, CHUNK_PAGES);
	err = drop_pages(t, chunk, zero);
	for_each_set_bitrange(i, to, data, CHUNK_PAGES)
		err = err ?: put_early(t, chunk, op, i, to) ?:
		      t->c->sink->pages(t->c->sink, &b->bv[i], to - i);
	bitmap_or(chunk->staged, chunk->staged, data, CHUNK_PAGES);
	for_each_set_bit(i, mask, CHUNK_PAGES)
		put_page(b->got[i]);
	return err;
}

/* Copies are for the few huge pages that are written again and again. */
static void consider_copy(struct ctm_tracker *t, struct ctm_chunk *chunk, bool last)
{
	if (last || chunk->copy || !chunk->huge || t->rounds < 2 || t->copies == COPIES_MAX ||
	    t->todo > COPIES_MAX * CHUNK_PAGES ||
	    t->used + PMD_SIZE > t->allowance - SZ_2M)
		return;
	chunk->copy = vmalloc(CHUNK_PAGES * PAGE_SIZE);
	t->copies++;
	t->used += PMD_SIZE;
}

/*
 * NUMA balancing names the pages that it scans to the MMU notifier, so they would all be sent
 * again. The tracker cannot ignore that, because a scan clears the write bit of their entries.
 */
static void put_off_numa_scans(struct ctm_tracker *t)
{
#ifdef CONFIG_NUMA_BALANCING
	unsigned long until = jiffies + 5 * HZ;
	struct ctm_track *track;

	if (jiffies - t->numa_put_off < HZ)
		return;
	t->numa_put_off = jiffies;
	list_for_each_entry(track, &t->tracks, list)
		if (time_before(READ_ONCE(track->notifier.mm->numa_next_scan), until))
			WRITE_ONCE(track->notifier.mm->numa_next_scan, until);
#endif
}

static int send_own(struct ctm_tracker *t, struct ctm_chunk *chunk, bool last)
{
	DECLARE_BITMAP(mask, CHUNK_PAGES);

	if (bitmap_empty(chunk->todo, CHUNK_PAGES))
		return 0;
	consider_copy(t, chunk, last);
	bitmap_copy(mask, chunk->todo, CHUNK_PAGES);
	put_off_numa_scans(t);
	ctm_chunk_get_pages(chunk, mask, t->batch.got);
	if (bitmap_andnot(chunk->todo, chunk->todo, mask, CHUNK_PAGES)) {
		ctm_chunk_forget(chunk, chunk->todo);
		t->missed = true;
	}
	return send_pages(t, chunk, mask);
}

/* The owner no longer has these common pages, so all their users must send them again. */
static void revoke_common(struct ctm_tracker *t, struct ctm_chunk *common,
			  const unsigned long *mask)
{
	struct ctm_track *track;
	struct ctm_chunk *chunk;
	DECLARE_BITMAP(used, CHUNK_PAGES);
	unsigned int i;

	t->missed = true;
	list_for_each_entry(track, &t->tracks, list) {
		for (i = 0; i < ARRAY_SIZE(track->space); i++) {
			chunk = xa_load(&track->space[i].chunks, common->start >> CHUNK_SHIFT);
			if (chunk && bitmap_and(used, chunk->common, mask, CHUNK_PAGES))
				ctm_chunk_forget(chunk, used);
		}
	}
}

/* Send the common pages that @owner is to provide. */
static int send_common_of(struct ctm_tracker *t, struct ctm_chunk *common, struct ctm_chunk *owner)
{
	struct page **pages = t->batch.got;
	DECLARE_BITMAP(wanted, CHUNK_PAGES);
	DECLARE_BITMAP(got, CHUNK_PAGES);
	unsigned int i;

	bitmap_zero(wanted, CHUNK_PAGES);
	for_each_set_bit(i, common->todo, CHUNK_PAGES)
		if (common->owners->chunk[i] == owner)
			__set_bit(i, wanted);
	bitmap_andnot(common->todo, common->todo, wanted, CHUNK_PAGES);
	bitmap_copy(got, wanted, CHUNK_PAGES);
	put_off_numa_scans(t);
	ctm_chunk_get_pages(owner, got, pages);
	for_each_set_bit(i, got, CHUNK_PAGES) {
		if (page_to_pfn(pages[i]) == common->owners->pfn[i])
			continue;
		put_page(pages[i]);
		__clear_bit(i, got);
	}
	if (bitmap_andnot(wanted, wanted, got, CHUNK_PAGES))
		revoke_common(t, common, wanted);
	return send_pages(t, common, got);
}

static int send_common(struct ctm_tracker *t, struct ctm_chunk *common)
{
	unsigned int i;
	int err = 0;

	while (!err && (i = find_first_bit(common->todo, CHUNK_PAGES)) < CHUNK_PAGES)
		err = send_common_of(t, common, common->owners->chunk[i]);
	return err;
}

/* Drop the pages that are gone, and a member's own copies of those that it now shares. */
static int drop_unused(struct ctm_tracker *t, struct ctm_chunk *chunk, bool last)
{
	DECLARE_BITMAP(mask, CHUNK_PAGES);

	bitmap_complement(mask, chunk->present, CHUNK_PAGES);
	if (chunk->space->track) {
		bitmap_or(mask, mask, chunk->common, CHUNK_PAGES);
		bitmap_andnot(chunk->copied, chunk->copied, mask, CHUNK_PAGES);
	}
	return drop_pages(t, chunk, mask);
}

static int send_chunk(struct ctm_tracker *t, struct ctm_chunk *chunk, bool last)
{
	return (chunk->space->track ? send_own(t, chunk, last) : send_common(t, chunk)) ?:
	       ctm_tracker_go_on(t);
}

typedef int (*chunk_fn)(struct ctm_tracker *t, struct ctm_chunk *chunk, bool last);

static int walk_space(struct ctm_tracker *t, struct ctm_space *space, chunk_fn fn, bool last)
{
	struct ctm_chunk *chunk;
	unsigned long i;
	int err;

	xa_for_each(&space->chunks, i, chunk) {
		err = fn(t, chunk, last);
		if (err)
			return err;
		cond_resched();
	}
	return 0;
}

static int walk_chunks(struct ctm_tracker *t, chunk_fn fn, bool last)
{
	int i, err = walk_space(t, &t->common[0], fn, last) ?:
		     walk_space(t, &t->common[1], fn, last);
	struct ctm_track *track;

	list_for_each_entry(track, &t->tracks, list)
		for (i = 0; !err && i < CTM_SPACES; i++)
			err = walk_space(t, &track->space[i], fn, last);
	return err;
}

int ctm_tracker_go_on(struct ctm_tracker *t)
{
	static const struct ctm_rec alive = { .type = CTM_REC_ALIVE };

	if (!t->c->to || time_before(jiffies, t->alive_due))
		return 0;
	t->alive_due = jiffies + HZ;
	return t->c->sink->record(t->c->sink, &alive, sizeof(alive));
}

static int put_window(struct ctm_dump *c, const struct ctm_window *w)
{
	struct ctm_rec_window *r = c->buf + sizeof(struct ctm_rec);

	*r = w->rec;
	memcpy(r + 1, w->name, strlen(w->name));
	return ctm_put_buf(c, CTM_REC_WINDOW, sizeof(*r) + strlen(w->name));
}

static int update_window(struct ctm_tracker *t, struct ctm_window *w)
{
	struct ctm_rec_early release = {
		.start = w->rec.start, .end = w->rec.end, .window = w->id, .op = CTM_EARLY_RELEASE,
	};
	int err = w->announced ? 0 : put_window(t->c, w);

	w->announced = true;
	if (err || !w->dead)
		return err;
	w->dead = false;
	return ctm_put(t->c, CTM_REC_EARLY, &release, sizeof(release));
}

int ctm_tracker_send(struct ctm_tracker *t, bool last)
{
	struct ctm_rec_round r = { .pages = t->todo, .number = ++t->rounds, .last = last };
	struct ctm_window *w;
	u64 covered;
	int err;

	r.pages += ctm_objects_todo(t->objects, &covered);
	err = ctm_put(t->c, CTM_REC_ROUND, &r, sizeof(r));
	t->missed = false;
	t->alive_due = jiffies + HZ;
	list_for_each_entry(w, &t->windows, list)
		err = err ?: update_window(t, w);
	/* After a fork, the destination would otherwise need room for two copies. */
	err = err ?: walk_chunks(t, drop_unused, last) ?: walk_chunks(t, send_chunk, last);
	return err ?: ctm_objects_send(t) ?: t->missed;
}

/* ---- the image ---- */

void ctm_stage_classify(struct ctm_dump *c, const struct ctm_tgroup *m, struct ctm_area *a)
{
	struct ctm_space *space = ctm_track_space(c->tracker, m, a);
	struct ctm_chunk *chunk;
	DECLARE_BITMAP(mask, CHUNK_PAGES);
	unsigned long i;

	if (!space)
		return;
	a->tracked = true;
	a->window = ctm_space_window(space, a)->id;
	ctm_each_chunk_in(chunk, i, space, a->start, a->end) {
		ctm_chunk_mask(chunk, a->start, a->end, mask);
		if (bitmap_intersects(chunk->staged, mask, CHUNK_PAGES))
			a->flags |= CTM_VMA_STAGED;
		if (bitmap_intersects(chunk->common, mask, CHUNK_PAGES))
			a->flags |= CTM_VMA_COMMON;
	}
	if (a->flags & CTM_VMA_COMMON)
		a->flags &= ~CTM_VMA_STAGED;
}

u32 ctm_stage_common_window(struct ctm_dump *c, const struct ctm_area *a)
{
	const struct ctm_window *w = ctm_space_window(ctm_common_space(c->tracker, a->flags), a);

	/* Areas may have merged since the last scan. The validator then refuses the image. */
	return w ? w->id : U32_MAX;
}

int ctm_stage_join(struct ctm_dump *c, const struct ctm_area *a)
{
	struct ctm_rec_range r = { .start = a->start, .end = a->end, .window = a->window };

	return a->flags & CTM_VMA_STAGED ? ctm_put(c, CTM_REC_JOIN, &r, sizeof(r)) : 0;
}

static int put_ranges(struct ctm_dump *c, enum ctm_rec_type type, const struct ctm_chunk *chunk,
		      const unsigned long *mask)
{
	struct ctm_rec_range r = { .window = type == CTM_REC_COPY ? chunk->window->id : 0 };
	unsigned int from, to;
	int err = 0;

	for_each_set_bitrange(from, to, mask, CHUNK_PAGES) {
		r.start = page_address_in(chunk, from);
		r.end = page_address_in(chunk, to);
		err = err ?: ctm_put(c, type, &r, sizeof(r));
	}
	return err;
}

int ctm_stage_differences(struct ctm_dump *c, const struct ctm_area *a)
{
	struct ctm_space *space = ctm_track_space(c->tracker, ctm_present(c), a);
	struct ctm_chunk *chunk, *own;
	DECLARE_BITMAP(mask, CHUNK_PAGES);
	unsigned long i;
	int err = 0;

	if (!(a->flags & CTM_VMA_COMMON))
		return 0;
	ctm_each_chunk_in(chunk, i, ctm_common_space(c->tracker, a->flags), a->start, a->end) {
		own = xa_load(&space->chunks, i);
		ctm_chunk_mask(chunk, a->start, a->end, mask);
		bitmap_and(mask, mask, chunk->staged, CHUNK_PAGES);
		if (own)
			bitmap_andnot(mask, mask, own->common, CHUNK_PAGES);
		err = err ?: put_ranges(c, CTM_REC_DROP, chunk, mask);
	}
	ctm_each_chunk_in(own, i, space, a->start, a->end) {
		ctm_chunk_mask(own, a->start, a->end, mask);
		bitmap_and(mask, mask, own->staged, CHUNK_PAGES);
		err = err ?: put_ranges(c, CTM_REC_COPY, own, mask);
	}
	return err;
}
