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

#define CLUSTER_MS	20000	/* for all of them; by default, Slurm kills a job 30 s after SIGTERM */
#define CLUSTERS_MAX	256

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
		if (fd < 0 ? errno == EIO : syncfs(fd))
			error = -errno;
		close(fd);
	}
	endmntent(mounts);
	return error;
}

static bool needs_sync(const struct mntent *m)
{
	return (!strcmp(m->mnt_type, "ceph") || !strcmp(m->mnt_type, "lustre") ||
		!strcmp(m->mnt_type, "gpfs")) && !hasmntopt(m, MNTOPT_RO);
}

/* A child does it, because the server may be down. Return its pid or -errno. */
static pid_t start_sync(const char *path)
{
	pid_t pid = fork();
	int fd;

	if (pid)
		return pid < 0 ? -errno : pid;
	close_range(0, ~0u, 0);
	fd = open(path, O_RDONLY | O_DIRECTORY);
	_exit(fd >= 0 && syncfs(fd) ? errno : 0);
}

/* A child that is late gets SIGKILL, and stays in *@pid. */
static int await_sync(pid_t *pid, int64_t end_ms)
{
	struct pollfd end = { .fd = (int)syscall(SYS_pidfd_open, *pid, 0), .events = POLLIN };
	int status = 0;

	for (int64_t left; (left = end_ms - monotonic_ms()) > 0 && poll(&end, 1, (int)left) < 0; )
		;
	close(end.fd);
	if (!waitpid(*pid, &status, WNOHANG)) {
		kill(*pid, SIGKILL);
		return -ETIMEDOUT;
	}
	*pid = 0;
	return WIFEXITED(status) ? -WEXITSTATUS(status) : -ETIMEDOUT;
}

int reboot_sync_clusters(void)
{
	static pid_t child[CLUSTERS_MAX];	/* for each mount; a stuck one gets no successor */
	FILE *mounts = setmntent("/proc/self/mounts", "re");
	int64_t end_ms = monotonic_ms() + CLUSTER_MS;
	bool started[CLUSTERS_MAX] = { false };
	const struct mntent *m;
	unsigned int n = 0;
	int error = 0;
	pid_t pid;

	if (!mounts)
		return -errno;
	while ((m = getmntent(mounts))) {
		if (!needs_sync(m))
			continue;
		if (n == CLUSTERS_MAX) {
			error = -E2BIG;
			break;
		}
		pid = child[n] && !waitpid(child[n], NULL, WNOHANG) ? -ETIMEDOUT : start_sync(m->mnt_dir);
		if (pid < 0)
			error = pid;
		else
			child[n] = pid;
		started[n++] = pid > 0;
	}
	endmntent(mounts);
	while (n--)
		if (started[n])
			error = await_sync(&child[n], end_ms) ?: error;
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
