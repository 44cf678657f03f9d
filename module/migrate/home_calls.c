// SPDX-License-Identifier: GPL-2.0
/*
 * Catches the system calls that work only on a process's home node, and recalls the process (see
 * process/recall.h).
 *
 * The objects of these calls live in one kernel, and no file system forwards them: the buffer of a
 * named pipe, file events, message queues, System V objects, keys, the files that describe the
 * network, and the machine's settings. Each such call is redirected (base/redirect.h).
 */
#include <linux/fdtable.h>
#include <linux/file.h>
#include <linux/fs_struct.h>
#include <linux/fsnotify_backend.h>
#include <linux/kernfs.h>
#include <linux/mman.h>
#include <linux/mount.h>
#include <linux/msg.h>
#include <linux/namei.h>
#include <linux/nsproxy.h>
#include <linux/pid_namespace.h>
#include <linux/ptrace.h>
#include <linux/sched/task_stack.h>
#include <linux/sem.h>
#include <linux/uaccess.h>
#include <asm/ioctls.h>
#include <asm/prctl.h>
#include <asm/sockios.h>
#include <net/net_namespace.h>
#include <uapi/linux/io_uring.h>
#include <uapi/linux/shm.h>

#include "base/redirect.h"
#include "compat/compat.h"
#include "compat/eventpoll.h"
#include "dump/dump.h"
#include "dump/file_id.h"
#include "dump/mounts.h"
#include "migrate/home_calls.h"
#include "migrate/home_disk.h"
#include "process/anonymous.h"
#include "process/recall.h"
#include "process/servers.h"
#include "process/sysv.h"
#include "process/temporary.h"
#include "remote/file.h"
#include "remote/homefs.h"
#include "remote/nfs.h"
#include "remote/proc.h"
#include "remote/sock.h"

#define OTHER_FLAGS	(O_APPEND | O_DIRECT | O_NOATIME | FASYNC)	/* that F_SETFL changes */
#define NR_FCHMODAT2	452		/* since Linux 6.6 */
#define LOCKS		"locks a directory, a device, or a file that each node opens directly"
#define MOUNTS		"reads the mount table"
#define NETWORK		"reads /proc/net or /sys/class/net"
#define GUARD_WAIT	(10 * HZ)
#define FIFO		"opens a named pipe"
#define PIPE_OPENS_MAX	32		/* each can block a thread of the deputy, which has 64 */
#define RING_NO_SQARRAY	(1u << 16)	/* since Linux 6.6 */
#define SEMOPS_MAX	64		/* a longer semop(2) is not examined, but runs at home */

/**
 * struct home_call - a probed function
 * @probe: its kprobe
 * @needs_home: checks a call by a task of a process, given the registers of the function
 * @why: the reason for ctm_recall()
 * @cap: for calls that change the machine: the capability without which they have no effect
 * @kind: for System V calls: the kind of object
 * @by_id: the first argument is the id of a System V object
 * @by_name: it is the key of one, or the name of a message queue
 * @error: if set, the call fails with it at once. The probed function then need not allow sleep.
 * @instead: if set, it makes the call with home's help. It gets the registers of the program.
 */
struct home_call {
	struct kprobe probe;
	bool (*needs_home)(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs);
	const char *why;
	int cap;
	enum ctm_ipc_kind kind;
	bool by_id, by_name;
	int error;
	long (*instead)(struct ctm_process *p, const struct pt_regs *args);
};

/* The only argument of a __x64_sys_*() function points to the registers of the program. */
static const struct pt_regs *arguments(const struct pt_regs *regs)
{
	return (const struct pt_regs *)regs->di;
}

/* ---- files and sockets ---- */

static bool has_view(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	return READ_ONCE(p->flags) & CTM_ADOPT_HOMEFS;
}

/* Anonymous pipes come here through /proc/PID/fd. A tmpfs on a remote host is the host's. */
static bool is_home_fifo(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	unsigned long fs = ((struct inode *)regs->di)->i_sb->s_magic;

	return has_view(c, p, regs) && fs != PIPEFS_MAGIC &&
	       (fs != TMPFS_MAGIC || ctm_process_is_home(p));
}

/* Is @fd a file of the view with this type, that has the open flags @set? */
static bool is_view_file(unsigned int fd, umode_t type, unsigned int set)
{
	struct file *f = fget(fd);
	bool ret = f && ctm_fs_view(file_inode(f)->i_sb) &&
		   (file_inode(f)->i_mode & S_IFMT) == type && (f->f_flags & set) == set;

	if (f)
		fput(f);
	return ret;
}

static bool is_protected(const struct inode *inode)
{
	return ctm_fs_view(inode->i_sb) && READ_ONCE(inode->i_blocks) & CTM_VIEW_PROTECTED;
}

/* Home's answer depends on the link's place in the path. An RCU walk never gets past its name. */
static bool follows_protected(const struct home_call *c, struct ctm_process *p,
			      struct pt_regs *regs)
{
	ctm_home_disk_link(p, (const struct inode *)regs->si);
	return !(u8)regs->dx && is_protected((const struct inode *)regs->si);
}

static bool meets_lost(const struct ctm_process *p, const struct pt_regs *regs)
{
	return ctm_home_disk_is_lost(p, (const struct inode *)regs->si) && ctm_home_disk_searches();
}

/* After ECHILD, the kernel repeats an RCU walk in the mode that may sleep. */
static bool searches_lost_rcu(const struct home_call *c, struct ctm_process *p,
			      struct pt_regs *regs)
{
	return (u8)regs->dx && meets_lost(p, regs);
}

static bool searches_lost(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	return !(u8)regs->dx && meets_lost(p, regs);
}

static long skip_lost(struct ctm_process *p, const struct pt_regs *a)
{
	return ctm_home_disk_search(p);
}

/* Only home knows whether a file without a name comes from O_TMPFILE, and so may get one. */
static bool links_unnamed(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	struct inode *inode = d_inode((const struct dentry *)regs->di);

	if (inode && ctm_fs_view(inode->i_sb) && !inode->i_nlink) {
		spin_lock(&inode->i_lock);
		inode_state_set(inode, I_LINKABLE);
		spin_unlock(&inode->i_lock);
	}
	return false;
}

/* The view does not cache a file that is open for appending. */
static bool maps_uncached(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	return !(arguments(regs)->r10 & MAP_ANONYMOUS) &&
	       is_view_file(arguments(regs)->r8, S_IFREG, O_RDWR | O_APPEND);
}

/* Is @fd a remote file with this type, that has the FMODE_* bits @set? */
static bool is_remote_file(unsigned int fd, umode_t type, fmode_t set)
{
	struct file *f = fget(fd);
	bool ret = f && (file_inode(f)->i_mode & S_IFMT) == type && (f->f_mode & set) == set &&
		   ctm_rfile_handle(f);

	if (f)
		fput(f);
	return ret;
}

/* Remote files have no page cache. */
static bool maps_remote(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	return !(arguments(regs)->r10 & MAP_ANONYMOUS) &&
	       is_remote_file(arguments(regs)->r8, S_IFREG, FMODE_READ);
}

/* No network file system keeps such a mapping coherent with those of other nodes. */
static bool maps_shared_fs(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	const struct pt_regs *a = arguments(regs);
	struct file *f = (a->r10 & (MAP_SHARED | MAP_ANONYMOUS)) == MAP_SHARED &&
			 has_view(c, p, regs) ? fget((unsigned int)a->r8) : NULL;
	bool ret = f && f->f_mode & FMODE_WRITE && ctm_fs_shared(file_inode(f)->i_sb);

	if (f)
		fput(f);
	return ret;
}

