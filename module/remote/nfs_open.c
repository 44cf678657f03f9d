// SPDX-License-Identifier: GPL-2.0
/*
 * Keeps a file on NFS that a program at home removes while a process has it open on another node.
 *
 * The server deletes such a file at once. A client prevents that for its own open files: it renames
 * one to .nfsXXXX, and removes it when the last reference to the dentry is gone. So each host
 * reports the files that its guests have open. Before the home removes one of those, it asks
 * whether that is still so. It then holds a reference to the dentry until no host has the file
 * open.
 */
#include <linux/hashtable.h>
#include <linux/llist.h>

#include "base/redirect.h"
#include "compat/compat.h"
#include "net/peers.h"
#include "process/route.h"
#include "remote/nfs_internal.h"

#define USER_FILES_MAX	4096		/* on a host */
#define USER_BITS	8		/* users whose uids have the same hash share that */
#define HOME_FILES_MAX	(1u << 20)
#define HANDOVER_MS	500		/* for the next host of a process to report its files */
#define BATCH		256
#define DELAY		(HZ / 50)	/* most files are closed again by then */
#define RENEW		(10 * HZ)
#define POLL		(2 * HZ)

/**
 * struct open_file - a file that a guest has open, as its host or as the home knows it
 * @link: in @opened or in @reported
 * @queued: in @fresh
 * @id: the file
 * @node: the other side
 * @uid: on a host: the user of the guest
 * @arrived: in @fresh: this stands for all files of a guest that has just come
 * @seen: at home: when the host has last confirmed it, in jiffies
 * @asked: at home: the last pass that has dealt with it
 * @held: at home: the renamed dentry, with an active reference to its file system, or NULL
 * @closed: at home: since when the host has said so, or 0. The next host may yet report the file.
 */
struct open_file {
	struct hlist_node link;
	struct llist_node queued;
	struct ctm_nfs_file id;
	u32 node;
	u32 uid;
	bool arrived;
	unsigned long seen, closed;
	s64 asked;
	struct dentry *held;
};

static bool is_alive(u32 node)
{
	struct ctm_peer_info peer;

	return !ctm_peer_by_id(node, &peer) && peer.state == CTM_PEER_ALIVE;
}

/* With @node 0, find an entry of any node. */
static struct open_file *find_file(struct hlist_head *bucket, const struct ctm_nfs_file *id,
				   u32 node)
{
	struct open_file *f;

	hlist_for_each_entry(f, bucket, link)
		if (ctm_nfs_same_file(&f->id, id) && (!node || f->node == node))
			return f;
	return NULL;
}

#define bucket_of(table, id)	(&(table)[hash_min((id)->ino, HASH_BITS(table))])

/* ---- the host ---- */

static void report_files(struct work_struct *work);
static DECLARE_DELAYED_WORK(reporter, report_files);
static DECLARE_DELAYED_WORK(renewer, report_files);
static DEFINE_MUTEX(opened_lock);	/* for @opened and @batch */
static DEFINE_HASHTABLE(opened, 10);
static bool watches_opens;
static LLIST_HEAD(fresh);
static atomic_t user_files[1 << USER_BITS];	/* including those in @fresh */
static struct { u32 home, count; struct ctm_nfs_file id[BATCH]; } batch;

static atomic_t *files_of(u32 uid)
{
	return &user_files[hash_32(uid, USER_BITS)];
}

static void queue_file(const struct open_file *like)
{
	struct open_file *f = !like->arrived && atomic_read(files_of(like->uid)) >= USER_FILES_MAX ?
			      NULL : kmemdup(like, sizeof(*f), GFP_NOWAIT | __GFP_NOWARN);

	if (!f)
		return;
	atomic_inc(files_of(f->uid));
	llist_add(&f->queued, &fresh);
	queue_delayed_work(system_long_wq, &reporter, DELAY);
}

static void free_opened(struct open_file *f)
{
	atomic_dec(files_of(f->uid));
	kfree(f);
}

static void note_open(const struct inode *inode, u32 home, u32 uid)
{
	queue_file(&(struct open_file){
		.id = ctm_nfs_file_of(inode->i_sb, inode->i_ino), .node = home, .uid = uid,
	});
}

static int on_open(struct kprobe *kp, struct pt_regs *regs)
{
	const struct inode *inode = file_inode((struct file *)regs->di);
	const struct ctm_process *p;

	if (inode->i_sb->s_magic != NFS_SUPER_MAGIC || !S_ISREG(inode->i_mode))
		return 0;
	rcu_read_lock();
	p = ctm_process_under(current);
	if (p && !ctm_process_is_home(p))
		note_open(inode, ctm_home_of(p->gpid), READ_ONCE(p->uid));
	rcu_read_unlock();
	return 0;
}
NOKPROBE_SYMBOL(on_open);

