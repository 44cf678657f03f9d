// SPDX-License-Identifier: GPL-2.0
/*
 * A process that has closed a file of its home's own disk may open it again, so it must keep that
 * home. Reading the system's files does not count: every program does it, and a new home gets a
 * copy of /etc. At home, the module does not know local_paths, and goes by the owner and the mode.
 *
 * A process that has changed nothing there can lose nothing when its home crashes (p->synced).
 * What it writes in a temporary place is lost even after a sync (process/temporary.h).
 */
#include <linux/fdtable.h>
#include <linux/file.h>
#include <linux/fs.h>
#include <linux/fs_struct.h>
#include <linux/mount.h>
#include <linux/namei.h>
#include <linux/sched/task_stack.h>
#include <linux/uaccess.h>
#include <linux/unistd.h>

#include "compat/compat.h"
#include "dump/file_id.h"
#include "migrate/home_calls.h"
#include "migrate/home_disk.h"
#include "process/format.h"
#include "process/temporary.h"
#include "process/vanished.h"
#include "remote/homefs.h"
#include "remote/journal.h"

static bool is_homes(struct ctm_process *p, const struct super_block *sb)
{
	if (!ctm_process_is_home(p))
		return ctm_fs_view(sb);
	return ctm_fs_holds_files(sb) && !ctm_fs_shared(sb);
}

static void note_use(struct ctm_process *p, bool changes)
{
	if (changes && ctm_process_is_home(p))
		WRITE_ONCE(p->synced, false);
	if (READ_ONCE(p->flags) & CTM_ADOPT_USED_DISK || ctm_is_rehomed(p->gpid))
		return;
	ctm_process_add_flags(p, CTM_ADOPT_USED_DISK);
}

/* Runs under RCU. The root itself counts, because a program may list its working directory. */
static bool is_in_etc(const struct dentry *d)
{
	while (!IS_ROOT(d) && !IS_ROOT(READ_ONCE(d->d_parent)))
		d = READ_ONCE(d->d_parent);
	return IS_ROOT(d) || !strcmp(READ_ONCE(d->d_name.name), "etc");
}

static bool is_system_file(const struct file *f)
{
	const struct inode *inode = file_inode(f);

	if (ctm_fs_view(inode->i_sb))
		return is_in_etc(f->f_path.dentry);
	return uid_eq(inode->i_uid, GLOBAL_ROOT_UID) && !(inode->i_mode & 0002);
}

/* Runs under RCU. A probe cannot look /tmp up, so any public sticky directory counts. */
static bool is_below_public(const struct dentry *d)
{
	const struct inode *dir;

	while (!IS_ROOT(d)) {
		d = READ_ONCE(d->d_parent);
		dir = d_inode_rcu(d);
		if (dir && (dir->i_mode & 01733) == 01733)
			return true;
	}
	return false;
}

static bool is_temporary(const struct dentry *name)
{
	bool ret;

	rcu_read_lock();
	ret = name->d_sb->s_magic == TMPFS_MAGIC || is_below_public(name);
	rcu_read_unlock();
	return ret;
}

static bool is_on_first_home(struct ctm_process *p, const struct inode *inode)
{
	return inode && inode->i_nlink && ctm_process_is_home(p) && is_homes(p, inode->i_sb) &&
	       !ctm_is_rehomed(p->gpid);
}

static void note_needed(struct ctm_process *p, const struct dentry *name)
{
	if (is_on_first_home(p, d_inode(name)) && is_temporary(name))
		ctm_journal_note_input(p, d_inode(name));
}

static void note_file(struct ctm_process *p, const struct dentry *name, const struct inode *inode,
		      const struct path *path, bool anew)
{
	if (!is_on_first_home(p, inode))
		return;
	if (is_temporary(name)) {
		ctm_temporary_add(p, inode);
		ctm_vanished_note_made(p, name, anew);
	}
	if (ctm_fs_disk(inode->i_sb) && !S_ISSOCK(inode->i_mode))
		ctm_temporary_add_lasting(p, inode, path);
}

