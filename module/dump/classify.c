// SPDX-License-Identifier: GPL-2.0
/*
 * Decides how each open file and each mapped file migrates: by path, by content, rebuilt, or kept
 * at home. Otherwise it records why the process cannot migrate.
 */
#include <linux/elf.h>
#include <linux/fcntl.h>
#include <linux/fdtable.h>
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/magic.h>
#include <linux/major.h>
#include <linux/mm.h>
#include <linux/mount.h>
#include <linux/namei.h>
#include <linux/pid.h>
#include <linux/pid_namespace.h>
#include <linux/pipe_fs_i.h>
#include <linux/sched/signal.h>
#include <linux/sched/task.h>
#include <linux/slab.h>
#include <linux/tty.h>

#include "base/strerror.h"
#include "compat/compat.h"
#include "compat/eventpoll.h"
#include "core/rwire.h"
#include "dump/internal.h"
#include "process/freeze.h"
#include "remote/file.h"
#include "remote/homefs.h"
#include "remote/proc.h"

/* Limit on entries before the mappings of the same file are merged. */
#define MAPPED_MAX	(4 * CTM_FILES_MAX)

/* Set once, before /dev/continuum exists, and so before any process can be dumped. */
static enum ctm_device_use (*device_use)(const struct file *f);

void ctm_dump_set_device_check(enum ctm_device_use (*fn)(const struct file *f))
{
	device_use = fn;
}

/* ---- open files ---- */

static bool read_only(const struct file *f)
{
	return (f->f_flags & O_ACCMODE) == O_RDONLY;
}

#define PRIVATE_TO_OTHER "a private file of another member in /proc (try again)"
#define NOT_AGAIN	"a file that its user may not open again"
#define UNMOUNTED	"on a file system that has been unmounted"

static bool is_user_fs(const struct file *f)
{
	return ctm_fs_users(file_inode(f)->i_sb);
}

/*
 * A program or library that is being loaded will be mapped next, so it cannot become a remote file.
 * A copy at the destination is safe, because such a file is not modified while in use.
 */
static bool is_elf(struct file *f)
{
	char magic[SELFMAG];
	loff_t pos = 0;

	return !is_user_fs(f) && kernel_read(f, magic, sizeof(magic), &pos) == sizeof(magic) &&
	       !memcmp(magic, ELFMAG, SELFMAG);
}

static void refuse_file(struct ctm_open *o, const char *why)
{
	strscpy(o->refused, why, sizeof(o->refused));
}

/* cp and git write to files that they create read-only. The restore changes the mode briefly. */
static bool may_unprotect(struct task_struct *task, const struct file *f)
{
	const struct inode *inode = file_inode(f);

	return S_ISREG(inode->i_mode) && !(inode->i_mode & 0200) && !(f->f_flags & O_APPEND) &&
	       uid_eq(inode->i_uid, task_uid(task)) && !IS_IMMUTABLE(inode);
}

/* If @at is the root of a mount, move it to the mount point. Return false at the top. */
static bool has_parent(struct path *at, const struct path *root)
{
	while (!path_equal(at, root) && at->dentry == at->mnt->mnt_root)
		if (!follow_up(at))
			return false;
	return !path_equal(at, root) && !IS_ROOT(at->dentry);
}

/* Move @at, which has a reference, to its parent directory. Return false at the top. */
static bool climb(struct path *at, const struct path *root)
{
	struct dentry *child;

	if (!has_parent(at, root))
		return false;
	child = at->dentry;
	at->dentry = dget_parent(child);
	dput(child);
	return true;
}

bool ctm_may_reach(struct task_struct *task, const struct path *path)
{
	struct path at = *path, root = { };
	unsigned int depth = 0;
	bool ret = true;

	ctm_root_of(task, &root);
	path_get(&at);
	/* A deeper file is refused for the length of its path. */
	while (ret && depth++ < PATH_MAX / 2 && climb(&at, &root))
		ret = ctm_fs_users(at.dentry->d_sb) || ctm_task_may(task, &at, MAY_EXEC);
	path_put(&at);
	path_put(&root);
	return ret;
}

/* The end of a namespace unmounts its copy of the root too, whose paths stay right. */
bool ctm_is_unmounted(struct task_struct *task, const struct path *path)
{
	struct path root;
	bool ret;

	if (!(READ_ONCE(path->mnt->mnt_flags) & MNT_UMOUNT) ||
	    !ctm_fs_holds_files(path->dentry->d_sb) || !ctm_root_of(task, &root))
		return false;
	ret = path->mnt->mnt_root != root.dentry;
	path_put(&root);
	return ret;
}

bool ctm_is_covered(struct task_struct *task, const struct path *path)
{
	struct path at = *path, root = { }, below;
	unsigned int depth = 0;
	bool ret = false;

	ctm_root_of(task, &root);
	path_get(&at);
	while (!ret && depth++ < PATH_MAX / 2 && !path_equal(&at, &root)) {
		below = at;
		path_get(&below);
		ret = d_mountpoint(at.dentry) && follow_down_one(&below);
		path_put(&below);
		if (!climb(&at, &root))
			break;
	}
	path_put(&at);
	path_put(&root);
	return ret;
}

bool ctm_may_reopen(const struct ctm_files *t, const struct ctm_open *o)
{
	const struct file *f = o->file;
	int mask = (f->f_mode & FMODE_READ ? MAY_READ : 0) |
		   (f->f_mode & FMODE_WRITE ? MAY_WRITE : 0);
	struct ctm_tgroup *m;

	if (is_user_fs(f) || file_inode(f)->i_sb->s_magic == PROC_SUPER_MAGIC)
		return true;
	ctm_each_tgroup(m, t->tree)
		if ((!o->holder || m == o->holder) &&
		    ctm_task_may(m->leader, file_user_path(f),
				 may_unprotect(m->leader, f) ? mask & ~MAY_WRITE : mask) &&
		    ctm_may_reach(m->leader, file_user_path(f)))
			return true;
	return false;
}