void ctm_nfs_arrived(const struct ctm_process *p, u32 uid)
{
	if (READ_ONCE(watches_opens) && !ctm_process_is_home(p))
		queue_file(&(struct open_file){
			.node = ctm_home_of(p->gpid), .uid = uid, .arrived = true,
		});
}

/* The client does not know who has a file open. A job of root may have members of any user. */
static bool note_restored(struct inode *inode, void *arg)
{
	const struct open_file *arrival = arg;
	const struct nfs_open_context *ctx;
	bool found = false;

	if (!S_ISREG(inode->i_mode))
		return false;
	spin_lock(&inode->i_lock);
	list_for_each_entry(ctx, &NFS_I(inode)->open_files, list)
		found |= !arrival->uid || __kuid_val(ctx->cred->fsuid) == arrival->uid;
	spin_unlock(&inode->i_lock);
	if (found)
		note_open(inode, arrival->node, arrival->uid);
	return false;
}

/* An open file has two references. The only one to a renamed file is this node's own hold. */
static void note_use(struct inode *inode, void *arg)
{
	struct dentry *alias;
	bool *used = arg;

	spin_lock(&inode->i_lock);
	for_each_alias(alias, inode) {
		if ((int)d_count(alias) > !!(alias->d_flags & DCACHE_NFSFS_RENAMED))
			*used = true;
	}
	spin_unlock(&inode->i_lock);
}

/* Other programs count too. That only keeps the file for longer. */
static bool is_open_here(const struct ctm_nfs_file *id)
{
	bool used = false;

	ctm_nfs_visit(id, note_use, &used);
	return used;
}

/* The next renewal makes up for a report that is lost. */
static void send_batch(void)
{
	if (batch.count && is_alive(batch.home))
		ctm_rpc(batch.home, CTM_RPC_NFS_OPENED, batch.id, batch.count * sizeof(*batch.id),
			NULL, NULL, CTM_NFS_CALL_MS);
	batch.count = 0;
}

static void forget_opened(struct open_file *f)
{
	hash_del(&f->link);
	free_opened(f);
}

static void report_or_forget(struct open_file *f)
{
	cond_resched();
	if (!is_open_here(&f->id)) {
		forget_opened(f);
		return;
	}
	if (batch.count == BATCH || batch.home != f->node)
		send_batch();
	batch.home = f->node;
	batch.id[batch.count++] = f->id;
}

/* The children of a fork arrive by the hundred. One search finds the files of all. */
static void take_arrival(struct open_file *f, struct open_file *last)
{
	if (f->node != last->node || f->uid != last->uid)
		ctm_nfs_each_inode(note_restored, f);
	*last = *f;
	free_opened(f);
}

static void report_files(struct work_struct *work)
{
	struct open_file *f, *next, *old, last = { };
	struct hlist_node *after;
	unsigned int i;

	mutex_lock(&opened_lock);
	if (!READ_ONCE(watches_opens))
		goto out;
	if (work == &renewer.work)
		hash_for_each_safe(opened, i, after, f, link)
			report_or_forget(f);
	llist_for_each_entry_safe(f, next, llist_del_all(&fresh), queued) {
		if (f->arrived) {
			take_arrival(f, &last);
			continue;
		}
		old = find_file(bucket_of(opened, &f->id), &f->id, f->node);
		if (old)
			forget_opened(old);
		hash_add(opened, &f->link, f->id.ino);
		report_or_forget(f);
	}
	send_batch();
	if (!hash_empty(opened))
		queue_delayed_work(system_long_wq, &renewer, RENEW);
out:
	mutex_unlock(&opened_lock);
}

static bool is_old_copy(struct ctm_process *p, void *home)
{
	return READ_ONCE(p->here) && READ_ONCE(p->committed) &&
	       ctm_home_of(p->gpid) == *(u32 *)home;
}

static bool has_old_copy_from(u32 home)
{
	struct ctm_process **v;
	unsigned int n = ctm_process_collect(is_old_copy, &home, &v);

	ctm_process_collect_put(v, n);
	return n;
}

/* A job that has just gone home may be removing its own file, which its old copy still has open. */
int ctm_nfs_serve_is_open(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const unsigned long end = jiffies + msecs_to_jiffies(CTM_NFS_CALL_MS / 2);

	*resp_len = 0;
	if (!is_open_here(req))
		return -ENOENT;
	if (!has_old_copy_from(from))
		return 0;
	while (has_old_copy_from(from) && time_before(jiffies, end))
		msleep(20);
	return is_open_here(req) ? 0 : -ENOENT;
}

/* ---- the home ---- */