/* The kernel computes FIONREAD from the position, which only home knows. */
static bool counts_remote(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	return (u32)arguments(regs)->si == FIONREAD &&
	       is_remote_file(arguments(regs)->di, S_IFREG, 0);
}

/* The view passes on the attributes of chattr(1). cp tries to clone each file, then copies. */
static bool controls_disk(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	u32 fd = arguments(regs)->di, cmd = arguments(regs)->si, type = _IOC_TYPE(cmd);

	if (cmd == FICLONE || cmd == FICLONERANGE ||
	    (type != 'f' && type != 'v' && type != 'X' && type != _IOC_TYPE(FICLONE)))
		return false;
	if (is_remote_file(fd, S_IFREG, 0))
		return true;
	return cmd != FS_IOC_GETFLAGS && cmd != FS_IOC_SETFLAGS && cmd != FS_IOC_FSGETXATTR &&
	       cmd != FS_IOC_FSSETXATTR &&
	       (is_view_file(fd, S_IFREG, 0) || is_view_file(fd, S_IFDIR, 0));
}

/* grep splices to /dev/null, and reads if that fails. */
static bool splices_here(unsigned int fd)
{
	struct file *f = fget(fd);
	bool ret = f && !ctm_rfile_handle(f) && S_ISCHR(file_inode(f)->i_mode);

	if (f)
		fput(f);
	return ret;
}

/* These calls work on the buffer of a pipe. splice(2) would wait with a local pipe locked. */
static bool needs_real_pipe(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	const struct pt_regs *a = arguments(regs);

	if (ctm_process_is_home(p))
		return false;
	switch ((u32)a->orig_ax) {
	case __NR_fcntl:
		return ((u32)a->si == F_GETPIPE_SZ || (u32)a->si == F_SETPIPE_SZ) &&
		       is_remote_file(a->di, S_IFIFO, 0);
	case __NR_splice:
		return (is_remote_file(a->di, S_IFIFO, 0) && !splices_here(a->dx)) ||
		       (is_remote_file(a->dx, S_IFIFO, 0) && !splices_here(a->di));
	case __NR_tee:
		return is_remote_file(a->di, S_IFIFO, 0) || is_remote_file(a->si, S_IFIFO, 0);
	}
	return is_remote_file(a->di, S_IFIFO, 0);
}

/* Programs fall back to read(2) after EINVAL. */
static long splice_at_home(struct ctm_process *p, const struct pt_regs *a)
{
	long ret = ctm_recall_try(p, "splices a pipe that stays at home");

	return ret == -EREMOTE ? -EINVAL : ret;
}

/* SIGIO and SIGURG are sent where the file is. */
static bool wants_signals(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	const struct pt_regs *a = arguments(regs);
	u32 cmd = a->si;
	bool asks = a->orig_ax == __NR_ioctl ?
		    cmd == FIOASYNC || cmd == FIOSETOWN || cmd == SIOCSPGRP :
		    cmd == F_SETOWN || cmd == F_SETOWN_EX || (cmd == F_SETFL && a->dx & FASYNC);
	struct file *f = asks ? fget((unsigned int)a->di) : NULL;
	bool ret = f && ctm_rfile_handle(f) && !S_ISREG(file_inode(f)->i_mode);

	if (f)
		fput(f);
	return ret;
}

/* Programs at home may share the O_NONBLOCK of a stream. */
static bool uses_mode(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	const struct pt_regs *a = arguments(regs);
	bool asks = (u32)a->orig_ax == __NR_fcntl ? (u32)a->si == F_GETFL || (u32)a->si == F_SETFL :
						    (u32)a->si == FIONBIO;
	struct file *f = asks ? fget((unsigned int)a->di) : NULL;
	bool ret = f && ctm_rfile_shares_mode(f);

	/* The restarted call finds O_NONBLOCK done, and sets the others itself. */
	if (ret && (u32)a->si == F_SETFL && (f->f_flags ^ a->dx) & OTHER_FLAGS)
		ret = (f->f_flags ^ a->dx) & O_NONBLOCK;
	if (f)
		fput(f);
	return ret;
}

/* The open has decided whether the file is cached. A cached file would append in pieces. */
static bool changes_append(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	const struct pt_regs *a = arguments(regs);
	struct file *f = (u32)a->si == F_SETFL ? fget((unsigned int)a->di) : NULL;
	bool ret = f && (f->f_flags ^ a->dx) & O_APPEND && (f->f_flags & O_ACCMODE) == O_RDWR &&
		   S_ISREG(file_inode(f)->i_mode) &&
		   (file_inode(f)->i_nlink || f->f_flags & O_APPEND) &&
		   ctm_fs_view(file_inode(f)->i_sb);

	if (f)
		fput(f);
	return ret;
}

/* FUSE accepts O_DIRECT for any file. */
static bool adds_direct(const struct file *f, const struct pt_regs *a)
{
	return a->dx & ~f->f_flags & O_DIRECT && S_ISREG(file_inode(f)->i_mode) &&
	       ctm_fs_view(file_inode(f)->i_sb);
}

static bool wants_direct(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	const struct pt_regs *a = arguments(regs);
	struct file *f = (u32)a->si == F_SETFL ? fget((unsigned int)a->di) : NULL;
	bool ret = f && adds_direct(f, a) && !changes_append(c, p, regs);

	if (f)
		fput(f);
	return ret;
}

/* The restarted call finds O_DIRECT done, and sets the others itself. */
static long set_direct(struct ctm_process *p, const struct pt_regs *a)
{
	struct file *f = fget((unsigned int)a->di);
	bool asks = f && adds_direct(f, a);
	long err = asks ? f->f_op->unlocked_ioctl(f, CTM_VIEW_IOC_FLAGS, (u32)a->dx) : 0;

	if (asks && !err) {
		spin_lock(&f->f_lock);
		f->f_flags |= O_DIRECT;
		spin_unlock(&f->f_lock);
	}
	if (f)
		fput(f);
	if (err == -ENOTTY)	/* home has an older version */
		return ctm_recall(p, "sets O_DIRECT");
	return err ?: restart_syscall();
}

/* The call is restarted if it has to set other flags too. */
static long use_mode_of(struct file *f, const struct pt_regs *a)
{
	int on;

	if ((u32)a->si == F_GETFL)
		return ctm_rfile_get_mode(f) ?: (long)f->f_flags;
	if ((u32)a->si == FIONBIO)
		return get_user(on, (int __user *)a->dx) ?: ctm_rfile_set_mode(f, on);
	return ctm_rfile_set_mode(f, a->dx & O_NONBLOCK) ?:
	       (f->f_flags ^ a->dx) & OTHER_FLAGS ? restart_syscall() : 0;
}

static long use_mode(struct ctm_process *p, const struct pt_regs *a)
{
	struct file *f = fget((unsigned int)a->di);
	long ret = f && ctm_rfile_shares_mode(f) ? use_mode_of(f, a) : restart_syscall();

	if (f)
		fput(f);
	return ret;
}

static bool needs_real_socket(struct pt_regs *regs, bool sets)
{
	const struct pt_regs *a = arguments(regs);
	struct file *f = (int)a->si == SOL_SOCKET ? fget((unsigned int)a->di) : NULL;
	bool ret = f && ctm_rsock_lacks_option(f, a->dx, sets);

	if (f)
		fput(f);
	return ret;
}

static bool gets_option(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	return needs_real_socket(regs, false);
}

