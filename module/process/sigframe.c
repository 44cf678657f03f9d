// SPDX-License-Identifier: GPL-2.0
/*
 * Finds the frames of running signal handlers on a thread's stack.
 */
#include <linux/mm.h>
#include <linux/sched/mm.h>
#include <linux/sched/signal.h>
#include <asm/sigcontext.h>
#include <asm/ucontext.h>
#include <asm/vdso.h>

#include "core/image.h"
#include "process/deadline.h"
#include "process/freeze.h"
#include "process/sigframe.h"

#define FRAMES_MAX	64

/* The start of struct rt_sigframe. Its address is 8 modulo 16. */
struct frame {
	u64 restorer;
	struct ucontext uc;
};

/*
 * Check whether @t, which now blocks @blocked, may be running a handler with the frame @f. A
 * handler blocks its own signal, so the frames that earlier handlers have left behind do not
 * count. Without @f, check whether it may be running any handler.
 */
static bool may_handle(struct task_struct *t, u64 blocked, const struct frame *f)
{
	struct sighand_struct *sighand;
	bool ret = false;
	unsigned int i;

	/* After sigsuspend(2) and the like, the frame has the mask from before that call. */
	if (f && f->uc.uc_mcontext.ax != -EINTR)
		blocked &= ~f->uc.uc_sigmask.sig[0];
	rcu_read_lock();
	sighand = rcu_dereference(t->sighand);
	for (i = 0; sighand && !ret && i < _NSIG; i++) {
		const struct sigaction *sa = &sighand->action[i].sa;

		ret = sa->sa_restorer && (!f || (unsigned long)sa->sa_restorer == f->restorer) &&
		      (blocked >> i & 1 || sa->sa_flags & SA_NODEFER);
	}
	rcu_read_unlock();
	return ret;
}

static bool is_frame(const struct frame *f, u64 addr)
{
	return (f->uc.uc_flags | UC_FP_XSTATE) ==
		(UC_FP_XSTATE | UC_SIGCONTEXT_SS | UC_STRICT_RESTORE_SS) && !f->uc.uc_link &&
	       f->uc.uc_mcontext.cs == __USER_CS && f->uc.uc_mcontext.fpstate - addr < PAGE_SIZE;
}

/* Return how many bytes are mapped from @start on, in one area, or -errno. */
static s64 stack_left(struct mm_struct *mm, u64 start)
{
	const struct vm_area_struct *vma;
	s64 len = ctm_mmap_lock(mm);

	if (len)
		return len;
	vma = vma_lookup(mm, start);
	len = vma ? vma->vm_end - start : 0;
	mmap_read_unlock(mm);
	return len;
}

/* Return the first frame of a running handler from @sp upwards, in @buf; NULL; or an ERR_PTR(). */
static const struct frame *find_frame(struct task_struct *t, struct mm_struct *mm, u64 sp,
				      u64 blocked, void *buf)
{
	/* In the sigreturn trampoline, the handler has already popped the frame's first word. */
	u64 start = ALIGN(sp, 16) - 8, at;
	s64 len = min_t(s64, stack_left(mm, start), CTM_SIGFRAME_SCAN);

	if (len < 0)
		return ERR_PTR(len);
	len = ctm_read_memory(t, start, buf, len);
	for (at = 0; at + sizeof(struct frame) <= len; at += 16)
		if (is_frame(buf + at, start + at) && may_handle(t, blocked, buf + at))
			return buf + at;
	return NULL;
}

u32 ctm_sigframes(struct task_struct *t, void *buf)
{
	struct mm_struct *mm = get_task_mm(t);
	u64 sp, blocked = t->blocked.sig[0];
	struct pt_regs regs;
	const struct frame *f;
	unsigned int n;
	u32 flags = 0;

	if (!mm)
		return 0;
	ctm_task_regs(t, &regs);
	sp = regs.sp;
	if (test_tsk_restore_sigmask(t))
		blocked = t->saved_sigmask.sig[0];
	for (n = 0; n < FRAMES_MAX && may_handle(t, blocked, NULL); n++) {
		f = find_frame(t, mm, sp, blocked, buf);
		if (IS_ERR(f))
			flags = CTM_PLATFORM_IN_HANDLER | CTM_PLATFORM_IN_VDSO;
		if (IS_ERR_OR_NULL(f))
			break;
		flags |= CTM_PLATFORM_IN_HANDLER;
		if (mm->context.vdso_image && f->uc.uc_mcontext.ip -
		    (unsigned long)mm->context.vdso < mm->context.vdso_image->size)
			flags |= CTM_PLATFORM_IN_VDSO;
		sp = f->uc.uc_mcontext.sp;
		blocked = f->uc.uc_sigmask.sig[0];
	}
	mmput_async(mm);
	return flags;
}
