// SPDX-License-Identifier: GPL-2.0
/*
 * Writes and reads the parts of a piece.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <zstd.h>

#define XXH_INLINE_ALL		/* header-only, so there is no library to link */
#include <xxhash.h>

#include "job.h"
#include "piece.h"

#define BUFFER		(1u << 20)
#define SLOTS_MIN	4096
#define ZSTD_LEVEL	1

struct known_page {
	struct page_hash hash;
	uint64_t number;		/* 0 in a free slot */
};

size_t record_kept(const struct ctm_rec *rec)
{
	size_t head = sizeof(struct ctm_rec_filedata);

	return sizeof(*rec) +
	       (rec->type == CTM_REC_FILEDATA && rec->len >= head + CTM_PAGE ? head : rec->len);
}

uint64_t record_pages(const struct ctm_rec *rec)
{
	const struct ctm_rec_pages *pages = (const void *)(rec + 1);
	const struct ctm_rec_early *early = (const void *)(rec + 1);

	if (rec->type == CTM_REC_PAGES)
		return pages->count;
	if (rec->type == CTM_REC_EARLY)
		return early->op <= CTM_EARLY_HUGE ? (early->end - early->start) / CTM_PAGE : 0;
	return pages_in(sizeof(*rec) + rec->len - record_kept(rec));
}

bool is_mapped_file(const struct mapped_file *m, const struct ctm_rec_file *file)
{
	return m->size == file->isize && m->mtime_ns == file->mtime_ns &&
	       m->path_len == file->path_len && !memcmp(m->path, file->path, file->path_len);
}

static struct page_hash hash_page(const char *page)
{
	XXH128_hash_t hash = XXH3_128bits_withSeed(page, CTM_PAGE, job.known.entry.protection.id);

	return (struct page_hash){ hash.low64, hash.high64 };
}

/*
 * Pages with the same identity are stored once. The job's clients may choose their contents, and
 * XXH3 has collisions that hold for many seeds. So add NH with a secret key (J. Black et al., "UMAC:
 * Fast and Secure Message Authentication", CRYPTO 1999): any two pages then collide with a
 * probability of at most 2^-64.
 */
static struct page_hash identify_page(const char *page, struct page_hash hash)
{
	static uint64_t key[CTM_PAGE / sizeof(uint64_t)];
	static bool has_key;
	__uint128_t sum = (__uint128_t)hash.high << 64 | hash.low;
	uint64_t word[2];

	while (!has_key)
		has_key = getrandom(key, sizeof(key), 0) == sizeof(key);
	for (size_t i = 0; i < CTM_PAGE / sizeof(*key); i += 2) {
		memcpy(word, page + i * sizeof(*key), sizeof(word));
		sum += (__uint128_t)(word[0] + key[i]) * (word[1] + key[i + 1]);
	}
	return (struct page_hash){ (uint64_t)sum, (uint64_t)(sum >> 64) };
}

/* A part is valid only in its own place. */
static uint64_t part_sum(const struct part *part, uint64_t serial, uint64_t at, const void *data,
			 size_t length)
{
	uint64_t place[] = { job.known.entry.protection.id, serial, at, part->type, part->length };

	return XXH64(data, length, XXH64(place, sizeof(place), 0));
}

/* ---- writing ---- */

static int flush(struct chain *c)
{
	size_t length = c->buffered;

	c->buffered = 0;
	return length ? store_write(c->store, c->buffer, length) : 0;
}

static int append(struct chain *c, const void *data, size_t length)
{
	int error = c->buffered + length > BUFFER || length > BUFFER / 4 ? flush(c) : 0;

	if (error || length > BUFFER / 4)
		return error ?: store_write(c->store, data, length);
	memcpy(c->buffer + c->buffered, data, length);
	c->buffered += length;
	return 0;
}

static int put_part(struct chain *c, enum part_type type, const void *data, size_t length,
		    const void *summed, size_t summed_length)
{
	struct part part = { .type = type, .length = (uint32_t)length };
	const struct stored *piece = &c->store->piece;

	part.sum = part_sum(&part, piece->serial, piece->bytes + c->buffered, summed,
			    summed_length);
	c->open_bytes += sizeof(part) + length;
	return append(c, &part, sizeof(part)) ?: append(c, data, length);
}

int chain_begin(struct chain *c)
{
	struct piece_begin begin = { .magic = PIECE_MAGIC, .previous = c->last };

	if (!c->buffer)
		c->buffer = must(malloc(BUFFER));
	return store_create(c->store, !c->last) ?:
	       put_part(c, PART_BEGIN, &begin, sizeof(begin), &begin, sizeof(begin));
}

static struct known_page *slot_of(const struct chain *c, struct page_hash hash)
{
	uint64_t i = hash.low & (c->slots - 1);

	while (c->known[i].number && memcmp(&c->known[i].hash, &hash, sizeof(hash)))
		i = (i + 1) & (c->slots - 1);
	return &c->known[i];
}

static void widen_table(struct chain *c)
{
	struct known_page *old = c->known;
	uint64_t slots = c->slots;

	c->slots = slots ? 2 * slots : SLOTS_MIN;
	c->known = must(calloc(c->slots, sizeof(*c->known)));
	for (uint64_t i = 0; i < slots; i++)
		if (old[i].number)
			*slot_of(c, old[i].hash) = old[i];
	free(old);
}

