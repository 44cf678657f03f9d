// SPDX-License-Identifier: GPL-2.0
/*
 * Remote files on the host: the pseudo file system.
 *
 * Each handle has an inode, which owns a struct ctm_rnode. The inode caches only what the VFS reads
 * directly (type, mode, owner and size), and every getattr refreshes that.
 *
 * Only home knows the file position, because other processes there may share it. On the host, f_pos
 * is always POS_HERE (4 EiB, larger than any file). A call with ki_pos >= POS_HERE is thus a read
 * or write at home's position, and any other call is a pread or pwrite. file_operations offers no
 * other way to tell them apart. FMODE_ATOMIC_POS is not set, so the VFS does not lock f_pos.
 *
 * Only home knows the size, too, because other processes may change it. On the host, i_size is
 * FILE_END plus the last size that home reported, which lies beyond all positions. This keeps
 * copy_file_range(2) from treating POS_HERE as the end of the file.
 *
 * A remote file has no page cache and no locks. A call that needs them brings the process home
 * first; migrate/home_calls.c catches mmap(2).
 */
#include <linux/compat.h>
#include <linux/file.h>
#include <linux/magic.h>
#include <linux/memcontrol.h>
#include <linux/module.h>
#include <linux/mount.h>
#include <linux/poll.h>
#include <linux/pseudo_fs.h>
#include <linux/sched/task_stack.h>
#include <linux/slab.h>
#include <linux/statfs.h>
#include <linux/termios.h>
#include <linux/uaccess.h>
#include <linux/uio.h>
#include <linux/xattr.h>
#include <asm/syscall.h>

#include "base/fs_kind.h"
#include "compat/compat.h"
#include "core/reopen.h"
#include "process/recall.h"
#include "process/usage.h"
#include "remote/file_internal.h"
#include "remote/sock.h"

#define POLL_LATE_MS	1000ull
#define POLLERS_MAX	128	/* that is_queued() looks at; one call can queue a million */
#define CLOSE_WAIT	HZ
#define POS_HERE	(1ll << 62)
#define FILE_END	(3ll << 61)

/* All remote files on this node share one internal mount. */
static struct vfsmount *rfile_mnt;
static atomic_t nodes_alive = ATOMIC_INIT(0);
static DECLARE_WAIT_QUEUE_HEAD(nodes_wait);

static const struct file_operations stream_fops, plain_fops;

static bool is_remote(const struct file *f)
{
	return f->f_op == &stream_fops || f->f_op == &plain_fops;
}

static struct ctm_rnode *find_node(struct file *f)
{
	return is_remote(f) ? ctm_rnode_of(f) : ctm_rsock_node(f);
}

u64 ctm_rfile_handle(struct file *f)
{
	struct ctm_rnode *n = find_node(f);

	return n ? n->handle : 0;
}

u64 ctm_rfile_ino(struct file *f)
{
	struct ctm_rnode *n = find_node(f);

	return n ? READ_ONCE(n->ino) : file_inode(f)->i_ino;
}

u64 ctm_rfile_stream_handle(const struct inode *inode)
{
	const struct ctm_rnode *n = inode->i_private;

	return inode->i_fop == &stream_fops && ctm_rhost_member(n->host) ? n->handle : 0;
}

bool ctm_rfile_is_of(struct file *f, struct ctm_process *p)
{
	/* Pairs with the cmpxchg() in ctm_rfiles_of(). */
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);

	return rf && find_node(f)->host == READ_ONCE(rf->host);
}

bool ctm_rfile_lost(struct file *f)
{
	struct ctm_rnode *n = find_node(f);

	return n && ctm_rnode_lost(n);
}

static struct ctm_rop *new_op(enum ctm_rw_op_code code, struct file *f, u32 len, u32 room)
{
	return ctm_rop_new(code, ctm_rnode_of(f)->handle, f->f_flags, len, room);
}

/* Performs @op at home and drops the reference. A NULL @op gives -ENOMEM. */
static s64 call_and_put(struct ctm_rnode *n, struct ctm_rop *op, bool intr)
{
	s64 ret = op ? ctm_rop_call(n->host, op, intr) : -ENOMEM;

	ctm_rop_put(op);
	return ret;
}

bool ctm_rfile_shares_mode(struct file *f)
{
	struct ctm_rnode *n = find_node(f);

	return n && n->stream && n->inherited && !ctm_rnode_lost(n);
}

/*
 * Each operation carries the flags, and home applies them if they differ from the last ones. This
 * one has no other effect. Returns O_NONBLOCK or 0, as the file has at home, or -errno.
 */
static int send_mode(struct file *f, unsigned int mode)
{
	struct ctm_rnode *n = find_node(f);
	struct ctm_rop *op = ctm_rop_new(CTM_RW_LSEEK, n->handle,
					 (f->f_flags & ~O_NONBLOCK) | mode, 0, 0);
	s64 ret;

	if (!op)
		return -ENOMEM;
	op->w.b = cpu_to_le64(SEEK_CUR);
	op->restartable = true;
	ret = ctm_rop_call(n->host, op, false);
	if (ret >= 0 || ret == -ESPIPE)
		ret = ctm_rw_has(&op->state, CTM_RW_NONBLOCKING) ? O_NONBLOCK : 0;
	else if (!ctm_interrupted(ret))
		ret = mode;
	ctm_rop_put(op);
	return ret;
}

static void set_own_mode(struct file *f, unsigned int mode)
{
	spin_lock(&f->f_lock);
	f->f_flags = (f->f_flags & ~O_NONBLOCK) | mode;
	spin_unlock(&f->f_lock);
}

int ctm_rfile_get_mode(struct file *f)
{
	int own = f->f_flags & O_NONBLOCK;
	int mode = ctm_rhost_cut_off(find_node(f)->host) ? own : send_mode(f, own);

	if (mode >= 0 && mode != own) {
		set_own_mode(f, mode);
		mode = send_mode(f, mode);	/* or a later call would undo the next change */
	}
	return min(mode, 0);
}

int ctm_rfile_set_mode(struct file *f, bool nonblocking)
{
	int mode = nonblocking ? O_NONBLOCK : 0, ret;

	if (mode == (f->f_flags & O_NONBLOCK) && ctm_rhost_cut_off(find_node(f)->host))
		return 0;
	set_own_mode(f, mode);
	ret = send_mode(f, mode);
	/* A program at home has changed it, so the flags were no news to home. */
	if (ret >= 0 && ret != mode) {
		ret = send_mode(f, ret);
		ret = ret < 0 ? ret : send_mode(f, mode);
	}
	return min(ret, 0);
}

/* ---- reading and writing ---- */

