// SPDX-License-Identifier: GPL-2.0
/*
 * The last step of a restore: the restored threads wait for the verdict (run or abort), and then
 * return to the program with its registers, signals and timeouts.  This file also enforces the
 * restore invariant, which is stated at "the last wait" below.
 */
#include <linux/delay.h>
#include <linux/fdtable.h>
#include <linux/file.h>
#include <linux/mm.h>
#include <linux/pid_namespace.h>
#include <linux/ptrace.h>
#include <linux/rseq.h>
#include <linux/sched/signal.h>
#include <linux/sched/task.h>
#include <linux/sched/task_stack.h>
#include <linux/uaccess.h>

#include "base/fault.h"
#include "base/strerror.h"
#include "base/trace.h"
#include "compat/compat.h"
#include "dump/dump.h"
#include "migrate/dest_internal.h"
#include "net/peers.h"
#include "process/clock.h"
#include "process/deadline.h"
#include "process/format.h"
#include "process/freeze.h"
#include "process/partial.h"
#include "process/timeouts.h"
#include "process/watchdog.h"
#include "remote/changes.h"
#include "remote/file.h"
#include "remote/homefs.h"
#include "remote/locals.h"

#define STACK_ROOM_MAX	(512ul << 30)	/* within the range of address randomization */
#define GO_MS		10000
#define STOP_MS		1000
#define RSEQ_MIN_LEN	32	/* the smallest rseq area; all kernels accept it */

/* ---- the seccomp bypass page ---- */

/*
 * A restorer that has installed one of the program's filters cannot rely on any system call, so it
 * enters through a page fault. It leaves the restorer's address range only through
 * resume_thread(), or by exiting.
 */
static vm_fault_t bypass_page_fault(struct vm_fault *vmf)
{
	struct ctm_mig_dst *l = vmf->vma->vm_private_data;	/* pinned by the VMA's file */
	struct pt_regs *regs = task_pt_regs(current);

	if (!(vmf->flags & FAULT_FLAG_USER) || READ_ONCE(l->verdict) == GO ||
	    task_active_pid_ns(current) != ns_of_pid(l->keeper_pid) || regs->ax >= TASK_SIZE_MAX)
		return VM_FAULT_SIGBUS;
	if (test_syscall_work(SECCOMP))
		WRITE_ONCE(l->seccomp_bit_seen, true);
	clear_syscall_work(SECCOMP);
	regs->ip = regs->ax;
	return VM_FAULT_NOPAGE;
}

int ctm_mig_dst_mmap(struct ctm_mig_dst *l, struct vm_area_struct *vma)
{
	static const struct vm_operations_struct bypass_ops = { .fault = bypass_page_fault };

	if (!capable(CAP_SYS_ADMIN))
		return -EPERM;
	vma->vm_ops = &bypass_ops;
	vma->vm_private_data = l;
	return 0;
}

/* ---- the last wait ---- */

/*
 * The restore invariant: while any thread of a restore holds a capability that the program does
 * not have, or is exempt from seccomp, no code of the image runs, and the kernel follows no
 * pointer of the image.  The last wait enforces it in three steps:
 *
 * 1. validate_thread() admits a thread only if it has dropped the restorer's capabilities and
 *    has nothing registered that the image or its owner can steer.  The restore is PREPARED when
 *    all threads of all members have been admitted.
 * 2. await_go() holds every thread until no thread will return to the restorer again.
 * 3. resume_thread() ends the seccomp exemption and removes the restorer.  Only then does it
 *    install the program's pointers, registers and signal mask, and make the process dumpable.
 */

static bool in_hole(const struct ctm_mig_dst *l, const void __user *p)
{
	return (unsigned long)p - l->head.hole < l->head.hole_len;
}

