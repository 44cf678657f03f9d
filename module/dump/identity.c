// SPDX-License-Identifier: GPL-2.0
/*
 * Makes sure that the tasks in an image are those that were checked.
 *
 * A move to another cgroup thaws a task. It can then execute a set-user-ID program or enter a user
 * namespace, in the middle of the dump. process/freeze_guard.c prevents that only for users, and
 * only on kernels with kprobes.
 */
#include <linux/cred.h>
#include <linux/sched/mm.h>
#include <linux/slab.h>

#include "dump/internal.h"

/* The references keep the addresses from being used again. */
struct ctm_identity {
	const struct cred *cred;
	struct mm_struct *mm;
	u64 exec_id;
};

static bool take_identity(struct ctm_identity *id, struct task_struct *t)
{
	if (!down_read_trylock(&t->signal->exec_update_lock))
		return false;
	id->cred = get_task_cred(t);
	id->exec_id = t->self_exec_id;
	task_lock(t);
	id->mm = t->mm;
	if (id->mm)
		mmgrab(id->mm);
	task_unlock(t);
	up_read(&t->signal->exec_update_lock);
	return true;
}

static int fail_thawed(struct ctm_dump *c, const struct task_struct *t)
{
	return ctm_fail(c, -EAGAIN, "thread %.16s has run although the process is frozen", t->comm);
}

int ctm_identities_take(struct ctm_dump *c)
{
	struct ctm_dump_state *s = ctm_state(c);

	s->identities = kvcalloc(c->ntasks, sizeof(*s->identities), GFP_KERNEL);
	if (!s->identities)
		return -ENOMEM;
	for (; s->nidentities < c->ntasks; s->nidentities++)
		if (!take_identity(&s->identities[s->nidentities], c->tasks[s->nidentities]))
			return fail_thawed(c, c->tasks[s->nidentities]);
	return 0;
}

int ctm_identities_check(struct ctm_dump *c)
{
	const struct ctm_dump_state *s = ctm_state(c);
	unsigned int i;

	for (i = 0; i < s->nidentities; i++) {
		const struct ctm_identity *id = &s->identities[i];
		const struct task_struct *t = c->tasks[i];
		const struct mm_struct *mm = READ_ONCE(t->mm);

		/* A task can also have hidden from the check of its namespaces. */
		if ((mm && mm != id->mm) || READ_ONCE(t->self_exec_id) != id->exec_id ||
		    rcu_access_pointer(t->real_cred) != id->cred ||
		    id->cred->user_ns != &init_user_ns)
			return fail_thawed(c, t);
	}
	return 0;
}

void ctm_identities_put(struct ctm_dump_state *s)
{
	struct ctm_identity *id;

	for (id = s->identities; id < s->identities + s->nidentities; id++) {
		put_cred(id->cred);
		if (id->mm)
			mmdrop(id->mm);
	}
	kvfree(s->identities);
}
