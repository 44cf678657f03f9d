// SPDX-License-Identifier: GPL-2.0
/*
 * The peers to which a process with this node's default CPU baseline can migrate.
 */
#include "baseline.h"
#include "common/config.h"
#include "ctl.h"

int baseline_peers(struct netlink *nl, struct list *peers)
{
	int result = cluster_peers(nl, peers);
	struct config config;
	char error[512];

	if (result || config_in_force(CONFIG_FILE, &config, error, sizeof(error)) || !config.cpu_level)
		return result;
	for (size_t i = 0; i < peers->count; i++) {
		struct peer *p = (struct peer *)peers->items + i;

		if (p->cpu_level >= config.cpu_level) {
			p->compatible = true;
			p->why[0] = '\0';
		}
	}
	return 0;
}