/* Return: how the current thread violates the restore invariant, or NULL */
static const char *validate_thread(struct ctm_mig_dst *l)
{
	unsigned long set = xa_to_value(xa_load(&l->thread_sets, task_pid_vnr(current)));
	const void __user *rseq = ctm_task_rseq(current);
	sigset_t open;

	if (ctm_cap_u64(current_cred()->cap_permitted) & ~l->caps[set])
		return "the restorer has not dropped its capabilities";
	/* resume_thread() can end the exemption only if that bit is what seccomp(2) had set. */
	if (current->seccomp.mode && !test_syscall_work(SECCOMP) && !READ_ONCE(l->seccomp_bit_seen))
		return "this kernel enables seccomp filters in an unknown way";
	if (ctm_task_dumpable(current, current->mm))
		return "the restorer is dumpable";
	if ((rseq && !in_hole(l, rseq)) || ctm_task_robust_list(current) ||
	    current->clear_child_tid)
		return "the restorer has registered a pointer of the program";
	siginitsetinv(&open, sigmask(SIGKILL) | sigmask(SIGSTOP));
	sigandnsets(&open, &open, &current->blocked);
	return sigisemptyset(&open) ? NULL : "the restorer has unblocked a signal";
}

/**
 * struct last_wait - what one thread brings to the last wait
 * @arg: the argument of the call
 * @rseq: the start of the restorer's rseq area, as the kernel has filled it in
 */
struct last_wait {
	struct ctm_last_wait arg;
	struct rseq rseq;
};

/*
 * The restorer has registered an rseq area of its own with the program's length and signature.
 * The kernel writes the fields only when they change, so the program's area takes them over.
 * A fault here is the program's own: the kernel answers it with SIGSEGV at the next update.
 */
static void install_rseq(struct last_wait *w)
{
	struct rseq __user *area = u64_to_user_ptr(w->arg.rseq);

	if (!ctm_task_rseq(current))
		return;
	ctm_task_rseq(current) = area;
	if (get_user(w->rseq.rseq_cs, &area->rseq_cs) || copy_to_user(area, &w->rseq, RSEQ_MIN_LEN))
		pr_debug("continuum: cannot write the rseq area of thread %d\n", current->pid);
}

static void install_pointers(struct last_wait *w)
{
	install_rseq(w);
	ctm_task_robust_list(current) = u64_to_user_ptr(w->arg.robust_list);
	current->clear_child_tid = u64_to_user_ptr(w->arg.clear_child_tid);
}

#define USER_FLAGS	(X86_EFLAGS_CF | X86_EFLAGS_PF | X86_EFLAGS_AF | X86_EFLAGS_ZF | \
			 X86_EFLAGS_SF | X86_EFLAGS_TF | X86_EFLAGS_DF | X86_EFLAGS_OF | \
			 X86_EFLAGS_RF | X86_EFLAGS_AC | X86_EFLAGS_ID | X86_EFLAGS_NT)

static bool regs_good(const struct ctm_regs *r)
{
	return r->ip < TASK_SIZE_MAX && r->sp < TASK_SIZE_MAX && r->ds <= 0xffff && r->es <= 0xffff;
}

static void set_regs(const struct ctm_regs *r)
{
	struct pt_regs *to = task_pt_regs(current);

	to->r15 = r->r15;
	to->r14 = r->r14;
	to->r13 = r->r13;
	to->r12 = r->r12;
	to->bp = r->bp;
	to->bx = r->bx;
	to->r11 = r->r11;
	to->r10 = r->r10;
	to->r9 = r->r9;
	to->r8 = r->r8;
	to->cx = r->cx;
	to->dx = r->dx;
	to->si = r->si;
	to->di = r->di;
	to->ip = r->ip;
	to->sp = r->sp;
	to->flags = (to->flags & ~USER_FLAGS) | (r->flags & USER_FLAGS);
	to->orig_ax = r->orig_ax;
}

/* Return the nanoseconds until @deadline on @clock, in the current time namespace. */
static s64 time_left(u32 clock, s64 deadline)
{
	s64 mono, boot, now;

	ctm_clock_offsets(current, &mono, &boot);
	switch (clock) {
	case CLOCK_REALTIME:
		now = ktime_get_real_ns();
		break;
	case CLOCK_TAI:
		now = ktime_get_clocktai_ns();
		break;
	case CLOCK_BOOTTIME:
		now = ktime_get_boottime_ns() + boot;
		break;
	default:
		now = ktime_get_ns() + mono;
	}
	return deadline - now;
}

