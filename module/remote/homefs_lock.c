// SPDX-License-Identifier: GPL-2.0
/*
 * The view at home: POSIX locks.
 *
 * flock(2) and OFD locks belong to the open file, which the table keeps. A POSIX lock belongs to a
 * descriptor table, which is on another node. A numbered owner stands for that table here. It is
 * made of rf->lock_id and a pid in the capsule. It is not an address; the kernel only compares
 * owners and never dereferences them.
 *
 * When a process leaves home or returns, its POSIX locks change owner in place, under flc_lock.
 * They are never released in between, no memory is needed, and waiters keep waiting. No lock is
 * added meanwhile, because the old owner is frozen or has no connection.
 *
 * A lock points to the open file through which it was taken (flc_file), without a reference. That
 * file is in rf->files, and ctm_hlock_drop() removes its locks when it leaves that list.
 */
#include <linux/fdtable.h>
#include <linux/fs.h>
#include <linux/pid.h>
#include <linux/pid_namespace.h>
#include <linux/sched/task.h>
#include <linux/slab.h>

#include "compat/compat.h"
#include "process/pids.h"
#include "remote/file_internal.h"
#include "remote/fuse_locks.h"

#define ID_BITS		40
#define OWNER_BITS	22	/* maximum width of a pid */

/* A member with POSIX locks. @pid is its pid in the capsule; @tgid holds a reference. */
struct ctm_locker {
	u32 pid;
	struct pid *tgid;
};

/* ---- owners ---- */

/* With bit 62 set and bit 63 clear, the value is neither a kernel nor a user address. */
static void *owner_of(const struct ctm_rfiles *rf, u32 pid)
{
	return (void *)(1ul << 62 | rf->lock_id << OWNER_BITS | pid);
}

/* Return the pid of a numbered owner, or 0 if @owner does not belong to @rf. */
static u32 pid_of(const struct ctm_rfiles *rf, const void *owner)
{
	unsigned long o = (unsigned long)owner, pid = o & (BIT(OWNER_BITS) - 1);

	return o == (unsigned long)owner_of(rf, pid) ? pid : 0;
}

/* The pids of a guest, or of a copy beside its original, are not the home's. Needs RCU. */
static pid_t home_pid_of(struct pid *pid)
{
	struct task_struct *t = pid_task(pid, PIDTYPE_PID);
	const struct ctm_process *p = t ? ctm_process_under(t) : NULL;
	unsigned int i;

	for (i = 0; p && ctm_process_is_home(p) && i <= pid->level; i++)
		if (pid->numbers[i].ns == READ_ONCE(p->pid_ns))
			return ctm_owns_pid(p, pid->numbers[i].nr) ? pid->numbers[i].nr : 0;
	return p ? 0 : pid_nr(pid);
}

pid_t ctm_hlock_holder(const struct file_lock_core *l)
{
	unsigned long owner = (unsigned long)l->flc_owner;
	pid_t nr;

	if (l->flc_pid < 0)	/* a process of another client of a file server */
		return 0;
	if (owner >> 62 == 1)
		return owner & (BIT(OWNER_BITS) - 1);
	rcu_read_lock();
	nr = home_pid_of(find_pid_ns(l->flc_pid, &init_pid_ns));
	rcu_read_unlock();
	return nr;
}

u64 ctm_hlock_id(void)
{
	static atomic64_t last = ATOMIC64_INIT(0);	/* shared by all processes of this node */

	return atomic64_inc_return(&last) & (BIT_ULL(ID_BITS) - 1);
}

static bool has_lock(struct file_lock_context *ctx, const void *owner)
{
	struct file_lock_core *l;

	list_for_each_entry(l, &ctx->flc_posix, flc_list)
		if (l->flc_owner == owner)
			return true;
	return false;
}

bool ctm_file_has_lock(struct file *f)
{
	struct file_lock_context *ctx = locks_inode_context(file_inode(f));
	bool found = ctm_fuse_has_lock(f);
	struct file_lock_core *l;

	if (!ctx)
		return found;
	spin_lock(&ctx->flc_lock);
	list_for_each_entry(l, &ctx->flc_posix, flc_list)
		found |= l->flc_file == f;
	list_for_each_entry(l, &ctx->flc_flock, flc_list)
		found |= l->flc_file == f;
	spin_unlock(&ctx->flc_lock);
	return found;
}

