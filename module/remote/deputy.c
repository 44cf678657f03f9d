// SPDX-License-Identifier: GPL-2.0
/*
 * Kernel side of the deputy, the ordinary process that represents a migrated process on its home
 * node. This file handles the deputy's file, its events and its serving threads.
 *
 * A struct ctm_deputy_file belongs to an open /dev/continuum. Only that file and calls on it hold
 * pointers to it. A thread in CTM_IOC_SERVE is such a call, so none is left when the file is
 * released. Events are queued in struct ctm_rfiles, so they can be posted before a deputy is bound.
 */
#include <linux/cred.h>
#include <linux/memcontrol.h>
#include <linux/poll.h>
#include <linux/sched/signal.h>
#include <linux/slab.h>
#include <linux/uaccess.h>

#include "compat/compat.h"
#include "remote/deputy.h"
#include "remote/file_internal.h"
#include "remote/tty.h"
#include "signal/deliver.h"

struct ctm_deputy_file {
	struct ctm_process *p;		/* a reference */
	struct ctm_rfiles *rf;		/* lives as long as @p */
	struct pid *trusted;		/* a reference: the process that may pause, or NULL */
	bool foreground;
	bool served;			/* under rf->lock; a later server may be the waker */
	bool relieves;			/* it was bound during a pause, which it ends */
};

/* ---- events ---- */

static void drop_event(struct ctm_rfiles *rf, unsigned int i)
{
	unsigned int n = CTM_DEPUTY_EVENTS;

	for (; i + 1 < rf->ev_count; i++)
		rf->ev[(rf->ev_first + i) % n] = rf->ev[(rf->ev_first + i + 1) % n];
	rf->ev_count--;
}

/* A new event of these types replaces older ones. All other events are delivered in order. */
static bool only_last_counts(u32 type)
{
	return type == CTM_EV_MOVED || type == CTM_EV_WORKER || type == CTM_EV_WINSIZE;
}

static void queue_event(struct ctm_rfiles *rf, u32 type, u64 value)
{
	unsigned int i, at;

	lockdep_assert_held(&rf->lock);
	for (i = 0; only_last_counts(type) && i < rf->ev_count; i++)
		if (rf->ev[(rf->ev_first + i) % CTM_DEPUTY_EVENTS].type == type)
			drop_event(rf, i--);
	/*
	 * The ring can fill up with stops and continues. Drop the oldest; EXITED always comes last.
	 */
	if (rf->ev_count == CTM_DEPUTY_EVENTS)
		drop_event(rf, 0);
	at = (rf->ev_first + rf->ev_count++) % CTM_DEPUTY_EVENTS;
	rf->ev[at].type = type;
	rf->ev[at].value = value;
	if (type == CTM_EV_EXITED)
		rf->exit_posted = true;
}

void ctm_deputy_post(struct ctm_process *p, u32 type, u64 value)
{
	struct ctm_rfiles *rf = p->parent ? NULL : ctm_rfiles_of(p);

	if (!rf)			/* a child of DIST_FORK has no deputy of its own */
		return;
	spin_lock(&rf->lock);
	if (!rf->exit_posted)
		queue_event(rf, type, value);
	spin_unlock(&rf->lock);
	wake_up_all(&rf->ev_wait);
}

int ctm_deputy_event(struct ctm_deputy_file *d, struct ctm_event *ev)
{
	struct ctm_rfiles *rf = d->rf;
	int err = -EAGAIN;

	spin_lock(&rf->lock);
	if (rf->ev_count) {
		ev->type = rf->ev[rf->ev_first].type;
		ev->value = rf->ev[rf->ev_first].value;
		rf->ev_first = (rf->ev_first + 1) % CTM_DEPUTY_EVENTS;
		rf->ev_count--;
		err = 0;
	}
	spin_unlock(&rf->lock);
	return err;
}

/* ---- the deputy's file ---- */

struct ctm_deputy_file *ctm_deputy_bind(struct ctm_process *p, bool foreground)
{
	struct ctm_deputy_file *d = kzalloc(sizeof(*d), GFP_KERNEL_ACCOUNT);
	struct ctm_rfiles *rf = ctm_rfiles_of(p);
	int err = 0;

