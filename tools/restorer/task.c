/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Restores per-process state: the process group, working directory and resource limits.
 */
#include "restore.h"
#include <asm/errno.h>
#include <linux/prctl.h>

#define OOM_ADJ		"/proc/self/oom_score_adj"
#define DUMP_FILTER	"/proc/self/coredump_filter"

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
	r->oom_adj = proc_number(r, OOM_ADJ, 10);
	r->dump_filter = proc_number(r, DUMP_FILTER, 16);
}

/* These files belong to root or to the previous ids, so opening them needs capabilities. */
static void proc_set(struct restore *r, const char *path, int value)
{
	char text[16];
	size_t n = text_format(text, sizeof(text), "%d", value);
	long fd;

	creds_full(r);
	fd = restore_must(r, sys_open(path, O_WRONLY | O_CLOEXEC), "%s", path);
	creds_again(r);
	restore_must(r, SYS(write, fd, text, n), "%s: %d", path, value);
	SYS(close, fd);
}

void task_dump_filter(struct restore *r, int value)
{
	if (value != r->dump_filter)
		proc_set(r, DUMP_FILTER, value);
	r->dump_filter = value;			/* members cloned from now on inherit it */
}

/* Members inherit the leader's value. */
static void oom_score_adj(struct restore *r, int value)
{
	if (value != r->oom_adj)
		proc_set(r, OOM_ADJ, value);
	r->oom_adj = value;
}

static void limit_set(struct restore *r, unsigned int i)
{
	if (r->limits.lim[i].cur != r->rlimits->lim[i].cur ||
	    r->limits.lim[i].max != r->rlimits->lim[i].max)
		restore_must(r, SYS(prlimit64, 0, i, &r->rlimits->lim[i], 0), "limit %u", i);
}

void task_take(struct restore *r, const struct ctm_rec_task *rec)
{
	if (rec->cwd_len >= CTM_PATH_MAX || rec->exe_len >= CTM_PATH_MAX)
		restore_fail(r, EBADMSG, "paths of the process");
	r->task = restore_keep(r, rec, sizeof(*rec) + rec->cwd_len + rec->exe_len);
	/* This needs root.  The process group must exist before it is given a terminal. */
	oom_score_adj(r, rec->oom_score_adj);
	if (!r->tree)
		restore_must(r, SYS(setpgid, 0, rec->pgid), "process group %u", rec->pgid);
}

void task_settle(struct restore *r)
{
	char *path = restore_alloc(r, r->task->cwd_len + 1);

	memcpy(path, r->task->paths, r->task->cwd_len);
	creds_bare(r);
	if (path[0])
		restore_must(r, SYS(chdir, path), "working directory %s", path);
	creds_again(r);
	SYS(umask, r->task->umask & 0777);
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
	for (i = 0; i < 16; i++)
		limit_set(r, i);
}
