/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Splits a file into chunks and stores them as blocks in the cluster.
 *
 * The blocks belong to the caller's family and are stored in batches. The chunks that fit into the
 * store at one time form a wave. A wave is processed and dropped, and the next wave continues
 * where it ended. It is an error if the file changes meanwhile.
 *
 * The functions here report their errors to continuumctl before they return them.
 */
#ifndef WORDCOUNT_CHUNKS_H
#define WORDCOUNT_CHUNKS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <sys/stat.h>

#include "../lib/continuum.h"

/* A piece of the file that is stored as one block. */
struct chunk {
	uint8_t name[CTM_BLOCK_NAME];
	uint64_t at;			/* offset in the file */
	uint32_t length;
	uint32_t pad;
};

/*
 * The input file and its current wave.
 *
 * @size: chunk size in bytes; with @lines, a chunk ends at a newline and grows for a long line
 * @room: maximum bytes per wave
 * @total: size of the file, or 0 if unknown
 * @list, @count: the chunks of this wave
 * @first: number of the wave's first chunk within the file
 * @bytes: bytes stored so far, in all waves
 * @over: the whole file has been stored
 *
 * The other fields are private. @buffer is not inherited by children. It has @held bytes, starting
 * at file offset @bytes, that were read but not yet stored.
 */
struct chunks {
	int device, fd;
	const char *path;
	uint32_t size;
	bool lines, seekable;
	uint64_t room, total;
	struct chunk *list;
	uint32_t count, slots;
	uint64_t first, bytes;
	bool over;

	struct stat before;
	char *buffer;
	size_t buffer_size, held;
	bool at_end;
	uint32_t repaired;
};

/**
 * chunks_open() - open the file @c->path, or standard input for "-"
 * @c: the file
 *
 * Return: 0 or -errno.
 */
int chunks_open(struct chunks *c);

/**
 * chunks_next() - drop the current wave and store the next one
 * @c: the file
 *
 * The wave is empty if the file is empty.
 *
 * Return: 0 or -errno.
 */
int chunks_next(struct chunks *c);

/**
 * chunks_again() - store a lost chunk again
 * @c: the file
 * @index: its index in the wave
 *
 * Return: 0 or -errno.
 */
int chunks_again(struct chunks *c, uint32_t index);

/**
 * chunks_bytes() - add up the lengths of a range of chunks
 * @c: the file
 * @first: index in the wave
 * @count: number of chunks
 *
 * Return: the number of bytes.
 */
uint64_t chunks_bytes(const struct chunks *c, uint32_t first, uint32_t count);

/**
 * chunks_drop() - drop blocks of the caller's family, ignoring errors
 * @device: descriptor of /dev/continuum
 * @list: the blocks
 * @count: their number
 */
void chunks_drop(int device, const struct chunk *list, uint32_t count);

/**
 * chunks_close() - close the file and check that it has not changed
 * @c: the file
 *
 * Return: 0, -ESTALE if it has changed, or another -errno.
 */
int chunks_close(struct chunks *c);

#endif /* WORDCOUNT_CHUNKS_H */
