/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Restores the program's seccomp filters.
 *
 * They are installed with seccomp(2), on top of any filters that the keeper inherited on this
 * node.  They must not apply to the restorer, so after each one the module is asked to suspend
 * them until the program runs.  threads.c decides which thread installs which filter.
 */
#include "restore.h"
#include <asm/errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>

struct filter {
	struct ctm_rec_filter *rec;
	bool claimed;		/* accessed only by the thread that installed the previous filter */
};

void seccomp_take(struct restore *r, const struct ctm_rec_filter *rec)
{
	if (rec->id > CTM_FILTERS_MAX || rec->prev >= rec->id)
		restore_fail(r, EBADMSG, "seccomp filter %u", rec->id);
	if (!r->filters) {
		r->filters = restore_alloc(r, (CTM_FILTERS_MAX + 1) * sizeof(*r->filters));
		creds_raise(r, CAP_SYS_ADMIN);
		r->bypass_page = (void *)restore_must(r, sys_mmap(restore_pages(r, CTM_PAGE), CTM_PAGE, PROT_READ,
							       MAP_PRIVATE | MAP_FIXED, r->dev, 0),
						   "seccomp: bypass page");
		creds_lower(r);
	}
	r->filters[rec->id].rec = restore_keep(r, rec, sizeof(*rec) + rec->len * sizeof(rec->insn[0]));
}

__u32 seccomp_toward(const struct restore *r, __u32 from, __u32 to)
{
	while (to && r->filters[to].rec->prev != from)
		to = r->filters[to].rec->prev;
	return to;
}

bool seccomp_claim(struct restore *r, __u32 id)
{
	if (!id || r->filters[id].claimed)
		return false;
	r->filters[id].claimed = true;
	return true;
}

void seccomp_suspend(const struct restore *r)
{
	if (r->bypass_page)
		thread_seccomp_bypass(r->bypass_page);
}

/* Use SPEC_ALLOW, because the THREAD record restores the speculation controls. */
void seccomp_install(struct restore *r, __u32 id)
{
	struct ctm_rec_filter *f = r->filters[id].rec;
	struct sock_fprog prog = { .len = f->len, .filter = (void *)f->insn };
	long ret;

	creds_raise(r, CAP_SYS_ADMIN);		/* no_new_privs is not set yet */
	ret = SYS(seccomp, SECCOMP_SET_MODE_FILTER,
		  SECCOMP_FILTER_FLAG_SPEC_ALLOW | (f->log ? SECCOMP_FILTER_FLAG_LOG : 0), &prog);
	seccomp_suspend(r);
	creds_lower(r);
	restore_must(r, ret, "seccomp filter %u", id);
}
