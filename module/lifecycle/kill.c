// SPDX-License-Identifier: GPL-2.0
/*
 * Lets kill(2) reach across the PID namespaces of one home's jobs.
 *
 * Programs find each other by pid files, and take over a lock whose holder seems to be gone. The
 * jobs of a home have distinct ranges of pids (process/pids.c). So a pid that the caller's own
 * namespace lacks can only mean another job or, for a job, an ordinary process of the home.
 *
 * As for kill(2), a negative number stands for a process group in this file.
 */
#include <linux/cred.h>
#include <linux/pid_namespace.h>
#include <linux/sched/signal.h>
#include <linux/slab.h>

#include "base/redirect.h"
#include "compat/compat.h"
#include "lifecycle/kill.h"
#include "lifecycle/members.h"
#include "lifecycle/tasks.h"
#include "process/pids.h"
#include "process/recall.h"
#include "process/route.h"
#include "remote/deputy.h"
#include "signal/deliver.h"

#define SENDS	"signals a process outside the job"
#define DEPUTY_START	(30 * HZ)	/* after a boot or a restore */

static bool may_have(struct ctm_process *p, void *nr)
{
	return ctm_pids_are_held(p) && ctm_owns_pid(p, *(pid_t *)nr);
}

static enum pid_type type_of(pid_t nr)
{
	return nr < 0 ? PIDTYPE_PGID : PIDTYPE_PID;
}

/* The caller holds RCU. */
static struct pid *get_task_pid_in(struct pid_namespace *ns, pid_t nr)
{
	struct pid *pid = find_pid_ns(abs(nr), ns);

	return pid_task(pid, type_of(nr)) ? get_pid(pid) : NULL;
}

/* The kernel checks the permission. If the task has just gone, it may have migrated. */
static long signal_here(struct pid *pid, pid_t nr, int sig)
{
	long err = !pid ? -ESRCH : nr < 0 ? kill_pgrp(pid, sig, 0) : kill_pid(pid, sig, 0);

	put_pid(pid);
	return pid && err == -ESRCH ? restart_syscall() : err;
}

static bool caller_has_uid(u32 uid)
{
	return uid_eq(current_uid(), KUIDT_INIT(uid)) || uid_eq(current_euid(), KUIDT_INIT(uid));
}

/* Answer kill(@nr, 0) for a live member of @owner's job. Only root's job may hold the caller up. */
static long probe_foreign(u64 gpid, u32 owner, pid_t nr)
{
	if (capable(CAP_KILL))
		return 0;
	return gpid && !owner && !ctm_signal_member(gpid, nr, 0) ? 0 : -EPERM;
}

/* The list of members has no threads, and may be cut. But earlier versions know only that. */
static int has_member(u64 gpid, pid_t nr)
{
	int exists = nr > 0 ? ctm_tasks_has_member(gpid, nr) : -EOPNOTSUPP;

	return exists == -EOPNOTSUPP || exists == -EAGAIN ? ctm_member_exists(gpid, nr) : exists;
}

/*
 * For its owner, a job that is saved to disk or whose host is silent is alive with all of its pids.
 * For others, its leader is. The deputy stands in for the job in the checks of security modules;
 * the host checks the ids.
 */
static long signal_remote(struct ctm_process *p, pid_t nr, int sig)
{
	bool own = caller_has_uid(READ_ONCE(p->uid));
	int exists = ctm_process_is_parked(p) || READ_ONCE(p->forking) ? -EAGAIN :
		     has_member(p->gpid, nr);

	if (!exists || READ_ONCE(p->ended) ||
	    (exists < 0 && !own && nr != READ_ONCE(p->leader_pid)))
		return -ESRCH;
	if (!sig)
		return own ? 0 : probe_foreign(exists > 0 ? p->gpid : 0, READ_ONCE(p->uid), nr);
	if (exists < 0)
		return -EHOSTUNREACH;
	if (!ctm_deputy_may_signal(p))
		return own && jiffies - p->made_at < DEPUTY_START ? ctm_tasks_pause() : -EPERM;
	return ctm_signal_member(p->gpid, nr, sig);
}

