/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Restores a capsule that has several processes.
 *
 * The leader opens all files first, so that every member inherits them.  Before it restores any
 * memory it clones its children, which clone theirs.  Each gets a copy of the restorer's state.
 * Two barriers let the members join their process groups.  Each member then waits for its turn
 * to read its records, in the order of the TREE record.  A leader that has left its group creates
 * it all the same, and leaves it when the others have entered theirs.
 *
 * A child belongs to the thread that has cloned it, which decides about SIGCHLD and the
 * parent-death signal.  Such a thread is therefore created early, by threads_call().
 *
 * An orphan whose session differs from its parent's is cloned by a helper task in that session.
 * The helper exits, and the parent, a temporary subreaper, adopts the orphan.  This needs a third
 * barrier.
 *
 * If processes share a descriptor table (CLONE_FILES), the last one fills it, because the others
 * still need the temporary descriptors.  They wait for that before they create their threads.
 *
 * The members share struct tree_sync, in the hole.  A failure in any member aborts the restore,
 * which ends the keeper and every process that waits here.
 */
#include "pty.h"
#include "restore.h"
#include <asm/errno.h>
#include <linux/futex.h>
#include <linux/prctl.h>

struct tree_sync {
	__u32 made, entered, joined, adopted, whole;	/* arrivals at each barrier */
	int foreground;			/* see tree_foreground() */
	__u32 turn[CTM_TGROUPS_MAX]; /* 1: the entry may read; one futex each, to wake only one */
	__u32 dev[CTM_TGROUPS_MAX];	/* r->dev + 1 of the entry that filled a descriptor table */
};

static const struct ctm_tgroup_entry *entry(const struct restore *r, unsigned int i)
{
	return &r->tree->member[i];
}

/* Does this process clone entry @i?  The leader also clones the keeper's children. */
static bool is_ours_to_make(const struct restore *r, unsigned int i)
{
	const struct ctm_tgroup_entry *e = entry(r, i);

	return e->via ? e->via == r->me : e->ppid == r->pid || (e->ppid == 1 && !r->me);
}

/* Return the last entry below @below that has @pid, or 0. */
static unsigned int entry_of(const struct restore *r, __u32 pid, unsigned int below)
{
	while (--below && entry(r, below)->pid != pid)
		;
	return below;
}

bool tree_descends(const struct restore *r, __u32 pid, unsigned int top)
{
	unsigned int i = entry_of(r, pid, r->tree->members);

	while (i > top)
		i = entry(r, i)->via && entry(r, i)->via < i ? entry(r, i)->via :
		    entry_of(r, entry(r, i)->ppid, i);
	return i == top;
}

/* Does @parent adopt an orphan?  A @parent of 0 matches any process. */
static bool any_adopted(const struct restore *r, __u32 parent)
{
	for (unsigned int i = 1; i < r->tree->members; i++)
		if (entry(r, i)->via && (!parent || entry(r, i)->ppid == parent))
			return true;
	return false;
}

static bool group_exists(const struct restore *r, __u32 pgid)
{
	for (unsigned int i = 0; i < r->tree->members; i++)
		if (entry(r, i)->pgid == pgid)
			return true;
	return false;
}

/* Find the first entry that shares entry @i's descriptor table.  Parents precede children. */
static unsigned int table_first(const struct restore *r, unsigned int i)
{
	for (unsigned int k = i; k-- && entry(r, i)->shares & CTM_SHARES_FILES; )
		if (entry(r, k)->pid == entry(r, i)->ppid)
			i = k;
	return i;
}

static unsigned int table_last(const struct restore *r)
{
	unsigned int first = table_first(r, r->me), i = r->tree->members - 1;

	while (table_first(r, i) != first)
		i--;
	return i;
}

void tree_take(struct restore *r, const struct ctm_rec_tree *rec)
{
	if (rec->members < 2 || rec->members > CTM_TGROUPS_MAX || rec->member[0].pid != r->pid)
		restore_fail(r, EBADMSG, "tree of %u processes", rec->members);
	r->tree = restore_keep(r, rec, sizeof(*rec) + rec->members * sizeof(rec->member[0]));
}

/* ---- barriers -------------------------------------------------------------------- */

static void wake(__u32 *word)
{
	SYS(futex, word, FUTEX_WAKE, 0x7fffffff, 0, 0, 0);
}

