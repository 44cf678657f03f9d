// SPDX-License-Identifier: GPL-2.0
/*
 * Keeps the inode numbers of a job's open files; see inodes.h.
 */
#include "inodes.h"

static bool is_equal(struct ctm_file_number a, struct ctm_file_number b)
{
	return a.ino == b.ino && a.dev == b.dev;
}

static bool is_complete(const struct ctm_inode *e)
{
	return e->now.dev && e->known.dev && !((e->now.dev | e->known.dev) >> 32);
}

static bool is_outdated(const struct ctm_inode *e, const struct ctm_inode *earlier)
{
	for (; earlier < e; earlier++)
		if (is_complete(earlier) &&
		    (is_equal(earlier->now, e->now) || is_equal(earlier->known, e->known)))
			return true;
	return false;
}

u32 ctm_inodes_select(struct ctm_inode *out, const struct ctm_inode *in, u32 count)
{
	const struct ctm_inode *e;
	u32 n = 0;

	for (e = in; e < in + count && n < CTM_INODES_MAX; e++)
		if (is_complete(e) && !is_equal(e->now, e->known) && !is_outdated(e, in))
			out[n++] = (struct ctm_inode){ .now = e->now, .known = e->known };
	return n;
}

static const struct ctm_inode *by_known(const struct ctm_inode *table, u32 count,
					struct ctm_file_number known)
{
	for (; count; table++, count--)
		if (is_equal(table->known, known))
			return table;
	return NULL;
}

struct ctm_file_number ctm_inodes_translate(const struct ctm_inode *table, u32 count,
					    struct ctm_file_number now)
{
	const struct ctm_inode *e;

	for (e = table; e < table + count; e++)
		if (is_equal(e->now, now))
			return e->known;
	/* If a copy has taken this number, take the one that has become free. */
	while ((e = by_known(table, count, now)))
		now = e->now;
	return now;
}

void ctm_inodes_displaced(struct ctm_inode *out, const struct ctm_inode *table, u32 count)
{
	const struct ctm_inode *e;

	for (e = table; e < table + count; e++)
		*out++ = (struct ctm_inode){
			.now = e->known, .known = ctm_inodes_translate(table, count, e->known),
		};
}
