// SPDX-License-Identifier: GPL-2.0
/*
 * File handles; see file_handle.h.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "file_handle.h"
#include "trusted_path.h"

int handle_get(int directory, const char *name, union handle *handle)
{
	int mount;

	*handle = (union handle){ .head.handle_bytes = MAX_HANDLE_SZ };
	if (!name_to_handle_at(directory, name, &handle->head, &mount, AT_EMPTY_PATH))
		return 0;
	handle->head.handle_bytes = 0;
	return -errno;
}

bool handle_equal(const union handle *a, const union handle *b)
{
	return !memcmp(a, b, sizeof(a->head)) &&
	       !memcmp(a->head.f_handle, b->head.f_handle, a->head.handle_bytes);
}

int handle_open(const union handle *handle, const char *path, uid_t uid)
{
	char above[PATH_MAX], *slash;
	int mount = -1, fd;
	struct stat st;

	snprintf(above, sizeof(above), "%s", path);
	while (mount < 0 && (slash = strrchr(above, '/'))) {
		*slash = '\0';
		mount = (int)trusted_open(above[0] ? above : "/", uid, O_RDONLY | O_DIRECTORY | O_CLOEXEC, 0);
	}
	fd = open_by_handle_at(mount, (struct file_handle *)&handle->head, O_PATH | O_CLOEXEC);
	close(mount);
	if (!fstat(fd, &st) && st.st_nlink)
		return fd;
	close(fd);
	return -1;
}
