// SPDX-License-Identifier: GPL-2.0
/*
 * File systems whose server does not answer.
 *
 * At home, a stale NFS or FUSE mount holds up only the tasks that use it. The main loop serves all
 * tasks of a job, so it must not make a call there. Before it uses such a mount after a pause, a
 * thread therefore asks the mount's server for the attributes of a file. Requests for the mount
 * wait, in their order, until that probe returns.
 *
 * A probe for each request would double its cost. So a server that fails while the job is busy with
 * it can still hold up the main loop.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/queue.h>
#include <unistd.h>

#include "common/io.h"
#include "server.h"

#define TRUST_MS	100		/* a server that has answered is not probed for this long */
#define PROBES_MAX	64		/* each has a thread */
#define WAITING_MAX	(64u << 20)	/* bytes of requests; further ones hold up the main loop */

/* A request that waits for a probe. Its credentials follow it. */
struct waiter {
	STAILQ_ENTRY(waiter) link;
	size_t size;
	uint64_t data[];
};

/**
 * struct served - a mount of a file system that has a server
 * @next: in @mounts
 * @id: its mount id
 * @listed: it was in the mount table at the last look
 * @probing: a thread uses @path and @probed
 * @trusted_until: until then, it needs no probe
 * @poll: when the last files_poll() that has met it began
 * @skipped: that poll leaves it out
 * @waiters: the requests that wait for the probe
 * @probed: the name that the probe looks up
 * @name: the last step of @path
 * @path: its mount point
 */
struct served {
	struct served *next;
	uint64_t id;
	bool listed, probing, skipped;
	uint64_t trusted_until, poll;
	STAILQ_HEAD(, waiter) waiters;
	const char *probed, *name;
	char path[];
};

static struct served *mounts;
static unsigned int probes;
static size_t waiting_bytes;

static struct fuse_in_header *request_of(struct waiter *waiter)
{
	return (void *)waiter->data;
}

static void drop_waiter(struct served *mount, struct waiter *waiter)
{
	STAILQ_REMOVE(&mount->waiters, waiter, waiter, link);
	waiting_bytes -= waiter->size;
	free(waiter);
}

static size_t room_of(const struct fuse_in_header *in)
{
	return (in->len + 7ul) & ~7ul;
}

static void release_waiters(struct served *mount)
{
	for (struct waiter *waiter; (waiter = STAILQ_FIRST(&mount->waiters)); drop_waiter(mount, waiter)) {
		struct fuse_in_header *in = request_of(waiter);

		server_execute(in, (char *)in + room_of(in), waiter->size - room_of(in));
	}
}

/* ---- the mount table ---- */

static void note_mount(uint64_t id, const char *path)
{
	struct served *mount = mounts;

	while (mount && (mount->id != id || strcmp(mount->path, path)))
		mount = mount->next;
	if (!mount) {
		mount = must_alloc(sizeof(*mount) + strlen(path) + 1);
		mount->id = id;
		mount->name = strrchr(strcpy(mount->path, path), '/') + 1;
		STAILQ_INIT(&mount->waiters);
		mount->next = mounts;
		mounts = mount;
	}
	mount->listed = true;
}

void hung_read_mounts(void)
{
	FILE *table = fopen("/proc/self/mountinfo", "re");
	char *line = NULL, path[PATH_MAX];
	unsigned long long id;
	size_t room;

	for (struct served *mount = mounts; table && mount; mount = mount->next)
		mount->listed = false;
	while (table && getline(&line, &room, table) > 0) {
		if (!mounts_has_server(line) || sscanf(line, "%llu %*s %*s %*s %4095s", &id, path) != 2 ||
		    path[0] != '/')
			continue;
		unescape_mount(path);
		note_mount(id, path);
	}
	free(line);
	if (table)
		fclose(table);
	for (struct served **at = &mounts, *mount; (mount = *at); ) {
		if (mount->listed || mount->probing) {
			at = &mount->next;
			continue;
		}
		*at = mount->next;
		free(mount);
	}
}

/* ---- probes ---- */

static void call_probe(struct slow_call *slow)
{
	const struct served *mount = (const void *)(uintptr_t)slow->argument;
	struct statx st;

	statx(slow->fd, slow->fd < 0 ? mount->path : mount->probed,
	      AT_EMPTY_PATH | AT_STATX_FORCE_SYNC | AT_NO_AUTOMOUNT, STATX_MODE, &st);
	close(slow->fd);
}