static u64 *timeout_reg(struct ctm_regs *r, enum ctm_timeout_reg reg)
{
	switch (reg) {
	case CTM_TIMEOUT_DX:
		return (u64 *)&r->dx;
	case CTM_TIMEOUT_R10:
		return (u64 *)&r->r10;
	default:
		return (u64 *)&r->r8;
	}
}

/* Store nanosleep's remaining time, as the kernel does in case a signal handler ends the call. */
static void store_remaining(const struct ctm_land_thread *t, s64 ns)
{
	u64 to = t->regs.orig_ax == __NR_nanosleep ? t->regs.si : t->regs.r10;
	struct timespec64 ts = ns_to_timespec64(max(ns, 1ll));
	struct __kernel_timespec left = { ts.tv_sec, ts.tv_nsec };

	if (to && copy_to_user((void __user *)to, &left, sizeof(left)))
		return;			/* the program passed a bad pointer; ignore it */
}

/* Install the registers, so that an interrupted system call restarts with its remaining time. */
static void set_regs_and_timeout(struct ctm_land_thread *t, bool stops)
{
	s64 left = time_left(t->restart_clock, t->deadline_ns);
	const struct ctm_timeout *to = ctm_call_timeout(t->regs.orig_ax);

	/* Without a usable stack, the full timeout restarts. */
	if (t->restart == CTM_RESTART_CALL && to)
		ctm_timeout_set(current, to, timeout_reg(&t->regs, to->reg), t->regs.sp, left);
	set_regs(&t->regs);
	if (t->restart == CTM_RESTART_NANOSLEEP)
		store_remaining(t, left);
	else if (t->restart != CTM_RESTART_POLL && t->restart != CTM_RESTART_FUTEX)
		return;
	ctm_sleep_set(t->regs.orig_ax, left);
	if (stops)		/* the time runs on until the thread is continued */
		t->restart = CTM_RESTART_PARTIAL;
}

static long resume_partial(const struct ctm_land_thread *t)
{
	struct ctm_partial call = { .nr = t->regs.orig_ax, .done = t->done };

	if (t->deadline_ns)
		call.deadline = ktime_get_ns() +
				max(time_left(t->restart_clock, t->deadline_ns), 0ll);
	return ctm_partial_resume(&call);
}

static int is_file(const void *want, struct file *f, unsigned int fd)
{
	return f == want ? fd + 1 : 0;
}

/* Close the restorer's descriptor of the keeper's file. */
static void close_restorer_fd(struct file *file)
{
	int fd = iterate_fd(current->files, 0, is_file, file);

	if (fd)
		close_fd(fd - 1);
}

static sigset_t signal_set(u64 bits)
{
	sigset_t set;

	BUILD_BUG_ON(sizeof(set) != sizeof(bits));
	memcpy(&set, &bits, sizeof(set));
	sigdelsetmask(&set, sigmask(SIGKILL) | sigmask(SIGSTOP));
	return set;
}

static void set_mask(const struct ctm_land_thread *t)
{
	bool waits = t->flags & CTM_LAND_WAITMASK;
	sigset_t mask = signal_set(waits ? t->waitmask : t->sigmask);

	if (waits) {
		current->saved_sigmask = signal_set(t->sigmask);
		set_restore_sigmask();
	}
	sigprocmask(SIG_SETMASK, &mask, NULL);
}

/* Return the COMMIT's signals. There are none after an operator's RECOVER. */
static const struct ctm_rec_pending *commit_pending(const struct ctm_mig_dst *l, unsigned int *n)
{
	*n = l->commit ? le32_to_cpu(l->commit->npending) : 0;
	return l->commit ? l->commit->pending : NULL;
}

/* Queue the COMMIT's signals that are directed at the current thread. */
static void queue_thread_signals(struct ctm_mig_dst *l)
{
	unsigned int n;
	const struct ctm_rec_pending *v = commit_pending(l, &n), *end = v + n;
	pid_t tid = task_pid_vnr(current);
	struct kernel_siginfo info;

	for (; v < end; v++) {
		if (v->tid != tid || v->signo == SIGSTOP)
			continue;
		memcpy(&info, v->siginfo, sizeof(info));
		if (send_sig_info(v->signo, &info, current))
			send_sig(v->signo, current, 1);	/* no room for its siginfo */
	}
}

