// SPDX-License-Identifier: GPL-2.0
/*
 * Corrects the calls in which the FUSE client relies on its own copy of a file of the view.
 *
 * The client appends at the size that it has cached, in pieces of one request. It also asks the
 * server about holes and times while it has pages that the server has not seen.
 */
#include <linux/fdtable.h>
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/dirent.h>	/* these two need the types of fs.h */
#include <linux/falloc.h>
#include <linux/fs_struct.h>
#include <linux/pagemap.h>
#include <linux/sched/signal.h>
#include <linux/sched/task_stack.h>
#include <linux/slab.h>
#include <linux/uio.h>
#include <linux/xattr.h>
#include <asm/syscall.h>

#include "base/redirect.h"
#include "compat/compat.h"
#include "process/recall.h"
#include "remote/epoll.h"
#include "remote/file.h"
#include "remote/homefs_internal.h"
#include "remote/proc.h"

#define REQUEST_PAGES	256	/* that one FUSE_WRITE can carry */
#define REQUEST_BYTES	(REQUEST_PAGES * PAGE_SIZE)
#define SMALLEST_LISTING (PAGE_SIZE / 4 * 3)	/* what the server reads for a FUSE_READDIR */

/* An append in progress. @end is 0 unless the data has landed elsewhere than the client assumes. */
struct append {
	struct list_head link;
	struct task_struct *task;
	const struct super_block *sb;
	loff_t end;
};

static LIST_HEAD(appends);
static DEFINE_SPINLOCK(appends_lock);

/*
 * A read in progress, which began at @size. @repeat is set if the relay has failed a request for
 * its pages, or if the file has been shorter since.
 */
struct cached_read {
	struct list_head link;
	const struct inode *inode;
	loff_t size;
	bool repeat;
};

static LIST_HEAD(reads);
static DEFINE_SPINLOCK(reads_lock);

/*
 * FUSE ignores the reply if a write has ended meanwhile, or another reply has come. The inode's
 * lock keeps writers out. The other reply can be older, but not if this one is asked for again.
 */
int ctm_homefs_refresh(struct file *f)
{
	struct inode *inode = file_inode(f);
	struct kstat st;
	int err = down_read_killable(&inode->i_rwsem);

	if (err)
		return err;
	err = vfs_getattr(&f->f_path, &st, STATX_SIZE, AT_STATX_FORCE_SYNC);
	if (!err && i_size_read(inode) < st.size)
		err = vfs_getattr(&f->f_path, &st, STATX_SIZE, AT_STATX_FORCE_SYNC);
	inode_unlock_shared(inode);
	return err;
}

/*
 * Could another task's request make FUSE ignore the size that it asks for on behalf of @f?  That
 * task holds @f or a name of the file. A call holds @f once more if its descriptor table is shared.
 */
static bool may_miss_size(struct file *f)
{
	const struct inode *inode = file_inode(f);
	int own = 1 + (current->files && atomic_read(&current->files->count) > 1);

	return ctm_fs_view(inode->i_sb) &&
	       (file_count(f) > own || d_count(f->f_path.dentry) > 1 ||
		(inode->i_nlink > 1 && atomic_read(&inode->i_count) > 1));
}

int ctm_homefs_appended(struct ctm_homefs *arg)
{
	struct file *view = fget_raw(arg->fd);
	struct append *a;

	if (!view)
		return -EBADF;
	spin_lock(&appends_lock);
	list_for_each_entry(a, &appends, link)
		if (a->sb == file_inode(view)->i_sb && task_pid_vnr(a->task) == arg->pid)
			a->end = min_t(u64, arg->end, MAX_LFS_FILESIZE);
	spin_unlock(&appends_lock);
	fput(view);
	return 0;
}

static bool has_changed_pages(const struct inode *inode)
{
	return ctm_fs_view(inode->i_sb) &&
	       (mapping_tagged(inode->i_mapping, PAGECACHE_TAG_DIRTY) ||
		mapping_tagged(inode->i_mapping, PAGECACHE_TAG_WRITEBACK));
}

static bool bypasses_cache(const struct file *f)
{
	return !(f->f_mode & FMODE_READ) || (f->f_mode & FMODE_WRITE && f->f_flags & O_APPEND);
}

