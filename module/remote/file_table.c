// SPDX-License-Identifier: GPL-2.0
/*
 * Remote files on the home node: the table of exported files, and their wakeups.
 */
#include <linux/magic.h>
#include <linux/mm.h>
#include <linux/poll.h>
#include <linux/sched/mm.h>
#include <linux/slab.h>

#include "compat/compat.h"
#include "remote/file_internal.h"
#include "remote/pipe_close.h"
#include "remote/sock.h"
#include "remote/sock_save.h"

#define OLD_COPY_S	10	/* it frees its memory before it closes its files */

/* ---- the indexes; a process can have 256K files in the view ---- */

#define handle_entry(node)	rb_entry(node, struct ctm_hfile, by_handle)
#define inode_entry(node)	rb_entry(node, struct ctm_hfile, by_inode)
#define file_entry(node)	rb_entry_safe(node, struct ctm_hfile, by_file)

static bool has_lower_handle(struct rb_node *a, const struct rb_node *b)
{
	return handle_entry(a)->handle < handle_entry(b)->handle;
}

static bool has_lower_inode(struct rb_node *a, const struct rb_node *b)
{
	return inode_entry(a)->view_inode < inode_entry(b)->view_inode;
}

static int compare_inode(const void *inode, const struct rb_node *node)
{
	const void *other = inode_entry(node)->view_inode;

	return (inode > other) - (inode < other);
}

/* The addresses are only compared. */
struct file_key {
	const struct inode *inode;
	const struct file *file;
};

static int compare_file(const void *key, const struct rb_node *node)
{
	const struct file *f = file_entry(node)->file;
	const struct file_key *k = key;

	if (k->inode != file_inode(f))
		return k->inode < file_inode(f) ? -1 : 1;
	return (k->file > f) - (k->file < f);
}

static bool has_lower_file(struct rb_node *a, const struct rb_node *b)
{
	const struct file *f = file_entry(a)->file;

	return compare_file(&(struct file_key){ file_inode(f), f }, b) < 0;
}

void ctm_hfile_link(struct ctm_hfile *hf)
{
	struct ctm_rfiles *rf = hf->rf;

	lockdep_assert_held(&rf->lock);
	list_add_tail(&hf->link, &rf->files);
	rb_add(&hf->by_handle, &rf->by_handle, has_lower_handle);
	rb_add(&hf->by_file, &rf->by_file, has_lower_file);
	rf->nfiles++;
	if (hf->view_inode) {
		rb_add(&hf->by_inode, &rf->by_inode, has_lower_inode);
		rf->nviews++;
	}
}

/* What was read through /dev/stdin is missing from the standard input too. */
bool ctm_hfile_share_reads(const struct ctm_hfile *from, struct ctm_hfile *to)
{
	const struct inode *inode = file_inode(from->file);
	u64 read_ns = READ_ONCE(from->read_ns);

	if (inode != file_inode(to->file) || !S_ISFIFO(inode->i_mode))
		return false;
	if (READ_ONCE(to->read_ns) < read_ns)
		WRITE_ONCE(to->read_ns, read_ns);
	return true;
}

static void pass_reads_on(const struct ctm_hfile *hf)
{
	struct ctm_hfile *other;

	if (!READ_ONCE(hf->read_ns) || !S_ISFIFO(file_inode(hf->file)->i_mode))
		return;
	list_for_each_entry(other, &hf->rf->files, link)
		if (ctm_hfile_share_reads(hf, other))
			break;
}

static void remember_offset_use(const struct ctm_hfile *hf)
{
	if (!(hf->file->f_mode & FMODE_WRITE))
		hf->rf->unseen_ns = max(hf->rf->unseen_ns,
					min(hf->offset.used_ns, hf->offset.others_ns));
}

