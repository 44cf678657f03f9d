/* SPDX-License-Identifier: GPL-2.0 */
/* Fits the limits and groups of a checkpoint to the user who restores it. */
#ifndef CONTINUUMCTL_SAVED_LIMITS_H
#define CONTINUUMCTL_SAVED_LIMITS_H

#include <stdbool.h>

#include "core/image.h"

/**
 * saved_limits_edit() - reduce what a record claims to what the caller has
 * @rec: any validated record, in a buffer of IMAGE_BUFFER bytes
 * @force: also drop supplementary groups that the caller no longer has
 *
 * This does nothing for root. What could end or change the program is left for the module to
 * refuse.
 */
void saved_limits_edit(struct ctm_rec *rec, bool force);

/* Check the CPUs, given each record in turn. Return 0, or -errno after printing an error. */
int saved_limits_check(const struct ctm_rec *rec);

#endif /* CONTINUUMCTL_SAVED_LIMITS_H */