	if (!d || !rf) {
		kfree(d);
		return ERR_PTR(-ENOMEM);
	}
	spin_lock(&rf->lock);
	if (rf->deputy == CTM_DEPUTY_NONE) {
		rf->deputy = CTM_DEPUTY_BOUND;
		rf->foreground = foreground;
	} else {
		err = -EBUSY;
	}
	spin_unlock(&rf->lock);
	if (err) {
		kfree(d);
		return ERR_PTR(err);
	}
	spin_lock(&p->lock);
	p->entry &= ~CTM_ENTRY_PAUSED;
	spin_unlock(&p->lock);
	ctm_process_get(p);
	d->p = p;
	d->rf = rf;
	d->foreground = foreground;
	d->relieves = READ_ONCE(rf->pause);
	return d;
}

void ctm_deputy_unbind(struct ctm_deputy_file *d)
{
	struct ctm_process *p = d->p;
	bool ended, paused;
	struct pid *pid;

	spin_lock(&d->rf->lock);
	paused = d->rf->pause && !d->foreground;
	/* Without a pause, new operations now fail with -EIO. */
	d->rf->deputy = paused ? CTM_DEPUTY_NONE : CTM_DEPUTY_GONE;
	d->rf->asked = 0;
	pid = d->rf->deputy_pid;
	d->rf->deputy_pid = NULL;
	spin_unlock(&d->rf->lock);
	put_pid(pid);
	if (paused)
		goto out;
	ctm_home_fail(d->rf);
	ctm_deputy_drain(d->rf);
	ctm_term_hangup(p);
	ctm_term_trim(p);
	spin_lock(&p->lock);
	ended = p->ended;
	spin_unlock(&p->lock);
	if (!ended && d->foreground)
		ctm_signals_post(p, SIGKILL);
	else if (!ended && p->flags & CTM_ADOPT_TTY)
		ctm_signals_post(p, SIGHUP);
out:
	put_pid(d->trusted);
	kfree(d);
	ctm_process_put(p);
}

/* ---- an orderly stop ---- */

/* Selects the detached processes of this node, or only those of the family that @arg names. */
static bool is_detached(struct ctm_process *p, void *arg)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);
	const struct ctm_process *root = arg;

	return rf && ctm_process_is_home(p) && !READ_ONCE(p->ended) &&
	       !READ_ONCE(ctm_home_server(rf)->foreground) && (!root || p->family == root->gpid);
}

static void kill_deputy(struct ctm_rfiles *rf)
{
	struct pid *pid;

	spin_lock(&rf->lock);
	pid = get_pid(rf->deputy_pid);
	spin_unlock(&rf->lock);
	if (pid)
		kill_pid(pid, SIGKILL, 1);
	put_pid(pid);
}

static void pause_processes(struct ctm_process *root, bool dismiss)
{
	struct ctm_process **v;
	unsigned int i, n = ctm_process_collect(is_detached, root, &v);

	ctm_home_pause(v, n);
	for (i = 0; dismiss && i < n; i++)
		kill_deputy(v[i]->rfiles);
	ctm_process_collect_put(v, n);
}

static void unpause_processes(struct ctm_process *root)
{
	struct ctm_process **v;
	unsigned int i, n = ctm_process_collect(is_detached, root, &v);

	for (i = 0; i < n; i++)
		ctm_home_unpause(v[i]->rfiles);
	ctm_process_collect_put(v, n);
}

void ctm_deputies_pause(bool dismiss)
{
	pause_processes(NULL, dismiss);
}

void ctm_deputies_unpause(void)
{
	unpause_processes(NULL);
}

int ctm_deputy_trust(struct ctm_deputy_file *d)
{
	if (!capable(CAP_SYS_ADMIN))
		return -EPERM;
	put_pid(xchg(&d->trusted, get_pid(task_tgid(current))));
	return 0;
}

int ctm_deputy_pause(struct ctm_deputy_file *d)
{
	if (d->foreground)
		return -EINVAL;
	if (READ_ONCE(d->trusted) != task_tgid(current))
		return -EPERM;
	pause_processes(d->p, false);
	spin_lock(&d->p->lock);
	d->p->entry |= CTM_ENTRY_PAUSED;
	spin_unlock(&d->p->lock);
	return 0;
}

bool ctm_deputy_may_signal(struct ctm_process *p)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);
	pid_t deputy = rf ? READ_ONCE(ctm_home_server(rf)->deputy_tgid) : 0;
	struct cred *as = prepare_creds();
	const struct cred *own;
	struct task_struct *t;
	bool may = false;

	if (!as)
		return false;
	rcu_read_lock();
	t = pid_task(find_pid_ns(deputy, &init_pid_ns), PIDTYPE_PID);
	if (t) {
		as->euid = __task_cred(t)->uid;		/* the caller keeps its labels */
		own = override_creds(as);
		may = !kill_pid(task_pid(t), 0, 0);
		revert_creds(own);
	}
	rcu_read_unlock();
	put_cred(as);
	return may;
}