/* For open(2), ctm_home_disk_open() follows, and has the flags. */
void ctm_home_disk_name(struct ctm_process *p, const struct dentry *name, const struct inode *inode)
{
	u32 call = task_pt_regs(current)->orig_ax;

	note_file(p, name, inode, NULL,
		  call != __NR_open && call != __NR_openat && call != __NR_openat2);
}

/* ctm_home_disk_name() gets no mount, and so no path. */
void ctm_home_disk_mkdir(struct ctm_process *p, const struct path *parent, struct dentry *name)
{
	const struct super_block *sb = name->d_sb;

	if (ctm_process_is_home(p) && is_homes(p, sb) && ctm_fs_disk(sb) &&
	    !ctm_is_rehomed(p->gpid) && !ctm_temporary_is_subtree(p, name))
		ctm_temporary_add_place(p, &(struct path){ .mnt = parent->mnt, .dentry = name });
}

/* A process inherits its log. A restore opens it by its path, and a script as /dev/stderr. */
static bool is_log(const struct ctm_process *p, const struct file *f)
{
	return f->f_mode & FMODE_WRITE && (f->f_flags & O_APPEND || !(f->f_mode & FMODE_CREATED)) &&
	       ctm_is_log_of(p->gpid, f->f_path.dentry);
}

void ctm_home_disk_open(struct ctm_process *p, const struct file *f)
{
	bool changes = f->f_mode & (FMODE_WRITE | FMODE_CREATED) || f->f_flags & O_TRUNC;
	const struct inode *inode = file_inode(f);

	if (is_log(p, f))
		return;
	if ((S_ISREG(inode->i_mode) || S_ISDIR(inode->i_mode) ||
	     (S_ISFIFO(inode->i_mode) && changes)) &&
	    is_homes(p, inode->i_sb) && (changes || !is_system_file(f)))
		note_use(p, changes);
	if (S_ISREG(inode->i_mode) && f->f_mode & FMODE_WRITE)
		note_file(p, f->f_path.dentry, inode, &f->f_path, f->f_flags & (O_TRUNC | O_EXCL));
	else
		note_needed(p, f->f_path.dentry);
}

/* @path may be "" if it is not known. */
static void note_lost(struct ctm_process *p, const char *path)
{
	ctm_process_add_flags(p, CTM_ADOPT_FILE_LOSS);
	pr_warn_ratelimited("continuum: process %s: it cannot use a path of its former home%s%*pE\n",
			    ctm_gpid_string(p->gpid), *path ? ": " : "", (int)strlen(path), path);
}

/* An open of /dev/null with O_CREAT gets here too. Runs under RCU. */
void ctm_home_disk_change(struct ctm_process *p, const struct vfsmount *mnt)
{
	const char *top = READ_ONCE(mnt->mnt_root->d_name.name);

	if (!is_homes(p, mnt->mnt_sb) || (ctm_fs_view(mnt->mnt_sb) && !strcmp(top, "dev")))
		return;
	if (ctm_is_rehomed(p->gpid) && !strcmp(top, "shm"))	/* it is read-only */
		note_lost(p, "/dev/shm");
	/* ctm_home_disk_open() follows, and can tell the log from other files. */
	if (ctm_process_is_home(p) && ctm_in_open_call())
		WRITE_ONCE(p->synced, false);
	else
		note_use(p, true);
}

/* ---- paths of a former home ---- */

#define NAME_ROOM	256
#define JVM_COUNTERS	"/tmp/hsperfdata_"	/* only jstat and similar tools need them */
#define ENVIRONMENT_MAX	SZ_32K		/* a probe does not search more */

/* What a system call does with its path. */
enum use { IGNORES, TESTS, READS, RUNS, MAKES, NEEDS };

/* A place in the program's memory. A fault ends the text, because the user could cause many. */
struct cursor {
	unsigned long at, end;
};

static char peek(struct cursor *c)
{
	char byte;

	if (c->at < c->end && !copy_from_user_nofault(&byte, (char __user *)c->at, 1))
		return byte;
	c->end = 0;
	return '\0';
}

