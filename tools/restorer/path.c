// SPDX-License-Identifier: GPL-2.0
/*
 * Paths that the restorer uses for root, or for a set-user-ID or set-group-ID member.
 *
 * The job's user may own a directory on the way, and may have put a symbolic link there since the
 * dump. The member's rights must not follow that link.
 */
#include "restore.h"
#include "common/trusted_path.h"

static bool is_privileged(const struct restore *r)
{
	const struct ctm_rec_creds *c = r->creds;

	return !c->fsuid || c->fsuid != r->head.uid || c->fsgid != r->sets[0]->rgid ||
	       c->cap_effective;
}

long path_open(struct restore *r, const char *path, unsigned int flags)
{
	if (!is_privileged(r))
		return sys_open(path, flags);
	return path[0] == '/' && strlen(path) < PATH_MAX ? trusted_open(path, flags, 0) : -EINVAL;
}

void path_check(struct restore *r, const char *path)
{
	char prefix[PATH_MAX];
	const char *rest = "/";

	/* Root's own programs use these names in the same way. */
	if (!is_privileged(r) ||
	    (!r->head.uid && !(r->land.confinement.flags & CTM_CONFINEMENT_USER)))
		return;
	if (path[0] == '/' && strlen(path) < PATH_MAX)
		for (rest = trusted_prefix(path, prefix); *rest && *rest != '/'; rest++)
			;
	if (*rest)
		restore_fail(r, EPERM, "%s: a privileged member's name in a user's directory", path);
}
