// SPDX-License-Identifier: GPL-2.0
/*
 * Shows the other tasks of a job's home in the job's /proc.
 *
 * Scripts wait for a program with "ps -p" or pgrep(1), and take over a lock if /proc/PID is
 * missing. The /proc of a capsule has only its own tasks. Probes therefore add a directory for each
 * pid that kill(2) would reach outside the job (lifecycle/kill.c), with the files that such
 * programs read. Any other name in it gives EACCES, as for a task of another user.
 *
 * Ordinary programs of the home find the pids of jobs in the same way. Their listings have a local
 * job's tasks already, under other numbers. So they get only the pids among their arguments:
 * "ps -p PID" lists all of /proc before it selects.
 *
 * Nothing is cached: each use asks the home. Each dentry holds a reference to the module.
 */
#include <linux/ctype.h>
#include <linux/file.h>
#include <linux/module.h>
#include <linux/pid_namespace.h>
#include <linux/proc_fs.h>
#include <linux/sched/task_stack.h>
#include <linux/seq_file.h>
#include <linux/slab.h>

#include "base/redirect.h"
#include "compat/compat.h"
#include "lifecycle/task_dirs.h"
#include "lifecycle/tasks.h"
#include "process/pids.h"

/* Positions in /proc. The kernel's own entries end at the first; see proc_pid_readdir(). */
#define OWN_END		(PID_MAX_LIMIT + 258)
#define OUTSIDE_FIRST	(2 * PID_MAX_LIMIT)
#define LIST_END	INT_MAX			/* lseek(2) accepts no more */
#define NO_PID		PID_MAX_LIMIT

enum kind {
	STAT, STATUS, STATM, COMM, CMDLINE, EXE, CWD, FD, TASK,		/* these have a name */
	PROCESS, THREAD, DESCRIPTOR, KINDS
};

/* The i_private of an inode. */
union entry_key {
	struct {
		u64 kind : 4;
		u64 thread : 1;		/* it is in /proc/PID/task */
		u64 target : 1;		/* it stands for the target of such a link */
		u64 pid : 23;
		u64 number : 32;	/* of a descriptor; for a THREAD, the pid of its process */
	};
	void *private;
};

static const struct {
	const char *name;
	umode_t mode;
	enum ctm_tasks_what what;	/* gives its contents */
} kinds[KINDS] = {
	[STAT]		= { "stat",	S_IFREG | 0444, CTM_TASKS_INFO },
	[STATUS]	= { "status",	S_IFREG | 0444, CTM_TASKS_INFO },
	[STATM]		= { "statm",	S_IFREG | 0444, CTM_TASKS_INFO },
	[COMM]		= { "comm",	S_IFREG | 0444, CTM_TASKS_INFO },
	[CMDLINE]	= { "cmdline",	S_IFREG | 0444, CTM_TASKS_COMMAND },
	[EXE]		= { "exe",	S_IFLNK | 0777, CTM_TASKS_PROGRAM },
	[CWD]		= { "cwd",	S_IFLNK | 0777, CTM_TASKS_DIRECTORY },
	[FD]		= { "fd",	S_IFDIR | 0500, CTM_TASKS_FILES },
	[TASK]		= { "task",	S_IFDIR | 0555, CTM_TASKS_THREADS },
	[PROCESS]	= { NULL,	S_IFDIR | 0555, CTM_TASKS_EXISTS },
	[THREAD]	= { NULL,	S_IFDIR | 0555, CTM_TASKS_EXISTS },
	[DESCRIPTOR]	= { NULL,	S_IFLNK,	CTM_TASKS_FILE },
};

static union entry_key key_of(const struct inode *inode)
{
	return (union entry_key){ .private = inode->i_private };
}

static struct ctm_tasks_answer *ask_contents(union entry_key k)
{
	return ctm_tasks_ask(kinds[k.kind].what, k.pid, k.number, k.thread ? CTM_TASKS_THREAD : 0);
}

/* ---- callers and pids ---- */

/* Does the current task look at the /proc of its own namespace? */
static bool is_own_proc(struct super_block *sb)
{
	return proc_pid_ns(sb) == task_active_pid_ns(current) &&
	       proc_sb_info(sb)->hide_pid == HIDEPID_OFF;
}

