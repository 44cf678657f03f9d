/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Restores the memory that members share copy-on-write; see struct ctm_rec_range.
 *
 * The leader maps and fills the common ranges before it clones the others.  Each member then goes
 * through its areas in ascending order, and unmaps the parts of the ranges that it does not claim.
 */
#include "restore.h"
#include <asm/errno.h>

void common_take(struct restore *r, const struct ctm_rec_range *rec)
{
	struct ctm_rec_range *c = restore_grow(r, sizeof(*c));

	*c = *rec;
	if (!r->ncommons++)
		r->commons = c;
	if (c->flags & CTM_VMA_STAGED) {
		early_move(r, c->window, c->start, c->end, PROT_READ | PROT_WRITE);
		return;
	}
	restore_must(r, mm_map(c->start, c->end - c->start, PROT_READ | PROT_WRITE,
			       MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED_NOREPLACE |
			       (c->flags & CTM_VMA_NORESERVE ? MAP_NORESERVE : 0), -1, 0),
		     "common memory at %llx", c->start);
}

/* Remove the addresses below @end from the first range.  Return its former start. */
static __u64 common_advance(struct restore *r, __u64 end)
{
	__u64 start = r->commons->start;

	r->commons->start = end;
	if (end == r->commons->end) {
		r->commons++;
		r->ncommons--;
	}
	return start;
}

void common_release(struct restore *r, __u64 below)
{
	while (r->ncommons && r->commons->start < below) {
		__u64 end = r->commons->end < below ? r->commons->end : below;
		__u64 start = common_advance(r, end);

		restore_must(r, SYS(munmap, start, end - start), "common memory at %llx", start);
	}
}

void common_claim(struct restore *r, const struct ctm_rec_vma *rec)
{
	common_release(r, rec->start);
	if (!r->ncommons || r->commons->start != rec->start || r->commons->end < rec->end)
		restore_fail(r, EBADMSG, "memory at %llx: not common", rec->start);
	common_advance(r, rec->end);
	if (rec->prot != (PROT_READ | PROT_WRITE))
		restore_must(r, SYS(mprotect, rec->start, rec->end - rec->start, rec->prot),
			     "memory at %llx: protection", rec->start);
}

void common_drop(struct restore *r, const struct ctm_rec_range *rec)
{
	restore_must(r, SYS(madvise, rec->start, rec->end - rec->start, MADV_DONTNEED),
		     "common memory at %llx", rec->start);
}
