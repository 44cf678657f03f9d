// SPDX-License-Identifier: GPL-2.0
/*
 * Signal handlers and pending signals.
 *
 * The thread group's siglock protects all of this state. Pending signals are copied in the same
 * critical section in which the timers are read (see timers.c). A timer that expires later fires
 * on the destination, so the signal that it queues on the source is ignored.
 *
 * A struct ctm_pending_mark records the addresses of the queue entries that were copied, so that
 * ctm_pending_new() can find the signals that arrived afterwards.
 */
#include <linux/bsearch.h>
#include <linux/sched/signal.h>
#include <linux/signal.h>
#include <linux/slab.h>
#include <linux/sort.h>
#include <asm/trapnr.h>

#include "compat/compat.h"
#include "dump/internal.h"
#include "process/freeze.h"
#include "signal/probe.h"

struct ctm_pending_mark {
	unsigned int n, room;		/* of @rec: the dumped signals, in order */
	struct ctm_rec_pending *rec;
	unsigned int nseen, seen_room;
	unsigned int nsorted;		/* of @seen: those of the dump, in order of address */
	const struct sigqueue **seen;
	/* Signals pending without a queue entry (allocation failed), per queue. [0] is shared. */
	unsigned int nqueues;
	sigset_t *bare;
	unsigned long stops;		/* the stop signals and SIGCONT in the shared queue */
};

/*
 * A SIGSTOP would come after the other pending signals. The kernel acts on these bits before it
 * looks at any signal, so the threads can keep their masks and their interrupted calls.
 */
void ctm_group_stop(int sig, bool notify, bool told)
{
	const unsigned long bits = JOBCTL_STOP_SIGMASK | JOBCTL_STOP_CONSUME;
	struct signal_struct *s = current->signal;
	unsigned long flags;
	struct sighand_struct *h = ctm_lock_sighand(current, &flags);
	struct task_struct *t;

	if (s->flags & SIGNAL_GROUP_EXIT)
		goto out;
	if (!sig) {
		signal_set_stop_flags(s, SIGNAL_STOP_CONTINUED);
		goto out;
	}
	signal_set_stop_flags(s, notify ? 0 : SIGNAL_STOP_STOPPED);
	s->group_exit_code = told ? 0 : sig;
	s->group_stop_count = notify ? s->nr_threads : 0;
	for_each_thread(current, t)
		t->jobctl = (t->jobctl & ~bits) | sig | JOBCTL_STOP_PENDING |
			    (notify ? JOBCTL_STOP_CONSUME : 0);
out:
	ctm_unlock_sighand(h, &flags);
}

static unsigned int queue_length(const struct sigpending *q)
{
	const struct sigqueue *e;
	unsigned int n = 0;

	list_for_each_entry(e, &q->list, list)
		n++;
	return n + _NSIG;		/* any signal may also be pending without an entry */
}

static unsigned int count_queued(struct ctm_tgroup *m)
{
	unsigned long flags;
	struct sighand_struct *h = ctm_lock_sighand(m->tasks[0], &flags);
	unsigned int i, n = 0;

	if (!h)
		return 0;
	n = queue_length(&m->tasks[0]->signal->shared_pending);
	/* Since Linux 6.15 the queue of a released thread is flushed without the siglock. */
	for (i = 0; i < m->ntasks; i++)
		n += m->tasks[i]->flags & PF_EXITING ? 0 : queue_length(&m->tasks[i]->pending);
	ctm_unlock_sighand(h, &flags);
	return n;
}

struct ctm_pending_mark *ctm_pending_mark_new(struct ctm_tgroup *of)
{
	struct ctm_pending_mark *m = kzalloc(sizeof(*m), GFP_KERNEL);

	if (!m)
		return ERR_PTR(-ENOMEM);
	m->room = count_queued(of) + 64;
	m->seen_room = m->room + 1024;
	m->nqueues = of->ntasks + 1;
	m->rec = kvcalloc(m->room, sizeof(*m->rec), GFP_KERNEL);
	m->seen = kvcalloc(m->seen_room, sizeof(*m->seen), GFP_KERNEL);
	m->bare = kvcalloc(m->nqueues, sizeof(*m->bare), GFP_KERNEL);
	if (m->rec && m->seen && m->bare)
		return m;
	ctm_pending_mark_free(m);
	return ERR_PTR(-ENOMEM);
}

void ctm_pending_mark_free(struct ctm_pending_mark *m)
{
	if (!m)
		return;
	kvfree(m->rec);
	kvfree(m->seen);
	kvfree(m->bare);
	kfree(m);
}

