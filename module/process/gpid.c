// SPDX-License-Identifier: GPL-2.0
/*
 * GPID sequence numbers, reserved on disk in ranges.
 *
 * The file holds the first unreserved number as decimal text. It is written before any number of a
 * new range is used, so a crash wastes at most one range. `lock` protects all state.
 */
#include <linux/fs.h>
#include <linux/kernel.h>
#include <linux/moduleparam.h>
#include <linux/mutex.h>
#include <linux/workqueue.h>

#include "base/strerror.h"
#include "process/gpid.h"

#define SEQUENCE_FILE	"/var/lib/continuum/sequence"
#define SEQUENCE_RANGE	64u
#define SEQUENCE_GAP	4096u	/* skipped after a lost file, for processes not yet reported */

static DEFINE_MUTEX(lock);
static u32 next_seq, limit_seq;		/* [next, limit) is reserved */
static u32 first_seq;			/* first number issued since module load, or 0 */

module_param(next_seq, uint, 0400);
MODULE_PARM_DESC(next_seq, "Sequence number of the next GPID, for continuumd (0: none is reserved)");

static int read_first(struct file *f, u32 *first)
{
	char text[16] = "";
	loff_t pos = 0;
	ssize_t n = kernel_read(f, text, sizeof(text) - 1, &pos);

	if (n < 0)
		return n;
	*first = 1;
	if (!n)
		return 0;
	if (text[n - 1] == '\n')
		text[n - 1] = 0;
	return kstrtou32(text, 10, first) || !*first ? -EUCLEAN : 0;
}

/* Reserve at least @n more numbers, extending the current range if possible. */
static int reserve_range(u32 n)
{
	struct file *f = filp_open(SEQUENCE_FILE, O_RDWR | O_CREAT, 0600);
	char text[16];
	loff_t pos = 0;
	u32 first;
	ssize_t done;
	int err;

	if (IS_ERR(f)) {
		err = PTR_ERR(f);
		goto out;
	}
	err = read_first(f, &first);
	n = roundup(n, SEQUENCE_RANGE);
	if (!err && first > U32_MAX - n)
		err = -EOVERFLOW;
	if (err)
		goto out_close;
	/* The fixed width overwrites all digits of the previous number. */
	scnprintf(text, sizeof(text), "%010u\n", first + n);
	done = kernel_write(f, text, strlen(text), &pos);
	err = done == strlen(text) ? vfs_fsync(f, 0) : done < 0 ? done : -EIO;
	if (!err) {
		if (next_seq == limit_seq || limit_seq != first)
			next_seq = first;
		limit_seq = first + n;
	}
out_close:
	filp_close(f, NULL);
out:
	if (err)
		pr_err_ratelimited("continuum: %s: cannot reserve process numbers: %s\n",
				   SEQUENCE_FILE, ctm_error_string(err));
	return err;
}

struct reservation {
	struct work_struct work;
	u32 n;
	int err;
};

static void reserve_work(struct work_struct *work)
{
	struct reservation *r = container_of(work, struct reservation, work);

	r->err = reserve_range(r->n);
}

/* Use a worker, so that the caller's root directory and credentials do not matter. */
static int call_worker(work_func_t fn, u32 *n)
{
	struct reservation r = { .n = *n };

	INIT_WORK_ONSTACK(&r.work, fn);
	schedule_work(&r.work);
	flush_work(&r.work);
	destroy_work_on_stack(&r.work);
	*n = r.n;
	return r.err;
}

static int reserve_by_worker(u32 n)
{
	return call_worker(reserve_work, &n);
}

int ctm_sequence_many(u32 n, u32 *first)
{
	int err = 0;

	mutex_lock(&lock);
	if (limit_seq - next_seq < n)
		err = reserve_by_worker(n);
	if (!err) {
		*first = next_seq;
		next_seq += n;
		if (!first_seq)
			first_seq = *first;
	}
	mutex_unlock(&lock);
	return err;
}

int ctm_sequence_next(u32 *seq)
{
	return ctm_sequence_many(1, seq);
}

static void peek_work(struct work_struct *work)
{
	struct reservation *r = container_of(work, struct reservation, work);
	struct file *f = filp_open(SEQUENCE_FILE, O_RDONLY, 0);

	r->err = PTR_ERR_OR_ZERO(f) ?: read_first(f, &r->n);
	if (!IS_ERR(f))
		filp_close(f, NULL);
}

/* Read the first unreserved number without reserving. Return 0 on error. */
static u32 peek_sequence(void)
{
	u32 first = 0;
	int err = call_worker(peek_work, &first);

	return err ? err == -ENOENT : first;
}

void ctm_sequence_skip(u32 seq)
{
	u32 next;

	mutex_lock(&lock);
	next = first_seq ? next_seq : peek_sequence();
	if (next && seq >= next && seq < U32_MAX - 2 * SEQUENCE_GAP &&
	    !reserve_by_worker(seq - next + SEQUENCE_GAP))
		next_seq = limit_seq;
	mutex_unlock(&lock);
}

enum ctm_sequence_when ctm_sequence_where(u32 seq)
{
	enum ctm_sequence_when when = CTM_SEQUENCE_PAST;
	u32 next;

	mutex_lock(&lock);
	next = first_seq ? next_seq : peek_sequence();
	if (!seq || (next && seq >= next))
		when = CTM_SEQUENCE_FUTURE;
	else if (first_seq && seq >= first_seq)
		when = CTM_SEQUENCE_PRESENT;
	mutex_unlock(&lock);
	return when;
}
