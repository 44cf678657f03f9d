// SPDX-License-Identifier: GPL-2.0
/*
 * The FUSE operations on names and attributes. Each is one system call with the job's credentials,
 * so this kernel decides about permissions, quota and errors.
 */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/fuse.h>
#include <stdio.h>
#include <string.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "common/io.h"
#include "server.h"

#define SMALL_BLOCKS	512	/* of 512 bytes */
#define AHEAD_MAX	8

long checked(long result)
{
	return result < 0 ? -errno : result;
}

void reply_result(fuse_req_t req, long result)
{
	/* ENOSYS would make the host's kernel stop sending the request, for all file systems. */
	fuse_reply_err(req, result == -ENOSYS ? EOPNOTSUPP : result < 0 ? (int)-result : 0);
}

/* Return the descriptor of a node, or reply with an error and return a negative number. */
static int fd_or_reply(fuse_req_t req, fuse_ino_t id)
{
	int fd = node_fd(node_of(id));

	if (fd < 0)
		reply_result(req, fd);
	return fd;
}

static void do_init(void *data, struct fuse_conn_info *conn)
{
	const unsigned int wanted =
		FUSE_CAP_ASYNC_READ | FUSE_CAP_POSIX_LOCKS | FUSE_CAP_FLOCK_LOCKS |
		FUSE_CAP_ATOMIC_O_TRUNC | FUSE_CAP_DONT_MASK | FUSE_CAP_IOCTL_DIR |
		FUSE_CAP_AUTO_INVAL_DATA | FUSE_CAP_PARALLEL_DIROPS | FUSE_CAP_CACHE_SYMLINKS;

	(void)data;
	conn->want = conn->capable & wanted;
	conn->max_write = FRAME_DATA_MAX;
	conn->max_background = BACKGROUND_MAX;
}

/* ---- names ---- */

/* O_DIRECTORY triggers an automount. Without it, the job would see an empty directory. */
static int open_name(int directory, const char *name)
{
	int fd = openat(directory, name, O_PATH | O_NOFOLLOW | O_CLOEXEC | O_DIRECTORY);

	if (fd < 0 && errno == ENOTDIR)
		fd = openat(directory, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
	return (int)checked(fd);
}

static int look_up(struct node *directory, const char *name, struct fuse_entry_param *entry)
{
	int fd = node_fd(directory);

	if (fd >= 0)
		fd = open_name(fd, name);
	return node_enter(fd, directory, name, entry);
}

/* Reply to a request that has made @name in @parent, unless @result is an error. */
static void reply_made(fuse_req_t req, long result, fuse_ino_t parent, const char *name,
		       mode_t type)
{
	struct fuse_entry_param entry;

	if (result) {
		reply_result(req, result);
		return;
	}
	/* Another program may have taken the name away already, or used it again. */
	result = look_up(node_of(parent), name, &entry);
	if (!result && (entry.attr.st_mode & S_IFMT) != type)
		node_put(node_of(entry.ino), 1);
	if (result || (entry.attr.st_mode & S_IFMT) != type)
		node_enter_vanished(type, &entry);
	fuse_reply_entry(req, &entry);
}

/* Return the name by which the path probably goes on from @node, or NULL. */
static const char *next_step(const struct node *node)
{
	const struct node *likely = node_of(node->likely);
	const char *name;

	if (!server.rest)
		return likely && likely->parent == node ? likely->name : NULL;
	do
		name = strtok_r(NULL, "/", &server.rest);
	while (name && !strcmp(name, "."));
	return name && strcmp(name, "..") && strlen(name) <= NAME_MAX ? name : NULL;
}

/* Look up the next steps of the path, and send the results. */
static void look_ahead(fuse_req_t req, struct node *node)
{
	for (unsigned int i = 0; i < AHEAD_MAX && node && S_ISDIR(node->mode); i++) {
		char name[NAME_MAX + 1], found[sizeof(struct fuse_direntplus) + NAME_MAX + 8];
		struct fuse_entry_param entry = { 0 };
		const char *next = next_step(node);
		int result;

		if (!next || hung_would_wait(node, next))
			return;
		snprintf(name, sizeof(name), "%s", next);
		result = look_up(node, name, &entry);
		if (!server.rest || S_ISDIR(entry.attr.st_mode))
			node->likely = entry.ino;
		if (result && result != -ENOENT)
			return;
		if (result)
			sync_note_missed(node, name);
		link_send(&server.link, FRAME_AHEAD, node->by_id.key, found,
			  fuse_add_direntry_plus(req, found, sizeof(found), name, &entry, 0));
		node = node_of(entry.ino);
		sync_note_found(node);
	}
}

static void do_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	struct node *directory = node_of(parent);
	struct fuse_entry_param entry;
	int result = adopt_lookup(directory, name, &entry) ? 0 : look_up(directory, name, &entry);

	if (result == -ENOENT)
		sync_note_missed(directory, name);
	if (result) {
		reply_result(req, result);
		return;
	}
	sync_note_found(node_of(entry.ino));
	if (directory && S_ISDIR(entry.attr.st_mode) && server.runs) {
		directory->likely = entry.ino;
		look_ahead(req, node_of(entry.ino));
	}
	fuse_reply_entry(req, &entry);
}

