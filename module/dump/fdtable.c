// SPDX-License-Identifier: GPL-2.0
/*
 * Collects the descriptors of a capsule, and the open files that they refer to.
 *
 * A struct ctm_files lists each open file description once, holds a reference to it, and counts the
 * references from members of the capsule. Any further reference belongs to an outside process. Such
 * a file must not be rebuilt at the destination, because it would no longer be shared.
 *
 * The descriptor table is read under task_lock and file_lock. Classification may sleep, so it is
 * done afterwards.
 */
#include <linux/bsearch.h>
#include <linux/fdtable.h>
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/hash.h>
#include <linux/log2.h>
#include <linux/magic.h>
#include <linux/sched/signal.h>
#include <linux/sched/task.h>
#include <linux/slab.h>

#include "compat/compat.h"
#include "core/rwire.h"
#include "dump/bound_names.h"
#include "dump/internal.h"
#include "remote/file.h"
#include "remote/pipe_close.h"

#define CPU_SECONDS	30	/* for examining the files of one process */

struct fill {
	struct ctm_files *t;
	struct ctm_tgroup *of;
	struct files_struct *files;
};

/* This uses a hash table, because it runs under file_lock for thousands of descriptors. */
struct ctm_open *ctm_files_find(struct ctm_files *t, const struct file *f)
{
	u32 id = t->hash[hash_ptr(f, t->hash_bits)];

	while (id && t->o[id - 1].file != f)
		id = t->o[id - 1].next;
	return id ? &t->o[id - 1] : NULL;
}

struct ctm_open *ctm_files_of_inode(const struct ctm_files *t, const struct inode *inode,
				    const struct ctm_open *o)
{
	u32 id = o ? o->sibling : t->inodes[hash_ptr(inode, t->hash_bits)];

	while (id && (file_inode(t->o[id - 1].file) != inode || t->o[id - 1].copy))
		id = t->o[id - 1].sibling;
	return id ? &t->o[id - 1] : NULL;
}

struct ctm_open *ctm_files_add(struct ctm_files *t, struct file *f, bool mapped)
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
	first = &t->inodes[hash_ptr(file_inode(f), t->hash_bits)];
	o->sibling = *first;
	*first = o->id;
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

/* Called by iterate_fd() under file_lock. A nonzero result ends the walk. */
static int fill_fd(const void *arg, struct file *f, unsigned int fd)
{
	const struct fill *fill = arg;
	struct ctm_files *t = fill->t;
	struct ctm_open *o;

	if (t->paths && !ctm_by_path(f) && !(t->frozen && ctm_sock_carries(f)))
		return 0;
	o = ctm_files_find(t, f);
	if (!o)
		o = ctm_files_add(t, f, false);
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
	struct ctm_open *o = ctm_files_find(t, f) ?: ctm_files_add(t, f, false);

	if (!o)
		return -ENOBUFS;
	o->flying++;
	return 0;
}

static void files_clear(struct ctm_files *t)
{
	while (t->n) {
		ctm_fput_pipe(t->o[--t->n].file);
		kfree(t->o[t->n].sock);
	}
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
		return 0;		/* already read with its parent's table */
	fill.of->fds_at = t->nfds;
	task_lock(m->leader);
	fill.files = m->leader->files;
	if (fill.files)
		err = iterate_fd(fill.files, 0, fill_fd, &fill);
	task_unlock(m->leader);
	fill.of->nfds = t->nfds - fill.of->fds_at;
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
		/* Before the freeze, a member other than the leader may exit. */
		if (err && (err != -ESRCH || t->frozen || m == t->tree->m))
			return err;
	}
	/* The list grows during this loop: a file in flight may be a socket that holds more. */
	for (i = 0, err = 0; !err && i < t->n; i++)
		err = ctm_sock_collect(t, &t->o[i]);
	return err;
}

int ctm_files_get(struct ctm_files *t, struct ctm_tgroups *tree)
{
	unsigned int n, spare = 32;	/* for files in flight or opened meanwhile */
	int err;

	t->tree = tree;
	do {
		files_clear(t);
		n = open_fds_of_all(tree) + spare;
		spare *= 2;
		if (n > CTM_FDS_MAX || t->room == CTM_FILES_MAX)
			return -EMFILE;
		t->fd_room = n;
		t->room = min(n, CTM_FILES_MAX);
		t->o = kvcalloc(t->room, sizeof(*t->o), GFP_KERNEL_ACCOUNT);
		t->fd = kvcalloc(t->fd_room, sizeof(*t->fd), GFP_KERNEL_ACCOUNT);
		t->hash_bits = order_base_2(t->room);
		t->hash = kvcalloc(2ul << t->hash_bits, sizeof(*t->hash), GFP_KERNEL_ACCOUNT);
		t->inodes = t->hash + (1ul << t->hash_bits);
		err = t->o && t->fd && t->hash ? files_read_all(t) : -ENOMEM;
	} while (err == -ENOBUFS);
	return err;
}

void ctm_files_start_clock(struct ctm_files *t)
{
	t->since_ns = READ_ONCE(current->se.sum_exec_runtime);
}

int ctm_files_go_on(struct ctm_files *t)
{
	u64 before = t->since_ns;

	cond_resched();
	ctm_files_start_clock(t);
	t->spent_ns += t->since_ns - before;
	if (fatal_signal_pending(current))
		return -EINTR;
	if (READ_ONCE(t->tree->m[0].leader->signal->flags) & SIGNAL_GROUP_EXIT)
		return -ESRCH;
	if (t->spent_ns < CPU_SECONDS * NSEC_PER_SEC)
		return 0;
	return t->c ? ctm_fail(t->c, -E2BIG, CTM_FILES_TOO_MANY) : -E2BIG;
}

