// SPDX-License-Identifier: GPL-2.0
/*
 * Registers of a thread that is stopped on its way back to user mode.
 *
 * A frozen thread's general registers are on its kernel stack and its segment bases are in its
 * thread_struct. Its extended state is read through the regset that debuggers use. When current
 * dumps itself, the segment bases are still in the CPU.
 *
 * A system call that the freeze interrupted is stored as the kernel left it, with the call number
 * in orig_ax and a restart code in ax. The destination's kernel chooses between a restart and EINTR
 * when it delivers the pending signals, including those that arrived with the COMMIT.
 */
#include <linux/kallsyms.h>
#include <linux/mm.h>
#include <linux/regset.h>
#include <linux/rseq.h>
#include <linux/sched/mm.h>
#include <linux/sched/signal.h>
#include <linux/sched/task_stack.h>
#include <linux/slab.h>
#include <uapi/linux/futex.h>
#include <asm/elf.h>
#include <asm/mmu_context.h>
#include <asm/ptrace.h>
#include <asm/unistd.h>
#include <asm/vdso.h>

#include "../asm/asm.h"
#include "compat/compat.h"
#include "dump/internal.h"
#include "process/clock.h"
#include "process/deadline.h"
#include "process/freeze.h"
#include "process/partial.h"
#include "process/timeouts.h"

/* ---- migration blockers; called under RCU ---- */

static const char *find_thread_blocker(struct task_struct *t)
{
	struct pt_regs regs;
	unsigned int i;

	if (!ctm_task_regs(t, &regs))
		return NULL;
	if (test_tsk_thread_flag(t, TIF_ADDR32) || !user_64bit_mode(&regs))
		return "is a 32-bit program";
#ifdef CONFIG_X86_IOPL_IOPERM
	if (t->thread.io_bitmap || t->thread.iopl_emul)
		return "may access I/O ports";
#endif
	for (i = 0; i < HBP_NUM; i++)
		if (t->thread.ptrace_bps[i])
			return "has hardware breakpoints";
	for (i = 0; i < GDT_ENTRY_TLS_ENTRIES; i++)
		if (t->thread.tls_array[i].p)
			return "has custom x86 segments (set_thread_area)";
	if (ctm_task_shadow_stack(t))
		return "has a shadow stack";
	if (test_task_syscall_work(t, SYSCALL_USER_DISPATCH))
		return "handles system calls itself (PR_SET_SYSCALL_USER_DISPATCH)";
	if (test_tsk_thread_flag(t, TIF_NOTSC) || test_tsk_thread_flag(t, TIF_NOCPUID))
		return "has RDTSC or CPUID disabled";
	if (ctm_task_amx(t))
		return "may use matrix registers (AMX)";
#ifdef CONFIG_SCHED_CORE
	if (t->core_cookie)
		return "uses core scheduling (PR_SCHED_CORE)";
#endif
	return NULL;
}

void ctm_explain_regs(struct ctm_explain_ctx *x, struct task_struct *t)
{
	const char *why = find_thread_blocker(t);

	if (why)
		ctm_stop(x, "thread %.16s %s: cannot move", t->comm, why);
}

/* ---- extended state ---- */

/* The software-reserved bytes of the XSAVE area start with the mask of its features. */
#define XSTATE_SW_OFFSET	464

/* Give the FXSAVE area at @buf the format of XSAVE. Return its new size. */
static int add_xsave_header(void *buf)
{
	memset(buf + XSTATE_SW_OFFSET, 0, CTM_XSTATE_MIN - XSTATE_SW_OFFSET);
	*(u64 *)(buf + XSTATE_SW_OFFSET) = CTM_XFEATURES_LEGACY;
	((struct xregs_state *)buf)->header.xfeatures = CTM_XFEATURES_LEGACY;
	return CTM_XSTATE_MIN;
}

