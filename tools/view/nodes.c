// SPDX-License-Identifier: GPL-2.0
/*
 * The inodes that the host's kernel knows.
 *
 * The host may remember millions, and a descriptor for each would also keep removed files on the
 * disk. A node therefore has a descriptor only while it is open or was used lately. Otherwise it is
 * found again by its parent and name. If another file is there by then, the request fails with
 * ESTALE, upon which the host's kernel looks the path up again.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "common/file_handle.h"
#include "common/io.h"
#include "common/trusted_path.h"
#include "core/fs_magic.h"
#include "server.h"

#define FILES_KEPT	256
#define FILE_KEPT_MS	1000
#define DIRS_KEPT	8192	/* without a time limit, so that they follow renames */
#define ENTERED_KEPT	4096	/* apart from those: any of these may be a working directory */
#define DEPTH_MAX	(PATH_MAX / 2)
#define STABLE_SECONDS	1.0
#define PROC_ROOT_INODE	1
#define FILEID_FUSE	0x81
#define NO_SYMFOLLOW	0x2000	/* ST_NOSYMFOLLOW */
#define NEVER_FORGOTTEN	(1ull << 62)

/* Nodes whose descriptor may be closed, least recently used first. */
struct lru {
	struct node *oldest, *newest;
	unsigned int count;
};

static struct map by_id, by_ino;
static struct lru files, directories, entered;

const char *format_fd_path(int fd, char path[32])
{
	snprintf(path, 32, "/proc/self/fd/%d", fd);
	return path;
}

/* ---- descriptors ---- */

static struct lru *lru_of(const struct node *node)
{
	return !S_ISDIR(node->mode) ? &files : node->held ? &entered : &directories;
}

static void lru_remove(struct node *node)
{
	struct lru *lru = lru_of(node);

	if (!node->older && lru->oldest != node)
		return;
	*(node->older ? &node->older->newer : &lru->oldest) = node->newer;
	*(node->newer ? &node->newer->older : &lru->newest) = node->older;
	node->older = NULL;
	node->newer = NULL;
	lru->count--;
}

static void note_use(struct node *node)
{
	struct lru *lru = lru_of(node);

	lru_remove(node);
	if (node->fd < 0 || node->files || (node->held && lru == &files) || !node->parent)
		return;
	node->used = now_ms();
	node->older = lru->newest;
	*(lru->newest ? &lru->newest->newer : &lru->oldest) = node;
	lru->newest = node;
	lru->count++;
}

void node_files_changed(struct node *node)
{
	note_use(node);
}

int node_hold(struct node *node)
{
	lru_remove(node);
	node->held = true;
	note_use(node);
	if (node->parent)
		node_report(node);
	return 0;
}

/* With the next reply, the host forgets the directory unless it is in use. */
static void ask_to_forget(const struct node *node)
{
	server.hint = (struct frame_head){
		.flags = FRAME_F_STALE, .node = node->by_id.key, .ino = node->by_ino.key,
	};
}

void node_note_entered(struct node *node)
{
	if (!S_ISDIR(node->mode) || node->held)
		return;
	node_hold(node);
	if (entered.count > ENTERED_KEPT / 2) {
		ask_to_forget(entered.oldest);
		note_use(entered.oldest);
	}
}

static void close_node(struct node *node)
{
	lru_remove(node);
	if (node->fd >= 0)
		close(node->fd);
	node->fd = -1;
}

bool nodes_trim(void)
{
	uint64_t now = now_ms();

	while (directories.count > DIRS_KEPT)
		close_node(directories.oldest);
	while (entered.count > ENTERED_KEPT)
		close_node(entered.oldest);
	while (files.count > FILES_KEPT ||
	       (files.oldest && now - files.oldest->used > FILE_KEPT_MS))
		close_node(files.oldest);
	return files.count;
}

void nodes_close_file(const struct stat *st)
{
	for (struct node *node = files.oldest, *next; node; node = next) {
		next = node->newer;
		if (S_ISDIR(st->st_mode) ||
		    (node->by_ino.key == st->st_ino && node->device == st->st_dev))
			close_node(node);
	}
}

/* ---- identity ---- */

static uint32_t hash_bytes(const void *bytes, size_t size)
{
	uint32_t hash = 0;

	for (size_t i = 0; i < size; i++)
		hash = (hash ^ ((const unsigned char *)bytes)[i]) * 16777619;	/* FNV-1a */
	return hash;
}

