// SPDX-License-Identifier: GPL-2.0
/*
 * Names a process in messages and events.
 */
#include <linux/kernel.h>

#include "base/events.h"
#include "base/node.h"
#include "net/peers.h"
#include "process/format.h"

const char *ctm_gpid_text(u64 gpid, char buf[CTM_GPID_TEXT])
{
	char home[CTM_NAME_MAX];

	ctm_peer_name(CTM_GPID_NODE(gpid), home);
	snprintf(buf, CTM_GPID_TEXT, "%s.%u", home, CTM_GPID_SEQ(gpid));
	return buf;
}

void ctm_event_process(u32 type, u64 gpid, u32 node, const char *text)
{
	char name[CTM_NAME_MAX];

	ctm_peer_name(node, name);
	ctm_event_send(type, gpid, node, name, text);
}
