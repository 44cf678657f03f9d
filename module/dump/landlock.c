// SPDX-License-Identifier: GPL-2.0
/*
 * Detect capsules in which a task has entered a Landlock sandbox.
 *
 * A sandbox cannot be migrated, and a migration must not let a task escape from one. dump/creds.c
 * can probe for a sandbox that restricts files. A module cannot detect one that restricts only the
 * network, signals or abstract sockets. A kprobe therefore records every call of
 * landlock_restrict_self(2), before the call takes effect.
 *
 * See Documentation/userspace-api/landlock.rst in the kernel source.
 */
#include <linux/capability.h>
#include <linux/cred.h>
#include <linux/kprobes.h>
#include <linux/rcupdate.h>
#include <linux/sched.h>

#include "base/strerror.h"
#include "dump/landlock.h"
#include "process/pids.h"
#include "process/registry.h"

/* Runs with preemption disabled. */
static int at_restrict_self(struct kprobe *kp, struct pt_regs *regs)
{
	struct ctm_process *p;

	rcu_read_lock();
	p = ctm_pids_job_of(current);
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
		pr_notice("continuum: cannot probe landlock_restrict_self(2) (%s): processes with no_new_privs cannot migrate\n",
			  ctm_error_string(err));
	return 0;
}

bool ctm_landlock_blind(void)
{
	return IS_ENABLED(CONFIG_SECURITY_LANDLOCK) && !hooked;
}

void ctm_landlock_exit(void)
{
	if (hooked)
		unregister_kprobe(&hook);
}
