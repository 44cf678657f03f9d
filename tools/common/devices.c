// SPDX-License-Identifier: GPL-2.0
/*
 * The device numbers of this node's file systems.
 *
 * A file system is known by its mount point. One of the node's own is also known by the host name
 * and the birth time of its root. Another at the same path gives the same inode numbers to other
 * files, even if it is a clone. A tmpfs has a second entry with only its mount point, for a job that
 * brings its temporary files along with their numbers.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>
#include <unistd.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "devices.h"
#include "homefs.h"
#include "io.h"

#define MOUNTS_MAX	(CTM_DEVICES_MAX / 2)	/* the rest is for those of other boots */

/* Containers make many of these, and so can users. A job has its own /proc and terminals. */
static bool is_ignored(const char *path, const char *type, const char *rest)
{
	const char *user = strstr(rest, ",user_id=");

	return !strncmp(path, "/proc/", 6) || !strncmp(path, "/sys/", 5) || !strcmp(type, "proc") ||
	       !strcmp(type, "sysfs") || !strcmp(type, "devpts") || !strcmp(type, "nsfs") ||
	       !strcmp(type, "autofs") || (user && strtoul(user + strlen(",user_id="), NULL, 10));
}

/* Lustre invents a major number. */
static bool is_own(const char *type, unsigned int major)
{
	char word[20];

	snprintf(word, sizeof(word), " %s ", type);
	return major ? !strstr(" lustre gfs2 ocfs2 fuseblk ", word) :
		       !!strstr(" btrfs zfs overlay tmpfs ramfs ", word);
}

static bool parse_mount(const char *line, uint64_t node, struct ctm_device *device,
			uint64_t *any_boot)
{
	const char *rest = strstr(line, " - ");
	char path[PATH_MAX], type[16];
	unsigned int major, minor;
	struct statx root;
	uint64_t born = 0;
	bool disk;

	if (!rest || sscanf(line, "%*s %*s %u:%u %*s %4095s", &major, &minor, path) != 3 ||
	    sscanf(rest, " - %15s", type) != 1 || is_ignored(path, type, rest))
		return false;
	unescape_mount(path);
	disk = is_own(type, major);
	if (disk && !statx(AT_FDCWD, path, AT_STATX_DONT_SYNC | AT_NO_AUTOMOUNT, STATX_BTIME, &root)) {
		major = root.stx_dev_major;	/* a subvolume's is not that of its mount */
		minor = root.stx_dev_minor;
		born = root.stx_mask & STATX_BTIME ? (uint64_t)statx_ns(root.stx_btime) : 0;
	}
	*any_boot = strcmp(type, "tmpfs") ? 0 : XXH64(path, strlen(path), 0) | CTM_DEVICE_TMPFS;
	device->key = disk ? XXH64(path, strlen(path), node + born) | CTM_DEVICE_DISK :
			     XXH64(path, strlen(path), 0) & ~CTM_DEVICE_DISK;
	device->real = (uint32_t)makedev(major, minor);
	device->seen = device->real;
	return device->real;
}

/* A later mount hides an earlier one. */
static void add_device(struct ctm_devices *list, const struct ctm_device *device)
{
	uint32_t i = 0;

	while (i < list->count && list->entry[i].key != device->key)
		i++;
	list->entry[i] = *device;
	list->count += i == list->count;
}

void devices_list(union device_table *table)
{
	FILE *mounts = fopen("/proc/self/mountinfo", "re");
	struct ctm_devices *list = &table->head;
	struct ctm_device device;
	char *line = NULL, name[HOST_NAME_MAX + 1] = "";
	uint64_t any_boot;
	size_t room = 0;

	gethostname(name, sizeof(name));
	*list = (struct ctm_devices){ .boot = read_boot_id() };
	while (mounts && list->count < MOUNTS_MAX && getline(&line, &room, mounts) > 0) {
		if (!parse_mount(line, XXH64(name, strcspn(name, "."), 0), &device, &any_boot))
			continue;
		add_device(list, &device);
		device.key = any_boot;
		if (any_boot)
			add_device(list, &device);
	}
	free(line);
	if (mounts)
		fclose(mounts);
}

int devices_publish(void)
{
	union device_table table;
	struct ctm_homefs call = { .fd = -1, .start = (uintptr_t)&table };
	int device, result;

	devices_list(&table);
	call.end = ctm_devices_size(table.head.count);
	device = open("/dev/continuum", O_RDWR | O_CLOEXEC);
	if (device < 0)
		return -errno;
	result = homefs_call(device, CTM_HOMEFS_MOUNTS, &call);
	close(device);
	return result;
}
