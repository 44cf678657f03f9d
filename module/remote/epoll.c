// SPDX-License-Identifier: GPL-2.0
/*
 * Keeps the timeout of epoll_wait(2) from expiring while the home of a watched file is away.
 *
 * Unlike poll(2), the call does not look at its files when it times out. So this takes the place of
 * its sleep, and moves the deadline. Local events and signals still end the call.
 *
 * A call with a timeout of 0 first fetches the inotify events that the job has caused.
 */
#include <linux/fdtable.h>
#include <linux/file.h>
#include <linux/hrtimer.h>
#include <linux/sched/task_stack.h>

#include "base/redirect.h"
#include "compat/eventpoll.h"
#include "remote/epoll.h"
#include "remote/file_internal.h"

#define LOOK_MS		250	/* how soon the end of an outage is noticed */
#define FETCHED		BIT(56)	/* in orig_ax, whose upper half the kernel ignores */
#define ENTRIES_MAX	65536	/* that a search looks at; beyond that, it assumes a match */

struct search {
	struct file *epoll;
	unsigned int left;
};

/* A nested epoll counts too, whatever it watches. */
static int is_remote_entry(const void *arg, struct file *f, unsigned int fd)
{
	struct search *s = (struct search *)arg;
	const struct epitem_end *e = NULL;

	if (!ctm_rfile_handle(f) && f->f_op != s->epoll->f_op)
		return 0;
	spin_lock(&f->f_lock);
	if (f->f_ep)
		hlist_for_each_entry(e, f->f_ep, fllink)
			if (!CTM_LAYOUTS_KNOWN || e->file != f || e->ep == s->epoll->private_data ||
			    !--s->left)
				break;
	spin_unlock(&f->f_lock);
	return !!e;
}

static bool watches_remote_file(unsigned int fd)
{
	struct search s = { fget(fd), ENTRIES_MAX };
	bool ret = s.epoll && iterate_fd(current->files, 0, is_remote_entry, &s);

	if (s.epoll)
		fput(s.epoll);
	return ret;
}

static bool must_go_on(struct ctm_rhost *host)
{
	if (!ctm_rhost_paused(host)) {
		/* Home is back, but its wakeups may be late. The call now asks about each file. */
		if (xchg(&host->epoll_held, 0))
			ctm_rnodes_wake(host);
		return false;
	}
	if (!READ_ONCE(host->watching) || !watches_remote_file(task_pt_regs(current)->di))
		return false;
	WRITE_ONCE(host->epoll_held, jiffies ?: 1);
	return true;
}

static bool awaits_home(void)
{
	struct ctm_process *p = ctm_process_of_task(current);
	struct ctm_rhost *host = p ? ctm_rfiles_host(p) : NULL;
	bool ret = host && must_go_on(host);

	ctm_rhost_put(host);
	ctm_process_put(p);
	return ret;
}

/* Runs in place of schedule_hrtimeout_range(). ep_poll() takes -EINTR for an early wakeup. */
static int sleep_instead(ktime_t *expires, u64 slack, enum hrtimer_mode mode)
{
	int (*sleep)(ktime_t *expires, u64 slack, u64 mode) = (void *)schedule_hrtimeout_range;
	int ret;

	OPTIMIZER_HIDE_VAR(sleep);
	ret = sleep(expires, slack, CTM_PASS | mode);
	if (!ret && awaits_home()) {
		*expires = ktime_add_ms(ktime_get(), LOOK_MS);
		ret = -EINTR;
	}
	return ctm_redirect_end(ret);
}

static bool in_epoll_wait(void)
{
	u32 nr = task_pt_regs(current)->orig_ax;

	return (nr == __NR_epoll_wait || nr == __NR_epoll_pwait || nr == __NR_epoll_pwait2) &&
	       !in_ia32_syscall() && READ_ONCE(current->__state) == TASK_INTERRUPTIBLE;
}

static int on_sleep(struct kprobe *kp, struct pt_regs *regs)
{
	return !ctm_passes(regs->dx) && regs->di && in_epoll_wait() && ctm_current_is_guest() &&
	       ctm_redirect(regs, sleep_instead);
}
NOKPROBE_SYMBOL(on_sleep);

static int find_inotify(const void *unused, struct file *f, unsigned int fd)
{
	return ctm_rfile_reports_changes(f) ? fd + 1 : 0;
}

/* Runs in place of do_epoll_wait(). Home sends all READY frames before it answers a poll. */
static int fetch_instead(int epoll)
{
	struct file *f = fget(iterate_fd(current->files, 0, find_inotify, NULL) - 1);

	if (f && watches_remote_file(epoll))
		vfs_poll(f, NULL);
	if (f)
		fput(f);
	/* epoll_pwait(2) would do this later, and so cancel the restart. */
	if (test_and_clear_restore_sigmask())
		sigprocmask(SIG_SETMASK, &current->saved_sigmask, NULL);
	task_pt_regs(current)->orig_ax |= FETCHED;
	return ctm_redirect_end(restart_syscall());
}

static int on_wait(struct kprobe *kp, struct pt_regs *regs)
{
	const struct timespec64 *until = (void *)regs->cx;

	return until && !until->tv_sec && !until->tv_nsec && !in_ia32_syscall() &&
	       !(task_pt_regs(current)->orig_ax & FETCHED) && ctm_polls_changes() &&
	       ctm_redirect(regs, fetch_instead);
}
NOKPROBE_SYMBOL(on_wait);

bool ctm_polls_changes(void)
{
	const struct ctm_process *p;
	bool ret;

	rcu_read_lock();
	p = ctm_process_under(current);
	ret = p && READ_ONCE(p->polls_changes) && !ctm_process_is_home(p);
	rcu_read_unlock();
	return ret;
}

CTM_DEFINE_REDIRECTS(redirects, CTM_PROBE("schedule_hrtimeout_range", on_sleep));
CTM_DEFINE_REDIRECTS(waits, CTM_PROBE("do_epoll_wait", on_wait));

int ctm_epoll_wait_init(void)
{
	ctm_redirects_try(&redirects, "epoll_wait(2)", "its timeout expires while a home is away");
	ctm_redirects_try(&waits, "epoll_wait(2)", "it can report an inotify event late");
	return 0;
}

void ctm_epoll_wait_exit(void)
{
	ctm_redirects_unregister(&waits);
	ctm_redirects_unregister(&redirects);
}
