/* SPDX-License-Identifier: GPL-2.0 */
/*
 * What continuum-protect shares with the checkpoint command.
 */
#ifndef CONTINUUMCTL_CHECKPOINT_H
#define CONTINUUMCTL_CHECKPOINT_H

#include "lib/imagefile.h"

/* Fill in the fields of a file's header that describe the process, for image_write_end(). */
void checkpoint_fill_head(struct image_head *head, const struct ctm_checkpoint *c);

#endif /* CONTINUUMCTL_CHECKPOINT_H */
