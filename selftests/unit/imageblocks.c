// SPDX-License-Identifier: GPL-2.0
/*
 * Test that a checkpoint in the block store can be read back, and that it can be removed
 * completely.
 *
 * The store is an in-memory list behind a fake ioctl(2), into which the tests inject failures.
 */
#include <blake2.h>
#include <errno.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "../../tools/lib/imageblocks.h"
#include "../lib/ktap.h"
#include "random.h"
#include "sample.h"

#define DEVICE	77
#define STORED	16u
#define LENGTH	(2u * CTM_BLOCK_MAX + 12345)	/* three pieces */

/* ---- the store ---- */

static struct { u8 name[CTM_BLOCK_NAME]; u8 *bytes; u32 len; bool corrupt; } store[STORED];
static int fail_in = -1, fail_with;	/* fail after this many calls, with this error */

static unsigned int stored(void)
{
	unsigned int n = 0;

	for (unsigned int i = 0; i < STORED; i++)
		n += !!store[i].bytes;
	return n;
}

static int find(const u8 *name)
{
	for (int i = 0; i < (int)STORED; i++)
		if (store[i].bytes && !memcmp(store[i].name, name, CTM_BLOCK_NAME))
			return i;
	return -1;
}

static int put_block(struct ctm_block *b)
{
	int i = 0;

	blake2s(b->name, (const void *)(uintptr_t)b->buf, NULL, BLAKE2S_OUTBYTES, b->len, 0);
	if (find(b->name) >= 0)
		return 0;
	while (store[i].bytes)
		i++;
	store[i].bytes = malloc(b->len);
	store[i].len = b->len;
	store[i].corrupt = false;
	memcpy(store[i].bytes, (const void *)(uintptr_t)b->buf, b->len);
	memcpy(store[i].name, b->name, CTM_BLOCK_NAME);
	return 0;
}

static int get_block(struct ctm_block *b)
{
	int i = find(b->name);

	if (i < 0)
		return ENOENT;
	if (store[i].corrupt)
		return EUCLEAN;
	memcpy((void *)(uintptr_t)b->buf, store[i].bytes, store[i].len);
	b->len = store[i].len;
	return 0;
}

static int drop_block(struct ctm_block *b)
{
	int i = find(b->name);

	if (i < 0)
		return ENOENT;
	free(store[i].bytes);
	store[i].bytes = NULL;
	return 0;
}

int ioctl(int fd, unsigned long request, ...)
{
	struct ctm_blocks *call;
	struct ctm_block *list;
	va_list args;

	va_start(args, request);
	call = va_arg(args, struct ctm_blocks *);
	va_end(args);
	list = (void *)(uintptr_t)call->list;
	if (fd != DEVICE)
		abort();
	errno = 0;
	for (u32 i = 0; i < call->count; i++) {
		if (fail_in >= 0 && !fail_in--)
			list[i].error = (u32)fail_with;
		else
			list[i].error = (u32)(request == CTM_IOC_PUT ? put_block(&list[i]) :
					      request == CTM_IOC_GET ? get_block(&list[i]) : drop_block(&list[i]));
		errno = errno ? errno : (int)list[i].error;
	}
	return errno ? -1 : 0;
}

static void clear(void)
{
	for (unsigned int i = 0; i < STORED; i++) {
		free(store[i].bytes);
		store[i].bytes = NULL;
	}
	fail_in = -1;
}

/* ---- the checkpoint data ---- */

static u8 byte_at(size_t at)
{
	return (u8)(at * 7 + at / 4096 + at / 1000003);
}

/* Write like an image_writer: from offset 512 on, and the first bytes last. */
static int write_all(struct image_blocks *b)
{
	static u8 bytes[65536];
	size_t at = 512, n;
	int error = 0;

	for (; at < LENGTH && !error; at += n) {
		n = LENGTH - at < sizeof(bytes) ? LENGTH - at : sizeof(bytes);
		for (size_t i = 0; i < n; i++)
			bytes[i] = byte_at(at + i);
		error = b->place.write(&b->place, bytes, n, at);
	}
	for (size_t i = 0; i < 512; i++)
		bytes[i] = byte_at(i);
	return error ? error : b->place.write(&b->place, bytes, 512, 0);
}

