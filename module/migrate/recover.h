/* SPDX-License-Identifier: GPL-2.0 */
/* CTM_IOC_RECOVER: an operator resolves a process that is in limbo. */
#ifndef CTM_RECOVER_H
#define CTM_RECOVER_H

#include <linux/continuum.h>

/**
 * ctm_recover() - handle CTM_IOC_RECOVER, which works on any node
 * @arg: the ioctl argument; on success, @arg->reason says what was done
 *
 * Return: 0 or -errno.
 */
int ctm_recover(struct ctm_target *arg);

#endif /* CTM_RECOVER_H */
