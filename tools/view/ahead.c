// SPDX-License-Identifier: GPL-2.0
/*
 * The next steps of a path, which home has looked up in advance.
 *
 * The kernel asks for each step of a path in turn, because it may cache none. The relay therefore
 * adds the rest of the path to a lookup, and the server sends those steps with its reply. If the
 * rest is unknown, it sends the subdirectories by which the last path went on. A wrong guess only
 * costs time. The steps answer only the requests that follow at once in the same system call, so no
 * call sees a state from before its start.
 */
#include <limits.h>
#include <string.h>

#include "relay.h"

#define STEPS_MAX	8

/**
 * struct ahead - the steps from one reply
 * @step: each has its directory, its name and the result, whose node is 0 for ENOENT
 * @next: the first that is unused
 * @count: their number
 * @tid: the task whose request they belong to, or 0 while its reply is still to come
 * @call: see task_call()
 * @until: when they expire
 */
static struct ahead {
	struct {
		uint64_t parent;
		struct fuse_entry_out entry;
		char name[256];
	} step[STEPS_MAX];
	unsigned int next, count;
	uint32_t tid, call;
	uint64_t until;
} ahead;

/* The server has counted a lookup that the kernel will not hear of. */
static void forget_node(uint64_t node)
{
	const struct {
		struct fuse_in_header in;
		struct fuse_forget_in argument;
	} forget = { { .len = sizeof(forget), .opcode = FUSE_FORGET, .nodeid = node }, { 1 } };

	if (node && !relay.expired)
		link_send(&relay.link, FRAME_FUSE, 0, &forget, sizeof(forget));
}

void ahead_drop(void)
{
	for (; ahead.next < ahead.count; ahead.next++)
		forget_node(ahead.step[ahead.next].entry.nodeid);
	ahead.next = 0;
	ahead.count = 0;
	ahead.tid = 0;
}

void ahead_ask(struct fuse_in_header *in)
{
	char path[PATH_MAX], *rest = path;

	/* The server belongs to the job's user, who must not learn the paths of others. */
	if (!relay.has_run || (!relay.privileged && in->uid != relay.uid))
		return;
	task_path(in->pid, path, sizeof(path));
	while (rest) {
		if (!strcmp(strsep(&rest, "/"), (const char *)(in + 1))) {
			in->len += (uint32_t)strlen(strcpy((char *)in + in->len, rest ?: "")) + 1;
			return;
		}
	}
}

void ahead_store(const struct frame_head *head, const struct fuse_direntplus *entry)
{
	if (ahead.tid)
		ahead_drop();
	if (head->size < sizeof(*entry) || entry->dirent.namelen > head->size - sizeof(*entry) ||
	    entry->dirent.namelen >= sizeof(ahead.step[0].name) || ahead.count == STEPS_MAX)
		return;
	ahead.step[ahead.count].parent = head->node;
	ahead.step[ahead.count].entry = entry->entry_out;
	memcpy(ahead.step[ahead.count].name, entry->dirent.name, entry->dirent.namelen);
	ahead.step[ahead.count++].name[entry->dirent.namelen] = '\0';
}

void ahead_assign(const struct fuse_in_header *in)
{
	if (ahead.tid)		/* this reply may confirm a change that is later than those steps */
		ahead_drop();
	if (!ahead.count)
		return;
	ahead.tid = in->pid;
	ahead.call = task_call(in->pid);
	ahead.until = now_ms() + SAME_CALL_MS;
	if (!ahead.tid)
		ahead_drop();
}

const struct fuse_entry_out *ahead_take(const struct fuse_in_header *in)
{
	unsigned int i = ahead.next;

	if (i == ahead.count || !ahead.tid || in->pid != ahead.tid ||
	    in->nodeid != ahead.step[i].parent ||
	    strcmp(ahead.step[i].name, (const char *)(in + 1)) ||
	    now_ms() > ahead.until || task_call(in->pid) != ahead.call)
		return NULL;
	return &ahead.step[ahead.next++].entry;
}
