// SPDX-License-Identifier: GPL-2.0
/*
 * Keeps a process's files on NFS coherent, although the process uses more than one NFS client.
 *
 * A client caches names and attributes for up to a minute. They expire early when a process
 * arrives, and when one has ended elsewhere.
 *
 * NFS cannot append: a client writes at what it takes for the end of the file. A host therefore
 * gets a lease from the process's home before it appends. Home first recalls the lease from its
 * last holder, which sends its data to the server. Every program at home recalls it too. A file
 * that only one node appends to costs one RPC for each LEASE.
 *
 * Nothing here is active until the NFS client is loaded. From then on, the module keeps it loaded.
 */
#include <linux/hashtable.h>
#include <linux/module.h>
#include <linux/pagemap.h>

#include "base/redirect.h"
#include "compat/compat.h"
#include "net/peers.h"
#include "process/format.h"
#include "process/route.h"
#include "remote/nfs_internal.h"

#define STUCK		(60 * HZ)
#define SWEEP_WAIT	(5 * HZ)
#define LEASE		(5 * HZ)	/* on a host; home waits twice as long for a silent one */
#define FRESH		(HZ / 10)	/* attributes that count as present ones */
#define LEASES_MAX	65536
#define CALL_MS		CTM_NFS_CALL_MS

/**
 * struct lease - the right to append to a file, as its holder or as the home knows it
 * @link: in @leases
 * @id: the file, and the serial of the last request
 * @home: the node that grants the lease
 * @holder: at home: the node that has it, or 0
 * @until: when it lapses, in jiffies
 * @busy: a task has claimed the entry. Only that task may free it.
 */
struct lease {
	struct hlist_node link;
	struct ctm_nfs_lease_call id;
	u32 home, holder;
	unsigned long until;
	bool busy;
};

/* A write in progress. */
struct append {
	struct list_head link;
	struct ctm_nfs_lease_call id;
};

/* The lock protects the leases and the list of appends. */
static DEFINE_SPINLOCK(lock);
static DEFINE_HASHTABLE(leases, 8);
static unsigned int lease_count;
static LIST_HEAD(appends);
static DECLARE_WAIT_QUEUE_HEAD(changed);

static const char *const type_names[] = { "nfs_fs_type", "nfs4_fs_type" };
static struct file_system_type *types[ARRAY_SIZE(type_names)];	/* references, once attached */

static void each_super(void (*fn)(struct super_block *sb, void *arg), void *arg)
{
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(types); i++)
		if (READ_ONCE(types[i]))
			iterate_supers_type(types[i], fn, arg);
}

/* ---- one file ---- */

/*
 * The client then behaves as if the time that it may cache the attributes had passed. That is not
 * enough for a directory that can be delegated: with a new delegation, the client ignores what has
 * changed since the last one. Its names are invalidated as by nfs_force_lookup_revalidate().
 */
static void expire_inode(struct inode *inode)
{
	spin_lock(&inode->i_lock);
	NFS_I(inode)->read_cache_jiffies = jiffies - NFS_MAXATTRTIMEO(inode) - 1;
	if (S_ISDIR(inode->i_mode) && nfs_server_capable(inode, CTM_NFS_CAP_DIR_DELEG)) {
		NFS_I(inode)->cache_change_attribute += 2;
		NFS_I(inode)->cache_validity |= NFS_INO_INVALID_DATA;
	}
	spin_unlock(&inode->i_lock);
}

void ctm_nfs_expire_directory(struct inode *dir)
{
	if (time_after(jiffies, READ_ONCE(NFS_I(dir)->read_cache_jiffies) + FRESH))
		expire_inode(dir);
}

/* The client would write the whole last page, with zeros where another node has appended. */
static void settle_inode(struct inode *inode, void *unused)
{
	filemap_write_and_wait(inode->i_mapping);	/* the writer gets the error too */
	invalidate_inode_pages2_range(inode->i_mapping, i_size_read(inode) >> PAGE_SHIFT, -1);
	expire_inode(inode);
}

