// SPDX-License-Identifier: GPL-2.0
/*
 * Changes that a crash of this machine would lose.
 *
 * The job survives such a crash, and must not then end as if its work were done. An open file has
 * its own mark in its record, and fails with EIO. All other changes are counted here. The relay
 * knows while there are any, and so does the table, for the server of the next host. A thread
 * writes them to disk when they are old.
 *
 * A temporary file counts for as long as it exists, because the boot after a crash removes it. The
 * module knows which ones the job has made or written, on whichever node. The same thread finds out
 * whether any of them is left.
 */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/io.h"
#include "common/kept_file.h"
#include "common/temporary.h"
#include "server.h"

#define SYNC_MS		30000	/* the kernel's own default, so that a sync adds little work */
#define MOUNTS_MAX	32
#define FOUND_MAX	(CTM_KEPT_FILES * (CTM_KEPT_DEPTH + 1) + 1)	/* more than can come back */

/* The mounts to sync: those with these ids, and with @all each one that is on a disk. */
struct mounts {
	bool all;
	unsigned int count;
	uint64_t id[MOUNTS_MAX];
};

/* The last change to a node, which fsync(2) on that node makes durable. */
struct change {
	struct map_entry by_node;
	uint64_t number;
};

/* The job's temporary files and directories. */
struct temporaries {
	unsigned int count;
	struct { dev_t device; ino_t inode; } file[FOUND_MAX];
};

/**
 * struct unsynced - the state of this file
 * @changes: struct change, by node id
 * @last: number of the last change
 * @inherited: number that stands for the changes on earlier nodes, or 0
 * @reported: the relay has been told that there are changes
 * @due: when to start the next sync, or 0
 * @next: the mounts for that sync
 * @used: the ids of the mounts that the job has changed, and then zeros
 * @error: -errno of a sync that the job has not been told of, or 0
 * @syncing: @last when the running sync began, or 0
 * @now: its mounts
 * @thread: runs it
 * @finished: it has finished
 * @must_search: the next sync has to look for temporary files
 * @searching: the running one does
 * @finding: what it has found so far
 * @found: the result of the last search
 * @at_risk: not all of these would come back after a crash
 * @stopped: the relay has had the last report
 */
static struct unsynced {
	struct map changes;
	uint64_t last, inherited;
	bool reported;
	uint64_t due;
	struct mounts next;
	_Atomic uint64_t used[MOUNTS_MAX];
	atomic_int error;
	uint64_t syncing;
	struct mounts now;
	pthread_t thread;
	atomic_bool finished;
	bool must_search, searching;
	struct temporaries finding, found;
	bool at_risk, stopped;
} unsynced;

static void tell_table(bool dirty)
{
	struct ctm_homefs mark = { .type = dirty };

	homefs_call(server.table, CTM_HOMEFS_UNSYNCED, &mark);
}

static void report(void)
{
	bool dirty = unsynced.changes.count || unsynced.inherited || unsynced.at_risk;

	if (dirty == unsynced.reported || unsynced.stopped)
		return;
	unsynced.reported = dirty;
	link_send(&server.link, FRAME_UNSYNCED, dirty ? server.boot : 0, NULL, 0);
	if (server.runs)
		tell_table(dirty);
}

static bool take_mount(struct mounts *mounts, uint64_t id)
{
	for (unsigned int i = 0; i < mounts->count; i++) {
		if (mounts->id[i] == id) {
			mounts->id[i] = mounts->id[--mounts->count];
			return true;
		}
	}
	return false;
}

uint64_t sync_schedule(const struct node *node)
{
	unsigned int i = 0;

	while (i < MOUNTS_MAX - 1 && unsynced.used[i] && unsynced.used[i] != node->mount)
		i++;
	unsynced.used[i] = node->mount;
	take_mount(&unsynced.next, node->mount);
	if (unsynced.next.count < MOUNTS_MAX)
		unsynced.next.id[unsynced.next.count++] = node->mount;
	else
		unsynced.next.all = true;
	unsynced.due = unsynced.due ?: now_ms() + SYNC_MS;
	return ++unsynced.last;
}

void sync_note_change(const struct node *node)
{
	struct map_entry *entry;

	if (!node || !server.runs)
		return;
	entry = map_find(&unsynced.changes, node->by_id.key, NULL);
	if (!entry) {
		entry = &((struct change *)must_alloc(sizeof(struct change)))->by_node;
		map_add(&unsynced.changes, entry, node->by_id.key);
	}
	container_of(entry, struct change, by_node)->number = sync_schedule(node);
	unsynced.must_search = true;
	report();
}

static bool is_temporary(int fd)
{
	char path[PATH_MAX] = "";

	return fd >= 0 && !server.adopted && kept_file_path(fd, path);
}

static void forget_change(struct map_entry *entry)
{
	map_remove(&unsynced.changes, entry);
	free(container_of(entry, struct change, by_node));
}

