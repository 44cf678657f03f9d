// SPDX-License-Identifier: GPL-2.0
/*
 * Saves the old contents of the files that a process changes after a checkpoint.
 *
 * This is an undo log (Gray and Reuter, Transaction Processing, chapter 10), with one copy of each
 * page for each checkpoint. The log is in memory, so it has a budget. A process that has not read
 * the old contents does not depend on them, so the log also says whether it has.
 *
 * Two threads may save the same page. The restore goes backwards, so the earlier entry wins. A page
 * counts as saved only after home has the entry, so that one has the old bytes.
 */
#include <linux/file.h>
#include <linux/fsnotify_backend.h>
#include <linux/hash.h>
#include <linux/highmem.h>
#include <linux/magic.h>
#include <linux/nsproxy.h>
#include <linux/pagemap.h>
#include <linux/pid_namespace.h>
#include <linux/pipe_fs_i.h>
#include <linux/random.h>
#include <linux/sched/signal.h>
#include <linux/shmem_fs.h>
#include <linux/slab.h>
#include <linux/workqueue.h>

#include "base/fs_kind.h"
#include "compat/compat.h"
#include "core/fs_magic.h"
#include "process/origin.h"
#include "remote/changes.h"
#include "remote/homefs.h"

#define BUDGET		CTM_JOURNAL_OLD_BYTES
#define ZERO_COST	256		/* of a page of zeros */
#define RANGE_MAX	((u64)BUDGET / ZERO_COST * PAGE_SIZE)
#define SMALL_FILE	(64u << 10)	/* is saved whole: a copy of the journal may lack its end */
#define LARGE_FILE	(1u << 20)	/* is saved whole only if it has been read */
#define PIECE		3072		/* an entry with that many bytes fits into a page */
#define FILES_MAX	65536		/* of a process; a quarter each for small and large reads */
#define DATED_MAX	16384		/* TIMES entries after one mark, besides those */
#define FILTER_BITS	12

/* What is known about one file of one process. */
struct known {
	struct rb_node node;
	struct list_head link;		/* in ctm_changes.files */
	struct ctm_process *p;
	u64 ino;
	u32 dev;			/* from ctm_inode_origin(), which a FUSE server can forge */
	dev_t fs;			/* the device of its file system, which it cannot */
	bool read;
	bool unread;			/* see ctm_changes_note_updater() */
	bool changed;			/* it has a SIZE entry after one of the last two marks, */
					/* or is a named pipe that has not been used */
	bool dated;			/* it has a TIMES entry */
	bool sized;			/* it has a SIZE entry; the rest is valid only then */
	bool done;			/* it needs no more entries */
	bool lost_part;			/* it has a LOST entry without READ, but old bytes remain */
	bool foreign;			/* it has a FOREIGN entry */
	loff_t size;			/* in the SIZE entry */
	struct xarray saved;		/* the pages that have their DATA entries */
	bool opened;			/* for reading, since the mark */
	bool pipe, shared, used;	/* since the mark; see ctm_changes_note_pipe() */
};

struct file_key {
	u64 ino;
	u32 dev;
	u64 gpid;			/* 0 matches any */
};

/* The lock protects the tree and each struct ctm_changes. It nests inside that of the journals. */
static DEFINE_SPINLOCK(lock);
static struct rb_root tree = RB_ROOT;
static unsigned int changed_by_ino[1 << FILTER_BITS];	/* spares most writers the lock */

#define known_of(n)	rb_entry_safe(n, struct known, node)
#define KEY(inode, id)	(&(struct file_key){ (inode)->i_ino, ctm_inode_origin(inode), id })

/* ---- the tree; the lock is held ---- */

static int compare(const void *wanted, const struct rb_node *node)
{
	const struct known *k = known_of(node);
	const struct file_key *key = wanted;

	if (key->ino != k->ino)
		return key->ino < k->ino ? -1 : 1;
	if (key->dev != k->dev)
		return key->dev < k->dev ? -1 : 1;
	return key->gpid ? (key->gpid > k->p->gpid) - (key->gpid < k->p->gpid) : 0;
}

static bool is_less(struct rb_node *a, const struct rb_node *b)
{
	const struct known *k = known_of(a);

	return compare(&(struct file_key){ k->ino, k->dev, k->p->gpid }, b) < 0;
}

static unsigned int *filter_of(u64 ino)
{
	return &changed_by_ino[hash_64(ino, FILTER_BITS)];
}

static void set_changed(struct known *k, bool changed)
{
	*filter_of(k->ino) += changed - k->changed;
	k->changed = changed;
}

