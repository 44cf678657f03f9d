// SPDX-License-Identifier: GPL-2.0
/*
 * continuumctl drain: migrates all processes off this node and reports what remains.
 *
 * The kernel does the migrations. This command polls until the node is empty or the kernel reports
 * that it can do no more. The node keeps draining, and refuses incoming processes, until "drain
 * off", even if the command is interrupted.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "continuumctl/util/outcome.h"
#include "continuumctl/util/output.h"

#define LOOK_MS		200
#define EXPLAIN_ROOM	65537

static int set_drain_mode(struct netlink *nl, unsigned int what)
{
	struct nlmsghdr *request = netlink_begin(nl, CTM_CMD_NODE_SET, false);
	int error;

	mnl_attr_put_u8(request, CTM_NODE_A_DRAIN, (uint8_t)what);
	error = netlink_send(nl, request, NULL, NULL);
	return error ? fail(error, "drain: %s", netlink_text_of(nl, error)) : DONE;
}

static bool is_hosted_on(const struct ctm_info *p, uint32_t node)
{
	return p->host == node && p->state != CTM_STATE_ENDED;
}

/*
 * Print one line about a process. With -j, append an object to the array @key instead: "moved"
 * objects have a node, "behind" and "left" objects have a reason.
 */
static void report_process(const struct ctm_info *p, const char *key, const char *words,
			   const char *detail)
{
	struct json_object *object, *list = NULL;
	char name[CONTINUUM_GPID_MAX];

	if (!outcome()) {
		printf("%s (%s) %s%s\n", gpid_text(p, name), p->comm, words, detail);
		return;
	}
	if (!json_object_object_get_ex(outcome(), key, &list)) {
		list = json_object_new_array();
		json_object_object_add(outcome(), key, list);
	}
	object = json_object_new_object();
	json_add_text(object, "gpid", gpid_text(p, name));
	json_add_text(object, "command", p->comm);
	json_add_text(object, !strcmp(key, "moved") ? "node" : "reason", detail);
	json_object_array_add(list, object);
}

/* Report the explain findings that start with @kind, such as "stop: ". Return: their number. */
static unsigned int report_findings(int device, const struct ctm_info *p, const char *kind, const char *key,
				    const char *words)
{
	static char text[EXPLAIN_ROOM];
	char *line, *state = NULL;
	unsigned int count = 0;

	if (continuum_explain(device, p->gpid, "", text, sizeof(text), NULL))
		return 0;
	text_clean_lines(text);
	for (line = strtok_r(text, "\n", &state); line; line = strtok_r(NULL, "\n", &state))
		if (!strncmp(line, kind, strlen(kind))) {
			report_process(p, key, words, strstr(line, ": ") + 2);
			count++;
		}
	return count;
}

/* Home descriptors keep a process dependent on this node only if this node is its home. */
static void report_home_descriptors(int device, const struct list *list, uint32_t node)
{
	const struct ctm_info *p = list->items;

	for (size_t i = 0; i < list->count; i++)
		if (is_hosted_on(&p[i], node) && p[i].home == node)
			report_findings(device, &p[i], "home: ", "behind", "stays behind: ");
}

static int wait_drained(struct netlink *nl)
{
	const struct timespec pause = { .tv_nsec = LOOK_MS * 1000000L };
	struct node node;
	int error;

	do {
		nanosleep(&pause, NULL);
		error = cluster_node(nl, &node);
		if (error)
			return fail(error, "%s", netlink_text_of(nl, error));
		if (!node.up)
			return fail(-ENETDOWN, "the node went down during the drain");
		if (strcmp(node.mode, "draining"))
			return fail(-ECANCELED, "the drain was cancelled");
	} while (node.load.processes && !node.drained);
	return DONE;
}

static const struct ctm_info *find_process(const struct list *list, uint64_t gpid)
{
	const struct ctm_info *p = list->items;

	for (size_t i = 0; i < list->count; i++)
		if (p[i].gpid == gpid)
			return &p[i];
	return NULL;
}

/* Return: DONE, or FAILED if processes remain on this node. */
static int report_result(int device, const struct list *before, const struct list *after,
			 uint32_t node)
{
	const struct ctm_info *p = before->items, *now;
	char host[CTM_NAME_MAX];
	unsigned int left = 0;
	bool pinned = false;

	for (size_t i = 0; i < before->count; i++) {
		if (!is_hosted_on(&p[i], node))
			continue;
		now = find_process(after, p[i].gpid);
		if (now && now->host != node)
			report_process(now, "moved", "moved to ", node_text(now->host_name, now->host, host));
	}
	p = after->items;
	for (size_t i = 0; i < after->count; i++) {
		if (!is_hosted_on(&p[i], node))
			continue;
		left++;
		if (report_findings(device, &p[i], "stop: ", "left", "is left: "))
			continue;
		if (report_findings(device, &p[i], "note: it is pinned", "left", "is left: "))
			pinned = true;
		else
			report_process(&p[i], "left", "is left: ", "no other node has accepted it (see continuumctl peers)");
	}
	if (!left)
		return DONE;
	return fail(-EBUSY, "%u process%s left%s", left, left == 1 ? " is" : "es are",
		    pinned ? " (--force moves pinned ones, too)" : "");
}

static int drain(struct netlink *nl, bool force)
{
	struct list before = { 0 }, after = { 0 };
	struct node node;
	int device = open_device();
	int error, status;

	if (device < 0)
		return FAILED;
	error = cluster_node(nl, &node);
	if (!error)
		error = cluster_processes(nl, false, &before);
	if (error) {
		status = fail(error, "%s", netlink_text_of(nl, error));
		goto out;
	}
	status = set_drain_mode(nl, force ? 2 : 1);
	if (status)
		goto out;
	report_home_descriptors(device, &before, node.id);
	fflush(stdout);
	status = wait_drained(nl);
	if (!status) {
		error = cluster_processes(nl, false, &after);
		status = error ? fail(error, "%s", netlink_text_of(nl, error)) :
			 report_result(device, &before, &after, node.id);
	}
out:
	free(before.items);
	free(after.items);
	close(device);
	return status;
}

int command_drain(int argc, char **argv)
{
	static const struct option longs[] = {
		{ "force", no_argument, NULL, 'f' },
		{ 0 }
	};
	struct netlink *nl;
	bool force = false, off;
	int status = DONE;
	int option;

	while ((option = next_option(argc, argv, "", longs)) > 0)
		force = true;
	if (option < 0)
		return USAGE;
	off = optind < argc && !strcmp(argv[optind], "off");
	if (argc > optind + off)
		return usage_error("unexpected argument \"%s\"", argv[optind + off]);
	nl = open_netlink(&status);
	if (!nl)
		return status;
	status = off ? set_drain_mode(nl, 0) : drain(nl, force);
	close_netlink(nl);
	return status;
}
