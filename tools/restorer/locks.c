/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Reacquires file locks.
 *
 * This happens after the temporary descriptors are closed, because closing any descriptor of a
 * file releases the process's POSIX locks on it.
 */
#include "restore.h"
#include <asm/errno.h>

struct lock {
	struct lock *next;
	struct ctm_rec_lock rec;
};

void locks_take(struct restore *r, const struct ctm_rec_lock *rec)
{
	struct lock *l = restore_alloc(r, sizeof(*l));

	*l = (struct lock){ r->locks, *rec };
	r->locks = l;
}

static long lock_set(const struct ctm_rec_lock *l)
{
	struct flock range = { .l_type = l->write ? F_WRLCK : F_RDLCK, .l_start = l->start, .l_len = l->len };
	long ret = l->kind == CTM_LOCK_FLOCK ? -EBADF :
		   SYS(fcntl, l->fd, l->kind == CTM_LOCK_OFD ? F_OFD_SETLK : F_SETLK, &range);

	/* 9p turns flock(2) into a lock of the open file, which fcntl(2) would refuse in this mode. */
	if (ret == -EBADF && l->kind != CTM_LOCK_POSIX && !l->start && !l->len)
		return SYS(flock, l->fd, (l->write ? LOCK_EX : LOCK_SH) | LOCK_NB);
	return ret;
}

/* A guard holds the locks of a job that continuumd has saved. Without one, this does nothing. */
static void lock_take_over(struct restore *r, const struct ctm_rec_lock *l)
{
	struct ctm_take_lock arg = {
		.size = sizeof(arg), .fd = l->fd, .from_fd = -1, .kind = l->kind, .write = l->write,
		.start = l->start, .len = l->len,
	};

	if (r->land.flags & CTM_LAND_CHECKPOINT)
		SYS(ioctl, r->dev, CTM_IOC_TAKE_LOCK, &arg);
}

void locks_finish(struct restore *r)
{
	for (const struct lock *l = r->locks; l; l = l->next) {
		long ret;

		lock_take_over(r, &l->rec);
		ret = lock_set(&l->rec);
		if (ret == -EAGAIN || ret == -EACCES)
			restore_fail(r, EBUSY, "fd %u: somebody else has locked its file", l->rec.fd);
		restore_must(r, ret, "fd %u: lock", l->rec.fd);
	}
}
