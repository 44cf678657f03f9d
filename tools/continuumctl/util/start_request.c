// SPDX-License-Identifier: GPL-2.0
/*
 * Builds a start request (struct keeper_start) from the state of the calling process.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/personality.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <linux/continuum.h>
#include <linux/kcmp.h>

#include "common/deputy.h"
#include "common/io.h"
#include "common/keeper_proto.h"
#include "common/tty.h"
#include "start_request.h"

#define SEALS	(F_SEAL_WRITE | F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_SEAL)
#define IOPRIO_WHO_PROCESS	1

extern char **environ;

static bool is_inherited(int fd)
{
	int flags = fcntl(fd, F_GETFD);

	return flags >= 0 && !(flags & FD_CLOEXEC);
}

static int add_fd(struct start_request *req, struct keeper_start *start, int number, int fd)
{
	if (start->nfds == START_FDS_MAX)
		return -EMFILE;
	start->fds[start->nfds++] = number;
	req->fds[req->count++] = fd;
	return 0;
}

/* Add each descriptor that would survive an exec, except those in the bit mask @without. */
static int add_inherited(struct start_request *req, struct keeper_start *start, uint32_t without)
{
	DIR *directory = opendir("/proc/self/fd");
	struct dirent *entry;
	int result = 0;

	if (!directory)
		return -errno;
	while (!result && (entry = readdir(directory))) {
		int fd = atoi(entry->d_name);

		if (entry->d_name[0] == '.' || fd == dirfd(directory) || !is_inherited(fd))
			continue;
		if (fd < 32 && without & 1u << fd)
			continue;
		result = add_fd(req, start, fd, fd);
	}
	closedir(directory);
	return result;
}

/*
 * Output to a terminal, pipe or socket goes to the log. Otherwise a reader of the GPID, such as
 * the shell in $(continuumctl run -d ...), would block until the process ends.
 */
static bool goes_to_log(int fd)
{
	return is_pipe_or_socket(fd) || isatty(fd);
}

/* In a loop of the shell, some of a file has been read, and the shell itself has a pipe. */
static bool has_own_input(void)
{
	struct stat st;
	int queued;

	if (fstat(STDIN_FILENO, &st))
		return false;
	if (S_ISFIFO(st.st_mode))
		return !ioctl(STDIN_FILENO, FIONREAD, &queued) && queued &&
		       syscall(SYS_kcmp, getpid(), getppid(), KCMP_FILE, STDIN_FILENO, STDIN_FILENO) > 0;
	return S_ISREG(st.st_mode) && st.st_size && !lseek(STDIN_FILENO, 0, SEEK_CUR);
}

static void tell_unused_input(void)
{
	if (has_own_input())
		fputs("continuumctl: a detached job reads /dev/null, not this standard input; use sh -c 'COMMAND <FILE'\n",
		      stderr);
}

/* A file that also gets the errors is a log, which the GPID does not spoil. */
static void tell_mixed_output(void)
{
	struct stat st;

	if (!fstat(STDOUT_FILENO, &st) && S_ISREG(st.st_mode) && !is_open_as(STDERR_FILENO, &st))
		fputs("continuumctl: this standard output gets both the GPID and the job's output; to keep them apart, use sh -c 'COMMAND >FILE'\n",
		      stderr);
}

/* A detached process reads /dev/null, and writes to its log unless output goes to a file. */
static int add_detached(struct start_request *req, struct keeper_start *start)
{
	int null = open("/dev/null", O_RDONLY | O_CLOEXEC);
	int result;

	if (null < 0)
		return -errno;
	tell_unused_input();
	tell_mixed_output();
	for (int fd = STDOUT_FILENO; fd <= STDERR_FILENO; fd++)
		req->log_fds |= goes_to_log(fd) ? 1u << fd : 0;
	result = add_fd(req, start, STDIN_FILENO, null);
	return result ? result : add_inherited(req, start, req->log_fds | 1);
}

static int add_descriptors(struct start_request *req, struct keeper_start *start,
			   const struct run_options *opts, const struct tty *tty)
{
	req->count = 1;		/* slot 0 is for the memfd */
	req->log_fds = 0;
	if (opts->fds) {
		int error = 0;

		for (int i = 0; i < 3 && !error; i++)
			error = add_fd(req, start, i, opts->fds[i]);
		return error;
	}
	if (opts->detach)
		return add_detached(req, start);
	if (!tty)
		return add_inherited(req, start, 0);
	start->flags |= CTM_ADOPT_TTY;
	start->tty_fds = tty->fds;
	memcpy(start->termios, tty->termios, sizeof(start->termios));
	start->rows = (__u16)(tty_window(tty) >> 16);
	start->cols = (__u16)tty_window(tty);
	return add_inherited(req, start, tty->fds);
}

static void add_limits(struct keeper_start *start)
{
	mode_t mask = umask(0);

	umask(mask);
	start->umask = mask;
	start->nice = getpriority(PRIO_PROCESS, 0);
	for (int i = 0; i < RLIM_NLIMITS; i++) {
		struct rlimit limit = { RLIM_INFINITY, RLIM_INFINITY };

		getrlimit(i, &limit);
		start->rlimits[i].cur = limit.rlim_cur;
		start->rlimits[i].max = limit.rlim_max;
	}
}

