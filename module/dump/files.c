// SPDX-License-Identifier: GPL-2.0
/*
 * files.c - descriptors, and the open files that they and the memory refer to
 *
 * A struct ctm_files lists each open file description once, with a reference,
 * and how often the members of the capsule refer to it: more references than that belong
 * to somebody outside, and then the file must not be rebuilt, because the two would
 * not share it any more.
 *
 * The descriptor table is read under task_lock and file_lock; what was found is
 * classified afterwards, as it may sleep.
 */
#include <linux/elf.h>
#include <linux/fcntl.h>
#include <linux/fdtable.h>
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/hash.h>
#include <linux/log2.h>
#include <linux/magic.h>
#include <linux/major.h>
#include <linux/mm.h>
#include <linux/pid.h>
#include <linux/pipe_fs_i.h>
#include <linux/sched/signal.h>
#include <linux/sched/task.h>
#include <linux/slab.h>
#include <linux/tty.h>

#include "api/chardev.h"
#include "compat/compat.h"
#include "dump/bound_names.h"
#include "dump/internal.h"
#include "remote/file.h"
#include "remote/sock.h"

/* entries, before those of areas that are one are put together */
#define MAPPED_MAX	(16 * CTM_FILES_MAX)

/* ---- collecting ---- */

struct fill {
	struct ctm_files *t;
	struct ctm_tgroup *of;
	struct files_struct *files;
};

/* also under file_lock, for each of thousands: so there is a hash */
struct ctm_open *ctm_files_find(struct ctm_files *t, const struct file *f)
{
	u32 id = t->hash[hash_ptr(f, t->hash_bits)];

	while (id && t->o[id - 1].file != f)
		id = t->o[id - 1].next;
	return id ? &t->o[id - 1] : NULL;
}

/*
 * What areas alone refer to is opened again by its path: of programs that share a library one
 * entry will do, although each has opened it for itself.
 */
static struct ctm_open *find_mapped(struct ctm_files *t, const struct file *f)
{
	unsigned int i;

	for (i = t->n; i--; ) {
		const struct file *o = t->o[i].file;

		if (t->o[i].mapped && (o == f || (path_equal(file_user_path(o), file_user_path(f)) &&
						  !((o->f_flags ^ f->f_flags) & O_ACCMODE))))
			return &t->o[i];
	}
	return NULL;
}

static struct ctm_open *add(struct ctm_files *t, struct file *f, bool mapped)
{
	struct ctm_open *o;
	u32 *first;

	if (t->n == t->room)
		return NULL;
	o = &t->o[t->n++];
	memset(o, 0, sizeof(*o));
	o->file = get_file(f);
	o->id = t->n;
	o->own = 1;
	o->mapped = mapped;
	o->fd = -1;
	if (mapped)
		return o;
	first = &t->hash[hash_ptr(f, t->hash_bits)];
	o->next = *first;
	*first = o->id;
	return o;
}

bool ctm_by_path(const struct file *f)
{
	umode_t mode = file_inode(f)->i_mode;

	return (f->f_mode & FMODE_PATH || S_ISREG(mode) || S_ISDIR(mode)) && !ctm_is_shmem(f) &&
	       file_inode(f)->i_sb->s_magic != ANON_INODE_FS_MAGIC;
}

/* iterate_fd() calls it under file_lock; a value other than 0 ends the walk */
static int fill_fd(const void *arg, struct file *f, unsigned int fd)
{
	const struct fill *fill = arg;
	struct ctm_files *t = fill->t;
	struct ctm_open *o;

	if (t->paths && !ctm_by_path(f) && !(t->frozen && ctm_sock_carries(f)))
		return 0;
	o = ctm_files_find(t, f);
	if (!o)
		o = add(t, f, false);
	if (!o || t->nfds == t->fd_room)
		return -ENOBUFS;
	if (!o->fds++) {
		o->fd = fd;
		o->holder = fill->of;
	}
	t->fd[t->nfds++] = (struct ctm_fdent) {
		.of = fill->of, .fd = fd, .open = o - t->o,
		.cloexec = test_bit(fd, files_fdtable(fill->files)->close_on_exec),
	};
	return 0;
}

int ctm_files_flying(struct ctm_files *t, struct file *f)
{
	struct ctm_open *o = ctm_files_find(t, f) ?: add(t, f, false);

	if (!o)
		return -ENOBUFS;
	o->flying++;
	return 0;
}

static void files_clear(struct ctm_files *t)
{
	while (t->n)
		fput(t->o[--t->n].file);
	t->nfds = 0;
	kvfree(t->o);
	kvfree(t->fd);
	kvfree(t->hash);
	t->o = NULL;
	t->fd = NULL;
	t->hash = NULL;
}

static unsigned int open_fds(struct task_struct *t)
{
	unsigned int n = 0;

	task_lock(t);
	if (t->files) {
		struct fdtable *fdt;

		rcu_read_lock();
		fdt = files_fdtable(t->files);
		n = bitmap_weight(fdt->open_fds, fdt->max_fds);
		rcu_read_unlock();
	}
	task_unlock(t);
	return n;
}

static int files_read(struct ctm_files *t, struct ctm_tgroup *m)
{
	struct fill fill = { .t = t, .of = ctm_tgroups_table(t->tree, m) };
	int err = -ESRCH;

	if (m->e.shares & CTM_SHARES_FILES)
		return 0;		/* they were read with its parent's */
	task_lock(m->leader);
	fill.files = m->leader->files;
	if (fill.files)
		err = iterate_fd(fill.files, 0, fill_fd, &fill);
	task_unlock(m->leader);
	return err;
}

static unsigned int open_fds_of_all(const struct ctm_tgroups *tree)
{
	struct ctm_tgroup *m;
	unsigned int n = 0;

	ctm_each_tgroup(m, tree)
		n += open_fds(m->leader);
	return n;
}

