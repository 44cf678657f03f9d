// SPDX-License-Identifier: GPL-2.0
/*
 * What a restore on another kernel build or CPU needs: the vDSO and the layout of extended state.
 *
 * The restorer replaces the vDSO and converts the threads' registers. It cannot do that for the
 * registers that a signal frame holds on a stack, so this file reports such frames.
 */
#include <linux/auxvec.h>
#include <linux/mm.h>
#include <asm/vdso.h>

#include "base/abi.h"
#include "core/baseline.h"
#include "dump/internal.h"
#include "process/deadline.h"
#include "process/format.h"
#include "process/freeze.h"
#include "process/sigframe.h"
#include "process/usage.h"

#define SCAN_SECONDS	60	/* for the stacks of all threads; a user can stall each read */

static bool same_build(const struct ctm_dump *c, const struct ctm_abi *self)
{
	return c->to && !memcmp(c->to->vdso_id, self->vdso_id, sizeof(self->vdso_id));
}

/* glibc ignores the tunable in a program that has gained privileges. */
static bool is_secure(const struct mm_struct *mm)
{
	unsigned int i;

	for (i = 0; i + 1 < ARRAY_SIZE(mm->saved_auxv) && mm->saved_auxv[i]; i += 2)
		if (mm->saved_auxv[i] == AT_SECURE)
			return mm->saved_auxv[i + 1];
	return false;
}

/* Did @m start without the tunable? A process title may have replaced its environment. */
static bool ignores_baseline(struct ctm_dump *c, const struct ctm_tgroup *m)
{
	unsigned long start = m->areas.mm->env_start, len = m->areas.mm->env_end - start;
	char *text = c->buf, *at;

	if (is_secure(m->areas.mm))
		return true;
	if (len >= CTM_REC_MAX || ctm_read_memory(m->leader, start, text, len) != len)
		return false;
	text[len] = '\0';
	for (at = text; at < text + len; at += strlen(at) + 1)
		if (!strchr(at, '=') || strstr(at, CTM_BASELINE_HWCAPS))
			return false;
	return true;
}

const struct ctm_tgroup *ctm_beyond_baseline(struct ctm_dump *c)
{
	struct ctm_tgroup *m;

	ctm_each_tgroup(m, &ctm_state(c)->tree)
		if (c->p->flags & CTM_ADOPT_CPU && ignores_baseline(c, m))
			return m;
	return NULL;
}

static int check_baseline(struct ctm_dump *c)
{
	bool is_lesser = c->to && !c->forced && ctm_abi_may_send(c->to, CTM_NEEDS_FORCED, NULL);
	const struct ctm_tgroup *m = is_lesser ? ctm_beyond_baseline(c) : NULL;

	if (!m)
		return 0;
	return ctm_fail(c, -EXDEV,
			"%.16s is privileged or has started without GLIBC_TUNABLES, so it may use CPU features beyond its baseline; --force overrides this",
			m->leader->comm);
}

/*
 * The vDSO adds the offset of the time namespace after its last check of the clock. A thread that
 * is interrupted there would add the destination's offset to the source's time.
 */
static int check_clock(struct ctm_dump *c)
{
	if (c->to && !c->forced && !c->fetched)
		return ctm_fail(c, -EXDEV, CTM_READS_CLOCK);
	pr_warn_ratelimited("continuum: process %s: a thread is interrupted in the vDSO, and may read one wrong time\n",
			    ctm_gpid_string(c->p->gpid));
	return 0;
}

int ctm_platform_check(struct ctm_dump *c)
{
	const struct ctm_abi self = ctm_abi_self();
	struct ctm_dump_state *s = ctm_state(c);
	unsigned long deadline = jiffies + SCAN_SECONDS * HZ;
	bool reads_clock = false;
	unsigned int i;

	c->platform = 0;
	/* A thread may have been bound since the OFFER. */
	if (c->to && ctm_abi_may_send(c->to, ctm_process_needs(c->p, true) | c->forced, c->why))
		return -EXDEV;
	if (check_baseline(c))
		return -EXDEV;
	for (i = 0; i < s->ntasks; i++) {
		u32 frames;

		if (time_after(jiffies, deadline))
			return ctm_fail(c, -ETIMEDOUT, "its stacks cannot be read in time");
		frames = ctm_sigframes(s->tasks[i], c->buf);
		reads_clock |= frames & CTM_PLATFORM_IN_VDSO || ctm_reads_clock(s->tasks[i]);
		c->platform |= frames;
		if (ctm_runs_vdso(s->tasks[i]))
			c->platform |= CTM_PLATFORM_IN_VDSO;
	}
	if (c->platform & CTM_PLATFORM_IN_VDSO && (c->to ? !same_build(c, &self) : c->may_wait))
		return ctm_fail(c, -EAGAIN,
				"a stop or a signal handler has interrupted a call of the vDSO, which another kernel build cannot continue: try again");
	return reads_clock ? check_clock(c) : 0;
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
