// SPDX-License-Identifier: GPL-2.0
/*
 * The top level of explain and dump. The other files of dump/ each handle one kind of state.
 *
 * Explain asks each of them what would stop a migration. The dump asks again, because the process
 * has run in between, and then has each write its records in the order of core/image.h. The members
 * of the capsule are written one after another; the open files of all of them go with the first.
 */
#include <linux/delay.h>
#include <linux/pid_namespace.h>
#include <linux/sched/mm.h>
#include <linux/slab.h>

#include "base/strerror.h"
#include "compat/compat.h"
#include "core/devices.h"
#include "dump/internal.h"
#include "net/peers.h"
#include "process/capsule.h"
#include "process/clock.h"
#include "process/deadline.h"
#include "process/freeze.h"
#include "process/pids.h"
#include "process/raw_clock.h"
#include "process/usage.h"
#include "process/vanished.h"
#include "remote/changes.h"
#include "remote/file.h"
#include "remote/homefs.h"
#include "remote/journal.h"
#include "remote/nfs.h"
#include "signal/deliver.h"

/* How often a possibly transient obstacle is checked, at least 1 ms apart. */
#define UNSURE_TRIES	20
#define EXAMINE_MS	2000

/* ---- findings ---- */

static void explain_budget(struct ctm_explain_ctx *x)
{
	u64 hits = x->frozen ? 0 : ctm_expiry_budget_hits(x->p);

	if (hits)
		ctm_note(x, "note",
			 "its budget of processes is used up: %llu forks failed (EAGAIN)", hits);
}

static void explain_member(struct ctm_explain_ctx *x)
{
	if (x->leader->flags & PF_EXITING || x->leader->exit_state)
		return;			/* ctm_explain_tree() has reported it */
	ctm_explain_task(x);
	ctm_explain_creds(x);
	ctm_explain_ns(x);
	if (!x->fork)
		ctm_explain_timers(x);
	ctm_explain_mm(x);
}

int ctm_explain_process(struct ctm_explain_ctx *x)
{
	struct task_struct *top = x->leader;
	struct ctm_tgroups tree;
	struct ctm_tgroup *m;
	int err;

	x->top = top;
	if (x->leader->flags & PF_EXITING || x->leader->exit_state) {
		ctm_stop(x, "its main thread has ended");
		return 0;
	}
	/* A fork copies only the calling member. */
	err = x->fork ? ctm_tgroups_one(&tree, x->leader) : ctm_tgroups_get(&tree, x->p, x->leader);
	if (err == -E2BIG)
		ctm_stop(x, "has more than %u processes: cannot move", CTM_TGROUPS_MAX);
	else if (err == -ESRCH)
		ctm_stop(x, "it is ending");
	if (err)
		return err == -ENOMEM ? err : 0;
	x->leader = x->top = tree.m->leader;	/* another thread may represent it by now */
	if (!x->fork)
		ctm_explain_tree(x, &tree);
	ctm_each_tgroup(m, &tree) {
		x->leader = m->leader;
		explain_member(x);
	}
	x->leader = x->top;
	ctm_explain_sysv(x);
	ctm_explain_files(x, &tree);
	explain_budget(x);
	/* Running members can fork, exit and exec while they are examined. */
	x->unsure |= x->blockers && tree.n > 1 && !x->frozen;
	ctm_tgroups_put(&tree);
	x->leader = x->top = top;
	return 0;
}

int ctm_explain_beside(struct ctm_explain_ctx *x)
{
	int err;

	if (!ctm_mutex_lock(&x->p->examine_lock, EXAMINE_MS))
		return -EBUSY;
	err = ctm_explain_process(x);
	mutex_unlock(&x->p->examine_lock);
	return err;
}

/* ---- the image ---- */

int ctm_explain_frozen(struct ctm_explain_ctx *x)
{
	const struct ctm_explain_ctx again = *x;
	unsigned int tries = UNSURE_TRIES;
	int err;

	for (;;) {
		err = ctm_explain_process(x);
		if (err || !x->blockers || !x->unsure || !--tries)
			return err;
		usleep_range(1000, 3000);
		*x = again;
	}
}

