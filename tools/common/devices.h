/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The device numbers of this node's file systems. module/core/devices.h explains their use.
 */
#ifndef COMMON_DEVICES_H
#define COMMON_DEVICES_H

#include "core/devices.h"

/* Room for any table. */
union device_table {
	struct ctm_devices head;
	char bytes[sizeof(struct ctm_devices) + CTM_DEVICES_MAX * sizeof(struct ctm_device)];
};

/* Fill @table with the present mounts. This asks no network file system. */
void devices_list(union device_table *table);

/* Give that table to the module, which needs root. Return 0 or -errno. */
int devices_publish(void);

#endif /* COMMON_DEVICES_H */