struct visit {
	const struct ctm_nfs_file *id;
	void (*fn)(struct inode *inode, void *arg);
	void *arg;
};

static void visit_in(struct super_block *sb, void *arg)
{
	const struct visit *v = arg;
	const struct ctm_nfs_file here = ctm_nfs_file_of(sb, v->id->ino);
	struct inode *inode = ctm_nfs_same_file(v->id, &here) ? ilookup(sb, here.ino) : NULL;

	if (inode && S_ISREG(inode->i_mode))
		v->fn(inode, v->arg);
	iput(inode);
}

void ctm_nfs_visit(const struct ctm_nfs_file *id, void (*fn)(struct inode *inode, void *arg),
		   void *arg)
{
	each_super(visit_in, &(struct visit){ id, fn, arg });
}

static bool is_appending(const struct ctm_nfs_lease_call *id)
{
	const struct append *a;

	lockdep_assert_held(&lock);
	list_for_each_entry(a, &appends, link)
		if (ctm_nfs_same_file(&a->id.file, &id->file))
			return true;
	return false;
}

static bool is_idle(const struct ctm_nfs_lease_call *id)
{
	bool ret;

	spin_lock(&lock);
	ret = !is_appending(id);
	spin_unlock(&lock);
	return ret;
}

/* Send this node's appends to the server. The caller keeps new ones from starting. */
static int settle_file(struct ctm_nfs_lease_call *id)
{
	bool idle = wait_event_timeout(changed, is_idle(id), msecs_to_jiffies(CALL_MS));

	ctm_nfs_visit(&id->file, settle_inode, NULL);
	return idle ? 0 : -EAGAIN;
}

/* ---- the table of leases ---- */

static void drop_lapsed(struct work_struct *work);
static DECLARE_DELAYED_WORK(dropper, drop_lapsed);

static struct lease *find_lease(const struct ctm_nfs_lease_call *id, u32 home)
{
	struct lease *l;

	lockdep_assert_held(&lock);
	hash_for_each_possible(leases, l, link, id->file.ino)
		if (l->home == home && ctm_nfs_same_file(&l->id.file, &id->file))
			return l;
	return NULL;
}

static struct lease *try_claim(const struct ctm_nfs_lease_call *id, u32 home, struct lease **spare)
{
	struct lease *l;

	spin_lock(&lock);
	l = find_lease(id, home);
	if (!l && lease_count < LEASES_MAX) {
		swap(l, *spare);
		*l = (struct lease){ .id = *id, .home = home, .until = jiffies };
		hash_add(leases, &l->link, id->file.ino);
		lease_count++;
	}
	if (l && l->busy)
		l = NULL;
	if (l)
		l->busy = true;
	spin_unlock(&lock);
	return l;
}

/* Find or make an entry, and claim it. Returns NULL if the caller has to try again. */
static struct lease *claim(const struct ctm_nfs_lease_call *id, u32 home)
{
	struct lease *spare = kmalloc(sizeof(*spare), GFP_KERNEL), *l = NULL;

	if (spare)
		wait_event_killable_timeout(changed, (l = try_claim(id, home, &spare)),
					    msecs_to_jiffies(CALL_MS));
	kfree(spare);
	return l;
}

/* End a claim. With @drop the entry is freed. With @a, that append begins in the same moment. */
static void unclaim(struct lease *l, bool drop, struct append *a)
{
	spin_lock(&lock);
	l->busy = false;
	if (a)
		list_add(&a->link, &appends);
	if (drop) {
		hash_del(&l->link);
		lease_count--;
		kfree(l);
	}
	spin_unlock(&lock);
	wake_up_all(&changed);
	if (!drop)
		queue_delayed_work(system_long_wq, &dropper, LEASE);
}

