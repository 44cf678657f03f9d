// SPDX-License-Identifier: GPL-2.0
/*
 * Process and thread attributes that have no file of their own: working directory, resource limits,
 * scheduling parameters and the like.
 *
 * Per-process state is in the signal_struct, which stays valid while any of its tasks is
 * referenced.
 */
#include <linux/cgroup.h>
#include <linux/fs_struct.h>
#include <linux/iocontext.h>
#include <linux/mm.h>
#include <linux/prctl.h>
#include <linux/ptrace.h>
#include <linux/sched/deadline.h>
#include <linux/sched/mm.h>
#include <linux/sched/prio.h>
#include <linux/sched/rt.h>
#include <linux/sched/signal.h>
#include <linux/sched/task.h>
#include <linux/sem.h>
#include <linux/slab.h>
#include <asm/processor.h>

#include "base/strerror.h"
#include "compat/compat.h"
#include "dump/internal.h"
#include "lifecycle/task_dirs.h"
#include "process/freeze.h"
#include "process/ptracer.h"
#include "process/usage.h"
#include "remote/homefs.h"

/* ---- migration blockers ---- */

static void check_sharing(struct ctm_explain_ctx *x)
{
	struct task_struct *g, *t, *l = x->leader;
	bool mm = false, files = false, fs = false, sighand = false, apart = false;

	rcu_read_lock();
	for_each_process_thread(g, t) {
		if (t->flags & (PF_EXITING | PF_KTHREAD))
			continue;
		if (t->signal == l->signal) {
			apart |= READ_ONCE(t->files) != READ_ONCE(l->files) ||
				 READ_ONCE(t->fs) != READ_ONCE(l->fs);
			continue;
		}
		mm |= READ_ONCE(t->mm) == READ_ONCE(l->mm);
		sighand |= rcu_access_pointer(t->sighand) == rcu_access_pointer(l->sighand);
		if (task_dfl_cgroup(t) == x->p->cgrp)
			continue;	/* pstree.c checks sharing between members */
		files |= READ_ONCE(t->files) == READ_ONCE(l->files);
		fs |= READ_ONCE(t->fs) == READ_ONCE(l->fs);
	}
	rcu_read_unlock();
	/*
	 * Both may be transient: a vfork(2) child wakes its parent before it releases the mm, and a
	 * thread may have just exited.
	 */
	x->unsure |= mm || apart;
	if (mm)
		ctm_stop(x, "shares its memory with another process: cannot move");
	if (files)
		ctm_stop(x, "shares its table of descriptors with a process outside: cannot move");
	if (fs)
		ctm_stop(x, "shares its working directory with a process outside: cannot move");
	if (sighand)
		ctm_stop(x, "shares its signal handlers with another process: cannot move");
	if (apart)
		ctm_stop(x, "its threads have different descriptors or directories: cannot move");
}

static const char *find_thread_blocker(struct task_struct *t, const struct task_struct *leader)
{
	if (t->ptrace)
		return "is being traced (debugger, strace)";
	if (t->flags & PF_IO_WORKER)
		return "is a worker of io_uring";
	if (ctm_has_undo(t))
		return "has SysV semaphores to undo";
	if (t->policy == SCHED_DEADLINE)
		return "runs under SCHED_DEADLINE";
	if (t->personality != leader->personality)
		return "has a personality(2) of its own";
	return ctm_seccomp_stop(t);
}