/* For these files, the client does not look at the changes that a mapping has made. */
static bool passes_changed_pages(const struct file *f)
{
	return has_changed_pages(file_inode(f)) && bypasses_cache(f);
}

/* Call FUSE's own @function for a read or a write, after the changes that it would miss. */
static ssize_t pass_on(void *function, struct kiocb *iocb, struct iov_iter *iter)
{
	ssize_t (*call)(struct kiocb *iocb, struct iov_iter *iter, u64 pass) = function;
	struct file *f = iocb->ki_filp;

	return (passes_changed_pages(f) ? filemap_write_and_wait(f->f_mapping) : 0) ?:
	       call(iocb, iter, CTM_PASS);
}

static bool is_uncached(const struct kiocb *iocb)
{
	return bypasses_cache(iocb->ki_filp) || iocb->ki_flags & IOCB_DIRECT;
}

/* Prepare a call like @iocb that is complete when it returns. */
static void init_own_call(struct kiocb *own, const struct kiocb *iocb)
{
	*own = (struct kiocb){
		.ki_filp = iocb->ki_filp, .ki_pos = iocb->ki_pos, .ki_flags = iocb->ki_flags,
	};
}

/* Have @transfer move the data of @iter through a buffer, until one call is short. */
static ssize_t in_pieces(ssize_t (*transfer)(struct kiocb *, struct iov_iter *, void *, size_t),
			 struct kiocb *iocb, struct iov_iter *iter)
{
	size_t len = min(iov_iter_count(iter), REQUEST_BYTES);
	void *buf = kvmalloc(len, GFP_KERNEL_ACCOUNT);
	ssize_t done = 0, ret;

	if (!buf)
		return -ENOMEM;
	do {
		ret = transfer(iocb, iter, buf, min(len, iov_iter_count(iter)));
		done += max_t(ssize_t, ret, 0);
	} while (ret == len && iov_iter_count(iter) && !fatal_signal_pending(current));
	kvfree(buf);
	return done ?: ret;
}

/* ---- writes ---- */

/* FUSE passes on the flags of the open file, and not RWF_APPEND or RWF_NOAPPEND. */
static bool overrides_append(const struct kiocb *iocb)
{
	return !(iocb->ki_flags & IOCB_APPEND) != !(iocb->ki_filp->f_flags & O_APPEND);
}

static bool has_too_many_pages(const struct iov_iter *from)
{
	return iov_iter_npages(from, REQUEST_PAGES + 1) > REQUEST_PAGES;
}

/* Would this append fit into one request if it were in one buffer? */
static bool needs_gathering(const struct kiocb *iocb, const struct iov_iter *from)
{
	return iocb->ki_flags & IOCB_APPEND && iov_iter_count(from) <= REQUEST_BYTES &&
	       !mapping_mapped(iocb->ki_filp->f_mapping) && has_too_many_pages(from);
}

/* Another program could append between the pieces. That is the lesser evil if home is no option. */
static int avoid_pieces(struct kiocb *iocb, struct iov_iter *from)
{
	struct ctm_process *p;
	int err = -EREMOTE;

	if (!has_too_many_pages(from) || needs_gathering(iocb, from))
		return 0;
	p = ctm_process_of_task(current);
	if (p)
		err = ctm_recall_try(p, "appends more than one request to its home can carry");
	ctm_process_put(p);
	if (err != -EREMOTE)
		return err;
	pr_warn_ratelimited("continuum: %s cannot go home, so it appends to %pD in pieces\n",
			    current->comm, iocb->ki_filp);
	return 0;
}

/*
 * The client ends a request at a page that it has only in part. Another program could write between
 * the two requests, and a kill would leave half a record.
 */
static bool may_be_torn(const struct kiocb *iocb, const struct iov_iter *from)
{
	size_t offset = offset_in_page(iocb->ki_pos), len = iov_iter_count(from);

	return offset && offset + len > PAGE_SIZE && len <= REQUEST_BYTES;
}

/* A page that a mapping changes during an uncached write would later overwrite the new data. */
static bool needs_own_write(const struct kiocb *iocb, const struct iov_iter *from)
{
	return is_uncached(iocb) ? mapping_writably_mapped(iocb->ki_filp->f_mapping) :
				   may_be_torn(iocb, from);
}

