// SPDX-License-Identifier: GPL-2.0
/*
 * Remote files on the host: memory mappings.
 *
 * Pages are read from home on first access and then cached. Dirty pages are written back after one
 * second, or earlier: on msync(2) and fsync(2), before I/O on the open file, when there are too
 * many of them, on the last close or unmap, and before the process migrates.
 *
 * Only the bytes that changed are written back, so that writes at home to the same page survive.
 * For this, each dirty page has a twin, a copy of its contents before the changes.
 *
 * Coherence is as weak as on NFS: cached pages do not show what other processes write to the file
 * at home. The dump accepts a mapped file only if no other process has it open at home and the
 * capsule has opened it once (dump/classify.c).
 *
 * i_size is only a placeholder (see file_host.c). An access beyond the end of the file therefore
 * raises no SIGBUS: it reads zeros, and writes are discarded.
 *
 * ctm_rmap.lock is held for reading while a page is made writable. It is held for writing during
 * writeback and while an operation modifies the file at home, so that neither overwrites the other.
 * Folio locks nest inside it. A writer must not access user memory, because a task that waits for
 * the lock may hold mmap_lock.
 */
#include <linux/mm.h>
#include <linux/pagemap.h>
#include <linux/rwsem.h>
#include <linux/workqueue.h>

#include "process/format.h"
#include "remote/file_internal.h"

#define SOON		HZ
#define READ_AHEAD	16u		/* pages */
/* dirty pages above which a write fault waits for writeback */
#define CHANGED_MAX	4096u
#define FULL_MAX	256u		/* failed writes before writeback gives up on a full disk */
#define ENDING		(2 * HZ)
#define RUN_PAGES	16u		/* pages in one CTM_RW_PATCH */
#define WRITEBACK_MAX	(60 * HZ)	/* for one file, unless the caller may wait indefinitely */

/* Writeback state of a remote file. It lives as long as the inode. */
struct ctm_rmap {
	struct inode *inode;		/* no reference: the inode owns this structure */
	struct rw_semaphore lock;
	unsigned int changed;		/* approximate number of dirty pages; 0 if none */
	struct xarray twins;		/* by page index; changed under the folio lock or @lock */
	struct ctm_rw_cred by;		/* of the last task that dirtied a page */
	struct ctm_rop *patch;		/* write whose result is outstanding; protected by @lock */
	struct delayed_work soon;	/* holds a reference to the inode while pending */
	struct work_struct release;	/* likewise */
	unsigned int oflags;		/* for @release */
};

/*
 * Separate from ctm_rfile_wq: writeback waits for home, and reaching home depends on work items in
 * that queue.
 */
static struct workqueue_struct *writers;

/* ---- reading ---- */

/* Reads @len bytes at @pos into a new operation, zero-filled past the end of the file. */
static int read_range(struct ctm_rnode *n, u64 pos, u32 len, struct ctm_rop **out)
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
	int err = read_range(n, folio_pos(folio), len, &op);

	if (!err) {
		memcpy(folio_address(folio), op->data, len);
		folio_mark_uptodate(folio);
		ctm_rop_put(op);
	}
	folio_unlock(folio);
	return err;
}

/* A page that fails here is read again by map_read_folio() when it is accessed. */
static void map_readahead(struct readahead_control *rac)
{
	struct ctm_rnode *n = rac->mapping->host->i_private;
	size_t len = min_t(size_t, readahead_length(rac), CTM_RW_DATA_MAX);
	u64 pos = readahead_pos(rac);
	struct ctm_rop *op = NULL;
	struct folio *folio;
	int err = read_range(n, pos, len, &op);
	u32 got = op ? op->got : 0;

	while ((folio = readahead_folio(rac))) {
		u64 at = folio_pos(folio) - pos;

		if (!err && at < got) {		/* the rest is left to map_read_folio() */
			memcpy(folio_address(folio), op->data + at, folio_size(folio));
			folio_mark_uptodate(folio);
		}
		folio_unlock(folio);
	}
	ctm_rop_put(op);
}

