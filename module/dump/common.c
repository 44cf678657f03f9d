// SPDX-License-Identifier: GPL-2.0
/*
 * Memory that members share copy-on-write, because they were forked from one another.
 *
 * Only fork(2) can share anonymous pages. These pages therefore go into the image before any member
 * is created, and all members inherit them from the leader (see struct ctm_rec_range). The first
 * page that two members are found to have at one address becomes the common page of that address.
 * The dump holds a reference to it, so comparing pointers shows later which members map it.
 */
#include <linux/hash.h>
#include <linux/magic.h>
#include <linux/mm.h>
#include <linux/slab.h>
#include <linux/sort.h>

#include "compat/compat.h"
#include "dump/internal.h"
#include "process/usage.h"

#define ORIGIN_BITS	13
#define MANY		U16_MAX

/* Mark the areas whose origin occurs in several members. A collision only costs a needless walk. */
int ctm_mark_inherited(struct ctm_tgroups *tree)
{
	u16 *user = kvcalloc(1u << ORIGIN_BITS, sizeof(*user), GFP_KERNEL_ACCOUNT), *u, me;
	struct ctm_tgroup *m;
	struct ctm_area *a;

	if (!user)
		return -ENOMEM;
	ctm_each_tgroup(m, tree) {
		me = m - tree->m + 1;
		for (a = m->areas.a; a < m->areas.a + m->areas.n; a++) {
			u = &user[hash_ptr(a->origin, ORIGIN_BITS)];
			*u = !*u || *u == me ? me : MANY;
		}
	}
	ctm_each_tgroup(m, tree)
		for (a = m->areas.a; a < m->areas.a + m->areas.n; a++)
			a->inherited = a->origin && !a->refused &&
				       user[hash_ptr(a->origin, ORIGIN_BITS)] == MANY;
	kvfree(user);
	return 0;
}

/* Is the area restored as plain anonymous memory, which a member can inherit? */
static bool may_be_common(const struct ctm_area *a)
{
	return a->inherited && (a->kind == CTM_VMA_ANON || a->flags & CTM_VMA_CONTENT) &&
	       !a->huge && !(a->flags & (CTM_VMA_GROWSDOWN | CTM_VMA_DROPPABLE));
}

/* The state of a walk over the inherited areas of all members. */
struct search {
	struct ctm_tgroups *tree;
	struct xarray seen;
	struct xarray *common;		/* receives the common pages, or NULL to count them */
	u64 repeats, shmem_repeats;
};

static bool maps_shmem(const struct ctm_area *a)
{
	return a->file && file_inode(a->file)->i_sb->s_magic == TMPFS_MAGIC;
}

static int search_batch(struct ctm_batch *b, const struct ctm_area *a, void *arg)
{
	struct search *s = arg;
	unsigned int i;
	int err;

	/* Pages of zeros are not sent, but each member's resident size includes them. */
	if (s->common)
		ctm_batch_drop_zeros(b);
	for (i = 0; i < b->n; i++) {
		if (!ctm_batch_seen(b, i, s->tree, &s->seen))
			continue;
		if (maps_shmem(a) && !PageAnon(b->page[i]))
			s->shmem_repeats++;
		else
			s->repeats += may_be_common(a) || !PageAnon(b->page[i]);
		if (!s->common)
			continue;
		err = xa_insert(s->common, b->at[i] >> PAGE_SHIFT, b->page[i], GFP_KERNEL_ACCOUNT);
		if (!err)
			get_page(b->page[i]);
		else if (err != -EBUSY)
			return err;
	}
	return 0;
}

static int search_members(struct search *s, struct ctm_batch *b)
{
	const struct ctm_area *a;
	int err = ctm_mark_inherited(s->tree);

	b->running = !s->common;
	xa_init(&s->seen);
	ctm_each_tgroup(b->m, s->tree)
		for (a = b->m->areas.a; !err && a < b->m->areas.a + b->m->areas.n; a++)
			if (may_be_common(a) || (!s->common && a->inherited && a->file))
				err = ctm_area_walk(b, a, search_batch, s);
	xa_destroy(&s->seen);
	return err;
}