/* invalidate_lock keeps page faults out, so @from must not fault. Returns 0 if a page is busy. */
static ssize_t write_past_cache(struct kiocb *iocb, struct iov_iter *from)
{
	struct address_space *mapping = iocb->ki_filp->f_mapping;
	ssize_t ret = down_write_killable(&mapping->host->i_rwsem);

	if (ret)
		return ret;
	ret = generic_write_checks(iocb, from);
	if (ret > 0) {
		filemap_invalidate_lock(mapping);
		ret = generic_file_direct_write(iocb, from);
		filemap_invalidate_unlock(mapping);
	}
	inode_unlock(mapping->host);
	return ret;
}

static ssize_t write_piece(struct kiocb *iocb, struct iov_iter *from, void *buf, size_t len)
{
	struct kvec piece = { buf, copy_from_iter(buf, len, from) };
	struct iov_iter iter;
	struct kiocb own;
	ssize_t ret;

	init_own_call(&own, iocb);
	iov_iter_kvec(&iter, ITER_SOURCE, &piece, 1, piece.iov_len);
	ret = write_past_cache(&own, &iter);
	iov_iter_revert(from, piece.iov_len - max_t(ssize_t, ret, 0));
	iocb->ki_pos = own.ki_pos;
	return ret;
}

static ssize_t send_write(struct kiocb *iocb, struct iov_iter *from)
{
	ssize_t ret = needs_own_write(iocb, from) || needs_gathering(iocb, from) ?
		      in_pieces(write_piece, iocb, from) : 0;

	if (ret > 0 && iocb_is_dsync(iocb))
		return vfs_fsync_range(iocb->ki_filp, iocb->ki_pos - ret, iocb->ki_pos - 1,
				       !(iocb->ki_flags & IOCB_SYNC)) ?: ret;
	return ret ?: pass_on(iocb->ki_filp->f_op->write_iter, iocb, from);
}

static ssize_t append(struct kiocb *iocb, struct iov_iter *from)
{
	struct append a = { .task = current, .sb = file_inode(iocb->ki_filp)->i_sb };
	ssize_t ret = avoid_pieces(iocb, from);

	if (!ret && rlimit(RLIMIT_FSIZE) != RLIM_INFINITY)
		ret = ctm_homefs_refresh(iocb->ki_filp);
	if (ret)
		return ret;
	spin_lock(&appends_lock);
	list_add(&a.link, &appends);
	spin_unlock(&appends_lock);
	ret = send_write(iocb, from);
	spin_lock(&appends_lock);
	list_del(&a.link);
	spin_unlock(&appends_lock);
	if (ret > 0 && a.end)
		iocb->ki_pos = a.end;
	return ret;
}

static ssize_t write_instead(struct kiocb *iocb, struct iov_iter *from)
{
	if (overrides_append(iocb))
		return ctm_redirect_end(ctm_recall_caller("uses RWF_APPEND or RWF_NOAPPEND"));
	return ctm_redirect_end(iocb->ki_flags & IOCB_APPEND ? append(iocb, from) :
							       send_write(iocb, from));
}

static int on_write(struct kprobe *kp, struct pt_regs *regs)
{
	const struct kiocb *iocb = (void *)regs->di;
	const struct file *f = iocb->ki_filp;

	return !ctm_passes(regs->dx) &&
	       (iocb->ki_flags & IOCB_APPEND || f->f_flags & O_APPEND || passes_changed_pages(f) ||
		needs_own_write(iocb, (const struct iov_iter *)regs->si)) &&
	       ctm_fs_view(file_inode(f)->i_sb) && ctm_redirect(regs, write_instead);
}
NOKPROBE_SYMBOL(on_write);

static int keep_size(void)
{
	return ctm_redirect_end(0);
}

/*
 * If a direct write fails to extend a file, the client cuts the file to the size that it has
 * cached, and so removes what another program has added. ftruncate(2) also sets the times.
 */
