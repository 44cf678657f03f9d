// SPDX-License-Identifier: GPL-2.0
/*
 * The dirty page tracker. It covers private anonymous memory, except small stacks and hugetlb
 * pages. track_shmem.c adds shared memory.
 *
 * A page must be sent again if its entry is soft-dirty or writable, or if an MMU notifier has named
 * it since the last scan. It must be dropped if its entry is empty. The soft-dirty bit alone is not
 * enough: MADV_DONTNEED, mremap and KSM change the contents of an address without setting it.
 *
 * A write between a scan and the clearing of the bits would be lost, so the process is frozen for
 * both. The freeze also waits for direct I/O, which writes to pages without a page fault. It does
 * not wait for asynchronous I/O, so no page of a member that has a ring for that stays clean.
 *
 * Members that were forked from one another share pages. Such a page is sent once, to a common
 * window, and each member that maps the same page frame at that address is marked as its user.
 * A fork therefore costs nothing if the child is gone by the next scan. Otherwise the pages are
 * sent once more, as common pages, and they stay there for later forks.
 */
#include <linux/fdtable.h>
#include <linux/hugetlb.h>
#include <linux/kthread.h>
#include <linux/magic.h>
#include <linux/sched/mm.h>
#include <linux/siphash.h>
#include <linux/slab.h>
#include <linux/uaccess.h>
#include <linux/vmalloc.h>

#include "base/fault.h"
#include "base/strerror.h"
#include "compat/compat.h"
#include "dump/track_internal.h"
#include "net/ktls.h"
#include "process/deadline.h"

#define CHUNK_BYTES	(1ull << CHUNK_SHIFT)
#define SLACK_MIN	(1ull << 30)	/* room for an area to grow inside its window */
#define OUTGROWN_MIN	SZ_16M		/* a smaller area without a window goes into the image */
#define STACK_MIN	SZ_1M		/* a smaller main stack is not worth a window */
#define SHARED_MIN	8		/* an area uses common pages if one in so many is shared */
#define REGROUPINGS_MAX	4		/* rounds that forks and exits can add */

/* A kernel without MMU notifiers gets no tracker; see ctm_trackable_bytes(). */
#ifdef CONFIG_MMU_NOTIFIER
#define is_clearing(range)		((range)->event == MMU_NOTIFY_SOFT_DIRTY)
#define is_protecting(range)		((range)->event == MMU_NOTIFY_PROTECTION_PAGE)
#else
#define is_clearing(range)		false
#define is_protecting(range)		false
#define __mmu_notifier_register(n, mm)	(-EOPNOTSUPP)
#define mmu_notifier_unregister(n, mm)	do { } while (0)
#endif

#define each_area(a, as)	for ((a) = (as)->a; (a) < (as)->a + (as)->n; (a)++)
#define each_space(space, track) \
	for ((space) = (track)->space; (space) < (track)->space + CTM_SPACES; (space)++)

/* ---- spaces and chunks ---- */

static void space_init(struct ctm_space *space, struct ctm_track *track, u32 flags)
{
	xa_init(&space->windows);
	xa_init(&space->chunks);
	space->track = track;
	space->flags = flags;
}

static void space_free(struct ctm_space *space)
{
	struct ctm_chunk *chunk;
	unsigned long i;

	xa_for_each(&space->chunks, i, chunk) {
		vfree(chunk->copy);
		kfree(chunk->owners);
		kfree(chunk);
		cond_resched();
	}
	xa_destroy(&space->chunks);
	xa_destroy(&space->windows);
}

/* Return the first window that ends above @addr, or NULL. */
static struct ctm_window *window_from(struct ctm_space *space, u64 addr)
{
	unsigned long i = addr >> CHUNK_SHIFT;

	return xa_find(&space->windows, &i, ULONG_MAX, XA_PRESENT);
}

struct ctm_window *ctm_space_window(struct ctm_space *space, const struct ctm_area *a)
{
	struct ctm_window *w = window_from(space, a->start);

	return w && w->rec.start <= a->start && a->end <= w->rec.end ? w : NULL;
}

static struct ctm_chunk *find_chunk(struct ctm_space *space, u64 addr)
{
	return xa_load(&space->chunks, addr >> CHUNK_SHIFT);
}

/* Create the chunk of @addr, which lies in a window. */
static int add_chunk(struct ctm_tracker *t, struct ctm_space *space, u64 addr)
{
	struct ctm_chunk *chunk;

	t->used += roundup_pow_of_two(sizeof(*chunk)) + (space->track ? 0 : sizeof(*chunk->owners));
	if (t->used > t->allowance)
		return -EAGAIN;
	chunk = kzalloc(sizeof(*chunk), GFP_KERNEL);
	if (!chunk)
		return -ENOMEM;
	chunk->space = space;
	chunk->window = window_from(space, addr);
	chunk->start = ALIGN_DOWN(addr, CHUNK_BYTES);
	if (!space->track)
		chunk->owners = kzalloc(sizeof(*chunk->owners), GFP_KERNEL);
	if ((space->track || chunk->owners) &&
	    !xa_insert(&space->chunks, addr >> CHUNK_SHIFT, chunk, GFP_KERNEL))
		return 0;
	kfree(chunk->owners);
	kfree(chunk);
	return -ENOMEM;
}

void ctm_chunk_mask(const struct ctm_chunk *chunk, u64 start, u64 end, unsigned long *mask)
{
	start = max(start, chunk->start);
	end = min(end, chunk->start + CHUNK_BYTES);
	bitmap_zero(mask, CHUNK_PAGES);
	bitmap_set(mask, pte_index(start), DIV_ROUND_UP(end - start, PAGE_SIZE));
}

void ctm_chunk_forget(struct ctm_chunk *chunk, const unsigned long *mask)
{
	spin_lock(&chunk->space->track->lock);
	bitmap_andnot(chunk->clean, chunk->clean, mask, CHUNK_PAGES);
	spin_unlock(&chunk->space->track->lock);
}