static void forget_entries(struct known *k)
{
	k->p->changes.dated -= k->dated;
	k->dated = false;
	k->sized = false;
	k->done = false;
	k->foreign = false;
	xa_destroy(&k->saved);
}

static void drop_known(struct known *k)
{
	set_changed(k, false);
	forget_entries(k);
	k->p->changes.count--;
	rb_erase(&k->node, &tree);
	list_del(&k->link);
	kfree(k);
}

/* A former entry of the same GPID may not have been freed yet. */
static struct known *find_known(struct ctm_process *p, const struct inode *inode)
{
	struct rb_node *node;

	rb_for_each(node, KEY(inode, p->gpid), &tree, compare)
		if (known_of(node)->p == p)
			return known_of(node);
	return NULL;
}

static struct known *add_known(struct ctm_process *p, const struct inode *inode, u32 limit)
{
	struct known *k = find_known(p, inode);

	if (k || p->changes.count - p->changes.dated >= limit)
		return k;
	k = kmalloc(sizeof(*k), GFP_ATOMIC | __GFP_ACCOUNT | __GFP_NOWARN);
	if (!k)
		return NULL;
	*k = (struct known){
		.p = p, .ino = inode->i_ino, .dev = ctm_inode_origin(inode),
		.fs = inode->i_sb->s_dev,
	};
	xa_init_flags(&k->saved, XA_FLAGS_ACCOUNT);
	rb_add(&k->node, &tree, is_less);
	list_add(&k->link, &p->changes.files);
	p->changes.count++;
	return k;
}

/* A host does not hear of the marks that are made while the process is elsewhere. */
static bool is_current(const struct ctm_process *p)
{
	return p->changes.valid_marks == READ_ONCE(p->changes.marks) &&
	       (p->changes.valid_epoch == READ_ONCE(p->epoch) || ctm_process_is_home(p));
}

/* What has been read or just changed stays known, because an earlier checkpoint may be restored. */
static void renew(struct ctm_process *p)
{
	struct ctm_changes *c = &p->changes;
	struct known *k, *next;

	list_for_each_entry_safe(k, next, &c->files, link) {
		set_changed(k, k->sized && !READ_ONCE(c->restoring));
		k->opened = false;
		k->pipe = false;
		if (k->read || k->unread || k->lost_part || k->changed)
			forget_entries(k);
		else
			drop_known(k);
	}
	WRITE_ONCE(c->restoring, false);
	c->valid_marks = READ_ONCE(c->marks);
	c->valid_epoch = READ_ONCE(p->epoch);
	c->spent = 0;
	c->full = false;
}

/* Take the lock. Return the process, or NULL if its changes need no entries. */
static struct ctm_process *lock_process(const struct ctm_writer *w)
	__acquires(RCU) __acquires(&lock)
{
	struct ctm_process *p;

	rcu_read_lock();
	spin_lock(&lock);
	p = ctm_process_peek(w->gpid);
	if (!p || p->changes.closed)
		return NULL;
	if (!is_current(p))
		renew(p);
	return p->changes.full ? NULL : p;
}

static void unlock_process(void)
	__releases(&lock) __releases(RCU)
{
	spin_unlock(&lock);
	rcu_read_unlock();
}

void ctm_changes_expire(u64 gpid, u32 uid, bool restoring)
{
	struct ctm_process *p;

	rcu_read_lock();
	p = ctm_process_peek(gpid);
	if (p && READ_ONCE(p->uid) == uid) {
		if (restoring)
			WRITE_ONCE(p->changes.restoring, true);
		WRITE_ONCE(p->changes.marks, p->changes.marks + 1);
	}
	rcu_read_unlock();
}

void ctm_changes_close(struct ctm_process *p)
{
	spin_lock(&lock);
	while (p->changes.count)
		drop_known(list_first_entry(&p->changes.files, struct known, link));
	p->changes.closed = true;
	spin_unlock(&lock);
}

void ctm_changes_end(struct ctm_process *p)
{
	struct ctm_append end = { .kind = CTM_CHANGE_END, .time_ns = ktime_get_real_ns() };
	struct ctm_writer w;

	ctm_changes_close(p);
	ctm_writer_init(&w, p);
	w.epoch = U32_MAX;
	if (!w.outgoing)
		ctm_journal_add(&w, &end);
}

/* ---- readers and other writers ---- */

bool ctm_changes_concern(const struct ctm_writer *w, const struct super_block *sb)
{
	return w->outgoing ? ctm_fs_shared(sb) :
			     ctm_fs_holds_files(sb) && sb->s_user_ns == &init_user_ns;
}

