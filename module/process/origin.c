// SPDX-License-Identifier: GPL-2.0
/*
 * The restrictions of a task that starts or restores a job.
 *
 * continuumd starts jobs and deputies on behalf of a client.  It cannot learn the client's
 * restrictions from /proc: the pid may have been reused, and threads differ.  So the calling thread
 * has the kernel record them in a ticket, and sends the ticket's random number to continuumd.
 */
#include <linux/audit.h>
#include <linux/cgroup.h>
#include <linux/fs_struct.h>
#include <linux/hashtable.h>
#include <linux/nsproxy.h>
#include <linux/pid_namespace.h>
#include <linux/random.h>
#include <linux/sched/signal.h>
#include <linux/sched/task.h>
#include <linux/security.h>
#include <linux/slab.h>

#include "base/node.h"
#include "compat/compat.h"
#include "net/ktls.h"
#include "process/origin.h"
#include "process/recall.h"
#include "process/registry.h"

#define ROOT_CGROUP_ID	1

struct ctm_ticket {
	struct hlist_node node;		/* tickets_lock */
	struct ctm_origin origin;	/* constant */
	u64 gpid;			/* of the process that the task belongs to, or 0 */
	u32 launchers[CTM_LAUNCHERS];
};

/* Each ticket belongs to an open file, which bounds their number. */
static DEFINE_HASHTABLE(tickets, 8);
static DEFINE_MUTEX(tickets_lock);

bool ctm_ns_of(struct task_struct *t, struct nsproxy *ns)
{
	bool alive;

	task_lock(t);
	alive = t->nsproxy;
	if (alive)
		*ns = *t->nsproxy;
	task_unlock(t);
	return alive;
}

bool ctm_root_of(struct task_struct *t, struct path *root)
{
	bool alive;

	task_lock(t);
	alive = t->fs;
	if (alive)
		get_fs_root(t->fs, root);
	task_unlock(t);
	return alive;
}

bool ctm_cwd_of(struct task_struct *t, struct path *cwd)
{
	bool alive;

	task_lock(t);
	alive = t->fs;
	if (alive)
		get_fs_pwd(t->fs, cwd);
	task_unlock(t);
	return alive;
}

bool ctm_same_root(struct task_struct *a, struct task_struct *b)
{
	struct path root[2];
	bool same = true;

	if (!ctm_root_of(a, &root[0]))
		return true;
	if (ctm_root_of(b, &root[1])) {
		same = path_equal(&root[0], &root[1]);
		path_put(&root[1]);
	}
	path_put(&root[0]);
	return same;
}

bool ctm_same_label(struct task_struct *a, struct task_struct *b)
{
	struct lsm_prop prop[2];

	memset(prop, 0, sizeof(prop));
	security_task_getlsmprop_obj(a, &prop[0]);
	security_task_getlsmprop_obj(b, &prop[1]);
	return !memcmp(&prop[0], &prop[1], sizeof(prop[0]));
}

/*
 * @daemon is continuumd or, for a member of a job, the job's keeper.
 * Return: the restriction that a child of @daemon would escape, or NULL
 */
static const char *find_restriction(struct task_struct *daemon, const struct nsproxy *its)
{
	const struct nsproxy *own = current->nsproxy;

	if (current_user_ns() != &init_user_ns)
		return "user namespace";
	if (own->mnt_ns != its->mnt_ns)
		return "mount namespace";
	if (own->net_ns != its->net_ns)
		return "network namespace";
	if (own->pid_ns_for_children != its->pid_ns_for_children)
		return "PID namespace";
	if (own->ipc_ns != its->ipc_ns)
		return "IPC namespace";
	if (own->uts_ns != its->uts_ns)
		return "UTS namespace";
	if (own->cgroup_ns != its->cgroup_ns)
		return "cgroup namespace";
	if (own->time_ns_for_children != its->time_ns_for_children)
		return "time namespace";
	if (!ctm_same_root(current, daemon))
		return "root directory (chroot)";
	if (!ctm_same_label(current, daemon))
		return "security label (AppArmor, SELinux)";
	/*
	 * This also catches Landlock, which an unprivileged task can enter only with no_new_privs.
	 */
	if (task_no_new_privs(current))
		return "no_new_privs flag";
	if (current->seccomp.mode && current->seccomp.filter != READ_ONCE(daemon->seccomp.filter))
		return "seccomp filter";
	return NULL;
}

