// SPDX-License-Identifier: GPL-2.0
/*
 * The client side of call_proto.h.
 */
#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "call.h"
#include "io.h"
#include "lib/continuum.h"
#include "lib/text.h"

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
	return call_ask_with(stream, request, -1, reply);
}

int call_ask_with(int stream, struct call_request *request, int data, struct call_reply *reply)
{
	void (*old)(int) = signal(SIGPIPE, SIG_IGN);
	bool answered;

	request->version = CALL_VERSION;
	answered = !write_full(stream, request, sizeof(*request)) &&
		   (data < 0 || !copy_full(stream, data, request->offset)) &&
		   read_full(stream, reply, sizeof(*reply)) == sizeof(*reply);
	signal(SIGPIPE, old);
	reply->reason[answered ? sizeof(reply->reason) - 1 : 0] = '\0';
	text_clean(reply->reason);
	return answered ? -(int)(reply->error & 0xfff) : -ECONNRESET;
}
