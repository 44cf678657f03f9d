// SPDX-License-Identifier: GPL-2.0
/*
 * rfile_map.c - on the host: remote files in memory (mmap)
 *
 * Pages are read from home when they are touched, and kept.  What the program changes in
 * them goes home a second later, and before that with msync(2) and fsync(2), with any call on
 * the open file, when there is much of it, when the last who has the file closes or unmaps it,
 * and before the process moves.  To others it is as over NFS: what they write to the file at home
 * is not seen in pages that are here.  Nobody has it open there when the process leaves, and here
 * it is open once, or it would not be mapped (resource/files.c).
 *
 * The size of an inode says nothing (rfile_host.c), so beyond the end of the file there are
 * zeros, which go nowhere, where others get SIGBUS.
 *
 * struct ctm_rmap.lock: for reading while a page becomes one that may be changed, for writing
 * while changes go home and while a call changes the file there: so neither undoes the other.
 * Inside it folio locks.  Who holds it for writing touches no memory of a program's, for whoever
 * waits for it may hold mmap_lock.
 */
#include <linux/mm.h>
#include <linux/pagemap.h>
#include <linux/rwsem.h>
#include <linux/workqueue.h>

#include "remote/file_internal.h"

#define SOON		HZ
#define READ_AHEAD	16u		/* pages */
#define CHANGED_MAX	4096u		/* pages: then who changes more waits for home */
#define FULL_MAX	256u		/* pages that are tried on a disk that is full */
#define ENDING		(2 * HZ)

/** struct ctm_rmap - of a remote file that has been mapped; lives as long as its inode */
struct ctm_rmap {
	struct inode *inode;		/* no reference: it has us */
	struct rw_semaphore lock;
	unsigned int changed;		/* about so many pages; 0: none */
	struct delayed_work soon;	/* while it is pending it has a reference to the inode */
};

/* Not that of rfile_home.c and rfile_link.c: without theirs home would not be heard, nor waited for. */
static struct workqueue_struct *writers;

/* ---- reading ---- */

/* @len bytes from @pos, zeros where the file has none.  0 or -errno */
static int fetch(struct ctm_rnode *n, u64 pos, u32 len, struct ctm_rop **out)
{
	struct ctm_rop *op = ctm_rop_new(CTM_RW_READ, n->handle, n->oflags, 0, len);
	s64 ret;

	*out = NULL;
	if (!op)
		return -ENOMEM;
	op->w.pos = cpu_to_le64(pos);
	ret = ctm_rop_call(n->host, op, false);
	if (ret < 0 || ret > op->got) {
		ctm_rop_put(op);
		return ret < 0 ? ret : -EIO;
	}
	memset(op->data + ret, 0, len - ret);
	*out = op;
	return 0;
}

static int map_read_folio(struct file *f, struct folio *folio)
{
	struct ctm_rnode *n = folio->mapping->host->i_private;
	size_t len = folio_size(folio);
	struct ctm_rop *op;
	int err = fetch(n, folio_pos(folio), len, &op);

	if (!err) {
		memcpy(folio_address(folio), op->data, len);
		folio_mark_uptodate(folio);
		ctm_rop_put(op);
	}
	folio_unlock(folio);
	return err;
}

/* whatever fails here is read again, by itself, when it is touched */
static void map_readahead(struct readahead_control *rac)
{
	struct ctm_rnode *n = rac->mapping->host->i_private;
	size_t len = min_t(size_t, readahead_length(rac), CTM_RW_DATA_MAX);
	u64 pos = readahead_pos(rac);
	struct ctm_rop *op = NULL;
	struct folio *folio;
	int err = fetch(n, pos, len, &op);
	u32 got = op ? op->got : 0;

	while ((folio = readahead_folio(rac))) {
		u64 at = folio_pos(folio) - pos;

		if (!err && at < got) {		/* the others are read one by one: after an error, say */
			memcpy(folio_address(folio), op->data + at, folio_size(folio));
			folio_mark_uptodate(folio);
		}
		folio_unlock(folio);
	}
	ctm_rop_put(op);
}