/* Return the number of pages got at @addr. Only anonymous memory is read: a file could block. */
static long get_run(struct mm_struct *mm, u64 addr, unsigned long n, struct page **pages)
{
	struct vm_area_struct *vma;
	int locked = 1;
	long got = 0;

	if (ctm_mmap_lock(mm))
		return -ETIMEDOUT;
	vma = vma_lookup(mm, addr);
	if (vma && vma_is_anonymous(vma) && !(vma->vm_flags & VM_UFFD_MISSING))
		got = max(get_user_pages_remote(mm, addr, min(n, vma_pages(vma) -
						((unsigned long)addr - vma->vm_start) / PAGE_SIZE),
						FOLL_FORCE, pages, &locked), 0l);
	if (locked)
		mmap_read_unlock(mm);
	return got;
}

/* A device writes to a pinned page without a fault, and clear_refs spares only small ones. */
static void forget_pinned(struct ctm_chunk *chunk, const unsigned long *mask, struct page **pages)
{
	DECLARE_BITMAP(pinned, CHUNK_PAGES) = { };
	unsigned int i;

	for_each_set_bit(i, mask, CHUNK_PAGES)
		if (folio_maybe_dma_pinned(page_folio(pages[i])))
			__set_bit(i, pinned);
	ctm_chunk_forget(chunk, pinned);
}

void ctm_chunk_get_pages(struct ctm_chunk *chunk, unsigned long *mask, struct page **pages)
{
	struct mm_struct *mm = chunk->space->track->notifier.mm;
	unsigned int i = 0, end;
	long got = 0;

	if (chunk->space->track->stalled || !mmget_not_zero(mm)) {
		bitmap_zero(mask, CHUNK_PAGES);
		return;
	}
	while (got >= 0 && (i = find_next_bit(mask, CHUNK_PAGES, i)) < CHUNK_PAGES) {
		end = find_next_zero_bit(mask, CHUNK_PAGES, i);
		got = get_run(mm, chunk->start + i * PAGE_SIZE, end - i, pages + i);
		if (got > 0)
			i += got;
		else
			bitmap_clear(mask, i, got ? CHUNK_PAGES - i : 1);
	}
	chunk->space->track->stalled = got < 0;
	mmput_async(mm);
	forget_pinned(chunk, mask, pages);
}

/* ---- members ---- */

/*
 * Only fork(2) write-protects anonymous pages with this event, and it holds mmap_lock for writing.
 * Writeback uses the event too, for mapped files. Those have no clean pages.
 */
static bool is_fork(const struct mmu_notifier *n, const struct mmu_notifier_range *range)
{
	return is_protecting(range) && current->mm == n->mm && rwsem_is_locked(&n->mm->mmap_lock);
}

static bool is_protected(const struct ctm_table *table, unsigned int i)
{
	pte_t pte;

	if (!table->pte)
		return pmd_present(table->pmd) && !pmd_write(table->pmd);
	pte = READ_ONCE(table->pte[i]);
	return pte_present(pte) && !pte_write(pte);
}

/*
 * A fork keeps the soft-dirty bits, but it hides that an entry was writable. So leave in @mask the
 * pages that are writable, or that can become so without a fault, as after a migration of the page.
 */
static void spare_protected(struct ctm_chunk *chunk, unsigned long *mask)
{
	struct ctm_table table;
	unsigned int i;

	if (!bitmap_intersects(mask, chunk->clean, CHUNK_PAGES) ||
	    ctm_table_lock(current->mm, chunk->start, &table) != chunk->start)
		return;
	for_each_set_bit(i, mask, CHUNK_PAGES)
		if (is_protected(&table, i))
			__clear_bit(i, mask);
	ctm_table_unlock(&table);
	cond_resched();
}

static void name_range(struct mmu_notifier *n, const struct mmu_notifier_range *range, bool fork)
{
	struct ctm_track *track = container_of(n, struct ctm_track, notifier);
	struct ctm_space *space;
	struct ctm_chunk *chunk;
	DECLARE_BITMAP(mask, CHUNK_PAGES);
	unsigned long i;

	if (range->start >= range->end ||
	    (is_clearing(range) && READ_ONCE(track->clearer) == current))
		return;
	if (is_clearing(range) && current->mm == n->mm)
		WRITE_ONCE(track->p->uses_soft_dirty, true);
	each_space(space, track) {
		ctm_each_chunk_in(chunk, i, space, range->start, range->end) {
			ctm_chunk_mask(chunk, range->start & PAGE_MASK, range->end, mask);
			if (fork)
				spare_protected(chunk, mask);
			ctm_chunk_forget(chunk, mask);
		}
	}
}

static int invalidate_start(struct mmu_notifier *n, const struct mmu_notifier_range *range)
{
	name_range(n, range, is_fork(n, range));
	return 0;
}

/* A scan may run between the start and the end, except those of a fork. */
static void invalidate_end(struct mmu_notifier *n, const struct mmu_notifier_range *range)
{
	if (!is_fork(n, range))
		name_range(n, range, false);
}

static const struct mmu_notifier_ops notifier_ops = {
	.invalidate_range_start = invalidate_start,
	.invalidate_range_end = invalidate_end,
};

static struct ctm_track *find_track(struct ctm_tracker *t, const struct ctm_tgroup *m)
{
	struct ctm_track *track;

	list_for_each_entry(track, &t->tracks, list)
		if (track->notifier.mm == m->areas.mm && track->pid == m->e.pid)
			return track;
	return NULL;
}