static void poll_hosts(struct work_struct *work);
static DECLARE_DELAYED_WORK(poller, poll_hosts);
static DEFINE_MUTEX(reported_lock);	/* nothing waits for another node while it is held */
static DEFINE_HASHTABLE(reported, 10);
static unsigned int reported_count;
static atomic_t held_count;

static struct open_file *find_reported(const struct ctm_nfs_file *id, u32 node)
{
	lockdep_assert_held(&reported_lock);
	return find_file(bucket_of(reported, id), id, node);
}

static struct open_file *add_reported(const struct ctm_nfs_file *id, u32 node)
{
	struct open_file *f = NULL;

	if (reported_count < HOME_FILES_MAX)
		f = kzalloc(sizeof(*f), GFP_KERNEL);
	if (!f)
		return NULL;
	f->id = *id;
	f->node = node;
	hash_add(reported, &f->link, id->ino);
	WRITE_ONCE(reported_count, reported_count + 1);
	return f;
}

int ctm_nfs_serve_opened(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct ctm_nfs_file *id = req, *end = id + len / sizeof(*id);
	struct open_file *f;

	*resp_len = 0;
	if (len % sizeof(*id))
		return -EBADMSG;
	if (!ctm_nfs_attach())
		return 0;
	mutex_lock(&reported_lock);
	for (; id < end; id++) {
		f = find_reported(id, from) ?: add_reported(id, from);
		if (f)
			f->seen = jiffies;
	}
	mutex_unlock(&reported_lock);
	queue_delayed_work(system_long_wq, &poller, POLL);
	return 0;
}

static void release_dentry(struct dentry *d)
{
	struct super_block *sb = d->d_sb;

	dput(d);
	deactivate_super(sb);
	atomic_dec(&held_count);
}

/* Free @f, and unlock. Another host that has the file open takes over the dentry. */
static void drop_and_unlock(struct open_file *f)
{
	struct open_file *heir;

	hash_del(&f->link);
	WRITE_ONCE(reported_count, reported_count - 1);
	heir = find_reported(&f->id, 0);
	if (heir && !heir->held)
		swap(heir->held, f->held);
	mutex_unlock(&reported_lock);
	if (f->held)
		release_dentry(f->held);
	kfree(f);
}

/* Ask the host of @f, without the lock meanwhile. Return the entry, or NULL if it has gone. */
static struct open_file *ask_host(const struct open_file *f, int *answer)
{
	const struct ctm_nfs_file id = f->id;
	const u32 node = f->node;

	mutex_unlock(&reported_lock);
	*answer = !is_alive(node) ? -EHOSTUNREACH :
		  ctm_rpc(node, CTM_RPC_NFS_IS_OPEN, &id, sizeof(id), NULL, NULL, CTM_NFS_CALL_MS);
	mutex_lock(&reported_lock);
	return find_reported(&id, node);
}

/**
 * struct pass - a pass over the files that are held
 * @number: rises with each pass
 * @ended_on: a process has just ended on this node, and only its files count; or 0
 * @until: in that case, the deadline in jiffies
 * @has_closed: the pass has left a file that its host has closed
 */
struct pass {
	s64 number;
	u32 ended_on;
	unsigned long until;
	bool has_closed;
};

/* Return an entry that is no longer needed, or NULL. A host that is cut off may come back. */
static struct open_file *find_unneeded(struct hlist_head *bucket, struct pass *pass)
{
	struct open_file *f;
	int answer;

again:
	hlist_for_each_entry(f, bucket, link) {
		if ((jiffies - f->seen) / HZ > 3 * RENEW / HZ + (f->held ? ctm_home_timeout() : 0))
			return f;
		if (!f->held || f->asked >= pass->number ||
		    (pass->ended_on &&
		     (f->node != pass->ended_on || time_after(jiffies, pass->until))))
			continue;
		f->asked = pass->number;
		f = ask_host(f, &answer);
		if (f && answer == -ENOENT && f->closed &&
		    time_after_eq(jiffies, f->closed + msecs_to_jiffies(HANDOVER_MS)))
			return f;
		if (f)
			f->closed = answer == -ENOENT ? f->closed ?: jiffies ?: 1 : 0;
		pass->has_closed |= f && f->closed;
		goto again;
	}
	return NULL;
}

static bool make_pass(u32 ended_on)
{
	static atomic64_t passes;
	struct pass pass = {
		atomic64_inc_return(&passes), ended_on, jiffies + msecs_to_jiffies(CTM_NFS_CALL_MS),
	};
	struct open_file *f;
	unsigned int i = 0;

	while (i < HASH_SIZE(reported) && (!ended_on || atomic_read(&held_count))) {
		mutex_lock(&reported_lock);
		f = find_unneeded(&reported[i], &pass);
		if (f) {
			drop_and_unlock(f);
		} else {
			mutex_unlock(&reported_lock);
			i++;
		}
		cond_resched();
	}
	return pass.has_closed;
}