/* also by way of who has pinned a page, and knows nothing of page_mkwrite */
static bool map_dirty_folio(struct address_space *mapping, struct folio *folio)
{
	struct ctm_rnode *n = mapping->host->i_private;
	bool news = noop_dirty_folio(mapping, folio);

	if (news && n->map)
		WRITE_ONCE(n->map->changed, READ_ONCE(n->map->changed) + 1);
	return news;
}

const struct address_space_operations ctm_rfile_aops = {
	.read_folio	= map_read_folio,
	.readahead	= map_readahead,
	.dirty_folio	= map_dirty_folio,
};

/* ---- writing back; @timeout: jiffies for each call, 0: until home answers or is lost ---- */

static s64 ask(struct ctm_rnode *n, struct ctm_rop *op, long timeout)
{
	return timeout ? ctm_rop_call_for(n->host, op, timeout) : ctm_rop_call(n->host, op, false);
}

int ctm_rnode_size(struct ctm_rnode *n, u64 *size, long timeout)
{
	struct ctm_rop *op = ctm_rop_new(CTM_RW_GETATTR, n->handle, 0, 0, sizeof(struct ctm_rw_attr));
	s64 ret = op ? ask(n, op, timeout) : -ENOMEM;

	if (!ret && op->got != sizeof(struct ctm_rw_attr))
		ret = -EIO;
	if (!ret)
		*size = le64_to_cpu(((struct ctm_rw_attr *)op->data)->size);
	ctm_rop_put(op);
	return ret;
}

/* Return: is there a changed page from *@at on?  Then that is where */
static bool next_changed(struct inode *inode, pgoff_t *at)
{
	struct folio_batch b;
	bool found = false;
	unsigned int i;

	folio_batch_init(&b);
	while (!found && filemap_get_folios(inode->i_mapping, at, ULONG_MAX, &b)) {
		for (i = 0; i < folio_batch_count(&b) && !found; i++) {
			found = folio_test_dirty(b.folios[i]);
			if (found)
				*at = b.folios[i]->index;
		}
		folio_batch_release(&b);
		cond_resched();
	}
	return found;
}

/*
 * A changed page, as it is, into @to: from now on it counts as not changed.  Return: it, or NULL if
 * it is none.  With the reference it stays in memory: home has the old contents still.
 */
static struct folio *take_page(struct inode *inode, pgoff_t at, void *to)
{
	struct folio *folio = filemap_lock_folio(inode->i_mapping, at);
	bool dirty;

	if (IS_ERR_OR_NULL(folio))
		return NULL;
	dirty = folio_test_dirty(folio);
	if (dirty) {
		/* who writes to it again has to ask again */
		unmap_mapping_range(inode->i_mapping, (loff_t)at << PAGE_SHIFT, PAGE_SIZE, 0);
		folio_test_clear_dirty(folio);
		memcpy(to, folio_address(folio), PAGE_SIZE);
	}
	folio_unlock(folio);
	if (dirty)
		return folio;
	folio_put(folio);
	return NULL;
}

static void change_again(struct folio *folio)
{
	folio_lock(folio);
	folio_mark_dirty(folio);
	folio_unlock(folio);
}

/*
 * Changed pages from *@at on that follow each other; then that is behind those that home has, or
 * behind the first that it does not take.  0 or -errno
 */
static int write_run(struct ctm_rnode *n, struct inode *inode, pgoff_t *at, u64 size, long timeout)
{
	u64 pos = (u64)*at << PAGE_SHIFT;
	u32 room = min_t(u64, size - pos, CTM_RW_DATA_MAX), pages = DIV_ROUND_UP(room, PAGE_SIZE);
	struct ctm_rop *op = ctm_rop_new(CTM_RW_WRITE, n->handle, n->oflags & ~O_APPEND, pages * PAGE_SIZE, 0);
	struct folio *f[CTM_RW_DATA_MAX / PAGE_SIZE];
	u32 i, len, done, k = 0;
	s64 ret;

	if (!op)
		return -ENOMEM;
	while (k < pages && (f[k] = take_page(inode, *at + k, op->data + k * PAGE_SIZE)))
		k++;
	op->len = len = min_t(u32, k * PAGE_SIZE, room);
	op->w.len = cpu_to_le32(len);
	op->w.pos = cpu_to_le64(pos);
	ret = k ? ask(n, op, timeout) : 0;
	ctm_rop_put(op);
	done = ret == len ? k : ret > 0 ? (u32)ret >> PAGE_SHIFT : 0;
	if (ret >= 0 && ret < len && !done)
		ret = -ENOSPC;
	for (i = 0; i < k; i++) {
		if (i >= done)
			change_again(f[i]);
		folio_put(f[i]);
	}
	*at += done ?: 1;
	return min_t(s64, ret, 0);
}

