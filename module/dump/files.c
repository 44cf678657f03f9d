// SPDX-License-Identifier: GPL-2.0
/*
 * Writes the records of the open files and descriptors that fdtable.c has collected and classify.c
 * has classified.
 */
#include <linux/ctype.h>
#include <linux/cgroup.h>
#include <linux/fcntl.h>
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/fsnotify_backend.h>
#include <linux/magic.h>
#include <linux/mm.h>
#include <linux/mman.h>
#include <linux/pagemap.h>
#include <linux/pid.h>
#include <linux/pipe_fs_i.h>
#include <linux/sched/signal.h>
#include <linux/slab.h>
#include <linux/tty.h>

#include "base/strerror.h"
#include "compat/compat.h"
#include "core/inodes.h"
#include "core/reopen.h"
#include "core/rwire.h"
#include "dump/internal.h"
#include "lifecycle/task_dirs.h"
#include "process/anonymous.h"
#include "remote/file.h"
#include "remote/homefs.h"
#include "remote/locals.h"
#include "remote/proc.h"
#include "remote/sock.h"

static void fill_owner(const struct file *f, struct pid_namespace *ns, struct ctm_rec_file *r)
{
	struct fown_struct *own = file_f_owner(f);
	struct task_struct *thread;

	if (!own)
		return;
	read_lock_irq(&own->lock);
	rcu_read_lock();
	/* The restorer sets the owner before there are further threads. */
	thread = own->pid_type == PIDTYPE_TGID ? pid_task(own->pid, PIDTYPE_PID) : NULL;
	r->owner = thread ? task_tgid_nr_ns(thread, ns) : own->pid ? pid_nr_ns(own->pid, ns) : 0;
	rcu_read_unlock();
	if (own->pid && own->pid_type == PIDTYPE_PGID)
		r->owner = -r->owner;
	r->sig = own->signum;
	read_unlock_irq(&own->lock);
}

/* SIGIO names the descriptor through which O_ASYNC was set. Record that number plus 1. */
static void fill_async(const struct ctm_open *o, struct ctm_rec_file *r)
{
	struct file *f = o->file;
	struct fasync_struct *fa = NULL;

	rcu_read_lock();
	if (o->kind == CTM_FILE_PIPE_R || o->kind == CTM_FILE_PIPE_W)
		fa = f->f_mode & FMODE_READ ? READ_ONCE(file_inode(f)->i_pipe->fasync_readers) :
					      READ_ONCE(file_inode(f)->i_pipe->fasync_writers);
	else if (o->kind == CTM_FILE_INOTIFY)
		fa = READ_ONCE(((struct fsnotify_group *)f->private_data)->fsn_fa);
	else if (o->kind == CTM_FILE_TTY || o->kind == CTM_FILE_PTM || o->kind == CTM_FILE_PTS)
		fa = READ_ONCE(ctm_tty_of(f)->fasync);
	else if (sock_from_file(f))
		fa = READ_ONCE(sock_from_file(f)->wq.fasync_list);
	for (; fa; fa = READ_ONCE(fa->fa_next))
		if (READ_ONCE(fa->fa_file) == f)
			r->pos = fa->fa_fd + 1ull;
	rcu_read_unlock();
}

static void fill_common(struct ctm_dump *c, const struct ctm_open *o, struct ctm_rec_file *r)
{
	const struct file *f = o->file;

	memset(r, 0, sizeof(*r));
	r->id = o->id;
	r->kind = o->kind;
	r->oflags = f->f_flags & ~(O_CREAT | O_EXCL | O_NOCTTY | O_TRUNC | O_CLOEXEC);
	if (f->f_flags & __O_TMPFILE)		/* a creation flag, not a status flag */
		r->oflags &= ~O_TMPFILE;
	r->oflags &= ~__FMODE_EXEC;		/* execve(2) leaves it in the program's file */
	/* A file that stays open at home keeps its cursor. A seek would count too early. */
	r->pos = o->handle ? f->f_pos : ctm_dir_position(f) + o->shift;
	r->handle = o->handle;
	r->peer = o->kind == CTM_FILE_MEMFD || o->kind == CTM_FILE_PTM || o->kind == CTM_FILE_PTS ?
		  o->peer : 0;
	fill_owner(f, ctm_state(c)->ns, r);
	if (f->f_flags & FASYNC)
		fill_async(o, r);
	/* No descriptor exposes the flags of these. overlayfs sets some for its backing files. */
	if (o->kind == CTM_FILE_MAPPED || d_inode(file_user_path(f)->dentry) != file_inode(f))
		r->oflags &= O_ACCMODE | O_LARGEFILE;
	if (o->kind == CTM_FILE_HOME) {
		r->mode = ctm_home_type(f);
		r->u[2] = c->checkpoint ? 0 : ctm_open_streams(&ctm_state(c)->files, o);
		r->u[3] = c->checkpoint && S_ISREG(r->mode) && !ctm_is_job_log(c->p, f);
	} else if (o->ident && c->checkpoint) {
		/* A file that has no writer now must be unchanged at restore. */
		bool same = !(o->ident->flags & CTM_IDENT_DIR) &&
			    !inode_is_open_for_write(file_inode(f));

		/* Omit the inode number, which may change after a reboot. */
		r->mode = o->ident->mode;
		r->isize = same ? o->ident->isize : CTM_FILE_OWNED_BY | o->ident->uid;
		r->u[1] = same ? (u64)o->ident->uid + 1 : 0;
		r->mtime_ns = same ? o->ident->mtime_ns : 0;
	} else if (o->ident) {
		r->mode = o->ident->mode;
		r->ino = o->ident->flags & CTM_IDENT_SHARED_FS ? o->ident->ino : 0;
		r->isize = o->ident->flags & CTM_IDENT_CONTENT ? o->ident->isize : 0;
		r->u[1] = o->ident->flags & CTM_IDENT_CONTENT ? (u64)o->ident->uid + 1 : 0;
		r->mtime_ns = o->ident->flags & CTM_IDENT_CONTENT ? o->ident->mtime_ns : 0;
	}
}