uint64_t sync_mark(void)
{
	return unsynced.last;
}

void sync_note_fsync(struct node *node, uint64_t mark)
{
	struct map_entry *entry = map_find(&unsynced.changes, node->by_id.key, NULL);

	if (entry && container_of(entry, struct change, by_node)->number <= mark &&
	    !is_temporary(node_fd(node)))
		forget_change(entry);
	report();
}

void sync_inherit(bool certainly)
{
	struct ctm_homefs mark = { .flags = CTM_HOMEFS_TEST };

	if (!unsynced.inherited &&
	    (certainly || temporary_has_own(server.table) ||
	     (!homefs_call(server.table, CTM_HOMEFS_UNSYNCED, &mark) && mark.type)))
		unsynced.inherited = ++unsynced.last;
	if (unsynced.inherited && server.runs) {
		tell_table(true);
		unsynced.next.all = true;
		unsynced.must_search = true;
		unsynced.due = now_ms();
	}
	report();
}

void sync_inputs(void)
{
	if (server.entry.flags & CTM_ADOPT_FOREGROUND || unsynced.inherited)
		return;
	unsynced.next.all = true;
	unsynced.last++;
	unsynced.due = now_ms();
}

void sync_follow(void)
{
	if (!server.begun || server.runs || server.has_run || server.undone)
		return;
	unsynced.inherited = 0;
	sync_inherit(false);
}

/* ---- temporary files ---- */

void sync_note_written(struct node *node)
{
	int fd = node_fd(node);
	struct stat st;

	if (!is_temporary(fd)) {
		temporary_note_lasting(server.table, fd);
		return;
	}
	if (fstat(fd, &st) || !st.st_nlink)
		return;
	temporary_note_own(server.table, fd);
	if (!node->copied)
		sync_note_change(node);
}

void sync_note_found(struct node *node)
{
	static bool is_sharing;

	if (is_sharing || !node || node->uid != geteuid() || !is_temporary(node_fd(node)))
		return;
	is_sharing = !temporary_is_surely_own(server.table, node_fd(node));
	if (is_sharing)
		temporary_note_used(server.table, node_fd(node));
}

static void tell_missed(int fd, const char *name, uint32_t type)
{
	static bool is_needless;

	if (!is_needless)
		is_needless = homefs_call(server.table, CTM_HOMEFS_MISSED, &(struct ctm_homefs){
			.fd = fd, .start = (uintptr_t)name, .type = type,
		}) == -ENODATA;
}

void sync_note_missed(struct node *directory, const char *name)
{
	if (directory)
		tell_missed(node_fd(directory), name, 0);
}

void sync_note_made(struct node *node, bool anew)
{
	sync_note_written(node);
	tell_missed(node_fd(node), NULL, anew ? CTM_MISSED_REPLACED : CTM_MISSED_CREATED);
}

static int open_temporary(int directory, const char *name)
{
	return is_temporary(directory) ? openat(directory, name, O_PATH | O_NOFOLLOW | O_CLOEXEC) :
					 -1;
}

void sync_note_renamed(int directory, const char *name)
{
	int fd = open_temporary(directory, name);

	if (fd < 0)
		return;
	temporary_note_own(server.table, fd);
	tell_missed(fd, NULL, CTM_MISSED_REPLACED);
	close(fd);
}

/* NFS would rename a file that is held like this, instead of removing it. */
int sync_begin_removal(int directory, const char *name)
{
	return is_local(directory) ? openat(directory, name, O_PATH | O_NOFOLLOW | O_CLOEXEC) : -1;
}

void sync_end_removal(int held)
{
	struct stat st;

	if (held < 0)
		return;
	if (!fstat(held, &st) && !st.st_nlink)
		temporary_note_own(server.table, held);
	close(held);
}

void sync_note_copies(void)
{
	const struct temporaries *found = &unsynced.found;

	unsynced.at_risk = found->count == FOUND_MAX;
	for (unsigned int i = 0; !unsynced.at_risk && i < found->count; i++)
		unsynced.at_risk = !files_come_back(found->file[i].device, found->file[i].inode);
	report();
}

static bool note_found(const char *path, const struct stat *st, void *data)
{
	struct temporaries *found = data;

	(void)path;
	found->file[found->count].device = st->st_dev;
	found->file[found->count++].inode = st->st_ino;
	return found->count < FOUND_MAX;
}

/* May run in the thread. */
static void search_temporaries(void)
{
	unsynced.finding.count = 0;
	if (unsynced.searching)
		temporary_each_own(&server.entry, server.table, note_found, &unsynced.finding);
}

/* ---- the thread ---- */

