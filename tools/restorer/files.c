/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Restores open files.
 *
 * A FILE record opens a file under a temporary descriptor (r->temp_fd and above).  FD records
 * then duplicate it to the program's descriptor numbers, and the temporary ones are closed at the
 * end.  If the program needs a number that is in temporary use, the temporary descriptor moves.
 */
#include "files_internal.h"
#include "pty.h"
#include "common/trusted_path.h"
#include "core/fs_magic.h"
#include <asm/errno.h>
#include <asm/socket.h>
#include <asm/statfs.h>
#include <linux/eventpoll.h>
#include <linux/inotify.h>
#include <linux/magic.h>
#include <linux/memfd.h>
#include <linux/openat2.h>
#include <linux/timerfd.h>

#define EFD_SEMAPHORE		1
/* Flags that F_SETFL can set, and flags that must not be passed to open(2). */
#define FLAGS_SET	(O_APPEND | O_NONBLOCK | O_DIRECT | O_NOATIME | FASYNC)
#define FLAGS_NOT_OPEN	(O_CREAT | O_EXCL | O_TRUNC | O_NOFOLLOW | FASYNC | __O_TMPFILE)

/* An F_SETOWN that is deferred until the owner process exists. */
struct file_owner {
	struct file_owner *next;
	__u32 id;
	__s32 owner;
	__u32 oflags;
	int number;		/* the descriptor that SIGIO names, or -1 */
};

/* Deferred until all sockets are filled: connect to FILE @to, and @shut down.  0 skips each. */
struct sock_later {
	struct sock_later *next;
	__u32 id, to, shut;
	int oob_inline;
	bool outside;		/* connect to @name instead */
	__u32 name_len;
	const char *name;
};

/* What only the module can restore about one end of a socket pair, once all members exist. */
struct pair_end {
	struct pair_end *next;
	__u32 id, peer_pid, sender_pid;
	__u8 flags, of_peer, name_len;		/* @flags: CTM_SOCKET_* */
	char name[];
};

/* A descriptor of a file below /proc/PID.  If @held, a placeholder occupies the number for now. */
struct proc_fd {
	struct proc_fd *next;
	struct ctm_rec_fd rec;
	bool held;
};

/* ---- temporary descriptors --------------------------------------------------- */

/* Move @fd to the temporary range. */
int temp_move(struct restore *r, long fd)
{
	long to = restore_must(r, SYS(fcntl, fd, F_DUPFD_CLOEXEC, r->temp_fd), "fd: no free descriptor number");

	SYS(close, fd);
	r->temp_fd = to + 1;
	return to;
}

static void temp_shift(int *fd, int from, int by)
{
	if (*fd >= from)
		*fd += by;
}

/*
 * The program needs the number @fd.  Its descriptors come in ascending order, so all from @fd on
 * are temporary.  Move them far enough that this is rarely necessary.
 */
void temp_evict(struct restore *r, int fd)
{
	int end = r->temp_fd, by = end - fd > (int)r->nfiles ? end - fd : (int)r->nfiles;

	if (fd >= end) {
		r->temp_fd = fd + 1;
		return;
	}
	if (SYS(fcntl, fd, F_GETFD) < 0)
		return;
	for (int from = fd; from < end; from++)
		if (SYS(dup3, from, from + by, O_CLOEXEC) < 0 && SYS(fcntl, from, F_GETFD) >= 0)
			restore_fail(r, EMFILE, "fd: no free descriptor number");
	r->temp_fd += by;
	temp_shift(&r->dev, fd, by);
	temp_shift(&r->master, fd, by);
	temp_shift(&r->slave, fd, by);
	temp_shift(&r->host, fd, by);
	for (unsigned int i = 0; i < r->nfiles; i++) {
		temp_shift(&r->files[i].fd, fd, by);
		temp_shift(&r->files[i].other, fd, by);
	}
	restore_must(r, SYS(close_range, fd, end - 1, 0), "fd: close");
}

/* ---- objects ----------------------------------------------------------------- */

struct file_obj *obj_of(struct restore *r, __u32 id)
{
	struct file_obj *f = id && id <= r->nfiles ? &r->files[id - 1] : NULL;

	if (!f || !f->kind)
		restore_fail(r, EBADMSG, "file %u: not in the image", id);
	return f;
}

/* Return the saved record of a file below /proc/PID, or NULL for any other file. */
const struct ctm_rec_file *proc_rec(const struct restore *r, const struct file_obj *f)
{
	return f->kind == CTM_FILE_PATH && f->peer ? (void *)(r->land.hole + f->peer) : NULL;
}

static struct file_obj *obj_new(struct restore *r, __u32 id)
{
	struct file_obj *f;

	if (!id || id > CTM_FILES_MAX || (id <= r->nfiles && r->files[id - 1].kind))
		restore_fail(r, EBADMSG, "file %u: invalid id", id);
	while (r->nfiles < id) {
		f = restore_grow(r, sizeof(*f));
		if (!r->nfiles++)
			r->files = f;
		f->fd = f->other = f->at = f->mode = -1;
	}
	return &r->files[id - 1];
}

/* In local_paths, the module may have tagged the number. */
static bool is_inode(__u64 wanted, __u64 found)
{
	return wanted == found || wanted == (found & ~CTM_VIEW_INO_TAG);
}

/* The copy of a former home's /etc keeps only whole seconds, and so does utimensat(2) on 9p. */
static bool is_time(__s64 wanted, __s64 found)
{
	return found == wanted || found == wanted - wanted % (__s64)NS;
}

static void obj_verify(struct restore *r, const struct ctm_rec_file *rec, long fd)
{
	struct stat st;
	__s64 mtime;

	restore_must(r, SYS(fstat, fd, &st), "file %s", rec->path);
	mtime = (__s64)(st.st_mtime * NS + st.st_mtime_nsec);
	if ((rec->mode && (rec->mode ^ st.st_mode) & S_IFMT) ||
	    (rec->ino && !is_inode(rec->ino, st.st_ino)) ||
	    (rec->u[1] && st.st_uid && st.st_uid != rec->u[1] - 1))
		restore_fail(r, ESTALE, "file %s: another file here", rec->path);
	if ((rec->isize && !(rec->isize & CTM_FILE_OWNED_BY) && rec->isize != (__u64)st.st_size) ||
	    (rec->mtime_ns && !is_time(rec->mtime_ns, mtime)))
		restore_fail(r, ESTALE, "file %s: another file here, or a changed one%s", rec->path,
			     r->land.flags & CTM_LAND_CHECKPOINT ? " (see --keep-output)" : "");
}

/* Reuse the descriptor that mm_exe() opened if @rec maps the executable.  Otherwise return -1. */
static long open_exe(struct restore *r, const struct ctm_rec_file *rec)
{
	long fd = r->exe_fd;

	if (fd < 0 || rec->kind != CTM_FILE_MAPPED || rec->oflags & O_ACCMODE ||
	    strlen(r->exe) != rec->path_len || memcmp(r->exe, rec->path, rec->path_len))
		return -1;
	r->exe_fd = -1;
	obj_verify(r, rec, fd);
	return fd;
}

long files_open_host(struct restore *r, const char *path, unsigned int flags)
{
	struct open_how how = { .flags = flags, .resolve = RESOLVE_IN_ROOT };

	return SYS(openat2, r->host, path, &how, sizeof(how));
}