static bool is_member(void)
{
	struct ctm_process *p;
	bool ret;

	rcu_read_lock();
	p = ctm_pids_job_of(current);
	ret = p && ctm_shares_home_pids(p);
	rcu_read_unlock();
	return ret;
}

/* Its job is not registered yet, so it can ask nobody. It gets whatever the job had open. */
static bool is_restorer(struct super_block *sb)
{
	return is_own_proc(sb) && proc_pid_ns(sb)->level && !is_member() &&
	       current_user_ns() == &init_user_ns &&
	       cap_raised(current_cred()->cap_permitted, CAP_CHECKPOINT_RESTORE);
}

static bool reopens(struct super_block *sb)
{
	return is_restorer(sb) && task_pt_regs(current)->r9 == CTM_OUTSIDE_RESTORER;
}

/* Is the current task a member, and @nr not one of its job's pids? */
static bool is_outside(u32 nr)
{
	struct ctm_process *p;
	bool ret;

	rcu_read_lock();
	p = ctm_pids_job_of(current);
	ret = p && ctm_shares_home_pids(p) && !find_vpid(nr) && !ctm_has_used_pid(p, nr);
	rcu_read_unlock();
	return ret;
}

/* The same for an ordinary program. */
static bool is_outside_for_program(u32 nr)
{
	bool ret;

	rcu_read_lock();
	ret = ctm_tasks_caller_is_program() && !find_vpid(nr);
	rcu_read_unlock();
	return ret;
}

/* An outside task must not pass for a child of a member, or for a part of its group or session. */
static u32 unambiguous(u32 nr)
{
	return !nr || is_outside(nr) || is_outside_for_program(nr) ? nr : NO_PID;
}

/* In a job, 1 is the keeper. "pkill -P $PPID" must not reach all daemons. */
static u32 parent_of(const struct ctm_task_info *t)
{
	return t->parent == 1 ? 0 : unambiguous(t->parent);
}

/* Return the number that @name spells in the way of /proc, or -1. */
static long number_of(const char *name)
{
	unsigned int n;

	if (!isdigit(name[0]) || !isdigit(name[strlen(name) - 1]) || (name[0] == '0' && name[1]) ||
	    kstrtouint(name, 10, &n))
		return -1;
	return n <= INT_MAX ? (long)n : -1;
}

/* ---- files; proc(5) has their formats ---- */

static const char *state_of(const struct ctm_task_info *t)
{
	static const char *const names[] = {
		"R (running)", "S (sleeping)", "D (disk sleep)", "T (stopped)", "t (tracing stop)",
		"X (dead)", "Z (zombie)", "P (parked)", "I (idle)",
	};

	return names[t->state < ARRAY_SIZE(names) ? t->state : 1];
}

static u64 ticks(u64 ns)
{
	return ns / (NSEC_PER_SEC / USER_HZ);
}

/* It has no terminal, because the job's own have the same numbers. */
static void show_stat(struct seq_file *m, u32 pid, const struct ctm_task_info *t)
{
	seq_printf(m, "%u (%s) %c %u %u %u 0 -1 %u 0 0 0 0 %llu %llu 0 0 %d %d %u 0 %llu %llu %llu",
		   pid, t->comm, state_of(t)[0], parent_of(t), unambiguous(t->group),
		   unambiguous(t->session), t->flags, ticks(t->user_ns), ticks(t->system_ns),
		   20 + t->nice, t->nice, t->threads, ticks(t->start_ns), t->size << PAGE_SHIFT,
		   t->resident);
	seq_printf(m, " %llu 0 0 0 0 0 0 0 0 0 0 0 0 %d 0 0 0 0 0 0 0 0 0 0 0 0 0 0\n", U64_MAX,
		   SIGCHLD);
}

static void show_status(struct seq_file *m, u32 pid, const struct ctm_task_info *t)
{
	seq_puts(m, "Name:\t");
	seq_escape_str(m, t->comm, ESCAPE_SPACE | ESCAPE_SPECIAL, "\n\\");
	seq_printf(m, "\nState:\t%s\nTgid:\t%u\nPid:\t%u\nPPid:\t%u\n", state_of(t), t->tgid, pid,
		   parent_of(t));
	seq_printf(m, "Uid:\t%u\t%u\t%u\t%u\n", t->uid[0], t->uid[1], t->uid[2], t->uid[3]);
	seq_printf(m, "Gid:\t%u\t%u\t%u\t%u\n", t->gid[0], t->gid[1], t->gid[2], t->gid[3]);
	if (t->size)
		seq_printf(m, "VmSize:\t%8llu kB\nVmRSS:\t%8llu kB\n", t->size << (PAGE_SHIFT - 10),
			   t->resident << (PAGE_SHIFT - 10));
	seq_printf(m, "Threads:\t%u\n", t->threads);
}

