/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The extended attributes of a temporary file: access control lists and the user namespace.
 *
 * They follow the NUL of the path in a struct kept_file, where older versions wrote zeros. Each is
 * a name with its NUL, a 16-bit length and the value. An empty name ends the list.
 */
#ifndef COMMON_KEPT_ATTRIBUTES_H
#define COMMON_KEPT_ATTRIBUTES_H

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

/**
 * kept_attributes_save() - add a file's attributes behind its path
 * @path: the path, followed by zeros
 *
 * Return: the number of attributes, or -1 if they do not fit.
 */
int kept_attributes_save(char path[PATH_MAX]);

/* Return what kept_attributes_save() would. */
int kept_attributes_count(const char *path);

/* Are there any behind @path? */
bool kept_attributes_exist(const char path[PATH_MAX]);

/* Remove the access control lists that a new file has got from its directory. */
void kept_attributes_disinherit(const char *path);

/**
 * kept_attributes_restore() - give a new file its mode and its attributes
 * @path: from kept_attributes_save()
 * @fd: the file, which may be open with O_PATH. It has its final group.
 * @mode: its permissions
 *
 * An access control list changes the mode. One that the file has inherited is removed.
 *
 * Return: 0 or -errno.
 */
int kept_attributes_restore(const char path[PATH_MAX], int fd, mode_t mode);

#endif /* COMMON_KEPT_ATTRIBUTES_H */
