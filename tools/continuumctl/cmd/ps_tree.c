// SPDX-License-Identifier: GPL-2.0
/*
 * Fetches and formats the members of a process for ps --tree.
 */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "ps_tree.h"

#define STEP	4		/* columns of indentation per level */

/* ---- fetching ---- */

static int find_cached_error(const struct tree_source *s, const struct ctm_info *p)
{
	for (unsigned int i = 0; i < s->silent_count; i++)
		if (s->silent[i].home == p->home && s->silent[i].host == p->host)
			return s->silent[i].error;
	return 0;
}

static void cache_error(struct tree_source *s, const struct ctm_info *p, int error)
{
	if (s->silent_count == TREE_SILENT_MAX)
		return;
	s->silent[s->silent_count].home = p->home;
	s->silent[s->silent_count].host = p->host;
	s->silent[s->silent_count++].error = error;
}

void tree_fetch(struct tree_source *source, const struct ctm_info *process, struct tree *tree)
{
	tree->count = 0;
	tree->listed = 0;
	tree->error = find_cached_error(source, process);
	if (tree->error || process->state == CTM_STATE_ENDED || process->state == CTM_STATE_LIMBO)
		return;
	tree->error = continuum_tree(source->device, process->gpid, tree->list, CTM_TREE_MAX,
				     &tree->count);
	if (tree->error == -ESRCH)
		tree->error = 0;	/* it has just ended */
	else if (tree->error)
		cache_error(source, process, tree->error);
	tree->listed = tree->count < CTM_TREE_MAX ? tree->count : CTM_TREE_MAX;
	for (uint32_t i = 0; i < tree->listed; i++)
		text_clean(tree->list[i].comm);
}

/* ---- drawing ---- */

struct drawing {
	const struct tree *tree;
	void (*row)(void *data, const struct ctm_tree_process *member, const char *text);
	void *data;
	int parent[CTM_TREE_MAX];	/* index, or -1 */
	bool drawn[CTM_TREE_MAX];
	char prefix[STEP * CTM_TREE_MAX];
	char text[STEP * CTM_TREE_MAX + STEP + CTM_COMM_MAX];
};

/* Return the index of the member with that pid, or -1. */
static int index_of(const struct tree *tree, uint32_t pid)
{
	for (uint32_t i = 0; pid && i < tree->listed; i++)
		if (tree->list[i].pid == pid)
			return (int)i;
	return -1;
}

/* Return the first undrawn child of @parent at or after @at, or tree->listed if there is none. */
static uint32_t next_child(const struct drawing *d, int parent, uint32_t at)
{
	while (at < d->tree->listed && (d->drawn[at] || d->parent[at] != parent))
		at++;
	return at;
}

static void draw_below(struct drawing *d, int parent, size_t depth);

static void draw_member(struct drawing *d, uint32_t i, size_t depth, bool last)
{
	const struct ctm_tree_process *member = &d->tree->list[i];
	int length = (int)(STEP * depth);

	if (d->drawn[i])
		return;
	d->drawn[i] = true;
	snprintf(d->text, sizeof(d->text), "%.*s \\_ %.*s", length, d->prefix, CTM_COMM_MAX - 1,
		 member->comm);
	d->row(d->data, member, d->text);
	memcpy(d->prefix + length, last ? "    " : " |  ", STEP);
	draw_below(d, (int)i, depth + 1);
}

static void draw_below(struct drawing *d, int parent, size_t depth)
{
	uint32_t next, i;

	for (i = next_child(d, parent, 0); i < d->tree->listed; i = next) {
		next = next_child(d, parent, i + 1);
		draw_member(d, i, depth, next == d->tree->listed);
	}
}

void tree_draw(const struct tree *tree,
	       void (*row)(void *data, const struct ctm_tree_process *member, const char *text),
	       void *data)
{
	static struct drawing d;
	char text[64];

	memset(&d, 0, sizeof(d));
	d.tree = tree;
	d.row = row;
	d.data = data;
	for (uint32_t i = 0; i < tree->listed; i++)
		d.parent[i] = index_of(tree, tree->list[i].ppid);
	draw_below(&d, -1, 0);
	for (uint32_t i = 0; i < tree->listed; i++)
		draw_member(&d, i, 0, true);	/* left over only if the host reported a parent cycle */
	if (tree->count == tree->listed)
		return;
	snprintf(text, sizeof(text), " \\_ (and %u more)", tree->count - tree->listed);
	row(data, NULL, text);
}

/* ---- JSON ---- */

void tree_json(struct json_object *object, const struct tree *tree)
{
	struct json_object *members = json_object_new_array();

	for (const struct ctm_tree_process *m = tree->list; m < tree->list + tree->listed; m++) {
		struct json_object *member = json_object_new_object();
		const char state[2] = { (char)m->state };

		json_add_number(member, "pid", m->pid);
		json_add_number(member, "ppid", m->ppid);
		json_add_number(member, "host_pid", m->host_pid);
		json_add_text(member, "comm", m->comm);
		json_add_text(member, "state", state);
		json_add_number(member, "threads", m->threads);
		json_add_number(member, "cpu_ms", m->cpu_ns / 1000000);
		json_add_number(member, "rss_kib", m->rss / 1024);
		json_object_array_add(members, member);
	}
	json_object_object_add(object, "members", members);
	json_add_number(object, "members_total", tree->count);
}