static void set_birth(struct statx *st, const void *bytes, size_t size)
{
	st->stx_btime = (struct statx_timestamp){ .tv_sec = hash_bytes(bytes, size) };
	st->stx_mask |= STATX_BTIME;
}

/*
 * NFS has no creation time that would tell a new file from a removed one with the same inode number.
 * A hash of the file handle stands in. The handles of FUSE do not last. There a link is known by
 * its target, which the host never reads again.
 */
static void invent_birth(int fd, const char *name, struct statx *st)
{
	union handle handle;
	char target[PATH_MAX];
	ssize_t length;

	if (!handle_get(fd, name, &handle) && handle.head.handle_type != FILEID_FUSE)
		set_birth(st, handle.head.f_handle, handle.head.handle_bytes);
	else if (S_ISLNK(st->stx_mode) && (length = readlinkat(fd, name, target, sizeof(target))) > 0)
		set_birth(st, target, (size_t)length);
}

static int get_statx(int fd, const char *name, struct statx *st)
{
	if (statx(fd, name, AT_EMPTY_PATH | AT_SYMLINK_NOFOLLOW,
		  STATX_BASIC_STATS | STATX_BTIME | STATX_MNT_ID, st))
		return -errno;
	if (!(st->stx_mask & STATX_BTIME))
		invent_birth(fd, name, st);
	return 0;
}

static int64_t birth_of(const struct statx *st)
{
	return st->stx_mask & STATX_BTIME ? statx_ns(st->stx_btime) : 0;
}

static dev_t device_of(const struct statx *st)
{
	return makedev(st->stx_dev_major, st->stx_dev_minor);
}

/* Device and mount numbers may change with a reboot. */
static bool is_same(const struct node *node, const struct statx *st)
{
	return node->by_ino.key == st->stx_ino && node->born_ns == birth_of(st) &&
	       !((node->mode ^ st->stx_mode) & S_IFMT) &&
	       (!node->device || (node->device == device_of(st) &&
				  (!S_ISDIR(node->mode) || node->mount == st->stx_mnt_id)));
}

void node_report(const struct node *node)
{
	char text[NAME_MAX + 16];
	size_t size = (size_t)sprintf(text, "%.*s", NAME_MAX, node->name ?: "") + 1;
	struct node_record *record;

	if (node->stamp && size < NAME_MAX - 32)
		size += (size_t)sprintf(text + size, "%u%ss%u", node->uid, node->mounted ? "m" : "",
					node->stamp) + 1;
	else if ((node->mounted || (S_ISDIR(node->mode) && node->uid && node->uid != server.owner)) &&
		 size < NAME_MAX - 16)
		size += (size_t)sprintf(text + size, "%u%s", node->uid, node->mounted ? "m" : "") + 1;
	record = (void *)link_send(&server.link, FRAME_NODE, node->by_id.key, NULL,
				   sizeof(*record) + size)->data;
	*record = (struct node_record){
		.parent = node->parent ? node->parent->by_id.key : 0, .ino = node->by_ino.key,
		.born_ns = node->born_ns, .type = node->mode & S_IFMT, .locked = node->locked,
		.mapped = node->mapped, .own = node->uid == server.owner,
		.held = (node->held ? NODE_HELD : 0) | (node->removed ? NODE_REMOVED : 0),
	};
	memcpy(record->name, text, size);
}

static bool is_mounted(const struct statx *st)
{
	return st->stx_attributes & STATX_ATTR_MOUNT_ROOT;
}

/* overlayfs changes the identity of a file when it is first written. Return true if it is new. */
static bool update_node(struct node *node, const struct statx *st)
{
	bool changed = !is_same(node, st);

	if (node->by_ino.key != st->stx_ino) {
		map_remove(&by_ino, &node->by_ino);
		map_add(&by_ino, &node->by_ino, st->stx_ino);
	}
	node->device = device_of(st);
	node->born_ns = birth_of(st);
	node->mount = st->stx_mnt_id;
	node->mode = st->stx_mode;
	node->uid = st->stx_uid;
	node->mounted = is_mounted(st);
	changed |= node->stamp;
	node->stamp = 0;
	return changed;
}

/* A FUSE server that has no inode numbers reports its node ids, which begin anew at each mount. */
static bool has_passing_number(int fd, const struct statx *st)
{
	union handle handle;
	uint32_t id[2];

	if (handle_get(fd, "", &handle) || handle.head.handle_type != FILEID_FUSE)
		return false;
	memcpy(id, handle.head.f_handle, sizeof(id));
	return st->stx_ino == ((uint64_t)id[0] << 32 | id[1]);
}

