// SPDX-License-Identifier: GPL-2.0
/*
 * The contents of private memory.
 *
 * The dump contains the non-zero pages of private anonymous mappings, the copied-on-write pages of
 * private file mappings, and every page of a private file mapping whose file the destination lacks.
 * Holes are not faulted in. The page table walk skips them, whole missing tables at a time, so a
 * sparse terabyte costs almost nothing.
 *
 * Pages that are still shared after a fork are sent once. common.c keeps most of them shared. For
 * the others, the record names an earlier member that has the same page at the same address (struct
 * ctm_rec_pages.from), and the restorer copies it.
 *
 * Up to CTM_PAGES_MAX pages at a time are referenced under mmap_lock and then sent without it.
 */
#include <linux/highmem.h>
#include <linux/mm.h>
#include <linux/pgtable.h>
#include <linux/sched/signal.h>
#include <linux/siphash.h>
#include <linux/slab.h>

#include "base/strerror.h"
#include "compat/compat.h"
#include "dump/internal.h"
#include "process/deadline.h"

/* ---- page tables ---- */

/* The start of the next SIZE-aligned block after addr. */
#define next_of(addr, SIZE)	(((addr) & ~((u64)(SIZE) - 1)) + (SIZE))

/* What a walk searches for. Guard entries belong to the layout (see mm.c), not the contents. */
enum looked_for { CONTENTS, GUARDS };

static bool is_looked_for(pte_t pte, enum looked_for what)
{
	return what == GUARDS ? ctm_pte_guard(pte) : !pte_none(pte) && !ctm_pte_guard(pte);
}

u64 ctm_table_lock(struct mm_struct *mm, u64 addr, struct ctm_table *t)
{
	struct vm_area_struct *vma = find_vma(mm, addr & PMD_MASK);
	pgd_t *pgd = pgd_offset(mm, addr);
	pud_t *pud, pudv;
	p4d_t *p4d;
	pmd_t *pmd;

	lockdep_assert_held(&mm->mmap_lock);
	memset(t, 0, sizeof(*t));
	/* munmap(2) frees tables under the read lock, but none that a mapping still uses. */
	if (!vma || vma->vm_start >= next_of(addr, PMD_SIZE))
		return vma ? vma->vm_start : U64_MAX;
	if (!(~vma->vm_flags & (VM_HUGETLB | VM_MAYSHARE)))	/* others can free its tables */
		return vma->vm_end;
	if (pgd_none(READ_ONCE(*pgd)))
		return next_of(addr, PGDIR_SIZE);
	p4d = p4d_offset(pgd, addr);
	if (p4d_none(READ_ONCE(*p4d)))
		return next_of(addr, P4D_SIZE);
	pud = pud_offset(p4d, addr);
	pudv = READ_ONCE(*pud);
	if (pud_none(pudv))
		return next_of(addr, PUD_SIZE);
	if (pud_leaf(pudv) || !pud_present(pudv))
		return addr;
	pmd = pmd_offset(pud, addr);
	t->pmd_lock = pmd_lock(mm, pmd);
	__release(t->pmd_lock);		/* sparse cannot follow conditional locks */
	t->pmd = READ_ONCE(*pmd);
	if (pmd_none(t->pmd)) {
		ctm_table_unlock(t);
		return next_of(addr, PMD_SIZE);
	}
	if (pmd_leaf(t->pmd) || !pmd_present(t->pmd))
		return addr;
	t->pte = (pte_t *)pmd_page_vaddr(t->pmd);
	if (pte_lockptr(mm, pmd) != t->pmd_lock) {
		t->pte_lock = pte_lockptr(mm, pmd);
		spin_lock_nested(t->pte_lock, SINGLE_DEPTH_NESTING);
		__release(t->pte_lock);
	}
	return addr;
}

static void unlock_if_held(spinlock_t *lock)
{
	if (!lock)
		return;
	__acquire(lock);
	spin_unlock(lock);
}

void ctm_table_unlock(struct ctm_table *t)
{
	unlock_if_held(t->pte_lock);
	unlock_if_held(t->pmd_lock);
}

/*
 * Find a run of page table entries that may hold @what, starting at @addr. Returns its address and
 * stores its length in @run, limited by @max and by the end of the table. If *@run is still 0, the
 * return value is the address at which to continue.
 */
static u64 find_run(struct mm_struct *mm, u64 addr, u64 end, unsigned int max,
		    enum looked_for what, unsigned int *run)
{
	u64 last = min(end, next_of(addr, PMD_SIZE));
	struct ctm_table t;
	u64 next = ctm_table_lock(mm, addr, &t);
	const pte_t *pte;

