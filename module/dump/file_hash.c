// SPDX-License-Identifier: GPL-2.0
/*
 * Hashes of the contents of mapped files, by which two nodes find out that they have the same one.
 *
 * The hash guards against accidents, such as a rebuilt library with the old size and time. It need
 * not resist forgery, because a file is accepted only from root or from the original's owner.
 * Results are cached until the file's change time differs.
 */
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/hash.h>
#include <linux/slab.h>
#include <linux/xxhash.h>

#include "compat/compat.h"
#include "dump/internal.h"

#define CACHE_BITS	10
#define CHUNK		(256u << 10)
#define SIZE_MAX_HASHED	(512ll << 20)

struct cached_hash {
	u64 ino, size;
	s64 ctime_ns;
	dev_t dev;
	u64 hash;
};

static struct cached_hash cache[1 << CACHE_BITS];
static DEFINE_SPINLOCK(cache_lock);

static u64 hash_contents(const struct path *path, unsigned long deadline)
{
	/* O_NONBLOCK: do not wait for the holder of a lease. */
	struct file *f = dentry_open(path, O_RDONLY | O_LARGEFILE | O_NONBLOCK | O_NOATIME,
				     current_cred());
	void *buf = IS_ERR(f) ? NULL : kvmalloc(CHUNK, GFP_KERNEL);
	ssize_t n = -ENOMEM;
	loff_t pos = 0;
	u64 hash = 0;

	while (buf && (n = kernel_read(f, buf, CHUNK, &pos)) > 0 &&
	       time_before(jiffies, deadline)) {
		hash = xxh64(buf, n, hash);
		cond_resched();
	}
	kvfree(buf);
	if (!IS_ERR(f))
		fput(f);
	return n ? 0 : hash | 1;
}

u64 ctm_file_hash(const struct path *path, const struct kstat *st, unsigned long deadline)
{
	struct cached_hash *slot = &cache[hash_64(st->ino ^ (u64)st->dev << 32, CACHE_BITS)];
	struct cached_hash want = {
		.ino = st->ino, .size = st->size, .dev = st->dev,
		.ctime_ns = timespec64_to_ns(&st->ctime),
	};

	if (!S_ISREG(st->mode) || st->size > SIZE_MAX_HASHED || ctm_fs_users(path->dentry->d_sb) ||
	    inode_is_open_for_write(d_real_inode(path->dentry)))
		return 0;
	spin_lock(&cache_lock);
	if (slot->ino == want.ino && slot->dev == want.dev && slot->size == want.size &&
	    slot->ctime_ns == want.ctime_ns)
		want.hash = slot->hash;
	spin_unlock(&cache_lock);
	if (want.hash)
		return want.hash;
	want.hash = hash_contents(path, deadline);
	/* A file that was changed just now could change again without a new time. */
	if (want.hash && ktime_get_real_ns() - want.ctime_ns > 2 * NSEC_PER_SEC) {
		spin_lock(&cache_lock);
		*slot = want;
		spin_unlock(&cache_lock);
	}
	return want.hash;
}