static void await(__u32 *word, __u32 value)
{
	__u32 now;

	while ((now = __atomic_load_n(word, __ATOMIC_SEQ_CST)) != value)
		SYS(futex, word, FUTEX_WAIT, now, 0, 0, 0);
}

static void barrier_arrive(struct restore *r, __u32 *word)
{
	if (__atomic_add_fetch(word, 1, __ATOMIC_SEQ_CST) == r->tree->members)
		wake(word);
}

/* Wait until all entries have reached the barrier. */
static void barrier_wait(struct restore *r, __u32 *word)
{
	barrier_arrive(r, word);
	await(word, r->tree->members);
}

static void sync_make(struct restore *r)
{
	__u64 at = restore_pages(r, sizeof(*r->sync));

	restore_must(r, sys_mmap(at, sizeof(*r->sync), PROT_READ | PROT_WRITE,
				 MAP_SHARED | MAP_ANONYMOUS | MAP_FIXED, -1, 0), "tree: memory");
	r->sync = (struct tree_sync *)at;
}

/* ---- creating the members ---------------------------------------------------------- */

static void member_start(void *arg);

/* The child restarts on an empty stack, because the tree may be deep. */
static void member_clone(struct restore *r, unsigned int i)
{
	const struct ctm_tgroup_entry *e = entry(r, i);
	bool orphan = e->ppid == 1 && !e->via;		/* the keeper is the leader's parent, too */
	__s32 pid = e->pid;
	struct clone_args args = {
		.flags = (orphan ? CLONE_PARENT : 0) | (e->shares & CTM_SHARES_FILES ? CLONE_FILES : 0) |
			 (e->shares & CTM_SHARES_FS ? CLONE_FS : 0),
		.exit_signal = orphan ? 0 : e->exit_signal,	/* CLONE_PARENT inherits it */
		.set_tid = (__u64)&pid,
		.set_tid_size = 1,
	};

	early_before_clone(r, i);
	if (restore_must(r, with_cap(r, CAP_CHECKPOINT_RESTORE, SYS(clone3, &args, sizeof(args))),
			 "process %d", pid))
		return;
	r->me = i;
	r->forkers = NULL;
	stack_jump(r->stack, member_start, r);
}

/* The keeper's children, and children that stay in the old session, precede setsid(2). */
static bool is_early(const struct restore *r, const struct ctm_tgroup_entry *e)
{
	return (e->ppid == 1 && !e->via) || (e->sid != entry(r, r->me)->sid && e->sid != e->pid);
}

static void children_clone(struct restore *r, bool early)
{
	for (unsigned int i = r->me + 1; i < r->tree->members; i++) {
		const struct ctm_tgroup_entry *e = entry(r, i);

		if (!is_ours_to_make(r, i) || is_early(r, e) != early)
			continue;
		if (e->kind == CTM_TGROUP_LIVE && e->forker)
			threads_call(r, e->forker, member_clone, i);
		else
			member_clone(r, i);
	}
}

/* The keeper's limit prevents a core file. */
void exit_with_status(__u32 status)
{
	__u64 none = 0, by_default[4] = { 0 };

	if (status & 0x7f) {
		long self = SYS(getpid);

		SYS(rt_sigaction, status & 0x7f, by_default, 0, 8);
		sys_prctl(PR_SET_DUMPABLE, 0, 0, 0, 0); /* a piped core_pattern ignores the limit */
		SYS(rt_sigprocmask, SIG_SETMASK, &none, 0, 8);
		SYS(kill, self, status & 0x7f);
	}
	sys_exit(status >> 8 & 0xff);
}

/* Wait until the children that must be zombies have exited, and discard their exit signals. */
static void children_await(struct restore *r, bool adopted)
{
	__u64 news = 0, now[2] = { 0, 0 };

	for (unsigned int i = r->me + 1; i < r->tree->members; i++) {
		const struct ctm_tgroup_entry *e = entry(r, i);

		if (e->kind == CTM_TGROUP_LIVE || e->ppid != r->pid || !!e->via != adopted)
			continue;
		if (e->exit_signal)
			news |= 1ull << (e->exit_signal - 1);
		restore_must(r, SYS(waitid, P_PID, e->pid, 0,
				    W_EXITED | W_ALL | (e->kind == CTM_TGROUP_ZOMBIE ? W_NOWAIT : 0), 0),
			     "process %u, which has ended", e->pid);
	}
	while (news && SYS(rt_sigtimedwait, &news, 0, now, 8) > 0)
		;
}