static int show_command(struct seq_file *m, union entry_key k)
{
	struct ctm_tasks_answer *a;

	do {
		a = ask_contents(k);
		if (IS_ERR(a))
			return PTR_ERR(a) == -ENOENT ? -ESRCH : PTR_ERR(a);
		seq_write(m, a->data, a->len);
		k.number = a->next > k.number ? a->next : 0;
		kvfree(a);
	} while (k.number && !seq_has_overflowed(m));
	return 0;
}

static int show_file(struct seq_file *m, void *unused)
{
	union entry_key k = { .private = m->private };
	struct ctm_tasks_answer *a;

	/* The restorer only needs a position behind the start. The image has the unread text. */
	if (is_restorer(file_inode(m->file)->i_sb)) {
		seq_putc(m, '\n');
		return 0;
	}
	if (k.kind == CMDLINE)
		return show_command(m, k);
	a = ask_contents(k);
	if (IS_ERR(a))
		return PTR_ERR(a) == -ENOENT ? -ESRCH : PTR_ERR(a);
	if (k.kind == STAT)
		show_stat(m, k.pid, &a->task);
	else if (k.kind == STATUS)
		show_status(m, k.pid, &a->task);
	else if (k.kind == STATM)
		seq_printf(m, "%llu %llu %llu 0 0 0 0\n", a->task.size, a->task.resident,
			   a->task.shared);
	else
		seq_printf(m, "%s\n", a->task.comm);
	kvfree(a);
	return 0;
}

static int open_file(struct inode *inode, struct file *f)
{
	if (f->f_mode & FMODE_WRITE || key_of(inode).target)
		return -EACCES;
	return single_open(f, show_file, inode->i_private);
}

static const struct file_operations file_operations = {
	.owner = THIS_MODULE,
	.open = open_file,
	.read = seq_read,
	.llseek = seq_lseek,
	.release = single_release,
};

static int refuse_change(struct ctm_idmap *idmap, struct dentry *dentry, struct iattr *attr)
{
	return -EPERM;
}

static const struct inode_operations file_inode_operations = { .setattr = refuse_change };

/* ---- links ---- */

static int read_link(struct dentry *dentry, char __user *to, int size)
{
	struct ctm_tasks_answer *a = ask_contents(key_of(d_inode(dentry)));
	int len;

	if (IS_ERR(a))
		return PTR_ERR(a);
	len = strnlen((char *)a->data, min_t(u32, a->len, size));
	if (copy_to_user(to, a->data, len))
		len = -EFAULT;
	kvfree(a);
	return len;
}

/*
 * The job follows the text of the link, so it reaches only what it could reach by that path. If the
 * target has no such path, the link NAME leads to .NAME, which answers stat(2) and nothing else.
 */
static const char *follow_link(struct dentry *dentry, struct inode *inode,
			       struct delayed_call *done)
{
	struct ctm_tasks_answer *a = dentry ? ask_contents(key_of(inode)) : ERR_PTR(-ECHILD);
	char *text;

	if (IS_ERR(a))
		return ERR_CAST(a);
	if (a->flags & CTM_TASKS_LEADS)
		text = kstrndup((char *)a->data, a->len, GFP_KERNEL_ACCOUNT);
	else
		text = kasprintf(GFP_KERNEL_ACCOUNT, ".%pd", dentry);
	if (text)
		set_delayed_call(done, kfree_link, text);
	kvfree(a);
	return text ?: ERR_PTR(-ENOMEM);
}

static const struct inode_operations link_operations = {
	.readlink = read_link,
	.get_link = follow_link,
	.setattr = refuse_change,
};