void ctm_files_put(struct ctm_files *t)
{
	files_clear(t);
	ctm_segments_put(t);
	ctm_epoll_late_free(t);
}

void ctm_dump_left(struct ctm_dump *c)
{
	struct ctm_files *t = c->priv ? &ctm_state(c)->files : NULL;
	const struct cred *cred;
	unsigned int i;

	if (!t || t->homefs || !t->n)
		return;
	cred = get_cred(ctm_state(c)->creds[0].cred);	/* remove only what the process could */
	for (i = 0; i < t->n; i++) {
		const struct path *name = t->o[i].named ? &t->o[i].file->f_path :
			ctm_sock_file(&t->o[i]);

		if (name)
			ctm_bound_names_remove(name, cred);
	}
	put_cred(cred);
}

static int compare_fd(const void *fd, const void *entry)
{
	return *(const int *)fd - ((const struct ctm_fdent *)entry)->fd;
}

struct ctm_fdent *ctm_files_by_fd(struct ctm_files *t, const struct ctm_tgroup *of, int fd)
{
	return __inline_bsearch(&fd, t->fd + of->fds_at, of->nfds, sizeof(*t->fd), compare_fd);
}

bool ctm_open_has_others(const struct ctm_open *o)
{
	return file_count(o->file) > (long)o->fds + o->flying + o->maps + o->own;
}

bool ctm_open_outside(struct ctm_files *t, const struct ctm_open *o)
{
	bool ret = ctm_open_has_others(o);

	t->unsure |= ret;
	return ret;
}

u32 ctm_open_streams(const struct ctm_files *t, const struct ctm_open *o)
{
	u64 handle = ctm_rfile_handle(o->file);
	u32 i, mask = 0;

	for (i = 0; i < CTM_STREAMS; i++)
		if (handle ? !!ctm_std_stream_find(&t->p->streams[i], handle) :
			     o->file->f_mode & (i ? FMODE_WRITE : FMODE_READ) &&
			     ctm_std_stream_is(&t->p->streams[i], o->file))
			mask |= BIT(i);
	return mask;
}

static bool is_in_place(const struct ctm_files *t, const struct ctm_open *o)
{
	return o->fd >= 0 && o->fd < CTM_STREAMS &&
	       o->holder == ctm_tgroups_table(t->tree, t->tree->m);
}

/* Can a checkpoint have no other way to record the file than as a standard stream? */
static bool may_need_stream(const struct ctm_files *t, const struct ctm_open *o)
{
	struct ctm_rw_state state;

	if (ctm_rfile_handle(o->file))
		return !ctm_rfile_describe(o->file, &state, NULL) ||
		       le32_to_cpu(state.flags) & CTM_RW_INHERITED;
	return S_ISREG(file_inode(o->file)->i_mode) ? !ctm_may_reopen(t, o) :
						      !ctm_mem_device_path(o->file);
}

static bool has_other_output(const struct ctm_files *t)
{
	unsigned int i;

	for (i = 0; i < t->n; i++)
		if (t->o[i].fd == 1 && is_in_place(t, &t->o[i]))
			return may_need_stream(t, &t->o[i]);
	return false;
}

static bool is_put_aside(const struct ctm_files *t, const struct ctm_open *o)
{
	unsigned int i;

	for (i = 0; i < t->nfds; i++)
		if (&t->o[t->fd[i].open] == o && t->fd[i].fd >= CTM_STREAMS)
			return true;
	return false;
}

/* After 2>&1, results that follow a redirection must go to the next standard output. */
static int original_stream(const struct ctm_files *t, const struct ctm_open *o)
{
	u32 streams = ctm_open_streams(t, o);

	if (!is_in_place(t, o) || !(streams & BIT(o->fd)))
		return ffs(streams) - 1;
	if (o->fd == 2 && streams & BIT(1) && is_put_aside(t, o) && !has_other_output(t))
		return 1;
	return o->fd;
}

int ctm_open_stream(const struct ctm_files *t, const struct ctm_open *o)
{
	int i, stream = original_stream(t, o);

	if (stream >= 0 || !is_in_place(t, o))
		return stream;
	for (i = 0; i < t->n; i++)
		if (original_stream(t, &t->o[i]) == o->fd && may_need_stream(t, &t->o[i]))
			return -1;
	return o->fd;
}

/*
 * No file of a checkpoint stays at home. If a standard stream cannot be reopened, it is replaced by
 * that of the caller that restores the checkpoint (CTM_STREAM()).
 */
void ctm_open_as_stream(const struct ctm_files *t, struct ctm_open *o, const char *what)
{
	int stream = ctm_open_stream(t, o);

	if (stream >= 0) {
		o->kind = CTM_FILE_HOME;
		o->handle = CTM_STREAM(stream);
	} else {
		strscpy(o->refused, what, sizeof(o->refused));
	}
}

void ctm_stay_home(struct ctm_files *t, struct ctm_open *o, const char *what)
{
	if (t->checkpoint)
		ctm_open_as_stream(t, o, what);
	else if (t->at_home)
		o->kind = CTM_FILE_HOME;
	else
		snprintf(o->refused, sizeof(o->refused), "%s that was opened away from home", what);
}