static void check_threads(struct ctm_explain_ctx *x)
{
	struct task_struct *t;
	const char *why = NULL;
	unsigned int n = 0, bound = 0;
	bool needs_build = false;
	char comm[TASK_COMM_LEN] = "";

	rcu_read_lock();
	for_each_thread(x->leader, t) {
		if (t->flags & PF_EXITING || (x->fork && t != x->leader))
			continue;
		n++;
		bound += ctm_thread_is_bound(x->p, t);
		needs_build |= x->reboot && x->at_home && task_is_stopped(t) && ctm_runs_vdso(t);
		x->reads_clock |= task_is_stopped(t) && ctm_reads_clock(t);
		if (!why)
			why = find_thread_blocker(t, x->leader);
		if (why && !comm[0])
			strscpy(comm, t->comm, sizeof(comm));
		ctm_explain_regs(x, t);
	}
	rcu_read_unlock();
	if (why)
		ctm_stop(x, "thread %s %s: cannot move", comm, why);
	if (needs_build)
		ctm_note(x, "reboot",
			 "with another kernel, a thread that is stopped in the vDSO: continue it for a moment");
	/* A restored srun only fails, and a script would go on without the results. */
	if (x->checkpoint && !strcmp(x->leader->comm, "srun"))
		ctm_stop(x,
			 "runs srun, whose tasks are Slurm's and would not be saved: start the program directly");
	else if (x->by && !x->at_home && !strcmp(x->leader->comm, "srun"))
		ctm_note(x, "note", CTM_EXPLAIN_UNSAVED "it runs srun");
	if (bound)
		ctm_note(x, "note",
			 "%u thread%s bound to some CPUs: it moves only to nodes that have all of this node's CPUs",
			 bound, bound == 1 ? " is" : "s are");
	if (n > CTM_THREADS_MAX)
		ctm_stop(x, "has %u threads: at most %u can move", n, CTM_THREADS_MAX);
}

static bool may_enter(struct task_struct *t, const struct path *dir)
{
	return ctm_fs_users(dir->dentry->d_sb) ||
	       (ctm_task_may(t, dir, MAY_EXEC) && ctm_may_reach(t, dir));
}

/* The file server has the rights of the job's user. A member of another user can inherit @dir. */
static bool view_lacks(const struct ctm_explain_ctx *x, const struct path *dir)
{
	const struct super_block *sb = dir->dentry->d_sb;
	u32 user = READ_ONCE(x->p->uid);

	return x->at_home && user && user == __kuid_val(task_euid(x->leader)) &&
	       ctm_homefs(x->p, x->fork, false) && ctm_fs_holds_files(sb) && !ctm_fs_shared(sb) &&
	       !ctm_fs_users(sb) && !ctm_may_reach(x->leader, dir);
}

static void check_cwd(struct ctm_explain_ctx *x)
{
	const char *why = NULL;
	struct path pwd;

	if (!ctm_cwd_of(x->leader, &pwd))
		return;
	if (x->at_home)
		ctm_explain_device(x, pwd.dentry->d_sb);
	if (!ctm_follow_rename(&pwd, x->leader, false, &x->follow_until))
		why = "was moved elsewhere by another node";
	else if (ctm_is_unmounted(x->leader, &pwd))
		why = "is on a file system that has been unmounted";
	else if (x->at_home && !x->checkpoint && ctm_is_covered(x->leader, &pwd))
		why = "has been covered by a mount";
	else if (ctm_is_of_outside_task(pwd.dentry))
		why = "is that of another program in /proc";
	else if (d_unlinked(pwd.dentry))
		why = ctm_dir_removed_refused(&pwd, x->leader);
	if (why)
		ctm_stop(x, "its working directory %s: cannot move", why);
	else if (x->checkpoint && !may_enter(x->leader, &pwd))
		ctm_stop(x, "its user may not enter its working directory again: %s",
			 ctm_refusal_text(true));
	else if (!x->checkpoint && view_lacks(x, &pwd))
		ctm_stop(x,
			 "its user may not search a directory above its working directory: cannot move");
	path_put(&pwd);
}

/* The restore opens the program with the rights of the process. */
static void check_program(struct ctm_explain_ctx *x)
{
	struct mm_struct *mm = get_task_mm(x->leader);
	struct file *exe = mm ? ctm_mm_exe_file(mm) : NULL;

	if (exe && !ctm_fs_users(file_inode(exe)->i_sb) && !ctm_is_removed(file_user_path(exe)) &&
	    !ctm_task_may(x->leader, file_user_path(exe), MAY_READ) &&
	    !ctm_task_may(x->top, file_user_path(exe), MAY_READ))
		ctm_note(x, "reboot", "a program that its user may not read: %pD", exe);
	if (exe)
		fput(exe);
	if (mm)
		mmput_async(mm);
}

