/* SPDX-License-Identifier: GPL-2.0 */
/* The check of the module's assumptions that needs a thread in user mode. */
#ifndef CONTINUUMD_TRIAL_H
#define CONTINUUMD_TRIAL_H

#include <stddef.h>

/* Return 0, or -1 with a message in @error if restored threads would not work on this kernel. */
int trial_run(char *error, size_t room);

#endif /* CONTINUUMD_TRIAL_H */