/**
 * struct transfer - a change of owner for POSIX locks
 * @from: the present owner
 * @to: the new owner
 * @numbered: @to is a numbered owner, which has all files that stay at home; else it is a table
 * @pid: what F_GETLK reports from now on
 * @tgid: the process that has the table
 * @rf: has the files that stay at home
 */
struct transfer {
	const void *from;
	void *to;
	bool numbered;
	pid_t pid;
	struct pid *tgid;
	struct ctm_rfiles *rf;
};

/* Return the entry of @f, if its @inode has ever had a lock. */
static struct ctm_hfile *find_hfile(struct ctm_rfiles *rf, const struct inode *inode,
				    const struct file *f)
{
	if (!locks_inode_context(inode))
		return NULL;
	return ctm_hfile_of_file(rf, inode, f, true) ?: ctm_hfile_of_file(rf, inode, f, false);
}

static bool new_owner_has(const struct transfer *t, const struct inode *inode, const struct file *f)
{
	const struct ctm_hfile *hf = find_hfile(t->rf, inode, f);

	return hf && hf->new_owner_has;
}

/*
 * A lock has no reference to its file, and only a close by its owner removes it.  So a lock may
 * go only to an owner that has a file of the inode open, and must then point to such a file.
 * A table that has none has closed the file, which ends its locks: they stay with the numbered
 * owner, and ctm_hlock_drop() removes them.
 *
 * fs/locks.c expects the locks of one owner to be adjacent in the list.  So all locks of an owner
 * on an inode move together, and only to an owner that has none there.
 */
static void transfer_inode(struct transfer *t, struct file *f)
{
	struct file_lock_context *ctx = locks_inode_context(file_inode(f));
	struct file_lock_core *l;

	if (!ctx)
		return;
	spin_lock(&ctx->flc_lock);
	if (has_lock(ctx, t->to))
		goto out;
	list_for_each_entry(l, &ctx->flc_posix, flc_list) {
		if (l->flc_owner != t->from)
			continue;
		if (!new_owner_has(t, file_inode(f), l->flc_file))
			l->flc_file = f;
		/* Deadlock detection on another file reads the owner without this lock. */
		WRITE_ONCE(l->flc_owner, t->to);
		l->flc_pid = t->pid;
	}
out:
	spin_unlock(&ctx->flc_lock);
}

/*
 * A flock(2) lock still has the pid of the copy that left, or the deputy's. Give it that of the
 * first member that has its file open, so that /proc shows it again in the capsule.
 */
static void name_flocks(const struct transfer *t, struct inode *inode)
{
	struct file_lock_context *ctx = locks_inode_context(inode);
	struct file_lock_core *l;

	if (!ctx)
		return;
	spin_lock(&ctx->flc_lock);
	rcu_read_lock();
	list_for_each_entry(l, &ctx->flc_flock, flc_list)
		if (new_owner_has(t, inode, l->flc_file) &&
		    ns_of_pid(find_pid_ns(l->flc_pid, &init_pid_ns)) != ns_of_pid(t->tgid))
			l->flc_pid = pid_nr(t->tgid);
	rcu_read_unlock();
	spin_unlock(&ctx->flc_lock);
}

static void pass_flocks_on(struct ctm_rfiles *rf, struct inode *inode)
{
	struct file_lock_context *ctx = locks_inode_context(inode);
	const struct ctm_hfile *hf;
	struct file_lock_core *l;

	spin_lock(&ctx->flc_lock);
	list_for_each_entry(l, &ctx->flc_flock, flc_list) {
		hf = find_hfile(rf, inode, l->flc_file);
		if (!hf || !hf->successor)
			continue;
		l->flc_file = hf->successor;
		l->flc_owner = hf->successor;
		l->flc_pid = hf->successor_pid;
	}
	spin_unlock(&ctx->flc_lock);
}