int ctm_xstate_get(struct task_struct *t, void **data, u32 *len)
{
	bool has_xsave = boot_cpu_has(X86_FEATURE_XSAVE);
	const struct user_regset_view *view;
	const struct user_regset *rs = NULL;
	unsigned int i;
	void *buf;
	int n;

	task_lock(t);			/* this reads the kernel stack; see ctm_task_regs() */
	view = t->files ? task_user_regset_view(t) : NULL;
	task_unlock(t);
	if (!view)
		return -ESRCH;
	for (i = 0; i < view->n; i++)
		if (view->regsets[i].core_note_type == (has_xsave ? NT_X86_XSTATE : NT_PRFPREG))
			rs = &view->regsets[i];
	if (!rs)
		return -ENODEV;
	buf = kvzalloc(max(rs->n * rs->size, CTM_XSTATE_MIN), GFP_KERNEL);
	if (!buf)
		return -ENOMEM;
	n = ctm_regset_get(t, rs, rs->n * rs->size, buf);
	if (n < 0) {
		kvfree(buf);
		return n;
	}
	*data = buf;
	*len = has_xsave ? n : add_xsave_header(buf);
	return 0;
}

u64 ctm_xstate_features(const void *data, u32 len)
{
	u64 features = 0;

	if (len >= XSTATE_SW_OFFSET + sizeof(features))
		memcpy(&features, data + XSTATE_SW_OFFSET, sizeof(features));
	return features;
}

static int put_xstate(struct ctm_dump *c, struct task_struct *t, u32 tid)
{
	struct ctm_rec_xstate *r = c->buf + sizeof(struct ctm_rec);
	void *data;
	u32 len;
	int err = ctm_xstate_get(t, &data, &len);

	if (err)
		return ctm_fail(c, err, "extended registers of thread %.16s cannot be read",
				t->comm);
	if (len > CTM_REC_MAX - sizeof(struct ctm_rec) - sizeof(*r)) {
		kvfree(data);
		return -EMSGSIZE;
	}
	r->tid = tid;
	r->len = len;
	memcpy(r->data, data, len);
	kvfree(data);
	return ctm_put_buf(c, CTM_REC_XSTATE, sizeof(*r) + len);
}

/* ---- general registers ---- */

static void copy_regs(struct task_struct *t, bool self, struct ctm_regs *r)
{
	struct pt_regs saved, *p = &saved;

	ctm_task_regs(t, p);		/* if it has exited, put_xstate() fails the dump */
	*r = (struct ctm_regs) {
		.r15 = p->r15, .r14 = p->r14, .r13 = p->r13, .r12 = p->r12, .bp = p->bp,
		.bx = p->bx, .r11 = p->r11, .r10 = p->r10, .r9 = p->r9, .r8 = p->r8,
		.ax = p->ax, .cx = p->cx, .dx = p->dx, .si = p->si, .di = p->di,
		.orig_ax = p->orig_ax, .ip = p->ip, .cs = p->cs & 0xffff, .flags = p->flags,
		.sp = p->sp, .ss = p->ss & 0xffff,
		.fs_base = t->thread.fsbase, .gs_base = t->thread.gsbase,
		.ds = t->thread.ds, .es = t->thread.es,
		.fs = t->thread.fsindex, .gs = t->thread.gsindex,
	};
	if (self) {
		u16 seg;

		ctm_read_user_bases(&r->fs_base, &r->gs_base);
		savesegment(ds, seg);
		r->ds = seg;
		savesegment(es, seg);
		r->es = seg;
		savesegment(fs, seg);
		r->fs = seg;
		savesegment(gs, seg);
		r->gs = seg;
	}
}

/* ---- interrupted system calls ---- */

/*
 * After one restart the registers show only restart_syscall(2). Identify the original call by the
 * name of its restart function.
 */
static enum ctm_restart restart_kind(const struct restart_block *rb)
{
	char name[KSYM_SYMBOL_LEN];

	snprintf(name, sizeof(name), "%ps", rb->fn);
	if (!strcmp(name, "hrtimer_nanosleep_restart"))
		return CTM_RESTART_NANOSLEEP;
	if (!strcmp(name, "do_restart_poll"))
		return CTM_RESTART_POLL;
	if (!strcmp(name, "futex_wait_restart"))
		return CTM_RESTART_FUTEX;
	return CTM_RESTART_NONE;
}

/* The first argument of nanosleep is a pointer; that of clock_nanosleep is a small clock id. */
static u64 original_syscall(enum ctm_restart kind, const struct ctm_regs *r)
{
	switch (kind) {
	case CTM_RESTART_NANOSLEEP:
		return r->di < PAGE_SIZE ? __NR_clock_nanosleep : __NR_nanosleep;
	case CTM_RESTART_POLL:
		return __NR_poll;
	case CTM_RESTART_FUTEX:
		return __NR_futex;
	default:
		return r->orig_ax;
	}
}

