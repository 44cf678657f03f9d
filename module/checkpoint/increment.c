// SPDX-License-Identifier: GPL-2.0
/*
 * CTM_IOC_INCREMENT: checkpoints that contain only the pages that have changed.
 *
 * A series is the stream of a pre-copy migration that never ends: rounds of the dirty page tracker,
 * and after some of them an image that refers to all pages so far. User space stores the stream,
 * and turns it into an ordinary checkpoint for a restart.
 *
 * p->op_lock is held only while the process is frozen, so a migration can come between two calls.
 * If that clears the soft-dirty bits and fails, the tracker's notifier sees it.
 */
#include <linux/file.h>
#include <linux/kthread.h>
#include <linux/mm.h>
#include <linux/slab.h>

#include "checkpoint/increment.h"
#include "checkpoint/internal.h"
#include "dump/track.h"

#define LAST_TRIES	4	/* to read all pages of a frozen process */

/**
 * struct ctm_series - the increments of one process on one host
 * @rounds: the dump that the tracker writes to; it holds a reference to the process
 * @step: what save.c needs for the freeze and the image
 * @sink: writes to @out
 * @epoch: the epoch of the process
 * @begun: the first scan has decided whether there is a tracker
 * @due: a scan has found pages that are not sent yet
 * @broken: the tracker believes in pages that user space may lack
 * @overflows: that is because the call has had too little room
 * @cancelled: the caller was killed
 * @arg: the argument of the current call
 * @out: its file
 * @pos: the position in @out
 * @mm: the caller's, which @work uses while it writes the image; sockets need that
 * @work: the tracker needs a kernel thread for a scan
 * @done: completed by @work
 * @err: the result of @work
 */
struct ctm_series {
	struct ctm_dump rounds;
	struct ctm_step step;
	struct ctm_sink sink;
	u32 epoch;
	bool begun, due, broken, overflows, cancelled;
	struct ctm_increment *arg;
	struct file *out;
	loff_t pos;
	struct mm_struct *mm;
	struct work_struct work;
	struct completion done;
	int err;
};

static struct workqueue_struct *workers;

static int write_out(struct ctm_series *s, const void *data, size_t len)
{
	ssize_t n;

	if (!(s->arg->flags & CTM_INCREMENT_SEND) && s->pos + len > s->arg->room) {
		s->broken = true;
		s->overflows = true;
		return -EFBIG;
	}
	for (; len; data += n, len -= n) {
		n = READ_ONCE(s->cancelled) ? -EINTR : kernel_write(s->out, data, len, &s->pos);
		if (n <= 0) {
			s->broken = true;
			return n == -ERESTARTSYS ? -EINTR : n ?: -EIO;
		}
	}
	return 0;
}

static int sink_record(struct ctm_sink *sink, const struct ctm_rec *rec, u32 len)
{
	return write_out(container_of(sink, struct ctm_series, sink), rec, len);
}

static int sink_pages(struct ctm_sink *sink, struct bio_vec *bv, unsigned int nr)
{
	int err = 0;

	for (; !err && nr; bv++, nr--)
		err = write_out(container_of(sink, struct ctm_series, sink),
				page_address(bv->bv_page), PAGE_SIZE);
	return err;
}

/* Return: as for ctm_tracker_send() */
static int send_round(struct ctm_series *s)
{
	int err = ctm_tracker_send(s->step.tracker, false);

	s->due = false;
	s->broken |= err < 0;
	return err;
}

static int scan_and_arm(struct ctm_series *s)
{
	int err = ctm_tracker_scan(s->step.tracker, s->arg->limit == U64_MAX, &s->arg->rest,
				   &s->arg->untracked);

	if (err == -ESRCH)		/* a member is exiting, and nothing has been scanned */
		return -EAGAIN;
	err = err ?: ctm_tracker_arm(s->step.tracker);
	s->broken |= err;
	s->due = !err;
	return err ? -ENOTRECOVERABLE : 0;
}

static int begin_tracking(struct ctm_series *s)
{
	if (!s->begun && !(s->arg->flags & CTM_INCREMENT_UNTRACKED) &&
	    ctm_trackable_bytes(&s->rounds)) {
		s->step.tracker = ctm_tracker_new(&s->rounds);
		if (!s->step.tracker)
			return -ENOMEM;
	}
	s->begun = true;
	return 0;
}