bool ctm_deputy_is_foreground(struct ctm_process *p)
{
	/* Pairs with the cmpxchg() in ctm_rfiles_of(). */
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);

	return rf && READ_ONCE(rf->foreground);
}

struct file *ctm_deputy_next_file(struct ctm_process *p, u64 *handle)
{
	/* Pairs with the cmpxchg() in ctm_rfiles_of(). */
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);
	struct ctm_hfile *next;
	struct file *f = NULL;

	if (!rf)
		return NULL;
	spin_lock(&rf->lock);
	next = ctm_hfile_above(rf, *handle);
	if (next) {
		*handle = next->handle;
		f = get_file(next->file);
	}
	spin_unlock(&rf->lock);
	return f;
}

__poll_t ctm_deputy_poll(struct ctm_deputy_file *d, struct file *f, struct poll_table_struct *pt)
{
	struct ctm_rfiles *rf = d->rf;
	__poll_t mask = 0;
	bool hup;

	poll_wait(f, &rf->ev_wait, pt);
	if (d->p->term)
		mask = ctm_term_deputy_poll(d->p, f, pt);
	spin_lock(&rf->lock);
	/*
	 * Report a hangup only after EXITED was queued: p->ended and the terminal's end precede it.
	 */
	hup = rf->exit_posted && !(mask & EPOLLIN);
	if (rf->ev_count)
		mask |= EPOLLPRI;
	spin_unlock(&rf->lock);
	return hup ? mask | EPOLLHUP : mask & ~EPOLLHUP;
}

ssize_t ctm_deputy_read(struct ctm_deputy_file *d, struct file *f, struct iov_iter *to)
{
	if (d->p->term)
		return ctm_term_deputy_read(d->p, f, to);
	return READ_ONCE(d->rf->exit_posted) ? 0 : -EINVAL;
}

ssize_t ctm_deputy_write(struct ctm_deputy_file *d, struct file *f, struct iov_iter *from)
{
	return d->p->term ? ctm_term_deputy_write(d->p, f, from) : -EINVAL;
}

/* ---- serving threads ---- */

/*
 * Returns true if the deputy should start another thread. If a requested thread has not arrived
 * within a second, assume that its creation failed and ask again.
 */
static bool needs_thread(const struct ctm_rfiles *s)
{
	return s->nqueue + s->nready > s->idle && s->servers < CTM_RFILE_WORKERS &&
	       (!s->asked || time_after(jiffies, s->asked + HZ));
}

void ctm_deputy_need(struct ctm_rfiles *rf)
{
	struct ctm_rfiles *s = ctm_home_server(rf);
	bool ask;

	spin_lock(&s->lock);
	if (s != rf && list_empty(&rf->ready_link) && !s->closed && s->deputy != CTM_DEPUTY_GONE) {
		ctm_process_get(rf->p);
		list_add_tail(&rf->ready_link, &s->ready);
		s->nready++;
	}
	ask = needs_thread(s);
	if (ask) {
		s->asked = jiffies ?: 1;
		queue_event(s, CTM_EV_WORKER, 0);
	}
	spin_unlock(&s->lock);
	if (ask)
		wake_up_all(&s->ev_wait);
	wake_up(&s->work_wait);
}

/* Returns the next family member with queued operations, its process referenced, or NULL. */
static struct ctm_rfiles *next_ready(struct ctm_rfiles *s)
{
	struct ctm_rfiles *rf;

	spin_lock(&s->lock);
	rf = list_first_entry_or_null(&s->ready, struct ctm_rfiles, ready_link);
	if (rf) {
		list_del_init(&rf->ready_link);
		s->nready--;
	}
	spin_unlock(&s->lock);
	return rf;
}

static bool is_family_child(struct ctm_process *p, void *arg)
{
	struct ctm_process *root = arg;

	return p->parent && p->family == root->gpid && smp_load_acquire(&p->rfiles);
}

void ctm_deputy_drain(struct ctm_rfiles *rf)
{
	struct ctm_process **v;
	struct ctm_rfiles *next;
	unsigned int i, n;

	if (rf->p->parent)
		return;
	while ((next = next_ready(rf)))
		ctm_process_put(next->p);
	n = ctm_process_collect(is_family_child, rf->p, &v);
	for (i = 0; i < n; i++)
		ctm_home_fail(v[i]->rfiles);
	ctm_process_collect_put(v, n);
}