/* Move @c past the bytes that it has in common with @text, and return the rest of that. */
static const char *skip_common(struct cursor *c, const char *text)
{
	for (; *text && peek(c) == *text; text++)
		c->at++;
	return text;
}

/* Move @c past the next NUL or @separator, and return which it was. */
static char skip_item(struct cursor *c, char separator)
{
	char byte;

	do {
		byte = peek(c);
		c->at++;
	} while (byte && byte != separator);
	return byte;
}

/* Is @path an item of the program's first @variable? */
static bool is_in_environment(const char *variable, const char *path)
{
	const struct mm_struct *mm = current->mm;
	struct cursor c = { mm->env_start, min(mm->env_end, mm->env_start + ENVIRONMENT_MAX) };
	const char *rest;

	while (c.end && *skip_common(&c, variable))
		skip_item(&c, '\0');
	do {
		rest = skip_common(&c, path);
		c.at += !*rest && peek(&c) == '/';
		if (rest > path && !*rest && strchr(":", peek(&c)))
			return true;
	} while (skip_item(&c, ':'));
	return false;
}

/* Return the slash before the first hidden name in @path, or NULL. */
static char *first_hidden(char *path)
{
	for (; (path = strstr(path, "/.")); path++)
		if (!strchr("./", path[2]))
			break;
	return path;
}

/* Programs search for the state of services, and can do without it. */
static bool may_be_optional(const char *path)
{
	static const char *const trees[] = {
		"/etc/", "/run/", "/var/run/", "/var/cache/", "/var/db/", "/var/lib/sss/",
		"/tmp/.java_pid", JVM_COUNTERS,
	};
	unsigned int i;

	for (i = 0; i < ARRAY_SIZE(trees); i++)
		if (str_has_prefix(path, trees[i]))
			return true;
	return !strcmp(path, "/tmp");
}

/* Shells and the dynamic linker test these by themselves. So does gcc, for its temporary files. */
static bool is_tested_anyway(const char *path)
{
	return !strcmp(path, "/var/tmp") || is_in_environment("LD_LIBRARY_PATH=", path) ||
	       is_in_environment("OLDPWD=", path) || is_in_environment("TMPDIR=", path);
}

/* cp(1) begins with O_PATH. */
static enum use use_of_open(unsigned int flags)
{
	return flags & (O_ACCMODE | O_CREAT | O_PATH) ? NEEDS : READS;
}

/* Classify the current system call. Unless it NEEDS its path, *@name is the address of that. */
static enum use use_of_call(unsigned long *name)
{
	const struct pt_regs *a = task_pt_regs(current);

	*name = a->di;
	switch ((u32)a->orig_ax) {
	case __NR_open:
		return use_of_open(a->si);
	case __NR_stat: case __NR_lstat: case __NR_access:
		return TESTS;
	case __NR_execve:
		return RUNS;
	case __NR_openat:
		*name = a->si;
		return use_of_open(a->dx);
	case __NR_newfstatat: case __NR_statx: case __NR_faccessat: case __NR_faccessat2:
		*name = a->si;
		return TESTS;
	case __NR_mkdir:
		return MAKES;
	case __NR_creat: case __NR_mkdirat: case __NR_chdir:
	case __NR_rename: case __NR_renameat: case __NR_renameat2:
	case __NR_link: case __NR_linkat: case __NR_symlink: case __NR_symlinkat:
		return NEEDS;
	}
	return IGNORES;
}

/* Like use_of_call(), but copy the path, or its start. */
static enum use describe_call(char path[NAME_ROOM])
{
	struct cursor name = { .end = TASK_SIZE_MAX };
	enum use use = use_of_call(&name.at);
	unsigned int i = 0;

	for (; use != IGNORES && use != NEEDS && i < NAME_ROOM - 1 && peek(&name); name.at++)
		path[i++] = peek(&name);
	path[i] = '\0';
	return use;
}

