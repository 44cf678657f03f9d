// SPDX-License-Identifier: GPL-2.0
/*
 * Remote files on the home node: performing one operation on an open file.
 *
 * This code runs in a thread of the deputy, as if that thread had made the system call. The thread
 * first gives up any privilege that the requesting task does not have.
 *
 * It does not wait for readiness: a file that can block is polled first, and the operation is
 * parked if the file is not ready. One race remains for files that lack IOCB_NOWAIT. If another
 * reader gets there first, this thread sleeps. A cancellation wakes it.
 */
#include <linux/capability.h>
#include <linux/cred.h>
#include <linux/falloc.h>
#include <linux/major.h>
#include <linux/moduleparam.h>
#include <linux/mount.h>
#include <linux/pipe_fs_i.h>
#include <linux/sched/signal.h>
#include <linux/security.h>
#include <linux/termios.h>
#include <linux/tty.h>
#include <linux/uaccess.h>
#include <linux/uio.h>

#include "base/fs_kind.h"
#include "compat/compat.h"
#include "core/output.h"
#include "remote/file_internal.h"
#include "remote/journal.h"
#include "remote/sock.h"
#include "remote/tty_jobs.h"

#define DEVICE_CHUNK	4096u	/* limits the sleep in a write to a device that has little room */

#define WANT_IN		(EPOLLIN | EPOLLRDNORM | EPOLLRDBAND | EPOLLHUP | EPOLLERR)
#define WANT_OUT	(EPOLLOUT | EPOLLWRNORM | EPOLLWRBAND | EPOLLERR)

__poll_t ctm_hop_want(const struct ctm_hop *op)
{
	if (!op->hf)
		return 0;
	if (op->hf->pollable && op->op == CTM_RW_READ)
		return WANT_IN;
	if (op->hf->pollable && op->op == CTM_RW_WRITE)
		return WANT_OUT;
	return ctm_hsock_want(op);
}

/* For a socket, check sk_err: EPOLLERR is also set when no call would return an error. */
bool ctm_hfile_ready(struct ctm_hfile *hf, __poll_t want)
{
	const struct sock *sk = ctm_sock_of(hf->file);

	return vfs_poll(hf->file, NULL) & want || (sk && READ_ONCE(sk->sk_err));
}

/* The kernel checks only the deputy's RLIMIT_FSIZE, which is the program's hard limit or more. */
static int check_size_limit(struct ctm_hop *op, u64 size)
{
	if (size <= le64_to_cpu(op->by.fsize))
		return 0;
	send_sig(SIGXFSZ, current, 0);
	return -EFBIG;
}

static int check_growth(struct ctm_hop *op, u64 size)
{
	return size > i_size_read(file_inode(op->hf->file)) ? check_size_limit(op, size) : 0;
}

/* The kernel does not export the security hooks for locks, chmod(2), chown(2) and ftruncate(2). */
static bool file_policy = true;
module_param(file_policy, bool, 0644);
MODULE_PARM_DESC(file_policy,
		 "A security module checks locks and attributes of files, so jobs come home for them; continuumd sets it (default 1)");

int ctm_home_file_policy(struct ctm_rfiles *rf)
{
	if (!READ_ONCE(file_policy))
		return 0;
	if (rf->p)
		ctm_recall_note(rf->p, "makes calls on files that a policy checks");
	return CTM_RW_RECALL;
}

/* ---- flags and attributes ---- */

/* Applies the flags that F_SETFL set on the host to the original file. */
void ctm_hfile_flags(struct ctm_hfile *hf, unsigned int oflags)
{
	struct file *f = hf->file;
	unsigned int may = CTM_RFILE_FLAGS;

	if (READ_ONCE(hf->oflags) == oflags)
		return;
	if (IS_APPEND(file_inode(f)))
		may &= ~O_APPEND;
	spin_lock(&f->f_lock);
	f->f_flags = (f->f_flags & ~may) | (oflags & may);
	f->f_iocb_flags = iocb_flags(f);
	hf->oflags = oflags;
	spin_unlock(&f->f_lock);
}

