// SPDX-License-Identifier: GPL-2.0
/*
 * What a restore on another kernel build or CPU needs: the vDSO and the layout of extended state.
 *
 * The restorer replaces the vDSO and converts the threads' registers. It cannot do that for the
 * registers that a signal frame holds on a stack, so this file reports such frames.
 */
#include <linux/mm.h>
#include <linux/sched/signal.h>
#include <asm/sigcontext.h>
#include <asm/ucontext.h>
#include <asm/vdso.h>

#include "base/abi.h"
#include "dump/internal.h"
#include "process/deadline.h"
#include "process/freeze.h"
#include "process/usage.h"

#define SCAN_BYTES	(128u << 10)	/* how much stack a handler may use and still be noticed */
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

	if (f)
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

/* Return the number of bytes before the first page that cannot be read without a user's help. */
static u64 read_stack(struct task_struct *t, u64 start, void *buf, u64 len)
{
	u64 done, part;

	for (done = 0; done < len; done += part) {
		part = min_t(u64, len - done, PAGE_SIZE - offset_in_page(start + done));
		if (!ctm_access_memory(t, start + done, buf + done, part, FOLL_FORCE))
			break;
	}
	return done;
}

/* Find the first frame of a running handler from @sp upwards. The result is in c->buf. */
static const struct frame *find_frame(struct ctm_dump *c, struct task_struct *t, u64 sp,
				      u64 blocked)
{
	const struct ctm_areas *as = &ctm_present(c)->areas;
	/* In the sigreturn trampoline, the handler has already popped the frame's first word. */
	u64 start = ALIGN(sp, 16) - 8, len = 0, at;
	unsigned int i;

	for (i = 0; i < as->n && !len; i++)
		if (as->a[i].start <= start && start < as->a[i].end)
			len = min_t(u64, as->a[i].end - start, SCAN_BYTES);
	len = read_stack(t, start, c->buf, len);
	for (at = 0; at + sizeof(struct frame) <= len; at += 16)
		if (is_frame(c->buf + at, start + at) && may_handle(t, blocked, c->buf + at))
			return c->buf + at;
	return NULL;
}

static u32 examine_thread(struct ctm_dump *c, struct task_struct *t)
{
	const struct mm_struct *mm = ctm_present(c)->areas.mm;
	u64 sp, blocked = t->blocked.sig[0];
	struct pt_regs regs;
	const struct frame *f;
	unsigned int n;
	u32 flags = 0;

	ctm_task_regs(t, &regs);
	sp = regs.sp;
	if (test_tsk_restore_sigmask(t))
		blocked = t->saved_sigmask.sig[0];
	for (n = 0; n < FRAMES_MAX && may_handle(t, blocked, NULL); n++) {
		f = find_frame(c, t, sp, blocked);
		if (!f)
			break;
		flags |= CTM_PLATFORM_IN_HANDLER;
		if (mm->context.vdso_image && f->uc.uc_mcontext.ip -
		    (unsigned long)mm->context.vdso < mm->context.vdso_image->size)
			flags |= CTM_PLATFORM_IN_VDSO;
		sp = f->uc.uc_mcontext.sp;
		blocked = f->uc.uc_sigmask.sig[0];
	}
	return flags;
}

static bool same_build(const struct ctm_dump *c, const struct ctm_abi *self)
{
	return c->to && !memcmp(c->to->vdso_id, self->vdso_id, sizeof(self->vdso_id));
}

int ctm_platform_check(struct ctm_dump *c)
{
	const struct ctm_abi self = ctm_abi_self();
	struct ctm_dump_state *s = ctm_state(c);
	struct ctm_tgroup *m;
	unsigned int i;

	c->platform = 0;
	/* A thread may have been bound since the OFFER. */
	if (c->to && ctm_abi_may_send(c->to, ctm_process_needs(c->p, true) | c->forced, c->why))
		return -EXDEV;
	if (same_build(c, &self) && c->to->xfeatures == self.xfeatures &&
	    c->to->xstate_size == self.xstate_size)
		return 0;
	ctm_each_tgroup(m, &s->tree) {
		s->now = m;
		for (i = 0; i < m->ntasks; i++)
			c->platform |= examine_thread(c, m->tasks[i]);
	}
	s->now = s->tree.m;
	if (c->platform & CTM_PLATFORM_IN_VDSO && (c->to ? !same_build(c, &self) : c->may_wait))
		return ctm_fail(c, -EAGAIN,
				"a signal handler has interrupted a call of the vDSO, which another kernel build cannot continue: try again");
	return 0;
}

int ctm_dump_platform(struct ctm_dump *c)
{
	const struct vdso_image *image = ctm_present(c)->areas.mm->context.vdso_image;
	struct ctm_rec_platform *r = c->buf + sizeof(struct ctm_rec);
	const struct ctm_abi self = ctm_abi_self();

	memset(r, 0, sizeof(*r));
	r->flags = c->platform;
	memcpy(r->xstate, ctm_abi_xstate(), sizeof(r->xstate));
	if (image && image->size <= CTM_VDSO_MAX && !same_build(c, &self)) {
		r->vdso_len = image->size;
		memcpy(r->vdso, image->data, image->size);
	}
	return ctm_put_buf(c, CTM_REC_PLATFORM, sizeof(*r) + r->vdso_len);
}