void ctm_hlock_pass_on(struct ctm_rfiles *rf)
{
	struct ctm_hfile *hf = NULL;
	struct inode *done = NULL;

	spin_lock(&rf->lock);
	while ((hf = ctm_hfile_by_file(rf, hf))) {
		if (!hf->successor || file_inode(hf->file) == done)
			continue;
		done = file_inode(hf->file);
		pass_flocks_on(rf, done);
	}
	spin_unlock(&rf->lock);
}

/* The two locks keep files from being closed meanwhile; a later close finds the new owner. */
static void transfer_locks(struct files_struct *table, struct transfer *t)
{
	struct ctm_rfiles *rf = t->rf;
	struct inode *done = NULL;
	struct ctm_hfile *hf;
	unsigned int fd;

	spin_lock(&rf->lock);
	spin_lock(&table->file_lock);
	list_for_each_entry(hf, &rf->files, link)
		hf->new_owner_has = t->numbered;
	for (fd = 0; !t->numbered && fd < files_fdtable(table)->max_fds; fd++) {
		const struct file *f = files_lookup_fd_locked(table, fd);

		hf = f ? find_hfile(rf, file_inode(f), f) : NULL;
		if (hf)
			hf->new_owner_has = true;
	}
	/* Closing an O_PATH descriptor removes no locks. */
	for (hf = NULL; (hf = ctm_hfile_by_file(rf, hf)); ) {
		if (!hf->new_owner_has || hf->file->f_mode & FMODE_PATH ||
		    file_inode(hf->file) == done)
			continue;
		done = file_inode(hf->file);
		transfer_inode(t, hf->file);
		if (!t->numbered)
			name_flocks(t, done);
	}
	spin_unlock(&table->file_lock);
	spin_unlock(&rf->lock);
}

/* Unlock the whole file. This neither allocates nor waits. */
static int unlock_file(struct file *f, void *owner)
{
	struct file_lock_core *l;
	struct file_lock fl;

	locks_init_lock(&fl);
	l = ctm_lock_core(&fl);
	l->flc_type = F_UNLCK;
	l->flc_flags = FL_POSIX | FL_CLOSE;
	l->flc_owner = owner;
	l->flc_pid = task_tgid_nr(current);
	l->flc_file = f;
	fl.fl_end = OFFSET_MAX;
	return vfs_lock_file(f, F_SETLK, &fl, NULL);
}

/* Return a numbered owner of @rf that has a lock taken through @f, or NULL. */
static void *next_owner(struct ctm_rfiles *rf, const struct file *f)
{
	struct file_lock_context *ctx = locks_inode_context(file_inode(f));
	struct file_lock_core *l;
	void *owner = NULL;

	if (!ctx)
		return NULL;
	spin_lock(&ctx->flc_lock);
	list_for_each_entry(l, &ctx->flc_posix, flc_list)
		if (l->flc_file == f && pid_of(rf, l->flc_owner)) {
			owner = l->flc_owner;
			break;
		}
	spin_unlock(&ctx->flc_lock);
	return owner;
}

/* The process has closed the file or ended. Either releases its POSIX locks. */
void ctm_hlock_drop(struct ctm_hfile *hf)
{
	void *owner;

	/* This cannot fail: ctm_hlock_range() refuses file systems with their own lock method. */
	while ((owner = next_owner(hf->rf, hf->file)) &&
	       !WARN_ON_ONCE(unlock_file(hf->file, owner)))
		;
}

/* ---- processes that leave and return ---- */

/* Return a live thread of the group with a reference, or NULL if the process is gone. */
static struct task_struct *thread_of(struct pid *tgid)
{
	struct task_struct *t;

	rcu_read_lock();
	t = pid_task(tgid, PIDTYPE_TGID);
	if (t)
		t = get_task_struct(ctm_thread_of(t));
	rcu_read_unlock();
	return t;
}

/*
 * Transfer the locks of a process to its numbered owner, or back.  task_lock() pins the table.  If
 * the process is being killed, its table is either gone already or is closed after the transfer.
 */