static int describe_target(struct ctm_idmap *idmap, const struct path *path, struct kstat *st,
			   u32 mask, unsigned int flags)
{
	struct ctm_tasks_answer *a;

	st->mode = S_IFREG;
	if (is_restorer(path->dentry->d_sb))
		return 0;
	a = ask_contents(key_of(d_inode(path->dentry)));
	if (IS_ERR(a))
		return PTR_ERR(a);
	st->ino = a->file.ino;
	st->size = a->file.size;
	st->dev = new_decode_dev(a->file.dev);
	st->rdev = new_decode_dev(a->file.rdev);
	st->mode = a->file.mode;
	st->nlink = a->file.nlink;
	st->uid = KUIDT_INIT(a->file.uid);
	st->gid = KGIDT_INIT(a->file.gid);
	st->blksize = PAGE_SIZE;
	kvfree(a);
	return 0;
}

static const struct inode_operations target_operations = {
	.getattr = describe_target,
	.setattr = refuse_change,
};

/* ---- listings ---- */

static bool emit_number(struct dir_context *ctx, enum ctm_tasks_what what, u32 number)
{
	char name[12];

	if (what == CTM_TASKS_LIST && !is_outside(number) && !is_outside_for_program(number))
		return true;
	return dir_emit(ctx, name, sprintf(name, "%u", number), 1,
			what == CTM_TASKS_FILES ? DT_LNK : DT_DIR);
}

/* Emit the rest of a list. The entry at position P of the list is at @first + P in @ctx. */
static int emit_list(struct dir_context *ctx, loff_t first, enum ctm_tasks_what what, u32 pid)
{
	while (ctx->pos < LIST_END) {
		u32 from = ctx->pos - first, i;
		struct ctm_tasks_answer *a = ctm_tasks_ask(what, pid, from, 0);
		/* The list of processes has two parts, each in the order of the pids. */
		u32 part = what == CTM_TASKS_LIST ? round_down(from, PID_MAX_LIMIT) : 0;
		bool full = false;

		if (IS_ERR(a))
			return PTR_ERR(a) == -ENOENT && !pid ? 0 : PTR_ERR(a);
		for (i = 0; !full && i < a->len / sizeof(u32); i++) {
			ctx->pos = first + part + ((u32 *)a->data)[i];
			full = !emit_number(ctx, what, ((u32 *)a->data)[i]);
		}
		if (!full)
			ctx->pos = a->next > from ? first + a->next : LIST_END;
		kvfree(a);
		if (full)
			break;
		if (signal_pending(current))
			return restart_syscall();
	}
	return 0;
}

/* Return the start of the current task's arguments, one in each line, for kfree(), or NULL. */
static char *copy_arguments(void)
{
	unsigned long start = READ_ONCE(current->mm->arg_start);
	size_t len = min(READ_ONCE(current->mm->arg_end) - start, PAGE_SIZE - 1);
	char *text = kzalloc(len + 1, GFP_KERNEL_ACCOUNT);

	if (!text)
		return NULL;
	len -= copy_from_user(text, (const char __user *)start, len);
	while (len--)
		text[len] = text[len] ?: '\n';
	return text;
}

/* Return the smallest number in @text that is at least @from, or NO_PID. */
static u32 next_number(const char *text, u32 from)
{
	u32 best = NO_PID, n;

	while (*text) {
		for (n = 0; isdigit(*text); text++)
			n = min_t(u32, n * 10 + *text - '0', NO_PID);
		if (n >= from)
			best = min(best, n);
		text += !!*text;
	}
	return best;
}

/* Emit each number in @text that is the pid of a job's process. */
static int emit_arguments(struct dir_context *ctx, const char *text)
{
	u32 nr = max_t(loff_t, ctx->pos - OUTSIDE_FIRST, 2);
	struct ctm_tasks_answer *a;
	bool is_process;

	for (; (nr = next_number(text, nr)) < NO_PID; nr++) {
		ctx->pos = OUTSIDE_FIRST + nr;
		cond_resched();
		if (fatal_signal_pending(current))
			return -EINTR;
		if (!is_outside_for_program(nr))
			continue;
		a = ctm_tasks_ask(CTM_TASKS_EXISTS, nr, 0, 0);
		if (a == ERR_PTR(-ENOENT))
			continue;
		if (IS_ERR(a))
			return PTR_ERR(a);
		is_process = a->task.tgid == nr;
		kvfree(a);
		if (is_process && !emit_number(ctx, CTM_TASKS_EXISTS, nr))
			return 0;
	}
	ctx->pos = LIST_END;
	return 0;
}

