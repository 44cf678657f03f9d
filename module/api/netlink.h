/* SPDX-License-Identifier: GPL-2.0 */
/* The generic netlink family "continuum": node control, listings and events. */
#ifndef CTM_NETLINK_H
#define CTM_NETLINK_H

#include <linux/continuum_netlink.h>

int ctm_netlink_init(void);
void ctm_netlink_exit(void);

#endif /* CTM_NETLINK_H */
