// SPDX-License-Identifier: GPL-2.0
/*
 * The file server's records of nodes and open files, which the relay keeps for its successor.
 *
 * When the bound is reached, the records of closed files go. After the loss of the server, the
 * host's kernel looks their names up again. The server repeats a node's record at each open.
 */
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "relay.h"

#define NODES_MAX	(512u << 10)
#define DROP_MIN	4096		/* records that make a search worth its time */
#define FILES_MAX	(128u << 10)
#define KEPT_MAX	((CTM_KEPT_FILES + 8) * (size_t)FRAME_PAYLOAD_MAX)
#define RECORD_MAX	(sizeof(struct node_record) + NAME_MAX + 1)

struct record {
	struct map_entry entry;
	uint32_t size;
	bool open;		/* of a node, during drop_closed() */
	uint64_t data[];
};

static struct map nodes, files, kept;
static size_t kept_bytes;

static struct record *find_record(const struct map *map, uint64_t id)
{
	struct map_entry *entry = map_find(map, id, NULL);

	return entry ? container_of(entry, struct record, entry) : NULL;
}

static void drop_record(struct map *map, struct record *record)
{
	if (record)
		map_remove(map, &record->entry);
	if (record && map == &kept)
		kept_bytes -= record->size;
	free(record);
}

static void drop_closed(void)
{
	static unsigned int rest;	/* the table may be full of directories */
	struct map_entry *entry, *next;
	struct record *record;

	if (rest && --rest)
		return;
	for (entry = NULL; (entry = map_next(&files, entry)); ) {
		record = find_record(&nodes, records_file(entry->key)->node);
		if (record)
			record->open = true;
	}
	for (entry = map_next(&nodes, NULL); entry; entry = next) {
		const struct node_record *node;
		bool open;

		next = map_next(&nodes, entry);
		record = container_of(entry, struct record, entry);
		node = (const void *)record->data;
		open = record->open || node->held;
		record->open = false;
		if (!open && node->type != S_IFDIR && !find_record(&kept, entry->key))
			drop_record(&nodes, record);
	}
	rest = nodes.count > NODES_MAX - DROP_MIN ? DROP_MIN : 0;
}

static bool fits(const struct frame_head *head)
{
	if (head->type == FRAME_KEPT)
		return head->size && kept.count < COPIES_MAX && kept_bytes + head->size <= KEPT_MAX;
	if (head->type == FRAME_NODE)
		return head->size >= sizeof(struct node_record) && head->size <= RECORD_MAX &&
		       nodes.count < NODES_MAX;
	return head->size >= sizeof(struct file_record) && head->size <= RECORD_MAX &&
	       files.count < FILES_MAX;
}

void records_store(const struct frame_head *head, const void *data)
{
	struct map *map = head->type == FRAME_NODE ? &nodes :
			  head->type == FRAME_FILE ? &files : &kept;
	struct record *record;

	drop_record(map, find_record(map, head->node));
	if (map == &nodes && nodes.count >= NODES_MAX)
		drop_closed();
	if (!fits(head))
		return;
	record = must_alloc(sizeof(*record) + head->size);
	record->size = head->size;
	kept_bytes += map == &kept ? head->size : 0;
	memcpy(record->data, data, head->size);
	map_add(map, &record->entry, head->node);
}

static void replay_map(const struct map *map, enum frame_type type)
{
	for (struct map_entry *entry = NULL; (entry = map_next(map, entry)); ) {
		const struct record *record = container_of(entry, struct record, entry);

		link_send(&relay.link, type, entry->key, record->data, record->size);
	}
}

void records_replay(void)
{
	replay_map(&nodes, FRAME_NODE);
	replay_map(&files, FRAME_FILE);
	replay_map(&kept, FRAME_KEPT);
}

const struct file_record *records_file(uint64_t id)
{
	const struct record *record = find_record(&files, id);

	return record ? (const void *)record->data : NULL;
}

bool records_have_dirty(void)
{
	for (struct map_entry *entry = NULL; (entry = map_next(&files, entry)); )
		if (records_file(entry->key)->dirty_boot)
			return true;
	return false;
}

bool records_locked(uint64_t node)
{
	const struct record *record = find_record(&nodes, node);

	return record ? ((const struct node_record *)record->data)->locked :
			nodes.count >= NODES_MAX;
}

int64_t records_birth(uint64_t node)
{
	const struct record *record = find_record(&nodes, node);

	return record ? ((const struct node_record *)record->data)->born_ns : 0;
}