static bool sets_option(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	return needs_real_socket(regs, true);
}

/* For a process on a remote host, remote/sock_home.c asks the same. */
static bool may_miss_server(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	const struct pt_regs *a = arguments(regs);
	sa_family_t family = a->di;

	if ((u32)a->orig_ax == __NR_bind &&
	    copy_from_user_nofault(&family, (void __user *)a->si, sizeof(family)))
		family = AF_INET;
	return ctm_process_is_home(p) && current->nsproxy->net_ns == &init_net &&
	       ctm_sock_may_be_held(p, family ?: AF_INET);
}

static long await_servers(struct ctm_process *p, const struct pt_regs *a)
{
	return ctm_servers_hold(p) ? ctm_servers_await() : restart_syscall();
}

/* Any task can get here, even one that is exiting. */
static bool uses_home_net(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	return has_view(c, p, regs) && current->nsproxy && current->nsproxy->net_ns == &init_net;
}

/* The directories of sysfs that differ between network namespaces list the network's devices. */
static bool enters_net_devices(const struct home_call *c, struct ctm_process *p,
			       struct pt_regs *regs)
{
	const struct inode *inode = (const struct inode *)regs->si;

	return !(regs->dx & MAY_NOT_BLOCK) && inode->i_sb->s_magic == SYSFS_MAGIC &&
	       kernfs_ns_enabled(inode->i_private) && uses_home_net(c, p, regs);
}

/* An end of a socket pair is local, so it cannot use home's names. */
static bool names_pair(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	const struct socket *sock = (const struct socket *)regs->di;

	return has_view(c, p, regs) && !ctm_process_is_home(p) &&
	       READ_ONCE(unix_sk(sock->sk)->peer) && !READ_ONCE(unix_sk(sock->sk)->addr);
}

static bool addresses_pair(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	return ((const struct msghdr *)regs->si)->msg_namelen && names_pair(c, p, regs);
}

/* ---- calls that ask home, and stay on the host (remote/homefs_calls.c) ---- */

static bool works_in_view(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	return ctm_fs_view(READ_ONCE(current->fs->pwd.dentry)->d_sb) &&
	       ctm_fs_view(READ_ONCE(current->fs->root.dentry)->d_sb);
}

static long get_cwd(struct ctm_process *p, const struct pt_regs *a)
{
	return ctm_homefs_getcwd((char __user *)a->di, a->si);
}

static bool runs_in_view(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	return !ctm_process_is_home(p) && has_view(c, p, regs);
}

static long statfs_by_name(struct ctm_process *p, const struct pt_regs *a)
{
	struct path path;
	long ret = user_path_at(AT_FDCWD, (char __user *)a->di, LOOKUP_FOLLOW | LOOKUP_AUTOMOUNT,
				&path);

	if (ret)
		return ret;
	ret = ctm_homefs_statfs(&path, (void __user *)a->si);
	path_put(&path);
	return ret;
}

static long statfs_by_fd(struct ctm_process *p, const struct pt_regs *a)
{
	struct file *f = fget_raw(a->di);
	long ret = f ? ctm_homefs_statfs(&f->f_path, (void __user *)a->si) : -EBADF;

	if (f)
		fput(f);
	return ret;
}

/* The capsule's own table has the view in place of home's file systems. */
static bool lists_mounts(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	const struct dentry *root = READ_ONCE(current->fs->root.dentry);

	return ctm_fs_view(root->d_sb) && IS_ROOT(root) && !ctm_is_rehomed(p->gpid);
}

static long open_mounts(struct ctm_process *p, const struct pt_regs *a)
{
	return ctm_open_at_home(p, MOUNTS);
}

#ifdef __NR_statmount
/* statmount(2) takes such an id, and runs at home. */
static bool wants_mount_id(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	if (!(arguments(regs)->r10 & STATX_MNT_ID_UNIQUE) || !has_view(c, p, regs))
		return false;
	if (ctm_process_is_home(p))
		ctm_recall_note(p, MOUNTS);
	return !ctm_process_is_home(p) && !ctm_recall_excused(p);
}

/* The caller may have asked for all fields, and need only the others. */
static long get_mount_id(struct ctm_process *p, const struct pt_regs *a)
{
	return ctm_recall_if_movable(p, MOUNTS);
}
#endif

/* Following the other links needs more privilege than reading them. */
static bool reads_link(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	const struct dentry *link = (const struct dentry *)regs->di;
	const struct pt_regs *a = task_pt_regs(current);
	char first = 0;

	if (!has_view(c, p, regs) || ctm_process_is_home(p) || in_ia32_syscall() ||
	    (a->orig_ax != __NR_readlink && a->orig_ax != __NR_readlinkat))
		return false;
	copy_from_user_nofault(&first, (char __user *)(a->orig_ax == __NR_readlink ? a->di : a->si),
			       1);
	return first && (!strcmp(link->d_name.name, "cwd") || !strcmp(link->d_name.name, "exe") ||
			 !strcmp(link->d_parent->d_name.name, "fd"));
}

static long read_link(struct ctm_process *p, const struct pt_regs *a)
{
	if (a->orig_ax == __NR_readlink)
		return ctm_homefs_readlink(AT_FDCWD, (char __user *)a->di, (char __user *)a->si,
					   (int)a->dx);
	return ctm_homefs_readlink(a->di, (char __user *)a->si, (char __user *)a->dx, (int)a->r10);
}

/*
 * A private mapping shows changes too. Nobody changes a library or a system file in place, and the
 * loader marks the former with MAP_DENYWRITE. An earlier mapping has had the file guarded.
 */
static bool needs_guard(const struct inode *inode, unsigned long flags)
{
	bool system = uid_eq(inode->i_uid, GLOBAL_ROOT_UID) && !(inode->i_mode & 0022) &&
		      !uid_eq(current_fsuid(), GLOBAL_ROOT_UID);

	return flags & MAP_SHARED ||
	       !(flags & MAP_DENYWRITE || system || mapping_mapped(inode->i_mapping));
}

/* maps_uncached() has the files that are open for appending. */
static bool maps_view(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	const struct pt_regs *a = arguments(regs);
	struct file *f = a->r10 & (MAP_ANONYMOUS | MAP_HUGETLB) ? NULL : fget((unsigned int)a->r8);
	bool ret = f && ctm_fs_view(file_inode(f)->i_sb) && S_ISREG(file_inode(f)->i_mode) &&
		   needs_guard(file_inode(f), a->r10) && !maps_uncached(c, p, regs);

	if (f)
		fput(f);
	return ret;
}

static long map_guarded(struct ctm_process *p, const struct pt_regs *a)
{
	struct file *f = fget((unsigned int)a->r8);
	bool here, in_view;
	long ret;

	if (!f)
		return -EBADF;
	in_view = ctm_fs_view(file_inode(f)->i_sb);
	here = !in_view || ctm_homefs_may_map(f);
	/*
	 * FUSE drops stores beyond the size that it has cached. The file may have grown until it
	 * was guarded, and mremap(2) can extend the mapping later.
	 */
	if (here && in_view &&
	    (!mapping_mapped(f->f_mapping) || a->r9 + a->si > i_size_read(file_inode(f))))
		ctm_homefs_refresh(f);
	ret = here ? vm_mmap(f, a->di, a->si, a->dx, a->r10, a->r9) : 0;
	fput(f);
	return here ? ret : ctm_recall(p, "maps a file that another process may write");
}

/* The kernel computes FIONREAD from the size that it has cached. */
static bool counts_view(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	return (u32)arguments(regs)->si == FIONREAD &&
	       is_view_file(arguments(regs)->di, S_IFREG, 0);
}