/* A poll(2) that does not wait has the deadline 0, and "sleep infinity" has KTIME_MAX. */
static void set_deadline(struct ctm_land_thread *w, u32 clock, s64 host_ns, struct task_struct *t)
{
	s64 mono, boot;

	ctm_clock_offsets(t, &mono, &boot);
	w->restart_clock = clock;
	w->deadline_ns = min(host_ns, CTM_DEADLINE_MAX);
	if (clock == CLOCK_MONOTONIC)
		w->deadline_ns += mono;
	else if (clock == CLOCK_BOOTTIME)
		w->deadline_ns += boot;
	w->deadline_ns = clamp(w->deadline_ns, 0ll, CTM_DEADLINE_MAX);
}

static int dump_restart_block(struct ctm_dump *c, struct task_struct *t,
			      struct ctm_land_thread *w)
{
	struct restart_block *rb = &t->restart_block;
	enum ctm_restart kind = restart_kind(rb);
	struct ctm_partial call;

	if (ctm_partial_get(t, &call)) {
		w->regs.orig_ax = call.nr;
		w->regs.ax = -ERESTARTNOHAND;
		w->restart = CTM_RESTART_PARTIAL;
		w->done = call.done;
		if (call.deadline)
			set_deadline(w, CLOCK_MONOTONIC, call.deadline, t);
		return 0;
	}
	if (kind == CTM_RESTART_NONE)
		return ctm_fail(c, -EAGAIN,
				"thread %.16s waits in a call (%ps) that cannot be restarted: try again",
				t->comm, rb->fn);
	w->regs.orig_ax = original_syscall(kind, &w->regs);
	w->regs.ax = -ERESTARTNOHAND;	/* same effect, without needing the restart block */
	w->restart = kind;
	switch (kind) {
	case CTM_RESTART_NANOSLEEP:
		set_deadline(w, rb->nanosleep.clockid, rb->nanosleep.expires, t);
		break;
	case CTM_RESTART_POLL:
		if (rb->poll.has_timeout)
			set_deadline(w, CLOCK_MONOTONIC, ctm_poll_deadline(rb), t);
		else
			w->restart = CTM_RESTART_NONE;	/* no timeout: repeat the call as is */
		break;
	default:
		if ((w->regs.si & FUTEX_CMD_MASK) == FUTEX_WAIT)
			set_deadline(w, CLOCK_MONOTONIC, rb->futex.time, t);
		else
			w->restart = CTM_RESTART_NONE;	/* the timeout is already absolute */
		break;
	}
	return 0;
}

static int dump_syscall_state(struct ctm_dump *c, struct task_struct *t,
			      struct ctm_land_thread *w)
{
	struct ctm_regs *r = &w->regs;
	s64 deadline;

	if ((s64)r->orig_ax < 0)
		return 0;
	r->orig_ax = (u32)r->orig_ax;	/* the kernel ignores the upper half */
	switch ((long)r->ax) {
	case -ERESTARTSYS:
	case -ERESTARTNOINTR:
	case -ERESTARTNOHAND:
		if (ctm_waits_deadline(c->p->waits, t, &deadline)) {
			w->restart = CTM_RESTART_CALL;
			set_deadline(w, CLOCK_MONOTONIC, deadline, t);
		}
		return 0;
	case -ERESTART_RESTARTBLOCK:
		return dump_restart_block(c, t, w);
	}
	r->orig_ax = -1;		/* the call has completed */
	return 0;
}

/* ---- restartable sequences ---- */

/* In a critical section, go to the abort handler, as the kernel would on return to user mode. */
static int abort_rseq(struct ctm_dump *c, struct task_struct *t, struct ctm_land_thread *w)
{
#ifdef CONFIG_RSEQ
	unsigned long at = (unsigned long)ctm_task_rseq(t);
	struct rseq_cs cs;
	u64 ptr;

	if (!at)
		return 0;
	at += offsetof(struct rseq, rseq_cs);
	if (!ctm_access_memory(t, at, &ptr, sizeof(ptr), FOLL_FORCE))
		return ctm_fail(c, -EFAULT, "thread %.16s: its rseq area cannot be read", t->comm);
	if (!ptr)
		return 0;
	if (!ctm_access_memory(t, ptr, &cs, sizeof(cs), FOLL_FORCE))
		return ctm_fail(c, -EFAULT, "thread %.16s: its rseq section cannot be read",
				t->comm);
	if (w->regs.ip - cs.start_ip < cs.post_commit_offset)
		w->regs.ip = cs.abort_ip;
#endif
	return 0;
}

