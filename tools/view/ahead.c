// SPDX-License-Identifier: GPL-2.0
/*
 * The next steps of a path, which home has looked up in advance.
 *
 * The kernel asks for each step of a path in turn, because it may cache none. With its reply for a
 * directory, the server therefore sends the subdirectories by which the last path went on. They
 * answer only the requests that follow at once in the same system call, so no call sees a state
 * from before its start.
 */
#include <string.h>

#include "relay.h"

#define STEPS_MAX	8

/**
 * struct ahead - the steps from one reply
 * @step: each has its directory, its name and the result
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

	if (!relay.expired)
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
	if (ahead.tid || !ahead.count)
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
