// SPDX-License-Identifier: GPL-2.0
/*
 * continuumctl metrics.
 *
 * A node that is down or has no module loaded is not an error. It is reported as continuum_up 0.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "continuumctl/util/baseline.h"
#include "continuumctl/util/module.h"
#include "continuumctl/util/output.h"
#include "metrics.h"

/* A reinstalled node appears twice under one name. Keep the live entry, else the later one. */
static void drop_replaced(struct list *peers)
{
	struct peer *p = peers->items;
	size_t kept = 0;

	for (size_t i = 0; i < peers->count; i++) {
		bool replaced = false;

		for (size_t k = 0; k < peers->count && *p[i].name; k++)
			replaced |= k != i && !strcmp(p[k].name, p[i].name) &&
				    (p[k].state < p[i].state || (p[k].state == p[i].state && k > i));
		if (!replaced)
			p[kept++] = p[i];
	}
	peers->count = kept;
}

/* Query the kernel. Return: 0 or -errno. */
static int gather_metrics(struct netlink *nl, struct node *node, struct list *peers, struct list *processes,
			  struct store *store)
{
	int error = cluster_node(nl, node);

	if (error || !node->up)
		return error;
	error = baseline_peers(nl, peers);
	if (!error)
		drop_replaced(peers);
	if (!error)
		error = cluster_processes(nl, false, processes);
	if (!error)
		error = cluster_store(nl, store);
	if (error == -ENETDOWN) {	/* the node has just gone down */
		node->up = false;
		error = 0;
	}
	return error;
}

/* Only root and the owner of a process get its progress. Return: an array to be freed, or NULL. */
static struct ctm_progress *gather_progress(const struct metrics *m)
{
	struct ctm_progress *all = calloc(m->process_count + 1, sizeof(*all));
	struct ctm_migrate answer;
	int device = -1;

	for (size_t i = 0; all && i < m->process_count; i++) {
		const struct ctm_info *p = &m->processes[i];

		if (p->state != CTM_STATE_MOVING || p->host != m->node->id)
			continue;
		if (device < 0)
			device = continuum_open();
		if (device >= 0 && !continuum_migrate_as(device, p->gpid, "", CTM_MIGRATE_PROGRESS, &answer))
			all[i] = answer.progress;
	}
	if (device >= 0)
		close(device);
	return all;
}

static int print_to(FILE *to, struct netlink *nl, bool each)
{
	struct list peers = { 0 }, processes = { 0 };
	struct metrics metrics = { .each_process = each };
	struct ctm_progress *progress = NULL;
	struct store store;
	struct node node;
	int error = nl ? gather_metrics(nl, &node, &peers, &processes, &store) : 0;

	if (!error) {
		metrics.node = nl ? &node : NULL;
		metrics.peers = peers.items;
		metrics.peer_count = peers.count;
		metrics.processes = processes.items;
		metrics.process_count = processes.count;
		metrics.store = nl ? &store : NULL;
		metrics.progress = progress = gather_progress(&metrics);
		metrics_print(to, &metrics);
	}
	free(progress);
	free(peers.items);
	free(processes.items);
	return error ? fail(error, "%s", netlink_text_of(nl, error)) : DONE;
}

/*
 * A collector may read the file at any time, so replace it atomically. The temporary name does not
 * end in ".prom".
 */
static int print_file(const char *path, struct netlink *nl, bool each)
{
	char temporary[4096];
	FILE *to;
	const char *why = irreplaceable(path);
	int fd, status, error = 0;

	if (why)
		return fail(-EEXIST, "%s: %s", path, why);
	if (snprintf(temporary, sizeof(temporary), "%s.XXXXXX", path) >= (int)sizeof(temporary))
		return fail(-ENAMETOOLONG, "%s: %s", path, strerror(ENAMETOOLONG));
	fd = mkostemp(temporary, O_CLOEXEC);
	to = fd < 0 ? NULL : fdopen(fd, "w");
	if (!to) {
		error = -errno;
		if (fd >= 0)
			close(fd);
		if (fd >= 0)
			unlink(temporary);
		return fail(error, "%s: %s", temporary, strerror(-error));
	}
	status = print_to(to, nl, each);
	if (fchmod(fd, 0644) || fflush(to) || ferror(to))
		error = errno ? -errno : -EIO;
	fclose(to);
	if (!status && !error && rename(temporary, path))
		error = -errno;
	if (status || error)
		unlink(temporary);
	return error ? fail(error, "%s: %s", path, strerror(-error)) : status;
}

int command_metrics(int argc, char **argv)
{
	static const struct option longs[] = {
		{ "output", required_argument, NULL, 'o' },
		{ "processes", no_argument, NULL, 'p' },
		{ 0 }
	};
	const char *path = NULL;
	struct netlink *nl = NULL;
	bool each = false;
	int status = DONE;
	int option;

	while ((option = next_option(argc, argv, "o:p", longs)) > 0) {
		if (option == 'o')
			path = optarg;
		else
			each = true;
	}
	if (option < 0)
		return USAGE;
	if (optind < argc)
		return usage_error("unexpected argument \"%s\"", argv[optind]);
	if (module_is_loaded()) {
		nl = open_netlink(&status);
		if (!nl)
			return status;
	}
	status = path ? print_file(path, nl, each) : print_to(stdout, nl, each);
	if (nl)
		close_netlink(nl);
	return status;
}