static int files_read_all(struct ctm_files *t)
{
	struct ctm_tgroup *m;
	unsigned int i;
	int err;

	ctm_each_tgroup(m, t->tree) {
		err = files_read(t, m);
		/* before it stands still one of them may end; with the first all do */
		if (err && (err != -ESRCH || t->frozen || m == t->tree->m))
			return err;
	}
	/* the list grows meanwhile: what is in flight may be a socket with more in it */
	for (i = 0, err = 0; !err && i < t->n; i++)
		err = ctm_sock_collect(t, &t->o[i]);
	return err;
}

int ctm_files_get(struct ctm_files *t, struct ctm_tgroups *tree)
{
	unsigned int n, spare = 32;	/* for what is in flight, or opened meanwhile */
	int err;

	t->tree = tree;
	do {
		files_clear(t);
		n = open_fds_of_all(tree) + spare;
		spare *= 2;
		if (n > CTM_FILES_MAX)
			return -EMFILE;
		t->fd_room = n;
		t->room = n;
		t->o = kvcalloc(t->room, sizeof(*t->o), GFP_KERNEL);
		t->fd = kvcalloc(t->fd_room, sizeof(*t->fd), GFP_KERNEL);
		t->hash_bits = order_base_2(n);
		t->hash = kvcalloc(1ul << t->hash_bits, sizeof(*t->hash), GFP_KERNEL);
		err = t->o && t->fd && t->hash ? files_read_all(t) : -ENOMEM;
	} while (err == -ENOBUFS);
	return err;
}

void ctm_files_put(struct ctm_files *t)
{
	files_clear(t);
	ctm_segments_put(t);
	ctm_names_put(t);
}

void ctm_capture_left(struct ctm_capture *c)
{
	struct ctm_files *t = c->priv ? &ctm_state(c)->files : NULL;
	const struct cred *cred;
	unsigned int i;

	if (!t || t->homefs)
		return;
	cred = get_task_cred(t->tree->m[0].leader);	/* it may remove what it could remove itself */
	for (i = 0; i < t->n; i++) {
		const struct path *name = t->o[i].named ? &t->o[i].file->f_path : ctm_sock_file(&t->o[i]);

		if (name)
			ctm_rendezvous_remove(name, cred);
	}
	put_cred(cred);
}

struct ctm_fdent *ctm_files_by_fd(struct ctm_files *t, const struct ctm_tgroup *of, int fd)
{
	unsigned int i;

	for (i = 0; i < t->nfds; i++)
		if (t->fd[i].of == of && t->fd[i].fd == fd)
			return &t->fd[i];
	return NULL;
}

bool ctm_open_outside(struct ctm_files *t, const struct ctm_open *o)
{
	bool ret = file_count(o->file) > (long)o->fds + o->flying + o->maps + o->own;

	t->unsure |= ret;
	return ret;
}

/* ---- classes: each in the first way of DESIGN 5 that is exact ---- */

static bool read_only(const struct file *f)
{
	return (f->f_flags & O_ACCMODE) == O_RDONLY;
}

static bool is_users(const struct file *f)
{
	return ctm_fs_users(file_inode(f)->i_sb);
}

/*
 * A program or library that is being loaded is to be mapped next, which a remote
 * file cannot be; nobody adds to one that is in use.
 */
static bool is_elf(struct file *f)
{
	char magic[SELFMAG];
	loff_t pos = 0;

	return !is_users(f) && kernel_read(f, magic, sizeof(magic), &pos) == sizeof(magic) &&
	       !memcmp(magic, ELFMAG, SELFMAG);
}

static void refuse(struct ctm_open *o, const char *why)
{
	strscpy(o->refused, why, sizeof(o->refused));
}

/*
 * Of a checkpoint nothing stays at home: the three standard streams of its first process become
 * those of whoever restores it (CTM_STREAM()), if they are nothing that can be opened again.
 */
static void be_stream(const struct ctm_files *t, struct ctm_open *o, const char *what)
{
	if (o->fd >= 0 && o->fd < CTM_STREAMS && o->holder == ctm_tgroups_table(t->tree, t->tree->m)) {
		o->kind = CTM_FILE_HOME;
		o->handle = CTM_STREAM(o->fd);
	} else {
		refuse(o, what);
	}
}

void ctm_stay_home(struct ctm_files *t, struct ctm_open *o, const char *what)
{
	if (t->checkpoint)
		be_stream(t, o, what);
	else if (t->at_home)
		o->kind = CTM_FILE_HOME;
	else
		snprintf(o->refused, sizeof(o->refused), "%s that was opened away from home", what);
}

/* by path, whatever is there when it is restored; who shares its offset now will not then */
static void classify_kept(struct ctm_files *t, struct ctm_open *o)
{
	if (t->c)
		o->ident = ctm_ident_have(t->c, file_user_path(o->file));
	o->kind = CTM_FILE_PATH;
}

/* Return: false when it was opened after the destination had been asked what it has */
static bool ask_ident(struct ctm_files *t, struct ctm_open *o)
{
	unsigned int before = t->c->unasked;

	o->ident = ctm_ident_have(t->c, file_user_path(o->file));
	return t->c->unasked == before;
}

/*
 * A file on a file system of the network that the destination did not have was most likely made, renamed
 * or written after it was asked.  At home it would be slow for good, and miss what is done to its name abroad.
 */
static void ask_again(struct ctm_files *t, struct ctm_open *o)
{
	t->c->unasked++;
	refuse(o, "a file that the destination has not seen yet");
}

/*
 * --home-fs: a path leads to the same file wherever it goes.  But what is open at home stays
 * there, for that outlives the connection to home; only a program that is being loaded has to be
 * mapped.  Return: false when it is none of home's files
 */
