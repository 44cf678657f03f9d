// SPDX-License-Identifier: GPL-2.0
/*
 * Encodes transactions and decodes their results. The gateway has keys and values in base64 and
 * numbers as strings, and it omits whatever is zero, false or empty.
 */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/config.h"
#include "lib/base64.h"
#include "txn.h"

#define TEXT_MAX	(CTM_NAME_MAX + 64)

/* The positions of the results of a RENEW. */
enum { RENEW_PUT, RENEW_LISTED, RENEW_FENCES, RENEW_BEATS };

/* ---- requests ---- */

static const char *cluster_name;

static __printf(1, 2) struct json_object *bytes(const char *format, ...)
{
	char text[TEXT_MAX], encoded[BASE64_LENGTH(TEXT_MAX) + 1];
	va_list args;

	va_start(args, format);
	vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	base64_encode((unsigned char *)text, strlen(text), encoded);
	return json_object_new_string(encoded);
}

#define KEY(format, ...)	bytes("/continuum/%s/" format, cluster_name, ##__VA_ARGS__)
#define BEAT_KEY(node)		KEY("beat/%08x", ctm_fence_position(node))
#define FENCE_KEY(node)		KEY("fence/%08x", node)
#define LIST_KEY		KEY("fences")

/* Both take over their values, which end with NULL. */
static __attribute__((sentinel)) struct json_object *object(const char *name, ...)
{
	struct json_object *result = json_object_new_object();
	va_list args;

	va_start(args, name);
	for (; name; name = va_arg(args, const char *))
		json_object_object_add(result, name, va_arg(args, struct json_object *));
	va_end(args);
	return result;
}

static __attribute__((sentinel)) struct json_object *array(struct json_object *item, ...)
{
	struct json_object *result = json_object_new_array();
	va_list args;

	va_start(args, item);
	for (; item; item = va_arg(args, struct json_object *))
		json_object_array_add(result, item);
	va_end(args);
	return result;
}

static struct json_object *compare(struct json_object *key, const char *how, u64 revision)
{
	return object("key", key, "target", json_object_new_string("MOD"),
		      "result", json_object_new_string(how),
		      "mod_revision", json_object_new_uint64(revision), NULL);
}

static struct json_object *created_before(struct json_object *key, u64 revision)
{
	return object("key", key, "target", json_object_new_string("CREATE"),
		      "result", json_object_new_string("LESS"),
		      "create_revision", json_object_new_uint64(revision), NULL);
}

static struct json_object *put(struct json_object *key, struct json_object *value)
{
	return object("request_put", object("key", key, "value", value, NULL), NULL);
}

static struct json_object *get(struct json_object *key)
{
	return object("request_range", object("key", key, NULL), NULL);
}

static struct json_object *delete(struct json_object *key)
{
	return object("request_delete_range", object("key", key, NULL), NULL);
}

static struct json_object *touch_list(void)
{
	return put(LIST_KEY, json_object_new_string(""));
}

static struct json_object *put_beat(const struct ctm_beat *b)
{
	return put(BEAT_KEY(b->node), bytes("%08x %016llx %u", b->node, b->boot, b->timeout_ms));
}

static struct json_object *get_beats(u32 first, u32 last)
{
	return object("request_range",
		      object("key", KEY("beat/%08x", first), "range_end", KEY("beat/%08x.", last),
			     "limit", json_object_new_int(CTM_FENCE_WATCHED), NULL), NULL);
}

/* If there are too many fences, the oldest are left out. */
static struct json_object *get_fences_unless(u64 listed)
{
	struct json_object *all =
		object("key", KEY("fence/"), "range_end", KEY("fence0"),
		       "limit", json_object_new_int(CTM_FENCES_MAX),
		       "sort_target", json_object_new_string("MOD"),
		       "sort_order", json_object_new_string("DESCEND"), NULL);

	return object("request_txn",
		      object("compare", array(compare(LIST_KEY, "EQUAL", listed), NULL),
			     "failure", array(object("request_range", all, NULL), NULL), NULL), NULL);
}

struct json_object *txn_encode(const char *cluster, u32 self, const struct ctm_fence_request *rq)
{
	const struct ctm_beat *b = &rq->beat;
	u32 first = ctm_fence_position(self) + 1, last = first - 1 + rq->reach;
	struct json_object *when, *then;

