/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Restores threads: their ids, their private state, and their entry into the final wait.
 *
 * Each THREAD record fills a slot.  When memory is complete, the main thread clones the others.
 * Each thread restores its own state, drops its credentials, and enters the final wait in the
 * module through rt_sigreturn.  The main thread goes last, once threads_done counts all others.
 *
 * A thread that has children exists from the time when the members are cloned.  It sleeps until its
 * slot is filled.
 *
 * No thread registers one of the program's pointers with the kernel; see struct ctm_last_wait.
 */
#include "restore.h"
#include <asm/errno.h>
#include <asm/prctl.h>
#include <asm/sigcontext.h>
#include <asm/ucontext.h>
#include <linux/futex.h>
#include <linux/prctl.h>

#define IOPRIO_WHO_PROCESS	1
#define RSEQ_OLD_LEN		32
#define USER_CS			0x33
#define USER_DS			0x2b
#define XFEATURE_DYNAMIC	(1ull << 18)	/* AMX tiles, which need separate permission */
#define CPUID_OSXSAVE		(1u << 27)
#define XFEATURE_PKRU		9
#define PKRU_DEFAULT		0x55555554u	/* no access with any key but 0 */
#define FRAME_BYTES		1024u		/* a signal frame without its extended state */
#define FORKER_STACK		(16u << 10)

/* A thread that is created before its THREAD record has arrived. */
struct forker {
	struct forker *next;
	struct restore *r;
	__u32 tid;
	__u32 set;		/* the credentials that it has inherited */
	__u32 busy;		/* it has to make @call, or else to enter @slot; atomic; futex */
	void (*call)(struct restore *r, unsigned int arg);
	unsigned int arg;
	struct slot *slot;
};

static struct slot *slot_of(struct restore *r, unsigned int i)
{
	return (struct slot *)(r->slots + i * CTM_HOLE_PER_THREAD);
}

void threads_take(struct restore *r, const struct ctm_rec_thread *rec)
{
	struct slot *s = slot_of(r, r->nthreads);

	if (r->nthreads == r->threads ||
	    (!r->nthreads && (rec->tid != r->pid || r->selected != r->own)) ||
	    (r->nthreads && !slot_of(r, r->nthreads - 1)->xstate_len))
		restore_fail(r, EBADMSG, "thread %u", rec->tid);
	s->rec = *rec;
	s->r = r;
	s->set = r->selected;
	s->used = (struct ctm_usage){ .who = rec->tid };
	r->nthreads++;
}

void threads_usage(struct restore *r, const struct ctm_usage *rec)
{
	struct slot *s = r->nthreads ? slot_of(r, r->nthreads - 1) : NULL;

	if (!s || s->rec.tid != rec->who)
		restore_fail(r, EBADMSG, "resource usage of thread %u", rec->who);
	s->used = *rec;
}

void threads_confined(struct restore *r, const struct ctm_rec_confined *rec)
{
	if (rec->thread >= r->nthreads)
		restore_fail(r, EBADMSG, "seccomp: no such thread");
	slot_of(r, rec->thread)->confined = *rec;
}

const struct ctm_usage *threads_used(struct restore *r)
{
	return &slot_of(r, 0)->used;
}

struct ctm_regs *threads_main_regs(struct restore *r)
{
	return &slot_of(r, 0)->rec.wait.regs;
}

/* ---- extended state --------------------------------------------------------- */

static __u64 own_xfeatures(void)
{
	__u32 low = 1, high, b, c = 0;

	asm volatile("cpuid" : "+a"(low), "=b"(b), "+c"(c), "=d"(high));
	if (!(c & CPUID_OSXSAVE))
		return CTM_XFEATURES_LEGACY;
	asm volatile("xgetbv" : "=a"(low), "=d"(high) : "c"(0));
	return ((__u64)high << 32 | low) & ~XFEATURE_DYNAMIC;
}