	if (next != addr)
		return next;
	if (!t.pte) {
		ctm_table_unlock(&t);
		if (what == GUARDS)
			return last;
		*run = min_t(u64, max, (last - addr) >> PAGE_SHIFT);
		return addr;
	}
	for (pte = t.pte + pte_index(addr); addr < last && !is_looked_for(READ_ONCE(*pte), what);
	     pte++)
		addr += PAGE_SIZE;
	last = min(last, addr + ((u64)max << PAGE_SHIFT));
	for (; addr + ((u64)*run << PAGE_SHIFT) < last &&
	     is_looked_for(READ_ONCE(*pte), what); pte++)
		++*run;
	ctm_table_unlock(&t);
	return addr;
}

static u64 next_run(struct mm_struct *mm, u64 addr, u64 end, unsigned int max,
		    enum looked_for what, unsigned int *run)
{
	*run = 0;
	while (addr < end && !*run)
		addr = find_run(mm, addr, end, max, what, run);
	return min(addr, end);
}

/* Advance *@addr to the next guard region (MADV_GUARD_INSTALL), or to @end if there is none. */
int ctm_next_guard(struct mm_struct *mm, u64 *addr, u64 end, u64 *len)
{
	unsigned int run;
	int err = ctm_mmap_lock(mm);

	if (err)
		return err;
	*addr = next_run(mm, *addr, end, CTM_PAGES_MAX, GUARDS, &run);
	mmap_read_unlock(mm);
	*len = (u64)run << PAGE_SHIFT;
	return 0;
}

/* ---- sending ---- */

/*
 * Does member @m map @page at @at? The recorded page frame number proves nothing, because frames
 * are reused. The caller holds a reference to @page, so comparing pointers is reliable.
 */
static bool still_maps_page(const struct ctm_tgroup *m, u64 at, const struct page *page)
{
	struct mm_struct *mm = m->areas.mm;
	struct page *there;
	long n;

	if (ctm_mmap_lock(mm))
		return false;
	n = get_user_pages_remote(mm, at, 1, FOLL_FORCE | FOLL_NOFAULT, &there, NULL);
	mmap_read_unlock(mm);
	if (n != 1)
		return false;
	put_page(there);
	return there == page;
}

/* If recording fails for lack of memory, the page counts as new the next time too. */
const struct ctm_tgroup *ctm_batch_seen(const struct ctm_batch *b, unsigned int i,
					const struct ctm_tgroups *tree, struct xarray *seen)
{
	unsigned long frame = page_to_pfn(b->page[i]), at = b->at[i] >> PAGE_SHIFT, was;
	unsigned long me = b->m - tree->m;
	void *entry;

	if (page_count(b->page[i]) <= 2)	/* only this batch and one page table */
		return NULL;
	entry = xa_load(seen, frame);
	if (!entry) {
		xa_store(seen, frame, xa_mk_value(at * CTM_TGROUPS_MAX + me), GFP_KERNEL_ACCOUNT);
		return NULL;
	}
	was = xa_to_value(entry);
	if (was / CTM_TGROUPS_MAX != at || was % CTM_TGROUPS_MAX == me)
		return NULL;
	return &tree->m[was % CTM_TGROUPS_MAX];
}

/* Return the pid of an earlier member that sent page @i at the same address, or 0. */
static u32 find_first_sender(struct ctm_batch *b, unsigned int i)
{
	struct ctm_dump_state *s = ctm_state(b->c);
	const struct ctm_tgroup *m = s->tree.n == 1 || b->c->checkpoint ? NULL :
				     ctm_batch_seen(b, i, &s->tree, &s->sent);

	return m && still_maps_page(m, b->at[i], b->page[i]) ? m->e.pid : 0;
}

static int send_run(struct ctm_batch *b, unsigned int from, unsigned int n)
{
	struct ctm_rec_pages r = { .vaddr = b->at[from], .count = n, .from = b->from[from] };
	int err = ctm_put(b->c, CTM_REC_PAGES, &r, sizeof(r));

	if (!err && !r.from)
		err = b->c->sink->pages(b->c->sink, &b->bv[from], n);
	if (!err)
		b->c->pages += n;
	return err;
}

void ctm_batch_drop_zeros(struct ctm_batch *b)
{
	unsigned int i, kept = 0;

	for (i = 0; i < b->n; i++)
		b->scan[i].page = page_address(b->page[i]);
	ctm_page_scan_many(b->scan, b->n, false);
	for (i = 0; i < b->n; i++) {
		if (b->scan[i].zero) {
			put_page(b->page[i]);
			continue;
		}
		b->page[kept] = b->page[i];
		b->at[kept++] = b->at[i];
	}
	b->n = kept;
}

