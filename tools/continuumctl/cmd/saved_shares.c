// SPDX-License-Identifier: GPL-2.0
/*
 * The open files that saved jobs share; see saved_shares.h.
 */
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
#include "continuumctl/util/image_source.h"
#include "saved_shares.h"

/* The state of an open file when the last of its jobs was saved. */
struct latest {
	int64_t made_ns;
	uint64_t pos, size;
	bool has_partner;
};

/* Read the message at @offset, and leave it queued. It is a tag, and carries the open file. */
static bool peek(int queue, int offset, uint32_t *tag, int *fd)
{
	union {
		struct cmsghdr header;
		char space[CMSG_SPACE(sizeof(int))];
	} control = { 0 };
	struct iovec vector = { tag, sizeof(*tag) };
	struct msghdr packet = {
		.msg_iov = &vector, .msg_iovlen = 1,
		.msg_control = fd ? &control : NULL, .msg_controllen = fd ? sizeof(control) : 0,
	};

	if (setsockopt(queue, SOL_SOCKET, SO_PEEK_OFF, &offset, sizeof(offset)) ||
	    recvmsg(queue, &packet, MSG_PEEK | MSG_DONTWAIT | MSG_CMSG_CLOEXEC) != sizeof(*tag))
		return false;
	if (fd && control.header.cmsg_type == SCM_RIGHTS)
		memcpy(fd, CMSG_DATA(&control.header), sizeof(*fd));
	return true;
}

/* Receive no other file, because closing one can wait for another user's FUSE server. */
static int find_queued(int queue, uint32_t wanted)
{
	uint32_t tag;
	int fd = -1;

	for (int offset = 0; fd < 0 && peek(queue, offset, &tag, NULL); offset += (int)sizeof(tag))
		if (tag == wanted)
			peek(queue, offset, &tag, &fd);
	return fd;
}

static bool is_same_open_file(const struct ctm_rec_file *a, const struct ctm_rec_file *b)
{
	return a->kind == b->kind && CTM_OPEN_FILE_TAG(a->peer) == CTM_OPEN_FILE_TAG(b->peer) &&
	       a->path_len == b->path_len && !memcmp(a->path, b->path, a->path_len);
}

static void scan_image(const char *path, const struct ctm_rec_file *own, struct ctm_rec *rec,
		       struct latest *latest)
{
	const struct ctm_rec_file *file = (void *)(rec + 1);
	struct image_source source;
	bool is_open = !image_source_open(&source, path, false);

	while (is_open && image_next(&source.reader, rec) > 0 && rec->type != CTM_REC_FD) {
		int64_t made_ns = source.reader.head.made_ns;

		if (rec->type == CTM_REC_FILE && is_same_open_file(file, own)) {
			if (made_ns > latest->made_ns)
				*latest = (struct latest){ made_ns, file->pos, file->size, true };
			latest->has_partner = true;
		}
		is_open = image_pages(&source.reader, rec) >= 0;
	}
	image_source_close(&source);
}

/* The other jobs ran on while this one was saved. */
static void scan_saved_jobs(const struct ctm_rec_file *own, struct latest *latest)
{
	struct ctm_rec *buffer = aligned_alloc(CTM_PAGE, IMAGE_BUFFER);
	glob_t images = { 0 };

	glob(PARK_DIR "/[0-9]*", 0, NULL, &images);
	for (size_t i = 0; buffer && i < images.gl_pathc; i++)
		if (!strchr(strrchr(images.gl_pathv[i], '/'), '.'))
			scan_image(images.gl_pathv[i], own, buffer, latest);
	globfree(&images);
	free(buffer);
}

static int open_first(const struct saved_files *s, const struct ctm_rec_file *rec, int queue)
{
	struct latest latest = { s->made_ns, rec->pos, rec->size, false };
	uint32_t tag = CTM_OPEN_FILE_TAG(rec->peer);
	struct stat st;
	int fd;

	if (CTM_OPEN_FILE_IS_SHARED(rec->peer))
		scan_saved_jobs(rec, &latest);
	fd = latest.has_partner ? saved_files_open(s, rec, &st) : -1;
	if (fd < 0)
		return -1;
	/* A writer at the end stays there, because the jobs' caller may have written more. */
	if (rec->u[4] == CTM_SAVED_WRITTEN && latest.pos == latest.size &&
	    (uint64_t)st.st_size > latest.size)
		latest.pos = (uint64_t)st.st_size;
	lseek(fd, (off_t)latest.pos, SEEK_SET);
	message_send(queue, &tag, sizeof(tag), &fd, 1, MSG_DONTWAIT);
	return fd;
}

int saved_shares_join(const struct saved_files *s, const struct ctm_rec_file *rec)
{
	const char *ends = getenv(PARK_SHARES_VARIABLE);
	int from, to, shared, own;
	struct stat st;

	if (rec->kind != CTM_FILE_PATH || !CTM_OPEN_FILE_TAG(rec->peer) || !ends ||
	    sscanf(ends, "%d %d", &from, &to) != 2)
		return -1;
	shared = find_queued(from, CTM_OPEN_FILE_TAG(rec->peer));
	if (shared < 0)
		return open_first(s, rec, to);
	/* The job must have the right to open the file. A tag may also be the same by chance. */
	own = saved_files_open(s, rec, &st);
	close(own);
	if (own >= 0 && is_open_as(shared, &st))
		return shared;
	close(shared);
	return -1;
}