static unsigned int open_flags(const struct ctm_rec_file *rec)
{
	if (rec->oflags & O_PATH)	/* may refer to a symbolic link itself */
		return (rec->oflags & (O_PATH | O_DIRECTORY | O_NOFOLLOW)) | O_CLOEXEC;
	/* O_NONBLOCK: the open must not hang, whatever the path refers to on this node. */
	return (rec->oflags & ~FLAGS_NOT_OPEN) | O_NOCTTY | O_CLOEXEC | O_NONBLOCK;
}

/* Open a read-only file that the process was writing. That works only for its owner. */
static long open_protected(struct restore *r, const struct ctm_rec_file *rec, unsigned int flags)
{
	long place = path_open_saved(r, rec->path, O_PATH | O_CLOEXEC, (__u32)rec->isize);
	long fd = -EACCES;
	struct stat st;
	char name[32];

	if (place < 0)
		return place;
	text_format(name, sizeof(name), "/proc/self/fd/%d", (int)place);
	if (!SYS(fstat, place, &st) && (st.st_mode & S_IFMT) == S_IFREG &&
	    !SYS(chmod, name, (st.st_mode & 07777) | 0200)) {
		fd = sys_open(name, flags);
		restore_must(r, SYS(chmod, name, st.st_mode & 07777), "file %s: mode", rec->path);
	}
	SYS(close, place);
	return fd;
}

/* The line of cgroup v2 is the last one. @path has room for twice CTM_PATH_MAX. */
static void own_cgroup_path(struct restore *r, char *path)
{
	char *text = path + CTM_PATH_MAX, *line;
	long fd = restore_must(r, sys_open("/proc/self/cgroup", O_RDONLY | O_CLOEXEC), "its cgroup");
	long length = restore_must(r, SYS(read, fd, text, CTM_PATH_MAX), "its cgroup");

	SYS(close, fd);
	line = text + (length ? length - 1 : 0);
	for (*line = '\0'; line > text && line[-1] != '\n'; line--)
		;
	text_format(path, CTM_PATH_MAX, CTM_CGROUP_MOUNT "%s", text_after(line, "0::") ?: "");
}

/* A cgroup without a controller has no such limit. Return a file that says so, or -ENOENT. */
static long open_no_limit(const char *name)
{
	const char *text = text_equal(name, "cpu.max") ? "max 100000\n" : "max\n", *dot = name;
	long fd;

	while (*dot && !text_equal(dot, ".max") && !text_equal(dot, ".high"))
		dot++;
	fd = *dot ? SYS(memfd_create, name, MFD_CLOEXEC) : -ENOENT;
	if (fd >= 0)
		SYS(pwrite64, fd, text, strlen(text), 0);
	return fd;
}

/* Runtimes keep cpu.max open, and read it again. A limit may also be set further up. */
static long open_in_cgroup(struct restore *r, const char *name, unsigned int flags)
{
	const size_t mount = sizeof(CTM_CGROUP_MOUNT) - 1;
	char *path = restore_alloc(r, 2 * CTM_PATH_MAX), *end;
	long fd = -ENOENT;

	own_cgroup_path(r, path);
	for (end = path + strlen(path); fd == -ENOENT && end > path + mount; ) {
		text_format(end, CTM_PATH_MAX, "/%s", name);
		fd = path_open(r, path, flags);
		while (*--end != '/')
			;
	}
	return fd == -ENOENT ? open_no_limit(name) : fd;
}

static long open_path(struct restore *r, const struct ctm_rec_file *rec)
{
	unsigned int flags = open_flags(rec);
	bool from_host = rec->kind == CTM_FILE_MAPPED && rec->u[0] && r->host >= 0;
	long fd = from_host ? -1 : open_exe(r, rec);

	if (fd >= 0)
		return fd;
	if (from_host)
		fd = files_open_host(r, rec->path, flags);
	else if (text_after(rec->path, CTM_PATH_OWN_CGROUP))
		fd = open_in_cgroup(r, text_after(rec->path, CTM_PATH_OWN_CGROUP), flags);
	else if (rec->isize & CTM_FILE_OWNED_BY)
		fd = path_open_saved(r, rec->path, flags, (__u32)rec->isize);
	else
		fd = path_open(r, rec->path, flags);
	if (fd == -EACCES && rec->isize & CTM_FILE_OWNED_BY && flags & O_ACCMODE && !(rec->mode & 0200))
		fd = open_protected(r, rec, flags);
	restore_must(r, fd, "file %s", rec->path);
	obj_verify(r, rec, fd);
	if (rec->kind == CTM_FILE_MAPPED && rec->u[3] &&
	    SYS(flock, fd, (rec->u[3] == LOCK_EX ? LOCK_EX : LOCK_SH) | LOCK_NB))
		restore_fail(r, EBUSY, "file %s: somebody else has locked it", rec->path);
	return fd;
}

static long open_home(struct restore *r, const struct ctm_rec_file *rec)
{
	struct ctm_land_file q = {
		.size = sizeof(q), .handle = rec->handle, .oflags = rec->oflags, .mode = rec->mode & S_IFMT,
		.pos = rec->kind == CTM_FILE_PATH ? rec->pos : 0,
	};

	restore_must(r, SYS(ioctl, r->dev, CTM_IOC_LAND_FILE, &q), "file %u that stays at home",
		     rec->id);
	return q.fd;
}

/* Open a file that home keeps open for the view.  The record is changed to describe the result. */
static long open_held(struct restore *r, struct ctm_rec_file *rec)
{
	bool copy = false;
	long fd = r->host < 0 ? open_home(r, rec) : view_open(r, rec, open_flags(rec), &copy);

	if (copy) {
		rec->ino = 0;
	} else {
		rec->isize = rec->mtime_ns = rec->u[1] = 0;
		rec->u[0] = 0;		/* the position is valid, because it is the same directory */
	}
	if (r->host >= 0)
		obj_verify(r, rec, fd);
	else if (!rec->pos)		/* the file may still be where the process left it */
		SYS(lseek, fd, 0, 0);
	return fd;
}

/* Find the first end of the pipe or socket pair @peer, if that has kind @a or @b. */
static struct file_obj *obj_peer(struct restore *r, __u32 peer, int a, int b)
{
	struct file_obj *f = peer && peer <= r->nfiles ? &r->files[peer - 1] : NULL;

	return f && (f->kind == a || f->kind == b) && f->peer == peer ? f : NULL;
}

/* Record both ends of a new pipe or socket pair.  @end is the index of @f's own. */
void ends_make(struct restore *r, struct file_obj *f, const int *fds, int end)
{
	f->fd = temp_move(r, fds[end]);
	f->other = temp_move(r, fds[!end]);
	f->other_free = 1;
}

/* Take over the spare end that was created together with @first. */
void end_claim(struct file_obj *f, struct file_obj *first)
{
	f->fd = first->other;
	f->other = first->fd;
	first->other_free = 0;
}

void other_close(struct file_obj *f)
{
	SYS(close, f->other);
	f->other = -1;
	f->other_free = 0;
}

/* Open the file behind @fd a second time, through /proc. */
static long reopen(int fd, unsigned int oflags)
{
	char path[32];

	text_format(path, sizeof(path), "/proc/self/fd/%d", fd);
	return sys_open(path, oflags);
}