/* Return 0 unless @fd is a regular file with such a number. Cached times may not be the server's. */
static uint32_t stamp_of(int fd)
{
	struct statx st;

	if (statx(fd, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, STATX_BASIC_STATS, &st) ||
	    !S_ISREG(st.stx_mode) || !has_passing_number(fd, &st))
		return 0;
	return hash_bytes((uint64_t[]){ st.stx_size, (uint64_t)statx_ns(st.stx_mtime), st.stx_uid },
			  3 * sizeof(uint64_t)) | 1;
}

/* Another file can have got the old number. */
static bool is_as_stamped(const struct node *node, int fd)
{
	return !node->stamp || node->stamp == stamp_of(fd);
}

void node_stamp(struct node *node)
{
	node->stamp = node->born_ns || node->fd < 0 ? 0 : stamp_of(node->fd);
	if (node->stamp)
		node_report(node);
}

static bool has_name(const struct node *node, const struct node *parent, const char *name)
{
	return parent && node->parent == parent && !strcmp(node->name, name);
}

static bool descends_from(const struct node *node, const struct node *ancestor)
{
	while (node && node != ancestor)
		node = node->parent;
	return node;
}

/*
 * Find the node of @fd, whose attributes are @st. A FUSE server that joins several file systems can
 * give two files one inode number. Their handles differ, and last while the files are open.
 *
 * After renames at home, a directory can lie below one that the host still has below it. The host
 * would refuse that loop with ELOOP, so the directory gets a second node.
 */
static struct node *find_node(int fd, const struct statx *st, const struct node *parent,
			      const char *name)
{
	struct node *likely = NULL;
	union handle wanted, other;

	for (struct map_entry *entry = NULL; (entry = map_find(&by_ino, st->stx_ino, entry)); ) {
		struct node *node = container_of(entry, struct node, by_ino);
		bool named = has_name(node, parent, name);

		if (!is_same(node, st) || (!node->device && !named) ||
		    (S_ISDIR(node->mode) && descends_from(parent, node)))
			continue;
		if (node->born_ns || !node->device || handle_get(fd, "", &wanted))
			return node;
		if ((named && node->fd < 0) || handle_get(node_fd(node), "", &other))
			likely = named || !likely ? node : likely;
		else if (handle_equal(&wanted, &other))
			return node;
	}
	return likely;
}

bool node_has_namesake(const struct node *node)
{
	for (struct map_entry *entry = NULL; (entry = map_find(&by_ino, node->by_ino.key, entry)); ) {
		const struct node *other = container_of(entry, struct node, by_ino);

		if (S_ISDIR(other->mode) && other->device != node->device && (other->handle || other->files))
			return true;
	}
	return false;
}

static struct node *new_node(uint64_t id, uint64_t ino, mode_t mode)
{
	struct node *node = must_alloc(sizeof(*node));

	node->fd = -1;
	node->mode = mode;
	map_add(&by_id, &node->by_id, id);
	map_add(&by_ino, &node->by_ino, ino);
	return node;
}

struct node *node_of(uint64_t id)
{
	struct map_entry *entry = map_find(&by_id, id, NULL);

	return entry ? container_of(entry, struct node, by_id) : NULL;
}

void node_put(struct node *node, uint64_t count)
{
	while (node && (node->users -= count < node->users ? count : node->users) == 0) {
		struct node *parent = node->parent;

		link_send(&server.link, FRAME_NODE, node->by_id.key, NULL, 0);
		if (node->handle)
			homefs_call(server.table, CTM_HOMEFS_DROP,
				    &(struct ctm_homefs){ .handle = node->handle });
		close_node(node);
		map_remove(&by_id, &node->by_id);
		map_remove(&by_ino, &node->by_ino);
		free(node->name);
		free(node);
		node = parent;
		count = 1;
	}
}

/* Return true if the name is new. */
static bool set_name(struct node *node, struct node *parent, const char *name)
{
	struct node *old = node->parent;

	if (!parent || has_name(node, parent, name))
		return false;
	free(node->name);
	node->name = strcpy(must_alloc(strlen(name) + 1), name);
	node->parent = parent;
	parent->users++;
	node_put(old, 1);
	return true;
}

void node_set_locked(struct node *node, bool locked)
{
	if (node->locked == locked)
		return;
	node->locked = locked;
	node_report(node);
}

void node_set_mapped(struct node *node, bool mapped)
{
	if (node->mapped == mapped)
		return;
	node->mapped = mapped;
	node_report(node);
}

