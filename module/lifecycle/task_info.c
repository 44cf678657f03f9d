// SPDX-License-Identifier: GPL-2.0
/*
 * Describes the tasks of this node to a job, which may run on another node.
 *
 * The files of /proc would give the same facts. But reading them takes locks that the task's owner
 * can hold for ever, and this code runs in the threads that serve RPCs.
 */
#include <linux/delay.h>
#include <linux/fdtable.h>
#include <linux/file.h>
#include <linux/highmem.h>
#include <linux/magic.h>
#include <linux/major.h>
#include <linux/pid_namespace.h>
#include <linux/sched/cputime.h>
#include <linux/sched/mm.h>

#include "compat/compat.h"
#include "lifecycle/task_info.h"
#include "process/clock.h"
#include "process/origin.h"
#include "process/pids.h"
#include "process/registry.h"

#define SCAN_MAX	(CTM_TASKS_DATA_MAX / sizeof(u32))	/* numbers for one answer */
#define COMMAND_MAX	SZ_8M		/* more than execve(2) accepts */
#define LOCK_TRIES	20
#define LOCK_PAUSE_MS	5

/* ---- who may see what ---- */

static bool is_dumpable(struct task_struct *t)
{
	bool ret;

	task_lock(t);
	ret = t->mm && ctm_task_dumpable(t, t->mm) == 1;
	task_unlock(t);
	return ret;
}

/* Its owner has all capabilities in a user namespace, and in those below it. */
static bool is_users(const struct user_namespace *ns, kuid_t uid)
{
	while (ns->level > 1)
		ns = ns->parent;
	return !ns->level || uid_eq(ns->owner, uid);
}

/* A stricter ptrace_may_access(), which is not exported. The caller holds RCU. */
static bool may_trace(struct task_struct *t, const struct ctm_tasks_call *c)
{
	const struct cred *cred = __task_cred(t);
	kuid_t uid = KUIDT_INIT(c->uid);
	kgid_t gid = KGIDT_INIT(c->gid);

	if (c->flags & (CTM_TASKS_CONFINED | CTM_TASKS_TRACER))
		return !(c->flags & CTM_TASKS_CONFINED);
	return uid_eq(cred->uid, uid) && uid_eq(cred->euid, uid) && uid_eq(cred->suid, uid) &&
	       gid_eq(cred->gid, gid) && gid_eq(cred->egid, gid) && gid_eq(cred->sgid, gid) &&
	       is_users(cred->user_ns, uid) && cap_isclear(cred->cap_permitted) &&
	       (t->exit_state || is_dumpable(t));
}

/* Restorers and dying copies are in no job, but have the name of one. The caller holds RCU. */
static bool is_in_capsule(struct pid *pid)
{
	/* The namespace's child_reaper may be a thread that has been freed. */
	struct task_struct *first =
		pid->level ? pid_task(find_pid_ns(1, pid->numbers[1].ns), PIDTYPE_PID) : NULL;

	return first && pid->numbers[1].ns->user_ns == &init_user_ns &&
	       str_has_prefix(first->comm, "keeper");
}

/* Return the task of @pid if the caller may know of it, or NULL. The caller holds RCU. */
static struct task_struct *visible_task(struct pid_namespace *ns, struct pid *pid,
					const struct ctm_tasks_call *c)
{
	struct task_struct *t = pid_task(pid, PIDTYPE_PID);

	if (!t || (ns->level ? t == READ_ONCE(ns->child_reaper) : is_in_capsule(pid)))
		return NULL;
	return c->flags & CTM_TASKS_HIDDEN && !may_trace(t, c) ? NULL : t;
}

/* ---- lists ---- */

static void add_number(struct ctm_tasks_answer *a, u32 number)
{
	memcpy(a->data + a->len, &number, sizeof(number));
	a->len += sizeof(number);
}

