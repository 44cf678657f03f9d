// SPDX-License-Identifier: GPL-2.0
/*
 * Open files: their handles in the module's table, their reopening after a reboot, their adoption
 * from an earlier host, and their use by other processes at home.
 */
#include <dirent.h>
#include <elf.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/statfs.h>
#include <sys/sysmacros.h>
#include <time.h>
#include <unistd.h>

#include "common/config.h"
#include "common/io.h"
#include "common/kept_file.h"
#include "common/temporary.h"
#include "common/trusted_path.h"
#include "core/fs_magic.h"
#include "server.h"
#include "service.h"

#define WRITEBACK_S	120	/* then the kernel has written a file, unless its disk is overloaded */
#define RACY_NS		20000000 /* two changes within this time can get the same time stamp */
#define COARSE_NS	2000000000ll /* more on file systems that count in seconds; FAT counts in twos */
#define SEMAPHORES	"/dev/shm/sem."
#define OPENING_MS	1000
#define MISSED_MS	9000	/* the service no longer holds up an opener after this time */
#define RENEW_MS	2000
#define SILENCE_MS	45000	/* an open waits as long for the holder of a lease */

static struct map by_id;

/* The file that the restorer is about to open. */
static struct {
	uint64_t handle;
	uint32_t state;
	dev_t device;
	ino_t inode;
	char alias[NAME_MAX + 1];
} adopting;

struct file *file_of(uint64_t id)
{
	struct map_entry *entry = map_find(&by_id, id, NULL);

	return entry ? container_of(entry, struct file, by_id) : NULL;
}

int file_fd(const struct file *file)
{
	struct ctm_homefs get = { .handle = file ? file->record.handle : 0 };
	int result = homefs_call(server.table, CTM_HOMEFS_GET, &get);

	return result == -EBADF ? -EIO : result ?: get.fd;
}

bool file_report_lost(const struct file *file)
{
	if (!file || file->record.handle)
		return false;
	link_send(&server.link, FRAME_LOSS, 0, NULL, 0);
	return true;
}

static void report_file(const struct file *file)
{
	link_send(&server.link, FRAME_FILE, file->by_id.key, &file->record, sizeof(file->record));
}

/* ---- other users of a file ---- */

/* Appends must reach home in one piece, and a file that cannot be read cannot be mapped. */
bool file_bypasses_cache(const struct file *file)
{
	return (file->record.flags & O_ACCMODE) == O_WRONLY ||
	       ((file->record.flags & O_ACCMODE) == O_RDWR && file->record.flags & O_APPEND);
}

/* Return an open file that uses the host's cached pages, preferably one that can write. */
static struct file *cached_file(const struct node *node)
{
	struct file *found = NULL;

	for (struct file *file = node->files; S_ISREG(node->mode) && file; file = file->next)
		if (file->record.handle && !file_bypasses_cache(file) &&
		    (!found || (file->record.flags & O_ACCMODE) == O_RDWR))
			found = file;
	return found;
}

static bool may_map_shared(const struct node *node)
{
	const struct file *file = cached_file(node);

	return file && (file->record.flags & O_ACCMODE) == O_RDWR;
}

/* Each new JVM opens the counters of all others. Their readers get them up to a poll late. */
static bool minds_readers(const struct node *node)
{
	const struct node *directory = node->parent;

	return !directory || !directory->name || strncmp(directory->name, "hsperfdata_", 11);
}

/* The service must not touch a file system whose server may fail to answer. */
bool is_local(int fd)
{
	struct statfs fs;

	if (fstatfs(fd, &fs))
		return false;
	return fs.f_type != FUSE_SUPER_MAGIC && !ctm_magic_is_shared((uint32_t)fs.f_type);
}

static int guards;

bool files_guarded(void)
{
	return guards;
}

static bool has_name(const struct node *node)
{
	struct stat st;

	return node->parent || node->gets_name || (!fstat(node->fd, &st) && st.st_nlink);
}

/* Return true if the service has done it. @fd may be -1. */
static bool call_service(enum service_type type, const struct node *node, int fd)
{
	struct service_msg message = { .type = type, .node = node->by_id.key };
	struct statfs fs;

	message.on_overlay = fd >= 0 && (fstatfs(fd, &fs) || fs.f_type == OVERLAYFS_SUPER_MAGIC);
	return !send_with_fd(server.calls, &message, sizeof(message), fd) &&
	       receive_with_fd(server.calls, &message, sizeof(message), &fd) == 1 && !message.error;
}

/*
 * Any file that is open for reading and writing has a guard. One that is only read gets it with its
 * first mapping. A file without a name needs none.
 */
void files_update_guard(struct node *node)
{
	const struct service_msg unguard = { .type = SERVICE_UNGUARD, .node = node->by_id.key };
	unsigned int wanted, had = node->guard;

	if (!cached_file(node)) {
		node_set_mapped(node, false);
		writers_forget(node);
	}
	wanted = may_map_shared(node) ? GUARD_ALL : node->mapped ? GUARD_WRITERS : GUARD_NONE;
	if (wanted == had || (wanted && (!has_name(node) || !is_local(node->fd))))
		return;
	guards += !had - !wanted;
	node->guard = wanted;
	node->unguarded = false;
	node->alone = false;
	node->stale |= !had && node->hides_writers;	/* take_staleness() no longer asks */
	if (wanted)
		node->unguarded = !call_service(wanted == GUARD_ALL ? SERVICE_GUARD : SERVICE_GUARD_WRITERS,
						node, node->fd);
	else
		send_with_fd(server.calls, &unguard, sizeof(unguard), -1);
}

