/* SPDX-License-Identifier: GPL-2.0 */
/*
 * pstree.c - several processes in one capsule
 *
 * When all open files are there, which every member will have by being forked, and before any
 * of its own memory is, the leader clones its children, these theirs, and so on: each with a
 * copy of the restorer and of all that it knows.  They meet twice, so that process groups can
 * be joined; then each waits for its turn to read its records, in the order of the TREE.
 *
 * An orphan that is in another session than its parent is cloned by one of that session, who ends;
 * the parent is a subreaper until then.  A tree that has such meets a third time.
 *
 * Of those that have one table of descriptors (CLONE_FILES) the last fills it, for the others need ours
 * in it as they are; these wait for that before they go on to their threads.
 *
 * What they share is struct tree_sync, in the hole.  Who fails ends the landing, and with it
 * the keeper and all that wait here.
 */
#include "restore.h"
#include <asm/errno.h>
#include <linux/futex.h>
#include <linux/prctl.h>

struct tree_sync {
	__u32 made, joined, adopted, whole;	/* entries that have got there */
	__u32 turn[CTM_TGROUPS_MAX];	/* 1: that entry may read.  A word each, or all would wake for each turn */
	__u32 dev[CTM_TGROUPS_MAX];	/* of who has filled a table: his r->dev, plus 1 */
};

static const struct ctm_tgroup_entry *entry(const struct restore *r, unsigned int i)
{
	return &r->tree->member[i];
}

/* do we clone it?  The leader does for the keeper */
static bool is_ours_to_make(const struct restore *r, unsigned int i)
{
	const struct ctm_tgroup_entry *e = entry(r, i);

	return e->via ? e->via == r->me : e->ppid == r->pid || (e->ppid == 1 && !r->me);
}

/* is there an orphan that @parent adopts, or with 0: that anybody does? */
static bool any_adopted(const struct restore *r, __u32 parent)
{
	for (unsigned int i = 1; i < r->tree->members; i++)
		if (entry(r, i)->via && (!parent || entry(r, i)->ppid == parent))
			return true;
	return false;
}

/* the first entry with the table of descriptors that entry @i has; parents come before children */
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

/* ---- meeting --------------------------------------------------------------------- */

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

static void arrive(struct restore *r, __u32 *word)
{
	if (__atomic_add_fetch(word, 1, __ATOMIC_SEQ_CST) == r->tree->members)
		wake(word);
}

/* until all entries are here */
static void meet(struct restore *r, __u32 *word)
{
	arrive(r, word);
	await(word, r->tree->members);
}

static void sync_make(struct restore *r)
{
	__u64 at = restore_pages(r, sizeof(*r->sync));

	restore_must(r, sys_mmap(at, sizeof(*r->sync), PROT_READ | PROT_WRITE,
				 MAP_SHARED | MAP_ANONYMOUS | MAP_FIXED, -1, 0), "tree: memory");
	r->sync = (struct tree_sync *)at;
}

/* ---- becoming one ------------------------------------------------------------------ */

static void member_start(void *arg);

/* on a stack that is empty again, for the tree may be deep */
static void member_clone(struct restore *r, unsigned int i)
{
	const struct ctm_tgroup_entry *e = entry(r, i);
	bool orphan = e->ppid == 1 && !e->via;		/* the keeper is the leader's parent, too */
	__s32 pid = e->pid;
	struct clone_args args = {
		.flags = (orphan ? CLONE_PARENT : 0) | (e->shares & CTM_SHARES_FILES ? CLONE_FILES : 0) |
			 (e->shares & CTM_SHARES_FS ? CLONE_FS : 0),
		.exit_signal = orphan ? 0 : e->exit_signal,	/* an orphan has its parent's */
		.set_tid = (__u64)&pid,
		.set_tid_size = 1,
	};

	if (restore_must(r, SYS(clone3, &args, sizeof(args)), "process %d", pid))
		return;
	r->me = i;
	stack_jump(r->stack, member_start, r);
}

/* is it cloned before our setsid(2): one of the keeper, or a child that we have left in our old session? */
static bool is_early(const struct restore *r, const struct ctm_tgroup_entry *e)
{
	return (e->ppid == 1 && !e->via) || (e->sid != entry(r, r->me)->sid && e->sid != e->pid);
}

static void children_clone(struct restore *r, bool early)
{
	for (unsigned int i = r->me + 1; i < r->tree->members; i++)
		if (is_ours_to_make(r, i) && is_early(r, entry(r, i)) == early)
			member_clone(r, i);
}

/* as @status says, without a core file: the keeper lets none be written */
static __attribute__((noreturn)) void end_as(struct restore *r, __u32 status)
{
	__u64 none = 0;

	if (status & 0x7f) {
		sys_prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);		/* a core_pattern with a pipe asks for no limit */
		SYS(rt_sigprocmask, SIG_SETMASK, &none, 0, 8);
		SYS(kill, r->pid, status & 0x7f);
	}
	sys_exit(status >> 8 & 0xff);
}

/* Those that are to be zombies are; that they ended is no news to anybody. */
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

/* Those that made orphans have ended when all have awaited their children. */
static void adoptions_await(struct restore *r)
{
	meet(r, &r->sync->adopted);
	if (SYS(getppid) != entry(r, r->me)->ppid)
		restore_fail(r, EBADMSG, "process %u: not adopted by its parent", r->pid);
	children_await(r, true);
}

/* Return: it is one that goes on, and all others are there */
static bool become(struct restore *r)
{
	const struct ctm_tgroup_entry *e = entry(r, r->me);

	r->pid = e->pid;
	r->threads = e->nthreads;
	r->table = table_last(r);
	if (any_adopted(r, r->pid))	/* until task_finish() */
		restore_must(r, sys_prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0), "child subreaper");
	children_clone(r, true);
	if (e->sid == e->pid) {
		restore_must(r, SYS(setsid), "session %u", e->sid);
		ptys_control(r);
	} else if (e->pgid == e->pid) {
		restore_must(r, SYS(setpgid, 0, 0), "process group %u", e->pgid);
	}
	children_clone(r, false);
	meet(r, &r->sync->made);
	if (e->pgid != e->pid)
		restore_must(r, SYS(setpgid, 0, e->pgid), "process group %u", e->pgid);
	meet(r, &r->sync->joined);
	ptys_foreground(r);
	if (e->kind != CTM_TGROUP_LIVE)
		return false;
	children_await(r, false);
	if (any_adopted(r, 0))
		adoptions_await(r);
	return true;
}

static void member_start(void *arg)
{
	struct restore *r = arg;

	if (!become(r)) {
		arrive(r, &r->sync->adopted);
		arrive(r, &r->sync->whole);
		end_as(r, entry(r, r->me)->status);
	}
	if (r->threads > r->land.threads)
		restore_fail(r, EBADMSG, "process %u: %u threads", r->pid, r->threads);
	await(&r->sync->turn[r->me], 1);
	ptys_finish(r);
	files_pidfds(r);
	restore_member(r);
}

void tree_make(struct restore *r)
{
	sync_make(r);
	become(r);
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
	meet(r, &r->sync->whole);
}

bool tree_last(const struct restore *r)
{
	for (unsigned int i = r->me + 1; r->tree && i < r->tree->members; i++)
		if (entry(r, i)->kind == CTM_TGROUP_LIVE)
			return false;
	return true;
}