static void hand_over(struct ctm_rfiles *rf, const struct ctm_locker *m, bool leave)
{
	struct task_struct *task = thread_of(m->tgid);
	void *number = owner_of(rf, m->pid);
	struct transfer t = { .numbered = leave, .tgid = m->tgid, .rf = rf };

	if (!task)
		return;
	task_lock(task);
	t.from = leave ? task->files : number;
	t.to = leave ? number : task->files;
	t.pid = leave ? READ_ONCE(ctm_home_server(rf)->deputy_tgid) : pid_nr(m->tgid);
	if (task->files)
		transfer_locks(task->files, &t);
	task_unlock(task);
	put_task_struct(task);
	cond_resched();
}

static void forget_lockers(struct ctm_rfiles *rf)
{
	while (rf->nlockers)
		put_pid(rf->lockers[--rf->nlockers].tgid);
	kvfree(rf->lockers);
	rf->lockers = NULL;
	rf->locks_left = false;
}

int ctm_rfile_locker(struct ctm_process *p, u32 pid, struct pid *tgid)
{
	struct ctm_rfiles *rf = ctm_rfiles_of(p);
	struct ctm_locker *v = NULL;

	if (!rf)
		return -ENOMEM;
	mutex_lock(&rf->send);
	if (!tgid) {
		forget_lockers(rf);
		goto out;
	}
	v = kvmalloc_array(rf->nlockers + 1, sizeof(*v), GFP_KERNEL_ACCOUNT);
	if (!v)
		goto out;
	memcpy(v, rf->lockers, rf->nlockers * sizeof(*v));
	v[rf->nlockers++] = (struct ctm_locker){ .pid = pid, .tgid = get_pid(tgid) };
	kvfree(rf->lockers);
	rf->lockers = v;
out:
	mutex_unlock(&rf->send);
	return tgid && !v ? -ENOMEM : 0;
}

void ctm_hlock_leave(struct ctm_rfiles *rf, bool leave)
{
	unsigned int i;

	mutex_lock(&rf->send);
	for (i = 0; rf->locks_left != leave && i < rf->nlockers; i++)
		hand_over(rf, &rf->lockers[i], leave);
	rf->locks_left = leave;
	mutex_unlock(&rf->send);
}

void ctm_hlock_forget(struct ctm_rfiles *rf)
{
	mutex_lock(&rf->send);
	forget_lockers(rf);
	mutex_unlock(&rf->send);
}

void ctm_rfiles_arrived(struct ctm_process *p, u32 pid, struct pid *tgid)
{
	struct ctm_rfiles *rf = smp_load_acquire(&p->rfiles);
	struct ctm_locker m = { .pid = pid, .tgid = tgid };

	if (!rf || !ctm_process_is_home(p) || pid >> OWNER_BITS)
		return;
	hand_over(rf, &m, false);
	ctm_hsock_arrived(rf, pid, tgid);
}

/* ---- checkpoints on another node ---- */

struct ctm_rec_lock ctm_lock_record(const struct file_lock_core *l, u32 fd)
{
	const struct file_lock *fl = ctm_lock_of(l);

	return (struct ctm_rec_lock){
		.fd = fd, .write = l->flc_type == F_WRLCK, .start = fl->fl_start,
		.len = fl->fl_end == OFFSET_MAX ? 0 : fl->fl_end - fl->fl_start + 1,
		.kind = l->flc_flags & FL_FLOCK ? CTM_LOCK_FLOCK :
			l->flc_owner == l->flc_file ? CTM_LOCK_OFD : CTM_LOCK_POSIX,
	};
}

/* Return the number of locks of @hf, which may be more than @room, or -errno. */
static long list_locks(struct ctm_hfile *hf, struct ctm_rec_lock *to, long room)
{
	struct file_lock_context *ctx = locks_inode_context(file_inode(hf->file));
	long n = room <= CTM_FUSE_RANGES ? -E2BIG : ctm_fuse_locks_list(hf->file, hf->file, to);
	struct file_lock_core *l;

	if (!ctx || n < 0)
		return n;
	to += n;
	spin_lock(&ctx->flc_lock);
	list_for_each_entry(l, &ctx->flc_posix, flc_list)
		if (l->flc_file == hf->file &&
		    (l->flc_owner == hf->file || pid_of(hf->rf, l->flc_owner)) && n++ < room)
			*to++ = ctm_lock_record(l, pid_of(hf->rf, l->flc_owner));
	list_for_each_entry(l, &ctx->flc_flock, flc_list)
		if (l->flc_owner == hf->file && n++ < room)
			*to++ = ctm_lock_record(l, 0);
	spin_unlock(&ctx->flc_lock);
	return n;
}

