// SPDX-License-Identifier: GPL-2.0
/*
 * The FUSE operations on open files and directories.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <unistd.h>

#include "common/fdinfo.h"
#include "server.h"

/* The others would make no sense for the path in /proc. O_DIRECT lasts only until match_flags(). */
#define FLAGS_PASSED \
	(O_ACCMODE | O_APPEND | O_TRUNC | O_SYNC | O_DSYNC | O_NOATIME | O_DIRECTORY | O_DIRECT)

static char buffer[FRAME_DATA_MAX] __attribute__((aligned(4096)));

/* Return a descriptor for the request's file, or reply with an error and return -errno. */
static int fd_or_reply(fuse_req_t req, const struct fuse_file_info *info)
{
	const struct file *file = file_of(info->fh);
	int fd = file_report_lost(file) ? -EIO : file_fd(file);

	if (fd < 0)
		reply_result(req, fd);
	return fd;
}

/* ---- opening and closing ---- */

/* Return a stand-in for the program. O_WRONLY keeps its contents out of the host's cache. */
static int open_unreadable(struct fuse_file_info *info)
{
	int fd = (int)checked(memfd_create("unreadable", MFD_CLOEXEC));

	info->flags = O_WRONLY;
	if (fd < 0 || write(fd, CTM_VIEW_UNREADABLE, sizeof(CTM_VIEW_UNREADABLE)) > 0)
		return fd;
	close(fd);
	return -EACCES;
}

/* Without @wait, another program's lease gives -EAGAIN. */
static int open_again(int path_fd, int flags, bool wait)
{
	int passed = (flags & FLAGS_PASSED) | O_CLOEXEC;
	int fd = (int)checked(open(fd_path(path_fd), passed | (wait ? 0 : O_NONBLOCK)));

	if (fd >= 0 && !wait)
		fcntl(fd, F_SETFL, passed);
	return fd;
}

static int open_node(struct node *node, struct fuse_file_info *info)
{
	int fd = node_fd(node);

	if (fd < 0)
		return fd;
	if (!S_ISREG(node->mode) && !S_ISDIR(node->mode))
		return -ESTALE;
	if (info->flags & OPEN_FOR_EXEC && faccessat(AT_FDCWD, fd_path(fd), X_OK, AT_EACCESS))
		return -errno;
	fd = open_again(fd, info->flags, false);
	if (fd == -EACCES && info->flags & OPEN_FOR_EXEC)
		fd = open_unreadable(info);
	return file_enter(node, fd, info);
}

static void reply_open(fuse_req_t req, int result, const struct fuse_file_info *info)
{
	if (result)
		reply_result(req, result);
	else
		fuse_reply_open(req, info);
}

static void call_open(struct slow_call *o)
{
	o->result = open_again(o->fd, o->info.flags, !(o->info.flags & O_NONBLOCK));
	close(o->fd);
}

static void finish_opening(struct slow_call *o)
{
	/* The node may have lost its descriptor during the wait, and then its name. */
	if (o->result >= 0 && o->node->fd < 0)
		o->node->fd = open(fd_path(o->result), O_PATH | O_CLOEXEC);
	if (o->result >= 0 && o->info.flags & O_TRUNC) {
		sync_note_written(o->node);
		sync_note_change(o->node);
	}
	reply_open(o->req, file_enter(o->node, o->result, &o->info), &o->info);
}

bool file_ops_is_opening(const struct node *node)
{
	return slow_is_running(call_open, node);
}

/*
 * The open may wait for a lease, or for the guard of another server, which may itself be waiting
 * for a guard of this one. Return false if it has not been started.
 */
static bool open_aside(fuse_req_t req, struct node *node, const struct fuse_file_info *info)
{
	int fd = dup(node_fd(node));

	if (fd >= 0)
		slow_start(&(struct slow_call){ call_open, finish_opening, req, node, *info, .fd = fd,
						.waits = true });
	return fd >= 0;
}

static void do_open(fuse_req_t req, fuse_ino_t id, struct fuse_file_info *info)
{
	struct node *node = node_of(id);
	int result;

	if (node && adopt_open(node, info))
		result = 0;
	else if (node && node->two_mounts && info->flags & (O_ACCMODE | O_TRUNC | OPEN_FOR_EXEC))
		result = -ESTALE;	/* the host looks it up again, and then sees the mark */
	else if (files_guarded() && node && S_ISREG(node->mode) && !(info->flags & OPEN_FOR_EXEC) &&
		 open_aside(req, node, info))
		return;
	else
		result = open_node(node, info);
	if (result != -EAGAIN || info->flags & O_NONBLOCK || !open_aside(req, node, info))
		reply_open(req, result, info);
}