static void add_fact(struct ctm_writer *w, const struct inode *inode, enum ctm_change kind)
{
	struct ctm_append a = {
		.kind = kind, .flags = kind == CTM_CHANGE_LOST ? CTM_APPEND_READ : 0,
		.ino = inode->i_ino, .dev = ctm_journal_device(inode),
	};

	ctm_journal_add(w, &a);
}

void ctm_changes_note_reader(struct ctm_writer *w, const struct inode *inode)
{
	loff_t size = i_size_read(inode);
	struct ctm_process *p = lock_process(w);
	struct known *k = p ? add_known(p, inode, FILES_MAX / (size > LARGE_FILE ? 2 : 4)) : NULL;
	bool depends = k && k->lost_part;

	if (k) {
		k->read = true;
		k->opened = true;
		k->unread = false;
		k->lost_part = false;
	} else if (p) {
		p->changes.unlisted = max(p->changes.unlisted, size + 1);
	}
	unlock_process();
	if (depends)
		add_fact(w, inode, CTM_CHANGE_LOST);
}

void ctm_changes_note_input(const struct ctm_process *p, const struct file *f)
{
	const struct inode *inode = file_inode(f);
	struct ctm_writer w;

	if (!S_ISREG(inode->i_mode) || (f->f_mode & (FMODE_READ | FMODE_WRITE)) != FMODE_READ ||
	    i_size_read(inode) <= LARGE_FILE || i_size_read(inode) > BUDGET ||
	    __kuid_val(inode->i_uid) != READ_ONCE(p->uid))
		return;
	ctm_writer_init(&w, p);
	if (ctm_changes_concern(&w, inode->i_sb))
		ctm_changes_note_reader(&w, inode);
}

/*
 * Fortran and HDF5 open a file for reading too when they only replace its contents. If the file
 * cannot be saved, that would bar the restore. So it counts as read only from the first read on.
 */
void ctm_changes_note_updater(struct ctm_writer *w, const struct inode *inode)
{
	struct ctm_process *p = lock_process(w);
	bool is_large = i_size_read(inode) > BUDGET;
	struct known *k = p && is_large ? add_known(p, inode, FILES_MAX / 2) : NULL;

	if (k)
		k->unread = true;
	unlock_process();
	if (!k)
		ctm_changes_note_reader(w, inode);
}

void ctm_changes_note_read(struct ctm_writer *w, const struct inode *inode)
{
	struct ctm_process *p = lock_process(w);
	const struct known *k = p ? find_known(p, inode) : NULL;
	bool first = k && k->unread;

	unlock_process();
	if (first)
		ctm_changes_note_reader(w, inode);
}

bool ctm_changes_has_read(const struct ctm_writer *w, const struct inode *inode)
{
	struct ctm_process *p = lock_process(w);
	const struct known *k = p ? find_known(p, inode) : NULL;
	bool ret = k && k->opened;

	unlock_process();
	return ret;
}

/* Find a process other than @gpid that has changed the file and has not been told yet. */
static bool find_rival(const struct inode *inode, u64 gpid, struct ctm_writer *w)
{
	struct rb_node *node;

	spin_lock(&lock);
	rb_for_each(node, KEY(inode, 0), &tree, compare) {
		struct known *k = known_of(node);

		if (k->changed && !k->foreign && k->p->gpid != gpid &&
		    k->fs == inode->i_sb->s_dev && !READ_ONCE(k->p->changes.restoring)) {
			k->foreign = true;
			ctm_writer_init(w, k->p);
			break;
		}
	}
	spin_unlock(&lock);
	return node;
}

void ctm_changes_note_writer(const struct inode *inode, u64 gpid)
{
	struct ctm_writer w;

	while (READ_ONCE(*filter_of(inode->i_ino)) && find_rival(inode, gpid, &w))
		add_fact(&w, inode, CTM_CHANGE_FOREIGN);
}

/* ---- named pipes ---- */

/* A restore has its own rules for the standard streams. */
static bool is_stream(const struct ctm_process *p, const struct file *f)
{
	unsigned int i;

	for (i = 0; i < CTM_STREAMS; i++)
		if (ctm_std_stream_is(&p->streams[i], f))
			return true;
	return false;
}

/* @is_open: somebody has the pipe open, who is a stranger unless the process has had it too. */
static void add_pipe(struct ctm_writer *w, const struct file *f, bool is_open)
{
	struct ctm_process *p = lock_process(w);
	bool counts = p && !is_stream(p, f);
	struct known *k = counts ? add_known(p, file_inode(f), FILES_MAX / 2) : NULL;

	if (k && !k->pipe) {
		k->pipe = true;
		k->shared = is_open;
		k->used = false;
		set_changed(k, true);
	}
	unlock_process();
	if (counts && !k)
		ctm_journal_add_gap(w, CTM_GAP_PIPE);
}