/* there may be room for another page: one that is not in a hole */
static bool is_full(int err)
{
	return err == -ENOSPC || err == -EDQUOT || err == -EFBIG;
}

/* m->lock is held for writing */
static int write_back(struct ctm_rnode *n, struct ctm_rmap *m, long timeout)
{
	unsigned int was = xchg(&m->changed, 0), failed = 0;
	int err, first = 0;
	pgoff_t at = 0;
	u64 size = 0;

	if (!was)
		return 0;
	err = ctm_rnode_size(n, &size, timeout);
	while ((!err || (is_full(err) && ++failed < FULL_MAX)) &&
	       next_changed(m->inode, &at) && (u64)at << PAGE_SHIFT < size) {
		err = write_run(n, m->inode, &at, size, timeout);
		first = first ?: err;
	}
	if (err && !is_full(err))	/* else those that are left have been counted again */
		WRITE_ONCE(m->changed, was);
	return first ?: err;
}

static void write_soon(struct work_struct *work);

static struct ctm_rmap *map_of(struct ctm_rnode *n, struct inode *inode)
{
	struct ctm_rmap *m = smp_load_acquire(&n->map), *old;

	if (m)
		return m;
	m = kzalloc(sizeof(*m), GFP_KERNEL_ACCOUNT);
	if (!m)
		return NULL;
	m->inode = inode;
	init_rwsem(&m->lock);
	INIT_DELAYED_WORK(&m->soon, write_soon);
	old = cmpxchg(&n->map, NULL, m);	/* two may map it at once */
	if (old)
		kfree(m);
	return old ?: m;
}

int ctm_rnode_sync(struct ctm_rnode *n, long timeout)
{
	struct ctm_rmap *m = smp_load_acquire(&n->map);
	int err;

	if (!m)			/* not: or nothing changed.  It may be on its way */
		return 0;
	if (down_write_killable(&m->lock))
		return -EINTR;
	err = write_back(n, m, timeout);
	up_write(&m->lock);
	return err;
}

struct ctm_rmap *ctm_rnode_change_begin(struct inode *inode)
{
	struct ctm_rnode *n = inode->i_private;
	struct ctm_rmap *m = n->stream ? NULL : map_of(n, inode);	/* it may be mapped meanwhile */

	if (!m)
		return n->stream ? NULL : ERR_PTR(-ENOMEM);
	if (down_write_killable(&m->lock))
		return ERR_PTR(-EINTR);
	write_back(n, m, 0);		/* an error is told where it is waited for: by fsync() */
	return m;
}

void ctm_rnode_change_end(struct ctm_rmap *m)
{
	if (IS_ERR_OR_NULL(m))
		return;
	invalidate_inode_pages2(m->inode->i_mapping);
	up_write(&m->lock);
}

static void write_soon(struct work_struct *work)
{
	struct ctm_rmap *m = container_of(to_delayed_work(work), struct ctm_rmap, soon);
	struct inode *inode = m->inode;

	ctm_rnode_sync(inode->i_private, 0);	/* on an error the next who changes it, or closes, tries again */
	iput(inode);
}

/** struct last - write back in a thread of the kernel's: a caller that was killed cannot wait */
struct last {
	struct work_struct work;
	struct ctm_rnode *n;
};

static void write_last(struct work_struct *work)
{
	ctm_rnode_sync(container_of(work, struct last, work)->n, 0);
}

void ctm_rnode_unmapped(struct ctm_rnode *n)
{
	struct ctm_rmap *m = smp_load_acquire(&n->map);
	struct last l = { .n = n };

	if (!m)
		return;
	if (cancel_delayed_work_sync(&m->soon))
		iput(m->inode);		/* not the last: the open file has one */
	if (!m->inode->i_mapping->nrpages)
		return;			/* it was never mapped */
	INIT_WORK_ONSTACK(&l.work, write_last);
	queue_work(writers, &l.work);
	flush_work(&l.work);
	destroy_work_on_stack(&l.work);
}