int ctm_hfile_attr(struct ctm_hfile *hf, struct ctm_rw_attr *out, unsigned int sync)
{
	struct kstat st;
	int err;

	memset(out, 0, sizeof(*out));
	err = vfs_getattr(&hf->file->f_path, &st, STATX_BASIC_STATS | STATX_BTIME, sync);
	if (err)
		return err;
	out->mask = cpu_to_le32(st.result_mask);
	if (file_inode(hf->file)->i_sb->s_magic == ANON_INODE_FS_MAGIC)
		out->mask |= cpu_to_le32(CTM_RW_ANONYMOUS);
	out->mode = cpu_to_le32((st.mode & ~S_IFMT) | ctm_home_type(hf->file));
	out->nlink = cpu_to_le32(st.nlink);
	out->blksize = cpu_to_le32(st.blksize);
	out->uid = cpu_to_le32(from_kuid(&init_user_ns, st.uid));
	out->gid = cpu_to_le32(from_kgid(&init_user_ns, st.gid));
	out->dev_major = cpu_to_le32(MAJOR(st.dev));
	out->dev_minor = cpu_to_le32(MINOR(st.dev));
	out->rdev_major = cpu_to_le32(MAJOR(st.rdev));
	out->rdev_minor = cpu_to_le32(MINOR(st.rdev));
	out->ino = cpu_to_le64(st.ino);
	out->size = cpu_to_le64(st.size);
	out->blocks = cpu_to_le64(st.blocks);
	out->attributes = cpu_to_le64(st.attributes);
	out->atime = ctm_rw_put_time(st.atime);
	out->mtime = ctm_rw_put_time(st.mtime);
	out->ctime = ctm_rw_put_time(st.ctime);
	out->btime = ctm_rw_put_time(st.btime);
	return 0;
}

static s64 do_getattr(struct ctm_hop *op)
{
	struct ctm_rw_attr *out = (void *)op->data;
	int err = ctm_hfile_attr(op->hf, out, AT_STATX_SYNC_AS_STAT);

	if (!err)
		op->out = sizeof(*out);
	return err;
}

/* Returns the ATTR_KILL_* flags that clear a file's setuid and setgid bits and its capabilities. */
static unsigned int kill_privileges(const struct inode *inode)
{
	umode_t mode = READ_ONCE(inode->i_mode);
	unsigned int valid = ATTR_KILL_PRIV;

	if (mode & S_ISUID)
		valid |= ATTR_KILL_SUID;
	if ((mode & (S_ISGID | 0010)) == (S_ISGID | 0010))
		valid |= ATTR_KILL_SGID;
	return valid;
}

static s64 decode_setattr(struct ctm_hop *op, struct iattr *ia)
{
	const struct ctm_rw_setattr *s = (void *)op->data;
	u32 valid = le32_to_cpu(s->valid);

	if (valid & ~CTM_RW_SET_ALL)
		return -EINVAL;
	/*
	 * With a new size, the host's VFS also sends the mode with the setuid bits cleared. Drop
	 * everything but the size, because kill_privileges() handles that here. ATTR_MODE together
	 * with ATTR_KILL_SUID is a BUG() in notify_change(), and ATTR_FORCE must not apply to other
	 * changes.
	 */
	if (valid & CTM_RW_SET_SIZE)
		valid = CTM_RW_SET_SIZE;
	ia->ia_valid = ATTR_CTIME;
	if (valid & (CTM_RW_SET_UID | CTM_RW_SET_GID)) {	/* the same holds for chown(2) */
		valid &= ~CTM_RW_SET_MODE;
		ia->ia_valid |= kill_privileges(file_inode(op->hf->file));
	}
	if (valid & (CTM_RW_SET_ATIME | CTM_RW_SET_MTIME))	/* selects the permission check */
		ia->ia_valid |= valid == (CTM_RW_SET_ATIME | CTM_RW_SET_MTIME) ?
				ATTR_TOUCH : ATTR_TIMES_SET;
	if (valid & CTM_RW_SET_MODE) {
		ia->ia_valid |= ATTR_MODE;
		ia->ia_mode = (file_inode(op->hf->file)->i_mode & S_IFMT) |
			      (le32_to_cpu(s->mode) & S_IALLUGO);
	}
	if (valid & CTM_RW_SET_UID) {
		ia->ia_valid |= ATTR_UID;
		ia->ia_uid = make_kuid(&init_user_ns, le32_to_cpu(s->uid));
	}
	if (valid & CTM_RW_SET_GID) {
		ia->ia_valid |= ATTR_GID;
		ia->ia_gid = make_kgid(&init_user_ns, le32_to_cpu(s->gid));
	}
	if (valid & CTM_RW_SET_ATIME)
		ia->ia_valid |= ATTR_ATIME;
	if (valid & CTM_RW_SET_MTIME)
		ia->ia_valid |= ATTR_MTIME;
	if (valid & CTM_RW_SET_ATIME_TO) {
		ia->ia_valid |= ATTR_ATIME_SET;
		ia->ia_atime = ctm_rw_get_time(s->atime);
	}
	if (valid & CTM_RW_SET_MTIME_TO) {
		ia->ia_valid |= ATTR_MTIME_SET;
		ia->ia_mtime = ctm_rw_get_time(s->mtime);
	}
	if (valid & CTM_RW_SET_SIZE) {
		if (!(op->hf->file->f_mode & FMODE_WRITE) ||
		    !S_ISREG(file_inode(op->hf->file)->i_mode) || (s64)le64_to_cpu(s->size) < 0)
			return -EINVAL;
		if (IS_APPEND(file_inode(op->hf->file)))	/* as ftruncate(2) does */
			return -EPERM;
		ia->ia_valid |= ATTR_SIZE | ATTR_FILE | ATTR_MTIME | ATTR_KILL_PRIV;
		if (!capable(CAP_FSETID))
			ia->ia_valid |= kill_privileges(file_inode(op->hf->file)) | ATTR_FORCE;
		ia->ia_size = le64_to_cpu(s->size);
		ia->ia_file = op->hf->file;
	}
	return 0;
}

