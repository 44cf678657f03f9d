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
#include "base/strerror.h"

/* An empty post handler prevents jump optimization, which would ignore the new regs->ip. */
static void after_call(struct kprobe *kp, struct pt_regs *regs, unsigned long flags)
{
}
NOKPROBE_SYMBOL(after_call);

int ctm_redirects_register(struct ctm_redirects *set)
{
	unsigned int i;
	int err;

	if (set->armed)
		return 0;
	for (i = 0; i < set->count; i++) {
		/* An earlier attempt has resolved the symbol, and has left the probe disabled. */
		set->probes[i]->addr = NULL;
		set->probes[i]->flags = 0;
		set->probes[i]->post_handler = after_call;
	}
	err = register_kprobes(set->probes, set->count);
	if (err)
		synchronize_rcu_tasks();	/* some of them were armed for a moment */
	WRITE_ONCE(set->armed, !err);
	return err;
}

void ctm_redirects_try(struct ctm_redirects *set, const char *what, const char *loss)
{
	int err = ctm_redirects_register(set);

	if (err)
		pr_warn("continuum: cannot probe %s (%s): %s\n", what, ctm_error_string(err), loss);
}

void ctm_redirects_unregister(struct ctm_redirects *set)
{
	if (!set->armed)
		return;
	WRITE_ONCE(set->armed, false);
	unregister_kprobes(set->probes, set->count);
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
