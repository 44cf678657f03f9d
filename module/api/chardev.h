/* SPDX-License-Identifier: GPL-2.0 */
#ifndef CTM_CHARDEV_H
#define CTM_CHARDEV_H

#include <linux/types.h>

struct file;

/**
 * ctm_chardev_plain() - check whether a file is an open /dev/continuum without a role
 * @f: any open file
 *
 * A file with a role (keeper, deputy and so on) has state, so a restore cannot simply reopen it.
 *
 * Return: True if @f is the device and has no role.
 */
bool ctm_chardev_plain(const struct file *f);

int ctm_chardev_init(void);
void ctm_chardev_exit(void);

#endif /* CTM_CHARDEV_H */