/* Return false if @p does not run here. Otherwise *@pid is its member @nr, or NULL. */
static bool get_member_here(struct ctm_process *p, pid_t nr, struct pid **pid)
{
	struct pid_namespace *ns;

	rcu_read_lock();
	spin_lock(&p->lock);
	ns = p->here && p->leader && !(p->committed && p->under_way) ? ns_of_pid(p->leader) :
								       ctm_pids_lingering(p);
	*pid = ns ? get_task_pid_in(ns, nr) : NULL;
	spin_unlock(&p->lock);
	rcu_read_unlock();
	return ns;
}

static long signal_job(struct ctm_process *p, pid_t nr, int sig)
{
	struct pid *pid;

	/* The checkpoint would lack the signal. Only a job can wait: it outlives the reboot too. */
	if (sig && sig != SIGKILL && ctm_process_is_being_saved(p) &&
	    !ctm_tasks_caller_is_program() && caller_has_uid(READ_ONCE(p->uid)))
		return ctm_tasks_pause();
	return get_member_here(p, nr, &pid) ? signal_here(pid, nr, sig) : signal_remote(p, nr, sig);
}

static struct pid *get_ordinary_pid(pid_t nr)
{
	struct pid *pid;

	rcu_read_lock();
	pid = get_task_pid_in(&init_pid_ns, nr);
	rcu_read_unlock();
	return pid;
}

static long signal_from_home(pid_t nr, int sig)
{
	struct pid *pid = get_ordinary_pid(nr);
	struct ctm_process **v;
	long err = -ESRCH;
	unsigned int i, n;

	if (pid)
		return signal_here(pid, nr, sig);
	n = ctm_process_collect(may_have, &nr, &v);
	for (i = 0; i < n && err == -ESRCH; i++)
		err = signal_job(v[i], nr, sig);
	ctm_process_collect_put(v, n);
	return err;
}

/* This consumes @pid. A task that has just gone may have migrated. */
static int describe_task(struct pid *pid, struct ctm_pid_answer *answer)
{
	struct task_struct *task;

	if (!pid)
		return -ESRCH;
	rcu_read_lock();
	task = pid_task(pid, PIDTYPE_PID);
	if (task) {
		answer->uid = __kuid_val(__task_cred(task)->uid);
		answer->suid = __kuid_val(__task_cred(task)->suid);
	}
	rcu_read_unlock();
	put_pid(pid);
	return task ? 0 : -EAGAIN;
}

int ctm_serve_pid(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	struct ctm_pid_answer *answer = memset(resp, 0, sizeof(*answer));
	pid_t nr = *(const u32 *)req;
	struct pid *pid = nr > 0 ? get_ordinary_pid(nr) : NULL;
	struct ctm_process **v;
	unsigned int n;
	int err = 0;

	*resp_len = sizeof(*answer);
	if (pid)
		return describe_task(pid, answer);
	if (nr <= 0)
		return -ESRCH;
	n = ctm_process_collect(may_have, &nr, &v);
	if (n != 1) {
		err = n ? -EAGAIN : -ESRCH;
	} else if (get_member_here(v[0], nr, &pid)) {
		err = describe_task(pid, answer);
	} else {
		answer->gpid = v[0]->gpid;
		answer->uid = READ_ONCE(v[0]->uid);
		answer->suid = answer->uid;
	}
	ctm_process_collect_put(v, n);
	return err;
}

/*
 * Answer kill(@nr, 0) on a remote host. A job that polls a pid file would otherwise keep returning
 * home. If it could not, it would take the error for the death of the other process.
 */
static long probe_from_host(struct ctm_process *p, u32 nr)
{
	struct ctm_pid_answer answer;
	size_t len = sizeof(answer);
	int err = ctm_rpc(ctm_home_of(p->gpid), CTM_RPC_PID, &nr, sizeof(nr), &answer, &len,
			  CTM_ROUTE_MS);
	int exists;
	bool own;

	if (err == -ESRCH)
		return err;
	if (err || len != sizeof(answer))
		return ctm_recall(p, SENDS);
	own = caller_has_uid(answer.uid) || caller_has_uid(answer.suid);
	exists = answer.gpid ? has_member(answer.gpid, nr) : 1;
	if (!exists || (exists < 0 && !own))
		return -ESRCH;
	return own ? 0 : probe_foreign(answer.gpid, answer.uid, nr);
}

