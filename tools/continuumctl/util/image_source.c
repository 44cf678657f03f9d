// SPDX-License-Identifier: GPL-2.0
/*
 * Opens a checkpoint for reading, from a file or from the block store.
 */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#include "ctl.h"
#include "image_source.h"

static int set_error(struct image_source *k, int error, const char *why)
{
	snprintf(k->reader.why, sizeof(k->reader.why), "%s", why);
	return error;
}

static int open_file(struct image_source *k)
{
	struct image_place *place;
	int error;

	k->fd = open(k->name, O_RDONLY | O_CLOEXEC);
	if (k->fd < 0)
		return set_error(k, -errno, strerror(errno));
	image_file_init(&k->file, k->fd);
	error = image_zstd_open(&k->zstd, &k->file.place, &place);
	return error ? set_error(k, error, place->why) : image_open(&k->reader, place);
}

static int open_blocks(struct image_source *k)
{
	uint8_t name[CTM_BLOCK_NAME];
	int error = continuum_block_parse(k->name, name);

	if (error)
		return set_error(k, error, "it is not the name of a block (64 hexadecimal digits)");
	k->fd = continuum_open();
	if (k->fd == -ENOENT)
		return set_error(k, -ENODEV, "the module is not loaded (run continuumctl up)");
	if (k->fd < 0)
		return set_error(k, k->fd, strerror(-k->fd));
	error = image_blocks_open(&k->blocks, k->fd, name);
	return error ? set_error(k, error, k->blocks.place.why) : image_open(&k->reader,
									     &k->blocks.place);
}

int image_source_open(struct image_source *k, const char *name, bool in_blocks)
{
	*k = (struct image_source){ .name = name, .in_blocks = in_blocks, .fd = -1 };
	return in_blocks ? open_blocks(k) : open_file(k);
}

void image_source_close(struct image_source *k)
{
	image_close(&k->reader);
	image_zstd_close(&k->zstd);
	image_blocks_free(&k->blocks);
	if (k->fd >= 0)
		close(k->fd);
	k->fd = -1;
}

int image_source_argument(int argc, char **argv, const char *blocks, const char **name)
{
	uint8_t parsed[CTM_BLOCK_NAME];

	if (argc - optind != (blocks ? 0 : 1))
		return usage_error(blocks ? "give either a file or --blocks, not both" : "expected exactly one file");
	*name = blocks ? blocks : argv[optind];
	if (blocks && continuum_block_parse(blocks, parsed))
		return usage_error("\"%s\" is not the name of a block (64 hexadecimal digits)", blocks);
	return DONE;
}