static u32 pending_tid_of(const struct ctm_mig_dst *l, const struct restored_group *g)
{
	return g->pid == le32_to_cpu(l->begin.leader) ? 0 : CTM_PENDING_GROUP | g->pid;
}

static void end_queueing(struct ctm_mig_dst *l, struct restored_group *g)
{
	lockdep_assert_held(&l->todo.lock);
	if (!g->queueing)
		return;
	g->queueing = false;
	WRITE_ONCE(l->queuers, l->queuers - 1);
	if (!l->queuers)
		wake_up_all(&l->wait);
}

/* A member that was killed while it queued signals must not hold up the others. */
static void drop_dead_queuers(struct ctm_mig_dst *l)
{
	struct restored_group *g;

	mutex_lock(&l->todo.lock);
	list_for_each_entry(g, &l->groups, list)
		if (g->queueing && !ctm_dest_member_alive(l, g->pid))
			end_queueing(l, g);
	mutex_unlock(&l->todo.lock);
}

/*
 * Return the next process-wide signal that the main thread must queue, or 0. Only the process
 * itself can queue a signal with the original sender. If it fails to, send one without siginfo.
 */
static int next_shared_signal(struct ctm_mig_dst *l, struct restored_group *g)
{
	unsigned int n;
	const struct ctm_rec_pending *v = commit_pending(l, &n);
	void __user *to = (void __user *)(task_pt_regs(current)->sp - CTM_SEEK_SIGINFO);

	if (g->queued &&
	    !sigismember(&current->signal->shared_pending.signal, v[g->queued - 1].signo))
		kill_pid(g->tgid, v[g->queued - 1].signo, 1);
	while (g->queued < n) {
		const struct ctm_rec_pending *next = &v[g->queued++];

		if (next->tid != pending_tid_of(l, g) || next->signo == SIGSTOP)
			continue;
		if (!copy_to_user(to, next->siginfo, sizeof(next->siginfo)))
			return next->signo;
		kill_pid(g->tgid, next->signo, 1);
	}
	/* The leader's parent is a new keeper, which has seen nothing yet. */
	if (g->stops || g->report)
		ctm_group_stop(g->stops, !g->was_stopped || !pending_tid_of(l, g),
			       g->report == CTM_REPORT_SEEN && pending_tid_of(l, g));
	mutex_lock(&l->todo.lock);
	end_queueing(l, g);
	mutex_unlock(&l->todo.lock);
	return 0;
}

/* Abroad, the journal saw each page that was written back. Here it sees no write to a mapping. */
static bool comes_home(const struct ctm_mig_dst *l)
{
	return !l->order && READ_ONCE(l->p->flags) & CTM_ADOPT_SAVED && ctm_process_is_home(l->p);
}

/* execve(2) has left room for the keeper's stack limit. New mappings must respect the program's. */
static void leave_stack_room(struct mm_struct *mm)
{
	unsigned long room = min_t(unsigned long, rlimit(RLIMIT_STACK), STACK_ROOM_MAX) + SZ_2M;
	unsigned long stack = READ_ONCE(mm->start_stack);

	if (stack < DEFAULT_MAP_WINDOW / 2 || mmap_write_lock_killable(mm))
		return;
	/* For "setarch -R", see mmap_base() in arch/x86/mm/mmap.c. */
	if (current->personality & ADDR_NO_RANDOMIZE && mm->mmap_base > DEFAULT_MAP_WINDOW / 2)
		mm->mmap_base = DEFAULT_MAP_WINDOW - SZ_128M;
	mm->mmap_base = min(mm->mmap_base, (stack - room) & PAGE_MASK);
	mmap_write_unlock(mm);
}