static int fill_kind(struct ctm_dump *c, struct ctm_open *o, struct ctm_rec_file *r,
		     const char **name)
{
	if (o->sock) {
		ctm_saved_sock_fill(c, o, r);
		return 0;
	}
	switch (o->kind) {
	case CTM_FILE_PATH:
		r->u[0] = o->at_end ? CTM_SEEK_END : ctm_text_position(o->file);
		r->u[2] = o->copy_will_do;
		r->u[3] = o->next_name;
		r->size = o->names_before;
		return 0;
	case CTM_FILE_MAPPED:
		r->u[0] = o->ident && o->ident->flags & CTM_IDENT_MAPPED;
		/* A mapping keeps the lock of a descriptor that has been closed. */
		if (c->checkpoint && !ctm_files_find(&ctm_state(c)->files, o->file))
			r->u[3] = ctm_file_flock(o->file);
		return 0;
	case CTM_FILE_PIPE_R:
	case CTM_FILE_PIPE_W:
		return ctm_pipe_fill(c, o, r);
	case CTM_FILE_SOCKPAIR:
	case CTM_FILE_SOCKET:
		return ctm_sock_fill(c, o, r);
	case CTM_FILE_NETLINK:
		ctm_netlink_fill(o, r);
		return 0;
	case CTM_FILE_INOTIFY:
		ctm_inotify_fill(o, r);
		return 0;
	case CTM_FILE_SEGMENT:
		ctm_segment_fill(o, r);
		return 0;
	case CTM_FILE_MEMFD:
		if (!o->removed)
			return ctm_shmem_fill(o, r, name);
		ctm_removed_fill(o, r, name);
		return 0;
	case CTM_FILE_EVENTFD:
	case CTM_FILE_TIMERFD:
	case CTM_FILE_SIGNALFD:
	case CTM_FILE_EPOLL:
	case CTM_FILE_PIDFD:
		return ctm_anon_fill(c, o, r);
	}
	return 0;
}

/*
 * The inode number is the same at home and on a remote host. A remote host
 * uses the cached number, because home might not answer while the process is frozen.
 */
static int fill_inode(struct ctm_dump *c, const struct ctm_open *o, struct ctm_rec_file *r)
{
	struct kstat st = { .mode = file_inode(o->file)->i_mode,
			    .ino = file_inode(o->file)->i_ino };
	int err = 0;

	if (ctm_process_is_home(c->p))
		err = vfs_getattr(file_user_path(o->file), &st, STATX_INO | STATX_TYPE,
				  ctm_fs_users(file_inode(o->file)->i_sb) ?
				  AT_STATX_DONT_SYNC : AT_STATX_SYNC_AS_STAT);
	if (err)
		return ctm_fail(c, err, "fd %d (%pD): cannot get its inode number: %s",
				o->fd, o->file, ctm_error_string(err));
	r->mode = st.mode & S_IFMT;
	r->ino = st.ino;
	return 0;
}

static int fill_local_copy(const struct ctm_open *o, struct ctm_rec_file *r)
{
	struct kstat st;
	int err = vfs_getattr(&o->file->f_path, &st, STATX_BASIC_STATS, AT_STATX_DONT_SYNC);

	if (err)
		return err;
	r->mode = st.mode;
	r->isize = st.size;
	r->u[1] = (u64)from_kuid_munged(&init_user_ns, st.uid) + 1;
	r->mtime_ns = timespec64_to_ns(&st.mtime);
	return 0;
}

/* Does @f, which has the path @name in /proc, belong to a task that has been reaped? */
static bool is_of_former_task(struct ctm_dump *c, const struct file *f, const char *name)
{
	unsigned int pid;
	bool gone;

	if (sscanf(name, "/proc/%u/task/%u", &pid, &pid) < 1)
		return false;
	rcu_read_lock();
	gone = !pid_task(find_pid_ns(pid, ctm_state(c)->ns), PIDTYPE_PID);
	rcu_read_unlock();
	return gone || (d_is_dir(f->f_path.dentry) && d_unlinked(f->f_path.dentry));
}

/*
 * Is @f a file of a cgroup that continuumd has made for the job, or of one above that it has made?
 * At home, the keeper mounts the caller's cgroup in that place; see tools/keeper/confine.c.
 */
static bool is_of_own_cgroup(struct ctm_dump *c, const struct file *f, const char *name)
{
	struct dentry *directory;
	struct cgroup *cgroup;

	if (file_inode(f)->i_sb->s_magic != CGROUP2_SUPER_MAGIC || !d_is_reg(f->f_path.dentry))
		return false;
	directory = dget_parent(f->f_path.dentry);
	rcu_read_lock();
	cgroup = task_dfl_cgroup(c->leader);
	while (cgroup && cgroup_ino(cgroup) != d_inode(directory)->i_ino)
		cgroup = cgroup_parent(cgroup);
	rcu_read_unlock();
	dput(directory);
	return cgroup && (strstr(name, "/continuum") || !IS_ROOT(f->f_path.mnt->mnt_root));
}

