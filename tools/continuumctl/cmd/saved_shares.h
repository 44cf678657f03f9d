/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Lets jobs that had one open file before a reboot share it again, with its offset and its lock.
 *
 * continuumd restores saved jobs one after the other, and gives each restore the same memfd and
 * socket pair. The first restore lists the shared files of all images in the memfd. The first job
 * that has such a file opens it, and leaves it in the socket's queue for the others.
 */
#ifndef CONTINUUMCTL_SAVED_SHARES_H
#define CONTINUUMCTL_SAVED_SHARES_H

#include "continuumctl/util/image_source.h"
#include "saved_files.h"

/* First pass: has another job that continuumd is restoring had the open file @rec too? */
bool saved_shares_has(const struct image_source *source, const struct ctm_rec_file *rec);

/**
 * saved_shares_join() - get the open file that a saved job shares with others of its user
 * @source: the job's image
 * @s: its files
 * @rec: one of its FILE records
 *
 * Return: a descriptor, or -1 if the restorer is to open the file.
 */
int saved_shares_join(const struct image_source *source, const struct saved_files *s,
		      const struct ctm_rec_file *rec);

#endif /* CONTINUUMCTL_SAVED_SHARES_H */