/* The first thread to leave does this for its process, so the program never sees the restorer. */
static void remove_restorer(struct ctm_mig_dst *l, struct restored_group *g, struct file *file)
{
	mutex_lock(&g->table->remove_lock);
	if (!g->table->closed)
		close_restorer_fd(file);
	g->table->closed = true;
	if (!g->unmapped) {
		vm_munmap(l->head.hole, l->head.hole_len);
		leave_stack_room(current->mm);
		/* The restorer has held the memory of other members too. */
		reset_mm_hiwater_rss(current->mm);
		current->mm->hiwater_vm = 0;
		if (g->dumpable)
			ctm_make_dumpable();
		ctm_changes_note_mappings(comes_home(l));
		if (atomic_dec_and_test(&l->restorers))
			wake_up_all(&l->wait);
	}
	g->unmapped = true;
	mutex_unlock(&g->table->remove_lock);
}

/*
 * A member may use process_vm_readv(2) or /proc on another one at once, as Open MPI does. That
 * fails while the other one is a restorer. A member that stops again leaves first, and cannot wait.
 */
static void await_other_members(struct ctm_mig_dst *l, const struct restored_group *g)
{
	if (!g->stops)
		wait_event_killable_timeout(l->wait,
					    !atomic_read(&l->restorers) || READ_ONCE(l->killed),
					    msecs_to_jiffies(GO_MS / 2));
}

/* The C library keeps the thread's id at clear_child_tid. fork(2) has the kernel update it, too. */
static void update_cached_tid(struct ctm_mig_dst *l)
{
	int __user *at = current->clear_child_tid;
	int tid;

	if (l->image_pid && at && !get_user(tid, at) && tid == l->image_pid)
		put_user(task_pid_vnr(current), at);
}

/*
 * The kernel gives a signal to the main thread if that does not block it, and programs rely on this
 * to end that thread's wait. But any thread takes a signal that is pending when it unblocks it.
 */
static void yield_to_main_thread(void)
{
	const sigset_t *pending = &current->signal->shared_pending.signal;
	const sigset_t *blocked = &current->group_leader->blocked;
	unsigned long until = jiffies + msecs_to_jiffies(STOP_MS);

	while (READ_ONCE(pending->sig[0]) & ~READ_ONCE(blocked->sig[0]) &&
	       !signal_pending(current) && time_before(jiffies, until))
		usleep_range(200, 1000);
}

static bool arrives_suspended(const struct ctm_mig_dst *l)
{
	return le32_to_cpu(l->offer.flags) & CTM_HO_OFFER_SUSPENDED;
}

static loff_t resume_thread(struct ctm_mig_dst *l, struct restored_group *g, struct file *file,
			    struct last_wait *w)
{
	struct ctm_land_thread *t = &w->arg.thread;
	bool all;

	ctm_fault("resume", "thread");
	if (current->seccomp.mode)
		set_syscall_work(SECCOMP);
	remove_restorer(l, g, file);
	await_other_members(l, g);
	if (thread_group_leader(current))
		ctm_watchdogs_set(current, CTM_WATCHDOG_START);
	install_pointers(w);
	update_cached_tid(l);
	queue_thread_signals(l);
	/* Without its index, the child would repeat the work of another. */
	if (l->index_at && copy_to_user(u64_to_user_ptr(l->index_at), &l->index, sizeof(l->index)))
		send_sig(SIGKILL, current, 1);
	set_regs_and_timeout(t, g->stops || arrives_suspended(l));
	if (t->restart == CTM_RESTART_PARTIAL)
		t->regs.ax = resume_partial(t);
	if (!thread_group_leader(current) && !g->stops)
		yield_to_main_thread();
	set_mask(t);
	/* Only the signal delivery path restarts calls and restores the saved mask. */
	if ((s64)t->regs.orig_ax >= 0 || g->stops)
		set_thread_flag(TIF_SIGPENDING);

	mutex_lock(&l->todo.lock);
	all = ++l->gone == l->threads;
	WRITE_ONCE(g->main_left, true);
	mutex_unlock(&l->todo.lock);
	if (all)
		ctm_trace_phase(&l->m.id, CTM_PHASE_RUNNING);
	if (all || (thread_group_leader(current) && !thread_group_empty(current)))
		wake_up_all(&l->wait);
	return t->regs.ax;
}

/* Return current's process, or NULL if it is not in the capsule. The caller holds todo.lock. */
static struct restored_group *group_of(struct ctm_mig_dst *l)
{
	struct restored_group *g;

