/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Restores per-process state: the process group, working directory and resource limits.
 */
#include "group.h"
#include "restore.h"
#include <asm/errno.h>
#include <asm/ioctls.h>
#include <asm/statfs.h>
#include <linux/magic.h>
#include <linux/openat2.h>
#include <linux/prctl.h>
#include <linux/stat.h>

#define READ_ONLY	1	/* ST_RDONLY */
#define OOM_ADJ		"oom_score_adj"
#define DUMP_FILTER	"coredump_filter"

/* Read a number from the file @path. */
static int proc_number(struct restore *r, const char *path, int base)
{
	long n, fd = restore_must(r, sys_open(path, O_RDONLY | O_CLOEXEC), "%s", path);
	char text[16], *p = text;
	int value = 0;

	n = restore_must(r, SYS(read, fd, text, sizeof(text) - 1), "%s", path);
	SYS(close, fd);
	text[n] = 0;
	for (p += *p == '-'; *p > ' '; p++)
		value = value * base + (*p <= '9' ? *p - '0' : *p - 'a' + 10);
	return text[0] == '-' ? -value : value;
}

void task_limits(struct restore *r)
{
	for (unsigned int i = 0; i < 16; i++)
		restore_must(r, SYS(prlimit64, 0, i, 0, &r->limits.lim[i]), "limit %u", i);
	r->oom_adj = proc_number(r, "/proc/self/" OOM_ADJ, 10);
	r->oom_min = r->oom_adj;
	r->dump_filter = proc_number(r, "/proc/self/" DUMP_FILTER, 16);
}

/*
 * The files of a non-dumpable process belong to root. In the view, the user controls the root
 * directory, so follow no symbolic link while the capability is raised.
 */
static void proc_set(struct restore *r, const char *name, long value, unsigned int cap, bool raise)
{
	struct open_how how = { .flags = O_WRONLY | O_CLOEXEC, .resolve = RESOLVE_NO_SYMLINKS };
	char path[64], text[24];
	size_t n = text_format(text, sizeof(text), "%ld", value);
	long fd;

	text_format(path, sizeof(path), "/proc/%u/%s", r->pid, name);
	fd = with_cap(r, CAP_DAC_OVERRIDE, SYS(openat2, AT_FDCWD, path, &how, sizeof(how)));
	restore_must(r, fd, "%s", path);
	restore_must(r, raise ? with_cap(r, cap, SYS(write, fd, text, n)) :
				retry_with_cap(r, cap, SYS(write, fd, text, n)), "%s: %ld", path, value);
	SYS(close, fd);
}

void task_loginuid(struct restore *r, __u32 tid, __u32 uid)
{
	char name[32];

	text_format(name, sizeof(name), "task/%u/loginuid", tid);
	proc_set(r, name, uid, CAP_AUDIT_CONTROL, false);
}

void task_dump_filter(struct restore *r, int value)
{
	if (value != r->dump_filter)
		proc_set(r, DUMP_FILTER, value, CAP_SYS_RESOURCE, false);
	r->dump_filter = value;			/* members cloned from now on inherit it */
}

/* A privileged write also sets the minimum. Members inherit the leader's values. */
static void oom_score_adj(struct restore *r, int value, int min)
{
	if (min > value)
		min = value;
	if (min != r->oom_min) {
		proc_set(r, OOM_ADJ, min, CAP_SYS_RESOURCE, true);
		r->oom_adj = min;
		r->oom_min = min;
	}
	if (value != r->oom_adj)
		proc_set(r, OOM_ADJ, value, CAP_SYS_RESOURCE, false);
	r->oom_adj = value;
}

static void limit_set(struct restore *r, unsigned int i, __u64 cur, __u64 max)
{
	typeof(r->limits.lim[0]) *now = &r->limits.lim[i];

	if (now->cur == cur && now->max == max)
		return;
	now->cur = cur;
	now->max = max;
	restore_must(r, retry_with_cap(r, CAP_SYS_RESOURCE, SYS(prlimit64, 0, i, now, 0)),
		     i == RLIMIT_NOFILE ? "limit %u (open files; see fs.nr_open)" : "limit %u", i);
}

/*
 * Let the restorer go as far as the program could, up to its hard limits. Sandboxes lower
 * RLIMIT_NPROC below the number of their tasks, so that limit is only raised for now.
 */
static void limits_prepare(struct restore *r)
{
	__u64 locked = r->rlimits->lim[RLIMIT_MEMLOCK].max, tasks = r->rlimits->lim[RLIMIT_NPROC].max;

	limit_set(r, RLIMIT_MEMLOCK, locked, locked);
	if (tasks > r->limits.lim[RLIMIT_NPROC].cur)
		limit_set(r, RLIMIT_NPROC, tasks, tasks);
}

/* For a process without a TREE record. */
static void group_enter(struct restore *r, __u32 pgid)
{
	bool leaderless = pgid > 1 && pgid != r->pid;

	if (leaderless)
		restore_must(r, with_cap(r, CAP_CHECKPOINT_RESTORE, group_open(pgid, CLONE_VM)),
			     "process group %u", pgid);
	restore_must(r, SYS(setpgid, 0, pgid), "process group %u", pgid);
	if (leaderless)
		group_close(pgid);
}

