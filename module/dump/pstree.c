// SPDX-License-Identifier: GPL-2.0
/*
 * The process tree of a capsule: its members, their parents, sessions and process groups.
 *
 * The members are the processes in the leader's PID namespace, except the keeper. They are listed
 * under RCU. A frozen capsule cannot fork, but a process that was already exiting continues to do
 * so, which sets tree->unsettled. For a running capsule the list is only an estimate.
 *
 * A helper task is an extra entry that the restorer creates temporarily. It stands in for a session
 * leader, process group leader or parent that no longer exists.
 */
#include <linux/cgroup.h>
#include <linux/pid.h>
#include <linux/pid_namespace.h>
#include <linux/sched/signal.h>
#include <linux/sched/task.h>
#include <linux/slab.h>

#include "dump/internal.h"
#include "process/freeze.h"

#define KEEPER		1u
#define ROOM_AT_FIRST	2u	/* most capsules hold one process; grows by a factor of 8 */

/* ---- collecting ---- */

/* Return the exit status as wait4(2) would report it, without the core dump flag. */
static u32 status_of(const struct task_struct *t)
{
	int code = t->signal->flags & SIGNAL_GROUP_EXIT ? t->signal->group_exit_code : t->exit_code;

	return code & 0xff ? code & 0x7f : code & 0xffff;
}

static u32 parent_of(const struct task_struct *t, struct pid_namespace *ns)
{
	return task_tgid_nr_ns(rcu_dereference(t->real_parent), ns);
}

/*
 * Return the thread of the parent that must fork @t again, or 0 for the main thread. The restorer
 * creates that thread before the others, so it cannot inherit a seccomp filter from them.
 */
static u32 forker_of(struct task_struct *t, struct pid_namespace *ns)
{
	struct task_struct *parent = rcu_dereference(t->real_parent);

	return thread_group_leader(parent) || ctm_seccomp_count(parent) ? 0 :
	       task_pid_nr_ns(parent, ns);
}

/* Could a signal go astray if @child became a child of its parent's main thread? */
static bool needs_forker(struct task_struct *child)
{
	struct task_struct *t, *parent = rcu_dereference(child->real_parent);
	struct task_struct *main = parent->group_leader;

	if (parent == main)
		return false;
	for_each_thread(child, t)
		if (t->pdeath_signal)
			return true;
	/* The main thread would take the SIGCHLD that the other one keeps for a later wait. */
	return !main->exit_state && !sigismember(&main->blocked, SIGCHLD) &&
	       (sigismember(&parent->blocked, SIGCHLD) ||
		sigismember(&parent->real_blocked, SIGCHLD) ||
		(test_tsk_restore_sigmask(parent) && sigismember(&parent->saved_sigmask, SIGCHLD)));
}

/* Return why the process of the live thread @t cannot be restored, or NULL. */
static const char *check_member(const struct ctm_process *p, struct task_struct *t)
{
	if (task_dfl_cgroup(t) != p->cgrp)
		return "has left the control group of its capsule";
#ifdef CLONE_AUTOREAP
	if (t->signal->autoreap)
		return "is reaped automatically (CLONE_AUTOREAP)";
#endif
	return NULL;
}

/* Fill @m from thread group leader @t. Returns false if the process need not be dumped. */
static bool fill_member(struct ctm_tgroups *tree, struct ctm_tgroup *m, struct ctm_process *p,
			struct task_struct *t, struct pid_namespace *ns)
{
	bool ended = READ_ONCE(t->exit_state);

