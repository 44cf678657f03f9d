// SPDX-License-Identifier: GPL-2.0
/*
 * Locks on files that stay at home.
 *
 * While a process runs on a remote host, its locks are held at home by a local owner:
 *
 *   flock(2), F_OFD_SETLK   the open file, which the home node keeps
 *   F_SETLK                 a numbered owner that stands for a descriptor table. It is made of
 *                           rf->lock_id and a pid in the capsule. It is not an address; the kernel
 *                           only compares owners and never dereferences them.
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
#include <linux/hashtable.h>
#include <linux/pid.h>
#include <linux/pid_namespace.h>
#include <linux/sched/task.h>
#include <linux/slab.h>

#include "compat/compat.h"
#include "remote/file_internal.h"

#define EXIT_MS		5000u	/* how long an exiting process waits for its unlock */
#define ID_BITS		40

/* A member with POSIX locks. @pid is its pid in the capsule; @tgid holds a reference. */
struct ctm_locker {
	u32 pid;
	struct pid *tgid;
};

/* ---- at home: owners ---- */

/* With bit 62 set and bit 63 clear, the value is neither a kernel nor a user address. */
static void *owner_of(const struct ctm_rfiles *rf, u32 pid)
{
	return (void *)(1ul << 62 | rf->lock_id << CTM_RW_OWNER_BITS | pid);
}

/* Return the pid of a numbered owner, or 0 if @owner does not belong to @rf. */
static u32 pid_of(const struct ctm_rfiles *rf, const void *owner)
{
	unsigned long o = (unsigned long)owner, pid = o & (BIT(CTM_RW_OWNER_BITS) - 1);

	return o == (unsigned long)owner_of(rf, pid) ? pid : 0;
}

u64 ctm_hlock_id(void)
{
	static atomic64_t last = ATOMIC64_INIT(0);	/* shared by all processes of this node */

	return atomic64_inc_return(&last) & (BIT_ULL(ID_BITS) - 1);
}

bool ctm_hlock_any(struct file *f)
{
	struct file_lock_context *ctx = locks_inode_context(file_inode(f));

	return ctx && !list_empty_careful(&ctx->flc_posix);
}

static bool has_lock(struct file_lock_context *ctx, const void *owner)
{
	struct file_lock_core *l;

	list_for_each_entry(l, &ctx->flc_posix, flc_list)
		if (l->flc_owner == owner)
			return true;
	return false;
}

/**
 * struct transfer - a change of owner for POSIX locks
 * @from: the present owner
 * @to: the new owner
 * @numbered: @to is a numbered owner, which has all files that stay at home; else it is a table
 * @pid: what F_GETLK reports from now on
 * @tgid: the process that has the table
 * @files: the files that stay at home, by the address of their struct file
 */
struct transfer {
	const void *from;
	void *to;
	bool numbered;
	pid_t pid;
	struct pid *tgid;
	DECLARE_HASHTABLE(files, 6);
};

static struct ctm_hfile *find_hfile(struct transfer *t, const struct file *f)
{
	struct ctm_hfile *hf;

	hash_for_each_possible(t->files, hf, transfer_node, (unsigned long)f)
		if (hf->file == f)
			return hf;
	return NULL;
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
	struct ctm_hfile *hf;