/* Read the registers, the signal mask and the restart state of the system call of @t. */
static noinline_for_stack int dump_regs(struct ctm_dump *c, struct task_struct *t,
					struct ctm_land_thread *w)
{
	int err;

	memset(w, 0, sizeof(*w));
	copy_regs(t, c->self, &w->regs);
	if (!c->fork && !(t->flags & PF_FORKNOEXEC))
		w->flags = CTM_LAND_EXECED;
	w->sigmask = test_tsk_restore_sigmask(t) ? t->saved_sigmask.sig[0] : t->blocked.sig[0];
	if (c->self || c->fork || t == c->caller) {
		w->regs.ax = 0;		/* the call's result on the destination, or in the child */
		w->regs.orig_ax = -1;
	} else {
		err = dump_syscall_state(c, t, w);
		if (!err)
			err = abort_rseq(c, t, w);
		if (err)
			return err;
	}
	/* sigsuspend and similar calls use a temporary mask until signals are delivered. */
	if ((s64)w->regs.orig_ax >= 0 && test_tsk_restore_sigmask(t)) {
		w->waitmask = t->blocked.sig[0];
		w->flags |= CTM_LAND_WAITMASK;
	}
	return 0;
}

/* Return the address that follows a syscall instruction in the vDSO, or 0 if there is none. */
static u64 find_vdso_syscall(const struct mm_struct *mm)
{
	const struct vdso_image *image = mm->context.vdso_image;
	const u8 *code = image ? image->data : NULL;
	unsigned long i;

	for (i = 0; code && mm->context.vdso && i + 2 < image->size; i++)
		if (code[i] == 0x0f && code[i + 1] == 0x05)
			return (unsigned long)mm->context.vdso + i + 2;
	return 0;
}

/*
 * Dump a main thread that has exited while other threads live. The restorer must create it, because
 * its tid is the process's pid. Its registers make it call exit(2) as soon as the process resumes.
 */
static int put_exited_leader(struct ctm_dump *c, const struct ctm_tgroup *m)
{
	struct ctm_rec_thread r = {};
	int err;

	ctm_thread_fill(c, m->ended, &r);
	r.rseq = r.rseq_len = r.rseq_sig = 0;
	r.robust_list = r.clear_child_tid = 0;
	r.altstack_sp = r.altstack_size = 0;
	r.altstack_flags = SS_DISABLE;
	r.pdeath_signal = 0;
	r.wait.sigmask = ~0ull;
	r.wait.regs = (struct ctm_regs) {
		.ip = find_vdso_syscall(m->areas.mm), .orig_ax = __NR_exit, .ax = -ERESTARTNOINTR,
		.di = m->ended->exit_code >> 8 & 0xff, .cs = __USER_CS, .ss = __USER_DS,
		.flags = X86_EFLAGS_IF | X86_EFLAGS_FIXED,
	};
	if (!r.wait.regs.ip)
		return ctm_fail(c, -EOPNOTSUPP,
				"its main thread has ended, and it has no vDSO: cannot move");
	err = ctm_put(c, CTM_REC_THREAD, &r, sizeof(r));
	if (!err)
		err = put_xstate(c, m->leader, r.tid);
	return err ?: ctm_dump_thread_usage(c, m->ended, r.tid);
}

int ctm_dump_threads(struct ctm_dump *c)
{
	const struct ctm_tgroup *m = ctm_present(c);
	struct ctm_rec_thread r;
	unsigned int i;
	int err = m->ended ? put_exited_leader(c, m) : 0;

	for (i = 0; !err && i < m->ntasks; i++) {
		memset(&r, 0, sizeof(r));
		ctm_thread_fill(c, m->tasks[i], &r);
		err = ctm_use_creds_of(c, m->tasks[i]) ?: dump_regs(c, m->tasks[i], &r.wait);
		if (!err)
			err = ctm_put(c, CTM_REC_THREAD, &r, sizeof(r));
		if (!err)
			err = put_xstate(c, m->tasks[i], r.tid);
		if (!err)
			err = ctm_dump_thread_usage(c, m->tasks[i], r.tid);
	}
	return err;
}