	*m = (struct ctm_tgroup){
		.e = {
			.pid = task_pid_nr_ns(t, ns), .ppid = parent_of(t, ns),
			.pgid = task_pgrp_nr_ns(t, ns), .sid = task_session_nr_ns(t, ns),
			.kind = ended ? CTM_TGROUP_ZOMBIE : CTM_TGROUP_LIVE,
			.exit_signal = max(t->exit_signal, 0),
		},
	};
	m->leader = t;
	if (ended && !thread_group_empty(t)) {
		m->e.kind = CTM_TGROUP_LIVE;
		m->leader = ctm_thread_of(t);
		if (m->leader == t)	/* the other threads are exiting too */
			tree->unsettled = true;
		else
			m->ended = get_task_struct(t);
	} else if (ended && (m->e.ppid == KEEPER || t->exit_state == EXIT_DEAD)) {
		return false;		/* it is being reaped */
	} else if (ended) {
		m->e.status = status_of(t);
	} else if (t->flags & PF_EXITING) {
		tree->unsettled = true;
	}
	if (!(m->leader->flags & PF_EXITING)) {
		m->refused = check_member(p, m->leader);
		m->e.forker = forker_of(t, ns);
		m->needs_forker = needs_forker(t);
		/* An exiting thread is not dumped, and is about to pass its children on. */
		if (rcu_dereference(t->real_parent)->flags & PF_EXITING)
			tree->unsettled = true;
	}
	get_task_struct(m->leader);
	m->files = READ_ONCE(m->leader->files);
	m->fs = READ_ONCE(m->leader->fs);
	return true;
}

static int collect_members(struct ctm_tgroups *tree, struct ctm_process *p,
			   struct task_struct *leader)
{
	struct pid_namespace *ns;
	struct task_struct *t;
	struct pid *pid;
	int nr, err = 0;

	rcu_read_lock();
	ns = task_active_pid_ns(leader);
	leader = leader->group_leader;
	if (!ns || !fill_member(tree, &tree->m[tree->n++], p, leader, ns)) {
		tree->n = 0;
		rcu_read_unlock();
		return -ESRCH;
	}
	idr_for_each_entry(&ns->idr, pid, nr) {
		t = pid_task(pid, PIDTYPE_TGID);
		if (!t || nr == KEEPER || t == leader)
			continue;
		if (tree->n == tree->room) {
			err = -ENOSPC;
			break;
		}
		tree->n += fill_member(tree, &tree->m[tree->n], p, t, ns);
	}
	rcu_read_unlock();
	return err;
}

/* ---- order ---- */

/* Siblings stay in the order of their pids, which is the one in which wait(2) reports them. */
static void move_entry(struct ctm_tgroups *tree, unsigned int to, unsigned int from)
{
	struct ctm_tgroup m = tree->m[from];

	memmove(&tree->m[to + 1], &tree->m[to], (from - to) * sizeof(m));
	tree->m[to] = m;
}

/* Return the pid of the entry that forks @m at restore. */
static u32 creator_of(const struct ctm_tgroup *m)
{
	return m->via ?: m->e.ppid;
}

/* Order the entries so that each follows its creator. Start with the leader's descendants. */
static void sort_tree(struct ctm_tgroups *tree)
{
	unsigned int at, i, placed = 1;

	for (at = 0; placed < tree->n; at++) {
		if (at == placed) {
			for (i = placed; i < tree->n && creator_of(&tree->m[i]) != KEEPER; i++)
				;
			if (i == tree->n)
				break;
			move_entry(tree, placed++, i);
		}
		for (i = placed; i < tree->n; i++)
			if (creator_of(&tree->m[i]) == tree->m[at].e.pid)
				move_entry(tree, placed++, i);
	}
	/* An entry without a parent in the list was reparented during the scan. */
	tree->unsettled |= placed < tree->n;
}

static struct ctm_tgroup *find_entry(const struct ctm_tgroups *tree, u32 pid)
{
	unsigned int i;

	for (i = 0; i < tree->n; i++)
		if (tree->m[i].e.pid == pid)
			return &tree->m[i];
	return NULL;
}

/* ---- sessions and groups ---- */

/* Return the first entry of @kind in session @sid, or NULL. */
static struct ctm_tgroup *find_in_session(struct ctm_tgroups *tree, u32 sid,
					  enum ctm_tgroup_kind kind)
{
	unsigned int i;