/* ---- finding a node again ---- */

static bool has_restored;	/* nodes of an earlier server */

static bool is_in_tmp(const struct node *node)
{
	while (node->parent && node->parent->parent)
		node = node->parent;
	return node->parent && !strcmp(node->name, "tmp");
}

/* On a disk, a directory keeps its identity. Another one of the same name must not pass for it. */
static bool is_lasting(const struct node *node, int fd, const struct statx *st)
{
	struct statfs fs;

	if (server.adopted || is_in_tmp(node) || fstatfs(fd, &fs))
		return false;
	if (fs.f_type == NFS_SUPER_MAGIC)	/* a newer kernel may report another birth time */
		return node->by_ino.key != st->stx_ino;
	return ctm_magic_is_lasting((uint32_t)fs.f_type);
}

/* After a boot, any user can take a name in a public directory. */
static bool is_taken(const struct node *parent, const struct statx *st)
{
	return st->stx_uid && st->stx_uid != server.owner && parent->mode & S_IWOTH;
}

/* Such a user can also mount FUSE there, whose server can claim any owner and identity. */
static bool is_forged(const struct node *parent, int fd, const struct statx *st)
{
	return parent->mode & S_IWOTH && is_mounted(st) && trusted_is_foreign(fd, server.owner);
}

/* Has another user's directory or link taken the place of a directory of the job's user? */
static bool is_impostor(const struct node *parent, const char *name, int fd, const struct statx *st)
{
	bool forged = has_restored && parent && is_forged(parent, fd, st);

	if (!has_restored || !parent || S_ISREG(st->stx_mode) || !(forged || is_taken(parent, st)))
		return false;
	for (struct map_entry *entry = NULL; (entry = map_next(&by_id, entry)); ) {
		const struct node *old = container_of(entry, struct node, by_id);

		if (!old->device && old->parent == parent && S_ISDIR(old->mode) &&
		    old->uid == server.owner && !strcmp(old->name, name) &&
		    (forged ? !old->mounted : !is_same(old, st)))
			return true;
	}
	return false;
}

/* FAT and sshfs renumber files at each mount. A newer kernel may know the real birth time on NFS. */
static bool is_renumbered(const struct node *node, int fd, const struct statx *st)
{
	struct statx before = *st;
	struct statfs fs;

	if (node->stamp)
		return true;
	if (!fstatfs(fd, &fs) && (fs.f_type == MSDOS_SUPER_MAGIC || fs.f_type == EXFAT_SUPER_MAGIC))
		before.stx_ino = node->by_ino.key;
	else
		invent_birth(fd, "", &before);
	return node->born_ns && is_same(node, &before);
}

/* A directory such as /tmp is made anew by each boot. An estate has copies of the files in /etc. */
static bool is_successor(const struct node *node, int fd, const struct statx *st)
{
	if (node->device || (node->mode ^ st->stx_mode) & S_IFMT)
		return false;
	if (!S_ISDIR(node->mode))
		return server.adopted ? device_of(st) == node_of(FUSE_ROOT_ID)->device :
					is_renumbered(node, fd, st);
	/* The job's output would lie below the file system once that is back. /tmp may have moved. */
	if (node->mounted && node->held && !is_mounted(st) && !server.adopted && !(st->stx_mode & S_ISVTX))
		return false;
	return !is_lasting(node, fd, st) && (st->stx_uid == node->uid || !is_taken(node->parent, st));
}

/*
 * Through a proc file system, the job could read and write the memory of this server. Only the root
 * directory is served, as a mount point.
 */
static bool is_forbidden(int fd, const struct statx *st, const struct node *parent)
{
	struct statfs fs;

	return !st->stx_dev_major && st->stx_ino != PROC_ROOT_INODE &&
	       (!parent || parent->device != device_of(st) ||
		parent->by_ino.key == PROC_ROOT_INODE) &&
	       !fstatfs(fd, &fs) && fs.f_type == PROC_SUPER_MAGIC;
}

static int open_by_name(struct node *node)
{
	/* O_DIRECTORY triggers an automount. */
	int flags = O_PATH | O_NOFOLLOW | O_CLOEXEC | (S_ISDIR(node->mode) ? O_DIRECTORY : 0), fd;
	struct statx st;
	bool unknown;

	if (node->removed)
		return -ESTALE;
	fd = openat(node->parent->fd, node->name, flags);
	if (fd < 0)
		return errno == ENOENT || errno == ENOTDIR ? -ESTALE : -errno;
	unknown = get_statx(fd, "", &st);
	node->unmounted |= !unknown && node->mounted && !is_mounted(&st) && !(st.stx_mode & S_ISVTX);
	if (unknown || !(is_same(node, &st) || is_successor(node, fd, &st)) || !is_as_stamped(node, fd) ||
	    is_forbidden(fd, &st, node->parent) || (!node->mounted && is_forged(node->parent, fd, &st))) {
		close(fd);
		return -ESTALE;
	}
	node->fd = fd;
	if (update_node(node, &st))
		node_report(node);
	note_use(node);
	return 0;
}