static bool minds_hangup(struct task_struct *t)
{
	const struct sighand_struct *h = rcu_dereference(t->sighand);

	return h && READ_ONCE(h->action[SIGHUP - 1].sa.sa_handler) != SIG_IGN;
}

/*
 * After a hangup, the terminal's last foreground group gets SIGHUP when the session's leader exits.
 * The job's own terminal is hung up again after a migration.
 */
static void check_hangup(struct ctm_explain_ctx *x)
{
	struct sighand_struct *h;
	struct task_struct *t;
	unsigned long flags;
	bool is_due = false;
	struct pid *group;

	h = x->leader == x->top ? NULL : ctm_lock_sighand(x->leader, &flags);
	if (!h)
		return;
	group = get_pid(x->leader->signal->tty_old_pgrp);
	ctm_unlock_sighand(h, &flags);
	rcu_read_lock();
	do_each_pid_task(group, PIDTYPE_PGID, t) {
		is_due |= !same_thread_group(t, x->leader) && !t->exit_state && minds_hangup(t);
	} while_each_pid_task(group, PIDTYPE_PGID, t);
	rcu_read_unlock();
	put_pid(group);
	if (is_due)
		ctm_stop(x,
			 "its terminal has hung up, and its exit will send SIGHUP to others: try again");
}

void ctm_explain_task(struct ctm_explain_ctx *x)
{
	check_cwd(x);
	if (!x->fork) {
		check_sharing(x);
		check_hangup(x);
	}
	check_threads(x);
	if (x->reboot && x->at_home)
		check_program(x);
}

/* ---- records ---- */

static u32 stop_signal(struct signal_struct *sig)
{
	if (!(sig->flags & SIGNAL_STOP_STOPPED))
		return 0;
	/* The signal number is cleared once the parent has waited for the stop. */
	return sig->group_exit_code & 0x7f ? : SIGSTOP;
}

static bool is_mapped(const struct ctm_areas *as, const struct file *f)
{
	const struct ctm_area *a;

	for (a = as->a; a < as->a + as->n; a++)
		if (a->file && path_equal(file_user_path(a->file), file_user_path(f)))
			return true;
	return false;
}

/*
 * Store the executable's path if the destination has that file, or sees it in the view. A second
 * slash in front means that the host's own copy is the same. Returns the length, 0 or -ENOMEM.
 */
static int put_exe(struct ctm_dump *c, char *buf, char *scratch)
{
	struct file *exe = ctm_mm_exe_file(ctm_present(c)->areas.mm);
	bool view = ctm_homefs(c->p, c->fork, c->checkpoint);
	const struct ctm_file_ident *id = NULL;
	char *path = NULL;
	int len = 0;

	if (!exe)
		return 0;
	if (ctm_is_shmem(exe)) {	/* it has no path; the restorer finds it by its mapping */
		fput(exe);
		return 0;
	}
	/* The restore of a checkpoint refuses an executable that is not mapped. */
	if (c->checkpoint ? is_mapped(&ctm_present(c)->areas, exe) : !view || !ctm_in_view(exe))
		id = ctm_ident_have(c, file_user_path(exe));
	if (view && ctm_in_view(exe)) {
		u32 removed = 0;

		/* Its old name may be that of another program by now. */
		path = ctm_homefs_path(exe->f_path.dentry, scratch, &removed, NULL);
		if (!IS_ERR(path) && !removed)
			len = scnprintf(buf, CTM_PATH_MAX, "%s", path);
	} else if (id || (view && !d_unlinked(exe->f_path.dentry))) {
		bool own = view && id && id->flags & CTM_IDENT_MAPPED && ctm_is_installed(exe, id);

		path = ctm_path(file_user_path(exe), scratch);
		if (!IS_ERR(path))
			len = scnprintf(buf, CTM_PATH_MAX, "%s%s", own ? "/" : "", path);
	}
	fput(exe);
	return path == ERR_PTR(-ENOMEM) ? -ENOMEM : len;
}

