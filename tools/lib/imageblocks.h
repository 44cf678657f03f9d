/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Stores a checkpoint in the cluster's block store.
 *
 * The file format of imagefile.h is split into pieces of up to IMAGE_PIECE_MAX bytes, one per
 * block. An index block lists the pieces in order. Its name is the id of the checkpoint.
 *
 *   index   struct image_index, then the names of the pieces
 *   piece   struct image_piece, then bytes of the file
 *
 * The store does not count how often one owner has stored a block. If two checkpoints shared a
 * block, dropping one would damage the other. Each piece therefore contains a random id of its
 * checkpoint, which makes the block unique.
 */
#ifndef CONTINUUM_IMAGEBLOCKS_H
#define CONTINUUM_IMAGEBLOCKS_H

#include <signal.h>

#include "continuum.h"
#include "imagefile.h"

#define IMAGE_INDEX_MAGIC	"\1CTMINDX"
#define IMAGE_INDEX_VERSION	1u
#define IMAGE_OWN_ID		16

/* The header of a piece. @number counts from 0, and @pad is zero. */
struct image_piece {
	uint8_t own_id[IMAGE_OWN_ID];
	uint32_t number;
	uint32_t pad[3];
};

#define IMAGE_PIECE_MAX		(CTM_BLOCK_MAX - (uint32_t)sizeof(struct image_piece))

/*
 * The header of the index block.
 *
 * @size: size of this structure, which is the offset of the names
 * @length: length of the file
 * @own_id: random id of the checkpoint
 * @sum: image_sum() of the whole block, computed with this field set to 0
 */
struct image_index {
	char magic[8];
	uint32_t version;
	uint32_t size;
	uint64_t length;
	uint32_t count;
	uint32_t piece;			/* IMAGE_PIECE_MAX */
	uint8_t own_id[IMAGE_OWN_ID];
	uint64_t pad;
	uint64_t sum;
	uint8_t name[][CTM_BLOCK_NAME];
};

#define IMAGE_PIECES_MAX	((CTM_BLOCK_MAX - (uint32_t)sizeof(struct image_index)) / CTM_BLOCK_NAME)

/* A checkpoint that is being written, read or dropped. Error messages are in @place.why. */
struct image_blocks {
	struct image_place place;
	int device;
	struct image_index *index;	/* CTM_BLOCK_MAX bytes */
	char *first, *block;		/* CTM_BLOCK_MAX bytes each; @first is only for writing */
	/* the piece in @block; if none, 0 when writing and UINT32_MAX when reading */
	uint32_t current;
	uint32_t stored;		/* the last piece stored; piece 0 is stored at the end */
	bool first_stored;
	bool degraded;			/* some blocks have too few copies */
	uint64_t family;		/* optional; the blocks are stored for it, not pinned */
	const volatile sig_atomic_t *stop;	/* optional; if non-zero, fail with EINTR */
};

/**
 * image_blocks_put() - store one block
 * @device: /dev/continuum
 * @family: as in struct ctm_blocks, or 0 to pin the block for the caller's user
 * @block: the block; receives its name
 * @reason: receives CTM_REASON_MAX bytes of error text
 *
 * Return: 0 or -errno.
 */
int image_blocks_put(int device, uint64_t family, struct ctm_block *block, char *reason);

/**
 * image_blocks_create() - start a checkpoint for a &struct image_writer to fill
 * @b: the checkpoint
 * @device: a dedicated descriptor of /dev/continuum; the caller closes it
 *
 * Each block is stored as soon as it is full, and is pinned for the caller's user.
 *
 * Return: 0 or -errno.
 */
int image_blocks_create(struct image_blocks *b, int device);

/**
 * image_blocks_finish() - store the remaining pieces and the index
 * @b: the checkpoint
 * @name: receives the name of the index block
 *
 * Return: 0 or -errno.
 */
int image_blocks_finish(struct image_blocks *b, uint8_t name[CTM_BLOCK_NAME]);

/**
 * image_blocks_abandon() - drop the blocks that were stored so far
 * @b: the checkpoint
 *
 * Return: the number of blocks that could not be dropped.
 */
uint32_t image_blocks_abandon(struct image_blocks *b);

/**
 * image_blocks_open() - fetch and validate the index, for a &struct image_reader to use
 * @b: the checkpoint
 * @device: a dedicated descriptor of /dev/continuum; the caller closes it
 * @name: name of the index block
 *
 * Return: 0 or -errno.
 */
int image_blocks_open(struct image_blocks *b, int device, const uint8_t name[CTM_BLOCK_NAME]);

/**
 * image_blocks_drop() - drop all pieces of an open checkpoint, then its index
 * @b: the checkpoint
 * @flags: CTM_BLOCKS_*
 * @name: name of the index block
 *
 * Missing pieces are not an error. After any other error the index remains, so the operation can
 * be repeated.
 *
 * Return: 0 or -errno.
 */
int image_blocks_drop(struct image_blocks *b, uint32_t flags, const uint8_t name[CTM_BLOCK_NAME]);

/* Open, drop and free the checkpoint whose index is @name, as far as that is possible. */
void image_blocks_discard(int device, uint32_t flags, const uint8_t name[CTM_BLOCK_NAME]);

void image_blocks_free(struct image_blocks *b);

#endif /* CONTINUUM_IMAGEBLOCKS_H */