/* Return a descriptor for a file that the host has not found, or -errno. */
static int create_file(struct node *parent, const char *name, int flags, mode_t mode)
{
	int passed = (flags & FLAGS_PASSED & ~O_DIRECTORY) | O_CLOEXEC, dir = node_fd(parent), fd;
	struct stat st;

	if (dir < 0)
		return dir;
	if (!strcmp(name, TMPFILE_NAME))
		return (int)checked(openat(dir, ".", passed | O_TMPFILE | (flags & O_EXCL), mode));
	fd = (int)checked(openat(dir, name, passed | O_CREAT | O_EXCL, mode));
	if (fd != -EEXIST || flags & O_EXCL)
		return fd;
	/*
	 * Another process has created it since the host looked. The host starts over upon ESTALE, but
	 * only once, so use that only for what is not a regular file.
	 */
	if (!fstatat(dir, name, &st, AT_SYMLINK_NOFOLLOW) && !S_ISREG(st.st_mode))
		return -ESTALE;
	fd = (int)checked(openat(dir, name, passed | O_CREAT | O_NOFOLLOW | O_NONBLOCK, mode));
	if (fd < 0)
		return fd == -ELOOP || fd == -EAGAIN || fd == -ENXIO ? -ESTALE : fd;
	if (!fstat(fd, &st) && S_ISREG(st.st_mode) && !fcntl(fd, F_SETFL, passed))
		return fd;
	close(fd);
	return -ESTALE;
}

static void do_create(fuse_req_t req, fuse_ino_t id, const char *name, mode_t mode,
		      struct fuse_file_info *info)
{
	struct node *parent = node_of(id);
	struct fuse_entry_param entry;
	int fd, result;

	if (adopt_lookup(parent, name, &entry) && adopt_open(node_of(entry.ino), info)) {
		fuse_reply_create(req, &entry, info);
		return;
	}
	umask(fuse_req_ctx(req)->umask);
	fd = create_file(parent, name, info->flags, mode);
	if (fd < 0) {
		reply_result(req, fd);
		return;
	}
	result = node_enter((int)checked(open(fd_path(fd), O_PATH | O_CLOEXEC)),
			    strcmp(name, TMPFILE_NAME) ? parent : NULL, name, &entry);
	if (result) {
		close(fd);
	} else {
		result = file_enter(node_of(entry.ino), fd, info);
		if (result)
			node_put(node_of(entry.ino), 1);
	}
	if (result)
		reply_result(req, result);
	else
		fuse_reply_create(req, &entry, info);
}

static void do_release(fuse_req_t req, fuse_ino_t id, struct fuse_file_info *info)
{
	struct file *file = file_of(info->fh);

	(void)id;
	if (file && !(info->flags & RELEASE_MOVED))
		file_unassign(file);
	if (file)
		file_release(file);
	reply_result(req, 0);
}

/* ---- data ---- */

/* The job may have changed the flags with F_SETFL, or opened the file at home with O_DIRECT. */
static void match_some_flags(int fd, int flags, int which)
{
	int now = fcntl(fd, F_GETFL), wanted = (now & ~which) | (flags & which);

	if (now != wanted)
		fcntl(fd, F_SETFL, wanted);
}

static void match_flags(int fd, int flags)
{
	match_some_flags(fd, flags & O_APPEND, O_APPEND | O_DIRECT);
}

static void do_read(fuse_req_t req, fuse_ino_t id, size_t size, off_t offset,
		    struct fuse_file_info *info)
{
	struct file *file = file_of(info->fh);
	long got;
	int fd;

	if (file && !file->record.handle && node_of(id))
		server.hint = (struct frame_head){
			.flags = FRAME_F_GONE, .node = id, .ino = node_of(id)->by_ino.key,
		};
	fd = fd_or_reply(req, info);
	if (fd < 0)
		return;
	match_some_flags(fd, info->flags, O_NOATIME);
	got = checked(pread(fd, buffer, size < sizeof(buffer) ? size : sizeof(buffer), offset));
	if (got == -EINVAL) {
		match_flags(fd, info->flags);
		got = checked(
			pread(fd, buffer, size < sizeof(buffer) ? size : sizeof(buffer), offset));
	}
	file_note_size(file, fd);
	close(fd);
	files_hint(node_of(id), PAGES_FILL);
	if (got >= 0 && sizes_are_unsettled(node_of(id), offset, size, (size_t)got))
		server.hint.flags |= FRAME_F_UNSETTLED;
	if (got < 0)
		reply_result(req, got);
	else
		fuse_reply_buf(req, buffer, (size_t)got);
}

