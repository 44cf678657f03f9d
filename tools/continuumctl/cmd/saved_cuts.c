// SPDX-License-Identifier: GPL-2.0
/*
 * The log of cuts; see saved_cuts.h.
 *
 * An append has the file's mtime from before it. A cut that moves bytes sets that time, so the
 * append precedes the cut if its time is lower.
 */
#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <poll.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <unistd.h>

#include "common/config.h"
#include "common/io.h"
#include "saved_cuts.h"

#define USERS_LOG	"/var/tmp/continuum-cuts.%u"
#define ROOTS_LOG	STATE_DIR "/cuts"
#define LOG_RANGES	(4 * SAVED_CUTS_MAX)
#define LOCK_MS		10000
#define TICK_MS		2500		/* of the times of files, at most */
#define LOOK_MS		5

/* One removed range. Those of a cut are in descending order, so they can be applied one by one. */
struct range {
	uint64_t ino;
	int64_t born_ns;	/* of the file, or 0 */
	int64_t cut_ns;		/* with @moved, the file's mtime afterwards; else CLOCK_REALTIME */
	uint64_t pos, len;
	uint64_t moved;
	uint64_t unused[2];
};

_Static_assert(512 % sizeof(struct range) == 0, "a crash must not leave half a range");

static int log_fd = -1;
static struct range ranges[LOG_RANGES];

/* Another user may have taken the name. */
static bool open_log(void)
{
	char path[sizeof(ROOTS_LOG) + sizeof(USERS_LOG) + 8] = ROOTS_LOG;
	struct stat st;

	if (geteuid())
		snprintf(path, sizeof(path), USERS_LOG, geteuid());
	log_fd = open(path, O_RDWR | O_APPEND | O_CREAT | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC,
		      0600);
	return log_fd >= 0 && !fstat(log_fd, &st) && S_ISREG(st.st_mode) && st.st_uid == geteuid() &&
	       st.st_nlink == 1 && !(st.st_mode & (S_IWGRP | S_IWOTH));
}

bool saved_cuts_lock(uint64_t ino)
{
	struct flock lock = { .l_type = F_WRLCK, .l_start = (off_t)(ino % INT64_MAX), .l_len = 1 };
	static int patience_ms = LOCK_MS;	/* the user may hold the lock, and root may be waiting */
	bool usable = open_log();

	while (usable && fcntl(log_fd, F_OFD_SETLK, &lock)) {
		usable = errno == EAGAIN && patience_ms > 0;
		patience_ms -= usable ? LOOK_MS : 0;
		poll(NULL, 0, usable ? LOOK_MS : 0);
	}
	if (!usable)
		saved_cuts_unlock();
	return usable;
}

void saved_cuts_unlock(void)
{
	close(log_fd);
	log_fd = -1;
}

/* Fill in what names the file @fd, and its mtime. The numbers and times of FUSE are unreliable. */
static bool identify(int fd, struct range *r)
{
	struct statfs fs;
	struct statx st;

	if (log_fd < 0 || fstatfs(fd, &fs) || fs.f_type == FUSE_SUPER_MAGIC ||
	    statx(fd, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, STATX_BASIC_STATS | STATX_BTIME, &st))
		return false;
	*r = (struct range){
		.ino = st.stx_ino, .cut_ns = statx_ns(st.stx_mtime),
		.born_ns = st.stx_mask & STATX_BTIME ? statx_ns(st.stx_btime) : 0,
	};
	return true;
}

bool saved_cuts_can_add(int fd, size_t count)
{
	return count <= SAVED_CUTS_MAX && identify(fd, &(struct range){ 0 });
}

/* Give the file a later time than @before_ns, which an append before the cut may have. */
static void pass_tick(int fd, int64_t before_ns)
{
	const int64_t end = monotonic_ms() + TICK_MS;
	struct range now;

	while (identify(fd, &now) && now.cut_ns <= before_ns && monotonic_ms() < end) {
		poll(NULL, 0, LOOK_MS);
		futimens(fd, NULL);
	}
}

void saved_cuts_add(int fd, struct ctm_append *const *entry, size_t count, bool moved,
		    int64_t before_ns)
{
	struct range cut;
	off_t size;

	if (!saved_cuts_can_add(fd, count))
		return;
	if (moved)
		pass_tick(fd, before_ns);
	/* After a crash, the log must not have a cut that the file lacks. */
	if (fsync(fd) || !identify(fd, &cut))
		return;
	cut.moved = moved;
	cut.cut_ns = moved ? cut.cut_ns : realtime_ns();
	for (size_t i = 0; i < count; i++) {
		cut.pos = entry[i]->pos;
		cut.len = entry[i]->len;
		ranges[count - 1 - i] = cut;
	}
	size = lseek(log_fd, 0, SEEK_END);
	if (((size_t)size > (LOG_RANGES - count) * sizeof(cut) || (size_t)size % sizeof(cut)) &&
	    ftruncate(log_fd, 0))
		return;
	if (!write_full(log_fd, ranges, count * sizeof(cut)))
		fdatasync(log_fd);
}

/* Put the ranges of the file @fd into @ranges, oldest first. Return their number. */
static size_t load(int fd)
{
	size_t count = 0;
	struct range file;
	ssize_t got = identify(fd, &file) ? pread(log_fd, ranges, sizeof(ranges), 0) : 0;

	for (ssize_t i = 0; i < got / (ssize_t)sizeof(file); i++)
		if (ranges[i].ino == file.ino && ranges[i].born_ns == file.born_ns)
			ranges[count++] = ranges[i];
	return count;
}

static uint64_t position_after(const struct range *r, uint64_t pos)
{
	return pos <= r->pos ? pos : pos - MIN(r->len, pos - r->pos);
}

bool saved_cuts_follow(int fd, struct ctm_append *const *entry, size_t count)
{
	const struct range *end = ranges + load(fd);
	bool follows = false;

	for (size_t i = 0; i < count; i++) {
		struct ctm_append *a = entry[i];
		const int64_t before_ns = a->time_ns;

		for (const struct range *r = ranges; r < end; r++) {
			if (!r->moved || r->cut_ns <= before_ns || r->ino != a->ino)
				continue;
			if (a->pos >= r->pos && a->pos + a->len <= r->pos + r->len)
				a->len = 0;
			a->pos = position_after(r, a->pos);
			/* If the restore gave the file an older time, later appends would seem older. */
			a->time_ns = r->cut_ns;
			follows = true;
		}
	}
	return follows;
}

uint64_t saved_cuts_size(int fd, uint64_t size, int64_t ns)
{
	const struct range *end = ranges + load(fd);

	for (const struct range *r = ranges; r < end; r++)
		if (r->cut_ns > ns)
			size = position_after(r, size);
	return size;
}