/* List the threads of the process @of, or all processes if that is NULL. */
static void list_tasks(struct pid_namespace *ns, struct task_struct *of,
		       const struct ctm_tasks_call *c, struct ctm_tasks_answer *a)
{
	unsigned int seen = 0;
	struct task_struct *t;
	struct pid *pid;
	int nr;

	rcu_read_lock();
	for (nr = c->number; (pid = idr_get_next(&ns->idr, &nr)) && seen++ < SCAN_MAX; nr++) {
		t = visible_task(ns, pid, c);
		if (t && (of ? same_thread_group(t, of) : thread_group_leader(t)))
			add_number(a, nr);
	}
	rcu_read_unlock();
	a->next = pid ? nr : 0;
}

/*
 * A deputy or a file server has the files and the working directory of its job. "fuser -k" in that
 * job would take it for another user of them. Only the sockets show, because the job has proxies.
 */
static bool serves_a_job(struct task_struct *t, const struct ctm_tasks_call *c)
{
	return str_has_prefix(t->comm, "continuum") && uid_eq(task_uid(t), KUIDT_INIT(c->uid));
}

/* The caller holds the lock of the table. */
static const struct file *visible_file(struct task_struct *t, const struct ctm_tasks_call *c,
				       u32 fd)
{
	const struct file *f = files_lookup_fd_locked(t->files, fd);

	return f && (S_ISSOCK(file_inode(f)->i_mode) || !serves_a_job(t, c)) ? f : NULL;
}

static void list_files(struct task_struct *t, const struct ctm_tasks_call *c,
		       struct ctm_tasks_answer *a)
{
	u32 count = files_fdtable(t->files)->max_fds, fd;
	u32 end = min_t(u64, count, (u64)c->number + SCAN_MAX);

	for (fd = c->number; fd < end; fd++)
		if (visible_file(t, c, fd))
			add_number(a, fd);
	a->next = end < count ? end : 0;
}

/* ---- links ---- */

/* Does the path of @inode mean the same to a job? It has its own terminals and its own /proc. */
static bool is_common(const struct inode *inode)
{
	return inode->i_sb->s_magic != PROC_SUPER_MAGIC &&
	       inode->i_sb->s_magic != DEVPTS_SUPER_MAGIC &&
	       !(S_ISCHR(inode->i_mode) && imajor(inode) == TTYAUX_MAJOR);
}

static int put_path(const struct path *path, struct ctm_tasks_answer *a)
{
	const struct inode *inode = d_inode(path->dentry);
	const char *text = d_path(path, (char *)a->data, PATH_MAX);

	if (IS_ERR(text))
		return PTR_ERR(text);
	if (text[0] == '/' && !d_unlinked(path->dentry) && is_common(inode))
		a->flags |= CTM_TASKS_LEADS;
	a->file = (struct ctm_task_file){
		.ino = inode->i_ino, .size = i_size_read(inode),
		.dev = new_encode_dev(inode->i_sb->s_dev), .rdev = new_encode_dev(inode->i_rdev),
		.mode = inode->i_mode, .nlink = inode->i_nlink,
		.uid = __kuid_val(inode->i_uid), .gid = __kgid_val(inode->i_gid),
	};
	a->len = strlen(text) + 1;
	memmove(a->data, text, a->len);
	return 0;
}

static int describe_file(const struct file *f, struct ctm_tasks_answer *a)
{
	if (!f)
		return -ENOENT;
	a->flags |= (f->f_mode & FMODE_READ ? CTM_TASKS_READS : 0) |
		    (f->f_mode & FMODE_WRITE ? CTM_TASKS_WRITES : 0);
	return put_path(file_user_path(f), a);
}

/* This takes no reference to a file, because a dump counts those. */
static int describe_files(struct task_struct *t, const struct ctm_tasks_call *c,
			  struct ctm_tasks_answer *a)
{
	int err = c->what == CTM_TASKS_FILE ? -ENOENT : 0;

	task_lock(t);
	if (t->files) {
		spin_lock(&t->files->file_lock);
		if (c->what == CTM_TASKS_FILE)
			err = describe_file(visible_file(t, c, c->number), a);
		else
			list_files(t, c, a);
		spin_unlock(&t->files->file_lock);
	}
	task_unlock(t);
	return err;
}