/* RWF_DSYNC and RWF_SYNC arrive as flags of the file. An @offset of -1 means its position. */
static long write_once(int fd, const char *data, size_t size, off_t offset, int flags)
{
	int sync = (flags & O_SYNC) == O_SYNC ? RWF_SYNC : flags & O_DSYNC ? RWF_DSYNC : 0;

	return checked(pwritev2(fd, &(struct iovec){ (void *)data, size }, 1, offset, sync));
}

/* The host takes a short write of cached pages for a success, so find the error behind it. */
static long write_data(int fd, const char *data, size_t size, off_t offset,
		       const struct fuse_file_info *info)
{
	size_t done = 0;
	long put;

	do {
		put = write_once(fd, data + done, size - done, offset + (off_t)done, info->flags);
		done += put > 0 ? (size_t)put : 0;
	} while (info->writepage && put > 0 && done < size);
	return put < 0 ? put : (long)done;
}

/* Others may have appended since the host last saw the size, so tell it the new position. */
static long append_data(fuse_req_t req, int fd, const char *data, size_t size, off_t expected,
			int flags)
{
	long put = write_once(fd, data, size, -1, flags);
	off_t end = put > 0 ? lseek(fd, 0, SEEK_CUR) : -1;

	if (end > 0 && end != expected + put)
		link_send(&server.link, FRAME_APPENDED, (uint64_t)fuse_req_ctx(req)->pid, NULL,
			  0)->head.ino = (uint64_t)end;
	return put;
}

static void do_write(fuse_req_t req, fuse_ino_t id, const char *data, size_t size, off_t offset,
		     struct fuse_file_info *info)
{
	struct file *file = file_of(info->fh);
	int fd = fd_or_reply(req, info);
	struct own_write own;
	long put = -EIO;
	bool safe;

	(void)id;
	if (fd < 0)
		return;
	if (info->writepage)
		server.written_back = now_ms();
	match_flags(fd, info->writepage ? 0 : info->flags);
	safe = files_begin_write(file->node, &own);
	if (!info->writepage && info->flags & O_APPEND)
		put = append_data(req, fd, data, size, offset, info->flags);
	else if (safe || !info->writepage)
		put = write_data(fd, data, size, offset, info);
	safe &= files_end_write(file->node, &own);
	if (!safe && info->writepage) {
		log_warning(
			"process %s: \"%s\" was changed at home while the process had it mapped and could not be reached",
			server.job, file->node->name ?: "?");
		put = -EIO;
	}
	/* NFS reports a full disk or quota only now. */
	if (close(fd) && put >= 0)
		put = -errno;
	if (info->writepage)
		kept_written(file->node);
	else
		kept_withdraw(file->node);
	if (put < 0) {
		reply_result(req, put);
		return;
	}
	file_set_dirty(file, true);
	sizes_grow(file->node, offset + put);
	if (!(info->flags & O_APPEND) && offset + put > file->node->size)
		sizes_tell(file->node, offset + put);
	if (!info->writepage && (file_bypasses_cache(file) || info->flags & O_DIRECT))
		files_hint(file->node, PAGES_BYPASS);
	else
		files_hint(file->node, info->writepage && own.is_unchanged ? PAGES_WRITE_BACK : PAGES_FILL);
	fuse_reply_write(req, (size_t)put);
}

static void call_fsync(struct slow_call *slow)
{
	slow->result = (int)checked(slow->argument ? fdatasync(slow->fd) : fsync(slow->fd));
	close(slow->fd);
}

static void reply_fsync(struct slow_call *slow)
{
	for (struct file *file = slow->node->files; !slow->result && file; file = file->next)
		if (file->written <= slow->mark)
			file_set_dirty(file, false);
	if (!slow->result)
		sync_note_fsync(slow->node, slow->mark);
	reply_result(slow->req, slow->result);
}

static void do_fsync(fuse_req_t req, fuse_ino_t id, int data_only, struct fuse_file_info *info)
{
	int fd = fd_or_reply(req, info);

	if (fd >= 0)
		slow_start(&(struct slow_call){ call_fsync, reply_fsync, req, node_of(id), .fd = fd,
						.argument = !!data_only, .mark = sync_mark() });
}

