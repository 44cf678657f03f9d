// SPDX-License-Identifier: GPL-2.0
/*
 * memfds and shared anonymous memory.
 *
 * Both are files on the kernel's internal tmpfs or hugetlbfs mounts and cannot be looked up by
 * name. Each open file holds one reference to its dentry, so the reference count shows whether a
 * process outside the capsule has the file (see is_open_outside()). The same applies to a mapped
 * file that has been unlinked from /dev/shm or another tmpfs. Python's multiprocessing, for
 * example, creates such files with sem_open() and sem_unlink().
 */
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/hugetlb.h>
#include <linux/magic.h>
#include <linux/mm.h>
#include <linux/shmem_fs.h>
#include <linux/siphash.h>
#include <linux/slab.h>
#include <linux/xattr.h>

#include "compat/compat.h"
#include "dump/internal.h"

#define REOPEN_FLAGS	(O_RDONLY | O_LARGEFILE | O_NONBLOCK)	/* do not wait for a lease */

/*
 * An unlinked file could stay on the home node, but that is far too slow for shared memory. One
 * that can still get a name has to stay.
 */
static bool is_unlinked_mapping(struct inode *inode)
{
	return S_ISREG(inode->i_mode) && !inode->i_nlink &&
	       !(inode_state_read_once(inode) & I_LINKABLE) &&
	       mapping_writably_mapped(inode->i_mapping);
}

u32 ctm_huge_shift(const struct file *f)
{
	const struct super_block *sb = file_inode(f)->i_sb;

	return sb->s_magic == HUGETLBFS_MAGIC ? sb->s_blocksize_bits : 0;
}

bool ctm_is_shmem(const struct file *f)
{
	struct inode *inode = file_inode(f);

	if (ctm_huge_shift(f))
		return inode->i_sb->s_flags & SB_KERNMOUNT;
	return inode->i_sb->s_magic == TMPFS_MAGIC &&
	       (inode->i_sb->s_flags & SB_KERNMOUNT || is_unlinked_mapping(inode));
}

static const char *name_of(const struct file *f)
{
	return f->f_path.dentry->d_name.name;
}

static bool is_memfd(const struct file *f)
{
	return !strncmp(name_of(f), "memfd:", 6);
}

const char *ctm_shmem_name(const struct file *f)
{
	return is_memfd(f) && file_inode(f)->i_sb->s_flags & SB_KERNMOUNT ? name_of(f) + 6 :
	       "shared";
}

bool ctm_is_anon_shmem(const struct file *f)
{
	return !strcmp(name_of(f), ctm_huge_shift(f) ? "anon_hugepage" : "dev/zero");
}

static unsigned int seals_of(const struct file *f)
{
#ifdef CONFIG_HUGETLBFS
	if (ctm_huge_shift(f))
		return HUGETLBFS_I(file_inode(f))->seals;
#endif
	return SHMEM_I(file_inode(f))->seals;
}

bool ctm_shmem_same(const struct file *a, const struct file *b)
{
	return file_inode(a) == file_inode(b);
}

static bool is_sealed_mapping(const struct ctm_open *o)
{
	return !o->fds && !o->flying && !(CTM_SEALS_ALL & ~seals_of(o->file));
}

bool ctm_shmem_constant(const struct ctm_open *o)
{
	return o->kind == CTM_FILE_MEMFD && !o->removed && is_sealed_mapping(o);
}

/* Count the members' open files of this inode. *@r receives a readable one, or NULL. */
static unsigned int count_opens(const struct ctm_files *t, const struct file *f, struct file **r)
{
	const struct ctm_open *o;
	unsigned int n = 0;

	*r = NULL;
	ctm_each_open(o, t, file_inode(f)) {
		n++;
		if (!*r && o->file->f_mode & FMODE_READ)
			*r = o->file;
	}
	return n;
}

/*
 * Sum over all aliases: sem_open() creates its file under a temporary name, so two users may hold
 * different dentries. A dentry that is still linked has one extra reference for its name.
 */
static bool is_open_outside(struct ctm_files *t, struct inode *inode)
{
	unsigned int held = 0, have = 0;
	const struct ctm_open *o;
	struct dentry *alias;

	ctm_each_open(o, t, inode)
		have++;
	spin_lock(&inode->i_lock);
	for_each_alias(alias, inode)
		held += d_count(alias) - !d_unhashed(alias);
	spin_unlock(&inode->i_lock);
	t->unsure |= held > have;	/* a member may be opening or closing it */
	return held > have;
}

