/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Takes the closed temporary files of this home's jobs through a reboot; see common/temporary.h.
 */
#ifndef CONTINUUMD_TEMPORARY_H
#define CONTINUUMD_TEMPORARY_H

#include "common/config.h"

/* Note that a job has started, or with @lives false that it has ended. */
void temporary_note_job(__u64 gpid, bool lives);

/* Save the files, once no job can change them.  The database must be open. */
void temporary_save(const struct config *config);

/* Make them again if the machine has rebooted, before any job can look for them. */
void temporary_restore(void);

#endif /* CONTINUUMD_TEMPORARY_H */
