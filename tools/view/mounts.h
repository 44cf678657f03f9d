/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The parts of home's file tree that a host can provide itself.
 *
 * A list is a series of strings, each with a NUL, that ends with an empty one.
 */
#ifndef VIEW_MOUNTS_H
#define VIEW_MOUNTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/view_proto.h"

/* This node's local_paths, separated by spaces. */
extern char local_paths[VIEW_TEXT_MAX];

/* Put the real paths of local_paths into @list, each with a terminator. Return their size. */
size_t mounts_local_trees(char list[VIEW_TEXT_MAX]);

/**
 * mounts_describe() - list this node's local_paths and network file systems
 * @list: receives one string for each: VIEW_PATH_*, the path, a newline, and what identifies it
 * @room: size of @list; what does not fit is left out
 *
 * Return: the size of the list.
 */
size_t mounts_describe(char *list, size_t room);

/**
 * mounts_in_common() - find what two nodes both have
 * @theirs: the other node's list from mounts_describe(); untrusted input
 * @size: its size
 * @list: receives the entries, up to their newline
 */
void mounts_in_common(const char *theirs, size_t size, char list[VIEW_TEXT_MAX]);

/* Has root mounted something else at or below the path of this @entry of mounts_describe()? */
bool mounts_replaced(const char *entry);

/* Get the st_dev of a path from a list, without asking its server. Return false if that fails. */
bool mounts_device(const char *path, uint64_t *device);

/* Has this node numbered and ordered the files at @path itself, unlike those of an image? */
bool mounts_is_own(const char *path);

/* Is the open file on a network file system? statfs(2) cannot tell: 9p reports its server's type. */
bool mounts_is_network(int fd);

/* Is it on 9p or SMB, with inode numbers that outlast the mount? */
bool mounts_has_server_numbers(int fd);

/* Is this @line of /proc/self/mountinfo that of a network or FUSE file system? */
bool mounts_has_server(const char *line);

#define SAMPLE_SIZE	32

/* Some inodes of a tree. Those that are equal on two nodes are from a common disk image. */
struct tree_sample {
	struct { uint64_t ino; int64_t changed_ns; } entry[SAMPLE_SIZE];
};

/**
 * mounts_sample() - take a sample of a tree of local_paths
 * @path: the tree
 * @sample: receives its top entries; the rest is zero
 *
 * Return: false if its inode numbers are not this node's own, as in a read-only image.
 */
bool mounts_sample(const char *path, struct tree_sample *sample);

/* Return a time in seconds up to which two trees were certainly one, or 0. */
int64_t mounts_cloned_at(const struct tree_sample *a, const struct tree_sample *b);

/* Could a host hide @path of this node below a mount of its own? @list is from mounts_describe().
 */
bool mounts_cover(const char *list, const char *path);
/* The same, but only for network file systems. */
bool mounts_share(const char *list, const char *path);
/* The same for an estate, which has no devices of its own. */
bool mounts_cover_estate(const char *list, const char *path);

#endif /* VIEW_MOUNTS_H */
