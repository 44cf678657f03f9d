/* SPDX-License-Identifier: GPL-2.0 */
/*
 * What the processes of this home node would lose if it rebooted.
 */
#ifndef COMMON_REBOOT_H
#define COMMON_REBOOT_H

#include <linux/continuum.h>

/**
 * reboot_losses() - find what one process would lose
 * @device: /dev/continuum, opened by root
 * @p: the process; this node is its home
 * @each: if not NULL, is called with a description of each loss
 *
 * If the module cannot tell, that counts as a loss.
 *
 * Return: the number of losses.
 */
unsigned int reboot_losses(int device, const struct ctm_info *p,
			   void (*each)(const struct ctm_info *p, const char *what));

/* Call @each for the temporary files to save with a process that runs here; see kept_file.h. */
void reboot_kept_files(int device, const struct ctm_info *p,
		       void (*each)(const struct ctm_info *p, const char *path));

/* Write the file systems on this node's own disks.  Returns 0 or -errno. */
int reboot_sync_disks(void);

#endif /* COMMON_REBOOT_H */