/* The process has run since it was explained, so check it again now that it is frozen. */
static int check_again(struct ctm_dump *c)
{
	struct ctm_explain_ctx x = {
		.p = c->p, .leader = c->leader, .at_home = ctm_process_is_home(c->p),
		.frozen = true, .by = c->by,
		.fork = c->fork, .checkpoint = c->checkpoint,
	};
	unsigned int i;
	const char *bad;

	for (i = 0; i < c->ntasks; i++) {
		bad = c->self ? NULL : ctm_unsettled(c->tasks[i]);
		if (bad)
			return ctm_fail(c, -EAGAIN, "thread %.16s %s: try again", c->tasks[i]->comm,
					bad);
	}
	x.room = CTM_REASON_MAX;	/* only the first finding is needed */
	x.buf = c->buf;
	return ctm_explain_frozen(&x) ?: x.blockers ? ctm_fail(c, -EOPNOTSUPP, "%s", x.first) : 0;
}

/* Allow for threads that the process starts between BEGIN and the freeze. */
static unsigned int spare_threads(unsigned int threads)
{
	return min(threads / 4 + 4, CTM_THREADS_MAX - min(threads, CTM_THREADS_MAX));
}

int ctm_dump_hole(struct ctm_dump *c)
{
	unsigned int threads = 1;
	struct ctm_tgroups tree;
	struct ctm_tgroup *m;
	int err = c->fork ? ctm_tgroups_one(&tree, c->leader) :
		  ctm_tgroups_get(&tree, c->p, c->leader);

	if (err)
		return ctm_fail(c, err, "its processes cannot be listed: %s",
				ctm_error_string(err));
	if (!c->fork)
		ctm_each_tgroup(m, &tree)
			threads = max_t(unsigned int, threads, get_nr_threads(m->leader));
	/* During pre-copy the process has time to start any number. */
	threads = c->tracker ? CTM_THREADS_MAX : min(threads, CTM_THREADS_MAX);
	c->hole_len = CTM_HOLE_BYTES + (threads + spare_threads(threads)) * CTM_HOLE_PER_THREAD;
	err = ctm_tgroups_areas(&tree, false);
	if (err == -ESRCH)
		ctm_fail(c, err, "it is exiting");
	else if (err)
		ctm_fail(c, err, "its memory map cannot be read: %s", ctm_error_string(err));
	else
		err = ctm_tgroups_hole(&tree, c->hole_len, &c->hole);
	ctm_tgroups_put(&tree);
	return err ? ctm_fail(c, err, "its address space has no room for the restorer") : 0;
}

/* ---- the tasks to dump ---- */

/* Add the threads of @m to @s->tasks, main thread first. The process is frozen. */
static int hold_member(struct ctm_dump *c, struct ctm_dump_state *s, struct ctm_tgroup *m)
{
	unsigned int i;

	m->tasks = s->tasks + s->ntasks;
	for (i = 0; i < c->ntasks; i++) {
		struct task_struct *t = c->tasks[i];

		if (t->signal != m->leader->signal)
			continue;
		get_task_struct(t);
		m->tasks[m->ntasks++] = t;
		if (t == m->leader)
			swap(m->tasks[0], m->tasks[m->ntasks - 1]);
	}
	s->ntasks += m->ntasks;
	return m->ntasks && m->tasks[0] == m->leader ? 0 : -EAGAIN;
}

/* Frozen tasks cannot fork, but those that were exiting go on, so wait for them. */
static int get_tree(struct ctm_dump *c, struct ctm_tgroups *tree)
{
	unsigned int tries = UNSURE_TRIES;
	int err;

	if (c->fork)
		return ctm_tgroups_one(tree, c->leader);
	for (;;) {
		err = ctm_tgroups_get(tree, c->p, c->leader);
		if (err || !tree->unsettled || !--tries)
			return err;
		ctm_tgroups_put(tree);
		usleep_range(1000, 3000);
	}
}