void ctm_nfs_release(u32 ended_on)
{
	if (!make_pass(ended_on))
		return;
	msleep(HANDOVER_MS);
	make_pass(ended_on);
}

static void poll_hosts(struct work_struct *work)
{
	make_pass(0);
	if (READ_ONCE(reported_count))
		queue_delayed_work(system_long_wq, &poller, POLL);
}

/*
 * Before @d is removed: take a reference if a host has the file open. A silent host does not count,
 * because a restart must be able to take back the files of a job whose host was lost.
 */
static struct dentry *get_if_open(struct dentry *d)
{
	struct ctm_nfs_file id;
	struct open_file *f;
	int answer;

	if (!d_is_reg(d))
		return NULL;
	id = ctm_nfs_file_of(d->d_sb, d_inode(d)->i_ino);
	mutex_lock(&reported_lock);
	while ((f = find_reported(&id, 0))) {
		f = ask_host(f, &answer);
		if (f && (!answer || answer == -EBUSY || answer == -ENOMEM || answer == -EINTR))
			break;
		if (f) {
			drop_and_unlock(f);
			mutex_lock(&reported_lock);
		}
	}
	mutex_unlock(&reported_lock);
	return f ? dget(d) : NULL;
}

/* After the removal: keep the reference from get_if_open() if the client has renamed the file. */
static void keep_if_renamed(struct dentry *d)
{
	struct ctm_nfs_file id;
	struct open_file *f;

	if (d && d->d_flags & DCACHE_NFSFS_RENAMED) {
		id = ctm_nfs_file_of(d->d_sb, d_inode(d)->i_ino);
		mutex_lock(&reported_lock);
		f = find_reported(&id, 0);
		if (f && !f->held) {
			atomic_inc(&d->d_sb->s_active);
			atomic_inc(&held_count);
			swap(f->held, d);
		}
		mutex_unlock(&reported_lock);
	}
	dput(d);
}

static int unlink_instead(struct inode *dir, struct dentry *d)
{
	int (*unlink)(struct inode *dir, struct dentry *d, u64 pass) = (void *)dir->i_op->unlink;
	struct dentry *held = get_if_open(d);
	int err = unlink(dir, d, CTM_PASS);

	keep_if_renamed(held);
	return ctm_redirect_end(err);
}

static int on_unlink(struct kprobe *kp, struct pt_regs *regs)
{
	return !ctm_passes(regs->dx) && READ_ONCE(reported_count) &&
	       ctm_redirect(regs, unlink_instead);
}
NOKPROBE_SYMBOL(on_unlink);

static int rename_instead(void *idmap, struct inode *old_dir, struct dentry *old, struct inode *dir,
			  struct dentry *target, unsigned int flags)
{
	int (*rename)(void *idmap, struct inode *old_dir, struct dentry *old, struct inode *dir,
		      struct dentry *target, u64 flags) = (void *)old_dir->i_op->rename;
	struct dentry *held = get_if_open(target);
	int err = rename(idmap, old_dir, old, dir, target, CTM_PASS | flags);

	keep_if_renamed(held);
	return ctm_redirect_end(err);
}

static int on_rename(struct kprobe *kp, struct pt_regs *regs)
{
	return !ctm_passes(regs->r9) && READ_ONCE(reported_count) &&
	       ctm_redirect(regs, rename_instead);
}
NOKPROBE_SYMBOL(on_rename);

CTM_DEFINE_REDIRECTS(redirects, CTM_PROBE("security_file_open", on_open),
		     CTM_PROBE("nfs_unlink", on_unlink), CTM_PROBE("nfs_rename", on_rename));

void ctm_nfs_open_attach(void)
{
	ctm_redirects_try(&redirects, "removals on NFS",
			  "a job on another node can lose a file that it has open");
	WRITE_ONCE(watches_opens, redirects.armed);
}

void ctm_nfs_open_exit(void)
{
	struct open_file *f, *next;
	struct hlist_node *after;
	unsigned int i;

	ctm_redirects_unregister(&redirects);
	mutex_lock(&opened_lock);	/* from now on, the two workers do not start each other */
	WRITE_ONCE(watches_opens, false);
	mutex_unlock(&opened_lock);
	cancel_delayed_work_sync(&reporter);
	cancel_delayed_work_sync(&renewer);
	cancel_delayed_work_sync(&poller);
	llist_for_each_entry_safe(f, next, llist_del_all(&fresh), queued)
		kfree(f);
	hash_for_each_safe(opened, i, after, f, link)
		kfree(f);
	hash_for_each_safe(reported, i, after, f, link) {
		if (f->held)
			release_dentry(f->held);
		kfree(f);
	}
}
