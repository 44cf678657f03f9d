// SPDX-License-Identifier: GPL-2.0
/*
 * System calls on a view that the host's kernel would answer without asking home.
 *
 * A program at home may have renamed a file since the host looked it up, and FUSE does not report a
 * mapping. The probes of migrate/home_calls.c therefore run these functions instead.
 */
#include <linux/file.h>
#include <linux/fs_struct.h>
#include <linux/mm.h>
#include <linux/mount.h>
#include <linux/namei.h>
#include <linux/sched/task_stack.h>
#include <linux/slab.h>
#include <linux/statfs.h>
#include <linux/uaccess.h>
#include <linux/xattr.h>

#include "compat/compat.h"
#include "core/image.h"
#include "core/rwire.h"
#include "process/recall.h"
#include "remote/file_internal.h"
#include "remote/homefs_internal.h"

bool ctm_in_open_call(void)
{
	u32 nr = task_pt_regs(current)->orig_ax;

	return !(current->flags & (PF_KTHREAD | PF_IO_WORKER)) &&
	       (nr == __NR_openat || nr == __NR_open || nr == __NR_openat2 || nr == __NR_creat);
}

/* Is home's path of this file the one that the current task would see? */
static bool has_home_path(const struct path *path)
{
	const struct inode *inode = d_inode(path->dentry);
	struct path root;
	bool ret;

	if (!ctm_fs_view(inode->i_sb) || path->dentry == path->mnt->mnt_root)
		return false;
	get_fs_root(current->fs, &root);
	/* The task may have changed its root, or made a bind mount. /dev/shm is the keeper's. */
	ret = root.dentry == inode->i_sb->s_root &&
	      (path->mnt == root.mnt || !strcmp(path->mnt->mnt_root->d_name.name, "shm"));
	path_put(&root);
	return ret;
}

static bool has_name(const struct inode *inode, const char *name)
{
	struct path found;
	bool ret;

	if (kern_path(name, 0, &found))
		return false;
	ret = d_inode(found.dentry) == inode;
	path_put(&found);
	return ret;
}

char *ctm_homefs_present_path(const struct path *path, char *buf, bool *removed)
{
	char *known = d_path(path, buf + CTM_PATH_MAX, CTM_PATH_MAX), *now;
	struct path found;
	u32 levels;

	*removed = d_unlinked(path->dentry);
	if (IS_ERR(known) || !has_home_path(path))
		return known;
	if (!d_is_dir(path->dentry) && d_inode(path->dentry)->i_nlink > 1)
		return has_name(d_inode(path->dentry), known) ? known : ERR_PTR(CTM_RW_RECALL);
	now = ctm_homefs_path(path->dentry, buf, &levels, NULL);
	if (IS_ERR(now))
		return known;
	if (!strcmp(now, CTM_VIEW_NO_PATH))
		return ERR_PTR(CTM_RW_RECALL);
	if (levels)
		strcat(now, CTM_DELETED);
	*removed = levels || (*removed && ctm_says_deleted(now));
	/* A lookup moves the dentry of a directory, so that ".." leads to its new parent. */
	if (!*removed && d_is_dir(path->dentry) && strcmp(known, now) && !kern_path(now, 0, &found))
		path_put(&found);
	return now;
}

static long copy_path(const struct path *path, char __user *to, size_t room, bool is_getcwd)
{
	char *buf = kmalloc(2 * CTM_PATH_MAX, GFP_KERNEL_ACCOUNT), *name;
	bool removed;
	long len;

	if (!buf)
		return -ENOMEM;
	name = ctm_homefs_present_path(path, buf, &removed);
	len = IS_ERR(name) ? PTR_ERR(name) : strlen(name) + is_getcwd;
	if (is_getcwd && removed)
		len = -ENOENT;
	else if (len > 0 && len > room)
		len = is_getcwd ? -ERANGE : room;
	if (len > 0 && copy_to_user(to, name, len))
		len = -EFAULT;
	kfree(buf);
	return len;
}