static void hfile_unlink(struct ctm_hfile *hf)
{
	struct ctm_rfiles *rf = hf->rf;

	list_del(&hf->link);
	rb_erase(&hf->by_handle, &rf->by_handle);
	rb_erase(&hf->by_file, &rf->by_file);
	rf->nfiles--;
	if (hf->view_inode) {
		rb_erase(&hf->by_inode, &rf->by_inode);
		rf->nviews--;
	}
}

/* Return the file with the lowest handle above @handle, or NULL. */
struct ctm_hfile *ctm_hfile_above(struct ctm_rfiles *rf, u64 handle)
{
	struct rb_node *node = rf->by_handle.rb_node;
	struct ctm_hfile *found = NULL;

	lockdep_assert_held(&rf->lock);
	while (node) {
		if (handle_entry(node)->handle > handle) {
			found = handle_entry(node);
			node = node->rb_left;
		} else {
			node = node->rb_right;
		}
	}
	return found;
}

/* No file has the handle 0. */
struct ctm_hfile *ctm_hfile_at(struct ctm_rfiles *rf, u64 handle)
{
	struct ctm_hfile *hf = ctm_hfile_above(rf, handle - 1);

	return hf && hf->handle == handle ? hf : NULL;
}

/* Return the view's next file of @inode, or the first one if @after is NULL. */
struct ctm_hfile *ctm_hfile_of_inode(struct ctm_rfiles *rf, const struct inode *inode,
				     struct ctm_hfile *after)
{
	struct rb_node *node = after ? rb_next_match(inode, &after->by_inode, compare_inode) :
				       rb_find_first(inode, &rf->by_inode, compare_inode);

	lockdep_assert_held(&rf->lock);
	return node ? inode_entry(node) : NULL;
}

/* An open file can have two entries: one in the @view, and one as an exported file. */
struct ctm_hfile *ctm_hfile_of_file(struct ctm_rfiles *rf, const struct inode *inode,
				    const struct file *f, bool view)
{
	const struct file_key key = { inode, f };
	struct rb_node *node;

	lockdep_assert_held(&rf->lock);
	rb_for_each(node, &key, &rf->by_file, compare_file)
		if (!!file_entry(node)->view_inode == view)
			break;
	return file_entry(node);
}

/* Return the entry that follows @after, or the first. Those of one file_inode() are adjacent. */
struct ctm_hfile *ctm_hfile_by_file(struct ctm_rfiles *rf, const struct ctm_hfile *after)
{
	lockdep_assert_held(&rf->lock);
	return file_entry(after ? rb_next(&after->by_file) : rb_first(&rf->by_file));
}

/* Return the first exported file above the handle @after, with a reference; or NULL. */
static struct ctm_hfile *next_exported(struct ctm_rfiles *rf, u64 after, bool only_due)
{
	struct ctm_hfile *hf;

	cond_resched();
	spin_lock(&rf->lock);
	hf = ctm_hfile_above(rf, after);
	while (hf && (hf->view_inode || (only_due && !READ_ONCE(hf->ready_due))))
		hf = hf->handle > rf->next_handle ? NULL :
		     rb_entry_safe(rb_next(&hf->by_handle), struct ctm_hfile, by_handle);
	if (hf)
		kref_get(&hf->ref);
	spin_unlock(&rf->lock);
	return hf;
}

struct ctm_hfile *ctm_hfile_next(struct ctm_rfiles *rf, u64 after)
{
	return next_exported(rf, after, false);
}

/* ---- the files ---- */

static void hfile_disarm(struct ctm_hfile *hf)
{
	struct wait_queue_head *head;
	unsigned int i;

	lockdep_assert_held(&hf->watch_lock);
	for (i = 0; i < hf->nwaits; i++) {
		rcu_read_lock();	/* protects against POLLFREE; see hfile_wake() */
		head = smp_load_acquire(&hf->wait[i].head);
		if (head)
			remove_wait_queue(head, &hf->wait[i].entry);
		rcu_read_unlock();
	}
	hf->nwaits = 0;
	hf->armed = false;
}