static bool writes_to_host(const struct ctm_files *t, const struct file *f)
{
	const struct super_block *sb = file_inode(f)->i_sb;

	return !t->at_home && !read_only(f) && !ctm_in_view(f) && !ctm_fs_shared(sb) &&
	       !(sb->s_iflags & SB_I_NOEXEC);	/* as in /proc */
}

/* No member is dumpable in a restore, so none can open the private files of another in /proc. */
static bool is_private_to_other(const struct ctm_files *t, const struct ctm_open *o)
{
	struct pid_namespace *ns = task_active_pid_ns(t->tree->m->leader);
	char buf[CTM_PROC_NAME_MAX];
	const char *name = ctm_proc_name(o->file->f_path.dentry, buf);
	struct ctm_tgroup *m;
	int pid;

	if (!READ_ONCE(t->p->uid) || o->file->f_mode & FMODE_PATH || !ns ||
	    sscanf(name, "/proc/%d", &pid) != 1 ||
	    (file_inode(o->file)->i_mode & 0004 && !strstr(name, "maps") &&
	     !strstr(name, "fdinfo")))
		return false;
	ctm_each_tgroup(m, t->tree)
		if (m != t->tree->m && m != o->holder && task_tgid_nr_ns(m->leader, ns) == pid)
			return true;
	return false;
}

/* A checkpoint reopens whatever is at the path later; but see CTM_OPEN_FILE(). */
static void classify_for_checkpoint(struct ctm_files *t, struct ctm_open *o)
{
	if (ctm_is_unmounted(t->tree->m->leader, file_user_path(o->file))) {
		ctm_open_as_stream(t, o, "a file " UNMOUNTED);
		return;
	}
	if (!ctm_may_reopen(t, o)) {
		ctm_open_as_stream(t, o, NOT_AGAIN);
		return;
	}
	if (is_private_to_other(t, o)) {
		refuse_file(o, PRIVATE_TO_OTHER);
		return;
	}
	if (t->c && t->c->increment && writes_to_host(t, o->file)) {
		refuse_file(o, "a file that would be lost with its host");
		return;
	}
	/* The times of a file in /proc or /sys are those of its lookup. */
	if (t->c && !(file_inode(o->file)->i_sb->s_iflags & SB_I_NOEXEC))
		o->ident = ctm_ident_have(t->c, file_user_path(o->file));
	o->kind = CTM_FILE_PATH;
}

/* A regular file that stays at home is recorded by its path, which needs no handle. */
static void classify_remote_for_checkpoint(struct ctm_files *t, struct ctm_open *o)
{
	struct ctm_rw_state state;

	if (!ctm_rfile_describe(o->file, &state, NULL))
		ctm_open_as_stream(t, o,
				   "a pipe, device or inotify at its home (only there can an inotify be saved)");
	else if (le32_to_cpu(state.flags) & CTM_RW_INHERITED)
		ctm_open_as_stream(t, o, NOT_AGAIN);
	else if (le32_to_cpu(state.flags) & CTM_RW_HAS_LOCKS)
		refuse_file(o, "holds a lock at its home (migrate it home first)");
	else
		o->handle = 0;
}

/* Return false if the file was opened after the OFFER, so the destination was not asked. */
static bool lookup_ident(struct ctm_files *t, struct ctm_open *o)
{
	unsigned int before = t->c->unasked;

	o->ident = ctm_ident_have(t->c, file_user_path(o->file));
	return t->c->unasked == before;
}

/*
 * If the destination did not find a file on a network file system, the file was probably created,
 * renamed or written after the OFFER. Fail so that the next attempt asks again. Kept at home, the
 * file would stay slow and would miss changes to its name on the remote host.
 */
static void request_retry(struct ctm_files *t, struct ctm_open *o)
{
	t->c->unasked++;
	refuse_file(o, "a file that the destination has not seen yet");
}

static void classify_by_home_path(struct ctm_open *o)
{
	o->kind = CTM_FILE_PATH;
	o->home_path = true;
}

/*
 * A file of this host's local_paths is a copy of home's, so every node can open it. The destination
 * may still not have confirmed it: hashing a large mapped file takes too long, or it was not asked.
 * During an upgrade the destination has another version. The process then keeps a copy of its own.
 */
static void classify_local_copy(struct ctm_files *t, struct ctm_open *o, bool asked)
{
	if (asked && !t->fork && ctm_is_packaged(t, o->file) && !o->relock &&
	    i_size_read(file_inode(o->file)) <= CTM_COPY_MAX &&
	    !ctm_ident_alike(t->c, file_user_path(o->file))) {
		ctm_removed_copy(o);
		return;
	}
	o->kind = CTM_FILE_PATH;
	o->local_copy = true;
}

static bool describes_host(const struct super_block *sb)
{
	return sb->s_magic == SYSFS_MAGIC || sb->s_magic == CGROUP2_SUPER_MAGIC;
}

/* The next capsule's /proc has an equivalent, unless the file describes what stays at home. */
static void classify_proc(struct ctm_files *t, struct ctm_open *o)
{
	char buf[CTM_PROC_NAME_MAX];
	const char *name = t->homefs ? ctm_proc_name(o->file->f_path.dentry, buf) : "";

	if (t->at_home && (ctm_proc_lists_objects(name) || strstr(name, "/fdinfo/")))
		refuse_file(o, "a file of /proc that lists locks or other objects of its home");
	else if (t->at_home && (ctm_proc_is_home_setting(name) || strstr(name, "/net/") ||
				(ctm_is_proc_pid_file(o->file) && strstr(name, "/mount"))))
		ctm_stay_home(t, o, "a file of /proc");
	else
		o->kind = CTM_FILE_PATH;
}

