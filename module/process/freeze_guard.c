// SPDX-License-Identifier: GPL-2.0
/*
 * Keeps the tasks of a frozen capsule in their cgroup.
 *
 * If the capsule lies in a delegated cgroup, its user may move a task out, and that thaws it. All
 * that follows a freeze relies on the tasks standing still. No hook can veto such a move.
 *
 * This file also keeps some tasks frozen during a thaw, because the freezer acts only on a cgroup.
 */
#include <linux/cgroup.h>
#include <linux/cred.h>
#include <linux/sched/signal.h>

#include "base/redirect.h"
#include "process/freeze.h"

static long refuse_move(void)
{
	return ctm_redirect_end(-EBUSY);
}

/* systemd moves processes when their user asks it to. */
static bool is_administrator(void)
{
	return current_user_ns() == &init_user_ns && cap_raised(current_cap(), CAP_SYS_ADMIN) &&
	       !is_global_init(current);
}

/* The caller holds cgroup_mutex, so no freeze can begin before the move is complete. */
static int on_attach(struct kprobe *kp, struct pt_regs *regs)
{
	const struct cgroup *to = (const struct cgroup *)regs->di, *from;
	struct task_struct *t;
	bool thaws = false;

	/* A main thread that has exited can be in another cgroup than the rest. */
	rcu_read_lock();
	for_each_thread((struct task_struct *)regs->si, t) {
		from = task_dfl_cgroup(t);
		thaws |= to->root == from->root && from->freezer.freeze &&
			 ctm_process_in_cgroup(from);
	}
	rcu_read_unlock();
	return thaws && !is_administrator() && ctm_redirect(regs, refuse_move);
}
NOKPROBE_SYMBOL(on_attach);

CTM_DEFINE_REDIRECTS(redirects, CTM_PROBE("cgroup_attach_task", on_attach));

/*
 * cgroup_leave_frozen() does the same if the cgroup is freezing again. The last thaw takes the
 * siglock after the end of the stepping, so it clears the flag for good.
 */
static int on_leave(struct kprobe *kp, struct pt_regs *regs)
{
	bool always_leave = (u8)regs->di;
	struct ctm_process *p;
	unsigned long flags;

	if (always_leave)	/* the caller may hold the siglock */
		return 0;
	rcu_read_lock();
	p = ctm_process_in_cgroup(task_dfl_cgroup(current));
	if (p && READ_ONCE(p->stepping) && !ctm_in_vdso(current)) {
		struct sighand_struct *hand = rcu_dereference(current->sighand);

		spin_lock_irqsave(&hand->siglock, flags);
		if (READ_ONCE(p->stepping)) {
			current->jobctl |= JOBCTL_TRAP_FREEZE;
			set_thread_flag(TIF_SIGPENDING);
		}
		spin_unlock_irqrestore(&hand->siglock, flags);
	}
	rcu_read_unlock();
	return 0;
}
NOKPROBE_SYMBOL(on_leave);

CTM_DEFINE_REDIRECTS(leaving, CTM_PROBE("cgroup_leave_frozen", on_leave));

bool ctm_freeze_can_step(void)
{
	return leaving.armed;
}

int ctm_freeze_guard_init(void)
{
	ctm_redirects_register(&leaving);
	ctm_redirects_try(&redirects, "cgroups",
			  "users can thaw frozen jobs, so do not set allow_root");
	return 0;
}

void ctm_freeze_guard_exit(void)
{
	ctm_redirects_unregister(&leaving);
	ctm_redirects_unregister(&redirects);
}
