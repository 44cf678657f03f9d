// SPDX-License-Identifier: GPL-2.0
/*
 * Keeps the inode numbers and change times that a job knows; see inodes.h.
 */
#include "inodes.h"

#ifdef __KERNEL__
#include <linux/sort.h>
#else
#include <stdlib.h>
#define sort(base, count, size, compare, swap)	qsort(base, count, size, compare)
#endif

#define OUTDATED	(~0ull)		/* as the kind of an entry */

static int compare(const struct ctm_file_number *a, const struct ctm_file_number *b)
{
	if (a->dev != b->dev)
		return a->dev < b->dev ? -1 : 1;
	return (a->ino > b->ino) - (a->ino < b->ino);
}

/* Equal numbers keep the order of their entries. */
static int compare_indexed(const void *one, const void *other)
{
	const struct ctm_file_number *const *a = one, *const *b = other;

	return compare(*a, *b) ?: (*a > *b) - (*a < *b);
}

static struct ctm_copy *entry_of(const struct ctm_inodes *t, const struct ctm_file_number *number)
{
	return t->entry + ((const char *)number - (const char *)t->entry) / sizeof(*t->entry);
}

/* Return the position of @number in @index, or @t->count. */
static u32 find(const struct ctm_inodes *t, const struct ctm_file_number **index,
		const struct ctm_file_number *number)
{
	u32 low = 0, high = t->count;

	while (low < high) {
		u32 middle = (low + high) / 2;
		int order = compare(index[middle], number);

		if (!order)
			return middle;
		if (order < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return t->count;
}

struct ctm_file_number ctm_inodes_translate(const struct ctm_inodes *t, struct ctm_file_number now,
					    s64 *changed_ns, s64 *size)
{
	u32 at = find(t, t->by_now, &now);
	const struct ctm_copy *e;

	if (at == t->count) {
		at = find(t, t->by_known, &now);
		return at < t->count ? *t->vacated[at] : now;
	}
	e = entry_of(t, t->by_now[at]);
	if (*changed_ns == e->now_ns) {
		*changed_ns = e->known_ns;
		*size = e->size > 0 ? e->size : *size;
	}
	return e->known;
}

static void make_indexes(struct ctm_inodes *t)
{
	u32 i;

	for (i = 0; i < t->count; i++) {
		t->by_now[i] = &t->entry[i].now;
		t->by_known[i] = &t->entry[i].known;
	}
	sort(t->by_now, t->count, sizeof(*t->by_now), compare_indexed, NULL);
	sort(t->by_known, t->count, sizeof(*t->by_known), compare_indexed, NULL);
}

static void mark_outdated(struct ctm_inodes *t)
{
	struct ctm_copy *first = NULL, *e;
	u32 i;

	for (i = 0; i < t->count; i++) {
		if (i && !compare(t->by_known[i - 1], t->by_known[i]))
			entry_of(t, t->by_known[i])->kind = OUTDATED;
		e = entry_of(t, t->by_now[i]);
		if (!first || compare(&first->now, &e->now)) {
			first = e;
			continue;
		}
		e->kind = OUTDATED;
		/* The entry of an open file has no times. */
		if (!first->now_ns) {
			first->now_ns = e->now_ns;
			first->known_ns = e->known_ns;
			first->size = e->size;
		}
	}
}

static void drop_needless(struct ctm_inodes *t)
{
	const struct ctm_copy *e, *end = t->entry + t->count;

	t->count = 0;
	for (e = t->entry; e < end && t->count < CTM_COPIES_MAX; e++)
		if (e->kind != OUTDATED &&
		    (compare(&e->now, &e->known) || e->now_ns != e->known_ns || e->size))
			t->entry[t->count++] = *e;
}

/* If a copy has taken a file's number, it gets the one that has become free. Chains never meet. */
static void find_vacated(struct ctm_inodes *t)
{
	const struct ctm_file_number *number;
	u32 i, at;

	for (i = 0; i < t->count; i++) {
		number = t->by_known[i];
		if (find(t, t->by_now, number) == t->count)
			while ((at = find(t, t->by_known, number)) < t->count)
				number = &entry_of(t, t->by_known[at])->now;
		t->vacated[i] = number;
	}
}

static void append(struct ctm_inodes *t, struct ctm_copy e)
{
	e.kind = CTM_COPY_EARLIER;
	if (e.now.dev && e.known.dev && !((e.now.dev | e.known.dev) >> 32))
		t->entry[t->count++] = e;
}

/* Files whose numbers the old copies have taken keep what they got instead. */
static void append_old(struct ctm_inodes *t, const struct ctm_inodes *old)
{
	u32 i;

	for (i = 0; i < old->count; i++)
		append(t, old->entry[i]);
	for (i = 0; i < old->count; i++)
		if (old->vacated[i] != old->by_known[i])
			append(t, (struct ctm_copy){ *old->by_known[i], *old->vacated[i] });
}

void ctm_inodes_merge(struct ctm_inodes *t, void *memory, const struct ctm_inodes *old,
		      const struct ctm_copy *list, u32 count)
{
	u32 i, room = count + (old ? 2 * old->count : 0);

	*t = (struct ctm_inodes){ .entry = memory };
	t->by_now = (void *)(t->entry + room);
	t->by_known = t->by_now + room;
	t->vacated = t->by_known + room;
	for (i = 0; i < count; i++) {
		struct ctm_copy e = list[i];

		if (old && e.kind == CTM_COPY_NEW)
			e.known = ctm_inodes_translate(old, e.known, &e.known_ns, &e.size);
		if (old ? e.kind != CTM_COPY_EARLIER : e.kind == CTM_COPY_EARLIER)
			append(t, e);
	}
	if (old)
		append_old(t, old);
	make_indexes(t);
	mark_outdated(t);
	drop_needless(t);
	make_indexes(t);
	find_vacated(t);
}