/* Since Linux 6.6, a user can set these on a tmpfs. The copy would lack them. */
static bool has_user_xattr(const struct file *f)
{
	char names[256];
	ssize_t len = vfs_listxattr(f->f_path.dentry, names, sizeof(names)), at;

	for (at = 0; at < len; at += strlen(names + at) + 1)
		if (str_has_prefix(names + at, XATTR_USER_PREFIX))
			return true;
	return len == -ERANGE;
}

bool ctm_shmem_classify(struct ctm_files *t, struct ctm_open *o)
{
	struct file *f = o->file, *readable;

	if (!ctm_is_shmem(f))
		return false;
	if (!strncmp(name_of(f), "SYSV", 4))
		strscpy(o->refused, t->fork ?
			"System V shared memory, which a child elsewhere cannot share" :
			"System V shared memory that it does not have to itself",
			sizeof(o->refused));
	else if (!is_memfd(f) && !ctm_is_anon_shmem(f) && !is_unlinked_mapping(file_inode(f)))
		snprintf(o->refused, sizeof(o->refused), "shared memory %.32s (of a driver)",
			 name_of(f));
	else if (t->fork && is_sealed_mapping(o))
		o->kind = CTM_FILE_MEMFD;	/* the caller's relatives may map it too */
	else if (ctm_open_outside(t, o))
		snprintf(o->refused, sizeof(o->refused), "%s shared with another process",
			 is_memfd(f) ? "a memfd" : "memory");
	else if (is_open_outside(t, file_inode(f)))
		strscpy(o->refused, "a memfd that another process also has open",
			sizeof(o->refused));
	else if (!count_opens(t, f, &readable) || !readable || f->f_mode & FMODE_PATH)
		strscpy(o->refused, "a memfd that cannot be read", sizeof(o->refused));
	else if (is_memfd(f) && has_user_xattr(f))
		strscpy(o->refused, "a memfd with extended attributes", sizeof(o->refused));
	else
		o->kind = CTM_FILE_MEMFD;
	return true;
}

int ctm_shmem_fill(const struct ctm_open *o, struct ctm_rec_file *r, const char **name)
{
	struct inode *inode = file_inode(o->file);

	r->size = i_size_read(inode);
	r->mode = inode->i_mode;
	r->u[0] = seals_of(o->file);
	r->u[1] = !is_memfd(o->file);
	r->u[4] = ctm_huge_shift(o->file);
	*name = ctm_shmem_name(o->file);
	return 0;
}

int ctm_put_range(struct ctm_dump *c, const struct ctm_open *o, struct file *f, loff_t at,
		  loff_t end)
{
	ssize_t n;
	int err = 0;

	while (!err && at < end) {
		cond_resched();
		n = kernel_read(f, ctm_filedata_buf(c), min_t(loff_t, end - at, CTM_FILEDATA_MAX),
				&at);
		if (n <= 0)
			return ctm_fail(c, n ? n : -EIO, "shared memory %s cannot be read",
					name_of(f));
		/* Skip zeros, because not every file system reports holes. */
		if (memchr_inv(ctm_filedata_buf(c), 0, n))
			err = ctm_put_filedata(c, o->id, at - n, n);
		else
			err = ctm_dump_go_on(c);
	}
	return err;
}

/*
 * Like lseek(2), which on tmpfs waits for a lock that a writer holds during its page faults.
 * hugetlbfs reports no holes at all.
 */
static loff_t seek_file(struct file *f, loff_t at, int whence)
{
	struct xarray *pages = &f->f_mapping->i_pages;
	loff_t size = i_size_read(file_inode(f));
	unsigned int shift = (CTM_HUGETLB_HUGE_INDEX ? ctm_huge_shift(f) : 0) ?: PAGE_SHIFT;
	unsigned long index = at >> shift;

	if (file_inode(f)->i_sb->s_magic != TMPFS_MAGIC && !ctm_huge_shift(f))
		return vfs_llseek(f, at, whence);
	if (at >= size)
		return -ENXIO;
	if (whence == SEEK_DATA)	/* a page in swap has an entry too */
		return xa_find(pages, &index, (size - 1) >> shift, XA_PRESENT) ?
		       max_t(loff_t, at, index << shift) : -ENXIO;
	while (xa_load(pages, ++index))
		cond_resched();
	return min_t(loff_t, size, index << shift);
}