/* Read this CPU's layout of the standard XSAVE format.  In a virtual machine CPUID is slow. */
void threads_layout(struct restore *r)
{
	r->xfeatures = own_xfeatures();
	for (unsigned int i = 2; i < CTM_XFEATURES; i++) {
		__u32 a = 0xd, b, c = i, d;

		if (!(r->xfeatures >> i & 1))
			continue;
		asm volatile("cpuid" : "+a"(a), "=b"(b), "+c"(c), "=d"(d));
		r->xstate[i] = (struct ctm_xfeature){ .offset = b, .size = a };
	}
}

static const struct ctm_xfeature *image_layout(const struct restore *r)
{
	return r->platform ? r->platform->xstate : r->xstate;
}

static __u32 layout_end(const struct ctm_xfeature *x)
{
	__u32 end = CTM_XSTATE_MIN;

	for (unsigned int i = 2; i < CTM_XFEATURES; i++)
		if (!(XFEATURE_DYNAMIC >> i & 1) && (__u32)x[i].offset + x[i].size > end)
			end = x[i].offset + x[i].size;
	return end;
}

/* Signal frames are in the program's memory, so they keep the layout of their CPU. */
static void frames_check(struct restore *r, const struct ctm_rec_thread *t)
{
	const struct ctm_xfeature *old = image_layout(r);
	__u32 old_end = layout_end(old), end = layout_end(r->xstate);

	if (t->altstack_size && end > old_end && t->altstack_size < end + FRAME_BYTES)
		restore_fail(r, EXDEV, "thread %u: its signal stack is too small for this CPU's registers",
			     t->tid);
	if (!r->platform || !(r->platform->flags & CTM_PLATFORM_IN_HANDLER))
		return;
	for (unsigned int i = 2; i < CTM_XFEATURES; i++)
		if (end != old_end ||
		    (old[i].size && !(XFEATURE_DYNAMIC >> i & 1) && memcmp(&old[i], &r->xstate[i], sizeof(*old))))
			restore_fail(r, EAGAIN, "a signal handler is running, and this CPU saves its registers in another layout");
}

static bool is_zero(const __u8 *data, __u32 len)
{
	while (len && !data[len - 1])
		len--;
	return !len;
}

/* Copy component @i to its place on this CPU.  Return false to leave it in its initial state. */
static bool component_convert(struct restore *r, const struct ctm_rec_xstate *rec, unsigned int i,
			      char *to)
{
	const struct ctm_xfeature *old = &image_layout(r)[i], *own = &r->xstate[i];

	if (!old->size || (__u32)old->offset + old->size > rec->len ||
	    (__u32)own->offset + own->size > SLOT_XSTATE_MAX)
		restore_fail(r, EBADMSG, "extended state of thread %u: component %u", rec->tid, i);
	if (own->size == old->size) {
		memcpy(to + own->offset, rec->data + old->offset, own->size);
		return true;
	}
	/* Without protection keys PKRU means nothing; mm_finish() refuses a process that has some. */
	if (i != XFEATURE_PKRU && !is_zero(rec->data + old->offset, old->size))
		restore_fail(r, EXDEV, "thread %u uses %s registers, which this CPU lacks", rec->tid,
			     i == 2 ? "AVX" : i <= 4 ? "MPX" : i <= 7 ? "AVX-512" : "extended");
	return false;
}