static s64 do_setattr(struct ctm_hop *op)
{
	const struct path *path = &op->hf->file->f_path;
	struct inode *inode = d_inode(path->dentry);
	struct iattr ia = {};
	s64 err = ctm_home_file_policy(op->rf) ?: decode_setattr(op, &ia);

	if (!err && ia.ia_valid & ATTR_SIZE)
		err = check_growth(op, ia.ia_size);
	if (err)
		return err;
	err = mnt_want_write(path->mnt);
	if (err)
		return err;
	inode_lock(inode);
	err = notify_change(ctm_mnt_idmap(path->mnt), path->dentry, &ia, NULL);
	inode_unlock(inode);
	mnt_drop_write(path->mnt);
	return err;
}

/* ---- reading and writing ---- */

/*
 * Returns the position to use, or NULL for a stream. For the file's own position it takes
 * f_pos_lock as a system call would; end_pos() releases it.
 */
static loff_t *begin_pos(struct ctm_hop *op, loff_t *pos)
{
	struct file *f = op->hf->file;

	*pos = op->pos;
	if (op->pos != CTM_RW_POS_CURRENT)
		return pos;
	*pos = 0;
	if (f->f_mode & FMODE_STREAM)
		return NULL;
	if (f->f_mode & FMODE_ATOMIC_POS)
		mutex_lock(&f->f_pos_lock);
	*pos = f->f_pos;
	return pos;
}

static void end_pos(struct ctm_hop *op, loff_t pos, s64 ret)
{
	struct file *f = op->hf->file;

	if (op->pos != CTM_RW_POS_CURRENT || f->f_mode & FMODE_STREAM)
		return;
	if (ret >= 0)
		f->f_pos = pos;
	if (f->f_mode & FMODE_ATOMIC_POS)
		mutex_unlock(&f->f_pos_lock);
}

/* Bounces the data through user memory, for files without read_iter or write_iter. */
static s64 rw_user(struct ctm_hop *op, const struct ctm_hscratch *sc, u8 *data, u32 len,
		   loff_t *ppos)
{
	const struct file_operations *fop = op->hf->file->f_op;
	s64 n;

	len = min(len, sc->len);
	if (!len)
		return -EINVAL;
	n = rw_verify_area(op->op == CTM_RW_READ ? READ : WRITE, op->hf->file, ppos, len);
	if (n < 0)
		return n;
	if (op->op == CTM_RW_READ) {
		if (!fop->read)
			return -EINVAL;
		n = fop->read(op->hf->file, sc->buf, len, ppos);
		return n > 0 && copy_from_user(data, sc->buf, n) ? -EFAULT : n;
	}
	if (!fop->write)
		return -EINVAL;
	if (copy_to_user(sc->buf, data, len))
		return -EFAULT;
	return fop->write(op->hf->file, sc->buf, len, ppos);
}