/* Replace the directory of the path in @buf, which has CTM_PATH_MAX bytes. */
static const char *name_in_own_cgroup(const char *name, char *buf)
{
	char base[NAME_MAX + 1];

	strscpy(base, kbasename(name), sizeof(base));
	snprintf(buf, CTM_PATH_MAX, CTM_PATH_OWN_CGROUP "%s", base);
	return buf;
}

/* @name is below /proc, and may be in @buf, which has CTM_PATH_MAX bytes. */
static const char *name_of_outside_task(const char *name, char *buf)
{
	char rest[CTM_PROC_NAME_MAX];

	strscpy(rest, name + strlen("/proc/"), sizeof(rest));
	snprintf(buf, CTM_PATH_MAX, CTM_PATH_OUTSIDE_TASK "%s", rest);
	return buf;
}

/*
 * The deputy opens /proc/net and the lists of mounts under its own pid, and the leader has the same
 * files. @name may be in @buf, which has CTM_PATH_MAX bytes. Returns false for any other file.
 */
static bool name_as_leaders(struct ctm_dump *c, const char *name, char *buf)
{
	const char *tail = strstr(name, "/net/") ?: strstr(name, "/mount");
	char rest[CTM_PROC_NAME_MAX];

	if (!tail || !str_has_prefix(name, "/proc/") || !isdigit(name[strlen("/proc/")]))
		return false;
	strscpy(rest, tail, sizeof(rest));
	*strchrnul(rest, ' ') = 0;	/* " (deleted)" */
	snprintf(buf, CTM_PATH_MAX, "/proc/%d%s",
		 task_tgid_nr_ns(ctm_state(c)->tree.m[0].leader, ctm_state(c)->ns), rest);
	return true;
}

/* Some files describe what exists only here. Return a path that a restorer can resolve. */
static const char *portable_name(struct ctm_dump *c, const struct file *f, const char *name,
				 char *scratch)
{
	if (ctm_is_of_outside_task(f->f_path.dentry) && str_has_prefix(name, "/proc/") &&
	    !d_unlinked(f->f_path.dentry))
		return name_of_outside_task(name, scratch);
	if (file_inode(f)->i_sb->s_magic == PROC_SUPER_MAGIC && is_of_former_task(c, f, name))
		return name_as_leaders(c, name, scratch) ? scratch :
		       d_is_dir(f->f_path.dentry) ? CTM_PATH_FORMER_TASK :
						    CTM_PATH_FORMER_TASK "/stat";
	return is_of_own_cgroup(c, f, name) ? name_in_own_cgroup(name, scratch) : name;
}

/* ---- what only a checkpoint records ---- */

static int fill_saved(struct ctm_dump *c, const struct ctm_open *o, struct ctm_rec_file *r, u64 how)
{
	struct kstat st;
	int err = vfs_getattr(file_user_path(o->file), &st, STATX_SIZE | STATX_MTIME,
			      ctm_in_view(o->file) ? AT_STATX_FORCE_SYNC :
			      ctm_fs_untrusted(file_inode(o->file)->i_sb) ? AT_STATX_DONT_SYNC :
			      AT_STATX_SYNC_AS_STAT);

	if (err)
		return ctm_fail(c, err, "%pD: cannot get its size: %s", o->file,
				ctm_error_string(err));
	r->mode = st.mode;
	r->size = st.size;
	r->u[2] = timespec64_to_ns(&st.mtime);
	r->u[4] = how;
	return 0;
}

#define INCREMENT_MAX	(1u << 20)	/* of a file that others write */
#define INCREMENT_FILES	4		/* of the largest size; the image has a limit too */
#define CHECKPOINT_FILES 16		/* no memory limit counts what a job maps and never reads */

/* A file system at home may have holes without showing them. The process is not running. */
static bool shows_holes(struct file *f)
{
	loff_t pos = f->f_pos, hole;

	if (!ctm_in_view(f))
		return ctm_fs_local(file_inode(f)->i_sb);
	hole = vfs_llseek(f, 0, SEEK_HOLE);
	f->f_pos = pos;
	return hole >= 0 && hole < i_size_read(file_inode(f));
}

/* Databases such as LMDB map terabytes, which are mostly holes. */
static u64 bytes_to_keep(const struct ctm_open *o)
{
	const struct file *f = o->file;
	u64 size = i_size_read(file_inode(f));
	struct kstat st;

	if (!o->changes_memory || size <= INCREMENT_MAX || !shows_holes(o->file) ||
	    vfs_getattr(file_user_path(f), &st, STATX_BLOCKS, AT_STATX_SYNC_AS_STAT))
		return size;
	return min(size, st.blocks * 512);
}

static bool has_room_for(struct ctm_dump *c, const struct ctm_open *o)
{
	u64 bytes = bytes_to_keep(o), *sum = &ctm_state(c)->files.mapped_bytes[o->changes_memory];

	if (c->increment && bytes <= INCREMENT_MAX)
		return true;
	if ((c->increment && !o->changes_memory) || bytes > c->keep_max ||
	    *sum + bytes > (c->increment ? INCREMENT_FILES : CHECKPOINT_FILES) * c->keep_max)
		return false;
	*sum += bytes;
	return true;
}

static bool keeps_contents(struct ctm_dump *c, const struct ctm_open *o)
{
	if (!has_room_for(c, o))
		return false;
	if (c->increment && !inode_is_open_for_write(file_inode(o->file)))
		return false;		/* user space copies it once, while the process runs */
	return ctm_may_read_mapped(c, o->file);
}

