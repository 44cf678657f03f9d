// SPDX-License-Identifier: GPL-2.0
/*
 * removed.c - regular files that have no name any more
 *
 * Temporary files, mostly: made with O_TMPFILE, or removed as soon as they were open. At home such a
 * file stays there when the process leaves. One that was opened abroad has nobody to keep it, and of
 * a checkpoint nothing stays: so it is carried with its contents, as a memfd is (shmem.c), if
 * the members alone have it.
 */
#include <linux/dcache.h>
#include <linux/fs.h>
#include <linux/magic.h>

#include "compat/compat.h"
#include "dump/internal.h"

/* NFS lets what is open and was removed have a name, .nfs..., until it is closed */
static bool is_renamed(const struct dentry *d)
{
	return d->d_flags & DCACHE_NFSFS_RENAMED;
}

bool ctm_is_removed(const struct path *path)
{
	return d_unlinked(path->dentry) || is_renamed(path->dentry);
}

bool ctm_removed_goes(const struct file *f, bool kept, bool fork)
{
	return !kept && !fork && ctm_is_removed(file_user_path(f));
}

/*
 * NFS and SMB clients remember each open file in a record of their own, which has the dentry, too, and so has
 * the file of the layer that overlayfs opens
 */
static unsigned int dentry_counts(const struct dentry *d)
{
	switch (d->d_sb->s_magic) {
	case NFS_SUPER_MAGIC: case CIFS_SUPER_MAGIC: case SMB2_SUPER_MAGIC: case OVERLAYFS_SUPER_MAGIC:
		return 2;
	}
	return 1;
}

/* two names of one file, both open and both removed, are two dentries */
static bool had_other_name(const struct dentry *d)
{
	struct inode *inode = d_inode(d);
	struct dentry *alias;
	bool ret = false;

	spin_lock(&inode->i_lock);
	for_each_alias(alias, inode)
		ret |= alias != d && d_count(alias);
	spin_unlock(&inode->i_lock);
	return ret;
}

static bool is_open_elsewhere(const struct ctm_files *t, const struct file *f)
{
	const struct dentry *d = file_user_path(f)->dentry;
	unsigned int i, n = 0;

	for (i = 0; i < t->n; i++)
		n += ctm_shmem_same(t->o[i].file, f);
	return d_count(d) > n * dentry_counts(d);
}

bool ctm_removed_classify(struct ctm_files *t, struct ctm_open *o)
{
	const struct dentry *d = file_user_path(o->file)->dentry;

	if (!ctm_removed_goes(o->file, t->at_home && !t->checkpoint, t->fork))
		return false;
	if (ctm_open_outside(t, o) || is_open_elsewhere(t, o->file)) {
		t->unsure = true;	/* as who looks at it in /proc/PID/fd seems to have it */
		strscpy(o->refused, "a removed file that somebody else has open, too", sizeof(o->refused));
	} else if (had_other_name(d)) {
		strscpy(o->refused, "a removed file that was opened by two names", sizeof(o->refused));
	} else if (d->d_sb->s_magic != V9FS_MAGIC && d_inode(d)->i_nlink > is_renamed(d)) {
		/*
		 * Or its name is another one now, which a server knows, or it comes and goes (/proc/net).
		 * 9p counts names as they were when it last asked
		 */
		strscpy(o->refused, "a removed file that has another name still", sizeof(o->refused));
	} else {
		o->kind = CTM_FILE_MEMFD;
		o->removed = true;
	}
	return true;
}

/** ctm_removed_fill() - its path, which says where there was room for it, is there already */
void ctm_removed_fill(const struct ctm_open *o, struct ctm_rec_file *r)
{
	const struct inode *inode = file_inode(o->file);

	r->size = i_size_read(inode);
	r->mode = inode->i_mode;
	r->u[1] = CTM_MEMFD_FILE;
	r->u[2] = from_kuid(&init_user_ns, inode->i_uid);
	r->u[3] = from_kgid(&init_user_ns, inode->i_gid);
}