/* Other calls, such as sendfile(2), may have transferred data before they get here. */
static bool is_plain_call(void)
{
	if (current->flags & (PF_KTHREAD | PF_IO_WORKER))
		return false;
	switch (syscall_get_nr(current, task_pt_regs(current))) {
	case __NR_read: case __NR_readv: case __NR_pread64: case __NR_preadv: case __NR_preadv2:
	case __NR_write: case __NR_writev: case __NR_pwrite64: case __NR_pwritev:
	case __NR_pwritev2: case __NR_fstat: case __NR_newfstatat: case __NR_statx:
		return !in_compat_syscall();
	}
	return false;
}

static void set_pos(struct ctm_rop *op, const struct kiocb *iocb, size_t done)
{
	op->w.pos = cpu_to_le64(iocb->ki_pos >= POS_HERE ? CTM_RW_POS_CURRENT :
				(u64)iocb->ki_pos + done);
}

static void advance_pos(struct kiocb *iocb, size_t done)
{
	if (iocb->ki_pos >= POS_HERE)
		iocb->ki_pos = POS_HERE;
	else
		iocb->ki_pos += done;
}

/*
 * A file or pipe gives EIO if it was lost with its home or its deputy. A shell takes that for the
 * end of its input, or goes on after the write. For a terminal, EIO is an ordinary result.
 */
static void note_transfer(struct file *f, ssize_t ret)
{
	struct ctm_rnode *n = ctm_rnode_of(f);

	if (ret == -EIO && !S_ISCHR(file_inode(f)->i_mode) && ctm_rhost_member(n->host))
		ctm_outage_loss(n->host);
}

static ssize_t read_once(struct kiocb *iocb, struct iov_iter *to, u32 len, size_t done)
{
	struct ctm_rnode *n = ctm_rnode_of(iocb->ki_filp);
	struct ctm_rop *op = new_op(CTM_RW_READ, iocb->ki_filp, 0, len);
	ssize_t ret;

	if (!op)
		return -ENOMEM;
	set_pos(op, iocb, done);
	op->restartable = !done && is_plain_call();
	ret = ctm_rop_call(n->host, op, n->stream);
	note_transfer(iocb->ki_filp, ret);
	if (ret > (ssize_t)op->got)
		ret = -EIO;
	if (ret > 0 && copy_to_iter(op->data, ret, to) != ret)
		ret = -EFAULT;
	ctm_rop_put(op);
	return ret;
}

static ssize_t read_pieces(struct kiocb *iocb, struct iov_iter *to)
{
	struct ctm_rnode *n = ctm_rnode_of(iocb->ki_filp);
	size_t done = 0;
	ssize_t ret = 0;
	u32 len;

	while (iov_iter_count(to)) {
		len = min_t(size_t, iov_iter_count(to), CTM_RW_DATA_MAX);
		/* Fault the buffer in first: data that was read from a pipe cannot be put back. */
		len -= fault_in_iov_iter_writeable(to, len);
		ret = len ? read_once(iocb, to, len, done) : -EFAULT;
		if (ret <= 0)
			break;
		done += ret;
		if (ret < len || (n->stream && !(iocb->ki_filp->f_flags & O_NONBLOCK)))
			break;
	}
	advance_pos(iocb, done);
	return done ?: ret;
}

/* A read or write of a regular file is atomic, so no other may come between @several pieces. */
static ssize_t as_one_call(ssize_t (*transfer)(struct kiocb *iocb, struct iov_iter *iter),
			   struct kiocb *iocb, struct iov_iter *iter, bool several)
{
	struct ctm_rnode *n = ctm_rnode_of(iocb->ki_filp);
	ssize_t ret;

	/* Others must not wait for a member, whose user can stop the deputy. */
	if (n->stream || !ctm_rhost_member(n->host))
		return transfer(iocb, iter);
	if (several ? down_write_killable(&n->transfers) : down_read_killable(&n->transfers))
		return -EINTR;
	/* Otherwise a freeze would wait for each queued call in turn. */
	ret = ctm_freezer_waits() && is_plain_call() ? restart_syscall() : transfer(iocb, iter);
	if (several)
		up_write(&n->transfers);
	else
		up_read(&n->transfers);
	return ret;
}

static ssize_t rfile_read(struct kiocb *iocb, struct iov_iter *to)
{
	return iocb->ki_pos < POS_HERE || !is_plain_call() ? read_pieces(iocb, to) :
	       as_one_call(read_pieces, iocb, to, iov_iter_count(to) > CTM_RW_DATA_MAX);
}

/* Returns the RWF_* flags that belong to this call rather than to the open file. */
static __force u32 call_flags(const struct kiocb *iocb)
{
	u32 extra = iocb->ki_flags & ~iocb_flags(iocb->ki_filp);
	u32 out = 0;

	if (extra & IOCB_APPEND)
		out |= (__force u32)RWF_APPEND;
	if (extra & IOCB_DSYNC)
		out |= (__force u32)RWF_DSYNC;
	if (extra & IOCB_SYNC)
		out |= (__force u32)RWF_SYNC;
	return out;
}

/* Only plain appends by the process itself go through the buffer of the log. */
static bool is_buffered(struct file *f, const struct ctm_rop *op)
{
	struct ctm_rnode *n = ctm_rnode_of(f);

	return n->handle == READ_ONCE(n->host->log.handle) && f->f_flags & O_APPEND && !op->w.a &&
	       op->len <= CTM_RW_DATA_MAX &&	/* the log may have been unknown a moment ago */
	       READ_ONCE(n->host->live) && ctm_rhost_patience(n->host) == MAX_SCHEDULE_TIMEOUT;
}

static ssize_t write_once(struct kiocb *iocb, struct iov_iter *from, u32 len, size_t done)
{
	struct ctm_rnode *n = ctm_rnode_of(iocb->ki_filp);
	struct ctm_rop *op = new_op(CTM_RW_WRITE, iocb->ki_filp, len, 0);
	size_t got;
	ssize_t ret;

	if (!op)
		return -ENOMEM;
	set_pos(op, iocb, done);
	op->restartable = !done && is_plain_call();
	op->is_output = true;
	op->no_sigpipe = iocb->ki_flags & IOCB_NOSIGNAL;
	op->w.a = cpu_to_le64(call_flags(iocb));
	got = copy_from_iter(op->data, len, from);
	op->len = got;
	op->w.len = cpu_to_le32(got);
	if (!got)
		ret = -EFAULT;
	else if (is_buffered(iocb->ki_filp, op))
		ret = ctm_rlog_write(n->host, op);
	else
		ret = ctm_rop_call(n->host, op, n->stream);
	note_transfer(iocb->ki_filp, ret);
	if (ret > (ssize_t)got)
		ret = -EIO;
	if (got > max_t(ssize_t, ret, 0))
		iov_iter_revert(from, got - max_t(ssize_t, ret, 0));
	ctm_rop_put(op);
	return ret;
}