/* Return: the keeper of @p with a reference, or NULL if the job is ending */
static struct task_struct *get_keeper_task(struct ctm_process *p)
{
	struct task_struct *keeper = NULL;

	rcu_read_lock();
	spin_lock(&p->lock);
	if (p->leader)
		keeper = pid_task(find_pid_ns(1, ns_of_pid(p->leader)), PIDTYPE_PID);
	if (keeper)
		get_task_struct(keeper);
	spin_unlock(&p->lock);
	rcu_read_unlock();
	return keeper;
}

/* @outer is the job that the caller belongs to, or NULL. */
static int check_caller(struct ctm_process *outer, char *why)
{
	struct task_struct *daemon = outer ? get_keeper_task(outer) : ctm_daemon_task();
	const char *restriction = NULL;
	struct nsproxy ns;
	bool running = daemon && ctm_ns_of(daemon, &ns);

	/* Only after a set-ID program does a member have the keeper's names and clocks. */
	if (running && outer && current->nsproxy->time_ns != ns.time_ns) {
		ns.uts_ns = READ_ONCE(outer->uts_ns);
		ns.time_ns_for_children = READ_ONCE(outer->time_ns);
	}
	if (running)
		restriction = find_restriction(daemon, &ns);
	if (daemon)
		put_task_struct(daemon);
	if (!running) {
		strscpy(why, "continuumd is not running; start it with \"continuumctl up\"",
			CTM_REASON_MAX);
		return -ENETDOWN;
	}
	if (restriction) {
		snprintf(why, CTM_REASON_MAX,
			 "the job would escape the caller's %s; start it from an unconfined shell",
			 restriction);
		return -EACCES;
	}
	if (outer && !ctm_process_is_home(outer)) {
		int err = ctm_recall_try(outer, "starts other jobs");

		if (err == -EREMOTE)
			strscpy(why,
				"the calling job cannot return to its home to start another: see continuumctl explain",
				CTM_REASON_MAX);
		return err;
	}
	return 0;
}

void ctm_origin_of(const struct ctm_process *p, struct ctm_confinement *confinement)
{
	*confinement = p->confinement;
	if (ctm_is_rehomed(p->gpid))
		confinement->cgroup = ROOT_CGROUP_ID;
}

/*
 * The cgroup of a job is frozen and removed with it. A job that it starts therefore becomes its
 * sibling, under the limits of the first job's caller.
 */
int ctm_origin_validate(struct ctm_confinement *confinement, char *why)
{
	struct ctm_process *outer = ctm_process_of_task(current);
	int err = check_caller(outer, why);

	if (!err && outer) {
		ctm_origin_of(outer, confinement);
		WRITE_ONCE(outer->starts_jobs, true);
	} else if (!err) {
		*confinement = (struct ctm_confinement){ .boot = ctm_node_boot() };
		rcu_read_lock();
		confinement->cgroup = cgroup_id(task_dfl_cgroup(current));
		rcu_read_unlock();
	}
	if (!err) {
		confinement->uid = from_kuid(&init_user_ns, current_euid());
		confinement->gid = from_kgid(&init_user_ns, current_egid());
		confinement->flags &= ~CTM_CONFINEMENT_BY_ROOT;
		confinement->flags |= confinement->uid ? 0 : CTM_CONFINEMENT_BY_ROOT;
		confinement->loginuid = from_kuid(&init_user_ns, audit_get_loginuid(current));
		confinement->task_limit = clamp_val(rlimit_max(RLIMIT_NPROC), 1, U32_MAX);
		if (confinement->boot != ctm_node_boot())
			confinement->flags |= CTM_CONFINEMENT_EARLIER_BOOT;
	}
	ctm_process_put(outer);
	return err;
}

