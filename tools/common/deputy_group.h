/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Tells a signal to the deputy's process group from one to the deputy alone.
 *
 * timeout(1) and "kill %1" signal a whole group, and a shell's trap waits until the shell's child
 * has got the signal too. siginfo does not say how a signal was sent. So the deputy keeps a child in
 * its group, in which such signals stay pending. The kernel signals the younger process first.
 */
#ifndef COMMON_DEPUTY_GROUP_H
#define COMMON_DEPUTY_GROUP_H

#include <stdbool.h>

/* Start the child, with all signals blocked. If that fails, no signal counts as the group's. */
void group_watch_start(void);
void group_watch_stop(void);

/* Call this once for each signal that the deputy has got. */
bool group_has_got(int sig);

#endif /* COMMON_DEPUTY_GROUP_H */