static int on_resize(struct kprobe *kp, struct pt_regs *regs)
{
	const struct iattr *attr = (void *)(CTM_FUSE_TAKES_IDMAP ? regs->dx : regs->si);

	return attr->ia_valid == (ATTR_SIZE | ATTR_FILE) &&
	       ctm_fs_view(file_inode(attr->ia_file)->i_sb) && ctm_redirect(regs, keep_size);
}
NOKPROBE_SYMBOL(on_resize);

/* ---- reads that end at the cached size ---- */

static ssize_t copy_instead(struct file *in, loff_t from, struct file *out, loff_t to, size_t len,
			    unsigned int flags)
{
	ssize_t (*copy)(struct file *in, loff_t from, struct file *out, loff_t to, size_t len,
			u64 flags) = (void *)vfs_copy_file_range;

	/* FUSE's own copy drops the pages at both ends, with what a mapping has just stored. */
	if (mapping_writably_mapped(out->f_mapping) &&
	    file_inode(in)->i_sb == file_inode(out)->i_sb)
		flags |= COPY_FILE_SPLICE;
	OPTIMIZER_HIDE_VAR(copy);
	return ctm_redirect_end(ctm_homefs_refresh(in) ?:
				copy(in, from, out, to, len, CTM_PASS | flags));
}

static ssize_t refuse_copy(void)
{
	return ctm_redirect_end(-EINVAL);
}

static int on_copy(struct kprobe *kp, struct pt_regs *regs)
{
	/* The kernel would take that offset for a file beyond RLIMIT_FSIZE, and send SIGXFSZ. */
	if (ctm_rfile_is_own_position((struct file *)regs->dx, regs->cx))
		return ctm_redirect(regs, refuse_copy);
	return !ctm_passes(regs->r9) && ctm_fs_view(file_inode((struct file *)regs->di)->i_sb) &&
	       ctm_redirect(regs, copy_instead);
}
NOKPROBE_SYMBOL(on_copy);

static ssize_t splice_instead(struct file *in, loff_t *pos, struct pipe_inode_info *pipe,
			      size_t len, unsigned int flags)
{
	return ctm_redirect_end(copy_splice_read(in, pos, pipe, len, flags));
}

/* FUSE would hand out its cached pages without checking them, as it does for read(2). */
static int on_splice(struct kprobe *kp, struct pt_regs *regs)
{
	return ctm_fs_view(file_inode((struct file *)regs->di)->i_sb) &&
	       ctm_redirect(regs, splice_instead);
}
NOKPROBE_SYMBOL(on_splice);

/* ---- calls that must come after the changes of a mapping ---- */

static bool may_end_early(const struct kiocb *iocb, const struct iov_iter *to)
{
	return iocb->ki_pos + iov_iter_count(to) > i_size_read(file_inode(iocb->ki_filp)) &&
	       may_miss_size(iocb->ki_filp);
}

/* FUSE does not pin a user's pages, so after a fork the data could land in the child's. */
static ssize_t read_piece(struct kiocb *iocb, struct iov_iter *to, void *buf, size_t len)
{
	struct kvec piece = { buf, len };
	struct iov_iter iter;
	struct kiocb own;
	ssize_t ret;

	init_own_call(&own, iocb);
	iov_iter_kvec(&iter, ITER_DEST, &piece, 1, len);
	ret = is_uncached(iocb) ? pass_on(own.ki_filp->f_op->read_iter, &own, &iter) :
				  own.ki_filp->f_mapping->a_ops->direct_IO(&own, &iter);
	if (ret <= 0)
		return ret;
	ret = copy_to_iter(buf, ret, to);
	iocb->ki_pos += ret;
	return ret ?: -EFAULT;
}

static ssize_t read_directly(struct kiocb *iocb, struct iov_iter *to)
{
	return filemap_write_and_wait(iocb->ki_filp->f_mapping) ?: in_pieces(read_piece, iocb, to);
}

static void repeat_reads_beyond(const struct inode *inode, loff_t size)
{
	struct cached_read *r;

	spin_lock(&reads_lock);
	list_for_each_entry(r, &reads, link)
		r->repeat |= r->inode == inode && r->size > size;
	spin_unlock(&reads_lock);
}

void ctm_homefs_repeat_reads(const struct inode *inode)
{
	repeat_reads_beyond(inode, -1);
}