	for (i = 0; i < tree->n; i++)
		if (tree->m[i].e.sid == sid && tree->m[i].e.kind == kind)
			return &tree->m[i];
	return NULL;
}

/* Returns NULL if the array is full. */
static struct ctm_tgroup *add_helper_task(struct ctm_tgroups *tree, u32 pid, u32 sid, u32 ppid)
{
	if (tree->n == tree->room)
		return NULL;
	tree->m[tree->n] = (struct ctm_tgroup){
		.e = {
			.pid = pid, .pgid = pid, .sid = sid, .ppid = ppid,
			.kind = CTM_TGROUP_HELPER, .exit_signal = SIGCHLD,
		},
	};
	return &tree->m[tree->n++];
}

/* Return the lowest pid that no thread, process group, session or helper task uses. */
static u32 spare_pid(const struct ctm_tgroups *tree)
{
	struct pid_namespace *ns;
	u32 pid = KEEPER + 1;

	rcu_read_lock();
	ns = task_active_pid_ns(tree->m[0].leader);
	while ((ns && find_pid_ns(pid, ns)) || find_entry(tree, pid))
		pid++;
	rcu_read_unlock();
	return pid;
}

/* Can @m inherit its session through fork(2), if necessary before its parent calls setsid(2)? */
static bool inherits_session(const struct ctm_tgroups *tree, const struct ctm_tgroup *m)
{
	const struct ctm_tgroup *parent = find_entry(tree, m->e.ppid);

	if (parent && parent->e.sid == parent->e.pid && m->e.sid != parent->e.sid)
		parent = find_entry(tree, parent->e.ppid);
	return m->e.sid == (parent ? parent->e.sid : KEEPER);
}

#define FOREIGN_SESSION "is in a session that none of its ancestors could have given it"

/*
 * A process that neither leads its session nor can inherit it is an orphan, like a daemon after a
 * double fork. It is restored the same way: a process in that session forks it and then exits. That
 * is the session leader if the leader has exited, or else a helper task that the leader forks.
 */
static int plan_session(struct ctm_tgroups *tree, struct ctm_tgroup *m)
{
	struct ctm_tgroup *via;
	u32 sid = m->e.sid;

	if (!m->e.pgid || !sid) {
		m->refused = "is in a process group from outside its capsule";
		return 0;
	}
	if (sid == m->e.pid || inherits_session(tree, m))
		return 0;
	if (sid == KEEPER) {
		m->refused = FOREIGN_SESSION;
		return 0;
	}
	via = find_entry(tree, sid);
	if (!via)
		via = add_helper_task(tree, sid, sid,
				      m->e.ppid == KEEPER ? tree->m[0].e.pid : m->e.ppid);
	else if (via->e.kind == CTM_TGROUP_LIVE)
		via = find_in_session(tree, sid, CTM_TGROUP_HELPER) ?:
		      add_helper_task(tree, spare_pid(tree), sid, sid);
	if (!via)
		return -ENOSPC;
	m->via = via->e.pid;
	return 0;
}

static bool adopts_orphans(const struct ctm_tgroups *tree, const struct ctm_tgroup *m)
{
	unsigned int i;

	for (i = 0; i < tree->n; i++)
		if (tree->m[i].via && tree->m[i].e.ppid == m->e.pid)
			return true;
	return false;
}

/*
 * During the restore an adopting process is a subreaper, so it gets every orphan below it. Check
 * that each orphan would end up with its real parent.
 */
static void plan_adoptions(struct ctm_tgroups *tree)
{
	const struct ctm_tgroup *maker;
	struct ctm_tgroup *m;

	sort_tree(tree);
	for (m = tree->m; m < tree->m + tree->n; m++) {
		maker = find_entry(tree, creator_of(m));
		m->heir = !maker ? KEEPER :
			  adopts_orphans(tree, maker) ? maker->e.pid : maker->heir;
		if (m->via && m->heir != m->e.ppid)
			m->refused = FOREIGN_SESSION;
	}
}