static int make(struct image_blocks *b, u8 *name)
{
	int error = image_blocks_create(b, DEVICE);

	if (!error)
		error = write_all(b);
	if (!error)
		error = image_blocks_finish(b, name);
	return error;
}

static int made(u8 *name)
{
	struct image_blocks b;
	int error = make(&b, name);

	image_blocks_free(&b);
	return error;
}

static int read_all(struct image_blocks *b, const u8 *name)
{
	static u8 bytes[100000];
	uint64_t size, at = 0;
	int error = image_blocks_open(b, DEVICE, name);

	if (error || (error = b->place.size(&b->place, &size)))
		return error;
	for (size_t n; at < size && !error; at += n) {
		n = size - at < sizeof(bytes) ? size - at : sizeof(bytes);
		error = b->place.read(&b->place, bytes, n, at);
		for (size_t i = 0; i < n && !error; i++)
			if (!CHECK(bytes[i] == byte_at(at + i)))
				return -EIO;
	}
	return error ? error : b->place.read(&b->place, bytes, 1, size) == -EBADMSG ? 0 : -EIO;
}

/* ---- tests ---- */

static void comes_back(void)
{
	struct image_blocks b;
	u8 one[CTM_BLOCK_NAME], two[CTM_BLOCK_NAME];

	REQUIRE(!made(one) && stored() == 4);
	CHECK(!read_all(&b, one) && b.index->length == LENGTH);
	image_blocks_free(&b);
	/* A second checkpoint with the same data shares no block with the first. */
	REQUIRE(!made(two) && stored() == 8);
	REQUIRE(!image_blocks_open(&b, DEVICE, one));
	CHECK(!image_blocks_drop(&b, 0, one) && stored() == 4);
	image_blocks_free(&b);
	CHECK(!read_all(&b, two));
	image_blocks_free(&b);
	clear();
}

/* If any put fails, no block may remain, and the error must name the block. */
static void put_fails(void)
{
	static const char *const names[] = { "block 2: ", "block 3: ", "block 1: ", "index: " };
	u8 name[CTM_BLOCK_NAME];
	struct image_blocks b;

	for (int i = 0; i < 4; i++) {
		fail_in = i;
		fail_with = ENOSPC;
		CHECK(make(&b, name) == -ENOSPC);
		CHECK(!strncmp(b.place.why, names[i], strlen(names[i])));
		CHECK(stored() == (unsigned int)i);
		CHECK(!image_blocks_abandon(&b) && !stored());
		image_blocks_free(&b);
	}
	/* Blocks that cannot be dropped during cleanup are reported. */
	fail_in = 2;
	CHECK(make(&b, name) == -ENOSPC);
	fail_in = 1;
	CHECK(image_blocks_abandon(&b) == 1 && stored() == 1 && strstr(b.place.why, "block 1: "));
	image_blocks_free(&b);
	clear();
}

static void stopped(void)
{
	static const volatile sig_atomic_t sig = SIGINT;
	u8 name[CTM_BLOCK_NAME];
	struct image_blocks b;

	REQUIRE(!image_blocks_create(&b, DEVICE));
	b.stop = &sig;
	CHECK(write_all(&b) == -EINTR && !stored());
	CHECK(image_blocks_finish(&b, name) == -EINTR && !image_blocks_abandon(&b));
	image_blocks_free(&b);
}

/* Remove each block in turn, and corrupt each in turn. */
static void get_fails(void)
{
	u8 name[CTM_BLOCK_NAME];
	struct image_blocks b;
	char what[32];

	for (unsigned int i = 0; i < 4; i++) {
		REQUIRE(!made(name) && stored() == 4);
		/* The blocks were put in the order 2, 3, 1, index. */
		snprintf(what, sizeof(what), i == 3 ? "index: " : "block %u of 3, ", (i + 1) % 3 + 1);
		store[i].corrupt = true;
		CHECK(read_all(&b, name) == -EUCLEAN && !strncmp(b.place.why, what, strlen(what)));
		image_blocks_free(&b);
		store[i].corrupt = false;
		drop_block(memcpy(&(struct ctm_block){ 0 }, store[i].name, CTM_BLOCK_NAME));
		CHECK(read_all(&b, name) == -ENOENT && !strncmp(b.place.why, what, strlen(what)));
		/* The remaining blocks can be dropped if the index exists. */
		if (i < 3)
			CHECK(!image_blocks_drop(&b, 0, name) && !stored());
		image_blocks_free(&b);
		clear();
	}
}

