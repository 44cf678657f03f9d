// SPDX-License-Identifier: GPL-2.0
/*
 * Estimates how fast a process changes its memory, for the load balancer.
 *
 * The tracker would need freezes, and would make the process take a fault on every page. So this
 * hashes a sample of pages, and looks later how many of them differ, as QEMU's calc-dirty-rate
 * does. The intervals double up to about the duration of a first round, because a page that changes
 * again within that round costs nothing more. Only the load sampling thread runs this code.
 */
#include <linux/mm.h>
#include <linux/random.h>
#include <linux/sched/mm.h>
#include <linux/slab.h>

#include "../asm/asm.h"
#include "compat/compat.h"
#include "migrate/internal.h"
#include "process/freeze.h"
#include "process/usage.h"

#define PROBES		240u
#define FOUND_MIN	8u	/* fewer pages say nothing */
#define RSS_MIN		SZ_8M
#define FIRST_MS	150u
#define PATIENCE_MS	400	/* for the first estimate */
#define MIB_MS		10u	/* the assumed duration of a first round, for each MiB */
#define AGAIN_MS	10000u

/**
 * struct ctm_dirty_sample - some pages of the largest member
 * @begun: when the first sample of the process was taken
 * @measured: it has an estimate
 * @taken: when they were hashed
 * @due_ms: the age at which to look at them next, or at which they are replaced
 * @done: there will be no further look
 * @mm: the member's address space; only compared
 * @n: number of pages
 * @page: their addresses and hashes
 */
struct ctm_dirty_sample {
	ktime_t begun;
	bool measured;
	ktime_t taken;
	u32 due_ms;
	bool done;
	const void *mm;
	unsigned int n;
	struct { u64 at, hash; } page[PROBES];
};

static struct mm_struct *largest_mm(struct ctm_process *p)
{
	struct task_struct **tasks, *best;
	int i, n = ctm_tasks(p, &tasks);
	struct mm_struct *mm;

	if (n < 0)
		return NULL;
	for (best = tasks[0], i = 1; i < n; i++)
		if (ctm_task_rss(tasks[i]) > ctm_task_rss(best))
			best = tasks[i];
	mm = get_task_mm(best);
	ctm_tasks_put(tasks, n);
	return mm;
}

/* The caller holds mmap_lock. Return false if no page is mapped at @at. */
static bool hash_page(struct mm_struct *mm, u64 at, u64 *hash)
{
	struct ctm_page_scan scan;
	struct page *page;

	if (get_user_pages_remote(mm, at, 1, FOLL_NOFAULT, &page, NULL) != 1)
		return false;
	scan.page = page_address(page);
	ctm_page_scan_many(&scan, 1, true);
	put_page(page);
	*hash = scan.hash;
	return true;
}

static unsigned long pages_to_probe(struct vm_area_struct *vma)
{
	return vma->vm_flags & VM_WRITE && (vma->anon_vma || vma->vm_flags & VM_SHARED) ?
	       vma_pages(vma) : 0;
}

static void take_sample(struct ctm_dirty_sample *s, struct mm_struct *mm)
{
	unsigned long step = 0, next, probes = 0;
	struct vm_area_struct *vma;
	VMA_ITERATOR(all, mm, 0);
	VMA_ITERATOR(vmi, mm, 0);

	for_each_vma(all, vma)
		step += pages_to_probe(vma);
	step = DIV_ROUND_UP(step, PROBES) | 1;	/* odd, unlike the program's own strides */
	next = get_random_u32() % step;
	s->n = 0;
	for_each_vma(vmi, vma) {
		for (; next < pages_to_probe(vma); next += step) {
			if (probes++ == PROBES)
				return;
			s->page[s->n].at = vma->vm_start + next * PAGE_SIZE;
			s->n += hash_page(mm, s->page[s->n].at, &s->page[s->n].hash);
		}
		next -= pages_to_probe(vma);
	}
}

static unsigned int count_changed(const struct ctm_dirty_sample *s, struct mm_struct *mm)
{
	unsigned int i, changed = 0;
	u64 hash;

	for (i = 0; i < s->n; i++)
		changed += hash_page(mm, s->page[i].at, &hash) && hash != s->page[i].hash;
	return changed;
}

static void look(struct ctm_process *p, struct mm_struct *mm, u64 mib, s64 age_ms)
{
	struct ctm_dirty_sample *s = p->dirty_sample;

	if (s->done || s->mm != mm || age_ms > AGAIN_MS) {
		take_sample(s, mm);
		s->taken = ktime_get();
		s->begun = s->begun ?: s->taken;
		s->mm = mm;
		s->done = s->n < FOUND_MIN;
		s->due_ms = s->done ? AGAIN_MS : FIRST_MS;
		return;
	}
	WRITE_ONCE(p->dirty_mib, div64_u64(mib * count_changed(s, mm) * MSEC_PER_SEC,
					   s->n * age_ms));
	s->measured = true;
	s->done = 2 * age_ms > min_t(u64, mib * MIB_MS, AGAIN_MS);
	s->due_ms = s->done ? AGAIN_MS : 2 * age_ms;
}

void ctm_dirty_rate_update(struct ctm_process *p)
{
	struct ctm_dirty_sample *s = p->dirty_sample;
	s64 age_ms = s ? ktime_ms_delta(ktime_get(), s->taken) : 0;
	struct mm_struct *mm;
	u64 cpu_ns, rss;

	if ((s && age_ms < s->due_ms) || !ctm_process_usage(p, &cpu_ns, &rss) || rss < RSS_MIN)
		return;
	p->dirty_sample = s ?: kzalloc(sizeof(*s), GFP_KERNEL);
	mm = p->dirty_sample ? largest_mm(p) : NULL;
	if (!mm)
		return;
	if (mmap_read_trylock(mm)) {
		look(p, mm, rss >> 20, age_ms);
		mmap_read_unlock(mm);
	}
	mmput_async(mm);
}

bool ctm_dirty_rate_pending(const struct ctm_process *p)
{
	const struct ctm_dirty_sample *s = p->dirty_sample;

	return s && !s->measured && !s->done && ktime_ms_delta(ktime_get(), s->begun) < PATIENCE_MS;
}
