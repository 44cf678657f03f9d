// SPDX-License-Identifier: GPL-2.0
/*
 * Patience with a node that reboots.
 */
#include <errno.h>

#include "common/config.h"
#include "call.h"
#include "common/io.h"
#include "output.h"

#define PAUSE_US	500000

bool is_outage(int error)
{
	return error == -EHOSTUNREACH || error == -ENETUNREACH || error == -ENETDOWN || error == -ETIMEDOUT ||
	       error == -ECONNRESET || error == -ECONNREFUSED || error == -ECONNABORTED || error == -EPIPE ||
	       error == -ESHUTDOWN;
}

bool outage_wait(time_t *since, const char *gpid)
{
	static struct config config;
	char error[512];

	if (!*since) {
		if (config_in_force(CONFIG_FILE, &config, error, sizeof(error)))
			return false;
		*since = monotonic_ms() / 1000;
		fprintf(stderr, "continuumctl: %s: its home does not answer; waiting for it\n", gpid);
	}
	usleep(PAUSE_US);
	return monotonic_ms() / 1000 - *since < config.home_timeout;
}
