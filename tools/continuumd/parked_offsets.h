/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The open files whose offsets parked processes share with other processes.
 *
 * After a reboot, parked processes share an open file again, and so do those on other nodes.  The
 * two groups cannot share one.  So the stop fetches and parks each process that has an open file
 * of a parked one.
 */
#ifndef CONTINUUMD_PARKED_OFFSETS_H
#define CONTINUUMD_PARKED_OFFSETS_H

#include <linux/continuum.h>
#include <stdbool.h>
#include <stdint.h>

/* The daemon calls this before it forks a worker.  They share the list, and use it in turn. */
void parked_offsets_init(void);

/* Does @p, which runs here, share an offset with another process? */
bool parked_offsets_may_share(int device, const struct ctm_info *p);

/* Note the files of @p in place of the last note.  The commit adds them once @p is parked. */
void parked_offsets_note(int device, const struct ctm_info *p);
void parked_offsets_commit(void);

bool parked_offsets_any(void);

/* Does @p have an open file of a parked process of its user? */
bool parked_offsets_match(int device, const struct ctm_info *p);

/* At the end of the stop: log each process of the home @node that is left with such a file. */
void parked_offsets_report(uint32_t node);

#endif /* CONTINUUMD_PARKED_OFFSETS_H */