static void hfile_release(struct kref *ref)
{
	struct ctm_hfile *hf = container_of(ref, struct ctm_hfile, ref);
	struct sock *sk = current->flags & PF_KTHREAD ? ctm_sock_of(hf->file) : NULL;

	/*
	 * No task waits for this close, and lingering would block the kernel thread. A linger time
	 * of 0 is kept, because it requests a reset and does not block.
	 */
	if (sk && file_count(hf->file) == 1) {
		lock_sock(sk);
		if (sk->sk_lingertime)
			sock_reset_flag(sk, SOCK_LINGER);
		release_sock(sk);
	}
	if (hf->successor)
		fput(hf->successor);
	if (hf->denies_write)
		allow_write_access(hf->file);
	/* fput() in a kernel thread is deferred, but the next operation may need the port. */
	if (sk)
		__fput_sync(hf->file);
	else
		ctm_fput_pipe(hf->file);
	kfree(hf->path);
	kfree(hf);
}

void ctm_hfile_put(struct ctm_hfile *hf)
{
	kref_put(&hf->ref, hfile_release);
}

/*
 * Tears down a file that was removed from the table. Afterwards only operations that are still
 * RUNNING can reach rf through it.
 */
static void hfile_drop(struct ctm_hfile *hf)
{
	mutex_lock(&hf->watch_lock);
	WRITE_ONCE(hf->gone, true);
	hfile_disarm(hf);
	mutex_unlock(&hf->watch_lock);
	if (cancel_work_sync(&hf->work))
		ctm_hfile_put(hf);
	if (cancel_delayed_work_sync(&hf->retry))
		ctm_hfile_put(hf);
	/* parked operations see hf->gone and drop their references */
	ctm_hfile_unpark(hf);
	if (hf->rf->p && READ_ONCE(hf->rf->p->sockets_saved) && file_count(hf->file) == 1)
		ctm_sock_frees_port(hf->file);
	ctm_hlock_drop(hf);
	ctm_hfile_unshare(hf);
	ctm_hfile_put(hf);
}

/* Timer retry: a file lock may have been released, or a socket may have more room. */
static void retry_work(struct work_struct *work)
{
	struct ctm_hfile *hf = container_of(to_delayed_work(work), struct ctm_hfile, retry);

	ctm_hfile_unpark(hf);
	ctm_hfile_cancel_overdue(hf);
	ctm_hfile_put(hf);
}

/* FUSE would ask its server, even about a regular file, and kernel threads call this. */
__poll_t ctm_hfile_poll(struct ctm_hfile *hf, struct poll_table_struct *pt)
{
	if (!hf->pollable && file_inode(hf->file)->i_sb->s_magic == FUSE_SUPER_MAGIC)
		return DEFAULT_POLLMASK;
	return vfs_poll(hf->file, pt);
}

/* Poll under rf->send, so that the last mask sent is the newest. */
static void send_ready(struct ctm_hfile *hf)
{
	struct ctm_rw_ready ready = { .handle = cpu_to_le64(hf->handle) };

	if (!xchg(&hf->ready_due, false) || !hf->rf->conn)
		return;
	ready.mask = cpu_to_le32((__force u32)ctm_hfile_poll(hf, NULL));
	ctm_rw_send(hf->rf->conn, CTM_RW_READY, 0, &ready, sizeof(ready), NULL, 0, false);
}

void ctm_hfiles_send_ready(struct ctm_rfiles *rf)
{
	struct ctm_hfile *hf;
	u64 after = 0;

	if (!xchg(&rf->ready_due, false))
		return;
	while ((hf = next_exported(rf, after, true))) {
		after = hf->handle;
		send_ready(hf);
		ctm_hfile_put(hf);
	}
}