/* Others may have written or renamed a remote file. With its attributes, home describes it anew. */
static int refresh_remote(struct ctm_dump *c, const struct ctm_open *o, struct kstat *st)
{
	struct ctm_rw_state state;
	int err;

	if (!ctm_rfile_describe(o->file, &state, NULL) || ctm_rw_has(&state, CTM_RW_INHERITED))
		return 0;
	/* Only a family shares its log. A job that has no other file is saved without its home. */
	if (ctm_rw_has(&state, CTM_RW_LOG)) {
		if (c->p->family != c->p->gpid || READ_ONCE(c->p->flags) & CTM_ADOPT_FORKED)
			vfs_getattr(&o->file->f_path, st, STATX_SIZE, AT_STATX_SYNC_AS_STAT);
		st->result_mask = 0;
		return 0;
	}
	err = vfs_getattr(&o->file->f_path, st, STATX_BASIC_STATS, AT_STATX_SYNC_AS_STAT);
	return err ? ctm_fail(c, err, "fd %d: its home cannot identify it: %s", o->fd,
			      ctm_error_string(err)) : 0;
}

/* Record a file that stays at home by its path there. Otherwise it remains a standard stream. */
static int fill_remote(struct ctm_dump *c, const struct ctm_open *o, struct ctm_rec_file *r)
{
	int stream = ctm_open_stream(&ctm_state(c)->files, o);
	bool held = c->increment && stream >= 0 && !(r->oflags & O_APPEND);
	struct ctm_rw_state state;
	struct kstat st = {};
	int err = refresh_remote(c, o, &st);
	bool regular;

	if (err)
		return err;
	regular = ctm_rfile_describe(o->file, &state, r->path);
	if (!regular || ctm_rw_has(&state, CTM_RW_INHERITED)) {
		if (c->increment && regular) {
			r->pos = le64_to_cpu(state.pos);
			r->u[2] = 1;
		}
		if (c->increment) {
			r->u[0] = ctm_rfile_handle(o->file);
			r->u[1] = ctm_rfile_ino(o->file);
		}
		return o->handle ? 0 : ctm_fail(c, -ESTALE, "fd %d: its home has lost it", o->fd);
	}
	if (!held && st.result_mask && !st.nlink && ctm_says_deleted(r->path) &&
	    !str_has_prefix(r->path, CTM_CGROUP_MOUNT "/"))
		return ctm_fail(c, -EOPNOTSUPP, "fd %d: a removed file that stays at its home: %s",
				o->fd, ctm_refusal_text(true));
	r->kind = CTM_FILE_PATH;
	r->handle = 0;
	r->u[3] = 0;		/* for a path, it would say that the contents follow */
	if (str_has_prefix(r->path, CTM_CGROUP_MOUNT "/") && strstr(r->path, "/continuum"))
		name_in_own_cgroup(r->path, r->path);
	name_as_leaders(c, r->path, r->path);
	r->path_len = strlen(r->path);
	r->pos = le64_to_cpu(state.pos);
	r->peer = held ? CTM_HELD_STREAM(ctm_rfile_handle(o->file), stream) :
			 CTM_OPEN_FILE(0, ctm_rw_has(&state, CTM_RW_SHARED));
	r->isize = CTM_FILE_OWNED_BY | __kuid_val(file_inode(o->file)->i_uid);
	if (le32_to_cpu(state.flags) & CTM_RW_WRITABLE) {
		r->size = le64_to_cpu(state.size);
		r->u[2] = st.result_mask ? timespec64_to_ns(&st.mtime) : 0;
		r->u[4] = CTM_SAVED_WRITTEN;
	}
	/* As in fill_common(), a file that has no writer must be unchanged at the restore. */
	if ((le32_to_cpu(state.flags) & (CTM_RW_WRITABLE | CTM_RW_STILL)) == CTM_RW_STILL &&
	    !str_has_prefix(r->path, CTM_PATH_OWN_CGROUP)) {
		r->isize = st.size;
		r->u[1] = (u64)__kuid_val(st.uid) + 1;
		r->mtime_ns = timespec64_to_ns(&st.mtime);
	}
	return 0;
}

/* tar(1) and cp -p can replace a file with one of the same size and time. Packages do not. */
static u64 version_of(const struct ctm_dump *c, const struct inode *inode)
{
	struct timespec64 changed = ctm_inode_ctime(inode);

	if (uid_eq(inode->i_uid, GLOBAL_ROOT_UID) && READ_ONCE(c->p->uid))
		return 0;
	/* On a tmpfs, a write through a mapping changes no time. */
	return inode->i_sb->s_magic == TMPFS_MAGIC ? CTM_VERSION_UNKNOWN :
						     timespec64_to_ns(&changed);
}

static int fill_checkpoint(struct ctm_dump *c, const struct ctm_open *o, struct ctm_rec_file *r)
{
	const struct inode *inode = file_inode(o->file);

	if (o->kind == CTM_FILE_HOME)
		return fill_remote(c, o, r);
	if (!S_ISREG(inode->i_mode) || inode->i_sb->s_iflags & SB_I_NOEXEC)	/* as in /proc */
		return 0;
	if (o->kind == CTM_FILE_PATH)
		r->peer = CTM_OPEN_FILE((u32)ctm_open_file_tag(o->file), ctm_open_has_others(o));
	if (o->kind == CTM_FILE_PATH && o->file->f_mode & FMODE_WRITE)
		return fill_saved(c, o, r, CTM_SAVED_WRITTEN);
	if (o->kind == CTM_FILE_MAPPED && keeps_contents(c, o))
		return fill_saved(c, o, r, CTM_SAVED_CONTENTS);
	if (o->kind == CTM_FILE_MAPPED && o->changes_memory)
		return fill_saved(c, o, r, CTM_SAVED_WRITTEN);
	if (o->kind == CTM_FILE_MAPPED && c->increment)
		r->ino = version_of(c, inode);
	return 0;
}