static void open_again(struct restore *r, struct file_obj *f, int fd, unsigned int oflags)
{
	f->fd = temp_move(r, restore_must(r, reopen(fd, oflags & (O_ACCMODE | O_NONBLOCK)),
					  "file: open again"));
}

static void pipe_size(struct restore *r, int fd, __u64 bytes)
{
	if (bytes)
		restore_must(r, SYS(fcntl, fd, F_SETPIPE_SZ, bytes),
			     "pipe of %llu bytes (see fs.pipe-max-size and fs.pipe-user-pages-soft)", bytes);
}

void files_name_made(struct restore *r, int dir, const char *path)
{
	struct ctm_land_name arg = {
		.size = sizeof(arg), .fd = SYS(openat, dir, path, O_PATH | O_NOFOLLOW | O_CLOEXEC),
	};

	if (arg.fd < 0)
		SYS(unlinkat, dir, path, 0);
	restore_must(r, arg.fd < 0 ? arg.fd : SYS(ioctl, r->dev, CTM_IOC_LAND_NAME, &arg), "the name %s", path);
	SYS(close, arg.fd);
}

/* A temporary directory may be gone, or may have been on another node. */
void files_parents_make(struct restore *r, char *path)
{
	const char *base;
	long dir;

	if (path[0])
		path_check(r, path);
	for (char *at = path + 1; path[0] && *at; at++) {
		if (*at != '/')
			continue;
		*at = 0;
		dir = path_open_parent(r, path, &base);
		SYS(mkdirat, dir, base, 0700);
		SYS(close, dir);
		*at = '/';
	}
}

/*
 * Open a named pipe for reading and writing.  Create it, or reuse a leftover one; the module has
 * checked that it is unused.  On a shared file system it is the original pipe.
 * Return -ENOENT if its directory is missing here, in which case nothing can look the name up.
 */
static long fifo_open(struct restore *r, const struct ctm_rec_file *rec)
{
	long dir, made, place, fd;
	const char *base;
	struct stat st;
	char name[32];

	path_check(r, rec->path);
	dir = path_open_parent(r, rec->path, &base);
	if (dir == -ENOENT)
		return dir;
	made = dir < 0 ? dir : SYS(mknodat, dir, base, S_IFIFO | (rec->mode & 0777), 0);
	if (!made)
		files_name_made(r, dir, base);
	else if (made != -EEXIST)
		restore_must(r, made, "named pipe %s", rec->path);
	place = restore_must(r, SYS(openat, dir, base, O_PATH | O_NOFOLLOW | O_CLOEXEC), "named pipe %s", rec->path);
	SYS(close, dir);
	restore_must(r, SYS(fstat, place, &st), "named pipe %s", rec->path);
	text_format(name, sizeof(name), "/proc/self/fd/%d", (int)place);
	if ((st.st_mode & S_IFMT) != S_IFIFO || (made && st.st_uid != rec->u[1]))
		restore_fail(r, EEXIST, "named pipe %s: another file here", rec->path);
	fd = restore_must(r, sys_open(name, O_RDWR | O_NONBLOCK | O_CLOEXEC), "named pipe %s", rec->path);
	if (!made)		/* mknodat() applied the program's umask */
		restore_must(r, SYS(fchmod, fd, rec->mode & 0777), "named pipe %s: mode", rec->path);
	SYS(close, place);
	return fd;
}

/* Create an anonymous pipe, and open it for reading and writing. */
static long pipe_open(struct restore *r)
{
	int fds[2];
	long fd;

	restore_must(r, SYS(pipe2, fds, O_CLOEXEC), "pipe");
	fd = restore_must(r, reopen(fds[0], O_RDWR | O_CLOEXEC), "pipe: open again");
	SYS(close, fds[0]);
	SYS(close, fds[1]);
	return fd;
}

/* Restore one of several open files of the same pipe.  Each is reopened from f->other. */
static void pipe_again(struct restore *r, struct file_obj *f, const struct ctm_rec_file *rec)
{
	struct file_obj *first = obj_peer(r, rec->peer, CTM_FILE_PIPE_R, CTM_FILE_PIPE_W);
	long fd = -ENOENT;

	if (first && !first->again)
		restore_fail(r, EBADMSG, "file %u: third end of a pipe", rec->id);
	f->again = 1;
	if (first) {
		f->other = first->other;
	} else {
		if (rec->path_len)
			fd = fifo_open(r, rec);
		f->other = temp_move(r, fd < 0 ? pipe_open(r) : fd);
		f->other_free = 1;
		pipe_size(r, f->other, rec->size);
	}
	open_again(r, f, f->other, rec->oflags);
}

/* Restore the reader of a named pipe that has not seen a writer, so it must not see ours. */
static void fifo_await(struct restore *r, struct file_obj *f, struct ctm_rec_file *rec)
{
	int early;

	files_parents_make(r, rec->path);
	pipe_again(r, f, rec);
	early = f->fd;
	other_close(f);
	f->again = 0;
	open_again(r, f, early, O_RDONLY | O_NONBLOCK);
	SYS(close, early);
}

/* A module of the previous version refuses this, and the file keeps its new number. */
static void number_restore(struct restore *r, int fd, __u64 ino)
{
	struct ctm_land_file q = {
		.size = sizeof(q), .flags = CTM_LAND_FILE_NUMBER, .handle = ino, .fd = fd,
	};

	SYS(ioctl, r->dev, CTM_IOC_LAND_FILE, &q);
}

static void pipe_take(struct restore *r, struct file_obj *f, const struct ctm_rec_file *rec)
{
	struct file_obj *same = obj_peer(r, rec->peer, rec->kind, rec->kind);
	int that = rec->kind == CTM_FILE_PIPE_R ? CTM_FILE_PIPE_W : CTM_FILE_PIPE_R;
	struct file_obj *first = obj_peer(r, rec->peer, that, that);
	int fds[2];

	f->packets = !!rec->u[2];
	if (rec->u[0] && rec->u[3] && rec->path_len && rec->peer == rec->id) {
		fifo_await(r, f, (struct ctm_rec_file *)rec);
	} else if (rec->u[0]) {
		pipe_again(r, f, rec);
	} else if (same || (first && !first->other_free)) {
		restore_fail(r, EBADMSG, "file %u: third end of a pipe", rec->id);
	} else if (first) {
		end_claim(f, first);
	} else {
		restore_must(r, SYS(pipe2, fds, O_CLOEXEC), "pipe");
		ends_make(r, f, fds, rec->kind == CTM_FILE_PIPE_W);
		pipe_size(r, f->fd, rec->size);
	}
	if (!first && !same)
		number_restore(r, f->fd, rec->ino);
}

/* @option is SO_SNDBUF or SO_RCVBUF. */
int buffer_get(struct restore *r, int fd, int option)
{
	int bytes = 0, len = sizeof(bytes);

	restore_must(r, SYS(getsockopt, fd, SOL_SOCKET, option, &bytes, &len), "socket: buffer size");
	return bytes;
}

/*
 * @bytes is the value that getsockopt(2) reports, which is twice the value set.  Return false if
 * the program may not have that much on this node.
 */
