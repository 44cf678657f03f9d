// SPDX-License-Identifier: GPL-2.0
/*
 * continuumctl blocks --list.
 *
 * Each node reports the copies that it holds, and this file merges the copies of a block into one
 * line. Copies can disagree about their owners for a few seconds after a change, so the line shows
 * every owner that any copy names.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "continuumctl/util/output.h"

/* One block: @count holdings with the same name, sorted by node. */
struct block {
	const struct holding *copies;
	size_t count;
	struct block_owner *owners;	/* union over all copies, families first */
	size_t owner_count;
};

static const struct node_name *find_node(const struct holdings *all, uint32_t id)
{
	const struct node_name *nodes = all->nodes.items;

	for (size_t i = 0; i < all->nodes.count; i++)
		if (nodes[i].id == id)
			return &nodes[i];
	return NULL;
}

static const char *name_of_node(const struct holdings *all, uint32_t id, char text[CTM_NAME_MAX])
{
	const struct node_name *node = find_node(all, id);

	return node_text(node ? node->name : "", id, text);
}

/*
 * If the family's home node is not in the list, ask the kernel for its name. Consecutive blocks
 * usually belong to the same family, so cache the last answer.
 */
static const char *family_text(const struct holdings *all, uint64_t gpid, char text[CONTINUUM_GPID_MAX])
{
	const struct node_name *home = find_node(all, CTM_GPID_NODE(gpid));
	static char last_text[CONTINUUM_GPID_MAX];
	static uint64_t last;

	if (home && *home->name) {
		snprintf(text, CONTINUUM_GPID_MAX, "%s.%u", home->name, CTM_GPID_SEQ(gpid));
		return text;
	}
	if (gpid != last)
		continuum_gpid_print(gpid, last_text);
	last = gpid;
	return strcpy(text, last_text);
}

/* ---- owners ---- */

static int by_owner(const void *a, const void *b)
{
	const struct block_owner *x = a, *y = b;

	if (!x->family != !y->family)
		return !x->family - !y->family;
	if (x->family)
		return (x->family > y->family) - (x->family < y->family);
	return (x->uid > y->uid) - (x->uid < y->uid);
}

static int collect_owners(const struct holdings *all, struct block *block)
{
	const struct block_owner *from = all->owners.items;
	size_t count = 0, kept = 0;

	for (size_t i = 0; i < block->count; i++)
		count += block->copies[i].owners;
	block->owners = calloc(count ? count : 1, sizeof(*block->owners));
	if (!block->owners)
		return -ENOMEM;
	count = 0;
	for (size_t i = 0; i < block->count; i++)
		for (size_t k = 0; k < block->copies[i].owners; k++)
			block->owners[count++] = from[block->copies[i].first + k];
	qsort(block->owners, count, sizeof(*block->owners), by_owner);
	for (size_t i = 0; i < count; i++)
		if (!kept || by_owner(&block->owners[kept - 1], &block->owners[i]))
			block->owners[kept++] = block->owners[i];
	block->owner_count = kept;
	return 0;
}

static bool is_pinned(const struct block *block)
{
	return block->owner_count && !block->owners[block->owner_count - 1].family;
}

/* ---- text ---- */

/* A growing comma-separated list for one table cell. */
struct cell_list {
	char *text;
	size_t length, room;
};

static void add_word(struct cell_list *words, const char *word, const char *after)
{
	size_t more = strlen(word) + strlen(after) + 2;

	if (words->room - words->length < more) {
		char *text = realloc(words->text, 2 * (words->room + more));

		if (!text) {
			fail(-ENOMEM, "%s", strerror(ENOMEM));
			exit(FAILED);
		}
		words->text = text;
		words->room = 2 * (words->room + more);
	}
	words->length += (size_t)sprintf(words->text + words->length, "%s%s%s",
					 words->length ? "," : "", word, after);
}

static void add_words(struct table *table, struct cell_list *words)
{
	table_add(table, "%s", words->text ? words->text : "");
	free(words->text);
}

static void add_block(void *data, const struct holdings *all, const struct block *block)
{
	struct cell_list nodes = { 0 }, families = { 0 }, users = { 0 };
	char text[CONTINUUM_GPID_MAX], name[CONTINUUM_BLOCK_TEXT];
	struct table *table = data;

	for (size_t i = 0; i < block->count; i++)
		add_word(&nodes, name_of_node(all, block->copies[i].node, text),
			 block->copies[i].corrupt ? "(corrupt)" : "");
	for (size_t i = 0; i < block->owner_count; i++) {
		const struct block_owner *owner = &block->owners[i];

		if (owner->family)
			add_word(&families, family_text(all, owner->family, text), "");
		else
			add_word(&users, user_text(owner->uid, text), "");
	}
	table_add(table, "%s", continuum_block_print(block->copies->name, name));
	table_add(table, "%u", block->copies->len);
	add_words(table, &nodes);
	add_words(table, &families);
	add_words(table, &users);
}

/* ---- JSON ---- */