void threads_xstate(struct restore *r, const struct ctm_rec_xstate *rec)
{
	struct slot *s = r->nthreads ? slot_of(r, r->nthreads - 1) : NULL;
	const __u64 *header = (const void *)(rec->data + 512);
	const __u32 *mxcsr = (const void *)(rec->data + 24);
	char *to = (char *)s + SLOT_XSTATE;
	__u64 *used = (void *)(to + 512);

	if (!s || s->rec.tid != rec->tid || s->xstate_len)
		restore_fail(r, EBADMSG, "extended state of thread %u", rec->tid);
	if (rec->len < CTM_XSTATE_MIN || header[0] >> CTM_XFEATURES || header[1] || *mxcsr & ~0xffffu)
		restore_fail(r, EBADMSG, "extended state of thread %u: malformed", rec->tid);
	frames_check(r, &s->rec);
	memcpy(to, rec->data, CTM_XSTATE_MIN);
	for (unsigned int i = 2; i < CTM_XFEATURES; i++)
		if (*used >> i & 1 && !component_convert(r, rec, i, to))
			*used &= ~(1ull << i);
	if (r->xstate[XFEATURE_PKRU].size && !image_layout(r)[XFEATURE_PKRU].size) {
		*(__u32 *)(to + r->xstate[XFEATURE_PKRU].offset) = PKRU_DEFAULT;
		*used |= 1u << XFEATURE_PKRU;
	}
	/* rt_sigreturn silently discards a larger state than this, and some kernels a smaller one. */
	s->xstate_len = layout_end(r->xstate);
	if (s->xstate_len > SLOT_XSTATE_MAX)
		restore_fail(r, EXDEV, "this CPU has too many extended registers");
}

/* Build the rt_sigreturn frame, and return the stack pointer to use with it. */
static void *frame_make(struct slot *s)
{
	struct ucontext *uc = (void *)((char *)s + SLOT_FRAME);
	char *x = (char *)s + SLOT_XSTATE;
	struct _fpx_sw_bytes *sw = (void *)(x + 464);
	struct sigcontext *sc = &uc->uc_mcontext;

	_Static_assert(SLOT_FRAME + sizeof(*uc) <= SLOT_XSTATE, "the frame overlaps the state");
	s->wait = (struct ctm_last_wait){
		.thread = s->rec.wait, .rseq = s->rec.rseq, .robust_list = s->rec.robust_list,
		.clear_child_tid = s->rec.clear_child_tid,
	};
	memset(sw, 0, sizeof(*sw));
	sw->magic1 = FP_XSTATE_MAGIC1;
	sw->extended_size = s->xstate_len + FP_XSTATE_MAGIC2_SIZE;
	sw->xfeatures = s->r->xfeatures;
	sw->xstate_size = s->xstate_len;
	*(__u32 *)(x + s->xstate_len) = FP_XSTATE_MAGIC2;

	memset(uc, 0, sizeof(*uc));
	uc->uc_flags = UC_FP_XSTATE | UC_SIGCONTEXT_SS | UC_STRICT_RESTORE_SS;
	uc->uc_stack.ss_sp = (void *)s->rec.altstack_sp;
	uc->uc_stack.ss_size = s->rec.altstack_size;
	uc->uc_stack.ss_flags = s->rec.altstack_flags;
	memset(&uc->uc_sigmask, 0xff, sizeof(uc->uc_sigmask));
	sc->fpstate = (void *)x;
	sc->cs = USER_CS;
	sc->ss = USER_DS;
	sc->eflags = 0x202;
	sc->rip = (__u64)thread_last_wait;
	sc->rsp = (__u64)s + CTM_HOLE_PER_THREAD - 16;
	sc->rax = __NR_lseek;
	sc->rdi = s->r->dev;
	sc->rsi = (__u64)&s->wait;
	sc->rdx = CTM_SEEK_WAIT;
	return uc;
}

/* ---- per-thread state ------------------------------------------------------- */

/*
 * Restore the affinity only if all its CPUs exist and are allowed here.  The kernel would also
 * accept a subset, so check the result.
 */