static int hold_members(struct ctm_dump *c, struct ctm_dump_state *s)
{
	struct ctm_tgroup *m;
	int err = get_tree(c, &s->tree);

	if (err)
		return err;
	s->now = s->tree.m;
	s->tasks = kvcalloc(c->ntasks, sizeof(*s->tasks), GFP_KERNEL);
	if (!s->tasks)
		return -ENOMEM;
	ctm_each_tgroup(m, &s->tree) {
		err = hold_member(c, s, m);
		if (err)
			break;
	}
	if (err || s->ntasks != c->ntasks || s->tree.unsettled)
		return ctm_fail(c, -EAGAIN, "one of its processes is exiting: try again");
	rcu_read_lock();
	s->ns = task_active_pid_ns(c->leader);
	rcu_read_unlock();
	return s->ns ? 0 : -ESRCH;
}

/* Make @m the member whose records are written. */
static void select_member(struct ctm_dump *c, struct ctm_tgroup *m)
{
	ctm_state(c)->now = m;
	c->leader = m->leader;
}

static int check_hole(struct ctm_dump *c, struct ctm_tgroup *m)
{
	if (ctm_hole_ok(c->hole, c->hole_len, ctm_tgroup_threads(m)) &&
	    ctm_areas_free(&m->areas, c->hole, c->hole_len))
		return 0;
	c->outgrown = true;
	return ctm_fail(c, -EAGAIN,
			"it has outgrown the space reserved for the restorer: try again");
}

static int gather_member(struct ctm_dump *c, struct ctm_tgroup *m)
{
	int err = check_hole(c, m);
	unsigned int i;

	if (err)
		return err;
	for (i = 0; i < m->areas.n; i++)
		ctm_stage_classify(c, m, &m->areas.a[i]);
	m->mark = ctm_pending_mark_new(m);
	if (!IS_ERR(m->mark))
		return 0;
	err = PTR_ERR(m->mark);
	m->mark = NULL;
	return err;
}

static int gather_state(struct ctm_dump *c, struct ctm_dump_state *s)
{
	struct ctm_tgroup *m;
	int err = ctm_tgroups_areas(&s->tree, true);

	if (err)
		return err;
	if (c->fork)
		ctm_areas_fork(&s->tree.m[0].areas);
	s->files.fork = c->fork;
	s->files.checkpoint = c->checkpoint;
	s->files.p = c->p;
	s->files.at_home = ctm_process_is_home(c->p);
	s->files.c = c;
	s->files.frozen = true;
	err = ctm_files_get(&s->files, &s->tree);
	if (err)
		return err;
	ctm_each_tgroup(m, &s->tree) {
		err = gather_member(c, m);
		if (err)
			break;
	}
	return err;
}

/* ---- the records ---- */

/* A checkpoint may be the last chance to save the process. It waits, and then goes on. */
static bool publish_files(struct ctm_dump *c)
{
	unsigned long end = jiffies + 60 * HZ;

	while (!ctm_nfs_publish(c->p)) {
		if (!c->checkpoint || c->increment)
			return false;
		if (ctm_nfs_is_stuck() || time_after(jiffies, end) || schedule_timeout_killable(HZ))
			break;
	}
	return true;
}

