/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Keeps the device numbers that a job sees.
 *
 * Each boot of each node numbers its file systems anew. Programs compare st_dev with values that
 * they have read earlier: "find -xdev" to stay on one file system, and SQLite, HDF5 and dlopen(3)
 * to recognize a file. A job therefore carries a table of the numbers that it knows.
 *
 * A valid table is a permutation of all numbers. Two file systems never appear as one, even if the
 * table is forged, or does not have them.
 */
#ifndef CTM_CORE_DEVICES_H
#define CTM_CORE_DEVICES_H

#include "env.h"
#include <linux/continuum.h>

/* Return the size of a table with @count entries, in bytes. */
static inline size_t ctm_devices_size(u32 count)
{
	return sizeof(struct ctm_devices) + count * sizeof(struct ctm_device);
}

/**
 * ctm_devices_valid() - validate a table
 * @t: untrusted input
 * @size: its size in bytes
 *
 * Return: true if @t may be passed to the other functions.
 */
bool ctm_devices_valid(const struct ctm_devices *t, size_t size);

/* Does @t change any number? */
bool ctm_devices_differ(const struct ctm_devices *t);

/**
 * ctm_devices_translate() - get the number that a job sees
 * @t: the job's table
 * @real: a device number of the boot @t->boot; not 0
 *
 * Return: the number.
 */
u32 ctm_devices_translate(const struct ctm_devices *t, u32 real);

/* The job does not bring its files along, so no other tmpfs may get the number of one in @t. */
void ctm_devices_leave_tmpfs(struct ctm_devices *t);

/**
 * ctm_devices_merge() - bring a job's table up to date
 * @out: the new table, with room for the entries of both inputs, or for CTM_DEVICES_MAX
 * @old: the job's table
 * @now: the file systems of the node whose paths the job uses
 *
 * Within one boot, the translation stays as it is. Otherwise each file system gets the number by
 * which the job knows it. A new one never gets the number of a disk that the job knows, because
 * their inode numbers could be equal.
 */
void ctm_devices_merge(struct ctm_devices *out, const struct ctm_devices *old,
		       const struct ctm_devices *now);

#endif /* CTM_CORE_DEVICES_H */