static void cpus_set(struct restore *r, const struct ctm_rec_thread *t)
{
	__u64 old[CTM_CPUS_MAX / 64] = { 0 }, now[CTM_CPUS_MAX / 64] = { 0 }, any = 0;
	unsigned int i, n = CTM_CPUS_MAX / 64;
	bool same = true;

	for (i = 0; i < n; i++)
		any |= t->cpus[i];
	if (!any || restore_try(r, SYS(sched_getaffinity, 0, sizeof(old), old), "CPU affinity") < 0)
		return;
	if (restore_try(r, SYS(sched_setaffinity, 0, sizeof(t->cpus), t->cpus), "CPU affinity") < 0)
		return;
	restore_try(r, SYS(sched_getaffinity, 0, sizeof(now), now), "CPU affinity");
	for (i = 0; i < n; i++)
		same &= now[i] == t->cpus[i];
	if (!same)
		restore_try(r, SYS(sched_setaffinity, 0, sizeof(old), old), "CPU affinity");
}

static void sched_set(struct restore *r, const struct ctm_rec_thread *t)
{
	int prio = t->rt_priority;

	restore_must(r, retry_with_cap(r, CAP_SYS_NICE, SYS(setpriority, 0, 0, t->nice)),
		     "thread %u: nice %d", t->tid, t->nice);
	restore_must(r, retry_with_cap(r, CAP_SYS_NICE, SYS(sched_setscheduler, 0, t->policy, &prio)),
		     "thread %u: scheduling policy %u", t->tid, t->policy);
	cpus_set(r, t);
	if (t->ioprio)
		restore_must(r, retry_with_cap(r, CAP_SYS_NICE,
					       SYS(ioprio_set, IOPRIO_WHO_PROCESS, 0, t->ioprio)),
			     "thread %u: ioprio", t->tid);
}

/* If a control is unavailable, the node's default applies, as for any other task. */
static void speculation_set(const struct ctm_rec_thread *t)
{
	unsigned int store = t->speculation & ((1u << CTM_SPECULATION_BITS) - 1);
	unsigned int branch = t->speculation >> CTM_SPECULATION_BITS;

	if (store)
		sys_prctl(PR_SET_SPECULATION_CTRL, PR_SPEC_STORE_BYPASS, store, 0, 0);
	if (branch)
		sys_prctl(PR_SET_SPECULATION_CTRL, PR_SPEC_INDIRECT_BRANCH, branch, 0, 0);
}

static void altstack_set(struct restore *r, const struct ctm_rec_thread *t)
{
	stack_t st = {
		.ss_sp = (void *)t->altstack_sp, .ss_size = t->altstack_size,
		.ss_flags = t->altstack_flags,
	};

	/* rt_sigreturn sets it again, but does not report errors. */
	restore_must(r, SYS(sigaltstack, &st, 0), "thread %u: alternate stack", t->tid);
}

/* Restore everything but credentials.  Afterwards, thread-local storage must not be used. */
static void thread_settle(struct restore *r, struct slot *s)
{
	const struct ctm_rec_thread *t = &s->rec;
	char comm[17] = { 0 };

	memcpy(comm, t->comm, 16);
	restore_must(r, sys_prctl(PR_SET_NAME, (long)comm, 0, 0, 0), "thread %u: name", t->tid);
	sched_set(r, t);
	speculation_set(t);
	if (t->timerslack_ns)
		restore_must(r, sys_prctl(PR_SET_TIMERSLACK, t->timerslack_ns, 0, 0, 0),
			     "thread %u: timer slack", t->tid);
	/* Before 6.3 the area has a fixed size.  Only a forced move brings a larger one there. */
	if (t->rseq && SYS(rseq, s->rseq, t->rseq_len, 0, t->rseq_sig))
		restore_must(r, SYS(rseq, s->rseq, RSEQ_OLD_LEN, 0, t->rseq_sig),
			     "thread %u: rseq", t->tid);
	altstack_set(r, t);
	restore_must(r, SYS(arch_prctl, ARCH_SET_GS, t->wait.regs.gs_base), "thread %u: gs", t->tid);
	restore_must(r, SYS(arch_prctl, ARCH_SET_FS, t->wait.regs.fs_base), "thread %u: fs", t->tid);
}

