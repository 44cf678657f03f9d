// SPDX-License-Identifier: GPL-2.0
/*
 * The device numbers and birth times that stat(2) reports in a view. They are the home's.
 *
 * Programs such as cp, find and tar tell files apart by device and inode number, and compare them
 * with numbers that they read earlier, possibly on another node. The file server sends the number
 * of each of its files. For the file systems that the host provides, the relay registers a pair of
 * numbers, which is applied when the result is copied to the program.
 *
 * The host's copy of local_paths has inode numbers of its own. They get a tag of this node, or
 * dlopen(3) would take a library for another one that the job has loaded on another node. Files
 * that the job has seen before keep their numbers (locals.h).
 *
 * The home's numbers change when it reboots, and when a checkpoint is restored on another node. As
 * a last step, they are translated into those that the job knows (core/devices.h, core/inodes.h).
 */
#include <linux/bitfield.h>
#include <linux/file.h>
#include <linux/fs_struct.h>
#include <linux/hashtable.h>
#include <linux/kprobes.h>
#include <linux/sched/task_stack.h>
#include <linux/slab.h>
#include <linux/xattr.h>

#include "base/fs_kind.h"
#include "base/node.h"
#include "base/redirect.h"
#include "compat/compat.h"
#include "core/devices.h"
#include "core/inodes.h"
#include "process/registry.h"
#include "remote/changes.h"
#include "remote/homefs_internal.h"
#include "remote/locals.h"

#define FROM_HOME	BIT_ULL(63)	/* in kstat.attributes: the number is the home's */

/*
 * In the view @sb, the host's device @host has the number @home. Its inodes get @tag if their
 * ctime, in seconds, is after @cloned. One pair of a view has only the home's @mounts.
 */
struct device_pair {
	struct hlist_node link;
	struct rcu_head rcu;
	const struct super_block *sb;
	dev_t host, home;
	u64 tag;
	time64_t cloned;
	struct ctm_devices *mounts;
};

static DEFINE_HASHTABLE(pairs, 8);
/* For changes of the table, of p->devices and p->inodes, and for the next two. */
static DEFINE_MUTEX(pairs_lock);
static struct ctm_redirects redirects;
static struct ctm_devices *own_mounts;

/* ---- files that home serves ---- */

static void decode_blocks(struct kstat *st)
{
	u32 dev = st->blocks >> CTM_VIEW_DEVICE_SHIFT;

	if (S_ISDIR(st->mode) && st->blocks & CTM_VIEW_MOUNTED)
		st->attributes |= STATX_ATTR_MOUNT_ROOT;
	st->blocks &= CTM_VIEW_MOUNTED - 1;
	if (!dev)
		return;
	st->dev = MKDEV(dev >> CTM_VIEW_MINOR_BITS, dev & (BIT(CTM_VIEW_MINOR_BITS) - 1));
	st->attributes |= READ_ONCE(redirects.armed) ? FROM_HOME : 0;
}

/* FUSE_STATX would need Linux 6.6 and libfuse 3.18. */
static void ask_birth(struct dentry *dentry, struct kstat *st)
{
	s64 ns;

	if (__vfs_getxattr(dentry, d_inode(dentry), CTM_VIEW_XATTR_BIRTH, &ns, sizeof(ns)) !=
	    sizeof(ns))
		return;
	st->btime = ns_to_timespec64(ns);
	st->result_mask |= STATX_BTIME;
}

static int getattr_instead(void *idmap, const struct path *path, struct kstat *st, u32 mask,
			   unsigned int flags)
{
	int (*getattr)(void *idmap, const struct path *path, struct kstat *st, u32 mask, u64 flags);
	int err;

	getattr = (void *)d_inode(path->dentry)->i_op->getattr;
	/* At home, a store changes the time at once. make and rsync depend on that. */
	if (mask & (STATX_MTIME | STATX_CTIME) && !(flags & AT_STATX_DONT_SYNC))
		ctm_homefs_send_changes(path->dentry);
	err = getattr(idmap, path, st, mask & ~STATX_BTIME, CTM_PASS | flags);
	if (err)
		return ctm_redirect_end(err);
	decode_blocks(st);
	if (mask & STATX_BTIME && !(flags & AT_STATX_DONT_SYNC) && !(current->flags & PF_KTHREAD))
		ask_birth(path->dentry, st);
	return ctm_redirect_end(0);
}

static int on_getattr(struct kprobe *kp, struct pt_regs *regs)
{
	return !ctm_passes(regs->r8) && ctm_fs_view(((struct path *)regs->si)->dentry->d_sb) &&
	       ctm_redirect(regs, getattr_instead);
}
NOKPROBE_SYMBOL(on_getattr);

