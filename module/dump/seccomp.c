// SPDX-License-Identifier: GPL-2.0
/*
 * Per-thread seccomp filters and no_new_privs.
 *
 * Each thread has a chain of filters, newest first, and threads may share the older part of their
 * chains. The image preserves this sharing, because SECCOMP_FILTER_FLAG_TSYNC depends on it. The
 * oldest filters may belong to the node, in which case the keeper has them too. They are not
 * dumped; the destination's filters replace them.
 *
 * A filter is immutable. A thread releases its chain either under its siglock or after it has lost
 * its sighand.
 */
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <linux/uaccess.h>

#include "compat/seccomp.h"
#include "dump/internal.h"
#include "process/freeze.h"

static const struct ctm_filter *newest_filter(const struct task_struct *t)
{
	return (const struct ctm_filter *)READ_ONCE(t->seccomp.filter);
}

int ctm_seccomp_count(struct task_struct *t)
{
	int n = atomic_read(&t->seccomp.filter_count);
	struct task_struct *keeper;

	rcu_read_lock();
	keeper = n ? ctm_keeper_rcu(t) : NULL;
	if (keeper)
		n -= atomic_read(&keeper->seccomp.filter_count);
	rcu_read_unlock();
	return max(n, 0);
}

#define peek(to, from)	(!copy_from_kernel_nofault(to, from, sizeof(*(to))))

/*
 * Check the layout against what the kernel says about @t elsewhere, without trusting any pointer
 * in it. The chain must have the right length, and each link a classic program. The caller holds
 * the siglock.
 */
static bool layout_fits(const struct task_struct *t)
{
	int n = atomic_read(&t->seccomp.filter_count);
	const struct ctm_filter *at = newest_filter(t);
	struct sock_fprog_kern *orig, prog;
	struct sock_filter last;
	struct ctm_filter f;

	if (!at)			/* it is exiting */
		return true;
	for (; at && n; at = f.prev, n--)
		if (!peek(&f, at) || !refcount_read(&f.refs) || !peek(&orig, &f.prog->orig_prog) ||
		    !peek(&prog, orig) || !prog.len || prog.len > BPF_MAXINSNS ||
		    !peek(&last, &prog.filter[prog.len - 1]) || BPF_CLASS(last.code) != BPF_RET)
			return false;
	return !at && !n;
}

const char *ctm_seccomp_stop(struct task_struct *t)
{
	int n = ctm_seccomp_count(t);
	struct sighand_struct *h;
	const struct ctm_filter *f;
	const char *why = NULL;
	unsigned long flags;

	if (t->seccomp.mode == SECCOMP_MODE_STRICT)
		return "is in seccomp's strict mode";
	if (!n)
		return NULL;
	if (!CTM_LAYOUTS_KNOWN)
		return "has a seccomp filter, which cannot be read on this kernel";
	if (n > CTM_FILTERS_MAX)
		return "has too many seccomp filters";
	h = ctm_lock_sighand(t, &flags);
	if (!h)
		return NULL;
	if (!layout_fits(t))
		why = "has a seccomp filter, which cannot be read on this kernel";
	for (f = newest_filter(t); !why && f && n--; f = f->prev)
		if (READ_ONCE(f->notif))
			why = "has a seccomp filter that asks a supervisor";
	ctm_unlock_sighand(h, &flags);
	return why;
}

/* The ids given to one member's filters in the image, indexed by the filter's address. */
struct filter_ids {
	struct xarray by_address;
	u32 last;
};

static u32 filter_id(struct filter_ids *known, const struct ctm_filter *f)
{
	return xa_to_value(xa_load(&known->by_address, (unsigned long)f));
}

/*
 * Copy the oldest filter of @t that has no id yet into @r. Returns its address, which must not be
 * dereferenced, NULL if there is none, or ERR_PTR(-ESRCH).
 */
static const struct ctm_filter *read_next_filter(struct task_struct *t, struct filter_ids *known,
						 struct ctm_rec_filter *r)
{
	const struct ctm_filter *f, *next = NULL;
	int n = ctm_seccomp_count(t);
	struct sighand_struct *h;
	unsigned long flags;

	if (!n)
		return NULL;
	h = ctm_lock_sighand(t, &flags);
	if (!h)
		return ERR_PTR(-ESRCH);
	for (f = newest_filter(t); f && n-- && !filter_id(known, f); f = f->prev)
		next = f;
	if (next) {
		/* The original classic BPF program. x86 keeps it for the seccomp action cache. */
		const struct sock_fprog_kern *prog = next->prog->orig_prog;

		BUILD_BUG_ON(CTM_FILTER_INSNS != BPF_MAXINSNS ||
			     sizeof(*prog->filter) != sizeof(r->insn[0]));
		r->prev = filter_id(known, next->prev);
		r->log = next->log;
		r->len = prog->len;
		memcpy(r->insn, prog->filter, flex_array_size(r, insn, prog->len));
	}
	ctm_unlock_sighand(h, &flags);
	return next;
}

static int put_filters(struct ctm_dump *c, struct task_struct *t, struct filter_ids *known)
{
	struct ctm_rec_filter *r = c->buf + sizeof(struct ctm_rec);
	const struct ctm_filter *f;
	int err;

	while (!IS_ERR_OR_NULL(f = read_next_filter(t, known, r))) {
		r->id = ++known->last;
		if (r->id > CTM_FILTERS_MAX)
			return ctm_fail(c, -EOPNOTSUPP,
					"its threads have too many seccomp filters: cannot move");
		err = xa_err(xa_store(&known->by_address, (unsigned long)f, xa_mk_value(r->id),
				      GFP_KERNEL));
		if (!err)
			err = ctm_put_buf(c, CTM_REC_FILTER, struct_size(r, insn, r->len));
		if (err)
			return err;
	}
	return PTR_ERR_OR_ZERO(f);
}

static int put_confined(struct ctm_dump *c, struct task_struct *t, u32 place,
			struct filter_ids *known)
{
	struct ctm_rec_confined r = {
		.thread = place, .filter = filter_id(known, newest_filter(t)),
		.no_new_privs = task_no_new_privs(t),
	};

	if (!r.filter && ctm_seccomp_count(t))	/* it is exiting and has released its filters */
		return -ESRCH;
	return r.filter || r.no_new_privs ? ctm_put(c, CTM_REC_CONFINED, &r, sizeof(r)) : 0;
}

/* A main thread that has exited takes index 0. It needs no filter, because it only exits again. */
int ctm_dump_seccomp(struct ctm_dump *c)
{
	const struct ctm_tgroup *m = ctm_present(c);
	struct filter_ids known = {};
	unsigned int i;
	int err = 0;

	xa_init(&known.by_address);
	for (i = 0; !err && i < m->ntasks; i++)
		err = put_filters(c, m->tasks[i], &known);
	for (i = 0; !err && i < m->ntasks; i++)
		err = put_confined(c, m->tasks[i], i + !!m->ended, &known);
	xa_destroy(&known.by_address);
	return err;
}