static int list_directory(struct file *f, struct dir_context *ctx)
{
	union entry_key k = key_of(file_inode(f));
	unsigned int i, names = k.thread ? TASK : TASK + 1;

	if (!dir_emit_dots(f, ctx))
		return 0;
	if (k.kind == FD || k.kind == TASK)
		return emit_list(ctx, 2, kinds[k.kind].what, k.pid);
	for (; ctx->pos - 2 < names; ctx->pos++) {
		i = ctx->pos - 2;
		if (!dir_emit(ctx, kinds[i].name, strlen(kinds[i].name), 1, S_DT(kinds[i].mode)))
			break;
	}
	return 0;
}

static const struct file_operations directory_operations = {
	.owner = THIS_MODULE,
	.read = generic_read_dir,
	.iterate_shared = list_directory,
	.llseek = default_llseek,
};

/* ---- lookups ---- */

/* Check that the entry of @inode exists, and give it its owner and mode. */
static int refresh_inode(struct inode *inode)
{
	union entry_key k = key_of(inode);
	umode_t mode = kinds[k.kind].mode;
	struct ctm_tasks_answer *a;
	int err = 0;

	if (k.target || reopens(inode->i_sb))
		return 0;
	a = ctm_tasks_ask(k.kind == DESCRIPTOR ? CTM_TASKS_FILE : CTM_TASKS_EXISTS, k.pid, k.number,
			  0);
	if (IS_ERR(a))
		return PTR_ERR(a);
	if (k.kind == THREAD && a->task.tgid != k.number)
		err = -ENOENT;
	if (k.kind == DESCRIPTOR)
		mode |= (a->flags & CTM_TASKS_READS ? 0500 : 0) |
			(a->flags & CTM_TASKS_WRITES ? 0300 : 0);
	inode->i_mode = mode;
	inode->i_uid = KUIDT_INIT(a->task.uid[1]);
	inode->i_gid = KGIDT_INIT(a->task.gid[1]);
	kvfree(a);
	return err;
}

/* Gets 0 only if the name now belongs to a member, because the kernel then unhashes the dentry. */
static int revalidate(CTM_REVALIDATE_PARAMS)
{
	union entry_key k;
	bool own;

	if (flags & LOOKUP_RCU)
		return -ECHILD;
	k = key_of(d_inode(dentry));
	rcu_read_lock();
	own = k.kind == PROCESS && find_pid_ns(k.pid, proc_pid_ns(dentry->d_sb));
	rcu_read_unlock();
	return own ? 0 : refresh_inode(d_inode(dentry)) ?: 1;
}

static int never_cache(const struct dentry *dentry)
{
	return 1;
}

static void release_dentry(struct dentry *dentry)
{
	module_put(THIS_MODULE);
}

static const struct dentry_operations dentry_operations = {
	.d_revalidate = revalidate,
	.d_delete = never_cache,
	.d_release = release_dentry,
};

bool ctm_is_of_outside_task(const struct dentry *dentry)
{
	return dentry->d_op == &dentry_operations;
}

static const struct inode_operations directory_inode_operations;

static struct inode *make_inode(struct super_block *sb, union entry_key k)
{
	struct inode *inode = new_inode(sb);

	if (!inode)
		return NULL;
	inode->i_private = k.private;
	inode->i_ino = get_next_ino();
	inode->i_mode = k.target ? S_IFREG : kinds[k.kind].mode;
	inode->i_uid = current_fsuid();
	inode->i_gid = current_fsgid();
	simple_inode_init_ts(inode);
	if (S_ISDIR(inode->i_mode)) {
		inode->i_op = &directory_inode_operations;
		inode->i_fop = &directory_operations;
	} else if (S_ISREG(inode->i_mode)) {
		inode->i_op = k.target ? &target_operations : &file_inode_operations;
		inode->i_fop = &file_operations;
	} else {
		inode->i_op = &link_operations;
	}
	return inode;
}