static void classify_reg(struct ctm_files *t, struct ctm_open *o)
{
	struct super_block *sb = file_inode(o->file)->i_sb;
	bool alone = !ctm_open_outside(t, o) && !ctm_is_removed(file_user_path(o->file));
	bool asked = true;

	if (ctm_shmem_classify(t, o))
		return;
	if (!strcmp(sb->s_type->name, "mqueue")) {
		refuse_file(o, "a message queue (mq_open)");
		return;
	}
	if (sb->s_magic == NSFS_MAGIC) {
		refuse_file(o, "a namespace (/proc/PID/ns)");
		return;
	}
	if (ctm_huge_shift(o->file)) {
		refuse_file(o, "a file of huge pages");
		return;
	}
	if (ctm_removed_classify(t, o))
		return;
	/* Such a file belongs to root during a restore. */
	if (sb->s_magic == PROC_SUPER_MAGIC && !read_only(o->file) &&
	    ctm_is_proc_pid_file(o->file) && (!t->checkpoint || READ_ONCE(t->p->uid))) {
		refuse_file(o, "a file of /proc by which it changes a process");
		return;
	}
	if (t->checkpoint) {
		classify_for_checkpoint(t, o);
		return;
	}
	if (t->fork && sb->s_magic == PROC_SUPER_MAGIC && ctm_is_proc_pid_file(o->file)) {
		ctm_stay_home(t, o, "a file of /proc");	/* a child's /proc lacks its parent */
		return;
	}
	if (alone && sb->s_magic == PROC_SUPER_MAGIC && read_only(o->file)) {
		classify_proc(t, o);
		return;
	}
	if (alone && !t->at_home && read_only(o->file) && describes_host(sb)) {
		o->kind = CTM_FILE_PATH;	/* the next host has its equivalent */
		return;
	}
	if (t->homefs && t->at_home && !ctm_fs_shared(sb)) {
		ctm_stay_home(t, o, "a file");		/* ctm_view_classify() has declined it */
		return;
	}
	if (t->c)
		asked = lookup_ident(t, o);
	if (alone &&
	    (o->ident ? o->ident->flags & CTM_IDENT_SHARED_FS : !t->c && ctm_fs_shared(sb)))
		o->kind = CTM_FILE_PATH;
	else if (alone && read_only(o->file) && (o->ident || !t->c) &&
		 (!t->at_home || is_elf(o->file)))
		o->kind = CTM_FILE_PATH;
	else if (alone && read_only(o->file) && t->homefs && !t->at_home && !ctm_fs_shared(sb))
		classify_local_copy(t, o, asked);
	else if (alone && read_only(o->file) && !asked && is_elf(o->file))
		refuse_file(o, "a program that is just being loaded");	/* retried */
	else if (alone && t->c && t->c->may_retry && ctm_fs_shared(sb))
		request_retry(t, o);
	else if (alone && t->homefs && !t->at_home && ctm_fs_shared(sb))
		classify_by_home_path(o);		/* the view has it, if the node does not */
	else
		ctm_stay_home(t, o, "a file");
}

/* Classify a directory or an O_PATH descriptor. */
static void classify_place(struct ctm_files *t, struct ctm_open *o, const char *what)
{
	const struct super_block *sb = file_inode(o->file)->i_sb;
	bool proc = sb->s_magic == PROC_SUPER_MAGIC;
	/* Each node has its own local_paths, /sys and /dev, with other inode numbers. */
	bool hosts = t->homefs && !t->at_home && !ctm_in_view(o->file) && !ctm_fs_shared(sb);

	if (t->c && !proc && !(t->homefs && ctm_in_view(o->file)))
		o->ident = ctm_ident_have(t->c, file_user_path(o->file));
	o->home_path = t->homefs && !proc && !o->ident && !hosts;
	if (d_unlinked(o->file->f_path.dentry))
		snprintf(o->refused, sizeof(o->refused), "%s that was removed", what);
	else if (ctm_is_unmounted(t->tree->m->leader, &o->file->f_path))
		snprintf(o->refused, sizeof(o->refused), "%s " UNMOUNTED, what);
	else if (t->checkpoint && !ctm_may_reopen(t, o))
		strscpy(o->refused, NOT_AGAIN, sizeof(o->refused));
	else if (t->checkpoint && is_private_to_other(t, o))
		strscpy(o->refused, PRIVATE_TO_OTHER, sizeof(o->refused));
	else if (t->c && !proc && !o->ident && !o->home_path && !hosts)
		snprintf(o->refused, sizeof(o->refused), "%s that the destination does not have",
			 what);
	else
		o->kind = CTM_FILE_PATH;
}

/* The keeper's pty is its controlling terminal. After a hangup it is no longer the members'. */
static bool is_own_tty(struct ctm_files *t, const struct file *f)
{
	struct tty_struct *tty = ctm_tty_of(f);
	struct task_struct *keeper;
	struct sighand_struct *h;
	unsigned long flags;
	bool ret = false;

	if (!tty || !(t->p->flags & CTM_ADOPT_TTY))
		return false;
	rcu_read_lock();
	keeper = ctm_keeper_rcu(t->tree->m[0].leader);
	h = keeper ? ctm_lock_sighand(keeper, &flags) : NULL;
	if (h) {
		ret = keeper->signal->tty == tty;
		ctm_unlock_sighand(h, &flags);
	}
	rcu_read_unlock();
	return ret;
}

const char *ctm_mem_device_path(const struct file *f)
{
	static const char *const paths[] = {
		[3] = "/dev/null", [5] = "/dev/zero", [7] = "/dev/full", [8] = "/dev/random",
		[9] = "/dev/urandom",
	};
	const struct inode *inode = file_inode(f);

	return S_ISCHR(inode->i_mode) && imajor(inode) == MEM_MAJOR &&
	       iminor(inode) < ARRAY_SIZE(paths) ? paths[iminor(inode)] : NULL;
}

