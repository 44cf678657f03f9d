// SPDX-License-Identifier: GPL-2.0
/*
 * Keeps the timeout of epoll_wait(2) from expiring while the home of a watched file is away.
 *
 * Unlike poll(2), the call does not look at its files when it times out. So this takes the place of
 * its sleep, and moves the deadline. Local events and signals still end the call.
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

/* A nested epoll counts too, whatever it watches. */
static int is_remote_entry(const void *arg, struct file *f, unsigned int fd)
{
	const struct file *epoll = arg;
	const struct epitem_end *e;
	bool found = false;

	if (!ctm_rfile_handle(f) && f->f_op != epoll->f_op)
		return 0;
	spin_lock(&f->f_lock);
	if (f->f_ep)
		hlist_for_each_entry(e, f->f_ep, fllink)
			found |= !CTM_LAYOUTS_KNOWN || e->file != f || e->ep == epoll->private_data;
	spin_unlock(&f->f_lock);
	return found;
}

static bool watches_remote_file(unsigned int fd)
{
	struct file *epoll = fget(fd);
	bool ret = epoll && iterate_fd(current->files, 0, is_remote_entry, epoll);

	if (epoll)
		fput(epoll);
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
	const struct ctm_process *p;
	bool is_guest;

	if (ctm_passes(regs->dx) || !regs->di || !in_epoll_wait())
		return 0;
	rcu_read_lock();
	p = ctm_process_under(current);
	is_guest = p && !ctm_process_is_home(p);
	rcu_read_unlock();
	return is_guest && ctm_redirect(regs, sleep_instead);
}
NOKPROBE_SYMBOL(on_sleep);

CTM_DEFINE_REDIRECTS(redirects, CTM_PROBE("schedule_hrtimeout_range", on_sleep));

int ctm_epoll_wait_init(void)
{
	ctm_redirects_try(&redirects, "epoll_wait(2)", "its timeout expires while a home is away");
	return 0;
}

void ctm_epoll_wait_exit(void)
{
	ctm_redirects_unregister(&redirects);
}
