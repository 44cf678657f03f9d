// SPDX-License-Identifier: GPL-2.0
/*
 * Checks that the file systems of a checkpoint's process are mounted; see saved_mounts.h.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "continuumctl/util/output.h"
#include "saved_mounts.h"

static struct mount {
	uint64_t shared_root;
	char path[CTM_PATH_MAX];
} mounts[CTM_MOUNTS_MAX];
static unsigned int count;

void saved_mounts_scan(const struct ctm_rec *rec)
{
	const struct ctm_rec_mount *m = (const void *)(rec + 1);

	if (rec->type == CTM_REC_HEAD)
		count = 0;
	if (rec->type != CTM_REC_MOUNT || rec->len <= sizeof(*m) || count == CTM_MOUNTS_MAX)
		return;
	mounts[count].shared_root = m->shared_root;
	snprintf(mounts[count++].path, CTM_PATH_MAX, "%.*s", (int)(rec->len - sizeof(*m)), m->path);
}

/*
 * O_DIRECTORY triggers an automount. The server of an export, or a node that mounts its parent, has
 * the same inode there. /tmp serves as well on any file system. The restorer reports other errors.
 */
static bool is_missing(const struct mount *m)
{
	int fd = open(m->path, O_PATH | O_DIRECTORY | O_CLOEXEC);
	struct statx st;
	bool bare;

	if (fd < 0)
		return errno == ENOENT;
	bare = !statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_MODE | STATX_INO, &st) &&
	       !(st.stx_attributes & STATX_ATTR_MOUNT_ROOT) && !(st.stx_mode & S_ISVTX) &&
	       st.stx_ino != m->shared_root;
	close(fd);
	return bare;
}

int saved_mounts_check(const struct saved_files *s, bool at_home)
{
	const struct mount *m = mounts;

	saved_files_take_rights(s->creds[0]);
	while (m < mounts + count && !((at_home || m->shared_root) && is_missing(m)))
		m++;
	saved_files_return_rights();
	if (m == mounts + count)
		return 0;
	fail(-ESTALE, "the process works in %s, which is not mounted: mount it, or use --force",
	     printable_path(m->path));
	return -EAGAIN;
}