#define TEMPORARY_MAX	(16u << 20)	/* of all such files together */

/* Another node lacks this file, and so does this one after a reboot. *@room is reduced by it. */
static bool keeps_temporary(struct ctm_dump *c, const struct ctm_open *o,
			    const struct ctm_rec_file *r, const char *name, u64 *room)
{
	if (c->increment)		/* the restart is at home, and the pause has to be short */
		return false;
	if (o->kind != CTM_FILE_PATH || r->u[4] != CTM_SAVED_WRITTEN || r->size > *room ||
	    !(str_has_prefix(name, "/tmp/") || str_has_prefix(name, "/var/tmp/") ||
	      str_has_prefix(name, "/dev/shm/")) || !keeps_contents(c, o))
		return false;
	*room -= r->size;
	return true;
}

#define SETTINGS_MAX	(1u << 20)

/* Each node has its own /etc. A library that is just reading a file there must not bind the job. */
static bool keeps_settings(struct ctm_dump *c, const struct ctm_open *o, struct ctm_rec_file *r,
			   const char *name, u64 *room)
{
	if (!c->checkpoint || c->increment || o->kind != CTM_FILE_PATH || !S_ISREG(r->mode) ||
	    !r->u[1] || r->oflags & O_PATH || r->isize > min_t(u64, *room, SETTINGS_MAX) ||
	    !str_has_prefix(name, "/etc/") || !keeps_contents(c, o))
		return false;
	r->size = r->isize;
	r->u[2] = r->mtime_ns;
	*room -= r->size;
	return true;
}

/* An upgrade may replace a script or an archive that is not mapped. */
static bool keeps_installed(struct ctm_dump *c, const struct ctm_open *o, struct ctm_rec_file *r)
{
	struct ctm_files *t = &ctm_state(c)->files;
	const struct ctm_open *other;

	if (!c->checkpoint || c->increment || !o->ident || !ctm_file_is_installed(r) ||
	    r->isize + t->installed_bytes > min_t(u64, CTM_INSTALLED_MAX, c->keep_max) ||
	    !keeps_contents(c, o))
		return false;
	for (other = t->o; other < t->o + t->n; other++)
		if (other->ident == o->ident && (other->kind == CTM_FILE_MAPPED || other < o))
			return false;		/* one copy serves all */
	t->installed_bytes += r->isize;
	r->size = r->isize;
	r->u[2] = r->mtime_ns;
	return true;
}

/* ---- the records ---- */

/*
 * The next node must find the data on the server. The source copy would send it when it ends, over
 * what the process has written since. An error stays with the open file, for the process to see.
 */
static int write_back(struct ctm_dump *c, const struct ctm_open *o)
{
	struct file *f = o->file;
	struct super_block *sb = file_inode(f)->i_sb;
	bool shared = ctm_fs_shared(sb) && ctm_may_wait_for(sb);
	int err;

	if (!(f->f_mode & FMODE_WRITE) || !S_ISREG(file_inode(f)->i_mode) ||
	    !(shared || (c->checkpoint && ctm_fs_disk(sb))))
		return 0;
	err = (shared ? filemap_write_and_wait(f->f_mapping) : 0) ?:
	      filemap_check_wb_err(f->f_mapping, READ_ONCE(f->f_wb_err));
	return err ? ctm_fail(c, err, "%pD: its data cannot be written to its %s: %s", f,
			      shared ? "server" : "disk", ctm_error_string(err)) : 0;
}

/* Write the file back, and give it a handle if it begins to stay at home. */
static int export_file(struct ctm_dump *c, struct ctm_open *o)
{
	bool is_remote = o->kind == CTM_FILE_HOME && !o->handle && !c->checkpoint;
	bool joint = is_remote && ctm_open_has_others(o);
	int err = is_remote ? ctm_rfile_export(c->p, o->file, &o->handle) : 0;
	bool is_held;

	if (err)
		return ctm_fail(c, err, "fd %d: cannot be kept at home: %s", o->fd,
				ctm_error_string(err));
	err = write_back(c, o);
	is_held = !err && o->held && !o->handle;
	if (is_held)
		err = ctm_view_export(c, o);
	if (!err && (is_remote || (is_held && ctm_process_is_home(c->p))) &&
	    S_ISREG(file_inode(o->file)->i_mode))
		ctm_rfile_set_origin(c->p, o->handle, !ctm_may_reopen(&ctm_state(c)->files, o),
				     joint);
	return err;
}

