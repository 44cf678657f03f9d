/* SPDX-License-Identifier: GPL-2.0 */
/*
 * image_source.h - a checkpoint that was made, in a file or in blocks, to be read
 */
#ifndef CONTINUUMCTL_IMAGE_SOURCE_H
#define CONTINUUMCTL_IMAGE_SOURCE_H

#include "lib/imageblocks.h"

/**
 * struct kept
 * @name: of the file, or of the index block
 * @reader: why: of an error, also one of kept_open()
 */
struct kept {
	const char *name;
	bool in_blocks;
	int fd;				/* the file, or the device */
	struct image_file file;
	struct image_blocks blocks;
	struct image_reader reader;
};

/** kept_open() - Return: 0, or -errno with reader.why; kept_close() also then */
int kept_open(struct kept *k, const char *name, bool in_blocks);
void kept_close(struct kept *k);

/** kept_argument() - the file behind the options, or @blocks of --blocks.  Return: DONE or USAGE */
int kept_argument(int argc, char **argv, const char *blocks, const char **name);

#endif /* CONTINUUMCTL_IMAGE_SOURCE_H */
