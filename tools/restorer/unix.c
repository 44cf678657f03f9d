/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Restores named unix sockets.
 *
 * Everything runs with the program's own privileges.  Any process on this node can reach a name
 * once it is bound, so the sockets are non-blocking.
 */
#include "files_internal.h"
#include <asm/errno.h>
#include <asm/socket.h>
#include <linux/fs.h>

#define BIND_TRIES	50	/* a copy that just migrated away may still hold an abstract name */
#define BIND_PAUSE_US	20000

struct full_name {
	struct full_name *next;
	__u32 id;
	struct unix_name name;
};

static long must(struct restore *r, long ret, const struct unix_name *name)
{
	const char *path = name->addr.path;

	return restore_must(r, ret, "unix socket %s%s", path[0] ? "" : "@", path + !path[0]);
}

static void name_from(struct restore *r, const struct ctm_rec_file *rec, struct unix_name *name)
{
	if (rec->path_len > CTM_SOCKET_NAME_MAX)
		restore_fail(r, EBADMSG, "file %u: socket name too long", rec->id);
	*name = (struct unix_name){ .addr.family = AF_UNIX, .len = sizeof(name->addr.family) + rec->path_len };
	memcpy(name->addr.path, rec->path, rec->path_len);
}

void unix_name_of(struct restore *r, int fd, struct unix_name *name)
{
	*name = (struct unix_name){ .len = sizeof(name->addr) };
	restore_must(r, SYS(getsockname, fd, &name->addr, &name->len), "unix socket: getsockname");
	if (name->addr.path[0])
		name->len--;		/* the NUL */
	for (const struct full_name *n = r->full_names; n; n = n->next)
		if (obj_of(r, n->id)->fd == fd)
			*name = n->name;
}

static int socket_new(struct restore *r, int type)
{
	return restore_must(r, SYS(socket, AF_UNIX, type | O_NONBLOCK, 0), "unix socket");
}

/* Is this a dead socket of the user or of @owner?  The probe does not disturb a live server. */
static bool is_stale(struct restore *r, const struct unix_name *name, __u32 owner)
{
	int probe = socket_new(r, SOCK_DGRAM);
	long ret = SYS(connect, probe, &name->addr, name->len);
	struct stat st;

	SYS(close, probe);
	return ret == -ECONNREFUSED && !SYS(lstat, name->addr.path, &st) && (st.st_mode & S_IFMT) == S_IFSOCK &&
	       (st.st_uid == owner || st.st_uid == SYS(setfsuid, -1));
}

/* Someone may have replaced the new file.  EPERM means that the program had not set the ids. */
static void name_give(struct restore *r, const struct unix_name *name, __u32 uid, __u32 gid)
{
	struct stat st;
	long fd, ret;

	must(r, SYS(lstat, name->addr.path, &st), name);
	if (st.st_uid == uid && st.st_gid == gid)
		return;
	fd = must(r, path_open(r, name->addr.path, O_PATH | O_NOFOLLOW | O_CLOEXEC), name);
	must(r, SYS(fstat, fd, &st), name);
	ret = (st.st_mode & S_IFMT) != S_IFSOCK || st.st_nlink != 1 ? -ESTALE :
	      SYS(fchownat, fd, "", uid, gid, AT_EMPTY_PATH);
	must(r, ret == -EPERM ? 0 : ret, name);
	SYS(close, fd);
}

/* Bind as much of @name as the program did, because its peers and getsockname(2) see that. */
static long name_bind(struct restore *r, int fd, const struct unix_name *name,
		      const struct ctm_rec_file *rec)
{
	__u64 len = rec->mtime_ns;
	long ret, back = len && len < rec->path_len && name->addr.path[0] ?
			 sys_open(".", O_PATH | O_CLOEXEC) : -1;
	struct unix_name part = *name;
	struct full_name *full;

	if (back < 0)
		return SYS(bind, fd, &name->addr, name->len);
	part.addr.path[rec->path_len - len] = 0;
	must(r, SYS(chdir, part.addr.path), name);
	memcpy(part.addr.path, name->addr.path + rec->path_len - len, len);
	/* A forged split must not lead to another place than the one that was checked. */
	ret = name->addr.path[rec->path_len - len - 1] != '/' || part.addr.path[0] == '/' ?
	      -EBADMSG : SYS(bind, fd, &part.addr, sizeof(part.addr.family) + len);
	must(r, SYS(fchdir, back), name);
	SYS(close, back);
	full = restore_alloc(r, sizeof(*full));
	*full = (struct full_name){ r->full_names, rec->id, *name };
	r->full_names = full;
	return ret;
}

