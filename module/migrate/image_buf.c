// SPDX-License-Identifier: GPL-2.0
/*
 * Image buffers: images that a node keeps in memory while it restores processes from them.
 *
 * All buffers together may use a fixed fraction of RAM. stored_bytes counts their total size.
 */
#include <linux/fs.h>
#include <linux/kref.h>
#include <linux/mm.h>
#include <linux/shmem_fs.h>
#include <linux/slab.h>

#include "compat/compat.h"
#include "migrate/image_buf.h"

#define STORED_PART	4	/* all buffers together may use 1/4 of RAM */

struct ctm_image_buf {
	struct kref ref;
	struct file *file;
	u64 len;
	u64 freed;			/* bytes at the start that are gone */
	u64 most;			/* byte limit for all buffers together; constant */
	u64 due;			/* bytes of page data still expected */
	bool omits_data;
	kuid_t owner;
	struct list_head all;
	struct ctm_image_state check;
};

static atomic64_t stored_bytes = ATOMIC64_INIT(0);

/*
 * Each user except root may have IMAGES_MAX buffers, and half of what the others leave. images_lock
 * protects the list and each buffer's len.
 */
#define IMAGES_MAX	128u
static LIST_HEAD(images);
static DEFINE_SPINLOCK(images_lock);

/* The count is limited because every append walks the list. The caller holds images_lock. */
static bool at_image_limit(kuid_t owner)
{
	const struct ctm_image_buf *s;
	unsigned int n = 0;

	list_for_each_entry(s, &images, all)
		n += uid_eq(s->owner, owner);
	return n >= IMAGES_MAX && !uid_eq(owner, GLOBAL_ROOT_UID);
}

struct ctm_image_buf *ctm_image_buf_new(kuid_t owner)
{
	struct ctm_image_buf *s = kzalloc(sizeof(*s), GFP_KERNEL_ACCOUNT);
	struct sysinfo si;
	bool many;

	if (!s)
		return ERR_PTR(-ENOMEM);
	kref_init(&s->ref);
	si_meminfo(&si);
	s->most = (u64)si.totalram * si.mem_unit / STORED_PART;
	s->file = shmem_file_setup("continuum-image", MAX_LFS_FILESIZE, CTM_SHMEM_NORESERVE);
	if (IS_ERR(s->file)) {
		kfree(s);
		return ERR_PTR(-ENOMEM);
	}
	s->owner = owner;
	spin_lock(&images_lock);
	many = at_image_limit(owner);
	if (!many)
		list_add(&s->all, &images);
	spin_unlock(&images_lock);
	if (!many)
		return s;
	fput(s->file);
	kfree(s);
	return ERR_PTR(-EDQUOT);
}

static void stored_free(struct kref *ref)
{
	struct ctm_image_buf *s = container_of(ref, struct ctm_image_buf, ref);

	spin_lock(&images_lock);
	list_del(&s->all);
	spin_unlock(&images_lock);
	fput(s->file);
	atomic64_sub(s->len, &stored_bytes);
	kfree(s);
}

void ctm_image_buf_get(struct ctm_image_buf *s)
{
	kref_get(&s->ref);
}

void ctm_image_buf_put(struct ctm_image_buf *s)
{
	if (s)
		kref_put(&s->ref, stored_free);
}

u64 ctm_image_buf_share(const struct ctm_image_buf *s)
{
	return uid_eq(s->owner, GLOBAL_ROOT_UID) ? s->most : s->most / 2;
}

/* Charge @len bytes to the global and per-user limits, until the buffer is freed. */
static bool charge_bytes(struct ctm_image_buf *s, size_t len)
{
	struct ctm_image_buf *o;
	u64 own = len, total = atomic64_add_return(len, &stored_bytes);

	if (total > s->most)
		goto no;
	spin_lock(&images_lock);
	list_for_each_entry(o, &images, all)
		if (uid_eq(o->owner, s->owner))
			own += o->len;
	/* A user gets no more than remains free, which leaves room for root and for other users. */
	if (uid_eq(s->owner, GLOBAL_ROOT_UID) || own <= s->most - total) {
		s->len += len;
		spin_unlock(&images_lock);
		return true;
	}
	spin_unlock(&images_lock);
no:
	atomic64_sub(len, &stored_bytes);
	return false;
}

int ctm_image_buf_append(struct ctm_image_buf *s, const void *data, size_t len)
{
	loff_t pos = s->len;
	ssize_t n;

	if (!charge_bytes(s, len))
		return -ENOSPC;
	n = kernel_write(s->file, data, len, &pos);
	return n == len ? 0 : n < 0 ? n : -EIO;
}

int ctm_image_buf_record(struct ctm_image_buf *s, const struct ctm_rec *rec, u32 len,
			 const char **why)
{
	const struct ctm_rec_pages *pages = (const void *)(rec + 1);
	int err;

	*why = "inside the pages of another";
	if (s->due)
		return -EBADMSG;
	err = ctm_image_check(&s->check, rec, len, why);
	if (err)
		return err;
	if (rec->type == CTM_REC_PAGES && pages->from) {
		*why = "pages of another process";
		return -EBADMSG;
	}
	if (rec->type == CTM_REC_PAGES && !s->omits_data)
		s->due = (u64)pages->count * CTM_PAGE;
	return ctm_image_buf_append(s, rec, sizeof(*rec) + ctm_image_buf_held(s, rec));
}

int ctm_image_buf_bytes(struct ctm_image_buf *s, const void *data, size_t len)
{
	if (len > s->due)
		return -EBADMSG;
	s->due -= len;
	return ctm_image_buf_append(s, data, len);
}

void ctm_image_buf_omit_data(struct ctm_image_buf *s)
{
	s->omits_data = true;
}

u32 ctm_image_buf_held(const struct ctm_image_buf *s, const struct ctm_rec *rec)
{
	return s->omits_data && rec->type == CTM_REC_FILEDATA ? sizeof(struct ctm_rec_filedata) :
								rec->len;
}

u64 ctm_image_buf_len(const struct ctm_image_buf *s)
{
	return s->len;
}

u64 ctm_image_buf_pages(const struct ctm_image_buf *s)
{
	return s->check.pages;
}

bool ctm_image_buf_whole(const struct ctm_image_buf *s)
{
	return s->check.ended && !s->due && !s->freed;
}

void ctm_image_buf_discard(struct ctm_image_buf *s, u64 end)
{
	end = ALIGN_DOWN(end, SZ_2M);
	if (end <= s->freed)
		return;
	s->freed = end;
	shmem_truncate_range(file_inode(s->file), 0, end - 1);
}

static bool has_range(const struct ctm_image_buf *s, u64 at, size_t len)
{
	return at >= s->freed && len <= s->len - at;
}

int ctm_image_buf_read(struct ctm_image_buf *s, u64 *at, void *buf, size_t len)
{
	loff_t pos = *at;
	ssize_t n = has_range(s, *at, len) ? kernel_read(s->file, buf, len, &pos) : -ENODATA;

	if (n != len)
		return n < 0 ? n : -EIO;
	*at = pos;
	return 0;
}

int ctm_image_buf_read_iter(struct ctm_image_buf *s, u64 *at, struct iov_iter *to)
{
	size_t want = iov_iter_count(to);
	loff_t pos = *at;
	ssize_t n = has_range(s, *at, want) ? vfs_iter_read(s->file, to, &pos, 0) : -ENODATA;

	if (n != want)
		return n < 0 ? n : -EFAULT;
	*at = pos;
	return 0;
}