/* Runs after a wakeup on the file: requeues parked operations and notifies the host. */
static void hfile_work(struct work_struct *work)
{
	struct ctm_hfile *hf = container_of(work, struct ctm_hfile, work);
	struct ctm_rfiles *rf = hf->rf;

	ctm_hfile_unpark(hf);
	if (READ_ONCE(hf->ready_due)) {
		mutex_lock(&rf->send);
		send_ready(hf);
		mutex_unlock(&rf->send);
	}
	ctm_hfile_put(hf);
}

/* Wait queue callback. Runs in atomic context with the wait queue locked. */
static int hfile_wake(wait_queue_entry_t *entry, unsigned int mode, int sync, void *key)
{
	struct ctm_hwait *w = container_of(entry, struct ctm_hwait, entry);

	if (key_to_poll(key) & POLLFREE) {
		list_del_init(&entry->entry);
		/* after the unlink; pairs with the acquire of head */
		smp_store_release(&w->head, NULL);
		return 1;
	}
	smp_mb();	/* either this sees the subscription, or its poll sees the event */
	if (READ_ONCE(w->hf->subscribed)) {
		WRITE_ONCE(w->hf->ready_due, true);
		/* pairs with the xchg() in ctm_hfiles_send_ready() */
		smp_store_release(&w->hf->rf->ready_due, true);
	}
	kref_get(&w->hf->ref);
	if (!queue_work(ctm_rfile_wq, &w->hf->work))
		kref_put(&w->hf->ref, hfile_release);	/* not the last: still armed */
	return 1;
}

static void add_wait(struct file *file, wait_queue_head_t *head, struct poll_table_struct *pt)
{
	struct ctm_hfile *hf = container_of(pt, struct ctm_hfile, pt);
	struct ctm_hwait *w;

	if (hf->nwaits == CTM_HFILE_WAITS)
		return;
	w = &hf->wait[hf->nwaits++];
	w->hf = hf;
	w->head = head;
	init_waitqueue_func_entry(&w->entry, hfile_wake);
	add_wait_queue(head, &w->entry);
}

int ctm_hfile_arm(struct ctm_hfile *hf)
{
	int err = 0;

	mutex_lock(&hf->watch_lock);
	if (hf->gone) {
		err = -EIO;
	} else if (!hf->armed) {
		init_poll_funcptr(&hf->pt, add_wait);
		ctm_hfile_poll(hf, &hf->pt);
		hf->armed = true;
	}
	mutex_unlock(&hf->watch_lock);
	return err;
}

void ctm_hfile_retry(struct ctm_hfile *hf, unsigned int ms)
{
	mutex_lock(&hf->watch_lock);
	if (!hf->gone) {
		kref_get(&hf->ref);
		if (!queue_delayed_work(ctm_rfile_wq, &hf->retry, msecs_to_jiffies(ms)))
			ctm_hfile_put(hf);	/* not the last: the table holds one */
	}
	mutex_unlock(&hf->watch_lock);
}

struct ctm_hfile *ctm_hfile_new(struct ctm_rfiles *rf, struct file *f)
{
	umode_t mode = ctm_home_type(f);
	struct ctm_hfile *hf = kzalloc(sizeof(*hf), GFP_KERNEL_ACCOUNT);

	if (!hf)
		return NULL;
	kref_init(&hf->ref);
	hf->rf = rf;
	hf->file = get_file(f);
	hf->oflags = f->f_flags & CTM_RFILE_FLAGS;
	hf->pollable = file_can_poll(f) && !S_ISREG(mode) && !S_ISBLK(mode);
	hf->since_ns = ktime_get_boottime_ns();
	hf->offset.known = READ_ONCE(f->f_pos);
	INIT_LIST_HEAD(&hf->parked);
	mutex_init(&hf->receiving);
	mutex_init(&hf->watch_lock);
	INIT_WORK(&hf->work, hfile_work);
	INIT_DELAYED_WORK(&hf->retry, retry_work);
	ctm_hfile_classify(hf);
	return hf;
}

static bool socket_exportable(struct file *f)
{
	const struct sock *sk = ctm_sock_of(f);

	return !S_ISSOCK(file_inode(f)->i_mode) || (sk && !ctm_sock_stays(sk));
}

