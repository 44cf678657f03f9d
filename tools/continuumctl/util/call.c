// SPDX-License-Identifier: GPL-2.0
/*
 * The client side of common/call_proto.h.
 */
#include <errno.h>
#include <signal.h>
#include <sys/ioctl.h>

#include "common/config.h"
#include "call.h"
#include "output.h"

#define PAUSE_US	500000

int call_open(uint32_t node)
{
	struct ctm_call call = { .size = sizeof(call), .node = node };
	int device = continuum_open(), error;

	if (device < 0)
		return -ENETDOWN;
	error = ioctl(device, CTM_IOC_CALL, &call) ? -errno : 0;
	close(device);
	return error ?: call.fd;
}

int call_ask(int stream, struct call_request *request, struct call_reply *reply)
{
	void (*old)(int) = signal(SIGPIPE, SIG_IGN);
	bool answered;

	request->version = CTM_ABI_VERSION;
	answered = !write_full(stream, request, sizeof(*request)) &&
		   read_full(stream, reply, sizeof(*reply)) == sizeof(*reply);
	signal(SIGPIPE, old);
	reply->reason[answered ? sizeof(reply->reason) - 1 : 0] = '\0';
	text_clean(reply->reason);
	return answered ? -(int)(reply->error & 0xfff) : -ECONNRESET;
}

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
		if (config_read(CONFIG_FILE, &config, error, sizeof(error)))
			return false;
		*since = time(NULL);
		fprintf(stderr, "continuumctl: %s: its home does not answer; waiting for it\n", gpid);
	}
	usleep(PAUSE_US);
	return time(NULL) - *since < config.home_timeout;
}
