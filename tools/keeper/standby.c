/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A standby keeper waits for an incoming process, then clones the restorer that rebuilds it.
 */
#include "restorer/restore.h"
#include "keeper.h"
#include <asm/errno.h>

#define NS		1000000000ll
#define KEEPER_DEVICE_PATH	"/proc/self/fd/5"	/* KEEPER_DEVICE_FD */

static void clock_text(char *buf, size_t room, const char *name, __s64 off)
{
	__s64 s = off / NS, ns = off % NS;

	if (ns < 0) {
		ns += NS;
		s--;
	}
	text_format(buf, room, "%s %ld %ld\n", name, (long)s, (long)ns);
}

/* The offsets can be written only before the first child exists. */
static void clocks_set(struct keeper *k, const struct ctm_land *land)
{
	char text[128];
	size_t at;
	long fd, ret;

	clock_text(text, sizeof(text), "monotonic", land->mono_off_ns);
	at = strlen(text);
	clock_text(text + at, sizeof(text) - at, "boottime", land->boot_off_ns);
	fd = SYS(openat, k->proc, "self/timens_offsets", O_WRONLY | O_CLOEXEC, 0);
	if (fd < 0)
		keeper_fail(k, -fd, "clocks");
	ret = SYS(write, fd, text, strlen(text));
	if (ret < 0)
		keeper_fail(k, -ret, "clocks: offsets %ld ns, %ld ns", (long)land->mono_off_ns,
			    (long)land->boot_off_ns);
	SYS(close, fd);
}

/* At home, a job shares the node's names, and sees them change. */
static void names_set(struct keeper *k, struct ctm_uts_names *names)
{
	long ret;

	k->node_names = SYS(openat, k->proc, "self/ns/uts", O_RDONLY | O_CLOEXEC, 0);
	ret = k->node_names < 0 ? k->node_names : SYS(unshare, CLONE_NEWUTS);
	names->host[sizeof(names->host) - 1] = names->domain[sizeof(names->domain) - 1] = 0;
	if (!ret)
		ret = SYS(sethostname, names->host, strlen(names->host));
	if (!ret)
		ret = SYS(setdomainname, names->domain, strlen(names->domain));
	if (ret)
		keeper_fail(k, -ret, "host name");
}

static void leader_clone(struct keeper *k, const struct ctm_land *land)
{
	__s32 pid = land->pid;
	struct clone_args args = {
		.flags = CLONE_INTO_CGROUP,
		.exit_signal = SIGCHLD,
		.cgroup = KEEPER_CGROUP_FD,
		.set_tid = (__u64)&pid,
		.set_tid_size = 1,
	};
	long ret = SYS(clone3, &args, sizeof(args));

	if (!ret)
		restore_enter(KEEPER_DEVICE_FD, k->master, k->slave, k->code, k->host, land);
	if (ret < 0)
		keeper_fail(k, -ret, "process %d: %s", pid, keeper_clone_error(-ret));
	k->leader = ret;
}

static void confine_job(struct keeper *k, const struct ctm_land *land)
{
	struct keeper_place job = {
		.caller = land->confinement, .rss = land->rss, .uid = land->uid,
		.home = CTM_GPID_NODE(land->gpid), .at_home = land->at_home,
		.rebooted = !land->remote && !land->at_home && !(land->flags & CTM_ADOPT_REHOMED),
	};
	struct ctm_land_cgroup arg = { .size = sizeof(arg), .cgroup_fd = KEEPER_CGROUP_FD };
	long ret;

	if (!keeper_confine(k, &job))
		return;
	arg.confinement = job.caller;
	ret = SYS(ioctl, KEEPER_DEVICE_FD, CTM_IOC_LAND_CGROUP, &arg);
	if (ret)
		keeper_fail(k, -ret, "cgroup");
}

void keeper_standby(struct keeper *k)
{
	struct ctm_land land = { .size = sizeof(land), .cgroup_fd = KEEPER_CGROUP_FD, .fork = k->fork };
	long ret;

	if (!k->again)			/* continuumd counts keepers, not restores */
		keeper_tell(k, KEEPER_READY);
	do
		ret = SYS(ioctl, KEEPER_DEVICE_FD, CTM_IOC_LAND, &land);
	while (ret == -EINTR);
	if (ret == -ECANCELED || ret == -ECONNABORTED)	/* dismissed, or the source gave up */
		sys_exit(0);
	if (ret)
		keeper_fail(k, -ret, "waiting for a process to restore");
	/*
	 * A migrating process is frozen, so its restorer runs at top priority until it sets the real
	 * nice. Nothing is frozen for a fork or a checkpoint, and a user can ask for many of those.
	 */
	if (!land.fork)
		SYS(setpriority, 0, 0, NICE_RESTORE);
	k->restoring = true;
	k->gpid = land.gpid;
	k->flags = land.flags & ~(CTM_LAND_PRIVILEGED | CTM_LAND_CHECKPOINT);
	/* A job comes home to leave children behind. If it cannot, they end with it. */
	if (land.remote)
		k->flags &= ~CTM_ADOPT_LINGER;
	k->fork = land.fork;
	/* The children of one fork have the same limits. */
	if (!k->again) {
		keeper_tell(k, KEEPER_RESTORING);
		keeper_renew_mounts(k);
		confine_job(k, &land);
		/* Away from home a process has only the System V objects that it has brought. */
		ret = land.remote ? SYS(unshare, CLONE_NEWIPC) : 0;
		if (ret)
			keeper_fail(k, -ret, "IPC namespace");
		if (!land.remote && land.flags & CTM_ADOPT_REHOMED)
			view_enter_estate(k, &land);
	}
	clocks_set(k, &land);
	if (land.remote || land.flags & CTM_ADOPT_REHOMED)
		names_set(k, &land.names);
	if (k->flags & CTM_ADOPT_HOMEFS && land.remote && k->view < 0)
		view_enter(k, &land);
	if (k->view >= 0)
		view_enter_cwd(&land);
	else
		land.cwd[0] = '\0';
	/* TIOCGPTPEER needs the mount of the master, so this must follow the change of root. */
	if (k->flags & CTM_ADOPT_TTY)
		keeper_pty(k, land.uid);
	leader_clone(k, &land);
	keeper_return_to_node(k);
	SYS(setpriority, 0, 0, 0);
}

void keeper_standby_again(struct keeper *k)
{
	long fd;

	if (!k->fork || k->gone || k->master >= 0 || SYS(unshare, CLONE_NEWTIME))
		return;
	/* Each open file of the device serves one restore. */
	fd = sys_open(KEEPER_DEVICE_PATH, O_RDWR | O_CLOEXEC);
	if (fd < 0 || SYS(dup3, fd, KEEPER_DEVICE_FD, 0) < 0)
		return;
	SYS(close, fd);
	k->leader_ended = false;
	k->again = true;
	keeper_standby(k);
}
