// SPDX-License-Identifier: GPL-2.0
/*
 * Lets kill(2) reach across the PID namespaces of one home's jobs.
 *
 * Programs find each other by pid files, and take over a lock whose holder seems to be gone. The
 * jobs of a home have distinct ranges of pids (process/pids.c). So a pid that the caller's own
 * namespace lacks can only mean another job or, for a job, an ordinary process of the home.
 */
#include <linux/cred.h>
#include <linux/pid_namespace.h>
#include <linux/sched/signal.h>

#include "base/redirect.h"
#include "compat/compat.h"
#include "lifecycle/kill.h"
#include "lifecycle/members.h"
#include "process/recall.h"
#include "remote/deputy.h"
#include "signal/deliver.h"

#define SENDS	"signals a process outside the job"

static bool owns_pid(const struct ctm_process *p, pid_t nr)
{
	return nr - READ_ONCE(p->pids.first) < READ_ONCE(p->pids.count);
}

static bool may_have(struct ctm_process *p, void *nr)
{
	return ctm_process_is_home(p) && !ctm_is_rehomed(p->gpid) && !READ_ONCE(p->ended) &&
	       owns_pid(p, *(pid_t *)nr);
}

/* The caller holds RCU. */
static struct pid *get_task_pid_in(struct pid_namespace *ns, pid_t nr)
{
	struct pid *pid = find_pid_ns(nr, ns);

	return pid_task(pid, PIDTYPE_PID) ? get_pid(pid) : NULL;
}

/* The kernel checks the permission. If the task has just gone, it may have migrated. */
static long signal_here(struct pid *pid, int sig)
{
	long err = pid ? kill_pid(pid, sig, 0) : -ESRCH;

	put_pid(pid);
	return pid && err == -ESRCH ? restart_syscall() : err;
}

/*
 * For its owner, a job that is saved to disk or whose host is silent is alive with all of its pids.
 * The deputy stands in for the job in the checks of security modules; the host checks the ids.
 */
static long signal_remote(struct ctm_process *p, pid_t nr, int sig)
{
	kuid_t owner = make_kuid(&init_user_ns, READ_ONCE(p->uid));
	bool own = uid_eq(current_uid(), owner) || uid_eq(current_euid(), owner);
	int exists = ctm_member_exists(p->gpid, nr);

	if (!exists || (exists < 0 && !own) || READ_ONCE(p->ended))
		return -ESRCH;
	if (!sig)
		return own || capable(CAP_KILL) ? 0 : -EPERM;
	if (exists < 0)
		return -EHOSTUNREACH;
	return ctm_deputy_may_signal(p) ? ctm_signal_member(p->gpid, nr, sig) : -EPERM;
}

static long signal_job(struct ctm_process *p, pid_t nr, int sig)
{
	struct pid *pid = NULL;
	bool here;

	rcu_read_lock();
	spin_lock(&p->lock);
	here = p->here && p->leader && !(p->committed && p->under_way);
	if (here)
		pid = get_task_pid_in(ns_of_pid(p->leader), nr);
	spin_unlock(&p->lock);
	rcu_read_unlock();
	return here ? signal_here(pid, sig) : signal_remote(p, nr, sig);
}

static long signal_from_home(pid_t nr, int sig)
{
	struct ctm_process **v;
	long err = -ESRCH;
	unsigned int i, n;
	struct pid *pid;

	rcu_read_lock();
	pid = get_task_pid_in(&init_pid_ns, nr);
	rcu_read_unlock();
	if (pid)
		return signal_here(pid, sig);
	n = ctm_process_collect(may_have, &nr, &v);
	for (i = 0; i < n && err == -ESRCH; i++)
		err = signal_job(v[i], nr, sig);
	ctm_process_collect_put(v, n);
	return err;
}

/* A copy that was restored beside its original must not take the original's tasks for its own. */
static bool has_foreign_pids(struct ctm_process *p)
{
	bool foreign;

	spin_lock(&p->lock);
	foreign = !owns_pid(p, pid_vnr(p->leader));
	spin_unlock(&p->lock);
	return foreign;
}

/* Runs in place of __x64_sys_kill(). */
static long kill_instead(const struct pt_regs *args)
{
	struct ctm_process *p = ctm_process_of_task(current);
	long ret;

	if (p && has_foreign_pids(p)) {
		ret = -ESRCH;
	} else if (p && !ctm_process_is_home(p)) {
		ret = ctm_recall(p, SENDS);
	} else {
		if (p)
			ctm_recall_note(p, SENDS);
		ret = signal_from_home(args->di, args->si);
	}
	ctm_process_put(p);
	return ctm_redirect_end(ret);
}

/* A container or a sandbox keeps its isolation. The caller holds RCU. */
static bool shares_home_pids(pid_t nr)
{
	struct ctm_process *p = ctm_process_under(current);

	if (!p)
		return task_active_pid_ns(current) == &init_pid_ns;
	return task_active_pid_ns(current) == READ_ONCE(p->pid_ns) && !owns_pid(p, nr) &&
	       READ_ONCE(p->flags) & CTM_ADOPT_HOMEFS && !ctm_is_rehomed(p->gpid);
}

static int on_kill(struct kprobe *kp, struct pt_regs *regs)
{
	const struct pt_regs *args = (const struct pt_regs *)regs->di;
	pid_t nr = args->di;
	bool outside;

	if (nr <= 0 || !valid_signal((u32)args->si))
		return 0;
	rcu_read_lock();
	outside = !pid_task(find_vpid(nr), PIDTYPE_PID) && shares_home_pids(nr);
	rcu_read_unlock();
	return outside && ctm_redirect(regs, kill_instead);
}
NOKPROBE_SYMBOL(on_kill);

CTM_DEFINE_REDIRECTS(redirects, CTM_PROBE("__x64_sys_kill", on_kill));

int ctm_kill_init(void)
{
	ctm_redirects_try(&redirects, "kill(2)", "pid files do not work across jobs");
	return 0;
}

void ctm_kill_exit(void)
{
	ctm_redirects_unregister(&redirects);
}