static void classify_chr(struct ctm_files *t, struct ctm_open *o)
{
	dev_t dev = file_inode(o->file)->i_rdev;

	if (!t->fork && is_own_tty(t, o->file))
		o->kind = CTM_FILE_TTY;
	else if (ctm_pty_classify(t, o))
		return;
	else if (ctm_mem_device_path(o->file) || device_use(o->file) == CTM_DEVICE_PLAIN)
		o->kind = CTM_FILE_PATH;
	else if (device_use(o->file) == CTM_DEVICE_JOB)
		refuse_file(o, "waits for a job that it has started");
	else if (!t->fork && !t->checkpoint && ctm_tty_controls_member(t, o->file))
		refuse_file(o, "a terminal of the node that controls a session of the job");
	else if (ctm_tty_of(o->file))
		ctm_stay_home(t, o, "a terminal");
	else
		snprintf(o->refused, sizeof(o->refused), "a device (%pD, %u:%u)", o->file,
			 MAJOR(dev), MINOR(dev));
}

static void classify_fifo(struct ctm_files *t, struct ctm_open *o)
{
	const struct pipe_inode_info *pipe = file_inode(o->file)->i_pipe;

	/* A forked child can share a pipe that has only one end open, by leaving it at home. */
	if (!ctm_pipe_classify(t, o) || (t->fork && !(pipe->readers && pipe->writers)))
		ctm_stay_home(t, o, "a pipe");
}

/* Refuse the objects that fork(2) would share, but that cannot be shared between nodes. */
static void refuse_shared(struct ctm_files *t, struct ctm_open *o)
{
	static const char *const what[] = {
		[CTM_FILE_PIPE_R] = "a pipe within the process",
		[CTM_FILE_PIPE_W] = "a pipe within the process",
		[CTM_FILE_EVENTFD] = "an eventfd", [CTM_FILE_TIMERFD] = "a timerfd",
		[CTM_FILE_EPOLL] = "an epoll", [CTM_FILE_MEMFD] = "a memfd",
		[CTM_FILE_SOCKPAIR] = "a socket pair within the process",
		[CTM_FILE_SEGMENT] = "System V shared memory",
		[CTM_FILE_PTM] = "a terminal within the process",
		[CTM_FILE_PTS] = "a terminal within the process",
		[CTM_FILE_PIDFD] = "a pidfd", [CTM_FILE_INOTIFY] = "an inotify",
	};

	if (t->fork && !o->refused[0] && o->kind < ARRAY_SIZE(what) && what[o->kind] &&
	    !ctm_shmem_constant(o))
		snprintf(o->refused, sizeof(o->refused), "%s, which a child elsewhere cannot share",
			 what[o->kind]);
}

/*
 * A lock must exclude other processes at home, so a locked file stays there even if the destination
 * has it. That keeps the locks of the open file; only the view serves POSIX locks. Return false if
 * the file is not locked or cannot stay; see validate_locks().
 */
static bool classify_locked(struct ctm_files *t, struct ctm_open *o)
{
	unsigned int held = ctm_file_locked(o->file, t->tree, t->fork);

	if (!held)
		return false;
	if (held & CTM_HELD_LEASE)
		refuse_file(o, "holds a file lease");
	else if (t->fork)
		refuse_file(o, "holds a file lock");
	else if (t->checkpoint)
		o->relock = "holds a lock on what cannot be opened again";
	else if (!t->at_home)
		o->relock = "holds a lock on a file that was opened away from home";
	else if (!S_ISREG(file_inode(o->file)->i_mode) || ctm_is_shmem(o->file) ||
		 ctm_removed_mapped(t, o->file))
		o->relock = "holds a lock on what is not a file on a disk";
	else if (held & CTM_HELD_POSIX && o->file->f_op->lock)
		refuse_file(o, "holds a file lock (fcntl) that a server knows of");
	else if (held & CTM_HELD_POSIX)
		refuse_file(o, "holds a file lock (fcntl) on a file that would stay at home");
	else if (ctm_process_is_protected(t->p))
		refuse_file(o, "holds a lock that no checkpoint on another node could record");
	else
		o->kind = CTM_FILE_HOME;
	o->locked = !o->refused[0] && !o->relock;
	return !o->relock;
}

/*
 * Retaking a lock leaves a gap in which another process could take it. That is acceptable for a
 * checkpoint, and where no other process of the home can reach the inode: it is the capsule's own,
 * or is a remote host's in local_paths, /proc or /sys.
 */
static bool may_relock(const struct ctm_files *t, const struct ctm_open *o)
{
	const struct super_block *sb = file_inode(o->file)->i_sb;

	switch (o->kind) {
	case CTM_FILE_MEMFD:
		return true;
	case CTM_FILE_PIPE_R: case CTM_FILE_PIPE_W: case CTM_FILE_SOCKPAIR:
		return ctm_fs_channels(sb);
	case CTM_FILE_TTY: case CTM_FILE_PTS:	/* a lock guard would open another by its name */
		return ctm_fs_channels(sb) && !t->checkpoint;
	case CTM_FILE_PATH:
		return t->checkpoint ||
		       (t->homefs && !t->at_home && !ctm_in_view(o->file) && !ctm_fs_shared(sb));
	default:
		return false;
	}
}

static void validate_locks(struct ctm_files *t, struct ctm_open *o)
{
	if (o->relock && !(o->fds && may_relock(t, o)))
		refuse_file(o, o->relock);
}

/* GNU screen owns its listening socket. An accepted one does not inherit that. */
static bool may_get_urgent_data(struct file *f)
{
	const struct socket *sock = sock_from_file(f);

	return sock && sock->type == SOCK_STREAM && READ_ONCE(sock->sk->sk_state) != TCP_LISTEN;
}