/* The caller keeps the module loaded. */
static int add_entry(struct dentry *dentry, union entry_key k)
{
	struct inode *inode = make_inode(dentry->d_sb, k);
	int err = inode ? refresh_inode(inode) : -ENOMEM;

	if (err) {
		iput(inode);
		return err;
	}
	__module_get(THIS_MODULE);
	spin_lock(&dentry->d_lock);
	dentry->d_op = &dentry_operations;
	dentry->d_flags |= DCACHE_OP_REVALIDATE | DCACHE_OP_DELETE;
	spin_unlock(&dentry->d_lock);
	d_add(dentry, inode);
	return 0;
}

static int add_named_entry(struct dentry *dentry, union entry_key k)
{
	struct ctm_tasks_answer *a;

	k.number = 0;
	for (k.kind = 0; k.kind < (k.thread ? TASK : TASK + 1); k.kind++)
		if (!strcmp(dentry->d_name.name + k.target, kinds[k.kind].name) &&
		    (!k.target || S_ISLNK(kinds[k.kind].mode)))
			return add_entry(dentry, k);
	a = ctm_tasks_ask(CTM_TASKS_EXISTS, k.pid, 0, 0);
	if (IS_ERR(a))
		return PTR_ERR(a);
	kvfree(a);
	return -EACCES;
}

static struct dentry *look_up(struct inode *dir, struct dentry *dentry, unsigned int flags)
{
	union entry_key k = key_of(dir);
	long number;

	k.target = k.kind != TASK && dentry->d_name.name[0] == '.';
	number = number_of(dentry->d_name.name + k.target);
	if (k.kind != FD && k.kind != TASK)
		return ERR_PTR(add_named_entry(dentry, k));
	if (number < 0 || (k.kind == TASK && number >= PID_MAX_LIMIT))
		return ERR_PTR(-ENOENT);
	if (k.kind == FD)
		k = (union entry_key){ .kind = DESCRIPTOR, .target = k.target, .pid = k.pid,
				       .number = number };
	else
		k = (union entry_key){ .kind = THREAD, .thread = 1, .pid = number,
				       .number = k.pid };
	return ERR_PTR(add_entry(dentry, k));
}

static const struct inode_operations directory_inode_operations = {
	.lookup = look_up,
	.setattr = refuse_change,
};

/* ---- the probes ---- */

/* Runs in place of proc_root_lookup(). */
static long look_up_instead(struct inode *dir, struct dentry *dentry, unsigned int flags)
{
	union entry_key k = { .kind = PROCESS, .pid = number_of(dentry->d_name.name) };

	return ctm_redirect_end(add_entry(dentry, k));
}

static int on_lookup(struct kprobe *kp, struct pt_regs *regs)
{
	const struct dentry *dentry = (const struct dentry *)regs->si;
	long nr = is_own_proc(dentry->d_sb) ? number_of(dentry->d_name.name) : -1;

	return nr > 1 && nr < PID_MAX_LIMIT &&
	       (is_outside(nr) || is_outside_for_program(nr) || reopens(dentry->d_sb)) &&
	       ctm_redirect(regs, look_up_instead);
}
NOKPROBE_SYMBOL(on_lookup);

/* Runs in place of proc_root_readdir(), after that has listed all that it knows. */
static long list_instead(struct file *f, struct dir_context *ctx)
{
	ctx->pos = max_t(loff_t, ctx->pos, OUTSIDE_FIRST);
	return ctm_redirect_end(emit_list(ctx, OUTSIDE_FIRST, CTM_TASKS_LIST, 0));
}

/* pgrep(1) looks for the pid of its file in the listing, and ignores all others. */
static bool has_pid_file(const char *arguments)
{
	static const char *const programs[] = { "pgrep", "pkill", "pidwait" };
	const char *at = arguments;

	if (match_string(programs, ARRAY_SIZE(programs), current->comm) < 0)
		return false;
	while ((at = strstr(at, "\n-")) && !str_has_prefix(at, "\n--\n")) {
		at += 2;
		if (str_has_prefix(at, "-pidfile") || at[strspn(at, "acefilnovwxL")] == 'F')
			return true;
	}
	return false;
}

/* The same for an ordinary program. */
static long list_arguments_instead(struct file *f, struct dir_context *ctx)
{
	char *text = copy_arguments();
	int err;

	if (text && has_pid_file(text)) {
		ctx->pos = max_t(loff_t, ctx->pos, OUTSIDE_FIRST + CTM_TASKS_JOBS_FIRST);
		err = emit_list(ctx, OUTSIDE_FIRST, CTM_TASKS_LIST, 0);
	} else {
		err = text ? emit_arguments(ctx, text) : -ENOMEM;
	}
	kfree(text);
	return ctm_redirect_end(err);
}