static int put_cwd(struct ctm_dump *c, struct ctm_rec_task *r, char *scratch)
{
	struct path pwd;
	char *path;
	int len;

	task_lock(c->leader);
	if (!c->leader->fs) {
		task_unlock(c->leader);
		return -ESRCH;
	}
	r->umask = c->leader->fs->umask;
	get_fs_pwd(c->leader->fs, &pwd);
	task_unlock(c->leader);
	path = ctm_dir_path(&pwd, scratch, &r->cwd_removed, &r->cwd_ino);
	if (!ctm_homefs(c->p, c->fork, c->checkpoint))
		r->cwd_ino = 0;
	else if (!r->cwd_ino)
		r->cwd_ino = ctm_view_ino(&pwd, ctm_process_is_home(c->p));
	if (r->cwd_removed)
		r->cwd_mode = d_inode(pwd.dentry)->i_mode & S_IALLUGO;
	else
		r->cwd_owner = c->checkpoint ? __kuid_val(d_inode(pwd.dentry)->i_uid) + 1 : 0;
	path_put(&pwd);
	if (IS_ERR(path))
		return ctm_fail(c, PTR_ERR(path), "its working directory cannot be found: %s",
				PTR_ERR(path) == -ESTALE ? "its file server no longer has it" :
				ctm_error_string(PTR_ERR(path)));
	len = strlen(path);
	memcpy(r->paths, path, len);
	return len;
}

/* TIOCNOTTY takes the terminal from one process only, unless that leads the session. */
static bool has_left_terminal(struct task_struct *t)
{
	struct task_struct *first;
	bool ret;

	rcu_read_lock();
	first = pid_task(task_session(t), PIDTYPE_PID);
	ret = first && READ_ONCE(first->signal->tty) && !READ_ONCE(t->signal->tty);
	rcu_read_unlock();
	return ret;
}

int ctm_dump_task(struct ctm_dump *c)
{
	struct ctm_rec_task *r = c->buf + sizeof(struct ctm_rec);
	struct signal_struct *sig = c->leader->signal;
	char *scratch = kvmalloc(CTM_PATH_MAX, GFP_KERNEL);
	int len;

	if (!scratch)
		return -ENOMEM;
	len = put_cwd(c, r, scratch);
	if (len < 0) {
		kvfree(scratch);
		return len;
	}
	r->cwd_len = len;
	len = put_exe(c, r->paths + len, scratch);
	kvfree(scratch);
	if (len < 0)
		return len;
	r->exe_len = len;
	rcu_read_lock();
	/* A forked child is alone in its PID namespace, so it leads its own process group. */
	r->pgid = pid_nr_ns(c->fork ? task_pid(c->leader) : task_pgrp(c->leader), ctm_state(c)->ns);
	rcu_read_unlock();
	r->no_terminal = !c->fork && has_left_terminal(c->leader);
	r->personality = c->leader->personality;
	r->oom_score_adj = sig->oom_score_adj;
	r->oom_score_adj_min = sig->oom_score_adj_min;
	r->dumpable = ctm_task_dumpable(c->leader, ctm_present(c)->areas.mm);
	r->child_subreaper = !c->fork && sig->is_child_subreaper;
	r->ptracer = c->fork ? 0 : ctm_ptracer_of(c->leader);
	r->stopped = c->fork ? 0 : stop_signal(sig);
	ctm_present(c)->stopped = r->stopped;
	if (r->stopped)
		r->report = sig->group_exit_code ? 0 : CTM_REPORT_SEEN;
	else
		r->report = !c->fork && sig->flags & SIGNAL_STOP_CONTINUED ?
			    CTM_REPORT_CONTINUED : 0;
	return ctm_put_buf(c, CTM_REC_TASK, sizeof(*r) + r->cwd_len + r->exe_len);
}