static bool classify_home_path(struct ctm_files *t, struct ctm_open *o, bool alone)
{
	if (t->at_home) {
		o->home_path = alone && read_only(o->file) && is_elf(o->file);
	} else {
		if (file_inode(o->file)->i_sb != t->home_tree)
			return false;
		o->home_path = alone;
	}
	if (o->home_path)
		o->kind = CTM_FILE_PATH;
	else
		ctm_stay_home(t, o, "a file");
	return true;
}

/* /proc/PID/mem and the like: what is written there is for a process, which leaves */
static bool of_process(const struct file *f)
{
	const struct dentry *d = f->f_path.dentry;

	while (!IS_ROOT(d) && !IS_ROOT(d->d_parent))
		d = d->d_parent;
	return isdigit(d->d_name.name[0]);
}

static void classify_reg(struct ctm_files *t, struct ctm_open *o)
{
	struct super_block *sb = file_inode(o->file)->i_sb;
	bool alone = !ctm_open_outside(t, o) && !ctm_is_removed(file_user_path(o->file));
	bool asked = true;

	if (ctm_named_shm_classify(t, o) || ctm_shmem_classify(t, o))
		return;
	if (!strcmp(sb->s_type->name, "mqueue")) {
		refuse(o, "a message queue (mq_open)");
		return;
	}
	if (ctm_huge_shift(o->file)) {
		refuse(o, "a file of huge pages");
		return;
	}
	if (ctm_removed_classify(t, o))
		return;
	if (t->checkpoint) {
		classify_kept(t, o);
		return;
	}
	if (sb->s_magic == PROC_SUPER_MAGIC && !read_only(o->file) && of_process(o->file)) {
		refuse(o, "a file of /proc by which it changes a process");
		return;
	}
	if (alone && sb->s_magic == PROC_SUPER_MAGIC && read_only(o->file)) {
		o->kind = CTM_FILE_PATH;	/* its like is in the capsule's own /proc */
		return;
	}
	if (t->homefs && classify_home_path(t, o, alone))
		return;
	if (t->c)
		asked = ask_ident(t, o);
	if (alone && (o->ident ? o->ident->flags & CTM_IDENT_SHARED_FS : !t->c && ctm_fs_shared(sb)))
		o->kind = CTM_FILE_PATH;
	else if (alone && read_only(o->file) && (o->ident || !t->c) &&
		 (!t->at_home || is_elf(o->file)))
		o->kind = CTM_FILE_PATH;
	else if (alone && read_only(o->file) && !asked && is_elf(o->file))
		refuse(o, "a program that is just being loaded");	/* the next attempt asks */
	else if (alone && t->c && t->c->may_retry && ctm_fs_shared(sb))
		ask_again(t, o);
	else
		ctm_stay_home(t, o, "a file");
}

/* a directory, or whatever O_PATH names: a place in the tree of files */
static void classify_place(struct ctm_files *t, struct ctm_open *o, const char *what)
{
	bool proc = file_inode(o->file)->i_sb->s_magic == PROC_SUPER_MAGIC;

	o->home_path = t->homefs && !proc && (t->at_home || file_inode(o->file)->i_sb == t->home_tree);
	if (t->c && !proc && !o->home_path)
		o->ident = ctm_ident_have(t->c, file_user_path(o->file));
	if (d_unlinked(o->file->f_path.dentry))
		snprintf(o->refused, sizeof(o->refused), "%s that was removed", what);
	else if (t->c && !proc && !o->ident && !o->home_path)
		snprintf(o->refused, sizeof(o->refused), "%s that the destination does not have", what);
	else
		o->kind = CTM_FILE_PATH;
}

/* the pty that the keeper owns is the controlling terminal of its session */
static bool is_own_tty(struct ctm_files *t, const struct file *f)
{
	struct tty_struct *tty = ctm_tty_of(f);
	struct sighand_struct *h;
	unsigned long flags;
	bool ret = false;

	if (!tty || !(t->p->flags & CTM_ADOPT_TTY))
		return false;
	h = ctm_lock_sighand(t->tree->m[0].leader, &flags);
	if (h) {
		ret = t->tree->m[0].leader->signal->tty == tty;
		ctm_unlock_sighand(h, &flags);
	}
	return ret;
}

/* null, zero, full, random, urandom: the same everywhere, and without state */
static bool is_mem_device(dev_t dev)
{
	return MAJOR(dev) == MEM_MAJOR &&
	       (MINOR(dev) == 3 || MINOR(dev) == 5 || (MINOR(dev) >= 7 && MINOR(dev) <= 9));
}

static void classify_chr(struct ctm_files *t, struct ctm_open *o)
{
	dev_t dev = file_inode(o->file)->i_rdev;

	if (!t->fork && is_own_tty(t, o->file))
		o->kind = CTM_FILE_TTY;
	else if (ctm_pty_classify(t, o))
		return;
	else if (is_mem_device(dev) || ctm_chardev_plain(o->file))
		o->kind = CTM_FILE_PATH;
	else if (ctm_tty_of(o->file))
		ctm_stay_home(t, o, "a terminal");
	else
		snprintf(o->refused, sizeof(o->refused), "a device (%.40s, %u:%u)",
			 o->file->f_path.dentry->d_name.name, MAJOR(dev), MINOR(dev));
}

static void classify_fifo(struct ctm_files *t, struct ctm_open *o)
{
	const struct pipe_inode_info *pipe = file_inode(o->file)->i_pipe;

	/* one whose other end nobody holds is not the process's own affair: a child shares it */
	if (!ctm_pipe_classify(t, o) || (t->fork && !(pipe->readers && pipe->writers)))
		ctm_stay_home(t, o, "a pipe");
}

