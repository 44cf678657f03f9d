// SPDX-License-Identifier: GPL-2.0
/*
 * Paths that the restorer uses for root, for a set-user-ID or set-group-ID member, or long after
 * the dump.
 *
 * The job's user may own a directory on the way, and may have put a symbolic link there since the
 * dump. The member's rights must not follow that link.
 */
#include "restore.h"
#include "common/trusted_path.h"

static bool is_privileged(const struct restore *r)
{
	const struct ctm_confinement *user = &r->land.confinement;
	const struct ctm_rec_creds *c = r->creds;

	return !c->fsuid || c->fsuid != user->uid || c->fsgid != user->gid || c->cap_effective;
}

static long open_trusting(const char *path, __u32 uid, unsigned int flags)
{
	return path[0] == '/' && strlen(path) < PATH_MAX ? trusted_open(path, uid, flags, 0) :
							  -EINVAL;
}

long path_open(struct restore *r, const char *path, unsigned int flags)
{
	return is_privileged(r) ? open_trusting(path, 0, flags) : sys_open(path, flags);
}

long path_open_directory(struct restore *r, const char *path, __u64 ino)
{
	struct ctm_land_file q = { .size = sizeof(q), .flags = CTM_LAND_FILE_DIRECTORY, .handle = ino };
	long fd = path_open(r, path, O_PATH | O_DIRECTORY | O_CLOEXEC);
	bool is_hidden = text_equal(path, CTM_VIEW_NO_PATH);
	char found[PATH_MAX];

	/* The file server has the rights of the job's user, and has chosen that directory. */
	if ((fd != -EACCES && !is_hidden) || (is_privileged(r) && r->land.confinement.uid) ||
	    SYS(ioctl, r->dev, CTM_IOC_LAND_FILE, &q))
		return fd;
	if (is_hidden)
		return q.fd;
	/* It may be on another file system with the same number, or in another mount namespace. */
	if (!SYS(fchdir, q.fd) && SYS(getcwd, found, sizeof(found)) > 0 && text_equal(found, path))
		return q.fd;
	SYS(close, q.fd);
	return fd;
}

long path_open_trusted(struct restore *r, const char *path, unsigned int flags)
{
	return open_trusting(path, is_privileged(r) ? 0 : r->creds->fsuid, flags);
}

long path_open_parent(struct restore *r, const char *path, const char **base)
{
	size_t length = strlen(path);
	char parent[PATH_MAX];

	while (length && path[length - 1] != '/')
		length--;
	*base = path + length;
	if (length >= PATH_MAX)
		return -ENAMETOOLONG;
	memcpy(parent, path, length);
	parent[length] = 0;
	return path_open_trusted(r, parent, O_PATH | O_DIRECTORY | O_CLOEXEC);
}

long path_open_saved(struct restore *r, const char *path, unsigned int flags, __u32 owner)
{
	long fd = path_open_trusted(r, path, flags);
	struct stat st;

	if (fd >= 0 && (SYS(fstat, fd, &st) ||
			(st.st_uid && st.st_uid != owner && st.st_uid != r->creds->fsuid)))
		restore_fail(r, ESTALE, "%s: it belongs to another user now", path);
	if (fd >= 0 && trusted_server(fd) != owner && trusted_is_squatted(fd, path, r->creds->fsuid))
		restore_fail(r, ESTALE, "%s: another user's FUSE mount covers it", path);
	return fd;
}

void path_check(struct restore *r, const char *path)
{
	/* Root's own programs use these names in the same way. */
	if (!is_privileged(r) || (!r->head.uid && !r->land.confinement.uid))
		return;
	if (path[0] != '/' || strlen(path) >= PATH_MAX || !trusted_has_parent(path, 0))
		restore_fail(r, EPERM, "%s: a privileged member's name in a user's directory", path);
}
