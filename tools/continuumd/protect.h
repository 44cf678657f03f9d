/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Protected jobs. The module lists what is to be done, and a continuum-protect does each duty.
 */
#ifndef CONTINUUMD_PROTECT_H
#define CONTINUUMD_PROTECT_H

#include <sys/types.h>

#include "common/config.h"

/* Begin, once the daemon serves requests.  Both arguments must stay valid. */
void protect_start(const struct config *config, const char *config_path);

/*
 * Wait, for a limited time, until the directories of ended jobs are removed.  A survivor would find
 * their wills and run them again.  The node must still be up.
 */
void protect_finish(void);

/* End all helpers, so that the module can be unloaded.  The next daemon resumes their duties. */
void protect_stop(void);

/* Account for the end of the child @pid. */
void protect_reaped(pid_t pid, int status);

#endif /* CONTINUUMD_PROTECT_H */
