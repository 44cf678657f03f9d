/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Formats cluster events as text and as JSON.
 */
#ifndef CONTINUUMCTL_EVENT_H
#define CONTINUUMCTL_EVENT_H

#include <json-c/json.h>

#include "ctl.h"

#define EVENT_DETAIL_MAX	(CTM_NAME_MAX + CTM_REASON_MAX + 8)

/* A pseudo event type, not sent by the kernel. It marks a place where events were lost. */
#define EVENT_MISSED	UINT32_MAX

/**
 * event_kind() - get the name of an event type
 * @type: the type
 * @text: buffer for the name of an unknown type
 *
 * Return: a name such as "moved", or "type 99" for an unknown type.
 */
const char *event_kind(uint32_t type, char text[16]);

/**
 * event_detail() - format the node and the reason of an event, as in "to beta: no route"
 * @event: the event
 * @text: output buffer
 *
 * Return: @text.
 */
const char *event_detail(const struct event *event, char text[EVENT_DETAIL_MAX]);

/**
 * event_json() - convert an event to JSON
 * @event: the event
 * @gpid: the printed GPID, or ""
 *
 * Return: a new object, owned by the caller.
 */
struct json_object *event_json(const struct event *event, const char *gpid);

#endif /* CONTINUUMCTL_EVENT_H */