/* Also reached for pinned pages, which are dirtied without page_mkwrite. */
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

/* ---- writeback ---- */

int ctm_rnode_size(struct ctm_rnode *n, u64 *size)
{
	struct ctm_rop *op = ctm_rop_new(CTM_RW_GETATTR, n->handle, 0, 0,
					 sizeof(struct ctm_rw_attr));
	s64 ret = op ? ctm_rop_call(n->host, op, false) : -ENOMEM;

	if (!ret && op->got != sizeof(struct ctm_rw_attr))
		ret = -EIO;
	if (!ret)
		*size = le64_to_cpu(((struct ctm_rw_attr *)op->data)->size);
	ctm_rop_put(op);
	return ret;
}

/* Advances *@at to the next dirty page. Returns false if there is none. */
static bool next_dirty_page(struct inode *inode, pgoff_t *at)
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
 * Copies a dirty page to @to and marks it clean. Returns the folio, or NULL if it is not dirty. The
 * reference keeps the page in memory while home still has the old contents.
 */
static struct folio *take_page(struct inode *inode, pgoff_t at, void *to)
{
	struct folio *folio = filemap_lock_folio(inode->i_mapping, at);
	bool dirty;

	if (IS_ERR_OR_NULL(folio))
		return NULL;
	dirty = folio_test_dirty(folio);
	if (dirty) {
		/* Make the next write fault again. */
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

static void redirty_page(struct folio *folio)
{
	folio_lock(folio);
	folio_mark_dirty(folio);
	folio_unlock(folio);
}

/*
 * Copies a locked page that is about to become writable. A pinned page can change without a fault,
 * so it keeps its twin.
 */
static int make_twin(struct ctm_rmap *m, struct folio *folio)
{
	void *twin = xa_load(&m->twins, folio->index);

	if (folio_test_dirty(folio) || (twin && folio_maybe_dma_pinned(folio)))
		return 0;
	if (!twin) {
		twin = (void *)__get_free_page(GFP_KERNEL_ACCOUNT);
		if (!twin || xa_insert(&m->twins, folio->index, twin, GFP_KERNEL_ACCOUNT)) {
			free_page((unsigned long)twin);
			return -ENOMEM;
		}
	}
	memcpy(twin, folio_address(folio), PAGE_SIZE);
	return 0;
}

/* Appends the bitmap of changed bytes to the @len bytes in @op, which start at page @at. */
static void mark_changes(struct ctm_rmap *m, struct ctm_rop *op, pgoff_t at, u32 len)
{
	const u8 *now = op->data, *twin = NULL;
	u8 *bits = op->data + ctm_rw_part(len);
	u32 i;

	op->len = ctm_rw_patch_size(len);
	memset(op->data + len, 0, op->len - len);
	for (i = 0; i < len; i++) {
		if (!offset_in_page(i))
			twin = xa_load(&m->twins, at++);
		if (!twin || twin[offset_in_page(i)] != now[i])
			bits[i / 8] |= 1 << i % 8;
	}
	op->w.len = cpu_to_le32(op->len);
	op->w.a = cpu_to_le64(len);
}

/*
 * Waits for m->patch, and updates the twins with what home has accepted. A write is never
 * cancelled, and the next one starts only after its result, so writes cannot overtake each other.
 * Returns the result from home. If the wait fails, m->patch stays set.
 */
static s64 finish_patch(struct ctm_rnode *n, struct ctm_rmap *m)
{
	struct ctm_rop *op = m->patch;
	pgoff_t at = le64_to_cpu(op->w.pos) >> PAGE_SHIFT;
	s64 ret = ctm_rop_await(n->host, op), i;
	void *twin;

	if (ret)
		return ret;
	ret = op->ret > (s64)le64_to_cpu(op->w.a) ? -EIO : op->ret;
	for (i = 0; i < ret; i += PAGE_SIZE) {
		twin = xa_load(&m->twins, at++);
		if (twin)
			memcpy(twin, op->data + i, min_t(s64, ret - i, PAGE_SIZE));
	}
	m->patch = NULL;
	ctm_rop_put(op);
	return ret;
}

/*
 * Writes a run of consecutive dirty pages that starts at *@at. Advances *@at past the pages that
 * home accepted, or past the first page if it accepted none. Returns 0 or -errno.
 */
static int write_run(struct ctm_rnode *n, struct ctm_rmap *m, pgoff_t *at, u64 size)
{
	u64 pos = (u64)*at << PAGE_SHIFT;
	u32 room = min_t(u64, size - pos, RUN_PAGES * PAGE_SIZE),
		pages = DIV_ROUND_UP(room, PAGE_SIZE);
	struct ctm_rop *op = ctm_rop_new(CTM_RW_PATCH, n->handle, n->oflags & ~O_APPEND,
					 ctm_rw_patch_size(pages * PAGE_SIZE), 0);
	struct folio *f[RUN_PAGES];
	u32 i, len, done, k = 0;
	s64 ret;

	if (!op)
		return -ENOMEM;
	while (k < pages && (f[k] = take_page(m->inode, *at + k, op->data + k * PAGE_SIZE)))
		k++;
	len = min_t(u32, k * PAGE_SIZE, room);
	mark_changes(m, op, *at, len);
	op->w.pos = cpu_to_le64(pos);
	op->w.by = m->by;
	ret = k ? ctm_rop_start(n->host, op) : 0;
	if (k && !ret) {
		m->patch = op;
		ret = finish_patch(n, m);
	} else {
		ctm_rop_put(op);
	}
	done = ret == len ? k : ret > 0 ? (u32)ret >> PAGE_SHIFT : 0;
	if (ret >= 0 && ret < len && !done)
		ret = -ENOSPC;
	for (i = 0; i < k; i++) {
		if (i >= done)
			redirty_page(f[i]);
		else if (!folio_maybe_dma_pinned(f[i]) && !folio_test_dirty(f[i]))
			free_page((unsigned long)xa_erase(&m->twins, f[i]->index));
		folio_put(f[i]);
	}
	*at += done ?: 1;
	return min_t(s64, ret, 0);
}

/* After these errors other pages may still succeed, if their blocks are already allocated. */
static bool is_disk_full(int err)
{
	return err == -ENOSPC || err == -EDQUOT || err == -EFBIG;
}

/* The caller holds m->lock for writing. */
static int write_back(struct ctm_rnode *n, struct ctm_rmap *m)
{
	bool limited = ctm_rhost_patience(n->host) != MAX_SCHEDULE_TIMEOUT;
	unsigned long end = jiffies + WRITEBACK_MAX;
	unsigned int was, failed = 0;
	int err, first = 0;
	pgoff_t at = 0;
	u64 size = 0;

	/* The pages of an unfinished write are dirty again, so its result does not matter. */
	err = m->patch ? finish_patch(n, m) : 0;
	if (m->patch)
		return err;
	was = xchg(&m->changed, 0);
	if (!was)
		return 0;
	err = ctm_rnode_size(n, &size);
	while ((!err || (is_disk_full(err) && ++failed < FULL_MAX)) &&
	       next_dirty_page(m->inode, &at) && (u64)at << PAGE_SHIFT < size) {
		err = limited && time_after(jiffies, end) ? -ETIMEDOUT : write_run(n, m, &at, size);
		first = first ?: err;
	}
	if (err && !is_disk_full(err))	/* otherwise redirty_page() has counted the failed pages */
		WRITE_ONCE(m->changed, was);
	return first ?: err;
}

static void write_soon(struct work_struct *work);
static void release_later(struct work_struct *work);

static struct ctm_rmap *get_rmap(struct ctm_rnode *n, struct inode *inode)
{
	struct ctm_rmap *m = smp_load_acquire(&n->map), *old;

	if (m)
		return m;
	m = kzalloc(sizeof(*m), GFP_KERNEL_ACCOUNT);
	if (!m)
		return NULL;
	m->inode = inode;
	init_rwsem(&m->lock);
	xa_init(&m->twins);
	INIT_DELAYED_WORK(&m->soon, write_soon);
	INIT_WORK(&m->release, release_later);
	old = cmpxchg(&n->map, NULL, m);	/* two tasks can map the file concurrently */
	if (old)
		kfree(m);
	return old ?: m;
}

/* The holder of m->lock may be waiting for the deputy, so the same limits apply to the lock. */
static int lock_rmap(struct ctm_rnode *n, struct ctm_rmap *m)
{
	unsigned long start = jiffies;
	long limit;

	if (down_write_trylock(&m->lock))
		return 0;
	limit = ctm_rhost_patience(n->host);
	if (limit == MAX_SCHEDULE_TIMEOUT)
		return down_write_killable(&m->lock);
	while (!down_write_trylock(&m->lock)) {
		if (time_after_eq(jiffies, start + limit))
			return -ETIMEDOUT;
		if (schedule_timeout_killable(HZ / 100))
			return -EINTR;
	}
	return 0;
}

int ctm_rnode_sync(struct ctm_rnode *n)
{
	struct ctm_rmap *m = smp_load_acquire(&n->map);
	int err;

	/* Do not test m->changed here: it is 0 while a writeback is still in flight. */
	if (!m)
		return 0;
	err = lock_rmap(n, m);
	if (err)
		return err;
	err = write_back(n, m);
	up_write(&m->lock);
	return err;
}

struct ctm_rmap *ctm_rnode_change_begin(struct inode *inode)
{
	struct ctm_rnode *n = inode->i_private;
	/* Take the lock even if the file is not mapped yet: it can be mapped at any time. */
	struct ctm_rmap *m = n->stream ? NULL : get_rmap(n, inode);
	int err;

	if (!m)
		return n->stream ? NULL : ERR_PTR(-ENOMEM);
	err = lock_rmap(n, m);
	if (err)
		return ERR_PTR(err);
	write_back(n, m);		/* fsync() retries and reports any error */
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
	bool again = true;

	/*
	 * Do not occupy a shared worker while another task holds the lock. After an error from
	 * home, the next write fault or the last close retries.
	 */
	if (down_write_trylock(&m->lock)) {
		again = write_back(inode->i_private, m) == -ETIMEDOUT;
		up_write(&m->lock);
	}
	if (!again || !queue_delayed_work(writers, &m->soon, SOON))
		iput(inode);
}

/* A killed task cannot wait for home, so a worker does it. */
struct final_writeback {
	struct work_struct work;
	struct ctm_rnode *n;
};

static void write_last(struct work_struct *work)
{
	ctm_rnode_sync(container_of(work, struct final_writeback, work)->n);
}

static bool was_mapped(const struct ctm_rmap *m)
{
	return m && m->inode->i_mapping->nrpages;
}

void ctm_rnode_unmapped(struct ctm_rnode *n)
{
	struct final_writeback l = { .n = n };

	if (!was_mapped(smp_load_acquire(&n->map)) || ctm_rnode_sync(n) != -EINTR)
		return;
	INIT_WORK_ONSTACK(&l.work, write_last);
	queue_work(writers, &l.work);
	flush_work(&l.work);
	destroy_work_on_stack(&l.work);
}

static void write_and_close(struct ctm_rnode *n, struct ctm_rmap *m)
{
	ctm_rnode_unmapped(n);
	if (cancel_delayed_work(&m->soon))
		iput(m->inode);		/* not the last: the caller holds one */
	if (READ_ONCE(m->changed) && !READ_ONCE(n->host->stop))
		pr_warn_ratelimited("continuum: process %s: changes to a mapped file are lost: its home did not accept them\n",
				    ctm_gpid_string(n->host->gpid));
	ctm_rnode_close(n, m->oflags);
}

static void release_later(struct work_struct *work)
{
	struct ctm_rmap *m = container_of(work, struct ctm_rmap, release);
	struct inode *inode = m->inode;

	write_and_close(inode->i_private, m);
	iput(inode);
}

void ctm_rnode_release(struct ctm_rnode *n, unsigned int oflags)
{
	struct ctm_rmap *m = smp_load_acquire(&n->map);

	if (!was_mapped(m)) {
		ctm_rnode_close(n, oflags);
		return;
	}
	m->oflags = oflags;
	if (ctm_rhost_member(n->host)) {
		write_and_close(n, m);
		return;
	}
	ihold(m->inode);
	queue_work(writers, &m->release);
}

/* Returns an inode with dirty pages or with a writeback in progress, referenced, or NULL. */
static struct inode *find_dirty_inode(struct ctm_rhost *host)
{
	struct inode *found = NULL;
	struct ctm_rnode *n;

	spin_lock(&host->lock);
	/* a listed node is open, so its inode is live */
	list_for_each_entry(n, &host->nodes, link) {
		struct ctm_rmap *m = smp_load_acquire(&n->map);

		if (was_mapped(m) && (READ_ONCE(m->changed) || rwsem_is_locked(&m->lock))) {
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

	while (!err && time_before(jiffies, end) && (inode = find_dirty_inode(host))) {
		err = ctm_rnode_sync(inode->i_private);
		iput(inode);
	}
}

void ctm_rnode_map_free(struct ctm_rnode *n)
{
	struct ctm_rmap *m = n->map;
	unsigned long i;
	void *twin;

	if (!m)
		return;
	xa_for_each(&m->twins, i, twin)
		free_page((unsigned long)twin);
	xa_destroy(&m->twins);
	ctm_rop_put(m->patch);
	kfree(m);
}

/* ---- mapping ---- */

static vm_fault_t map_mkwrite(struct vm_fault *vmf)
{
	struct inode *inode = file_inode(vmf->vma->vm_file);
	struct ctm_rnode *n = inode->i_private;
	struct folio *folio = page_folio(vmf->page);
	struct ctm_rmap *m = n->map;

	if (READ_ONCE(m->changed) > CHANGED_MAX)
		ctm_rnode_sync(n);
	if (READ_ONCE(m->changed) > CHANGED_MAX)
		return VM_FAULT_SIGBUS;		/* writeback is failing */
	if (down_read_killable(&m->lock))
		return VM_FAULT_SIGBUS;		/* the task was killed */
	folio_lock(folio);
	if (folio->mapping != inode->i_mapping) {
		folio_unlock(folio);
		up_read(&m->lock);
		return VM_FAULT_NOPAGE;
	}
	if (make_twin(m, folio)) {
		folio_unlock(folio);
		up_read(&m->lock);
		return VM_FAULT_OOM;
	}
	m->by = ctm_rw_cred_current();
	folio_mark_dirty(folio);
	up_read(&m->lock);		/* take_page() waits for the folio lock, then unmaps */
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

/* Returns true if another node refers to the same file. Each node has its own page cache. */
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
	/* Fail like a file system without mmap; programs have fallbacks for that. */
	if (vma->vm_flags & VM_MAYSHARE && (is_open_twice(n) || f->f_flags & O_APPEND))
		return -ENODEV;
	/* Drop cached pages, so that the new mapping sees the current contents. */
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
	writers = alloc_workqueue("ctm_map", WQ_UNBOUND, 0);
	return writers ? 0 : -ENOMEM;
}

void ctm_rfile_map_exit(void)
{
	destroy_workqueue(writers);
}
