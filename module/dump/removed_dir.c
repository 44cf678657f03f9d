// SPDX-License-Identifier: GPL-2.0
/*
 * Directories that were removed while a member has them open or works in them.
 *
 * Such a directory is empty and stays so, but ".." still leads to its parent. The restorer
 * therefore creates it in that parent, opens it and removes it again.
 */
#include <linux/dcache.h>
#include <linux/fs.h>
#include <linux/magic.h>

#include "compat/compat.h"
#include "dump/internal.h"
#include "remote/homefs.h"

unsigned int ctm_dir_remains(const struct path *dir, struct path *above)
{
	unsigned int n = 0;

	*above = *dir;
	path_get(above);
	for (; d_unlinked(above->dentry) && above->dentry != dir->mnt->mnt_root; n++) {
		struct dentry *gone = above->dentry;

		above->dentry = dget_parent(gone);
		dput(gone);
	}
	return n;
}

const char *ctm_dir_removed_refused(const struct path *dir, struct task_struct *t)
{
	const char *why = NULL;
	struct path above;
	unsigned int n = ctm_dir_remains(dir, &above);

	if (!n || n > CTM_REMOVED_MAX || d_unlinked(above.dentry) ||
	    dir->dentry->d_sb->s_magic == PROC_SUPER_MAGIC)
		why = "was removed and cannot be created again";
	else if (!ctm_fs_users(above.dentry->d_sb) &&
		 !ctm_task_may(t, &above, MAY_WRITE | MAY_EXEC))
		why = "was removed from one that it may not write";
	path_put(&above);
	return why;
}

bool ctm_dir_removed_classify(struct ctm_files *t, struct ctm_open *o)
{
	const struct path *dir = &o->file->f_path;
	const char *why;

	if (!d_is_dir(dir->dentry) || !d_unlinked(dir->dentry))
		return false;
	why = ctm_dir_removed_refused(dir, (o->holder ?: t->tree->m)->leader);
	if (why)
		snprintf(o->refused, sizeof(o->refused), "a directory that %s", why);
	else
		o->kind = CTM_FILE_REMOVED_DIR;
	return true;
}

char *ctm_dir_path(const struct path *dir, char *buf, u32 *removed, u64 *ino)
{
	struct path above;
	char *path;

	/* In a view, a renamed directory looks removed after a lookup of its old name. */
	if (ctm_fs_view(dir->dentry->d_sb) && dir->dentry != dir->mnt->mnt_root) {
		path = ctm_homefs_path(dir->dentry, buf, removed, ino);
		if (!d_unlinked(dir->dentry) ||
		    (IS_ERR(path) ? PTR_ERR(path) != -ESTALE : !ctm_says_deleted(path)))
			return path;
	}
	if (ino)
		*ino = 0;
	path = ctm_path(dir, buf);
	*removed = ctm_dir_remains(dir, &above);
	path_put(&above);
	if (IS_ERR(path) || !*removed)
		return path;
	if (!ctm_says_deleted(path))
		return ERR_PTR(-EAGAIN);	/* it was removed just now */
	path[strlen(path) - strlen(CTM_DELETED)] = 0;
	return path;
}
