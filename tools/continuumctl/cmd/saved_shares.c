// SPDX-License-Identifier: GPL-2.0
/*
 * The open files that saved jobs share; see saved_shares.h.
 */
#include <fcntl.h>
#include <glob.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/config.h"
#include "common/io.h"
#include "common/message.h"
#include "common/reboot.h"
#include "lib/cluster.h"
#include "saved_handles.h"
#include "saved_shares.h"

#define FILES_MAX	4096	/* that count in each image */
#define ACCESS_FLAGS	(O_ACCMODE | O_APPEND)

/* An open file, as it was when a job was saved. */
struct share {
	uint64_t key;
	int64_t made_ns;
	uint64_t pos, size;
	uint64_t has_others;
};

/* The last state of each open file that is in several images, sorted by key. */
static struct list shares;

static bool has_tag(const struct ctm_rec_file *rec)
{
	return rec->kind == CTM_FILE_PATH && CTM_OPEN_FILE_TAG(rec->peer);
}

/* The result lasts until the next call. */
static const char *path_of(const struct ctm_rec_file *rec)
{
	static char path[CTM_PATH_MAX];

	snprintf(path, sizeof(path), "%.*s", (int)rec->path_len, rec->path);
	return path;
}

/* Once a saved job is gone, a file of another job can get the tag of its file. */
static uint64_t key_of(const struct image_head *head, const struct ctm_rec_file *rec, const char *path)
{
	const uint64_t parts[] = {
		CTM_OPEN_FILE_TAG(rec->peer), head->uid, rec->oflags & ACCESS_FLAGS,
		image_sum(path, strlen(path)),
	};

	return image_sum(parts, sizeof(parts));
}

static int compare_keys(const void *a, const void *b)
{
	const struct share *x = a, *y = b;

	return (x->key > y->key) - (x->key < y->key);
}

/* ---- the list ---- */

static void scan_image(const char *path, struct ctm_rec *rec)
{
	const struct ctm_rec_file *file = (void *)(rec + 1);
	const size_t limit = shares.count + FILES_MAX;
	struct image_source source;
	bool goes_on = !image_source_open(&source, path, false);
	struct share *new;

	while (goes_on && image_next(&source.reader, rec) > 0 && rec->type != CTM_REC_FD) {
		if (rec->type == CTM_REC_FILE && has_tag(file) && (new = list_grow(&shares, sizeof(*new))))
			*new = (struct share){
				key_of(&source.reader.head, file, path_of(file)),
				source.reader.head.made_ns, file->pos, file->size,
				CTM_OPEN_FILE_IS_SHARED(file->peer),
			};
		goes_on = shares.count < limit && image_pages(&source.reader, rec) >= 0;
	}
	image_source_close(&source);
}

/* The other jobs ran on while one was saved. The last one had the file to itself. */
static void keep_last_states(void)
{
	struct share *all = shares.items, *end = all + shares.count, *next;

	if (shares.count)
		qsort(all, shares.count, sizeof(*all), compare_keys);
	shares.count = 0;
	for (struct share *first = all; first < end; first = next) {
		struct share *last = first;
		bool has_others = false;

		for (next = first; next < end && next->key == first->key; next++) {
			has_others |= next->has_others;
			if (next->made_ns > last->made_ns)
				last = next;
		}
		if (has_others && next - first > 1)
			all[shares.count++] = *last;
	}
}

/* The image at @own has left PARK_DIR. */
static void make_list(const char *own)
{
	struct ctm_rec *buffer = aligned_alloc(CTM_PAGE, IMAGE_BUFFER);
	glob_t images = { 0 };

	glob(PARK_DIR "/[0-9]*", 0, NULL, &images);
	for (size_t i = 0; buffer && i < images.gl_pathc; i++)
		if (!strchr(strrchr(images.gl_pathv[i], '/'), '.'))
			scan_image(images.gl_pathv[i], buffer);
	if (shares.count)
		scan_image(own, buffer);
	globfree(&images);
	free(buffer);
	keep_last_states();
}