/* At home, with @l claimed. A live holder may need long to send its data, and is waited for. */
static int recall_lease(struct lease *l)
{
	struct ctm_peer_info peer;

	if (l->holder &&
	    ctm_rpc(l->holder, CTM_RPC_NFS_RECALL, &l->id, sizeof(l->id), NULL, NULL, CALL_MS) &&
	    (time_before(jiffies, l->until) ||
	     (!ctm_peer_by_id(l->holder, &peer) && peer.state == CTM_PEER_ALIVE)))
		return -EAGAIN;
	l->holder = 0;
	return 0;
}

static struct lease *claim_lapsed(unsigned int bucket)
{
	struct lease *l;

	spin_lock(&lock);
	hlist_for_each_entry(l, &leases[bucket], link)
		if (!l->busy && time_after_eq(jiffies, l->until) && !is_appending(&l->id))
			break;
	if (l)
		l->busy = true;
	spin_unlock(&lock);
	return l;
}

static void drop_lapsed(struct work_struct *work)
{
	unsigned int bucket;
	struct lease *l;

	for (bucket = 0; bucket < HASH_SIZE(leases); bucket++) {
		while ((l = claim_lapsed(bucket))) {
			bool kept = recall_lease(l);

			if (kept)
				l->until = jiffies + LEASE;
			else
				settle_file(&l->id);
			unclaim(l, !kept, NULL);
		}
	}
	if (READ_ONCE(lease_count))
		queue_delayed_work(system_long_wq, &dropper, HZ);
}

/* ---- appending ---- */

/* On a host, with @l claimed. */
static int request_lease(struct lease *l)
{
	unsigned long asked = jiffies;
	int err;

	spin_lock(&lock);
	l->id.serial = ktime_get_ns();
	spin_unlock(&lock);
	wake_up_all(&changed);		/* see try_end_lease() */
	err = ctm_rpc(l->home, CTM_RPC_NFS_LEASE, &l->id, sizeof(l->id), NULL, NULL, 3 * CALL_MS);
	WRITE_ONCE(l->until, err ? asked : asked + LEASE);
	return err;
}

/* Put @a on the list when this node may append. Returns 0, -EAGAIN, or the error of an RPC. */
static int try_begin(struct append *a, u32 home, struct inode *inode)
{
	bool at_home = home == ctm_node_id(), may;
	struct lease *l;
	int err;

	spin_lock(&lock);
	l = find_lease(&a->id, home);
	may = at_home ? !l : l && !l->busy && time_before(jiffies, l->until);
	if (may)
		list_add(&a->link, &appends);
	spin_unlock(&lock);
	if (may)
		return 0;
	l = claim(&a->id, home);
	if (!l)
		return -EAGAIN;
	may = !at_home && time_before(jiffies, l->until);	/* another task has just got it */
	err = may ? 0 : at_home ? recall_lease(l) : request_lease(l);
	if (!may && !err)
		settle_inode(inode, NULL);
	unclaim(l, at_home && !err, err ? NULL : a);
	return err;
}

/* A process waits for its home. Other programs wait for a dead host until its lease has lapsed. */
static int begin_append(struct append *a, struct inode *inode)
{
	struct ctm_process *p = ctm_process_of_task(current);
	bool again;
	int err;

	do {
		err = try_begin(a, p ? ctm_home_of(p->gpid) : ctm_node_id(), inode);
		again = p && ctm_await_home(p, &err);
		if (err && signal_pending(current))
			err = -ERESTARTSYS;
		else if (err == -EAGAIN)
			schedule_timeout_interruptible(HZ / 20);
	} while (err != -ERESTARTSYS && (again || err == -EAGAIN));
	if (p && err == -EHOSTUNREACH)
		ctm_process_harmed(p);
	else if (p && err && err != -ERESTARTSYS)	/* few programs check each write */
		ctm_process_add_flags(p, CTM_ADOPT_FILE_LOSS);
	ctm_process_put(p);
	return err == -ERESTARTSYS ? restart_syscall() : err ? -EIO : 0;
}

