// SPDX-License-Identifier: GPL-2.0
/*
 * Probes on the kernel's tracepoints.
 */
#include <linux/errno.h>
#include <linux/string.h>
#include <linux/tracepoint.h>

#include "base/probe.h"

static void match_name(struct tracepoint *point, void *data)
{
	struct ctm_probe *probe = data;

	if (!strcmp(point->name, probe->name))
		probe->point = point;
}

int ctm_probe_register(struct ctm_probe *probe)
{
	for_each_kernel_tracepoint(match_name, probe);
	if (!probe->point)
		return -EOPNOTSUPP;
	return tracepoint_probe_register(probe->point, probe->function, NULL);
}

void ctm_probe_unregister(struct ctm_probe *probe)
{
	tracepoint_probe_unregister(probe->point, probe->function, NULL);
	tracepoint_synchronize_unregister();
}