CTM_DEFINE_REDIRECTS(getattr, CTM_PROBE("fuse_getattr", on_getattr));

/* ---- files that the host provides ---- */

static void use_homes_number(const struct super_block *root, struct kstat *st)
{
	const struct device_pair *pair, *best = NULL;

	hash_for_each_possible_rcu(pairs, pair, link, (unsigned long)root) {
		if (pair->sb != root || pair->host != st->dev)
			continue;
		/* Each tree of a device has a pair. One proof of a common image is enough. */
		if (!best || pair->cloned > best->cloned)
			best = pair;
	}
	if (best) {
		st->dev = best->home;
		st->ino ^= st->ctime.tv_sec > best->cloned ? best->tag : 0;
	}
}

static struct ctm_devices *table_of(struct ctm_job_devices *job)
{
	return (struct ctm_devices *)(job + 1);
}

/* This and the next function run under RCU. */
static u32 known_device(const struct ctm_process *p, u32 real)
{
	struct ctm_job_devices *job = rcu_dereference(p->devices);

	return job && job->differ && real ? ctm_devices_translate(table_of(job), real) : real;
}

/* Another kind of file can have a number that is in the table. It must keep its device. */
static struct ctm_file_number known_number(const struct ctm_process *p, struct ctm_file_number n,
					   bool regular, s64 *changed_ns, s64 *size)
{
	const struct ctm_job_inodes *job = rcu_dereference(p->inodes);
	struct ctm_file_number known;

	if (ctm_locals_translate(p, &n, changed_ns))
		return n;
	n.dev = known_device(p, n.dev);
	known = job ? ctm_inodes_translate(&job->table, n, changed_ns, size) : n;
	return regular || known.dev == n.dev ? known : n;
}

/* A user can edit the tables in a checkpoint, so they do not hold for privileged programs. */
static bool trusts_tables(const struct ctm_process *p)
{
	const struct cred *c = current_cred();
	u32 user = READ_ONCE(p->confinement.uid);

	return !user || (user == __kuid_val(c->uid) && !ctm_cred_has_more_rights(c));
}

/* It compares what it sees with the real numbers in journals, and reports those of copies. */
static bool is_own_tool(void)
{
	return !strcmp(current->comm, "continuumctl") || !strcmp(current->comm, "continuum-temp");
}

bool ctm_homefs_translates(const struct ctm_process *p)
{
	return trusts_tables(p) && !is_own_tool();
}

struct ctm_file_number ctm_homefs_known_number(const struct ctm_process *p, const struct kstat *st,
					       s64 *changed_ns)
{
	struct ctm_file_number known;

	rcu_read_lock();
	known = known_number(p, ctm_stat_number(st), S_ISREG(st->mode), changed_ns, &(s64){ 0 });
	rcu_read_unlock();
	return known;
}

void ctm_homefs_use_homes_number(struct kstat *st)
{
	rcu_read_lock();
	if (!(st->attributes & FROM_HOME))
		use_homes_number(READ_ONCE(current->fs->root.dentry)->d_sb, st);
	rcu_read_unlock();
	st->attributes &= ~FROM_HOME;
}

static void use_known_number(struct kstat *st)
{
	struct ctm_file_number n = ctm_stat_number(st);
	struct ctm_process *p = ctm_process_under(current);
	s64 changed_ns = timespec64_to_ns(&st->ctime), size = 0;

	if (!p || !ctm_homefs_translates(p))
		return;
	n = known_number(p, n, S_ISREG(st->mode), &changed_ns, &size);
	if (size) {
		st->size = size;
		st->blocks = round_up(size, PAGE_SIZE) / 512;
	}
	if (changed_ns != timespec64_to_ns(&st->ctime))
		st->ctime = ns_to_timespec64(changed_ns);
	st->dev = new_decode_dev(n.dev);
	st->ino = n.ino;
}

static int on_copy(struct kprobe *kp, struct pt_regs *regs)
{
	struct kstat *st = (struct kstat *)regs->di;

	ctm_homefs_use_homes_number(st);
	rcu_read_lock();
	use_known_number(st);
	rcu_read_unlock();
	return 0;
}
NOKPROBE_SYMBOL(on_copy);

/* They see every stat(2) on the machine, so they are registered only when they are needed. */
CTM_DEFINE_REDIRECTS(redirects,
		     CTM_PROBE("cp_new_stat", on_copy),
		     CTM_PROBE("cp_statx", on_copy));