/* Return FRAME_F_OPENED and FRAME_F_WRITTEN. A file without its guard counts as opened. */
static uint16_t other_users(struct node *node)
{
	const struct file *file = cached_file(node);
	struct ctm_homefs users = { .handle = file ? file->record.handle : 0 };
	bool opened;

	/* The job's own open counts as another user until it is in the table. */
	if (node->alone && file_ops_is_opening(node))
		return 0;
	if (!file || homefs_call(server.table, CTM_HOMEFS_USERS, &users))
		return 0;
	opened = users.state || node->unguarded || now_ms() < node->opened_until;
	node->alone = !opened && node->guard == GUARD_ALL;
	return (users.state & CTM_HOMEFS_WRITERS ? FRAME_F_WRITTEN : 0) |
	       (opened && may_map_shared(node) && minds_readers(node) ? FRAME_F_OPENED : 0);
}

static bool is_same_time(struct timespec a, struct timespec b)
{
	return a.tv_sec == b.tv_sec && a.tv_nsec == b.tv_nsec;
}

static bool is_recent(struct timespec t)
{
	struct timespec now;

	clock_gettime(CLOCK_REALTIME, &now);
	return (now.tv_sec - t.tv_sec) * 1000000000ll + now.tv_nsec - t.tv_nsec <
	       RACY_NS + (t.tv_nsec ? 0 : COARSE_NS);
}

/*
 * Compare the file with the state for which the host's pages are good, and note the present one.
 * A writer among the other @users may store once more and be gone before the next look.
 */
static bool take_staleness(struct node *node, const struct stat *st, uint16_t users)
{
	bool stale = users & FRAME_F_WRITTEN || node->stale || node->racy ||
		     !is_same_time(node->ctime, st->st_ctim) || !is_same_time(node->mtime, st->st_mtim);

	/* A guard reports writers too. That of a mapping is the only way: its pages are in use. */
	if (node->hides_writers && (!node->guard || node->unguarded) && !node->mapped &&
	    st->st_nlink)
		stale |= writers_have_passed(node);
	node->stale = users & FRAME_F_WRITTEN;
	node->racy = false;
	node->mtime = st->st_mtim;
	node->ctime = st->st_ctim;
	return stale;
}

/* Has another process changed the file while the host could not be asked about its mappings? */
static bool has_conflict(struct node *node)
{
	struct stat st;

	server_catch_up();
	return node->writers_seen && now_ms() - node->checking_since >= MISSED_MS &&
	       (writers_may_hide(node) || fstat(node->fd, &st) ||
		!is_same_time(node->ctime, st.st_ctim));
}

/* The service does not wait for a server that its user has stopped. */
static void warn_of_early_reader(struct node *node)
{
	if (!node->waiting || node->is_late || now_ms() - node->checking_since < MISSED_MS)
		return;
	node->is_late = true;
	log_warning("process %s: a program has opened \"%s\" before the job's changes to its mapping arrived, and may have read old data",
		    server.job, node->name ?: "?");
}

void files_hint(struct node *node, enum page_use use)
{
	struct stat st;
	uint16_t flags;

	if (!cached_file(node) || fstat(node->fd, &st)) {
		node->stale |= use == PAGES_BYPASS;
		return;
	}
	server_catch_up();
	flags = other_users(node);
	if (use == PAGES_WRITE_BACK)
		warn_of_early_reader(node);
	if (use == PAGES_FILL || use == PAGES_WRITE_BACK) {
		/* A write through a mapping changes no time, and a quick second write may not. */
		node->stale |= flags & FRAME_F_WRITTEN || (!node->alone && is_recent(st.st_ctim));
		node->racy |= use == PAGES_WRITE_BACK || is_recent(st.st_ctim);
		if (!node->unchecked || now_ms() - node->checking_since < MISSED_MS) {
			node->stale |= use == PAGES_FILL && !is_same_time(node->ctime, st.st_ctim);
			node->ctime = st.st_ctim;
		}
	} else if (use == PAGES_BYPASS) {
		flags |= FRAME_F_STALE;
	} else if (!has_conflict(node) && take_staleness(node, &st, flags)) {
		flags |= FRAME_F_STALE;
	}
	server.hint = (struct frame_head){ .flags = flags,
					   .node = node->by_id.key,
					   .ino = node->by_ino.key };
}

bool files_is_program(const struct node *node)
{
	int fd = file_fd(cached_file(node));
	char magic[SELFMAG];
	bool elf = pread(fd, magic, SELFMAG, 0) == SELFMAG && !memcmp(magic, ELFMAG, SELFMAG);

	close(fd);
	return elf;
}

/* Is it a system file or a program? The module takes a host's equal copy for these too. */
static bool is_constant(const struct node *node)
{
	return (!node->uid && !(node->mode & (S_IWGRP | S_IWOTH))) || files_is_program(node);
}

/* The service does not hold up the writers of another user's file. */
static bool has_free_writers(const struct node *node)
{
	return !node->guard || node->unguarded ||
	       (server.owner && node->uid != server.owner && node->mode & 0222 &&
		!(node->mode & S_IWOTH));
}

/* Only a mapping can change such a file, so the host could not write its pages back. */
static bool has_huge_pages(const struct node *node)
{
	struct statfs fs;

	return !major(node->device) && !fstatfs(node->fd, &fs) &&
	       (uint32_t)fs.f_type == HUGETLBFS_MAGIC;
}