/* what fork(2) lets parent and child share, and nothing can between nodes */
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

	if (t->fork && !o->refused[0] && o->kind < ARRAY_SIZE(what) && what[o->kind])
		snprintf(o->refused, sizeof(o->refused), "%s, which a child elsewhere cannot share",
			 what[o->kind]);
}

/*
 * A lock is good against others at home, so the file stays there whatever the destination
 * has.  Return: false when it is not locked, or cannot stay: see judge_locks().
 */
static bool classify_locked(struct ctm_files *t, struct ctm_open *o)
{
	unsigned int held = ctm_file_locked(o->file, t->tree, t->fork);

	if (!held)
		return false;
	if (held & CTM_HELD_LEASE)
		refuse(o, "holds a file lease");
	else if (t->fork)
		refuse(o, "holds a file lock");
	else if (t->checkpoint)
		o->relock = "holds a lock on what cannot be opened again";
	else if (!t->at_home)
		o->relock = "holds a lock on a file that was opened away from home";
	else if (!S_ISREG(file_inode(o->file)->i_mode) || ctm_is_shmem(o->file) ||
		 ctm_is_named_shm(t->own_shm, o->file))
		o->relock = "holds a lock on what is not a file on a disk";
	else if (held & CTM_HELD_POSIX && o->file->f_op->lock)
		refuse(o, "holds a file lock (fcntl) that a server knows of");
	else
		o->kind = CTM_FILE_HOME;
	o->locked = !o->refused[0] && !o->relock;
	return !o->relock;
}

/* Of a file that others can open a lock would be theirs for a moment; a checkpoint has to live with that. */
static void judge_locks(struct ctm_files *t, struct ctm_open *o)
{
	if (o->relock && !(o->fds && (o->kind == CTM_FILE_MEMFD || (t->checkpoint && o->kind == CTM_FILE_PATH))))
		refuse(o, o->relock);
}

static bool is_open_twice(const struct ctm_files *t, const struct ctm_open *o)
{
	unsigned int i;

	for (i = 0; i < t->n; i++)
		if (&t->o[i] != o && file_inode(t->o[i].file) == file_inode(o->file))
			return true;
	return false;
}

/*
 * A file that is mapped abroad while it is at home: what is written to it by way of another
 * opening would not be seen there.  Away from home there is no telling, and nobody else had it
 * when the process left.
 */
static void judge_memory(struct ctm_files *t, struct ctm_open *o)
{
	if (!o->in_memory || o->refused[0] || ctm_rfile_handle(o->file))
		return;
	if (o->kind != CTM_FILE_HOME)
		refuse(o, "shared memory in a file that cannot stay at home");
	else if (o->file->f_flags & O_APPEND)
		refuse(o, "shared memory in a file that is appended to");
	else if (is_open_twice(t, o))
		refuse(o, "shared memory in a file that it has open more than once");
	else if (ctm_open_outside(t, o) ||
		 atomic_read(&file_inode(o->file)->i_writecount) > !!(o->file->f_mode & FMODE_WRITE))
		refuse(o, "shared memory in a file that somebody else has open, too");
}

/* SIGIO: who is told has to be in the image, and to be told from where the file is */
static void judge_owner(struct ctm_open *o)
{
	struct fown_struct *own = file_f_owner(o->file);
	bool thread, told;

	if (!own || o->refused[0])
		return;
	read_lock_irq(&own->lock);
	rcu_read_lock();
	told = own->pid && pid_task(own->pid, own->pid_type);	/* who has ended is told nothing */
	rcu_read_unlock();
	thread = told && own->pid_type == PIDTYPE_PID;
	read_unlock_irq(&own->lock);
	if (thread)
		refuse(o, "sends signals to one thread (F_SETOWN_EX)");
	else if (o->kind == CTM_FILE_HOME && o->file->f_flags & FASYNC)
		refuse(o, "sends signals (O_ASYNC), and would have to stay at home");
	else if (o->kind == CTM_FILE_HOME && told && !o->handle && S_ISSOCK(file_inode(o->file)->i_mode))
		refuse(o, "sends SIGURG (F_SETOWN), and would have to stay at home");
	else if (told && S_ISDIR(file_inode(o->file)->i_mode))
		refuse(o, "a directory that it watches (F_NOTIFY)");
}

/* The restorer sends them before members exist, and finishes some kinds by way of a descriptor. */
static void judge_flight(struct ctm_open *o)
{
	if (o->refused[0] || !o->flying)
		return;
	if (o->kind == CTM_FILE_PIDFD)
		refuse(o, "a pidfd that is in flight in a socket");
	else if (!o->fds && (o->kind == CTM_FILE_EPOLL || o->kind == CTM_FILE_TIMERFD))
		refuse(o, "an epoll or timerfd that is nowhere but in flight in a socket");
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
		if (t->checkpoint)
			be_stream(t, o, "a file that is at its home");
		else if (t->c && ctm_rfile_sync(o->file))	/* before the next host looks */
			refuse(o, "a file at home, which does not take what was changed in memory");
		return;
	}
	if (o->file->f_mode & FMODE_PATH) {
		if (!ctm_named_shm_classify(t, o))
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
		if (!ctm_sock_classify(t, o))
			ctm_stay_home(t, o, "a socket");
		break;
	default:
		refuse(o, "a file of unknown kind");
	}
}

/* ---- files of areas ---- */

/* room for entries of areas: one for each at most, of segments and of names in /dev/shm */
static int make_room(struct ctm_files *t)
{
	unsigned int i, want = t->n + t->nsegments + t->nnames;
	struct ctm_tgroup *m;
	struct ctm_open *o;

	ctm_each_tgroup(m, t->tree)
		for (i = 0; i < m->areas.n; i++)
			want += m->areas.a[i].file &&
				(!i || m->areas.a[i].file != m->areas.a[i - 1].file);
	if (want > MAPPED_MAX)
		return -EMFILE;
	o = kvcalloc(want, sizeof(*o), GFP_KERNEL);
	if (!o)
		return -ENOMEM;
	memcpy(o, t->o, t->n * sizeof(*o));
	kvfree(t->o);
	t->o = o;
	t->room = want;
	return 0;
}

