// SPDX-License-Identifier: GPL-2.0
/*
 * File locks. They are taken on the open files in the module's table, so they exclude the programs
 * at home and stay held while the job moves.
 *
 * The relay has replaced each lock owner by the pid of the member, or by 0 for a lock of the open
 * file description. In a shared view, the upper half has the sequence number of the child's GPID.
 *
 * The main thread must not block. A request therefore waits in a thread of its own, so that it gets
 * its turn among the programs at home, and the kernel detects deadlocks.
 */
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "server.h"

#define RETRY_FIRST_MS	2
#define RETRY_LAST_MS	32
#define RANGE_END	INT64_MAX
#define STACK_SIZE	(64 << 10)
#define PENDING		1

/**
 * struct wanted - a request to take or release a lock
 * @next: in the list of those that wait
 * @req: the request
 * @unique: its number
 * @file: the FUSE file handle
 * @owner: the member, or 0 for the open file
 * @range: of a byte-range lock
 * @operation: that of flock(2), or 0 for a byte range
 * @has_thread: @thread waits for it
 * @thread: that thread
 * @handle: the file in the table, as try_lock() has found it
 * @fd: the same, for a lock of the open file
 * @interrupted: the thread is to give up
 * @result: from the thread: PENDING, 0 or -errno
 */
struct wanted {
	struct wanted *next;
	fuse_req_t req;
	uint64_t unique, file, owner;
	struct flock range;
	int operation;
	bool has_thread;
	pthread_t thread;
	uint64_t handle;
	int fd;
	atomic_bool interrupted;
	atomic_long result;
};

static struct wanted *waiting;
static uint64_t next_retry;
static unsigned int interval_ms;

static uint64_t child_of(uint64_t owner)
{
	return owner >> 32 ? CTM_GPID(CTM_GPID_NODE(server.gpid), owner >> 32) : 0;
}

/* Return the handle under which @owner locks the file, or -errno. */
static long handle_for(struct file *file, uint64_t owner)
{
	return child_of(owner) ? file_assign(file, child_of(owner)) : (long)file->record.handle;
}

static long lock_range(uint64_t handle, uint64_t owner, struct flock *range, uint32_t flags)
{
	struct ctm_homefs lock = {
		.flags = flags,
		.gpid = child_of(owner),
		.handle = handle,
		.pid = (int32_t)owner,
		.type = (uint32_t)range->l_type,
		.start = (uint64_t)range->l_start,
		.end = range->l_len ? (uint64_t)(range->l_start + range->l_len - 1) : RANGE_END,
	};
	long result = homefs_call(server.table, CTM_HOMEFS_LOCK, &lock);

	if (!result && flags & CTM_HOMEFS_TEST)
		*range = (struct flock){
			.l_type = (short)lock.type, .l_pid = lock.pid, .l_start = (off_t)lock.start,
			.l_len = lock.end == RANGE_END ? 0 : (off_t)(lock.end - lock.start + 1),
		};
	return result;
}

static long lock_file(int fd, struct wanted *w, bool wait)
{
	w->range.l_pid = 0;
	return checked(w->operation ? flock(fd, w->operation | (wait ? 0 : LOCK_NB)) :
		       fcntl(fd, wait ? F_OFD_SETLKW : F_OFD_SETLK, &w->range));
}

static long try_lock(struct wanted *w, bool test)
{
	struct file *file = file_of(w->file);
	long result;
	int fd;

	if (!file || file_report_lost(file))
		return -EIO;
	result = handle_for(file, w->owner);
	if (result < 0)
		return result;
	w->handle = (uint64_t)result;
	if (w->owner || test)
		return lock_range(w->handle, w->owner, &w->range, test ? CTM_HOMEFS_TEST : 0);
	fd = file_fd(file);
	if (fd < 0)
		return fd;
	result = lock_file(fd, w, false);
	close(fd);
	return result;
}

static void *await_lock(void *argument)
{
	struct wanted *w = argument;
	long result = -EINTR;

	while (result == -EINTR && !w->interrupted)
		result = w->owner ? lock_range(w->handle, w->owner, &w->range, CTM_HOMEFS_WAIT) :
				    lock_file(w->fd, w, true);
	/* The module learns of a lock on FUSE only from a call that does not wait. */
	if (!result && !w->owner && !is_local(w->fd))
		lock_file(w->fd, w, false);
	w->result = result;
	server_wake();
	return NULL;
}

/* Without a thread the request is tried again and again, and a deadlock goes unnoticed. */
static void start_thread(struct wanted *w)
{
	pthread_attr_t attributes;

	w->fd = w->owner ? -1 : file_fd(file_of(w->file));
	if (!w->owner && w->fd < 0)
		return;
	w->result = PENDING;
	pthread_attr_init(&attributes);
	pthread_attr_setstacksize(&attributes, STACK_SIZE);
	w->has_thread = !pthread_create(&w->thread, &attributes, await_lock, w);
	pthread_attr_destroy(&attributes);
}

/* A job that only waits for a lock has nothing to lose in a reboot of its home. */
static void reply_lock(const struct wanted *w, long result)
{
	struct file *file = file_of(w->file);

	if (!result && file && (w->operation ? w->operation != LOCK_UN : w->range.l_type != F_UNLCK))
		node_set_locked(file->node, true);
	reply_result(w->req, result);
}

static void lock_or_wait(struct wanted *w, bool wait)
{
	long result = try_lock(w, false);
	struct wanted **at = &waiting;

	next_retry = 0;			/* this may have released what another member waits for */
	interval_ms = RETRY_FIRST_MS;
	if (result != -EAGAIN || !wait) {
		reply_lock(w, result);
		return;
	}
	while (*at)
		at = &(*at)->next;
	*at = must_alloc(sizeof(*w));
	**at = *w;
	(*at)->unique = server.unique;
	start_thread(*at);
}

static void end_wait(struct wanted **at, long result)
{
	struct wanted *w = *at;

	*at = w->next;
	if (w->has_thread)
		pthread_join(w->thread, NULL);
	close(w->fd);
	reply_lock(w, result);
	free(w);
}

int locks_retry(void)
{
	uint64_t now = now_ms();
	bool due = now >= next_retry, polling = false;

	for (struct wanted **at = &waiting, *w; (w = *at); ) {
		long result = w->has_thread ? w->result : w->interrupted ? -EINTR :
			      due ? try_lock(w, false) : PENDING;

		if (result != PENDING && (w->has_thread || result != -EAGAIN)) {
			end_wait(at, result);
			continue;
		}
		/* The signal may come before the thread waits, so repeat it. */
		if (w->has_thread && w->interrupted)
			pthread_kill(w->thread, SIGUSR1);
		polling |= !w->has_thread || w->interrupted;
		at = &w->next;
	}
	if (due) {
		next_retry = now + interval_ms;
		interval_ms = interval_ms < RETRY_LAST_MS ? 2 * interval_ms : interval_ms;
	}
	return polling ? (int)(next_retry - now) : -1;
}

void locks_interrupt(uint64_t unique)
{
	for (struct wanted *w = waiting; w; w = w->next)
		if (w->unique == unique)
			w->interrupted = true;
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
	long handle = file && info->lock_owner ? handle_for(file, info->lock_owner) : 0;
	struct flock all = { .l_type = F_UNLCK };

	(void)id;
	if (handle > 0)
		lock_range((uint64_t)handle, info->lock_owner, &all, 0);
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
