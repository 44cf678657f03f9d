// SPDX-License-Identifier: GPL-2.0
/*
 * Temporary files across a reboot of home; see common/kept_file.h.
 *
 * The relay keeps a copy of such a file for the next server. A server that stops sends one of each.
 * A mapped file has one all the time, because its loss would end the job with SIGBUS, and the
 * server may have no chance to stop in order. The server withdraws a copy before it confirms a
 * change to the file. Pages that the host has changed since are written back to the next server.
 *
 * A large file does not fit into the relay. continuumd saves it like a closed one, after the server
 * has stopped. The relay gets only its description, by which the next server recognizes it.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "common/fdinfo.h"
#include "common/kept_file.h"
#include "common/temporary.h"
#include "common/trusted_path.h"
#include "server.h"

#define BACKLOG_MAX	(8u << 20)	/* beyond this, a new copy waits for kept_refresh() */

/* Return the flock(2) lock of the open file, 0 if it has none, or -1 if a range is locked. */
static int find_lock(int fd)
{
	struct flock range = { .l_type = F_WRLCK };

	if (fdinfo_lock_kinds(-1, 0, fd) & 1u << CTM_LOCK_OFD || fcntl(fd, F_OFD_GETLK, &range) ||
	    range.l_type != F_UNLCK)
		return -1;
	return fdinfo_flock(fd);
}

static unsigned int copies;

static struct kept_file *describe_large(int fd)
{
	struct kept_file *copy = must_alloc(sizeof(*copy));

	if (!kept_file_describe(fd, copy)) {
		free(copy);
		return NULL;
	}
	copy->size = sizeof(*copy);
	copy->size_high = 0;
	copy->mode |= KEPT_LARGE;
	return copy;
}

/* Return a copy, to be freed, if the node is a temporary file that only the job uses. */
static struct kept_file *make_copy(const struct node *node, bool node_stops)
{
	const struct file *file = node->files;
	struct ctm_homefs users = { .handle = file ? file->record.handle : 0 };
	struct kept_file *copy;
	int fd, readable, lock;

	/* The next server could make the file of a set-user-ID member with another's ids. */
	if (server.uid != server.owner || !file || (file->next && node->locked) ||
	    node->waiting || now_ms() < node->opened_until ||
	    (!node->copied && copies >= CTM_KEPT_FILES) ||
	    homefs_call(server.table, CTM_HOMEFS_USERS, &users) || users.state)
		return NULL;
	fd = file_fd(file);
	readable = (file->record.flags & O_ACCMODE) == O_WRONLY ?
		   open(fd_path(fd), O_RDONLY | O_CLOEXEC) : dup(fd);
	copy = S_ISREG(node->mode) ? kept_file_save(readable) : NULL;
	if (!copy && S_ISREG(node->mode) && node_stops)
		copy = describe_large(readable);
	close(readable);
	lock = copy ? find_lock(fd) : -1;
	close(fd);
	if (lock < 0) {
		free(copy);
		return NULL;
	}
	copy->lock = (uint32_t)lock;
	return copy;
}

static void set_copied(struct node *node, bool copied)
{
	if (copied == node->copied)
		return;
	copies += copied - node->copied;
	node->copied = copied;
	sync_note_copies();
}

void kept_withdraw(struct node *node)
{
	if (!node || !node->copied)
		return;
	link_send(&server.link, FRAME_KEPT, node->by_id.key, NULL, 0);
	set_copied(node, false);
}

void kept_send(struct node *node, bool node_stops)
{
	struct stat st;
	struct kept_file *copy = fstat(node->fd, &st) ? NULL : make_copy(node, node_stops);

	if (!copy) {
		kept_withdraw(node);
		return;
	}
	link_send(&server.link, FRAME_KEPT, node->by_id.key, copy, copy->size);
	set_copied(node, true);
	node->copied_ctime = st.st_ctim;
	free(copy);
}

void kept_written(struct node *node)
{
	if (node->copied && server.link.queued < BACKLOG_MAX)
		kept_send(node, false);
	else
		kept_withdraw(node);
}

void kept_send_name(struct node *node, bool spare)
{
	struct kept_file *copy = node->named ? NULL : removed_describe(node, spare);

	if (!copy)
		return;
	link_send(&server.link, FRAME_KEPT, node->by_id.key, copy, copy->size);
	node->named = true;
	free(copy);
}

/* Only the guard tells the server that another process opens the file. */
void kept_refresh(struct node *node)
{
	struct stat st;

	if (!node->mapped || node->guard != GUARD_ALL || node->unguarded || fstat(node->fd, &st))
		kept_withdraw(node);
	else if (!node->copied || memcmp(&st.st_ctim, &node->copied_ctime, sizeof(st.st_ctim)))
		kept_send(node, false);
}

void kept_take(uint64_t id, const void *copy, size_t size)
{
	struct node *node = node_of(id);

	if (!node || !node->files || node->kept || size < sizeof(struct kept_file) ||
	    kept_file_length(copy) != size - sizeof(struct kept_file) ||
	    ((const struct kept_file *)copy)->path[PATH_MAX - 1]) {
		link_send(&server.link, FRAME_KEPT, id, NULL, 0);
		return;
	}
	node->kept = memcpy(must_alloc(size), copy, size);
	/* This server makes the file with the ids of a member, which may not be the user's. */
	if (server.uid != server.owner)
		node->kept->mode &= ~(uint32_t)(S_ISUID | S_ISGID);
	set_copied(node, true);
}