/* Programs at home write to the file too, so a write to it is one operation if possible. */
static u32 piece_size(const struct ctm_rnode *n)
{
	return n->stream || n->handle == READ_ONCE(n->host->log.handle) ? CTM_RW_DATA_MAX :
									  CTM_RW_WRITE_MAX;
}

static ssize_t write_pieces(struct kiocb *iocb, struct iov_iter *from)
{
	size_t done = 0;
	ssize_t ret = 0;
	u32 len;

	while (iov_iter_count(from)) {
		len = min_t(size_t, iov_iter_count(from), piece_size(ctm_rnode_of(iocb->ki_filp)));
		ret = write_once(iocb, from, len, done);
		if (ret <= 0)
			break;
		done += ret;
		if (ret < len)
			break;
	}
	advance_pos(iocb, done);
	return done ?: ret;
}

/* Return 0 if the process cannot be brought home, so that the write goes on here. */
static int write_at_home(void)
{
	struct ctm_process *p = ctm_process_of_task(current);
	int err = p && is_plain_call() && !ctm_recall_excused(p) ?
		  ctm_recall_if_movable(p, "makes large writes to a file that it shares") : 0;

	ctm_process_put(p);
	return err;
}

static ssize_t rfile_write(struct kiocb *iocb, struct iov_iter *from)
{
	struct ctm_rnode *n = ctm_rnode_of(iocb->ki_filp);
	bool several = iov_iter_count(from) > piece_size(n);
	int err = 0;

	if (!n->stream && iocb->ki_filp->f_flags & O_APPEND && !(iocb->ki_flags & IOCB_APPEND))
		return ctm_recall_caller("uses RWF_NOAPPEND");
	if (several && piece_size(n) == CTM_RW_WRITE_MAX && ctm_rhost_member(n->host))
		err = write_at_home();
	return err ?: as_one_call(write_pieces, iocb, from, several);
}

bool ctm_rfile_is_own_position(struct file *f, loff_t pos)
{
	return is_remote(f) && pos >= POS_HERE;
}

static loff_t rfile_llseek(struct file *f, loff_t off, int whence)
{
	struct ctm_rop *op = new_op(CTM_RW_LSEEK, f, 0, 0);

	if (op) {
		op->w.a = cpu_to_le64(off);
		op->w.b = cpu_to_le64(whence);
		op->restartable = true;
	}
	return call_and_put(ctm_rnode_of(f), op, false);	/* f_pos stays POS_HERE */
}

static int rfile_fsync(struct file *f, loff_t start, loff_t end, int datasync)
{
	struct ctm_rop *op = new_op(CTM_RW_FSYNC, f, 0, 0);

	if (op) {
		op->w.a = cpu_to_le64(start);
		op->w.pos = cpu_to_le64(end);
		op->w.b = cpu_to_le64(!!datasync);
		op->restartable = true;
	}
	return call_and_put(ctm_rnode_of(f), op, false);
}

static long rfile_fallocate(struct file *f, int mode, loff_t off, loff_t len)
{
	struct ctm_rop *op = new_op(CTM_RW_FALLOCATE, f, 0, 0);

	if (!op)
		return -ENOMEM;
	op->w.pos = cpu_to_le64(off);
	op->w.a = cpu_to_le64(len);
	op->w.b = cpu_to_le64(mode);
	return call_and_put(ctm_rnode_of(f), op, ctm_rnode_of(f)->stream);
}

/* ---- splice and sendfile ---- */

/*
 * Splicing works from an explicit offset, and into a user's pipe, which keeps any unused data.
 * sendfile(2) from the file's own position uses an internal pipe and rewinds the position after a
 * short write. That rewind is not forwarded to home, and for a pipe or terminal the unwritten data
 * would be lost (the kernel rejects such local sources too). The process therefore goes home for
 * a regular file. copy_file_range(2) gives -EINVAL, as it does on some file systems.
 */
static ssize_t rfile_splice_read(struct file *f, loff_t *pos, struct pipe_inode_info *pipe,
				 size_t len, unsigned int flags)
{
	long nr;

	if (*pos < POS_HERE || pipe != current->splice_pipe)
		return copy_splice_read(f, pos, pipe, len, flags);
	nr = syscall_get_nr(current, task_pt_regs(current));
	if (ctm_rnode_of(f)->stream || (nr != __NR_sendfile && nr != __NR_restart_syscall))
		return -EINVAL;
	return ctm_recall_caller("sends a file that stays at home");
}

/* ---- ioctls ---- */

static long rfile_ioctl(struct file *f, unsigned int cmd, unsigned long arg)
{
	umode_t mode = file_inode(f)->i_mode;
	const struct ctm_plain_ioctl *p = ctm_plain_ioctl(cmd);
	struct ctm_rop *op;
	long ret;

	/* Shells try job control, which fails at home too: it is not their controlling terminal. */
	if (!p && ctm_is_console(file_inode(f)) && cmd != TIOCGPGRP && cmd != TIOCSPGRP &&
	    cmd != TIOCGSID)
		return ctm_recall_caller("uses a rare ioctl of a console or a serial line");
	/* Answer locally where possible: stdio asks every file whether it is a terminal. */
	if (!p || S_ISREG(mode) || (S_ISFIFO(mode) && cmd != FIONREAD))
		return -ENOTTY;
	op = new_op(CTM_RW_IOCTL, f, p->in, p->out);
	if (!op)
		return -ENOMEM;
	op->w.a = cpu_to_le64(cmd);
	ret = -EFAULT;
	if (p->in && copy_from_user(op->data, (void __user *)arg, p->in))
		goto out;
	if (!p->in && !p->out)
		op->w.b = cpu_to_le64(arg);
	ret = ctm_rop_call(ctm_rnode_of(f)->host, op, ctm_rnode_of(f)->stream);
	if (ret >= 0 && op->got && copy_to_user((void __user *)arg, op->data, min(op->got, p->out)))
		ret = -EFAULT;
out:
	ctm_rop_put(op);
	return ret;
}

/* ---- poll ---- */

void ctm_rnode_ready(struct ctm_rhost *host, u64 handle, __poll_t mask)
{
	struct ctm_rnode *n;

	spin_lock(&host->lock);
	list_for_each_entry(n, &host->nodes, link)
		if (n->handle == handle) {
			n->mask = mask;
			n->told++;
			/* One frame may stand for many events, so wake exclusive waiters too. */
			__wake_up(&n->wait, TASK_NORMAL, 0, poll_to_key(mask));
		}
	spin_unlock(&host->lock);
}