	if (task_active_pid_ns(current) != ns_of_pid(l->keeper_pid))
		return NULL;
	list_for_each_entry(g, &l->groups, list)
		if (g->pid == task_tgid_vnr(current))
			return g;
	return NULL;
}

/* Count a thread into the last wait; the last one triggers PREPARED. NULL: not a member. */
static struct restored_group *enter_last_wait(struct ctm_mig_dst *l)
{
	struct restored_group *g;
	bool built = false;

	mutex_lock(&l->todo.lock);
	g = group_of(l);
	if (g) {
		if (!g->tgid) {
			g->tgid = get_pid(task_tgid(current));
			atomic_inc(&l->restorers);
		}
		if (!l->leader && !pending_tid_of(l, g))
			l->leader = get_pid(g->tgid);
		g->files = current->files;
		if (!l->waiting++)
			ctm_trace_phase(&l->m.id, CTM_PHASE_WAITING);
		built = l->waiting == l->threads && l->leader && l->end_read && !l->built;
		l->built |= built;
	}
	mutex_unlock(&l->todo.lock);
	if (built && ctm_offer_is_trial(&l->offer)) {
		ctm_dest_fail(l, CTM_HO_TRIAL_PASSED, "it was a trial");
	} else if (built) {
		ctm_locals_resume(l->p);
		ctm_trace_phase(&l->m.id, CTM_PHASE_BUILT);
		ctm_dest_event(l, CTM_HO_EV_BUILT, 0);
	}
	return g;
}

/* Check whether current is the leader's main thread. */
static bool is_leader_thread(struct ctm_mig_dst *l)
{
	return task_pid_vnr(current) == le32_to_cpu(l->begin.leader);
}

static int restore_texts(struct ctm_mig_dst *l)
{
	struct restored_group *g;

	mutex_lock(&l->todo.lock);
	g = group_of(l);
	mutex_unlock(&l->todo.lock);
	return g && thread_group_leader(current) ? ctm_texts_restore(g->texts, g->texts_size) : 0;
}

/* Would the process be lost if it did not come home? Its host or its home may be about to stop. */
static bool is_rescued(const struct ctm_mig_dst *l)
{
	struct ctm_peer_info from;

	return !l->order && ctm_process_is_home(l->p) &&
	       (le32_to_cpu(l->offer.flags) & CTM_HO_OFFER_FETCH ||
		(!ctm_peer_by_id(l->source, &from) && !from.accepting));
}

static bool is_recalled(const struct ctm_mig_dst *l)
{
	return le32_to_cpu(l->offer.flags) & CTM_HO_OFFER_RECALL && ctm_process_is_home(l->p);
}

/*
 * The keeper has cloned the tasks as root, so apply the rule of fork(2) now. A recalled process
 * needs only a user who is within the limit without it. Its own servers may take the room.
 */
static bool exceeds_process_limit(const struct ctm_mig_dst *l)
{
	bool is_fork = l->order && !l->from_checkpoint;
	unsigned long limit = is_fork ? rlimit(RLIMIT_NPROC) : l->offer.confinement.task_limit;
	const struct cred *cred = current_cred();

	if (!is_fork && (!limit || is_rescued(l) || (l->order && l->order->by_admin)))
		return false;
	if (is_recalled(l))
		limit += l->threads;
	return !uid_eq(cred->uid, GLOBAL_ROOT_UID) &&
	       !cap_raised(cred->cap_effective, CAP_SYS_RESOURCE) &&
	       !cap_raised(cred->cap_effective, CAP_SYS_ADMIN) &&
	       get_rlimit_value(cred->ucounts, UCOUNT_RLIMIT_NPROC) > limit;
}