/* The recipient of SIGIO must be in the image, and on the same node as the file. */
static void validate_owner(struct ctm_open *o)
{
	struct fown_struct *own = file_f_owner(o->file);
	bool thread, told;

	if (!own || o->refused[0])
		return;
	read_lock_irq(&own->lock);
	rcu_read_lock();
	/* Ignore a dead owner. Any thread can stand for its process, as in send_sigio(). */
	told = pid_task(own->pid, own->pid_type == PIDTYPE_TGID ? PIDTYPE_PID : own->pid_type);
	rcu_read_unlock();
	thread = told && own->pid_type == PIDTYPE_PID;
	read_unlock_irq(&own->lock);
	if (thread)
		refuse_file(o, "sends signals to one thread (F_SETOWN_EX)");
	else if (o->kind == CTM_FILE_HOME && o->file->f_flags & FASYNC)
		refuse_file(o, "sends signals (O_ASYNC), and would have to stay at home");
	else if (o->kind == CTM_FILE_HOME && told && !o->handle && may_get_urgent_data(o->file))
		refuse_file(o, "sends SIGURG (F_SETOWN), and would have to stay at home");
	else if (told && S_ISDIR(file_inode(o->file)->i_mode))
		refuse_file(o, "a directory that it watches (F_NOTIFY)");
}

/* The restorer queues files in flight before members exist; some kinds need a descriptor. */
static void validate_in_flight(struct ctm_open *o)
{
	if (o->refused[0] || !o->flying)
		return;
	if (o->kind == CTM_FILE_PIDFD)
		refuse_file(o, "a pidfd that is in flight in a socket");
	else if (!o->fds && (o->kind == CTM_FILE_EPOLL || o->kind == CTM_FILE_TIMERFD))
		refuse_file(o, "an epoll or timerfd that is nowhere but in flight in a socket");
}

static void classify_one(struct ctm_files *t, struct ctm_open *o)
{
	if (o->segment) {
		ctm_segment_classify(t, o);
		return;
	}
	o->handle = ctm_rfile_handle(o->file);
	if (o->handle) {
		o->kind = CTM_FILE_HOME;
		if (!ctm_rfile_is_of(o->file, t->p))
			refuse_file(o, "a remote file of another job");
		else if (t->checkpoint && S_ISSOCK(file_inode(o->file)->i_mode))
			ctm_saved_sock_classify(o);
		else if (t->checkpoint)
			classify_remote_for_checkpoint(t, o);
		else if (ctm_rfile_lost(o->file))
			refuse_file(o, "an open file that was lost when its home rebooted");
		return;
	}
	if (ctm_view_classify(t, o))
		return;
	if (file_inode(o->file)->i_sb->s_magic == PROC_SUPER_MAGIC &&
	    ctm_is_proc_pid_file(o->file) && S_ISDIR(file_inode(o->file)->i_mode) &&
	    d_unlinked(o->file->f_path.dentry)) {
		o->kind = CTM_FILE_PATH;	/* its task has ended; see CTM_PATH_FORMER_TASK */
		return;
	}
	if (!ctm_file_locked(o->file, t->tree, t->fork) && ctm_dir_removed_classify(t, o))
		return;
	if (o->file->f_mode & FMODE_PATH) {
		classify_place(t, o, "a place (O_PATH)");
		return;
	}
	if (classify_locked(t, o))
		return;
	if (ctm_anon_classify(t, o))
		return;
	switch (file_inode(o->file)->i_mode & S_IFMT) {
	case S_IFREG:
		classify_reg(t, o);
		break;
	case S_IFDIR:
		classify_place(t, o, "a directory");
		ctm_dir_classify(t, o);
		break;
	case S_IFCHR:
		classify_chr(t, o);
		break;
	case S_IFIFO:
		classify_fifo(t, o);
		break;
	case S_IFSOCK:
		if (!ctm_netlink_classify(t, o) && !ctm_sock_classify(t, o))
			ctm_stay_home(t, o, "a socket");
		break;
	default:
		refuse_file(o, "a file of unknown kind");
	}
}

/* ---- mapped files ---- */

/*
 * A file that is only mapped is reopened by path, so members that each opened the same library can
 * share one entry.
 */
static struct ctm_open *find_mapped(struct ctm_files *t, const struct file *f)
{
	struct ctm_open *o;

	ctm_each_open(o, t, file_inode(f))
		if (o->mapped && path_equal(file_user_path(o->file), file_user_path(f)) &&
		    !((o->file->f_flags ^ f->f_flags) & O_ACCMODE))
			break;
	return o;
}

/*
 * Make room for an entry per System V segment, and for two per mapped file. Each area of a file is
 * classified by itself, so one may need an entry with @mapped, and another an entry without.
 */
static int make_room(struct ctm_files *t)
{
	unsigned int i, want = t->n + t->nsegments;
	struct ctm_tgroup *m;
	struct ctm_open *o;

	ctm_each_tgroup(m, t->tree)
		for (i = 0; i < m->areas.n; i++)
			want += m->areas.a[i].file &&
				(!i || m->areas.a[i].file != m->areas.a[i - 1].file);
	if (want > MAPPED_MAX)
		return -EMFILE;
	want += want - t->n - t->nsegments;
	o = kvcalloc(want, sizeof(*o), GFP_KERNEL_ACCOUNT);
	if (!o)
		return -ENOMEM;
	memcpy(o, t->o, t->n * sizeof(*o));
	kvfree(t->o);
	t->o = o;
	t->room = want;
	return 0;
}

