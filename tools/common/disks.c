// SPDX-License-Identifier: GPL-2.0
/*
 * Writes the node's own disks.
 */
#include <errno.h>
#include <fcntl.h>
#include <mntent.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "reboot.h"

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
