// SPDX-License-Identifier: GPL-2.0
/*
 * Routes a job's questions about the other tasks of its home.
 *
 * The job asks its home, wherever it runs, so the answers do not depend on its host. The home
 * answers for its ordinary tasks, and passes a question about a member of another job on to that
 * job's host. Its ranges of pids (process/pids.c) tell it which job that is.
 */
#include <linux/cred.h>
#include <linux/magic.h>
#include <linux/pid_namespace.h>
#include <linux/proc_fs.h>
#include <linux/slab.h>

#include "compat/compat.h"
#include "lifecycle/task_info.h"
#include "lifecycle/tasks.h"
#include "net/peers.h"
#include "process/origin.h"
#include "process/pids.h"
#include "process/route.h"

#define PATIENCE	(30 * HZ)	/* with a job that cannot be asked */
#define CASUAL_MS	1000
#define PAUSE		(HZ / 5)
#define HOST_INODE	BIT_ULL(62)	/* no socket or pipe of the home has such a number */

static size_t size_of(const struct ctm_tasks_answer *a)
{
	return sizeof(*a) + a->len;
}

/* ---- the host of the other job ---- */

/* The copy here dies once the job has left. The caller holds @p->lock. */
static bool runs_here(const struct ctm_process *p)
{
	return (p->here && !p->committed) || ctm_pids_lingering(p);
}

/* All keepers have the pid 1. Each job must have its own session and group. */
static void replace_keeper(const struct ctm_process *p, struct ctm_task_info *t)
{
	if (t->session <= 1)
		t->session = READ_ONCE(p->leader_pid);
	if (t->group <= 1)
		t->group = READ_ONCE(p->leader_pid);
}

/* lsof(8) would take a socket of this host for the one with that number at home. */
static void mark_host_file(struct ctm_tasks_answer *a)
{
	a->file.ino |= HOST_INODE;
	if (a->data[0] != '/' && (S_ISSOCK(a->file.mode) || S_ISFIFO(a->file.mode)))
		a->len = sprintf((char *)a->data, "%s:[%llu]",
				 S_ISSOCK(a->file.mode) ? "socket" : "pipe", a->file.ino) + 1;
}

static int answer_for_job(struct ctm_process *p, const struct ctm_tasks_call *c,
			  struct ctm_tasks_answer *a)
{
	struct pid *leader;
	int err;

	spin_lock(&p->lock);
	leader = runs_here(p) ? get_pid(p->leader ?: p->lingerer) : NULL; /* pins the namespace */
	spin_unlock(&p->lock);
	if (!leader)
		return -EAGAIN;
	memset(a, 0, sizeof(*a));
	err = ctm_task_info_answer(ns_of_pid(leader), c, a);
	put_pid(leader);
	if (!(READ_ONCE(p->flags) & CTM_ADOPT_HOMEFS))
		a->flags &= ~CTM_TASKS_LEADS;
	replace_keeper(p, &a->task);
	if (a->file.ino && !ctm_process_is_home(p))
		mark_host_file(a);
	spin_lock(&p->lock);
	/* A new copy is not dumpable in its first moment. */
	if (!runs_here(p) || (err == -EACCES && p->arriving))
		err = -EAGAIN;
	spin_unlock(&p->lock);
	return err;
}

int ctm_serve_job_tasks(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	struct ctm_process *p;
	int err = ctm_route_pass(CTM_RPC_JOB_TASKS, req, len, resp, resp_len, &p, CTM_ROUTE_MS);

	if (err != 1)
		return err;
	err = answer_for_job(p, req, resp);
	*resp_len = err ? 0 : size_of(resp);
	ctm_process_put(p);
	return err;
}

/* ---- the home ---- */

/* Daemons that run as root look for many processes that have ended. They must not wait. */
static bool is_owner(struct ctm_process *p, const struct ctm_tasks_call *c)
{
	return READ_ONCE(p->uid) == c->uid && (c->uid || !(c->flags & CTM_TASKS_PROGRAM_ASKS));
}