static int put_head(struct ctm_dump *c, struct ctm_dump_state *s)
{
	struct ctm_rec_head h = {
		.magic = CTM_IMAGE_MAGIC, .version = CTM_IMAGE_VERSION,
		.flags = c->p->flags & ~(c->fork ? CTM_ADOPT_TTY : 0),
		.gpid = c->p->gpid, .epoch = c->p->epoch,
		.threads = ctm_tgroup_threads(s->now), .hole = c->hole, .hole_len = c->hole_len,
	};
	const struct ctm_abi abi = ctm_abi_self();
	s64 mono, boot, lead = ctm_raw_clock_lead(c->leader);
	void *xstate;
	u32 len;
	int err = ctm_xstate_get(c->leader, &xstate, &len);

	if (err)
		return ctm_fail(c, err, "its extended registers cannot be read");
	/* Only this node could find out later whether the silent home has kept its changes. */
	if (c->checkpoint && !c->increment && READ_ONCE(c->p->loss_unknown))
		h.flags |= CTM_ADOPT_LOSS;
	if (c->checkpoint && (ctm_vanished_is_missed(c->p) || ctm_rfiles_has_lost_input(c->p)))
		h.flags |= CTM_ADOPT_FILE_LOSS;
	/* Privileged programs start at home, so that is the CPU which they may rely on. */
	if (c->checkpoint && ctm_process_is_home(c->p) && ctm_beyond_baseline(c))
		h.flags &= ~CTM_ADOPT_CPU;
	h.xfeatures = ctm_xstate_features(xstate, len);
	h.xstate_size = len;
	kvfree(xstate);
	/* A forked child consists of the calling thread only. */
	h.leader = c->fork ? task_pid_nr_ns(c->leader, s->ns) : task_tgid_nr_ns(c->leader, s->ns);
	h.uid = from_kuid(&init_user_ns, task_uid(c->leader));
	if (!publish_files(c))		/* the destination checks its caches when it gets HEAD */
		return ctm_fail(c, -EBUSY,
				"its closed files are still being sent to an NFS server: try again");
	if (!ctm_homefs_await_writes(c->leader)) {
		if (!c->checkpoint || c->increment)
			return ctm_fail(c, -EAGAIN,
					"its home does not answer, and lacks changes to files");
		h.flags |= CTM_ADOPT_FILE_LOSS;
	}
	ctm_clock_offsets(c->leader, &mono, &boot);
	s->head_ns = ktime_get_ns();
	h.mono_ns = s->head_ns + mono;
	h.boot_ns = ktime_get_boottime_ns() + boot;
	memcpy(h.vdso_id, abi.vdso_id, sizeof(h.vdso_id));
	return ctm_put(c, CTM_REC_HEAD, &h, sizeof(h)) ?:
	       ctm_put_spare(c, CTM_REC_RAW_CLOCK, &lead, sizeof(lead));
}

/* The mark comes first, because it changes the flags in the HEAD record. */
static int put_head_and_mark(struct ctm_dump *c, struct ctm_dump_state *s)
{
	struct ctm_rec_mark m = {
		.home = ctm_home_of(c->p->gpid),
		.suspended = READ_ONCE(c->p->state) == CTM_STATE_SUSPENDED,
	};
	int err = ctm_journal_mark(c->p, &m.mark);
	struct ctm_peer_info home;
	const struct ctm_open *o;

	ctm_pipe_note_marked(&s->files);
	for (o = s->files.o; o < s->files.o + s->files.n; o++)
		ctm_changes_note_input(c->p, o->file);
	/* Without a mark, a restore takes nothing back. That is only good for a rescue. */
	if (err && (c->increment || (!ctm_peer_by_id(m.home, &home) &&
				     home.state != CTM_PEER_DEAD && home.state != CTM_PEER_LEFT)))
		return ctm_fail(c, -EHOSTUNREACH, "its home does not answer in time: try again");
	return put_head(c, s) ?: ctm_put_spare(c, CTM_REC_MARK, &m, sizeof(m));
}

static int put_tty(struct ctm_dump *c)
{
	return c->tty ? ctm_put(c, CTM_REC_TTY, c->tty, c->tty_len) : 0;
}

/* Record the ids of the signals applied or pending so far. Later ones go with the COMMIT. */
static int put_applied(struct ctm_dump *c)
{
	struct ctm_rec_applied *a = c->buf + sizeof(struct ctm_rec);
	/* A process restored from a checkpoint does not receive the same signals again. */
	unsigned int n = c->checkpoint ? 0 : ctm_signals_save(c->p, a);

	return n ? ctm_put_record(c, CTM_REC_APPLIED, 0, n * sizeof(*a)) : 0;
}

static int put_result(struct ctm_dump *c)
{
	struct ctm_rec_result *r = c->buf + sizeof(struct ctm_rec);

	memset(r, 0, sizeof(*r));
	spin_lock(&c->p->lock);
	r->len = c->p->result_len;
	memcpy(r->data, c->p->result, r->len);
	spin_unlock(&c->p->lock);
	return r->len ? ctm_put_record(c, CTM_REC_RESULT, 0, sizeof(*r)) : 0;
}

static int put_waits(struct ctm_dump *c)
{
	struct ctm_rec_waits w = { .took = c->p->took };

	return w.took ? ctm_put_spare(c, CTM_REC_WAITS, &w, sizeof(w)) : 0;
}

