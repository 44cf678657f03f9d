/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Checks that the file systems of a checkpoint's process are mounted.
 *
 * A checkpoint has only the paths of its directories. If a file system is not mounted, such a path
 * can lead to the bare mount point, and the results would end up on the wrong disk.
 */
#ifndef CONTINUUMCTL_SAVED_MOUNTS_H
#define CONTINUUMCTL_SAVED_MOUNTS_H

#include "saved_files.h"

/* First pass: take note of a record. */
void saved_mounts_scan(const struct ctm_rec *rec);

/**
 * saved_mounts_check() - look for each file system that the process works on
 * @s: its files, after the first pass
 * @at_home: this node was its home, so its own disks count too
 *
 * Return: 0, or -EAGAIN after printing which one is missing.
 */
int saved_mounts_check(const struct saved_files *s, bool at_home);

#endif /* CONTINUUMCTL_SAVED_MOUNTS_H */
