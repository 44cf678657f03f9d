/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Restores signal handlers and pending signals.
 *
 * All signals are blocked from the keeper's clone until the module sets the recorded masks, so
 * signals queued here stay pending.  The module also stops a process that was stopped.
 */
#include "restore.h"
#include <asm/errno.h>

static void action_set(struct restore *r, int sig, const void *act)
{
	restore_must(r, SYS(rt_sigaction, sig, act, 0, 8), "handler of signal %d", sig);
}

/* SIG_IGN survives exec, so it may have been inherited from whatever started continuumd. */
void sig_own(struct restore *r)
{
	struct sigaction none = { .sa_handler = SIG_DFL };

	for (int sig = 1; sig <= 64; sig++)
		if (sig != SIGKILL && sig != SIGSTOP)
			action_set(r, sig, &none);
}

void sig_actions(struct restore *r, const struct ctm_rec_sighand *rec)
{
	for (int sig = 1; sig <= 64; sig++) {
		const __u64 *act = &rec->act[sig - 1].handler;

		if (sig == SIGKILL || sig == SIGSTOP)
			continue;
		/* The record is laid out like the kernel's struct.  All zeroes is the default. */
		if (act[0] | act[1] | act[2] | act[3])
			action_set(r, sig, act);
	}
	r->have_sighand = true;
}

void sig_queue(struct restore *r, const struct ctm_rec_pending *rec)
{
	restore_must(r, SYS(rt_sigqueueinfo, r->pid, rec->signo, rec->siginfo),
		     "pending signal %u", rec->signo);
}

/* Timers send their signals again. Later ones of the same number wait for that, to stay behind. */
void sig_pending(struct restore *r, const struct ctm_rec_pending *rec)
{
	struct ctm_rec_pending *kept;

	if (rec->signo < 1 || rec->signo > 64 || rec->signo == SIGKILL)
		restore_fail(r, EBADMSG, "pending signal %u", rec->signo);
	if (rec->signo == SIGSTOP)	/* cannot be blocked; the module sends it */
		return;
	kept = restore_grow(r, sizeof(*kept));
	if (!r->npending++)
		r->pending = kept;
	*kept = *rec;
	if (timers_claim(r, kept)) {
		r->timer_signals |= (__u64)!rec->tid << (rec->signo - 1);
		kept->tid = 0;
	} else if (!rec->tid && !(r->timer_signals >> (rec->signo - 1) & 1)) {
		sig_queue(r, rec);
		kept->tid = ~0u;	/* done */
	}
}

/* Only the thread itself may queue a signal that appears to come from tgkill() or the kernel. */
void sig_pending_own(struct restore *r, __u32 tid)
{
	for (unsigned int i = 0; i < r->npending; i++) {
		const struct ctm_rec_pending *rec = &r->pending[i];

		if (rec->tid == tid)
			restore_must(r, SYS(rt_tgsigqueueinfo, r->pid, tid, rec->signo,
					    rec->siginfo),
				     "pending signal %u of thread %u", rec->signo, tid);
	}
}