static s64 rw_once(struct ctm_hop *op, const struct ctm_hscratch *sc, u8 *data, u32 len,
		   loff_t *ppos, rwf_t flags)
{
	struct file *f = op->hf->file;
	bool read = op->op == CTM_RW_READ;
	struct kvec kv = { .iov_base = data, .iov_len = len };
	struct iov_iter iter;

	if (!(f->f_mode & (read ? FMODE_READ : FMODE_WRITE)))
		return -EBADF;
	if (read ? !f->f_op->read_iter : !f->f_op->write_iter)
		return rw_user(op, sc, data, len, ppos);
	iov_iter_kvec(&iter, read ? ITER_DEST : ITER_SOURCE, &kv, 1, len);
	return read ? vfs_iter_read(f, &iter, ppos, flags) : vfs_iter_write(f, &iter, ppos, flags);
}

/* Returns how much of a write at @pos is within the program's RLIMIT_FSIZE, or -EFBIG. */
static s64 limit_write(struct ctm_hop *op, u64 pos, u32 len, rwf_t flags)
{
	struct file *f = op->hf->file;

	if (!S_ISREG(file_inode(f)->i_mode) || !(f->f_mode & FMODE_WRITE))
		return len;
	if (f->f_flags & O_APPEND || flags & RWF_APPEND)
		pos = i_size_read(file_inode(f));
	if (check_size_limit(op, pos + 1))
		return -EFBIG;
	return min_t(u64, len, le64_to_cpu(op->by.fsize) - pos);
}

/* Does @op write to the pipe that a protected process has got as its standard output? */
static bool is_piped_output(const struct ctm_hop *op)
{
	const struct ctm_process *p = op->rf->p;

	return op->op == CTM_RW_WRITE && S_ISFIFO(file_inode(op->hf->file)->i_mode) && p &&
	       ctm_process_is_protected(p) && ctm_std_stream_is(&p->streams[1], op->hf->file);
}

static void count_output(struct ctm_process *p, const u8 *data, size_t len)
{
	size_t at;

	for (at = 0; at < len; at += PAGE_SIZE) {
		spin_lock(&p->lock);
		ctm_output_add(&p->output, data + at, min(len - at, PAGE_SIZE));
		spin_unlock(&p->lock);
	}
}

/* The driver of a line that was unplugged must not be called. */
static bool lacks_room(struct tty_struct *tty, struct file *f, u32 bytes)
{
	struct tty_ldisc *ld = tty_ldisc_ref(tty);
	bool ret = !ld || tty_hung_up_p(f) || tty_write_room(tty) < bytes;

	if (ld)
		tty_ldisc_deref(ld);
	return ret;
}

/*
 * A terminal polls as writable with room for one byte, and then holds the writer until it has taken
 * all. It would give up a cancelled write although that fits, even with a CR for each LF.
 */
static bool may_await_room(const struct ctm_hop *op, u32 len)
{
	struct tty_struct *tty = ctm_tty_of(op->hf->file);

	return tty && !(op->hf->file->f_flags & O_NONBLOCK) &&
	       (!READ_ONCE(op->cancelled) || lacks_room(tty, op->hf->file, 2 * len));
}

/*
 * Reads or writes once. With @nowait, a file that supports it returns -EAGAIN instead of blocking.
 */
static s64 rw_at(struct ctm_hop *op, const struct ctm_hscratch *sc, u8 *data, u32 len, bool nowait)
{
	struct file *f = op->hf->file;
	rwf_t flags = (__force rwf_t)op->a & (RWF_APPEND | RWF_DSYNC | RWF_SYNC);
	struct ctm_appender appender = { .thread = current, .fsuid = le32_to_cpu(op->by.uid) };
	bool may_sleep = op->hf->pollable && (op->op == CTM_RW_READ || may_await_room(op, len));
	loff_t pos, *ppos;
	s64 n;

	if (op->pos != CTM_RW_POS_CURRENT &&
	    !(f->f_mode & (op->op == CTM_RW_READ ? FMODE_PREAD : FMODE_PWRITE)))
		return -ESPIPE;
	/* A write of the lost copy may wait for room, but the restart has counted its output. */
	if (is_piped_output(op) && READ_ONCE(op->rf->p->restarting))
		return -EIO;
	if (nowait && f->f_mode & FMODE_NOWAIT)
		flags |= RWF_NOWAIT;
	ppos = begin_pos(op, &pos);
	n = op->op == CTM_RW_WRITE ? limit_write(op, pos, len, flags) : len;
	if (op->op == CTM_RW_WRITE && op->hf->regular && op->rf->p)
		ctm_appender_begin(&appender, op->rf->p);
	if (may_sleep)
		ctm_hop_set_sleeper(op, current);
	if (n >= 0)
		n = rw_once(op, sc, data, n, ppos, flags);
	if (may_sleep)
		ctm_hop_set_sleeper(op, NULL);
	ctm_appender_end(&appender);
	if (n > 0 && is_piped_output(op))
		count_output(op->rf->p, data, n);
	/* The program reads through its host's client, and its close(2) hears of no full quota. */
	if (n > 0 && op->op == CTM_RW_WRITE && op->hf->regular && f->f_op->flush &&
	    ctm_fs_shared(file_inode(f)->i_sb))
		n = f->f_op->flush(f, NULL) ?: n;
	end_pos(op, pos, n);
	return n;
}