/* Validate the thread and complete its files before the thread is counted. */
static bool admit_thread(struct ctm_mig_dst *l)
{
	const char *violation = validate_thread(l);
	char why[CTM_REASON_MAX];
	int err;

	if (violation) {
		ctm_dest_fail(l, EPERM, violation);
		return false;
	}
	if (exceeds_process_limit(l)) {
		/* A recall gives up after EAGAIN, but waits for a home that is full. */
		ctm_dest_fail(l, is_recalled(l) ? EDQUOT : EAGAIN,
			      "the user would have too many processes (ulimit -u)");
		return false;
	}
	err = restore_texts(l);
	if (err) {
		ctm_dest_fail(l, -err, err == -ENOMEM ? "out of memory" : "bad image: texts");
		return false;
	}
	/* A forked child's files stay where its parent's are, so they need no confirmation. */
	err = is_leader_thread(l) && !l->order ? ctm_rfiles_settle(l->p) : 0;
	if (!err)
		return true;
	snprintf(why, sizeof(why), "a file that stays at home: %s", ctm_error_string(err));
	ctm_dest_fail(l, -err, why);
	return false;
}

/* No thread leaves while a main thread still returns to the restorer to queue signals. */
static bool may_leave(struct ctm_mig_dst *l, struct restored_group *g)
{
	return (g->stops || READ_ONCE(l->stopped)) && !READ_ONCE(l->queuers) &&
	       (thread_group_leader(current) || READ_ONCE(g->main_left));
}

/*
 * Return 0 if the thread may resume, a signal that it must queue first, -ECONNABORTED, or
 * -ERESTARTSYS if it was killed.
 */
static int await_go(struct ctm_mig_dst *l, struct restored_group *g)
{
	/* Pairs with ctm_dest_set_verdict(), to see the changes made to the groups before GO. */
	int ret = wait_event_killable(l->wait, smp_load_acquire(&l->verdict) != UNDECIDED);

	if (ret)
		return ret;
	if (READ_ONCE(l->verdict) == ABORTED)
		return -ECONNABORTED;
	ret = thread_group_leader(current) ? next_shared_signal(l, g) : 0;
	while (!ret) {
		long left = wait_event_killable_timeout(l->wait, may_leave(l, g), HZ);

		if (left)
			return min(left, 0L);
		drop_dead_queuers(l);
	}
	return ret;
}

static int read_own_rseq(struct last_wait *w)
{
	const void __user *own = ctm_task_rseq(current);

	if (!own != !w->arg.rseq)
		return -EINVAL;
	if (!own)
		return 0;
	/* The kernel checks the range of an rseq area only when the area is registered. */
	if (w->arg.rseq % RSEQ_MIN_LEN || w->arg.rseq >= TASK_SIZE_MAX ||
	    ctm_task_rseq_len(current) > TASK_SIZE_MAX - w->arg.rseq)
		return -EINVAL;
	return copy_from_user(&w->rseq, own, RSEQ_MIN_LEN) ? -EFAULT : 0;
}

static int read_last_wait(struct last_wait *w, const void __user *arg)
{
	const struct ctm_land_thread *t = &w->arg.thread;

	if (copy_from_user(&w->arg, arg, sizeof(w->arg)))
		return -EFAULT;
	return regs_good(&t->regs) && t->restart <= CTM_RESTART_PARTIAL ? read_own_rseq(w) :
									  -EINVAL;
}

int ctm_dest_try_pointers(const struct ctm_pointers *arg)
{
	struct last_wait w = { .arg.rseq = arg->rseq, .arg.robust_list = arg->robust_list };
	int err = capable(CAP_SYS_ADMIN) ? read_own_rseq(&w) : -EPERM;

	if (!err)
		install_pointers(&w);
	return err;
}

loff_t ctm_mig_dst_seek(struct ctm_mig_dst *l, struct file *file, loff_t arg)
{
	struct restored_group *g = NULL;
	struct last_wait w;
	loff_t ret = read_last_wait(&w, u64_to_user_ptr((u64)arg));

	if (ret)
		return ret;
	get_file(file);			/* resume_thread() closes the caller's descriptor */
	if (READ_ONCE(l->verdict) == UNDECIDED && admit_thread(l)) {
		/* This makes setpgid(2) fail for the parent, which may resume first. */
		if (w.arg.thread.flags & CTM_LAND_EXECED)
			current->flags &= ~PF_FORKNOEXEC;
		if (thread_group_leader(current))	/* the other members can take long */
			ctm_watchdogs_set(current, CTM_WATCHDOG_STOP_ALL);
		g = enter_last_wait(l);
	} else {			/* back from queueing a signal, or too late */
		mutex_lock(&l->todo.lock);
		g = group_of(l);
		mutex_unlock(&l->todo.lock);
	}
	ret = g ? await_go(l, g) : -ECONNABORTED;
	if (ret == -ERESTARTSYS) {
		ctm_dest_fail(l, ESRCH, "a restored thread was killed");
		WRITE_ONCE(l->killed, true);
		wake_up_all(&l->wait);
	}
	if (!ret)
		ret = resume_thread(l, g, file, &w);
	fput(file);
	return ret;
}