int files_map(struct node *node)
{
	if (!cached_file(node))
		return 0;
	if (has_huge_pages(node))
		return -EBUSY;
	node_set_mapped(node, true);
	files_update_guard(node);
	files_hint(node, PAGES_VALIDATE);
	if (may_map_shared(node)) {
		/* The first page fault finds out about other users, unless its page is cached. */
		if (server.hint.flags & FRAME_F_OPENED)
			server.hint.flags |= FRAME_F_STALE;
		return node->guard || !has_name(node) ? 0 : -EBUSY;
	}
	if (server.hint.flags & FRAME_F_WRITTEN)
		return -EBUSY;
	return node->parent && has_free_writers(node) && !is_constant(node) ? -EBUSY : 0;
}

bool files_begin_write(struct node *node, struct own_write *write)
{
	struct stat st;
	bool conflict;

	server_catch_up();
	write->is_unchanged = node->alone && !fstat(node->fd, &st) && is_same_time(node->ctime, st.st_ctim);
	write->alone = node->waiting && server_read_notices();
	write->writers_seen = node->writers_seen;
	write->alone = write->alone && !(other_users(node) & FRAME_F_WRITTEN);
	conflict = has_conflict(node);
	write->alone &= !conflict;
	return !conflict;
}

/* The service reports a writer before it lets it go on, so no change can come unnoticed. */
bool files_end_write(struct node *node, const struct own_write *write)
{
	struct stat st;
	bool alone = write->alone && !fstat(node->fd, &st) && server_read_notices();

	server_catch_up();
	if (node->writers_seen != write->writers_seen)
		return !has_conflict(node);
	if (alone) {
		node->stale = true;
		node->ctime = st.st_ctim;
	}
	return true;
}

static void send_check(struct node *node, uint16_t flags)
{
	struct frame *frame = link_send(&server.link, FRAME_CHECK, node->by_id.key, NULL, 0);

	frame->head.flags = flags;
	frame->head.ino = node->by_ino.key;
	if (!node->unchecked++) {
		node->checking_since = now_ms();
		node->users++;
	}
}

static void release_openers(uint64_t id, uint64_t count)
{
	const struct service_msg message = { .type = SERVICE_OPENED, .node = id, .count = count };

	send_with_fd(server.news, &message, sizeof(message), -1);
}

static uint64_t count_writers(const struct node *node)
{
	uint64_t count = 0;

	for (const struct file *file = node->files; file; file = file->next)
		count += file->record.handle && (file->record.flags & O_ACCMODE) != O_RDONLY;
	return count;
}

void files_opened(uint64_t id, uint64_t since, uint64_t writers)
{
	struct node *node = node_of(id);
	bool is_first, writes;

	if (!node || !node->guard) {
		release_openers(id, 1);
		return;
	}
	is_first = !node->waiting && !node->writers_seen;
	node->opened_until = now_ms() + OPENING_MS;
	node->alone = false;
	/* The job may have opened the file once more since the service has counted. */
	writes = writers > count_writers(node) || other_users(node) & FRAME_F_WRITTEN;
	kept_withdraw(node);
	/* The answer to an earlier check may be older than the job's mapping, so ask once more. */
	if (node->waiting++ == 0 || (writes && !node->writers_seen))
		send_check(node, (node->guard == GUARD_ALL && minds_readers(node) ? FRAME_F_OPENED : 0) |
				 (node->mapped && writes ? FRAME_F_WRITTEN : 0));
	node->writers_seen += writes;
	node->held_since = node->held_since ?: since;
	/* The service holds the first opener for its full time, however old a periodic check is. */
	if (is_first || since < node->checking_since)
		node->checking_since = since;
}

static void answer_openers(struct node *node)
{
	if (node->waiting)
		release_openers(node->by_id.key, node->waiting);
	node->waiting = 0;
	node->writers_seen = 0;
}

void files_checked(uint64_t id)
{
	struct node *node = node_of(id);

	if (!node || !node->unchecked || --node->unchecked)
		return;
	answer_openers(node);
	node->held_since = 0;
	node->is_late = false;
	node_put(node, 1);
}

static void each_open_node(void (*call)(struct node *node))
{
	for (struct map_entry *entry = NULL; (entry = map_next(&by_id, entry)); ) {
		struct file *file = container_of(entry, struct file, by_id);

		if (file == file->node->files)
			call(file->node);
	}
}

/*
 * A reader would get old data, and the job's pages would overwrite the changes of a writer. A job
 * can delay its host's answer on purpose, so that must not close another user's file.
 */
static void hold_openers(struct node *node)
{
	uint64_t now = now_ms(), waited = now - node->checking_since;
	bool own = node->uid == server.owner, refuse;

	if (!node->waiting || !node->mapped || node->guard != GUARD_ALL || !minds_readers(node) ||
	    waited >= MISSED_MS)
		return;
	refuse = now - MAX(node->held_since, own ? server.written_back : 0) > SILENCE_MS;
	if (refuse && !own && server.link.up)
		return;
	if ((!refuse && waited < RENEW_MS) || !call_service(refuse ? SERVICE_REFUSE : SERVICE_HOLD, node, -1) ||
	    now_ms() - node->checking_since >= MISSED_MS)	/* one may have gone on meanwhile */
		return;
	node->checking_since = now;
	if (!refuse)
		return;
	answer_openers(node);
	if (!node->is_late)
		log_warning("process %s has \"%s\" mapped for writing, and its host does not answer; opening that file fails with EPERM until the host is back or the job is recovered",
			    server.job, node->name ?: "?");
	node->is_late = true;
}

void files_hold_openers(void)
{
	static uint64_t due;

	if (!guards || now_ms() < due)
		return;
	each_open_node(hold_openers);
	due = now_ms() + RENEW_MS / 4;
}