/* Has @m joined another process group, while the one with its own id still has members? */
static bool has_left_group(const struct ctm_tgroups *tree, const struct ctm_tgroup *m)
{
	unsigned int i;

	for (i = 0; m->e.pgid != m->e.pid && i < tree->n; i++)
		if (tree->m[i].e.pgid == m->e.pid)
			return true;
	return false;
}

/*
 * At restore, such former leaders leave their groups last, in any order. So each of these groups
 * needs a member that is not one of them.
 */
static bool group_has_anchor(const struct ctm_tgroups *tree, u32 pgid)
{
	unsigned int i;

	for (i = 0; i < tree->n; i++)
		if (tree->m[i].e.pgid == pgid && !has_left_group(tree, &tree->m[i]))
			return true;
	return false;
}

/* If the leader of the process group is gone, add a helper task to recreate the group. */
static int plan_group(struct ctm_tgroups *tree, struct ctm_tgroup *m)
{
	const struct ctm_tgroup *group, *parent;

	if (has_left_group(tree, m) && !group_has_anchor(tree, m->e.pid))
		m->refused = "has left its process group to former leaders of other groups";
	/* The TASK record is enough for the group of a single process. */
	if (m->refused || m->e.pgid == KEEPER || tree->n == 1)
		return 0;
	group = find_entry(tree, m->e.pgid);
	if (group) {
		/* setsid(2) fails while the group exists, so the scan has raced with it. */
		tree->unsettled |= group->e.sid != m->e.sid;
		return 0;
	}
	parent = find_in_session(tree, m->e.sid, CTM_TGROUP_LIVE);
	if (!parent) {
		m->refused = "is in a process group whose session has no live process";
		return 0;
	}
	return add_helper_task(tree, m->e.pgid, m->e.sid, parent->e.pid) ? 0 : -ENOSPC;
}

/* The kernel chooses the thread that adopts an orphan. */
static void plan_forker(struct ctm_tgroup *m)
{
	if (m->via && m->e.kind == CTM_TGROUP_LIVE)
		m->e.forker = 0;
	if (m->needs_forker && !m->e.forker)
		m->refused = m->via ?
			"has a parent-death signal, and its parent's main thread has ended" :
			"has a parent thread with a seccomp filter, and a signal depends on it";
}

/* ---- shared descriptor tables and fs_structs ---- */

static u16 shared_with(const struct ctm_tgroup *a, const struct ctm_tgroup *b)
{
	return (a->files && a->files == b->files ? CTM_SHARES_FILES : 0) |
	       (a->fs && a->fs == b->fs ? CTM_SHARES_FS : 0);
}

/* The restorer can recreate sharing only between parent and child, with clone(2). */
static void plan_sharing(struct ctm_tgroups *tree, struct ctm_tgroup *m)
{
	const struct ctm_tgroup *parent = find_entry(tree, m->e.ppid), *other;
	u16 any = 0;

	m->e.shares = parent && !m->via ? shared_with(m, parent) : 0;
	for (other = tree->m; other < m; other++)
		any |= shared_with(m, other);
	if (any & ~m->e.shares & CTM_SHARES_FILES)
		m->refused =
			"shares its table of descriptors with another process, but not with its parent";
	else if (any & ~m->e.shares)
		m->refused =
			"shares its working directory with another process, but not with its parent";
}

/* ---- interface ---- */