/* A directory above it was made anew while the node was down. The file may be the same. */
static int open_by_path(struct node *node)
{
	char path[PATH_MAX], *start = path + sizeof(path) - 1;
	struct statx st;
	int fd;

	*start = '\0';
	for (const struct node *step = node; step->by_id.key != FUSE_ROOT_ID; step = step->parent) {
		size_t length = step->parent ? strlen(step->name) : PATH_MAX;

		if (length >= (size_t)(start - path))
			return -ESTALE;
		start = (char *)memcpy(start - length, step->name, length) - 1;
		*start = '/';
	}
	/* A user's link could lead to the same file in the user's own mount namespace. */
	fd = (int)trusted_open(start, 0, O_PATH | O_NOFOLLOW | O_CLOEXEC, 0);
	if (fd >= 0 && !get_statx(fd, "", &st) && is_same(node, &st) && is_as_stamped(node, fd) &&
	    !trusted_is_squatted(fd, start, server.owner)) {
		node->fd = fd;
		update_node(node, &st);
		return 0;
	}
	close(fd);
	return -ESTALE;
}

/* A removed directory is empty and stays so. Any other such directory can therefore stand in. */
static int replace_removed(struct node *node)
{
	struct node *above = node->parent;
	unsigned int depth = 1;
	struct statx st;
	int fd;

	for (; above && above->removed; above = above->parent)
		depth++;
	fd = depth <= UCHAR_MAX ? node_fd(above) : -ESTALE;
	fd = fd < 0 ? fd : removed_make_directory(fd, depth);
	if (fd < 0 || get_statx(fd, "", &st)) {
		close(fd);
		return -ESTALE;
	}
	node->fd = fd;
	update_node(node, &st);
	node_report(node);
	return 0;
}

int node_fd(struct node *node)
{
	if (node && node->fd < 0 && node->removed && (node->files || node->held) &&
	    replace_removed(node)) {
		server.hint.flags |= FRAME_F_GONE;
		return -ESTALE;
	}
	for (unsigned int depth = 0; node && node->fd < 0; depth++) {
		struct node *closed = node;
		int result;

		while (closed->parent && closed->parent->fd < 0)
			closed = closed->parent;
		result = closed->parent && depth < DEPTH_MAX ? open_by_name(closed) : -ESTALE;
		if (result == -ESTALE && closed != node && !node->device)
			result = open_by_path(node);
		/* fstat(2) names no open file, and the kernel cannot look one up again. */
		if (result == -ESTALE && (node->files || node->held))
			server.hint.flags |= FRAME_F_GONE;
		if (result)
			return result;
	}
	if (!node)
		return -ESTALE;
	note_use(node);
	return node->fd;
}

int node_open(struct node *node, int flags)
{
	int path = node_fd(node);

	if (path < 0)
		return path;
	return server.uid ? reopen_as_owner(path, flags) :
			    (int)checked(open(fd_path(path), flags | O_CLOEXEC));
}

/* ---- attributes ---- */

static struct timespec to_timespec(struct statx_timestamp t)
{
	return (struct timespec){ t.tv_sec, t.tv_nsec };
}

/* Return the value of the sysctl fs.protected_@kind, or the strictest one if it cannot be read. */
static int protection_level(const char *kind)
{
	char path[48], digit = '2';
	int fd;

	snprintf(path, sizeof(path), "/proc/sys/fs/protected_%s", kind);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (read(fd, &digit, 1) != 1)
		digit = '2';
	close(fd);
	return digit - '0';
}

/*
 * statfs(2) costs a round trip on NFS, so the last answer lasts for a while. Some file servers follow
 * a link for it, so ask about its directory.
 */
static bool forbids_links(const struct node *link)
{
	const struct node *node = link->parent && link->parent->fd >= 0 ? link->parent : link;
	static struct { uint64_t mount, until; bool forbids; } last;
	struct statfs fs;

	if ((last.mount != node->mount || now_ms() >= last.until) && !fstatfs(node->fd, &fs)) {
		last.mount = node->mount;
		last.until = now_ms() + (uint64_t)(STABLE_SECONDS * 1000);
		last.forbids = fs.f_flags & NO_SYMFOLLOW;
	}
	return last.forbids;
}