static int register_notifier(struct ctm_track *track, struct mm_struct *mm)
{
	struct ctm_alarm alarm;
	int err;

	track->notifier.ops = &notifier_ops;
	ctm_alarm_set(&alarm);
	err = mmap_write_lock_killable(mm);
	if (!err) {
		err = __mmu_notifier_register(&track->notifier, mm);
		mmap_write_unlock(mm);
	}
	ctm_alarm_clear(&alarm);
	return err == -EINTR ? -ETIMEDOUT : err;
}

static int see_member(struct ctm_tracker *t, const struct ctm_tgroup *m)
{
	struct ctm_track *track = find_track(t, m);
	int err;

	if (!track) {
		track = kzalloc(sizeof(*track), GFP_KERNEL);
		if (!track)
			return -ENOMEM;
		spin_lock_init(&track->lock);
		track->p = t->c->p;
		track->pid = m->e.pid;
		space_init(&track->space[0], track, 0);
		space_init(&track->space[1], track, CTM_VMA_NORESERVE);
		space_init(&track->space[2], track, CTM_VMA_GROWSDOWN);
		err = register_notifier(track, m->areas.mm);
		if (err) {
			kfree(track);
			return err;
		}
		list_add_tail(&track->list, &t->tracks);
	}
	track->seen = true;
	track->host_tid = task_pid_nr(m->leader);
	return 0;
}

/* Unregistering a notifier waits for a grace period, so that is left to ctm_tracker_free(). */
static void retire(struct ctm_tracker *t, struct ctm_track *track)
{
	struct ctm_space *space;
	struct ctm_window *w;
	unsigned long i;

	each_space(space, track)
		xa_for_each(&space->windows, i, w)
			w->dead = true;
	list_move(&track->list, &t->dead);
}

/* A child of vfork() uses its parent's memory, and is not tracked until it has its own. */
static int see_members(struct ctm_tracker *t, struct ctm_tgroups *tree)
{
	struct ctm_track *track, *next;
	struct ctm_tgroup *m;
	int err = 0;

	list_for_each_entry(track, &t->tracks, list)
		track->seen = false;
	ctm_each_tgroup(m, tree)
		if (!err && m->areas.mm && !READ_ONCE(m->leader->vfork_done) && !m->refused)
			err = see_member(t, m);
	list_for_each_entry_safe(track, next, &t->tracks, list)
		if (!track->seen)
			retire(t, track);
	return err;
}

/* ---- windows ---- */

static bool may_track(const struct ctm_area *a)
{
	if (a->flags & CTM_VMA_GROWSDOWN &&
	    (a->flags & CTM_VMA_NORESERVE || a->end - a->start < STACK_MIN))
		return false;
	return a->kind == CTM_VMA_ANON && a->has_anon && !a->huge && !a->refused &&
	       !(a->flags & CTM_VMA_DROPPABLE);
}

static struct ctm_space *space_for(struct ctm_track *track, const struct ctm_area *a)
{
	return &track->space[a->flags & CTM_VMA_GROWSDOWN ? 2 : !!(a->flags & CTM_VMA_NORESERVE)];
}

static struct ctm_space *tracked_in(struct ctm_track *track, const struct ctm_area *a)
{
	return track && may_track(a) && ctm_space_window(space_for(track, a), a) ?
	       space_for(track, a) : NULL;
}

struct ctm_space *ctm_track_space(struct ctm_tracker *t, const struct ctm_tgroup *m,
				  const struct ctm_area *a)
{
	return t && may_track(a) ? tracked_in(find_track(t, m), a) : NULL;
}

static u64 anon_bytes(struct mm_struct *mm)
{
	return (get_mm_counter(mm, MM_ANONPAGES) + get_mm_counter(mm, MM_SWAPENTS)) << PAGE_SHIFT;
}

/* Cover @a and the areas that follow closely, with room to grow, between the other windows. */
static void place_window(struct ctm_tracker *t, struct ctm_space *space, const struct ctm_areas *as,
			 const struct ctm_area *a, struct ctm_rec_window *r)
{
	u64 slack = SLACK_MIN + anon_bytes(as->mm), hole_end = t->c->hole + t->c->hole_len;
	const struct ctm_area *next;
	struct ctm_window *w;

	r->start = ALIGN_DOWN(max(a->start, slack + CHUNK_BYTES) - slack, CHUNK_BYTES);
	r->end = a->end;
	for (next = a + 1; next < as->a + as->n && next->start < r->end + 2 * slack; next++)
		r->end = next->end;
	r->end = min(ALIGN(r->end + slack, CHUNK_BYTES), CTM_WINDOW_TOP);
	while ((w = window_from(space, r->start)) && w->rec.end <= a->start)
		r->start = w->rec.end;
	if (w)
		r->end = min(r->end, w->rec.start);
	/* The restorer maps a window's first page for a moment, so that must not be its own. */
	if (r->start >= ALIGN_DOWN(t->c->hole, CHUNK_BYTES) && r->start < hole_end)
		r->start = ALIGN(hole_end, CHUNK_BYTES);
	if (r->start >= CTM_STAGE_START && r->start < CTM_STAGE_END)
		r->start = CTM_STAGE_END;
}

struct ctm_window *ctm_window_new(const struct ctm_rec_window *rec, const char *name)
{
	size_t room = strlen(name) + 1;
	struct ctm_window *w = kzalloc(struct_size(w, name, room), GFP_KERNEL);

	if (w) {
		w->rec = *rec;
		memcpy(w->name, name, room);
	}
	return w;
}

void ctm_window_add(struct ctm_tracker *t, struct ctm_window *w)
{
	w->id = t->nwindows++;
	list_add_tail(&w->list, &t->windows);
	t->next_at += w->rec.end - w->rec.start;
}