static void add_attributes(struct keeper_inherited *to)
{
	FILE *filter = fopen("/proc/self/coredump_filter", "re");
	struct sched_param param = { 0 };
	unsigned int bits;

	to->ignored = deputy_first_signals()->ignored;
	to->blocked = deputy_first_signals()->blocked;
	to->timerslack_ns = (__u64)syscall(SYS_prctl, PR_GET_TIMERSLACK, 0L, 0L, 0L, 0L);
	to->personality = (__u32)personality(0xffffffff);
	to->policy = sched_getscheduler(0);
	sched_getparam(0, &param);
	to->priority = param.sched_priority;
	to->ioprio = (__s32)syscall(SYS_ioprio_get, IOPRIO_WHO_PROCESS, 0);
	to->thp_disable = (__u16)prctl(PR_GET_THP_DISABLE, 0L, 0L, 0L, 0L);
	to->coredump_filter = filter && fscanf(filter, "%x", &bits) == 1 ? (__s32)bits : -1;
	if (filter)
		fclose(filter);
}

/* In the leader of a group, setsid(1) forks and exits with 0, which would end the job. */
static bool starts_setsid(char **argv)
{
	while (*argv && strcmp(basename(*argv), "setsid"))
		argv++;
	return *argv;
}

/*
 * A detached or batch job stands alone, like a service. On a terminal, dash leaves its group, and
 * fails if that is gone when it wants to return.
 */
static bool leads_group(const struct run_options *opts, bool has_terminal)
{
	return getpgrp() == getpid() || opts->detach || opts->started || has_terminal;
}

/* A write cursor into the request's packed strings. */
struct text {
	char *at, *end;
};

static int put_string(struct text *text, const char *string)
{
	size_t length = strlen(string) + 1;

	if (length > (size_t)(text->end - text->at))
		return -E2BIG;
	memcpy(text->at, string, length);
	text->at += length;
	return 0;
}

static int put_strings(struct text *text, char **strings, __u32 *count)
{
	for (; *strings; strings++) {
		if (put_string(text, *strings))
			return -E2BIG;
		++*count;
	}
	return 0;
}

static int add_strings(struct start_request *req, struct keeper_start *start, char **argv)
{
	struct text text = { start->strings, (char *)start + KEEPER_MSG_MAX };
	char directory[PATH_MAX];

	req->cause = "the current directory";
	if (!getcwd(directory, sizeof(directory)))
		return -errno;
	if (directory[0] != '/')
		return -ENOENT;
	req->cause = "arguments and environment";
	if (put_string(&text, directory) || put_strings(&text, argv, &start->argc) ||
	    put_strings(&text, environ, &start->envc))
		return -E2BIG;
	start->bytes = (__u32)(text.at - start->strings);
	return 0;
}

static int make_memfd(const struct keeper_start *start)
{
	size_t length = sizeof(*start) + start->bytes;
	int fd = memfd_create("continuum-start", MFD_CLOEXEC | MFD_ALLOW_SEALING);
	struct rlimit limit;
	int error;

	if (fd < 0 || getrlimit(RLIMIT_FSIZE, &limit))
		return -errno;
	if (length > limit.rlim_max)
		return -EFBIG;		/* the write would raise SIGXFSZ */
	setrlimit(RLIMIT_FSIZE, &(struct rlimit){ limit.rlim_max, limit.rlim_max });
	error = write_full(fd, start, length);
	setrlimit(RLIMIT_FSIZE, &limit);
	return error ?: fcntl(fd, F_ADD_SEALS, SEALS) ? -errno : fd;
}

int start_request_build(struct start_request *req, const struct run_options *opts,
			const struct tty *tty, char **argv)
{
	struct keeper_start *start = calloc(1, KEEPER_MSG_MAX);
	int result = -ENOMEM;

	req->cause = "memory";
	if (!start)
		return result;
	start->size = sizeof(*start);
	start->flags = (opts->pin ? CTM_ADOPT_PIN : 0) | (opts->linger ? CTM_ADOPT_LINGER : 0) |
		       (opts->host_fs ? 0 : CTM_ADOPT_HOMEFS) |
		       (opts->needs_disk ? CTM_ADOPT_USED_DISK : 0);
	start->ttl = opts->ttl;
	start->flags |= CTM_ADOPT_CPU_OF(opts->cpu_level);
	start->lease_ms = opts->lease_ms;
	start->protect_ms = opts->protect_ms;
	add_limits(start);
	add_attributes(&start->inherited);
	start->inherited.joins_group = !leads_group(opts, tty) || starts_setsid(argv);
	result = add_strings(req, start, argv);
	if (result)
		goto out;
	req->cause = "descriptors";
	result = add_descriptors(req, start, opts, tty);
	if (result)
		goto out;
	result = make_memfd(start);
	req->cause = result == -EFBIG ? "arguments and environment exceed ulimit -f" : "memory";
	if (result >= 0) {
		req->fds[0] = result;
		result = 0;
	}
out:
	free(start);
	return result;
}
