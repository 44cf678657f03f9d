/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Startup of the keeper, PID 1 of a capsule.
 *
 * continuumd runs it as "keeper run|land|zygote"; see keeper_proto.h.  All signals stay blocked,
 * and those that matter are read from a signalfd.
 */
#include "restorer/str.h"
#include "keeper.h"
#include <asm/errno.h>
#include <linux/mount.h>
#include <linux/prctl.h>
#include <linux/signalfd.h>

#define FDS_WANTED	(1u << 20)

/* One instance per process.  The restorer does not use it. */
static struct keeper keeper;

static void open_signalfd(struct keeper *k)
{
	__u64 set = 1ull << (SIGCHLD - 1) | 1ull << (CTM_KEEPER_SIGTERM - 1) |
		    1ull << (CTM_KEEPER_SIGKILL - 1);
	long fd;

	fd = SYS(signalfd4, -1, &set, 8, SFD_CLOEXEC | SFD_NONBLOCK);
	if (fd < 0)
		keeper_fail(k, -fd, "signalfd");
	k->sigfd = fd;
}

/* The keeper's limits cap what it can restore.  The program gets its own limits later. */
static void limits_raise(void)
{
	__u64 files[2] = { FDS_WANTED, FDS_WANTED }, limit[2];

	if (SYS(prlimit64, 0, RLIMIT_NOFILE, files, 0) &&
	    !SYS(prlimit64, 0, RLIMIT_NOFILE, 0, limit)) {
		limit[0] = limit[1];
		SYS(prlimit64, 0, RLIMIT_NOFILE, limit, 0);
	}
	if (!SYS(prlimit64, 0, RLIMIT_CORE, 0, limit)) {
		limit[0] = 0;
		SYS(prlimit64, 0, RLIMIT_CORE, limit, 0);
	}
}

/* Mount a private /proc and /dev/pts. */
static void mounts_prepare(struct keeper *k)
{
	long ret = SYS(mount, "none", "/", 0, MS_REC | MS_SLAVE, 0);

	if (ret)
		keeper_fail(k, -ret, "mount propagation");
	ret = SYS(mount, "proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, 0);
	if (ret)
		keeper_fail(k, -ret, "mount /proc");
	k->proc = sys_open("/proc", O_PATH | O_DIRECTORY | O_CLOEXEC);
	/* A private devpts lets ptys keep their numbers.  If this fails, the node's is used. */
	SYS(mount, "devpts", "/dev/pts", "devpts", MS_NOSUID | MS_NOEXEC, "gid=5,mode=620,ptmxmode=666,max=1024");
}

/* Options such as noexec never propagate to a copy, nor do new mounts below a private one. */
void keeper_renew_mounts(struct keeper *k)
{
	struct sys_pollfd changes = { .fd = KEEPER_MOUNTS_FD, .events = POLLPRI };
	long ret;

	if (!k->watches_mounts)
		return;
	if (SYS(poll, &changes, 1, 0)) {
		ret = SYS(setns, KEEPER_NAMESPACE_FD, CLONE_NEWNS) ?: SYS(unshare, CLONE_NEWNS);
		if (ret)
			keeper_fail(k, -ret, "mount namespace");
		SYS(close, k->proc);
		mounts_prepare(k);
	}
	SYS(close_range, KEEPER_MOUNTS_FD, KEEPER_NAMESPACE_FD, 0);
	k->watches_mounts = false;
}

/* The module takes the time namespace as the sign that both are done. */
void keeper_return_to_node(struct keeper *k)
{
	long clocks = SYS(openat, k->proc, "self/ns/time", O_RDONLY | O_CLOEXEC, 0);
	long ret = k->node_names < 0 ? 0 : SYS(setns, k->node_names, CLONE_NEWUTS);

	if (!ret)
		ret = clocks < 0 ? clocks : SYS(setns, clocks, CLONE_NEWTIME);
	if (ret)
		keeper_fail(k, -ret, "the node's namespaces");
	SYS(close, clocks);
	SYS(close, k->node_names);
	k->node_names = -1;
}

__attribute__((noreturn, used)) void keeper_main(unsigned long *stack)
{
	struct keeper *k = &keeper;
	char **argv = (char **)(stack + 1);
	__u64 all = ~0ull;

	k->master = k->slave = k->code = k->view = k->host = k->node_names = -1;
	k->daemon = true;
	if (stack[0] != 2 || (memcmp(argv[1], "run", 4) && memcmp(argv[1], "land", 5) &&
			      memcmp(argv[1], "zygote", 7)))
		keeper_fail(k, EINVAL, "usage: keeper run|land|zygote, started by continuumd");
	/* Clones of the zygote inherit all of this. */
	sys_prctl(PR_SET_DUMPABLE, 0, 0, 0, 0);
	SYS(rt_sigprocmask, SIG_SETMASK, &all, 0, 8);
	limits_raise();
	k->loginuid = keeper_read_loginuid();
	if (argv[1][0] == 'z')
		keeper_zygote(k);
	keeper_begin(k, argv[1][0] == 'l');
}

void keeper_begin(struct keeper *k, bool land)
{
	long ret;

	open_signalfd(k);
	ret = SYS(unshare, CLONE_NEWTIME);	/* for the children */
	if (ret)
		keeper_fail(k, -ret, "time namespace");
	mounts_prepare(k);
	ret = SYS(setsid);
	if (ret < 0)
		keeper_fail(k, -ret, "session");
	if (land)
		keeper_standby(k);
	else
		keeper_run(k);
	keeper_supervise(k);
}