/* This clears the end of a page. The file may have its old size again when a reader checks it. */
static int on_truncate(struct kprobe *kp, struct pt_regs *regs)
{
	const struct inode *inode = (void *)regs->di;

	if (ctm_fs_view(inode->i_sb))
		repeat_reads_beyond(inode, regs->si);
	return 0;
}
NOKPROBE_SYMBOL(on_truncate);

/*
 * FUSE fills the last page of a file with zeros, and a reader can hold that page while another
 * task changes the size. So a read must end below both the earlier size and the present one.
 */
static ssize_t read_cached(struct kiocb *iocb, struct iov_iter *to)
{
	struct cached_read r = { .inode = file_inode(iocb->ki_filp) };
	ssize_t ret;

	spin_lock(&reads_lock);
	r.size = i_size_read(r.inode);
	list_add(&r.link, &reads);
	spin_unlock(&reads_lock);
	ret = pass_on(iocb->ki_filp->f_op->read_iter, iocb, to);
	spin_lock(&reads_lock);
	list_del(&r.link);
	spin_unlock(&reads_lock);
	if (ret <= 0)
		return ret == -EIO && r.repeat ? read_directly(iocb, to) : ret;
	if (!r.repeat && iocb->ki_pos <= min(r.size, i_size_read(r.inode)))
		return ret;
	iov_iter_revert(to, ret);
	iocb->ki_pos -= ret;
	return read_directly(iocb, to);
}

static ssize_t read_instead(struct kiocb *iocb, struct iov_iter *to)
{
	struct file *f = iocb->ki_filp;
	ssize_t ret = may_end_early(iocb, to) ? ctm_homefs_refresh(f) : 0;

	if (!ret)
		ret = is_uncached(iocb) ? in_pieces(read_piece, iocb, to) : read_cached(iocb, to);
	if (!ret && READ_ONCE(file_inode(f)->i_blocks) & CTM_VIEW_GENERATED)
		ret = ctm_recall_caller("reads a file whose size is not known");
	return ctm_redirect_end(ret);
}

static int on_read(struct kprobe *kp, struct pt_regs *regs)
{
	const struct kiocb *iocb = (void *)regs->di;

	return !ctm_passes(regs->dx) && ctm_fs_view(file_inode(iocb->ki_filp)->i_sb) &&
	       ctm_redirect(regs, read_instead);
}
NOKPROBE_SYMBOL(on_read);

/* The relay keeps the request behind the writes, so it is enough that they have been queued. */
static loff_t seek_instead(struct file *f, loff_t offset, int whence)
{
	loff_t (*seek)(struct file *f, loff_t offset, u64 whence) = (void *)f->f_op->llseek;
	int err = whence == SEEK_END ? ctm_homefs_refresh(f) : filemap_write_and_wait(f->f_mapping);

	return ctm_redirect_end(err ?: seek(f, offset, CTM_PASS | whence));
}

static int on_seek(struct kprobe *kp, struct pt_regs *regs)
{
	struct file *f = (void *)regs->di;
	int whence = regs->dx;

	return !ctm_passes(regs->dx) &&
	       (whence == SEEK_END ? may_miss_size(f) :
		(whence == SEEK_DATA || whence == SEEK_HOLE) && has_changed_pages(file_inode(f))) &&
	       ctm_redirect(regs, seek_instead);
}
NOKPROBE_SYMBOL(on_seek);

static int setattr_instead(void *idmap, struct dentry *dentry, struct iattr *attr)
{
	int (*setattr)(void *idmap, struct dentry *dentry, struct iattr *attr, u64 pass);

	setattr = (void *)d_inode(dentry)->i_op->setattr;
	return ctm_redirect_end(filemap_write_and_wait(d_inode(dentry)->i_mapping) ?:
				setattr(idmap, dentry, attr, CTM_PASS));
}

/* A later writeback would overwrite the modification time. */
static int on_setattr(struct kprobe *kp, struct pt_regs *regs)
{
	return !ctm_passes(regs->cx) && ((struct iattr *)regs->dx)->ia_valid & ATTR_MTIME_SET &&
	       has_changed_pages(d_inode((struct dentry *)regs->si)) &&
	       ctm_redirect(regs, setattr_instead);
}
NOKPROBE_SYMBOL(on_setattr);

/* ---- directories ---- */