/*
 * Must an ordinary program get its answer at once? A lookup holds the lock of the node's /proc, and
 * top(1) may be asking about an ordinary process that has just ended.
 */
static bool is_casual(struct ctm_process *p, const struct ctm_tasks_call *c)
{
	return c->flags & CTM_TASKS_PROGRAM_ASKS &&
	       (c->what == CTM_TASKS_EXISTS || c->pid != READ_ONCE(p->leader_pid));
}

/* Of a job that cannot be asked, the home knows only the leader. It appears as waiting. */
static int answer_from_record(struct ctm_process *p, const struct ctm_tasks_call *c,
			      struct ctm_tasks_answer *a)
{
	u32 leader = READ_ONCE(p->leader_pid), uid = READ_ONCE(p->uid), gid = READ_ONCE(p->gid);
	bool known = leader && (uid == c->uid || c->flags & CTM_TASKS_TRACER ||
				!(c->flags & (CTM_TASKS_HIDDEN | CTM_TASKS_CLOSED)));

	memset(a, 0, sizeof(*a));
	a->flags = CTM_TASKS_ABSENT;
	if (c->what == CTM_TASKS_LIST || c->what == CTM_TASKS_THREADS) {
		a->len = known && leader >= c->number ? sizeof(leader) : 0;
		memcpy(a->data, &leader, sizeof(leader));
		return 0;
	}
	/* As for kill(2), all pids of the range are alive for the owner. */
	if (!is_owner(p, c) && !(known && c->pid == leader))
		return -ENOENT;
	a->task = (struct ctm_task_info){
		.tgid = c->pid, .parent = 1, .group = c->pid, .session = c->pid, .threads = 1,
		.uid = { uid, uid, uid, uid }, .gid = { gid, gid, gid, gid },
		.state = fls(TASK_UNINTERRUPTIBLE),
	};
	spin_lock(&p->lock);
	memcpy(a->task.comm, p->comm, sizeof(a->task.comm));
	spin_unlock(&p->lock);
	return c->what <= CTM_TASKS_COMMAND ? 0 : -EACCES;
}

/* Note that @p cannot be asked. Return true once that has gone on for too long. */
static bool gives_up(struct ctm_process *p)
{
	bool ret;

	spin_lock(&p->lock);
	if (!p->unlisted.since || jiffies - p->unlisted.tried > 2 * PATIENCE)
		p->unlisted.since = jiffies ?: 1;
	p->unlisted.tried = jiffies;
	ret = jiffies - p->unlisted.since >= PATIENCE;
	spin_unlock(&p->lock);
	return ret;
}

/* Has the host of @p been silent for less than home_timeout? After a boot, count from that. */
static bool may_answer_again(struct ctm_process *p)
{
	struct ctm_peer_info host;

	if (ctm_peer_by_id(READ_ONCE(p->host), &host))
		return ktime_get_seconds() < ctm_home_timeout();
	if (host.state == CTM_PEER_ALIVE)	/* it has rebooted, and will say so */
		return !gives_up(p);
	return host.age_ms / MSEC_PER_SEC < ctm_home_timeout();
}

static void tell_of_wait(struct ctm_process *p)
{
	static DEFINE_RATELIMIT_STATE(limit, 10 * PATIENCE, 1);
	char home[CTM_NAME_MAX];

	ratelimit_set_flags(&limit, RATELIMIT_MSG_ON_RELEASE);
	if (!__ratelimit(&limit))
		return;
	ctm_peer_name(ctm_node_id(), home);
	pr_notice("continuum: process %s.%u: others wait for its host, to list or signal it; if that is lost, use \"continuumctl recover\"\n",
		  home, CTM_GPID_SEQ(p->gpid));
}

/*
 * Should the caller wait for @p, which runs nowhere or on a silent host? The home's record lacks
 * most facts, and a script of the owner would take the job for ended.
 */
