// SPDX-License-Identifier: GPL-2.0
/*
 * F_GETLK for the members of a job.
 *
 * The kernel reports a holder outside the caller's PID namespace as pid 0. A program that passes
 * this to kill(2) signals its own process group. A job can signal all processes of its home
 * (lifecycle/kill.c), so it gets the pid that the holder knows for itself.
 *
 * FUSE cannot carry such a pid. The relay reports it separately, with CTM_HOMEFS_TASK.
 */
#include <linux/fs.h>

#include "base/redirect.h"
#include "process/pids.h"
#include "remote/file_internal.h"
#include "remote/homefs.h"
#include "remote/lock_query.h"

/* A task in test_range(). */
struct query {
	struct list_head list;
	const struct task_struct *task;
	pid_t holder;
};

static LIST_HEAD(queries);
static DEFINE_SPINLOCK(queries_lock);

int ctm_lock_set_range(struct file_lock *fl, const struct flock *asked, loff_t base)
{
	loff_t start, end = OFFSET_MAX;

	if (check_add_overflow(base, (loff_t)asked->l_start, &start))
		return -EOVERFLOW;
	if (start < 0 || (asked->l_len < 0 && start + asked->l_len < 0))
		return -EINVAL;
	if (asked->l_len > 0 && check_add_overflow(start, (loff_t)asked->l_len - 1, &end))
		return -EOVERFLOW;
	fl->fl_start = asked->l_len < 0 ? start + asked->l_len : start;
	fl->fl_end = asked->l_len < 0 ? start - 1 : end;
	return 0;
}

void ctm_lock_query_answer(const struct task_struct *t, pid_t holder)
{
	struct query *q;

	spin_lock(&queries_lock);
	list_for_each_entry(q, &queries, list)
		if (q->task == t)
			q->holder = holder;
	spin_unlock(&queries_lock);
}

static int prepare_lock(struct file *f, u32 cmd, const struct flock *asked, struct file_lock *fl)
{
	struct file_lock_core *l = ctm_lock_core(fl);
	bool from_end = asked->l_whence == SEEK_END;
	int err = from_end && ctm_fs_view(file_inode(f)->i_sb) ? ctm_homefs_refresh(f) : 0;

	l->flc_type = asked->l_type;
	l->flc_flags = FL_POSIX | (cmd == F_OFD_GETLK ? FL_OFDLCK : 0);
	l->flc_owner = cmd == F_OFD_GETLK ? (void *)f : current->files;
	l->flc_pid = current->tgid;
	l->flc_file = f;
	return err ?: ctm_lock_set_range(fl, asked, from_end ? i_size_read(file_inode(f)) :
					 asked->l_whence == SEEK_CUR ? f->f_pos : 0);
}

/* The tasks and locks of a remote host are not the home's. */
static pid_t pid_of_holder(const struct file_lock_core *l, pid_t reported)
{
	const struct ctm_process *p;
	pid_t nr;

	if (l->flc_flags & FL_OFDLCK)
		return -1;
	if (l->flc_pid <= 0)
		return l->flc_pid ?: reported;
	rcu_read_lock();
	p = ctm_process_under(current);
	nr = p && ctm_process_is_home(p) ? ctm_hlock_holder(l) : 0;
	nr = nr ?: pid_vnr(find_pid_ns(l->flc_pid, &init_pid_ns));
	rcu_read_unlock();
	return nr ?: reported;
}

static int test_range(struct file *f, struct file_lock *fl, struct flock *answer)
{
	struct file_lock_core *l = ctm_lock_core(fl);
	struct query q = { .task = current };
	int err;

	spin_lock(&queries_lock);
	list_add(&q.list, &queries);
	spin_unlock(&queries_lock);
	err = vfs_test_lock(f, fl);
	spin_lock(&queries_lock);
	list_del(&q.list);
	spin_unlock(&queries_lock);
	if (err)
		return err;
	answer->l_type = l->flc_type;
	if (l->flc_type == F_UNLCK)
		return 0;
	answer->l_pid = pid_of_holder(l, q.holder);
	answer->l_whence = SEEK_SET;
	answer->l_start = fl->fl_start;
	answer->l_len = fl->fl_end == OFFSET_MAX ? 0 : fl->fl_end - fl->fl_start + 1;
	return 0;
}

/* Runs in place of fcntl_getlk(). */
static int query_instead(struct file *f, unsigned int cmd, struct flock *flock)
{
	struct file_lock *fl = locks_alloc_lock();
	int err = fl ? prepare_lock(f, cmd, flock, fl) ?: test_range(f, fl, flock) : -ENOMEM;

	if (fl)
		locks_free_lock(fl);
	return ctm_redirect_end(err);
}

/* The kernel keeps the calls that are invalid, or ask about the caller's own lock. */
static int on_query(struct kprobe *kp, struct pt_regs *regs)
{
	const struct flock *asked = (const struct flock *)regs->dx;
	const struct ctm_process *p;
	bool shares;

	rcu_read_lock();
	p = ctm_process_under(current);
	shares = p && ctm_shares_home_pids(p);
	rcu_read_unlock();
	return shares && (asked->l_type == F_RDLCK || asked->l_type == F_WRLCK) &&
	       (u16)asked->l_whence <= SEEK_END && ((u32)regs->si == F_GETLK || !asked->l_pid) &&
	       ctm_redirect(regs, query_instead);
}
NOKPROBE_SYMBOL(on_query);

CTM_DEFINE_REDIRECTS(redirects, CTM_PROBE("fcntl_getlk", on_query));

int ctm_lock_query_init(void)
{
	ctm_redirects_try(&redirects, "F_GETLK", "jobs see other holders of locks as pid 0");
	return 0;
}

void ctm_lock_query_exit(void)
{
	ctm_redirects_unregister(&redirects);
}