/* a shared read-only view of a file that nobody writes may be shipped by content */
static bool may_copy(const struct ctm_area *a)
{
	return !is_users(a->file) &&
	       (a->kind == CTM_VMA_FILE_PRIVATE || !inode_is_open_for_write(file_inode(a->file)));
}

static void copy_area(struct ctm_area *a)
{
	a->kind = CTM_VMA_FILE_PRIVATE;
	a->flags |= CTM_VMA_CONTENT;
	a->isize = ctm_rfile_size(a->file);
}

/* the area refers to its file, and so does our copy of it */
static void count_area(struct ctm_open *o)
{
	o->maps++;
	o->own++;
}

/*
 * Memory in a file that stays at home: the same open file as that of descriptors, if there are
 * any.  @o: that, or NULL
 */
static void map_home(struct ctm_files *t, struct ctm_area *a, struct ctm_open *o)
{
	if (!o) {
		o = add(t, a->file, false);
		if (!o)
			return;
		count_area(o);
	}
	o->in_memory = true;
	a->id = o->id;
}

/* Return: is it a shared mapping that nothing else will do for, and that can go on there? */
static bool wants_home(const struct ctm_files *t, const struct ctm_area *a)
{
	return a->kind == CTM_VMA_FILE_SHARED && (a->vm_flags & VM_MAYWRITE || !may_copy(a)) &&
	       !(a->vm_flags & VM_LOCKED) && !t->checkpoint && !t->fork && !t->homefs &&
	       (t->at_home || ctm_rfile_handle(a->file));
}

/* @fd_entry: that of a descriptor on the same open file, or NULL */
static void map_area(struct ctm_files *t, struct ctm_area *a, struct ctm_open *fd_entry)
{
	bool writable = a->kind == CTM_VMA_FILE_SHARED && a->vm_flags & VM_MAYWRITE;
	const struct ctm_file_ident *id;
	struct ctm_open *o = find_mapped(t, a->file);

	/* a remote file has no path here that would mean anything */
	id = o ? o->ident : ctm_rfile_handle(a->file) ? NULL : ctm_ident_have(t->c, file_user_path(a->file));
	if (wants_home(t, a) && !(id && id->flags & CTM_IDENT_SHARED_FS))
		map_home(t, a, fd_entry);
	else if (writable && !(id && (id->flags & CTM_IDENT_SHARED_FS || t->checkpoint))) {
		a->refused = "a shared writable mapping of a file that the destination does not share";
	} else if (id) {
		if (!o) {
			o = add(t, a->file, true);
			if (fd_entry)
				fd_entry->own++;
		}
		o->kind = CTM_FILE_MAPPED;
		o->ident = id;
		a->id = o->id;
		if (writable)
			vfs_fsync(a->file, 0);
	} else if (may_copy(a)) {
		copy_area(a);
	} else {
		a->refused = is_users(a->file) ? "a mapping of a file that a user serves (FUSE), which the destination does not have" :
			     "a shared mapping of a file that the destination does not have";
	}
}

static void add_segments(struct ctm_files *t)
{
	unsigned int i;

	t->segments_at = t->n;
	for (i = 0; i < t->nsegments; i++)
		add(t, t->segment[i].file, false)->segment = &t->segment[i];
}

/* what is in /dev/shm has to be read, whether anybody has it open or not */
static int add_names(struct ctm_files *t)
{
	unsigned int i;
	struct file *f;

	for (i = 0; t->c && i < t->nnames; i++) {
		f = ctm_name_open(&t->name[i]);
		if (IS_ERR(f))
			return PTR_ERR(f);
		add(t, f, false);
		fput(f);
	}
	return 0;
}

/* whose memory it is: each attachment has a file of its own on it */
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

/* shared memory: its open file is one with that of the memfd's descriptors */
static void map_shmem(struct ctm_files *t, struct ctm_area *a)
{
	struct ctm_open *o = find_segment(t, a) ?: ctm_files_find(t, a->file);

	if (!o)
		o = add(t, a->file, false);
	if (!o)
		return;
	count_area(o);
	a->id = o->id;
}

/* shared memory, or memory in a removed file that nothing else will do for */
static bool is_carried(const struct ctm_files *t, const struct ctm_area *a)
{
	return ctm_is_shmem(a->file) || ctm_is_named_shm(t->own_shm, a->file) ||
	       (a->kind == CTM_VMA_FILE_SHARED && (a->vm_flags & VM_MAYWRITE || !may_copy(a)) &&
		!ctm_rfile_handle(a->file) && ctm_removed_goes(a->file, t->at_home && !t->checkpoint, t->fork));
}

static void map_areas(struct ctm_files *t, struct ctm_areas *as)
{
	unsigned int i;

	for (i = 0; i < as->n; i++) {
		struct ctm_area *a = &as->a[i];
		struct ctm_open *o;

		cond_resched();			/* each looks through all of them */
		if (!a->file || a->refused)
			continue;
		if (is_carried(t, a)) {
			map_shmem(t, a);
			continue;
		}
		o = ctm_files_find(t, a->file);	/* mapped and open under the same open() */
		if (o)
			count_area(o);
		if (t->c)
			map_area(t, a, o);
		else if (wants_home(t, a) && !ctm_fs_shared(file_inode(a->file)->i_sb))
			map_home(t, a, o);
	}
}