/* A failed drop keeps the index, so that it can be retried. */
static void drop_fails(void)
{
	u8 name[CTM_BLOCK_NAME];
	struct image_blocks b;

	REQUIRE(!made(name) && !image_blocks_open(&b, DEVICE, name));
	fail_in = 1;
	fail_with = EHOSTUNREACH;
	CHECK(image_blocks_drop(&b, 0, name) == -EHOSTUNREACH && strstr(b.place.why, "block 2: "));
	CHECK(stored() == 2);
	CHECK(!image_blocks_drop(&b, 0, name) && !stored());
	CHECK(image_blocks_drop(&b, 0, name) == -ENOENT && strstr(b.place.why, "index: "));
	image_blocks_free(&b);
}

/* Replace the index in store[3] with @bytes. Returns the result of opening and reading it. */
static int verdict(const u8 *bytes, u32 len, bool seal)
{
	struct image_index *index = malloc(CTM_BLOCK_MAX);
	struct ctm_block block = { .buf = (uintptr_t)index, .len = len };
	struct image_blocks b;
	int error;

	memcpy(index, bytes, len);
	if (seal) {
		index->sum = 0;
		index->sum = image_sum(index, len);
	}
	put_block(&block);
	error = read_all(&b, block.name);
	CHECK(!error || b.place.why[0]);
	image_blocks_free(&b);
	drop_block(&block);
	free(index);
	return error;
}

static void index_spoilt(void)
{
	static const struct { size_t at; u64 value; unsigned int width; } cases[] = {
#define I(field, value) { offsetof(struct image_index, field), value, sizeof(((struct image_index *)0)->field) }
		I(length, 0), I(length, ~0ull), I(length, LENGTH + CTM_BLOCK_MAX), I(length, LENGTH - 1),
		I(length, LENGTH + 1), I(count, 0), I(count, 2), I(count, 4), I(count, ~0u), I(piece, 1), I(piece, 0),
		I(size, 0), I(size, 96), I(version, 2), I(own_id[3], 1),
	};
	u8 name[CTM_BLOCK_NAME], good[4096], bad[4096];
	u32 len;

	REQUIRE(!made(name) && find(name) == 3);
	len = store[3].len;
	REQUIRE(len == sizeof(struct image_index) + 3 * CTM_BLOCK_NAME);
	memcpy(good, store[3].bytes, len);
	drop_block(memcpy(&(struct ctm_block){ 0 }, name, CTM_BLOCK_NAME));
	CHECK(!verdict(good, len, false));
	for (u32 i = 0; i < len; i++) {
		memcpy(bad, good, len);
		bad[i] ^= 1 << i % 8;
		CHECK(verdict(bad, len, false) == -EBADMSG);
		CHECK(verdict(good, i, false) == -EBADMSG);
	}
	/* Invalid fields under a correct checksum. */
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		memcpy(bad, good, len);
		memcpy(bad + cases[i].at, &cases[i].value, cases[i].width);
		if (!CHECK(verdict(bad, len, true) == -EBADMSG))
			ktap_note("case %zu", i);
	}
	/* Two pieces in the wrong order. */
	memcpy(bad, good, len);
	memcpy(bad + sizeof(struct image_index), good + sizeof(struct image_index) + CTM_BLOCK_NAME, CTM_BLOCK_NAME);
	CHECK(verdict(bad, len, true) == -EBADMSG);
	clear();
}

static const struct ktap_test tests[] = {
	{ "imageblocks: what was written comes back", comes_back },
	{ "imageblocks: a put that fails", put_fails },
	{ "imageblocks: stopped by a signal", stopped },
	{ "imageblocks: a block that is missing or spoilt", get_fails },
	{ "imageblocks: a drop that fails", drop_fails },
	{ "imageblocks: an index that is none", index_spoilt },
};
KTAP_MAIN(tests)