bool buffer_set(struct restore *r, int fd, int option, int bytes)
{
	int half = bytes / 2, force = option == SO_SNDBUF ? SO_SNDBUFFORCE : SO_RCVBUFFORCE;

	if (buffer_get(r, fd, option) == bytes)
		return true;
	restore_must(r, SYS(setsockopt, fd, SOL_SOCKET, option, &half, sizeof(half)),
		     "socket: buffer size");
	return buffer_get(r, fd, option) / 2 >= half ||
	       !SYS(setsockopt, fd, SOL_SOCKET, force, &half, sizeof(half));
}

static void timeout_set(struct restore *r, int fd, int option, __u64 us)
{
	__s64 t[2] = { us / 1000000, us % 1000000 };

	if (us)
		restore_must(r, SYS(setsockopt, fd, SOL_SOCKET, option, t, sizeof(t)),
			     "socket pair: timeout");
}

static void sock_settings(struct restore *r, const struct file_obj *f, const struct ctm_rec_file *rec, __u32 to)
{
	bool outside = rec->kind == CTM_FILE_SOCKET && rec->u[4] & CTM_SOCKET_RESET;
	bool oob_inline = rec->u[4] & CTM_SOCKET_OOBINLINE;
	__u32 sndbuf = rec->u[1], rcvbuf = rec->u[1] >> 32;

	if (sndbuf && !buffer_set(r, f->fd, SO_SNDBUF, sndbuf))
		restore_fail(r, ENOBUFS, "unix socket: SO_SNDBUF of %u (see net.core.wmem_max)", sndbuf);
	if (rcvbuf && !buffer_set(r, f->fd, SO_RCVBUF, rcvbuf))
		restore_fail(r, ENOBUFS, "unix socket: SO_RCVBUF of %u (see net.core.rmem_max)", rcvbuf);
	timeout_set(r, f->fd, SO_RCVTIMEO_NEW, rec->u[2]);
	timeout_set(r, f->fd, SO_SNDTIMEO_NEW, rec->u[3]);
	if (to || outside || oob_inline || rec->u[4] & CTM_SOCKET_SHUTDOWN) {
		struct sock_later *s = restore_alloc(r, sizeof(*s));
		__u32 len = outside ? rec->handle : 0;

		*s = (struct sock_later){ r->socks, rec->id, to, rec->u[4] & CTM_SOCKET_SHUTDOWN,
					  oob_inline, outside, len,
					  restore_keep(r, rec->path + rec->path_len, len) };
		r->socks = s;
	}
}

static void pair_note(struct restore *r, const struct ctm_rec_file *rec)
{
	__u8 flags = rec->u[4] & (CTM_SOCKET_PASSCRED | CTM_SOCKET_AWAITS_ROOM);
	struct pair_end *e;

	if (rec->path_len > CTM_SOCKET_NAME_MAX)
		restore_fail(r, EBADMSG, "file %u: socket name too long", rec->id);
	if (!rec->path_len && !flags && !rec->isize && rec->ino == (__u64)SYS(getpid))
		return;
	e = restore_alloc(r, sizeof(*e) + rec->path_len);
	*e = (struct pair_end){ r->ends, rec->id, rec->ino, rec->isize, flags, !rec->size,
				rec->path_len };
	memcpy(e->name, rec->path, rec->path_len);
	r->ends = e;
}

static void pair_complete(struct restore *r, const struct pair_end *e)
{
	struct ctm_land_socket arg = {
		.size = sizeof(arg), .fd = obj_of(r, e->id)->fd, .peer_pid = e->peer_pid,
		.sender_pid = e->sender_pid, .of_peer = e->of_peer, .name_len = e->name_len,
		.flags = e->flags & CTM_SOCKET_AWAITS_ROOM ? CTM_LAND_SOCKET_AWAITS_ROOM : 0,
	};
	int on = 1;

	memcpy(arg.name, e->name, e->name_len);
	restore_must(r, SYS(ioctl, r->dev, CTM_IOC_LAND_SOCKET, &arg), "socket pair: name and credentials");
	if (e->flags & CTM_SOCKET_PASSCRED)
		restore_must(r, SYS(setsockopt, arg.fd, SOL_SOCKET, SO_PASSCRED, &on, sizeof(on)),
			     "socket pair: SO_PASSCRED");
}

static void pair_take(struct restore *r, struct file_obj *f, const struct ctm_rec_file *rec)
{
	struct file_obj *first = obj_peer(r, rec->peer, CTM_FILE_SOCKPAIR, CTM_FILE_SOCKPAIR);
	int fds[2];

	if (first && !first->other_free)
		restore_fail(r, EBADMSG, "file %u: third end of a socket pair", rec->id);
	if (first) {
		end_claim(f, first);
	} else {
		restore_must(r, SYS(socketpair, AF_UNIX, rec->u[0], 0, fds), "socket pair");
		ends_make(r, f, fds, 0);
	}
	number_restore(r, f->fd, rec->mtime_ns);
	if (rec->u[4] & CTM_SOCKET_RESET)	/* the other end is closed later, with this byte unread */
		restore_must(r, SYS(sendto, f->fd, "", 1, MSG_DONTWAIT | MSG_NOSIGNAL, 0, 0), "socket pair: reset");
	pair_note(r, rec);
	sock_settings(r, f, rec, 0);
}

/* The record is changed, so that the name of an outside peer lies behind its path. */
static void socket_take(struct restore *r, struct file_obj *f, struct ctm_rec_file *rec)
{
	int on = 1;

	if (!(rec->u[4] & CTM_SOCKET_SAVED))
		rec->handle = 0;
	if (rec->handle > rec->path_len || rec->handle > CTM_SOCKET_NAME_MAX)
		restore_fail(r, EBADMSG, "file %u: socket name too long", rec->id);
	rec->path_len -= rec->handle;
	f->fd = temp_move(r, unix_socket(r, rec));
	f->reachable = rec->path_len && (!rec->path[0] || rec->mode);
	f->listens = !!rec->size;
	f->waits = rec->peer && rec->u[0] != SOCK_DGRAM;
	if (f->waits)
		sock_wait(r, rec->id, rec->isize, NULL);
	if (rec->u[4] & CTM_SOCKET_PASSCRED)
		restore_must(r, SYS(setsockopt, f->fd, SOL_SOCKET, SO_PASSCRED, &on, sizeof(on)),
			     "unix socket: SO_PASSCRED");
	sock_settings(r, f, rec, f->waits ? 0 : rec->peer);
}

int socket_named(struct restore *r, __u64 id)
{
	if (id > r->nfiles || !obj_of(r, id)->reachable)
		restore_fail(r, EBADMSG, "file %llu: not a named socket", id);
	return obj_of(r, id)->fd;
}

void files_sockets(struct restore *r)
{
	sock_listen(r);
	inet_finish(r);
	for (const struct sock_later *s = r->socks; s; s = s->next) {
		int fd = obj_of(r, s->id)->fd;

		creds_use(r, s->outside ? obj_of(r, s->id)->set : r->own);
		if (s->to)
			unix_connect(r, fd, socket_named(r, s->to));
		if (s->outside)
			unix_connect_outside(r, fd, s->name, s->name_len);
		if (s->oob_inline)
			restore_must(r, SYS(setsockopt, fd, SOL_SOCKET, SO_OOBINLINE, &s->oob_inline,
					    sizeof(s->oob_inline)), "unix socket: SO_OOBINLINE");
		if (s->shut)
			restore_must(r, SYS(shutdown, fd, s->shut - 1), "unix socket: shutdown");
	}
	creds_use(r, r->own);
	/* Later, the program would take the hangup for a new event, by epoll or SIGIO. */
	for (struct file_obj *f = r->files; f < r->files + r->nfiles; f++)
		if (f->other_free && f->kind != CTM_FILE_MEMFD)
			other_close(f);
}

