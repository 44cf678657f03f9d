// SPDX-License-Identifier: GPL-2.0
/*
 * Claims on names; see name_claims.h.
 *
 * A module cannot queue work for the end of a system call. But fput() does that for the release of
 * a file, so each claim has one.
 */
#include <linux/anon_inodes.h>
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/hashtable.h>
#include <linux/module.h>
#include <linux/sched/signal.h>
#include <linux/sched/task_stack.h>
#include <linux/slab.h>
#include <linux/stringhash.h>
#include <linux/uaccess.h>

#include "remote/journal.h"
#include "remote/name_claims.h"

#define WAIT_TIME	(30 * HZ)
#define QUEUE_BITS	6

struct claimed_name {
	struct hlist_node node;
	const struct task_struct *task;		/* only compared */
	u64 key;				/* a hash, or 0 for no name */
};

struct ctm_name_claim {
	struct claimed_name name[2];
	wait_queue_head_t *released;
	struct ctm_writer writer;
};

static DEFINE_HASHTABLE(claimed, 8);
static DEFINE_SPINLOCK(claimed_lock);
static wait_queue_head_t queues[1 << QUEUE_BITS];

/* @room has PATH_MAX bytes. */
static u64 key_of(u64 gpid, const struct super_block *sb, const char __user *path, char *room)
{
	long len = path ? strncpy_from_user(room, path, PATH_MAX - 1) : 0;
	const char *last;

	while (len > 0 && room[len - 1] == '/')
		len--;
	if (len <= 0)
		return 0;
	room[len] = '\0';
	last = kbasename(room);
	return (u64)hash_64(gpid, 32) << 32 | full_name_hash(sb, last, room + len - last) | 1;
}

/* The caller holds claimed_lock. */
static const struct task_struct *holder_of(u64 key)
{
	const struct claimed_name *n;

	hash_for_each_possible(claimed, n, node, key)
		if (n->key == key)
			return n->task;
	return NULL;
}

/* Return 1 if the names are claimed now, -EALREADY if by this task before, or 0. */
static int try_claim(struct ctm_name_claim *claim)
{
	const struct task_struct *first, *second;
	struct claimed_name *n;

	spin_lock(&claimed_lock);
	first = holder_of(claim->name[0].key);
	second = holder_of(claim->name[1].key);
	for (n = claim->name; !first && !second && n < claim->name + ARRAY_SIZE(claim->name); n++)
		if (n->key)
			hash_add(claimed, &n->node, n->key);
	spin_unlock(&claimed_lock);
	return first == current || second == current ? -EALREADY : !first && !second;
}

void ctm_names_release(struct ctm_name_claim *claim)
{
	if (!claim)
		return;
	spin_lock(&claimed_lock);
	hash_del(&claim->name[0].node);
	hash_del(&claim->name[1].node);
	spin_unlock(&claimed_lock);
	wake_up_all(claim->released);
}

void ctm_names_watch(struct ctm_name_claim *claim, const struct ctm_writer *w)
{
	if (claim)
		claim->writer = *w;
}

/* The lookup for the entries had found the name, or found it free. */
static bool has_lost_race(long result)
{
	return result == -ENOENT || result == -ESTALE || result == -EEXIST || result == -EADDRINUSE;
}

static int end_claim(struct inode *inode, struct file *f)
{
	struct ctm_name_claim *claim = f->private_data;
	struct ctm_append failure = { .kind = CTM_CHANGE_FAILED, .call = claim->writer.call };

	ctm_names_release(claim);
	if (failure.call && claim->name[0].task == current &&
	    has_lost_race(task_pt_regs(current)->ax)) {
		ctm_journal_add(&claim->writer, &failure);
		ctm_journal_wait(&claim->writer);
	}
	kfree(claim);
	return 0;
}

static const struct file_operations claim_operations = {
	.owner = THIS_MODULE,
	.release = end_claim,
};

struct ctm_name_claim *ctm_names_claim(u64 gpid, const struct super_block *sb,
				       const char __user *one, const char __user *other)
{
	struct ctm_name_claim *claim = kzalloc(sizeof(*claim), GFP_KERNEL_ACCOUNT);
	char *room = kmalloc(PATH_MAX, GFP_KERNEL_ACCOUNT);
	struct file *f = ERR_PTR(-ENOMEM);
	int got;

	if (claim && room) {
		claim->name[0].task = current;
		claim->name[0].key = key_of(gpid, sb, one, room);
		claim->name[1].task = current;
		claim->name[1].key = key_of(gpid, sb, other, room);
		claim->released = &queues[hash_64(gpid, QUEUE_BITS)];
		f = anon_inode_getfile("continuum-claim", &claim_operations, claim, O_RDONLY);
	}
	kfree(room);
	if (IS_ERR(f)) {
		kfree(claim);
		return NULL;
	}
	fput(f);
	wait_event_killable_timeout(*claim->released, (got = try_claim(claim)), WAIT_TIME);
	return got > 0 ? claim : NULL;
}

void ctm_name_claims_init(void)
{
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(queues); i++)
		init_waitqueue_head(&queues[i]);
}
