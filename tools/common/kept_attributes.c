// SPDX-License-Identifier: GPL-2.0
/*
 * Saves and restores the extended attributes of temporary files; see kept_attributes.h.
 */
#include <errno.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include "kept_attributes.h"
#include "kept_file.h"

#define ACCESS_ACL	"system.posix_acl_access"
#define DEFAULT_ACL	"system.posix_acl_default"

static bool is_acl(const char *name)
{
	return !strcmp(name, ACCESS_ACL) || !strcmp(name, DEFAULT_ACL);
}

static bool is_users(const char *name)
{
	return !strncmp(name, "user.", strlen("user."));
}

int kept_attributes_save(char path[PATH_MAX])
{
	char names[PATH_MAX];
	ssize_t total = llistxattr(path, names, sizeof(names)), got;
	size_t at = strlen(path) + 1, value;
	int count = 0;

	if (total < 0)
		return errno == ERANGE ? -1 : 0;
	for (const char *name = names; name < names + total; name += strlen(name) + 1) {
		if (!is_acl(name) && !is_users(name))
			continue;
		value = at + strlen(name) + 1 + sizeof(uint16_t);
		got = value < KEPT_NAMES_MAX - 1 ?
		      lgetxattr(path, name, path + value, KEPT_NAMES_MAX - 1 - value) : -1;
		if (got < 0)
			return -1;
		memcpy(stpcpy(path + at, name) + 1, &(uint16_t){ (uint16_t)got }, sizeof(uint16_t));
		at = value + (size_t)got;
		count++;
	}
	return count;
}

int kept_attributes_count(const char *path)
{
	char copy[PATH_MAX] = "";

	return kept_attributes_save(strncpy(copy, path, PATH_MAX - 1));
}

bool kept_attributes_exist(const char path[PATH_MAX])
{
	return strlen(path) < PATH_MAX - 1 && path[strlen(path) + 1];
}

/* Set those attributes that @is_wanted selects. The list may come from an edited checkpoint. */
static int set_attributes(const char path[PATH_MAX], const char *file,
			  bool (*is_wanted)(const char *name))
{
	uint16_t length;
	size_t value;

	for (size_t at = strlen(path) + 1; at < PATH_MAX && path[at]; at = value + length) {
		value = at + strlen(path + at) + 1 + sizeof(length);
		if (value >= PATH_MAX)
			return -EINVAL;
		memcpy(&length, path + value - sizeof(length), sizeof(length));
		if (value + length >= PATH_MAX)
			return -EINVAL;
		/* On a file system without them, the job gets the same error when it asks. */
		if (is_wanted(path + at) && setxattr(file, path + at, path + value, length, 0) &&
		    errno != EOPNOTSUPP)
			return -errno;
	}
	return 0;
}

void kept_attributes_disinherit(const char *path)
{
	removexattr(path, ACCESS_ACL);
	removexattr(path, DEFAULT_ACL);
}

int kept_attributes_restore(const char path[PATH_MAX], int fd, mode_t mode)
{
	char file[32];
	int error = 0;

	snprintf(file, sizeof(file), "/proc/self/fd/%d", fd);
	kept_attributes_disinherit(file);
	/* Even the owner needs the permission to write for an attribute in the user namespace. */
	if (kept_attributes_exist(path))
		error = chmod(file, mode | S_IWUSR) ? -errno : set_attributes(path, file, is_users);
	return chmod(file, mode) ? -errno : error ?: set_attributes(path, file, is_acl);
}
