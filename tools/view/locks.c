// SPDX-License-Identifier: GPL-2.0
/*
 * File locks. They are taken on the open files in the module's table, so they exclude the programs
 * at home and stay held while the job moves.
 *
 * The relay has replaced each lock owner by the pid of the member, or by 0 for a lock of the open
 * file description. This server must not block, so a request that waits is tried again and again.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "server.h"

#define RETRY_FIRST_MS	2
#define RETRY_LAST_MS	32
#define RANGE_END	INT64_MAX

/* A request to take or release a lock. @operation is that of flock(2), or 0 for a byte range. */
struct wanted {
	struct wanted *next;
	fuse_req_t req;
	uint64_t unique, file, owner;
	struct flock range;
	int operation;
};

static struct wanted *waiting;
static uint64_t next_retry;
static unsigned int interval_ms;

static long lock_for_member(const struct file *file, uint64_t owner, struct flock *range, bool test)
{
	struct ctm_homefs lock = {
		.flags = test ? CTM_HOMEFS_TEST : 0,
		.handle = file->record.handle,
		.pid = (int32_t)owner,
		.type = (uint32_t)range->l_type,
		.start = (uint64_t)range->l_start,
		.end = range->l_len ? (uint64_t)(range->l_start + range->l_len - 1) : RANGE_END,
	};
	long result = homefs_call(server.table, CTM_HOMEFS_LOCK, &lock);

	if (!result && test)
		*range = (struct flock){
			.l_type = (short)lock.type, .l_pid = lock.pid, .l_start = (off_t)lock.start,
			.l_len = lock.end == RANGE_END ? 0 : (off_t)(lock.end - lock.start + 1),
		};
	return result;
}

static long try_lock(struct wanted *w, bool test)
{
	struct file *file = file_of(w->file);
	long result;
	int fd;

	if (!file || !file->record.handle)
		return -EIO;
	if (!test)
		node_set_locked(file->node);
	if (w->owner)
		return lock_for_member(file, w->owner, &w->range, test);
	fd = file_fd(file);
	if (fd < 0)
		return fd;
	w->range.l_pid = 0;
	result = checked(w->operation ? flock(fd, w->operation | LOCK_NB) :
			 fcntl(fd, test ? F_OFD_GETLK : F_OFD_SETLK, &w->range));
	close(fd);
	if (w->range.l_pid > 0)		/* not a pid of the capsule */
		w->range.l_pid = 0;
	return result;
}

static void lock_or_wait(struct wanted *w, bool wait)
{
	long result = try_lock(w, false);
	struct wanted **at = &waiting;

	next_retry = 0;			/* this may have released what another member waits for */
	interval_ms = RETRY_FIRST_MS;
	if (result != -EAGAIN || !wait) {
		reply_result(w->req, result);
		return;
	}
	while (*at)
		at = &(*at)->next;
	*at = must_alloc(sizeof(*w));
	**at = *w;
	(*at)->unique = server.unique;
}

static void end_wait(struct wanted **at, long result)
{
	struct wanted *w = *at;

	*at = w->next;
	reply_result(w->req, result);
	free(w);
}

int locks_retry(void)
{
	uint64_t now = now_ms();

	if (waiting && now >= next_retry) {
		for (struct wanted **at = &waiting; *at; ) {
			long result = try_lock(*at, false);

			if (result == -EAGAIN)
				at = &(*at)->next;
			else
				end_wait(at, result);
		}
		next_retry = now + interval_ms;
		interval_ms = interval_ms < RETRY_LAST_MS ? 2 * interval_ms : interval_ms;
	}
	return waiting ? (int)(next_retry - now) : -1;
}

void locks_interrupt(uint64_t unique)
{
	struct wanted **at = &waiting;

	while (*at && (*at)->unique != unique)
		at = &(*at)->next;
	if (*at)
		end_wait(at, -EINTR);
}

static void do_getlk(fuse_req_t req, fuse_ino_t id, struct fuse_file_info *info,
		     struct flock *range)
{
	struct wanted w = { .file = info->fh, .owner = info->lock_owner, .range = *range };
	long result = try_lock(&w, true);

	(void)id;
	if (result)
		reply_result(req, result);
	else
		fuse_reply_lock(req, &w.range);
}

static void do_setlk(fuse_req_t req, fuse_ino_t id, struct fuse_file_info *info,
		     struct flock *range, int wait)
{
	struct wanted w = {
		.req = req, .file = info->fh, .owner = info->lock_owner, .range = *range
	};

	(void)id;
	lock_or_wait(&w, wait);
}

static void do_flock(fuse_req_t req, fuse_ino_t id, struct fuse_file_info *info, int operation)
{
	struct wanted w = { .req = req, .file = info->fh, .operation = operation & ~LOCK_NB };

	(void)id;
	lock_or_wait(&w, !(operation & LOCK_NB));
}

/* A member has closed a descriptor, which ends its POSIX locks on the file. */
static void do_flush(fuse_req_t req, fuse_ino_t id, struct fuse_file_info *info)
{
	struct file *file = file_of(info->fh);
	struct flock all = { .l_type = F_UNLCK };

	(void)id;
	if (file && info->lock_owner)
		lock_for_member(file, info->lock_owner, &all, false);
	next_retry = 0;
	reply_result(req, 0);
}

void lock_ops_fill(struct fuse_lowlevel_ops *ops)
{
	ops->getlk = do_getlk;
	ops->setlk = do_setlk;
	ops->flock = do_flock;
	ops->flush = do_flush;
}