void ctm_rnodes_wake(struct ctm_rhost *host)
{
	struct ctm_rnode *n;

	spin_lock(&host->lock);
	list_for_each_entry(n, &host->nodes, link) {
		n->armed = 0;
		wake_up_all(&n->wait);
	}
	spin_unlock(&host->lock);
}

/*
 * Fetches the poll mask and subscribes to READY frames. The wait is killable but not interruptible,
 * because home replies immediately.
 */
static __poll_t poll_home(struct file *f, struct ctm_rnode *n)
{
	struct ctm_rop *op = ctm_rop_new(CTM_RW_POLL, n->handle, f->f_flags, 0, 0);
	__poll_t mask = 0;
	u32 before;
	s64 ret;

	if (!op)
		return EPOLLERR;
	WRITE_ONCE(n->host->watching, true);
	spin_lock(&n->host->lock);
	before = n->told;
	spin_unlock(&n->host->lock);
	ret = ctm_rop_call(n->host, op, false);
	if (ret == -EINTR)
		mask = 0;		/* killed */
	else if (ret < 0 && S_ISFIFO(file_inode(f)->i_mode) && f->f_mode & FMODE_READ)
		mask = EPOLLIN | EPOLLOUT;	/* a hangup would pass for the end of the data */
	else if (ret < 0)
		mask = EPOLLERR | EPOLLHUP | EPOLLIN | EPOLLOUT;
	else
		mask = (__force __poll_t)(u32)ret;
	spin_lock(&n->host->lock);
	/*
	 * A READY frame that arrived meanwhile may be newer than this reply. It has woken the
	 * poller, so make the next poll ask again.
	 */
	n->armed = ret < 0 || n->told != before ? 0 : op->gen;
	n->mask = mask;
	spin_unlock(&n->host->lock);
	ctm_rop_put(op);
	return mask;
}

/* Return the timeout of the current poll(2) or select(2) in milliseconds. 0: none, or no wait. */
static u64 poll_timeout_ms(void)
{
	const struct restart_block *again = &current->restart_block;
	struct pt_regs *regs = task_pt_regs(current);
	long nr = syscall_get_nr(current, regs);
	const void __user *from;
	u64 time[2];

	if (current->flags & (PF_KTHREAD | PF_IO_WORKER) || in_compat_syscall())
		return 0;
	switch (nr) {
	case __NR_poll:
		return max((int)regs->dx, 0);
	case __NR_restart_syscall:	/* no other call that is restarted so polls a file */
		if (!again->poll.has_timeout)
			return 0;
		return max_t(s64, ktime_ms_delta(ctm_poll_deadline(again), ktime_get()), 1);
	case __NR_ppoll: case __NR_select: case __NR_pselect6:
		from = (const void __user *)(nr == __NR_ppoll ? regs->dx : regs->r8);
		if (!from || copy_from_user(time, from, sizeof(time)))
			return 0;
		return min_t(u64, time[0], U32_MAX) * MSEC_PER_SEC +
		       DIV_ROUND_UP_ULL(time[1], nr == __NR_select ? USEC_PER_MSEC : NSEC_PER_MSEC);
	}
	return 0;
}

/* Has the call that owns @pt slept on @n?  Not if it has found another file ready before. */
static bool is_queued(struct ctm_rnode *n, const struct poll_table_struct *pt)
{
	struct wait_queue_entry *entry;
	unsigned int left = POLLERS_MAX;
	bool found = false;

	spin_lock_irq(&n->wait.lock);
	list_for_each_entry(entry, &n->wait.head, entry) {
		found = entry->private == pt || !--left;	/* @pt starts a poll_wqueues */
		if (found)
			break;
	}
	spin_unlock_irq(&n->wait.lock);
	return found;
}

/*
 * Only the first pass of a call has a function to wait with. The last one looks like any other, so
 * take each for it that comes shortly before the timeout.
 */
static bool may_time_out(struct ctm_rnode *n, struct poll_table_struct *pt)
{
	u64 now = div_u64(ktime_get_ns(), NSEC_PER_MSEC), timeout;

	if (!pt)
		return false;
	if (!pt->_qproc)
		return READ_ONCE(n->poller) == current && now >= READ_ONCE(n->poll_late_ms) &&
		       poll_timeout_ms() && is_queued(n, pt);
	timeout = poll_timeout_ms();
	if (timeout) {
		WRITE_ONCE(n->poll_late_ms, now + timeout - min(timeout, POLL_LATE_MS));
		WRITE_ONCE(n->poller, current);
	}
	return false;
}

/*
 * Home may have data, so an outage must not end the call. After a freeze, select(2) is restarted
 * with no time left, and has to go on waiting. Returns true if this has waited.
 */
static bool await_home(struct ctm_rnode *n, struct poll_table_struct *pt)
{
	bool again = READ_ONCE(n->restarter) == current && xchg(&n->restarter, NULL);

	if ((!may_time_out(n, pt) && !again) || !ctm_rhost_paused(n->host) ||
	    !ctm_rhost_member(n->host))
		return false;
	ctm_rhost_enter(n->host);
	while (!ctm_must_leave_call() && ctm_rhost_paused(n->host))
		schedule_timeout_killable(HZ / 4);
	ctm_rhost_leave(n->host);
	if (ctm_must_leave_call())
		WRITE_ONCE(n->restarter, current);
	return true;
}

bool ctm_rfile_reports_changes(struct file *f)
{
	return is_remote(f) && ctm_rnode_of(f)->anonymous;
}

/*
 * A cached "not ready" is reliable, because home reports every wakeup. A cached "ready" is not,
 * because another process may have consumed the data, so home is asked again.
 */
__poll_t ctm_rnode_poll(struct ctm_rnode *n, struct file *f, struct poll_table_struct *pt)
{
	__poll_t mask, want = poll_requested_events(pt) | EPOLLERR | EPOLLHUP;
	bool good;

	poll_wait(f, &n->wait, pt);
	/* Home cannot be polled during the restore. ctm_rhost_live() wakes the pollers later. */
	if (!READ_ONCE(n->host->live))
		return 0;
	if (await_home(n, pt))
		return ctm_must_leave_call() ? 0 : poll_home(f, n);
	/* Nothing is ready while home is away. The next connection wakes the pollers. */
	if (READ_ONCE(n->host->away) && !READ_ONCE(n->host->expired))
		return 0;
	spin_lock(&n->host->lock);
	mask = n->mask;
	good = n->armed && n->armed == READ_ONCE(n->host->gen) && !(mask & want) &&
	       !n->host->stop && !n->host->dead && !n->host->expired;
	good &= !ctm_rfile_reports_changes(f);
	good &= !xchg(&n->host->has_closed, false);	/* the answer follows the close's READY */
	spin_unlock(&n->host->lock);
	return good ? mask : poll_home(f, n);
}