/* Another user's FUSE server must not get the contents. */
static long open_tmpfile(const char *dir)
{
	long fd = SYS(openat, AT_FDCWD, dir, __O_TMPFILE | O_DIRECTORY | O_RDWR | O_CLOEXEC, 0600);

	if (fd < 0 || !trusted_is_foreign(fd, 0))
		return fd;
	SYS(close, fd);
	return -EXDEV;
}

/* For file systems without O_TMPFILE: create a file and unlink it at once. */
static long create_and_unlink(struct restore *r, const char *dir)
{
	long at = sys_open(dir, O_PATH | O_DIRECTORY | O_CLOEXEC), fd = at;
	char name[48];
	__u64 nr = 0;

	SYS(getrandom, &nr, sizeof(nr), 0);
	text_format(name, sizeof(name), ".continuum.%llx", nr);
	if (at >= 0)
		fd = trusted_is_foreign(at, 0) ? -EXDEV :
		     SYS(openat, at, name, O_CREAT | O_EXCL | O_RDWR | O_CLOEXEC, 0600);
	if (fd >= 0)
		restore_must(r, SYS(unlinkat, at, name, 0), "unlinked file: %s/%s", dir, name);
	SYS(close, at);
	return fd;
}

/* On 9p and SMB, a file is of no use without its name. */
static bool is_on_nfs(const char *dir)
{
	struct statfs fs;

	return !SYS(statfs, dir, &fs) && fs.f_type == NFS_SUPER_MAGIC;
}

/*
 * Recreate an unlinked file.  Prefer its original directory, which had room for it, and fall back
 * to /tmp.
 */
static long unlinked_make(struct restore *r, const struct ctm_rec_file *rec)
{
	char *dir = restore_keep(r, rec->path, rec->path_len);
	__u32 end = rec->path_len;
	long fd;

	while (--end && dir[end] != '/')
		;
	dir[end ? end : 1] = 0;
	fd = open_tmpfile(dir);
	if (fd == -EOPNOTSUPP && r->land.flags & CTM_LAND_CHECKPOINT && is_on_nfs(dir))
		fd = create_and_unlink(r, dir);
	if (fd < 0)
		fd = open_tmpfile("/tmp");
	if (fd < 0)
		fd = restore_must(r, create_and_unlink(r, "/tmp"), "unlinked file in /tmp");
	/* Only root may change the owner.  Otherwise the program owns the file. */
	restore_try(r, SYS(fchown, fd, rec->u[2], rec->u[3]), "unlinked file: owner");
	restore_must(r, SYS(ftruncate, fd, rec->size), "unlinked file: %llu bytes", rec->size);
	if (rec->handle)
		early_fill(r, rec, rec->size, fd, NULL);
	return fd;
}

static long memfd_make(struct restore *r, const struct ctm_rec_file *rec)
{
	unsigned int huge = rec->u[4] ? MFD_HUGETLB | rec->u[4] << MFD_HUGE_SHIFT : 0;
	long fd = rec->handle ? early_memfd(r, rec) :
		  restore_must(r, SYS(memfd_create, rec->path, MFD_ALLOW_SEALING | MFD_CLOEXEC | huge),
			       "memfd %s", rec->path);

	restore_must(r, SYS(ftruncate, fd, rec->size), "memfd %s: %llu bytes", rec->path,
		     rec->size);
	/*
	 * Set the mode before F_SEAL_EXEC, which also seals the contents of an executable memfd.
	 * If this node forbids executable memfds, the seal is already set and the call may fail.
	 */
	SYS(fchmod, fd, (rec->mode & 0777) | 0600);
	return fd;
}

/*
 * Further open files of a memfd are reopened from one descriptor that allows reading and writing
 * at any offset.  That is f->fd if its flags allow it, and f->other otherwise.
 */
static void memfd_take(struct restore *r, struct file_obj *f, const struct ctm_rec_file *rec)
{
	struct file_obj *first = rec->peer && rec->peer != rec->id ? obj_of(r, rec->peer) : NULL;

	if (first) {
		if (first->kind != CTM_FILE_MEMFD)
			restore_fail(r, EBADMSG, "file %u: its peer is not a memfd", rec->id);
		open_again(r, f, first->other >= 0 ? first->other : first->fd, rec->oflags);
		f->peer = 0;
		return;
	}
	f->mode = rec->mode & 0777;
	f->huge = rec->u[4];
	f->memfd = rec->u[1] < CTM_MEMFD_FILE;
	f->fd = temp_move(r, rec->u[1] == CTM_MEMFD_FILE ? unlinked_make(r, rec) : memfd_make(r, rec));
	number_restore(r, f->fd, rec->ino);
	f->peer = rec->u[0];
	if ((rec->oflags & (O_ACCMODE | O_APPEND | O_DIRECT)) == O_RDWR)
		return;
	f->other = f->fd;
	f->other_free = 1;
	open_again(r, f, f->other, rec->oflags);
}

static long eventfd_make(struct restore *r, const struct ctm_rec_file *rec)
{
	long fd = restore_must(r, SYS(eventfd2, 0, rec->u[1] ? EFD_SEMAPHORE : 0), "eventfd");

	if (rec->u[0])
		restore_must(r, SYS(write, fd, &rec->u[0], 8), "eventfd: count");
	return fd;
}

static long timerfd_make(struct restore *r, const struct ctm_rec_file *rec)
{
	struct timerfd_arm *t = restore_alloc(r, sizeof(*t));

	t->next = r->timerfds;
	t->id = rec->id;
	t->clock = rec->u[0];
	t->interval = rec->u[1];
	t->value = rec->u[2];
	t->ticks = rec->u[3];
	t->flags = rec->u[4];
	r->timerfds = t;
	return restore_must(r, SYS(timerfd_create, t->clock, 0), "timerfd");
}

/*
 * A descriptor's process had exited, and any other with the same @status is equivalent.  Return its
 * pidfd if @name is NULL, and otherwise what @name leads to from its directory in /proc.
 */
static long open_gone(struct restore *r, const char *name, unsigned int flags, __u32 status)
{
	int fd = -1;
	struct clone_args args = { .flags = name ? 0 : CLONE_PIDFD, .pidfd = (__u64)&fd };
	long pid = restore_must(r, SYS(clone3, &args, sizeof(args)), "a process that has exited");
	char path[32];

	if (!pid)
		exit_with_status(status);
	if (name) {
		text_format(path, sizeof(path), "/proc/%ld%s", pid, name[0] ? "/stat" : "");
		fd = (int)restore_must(r, sys_open(path, flags), "file %s", path);
	}
	restore_must(r, SYS(waitid, P_PID, pid, 0, W_EXITED | W_ALL, 0), "a process that has exited");
	return fd;
}

/* The other processes do not exist yet, so files_pidfds() opens the pidfd later. */
static void pidfd_take(struct restore *r, struct file_obj *f, const struct ctm_rec_file *rec)
{
	f->nonblock = !!(rec->oflags & O_NONBLOCK);
	f->peer = rec->u[0];
	if (!f->peer)
		f->fd = temp_move(r, open_gone(r, NULL, 0, rec->u[1]));
}

