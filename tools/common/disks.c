// SPDX-License-Identifier: GPL-2.0
/*
 * The node's file systems.
 */
#include <errno.h>
#include <fcntl.h>
#include <mntent.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "io.h"
#include "reboot.h"

#define CLUSTER_MS	20000

/* sync(2) would also wait for network file systems and for users' FUSE servers. */
int reboot_sync_disks(void)
{
	FILE *mounts = setmntent("/proc/self/mounts", "re");
	const struct mntent *m;
	int error = 0, fd;

	if (!mounts)
		return -errno;
	while ((m = getmntent(mounts))) {
		if ((strncmp(m->mnt_fsname, "/dev/", 5) && strcmp(m->mnt_type, "zfs")) ||
		    !strncmp(m->mnt_type, "fuse", 4) || hasmntopt(m, MNTOPT_RO))
			continue;
		fd = open(m->mnt_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
		if (fd < 0)
			continue;
		if (syncfs(fd))
			error = -errno;
		close(fd);
	}
	endmntent(mounts);
	return error;
}

/* A child does it, because the server may be down. */
static int sync_in_time(const char *path)
{
	struct pollfd end = { .events = POLLIN };
	static pid_t pid;
	int status = 0, fd;

	if (pid > 0 && !waitpid(pid, NULL, WNOHANG))	/* the last one is still stuck */
		return -ETIMEDOUT;
	pid = fork();
	if (!pid) {
		close_range(0, ~0u, 0);
		fd = open(path, O_RDONLY | O_DIRECTORY);
		_exit(fd >= 0 && syncfs(fd) ? errno : 0);
	}
	if (pid < 0)
		return -errno;
	end.fd = (int)syscall(SYS_pidfd_open, pid, 0);
	if (TEMP_FAILURE_RETRY(poll(&end, 1, CLUSTER_MS)) <= 0) {
		kill(pid, SIGKILL);
		poll(&end, 1, 1000);
	}
	close(end.fd);
	if (!waitpid(pid, &status, WNOHANG))
		return -ETIMEDOUT;
	pid = 0;
	return WIFEXITED(status) ? -WEXITSTATUS(status) : -ETIMEDOUT;
}

int reboot_sync_clusters(void)
{
	static const char *const types[] = { "ceph", "lustre", "gpfs", NULL };
	FILE *mounts = setmntent("/proc/self/mounts", "re");
	const struct mntent *m;
	int error = 0;

	if (!mounts)
		return -errno;
	while ((m = getmntent(mounts)))
		for (const char *const *type = types; *type; type++)
			if (!strcmp(m->mnt_type, *type) && !hasmntopt(m, MNTOPT_RO))
				error = sync_in_time(m->mnt_dir) ?: error;
	endmntent(mounts);
	return error;
}

bool reboot_lacks_mount(const char *above, char path[PATH_MAX])
{
	FILE *table = setmntent(_PATH_MNTTAB, "re");
	const struct mntent *m;
	bool missing = false;
	struct statx st;

	while (table && !missing && (m = getmntent(table))) {
		if (m->mnt_dir[0] != '/' || hasmntopt(m, MNTOPT_NOAUTO) ||
		    !(above ? path_is_within(above, m->mnt_dir) :
			      hasmntopt(m, "nofail") || hasmntopt(m, "bg")))
			continue;
		missing = statx(AT_FDCWD, m->mnt_dir, AT_NO_AUTOMOUNT | AT_STATX_DONT_SYNC, 0, &st) ||
			  !(st.stx_attributes & STATX_ATTR_MOUNT_ROOT);
		snprintf(path, PATH_MAX, "%s", m->mnt_dir);
	}
	if (table)
		endmntent(table);
	return missing;
}
