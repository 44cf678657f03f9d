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
#include "kept_file.h"
#include "temporary_store.h"
#include "trusted_path.h"
#include "vanished.h"

#define LIST_FILE	STATE_DIR "/temporary.names"
#define LOCK_FILE	"/run/continuum/temporary.names.lock"
#define UPDATE_S	20
#define OTHERS_MAX	512	/* entries of all users without jobs */

/**
 * struct name - one entry
 * @file: its @newest is 0 if it has existed in the boot of the list
 * @modified_ns: its mtime
 * @gid: its group
 * @mode: the type and permissions of a nest or of a directory that may lie in one, else 0
 */
struct name {
	struct ctm_vanished file;
	int64_t modified_ns;
	uint32_t gid, mode;
};

/* A directory follows its entries. A @partial list lacks some of a user who has jobs. */
struct names {
	uint64_t boot;
	uint32_t count, partial;
	struct name entry[CTM_VANISHED_MAX];
};

static struct names stored;

static size_t size_of(const struct names *list)
{
	return offsetof(struct names, entry) + list->count * sizeof(*list->entry);
}

static void load(struct names *list)
{
	int fd = open(LIST_FILE, O_RDONLY | O_CLOEXEC);
	ssize_t got = read_full(fd, list, sizeof(*list));

	close(fd);
	if (got <= 0 || list->count > CTM_VANISHED_MAX || (size_t)got != size_of(list)) {
		list->count = 0;
		list->partial = true;
	}
	for (size_t i = 0; i < list->count; i++)
		list->entry[i].file.path[CTM_VANISHED_PATH - 1] = '\0';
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
	bool has_nested;	/* the next top entry has one of a user with jobs */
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
	bool is_nest = !depth && l->has_nested && temporary_is_nest(st);
	struct name *n = &l->list->entry[l->list->count];
	struct ctm_vanished *e = &n->file;
	/* Half of a user's share is for top entries, and half for those below them. */
	unsigned int most = user == VANISHED_USERS ? OTHERS_MAX :
			    (CTM_VANISHED_MAX - 2 * OTHERS_MAX) / 2 / l->jobs->user_count;

	l->has_nested = depth && (l->has_nested || (st->st_uid && user < VANISHED_USERS));
	if (l->list->count == CTM_VANISHED_MAX || strlen(path) >= sizeof(e->path) ||
	    (++*count > most && !is_nest)) {
		l->list->partial |= user < VANISHED_USERS;
		return;
	}
	l->list->count++;
	n->modified_ns = S_ISDIR(st->st_mode) ? 0 : timespec_ns(st->st_mtim);
	n->gid = st->st_gid;
	if (is_nest || (depth == 1 && S_ISDIR(st->st_mode) && user < VANISHED_USERS))
		n->mode = kept_safe_mode(path, st);
	e->uid = st->st_uid;
	e->flags = has_data ? CTM_VANISHED_LISTED : 0;
	if ((!depth || (depth == 1 && user == VANISHED_USERS)) && st->st_mode & (S_IRGRP | S_IROTH))
		e->flags |= CTM_VANISHED_PUBLIC;
	for (e->shown = (__u32)strlen(strcpy(e->path, path)); depth; )
		depth -= path[--e->shown] == '/';
}

/* Copy the entries that a boot has removed, and that a living job may miss. */
static void select_missing(const struct names *old, const struct vanished_jobs *jobs, struct names *new)
{
	for (size_t i = 0; i < old->count; i++) {
		struct name n = old->entry[i];

		if (!n.file.newest && old->boot != new->boot)
			n.file.newest = jobs->newest;
		if (n.file.newest && jobs->oldest && n.file.newest >= jobs->oldest &&
		    !exists(n.file.path))
			new->entry[new->count++] = n;
	}
	new->partial = new->count && old->partial;
}

static int tell_module(const struct names *missing)
{
	static struct ctm_vanished files[CTM_VANISHED_MAX];

	for (size_t i = 0; i < missing->count; i++)
		files[i] = missing->entry[i].file;
	return rehome_call(-1, &(struct ctm_home){
		.op = CTM_HOME_VANISHED, .count = missing->count, .entries = (uintptr_t)files,
	});
}

static int update(const struct vanished_jobs *jobs)
{
	static struct names new;
	int error;

	load(&stored);
	new.boot = read_boot_id();
	select_missing(&stored, jobs, &new);
	error = tell_module(&new);
	if (jobs->oldest &&
	    !temporary_each_input(has_jobs, add_name, &(struct listing){ .list = &new, .jobs = jobs }))
		new.partial = true;
	if ((stored.count || new.count) && memcmp(&stored, &new, size_of(&new)))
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

void vanished_load(void)
{
	load(&stored);
}

bool vanished_is_outdated(const char *path, int64_t modified_ns)
{
	for (const struct name *n = stored.entry; n < stored.entry + stored.count; n++)
		if (!strcmp(n->file.path, path))
			return n->modified_ns && n->modified_ns != modified_ns;
	return !stored.partial;
}

/* Return a descriptor of the directory, whoever has made it, or -1. */
static int make_directory_as(int parent, const char *name, const struct name *n)
{
	bool is_new = !mkdirat(parent, name, 0);
	int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

	if (is_new && !fchown(fd, n->file.uid, n->gid))
		fchmod(fd, n->mode & ALLPERMS);
	return fd;
}

/* Users make their own entries in a public nest. Nobody can swap those in any other. */
static void make_nest(const struct name *nest)
{
	int fd = make_directory_as(AT_FDCWD, nest->file.path, nest);
	size_t length = strlen(nest->file.path);
	struct stat st;
	bool is_closed = !fstat(fd, &st) && !st.st_uid && !trusted_may_be_forged(fd) &&
			 !((st.st_mode | nest->mode) & (S_IWGRP | S_IWOTH));

	for (const struct name *n = nest; is_closed && n-- > stored.entry; ) {
		if (!path_is_within(n->file.path, nest->file.path) || !n->file.path[length])
			break;
		if (n->mode && n->file.uid && !n->file.newest)
			close(make_directory_as(fd, n->file.path + length + 1, n));
	}
	close(fd);
}

static int make_nests(void *unused)
{
	(void)unused;
	load(&stored);
	for (const struct name *n = stored.entry; n < stored.entry + stored.count; n++)
		if (n->mode && !n->file.newest && !n->file.path[n->file.shown] &&
		    trusted_has_parent(n->file.path, 0))
			make_nest(n);
	return 0;
}

int vanished_make_nests(void)
{
	const struct copier root = { .store = -1, .table = -1, .seconds = UPDATE_S };

	return temporary_as_user(&root, make_nests, NULL);
}