static __poll_t rfile_poll(struct file *f, struct poll_table_struct *pt)
{
	return ctm_rnode_poll(ctm_rnode_of(f), f, pt);
}

/* ---- attributes ---- */

static void set_size(struct inode *inode, u64 size)
{
	if (S_ISREG(inode->i_mode))
		i_size_write(inode, FILE_END + min_t(u64, size, 1ull << 59));
}

static void note_anonymous(struct ctm_rnode *n)
{
	struct ctm_process *p = ctm_process_find(n->host->gpid);

	n->anonymous = true;
	if (p)
		WRITE_ONCE(p->polls_changes, true);
	ctm_process_put(p);
}

static void cache_attr(struct inode *inode, const struct ctm_rw_attr *a)
{
	struct ctm_rnode *n = inode->i_private;
	umode_t mode = le32_to_cpu(a->mode);

	inode->i_mode = (inode->i_mode & S_IFMT) | (mode & S_IALLUGO);
	inode->i_uid = make_kuid(&init_user_ns, le32_to_cpu(a->uid));
	inode->i_gid = make_kgid(&init_user_ns, le32_to_cpu(a->gid));
	WRITE_ONCE(n->ino, le64_to_cpu(a->ino));
	set_size(inode, le64_to_cpu(a->size));
	ctm_rlog_note_attr(n, a);
	if (le32_to_cpu(a->mask) & CTM_RW_ANONYMOUS)
		note_anonymous(n);
}

static dev_t get_rdev(const struct ctm_rw_attr *a)
{
	return MKDEV(le32_to_cpu(a->rdev_major) & 0xfff, le32_to_cpu(a->rdev_minor) & MINORMASK);
}

static dev_t get_dev(struct ctm_rnode *n, const struct ctm_rw_attr *a)
{
	dev_t dev = MKDEV(le32_to_cpu(a->dev_major) & 0xfff, le32_to_cpu(a->dev_minor) & MINORMASK);

	return cmpxchg(&n->dev, 0, dev) ?: dev;
}

static void fill_stat(struct ctm_rnode *n, struct kstat *st, const struct ctm_rw_attr *a)
{
	st->result_mask = le32_to_cpu(a->mask) & (STATX_BASIC_STATS | STATX_BTIME);
	st->mode = le32_to_cpu(a->mode);
	st->nlink = le32_to_cpu(a->nlink);
	st->blksize = le32_to_cpu(a->blksize);
	st->uid = make_kuid(&init_user_ns, le32_to_cpu(a->uid));
	st->gid = make_kgid(&init_user_ns, le32_to_cpu(a->gid));
	st->dev = get_dev(n, a);
	st->rdev = get_rdev(a);
	st->ino = le64_to_cpu(a->ino);
	st->size = le64_to_cpu(a->size);
	st->blocks = le64_to_cpu(a->blocks);
	st->attributes = le64_to_cpu(a->attributes);
	st->atime = ctm_rw_get_time(a->atime);
	st->mtime = ctm_rw_get_time(a->mtime);
	st->ctime = ctm_rw_get_time(a->ctime);
	st->btime = ctm_rw_get_time(a->btime);
}

static int fetch_attr(struct ctm_rhost *host, u64 handle, enum ctm_rw_op_code code,
		      struct ctm_rw_attr *a)
{
	struct ctm_rop *op = ctm_rop_new(code, handle, 0, 0, sizeof(*a));
	s64 ret;

	if (!op)
		return -ENOMEM;
	op->restartable = code == CTM_RW_GETATTR && is_plain_call();
	ret = ctm_rop_call(host, op, !READ_ONCE(host->live));
	if (!ret && op->got != sizeof(*a))
		ret = -EIO;
	if (!ret)
		memcpy(a, op->data, sizeof(*a));
	ctm_rop_put(op);
	return ret;
}

static int rfile_getattr(struct ctm_idmap *idmap, const struct path *path, struct kstat *st,
			 u32 mask, unsigned int flags)
{
	struct inode *inode = d_inode(path->dentry);
	struct ctm_rnode *n = inode->i_private;
	struct ctm_rw_attr a;
	int err;

	if (ctm_rlog_guess_attr(n, &a)) {
		fill_stat(n, st, &a);
		return 0;
	}
	/*
	 * Until the restore commits, home accepts only INFO. Other processes use it too, because it
	 * does not depend on the deputy.
	 */
	err = fetch_attr(n->host, n->handle, READ_ONCE(n->host->live) && ctm_rhost_member(n->host) ?
			 CTM_RW_GETATTR : CTM_RW_INFO, &a);
	if (err)
		return err;
	cache_attr(inode, &a);
	fill_stat(n, st, &a);
	return 0;
}

static void encode_setattr(struct ctm_rw_setattr *s, const struct iattr *ia)
{
	u32 valid = 0;

	if (ia->ia_valid & ATTR_MODE)
		valid |= CTM_RW_SET_MODE;
	if (ia->ia_valid & ATTR_UID)
		valid |= CTM_RW_SET_UID;
	if (ia->ia_valid & ATTR_GID)
		valid |= CTM_RW_SET_GID;
	if (ia->ia_valid & ATTR_SIZE)
		valid |= CTM_RW_SET_SIZE;
	else if (ia->ia_valid & ATTR_MTIME)
		valid |= CTM_RW_SET_MTIME;
	if (ia->ia_valid & ATTR_ATIME)
		valid |= CTM_RW_SET_ATIME;
	if (ia->ia_valid & ATTR_ATIME_SET)
		valid |= CTM_RW_SET_ATIME_TO;
	if (ia->ia_valid & ATTR_MTIME_SET)
		valid |= CTM_RW_SET_MTIME_TO;
	s->valid = cpu_to_le32(valid);
	s->mode = cpu_to_le32(ia->ia_mode & S_IALLUGO);
	if (valid & CTM_RW_SET_UID)
		s->uid = cpu_to_le32(from_kuid(&init_user_ns, ia->ia_uid));
	if (valid & CTM_RW_SET_GID)
		s->gid = cpu_to_le32(from_kgid(&init_user_ns, ia->ia_gid));
	if (valid & CTM_RW_SET_SIZE)
		s->size = cpu_to_le64(ia->ia_size);
	if (valid & CTM_RW_SET_ATIME_TO)
		s->atime = ctm_rw_put_time(ia->ia_atime);
	if (valid & CTM_RW_SET_MTIME_TO)
		s->mtime = ctm_rw_put_time(ia->ia_mtime);
}

