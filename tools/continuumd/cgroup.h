/* SPDX-License-Identifier: GPL-2.0 */
/* Access to the cgroup v2 file system. */
#ifndef CONTINUUMD_CGROUP_H
#define CONTINUUMD_CGROUP_H

#include <limits.h>
#include <stddef.h>
#include <stdint.h>

/* Return the mount point of the file system, or NULL if it is not mounted. */
const char *cgroup_mount(void);

/**
 * cgroup_keep_name() - keep a name of the root cgroup in the kernel's cache until this process ends
 * @name: a file or a cgroup, after a slash
 *
 * Looking up any other name needs the lock of the root's directory, which a user can keep.
 */
void cgroup_keep_name(const char *name);

/**
 * cgroup_open() - open a cgroup by its id
 * @id: as the kernel's cgroup_id() returns it
 *
 * Return: a directory descriptor, -ESTALE if the cgroup is gone, or another -errno.
 */
int cgroup_open(uint64_t id);

/**
 * cgroup_find() - look up a cgroup by its id
 * @id: as the kernel's cgroup_id() returns it
 * @path: receives the cgroup's path
 *
 * Return: 0, -ESTALE if the cgroup is gone, or another -errno.
 */
int cgroup_find(uint64_t id, char path[PATH_MAX]);

/**
 * control_read() - read a control file
 * @directory: a cgroup, or a directory in /proc or /sys
 * @file: name of the file
 * @text: receives the contents, with a NUL
 * @room: size of @text
 *
 * Return: 0 or -errno.
 */
int control_read(const char *directory, const char *file, char *text, size_t room);

/**
 * control_write() - write a control file
 * @directory: a cgroup, or a directory in /proc or /sys
 * @file: name of the file
 * @format: of the value, as for printf()
 *
 * Return: 0 or -errno.
 */
__attribute__((format(printf, 3, 4)))
int control_write(const char *directory, const char *file, const char *format, ...);

#endif /* CONTINUUMD_CGROUP_H */