static long count_unread(struct ctm_process *p, const struct pt_regs *a)
{
	struct file *f = fget((unsigned int)a->di);
	long ret;

	if (!f)
		return -EBADF;
	ret = ctm_fs_view(file_inode(f)->i_sb) ? ctm_homefs_refresh(f) : restart_syscall();
	if (!ret)
		ret = put_user(i_size_read(file_inode(f)) - f->f_pos, (int __user *)a->dx);
	fput(f);
	return ret;
}

/* FUSE has a poll function, unlike a disk. Go tries to poll each file that it opens. */
static bool polls_view(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	unsigned int fd = arguments(regs)->dx;

	return !ctm_process_is_home(p) && is_view_file(fd, S_IFREG, 0);
}

static long refuse_poll(struct ctm_process *p, const struct pt_regs *a)
{
	return -EPERM;
}

/* The kernel would grant the lease without asking home. */
static bool takes_lease(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	return ctm_fs_view(file_inode((struct file *)regs->si)->i_sb) && (int)regs->dx != F_UNLCK;
}

/*
 * The last view guards its files for a moment after the process has come home. fanotify cannot open
 * a file that has a write lease, and would then deny it to every program.
 */
static bool is_guarded(const struct file *f)
{
	return READ_ONCE(file_inode(f)->i_fsnotify_mask) & FS_OPEN_PERM;
}

static bool leases_guarded(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	return ctm_process_is_home(p) && (int)regs->dx == F_WRLCK && !in_ia32_syscall() &&
	       is_guarded((struct file *)regs->si);
}

static long await_unguarded(struct ctm_process *p, const struct pt_regs *a)
{
	unsigned long until = jiffies + GUARD_WAIT;
	struct file *f = fget((unsigned int)a->di);

	if (!f)
		return -EBADF;
	while (is_guarded(f) && !signal_pending(current) && time_before(jiffies, until))
		schedule_timeout_interruptible(HZ / 50);
	fput(f);
	return time_before(jiffies, until) ? restart_syscall() : -EAGAIN;
}

/* Home knows nothing of the capabilities in a new namespace, and the process could never return. */
static bool leaves_view(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	return runs_in_view(c, p, regs) && !ctm_is_rehomed(p->gpid);
}

/* The socket layer handles SOL_SOCKET on the host, unseen by home and its security modules. */
static bool uses_option(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	const struct pt_regs *a = arguments(regs);
	struct file *f = (int)a->si == SOL_SOCKET && !ctm_process_is_home(p) ?
			 fget((unsigned int)a->di) : NULL;
	bool ret = f && (ctm_rsock_policy_unknown(f) ||
			 ctm_rsock_forwards_option(f, a->dx, (u32)a->orig_ax == __NR_setsockopt));

	if (f)
		fput(f);
	return ret;
}

static long ask_option(struct ctm_process *p, const struct pt_regs *a)
{
	struct file *f = fget((unsigned int)a->di);
	bool sets = (u32)a->orig_ax == __NR_setsockopt;
	long ret;

	if (!f)
		return -EBADF;
	if (ctm_rsock_policy_unknown(f) || !ctm_rsock_forwards_option(f, a->dx, sets))
		ret = ctm_rsock_ask_policy(f);
	else if (sets)
		ret = ctm_rsock_set_option(f, a->dx, (void __user *)a->r10, a->r8);
	else
		ret = ctm_rsock_get_option(f, a->dx, (void __user *)a->r10, (int __user *)a->r8);
	fput(f);
	return ret;
}

/* ---- the machine ---- */

static bool has_capability_for(const struct home_call *c)
{
	return current_user_ns() == &init_user_ns && cap_raised(current_cap(), c->cap);
}

static bool changes_machine(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	return has_view(c, p, regs) && has_capability_for(c);
}

static bool changes_mounts(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	return has_capability_for(c) &&
	       ((has_view(c, p, regs) && !ctm_process_is_home(p)) || ctm_mounts_unnoted(p));
}

static long prepare_mount(struct ctm_process *p, const struct pt_regs *a)
{
	if (READ_ONCE(p->flags) & CTM_ADOPT_HOMEFS && !ctm_process_is_home(p))
		return ctm_recall(p, "mounts or unmounts a file system");
	return ctm_mounts_note(p) ?: restart_syscall();
}

/* Can this open file change the machine? A namespace would also prevent a later recall. */
static bool is_setting(const struct file *f)
{
	switch (file_inode(f)->i_sb->s_magic) {
	case PROC_SUPER_MAGIC:
		return f->f_mode & FMODE_WRITE && !ctm_is_proc_pid_file(f);
	case SYSFS_MAGIC: case CGROUP2_SUPER_MAGIC: case DEBUGFS_MAGIC: case TRACEFS_MAGIC:
	case SECURITYFS_MAGIC: case EFIVARFS_MAGIC:
		return f->f_mode & FMODE_WRITE;
	case NSFS_MAGIC:
		return true;
	}
	return false;
}

static bool opens_setting(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	/* In other calls it may be this module that opens a file of the cgroup. */
	return is_setting((struct file *)regs->di) && has_view(c, p, regs) && ctm_in_open_call();
}

static bool reads_setting(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	const struct file *f = (const struct file *)regs->si;
	char buf[CTM_PROC_NAME_MAX];

	return runs_in_view(c, p, regs) && uses_home_net(c, p, regs) && ctm_in_open_call() &&
	       ctm_proc_is_home_setting(ctm_proc_name(f->f_path.dentry, buf));
}

static long open_setting(struct ctm_process *p, const struct pt_regs *a)
{
	return ctm_open_at_home(p, "reads a setting of its home");
}

static bool lists_objects(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	char buf[CTM_PROC_NAME_MAX];

	return has_view(c, p, regs) &&
	       ctm_proc_lists_objects(ctm_proc_name(((struct file *)regs->si)->f_path.dentry, buf));
}

/* Only root can change the attributes of these. The job's standard devices are the host's. */
static bool changes_host_file(const struct vfsmount *mnt)
{
	unsigned long fs = mnt->mnt_sb->s_magic;

	if (!uid_eq(current_fsuid(), GLOBAL_ROOT_UID) ||
	    (fs != SYSFS_MAGIC && fs != CGROUP2_SUPER_MAGIC && !d_is_special(mnt->mnt_root)))
		return false;
	switch ((u32)task_pt_regs(current)->orig_ax) {
	case __NR_chmod: case __NR_fchmod: case __NR_fchmodat: case NR_FCHMODAT2:
	case __NR_chown: case __NR_fchown: case __NR_fchownat: case __NR_lchown:
	case __NR_mkdir: case __NR_mkdirat: case __NR_rmdir: case __NR_unlinkat:
		return true;
	}
	return false;
}

/* ---- opens that are too common for a recall ---- */

static bool is_jobserver(const struct pt_regs *regs)
{
	const struct file *f = (const struct file *)regs->si;

	return str_has_prefix(f->f_path.dentry->d_name.name, "GMfifo");
}

/* A thread of .NET waits in such an open for ever. Each sub-make opens its jobserver's pipe. */
static bool is_common_fifo(const struct ctm_process *p, const struct pt_regs *regs)
{
	/* Only its home can put that pipe into a checkpoint. */
	return is_jobserver(regs) ? !ctm_process_is_protected(p) : !thread_group_leader(current);
}

static bool lends_fifo(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	return !ctm_process_is_home(p) && is_home_fifo(c, p, regs) && is_common_fifo(p, regs);
}