/* One more byte follows the entries, so that an empty list differs from none. */
static void load_list(int memfd, const char *own)
{
	struct share entry, *new;
	off_t at = 0;

	if (lseek(memfd, 0, SEEK_END) % (off_t)sizeof(entry) != 1) {
		make_list(own);
		at = (off_t)(shares.count * sizeof(entry));
		if (pwrite(memfd, shares.items, (size_t)at, 0) == at)
			(void)!ftruncate(memfd, at + 1);
		return;
	}
	for (; pread(memfd, &entry, sizeof(entry), at) == sizeof(entry) &&
	       (new = list_grow(&shares, sizeof(entry))); at += (off_t)sizeof(entry))
		*new = entry;
}

/* ---- the queue ---- */

/* Read the message at @offset, and leave it queued. It is a key, and carries the open file. */
static bool peek(int queue, int offset, uint64_t *key, int *fd)
{
	return !setsockopt(queue, SOL_SOCKET, SO_PEEK_OFF, &offset, sizeof(offset)) &&
	       message_receive(queue, key, sizeof(*key), fd, !!fd, MSG_PEEK | MSG_DONTWAIT) == sizeof(*key);
}

/* Receive no other file, because closing one can wait for another user's FUSE server. */
static int find_queued(int queue, uint64_t wanted)
{
	uint64_t key;
	int fd = -1;

	for (int offset = 0; fd < 0 && peek(queue, offset, &key, NULL); offset += (int)sizeof(key))
		if (key == wanted)
			peek(queue, offset, &key, &fd);
	return fd;
}

static void add_to_queue(int queue, int fd, const struct share *share, const struct stat *st)
{
	/* A writer at the end stays there, because the jobs' caller may have written more. */
	bool is_behind = fcntl(fd, F_GETFL) & O_ACCMODE && share->pos == share->size &&
			 (uint64_t)st->st_size > share->size;
	int error = message_send(queue, &share->key, sizeof(share->key), &fd, 1, MSG_DONTWAIT);

	lseek(fd, is_behind ? st->st_size : (off_t)share->pos, SEEK_SET);
	if (error)
		fprintf(stderr, "continuumctl: saved jobs cannot share an open file again: %s\n",
			strerror(-error));
}

/* The descriptors in PARK_SHARES_VARIABLE. */
static int list_fd, queue_from, queue_to;

static const struct share *find_share(const struct image_source *source, const struct ctm_rec_file *rec,
				      const char *path)
{
	const char *fds = getenv(PARK_SHARES_VARIABLE);
	static bool is_loaded;
	struct share wanted;

	if (!has_tag(rec) || !fds || sscanf(fds, "%d %d %d", &list_fd, &queue_from, &queue_to) != 3)
		return NULL;
	if (!is_loaded)
		load_list(list_fd, source->name);
	is_loaded = true;
	wanted.key = key_of(&source->reader.head, rec, path);
	return shares.count ? bsearch(&wanted, shares.items, shares.count, sizeof(wanted), compare_keys) : NULL;
}

bool saved_shares_has(const struct image_source *source, const struct ctm_rec_file *rec)
{
	return find_share(source, rec, path_of(rec));
}

int saved_shares_join(const struct image_source *source, const struct saved_files *s,
		      const struct ctm_rec_file *rec)
{
	const struct share *share = find_share(source, rec, saved_handles_former(path_of(rec)));
	struct stat st;
	int own, queued;

	/* Each job must have the right to open the file itself. */
	own = share ? saved_files_open(s, rec, &st) : -1;
	if (own < 0)
		return -1;
	queued = find_queued(queue_from, share->key);
	if (queued < 0) {
		add_to_queue(queue_to, own, share, &st);
		return own;
	}
	close(own);
	if (is_open_as(queued, &st) && !((fcntl(queued, F_GETFL) ^ rec->oflags) & ACCESS_FLAGS))
		return queued;
	close(queued);
	return -1;
}