static struct json_object *owner_json(const struct holdings *all, const struct block_owner *owner)
{
	struct json_object *object = json_object_new_object();
	char text[CONTINUUM_GPID_MAX];

	json_add_number(object, "uid", owner->uid);
	json_add_text(object, "family", owner->family ? family_text(all, owner->family, text) : "");
	return object;
}

static void add_block_json(void *data, const struct holdings *all, const struct block *block)
{
	struct json_object *object = json_object_new_object(), *nodes = json_object_new_array();
	struct json_object *corrupt = json_object_new_array(), *owners = json_object_new_array();
	char text[CTM_NAME_MAX], name[CONTINUUM_BLOCK_TEXT];

	for (size_t i = 0; i < block->count; i++)
		json_object_array_add(block->copies[i].corrupt ? corrupt : nodes, json_object_new_string(
			name_of_node(all, block->copies[i].node, text)));
	for (size_t i = 0; i < block->owner_count; i++)
		json_object_array_add(owners, owner_json(all, &block->owners[i]));
	json_add_text(object, "name", continuum_block_print(block->copies->name, name));
	json_add_number(object, "len", block->copies->len);
	json_add_number(object, "copies", block->copies->copies);
	json_add_bool(object, "pinned", is_pinned(block));
	json_object_object_add(object, "nodes", nodes);
	json_object_object_add(object, "corrupt", corrupt);
	json_object_object_add(object, "owners", owners);
	json_object_array_add(data, object);
}

/* ---- the list ---- */

static int by_block(const void *a, const void *b, void *all)
{
	const struct holding *x = a, *y = b;
	int order = memcmp(x->name, y->name, sizeof(x->name));
	char text[CTM_NAME_MAX], other[CTM_NAME_MAX];

	return order ? order : strverscmp(name_of_node(all, x->node, text), name_of_node(all, y->node, other));
}

/* Report the nodes that did not answer and remove their entries. Return: DONE or FAILED. */
static int report_node_errors(struct holdings *all)
{
	struct holding *items = all->items.items;
	char text[CTM_NAME_MAX];
	size_t kept = 0;
	int status = DONE;

	for (size_t i = 0; i < all->items.count; i++) {
		if (!items[i].error) {
			items[kept++] = items[i];
			continue;
		}
		fail(items[i].error, "node %s: %s: its blocks are missing from the list",
		     name_of_node(all, items[i].node, text), items[i].error == -EOPNOTSUPP ?
		     "its module is too old for --list" : strerror(-items[i].error));
		status = FAILED;
	}
	all->items.count = kept;
	return status;
}

static int each_block(const struct holdings *all, void (*add)(void *data, const struct holdings *all,
							      const struct block *block), void *data)
{
	const struct holding *items = all->items.items;

	for (size_t i = 0, next; i < all->items.count; i = next) {
		struct block block = { .copies = &items[i] };

		for (next = i; next < all->items.count; next++)
			if (memcmp(items[next].name, items[i].name, sizeof(items[i].name)))
				break;
		block.count = next - i;
		if (collect_owners(all, &block))
			return fail(-ENOMEM, "%s", strerror(ENOMEM));
		add(data, all, &block);
		free(block.owners);
	}
	return DONE;
}

static int print_blocks(const struct holdings *all, bool json)
{
	static const char *const heads[] = { "NAME", "BYTES", "NODES", "FAMILY", "PINNED" };
	struct json_object *array;
	struct table table;
	int status;

	if (json) {
		array = json_object_new_array();
		status = each_block(all, add_block_json, array);
		json_print(array);
	} else {
		table_init(&table, 5, "lrlll", heads);
		status = each_block(all, add_block, &table);
		table_print(&table);
	}
	return status;
}

static int node_id(const char *name, uint32_t *id)
{
	int error = name ? names_find_id(name, id) : 0;

	switch (error) {
	case 0:
		return DONE;
	case -ESRCH:
		return fail(error, "%s: no such node in the cluster", name);
	case -ENETDOWN:
		return fail(error, "the node is not up (run continuumctl up)");
	default:
		return fail(error, "%s: %s", name, strerror(-error));
	}
}

int list_blocks(const char *node, bool json)
{
	struct holdings all;
	struct netlink *nl;
	uint32_t id = 0;
	int status, error, unknown;

	nl = open_netlink(&status);
	if (!nl)
		return status;
	status = node_id(node, &id);
	if (status) {
		close_netlink(nl);
		return status;
	}
	error = cluster_holdings(nl, id, &all);
	if (error) {
		status = error == -EOPNOTSUPP ? fail(error, "the module is too old for --list") :
			 fail(error, "%s", netlink_text_of(nl, error));
	} else {
		unknown = report_node_errors(&all);
		if (all.items.count)
			qsort_r(all.items.items, all.items.count, sizeof(struct holding), by_block, &all);
		status = print_blocks(&all, json);
		status = status ? status : unknown;
	}
	holdings_free(&all);
	close_netlink(nl);
	return status;
}
