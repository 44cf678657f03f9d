/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Takes the closed temporary files of this home's jobs through a reboot; see common/temporary.h.
 */
#ifndef CONTINUUMD_TEMPORARY_H
#define CONTINUUMD_TEMPORARY_H

#include "common/config.h"
#include "common/temporary.h"

/* Note when a job has started, and in which directory. @caller is the process that started it. */
void temporary_note_start(__u64 gpid, uid_t uid, pid_t caller);
void temporary_note_end(__u64 gpid);

/* Save the files, once no job can change them.  The database must be open. */
void temporary_save(const struct config *config);

/* Make them again if the machine has rebooted, before any job can look for them. */
void temporary_restore(void);

#endif /* CONTINUUMD_TEMPORARY_H */