/* An error is an answer too. */
static void end_probe(struct slow_call *slow)
{
	struct served *mount = (void *)(uintptr_t)slow->argument;

	probes--;
	mount->probing = false;
	mount->trusted_until = UINT64_MAX;	/* a waiter must not start the next probe */
	release_waiters(mount);
	mount->trusted_until = now_ms() + TRUST_MS;
}

/* This asks no file system. */
static bool is_mounted_at(const struct served *mount, struct node *directory, const char *name)
{
	size_t length = (size_t)(mount->name - mount->path) - 1;
	char path[PATH_MAX];

	if (!mount->listed || strcmp(name, mount->name))
		return false;
	length += !length;	/* the root directory */
	return readlink(fd_path(node_fd(directory)), path, sizeof(path)) == (ssize_t)length &&
	       !memcmp(path, mount->path, length);
}

/* The mount's path may be closed, or lead through another mount that hangs. So start at @node. */
static bool is_silent(struct served *mount, const struct node *node, const char *name)
{
	if (!mount->probing && now_ms() >= mount->trusted_until && probes < PROBES_MAX) {
		probes++;
		mount->probing = true;
		mount->probed = name;
		slow_start(&(struct slow_call){ call_probe, end_probe, .node = node_of(FUSE_ROOT_ID),
						.fd = dup(node->fd),
						.argument = (uintptr_t)mount, .waits = true });
	}
	return mount->probing;
}

static struct served *mount_of(const struct node *node)
{
	struct served *mount = node->device ? mounts : NULL;

	while (mount && mount->id != node->mount)
		mount = mount->next;
	return mount;
}

/* Return the mount that a call on @node, or on @name in it, would have to wait for. */
static struct served *find_silent(struct node *node, const char *name)
{
	struct served *mount = mount_of(node);

	if (mount && is_silent(mount, node, ""))
		return mount;
	for (mount = name ? mounts : NULL; mount; mount = mount->next)
		if (is_mounted_at(mount, node, name) && is_silent(mount, node, mount->name))
			return mount;
	return NULL;
}

bool hung_would_wait(struct node *node, const char *name)
{
	return find_silent(node, name);
}

/* A distant server never answers at once, so the next poll goes by the same probe. */
bool hung_skips_poll(const struct node *node, uint64_t began)
{
	struct served *mount = mount_of(node);

	if (mount && mount->poll != began) {
		mount->poll = began;
		mount->skipped = mount->skipped ? mount->probing : is_silent(mount, node, "");
	}
	return mount && mount->skipped;
}

/* ---- requests ---- */

bool hung_defer(const struct fuse_in_header *in, const void *creds, size_t creds_size)
{
	const char *name = (const char *)(in + 1);
	size_t size = room_of(in) + creds_size;
	struct node *node = mounts ? node_of(in->nodeid) : NULL;
	struct served *mount;
	struct waiter *waiter;

	if (!node || in->opcode == FUSE_FORGET || in->opcode == FUSE_BATCH_FORGET)
		return false;
	if (in->opcode != FUSE_LOOKUP || !memchr(name, 0, in->len - sizeof(*in)))
		name = NULL;
	mount = find_silent(node, name);
	if (!mount)
		return false;
	if (waiting_bytes + size > WAITING_MAX) {
		release_waiters(mount);
		return false;
	}
	waiter = must_alloc(sizeof(*waiter) + size);
	waiter->size = size;
	memcpy(waiter->data, in, in->len);
	memcpy((char *)waiter->data + room_of(in), creds, creds_size);
	waiting_bytes += size;
	STAILQ_INSERT_TAIL(&mount->waiters, waiter, link);
	return true;
}

/* Nobody would repeat a close or an unlock that a signal has ended. */
static bool releases(const struct fuse_in_header *in)
{
	const struct fuse_lk_in *lock = (const void *)(in + 1);

	if (in->opcode == FUSE_SETLK || in->opcode == FUSE_SETLKW)
		return in->len >= sizeof(*in) + sizeof(*lock) && lock->lk.type == F_UNLCK;
	return in->opcode == FUSE_FLUSH || in->opcode == FUSE_RELEASE || in->opcode == FUSE_RELEASEDIR;
}

bool hung_cancel(uint64_t unique)
{
	struct waiter *waiter;

	for (struct served *mount = mounts; mount; mount = mount->next) {
		STAILQ_FOREACH(waiter, &mount->waiters, link) {
			if (request_of(waiter)->unique == unique && !releases(request_of(waiter))) {
				drop_waiter(mount, waiter);
				return true;
			}
		}
	}
	return false;
}