static bool awaits(struct ctm_process *p, const struct ctm_tasks_call *c, bool asker_is_new)
{
	if (!is_owner(p, c) || c->what == CTM_TASKS_EXISTS || ctm_process_is_stalled(p) ||
	    is_casual(p, c))
		return false;
	/* It may go on elsewhere, so this must not hold up each ps(1) of its user. */
	if (ctm_process_is_stopped(p))
		return c->flags & CTM_TASKS_SIGNALS || asker_is_new;
	if (READ_ONCE(p->forking) || ctm_process_is_parked(p) || READ_ONCE(p->restarting))
		return true;
	if (!may_answer_again(p))
		return false;
	if (gives_up(p))
		tell_of_wait(p);
	return true;
}

static bool is_absent(struct ctm_process *p)
{
	return READ_ONCE(p->forking) || ctm_process_is_parked(p) || ctm_process_is_stopped(p) ||
	       READ_ONCE(p->restarting) || ctm_process_host_gone(p, false);
}

/* Is the answer of a peer well-formed? */
static bool is_valid(struct ctm_tasks_answer *a, size_t len)
{
	a->task.comm[sizeof(a->task.comm) - 1] = 0;
	return len >= sizeof(*a) && len == size_of(a);
}

/*
 * The owner can keep a job in transit, and would hold the lock of the node's /proc during all the
 * retries of ctm_route(). So its system call is repeated instead.
 */
static bool asks_once(struct ctm_process *p, const struct ctm_tasks_call *c)
{
	return (c->what == CTM_TASKS_EXISTS || c->what == CTM_TASKS_LIST) && is_casual(p, c) &&
	       is_owner(p, c);
}

static int ask_host(struct ctm_process *p, struct ctm_tasks_call *c, struct ctm_tasks_answer *a,
		    size_t *len)
{
	u32 host = READ_ONCE(p->host);

	if (!asks_once(p, c))
		return ctm_route(CTM_RPC_JOB_TASKS, c, sizeof(*c), a, len, CTM_ROUTE_MS);
	return host == ctm_node_id() ? -EAGAIN :
	       ctm_rpc(host, CTM_RPC_JOB_TASKS, c, sizeof(*c), a, len, CASUAL_MS);
}

static int ask_job(struct ctm_process *p, struct ctm_process *asker, struct ctm_tasks_call *c,
		   struct ctm_tasks_answer *a)
{
	size_t len = CTM_RPC_MAX;
	int err;

	if (is_absent(p))
		return awaits(p, c, asker && jiffies - asker->made_at < PATIENCE) ? -EAGAIN :
		       answer_from_record(p, c, a);
	c->route.gpid = p->gpid;
	err = answer_for_job(p, c, a);
	if (err == -EAGAIN)
		err = ask_host(p, c, a, &len) ?: is_valid(a, len) ? 0 : -EPROTO;
	if (!err || err == -ENOENT || err == -EACCES || err == -ENAMETOOLONG) {
		WRITE_ONCE(p->unlisted.since, 0);
		return err;
	}
	if (err == -EOPNOTSUPP || gives_up(p))
		return answer_from_record(p, c, a);
	if (asks_once(p, c) && (err == -EAGAIN || err == -ESRCH))
		return -EAGAIN;
	return is_casual(p, c) ? answer_from_record(p, c, a) : -EAGAIN;
}

int ctm_tasks_has_member(u64 gpid, u32 pid)
{
	struct ctm_tasks_call c = { .route.gpid = gpid, .what = CTM_TASKS_EXISTS, .pid = pid };
	size_t len = CTM_RPC_MAX;
	void *answer = kvmalloc(len, GFP_KERNEL_ACCOUNT);
	int err = answer ? ctm_route(CTM_RPC_JOB_TASKS, &c, sizeof(c), answer, &len, CTM_ROUTE_MS) :
			   -ENOMEM;

	kvfree(answer);
	return err == -ENOENT ? 0 : err ?: 1;
}

/**
 * struct job_search - a search for the first job whose range ends above a pid
 * @asker: the job that asks, or NULL
 * @pid: the pid
 * @gpid: the best job so far, or 0
 * @first: the start of its range
 */
