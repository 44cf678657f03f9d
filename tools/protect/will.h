/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Leaves in the job's directory what a survivor needs to adopt the job; see common/rehome.h.
 *
 * This is done only with an arbiter. A failure costs the job its will, and not its checkpoint.
 * Without an arbiter, a job leaves only its journal of changes, on the home's disk.
 */
#ifndef PROTECT_WILL_H
#define PROTECT_WILL_H

#include "store.h"

/* Call these before an image, for each of its records, and when its piece is committed. */
void will_begin(void);
void will_take(const struct ctm_rec *rec);
void will_leave(struct storage *s);

/* Nobody will watch the job on this node. Leave nothing that says otherwise after a crash. */
void will_abandon(void);

/* Keep up with what the job does between checkpoints. will_watcher() is a thread for that. */
void will_start_watching(bool at_home);
void *will_watcher(void *unused);
void will_stop_watching(void);

/* The duty of the home while the job is on another node: keep its journal on the home's disk. */
int will_keep_journal(void);

/* Remove the wills of this epoch and earlier ones from a job's directory. */
bool will_revoke(int directory);	/* false if one may be left */

/* Nobody keeps the journal's mirror in protect_dir up, and it must not pass for the whole. */
int will_drop_mirror(void);

#endif /* PROTECT_WILL_H */
