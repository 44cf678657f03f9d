// SPDX-License-Identifier: GPL-2.0
/*
 * Job control for a process that reads its caller's terminal, as under continuum-sh.
 *
 * The process is in a session of its own, so the kernel would let it take the keys of the
 * foreground. Its deputy is in the caller's process group, and counts instead.
 */
#include <linux/sched/signal.h>
#include <linux/tty.h>

#include "base/redirect.h"
#include "compat/compat.h"
#include "remote/file_internal.h"
#include "remote/tty_jobs.h"

#define LOOK_EVERY	(HZ / 10)
#define DEPUTY_START	(5 * HZ)

/* Has no member of @group a parent that could continue it? The caller holds RCU. */
static bool lacks_shell(struct pid *group)
{
	struct task_struct *t, *parent;

	do_each_pid_task(group, PIDTYPE_PGID, t) {
		parent = rcu_dereference(t->real_parent);
		if (!(t->exit_state && thread_group_empty(t)) && !is_global_init(parent) &&
		    task_pgrp(parent) != group && task_session(parent) == task_session(t))
			return false;
	} while_each_pid_task(group, PIDTYPE_PGID, t);
	return true;
}

bool ctm_group_is_orphaned(struct task_struct *member)
{
	bool ret;

	rcu_read_lock();
	/* Without tasklist_lock, a task that leaves the group can lead one walk astray. */
	ret = lacks_shell(task_pgrp(member));
	ret = ret && lacks_shell(task_pgrp(member));
	rcu_read_unlock();
	return ret;
}

int ctm_tty_check_reader(const struct tty_struct *tty, struct task_struct *deputy)
{
	const struct pid *foreground = READ_ONCE(tty->ctrl.pgrp);

	if (!foreground || tty != READ_ONCE(deputy->signal->tty) || foreground == task_pgrp(deputy))
		return 0;
	return ctm_group_is_orphaned(deputy) ? -EIO : -EAGAIN;
}

/*
 * The same for the current task, if it is a member of a process at home. One that has left the
 * keeper's session, such as a server of tmux, is free of job control.
 */
static int check_member(const struct tty_struct *tty)
{
	struct task_struct *deputy = NULL;
	struct ctm_rfiles *rf;
	struct ctm_process *p;
	int err = 0;

	rcu_read_lock();
	p = ctm_process_under(current);
	if (p && ctm_process_is_home(p) && is_child_reaper(task_session(current))) {
		rf = smp_load_acquire(&p->rfiles);	/* see ctm_rfiles_of() */
		if (rf)
			deputy = pid_task(find_pid_ns(READ_ONCE(ctm_home_server(rf)->deputy_tgid),
						      &init_pid_ns), PIDTYPE_PID);
		if (deputy)
			err = ctm_tty_check_reader(tty, deputy);
		else if (jiffies - p->made_at < DEPUTY_START)
			err = -EAGAIN;
	}
	rcu_read_unlock();
	return err;
}

/* Runs in place of __tty_check_change(). The restart lets go of the line discipline. */
static int check_instead(struct tty_struct *tty, int sig)
{
	int err = check_member(tty);

	if (err == -EAGAIN) {
		schedule_timeout_interruptible(LOOK_EVERY);
		err = signal_pending(current) ? -ERESTARTSYS : restart_syscall();
	}
	return ctm_redirect_end(err);
}

static int on_check(struct kprobe *kp, struct pt_regs *regs)
{
	const struct tty_struct *tty = (const struct tty_struct *)regs->di;

	return (int)regs->si == SIGTTIN && tty != READ_ONCE(current->signal->tty) &&
	       READ_ONCE(tty->ctrl.pgrp) && check_member(tty) && ctm_redirect(regs, check_instead);
}
NOKPROBE_SYMBOL(on_check);

CTM_DEFINE_REDIRECTS(redirects, CTM_PROBE("__tty_check_change", on_check));

int ctm_tty_jobs_init(void)
{
	ctm_redirects_try(&redirects, "reads of terminals",
			  "continuum-sh reads its terminal in the background too");
	return 0;
}

void ctm_tty_jobs_exit(void)
{
	ctm_redirects_unregister(&redirects);
}