static bool passes_creds(struct file *f)
{
	const struct sock *sk = ctm_sock_of(f);

	return sk && sk->sk_family == AF_UNIX && ctm_sock_passes(sk);
}

int ctm_home_export(struct ctm_rfiles *rf, struct file *f, u64 *handle)
{
	umode_t mode = file_inode(f)->i_mode;
	struct ctm_hfile *hf, *new;
	int err = 0;

	if (S_ISDIR(mode) || f->f_mode & FMODE_PATH || !socket_exportable(f))
		return -EOPNOTSUPP;
	new = ctm_hfile_new(rf, f);
	if (!new)
		return -ENOMEM;
	/* recvmmsg(2) leaves its interruption by the freeze there; see drop_interruption(). */
	if (ctm_sock_of(f))
		cmpxchg(&ctm_sock_of(f)->sk_err, ERESTARTSYS, 0);
	new->member = ctm_hsock_member(rf->p, f);
	spin_lock(&rf->lock);
	hf = ctm_hfile_of_file(rf, file_inode(f), f, false);
	if (hf) {
		*handle = hf->handle;
		goto out;
	}
	err = rf->closed ? -ESRCH : rf->nfiles - rf->nviews == CTM_RFILES_MAX ? -EMFILE : 0;
	if (err)
		goto out;
	*handle = new->handle = ++rf->next_handle;
	WRITE_ONCE(rf->passes_creds, (rf->nfiles && rf->passes_creds) || passes_creds(f));
	ctm_hfile_link(new);
	new = NULL;
out:
	spin_unlock(&rf->lock);
	if (new)
		ctm_hfile_put(new);
	return err;
}

int ctm_home_insert(struct ctm_hop *op, struct ctm_hfile *hf)
{
	struct ctm_rfiles *rf = op->rf;
	int err;

	spin_lock(&rf->lock);
	err = op->dead || rf->closed ? -EIO :
	      rf->nfiles - rf->nviews == CTM_RFILES_MAX ? -EMFILE : 0;
	if (ctm_hfile_at(rf, hf->handle))
		err = -ENOMEM;		/* an earlier attempt got there first: have it repeated */
	if (!err) {
		ctm_hfile_link(hf);
		rf->next_handle = max(rf->next_handle, hf->handle);
		kref_get(&hf->ref);
		op->hf = hf;
	}
	spin_unlock(&rf->lock);
	if (err)
		ctm_hfile_put(hf);
	return err;
}

int ctm_home_lead(struct ctm_rfiles *rf)
{
	struct ctm_process *root;

	if (rf->root)
		return 0;
	root = ctm_process_find(rf->p->family);
	if (!root)
		return 0;		/* it exited over an hour ago, so it has no deputy either */
	if (ctm_rfiles_of(root) && !cmpxchg(&rf->root, NULL, root))
		return 0;
	ctm_process_put(root);
	return rf->root ? 0 : -ENOMEM;
}

struct file_copy {
	struct file *file;
	u64 handle;
};

/* Fills @v with references to the exported files and returns their number. */
static unsigned int copy_files(struct ctm_rfiles *rf, struct file_copy *v, unsigned int room)
{
	struct ctm_hfile *hf;
	unsigned int n = 0;

	spin_lock(&rf->lock);
	list_for_each_entry(hf, &rf->files, link) {
		if (n == room)
			break;
		if (hf->view_inode)
			continue;
		v[n].file = get_file(hf->file);
		v[n++].handle = hf->handle;
	}
	spin_unlock(&rf->lock);
	return n;
}