static void do_forget(fuse_req_t req, fuse_ino_t id, uint64_t count)
{
	node_put(node_of(id), count);
	fuse_reply_none(req);
}

static void do_mknod(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode, dev_t device)
{
	int fd = fd_or_reply(req, parent);

	umask(fuse_req_ctx(req)->umask);
	if (fd >= 0)
		reply_made(req, checked(mknodat(fd, name, mode, device)), parent, name,
			   mode & S_IFMT);
}

static void do_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode)
{
	int fd = fd_or_reply(req, parent);

	umask(fuse_req_ctx(req)->umask);
	if (fd >= 0)
		reply_made(req, checked(mkdirat(fd, name, mode)), parent, name, S_IFDIR);
}

static void do_symlink(fuse_req_t req, const char *target, fuse_ino_t parent, const char *name)
{
	int fd = fd_or_reply(req, parent);

	if (fd >= 0)
		reply_made(req, checked(symlinkat(target, fd, name)), parent, name, S_IFLNK);
}

static void do_link(fuse_req_t req, fuse_ino_t id, fuse_ino_t parent, const char *name)
{
	int from = fd_or_reply(req, id), to = from < 0 ? from : fd_or_reply(req, parent);
	struct fuse_entry_param entry = { .ino = id };
	long result;

	if (to < 0)
		return;
	node_of(id)->gets_name = true;		/* a reader may open it at once */
	files_update_guard(node_of(id));
	node_of(id)->gets_name = false;
	result = checked(linkat(AT_FDCWD, fd_path(from), to, name, AT_SYMLINK_FOLLOW));
	node_stat(node_of(id), &entry.attr);	/* overlayfs may have given it a new identity */
	files_update_guard(node_of(id));
	if (result) {
		reply_result(req, result);
		return;
	}
	/* The reader of a spool may have taken the new name away already. */
	if (look_up(node_of(parent), name, &entry))
		node_of(id)->users++;
	fuse_reply_entry(req, &entry);
}

/*
 * Another task may have looked the file up, and be about to open it. So it stays until the host
 * forgets it, unless its room is worth having at once. A name that is @replaced never ceases to
 * exist, so that open must not fail.
 */
static void prepare_removal(int directory, const char *name, bool replaced)
{
	struct stat st;

	if (!fstatat(directory, name, &st, AT_SYMLINK_NOFOLLOW) &&
	    (!is_local(directory) ||
	     (!replaced && S_ISREG(st.st_mode) && st.st_blocks > SMALL_BLOCKS)))
		nodes_close_file(&st);
}

static void remove_name(fuse_req_t req, fuse_ino_t parent, const char *name, int flags)
{
	int fd = fd_or_reply(req, parent), held;

	if (fd < 0)
		return;
	prepare_removal(fd, name, false);
	held = sync_begin_removal(fd, name);
	reply_result(req, adopt_unlink(name) ? 0 : checked(unlinkat(fd, name, flags)));
	sync_end_removal(held);
}

