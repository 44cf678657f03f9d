// SPDX-License-Identifier: GPL-2.0
/*
 * Keeps the list of temporary names; see vanished.h.
 */
#include <errno.h>
#include <fcntl.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "config.h"
#include "homefs.h"
#include "io.h"
#include "temporary_store.h"
#include "vanished.h"

#define LIST_FILE	STATE_DIR "/temporary.names"
#define LOCK_FILE	"/run/continuum/temporary.names.lock"
#define UPDATE_S	20
#define OTHERS_MAX	512	/* entries of all users without jobs */

/* An entry whose ctm_vanished.newest is 0 has existed in @boot. */
struct names {
	uint64_t boot, count;
	struct ctm_vanished entry[CTM_VANISHED_MAX];
};

static size_t size_of(const struct names *list)
{
	return offsetof(struct names, entry) + list->count * sizeof(*list->entry);
}

static void load(struct names *list)
{
	int fd = open(LIST_FILE, O_RDONLY | O_CLOEXEC);
	ssize_t got = read_full(fd, list, sizeof(*list));

	close(fd);
	if (got <= 0 || list->count > CTM_VANISHED_MAX || (size_t)got != size_of(list))
		list->count = 0;
	for (size_t i = 0; i < list->count; i++)
		list->entry[i].path[CTM_VANISHED_PATH - 1] = '\0';
}

static int store(const struct names *list)
{
	int error, fd;

	if (!list->count)
		return unlink(LIST_FILE) ? -errno : 0;
	fd = open(LIST_FILE ".new", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	error = fd < 0 ? -errno : write_full(fd, list, size_of(list));
	if (!error && (fsync(fd) || rename(LIST_FILE ".new", LIST_FILE)))
		error = -errno;
	close(fd);
	return error ?: sync_directory(STATE_DIR);
}

/* This does not ask the server of a user's FUSE mount. */
static bool exists(const char *path)
{
	return !statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW | AT_NO_AUTOMOUNT | AT_STATX_DONT_SYNC, 0,
		      &(struct statx){ 0 });
}

struct listing {
	struct names *list;
	const struct vanished_jobs *jobs;
	unsigned int count[VANISHED_USERS + 1][2];	/* the last is for the other users */
};

static unsigned int index_of(const struct vanished_jobs *jobs, uid_t uid)
{
	for (unsigned int i = 0; i < jobs->user_count; i++)
		if (jobs->user[i] == uid)
			return i;
	return VANISHED_USERS;
}

static bool has_jobs(uid_t uid, void *listing)
{
	return index_of(((struct listing *)listing)->jobs, uid) < VANISHED_USERS;
}

static void add_name(const char *path, const struct stat *st, unsigned int depth, bool has_data,
		     void *listing)
{
	struct listing *l = listing;
	unsigned int user = index_of(l->jobs, st->st_uid), *count = &l->count[user][!!depth];
	struct ctm_vanished *e = &l->list->entry[l->list->count];
	/* Half of a user's share is for top entries, and half for those below them. */
	unsigned int most = user == VANISHED_USERS ? OTHERS_MAX :
			    (CTM_VANISHED_MAX - 2 * OTHERS_MAX) / 2 / l->jobs->user_count;

	if (l->list->count == CTM_VANISHED_MAX || strlen(path) >= sizeof(e->path) || ++*count > most)
		return;
	l->list->count++;
	e->uid = st->st_uid;
	e->flags = (!depth && st->st_mode & (S_IRGRP | S_IROTH) ? CTM_VANISHED_PUBLIC : 0) |
		   (has_data ? CTM_VANISHED_LISTED : 0);
	for (e->shown = (__u32)strlen(strcpy(e->path, path)); depth; )
		depth -= path[--e->shown] == '/';
}

/* Copy the entries that a boot has removed, and that a living job may miss. */
static void select_missing(const struct names *old, const struct vanished_jobs *jobs, struct names *new)
{
	for (size_t i = 0; i < old->count; i++) {
		struct ctm_vanished e = old->entry[i];

		if (!e.newest && old->boot != new->boot)
			e.newest = jobs->newest;
		if (e.newest && jobs->oldest && e.newest >= jobs->oldest && !exists(e.path))
			new->entry[new->count++] = e;
	}
}

static int update(const struct vanished_jobs *jobs)
{
	static struct names old, new;
	int error;

	load(&old);
	memset(&new, 0, sizeof(new));
	new.boot = read_boot_id();
	select_missing(&old, jobs, &new);
	error = rehome_call(-1, &(struct ctm_home){
		.op = CTM_HOME_VANISHED, .count = (__u32)new.count, .entries = (uintptr_t)new.entry,
	});
	if (jobs->oldest)
		temporary_each_input(has_jobs, add_name, &(struct listing){ .list = &new, .jobs = jobs });
	if ((old.count || new.count) && memcmp(&old, &new, size_of(&new)))
		error = store(&new) ?: error;
	return error;
}

/* The lock ends with the child. */
static int update_alone(void *jobs)
{
	return flock(open(LOCK_FILE, O_RDWR | O_CREAT, 0600), LOCK_EX) ? -errno : update(jobs);
}

int vanished_update(const struct vanished_jobs *jobs, void (*waiting)(void))
{
	const struct copier root = { .store = -1, .table = -1, .waiting = waiting, .seconds = UPDATE_S };

	return temporary_as_user(&root, update_alone, (void *)jobs);
}