/* Sort the entries, add helper tasks, and mark what cannot be restored. Returns 0 or -ENOSPC. */
static int plan_restore(struct ctm_tgroups *tree)
{
	unsigned int i, n;
	bool orphans = false;
	int err = 0;

	sort_tree(tree);
	for (i = 0, n = tree->n; !err && i < n; i++) {
		err = plan_session(tree, &tree->m[i]);
		orphans |= tree->m[i].via;
	}
	if (!err && orphans)
		plan_adoptions(tree);
	for (i = 0, n = tree->n; !err && i < n; i++) {
		plan_forker(&tree->m[i]);
		plan_sharing(tree, &tree->m[i]);
		err = plan_group(tree, &tree->m[i]);
	}
	/* Only a TREE record has sessions, and it needs two entries. There is room for that. */
	if (tree->n == 1 && tree->m[0].e.sid == tree->m[0].e.pid)
		add_helper_task(tree, spare_pid(tree), tree->m[0].e.sid, tree->m[0].e.pid);
	return err;
}

/* Returns -ENOSPC if the tree needs more than @room entries. */
static int try_get_tree(struct ctm_tgroups *tree, struct ctm_process *p, struct task_struct *leader,
			unsigned int room)
{
	int err;

	memset(tree, 0, sizeof(*tree));
	tree->room = room;
	tree->m = kvcalloc(room, sizeof(*tree->m), GFP_KERNEL);
	if (!tree->m)
		return -ENOMEM;
	err = collect_members(tree, p, leader) ?: plan_restore(tree);
	if (err)
		ctm_tgroups_put(tree);
	return err;
}

int ctm_tgroups_get(struct ctm_tgroups *tree, struct ctm_process *p, struct task_struct *leader)
{
	unsigned int room = ROOM_AT_FIRST;
	int err;

	do {
		err = try_get_tree(tree, p, leader, room);
		room *= 8;
	} while (err == -ENOSPC && room <= CTM_TGROUPS_MAX);
	return err == -ENOSPC ? -E2BIG : err;
}

int ctm_tgroups_one(struct ctm_tgroups *tree, struct task_struct *leader)
{
	memset(tree, 0, sizeof(*tree));
	tree->m = kvzalloc(sizeof(*tree->m), GFP_KERNEL);
	if (!tree->m)
		return -ENOMEM;
	tree->n = tree->room = 1;
	get_task_struct(leader);
	tree->m[0].leader = leader;
	tree->m[0].e.kind = CTM_TGROUP_LIVE;
	return 0;
}

void ctm_tgroups_put(struct ctm_tgroups *tree)
{
	while (tree->n) {
		struct ctm_tgroup *m = &tree->m[--tree->n];

		ctm_pending_mark_free(m->mark);
		kvfree(m->timers);
		ctm_areas_put(&m->areas);
		if (m->leader)
			put_task_struct(m->leader);
		if (m->ended)
			put_task_struct(m->ended);
	}
	kvfree(tree->m);
	tree->m = NULL;
}

struct ctm_tgroup *ctm_tgroups_next(const struct ctm_tgroups *tree, const struct ctm_tgroup *m)
{
	for (m = m ? m + 1 : tree->m; m < tree->m + tree->n; m++)
		if (m->e.kind == CTM_TGROUP_LIVE)
			return (struct ctm_tgroup *)m;
	return NULL;
}

struct ctm_tgroup *ctm_tgroups_table(const struct ctm_tgroups *tree, struct ctm_tgroup *m)
{
	struct ctm_tgroup *last = &tree->m[tree->n - 1];

	while (last > m && !(shared_with(m, last) & CTM_SHARES_FILES))
		last--;
	return last;
}

struct task_struct *ctm_keeper_rcu(struct task_struct *t)
{
	const struct pid *pid = READ_ONCE(t->thread_pid);

	/* The task may be in a namespace below the capsule's. */
	return pid ? pid_task(find_pid_ns(KEEPER, pid->numbers[!!pid->level].ns), PIDTYPE_PID) :
		     NULL;
}

/* Areas of members that share an address space cost their user nothing, but are copied for each. */
#define REPEATED_AREAS_MAX	(1u << 18)