static void do_unlink(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	remove_name(req, parent, name, 0);
}

static void do_rmdir(fuse_req_t req, fuse_ino_t parent, const char *name)
{
	remove_name(req, parent, name, AT_REMOVEDIR);
}

static void do_rename(fuse_req_t req, fuse_ino_t parent, const char *name, fuse_ino_t new_parent,
		      const char *new_name, unsigned int flags)
{
	int from = fd_or_reply(req, parent), to = from < 0 ? from : fd_or_reply(req, new_parent);
	long result;
	int held;

	if (to < 0)
		return;
	prepare_removal(to, new_name, true);
	held = sync_begin_removal(to, new_name);
	result = checked(renameat2(from, name, to, new_name, flags));
	sync_end_removal(held);
	if (!result) {
		sync_note_renamed(to, new_name);
		node_renamed(node_of(new_parent), new_name);
	}
	if (!result && flags & RENAME_EXCHANGE)
		node_renamed(node_of(parent), name);
	reply_result(req, result);
}

static void do_readlink(fuse_req_t req, fuse_ino_t id)
{
	int fd = fd_or_reply(req, id);
	char target[PATH_MAX];
	long length;

	if (fd < 0)
		return;
	length = checked(readlinkat(fd, "", target, sizeof(target) - 1));
	if (length < 0) {
		reply_result(req, length);
		return;
	}
	target[length] = '\0';
	fuse_reply_readlink(req, target);
}

/* ---- attributes ---- */

static void reply_attributes(fuse_req_t req, long result, struct node *node)
{
	struct stat st;

	if (!result)
		result = node_stat(node, &st);
	if (result) {
		reply_result(req, result);
		return;
	}
	fuse_reply_attr(req, &st, 0);
}

/* The host ends each read at the size, which many FUSE servers give as 0. */
static bool is_generated(const struct file *file)
{
	int fd = file_fd(file);
	struct stat before, after;
	bool generated;
	long got;

	if (fd < 0)
		return false;
	got = fstat(fd, &before) || before.st_size ? 0 : checked(pread(fd, &(char){ 0 }, 1, 0));
	generated = (got > 0 || got == -ESPIPE) && !fstat(fd, &after) && !after.st_size;
	close(fd);
	return generated;
}

static void do_getattr(fuse_req_t req, fuse_ino_t id, struct fuse_file_info *info)
{
	struct node *node = node_of(id);
	struct file *file = info ? file_of(info->fh) : NULL;

	if (file_report_lost(file)) {
		reply_result(req, -EIO);
		return;
	}
	/* The host names the open file if it is about to read. */
	if (file && !node->size && !node->generated && S_ISREG(node->mode))
		node->generated = is_generated(file);
	if (file)
		files_hint(node, PAGES_VALIDATE);
	reply_attributes(req, 0, node);
}

static long set_size(int path_fd, struct fuse_file_info *info, off_t size)
{
	int fd = info ? file_fd(file_of(info->fh)) : -1;
	long result;

	if (!info)
		return checked(truncate(fd_path(path_fd), size));
	if (fd < 0)
		return fd;
	file_set_dirty(file_of(info->fh), true);
	result = checked(ftruncate(fd, size));
	close(fd);
	return result;
}

static struct timespec choose_time(int valid, int set, int now, struct timespec t)
{
	return valid & now ? (struct timespec){ .tv_nsec = UTIME_NOW } :
	       valid & set ? t : (struct timespec){ .tv_nsec = UTIME_OMIT };
}

static void do_setattr(fuse_req_t req, fuse_ino_t id, struct stat *to, int valid,
		       struct fuse_file_info *info)
{
	const struct timespec times[2] = {
		choose_time(valid, FUSE_SET_ATTR_ATIME, FUSE_SET_ATTR_ATIME_NOW, to->st_atim),
		choose_time(valid, FUSE_SET_ATTR_MTIME, FUSE_SET_ATTR_MTIME_NOW, to->st_mtim),
	};
	int fd = fd_or_reply(req, id);
	long result = 0;