long ctm_homefs_getcwd(char __user *to, size_t room)
{
	struct path pwd;
	long ret;

	get_fs_pwd(current->fs, &pwd);
	ret = copy_path(&pwd, to, room, true);
	path_put(&pwd);
	return ret == CTM_RW_RECALL ? ctm_recall_caller("asks for the name of a file") : ret;
}

/* Only an anonymous pipe has a name that its attributes tell. */
static long name_remote(const struct path *path, char __user *to, size_t room)
{
	struct kstat st;
	char name[32];
	size_t len;

	if (vfs_getattr(path, &st, STATX_BASIC_STATS | STATX_BTIME, AT_STATX_SYNC_AS_STAT) ||
	    st.mode != (S_IFIFO | 0600) || MAJOR(st.dev) || st.result_mask & STATX_BTIME ||
	    st.blksize != PAGE_SIZE)
		return CTM_RW_RECALL;
	len = min_t(size_t, room, scnprintf(name, sizeof(name), "pipe:[%llu]", st.ino));
	return copy_to_user(to, name, len) ? -EFAULT : len;
}

long ctm_homefs_readlink(int dir, const char __user *link, char __user *to, size_t room)
{
	struct path target;
	long ret = user_path_at(dir, link, LOOKUP_FOLLOW, &target);

	if (ret)
		return ret;
	ret = target.dentry->d_sb->s_magic == CTM_RFILE_MAGIC ? name_remote(&target, to, room) :
	      copy_path(&target, to, room, false);
	path_put(&target);
	return ret == CTM_RW_RECALL ? ctm_recall_caller("asks for the name of a file") : ret;
}

long ctm_homefs_statfs(const struct path *path, void __user *to)
{
	struct dentry *dentry = path->dentry;
	struct kstatfs fs = {};
	int err = 0;

	static_assert(sizeof(fs) == sizeof(struct statfs));
	if (!ctm_fs_view(dentry->d_sb) ||
	    __vfs_getxattr(dentry, d_inode(dentry), CTM_VIEW_XATTR_STATFS, &fs, sizeof(fs)) < 0)
		err = vfs_statfs(path, &fs);
	return err ?: copy_to_user(to, &fs, sizeof(fs)) ? -EFAULT : 0;
}

/* ---- paths that lead upwards ---- */

/* A task in a lookup that moves the dentry of a directory. That must not start another. */
struct climber {
	struct list_head list;
	struct task_struct *task;
};

static LIST_HEAD(climbers);
static DEFINE_SPINLOCK(climbers_lock);

static void begin_climb(struct climber *c)
{
	spin_lock(&climbers_lock);
	list_add(&c->list, &climbers);
	spin_unlock(&climbers_lock);
}

static void end_climb(struct climber *c)
{
	spin_lock(&climbers_lock);
	list_del(&c->list);
	spin_unlock(&climbers_lock);
}

static bool is_climbing(void)
{
	struct climber *c;
	bool ret = false;

	spin_lock(&climbers_lock);
	list_for_each_entry(c, &climbers, list)
		ret |= c->task == current;
	spin_unlock(&climbers_lock);
	return ret;
}

/* Does this argument of a system call point to a string that has ".."? */
static bool has_dots(unsigned long arg)
{
	char piece[65] = "", last = 0;
	size_t done, n;

	for (done = 0; done < PATH_MAX; done += n, last = piece[n - 1]) {
		n = 64 - (arg + done) % 64;		/* stay within the page */
		if (copy_from_user_nofault(piece, (const char __user *)arg + done, n))
			return false;
		piece[n] = 0;
		if ((last == '.' && piece[0] == '.') || strstr(piece, ".."))
			return true;
		if (strlen(piece) < n)
			break;
	}
	return false;
}

/*
 * Can this argument be a path that climbs from a directory which it has not looked up? A relative
 * one does so from its @start, and one through /proc from anywhere.
 */