int ctm_files_classify(struct ctm_files *t)
{
	struct ctm_tgroup *m;
	unsigned int i;
	int err = ctm_segments_get(t);

	t->homefs = ctm_homefs(t->p, t->fork, t->checkpoint);
	t->home_tree = t->homefs ? ctm_home_tree(t->p, t->tree->m[0].leader) : NULL;

	if (!err)
		err = ctm_names_get(t);
	if (!err)
		err = make_room(t);
	if (!err) {
		add_segments(t);
		err = add_names(t);
	}
	if (!err)
		ctm_each_tgroup(m, t->tree)
			map_areas(t, &m->areas);
	for (i = 0; !err && i < t->n; i++) {
		if (t->o[i].mapped)
			continue;
		cond_resched();			/* a pipe looks for its other end */
		t->unsure = false;
		classify_one(t, &t->o[i]);
		judge_owner(&t->o[i]);
		judge_flight(&t->o[i]);
		judge_locks(t, &t->o[i]);
		judge_memory(t, &t->o[i]);
		refuse_shared(t, &t->o[i]);
		t->o[i].unsure = t->unsure;
	}
	return err;
}

/* ---- what stops it ---- */

static const char *verdict(bool checkpoint)
{
	return checkpoint ? "no checkpoint can be made" : "cannot move";
}

static void explain_one(struct ctm_explain_ctx *x, const struct ctm_open *o, char *buf)
{
	/* what it is called at home is not known here */
	const char *path = ctm_rfile_handle(o->file) ? "an open file of its home" :
						       ctm_path(file_user_path(o->file), buf);

	if (IS_ERR(path))
		path = "?";
	x->leader = o->holder ? o->holder->leader : x->top;
	/* an eventfd may have seemed to be another's, too, for somebody was just reading it */
	if (o->unsure && (o->refused[0] || (o->kind == CTM_FILE_HOME &&
					    file_inode(o->file)->i_sb->s_magic == ANON_INODE_FS_MAGIC)))
		x->unsure = true;
	if (o->refused[0] && o->fd < 0)
		ctm_stop(x, "%s: %s", o->refused, verdict(x->checkpoint));
	else if (o->refused[0])
		ctm_stop(x, "fd %d: %s: %s", o->fd, o->refused, verdict(x->checkpoint));
	else if (o->kind == CTM_FILE_HOME && o->fd < 0 && o->flying)
		ctm_note(x, "home", "%s, which is in flight in a socket", path);
	else if (o->kind == CTM_FILE_HOME && o->fd < 0)
		ctm_note(x, "home", "memory in %s: what is changed there goes home, others' changes do not come", path);
	else if (o->kind == CTM_FILE_HOME && ctm_sock_awaits(o->file) && !ctm_homefs(x->p, x->fork, x->checkpoint))
		ctm_note(x, "home", "fd %d (%s), whose name it will not find itself elsewhere (see run --own-sockets)",
			 o->fd, path);
	else if (o->kind == CTM_FILE_HOME)
		ctm_note(x, "home", "fd %d (%s)%s", o->fd, path, o->locked ? ", which is locked" : "");
	x->leader = x->top;
}

static void explain_names(struct ctm_explain_ctx *x, const struct ctm_files *t)
{
	unsigned int i, k;
	const char *why;

	for (i = 0; i < t->nnames; i++) {
		for (k = 0; k < t->n; k++)
			if (file_inode(t->o[k].file) == d_inode(t->name[i].dentry))
				break;
		if (k < t->n && d_is_reg(t->name[i].dentry))	/* judged as what a member has open */
			continue;
		why = t->fork ? "memory in /dev/shm, which a child elsewhere cannot share" :
		      ctm_name_refused(t, &t->name[i]);
		if (why) {
			x->unsure |= !t->fork;	/* who runs may just be at it */
			ctm_stop(x, "%s (%pd): %s", why, t->name[i].dentry, verdict(x->checkpoint));
		}
	}
}

static int fd_of_epoll(const void *arg, struct file *f, unsigned int fd)
{
	return file_inode(f)->i_sb->s_magic == ANON_INODE_FS_MAGIC &&
	       !strcmp(f->f_path.dentry->d_name.name, "[eventpoll]");
}

/*
 * An epoll watches a file as long as anybody has a reference: of one that we hold, and the program
 * closes meanwhile, it would hear under a number that is another file's by then.
 */
static bool has_epoll(struct ctm_tgroups *tree)
{
	struct ctm_tgroup *m;
	bool any = false;

	ctm_each_tgroup(m, tree) {
		task_lock(m->leader);
		any |= m->leader->files && iterate_fd(m->leader->files, 0, fd_of_epoll, NULL);
		task_unlock(m->leader);
	}
	return any;
}

static void explain_paths(struct ctm_explain_ctx *x)
{
	if (!(READ_ONCE(x->p->flags) & CTM_ADOPT_HOMEFS)) {
		if (!x->fork && !x->checkpoint)
			ctm_note(x, "note", "paths that it uses after a move are those of the node where it is (run --home-fs: those of its home)");
		return;
	}
	if (x->fork)
		ctm_stop(x, "was started with --home-fs, which children on other nodes cannot have");
	else if (x->checkpoint && !x->at_home)
		ctm_stop(x, "sees its home's files (--home-fs): no checkpoint can be made before it is at home");
	else if (!x->checkpoint)
		ctm_note(x, "note", "paths are its home's, wherever it is (--home-fs)");
}

