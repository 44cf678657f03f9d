// SPDX-License-Identifier: GPL-2.0
/*
 * continuumctl ps.
 *
 * With --tree, each process is followed by its members. They are fetched from its host while the
 * process is printed, one process at a time.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/reboot.h"
#include "continuumctl/util/output.h"
#include "ps_tree.h"

#define BLANK	" "	/* a blank cell; an empty string would be shown as "-" */

static struct tree tree;	/* of the process being printed; too large for the stack */

static uint64_t checkpoint_age_ms(const struct ctm_info *p)
{
	struct timespec now;
	uint64_t ns;

	clock_gettime(CLOCK_REALTIME, &now);
	ns = (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
	return ns > p->saved_ns ? (ns - p->saved_ns) / 1000000 : 0;
}

static bool has_checkpoint(const struct ctm_info *p)
{
	return p->saved_ns && p->state != CTM_STATE_ENDED;
}

static void add_protection(struct json_object *object, const struct ctm_info *p)
{
	json_add_number(object, "protect_ms", p->protect_ms);
	if (!p->protect_ms)
		return;
	if (has_checkpoint(p))
		json_add_number(object, "checkpoint_age_ms", checkpoint_age_ms(p));
	json_add_number(object, "restarts", p->restarts);
	json_add_text(object, "protect_problem", p->problem);
}

static bool awaits_server(const struct ctm_info *p)
{
	return p->state == CTM_STATE_RUNNING && p->flags & CTM_INFO_AWAITS_SERVER;
}

static bool is_waiting(const struct ctm_info *p)
{
	return p->state == CTM_STATE_WAITING || awaits_server(p);
}

static struct json_object *to_json(const struct ctm_info *p, struct tree_source *trees)
{
	struct json_object *object = json_object_new_object();
	char text[CONTINUUM_GPID_MAX];

	json_add_text(object, "gpid", gpid_text(p, text));
	json_add_text(object, "comm", p->comm);
	json_add_number(object, "uid", p->uid);
	json_add_text(object, "state", process_state_text(is_waiting(p) ? CTM_STATE_WAITING : p->state));
	if (is_waiting(p))
		json_add_text(object, "waiting_for", node_text(p->home_name, p->home, text));
	json_add_text(object, "home", node_text(p->home_name, p->home, text));
	json_add_text(object, "host", node_text(p->host_name, p->host, text));
	json_add_number(object, "pid", p->pid);
	json_add_number(object, "epoch", p->epoch);
	json_add_number(object, "hops", p->hops);
	json_add_number(object, "ttl", p->ttl);
	json_add_number(object, "lease_ms", p->lease_ms);
	json_add_text(object, "end", end_text(p->end));
	json_add_text(object, "family", p->family == p->gpid ? gpid_text(p, text) :
		      continuum_gpid_print(p->family, text));
	json_add_number(object, "cpu_ms", p->cpu_ns / 1000000);
	json_add_number(object, "rss_kib", p->rss / 1024);
	add_protection(object, p);
	if (reboot_stays_saved(p))
		json_add_text(object, "restore_problem", p->problem);
	if (trees) {
		tree_fetch(trees, p, &tree);
		tree_json(object, &tree);
	}
	return object;
}

static void print_json(const struct ctm_info *processes, size_t count, struct tree_source *trees)
{
	struct json_object *array = json_object_new_array();

	for (size_t i = 0; i < count; i++)
		json_object_array_add(array, to_json(&processes[i], trees));
	json_print(array);
}

/* The column CHECKPOINT is there only if a process is protected. */
static bool any_protected;

static void add_checkpoint(struct table *table, const struct ctm_info *p)
{
	uint64_t age = checkpoint_age_ms(p);
	char text[16];

	if (!p->protect_ms || p->state == CTM_STATE_ENDED)
		table_add(table, "-");
	else
		table_add(table, "%s%s", !has_checkpoint(p) ? "none" :
			  age_text(age < UINT32_MAX ? (uint32_t)age : UINT32_MAX, text),
			  p->problem[0] ? "!" : "");
}

static void add_process(struct table *table, const struct ctm_info *p, bool with_tree)
{
	bool unknown = p->state == CTM_STATE_LIMBO && !p->pid;	/* its host does not answer */
	char text[CONTINUUM_GPID_MAX];

	table_add(table, "%s", gpid_text(p, text));
	table_add(table, "%s", user_text(p->uid, text));
	if (p->end > CTM_END_EXIT)
		table_add(table, "ended (%s)", end_text(p->end));
	else if (is_waiting(p))
		table_add(table, "waiting (for %s)", node_text(p->home_name, p->home, text));
	else
		table_add(table, "%s", process_state_text(p->state));
	table_add(table, "%s", node_text(p->host_name, p->host, text));
	table_add(table, p->pid ? "%u" : "-", p->pid);
	if (with_tree)
		table_add(table, BLANK);
	table_add(table, "%u", p->hops);
	table_add(table, "%u", p->ttl);
	if (with_tree)
		table_add(table, BLANK);
	table_add(table, "%s", unknown ? "-" : cpu_text(p->cpu_ns, text));
	table_add(table, "%s", unknown ? "-" : size_text(p->rss, text));
	if (any_protected)
		add_checkpoint(table, p);
	table_add(table, "%s", p->comm);
}

static void add_blanks(struct table *table, unsigned int count)
{
	while (count--)
		table_add(table, BLANK);
}

/* @line is the text for the COMMAND column. */
static void add_member(void *data, const struct ctm_tree_process *member, const char *line)
{
	struct table *table = data;
	char text[16];

	if (!member) {
		add_blanks(table, 11);
	} else {
		add_blanks(table, 2);
		table_add(table, "%c", (int)member->state);
		add_blanks(table, 1);
		table_add(table, "%u", member->host_pid);
		table_add(table, "%u", member->pid);
		add_blanks(table, 2);
		table_add(table, "%u", member->threads);
		table_add(table, "%s", cpu_text(member->cpu_ns, text));
		table_add(table, "%s", size_text(member->rss, text));
	}
	add_blanks(table, any_protected);
	table_add(table, "%s", line);
}

static void add_tree(struct table *table, const struct ctm_info *p, struct tree_source *trees)
{
	char line[128];

	tree_fetch(trees, p, &tree);
	tree_draw(&tree, add_member, table);
	if (!tree.error)
		return;
	snprintf(line, sizeof(line), " \\_ (%s)", process_cause(tree.error, NULL));
	add_member(table, NULL, line);
}

static void print_text(const struct ctm_info *processes, size_t count, struct tree_source *trees)
{
	const char *heads[] = {
		"GPID", "USER", "STATE", "HOST", "PID", "HOPS", "TTL", "CPU", "RSS", "CHECKPOINT",
		"COMMAND",
	};
	const char *tree_heads[] = {
		"GPID", "USER", "STATE", "HOST", "PID", "NSPID", "HOPS", "TTL", "THR", "CPU", "RSS",
		"CHECKPOINT", "COMMAND",
	};
	char text[CONTINUUM_GPID_MAX];
	struct table table;

	for (size_t i = 0; i < count; i++)
		any_protected |= processes[i].protect_ms;
	if (!any_protected)
		heads[9] = tree_heads[11] = "COMMAND";
	if (trees)
		table_init(&table, 12 + any_protected,
			   any_protected ? "llslrrrrrrrrl" : "llslrrrrrrrl", tree_heads);
	else
		table_init(&table, 10 + any_protected, any_protected ? "llslrrrrrrl" : "llslrrrrrl",
			   heads);
	for (const struct ctm_info *p = processes; p < processes + count; p++) {
		add_process(&table, p, trees);
		if (trees)
			add_tree(&table, p, trees);
	}
	table_print(&table);
	for (const struct ctm_info *p = processes; p < processes + count; p++)
		if (reboot_stays_saved(p))
			printf("! %s stays saved until it can be restored, or is killed: %s\n",
			       gpid_text(p, text), p->problem);
		else if (awaits_server(p))
			printf("! %s gets no new socket until its home has restored the saved jobs that listen\n",
			       gpid_text(p, text));
		else if (p->problem[0])
			printf("! %s%s: %s\n", gpid_text(p, text),
			       p->state == CTM_STATE_ENDED || p->state == CTM_STATE_LIMBO ? "" :
			       " is unprotected", p->problem);
}

static int by_gpid(const void *a, const void *b)
{
	const struct ctm_info *x = a, *y = b;
	int order = strverscmp(x->home_name, y->home_name);

	return order ? order : (x->gpid > y->gpid) - (x->gpid < y->gpid);
}

static bool is_silent(const struct peer *peer)
{
	return peer->state == CTM_NL_PEER_SUSPECT || peer->state == CTM_NL_PEER_DEAD;
}

static void name_silent(const struct list *peers)
{
	const struct peer *peer = peers->items;
	size_t count = 0, first = 0;

	for (size_t i = 0; i < peers->count; i++)
		if (is_silent(&peer[i]) && !count++)
			first = i;
	fflush(stdout);
	if (count)
		fprintf(stderr, "continuumctl: %s%s not answer, so jobs may be missing (see continuumctl peers)\n",
			peer[first].name, count > 1 ? " and other nodes do" : " does");
}

static int report_unlisted(const struct list *peers, uint64_t gpid, const char *name)
{
	const struct peer *peer = peers->items;
	struct ctm_forward forward;
	uint32_t home = continuum_where(gpid, &forward);

	for (size_t i = 0; i < peers->count; i++)
		if (peer[i].id == home && peer[i].state != CTM_NL_PEER_ALIVE)
			return fail(-ESRCH, "%s: its home %s does not answer, and it runs on no other node",
				    name, peer[i].name);
	return fail(-ESRCH, "%s: no such process", name);
}

/* Filter the list down to the named processes. Return: DONE, or NOT_FOUND if one is missing. */
static int keep_named(struct list *list, const struct list *peers, char **names)
{
	struct ctm_info *processes = list->items;
	size_t kept = 0;
	int status = DONE;

	for (; *names; names++) {
		uint64_t gpid;
		int error = parse_gpid(*names, &gpid);
		size_t i = kept;

		if (error) {
			status = error;
			break;
		}
		while (i < list->count && processes[i].gpid != gpid)
			i++;
		if (i < list->count) {
			struct ctm_info found = processes[i];

			processes[i] = processes[kept];
			processes[kept++] = found;
		} else {
			status = report_unlisted(peers, gpid, *names);
		}
	}
	list->count = kept;
	return status;
}

int command_ps(int argc, char **argv)
{
	static const struct option longs[] = {
		{ "tree", no_argument, NULL, 't' },
		{ 0 }
	};
	struct tree_source source = { 0 }, *trees = NULL;
	struct list list = { 0 }, peers = { 0 };
	struct netlink *nl;
	bool json = false, all = false;
	int status = DONE;
	int option;
	int error;

	while ((option = next_option(argc, argv, "aj", longs)) > 0) {
		json |= option == 'j';
		all |= option == 'a';
		if (option == 't')
			trees = &source;
	}
	if (option < 0)
		return USAGE;
	if (trees) {
		source.device = open_device();
		if (source.device < 0)
			return FAILED;
	}
	nl = open_netlink(&status);
	if (!nl)
		return status;
	error = cluster_processes(nl, all, &list);
	if (error)
		status = fail(error, "%s", netlink_text_of(nl, error));
	cluster_peers(nl, &peers);
	close_netlink(nl);
	if (!error && optind < argc)
		status = keep_named(&list, &peers, argv + optind);
	if (list.count)
		qsort(list.items, list.count, sizeof(struct ctm_info), by_gpid);
	if (json && !error)
		print_json(list.items, list.count, trees);
	else if (!error && status != USAGE)
		print_text(list.items, list.count, trees);
	if (!error && !json && optind == argc)
		name_silent(&peers);
	if (trees)
		close(source.device);
	free(peers.items);
	free(list.items);
	return status;
}
