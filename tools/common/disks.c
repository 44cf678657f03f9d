// SPDX-License-Identifier: GPL-2.0
/*
 * The node's file systems.
 */
#include <errno.h>
#include <fcntl.h>
#include <mntent.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io.h"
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