/* Could a member lack the right to search this directory? Those of a privileged job differ. */
static bool may_be_closed(const struct node *node)
{
	if (server.uid)
		return faccessat(node->fd, ".", F_OK, AT_EACCESS) && errno == EACCES;
	return (node->mode & 0111) != 0111 ||
	       getxattr(fd_path(node->fd), "system.posix_acl_access", NULL, 0) > 0;
}

/* The rules are those of may_follow_link() and may_create_in_sticky() in Linux's fs/namei.c. */
static bool is_protected(const struct node *node)
{
	const struct node *parent = node->parent;

	if (S_ISDIR(node->mode))
		return may_be_closed(node);
	if (S_ISLNK(node->mode) && forbids_links(node))
		return true;
	if (!parent || !(parent->mode & S_ISVTX) || node->uid == parent->uid ||
	    node->uid == server.uid)
		return false;
	if (S_ISLNK(node->mode))
		return parent->mode & S_IWOTH && protection_level("symlinks");
	return (S_ISREG(node->mode) || S_ISFIFO(node->mode)) && parent->mode & (S_IWOTH | S_IWGRP) &&
	       protection_level(S_ISREG(node->mode) ? "regular" : "fifos") > !(parent->mode & S_IWOTH);
}

static void convert_stat(struct node *node, const struct statx *from, struct stat *to)
{
	dev_t known = server_device(device_of(from));
	uint64_t device = (uint64_t)major(known) << CTM_VIEW_MINOR_BITS | minor(known);

	if (!server.devices || minor(known) >> CTM_VIEW_MINOR_BITS ||
	    device >> (64 - CTM_VIEW_DEVICE_SHIFT))
		device = 0;
	if (S_ISREG(from->stx_mode))
		sizes_tell(node, (off_t)from->stx_size);
	node->generated &= !from->stx_size;
	/* One member could clear the mark, by another name, just before root's follows a link. */
	node->protected = is_protected(node) ||
			  (node->protected && !server.uid && !S_ISDIR(node->mode));
	*to = (struct stat){
		.st_ino = from->stx_ino, .st_mode = from->stx_mode, .st_nlink = from->stx_nlink,
		.st_uid = from->stx_uid, .st_gid = from->stx_gid, .st_size = (off_t)from->stx_size,
		.st_rdev = makedev(from->stx_rdev_major, from->stx_rdev_minor),
		.st_blksize = from->stx_blksize,
		.st_blocks = (blkcnt_t)(from->stx_blocks | device << CTM_VIEW_DEVICE_SHIFT |
					(S_ISDIR(node->mode) && node->mounted ? CTM_VIEW_MOUNTED : 0) |
					(node->two_mounts ? CTM_VIEW_TWO_MOUNTS : 0) |
					(node->generated ? CTM_VIEW_GENERATED : 0) |
					(node->protected ? CTM_VIEW_PROTECTED : 0)),
		.st_atim = to_timespec(from->stx_atime), .st_mtim = to_timespec(from->stx_mtime),
		.st_ctim = to_timespec(from->stx_ctime),
	};
}

int node_stat(struct node *node, struct stat *st)
{
	int fd = node_fd(node);
	struct statx now;
	int result = fd < 0 ? fd : get_statx(fd, "", &now);

	if (result)
		return result;
	if (update_node(node, &now))
		node_report(node);
	convert_stat(node, &now, st);
	return 0;
}

/*
 * The host need not ask for these at each step of a path, because a running system cannot replace
 * them. Root may replace any other name, and then tell the job so.
 */
static bool is_stable(const struct node *node, const struct node *parent, const char *name)
{
	static const char *const names[] = {
		"bin", "etc", "home", "lib", "lib64", "run", "sbin", "tmp", "usr", "var",
	};

	if (!server.uid || !(S_ISDIR(node->mode) || S_ISLNK(node->mode)) || !parent || !name ||
	    parent->by_id.key != FUSE_ROOT_ID)
		return false;
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (!strcmp(name, names[i]))
			return true;
	return false;
}

static bool have_other_rights(int fd, int other)
{
	struct statfs a, b;

	return !fstatfs(fd, &a) && !fstatfs(other, &b) && (a.f_flags ^ b.f_flags) & (ST_RDONLY | ST_NOEXEC);
}