void ctm_changes_note_own_pipe(const struct ctm_process *p, const struct file *f)
{
	struct ctm_writer w;

	ctm_writer_init(&w, p);
	add_pipe(&w, f, false);
}

/**
 * struct pipe_event - what a task does with a named pipe
 * @inode: the pipe
 * @opens: the task opens it
 * @opener: with @opens, its process, or 0
 * @uses: data may pass, or an open may wait or end the wait of another
 */
struct pipe_event {
	const struct inode *inode;
	bool opens, uses;
	u64 opener;
};

/* Apply @e to the processes that have the pipe, and stop at one that gets its gap by that. */
static bool find_sharer(const struct pipe_event *e, struct ctm_writer *w)
{
	struct rb_node *node;

	spin_lock(&lock);
	rb_for_each(node, KEY(e->inode, 0), &tree, compare) {
		struct known *k = known_of(node);

		if (!k->pipe || (k->shared && k->used) || k->fs != e->inode->i_sb->s_dev ||
		    !is_current(k->p))
			continue;
		k->shared |= e->opens && k->p->gpid != e->opener;
		k->used |= e->uses;
		set_changed(k, !k->used);
		if (k->shared && k->used) {
			ctm_writer_init(w, k->p);
			break;
		}
	}
	spin_unlock(&lock);
	return node;
}

static void note_pipe_event(const struct pipe_event *e)
{
	struct ctm_writer w;

	while ((e->opens || READ_ONCE(*filter_of(e->inode->i_ino))) && find_sharer(e, &w))
		ctm_journal_add_gap(&w, CTM_GAP_PIPE);
}

/* A named pipe has a buffer only while somebody has it open, or waits to open it. */
void ctm_changes_note_pipe(struct ctm_writer *w, const struct file *f)
{
	struct inode *inode = file_inode(f);
	struct pipe_event e = { .inode = inode, .opens = true, .opener = w ? w->gpid : 0 };
	const struct pipe_inode_info *pipe;

	spin_lock(&inode->i_lock);
	pipe = inode->i_pipe;
	if (pipe)
		e.uses = !READ_ONCE(pipe->readers) || !READ_ONCE(pipe->writers) ||
			 READ_ONCE(pipe->head) != READ_ONCE(pipe->tail);
	else
		e.uses = ~f->f_mode & (FMODE_READ | FMODE_WRITE);
	spin_unlock(&inode->i_lock);
	if (w)
		add_pipe(w, f, pipe);
	note_pipe_event(&e);
}

void ctm_changes_note_transfer(const struct file *f)
{
	if (ctm_is_named_pipe(file_inode(f)))
		note_pipe_event(&(struct pipe_event){ .inode = file_inode(f), .uses = true });
}

/* ---- names ---- */

/* 9p may leave the link count of a removed file as it was. NFS renames it while it is open. */
bool ctm_changes_is_gone(const struct dentry *file)
{
	return d_inode(file)->i_nlink <= !!(file->d_flags & DCACHE_NFSFS_RENAMED) ||
	       (d_unlinked(file) && (d_is_dir(file) || file->d_sb->s_magic == V9FS_MAGIC));
}

/* A user can nest directories far deeper than a path can reach. */
static bool is_too_deep(const struct dentry *d)
{
	unsigned int left = PATH_MAX / 2;

	rcu_read_lock();
	while (!IS_ROOT(d) && --left)
		d = READ_ONCE(d->d_parent);
	rcu_read_unlock();
	return !left;
}

/* The restore has the caller's rights, and the journal must not tell of a hidden name. */
static bool may_reach(const struct path *known, struct dentry *name)
{
	struct dentry *at = dget(name), *parent;
	int err = 0;

	for (; !err && at != known->mnt->mnt_root; at = parent) {
		parent = dget_parent(at);
		err = parent == at || is_too_deep(at) || is_too_deep(known->dentry) ? -EXDEV :
		      inode_permission(ctm_mnt_idmap(known->mnt), d_inode(parent),
				       MAY_EXEC | (is_subdir(known->dentry, at) ? 0 : MAY_READ));
		dput(at);
	}
	dput(at);
	return !err;
}

struct dentry *ctm_changes_find_name(struct ctm_writer *w, const struct path *path)
{
	struct dentry *other;

