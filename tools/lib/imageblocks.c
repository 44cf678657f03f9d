// SPDX-License-Identifier: GPL-2.0
/*
 * Stores a checkpoint in the cluster's block store.
 */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/random.h>

#include "imageblocks.h"

_Static_assert(sizeof(struct image_piece) == 32, "format of blocks");
_Static_assert(sizeof(struct image_index) == 64, "format of blocks");

#define NONE	UINT32_MAX

static uint64_t index_sum(struct image_index *index)
{
	uint64_t kept = index->sum, sum;

	index->sum = 0;
	sum = image_sum(index, sizeof(*index) + (size_t)index->count * CTM_BLOCK_NAME);
	index->sum = kept;
	return sum;
}

static const char *describe_error(int error, const char *reason)
{
	return reason[0] ? reason : error == -ENETDOWN ? "the node is not up (run continuumctl up)" :
	       strerror(-error);
}

static int blocks_begin(struct image_blocks *b, int device)
{
	b->device = device;
	b->index = calloc(1, CTM_BLOCK_MAX);
	b->block = malloc(CTM_BLOCK_MAX);
	if (!b->index || !b->block)
		return image_place_bad(&b->place, -ENOMEM, "%s", strerror(ENOMEM));
	return 0;
}

void image_blocks_free(struct image_blocks *b)
{
	free(b->index);
	free(b->first);
	free(b->block);
	b->index = NULL;
	b->first = b->block = NULL;
}

/* Return the number of file bytes in piece @number. */
static uint32_t piece_length(const struct image_index *index, uint32_t number)
{
	uint64_t left = index->length - (uint64_t)number * IMAGE_PIECE_MAX;

	return left < IMAGE_PIECE_MAX ? (uint32_t)left : IMAGE_PIECE_MAX;
}

static int blocks_size(struct image_place *p, uint64_t *size)
{
	*size = ((struct image_blocks *)p)->index->length;
	return 0;
}

/* ---- writing ---- */

int image_blocks_put(int device, uint64_t family, struct ctm_block *block, char *reason)
{
	struct ctm_blocks call = {
		.size = sizeof(call), .flags = family ? 0 : CTM_BLOCKS_PIN,
		.list = (uintptr_t)block, .count = 1, .family = family,
	};
	int error = ioctl(device, CTM_IOC_PUT, &call) ? -errno : 0;

	snprintf(reason, CTM_REASON_MAX, "%.*s", CTM_REASON_MAX - 1, call.reason);
	return error;
}

static int put_block(struct image_blocks *b, const char *what, const void *data, size_t length,
		     uint8_t name[CTM_BLOCK_NAME])
{
	struct ctm_block block = { .buf = (uintptr_t)data, .len = (uint32_t)length };
	char reason[CTM_REASON_MAX];
	int error;

	if (b->stop && *b->stop)
		return image_place_bad(&b->place, -EINTR, "%s", strerror(EINTR));
	error = image_blocks_put(b->device, b->family, &block, reason);
	if (error)
		return image_place_bad(&b->place, error, "%s: %s", what, describe_error(error, reason));
	b->degraded |= block.flags & CTM_BLOCK_DEGRADED;
	memcpy(name, block.name, CTM_BLOCK_NAME);
	return 0;
}

static int put_piece(struct image_blocks *b, char *block, uint32_t number)
{
	struct image_piece *piece = (void *)block;
	char what[32];

	*piece = (struct image_piece){ .number = number };
	memcpy(piece->own_id, b->index->own_id, sizeof(piece->own_id));
	snprintf(what, sizeof(what), "block %u", number + 1);
	return put_block(b, what, block, sizeof(*piece) + piece_length(b->index, number),
			 b->index->name[number]);
}

/* Store the current block, which is full, and start block @number. */
static int next_block(struct image_blocks *b, uint32_t number)
{
	int error = b->current ? put_piece(b, b->block, b->current) : 0;

	if (error)
		return error;
	b->stored = b->current;
	b->current = number;
	return 0;
}

/*
 * Writes must be sequential, except in the first piece. It contains the header, which is written
 * last, so it stays in memory until the end.
 */
