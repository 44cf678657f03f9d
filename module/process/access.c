// SPDX-License-Identifier: GPL-2.0
/*
 * Access checks: whether a caller, on this node or another, may look at a process or act on it.
 */
#include <linux/cred.h>
#include <linux/moduleparam.h>
#include <linux/sched/mm.h>
#include <linux/sched/signal.h>
#include <linux/sched/task.h>
#include <linux/uidgid.h>

#include "compat/compat.h"
#include "process/access.h"

#define ARRIVAL_MS	10000
#define RANGES_MAX	64

static unsigned int refused_uids[2 * RANGES_MAX], refused_count;
module_param_array(refused_uids, uint, &refused_count, 0644);
MODULE_PARM_DESC(refused_uids,
		 "Uids that may not use /dev/continuum, as FIRST,COUNT,...; continuumd sets them from /etc/subuid");

static bool is_user_of(const struct ctm_process *p, u32 uid)
{
	return p && READ_ONCE(p->confinement.uid) == uid;
}

static bool is_refused(kuid_t kuid, const struct ctm_process *served)
{
	unsigned int i, uid = from_kuid(&init_user_ns, kuid);

	for (i = 0; i + 1 < refused_count; i += 2)
		if (uid - refused_uids[i] < refused_uids[i + 1])
			return !is_user_of(served, uid) &&
			       !is_user_of(ctm_process_under(current), uid);
	return false;
}

bool ctm_caller_is_refused(const struct ctm_process *served)
{
	bool refused;

	kernel_param_lock(THIS_MODULE);		/* a write empties the list first */
	rcu_read_lock();
	refused = is_refused(current_uid(), served) || is_refused(current_euid(), served);
	rcu_read_unlock();
	kernel_param_unlock(THIS_MODULE);
	return refused && !capable(CAP_SYS_ADMIN);
}

void ctm_caller_current(struct ctm_caller *c)
{
	memset(c, 0, sizeof(*c));
	c->uid = from_kuid(&init_user_ns, current_uid());
	c->gid = from_kgid(&init_user_ns, current_gid());
	if (capable(CAP_SYS_ADMIN))
		c->flags |= CTM_CALLER_ADMIN;
	if (capable(CAP_KILL))
		c->flags |= CTM_CALLER_KILL;
}

void ctm_info_conceal(struct ctm_info *info, const struct ctm_caller *by)
{
	if (info->problem[0] && by->uid != info->uid && !(by->flags & CTM_CALLER_ADMIN))
		strscpy_pad(info->problem, "only its owner can see the cause",
			    sizeof(info->problem));
}

static bool owns(const struct cred *cred, const struct ctm_caller *by)
{
	kuid_t uid = make_kuid(&init_user_ns, by->uid);
	kgid_t gid = make_kgid(&init_user_ns, by->gid);

	return uid_eq(cred->uid, uid) && uid_eq(cred->euid, uid) && uid_eq(cred->suid, uid) &&
	       gid_eq(cred->gid, gid) && gid_eq(cred->egid, gid) && gid_eq(cred->sgid, gid) &&
	       cap_isclear(cred->cap_permitted);
}

int ctm_owned_by(struct task_struct *leader, const struct ctm_caller *by)
{
	struct task_struct *t;
	int err = 0;

	if (by->flags & CTM_CALLER_ADMIN)
		return 0;
	rcu_read_lock();
	if (!owns(__task_cred(leader), by))	/* a reaped task has no list of threads */
		err = -EPERM;
	for_each_thread(leader, t)
		if (!owns(__task_cred(t), by))
			err = -EPERM;
	rcu_read_unlock();
	return err;
}

int ctm_may_look(struct task_struct *leader, const struct ctm_caller *by)
{
	struct mm_struct *mm;
	int err = ctm_owned_by(leader, by);

	if (err || by->flags & CTM_CALLER_ADMIN)
		return err;
	mm = get_task_mm(leader);
	if (mm) {
		if (ctm_task_dumpable(leader, mm) != 1)
			err = -EPERM;
		mmput_async(mm);
	}
	return err;
}

int ctm_may_act(struct ctm_process *p, const struct ctm_caller *by)
{
	struct task_struct *leader;
	bool arriving;
	int err;

	if (by->flags & CTM_CALLER_ADMIN)
		return 0;
	leader = ctm_process_leader(p);
	if (!leader)
		return -ESRCH;
	arriving = READ_ONCE(p->arriving);
	err = ctm_may_look(leader, by);
	/* A copy that has just arrived is not dumpable until it has left the restorer. */
	if (err && arriving && by->uid == READ_ONCE(p->uid)) {
		wait_event_killable_timeout(p->wait, !READ_ONCE(p->arriving),
					    msecs_to_jiffies(ARRIVAL_MS));
		err = ctm_may_look(leader, by);
	}
	put_task_struct(leader);
	return err;
}