static bool leads_up(unsigned long arg, bool start)
{
	char head[9] = "";

	if (arg < PAGE_SIZE || copy_from_user_nofault(head, (const char __user *)arg, 1) ||
	    (head[0] != '/' && !start))
		return false;
	copy_from_user_nofault(head, (const char __user *)arg, sizeof(head) - 1);
	return (head[0] != '/' || str_has_prefix(head, "/proc/") || !strcmp(head, "/dev/fd/")) &&
	       has_dots(arg);
}

/* Is a descriptor of @dir an argument of the current system call? */
static bool is_argument(const struct inode *dir)
{
	const struct pt_regs *a = task_pt_regs(current);
	const unsigned int fds[] = { a->di, a->si, a->dx };
	bool ret = false;
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(fds); i++) {
		struct file *f = fget_raw(fds[i]);

		ret |= f && file_inode(f) == dir;
		if (f)
			fput(f);
	}
	return ret;
}

bool ctm_homefs_climbs_from(const struct inode *dir)
{
	const struct pt_regs *a = task_pt_regs(current);
	bool start;

	if (current->flags & PF_KTHREAD || !current->mm || !current->fs)
		return false;
	rcu_read_lock();
	start = d_inode_rcu(READ_ONCE(current->fs->pwd.dentry)) == dir;
	rcu_read_unlock();
	start = start || is_argument(dir);
	return (leads_up(a->di, start) || leads_up(a->si, start) || leads_up(a->dx, start) ||
		leads_up(a->r10, start)) && !is_climbing();
}

int ctm_homefs_find_parent(struct dentry *dir)
{
	struct climber self = { .task = current };
	char *buf = kmalloc(2 * CTM_PATH_MAX, GFP_KERNEL_ACCOUNT);
	struct path root;
	bool removed;

	if (!buf)
		return -ENOMEM;
	get_fs_root(current->fs, &root);
	if (root.dentry == dir->d_sb->s_root && !is_climbing()) {
		begin_climb(&self);
		ctm_homefs_present_path(&(struct path){ .mnt = root.mnt, .dentry = dir }, buf,
					&removed);
		end_climb(&self);
	}
	path_put(&root);
	kfree(buf);
	return 0;
}

/* ---- renames of directories that have been moved at home ---- */

#define RETRY_TIME	(5 * HZ)

/* FUSE does not use i_private. */
void ctm_homefs_note_stale_rename(struct super_block *sb)
{
	WRITE_ONCE(d_inode(sb->s_root)->i_private, (void *)(jiffies + RETRY_TIME));
}

bool ctm_homefs_retries_rename(const struct super_block *sb)
{
	u32 nr = task_pt_regs(current)->orig_ax;

	return (nr == __NR_rename || nr == __NR_renameat || nr == __NR_renameat2) &&
	       time_before(jiffies, (unsigned long)READ_ONCE(d_inode(sb->s_root)->i_private)) &&
	       !(current->flags & (PF_KTHREAD | PF_IO_WORKER)) && !in_ia32_syscall() &&
	       !is_climbing();
}

static void find_name(int dir, unsigned long name)
{
	struct nameidata *outer = current->nameidata;
	struct path found;

	current->nameidata = NULL;	/* or the links would count towards the rename's ELOOP */
	if (!user_path_at(dir, (const char __user *)name, 0, &found))
		path_put(&found);
	current->nameidata = outer;
}

void ctm_homefs_find_names(void)
{
	const struct pt_regs *a = task_pt_regs(current);
	bool at = (u32)a->orig_ax != __NR_rename;
	struct climber self = { .task = current };

	begin_climb(&self);
	find_name(at ? a->di : AT_FDCWD, at ? a->si : a->di);
	find_name(at ? a->dx : AT_FDCWD, at ? a->r10 : a->si);
	end_climb(&self);
}

/* ---- mappings ---- */

bool ctm_homefs_may_map(struct file *f)
{
	ssize_t err = __vfs_getxattr(f->f_path.dentry, file_inode(f), CTM_VIEW_XATTR_MAP, NULL, 0);

	/* After the last two, the home may not have heard of the mapping. */
	return err != -EBUSY && err != -ENOMEM && err != -EINTR;
}