/* A mapping can be copied if it is private, or if no process has the file open for writing. */
static bool may_copy(const struct ctm_area *a)
{
	return (!is_user_fs(a->file) || ctm_in_view(a->file)) &&
	       (a->kind == CTM_VMA_FILE_PRIVATE || !inode_is_open_for_write(file_inode(a->file)));
}

/* Send only what the area shows now. */
static void copy_pages(struct ctm_area *a)
{
	a->kind = CTM_VMA_FILE_PRIVATE;
	a->flags |= CTM_VMA_CONTENT;
	a->isize = i_size_read(file_inode(a->file));
	a->unchanged = !a->has_anon;
}

/* The VMA holds one reference to the file, and our copy of the VMA holds another. */
static void count_area(struct ctm_open *o)
{
	o->maps++;
	o->own++;
}

/* Only root can save a program that may only be executed, and can make it readable later. */
static bool may_map_again(struct ctm_files *t, const struct file *f)
{
	struct ctm_tgroup *m;

	if (is_user_fs(f) || (file_inode(f)->i_mode & 0111 && !t->c->increment))
		return true;
	ctm_each_tgroup(m, t->tree)
		if (ctm_task_may(m->leader, file_user_path(f), MAY_READ))
			return true;
	return false;
}

/* An error stays with the open file, for write_back() and for the process to see. */
static void sync_mapped(struct file *f)
{
	errseq_t seen = READ_ONCE(f->f_wb_err);

	if (ctm_in_view(f))
		ctm_homefs_handle(f, true);
	else if (ctm_may_wait_for(file_inode(f)->i_sb) && vfs_fsync(f, 0))
		WRITE_ONCE(f->f_wb_err, seen);
}

/* @fd_entry is the entry of a descriptor for the same open file, or NULL. */
static void map_area(struct ctm_files *t, struct ctm_area *a, struct ctm_open *fd_entry)
{
	bool writable = a->kind == CTM_VMA_FILE_SHARED && a->vm_flags & VM_MAYWRITE;
	const struct ctm_file_ident *id;
	struct ctm_open *o = find_mapped(t, a->file);

	id = o ? o->ident : ctm_ident_have(t->c, file_user_path(a->file));
	/* As in request_retry(). The last attempt leaves the file to the view. */
	if (!id && t->homefs && t->c->may_retry && ctm_fs_shared(file_inode(a->file)->i_sb))
		t->c->unasked++;
	if (writable && t->c->increment && writes_to_host(t, a->file)) {
		a->refused = "a shared mapping of a file that would be lost with its host";
	} else if (writable && !(id && (id->flags & CTM_IDENT_SHARED_FS || t->checkpoint))) {
		a->refused =
			"a shared writable mapping of a file that the destination does not share";
	} else if (writable && t->homefs && t->at_home && !t->checkpoint && !t->fork &&
		   !t->c->forced) {
		a->refused =
			"a shared writable mapping on a network file system, which other nodes would not see (--force moves it)";
	} else if (id && !o && t->checkpoint && !may_map_again(t, a->file)) {
		a->refused = "a mapping of a file that it may not open again";
	} else if (id) {
		if (!o) {
			o = ctm_files_add(t, a->file, true);
			if (fd_entry)
				fd_entry->own++;
		}
		o->kind = CTM_FILE_MAPPED;
		o->ident = id;
		o->changes_memory |= t->checkpoint && writable && a->vm_flags & VM_WRITE;
		a->id = o->id;
		if (writable)
			sync_mapped(a->file);
	} else if (may_copy(a)) {
		if (!ctm_copy_area(t, a, fd_entry))
			copy_pages(a);
	} else {
		a->refused = is_user_fs(a->file) ?
			     "a mapping of a file that a user serves (FUSE), which the destination does not have" :
			     "a shared mapping of a file that the destination does not have";
	}
}

static bool only_root_writes(const struct file *f)
{
	return uid_eq(file_inode(f)->i_uid, GLOBAL_ROOT_UID) && !(file_inode(f)->i_mode & 0022);
}

bool ctm_is_constant(struct file *f)
{
	return !(f->f_mode & FMODE_WRITE) && (only_root_writes(f) || is_elf(f));
}

bool ctm_is_installed(struct file *f, const struct ctm_file_ident *id)
{
	return !(f->f_mode & FMODE_WRITE) && only_root_writes(f) &&
	       ((id->path_len > 5 && !memcmp(id->path, "/usr/", 5)) || is_elf(f));
}

/* Does the destination have its own copy of a mapped file, which then needs no home? */
static bool has_copy(struct ctm_files *t, const struct ctm_area *a)
{
	const struct ctm_file_ident *id;
	const struct ctm_open *o;
	unsigned int unasked;

	/* A copy would not be on the noexec mount of the original. */
	if (!t->c || !t->at_home || !(a->vm_flags & VM_MAYEXEC))
		return false;
	o = find_mapped(t, a->file);
	if (o)
		return o->ident;
	unasked = t->c->unasked;
	id = ctm_ident_have(t->c, file_user_path(a->file));
	t->c->unasked = unasked;
	return id && ctm_is_installed(a->file, id);
}

/* Handle a mapping of a file that the view serves. Return false to treat it like any other. */
static bool map_view(struct ctm_files *t, struct ctm_area *a)
{
	bool writable = a->kind == CTM_VMA_FILE_SHARED && a->vm_flags & VM_MAYWRITE;
	struct ctm_open *o = ctm_files_find(t, a->file);

	if (!ctm_view_serves(t, a->file) || has_copy(t, a))
		return false;
	if (t->fork && (writable || ctm_is_removed(file_user_path(a->file))))
		return false;
	if (t->fork) {
		if (o)
			count_area(o);
		o = find_mapped(t, a->file) ?: ctm_files_add(t, a->file, true);
		o->kind = CTM_FILE_MAPPED;
		o->home_path = true;
		a->id = o->id;
		return true;
	}
	if (!o)
		o = ctm_view_opener(t, a->file) ?: ctm_files_add(t, a->file, false);
	if (o->file == a->file)
		count_area(o);
	o->in_memory = true;
	o->changes_memory |= writable;
	a->id = o->id;
	return true;
}