static int inherit_one(struct ctm_rfiles *rf, const struct file_copy *c)
{
	struct ctm_hfile *hf = ctm_hfile_find(rf, c->handle), *new;

	if (hf) {
		ctm_hfile_put(hf);
		return 0;
	}
	new = ctm_hfile_new(rf, c->file);
	if (!new)
		return -ENOMEM;
	new->handle = c->handle;
	spin_lock(&rf->lock);
	/* ctm_home_inherit() holds rf->send, so the handle cannot have been added meanwhile. */
	if (!rf->closed) {
		ctm_hfile_link(new);
		rf->next_handle = max(rf->next_handle, c->handle);
		new = NULL;
	}
	spin_unlock(&rf->lock);
	if (new)
		ctm_hfile_put(new);
	return 0;
}

int ctm_home_inherit(struct ctm_rfiles *rf, struct ctm_rfiles *from)
{
	unsigned int i, n = READ_ONCE(from->nfiles);
	struct file_copy *v = kvmalloc_array(n, sizeof(*v), GFP_KERNEL);
	struct mem_cgroup *own;
	int err = 0;

	if (!v)
		return -ENOMEM;
	n = copy_files(from, v, n);
	mutex_lock(&rf->send);		/* two lookups of the child can run concurrently */
	own = ctm_home_charge(rf);	/* this may be a kernel thread */
	for (i = 0; i < n && !err; i++)
		err = inherit_one(rf, &v[i]);
	set_active_memcg(own);
	mutex_unlock(&rf->send);
	for (i = 0; i < n; i++)
		ctm_fput_pipe(v[i].file);
	kvfree(v);
	return err;
}

struct ctm_hfile *ctm_hfile_find(struct ctm_rfiles *rf, u64 handle)
{
	struct ctm_hfile *hf;

	spin_lock(&rf->lock);
	hf = ctm_hfile_at(rf, handle);
	if (hf)
		kref_get(&hf->ref);
	spin_unlock(&rf->lock);
	return hf;
}

/* The lock stays with the table's file until the commit, because the restore can still fail. */
static void set_successor(struct ctm_hfile *hf, struct file *f)
{
	f = f != hf->file && ctm_file_has_lock(hf->file) ? get_file(f) : NULL;
	spin_lock(&hf->rf->lock);
	swap(hf->successor, f);
	hf->successor_pid = task_tgid_nr(current);
	spin_unlock(&hf->rf->lock);
	if (f)
		fput(f);
}

struct file *ctm_home_file(struct ctm_rfiles *rf, u64 handle, unsigned int oflags)
{
	struct ctm_hfile *hf = ctm_hfile_find(rf, handle);
	struct file *f;

	if (!hf)
		return NULL;
	ctm_hfile_flags(hf, oflags & CTM_RFILE_FLAGS);
	f = hf->view_inode && !READ_ONCE(hf->shared) && ctm_home_needs_remount(hf->file) ?
		ctm_home_remount(hf->file, hf->file->f_flags) : get_file(hf->file);
	set_successor(hf, f);
	ctm_hfile_put(hf);
	return f;
}

/* Handles CTM_RPC_FORK_FILES. Each child asks separately for any file that the reply omits. */
static int serve_files(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	unsigned int n = 0, room = *resp_len / sizeof(struct ctm_rw_known);
	struct ctm_rw_known *v = resp;
	struct ctm_hfile *hf = NULL;
	struct ctm_process *p;
	struct ctm_rfiles *rf;
	u64 gpid, after = 0;

	*resp_len = 0;
	memcpy(&gpid, req, sizeof(gpid));
	p = ctm_process_find(gpid);
	rf = p ? smp_load_acquire(&p->rfiles) : NULL;
	while (rf && n < room && (hf = ctm_hfile_next(rf, after))) {
		after = hf->handle;
		v[n].handle = cpu_to_le64(after);
		/* Use cached attributes, as CTM_RW_INFO does. */
		n += !ctm_sock_of(hf->file) && !ctm_hfile_attr(hf, &v[n].attr, AT_STATX_DONT_SYNC);
		ctm_hfile_put(hf);
	}
	ctm_process_put(p);
	*resp_len = n * sizeof(*v);
	return 0;
}