static int put_file(struct ctm_dump *c, struct ctm_open *o, char *scratch, u64 *room)
{
	struct ctm_rec_file *r = c->buf + sizeof(struct ctm_rec);
	const char *name = NULL;
	loff_t staged = 0;
	bool contents;
	int err;

	if (o->copy)
		return ctm_copy_put(c, o);
	err = export_file(c, o);
	if (err)
		return err;
	fill_common(c, o, r);
	err = o->home_path ? fill_inode(c, o, r) : o->local_copy ? fill_local_copy(o, r) : 0;
	if (err)
		return err;
	if (o->kind == CTM_FILE_PATH || o->kind == CTM_FILE_MAPPED || o->removed || o->named) {
		name = ctm_mem_device_path(o->file) ?:
		       ctm_view_path(&ctm_state(c)->files, o, scratch);
		if (IS_ERR(name))
			return ctm_fail(c, PTR_ERR(name), "fd %d: cannot get the path of %pD: %s",
					o->fd, o->file, ctm_error_string(PTR_ERR(name)));
	}
	if (o->kind == CTM_FILE_PATH && o->file->f_mode & FMODE_PATH && ctm_in_view(o->file)) {
		u32 removed = 0;

		name = ctm_dir_path(&o->file->f_path, scratch, &removed, NULL);
		if (IS_ERR(name) || removed)
			return ctm_fail(c, -ESTALE, "fd %d: its home no longer has %pD", o->fd,
					o->file);
	}
	if (o->kind == CTM_FILE_PATH)
		name = portable_name(c, o->file, name, scratch);
	if (o->kind == CTM_FILE_REMOVED_DIR) {
		u64 ino;

		name = ctm_dir_path(&o->file->f_path, scratch, &r->peer, &ino);
		if (IS_ERR(name))
			return ctm_fail(c, PTR_ERR(name), "fd %d: its path is too long", o->fd);
		r->mode = file_inode(o->file)->i_mode;
		if (!r->peer) {		/* a program at home has only renamed it */
			r->kind = CTM_FILE_PATH;
			r->ino = ino;
		}
	}
	if (o->kind == CTM_FILE_PIPE_R || o->kind == CTM_FILE_PIPE_W || o->kind == CTM_FILE_MEMFD)
		r->ino = ctm_is_anonymous(file_inode(o->file)) ? file_inode(o->file)->i_ino : 0;
	err = fill_kind(c, o, r, &name);
	if (!err && c->checkpoint)
		err = fill_checkpoint(c, o, r);
	if (err)
		return err;
	if (name) {
		r->path_len = strlen(name);
		memcpy(r->path, name, r->path_len);
	}
	contents = o->segment || (o->kind == CTM_FILE_MEMFD && o->peer == o->id) ||
		   (o->kind == CTM_FILE_MAPPED && r->u[4] == CTM_SAVED_CONTENTS);
	if (contents && o->kind != CTM_FILE_MAPPED)
		r->handle = ctm_stage_object(c, o->file, &staged);
	if (keeps_temporary(c, o, r, name, room) || keeps_settings(c, o, r, name, room) ||
	    keeps_installed(c, o, r))
		r->u[3] = contents = true;
	err = ctm_put_buf(c, CTM_REC_FILE, sizeof(*r) + r->path_len);
	if (!err && contents)
		err = ctm_shmem_data(c, o, staged);
	return err;
}

/* Give the ends of a pipe or socket pair, and all open files of a memfd, the id of the first. */
static void number_peers(struct ctm_files *t)
{
	struct ctm_open *other;
	unsigned int i;

	for (i = 0; i < t->n; i++) {
		struct ctm_open *o = &t->o[i];

		if (o->peer || !(o->kind == CTM_FILE_PIPE_R || o->kind == CTM_FILE_PIPE_W ||
				 o->kind == CTM_FILE_SOCKPAIR || o->kind == CTM_FILE_MEMFD))
			continue;
		ctm_each_open(other, t, file_inode(o->file))
			if (other->kind != CTM_FILE_PATH)
				other->peer = o->id;
		other = o->kind == CTM_FILE_SOCKPAIR ? ctm_sock_other(t, o) : NULL;
		if (other)
			other->peer = o->id;
	}
}

#define DELIVER_MS	5000

/* Home will be asked for the state of sockets, so bring it up to date first. */
static void flush_remote_socks(struct ctm_dump *c, struct ctm_files *t)
{
	bool told = false;
	unsigned int i;

	for (i = 0; i < t->n; i++)
		told |= ctm_rsock_leaves(t->o[i].file);
	if (told)
		ctm_rfiles_flush(c->p);
}

static int put_files(struct ctm_dump *c, struct ctm_files *t)
{
	char *scratch = kvmalloc(CTM_PATH_MAX, GFP_KERNEL);
	u64 room = min_t(u64, c->keep_max, TEMPORARY_MAX);
	unsigned int i;
	int err = scratch ? 0 : -ENOMEM;

	/* A checkpoint needs the sizes of the files at home, so their output has to be there. */
	if (!err && !ctm_rfiles_delivered(c->p, !t->checkpoint && !t->fork, DELIVER_MS))
		err = ctm_fail(c, -EBUSY,
			       "its home does not have all of its output yet; try again when home is back");
	for (i = 0; !err && i < t->n; i++)
		err = ctm_use_creds_for(c, &t->o[i]) ?: put_file(c, &t->o[i], scratch, &room);
	kvfree(scratch);
	if (!err && t->at_home && !t->checkpoint && !t->fork)
		err = ctm_identities_check(c) ?: ctm_rfiles_keep_mounts(c->p, c->leader);
	return err;
}

/*
 * Write the contents of pipes and sockets. A pipe's data goes with its write end if there is one,
 * or with its first open file. inotify watches also come here, after the files, so that they do not
 * report the restorer's opens.
 */
static int put_channels(struct ctm_dump *c, struct ctm_files *t)
{
	unsigned int i;
	int err = 0;

	for (i = 0; !err && i < t->n; i++) {
		struct ctm_open *o = &t->o[i];

		err = ctm_use_creds_for(c, o);
		if (err)
			break;
		if (o->again ? o->peer == o->id : o->kind == CTM_FILE_PIPE_W ||
		    (o->kind == CTM_FILE_PIPE_R && !file_inode(o->file)->i_pipe->writers))
			err = ctm_pipe_data(c, o);
		else if (o->sock)
			err = ctm_saved_sock_data(c, o);
		else if (o->kind == CTM_FILE_SOCKPAIR || o->kind == CTM_FILE_SOCKET)
			err = ctm_sock_data(c, o);
		else if (o->kind == CTM_FILE_INOTIFY)
			err = ctm_inotify_watches(c, o);
		if (!err)		/* last, or it would apply to the contents again */
			err = ctm_sock_filter_put(c, o);
	}
	return err;
}

