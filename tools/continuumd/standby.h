/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Standby keepers, which wait for a process to restore.
 *
 * Starting them in advance shortens migrations.  A migration that finds none is refused, so every
 * used keeper is replaced.
 */
#ifndef CONTINUUMD_STANDBY_H
#define CONTINUUMD_STANDBY_H

#include "common/config.h"

/* Keep config->standby_keepers standby keepers ready.  @config must stay valid. */
void standby_configure(const struct config *config);

/* Stop the waiting keepers.  Those that have a process keep running. */
void standby_stop(void);

/* Count the standby keepers.  Stopped ones count until they are reaped. */
unsigned int standby_count(void);

#endif /* CONTINUUMD_STANDBY_H */