/* An area that gets no window, for example because it straddles two, goes into the image. */
static int add_window(struct ctm_tracker *t, struct ctm_space *space, const struct ctm_areas *as,
		      const struct ctm_area *a)
{
	struct ctm_rec_window r = {
		.at = t->next_at, .pid = space->track ? space->track->pid : 0,
		.flags = space->flags,
	};
	struct ctm_window *w;

	if (t->nwindows == CTM_WINDOWS_MAX || ctm_space_window(space, a))
		return 0;
	place_window(t, space, as, a, &r);
	if (r.start > a->start || r.end < a->end || r.end - r.start > CTM_STAGE_END - r.at)
		return 0;
	w = ctm_window_new(&r, "");
	if (!w || xa_insert(&space->windows, (r.end - 1) >> CHUNK_SHIFT, w, GFP_KERNEL)) {
		kfree(w);
		return -ENOMEM;
	}
	ctm_window_add(t, w);
	return 0;
}

static bool straddles_window(struct ctm_track *track, const struct ctm_areas *as)
{
	const struct ctm_window *w;
	const struct ctm_area *a;

	each_area(a, as) {
		if (!may_track(a) || a->end - a->start < OUTGROWN_MIN || tracked_in(track, a))
			continue;
		w = window_from(space_for(track, a), a->start);
		if (w && w->rec.start < a->end)
			return true;
	}
	return false;
}

/* A window cannot grow. A member that has outgrown one starts anew, as after an exec. */
static void retire_outgrown(struct ctm_tracker *t, struct ctm_tgroups *tree)
{
	struct ctm_track *track;
	struct ctm_tgroup *m;

	if (t->nwindows > CTM_WINDOWS_MAX / 2 || t->next_at > (CTM_STAGE_START + CTM_STAGE_END) / 2)
		return;
	ctm_each_tgroup(m, tree) {
		track = find_track(t, m);
		if (track && track->fitted && straddles_window(track, &m->areas)) {
			retire(t, track);
			t->started_anew = true;
		}
	}
}

bool ctm_tracker_started_anew(const struct ctm_tracker *t)
{
	return t->started_anew;
}

/* ---- reading page tables ---- */

/* The caller holds the table's locks. Return the page frame of an anonymous page, or 0. */
static unsigned long frame_of(const struct ctm_table *table, unsigned int i)
{
	pte_t pte;

	if (!table->pte)
		return pmd_present(table->pmd) && PageAnon(pmd_page(table->pmd)) ?
		       pmd_pfn(table->pmd) + i : 0;
	pte = READ_ONCE(table->pte[i]);
	return pte_present(pte) && !pte_special(pte) && pfn_valid(pte_pfn(pte)) ? pte_pfn(pte) : 0;
}

/* Store the frames of the pages in @mask, and set @shared for those that another member may map. */
static int read_frames(const struct ctm_chunk *chunk, const unsigned long *mask, unsigned long *pfn,
		       unsigned long *shared)
{
	struct mm_struct *mm = chunk->space->track->notifier.mm;
	struct ctm_table table;
	unsigned int i;
	int err = ctm_mmap_lock(mm);
	bool found;

	if (err)
		return err;
	found = ctm_table_lock(mm, chunk->start, &table) == chunk->start;
	bitmap_zero(shared, CHUNK_PAGES);
	for_each_set_bit(i, mask, CHUNK_PAGES) {
		pfn[i] = found ? frame_of(&table, i) : 0;
		if (pfn[i] && ctm_page_shared(pfn_to_page(pfn[i])))
			__set_bit(i, shared);
	}
	if (found)
		ctm_table_unlock(&table);
	mmap_read_unlock(mm);
	return 0;
}

/* Note which pages in @mask exist, and which of them may have been written. */
static void read_entries(struct ctm_chunk *chunk, const struct ctm_table *table,
			 const unsigned long *mask)
{
	DECLARE_BITMAP(written, CHUNK_PAGES);
	unsigned int i;
	pte_t pte;

	chunk->huge = !table->pte;
	if (chunk->huge) {
		bitmap_or(chunk->present, chunk->present, mask, CHUNK_PAGES);
		if (!pmd_present(table->pmd) || pmd_write(table->pmd) || pmd_soft_dirty(table->pmd))
			ctm_chunk_forget(chunk, mask);
		return;
	}
	bitmap_zero(written, CHUNK_PAGES);
	for (i = find_first_bit(mask, CHUNK_PAGES); i < CHUNK_PAGES && test_bit(i, mask); i++) {
		pte = READ_ONCE(table->pte[i]);
		if (pte_none(pte) || ctm_pte_guard(pte))
			continue;
		__set_bit(i, chunk->present);
		if (pte_present(pte) ? pte_write(pte) || pte_soft_dirty(pte) :
				       pte_swp_soft_dirty(pte))
			__set_bit(i, written);
	}
	ctm_chunk_forget(chunk, written);
}

/*
 * While a read-only area has VM_SOFTDIRTY, a write through /proc/PID/mem takes no fault. One merge
 * with a neighbour can set that flag and another clear it, so new bounds count as a change too.
 */
static void note_read_only(struct ctm_chunk *chunk, const struct ctm_area *a,
			   const unsigned long *mask)
{
	bitmap_or(chunk->read_only, chunk->read_only, mask, CHUNK_PAGES);
	chunk->layout += siphash_2u64(a->start, a->end, &(siphash_key_t){});
	if (a->vm_flags & VM_SOFTDIRTY)
		ctm_chunk_forget(chunk, mask);
}

/* The caller holds mmap_lock. A chunk is allocated only where there is a page table. */
static int scan_area(struct ctm_tracker *t, struct ctm_space *space, const struct ctm_area *a)
{
	struct mm_struct *mm = space->track->notifier.mm;
	struct ctm_chunk *chunk;
	struct ctm_table table;
	DECLARE_BITMAP(mask, CHUNK_PAGES);
	u64 addr, next;
	int err = 0;

	for (addr = a->start; !err && addr < a->end; addr = next) {
		cond_resched();
		next = ctm_table_lock(mm, addr, &table);
		if (next != addr)
			continue;
		chunk = find_chunk(space, addr);
		if (chunk) {
			ctm_chunk_mask(chunk, a->start, a->end, mask);
			read_entries(chunk, &table, mask);
			if (!(a->vm_flags & VM_WRITE))
				note_read_only(chunk, a, mask);
			next = chunk->start + CHUNK_BYTES;
		}
		ctm_table_unlock(&table);
		if (!chunk)
			err = add_chunk(t, space, addr);
	}
	return err;
}