/* A user may have led the path elsewhere, and opening a device can have effects. */
static bool sync_mount(uint64_t id, const char *path)
{
	int place = open(path, O_PATH | O_CLOEXEC), fd = -1;
	struct statx st;
	bool done;

	if (!statx(place, "", AT_EMPTY_PATH, STATX_MNT_ID, &st) && st.stx_mnt_id == id)
		fd = open(fd_path(place), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	done = !syncfs(fd);
	for (unsigned int i = 0; !done && fd >= 0 && i < MOUNTS_MAX; i++)
		if (unsynced.used[i] == id)
			unsynced.error = -errno;
	close(fd);
	close(place);
	return done;
}

/* Return false if the mount in this line of mountinfo needs a sync, and has not had it. */
static bool sync_line(struct mounts *mounts, const char *line)
{
	const char *rest = strstr(line, " - ");
	char path[PATH_MAX], options[3], type[16], source[6];
	unsigned long long id;

	if (!rest || sscanf(line, "%llu %*s %*s %*s %4095s %2s", &id, path, options) != 3 ||
	    sscanf(rest, " - %15s %5s", type, source) != 2)
		return true;
	unescape_mount(path);
	if (take_mount(mounts, id))	/* syncfs(2) does not reach the disk behind a FUSE server */
		return sync_mount(id, path) && strncmp(type, "fuse", 4);
	if (!mounts->all || strcmp(options, "rw") || !strncmp(type, "fuse.", 5) || !strcmp(type, "fuse") ||
	    (strcmp(source, "/dev/") && strcmp(type, "zfs") && strcmp(type, "overlay")))
		return true;
	return sync_mount(id, path) || faccessat(AT_FDCWD, path, X_OK, AT_EACCESS);
}

static bool sync_each(struct mounts *mounts)
{
	FILE *table = fopen("/proc/self/mountinfo", "re");
	bool done = table;
	char *line = NULL;
	size_t room = 0;

	while (table && getline(&line, &room, table) > 0)
		done &= sync_line(mounts, line);
	free(line);
	if (table)
		fclose(table);
	return done && !mounts->count;
}

int sync_take_error(void)
{
	struct mounts used = { 0 };

	for (; used.count < MOUNTS_MAX && unsynced.used[used.count]; used.count++)
		used.id[used.count] = unsynced.used[used.count];
	sync_each(&used);
	return atomic_exchange(&unsynced.error, 0);
}

void sync_stop(void)
{
	bool any = (unsynced.reported || unsynced.found.count) && temporary_has_own(server.table);

	/*
	 * The relay takes this report as final, and the power can still fail during the shutdown.
	 * Only disks matter for that, and the server of another file system may be down.
	 */
	unsynced.error = 0;
	if (unsynced.reported)
		sync_each(&(struct mounts){ .all = true });
	if (unsynced.error)
		link_send(&server.link, FRAME_LOSS, 0, NULL, 0);
	link_send(&server.link, FRAME_UNSYNCED, 0, NULL, 0)->head.ino = any ? server.boot : 0;
	unsynced.stopped = true;
}

/* The last resort is for a mount that is hidden, or whose root the user cannot read. */
static void *sync_mounts(void *unused)
{
	if (!sync_each(&unsynced.now))
		sync();
	search_temporaries();
	unsynced.finished = true;
	server_wake();
	return unused;
}

static void finish_sync(void)
{
	struct map_entry *entry, *next;

	files_synced(unsynced.syncing);
	for (entry = map_next(&unsynced.changes, NULL); entry; entry = next) {
		next = map_next(&unsynced.changes, entry);
		if (container_of(entry, struct change, by_node)->number <= unsynced.syncing)
			forget_change(entry);
	}
	if (unsynced.inherited <= unsynced.syncing)
		unsynced.inherited = 0;
	unsynced.syncing = 0;
	unsynced.finished = false;
	if (unsynced.searching)
		unsynced.found = unsynced.finding;
	sync_note_copies();
}

static void join_thread(void)
{
	pthread_join(unsynced.thread, NULL);
	finish_sync();
}

void sync_note_all(uint64_t mark)
{
	/* Guards cannot wait for the thread. The other changes then count until its next run. */
	if (unsynced.syncing && !unsynced.finished && files_guarded()) {
		files_synced(mark);
		return;
	}
	if (unsynced.syncing)
		join_thread();
	if (!server.runs)
		return;
	unsynced.syncing = mark;
	unsynced.searching = unsynced.must_search;
	unsynced.must_search = false;
	search_temporaries();
	finish_sync();
}

bool sync_continue(void)
{
	if (unsynced.finished)
		join_thread();
	if (unsynced.syncing || !unsynced.due || now_ms() < unsynced.due || !server.runs)
		return unsynced.due;
	unsynced.now = unsynced.next;
	unsynced.searching = unsynced.must_search;
	if (pthread_create(&unsynced.thread, NULL, sync_mounts, NULL))
		return true;
	unsynced.syncing = unsynced.last;
	unsynced.next = (struct mounts){ 0 };
	unsynced.must_search = false;
	unsynced.due = 0;
	return false;
}
