// SPDX-License-Identifier: GPL-2.0
/*
 * Applies a client's restrictions to the processes that the daemon starts for it.  The keeper
 * applies them to the job itself.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/sched.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/bounding_set.h"
#include "cgroup.h"
#include "confine.h"

int confine_device(uint32_t group)
{
	return control_write("/sys/module/continuum/parameters", "allow_gid", "%u", group);
}

int confine_read(struct client *client)
{
	struct ctm_origin *origin = &client->origin;
	int result, device = open("/dev/continuum", O_RDWR | O_CLOEXEC);

	if (device < 0)
		return -errno;
	*origin = (struct ctm_origin){
		.size = sizeof(*origin), .flags = CTM_ORIGIN_READ, .ticket = client->head.ticket,
	};
	result = ioctl(device, CTM_IOC_ORIGIN, origin) || origin->uid != client->peer.uid ? -EPERM : 0;
	close(device);
	return result;
}

pid_t confine_fork(const struct ctm_origin *origin)
{
	struct clone_args args = { .flags = CLONE_INTO_CGROUP | CLONE_VFORK, .exit_signal = SIGCHLD };
	int cgroup = cgroup_open(origin->confinement.cgroup);
	pid_t pid;

	if (cgroup < 0) {
		errno = -cgroup;
		return -1;
	}
	args.cgroup = (unsigned int)cgroup;
	pid = (pid_t)syscall(SYS_clone3, &args, sizeof(args));
	close(cgroup);
	return pid;
}

int confine_cgroup(const struct ctm_origin *origin)
{
	char path[PATH_MAX];

	return cgroup_find(origin->confinement.cgroup, path) ?: control_write(path, "cgroup.procs", "0");
}

int confine_task(const struct ctm_origin *origin)
{
	/* This fails if the kernel has no audit support, or if the login uid cannot be changed. */
	control_write("/proc/self", "loginuid", "%u", origin->confinement.loginuid);
	if (control_write("/proc/self", "oom_score_adj", "%d", origin->oom_score_adj) ||
	    setpriority(PRIO_PROCESS, 0, origin->nice))
		return -errno;
	for (int i = 0; i < RLIM_NLIMITS; i++) {
		const struct rlimit limit = { origin->rlimit_max[i], origin->rlimit_max[i] };

		if (setrlimit(i, &limit))
			return -errno;
	}
	return 0;
}

int confine_capabilities(const struct ctm_origin *origin)
{
	return bounding_set_drop(~origin->cap_bset) ?:
	       prctl(PR_SET_SECUREBITS, origin->securebits) ? -errno : 0;
}
