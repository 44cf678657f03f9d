// SPDX-License-Identifier: GPL-2.0
/*
 * The source's sink, which writes records and pages to the connection.
 */
#include <linux/audit.h>
#include <linux/sched/signal.h>

#include "base/fault.h"
#include "base/trace.h"
#include "migrate/source_internal.h"
#include "process/clock.h"
#include "process/permit.h"

#define COPY_MS		60000	/* a tree's restorer pauses reading to copy common pages */
#define PIECE_PAGES	32u	/* a throttled process may run between two such pieces */

/*
 * More time for each file, which may need several round trips. This is only a last resort: the
 * destination aborts a restore that stands still, and the connection to a dead node is closed.
 */
#define FILE_MS		1000

void ctm_source_allow(struct ctm_mig_src *j, unsigned int files_ms)
{
	j->files_ms = files_ms;
	ctm_conn_set_timeout(j->conn, files_ms +
			     (list_empty(&j->leader->children) ? IO_MS : COPY_MS));
}

int ctm_source_check_limit(struct ctm_mig_src *j)
{
	if (!j->down || !j->pre.pc.strict ||
	    ktime_us_delta(ktime_get(), j->t_freeze) <= j->pre.pc.limit_us)
		return 0;
	snprintf(j->why, sizeof(j->why),
		 "the downtime has reached the limit of %llu ms: raise --max-downtime",
		 div_u64(j->pre.pc.limit_us, USEC_PER_MSEC));
	return -ETIMEDOUT;
}

/* A leader that executes a set-ID program can get other clocks than the destination was told. */
static bool has_other_clocks(struct ctm_mig_src *j)
{
	s64 mono, boot;

	ctm_clock_offsets(j->leader, &mono, &boot);
	return !(j->leader->flags & PF_EXITING) && (mono != j->mono_ns || boot != j->boot_ns);
}

int ctm_source_check(struct ctm_mig_src *j)
{
	int err = ctm_precopy_check(j);

	WRITE_ONCE(j->alive, jiffies);
	if (err)
		return err;
	if (!j->self && (j->leader->flags & PF_EXITING || fatal_signal_pending(j->leader))) {
		strscpy(j->why, j->down ? "the process was killed" : "the process has ended",
			sizeof(j->why));
		return -ESRCH;
	}
	if (!ctm_permit_allows(j->p)) {
		strscpy(j->why, "it is held: its host cannot reach the arbiter", sizeof(j->why));
		return -EBUSY;
	}
	if (READ_ONCE(j->p->end_wanted) == CTM_END_HOST_LOST) {
		strscpy(j->why, "it is about to restart from its checkpoint", sizeof(j->why));
		return -ESRCH;
	}
	/* In the rounds, FILES still tells the destination of a new ttl or lease. */
	if ((READ_ONCE(j->p->flags) ^ j->job_flags) & ~CTM_FLAGS_USED || has_other_clocks(j) ||
	    from_kuid(&init_user_ns, audit_get_loginuid(j->leader)) != j->loginuid ||
	    (j->m.state == CTM_HO_SRC_WAIT_PREPARED &&
	     atomic_read(&j->p->settings) != j->settings)) {
		strscpy(j->why, "its settings have changed: try again", sizeof(j->why));
		return -EAGAIN;
	}
	if (READ_ONCE(j->cancelled)) {
		strscpy(j->why, "the migration was cancelled", sizeof(j->why));
		return -ECANCELED;
	}
	return ctm_source_check_limit(j);
}

int ctm_source_go_on(struct ctm_mig_src *j)
{
	int err = ctm_precopy_pace(j) ?: ctm_source_check(j);

	return !err && ctm_conn_poll(j->conn, 0) ? -ECONNABORTED : err;
}

static int send_bytes(struct ctm_mig_src *j, const void *data, size_t len, bool more)
{
	int err = ctm_conn_send(j->conn, data, len, more);

	j->stream_broken |= !!err;
	return err;
}

static int release_held_back(struct ctm_mig_src *j)
{
	j->holding = false;
	return send_bytes(j, j->held_back, j->held_len, true);
}

/*
 * Most dumps that fail for a moment do so because of a file. As long as nothing of the image has
 * been sent, the process can run again and be dumped once more, and the early pages stay valid.
 */
static bool hold_back(struct ctm_mig_src *j, const struct ctm_rec *rec, u32 len)
{
	if (rec->type == CTM_REC_FD || rec->type == CTM_REC_VMA || rec->type == CTM_REC_PAGES ||
	    rec->type == CTM_REC_ALIVE || len > HELD_BACK_MAX - j->held_len)
		return false;
	memcpy(j->held_back + j->held_len, rec, len);
	j->held_len += len;
	return true;
}

/* A lane is read only once its record has arrived, so that record must not wait for more. */
static int send_early(struct ctm_mig_src *j, const struct ctm_rec *rec)
{
	struct { struct ctm_rec rec; struct ctm_rec_early e; } r;
	int lane;

	memcpy(&r, rec, sizeof(r));
	lane = r.e.op > CTM_EARLY_HUGE ? 0 : ctm_lanes_choose(j, r.e.end - r.e.start);
	if (lane < 0)
		return lane;
	r.e.lane = lane;
	return send_bytes(j, &r, sizeof(r), !lane);
}

static int sink_record(struct ctm_sink *s, const struct ctm_rec *rec, u32 len)
{
	struct ctm_mig_src *j = container_of(s, struct ctm_mig_src, sink);
	int err = ctm_source_go_on(j);

	if (rec->type == CTM_REC_PAGES && !j->cap.pages)
		ctm_trace_phase(&j->m.id, CTM_PHASE_PAGES);
	trace_handoff_record(&j->m.id, rec->type, len, true);
	if (!err && rec->type == CTM_REC_FILE)
		ctm_source_allow(j, j->files_ms + FILE_MS);
	if (err || (j->holding && hold_back(j, rec, len)))
		return err;
	if (rec->type == CTM_REC_EARLY)
		return send_early(j, rec);
	if (j->holding)
		err = release_held_back(j);
	return err ?: send_bytes(j, rec, len, rec->type != CTM_REC_END &&
				 rec->type != CTM_REC_SYNC && rec->type != CTM_REC_ALIVE);
}

static int sink_pages(struct ctm_sink *s, struct bio_vec *bv, unsigned int nr)
{
	struct ctm_mig_src *j = container_of(s, struct ctm_mig_src, sink);
	unsigned int n, most = j->pre.pc.speed < CTM_PC_FULL_SPEED && j->pre.running ?
			       PIECE_PAGES : nr;
	int err = 0;

	ctm_fault("send", j->pre.running ? "ROUND" : "IMAGE");
	if (j->lanes.chosen) {
		ctm_lanes_send(j, bv, nr);
		return 0;
	}
	for (; !err && nr; bv += n, nr -= n) {
		n = min(nr, most);
		err = ctm_conn_send_bvec(j->conn, bv, n, (size_t)n * PAGE_SIZE, true) ?:
		      n < nr ? ctm_precopy_let_run(j) : 0;
	}
	j->stream_broken |= !!err;
	return err;
}

static int sink_idle(struct ctm_sink *s)
{
	return ctm_precopy_idle(container_of(s, struct ctm_mig_src, sink));
}

const struct ctm_sink ctm_source_sink = {
	.record = sink_record, .pages = sink_pages, .idle = sink_idle,
};
