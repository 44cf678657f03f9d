// SPDX-License-Identifier: GPL-2.0
/*
 * Mounts the estate of an adopted job (common/estate.h), for its file server or its keeper.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

#include "common/estate.h"
#include "mounts.h"
#include "service.h"

static struct estate estate;

/* Linux 7.2 gives ECONNREFUSED instead of ENOTCONN if the server has gone before this answer. */
static int answer_init(int fuse)
{
	static uint64_t request[FUSE_MIN_READ_BUFFER / sizeof(uint64_t)];
	struct {
		struct fuse_out_header head;
		struct fuse_init_out init;
	} reply = {
		.head.len = sizeof(reply),
		.init = { .major = FUSE_KERNEL_VERSION, .minor = FUSE_KERNEL_MINOR_VERSION },
	};

	if (read(fuse, request, sizeof(request)) < 0)
		return -errno;
	reply.head.unique = ((struct fuse_in_header *)request)->unique;
	return write(fuse, &reply, sizeof(reply)) < 0 ? -errno : 0;
}

/* A FUSE mount without a server fails every call. @path is relative to the future root. */
static int mount_lost(const char *path)
{
	int fuse = open("/dev/fuse", O_RDWR | O_CLOEXEC), error;
	char options[sizeof(VIEW_OPTIONS) + 16];

	snprintf(options, sizeof(options), "fd=%d," VIEW_OPTIONS, fuse);
	error = fuse < 0 || mount("former-home", path, "fuse.continuum", MS_NOSUID | MS_NODEV,
				  options) ? -errno : answer_init(fuse);
	close(fuse);
	return error;
}

/* As on a remote host, no set-user-ID bit is honoured. */
static int mount_tree(const char *from, const char *to, unsigned int below, uint64_t attributes)
{
	struct mount_attr attr = { .attr_set = MOUNT_ATTR_NOSUID | attributes };

	return mount(from, to, NULL, MS_BIND | (below ? MS_REC : 0), NULL) ||
	       mount_setattr(AT_FDCWD, to, below, &attr, sizeof(attr)) ? -errno : 0;
}

static bool is_listed(const char *list, const char *entry)
{
	while (*list && strcmp(list, entry))
		list += strlen(list) + 1;
	return *list;
}

/* A tree that this node lacks, or has with other contents, is lost too. */
static int mount_trees(void)
{
	char common[VIEW_TEXT_MAX], entry[PATH_MAX + 1];
	int error = 0;

	mounts_in_common(estate.trees, sizeof(estate.trees), common);
	for (const char *tree = estate.trees; *tree && !error; tree += strlen(tree) + 1) {
		bool local = *tree == VIEW_PATH_LOCAL;

		snprintf(entry, sizeof(entry), "%.*s", (int)strcspn(tree, "\n"), tree);
		if (!is_listed(common, entry))
			error = mount_lost(entry + 2);
		else
			error = mount_tree(entry + 1, entry + 2, local ? AT_RECURSIVE : 0,
					   local ? MOUNT_ATTR_RDONLY : 0);
		if (error == -ENOENT || error == -ENOTCONN)	/* it lies in another tree */
			error = 0;
	}
	return error;
}

/* Leave the root of the estate as the working directory, in a new mount namespace. */
static int mount_estate(uint64_t gpid)
{
	char path[ESTATE_PATH_MAX];
	int fd = open(estate_of_job(gpid, ESTATE_PACKED, path), O_RDONLY | O_CLOEXEC);
	int error = estate_read(fd, &estate);

	close(fd);
	if (error)
		return error;
	if (unshare(CLONE_NEWNS) || mount(NULL, "/", NULL, MS_REC | MS_SLAVE, NULL))
		return -errno;
	estate_of_job(gpid, ESTATE_ROOT, path);
	return mount_tree(path, path, 0, MOUNT_ATTR_RDONLY | MOUNT_ATTR_NODEV) ?:
	       chdir(path) ? -errno : mount_trees() ?: mount_lost(&ESTATE_LOST[1]);
}

int estate_enter(uint64_t gpid, char *trees, size_t room)
{
	int error = mount_estate(gpid) ?: mount_tree("/proc", "proc", AT_RECURSIVE, 0);

	memcpy(trees, estate.trees, room < sizeof(estate.trees) ? room : sizeof(estate.trees));
	return error ?: chroot(".") ? -errno : 0;
}

void estate_send(uint64_t gpid, int keeper)
{
	struct view_msg reply = { .type = VIEW_ESTATE, .error = (uint32_t)-mount_estate(gpid) };
	int tree = reply.error ? -1 : open_tree(AT_FDCWD, ".", OPEN_TREE_CLONE | AT_RECURSIVE);

	if (tree < 0) {
		reply.error = reply.error ?: (uint32_t)errno;
		snprintf(reply.text, sizeof(reply.text), "cannot mount those of its former home: %s",
			 strerror((int)reply.error));
	} else {
		memcpy(reply.text, &estate.names, sizeof(estate.names));
	}
	send_with_fd(keeper, &reply, sizeof(reply), tree);
}