static long kill_from_job(struct ctm_process *p, pid_t nr, int sig)
{
	if (!ctm_process_is_home(p))
		return sig || nr < 0 ? ctm_recall(p, SENDS) : probe_from_host(p, nr);
	if (sig || nr < 0)
		ctm_recall_note(p, SENDS);
	return signal_from_home(nr, sig);
}

/*
 * A signal has failed with @err. If it was for a job that is saved to disk or whose host is silent,
 * wait for that. A script would not repeat it.
 */
static long kill_again(struct ctm_process *p, pid_t nr, int sig, long err)
{
	struct ctm_tasks_answer *a = ctm_tasks_ask(sig ? CTM_TASKS_INFO : CTM_TASKS_EXISTS, abs(nr),
						   0, sig ? CTM_TASKS_SIGNALS : 0);
	bool absent, own;

	if (IS_ERR(a))
		return PTR_ERR(a) == -ERESTARTNOINTR ? PTR_ERR(a) : err;
	absent = a->flags & CTM_TASKS_ABSENT;
	own = caller_has_uid(a->task.uid[0]);
	kvfree(a);
	if (absent && !sig)
		return own || capable(CAP_KILL) ? 0 : -EPERM;
	return absent && own ? -EHOSTUNREACH : kill_from_job(p, nr, sig);
}

static long kill_outside(pid_t nr, int sig)
{
	struct ctm_process *p = ctm_pids_get_own_job();
	long ret;

	if (!p)
		return signal_from_home(nr, sig);
	ret = ctm_has_foreign_pids(p) ? -ESRCH : kill_from_job(p, nr, sig);
	if (ret == -ESRCH || ret == -EHOSTUNREACH)
		ret = kill_again(p, nr, sig, ret);
	ctm_process_put(p);
	return ret;
}

/* Runs in place of __x64_sys_kill(). */
static long kill_instead(const struct pt_regs *args)
{
	return ctm_redirect_end(kill_outside(args->di, args->si));
}

/* ESRCH would say that the process has ended. After ENOSYS, Go and others use kill(2). */
static long pidfd_instead(const struct pt_regs *args)
{
	long ret = kill_outside(args->di, 0);

	return ctm_redirect_end(!ret || ret == -EPERM || ret == -EACCES ? -ENOSYS : ret);
}

/* A container or a sandbox keeps its isolation. The caller holds RCU. */
static bool shares_home_pids(pid_t nr)
{
	struct ctm_process *p = ctm_pids_job_of(current);

	if (!p)
		return task_active_pid_ns(current) == &init_pid_ns;
	return ctm_shares_home_pids(p) && !ctm_has_used_pid(p, nr);
}

static bool is_outside(pid_t nr)
{
	bool outside;

	rcu_read_lock();
	outside = !pid_task(find_vpid(abs(nr)), type_of(nr)) && shares_home_pids(nr);
	rcu_read_unlock();
	return outside;
}

static int on_kill(struct kprobe *kp, struct pt_regs *regs)
{
	const struct pt_regs *args = (const struct pt_regs *)regs->di;
	pid_t nr = args->di;

	return nr && nr != -1 && nr != INT_MIN && valid_signal((u32)args->si) && is_outside(nr) &&
	       ctm_redirect(regs, kill_instead);
}
NOKPROBE_SYMBOL(on_kill);

static int on_pidfd(struct kprobe *kp, struct pt_regs *regs)
{
	pid_t nr = ((const struct pt_regs *)regs->di)->di;

	return nr > 0 && is_outside(nr) && ctm_redirect(regs, pidfd_instead);
}
NOKPROBE_SYMBOL(on_pidfd);

CTM_DEFINE_REDIRECTS(redirects, CTM_PROBE("__x64_sys_kill", on_kill),
		     CTM_PROBE("__x64_sys_pidfd_open", on_pidfd));

int ctm_kill_init(void)
{
	ctm_redirects_try(&redirects, "kill(2)", "pid files do not work across jobs");
	return 0;
}

void ctm_kill_exit(void)
{
	ctm_redirects_unregister(&redirects);
}
