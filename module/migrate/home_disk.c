// SPDX-License-Identifier: GPL-2.0
/*
 * A process that has closed a file of its home's own disk may open it again, so it must keep that
 * home. Reading the system's files does not count: every program does it, and a new home gets a
 * copy of /etc. At home, the module does not know local_paths, and goes by the owner and the mode.
 *
 * A process that has changed nothing there can lose nothing when its home crashes (p->synced).
 * What it writes in a temporary place is lost even after a sync (process/temporary.h).
 */
#include <linux/fdtable.h>
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/fs_struct.h>
#include <linux/mount.h>
#include <linux/sched/task_stack.h>
#include <linux/uaccess.h>
#include <linux/unistd.h>

#include "compat/compat.h"
#include "dump/file_id.h"
#include "migrate/home_calls.h"
#include "migrate/home_disk.h"
#include "process/format.h"
#include "process/temporary.h"
#include "process/vanished.h"
#include "remote/homefs.h"
#include "remote/journal.h"

static bool is_homes(struct ctm_process *p, const struct super_block *sb)
{
	if (!ctm_process_is_home(p))
		return ctm_fs_view(sb);
	return ctm_fs_holds_files(sb) && !ctm_fs_shared(sb);
}

static void note_use(struct ctm_process *p, bool changes)
{
	if (changes && ctm_process_is_home(p))
		WRITE_ONCE(p->synced, false);
	if (READ_ONCE(p->flags) & CTM_ADOPT_USED_DISK || ctm_is_rehomed(p->gpid))
		return;
	ctm_process_add_flags(p, CTM_ADOPT_USED_DISK);
}

/* Runs under RCU. The root itself counts, because a program may list its working directory. */
static bool is_in_etc(const struct dentry *d)
{
	while (!IS_ROOT(d) && !IS_ROOT(READ_ONCE(d->d_parent)))
		d = READ_ONCE(d->d_parent);
	return IS_ROOT(d) || !strcmp(READ_ONCE(d->d_name.name), "etc");
}

static bool is_system_file(const struct file *f)
{
	const struct inode *inode = file_inode(f);

	if (ctm_fs_view(inode->i_sb))
		return is_in_etc(f->f_path.dentry);
	return uid_eq(inode->i_uid, GLOBAL_ROOT_UID) && !(inode->i_mode & 0002);
}

/* Runs under RCU. A probe cannot look /tmp up, so any public sticky directory counts. */
static bool is_below_public(const struct dentry *d)
{
	const struct inode *dir;

	while (!IS_ROOT(d)) {
		d = READ_ONCE(d->d_parent);
		dir = d_inode_rcu(d);
		if (dir && (dir->i_mode & 01733) == 01733)
			return true;
	}
	return false;
}

static bool is_temporary(const struct dentry *name)
{
	bool ret;

	rcu_read_lock();
	ret = name->d_sb->s_magic == TMPFS_MAGIC || is_below_public(name);
	rcu_read_unlock();
	return ret;
}

static bool is_on_first_home(struct ctm_process *p, const struct inode *inode)
{
	return inode && inode->i_nlink && ctm_process_is_home(p) && is_homes(p, inode->i_sb) &&
	       !ctm_is_rehomed(p->gpid);
}

static void note_needed(struct ctm_process *p, const struct dentry *name)
{
	if (is_on_first_home(p, d_inode(name)) && is_temporary(name))
		ctm_journal_note_input(p, d_inode(name));
}

static void note_file(struct ctm_process *p, const struct dentry *name, const struct inode *inode,
		      const struct path *path, bool anew)
{
	if (!is_on_first_home(p, inode))
		return;
	if (is_temporary(name)) {
		ctm_temporary_add(p, inode);
		ctm_vanished_note_made(p, name, anew);
	}
	if (ctm_fs_disk(inode->i_sb) && !S_ISSOCK(inode->i_mode))
		ctm_temporary_add_lasting(p, inode, path);
}

/* For open(2), ctm_home_disk_open() follows, and has the flags. */
void ctm_home_disk_name(struct ctm_process *p, const struct dentry *name, const struct inode *inode)
{
	u32 call = task_pt_regs(current)->orig_ax;

	note_file(p, name, inode, NULL,
		  call != __NR_open && call != __NR_openat && call != __NR_openat2);
}

/* ctm_home_disk_name() gets no mount, and so no path. */
void ctm_home_disk_mkdir(struct ctm_process *p, const struct path *parent, struct dentry *name)
{
	const struct super_block *sb = name->d_sb;

	if (ctm_process_is_home(p) && is_homes(p, sb) && ctm_fs_disk(sb) &&
	    !ctm_is_rehomed(p->gpid) && !ctm_temporary_is_subtree(p, name))
		ctm_temporary_add_place(p, &(struct path){ .mnt = parent->mnt, .dentry = name });
}

static bool is_log(const struct ctm_process *p, const struct file *f)
{
	return f->f_flags & O_APPEND && ctm_is_log_of(p->gpid, f);
}

