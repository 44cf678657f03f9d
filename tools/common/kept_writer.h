/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Writes a series of struct kept_file with their contents: a store, or the annex of a checkpoint.
 */
#ifndef COMMON_KEPT_WRITER_H
#define COMMON_KEPT_WRITER_H

#include <sys/stat.h>

#include "kept_file.h"

/**
 * struct linked - a file with several names
 * @device: its file system
 * @inode: its number there
 * @names: how many of the names a search has found
 * @charged: a search has counted its contents
 * @first: the name under which its contents are saved, or NULL
 */
struct linked {
	dev_t device;
	ino_t inode;
	nlink_t names;
	bool charged;
	char *first;
};

/* Count one name of the file @st in *@tree, which is NULL at first. */
void linked_count(void **tree, const struct stat *st);

/* Have all names been counted? A copy would not do for a file that also has a name elsewhere. */
bool linked_is_complete(void **tree, const struct stat *st);

/* Have the contents been counted under one of several names? With @charge, they now have. */
bool linked_is_charged(void **tree, const struct stat *st, bool charge);

void linked_free(void *tree);

/**
 * struct kept_writer - where the copies go
 * @fd: the file, which is written at its position
 * @error: 0, or -errno once that file is of no use any more
 * @room: the bytes that may still be written
 * @syncs: keep the position close to what has reached the disk
 * @unsynced: the bytes that may not have reached it
 * @linked: a tree of struct linked, which the caller frees
 */
struct kept_writer {
	int fd, error;
	uint64_t room;
	bool syncs;
	uint64_t unsynced;
	void *linked;
};

/* Write @copy with these contents, whether there is room or not. */
void kept_write_record(struct kept_writer *w, struct kept_file *copy, const void *contents,
		       size_t length);

/* The same, but return false if there is no room. */
bool kept_write_bytes(struct kept_writer *w, struct kept_file *copy, const void *contents,
		      size_t length);

/**
 * kept_write() - save a file, a symbolic link, a named pipe or a directory without its entries
 * @w: the writer
 * @copy: the file's description
 * @fd: the file. Only a regular one must be open for reading. Its position does not change.
 *
 * A further name of a file that is saved already becomes a link to the first.
 *
 * Return: false if nothing was written, because there is no room or the file has shrunk.
 */
bool kept_write(struct kept_writer *w, struct kept_file *copy, int fd);

#endif /* COMMON_KEPT_WRITER_H */
