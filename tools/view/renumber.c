// SPDX-License-Identifier: GPL-2.0
/*
 * Open files that a new server has made again keep their numbers; see module/core/inodes.h.
 *
 * The module gets them all at once, because one copy may have the old number of another.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>

#include "relay.h"

static struct ctm_inode copies[CTM_INODES_MAX];
static unsigned int count;

static uint64_t device_in(uint64_t blocks)
{
	uint64_t device = blocks >> CTM_VIEW_DEVICE_SHIFT;

	return makedev(device >> CTM_VIEW_MINOR_BITS, device % (1u << CTM_VIEW_MINOR_BITS));
}

void renumber_note(const struct frame_head *head, const struct renumbered *file)
{
	struct ctm_homefs cache = {
		.fd = relay.mount, .handle = head->node, .ino = head->ino, .start = file->ino,
		.end = file->blocks,
	};

	if (!homefs_call(relay.device, CTM_HOMEFS_CACHE, &cache) && count < CTM_INODES_MAX)
		copies[count++] = (struct ctm_inode){
			.now = { file->ino, device_in(file->blocks) },
			.known = { head->ino, device_in(cache.end) },
		};
}

void renumber_finish(void)
{
	uint64_t *gpids;

	if (!count)
		return;
	relay_jobs(&gpids, NULL);
	for (const uint64_t *gpid = gpids; *gpid; gpid++) {
		struct ctm_homefs call = { .gpid = *gpid, .start = (uintptr_t)copies, .end = count };
		int result = homefs_call(relay.device, CTM_HOMEFS_INODES, &call);

		if (result)
			log_warning("process %s: its temporary files get new inode numbers: %s",
				    relay.job, strerror(-result));
	}
	free(gpids);
	count = 0;
}
