// SPDX-License-Identifier: GPL-2.0
/*
 * Writes copies of temporary files; see kept_writer.h.
 */
#include <errno.h>
#include <search.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sendfile.h>
#include <unistd.h>

#include "io.h"
#include "kept_writer.h"

#define PIECE	(16u << 20)

/* ---- hard links ---- */

static int compare_linked(const void *one, const void *other)
{
	return memcmp(one, other, offsetof(struct linked, names));
}

/* Find or make the entry. Return NULL if there is no memory. */
static struct linked *find_linked(void **tree, const struct stat *st)
{
	struct linked key = { .device = st->st_dev, .inode = st->st_ino };
	struct linked **found = tfind(&key, tree, compare_linked);
	struct linked *new = found ? NULL : malloc(sizeof(key));

	if (new && !(found = tsearch(memcpy(new, &key, sizeof(key)), tree, compare_linked)))
		free(new);
	return found ? *found : NULL;
}

void linked_count(void **tree, const struct stat *st)
{
	struct linked *l = S_ISDIR(st->st_mode) || st->st_nlink < 2 ? NULL : find_linked(tree, st);

	if (l)
		l->names++;
}

bool linked_is_complete(void **tree, const struct stat *st)
{
	const struct linked *l = find_linked(tree, st);

	return l && l->names >= st->st_nlink;
}

bool linked_is_charged(void **tree, const struct stat *st, bool charge)
{
	struct linked *l = S_ISDIR(st->st_mode) || st->st_nlink < 2 ? NULL : find_linked(tree, st);

	return l && (l->charged |= charge);
}

static void free_linked(void *linked)
{
	free(((struct linked *)linked)->first);
	free(linked);
}

void linked_free(void *tree)
{
	tdestroy(tree, free_linked);
}

/* ---- records ---- */

static bool take_room(struct kept_writer *w, uint64_t length)
{
	if (w->error || sizeof(struct kept_file) + length > w->room)
		return false;
	w->room -= sizeof(struct kept_file) + length;
	return true;
}

void kept_write_record(struct kept_writer *w, struct kept_file *copy, const void *contents,
		       size_t length)
{
	kept_file_set_length(copy, length);
	w->error = w->error ?: write_full(w->fd, copy, sizeof(*copy)) ?:
		   write_full(w->fd, contents, length);
}

bool kept_write_bytes(struct kept_writer *w, struct kept_file *copy, const void *contents,
		      size_t length)
{
	if (!take_room(w, length))
		return false;
	kept_write_record(w, copy, contents, length);
	return true;
}

static bool append_copy(struct kept_writer *w, const struct kept_file *copy, int fd)
{
	uint64_t left = kept_file_length(copy);
	ssize_t put;
	off_t at = 0;

	if (write_full(w->fd, copy, sizeof(*copy)))
		return false;
	for (w->unsynced += sizeof(*copy); left; left -= (uint64_t)put) {
		put = sendfile(w->fd, fd, &at, left < PIECE ? left : PIECE);
		if (put <= 0)
			return false;
		w->unsynced += (uint64_t)put;
		if (!w->syncs || w->unsynced < PIECE)
			continue;
		w->unsynced = 0;
		if (fdatasync(w->fd))
			w->error = -errno;
	}
	return true;
}

/* Another program may shorten the file meanwhile, or fill the disk. */
static bool write_contents(struct kept_writer *w, const struct kept_file *copy, int fd)
{
	off_t start = lseek(w->fd, 0, SEEK_CUR);

	if (!take_room(w, kept_file_length(copy)))
		return false;
	if (append_copy(w, copy, fd))
		return true;
	if (ftruncate(w->fd, start) || lseek(w->fd, start, SEEK_SET) < 0)
		w->error = -errno;
	return false;
}

static bool write_first_name(struct kept_writer *w, struct kept_file *copy, int fd)
{
	char target[PATH_MAX];
	ssize_t length;

	if (!S_ISLNK(copy->mode))
		return write_contents(w, copy, fd);
	length = readlinkat(fd, "", target, sizeof(target));
	return length > 0 && kept_write_bytes(w, copy, target, (size_t)length);
}

bool kept_write(struct kept_writer *w, struct kept_file *copy, int fd)
{
	struct linked *l;
	struct stat st;

	if (!(copy->mode & KEPT_LINKED))
		return write_first_name(w, copy, fd);
	l = fstat(fd, &st) ? NULL : find_linked(&w->linked, &st);
	if (l && l->first) {
		copy->mode |= KEPT_LINK;
		return kept_write_bytes(w, copy, l->first, strlen(l->first));
	}
	if (!l || !write_first_name(w, copy, fd))
		return false;
	l->first = strdup(copy->path);
	w->error = l->first ? w->error : -ENOMEM;
	return true;
}
