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
 * dlopen(3) would take a library for another one that the job has loaded on another node.
 */
#include <linux/bitfield.h>
#include <linux/file.h>
#include <linux/fs_struct.h>
#include <linux/hashtable.h>
#include <linux/kprobes.h>
#include <linux/slab.h>
#include <linux/xattr.h>

#include "base/node.h"
#include "base/redirect.h"
#include "compat/compat.h"
#include "remote/homefs_internal.h"

#define FROM_HOME	BIT_ULL(63)	/* in kstat.attributes: the number is final */

/*
 * In the view @sb, the host's device @host has the number @home. Its inodes get @tag if their
 * ctime, in seconds, is after @cloned.
 */
struct device_pair {
	struct hlist_node link;
	struct rcu_head rcu;
	const struct super_block *sb;
	dev_t host, home;
	u64 tag;
	time64_t cloned;
};

static DEFINE_HASHTABLE(pairs, 8);
static DEFINE_MUTEX(pairs_lock);	/* for changes of the table, and of @copies_probed */
static bool copies_probed;

/* ---- files that home serves ---- */

static void decode_blocks(struct kstat *st)
{
	u32 dev = st->blocks >> CTM_VIEW_DEVICE_SHIFT;

	st->blocks &= CTM_VIEW_PROTECTED - 1;
	if (!dev)
		return;
	st->dev = MKDEV(dev >> CTM_VIEW_MINOR_BITS, dev & (BIT(CTM_VIEW_MINOR_BITS) - 1));
	st->attributes |= READ_ONCE(copies_probed) ? FROM_HOME : 0;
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

static struct kprobe *getattr_probe = &(struct kprobe){
	.symbol_name = "fuse_getattr", .pre_handler = on_getattr,
};

/* ---- files that the host provides ---- */

static int on_copy(struct kprobe *kp, struct pt_regs *regs)
{
	struct kstat *st = (struct kstat *)regs->di;
	const struct device_pair *pair, *best = NULL;
	const struct super_block *root;

	if (st->attributes & FROM_HOME) {
		st->attributes &= ~FROM_HOME;
		return 0;
	}
	rcu_read_lock();
	root = READ_ONCE(current->fs->root.dentry)->d_sb;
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
	rcu_read_unlock();
	return 0;
}
NOKPROBE_SYMBOL(on_copy);

/* They see every stat(2) on the machine, so they are registered only for the first pair. */
static struct kprobe *probes[] = {
	&(struct kprobe){ .symbol_name = "cp_new_stat", .pre_handler = on_copy },
	&(struct kprobe){ .symbol_name = "cp_statx", .pre_handler = on_copy },
};

static void remove_pair(struct device_pair *pair)
{
	mutex_lock(&pairs_lock);
	hash_del_rcu(&pair->link);
	mutex_unlock(&pairs_lock);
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

static int add_pair(struct device_pair *pair)
{
	static int err;

	mutex_lock(&pairs_lock);
	if (!copies_probed && !err)
		err = ctm_redirects_register(probes, ARRAY_SIZE(probes));
	WRITE_ONCE(copies_probed, !err);
	if (!err)
		hash_add_rcu(pairs, &pair->link, (unsigned long)pair->sb);
	mutex_unlock(&pairs_lock);
	return err;
}

static u64 node_tag(void)
{
	return FIELD_PREP(CTM_VIEW_INO_TAG, 1 + ctm_node_id() % FIELD_MAX(CTM_VIEW_INO_TAG));
}

int ctm_homefs_device(struct ctm_homefs *arg)
{
	struct device_pair *pair = kzalloc(sizeof(*pair), GFP_KERNEL);
	struct file *view = fget_raw(arg->fd);
	int err = !pair ? -ENOMEM : view && ctm_fs_view(file_inode(view)->i_sb) ? 0 : -EINVAL;

	if (!err) {
		pair->sb = file_inode(view)->i_sb;
		pair->host = huge_decode_dev(arg->start);
		pair->home = huge_decode_dev(arg->end);
		pair->tag = arg->type ? node_tag() : 0;
		pair->cloned = arg->handle;
		err = add_pair(pair);
	}
	if (view)
		fput(view);
	if (err) {
		kfree(pair);
		return err;
	}
	arg->fd = ctm_homefs_install("[continuum-device]", &pair_fops, pair);
	if (arg->fd < 0)
		remove_pair(pair);
	return min(arg->fd, 0);
}

int ctm_homefs_devices_init(void)
{
	return ctm_redirects_register(&getattr_probe, 1);
}

void ctm_homefs_devices_exit(void)
{
	ctm_redirects_unregister(&getattr_probe, 1);
	if (copies_probed)
		ctm_redirects_unregister(probes, ARRAY_SIZE(probes));
}