static bool repeats_areas(const struct ctm_tgroups *tree, const struct ctm_tgroup *m)
{
	const struct ctm_tgroup *first = tree->m;

	while (first->areas.mm != m->areas.mm)
		first++;
	return first != m;
}

int ctm_tgroups_areas(struct ctm_tgroups *tree, bool still)
{
	unsigned int repeated = 0;
	struct ctm_tgroup *m;
	int err;

	ctm_each_tgroup(m, tree) {
		err = ctm_areas_get(&m->areas, m->leader);
		if (err && (err != -ESRCH || still || m == tree->m))
			return err;
		repeated += repeats_areas(tree, m) ? m->areas.n : 0;
		if (repeated > REPEATED_AREAS_MAX)
			return -E2BIG;
	}
	return 0;
}

/* ---- migration blockers ---- */

/* Refuse if a process in the capsule's cgroup is outside its PID namespace. */
static void explain_foreign_tasks(struct ctm_explain_ctx *x)
{
	struct pid_namespace *ns;
	struct task_struct *t;
	char comm[TASK_COMM_LEN] = "";
	pid_t pid = 0;

	rcu_read_lock();
	ns = task_active_pid_ns(x->top);
	for_each_process(t) {
		if (!ns || t->exit_state || task_dfl_cgroup(t) != x->p->cgrp ||
		    task_pid_nr_ns(t, ns))
			continue;
		pid = task_pid_nr(t);
		strscpy(comm, t->comm, sizeof(comm));
		break;
	}
	rcu_read_unlock();
	if (pid)
		ctm_stop(x,
			 "pid %d (%s) is in its control group but not in its PID namespace: cannot move",
			 pid, comm);
}

void ctm_explain_tree(struct ctm_explain_ctx *x, struct ctm_tgroups *tree)
{
	unsigned int i, threads = 0;
	struct ctm_tgroup *m;

	explain_foreign_tasks(x);
	x->unsure |= tree->unsettled;
	if (tree->unsettled && x->frozen)
		ctm_stop(x, "a process of it is just ending: try again");
	ctm_each_tgroup(m, tree) {
		x->leader = m->leader;
		threads += get_nr_threads(m->leader);
	}
	/* This loop includes zombies. */
	for (i = 0; i < tree->n; i++) {
		x->leader = tree->m[i].leader ?: x->top;
		if (tree->m[i].refused)
			ctm_stop(x, "%s: cannot move", tree->m[i].refused);
	}
	x->leader = x->top;
	if (tree->n > 1 && threads > CTM_THREADS_MAX)
		ctm_stop(x, "has %u threads in all: at most %u can move", threads, CTM_THREADS_MAX);
}

/* ---- records ---- */

int ctm_dump_tree(struct ctm_dump *c)
{
	const struct ctm_tgroups *tree = &ctm_state(c)->tree;
	struct ctm_rec_tree *r = c->buf + sizeof(struct ctm_rec);
	unsigned int i;

	if (tree->n < 2)
		return 0;
	BUILD_BUG_ON(struct_size(r, member, CTM_TGROUPS_MAX) >
		     CTM_REC_MAX - sizeof(struct ctm_rec));
	r->members = tree->n;
	r->threads = 0;
	for (i = 0; i < tree->n; i++) {
		r->member[i] = tree->m[i].e;
		r->member[i].via = tree->m[i].via ? find_entry(tree, tree->m[i].via) - tree->m : 0;
		r->member[i].nthreads = ctm_tgroup_threads(&tree->m[i]);
		r->threads += r->member[i].nthreads;
	}
	return ctm_put_buf(c, CTM_REC_TREE, struct_size(r, member, tree->n));
}

int ctm_dump_next(struct ctm_dump *c)
{
	const struct ctm_tgroup *m = ctm_present(c);
	struct ctm_rec_next r = { .pid = m->e.pid, .nthreads = ctm_tgroup_threads(m) };

	return ctm_put(c, CTM_REC_NEXT, &r, sizeof(r));
}