int ctm_batch_send(struct ctm_batch *b)
{
	unsigned int i, from;
	int err = 0;

	for (i = 0; i < b->n; i++) {
		b->bv[i].bv_page = b->page[i];
		b->bv[i].bv_len = PAGE_SIZE;
		b->bv[i].bv_offset = 0;
	}
	for (from = 0; !err && from < b->n; from = i) {
		for (i = from + 1; i < b->n && b->at[i] == b->at[i - 1] + PAGE_SIZE &&
		     b->from[i] == b->from[from]; i++)
			;
		if (b->from[from] != CTM_PAGE_KEPT)
			err = send_run(b, from, i - from);
	}
	return err;
}

/* ---- collecting ---- */

static int fail_unreadable(struct ctm_batch *b, u64 addr, int err)
{
	if (err == -EINTR || err == -ERESTARTSYS)
		return -EINTR;
	if (!b->c)
		return err;
	return ctm_fail(b->c, err, "memory at %llx cannot be read: %s", addr,
			ctm_error_string(err));
}

/*
 * A user's FUSE server can withdraw a page after the walk has seen it, and a fault would then wait
 * for that server. So fault only for an entry that is still there, such as one for swap.
 */
static long get_users_pages(struct ctm_batch *b, u64 addr, unsigned int run)
{
	struct mm_struct *mm = b->m->areas.mm;
	long n = get_user_pages_remote(mm, addr, run, FOLL_FORCE | FOLL_NOFAULT, b->got, NULL);

	if (n > 0)
		return n;
	if (b->running)
		return -ENODATA;
	next_run(mm, addr, addr + PAGE_SIZE, 1, CONTENTS, &run);
	return run ? get_user_pages_remote(mm, addr, 1, FOLL_FORCE, b->got, NULL) : -ENODATA;
}

/*
 * Add up to @run pages at *@addr to the batch and advance *@addr. With @copied_only, keep only
 * copied-on-write pages, because the destination has the file. The caller holds mmap_lock.
 */
static int get_page_run(struct ctm_batch *b, const struct ctm_area *a, u64 *addr, unsigned int run,
			bool copied_only)
{
	bool users = b->running ||
		     (copied_only && (!a->file || ctm_fs_users(file_inode(a->file)->i_sb)));
	long i, n = users ? get_users_pages(b, *addr, run) :
		    get_user_pages_remote(b->m->areas.mm, *addr, run, FOLL_FORCE, b->got, NULL);

	if (n == -ENODATA) {
		*addr += PAGE_SIZE;
		return 0;
	}
	if (n <= 0)
		return fail_unreadable(b, *addr, n ? n : -EFAULT);
	for (i = 0; i < n; i++, *addr += PAGE_SIZE) {
		if (copied_only && !PageAnon(b->got[i])) {
			put_page(b->got[i]);
			continue;
		}
		b->at[b->n] = *addr;
		b->page[b->n++] = b->got[i];
	}
	return 0;
}

static bool is_sent_in_full(const struct ctm_area *a)
{
	return a->flags & CTM_VMA_CONTENT;
}

u64 ctm_area_content_end(const struct ctm_area *a)
{
	u64 bytes;

	if (!is_sent_in_full(a) || !a->file)
		return a->end;
	bytes = a->isize > a->off ? PAGE_ALIGN(a->isize - a->off) : 0;
	return min(a->end, a->start + bytes);
}

/* Fill the batch from *@addr on, and advance *@addr. */
static int fill_batch(struct ctm_batch *b, const struct ctm_area *a, u64 *addr, u64 end)
{
	bool copied_only = !b->running && a->kind == CTM_VMA_FILE_PRIVATE && !is_sent_in_full(a);
	unsigned int run;
	int err = ctm_mmap_lock(b->m->areas.mm);

	if (err)
		return fail_unreadable(b, *addr, err);
	while (!err && *addr < end && b->n < CTM_PAGES_MAX) {
		run = min_t(u64, CTM_PAGES_MAX - b->n, (end - *addr) >> PAGE_SHIFT);
		if (b->running || !is_sent_in_full(a))
			*addr = next_run(b->m->areas.mm, *addr, end, run, CONTENTS, &run);
		if (*addr >= end)
			break;
		err = get_page_run(b, a, addr, run, copied_only);
		if (fatal_signal_pending(current))
			err = -EINTR;
	}
	mmap_read_unlock(b->m->areas.mm);
	return err;
}

int ctm_area_walk(struct ctm_batch *b, const struct ctm_area *a, ctm_batch_fn *fn, void *arg)
{
	u64 addr = a->start, end = ctm_area_content_end(a);
	int err = 0;

	while (!err && addr < end) {
		err = fill_batch(b, a, &addr, end) ?: fn(b, a, arg);
		while (b->n)
			put_page(b->page[--b->n]);
		if (!err && b->c)
			err = ctm_dump_go_on(b->c);
		cond_resched();
	}
	return err;
}

