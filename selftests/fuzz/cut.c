// SPDX-License-Identifier: GPL-2.0
/*
 * Turn a checkpoint into a seed for fuzz/image.c.
 *
 *   cut CHECKPOINT SEED
 *
 * The seed has the checkpoint's records without the pages. File contents and extended CPU state are
 * truncated. Each record is aligned to 8 bytes, as in ../unit/sample.h.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "../../tools/lib/imagefile.h"

#define CONTENT	64u
#define XSTATE	832u	/* with AVX */

static void shorten(struct ctm_rec *rec)
{
	struct ctm_rec_head *head = (void *)(rec + 1);
	struct ctm_rec_filedata *content = (void *)(rec + 1);
	struct ctm_rec_xstate *x = (void *)(rec + 1);
	struct ctm_rec_platform *platform = (void *)(rec + 1);

	if (rec->type == CTM_REC_HEAD && head->xstate_size > XSTATE)
		head->xstate_size = XSTATE;
	if (rec->type == CTM_REC_FILEDATA && content->len > CONTENT)
		rec->len = (uint32_t)sizeof(*content) + (content->len = CONTENT);
	if (rec->type == CTM_REC_PLATFORM) {
		rec->len = sizeof(*platform);
		platform->vdso_len = 0;
		memset(platform->xstate + 3, 0, sizeof(platform->xstate) - 3 * sizeof(platform->xstate[0]));
	}
	if (rec->type == CTM_REC_XSTATE && x->len > XSTATE)
		rec->len = (uint32_t)sizeof(*x) + (x->len = XSTATE);
}

static int copy(struct image_reader *r, FILE *to)
{
	static const char zero[8];
	struct ctm_rec *rec = aligned_alloc(CTM_PAGE, IMAGE_BUFFER);
	int more = -ENOMEM;

	while (rec && (more = image_next(r, rec)) > 0) {
		size_t length;

		shorten(rec);
		length = sizeof(*rec) + rec->len;
		fwrite(rec, 1, length, to);
		fwrite(zero, 1, -length % 8, to);
	}
	free(rec);
	return more;
}

int main(int argc, char **argv)
{
	struct image_reader r = { .why = "" };
	struct image_file file;
	FILE *to;
	int fd, error;

	if (argc != 3)
		return 2;
	fd = open(argv[1], O_RDONLY);
	image_file_init(&file, fd);
	error = fd < 0 ? -errno : image_open(&r, &file.place);
	to = error ? NULL : fopen(argv[2], "w");
	if (to)
		error = copy(&r, to);
	if (error || !to || fclose(to)) {
		fprintf(stderr, "%s: %s\n", argv[1], r.why[0] ? r.why : strerror(error ? -error : errno));
		return 1;
	}
	image_close(&r);
	close(fd);
	return 0;
}