	if (!d_unlinked(path->dentry) || ctm_changes_is_gone(path->dentry))
		return dget(path->dentry);
	other = d_find_alias(d_inode(path->dentry));
	if (other && may_reach(path, other))
		return other;
	dput(other);
	if (ctm_changes_concern(w, path->dentry->d_sb))
		ctm_changes_give_up(w, CTM_GAP_NAME);
	return NULL;
}

/* ---- saving ---- */

/**
 * struct saving - one call of save()
 * @w: the process
 * @path: the file
 * @f: it is open there, or NULL
 * @from: the start of the range to save
 * @to: its end
 * @bulk: it is not a plain write; see enum ctm_range_use
 * @empties: the call leaves nothing of what the process may have read
 * @stays: old contents may remain, because the call only takes one of the names, or copies less
 * @a: the next entry
 * @read: the process may have read the file
 * @sized: the file had its SIZE entry before
 * @size: the size in that entry
 * @whole: the call affects all of the file
 * @lost: not all of the range has been saved
 */
struct saving {
	struct ctm_writer *w;
	const struct path *path;
	struct file *f;
	u64 from, to;
	bool bulk, empties, stays;
	struct ctm_append *a;
	bool read, sized;
	loff_t size;
	bool whole, lost;
};

static u64 range_end(u64 pos, u64 len)
{
	return pos + min(len, U64_MAX - pos);
}

bool ctm_changes_saved(const struct ctm_writer *w, const struct dentry *file, u64 pos, u64 len)
{
	struct ctm_process *p;
	struct known *k;
	u64 end;

	if (ctm_changes_is_gone(file) || !ctm_changes_concern(w, file->d_sb))
		return true;
	p = lock_process(w);
	k = p ? find_known(p, d_inode(file)) : NULL;
	if (!k || !k->sized) {
		unlock_process();
		return !p;
	}
	end = k->done ? 0 : min_t(u64, range_end(pos, len), k->size);
	while (pos < end && xa_load(&k->saved, pos >> PAGE_SHIFT))
		pos = (pos & PAGE_MASK) + PAGE_SIZE;
	unlock_process();
	return pos >= end;
}

static struct ctm_append *describe(struct ctm_writer *w, const struct path *path,
				   enum ctm_change kind)
{
	struct ctm_append *a = kvmalloc(sizeof(*a) + CTM_APPEND_PATH_MAX, GFP_KERNEL_ACCOUNT);
	struct dentry *parent;
	const char *name;
	struct kstat st;

	if (!a)
		return ERR_PTR(-ENOMEM);
	name = d_path(path, a->path, PATH_MAX);
	if (IS_ERR(name) || name[0] != '/' ||
	    vfs_getattr(path, &st, STATX_BASIC_STATS | STATX_BTIME, AT_STATX_DONT_SYNC)) {
		kvfree(a);
		ctm_changes_give_up(w, CTM_GAP_PATH);
		return NULL;
	}
	memset(a, 0, sizeof(*a));
	a->path_len = strlen(name) + 1;
	memmove(a->path, name, a->path_len);
	a->kind = kind;
	a->ino = d_inode(path->dentry)->i_ino;
	a->flags = ctm_fs_users(path->dentry->d_sb) ? CTM_APPEND_FUSE : 0;
	a->dev = ctm_journal_device(d_inode(path->dentry));
	a->pos = st.size;
	if ((kind == CTM_CHANGE_REMOVE || kind == CTM_CHANGE_SIZE) && st.result_mask & STATX_BTIME)
		a->len = max(timespec64_to_ns(&st.btime), 0ll);
	if (kind == CTM_CHANGE_TIMES)
		a->len = ktime_get_real_ns() - 2 * TICK_NSEC;	/* file times lag */
	ctm_inodes_describe(w->gpid, &st, a);
	a->mode = st.mode;
	a->time_ns = timespec64_to_ns(&st.mtime);
	a->uid = from_kuid(&init_user_ns, st.uid);
	a->gid = from_kgid(&init_user_ns, st.gid);
	a->nlink = st.nlink;
	parent = dget_parent(path->dentry);
	a->parent_uid = i_uid_read(d_inode(parent));
	a->parent_mode = d_inode(parent)->i_mode;
	dput(parent);
	return a;
}

struct ctm_append *ctm_changes_describe(struct ctm_writer *w, const struct path *path,
					enum ctm_change kind)
{
	struct path name = *path;
	struct ctm_append *a;