static bool is_closed(struct ctm_rfiles *rf)
{
	return READ_ONCE(rf->closed);
}

/*
 * Takes an operation, preferring those of @s, and sets *@rf to its owner. If the owner is another
 * family member, the caller gets a reference to that process.
 */
static struct ctm_hop *take_op(struct ctm_rfiles *s, struct ctm_rfiles **rf)
{
	struct ctm_hop *op = ctm_home_take(s);

	*rf = s;
	while (!op && (*rf = next_ready(s))) {
		op = ctm_home_take(*rf);
		if (!op)
			ctm_process_put((*rf)->p);
		else if (READ_ONCE((*rf)->nqueue))
			ctm_deputy_need(*rf);
	}
	return op;
}

static bool has_work(struct ctm_rfiles *s)
{
	return READ_ONCE(s->nqueue) || READ_ONCE(s->nready) || is_closed(s);
}

/* Waits for an operation. Returns NULL if the process has exited, ERR_PTR(-EINTR) on a signal. */
static struct ctm_hop *next_op(struct ctm_rfiles *s, struct ctm_rfiles **rf)
{
	struct ctm_hop *op;
	int err;

	do {
		spin_lock(&s->lock);
		s->idle++;
		spin_unlock(&s->lock);
		err = wait_event_interruptible_exclusive(s->work_wait, has_work(s));
		spin_lock(&s->lock);
		s->idle--;
		spin_unlock(&s->lock);
		if (err) {
			wake_up(&s->work_wait);	/* pass on a wakeup meant for this thread */
			return ERR_PTR(-EINTR);
		}
		op = take_op(s, rf);
	} while (!op && !is_closed(s));
	return op;
}

static int copy_arg(struct ctm_serve *arg, unsigned long uarg)
{
	void __user *user = (void __user *)uarg;
	__u32 size;

	if (get_user(size, (__u32 __user *)user))
		return -EFAULT;
	if (size < offsetofend(struct ctm_serve, flags))
		return -EINVAL;
	if (size > PAGE_SIZE)
		return -E2BIG;
	return copy_struct_from_user(arg, sizeof(*arg), user, size);
}

long ctm_deputy_serve_ioctl(struct ctm_deputy_file *d, unsigned long uarg)
{
	struct ctm_rfiles *rf = d->rf, *of;
	struct ctm_hscratch scratch = {};
	struct ctm_serve arg;
	struct ctm_hop *op;
	int err = copy_arg(&arg, uarg);
	bool first;

	if (err)
		return err;
	if (arg.flags || arg.pad || (arg.buf && arg.buf_len < 4096))
		return -EINVAL;
	if (arg.buf) {
		scratch.buf = u64_to_user_ptr(arg.buf);
		scratch.len = min(arg.buf_len, CTM_RW_DATA_MAX);
		if (!access_ok(scratch.buf, scratch.len))	/* a file's methods rely on that */
			return -EFAULT;
	}
	spin_lock(&rf->lock);
	rf->servers++;
	/* The task that has bound the file was continuumd, not the deputy. */
	if (!d->served)
		WRITE_ONCE(rf->deputy_tgid, task_tgid_nr(current));
	d->served = true;
	rf->asked = 0;
	if (!rf->memcg)
		WRITE_ONCE(rf->memcg, get_mem_cgroup_from_mm(current->mm));
	first = !rf->deputy_pid && !d->foreground;
	if (first)
		rf->deputy_pid = get_pid(task_tgid(current));
	spin_unlock(&rf->lock);
	if (first && d->relieves)
		unpause_processes(d->p);
	do {
		op = next_op(rf, &of);
		err = PTR_ERR_OR_ZERO(op);
		if (!err && op) {
			/* This operation may take long, so other threads may be needed. */
			ctm_deputy_need(rf);
			err = ctm_home_run(of, op, &scratch);
			if (of != rf)
				ctm_process_put(of->p);
			/*
			 * A deferred fput() runs only on return to user space. The deputy then
			 * calls again.
			 */
			if (!err && READ_ONCE(current->task_works))
				err = -EINTR;
		}
	} while (!err && op);
	spin_lock(&rf->lock);
	rf->servers--;
	spin_unlock(&rf->lock);
	return err;
}
