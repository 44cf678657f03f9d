/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The format of a stored checkpoint.
 *
 * A chain is a base and the increments after it. Together these pieces hold one stream of
 * CTM_IOC_INCREMENT, and each ends with an image of the job. A piece is a sequence of parts:
 *
 *   BEGIN, { PAGES, PACKED, RECORD, MAPPED }*, END
 *
 * A chain stores each distinct page once, and numbers these pages from 1. A record refers to its
 * data by runs of such numbers. So an increment has only what is new, even if the kernel reports a
 * whole huge page as changed, or cannot track a kind of memory at all.
 *
 * Functions that return an int return 0, or -errno with a message in job.why.
 */
#ifndef PROTECT_PIECE_H
#define PROTECT_PIECE_H

#include "store.h"

#define PIECE_MAGIC	0x324345504d544301ull	/* "\1CTMPEC2" */
#define PIECE_MAGIC_1	0x314345504d544301ull	/* such a piece has no PACKED parts */
#define PART_MAX	(4u << 20)
#define FILEDATA_MAX	(128u << 10)

enum part_type {
	PART_BEGIN	= 1,	/* struct piece_begin */
	PART_PAGES	= 2,	/* pages, which get the next numbers */
	PART_RECORD	= 3,	/* a record without its data, padded to 8 bytes; struct run[] */
	PART_MAPPED	= 4,	/* struct mapped_file, padded to 8 bytes; struct run[] */
	PART_END	= 5,	/* struct piece_end */
	PART_PACKED	= 6,	/* PAGES as one zstd frame, padded to 8 bytes */
};

/* @sum is XXH64 of the payload, or for PAGES of their hashes.  See part_sum(). */
struct part {
	uint32_t type;
	uint32_t length;
	uint64_t sum;
};

struct run {
	uint64_t first, count;
};

/* @previous is the serial of the piece before, or 0 in a base. */
struct piece_begin {
	uint64_t magic;
	uint64_t previous;
};

/* @head describes the job.  @home_ns is for CTM_PROTECT_STREAM. */
struct piece_end {
	struct image_head head;
	uint64_t home_ns;
	uint64_t suspended;
};

/* A file that the job maps and nobody writes.  @path has no NUL. */
struct mapped_file {
	uint64_t size;
	int64_t mtime_ns;
	uint64_t path_len;
	char path[];
};

struct page_hash {
	uint64_t low, high;
};

static inline size_t padded(size_t length)
{
	return (length + 7) & ~(size_t)7;
}

static inline uint64_t pages_in(uint64_t bytes)
{
	return (bytes + CTM_PAGE - 1) / CTM_PAGE;
}

/* Return the number of bytes at the start of a record that its part contains. */
size_t record_kept(const struct ctm_rec *rec);

/* Return the number of pages that the runs of a record stand for. */
uint64_t record_pages(const struct ctm_rec *rec);

bool is_mapped_file(const struct mapped_file *m, const struct ctm_rec_file *file);

/* ---- writing ---- */

/* Zero it, and set @store, before use. */
struct chain {
	struct storage *store;
	uint64_t last;			/* serial of the last piece, or 0 */
	uint64_t pieces;
	uint64_t base_bytes, bytes;	/* of the first and of all pieces, before compression */
	uint64_t open_bytes;		/* likewise, of the piece that is being written */
	uint64_t stored;		/* of all pieces, after compression */
	uint64_t pages;
	struct known_page *known;	/* a hash table with @slots entries */
	uint64_t slots;
	struct run *runs;		/* collected for the next part */
	size_t run_count;
	char *buffer;			/* written, but not stored yet */
	size_t buffered;
};

int chain_begin(struct chain *c);

/* Add up to CTM_PAGES_MAX pages to the data of the next part.  This overwrites @pages. */
int chain_add_pages(struct chain *c, char *pages, size_t count);

/* Write a RECORD or MAPPED part, with the pages that were added since the last one. */
int chain_put(struct chain *c, enum part_type type, const void *data, size_t length);

int chain_end(struct chain *c, const struct piece_end *end);
void chain_free(struct chain *c);

/* ---- reading ---- */

/**
 * piece_next() - read and verify one part of the selected piece
 * @s: the store
 * @serial: the piece
 * @at: the offset of the part; receives that of the next
 * @part: receives the header, and after it up to PART_MAX bytes
 *
 * A PACKED part is returned as the PAGES that it stands for.
 *
 * Return: 0, -EBADMSG if the part is damaged, or another -errno.
 */
int piece_next(struct storage *s, uint64_t serial, uint64_t *at, struct part *part);

#endif /* PROTECT_PIECE_H */
