// SPDX-License-Identifier: GPL-2.0
/*
 * continuumctl status.
 */
#include <stdio.h>
#include <string.h>

#include "continuumctl/util/arbiter.h"
#include "continuumctl/util/output.h"

#define COLUMNS	79

static void add_arbiter(struct json_object *status)
{
	struct json_object *object;
	struct ctm_arbiter state;

	if (!arbiter_state(&state))
		return;
	object = json_object_new_object();
	json_add_bool(object, "healthy", arbiter_is_healthy(&state));
	json_add_number(object, "timeout_ms", state.timeout_ms);
	json_add_number(object, "left_ms", state.left_ms);
	json_add_number(object, "held", state.held);
	json_add_number(object, "fenced_nodes", state.count);
	json_add_text(object, "problem", state.problem);
	json_add_text(object, "incident", state.incident);
	json_object_object_add(status, "arbiter", object);
}

static void print_arbiter(void)
{
	struct ctm_arbiter state;
	char text[512];

	if (!arbiter_state(&state))
		return;
	arbiter_describe(&state, text, sizeof(text));
	printf("arbiter    %s\n", text);
	if (state.incident[0])
		printf("           %s\n", state.incident);
}

static void print_json(const struct node *node)
{
	struct json_object *object = json_object_new_object();
	struct json_object *counters = json_object_new_object();
	char address[64];

	json_add_text(object, "name", node->name);
	json_add_number(object, "id", node->id);
	json_add_hex(object, "boot", node->boot);
	json_add_text(object, "cluster", node->cluster);
	json_add_number(object, "peers", node->peers);
	json_add_milli(object, "load", node->load.load);
	json_add_milli(object, "pressure", node->load.pressure);
	json_add_text(object, "mode", node->mode);
	json_add_number(object, "processes", node->load.processes);
	for (unsigned int i = 0; i < node->counter_count; i++)
		json_add_number(counters, node->counters[i].name, node->counters[i].value);
	json_object_object_add(object, "counters", counters);
	json_add_bool(object, "up", node->up);
	json_add_text(object, "addr", address_print(&node->address, address));
	json_add_milli(object, "cpu_pct", node->load.cpu);
	json_add_milli(object, "mem_pct", node->load.mem);
	json_add_milli(object, "runnable", node->load.runnable);
	json_add_bool(object, "accepting", node->accepting);
	json_add_bool(object, "allow_root", node->allow_root);
	json_add_bool(object, "encrypt", node->encrypt);
	json_add_bool(object, "daemon", node->daemon);
	json_add_text(object, "tick", node->tick);
	json_add_text(object, "tick_why", node->tick_why);
	json_add_number(object, "ticks", node->ticks);
	json_add_number(object, "tick_hits", node->tick_hits);
	json_add_number(object, "restorers", node->restorers);
	add_arbiter(object);
	json_print(object);
}

static void print_load(const struct load *load)
{
	char memory[16];

	printf("load       %.2f (pressure %.0f of 300)\n", load->load / 1e3, load->pressure / 1e3);
	printf("cpu        %.0f %%, %.1f runnable per CPU\n", load->cpu / 1e3, load->runnable / 1e3);
	printf("memory     %.0f %% used, %s available\n", load->mem / 1e3,
	       size_text((uint64_t)load->free_mib << 20, memory));
}

/* Format a counter in the unit that its name implies: "handoff_bytes 12.3M". */
static void counter_text(const char *name, uint64_t value, char text[64])
{
	int length = (int)strlen(name);
	char size[16];

	if (length > 6 && !strcmp(name + length - 6, "_bytes"))
		snprintf(text, 64, "%s %s", name, size_text(value, size));
	else if (length > 3 && !strcmp(name + length - 3, "_us"))
		snprintf(text, 64, "%.*s %.*f s", length - 3, name, value < 10000000 ? 3 : 0, value / 1e6);
	else
		snprintf(text, 64, "%s %llu", name, (unsigned long long)value);
}

/* Print the non-zero counters, as many per line as fit. */
static void print_counters(const struct node *node)
{
	size_t column = 0;
	char text[64];

	for (unsigned int i = 0; i < node->counter_count; i++) {
		if (!node->counters[i].value)
			continue;
		counter_text(node->counters[i].name, node->counters[i].value, text);
		if (column && column + 2 + strlen(text) < COLUMNS)
			column += (size_t)printf(", %s", text);
		else
			column = (size_t)printf("%s%-11s%s", column ? ",\n" : "", column ? "" : "counted", text) -
				 (column ? 2 : 0);
	}
	if (column)
		putchar('\n');
}

static void print_text(const struct node *node)
{
	char address[64];

	printf("node       %s (id %08x, boot %016llx)\n", node->name, node->id,
	       (unsigned long long)node->boot);
	printf("cluster    %s, %u live node%s\n", node->cluster, node->peers,
	       node->peers == 1 ? "" : "s");
	printf("address    %s\n", node->address.length ? address_print(&node->address, address) : "all");
	print_load(&node->load);
	printf("processes  %u here\n", node->load.processes);
	printf("mode       %s%s\n", node->mode, node->accepting ? "" : ", accepts none");
	printf("ticks      from %s%s%s%s\n", node->tick, node->tick_why[0] ? " (" : "",
	       node->tick_why, node->tick_why[0] ? ")" : "");
	print_arbiter();
	print_counters(node);
	if (!node->encrypt)
		puts("warning    encrypt is off: traffic between nodes is not protected");
	if (!node->daemon)
		puts("warning    continuumd is not running: cannot start or receive processes");
	if (node->abi_version != CTM_ABI_VERSION)
		puts("warning    tools and module: different versions (continuumctl down, then up)");
}

int command_status(int argc, char **argv)
{
	struct netlink *nl;
	struct node node;
	bool json;
	int status = only_json(argc, argv, &json);
	int error;

	if (status)
		return status;
	nl = open_netlink(&status);
	if (!nl)
		return status;
	error = cluster_node(nl, &node);
	if (error)
		status = fail(error, "%s", netlink_text_of(nl, error));
	else if (json)
		print_json(&node);
	else if (node.up)
		print_text(&node);
	else
		puts("the node is not up (run continuumctl up)");
	close_netlink(nl);
	return status;
}
