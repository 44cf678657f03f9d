// SPDX-License-Identifier: GPL-2.0
/*
 * Opens a named pipe or a description of the network at home, as a remote file.
 *
 * Such an open usually brings the process home. But a child of vfork(2) shares its parent's memory,
 * so the process cannot migrate before that child has called execve(2). The deputy therefore opens
 * the file for it, and for the other members meanwhile, which may be the pipe's other end. It also
 * makes some opens that are too common for a recall; see migrate/home_calls.c.
 *
 * The deputy always opens the mount table and home's settings, because many programs read them at
 * start. It also opens a remote pipe or terminal again, as through /dev/stdout.
 */
#include <linux/compat.h>
#include <linux/file.h>
#include <linux/magic.h>
#include <linux/major.h>
#include <linux/mount.h>
#include <linux/namei.h>
#include <linux/sched/task_stack.h>
#include <asm/syscall.h>

#include "base/fs_kind.h"
#include "compat/compat.h"
#include "process/partial.h"
#include "process/recall.h"
#include "remote/file_internal.h"
#include "remote/journal.h"
#include "remote/proc.h"
#include "remote/sock.h"

#define OPEN_FLAGS	(O_ACCMODE | O_NONBLOCK | O_APPEND)
#define OWN_PROC	"/proc/self/"

static bool describes_network(const char *path)
{
	return (str_has_prefix(path, "/proc/net/") || str_has_prefix(path, "/proc/self/net/") ||
		str_has_prefix(path, "/sys/class/net/")) && !strstr(path, "..") &&
	       !strstr(path, "/subsystem") && !strstr(path, "/device");
}

/* Return the path of the table of mounts that has this @name in /proc/PID, or NULL. */
static const char *mount_table(const char *name)
{
	static const char *const paths[] = {
		OWN_PROC "mounts", OWN_PROC "mountinfo", OWN_PROC "mountstats",
	};
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(paths); i++)
		if (!strcmp(name, paths[i] + strlen(OWN_PROC)))
			return paths[i];
	return NULL;
}

static bool describes_mounts(const char *path)
{
	return str_has_prefix(path, OWN_PROC) && mount_table(path + strlen(OWN_PROC));
}

/* ---- home ---- */

static struct file *open_checked(const struct path *path, const char *name, int flags,
				 bool terminal)
{
	struct inode *inode = d_inode(path->dentry);
	int may = ((flags & O_ACCMODE) != O_WRONLY ? MAY_READ : 0) |
		  (flags & O_ACCMODE ? MAY_WRITE : 0);
	int err;

	if (!S_ISFIFO(inode->i_mode) && !(terminal && !(path->mnt->mnt_flags & MNT_NODEV)) &&
	    !(S_ISREG(inode->i_mode) && may == MAY_READ &&
	      (describes_network(name) || describes_mounts(name) ||
	       ctm_proc_is_home_setting(name))))
		return ERR_PTR(CTM_RW_RECALL);
	err = inode_permission(ctm_mnt_idmap(path->mnt), inode, may | MAY_OPEN);
	if (err == -EACCES)		/* the deputy may lack the member's groups */
		return ERR_PTR(CTM_RW_RECALL);
	if (err)
		return ERR_PTR(err);
	return dentry_open(path, flags | O_LARGEFILE | O_NOCTTY, current_cred());
}

static int find_path(const struct ctm_hop *op, const char *name, struct path *path)
{
	if (!op->hf)
		return kern_path(name, LOOKUP_FOLLOW | LOOKUP_NO_MAGICLINKS, path);
	*path = op->hf->file->f_path;
	path_get(path);
	return 0;
}

/* /dev/tty would be the deputy's terminal. */
static bool is_named_terminal(const struct ctm_hfile *hf)
{
	return hf && ctm_tty_of(hf->file) && imajor(file_inode(hf->file)) != TTYAUX_MAJOR;
}

/* A named pipe blocks this thread of the deputy until its other end is opened. */
s64 ctm_hop_open(struct ctm_hop *op)
{
	struct ctm_appender opener = { .thread = current, .fsuid = le32_to_cpu(op->by.uid) };
	const char *name = (const char *)op->data;
	struct path path;
	struct file *f;
	u64 handle;
	int err;

	if (name[0] != '/' || name[op->len - 1] || op->a & ~OPEN_FLAGS)
		return -EINVAL;
	if (op->stronger)
		return CTM_RW_RECALL;
	err = find_path(op, name, &path);
	if (err)
		return err;
	if (op->rf->p)
		ctm_appender_begin(&opener, op->rf->p);
	ctm_hop_set_sleeper(op, current);
	f = open_checked(&path, op->hf ? "/" : name, op->a, is_named_terminal(op->hf));
	ctm_hop_set_sleeper(op, NULL);
	ctm_appender_end(&opener);
	path_put(&path);
	if (IS_ERR(f))
		return PTR_ERR(f);
	err = ctm_home_export(op->rf, f, &handle);
	fput(f);
	return err ?: (s64)handle;
}