/* FUSE admits only a task that has none but the mounter's ids. The server of a privileged job has root's. */
static bool is_closed_to_server(int fd)
{
	return !server.uid && server.owner && (uid_t)setfsuid((uid_t)-1) == server.owner &&
	       trusted_server(fd) == server.owner;
}

int node_enter(int fd, struct node *parent, const char *name, struct fuse_entry_param *entry)
{
	static bool told;
	struct node *node;
	struct statx st;
	bool created, other_mount;
	int result = fd < 0 ? fd : get_statx(fd, "", &st);

	if (result == -EACCES && fd >= 0 && is_closed_to_server(fd)) {
		log_warning("process %s ends as incomplete: with a privileged member, it cannot use its user's FUSE mounts on another node",
			    server.job);
		server.hint.flags |= FRAME_F_GONE;
	}
	if (!result && (is_forbidden(fd, &st, parent) || is_impostor(parent, name, fd, &st)))
		result = -EACCES;
	if (result == -ENOTCONN && server.adopted && !told) {
		told = true;
		log_info("process %s: it has looked for a path of its former home; it ends as incomplete if it needs one",
			 server.job);
	}
	if (result) {
		if (fd >= 0)
			close(fd);
		return result;
	}
	node = find_node(fd, &st, parent, name);
	created = !node;
	if (created)
		node = new_node(server.next_id++, st.stx_ino, st.stx_mode);
	node->users++;
	node->removed = false;
	other_mount = node->mount != st.stx_mnt_id;
	if (other_mount && S_ISREG(st.stx_mode) && node->fd >= 0 && have_other_rights(fd, node->fd))
		node->two_mounts = true;
	update_node(node, &st);
	/* An open that follows must get this one of the file's names. */
	if (!S_ISDIR(st.stx_mode) && (st.stx_nlink > 1 || !node->files || other_mount ||
				      (name && node->name && strcmp(name, node->name))))
		close_node(node);
	/* Without a time of birth, this may be a new directory with the number of a removed one. */
	if (S_ISDIR(st.stx_mode) && !node->born_ns && node->parent && !node->files)
		close_node(node);
	if (S_ISDIR(st.stx_mode) && parent && node->parent && node->parent != parent)
		ask_to_forget(node);
	if (node->fd < 0)
		node->fd = fd;
	else
		close(fd);
	if (set_name(node, parent, name) || created)
		node_report(node);
	note_use(node);
	*entry = (struct fuse_entry_param){
		.ino = node->by_id.key,
		.entry_timeout = is_stable(node, parent, name) ? STABLE_SECONDS : 0,
	};
	convert_stat(node, &st, &entry->attr);
	return 0;
}

void node_enter_vanished(mode_t type, struct fuse_entry_param *entry)
{
	struct node *node = new_node(server.next_id++, 0, type);

	node->users++;
	node_report(node);
	*entry = (struct fuse_entry_param){ .ino = node->by_id.key, .attr.st_mode = type };
}