static bool needs_fifo(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	return is_home_fifo(c, p, regs) && !is_common_fifo(p, regs);
}

static long open_fifo(struct ctm_process *p, const struct pt_regs *a)
{
	if (atomic_read(&p->recall.deputy_opens) >= PIPE_OPENS_MAX)
		return ctm_open_or_recall(p, FIFO);
	return ctm_open_at_home(p, FIFO);
}

static bool is_plain_open(const struct pt_regs *a)
{
	return (u32)a->orig_ax == __NR_open ? !(a->si & (O_PATH | O_DIRECTORY)) :
	       (u32)a->orig_ax == __NR_openat && !(a->dx & (O_PATH | O_DIRECTORY));
}

/* Each JVM reads /proc/net/if_inet6, and psutil reads /proc/net/dev twice a second for Dask. */
static bool reads_home_net(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	return !ctm_process_is_home(p) && uses_home_net(c, p, regs) &&
	       is_plain_open(task_pt_regs(current));
}

static bool searches_home_net(const struct home_call *c, struct ctm_process *p,
			      struct pt_regs *regs)
{
	return uses_home_net(c, p, regs) && !is_plain_open(task_pt_regs(current));
}

static long open_network(struct ctm_process *p, const struct pt_regs *a)
{
	return ctm_open_at_home(p, NETWORK);
}

/* ---- state that cannot migrate ---- */

/* Has the leader exited, or does the task use its parent's memory, as after vfork(2)? */
static bool cannot_leave(struct ctm_process *p)
{
	bool ended;

	spin_lock(&p->lock);
	ended = !pid_task(p->leader, PIDTYPE_TGID);
	spin_unlock(&p->lock);
	return ended || READ_ONCE(rcu_dereference(current->real_parent)->mm) == current->mm;
}

static int is_empty_epoll(const void *unused, struct file *f, unsigned int fd)
{
	const struct eventpoll_start *ep = f->private_data;

	return ctm_is_epoll(f) && RB_EMPTY_ROOT(&ep->rbr.rb_root);
}

/*
 * libuv makes these rings right after the epoll of each loop, for Node.js, CMake and many others.
 * It works as well without them, and they would keep the job from migrating.
 */
static bool is_optional_ring(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	const struct pt_regs *a = arguments(regs);
	struct io_uring_params params;

	if (!CTM_LAYOUTS_KNOWN ||
	    copy_from_user_nofault(&params, (void __user *)a->si, sizeof(params)))
		return false;
	params.flags &= ~RING_NO_SQARRAY;
	return ((u32)a->di == 256 ? !params.flags :
		(u32)a->di == 64 && params.flags == IORING_SETUP_SQPOLL &&
		params.sq_thread_idle == 10) &&
	       iterate_fd(current->files, 0, is_empty_epoll, NULL);
}

/* Julia writes its code through this file, or else through a memfd, which can migrate. */
static bool is_optional_memory(const struct home_call *c, struct ctm_process *p,
			       struct pt_regs *regs)
{
	const struct file *f = (const struct file *)regs->di;

	return (f->f_flags & (O_ACCMODE | O_SYNC)) == (O_RDWR | O_SYNC) &&
	       file_inode(f)->i_sb->s_magic == PROC_SUPER_MAGIC &&
	       !strcmp(f->f_path.dentry->d_name.name, "mem");
}

/* It would prevent the host's drain, and each later recall. */
static bool would_strand(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	const struct pt_regs *a = arguments(regs);

	if (!runs_in_view(c, p, regs) || cannot_leave(p) || ctm_recall_excused(p))
		return false;
	switch ((u32)a->orig_ax) {
	case __NR_ptrace:
		return a->di == PTRACE_TRACEME || a->di == PTRACE_ATTACH || a->di == PTRACE_SEIZE;
	case __NR_landlock_create_ruleset:
		return !(u32)a->dx;	/* flags ask for the version */
	case __NR_arch_prctl:
		return (int)a->di == ARCH_REQ_XCOMP_PERM;
	case __NR_io_uring_setup:
		return !is_optional_ring(c, p, regs);
	}
	return true;
}

/* Who would know of a lock that is taken on a remote host? */
enum lock_scope { LOCK_AT_HOME, LOCK_ON_SERVER, LOCK_ON_HOST };

static enum lock_scope scope_of(struct file *f, bool is_flock)
{
	const struct inode *inode = file_inode(f);
	bool is_dir = S_ISDIR(inode->i_mode);

	if (ctm_fs_view(inode->i_sb))	/* FUSE keeps the locks of directories to itself */
		return is_dir && is_flock ? LOCK_ON_HOST : LOCK_AT_HOME;
	/* Each node has its own /dev/null, and one inode for all of its eventfds. */
	if (!is_dir && !S_ISREG(inode->i_mode))
		return ctm_rfile_handle(f) || ctm_fs_channels(inode->i_sb) ? LOCK_AT_HOME :
									     LOCK_ON_HOST;
	/* In local_paths, only flock(2) can take a lock that excludes another. */
	if (!ctm_fs_shared(inode->i_sb))
		return is_flock && READ_ONCE(f->f_path.mnt->mnt_flags) & MNT_READONLY ?
		       LOCK_ON_HOST : LOCK_AT_HOME;
	return is_dir || ctm_nfs_locks_locally(inode->i_sb, is_flock) ? LOCK_ON_HOST :
									LOCK_ON_SERVER;
}

/* Return LOCK_AT_HOME also if this call of flock(2) or fcntl(2) needs nothing. */
static enum lock_scope lock_scope(const struct pt_regs *a)
{
	bool is_flock = (u32)a->orig_ax == __NR_flock;
	bool tests = !is_flock && ((u32)a->si == F_GETLK || (u32)a->si == F_OFD_GETLK);
	enum lock_scope scope;
	struct file *f;
	short type;

	if (!is_flock && !tests && (u32)a->si != F_SETLK && (u32)a->si != F_SETLKW &&
	    (u32)a->si != F_OFD_SETLK && (u32)a->si != F_OFD_SETLKW)
		return LOCK_AT_HOME;
	f = fget((unsigned int)a->di);
	if (!f)
		return LOCK_AT_HOME;
	scope = scope_of(f, is_flock);
	fput(f);
	if (scope == LOCK_ON_SERVER &&
	    (is_flock ? a->si & LOCK_UN :
	     tests || (!copy_from_user_nofault(&type, (short __user *)a->dx, sizeof(type)) &&
		       type == F_UNLCK)))
		return LOCK_AT_HOME;
	return scope;
}

/* At home, the call keeps the load balancer from sending the job away again. */
static bool locks_host_file(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	enum lock_scope scope = has_view(c, p, regs) ? lock_scope(arguments(regs)) : LOCK_AT_HOME;

	if (scope != LOCK_AT_HOME && ctm_process_is_home(p)) {
		ctm_recall_note(p, LOCKS);
		return false;
	}
	return scope == LOCK_ON_HOST || (scope == LOCK_ON_SERVER && would_strand(c, p, regs));
}

static long lock_at_home(struct ctm_process *p, const struct pt_regs *a)
{
	return lock_scope(a) == LOCK_ON_HOST ? ctm_recall(p, LOCKS) :
					       ctm_recall_if_movable(p, LOCKS);
}

static long avoid_stranding(struct ctm_process *p, const struct pt_regs *a)
{
	return ctm_recall_if_movable(p, "creates state that cannot migrate");
}

/* ---- System V objects ---- */

