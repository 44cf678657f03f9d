// SPDX-License-Identifier: GPL-2.0
/*
 * pipe.c - pipes whose ends are all inside the process
 *
 * The rings of buffers are read under the pipe's mutex, without draining them.
 *
 * So it is with named pipes by which the members talk to each other, as make does with those
 * that it has started. The name goes along, for who is started later looks for it: the restorer makes
 * it anew, or takes the one that is there if nobody has it open, and the one left behind is removed
 * when the process runs elsewhere, before it can come back.
 */
#include <linux/cred.h>
#include <linux/dcache.h>
#include <linux/fs.h>
#include <linux/highmem.h>
#include <linux/magic.h>
#include <linux/pipe_fs_i.h>

#include "compat/compat.h"
#include "dump/internal.h"

#define BOTH	(FMODE_READ | FMODE_WRITE)

/* open files of that pipe in our table of which @mask has @mode, unless somebody else holds one */
static unsigned int ends_inside(struct ctm_files *t, const struct inode *inode, fmode_t mask, fmode_t mode)
{
	unsigned int i, n = 0;

	for (i = 0; i < t->n; i++)
		if (file_inode(t->o[i].file) == inode && (t->o[i].file->f_mode & mask) == mode &&
		    !ctm_open_outside(t, &t->o[i]))
			n++;
	return n;
}

/* is there such a directory on each node?  One for everybody's temporary files is */
static bool is_everywhere(const struct ctm_files *t, struct dentry *d)
{
	struct dentry *parent = dget_parent(d);
	bool ret = t->homefs || ctm_fs_shared(d->d_sb) || d_inode(parent)->i_mode & S_ISVTX;

	dput(parent);
	return ret;
}

/* whoever made it for others is one of those who look for it */
static bool is_own(const struct ctm_files *t, const struct inode *inode)
{
	const struct cred *cred = get_task_cred(t->tree->m[0].leader);
	bool ret = uid_eq(cred->fsuid, inode->i_uid);

	put_cred(cred);
	return ret;
}

/*
 * At home others may look for a name, and who has it open for both at once, or at one end only, waits
 * for them: such a pipe stays there.
 */
static bool name_goes(struct ctm_files *t, const struct ctm_open *o)
{
	const struct inode *inode = file_inode(o->file);

	if (t->fork)
		return false;
	return !t->at_home || t->checkpoint || !o->named ||
	       (is_own(t, inode) && ends_inside(t, inode, BOTH, FMODE_READ) && ends_inside(t, inode, BOTH, FMODE_WRITE) &&
		is_everywhere(t, o->file->f_path.dentry));
}

bool ctm_pipe_classify(struct ctm_files *t, struct ctm_open *o)
{
	struct inode *inode = file_inode(o->file);
	struct pipe_inode_info *pipe = inode->i_pipe;
	unsigned int readers, writers;
	bool fifo;

	if (!pipe)
		return false;
	mutex_lock(&pipe->mutex);
	readers = pipe->readers;
	writers = pipe->writers;
	mutex_unlock(&pipe->mutex);
	fifo = inode->i_sb->s_magic != PIPEFS_MAGIC;
	if (readers != ends_inside(t, inode, FMODE_READ, FMODE_READ) ||
	    writers != ends_inside(t, inode, FMODE_WRITE, FMODE_WRITE)) {
		t->unsure = true;	/* a member may just have opened an end, or closed it */
		return false;
	}
	o->named = fifo && !ctm_is_removed(&o->file->f_path);
	if (fifo && !name_goes(t, o)) {
		o->named = false;
		return false;
	}
	if (o->named && !writers) {	/* it would seem to have had one: poll() tells them apart */
		t->unsure = true;
		strscpy(o->refused, "a named pipe that nobody has open for writing", sizeof(o->refused));
		return true;
	}
	o->again = fifo || readers > 1 || writers > 1 || (o->file->f_mode & BOTH) == BOTH;
	o->kind = o->file->f_mode & FMODE_WRITE ? CTM_FILE_PIPE_W : CTM_FILE_PIPE_R;
	return true;
}

/* What splice(2) moved there from a socket may take more than a page a buffer, but not for whom it is written. */
static void fill_contents(struct pipe_inode_info *pipe, struct ctm_rec_file *r)
{
	unsigned int i, pages = 0;

	mutex_lock(&pipe->mutex);
	for (i = 0; pipe->tail + i != pipe->head; i++) {
		const struct pipe_buffer *buf = &pipe->bufs[(pipe->tail + i) & (pipe->ring_size - 1)];

		pages += DIV_ROUND_UP(buf->len, PAGE_SIZE);
		r->u[2] |= !!(buf->flags & PIPE_BUF_FLAG_PACKET);
	}
	r->size = (u64)max(pipe->max_usage, pages) << PAGE_SHIFT;
	mutex_unlock(&pipe->mutex);
}

/** ctm_pipe_fill() - peer is numbered by files.c, which sees both ends */
void ctm_pipe_fill(const struct ctm_open *o, struct ctm_rec_file *r)
{
	r->peer = o->peer;
	r->u[0] = o->again;
	if (o->named) {
		r->mode = file_inode(o->file)->i_mode;
		r->u[1] = from_kuid(&init_user_ns, file_inode(o->file)->i_uid);
	}
	fill_contents(file_inode(o->file)->i_pipe, r);
}

/* @off bytes into buffer @i from the tail; returns bytes copied, 0 at its end */
static int copy_buffer(struct pipe_inode_info *pipe, unsigned int i, u32 off, void *to)
{
	struct pipe_buffer *buf;
	u32 n, at;
	int err;

	mutex_lock(&pipe->mutex);
	if (pipe->tail + i == pipe->head) {
		mutex_unlock(&pipe->mutex);
		return -ENODATA;
	}
	buf = &pipe->bufs[(pipe->tail + i) & (pipe->ring_size - 1)];
	err = pipe_buf_confirm(pipe, buf);
	n = err || off >= buf->len ? 0 : min(buf->len - off, CTM_FILEDATA_MAX);
	at = buf->offset + off;
	if (n)
		memcpy(to, page_address(buf->page) + at, n);
	mutex_unlock(&pipe->mutex);
	return err ? err : n;
}

/* One record a buffer at least, so that packets (O_DIRECT) stay packets. */
int ctm_pipe_data(struct ctm_capture *c, const struct ctm_open *o)
{
	struct pipe_inode_info *pipe = file_inode(o->file)->i_pipe;
	unsigned int i = 0;
	u64 pos = 0;
	u32 off = 0;
	int n, err;

	for (;;) {
		n = copy_buffer(pipe, i, off, ctm_filedata_buf(c));
		if (n == -ENODATA)
			return 0;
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