/*
 * Home does not know all of the task's credentials, so also check them here, against the file's
 * current attributes.
 */
static int check_setattr(struct ctm_idmap *idmap, struct dentry *dentry, struct iattr *ia)
{
	struct ctm_rnode *n = d_inode(dentry)->i_private;
	struct ctm_rw_attr a;
	int err;

	if (ia->ia_valid & ATTR_SIZE)	/* home checks that the file is open for writing */
		return 0;
	err = fetch_attr(n->host, n->handle, CTM_RW_GETATTR, &a);
	if (err)
		return err;
	cache_attr(d_inode(dentry), &a);
	return setattr_prepare(idmap, dentry, ia);
}

/* Home gets no supplementary groups, so name the one that matters for this change. */
static void choose_group(struct ctm_rop *op, const struct inode *inode, const struct iattr *ia)
{
	kgid_t gid = ia->ia_valid & ATTR_GID ? ia->ia_gid : inode->i_gid;

	if (in_group_p(gid))
		op->w.by.gid = cpu_to_le32(from_kgid(&init_user_ns, gid));
}

static int rfile_setattr(struct ctm_idmap *idmap, struct dentry *dentry, struct iattr *ia)
{
	struct inode *inode = d_inode(dentry);
	struct ctm_rnode *n = inode->i_private;
	struct ctm_rop *op;
	int err;

	if (ia->ia_valid & ATTR_OPEN && n->handle == READ_ONCE(n->host->log.handle))
		return 0;		/* see log_open.c */
	op = ctm_rop_new(CTM_RW_SETATTR, n->handle, 0, sizeof(struct ctm_rw_setattr), 0);
	if (!op)
		return -ENOMEM;
	err = check_setattr(idmap, dentry, ia);	/* may clear S_ISGID in ia->ia_mode */
	if (!err) {
		encode_setattr(op->data, ia);
		choose_group(op, inode, ia);
		err = ctm_rop_call(n->host, op, false);
	}
	ctm_rop_put(op);
	if (err)
		return ctm_or_recall(err);
	if (ia->ia_valid & ATTR_MODE)
		inode->i_mode = (inode->i_mode & S_IFMT) | (ia->ia_mode & S_IALLUGO);
	if (ia->ia_valid & ATTR_UID)
		inode->i_uid = ia->ia_uid;
	if (ia->ia_valid & ATTR_GID)
		inode->i_gid = ia->ia_gid;
	if (ia->ia_valid & ATTR_SIZE)
		set_size(inode, ia->ia_size);
	return 0;
}

/* ---- release and operation tables ---- */

/*
 * Returns true if the leader is exiting and no other member is left. Home drops the files when it
 * gets the exit record, before it reports the exit. Closing each file as well would be wasted work,
 * and would need a connection even if the process never used a file. It is also true for each
 * member of a process that is destroyed, because home then resets its connections.
 */
static bool capsule_exiting(const struct ctm_rhost *host)
{
	struct task_struct *other;
	struct ctm_process *p;
	bool ret;

	if (!(current->flags & PF_EXITING) || atomic_read(&current->signal->live))
		return false;
	p = ctm_process_find(host->gpid);
	if (!p)
		return false;
	spin_lock(&p->lock);
	ret = p->here && p->leader == task_tgid(current) && !(p->flags & CTM_ADOPT_LINGER);
	spin_unlock(&p->lock);
	other = ret ? ctm_process_member(p) : NULL;
	if (other) {
		ret = other->flags & PF_EXITING;
		put_task_struct(other);
	}
	ret |= READ_ONCE(p->end_why) == CTM_END_DESTROYED ||
	       READ_ONCE(p->end_wanted) == CTM_END_HOST_LOST;
	ctm_process_put(p);
	return ret;
}

static bool op_waits(struct ctm_rhost *host, u64 id)
{
	const struct ctm_rop *op;
	bool found = false;

	spin_lock(&host->lock);
	list_for_each_entry(op, &host->ops, link)
		found |= op->id == id;
	spin_unlock(&host->lock);
	return found;
}

/*
 * The file may be the peer of one that an epoll watches. epoll_wait(2) polls only the files that
 * have been woken, so the READY frame must arrive first. It precedes the result.
 */
static void await_close(struct ctm_rhost *host, struct ctm_rop *op)
{
	/* An operation without an id was not queued. A silent home must not delay each close. */
	if (op->id && ctm_rhost_member(host) && !ctm_rhost_cut_off(host) && !ctm_freezer_waits() &&
	    !op_waits(host, READ_ONCE(host->late_close)) &&
	    !wait_for_completion_killable_timeout(&op->done, CLOSE_WAIT))
		WRITE_ONCE(host->late_close, op->id);
}

/* Home then delays some closes, which another program must not outrun; see ctm_hfile_close(). */
static bool has_old_copy(const struct ctm_rhost *host)
{
	struct ctm_process *p = ctm_process_find(host->gpid);
	bool ret = p && READ_ONCE(p->arriving);

	ctm_process_put(p);
	return ret;
}

/* Home keeps the file open if the process has only migrated away. */
void ctm_rnode_close(struct ctm_rnode *n, unsigned int oflags)
{
	struct ctm_rnode *other;
	struct ctm_rop *op;
	bool last, watched = false;

	spin_lock(&n->host->lock);
	/* The log stays open at home, for the output that is still buffered. */
	last = n->host->live && !n->host->stop && n->handle != READ_ONCE(n->host->log.handle);
	list_del_init(&n->link);
	list_for_each_entry(other, &n->host->nodes, link) {
		last &= other->handle != n->handle;
		watched |= waitqueue_active(&other->wait);	/* an earlier epoll_ctl(2) counts */
	}
	spin_unlock(&n->host->lock);
	op = last && !capsule_exiting(n->host) ?
		ctm_rop_new(CTM_RW_CLOSE, n->handle, oflags, 0, 0) : NULL;
	if (!op)
		return;
	kref_get(&op->ref);
	ctm_rop_post(n->host, op);
	WRITE_ONCE(n->host->has_closed, true);
	if (n->stream && (watched || has_old_copy(n->host)))
		await_close(n->host, op);
	ctm_rop_put(op);
}

static int rfile_release(struct inode *inode, struct file *f)
{
	if (atomic_dec_return(&ctm_rnode_of(f)->reopens) < 0)
		ctm_rnode_close(ctm_rnode_of(f), f->f_flags);
	return 0;
}

static int rfile_lock(struct file *f, int cmd, struct file_lock *fl)
{
	return ctm_rhost_member(ctm_rnode_of(f)->host) ?
	       ctm_recall_caller("locks a file that stays at home") : -ENOLCK;
}