static void thread_drop(struct restore *r, const struct slot *s)
{
	const struct ctm_rec_thread *t = &s->rec;

	creds_drop(r, s->set);
	if (r->creds->no_new_privs || s->confined.no_new_privs)
		restore_must(r, sys_prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), "thread %u: no_new_privs", t->tid);
	if (t->pdeath_signal)	/* a change of credentials clears it */
		restore_must(r, sys_prctl(PR_SET_PDEATHSIG, t->pdeath_signal, 0, 0, 0),
			     "thread %u: parent death signal", t->tid);
}

/*
 * A change of ids can make the process dumpable for a moment.  All threads therefore keep their
 * capabilities, which protect them from ptrace(2), until the last one has its ids.
 */
static void thread_name(struct restore *r, const struct slot *s)
{
	unsigned int named;

	creds_thread(r, s->forker ? s->forker->set : r->own, s->set, s->rec.tid);
	if (__atomic_add_fetch(&r->threads_named, 1, __ATOMIC_SEQ_CST) == r->nthreads - 1)
		SYS(futex, &r->threads_named, FUTEX_WAKE | FUTEX_PRIVATE_FLAG,
		    CTM_THREADS_MAX, 0, 0, 0);
	while ((named = __atomic_load_n(&r->threads_named, __ATOMIC_SEQ_CST)) < r->nthreads - 1)
		SYS(futex, &r->threads_named, FUTEX_WAIT | FUTEX_PRIVATE_FLAG, named, 0, 0, 0);
}

static void thread_confine(struct restore *r, struct slot *s);

static void thread_run(void *arg)
{
	struct slot *s = arg;
	struct restore *r = s->r;

	seccomp_suspend(r);
	creds_lower(r);		/* inherited from heirs_make() */
	thread_confine(r, s);
	restore_must(r, SYS(personality, r->task->personality), "personality");
	thread_settle(r, s);
	sig_pending_own(r, s->rec.tid);
	if (r->nsets > 1)
		thread_name(r, s);
	thread_drop(r, s);
	__atomic_add_fetch(&r->threads_done, 1, __ATOMIC_SEQ_CST);
	SYS(futex, &r->threads_done, FUTEX_WAKE | FUTEX_PRIVATE_FLAG, 1, 0, 0, 0);
	thread_sigreturn(frame_make(s));
}

static void thread_create(struct restore *r, __s32 tid, __u64 stack, __u64 stack_size,
			  void (*run)(void *), void *arg)
{
	struct clone_args args = {
		.flags = CLONE_VM | CLONE_FS | CLONE_FILES | CLONE_SIGHAND | CLONE_THREAD |
			 CLONE_SYSVSEM,
		.stack = stack,
		.stack_size = stack_size,
		.set_tid = (__u64)&tid,
		.set_tid_size = 1,
	};

	restore_must(r, thread_clone(&args, sizeof(args), run, arg), "thread %d", tid);
}

/* ---- threads that have children ----------------------------------------------- */

static void forker_set(struct forker *f, __u32 busy)
{
	__atomic_store_n(&f->busy, busy, __ATOMIC_SEQ_CST);
	SYS(futex, &f->busy, FUTEX_WAKE | FUTEX_PRIVATE_FLAG, 1, 0, 0, 0);
}

static void forker_await(struct forker *f, __u32 busy)
{
	while (__atomic_load_n(&f->busy, __ATOMIC_SEQ_CST) != busy)
		SYS(futex, &f->busy, FUTEX_WAIT | FUTEX_PRIVATE_FLAG, !busy, 0, 0, 0);
}

static void forker_run(void *arg)
{
	struct forker *f = arg;

	for (forker_await(f, true); !f->slot; forker_await(f, true)) {
		f->call(f->r, f->arg);
		forker_set(f, false);
	}
	stack_jump((char *)f->slot + CTM_HOLE_PER_THREAD, thread_run, f->slot);
}