bool ctm_listing_pass(struct dir_context *ctx, const char *name, int len, loff_t pos, u64 ino,
		      unsigned int type)
{
	struct ctm_listing *l = container_of(ctx, struct ctm_listing, ctx);
	bool hides_signal = false;

	/* A signal, as of a freeze, ends a listing early. Home's position would then be ahead. */
	while ((l->refused = !l->outer->actor(l->outer, name, len, pos, ino, type)) &&
	       !fatal_signal_pending(current) && test_and_clear_thread_flag(TIF_SIGPENDING))
		hides_signal = true;
	if (hides_signal)
		set_thread_flag(TIF_SIGPENDING);
	l->used += l->refused ? 0 : ctm_listing_size(len);
	return !l->refused;
}

/*
 * FUSE makes one small request for each call. At home, a call fills the buffer, so a loop does not
 * meet the files that it creates in a directory of up to a thousand. Entries that do not fit would
 * leave home's position ahead of the job's, so stop while there is room for another reply.
 */
static int list_instead(struct file *f, struct dir_context *ctx)
{
	int (*list)(struct file *f, struct dir_context *ctx, u64 pass);
	size_t room = (u32)task_pt_regs(current)->dx, before, reply;
	struct ctm_listing l = { *ctx, ctx };
	int err;

	list = (void *)f->f_op->iterate_shared;
	l.ctx.actor = ctm_listing_pass;
	do {
		before = l.used;
		err = list(f, &l.ctx, CTM_PASS);
		reply = l.used - before + ctm_listing_size(NAME_MAX);
	} while (!err && !l.refused && reply > SMALLEST_LISTING && l.used + reply <= room);
	ctx->pos = l.ctx.pos;
	if (err == -CTM_VIEW_RECALL)
		err = ctm_recall_caller("lists a directory on SMB");
	return ctm_redirect_end(err);
}

static int on_list(struct kprobe *kp, struct pt_regs *regs)
{
	int nr = current->flags & PF_KTHREAD ? -1 : syscall_get_nr(current, task_pt_regs(current));

	/* The entries of getdents(2) have the same size. */
	return !ctm_passes(regs->dx) && ctm_fs_view(file_inode((struct file *)regs->di)->i_sb) &&
	       (nr == __NR_getdents64 || nr == __NR_getdents) && ctm_redirect(regs, list_instead);
}
NOKPROBE_SYMBOL(on_list);

/* ---- what FUSE does not pass on ---- */

static long recall_instead(void)
{
	return ctm_redirect_end(ctm_recall_caller("inserts, collapses or unshares a range"));
}

static int on_fallocate(struct kprobe *kp, struct pt_regs *regs)
{
	const int modes = FALLOC_FL_COLLAPSE_RANGE | FALLOC_FL_INSERT_RANGE |
			  FALLOC_FL_UNSHARE_RANGE;

	return regs->si & modes && ctm_fs_view(file_inode((struct file *)regs->di)->i_sb) &&
	       ctm_redirect(regs, recall_instead);
}
NOKPROBE_SYMBOL(on_fallocate);

/* With room for a value, the server reports a write error, once. sync(2) would discard that. */
static int sync_instead(struct super_block *sb)
{
	size_t room = (u32)task_pt_regs(current)->orig_ax == __NR_syncfs;
	char value;

	return ctm_redirect_end(__vfs_getxattr(sb->s_root, d_inode(sb->s_root),
					       CTM_VIEW_XATTR_SYNC, &value, room));
}

/* sync(2) comes here for every view on the node. Only the caller's own may make it wait. */
static int on_sync(struct kprobe *kp, struct pt_regs *regs)
{
	const struct super_block *sb = (void *)regs->di;

	return (int)regs->si && ctm_fs_view(sb) && current->fs &&
	       READ_ONCE(current->fs->root.dentry) == sb->s_root &&
	       ctm_redirect(regs, sync_instead);
}
NOKPROBE_SYMBOL(on_sync);

static bool is_member(void)
{
	bool ret;

	rcu_read_lock();
	ret = ctm_process_under(current);
	rcu_read_unlock();
	return ret;
}