static void add_to_runs(struct chain *c, uint64_t number)
{
	struct run *last = c->run_count ? &c->runs[c->run_count - 1] : NULL;

	if (last && last->first + last->count == number)
		last->count++;
	else
		*(struct run *)grow(&c->runs, c->run_count++, 1, sizeof(*last)) =
			(struct run){ number, 1 };
}

/* Store pages compressed if that saves an eighth. */
static int put_pages(struct chain *c, const char *pages, const struct page_hash *hashes,
		     size_t count)
{
	static char packed[CTM_PAGES_MAX * CTM_PAGE];
	static ZSTD_CCtx *context;
	size_t plain = count * CTM_PAGE, length;

	if (!context)
		context = must(ZSTD_createCCtx());
	length = ZSTD_compressCCtx(context, packed, plain / 8 * 7, pages, plain, ZSTD_LEVEL);
	if (ZSTD_isError(length))
		return put_part(c, PART_PAGES, pages, plain, hashes, count * sizeof(*hashes));
	memset(packed + length, 0, padded(length) - length);
	length = padded(length);
	c->open_bytes += plain - length;
	return put_part(c, PART_PACKED, packed, length, packed, length);
}

int chain_add_pages(struct chain *c, char *pages, size_t count)
{
	struct page_hash hashes[CTM_PAGES_MAX];
	size_t fresh = 0;

	if (4 * (c->pages + count) > 3 * c->slots)
		widen_table(c);
	for (size_t i = 0; i < count; i++) {
		struct page_hash hash = hash_page(pages + i * CTM_PAGE);
		struct page_hash identity = identify_page(pages + i * CTM_PAGE, hash);
		struct known_page *slot = slot_of(c, identity);

		if (!slot->number) {
			*slot = (struct known_page){ identity, ++c->pages };
			if (fresh != i)
				memcpy(pages + fresh * CTM_PAGE, pages + i * CTM_PAGE, CTM_PAGE);
			hashes[fresh++] = hash;
		}
		add_to_runs(c, slot->number);
	}
	return fresh ? put_pages(c, pages, hashes, fresh) : 0;
}

int chain_put(struct chain *c, enum part_type type, const void *data, size_t length)
{
	size_t runs = c->run_count * sizeof(*c->runs), total = padded(length) + runs;
	char *payload = must(calloc(1, total));
	int error;

	memcpy(payload, data, length);
	if (runs)
		memcpy(payload + padded(length), c->runs, runs);
	c->run_count = 0;
	error = put_part(c, type, payload, total, payload, total);
	free(payload);
	return error;
}

int chain_end(struct chain *c, const struct piece_end *end)
{
	int error = put_part(c, PART_END, end, sizeof(*end), end, sizeof(*end)) ?: flush(c) ?:
		    store_commit(c->store);

	if (error)
		return error;
	c->last = c->store->piece.serial;
	c->bytes += c->open_bytes;
	c->open_bytes = 0;
	c->stored += c->store->piece.bytes;
	if (!c->pieces++)
		c->base_bytes = c->bytes;
	return 0;
}

void chain_free(struct chain *c)
{
	free(c->known);
	free(c->runs);
	free(c->buffer);
	*c = (struct chain){ .store = c->store };
}

/* ---- reading ---- */

/* Turn a PACKED part into its PAGES. */
static bool unpack(struct part *part)
{
	static char pages[CTM_PAGES_MAX * CTM_PAGE];
	size_t length = ZSTD_findFrameCompressedSize(part + 1, part->length);

	if (!ZSTD_isError(length))
		length = ZSTD_decompress(pages, sizeof(pages), part + 1, length);
	if (ZSTD_isError(length) || length % CTM_PAGE)
		return false;
	memcpy(part + 1, pages, length);
	part->type = PART_PAGES;
	part->length = (uint32_t)length;
	return true;
}

int piece_next(struct storage *s, uint64_t serial, uint64_t *at, struct part *part)
{
	struct page_hash hashes[PART_MAX / CTM_PAGE];
	const void *summed = part + 1;
	int error = store_read(s, part, sizeof(*part), *at);
	size_t length;

	if (error)
		return error;
	length = part->length;
	if (length > PART_MAX || length % 8 || (part->type == PART_PAGES && length % CTM_PAGE))
		goto damaged;
	error = store_read(s, part + 1, length, *at + sizeof(*part));
	if (error)
		return error;
	if (part->type == PART_PAGES) {
		for (size_t i = 0; i < length / CTM_PAGE; i++)
			hashes[i] = hash_page((char *)(part + 1) + i * CTM_PAGE);
		summed = hashes;
		length = length / CTM_PAGE * sizeof(*hashes);
	}
	if (part->sum != part_sum(part, serial, *at, summed, length))
		goto damaged;
	length = part->length;
	if (part->type == PART_PACKED && !unpack(part))
		goto damaged;
	*at += sizeof(*part) + length;
	return 0;
damaged:
	return job_fail(-EBADMSG, "wrong checksum at byte %llu", (unsigned long long)*at);
}
