/* SPDX-License-Identifier: GPL-2.0 */
/*
 * main.c - PID 1 of a capsule
 *
 * keeper run | land | zygote, started by continuumd as keeper_proto.h says.  All
 * signals stay blocked; children are heard of through a signalfd.
 */
#include "restorer/str.h"
#include "keeper.h"
#include <asm/errno.h>
#include <linux/mount.h>
#include <linux/prctl.h>
#include <linux/signalfd.h>

#define FDS_WANTED	(1u << 20)

/* one keeper a process; the restorer forgets it */
static struct keeper keeper;

static void children_hear(struct keeper *k)
{
	__u64 child = 1ull << (SIGCHLD - 1);
	long fd;

	fd = SYS(signalfd4, -1, &child, 8, SFD_CLOEXEC | SFD_NONBLOCK);
	if (fd < 0)
		keeper_fail(k, -fd, "signalfd");
	k->sigfd = fd;
}

/* A limit of ours is a limit of what can be restored; the command gets its own. */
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

/* Its own view: children get a new time namespace, /proc and /dev/pts show what is ours. */
static void namespaces_enter(struct keeper *k)
{
	long ret = SYS(unshare, CLONE_NEWTIME);

	if (ret)
		keeper_fail(k, -ret, "time namespace");
	ret = SYS(mount, "none", "/", 0, MS_REC | MS_SLAVE, 0);
	if (ret)
		keeper_fail(k, -ret, "mount propagation");
	ret = SYS(mount, "proc", "/proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, 0);
	if (ret)
		keeper_fail(k, -ret, "mount /proc");
	/* Terminals keep their numbers when they move.  Where that cannot be, they are the node's. */
	SYS(mount, "devpts", "/dev/pts", "devpts", MS_NOSUID | MS_NOEXEC, "gid=5,mode=620,ptmxmode=666,max=1024");
}

__attribute__((noreturn, used)) void keeper_main(unsigned long *stack)
{
	struct keeper *k = &keeper;
	char **argv = (char **)(stack + 1);
	__u64 all = ~0ull;

	k->master = k->slave = k->code = -1;
	k->daemon = true;
	if (stack[0] != 2 || (memcmp(argv[1], "run", 4) && memcmp(argv[1], "land", 5) &&
			      memcmp(argv[1], "zygote", 7)))
		keeper_fail(k, EINVAL, "usage: keeper run|land|zygote, started by continuumd");
	/* clones of a zygote have all this from it */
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

	children_hear(k);
	namespaces_enter(k);
	ret = SYS(setsid);
	if (ret < 0)
		keeper_fail(k, -ret, "session");
	if (land)
		keeper_land(k);
	else
		keeper_run(k);
	keeper_mind(k);
}
