// SPDX-License-Identifier: GPL-2.0
/*
 * Pipes and FIFOs whose ends are all held by members of the capsule.
 *
 * The buffers are copied under the pipe's mutex, without draining the pipe. A reader or writer
 * holds that mutex during a page fault, so every wait for it has a deadline.
 *
 * For a process that has its home's paths, a named FIFO stays at home, where others can open it.
 * Otherwise its name migrates too, because members that start later may open it, as with make's
 * jobserver. The restorer creates the FIFO, or reuses an existing one that nobody has open. The
 * source unlinks its FIFO once the process runs elsewhere, before the process can migrate back.
 */
#include <linux/cred.h>
#include <linux/dcache.h>
#include <linux/fdtable.h>
#include <linux/fs.h>
#include <linux/highmem.h>
#include <linux/magic.h>
#include <linux/pid_namespace.h>
#include <linux/pipe_fs_i.h>
#include <linux/poll.h>
#include <linux/sched/task.h>

#include "base/fs_kind.h"
#include "compat/compat.h"
#include "dump/internal.h"
#include "remote/changes.h"
#include "process/deadline.h"

#define LOCK_MS	1000
#define BOTH	(FMODE_READ | FMODE_WRITE)

/* Count the open files of this pipe with (f_mode & @mask) == @mode that only members hold. */
static unsigned int count_member_ends(struct ctm_files *t, const struct inode *inode, fmode_t mask,
				      fmode_t mode)
{
	const struct ctm_open *o;
	unsigned int n = 0;

	ctm_each_open(o, t, inode)
		n += (o->file->f_mode & mask) == mode && !ctm_open_outside(t, o);
	return n;
}

/* Does the parent directory exist on every node? A sticky directory like /tmp is assumed to. */
static bool dir_exists_everywhere(struct dentry *d)
{
	struct dentry *parent = dget_parent(d);
	bool ret = ctm_fs_shared(d->d_sb) || d_inode(parent)->i_mode & S_ISVTX;

	dput(parent);
	return ret;
}

/* A FIFO that another user created is presumably opened by that user too. */
static bool is_owned_by_leader(const struct ctm_files *t, const struct inode *inode)
{
	const struct cred *cred = get_task_cred(t->tree->m[0].leader);
	bool ret = uid_eq(cred->fsuid, inode->i_uid);

	put_cred(cred);
	return ret;
}

/* poll() reports a closed writer only to a reader of a FIFO that has seen one. */
static bool awaits_writer(const struct ctm_open *o)
{
	return !READ_ONCE(file_inode(o->file)->i_pipe->writers) &&
	       !(vfs_poll(o->file, NULL) & EPOLLHUP);
}

/*
 * Can the FIFO migrate with the process? On the home node other processes may open it by name. If
 * the members have only one end open, or opened it O_RDWR, they are waiting for such a process, and
 * the FIFO stays on the home node. A removed one becomes a pipe, which cannot wait for a writer.
 */
static bool fifo_can_migrate(struct ctm_files *t, const struct ctm_open *o)
{
	const struct inode *inode = file_inode(o->file);

	if (t->fork || (o->named ? t->homefs && t->at_home : awaits_writer(o)))
		return false;
	return !t->at_home || t->checkpoint || !o->named ||
	       (is_owned_by_leader(t, inode) && count_member_ends(t, inode, BOTH, FMODE_READ) &&
		count_member_ends(t, inode, BOTH, FMODE_WRITE) &&
		dir_exists_everywhere(o->file->f_path.dentry));
}

static u64 pipe_tag(const struct inode *inode)
{
	return inode->i_ino ^ (u64)(inode->i_sb->s_dev ^ inode->i_generation) << 32;
}

static bool is_fed_by(const struct ctm_process *p, const struct inode *inode)
{
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(p->fed_pipes); i++)
		if (READ_ONCE(p->fed_pipes[i]) == pipe_tag(inode))
			return true;
	return false;
}

static void note_fed(struct ctm_process *p, const struct inode *inode)
{
	unsigned int i;

	for (i = ARRAY_SIZE(p->fed_pipes) - 1; i; i--)
		WRITE_ONCE(p->fed_pipes[i], READ_ONCE(p->fed_pipes[i - 1]));
	WRITE_ONCE(p->fed_pipes[0], pipe_tag(inode));
}

void ctm_pipe_note_open(struct ctm_process *p, const struct file *f)
{
	const struct inode *inode = file_inode(f);

	if (ctm_is_named_pipe(inode) && f->f_mode & FMODE_WRITE && !is_fed_by(p, inode))
		note_fed(p, inode);
}