static int on_listing(struct kprobe *kp, struct pt_regs *regs)
{
	loff_t pos = ((const struct dir_context *)regs->si)->pos;

	if (pos < OWN_END || pos >= LIST_END ||
	    !is_own_proc(file_inode((struct file *)regs->di)->i_sb))
		return 0;
	if (ctm_tasks_caller_is_program())
		return current->mm && ctm_redirect(regs, list_arguments_instead);
	return is_member() && ctm_redirect(regs, list_instead);
}
NOKPROBE_SYMBOL(on_listing);

/* Return the pid that a system call is about, or 0. */
static pid_t subject_of(const struct pt_regs *args)
{
	switch ((u32)args->orig_ax) {
	case __NR_getpriority:
	case __NR_setpriority:
		return (int)args->di == PRIO_PROCESS ? args->si : 0;
	case __NR_ioprio_get:
	case __NR_ioprio_set:
		return (int)args->di == IOPRIO_WHO_PROCESS ? args->si : 0;
	}
	return args->di;
}

/* Runs in place of a call about another process. Programs take ESRCH for its end. */
static long get_id_instead(const struct pt_regs *args)
{
	struct ctm_tasks_answer *a = ctm_tasks_ask(CTM_TASKS_EXISTS, subject_of(args), 0, 0);
	u32 nr = args->orig_ax;
	long ret = -EPERM;

	if (IS_ERR(a))
		return ctm_redirect_end(PTR_ERR(a) == -ENOENT ? -ESRCH : PTR_ERR(a));
	if (nr == __NR_getsid || nr == __NR_getpgid)
		ret = unambiguous(nr == __NR_getsid ? a->task.session : a->task.group);
	else if (nr == __NR_getpriority)
		ret = nice_to_rlimit(clamp_t(long, a->task.nice, MIN_NICE, MAX_NICE));
	kvfree(a);
	return ctm_redirect_end(ret);
}

static int on_get_id(struct kprobe *kp, struct pt_regs *regs)
{
	pid_t nr = subject_of((const struct pt_regs *)regs->di);

	return nr > 1 && (is_outside(nr) || is_outside_for_program(nr)) &&
	       ctm_redirect(regs, get_id_instead);
}
NOKPROBE_SYMBOL(on_get_id);

/* killall(1) takes /proc/PID for a pidfd. After ENOSYS it uses kill(2). */
static long signal_instead(const struct pt_regs *args)
{
	return ctm_redirect_end(-ENOSYS);
}

static int on_signal(struct kprobe *kp, struct pt_regs *regs)
{
	struct file *f = fget(((const struct pt_regs *)regs->di)->di);
	bool outside = f && ctm_is_of_outside_task(f->f_path.dentry);

	if (f)
		fput(f);
	return outside && ctm_redirect(regs, signal_instead);
}
NOKPROBE_SYMBOL(on_signal);

CTM_DEFINE_REDIRECTS(redirects, CTM_PROBE("proc_root_lookup", on_lookup),
		     CTM_PROBE("proc_root_readdir", on_listing),
		     CTM_PROBE("__x64_sys_pidfd_send_signal", on_signal),
		     CTM_PROBE("__x64_sys_getpgid", on_get_id),
		     CTM_PROBE("__x64_sys_getsid", on_get_id),
		     CTM_PROBE("__x64_sys_getpriority", on_get_id),
		     CTM_PROBE("__x64_sys_setpriority", on_get_id),
		     CTM_PROBE("__x64_sys_ioprio_get", on_get_id),
		     CTM_PROBE("__x64_sys_ioprio_set", on_get_id),
		     CTM_PROBE("__x64_sys_sched_getaffinity", on_get_id),
		     CTM_PROBE("__x64_sys_sched_setaffinity", on_get_id),
		     CTM_PROBE("__x64_sys_sched_getscheduler", on_get_id));

int ctm_task_dirs_init(void)
{
	ctm_redirects_try(&redirects, "/proc", "ps in a job shows only that job");
	return 0;
}

void ctm_task_dirs_exit(void)
{
	ctm_redirects_unregister(&redirects);
}