static void name_take(struct restore *r, int fd, const struct unix_name *name,
		      const struct ctm_rec_file *rec)
{
	long ret, before = SYS(umask, rec->mode ? ~rec->mode & 0777 : 0077);
	int tries = BIND_TRIES;

	if (name->addr.path[0])
		path_check(r, name->addr.path);
	if (name->addr.path[0] && is_stale(r, name, rec->ino - 1))
		SYS(unlink, name->addr.path);
	while ((ret = name_bind(r, fd, name, rec)) == -EADDRINUSE && !name->addr.path[0] && --tries)
		sys_nap(BIND_PAUSE_US);
	must(r, ret, name);
	if (name->addr.path[0])
		files_name_made(r, AT_FDCWD, name->addr.path);
	SYS(umask, before);
}

/* Unlink the name again if the program had unlinked it. */
static void name_settle(struct restore *r, const struct unix_name *name, __u32 mode)
{
	if (name->addr.path[0] && !mode)
		must(r, SYS(unlink, name->addr.path), name);
}

/* Has the program unlinked this name, and given it to a socket that is restored already? */
static bool is_passed_on(struct restore *r, const struct ctm_rec_file *rec, const char *path)
{
	struct unix_name other;

	for (__u32 id = 1; path[0] && !rec->mode && id < rec->id; id++) {
		if (obj_of(r, id)->kind != CTM_FILE_SOCKET)
			continue;
		unix_name_of(r, obj_of(r, id)->fd, &other);
		if (!memcmp(other.addr.path, path, strlen(path) + 1))
			return true;
	}
	return false;
}

static long name_move(const char *from, const char *to)
{
	return SYS(renameat2, AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE);
}

int unix_socket(struct restore *r, const struct ctm_rec_file *rec)
{
	int fd = socket_new(r, rec->u[0]);
	char aside[CTM_SOCKET_NAME_MAX + sizeof(".restore")];
	struct unix_name name;
	bool moved;

	if (!rec->path_len)
		return fd;
	name_from(r, rec, &name);
	if (rec->u[4] & CTM_SOCKET_SAVED)
		files_parents_make(r, name.addr.path);
	text_format(aside, sizeof(aside), "%s.restore", name.addr.path);
	moved = is_passed_on(r, rec, name.addr.path) && !name_move(name.addr.path, aside);
	name_take(r, fd, &name, rec);
	if (name.addr.path[0] && rec->ino)
		name_give(r, &name, rec->ino - 1, (rec->ino - 1) >> 32);
	if (rec->size)
		must(r, SYS(listen, fd, rec->size - 1), &name);
	name_settle(r, &name, rec->mode);
	if (moved)
		must(r, name_move(aside, name.addr.path), &name);
	return fd;
}

void unix_connect(struct restore *r, int fd, int to)
{
	struct unix_name name;

	unix_name_of(r, to, &name);
	must(r, SYS(connect, fd, &name.addr, name.len), &name);
}

void unix_connect_outside(struct restore *r, int fd, const char *path, __u32 len)
{
	struct unix_name name = { .addr.family = AF_UNIX, .len = sizeof(name.addr.family) };
	int closed;

	memcpy(name.addr.path, path, len);
	if (len && !SYS(connect, fd, &name.addr, name.len + len))
		return;
	closed = socket_new(r, SOCK_DGRAM);
	restore_must(r, SYS(bind, closed, &name.addr, name.len), "unix socket: any name");
	unix_connect(r, fd, closed);
	SYS(close, closed);
}
