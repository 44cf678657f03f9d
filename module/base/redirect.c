// SPDX-License-Identifier: GPL-2.0
/*
 * Redirects kernel functions; see redirect.h.
 *
 * Unloading: a redirected task holds a reference to the module. It does not sleep between dropping
 * that reference and returning, so synchronize_rcu_tasks() covers the gap.
 */
#include <linux/module.h>
#include <linux/random.h>
#include <linux/rcupdate.h>

#include "base/redirect.h"

/* An empty post handler prevents jump optimization, which would ignore the new regs->ip. */
static void after_call(struct kprobe *kp, struct pt_regs *regs, unsigned long flags)
{
}
NOKPROBE_SYMBOL(after_call);

int ctm_redirects_register(struct kprobe **v, unsigned int n)
{
	unsigned int i;
	int err;

	for (i = 0; i < n; i++)
		v[i]->post_handler = after_call;
	err = register_kprobes(v, n);
	if (err)
		synchronize_rcu_tasks();	/* some of them were armed for a moment */
	return err;
}

void ctm_redirects_unregister(struct kprobe **v, unsigned int n)
{
	unregister_kprobes(v, n);
	synchronize_rcu_tasks();
}

int ctm_redirect(struct pt_regs *regs, void *to)
{
	if (!try_module_get(THIS_MODULE))
		return 0;
	regs->ip = (unsigned long)to;
	return 1;
}

long ctm_redirect_end(long ret)
{
	module_put(THIS_MODULE);
	return ret;
}

u64 ctm_pass __ro_after_init;

/* The upper bits differ from those of addresses and of small numbers. */
int ctm_redirect_init(void)
{
	ctm_pass = (u64)(get_random_u32() >> 2 | BIT(30)) << 32;
	return 0;
}