/*
 * With VMIN=0, a terminal ends a read without input, but never polls as readable for that. Nor does
 * a named pipe that has had no writer yet.
 */
static bool reads_without_input(const struct file *f)
{
	const struct tty_struct *tty = ctm_tty_of(f);

	if (S_ISFIFO(file_inode(f)->i_mode) && file_inode(f)->i_pipe)
		return !READ_ONCE(file_inode(f)->i_pipe->writers);
	return tty && !L_ICANON(tty) && !MIN_CHAR(tty);
}

/* The deputy itself would always get EIO in the background. /dev/console and /dev/tty0 are free. */
static int check_job_control(const struct file *f)
{
	const struct tty_struct *tty = ctm_tty_of(f);
	dev_t dev = file_inode(f)->i_rdev;

	return tty && dev != MKDEV(TTYAUX_MAJOR, 1) && dev != MKDEV(TTY_MAJOR, 0) ?
	       ctm_tty_check_reader(tty, current) : 0;
}

static enum ctm_hexec do_read(struct ctm_hop *op, const struct ctm_hscratch *sc)
{
	bool wait = op->hf->pollable && !(op->hf->file->f_flags & O_NONBLOCK) &&
		    !reads_without_input(op->hf->file);
	int err = check_job_control(op->hf->file);

	if (err == -EIO) {
		op->ret = err;
		return CTM_HEXEC_DONE;
	}
	op->by_clock = err;
	if (err || (wait && !ctm_hop_ready(op)))
		return CTM_HEXEC_WAIT;
	op->ret = rw_at(op, sc, op->data, op->room, wait);
	if (wait && op->ret == -EAGAIN) {	/* another reader took the data */
		if (!ctm_hop_ready(op))
			return CTM_HEXEC_WAIT;
		op->ret = rw_at(op, sc, op->data, op->room, false);
	}
	if (ctm_interrupted(op->ret))
		return CTM_HEXEC_SIGNAL;
	if (op->ret > 0)
		op->out = op->ret;
	return CTM_HEXEC_DONE;
}

/*
 * poll(2) calls a pipe full while its last page has room, and not all pipes have IOCB_NOWAIT. But a
 * writer with a pending signal stores what fits, and returns. take_signal() clears the flag.
 */
static enum ctm_hexec write_pipe(struct ctm_hop *op, const struct ctm_hscratch *sc)
{
	s64 n;

	/* Each attempt wakes the pipe's pollers, and so would have this operation tried again. */
	if (op->tries++ && !ctm_hop_ready(op))
		return CTM_HEXEC_WAIT;
	while (op->done < op->len) {
		set_thread_flag(TIF_SIGPENDING);
		n = rw_at(op, sc, op->data + op->done, op->len - op->done, false);
		if (ctm_interrupted(n))
			return CTM_HEXEC_WAIT;
		if (n <= 0) {
			op->ret = op->done ? op->done : n;
			return CTM_HEXEC_DONE;
		}
		op->done += n;
	}
	op->ret = op->done;
	return CTM_HEXEC_DONE;
}

/*
 * A blocking write continues, in pieces that fit, until everything is written. A non-blocking
 * write, or a write to a file that never blocks, is a single call.
 */
static enum ctm_hexec do_write(struct ctm_hop *op, const struct ctm_hscratch *sc)
{
	bool wait = op->hf->pollable && !(op->hf->file->f_flags & O_NONBLOCK);
	bool nowait = op->hf->file->f_mode & FMODE_NOWAIT;
	u32 len;
	s64 n;