static int send_batch(struct ctm_batch *b, const struct ctm_area *a, void *arg)
{
	struct xarray *common = a->flags & CTM_VMA_COMMON ? &ctm_state(b->c)->common : NULL;
	unsigned int i;
	int err = 0;

	if (a->kind != CTM_VMA_FILE_PRIVATE || is_sent_in_full(a))
		ctm_batch_drop_zeros(b);
	for (i = 0; !err && i < b->n; i++) {
		if (common && xa_load(common, b->at[i] >> PAGE_SHIFT) == b->page[i])
			b->from[i] = CTM_PAGE_KEPT;
		else
			b->from[i] = find_first_sender(b, i);
		if (common)
			err = ctm_common_drop(b->c, b->done, b->at[i]);
		b->done = b->at[i] + PAGE_SIZE;
	}
	return err ?: ctm_batch_send(b);
}

static int send_area(struct ctm_batch *b, const struct ctm_area *a)
{
	int err;

	if (a->tracked)
		return ctm_stage_differences(b->c, a);
	b->done = a->start;
	err = ctm_area_walk(b, a, send_batch, NULL);
	return err || !(a->flags & CTM_VMA_COMMON) ? err : ctm_common_drop(b->c, b->done, a->end);
}

static bool has_contents(const struct ctm_dump *c, const struct ctm_area *a)
{
	if (a->vdso || a->vvar || (c->fork && a->flags & CTM_VMA_WIPEONFORK))
		return false;
	/* The vDSO's getrandom() keeps its key here. Two restored copies must not share it. */
	if (a->flags & CTM_VMA_DROPPABLE)
		return false;
	return a->kind == CTM_VMA_ANON || is_sent_in_full(a) ||
	       (a->kind == CTM_VMA_FILE_PRIVATE && a->has_anon);
}

static int digest_batch(struct ctm_batch *b, const struct ctm_area *a, void *digest)
{
	unsigned int i;

	for (i = 0; i < b->n; i++)
		b->scan[i].page = page_address(b->page[i]);
	ctm_page_scan_many(b->scan, b->n, true);
	for (i = 0; i < b->n; i++)
		if (!b->scan[i].zero)
			*(u64 *)digest += siphash_2u64(b->at[i], b->scan[i].hash,
						       &(siphash_key_t){});
	return 0;
}

int ctm_memory_digest(struct mm_struct *mm, u64 start, u64 end, u64 *digest)
{
	/* This kind leaves out the pages of a file, of which each node has mapped others. */
	const struct ctm_area a = { .start = start, .end = end, .kind = CTM_VMA_FILE_PRIVATE };
	const struct ctm_tgroup m = { .areas.mm = mm };
	struct ctm_batch *b = kvmalloc(sizeof(*b), GFP_KERNEL);
	int err;

	if (!b)
		return -ENOMEM;
	b->c = NULL;
	b->m = &m;
	b->running = false;
	b->n = 0;
	*digest = 0;
	err = ctm_area_walk(b, &a, digest_batch, digest);
	kvfree(b);
	return err;
}

/* This reads the pages anew, so it does not depend on anything that the tracker believes. */
static int put_digest(struct ctm_dump *c, const struct ctm_area *a)
{
	struct ctm_rec_digest r = { .start = a->start, .end = a->end };

	if (!a->has_anon || is_sent_in_full(a))
		return 0;
	return ctm_memory_digest(ctm_present(c)->areas.mm, a->start, a->end, &r.digest) ?:
	       ctm_put_spare(c, CTM_REC_DIGEST, &r, sizeof(r));
}

int ctm_dump_pages(struct ctm_dump *c)
{
	const struct ctm_areas *as = &ctm_present(c)->areas;
	struct ctm_batch *b = kvmalloc(sizeof(*b), GFP_KERNEL);
	unsigned int i;
	int err = 0;

	if (!b)
		return -ENOMEM;
	b->c = c;
	b->m = ctm_present(c);
	b->running = false;
	b->n = 0;
	for (i = 0; !err && !c->trial && i < as->n; i++)
		if (has_contents(c, &as->a[i]))
			err = send_area(b, &as->a[i]);
	for (i = 0; !err && !c->trial && c->verify && i < as->n; i++)
		if (has_contents(c, &as->a[i]))
			err = put_digest(c, &as->a[i]);
	if (!err && c->verify && c->tracker)
		err = ctm_stage_digests(c);
	kvfree(b);
	return err;
}