void ctm_homefs_send_changes(struct dentry *dentry)
{
	struct inode *inode = d_inode(dentry);
	char none;

	if (!has_changed_pages(inode) || !is_member())
		return;
	filemap_fdatawrite(inode->i_mapping);
	filemap_fdatawait_keep_errors(inode->i_mapping);	/* for the next fsync or close */
	/* A GETATTR may overtake the queued writes. This request does not. */
	__vfs_getxattr(dentry, inode, CTM_VIEW_XATTR_CLOSED, &none, 1);
}

/*
 * FUSE closes a file in the background. But the job may tell another program at once, which would
 * then find the file locked, or get ETXTBSY for it. Or the job may look for its own IN_CLOSE.
 */
static int release_instead(struct inode *inode, struct file *f)
{
	int (*release)(struct inode *inode, struct file *f, u64 pass) = (void *)f->f_op->release;
	bool busy = (f->f_mode & FMODE_WRITE && inode->i_mode & 0111) || ctm_polls_changes();
	char none;

	release(inode, f, CTM_PASS);
	__vfs_getxattr(f->f_path.dentry, inode, CTM_VIEW_XATTR_CLOSED, &none, busy);
	return ctm_redirect_end(0);
}

static int on_release(struct kprobe *kp, struct pt_regs *regs)
{
	return !ctm_passes(regs->dx) && ctm_fs_view(((struct inode *)regs->di)->i_sb) &&
	       is_member() && ctm_redirect(regs, release_instead);
}
NOKPROBE_SYMBOL(on_release);

/* FUSE does not use i_private. */
static int hold_instead(const struct path *path)
{
	struct inode *inode = d_inode(path->dentry);

	__vfs_getxattr(path->dentry, inode, CTM_VIEW_XATTR_HOLD, NULL, 0);
	WRITE_ONCE(inode->i_private, inode);
	return ctm_redirect_end(restart_syscall());
}

/*
 * FUSE does not see an O_PATH descriptor, which must work after its file has been renamed or
 * removed. Its inode is not cached, so that home lets go of the file when the job does. The
 * keeper opens only mount points.
 */
static int on_open(struct kprobe *kp, struct pt_regs *regs)
{
	struct inode *inode = d_inode(((const struct path *)regs->di)->dentry);

	if (!(((const struct file *)regs->si)->f_flags & O_PATH) || !ctm_fs_view(inode->i_sb) ||
	    S_ISDIR(inode->i_mode) || !ctm_in_open_call() || is_child_reaper(task_pid(current)))
		return 0;
	if (!READ_ONCE(inode->i_private))
		return ctm_redirect(regs, hold_instead);
	d_mark_dontcache(inode);
	return 0;
}
NOKPROBE_SYMBOL(on_open);

static int on_fdinfo(struct kprobe *kp, struct pt_regs *regs)
{
	return !ctm_passes(regs->dx) && is_member() && ctm_redirect(regs, ctm_proc_open_fdinfo);
}
NOKPROBE_SYMBOL(on_fdinfo);

static struct kprobe *probes[] = {
	CTM_PROBE("seq_fdinfo_open", on_fdinfo),
	CTM_PROBE("vfs_open", on_open),
	CTM_PROBE("fuse_release", on_release),
	CTM_PROBE("fuse_sync_fs", on_sync),
	CTM_PROBE("fuse_file_read_iter", on_read),
	CTM_PROBE("truncate_pagecache", on_truncate),
	CTM_PROBE("fuse_file_write_iter", on_write),
	CTM_PROBE("fuse_do_setattr", on_resize),
	CTM_PROBE("vfs_copy_file_range", on_copy),
	CTM_PROBE("fuse_file_llseek", on_seek),
	CTM_PROBE("fuse_readdir", on_list),
	CTM_PROBE("fuse_setattr", on_setattr),
	CTM_PROBE("fuse_file_fallocate", on_fallocate),
	CTM_PROBE("fuse_splice_read", on_splice),
};

static struct ctm_redirects redirects = { probes, ARRAY_SIZE(probes) - !CTM_FUSE_SPLICES_CACHE };

int ctm_homefs_io_init(void)
{
	return ctm_redirects_register(&redirects);
}

void ctm_homefs_io_exit(void)
{
	ctm_redirects_unregister(&redirects);
}