static void add_segments(struct ctm_files *t)
{
	unsigned int i;

	t->segments_at = t->n;
	for (i = 0; i < t->nsegments; i++)
		ctm_files_add(t, t->segment[i].file, false)->segment = &t->segment[i];
}

/* Find the segment of a mapping. Each attachment has its own struct file. */
static struct ctm_open *find_segment(struct ctm_files *t, struct ctm_area *a)
{
	struct ctm_open *o = t->o + t->segments_at, *end = o + t->nsegments;

	for (; o < end; o++)
		if (ctm_shmem_same(o->file, a->file)) {
			a->flags |= a->vm_flags & VM_MAYWRITE ? 0 : CTM_VMA_READ_ONLY;
			return o;
		}
	return NULL;
}

/* Shared memory uses the same entry as the memfd's descriptors. */
static void map_shmem(struct ctm_files *t, struct ctm_area *a)
{
	struct ctm_open *o = find_segment(t, a) ?: ctm_files_find(t, a->file);

	if (!o)
		o = ctm_files_add(t, a->file, false);
	if (!o)
		return;
	/* F_SEAL_FUTURE_WRITE affects only the mappings that were made after it. */
	if (a->kind == CTM_VMA_FILE_SHARED && !(a->vm_flags & VM_MAYWRITE) &&
	    a->file->f_mode & FMODE_WRITE)
		a->flags |= CTM_VMA_READ_ONLY;
	count_area(o);
	a->id = o->id;
}

/* Check whether the contents go in the image: shared memory, or a shared unlinked file. */
static bool is_carried(const struct ctm_files *t, const struct ctm_area *a)
{
	return ctm_is_shmem(a->file) || ctm_removed_mapped(t, a->file) ||
	       ctm_removed_program(t, a->file) || ctm_removed_in_part(t, a->file) ||
	       (a->kind == CTM_VMA_FILE_SHARED && (a->vm_flags & VM_MAYWRITE || !may_copy(a)) &&
		(ctm_removed_goes(a->file, t->at_home && !t->checkpoint, t->fork) ||
		 ctm_removed_elsewhere(t, a->file)));
}

static int map_areas(struct ctm_files *t, struct ctm_areas *as)
{
	unsigned int i;
	int err = 0;

	for (i = 0; !err && i < as->n; i++) {
		struct ctm_area *a = &as->a[i];
		struct ctm_open *o;

		err = ctm_files_go_on(t);
		if (!a->file || a->refused || map_view(t, a))
			continue;
		if (is_carried(t, a)) {
			map_shmem(t, a);
			continue;
		}
		o = ctm_files_find(t, a->file);	/* a descriptor for the same open file */
		if (o)
			count_area(o);
		if (t->c)
			map_area(t, a, o);
	}
	return err;
}

/* An address space holds a reference to its executable. */
static void count_program(struct ctm_files *t, const struct ctm_areas *as)
{
	struct file *exe = as->mm ? ctm_mm_exe_file(as->mm) : NULL;
	struct ctm_open *o;

	if (!exe)
		return;
	o = ctm_files_find(t, exe);
	if (o)
		o->own++;
	fput(exe);
}

static void classify_and_validate(struct ctm_files *t, struct ctm_open *o)
{
	bool has_path;

	if (o->mapped)
		return;
	t->unsure = false;
	has_path = o->segment ||
		   ctm_follow_rename(&o->file->f_path, (o->holder ?: t->tree->m)->leader, false,
				     &t->follow_until);
	classify_one(t, o);
	if (!has_path && !o->held && (o->kind == CTM_FILE_PATH || o->kind == CTM_FILE_REMOVED_DIR))
		refuse_file(o, "a file whose directory was moved elsewhere by another node");
	validate_owner(o);
	validate_in_flight(o);
	validate_locks(t, o);
	refuse_shared(t, o);
	o->unsure = t->unsure;
}

static int visit_files(struct ctm_files *t, void (*step)(struct ctm_files *t, struct ctm_open *o))
{
	unsigned int i;
	int err = 0;

	for (i = 0; !err && i < t->n; i++) {
		step(t, &t->o[i]);
		err = ctm_files_go_on(t);
	}
	return err;
}

int ctm_files_classify(struct ctm_files *t)
{
	struct ctm_tgroup *m;
	int err = ctm_segments_get(t) ?: ctm_view_find_removed(t) ?: make_room(t);

	t->homefs = ctm_homefs(t->p, t->fork, t->checkpoint);
	if (err)
		return err;
	ctm_files_start_clock(t);
	add_segments(t);
	ctm_each_tgroup(m, t->tree)
		err = err ?: map_areas(t, &m->areas);
	ctm_each_tgroup(m, t->tree)
		count_program(t, &m->areas);
	return err ?: visit_files(t, ctm_view_separate) ?:
	       visit_files(t, classify_and_validate) ?: visit_files(t, ctm_view_validate);
}

/* ---- explain ---- */

const char *ctm_refusal_text(bool checkpoint)
{
	return checkpoint ? "no checkpoint can be made" : "cannot move";
}

