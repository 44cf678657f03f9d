// SPDX-License-Identifier: GPL-2.0
/*
 * The files of a remote host's /proc that describe what is at home.
 */
#include <linux/fdtable.h>
#include <linux/file.h>
#include <linux/magic.h>
#include <linux/proc_fs.h>

#include "base/redirect.h"
#include "compat/compat.h"
#include "process/recall.h"
#include "remote/file.h"
#include "remote/homefs.h"
#include "remote/proc.h"

#define PROC	"/proc"
#define SYSCTL	PROC "/sys/"

/* The others limit the process on its host, and malloc() reads one even while home is away. */
bool ctm_proc_is_home_setting(const char *path)
{
	static const char *const prefixes[] = {
		"net/", "fs/inotify/", "fs/fanotify/", "fs/mqueue/", "fs/lease", "fs/protected_",
		"kernel/shm", "kernel/msg", "kernel/sem", "kernel/keys/", "kernel/random/boot_id",
	};
	unsigned int i;

	if (!str_has_prefix(path, SYSCTL) || strstr(path, ".."))
		return false;
	for (i = 0; i < ARRAY_SIZE(prefixes); i++)
		if (str_has_prefix(path + strlen(SYSCTL), prefixes[i]))
			return true;
	return false;
}

bool ctm_proc_lists_objects(const char *path)
{
	return !strcmp(path, PROC "/locks") || str_has_prefix(path, PROC "/key") ||
	       str_has_prefix(path, PROC "/sysvipc/");
}

const char *ctm_proc_name(const struct dentry *dentry, char *buf)
{
	const size_t front = strlen(PROC);
	char *name;

	if (dentry->d_sb->s_magic != PROC_SUPER_MAGIC)
		return "";
	name = dentry_path_raw(dentry, buf + front, CTM_PROC_NAME_MAX - front);
	return IS_ERR(name) ? "" : memcpy(name - front, PROC, front);
}

/* Return the file that PID/fdinfo/FD describes, with a reference, or NULL. */
static struct file *described_file(const struct dentry *info)
{
	struct file *f = NULL;
	struct task_struct *t;
	unsigned int pid, fd;

	if (kstrtouint(info->d_name.name, 10, &fd) ||
	    kstrtouint(info->d_parent->d_parent->d_name.name, 10, &pid))
		return NULL;
	rcu_read_lock();
	t = pid_task(find_pid_ns(pid, proc_pid_ns(info->d_sb)), PIDTYPE_PID);
	if (t) {
		task_lock(t);
		if (t->files) {
			spin_lock(&t->files->file_lock);
			f = files_lookup_fd_locked(t->files, fd);
			if (f)
				get_file(f);
			spin_unlock(&t->files->file_lock);
		}
		task_unlock(t);
	}
	rcu_read_unlock();
	return f;
}

/* Home has the locks of both kinds of file, and the position and the watches of a remote one. */
static bool is_described_at_home(struct file *f)
{
	umode_t mode = file_inode(f)->i_mode;
	long handle;

	if (ctm_rfile_handle(f))
		return !S_ISFIFO(mode) && !S_ISSOCK(mode) && !S_ISCHR(mode);
	if (!ctm_fs_view(file_inode(f)->i_sb) || f->f_mode & FMODE_PATH ||
	    !(S_ISREG(mode) || S_ISDIR(mode)))
		return false;
	handle = ctm_homefs_handle(f, false);
	return handle < 0 || handle & CTM_VIEW_HANDLE_LOCKED;
}

int ctm_proc_open_fdinfo(struct inode *inode, struct file *f)
{
	int (*open)(struct inode *inode, struct file *f, u64 pass) = (void *)f->f_op->open;
	int err = open(inode, f, CTM_PASS);	/* checks the caller's right to look */
	struct file *described = err ? NULL : described_file(f->f_path.dentry);
	bool at_home = described && is_described_at_home(described);

	if (described)
		fput(described);
	if (at_home) {
		f->f_op->release(inode, f);
		err = ctm_recall_caller("reads the fdinfo of a file that is at home");
	}
	return ctm_redirect_end(err);
}