static void do_fallocate(fuse_req_t req, fuse_ino_t id, int mode, off_t offset, off_t length,
			 struct fuse_file_info *info)
{
	int fd = fd_or_reply(req, info);
	long result;

	if (fd < 0)
		return;
	file_set_dirty(file_of(info->fh), true);
	result = checked(fallocate(fd, mode, offset, length));
	if (!result && !(mode & FALLOC_FL_KEEP_SIZE))
		sizes_grow(node_of(id), offset + length);
	reply_result(req, result);
	close(fd);
}

/* Only SEEK_DATA and SEEK_HOLE get here. The position that counts is the host's. */
static void do_lseek(fuse_req_t req, fuse_ino_t id, off_t offset, int whence,
		     struct fuse_file_info *info)
{
	int fd = fd_or_reply(req, info);
	long result;

	(void)id;
	if (fd < 0)
		return;
	result = checked(lseek(fd, offset, whence));
	close(fd);
	if (result < 0)
		reply_result(req, result);
	else
		fuse_reply_lseek(req, result);
}

static void do_copy(fuse_req_t req, fuse_ino_t id, off_t offset, struct fuse_file_info *info,
		    fuse_ino_t to_id, off_t to_offset, struct fuse_file_info *to_info, size_t size,
		    int flags)
{
	int from = fd_or_reply(req, info), to = from < 0 ? from : fd_or_reply(req, to_info);
	long put;

	(void)id;
	if (to >= 0) {
		match_flags(to, 0);	/* the host has refused a file that still appends */
		/* A short copy keeps this server responsive. */
		size = size < 64 * FRAME_DATA_MAX ? size : 64 * FRAME_DATA_MAX;
		put = checked(
			copy_file_range(from, &offset, to, &to_offset, size, (unsigned int)flags));
		if (close(to) && put >= 0)
			put = -errno;
		if (put < 0) {
			reply_result(req, put);
		} else {
			file_set_dirty(file_of(to_info->fh), true);
			node_of(to_id)->stale = true;
			sizes_grow(node_of(to_id), to_offset);
			kept_withdraw(node_of(to_id));
			fuse_reply_write(req, (size_t)put);
		}
	}
	if (from >= 0)
		close(from);
}

static void assign_to_child(fuse_req_t req, struct file *file, uint64_t gpid)
{
	long handle = file ? file_assign(file, gpid) : -EIO;

	if (handle < 0)
		reply_result(req, handle);
	else
		fuse_reply_ioctl(req, (int)handle, NULL, 0);
}

/* Return what F_SETFL says to those of the job's @flags that it can refuse. */
static long try_flags(int fd, int flags)
{
	int now = fcntl(fd, F_GETFL);
	long result = checked(fcntl(fd, F_SETFL, now | (flags & (O_DIRECT | O_NOATIME))));

	fcntl(fd, F_SETFL, now);
	return result;
}

/* Only the attributes of chattr(1) are passed on; other requests have pointers or descriptors. */
static void do_ioctl(fuse_req_t req, fuse_ino_t id, unsigned int command, void *arg,
		     struct fuse_file_info *info, unsigned int flags, const void *in,
		     size_t in_size, size_t out_size)
{
	union { long flags; struct fsxattr more; } data = { 0 };
	long result = -ENOTTY;
	int fd;

	(void)id, (void)flags;
	if (command == CTM_VIEW_IOC_ASSIGN) {
		assign_to_child(req, file_of(info->fh), (uintptr_t)arg);
		return;
	}
	fd = fd_or_reply(req, info);
	if (fd < 0)
		return;
	if (command == CTM_VIEW_IOC_FLAGS)
		result = try_flags(fd, (int)(uintptr_t)arg);
	if ((command == FS_IOC_GETFLAGS || command == FS_IOC_SETFLAGS ||
	     command == FS_IOC_FSGETXATTR || command == FS_IOC_FSSETXATTR) &&
	    in_size <= sizeof(data) && out_size <= sizeof(data)) {
		if (in_size)
			memcpy(&data, in, in_size);
		result = checked(ioctl(fd, command, &data));
	}
	close(fd);
	if (result < 0)
		reply_result(req, result);
	else
		fuse_reply_ioctl(req, 0, &data, out_size);
}

/* ---- directories ---- */

