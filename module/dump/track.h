/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tracks which pages of a running process have changed, and sends them ahead of its image.
 *
 * One round is: freeze, ctm_tracker_scan(), ctm_tracker_arm(), thaw, ctm_tracker_send(). The last
 * round is scanned and sent while the process stays frozen. A dump with c->tracker set then refers
 * to the pages that were sent. One thread makes all calls for a tracker, and may sleep in each.
 */
#ifndef CTM_DUMP_TRACK_H
#define CTM_DUMP_TRACK_H

#include "dump/dump.h"

/**
 * ctm_trackable_bytes() - measure the memory that a tracker would cover
 * @c: the dump of a process, which may be running
 *
 * Return: the size of its anonymous pages and its shared memory, or 0 if it cannot be tracked. That
 * is so if the kernel lacks the soft-dirty bit or MMU notifiers, if the program uses that bit
 * itself, or if it has memory in the stage.
 */
u64 ctm_trackable_bytes(struct ctm_dump *c);

/**
 * ctm_tracker_new() - allocate a tracker; the first scan starts the tracking
 * @c: the dump that receives the records; must outlive the tracker
 *
 * Return: the tracker, or NULL without memory.
 */
struct ctm_tracker *ctm_tracker_new(struct ctm_dump *c);

/**
 * ctm_tracker_free() - stop tracking
 * @t: the tracker, or NULL
 */
void ctm_tracker_free(struct ctm_tracker *t);

/**
 * ctm_tracker_survey() - find the pages of shared memory that the destination lacks
 * @t: the tracker
 * @frozen: the process is frozen, and stays so until its image has been written
 *
 * Without this call, shared memory goes into the image. A survey reads all of that memory. Make one
 * before each freeze, while the process runs, and one with @frozen before the last round is sent.
 *
 * Return: 0, or a negative errno with c->why set.
 */
int ctm_tracker_survey(struct ctm_tracker *t, bool frozen);

/**
 * ctm_tracker_scan() - find the pages that the destination lacks
 * @t: the tracker; its process is frozen
 * @last: the process stays frozen until these pages are sent, so no member starts anew
 * @rest: receives their size in bytes; ctm_tracker_send() must follow, unless the tracker is freed
 * @untracked: receives an estimate of the bytes that go into the image instead
 *
 * Return: 0, or a negative errno with c->why set. -EAGAIN means that the process has become
 * untrackable.
 */
int ctm_tracker_scan(struct ctm_tracker *t, bool last, u64 *rest, u64 *untracked);

/*
 * Did the last scan list many pages that have not changed? That happens when a member outgrows its
 * window, and when members begin or cease to share their memory.
 */
bool ctm_tracker_started_anew(const struct ctm_tracker *t);

/**
 * ctm_tracker_arm() - write-protect the memory, so that the next scan sees only new writes
 * @t: the tracker; its process has been frozen since the scan
 *
 * Return: 0, or -EAGAIN with c->why set.
 */
int ctm_tracker_arm(struct ctm_tracker *t);

/**
 * ctm_tracker_send() - send the pages that the last scan found
 * @t: the tracker; its process may be running
 * @last: it is still frozen, and its image follows
 *
 * The sink may hold on to the pages. It must be done with them before the next call.
 *
 * Return: 0, 1 if some pages have to wait for another round, or a negative errno.
 */
int ctm_tracker_send(struct ctm_tracker *t, bool last);

#endif /* CTM_DUMP_TRACK_H */