	cluster_name = cluster;
	if (rq->op == CTM_FENCE_OTHER) {
		when = array(compare(BEAT_KEY(b->node), "EQUAL", b->revision),
			     compare(FENCE_KEY(b->node), "EQUAL", 0), NULL);
		then = array(put(FENCE_KEY(b->node), bytes("%08x %016llx %08x", b->node, b->boot, self)),
			     delete(BEAT_KEY(b->node)), touch_list(), NULL);
		return object("compare", when, "success", then, NULL);
	}
	if (rq->op == CTM_FENCE_JOIN) {
		when = array(compare(BEAT_KEY(self), "EQUAL", b->revision),
			     compare(FENCE_KEY(self), "EQUAL", rq->fence), NULL);
		then = rq->fence ? array(put_beat(b), delete(FENCE_KEY(self)), touch_list(), NULL) :
				   array(put_beat(b), NULL);
	} else {
		when = array(compare(BEAT_KEY(self), "GREATER", b->revision - 1),
			     created_before(BEAT_KEY(self), b->revision + 1), NULL);
		then = array(put_beat(b), get(LIST_KEY), get_fences_unless(rq->listed),
			     get_beats(first, last < first ? UINT32_MAX : last), NULL);
		if (last < first)
			json_object_array_add(then, get_beats(0, last));
	}
	return object("compare", when, "success", then,
		      "failure", array(get(BEAT_KEY(self)), get(FENCE_KEY(self)), NULL), NULL);
}

struct json_object *txn_encode_nodes(const char *cluster)
{
	struct json_object *all;

	cluster_name = cluster;
	all = object("key", KEY("beat/"), "range_end", KEY("beat0"), NULL);
	return object("success", array(object("request_range", all, NULL), NULL), NULL);
}

/* ---- results; each function accepts NULL and values of the wrong type ---- */

static struct json_object *field(struct json_object *parent, const char *name)
{
	return json_object_object_get(parent, name);
}

static struct json_object *item(struct json_object *list, size_t index)
{
	return json_object_is_type(list, json_type_array) ? json_object_array_get_idx(list, index) : NULL;
}

static u64 number(struct json_object *parent, const char *name)
{
	int64_t value = json_object_get_int64(field(parent, name));

	return value > 0 ? (u64)value : 0;
}

static struct json_object *range_at(struct json_object *txn, size_t index)
{
	return field(item(field(txn, "responses"), index), "response_range");
}

static struct json_object *pair_at(struct json_object *range, size_t index)
{
	return item(field(range, "kvs"), index);
}

static const char *value_of(struct json_object *pair, char text[TEXT_MAX])
{
	const char *encoded = json_object_get_string(field(pair, "value")) ?: "";
	size_t length = strcspn(encoded, "=") * 3 / 4;

	if (length >= TEXT_MAX || base64_decode(encoded, (unsigned char *)text, length))
		length = 0;
	text[length] = '\0';
	return text;
}

static void take_beats(struct json_object *range, struct ctm_fence_reply *reply)
{
	struct json_object *pair;
	char text[TEXT_MAX];

	for (size_t i = 0; reply->count < CTM_FENCE_WATCHED && (pair = pair_at(range, i)); i++) {
		struct ctm_beat *b = &reply->beats[reply->count];

		b->revision = number(pair, "mod_revision");
		if (sscanf(value_of(pair, text), "%8x %16llx %7u", &b->node, &b->boot, &b->timeout_ms) == 3 &&
		    b->revision && b->timeout_ms >= CONFIG_ARBITER_TIMEOUT_MIN * 1000)
			reply->count++;
	}
}

static void take_fences(struct json_object *range, struct fence_list *fences)
{
	struct json_object *pair;
	char text[TEXT_MAX];

	fences->count = 0;
	for (size_t i = 0; fences->count < CTM_FENCES_MAX && (pair = pair_at(range, i)); i++) {
		struct ctm_fence *f = &fences->items[fences->count];

		f->revision = number(pair, "mod_revision");
		if (sscanf(value_of(pair, text), "%8x %16llx %8x", &f->node, &f->boot, &f->by) == 3)
			fences->count++;
	}
}

bool txn_decode(struct json_object *answer, const struct ctm_fence_request *rq,
		struct ctm_fence_reply *reply, struct fence_list *fences)
{
	struct json_object *list;

	*reply = (struct ctm_fence_reply){
		.succeeded = json_object_get_boolean(field(answer, "succeeded")),
		.revision = number(field(answer, "header"), "revision"),
	};
	if (!reply->succeeded && rq->op != CTM_FENCE_OTHER) {
		reply->beat = number(pair_at(range_at(answer, 0), 0), "mod_revision");
		reply->fence = number(pair_at(range_at(answer, 1), 0), "mod_revision");
		return range_at(answer, 0) && range_at(answer, 1);
	}
	if (rq->op != CTM_FENCE_RENEW)
		return true;
	list = range_at(field(item(field(answer, "responses"), RENEW_FENCES), "response_txn"), 0);
	reply->listed = number(pair_at(range_at(answer, RENEW_LISTED), 0), "mod_revision");
	if (!range_at(answer, RENEW_BEATS) || (reply->listed != rq->listed && !list))
		return false;
	take_beats(range_at(answer, RENEW_BEATS), reply);
	take_beats(range_at(answer, RENEW_BEATS + 1), reply);
	if (list)
		take_fences(list, fences);
	return true;
}

u32 txn_node_at(struct json_object *answer, size_t index)
{
	char text[TEXT_MAX];

	return (u32)strtoul(value_of(pair_at(range_at(answer, 0), index), text), NULL, 16);
}
