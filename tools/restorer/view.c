/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Opens, through the view, a file that the home node keeps open; see common/view_proto.h.
 */
#include "common/view_proto.h"
#include "files_internal.h"
#include <asm/errno.h>
#include <asm/statfs.h>
#include <linux/magic.h>

long view_open(struct restore *r, const struct ctm_rec_file *rec, unsigned int flags, bool *copy)
{
	char name[sizeof(VIEW_ADOPT) + 24], reply[CTM_PATH_MAX + 2];
	struct statfs fs;
	long fd, length;

	text_format(name, sizeof(name), VIEW_ADOPT "%llu%s", rec->handle, rec->u[2] ? "c" : "");
	length = restore_must(r, SYS(getxattr, "/", name, reply, sizeof(reply) - 1), "file %s of its home", rec->path);
	reply[length] = 0;
	if (reply[0] == VIEW_ADOPT_TMPFILE)
		flags |= __O_TMPFILE | O_DIRECTORY;
	fd = length > 1 ? path_open_trusted(r, reply + 1, flags) : -EIO;
	restore_must(r, fd, "file %s of its home", rec->path);
	if (reply[0] == VIEW_ADOPT_SERVED && (SYS(fstatfs, fd, &fs) || fs.f_type != FUSE_SUPER_MAGIC))
		restore_fail(r, EAGAIN, "%s: a directory that it has locked or read in part (try again)",
			     rec->path);
	if (reply[0] == VIEW_ADOPT_ALIAS && SYS(unlink, reply + 1) == -EISDIR)
		SYS(rmdir, reply + 1);
	*copy = reply[0] == VIEW_ADOPT_COPY;
	return fd;
}