static ssize_t append_instead(struct kiocb *iocb, struct iov_iter *from)
{
	ssize_t (*write)(struct kiocb *iocb, struct iov_iter *from, u64 pass);
	struct inode *inode = file_inode(iocb->ki_filp);
	struct append a = { .id.file = ctm_nfs_file_of(inode->i_sb, inode->i_ino) };
	ssize_t ret = begin_append(&a, inode);

	if (ret)
		return ctm_redirect_end(ret);
	write = (void *)iocb->ki_filp->f_op->write_iter;
	ret = write(iocb, from, CTM_PASS);
	spin_lock(&lock);
	list_del(&a.link);
	spin_unlock(&lock);
	wake_up_all(&changed);
	return ctm_redirect_end(ret);
}

static int on_write(struct kprobe *kp, struct pt_regs *regs)
{
	return !ctm_passes(regs->dx) && ((struct kiocb *)regs->di)->ki_flags & IOCB_APPEND &&
	       ctm_redirect(regs, append_instead);
}
NOKPROBE_SYMBOL(on_write);

/*
 * nfs_open.c cannot keep a file that a third node removes, or that the home removes while it is cut
 * off. The job then lacks its input, and a shell takes the error for the end.
 */
static ssize_t read_instead(struct kiocb *iocb, struct iov_iter *to)
{
	ssize_t (*read)(struct kiocb *iocb, struct iov_iter *to, u64 pass);
	struct file *f = iocb->ki_filp;
	struct ctm_process *p = NULL;
	ssize_t ret;

	read = (void *)f->f_op->read_iter;
	ret = read(iocb, to, CTM_PASS);
	if (ret < 0 && ret != -EIOCBQUEUED && NFS_STALE(file_inode(f)))
		p = ctm_process_of_task(current);
	if (p) {
		pr_warn_ratelimited("continuum: process %s: its open file %pD was removed from the NFS server, so its exit status cannot be 0\n",
				    ctm_gpid_string(p->gpid), f);
		ctm_process_add_flags(p, CTM_ADOPT_FILE_LOSS);
	}
	ctm_process_put(p);
	return ctm_redirect_end(ret);
}

static int on_read(struct kprobe *kp, struct pt_regs *regs)
{
	return !ctm_passes(regs->dx) && ctm_current_is_guest() && ctm_redirect(regs, read_instead);
}
NOKPROBE_SYMBOL(on_read);

CTM_DEFINE_REDIRECTS(redirects, CTM_PROBE("nfs_file_write", on_write),
		     CTM_PROBE("nfs_file_read", on_read));

static int on_page_write(struct kprobe *kp, struct pt_regs *regs)
{
	struct ctm_process *p;

	rcu_read_lock();
	p = ctm_process_under(current);
	if (p)
		WRITE_ONCE(p->mapped_nfs, true);
	rcu_read_unlock();
	return 0;
}
NOKPROBE_SYMBOL(on_page_write);

CTM_DEFINE_REDIRECTS(page_writes, CTM_PROBE("nfs_vm_page_mkwrite", on_page_write));
static u64 watched_since = U64_MAX;	/* ktime ns: when that probe was armed */

bool ctm_nfs_attach(void)
{
	static DEFINE_MUTEX(attach_lock);
	unsigned int i;

	mutex_lock(&attach_lock);
	if (!types[0]) {
		for (i = 0; i < ARRAY_SIZE(types) && (!i || types[0]); i++)
			WRITE_ONCE(types[i], __symbol_get(type_names[i]));
		if (types[0]) {
			ctm_redirects_try(&redirects, "NFS",
					  "appends from several nodes can overwrite each other");
			ctm_redirects_try(&page_writes, "mappings on NFS",
					  "a server that is down can hold up jobs that do not use it");
			ctm_nfs_open_attach();
		}
		if (page_writes.armed)
			WRITE_ONCE(watched_since, ktime_get_ns());
	}
	mutex_unlock(&attach_lock);
	return READ_ONCE(types[0]);
}

/* ---- requests ---- */