int ctm_hlock_serve_list(u32 from, const void *req, size_t len, void *resp, size_t *resp_len)
{
	const struct ctm_locks_call *call = req;
	struct ctm_process *p = ctm_process_find(call->gpid);
	struct ctm_rfiles *rf = p && ctm_process_is_home(p) ? ctm_rfiles_of(p) : NULL;
	struct ctm_hfile *hf = rf ? ctm_hfile_find(rf, call->handle) : NULL;
	long room = *resp_len / sizeof(struct ctm_rec_lock);
	long n = hf ? list_locks(hf, resp, room) : -ESTALE;

	if (hf)
		ctm_hfile_put(hf);
	ctm_process_put(p);
	*resp_len = clamp(n, 0l, room) * sizeof(struct ctm_rec_lock);
	return n < 0 ? n : n > room ? -E2BIG : 0;
}

/* ---- requests of the file server ---- */

static int test_lock(struct ctm_hfile *hf, struct file_lock *fl, struct ctm_homefs *arg)
{
	struct file_lock_core *l = ctm_lock_core(fl);
	int err = vfs_test_lock(hf->file, fl);

	if (err)
		return err;
	arg->type = l->flc_type;
	arg->pid = l->flc_flags & FL_OFDLCK ? -1 : ctm_hlock_holder(l);
	arg->start = fl->fl_start;
	arg->end = fl->fl_end;
	return 0;
}

static int set_lock(struct ctm_hfile *hf, struct file_lock *fl, u32 type)
{
	struct file *f = hf->file;
	bool gone;
	int err;

	/* A lock server would not learn of the change of owner when the process returns. */
	if (type != F_UNLCK && f->f_op->lock) {
		if (hf->rf->p)
			ctm_recall_note(hf->rf->p, "locks a file of a network or FUSE mount");
		return CTM_RW_RECALL;
	}
	if (type != F_UNLCK && !(f->f_mode & (type == F_RDLCK ? FMODE_READ : FMODE_WRITE)))
		return -EBADF;
	if (type != F_UNLCK && ctm_home_file_policy(hf->rf))
		return CTM_RW_RECALL;
	err = ctm_lock_core(fl)->flc_flags & FL_SLEEP ? locks_lock_file_wait(f, fl) :
	      vfs_lock_file(f, F_SETLK, fl, NULL);
	/* If the file was closed meanwhile, the close may have missed this lock. */
	mutex_lock(&hf->watch_lock);
	gone = hf->gone;
	mutex_unlock(&hf->watch_lock);
	if (gone)
		ctm_hlock_drop(hf);
	return err;
}

int ctm_hlock_range(struct ctm_hfile *hf, struct ctm_homefs *arg)
{
	bool test = arg->flags & CTM_HOMEFS_TEST;
	struct file_lock_core *l;
	struct file_lock *fl;
	int err;

	if (arg->type > F_UNLCK || arg->pid < !test || arg->pid >> OWNER_BITS ||
	    arg->end > OFFSET_MAX || arg->start > arg->end)
		return -EINVAL;
	fl = locks_alloc_lock();
	if (!fl)
		return -ENOMEM;
	l = ctm_lock_core(fl);
	l->flc_flags = FL_POSIX | (arg->flags & CTM_HOMEFS_WAIT ? FL_SLEEP : 0);
	l->flc_owner = arg->pid ? owner_of(hf->rf, arg->pid) : hf->file;
	/* A program at home may signal the holder of a lock. The deputy passes that on. */
	l->flc_pid = (hf->rf->p ? READ_ONCE(ctm_home_server(hf->rf)->deputy_tgid) : 0) ?:
		     task_tgid_nr(current);
	l->flc_file = hf->file;
	l->flc_type = arg->type;
	fl->fl_start = arg->start;
	fl->fl_end = arg->end;
	err = test ? test_lock(hf, fl, arg) : set_lock(hf, fl, arg->type);
	locks_free_lock(fl);
	return err;
}