	if (fd < 0)
		return;
	if (valid & (FUSE_SET_ATTR_UID | FUSE_SET_ATTR_GID))
		result = checked(fchownat(
			fd, "", valid & FUSE_SET_ATTR_UID ? to->st_uid : (uid_t)-1,
			valid & FUSE_SET_ATTR_GID ? to->st_gid : (gid_t)-1, AT_EMPTY_PATH));
	if (!result && valid & FUSE_SET_ATTR_MODE)
		result = checked(chmod(fd_path(fd), to->st_mode));
	/* A new size sets the times too, for which the job need not own the file. */
	if (!result && valid & FUSE_SET_ATTR_SIZE)
		result = set_size(fd, info, to->st_size);
	else if (!result && valid & (FUSE_SET_ATTR_ATIME | FUSE_SET_ATTR_MTIME))
		result = checked(utimensat(AT_FDCWD, fd_path(fd), times, 0));
	if (!result && valid & FUSE_SET_ATTR_SIZE)
		sizes_empty(node_of(id));
	reply_attributes(req, result, node_of(id));
}

static void do_access(fuse_req_t req, fuse_ino_t id, int mask)
{
	int fd = fd_or_reply(req, id);

	if (fd >= 0 && mask == X_OK)		/* chdir(2) asks this */
		node_note_entered(node_of(id));
	if (fd >= 0)
		reply_result(req, checked(faccessat(AT_FDCWD, fd_path(fd), mask, AT_EACCESS)));
}

static void do_statfs(fuse_req_t req, fuse_ino_t id)
{
	int fd = fd_or_reply(req, id);
	struct statvfs fs;

	if (fd < 0)
		return;
	if (fstatvfs(fd, &fs))
		reply_result(req, -errno);
	else
		fuse_reply_statfs(req, &fs);
}

/* ---- extended attributes ---- */

static char value[XATTR_SIZE_MAX];

static void reply_value(fuse_req_t req, long length, size_t room)
{
	if (length < 0 || (room && (size_t)length > room))
		reply_result(req, length < 0 ? length : -ERANGE);
	else if (room)
		fuse_reply_buf(req, value, (size_t)length);
	else
		fuse_reply_xattr(req, (size_t)length);
}

static void call_sync(struct slow_call *slow)
{
	sync();
	slow->result = slow->argument ? sync_take_error() : 0;
}

static void reply_sync(struct slow_call *slow)
{
	sync_note_all(slow->mark);
	reply_value(slow->req, slow->result, slow->argument);
}

/* The node has the name that was looked up last, which may be another link than the open one. */
static int find_path(struct node *node, int path_fd)
{
	int fd = S_ISREG(node->mode) && node->files ? file_fd(node->files) : -1;
	int result = file_path(fd < 0 ? path_fd : fd, value);

	close(fd);
	return result > 0 && S_ISDIR(node->mode) ? files_keep_directory(node, value, result) : result;
}

static int find_link(const struct node *node, uint64_t hash)
{
	char path[PATH_MAX + 1], *suffix;

	for (const struct file *file = node->files; file; file = file->next) {
		int fd = file_fd(file), result = fd < 0 ? fd : file_path(fd, value);

		close(fd);
		if (result <= CTM_VIEW_PATH_AT)
			continue;
		snprintf(path, sizeof(path), "%.*s", result - CTM_VIEW_PATH_AT, value + CTM_VIEW_PATH_AT);
		if (ctm_view_path_hash(path) == hash)
			return result;
		suffix = strrchr(path, ' ');
		if (!suffix || strcmp(suffix, DELETED))
			continue;
		*suffix = '\0';		/* this link is gone, but the file has another */
		if (ctm_view_path_hash(path) == hash)
			return result;
	}
	return -ENOENT;
}