void node_renamed(struct node *parent, const char *name)
{
	int fd = openat(node_fd(parent), name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	struct statx st;
	struct node *node = get_statx(fd, "", &st) ? NULL : find_node(fd, &st, parent, name);

	close(fd);
	if (node && set_name(node, parent, name))
		node_report(node);
}

struct node *node_enter_path(int fd)
{
	struct node *node = node_of(FUSE_ROOT_ID);
	char path[PATH_MAX] = "", *rest = path;
	struct fuse_entry_param entry;
	struct statx st, found;

	if (readlink(fd_path(fd), path, sizeof(path) - 1) < 0 || path[0] != '/' ||
	    get_statx(fd, "", &st) || get_statx(AT_FDCWD, path, &found) ||
	    st.stx_ino != found.stx_ino || device_of(&st) != device_of(&found))
		return NULL;
	node->users++;
	for (const char *name; node && (name = strtok_r(rest, "/", &rest)); ) {
		int result = node_enter((int)checked(openat(node_fd(node), name,
							    O_PATH | O_NOFOLLOW | O_CLOEXEC)),
					node, name, &entry);

		node_put(node, 1);
		node = result ? NULL : node_of(entry.ino);
	}
	return node;
}

/* This asks no file system, whose server might not answer. */
static bool has_moved(const struct node *node)
{
	char path[PATH_MAX] = "", parent[PATH_MAX] = "";
	size_t length;

	if (!node || node->fd < 0 || !node->parent || node->parent->fd < 0 ||
	    readlink(fd_path(node->fd), path, sizeof(path) - 1) < 0 ||
	    readlink(fd_path(node->parent->fd), parent, sizeof(parent) - 1) < 0)
		return false;
	length = strcmp(parent, "/") ? strlen(parent) : 0;
	return strncmp(path, parent, length) || path[length] != '/' ||
	       strcmp(path + length + 1, node->name);
}

/* The name that was looked up last may be a hard link that is gone, unlike that of an open file. */
static void find_name(struct node *node)
{
	const struct file *first = node->files;		/* without one, @node may go meanwhile */
	struct node *found = node_enter_path(node->fd);

	for (const struct file *file = first; !found && file; file = file->next) {
		int fd = file_fd(file);

		found = fd < 0 ? NULL : node_enter_path(fd);
		close(fd);
	}
	node_put(found, 1);
}

static void follow_rename(struct node *node)
{
	char reply[CTM_VIEW_PATH_AT + PATH_MAX];

	node->removed = S_ISDIR(node->mode) && file_path(node->fd, reply) > 0 &&
			reply[CTM_VIEW_PATH_AT - 1];
	if (node->removed)
		node_report(node);
	else
		find_name(node);
}

void nodes_follow_renames(void)
{
	uint64_t *ids = must_alloc((by_id.count + 1) * sizeof(*ids));
	size_t count = 0;

	for (struct map_entry *entry = NULL; (entry = map_next(&by_id, entry)); )
		ids[count++] = entry->key;
	for (size_t i = 0; i < count; i++)
		if (has_moved(node_of(ids[i])))
			follow_rename(node_of(ids[i]));
	free(ids);
}

/* ---- startup ---- */

int nodes_init(void)
{
	struct node *root = new_node(FUSE_ROOT_ID, 0, S_IFDIR);
	struct statx st;

	root->users = NEVER_FORGOTTEN;
	root->fd = open("/", O_PATH | O_CLOEXEC);
	if (root->fd < 0 || get_statx(root->fd, "", &st))
		return -errno;
	update_node(root, &st);
	return 0;
}

void node_restore(uint64_t id, const struct node_record *record, size_t size)
{
	struct node *node;

	if (size <= sizeof(*record) || ((const char *)record)[size - 1] || node_of(id))
		return;
	node = new_node(id, record->ino, record->type);
	has_restored = true;
	node->users = NEVER_FORGOTTEN;		/* the count of its lookups is lost */
	node->born_ns = record->born_ns;
	node->locked = record->locked;
	node->mapped = record->mapped;
	node->held = record->held & NODE_HELD;
	node->removed = record->held & NODE_REMOVED;
	node->uid = record->own ? server.owner : (uid_t)-1;
	if (sizeof(*record) + strlen(record->name) + 1 < size) {
		char *rest;

		node->uid = (uid_t)strtoul(strchr(record->name, '\0') + 1, &rest, 10);
		node->mounted = *rest == 'm';
		rest += node->mounted;
		node->stamp = *rest == 's' ? (uint32_t)strtoul(rest + 1, NULL, 10) : 0;
	}
	node->stale = true;
	node->name = strcpy(must_alloc(size), record->name);
	node->mount = record->parent;		/* until nodes_connect() */
}

/*
 * Only a descriptor follows a later rename, as of the working directory. And in an estate,
 * directories have other inode numbers. A lookup must still find the old node, or the host's kernel
 * would detach what is mounted on it.
 */
static void find_directories(void)
{
	for (struct map_entry *entry = NULL; (entry = map_next(&by_id, entry)); ) {
		struct node *node = container_of(entry, struct node, by_id);

		if (S_ISDIR(node->mode) || node->held)
			node_fd(node);
	}
}

void nodes_connect(void)
{
	for (struct map_entry *entry = NULL; (entry = map_next(&by_id, entry)); ) {
		struct node *node = container_of(entry, struct node, by_id);
		struct node *parent = node->device ? NULL : node_of(node->mount);

		if (parent && !descends_from(parent, node))
			node->parent = parent;
	}
	find_directories();
}

bool nodes_lack_mount(void)
{
	for (struct map_entry *entry = NULL; (entry = map_next(&by_id, entry)); ) {
		const struct node *node = container_of(entry, struct node, by_id);

		if (!S_ISDIR(node->mode) || !node->held || node->device)
			continue;
		while (node && !node->unmounted)
			node = node->parent;
		if (node) {
			log_warning("process %s has lost a directory: \"%s\" is not mounted", server.job,
				    node->name);
			return true;
		}
	}
	return false;
}