	if (!ctx)
		return;
	spin_lock(&ctx->flc_lock);
	if (has_lock(ctx, t->to))
		goto out;
	list_for_each_entry(l, &ctx->flc_posix, flc_list) {
		if (l->flc_owner != t->from)
			continue;
		hf = find_hfile(t, l->flc_file);
		if (!hf || !hf->new_owner_has)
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
static void name_flock(struct file *f, struct pid *tgid)
{
	struct file_lock_context *ctx = locks_inode_context(file_inode(f));
	struct file_lock_core *l;

	if (!ctx)
		return;
	spin_lock(&ctx->flc_lock);
	rcu_read_lock();
	list_for_each_entry(l, &ctx->flc_flock, flc_list)
		if (l->flc_owner == f &&
		    ns_of_pid(find_pid_ns(l->flc_pid, &init_pid_ns)) != ns_of_pid(tgid))
			l->flc_pid = pid_nr(tgid);
	rcu_read_unlock();
	spin_unlock(&ctx->flc_lock);
}

/* The two locks keep files from being closed meanwhile; a later close finds the new owner. */
static void transfer_locks(struct ctm_rfiles *rf, struct files_struct *table, struct transfer *t)
{
	struct ctm_hfile *hf;
	unsigned int fd;

	spin_lock(&rf->lock);
	spin_lock(&table->file_lock);
	list_for_each_entry(hf, &rf->files, link) {
		hf->new_owner_has = t->numbered;
		hash_add(t->files, &hf->transfer_node, (unsigned long)hf->file);
	}
	for (fd = 0; !t->numbered && fd < files_fdtable(table)->max_fds; fd++) {
		hf = find_hfile(t, files_lookup_fd_locked(table, fd));
		if (hf)
			hf->new_owner_has = true;
	}
	/* Closing an O_PATH descriptor removes no locks. */
	list_for_each_entry(hf, &rf->files, link) {
		if (!hf->new_owner_has || hf->file->f_mode & FMODE_PATH)
			continue;
		transfer_inode(t, hf->file);
		if (!t->numbered)
			name_flock(hf->file, t->tgid);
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

	/* This cannot fail: check_access() refuses file systems with their own lock method. */
	while ((owner = next_owner(hf->rf, hf->file)) &&
	       !WARN_ON_ONCE(unlock_file(hf->file, owner)))
		;
}

/* ---- at home: processes that leave and return ---- */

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
	struct transfer t = { .numbered = leave, .tgid = m->tgid };

	if (!task)
		return;
	task_lock(task);
	t.from = leave ? task->files : number;
	t.to = leave ? number : task->files;
	t.pid = leave ? READ_ONCE(ctm_home_server(rf)->deputy_tgid) : pid_nr(m->tgid);
	if (task->files)
		transfer_locks(rf, task->files, &t);
	task_unlock(task);
	put_task_struct(task);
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

	if (!rf || !ctm_process_is_home(p) || pid >> CTM_RW_OWNER_BITS)
		return;
	hand_over(rf, &m, false);
	ctm_hsock_arrived(rf, pid, tgid);
}

/* ---- at home: one operation ---- */

static int check_access(const struct file *f, const struct ctm_rw_lock *w)
{
	bool flock = le16_to_cpu(w->kind) == CTM_RW_LOCK_FLOCK;
	u32 type = le16_to_cpu(w->type);

	if (le16_to_cpu(w->cmd) == CTM_RW_LOCK_GET || type == F_UNLCK)
		return 0;
	/* A lock server would not learn of the change of owner when the process returns. */
	if (le16_to_cpu(w->kind) == CTM_RW_LOCK_POSIX && f->f_op->lock)
		return -ENOLCK;
	if (flock)
		return f->f_mode & (FMODE_READ | FMODE_WRITE) ? 0 : -EBADF;
	return f->f_mode & (type == F_RDLCK ? FMODE_READ : FMODE_WRITE) ? 0 : -EBADF;
}

static int fill_range(struct file_lock *fl, const struct file *f, const struct ctm_rw_lock *w)
{
	s64 start = le64_to_cpu(w->start), end = le64_to_cpu(w->end), at = 0;

	if (le16_to_cpu(w->flags) & CTM_RW_LOCK_HERE)
		at = READ_ONCE(f->f_pos);
	else if (le16_to_cpu(w->flags) & CTM_RW_LOCK_END)
		at = i_size_read(file_inode(f));
	if (check_add_overflow(start, at, &start))
		return -EOVERFLOW;
	if (end != OFFSET_MAX && check_add_overflow(end, at, &end))
		return -EOVERFLOW;
	if (start < 0 || end < start)
		return -EINVAL;
	fl->fl_start = start;
	fl->fl_end = end;
	return 0;
}

static int fill_lock(struct file_lock *fl, const struct ctm_hop *op, const struct ctm_rw_lock *w)
{
	static const unsigned int flags[] = {
		[CTM_RW_LOCK_POSIX] = FL_POSIX,
		[CTM_RW_LOCK_OFD] = FL_POSIX | FL_OFDLCK,
		[CTM_RW_LOCK_FLOCK] = FL_FLOCK,
	};
	struct file_lock_core *l = ctm_lock_core(fl);
	u32 kind = le16_to_cpu(w->kind);

	l->flc_flags = flags[kind];
	l->flc_owner = kind == CTM_RW_LOCK_POSIX ? owner_of(op->hf->rf, le32_to_cpu(w->owner)) :
						   op->hf->file;
	l->flc_pid = task_tgid_nr(current);
	l->flc_file = op->hf->file;
	l->flc_type = le16_to_cpu(w->type);
	return fill_range(fl, op->hf->file, w);
}

static s64 get_lock(struct ctm_hop *op, struct file_lock *fl, struct ctm_rw_lock *w)
{
	struct file_lock_core *l = ctm_lock_core(fl);
	int err = vfs_test_lock(op->hf->file, fl);

	if (err)
		return err;
	if (op->room != sizeof(*w))
		return -EINVAL;
	memset(w, 0, sizeof(*w));
	w->type = cpu_to_le16(l->flc_type);
	w->owner = cpu_to_le32(l->flc_flags & FL_OFDLCK ? CTM_RW_LOCK_OF_FILE :
			       pid_of(op->hf->rf, l->flc_owner));
	w->start = cpu_to_le64(fl->fl_start);
	w->end = cpu_to_le64(fl->fl_end);
	op->out = sizeof(*w);
	return 0;
}

static s64 set_lock(struct ctm_hop *op, struct file_lock *fl, u32 kind)
{
	struct file *f = op->hf->file;
	bool gone;
	s64 err;

	if (kind == CTM_RW_LOCK_FLOCK)
		return f->f_op->flock ? f->f_op->flock(f, F_SETLK, fl) :
		       locks_lock_file_wait(f, fl);
	err = vfs_lock_file(f, F_SETLK, fl, NULL);
	if (err || kind != CTM_RW_LOCK_POSIX)
		return err;
	/* If the file was closed meanwhile, the close may have missed this lock. */
	mutex_lock(&op->hf->watch_lock);
	gone = op->hf->gone;
	mutex_unlock(&op->hf->watch_lock);
	if (gone)
		ctm_hlock_drop(op->hf);
	return 0;
}

enum ctm_hexec ctm_hlock_exec(struct ctm_hop *op)
{
	struct ctm_rw_lock *w = (void *)op->data;
	u32 kind = le16_to_cpu(w->kind), cmd = le16_to_cpu(w->cmd);
	struct file_lock *fl;

	op->ret = ctm_rw_lock_check(w) ?: check_access(op->hf->file, w);
	if (op->ret)
		return CTM_HEXEC_DONE;
	fl = locks_alloc_lock();
	op->ret = fl ? fill_lock(fl, op, w) : -ENOMEM;
	if (!op->ret)
		op->ret = cmd == CTM_RW_LOCK_GET ? get_lock(op, fl, w) : set_lock(op, fl, kind);
	if (fl)
		locks_free_lock(fl);
	if (op->ret == -EAGAIN && cmd == CTM_RW_LOCK_WAIT) {
		op->by_clock = true;
		return CTM_HEXEC_WAIT;
	}
	return ctm_interrupted(op->ret) ? CTM_HEXEC_SIGNAL : CTM_HEXEC_DONE;
}

/* ---- on the host ---- */

/**
 * struct lock_owner - a descriptor table that may have POSIX locks at home
 * @number: by which home knows the table; no other table has it
 * @files: the remote files through which the table may have locks, by address; never empty
 *
 * The kernel flushes a file when the table closes it, which takes it out of @files.  So this
 * structure never outlives its table.  ctm_rhost.owner_lock covers it.
 */
struct lock_owner {
	u32 number;
	struct xarray files;
};

static unsigned long key_of(const void *p)
{
	return (unsigned long)p / sizeof(long);
}

/*
 * Return: @table's number; for a table without one @wanted if that is free, else the highest free
 */
static u32 number_for(struct ctm_rhost *host, fl_owner_t table, u32 wanted)
{
	const struct lock_owner *o = xa_load(&host->owners, key_of(table));
	u32 next = BIT(CTM_RW_OWNER_BITS);

	lockdep_assert_held(&host->owner_lock);
	if (o)
		return o->number;
	while (xa_load(&host->numbers, wanted))
		wanted = --next;
	return wanted;
}

static void free_if_unused(struct ctm_rhost *host, fl_owner_t table, struct lock_owner *o)
{
	if (!xa_empty(&o->files))
		return;
	xa_erase(&host->owners, key_of(table));
	xa_erase(&host->numbers, o->number);
	kfree(o);
}

/* Note that the current table may lock through @f.  Return: the table's number, or -ENOLCK */
static int add_claim(const struct file *f, u32 wanted, gfp_t gfp)
{
	struct ctm_rhost *host = ctm_rnode_of(f)->host;
	fl_owner_t table = current->files;
	struct lock_owner *o;
	int ret = -ENOLCK;

	mutex_lock(&host->owner_lock);
	o = xa_load(&host->owners, key_of(table));
	if (!o) {
		o = kmalloc(sizeof(*o), gfp);
		if (!o)
			goto out;
		o->number = number_for(host, table, wanted);
		xa_init(&o->files);
	}
	if (!xa_is_err(xa_store(&host->owners, key_of(table), o, gfp)) &&
	    !xa_is_err(xa_store(&host->numbers, o->number, o, gfp)) &&
	    !xa_is_err(xa_store(&o->files, key_of(f), o, gfp)))
		ret = o->number;
	free_if_unused(host, table, o);
out:
	mutex_unlock(&host->owner_lock);
	return ret;
}

/* @table has closed @f.  Return: the table's number, or 0 if it has no locks */
static u32 end_claim(const struct file *f, fl_owner_t table)
{
	struct ctm_rhost *host = ctm_rnode_of(f)->host;
	struct lock_owner *o;
	u32 number = 0;

	mutex_lock(&host->owner_lock);
	o = xa_load(&host->owners, key_of(table));
	if (o) {
		number = o->number;
		xa_erase(&o->files, key_of(f));
		free_if_unused(host, table, o);
	}
	mutex_unlock(&host->owner_lock);
	return number;
}

static int is_file(const void *want, struct file *f, unsigned int fd)
{
	return f == want;
}

/*
 * The number that the current table should get: the pid of the first member that has it.  Members
 * find their locks under that number after a migration; ctm_rfile_owns_locks() checks the guess.
 */
static u32 first_sharer(const struct ctm_rhost *host)
{
	unsigned int level = READ_ONCE(host->pid_level);
	struct task_struct *t = current, *parent;
	struct pid *tgid;
	u32 nr;

	rcu_read_lock();
	while ((parent = rcu_dereference(t->real_parent)) != t &&
	       READ_ONCE(parent->files) == current->files)
		t = parent;
	tgid = task_tgid(t);
	nr = tgid && tgid->level >= level ? tgid->numbers[level].nr : 0;
	rcu_read_unlock();
	return nr;
}

/* Return: the number under which the current table operates on @f, or -ENOLCK */
static int current_number(const struct file *f, bool locking)
{
	struct ctm_rhost *host = ctm_rnode_of(f)->host;
	u32 number = first_sharer(host);

	if (!number)
		return -ENOLCK;
	if (locking)
		return add_claim(f, number, GFP_KERNEL_ACCOUNT);
	mutex_lock(&host->owner_lock);
	number = number_for(host, current->files, number);
	mutex_unlock(&host->owner_lock);
	return number;
}

static int is_locked_at_home(const void *unused, struct file *f, unsigned int fd)
{
	return f->f_op->flush == ctm_rfile_flush && READ_ONCE(ctm_rnode_of(f)->locks) ? fd + 1 : 0;
}

void ctm_rfile_claim_locks(u32 pid)
{
	struct file *f;
	int next = 0;

	while ((next = iterate_fd(current->files, next, is_locked_at_home, NULL))) {
		f = fget(next - 1);
		add_claim(f, pid, GFP_KERNEL_ACCOUNT | __GFP_NOFAIL);
		fput(f);
	}
}

bool ctm_rhost_numbers(struct ctm_rhost *host, const void *table, u32 pid)
{
	const struct lock_owner *o;
	bool ret;

	mutex_lock(&host->owner_lock);
	o = xa_load(&host->owners, key_of(table));
	ret = !o || o->number == pid;
	mutex_unlock(&host->owner_lock);
	return ret;
}

static struct ctm_rop *new_op(struct file *f, const struct ctm_rw_lock *w, bool get)
{
	struct ctm_rop *op = ctm_rop_new(CTM_RW_LOCK, ctm_rnode_of(f)->handle, f->f_flags,
					 sizeof(*w), get ? sizeof(*w) : 0);

	if (op)
		memcpy(op->data, w, sizeof(*w));
	return op;
}

static bool counts_from(s64 start, s64 base)
{
	return start > base - CTM_RFILE_FAR && start < base + CTM_RFILE_FAR;
}

/*
 * On the host, the position and the size are placeholders, so send a range that is relative to them
 * as a relative range. sendfile(2) and similar calls move f_pos slightly beyond POS_HERE.
 */
static void put_range(struct ctm_rw_lock *w, const struct file *f, const struct file_lock *fl)
{
	s64 base = 0;

	if (counts_from(fl->fl_start, CTM_RFILE_POS_HERE)) {
		w->flags = cpu_to_le16(CTM_RW_LOCK_HERE);
		base = READ_ONCE(f->f_pos);
	} else if (counts_from(fl->fl_start, CTM_RFILE_END)) {
		w->flags = cpu_to_le16(CTM_RW_LOCK_END);
		base = i_size_read(file_inode(f));
	}
	w->start = cpu_to_le64(fl->fl_start - base);
	w->end = cpu_to_le64(fl->fl_end == OFFSET_MAX ? OFFSET_MAX : fl->fl_end - base);
}

/* Translate a pid in the capsule to a global pid, or 0 if there is no such process here. */
static pid_t global_pid_of(u32 pid)
{
	pid_t nr;

	rcu_read_lock();
	nr = pid_nr(find_vpid(pid));
	rcu_read_unlock();
	return nr;
}

static s64 get_answer(const struct ctm_rop *op, struct file_lock *fl)
{
	struct file_lock_core *l = ctm_lock_core(fl);
	const struct ctm_rw_lock *w = op->data;
	u32 owner;

	if (op->got != sizeof(*w) || le16_to_cpu(w->type) > F_UNLCK)
		return -EIO;
	l->flc_type = le16_to_cpu(w->type);
	if (l->flc_type == F_UNLCK)
		return 0;
	owner = le32_to_cpu(w->owner);
	fl->fl_start = le64_to_cpu(w->start);
	fl->fl_end = le64_to_cpu(w->end);
	if (owner == CTM_RW_LOCK_OF_FILE)
		l->flc_flags |= FL_OFDLCK;	/* the kernel then reports pid -1 */
	else
		l->flc_flags &= ~FL_OFDLCK;
	l->flc_pid = owner == CTM_RW_LOCK_OF_FILE ? 0 : global_pid_of(owner);
	return 0;
}

static int send_lock_op(struct file *f, struct ctm_rw_lock *w, struct file_lock *fl)
{
	bool get = le16_to_cpu(w->cmd) == CTM_RW_LOCK_GET;
	struct ctm_rop *op = new_op(f, w, get);
	bool unlock = le16_to_cpu(w->type) == F_UNLCK;
	s64 ret;

	if (!op)
		return -ENOMEM;
	/* The next holder of the lock must see this holder's changes to mapped memory. */
	if (!get && unlock)
		ctm_rnode_sync(ctm_rnode_of(f));
	ret = ctm_rop_call(ctm_rnode_of(f)->host, op, le16_to_cpu(w->cmd) == CTM_RW_LOCK_WAIT);
	if (!ret && get)
		ret = get_answer(op, fl);
	else if (!ret && !unlock && S_ISREG(file_inode(f)->i_mode))
		ctm_rnode_change_end(ctm_rnode_change_begin(file_inode(f)));
	ctm_rop_put(op);
	return ret > 0 ? -EIO : ret;
}

int ctm_rfile_lock(struct file *f, int cmd, struct file_lock *fl)
{
	struct file_lock_core *l = ctm_lock_core(fl);
	bool ofd = l->flc_flags & FL_OFDLCK;
	struct ctm_rw_lock w = {
		.kind = cpu_to_le16(ofd ? CTM_RW_LOCK_OFD : CTM_RW_LOCK_POSIX),
		.cmd = cpu_to_le16(cmd == F_GETLK ? CTM_RW_LOCK_GET :
				   cmd == F_SETLKW ? CTM_RW_LOCK_WAIT : CTM_RW_LOCK_SET),
		.type = cpu_to_le16(l->flc_type),
	};
	bool locking = !ofd && cmd != F_GETLK && l->flc_type != F_UNLCK;
	int ret;

	if (cmd != F_GETLK && cmd != F_SETLK && cmd != F_SETLKW)
		return -EINVAL;
	/* The claim comes before the lock, because the caller may be killed while it waits. */
	ret = ofd ? 0 : current_number(f, locking);
	if (ret < 0)
		return ret;
	w.owner = cpu_to_le32(ret);
	if (locking)
		WRITE_ONCE(ctm_rnode_of(f)->locks, true);
	put_range(&w, f, fl);
	ret = send_lock_op(f, &w, fl);
	/* Another thread may have ended the claim meanwhile, by closing a duplicate descriptor. */
	if (locking && !ret)
		add_claim(f, le32_to_cpu(w.owner), GFP_KERNEL_ACCOUNT | __GFP_NOFAIL);
	/* If it has closed the last one, no flush will end the claim. */
	if (locking && !iterate_fd(current->files, 0, is_file, f))
		ctm_rfile_flush(f, current->files);
	return ret;
}

int ctm_rfile_flock(struct file *f, int cmd, struct file_lock *fl)
{
	struct file_lock_core *l = ctm_lock_core(fl);
	struct ctm_rw_lock w = {
		.kind = cpu_to_le16(CTM_RW_LOCK_FLOCK),
		.cmd = cpu_to_le16(cmd == F_SETLKW ? CTM_RW_LOCK_WAIT : CTM_RW_LOCK_SET),
		.type = cpu_to_le16(l->flc_type),
		.end = cpu_to_le64(OFFSET_MAX),
	};

	return send_lock_op(f, &w, fl);
}

/*
 * Closing a descriptor releases the process's POSIX locks on the file. The home node is told before
 * close(2) returns. On exit it is told before the parent is notified, provided that it answers.
 */
int ctm_rfile_flush(struct file *f, fl_owner_t id)
{
	struct ctm_rnode *n = ctm_rnode_of(f);
	struct ctm_rhost *host = n->host;
	struct ctm_rw_lock w = {
		.kind = cpu_to_le16(CTM_RW_LOCK_POSIX),
		.cmd = cpu_to_le16(CTM_RW_LOCK_SET),
		.type = cpu_to_le16(F_UNLCK),
		.owner = cpu_to_le32(end_claim(f, id)),
		.end = cpu_to_le64(OFFSET_MAX),
	};
	struct ctm_rop *op;

	if (!w.owner || !READ_ONCE(host->live) || READ_ONCE(host->stop))
		return 0;
	/* A regular file may be locked through another descriptor; other types rarely are. */
	if (!S_ISREG(file_inode(f)->i_mode) && !READ_ONCE(n->locks))
		return 0;
	ctm_rnode_unmapped(n);
	op = new_op(f, &w, false);
	if (!op)
		return 0;
	if (current->flags & PF_EXITING) {
		op->nowait = true;
		/* If home does not answer, wait only once and not for each file. */
		if (!ctm_rop_start(host, op) && !READ_ONCE(host->silent) &&
		    !wait_for_completion_timeout(&op->done, msecs_to_jiffies(EXIT_MS)))
			WRITE_ONCE(host->silent, true);
	} else {
		ctm_rop_call(host, op, false);
	}
	ctm_rop_put(op);
	return 0;
}