void ctm_explain_files(struct ctm_explain_ctx *x, struct ctm_tgroups *tree)
{
	struct ctm_files t = { .p = x->p, .at_home = x->at_home, .frozen = x->frozen,
			       .fork = x->fork, .checkpoint = x->checkpoint };
	unsigned int i;
	char *buf;
	int err;

	explain_paths(x);
	if (!x->frozen && !x->fork && has_epoll(tree)) {
		x->unsure = true;		/* it is looked at again, frozen */
		return;
	}
	buf = kvmalloc(CTM_PATH_MAX, GFP_KERNEL);
	err = buf ? ctm_tgroups_areas(tree, false) : -ENOMEM;
	if (!err && x->fork)
		ctm_areas_fork(&tree->m[0].areas);
	if (!err)
		err = ctm_files_get(&t, tree);
	if (!err)
		err = ctm_files_classify(&t);
	for (i = 0; !err && i < t.n; i++)
		explain_one(x, &t.o[i], buf);
	if (!err)
		explain_names(x, &t);
	if (err)
		ctm_stop(x, err == -ESRCH ? "it is ending" : "its files cannot be read: error %d", err);
	ctm_files_put(&t);
	kvfree(buf);
}

/* ---- records ---- */

void *ctm_filedata_buf(struct ctm_capture *c)
{
	return c->buf + sizeof(struct ctm_rec) + sizeof(struct ctm_rec_filedata);
}

int ctm_put_filedata(struct ctm_capture *c, u32 id, u64 off, u32 len)
{
	struct ctm_rec_filedata *r = c->buf + sizeof(struct ctm_rec);

	r->id = id;
	r->len = len;
	r->off = off;
	return ctm_put_buf(c, CTM_REC_FILEDATA, sizeof(*r) + len);
}

static void fill_owner(const struct file *f, struct pid_namespace *ns, struct ctm_rec_file *r)
{
	struct fown_struct *own = file_f_owner(f);

	if (!own)
		return;
	read_lock_irq(&own->lock);
	r->owner = own->pid ? pid_nr_ns(own->pid, ns) : 0;
	if (own->pid && own->pid_type == PIDTYPE_PGID)
		r->owner = -r->owner;
	r->sig = own->signum;
	read_unlock_irq(&own->lock);
}