static int blocks_write(struct image_place *p, const void *from, size_t length, uint64_t at)
{
	struct image_blocks *b = (struct image_blocks *)p;
	int error;

	while (length) {
		uint64_t number = at / IMAGE_PIECE_MAX;
		size_t offset = at % IMAGE_PIECE_MAX, part = IMAGE_PIECE_MAX - offset;

		part = part < length ? part : length;
		if (number >= IMAGE_PIECES_MAX)
			return image_place_bad(p, -EFBIG, "the checkpoint is too large for the block store");
		if (number && number != b->current) {
			error = number == b->current + 1ull ? next_block(b, (uint32_t)number) :
				image_place_bad(p, -ESPIPE, "%s", strerror(ESPIPE));
			if (error)
				return error;
		}
		memcpy((number ? b->block : b->first) + sizeof(struct image_piece) + offset, from, part);
		from = (const char *)from + part;
		length -= part;
		at += part;
		if (b->index->length < at)
			b->index->length = at;
	}
	return 0;
}

int image_blocks_create(struct image_blocks *b, int device)
{
	int error;

	*b = (struct image_blocks){
		.place = { .write = blocks_write, .size = blocks_size },
	};
	error = blocks_begin(b, device);
	if (error)
		return error;
	b->first = calloc(1, CTM_BLOCK_MAX);
	if (!b->first)
		return image_place_bad(&b->place, -ENOMEM, "%s", strerror(ENOMEM));
	if (getrandom(b->index->own_id, sizeof(b->index->own_id), 0) != sizeof(b->index->own_id))
		return image_place_bad(&b->place, -EIO, "cannot get random bytes");
	return 0;
}

int image_blocks_finish(struct image_blocks *b, uint8_t name[CTM_BLOCK_NAME])
{
	struct image_index *index = b->index;
	int error = next_block(b, 0);

	if (!error)
		error = put_piece(b, b->first, 0);
	if (error)
		return error;
	b->first_stored = true;
	memcpy(index->magic, IMAGE_INDEX_MAGIC, sizeof(index->magic));
	index->version = IMAGE_INDEX_VERSION;
	index->size = sizeof(*index);
	index->piece = IMAGE_PIECE_MAX;
	index->count = b->stored + 1;
	index->sum = index_sum(index);
	return put_block(b, "index", index, sizeof(*index) + (size_t)index->count * CTM_BLOCK_NAME, name);
}

/* ---- dropping ---- */

/*
 * Drop a batch of blocks with one ioctl. A block that no longer exists counts as dropped. Return:
 * the number of failures. The first error is stored in *@error.
 */
static uint32_t drop_some(struct image_blocks *b, uint32_t flags, uint32_t from, uint32_t count, int *error)
{
	struct ctm_block *list = calloc(count, sizeof(*list));
	char reason[CTM_REASON_MAX] = "";
	bool single = false;	/* individual blocks failed, not the whole call */
	uint32_t left = 0;
	int all = -ENOMEM;

	if (list) {
		for (uint32_t i = 0; i < count; i++)
			memcpy(list[i].name, b->index->name[from + i], CTM_BLOCK_NAME);
		all = continuum_blocks(b->device, CTM_IOC_DROP, flags, list, count, 0, reason);
		for (uint32_t i = 0; i < count; i++)
			single |= list[i].error;
	}
	for (uint32_t i = 0; i < count; i++) {
		int e = single ? -(int)list[i].error : all;

		if (!e || e == -ENOENT)
			continue;
		/* @reason belongs to the first failure, which may have been an ignored ENOENT. */
		if (!left++)
			*error = image_place_bad(&b->place, e, "block %u: %s", from + i + 1,
						 describe_error(e, e == all ? reason : ""));
	}
	free(list);
	return left;
}

static uint32_t drop_names(struct image_blocks *b, uint32_t flags, uint32_t from, uint32_t to, int *error)
{
	uint32_t left = 0;
	int later;

	while (from < to) {
		uint32_t count = to - from < CTM_BLOCKS_MAX ? to - from : CTM_BLOCKS_MAX;

		left += drop_some(b, flags, from, count, left ? &later : error);
		from += count;
	}
	return left;
}

uint32_t image_blocks_abandon(struct image_blocks *b)
{
	char why[IMAGE_WHY_MAX];
	uint32_t left;
	int error;

	if (!b->index)
		return 0;
	memcpy(why, b->place.why, sizeof(why));
	left = drop_names(b, b->family ? CTM_BLOCKS_ALL : 0, b->first_stored ? 0 : 1,
			  b->stored + 1, &error);
	memcpy(b->place.why, why, sizeof(why));
	return left;
}

/* ---- reading ---- */