static int describe_program(struct task_struct *t, struct ctm_tasks_answer *a)
{
	struct file *f;
	int err;

	task_lock(t);
	f = t->mm && !(t->flags & PF_KTHREAD) ? ctm_mm_exe_file(t->mm) : NULL;
	task_unlock(t);
	err = describe_file(f, a);
	if (f)
		fput(f);
	return err;
}

static int describe_directory(struct task_struct *t, struct ctm_tasks_answer *a)
{
	struct path cwd;
	int err;

	if (!ctm_cwd_of(t, &cwd))
		return -ENOENT;
	err = put_path(&cwd, a);
	path_put(&cwd);
	return err;
}

/* A path of a task in a container would lead the job to another file. */
static bool has_usual_root(struct pid_namespace *ns, struct task_struct *t)
{
	struct task_struct *first = ctm_first_task(ns);
	bool ret;

	if (!first)
		return false;
	ret = ctm_same_root(t, first);
	put_task_struct(first);
	return ret;
}

/* ---- the command line ---- */

/* Append the memory in [@from, @to). A fault in anonymous memory waits only for the swap device. */
static void append_memory(struct mm_struct *mm, unsigned long from, unsigned long to,
			  struct ctm_tasks_answer *a)
{
	struct page *page;
	size_t n;

	while (from < to && a->len < CTM_TASKS_DATA_MAX &&
	       get_user_pages_remote(mm, from, 1, FOLL_ANON, &page, NULL) == 1) {
		n = min3(to - from, PAGE_SIZE - offset_in_page(from), CTM_TASKS_DATA_MAX - a->len);
		memcpy_from_page((char *)a->data + a->len, page, offset_in_page(from), n);
		put_page(page);
		a->len += n;
		from += n;
	}
}

/* After setproctitle(3), the line is one string that may go on in the environment. */
static void read_arguments(struct mm_struct *mm, u32 offset, struct ctm_tasks_answer *a)
{
	unsigned long start, end, env_end;

	spin_lock(&mm->arg_lock);
	start = mm->arg_start;
	end = mm->arg_end;
	env_end = mm->env_start == end ? mm->env_end : end;
	spin_unlock(&mm->arg_lock);
	append_memory(mm, start + offset, end, a);
	if (a->len == CTM_TASKS_DATA_MAX && offset < COMMAND_MAX) {
		a->next = offset + a->len;
	} else if (a->len && a->len == end - start && a->data[a->len - 1]) {
		append_memory(mm, end, env_end, a);
		a->len = min_t(size_t, a->len, strnlen((char *)a->data, a->len) + 1);
	}
}

/* Returns -EAGAIN while the memory map is locked, as in a long fork. */
static int describe_command(struct task_struct *t, u32 offset, struct ctm_tasks_answer *a)
{
	struct mm_struct *mm = get_task_mm(t);
	int tries;

	if (!mm)
		return 0;
	for (tries = LOCK_TRIES; tries && !mmap_read_trylock(mm); tries--)
		msleep(LOCK_PAUSE_MS);
	if (tries) {
		read_arguments(mm, offset, a);
		mmap_read_unlock(mm);
	}
	mmput_async(mm);
	return tries ? 0 : -EAGAIN;
}

/* ---- numbers ---- */

static void add_times(struct task_struct *t, struct ctm_task_info *info)
{
	u64 user, system;

	task_cputime_adjusted(t, &user, &system);
	info->user_ns += user;
	info->system_ns += system;
}

/* The caller holds RCU. */
static void describe_times(struct task_struct *t, bool thread, struct ctm_task_info *info)
{
	struct task_struct *each;

	if (thread) {
		add_times(t, info);
		return;
	}
	info->user_ns = READ_ONCE(t->signal->utime);
	info->system_ns = READ_ONCE(t->signal->stime);
	for_each_thread(t, each)
		add_times(each, info);
}