	if (wait && S_ISFIFO(file_inode(op->hf->file)->i_mode))
		return write_pipe(op, sc);
	while (op->done < op->len) {
		if (wait && !ctm_hop_ready(op))
			return CTM_HEXEC_WAIT;
		len = op->len - op->done;
		if (wait && !nowait)
			len = min(len, DEVICE_CHUNK);
		n = rw_at(op, sc, op->data + op->done, len, wait);
		if (wait && n == -EAGAIN) {
			if (!ctm_hop_ready(op))
				return CTM_HEXEC_WAIT;
			n = rw_at(op, sc, op->data + op->done, min(len, DEVICE_CHUNK), false);
		}
		if (ctm_interrupted(n))
			return CTM_HEXEC_SIGNAL;
		if (n <= 0) {
			op->ret = op->done ? op->done : n;
			return CTM_HEXEC_DONE;
		}
		op->done += n;
		if (!wait)
			break;
	}
	op->ret = op->done;
	return CTM_HEXEC_DONE;
}

/* ---- other operations ---- */

static s64 do_lseek(struct ctm_hop *op)
{
	struct file *f = op->hf->file;
	s64 ret;

	if (op->b > SEEK_MAX)
		return -EINVAL;
	if (f->f_mode & FMODE_ATOMIC_POS)
		mutex_lock(&f->f_pos_lock);
	ret = vfs_llseek(f, op->a, op->b);
	if (f->f_mode & FMODE_ATOMIC_POS)
		mutex_unlock(&f->f_pos_lock);
	return ret;
}

static s64 do_fsync(struct ctm_hop *op)
{
	bool covers = !op->a && op->pos == LLONG_MAX && xchg(&op->hf->rewritten, false);
	int err = vfs_fsync_range(op->hf->file, op->a, op->pos, op->b);

	if (err && covers)
		WRITE_ONCE(op->hf->rewritten, true);
	return err;
}

static s64 do_fallocate(struct ctm_hop *op)
{
	struct file *f = op->hf->file;

	if (!(f->f_mode & FMODE_WRITE))
		return -EBADF;
	if (!(op->b & FALLOC_FL_KEEP_SIZE) && check_growth(op, op->pos + op->a))
		return -EFBIG;
	return vfs_fallocate(f, op->b, op->pos, op->a);
}

/* On a terminal without a queue of output, set_termios() spins instead of taking a signal. */
static bool can_drain(const struct file *f)
{
	const struct tty_struct *tty = ctm_tty_of(f);

	return tty && tty->ops->chars_in_buffer;
}

static s64 do_ioctl(struct ctm_hop *op, const struct ctm_hscratch *sc)
{
	struct file *f = op->hf->file;
	u32 size = max(op->len, op->room);
	const struct ctm_plain_ioctl *p = ctm_plain_ioctl(op->a);
	unsigned long arg = op->b;
	s64 ret;

	/*
	 * The request is untrusted input. Validate it here too: the argument may be used as an
	 * address.
	 */
	if (!f->f_op->unlocked_ioctl || !p || p->in != op->len || p->out != op->room)
		return -ENOTTY;
	if (size) {
		if (size > sc->len || copy_to_user(sc->buf, op->data, op->len))
			return -ENOTTY;
		arg = (unsigned long)sc->buf;
	}
	/* tcdrain(3) would fail for an earlier signal even without a wait. */
	if (can_drain(f) && !READ_ONCE(op->cancelled))
		ctm_hop_set_sleeper(op, current);
	ret = security_file_ioctl(f, op->a, arg) ?: f->f_op->unlocked_ioctl(f, op->a, arg);
	ctm_hop_set_sleeper(op, NULL);
	if (ret == -ENOIOCTLCMD)
		return -ENOTTY;
	if (ret >= 0 && op->room) {
		if (copy_from_user(op->data, sc->buf, op->room))
			return -EFAULT;
		op->out = op->room;
	}
	return ret;
}

/* A restart from an earlier checkpoint could not read this input again. */
static enum ctm_hexec note_input(struct ctm_hop *op, enum ctm_hexec how)
{
	if (how == CTM_HEXEC_DONE && op->ret > 0)
		WRITE_ONCE(op->hf->read_ns, ktime_get_boottime_ns());
	return how;
}