/*
 * Opens the file again through /proc, as a write to /dev/stderr does. For appends, the open file at
 * home can serve both. A pipe or a terminal needs its own O_NONBLOCK, so the deputy opens it,
 * unless a reboot of home has closed it.
 */
static int rfile_reopen(struct inode *inode, struct file *f)
{
	struct ctm_rnode *n = inode->i_private;
	unsigned int had = n->oflags & O_ACCMODE;

	if (!ctm_rhost_member(n->host))
		return -ENXIO;
	if (n->stream && !ctm_rnode_lost(n))
		return ctm_open_again();
	if (f->f_flags & O_TRUNC && n->handle == READ_ONCE(n->host->log.handle))
		f->f_flags |= O_APPEND;		/* see log_open.c */
	if ((had == O_RDWR || had == (f->f_flags & O_ACCMODE)) &&
	    (n->stream || (n->oflags & f->f_flags & O_APPEND && !(f->f_mode & FMODE_READ)))) {
		f->f_pos = POS_HERE;
		f->f_mode &= ~FMODE_ATOMIC_POS;
		return atomic_inc_unless_negative(&n->reopens) ? 0 : -ENXIO;
	}
	return ctm_recall_caller(CTM_OPENS_AGAIN);
}

static const struct file_operations plain_fops = {
	.owner		= THIS_MODULE,
	.read_iter	= rfile_read,
	.write_iter	= rfile_write,
	.splice_read	= rfile_splice_read,
	.splice_write	= iter_file_splice_write,
	.llseek		= rfile_llseek,
	.fsync		= rfile_fsync,
	.fallocate	= rfile_fallocate,
	.unlocked_ioctl	= rfile_ioctl,
	.lock		= rfile_lock,
	.flock		= rfile_lock,
	.open		= rfile_reopen,
	.release	= rfile_release,
};

/* For files whose I/O can block: adds poll. */
static const struct file_operations stream_fops = {
	.owner		= THIS_MODULE,
	.read_iter	= rfile_read,
	.write_iter	= rfile_write,
	.splice_read	= rfile_splice_read,
	.splice_write	= iter_file_splice_write,
	.llseek		= rfile_llseek,
	.fsync		= rfile_fsync,
	.fallocate	= rfile_fallocate,
	.unlocked_ioctl	= rfile_ioctl,
	.poll		= rfile_poll,
	.lock		= rfile_lock,
	.flock		= rfile_lock,
	.open		= rfile_reopen,
	.release	= rfile_release,
};

/* The deputy cannot answer this for a regular file. Return 0 if the call goes on here. */
static int ask_at_home(struct inode *inode)
{
	struct ctm_rnode *n = inode->i_private;

	return S_ISREG(inode->i_mode) && ctm_rhost_member(n->host) ?
	       ctm_recall_caller("asks about a file that stays at home") : 0;
}

static ssize_t rfile_listxattr(struct dentry *dentry, char *list, size_t room)
{
	return ask_at_home(d_inode(dentry));
}

static int rfile_getxattr(const struct xattr_handler *handler, struct dentry *dentry,
			  struct inode *inode, const char *name, void *value, size_t room)
{
	return ask_at_home(inode) ?: -EOPNOTSUPP;
}

static int rfile_setxattr(const struct xattr_handler *handler, struct ctm_idmap *idmap,
			  struct dentry *dentry, struct inode *inode, const char *name,
			  const void *value, size_t size, int flags)
{
	return ask_at_home(inode) ?: -EOPNOTSUPP;
}

static int rfile_statfs(struct dentry *dentry, struct kstatfs *st)
{
	return ask_at_home(d_inode(dentry)) ?: simple_statfs(dentry, st);
}

static const struct xattr_handler user_xattrs = {
	.prefix		= XATTR_USER_PREFIX,
	.get		= rfile_getxattr,
	.set		= rfile_setxattr,
};

static const struct xattr_handler *rfile_xattrs[] = { &user_xattrs, NULL };

static const struct inode_operations rfile_iops = {
	.listxattr	= rfile_listxattr,
	.getattr	= rfile_getattr,
	.setattr	= rfile_setattr,
};

/* ---- deferred attribute requests ---- */

#define ASKED_MAX	64u		/* beyond this, each open waits for its reply */

/* An entry in host->asked. */
struct attr_request {
	struct list_head link;		/* host->lock */
	struct inode *inode;		/* a reference */
	struct ctm_rop *op;		/* the INFO request, a reference */
};

static void free_attr_request(struct attr_request *q)
{
	iput(q->inode);
	ctm_rop_put(q->op);
	kfree(q);
}

static bool can_defer_attr(struct ctm_rhost *host)
{
	return READ_ONCE(host->nasked) < ASKED_MAX;	/* approximate, so no lock */
}

static int start_attr_request(struct ctm_rhost *host, struct inode *inode, u64 handle)
{
	struct attr_request *q = kzalloc(sizeof(*q), GFP_KERNEL_ACCOUNT);
	int err = -ENOMEM;

	if (!q)
		return err;
	ihold(inode);
	q->inode = inode;
	q->op = ctm_rop_new(CTM_RW_INFO, handle, 0, 0, sizeof(struct ctm_rw_attr));
	if (q->op)
		err = ctm_rop_start(host, q->op);
	if (err) {
		free_attr_request(q);
		return err;
	}
	spin_lock(&host->lock);
	if (host->stop) {
		err = -EIO;		/* ctm_remote_forget() may already have run */
	} else {
		list_add_tail(&q->link, &host->asked);
		host->nasked++;
	}
	spin_unlock(&host->lock);
	if (err)
		free_attr_request(q);
	return err;
}

static struct attr_request *next_attr_request(struct ctm_rhost *host)
{
	struct attr_request *q;

	spin_lock(&host->lock);
	q = list_first_entry_or_null(&host->asked, struct attr_request, link);
	if (q) {
		list_del(&q->link);
		host->nasked--;
	}
	spin_unlock(&host->lock);
	return q;
}

static int finish_attr_request(struct attr_request *q)
{
	const struct ctm_rw_attr *a = q->op->data;

	if (wait_for_completion_killable(&q->op->done))
		return -EINTR;
	/* On 9p, fstat(2) of a removed file fails like this, although the file still works. */
	if (q->op->ret == -ENOENT && S_ISREG(q->inode->i_mode))
		return 0;
	if (q->op->ret)
		return q->op->ret;
	if (q->op->got != sizeof(*a) || (le32_to_cpu(a->mode) ^ q->inode->i_mode) & S_IFMT)
		return -EIO;
	q->inode->i_rdev = get_rdev(a);
	cache_attr(q->inode, a);
	return 0;
}

