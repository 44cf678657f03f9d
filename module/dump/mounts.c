// SPDX-License-Identifier: GPL-2.0
/*
 * Detects changed mounts; see mounts.h.
 *
 * p->mounts has a hash of the capsule's mountinfo in its lower half. The upper half identifies the
 * keeper, because each migration or restart makes a new capsule. A process whose mount has failed,
 * or has been unmounted again, can therefore move.
 */
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/jhash.h>
#include <linux/nsproxy.h>
#include <linux/pid_namespace.h>
#include <linux/sched/task.h>

#include "dump/internal.h"
#include "dump/mounts.h"
#include "process/origin.h"

static u32 id_of(const struct task_struct *keeper)
{
	return keeper->start_time | 1;
}

/* Return the hash, or -errno. */
static s64 hash_mounts(struct task_struct *keeper)
{
	struct file *f = ctm_open_proc(keeper, "proc/1/mountinfo");
	char piece[256];
	loff_t pos = 0;
	u32 hash = 0;
	ssize_t n;

	if (IS_ERR(f))
		return PTR_ERR(f);
	while ((n = kernel_read(f, piece, sizeof(piece), &pos)) > 0)
		hash = jhash(piece, n, hash);
	fput(f);
	return n ?: hash;
}

bool ctm_mounts_unnoted(const struct ctm_process *p)
{
	struct task_struct *keeper = ctm_keeper_rcu(current);
	struct nsproxy ns;

	return upper_32_bits(READ_ONCE(p->mounts)) != id_of(keeper) && ctm_ns_of(keeper, &ns) &&
	       ns.mnt_ns == current->nsproxy->mnt_ns;
}

int ctm_mounts_note(struct ctm_process *p)
{
	u64 old = READ_ONCE(p->mounts);
	struct task_struct *keeper;
	s64 hash;

	rcu_read_lock();
	keeper = get_task_struct(ctm_keeper_rcu(current));
	rcu_read_unlock();
	hash = hash_mounts(keeper);
	/* Another member may have been faster, and may have mounted something since. */
	if (hash >= 0 && upper_32_bits(old) != id_of(keeper))
		cmpxchg(&p->mounts, old, (u64)id_of(keeper) << 32 | hash);
	put_task_struct(keeper);
	return min(hash, 0ll);
}

bool ctm_mounts_changed(const struct ctm_process *p, struct task_struct *keeper)
{
	u64 noted = READ_ONCE(p->mounts);

	return upper_32_bits(noted) == id_of(keeper) && hash_mounts(keeper) != lower_32_bits(noted);
}
