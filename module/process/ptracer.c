// SPDX-License-Identifier: GPL-2.0
/*
 * Yama does not tell which tracer a process has named, so a probe notes each such call. Open MPI
 * needs one to read the memory of the other ranks.
 *
 * A restorer makes the call before its job is registered. The table therefore belongs to the node.
 * It has at most one entry for each pid.
 */
#include <linux/pid_namespace.h>
#include <linux/prctl.h>
#include <linux/xarray.h>

#include "base/redirect.h"
#include "core/image.h"
#include "process/ptracer.h"

static DEFINE_XARRAY_FLAGS(ptracers, XA_FLAGS_ACCOUNT);

u8 ctm_ptracer_of(const struct task_struct *task)
{
	return xa_to_value(xa_load(&ptracers, task->tgid));
}

void ctm_ptracer_forget(const struct task_struct *task)
{
	if (xa_load(&ptracers, task->pid))
		xa_erase(&ptracers, task->pid);
}

static int on_prctl(struct kprobe *kp, struct pt_regs *regs)
{
	const struct pt_regs *args = (const struct pt_regs *)regs->di;
	bool any = (int)args->si == (int)PR_SET_PTRACER_ANY;

	if ((int)args->di != PR_SET_PTRACER || !task_active_pid_ns(current)->level)
		return 0;
	rcu_read_lock();
	if (!args->si)
		xa_erase(&ptracers, current->tgid);
	else if (any || find_vpid(args->si))
		xa_store(&ptracers, current->tgid,
			 xa_mk_value(any ? CTM_PTRACER_ANY : CTM_PTRACER_MEMBER), GFP_ATOMIC);
	rcu_read_unlock();
	return 0;
}
NOKPROBE_SYMBOL(on_prctl);

CTM_DEFINE_REDIRECTS(redirects, CTM_PROBE("__x64_sys_prctl", on_prctl));

int ctm_ptracer_init(void)
{
	ctm_redirects_try(&redirects, "prctl(2)", "a migration loses PR_SET_PTRACER");
	return 0;
}

void ctm_ptracer_exit(void)
{
	ctm_redirects_unregister(&redirects);
	xa_destroy(&ptracers);
}
