// SPDX-License-Identifier: GPL-2.0
/*
 * continuumctl peers.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "continuumctl/util/baseline.h"
#include "continuumctl/util/output.h"

static struct json_object *to_json(const struct peer *peer)
{
	struct json_object *object = json_object_new_object();
	char text[64];

	json_add_text(object, "name", peer->name);
	json_add_number(object, "id", peer->id);
	json_add_text(object, "addr", address_print(&peer->address, text));
	json_add_text(object, "state", peer_state_text(peer->state));
	json_add_milli(object, "load", peer->load.load);
	json_add_milli(object, "pressure", peer->load.pressure);
	json_add_milli(object, "cpu_pct", peer->load.cpu);
	json_add_milli(object, "mem_pct", peer->load.mem);
	json_add_milli(object, "runnable", peer->load.runnable);
	json_add_number(object, "processes", peer->load.processes);
	json_add_bool(object, "accepting", peer->accepting);
	json_add_bool(object, "compatible", peer->compatible);
	json_add_text(object, "why", peer->why);
	json_add_number(object, "age_ms", peer->age_ms);
	json_add_number(object, "free_mib", peer->load.free_mib);
	json_add_text(object, "mode", peer->mode);
	return object;
}

static void print_json(const void *items, size_t count)
{
	const struct peer *peers = items;
	struct json_object *array = json_object_new_array();

	for (size_t i = 0; i < count; i++)
		json_object_array_add(array, to_json(&peers[i]));
	json_print(array);
}

/* For a live peer, show its mode instead of "alive" unless the mode is "normal". */
static const char *state_text(const struct peer *peer)
{
	if (peer->state == CTM_NL_PEER_ALIVE && peer->mode[0] && strcmp(peer->mode, "normal"))
		return peer->mode;
	return peer_state_text(peer->state);
}

static bool is_member(const struct peer *peer)
{
	return peer->state == CTM_NL_PEER_ALIVE || peer->state == CTM_NL_PEER_SUSPECT;
}

/* Omit the default port to save space. */
static const char *address_text(const struct address *address, char text[64])
{
	char *port = strrchr(address_print(address, text), ':');

	if (port && address->port == CTM_PORT)
		*port = '\0';
	return text;
}

static void print_text(const void *items, size_t count)
{
	static const char *const heads[] = {
		"NODE", "ADDRESS", "STATE", "LOAD", "PRESSURE", "CPU%", "MEM%", "PROCS", "FREE", "TAKES",
	};
	const struct peer *peers = items;
	struct table table;
	char text[64];

	table_init(&table, 10, "llsrrrrrrl", heads);
	for (const struct peer *p = peers; p < peers + count; p++) {
		table_add(&table, "%s", node_text(p->name, p->id, text));
		table_add(&table, "%s", address_text(&p->address, text));
		table_add(&table, "%s", state_text(p));
		table_add(&table, "%.2f", p->load.load / 1e3);
		table_add(&table, "%.0f", p->load.pressure / 1e3);
		table_add(&table, "%.0f", p->load.cpu / 1e3);
		table_add(&table, "%.0f", p->load.mem / 1e3);
		table_add(&table, "%u", p->load.processes);
		table_add(&table, "%s", size_text((uint64_t)p->load.free_mib << 20, text));
		table_add(&table, "%s", p->compatible && p->accepting ? "yes" : "no");
	}
	table_print(&table);
	for (const struct peer *p = peers; p < peers + count; p++)
		if (is_member(p) && !p->compatible)
			printf("%s: %s\n", node_text(p->name, p->id, text), p->why[0] ? p->why : "not compatible");
	if (!count)
		fputs("no other nodes (run continuumctl join ADDR, or see continuumctl check)\n", stderr);
}

static int by_name(const void *a, const void *b)
{
	return strverscmp(((const struct peer *)a)->name, ((const struct peer *)b)->name);
}

int command_peers(int argc, char **argv)
{
	static const struct listing listing = {
		.fetch = baseline_peers, .size = sizeof(struct peer), .order = by_name,
		.print = print_text, .print_json = print_json,
	};

	return run_listing(argc, argv, &listing);
}
