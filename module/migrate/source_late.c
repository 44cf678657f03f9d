// SPDX-License-Identifier: GPL-2.0
/*
 * Forwards the signals that reached the old copy of a process after the COMMIT.
 */
#include <linux/delay.h>
#include <linux/sched/signal.h>

#include "base/strerror.h"
#include "migrate/source_internal.h"
#include "process/format.h"
#include "signal/deliver.h"

#define LATE_MS		CTM_SIG_LIFE_MAX_MS	/* time to forward all of them */
#define REAP_MS		10000			/* wait for the old copy to be reaped */

/* Wait until the old copy is reaped. From then on, senders of signals get ESRCH. */
static void await_reaped(struct ctm_mig_src *j)
{
	ktime_t deadline = ktime_add_ms(ktime_get(), REAP_MS);

	while (!ctm_sigwatch_over(&j->after) && ktime_before(ktime_get(), deadline))
		usleep_range(1000, 2000);
}

/* -ESRCH means that the process has ended. After other errors, delivery is uncertain. */
static int forward_signal(struct ctm_mig_src *j, const struct ctm_rec_pending *r, ktime_t deadline)
{
	s64 left;
	int err;

	do {
		left = ktime_ms_delta(deadline, ktime_get());
		err = left > 0 ? ctm_signals_forward(j->p, r, left) : -ETIMEDOUT;
		if (err == -EAGAIN)	/* too many signals are in flight */
			msleep(20);
	} while (err == -EAGAIN);
	if (!err)
		ctm_count(CTM_CNT_SIGNALS_LATE);
	return err;
}

static void forward_late(struct work_struct *work)
{
	struct ctm_mig_src *j = container_of(work, struct ctm_mig_src, late_work);
	ktime_t deadline = ktime_add_ms(ktime_get(), REAP_MS + LATE_MS);
	struct ctm_sigwatch *w = &j->after;
	struct ctm_rec_pending bare;
	unsigned int i;
	int sig, err = 0;

	await_reaped(j);
	ctm_sigwatch_del(w);
	for (i = 0; i < w->n && !err; i++)
		err = forward_signal(j, &w->v[i], deadline);
	for (sig = 1; sig <= _NSIG && !err; sig++) {
		if (!sigismember(&w->bare, sig))
			continue;
		ctm_pending_fill(&bare, 0, sig, SEND_SIG_PRIV);
		err = forward_signal(j, &bare, deadline);
	}
	if (w->lost || (err && err != -ESRCH))
		pr_warn("continuum: process %s: its old copy got %u signals, but only %u were forwarded: %s\n",
			ctm_gpid_string(j->p->gpid), w->n + w->lost, i, ctm_error_string(err));
	ctm_source_put(j);
}

/* Use a worker: after a self-migration, the old copy is the caller and has yet to die. */
void ctm_source_forward_late(struct ctm_mig_src *j, struct workqueue_struct *workers)
{
	if (j->m.state == CTM_HO_SRC_RELEASED) {
		kref_get(&j->ref);
		INIT_WORK(&j->late_work, forward_late);
		queue_work(workers, &j->late_work);
	} else {
		ctm_sigwatch_del(&j->after);
	}
}