static int put_fds(struct ctm_dump *c, struct ctm_files *t)
{
	const struct ctm_tgroup *m = ctm_present(c);
	const struct ctm_fdent *first = t->fd + m->fds_at, *end = first + m->nfds, *e;
	int err = 0;

	for (e = first; !err && e < end; e++) {
		struct ctm_rec_fd r = { .fd = e->fd, .id = e->open + 1, .cloexec = e->cloexec };

		err = ctm_put(c, CTM_REC_FD, &r, sizeof(r));
	}
	ctm_files_start_clock(t);
	for (e = first; !err && e < end; e++) {
		const struct ctm_open *o = &t->o[e->open];

		if (o->kind == CTM_FILE_EPOLL && o->holder == m && o->fd == e->fd)
			err = ctm_epoll_entries(c, o);
		if (o->relock)
			err = ctm_put_locks(c, o, e) ?: ctm_files_go_on(t);
	}
	return err ?: ctm_epoll_late_entries(c);
}

/* Classify the files with the destination's answer, which can reveal new refusals. */
static int classify_or_fail(struct ctm_dump *c, struct ctm_files *t)
{
	const struct ctm_areas *as;
	struct ctm_tgroup *m;
	unsigned int i;
	int err = ctm_files_classify(t);

	if (!err && t->n > CTM_FILES_MAX)
		err = -EMFILE;
	if (err)
		return err;
	ctm_each_tgroup(m, t->tree) {
		as = &m->areas;
		for (i = 0; !err && i < as->n; i++)
			if (as->a[i].refused)
				err = ctm_fail(c, -EOPNOTSUPP, "%s (%pD): %s", as->a[i].refused,
					       as->a[i].file, ctm_refusal_text(c->checkpoint));
	}
	for (i = 0; !err && i < t->n; i++) {
		if (t->o[i].refused[0] && t->o[i].holder)
			ctm_state(c)->now = t->o[i].holder;	/* for the message; the dump ends */
		if (t->o[i].refused[0] && t->o[i].fd >= 0)
			err = ctm_fail(c, -EOPNOTSUPP, "fd %d (%pD): %s: %s", t->o[i].fd,
				       t->o[i].file, t->o[i].refused,
				       ctm_refusal_text(c->checkpoint));
		else if (t->o[i].refused[0])
			err = ctm_fail(c, -EOPNOTSUPP, "%s: %s", t->o[i].refused,
				       ctm_refusal_text(c->checkpoint));
	}
	return err;
}

void ctm_explain_offered(struct ctm_explain_ctx *x, struct ctm_files *t)
{
	const struct ctm_area *a;
	struct ctm_tgroup *m;

	ctm_each_tgroup(m, t->tree) {
		x->leader = m->leader;
		for (a = m->areas.a; a < m->areas.a + m->areas.n; a++)
			if (a->refused)
				ctm_stop(x, "%s (%pD): cannot move", a->refused, a->file);
	}
	x->leader = x->top;
}

int ctm_dump_files(struct ctm_dump *c)
{
	struct ctm_files *t = &ctm_state(c)->files;
	int err = classify_or_fail(c, t) ?: ctm_identities_check(c);

	if (err)
		return err;
	flush_remote_socks(c, t);
	err = ctm_saved_socks_prepare(c, t);
	if (err)
		return err;
	number_peers(t);
	err = ctm_ptys_put(c, t);
	if (!err)
		err = put_files(c, t);
	if (!err)
		err = ctm_put_lockers(c, t);
	if (!err)
		err = put_channels(c, t);
	return err ?: ctm_use_creds_of(c, c->leader);
}

int ctm_dump_fds(struct ctm_dump *c)
{
	return put_fds(c, &ctm_state(c)->files);
}

/* Could a restore find a copy in the place of this file? */
static bool may_become_copy(struct ctm_dump *c, struct file *f)
{
	const struct super_block *sb = file_inode(f)->i_sb;
	umode_t mode = file_inode(f)->i_mode;

	if (!(S_ISREG(mode) || S_ISDIR(mode)) || ctm_is_rehomed(c->p->gpid))
		return false;
	if (!ctm_process_is_home(c->p))
		return ctm_in_view(f);
	return ctm_fs_holds_files(sb) && !ctm_fs_shared(sb) && !ctm_fs_users(sb);
}

static bool is_listed(const struct ctm_inode *list, u32 n, struct ctm_file_number known)
{
	while (n--)
		if (list[n].known.ino == known.ino && list[n].known.dev == known.dev)
			return true;
	return false;
}

/* Add the file at @path to the @n entries of @list. Return false if that is not possible. */
static bool list_inode(struct ctm_inode *list, u32 *n, const struct path *path, u64 file)
{
	struct ctm_file_number known;
	struct kstat st;

	if (*n == CTM_INODES_LISTED - CTM_INODES_MAX ||
	    vfs_getattr(path, &st, STATX_INO, AT_STATX_DONT_SYNC))
		return false;
	known = (struct ctm_file_number){ st.ino, new_encode_dev(st.dev) };
	if (S_ISDIR(st.mode) && is_listed(list, *n, known))
		return false;
	list[(*n)++] = (struct ctm_inode){ .known = known, .file = file };
	return true;
}

/* fts(3) leaves a directory through "..", and stops if that has another number than before. */
static void list_directories(struct ctm_inode *list, u32 *n, const struct ctm_open *o)
{
	struct path at = *file_user_path(o->file);
	struct dentry *parent;
	u32 up = 0;

	dget(at.dentry);
	while (at.dentry != at.mnt->mnt_root && !IS_ROOT(at.dentry) &&
	       list_inode(list, n, &at, CTM_INODE_FILE(o->id, up++))) {
		parent = dget_parent(at.dentry);
		dput(at.dentry);
		at.dentry = parent;
	}
	dput(at.dentry);
}