void files_pidfds(struct restore *r)
{
	if (!restore_fills_table(r))
		return;
	for (unsigned int i = 0; i < r->nfiles; i++) {
		struct file_obj *f = &r->files[i];

		if (f->kind == CTM_FILE_PIDFD && f->peer)
			f->fd = temp_move(r, restore_must(r, SYS(pidfd_open, f->peer, 0), "pidfd of process %u",
							  f->peer));
		if (f->kind == CTM_FILE_PIDFD && f->nonblock)
			restore_must(r, SYS(fcntl, f->fd, F_SETFL, O_NONBLOCK), "pidfd: flags");
	}
}

static void watch_number(struct restore *r, const struct file_obj *f, __u32 wd)
{
	if (wd)
		restore_must(r, SYS(ioctl, f->fd, INOTIFY_IOC_SETNEXTWD, wd), "inotify: watch number %u", wd);
}

static void inotify_take(struct restore *r, struct file_obj *f, const struct ctm_rec_file *rec)
{
	f->fd = temp_move(r, restore_must(r, SYS(inotify_init1, 0), "inotify"));
	f->peer = rec->u[0];
	watch_number(r, f, f->peer);
}

static const struct file_obj *inotify_of(struct restore *r, __u32 id)
{
	const struct file_obj *f = obj_of(r, id);

	if (f->kind != CTM_FILE_INOTIFY)
		restore_fail(r, EBADMSG, "file %u: not an inotify", id);
	return f;
}

void files_events(struct restore *r, const struct ctm_rec_events *rec)
{
	struct ctm_land_events call = {
		.size = sizeof(call), .fd = inotify_of(r, rec->id)->fd, .len = rec->len,
		.events = (unsigned long)rec->events,
	};

	restore_must(r, SYS(ioctl, r->dev, CTM_IOC_LAND_EVENTS, &call), "inotify: unread events");
}

static void watch_add(struct restore *r, const struct ctm_rec_watch *rec)
{
	const struct file_obj *f = inotify_of(r, rec->id);
	long wd;

	path_check(r, rec->path);
	watch_number(r, f, rec->wd);
	wd = SYS(inotify_add_watch, f->fd, rec->path, rec->mask | IN_DONT_FOLLOW | IN_MASK_CREATE);
	if (restore_must(r, wd, "inotify: watch of %s", rec->path) != rec->wd)
		restore_fail(r, EBADMSG, "inotify: watch number %d twice", rec->wd);
	watch_number(r, f, f->peer);
}

struct late_watch {
	struct late_watch *next;
	const struct ctm_rec_watch *rec;
	unsigned int set;
};

/* A watch would report what the restorer still does to files, so it waits while there is room. */
void files_watch(struct restore *r, const struct ctm_rec_watch *rec)
{
	struct late_watch *w;

	if (r->high - r->low < CTM_HOLE_BYTES / 2) {
		watch_add(r, rec);
		return;
	}
	w = restore_alloc(r, sizeof(*w));
	w->next = r->watches;
	w->rec = restore_keep(r, rec, r->rec->len + 1);		/* with the path's NUL */
	w->set = r->selected;
	r->watches = w;
}

void files_add_watches(struct restore *r)
{
	for (const struct late_watch *w = r->me ? NULL : r->watches; w; w = w->next) {
		creds_use(r, w->set);
		watch_add(r, w->rec);
	}
}

static long obj_make(struct restore *r, const struct ctm_rec_file *rec)
{
	switch (rec->kind) {
	case CTM_FILE_PATH:
	case CTM_FILE_MAPPED:
		return open_path(r, rec);
	case CTM_FILE_REMOVED_DIR:
		return removed_dir_open(r, rec->path, rec->peer, rec->mode, rec->oflags);
	case CTM_FILE_HOME:
		return open_home(r, rec);
	case CTM_FILE_NETLINK:
		return netlink_open(r, rec);
	case CTM_FILE_EVENTFD:
		return eventfd_make(r, rec);
	case CTM_FILE_TIMERFD:
		return timerfd_make(r, rec);
	case CTM_FILE_SIGNALFD:
		return restore_must(r, SYS(signalfd4, -1, &rec->u[0], 8, 0), "signalfd");
	case CTM_FILE_EPOLL:
		return restore_must(r, SYS(epoll_create1, 0), "epoll");
	case CTM_FILE_TTY:
		if (r->master < 0)
			restore_fail(r, EBADMSG, "terminal: the process was announced without one");
		return restore_must(r, pty_slave(r->master, rec->oflags), "terminal");
	case CTM_FILE_PTM:
	case CTM_FILE_PTS:
		return ptys_open(r, rec);
	}
	restore_fail(r, EBADMSG, "file %u: kind %u", rec->id, rec->kind);
}

/* Read a directory to its end, whose offset differs between nodes.  Return false for other files. */
static bool dir_end(struct restore *r, int fd, const char *path)
{
	char entries[2048];
	long got;

	do
		got = SYS(getdents64, fd, entries, sizeof(entries));
	while (got != -ENOTDIR && restore_must(r, got, "directory %s", path));
	return !got;
}

/* A forged image may ask for the end of a file that has none, such as /dev/zero. */
static bool is_kernel_text(int fd)
{
	struct statfs fs;

	return !SYS(fstatfs, fd, &fs) && (fs.f_type == PROC_SUPER_MAGIC ||
					  fs.f_type == SYSFS_MAGIC || fs.f_type == CGROUP2_SUPER_MAGIC);
}

/* Return false if the text cannot be read here, like the speed of a link that is down. */
static bool text_seek(int fd, const struct ctm_rec_file *rec)
{
	bool to_line = rec->u[0] == CTM_SEEK_LINE;
	char text[2048];
	long got;

	if (!is_kernel_text(fd) || (to_line && SYS(lseek, fd, rec->pos - 1, 0) < 0))
		return false;
	do
		got = SYS(read, fd, text, to_line ? 1 : sizeof(text));
	while (got > 0 && !(to_line && text[0] == '\n'));
	return got >= 0;
}

/* What getdents64(2) returns. */
struct dir_entry {
	__u64 ino, next;
	__u16 size;
	__u8 type;
	char name[];
};

/*
 * Read @dir from the position @at, to where @rec continues.  If @at is not 0, try only that entry.
 * Return the position, or -ESTALE.
 */
static long find_place(int dir, const struct ctm_rec_file *rec, __u64 at)
{
	__u64 buffer[512], sum = CTM_NO_NAMES;
	bool only = at;
	long got;

	if (SYS(lseek, dir, at, 0) < 0)
		return -ESTALE;
	while ((got = SYS(getdents64, dir, buffer, sizeof(buffer))) > 0) {
		for (long used = 0; used < got; ) {
			const struct dir_entry *e = (const void *)((char *)buffer + used);
			__u64 hash = ctm_name_hash(e->name, strlen(e->name));

			/* Further on, it may have been made again, and have a new place. */
			if (hash == rec->u[3])
				return at <= rec->pos || rec->pos > __UINT32_MAX__ ? (long)at : -ESTALE;
			if (only)
				return -ESTALE;
			sum = ctm_name_sum(sum, hash);
			at = e->next;
			if (sum == rec->size)
				return at;
			used += e->size;
		}
	}
	return -ESTALE;
}

