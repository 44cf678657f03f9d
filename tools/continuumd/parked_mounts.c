// SPDX-License-Identifier: GPL-2.0
/*
 * The file systems of a parked job; see parked_mounts.h. No call here waits for one of them.
 */
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/io.h"
#include "parked_mounts.h"

/* Find the deepest mount point on the way to @path. Return true if a lookup can mount more there. */
static bool find_mount(const char *path, char mount[PATH_MAX])
{
	FILE *table = setmntent("/proc/self/mounts", "re");
	const struct mntent *m;
	bool automatic = false;

	strcpy(mount, "/");
	while (table && (m = getmntent(table))) {
		if (!path_is_within(path, m->mnt_dir) || strlen(m->mnt_dir) < strlen(mount))
			continue;
		snprintf(mount, PATH_MAX, "%s", m->mnt_dir);
		automatic = !strcmp(m->mnt_type, "autofs") || !strncmp(m->mnt_type, "nfs", 3) ||
			    !strcmp(m->mnt_type, "cifs") || !strcmp(m->mnt_type, "smb3");
	}
	if (table)
		endmntent(table);
	return automatic;
}

bool parked_mounts_save(unsigned int leader, const char *list)
{
	char link[32], directory[PATH_MAX], last[PATH_MAX] = "", mount[PATH_MAX];
	FILE *members = open_members(leader), *out = fopen(list, "we");
	ssize_t length;
	int pid;

	while (members && out && fscanf(members, "%d", &pid) == 1) {
		snprintf(link, sizeof(link), "/proc/%d/cwd", pid);
		length = readlink(link, directory, sizeof(directory) - 1);
		directory[length > 0 ? length : 0] = '\0';
		if (!strcmp(directory, last))
			continue;
		find_mount(strcpy(last, directory), mount);
		if (mount[1])
			fwrite(mount, strlen(mount) + 1, 1, out);
	}
	if (members)
		fclose(members);
	return out && !fclose(out);
}

bool parked_mounts_lack_one(const char *list, char missing[PATH_MAX])
{
	FILE *in = fopen(list, "re");
	bool lacks = false;
	char *mount = NULL;
	size_t room = 0;

	while (in && !lacks && getdelim(&mount, &room, '\0', in) > 0)
		lacks = !find_mount(mount, missing) && strcmp(mount, missing);
	if (lacks)
		snprintf(missing, PATH_MAX, "%s", mount);
	if (in)
		fclose(in);
	free(mount);
	return lacks;
}