/* Once every member has waited for its children, all helper tasks have exited. */
static void adoptions_await(struct restore *r)
{
	barrier_wait(r, &r->sync->adopted);
	if (SYS(getppid) != entry(r, r->me)->ppid)
		restore_fail(r, EBADMSG, "process %u: not adopted by its parent", r->pid);
	children_await(r, true);
}

/* A group ends with its last member, so a process that has created one moves last. */
static void group_join(struct restore *r, const struct ctm_tgroup_entry *e, bool created)
{
	if (created)
		barrier_arrive(r, &r->sync->entered);
	if (e->pgid == e->pid)
		return;
	if (created)
		await(&r->sync->entered, r->tree->members);
	restore_must(r, SYS(setpgid, 0, e->pgid), "process group %u", e->pgid);
	if (!created)
		barrier_arrive(r, &r->sync->entered);
}

/* Create this entry's children, session and group.  Return false if it must exit. */
static bool member_setup(struct restore *r)
{
	const struct ctm_tgroup_entry *e = entry(r, r->me);
	bool creates_group = group_exists(r, e->pid);

	r->pid = e->pid;
	r->threads = e->nthreads;
	r->table = table_last(r);
	if (any_adopted(r, r->pid))	/* until task_finish() */
		restore_must(r, sys_prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0), "child subreaper");
	children_clone(r, true);
	if (e->sid == e->pid) {
		restore_must(r, SYS(setsid), "session %u", e->sid);
		ptys_control(r);
	} else if (creates_group) {
		restore_must(r, SYS(setpgid, 0, 0), "process group %u", e->pid);
	}
	children_clone(r, false);
	barrier_wait(r, &r->sync->made);
	group_join(r, e, creates_group);
	barrier_wait(r, &r->sync->joined);
	ptys_foreground(r);
	if (e->kind != CTM_TGROUP_LIVE)
		return false;
	children_await(r, false);
	if (any_adopted(r, 0))
		adoptions_await(r);
	return true;
}

void tree_foreground(struct restore *r, int pgrp)
{
	if (r->tree && entry(r, r->me)->sid != 1)
		r->sync->foreground = pgrp;
}

static void member_start(void *arg)
{
	struct restore *r = arg;

	if (!member_setup(r)) {
		barrier_arrive(r, &r->sync->adopted);
		barrier_arrive(r, &r->sync->whole);
		exit_with_status(entry(r, r->me)->status);
	}
	if (r->threads > r->land.threads)
		restore_fail(r, EBADMSG, "process %u: %u threads", r->pid, r->threads);
	await(&r->sync->turn[r->me], 1);
	if (entry(r, r->me)->sid == 1 && entry(r, r->me)->pgid == (__u32)r->sync->foreground)
		restore_must(r, pty_foreground(r->slave, r->sync->foreground), "terminal: foreground");
	ptys_finish(r);
	files_pidfds(r);
	restore_member(r);
}

void tree_make(struct restore *r)
{
	sync_make(r);
	member_setup(r);
}

/* ---- turns --------------------------------------------------------------------------- */

void tree_next(struct restore *r, const struct ctm_rec_next *rec)
{
	unsigned int i;

	for (i = r->me + 1; r->tree && i < r->tree->members; i++)
		if (entry(r, i)->kind == CTM_TGROUP_LIVE)
			break;
	if (!r->tree || i == r->tree->members || entry(r, i)->pid != rec->pid ||
	    entry(r, i)->nthreads != rec->nthreads)
		restore_fail(r, EBADMSG, "image: process %u out of turn", rec->pid);
	__atomic_store_n(&r->sync->turn[i], 1, __ATOMIC_SEQ_CST);
	wake(&r->sync->turn[i]);
}

void tree_table(struct restore *r)
{
	__u32 *dev = &r->sync->dev[r->table];

	if (restore_fills_table(r)) {
		__atomic_store_n(dev, r->dev + 1, __ATOMIC_SEQ_CST);
		wake(dev);
	}
	while (!__atomic_load_n(dev, __ATOMIC_SEQ_CST))
		SYS(futex, dev, FUTEX_WAIT, 0, 0, 0, 0);
	r->dev = *dev - 1;
}

void tree_whole(struct restore *r)
{
	barrier_wait(r, &r->sync->whole);
}

bool tree_last(const struct restore *r)
{
	for (unsigned int i = r->me + 1; r->tree && i < r->tree->members; i++)
		if (entry(r, i)->kind == CTM_TGROUP_LIVE)
			return false;
	return true;
}