int ctm_dump_rlimits(struct ctm_dump *c)
{
	struct ctm_rec_rlimits r;
	unsigned int i;

	BUILD_BUG_ON(ARRAY_SIZE(r.lim) != RLIM_NLIMITS);
	task_lock(c->leader);
	for (i = 0; i < RLIM_NLIMITS; i++) {
		r.lim[i].cur = c->leader->signal->rlim[i].rlim_cur;
		r.lim[i].max = c->leader->signal->rlim[i].rlim_max;
	}
	task_unlock(c->leader);
	return ctm_put(c, CTM_REC_RLIMITS, &r, sizeof(r));
}

static u32 ioprio_of(struct task_struct *t)
{
	u32 ioprio = 0;

	task_lock(t);
	if (t->io_context)
		ioprio = t->io_context->ioprio;
	task_unlock(t);
	return ioprio;
}

static void fill_cpus(struct task_struct *t, u64 *cpus)
{
	unsigned int cpu, n = min(nr_cpu_ids, CTM_CPUS_MAX);

	for (cpu = 0; cpu < n; cpu++)
		if (cpumask_test_cpu(cpu, &t->cpus_mask))
			cpus[cpu / 64] |= 1ull << cpu % 64;
}

/* Speculation controls that the thread set with prctl() or that came with a seccomp filter. */
static u32 speculation_of(struct task_struct *t)
{
	u32 store = 0, branch = 0;

	if (task_spec_ssb_force_disable(t))
		store = PR_SPEC_FORCE_DISABLE;
	else if (task_spec_ssb_noexec(t))
		store = PR_SPEC_DISABLE_NOEXEC;
	else if (task_spec_ssb_disable(t))
		store = PR_SPEC_DISABLE;
	if (task_spec_ib_force_disable(t))
		branch = PR_SPEC_FORCE_DISABLE;
	else if (task_spec_ib_disable(t))
		branch = PR_SPEC_DISABLE;
	return store | branch << CTM_SPECULATION_BITS;
}

/* As the kernel's sched_fork() does for SCHED_RESET_ON_FORK. */
static void reset_scheduling(struct ctm_rec_thread *r)
{
	r->policy &= ~CTM_SCHED_RESET_ON_FORK;
	if (r->rt_priority || r->nice < 0)
		r->nice = 0;
	if (r->rt_priority)
		r->policy = SCHED_NORMAL;
	r->rt_priority = 0;
}

/* Fill in a THREAD record, except for the registers and the signal mask. */
void ctm_thread_fill(struct ctm_dump *c, struct task_struct *t, struct ctm_rec_thread *r)
{
	r->tid = task_pid_nr_ns(t, ctm_state(c)->ns);
#ifdef CONFIG_RSEQ
	r->rseq = (unsigned long)ctm_task_rseq(t);
	r->rseq_sig = ctm_task_rseq_sig(t);
	r->rseq_len = r->rseq ? ctm_task_rseq_len(t) : 0;
#endif
	r->altstack_sp = t->sas_ss_sp;
	r->altstack_size = t->sas_ss_size;
	/* execve() removes the alternate stack but leaves its flags. */
	r->altstack_flags = t->sas_ss_size ? t->sas_ss_flags : SS_DISABLE;
	r->robust_list = (unsigned long)ctm_task_robust_list(t);
	r->clear_child_tid = (unsigned long)t->clear_child_tid;
	r->timerslack_ns = t->timer_slack_ns;
	r->policy = t->policy | (t->sched_reset_on_fork ? CTM_SCHED_RESET_ON_FORK : 0);
	r->nice = task_nice(t);
	r->rt_priority = t->rt_priority;
	r->ioprio = ioprio_of(t);
	if (c->fork && t->sched_reset_on_fork)
		reset_scheduling(r);
	r->pdeath_signal = c->fork ? 0 : t->pdeath_signal;
	r->speculation = speculation_of(t);
	get_task_comm(r->comm, t);
	if (ctm_thread_is_bound(c->p, t))
		fill_cpus(t, r->cpus);
}