	if (kind != CTM_CHANGE_SIZE && kind != CTM_CHANGE_ATTRIBUTES)	/* it concerns this name */
		return describe(w, path, kind);
	name.dentry = ctm_changes_find_name(w, path);
	a = name.dentry ? describe(w, &name, kind) : NULL;
	dput(name.dentry);
	return a;
}

static bool needs_times(const struct ctm_writer *w, const struct inode *inode)
{
	struct ctm_process *p = lock_process(w);
	bool has_room = p && p->changes.dated < DATED_MAX;
	struct known *k = has_room ? add_known(p, inode, FILES_MAX) : NULL;
	bool needs = k && !k->dated && !(k->sized && S_ISREG(inode->i_mode));

	if (needs) {
		k->dated = true;
		p->changes.dated++;
	}
	unlock_process();
	return needs;
}

void ctm_changes_note_times(struct ctm_writer *w, const struct path *path)
{
	struct ctm_append *a;

	if (d_unlinked(path->dentry) || !needs_times(w, d_inode(path->dentry)))
		return;
	a = describe(w, path, CTM_CHANGE_TIMES);
	if (IS_ERR_OR_NULL(a))
		return;
	ctm_journal_add(w, a);
	kvfree(a);
}

/* The owner of the process can read the journal, and must learn nothing from it. */
static bool may_copy(const struct saving *s)
{
	struct inode *inode = d_inode(s->path->dentry);

	return (!s->w->uid || s->a->uid == s->w->uid) && !ctm_fs_users(inode->i_sb) &&
	       (inode->i_sb->s_magic == TMPFS_MAGIC || inode->i_mapping->a_ops->read_folio) &&
	       !inode_permission(ctm_mnt_idmap(s->path->mnt), inode, MAY_READ);
}

static bool must_open(const struct inode *inode)
{
	return !ctm_fs_local(inode->i_sb) || IS_ENCRYPTED(inode) || IS_VERITY(inode);
}

/* A write holds the inode's lock, which read(2) takes too on XFS and NFS. The cache does not. */
static struct page *get_old_page(const struct saving *s, pgoff_t index)
{
	struct address_space *mapping = d_inode(s->path->dentry)->i_mapping;
	struct page *page;

	if (mapping->host->i_sb->s_magic == TMPFS_MAGIC)
		return shmem_read_mapping_page(mapping, index);
	filemap_invalidate_lock_shared(mapping);
	page = read_mapping_page(mapping, index, s->f);
	filemap_invalidate_unlock_shared(mapping);
	return page;
}

/* Take @cost from the budget, if @room is left in it. Half of it is for files that were read. */
static bool spend(const struct saving *s, u64 room, u32 cost)
{
	struct ctm_process *p = lock_process(s->w);
	bool ret = p && p->changes.spent + room <= (s->read ? BUDGET : BUDGET / 2);

	if (ret)
		p->changes.spent += cost;
	unlock_process();
	return ret;
}

static bool save_page(struct saving *s, u64 pos)
{
	size_t len = min_t(u64, PAGE_SIZE, s->size - pos), name = strlen(s->a->path) + 1, at = 0;
	struct page *page = get_old_page(s, pos >> PAGE_SHIFT);
	struct ctm_append *a = s->a;
	const char *old;
	bool zeros;

	if (IS_ERR(page))
		return false;
	old = kmap_local_page(page);
	zeros = !memchr_inv(old, 0, len);
	if (spend(s, len, zeros ? ZERO_COST : len + ZERO_COST)) {
		for (a->kind = CTM_CHANGE_DATA; at < len; at += a->len) {
			a->pos = pos + at;
			a->len = zeros ? len : min_t(size_t, len - at, PIECE);
			a->path_len = name + (zeros ? 0 : a->len);
			memcpy(a->path + name, old + at, a->path_len - name);
			ctm_journal_add(s->w, a);
		}
	}
	kunmap_local(old);
	put_page(page);
	a->path_len = name;
	return at;
}

/*
 * May the keeper of the journal's copy save the file? If a file server is writing it, the open
 * would wait for that server (tools/view/service.c).
 */
static bool may_offer(const struct saving *s)
{
	const struct inode *inode = d_inode(s->path->dentry);

	if (inode_is_open_for_write(inode) && READ_ONCE(inode->i_fsnotify_mask) & FS_OPEN_PERM)
		return false;
	return may_copy(s) && (!s->w->outgoing || s->w->restartable);
}

