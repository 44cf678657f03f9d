// SPDX-License-Identifier: GPL-2.0
/*
 * The state that all parts of a restore share: its lifetime, its state machine and its verdict,
 * which tells the restored threads whether to run or to abort.
 */
#include <linux/pid_namespace.h>
#include <linux/sched/mm.h>
#include <linux/sched/signal.h>
#include <linux/slab.h>

#include "base/node.h"
#include "dump/bound_names.h"
#include "migrate/dest_internal.h"
#include "process/capsule.h"
#include "process/permit.h"

static void free_restore(struct kref *ref)
{
	struct ctm_mig_dst *l = container_of(ref, struct ctm_mig_dst, ref);
	struct restored_group *g, *next;
	unsigned int i;

	for (i = 0; i < CTM_LANES_MAX; i++)
		kfree(l->lane[i]);
	if (l->lane_mm)
		mmdrop(l->lane_mm);
	list_for_each_entry_safe(g, next, &l->groups, list) {
		put_pid(g->tgid);
		kvfree(g->texts);
		kfree(g);
	}
	ctm_bound_names_settle(&l->names, false);
	ctm_capsule_close(&l->capsule);
	put_pid(l->keeper_pid);
	put_pid(l->leader);
	ctm_process_put(l->p);
	xa_destroy(&l->thread_sets);
	kvfree(l->commit);
	kvfree(l->copies);
	kvfree(l->buf);
	kfree(l);
}

void ctm_dest_put(struct ctm_mig_dst *l)
{
	kref_put(&l->ref, free_restore);
}

bool ctm_dest_permitted(const struct ctm_mig_dst *l)
{
	/* What a home restores has no other copy. It may start, and is then held. */
	return !l->p || (l->order && ctm_process_is_home(l->p)) || ctm_permit_allows(l->p);
}

int ctm_dest_step(struct ctm_mig_dst *l, struct ctm_ho_event *ev)
{
	struct ctm_ho_actions a;
	int err;

	ev->now = ktime_get_ns();
	ev->dying |= !ctm_dest_permitted(l);
	mutex_lock(&l->todo.lock);
	err = ctm_ho_dest_step(&l->m, ev, &a);
	if (!err) {
		if (l->told != ctm_ho_dest_outcome(&l->m)) {
			l->told = ctm_ho_dest_outcome(&l->m);
			ctm_outcome_set(&l->m.id, false, l->told);
		}
		ctm_todo_add(&l->todo, &a);
	}
	mutex_unlock(&l->todo.lock);
	return err;
}

void ctm_dest_event(struct ctm_mig_dst *l, enum ctm_ho_event_type type, int error)
{
	struct ctm_ho_event ev = { .type = type, .error = error, .id = l->m.id };

	ctm_dest_step(l, &ev);
}

void ctm_dest_fail(struct ctm_mig_dst *l, int error, const char *why)
{
	mutex_lock(&l->todo.lock);
	if (!l->why[0]) {
		snprintf(l->why, sizeof(l->why), "%s: %s", ctm_node_name(), why);
		l->error = error;
	}
	mutex_unlock(&l->todo.lock);
	ctm_dest_event(l, CTM_HO_EV_FAILED, error);
}

void ctm_dest_set_verdict(struct ctm_mig_dst *l, enum verdict v)
{
	mutex_lock(&l->todo.lock);
	if (l->verdict == UNDECIDED)
		smp_store_release(&l->verdict, v);	/* publish earlier changes to the waiters */
	mutex_unlock(&l->todo.lock);
	wake_up_all(&l->wait);
	ctm_dest_lanes_stop(l);
	ctm_bound_names_settle(&l->names, READ_ONCE(l->verdict) == GO);
}

bool ctm_dest_member_alive(const struct ctm_mig_dst *l, u32 pid)
{
	struct task_struct *t;
	bool ret;

	rcu_read_lock();
	t = pid_task(find_pid_ns(pid, ns_of_pid(l->keeper_pid)), PIDTYPE_TGID);
	ret = t && !(t->flags & PF_EXITING) && !fatal_signal_pending(t);
	rcu_read_unlock();
	return ret;
}

bool ctm_dest_restorer_alive(const struct ctm_mig_dst *l)
{
	return ctm_dest_member_alive(l, READ_ONCE(l->building));
}

int ctm_dest_restorer_died(struct ctm_mig_dst *l)
{
	ctm_dest_fail(l, ECANCELED, "the restorer of a process died");
	return -ECONNABORTED;
}