/* ---- the host ---- */

/* Return the path for home, which may be in @buf, or NULL. Set @handle for a remote file. */
static const char *find_name(int dir, const char __user *given, char *buf, u64 *handle)
{
	long len = strncpy_from_user(buf, given, CTM_RW_PATH_MAX);
	const char *name = NULL;
	struct path path;

	if (len <= 0 || len >= CTM_RW_PATH_MAX)
		return NULL;
	if (describes_network(buf))
		return buf;
	/* Another way into /proc/net fails here, because it cannot be diverted again. */
	if (user_path_at(dir, given, LOOKUP_FOLLOW, &path))
		return NULL;
	*handle = ctm_rfile_stream_handle(d_inode(path.dentry));
	if (*handle)
		name = "/";
	else if (d_is_special(path.dentry) && !d_unlinked(path.dentry))
		name = d_path(&path, buf, CTM_RW_PATH_MAX);
	else if (path.dentry->d_sb->s_magic == PROC_SUPER_MAGIC &&
		 str_has_prefix(path.dentry->d_name.name, "mount"))
		name = mount_table(path.dentry->d_name.name);
	else if (ctm_proc_is_home_setting(ctm_proc_name(path.dentry, buf)))
		name = ctm_proc_name(path.dentry, buf);
	path_put(&path);
	return IS_ERR(name) ? NULL : name;
}

static struct file *ask_deputy(struct ctm_rhost *host, const char *name, u64 again, int flags)
{
	struct ctm_rop *op = ctm_rop_new(CTM_RW_OPEN, again, 0, strlen(name) + 1, 0);
	struct file *f;
	s64 handle;

	if (!op)
		return ERR_PTR(-ENOMEM);
	memcpy(op->data, name, op->len);
	op->w.a = cpu_to_le64(flags);
	handle = ctm_rop_call(host, op, true);
	if (handle == -ERESTARTSYS && (again || str_has_prefix(name, "/proc/")))
		handle = restart_syscall();	/* only a named pipe waits */
	f = handle > 0 ? ctm_remote_open(host, handle, flags | O_LARGEFILE, 0, NULL) :
			 ERR_PTR(handle ?: -EIO);
	if (handle > 0 && IS_ERR(f))
		ctm_rop_disown(host, op);
	ctm_rop_put(op);
	return f;
}

static long open_with(struct ctm_rhost *host, const struct pt_regs *a, bool at)
{
	int flags = at ? a->dx : a->si, fd = get_unused_fd_flags(flags);
	char *buf = fd < 0 ? NULL : kmalloc(CTM_RW_PATH_MAX, GFP_KERNEL_ACCOUNT);
	const char *name = NULL;
	struct file *f;
	u64 again = 0;

	if (fd < 0)
		return fd;
	if (buf && !(flags & (O_PATH | O_DIRECTORY)))
		name = find_name(at ? a->di : AT_FDCWD, (char __user *)(at ? a->si : a->di), buf,
				 &again);
	f = name ? ask_deputy(host, name, again, flags & OPEN_FLAGS) : ERR_PTR(CTM_RW_RECALL);
	kfree(buf);
	if (IS_ERR(f)) {
		put_unused_fd(fd);
		return PTR_ERR(f);
	}
	fd_install(fd, f);
	return fd;
}

static long open_instead(const struct pt_regs *a, u32 nr)
{
	struct ctm_process *p = ctm_process_of_task(current);
	struct ctm_rhost *host = p ? ctm_rfiles_live(p) : NULL;
	long ret = CTM_RW_RECALL;

	if (IS_ERR(host)) {
		ret = PTR_ERR(host);
		host = NULL;
	} else if (host && !ctm_is_rehomed(p->gpid) && !ctm_rsock_confined(p)) {
		int in_vfork = !!current->vfork_done;

		atomic_add(in_vfork, &p->recall.opening);
		atomic_inc(&p->recall.deputy_opens);
		ret = open_with(host, a, nr == __NR_openat);
		atomic_dec(&p->recall.deputy_opens);
		atomic_sub(in_vfork, &p->recall.opening);
	}
	ctm_rhost_put(host);
	ctm_process_put(p);
	return ctm_or_recall(ret);
}

long ctm_open_at_home(struct ctm_process *p, const char *why)
{
	long nr = syscall_get_nr(current, task_pt_regs(current)), ret = 0;

	if ((nr == __NR_open || nr == __NR_openat) && !in_compat_syscall())
		ret = ctm_partial_divert(open_instead);
	return ret ?: ctm_recall(p, why);
}

long ctm_open_again(void)
{
	struct ctm_process *p = ctm_process_of_task(current);
	long ret = p ? ctm_open_at_home(p, CTM_OPENS_AGAIN) : -ENXIO;

	ctm_process_put(p);
	return ret;
}

long ctm_open_or_recall(struct ctm_process *p, const char *why)
{
	return current->vfork_done || atomic_read(&p->recall.opening) ?
	       ctm_open_at_home(p, why) : ctm_recall(p, why);
}
