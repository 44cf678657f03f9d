// SPDX-License-Identifier: GPL-2.0
/*
 * The offsets that parked processes share; see parked_offsets.h.
 */
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/io.h"
#include "common/reboot.h"
#include "lib/continuum.h"
#include "log.h"
#include "node.h"
#include "parked_offsets.h"

#define KEYS_MAX	(1 << 24)	/* only the pages in use take memory */

static struct {
	size_t sorted, committed, noted;	/* each is at most the next */
	uint64_t key[KEYS_MAX];
} *list;

static bool found;

static uint64_t key_of(const struct ctm_info *p, const char *tag)
{
	return (uint64_t)p->uid << 32 | (uint32_t)strtoul(tag, NULL, 16);
}

static int compare_keys(const void *one, const void *other)
{
	const uint64_t *a = one, *b = other;

	return (*a > *b) - (*a < *b);
}

void parked_offsets_init(void)
{
	void *memory = list ?: mmap(NULL, sizeof(*list), PROT_READ | PROT_WRITE,
				    MAP_SHARED | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

	list = memory != MAP_FAILED ? memory : NULL;
}

static void find_any(const struct ctm_info *p, const char *tag)
{
	(void)p;
	(void)tag;
	found = true;
}

bool parked_offsets_may_share(int device, const struct ctm_info *p)
{
	found = false;
	reboot_shared_offsets(device, p, find_any);
	return found;
}

static void add_key(const struct ctm_info *p, const char *tag)
{
	if (list->noted < KEYS_MAX)
		list->key[list->noted++] = key_of(p, tag);
}

void parked_offsets_note(int device, const struct ctm_info *p)
{
	if (!list)
		return;
	list->noted = list->committed;
	reboot_shared_offsets(device, p, add_key);
}

void parked_offsets_commit(void)
{
	if (list)
		list->committed = list->noted;
}

bool parked_offsets_any(void)
{
	return list && list->committed;
}

static void find_key(const struct ctm_info *p, const char *tag)
{
	uint64_t key = key_of(p, tag);

	found |= !!bsearch(&key, list->key, list->sorted, sizeof(key), compare_keys);
}

bool parked_offsets_match(int device, const struct ctm_info *p)
{
	if (!parked_offsets_any())
		return false;
	if (list->sorted < list->committed)
		qsort(list->key, list->committed, sizeof(list->key[0]), compare_keys);
	list->sorted = list->committed;
	found = false;
	reboot_shared_offsets(device, p, find_key);
	return found;
}

void parked_offsets_report(uint32_t node)
{
	char name[CONTINUUM_GPID_MAX];
	struct list all = { 0 };
	int device;

	if (!parked_offsets_any())
		return;
	device = continuum_open();
	node_processes(&all);
	for (const struct ctm_info *p = all.items; p < (struct ctm_info *)all.items + all.count; p++)
		if (p->home == node && p->host != node && parked_offsets_match(device, p))
			log_warning("process %s is not saved, and stops sharing the offset of an open file with a saved process",
				    continuum_gpid_print(p->gpid, name));
	free(all.items);
	close(device);
}