/* The pages of an area. Another member maps the shared ones; the common ones have not changed. */
struct tally {
	u64 present, shared, common;
};

static int tally_area(struct ctm_tracker *t, struct ctm_space *space, const struct ctm_area *a,
		      struct tally *n)
{
	struct ctm_chunk *chunk;
	DECLARE_BITMAP(shared, CHUNK_PAGES) = { };
	DECLARE_BITMAP(mask, CHUNK_PAGES);
	unsigned long i;
	int err;

	ctm_each_chunk_in(chunk, i, space, a->start, a->end) {
		ctm_chunk_mask(chunk, a->start, a->end, mask);
		bitmap_and(mask, mask, chunk->present, CHUNK_PAGES);
		err = a->inherited ? read_frames(chunk, mask, t->pfn, shared) : 0;
		if (err)
			return err;
		n->present += bitmap_weight(mask, CHUNK_PAGES);
		n->shared += bitmap_weight(shared, CHUNK_PAGES);
		bitmap_and(mask, mask, chunk->clean, CHUNK_PAGES);
		n->common += bitmap_weight_and(mask, chunk->common, CHUNK_PAGES);
	}
	return 0;
}

/* Areas from two windows never merge again, and mremap(2) of both would then fail. */
static bool may_merge(struct ctm_tracker *t, struct ctm_space *space, const struct ctm_area *a,
		      const struct ctm_area *b)
{
	struct tally n = { };

	return (a->end == b->start || b->end == a->start) && a->origin == b->origin &&
	       (tally_area(t, space, b, &n) || n.present);
}

/*
 * An area that is no longer shared keeps its common pages, if it has few others. One write changes
 * a whole huge page, which must not have a small area sent again for each short-lived child.
 */
static bool stays_common(struct ctm_tracker *t, struct ctm_space *space, const struct ctm_areas *as,
			 const struct ctm_area *a, const struct tally *n)
{
	u64 own = n->present - n->common;

	return n->common &&
	       (own * SHARED_MIN <= n->present || own <= min_t(u64, n->common, 2 * CHUNK_PAGES)) &&
	       !(a > as->a && may_merge(t, space, a, a - 1)) &&
	       !(a + 1 < as->a + as->n && may_merge(t, space, a, a + 1));
}

static bool is_much_shared(const struct tally *n)
{
	return n->shared && n->shared * SHARED_MIN >= n->present;
}

/*
 * The parts of one mapping are all common or all private (dump/common.c). Set *@last to the last
 * part from @a on, and return false if together they have few shared pages.
 */
static bool parts_may_share(struct ctm_tracker *t, struct ctm_track *track,
			    const struct ctm_areas *as, const struct ctm_area *a,
			    const struct ctm_area **last)
{
	const struct ctm_area *b = a;
	struct tally n = { };

	while (a->inherited && a->kind == CTM_VMA_ANON && b + 1 < as->a + as->n &&
	       b->end == b[1].start && b[1].origin == a->origin)
		b++;
	*last = b;
	if (a == b)
		return true;
	for (; a <= b; a++)
		if (tracked_in(track, a) && tally_area(t, space_for(track, a), a, &n))
			return true;
	return is_much_shared(&n);
}

/*
 * A common window cannot be renewed, so a restart would give each member its own copy of such an
 * area. A series of increments can begin anew instead, unless the window was too small at once.
 */
static bool has_outgrown_common(struct ctm_tracker *t, const struct ctm_area *a,
				const struct tally *n)
{
	struct ctm_window *w = window_from(ctm_common_space(t, a->flags), a->start);

	if (!t->c->increment || !w || w->rec.start >= a->end)
		return false;
	w->never_fitted |= !w->announced;
	return !w->never_fitted && n->shared >= OUTGROWN_MIN >> PAGE_SHIFT;
}

/*
 * The destination copies a member's own pages into an area of common pages while the process is
 * frozen. An area with few shared pages therefore stays private, and those few are duplicated.
 */
static int allow_sharing(struct ctm_tracker *t, struct ctm_space *space, const struct ctm_areas *as,
			 const struct ctm_area *a, bool may_share)
{
	struct ctm_chunk *chunk;
	DECLARE_BITMAP(mask, CHUNK_PAGES);
	struct tally n = { };
	unsigned long i;
	int err = tally_area(t, space, a, &n);

	if (err || !((may_share && is_much_shared(&n)) || stays_common(t, space, as, a, &n)))
		return err;
	err = add_window(t, ctm_common_space(t, a->flags), as, a);
	if (err)
		return err;
	if (!ctm_space_window(ctm_common_space(t, a->flags), a))
		return has_outgrown_common(t, a, &n) ? -EOVERFLOW : 0;
	ctm_each_chunk_in(chunk, i, space, a->start, a->end) {
		ctm_chunk_mask(chunk, a->start, a->end, mask);
		bitmap_or(chunk->may_share, chunk->may_share, mask, CHUNK_PAGES);
	}
	return 0;
}