/* Seeking changes f_pos, which is restored afterwards. The process is not running meanwhile. */
static int put_data(struct ctm_dump *c, const struct ctm_open *o, struct file *f, loff_t at)
{
	loff_t pos = f->f_pos, size = i_size_read(file_inode(o->file)), end;
	int err = 0;

	while (!err && at < size) {
		at = seek_file(f, at, SEEK_DATA);
		if (at < 0)
			break;		/* -ENXIO: only a hole is left */
		end = seek_file(f, at, SEEK_HOLE);
		if (end < 0)
			end = size;
		err = ctm_put_range(c, o, f, at, end);
		at = end;
	}
	f->f_pos = pos;
	if (!err && at < 0 && at != -ENXIO)
		err = ctm_fail(c, at, "shared memory %s cannot be read", name_of(f));
	return err;
}

/* A mapping can use all of the last page, and shmget(2) promises that. read(2) ends earlier. */
static int put_tail(struct ctm_dump *c, const struct ctm_open *o)
{
	struct inode *inode = file_inode(o->file);
	loff_t size = i_size_read(inode);
	size_t at = offset_in_page(size), n = PAGE_SIZE - at;
	struct page *page;

	if (!at || inode->i_sb->s_magic != TMPFS_MAGIC ||
	    !xa_load(&inode->i_mapping->i_pages, size >> PAGE_SHIFT))
		return 0;
	page = shmem_read_mapping_page(inode->i_mapping, size >> PAGE_SHIFT);
	if (IS_ERR(page))
		return ctm_fail(c, PTR_ERR(page), "shared memory %s cannot be read",
				name_of(o->file));
	memcpy(ctm_filedata_buf(c), page_address(page) + at, n);
	put_page(page);
	return memchr_inv(ctm_filedata_buf(c), 0, n) ? ctm_put_filedata(c, o->id, size, n) : 0;
}

static int put_contents(struct ctm_dump *c, const struct ctm_open *o, loff_t from)
{
	struct file *f, *own = NULL;
	int err;

	if (c->trial && !o->removed)	/* a removed file counts against a disk quota */
		return 0;
	count_opens(&ctm_state(c)->files, o->file, &f);
	/* Reopen the file if it is write-only (see ctm_may_read()) or needs aligned buffers. */
	if (!f || o->kind == CTM_FILE_MAPPED || o->kind == CTM_FILE_PATH ||
	    (o->removed && f->f_flags & O_DIRECT)) {
		own = dentry_open(file_user_path(o->file), REOPEN_FLAGS, current_cred());
		if (IS_ERR(own))
			return ctm_fail(c, PTR_ERR(own), "fd %d (%pD): cannot be read", o->fd,
					o->file);
		f = own;
	}
	err = put_data(c, o, f, from);
	if (!err && (o->segment || (o->kind == CTM_FILE_MEMFD && !o->removed)))
		err = put_tail(c, o);
	if (own)
		fput(own);
	return err;
}

/* A file server may give root no rights. */
int ctm_shmem_data(struct ctm_dump *c, const struct ctm_open *o, loff_t from)
{
	const struct cred *own;
	int err;

	if (!ctm_has_file_server(o->file))
		return put_contents(c, o, from);
	own = override_creds(o->file->f_cred);
	err = put_contents(c, o, from);
	revert_creds(own);
	return err;
}

static int digest_data(struct file *f, void *page, u64 *digest)
{
	struct ctm_page_scan scan = { .page = page };
	loff_t at, pos;
	ssize_t n;

	for (at = 0; (at = seek_file(f, at, SEEK_DATA)) >= 0; at += PAGE_SIZE) {
		at = ALIGN_DOWN(at, PAGE_SIZE);
		pos = at;
		n = kernel_read(f, page, PAGE_SIZE, &pos);
		if (n <= 0)
			return n;
		memset(page + n, 0, PAGE_SIZE - n);
		ctm_page_scan_many(&scan, 1, true);
		if (!scan.zero)
			*digest += siphash_2u64(at, scan.hash, &(siphash_key_t){});
		if (fatal_signal_pending(current))
			return -EINTR;
		cond_resched();
	}
	return at == -ENXIO ? 0 : at;
}

/* This uses read(2) and XXH3, so it has nothing in common with the tracker. */
int ctm_shmem_digest(struct file *of, u64 *digest)
{
	struct file *f;
	void *page;
	int err;

	if (!S_ISREG(file_inode(of)->i_mode) || ctm_fs_users(file_inode(of)->i_sb))
		return -EINVAL;
	f = dentry_open(file_user_path(of), REOPEN_FLAGS | O_NOATIME, current_cred());
	if (IS_ERR(f))
		return PTR_ERR(f);
	*digest = 0;
	page = kmalloc(PAGE_SIZE, GFP_KERNEL);		/* a power of two is aligned */
	err = page ? digest_data(f, page, digest) : -ENOMEM;
	kfree(page);
	fput(f);
	return err;
}