/* one that has changes, with a reference, or NULL */
static struct inode *changed_inode(struct ctm_rhost *host)
{
	struct inode *found = NULL;
	struct ctm_rnode *n;

	spin_lock(&host->lock);
	list_for_each_entry(n, &host->nodes, link) {	/* until it leaves that list, somebody has it open */
		struct ctm_rmap *m = smp_load_acquire(&n->map);

		if (m && READ_ONCE(m->changed)) {
			found = m->inode;
			ihold(found);
			break;
		}
	}
	spin_unlock(&host->lock);
	return found;
}

void ctm_rhost_sync(struct ctm_rhost *host)
{
	unsigned long end = jiffies + ENDING;
	struct inode *inode;
	int err = 0;

	while (!err && time_before(jiffies, end) && (inode = changed_inode(host))) {
		err = ctm_rnode_sync(inode->i_private, ENDING);
		iput(inode);
	}
}

void ctm_rnode_map_free(struct ctm_rnode *n)
{
	kfree(n->map);
}

/* ---- mapping ---- */

static vm_fault_t map_mkwrite(struct vm_fault *vmf)
{
	struct inode *inode = file_inode(vmf->vma->vm_file);
	struct ctm_rnode *n = inode->i_private;
	struct folio *folio = page_folio(vmf->page);
	struct ctm_rmap *m = n->map;

	if (READ_ONCE(m->changed) > CHANGED_MAX)
		ctm_rnode_sync(n, 0);
	if (READ_ONCE(m->changed) > CHANGED_MAX)
		return VM_FAULT_SIGBUS;		/* home does not take them */
	if (down_read_killable(&m->lock))
		return VM_FAULT_SIGBUS;		/* it dies */
	folio_lock(folio);
	if (folio->mapping != inode->i_mapping) {
		folio_unlock(folio);
		up_read(&m->lock);
		return VM_FAULT_NOPAGE;
	}
	folio_mark_dirty(folio);
	up_read(&m->lock);		/* who takes the page waits for its lock, and unmaps it */
	ihold(inode);
	if (!queue_delayed_work(writers, &m->soon, SOON))
		iput(inode);
	return VM_FAULT_LOCKED;
}

static const struct vm_operations_struct map_ops = {
	.fault		= filemap_fault,
	.map_pages	= filemap_map_pages,
	.page_mkwrite	= map_mkwrite,
};

/* is the same file open here by way of another node?  Each has pages of its own */
static bool is_open_twice(struct ctm_rnode *n)
{
	struct ctm_rnode *other;
	bool ret = false;

	spin_lock(&n->host->lock);
	list_for_each_entry(other, &n->host->nodes, link)
		ret |= other != n && n->ino && other->ino == n->ino && other->dev == n->dev;
	spin_unlock(&n->host->lock);
	return ret;
}

int ctm_rfile_mmap(struct file *f, struct vm_area_struct *vma)
{
	struct ctm_rnode *n = ctm_rnode_of(f);
	struct ctm_rmap *m;

	if (!S_ISREG(file_inode(f)->i_mode))
		return -ENODEV;
	/* in the way of a file system that cannot: programs know how to do without */
	if (vma->vm_flags & VM_MAYSHARE && (is_open_twice(n) || f->f_flags & O_APPEND))
		return -ENODEV;
	/* from now on it is seen as it is at home now */
	m = ctm_rnode_change_begin(file_inode(f));
	if (IS_ERR(m))
		return PTR_ERR(m);
	ctm_rnode_change_end(m);
	f->f_ra.ra_pages = READ_AHEAD;
	vma->vm_ops = &map_ops;
	return 0;
}

int ctm_rfile_map_init(void)
{
	writers = alloc_workqueue("continuum_map", WQ_UNBOUND, 0);
	return writers ? 0 : -ENOMEM;
}

void ctm_rfile_map_exit(void)
{
	destroy_workqueue(writers);
}