struct job_search {
	struct ctm_process *asker;
	u32 pid;
	u64 gpid;
	u32 first;
};

/* A job that has started since @p was stopped finds a stale pid file, and must know that. */
static bool is_visible(struct ctm_process *p, struct ctm_process *asker)
{
	if (p == asker || (READ_ONCE(p->forking) && p->parent))
		return false;
	if (!READ_ONCE(p->ended) || !ctm_process_is_stopped(p))
		return ctm_pids_are_held(p);
	return asker && READ_ONCE(asker->uid) == READ_ONCE(p->uid) &&
	       (READ_ONCE(asker->entry) & CTM_ENTRY_RESTORED || asker->loaded ||
		time_before(asker->made_at, p->ended_at));
}

static bool consider_job(struct ctm_process *p, void *arg)
{
	struct job_search *s = arg;
	struct ctm_pid_range r = p->pids;

	if (is_visible(p, s->asker) && r.first + r.count > s->pid &&
	    (!s->gpid || r.first < s->first)) {
		s->gpid = p->gpid;
		s->first = r.first;
	}
	return true;
}

/* Return that job with a reference, NULL if there is none, or -EAGAIN if it has just gone. */
static struct ctm_process *get_next_job(struct ctm_process *asker, u32 pid)
{
	struct job_search s = { .asker = asker, .pid = pid };

	ctm_process_each(consider_job, &s);
	return s.gpid ? ctm_process_find(s.gpid) ?: ERR_PTR(-EAGAIN) : NULL;
}

/* Keep the pids that lead to @p, as in describe_one(). */
static void keep_own_pids(struct ctm_process *p, struct ctm_tasks_answer *a)
{
	u32 *pids = (u32 *)a->data, i, n = 0;

	rcu_read_lock();
	for (i = 0; i < a->len / sizeof(*pids); i++)
		if (ctm_owns_pid(p, pids[i]) &&
		    !pid_task(find_pid_ns(pids[i], &init_pid_ns), PIDTYPE_TGID))
			pids[n++] = pids[i];
	rcu_read_unlock();
	a->len = n * sizeof(*pids);
}

/* The list has the ordinary processes first, and then the members of one job after the other. */
static int list_some(struct ctm_process *asker, struct ctm_tasks_call *c,
		     struct ctm_tasks_answer *a)
{
	struct ctm_process *p;
	u32 end;
	int err;

	if (c->number < CTM_TASKS_JOBS_FIRST) {
		err = ctm_task_info_answer(&init_pid_ns, c, a);
		a->next = a->next ?: CTM_TASKS_JOBS_FIRST;
		return err;
	}
	p = get_next_job(asker, c->number - CTM_TASKS_JOBS_FIRST);
	if (IS_ERR_OR_NULL(p))
		return PTR_ERR_OR_ZERO(p);
	c->number = max(c->number - CTM_TASKS_JOBS_FIRST, p->pids.first);
	end = p->pids.first + p->pids.count;
	err = ask_job(p, asker, c, a);
	if (!err) {
		keep_own_pids(p, a);
		a->next = CTM_TASKS_JOBS_FIRST + (a->next > c->number ? min(a->next, end) : end);
	}
	ctm_process_put(p);
	return err;
}

static int describe_one(struct ctm_process *asker, struct ctm_tasks_call *c,
			struct ctm_tasks_answer *a)
{
	int err = c->flags & CTM_TASKS_PROGRAM_ASKS ? -ENOENT :
		  ctm_task_info_answer(&init_pid_ns, c, a);
	struct ctm_process *p;

	if (err != -ENOENT || a->task.tgid)
		return err;
	p = get_next_job(asker, c->pid);
	if (IS_ERR(p))
		return PTR_ERR(p);
	if (p && ctm_owns_pid(p, c->pid))
		err = ask_job(p, asker, c, a);
	ctm_process_put(p);
	return err;
}