/* Members may map one object at different addresses. Return the pages mapped beyond its size. */
static u64 excess_shmem(const struct ctm_tgroups *tree)
{
	const struct ctm_area *a;
	u64 mapped = 0, pages = 0;
	struct ctm_tgroup *m;
	struct inode *inode;
	struct xarray seen;

	xa_init(&seen);
	ctm_each_tgroup(m, tree) {
		if (m->areas.mm)	/* it may have exited */
			mapped += get_mm_counter(m->areas.mm, MM_SHMEMPAGES);
		for (a = m->areas.a; a < m->areas.a + m->areas.n; a++) {
			inode = maps_shmem(a) ? file_inode(a->file) : NULL;
			if (inode && xa_insert(&seen, (unsigned long)inode / sizeof(*inode), inode,
					       GFP_KERNEL_ACCOUNT) != -EBUSY)
				pages += READ_ONCE(inode->i_blocks) >> (PAGE_SHIFT - 9);
		}
		cond_resched();
	}
	xa_destroy(&seen);
	return mapped - min(mapped, pages);
}

/* The search sees no swapped pages. Assume that the members share them. */
static u64 excess_swap(struct ctm_tgroups *tree)
{
	u64 sum = 0, most = 0, pages;
	struct ctm_tgroup *m;

	ctm_each_tgroup(m, tree) {
		pages = ctm_task_pages(m->leader, MM_SWAPENTS);
		sum += pages;
		most = max(most, pages);
	}
	return sum - most;
}

u64 ctm_shared_bytes(struct ctm_process *p, struct task_struct *leader)
{
	struct ctm_tgroups tree;
	struct search s = { .tree = &tree };
	struct ctm_batch *b;

	if (ctm_tgroups_get(&tree, p, leader))
		return 0;
	b = tree.n > 1 ? kvzalloc(sizeof(*b), GFP_KERNEL_ACCOUNT) : NULL;
	if (!ctm_tgroups_areas(&tree, false)) {
		if (b)
			search_members(&s, b);	/* an error leaves the estimate too low */
		s.repeats += max(s.shmem_repeats, excess_shmem(&tree)) + excess_swap(&tree);
	}
	kvfree(b);
	ctm_tgroups_put(&tree);
	return s.repeats << PAGE_SHIFT;
}

/* ---- records ---- */

static bool any_common(struct xarray *common, u64 start, u64 end)
{
	unsigned long at = start >> PAGE_SHIFT;

	return start < end && xa_find(common, &at, (end >> PAGE_SHIFT) - 1, XA_PRESENT);
}

static bool is_plain(const struct ctm_area *a)
{
	return a->kind == CTM_VMA_ANON && !a->refused && !a->huge &&
	       !(a->flags & (CTM_VMA_GROWSDOWN | CTM_VMA_DROPPABLE));
}

/* Are @a and the next area parts of one mapping, which one range can hold? */
static bool continues(struct ctm_dump *c, const struct ctm_area *a)
{
	const struct ctm_area *b = a + 1;

	return a->end == b->start && a->origin && a->origin == b->origin && is_plain(a) &&
	       is_plain(b) && a->tracked == b->tracked &&
	       !((a->flags ^ b->flags) & CTM_VMA_NORESERVE) &&
	       (!a->tracked || ctm_stage_common_window(c, a) == ctm_stage_common_window(c, b));
}

/*
 * Flag the areas from @first to @last if one of them covers common pages. A part that came from
 * other memory would never merge with the rest again, and mremap(2) of the whole would fail.
 */
static bool flag_common(struct ctm_dump *c, struct ctm_area *first, struct ctm_area *last)
{
	bool common = false;
	struct ctm_area *a;

	for (a = first; a <= last; a++)
		common |= a->flags & CTM_VMA_COMMON ||
			  (may_be_common(a) && any_common(&ctm_state(c)->common, a->start, a->end));
	for (a = first; common && a <= last; a++)
		a->flags = (a->flags & ~CTM_VMA_STAGED) | CTM_VMA_COMMON;
	return common;
}