/* Return the st_dev of the directory that the current getdents(2) reads, or 0. */
static u32 listed_device(void)
{
	struct file *f = in_ia32_syscall() ? NULL : fget_raw(task_pt_regs(current)->di);
	struct kstat st = {};

	if (!f)
		return 0;
	st.dev = file_inode(f)->i_sb->s_dev;
	st.blocks = READ_ONCE(file_inode(f)->i_blocks);
	if (ctm_fs_view(file_inode(f)->i_sb))
		decode_blocks(&st);
	else
		use_homes_number(READ_ONCE(current->fs->root.dentry)->d_sb, &st);
	fput(f);
	return new_encode_dev(st.dev);
}

/* "find -inum" and "ls -i" use the numbers in directory entries, without stat(2). */
static int on_entry(struct kprobe *kp, struct pt_regs *regs)
{
	const struct ctm_process *p;

	rcu_read_lock();
	p = ctm_process_under(current);
	if (p && rcu_access_pointer(p->inodes) && ctm_homefs_translates(p))
		regs->r8 = known_number(p, (struct ctm_file_number){ regs->r8, listed_device() },
					(regs->r9 & S_DT_MASK) == DT_REG, &(s64){ 0 },
					&(s64){ 0 }).ino;
	rcu_read_unlock();
	return 0;
}
NOKPROBE_SYMBOL(on_entry);

CTM_DEFINE_REDIRECTS(entries, CTM_PROBE("filldir64", on_entry), CTM_PROBE("filldir", on_entry));

static void remove_pair(struct device_pair *pair)
{
	mutex_lock(&pairs_lock);
	hash_del_rcu(&pair->link);
	mutex_unlock(&pairs_lock);
	kfree(pair->mounts);
	kfree_rcu(pair, rcu);
}

static int release_pair(struct inode *inode, struct file *f)
{
	remove_pair(f->private_data);
	return 0;
}

static const struct file_operations pair_fops = {
	.owner		= THIS_MODULE,
	.release	= release_pair,
};

static int probe_copies(void)
{
	lockdep_assert_held(&pairs_lock);
	return ctm_redirects_once(&redirects);
}

int ctm_homefs_probe_stat(void)
{
	int err;

	mutex_lock(&pairs_lock);
	err = probe_copies();
	mutex_unlock(&pairs_lock);
	return err;
}

/* Add a copy of @like to the view in @arg. This takes over @like->mounts. */
static int add_pair(struct ctm_homefs *arg, const struct device_pair *like)
{
	struct device_pair *pair = kmemdup(like, sizeof(*pair), GFP_KERNEL);
	struct file *view = fget_raw(arg->fd);
	int err = !pair ? -ENOMEM : view && ctm_fs_view(file_inode(view)->i_sb) ? 0 : -EINVAL;

	mutex_lock(&pairs_lock);
	if (!err && !pair->mounts)
		err = probe_copies();
	if (!err) {
		pair->sb = file_inode(view)->i_sb;
		hash_add_rcu(pairs, &pair->link, (unsigned long)pair->sb);
	}
	mutex_unlock(&pairs_lock);
	if (view)
		fput(view);
	if (err) {
		kfree(like->mounts);
		kfree(pair);
		return err;
	}
	arg->fd = ctm_homefs_install("[continuum-device]", &pair_fops, pair);
	if (arg->fd < 0)
		remove_pair(pair);
	return min(arg->fd, 0);
}

static u64 node_tag(void)
{
	return FIELD_PREP(CTM_VIEW_INO_TAG, 1 + ctm_node_id() % FIELD_MAX(CTM_VIEW_INO_TAG));
}

/* An image that the nodes share has the same numbers on all of them. */
static bool is_in_image(struct dentry *dentry)
{
	const struct super_block *layer = ctm_layer_dentry(dentry)->d_sb;

	return layer != dentry->d_sb && (ctm_fs_shared(layer) || sb_rdonly(layer));
}

void ctm_homefs_tag_layer(struct dentry *dentry, struct kstat *st)
{
	bool in_view;

	if (dentry->d_sb->s_magic != OVERLAYFS_SUPER_MAGIC || st->dev == dentry->d_sb->s_dev)
		return;
	rcu_read_lock();
	in_view = ctm_fs_view(READ_ONCE(current->fs->root.dentry)->d_sb);
	rcu_read_unlock();
	if (in_view && !is_in_image(dentry))
		st->ino ^= node_tag();
}

int ctm_homefs_device(struct ctm_homefs *arg)
{
	const struct device_pair pair = {
		.host = huge_decode_dev(arg->start), .home = huge_decode_dev(arg->end),
		.tag = arg->type ? node_tag() : 0, .cloned = arg->handle,
	};

	return add_pair(arg, &pair);
}