static void fill_common(struct ctm_capture *c, const struct ctm_open *o, struct ctm_rec_file *r)
{
	const struct file *f = o->file;

	memset(r, 0, sizeof(*r));
	r->id = o->id;
	r->kind = o->kind;
	r->oflags = f->f_flags & ~(O_CREAT | O_EXCL | O_NOCTTY | O_TRUNC | O_CLOEXEC);
	if (f->f_flags & __O_TMPFILE)		/* that is how it was made, and not what it is */
		r->oflags &= ~O_TMPFILE;
	r->pos = f->f_pos;
	r->handle = o->handle;
	r->peer = o->kind == CTM_FILE_MEMFD || o->kind == CTM_FILE_PTM || o->kind == CTM_FILE_PTS ? o->peer : 0;
	fill_owner(f, ctm_state(c)->ns, r);
	if (o->kind == CTM_FILE_MAPPED)		/* what F_GETFL says of it does not matter */
		r->oflags &= O_ACCMODE | O_LARGEFILE;
	if (o->kind == CTM_FILE_HOME) {
		r->mode = ctm_home_type(f);
	} else if (o->ident && c->checkpoint) {
		/* nobody changes it now: nobody should have changed it then */
		bool same = !(o->ident->flags & CTM_IDENT_DIR) && !inode_is_open_for_write(file_inode(f));

		/* not the inode: it may be another one after a reboot */
		r->mode = o->ident->mode;
		r->isize = same ? o->ident->isize : 0;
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

static int fill_kind(struct ctm_capture *c, struct ctm_open *o, struct ctm_rec_file *r, const char **name)
{
	switch (o->kind) {
	case CTM_FILE_PATH:
		r->u[0] = o->at_end;
		return 0;
	case CTM_FILE_PIPE_R:
	case CTM_FILE_PIPE_W:
		ctm_pipe_fill(o, r);
		return 0;
	case CTM_FILE_SOCKPAIR:
	case CTM_FILE_SOCKET:
		ctm_sock_fill(o, r);
		return 0;
	case CTM_FILE_INOTIFY:
		ctm_inotify_fill(o, r);
		return 0;
	case CTM_FILE_SEGMENT:
		ctm_segment_fill(o, r);
		return 0;
	case CTM_FILE_MEMFD:
		if (o->shm_name) {
			ctm_named_shm_fill(o, r);
			*name = o->shm_name;
			return 0;
		}
		if (!o->removed)
			return ctm_shmem_fill(o, r, name);
		ctm_removed_fill(o, r);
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
 * The same number at home and abroad: tools/continuumd/ninep.c.  Abroad the inode has it, and home
 * is not asked: it might not answer, and the process is frozen.
 */
static int fill_inode(struct ctm_capture *c, const struct ctm_open *o, struct ctm_rec_file *r)
{
	struct kstat st = { .mode = file_inode(o->file)->i_mode, .ino = file_inode(o->file)->i_ino };
	int err = 0;

	if (ctm_process_is_home(c->p))
		err = vfs_getattr(file_user_path(o->file), &st, STATX_INO | STATX_TYPE, AT_STATX_SYNC_AS_STAT);
	if (err)
		return ctm_fail(c, err, "fd %d (%pD): its file system does not say which file it is: error %d",
				o->fd, o->file, err);
	r->mode = st.mode & S_IFMT;
	r->ino = st.ino;
	return 0;
}

static int put_file(struct ctm_capture *c, struct ctm_open *o, char *scratch)
{
	struct ctm_rec_file *r = c->buf + sizeof(struct ctm_rec);
	const char *name = NULL;
	int err;

	if (o->kind == CTM_FILE_HOME && !o->handle) {
		err = ctm_rfile_export(c->p, o->file, &o->handle);
		if (err)
			return ctm_fail(c, err, "fd %d: cannot be kept at home: error %d", o->fd, err);
	}
	fill_common(c, o, r);
	err = o->home_path ? fill_inode(c, o, r) : 0;
	if (err)
		return err;
	if (o->kind == CTM_FILE_PATH || o->kind == CTM_FILE_MAPPED || o->removed || o->named) {
		name = ctm_path(file_user_path(o->file), scratch);
		if (IS_ERR(name))
			return ctm_fail(c, PTR_ERR(name), "fd %d: its path is too long", o->fd);
	}
	err = fill_kind(c, o, r, &name);
	if (err)
		return err;
	if (name) {
		r->path_len = strlen(name);
		memcpy(r->path, name, r->path_len);
	}
	err = ctm_put_buf(c, CTM_REC_FILE, sizeof(*r) + r->path_len);
	if (!err && (o->segment || (o->kind == CTM_FILE_MEMFD && o->peer == o->id)))
		err = ctm_shmem_data(c, o);
	return err;
}

static bool same_peer(const struct ctm_open *a, const struct ctm_open *b)
{
	return a->kind == CTM_FILE_MEMFD ? ctm_shmem_same(a->file, b->file) : ctm_same_channel(a, b);
}

/* both ends of a pipe or a pair, and all openings of a memfd, carry the id of the first */
static void number_peers(struct ctm_files *t)
{
	unsigned int i, k;

	for (i = 0; i < t->n; i++) {
		struct ctm_open *o = &t->o[i];

		if (o->peer || !(o->kind == CTM_FILE_PIPE_R || o->kind == CTM_FILE_PIPE_W ||
				 o->kind == CTM_FILE_SOCKPAIR || o->kind == CTM_FILE_MEMFD))
			continue;
		o->peer = o->id;
		cond_resched();
		for (k = i + 1; k < t->n; k++)
			if (same_peer(o, &t->o[k]))
				t->o[k].peer = o->id;
	}
}

/* The destination asks home what sockets are like: it is to know by then. */
static void tell_home(struct ctm_capture *c, struct ctm_files *t)
{
	bool told = false;
	unsigned int i;

	for (i = 0; i < t->n; i++)
		told |= t->o[i].kind == CTM_FILE_HOME && ctm_rsock_leaves(t->o[i].file);
	if (told)
		ctm_rfiles_flush(c->p);
}

static int put_files(struct ctm_capture *c, struct ctm_files *t)
{
	char *scratch = kvmalloc(CTM_PATH_MAX, GFP_KERNEL);
	unsigned int i;
	int err = scratch ? 0 : -ENOMEM;

	tell_home(c, t);

	for (i = 0; !err && i < t->n; i++)
		err = put_file(c, &t->o[i], scratch);
	kvfree(scratch);
	return err;
}

/*
 * What a pipe holds, told of its write end while there is one, or of its first opening, and an end of a pair.
 * Watches, too: now they do not hear of the files being opened.
 */
static int put_channels(struct ctm_capture *c, struct ctm_files *t)
{
	unsigned int i;
	int err = 0;

	for (i = 0; !err && i < t->n; i++) {
		struct ctm_open *o = &t->o[i];

		if (o->again ? o->peer == o->id : o->kind == CTM_FILE_PIPE_W ||
		    (o->kind == CTM_FILE_PIPE_R && !file_inode(o->file)->i_pipe->writers))
			err = ctm_pipe_data(c, o);
		else if (o->kind == CTM_FILE_SOCKPAIR || o->kind == CTM_FILE_SOCKET)
			err = ctm_sock_data(c, o);
		else if (o->kind == CTM_FILE_INOTIFY)
			err = ctm_inotify_watches(c, o);
	}
	return err;
}

static int put_fds(struct ctm_capture *c, struct ctm_files *t)
{
	unsigned int i;
	int err = 0;

	for (i = 0; !err && i < t->nfds; i++) {
		struct ctm_rec_fd r = {
			.fd = t->fd[i].fd, .id = t->o[t->fd[i].open].id, .cloexec = t->fd[i].cloexec,
		};

		if (t->fd[i].of == ctm_present(c))
			err = ctm_put(c, CTM_REC_FD, &r, sizeof(r));
	}
	for (i = 0; !err && i < t->n; i++)
		if (t->o[i].kind == CTM_FILE_EPOLL && t->o[i].holder == ctm_present(c))
			err = ctm_epoll_entries(c, &t->o[i]);
	for (i = 0; !err && i < t->nfds; i++)
		if (t->fd[i].of == ctm_present(c) && t->o[t->fd[i].open].relock)
			err = ctm_put_locks(c, &t->o[t->fd[i].open], &t->fd[i]);
	return err;
}

/* the decisions with the destination's answer at hand; a refusal is new or came late */
static int decide(struct ctm_capture *c, struct ctm_files *t)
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
					       as->a[i].file, verdict(c->checkpoint));
	}
	for (i = 0; !err && i < t->n; i++) {
		if (t->o[i].refused[0] && t->o[i].holder)
			ctm_state(c)->now = t->o[i].holder;	/* whose it is; nothing is captured after it */
		if (t->o[i].refused[0] && t->o[i].fd >= 0)
			err = ctm_fail(c, -EOPNOTSUPP, "fd %d (%pD): %s: %s", t->o[i].fd,
				       t->o[i].file, t->o[i].refused, verdict(c->checkpoint));
		else if (t->o[i].refused[0])
			err = ctm_fail(c, -EOPNOTSUPP, "%s: %s", t->o[i].refused,
				       verdict(c->checkpoint));
	}
	return err;
}

int ctm_capture_files(struct ctm_capture *c)
{
	struct ctm_files *t = &ctm_state(c)->files;
	int err = decide(c, t);

	if (err)
		return err;
	number_peers(t);
	err = ctm_ptys_put(c, t);
	if (!err)
		err = put_files(c, t);
	if (!err)
		err = ctm_put_lockers(c, t);
	return err ?: put_channels(c, t);
}

int ctm_capture_fds(struct ctm_capture *c)
{
	return put_fds(c, &ctm_state(c)->files);
}