/* Dropping the pages of a mapping would write them back, and make the next poll drop them again. */
static bool has_only_own_changes(const struct node *node, const struct stat *st)
{
	return node->alone && !node->stale && is_same_time(node->ctime, st->st_ctim) &&
	       st->st_size >= node->size;	/* truncate(2) may have come during a write */
}

/* Locks that the job has released must not count as lost. */
static void note_unlocked(struct node *node)
{
	for (const struct file *file = node->files; node->locked && file; file = file->next) {
		struct ctm_homefs get = { .handle = file->record.handle };

		if (homefs_call(server.table, CTM_HOMEFS_GET, &get))
			return;
		close(get.fd);
		if (get.state & CTM_HOMEFS_HOLDS_LOCK)
			return;
	}
	node_set_locked(node, false);
}

bool files_poll(void)
{
	uint64_t began = now_ms();
	bool any = false;

	for (struct map_entry *entry = NULL; (entry = map_next(&by_id, entry)); ) {
		struct file *file = container_of(entry, struct file, by_id);
		struct node *node = file->node;
		struct stat st;
		uint16_t flags;

		if (hung_skips_poll(node, began)) {
			any = true;
			continue;
		}
		if (file == node->files)
			note_unlocked(node);
		any |= node->locked;
		if (cached_file(node) != file)
			continue;
		any = true;
		kept_refresh(node);
		server_catch_up();
		if (node->unchecked || fstat(node->fd, &st))
			continue;
		/* A mapping makes no request, so its pages have to be dropped unasked. */
		flags = other_users(node);
		if (!flags && has_only_own_changes(node, &st))
			continue;
		if (take_staleness(node, &st, flags) || flags)
			send_check(node, flags | FRAME_F_STALE);
	}
	return any;
}

/* ---- opening and closing ---- */

static uint32_t table_flags(uint32_t open_flags)
{
	return open_flags & OPEN_FOR_EXEC ? CTM_HOMEFS_EXEC : 0;
}

static struct file *add_file(uint64_t id, struct node *node, const struct file_record *record)
{
	struct file *file = must_alloc(sizeof(*file));

	*file = (struct file){ .node = node, .next = node->files, .record = *record };
	map_add(&by_id, &file->by_id, id);
	node->files = file;
	node->users++;
	node_files_changed(node);
	return file;
}

void file_note_size(struct file *file, int fd)
{
	struct statx st;
	uint64_t size = 0;

	if (file->record.child || (file->record.flags & O_ACCMODE) == O_WRONLY)
		return;
	/* The job may shorten a file that it changes. A crash takes such a file anyway. */
	if (!file->record.dirty_boot &&
	    !statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_SIZE | STATX_CTIME, &st) &&
	    st.stx_ctime.tv_sec + WRITEBACK_S > time(NULL))
		size = st.stx_size;
	if (size == file->record.fresh_size)
		return;
	file->record.fresh_size = size;
	report_file(file);
}

static void enter_handle(struct node *node, uint64_t handle, uint32_t state,
			 struct fuse_file_info *info, bool adopted)
{
	const struct file_record record = {
		.node = node->by_id.key, .handle = handle, .table = server.table_id,
		.flags = (uint32_t)info->flags, .noexec = !!(state & CTM_HOMEFS_NOEXEC),
		/* An older relay takes @kind for a part of @noexec, which a directory does not need. */
		.kind = !S_ISDIR(node->mode) ? 0 :
			(uint8_t)((state & (CTM_HOMEFS_FUSE | CTM_HOMEFS_SMB)) >> FILE_KIND_SHIFT),
	};
	bool first = !cached_file(node), was_cached = node->ctime.tv_sec, changed;
	struct file *file = add_file(server.next_id++, node, &record);
	struct stat st;
	uint16_t users;

	kept_withdraw(node);
	report_file(file);
	if (!S_ISDIR(node->mode))
		node_report(node);	/* the relay may have dropped that record */
	info->fh = file->by_id.key;
	if (info->flags & O_TRUNC)
		sizes_empty(node);
	if (node_stat(node, &st) || !S_ISREG(node->mode))
		return;
	if (adopted && (info->flags & O_ACCMODE) != O_RDONLY)
		file_set_dirty(file, true);
	file_note_size(file, node_fd(node));
	files_update_guard(node);
	info->direct_io = file_bypasses_cache(file);
	if (first)
		node->hides_writers = !info->direct_io && writers_may_hide(node);
	/* While another file uses the pages, they are validated before each read anyway. */
	users = first ? other_users(node) : 0;
	changed = first && take_staleness(node, &st, users);
	info->keep_cache = !first || !(changed || users || node->hides_writers);
	if ((info->flags & O_ACCMODE) == O_RDWR && st.st_size > CTM_JOURNAL_OLD_BYTES)
		info->keep_cache = false;
	/* A second opener must not read while the first is still dropping the pages. */
	node->stale |= changed && was_cached;
}

int file_enter(struct node *node, int fd, struct fuse_file_info *info)
{
	struct ctm_homefs put = { .fd = fd, .flags = table_flags((uint32_t)info->flags) };
	int result = fd < 0 ? fd : homefs_call(server.table, CTM_HOMEFS_PUT, &put);

	if (fd >= 0)
		close(fd);
	if (!result)
		enter_handle(node, put.handle, put.state, info, false);
	return result == -ESRCH ? -EIO : result;
}

long file_assign(struct file *file, uint64_t child)
{
	struct ctm_homefs assign = { .gpid = child, .handle = file->record.handle };
	int result;

	if (file->record.child)
		return file->record.child == child ? (long)file->record.childs_handle : -EIO;
	result = child ? homefs_call(server.table, CTM_HOMEFS_ASSIGN, &assign) : -EINVAL;
	if (result)
		return result == -ENOMEM ? result : -EIO;
	file->record.child = child;
	file->record.childs_handle = assign.handle;
	report_file(file);
	return (long)assign.handle;
}