static void begin_scan(struct ctm_track *track, const struct ctm_areas *as)
{
	const struct ctm_area *a;
	struct ctm_space *space;
	struct ctm_chunk *chunk;
	unsigned long i;

	each_space(space, track) {
		xa_for_each(&space->chunks, i, chunk) {
			if (track->has_ring)
				ctm_chunk_forget(chunk, chunk->present);
			bitmap_zero(chunk->present, CHUNK_PAGES);
			bitmap_zero(chunk->may_share, CHUNK_PAGES);
			bitmap_zero(chunk->read_only, CHUNK_PAGES);
			chunk->last_layout = chunk->layout;
			chunk->layout = 0;
		}
	}
	track->stalled = false;
	track->has_ring = false;
	each_area(a, as)
		track->has_ring |= !!a->refused;
}

/* All windows come first, so that the dump later finds exactly the scanned areas in windows. */
static int scan_member(struct ctm_tracker *t, struct ctm_track *track, const struct ctm_areas *as)
{
	const struct ctm_area *a, *last = NULL;
	bool may_share = true;
	int err = 0;

	begin_scan(track, as);
	each_area(a, as)
		if (!err && may_track(a))
			err = add_window(t, space_for(track, a), as, a);
	track->fitted |= !straddles_window(track, as);
	err = err ?: ctm_mmap_lock(as->mm);
	if (err)
		return err;
	each_area(a, as)
		if (!err && tracked_in(track, a))
			err = scan_area(t, space_for(track, a), a);
	mmap_read_unlock(as->mm);
	each_area(a, as) {
		if (!err && (!last || a > last))
			may_share = parts_may_share(t, track, as, a, &last);
		if (!err && !(a->flags & CTM_VMA_GROWSDOWN) && tracked_in(track, a))
			err = allow_sharing(t, space_for(track, a), as, a, may_share);
	}
	return err;
}

/* ---- deciding what to send ---- */

typedef int chunk_fn(struct ctm_tracker *t, struct ctm_chunk *chunk);

static int each_member_chunk(struct ctm_tracker *t, chunk_fn *fn)
{
	struct ctm_track *track;
	struct ctm_space *space;
	struct ctm_chunk *chunk;
	unsigned long i;
	int err = 0;

	list_for_each_entry(track, &t->tracks, list) {
		each_space(space, track) {
			xa_for_each(&space->chunks, i, chunk) {
				err = err ?: fn(t, chunk);
				cond_resched();
			}
		}
	}
	return err;
}

/* List the pages that have changed. They count as clean from now on, before anyone reads them. */
static int list_changed(struct ctm_tracker *t, struct ctm_chunk *chunk)
{
	DECLARE_BITMAP(unshared, CHUNK_PAGES);

	if (chunk->layout != chunk->last_layout)
		ctm_chunk_forget(chunk, chunk->read_only);
	bitmap_andnot(unshared, chunk->common, chunk->may_share, CHUNK_PAGES);
	spin_lock(&chunk->space->track->lock);
	t->regrouped += bitmap_weight_and(unshared, chunk->clean, CHUNK_PAGES);
	bitmap_andnot(chunk->clean, chunk->clean, unshared, CHUNK_PAGES);
	bitmap_andnot(chunk->todo, chunk->present, chunk->clean, CHUNK_PAGES);
	bitmap_copy(chunk->clean, chunk->present, CHUNK_PAGES);
	spin_unlock(&chunk->space->track->lock);
	bitmap_and(chunk->common, chunk->common, chunk->present, CHUNK_PAGES);
	bitmap_andnot(chunk->common, chunk->common, chunk->todo, CHUNK_PAGES);
	return 0;
}

static void set_owner(struct ctm_chunk *common, unsigned int i, struct ctm_chunk *chunk,
		      unsigned long pfn)
{
	common->owners->chunk[i] = chunk;
	common->owners->pfn[i] = pfn;
	__set_bit(i, common->present);
}

/* A common page stays as long as one member still has it unchanged. */
static int keep_common(struct ctm_tracker *t, struct ctm_chunk *chunk)
{
	struct ctm_space *space = ctm_common_space(t, chunk->space->flags);
	struct ctm_chunk *common = find_chunk(space, chunk->start);
	DECLARE_BITMAP(shared, CHUNK_PAGES);
	DECLARE_BITMAP(mask, CHUNK_PAGES);
	unsigned int i;
	int err;

	if (!common || !bitmap_andnot(mask, chunk->common, common->present, CHUNK_PAGES))
		return 0;
	err = read_frames(chunk, mask, t->pfn, shared);
	if (!err)
		for_each_set_bit(i, mask, CHUNK_PAGES)
			set_owner(common, i, chunk, t->pfn[i]);
	return err;
}

/* Frames are reused. Equal numbers prove nothing if the owner's page has been moved meanwhile. */
static bool is_common_page(const struct ctm_chunk *common, unsigned int i, unsigned long pfn)
{
	return common->owners->pfn[i] == pfn && test_bit(i, common->owners->chunk[i]->clean);
}

/* A changed page that is shared becomes the common page of its address, or is that already. */
static int share_changed(struct ctm_tracker *t, struct ctm_chunk *chunk)
{
	struct ctm_space *space = ctm_common_space(t, chunk->space->flags);
	struct ctm_chunk *common;
	DECLARE_BITMAP(shared, CHUNK_PAGES);
	DECLARE_BITMAP(mask, CHUNK_PAGES);
	unsigned int i;
	int err;

	if (!bitmap_and(mask, chunk->todo, chunk->may_share, CHUNK_PAGES))
		return 0;
	err = read_frames(chunk, mask, t->pfn, shared);
	if (err || bitmap_empty(shared, CHUNK_PAGES))
		return err;
	err = find_chunk(space, chunk->start) ? 0 : add_chunk(t, space, chunk->start);
	if (err)
		return err;
	common = find_chunk(space, chunk->start);
	for_each_set_bit(i, shared, CHUNK_PAGES) {
		if (!test_bit(i, common->present)) {
			set_owner(common, i, chunk, t->pfn[i]);
			__set_bit(i, common->todo);
			common->huge = chunk->huge;
			t->todo++;
		} else if (!is_common_page(common, i, t->pfn[i])) {
			continue;
		}
		__set_bit(i, chunk->common);
		__clear_bit(i, chunk->todo);
	}
	return 0;
}

