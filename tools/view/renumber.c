// SPDX-License-Identifier: GPL-2.0
/*
 * Files that a reboot of home has made again keep their numbers; see module/core/inodes.h.
 *
 * The module gets them all at once, because one copy may have the old number of another.
 */
#include <stdlib.h>
#include <string.h>
#include <sys/sysmacros.h>

#include "relay.h"

static struct ctm_copy *copies;
static unsigned int count;

static void add_copy(struct ctm_copy copy)
{
	copies = copies ?: must_alloc(CTM_COPIES_MAX * sizeof(*copies));
	copy.kind = CTM_COPY_NEW;
	if (count < CTM_COPIES_MAX)
		copies[count++] = copy;
}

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

	if (!homefs_call(relay.device, CTM_HOMEFS_CACHE, &cache))
		add_copy((struct ctm_copy){
			.now = { file->ino, device_in(file->blocks) },
			.known = { head->ino, device_in(cache.end) },
		});
}

void renumber_closed(const struct frame_head *head, const struct ctm_copy *list)
{
	for (size_t i = 0; head->node == relay.boot && i < head->size / sizeof(*list); i++)
		add_copy(list[i]);
}

void renumber_finish(uint64_t boot)
{
	uint64_t *gpids;

	relay.boot = boot;
	if (!count)
		return;
	relay_jobs(&gpids, NULL);
	for (const uint64_t *gpid = gpids; *gpid; gpid++) {
		struct ctm_homefs call = { .gpid = *gpid, .start = (uintptr_t)copies, .end = count };
		int result = homefs_call(relay.device, CTM_HOMEFS_COPIES, &call);

		if (result)
			log_warning("process %s: its temporary files get new inode numbers: %s",
				    relay.job, strerror(-result));
	}
	free(gpids);
	free(copies);
	copies = NULL;
	count = 0;
}
