/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The file systems that a boot would not mount again.
 */
#ifndef CONTINUUMCTL_DRAIN_MOUNTS_H
#define CONTINUUMCTL_DRAIN_MOUNTS_H

#include <limits.h>
#include <sys/types.h>

#include "lib/cluster.h"

/* A mounted file system that the next boot would not mount. */
struct manual_mount {
	int id;
	dev_t device;		/* 0 if another mount has this file system too */
	char path[PATH_MAX];
};

/**
 * drain_find_manual_mounts() - find the disks, shares and FUSE mounts that were mounted by hand
 * @list: receives a struct manual_mount for each; the caller frees its items
 *
 * Only under systemd can this be known. Other init systems mount from any script.
 */
void drain_find_manual_mounts(struct list *list);

#endif /* CONTINUUMCTL_DRAIN_MOUNTS_H */
