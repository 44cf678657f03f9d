// SPDX-License-Identifier: GPL-2.0
/*
 * Finds new homes for the protected jobs of a fenced home that run nowhere any more.
 *
 * One survivor looks through protect_dir for their wills. The job may have migrated since its will
 * was written, so each node must be fenced or say that it has no copy. The fenced home allows no
 * more migrations, but one may be under way, so each is asked twice. After that only a claim can
 * bring the job to life (common/claim.h), and it does not matter if two survivors try.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "arbiter.h"
#include "common/io.h"
#include "lib/continuum.h"
#include "log.h"
#include "rehome.h"

#define EPOCH_STEP	1000	/* more than the migrations since a checkpoint */
#define NAME_ROOM	48

struct search {
	const struct config *config;
	const struct ctm_fence *fence;
	const struct list *peers;
	uint32_t self;
};

static void each_name(int directory, void (*each)(int directory, const char *name, void *data),
		      void *data)
{
	DIR *list = fdopendir(openat(directory, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC));
	const struct dirent *e;

	while (list && (e = readdir(list)))
		if (e->d_name[0] != '.')
			each(directory, e->d_name, data);
	if (list)
		closedir(list);
}

static void note_will(int directory, const char *name, void *data)
{
	int64_t *latest = data;
	uint32_t epoch;

	(void)directory;
	if (sscanf(name, LEFT_WILL, &epoch) == 1 && epoch > *latest)
		*latest = epoch;
}

static bool read_latest_will(int directory, struct will *will)
{
	char name[NAME_ROOM];
	int64_t latest = -1;
	bool whole;
	int fd;

	each_name(directory, note_will, &latest);
	snprintf(name, sizeof(name), LEFT_WILL, (uint32_t)latest);
	fd = openat(directory, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
	whole = read_full(fd, will, sizeof(*will)) == sizeof(*will);
	close(fd);
	return whole && will->version == WILL_VERSION;
}

/* ---- is there a copy? ---- */

static int seek_on(const struct search *s, const struct claim *last, uint32_t node, char *why)
{
	struct ctm_home arg = {
		.op = CTM_HOME_SEEK, .gpid = last->forward.gpid, .serial = node,
		.count = last->epoch, .entries = (uintptr_t)s->fence,
	};
	int error = rehome_call(-1, &arg);
	char name[CTM_NAME_MAX] = "a node";

	if (error && error != -EBUSY && error != -EAGAIN) {
		names_find_name(node, name);
		snprintf(why, CTM_REASON_MAX, "it may run on %s, which is not fenced and does not answer",
			 name);
	}
	return error;
}

/* After a power cut, no peer table has the host's boot id, by which its fence is checked. */
static bool host_is_fenced(const struct will *will)
{
	const struct ctm_fence fence = { .node = will->entry.host, .boot = will->entry.host_boot };
	struct ctm_home arg = {
		.op = CTM_HOME_SEEK, .gpid = will->entry.gpid, .serial = fence.node,
		.entries = (uintptr_t)&fence,
	};

	return !rehome_call(-1, &arg);
}

/* Gossip may lack a node if this one is cut off, and etcd lacks those without an arbiter. */
static int seek(const struct search *s, const struct claim *last, char *why)
{
	const struct peer *peer = s->peers->items;
	struct list beating = { 0 };
	int error = arbiter_list_nodes(&beating);

	for (int pass = 0; pass < 2; pass++) {
		error = error ?: seek_on(s, last, s->self, why);
		for (size_t i = 0; !error && i < s->peers->count; i++)
			if (peer[i].state != CTM_NL_PEER_LEFT)
				error = seek_on(s, last, peer[i].id, why);
		for (size_t i = 0; !error && i < beating.count; i++) {
			uint32_t node = ((uint32_t *)beating.items)[i];
			size_t k = 0;

			while (k < s->peers->count && peer[k].id != node)
				k++;
			if (k == s->peers->count || peer[k].state == CTM_NL_PEER_LEFT)
				error = seek_on(s, last, node, why);
		}
	}
	free(beating.items);
	return error;
}

/* ---- the adoption ---- */

/* The new home finds that the host in the entry is fenced, and restarts the job. */
static void complete_will(const struct search *s, const struct claim *last, struct will *will)
{
	struct ctm_entry *entry = &will->entry;

	will->flags |= WILL_ORPHAN | (entry->host == s->fence->node ? WILL_AT_HOME : 0);
	will->former = s->fence->node;
	will->forward.tenure += 2;		/* see core/forward.h */
	will->left_epoch = entry->epoch;
	if (last->epoch >= entry->epoch) {
		entry->epoch = last->epoch;
		entry->protection.restarts = last->restarts;
	}
	entry->epoch += EPOCH_STEP;
	entry->state = CTM_ENTRY_FOUND | CTM_ENTRY_RESTORED;
	entry->host = s->fence->node;
	entry->host_boot = s->fence->boot;
	entry->leaving_to = 0;
}

static void adopt_job(const struct search *s, int directory, const struct claim *last,
		      struct will *will)
{
	char why[CTM_REASON_MAX] = "", name[NAME_ROOM], home[CTM_NAME_MAX] = "";
	int estate, error = host_is_fenced(will) ? 0 : seek_on(s, last, will->entry.host, why);

	error = error ?: seek(s, last, why);
	if (!error) {
		snprintf(name, sizeof(name), LEFT_ESTATE, (unsigned long long)will->estate);
		estate = openat(directory, name, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
		complete_will(s, last, will);
		error = rehome_orphan(s->config, will, last, estate, why);
		close(estate);
	}
	if (error && why[0])
		rehome_tell_waiting(will->entry.gpid, why);
	if (error)
		return;
	names_find_name(will->forward.home, home);
	log_info("process %s.%u: its home is fenced, and it runs nowhere; %s is its home now",
		 will->forward.issuer, CTM_GPID_SEQ(will->entry.gpid), home);
}

static void look_at_job(int user, const char *name, void *data)
{
	const struct search *s = data;
	uint32_t issuer, number;
	struct ctm_forward known;
	static struct will will;
	struct claim last;
	int directory;

	if (sscanf(name, "%8x.%u-", &issuer, &number) != 2)
		return;
	directory = claim_open_private(user, name);
	if (directory < 0)
		return;
	continuum_where(CTM_GPID(issuer, number), &known);
	if (!claim_read_last(directory, known.gpid, &last) &&
	    (last.forward.home == s->fence->node || known.home == s->fence->node) &&
	    read_latest_will(directory, &will) && will.entry.gpid == known.gpid &&
	    !(last.parked && last.epoch >= will.entry.epoch)) {
		if (last.forward.tenure > will.forward.tenure)
			will.forward = last.forward;
		if (will.forward.home == s->fence->node)
			adopt_job(s, directory, &last, &will);
	}
	close(directory);
}

static void look_at_user(int top, const char *name, void *data)
{
	int user = claim_open_private(top, name);

	each_name(user, look_at_job, data);
	close(user);
}

void orphans_adopt(const struct config *config, const struct ctm_fence *fence,
		   const struct list *peers, uint32_t self)
{
	int top = claim_open_private(AT_FDCWD, config->protect_dir);

	each_name(top, look_at_user, &(struct search){ config, fence, peers, self });
	close(top);
}