/* Nothing tells a writer that has finished from one that a shutdown has ended. */
bool ctm_pipe_is_cut(const struct ctm_process *p, struct file *f)
{
	return ctm_is_named_pipe(file_inode(f)) && vfs_poll(f, NULL) & EPOLLHUP &&
	       !is_fed_by(p, file_inode(f));
}

/* A remote pipe is no pipe of this kernel, and its poll would sleep. */
static bool is_open_fifo(const struct file *f)
{
	return ctm_is_named_pipe(file_inode(f)) && file_inode(f)->i_pipe &&
	       !(f->f_mode & FMODE_PATH);
}

static int note_restored(const void *arg, struct file *f, unsigned int fd)
{
	struct ctm_process *p = (struct ctm_process *)arg;

	if (!is_open_fifo(f))
		return 0;
	ctm_changes_note_own_pipe(p, f);
	if (ctm_pipe_is_cut(p, f))
		note_fed(p, file_inode(f));
	else
		ctm_pipe_note_open(p, f);
	return 0;
}

void ctm_pipe_note_restored(struct ctm_process *p, struct pid_namespace *ns)
{
	struct task_struct *t;
	struct pid *pid;
	int nr;

	rcu_read_lock();
	idr_for_each_entry(&ns->idr, pid, nr) {
		t = pid_task(pid, PIDTYPE_TGID);
		if (!t || READ_ONCE(t->files) == READ_ONCE(rcu_dereference(t->real_parent)->files))
			continue;
		task_lock(t);
		iterate_fd(t->files, 0, note_restored, p);
		task_unlock(t);
	}
	rcu_read_unlock();
}

static bool has_other_ends(struct ctm_files *t, const struct inode *inode, unsigned int readers,
			   unsigned int writers)
{
	return readers != count_member_ends(t, inode, FMODE_READ, FMODE_READ) ||
	       writers != count_member_ends(t, inode, FMODE_WRITE, FMODE_WRITE);
}

/* Another program may have opened one just now. This checkpoint fails then, but its mark stays. */
void ctm_pipe_note_marked(struct ctm_files *t)
{
	const struct ctm_open *o;

	for (o = t->o; o < t->o + t->n; o++) {
		const struct inode *inode = file_inode(o->file);

		if (!is_open_fifo(o->file))
			continue;
		/* An open from here on finds the record, and an earlier one shows in the counts. */
		ctm_changes_note_own_pipe(t->p, o->file);
		if (has_other_ends(t, inode, READ_ONCE(inode->i_pipe->readers),
				   READ_ONCE(inode->i_pipe->writers)))
			ctm_changes_note_pipe(NULL, o->file);
	}
}

bool ctm_pipe_classify(struct ctm_files *t, struct ctm_open *o)
{
	struct inode *inode = file_inode(o->file);
	struct pipe_inode_info *pipe = inode->i_pipe;
	unsigned int readers, writers;
	bool fifo;

	if (!pipe)
		return false;
	readers = READ_ONCE(pipe->readers);
	writers = READ_ONCE(pipe->writers);
	fifo = ctm_is_named_pipe(inode);
	if (has_other_ends(t, inode, readers, writers)) {
		t->unsure = true;	/* a member may be opening or closing an end */
		return false;
	}
	if (!ctm_may_read(t, o->file))	/* it may hold what others have written */
		return false;
	o->named = fifo && !ctm_is_removed(&o->file->f_path);
	if (fifo && !fifo_can_migrate(t, o)) {
		if (o->named && t->at_home && !t->fork && ctm_process_is_protected(t->p) &&
		    !ctm_open_streams(t, o))
			strscpy(o->refused,
				"a named pipe that no checkpoint on another node could record",
				sizeof(o->refused));
		o->named = false;
		return o->refused[0];
	}
	/* Once restored, poll() would report a closed writer, unless it is the only open file. */
	if (o->named && !writers &&
	    (!t->checkpoint ||
	     (awaits_writer(o) && (readers > 1 || vfs_poll(o->file, NULL) & EPOLLIN)))) {
		t->unsure = true;
		strscpy(o->refused, "a named pipe that nobody has open for writing",
			sizeof(o->refused));
		return true;
	}
	o->again = fifo || readers > 1 || writers > 1 || (o->file->f_mode & BOTH) == BOTH;
	o->kind = o->file->f_mode & FMODE_WRITE ? CTM_FILE_PIPE_W : CTM_FILE_PIPE_R;
	return true;
}

/*
 * Record the pipe's capacity and packet mode. A buffer spliced from a socket may hold more than a
 * page, but the restorer's writes fill one page per buffer, so count pages. Returns 0,
 * -ETIMEDOUT, or -EAGAIN if only some buffers are packets.
 */