static void save_range(struct saving *s)
{
	u64 pos = s->from & PAGE_MASK, len = s->to - s->from;
	bool fits = may_copy(s) && (s->f || !must_open(d_inode(s->path->dentry))) &&
		    (!s->bulk || ((s->read || len <= LARGE_FILE) && spend(s, len, 0)));

	/* Each page counts as saved if the file is removed meanwhile, so the budget is no bound. */
	for (; pos < min(s->to, s->from + RANGE_MAX); pos += PAGE_SIZE) {
		if (!ctm_changes_saved(s->w, s->path->dentry, pos, 1) &&
		    (!fits || fatal_signal_pending(current) || !save_page(s, pos)))
			break;
		cond_resched();
	}
	s->lost = pos < s->to;
	if (!s->lost)
		return;
	s->a->kind = CTM_CHANGE_LOST;
	s->a->pos = pos;
	s->a->len = 0;
	s->a->call = may_offer(s) ? get_random_u64() : 0;
	s->a->flags |= s->whole ? CTM_APPEND_WHOLE : 0;
	ctm_journal_add(s->w, s->a);
}

/* Return false if the file needs no entries. */
static bool begin_saving(struct saving *s)
{
	const struct inode *inode = d_inode(s->path->dentry);
	struct ctm_process *p = lock_process(s->w);
	const struct known *k = p ? find_known(p, inode) : NULL;

	s->sized = k && k->sized;
	s->size = s->sized ? k->size : s->a->pos;
	s->read &= !(k && k->unread);
	/* Another node would have seen the reads since a checkpoint that was not made here. */
	s->read |= (k && k->read) || (p && s->size < p->changes.unlisted) ||
		   (p && ctm_fs_shared(inode->i_sb) &&
		    READ_ONCE(p->changes.marked) != READ_ONCE(p->epoch) + 1);
	unlock_process();
	return p;
}

static bool mark_saved(struct known *k, const struct saving *s)
{
	u64 pos;

	if (!k->sized) {
		k->sized = true;
		k->foreign = false;
		k->size = s->size;
		set_changed(k, true);
	}
	k->done |= s->lost || (!s->from && s->to >= k->size);
	k->lost_part |= s->lost && (!s->whole || s->stays || (k->unread && !s->empties)) &&
			!s->read;
	k->read &= !s->empties;
	k->unread &= !s->empties;
	for (pos = s->from & PAGE_MASK; !k->done && pos < s->to; pos += PAGE_SIZE)
		if (xa_is_err(xa_store(&k->saved, pos >> PAGE_SHIFT, xa_mk_value(0), GFP_ATOMIC)))
			return false;
	return true;
}

void ctm_changes_give_up(struct ctm_writer *w, u32 gap)
{
	struct ctm_process *p = lock_process(w);

	if (p)
		p->changes.full = true;
	unlock_process();
	if (p)
		ctm_journal_add_gap(w, gap);
}

/* Return the keeper of the current task's capsule, with a reference, or NULL. */
static struct task_struct *get_keeper(void)
{
	struct pid_namespace *ns = task_active_pid_ns(current);
	struct task_struct *keeper = NULL;
	const struct ctm_process *p;

	rcu_read_lock();
	p = ctm_process_under(current);
	while (p && ns && ns != READ_ONCE(p->pid_ns))
		ns = ns->parent;
	if (p && ns)
		keeper = get_task_struct(READ_ONCE(ns->child_reaper));
	rcu_read_unlock();
	return keeper;
}

bool ctm_changes_check_paths(struct ctm_writer *w)
{
	struct task_struct *keeper = get_keeper();
	struct nsproxy ns;
	bool same = !keeper || !ctm_ns_of(keeper, &ns) ||
		    (ns.mnt_ns == current->nsproxy->mnt_ns && ctm_same_root(current, keeper));

	if (keeper)
		put_task_struct(keeper);
	if (!same)
		ctm_changes_give_up(w, CTM_GAP_ROOT);
	return same;
}

static void end_saving(const struct saving *s)
{
	struct ctm_process *p = lock_process(s->w);
	struct known *k = p ? add_known(p, d_inode(s->path->dentry), FILES_MAX) : NULL;
	bool read_meanwhile = k && k->read && s->lost && !s->read;
	bool full = p && (!k || !mark_saved(k, s));

	unlock_process();
	if (read_meanwhile)
		add_fact(s->w, d_inode(s->path->dentry), CTM_CHANGE_LOST);
	if (full)
		ctm_changes_give_up(s->w, CTM_GAP_FULL);
}

/* Lustre learns the size of a file only when it is asked. Its writes get here without a lock. */
static int fetch_size(const struct saving *s)
{
	struct kstat st;

	if (s->path->dentry->d_sb->s_magic != CTM_LUSTRE_MAGIC ||
	    ctm_changes_saved(s->w, s->path->dentry, 0, 0))
		return 0;
	return vfs_getattr(s->path, &st, STATX_SIZE, AT_STATX_SYNC_AS_STAT);
}