/* ---- the serve thread's side ---- */

/* The threads must run to queue the COMMIT's signals, so they stop only afterwards. */
void ctm_dest_assign_signals(struct ctm_mig_dst *l)
{
	unsigned int i, n;
	const struct ctm_rec_pending *v = commit_pending(l, &n);
	struct restored_group *g;

	list_for_each_entry(g, &l->groups, list) {
		for (i = 0; i < n; i++)
			if (v[i].signo == SIGSTOP && v[i].tid == pending_tid_of(l, g) && !g->stops)
				g->stops = SIGSTOP;
		g->queueing = n || g->stops || g->report;
		l->queuers += g->queueing;
	}
}

static bool has_stopped(const struct restored_group *g)
{
	struct task_struct *leader, *t;
	bool all = true;

	rcu_read_lock();
	leader = pid_task(g->tgid, PIDTYPE_TGID);
	if (leader && !(READ_ONCE(leader->signal->flags) & SIGNAL_GROUP_EXIT))
		for_each_thread(leader, t)
			all &= task_is_stopped(t);
	rcu_read_unlock();
	return all;
}

static void release_threads(void *restore)
{
	struct ctm_mig_dst *l = restore;

	WRITE_ONCE(l->stopped, true);
	wake_up_all(&l->wait);
}

/* The freezer takes each thread on its way out of the last wait, so none may be in the restorer. */
static void suspend_arrival(struct ctm_mig_dst *l)
{
	char why[CTM_REASON_MAX] = "its restore is too slow";
	struct ctm_process *p = l->p;
	int err = -ETIMEDOUT;

	if (wait_event_timeout(l->wait, !READ_ONCE(l->queuers), msecs_to_jiffies(GO_MS)) &&
	    ctm_op_lock(p, GO_MS)) {
		err = p->here ? ctm_freeze_arrival(p, release_threads, l, GO_MS, why) : -ESRCH;
		spin_lock(&p->lock);
		if (!err)
			p->state = CTM_STATE_SUSPENDED;
		spin_unlock(&p->lock);
		mutex_unlock(&p->op_lock);
	}
	if (err && err != -ESRCH)
		pr_warn_ratelimited("continuum: process %s: it was suspended, but runs now: %s\n",
				    ctm_gpid_string(p->gpid), why);
}

void ctm_dest_resume(struct ctm_mig_dst *l)
{
	unsigned long until = jiffies + msecs_to_jiffies(STOP_MS);
	struct restored_group *g;

	ctm_dest_set_verdict(l, GO);
	list_for_each_entry(g, &l->groups, list)
		while (g->stops && !has_stopped(g) && time_before(jiffies, until))
			usleep_range(100, 500);
	if (arrives_suspended(l))
		suspend_arrival(l);
	release_threads(l);
}

/* POSIX locks belong to a descriptor table, so handle each shared table only once. */
void ctm_dest_assign_tables(struct ctm_mig_dst *l)
{
	struct restored_group *g;

	list_for_each_entry(g, &l->groups, list) {
		list_for_each_entry(g->table, &l->groups, list)
			if (g->table->files == g->files)
				break;
		if (g->tgid && g->table == g)
			ctm_rfiles_arrived(l->p, g->pid, g->tgid);
	}
}

void ctm_dest_await_resumed(struct ctm_mig_dst *l)
{
	wait_event_timeout(l->wait, READ_ONCE(l->gone) == l->threads || READ_ONCE(l->killed),
			   msecs_to_jiffies(GO_MS));
}
