// SPDX-License-Identifier: GPL-2.0
/*
 * landlock.c - which capsules have had somebody enter a sandbox of Landlock
 *
 * No sandbox can be carried, and a move must not set anybody free.  Of one for files the kernel can be
 * asked (resource/creds.c); of one for the network, for signals or for abstract sockets alone it
 * tells a module nothing.  So a kprobe notes the call that makes them all, before it has any effect.
 * See Documentation/userspace-api/landlock.rst.
 */
#include <linux/capability.h>
#include <linux/cred.h>
#include <linux/kprobes.h>
#include <linux/rcupdate.h>
#include <linux/sched.h>

#include "dump/landlock.h"
#include "process/registry.h"

/* preemption is off */
static int at_restrict_self(struct kprobe *kp, struct pt_regs *regs)
{
	struct ctm_process *p;

	rcu_read_lock();
	p = ctm_process_under(current);
	if (p && task_no_new_privs(current))
		WRITE_ONCE(p->landlock_used, true);
	else if (p && cap_raised(current_cred()->cap_effective, CAP_SYS_ADMIN))
		WRITE_ONCE(p->landlock_used_by_admin, true);
	rcu_read_unlock();
	return 0;
}
NOKPROBE_SYMBOL(at_restrict_self);

static struct kprobe hook = {
	.symbol_name	= "__x64_sys_landlock_restrict_self",
	.pre_handler	= at_restrict_self,
};
static bool hooked;

int ctm_landlock_init(void)
{
	int err;

	if (!IS_ENABLED(CONFIG_SECURITY_LANDLOCK))
		return 0;
	err = register_kprobe(&hook);
	hooked = !err;
	if (err)
		pr_notice("continuum: no probe in landlock_restrict_self(2) (error %d): sandboxes that are not for files are lost in a move\n",
			  err);
	return 0;
}

void ctm_landlock_exit(void)
{
	if (hooked)
		unregister_kprobe(&hook);
}
