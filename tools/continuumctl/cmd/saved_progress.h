/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Records how far a restore has taken a journal back, so that the next attempt resumes there.
 *
 * Without the record, that attempt would take the work of the first for another program's. The idea
 * is that of compensation log records in ARIES (Mohan et al., 1992).
 *
 * All attempts go through the same steps. For each, they call saved_progress_replay(). If that
 * returns false, they do the step and call saved_progress_note(). The record is in memory, because
 * after a crash the disks may lack any of the steps.
 */
#ifndef CONTINUUMCTL_SAVED_PROGRESS_H
#define CONTINUUMCTL_SAVED_PROGRESS_H

#include "saved_journal.h"

#define SAVED_INTENT_MAX	64

/* Use @path for the record instead of a name that is made from the checkpoint's mark. */
void saved_progress_set_path(const char *path);

/* Copy that record to where a restore by @uid looks for it. The process may end in between. */
void saved_progress_hand_over(uid_t uid);

/**
 * saved_progress_begin() - open the record of earlier attempts, or start one
 * @mark: of the checkpoint
 * @j: its journal, as loaded. A record that belongs to another run of the process is discarded.
 *
 * If no record can be kept, the other functions do nothing.
 */
void saved_progress_begin(uint64_t mark, const struct saved_journal *j);

/* Close the record. Remove it if it is @obsolete, or if no step has begun. */
void saved_progress_end(bool obsolete);

bool saved_progress_is_kept(void);

/* Has an earlier attempt done a step? */
bool saved_progress_resumes(void);

/* Return true if an earlier attempt has done the next step, and then fetch its @result. */
bool saved_progress_replay(void *result, size_t size);

void saved_progress_note(const void *result, size_t size);

/* The step is about to do what cannot simply be repeated. @size is at most SAVED_INTENT_MAX. */
void saved_progress_intend(const void *intent, size_t size);

/* Return true if an earlier attempt has stopped in this step, and then fetch its @intent. */
bool saved_progress_was_intended(void *intent, size_t size);

#endif /* CONTINUUMCTL_SAVED_PROGRESS_H */
