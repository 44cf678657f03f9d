// SPDX-License-Identifier: GPL-2.0
/*
 * Gives a job the cgroup limits and the login uid of the task that started it.
 *
 * A keeper gets its cgroup before its job is known.  If the job or this node has limits, the keeper
 * asks continuumd for another cgroup.
 */
#include "restorer/str.h"
#include "keeper.h"
#include <asm/errno.h>
#include <linux/limits.h>
#include <linux/mount.h>

#define LOGINUID_FILE	"/proc/self/loginuid"

__u32 keeper_read_loginuid(void)
{
	long n, fd = sys_open(LOGINUID_FILE, O_RDONLY | O_CLOEXEC);
	char text[16];
	__u32 uid = 0;

	if (fd < 0)
		return -1;
	n = SYS(read, fd, text, sizeof(text));
	SYS(close, fd);
	for (long i = 0; i < n; i++)
		uid = uid * 10 + (text[i] - '0');
	return uid;
}

long keeper_write_number(const char *path, long value)
{
	long ret, fd = sys_open(path, O_WRONLY | O_CLOEXEC);
	char text[24];

	if (fd < 0)
		return fd;
	ret = SYS(write, fd, text, text_format(text, sizeof(text), "%ld", value));
	SYS(close, fd);
	return ret < 0 ? ret : 0;
}

static void set_loginuid(struct keeper *k, __u32 uid)
{
	long ret = uid == k->loginuid ? 0 : keeper_write_number(LOGINUID_FILE, uid);

	/* A kernel without audit has no login uids. */
	if (ret && ret != -ENOENT)
		keeper_fail(k, -ret, "cannot set login uid %u (start continuumd as a service)", uid);
	k->loginuid = uid;
}

static bool needs_placing(const struct keeper_place *job)
{
	return (job->at_home && job->caller.cgroup != CGROUP_ROOT_ID) ||
	       job->caller.level[0].cgroup || !SYS(access, KEEPER_LIMITS_FILE, 0);
}

/* Return the length of @path without its last part, if that is the cgroup of a job at its home. */
static long without_job(const char *path, long length)
{
	const char *number;
	long slash = length;

	while (slash > 0 && path[--slash] != '/')
		;
	number = text_after(path + slash, "/continuum-");
	return number && *number >= '0' && *number <= '9' ? slash : length;
}

/*
 * A cgroup below one that has processes gets no memory.max or cpu.max.  Runtimes such as the JVM
 * look only there, and would exceed the caller's limits.  So show the caller's files in that place.
 */
static void show_callers_cgroup(void)
{
	static char job[PATH_MAX], caller[PATH_MAX];
	long length, shorter;

	text_format(caller, sizeof(caller), "/proc/self/fd/%d", KEEPER_CGROUP_FD);
	length = SYS(readlink, caller, job, sizeof(job) - 1);
	if (length <= 0 || without_job(job, length) == length)
		return;
	while ((shorter = without_job(job, length)) < length)	/* the caller may be a job too */
		length = shorter;
	text_format(caller, (size_t)length + 1, "%s", job);
	if (!SYS(mount, caller, job, 0, MS_BIND, 0))
		SYS(mount, 0, job, 0,
		    MS_REMOUNT | MS_BIND | MS_RDONLY | MS_NOSUID | MS_NODEV | MS_NOEXEC, 0);
}

bool keeper_confine(struct keeper *k, struct keeper_place *job)
{
	struct keeper_msg m = { .type = KEEPER_PLACE, .place = *job };
	long n;
	int fd;

	set_loginuid(k, job->caller.loginuid);
	if (!needs_placing(job))
		return false;
	SYS(sendto, KEEPER_SOCKET_FD, &m, sizeof(m), MSG_NOSIGNAL, 0, 0);
	n = keeper_receive(&m, &fd, 1);
	if (n < 0 || m.type != KEEPER_PLACED)
		keeper_fail(k, 0, "continuumd has stopped, so the job's limits cannot be set; try again");
	if (m.error)
		keeper_fail(k, m.error, "%s", m.text);
	*job = m.place;
	if (!n)
		return false;
	n = SYS(dup3, fd, KEEPER_CGROUP_FD, 0);
	if (n < 0)
		keeper_fail(k, -n, "cgroup");
	SYS(close, fd);
	if (job->caller.level[0].cgroup)
		show_callers_cgroup();
	return true;
}