/* A crash can have lost the last writes. Return false if someone has changed the file since. */
static bool repair(int fd, const struct kept_file *copy, const struct stat *st)
{
	const ssize_t length = (ssize_t)(copy->size - sizeof(*copy));
	const struct timespec *was = &copy->times[1];
	bool done;

	if (st->st_mtim.tv_sec > was->tv_sec ||
	    (st->st_mtim.tv_sec == was->tv_sec && st->st_mtim.tv_nsec > was->tv_nsec))
		return false;
	fd = open(fd_path(fd), O_WRONLY | O_CLOEXEC);
	done = pwrite(fd, copy->contents, (size_t)length, 0) == length && !ftruncate(fd, length);
	close(fd);
	return done;
}

static int open_locked(struct node *node, int flags)
{
	int fd = node_open(node, flags);

	if (fd < 0 || !node->kept->lock || !flock(fd, (int)node->kept->lock | LOCK_NB))
		return fd;
	close(fd);
	return -ENOLCK;
}

static bool is_unchanged(const struct kept_file *copy, const struct stat *st)
{
	return !memcmp(&st->st_mtim, &copy->times[1], sizeof(st->st_mtim));
}

static bool has_dirty_file(const struct node *node)
{
	const struct file *file = node->files;

	while (file && !file->record.dirty_boot)
		file = file->next;
	return file;
}

/* The file is still there. The gap in its lock did no harm, unless someone has changed the file. */
static int open_survivor(struct node *node, int flags)
{
	const struct kept_file *copy = node->kept;
	bool dirty = has_dirty_file(node);
	int fd = open_locked(node, flags);
	struct stat st;

	if (fd < 0)
		return fd;
	if (!fstat(fd, &st) && (dirty ? !(copy->mode & KEPT_LARGE) && repair(fd, copy, &st) :
				!copy->lock || is_unchanged(copy, &st)))
		return fd;
	close(fd);
	return -ENOLCK;
}

/* A write through a mapping may change no time, so the copy of continuumd can be older. */
static bool has_contents(int fd, const struct kept_file *copy)
{
	int readable = open(fd_path(fd), O_RDONLY | O_CLOEXEC);
	struct kept_file *now = kept_file_save(readable);
	bool same = now && now->size == copy->size &&
		    !memcmp(now->contents, copy->contents, kept_file_length(copy));

	free(now);
	close(readable);
	return same;
}

/*
 * continuumd does not know that the file is open, and may have made it again already. Another job
 * can have opened it since, and written to it, as it could have without the reboot.
 */
static int make_again(const struct kept_file *copy)
{
	int fd = (int)checked(open(copy->path, O_PATH | O_NOFOLLOW | O_CLOEXEC));
	bool large = copy->mode & KEPT_LARGE;
	struct stat st;

	if (!trusted_may_be_forged(fd) && !fstat(fd, &st) && S_ISREG(st.st_mode) &&
	    st.st_uid == geteuid()) {
		if (!is_unchanged(copy, &st)) {
			if (!copy->lock && temporary_was_restored(copy->path))
				return fd;
		} else if (large || has_contents(fd, copy)) {
			return fd;
		} else {
			unlink(copy->path);
		}
	}
	close(fd);
	return large ? -ESTALE : kept_file_restore(copy, copy->size);
}

int kept_open(struct node *node, int flags)
{
	bool removed = node->kept->mode & KEPT_REMOVED;
	uint64_t old = node->by_ino.key;
	struct stat st = { 0 };
	int fd;

	if (node->kept->mode & KEPT_SPARE && node_fd(node) >= 0)
		return node_open(node, flags);
	if (!removed && node_fd(node) >= 0)
		return open_survivor(node, flags);
	if (node->kept->mode & KEPT_SPARE)
		log_info("process %s: \"%s\" was replaced while its home was down; it keeps the old one",
			 server.job, node->name ?: "?");
	fd = removed ? removed_open(node->kept, flags) : make_again(node->kept);
	if (fd < 0)
		return fd;
	if (node->fd >= 0)
		close(node->fd);
	node->fd = open(fd_path(fd), O_PATH | O_CLOEXEC);
	node_stat(node, &st);
	if (flags & O_ACCMODE)
		sync_note_written(node);
	link_send(&server.link, FRAME_RENUMBERED, node->by_id.key,
		  &(struct renumbered){ node->by_ino.key, (uint64_t)st.st_blocks },
		  sizeof(struct renumbered))->head.ino = old;
	if (removed || (flags == O_RDWR && !(fcntl(fd, F_GETFL) & O_PATH)))
		return fd;
	close(fd);
	return open_locked(node, flags);
}

void kept_release(struct node *node)
{
	if (node->kept && node->kept->mode & KEPT_REMOVED)
		removed_discard(node->kept);
	if (node->kept && node->kept->mode & (KEPT_REMOVED | KEPT_LARGE))
		kept_withdraw(node);
	free(node->kept);
	node->kept = NULL;
}