static int by_address(const void *a, const void *b)
{
	const struct sigqueue *const *x = a, *const *y = b;

	return (*x > *y) - (*x < *y);
}

/* A user can queue a great many signals, and interrupts are off. Only few come after the dump. */
static bool was_copied(const struct ctm_pending_mark *m, const struct sigqueue *e)
{
	unsigned int i;

	if (__inline_bsearch(&e, m->seen, m->nsorted, sizeof(*m->seen), by_address))
		return true;
	for (i = m->nsorted; i < m->nseen; i++)
		if (m->seen[i] == e)
			return true;
	return false;
}

struct gather {
	struct ctm_pending_mark *m;
	struct ctm_rec_pending *out;
	unsigned int n, max;
	bool late;			/* after the dump: skip timer signals */
};

/*
 * Is this the signal of a page fault that @t has just taken? Its handler reads the kind of access
 * from state that only a real fault sets. So it is left out, and the instruction faults again.
 */
static bool will_recur(struct task_struct *t, const kernel_siginfo_t *info)
{
	return (info->si_signo == SIGSEGV || info->si_signo == SIGBUS) &&
	       info->si_code > 0 && info->si_code != SI_KERNEL &&
	       t->thread.trap_nr == X86_TRAP_PF && t->thread.cr2 == (unsigned long)info->si_addr &&
	       !sigismember(&t->blocked, info->si_signo);
}

/* Copy the queue of thread @t, or the shared one if that is NULL. */
static int gather_queue(struct gather *g, struct task_struct *t, const struct sigpending *q,
			unsigned int index, u32 tid)
{
	struct ctm_pending_mark *m = g->m;
	const struct sigqueue *e;
	sigset_t bare = q->signal;
	unsigned int sig;

	list_for_each_entry(e, &q->list, list) {
		sigdelset(&bare, e->info.si_signo);
		if (g->late && was_copied(m, e))
			continue;
		if (m->nseen == m->seen_room || g->n == g->max)
			return -ENOBUFS;
		m->seen[m->nseen++] = e;
		if (g->late && ctm_pending_of_timer(e->info.si_signo, &e->info))
			continue;
		if (ctm_signal_is_void(e) || (t && will_recur(t, &e->info)))
			continue;
		ctm_pending_fill(&g->out[g->n++], tid, e->info.si_signo, &e->info);
	}
	for (sig = 1; sig <= _NSIG; sig++) {
		if (!sigismember(&bare, sig) || sigismember(&m->bare[index], sig) || sig == SIGKILL)
			continue;
		if (g->n == g->max)
			return -ENOBUFS;
		sigaddset(&m->bare[index], sig);
		ctm_pending_fill(&g->out[g->n++], tid, sig, SEND_SIG_NOINFO);
	}
	return 0;
}

/* @mark is the tid stored for signals in the shared queue. It is 0 in a member's own records. */
static int gather_all(struct gather *g, struct ctm_tgroup *of, u32 mark, struct pid_namespace *ns)
{
	unsigned int i;
	int err = gather_queue(g, NULL, &of->tasks[0]->signal->shared_pending, 0, mark);

	for (i = 0; !err && i < of->ntasks; i++)
		if (!(of->tasks[i]->flags & PF_EXITING))	/* as in count_queued() */
			err = gather_queue(g, of->tasks[i], &of->tasks[i]->pending, i + 1,
					   task_pid_nr_ns(of->tasks[i], ns));
	return err;
}

int ctm_pending_take(struct ctm_pending_mark *m, struct ctm_dump *c)
{
	struct gather g = { .m = m, .out = m->rec, .max = m->room };
	int err;

	m->nseen = 0;
	memset(m->bare, 0, m->nqueues * sizeof(*m->bare));
	err = gather_all(&g, ctm_present(c), 0, ctm_state(c)->ns);
	m->n = g.n;
	m->stops = c->leader->signal->shared_pending.signal.sig[0] &
		   (SIG_KERNEL_STOP_MASK | sigmask(SIGCONT));
	return err;
}

void ctm_pending_overrun(struct ctm_pending_mark *m, int id, int overrun)
{
	unsigned int i;

	for (i = 0; i < m->n; i++) {
		kernel_siginfo_t *info = (void *)m->rec[i].siginfo;

		if (info->si_code == SI_TIMER && info->si_tid == id)
			info->si_overrun = overrun;
	}
	cond_resched();
}

int ctm_dump_pending(struct ctm_dump *c)
{
	struct ctm_pending_mark *m = ctm_present(c)->mark;
	unsigned int i;
	int err = 0;

	sort(m->seen, m->nseen, sizeof(*m->seen), by_address, NULL);
	m->nsorted = m->nseen;
	for (i = 0; !err && i < m->n; i++)
		err = ctm_put(c, CTM_REC_PENDING, &m->rec[i], sizeof(m->rec[i]));
	return err;
}