void file_unassign(struct file *file)
{
	struct ctm_homefs drop = { .gpid = file->record.child, .handle = file->record.childs_handle };

	if (drop.gpid)
		homefs_call(server.table, CTM_HOMEFS_DROP, &drop);
}

void file_release(struct file *file)
{
	struct ctm_homefs drop = { .handle = file->record.handle };
	struct node *node = file->node;
	struct file **at = &node->files;

	if (file->record.dirty_boot == server.boot)
		sync_note_change(node);
	kept_withdraw(node);
	homefs_call(server.table, CTM_HOMEFS_DROP, &drop);
	link_send(&server.link, FRAME_FILE, file->by_id.key, NULL, 0);
	while (*at != file)
		at = &(*at)->next;
	*at = file->next;
	map_remove(&by_id, &file->by_id);
	free(file->listed);
	free(file);
	files_update_guard(node);
	node_files_changed(node);
	node_put(node, 1);
}

void file_set_dirty(struct file *file, bool dirty)
{
	if (dirty)
		file->written = sync_schedule(file->node);
	if (dirty == !!file->record.dirty_boot)
		return;
	if (dirty)
		sync_note_written(file->node);
	file->record.dirty_boot = dirty ? server.boot : 0;
	if (dirty)
		file_note_size(file, -1);
	report_file(file);
}

void files_synced(uint64_t last)
{
	for (struct map_entry *entry = NULL; (entry = map_next(&by_id, entry)); ) {
		struct file *file = container_of(entry, struct file, by_id);

		if (file->record.handle && file->written <= last)
			file_set_dirty(file, false);
	}
}

bool files_come_back(dev_t device, ino_t inode)
{
	for (struct map_entry *entry = NULL; (entry = map_next(&by_id, entry)); ) {
		const struct node *node = container_of(entry, struct file, by_id)->node;

		for (node = node->copied ? node : NULL; node; node = node->parent)
			if (node->device == device && node->by_ino.key == inode)
				return true;
	}
	return false;
}

bool files_in_transaction(void)
{
	bool any = false;

	for (struct map_entry *entry = NULL; !any && (entry = map_next(&by_id, entry)); ) {
		struct file *file = container_of(entry, struct file, by_id);
		struct flock range = { .l_type = F_WRLCK };
		int fd = file->node->locked ? file_fd(file) : -1;

		any = fd >= 0 && !fcntl(fd, F_OFD_GETLK, &range) && range.l_type != F_UNLCK;
		close(fd);
	}
	return any;
}

static void send_small(struct node *node)
{
	kept_send(node, false);
}

static void send_any(struct node *node)
{
	kept_send(node, true);
}

static void send_removed(struct node *node)
{
	kept_send_name(node, false);
}

static void send_spare(struct node *node)
{
	if (!node->copied)
		kept_send_name(node, true);
}

/* The kernel reports a write error once, so the job's own fsync(2) will not see it. */
static void sync_file(struct file *file, int fd)
{
	if (!fsync(fd)) {
		file_set_dirty(file, false);
	} else if (errno == EIO || errno == ENOSPC || errno == EDQUOT) {
		log_warning("process %s: its file \"%s\" cannot be written to disk: %s", server.job,
			    file->node->name ?: "?", strerror(errno));
		link_send(&server.link, FRAME_LOSS, 0, NULL, 0);
	}
}

/* An overlay, and many FUSE servers, count the entries of a list that they make for each open file. */
static bool counts_entries(int fd)
{
	struct statfs fs;

	return !fstatfs(fd, &fs) && (fs.f_type == FUSE_SUPER_MAGIC || fs.f_type == OVERLAYFS_SUPER_MAGIC);
}