/* Return the namespace with the objects that @p has borrowed, or NULL if @p is at home. */
static struct ipc_namespace *borrowed(struct ctm_process *p)
{
	struct ipc_namespace *ns = current->nsproxy->ipc_ns;

	/* A namespace that a sandbox has created is the same on every node. */
	return ctm_process_is_home(p) || ns->user_ns != &init_user_ns ? NULL : ns;
}

static bool is_on_host(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	return borrowed(p);
}

static bool opens_queue(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	if (current->nsproxy->ipc_ns == ctm_ipc_node() && arguments(regs)->si & O_CREAT)
		WRITE_ONCE(p->made_queue, true);
	return borrowed(p);
}

static bool lacks_key(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	struct ipc_namespace *ns = borrowed(p);
	key_t key = arguments(regs)->di;
	struct kern_ipc_perm *o;
	int i;

	if (!ns || key == IPC_PRIVATE)
		return ns;
	idr_for_each_entry(&ns->ids[c->kind].ipcs_idr, o, i)
		if (o->key == key)
			return false;
	return true;
}

static bool lacks_id(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	return borrowed(p) && !ctm_ipc_find(borrowed(p), c->kind, arguments(regs)->di);
}

/* Only these commands concern nothing but the contents of the object. */
static bool controls_original(const struct home_call *c, struct ctm_process *p,
			      struct pt_regs *regs)
{
	bool set = c->kind == CTM_IPC_SEMAPHORES;
	int cmd = set ? arguments(regs)->dx : arguments(regs)->si;

	if (cmd == IPC_STAT || (set && cmd >= GETPID && cmd <= SETALL))
		return lacks_id(c, p, regs);
	return borrowed(p);
}

/* These commands take an index or nothing, and show only what /proc/sysvipc does. */
static bool lists_ipc(const struct pt_regs *a)
{
	int cmd = a->si;

	switch ((u32)a->orig_ax) {
	case __NR_shmctl:
		return cmd == IPC_INFO || cmd == SHM_INFO || cmd == SHM_STAT_ANY;
	case __NR_msgctl:
		return cmd == IPC_INFO || cmd == MSG_INFO || cmd == MSG_STAT_ANY;
	case __NR_semctl:
		cmd = a->dx;
		return cmd == IPC_INFO || cmd == SEM_INFO || cmd == SEM_STAT_ANY;
	}
	return false;
}

/* An operation with SEM_UNDO would keep the process on the remote host. */
static bool operates_at_home(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	const struct sembuf __user *ops = (const void __user *)arguments(regs)->si;
	unsigned int n = arguments(regs)->dx;
	struct sembuf op;

	if (!borrowed(p))
		return false;
	if (n > SEMOPS_MAX)
		return true;
	while (n--)
		if (copy_from_user_nofault(&op, ops + n, sizeof(op)) || op.sem_flg & SEM_UNDO)
			return true;
	return lacks_id(c, p, regs);
}

/* Objects outlive a process, so it must take back those that it has borrowed before it ends. */
static bool leaves_objects(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	struct ipc_namespace *ns = borrowed(p);
	struct kern_ipc_perm *o;
	int i;

	if (!ns || task_tgid(current) != p->leader || READ_ONCE(p->recall.stranded))
		return false;
	idr_for_each_entry(&ns->ids[CTM_IPC_SEGMENTS].ipcs_idr, o, i)
		if (!(o->mode & CTM_SHM_DEST))
			return true;
	return ns->ids[CTM_IPC_SEMAPHORES].in_use;
}

/* At home, lingering children stay in the caller's cgroup. On a host nobody would know of them. */
static bool leaves_children(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	struct task_struct *t;
	struct pid *pid;
	int nr;

	if (!(READ_ONCE(p->flags) & CTM_ADOPT_LINGER) || ctm_process_is_home(p) ||
	    task_tgid(current) != p->leader || READ_ONCE(p->recall.stranded))
		return false;
	idr_for_each_entry(&task_active_pid_ns(current)->idr, pid, nr) {
		t = pid_task(pid, PIDTYPE_TGID);
		if (t && t != current->group_leader && atomic_read(&t->signal->live) &&
		    ctm_process_under(ctm_thread_of(t)) == p)
			return true;
	}
	return false;
}

/* An exit cannot fail. */
static long exit_at_home(struct ctm_process *p, const struct pt_regs *a)
{
	if (ctm_recall_try(p, "ends and leaves System V objects or running children") == -EREMOTE)
		WRITE_ONCE(p->recall.stranded, true);
	return restart_syscall();
}

/*
 * A job that maps the cache of nscd could neither leave nor be restored. Without the descriptor,
 * the C library sends each query to nscd. remote/sock_home.c does the same for a job on a host.
 */
static bool is_nscd_cache(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	const struct file *f = (const struct file *)regs->di;

	return S_ISREG(file_inode(f)->i_mode) && !(f->f_mode & FMODE_WRITE) &&
	       !strcmp(READ_ONCE(READ_ONCE(f->f_path.dentry->d_parent)->d_name.name), "nscd");
}

static long withhold_file(struct ctm_process *p, const struct pt_regs *a)
{
	return -EPERM;
}

/* ---- home's disk: most of these calls are only noted ---- */

static bool has_two_mounts(const struct inode *inode)
{
	return ctm_fs_view(inode->i_sb) && S_ISREG(inode->i_mode) &&
	       READ_ONCE(inode->i_blocks) & CTM_VIEW_TWO_MOUNTS;
}

static bool opens_file(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	struct file *f = (struct file *)regs->di;

	ctm_home_disk_open(p, f);
	ctm_pipe_note_open(p, f);
	return has_two_mounts(file_inode(f)) ||
	       (f->f_flags & O_CREAT && !(f->f_mode & FMODE_CREATED) &&
		is_protected(file_inode(f)) && !uid_eq(file_inode(f)->i_uid, current_fsuid()));
}

/* The deputy cannot stand in for a vfork child here: it would not apply home's rules. */
static long use_protected(struct ctm_process *p, const struct pt_regs *a)
{
	return ctm_recall(p, "uses a file that a mount option or fs.protected_* may forbid");
}

static bool changes_mount(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	ctm_home_disk_change(p, (struct vfsmount *)regs->di);
	return runs_in_view(c, p, regs) && changes_host_file((struct vfsmount *)regs->di);
}

static bool changes_file(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	struct vfsmount *mnt = ((struct file *)regs->di)->f_path.mnt;

	ctm_home_disk_change(p, mnt);
	return runs_in_view(c, p, regs) && changes_host_file(mnt);
}

/* A lookup gets here too, but with a dentry that is not hashed yet. tmpfs has no such lookups. */
static bool makes_name(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	const struct dentry *name = (const struct dentry *)regs->di;
	struct inode *inode = (struct inode *)regs->si;

	if (inode)
		ctm_number_anonymous(inode, 0);
	if (!d_unhashed(name) || name->d_sb->s_magic == TMPFS_MAGIC)
		ctm_home_disk_name(p, name, inode);
	return false;
}

static bool __maybe_unused makes_directory(const struct home_call *c, struct ctm_process *p,
					   struct pt_regs *regs)
{
	ctm_home_disk_mkdir(p, (const struct path *)regs->di, (struct dentry *)regs->si);
	return false;
}

static bool renames_file(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	ctm_home_disk_name(p, (const struct dentry *)regs->cx,
			   d_inode((const struct dentry *)regs->si));
	return false;
}

