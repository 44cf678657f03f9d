// SPDX-License-Identifier: GPL-2.0
/*
 * Tells each program that a job executes about the job's CPU baseline.
 *
 * glibc can be told only through the environment, which any member may replace, as "env -i" does.
 * The strings of an execve(2) lie on the new stack from bprm->p to bprm->exec, arguments first.
 */
#include <linux/cred.h>
#include <linux/mm.h>
#include <linux/slab.h>

#include "core/baseline.h"
#include "process/baseline.h"
#include "process/deadline.h"

/* Replace all strings by those in @text. */
static int push_strings(struct linux_binprm *bprm, const char *text, size_t len)
{
	const char *at = text + len;
	int count, err = 0;

	bprm->p = bprm->exec;
	for (count = 0; !err && at > text; count++) {
		for (at--; at > text && at[-1]; at--)
			;
		err = copy_string_kernel(at, bprm);
		cond_resched();
	}
	bprm->envc = count - bprm->argc;
	return err;
}

static int edit_strings(struct linux_binprm *bprm, char *text, size_t len, unsigned int level)
{
	size_t args = 0, grown;
	int count = 0, i;

	/* Another thread may have changed a string while the kernel copied it. */
	for (i = 0; i < len; i++)
		if (!text[i] && ++count == bprm->argc)
			args = i + 1;
	if (count != bprm->argc + bprm->envc || (len && text[len - 1]))
		return -EINVAL;
	grown = args + ctm_baseline_environment(text + args, len - args, level);
	return grown == len ? 0 : push_strings(bprm, text, grown);
}

int ctm_baseline_exec(struct ctm_process *p, struct linux_binprm *bprm)
{
	unsigned int level = CTM_ADOPT_CPU_LEVEL(READ_ONCE(p->flags));
	u32 user = READ_ONCE(p->confinement.uid);
	size_t len = bprm->exec - bprm->p;
	char *text;
	int err;

	/* The user has no say in the environment that a program such as sudo sets up. */
	if (!level || (user && !uid_eq(current_euid(), KUIDT_INIT(user))))
		return 0;
	text = kvmalloc(len + CTM_BASELINE_ROOM, GFP_KERNEL_ACCOUNT);
	if (!text)
		return -ENOMEM;
	err = ctm_access_mm(bprm->mm, bprm->p, text, len, FOLL_FORCE) ?
	      edit_strings(bprm, text, len, level) : -ENOMEM;
	kvfree(text);
	return err;
}