static void describe_memory(struct task_struct *t, struct ctm_task_info *info)
{
	task_lock(t);
	if (t->mm && !(t->flags & PF_KTHREAD)) {
		info->size = t->mm->total_vm;
		info->resident = get_mm_rss(t->mm);
		info->shared = info->resident - min_t(u64, info->resident,
						      get_mm_counter(t->mm, MM_ANONPAGES));
	}
	task_unlock(t);
}

static void describe_ids(const struct cred *cred, struct ctm_task_info *info)
{
	const kuid_t uids[] = { cred->uid, cred->euid, cred->suid, cred->fsuid };
	const kgid_t gids[] = { cred->gid, cred->egid, cred->sgid, cred->fsgid };
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(uids); i++) {
		info->uid[i] = __kuid_val(uids[i]);
		info->gid[i] = __kgid_val(gids[i]);
	}
}

/* The caller holds RCU, and has found @t under it. */
static void describe_task(struct pid_namespace *ns, struct task_struct *t, bool thread,
			  struct ctm_task_info *info)
{
	s64 mono, boot = 0;

	if (ns->level)		/* a job has its home's clocks on every node */
		ctm_clock_offsets(t, &mono, &boot);
	info->start_ns = t->start_boottime + boot;
	info->tgid = task_tgid_nr_ns(t, ns);
	info->parent = task_ppid_nr_ns(t, ns);
	info->group = task_pgrp_nr_ns(t, ns);
	info->session = task_session_nr_ns(t, ns);
	info->threads = get_nr_threads(t);
	info->flags = t->flags;
	info->nice = task_nice(t);
	info->state = task_state_index(t);
	get_task_comm(info->comm, t);
	describe_ids(__task_cred(t), info);
	describe_times(t, thread, info);
	describe_memory(t, info);
}

/* ---- the questions ---- */

static int answer_private(struct pid_namespace *ns, struct task_struct *t,
			  const struct ctm_tasks_call *c, struct ctm_tasks_answer *a)
{
	int err;

	if (c->what == CTM_TASKS_PROGRAM)
		err = describe_program(t, a);
	else if (c->what == CTM_TASKS_DIRECTORY)
		err = serves_a_job(t, c) ? -ENOENT : describe_directory(t, a);
	else
		err = describe_files(t, c, a);
	if (!has_usual_root(ns, t))
		a->flags &= ~CTM_TASKS_LEADS;
	/* Only now, because the task may have started a set-user-ID program meanwhile. */
	rcu_read_lock();
	if (!may_trace(t, c))
		err = -EACCES;
	rcu_read_unlock();
	return err;
}

static int answer_about(struct pid_namespace *ns, struct task_struct *t,
			const struct ctm_tasks_call *c, struct ctm_tasks_answer *a)
{
	switch (c->what) {
	case CTM_TASKS_EXISTS:
	case CTM_TASKS_INFO:
		return 0;
	case CTM_TASKS_COMMAND:
		return describe_command(t, c->number, a);
	case CTM_TASKS_THREADS:
		list_tasks(ns, t, c, a);
		return 0;
	case CTM_TASKS_PROGRAM:
	case CTM_TASKS_DIRECTORY:
	case CTM_TASKS_FILES:
	case CTM_TASKS_FILE:
		return answer_private(ns, t, c, a);
	}
	return -EINVAL;
}

int ctm_task_info_answer(struct pid_namespace *ns, const struct ctm_tasks_call *c,
			 struct ctm_tasks_answer *a)
{
	struct task_struct *t;
	bool closed;
	int err;

	if (c->what == CTM_TASKS_LIST) {
		list_tasks(ns, NULL, c, a);
		return 0;
	}
	rcu_read_lock();
	t = visible_task(ns, find_pid_ns(c->pid, ns), c);
	if (t) {
		get_task_struct(t);
		describe_task(ns, t, c->flags & CTM_TASKS_THREAD, &a->task);
		closed = c->flags & CTM_TASKS_CLOSED && !may_trace(t, c);
	}
	rcu_read_unlock();
	if (!t)
		return -ENOENT;
	err = closed && c->what != CTM_TASKS_EXISTS ? -EACCES : answer_about(ns, t, c, a);
	put_task_struct(t);
	return err;
}
