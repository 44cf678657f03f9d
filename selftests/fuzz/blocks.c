// SPDX-License-Identifier: GPL-2.0
/*
 * Fuzz target for the block store's messages.
 *
 * The first byte selects the message type. The rest is copied to a buffer of exactly its size. An
 * accepted message is walked to its end, as the module does, which exposes any count or length that
 * was not validated.
 */
#include <stdlib.h>
#include "fuzz.h"
#include "../../module/core/bwire.h"

static u64 sink;

static void bytes(const void *p, size_t n)
{
	const u8 *b = p;

	while (n--)
		sink += *b++;
}

static bool request(const void *p, size_t len)
{
	const struct ctm_bw_request *r = p;
	u32 n, i;

	if (len < sizeof(*r) || !ctm_bw_request_ok(r))
		return false;
	n = le16_to_cpu(r->owners);
	if (n > CTM_BW_OWNERS_MAX || le32_to_cpu(r->len) > CTM_BW_LEN_MAX)
		abort();
	for (i = 0; i < n && sizeof(*r) + (i + 1) * sizeof(struct ctm_bw_owner) <= len; i++) {
		const struct ctm_bw_owner *o = (const void *)((const u8 *)(r + 1) + i * sizeof(*o));

		if (ctm_bw_owner_ok(o) &&
		    (le32_to_cpu(o->kind) != CTM_BW_USER) != !!le64_to_cpu(o->family))
			abort();
	}
	return true;
}

static bool answer(const void *p, size_t len, bool get)
{
	const struct ctm_bw_answer *a = p;

	if (len < sizeof(*a) || !ctm_bw_answer_ok(a, get))
		return false;
	if (le32_to_cpu(a->status) > 4095 || le32_to_cpu(a->len) > CTM_BW_LEN_MAX)
		abort();
	return true;
}

static bool calls(const void *p, size_t len)
{
	const struct ctm_bw_have *h = p;
	const struct ctm_bw_change *c = p;
	const struct ctm_bw_merge *m = p;
	const struct ctm_bw_family *f = p;
	u32 i;

	if (ctm_bw_have_ok(h, len))
		for (i = 0; i < le32_to_cpu(h->count); i++)
			bytes(&h->mark[i], sizeof(h->mark[i]));
	if (ctm_bw_change_ok(c, len))
		for (i = 0; i < le32_to_cpu(c->count); i++)
			bytes(c->name[i], sizeof(c->name[i]));
	if (ctm_bw_family_ok(f, len))
		for (i = 0; i < le32_to_cpu(f->count); i++)
			bytes(&f->gpid[i], sizeof(f->gpid[i]));
	if (ctm_bw_merge_ok(m, len))
		for (i = 0; i < le32_to_cpu(m->owners); i++)
			bytes(&m->owner[i], sizeof(m->owner[i]));
	return ctm_bw_have_ok(h, len) || ctm_bw_change_ok(c, len) || ctm_bw_family_ok(f, len) ||
	       ctm_bw_merge_ok(m, len);
}

/* The input is a list request followed by its reply. */
static bool listed(const void *p, size_t len)
{
	const struct ctm_bw_list *q = p;
	const struct ctm_bw_listed *l = (const void *)(q + 1);
	const struct ctm_bw_row *r = (const void *)(l + 1);
	u32 i;

	if (len < sizeof(*q) || !ctm_bw_list_ok(q, sizeof(*q)) || !ctm_bw_listed_ok(q, l, len - sizeof(*q)))
		return false;
	for (i = 0; i < le32_to_cpu(l->count); i++) {
		if (memcmp(r->name, q->from, sizeof(r->name)) < 0)
			abort();
		bytes(r, ctm_bw_row_len(r));
		r = (const void *)((const u8 *)r + ctm_bw_row_len(r));
	}
	if (le32_to_cpu(l->flags) & CTM_BW_MORE && memcmp(l->next, q->from, sizeof(l->next)) <= 0)
		abort();
	return true;
}

bool fuzz_one(const u8 *data, size_t len)
{
	void *copy;
	bool ok;

	if (!len)
		return false;
	copy = malloc(len - 1 ? len - 1 : 1);
	memcpy(copy, data + 1, len - 1);
	switch (data[0] % 4) {
	case 0:
		ok = request(copy, len - 1);
		break;
	case 1:
		ok = answer(copy, len - 1, data[0] & 4);
		break;
	case 3:
		ok = listed(copy, len - 1);
		break;
	default:
		ok = calls(copy, len - 1);
	}
	free(copy);
	return ok;
}