static bool is_in_group(const struct ctm_tasks_call *c, kgid_t group)
{
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(c->groups); i++)
		if (c->groups[i] == __kgid_val(group))
			return true;
	return c->gid == __kgid_val(group);
}

/* Return the flag for the option hidepid of this node's /proc, or 0; see proc(5). */
static u32 hiding_flag(const struct ctm_tasks_call *c)
{
	struct task_struct *init = ctm_first_task(&init_pid_ns);
	const struct proc_fs_info *fs;
	u32 flag = CTM_TASKS_HIDDEN;
	struct path root, proc;
	int err = -ENOENT;

	if (init && ctm_root_of(init, &root)) {
		err = vfs_path_lookup(root.dentry, root.mnt, "proc", 0, &proc);
		path_put(&root);
	}
	if (init)
		put_task_struct(init);
	if (err)
		return flag;
	fs = proc.dentry->d_sb->s_magic == PROC_SUPER_MAGIC ? proc_sb_info(proc.dentry->d_sb) :
							      NULL;
	if (fs && (fs->hide_pid == HIDEPID_OFF ||
		   (fs->hide_pid != HIDEPID_NOT_PTRACEABLE && is_in_group(c, fs->pid_gid))))
		flag = 0;
	else if (fs && fs->hide_pid == HIDEPID_NO_ACCESS)
		flag = CTM_TASKS_CLOSED;
	path_put(&proc);
	return flag;
}

static bool has_launched(const struct ctm_process *p, u32 pid)
{
	unsigned int i;

	for (i = 0; p && i < CTM_LAUNCHERS; i++)
		if (p->launchers[i] == pid)
			return true;
	return false;
}

/* Return the length of the command line in @a up to the end of @word, or 0 if it lacks that. */
static size_t length_through(const struct ctm_tasks_answer *a, const char *word)
{
	size_t len = strlen(word), end;

	for (end = len; end <= a->len; end++)
		if (!memcmp(a->data + end - len, word, len))
			return end;
	return 0;
}

/*
 * The arguments of a deputy contain those of its job, so "pgrep -f" would count that job twice. So
 * do those of a wrapper such as "sh -c", which the job cannot know as its parent. A script that
 * looks for another copy of itself would always find one.
 */
static void cut_job_arguments(const struct ctm_process *asker, u32 pid, struct ctm_tasks_answer *a)
{
	const char *text = (const char *)a->data;
	size_t len = 0;

	if (str_has_prefix(a->task.comm, "continuum")) {
		len = strnlen(text, a->len) + 1;
		len += len < a->len ? strnlen(text + len, a->len - len) : 0;	/* the command */
	} else if (has_launched(asker, pid)) {
		len = length_through(a, "continuumctl");
	}
	if (len && len < a->len) {
		a->data[len] = 0;
		a->len = len + 1;
		a->next = 0;
	}
}

int ctm_serve_tasks(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	struct ctm_tasks_answer *a = memset(resp, 0, sizeof(*a));
	struct ctm_tasks_call c = *(const struct ctm_tasks_call *)req;
	struct ctm_process *asker = ctm_process_find(c.route.gpid);
	int err;

	c.flags |= hiding_flag(&c);
	err = c.what == CTM_TASKS_LIST ? list_some(asker, &c, a) : describe_one(asker, &c, a);
	if (!err && c.what == CTM_TASKS_COMMAND && !c.number)
		cut_job_arguments(asker, c.pid, a);
	ctm_process_put(asker);
	*resp_len = err ? 0 : size_of(a);
	return err;
}

/* ---- the task that asks ---- */

bool ctm_tasks_caller_is_program(void)
{
	return task_active_pid_ns(current) == &init_pid_ns && !(current->flags & PF_KTHREAD);
}

/* Would a sandbox keep the current task, of the job @p or of none, out of another process? */
static bool is_confined(struct ctm_process *p)
{
	struct task_struct *first = ctm_first_task(task_active_pid_ns(current));
	bool ret = !first || !ctm_same_label(current, first) || task_no_new_privs(current) ||
		   current_user_ns() != &init_user_ns ||
		   (p ? READ_ONCE(p->landlock_used_by_admin) : !ctm_same_root(current, first));

	if (first)
		put_task_struct(first);
	return ret;
}