static int get_block(struct image_blocks *b, const char *what, const uint8_t name[CTM_BLOCK_NAME], void *to,
		     uint32_t *length)
{
	struct ctm_block block = { .buf = (uintptr_t)to, .len = CTM_BLOCK_MAX };
	char reason[CTM_REASON_MAX];
	int error;

	memcpy(block.name, name, CTM_BLOCK_NAME);
	error = continuum_blocks(b->device, CTM_IOC_GET, 0, &block, 1, 0, reason);
	if (error)
		return image_place_bad(&b->place, error, "%s: %s", what, describe_error(error, reason));
	*length = block.len;
	return 0;
}

static int get_piece(struct image_blocks *b, uint32_t number)
{
	const struct image_piece *piece = (const void *)b->block;
	char what[40 + CONTINUUM_BLOCK_TEXT], text[CONTINUUM_BLOCK_TEXT];
	uint32_t length;
	int error;

	snprintf(what, sizeof(what), "block %u of %u, %s", number + 1, b->index->count,
		 continuum_block_print(b->index->name[number], text));
	b->current = NONE;
	error = get_block(b, what, b->index->name[number], b->block, &length);
	if (error)
		return error;
	if (length != sizeof(*piece) + piece_length(b->index, number) || piece->number != number ||
	    memcmp(piece->own_id, b->index->own_id, sizeof(piece->own_id)))
		return image_place_bad(&b->place, -EBADMSG, "%s: the block does not belong to this checkpoint", what);
	b->current = number;
	return 0;
}

static int blocks_read(struct image_place *p, void *to, size_t length, uint64_t at)
{
	struct image_blocks *b = (struct image_blocks *)p;

	while (length) {
		uint64_t number = at / IMAGE_PIECE_MAX;
		size_t offset = at % IMAGE_PIECE_MAX, part = IMAGE_PIECE_MAX - offset;
		int error;

		part = part < length ? part : length;
		if (at > b->index->length || part > b->index->length - at)
			return image_place_bad(p, -EBADMSG, "it is cut short");
		error = number == b->current ? 0 : get_piece(b, (uint32_t)number);
		if (error)
			return error;
		memcpy(to, b->block + sizeof(struct image_piece) + offset, part);
		to = (char *)to + part;
		length -= part;
		at += part;
	}
	return 0;
}

/* The index is untrusted input: any user can store a block that looks like one. */
static int check_index(struct image_blocks *b, uint32_t length)
{
	struct image_index *index = b->index;
	uint64_t pieces;

	if (length < sizeof(*index) || memcmp(index->magic, IMAGE_INDEX_MAGIC, sizeof(index->magic)))
		return image_place_bad(&b->place, -EBADMSG, "the block is not a checkpoint index");
	if (index->version != IMAGE_INDEX_VERSION)
		return image_place_bad(&b->place, -EBADMSG,
				       "its index has format version %u, but this program supports %u",
				       index->version, IMAGE_INDEX_VERSION);
	pieces = index->length / IMAGE_PIECE_MAX + !!(index->length % IMAGE_PIECE_MAX);
	if (index->size != sizeof(*index) || index->piece != IMAGE_PIECE_MAX || !index->count ||
	    index->count > IMAGE_PIECES_MAX || index->count != pieces ||
	    length != sizeof(*index) + (size_t)index->count * CTM_BLOCK_NAME)
		return image_place_bad(&b->place, -EBADMSG, "its index is invalid");
	if (index->sum != index_sum(index))
		return image_place_bad(&b->place, -EBADMSG, "its index is damaged");
	return 0;
}

int image_blocks_open(struct image_blocks *b, int device, const uint8_t name[CTM_BLOCK_NAME])
{
	uint32_t length;
	int error;

	*b = (struct image_blocks){
		.place = { .read = blocks_read, .size = blocks_size }, .current = NONE,
	};
	error = blocks_begin(b, device);
	if (!error)
		error = get_block(b, "index", name, b->index, &length);
	return error ? error : check_index(b, length);
}

int image_blocks_drop(struct image_blocks *b, uint32_t flags, const uint8_t name[CTM_BLOCK_NAME])
{
	char reason[CTM_REASON_MAX];
	int error = 0;

	if (drop_names(b, flags, 0, b->index->count, &error))
		return error;
	error = continuum_drop(b->device, flags, name, reason);
	return error ? image_place_bad(&b->place, error, "index: %s", describe_error(error, reason)) : 0;
}

void image_blocks_discard(int device, uint32_t flags, const uint8_t name[CTM_BLOCK_NAME])
{
	struct image_blocks b;

	if (!image_blocks_open(&b, device, name))
		image_blocks_drop(&b, flags, name);
	image_blocks_free(&b);
}