static long find_birth(int fd)
{
	struct statx st;
	int64_t ns;

	if (statx(fd, "", AT_EMPTY_PATH, STATX_BTIME, &st) || !(st.stx_mask & STATX_BTIME))
		return 0;
	ns = statx_ns(st.stx_btime);
	memcpy(value, &ns, sizeof(ns));
	return sizeof(ns);
}

static long describe_file_system(int fd)
{
	struct statfs fs;

	if (fstatfs(fd, &fs))
		return -errno;
	memcpy(value, &fs, sizeof(fs));
	return sizeof(fs);
}

static void do_getxattr(fuse_req_t req, fuse_ino_t id, const char *name, size_t room)
{
	int fd = fd_or_reply(req, id);
	unsigned long long hash;

	if (fd < 0)
		return;
	if (!server.runs && !server.has_run && !strncmp(name, VIEW_ADOPT, strlen(VIEW_ADOPT)))
		reply_value(req, adopt_begin(name + strlen(VIEW_ADOPT), value), room);
	else if (!strcmp(name, CTM_VIEW_XATTR_PATH))
		reply_value(req, find_path(node_of(id), fd), room);
	else if (sscanf(name, CTM_VIEW_XATTR_LINK "%llx", &hash) == 1)
		reply_value(req, find_link(node_of(id), hash), room);
	else if (!strcmp(name, CTM_VIEW_XATTR_MAP))
		reply_value(req, files_map(node_of(id)), room);
	else if (!strcmp(name, CTM_VIEW_XATTR_BIRTH))
		reply_value(req, find_birth(fd), room);
	else if (!strncmp(name, CTM_VIEW_XATTR_FORMAT, strlen(CTM_VIEW_XATTR_FORMAT)))
		reply_value(req, formats_find(name + strlen(CTM_VIEW_XATTR_FORMAT)), room);
	else if (!strcmp(name, CTM_VIEW_XATTR_CLOSED))
		reply_value(req, 0, room);
	else if (!strcmp(name, CTM_VIEW_XATTR_HOLD))
		reply_value(req, node_hold(node_of(id)), room);
	else if (!strcmp(name, CTM_VIEW_XATTR_STATFS))
		reply_value(req, describe_file_system(fd), room);
	else if (!strcmp(name, CTM_VIEW_XATTR_SYNC))
		slow_start(&(struct slow_call){ call_sync, reply_sync, req, node_of(id),
						.argument = room, .mark = sync_mark() });
	else
		reply_value(req, checked(getxattr(fd_path(fd), name, value, sizeof(value))), room);
}

static void do_listxattr(fuse_req_t req, fuse_ino_t id, size_t room)
{
	int fd = fd_or_reply(req, id);

	if (fd >= 0)
		reply_value(req, checked(listxattr(fd_path(fd), value, sizeof(value))), room);
}

static void do_setxattr(fuse_req_t req, fuse_ino_t id, const char *name, const char *data,
			size_t size, int flags)
{
	int fd = fd_or_reply(req, id);

	if (fd >= 0)
		reply_result(req, checked(setxattr(fd_path(fd), name, data, size, flags)));
}

static void do_removexattr(fuse_req_t req, fuse_ino_t id, const char *name)
{
	int fd = fd_or_reply(req, id);

	if (fd >= 0)
		reply_result(req, checked(removexattr(fd_path(fd), name)));
}

void ops_fill(struct fuse_lowlevel_ops *ops)
{
	ops->init = do_init;
	ops->lookup = do_lookup;
	ops->forget = do_forget;
	ops->mknod = do_mknod;
	ops->mkdir = do_mkdir;
	ops->symlink = do_symlink;
	ops->link = do_link;
	ops->unlink = do_unlink;
	ops->rmdir = do_rmdir;
	ops->rename = do_rename;
	ops->readlink = do_readlink;
	ops->getattr = do_getattr;
	ops->setattr = do_setattr;
	ops->access = do_access;
	ops->statfs = do_statfs;
	ops->getxattr = do_getxattr;
	ops->listxattr = do_listxattr;
	ops->setxattr = do_setxattr;
	ops->removexattr = do_removexattr;
}