/* ---- the numbers that a job knows ---- */

int ctm_homefs_mounts(struct ctm_homefs *arg)
{
	struct device_pair pair = {};

	if (arg->end > ctm_devices_size(CTM_DEVICES_MAX))
		return -EINVAL;
	pair.mounts = memdup_user(u64_to_user_ptr(arg->start), arg->end);
	if (IS_ERR(pair.mounts))
		return PTR_ERR(pair.mounts);
	if (!ctm_devices_valid(pair.mounts, arg->end)) {
		kfree(pair.mounts);
		return -EINVAL;
	}
	if (arg->fd != -1)
		return add_pair(arg, &pair);
	mutex_lock(&pairs_lock);
	kfree(own_mounts);
	own_mounts = pair.mounts;
	mutex_unlock(&pairs_lock);
	return 0;
}

static const struct ctm_devices no_devices;

/* The result is only for comparisons. */
static const struct super_block *root_of(struct task_struct *t)
{
	const struct super_block *root = NULL;

	task_lock(t);
	rcu_read_lock();
	if (t->fs)
		root = READ_ONCE(t->fs->root.dentry)->d_sb;
	rcu_read_unlock();
	task_unlock(t);
	return root;
}

void ctm_homefs_number(struct task_struct *t, struct ctm_file_number *number)
{
	struct kstat st = { .dev = new_decode_dev(number->dev), .ino = number->ino };
	const struct super_block *root = root_of(t);

	st.ctime.tv_sec = TIME64_MAX;
	rcu_read_lock();
	use_homes_number(root, &st);
	rcu_read_unlock();
	*number = ctm_stat_number(&st);
}

/* The view of a job that has lost its first home has no table, and shows this node's numbers. */
static const struct ctm_devices *mounts_of(struct task_struct *t)
{
	const struct super_block *root = root_of(t);
	const struct device_pair *pair;

	lockdep_assert_held(&pairs_lock);
	hash_for_each_possible(pairs, pair, link, (unsigned long)root)
		if (pair->sb == root && pair->mounts)
			return pair->mounts;
	return own_mounts ?: &no_devices;
}

void ctm_devices_dump(struct ctm_process *p, struct task_struct *t, struct ctm_devices *out)
{
	struct ctm_job_devices *job;

	mutex_lock(&pairs_lock);
	job = rcu_dereference_protected(p->devices, lockdep_is_held(&pairs_lock));
	ctm_devices_merge(out, job ? table_of(job) : &no_devices, mounts_of(t));
	mutex_unlock(&pairs_lock);
}

int ctm_devices_restore(struct ctm_process *p, const struct ctm_devices *known, size_t size)
{
	const struct ctm_devices *now;
	struct ctm_job_devices *job, *old = NULL;

	if (!ctm_devices_valid(known, size))
		return -EBADMSG;
	mutex_lock(&pairs_lock);
	now = mounts_of(current);
	/* Not accounted: the job's memory limit must not make others wait for the lock. */
	job = kmalloc(sizeof(*job) + ctm_devices_size(known->count + now->count), GFP_KERNEL);
	if (job) {
		ctm_devices_merge(table_of(job), known, now);
		job->differ = ctm_devices_differ(table_of(job));
		if (job->differ && probe_copies())
			pr_warn_once("continuum: cannot probe stat(2): jobs see device numbers change\n");
		old = rcu_replace_pointer(p->devices, job, lockdep_is_held(&pairs_lock));
	}
	mutex_unlock(&pairs_lock);
	kfree_rcu(old, rcu);
	return job ? 0 : -ENOMEM;
}

void ctm_inodes_describe(u64 gpid, const struct kstat *st, struct ctm_append *a)
{
	struct ctm_file_number n = ctm_stat_number(st);
	s64 changed_ns = timespec64_to_ns(&st->ctime);
	struct ctm_process *p;

	a->seen_ns = changed_ns;
	a->seen_size = st->size;
	rcu_read_lock();
	p = ctm_process_peek(gpid);
	if (p)
		n = known_number(p, n, S_ISREG(st->mode), &a->seen_ns, &a->seen_size);
	rcu_read_unlock();
	a->seen_ino = n.ino;
	if (n.ino != st->ino || a->seen_ns != changed_ns || a->seen_size != st->size)
		a->seen_dev = n.dev;
}

static struct ctm_job_inodes *get_inodes(struct ctm_process *p)
{
	struct ctm_job_inodes *job;

	rcu_read_lock();
	do
		job = rcu_dereference(p->inodes);
	while (job && !refcount_inc_not_zero(&job->users));
	rcu_read_unlock();
	return job;
}