static bool drops_name(const struct home_call *c, struct ctm_process *p, struct pt_regs *regs)
{
	const struct inode *inode = (const struct inode *)regs->di;

	if (inode->i_nlink == 1)
		ctm_temporary_remove(p, inode);
	return false;
}

/* ---- the probes ---- */

#define WATCHES		"watches files for changes"
#define SIGNALS		"asks for signals from a file that stays at home"
#define QUEUES		"uses a message queue"
#define PAIR		"uses a name with a socket pair"
#define SYSV		"uses System V IPC"
#define PIPE		"uses the buffer of a pipe that stays at home"
#define HOST_FILE	"changes a file of /sys or a standard device"
#define KEYS		"uses the kernel's keys"
#define QUOTAS		"asks about disk quotas"

#define FUNCTION(name, check, reason) \
	{ .probe.symbol_name = name, .needs_home = check, .why = reason }
#define CALL(name, check, reason)	FUNCTION("__x64_sys_" name, check, reason)
#define ASK(name, check, call) \
	{ .probe.symbol_name = name, .needs_home = check, .instead = call }
#define FAIL(name, check, code) \
	{ .probe.symbol_name = name, .needs_home = check, .error = code }
#define ADMIN(name, capability) \
	{ .probe.symbol_name = "__x64_sys_" name, .needs_home = changes_machine, \
	  .cap = capability, .why = "calls " name "(2)" }
#define MOUNT(name) \
	{ .probe.symbol_name = "__x64_sys_" name, .needs_home = changes_mounts, \
	  .cap = CAP_SYS_ADMIN, .instead = prepare_mount }