/* The directory may have changed since the checkpoint.  Another open file takes the search. */
static __u64 dir_position(struct restore *r, int fd, const struct ctm_rec_file *rec)
{
	long dir, pos;

	if (!rec->u[3] && !rec->size)
		return rec->pos;
	if (rec->size == CTM_NO_NAMES)	/* none of the entries that it has read was left */
		return 0;
	dir = restore_must(r, reopen(fd, O_RDONLY | O_DIRECTORY), "directory %s", rec->path);
	pos = rec->size ? -ESTALE : find_place(dir, rec, rec->pos);
	if (pos < 0)
		pos = find_place(dir, rec, 0);
	SYS(close, dir);
	if (pos < 0 && !rec->u[2])
		restore_fail(r, ESTALE, "a directory that has changed where it was read (--force may miss entries): %s",
			     rec->path);
	return pos < 0 ? rec->pos : (__u64)pos;
}

/*
 * SMB, overlayfs and many FUSE servers number the entries of a directory when it is first read. That
 * must be now, before the process removes the entries that it has in its buffer. This call takes none.
 * SMB must not get beyond the batch that the process has had, or it would start again after a change.
 * If the first read on ext4 is at the end, the directory stays empty after rewinddir(3).
 */
static void pin_position(struct restore *r, int fd, __u64 pos)
{
	struct statfs fs;
	char none;

	if (SYS(fstatfs, fd, &fs))
		return;
	if (ctm_magic_is_smb(fs.f_type) ||
	    (pos == __INT64_MAX__ && (fs.f_type == EXT4_SUPER_MAGIC || fs.f_type == OVERLAYFS_SUPER_MAGIC))) {
		SYS(lseek, fd, pos - 1, 0);
		SYS(getdents64, fd, &none, sizeof(none));
		restore_must(r, SYS(lseek, fd, pos, 0), "position in a directory");
	} else if ((r->host < 0 && fs.f_type == FUSE_SUPER_MAGIC) || fs.f_type == OVERLAYFS_SUPER_MAGIC) {
		SYS(getdents64, fd, &none, sizeof(none));
	}
}

static void flags_and_position(struct restore *r, int fd, const struct ctm_rec_file *rec)
{
	/* With a handle, it has stayed open at home and has its list. */
	bool lists = rec->kind == CTM_FILE_PATH && (rec->mode & S_IFMT) == S_IFDIR && !rec->handle;
	__u64 pos;

	restore_must(r, SYS(fcntl, fd, F_SETFL, rec->oflags & FLAGS_SET & ~FASYNC),
		     "file %u %s: flags", rec->id, rec->path);
	if (rec->kind == CTM_FILE_PATH && rec->u[0] && (dir_end(r, fd, rec->path) || text_seek(fd, rec)))
		return;
	pos = lists ? dir_position(r, fd, rec) : rec->pos;
	if (pos && (rec->kind == CTM_FILE_PATH || rec->kind == CTM_FILE_MEMFD))
		restore_must(r, SYS(lseek, fd, pos, 0), "file %u %s: position", rec->id, rec->path);
	if ((pos && lists) || (pos == __INT64_MAX__ && (rec->mode & S_IFMT) == S_IFDIR))
		pin_position(r, fd, pos);
}

/* A terminal or a socket may also be the output, and the caller's shell goes on using it. */
static void stream_unblock(int fd)
{
	long flags = SYS(fcntl, fd, F_GETFL);
	struct stat st;

	if (!(flags & O_ACCMODE) && !SYS(fstat, fd, &st) && (st.st_mode & S_IFMT) == S_IFIFO)
		SYS(fcntl, fd, F_SETFL, flags | O_NONBLOCK);
}

static void obj_settings(struct restore *r, const struct file_obj *f, const struct ctm_rec_file *rec)
{
	if (rec->kind == CTM_FILE_MAPPED || proc_rec(r, f) || rec->kind == CTM_FILE_SEGMENT ||
	    rec->kind == CTM_FILE_PIDFD || rec->oflags & O_PATH)
		return;
	/* A file that stays at home is the original, or else the module knows its flags. */
	if (rec->kind != CTM_FILE_HOME)
		flags_and_position(r, f->fd, rec);
	else if (r->land.flags & CTM_LAND_CHECKPOINT && rec->oflags & O_NONBLOCK)	/* a new stream */
		stream_unblock(f->fd);
	if (rec->sig)
		restore_must(r, SYS(fcntl, f->fd, F_SETSIG, rec->sig), "file %u: signal", rec->id);
	if (rec->owner || rec->oflags & FASYNC) {
		struct file_owner *o = restore_alloc(r, sizeof(*o));

		*o = (struct file_owner){ r->owners, rec->id, rec->owner, rec->oflags, -1 };
		if (rec->kind != CTM_FILE_PATH && rec->kind != CTM_FILE_MEMFD)
			o->number = rec->pos - 1;
		r->owners = o;
	}
}

static void set_owner(struct restore *r, const struct file_owner *o)
{
	int fd = obj_of(r, o->id)->fd;
	long ret = o->owner ? SYS(fcntl, fd, F_SETOWN, o->owner) : 0;
	struct number_loan loan;

	if (ret != -ESRCH)		/* the owner has exited; it got no signals before either */
		restore_must(r, ret, "file %u: owner", o->id);
	if (!(o->oflags & FASYNC))
		return;
	ret = number_borrow(&loan, o->number < 0 ? fd : o->number, fd);
	if (ret >= 0)
		ret = SYS(fcntl, ret, F_SETFL, o->oflags & FLAGS_SET);
	number_return(&loan);
	restore_must(r, ret, "file %u: O_ASYNC", o->id);
}

void files_own(struct restore *r)
{
	for (struct file_owner *o = r->owners; o; o = o->next) {
		creds_use(r, obj_of(r, o->id)->set);	/* they decide whom the signal may reach */
		set_owner(r, o);
	}
	for (const struct pair_end *e = r->ends; e && !r->me; e = e->next) {
		creds_use(r, obj_of(r, e->id)->set);
		pair_complete(r, e);
	}
	creds_use(r, r->own);
}

static void segment_take(struct restore *r, struct file_obj *f, const struct ctm_rec_file *rec)
{
	f->peer = sysv_segment(r, rec);
	if (rec->handle)
		sysv_early(r, f->peer, rec);
}

/*
 * A file below /proc/PID is opened as soon as its task exists: the leader's with all other files,
 * another member's by each process that holds it, and a thread's at the end.  The position is
 * also restored at the end, when the contents describe the program and not the restorer.
 */
static bool is_proc(const struct ctm_rec_file *rec)
{
	return rec->kind == CTM_FILE_PATH && rec->path_len > 6 && !memcmp(rec->path, "/proc/", 6) &&
	       rec->path[6] >= '1' && rec->path[6] <= '9';
}

/* Is this one of the files of the restorer's own process that only its owner may read? */
static bool is_own_private(const struct ctm_rec_file *rec)
{
	static const char names[][12] = {
		"pagemap", "environ", "auxv", "io", "mem", "personality", "syscall",
	};
	char own[32];
	const char *name = rec->path;
	size_t length = text_format(own, sizeof(own), "/proc/%u/", (unsigned int)SYS(getpid));

	if (rec->oflags & O_ACCMODE || rec->path_len <= length || memcmp(name, own, length))
		return false;
	name += length;
	if (strlen(name) > 5 && !memcmp(name, "task/", 5)) {
		for (name += 5; *name >= '0' && *name <= '9'; name++)
			;
		name += *name == '/';
	}
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (strlen(name) == strlen(names[i]) && !memcmp(name, names[i], strlen(name)))
			return true;
	return false;
}