struct ctm_job_inodes *ctm_inodes_dump(struct ctm_process *p, struct ctm_inode *list, u32 count)
{
	u32 i;

	rcu_read_lock();
	for (i = 0; i < count; i++) {
		list[i].known = known_number(p, list[i].known, true, &(s64){ 0 }, &(s64){ 0 });
		if (!list[i].file)
			list[i].now = ctm_inodes_vacant(list[i].known);
	}
	rcu_read_unlock();
	return get_inodes(p);
}

static struct ctm_job_inodes *make_inodes(const struct ctm_inodes *old, const struct ctm_copy *list,
					  u32 count)
{
	struct ctm_job_inodes *job = kvmalloc(sizeof(*job) + ctm_inodes_size(old, count),
					      GFP_KERNEL_ACCOUNT);

	if (job) {
		refcount_set(&job->users, 1);
		ctm_inodes_merge(&job->table, job + 1, old, list, count);
	}
	return job;
}

static void replace_inodes(struct ctm_process *p, struct ctm_job_inodes *job)
{
	mutex_lock(&pairs_lock);
	if (job && job->table.count && (probe_copies() || ctm_redirects_once(&entries)))
		pr_warn_once("continuum: cannot probe stat(2) or getdents(2): jobs see inode numbers change\n");
	job = rcu_replace_pointer(p->inodes, job, lockdep_is_held(&pairs_lock));
	mutex_unlock(&pairs_lock);
	ctm_job_inodes_put(job);
}

/* Give @p the table @old, which may be NULL, with the new entries of @list. This consumes @old. */
static int add_copies(struct ctm_process *p, struct ctm_job_inodes *old, struct ctm_copy *list,
		      u32 count)
{
	static const struct ctm_inodes empty;
	struct ctm_job_inodes *job;
	bool has_news = false;
	struct ctm_copy *e;

	for (e = list; e < list + count; e++) {
		if (e->kind == CTM_COPY_EARLIER)
			continue;
		has_news = true;
		rcu_read_lock();
		e->now.dev = known_device(p, e->now.dev);
		if (e->kind == CTM_COPY_NEW)
			e->known.dev = known_device(p, e->known.dev);
		rcu_read_unlock();
		cond_resched();
	}
	if (!has_news) {
		replace_inodes(p, old);
		return 0;
	}
	job = make_inodes(old ? &old->table : &empty, list, count);
	ctm_job_inodes_put(old);
	if (job)
		replace_inodes(p, job);
	return job ? 0 : -ENOMEM;
}

int ctm_inodes_restore(struct ctm_process *p, struct ctm_copy *list, u32 count)
{
	struct ctm_job_inodes *old = count ? make_inodes(NULL, list, count) : NULL;

	return count && !old ? -ENOMEM : add_copies(p, old, list, count);
}

int ctm_numbers_inherit(struct ctm_process *p, struct ctm_process *outer)
{
	u32 user = READ_ONCE(outer->confinement.uid);
	struct ctm_job_devices *known, *copy = NULL;

	if (user && user != p->confinement.uid)		/* see trusts_tables() */
		return 0;
	mutex_lock(&pairs_lock);
	known = rcu_dereference_protected(outer->devices, lockdep_is_held(&pairs_lock));
	if (known)
		copy = kmemdup(known, sizeof(*known) + ctm_devices_size(table_of(known)->count),
			       GFP_KERNEL);
	rcu_assign_pointer(p->devices, copy);
	mutex_unlock(&pairs_lock);
	replace_inodes(p, get_inodes(outer));
	return known && !copy ? -ENOMEM : 0;
}

int ctm_homefs_copies(struct ctm_homefs *arg)
{
	struct ctm_process *p;
	struct ctm_copy *list;
	int err;

	if (arg->end > CTM_COPIES_MAX)
		return -EINVAL;
	list = vmemdup_user(u64_to_user_ptr(arg->start), arg->end * sizeof(*list));
	if (IS_ERR(list))
		return PTR_ERR(list);
	p = ctm_process_find(arg->gpid);
	err = p ? add_copies(p, get_inodes(p), list, arg->end) : -ESRCH;
	ctm_process_put(p);
	kvfree(list);
	return err;
}

int ctm_homefs_getattr_init(void)
{
	return ctm_redirects_register(&getattr);
}

void ctm_homefs_getattr_exit(void)
{
	ctm_redirects_unregister(&getattr);
}

void ctm_homefs_devices_exit(void)
{
	ctm_redirects_unregister(&entries);
	ctm_redirects_unregister(&redirects);
	kfree(own_mounts);
}
