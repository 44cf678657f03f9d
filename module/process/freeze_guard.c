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
#include <linux/delay.h>
#include <linux/sched/signal.h>
#include <linux/sched/task_stack.h>

#include "base/redirect.h"
#include "process/freeze.h"

#define MAIN_THREAD_WAIT	HZ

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
 * Programs rely on their main thread getting a signal that it does not block. After a thaw, the
 * first thread to run would take it. The caller holds RCU.
 */
static bool must_yield(const struct ctm_process *p)
{
	const struct task_struct *leader = READ_ONCE(current->group_leader);
	u32 nr = task_pt_regs(current)->orig_ax & ~__X32_SYSCALL_BIT;

	/* The parent of a vfork comes here too, but not from the loop of get_signal(). */
	if (leader == current || leader->flags & PF_EXITING || current->flags & PF_IO_WORKER ||
	    in_ia32_syscall() || nr == __NR_vfork || nr == __NR_clone || nr == __NR_clone3)
		return false;
	if (task_is_traced(leader) || (!leader->frozen && !task_is_running(leader)))
		return false;
	return READ_ONCE(current->signal->shared_pending.signal.sig[0]) &
	       ~(READ_ONCE(leader->blocked.sig[0]) | current->blocked.sig[0]) &&
	       jiffies - READ_ONCE(p->thawed_at) < MAIN_THREAD_WAIT;
}

/* The task still counts as frozen, so get_signal() repeats the call. */
static long nap_instead(void)
{
	usleep_range(200, 1000);
	return ctm_redirect_end(0);
}

/*
 * cgroup_leave_frozen() does the same if the cgroup is freezing again. The last thaw takes the
 * siglock after the end of the stepping, so it clears the flag for good.
 */
static int on_leave(struct kprobe *kp, struct pt_regs *regs)
{
	bool always_leave = (u8)regs->di;
	struct ctm_process *p;
	unsigned long flags;
	bool yields;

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
	yields = p && !READ_ONCE(p->stepping) && must_yield(p);
	rcu_read_unlock();
	return yields && ctm_redirect(regs, nap_instead);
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