void task_take(struct restore *r, const struct ctm_rec_task *rec)
{
	if (rec->cwd_len >= CTM_PATH_MAX || rec->exe_len >= CTM_PATH_MAX)
		restore_fail(r, EBADMSG, "paths of the process");
	r->task = restore_keep(r, rec, sizeof(*rec) + rec->cwd_len + rec->exe_len);
	creds_member(r);
	oom_score_adj(r, rec->oom_score_adj, rec->oom_score_adj_min);
	/* The group must exist before a terminal is given to it. */
	if (!r->tree)
		group_enter(r, rec->pgid);
}

static __u64 cwd_inode(struct restore *r, const char *path)
{
	struct statx st;

	restore_must(r, SYS(statx, AT_FDCWD, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_INO, &st),
		     "working directory %s", path);
	return st.stx_ino;
}

/* The keeper has entered a directory before the freeze. Another one may have that path by now. */
static bool cwd_is_inherited(struct restore *r, const char *path)
{
	if (r->me)
		return text_equal(r->cwd, path);
	return text_equal(r->land.cwd, path) &&
	       (!path[1] || (r->task->cwd_ino && cwd_inode(r, path) == r->task->cwd_ino));
}

/* It may have been renamed since the dump. A remote host has its own /dev and local_paths. */
static void cwd_verify(struct restore *r, const char *path)
{
	struct statfs fs;

	if (cwd_inode(r, path) == r->task->cwd_ino)
		return;
	if (r->host < 0 || SYS(statfs, ".", &fs) || fs.f_type == FUSE_SUPER_MAGIC ||
	    !(fs.f_flags & READ_ONLY || fs.f_type == TMPFS_MAGIC))
		restore_fail(r, ESTALE, "working directory %s: it was renamed during the move", path);
}

/*
 * A directory that the member may not search gives it nothing.  Without the view it is another
 * directory, and the member may have been able to use its own.
 */
static long cwd_enter(struct restore *r, long fd)
{
	if (!(r->land.flags & CTM_ADOPT_HOMEFS))
		return SYS(fchdir, fd);
	return retry_with_cap(r, CAP_DAC_OVERRIDE, SYS(fchdir, fd));
}

void task_settle(struct restore *r)
{
	char *path = restore_alloc(r, r->task->cwd_len + 1);

	memcpy(path, r->task->paths, r->task->cwd_len);
	if (r->task->cwd_removed) {
		int fd = removed_dir_open(r, path, r->task->cwd_removed, r->task->cwd_mode, O_PATH);

		restore_must(r, SYS(fchdir, fd), "working directory %s", path);
		SYS(close, fd);
		path = NULL;
	} else if (!cwd_is_inherited(r, path)) {
		/* A member that has inherited its directory may have no permission to enter it. */
		const unsigned int flags = O_PATH | O_DIRECTORY | O_CLOEXEC;
		long fd = r->task->cwd_owner ? path_open_saved(r, path, flags, r->task->cwd_owner - 1) :
					       path_open_directory(r, path, r->task->cwd_ino);

		if (fd < 0 && text_equal(path, CTM_VIEW_NO_PATH))
			restore_fail(r, ESTALE, "working directory: it was unmounted or covered at its home");
		restore_must(r, fd < 0 ? fd : cwd_enter(r, fd), "working directory %s", path);
		SYS(close, fd);
	}
	if (path && path[1] && r->task->cwd_ino)	/* "/" has no cached inode number */
		cwd_verify(r, path);
	r->cwd = path;
	SYS(umask, r->task->umask & 0777);
	limits_prepare(r);
}

/* Each member has inherited the terminal of its session.  That may have TIOCEXCL. */
static void terminal_leave(struct restore *r)
{
	long fd = retry_with_cap(r, CAP_SYS_ADMIN, sys_open("/dev/tty", O_RDONLY | O_NONBLOCK));

	if (fd == -ENXIO)
		return;
	restore_must(r, fd < 0 ? fd : SYS(ioctl, fd, TIOCNOTTY, 0), "leaving its terminal");
	SYS(close, fd);
}

void task_finish(struct restore *r)
{
	unsigned int i;

	if (!r->rlimits || !r->itimers || !r->have_sighand)
		restore_fail(r, EBADMSG, "image: a record is missing");
	restore_must(r, SYS(personality, r->task->personality), "personality");
	/* Set this after the tree is built, or the process would adopt the wrong orphans. */
	restore_must(r, sys_prctl(PR_SET_CHILD_SUBREAPER, !!r->task->child_subreaper, 0, 0, 0),
		     "child subreaper");
	/* Yama also admits the descendants of the tracer. This fails on a node without Yama. */
	if (r->task->ptracer)
		sys_prctl(PR_SET_PTRACER, r->task->ptracer == CTM_PTRACER_ANY ? PR_SET_PTRACER_ANY : 1,
			  0, 0, 0);
	if (r->task->no_terminal)
		terminal_leave(r);
	for (i = 0; i < 16; i++)
		limit_set(r, i, r->rlimits->lim[i].cur, r->rlimits->lim[i].max);
}