/*
 * A parent shares its unchanged pages with a new child, which has just made them common. The parent
 * provides them, because the child may not last for the round.
 */
static int share_unchanged(struct ctm_tracker *t, struct ctm_chunk *chunk)
{
	struct ctm_space *space = ctm_common_space(t, chunk->space->flags);
	struct ctm_chunk *common = find_chunk(space, chunk->start);
	DECLARE_BITMAP(shared, CHUNK_PAGES);
	DECLARE_BITMAP(mask, CHUNK_PAGES);
	unsigned int i;
	int err;

	if (!common || !bitmap_and(mask, chunk->may_share, common->todo, CHUNK_PAGES) ||
	    !bitmap_andnot(mask, mask, chunk->common, CHUNK_PAGES) ||
	    !bitmap_andnot(mask, mask, chunk->todo, CHUNK_PAGES))
		return 0;
	err = read_frames(chunk, mask, t->pfn, shared);
	if (err)
		return err;
	for_each_set_bit(i, shared, CHUNK_PAGES) {
		if (!test_bit(i, common->present) || !is_common_page(common, i, t->pfn[i]))
			continue;
		set_owner(common, i, chunk, t->pfn[i]);
		__set_bit(i, chunk->common);
		t->regrouped++;
	}
	return 0;
}

/* Leave out the parts of a huge page that equal their copy, and count the rest. */
static int count_changed(struct ctm_tracker *t, struct ctm_chunk *chunk)
{
	struct page **pages = t->batch.got;
	DECLARE_BITMAP(mask, CHUNK_PAGES);
	unsigned int i;

	if (bitmap_and(mask, chunk->todo, chunk->copied, CHUNK_PAGES)) {
		ctm_chunk_get_pages(chunk, mask, pages);
		for_each_set_bit(i, mask, CHUNK_PAGES) {
			if (!memcmp(page_address(pages[i]), chunk->copy + i * PAGE_SIZE, PAGE_SIZE))
				__clear_bit(i, chunk->todo);
			put_page(pages[i]);
		}
	}
	if (t->blind)
		bitmap_andnot(chunk->todo, chunk->todo, chunk->staged, CHUNK_PAGES);
	t->todo += bitmap_weight(chunk->todo, CHUNK_PAGES);
	return 0;
}

static int list_todo(struct ctm_tracker *t)
{
	struct ctm_chunk *common;
	unsigned long i, k;
	int err;

	t->todo = 0;
	t->regrouped = 0;
	for (k = 0; k < ARRAY_SIZE(t->common); k++)
		xa_for_each(&t->common[k].chunks, i, common)
			bitmap_zero(common->present, CHUNK_PAGES);
	err = each_member_chunk(t, list_changed) ?: each_member_chunk(t, keep_common) ?:
	      each_member_chunk(t, share_changed) ?: each_member_chunk(t, share_unchanged) ?:
	      each_member_chunk(t, count_changed);
	if (t->regrouped > t->todo / 2 && t->regroupings++ < REGROUPINGS_MAX)
		t->started_anew = true;
	return err;
}

/* ---- what prevents tracking ---- */

/* Some garbage collectors read the soft-dirty bits. They would miss writes if we cleared them. */
static int is_soft_dirty_file(const void *unused, struct file *f, unsigned int fd)
{
	const char *name = f->f_path.dentry->d_name.name;

	return file_inode(f)->i_sb->s_magic == PROC_SUPER_MAGIC &&
	       (!strcmp(name, "clear_refs") || !strcmp(name, "pagemap"));
}

static const char *check_member(const struct ctm_process *p, const struct ctm_tgroup *m)
{
	bool found;

	if (!ctm_areas_free(&m->areas, CTM_STAGE_START, CTM_STAGE_END - CTM_STAGE_START))
		return "it uses the addresses at which the destination keeps early pages";
	task_lock(m->leader);
	found = m->leader->files && iterate_fd(m->leader->files, 0, is_soft_dirty_file, NULL);
	task_unlock(m->leader);
	found |= READ_ONCE(p->uses_soft_dirty);
	return found ? "it uses the soft-dirty bits of its pages itself" : NULL;
}

/* Return 0 with @tree filled, or a negative errno. @why is set if the process is untrackable. */
static int get_members(struct ctm_dump *c, struct ctm_tgroups *tree, const char **why)
{
	struct ctm_tgroup *m;
	int err = ctm_tgroups_get(tree, c->p, c->leader);

	*why = NULL;
	if (err)
		return err;
	err = ctm_tgroups_areas(tree, false);
	ctm_each_tgroup(m, tree)
		if (!err && !*why)
			*why = check_member(c->p, m);
	if (!err && *why)
		err = -EAGAIN;
	if (err)
		ctm_tgroups_put(tree);
	return err;
}

static u64 tree_bytes(const struct ctm_tgroups *tree)
{
	struct ctm_tgroup *m;
	u64 bytes = 0;

	ctm_each_tgroup(m, tree)
		bytes += m->areas.mm ? anon_bytes(m->areas.mm) : 0;
	return bytes;
}

#ifndef CTM_SOFT_DIRTY	/* a test builds the module as if the kernel lacked it */
#define CTM_SOFT_DIRTY	IS_ENABLED(CONFIG_MEM_SOFT_DIRTY)
#endif

u64 ctm_trackable_bytes(struct ctm_dump *c)
{
	struct ctm_tgroups tree;
	const char *why;
	u64 bytes;

	if (!CTM_SOFT_DIRTY || !IS_ENABLED(CONFIG_MMU_NOTIFIER) || !ctm_ktls_daemon() ||
	    get_members(c, &tree, &why))
		return 0;
	bytes = tree_bytes(&tree) + ctm_objects_bytes(&tree);
	ctm_tgroups_put(&tree);
	return bytes;
}

