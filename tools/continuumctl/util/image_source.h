/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Opens a checkpoint for reading, from a file or from the block store.
 */
#ifndef CONTINUUMCTL_IMAGE_SOURCE_H
#define CONTINUUMCTL_IMAGE_SOURCE_H

#include "lib/imageblocks.h"
#include "lib/imagezstd.h"

/*
 * An open checkpoint. @name is the path of the file or the name of the index block. @reader.why
 * describes the last error, including one from image_source_open().
 */
struct image_source {
	const char *name;
	bool in_blocks;
	int fd;				/* the file, or the device */
	struct image_file file;
	struct image_zstd zstd;
	struct image_blocks blocks;
	struct image_reader reader;
};

/**
 * image_source_open() - open a checkpoint and validate its header
 * @k: the source to initialise
 * @name: path, or name of the index block
 * @in_blocks: read from the block store
 *
 * Call image_source_close() even after a failure.
 *
 * Return: 0, or -errno with a message in reader.why.
 */
int image_source_open(struct image_source *k, const char *name, bool in_blocks);
void image_source_close(struct image_source *k);

/**
 * image_source_argument() - get the name of the checkpoint from the command line
 * @argc: number of arguments
 * @argv: the arguments
 * @blocks: the value of --blocks, or NULL to use the file operand
 * @name: receives the name
 *
 * Return: DONE or USAGE.
 */
int image_source_argument(int argc, char **argv, const char *blocks, const char **name);

#endif /* CONTINUUMCTL_IMAGE_SOURCE_H */