static void explain_one(struct ctm_explain_ctx *x, const struct ctm_files *t,
			const struct ctm_open *o, char *buf)
{
	/* The path of a remote file is known only at home. */
	const char *path = ctm_rfile_handle(o->file) ? "an open file of its home" :
						       ctm_path(file_user_path(o->file), buf);

	if (IS_ERR(path))
		path = "?";
	x->leader = o->holder ? o->holder->leader : x->top;
	/* A read in progress can make an eventfd look as if an outside process shared it. */
	if (o->unsure && (o->refused[0] || (o->kind == CTM_FILE_HOME &&
					    file_inode(o->file)->i_sb->s_magic ==
					    ANON_INODE_FS_MAGIC)))
		x->unsure = true;
	/* So can a pipe between members, which a reboot would not harm. */
	x->unsure |= x->reboot && o->unsure && o->kind == CTM_FILE_HOME;
	if (o->refused[0] && o->fd < 0)
		ctm_stop(x, "%s: %s", o->refused, ctm_refusal_text(x->checkpoint));
	else if (o->refused[0])
		ctm_stop(x, "fd %d: %s: %s", o->fd, o->refused, ctm_refusal_text(x->checkpoint));
	else if (o->kind == CTM_FILE_HOME && o->fd < 0 && o->flying)
		ctm_note(x, "home", "%s, which is in flight in a socket", path);
	else if (o->held && o->fd < 0 && o->changes_memory)
		ctm_note(x, "home", "memory in %s", path);
	else if (o->kind == CTM_FILE_HOME || (o->held && o->fd >= 0))
		ctm_note(x, "home", "fd %d (%s)%s", o->fd, path,
			 o->locked ? ", which is locked" : "");
	if (x->at_home)
		ctm_explain_device(x, file_user_path(o->file)->dentry->d_sb);
	if (x->at_home && (o->kind == CTM_FILE_HOME || o->held) && !o->refused[0])
		ctm_explain_file_reboot(x, t, o->file, o->held, buf);
	if (x->reboot && x->at_home && o->fd >= 0 && S_ISREG(file_inode(o->file)->i_mode) &&
	    !o->refused[0] && !ctm_may_reopen(t, o))
		ctm_explain_file_denied(x, o->file, buf);
	if (x->stop && o->kind != CTM_FILE_HOME && !o->refused[0] && !o->mapped)
		ctm_explain_file_saved(x, o->file, path);
	x->leader = x->top;
}

static int fd_of_epoll(const void *arg, struct file *f, unsigned int fd)
{
	return ctm_is_epoll(f);
}

/*
 * An epoll watches a file as long as any reference exists. If we held one while the program closed
 * the file, the program could get events for a descriptor number that it has reused.
 */
static bool has_epoll(struct ctm_tgroups *tree)
{
	struct ctm_tgroup *m;
	bool any = false;

	ctm_each_tgroup(m, tree) {
		cond_resched();
		task_lock(m->leader);
		any |= m->leader->files && iterate_fd(m->leader->files, 0, fd_of_epoll, NULL);
		task_unlock(m->leader);
	}
	return any;
}

/* Would the running program notice that our references outlast its close(2)? So does execve(2). */
static bool delays_close(const struct ctm_files *t)
{
	const struct ctm_open *o;

	for (o = t->o; o < t->o + t->n; o++)
		if (ctm_holds_until_closed(o->file) ||
		    (o->file->f_mode & FMODE_WRITE && S_ISREG(file_inode(o->file)->i_mode) &&
		     file_inode(o->file)->i_mode & 0111 && !ctm_is_shmem(o->file)))
			return true;
	return false;
}

static void explain_paths(struct ctm_explain_ctx *x)
{
	if (!(READ_ONCE(x->p->flags) & CTM_ADOPT_HOMEFS) && !x->fork && !x->checkpoint)
		ctm_note(x, "note",
			 "paths that it uses after a move are those of the node where it is (run --fs host)");
}

static unsigned int count_home(const struct ctm_files *t)
{
	unsigned int i, n = 0;

	for (i = 0; i < t->n; i++)
		n += t->o[i].kind == CTM_FILE_HOME;
	return n;
}

void ctm_explain_files(struct ctm_explain_ctx *x, struct ctm_tgroups *tree)
{
	struct ctm_files t = { .p = x->p, .at_home = x->at_home, .frozen = x->frozen,
			       .fork = x->fork, .checkpoint = x->checkpoint, .c = x->offer };
	unsigned int i;
	char *buf;
	int err;

	explain_paths(x);
	if (!x->frozen && !x->fork && has_epoll(tree)) {
		x->unsure = true;		/* check again when it is frozen */
		return;
	}
	buf = kvmalloc(CTM_PATH_MAX, GFP_KERNEL);
	err = buf ? ctm_tgroups_areas(tree, false) : -ENOMEM;
	if (!err && x->fork)
		ctm_areas_fork(&tree->m[0].areas);
	if (!err)
		err = ctm_files_get(&t, tree);
	if (!err && x->will_freeze && delays_close(&t)) {
		x->unsure = true;
		goto out;
	}
	if (!err)
		err = ctm_files_classify(&t);
	for (i = 0; !err && i < t.n; i++) {
		explain_one(x, &t, &t.o[i], buf);
		err = ctm_files_go_on(&t);
	}
	if (!err && x->offer)
		ctm_explain_offered(x, &t);
	if (!err && count_home(&t) > CTM_RFILES_MAX)
		ctm_stop(x, "has more than %u open files that would stay at home: cannot move",
			 CTM_RFILES_MAX);
	if (err == -EMFILE)
		ctm_stop(x, "has more than %u open files or %u descriptors: %s", CTM_FILES_MAX,
			 CTM_FDS_MAX, ctm_refusal_text(x->checkpoint));
	else if (err == -E2BIG)
		ctm_stop(x, CTM_FILES_TOO_MANY ": %s", ctm_refusal_text(x->checkpoint));
	else if (err == -ESRCH && tree->n > 1)
		ctm_stop(x, "one of its processes is exiting: try again");
	else if (err)
		ctm_stop(x, err == -ESRCH ? "it is ending" : "its files cannot be read: %s",
			 ctm_error_string(err));
out:
	ctm_files_put(&t);
	kvfree(buf);
}