/* This comes last, so that the restorer has triggered the automounts of open files by then. */
static int put_devices(struct ctm_dump *c)
{
	struct ctm_devices *known = c->buf + sizeof(struct ctm_rec);

	ctm_devices_dump(c->p, c->leader, known);
	if (c->checkpoint)	/* its file systems may be mounted anew before the restore */
		known->boot = 0;
	else if (!ctm_homefs(c->p, c->fork, false) || ctm_is_rehomed(c->p->gpid))
		ctm_devices_leave_tmpfs(known);
	return ctm_put_record(c, CTM_REC_DEVICES, 0, ctm_devices_size(known->count));
}

static int put_last_child(struct ctm_dump *c)
{
	u64 gpid = READ_ONCE(c->p->last_child);

	return gpid ? ctm_put_spare(c, CTM_REC_LAST_CHILD, &gpid, sizeof(gpid)) : 0;
}

static bool is_uncollected(struct ctm_process *child, void *data)
{
	const struct ctm_process *parent = data;

	return child->parent == parent->gpid && !child->taken && child->gpid != parent->offered;
}

/* Only the home knows. Under another GPID, a wait would say that all have been collected. */
static int put_uncollected(struct ctm_dump *c)
{
	struct ctm_process **children;
	u64 count = 1;

	if (!c->checkpoint || !READ_ONCE(c->p->last_child))
		return 0;
	if (ctm_process_is_home(c->p)) {
		count = ctm_process_collect(is_uncollected, c->p, &children);
		ctm_process_collect_put(children, count);
	}
	return count ? ctm_put_spare(c, CTM_REC_UNCOLLECTED, &count, sizeof(count)) : 0;
}

/* Programs name files after their pids. A COMMIT has this too, but "recover" gets none. */
static int put_next_pid(struct ctm_dump *c)
{
	u64 next = ctm_pids_cursor(c->leader);

	return ctm_put_spare(c, CTM_REC_NEXT_PID, &next, sizeof(next));
}

static int put_cpuset(struct ctm_dump *c)
{
	if (!(ctm_process_needs(c->p, c->checkpoint) & CTM_NEEDS_CPUS))
		return 0;
	return ctm_put_spare(c, CTM_REC_CPUSET, c->p->cpuset, sizeof(c->p->cpuset));
}

static int put_cpusets(struct ctm_dump *c)
{
	return ctm_put_spare(c, CTM_REC_CPUSETS, c->p->cpusets, sizeof(c->p->cpusets));
}

static int put_end(struct ctm_dump *c)
{
	struct ctm_rec_end end = { .records = c->records, .pages = c->pages };

	return ctm_identities_check(c) ?: ctm_put(c, CTM_REC_END, &end, sizeof(end));
}

/* The references to the files have been counted. */
static int allow_examination(struct ctm_dump *c)
{
	if (ctm_state(c)->excludes_examination)
		mutex_unlock(&c->p->examine_lock);
	ctm_state(c)->excludes_examination = false;
	return 0;
}

typedef int (*step_fn)(struct ctm_dump *c);

static int put_steps(struct ctm_dump *c, const step_fn *step, unsigned int n)
{
	int err = 0;

	while (!err && n--)
		err = (*step++)(c);
	return err;
}

/* A child inherits no running timers, pending signals, result or children. */
static int put_fork(struct ctm_dump *c)
{
	static const step_fn steps[] = {
		ctm_dump_creds, ctm_dump_task, ctm_dump_rlimits, ctm_dump_mm, ctm_dump_platform,
		ctm_dump_files, allow_examination, ctm_dump_fds, ctm_dump_vmas, ctm_dump_sighand,
		ctm_dump_timers, ctm_dump_threads, ctm_dump_seccomp, ctm_dump_pages, ctm_dump_texts,
		put_devices, ctm_dump_inodes, put_end,
	};

	return put_steps(c, steps, ARRAY_SIZE(steps));
}

/* A restore sets the clocks back to HEAD, so a timer that expires in the dump would be early. */
static int take_all_timers(struct ctm_dump *c)
{
	struct ctm_tgroups *tree = &ctm_state(c)->tree;
	struct ctm_tgroup *m;
	int err = 0;

	for (m = tree->m; c->checkpoint && !err && m; m = ctm_tgroups_next(tree, m)) {
		select_member(c, m);
		err = ctm_timers_take(c);
	}
	select_member(c, tree->m);
	return err;
}