void threads_call(struct restore *r, __u32 tid, void (*call)(struct restore *r, unsigned int arg),
		  unsigned int arg)
{
	struct forker *f = r->forkers;

	while (f && f->tid != tid)
		f = f->next;
	if (!f) {
		f = restore_alloc(r, sizeof(*f));
		*f = (struct forker){ .next = r->forkers, .r = r, .tid = tid, .set = r->own };
		r->forkers = f;
		creds_raise(r, CAP_CHECKPOINT_RESTORE);
		thread_create(r, tid, (__u64)restore_alloc(r, FORKER_STACK), FORKER_STACK, forker_run, f);
		creds_lower(r);
	}
	f->call = call;
	f->arg = arg;
	forker_set(f, true);
	forker_await(f, false);
}

/* A thread without a slot would never enter the last wait, and so would keep its capabilities. */
static void forkers_assign(struct restore *r)
{
	for (struct forker *f = r->forkers; f; f = f->next) {
		unsigned int i = 1;

		while (i < r->nthreads && slot_of(r, i)->rec.tid != f->tid)
			i++;
		if (i == r->nthreads || slot_of(r, i)->confined.filter)
			restore_fail(r, EBADMSG, "image: thread %u as a parent", f->tid);
		slot_of(r, i)->forker = f;
	}
}

/* ---- creating the threads ------------------------------------------------------ */

static void thread_make(struct restore *r, struct slot *s)
{
	if (s->forker) {
		s->forker->slot = s;
		forker_set(s->forker, true);
		return;
	}
	thread_create(r, s->rec.tid, (__u64)s + CTM_HOLE_PER_THREAD / 2, CTM_HOLE_PER_THREAD / 2,
		      thread_run, s);
}

/*
 * Threads share a seccomp filter by inheriting it.  So @s creates the threads whose chain ends at
 * its current filter, and one thread for each branch that it does not follow itself.  Without
 * filters, the main thread creates all the others.
 */
static void heirs_make(struct restore *r, const struct slot *s)
{
	seccomp_claim(r, seccomp_toward(r, s->filter, s->confined.filter));
	if (r->nthreads == 1)
		return;
	creds_raise(r, CAP_CHECKPOINT_RESTORE);
	for (unsigned int i = 1; i < r->nthreads; i++) {
		struct slot *heir = slot_of(r, i);
		__u32 last = heir->confined.filter;

		if (heir != s && (last == s->filter || seccomp_claim(r, seccomp_toward(r, s->filter, last)))) {
			heir->filter = s->filter;
			thread_make(r, heir);
		}
	}
	creds_lower(r);
}

static void thread_confine(struct restore *r, struct slot *s)
{
	while (s->filter != s->confined.filter) {
		s->filter = seccomp_toward(r, s->filter, s->confined.filter);
		seccomp_install(r, s->filter);
		heirs_make(r, s);
	}
}

void threads_start(struct restore *r)
{
	if (r->nthreads != r->threads || !slot_of(r, r->nthreads - 1)->xstate_len)
		restore_fail(r, EBADMSG, "image: %u of %u threads", r->nthreads, r->threads);
	forkers_assign(r);
	heirs_make(r, slot_of(r, 0));
	thread_confine(r, slot_of(r, 0));
}

void threads_await(struct restore *r)
{
	unsigned int done;

	while ((done = __atomic_load_n(&r->threads_done, __ATOMIC_SEQ_CST)) < r->nthreads - 1)
		SYS(futex, &r->threads_done, FUTEX_WAIT | FUTEX_PRIVATE_FLAG, done, 0, 0, 0);
}

void threads_finish(struct restore *r)
{
	struct slot *s = slot_of(r, 0);

	thread_settle(r, s);
	sig_pending_own(r, s->rec.tid);
	timers_arm(r);
	files_arm(r);
	thread_drop(r, s);
	thread_sigreturn(frame_make(s));
}
