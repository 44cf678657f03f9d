// SPDX-License-Identifier: GPL-2.0
/*
 * seccomp.c - what threads have given up: system calls (seccomp(2)) and new privileges
 *
 * A thread has a chain of filters, the latest first, and threads share the older ends of
 * their chains.  That is kept, for SECCOMP_FILTER_FLAG_TSYNC asks for it.  The oldest ones
 * may be the node's, which the keeper has, too: these stay, and the destination's take
 * their place.
 *
 * A filter never changes, and a thread lets go of its chain under its siglock, or when
 * it has none any more.
 */
#include <linux/filter.h>
#include <linux/seccomp.h>

#include "compat/compat.h"
#include "dump/internal.h"

#ifndef CONFIG_SECCOMP_FILTER
#error "Continuum needs a kernel with CONFIG_SECCOMP_FILTER, as all of Debian are"
#endif

/* the beginning of struct seccomp_filter: see CTM_LAYOUTS_KNOWN */
struct filter {
	refcount_t refs, users;
	bool log, wait_killable_recv;
	DECLARE_BITMAP(allow_native, SECCOMP_ARCH_NATIVE_NR);
#ifdef SECCOMP_ARCH_COMPAT
	DECLARE_BITMAP(allow_compat, SECCOMP_ARCH_COMPAT_NR);
#endif
	const struct filter *prev;
	const struct bpf_prog *prog;
	void *notif;
};

static const struct filter *latest(const struct task_struct *t)
{
	return (const struct filter *)READ_ONCE(t->seccomp.filter);
}

/* how many of @t's filters are not the node's */
static int own_filters(struct task_struct *t)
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

const char *ctm_seccomp_stop(struct task_struct *t)
{
	int n = own_filters(t);
	struct sighand_struct *h;
	const struct filter *f;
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
	for (f = latest(t); f && n--; f = f->prev)
		if (READ_ONCE(f->notif))
			why = "has a seccomp filter that asks a supervisor";
	ctm_unlock_sighand(h, &flags);
	return why;
}

/** struct numbers - of the filters of one member that are in the image */
struct numbers {
	struct xarray by_address;
	u32 last;
};

static u32 number_of(struct numbers *known, const struct filter *f)
{
	return xa_to_value(xa_load(&known->by_address, (unsigned long)f));
}

/*
 * The oldest filter of @t that has no number yet, into @r.
 * Return: its address, not to be followed; NULL: there is none; ERR_PTR(-ESRCH)
 */
static const struct filter *read_next(struct task_struct *t, struct numbers *known, struct ctm_rec_filter *r)
{
	const struct filter *f, *next = NULL;
	int n = own_filters(t);
	struct sighand_struct *h;
	unsigned long flags;

	if (!n)
		return NULL;
	h = ctm_lock_sighand(t, &flags);
	if (!h)
		return ERR_PTR(-ESRCH);
	for (f = latest(t); f && n-- && !number_of(known, f); f = f->prev)
		next = f;
	if (next) {
		/* as the program gave it: x86 keeps that for the cache of verdicts */
		const struct sock_fprog_kern *prog = next->prog->orig_prog;

		BUILD_BUG_ON(CTM_FILTER_INSNS != BPF_MAXINSNS || sizeof(*prog->filter) != sizeof(r->insn[0]));
		r->prev = number_of(known, next->prev);
		r->log = next->log;
		r->len = prog->len;
		memcpy(r->insn, prog->filter, flex_array_size(r, insn, prog->len));
	}
	ctm_unlock_sighand(h, &flags);
	return next;
}

static int put_filters(struct ctm_capture *c, struct task_struct *t, struct numbers *known)
{
	struct ctm_rec_filter *r = c->buf + sizeof(struct ctm_rec);
	const struct filter *f;
	int err;

	while (!IS_ERR_OR_NULL(f = read_next(t, known, r))) {
		r->id = ++known->last;
		if (r->id > CTM_FILTERS_MAX)
			return ctm_fail(c, -EOPNOTSUPP, "its threads have too many seccomp filters: cannot move");
		err = xa_err(xa_store(&known->by_address, (unsigned long)f, xa_mk_value(r->id), GFP_KERNEL));
		if (!err)
			err = ctm_put_buf(c, CTM_REC_FILTER, struct_size(r, insn, r->len));
		if (err)
			return err;
	}
	return PTR_ERR_OR_ZERO(f);
}

static int put_confined(struct ctm_capture *c, struct task_struct *t, u32 place, struct numbers *known)
{
	struct ctm_rec_confined r = {
		.thread = place, .filter = number_of(known, latest(t)), .no_new_privs = task_no_new_privs(t),
	};

	if (!r.filter && own_filters(t))	/* it ends, and has let go of them: no image may be without */
		return -ESRCH;
	return r.filter || r.no_new_privs ? ctm_put(c, CTM_REC_CONFINED, &r, sizeof(r)) : 0;
}

/* A main thread that has ended has the first place, and no filter: it is made only to end again. */
int ctm_capture_seccomp(struct ctm_capture *c)
{
	const struct ctm_tgroup *m = ctm_present(c);
	struct numbers known = {};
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
