// SPDX-License-Identifier: GPL-2.0
/*
 * Closes a user's pipe or serial line for a kernel thread.
 *
 * The last close takes the pipe's mutex, which splice(2) holds while it waits for input. fput()
 * would leave that wait to the one worker that closes files for all kernel threads. The last close
 * of a serial line waits for its output, by default for up to 30 seconds.
 */
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/pipe_fs_i.h>
#include <linux/sched.h>
#include <linux/slab.h>
#include <linux/workqueue.h>

#include "base/fs_kind.h"
#include "remote/pipe_close.h"

#define RETRY	(HZ / 10)
#define FLUSH	(HZ / 2)

struct closing {
	struct delayed_work work;
	struct file *file;
	bool tried;
};

static struct workqueue_struct *closers;
static DECLARE_WAIT_QUEUE_HEAD(all_closed);
static atomic_t pending;
static atomic_t untried;	/* those of them that have not found their pipe locked */
static bool unloading;

static void note_tried(struct closing *c)
{
	if (!c->tried && atomic_dec_and_test(&untried))
		wake_up(&all_closed);
	c->tried = true;
}

static void close_work(struct work_struct *work)
{
	struct closing *c = container_of(to_delayed_work(work), struct closing, work);

	if (ctm_is_console(file_inode(c->file))) {
		note_tried(c);
		__fput_sync(c->file);
	} else if (!mutex_is_locked(&file_inode(c->file)->i_pipe->mutex)) {
		__fput_sync(c->file);
	} else if (READ_ONCE(unloading)) {
		fput(c->file);
	} else {
		note_tried(c);
		queue_delayed_work(closers, &c->work, RETRY);
		return;
	}
	note_tried(c);
	kfree(c);
	if (atomic_dec_and_test(&pending))
		wake_up(&all_closed);
}

void ctm_fput_pipe(struct file *f)
{
	const struct inode *inode = file_inode(f);
	struct closing *c = NULL;

	if (current->flags & PF_KTHREAD && file_count(f) == 1 && f->private_data &&
	    (ctm_is_console(inode) ||
	     (S_ISFIFO(inode->i_mode) && f->private_data == inode->i_pipe)))
		c = kzalloc(sizeof(*c), GFP_NOWAIT | __GFP_NOWARN);
	if (!c) {
		fput(f);
		return;
	}
	c->file = f;
	atomic_inc(&pending);
	atomic_inc(&untried);
	INIT_DELAYED_WORK(&c->work, close_work);
	queue_delayed_work(closers, &c->work, 0);
}

void ctm_pipe_close_flush(void)
{
	wait_event_timeout(all_closed, !atomic_read(&untried), FLUSH);
}

int ctm_pipe_close_init(void)
{
	closers = alloc_workqueue("ctm_close", WQ_UNBOUND, 0);
	return closers ? 0 : -ENOMEM;
}

void ctm_pipe_close_exit(void)
{
	WRITE_ONCE(unloading, true);
	wait_event(all_closed, !atomic_read(&pending));
	destroy_workqueue(closers);
}