/* Convert as many entries as fit. */
static size_t convert_entries(fuse_req_t req, const char *entries, size_t size, char *to,
			      size_t room)
{
	size_t used = 0;

	for (const struct dirent64 *entry; size;
	     size -= entry->d_reclen, entries += entry->d_reclen) {
		struct stat st;
		size_t need;

		entry = (const void *)entries;
		st = (struct stat){ .st_ino = entry->d_ino, .st_mode = DTTOIF(entry->d_type) };
		need = fuse_add_direntry(req, to + used, room - used, entry->d_name, &st,
					 entry->d_off);
		if (need > room - used)
			break;
		used += need;
	}
	return used;
}

/* btrfs leaves out the entries that are newer than the last lseek(2), even one that only asks. */
static void seek_directory(const struct file *file, int fd, off_t offset)
{
	bool careful = offset && file && !major(file->node->device);

	if ((careful ? fdinfo_position(fd) : lseek(fd, 0, SEEK_CUR)) != offset)
		lseek(fd, offset, SEEK_SET);
}

/* Return the bytes of the last entries that follow the one at @offset, and move them to @buffer. */
static size_t take_unread(const struct file *file, off_t offset, size_t room)
{
	const struct dirent64 *entry;

	for (size_t at = 0; file && at < file->listed_size; ) {
		entry = (const void *)(file->listed + at);
		at += entry->d_reclen;
		if (entry->d_off != offset || file->listed_size - at > room)
			continue;
		memcpy(buffer, file->listed + at, file->listed_size - at);
		return file->listed_size - at;
	}
	return 0;
}

/*
 * Going back would skip entries on a tmpfs, where an offset counts those that the job has not
 * removed. But the host drops what does not fit into the program's buffer, and asks for it again.
 */
static long list_entries(struct file *file, int fd, off_t offset, size_t room)
{
	long got = (long)take_unread(file, offset, room);

	/* If the first read on ext4 is at the end, the directory stays empty after a rewind. */
	if (got || offset == INT64_MAX)
		return got;
	seek_directory(file, fd, offset);
	got = checked(getdents64(fd, buffer, room));
	if (!file)
		return got;
	free(file->listed);
	file->listed_size = got > 0 && !major(file->node->device) ? (size_t)got : 0;
	file->listed = memcpy(must_alloc(file->listed_size + 1), buffer, file->listed_size);
	return got;
}

/*
 * If a directory changes while a batch of the server's is read in part, the SMB client starts a new
 * list and skips entries. A program's buffer takes a whole batch, but a FUSE reply does not.
 * The module opens a directory with O_SYNC to find the names around a position.
 */
static bool is_listed_at_home(const struct file *file)
{
	return file && file->record.kind << FILE_KIND_SHIFT == CTM_HOMEFS_SMB &&
	       !(file->record.flags & O_SYNC);
}

static void do_readdir(fuse_req_t req, fuse_ino_t id, size_t size, off_t offset,
		       struct fuse_file_info *info)
{
	char *reply = buffer + sizeof(buffer) / 2;
	int fd = fd_or_reply(req, info);
	long got;

	if (fd < 0)
		return;
	sync_note_missed(node_of(id), NULL);
	size = size < sizeof(buffer) / 2 ? size : sizeof(buffer) / 2;
	got = is_listed_at_home(file_of(info->fh)) ? -CTM_VIEW_RECALL :
	      file_check_listing(file_of(info->fh), offset);
	/*
	 * All that is read must fit, and an entry grows from 24 bytes to 32 at worst. The module's
	 * SMALLEST_LISTING relies on this ratio.
	 */
	got = got > 0 ? 0 : got ?: list_entries(file_of(info->fh), fd, offset, size / 4 * 3);
	if (got < 0)
		reply_result(req, got);
	else
		fuse_reply_buf(req, reply, convert_entries(req, buffer, (size_t)got, reply, size));
	close(fd);
}

void file_ops_fill(struct fuse_lowlevel_ops *ops)
{
	ops->open = do_open;
	ops->opendir = do_open;
	ops->create = do_create;
	ops->release = do_release;
	ops->releasedir = do_release;
	ops->read = do_read;
	ops->write = do_write;
	ops->fsync = do_fsync;
	ops->fsyncdir = do_fsync;
	ops->fallocate = do_fallocate;
	ops->lseek = do_lseek;
	ops->copy_file_range = do_copy;
	ops->ioctl = do_ioctl;
	ops->readdir = do_readdir;
}