static int serve_lease(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct ctm_nfs_lease_call *call = req;
	struct lease *l;
	int err = 0;

	*resp_len = 0;
	ctm_nfs_attach();
	l = claim(call, ctm_node_id());
	if (!l)
		return -EAGAIN;
	if (l->holder != from)
		err = recall_lease(l) ?: settle_file(&l->id);
	if (!err) {
		if (l->holder != from || call->serial > l->id.serial)	/* or it is overtaken */
			l->id.serial = call->serial;
		l->holder = from;
		l->until = jiffies + 2 * LEASE;
	}
	unclaim(l, false, NULL);
	return err;
}

/* A recall can overtake the reply that grants the lease. It then waits for the first append. */
static bool try_end_lease(const struct ctm_nfs_lease_call *id, u32 home)
{
	struct lease *l;
	bool early;

	spin_lock(&lock);
	l = find_lease(id, home);
	early = l && l->busy && l->id.serial == id->serial;
	if (l && !early)
		l->until = jiffies;
	spin_unlock(&lock);
	return !early;
}

static int serve_recall(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	struct ctm_nfs_lease_call id = *(const struct ctm_nfs_lease_call *)req;

	*resp_len = 0;
	if (!wait_event_timeout(changed, try_end_lease(&id, from), msecs_to_jiffies(CALL_MS)))
		return -EAGAIN;
	return settle_file(&id);
}

const struct ctm_rpc_handler ctm_nfs_rpcs[] = {
	{ CTM_RPC_NFS_LEASE,	sizeof(struct ctm_nfs_lease_call),	serve_lease },
	{ CTM_RPC_NFS_RECALL,	sizeof(struct ctm_nfs_lease_call),	serve_recall },
	{ CTM_RPC_NFS_OPENED,	CTM_RPC_ANY_SIZE,			ctm_nfs_serve_opened },
	{ CTM_RPC_NFS_IS_OPEN,	sizeof(struct ctm_nfs_file),		ctm_nfs_serve_is_open },
	{ }
};

/* ---- all files ---- */

/**
 * struct sweep - a pass over the cached inodes. A worker makes it, as a server may be down.
 * @work: makes the pass
 * @fn: handles one inode; see each_inode()
 * @asked: counts the requests
 * @done: the last request that has been served
 * @began: when the present pass began, or 0
 */
struct sweep {
	struct work_struct work;
	bool (*fn)(struct inode *inode, void *arg);
	atomic64_t asked;
	s64 done;
	unsigned long began;
};

static bool is_closed_and_dirty(struct inode *inode, void *unused)
{
	return !inode_is_open_for_write(inode) &&
	       (mapping_tagged(inode->i_mapping, PAGECACHE_TAG_DIRTY) ||
		mapping_tagged(inode->i_mapping, PAGECACHE_TAG_WRITEBACK));
}

/*
 * @visit runs under a spinlock, and returns true to have the inode written. A reference keeps an
 * inode on the list while the lock is dropped, as in drop_pagecache_sb().
 */
static void each_inode(struct super_block *sb, bool (*visit)(struct inode *inode, void *arg),
		       void *arg)
{
	struct inode *inode, *held = NULL;

	spin_lock(&sb->s_inode_list_lock);
	list_for_each_entry(inode, &sb->s_inodes, i_sb_list) {
		bool write = visit(inode, arg);

		if (!(write || need_resched()) || !igrab(inode))
			continue;
		spin_unlock(&sb->s_inode_list_lock);
		iput(held);
		held = inode;
		if (write)
			filemap_write_and_wait(inode->i_mapping);
		cond_resched();
		spin_lock(&sb->s_inode_list_lock);
	}
	spin_unlock(&sb->s_inode_list_lock);
	iput(held);
}

static bool visit_to_expire(struct inode *inode, void *unused)
{
	expire_inode(inode);
	return false;
}

struct walk {
	bool (*fn)(struct inode *inode, void *arg);
	void *arg;
};

static void walk_super(struct super_block *sb, void *arg)
{
	const struct walk *w = arg;

	each_inode(sb, w->fn, w->arg);
}

void ctm_nfs_each_inode(bool (*fn)(struct inode *inode, void *arg), void *arg)
{
	each_super(walk_super, &(struct walk){ fn, arg });
}

