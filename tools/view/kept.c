// SPDX-License-Identifier: GPL-2.0
/*
 * Temporary files across a reboot of home; see common/kept_file.h.
 *
 * A server that stops executes no more requests, so its copy is final. Pages that the host has
 * changed since then are written back to the next server.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "common/kept_file.h"
#include "server.h"

/* Return the flock(2) lock of the open file, 0 if it has none, or -1 if a range is locked. */
static int find_lock(int fd)
{
	struct flock range = { .l_type = F_WRLCK };
	char path[48], text[1024] = "";
	const char *line;
	ssize_t got;
	int info;

	snprintf(path, sizeof(path), "/proc/self/fdinfo/%d", fd);
	info = open(path, O_RDONLY | O_CLOEXEC);
	got = read(info, text, sizeof(text) - 1);
	close(info);
	if (got <= 0 || strstr(text, "OFDLCK") || fcntl(fd, F_OFD_GETLK, &range) ||
	    range.l_type != F_UNLCK)
		return -1;
	line = strstr(text, "FLOCK");
	return !line ? 0 : strstr(line, "WRITE") ? LOCK_EX : LOCK_SH;
}

void kept_send(const struct file *file)
{
	static unsigned int sent;
	struct ctm_homefs users = { .handle = file->record.handle };
	struct kept_file *copy;
	int fd, lock;

	if ((file->record.flags & O_ACCMODE) != O_RDWR || file->node->files->next ||
	    sent == CTM_KEPT_FILES || homefs_call(server.table, CTM_HOMEFS_USERS, &users) ||
	    users.state)
		return;
	fd = file_fd(file);
	copy = kept_file_save(fd);
	lock = copy ? find_lock(fd) : -1;
	close(fd);
	if (lock >= 0) {
		copy->lock = (uint32_t)lock;
		link_send(&server.link, FRAME_KEPT, file->node->by_id.key, copy, copy->size);
		sent++;
	}
	free(copy);
}

void kept_take(uint64_t id, const void *copy, size_t size)
{
	struct node *node = node_of(id);

	if (node && node->files && !node->kept && size >= sizeof(struct kept_file) &&
	    ((const struct kept_file *)copy)->size == size &&
	    !((const struct kept_file *)copy)->path[PATH_MAX - 1])
		node->kept = memcpy(must_alloc(size), copy, size);
}

/* The file is still there. The gap in its lock did no harm, unless someone has changed the file. */
static int open_survivor(struct node *node)
{
	const struct timespec *was = &node->kept->times[1];
	int fd = (int)checked(open(fd_path(node->fd), O_RDWR | O_CLOEXEC));
	struct stat st;

	if (fd < 0 || !node->kept->lock ||
	    (!flock(fd, (int)node->kept->lock | LOCK_NB) && !fstat(fd, &st) &&
	     st.st_mtim.tv_sec == was->tv_sec && st.st_mtim.tv_nsec == was->tv_nsec))
		return fd;
	close(fd);
	return -ENOLCK;
}

int kept_open(struct node *node)
{
	uint64_t old = node->by_ino.key;
	struct stat st;
	int fd;

	if (node_fd(node) >= 0)
		return open_survivor(node);
	/* continuumd does not know that the file is open, and may have made it again already. */
	if (!lstat(node->kept->path, &st) && st.st_uid == geteuid() &&
	    !memcmp(&st.st_mtim, &node->kept->times[1], sizeof(st.st_mtim)))
		unlink(node->kept->path);
	fd = kept_file_restore(node->kept, node->kept->size);
	if (fd < 0)
		return fd;
	node->fd = open(fd_path(fd), O_PATH | O_CLOEXEC);
	node_stat(node, &st);
	link_send(&server.link, FRAME_RENUMBERED, node->by_id.key, &node->by_ino.key,
		  sizeof(node->by_ino.key))->head.ino = old;
	return fd;
}