static enum ctm_hexec dispatch_op(struct ctm_hop *op, const struct ctm_hscratch *sc)
{
	switch (op->op) {
	case CTM_RW_READ:
		return note_input(op, do_read(op, sc));
	case CTM_RW_SOCK_RECV:
		return note_input(op, ctm_hsock_exec(op, sc));
	case CTM_RW_WRITE:
		return do_write(op, sc);
	case CTM_RW_LSEEK:
		op->ret = do_lseek(op);
		break;
	case CTM_RW_FSYNC:
		op->ret = do_fsync(op);
		break;
	case CTM_RW_FALLOCATE:
		op->ret = do_fallocate(op);
		break;
	case CTM_RW_GETATTR:
		op->ret = do_getattr(op);
		break;
	case CTM_RW_SETATTR:
		op->ret = do_setattr(op);
		break;
	case CTM_RW_IOCTL:
		op->ret = do_ioctl(op, sc);
		break;
	case CTM_RW_REOPEN:
		op->ret = ctm_hop_reopen(op);
		break;
	case CTM_RW_OPEN:
		op->ret = ctm_hop_open(op);
		break;
	default:
		return ctm_hsock_exec(op, sc);
	}
	return ctm_interrupted(op->ret) ? CTM_HEXEC_SIGNAL : CTM_HEXEC_DONE;
}

/* Dequeues a signal that the operation raised. It belongs to the remote process, not the deputy. */
static u32 take_signal(void)
{
	sigset_t others;
	kernel_siginfo_t info;
	enum pid_type type;
	struct sighand_struct *hand = rcu_dereference_protected(current->sighand, true);
	u32 sig;

	siginitsetinv(&others, sigmask(SIGPIPE) | sigmask(SIGXFSZ));
	spin_lock_irq(&hand->siglock);
	sig = dequeue_signal(&others, &info, &type);
	spin_unlock_irq(&hand->siglock);
	return sig;
}

/* ---- credentials ---- */

static bool can_assume_ids(const struct cred *c)
{
	return c->user_ns == &init_user_ns && cap_raised(c->cap_effective, CAP_SETUID) &&
	       cap_raised(c->cap_effective, CAP_SETGID);
}

static int assume_ids(struct cred *new, kuid_t uid, kgid_t gid)
{
	struct group_info *none = groups_alloc(0);

	if (!none)
		return -ENOMEM;
	set_groups(new, none);
	put_group_info(none);
	/* SCM_CREDENTIALS has the real ids. */
	new->uid = new->suid = new->euid = new->fsuid = uid;
	new->gid = new->sgid = new->egid = new->fsgid = gid;
	return uid_valid(uid) && gid_valid(gid) ? 0 : -EINVAL;
}

/*
 * Returns the deputy's credentials, reduced to those of the task that requested @op. Returns NULL
 * if there is nothing to give up, or an ERR_PTR(). Sets op->stronger.
 */
static struct cred *reduce_creds(struct ctm_hop *op)
{
	const struct cred *own = current_cred();
	kuid_t uid = make_kuid(&init_user_ns, le32_to_cpu(op->by.uid));
	kgid_t gid = make_kgid(&init_user_ns, le32_to_cpu(op->by.gid));
	u64 caps = le64_to_cpu(op->by.caps), own_caps = ctm_cap_u64(own->cap_effective);
	bool other = !uid_eq(uid, own->fsuid) || !gid_eq(gid, own->fsgid);
	bool privileged = can_assume_ids(own);
	struct cred *new;
	int cap, err;

	op->stronger = !privileged &&
		       (other || caps & ~(own->user_ns == &init_user_ns ? own_caps : 0));
	op->lacks_groups = other && privileged;
	if (!(own_caps & ~caps) && !op->lacks_groups)
		return NULL;
	new = prepare_creds();
	if (!new)
		return ERR_PTR(-ENOMEM);
	for (cap = 0; cap <= CAP_LAST_CAP; cap++)
		if (!(caps & BIT_ULL(cap)))
			cap_lower(new->cap_effective, cap);
	err = op->lacks_groups ? assume_ids(new, uid, gid) : 0;
	if (!err)
		return new;
	abort_creds(new);
	return ERR_PTR(err);
}

static enum ctm_hexec dispatch_as_caller(struct ctm_hop *op, const struct ctm_hscratch *sc)
{
	static const struct ctm_hscratch none;
	struct cred *reduced = reduce_creds(op);
	const struct cred *own;
	enum ctm_hexec how;