static int put_timers(struct ctm_dump *c)
{
	return (c->checkpoint ? 0 : ctm_timers_take(c)) ?: ctm_dump_timers(c);
}

static int put_all(struct ctm_dump *c)
{
	static const step_fn first[] = {
		take_all_timers, put_last_child, put_uncollected, put_next_pid, put_cpuset,
		put_cpusets, ctm_dump_tree, ctm_dump_creds,
	};
	static const step_fn task[] = { ctm_dump_task, ctm_dump_rlimits, ctm_dump_mm };
	static const step_fn files[] = {
		ctm_dump_platform, ctm_dump_files, allow_examination, ctm_dump_semaphores,
		ctm_dump_queues, ctm_dump_common, ctm_dump_fds, put_tty, ctm_dump_locals,
	};
	static const step_fn other_files[] = { ctm_dump_fds };
	static const step_fn memory[] = {
		ctm_dump_vmas, ctm_dump_sighand, put_timers,
		ctm_dump_usage, ctm_dump_threads, ctm_dump_seccomp, ctm_dump_pages,
		ctm_dump_texts, ctm_dump_pending,
	};
	static const step_fn last[] = {
		put_applied, put_result, put_waits, ctm_dump_seal, ctm_dump_mounts, put_devices,
		ctm_dump_inodes, put_end,
	};
	struct ctm_dump_state *s = ctm_state(c);
	struct ctm_tgroup *m;
	int err = put_steps(c, first, ARRAY_SIZE(first));

	for (m = s->tree.m; !err && m; m = ctm_tgroups_next(&s->tree, m)) {
		select_member(c, m);
		if (m != s->tree.m)
			err = ctm_dump_next(c) ?: ctm_use_creds_anew(c);
		if (!err)
			err = put_steps(c, task, ARRAY_SIZE(task));
		if (!err && m == s->tree.m)
			err = put_steps(c, files, ARRAY_SIZE(files));
		else if (!err)
			err = put_steps(c, other_files, ARRAY_SIZE(other_files));
		if (!err)
			err = put_steps(c, memory, ARRAY_SIZE(memory));
	}
	select_member(c, s->tree.m);
	return err ?: put_steps(c, last, ARRAY_SIZE(last));
}

static bool is_ending(struct task_struct *t)
{
	return t->flags & PF_EXITING || t->exit_state || fatal_signal_pending(t);
}

int ctm_dump_process(struct ctm_dump *c)
{
	struct ctm_dump_state *s;
	int err;

	if (WARN_ON_ONCE(c->priv || !c->buf || !c->why))
		return -EINVAL;
	c->priv = s = kzalloc(sizeof(*s), GFP_KERNEL);
	if (!s)
		return -ENOMEM;
	xa_init(&s->sent);
	xa_init(&s->common);
	c->records = 0;
	c->pages = 0;
	/* A user can stall an examination. The dump then at worst refuses a file. */
	s->excludes_examination = ctm_mutex_lock(&c->p->examine_lock, EXAMINE_MS);
	err = ctm_identities_take(c);
	if (!err && c->may_read)
		err = c->may_read(c);
	if (!err)
		err = check_again(c);
	if (!err)
		err = hold_members(c, s);
	if (!err)
		err = gather_state(c, s) ?: ctm_identities_check(c);
	if (!err)
		err = ctm_platform_check(c);
	if (!err)
		err = c->checkpoint ? put_head_and_mark(c, s) : put_head(c, s);
	if (!err)
		err = c->fork ? put_fork(c) : put_all(c);
	allow_examination(c);
	if (err == -ESRCH && s->tree.n > 1 && !is_ending(c->leader))
		return ctm_fail(c, -EAGAIN, "one of its processes is exiting: try again");
	if (err == -ESRCH)
		ctm_fail(c, err, "it is ending");
	return err;
}

void ctm_dump_done(struct ctm_dump *c)
{
	struct ctm_dump_state *s = c->priv;

	if (!s)
		return;
	c->priv = NULL;
	ctm_files_put(&s->files);
	ctm_creds_put(s);
	ctm_identities_put(s);
	ctm_tgroups_put(&s->tree);
	ctm_tasks_put(s->tasks, s->ntasks);
	xa_destroy(&s->sent);
	ctm_common_put(&s->common);
	kfree(s);
}
