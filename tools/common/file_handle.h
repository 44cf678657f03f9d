/* SPDX-License-Identifier: GPL-2.0 */
/* File handles, which name a file wherever it is moved; see name_to_handle_at(2). */
#ifndef COMMON_FILE_HANDLE_H
#define COMMON_FILE_HANDLE_H

#include <fcntl.h>
#include <stdbool.h>
#include <sys/types.h>

/* A zeroed one names no file. */
union handle {
	struct file_handle head;
	unsigned char room[sizeof(struct file_handle) + MAX_HANDLE_SZ];
};

/* Get the handle of @name in @directory, or with "", of that descriptor. Return 0 or -errno. */
int handle_get(int directory, const char *name, union handle *handle);

bool handle_equal(const union handle *a, const union handle *b);

/**
 * handle_open() - open a file by its handle
 * @handle: the file
 * @path: where it once was. What is left of that path selects the file system.
 * @uid: the user whose symbolic links may lie on that path, besides root's
 *
 * Context: the caller has CAP_DAC_READ_SEARCH.
 * Return: an O_PATH descriptor, or -1, also if the file has no name any more.
 */
int handle_open(const union handle *handle, const char *path, uid_t uid);

#endif /* COMMON_FILE_HANDLE_H */
