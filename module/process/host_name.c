// SPDX-License-Identifier: GPL-2.0
/*
 * The host name that a privileged program gets from uname(2).
 *
 * A process has its home's name on every node. With "--fs host", it can also execute the host's
 * set-user-ID programs, and those choose the host's rules by that name: sudo would apply a rule
 * that is meant for the home. Such a program therefore gets the name of the host.
 */
#include <linux/uaccess.h>
#include <linux/utsname.h>

#include "base/redirect.h"
#include "process/host_name.h"
#include "process/registry.h"

static bool has_more_than_user(const struct ctm_process *p)
{
	const struct cred *cred = current_cred();
	u32 user = READ_ONCE(p->confinement.uid);

	return user && cred->user_ns == &init_user_ns &&
	       (__kuid_val(cred->euid) != user || !gid_eq(cred->egid, cred->gid) ||
		!cap_isclear(cred->cap_permitted));
}

static long host_uname(const struct pt_regs *regs)
{
	struct new_utsname names = init_uts_ns.name;
	bool failed = copy_to_user((void __user *)regs->di, &names, sizeof(names));

	return ctm_redirect_end(failed ? -EFAULT : 0);
}

static int on_uname(struct kprobe *probe, struct pt_regs *regs)
{
	const struct ctm_process *p;
	bool is_misled;

	if (current->nsproxy->uts_ns == &init_uts_ns)
		return 0;
	rcu_read_lock();
	p = ctm_process_under(current);
	is_misled = p && !(READ_ONCE(p->flags) & CTM_ADOPT_HOMEFS) && has_more_than_user(p);
	rcu_read_unlock();
	return is_misled ? ctm_redirect(regs, host_uname) : 0;
}

CTM_DEFINE_REDIRECTS(uname, CTM_PROBE("__x64_sys_newuname", on_uname));

int ctm_host_name_init(void)
{
	ctm_redirects_try(&uname, "uname(2)", "set-user-ID programs get the name of a job's home");
	return 0;
}

void ctm_host_name_exit(void)
{
	ctm_redirects_unregister(&uname);
}