#define STRANDS(name)	ASK("__x64_sys_" name, would_strand, avoid_stranding)
#define IPC(name, check, of, id) \
	{ .probe.symbol_name = "__x64_sys_" name, .needs_home = check, .why = SYSV, \
	  .kind = CTM_IPC_##of, .by_id = id, .by_name = !(id) }
#define QUEUE(name, check) \
	{ .probe.symbol_name = "__x64_sys_" name, .needs_home = check, .why = QUEUES, \
	  .by_name = true }

static struct home_call calls[] = {
	ASK("fifo_open",	lends_fifo,	open_fifo),
	FUNCTION("fifo_open",	needs_fifo,	FIFO),
	FAIL("security_file_open", is_optional_memory, -EACCES),
	ASK("security_file_open", opens_file,	use_protected),
	ASK("security_inode_follow_link", follows_protected, use_protected),
	ASK("security_inode_follow_link", searches_lost, skip_lost),
	FAIL("security_inode_follow_link", searches_lost_rcu, -ECHILD),
	ASK("security_file_receive", is_nscd_cache, withhold_file),
	FUNCTION("mnt_want_write", changes_mount, HOST_FILE),
	FUNCTION("mnt_want_write_file", changes_file, HOST_FILE),
	FUNCTION("security_d_instantiate", makes_name, NULL),
#ifdef CONFIG_SECURITY_PATH
	FUNCTION("security_path_mkdir", makes_directory, NULL),
#endif
	FUNCTION("security_inode_rename", renames_file, NULL),
	FUNCTION("drop_nlink",	drops_name,	NULL),
	FUNCTION("vfs_link",	links_unnamed,	NULL),
	ASK("__x64_sys_flock",	locks_host_file, lock_at_home),
	ASK("__x64_sys_fcntl",	locks_host_file, lock_at_home),
	CALL("mmap",		maps_uncached,	"maps a file that is open for appending"),
	CALL("mmap",		maps_remote,	"maps a file that stays at home"),
	CALL("mmap",		maps_shared_fs,	"maps a file of a network file system for writing"),
	CALL("ioctl",		counts_remote,	"uses FIONREAD on a file that stays at home"),
	CALL("ioctl",		controls_disk,	"uses an ioctl of a file system"),
	CALL("ioctl",		wants_signals,	SIGNALS),
	CALL("fcntl",		wants_signals,	SIGNALS),
	CALL("fcntl",		needs_real_pipe, PIPE),
	CALL("fcntl",		changes_append,	"changes O_APPEND of a file that it can read"),
	ASK("__x64_sys_splice",	needs_real_pipe, splice_at_home),
	CALL("tee",		needs_real_pipe, PIPE),
	CALL("vmsplice",	needs_real_pipe, PIPE),
	FUNCTION("fcntl_setlease", takes_lease,	"takes a file lease"),
	FUNCTION("create_user_ns", leaves_view,	"creates a user namespace"),
	CALL("getsockopt",	gets_option,	"asks a socket for credentials or a rare option"),
	CALL("setsockopt",	sets_option,	"sets a rare option of a socket"),
	ASK("proc_tgid_net_lookup", reads_home_net, open_network),
	FUNCTION("proc_tgid_net_lookup", searches_home_net, NETWORK),
	FUNCTION("kernfs_iop_permission", enters_net_devices, NETWORK),
	FUNCTION("unix_bind",	names_pair,	PAIR),
	FUNCTION("unix_dgram_connect", names_pair, PAIR),
	FUNCTION("unix_dgram_sendmsg", addresses_pair, PAIR),
	CALL("inotify_add_watch", has_view,	WATCHES),
	CALL("inotify_rm_watch", has_view,	WATCHES),
	CALL("fanotify_init",	has_view,	WATCHES),
#ifdef CONFIG_DNOTIFY
	FUNCTION("fcntl_dirnotify", has_view,	WATCHES),
#endif
	CALL("add_key",		has_view,	KEYS),
	CALL("request_key",	has_view,	KEYS),
	CALL("keyctl",		has_view,	KEYS),
	CALL("quotactl",	has_view,	QUOTAS),
	CALL("quotactl_fd",	has_view,	QUOTAS),
	CALL("ustat",		has_view,	"asks about a file system by its device number"),
#ifdef __NR_statmount
	ASK("__x64_sys_statx",	wants_mount_id,	get_mount_id),
	CALL("statmount",	has_view,	MOUNTS),
	CALL("listmount",	has_view,	MOUNTS),
#endif
	CALL("syslog",		has_view,	"reads the kernel's log"),
	FUNCTION("security_file_open", opens_setting, "opens a setting or a namespace"),
	FUNCTION("proc_reg_open", lists_objects, "lists locks, keys or System V objects"),
	ASK("proc_sys_open",	reads_setting,	open_setting),
	STRANDS("io_setup"),
	FAIL("__x64_sys_io_uring_setup", is_optional_ring, -ENOSYS),
	STRANDS("io_uring_setup"),
	STRANDS("arch_prctl"),
	STRANDS("userfaultfd"),
	STRANDS("perf_event_open"),
	STRANDS("ptrace"),
	STRANDS("landlock_create_ruleset"),
	MOUNT("mount"),
	MOUNT("umount"),
	MOUNT("move_mount"),
	MOUNT("mount_setattr"),
	ADMIN("fsopen",		CAP_SYS_ADMIN),
	ADMIN("fspick",		CAP_SYS_ADMIN),
	ADMIN("open_tree",	CAP_SYS_ADMIN),
	ADMIN("unshare",	CAP_SYS_ADMIN),
	ADMIN("chroot",		CAP_SYS_CHROOT),
	ADMIN("sethostname",	CAP_SYS_ADMIN),
	ADMIN("setdomainname",	CAP_SYS_ADMIN),
	ADMIN("swapon",		CAP_SYS_ADMIN),
	ADMIN("swapoff",	CAP_SYS_ADMIN),
	ADMIN("bpf",		CAP_BPF),
	ADMIN("init_module",	CAP_SYS_MODULE),
	ADMIN("finit_module",	CAP_SYS_MODULE),
	ADMIN("delete_module",	CAP_SYS_MODULE),
	ADMIN("kexec_load",	CAP_SYS_BOOT),
	ADMIN("kexec_file_load", CAP_SYS_BOOT),
	ADMIN("settimeofday",	CAP_SYS_TIME),
	ADMIN("clock_settime",	CAP_SYS_TIME),
	ADMIN("adjtimex",	CAP_SYS_TIME),
	ADMIN("clock_adjtime",	CAP_SYS_TIME),
	ASK("__x64_sys_getcwd",	works_in_view,	get_cwd),
	ASK("__x64_sys_statfs",	runs_in_view,	statfs_by_name),
	ASK("__x64_sys_fstatfs", runs_in_view,	statfs_by_fd),
	ASK("mounts_open",	lists_mounts,	open_mounts),
	ASK("mountinfo_open",	lists_mounts,	open_mounts),
	ASK("mountstats_open",	lists_mounts,	open_mounts),
	ASK("proc_pid_readlink", reads_link,	read_link),
	ASK("fcntl_setlease",	leases_guarded,	await_unguarded),
	ASK("__x64_sys_epoll_ctl", polls_view,	refuse_poll),
	ASK("__x64_sys_ioctl",	counts_view,	count_unread),
	ASK("__x64_sys_ioctl",	uses_mode,	use_mode),
	ASK("__x64_sys_fcntl",	uses_mode,	use_mode),
	ASK("__x64_sys_fcntl",	wants_direct,	set_direct),
	ASK("__x64_sys_mmap",	maps_view,	map_guarded),
	ASK("__x64_sys_socket",	may_miss_server, await_servers),
	ASK("__x64_sys_bind",	may_miss_server, await_servers),
	ASK("__x64_sys_setsockopt", uses_option, ask_option),
	ASK("__x64_sys_getsockopt", uses_option, ask_option),
	QUEUE("mq_open",	opens_queue),
	QUEUE("mq_unlink",	is_on_host),
	ASK("__x64_sys_exit_group", leaves_objects, exit_at_home),
	ASK("__x64_sys_exit_group", leaves_children, exit_at_home),
	IPC("msgget",		is_on_host,		MESSAGES,	false),
	IPC("msgsnd",		is_on_host,		MESSAGES,	true),
	IPC("msgrcv",		is_on_host,		MESSAGES,	true),
	IPC("msgctl",		is_on_host,		MESSAGES,	true),
	IPC("shmget",		lacks_key,		SEGMENTS,	false),
	IPC("shmat",		lacks_id,		SEGMENTS,	true),
	IPC("shmctl",		controls_original,	SEGMENTS,	true),
	IPC("semget",		lacks_key,		SEMAPHORES,	false),
	IPC("semop",		operates_at_home,	SEMAPHORES,	true),
	IPC("semtimedop",	operates_at_home,	SEMAPHORES,	true),
	IPC("semctl",		controls_original,	SEMAPHORES,	true),
};

static struct kprobe *probes[ARRAY_SIZE(calls)];
static struct ctm_redirects redirects = { probes, ARRAY_SIZE(probes) };

/* At home the call may block, and then a signal that comes during the recall must interrupt it. */
static long restart_code(const struct home_call *c, const struct pt_regs *a)
{
	u32 flags = (u32)a->orig_ax == __NR_open ? a->si : a->dx;
	bool blocks = false;

	switch ((u32)a->orig_ax) {
	case __NR_open:
	case __NR_openat:
		blocks = c->needs_home == needs_fifo && !(flags & (O_NONBLOCK | O_RDWR));
		break;
	case __NR_flock:
		blocks = !(a->si & (LOCK_NB | LOCK_UN));
		break;
	case __NR_fcntl:
		blocks = (u32)a->si == F_SETLKW || (u32)a->si == F_OFD_SETLKW;
		break;
	case __NR_msgrcv:
		return a->r8 & IPC_NOWAIT ? -ERESTARTNOINTR : -ERESTARTNOHAND;
	}
	return blocks ? -ERESTARTSYS : -ERESTARTNOINTR;
}

/* The caller needs an object that @p has taken along. No program expects EREMOTE. */
static int recall_borrower(struct ctm_process *p)
{
	int err = ctm_recall(p, NULL);
	struct ctm_process *caller = err == -EREMOTE ? ctm_process_of_task(current) : NULL;

	if (caller)
		ctm_process_add_flags(caller, CTM_ADOPT_FILE_LOSS);
	ctm_process_put(caller);
	return err;
}

/* Runs in place of the probed function, and drops the reference of on_call(). */
static long recall_instead(struct ctm_process *p, const struct home_call *c)
{
	long ret;

	if (IS_ERR_OR_NULL(p))
		return ctm_redirect_end(p ? PTR_ERR(p) : restart_syscall());
	if (c->instead)
		ret = c->instead(p, task_pt_regs(current));
	else if (ctm_process_is_home(p))
		ret = recall_borrower(p);
	else
		ret = ctm_open_or_recall(p, c->why);
	if (ret == -ERESTARTNOINTR)
		ret = restart_code(c, task_pt_regs(current));
	ctm_process_put(p);
	return ctm_redirect_end(ret);
}

/* After a change of home, a key or a name would find the object of another machine. */
static bool names_lost_object(const struct home_call *c, struct ctm_process *p,
			      struct pt_regs *regs)
{
	return c->by_name && ctm_is_rehomed(p->gpid) && (int)arguments(regs)->di != IPC_PRIVATE &&
	       current->nsproxy->ipc_ns->user_ns == &init_user_ns;
}

/* Return the process that must come home first, NULL, or the call's error. Runs under RCU. */
static struct ctm_process *check_call(const struct home_call *c, struct pt_regs *regs)
{
	struct ctm_process *p = ctm_process_under(current);

	if (p && names_lost_object(c, p, regs))
		return ERR_PTR(-ENOTCONN);
	if (p && c->needs_home(c, p, regs)) {
		if (c->error)
			return ERR_PTR(c->error);
		if (!ctm_process_is_home(p) || c->instead)
			return p;
		ctm_recall_note(p, c->why);
	}
	if (!c->by_id || current->nsproxy->ipc_ns != ctm_ipc_node() ||
	    arguments(regs)->r9 == CTM_IPC_RESTORER || lists_ipc(arguments(regs)))
		return NULL;
	return ctm_ipc_use(p, c->kind, arguments(regs)->di);
}

/* Runs with preemption disabled. */
static int on_call(struct kprobe *kp, struct pt_regs *regs)
{
	const struct home_call *c = container_of(kp, struct home_call, probe);
	struct ctm_process *p;
	int redirect;

	rcu_read_lock();
	p = check_call(c, regs);
	redirect = p && ctm_redirect(regs, recall_instead);
	if (redirect) {
		regs->di = IS_ERR(p) || kref_get_unless_zero(&p->ref) ? (unsigned long)p : 0;
		regs->si = (unsigned long)c;
	}
	rcu_read_unlock();
	return redirect;
}
NOKPROBE_SYMBOL(on_call);

bool ctm_home_calls_caught(void)
{
	return redirects.armed;
}

int ctm_home_calls_init(void)
{
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(calls); i++) {
		calls[i].probe.pre_handler = on_call;
		probes[i] = &calls[i].probe;
	}
	ctm_redirects_try(&redirects, "system calls",
			  "this node accepts no processes of other nodes");
	return 0;
}

void ctm_home_calls_exit(void)
{
	ctm_redirects_unregister(&redirects);
}