bool ctm_home_await_old_copy(struct ctm_rfiles *rf)
{
	const unsigned long end = jiffies + OLD_COPY_S * HZ;
	bool waited = false;

	while (rf->p && READ_ONCE(rf->p->here) && READ_ONCE(rf->p->committed) &&
	       time_before(jiffies, end) && !fatal_signal_pending(current)) {
		schedule_timeout_killable(1);
		waited = true;
	}
	return waited;
}

bool ctm_holds_until_closed(struct file *f)
{
	const struct inode *inode = file_inode(f);
	const struct sock *sk = ctm_sock_of(f);

	if (sk)
		return READ_ONCE(sk->sk_state) != TCP_ESTABLISHED ||
		       sk->sk_userlocks & SOCK_BINDPORT_LOCK;
	if (S_ISFIFO(inode->i_mode))
		return inode->i_sb->s_magic != PIPEFS_MAGIC;
	return ctm_file_has_lock(f);
}

void ctm_hfile_close(struct ctm_rfiles *rf, u64 handle)
{
	struct ctm_hfile *hf;

	spin_lock(&rf->lock);
	hf = ctm_hfile_at(rf, handle);
	if (hf) {
		hfile_unlink(hf);
		pass_reads_on(hf);
		remember_offset_use(hf);
	}
	spin_unlock(&rf->lock);
	if (!hf)
		return;
	if (file_count(hf->file) > 1 && ctm_holds_until_closed(hf->file))
		ctm_home_await_old_copy(rf);
	hfile_drop(hf);
}

/* Does @p run on without the files of the table, or can it do so from a checkpoint? */
static bool outlives_table(const struct ctm_process *p)
{
	if (READ_ONCE(p->ended))
		return READ_ONCE(p->exit.end) == CTM_END_DESTROYED;
	return !READ_ONCE(p->here) && !READ_ONCE(p->forking);
}

void ctm_hfile_reset_sockets(struct ctm_rfiles *rf)
{
	struct ctm_hfile *hf;
	u64 after = 0;

	while ((hf = ctm_hfile_next(rf, after))) {
		after = hf->handle;
		if (file_count(hf->file) == 1 && !READ_ONCE(hf->for_restart))
			ctm_sock_resets(hf->file);
		ctm_hfile_put(hf);
	}
}

static bool is_served(struct ctm_process *p, void *unused)
{
	/* Pairs with the cmpxchg() in ctm_rfiles_of(). */
	return smp_load_acquire(&p->rfiles) && !READ_ONCE(p->here) && !READ_ONCE(p->ended);
}

void ctm_rfiles_disconnect_sockets(void)
{
	struct ctm_process **v;
	unsigned int i, n = ctm_process_collect(is_served, NULL, &v);
	struct ctm_hfile *hf;
	u64 after;

	for (i = 0; i < n; i++)
		for (after = 0; (hf = ctm_hfile_next(v[i]->rfiles, after)); cond_resched()) {
			after = hf->handle;
			ctm_sock_disconnect(hf->file);
			ctm_hfile_put(hf);
		}
	ctm_process_collect_put(v, n);
}

void ctm_hfile_close_all(struct ctm_rfiles *rf)
{
	struct ctm_hfile *hf;

	if (rf->p && outlives_table(rf->p))
		ctm_hfile_reset_sockets(rf);
	do {
		spin_lock(&rf->lock);
		hf = list_first_entry_or_null(&rf->files, struct ctm_hfile, link);
		if (hf)
			hfile_unlink(hf);
		spin_unlock(&rf->lock);
		if (hf)
			hfile_drop(hf);
	} while (hf);
}

const struct ctm_rpc_handler ctm_remote_rpcs[] = {
	{ CTM_RPC_FORK_FILES,	sizeof(u64),	serve_files },
	{ CTM_RPC_LOCKS,	sizeof(struct ctm_locks_call),	ctm_hlock_serve_list },
	{ }
};