bool ctm_home_disk_is_lost(const struct ctm_process *p, const struct inode *link)
{
	return i_size_read(link) == sizeof(CTM_VIEW_FORMER_HOME) - 1 &&
	       ctm_inode_mtime(link).tv_sec == CTM_VIEW_FORMER_TIME && ctm_is_rehomed(p->gpid);
}

void ctm_home_disk_link(struct ctm_process *p, const struct inode *link)
{
	char path[NAME_ROOM];
	enum use use;

	if (!ctm_home_disk_is_lost(p, link) || READ_ONCE(p->flags) & CTM_ADOPT_FILE_LOSS)
		return;
	use = describe_call(path);
	if (use == NEEDS || (use == MAKES && !str_has_prefix(path, JVM_COUNTERS)))
		note_lost(p, path);
}

bool ctm_home_disk_searches(void)
{
	unsigned long name;
	enum use use = use_of_call(&name);

	return use == TESTS || use == READS || use == RUNS;
}

/* Return the mode or -errno. A link to the former home would lead here again and again. */
static int mode_of(const char *name)
{
	struct path found;
	int ret = kern_path(name, LOOKUP_NO_SYMLINKS, &found);

	if (ret)
		return ret;
	ret = d_inode(found.dentry)->i_mode;
	path_put(&found);
	return ret;
}

/* Would a directory with @mode have the name after @slash, if the original had it? */
static bool would_list(int mode, char *slash)
{
	if (mode & CTM_VIEW_FORMER_SOME)
		return false;
	return mode & (CTM_VIEW_FORMER_ALL | CTM_VIEW_FORMER_ABSENT) ||
	       first_hidden(slash) == slash ||
	       (str_has_prefix(slash, "/bin") && strchr("/", slash[4]));
}

/* Would the former home have refused @path too? @name is CTM_VIEW_FORMER_NAMES, followed by it. */
static bool was_absent(const char *name, char *path)
{
	char *slash = path + strlen(path);
	int mode;

	if (*path != '/' || slash - path == NAME_ROOM - 1 || strstr(path, "/../"))
		return false;
	mode = mode_of(name);
	if (mode >= 0)
		return mode & CTM_VIEW_FORMER_ABSENT;
	while (mode == -ENOENT && slash > path) {
		while (*--slash != '/')
			;
		*slash = '\0';
		mode = mode_of(name);
		*slash = '/';
	}
	return mode < 0 ? mode == -EACCES : would_list(mode, slash);
}

long ctm_home_disk_search(struct ctm_process *p)
{
	char name[sizeof(CTM_VIEW_FORMER_NAMES) + NAME_ROOM] = CTM_VIEW_FORMER_NAMES;
	char *path = name + strlen(name);
	enum use use = describe_call(path);

	if (was_absent(name, path))
		return -ENOENT;
	if (signal_pending(current))
		return restart_syscall();
	if (!may_be_optional(path) && !(use == TESTS && is_tested_anyway(path)))
		note_lost(p, path);
	return use == RUNS ? -ENODEV : first_hidden(path) ? -ENOENT : -ENOTCONN;
}

static int take_written(const void *result, struct file *f, unsigned int fd)
{
	if (!(f->f_mode & FMODE_WRITE))
		return 0;
	*(struct file **)result = get_file(f);
	return fd + 1;
}

/* The process's lock must not be taken under that of the descriptor table. */
static void note_inherited(struct ctm_process *p)
{
	struct file *f;
	int next = 0;

	while (!fatal_signal_pending(current) &&
	       (next = iterate_fd(current->files, next, take_written, &f))) {
		ctm_home_disk_open(p, f);
		fput(f);
		cond_resched();
	}
}

void ctm_home_disk_exec(struct ctm_process *p)
{
	struct path cwd;

	get_fs_pwd(current->fs, &cwd);
	note_needed(p, cwd.dentry);
	path_put(&cwd);
	if (!ctm_process_is_home(p) || !READ_ONCE(p->synced))
		return;
	note_inherited(p);
	if (ctm_home_calls_caught())
		return;
	note_use(p, true);
	if (!ctm_is_rehomed(p->gpid))
		ctm_temporary_add(p, NULL);
}