void ctm_home_disk_open(struct ctm_process *p, const struct file *f)
{
	const struct inode *inode = file_inode(f);

	if (READ_ONCE(p->arriving) && is_log(p, f))	/* a restore opens it by its path */
		return;
	if ((S_ISREG(inode->i_mode) || S_ISDIR(inode->i_mode)) && is_homes(p, inode->i_sb) &&
	    (f->f_mode & FMODE_WRITE || !is_system_file(f)))
		note_use(p, f->f_mode & FMODE_WRITE);
	if (S_ISREG(inode->i_mode) && f->f_mode & FMODE_WRITE)
		note_file(p, f->f_path.dentry, inode, &f->f_path, f->f_flags & (O_TRUNC | O_EXCL));
	else
		note_needed(p, f->f_path.dentry);
}

/* An open of /dev/null with O_CREAT gets here too. Runs under RCU. */
void ctm_home_disk_change(struct ctm_process *p, const struct vfsmount *mnt)
{
	if (is_homes(p, mnt->mnt_sb) &&
	    !(ctm_fs_view(mnt->mnt_sb) && !strcmp(READ_ONCE(mnt->mnt_root->d_name.name), "dev")))
		note_use(p, true);
}

/* Programs search for settings, libraries and the state of services, and can do without them. */
static bool may_be_optional(unsigned long name)
{
	static const char *const trees[] = { "/etc/", "/usr/", "/opt/", "/run/", "/var/" };
	char path[256] = "";
	const char *dot;
	unsigned int i;

	for (i = 0; i < sizeof(path) - 1; i++)
		if (copy_from_user_nofault(path + i, (char __user *)name + i, 1) || !path[i])
			break;
	for (i = 0; i < ARRAY_SIZE(trees); i++)
		if (str_has_prefix(path, trees[i]))
			return !str_has_prefix(path, "/var/tmp/");
	for (dot = path; (dot = strstr(dot, "/.")); dot++)
		if (!strchr("./", dot[2]))
			return true;
	return !strcmp(path, "/tmp") || (strstr(path, "/lib") && strstr(path, ".so"));
}

/* cp(1) begins with O_PATH. Who makes a temporary file checks the result, and may try elsewhere. */
static bool opens_data(unsigned long name, unsigned int flags)
{
	return flags & (O_ACCMODE | O_CREAT | O_PATH) ? !(flags & (O_EXCL | __O_TMPFILE)) :
							!may_be_optional(name);
}

static bool in_needed_call(void)
{
	const struct pt_regs *a = task_pt_regs(current);

	switch ((u32)a->orig_ax) {
	case __NR_open:
		return opens_data(a->di, a->si);
	case __NR_openat:
		return opens_data(a->si, a->dx);
	case __NR_creat: case __NR_mkdir: case __NR_mkdirat: case __NR_chdir:
	case __NR_rename: case __NR_renameat: case __NR_renameat2:
	case __NR_link: case __NR_linkat: case __NR_symlink: case __NR_symlinkat:
		return true;
	}
	return false;
}

bool ctm_home_disk_is_lost(const struct ctm_process *p, const struct inode *link)
{
	return i_size_read(link) == sizeof(CTM_VIEW_FORMER_HOME) - 1 &&
	       ctm_inode_mtime(link).tv_sec == CTM_VIEW_FORMER_TIME && ctm_is_rehomed(p->gpid);
}

void ctm_home_disk_link(struct ctm_process *p, const struct inode *link)
{
	if (!ctm_home_disk_is_lost(p, link) || !in_needed_call())
		return;
	ctm_process_add_flags(p, CTM_ADOPT_FILE_LOSS);
	pr_warn_ratelimited("continuum: process %s: it cannot use a path of its former home\n",
			    ctm_gpid_string(p->gpid));
}

static int take_written(const void *result, struct file *f, unsigned int fd)
{
	if (!(f->f_mode & FMODE_WRITE))
		return 0;
	*(struct file **)result = get_file(f);
	return fd + 1;
}

/* The process's lock must not be taken under that of the descriptor table. */
static void note_inherited(struct ctm_process *p)
{
	struct file *f;
	int next = 0;

	while (!fatal_signal_pending(current) &&
	       (next = iterate_fd(current->files, next, take_written, &f))) {
		if (!is_log(p, f))
			ctm_home_disk_open(p, f);
		fput(f);
		cond_resched();
	}
}

void ctm_home_disk_exec(struct ctm_process *p)
{
	struct path cwd;

	get_fs_pwd(current->fs, &cwd);
	note_needed(p, cwd.dentry);
	path_put(&cwd);
	if (!ctm_process_is_home(p) || !READ_ONCE(p->synced))
		return;
	note_inherited(p);
	if (ctm_home_calls_caught())
		return;
	note_use(p, true);
	if (!ctm_is_rehomed(p->gpid))
		ctm_temporary_add(p, NULL);
}