static void describe_caller(struct ctm_process *p, struct ctm_tasks_call *c)
{
	const struct group_info *groups = current_cred()->group_info;
	int i;

	c->route.gpid = p ? p->gpid : 0;
	c->flags |= p ? 0 : CTM_TASKS_PROGRAM_ASKS;
	c->uid = __kuid_val(current_fsuid());
	c->gid = __kgid_val(current_fsgid());
	for (i = 0; i < ARRAY_SIZE(c->groups); i++)
		c->groups[i] = i < groups->ngroups ? __kgid_val(groups->gid[i]) : c->gid;
	if (is_confined(p))
		c->flags |= CTM_TASKS_CONFINED;
	else if (cap_raised(current_cap(), CAP_SYS_PTRACE))
		c->flags |= CTM_TASKS_TRACER;
}

static int ask_home(struct ctm_process *p, struct ctm_tasks_call *c, struct ctm_tasks_answer *a)
{
	u32 home = p ? ctm_home_of(p->gpid) : ctm_node_id();
	struct ctm_peer_info peer;
	size_t len = CTM_RPC_MAX;
	int err = -EHOSTUNREACH;

	if (home == ctm_node_id())
		return ctm_serve_tasks(home, c, sizeof(*c), a, &len);
	/* Neither a signal nor a freeze can interrupt an RPC, so make none that must time out. */
	if (!ctm_peer_by_id(home, &peer) && peer.state == CTM_PEER_ALIVE)
		err = ctm_rpc(home, CTM_RPC_TASKS, c, sizeof(*c), a, &len, 3 * CTM_ROUTE_MS);
	if (ctm_await_home(p, &err) || err == -ERESTARTSYS) {
		clear_bit(CTM_AWAITS_REPLY, &p->awaits);
		return restart_syscall();
	}
	if (err == -EHOSTUNREACH) {
		ctm_process_harmed(p);
		return -EIO;
	}
	if (err == -EOPNOTSUPP)		/* the home has an earlier version */
		return -ENOENT;
	return err ?: is_valid(a, len) ? 0 : -EIO;
}

long ctm_tasks_pause(void)
{
	/* An ordinary program may hold the lock of the node's /proc. */
	schedule_timeout_interruptible(ctm_tasks_caller_is_program() ? PAUSE / 20 : PAUSE);
	return restart_syscall();
}

/* Most pids that a program misses are in no job's range. */
static bool is_held(u32 pid)
{
	struct job_search s = { .pid = pid };

	ctm_process_each(consider_job, &s);
	return s.gpid && s.first <= pid;
}

struct ctm_tasks_answer *ctm_tasks_ask(enum ctm_tasks_what what, u32 pid, u32 number, u32 flags)
{
	struct ctm_tasks_call c = { .what = what, .pid = pid, .number = number, .flags = flags };
	struct ctm_process *p = ctm_pids_get_own_job();
	struct ctm_tasks_answer *a = NULL;
	int err = -ENOENT;

	if (p ? ctm_shares_home_pids(p) && !ctm_has_foreign_pids(p) :
		ctm_tasks_caller_is_program() && (what == CTM_TASKS_LIST || is_held(pid))) {
		describe_caller(p, &c);
		a = kvmalloc(CTM_RPC_MAX, GFP_KERNEL_ACCOUNT);
		err = a ? ask_home(p, &c, a) : -ENOMEM;
	}
	ctm_process_put(p);
	if (!err)
		return a;
	kvfree(a);
	/* Programs take any error for the end of the other process. */
	if (err != -ENOENT && err != -EACCES && err != -ENAMETOOLONG && err != -ENOMEM &&
	    err != -EIO && err != -ERESTARTNOINTR)
		err = ctm_tasks_pause();
	return ERR_PTR(err);
}