/* Flag the areas that are common. Return the number of ranges, and store them unless @v is NULL. */
static size_t list_ranges(struct ctm_dump *c, struct ctm_rec_range *v)
{
	struct ctm_area *a, *last, *end;
	struct ctm_rec_range r;
	struct ctm_tgroup *m;
	size_t n = 0;

	ctm_each_tgroup(m, &ctm_state(c)->tree) {
		for (a = m->areas.a, end = a + m->areas.n; a < end; a = last + 1) {
			for (last = a; last + 1 < end && continues(c, last); last++)
				;
			if (!flag_common(c, a, last))
				continue;
			r = (struct ctm_rec_range){
				a->start, last->end, a->flags & CTM_VMA_NORESERVE
			};
			if (a->tracked) {
				r.flags |= CTM_VMA_STAGED;
				r.window = ctm_stage_common_window(c, a);
			}
			if (v)
				v[n] = r;
			n++;
		}
		cond_resched();
	}
	return n;
}

static int compare_starts(const void *a, const void *b)
{
	const struct ctm_rec_range *x = a, *y = b;

	return (x->start > y->start) - (x->start < y->start);
}

/* Overlapping areas become one range, so that each member's area is a part of one mapping. */
static int put_ranges(struct ctm_dump *c)
{
	size_t i, k, n = list_ranges(c, NULL);
	struct ctm_rec_range *v = kvmalloc_array(n, sizeof(*v), GFP_KERNEL_ACCOUNT);
	int err = 0;

	if (!v)
		return -ENOMEM;
	list_ranges(c, v);
	sort(v, n, sizeof(*v), compare_starts, NULL);
	for (i = 0; !err && i < n; i = k) {
		for (k = i + 1; k < n && v[k].start < v[i].end; k++) {
			v[i].end = max(v[i].end, v[k].end);
			v[i].flags |= v[k].flags;
			if (v[k].window != v[i].window)
				err = ctm_fail(c, -EAGAIN,
					       "its members share two kinds of memory at %llx",
					       v[k].start);
		}
		err = err ?: ctm_put(c, CTM_REC_COMMON, &v[i], sizeof(v[i]));
	}
	kvfree(v);
	return err;
}

static int put_pages(struct ctm_batch *b, struct xarray *common)
{
	struct page *page;
	unsigned long at;
	int err;

	xa_for_each(common, at, page) {
		b->at[b->n] = (u64)at << PAGE_SHIFT;
		b->page[b->n++] = page;
		if (b->n < CTM_PAGES_MAX)
			continue;
		err = ctm_batch_send(b);
		if (err)
			return err;
		b->n = 0;
		cond_resched();
	}
	return ctm_batch_send(b);
}

/* The tracker has found the common pages. The few that it does not cover are duplicated. */
static int put_staged(struct ctm_dump *c)
{
	const struct ctm_area *a;
	struct ctm_tgroup *m;
	int err = put_ranges(c);

	ctm_each_tgroup(m, &ctm_state(c)->tree)
		for (a = m->areas.a; !err && a < m->areas.a + m->areas.n; a++)
			err = ctm_stage_join(c, a);
	return err;
}

int ctm_dump_common(struct ctm_dump *c)
{
	struct ctm_dump_state *state = ctm_state(c);
	struct search s = { .tree = &state->tree, .common = &state->common };
	struct ctm_batch *b;
	int err;

	if (c->trial)
		return 0;
	if (state->tree.n == 1)		/* it may have had children in an earlier round */
		return c->tracker ? put_ranges(c) : 0;
	if (c->tracker)
		return put_staged(c);
	b = kvzalloc(sizeof(*b), GFP_KERNEL_ACCOUNT);
	if (!b)
		return -ENOMEM;
	b->c = c;
	err = search_members(&s, b);
	if (!err && !xa_empty(s.common))
		err = put_ranges(c) ?: put_pages(b, s.common);
	kvfree(b);
	return err;
}

int ctm_common_drop(struct ctm_dump *c, u64 start, u64 end)
{
	struct ctm_rec_range r = { .start = start, .end = end };

	return any_common(&ctm_state(c)->common, start, end) ?
	       ctm_put(c, CTM_REC_DROP, &r, sizeof(r)) : 0;
}

void ctm_common_put(struct xarray *common)
{
	struct page *page;
	unsigned long at;

	xa_for_each(common, at, page) {
		put_page(page);
		cond_resched();
	}
	xa_destroy(common);
}