/* The process was killed while the keeper copied the file, so the file has not changed. */
static void withdraw_loss(const struct saving *s)
{
	struct ctm_append failure = { .kind = CTM_CHANGE_FAILED, .call = s->a->call };

	if (failure.call)
		ctm_journal_add(s->w, &failure);
}

static int save(struct saving *s)
{
	bool begun;
	int err;

	if (!ctm_changes_check_paths(s->w))
		return ctm_journal_wait(s->w);
	err = fetch_size(s);
	if (err)
		return err;
	s->a = ctm_changes_describe(s->w, s->path, CTM_CHANGE_SIZE);
	if (IS_ERR_OR_NULL(s->a))
		return PTR_ERR_OR_ZERO(s->a) ?: ctm_journal_wait(s->w);
	begun = begin_saving(s);
	if (begun) {
		s->a->flags = (s->a->flags & CTM_APPEND_FUSE) | (s->read ? CTM_APPEND_READ : 0);
		if (!s->sized)
			ctm_journal_add(s->w, s->a);
		s->to = min_t(u64, s->to, s->size);
		s->whole = s->bulk && !s->from && s->to == s->size;
		if (s->from >= s->to) {
			s->from = 0;
			s->to = 0;
		} else if (s->size <= SMALL_FILE) {
			s->from = 0;
			s->to = s->size;
		}
		save_range(s);
	}
	err = ctm_journal_wait(s->w);
	if (err == -EINTR)
		withdraw_loss(s);
	if (!err && begun)	/* otherwise the range has no bound, and nothing of it is saved */
		end_saving(s);
	kvfree(s->a);
	return err;
}

/*
 * The next file with this inode number is another one. If the file @stays under another name, its
 * next change needs entries with that name: a restore might not find it otherwise.
 */
static void forget_name(const struct ctm_writer *w, const struct inode *inode, bool stays)
{
	struct ctm_process *p = lock_process(w);
	struct known *k = p ? find_known(p, inode) : NULL;

	if (k && stays)
		forget_entries(k);
	else if (k)
		drop_known(k);
	unlock_process();
}

struct closing {
	struct work_struct work;
	struct file *f;
};

static void close_work(struct work_struct *work)
{
	__fput_sync(container_of(work, struct closing, work)->f);
}

/* NFS only renames a file that is still open. In Linux 6.1, only a kernel thread closes at once. */
static void close_now(struct file *f)
{
	struct closing c = { .f = f };

	INIT_WORK_ONSTACK(&c.work, close_work);
	schedule_work(&c.work);
	flush_work(&c.work);
	destroy_work_on_stack(&c.work);
}

/* A file server reads only through a file that is open for that. The inode must not be locked. */
static int save_through_own_file(struct saving *s)
{
	struct inode *inode = d_inode(s->path->dentry);
	struct file *own = NULL;
	int err;

	if (must_open(inode) && !ctm_fs_users(inode->i_sb) &&
	    !inode_permission(ctm_mnt_idmap(s->path->mnt), inode, MAY_READ))
		own = dentry_open(s->path, CTM_CHANGES_OPEN, current_cred());
	if (IS_ERR_OR_NULL(own))
		return save(s);
	s->f = own;
	err = save(s);
	close_now(own);
	return err;
}

int ctm_changes_save(struct ctm_writer *w, struct file *f, u64 pos, u64 len,
		     enum ctm_range_use use)
{
	struct saving s = {
		.w = w, .path = file_user_path(f), .f = f, .from = pos, .to = range_end(pos, len),
		.bulk = use != CTM_RANGE_WRITTEN, .stays = use == CTM_RANGE_COPIED,
		.read = f->f_mode & FMODE_READ,
	};

	if (ctm_changes_saved(w, s.path->dentry, pos, len))
		return 0;
	return s.bulk && !s.read ? save_through_own_file(&s) : save(&s);
}

int ctm_changes_save_path(struct ctm_writer *w, const struct path *path, u64 pos, bool removes)
{
	struct inode *inode = d_inode(path->dentry);
	struct saving s = {
		.w = w, .path = path, .from = pos, .to = U64_MAX, .bulk = true,
		.empties = !pos && !removes, .stays = removes && inode->i_nlink > 1,
	};
	int err = ctm_changes_saved(w, path->dentry, pos, U64_MAX) ? 0 : save_through_own_file(&s);

	if (!err && removes)
		forget_name(w, inode, inode->i_nlink > 1);
	return err;
}
