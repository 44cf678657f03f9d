// SPDX-License-Identifier: GPL-2.0
/*
 * The rules for files in local_paths; see locals.h.
 */
#include "locals.h"

bool ctm_local_is_copy(const struct ctm_rec_local *seen, const struct ctm_local_file *f)
{
	/* A new home's disk is another device. "du -x" would stop at the files that are new. */
	if (seen->size != f->size || (seen->known.dev != f->known_dev && !seen->in_use))
		return false;
	if (f->ctime_ns <= seen->seen_ns)
		return true;
	/* Another node may have got its copy later. */
	return seen->node != f->node &&
	       (f->size == CTM_LOCAL_DIRECTORY || seen->mtime_ns == f->mtime_ns);
}

bool ctm_local_is_original(const struct ctm_rec_local *seen, const struct ctm_local_file *f)
{
	return seen->node == f->node && (seen->path == f->path || seen->mtime_ns == f->mtime_ns ||
					 f->birth_ns <= seen->seen_ns);
}

void ctm_local_match(struct ctm_rec_local *seen, const struct ctm_local_file *f, s64 now_ns)
{
	if (f->ctime_ns <= seen->seen_ns)
		return;
	seen->known_ns = f->ctime_ns;
	seen->seen_ns = f->ctime_ns > now_ns ? f->ctime_ns : now_ns;
}

u32 ctm_local_bytes(const struct ctm_rec_local *rec, u32 left)
{
	u32 size;

	if (left < sizeof(*rec) || rec->len >= CTM_PATH_MAX)
		return 0;
	size = sizeof(*rec) + (rec->len + 7) / 8 * 8;
	return size <= left ? size : 0;
}