/* The restorer is not dumpable, so those files belong to root for now. */
static long proc_open(struct restore *r, const struct ctm_rec_file *rec)
{
	struct open_how how = { .flags = open_flags(rec), .resolve = RESOLVE_NO_SYMLINKS };
	long fd = sys_open(rec->path, open_flags(rec));

	if (fd != -EACCES || !is_own_private(rec))
		return fd;
	return with_cap(r, CAP_DAC_OVERRIDE, SYS(openat2, AT_FDCWD, rec->path, &how, sizeof(how)));
}

static void proc_try(struct restore *r, struct file_obj *f)
{
	long fd = proc_open(r, proc_rec(r, f));

	if (fd >= 0)
		f->fd = temp_move(r, fd);
}

static void proc_take(struct restore *r, struct file_obj *f, const struct ctm_rec_file *rec)
{
	struct ctm_rec_file *kept = restore_alloc(r, sizeof(*rec) + rec->path_len + 1);

	memcpy(kept, rec, sizeof(*rec) + rec->path_len);
	/* set by checkpoints; stale for a new task */
	kept->isize = kept->mtime_ns = kept->u[1] = 0;
	f->kind = CTM_FILE_PATH;
	f->peer = (__u64)kept - r->land.hole;
	r->proc_files = true;
	proc_try(r, f);
}

/* All reads of such a file fail with ESRCH, and so would a seek. */
static void former_take(struct restore *r, struct file_obj *f, struct ctm_rec_file *rec)
{
	f->fd = temp_move(r, open_gone(r, text_after(rec->path, CTM_PATH_FORMER_TASK),
				       open_flags(rec) & ~O_ACCMODE, 0));
	rec->pos = rec->u[0] = 0;
}

/* The module makes such a file on request, whether or not its task still exists. */
static long open_outside(struct restore *r, const struct ctm_rec_file *rec)
{
	char path[64];

	text_format(path, sizeof(path), "/proc/%s", text_after(rec->path, CTM_PATH_OUTSIDE_TASK));
	return restore_must(r, SYS(openat, AT_FDCWD, path, open_flags(rec), 0, 0, CTM_OUTSIDE_RESTORER),
			    "file %s", path);
}

/* Remember a descriptor for files_proc().  Return true if the file cannot be opened yet. */
bool proc_note(struct restore *r, struct file_obj *f, const struct ctm_rec_fd *rec)
{
	struct proc_fd *p = restore_alloc(r, sizeof(*p));

	if (f->fd < 0 && f->at < 0)
		proc_try(r, f);
	*p = (struct proc_fd){ r->proc_fds, *rec, f->fd < 0 };
	r->proc_fds = p;
	return p->held;
}

void files_proc(struct restore *r)
{
	for (const struct proc_fd *p = r->proc_fds; p; p = p->next) {
		struct file_obj *f = obj_of(r, p->rec.id);
		const struct ctm_rec_file *rec = proc_rec(r, f);

		if (p->held) {
			long fd = f->fd < 0 ? restore_must(r, proc_open(r, rec), "file %s", rec->path) : f->fd;

			restore_must(r, SYS(dup3, fd, p->rec.fd, p->rec.cloexec ? O_CLOEXEC : 0), "fd %u", p->rec.fd);
			if (f->fd < 0)
				SYS(close, fd);
			f->fd = p->rec.fd;
		}
		if (!(rec->oflags & O_PATH))
			flags_and_position(r, p->rec.fd, rec);
	}
}

void files_take(struct restore *r, const struct ctm_rec_file *rec)
{
	struct file_obj *f = obj_new(r, rec->id);

	if (rec->path_len >= CTM_PATH_MAX)
		restore_fail(r, EBADMSG, "file %u: path too long", rec->id);
	f->set = r->selected;
	f->peer = rec->kind == CTM_FILE_PATH ? 0 : rec->peer;
	if (rec->kind == CTM_FILE_PIPE_R || rec->kind == CTM_FILE_PIPE_W)
		pipe_take(r, f, rec);
	else if (rec->kind == CTM_FILE_SOCKPAIR)
		pair_take(r, f, rec);
	else if (rec->kind == CTM_FILE_SOCKET)
		socket_take(r, f, (struct ctm_rec_file *)rec);
	else if (rec->kind == CTM_FILE_INET)
		inet_take(r, f, rec);
	else if (rec->kind == CTM_FILE_MEMFD)
		memfd_take(r, f, rec);
	else if (rec->kind == CTM_FILE_SEGMENT)
		segment_take(r, f, rec);
	else if (rec->kind == CTM_FILE_PIDFD)
		pidfd_take(r, f, rec);
	else if (rec->kind == CTM_FILE_INOTIFY)
		inotify_take(r, f, rec);
	else if (rec->kind == CTM_FILE_PATH && rec->handle)
		f->fd = temp_move(r, open_held(r, (struct ctm_rec_file *)rec));
	else if (is_proc(rec))
		proc_take(r, f, rec);
	else if (rec->kind == CTM_FILE_PATH && text_after(rec->path, CTM_PATH_FORMER_TASK))
		former_take(r, f, (struct ctm_rec_file *)rec);
	else if (rec->kind == CTM_FILE_PATH && text_after(rec->path, CTM_PATH_OUTSIDE_TASK))
		f->fd = temp_move(r, open_outside(r, rec));
	else
		f->fd = temp_move(r, obj_make(r, rec));
	f->kind = rec->kind;
	obj_settings(r, f, rec);
}

int files_segment(struct restore *r, __u32 id)
{
	struct file_obj *f = obj_of(r, id);

	return f->kind == CTM_FILE_SEGMENT ? (int)f->peer : -1;
}

bool files_guard(struct restore *r, __u32 id, bool shared)
{
	struct file_obj *f = obj_of(r, id);

	/* Only a fork has files of the view among those that are only mapped. */
	if (r->host < 0 || f->guarded || (f->kind == CTM_FILE_MAPPED && !shared && !r->land.fork))
		return true;
	f->guarded = 1;
	return restore_try(r, SYS(fgetxattr, f->fd, CTM_VIEW_XATTR_MAP, 0, 0), "mapped file") != -EBUSY;
}

int files_map_read_only(struct restore *r, __u32 id)
{
	const struct file_obj *f = obj_of(r, id);

	if (f->kind != CTM_FILE_MEMFD)
		restore_fail(r, EBADMSG, "file %u: not a memfd", id);
	return (int)restore_must(r, reopen(f->fd, O_RDONLY), "file %u: open for reading", id);
}

int files_map(struct restore *r, __u32 id)
{
	struct file_obj *f = obj_of(r, id);

	if (f->kind != CTM_FILE_PATH && f->kind != CTM_FILE_MAPPED && f->kind != CTM_FILE_MEMFD &&
	    f->kind != CTM_FILE_HOME)
		restore_fail(r, EBADMSG, "file %u: cannot be mapped", id);
	return f->fd;
}