/* Does a new list have the entry @next at the position @at? */
static bool keeps_place(int fd, off_t at, const struct dirent64 *next)
{
	int fresh = open(fd_path(fd), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct dirent64 found;
	bool same = lseek(fresh, at, SEEK_SET) == at && getdents64(fresh, &found, sizeof(found)) > 0 &&
		    !strcmp(found.d_name, next->d_name);

	close(fresh);
	return same;
}

static void note_place(struct file *file, int fd, off_t at)
{
	struct dirent64 next;
	ssize_t got = getdents64(fd, &next, sizeof(next));

	if (!got)
		file->record.listing = LISTING_AT_END(at);
	else if (got > 0 && keeps_place(fd, at, &next))
		file->record.kind |= FILE_PLACE_HOLDS;
	lseek(fd, at, SEEK_SET);
	report_file(file);
}

/* On ext4, a position is the hash of a name, so it fits a directory that was made again. */
static void note_listing(struct file *file)
{
	int fd = S_ISDIR(file->node->mode) && !file->record.listing ? file_fd(file) : -1;
	off_t at = lseek(fd, 0, SEEK_CUR);
	struct dirent64 next;
	struct statfs fs;

	if (at > 0 && !fstatfs(fd, &fs) && fs.f_type != EXT4_SUPER_MAGIC &&
	    kept_file_path(fd, (char[PATH_MAX]){ 0 })) {
		file->record.listing = getdents64(fd, &next, sizeof(next)) ? LISTING_IN_PART :
									      LISTING_AT_END(at);
		if (file->record.listing == LISTING_IN_PART)
			lseek(fd, at, SEEK_SET);
		report_file(file);
	} else if (at > 0 && at <= UINT32_MAX && counts_entries(fd)) {
		note_place(file, fd, at);
	}
	close(fd);
}

/* The host's kernel drops what does not fit a small buffer, so it may ask for an earlier offset. */
int file_check_listing(struct file *file, off_t offset)
{
	if (!file->record.listing && !(file->lost_place && offset <= UINT32_MAX))
		return 0;
	if (!offset) {
		file->record.listing = 0;
		file->lost_place = false;
		report_file(file);
		return 0;
	}
	if (file->record.listing == LISTING_AT_END(offset))
		return 1;
	link_send(&server.link, FRAME_LOSS, 0, NULL, 0);
	return -EIO;
}

void files_sync(bool node_stops)
{
	nodes_follow_renames();
	each_open_node(note_unlocked);
	each_open_node(node_stops ? send_any : send_small);
	link_flush(&server.link);
	if (node_stops) {
		each_open_node(send_removed);
		each_open_node(send_spare);
		link_flush(&server.link);
	}
	sync_stop();
	for (struct map_entry *entry = NULL; (entry = map_next(&by_id, entry)); ) {
		struct file *file = container_of(entry, struct file, by_id);
		int fd = file->record.dirty_boot ? file_fd(file) : -1;

		if (node_stops)
			note_listing(file);
		file_note_size(file, -1);	/* no crash is to blame for a later change */
		if (fd < 0)
			continue;
		link_flush(&server.link);	/* a slow disk must not hold back what is known */
		sync_file(file, fd);
		close(fd);
	}
	if (node_stops)
		each_open_node(node_stamp);
}

/* ---- files of an earlier server ---- */

static bool lacks_node;		/* of a file that is open for writing */

void file_restore(uint64_t id, const struct file_record *record)
{
	struct node *node = node_of(record->node);

	if (node && !file_of(id))
		add_file(id, node, record);
	lacks_node |= !node && record->flags & O_ACCMODE;
}

/* The table still has the file, so its node can be found without a name. */
static const char *keep_file(struct file *file)
{
	int fd = file_fd(file);
	struct stat st;

	if (fd < 0)
		return "it is no longer open";
	if (file->node->fd < 0)
		file->node->fd = open(fd_path(fd), O_PATH | O_CLOEXEC);
	close(fd);
	return node_stat(file->node, &st) ? "it cannot be examined" : NULL;
}

/* Enter @fd, which may be -errno, into the table. Return NULL, or why that has failed. */
static const char *put_again(struct file *file, int fd)
{
	struct ctm_homefs put = { .fd = fd, .flags = table_flags(file->record.flags) };
	int result = fd < 0 ? fd : homefs_call(server.table, CTM_HOMEFS_PUT, &put);

	close(fd);
	file->record.handle = put.handle;
	return result ? strerror(-result) : NULL;
}

/* Has the boot left this directory alone? */
static bool has_outlasted_boot(int fd)
{
	char path[PATH_MAX] = "";
	struct statx st;

	/* A step of the clock moves the time of the boot. */
	if (kept_file_path(fd, path) && temporary_was_restored(path))
		return false;
	return !statx(fd, "", AT_EMPTY_PATH, STATX_BTIME, &st) && st.stx_mask & STATX_BTIME &&
	       statx_ns(st.stx_btime) < boot_time_ns();
}

/* A child's own table outlives the shared one, unless home has rebooted. Return a descriptor or -1. */
static int find_assigned(struct file *file)
{
	struct ctm_homefs get = { .gpid = file->record.child, .handle = file->record.childs_handle };
	struct stat st;

	if (!get.gpid || homefs_call(server.table, CTM_HOMEFS_GET, &get))
		get.fd = -1;
	if (!fstat(get.fd, &st) && st.st_ino == file->node->by_ino.key)
		return get.fd;
	close(get.fd);
	if (file->record.child)
		file->record.fresh_size = 0;
	file->record.child = 0;
	return -1;
}

/* Return NULL, or why the job cannot go on with the file. */
static const char *reopen_file(struct file *file, bool booted)
{
	int flags = (int)file->record.flags & (O_ACCMODE | O_APPEND | O_SYNC | O_DSYNC | O_NOATIME);
	int fd = find_assigned(file);
	struct stat st;

	if (fd >= 0)
		return put_again(file, fd) ?: keep_file(file);
	if (file->node->kept)
		return put_again(file, kept_open(file->node, flags));
	fd = node_fd(file->node);
	if (fd < 0)
		return "it was removed or replaced while its home was down";
	if (file->record.listing == LISTING_IN_PART && has_outlasted_boot(fd))
		file->record.listing = 0;
	if (file->record.listing == LISTING_IN_PART)
		return "the job has read a part of it, and it has another order now";
	if (file->node->locked)
		return "its locks ended when its home went down";
	if (file->record.dirty_boot && file->record.dirty_boot != server.boot)
		return "data that was written to it may have been lost when its home crashed";
	if (booted && !fstat(fd, &st) && (uint64_t)st.st_size < file->record.fresh_size)
		return "it has lost its end when its home crashed";
	fd = node_open(file->node, flags);
	if (S_ISDIR(file->node->mode) && counts_entries(fd)) {
		file->lost_place = !(file->record.kind & FILE_PLACE_HOLDS);
		/* The list is made now, before the job removes the entries that it has read. */
		if (!file->lost_place)
			getdents64(fd, &(struct dirent64){ 0 }, 1);
	}
	return put_again(file, fd);
}

/* Return since when no server has written for the job. The clock may be wrong after a boot. */
static int64_t unserved_since(uint64_t last_boot)
{
	char boot[24] = "";
	struct stat st;

	if (readlink(SERVICE_STOPPED, boot, sizeof(boot) - 1) > 0 &&
	    strtoull(boot, NULL, 16) == last_boot && !lstat(SERVICE_STOPPED, &st))
		return timespec_ns(st.st_mtim);
	return boot_time_ns();
}

/* No guard has held up the programs that have run since @since_ns. See has_conflict(). */
static void note_early_writers(struct node *node, int64_t since_ns)
{
	char path[PATH_MAX] = "";
	struct stat st;

	/* A boot makes temporary files again. */
	if (!node->mapped || !may_map_shared(node) || fstat(node->fd, &st) || !st.st_nlink ||
	    (!server.unguarded_ns && kept_file_path(node->fd, path)) ||
	    timespec_ns(st.st_mtim) <= since_ns || timespec_ns(st.st_mtim) > realtime_ns())
		return;
	send_check(node, FRAME_F_WRITTEN);
	node->writers_seen++;
	node->checking_since = now_ms() - MISSED_MS;
}

bool files_reopen(uint64_t last_boot)
{
	bool harm = lacks_node, booted = last_boot && last_boot != server.boot;

	if (lacks_node)
		log_warning("process %s has lost an open file: it uses too many directories",
			    server.job);
	for (struct map_entry *entry = NULL; (entry = map_next(&by_id, entry)); ) {
		struct file *file = container_of(entry, struct file, by_id);
		int64_t unwatched_ns = booted && file->record.table != server.table_id ?
				       unserved_since(last_boot) : server.unguarded_ns;
		const char *lost;

		if (!file->record.handle)
			continue;
		lost = file->record.table == server.table_id ? keep_file(file) :
							       reopen_file(file, booted);
		if (file->record.table == server.table_id)	/* there was no reboot after all */
			file->record.listing = 0;
		file->record.kind &= (uint8_t)~FILE_PLACE_HOLDS;
		kept_release(file->node);
		if (lost) {
			const char *name = file->node->name;

			log_warning("process %s: calls on its open file \"%s\" fail with EIO: %s",
				    server.job, name && name[0] ? name : "(no name)", lost);
			file->record.handle = 0;
			harm |= file->node->locked || file->record.flags & O_ACCMODE;
		}
		if (!lost && file->record.dirty_boot)
			file_set_dirty(file, true);
		file->record.table = server.table_id;
		report_file(file);
		if (cached_file(file->node))
			file->node->hides_writers = writers_may_hide(file->node);
		files_update_guard(file->node);
		if (unwatched_ns && !lost)
			note_early_writers(file->node, unwatched_ns);
		kept_refresh(file->node);
	}
	server.unguarded_ns = 0;
	return harm;
}

/* ---- paths ---- */

/* Return how many of @fd and the directories above it were removed. */
static unsigned char count_removed(int fd)
{
	unsigned char count = 0;
	struct stat st;

	for (fd = dup(fd); count < UCHAR_MAX && !fstat(fd, &st) && !st.st_nlink; count++) {
		int parent = openat(fd, "..", O_PATH | O_CLOEXEC);

		close(fd);
		fd = parent;
	}
	close(fd);
	return count;
}

int file_path(int fd, char reply[CTM_VIEW_PATH_AT + PATH_MAX])
{
	char *path = reply + CTM_VIEW_PATH_AT, *removed = path - 1;
	long length = checked(readlink(fd_path(fd), path, PATH_MAX));
	const long suffix = strlen(DELETED);
	struct stat st;

	if (length < 0 || fstat(fd, &st))
		return -errno;
	memcpy(reply, &st.st_ino, sizeof(uint64_t));
	*removed = 0;
	if (length > suffix && !memcmp(path + length - suffix, DELETED, (size_t)suffix))
		*removed = (char)count_removed(fd);
	return (int)(CTM_VIEW_PATH_AT + length - (*removed ? suffix : 0));
}

/* Return 0 if @path leads to the directory @fd or says that it was removed, -EACCES, or -ENOENT. */
static int check_path(int fd, const char *path)
{
	struct stat own, found;

	if (strstr(path, DELETED))
		return 0;
	if (fstatat(AT_FDCWD, path, &found, AT_SYMLINK_NOFOLLOW))
		return errno == EACCES ? -EACCES : errno == ENOENT || errno == ENOTDIR ? -ENOENT : 0;
	return fstat(fd, &own) || (own.st_ino == found.st_ino && own.st_dev == found.st_dev) ? 0 : -ENOENT;
}

/* A directory may be renamed or removed at any time. */
static bool has_same_path(int fd, const char *reply, int length)
{
	char again[CTM_VIEW_PATH_AT + PATH_MAX];

	return file_path(fd, again) == length && !memcmp(again, reply, (size_t)length);
}

int files_keep_directory(struct node *node, char reply[CTM_VIEW_PATH_AT + PATH_MAX], int length)
{
	char *path = reply + CTM_VIEW_PATH_AT;
	struct ctm_homefs put = { 0 };
	int error;

	reply[length] = '\0';
	error = path[-1] ? 0 : check_path(node->fd, path);
	if (!error || !has_same_path(node->fd, reply, length))
		return length;
	if (error == -ENOENT && node_has_namesake(node))
		return -ESTALE;
	put.fd = node->handle ? -1 : open(fd_path(node->fd), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (put.fd >= 0 && !homefs_call(server.table, CTM_HOMEFS_PUT, &put))
		node->handle = put.handle;
	close(put.fd);
	return error == -ENOENT ? (int)(stpcpy(path, CTM_VIEW_NO_PATH) - reply) : length;
}

/* ---- files of an earlier host ---- */

static bool is_adopted(const char *path)
{
	struct stat st;

	return !lstat(path, &st) && st.st_dev == adopting.device && st.st_ino == adopting.inode;
}

/* sem_open(3) maps a temporary file, links it to the semaphore's name, and unlinks it. */
static void find_semaphore(const struct stat *st, char path[PATH_MAX])
{
	char name[PATH_MAX];

	if (!strncmp(path, SEMAPHORES, strlen(SEMAPHORES)) && kept_file_find_name(st, strcpy(name, path)))
		strcpy(path, name);
}

/* The restorer may not follow a link that has replaced a directory of @path. */
static bool is_plain_directory(const char *path)
{
	int fd = (int)trusted_open(path, 0, O_PATH | O_DIRECTORY | O_CLOEXEC, 0);

	close(fd);
	return fd >= 0;
}

/*
 * A removed file gets its old name if that is free, so that /proc shows the same on the host. It
 * stays in its old directory in any case, because ".." leads there.
 */
static void choose_alias(char *path, bool covered)
{
	size_t length = strlen(path), suffix = strlen(DELETED);
	char *slash = strrchr(path, '/');
	bool is_free = false, has_parent = false;
	struct stat st;

	if (slash && !covered && length > suffix && !strcmp(path + length - suffix, DELETED)) {
		path[length - suffix] = '\0';
		has_parent = !lstat(path, &st);
		is_free = !has_parent && errno == ENOENT;
		*slash = '\0';
		if (slash != path && !is_plain_directory(path))
			is_free = has_parent = false;
		*slash = '/';
	}
	if (!is_free)
		sprintf(has_parent && length < PATH_MAX - NAME_MAX ? slash : path, "/#%llu.%llu",
			(unsigned long long)adopting.inode, (unsigned long long)adopting.handle);
	snprintf(adopting.alias, sizeof(adopting.alias), "%s", strrchr(path, '/') + 1);
}

int adopt_begin(const char *request, char reply[PATH_MAX + 1])
{
	char *end, *path = reply + 1;
	struct ctm_homefs get = { .handle = strtoull(request, &end, 10) };
	int result = homefs_call(server.table, CTM_HOMEFS_GET, &get);
	struct stat st = { 0 };
	bool covered, unnamed;
	ssize_t length;

	memset(&adopting, 0, sizeof(adopting));
	if (result)
		return result;
	length = readlink(fd_path(get.fd), path, PATH_MAX - 1);
	path[length > 0 ? length : 0] = '\0';
	fstat(get.fd, &st);
	/* The host's kernel lets a file without a name be linked only if it was opened that way. */
	unnamed = !st.st_nlink && (fcntl(get.fd, F_GETFL) & O_TMPFILE) == O_TMPFILE;
	/* An alias would be removed, and so have no entries. */
	result = S_ISDIR(st.st_mode) && st.st_nlink ? check_path(get.fd, path) : 0;
	close(get.fd);
	if (result)
		return result;
	adopting.handle = get.handle;
	adopting.state = get.state;
	adopting.device = st.st_dev;
	adopting.inode = st.st_ino;
	if (st.st_nlink && !is_adopted(path))
		find_semaphore(&st, path);
	covered = mounts_cover(server.mounts, path);
	if (is_adopted(path) && (!covered || *end == 'c')) {
		reply[0] = covered ? VIEW_ADOPT_COPY : VIEW_ADOPT_PATH;
	} else if (S_ISDIR(st.st_mode) && is_adopted(path)) {
		/* A removed alias would be empty. Only a server's positions hold on all nodes. */
		reply[0] = mounts_share(server.mounts, path) && !(get.state & CTM_HOMEFS_LOCKED) ?
			   VIEW_ADOPT_PATH : VIEW_ADOPT_SERVED;
	} else if (unnamed) {
		reply[0] = VIEW_ADOPT_TMPFILE;
		choose_alias(path, covered);
		strrchr(path, '/')[1] = '\0';
		strcpy(adopting.alias, TMPFILE_NAME);
	} else {
		reply[0] = VIEW_ADOPT_ALIAS;
		choose_alias(path, covered);
	}
	return (int)strlen(reply);
}

/* The host knows the file by an alias. The next server needs its real name, if it has one. */
static int enter_aliased(int fd, struct fuse_entry_param *entry)
{
	struct node *named = node_enter_path(fd);
	int result = node_enter((int)checked(open(fd_path(fd), O_PATH | O_CLOEXEC)), NULL, NULL,
				entry);

	node_put(named, 1);
	return result;
}

bool adopt_lookup(struct node *parent, const char *name, struct fuse_entry_param *entry)
{
	struct ctm_homefs get = { .flags = CTM_HOMEFS_PATH, .handle = adopting.handle };
	struct stat st;
	int result;

	if (server.runs || strcmp(name, adopting.alias) ||
	    (strcmp(name, TMPFILE_NAME) &&
	     !fstatat(node_fd(parent), name, &st, AT_SYMLINK_NOFOLLOW)) ||
	    homefs_call(server.table, CTM_HOMEFS_GET, &get))
		return false;
	result = enter_aliased(get.fd, entry);
	close(get.fd);
	return !result;
}

bool adopt_open(struct node *node, struct fuse_file_info *info)
{
	static uint64_t last;

	if (server.runs || !adopting.handle || adopting.handle == last ||
	    node->device != adopting.device || node->by_ino.key != adopting.inode ||
	    node_fd(node) < 0)
		return false;
	last = adopting.handle;
	if (adopting.state & CTM_HOMEFS_HOLDS_LOCK)
		node_set_locked(node, true);
	enter_handle(node, adopting.handle, adopting.state, info, true);
	return true;
}

bool adopt_unlink(const char *name)
{
	if (server.runs || strcmp(name, adopting.alias))
		return false;
	memset(&adopting, 0, sizeof(adopting));
	return true;
}