static int fill_contents(struct pipe_inode_info *pipe, struct ctm_rec_file *r)
{
	unsigned int i, pages = 0, packets = 0;

	if (!ctm_mutex_lock(&pipe->mutex, LOCK_MS))
		return -ETIMEDOUT;
	for (i = 0; pipe->tail + i != pipe->head; i++) {
		const struct pipe_buffer *buf =
			&pipe->bufs[(pipe->tail + i) & (pipe->ring_size - 1)];

		pages += DIV_ROUND_UP(buf->len, PAGE_SIZE);
		packets += !!(buf->flags & PIPE_BUF_FLAG_PACKET);
	}
	r->size = (u64)max(pipe->max_usage, pages) << PAGE_SHIFT;
	r->u[2] = !!packets;
	mutex_unlock(&pipe->mutex);
	return packets && packets != i ? -EAGAIN : 0;
}

/* The caller has set o->peer, because it sees both ends. */
int ctm_pipe_fill(struct ctm_dump *c, const struct ctm_open *o, struct ctm_rec_file *r)
{
	int err = fill_contents(file_inode(o->file)->i_pipe, r);

	r->peer = o->peer;
	r->u[0] = o->again;
	r->u[4] = ctm_pipe_is_cut(c->p, o->file);
	if (o->named) {
		r->u[3] = awaits_writer(o);
		r->mode = file_inode(o->file)->i_mode;
		r->u[1] = from_kuid(&init_user_ns, file_inode(o->file)->i_uid);
	}
	if (err == -EAGAIN)
		return ctm_fail(c, err, "fd %d: its pipe mixes packets and other data: try again",
				o->fd);
	return err ? ctm_fail(c, err, "fd %d: its pipe stays locked", o->fd) : 0;
}

/* Return a value that each read of the pipe changes. The caller holds the pipe's mutex. */
static u64 read_position(const struct pipe_inode_info *pipe)
{
	const struct pipe_buffer *first = &pipe->bufs[pipe->tail & (pipe->ring_size - 1)];

	return (u64)pipe->tail << 32 | (pipe_empty(pipe->head, pipe->tail) ? 0 : first->offset);
}

/*
 * Copy from buffer @i (counted from the tail), starting at offset @off. The first call sets
 * *@position for the others. Returns the number of bytes, 0 at the end of the buffer, -ENODATA
 * after the last buffer, -EAGAIN if the pipe has been read meanwhile, or another -errno.
 */
static int copy_buffer(struct pipe_inode_info *pipe, unsigned int i, u32 off, u64 *position,
		       void *to)
{
	struct pipe_buffer *buf;
	u32 n, at;
	int err;

	if (!ctm_mutex_lock(&pipe->mutex, LOCK_MS))
		return -ETIMEDOUT;
	if (!i && !off)
		*position = read_position(pipe);
	/* Another process of the user may have opened the pipe through /proc. */
	err = *position != read_position(pipe) ? -EAGAIN :
	      i >= pipe_occupancy(pipe->head, pipe->tail) ? -ENODATA : 0;
	if (err) {
		mutex_unlock(&pipe->mutex);
		return err;
	}
	buf = &pipe->bufs[(pipe->tail + i) & (pipe->ring_size - 1)];
	/* Do not wait for a spliced page that its file system has yet to read. */
	err = buf->ops->confirm && !PageUptodate(buf->page) ? -EIO : pipe_buf_confirm(pipe, buf);
	n = err || off >= buf->len ? 0 : min(buf->len - off, CTM_FILEDATA_MAX);
	at = buf->offset + off;
	if (n)
		memcpy(to, page_address(buf->page) + at, n);
	mutex_unlock(&pipe->mutex);
	return err ? err : n;
}

/* Never merge buffers into one record, so that O_DIRECT packets keep their boundaries. */
int ctm_pipe_data(struct ctm_dump *c, const struct ctm_open *o)
{
	struct pipe_inode_info *pipe = file_inode(o->file)->i_pipe;
	unsigned int i = 0;
	u64 pos = 0, read_at;
	u32 off = 0;
	int n, err;

	for (;;) {
		n = copy_buffer(pipe, i, off, &read_at, ctm_filedata_buf(c));
		if (n == -ENODATA)
			return 0;
		if (n == -EAGAIN)
			return ctm_fail(c, n, "fd %d: another process is reading its pipe", o->fd);
		if (n < 0)
			return ctm_fail(c, n, "fd %d: its pipe cannot be read", o->fd);
		if (!n) {
			i++;
			off = 0;
			continue;
		}
		err = ctm_put_filedata(c, o->id, pos, n);
		if (err)
			return err;
		off += n;
		pos += n;
	}
}
