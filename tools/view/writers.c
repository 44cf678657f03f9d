// SPDX-License-Identifier: GPL-2.0
/*
 * Notices the changes that another program makes to a file without changing its times.
 *
 * A tmpfs maps a page writable at the first read, so a later store takes no fault. The server sees
 * a writer that still has the file open. One that has come and gone leaves an event of fanotify(7).
 * Unlike inotify, that uses no quota on which the user's other programs depend.
 *
 * Any event counts for all watched files. That is cheap, and at worst pages are read again.
 */
#include <fcntl.h>
#include <linux/magic.h>
#include <sys/fanotify.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#include "server.h"

#define BLIND_MS	500	/* without a mark, cached pages are good for this long */

static int group = -1;
static struct node *watched;
static uint64_t generation = 1;		/* changes with each event */

/* statfs(2) costs a round trip on NFS, so the last answer is kept. */
bool writers_may_hide(const struct node *node)
{
	static struct { uint64_t mount; dev_t device; bool hides; } last;
	struct statfs fs;

	if (major(node->device))
		return false;
	if (last.mount == node->mount && last.device == node->device)
		return last.hides;
	if (fstatfs(node->fd, &fs))
		return true;
	last.mount = node->mount;
	last.device = node->device;
	last.hides = fs.f_type == TMPFS_MAGIC || fs.f_type == RAMFS_MAGIC;
	return last.hides;
}

static bool mark(const struct node *node, unsigned int how)
{
	return !fanotify_mark(group, how, FAN_CLOSE_WRITE, AT_FDCWD, fd_path(node->fd));
}

bool writers_have_passed(struct node *node)
{
	char events[4096];

	if (group < 0)
		group = fanotify_init(FAN_CLASS_NOTIF | FAN_REPORT_FID | FAN_NONBLOCK | FAN_CLOEXEC,
				      O_RDONLY);
	/* A program that closes the file without pause must not hold up the server. */
	generation += read(group, events, sizeof(events)) > 0;
	if (node->watch.generation == generation || now_ms() < node->watch.blind_until)
		return false;
	if (!mark(node, FAN_MARK_ADD)) {	/* as on a ramfs */
		node->watch.blind_until = now_ms() + BLIND_MS;
		return true;
	}
	if (!node->watch.generation) {
		node->watch.next = watched;
		watched = node;
	}
	node->watch.generation = generation;
	return true;
}

/* The node of another mount may need the same mark. */
void writers_forget(struct node *node)
{
	bool needed = false;

	node->watch.blind_until = 0;
	if (!node->watch.generation)
		return;
	for (struct node **at = &watched, *other; (other = *at); ) {
		if (other == node) {
			*at = node->watch.next;
			continue;
		}
		needed |= other->device == node->device && other->by_ino.key == node->by_ino.key;
		at = &other->watch.next;
	}
	if (!needed)
		mark(node, FAN_MARK_REMOVE);
	node->watch.generation = 0;
}