static void note_launchers(struct ctm_ticket *ticket)
{
	struct task_struct *t = current;
	unsigned int i;

	rcu_read_lock();
	for (i = 0; i < CTM_LAUNCHERS; i++) {
		t = rcu_dereference(t->real_parent);
		ticket->launchers[i] = task_tgid_vnr(t);
	}
	rcu_read_unlock();
}

struct ctm_ticket *ctm_ticket_issue(struct ctm_origin *arg)
{
	const struct cred *cred = current_cred();
	struct ctm_process *outer;
	struct ctm_ticket *ticket;
	unsigned int i;
	int err = ctm_origin_validate(&arg->confinement, arg->reason);

	if (err)
		return ERR_PTR(err);
	ticket = kmalloc(sizeof(*ticket), GFP_KERNEL_ACCOUNT);
	if (!ticket)
		return ERR_PTR(-ENOMEM);
	arg->ticket = get_random_u64();
	arg->uid = from_kuid(&init_user_ns, cred->euid);
	arg->securebits = cred->securebits;
	arg->cap_bset = ctm_cap_u64(cred->cap_bset);
	arg->node = ctm_node_id();
	arg->nice = task_nice(current);
	arg->oom_score_adj = READ_ONCE(current->signal->oom_score_adj);
	BUILD_BUG_ON(ARRAY_SIZE(arg->rlimit_max) != RLIM_NLIMITS);
	for (i = 0; i < RLIM_NLIMITS; i++)
		arg->rlimit_max[i] = rlimit_max(i);
	ticket->origin = *arg;
	note_launchers(ticket);
	outer = ctm_process_of_task(current);
	ticket->gpid = outer ? outer->gpid : 0;
	ctm_process_put(outer);
	mutex_lock(&tickets_lock);
	hash_add(tickets, &ticket->node, arg->ticket);
	mutex_unlock(&tickets_lock);
	return ticket;
}

static const struct ctm_ticket *find_ticket(u64 number)
{
	const struct ctm_ticket *ticket;

	lockdep_assert_held(&tickets_lock);
	hash_for_each_possible(tickets, ticket, node, number)
		if (ticket->origin.ticket == number)
			return ticket;
	return NULL;
}

int ctm_ticket_read(struct ctm_origin *arg)
{
	const struct ctm_ticket *ticket;

	if (!capable(CAP_SYS_ADMIN))
		return -EPERM;
	mutex_lock(&tickets_lock);
	ticket = find_ticket(arg->ticket);
	if (ticket)
		*arg = ticket->origin;
	mutex_unlock(&tickets_lock);
	return ticket ? 0 : -ENOENT;
}

struct ctm_process *ctm_ticket_process(u64 number)
{
	const struct ctm_ticket *ticket;
	u64 gpid;

	mutex_lock(&tickets_lock);
	ticket = find_ticket(number);
	gpid = ticket ? ticket->gpid : 0;
	mutex_unlock(&tickets_lock);
	return gpid ? ctm_process_find(gpid) : NULL;
}

void ctm_ticket_describe(u64 number, struct ctm_process *p)
{
	const struct ctm_ticket *ticket;

	mutex_lock(&tickets_lock);
	ticket = find_ticket(number);
	if (ticket)
		memcpy(p->launchers, ticket->launchers, sizeof(p->launchers));
	mutex_unlock(&tickets_lock);
}

void ctm_ticket_free(struct ctm_ticket *ticket)
{
	mutex_lock(&tickets_lock);
	hash_del(&ticket->node);
	mutex_unlock(&tickets_lock);
	kfree(ticket);
}