static int write_last_pages(struct ctm_series *s)
{
	unsigned int tries;
	int err = begin_tracking(s);

	if (err || !s->step.tracker)
		return err;
	for (tries = 0; tries < LAST_TRIES; tries++) {
		err = scan_and_arm(s);
		if (err || s->arg->rest > s->arg->limit)
			return err ?: 1;
		err = send_round(s);
		if (err <= 0)
			return err;
	}
	strscpy(s->rounds.why, "some pages cannot be read", CTM_REASON_MAX);
	return -EAGAIN;
}

static void return_mm(struct ctm_series *s)
{
	if (current->mm)
		kthread_unuse_mm(s->mm);
}

static int when_frozen(struct ctm_step *step, struct task_struct *leader)
{
	struct ctm_series *s = container_of(step, struct ctm_series, step);
	int err;

	return_mm(s);			/* the tracker borrows another one */
	s->rounds.leader = leader;
	err = write_last_pages(s);
	if (!err)
		kthread_use_mm(s->mm);
	return err;
}

static void step_work(struct work_struct *work)
{
	struct ctm_series *s = container_of(work, struct ctm_series, work);
	struct ctm_process *p = s->rounds.p;

	s->err = -EBUSY;
	/* A checkpoint must not count on changes that a crash of the home has lost. */
	if (!READ_ONCE(p->loss_unknown) && mutex_trylock(&p->op_lock)) {
		s->err = p->epoch != s->epoch ? -ESTALE :
			 ctm_checkpoint_step(p, &s->step, &s->arg->result);
		if (READ_ONCE(p->end_wanted))
			s->err = -ESRCH;
		return_mm(s);
		mutex_unlock(&p->op_lock);
	}
	complete(&s->done);
}

static int take_step(struct ctm_series *s)
{
	s->step.pause_ns = 0;
	s->mm = current->mm;
	reinit_completion(&s->done);
	queue_work(workers, &s->work);
	if (wait_for_completion_killable(&s->done))
		WRITE_ONCE(s->cancelled, true);
	flush_work(&s->work);
	s->arg->pause_ns = s->step.pause_ns;
	s->arg->whole = !s->err;
	s->arg->tracked = !!s->step.tracker;
	return s->err;
}

int ctm_series_call(struct ctm_series *s, struct ctm_increment *arg)
{
	bool send = arg->flags & CTM_INCREMENT_SEND;
	int err;

	if (!capable(CAP_SYS_ADMIN))
		return -EPERM;
	if (s->broken)
		return -ENOTRECOVERABLE;
	if (arg->gpid != s->rounds.p->gpid || send != s->due)
		return -EINVAL;
	s->out = fget(arg->fd);
	if (!s->out)
		return -EBADF;
	s->pos = 0;
	s->arg = arg;
	s->rounds.why = arg->result.reason;
	s->rounds.why[0] = 0;
	/* A frozen process must not wait for the reader of a pipe. */
	if (!(s->out->f_mode & FMODE_WRITE) || (!send && !S_ISREG(file_inode(s->out)->i_mode)))
		err = -EBADF;
	else
		err = send ? send_round(s) : take_step(s);
	fput(s->out);
	return s->overflows ? -EFBIG : min(err, 0);
}

struct ctm_series *ctm_series_new(const struct ctm_increment *arg)
{
	struct ctm_series *s;

	if (!capable(CAP_SYS_ADMIN))
		return ERR_PTR(-EPERM);
	s = kzalloc(sizeof(*s), GFP_KERNEL_ACCOUNT);
	if (!s)
		return ERR_PTR(-ENOMEM);
	s->sink = (struct ctm_sink){ .record = sink_record, .pages = sink_pages };
	s->step = (struct ctm_step){ .sink = &s->sink, .frozen = when_frozen };
	s->epoch = arg->epoch;
	INIT_WORK(&s->work, step_work);
	init_completion(&s->done);
	s->rounds.sink = &s->sink;
	s->rounds.increment = true;
	s->rounds.p = ctm_process_find(arg->gpid);
	s->rounds.buf = kvmalloc(CTM_REC_MAX, GFP_KERNEL_ACCOUNT);
	if (!s->rounds.p || !s->rounds.buf) {
		int err = s->rounds.p ? -ENOMEM : -ESRCH;

		ctm_series_free(s);
		return ERR_PTR(err);
	}
	return s;
}

void ctm_series_free(struct ctm_series *s)
{
	ctm_tracker_free(s->step.tracker);
	ctm_process_put(s->rounds.p);
	kvfree(s->rounds.buf);
	kfree(s);
}

int ctm_increment_init(void)
{
	workers = alloc_workqueue("ctm_increment", WQ_UNBOUND | WQ_HIGHPRI, 0);
	return workers ? 0 : -ENOMEM;
}

void ctm_increment_exit(void)
{
	destroy_workqueue(workers);
}