static bool is_dying(const struct ctm_tgroup *of)
{
	unsigned int i;

	if (of->tasks[0]->signal->flags & SIGNAL_GROUP_EXIT)
		return true;
	for (i = 0; i < of->ntasks; i++)
		if (of->tasks[i]->flags & PF_EXITING ||
		    sigismember(&of->tasks[i]->pending.signal, SIGKILL))
			return true;
	return false;
}

/*
 * SIGCONT ends a stop and discards the stop signals, but is usually not queued itself. A stop
 * signal discards SIGCONT, and can get the address of its entry.
 */
static bool has_changed_stop(const struct ctm_tgroup *of)
{
	const struct signal_struct *sig = of->leader->signal;

	return (of->stopped && !(sig->flags & SIGNAL_STOP_STOPPED)) ||
	       of->mark->stops & ~sig->shared_pending.signal.sig[0];
}

/*
 * Copy new signals into g->out, and any overflow into @rest. Then make the signal probe record this
 * group's further signals in @rest, as it already does for earlier groups. siglock is held.
 */
static int gather_new(struct gather *g, struct ctm_tgroup *of, struct pid_namespace *ns,
		      struct ctm_sigwatch *rest, struct ctm_sigwatch_group *watched)
{
	struct gather more = { .m = g->m, .late = true };
	int err = gather_all(g, of, watched->mark, ns);

	spin_lock(&rest->lock);
	if (err) {
		more.out = rest->v;
		more.n = rest->n;
		more.max = rest->room;
		err = gather_all(&more, of, watched->mark, ns);
		rest->n = more.n;
	}
	if (!err)
		watched->on = true;
	spin_unlock(&rest->lock);
	return err ? -EAGAIN : 0;
}

int ctm_dump_watch(struct ctm_dump *c, struct ctm_sigwatch *w)
{
	struct ctm_dump_state *s = c->priv;
	struct ctm_tgroup *m;
	unsigned int n = 0;

	if (!s || w->group)
		return 0;
	w->group = kvcalloc(s->tree.n, sizeof(*w->group), GFP_KERNEL_ACCOUNT);
	if (!w->group)
		return -ENOMEM;
	ctm_each_tgroup(m, &s->tree) {
		/* Only the main thread keeps its pid for as long as the group can get signals. */
		w->group[n].leader = get_task_struct(m->ended ?: m->leader);
		w->group[n++].mark = m == s->tree.m ? 0 : CTM_PENDING_GROUP | m->e.pid;
	}
	w->ngroups = n;
	return 0;
}

int ctm_pending_new(struct ctm_dump *c, struct ctm_rec_pending *out, unsigned int max,
		    struct ctm_sigwatch *rest)
{
	struct ctm_dump_state *s = c->priv;
	struct gather g = { .out = out, .max = max, .late = true };
	struct ctm_sigwatch_group *watched = rest->group;
	struct sighand_struct *h;
	struct ctm_tgroup *m;
	unsigned long flags;
	int err;

	if (!s)
		return 0;
	ctm_each_tgroup(m, &s->tree) {
		h = m->mark ? ctm_lock_sighand(m->leader, &flags) : NULL;
		if (!h)
			return -ESRCH;
		g.m = m->mark;
		if (is_dying(m))
			err = -ESRCH;
		else if (has_changed_stop(m))
			err = -EAGAIN;
		else
			err = gather_new(&g, m, s->ns, rest, watched++);
		ctm_unlock_sighand(h, &flags);
		if (err)
			return err;
	}
	return g.n;
}

int ctm_dump_sighand(struct ctm_dump *c)
{
	struct ctm_rec_sighand *r = c->buf + sizeof(struct ctm_rec);
	struct sighand_struct *h;
	unsigned long flags;
	unsigned int i;

	h = ctm_lock_sighand(c->leader, &flags);
	if (!h)
		return -ESRCH;
	for (i = 0; i < ARRAY_SIZE(r->act); i++) {
		const struct sigaction *sa = &h->action[i].sa;

		r->act[i].handler = (unsigned long)sa->sa_handler;
		r->act[i].flags = sa->sa_flags;
		r->act[i].restorer = (unsigned long)sa->sa_restorer;
		r->act[i].mask = sa->sa_mask.sig[0];
	}
	ctm_unlock_sighand(h, &flags);
	return ctm_put_buf(c, CTM_REC_SIGHAND, sizeof(*r));
}
