/* SPDX-License-Identifier: GPL-2.0 */
/*
 * A compressed checkpoint file: the format of imagefile.h in zstd's seekable format.
 *
 * Every IMAGE_FRAME bytes are one zstd frame. A skippable frame at the end lists their sizes, so a
 * reader needs memory for only one of them. "zstd -d" gives the plain file, which is valid too.
 */
#ifndef CONTINUUM_IMAGEZSTD_H
#define CONTINUUM_IMAGEZSTD_H

#include "imagefile.h"

#define IMAGE_FRAME	(1u << 20)

/* A read-only storage backend that decompresses another one. */
struct image_zstd {
	struct image_place place;
	struct image_place *from;
	uint64_t *start;		/* of each frame in @from, and of the table after them */
	uint64_t frames, size;
	uint64_t loaded;		/* the frame in @plain */
	void *context, *packed, *plain;
};

/**
 * image_zstd_open() - set up the backend through which to read a checkpoint
 * @z: the backend; call image_zstd_close() even after a failure
 * @from: the checkpoint, compressed or not
 * @place: receives @from, or the backend of @z if @from is compressed
 *
 * Return: 0, or -errno with a message in (*@place)->why.
 */
int image_zstd_open(struct image_zstd *z, struct image_place *from, struct image_place **place);
void image_zstd_close(struct image_zstd *z);

/**
 * image_zstd_pack() - compress a checkpoint
 * @from: the plain file; its blocks are released as they are read
 * @to: an empty backend
 *
 * Return: 0 or -errno.
 */
int image_zstd_pack(struct image_file *from, struct image_place *to);

#endif /* CONTINUUM_IMAGEZSTD_H */