	if (IS_ERR(reduced)) {
		op->ret = op->done ? op->done : PTR_ERR(reduced);
		return CTM_HEXEC_DONE;
	}
	/*
	 * The user controls the deputy's memory. Data of a file that a set-user-ID program has
	 * opened must not pass through it. Ioctls must, because root opens the user's terminal.
	 */
	if (op->stronger && op->hf && op->op != CTM_RW_IOCTL &&
	    !uid_eq(op->hf->file->f_cred->fsuid, current_fsuid()))
		sc = &none;
	if (!reduced)
		return dispatch_op(op, sc);
	own = override_creds(reduced);
	how = dispatch_op(op, sc);
	revert_creds(own);
	put_cred(reduced);
	return how;
}

/* As with a failed writeback, one call reports the data that a crash has lost. */
static bool reports_loss(const struct ctm_hop *op)
{
	return op->hf && READ_ONCE(op->hf->lost) &&
	       (op->op == CTM_RW_READ || op->op == CTM_RW_WRITE || op->op == CTM_RW_FSYNC) &&
	       xchg(&op->hf->lost, false);
}

void ctm_hfile_check_offset(struct ctm_hfile *hf)
{
	loff_t pos = READ_ONCE(hf->file->f_pos);

	lockdep_assert_held(&hf->rf->lock);
	if (hf->offset.users || pos == hf->offset.known)
		return;
	hf->offset.known = pos;
	hf->offset.others_ns = ktime_get_boottime_ns();
}

/* A restart may rewind a shared offset only if nobody else has moved it. */
static enum ctm_hexec dispatch_on_regular(struct ctm_hop *op, const struct ctm_hscratch *sc)
{
	struct ctm_hfile *hf = op->hf;
	enum ctm_hexec how;
	loff_t pos;

	spin_lock(&hf->rf->lock);
	ctm_hfile_check_offset(hf);
	hf->offset.users++;
	spin_unlock(&hf->rf->lock);
	how = dispatch_as_caller(op, sc);
	spin_lock(&hf->rf->lock);
	pos = READ_ONCE(hf->file->f_pos);
	if (pos != hf->offset.known || (op->op != CTM_RW_READ && op->op != CTM_RW_LSEEK))
		hf->offset.used_ns = ktime_get_boottime_ns();
	hf->offset.known = pos;
	hf->offset.users--;
	spin_unlock(&hf->rf->lock);
	return how;
}

static bool uses_regular(const struct ctm_hop *op)
{
	return op->hf && op->hf->regular &&
	       (op->op == CTM_RW_READ || op->op == CTM_RW_LSEEK || op->op == CTM_RW_WRITE ||
		op->op == CTM_RW_SETATTR || op->op == CTM_RW_FALLOCATE);
}

enum ctm_hexec ctm_hop_exec(struct ctm_hop *op, const struct ctm_hscratch *scratch)
{
	enum ctm_hexec how;
	bool rewrites;
	sigset_t block, old;

	op->by_clock = false;
	/* Those on the inode carry no file flags. In a retry, the flags may be outdated. */
	if (op->hf && !op->begun && op->op != CTM_RW_GETATTR && op->op != CTM_RW_SETATTR &&
	    op->op != CTM_RW_REOPEN && op->op != CTM_RW_OPEN)
		ctm_hfile_flags(op->hf, op->oflags);
	op->begun = true;
	if (reports_loss(op)) {
		op->ret = -EIO;
		return CTM_HEXEC_DONE;
	}
	if (op->hf && op->op == CTM_RW_READ)
		WRITE_ONCE(op->hf->was_read, true);
	rewrites = op->hf && op->hf->regular && ctm_hop_rewrites(op);
	/* Block these signals, so that they stay pending for take_signal() and spare the deputy. */
	siginitset(&block, sigmask(SIGPIPE) | sigmask(SIGXFSZ));
	sigprocmask(SIG_BLOCK, &block, &old);
	how = uses_regular(op) ? dispatch_on_regular(op, scratch) : dispatch_as_caller(op, scratch);
	if (rewrites)
		WRITE_ONCE(op->hf->rewritten, true);
	op->sig = take_signal();
	sigprocmask(SIG_SETMASK, &old, NULL);
	return how;
}