static void make_pass(struct work_struct *work)
{
	struct sweep *s = container_of(work, struct sweep, work);
	s64 asked = atomic64_read(&s->asked);

	WRITE_ONCE(s->began, jiffies | 1);
	ctm_nfs_each_inode(s->fn, NULL);
	WRITE_ONCE(s->began, 0);
	WRITE_ONCE(s->done, asked);
	wake_up_all(&changed);
}

static struct sweep expiry = { __WORK_INITIALIZER(expiry.work, make_pass), visit_to_expire };
static struct sweep output = { __WORK_INITIALIZER(output.work, make_pass), is_closed_and_dirty };

/* Return false if the pass is late. */
static bool await_pass(struct sweep *s)
{
	unsigned long began = READ_ONCE(s->began);
	s64 ticket;

	if (!ctm_nfs_attach())
		return true;
	ticket = atomic64_inc_return(&s->asked);
	queue_work(system_long_wq, &s->work);
	return (!began || time_before(jiffies, began + SWEEP_WAIT)) &&
	       wait_event_timeout(changed, READ_ONCE(s->done) >= ticket, SWEEP_WAIT);
}

static void warn_of_server(void)
{
	pr_warn_ratelimited("continuum: an NFS server is slow or down: a job may see its files out of date\n");
}

/* For each uid: when a closed file of that owner was last found dirty, in jiffies. */
static DEFINE_XARRAY(unsent);

static bool note_unsent(struct inode *inode, void *unused)
{
	if (is_closed_and_dirty(inode, NULL))
		xa_store(&unsent, __kuid_val(inode->i_uid), xa_mk_value(jiffies), GFP_ATOMIC);
	return false;
}

static struct sweep census = { __WORK_INITIALIZER(census.work, make_pass), note_unsent };

bool ctm_nfs_has_mapped(const struct ctm_process *p)
{
	return READ_ONCE(p->mapped_nfs) ||
	       (ctm_nfs_attach() && p->here_since < READ_ONCE(watched_since));
}

/* A file must not hold up the processes of other users, nor those that cannot have written it. */
bool ctm_nfs_publish(const struct ctm_process *p)
{
	unsigned long asked;

	if (await_pass(&output))
		return true;
	warn_of_server();
	if (!ctm_nfs_has_mapped(p))
		return true;
	asked = jiffies;
	await_pass(&census);
	return xa_to_value(xa_load(&unsent, p->uid)) < asked;
}

bool ctm_nfs_is_stuck(void)
{
	unsigned long began = READ_ONCE(output.began);

	return began && time_after(jiffies, began + STUCK);
}

void ctm_nfs_expire(void)
{
	if (!await_pass(&expiry))
		warn_of_server();
}

bool ctm_nfs_locks_locally(const struct super_block *sb, bool is_flock)
{
	return sb->s_magic == NFS_SUPER_MAGIC &&
	       NFS_SB(sb)->flags & (is_flock ? NFS_MOUNT_LOCAL_FLOCK : NFS_MOUNT_LOCAL_FCNTL);
}

bool ctm_nfs_finds_holes(const struct super_block *sb)
{
	return sb->s_magic == NFS_SUPER_MAGIC && NFS_SB(sb)->caps & NFS_CAP_SEEK;
}

void ctm_nfs_exit(void)
{
	struct hlist_node *next;
	struct lease *l;
	unsigned int i;

	ctm_nfs_open_exit();
	ctm_redirects_unregister(&redirects);
	ctm_redirects_unregister(&page_writes);
	cancel_work_sync(&expiry.work);
	cancel_work_sync(&output.work);
	cancel_work_sync(&census.work);
	xa_destroy(&unsent);
	cancel_delayed_work_sync(&dropper);
	hash_for_each_safe(leases, i, next, l, link)
		kfree(l);
	for (i = 0; i < ARRAY_SIZE(types); i++)
		if (types[i])
			__symbol_put(type_names[i]);
}