/* ---- the interface ---- */

/* Members mostly map the same shared memory, so take the largest figure instead of the sum. */
static u64 untracked_bytes(struct mm_struct *mm)
{
	u64 pages = get_mm_counter(mm, MM_SHMEMPAGES);

#ifdef CONFIG_HUGETLB_PAGE
	pages += atomic_long_read(&mm->hugetlb_usage);
#endif
	return pages << PAGE_SHIFT;
}

/*
 * No cgroup pays for the tracker's memory, so it is bounded by what the process has itself. Members
 * may share their pages, but each has its own page tables, and a chunk stands for one of those.
 */
static u64 allowance_of(const struct ctm_tgroups *tree)
{
	u64 largest = 0, tables = 0;
	struct ctm_tgroup *m;

	ctm_each_tgroup(m, tree) {
		if (!m->areas.mm)
			continue;
		largest = max(largest, anon_bytes(m->areas.mm));
		tables += mm_pgtables_bytes(m->areas.mm);
	}
	return SZ_8M + largest / 4 + 2 * tables;
}

int ctm_tracker_scan(struct ctm_tracker *t, bool last, u64 *rest, u64 *untracked)
{
	struct ctm_track *track;
	struct ctm_tgroups tree;
	struct ctm_tgroup *m;
	const char *why;
	u64 covered;
	int err = get_members(t->c, &tree, &why);

	if (err)
		goto out;
	*untracked = 0;
	t->allowance = allowance_of(&tree);
	t->started_anew = false;
	if (!last)
		retire_outgrown(t, &tree);
	err = see_members(t, &tree);
	if (!err && tree.n > 1)
		err = ctm_mark_inherited(&tree);
	ctm_each_tgroup(m, &tree) {
		track = err ? NULL : find_track(t, m);
		if (!track)
			continue;
		err = scan_member(t, track, &m->areas);
		*untracked = max(*untracked, untracked_bytes(m->areas.mm));
	}
	err = err ?: list_todo(t);
	if (err == -EAGAIN)
		why = "it is scattered too widely";
	if (err == -EOVERFLOW)
		why = "what its members share has outgrown the last checkpoint";
	*rest = (t->todo + ctm_objects_todo(t->objects, &covered)) << PAGE_SHIFT;
	*untracked -= min(*untracked, covered);
	ctm_tgroups_put(&tree);
out:
	return err ? ctm_fail(t->c, err, "its memory cannot be tracked: %s",
			      why ?: ctm_error_string(err)) : 0;
}

/* Only /proc/PID/clear_refs can clear the bits, and it reads its command from user memory. */
static int clear_soft_dirty(struct ctm_track *track, const char __user *command)
{
	struct ctm_alarm alarm;
	char path[32];
	struct file *f;
	loff_t pos = 0;
	ssize_t n;

	snprintf(path, sizeof(path), "/proc/%d/clear_refs", track->host_tid);
	f = filp_open(path, O_WRONLY, 0);
	if (IS_ERR(f))
		return PTR_ERR(f);
	WRITE_ONCE(track->clearer, current);
	ctm_alarm_set(&alarm);
	n = f->f_op->write ? f->f_op->write(f, command, 1, &pos) : -EOPNOTSUPP;
	ctm_alarm_clear(&alarm);
	WRITE_ONCE(track->clearer, NULL);
	fput(f);
	return min_t(ssize_t, n, 0);
}

/* If the bits of a member stay set, its pages are merely sent again. */
int ctm_tracker_arm(struct ctm_tracker *t)
{
	struct ctm_track *track;
	char __user *command;
	struct mm_struct *mm = ctm_daemon_scratch(&command);
	int err = -ENOTCONN;

	if (mm) {
		kthread_use_mm(mm);
		err = put_user('4', command);		/* CLEAR_REFS_SOFT_DIRTY */
		list_for_each_entry(track, &t->tracks, list) {
			err = err ?: clear_soft_dirty(track, command);
			if (err == -ESRCH || (err == -ENOENT && !list_is_first(&track->list,
									       &t->tracks)))
				err = 0;		/* it has just been killed */
		}
		kthread_unuse_mm(mm);
		mmput(mm);
	}
	return err ? ctm_fail(t->c, -EAGAIN, "its memory cannot be write-protected: %s",
			      mm ? ctm_error_string(err) : "continuumd is not running") : 0;
}

struct ctm_tracker *ctm_tracker_new(struct ctm_dump *c)
{
	struct ctm_tracker *t = kvzalloc(sizeof(*t), GFP_KERNEL);

	if (!t)
		return NULL;
	t->c = c;
	t->blind = ctm_fault("track", "writes") == CTM_FAULT_DROP;
	INIT_LIST_HEAD(&t->tracks);
	INIT_LIST_HEAD(&t->dead);
	INIT_LIST_HEAD(&t->windows);
	t->next_at = CTM_STAGE_START;
	space_init(&t->common[0], NULL, 0);
	space_init(&t->common[1], NULL, CTM_VMA_NORESERVE);
	return t;
}

void ctm_tracker_free(struct ctm_tracker *t)
{
	struct ctm_track *track, *next_track;
	struct ctm_window *w, *next_window;
	struct ctm_space *space;

	if (!t)
		return;
	list_splice(&t->tracks, &t->dead);
	list_for_each_entry_safe(track, next_track, &t->dead, list) {
		mmu_notifier_unregister(&track->notifier, track->notifier.mm);
		each_space(space, track)
			space_free(space);
		kfree(track);
	}
	space_free(&t->common[0]);
	space_free(&t->common[1]);
	ctm_objects_free(t->objects);
	list_for_each_entry_safe(w, next_window, &t->windows, list)
		kfree(w);
	kvfree(t);
}