int ctm_remote_settle(struct ctm_rhost *host)
{
	struct attr_request *q;
	int err = 0;

	while (!err && (q = next_attr_request(host))) {
		err = finish_attr_request(q);
		free_attr_request(q);
	}
	return err;
}

void ctm_remote_forget(struct ctm_rhost *host)
{
	struct attr_request *q;

	while ((q = next_attr_request(host)))
		free_attr_request(q);
}

struct ctm_rnode *ctm_rnode_new(struct ctm_rhost *host, u64 handle)
{
	struct ctm_rnode *n = kzalloc(sizeof(*n), GFP_KERNEL_ACCOUNT);

	if (!n)
		return NULL;
	kref_get(&host->ref);
	n->host = host;
	n->handle = handle;
	init_waitqueue_head(&n->wait);
	init_rwsem(&n->transfers);
	INIT_LIST_HEAD(&n->link);
	atomic_inc(&nodes_alive);
	return n;
}

void ctm_rnode_free(struct ctm_rnode *n)
{
	ctm_rhost_put(n->host);
	kfree(n);
	if (atomic_dec_and_test(&nodes_alive))
		wake_up(&nodes_wait);
}

void ctm_rnode_add(struct ctm_rnode *n)
{
	spin_lock(&n->host->lock);
	list_add(&n->link, &n->host->nodes);
	n->host->top_handle = max(n->host->top_handle, n->handle);
	spin_unlock(&n->host->lock);
}

static struct inode *new_remote_inode(struct ctm_rhost *host, u64 handle,
				      const struct ctm_rw_attr *a)
{
	struct inode *inode = new_inode(rfile_mnt->mnt_sb);
	umode_t mode = le32_to_cpu(a->mode);
	struct ctm_rnode *n;

	if (!inode)
		return NULL;
	n = ctm_rnode_new(host, handle);
	if (!n) {
		iput(inode);
		return NULL;
	}
	__module_get(THIS_MODULE);	/* a descriptor with O_PATH pins only the inode */
	inode->i_private = n;
	inode->i_ino = get_next_ino();
	inode->i_op = &rfile_iops;
	inode->i_mode = mode;
	inode->i_rdev = get_rdev(a);
	n->dev = get_dev(n, a);
	n->stream = !S_ISREG(mode) && !S_ISBLK(mode);
	inode->i_fop = n->stream ? &stream_fops : &plain_fops;
	cache_attr(inode, a);
	return inode;
}

/*
 * Creates the inode from home's attributes, or from @fmt alone if the request for them can be
 * deferred.
 */
static struct inode *create_inode(struct ctm_rhost *host, u64 handle, umode_t fmt,
				  const struct ctm_rw_attr *known)
{
	struct ctm_rw_attr a = { .mode = cpu_to_le32(fmt) };
	bool ahead = !known && fmt && can_defer_attr(host);
	struct inode *inode;
	int err = ahead || known ? 0 : fetch_attr(host, handle, CTM_RW_INFO, &a);

	if (err)
		return ERR_PTR(err);
	if (known) {
		a = *known;
		if (fmt && (fmt ^ le32_to_cpu(a.mode)) & S_IFMT)
			return ERR_PTR(-EIO);
	}
	if (S_ISDIR(le32_to_cpu(a.mode)) || S_ISLNK(le32_to_cpu(a.mode)) ||
	    S_ISSOCK(le32_to_cpu(a.mode)))
		return ERR_PTR(-EIO);
	inode = new_remote_inode(host, handle, &a);
	if (!inode)
		return ERR_PTR(-ENOMEM);
	err = ahead ? start_attr_request(host, inode, handle) : 0;
	if (err) {
		iput(inode);
		return ERR_PTR(err);
	}
	return inode;
}

/* The link thread receives the descriptions, and most of them before the job has a task here. */
static void note_memcg(struct ctm_rhost *host)
{
	struct mem_cgroup *memcg = get_mem_cgroup_from_mm(current->mm);

	if (cmpxchg(&host->memcg, NULL, memcg))
		mem_cgroup_put(memcg);
}

struct file *ctm_remote_open(struct ctm_rhost *host, u64 handle, unsigned int oflags, umode_t fmt,
			     const struct ctm_rw_attr *known)
{
	struct ctm_rnode *n;
	struct inode *inode;
	struct file *f;

	if (S_ISSOCK(fmt))
		return ctm_rsock_open(host, handle, oflags);
	note_memcg(host);
	inode = create_inode(host, handle, fmt, known);
	if (IS_ERR(inode))
		return ERR_CAST(inode);
	n = inode->i_private;
	f = ERR_PTR(-ENOENT);
	if (try_module_get(THIS_MODULE)) {	/* dropped by fops_put() */
		f = alloc_file_pseudo(inode, rfile_mnt, "[home]",
				      oflags & (O_ACCMODE | O_APPEND | O_NONBLOCK | O_LARGEFILE |
						O_DSYNC | O_SYNC | O_NOATIME),
				      n->stream ? &stream_fops : &plain_fops);
		if (IS_ERR(f))
			module_put(THIS_MODULE);
	}
	if (IS_ERR(f)) {
		iput(inode);
		return f;
	}
	n->oflags = f->f_flags;
	n->inherited = true;
	f->f_mode |= FMODE_PREAD | FMODE_PWRITE;	/* home rejects them if unsupported */
	f->f_pos = POS_HERE;
	ctm_rnode_add(n);
	return f;
}

static void rfile_evict(struct inode *inode)
{
	struct ctm_rnode *n = inode->i_private;

	clear_inode(inode);
	if (!n)
		return;
	module_put(THIS_MODULE);
	ctm_rnode_free(n);
}

static const struct super_operations rfile_sops = {
	.statfs		= rfile_statfs,
	.evict_inode	= rfile_evict,
};

static int init_fs_context(struct fs_context *fc)
{
	struct pseudo_fs_context *ctx = init_pseudo(fc, CTM_RFILE_MAGIC);

	if (!ctx)
		return -ENOMEM;
	ctx->ops = &rfile_sops;
	ctx->xattr = rfile_xattrs;
	return 0;
}

/* No .owner: the module's own mount must not prevent unloading. */
static struct file_system_type rfile_fs = {
	.name			= "continuum_home",
	.init_fs_context	= init_fs_context,
	.kill_sb		= kill_anon_super,
};

int ctm_remote_init(void)
{
	rfile_mnt = kern_mount(&rfile_fs);
	return PTR_ERR_OR_ZERO(rfile_mnt);
}

/* A node is freed shortly after it has dropped its reference to the module. */
void ctm_remote_exit(void)
{
	wait_event(nodes_wait, !atomic_read(&nodes_alive));
	kern_unmount(rfile_mnt);
}