/* The image has a copy of the removed file @f, so a new file can get its number. */
static bool list_vacated(struct ctm_dump *c, struct ctm_inode *list, u32 *n, struct file *f)
{
	if (!ctm_fs_holds_files(file_inode(f)->i_sb) || ctm_is_rehomed(c->p->gpid) ||
	    !list_inode(list, n, file_user_path(f), 0))
		return false;
	if (!ctm_in_view(f))
		ctm_homefs_number(c->leader, &list[*n - 1].known);
	return true;
}

static bool list_library(struct ctm_dump *c, struct ctm_inode *list, u32 *n,
			 const struct ctm_area *a)
{
	bool by_path = a->id && !ctm_state(c)->files.o[a->id - 1].copy;

	if (!a->file || !(a->prot & PROT_EXEC))
		return false;
	/* Each node counts its memfds from 1. */
	if (file_inode(a->file)->i_sb->s_flags & SB_KERNMOUNT && ctm_is_shmem(a->file))
		return !(a->vm_flags & VM_MAYSHARE) && list_inode(list, n, &a->file->f_path, 0);
	if (by_path && !c->checkpoint)
		return false;
	if (ctm_is_removed(file_user_path(a->file)) || !file_inode(a->file)->i_nlink)
		return list_vacated(c, list, n, a->file);
	return by_path && may_become_copy(c, a->file) &&
	       list_inode(list, n, file_user_path(a->file), a->id);
}

/* dlopen(3) tells libraries apart by their numbers. */
static void list_libraries(struct ctm_dump *c, struct ctm_inode *list, u32 *n)
{
	const struct ctm_area *a;
	struct ctm_tgroup *m;
	u32 first = *n;

	ctm_each_tgroup(m, &ctm_state(c)->tree) {
		for (a = m->areas.a; a < m->areas.a + m->areas.n; a++)
			if (list_library(c, list, n, a))
				*n -= is_listed(list + first, *n - first - 1, list[*n - 1].known);
		cond_resched();
	}
}

/* A node that does not know COPIES records gets the most recent entries in the INODES record. */
static int put_inodes(struct ctm_dump *c, struct ctm_inode *list, u32 n, const struct ctm_inodes *t)
{
	u32 i;
	int err;

	for (i = 0; i < t->count && i < CTM_INODES_MAX; i++)
		list[n++] = (struct ctm_inode){ t->entry[i].now, t->entry[i].known };
	err = n ? ctm_put_record(c, CTM_REC_INODES, 0, n * sizeof(*list)) : 0;
	for (i = 0; !err && i < t->count; i += n) {
		n = min(t->count - i, CTM_COPIES_PER_RECORD);
		err = ctm_put_spare(c, CTM_REC_COPIES, t->entry + i, n * sizeof(*t->entry));
	}
	return err;
}

int ctm_dump_inodes(struct ctm_dump *c)
{
	struct ctm_inode *list = c->buf + sizeof(struct ctm_rec);
	const struct ctm_files *t = &ctm_state(c)->files;
	struct ctm_job_inodes *job;
	const struct ctm_open *o;
	u32 n = 0;
	int err;

	for (o = t->o; c->checkpoint && o < t->o + t->n; o++)
		if (o->kind == CTM_FILE_PATH && may_become_copy(c, o->file) &&
		    S_ISREG(file_inode(o->file)->i_mode))
			list_inode(list, &n, file_user_path(o->file), o->id);
	for (o = t->o; c->checkpoint && o < t->o + t->n; o++)
		if (o->kind == CTM_FILE_PATH && may_become_copy(c, o->file) &&
		    S_ISDIR(file_inode(o->file)->i_mode))
			list_directories(list, &n, o);
	list_libraries(c, list, &n);
	for (o = t->o; c->checkpoint && o < t->o + t->n; o++)
		if (o->kind == CTM_FILE_MEMFD && o->removed && o->fds)
			list_vacated(c, list, &n, o->file);
	job = ctm_inodes_dump(c->p, list, n);
	err = put_inodes(c, list, n, job ? &job->table : &(struct ctm_inodes){});
	ctm_job_inodes_put(job);
	return err;
}

static int put_locals(void *c, u32 len)
{
	return ctm_put_record(c, CTM_REC_LOCALS, 0, len);
}

/* A destination has to enlarge its buffer for a longer record. */
int ctm_dump_locals(struct ctm_dump *c)
{
	const struct ctm_files *t = &ctm_state(c)->files;
	/* On another node, the job would also find the home's other files with new numbers. */
	bool only_copies = c->checkpoint && t->at_home;
	const struct ctm_open *o;
	struct ctm_tgroup *m;
	struct path cwd;

	if (!(READ_ONCE(c->p->flags) & CTM_ADOPT_HOMEFS))
		return 0;
	for (o = t->o; o < t->o + t->n; o++) {
		if (o->kind == CTM_FILE_PATH && o->fds)
			ctm_locals_mark(c->p, &o->file->f_path, c->buf, only_copies);
		cond_resched();
	}
	ctm_each_tgroup(m, t->tree) {
		if (!m->leader || !ctm_cwd_of(m->leader, &cwd))
			continue;
		ctm_locals_mark(c->p, &cwd, c->buf, only_copies);
		path_put(&cwd);
	}
	return ctm_locals_dump(c->p, c->buf + sizeof(struct ctm_rec), 3 * CTM_LOCALS_ROOM,
			       put_locals, c);
}
